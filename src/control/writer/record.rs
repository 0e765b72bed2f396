//! Reconciles the DNSEndpoints and the status of a record (a ServiceDNSRecord or an IngressDNSRecord), and deletes the
//! DNSEndpoints of a record that is gone.
//!
//! A `Standing` is the cached summary of an existing object. A record is `unsettled` while its desired targets may be
//! incomplete. Its DNSEndpoint is then not replaced; at most, `amend` updates the known targets in it.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use mcdns_crds::{
    DnsEndpoint, Standing, StandingKey, StandingKind,
    resources::{ENDPOINTS, EXTERNAL_DNS_ENDPOINTS, Resource},
};
use mcdns_model::{
    NamespacedName, RecordId, RecordKind, Requester,
    check::{Finding, Reason},
    command, help,
    site::config::REMOTE_RECORD_LABEL,
};
use serde_json::{Value, json};

use super::{
    cache::Effect,
    discovered::{self, amend},
    jobs::{ApplyRequest, JobResult, Shared, api_path, label, resource},
};
use crate::{
    MANAGER, Notice, RecordObjects, Regarding,
    host::{ApiError, ApiPath},
    objects::{Conditions, Object, view},
    time,
};

/// The delay before a missing record is checked again during the initial sync.
const UNTIL_COMPLETE: Duration = Duration::from_secs(5);

/// Kinds of DNSEndpoints.
pub(super) const ENDPOINT_KINDS: [StandingKind; 2] = [StandingKind::Endpoint, StandingKind::ExternalDnsEndpoint];

/// The key of a record object's status.
pub(super) fn status_key(key: &RecordId) -> StandingKey {
    let is_service = key.requester == Requester::Object(RecordKind::Service);
    let kind = if is_service { StandingKind::ServiceRecordStatus } else { StandingKind::IngressRecordStatus };
    StandingKey { kind, namespace: key.name.namespace.to_string(), name: key.name.name.to_string() }
}

/// The key of a record object's DNSEndpoint of this kind.
pub(super) fn endpoint_key(kind: StandingKind, key: &RecordId) -> StandingKey {
    StandingKey { kind, namespace: key.name.namespace.to_string(), name: key.endpoint_name().unwrap_or_default() }
}

/// The record that a status or a DNSEndpoint belongs to by its name; `None` if the name does not fit.
pub(super) fn record_of(key: &StandingKey) -> Option<RecordId> {
    let (kind, name) = match key.kind {
        StandingKind::ServiceRecordStatus => (RecordKind::Service, key.name.as_str()),
        StandingKind::IngressRecordStatus => (RecordKind::Ingress, key.name.as_str()),
        StandingKind::Endpoint | StandingKind::ExternalDnsEndpoint => {
            let service = key.name.strip_prefix("service-").map(|name| (RecordKind::Service, name));
            service.or_else(|| key.name.strip_prefix("ingress-").map(|name| (RecordKind::Ingress, name)))?
        }
        StandingKind::ClusterStatus | StandingKind::DomainAnnotations | StandingKind::DomainStatus => return None,
    };
    let name = NamespacedName { namespace: key.namespace.as_str().into(), name: name.into() };
    Some(RecordId::object(kind, name))
}

/// Reconciles the DNSEndpoints of a record. Also returns whether [`reconcile_status`] has to follow.
pub(super) async fn reconcile(shared: &Shared, key: &RecordId) -> (JobResult, bool) {
    // If only linked sites have the record, its DNSEndpoint is in the system namespace, and otherwise next to the
    // record. When that changes, the new DNSEndpoint is written before the old one is deleted.
    let remote = key.system_endpoint_name();
    let Some(objects) = shared.desired.objects(key) else {
        let job_result = discovered::reconcile(shared, &remote).await;
        return (job_result.worse(clean_up(shared, key).await), false);
    };
    let mut job_result = JobResult::Done(Duration::ZERO);
    let current = || shared.desired.objects(key).map(|objects| (objects.endpoints, objects.unsettled));
    let amended = objects.unsettled.then(|| key.system_endpoint_name()).filter(|name| shared.desired.is_amended(name));
    for endpoint in &objects.endpoints {
        if let Some((name, kind)) = amended.as_ref().zip(endpoint_kind(endpoint))
            && let Some(outcome) = amend(shared, &endpoint_key(kind, key), name, &endpoint.metadata).await
        {
            job_result = job_result.worse(outcome);
        }
        job_result = job_result.worse(reconcile_endpoint(shared, endpoint, objects.unsettled, &current).await);
        if matches!(&job_result, JobResult::Failed(error) if error.is_server_wide() || matches!(error, ApiError::NotHolder))
        {
            return (job_result, false);
        }
    }
    if matches!(job_result, JobResult::Done(_)) && (objects.endpoints.is_empty() || discovered::exists(shared, &remote))
    {
        job_result = job_result.worse(discovered::reconcile(shared, &remote).await);
    }
    let desired = |_: Option<&Standing>| Some(status_object(objects.record.clone()));
    let status =
        ApplyRequest { key: status_key(key), desired: &desired, finalize: &set_transition_times, even_if_equal: false };
    (job_result, shared.differs(&status))
}

