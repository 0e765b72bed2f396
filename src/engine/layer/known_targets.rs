//! Tracks the targets of records while a *list*, the objects of one kind in one member, is unknown: no site has read or
//! reported it.
//!
//! A published name may then mix addresses of the unknown member, which must stay, with known addresses, which must be
//! removed when they fail. So the engine remembers every target that it has seen for a record. Once one fails or
//! disappears, `output/partial.rs` replaces these *known targets* with the wanted ones, and keeps all others.

use std::collections::BTreeSet;

use mcdns_dns::OwnerName;
use mcdns_model::{
    RecordId,
    collections::SortedMap,
    steering::{ClusterTarget, Target},
    traffic::Removal,
};

use super::{Context, compute::ComputedRecord};

/// The names and targets that each record has had since a list became unknown, by the name of the DNSEndpoint that
/// mcdns writes for the record.
#[derive(Debug, Default)]
pub(crate) struct KnownTargets(SortedMap<String, SortedMap<RecordId, RecordTargets>>);

#[derive(Debug, Default)]
pub(crate) struct RecordTargets {
    pub(crate) names: BTreeSet<OwnerName>,
    pub(crate) targets: BTreeSet<Target>,
    /// Whether any of the targets has ever failed or disappeared.
    pub(crate) has_lost: bool,
}

impl KnownTargets {
    pub(crate) fn all(&self) -> impl Iterator<Item = (&RecordId, &RecordTargets)> {
        self.0.values().flatten()
    }

    /// Returns the records of a DNSEndpoint.
    pub(crate) fn records_in(&self, endpoint: &str) -> impl Iterator<Item = &RecordId> {
        self.0.get(endpoint).into_iter().flat_map(SortedMap::keys)
    }

    pub(crate) fn of(&self, key: &RecordId) -> Option<&RecordTargets> {
        self.0.get(&key.system_endpoint_name())?.get(key)
    }

    /// Returns the records that have had targets.
    pub(super) fn records(&self) -> impl Iterator<Item = &RecordId> {
        self.0.values().flat_map(SortedMap::keys)
    }

    /// Adds the current targets of a record; `computed` is `None` if the record has gone.
    pub(super) fn note_targets(&mut self, context: &Context<'_>, key: &RecordId, computed: Option<&ComputedRecord>) {
        if context.facts.unknown_lists().next().is_none() {
            return self.0.clear();
        }
        if !context.facts.may_lack_targets(key) {
            return;
        }
        let mut names = Vec::new();
        let mut seen = BTreeSet::new();
        let mut usable = BTreeSet::new();
        let mut waiting = BTreeSet::new();
        if let Some(computed) = computed {
            let traffic = &computed.traffic;
            names.extend(context.coverage(computed).into_keys());
            if computed.has_levels {
                names.extend(traffic.clusters.iter().flat_map(|one| context.names_of(computed, one.name())));
            }
            for (pool, decided) in traffic.published_pools() {
                if decided.removal != Some(Removal::Pending) {
                    seen.extend(pool.targets.iter().cloned().flat_map(with_addresses));
                }
                if decided.is_in_levels() {
                    usable.extend(pool.targets_with(&decided.addresses).flat_map(with_addresses));
                }
            }
            // Standby clusters that wait for an unread primary have no pools yet. Their targets are in no answer, but
            // must not count as failed.
            if traffic.general.pools.is_empty() {
                for one in &traffic.clusters {
                    let targets = if one.state().is_eligible() { &mut waiting } else { &mut seen };
                    targets.extend(one.pool.targets.iter().cloned().flat_map(with_addresses));
                }
            }
        }
        let record = self.0.entry(key.system_endpoint_name()).or_default().entry(key.clone()).or_default();
        record.names.extend(names);
        record.targets = &(&record.targets | &seen) - &waiting;
        record.has_lost |= computed.is_none() || !record.targets.is_subset(&usable);
    }

    /// Whether a record can be published without the unread members, because they are unready beyond their grace period
    /// and another cluster serves it. Their addresses might still pass a health check, so a record with a health check
    /// also waits until one of its known targets has failed or disappeared.
    pub(super) fn can_ignore_unknown_members(
        &self,
        context: &Context<'_>,
        key: &RecordId,
        computed: &ComputedRecord,
    ) -> bool {
        let has_check = computed.traffic.check.is_some();
        context.facts.are_unknown_withdrawn()
            && computed.traffic.has_ready_cluster()
            && computed.wanted.keys().any(|name| computed.has_addresses_at(name))
            && (!has_check || self.of(key).is_some_and(|record| record.has_lost))
    }
}

/// Returns a target and its addresses, because a load balancer may be published in either form.
pub(super) fn with_addresses(target: ClusterTarget) -> impl Iterator<Item = Target> {
    target.addresses.into_iter().map(Target::Address).chain([target.target])
}
