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

/// Targets by the `dnsName` of a DNSEndpoint's entries.
type TargetsByName = SortedMap<String, BTreeSet<Target>>;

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
        let records = self.existing_records(endpoint);
        let mut known = self.known_in(endpoint);
        known.retain(|key, _| records.contains(key) || !has_unpublished_host(key, published));
        let wanted = self.wanted_rrsets(&records, &known);
        let replaceable = self.replaceable_targets(&known);
        let others = other_addresses(published, &replaceable);
        if records.is_empty() && others.is_empty() {
            return Vec::new();
        }
        let mut amended = published.to_vec();
        for name in replaceable.keys() {
            let rrsets = amended_rrsets(name, &wanted, &others);
            if !rrsets.is_empty() {
                amended.retain(|rrset| rrset.owner != *name);
                amended.extend(rrsets);
            }
        }
        sort_and_merge(amended)
    }

    /// Returns the records of a DNSEndpoint that still exist.
    fn existing_records(&self, endpoint: &str) -> Vec<RecordId> {
        let mut records = self.records_written_to(endpoint);
        let known = self.layer.known_targets().records_in(endpoint);
        let record_objects = known.filter(|key| key.workload().is_none() && self.layer.records().contains_key(key));
        records.extend(record_objects.cloned());
        records
    }

    /// Returns the current RRsets of a DNSEndpoint's `records`, and of the records with `known` targets in it.
    fn wanted_rrsets(&self, records: &[RecordId], known: &SortedMap<RecordId, &RecordTargets>) -> Vec<EndpointRrset> {
        let sources: SortedSet<&RecordId> = records.iter().chain(known.keys()).collect();
        sources.into_iter().filter_map(|key| self.endpoints_of(key)).flatten().collect()
    }

    /// Returns the names to amend, each with the targets that may be removed from it.
    fn replaceable_targets(&self, known: &SortedMap<RecordId, &RecordTargets>) -> TargetsByName {
        let records = known.iter().map(|(key, record)| (key, *record));
        let targets = self.targets_after_loss(records, None);
        targets.into_iter().map(|(name, targets)| (name.to_string(), targets)).collect()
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

/// Whether the record is for one host name, and the DNSEndpoint does not have that name.
fn has_unpublished_host(key: &RecordId, published: &[EndpointRrset]) -> bool {
    key.host().is_some_and(|host| published.iter().all(|rrset| *rrset.owner != **host))
}

fn has_addresses(rrset: &EndpointRrset) -> bool {
    rrset.record_type != "CNAME" && !rrset.targets.is_empty()
}

/// Returns the published addresses that must stay, because they may belong to an unread member.
fn other_addresses(published: &[EndpointRrset], replaceable: &TargetsByName) -> Vec<EndpointRrset> {
    let mut others = published.to_vec();
    for rrset in &mut others {
        let Some(known) = replaceable.get(&rrset.owner) else { continue };
        rrset.targets.retain(|text| !text.parse().is_ok_and(|address| known.contains(&Target::Address(address))));
    }
    others.retain(has_addresses);
    others
}

/// Returns the wanted RRsets of one name together with its other addresses. Addresses take precedence over a CNAME.
fn amended_rrsets(name: &str, wanted: &[EndpointRrset], others: &[EndpointRrset]) -> Vec<EndpointRrset> {
    let mut rrsets: Vec<_> = wanted.iter().chain(others).filter(|rrset| rrset.owner == name).cloned().collect();
    if rrsets.iter().any(has_addresses) {
        rrsets.retain(has_addresses);
    }
    rrsets
}

/// Sorts RRsets by name and type, and merges the targets of duplicates into the first.
fn sort_and_merge(mut rrsets: Vec<EndpointRrset>) -> Vec<EndpointRrset> {
    rrsets.stable_sort_by(|a, b| (&a.owner, &a.record_type).cmp(&(&b.owner, &b.record_type)));
    rrsets.dedup_by(|later, first| {
        let is_duplicate = later.owner == first.owner && later.record_type == first.record_type;
        if is_duplicate {
            let all: BTreeSet<String> = first.targets.drain(..).chain(later.targets.drain(..)).collect_btree();
            first.targets.extend(all);
        }
        is_duplicate
    });
    rrsets
}