pub(super) fn endpoint_kind(endpoint: &DnsEndpoint) -> Option<StandingKind> {
    let group = endpoint.api_version.split_once('/').map(|(group, _)| group);
    match group {
        Some(group) if group == ENDPOINTS.group => Some(StandingKind::Endpoint),
        Some(group) if group == EXTERNAL_DNS_ENDPOINTS.group => Some(StandingKind::ExternalDnsEndpoint),
        _ => None,
    }
}

/// Reconciles one DNSEndpoint. After a wait or a conflict, `current` is called for up-to-date values of the
/// DNSEndpoints (one per API group) and of `unsettled`.
pub(super) async fn reconcile_endpoint(
    shared: &Shared,
    endpoint: &DnsEndpoint,
    unsettled: bool,
    current: &(dyn Fn() -> Option<(Vec<DnsEndpoint>, bool)> + Sync),
) -> JobResult {
    let Some(kind) = endpoint_kind(endpoint) else { return JobResult::Done(Duration::ZERO) };
    let (namespace, name) = (endpoint.metadata.namespace.clone(), endpoint.metadata.name.clone());
    let key = StandingKey { kind, namespace, name };
    let may_write = |before: Option<&Standing>| {
        shared.creates_endpoints() || before.is_some_and(|one| one.manager.as_deref() == Some(MANAGER))
    };
    if !may_write(shared.state().cache.existing(&key)) {
        shared.state().cache.forget_if_absent(&key);
        return JobResult::Done(Duration::ZERO);
    }
    if !shared.creates_endpoints() && !std::mem::replace(&mut shared.state().has_reported_leftovers, true) {
        tracing::warn!(
            namespace = key.namespace,
            name = key.name,
            "dnsEndpoints.groups is empty, but DNSEndpoints such as this remain; if external-dns reads them, restore \
             the setting, and otherwise remove them with `kubectl delete`"
        );
    }
    match discovered::is_taken(shared, &key).await {
        Ok(false) => {}
        Ok(true) => return report_name_taken(shared, &key),
        Err(error) => return JobResult::Failed(error),
    }
    // Use `endpoint` for the first comparison, which is usually the only one, to avoid another read of the engine.
    let is_fresh = AtomicBool::new(true);
    let desired = |before: Option<&Standing>| {
        let (object, unsettled) = if is_fresh.swap(false, Ordering::Relaxed) {
            (endpoint_object(endpoint), unsettled)
        } else {
            let (endpoints, unsettled) = current()?;
            (endpoint_object(endpoints.iter().find(|endpoint| endpoint_kind(endpoint) == Some(kind))?), unsettled)
        };
        object
            .filter(|_| may_write(before) && (!unsettled || before.is_none() && !shared.desired.lacks_configuration()))
    };
    let finalize = |object: &mut Value, before: Option<&Standing>| {
        // If creating DNSEndpoints is turned off, send the UID, so that the apply cannot recreate a deleted object.
        if let Some(before) = before.filter(|_| !shared.creates_endpoints()) {
            object["metadata"]["uid"] = json!(before.uid);
        }
    };
    let request = ApplyRequest { key, desired: &desired, finalize: &finalize, even_if_equal: false };
    let applied = shared.reconcile(&request).await;
    shared.report_foreign_writes(&request.key, applied.written.as_ref());
    applied.job_result
}

