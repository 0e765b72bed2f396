//! The deletion guard, which keeps answers stable when many objects vanish at once.
//!
//! By default, a deletion is *held* if it removes 10 or more objects that make up at least 80 % of a kind in one
//! cluster. Host objects that vanish with their CRD are held regardless of their number. A deletion in the host first
//! *settles*: it waits `deletionGuard.settle` for further deletions, so that they are judged together.
//!
//! ```text
//!   deleted ─► settling (host only) ─┬─ below the thresholds ───────────────────────► removed
//!                                    └─► held ─┬─ released ─────────────────────────► removed
//!                                              └─ some return ─ no more for a minute ► the rest is judged again
//! ```
//!
//! Settling and held objects stay in the engine's store of objects, so no name is lost until a deletion is final. A
//! pool that depends on an object held in its member does lose its traffic. The objects of a member are held and removed
//! with its KubeFedCluster. The engine works in *steps*, and each step passes one *batch* of changed objects through
//! the guard.
//!
//! | File | Job |
//! |---|---|
//! | `rule.rs` | which objects count, and whether a deletion is held |
//! | `discovered.rs` | the same for objects that are read for discovery |
//! | `edits.rs` | edits of Domains that would remove most of their names |
//! | `series.rs` | which deletions in the host count as one |
//! | `teams.rs` | keeps the hold of one namespace apart from the others |
//! | `slices.rs` | shows the endpoints that vanish with their Services as part of that hold |
//! | `filter.rs` | applies those rules to a batch of observations |
//! | `returns.rs` | the rest of a hold after some objects have returned |
//! | `attached.rs` | policies and drains, which also stay with what they refer to |
//! | `restore.rs` | waits while the host or a namespace is being restored |
//! | `originals.rs` | gives restored objects their age and locality back |
//! | `report.rs` | findings, conditions and lists |
//! | `replicas.rs` | agreement between replicas |
//! | `sites.rs` | what linked sites need to share their objects and releases |
//! | `stored.rs` | the format of holds in the state directory |

mod attached;
mod discovered;
mod edits;
mod filter;
mod originals;
mod replicas;
mod report;
mod restore;
mod returns;
mod rule;
mod series;
mod sites;
mod slices;
mod stored;
mod teams;

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    ClusterName, EndpointFamily, EndpointId, NamespacedName, ObjectKey, RecordId, ResourceKind, Scope, Timestamp,
    collections::{CollectBTree as _, SortedMap},
    hold::{Threshold, object_checksums},
};
use serde::{Deserialize, Serialize};

pub(crate) use self::{edits::DomainEdit, replicas::HeldRecords};
use self::{
    edits::HeldVersion, originals::RestoredObjects, replicas::SharedHold, restore::Restores, series::DeletionSeries,
    stored::StoredHolds,
};
pub use self::{replicas::SharedHolds, report::HoldSummary, rule::DeletionGuard};
use crate::{
    facts::Facts,
    store::{DomainVersion, HeldObjects},
};

/// Annotation that releases a hold.
pub(crate) const RELEASE_ANNOTATION: &str = "mcdns.io/release";

/// One kind in one cluster. The DNSEndpoints of all API groups count as one kind, [`ENDPOINTS`].
type ObjectGroup = (Scope, ResourceKind);

const ENDPOINTS: ResourceKind = ResourceKind::DnsEndpoint(EndpointFamily::KubeFed);

/// The number of objects that the guard counts in each group, including settling and held ones.
type GroupCounts = SortedMap<ObjectGroup, usize>;

/// The state of the deletion guard.
#[derive(Debug, Default)]
pub(crate) struct Guard {
    holds: Holds,
    counts: GroupCounts,
    /// The valid Domains after the previous step, by name.
    domains: SortedMap<Arc<str>, DomainVersion>,
    /// The edits of Domains in this step.
    edits: Vec<DomainEdit>,
}

/// Read access to the deletion guard.
#[derive(Debug, Clone, Copy)]
pub struct GuardReader<'a> {
    holds: &'a Holds,
    counts: &'a GroupCounts,
    facts: &'a Facts,
}

/// Tells the guard which names the previous step had. Objects without names do not count towards a hold.
pub(crate) trait PreviousNames {
    /// Whether a record exists and asks for no name.
    fn has_no_claims(&self, record: &RecordId) -> bool;
    /// Whether a DNSEndpoint exists and none of its entries was admitted.
    fn has_no_names(&self, endpoint: &EndpointId) -> bool;
    /// Returns the records that have a name of this one as a target.
    fn target_users(&self, record: &RecordId) -> Vec<&RecordId>;
    /// Counts the names that a Domain has in the version `old`, and those of them that it lacks in `new`.
    fn lost_by_edit(&self, old: &DomainVersion, new: &DomainVersion, facts: &Facts) -> NameLoss;
}

