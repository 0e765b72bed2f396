//! Deletes the DNSEndpoints that mcdns wrote in an API group that is no longer configured. Otherwise external-dns would
//! publish their outdated records forever.
//!
//! That group may not be watched, so it is listed when this replica becomes the leader, and at each periodic resync.
//! Only objects last written by mcdns are deleted: those of KubeFed have the same name and owner. An object is deleted
//! only once its record has a DNSEndpoint in every configured group, so that no name is unpublished in between.
//!
//! If no group is configured at all, existing DNSEndpoints have no replacement. They are then kept up to date, so that
//! external-dns neither deletes their names nor keeps dead targets.

use std::time::Duration;

use mcdns_crds::{Standing, StandingKey, StandingKind};
use mcdns_model::RecordId;
use serde_json::Value;

use super::{
    discovered,
    jobs::{JobResult, Shared, api_path, label, resource},
    record::{ENDPOINT_KINDS, endpoint_key, endpoint_kind, is_of_unknown_hold, is_owned, record_of, status_key},
};
use crate::{
    MANAGER, Notice, Regarding,
    host::ApiError,
    objects::{Object, view},
};

/// The delay before objects that cannot be deleted yet are checked again.
const RECHECK_DELAY: Duration = Duration::from_mins(1);

/// The kinds of DNSEndpoints whose group is not in `groups`.
pub(super) fn kinds(groups: &[String]) -> impl Iterator<Item = StandingKind> {
    ENDPOINT_KINDS.into_iter().filter(|kind| !groups.iter().any(|group| group == resource(*kind).group))
}

/// Removes mcdns's DNSEndpoints from the group of this kind.
pub(super) async fn reconcile(shared: &Shared, kind: StandingKind) -> JobResult {
    if !shared.creates_endpoints() && shared.state().cache.is_complete(kind) {
        return JobResult::Done(Duration::ZERO);
    }
    match remove_all(shared, kind).await {
        Ok(true) => JobResult::Later(RECHECK_DELAY),
        // If the kind does not exist, there is nothing to remove.
        Ok(false) | Err(ApiError::KindMissing { .. }) => JobResult::Done(Duration::ZERO),
        Err(error @ ApiError::Forbidden { .. }) => {
            // Not a warning: many installations never used this group, and so lack the permission. The next resync
            // retries.
            tracing::info!(
                kind = label(kind),
                %error,
                "cannot tell whether DNSEndpoints are left in an unused API group"
            );
            JobResult::Done(Duration::ZERO)
        }
        Err(error) => {
            if !matches!(error, ApiError::NotHolder) {
                tracing::warn!(kind = label(kind), %error, "DNSEndpoints in an unused API group were not removed");
            }
            JobResult::Failed(error)
        }
    }
}

/// Deletes the leftovers of a kind. Returns true if some cannot be deleted yet.
async fn remove_all(shared: &Shared, kind: StandingKind) -> Result<bool, ApiError> {
    let mut has_remaining = false;
    let mut token = String::new();
    loop {
        let page = shared.host.list(resource(kind), &token, shared.permit().await?).await?;
        for object in &page.items {
            let Some((key, record, existing)) = leftover(kind, object, &shared.options.system_namespace) else {
                continue;
            };
            let may_delete = match &record {
                Some(record) => may_delete(shared, record) && !is_of_unknown_hold(shared, record, &key, &existing),
                None => discovered::may_leave_group(shared, &key.name),
            };
            if may_delete {
                remove(shared, &key, existing).await?;
            } else {
                has_remaining = true;
                if !shared.creates_endpoints() {
                    keep_updated(shared, key, existing);
                }
            }
        }
        match page.metadata.continue_ {
            Some(next) if !next.is_empty() => token = next,
            _ => return Ok(has_remaining),
        }
    }
}

/// Caches and queues an object of an unwatched group. The list has only metadata, so the spec cannot be compared, and
/// each new resource version causes one write.
fn keep_updated(shared: &Shared, key: StandingKey, existing: Standing) {
    let mut state = shared.state();
    let is_known = state.cache.existing(&key).is_some_and(|known| known.resource_version == existing.resource_version);
    if !is_known && !state.cache.is_complete(key.kind) {
        state.cache.read(&key, Some(existing));
        state.listed.push(key);
    }
}

