//! mcdns can write the names of each record to a DNSEndpoint, for external-dns to publish. This file computes the
//! entries of that DNSEndpoint.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::{OwnerName, Rrset, Ttl, display_rdata};
use mcdns_model::{
    RecordId,
    collections::{CollectBTree as _, StableSort as _},
};

use super::ServedView;
use crate::{
    layer::{ComputedRecord, WantedContent},
    wire::alias_rrset,
};

/// One RRset in the form of a DNSEndpoint: names without the trailing dot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndpointRrset {
    /// `dnsName`.
    pub owner: String,
    /// `recordType`: A, AAAA or CNAME.
    pub record_type: String,
    /// `recordTTL` in seconds.
    pub ttl: Ttl,
    /// `targets`: sorted as strings, without duplicates.
    pub targets: Vec<String>,
    /// Label `serviceName`, set if the record has an `externalName`.
    pub service_name: Option<String>,
}

impl ServedView<'_> {
    /// Returns the entries of a record's DNSEndpoint, sorted by name and type: all names that the record owns, with
    /// empty levels as CNAMEs. Returns `None` if the record does not exist.
    pub fn endpoints_of(&self, key: &RecordId) -> Option<Vec<EndpointRrset>> {
        let state = self.layer.records().get(key)?;
        let mut names: BTreeMap<OwnerName, Vec<Rrset>> = BTreeMap::new();
        let mut prefix_names = BTreeSet::new();
        for (name, wanted) in &*state.wanted {
            let rrsets = match wanted {
                WantedContent::Addresses(rrsets) => rrsets.to_vec(),
                WantedContent::Fallback(alias) => vec![alias.clone()],
                WantedContent::Prefix(alias) => {
                    if !self.layer.holds_global(&state.claimant, name) {
                        continue;
                    }
                    prefix_names.insert(name.clone());
                    vec![alias.clone()]
                }
            };
            names.insert(name.clone(), rrsets);
        }
        if state.fallback_ttl.is_some() {
            for (name, alias) in self.implied_levels(&self.computed(key)?) {
                names.entry(name).or_insert_with(|| vec![alias]);
            }
        }
        let service_name = self.layer.model().workload(key)?.service_label();
        let mut endpoints = Vec::new();
        for (name, rrsets) in names {
            if !self.layer.holds(&state.claimant, &name) {
                continue;
            }
            let label = if prefix_names.contains(&name) { None } else { service_name.clone() };
            endpoints.extend(rrsets.iter().map(|rrset| endpoint(&name, rrset, state.published_ttl, label.clone())));
        }
        endpoints.stable_sort_by(|a, b| (&a.owner, &a.record_type).cmp(&(&b.owner, &b.record_type)));
        Some(endpoints)
    }

    /// The number of addresses at all names that a record owns.
    pub fn address_count(&self, key: &RecordId) -> usize {
        let Some(state) = self.layer.records().get(key) else { return 0 };
        let owned = state.wanted.iter().filter(|(name, _)| self.layer.holds(&state.claimant, name));
        let count = |wanted: &WantedContent| match wanted {
            WantedContent::Addresses(rrsets) => rrsets.iter().map(|rrset| rrset.data().len()).sum(),
            WantedContent::Fallback(_) | WantedContent::Prefix(_) => 0,
        };
        owned.map(|(_, wanted)| count(wanted)).sum()
    }

    /// The empty levels that the snapshot does not store, because they follow from the level above.
    fn implied_levels(&self, computed: &ComputedRecord) -> Vec<(OwnerName, Rrset)> {
        let Some(ttl) = computed.fallback_ttl else { return Vec::new() };
        let names = computed.levels().flat_map(|(global, levels)| levels.all(&self.facts.clusters().levels, global));
        names.map(|(name, above)| (name, alias_rrset(&above, ttl))).collect()
    }
}

fn endpoint(name: &OwnerName, rrset: &Rrset, ttl: Ttl, service_name: Option<String>) -> EndpointRrset {
    let text = |data: &[u8]| {
        let text = display_rdata(rrset.record_type, data);
        text.strip_suffix('.').map_or(text.clone(), str::to_owned)
    };
    let targets: BTreeSet<String> = rrset.data().iter().map(|data| text(data)).collect_btree();
    EndpointRrset {
        owner: name.to_string(),
        record_type: rrset.record_type.to_string(),
        ttl,
        targets: targets.into_iter().collect(),
        service_name,
    }
}
