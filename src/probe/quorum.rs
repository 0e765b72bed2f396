//! Decides by majority whether an address is healthy, so that one server with a network problem cannot remove it.
//!
//! A *vantage point* is a group of replicas that probe from one place (`probes.vantagePoint`), and has one vote.

use std::{cmp::Ordering, sync::Arc};

use mcdns_model::{
    collections::StableSort as _,
    traffic::{AddressVerdict, Vote},
};

/// Returns one vote per vantage point, sorted by name, from the results of replicas. A vantage point votes healthy if
/// the probe passes at any of its replicas.
pub(crate) fn votes<'a>(replicas: impl Iterator<Item = (&'a Arc<str>, bool)>) -> Vec<Vote> {
    let mut votes: Vec<_> = replicas.map(|(name, healthy)| Vote { vantage_point: name.clone(), healthy }).collect();
    votes.stable_sort_by(|a, b| a.vantage_point.cmp(&b.vantage_point).then(b.healthy.cmp(&a.healthy)));
    votes.dedup_by(|later, first| later.vantage_point == first.vantage_point);
    votes
}

/// The majority decides; on a tie, this server's `own` verdict does.
pub(crate) fn decide(own: AddressVerdict, votes: &[Vote]) -> AddressVerdict {
    match (2 * votes.iter().filter(|vote| vote.healthy).count()).cmp(&votes.len()) {
        Ordering::Greater => AddressVerdict::Passing,
        Ordering::Less => AddressVerdict::Failing,
        Ordering::Equal => own,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::{collection::vec, prelude::*};

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        #[test]
        fn names_count_and_replicas_do_not(replicas in vec(("[a-e]", any::<bool>()), 0..12)) {
            let replicas: Vec<(Arc<str>, bool)> = replicas.into_iter().map(|(name, ok)| (name.into(), ok)).collect();
            let names: BTreeSet<_> = replicas.iter().map(|(name, _)| name).collect();
            let healthy: BTreeSet<_> = replicas.iter().filter(|(_, ok)| *ok).map(|(name, _)| name).collect();
            let failing = names.len() - healthy.len();
            let all = replicas.iter().map(|(name, ok)| (name, *ok));
            let counted = votes(all.clone());
            prop_assert_eq!(counted.len(), names.len());
            prop_assert_eq!(&counted, &votes(all.clone().rev().chain(all)));
            let verdict = decide(AddressVerdict::Unknown, &counted);
            prop_assert_eq!(verdict == AddressVerdict::Passing, healthy.len() > failing);
            prop_assert_eq!(verdict == AddressVerdict::Failing, healthy.len() < failing);
        }
    }
}
