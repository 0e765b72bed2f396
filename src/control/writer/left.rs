//! Removes our DNSEndpoints from an API group that the settings no longer name: nothing would update them any more, and
//! external-dns would publish outdated records for ever.
//!
//! That group may not be watched, so it is listed at the start of a term and with each recheck. Only objects last
//! written by mcdns are deleted: those of KubeFed have the same name and owner. They are deleted only once the record
//! has its DNSEndpoint in every wanted group, so that a change of groups leaves no name unpublished.
//!
//! If no group is wanted, nothing replaces them. They are then updated for as long as they and their records exist, so
//! that external-dns neither deletes their names nor keeps dead targets.

use std::time::Duration;

use mcdns_api::{Standing, StandingKey, StandingKind};
use mcdns_model::RecordId;
use serde_json::Value;

use super::{
    discovered,
    jobs::{End, Shared, label, place, resource},
    record::{ENDPOINT_KINDS, endpoint_key, endpoint_kind, is_of_unknown_hold, is_ours, record_of, status_key},
};
use crate::{MANAGER, Notice, Regarding, host::ApiError};

/// Time until objects that had to stay are checked again.
const AGAIN: Duration = Duration::from_mins(1);

/// The kinds of DNSEndpoints whose group is not in `groups`.
pub(super) fn kinds(groups: &[String]) -> impl Iterator<Item = StandingKind> {
    ENDPOINT_KINDS.into_iter().filter(|kind| !groups.iter().any(|group| group == resource(*kind).group))
}

/// Removes our DNSEndpoints from the group of this kind.
pub(super) async fn reconcile(shared: &Shared, kind: StandingKind) -> End {
    if !shared.creates_endpoints() && shared.state().ledger.is_complete(kind) {
        return End::Done(Duration::ZERO);
    }
    match remove_all(shared, kind).await {
        Ok(true) => End::Later(AGAIN),
        // If the kind does not exist, there is nothing to remove.
        Ok(false) | Err(ApiError::KindMissing { .. }) => End::Done(Duration::ZERO),
        Err(error @ ApiError::Forbidden { .. }) => {
            // This is repeated with each recheck; many hosts never had that group.
            tracing::info!(
                kind = label(kind),
                %error,
                "cannot tell whether DNSEndpoints are left in an unused API group"
            );
            End::Done(Duration::ZERO)
        }
        Err(error) => {
            if !matches!(error, ApiError::NotHolder) {
                tracing::warn!(kind = label(kind), %error, "DNSEndpoints in an unused API group were not removed");
            }
            End::Failed(error)
        }
    }
}

/// True if some have to stay for now.
async fn remove_all(shared: &Shared, kind: StandingKind) -> Result<bool, ApiError> {
    let mut stays = false;
    let mut token = String::new();
    loop {
        let page = shared.host.list(resource(kind), &token, shared.permit().await?).await?;
        for object in page["items"].as_array().into_iter().flatten() {
            let Some((key, record, standing)) = left(kind, object, &shared.options.system_namespace) else { continue };
            let may_go = match &record {
                Some(record) => may_go(shared, record) && !is_of_unknown_hold(shared, record, &key, &standing),
                None => discovered::may_leave_group(shared, &key.name),
            };
            if may_go {
                remove(shared, &key, standing).await?;
            } else {
                stays = true;
                if !shared.creates_endpoints() {
                    keep_updated(shared, key, standing);
                }
            }
        }
        match page["metadata"]["continue"].as_str() {
            Some(next) if !next.is_empty() => next.clone_into(&mut token),
            _ => return Ok(stays),
        }
    }
}

/// Passes on a listed object that no watch reports. The list lacks its spec, so an unknown version is applied once.
fn keep_updated(shared: &Shared, key: StandingKey, standing: Standing) {
    let mut state = shared.state();
    let is_known = state.ledger.standing(&key).is_some_and(|known| known.resource_version == standing.resource_version);
    if !is_known && !state.ledger.is_complete(key.kind) {
        state.ledger.read(&key, Some(standing));
        state.listed.push(key);
    }
}

