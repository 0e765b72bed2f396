//! The status of a KubeFedCluster, in KubeFed's shape: conditions `Ready` and `Offline` with the time of the last
//! probe, region and availability zones.
//!
//! If the verdict has no region or zones, the existing ones are kept, since a person may have set them; but zones are
//! dropped if the region changes, as they would not exist there. Leaving a field out removes only what mcdns wrote
//! (server-side apply). Since existing values are carried over, the write names the version that they come from, so
//! that it cannot undo an edit made in between.

use std::time::Duration;

use mcdns_api::{Condition, Standing, StandingKey, StandingKind};
use mcdns_model::{
    ClusterName, ConditionStatus, Unreadable,
    health::{Verdict, VerdictCondition},
};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    jobs::{Cluster, End, Shared, Subject},
    ledger::Effect,
    queue::Class,
    record::keep_transitions,
};
use crate::{Notice, host::ApiError, time};

impl Cluster {
    /// Stores a new verdict. Returns how urgent it is to write; none if there is nothing to write.
    pub(super) fn take(&mut self, verdict: Verdict, refresh: Duration, now: Instant) -> Option<Class> {
        let is_same = says_the_same(&self.verdict, &verdict);
        self.verdict = verdict;
        match self.written {
            _ if !is_same => Some(Class::Shared),
            Some(written) if now.duration_since(written) < almost(refresh) => None,
            _ => Some(Class::Refresh),
        }
    }
}

/// Slightly less than `refresh`, since verdicts may come a little early.
fn almost(refresh: Duration) -> Duration {
    refresh.mul_f64(0.9)
}

fn says_the_same(one: &Verdict, other: &Verdict) -> bool {
    let condition = |one: &VerdictCondition, other: &VerdictCondition| {
        (one.status, one.reason, &one.message) == (other.status, other.reason, &other.message)
    };
    condition(&one.ready, &other.ready)
        && condition(&one.offline, &other.offline)
        && one.region == other.region
        && one.availability_zones == other.availability_zones
}

pub(super) fn status_key(namespace: &str, cluster: &ClusterName) -> StandingKey {
    StandingKey { kind: StandingKind::ClusterStatus, namespace: namespace.to_owned(), name: cluster.to_string() }
}

pub(super) async fn reconcile(shared: &Shared, cluster: &ClusterName) -> End {
    let key = status_key(&shared.options.system_namespace, cluster);
    let verdict = || shared.state().clusters.get(cluster).map(|cluster| cluster.verdict.clone());
    let refresh_is_due = {
        let state = shared.state();
        if state.ledger.is_complete(key.kind) && state.ledger.standing(&key).is_none() {
            // The cluster no longer exists, so there is nothing to write to.
            return End::Done(Duration::ZERO);
        }
        let written = state.clusters.get(cluster).and_then(|cluster| cluster.written);
        written.is_none_or(|written| written.elapsed() >= almost(shared.options.probe_refresh))
    };
    let others = |before: Option<&Standing>| {
        let state = shared.state();
        let refused = state.clusters.get(cluster).and_then(|cluster| cluster.health_alone);
        if refused.is_some_and(|until| Instant::now() < until) {
            return Vec::new();
        }
        with_ended(state.members.get(cluster).map_or(&[][..], Vec::as_slice), before)
    };
    let wanted = |before: Option<&Standing>| Some(object(&key, &verdict()?, others(before), before));
    let stamp = |object: &mut Value, before: Option<&Standing>| {
        if let Some(verdict) = verdict() {
            stamp(object, &verdict, before);
        }
    };
    let subject = Subject { key: key.clone(), wanted: &wanted, stamp: &stamp, even_if_equal: refresh_is_due };
    let applied = shared.reconcile(&subject).await;
    shared.tell_of_foreign_writes(&key, applied.written.as_ref());
    if let Some((effect, before)) = &applied.written {
        if let Some(cluster) = shared.state().clusters.get_mut(cluster) {
            cluster.written = Some(Instant::now());
        }
        if *effect != Effect::None
            && let Some(verdict) = verdict()
        {
            tell(shared, &key, &verdict, before.as_ref());
        }
    }
    if matches!(applied.end, End::Failed(ApiError::Invalid { .. })) {
        let before = shared.state().ledger.standing(&key).cloned();
        if !others(before.as_ref()).is_empty()
            && let Some(own) = shared.state().clusters.get_mut(cluster)
        {
            tracing::warn!(
                cluster = &**cluster,
                "only Ready and Offline are written: the host refuses other conditions"
            );
            own.health_alone = Some(Instant::now() + shared.options.recheck);
            return End::Later(Duration::ZERO);
        }
    }
    applied.end
}

