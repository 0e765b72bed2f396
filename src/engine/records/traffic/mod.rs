//! Policies, probes and drains in the engine. The rules themselves are in [`mcdns_model::traffic`].
//!
//! | File | Job |
//! |---|---|
//! | `policies.rs` | which policy governs a record; findings and status of policies |
//! | `references.rs` | the names and selectors in a policy that match no pool |
//! | `evaluate.rs` | the pools, views and decisions of one record |
//! | `implied.rs` | the pools, weights and policies that discovered names bring along |
//! | `names.rs` | what those decisions put at each name |
//! | `probes.rs` | which probes are wanted, and their results |
//! | `drains.rs` | which drains are in force, and their progress |
//! | `drain_scope.rs`, `drain_clock.rs` | which records a drain covers; its schedule when a clock steps |
//! | `clients.rs` | the networks of members |
//! | `explain.rs`, `shares.rs`, `simulate.rs`, `scenario.rs`, `routing.rs` | views for commands, the console and publishers |
//! | `track.rs` | what is kept from one computation of a record to the next |

mod clients;
mod drain_clock;
mod drain_scope;
mod drains;
mod evaluate;
mod explain;
mod implied;
mod names;
mod policies;
mod probes;
mod references;
mod routing;
mod scenario;
mod shares;
mod simulate;
mod survival;
mod track;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

pub use drains::{AppliedDrain, DrainCheckpoint, DrainReport, SharedDrain};
pub(super) use evaluate::Evaluation;
pub use explain::*;
pub use policies::PolicyReport;
pub use routing::*;
pub use scenario::Scenario;
pub use shares::*;
pub use simulate::*;
pub use survival::{PublisherSurvival, Survival};
pub(super) use track::RecordTraffic;
pub use track::{TrafficEvent, TrafficEventKind};

use mcdns_dns::OwnerName;
use mcdns_model::{
    EndpointFamily, NamespacedName, ObjectKey, RecordId, RecordKind, Resource, ResourceKind, Scope, Timestamp,
    check::Diagnostic,
    traffic::{HealthView, Probe, ProbeLimits},
};

use super::{
    Update,
    causes::Causes,
    engine::{Affected, Engine},
};
use crate::{shared::Shared, store::Touched};

/// Most findings in the message of a condition, which an API server limits in size.
const MAX_SUMMARIZED: usize = 20;

/// The settings of traffic management.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrafficOptions {
    /// Where probes may go, and whether loopback addresses are published.
    pub limits: ProbeLimits,
    /// Whether drains wait for [`Engine::confirm_checkpoint`].
    pub awaits_publishers: bool,
}

/// What has changed since [`Engine::take_traffic_update`] was last called.
#[derive(Debug, Default)]
pub struct TrafficChanges {
    /// Probes to start (true) and to stop (false).
    pub probes: BTreeMap<Probe, bool>,
    /// Policies whose [`Engine::report_policy`] may differ.
    pub policies: BTreeSet<NamespacedName>,
    /// Drains whose [`Engine::report_drain`] may differ.
    pub drains: BTreeSet<Arc<str>>,
    /// The latest change of active tiers of each record, in this server's view.
    pub events: BTreeMap<RecordId, TrafficEvent>,
    /// Whether the networks or the location of a member may differ.
    pub networks: bool,
    /// Whether [`Engine::traffic_memory`] may differ.
    pub memory: bool,
}

/// What must survive a restart beside the objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrafficMemory {
    /// The views that differ in effect from knowing nothing.
    views: Vec<(RecordId, HealthView)>,
    drains: drains::DrainMemory,
    /// Like `views`, for each of `serve.views`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    layers: BTreeMap<Arc<str>, Vec<(RecordId, HealthView)>>,
}

/// The engine's state for traffic management.
#[derive(Debug, Clone, Default)]
pub(crate) struct Traffic {
    pub(super) options: Shared<TrafficOptions>,
    /// Set in a simulation, where no leader writes statuses, so that zones follow the own view.
    is_simulated: bool,
    policies: Shared<policies::Policies>,
    probes: Shared<probes::Probes>,
    drains: Shared<drains::Drains>,
    /// All records by their name alone, which is how a drain may list them.
    records_by_name: Shared<BTreeSet<(Arc<str>, RecordId)>>,
    pub(super) layer: Shared<TrafficLayer>,
    /// Resources that the current batch has changed.
    changed: Vec<ObjectKey>,
    changes: Shared<TrafficChanges>,
}

