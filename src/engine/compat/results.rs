//! The engine's results in the form that earlier versions of mcdns have published, with conversions from and to the
//! current types.
//!
//! They are kept so that programs that use them still compile.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, LazyLock},
};

use mcdns_answer::{Patch, PatchError};
use mcdns_dns::OwnerName;
use mcdns_model::{
    Locality, NamespacedName, RecordKey,
    collections::CollectBTree as _,
    compat::Participation,
    compat::{ClusterFact, Fact, Object, ObjectKey, Observation, PolicyStatus, ProbeKey, TrafficPolicy, convert},
    health::Health,
    traffic::{Drain, DrainEffect, DrainStatus},
};

use crate::{Causes, Holds, NameChange, NameSet, RecordCondition, TrafficEvent, ZoneDigests};

/// The result of applying *observations*: new versions of objects, and deletions.
#[derive(Debug, Default)]
pub struct Update {
    /// What changes in the answers; already applied to [`Engine::snapshot`](crate::Engine::snapshot).
    pub patch: Patch,
    /// The observations that were applied: the given ones without the held deletions, plus the deletions that were
    /// released.
    pub accepted: Vec<Observation>,
    /// Each name that changed, with what it held before; in canonical order.
    pub changes: Vec<NameChange>,
    /// Parts of the patch that the snapshot refused, which would be a bug in this module; the names concerned stay as
    /// they were.
    pub refused: Vec<PatchError>,
    /// True if the names of [`Engine::host_names`](crate::Engine::host_names) have changed.
    pub host_names_changed: bool,
    /// Request to this replica that caused the update, if it was not an observation.
    pub asked: Option<String>,
    /// Records that were recomputed or compete with one that was: their status and RRsets may differ now.
    pub records: BTreeSet<RecordKey>,
    /// Names that publishers must check even if their RRsets are unchanged, because they were unresolved before or have
    /// routing properties.
    pub resettled: BTreeSet<OwnerName>,
    /// True if the status of every other record may differ too, because a cluster, a level or a Domain changed.
    pub all_records: bool,
    /// What made the names change.
    pub causes: Causes,
}

/// One cluster that the host knows.
#[derive(Debug, Clone)]
pub struct ClusterState {
    /// Its KubeFedCluster.
    pub object: Arc<Object>,
    /// Its health, as the host reports it.
    pub health: Health,
    /// Whether its targets are used in answers: normally, only for a grace period, or not at all.
    pub standing: Participation,
    /// Whether the cluster is taken out of all answers, by the annotation or by a request to this replica.
    pub cordoned: bool,
    /// Where it is.
    pub locality: Locality,
    /// Whether the objects in the member have been read.
    pub observed: bool,
}

/// What has changed since [`Engine::take_traffic_changes`](crate::Engine::take_traffic_changes) was last called.
#[derive(Debug, Default)]
pub struct TrafficChanges {
    /// Probes to start (true) and to stop (false).
    pub probes: BTreeMap<ProbeKey, bool>,
    /// Policies whose [`Engine::policy_report`](crate::Engine::policy_report) may differ.
    pub policies: BTreeSet<NamespacedName>,
    /// Drains whose [`Engine::drain_report`](crate::Engine::drain_report) may differ.
    pub drains: BTreeSet<Arc<str>>,
    /// The latest change of active tiers of each record, according to this server's health checks.
    pub events: BTreeMap<RecordKey, TrafficEvent>,
    /// Whether the networks or the location of a member may differ.
    pub networks: bool,
    /// Whether [`Engine::traffic_memory`](crate::Engine::traffic_memory) may differ.
    pub memory: bool,
}

/// The progress of a drain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrainReport {
    /// The spec in force.
    pub spec: Arc<Drain>,
    /// Its object; `None` for a drain from the admin port.
    pub object: Option<Arc<Object>>,
    /// The status that the leader is to write now; `None` while the drain cannot start.
    pub status: Option<DrainStatus>,
    /// The conditions `Accepted` and `Drained`.
    pub conditions: Vec<RecordCondition>,
    /// The records that are in the drained cluster, each with the effect of the drain on it.
    pub records: Vec<(RecordKey, DrainEffect)>,
}

/// What the leader writes in the status of a TrafficPolicy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyReport {
    /// The spec in force.
    pub policy: Arc<TrafficPolicy>,
    /// Its object, for the generation, the UID and the origin.
    pub object: Arc<Object>,
    /// The health of the records that the policy governs, according to this server.
    pub status: PolicyStatus,
    /// The conditions `Accepted`, `Conflict`, `Degraded` and `Healthy`.
    pub conditions: Vec<RecordCondition>,
}

