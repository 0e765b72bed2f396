//! Updates of published names while a list of any site is neither read nor reported.
//!
//! A published name may then have addresses of the unknown member, which must stay, beside known ones, which must go when
//! they fail. So the engine remembers every target that it has seen for a record. Once one of them has failed or gone,
//! the outputs replace these *known targets* with the wanted ones, and keep all others.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::OwnerName;
use mcdns_model::{
    RecordId,
    steering::{Choice, ClusterTarget, Target},
    traffic::Removal,
};

use super::{EndpointRrset, compute::Computed, engine::Engine};

/// What the records have had since lists became unknown, by the names of their DNSEndpoints.
#[derive(Debug, Default)]
pub(super) struct KnownTargets(BTreeMap<String, BTreeMap<RecordId, RecordTargets>>);

#[derive(Debug, Default)]
struct RecordTargets {
    names: BTreeSet<OwnerName>,
    targets: BTreeSet<Target>,
    /// One of the targets has failed or gone at some time.
    has_lost: bool,
}

impl KnownTargets {
    fn of(&self, key: &RecordId) -> Option<&RecordTargets> {
        self.0.get(&key.system_endpoint_name())?.get(key)
    }

    /// Returns the records that have had targets.
    pub(super) fn records(&self) -> impl Iterator<Item = &RecordId> {
        self.0.values().flat_map(BTreeMap::keys)
    }
}