fn report_name_taken(shared: &Shared, endpoint: &StandingKey) -> JobResult {
    let message = "a record at another site gets no DNSEndpoint here, because this one has its name";
    shared.warn(shared.regarding(endpoint), &Finding::new(Reason::EndpointNameTaken, message).help("rename it"));
    shared.state().cache.forget_if_absent(endpoint);
    JobResult::Done(Duration::ZERO)
}

/// The DNSEndpoint to apply. An empty list is explicit, so that it replaces the endpoints of another field manager,
/// such as KubeFed.
fn endpoint_object(endpoint: &DnsEndpoint) -> Option<Value> {
    let mut object = serde_json::to_value(endpoint).ok()?;
    if object["spec"]["endpoints"].is_null() {
        object["spec"]["endpoints"] = json!([]);
    }
    if RecordId::of_system_endpoint(&endpoint.metadata.name).is_some() {
        object["metadata"]["labels"][REMOTE_RECORD_LABEL] = json!("true");
    }
    Some(object)
}

/// The status to apply. An empty `status.dns` is explicit, so that it replaces the entries of another field manager.
fn status_object(mut record: Value) -> Value {
    if record["status"]["dns"].is_null() {
        record["status"]["dns"] = json!([]);
    }
    record
}

pub(super) async fn reconcile_status(shared: &Shared, key: &RecordId) -> JobResult {
    let Some(objects) = &shared.desired.objects(key) else {
        shared.state().cache.forget_if_absent(&status_key(key));
        return JobResult::Done(Duration::ZERO);
    };
    let is_fresh = AtomicBool::new(true);
    let desired = |_: Option<&Standing>| {
        if is_fresh.swap(false, Ordering::Relaxed) {
            return Some(status_object(objects.record.clone()));
        }
        Some(status_object(shared.desired.objects(key)?.record))
    };
    let request =
        ApplyRequest { key: status_key(key), desired: &desired, finalize: &set_transition_times, even_if_equal: false };
    let applied = shared.reconcile(&request).await;
    shared.report_foreign_writes(&request.key, applied.written.as_ref());
    if let Some((effect, before)) = &applied.written
        && *effect != Effect::None
    {
        report_warnings(shared, &request.key, objects, before.as_ref());
    }
    applied.job_result
}

/// Sets `lastTransitionTime` of each condition, keeping the previous time if its status is unchanged.
pub(super) fn set_transition_times(object: &mut Value, before: Option<&Standing>) {
    let now = time::now();
    keep_transitions(object, before, |_| now.clone());
}

/// Like [`set_transition_times`]; `new` gives the time of a transition by condition type.
pub(super) fn keep_transitions(object: &mut Value, before: Option<&Standing>, new: impl Fn(&str) -> String) {
    // Indexing would insert a missing `conditions`, which the CRD may not declare.
    let conditions = object.pointer_mut("/status/conditions").and_then(Value::as_array_mut);
    for condition in conditions.into_iter().flatten() {
        let kept = before.into_iter().flat_map(|existing| &existing.kept.conditions);
        let mut kept = kept.filter(|one| condition["type"] == one.kind.as_str());
        let since = kept.find(|one| condition["status"] == one.status.as_str()).and_then(|one| one.since.as_deref());
        let since = since.map_or_else(|| new(condition["type"].as_str().unwrap_or_default()), str::to_owned);
        condition["lastTransitionTime"] = json!(since);
    }
}

/// Writes Events for conditions that have become bad.
fn report_warnings(shared: &Shared, key: &StandingKey, objects: &RecordObjects, before: Option<&Standing>) {
    let conditions = view::<Object<Value, Conditions>>(&objects.record).status.conditions;
    let status = |kind: &str| conditions.iter().find(|one| one.kind == kind).map(|one| one.status.as_str());
    for warning in &objects.warnings {
        let mut kept = before.into_iter().flat_map(|existing| &existing.kept.conditions);
        let was = kept.find(|one| *one.kind == *warning.condition);
        let is_known = was.is_some_and(|was| {
            Some(was.status.as_str()) == status(&warning.condition) && *was.reason == *warning.reason
        });
        // A new record starts without targets, so only losing the last target gets an Event.
        let had_targets = was.is_some_and(|was| was.status == "True");
        if is_known || warning.condition == "Ready" && !had_targets {
            continue;
        }
        let note = format!("{}: {}", warning.condition, warning.message);
        shared.recorder.tell(Notice::transition(shared.regarding(key), &warning.reason, note, true));
    }
}