/// Names that may have addresses once the host name of a load balancer has been resolved.
#[derive(Debug, Default)]
pub struct WaitingNames {
    /// All of them.
    pub names: BTreeSet<OwnerName>,
    /// The wildcards among them.
    pub wildcards: BTreeSet<OwnerName>,
}

impl From<&NameSet> for BTreeSet<OwnerName> {
    fn from(names: &NameSet) -> Self {
        names.expand().collect_btree()
    }
}

impl From<&BTreeSet<OwnerName>> for NameSet {
    fn from(names: &BTreeSet<OwnerName>) -> Self {
        names.iter().cloned().collect()
    }
}

macro_rules! convert_both_ways {
    ($from:ty => $to:ty $(, without $($newer:ident),+)?) => {
        impl From<&$from> for $to {
            fn from(update: &$from) -> Self {
                Self {
                    patch: update.patch.clone(),
                    accepted: convert(&update.accepted),
                    changes: update.changes.clone(),
                    refused: update.refused.clone(),
                    host_names_changed: update.host_names_changed,
                    asked: update.asked.clone(),
                    records: convert(&update.records),
                    resettled: (&update.resettled).into(),
                    all_records: update.all_records,
                    causes: update.causes.clone(),
                    $($($newer: <_>::default(),)+)?
                }
            }
        }
    };
}

convert_both_ways!(Update => crate::Update, without exporters, holder_changes, only_statuses, views, view);
convert_both_ways!(crate::Update => Update);

impl From<crate::Update> for Update {
    fn from(update: crate::Update) -> Self {
        Self::from(&update)
    }
}

impl From<&crate::TrafficChanges> for TrafficChanges {
    fn from(changes: &crate::TrafficChanges) -> Self {
        let crate::TrafficChanges { ref probes, ref policies, ref drains, ref events, networks, memory, .. } = *changes;
        // An edit of `retryInterval` stops one probe and starts another with the same key.
        let starts_last = probes.iter().chain(probes.iter().filter(|(_, starts)| **starts));
        let probes = starts_last.map(|(probe, starts)| (probe.into(), *starts)).collect_btree();
        let events = events.iter().map(|(record, event)| (record.into(), event.clone())).collect_btree();
        Self { probes, policies: policies.clone(), drains: drains.clone(), events, networks, memory }
    }
}

impl From<&TrafficChanges> for crate::TrafficChanges {
    fn from(changes: &TrafficChanges) -> Self {
        let TrafficChanges { ref probes, ref policies, ref drains, ref events, networks, memory } = *changes;
        let probes = probes.iter().map(|(key, starts)| (key.into(), *starts)).collect();
        let events = events.iter().map(|(record, event)| (record.into(), event.clone())).collect();
        Self { probes, policies: policies.clone(), drains: drains.clone(), events, networks, memory, ..Self::default() }
    }
}

impl From<&crate::ClusterState> for ClusterState {
    fn from(state: &crate::ClusterState) -> Self {
        let crate::ClusterState { ref object, health, phase, cordoned, ref locality, observed, .. } = *state;
        let standing = phase.into();
        Self { object: Object::shared(object), health, standing, cordoned, locality: locality.clone(), observed }
    }
}

impl From<crate::DrainReport> for DrainReport {
    fn from(crate::DrainReport { spec, object, status, conditions, records }: crate::DrainReport) -> Self {
        let records = records.iter().map(|(record, effect)| (record.into(), *effect)).collect();
        Self { spec, object: object.as_deref().map(Object::shared), status, conditions, records }
    }
}

impl From<crate::PolicyReport> for PolicyReport {
    fn from(crate::PolicyReport { policy, object, status, conditions, .. }: crate::PolicyReport) -> Self {
        Self {
            policy: Arc::new(policy.as_ref().into()),
            object: Object::shared(&object),
            status: (&status).into(),
            conditions,
        }
    }
}

impl Update {
    /// Like [`crate::Update::reason`].
    pub fn reason(&self) -> String {
        crate::Update::from(self).reason()
    }
}

impl ClusterState {
    /// The contents of its KubeFedCluster.
    pub fn fact(&self) -> &ClusterFact {
        static EMPTY: LazyLock<ClusterFact> = LazyLock::new(ClusterFact::default);
        if let Fact::Cluster(fact) = &self.object.fact { fact } else { &EMPTY }
    }
}

impl Holds {
    /// Like [`Holds::contains`].
    pub fn is_held(&self, key: &ObjectKey) -> bool {
        self.contains(&key.into())
    }
}

impl ZoneDigests {
    /// Like [`ZoneDigests::record`].
    pub fn apply(&mut self, update: &Update) {
        self.record(&update.into());
    }
}
