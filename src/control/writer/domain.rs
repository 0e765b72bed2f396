//! Writes the annotation of a Domain with the published serial of its zone, and the status of the Domain.
//!
//! The annotation is merged and not applied, as the object belongs to somebody else. Serials never go back: the merge
//! names the version that it was made from, and if another replica has written a newer serial by then, ours is dropped
//! and counting continues from the newer one. KubeFed's own Domain has no status; on a host with that CRD, conditions
//! are not written. This is reported once, and probed until the CRD is replaced.

use std::{cmp::Ordering, time::Duration};

use mcdns_api::{Standing, StandingKey, StandingKind, standing::PUBLISHED_ANNOTATION};
use mcdns_dns::Serial;
use mcdns_model::NamespacedName;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    cluster::with_ended,
    jobs::{ATTEMPTS, End, Shared, Subject, place},
    ledger::Effect,
    record::stamp_transitions,
};
use crate::{Notice, host::ApiError};

/// Shortest time between two writes of a Domain: a zone may change a thousand times a second, and only the newest
/// serial matters.
const REST: Duration = Duration::from_secs(1);

pub(super) fn annotation_key(domain: &NamespacedName) -> StandingKey {
    StandingKey {
        kind: StandingKind::DomainAnnotations,
        namespace: domain.namespace.to_string(),
        name: domain.name.to_string(),
    }
}

pub(super) async fn reconcile(shared: &Shared, domain: &NamespacedName) -> End {
    let key = annotation_key(domain);
    let published = match publish(shared, domain, &key).await {
        Ok(true) => End::Done(REST),
        // The Domain is gone; if it comes back, it is published again.
        Ok(false) | Err(ApiError::NotFound) => End::Done(Duration::ZERO),
        Err(error) => {
            shared.failed(&key, &error);
            End::Failed(error)
        }
    };
    published.worse(reconcile_status(shared, domain).await)
}

async fn reconcile_status(shared: &Shared, domain: &NamespacedName) -> End {
    let key = StandingKey { kind: StandingKind::DomainStatus, ..annotation_key(domain) };
    {
        let state = shared.state();
        // The ledger forgets the status of a Domain whose CRD has none, but not the Domain itself.
        let is_unknown = |key| state.ledger.standing(key).is_none();
        let object = annotation_key(domain);
        let is_gone = state.ledger.is_complete(key.kind) && is_unknown(&key) && is_unknown(&object);
        let is_closed = state.no_domain_status.is_some_and(|until| Instant::now() < until);
        if is_gone || is_closed || !state.domains.contains_key(domain) {
            return End::Done(Duration::ZERO);
        }
    }
    let wanted = |before: Option<&Standing>| {
        let conditions = shared.state().domains.get(domain)?.clone();
        Some(json!({
            "apiVersion": mcdns_api::dns::API_VERSION,
            "kind": "Domain",
            "metadata": {"namespace": key.namespace, "name": key.name},
            "status": {"conditions": with_ended(&conditions, before)},
        }))
    };
    let subject = Subject { key: key.clone(), wanted: &wanted, stamp: &stamp_transitions, even_if_equal: false };
    let applied = shared.reconcile(&subject).await;
    shared.tell_of_foreign_writes(&key, applied.written.as_ref());
    if let Some((effect, before)) = &applied.written {
        shared.state().no_domain_status = None;
        if *effect != Effect::None {
            tell_of_hold(shared, domain, &key, before.as_ref());
        }
    } else if matches!(applied.end, End::Done(_)) && shared.state().ledger.standing(&key).is_none() {
        return without_status(shared, domain).await;
    }
    applied.end
}