/// How many of a Domain's names a change would remove.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct NameLoss {
    lost: usize,
    total: usize,
}

impl NameLoss {
    pub(crate) fn add(&mut self, is_lost: bool) {
        self.lost += usize::from(is_lost);
        self.total += 1;
    }

    fn is_most(self, threshold: Threshold) -> bool {
        threshold.is_enabled() && self.lost > 0 && threshold.is_most(self.lost, self.total)
    }
}

impl Guard {
    pub(crate) fn read<'a>(&'a self, facts: &'a Facts) -> GuardReader<'a> {
        GuardReader { holds: &self.holds, counts: &self.counts, facts }
    }

    /// Copies the held versions of Domains, and the holds in members without their deadlines. The held objects are in
    /// `Facts`, which is copied separately. The copy holds nothing more.
    pub(crate) fn copy_for_simulation(&self) -> Self {
        let held = self.held_in_members().0.into_iter().map(|(group, keys)| (group, Hold { keys, ..Hold::default() }));
        let mut holds = Holds { held: held.collect(), versions: self.holds.versions.clone(), ..Holds::default() };
        holds.transient.thresholds.min_objects = 0;
        Self { holds, ..Self::default() }
    }

    /// Copies the whole state.
    pub(crate) fn copy_with_holds(&self) -> Self {
        Self {
            holds: self.holds.clone(),
            counts: self.counts.clone(),
            domains: self.domains.clone(),
            edits: Vec::new(),
        }
    }

    /// Returns the objects that have vanished from members. Those that are held only along with their KubeFedCluster
    /// are left out, because they may well exist.
    pub(crate) fn held_in_members(&self) -> HeldObjects {
        let holds = self.holds.held.iter();
        let vanished = holds.filter(|((scope, _), hold)| *scope != Scope::Host && hold.reason != HoldReason::Carried);
        HeldObjects(vanished.map(|(group, hold)| (group.clone(), Arc::clone(&hold.keys))).collect())
    }

    /// Notes that a hold in the report of another site has begun, changed or ended.
    pub(crate) fn note_remote_change(&mut self) {
        self.holds.transient.revision += 1;
    }

    /// Returns the part of the holds that survives a restart.
    pub(crate) fn memory(&self) -> Holds {
        self.holds.persistent_part()
    }

    /// Restores stored holds. The next batch must contain their objects.
    pub(crate) fn recover(&mut self, stored: Holds) {
        self.holds = Holds {
            transient: TransientState { is_recovering: true, ..std::mem::take(&mut self.holds.transient) },
            ..stored
        };
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        self.holds.next_deadline()
    }

    /// Moves all deadlines along with a jump of the wall clock.
    pub(crate) fn shift(&mut self, millis: i64) {
        self.holds.deadlines_mut().for_each(|time| time.0 = time.0.saturating_add(millis));
    }

    /// Takes the records that the last batch put on hold. They now lose every name conflict with an existing record.
    pub(crate) fn take_newly_held(&mut self) -> Vec<RecordId> {
        std::mem::take(&mut self.holds.transient.newly_held)
    }

    /// Takes the policies whose hold began (true) or ended with the last batch.
    pub(crate) fn take_policy_changes(&mut self) -> Vec<(NamespacedName, bool)> {
        std::mem::take(&mut self.holds.transient.policy_changes)
    }

    /// Sets the thresholds for later deletions. Existing holds stay.
    pub(crate) fn set_deletion_guard(&mut self, guard: DeletionGuard) {
        self.holds.transient.thresholds = guard;
    }
}

impl GuardReader<'_> {
    /// The thresholds in force.
    pub fn deletion_guard(&self) -> DeletionGuard {
        self.holds.transient.thresholds
    }

    /// Whether a hold with this checksum was released at this site.
    pub fn is_released(&self, checksum: &str) -> bool {
        self.holds.released.contains(checksum)
    }

    /// Whether a checksum is that of held objects of this site, or of a held version of a Domain. The engine alone does
    /// not release the other kinds.
    pub(crate) fn can_simulate_release(&self, checksum: &str) -> bool {
        let Holds { held, versions, .. } = self.holds;
        held.values().any(|hold| hold.checksum == checksum)
            || versions.iter().any(|version| version.checksum == checksum)
    }

    /// How many holds were released at this site.
    pub fn release_count(&self) -> u64 {
        self.holds.released.len() as u64
    }

    /// A number that changes whenever a hold begins, changes or ends.
    pub fn holds_revision(&self) -> u64 {
        self.holds.transient.revision
    }

    /// True if the record is deleted, and it is not decided yet whether that is held.
    pub fn is_record_settling(&self, key: &RecordId) -> bool {
        key.object_key().is_some_and(|key| self.holds.is_settling(&key))
    }

    /// Whether the record is deleted in the host, and stays in effect only because its deletion is settling or held.
    pub fn is_record_held(&self, key: &RecordId) -> bool {
        key.object_key().is_some_and(|key| self.holds.contains(&key))
    }

    /// Every record for which [`GuardReader::is_record_held`] is true, except those that are still settling.
    pub fn held_record_ids(&self) -> BTreeSet<RecordId> {
        self.holds.of_host().filter_map(RecordId::of).collect_btree()
    }
}

