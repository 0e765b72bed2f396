//! The statuses of TrafficPolicies and Drains, rendered from the engine, and the Events about failovers.
//!
//! Through these statuses, all replicas get the leader's *verdicts* (health check results and failover state) and each
//! drain's *schedule* (phase and times). Even the leader acts on a status only once it is *published*: written, and
//! read back through the watch. `status.lastValid` keeps the last valid spec, for replicas that start after an invalid
//! edit.

mod ready;
pub(crate) mod repeats;
mod spec;
pub(crate) mod wire;

use std::{borrow::Cow, fmt, sync::Arc};

use mcdns_crds::{
    Condition,
    policy::LastValid,
    resources,
    resources::{DRAINS, POLICIES},
};
use mcdns_engine::{Engine, RecordCondition, TrafficEvent, TrafficEventKind};
use mcdns_model::{
    NamespacedName, Object, ObjectKey, RecordId, Resource, ResourceKind, Scope, Timestamp,
    check::Finding,
    collections::SortedSet,
    traffic::{DrainStatus, PolicyStatus},
};
use mcdns_runtime::{SourceId, State};
use serde_json::{Value, json};

use crate::{Notice, Regarding, Urgency, desired::condition, objects::Object as StoredObject};

/// A TrafficPolicy or a Drain in the host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TrafficObject {
    /// A TrafficPolicy.
    Policy(NamespacedName),
    /// A Drain.
    Drain(NamespacedName),
}

/// The status to write for a [`TrafficObject`], with what it was computed from.
#[derive(Debug, Clone)]
pub struct TrafficStatus {
    /// `None` if no valid version of the object is known.
    report: Option<Report>,
    /// The condition `Accepted`, if the current spec is invalid (*refused*).
    refusal: Option<Condition>,
}

/// The status computed from the object's last valid spec.
#[derive(Debug, Clone)]
struct Report {
    object: Arc<Object>,
    /// The status without its conditions and `lastValid`.
    fields: Value,
    spec: Value,
    conditions: Vec<Condition>,
    /// Whether `fields` equals the status that the watch last reported.
    is_published: bool,
    /// For a Drain, the stored schedule from which `fields` was computed.
    schedule: Option<DrainStatus>,
}

impl TrafficObject {
    /// The Drain of this name in the system namespace.
    pub fn drain(engine: &Engine, name: &str) -> Self {
        Self::Drain(NamespacedName::new(&engine.facts().options().system_namespace, name))
    }

    /// If the finding reports an invalid TrafficPolicy or Drain in the host, returns that object.
    pub(crate) fn refused_by(finding: &Finding) -> Option<Self> {
        // A finding with a `place` (a file position) concerns a file, not an object in the host.
        Self::of(finding.refused_key().filter(|_| finding.place.is_none())?)
    }

    pub(crate) fn key(&self) -> ObjectKey {
        let kind = if matches!(self, Self::Policy(_)) { ResourceKind::TrafficPolicy } else { ResourceKind::Drain };
        kind.key(Scope::Host, self.name())
    }

    pub(crate) fn of(key: &ObjectKey) -> Option<Self> {
        match key.kind {
            ResourceKind::TrafficPolicy => Some(Self::Policy(key.namespaced_name())),
            ResourceKind::Drain => Some(Self::Drain(key.namespaced_name())),
            _ => None,
        }
    }

    /// Returns the status to write at `now`; `None` if the object is gone or does not come from the host. `findings`
    /// are the `host_findings`. `limitations` lists the parts of a policy that a publisher, zone transfers or
    /// DNSEndpoints cannot express.
    pub fn desired_status(
        &self,
        engine: &Engine,
        findings: &[Finding],
        limitations: impl FnOnce(&NamespacedName) -> Vec<String>,
        now: Timestamp,
    ) -> Option<TrafficStatus> {
        let report = match self {
            Self::Policy(name) => Report::of_policy(engine, name, limitations),
            Self::Drain(name) if name.namespace == engine.facts().options().system_namespace => {
                Report::of_drain(engine, name, now)
            }
            Self::Drain(_) => return None,
        };
        let report = report.filter(|report| report.object.origin.is_none() && !report.object.is_remote());
        let refusals: Vec<_> = findings.iter().filter(|one| Self::refused_by(one).as_ref() == Some(self)).collect();
        let refusal = refusals.first().map(|first| {
            let messages: Vec<String> = refusals.iter().map(|finding| finding.summary()).collect();
            unmet("Accepted", &first.condition_reason(), &messages.join("; "))
        });
        (report.is_some() || refusal.is_some()).then_some(TrafficStatus { report, refusal })
    }

