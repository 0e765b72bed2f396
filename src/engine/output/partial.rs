//! While a member cannot be read, mcdns does not know which published targets belong to it, so it must not remove them.
//! It must still remove a target that it has seen disappear from another member.
//!
//! So this file *amends* the published names. The *known* targets, which the engine has seen for a record, are replaced
//! with the record's current (*wanted*) ones. All other published targets stay.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::OwnerName;
use mcdns_model::{
    RecordId,
    collections::{CollectBTree as _, SortedMap, SortedSet, StableSort as _},
    steering::Target,
};

use super::{ServedView, endpoints::EndpointRrset};
use crate::layer::RecordTargets;

impl ServedView<'_> {
    /// Returns the known targets at each name whose record has lost one. `owners` limits the result to these names.
    pub fn known_targets(&self, owners: Option<&BTreeSet<OwnerName>>) -> BTreeMap<OwnerName, BTreeSet<Target>> {
        self.targets_after_loss(self.layer.known_targets().all(), owners)
    }

    /// Whether a DNSEndpoint must be [amended](Self::amend_endpoint). `endpoint` is the
    /// [`RecordId::system_endpoint_name`] of its records, even if the DNSEndpoint itself has another name.
    pub fn amends_endpoint(&self, endpoint: &str) -> bool {
        self.facts.unknown_lists().next().is_some() && self.known_in(endpoint).values().any(|record| record.has_lost)
    }

    /// Returns the known targets of a DNSEndpoint's records, and of the records that now own their host names. The
    /// DNSEndpoint keeps such a host name because unknown members may serve it, so it must follow the new owner.
    fn known_in(&self, endpoint: &str) -> SortedMap<RecordId, &RecordTargets> {
        let own = || self.layer.known_targets().records_in(endpoint);
        let owners = own().filter_map(|key| self.owner_of(&OwnerName::parse_host(key.host()?, true).ok()?));
        own()
            .cloned()
            .chain(owners)
            .filter_map(|key| Some((key.clone(), self.layer.known_targets().of(&key)?)))
            .collect()
    }

    /// Replaces the known targets in a DNSEndpoint with the wanted ones. A name that would be empty stays
    /// as it is. The result is empty only if the workload has gone, and had no other addresses.
    pub fn amend_endpoint(&self, endpoint: &str, published: &[EndpointRrset]) -> Vec<EndpointRrset> {
        let mut records = self.records_written_to(endpoint);
        let own = self.layer.known_targets().records_in(endpoint);
        records.extend(own.filter(|key| key.workload().is_none() && self.layer.records().contains_key(key)).cloned());
        let mut known = self.known_in(endpoint);
        known.retain(|key, _| {
            records.contains(key) || key.host().is_none_or(|host| published.iter().any(|one| *one.owner == **host))
        });
        let sources: SortedSet<&RecordId> = records.iter().chain(known.keys()).collect();
        let wanted: Vec<EndpointRrset> =
            sources.into_iter().filter_map(|key| self.endpoints_of(key)).flatten().collect();
        let known = self.targets_after_loss(known.iter().map(|(key, record)| (key, *record)), None);
        let known: SortedMap<String, _> =
            known.into_iter().map(|(name, targets)| (name.to_string(), targets)).collect();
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
        result.stable_sort_by(|a, b| (&a.owner, &a.record_type).cmp(&(&b.owner, &b.record_type)));
        result.dedup_by(|later, first| {
            let is_same = (&later.owner, &later.record_type) == (&first.owner, &first.record_type);
            if is_same {
                let all: BTreeSet<String> = first.targets.drain(..).chain(later.targets.drain(..)).collect_btree();
                first.targets.extend(all);
            }
            is_same
        });
        result
    }

    /// Collects by name the known targets of those `records` that have lost a target. The result is empty if the
    /// objects of all members are known.
    fn targets_after_loss<'r>(
        &self,
        records: impl Iterator<Item = (&'r RecordId, &'r RecordTargets)>,
        owners: Option<&BTreeSet<OwnerName>>,
    ) -> BTreeMap<OwnerName, BTreeSet<Target>> {
        let mut known: BTreeMap<OwnerName, BTreeSet<Target>> = BTreeMap::new();
        let has_unknown = self.facts.unknown_lists().next().is_some();
        for (key, record) in records.filter(|(_, record)| has_unknown && record.has_lost) {
            let names = record.names.iter().filter(|name| owners.is_none_or(|owners| owners.contains(name)));
            for name in names.filter(|name| self.owner_of(name).is_none_or(|owner| owner == *key)) {
                known.entry(name.clone()).or_default().extend(record.targets.iter().cloned());
            }
        }
        known
    }
}
