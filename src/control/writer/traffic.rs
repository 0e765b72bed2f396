//! Reconciles the status of a TrafficPolicy or a Drain.
//!
//! The object is read first, the status is computed from it, and the write is conditional on its resource version. So a
//! write never reaches a recreated object, and never overwrites a newer phase or newer times in a Drain's status.

use std::time::Duration;

use mcdns_crds::{Condition, Standing, StandingKind, standing::digest};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    Urgency,
    jobs::{COOLDOWN, JobResult, Shared},
    queue::Priority,
    record::set_transition_times,
};
use crate::{
    Notice,
    host::{ApiError, ApiPath},
    objects::{Object, view},
    traffic::TrafficObject,
};

/// The delay while the watch lags behind the host. A watch event ends it early.
const UNTIL_WATCHED: Duration = Duration::from_secs(5);
/// How often a refused object is read. An edit that is refused for the same reason changes nothing in the engine, but
/// the condition `Ready` needs its generation.
const RECHECK_REFUSED: Duration = Duration::from_secs(30);

/// The queue priority of an object.
pub(super) fn priority(object: &TrafficObject, urgency: Urgency) -> Priority {
    match (object, urgency) {
        (TrafficObject::Drain(_), _) => Priority::Shared,
        (TrafficObject::Policy(_), Urgency::Answers) => Priority::Verdicts,
        (TrafficObject::Policy(_), Urgency::Status) => Priority::Status,
    }
}

pub(super) async fn reconcile(shared: &Shared, object: &TrafficObject) -> JobResult {
    let (kind, namespace) = (label(object), &*object.name().namespace);
    if let Some(remaining) = shared.state().paused_for(kind, namespace, Instant::now()) {
        return JobResult::Later(remaining);
    }
    match try_reconcile(shared, object).await {
        Ok(job_result) => {
            // End any pause for a missing CRD or permission, even if the object is gone. Otherwise the problem would
            // still be reported after the last object of the kind was deleted.
            shared.state().resume_kind(kind, namespace);
            job_result
        }
        Err(error) => {
            shared.failed_on(kind, object.regarding(None), &error).map_or(JobResult::Failed(error), JobResult::Later)
        }
    }
}

async fn try_reconcile(shared: &Shared, object: &TrafficObject) -> Result<JobResult, ApiError> {
    let nothing = Ok(JobResult::Done(Duration::ZERO));
    let known = shared.state().traffic.remove(object);
    let Some(desired) = shared.desired.traffic_status(object) else { return nothing };
    if let Some(known) = known
        && desired.if_published().is_some_and(|(uid, status)| status_digest(uid, &status) == known)
    {
        shared.state().traffic.insert(object.clone(), known);
        return nothing;
    }
    let api_path = ApiPath::object(object.resource(), &object.name().namespace, &object.name().name).sub("status");
    // The read and the write share one turn of the rate limiter.
    let mut stored: Value = match shared.host.read(api_path, shared.permit().await?).await {
        Err(ApiError::NotFound) => return nothing,
        stored => stored?,
    };
    let current: Object = view(&stored);
    let Some(uid) = &current.metadata.uid else {
        return Err(ApiError::Garbage { message: "an object without uid".to_owned() });
    };
    let Some(desired) = shared.desired.traffic_status(object) else { return nothing };
    let Some(status) = desired.for_stored(object, &current) else { return Ok(JobResult::Later(UNTIL_WATCHED)) };
    if digest(&current.status) != digest(&status) {
        // `Standing::of` is only used to extract the UID and the conditions, so the kind of status does not matter.
        let before = Standing::of(StandingKind::DomainStatus, &stored);
        stored["status"] = status.clone();
        set_transition_times(&mut stored, Some(&before));
        match shared.host.replace(api_path, &stored, shared.limit()?).await {
            Ok(_) => shared.state().count(label(object), "written"),
            Err(ApiError::NotFound) => return nothing,
            Err(error @ ApiError::Conflict { .. }) => {
                shared.state().count(label(object), error.label());
                return Ok(JobResult::Later(COOLDOWN));
            }
            Err(error) => return Err(error),
        }
        if let Some(notice) = phase_notice(object, &before, &status) {
            shared.recorder.tell(notice);
        }
    }
    if desired.is_refused() {
        return Ok(JobResult::Later(RECHECK_REFUSED));
    }
    shared.state().traffic.insert(object.clone(), status_digest(uid, &status));
    Ok(JobResult::Done(COOLDOWN))
}

/// The part of a Drain's status that its Events follow.
#[derive(Default, Deserialize)]
struct DrainProgress {
    phase: String,
    conditions: Vec<Condition>,
}

/// Returns an Event if a Drain has entered a new phase. The previous phase is the `reason` of its `Drained` condition.
fn phase_notice(object: &TrafficObject, before: &Standing, status: &Value) -> Option<Notice> {
    let DrainProgress { phase, conditions } = view(status);
    let drained = conditions.into_iter().find(|one| one.kind == "Drained" && one.reason == phase)?;
    let is_new = !before.kept.conditions.iter().any(|one| one.kind == "Drained" && one.reason == phase);

    let is_warning = matches!(phase.as_str(), "Paused" | "Blocked");
    is_new.then(|| Notice::transition(object.regarding(Some(&before.uid)), &phase, drained.message, is_warning))
}

/// The digest of one object's status, without the times of its conditions.
fn status_digest(uid: &str, status: &Value) -> u64 {
    digest(&json!([uid, status]))
}

/// Name of the kind for metrics and messages.
fn label(object: &TrafficObject) -> &'static str {
    match object {
        TrafficObject::Policy(_) => "trafficpolicy_status",
        TrafficObject::Drain(_) => "drain_status",
    }
}