/// Deletes the DNSEndpoints of a record that is gone.
async fn clean_up(shared: &Shared, key: &RecordId) -> JobResult {
    if !shared.desired.is_complete() {
        // A record that exists in the host is queued again when the engine has read it.
        let is_there = shared.state().cache.is_live(&status_key(key));
        return if is_there { JobResult::Done(Duration::ZERO) } else { JobResult::Later(UNTIL_COMPLETE) };
    }
    let mut job_result = JobResult::Done(Duration::ZERO);
    for kind in ENDPOINT_KINDS {
        let endpoint = endpoint_key(kind, key);
        let outcome = match orphan(shared, key, &endpoint) {
            Some(existing) => remove(shared, key, &endpoint, existing).await,
            None => Ok(()),
        };
        if let Err(error) = outcome {
            // Do not pause the kind: writes may be permitted even if deletion is not.
            shared.report(&endpoint, &error);
            job_result = job_result.worse(JobResult::Failed(error));
        }
        shared.state().cache.forget_if_absent(&endpoint);
    }
    shared.state().cache.forget_if_absent(&status_key(key));
    job_result
}

/// Whether the DNSEndpoint is left from a mass deletion that the deletion guard held before this process started.
/// Without saved state, the process cannot know whether the deletion was confirmed, so it writes an Event for the
/// operator.
pub(super) fn is_of_unknown_hold(shared: &Shared, key: &RecordId, endpoint: &StandingKey, existing: &Standing) -> bool {
    if !existing.is_ours_without_owner() || shared.state().held_records.contains(key) {
        return false;
    }
    let StandingKey { namespace, name, .. } = endpoint;
    let Resource { plural, group, .. } = resource(endpoint.kind);
    let message = format!("{key} was part of a mass deletion, and this replica cannot tell whether that was intended");
    let help =
        help!("if it was: {}", command!("kubectl delete {}.{} {} --namespace {}", plural, group, name, namespace));
    let regarding = Regarding { uid: Some(existing.uid.clone()), ..shared.regarding(endpoint) };
    shared.warn(regarding, &Finding::new(Reason::OrphanKept, message).help(help));
    true
}

/// Returns the DNSEndpoint if it is orphaned: mcdns owns it, and its record is in neither the engine nor the synced
/// watch.
fn orphan(shared: &Shared, key: &RecordId, endpoint: &StandingKey) -> Option<Standing> {
    let state = shared.state();
    let status = status_key(key);
    if !state.cache.is_complete(endpoint.kind) || !state.cache.is_complete(status.kind) {
        return None;
    }
    if state.cache.is_live(&status) {
        return None;
    }
    let existing = state.cache.existing(endpoint).filter(|existing| is_owned(existing, key))?.clone();
    drop(state);
    (!is_of_unknown_hold(shared, key, endpoint, &existing)).then_some(existing)
}

/// Whether mcdns owns a DNSEndpoint. A matching name is not enough.
pub(super) fn is_owned(existing: &Standing, key: &RecordId) -> bool {
    let kind = key.kind_name();
    let owned = existing.owners.iter().any(|owner| {
        let group = owner.api_version.split_once('/').map(|(group, _)| group);
        group == Some(ENDPOINTS.group) && owner.kind == kind && *owner.name == *key.name.name
    });
    owned || existing.is_ours_without_owner()
}

