//! Reconciles the status of a TrafficPolicy or a Drain.
//!
//! The object is read first, the status is computed after that, and the write names the version that was read. So a
//! write never lands on a recreated object, and never replaces a schedule that it does not continue.

use std::time::Duration;

use mcdns_api::{Standing, StandingKind, standing::digest};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    Urgency,
    jobs::{End, REST, Shared},
    queue::Class,
    record::stamp_transitions,
};
use crate::{
    Notice,
    host::{ApiError, Place},
    traffic::{TrafficObject, for_any_crd},
};

/// Pause while the watch lags behind the host. What the watch reports ends it earlier.
const UNTIL_WATCHED: Duration = Duration::from_secs(5);

/// The place of an object in the queue.
pub(super) fn class(object: &TrafficObject, urgency: Urgency) -> Class {
    match (object, urgency) {
        (TrafficObject::Drain(_), _) => Class::Shared,
        (TrafficObject::Policy(_), Urgency::Answers) => Class::Verdicts,
        (TrafficObject::Policy(_), Urgency::Status) => Class::Status,
    }
}

pub(super) async fn reconcile(shared: &Shared, object: &TrafficObject) -> End {
    let (kind, namespace) = (label(object), &*object.name().namespace);
    if let Some(left) = shared.state().closed_for(kind, namespace, Instant::now()) {
        return End::Later(left);
    }
    match try_reconcile(shared, object).await {
        Ok(end) => {
            // Also if the object is gone: the problem of its kind must not outlive the last one.
            shared.state().open(kind, namespace);
            end
        }
        Err(error) => shared.failed_on(kind, object.regarding(None), &error).map_or(End::Failed(error), End::Later),
    }
}

async fn try_reconcile(shared: &Shared, object: &TrafficObject) -> Result<End, ApiError> {
    let nothing = Ok(End::Done(Duration::ZERO));
    let known = shared.state().traffic.remove(object);
    let Some(wanted) = shared.desired.traffic_status(object) else { return nothing };
    if let Some(known) = known
        && wanted.if_published().is_some_and(|(uid, status)| identity(uid, &status) == known)
    {
        shared.state().traffic.insert(object.clone(), known);
        return nothing;
    }
    let place = Place::object(object.resource(), &object.name().namespace, &object.name().name).sub("status");
    // The read and the write share one turn of the rate limiter.
    let mut stored = match shared.host.read(place, shared.permit().await?).await {
        Err(ApiError::NotFound) => return nothing,
        stored => stored?,
    };
    let Some(uid) = stored["metadata"]["uid"].as_str().map(str::to_owned) else {
        return Err(ApiError::Garbage { message: "an object without uid".to_owned() });
    };
    let Some(wanted) = shared.desired.traffic_status(object) else { return nothing };
    let Some(status) = wanted.for_stored(object, &stored) else { return Ok(End::Later(UNTIL_WATCHED)) };
    let (adapted, mut is_final) = (for_any_crd(&status, &stored["status"]), true);
    if digest(&stored["status"]) != digest(&adapted) {
        // Any kind of status keeps its conditions alike.
        let before = Standing::of(StandingKind::DomainStatus, &stored);
        stored["status"] = adapted.clone();
        stamp_transitions(&mut stored, Some(&before));
        match shared.host.replace(place, &stored, shared.limit()?).await {
            Ok(response) => {
                shared.state().count(label(object), "written");
                // Only the response shows which fields the CRD has.
                is_final = for_any_crd(&status, &response["status"]) == adapted;
            }
            Err(ApiError::NotFound) => return nothing,
            Err(error @ ApiError::Conflict { .. }) => {
                shared.state().count(label(object), error.label());
                return Ok(End::Later(REST));
            }
            Err(error) => return Err(error),
        }
        if let Some(notice) = phase_notice(object, &before, &stored["status"]) {
            shared.recorder.tell(notice);
        }
    }
    if !is_final {
        return Ok(End::Later(REST));
    }
    shared.state().traffic.insert(object.clone(), identity(&uid, &status));
    Ok(End::Done(REST))
}

/// Returns the Event for a drain that has entered a phase, which is the reason of its condition `Drained`.
fn phase_notice(object: &TrafficObject, before: &Standing, status: &Value) -> Option<Notice> {
    let drained = status["conditions"].as_array()?.iter().find(|one| one["type"] == "Drained")?;
    let phase = status["phase"].as_str().filter(|phase| drained["reason"] == *phase)?;
    let is_new = !before.kept.conditions.iter().any(|one| one.kind == "Drained" && one.reason == phase);
    is_new.then(|| Notice {
        regarding: object.regarding(Some(&before.uid)),
        reason: phase.to_owned(),
        about: "".into(),
        note: drained["message"].as_str().unwrap_or_default().to_owned(),
        is_warning: matches!(phase, "Paused" | "Blocked"),
    })
}

/// The digest of one object's status, without the times of its conditions.
fn identity(uid: &str, status: &Value) -> u64 {
    digest(&json!([uid, status]))
}

/// Name of the kind for metrics and messages.
fn label(object: &TrafficObject) -> &'static str {
    match object {
        TrafficObject::Policy(_) => "trafficpolicy_status",
        TrafficObject::Drain(_) => "drain_status",
    }
}
