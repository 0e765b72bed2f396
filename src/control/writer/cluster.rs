//! Writes the status of a KubeFedCluster from a *verdict*, the result of probing that member. As in KubeFed, the status
//! has the conditions `Ready` and `Offline`, the region and the availability zones.
//!
//! If the verdict has no region or availability zones, the existing values are kept, because an operator may have set
//! them. Availability zones are dropped when the region changes. With server-side apply, omitting a field removes only
//! what mcdns wrote. The write is conditional on the resource version, so that copying existing values cannot undo a
//! concurrent edit.

use std::time::Duration;

use mcdns_crds::{Condition, Standing, StandingKey, StandingKind, resources::CLUSTERS};
use mcdns_model::{
    ClusterName, ConditionStatus, Unreadable,
    member::{Verdict, VerdictCondition},
};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    cache::Effect,
    jobs::{ApplyRequest, Cluster, JobResult, Shared},
    queue::Priority,
    record::keep_transitions,
};
use crate::{Notice, host::ApiError, time};

/// The fields of a KubeFedCluster's status that mcdns manages.
#[derive(Serialize)]
struct Status<'a> {
    conditions: Vec<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    region: Option<&'a str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    zones: Vec<&'a str>,
}

impl Cluster {
    /// Stores a new verdict. Returns how urgent it is to write; `None` if there is nothing to write.
    pub(super) fn update(&mut self, verdict: Verdict, refresh: Duration, now: Instant) -> Option<Priority> {
        let is_same = is_equivalent(&self.verdict, &verdict);
        self.verdict = verdict;
        match self.written {
            _ if !is_same => Some(Priority::Shared),
            Some(written) if now.duration_since(written) < with_tolerance(refresh) => None,
            _ => Some(Priority::Refresh),
        }
    }
}

/// Returns 90% of `refresh`, so that a probe that ends slightly early still refreshes `lastProbeTime`.
fn with_tolerance(refresh: Duration) -> Duration {
    refresh.mul_f64(0.9)
}

fn is_equivalent(one: &Verdict, other: &Verdict) -> bool {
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

pub(super) async fn reconcile(shared: &Shared, cluster: &ClusterName) -> JobResult {
    let key = status_key(&shared.options.system_namespace, cluster);
    let verdict = || shared.state().clusters.get(cluster).map(|cluster| cluster.verdict.clone());
    let refresh_is_due = {
        let state = shared.state();
        if state.cache.is_complete(key.kind) && state.cache.existing(&key).is_none() {
            // The cluster no longer exists, so there is nothing to write to.
            return JobResult::Done(Duration::ZERO);
        }
        let written = state.clusters.get(cluster).and_then(|cluster| cluster.written);
        written.is_none_or(|written| written.elapsed() >= with_tolerance(shared.options.probe_refresh))
    };
    let others = |before: Option<&Standing>| {
        let state = shared.state();
        let refused = state.clusters.get(cluster).and_then(|cluster| cluster.health_only_until);
        if refused.is_some_and(|until| Instant::now() < until) {
            return Vec::new();
        }
        with_resolved(state.members.get(cluster).map_or(&[][..], Vec::as_slice), before)
    };
    let desired = |before: Option<&Standing>| Some(object(&key, &verdict()?, others(before), before));
    let finalize = |object: &mut Value, before: Option<&Standing>| {
        if let Some(verdict) = verdict() {
            finalize(object, &verdict, before);
        }
    };
    let request =
        ApplyRequest { key: key.clone(), desired: &desired, finalize: &finalize, even_if_equal: refresh_is_due };
    let applied = shared.reconcile(&request).await;
    shared.report_foreign_writes(&key, applied.written.as_ref());
    if let Some((effect, before)) = &applied.written {
        if let Some(cluster) = shared.state().clusters.get_mut(cluster) {
            cluster.written = Some(Instant::now());
        }
        if *effect != Effect::None
            && let Some(verdict) = verdict()
        {
            report_readiness(shared, &key, &verdict, before.as_ref());
        }
    }
    if matches!(applied.job_result, JobResult::Failed(ApiError::Invalid { .. })) {
        let before = shared.state().cache.existing(&key).cloned();
        if !others(before.as_ref()).is_empty()
            && let Some(own) = shared.state().clusters.get_mut(cluster)
        {
            tracing::warn!(
                cluster = &**cluster,
                "only Ready and Offline are written: the host refuses other conditions"
            );
            own.health_only_until = Some(Instant::now() + shared.options.recheck);
            return JobResult::Later(Duration::ZERO);
        }
    }
    applied.job_result
}

/// The KubeFedCluster to apply, without timestamps. `others` are the conditions other than `Ready` and `Offline`.
fn object(key: &StandingKey, verdict: &Verdict, others: Vec<Value>, before: Option<&Standing>) -> Value {
    let health = [condition("Ready", &verdict.ready), condition("Offline", &verdict.offline)];
    let conditions: Vec<Value> = health.into_iter().chain(others).collect();
    let kept = before.map(|existing| &existing.kept);
    let region = verdict.region.as_deref().or_else(|| kept.and_then(|kept| kept.region.as_deref()));

    let kept = kept.filter(|kept| kept.region.is_none() || kept.region.as_deref() == region);
    let zones: Vec<&str> = match &verdict.availability_zones[..] {
        [] => kept.into_iter().flat_map(|kept| &kept.availability_zones).map(String::as_str).collect(),
        zones => zones.iter().map(|zone| &**zone).collect(),
    };
    let status = Status { conditions, region, zones };
    json!({
        "apiVersion": CLUSTERS.api_version,
        "kind": CLUSTERS.kind,
        "metadata": {"namespace": key.namespace, "name": key.name},
        "status": status,
    })
}

/// Returns `conditions`, plus earlier problem conditions set to False, so that their resolution is visible.
pub(super) fn with_resolved(conditions: &[Condition], before: Option<&Standing>) -> Vec<Value> {
    let previous = before.into_iter().flat_map(|existing| &existing.kept.conditions);
    let resolved =
        previous.filter(|previous| conditions.iter().all(|one| one.kind != previous.kind)).filter_map(|previous| {
            let (reason, message) = match previous.kind.as_str() {
                "Held" => ("NothingHeld", "no deletions are held"),
                kind if Unreadable::BY_KIND.iter().any(|(_, other)| *other == kind) => {
                    ("Readable", "the cluster is readable")
                }
                _ => return None,
            };
            Some(json!({"type": previous.kind.as_str(), "status": "False", "reason": reason, "message": message}))
        });
    let current = conditions.iter().filter_map(|one| serde_json::to_value(one).ok());
    current.chain(resolved).collect()
}

fn condition(kind: &str, condition: &VerdictCondition) -> Value {
    json!({
        "type": kind,
        "status": text(condition.status),
        "reason": condition.reason,
        "message": condition.message,
    })
}

fn finalize(object: &mut Value, verdict: &Verdict, before: Option<&Standing>) {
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
fn report_readiness(shared: &Shared, key: &StandingKey, verdict: &Verdict, before: Option<&Standing>) {
    let before = before.and_then(|existing| existing.kept.conditions.iter().find(|one| one.kind == "Ready"));
    let is_ready = verdict.ready.status == ConditionStatus::True;
    let has_changed = match before {
        Some(before) if is_ready => before.status != "True",
        Some(before) => before.status != text(verdict.ready.status) || before.reason != *verdict.ready.reason,
        None => !is_ready,
    };
    if has_changed {
        let note = verdict.ready.message.clone();
        shared.recorder.tell(Notice::transition(shared.regarding(key), verdict.ready.reason, note, !is_ready));
    }
}
