//! `deletionGuard`: when mass deletions are held.

use std::time::Duration;

use super::{
    layers::{Layers, Setting},
    schema,
};

/// `deletionGuard`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletionGuardSettings {
    /// `minObjects`: fewest deleted or dependent objects that are held; 0 turns the guard off.
    pub min_objects: Setting<u32>,
    /// `percent`: share of a kind in one cluster that must be deleted, from 1 to 100.
    pub percent: Setting<u32>,
    /// `settle`: how long a deletion in the host waits for more to follow.
    pub settle: Setting<Duration>,
    /// `window`: deletions in the host that are at most this far apart count together.
    pub window: Setting<Duration>,
}

pub(super) fn read(layers: &mut Layers<'_>, section: &schema::DeletionGuard) -> DeletionGuardSettings {
    DeletionGuardSettings {
        min_objects: layers.value(&section.min_objects, 10),
        percent: layers.value(&section.percent, 80),
        settle: layers.value(&section.settle, Duration::from_secs(1)),
        window: layers.value(&section.window, Duration::from_secs(10)),
    }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use crate::tests::refused;

    #[rstest]
    #[case("percent: 0", "write 1 to 100")]
    #[case("percent: 101", "write 1 to 100")]
    #[case("settle: 61s", "write 1m or less")]
    #[case("window: 11m", "write 10m or less")]
    #[case("minObjects: -1", "is not a whole number")]
    fn values_out_of_range_are_refused(#[case] section: &str, #[case] help: &str) {
        let error = refused(&format!("version: 1\ndeletionGuard: {{{section}}}\n"));
        assert!(error.contains(help), "{error}");
    }
}