/// A record, and the number of the layer in which it was computed.
type LayeredRecord = (RecordId, usize);

/// The part of [`Traffic`] that differs among `serve.views`.
#[derive(Debug, Default)]
pub(super) struct TrafficLayer {
    /// 0 for the union.
    number: usize,
    /// By record with a policy. Unlike the records' states, these survive a full recomputation.
    tracked: BTreeMap<RecordId, track::Tracked>,
    /// The ingress records whose weights follow the endpoints of a Service.
    backend_users: BTreeMap<NamespacedName, BTreeSet<RecordId>>,
    /// When records must be computed again.
    deadlines: BTreeSet<(Timestamp, RecordId)>,
    /// Names whose steered answers may differ from those in the snapshot.
    stale_names: BTreeSet<OwnerName>,
}

impl TrafficLayer {
    pub(super) fn of_view(index: usize) -> Self {
        Self { number: index + 1, ..Self::default() }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    fn notable(&self) -> Vec<(RecordId, HealthView)> {
        let notable = self.tracked.iter().filter(|(_, tracked)| tracked.is_notable);
        notable.map(|(key, tracked)| (key.clone(), tracked.view.clone())).collect()
    }
}

impl Traffic {
    /// Notes a resource that has changed in the model.
    pub(super) fn note_changed(&mut self, key: &ObjectKey) {
        self.changed.push(key.clone());
    }

    /// Notes that a record has appeared or gone.
    pub(super) fn note_record(&mut self, key: &RecordId, exists: bool) {
        let entry = (key.name.name.clone(), key.clone());
        if exists {
            self.records_by_name.insert(entry);
        } else {
            self.records_by_name.remove(&entry);
        }
        self.drains.review_covering(key);
        self.changes.policies.extend(self.policies.of(key).cloned());
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.layer.next_deadline().into_iter().chain(self.drains.next_deadline()).min()
    }

    /// The records that depend on every cluster, including those that have no object of theirs.
    pub(super) fn governed(&self) -> impl Iterator<Item = &RecordId> {
        self.layer.tracked.keys()
    }
}

impl Engine {
    /// Sets the options of an engine that has not observed anything yet.
    #[must_use]
    pub fn with_traffic_options(mut self, options: TrafficOptions) -> Self {
        *self.traffic.options = options;
        self
    }

    /// The options of traffic management.
    pub fn traffic_options(&self) -> &TrafficOptions {
        &self.traffic.options
    }

    /// Returns an attached or a discovered resource of the host as last observed.
    pub fn host_resource(&self, kind: ResourceKind, name: &NamespacedName) -> Option<&Resource> {
        Some(self.model.resource(kind, &Scope::Host, name)?.1)
    }

    /// Takes what the updates since the last call have changed beside names and records.
    pub fn take_traffic_update(&mut self) -> TrafficChanges {
        std::mem::take(&mut *self.traffic.changes)
    }

    /// Returns what to pass to [`Engine::remember_traffic`] after a restart.
    pub fn traffic_memory(&self) -> TrafficMemory {
        let layers = self.views().iter().zip(&self.layers);
        let layers = layers.map(|(view, layer)| (view.name.clone(), layer.traffic.notable())).collect();
        TrafficMemory { views: self.traffic.layer.notable(), drains: self.traffic.drains.memory.clone(), layers }
    }

    /// Restores verdicts and drains before the first observation.
    pub fn remember_traffic(&mut self, memory: TrafficMemory) {
        self.in_each_layer(|engine| {
            let saved = engine.view().and_then(|view| memory.layers.get(&view.name)).unwrap_or(&memory.views);
            engine.traffic.layer.tracked =
                saved.iter().cloned().map(|(key, view)| (key, track::Tracked::of(view))).collect();
        });
        self.traffic.drains.recover(memory.drains);
    }

