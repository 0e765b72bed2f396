//! Finds names that the server answers from another zone. A server can load a child zone without NS records in the
//! parent, and then accepts updates of the parent that no client will see.

use std::collections::{BTreeSet, HashMap, HashSet};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{CurrentZone, WantedName};

use crate::Rfc2136;

/// The maximum number of names that one call of `find_child_zones` queries. The remaining names are checked before
/// their batch is sent, or after a later zone transfer.
const MAX_QUERIES: usize = 1000;

/// The queries that are sent on one connection before their responses are read.
const PIPELINE: usize = 250;

/// What is known of the zones below one apex.
#[derive(Default)]
pub(crate) struct ChildZones {
    apexes: BTreeSet<OwnerName>,
    /// The zone cuts: names with NS records in the parent. A child zone at a cut is properly delegated, so the parent
    /// may hold glue below it.
    cuts: BTreeSet<OwnerName>,
    /// The number of zone transfers of the parent so far.
    transfers: u64,
    /// The value of `transfers` when each name was last checked.
    checked: HashMap<OwnerName, u64>,
    /// Desired names that no child zone hides, but that the last transfer lacked, usually because the server refuses to
    /// store them. They are not checked again until they are written, because every failover would wait for those
    /// queries.
    unwritten: HashSet<OwnerName>,
}

impl ChildZones {
    /// Records a transfer of the parent, after which names are checked again.
    pub(crate) fn record_transfer(&mut self, zone: &CurrentZone) {
        let cuts =
            zone.names.iter().filter(|(_, one)| one.all_sets().any(|(set, _)| set.record_type == RecordType::NS));
        self.cuts = cuts.map(|(name, _)| name.clone()).collect();
        let absent: Vec<_> = self.checked.extract_if(|name, _| !zone.names.contains_key(name)).collect();
        self.unwritten = absent.into_iter().map(|(name, _)| name).filter(|name| self.above(name).is_none()).collect();
        self.transfers += 1;
    }

    /// The child zone that answers for `name` although the parent does not delegate to it.
    pub(crate) fn above(&self, name: &OwnerName) -> Option<&OwnerName> {
        self.apexes.difference(&self.cuts).find(|apex| name.is_at_or_below(apex))
    }

    /// Returns the names to check now, which are those that have waited longest.
    fn take_due(&mut self, wanted: &[WantedName]) -> Vec<OwnerName> {
        self.cuts.extend(wanted.iter().filter(|one| one.rrset(RecordType::NS).is_some()).map(|one| one.owner.clone()));
        for one in wanted {
            if let Some(name) = self.unwritten.take(&one.owner) {
                self.checked.insert(name, self.transfers);
            }
        }
        let last_checks = wanted.iter().map(|one| (self.checked.get(&one.owner).copied(), &one.owner));
        let mut due: Vec<_> = last_checks.filter(|(last, _)| *last != Some(self.transfers)).collect();
        due.sort_by_key(|(last, _)| *last);
        let due: Vec<_> = due.into_iter().take(MAX_QUERIES).map(|(_, name)| name.clone()).collect();
        self.checked.extend(due.iter().map(|name| (name.clone(), self.transfers)));
        due
    }
}

impl Rfc2136 {
    /// Queries which zone is authoritative for each name. A query that fails changes nothing, and blocks no update.
    pub(crate) async fn find_child_zones(&self, apex: &OwnerName, wanted: &[WantedName]) {
        let due = self.cache().entry(apex.clone()).or_default().children.take_due(wanted);
        for names in due.chunks(PIPELINE) {
            let zones = self.client.zones_of(names).await;
            if zones.is_empty() {
                break;
            }
            let mut cache = self.cache();
            let known = &mut cache.entry(apex.clone()).or_default().children.apexes;
            for (name, zone) in zones {
                known.retain(|child| !(name.is_at_or_below(child) && child.is_below(&zone)));
                known.extend(zone.is_below(apex).then_some(zone));
            }
        }
    }
}
