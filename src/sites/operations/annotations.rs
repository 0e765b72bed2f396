//! Tells a restored cordon annotation from an edited one.
//!
//! The leader gives each state of the annotation a version, in a label of the same object. Every server repeats the newest
//! state that it has seen. An edit keeps the label, while a restore brings back an older one or none.

use std::collections::BTreeMap;

use mcdns_engine::Engine;
use mcdns_model::{
    ClusterName, Object, ObjectKey, Observation, RESTORE_LABEL, Resource, ResourceKind, Timestamp,
    site::operations::{AnnotationState, Key, Statement, Subject},
};

use super::{Operations, Task, replace};
use crate::Roster;

/// The label of a KubeFedCluster that holds `VERSION-true` or `VERSION-false`.
pub const CORDON_LABEL: &str = "mcdns.io/cordon-version";

/// The KubeFedCluster at one server.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ClusterCopy {
    cordoned: bool,
    label: Option<AnnotationState>,
    /// `None` if a restore has created it.
    created: Option<Timestamp>,
}

impl ClusterCopy {
    fn of(object: &Object) -> Option<Self> {
        let Resource::Cluster(fact) = &object.resource else { return None };
        let label = fact.labels.get(CORDON_LABEL).and_then(|label| {
            let (version, cordoned) = label.split_once('-')?;
            let version = version.parse().ok().filter(|version| *version < i64::MAX / 2)?;
            Some(AnnotationState { version, cordoned: cordoned.parse().ok()?, created: object.created })
        });
        let created = object.created.filter(|_| !fact.labels.contains_key(RESTORE_LABEL));
        (fact.inventory.is_none() && object.origin.is_none()).then_some(Self {
            cordoned: fact.cordoned,
            label,
            created,
        })
    }

    /// A cluster that has joined again has no label either, but a later creation time.
    fn predates(&self, state: &AnnotationState) -> bool {
        self.label.as_ref().map_or(self.created <= state.created, |label| label.version < state.version)
    }
}

impl Operations {
    /// Reads the KubeFedClusters of all servers, as they will be once the engine has these observations.
    pub fn observe_clusters(&mut self, roster: &Roster, engine: &Engine, observations: &[Observation]) {
        let key = |name: &str| ObjectKey::host(ResourceKind::Cluster, &engine.options().system_namespace, name);
        let known = engine.cluster_states().map(|(name, _)| (name, engine.existing_object(&key(name))));
        let observed = observations.iter().filter(|one| one.key.kind == ResourceKind::Cluster);
        let observed = observed.filter(|one| one.key == key(&one.key.name));
        let own: BTreeMap<_, _> = known.chain(observed.map(|one| (&one.key.name, one.object.as_ref()))).collect();
        let own = own.into_iter().filter_map(|(name, object)| Some((roster.name(), name, object?)));
        let others = roster.servers().flat_map(|(site, peer)| {
            peer.report.iter().flat_map(|report| report.clusters()).map(move |(name, object)| (site, name, object))
        });
        let all = own.chain(others).filter(|_| roster.is_server());
        let all = all.filter_map(|(site, name, object)| Some(((site.clone(), name.clone()), ClusterCopy::of(object)?)));
        self.is_dirty |= !replace(&mut self.clusters, all.collect()).is_empty();
    }

    /// Keeps the newest state of each annotation at each linked server.
    pub(super) fn merge_annotations(&mut self) {
        let stated = self.received.values().flatten().filter_map(|entry| match entry {
            (Key::Annotation(site, name), Statement::Annotation(state)) => Some(((site.clone(), name.clone()), state)),
            _ => None,
        });
        let labelled = self.clusters.iter().filter_map(|(key, copy)| Some((key.clone(), copy.label.as_ref()?)));
        let mut merged = self.annotations.clone();
        for (key, state) in stated.chain(labelled) {
            if merged.get(&key) < Some(state) {
                merged.insert(key, state.clone());
            }
        }
        merged.retain(|(site, _), _| self.context.servers.contains_key(site));
        let changed = replace(&mut self.annotations, merged);
        self.changed.extend(changed.into_iter().map(|(site, name)| Key::Annotation(site, name)));
    }

    /// Whether the KubeFedCluster in this host is older than a state that it has had.
    pub(super) fn is_restored(&self, cluster: &ClusterName) -> bool {
        let key = (self.context.own.clone(), cluster.clone());
        self.clusters.get(&key).zip(self.annotations.get(&key)).is_some_and(|(copy, state)| copy.predates(state))
    }

    /// The clusters whose annotation a restore has changed, and whether they were cordoned before it.
    pub(super) fn cordons_before_restore(&self) -> impl Iterator<Item = (ClusterName, bool)> {
        let restored = self.annotations.iter().filter(|(key, state)| {
            self.clusters.get(*key).is_some_and(|copy| copy.predates(state) && copy.cordoned != state.cordoned)
        });
        restored.map(|((_, name), _)| {
            let cordoned = self.clusters.iter().filter(|(key, _)| key.1 == *name).any(|(key, copy)| {
                let newer = self.annotations.get(key).filter(|state| copy.predates(state));
                newer.map_or(copy.cordoned, |state| state.cordoned)
            });
            (name.clone(), cordoned)
        })
    }

    /// The writes that undo a restore of this host's annotations, or give an edit its version.
    pub(super) fn annotation_tasks(&self, now: Timestamp) -> BTreeMap<ClusterName, Task> {
        let own = self.clusters.iter().filter(|((site, _), _)| *site == self.context.own);
        let tasks = own.filter_map(|(key, copy)| {
            let (name, state) = (&key.1, self.annotations.get(key));
            if state.map_or(!copy.cordoned, |one| copy.label.is_some() && !copy.predates(one) && one.cordoned == copy.cordoned) {
                return None;
            }
            let order = self.orders.get(&Subject::Cordon(name.clone()));
            let label = |version| Task::Label(name.clone(), version, copy.cordoned);
            let task = match state {
                // Without any state, this site may have been restored and not have heard the others yet.
                None => label(order.map_or(0, |order| order.version)),
                Some(state) if !copy.predates(state) => {
                    let is_due = |task: &&Task| {
                        matches!(task, Task::Label(_, version, _) if *version > state.version && **task == label(*version))
                    };
                    let due = self.tasks.iter().find(is_due).cloned();
                    due.unwrap_or_else(|| label(now.0.max(state.version.saturating_add(1))))
                }
                Some(state) if state.cordoned == copy.cordoned => label(state.version),
                Some(state) => {
                    let reason = order.and_then(|order| order.reason.clone()).unwrap_or_default();
                    Task::Annotate(name.clone(), state.cordoned.then_some(reason))
                }
            };
            Some((name.clone(), task))
        });
        tasks.collect()
    }
}