    /// Returns the status for a `local` object that is overridden by a linked site's copy. `in_force` is the status
    /// computed from that copy.
    pub(crate) fn superseded_status(
        &self,
        engine: &Engine,
        in_force: Option<TrafficStatus>,
        local: &Arc<Object>,
        condition: Condition,
    ) -> Option<TrafficStatus> {
        let mut status = in_force.unwrap_or(TrafficStatus { report: None, refusal: None });
        let report = status.report.get_or_insert_with(|| Report {
            object: local.clone(),
            fields: json!({}),
            spec: Value::Null,
            conditions: Vec::new(),
            is_published: false,
            schedule: match (self, engine.facts().host_resource(ResourceKind::DrainStatus, self.name())) {
                (Self::Drain(_), Some(Resource::DrainStatus(status))) => Some(DrainStatus::clone(status)),
                _ => None,
            },
        });
        // `lastValid` must have the local spec. After an invalid edit, the object falls back to `lastValid`, and the
        // other site's spec there would look like a new local change.
        report.spec = spec_of(&local.resource)?;
        report.conditions.push(condition);
        Some(status)
    }

    /// Pairs the object with the priority of its status write. Drains and changed verdicts are urgent, because they
    /// affect answers.
    pub(crate) fn with_urgency(self, engine: &Engine) -> (Self, Urgency) {
        let is_urgent = match &self {
            Self::Policy(name) => {
                engine.inspect().policy_health(name).is_some_and(|status| !is_published(engine, name, &status))
            }
            Self::Drain(_) => true,
        };
        (self, if is_urgent { Urgency::Answers } else { Urgency::Status })
    }

    pub(crate) fn name(&self) -> &NamespacedName {
        let (Self::Policy(name) | Self::Drain(name)) = self;
        name
    }

    pub(crate) fn resource(&self) -> resources::Resource {
        if matches!(self, Self::Policy(_)) { POLICIES } else { DRAINS }
    }

    fn kind(&self) -> &'static str {
        self.resource().kind
    }

    pub(crate) fn regarding(&self, uid: Option<&str>) -> Regarding {
        Regarding {
            api_version: self.resource().api_version.to_owned(),
            kind: self.kind().to_owned(),
            namespace: self.name().namespace.to_string(),
            name: self.name().name.to_string(),
            uid: uid.map(str::to_owned),
        }
    }
}

impl fmt::Display for TrafficObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind(), self.name())
    }
}

impl Report {
    fn of_policy(
        engine: &Engine,
        name: &NamespacedName,
        limitations: impl FnOnce(&NamespacedName) -> Vec<String>,
    ) -> Option<Self> {
        let mut report = engine.inspect().report_policy(name)?;
        let limitations = limitations(name);
        let (reason, message) = if limitations.is_empty() {
            ("FullyExpressed", "every output expresses the whole policy".to_owned())
        } else {
            ("StaticFallback", limitations.join("; "))
        };
        let status = limitations.is_empty();
        report.conditions.push(RecordCondition { condition_type: "Expressed", status, reason, message });
        Some(Self {
            fields: wire::policy_status(&report),
            spec: spec::policy_spec(&report.policy),
            conditions: report.conditions.iter().map(|one| condition(one, &report.object)).collect(),
            is_published: is_published(engine, name, &report.status),
            schedule: None,
            object: report.object,
        })
    }

    fn of_drain(engine: &Engine, name: &NamespacedName, now: Timestamp) -> Option<Self> {
        let report = engine.inspect().report_drain(&name.name, Some(now))?;
        let object = report.object?;
        let schedule = match engine.facts().host_resource(ResourceKind::DrainStatus, name) {
            Some(Resource::DrainStatus(status)) => Some(DrainStatus::clone(status)),
            _ => None,
        };
        Some(Self {
            fields: report.status.as_ref().map_or_else(|| json!({}), wire::drain_status),
            spec: wire::drain_spec(&report.spec),
            conditions: report.conditions.iter().map(|one| condition(one, &object)).collect(),
            is_published: schedule == report.status,
            schedule,
            object,
        })
    }
}

impl TrafficStatus {
    /// Whether the current spec is refused. Only the stored object then has its generation.
    pub(crate) fn is_refused(&self) -> bool {
        self.refusal.is_some()
    }

    /// Returns the object's UID and desired status, without timestamps, if its spec is not refused and its verdicts or
    /// schedule are published.
    pub(crate) fn if_published(&self) -> Option<(&str, Value)> {
        let report = self.report.as_ref().filter(|report| report.is_published && !self.is_refused())?;
        Some((report.object.uid.as_deref()?, self.render(report, report.object.object_generation)))
    }