/// If mcdns was the last to write this DNSEndpoint, returns its key, its record (`None` for a discovered workload) and
/// its summary for the cache.
fn leftover(kind: StandingKind, object: &Value, system: &str) -> Option<(StandingKey, Option<RecordId>, Standing)> {
    let stored: Object = view(object);
    let key = StandingKey { kind, namespace: stored.namespace().to_owned(), name: stored.name().to_owned() };
    let (record, existing) = (record_of(&key), Standing::of(kind, object));

    let is_owned = record.as_ref().map_or(discovered::name_of(&key, system).is_some(), |one| is_owned(&existing, one));
    let is_leftover = is_owned && existing.manager.as_deref() == Some(MANAGER) && !stored.is_being_deleted();
    is_leftover.then_some((key, record, existing))
}

/// True if the record has its DNSEndpoints in all desired groups, or is gone.
fn may_delete(shared: &Shared, record: &RecordId) -> bool {
    let Some(objects) = shared.desired.objects(record) else {
        if !shared.desired.is_complete() {
            return false;
        }
        let (state, status) = (shared.state(), status_key(record));
        return state.cache.is_complete(status.kind) && !state.cache.is_live(&status);
    };
    let state = shared.state();
    let mut kinds = objects.endpoints.iter().filter_map(endpoint_kind).peekable();
    // If mcdns supports none of the configured groups, there is no replacement, so keep the object.
    shared.creates_endpoints()
        && kinds.peek().is_some()
        && kinds.all(|kind| state.cache.existing(&endpoint_key(kind, record)).is_some())
}

async fn remove(shared: &Shared, key: &StandingKey, existing: Standing) -> Result<(), ApiError> {
    let limit = shared.permit().await?;
    match shared.host.delete(api_path(key), &existing.uid, &existing.resource_version, limit).await {
        Ok(_) => {}
        // It is already gone, or has changed; the next pass will decide again.
        Err(ApiError::NotFound | ApiError::Conflict { .. }) => return Ok(()),
        Err(error) => return Err(error),
    }
    shared.state().cache.forget(key);
    shared.count(key.kind, "deleted");
    let regarding = Regarding { uid: Some(existing.uid), ..shared.regarding(key) };
    let note = format!("the settings no longer ask for DNSEndpoints in {}", resource(key.kind).group);
    shared.recorder.tell(Notice::transition(regarding, "OrphanRemoved", note, false));
    tracing::info!(kind = label(key.kind), namespace = key.namespace, name = key.name, "removed");
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_unconfigured_groups_are_cleaned_up() {
        let of = |groups: &[&str]| kinds(&groups.iter().map(|group| (*group).to_owned()).collect::<Vec<_>>()).collect();
        let (own, external): (Vec<_>, Vec<_>) = (of(&["externaldns.k8s.io"]), of(&["multiclusterdns.kubefed.io"]));
        assert_eq!((own, external), (vec![StandingKind::Endpoint], vec![StandingKind::ExternalDnsEndpoint]));
        let none: Vec<StandingKind> = of(&["externaldns.k8s.io", "multiclusterdns.kubefed.io"]);
        assert_eq!(none, []);
    }

    #[test]
    fn only_objects_last_written_by_mcdns_for_a_record_are_leftovers() {
        let object = |name: &str, manager: &str| {
            json!({"metadata": {"namespace": "shop", "name": name, "uid": "u", "resourceVersion": "5",
                "ownerReferences": [{"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord",
                    "name": "web", "uid": "r"}],
                "managedFields": [{"manager": manager, "fieldsV1": {"f:spec": {}}}]}})
        };
        let is_leftover = |object: Value| leftover(StandingKind::Endpoint, &object, "fed").is_some();
        assert!(is_leftover(object("service-web", "mcdns")));
        assert!(!is_leftover(object("service-web", "hyperfed")), "KubeFed's");
        assert!(!is_leftover(object("service-api", "mcdns")), "of another record");
        assert!(!is_leftover(object("webhook-web", "mcdns")), "written through the webhook");
        let mut terminating = object("service-web", "mcdns");
        terminating["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        assert!(!is_leftover(terminating));
    }
}
