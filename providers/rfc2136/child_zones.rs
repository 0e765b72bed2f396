//! Finds names that the server answers from another zone. A server can load a child zone without NS records in the
//! parent, and then accepts updates of the parent that no client will see.

use std::collections::{BTreeSet, HashMap, HashSet};

use futures::future::BoxFuture;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{CurrentZone, WantedName};
use mcdns_publish::NameLookups;

use crate::Rfc2136;

/// The maximum number of existing names that one plan has checked again. The others are checked when they change, or
/// after a later zone transfer.
const MAX_RECHECKS: usize = 1000;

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
    /// The value of `transfers` when each name was last checked, or 0 if only a transfer has shown the name.
    checked: HashMap<OwnerName, u64>,
    /// The names whose check is unfinished.
    pending: BTreeSet<OwnerName>,
    /// The pending names of which nothing is known yet. Only their changes wait. A new delegation is sent right after a
    /// transfer, so its batch would never be sent if it waited for the checks that each transfer causes.
    unknown: HashSet<OwnerName>,
    /// Desired names that no child zone hides, but that the last transfer lacked, usually because the server refuses to
    /// store them. They are not checked again until they are written.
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
        for name in zone.names.keys() {
            self.checked.entry(name.clone()).or_default();
        }
        self.transfers += 1;
    }

    /// The child zone that answers for `name` although the parent does not delegate to it.
    pub(crate) fn above(&self, name: &OwnerName) -> Option<&OwnerName> {
        self.apexes.difference(&self.cuts).find(|apex| name.is_at_or_below(apex))
    }

    /// Schedules a check of all new names, and of the existing ones that have waited longest.
    pub(crate) fn schedule(&mut self, wanted: &[&WantedName]) {
        self.cuts.extend(wanted.iter().filter(|one| one.rrset(RecordType::NS).is_some()).map(|one| one.owner.clone()));
        for one in wanted {
            if let Some(name) = self.unwritten.take(&one.owner) {
                self.checked.insert(name, self.transfers);
            }
        }
        let last_checks = wanted.iter().map(|one| (self.checked.get(&one.owner).copied(), &one.owner));
        let mut due: Vec<_> = last_checks.filter(|(last, _)| *last != Some(self.transfers)).collect();
        due.sort_by_key(|(last, _)| *last);
        due.truncate(due.partition_point(|(last, _)| last.is_none()) + MAX_RECHECKS);
        for (last, name) in due {
            let is_first_check = matches!(last, None | Some(0));
            if is_first_check && !self.apexes.iter().any(|child| name.is_at_or_below(child)) {
                self.unknown.insert(name.clone());
            }
            self.checked.insert(name.clone(), self.transfers);
            self.pending.insert(name.clone());
        }
    }

    /// Ends the checks of `names`, of which `zones` has the successful ones. Returns the names in the child zones that
    /// have appeared or vanished.
    fn record_checks(
        &mut self,
        apex: &OwnerName,
        names: &[OwnerName],
        zones: Vec<(&OwnerName, OwnerName)>,
    ) -> Vec<OwnerName> {
        for name in names {
            self.pending.remove(name);
            self.unknown.remove(name);
        }
        let before = self.apexes.clone();
        for (name, zone) in zones {
            self.apexes.retain(|child| !(name.is_at_or_below(child) && child.is_below(&zone)));
            self.apexes.extend(zone.is_below(apex).then_some(zone));
        }
        let changed = before.symmetric_difference(&self.apexes).filter(|child| !self.cuts.contains(*child));
        changed.flat_map(|child| self.checked.keys().filter(move |name| name.is_at_or_below(child))).cloned().collect()
    }
}

impl Rfc2136 {
    pub(crate) fn with_child_zones<T>(&self, apex: &OwnerName, access: impl FnOnce(&mut ChildZones) -> T) -> T {
        access(&mut self.cache().entry(apex.clone()).or_default().children)
    }
}

impl NameLookups for Rfc2136 {
    fn has_pending(&self, apex: &OwnerName) -> bool {
        self.with_child_zones(apex, |children| !children.pending.is_empty())
    }

    fn is_pending(&self, apex: &OwnerName, owner: &OwnerName) -> bool {
        self.with_child_zones(apex, |children| children.unknown.contains(owner))
    }

    /// Queries which zone is authoritative for each name. A query that fails changes nothing, and blocks no update.
    fn run<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Vec<OwnerName>> {
        Box::pin(async move {
            let names: Vec<_> = self.with_child_zones(apex, |children| children.pending.iter().cloned().collect());
            let mut zones = Vec::new();
            for chunk in names.chunks(PIPELINE) {
                let found = self.client.zones_of(chunk).await;
                if found.is_empty() {
                    break;
                }
                zones.extend(found);
            }
            self.with_child_zones(apex, |children| children.record_checks(apex, &names, zones))
        })
    }
}