/// The object, if we wrote it, with the record object that it belongs to. A discovered workload has none.
fn left(kind: StandingKind, object: &Value, system: &str) -> Option<(StandingKey, Option<RecordId>, Standing)> {
    let text = |field: &str| object["metadata"][field].as_str().unwrap_or_default().to_owned();
    let key = StandingKey { kind, namespace: text("namespace"), name: text("name") };
    let (record, standing) = (record_of(&key), Standing::of(kind, object));
    let is_going = object["metadata"]["deletionTimestamp"].is_string();
    let is_ours = record.as_ref().map_or(discovered::name_of(&key, system).is_some(), |one| is_ours(&standing, one));
    let is_left = is_ours && standing.manager.as_deref() == Some(MANAGER) && !is_going;
    is_left.then_some((key, record, standing))
}

/// True if the record has its DNSEndpoints in all wanted groups, or is gone.
fn may_go(shared: &Shared, record: &RecordId) -> bool {
    let Some(objects) = shared.desired.objects(record) else {
        if !shared.desired.is_complete() {
            return false;
        }
        let (state, status) = (shared.state(), status_key(record));
        return state.ledger.is_complete(status.kind) && !state.ledger.stays(&status);
    };
    let state = shared.state();
    let mut kinds = objects.endpoints.iter().filter_map(endpoint_kind).peekable();
    // Wanted in no group that is known, it would be nowhere.
    shared.creates_endpoints()
        && kinds.peek().is_some()
        && kinds.all(|kind| state.ledger.standing(&endpoint_key(kind, record)).is_some())
}

async fn remove(shared: &Shared, key: &StandingKey, standing: Standing) -> Result<(), ApiError> {
    let limit = shared.permit().await?;
    match shared.host.delete(place(key), &standing.uid, &standing.resource_version, limit).await {
        Ok(_) => {}
        // It is already gone, or has changed; the next pass will decide again.
        Err(ApiError::NotFound | ApiError::Conflict { .. }) => return Ok(()),
        Err(error) => return Err(error),
    }
    shared.state().ledger.forget(key);
    shared.count(key.kind, "deleted");
    shared.recorder.tell(Notice {
        regarding: Regarding { uid: Some(standing.uid), ..shared.regarding(key) },
        reason: "OrphanRemoved".to_owned(),
        about: "".into(),
        note: format!("the settings no longer ask for DNSEndpoints in {}", resource(key.kind).group),
        is_warning: false,
    });
    tracing::info!(kind = label(key.kind), namespace = key.namespace, name = key.name, "removed");
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_group_that_is_not_named_is_looked_at() {
        let of = |groups: &[&str]| kinds(&groups.iter().map(|group| (*group).to_owned()).collect::<Vec<_>>()).collect();
        let (own, external): (Vec<_>, Vec<_>) = (of(&["externaldns.k8s.io"]), of(&["multiclusterdns.kubefed.io"]));
        assert_eq!((own, external), (vec![StandingKind::Endpoint], vec![StandingKind::ExternalDnsEndpoint]));
        let none: Vec<StandingKind> = of(&["externaldns.k8s.io", "multiclusterdns.kubefed.io"]);
        assert_eq!(none, []);
    }

    #[test]
    fn only_what_mcdns_wrote_last_for_a_record_is_left() {
        let object = |name: &str, manager: &str| {
            json!({"metadata": {"namespace": "shop", "name": name, "uid": "u", "resourceVersion": "5",
                "ownerReferences": [{"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord",
                    "name": "web", "uid": "r"}],
                "managedFields": [{"manager": manager, "fieldsV1": {"f:spec": {}}}]}})
        };
        let is_left = |object: Value| left(StandingKind::Endpoint, &object, "fed").is_some();
        assert!(is_left(object("service-web", "mcdns")));
        assert!(!is_left(object("service-web", "hyperfed")), "KubeFed's");
        assert!(!is_left(object("service-api", "mcdns")), "of another record");
        assert!(!is_left(object("webhook-web", "mcdns")), "what external-dns has published");
        let mut going = object("service-web", "mcdns");
        going["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        assert!(!is_left(going));
    }
}
