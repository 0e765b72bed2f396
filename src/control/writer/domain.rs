//! Writes the annotation of a Domain with the published serial of its zone, and the status of the Domain.
//!
//! The annotation is a merge patch, because mcdns does not own the Domain. Serials never decrease: the patch is
//! conditional on the resource version, and a newer serial that another replica wrote is not overwritten.
//!
//! KubeFed's own Domain CRD has no status, so no conditions are written while it is installed. This is reported once,
//! and the CRD is probed until it is replaced.

use std::{cmp::Ordering, time::Duration};

use mcdns_crds::{Standing, StandingKey, StandingKind, standing::PUBLISHED_ANNOTATION};
use mcdns_dns::Serial;
use mcdns_model::{
    NamespacedName,
    check::{Finding, Reason},
};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    SerialAnnotation,
    cache::Effect,
    cluster::with_resolved,
    jobs::{ATTEMPTS, ApplyRequest, INSTALL_CRDS, JobResult, Shared, api_path},
    record::set_transition_times,
};
use crate::{Notice, host::ApiError};

/// Shortest time between two writes of a Domain: a zone may change a thousand times a second, and only the newest
/// serial matters.
const COOLDOWN: Duration = Duration::from_secs(1);

pub(super) fn annotation_key(domain: &NamespacedName) -> StandingKey {
    StandingKey {
        kind: StandingKind::DomainAnnotations,
        namespace: domain.namespace.to_string(),
        name: domain.name.to_string(),
    }
}

pub(super) async fn reconcile(shared: &Shared, domain: &NamespacedName) -> JobResult {
    let key = annotation_key(domain);
    let published = match publish(shared, domain, &key).await {
        Ok(true) => JobResult::Done(COOLDOWN),
        // The Domain is gone; if it comes back, it is published again.
        Ok(false) | Err(ApiError::NotFound) => JobResult::Done(Duration::ZERO),
        Err(error) => {
            shared.failed(&key, &error);
            JobResult::Failed(error)
        }
    };
    published.worse(reconcile_status(shared, domain).await)
}

async fn reconcile_status(shared: &Shared, domain: &NamespacedName) -> JobResult {
    let key = StandingKey { kind: StandingKind::DomainStatus, ..annotation_key(domain) };
    {
        let state = shared.state();
        // If the CRD has no status subresource, the cache lacks the status of an existing Domain. So the Domain is gone
        // only if the entry for its annotations is missing too.
        let is_unknown = |key| state.cache.existing(key).is_none();
        let object = annotation_key(domain);
        let is_gone = state.cache.is_complete(key.kind) && is_unknown(&key) && is_unknown(&object);
        let is_paused = state.no_domain_status.is_some_and(|until| Instant::now() < until);
        if is_gone || is_paused || !state.domains.contains_key(domain) {
            return JobResult::Done(Duration::ZERO);
        }
    }
    let desired = |before: Option<&Standing>| {
        let conditions = shared.state().domains.get(domain)?.clone();
        Some(json!({
            "apiVersion": mcdns_crds::dns::API_VERSION,
            "kind": "Domain",
            "metadata": {"namespace": key.namespace, "name": key.name},
            "status": {"conditions": with_resolved(&conditions, before)},
        }))
    };
    let request =
        ApplyRequest { key: key.clone(), desired: &desired, finalize: &set_transition_times, even_if_equal: false };
    let applied = shared.reconcile(&request).await;
    shared.report_foreign_writes(&key, applied.written.as_ref());
    if let Some((effect, before)) = &applied.written {
        shared.state().no_domain_status = None;
        if *effect != Effect::None {
            report_hold(shared, domain, &key, before.as_ref());
        }
    } else if matches!(applied.job_result, JobResult::Done(_)) && shared.state().cache.existing(&key).is_none() {
        return without_status(shared, domain).await;
    }
    applied.job_result
}