/// The object without times.
fn object(key: &StandingKey, verdict: &Verdict, others: Vec<Value>, before: Option<&Standing>) -> Value {
    let health = [condition("Ready", &verdict.ready), condition("Offline", &verdict.offline)];
    let conditions: Vec<Value> = health.into_iter().chain(others).collect();
    let mut status = json!({"conditions": conditions});
    let kept = before.map(|standing| &standing.kept);
    let region = verdict.region.as_deref().or_else(|| kept.and_then(|kept| kept.region.as_deref()));
    if let Some(region) = region {
        status["region"] = json!(region);
    }
    let kept = kept.filter(|kept| kept.region.is_none() || kept.region.as_deref() == region);
    let zones: Vec<&str> = match &verdict.availability_zones[..] {
        [] => kept.into_iter().flat_map(|kept| &kept.availability_zones).map(String::as_str).collect(),
        zones => zones.iter().map(|zone| &**zone).collect(),
    };
    if !zones.is_empty() {
        status["zones"] = json!(zones);
    }
    json!({
        "apiVersion": "core.kubefed.io/v1beta1",
        "kind": "KubeFedCluster",
        "metadata": {"namespace": key.namespace, "name": key.name},
        "status": status,
    })
}

/// The conditions to write: these, and as False those that exist only while something is wrong but were there before,
/// so that their end can be seen.
pub(super) fn with_ended(conditions: &[Condition], before: Option<&Standing>) -> Vec<Value> {
    let stood = before.into_iter().flat_map(|standing| &standing.kept.conditions);
    let over = stood.filter(|stood| conditions.iter().all(|one| one.kind != stood.kind)).filter_map(|stood| {
        let (reason, message) = match stood.kind.as_str() {
            "Held" => ("NothingHeld", "no deletions are held"),
            kind if Unreadable::BY_KIND.iter().any(|(_, other)| *other == kind) => {
                ("Readable", "the cluster is readable")
            }
            _ => return None,
        };
        Some(json!({"type": stood.kind.as_str(), "status": "False", "reason": reason, "message": message}))
    });
    let current = conditions.iter().filter_map(|one| serde_json::to_value(one).ok());
    current.chain(over).collect()
}

fn condition(kind: &str, condition: &VerdictCondition) -> Value {
    json!({
        "type": kind,
        "status": text(condition.status),
        "reason": condition.reason,
        "message": condition.message,
    })
}

fn stamp(object: &mut Value, verdict: &Verdict, before: Option<&Standing>) {
    if let Some(before) = before {
        object["metadata"]["resourceVersion"] = json!(before.resource_version.as_str());
    }
    keep_transitions(object, before, |kind| match kind {
        "Ready" => time::of(verdict.ready.since),
        "Offline" => time::of(verdict.offline.since),
        _ => time::now(),
    });
    for condition in object["status"]["conditions"].as_array_mut().into_iter().flatten() {
        condition["lastProbeTime"] = json!(time::of(verdict.probed));
    }
}

fn text(status: ConditionStatus) -> &'static str {
    match status {
        ConditionStatus::True => "True",
        ConditionStatus::False => "False",
        ConditionStatus::Unknown => "Unknown",
    }
}

/// Writes an Event when a member becomes unready, becomes ready again, or is unready for another reason.
fn tell(shared: &Shared, key: &StandingKey, verdict: &Verdict, before: Option<&Standing>) {
    let before = before.and_then(|standing| standing.kept.conditions.iter().find(|one| one.kind == "Ready"));
    let is_ready = verdict.ready.status == ConditionStatus::True;
    let is_news = match before {
        Some(before) if is_ready => before.status != "True",
        Some(before) => before.status != text(verdict.ready.status) || before.reason != *verdict.ready.reason,
        None => !is_ready,
    };
    if is_news {
        shared.recorder.tell(Notice {
            regarding: shared.regarding(key),
            reason: verdict.ready.reason.to_owned(),
            about: "".into(),
            note: verdict.ready.message.clone(),
            is_warning: !is_ready,
        });
    }
}