/// Handles a missing status: either the Domain is gone, or Domains have no status subresource in this host.
async fn without_status(shared: &Shared, domain: &NamespacedName) -> End {
    // Read the object itself: without the subresource, its status cannot be read either.
    let key = annotation_key(domain);
    if let Err(error) = shared.read(&key).await {
        shared.failed(&key, &error);
        return End::Failed(error);
    }
    let mut state = shared.state();
    if state.ledger.standing(&key).is_none() {
        return End::Done(Duration::ZERO);
    }
    let was_known = state.no_domain_status.replace(Instant::now() + shared.options.recheck).is_some();
    drop(state);
    if !was_known {
        let note = "the CRD of Domains has no status subresource, so their conditions are not written; install the \
                    CRDs of mcdns: kubectl apply --server-side --force-conflicts --field-manager=mcdns-install \
                    --filename deploy/crds. Answers are not affected";
        tracing::warn!("conditions of Domains are not written: their CRD has no status subresource");
        shared.recorder.tell(Notice {
            regarding: shared.lease(),
            reason: "KindMissing".to_owned(),
            about: "domain_status".into(),
            note: note.to_owned(),
            is_warning: true,
        });
    }
    End::Done(Duration::ZERO)
}

/// Writes an Event if changes are held. Why a Domain is not Ready is reported as a finding.
fn tell_of_hold(shared: &Shared, domain: &NamespacedName, key: &StandingKey, before: Option<&Standing>) {
    let was_held = before
        .is_some_and(|standing| standing.kept.conditions.iter().any(|one| one.kind == "Held" && one.status == "True"));
    let held = shared.state().domains.get(domain).and_then(|own| own.iter().find(|one| one.kind == "Held").cloned());
    if let Some(held) = held.filter(|_| !was_held) {
        shared.recorder.tell(Notice {
            regarding: shared.regarding(key),
            reason: held.reason,
            about: "".into(),
            note: held.message,
            is_warning: true,
        });
    }
}

/// True if it was written.
async fn publish(shared: &Shared, domain: &NamespacedName, key: &StandingKey) -> Result<bool, ApiError> {
    let mut conflict = None;
    for _ in 0..ATTEMPTS {
        if wanted(shared, domain, key).is_none() {
            return Ok(false);
        }
        if shared.state().ledger.standing(key).is_none() {
            shared.read(key).await?;
        }
        let limit = shared.permit().await?;
        // The wanted serial may have changed while we waited.
        let Some(text) = wanted(shared, domain, key) else { return Ok(false) };
        let Some(version) = shared.state().ledger.standing(key).map(|standing| standing.resource_version.clone())
        else {
            return Ok(false);
        };
        let annotations = json!({PUBLISHED_ANNOTATION: text});
        let patch = json!({"metadata": {"resourceVersion": version.as_str(), "annotations": annotations}});
        shared.state().ledger.ask(key);
        match shared.host.merge(place(key), &patch, limit).await {
            Ok(answer) => {
                shared.state().ledger.read(key, Some(Standing::of(key.kind, &answer)));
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

/// The annotation to write; none if there is nothing to write, or if the existing serial is not older.
fn wanted(shared: &Shared, domain: &NamespacedName, key: &StandingKey) -> Option<String> {
    let mut state = shared.state();
    let zone = state.zones.get(domain)?;
    let (serial, text) = (Serial(zone.serial), json!({"serial": zone.serial, "digest": zone.digest}).to_string());
    let Some(stands) = state.ledger.kept(key).published else { return Some(text) };
    if stands == text {
        return None;
    }
    if serial_of(&stands).is_some_and(|stands| stands.partial_cmp(&serial) != Some(Ordering::Less)) {
        tracing::info!(
            domain = &*domain.name,
            serial = serial.0,
            stands,
            "serial not published: the annotation has one that is not older"
        );
        state.zones.remove(domain);
        return None;
    }
    Some(text)
}

/// The serial in an annotation; none if it cannot be parsed, in which case it is replaced.
fn serial_of(annotation: &str) -> Option<Serial> {
    let published: Value = serde_json::from_str(annotation).ok()?;
    Some(Serial(u32::try_from(published["serial"].as_u64()?).ok()?))
}