/// Handles a missing status: either the Domain is gone, or Domains have no status subresource in this host.
async fn without_status(shared: &Shared, domain: &NamespacedName) -> JobResult {
    // Read the object itself: without the subresource, its status cannot be read either.
    let key = annotation_key(domain);
    if let Err(error) = shared.read(&key).await {
        shared.failed(&key, &error);
        return JobResult::Failed(error);
    }
    let mut state = shared.state();
    if state.cache.existing(&key).is_none() {
        return JobResult::Done(Duration::ZERO);
    }
    let was_known = state.no_domain_status.replace(Instant::now() + shared.options.recheck).is_some();
    drop(state);
    if !was_known {
        tracing::warn!("conditions of Domains are not written: their CRD has no status subresource");
        let message = "the CRD of Domains has no status subresource, so their conditions are not written";
        let diagnostic = Finding::new(Reason::KindMissing, message).help(INSTALL_CRDS);
        shared.warn(shared.lease(), &diagnostic.with_watched("domain_status"));
    }
    JobResult::Done(Duration::ZERO)
}

/// Writes an Event when the Domain gains the condition `Held`, which means that the deletion guard holds changes.
fn report_hold(shared: &Shared, domain: &NamespacedName, key: &StandingKey, before: Option<&Standing>) {
    let was_held = before
        .is_some_and(|existing| existing.kept.conditions.iter().any(|one| one.kind == "Held" && one.status == "True"));
    let held = shared.state().domains.get(domain).and_then(|own| own.iter().find(|one| one.kind == "Held").cloned());
    if let Some(held) = held.filter(|_| !was_held) {
        shared.recorder.tell(Notice::transition(shared.regarding(key), &held.reason, held.message, true));
    }
}

/// Writes the serial annotation. Returns whether it was written.
async fn publish(shared: &Shared, domain: &NamespacedName, key: &StandingKey) -> Result<bool, ApiError> {
    let mut conflict = None;
    for _ in 0..ATTEMPTS {
        if desired(shared, domain, key).is_none() {
            return Ok(false);
        }
        if shared.state().cache.existing(key).is_none() {
            shared.read(key).await?;
        }
        let limit = shared.permit().await?;
        // The desired serial may have changed during the wait.
        let Some(text) = desired(shared, domain, key) else { return Ok(false) };
        let Some(version) = shared.state().cache.existing(key).map(|existing| existing.resource_version.clone()) else {
            return Ok(false);
        };
        let annotations = json!({PUBLISHED_ANNOTATION: text});
        let patch = json!({"metadata": {"resourceVersion": version.as_str(), "annotations": annotations}});
        shared.state().cache.begin_request(key);
        match shared.host.merge(api_path(key), &patch, limit).await {
            Ok(response) => {
                shared.state().cache.read(key, Some(Standing::of(key.kind, &response)));
                shared.count(key.kind, "written");
                return Ok(true);
            }
            Err(error @ ApiError::Conflict { .. }) => {
                shared.count(key.kind, error.label());
                shared.read(key).await?;
                conflict = Some(error);
            }
            Err(error) => return Err(error),
        }
    }
    conflict.map_or(Ok(false), Err)
}

/// The annotation to write; `None` if there is nothing to write, or if the existing serial is not older.
fn desired(shared: &Shared, domain: &NamespacedName, key: &StandingKey) -> Option<String> {
    let mut state = shared.state();
    let SerialAnnotation { serial, text } = state.zones.get(domain)?.clone();
    let Some(stored) = state.cache.kept(key).published else { return Some(text) };
    if stored == text {
        return None;
    }
    if serial_of(&stored).is_some_and(|stored| stored.partial_cmp(&serial) != Some(Ordering::Less)) {
        tracing::info!(
            domain = &*domain.name,
            serial = serial.0,
            stands = stored,
            "serial not published: the annotation has one that is not older"
        );
        state.zones.remove(domain);
        return None;
    }
    Some(text)
}

/// The serial in an annotation; `None` if it cannot be parsed, in which case it is replaced.
fn serial_of(annotation: &str) -> Option<Serial> {
    let published: Value = serde_json::from_str(annotation).ok()?;
    Some(Serial(u32::try_from(published["serial"].as_u64()?).ok()?))
}