    /// Returns the status for the object as the host has it now, without timestamps. Returns `None` if the engine has
    /// not seen that version yet: a status computed from an older one could belong to a deleted object, or restart a
    /// drain.
    pub(crate) fn for_stored(&self, object: &TrafficObject, stored: &StoredObject) -> Option<Value> {
        let generation = stored.metadata.generation;
        let is_drain = matches!(object, TrafficObject::Drain(_));
        let Some(report) =
            self.report.as_ref().filter(|one| one.object.uid.as_deref() == stored.metadata.uid.as_deref())
        else {
            let message =
                "the spec is invalid and no valid version is known, so it has no effect; see condition Accepted";
            let outcome = unmet(if is_drain { "Drained" } else { "Healthy" }, "NotAccepted", message);
            // This replica knows no valid spec, but others may. Keep a Drain's schedule for them. Drop a policy's
            // verdicts, which this replica cannot update.
            let mut status =
                Some(&stored.status).filter(|one| is_drain && one.is_object()).cloned().unwrap_or_default();
            let mut conditions = vec![self.refusal.clone()?, outcome];
            conditions.push(ready::ready(&conditions, generation));
            status["conditions"] = json!(conditions);
            return Some(status);
        };
        let has_spec = self.is_refused() || report.object.object_generation == generation;
        // A schedule that cannot be read is replaced.
        let schedule = wire::stored_schedule(&stored.status);
        let has_schedule = schedule == report.schedule || schedule.is_none() && stored.status["phase"].is_string();
        (has_spec && has_schedule).then(|| self.render(report, generation))
    }

    /// Only `Ready` gets the `generation` of the stored object. `status.observedGeneration` stays that of the spec in
    /// force, because replicas take a change of it for an edit of a Drain.
    fn render(&self, report: &Report, generation: Option<i64>) -> Value {
        let mut conditions = report.conditions.clone();
        if let Some(refusal) = &self.refusal {
            conditions.retain(|one| one.kind != refusal.kind);
            conditions.insert(0, refusal.clone());
        }
        conditions.push(ready::ready(&conditions, generation));
        let mut status = report.fields.clone();
        status["conditions"] = json!(conditions);
        status[LastValid::FIELD] =
            json!(LastValid { generation: report.object.object_generation, spec: report.spec.clone() });
        status
    }
}

/// Returns the `spec` of a TrafficPolicy or a Drain.
pub(crate) fn spec_of(resource: &Resource) -> Option<Value> {
    match resource {
        Resource::TrafficPolicy(policy) => Some(spec::policy_spec(policy)),
        Resource::Drain(drain, _) => Some(wire::drain_spec(drain)),
        _ => None,
    }
}

/// Returns the findings that may report an invalid spec: those of the `source` that watches the host, and those about
/// refused edits.
pub(crate) fn host_findings(state: &State, source: SourceId) -> Cow<'_, [Finding]> {
    let mut findings = Cow::Borrowed(state.diagnostics_of(source));
    for refusal in state.sites().edits.findings() {
        findings.to_mut().push(refusal.clone());
    }
    findings
}

/// Returns every TrafficPolicy and Drain, refused ones included. `findings` are the `host_findings`.
pub fn objects(engine: &Engine, findings: &[Finding]) -> Vec<(TrafficObject, Urgency)> {
    let mut objects: SortedSet<_> = findings.iter().filter_map(TrafficObject::refused_by).collect();
    objects.extend(engine.traffic().policy_names().cloned().map(TrafficObject::Policy));
    objects.extend(engine.traffic().drain_names().map(|name| TrafficObject::drain(engine, name)));
    objects.into_iter().map(|object| object.with_urgency(engine)).collect()
}

/// Returns the Event for a change of a record's active tiers; `None` if its policy is not in the host.
pub(crate) fn notice(engine: &Engine, record: &RecordId, event: &TrafficEvent) -> Option<Notice> {
    let object =
        engine.facts().policy_object(&event.policy).filter(|object| object.origin.is_none() && !object.is_remote())?;
    let (reason, is_warning, what) = match event.kind {
        TrafficEventKind::Failover => ("FailedOver", true, "failed over to a less preferred tier"),
        TrafficEventKind::Failback => ("FailedBack", false, "returned to a preferred tier"),
        TrafficEventKind::FailOpen => {
            ("FailedOpen", true, "has no passing address in one family or both, so the check is ignored")
        }
        TrafficEventKind::Recovered => ("Recovered", false, "has a passing address again"),
    };
    let pools = event.active_pools.iter().map(|pool| &**pool).collect::<Vec<_>>().join(", ");
    let regarding = TrafficObject::Policy(event.policy.clone()).regarding(object.uid.as_deref());
    let notice = Notice::transition(regarding, reason, format!("{record} {what}; traffic goes to {pools}"), is_warning);
    Some(Notice { about: format!("{record} {pools}").into(), ..notice })
}

/// Whether the watch has returned these verdicts of a policy.
fn is_published(engine: &Engine, name: &NamespacedName, status: &PolicyStatus) -> bool {
    match engine.facts().host_resource(ResourceKind::PolicyStatus, name) {
        Some(Resource::PolicyStatus(published)) => **published == *status,
        _ => status.is_empty(),
    }
}

/// Returns a condition with the status False. `observedGeneration` is unset, because findings have no generation.
fn unmet(kind: &str, reason: &str, message: &str) -> Condition {
    let (kind, reason, message) = (kind.to_owned(), reason.to_owned(), message.to_owned());
    Condition { kind, status: "False".to_owned(), reason, message, ..Condition::default() }
}