    /// Moves the schedules of drains and the ends of failback delays along with a step of the clock.
    pub(super) fn shift_traffic(&mut self, millis: i64) {
        self.traffic.drains.shift(millis);
        self.in_each_layer(|engine| engine.shift_delays(millis));
    }

    fn shift_delays(&mut self, millis: i64) {
        let views = self.traffic.layer.tracked.values_mut().map(|tracked| &mut tracked.view);
        let tiers = views.flat_map(|view| view.ipv6.as_deref_mut().into_iter().chain([&mut view.tiers]));
        for end in tiers.flat_map(|tiers| tiers.recovering.values_mut()) {
            end.0 = end.0.saturating_add(millis);
        }
        for end in self.traffic.layer.tracked.values_mut().flat_map(|tracked| tracked.kept_failing.values_mut()) {
            end.0 = end.0.saturating_add(millis);
        }
        self.traffic.changes.memory = true;
        self.staged.extend(self.traffic.layer.deadlines.iter().map(|(_, key)| Touched::Record(key.clone())));
    }

    /// Adds the records that the changed resources, the touched Services and the time concern.
    pub(super) fn touch_traffic(&mut self, touched: &mut BTreeSet<Touched>, is_set_back: bool) {
        let (mut records, mut policies, mut may_start_drains) = (BTreeSet::new(), BTreeSet::new(), false);
        for key in std::mem::take(&mut self.traffic.changed) {
            let name = key.namespaced_name();
            match key.kind {
                ResourceKind::TrafficPolicy | ResourceKind::PolicyStatus => {
                    // A drain may name one of its external targets.
                    may_start_drains |= key.kind == ResourceKind::TrafficPolicy;
                    policies.insert(name);
                }
                ResourceKind::Drain | ResourceKind::DrainStatus => self.traffic.drains.reload(name.name),
                ResourceKind::ServicePools => {
                    records.insert(RecordId::object(RecordKind::Service, name));
                }
                ResourceKind::IngressPools | ResourceKind::IngressBackends => {
                    records.insert(RecordId::object(RecordKind::Ingress, name));
                }
                ResourceKind::NodeNetworks => self.traffic.changes.networks = true,
                _ => {}
            }
        }
        records.extend(self.index_policies(policies));
        for one in touched.iter() {
            match one {
                Touched::Record(key) => {
                    self.traffic.changes.policies.extend(self.traffic.policies.of(key).next().cloned());
                }
                Touched::Cluster(_) => {
                    self.traffic.changes.networks = true;
                    may_start_drains = true;
                }
                Touched::Foreign(endpoint) => may_start_drains |= endpoint.family == EndpointFamily::StandIn,
                _ => {}
            }
        }
        if may_start_drains {
            self.traffic.drains.review_unstarted();
        }
        let is_due = |at: &Timestamp| is_set_back || self.now.is_none_or(|now| *at <= now);
        for layer in self.layers.iter().map(|layer| &layer.traffic).chain([&self.traffic.layer]) {
            records.extend(layer.deadlines.iter().take_while(|(at, _)| is_due(at)).map(|(_, key)| key.clone()));
            let services =
                touched.iter().filter_map(|one| if let Touched::Record(key) = one { Some(key) } else { None });
            records.extend(services.filter_map(|key| layer.backend_users.get(&key.name)).flatten().cloned());
        }
        self.traffic.drains.review_due(is_due);
        touched.extend(records.into_iter().map(Touched::Record));
    }

    /// Computes records again for a reason other than an observation, which `cause` and `reason` put in words.
    fn update_records(&mut self, records: BTreeSet<RecordId>, cause: &str, reason: String) -> Update {
        let (names, records) = self.recompute(&records.into_iter().map(Touched::Record).collect(), &[]);
        let update = self.update(Affected::Names(names), Vec::new());
        Update { asked: Some(reason), records, causes: Causes::all(cause), ..update }
    }
}

/// Joins findings into the message of a condition.
fn summarize<'a>(mut findings: impl Iterator<Item = &'a Diagnostic>) -> String {
    let mut messages: Vec<String> = findings.by_ref().take(MAX_SUMMARIZED).map(|finding| finding.summary()).collect();
    messages.extend(Some(findings.count()).filter(|more| *more > 0).map(|more| format!("and {more} more")));
    messages.join("; ")
}