impl Engine {
    /// Adds the current targets of a record; `computed` is `None` if the record has gone.
    pub(super) fn note_targets(&mut self, key: &RecordId, computed: Option<&Computed>) {
        if self.unknown_lists().next().is_none() {
            return self.known_targets.0.clear();
        }
        if !self.context().may_lack_targets(key) {
            return;
        }
        let (mut names, mut seen, mut usable, mut waiting) =
            (Vec::new(), BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        let context = self.context();
        match computed.map(|computed| (computed, computed.traffic.as_deref())) {
            Some((computed, Some(traffic))) if !traffic.pools.is_empty() => {
                names.extend(context.coverage(traffic, computed).into_keys());
                for (index, (pool, decided)) in traffic.pools.iter().zip(&traffic.published.pools).enumerate() {
                    if decided.removal != Some(Removal::Pending) {
                        seen.extend(pool.targets.iter().cloned().flat_map(with_addresses));
                    }
                    if decided.is_in_levels() {
                        usable.extend(traffic.kept_targets(&decided.addresses, index).flat_map(with_addresses));
                    }
                }
            }
            Some((computed, traffic)) => {
                for one in &computed.chosen.contributions {
                    names.extend(self.names_of(computed, &one.cluster));
                    seen.extend(context.cluster_targets(one).flat_map(with_addresses));
                    // Standbys that wait for an unknown primary are wanted nowhere, but have not failed.
                    let kept = if traffic.is_some() { &mut waiting } else { &mut usable };
                    kept.extend(context.cluster_targets(one).filter(|_| one.choice.is_used()).flat_map(with_addresses));
                }
            }
            None => {}
        }
        let record =
            self.known_targets.0.entry(key.system_endpoint_name()).or_default().entry(key.clone()).or_default();
        record.names.extend(names);
        record.targets = &(&record.targets | &seen) - &waiting;
        record.has_lost |= computed.is_none() || !record.targets.is_subset(&usable);
    }

    /// Whether a record is published without the unknown members, because they are withdrawn and another cluster serves
    /// it. A health check might vouch for their addresses, so a record with one waits until it must change anyway.
    pub(super) fn does_without_unknown(&self, key: &RecordId, computed: &Computed) -> bool {
        let has_check = computed.traffic.as_ref().is_some_and(|traffic| traffic.check.is_some());
        self.context().are_unknown_withdrawn()
            && computed.chosen.contributions.iter().any(|one| one.choice == Choice::Ready)
            && computed.wanted.keys().any(|name| computed.has_addresses_at(name))
            && (!has_check || self.known_targets.of(key).is_some_and(|record| record.has_lost))
    }

    /// Returns the known targets at those of these names, or of all, that have lost one.
    pub fn known_targets(&self, owners: Option<&BTreeSet<OwnerName>>) -> BTreeMap<OwnerName, BTreeSet<Target>> {
        self.targets_after_loss(self.known_targets.0.values().flatten(), owners)
    }

    /// Whether a DNSEndpoint must be [amended](Engine::amend_endpoint). `endpoint` is the
    /// [`RecordId::system_endpoint_name`] of its records, also if it has another name.
    pub fn amends_endpoint(&self, endpoint: &str) -> bool {
        self.unknown_lists().next().is_some() && self.known_in(endpoint).values().any(|record| record.has_lost)
    }

    /// Returns the records of a DNSEndpoint, and those that have their hosts now. The DNSEndpoint keeps such a host for
    /// the sake of the unknown members, so it must follow the new owner.
    fn known_in(&self, endpoint: &str) -> BTreeMap<RecordId, &RecordTargets> {
        let own = || self.known_targets.0.get(endpoint).into_iter().flat_map(BTreeMap::keys);
        let owners = own().filter_map(|key| self.owner_of(&OwnerName::parse_host(key.host()?, true).ok()?));
        own().cloned().chain(owners).filter_map(|key| Some((key.clone(), self.known_targets.of(&key)?))).collect()
    }

    /// Replaces the known targets in a DNSEndpoint with the wanted ones. A name that would be empty stays
    /// as it is. The result is empty only if the workload has gone, and had no other addresses.
    pub fn amend_endpoint(&self, endpoint: &str, published: &[EndpointRrset]) -> Vec<EndpointRrset> {
        let mut records = self.records_written_to(endpoint);
        let own = self.known_targets.0.get(endpoint).into_iter().flat_map(BTreeMap::keys);
        records.extend(own.filter(|key| key.workload().is_none() && self.records.contains_key(key)).cloned());
        let mut known = self.known_in(endpoint);
        known.retain(|key, _| {
            records.contains(key) || key.host().is_none_or(|host| published.iter().any(|one| *one.owner == **host))
        });
        let sources: BTreeSet<&RecordId> = records.iter().chain(known.keys()).collect();
        let wanted: Vec<EndpointRrset> =
            sources.into_iter().filter_map(|key| self.endpoints_of(key)).flatten().collect();
        let known = self.targets_after_loss(known.iter().map(|(key, record)| (key, *record)), None);
        let known: BTreeMap<String, _> = known.into_iter().map(|(name, targets)| (name.to_string(), targets)).collect();
        let has_addresses = |rrset: &EndpointRrset| rrset.record_type != "CNAME" && !rrset.targets.is_empty();
        let mut others = published.to_vec();
        for rrset in &mut others {
            let Some(known) = known.get(&rrset.owner) else { continue };
            rrset.targets.retain(|text| !text.parse().is_ok_and(|address| known.contains(&Target::Address(address))));
        }
        others.retain(has_addresses);
        if records.is_empty() && others.is_empty() {
            return Vec::new();
        }
        let mut result = published.to_vec();
        for name in known.keys() {
            let mut rrsets: Vec<_> = wanted.iter().chain(&others).filter(|one| one.owner == *name).cloned().collect();
            if rrsets.iter().any(has_addresses) {
                rrsets.retain(has_addresses);
            }
            result.retain(|one| rrsets.is_empty() || one.owner != *name);
            result.extend(rrsets);
        }
        result.sort_by(|a, b| (&a.owner, &a.record_type).cmp(&(&b.owner, &b.record_type)));
        result.dedup_by(|later, first| {
            let is_same = (&later.owner, &later.record_type) == (&first.owner, &first.record_type);
            if is_same {
                let all: BTreeSet<String> = first.targets.drain(..).chain(later.targets.drain(..)).collect();
                first.targets.extend(all);
            }
            is_same
        });
        result
    }

    fn targets_after_loss<'a>(
        &self,
        records: impl Iterator<Item = (&'a RecordId, &'a RecordTargets)>,
        owners: Option<&BTreeSet<OwnerName>>,
    ) -> BTreeMap<OwnerName, BTreeSet<Target>> {
        let mut known: BTreeMap<OwnerName, BTreeSet<Target>> = BTreeMap::new();
        let has_unknown = self.unknown_lists().next().is_some();
        for (key, record) in records.filter(|(_, record)| has_unknown && record.has_lost) {
            let names = record.names.iter().filter(|name| owners.is_none_or(|owners| owners.contains(name)));
            for name in names.filter(|name| self.owner_of(name).is_none_or(|owner| owner == *key)) {
                known.entry(name.clone()).or_default().extend(record.targets.iter().cloned());
            }
        }
        known
    }
}

/// A load balancer is published by its host name or by its addresses.
pub(super) fn with_addresses(target: ClusterTarget) -> impl Iterator<Item = Target> {
    target.addresses.into_iter().map(Target::Address).chain([target.target])
}