/// All held deletions, and the checksums that were released.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredHolds", into = "StoredHolds")]
pub struct Holds {
    held: SortedMap<ObjectGroup, Hold>,
    /// Earlier versions of edited Domains, oldest first.
    versions: Vec<HeldVersion>,
    released: BTreeSet<String>,
    /// Clusters that are no longer watched and whose KubeFedCluster is settling or held.
    unwatched: BTreeSet<ClusterName>,
    restores: Restores,
    transient: TransientState,
}

/// State that is not saved. After a restart, sources report the settling deletions again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct TransientState {
    thresholds: DeletionGuard,
    series: SortedMap<ObjectGroup, DeletionSeries>,
    /// When `deletionGuard.window` ends for each hold. Until then, deletions in any namespace count together with the
    /// hold. Later, a hold of one namespace's objects no longer affects other namespaces.
    open_until: SortedMap<ObjectGroup, Timestamp>,
    restored: RestoredObjects,
    /// Deletions that begin to settle once their namespace is restored, or another site has decided on them.
    postponed: BTreeSet<ObjectKey>,
    /// The objects whose deletion is still settling at another site.
    settling_elsewhere: BTreeSet<ObjectKey>,
    /// For the next batch: the objects whose deletion is final at another site.
    confirmed: BTreeSet<ObjectKey>,
    /// For the next batch: the objects that another site holds.
    held_elsewhere: BTreeSet<ObjectKey>,
    /// Deleted policies, drains and statuses that are still in effect, each with the end of its wait for further
    /// deletions.
    deferred: SortedMap<ObjectKey, Option<Timestamp>>,
    /// The objects in effect whose copy in this host vanished with its CRD. Another site may still have a copy.
    without_crd: BTreeSet<ObjectKey>,
    /// The deleted policies that are still in effect, and rank after existing policies.
    held_policies: BTreeSet<NamespacedName>,
    /// The policies that this batch added to `held_policies` (true), or removed from it.
    policy_changes: Vec<(NamespacedName, bool)>,
    /// Checksums of holds that ended here without a release. Other replicas may still list them.
    ended: BTreeSet<String>,
    /// Holds of other replicas, for the next batch.
    incoming: Vec<SharedHold>,
    /// Records that were put on hold in this batch, and now rank last.
    newly_held: Vec<RecordId>,
    /// True from a restart until the batch with the recovered objects.
    is_recovering: bool,
    revision: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Hold {
    /// Shared with the last saved copy, so that an unchanged hold is neither copied nor compared key by key.
    keys: Arc<BTreeSet<ObjectKey>>,
    checksum: String,
    /// When the remaining objects are reviewed. It is set, or extended, each time a held object returns.
    until: Option<Timestamp>,
    reason: HoldReason,
}

/// Why deleted objects stay in effect.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum HoldReason {
    /// The number of deleted objects reaches the thresholds, or they vanished with their CRD.
    #[default]
    Many,
    /// The number of objects that depend on the deleted ones reaches the thresholds.
    Needed,
    /// The objects are held along with another object: a member's objects with its KubeFedCluster, or a status with its
    /// record.
    #[serde(rename = "withCluster")]
    Carried,
    /// KubeFedClusters that were settling when an older version of mcdns stored them.
    Leaving,
}

impl Holds {
    /// True if the object is deleted and still in effect.
    pub fn contains(&self, key: &ObjectKey) -> bool {
        self.hold_of(key).is_some() || self.is_settling(key)
    }

    /// Copies the part that is saved across a restart.
    fn persistent_part(&self) -> Self {
        let Self { held, versions, released, unwatched, restores, transient: _ } = self;
        let clusters = held.get(&(Scope::Host, ResourceKind::Cluster)).into_iter().flat_map(|hold| &*hold.keys);
        let unwatched = clusters.filter_map(|key| unwatched.get(&key.name)).cloned().collect_btree();
        Self {
            held: held.clone(),
            versions: versions.clone(),
            released: released.clone(),
            unwatched,
            restores: restores.clone(),
            transient: TransientState::default(),
        }
    }

    /// When the next deletion settles, or the rest of a hold is reviewed.
    fn next_deadline(&self) -> Option<Timestamp> {
        if self.restores.host.is_some() {
            return self.restores.next_deadline();
        }
        let holds = self.held.values().filter(|hold| !self.restores.covers_any(hold.keys.iter()));
        let holds = holds.filter_map(|hold| hold.until).chain(self.restores.next_deadline());
        let holds = holds.chain(self.transient.deferred.values().flatten().copied());
        holds.chain(self.transient.series.values().filter_map(DeletionSeries::deadline)).min()
    }