async fn remove(
    shared: &Shared,
    key: &RecordId,
    endpoint: &StandingKey,
    mut existing: Standing,
) -> Result<(), ApiError> {
    let status = status_key(key);
    let record = ApiPath::object(resource(status.kind), &status.namespace, &status.name);
    match shared.host.read::<Object>(record, shared.permit().await?).await {
        Err(ApiError::NotFound) => {}
        Ok(record) if record.is_being_deleted() => {}
        // The record does exist; the engine and the watch will see it soon.
        Ok(_) => return Ok(()),
        Err(error) => return Err(error),
    }
    let limit = shared.permit().await?;
    if shared.desired.objects(key).is_some() {
        return Ok(());
    }
    let mut outcome = shared.host.delete(api_path(endpoint), &existing.uid, &existing.resource_version, limit).await;
    if matches!(outcome, Err(ApiError::Conflict { .. })) {
        // The object has changed, so check its ownership again.
        shared.read(endpoint).await?;
        let Some(now) = orphan(shared, key, endpoint) else { return Ok(()) };
        existing = now;
        let limit = shared.permit().await?;
        outcome = shared.host.delete(api_path(endpoint), &existing.uid, &existing.resource_version, limit).await;
    }
    match outcome {
        Ok(_) => {}
        Err(ApiError::NotFound) => {
            shared.state().cache.forget(endpoint);
            return Ok(());
        }
        Err(error) => return Err(error),
    }
    shared.count(endpoint.kind, "deleted");
    let regarding = Regarding { uid: Some(existing.uid), ..shared.regarding(endpoint) };
    let note = format!("{key} is gone, and its DNSEndpoint with it");
    shared.recorder.tell(Notice::transition(regarding, "OrphanRemoved", note, false));
    shared.state().cache.forget(endpoint);
    tracing::info!(kind = label(endpoint.kind), namespace = endpoint.namespace, name = endpoint.name, "removed");
    Ok(())
}

#[cfg(test)]
mod tests {
    use mcdns_crds::{Kept, OwnerReference, StandingCondition};

    use super::*;

    fn key(kind: StandingKind, name: &str) -> StandingKey {
        StandingKey { kind, namespace: "shop".to_owned(), name: name.to_owned() }
    }

    fn existing(owners: Vec<OwnerReference>, manager: &str) -> Standing {
        Standing {
            uid: String::new(),
            resource_version: "1".into(),
            owners,
            is_going: false,
            digest: 0,
            manager: Some(manager.into()),
            kept: Kept::default(),
        }
    }

    #[test]
    fn the_record_is_derived_from_the_dnsendpoint_name() {
        let record = record_of(&key(StandingKind::Endpoint, "ingress-service-web")).expect("a record");
        assert_eq!(record, RecordId::object(RecordKind::Ingress, NamespacedName::new("shop", "service-web")));
        assert_eq!(record.endpoint_name().as_deref(), Some("ingress-service-web"));
        assert_eq!(record_of(&key(StandingKind::Endpoint, "web")), None);
        assert_eq!(record_of(&key(StandingKind::ClusterStatus, "service-web")), None);
    }

    #[test]
    fn ownership_depends_on_the_owner_reference_and_not_the_name() {
        let record = record_of(&key(StandingKind::Endpoint, "service-web")).expect("a record");
        let owner = |group: &str, kind: &str, name: &str| OwnerReference {
            api_version: format!("{group}/v1alpha1"),
            kind: kind.to_owned(),
            name: name.to_owned(),
            ..OwnerReference::default()
        };
        let kubefed = "multiclusterdns.kubefed.io";
        assert!(is_owned(&existing(vec![owner(kubefed, "ServiceDNSRecord", "web")], "hyperfed"), &record));
        assert!(is_owned(&existing(Vec::new(), MANAGER), &record));
        for owner in [
            owner(kubefed, "IngressDNSRecord", "web"),
            owner(kubefed, "ServiceDNSRecord", "other"),
            owner("example.com", "ServiceDNSRecord", "web"),
        ] {
            assert!(!is_owned(&existing(vec![owner.clone()], MANAGER), &record), "{owner:?}");
        }
        assert!(!is_owned(&existing(Vec::new(), "kubectl"), &record));
    }

    #[test]
    fn a_condition_keeps_its_time_until_its_status_changes() {
        let mut before = existing(Vec::new(), MANAGER);
        before.kept.conditions = ["Ready", "Degraded"]
            .map(|kind| StandingCondition {
                kind: kind.into(),
                status: "True".into(),
                reason: "".into(),
                since: Some("2026-01-01T00:00:00Z".into()),
            })
            .into();
        let mut object = json!({"status": {"conditions": [
            {"type": "Ready", "status": "True"}, {"type": "Degraded", "status": "False"},
        ]}});
        set_transition_times(&mut object, Some(&before));
        let conditions = &object["status"]["conditions"];
        assert_eq!(conditions[0]["lastTransitionTime"], "2026-01-01T00:00:00Z");
        let moved = conditions[1]["lastTransitionTime"].as_str().expect("a time");
        assert!(moved.parse::<jiff::Timestamp>().is_ok() && moved.len() == "2026-01-01T00:00:00Z".len(), "{moved}");
    }
}
