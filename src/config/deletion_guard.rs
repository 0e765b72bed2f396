//! The `deletionGuard` settings. When many objects are deleted at once, the deletion guard "holds" the deletion: mcdns
//! keeps serving their records, in case it was a mistake.

use std::time::Duration;

use super::{
    layers::{Layers, Setting},
    schema,
};

/// `deletionGuard`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletionGuardSettings {
    /// `minObjects`: a deletion is held only if it removes at least this many objects, or if at least this many depend
    /// on a deleted object such as a Domain. 0 turns the guard off.
    pub min_objects: Setting<u32>,
    /// `percent`: the share of one cluster's objects of one kind, from 1 to 100, that makes a deletion a mass deletion.
    pub percent: Setting<u32>,
    /// `settle`: how long a deletion in the host cluster is delayed, to see whether it is the start of a mass deletion.
    pub settle: Setting<Duration>,
    /// `window`: deletions in the host cluster are counted as one event if they are at most this far apart.
    pub window: Setting<Duration>,
    /// `publishedPercent`: the share of a zone's names, from 1 to 100, above which a publisher holds the deletions of
    /// one cause.
    pub published_percent: Setting<u32>,
}

pub(super) fn read(layers: &mut Layers<'_>, section: &schema::DeletionGuard) -> DeletionGuardSettings {
    DeletionGuardSettings {
        min_objects: layers.value(&section.min_objects, 10),
        percent: layers.value(&section.percent, 80),
        settle: layers.value(&section.settle, Duration::from_secs(1)),
        window: layers.value(&section.window, Duration::from_secs(10)),
        published_percent: layers.value(&section.published_percent, 30),
    }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use crate::tests::{plain, refused};

    #[rstest]
    #[case("percent: 0", "write 1 to 100")]
    #[case("percent: 101", "write 1 to 100")]
    #[case("publishedPercent: 0", "write 1 to 100")]
    #[case("publishedPercent: 101", "write 1 to 100")]
    #[case("settle: 61s", "write 1m or less")]
    #[case("window: 11m", "write 10m or less")]
    #[case("minObjects: -1", "is not a whole number")]
    fn values_out_of_range_are_refused(#[case] section: &str, #[case] help: &str) {
        let error = refused(&format!("version: 1\ndeletionGuard: {{{section}}}\n"));
        assert!(error.contains(help), "{error}");
    }

    #[test]
    fn a_new_published_percent_needs_a_restart() {
        let running = plain("version: 1\n").expect("valid settings");
        let mut reloaded = plain("version: 1\ndeletionGuard: {publishedPercent: 100}\n").expect("valid settings");
        assert_eq!(reloaded.deletion_guard.published_percent.value, 100);
        let paths: Vec<_> = reloaded.keep_fixed(&running).iter().map(|fixed| fixed.path).collect();
        assert_eq!(paths, ["deletionGuard.publishedPercent"]);
        assert_eq!(reloaded.deletion_guard.published_percent.value, 30);
    }
}