    /// Returns all stored times, so that they can be shifted when the clock is set back.
    fn deadlines_mut(&mut self) -> impl Iterator<Item = &mut Timestamp> {
        let holds = self.held.values_mut().filter_map(|hold| hold.until.as_mut());
        let holds = holds.chain(self.transient.deferred.values_mut().flatten());
        let holds = holds.chain(self.restores.times_mut()).chain(self.transient.open_until.values_mut());
        holds.chain(self.transient.series.values_mut().flat_map(DeletionSeries::times_mut))
    }

    /// Held objects of the host.
    fn of_host(&self) -> impl Iterator<Item = &ObjectKey> {
        self.held.iter().filter(|((scope, _), _)| *scope == Scope::Host).flat_map(|(_, hold)| &*hold.keys)
    }

    /// True if the cluster's KubeFedCluster is deleted and still in effect.
    fn is_cluster_held(&self, cluster: &ClusterName, system_namespace: &Arc<str>) -> bool {
        self.contains(&cluster_key(cluster, system_namespace))
    }

    fn hold_of(&self, key: &ObjectKey) -> Option<&Hold> {
        self.held.get(&group_of(key)).filter(|hold| hold.keys.contains(key))
    }

    fn is_settling(&self, key: &ObjectKey) -> bool {
        self.transient.postponed.contains(key)
            || self.transient.series.get(&group_of(key)).is_some_and(|series| series.keys.contains(key))
    }

    /// Returns the holds that a checksum can release. The other holds end together with one of these, or by themselves.
    fn releasable(&self, system_namespace: &Arc<str>) -> impl Iterator<Item = (&ObjectGroup, &Hold)> {
        self.held.iter().filter(move |((scope, _), hold)| {
            let is_lost = matches!(scope, Scope::Member(cluster) if self.is_cluster_held(cluster, system_namespace));
            matches!(hold.reason, HoldReason::Many | HoldReason::Needed) && !is_lost
        })
    }

    /// Adds objects to the hold of a group, which gets a new checksum.
    fn hold(&mut self, group: &ObjectGroup, keys: BTreeSet<ObjectKey>, reason: HoldReason) -> &mut Hold {
        self.transient.revision += 1;
        self.transient.newly_held.extend(keys.iter().filter_map(RecordId::of));
        let hold = self.held.entry(group.clone()).or_insert_with(|| Hold { reason, ..Hold::default() });
        if reason != HoldReason::Carried {
            hold.reason = reason;
        }
        hold.keys_mut().extend(keys);
        let mut checksums = object_checksums(&hold.keys);
        hold.checksum = checksums.find(|checksum| !self.released.contains(checksum)).unwrap_or_default();
        hold
    }
}

fn group_of(key: &ObjectKey) -> ObjectGroup {
    (key.scope.clone(), if matches!(key.kind, ResourceKind::DnsEndpoint(_)) { ENDPOINTS } else { key.kind })
}

fn cluster_key(cluster: &ClusterName, system_namespace: &Arc<str>) -> ObjectKey {
    ObjectKey {
        scope: Scope::Host,
        kind: ResourceKind::Cluster,
        namespace: system_namespace.clone(),
        name: cluster.clone(),
    }
}

/// The kind of a record's status, for servers that see only the host.
fn status_kind(record: ResourceKind) -> Option<ResourceKind> {
    match record {
        ResourceKind::ServiceRecord => Some(ResourceKind::ServiceStatus),
        ResourceKind::IngressRecord => Some(ResourceKind::IngressStatus),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::{InventoryReport, Observation, Resource};

    use super::*;
    use crate::{Setup, layer::Layers};

    #[test]
    fn a_step_that_leaves_a_hold_unchanged_does_not_copy_its_keys() {
        let (mut guard, mut facts) = (Guard::default(), Facts::new(&Setup::default()));
        let mut step = |batch: Vec<Observation>| {
            let mut accepted =
                guard.filter(&batch, &InventoryReport::default(), &facts, Layers::default().previous_names());
            facts.store(&mut accepted, |_, _| {});
            guard.memory().held.into_values().next().map(|hold| hold.keys)
        };
        let key = |index: u8| ObjectKey::host(ENDPOINTS, "shop", &index.to_string());
        let created = |index| Observation::new(key(index), Resource::DnsEndpoint([].into()));
        step((0..20).map(created).collect());
        let held = step((0..20).map(|index| Observation { key: key(index), object: None }).collect()).unwrap();
        assert_eq!(held.len(), 20);
        assert!(Arc::ptr_eq(&held, &step(vec![created(20)]).unwrap()));
    }
}
