//! Reconciles the DNSEndpoints and status of a record, and deletes the DNSEndpoints of a record that is gone.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use mcdns_api::{DnsEndpoint, Standing, StandingKey, StandingKind};
use mcdns_model::{NamespacedName, RecordId, RecordKind, Requester, site::config::REMOTE_RECORD_LABEL};
use serde_json::{Value, json};

use super::{
    discovered::{self, amend},
    jobs::{End, Shared, Subject, label, place, resource},
    ledger::Effect,
};
use crate::{
    MANAGER, Notice, RecordObjects, Regarding,
    host::{ApiError, ENDPOINTS, EXTERNAL_DNS_ENDPOINTS, Place},
    time,
};

/// Pause before a record that may only be unknown yet is looked at again.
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

/// The record that a status or a DNSEndpoint belongs to by its name; none if the name does not fit.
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
pub(super) async fn reconcile(shared: &Shared, key: &RecordId) -> (End, bool) {
    // While only other sites have the record, its DNSEndpoint is in the system namespace. A new one precedes a deletion.
    let remote = key.system_endpoint_name();
    let Some(objects) = shared.desired.objects(key) else {
        let end = discovered::reconcile(shared, &remote).await;
        return (end.worse(clean_up(shared, key).await), false);
    };
    let mut end = End::Done(Duration::ZERO);
    let current = || shared.desired.objects(key).map(|objects| (objects.endpoints, objects.unsettled));
    let amended = objects.unsettled.then(|| key.system_endpoint_name()).filter(|name| shared.desired.is_amended(name));
    for endpoint in &objects.endpoints {
        if let Some((name, kind)) = amended.as_ref().zip(endpoint_kind(endpoint))
            && let Some(outcome) = amend(shared, &endpoint_key(kind, key), name, &endpoint.metadata).await
        {
            end = end.worse(outcome);
        }
        end = end.worse(reconcile_endpoint(shared, endpoint, objects.unsettled, &current).await);
        if matches!(&end, End::Failed(error) if error.is_of_the_server() || matches!(error, ApiError::NotHolder)) {
            return (end, false);
        }
    }
    if matches!(end, End::Done(_)) && (objects.endpoints.is_empty() || discovered::exists(shared, &remote)) {
        end = end.worse(discovered::reconcile(shared, &remote).await);
    }
    let wanted = |_: Option<&Standing>| Some(status_object(objects.record.clone()));
    let status = Subject { key: status_key(key), wanted: &wanted, stamp: &stamp_transitions, even_if_equal: false };
    (end, shared.differs(&status))
}

pub(super) fn endpoint_kind(endpoint: &DnsEndpoint) -> Option<StandingKind> {
    let group = endpoint.api_version.split_once('/').map(|(group, _)| group);
    match group {
        Some(group) if group == ENDPOINTS.group => Some(StandingKind::Endpoint),
        Some(group) if group == EXTERNAL_DNS_ENDPOINTS.group => Some(StandingKind::ExternalDnsEndpoint),
        _ => None,
    }
}

/// Reconciles one DNSEndpoint. `current` computes it again in all groups, with whether it is unsettled.
pub(super) async fn reconcile_endpoint(
    shared: &Shared,
    endpoint: &DnsEndpoint,
    unsettled: bool,
    current: &(dyn Fn() -> Option<(Vec<DnsEndpoint>, bool)> + Sync),
) -> End {
    let Some(kind) = endpoint_kind(endpoint) else { return End::Done(Duration::ZERO) };
    let (namespace, name) = (endpoint.metadata.namespace.clone(), endpoint.metadata.name.clone());
    let standing = StandingKey { kind, namespace, name };
    let may_write = |before: Option<&Standing>| {
        shared.creates_endpoints() || before.is_some_and(|one| one.manager.as_deref() == Some(MANAGER))
    };
    if !may_write(shared.state().ledger.standing(&standing)) {
        shared.state().ledger.settle(&standing);
        return End::Done(Duration::ZERO);
    }
    match discovered::is_taken(shared, &standing).await {
        Ok(false) => {}
        Ok(true) => return leave_alone(shared, &standing),
        Err(error) => return End::Failed(error),
    }
    // The object computed for the whole record is used for the first comparison, which is usually the only one.
    let is_fresh = AtomicBool::new(true);
    let wanted = |before: Option<&Standing>| {
        let (object, unsettled) = if is_fresh.swap(false, Ordering::Relaxed) {
            (endpoint_object(endpoint), unsettled)
        } else {
            let (endpoints, unsettled) = current()?;
            (endpoint_object(endpoints.iter().find(|endpoint| endpoint_kind(endpoint) == Some(kind))?), unsettled)
        };
        object
            .filter(|_| may_write(before) && (!unsettled || before.is_none() && !shared.desired.lacks_configuration()))
    };
    let stamp = |object: &mut Value, before: Option<&Standing>| {
        // With a UID, an apply does not recreate a deleted object.
        if let Some(before) = before.filter(|_| !shared.creates_endpoints()) {
            object["metadata"]["uid"] = json!(before.uid);
        }
    };
    let subject = Subject { key: standing, wanted: &wanted, stamp: &stamp, even_if_equal: false };
    let applied = shared.reconcile(&subject).await;
    shared.tell_of_foreign_writes(&subject.key, applied.written.as_ref());
    applied.end
}

fn leave_alone(shared: &Shared, endpoint: &StandingKey) -> End {
    shared.recorder.tell(Notice {
        regarding: shared.regarding(endpoint),
        reason: "NameTaken".to_owned(),
        about: "".into(),
        note: "a record at another site gets no DNSEndpoint here, because this one has its name; rename it".to_owned(),
        is_warning: true,
    });
    shared.state().ledger.settle(endpoint);
    End::Done(Duration::ZERO)
}

/// The list is present even if it is empty: without it, endpoints of another field manager, such as KubeFed, would
/// stay.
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

/// The status object, whose list of clusters is present even if it is empty, for the same reason.
fn status_object(mut record: Value) -> Value {
    if record["status"]["dns"].is_null() {
        record["status"]["dns"] = json!([]);
    }
    record
}

pub(super) async fn reconcile_status(shared: &Shared, key: &RecordId) -> End {
    let Some(objects) = &shared.desired.objects(key) else {
        shared.state().ledger.settle(&status_key(key));
        return End::Done(Duration::ZERO);
    };
    let is_fresh = AtomicBool::new(true);
    let wanted = |_: Option<&Standing>| {
        if is_fresh.swap(false, Ordering::Relaxed) {
            return Some(status_object(objects.record.clone()));
        }
        Some(status_object(shared.desired.objects(key)?.record))
    };
    let subject = Subject { key: status_key(key), wanted: &wanted, stamp: &stamp_transitions, even_if_equal: false };
    let applied = shared.reconcile(&subject).await;
    shared.tell_of_foreign_writes(&subject.key, applied.written.as_ref());
    if let Some((effect, before)) = &applied.written
        && *effect != Effect::None
    {
        tell_of_warnings(shared, &subject.key, objects, before.as_ref());
    }
    applied.end
}

/// Each condition keeps the time of its last transition as long as its status stays.
pub(super) fn stamp_transitions(object: &mut Value, before: Option<&Standing>) {
    let now = time::now();
    keep_transitions(object, before, |_| now.clone());
}

/// The same, with the time of a new status by type of condition.
pub(super) fn keep_transitions(object: &mut Value, before: Option<&Standing>, new: impl Fn(&str) -> String) {
    // An index would add what is not there, and the server may not know it.
    let conditions = object.pointer_mut("/status/conditions").and_then(Value::as_array_mut);
    for condition in conditions.into_iter().flatten() {
        let kept = before.into_iter().flat_map(|standing| &standing.kept.conditions);
        let mut kept = kept.filter(|one| condition["type"] == one.kind.as_str());
        let since = kept.find(|one| condition["status"] == one.status.as_str()).and_then(|one| one.since.as_deref());
        let since = since.map_or_else(|| new(condition["type"].as_str().unwrap_or_default()), str::to_owned);
        condition["lastTransitionTime"] = json!(since);
    }
}

/// Writes Events for conditions that have become bad.
fn tell_of_warnings(shared: &Shared, key: &StandingKey, objects: &RecordObjects, before: Option<&Standing>) {
    let status = |condition: &str| {
        let conditions = objects.record["status"]["conditions"].as_array().into_iter().flatten();
        let mut conditions = conditions.into_iter().filter(|one| one["type"] == condition);
        conditions.next().and_then(|one| one["status"].as_str())
    };
    for warning in &objects.warnings {
        let mut kept = before.into_iter().flat_map(|standing| &standing.kept.conditions);
        let was = kept.find(|one| *one.kind == *warning.condition);
        let is_known = was.is_some_and(|was| {
            Some(was.status.as_str()) == status(&warning.condition) && *was.reason == *warning.reason
        });
        // A new record has no targets until its services have them; only to lose the last one is news.
        let had_targets = was.is_some_and(|was| was.status == "True");
        if is_known || warning.condition == "Ready" && !had_targets {
            continue;
        }
        shared.recorder.tell(Notice {
            regarding: shared.regarding(key),
            reason: warning.reason.to_string(),
            about: "".into(),
            note: format!("{}: {}", warning.condition, warning.message),
            is_warning: true,
        });
    }
}

/// Deletes the DNSEndpoints of a record that is gone.
async fn clean_up(shared: &Shared, key: &RecordId) -> End {
    if !shared.desired.is_complete() {
        // A record that the host has is looked at again once it is known here.
        let is_there = shared.state().ledger.stays(&status_key(key));
        return if is_there { End::Done(Duration::ZERO) } else { End::Later(UNTIL_COMPLETE) };
    }
    let mut end = End::Done(Duration::ZERO);
    for kind in ENDPOINT_KINDS {
        let endpoint = endpoint_key(kind, key);
        let outcome = match orphan(shared, key, &endpoint) {
            Some(standing) => remove(shared, key, &endpoint, standing).await,
            None => Ok(()),
        };
        if let Err(error) = outcome {
            // Who may not delete may still write.
            shared.report(&endpoint, &error);
            end = end.worse(End::Failed(error));
        }
        shared.state().ledger.settle(&endpoint);
    }
    shared.state().ledger.settle(&status_key(key));
    end
}

/// True if the DNSEndpoint was kept for a record whose loss is held, and this process does not know what became of
/// that: it began after the record was gone, without the state directory that knew. Says so to a person.
pub(super) fn is_of_unknown_hold(shared: &Shared, key: &RecordId, endpoint: &StandingKey, standing: &Standing) -> bool {
    if !standing.is_ours_without_owner() || shared.state().held_records.contains(key) {
        return false;
    }
    let StandingKey { namespace, name, .. } = endpoint;
    shared.recorder.tell(Notice {
        regarding: Regarding { uid: Some(standing.uid.clone()), ..shared.regarding(endpoint) },
        reason: "OrphanKept".to_owned(),
        about: "".into(),
        note: format!(
            "{key} was part of a mass deletion, and this replica cannot tell whether that was intended; if it \
             was: kubectl delete {}.{} {name} --namespace {namespace}",
            resource(endpoint.kind).plural,
            resource(endpoint.kind).group,
        ),
        is_warning: true,
    });
    true
}

/// The existing DNSEndpoint if it is orphaned: it is ours, and neither the engine nor the watch, both complete, has its
/// record.
fn orphan(shared: &Shared, key: &RecordId, endpoint: &StandingKey) -> Option<Standing> {
    let state = shared.state();
    let status = status_key(key);
    if !state.ledger.is_complete(endpoint.kind) || !state.ledger.is_complete(status.kind) {
        return None;
    }
    if state.ledger.stays(&status) {
        return None;
    }
    let standing = state.ledger.standing(endpoint).filter(|standing| is_ours(standing, key))?.clone();
    drop(state);
    (!is_of_unknown_hold(shared, key, endpoint, &standing)).then_some(standing)
}

/// Whether a DNSEndpoint is ours, for which the name alone is not enough.
pub(super) fn is_ours(standing: &Standing, key: &RecordId) -> bool {
    let kind = key.kind_name();
    let owned = standing.owners.iter().any(|owner| {
        let group = owner.api_version.split_once('/').map(|(group, _)| group);
        group == Some(ENDPOINTS.group) && owner.kind == kind && *owner.name == *key.name.name
    });
    owned || standing.is_ours_without_owner()
}

async fn remove(
    shared: &Shared,
    key: &RecordId,
    endpoint: &StandingKey,
    mut standing: Standing,
) -> Result<(), ApiError> {
    let status = status_key(key);
    let record = Place::object(resource(status.kind), &status.namespace, &status.name);
    match shared.host.read(record, shared.permit().await?).await {
        Err(ApiError::NotFound) => {}
        Ok(record) if record["metadata"]["deletionTimestamp"].is_string() => {}
        // The record does exist; the engine and the watch will see it soon.
        Ok(_) => return Ok(()),
        Err(error) => return Err(error),
    }
    let limit = shared.permit().await?;
    if shared.desired.objects(key).is_some() {
        return Ok(());
    }
    let mut outcome = shared.host.delete(place(endpoint), &standing.uid, &standing.resource_version, limit).await;
    if matches!(outcome, Err(ApiError::Conflict { .. })) {
        // It has changed since it was seen; decide again by its current state whether it is ours.
        shared.read(endpoint).await?;
        let Some(now) = orphan(shared, key, endpoint) else { return Ok(()) };
        standing = now;
        let limit = shared.permit().await?;
        outcome = shared.host.delete(place(endpoint), &standing.uid, &standing.resource_version, limit).await;
    }
    match outcome {
        Ok(_) => {}
        Err(ApiError::NotFound) => {
            shared.state().ledger.forget(endpoint);
            return Ok(());
        }
        Err(error) => return Err(error),
    }
    shared.count(endpoint.kind, "deleted");
    shared.recorder.tell(Notice {
        regarding: Regarding { uid: Some(standing.uid), ..shared.regarding(endpoint) },
        reason: "OrphanRemoved".to_owned(),
        about: "".into(),
        note: format!("{key} is gone, and its DNSEndpoint with it"),
        is_warning: false,
    });
    shared.state().ledger.forget(endpoint);
    tracing::info!(kind = label(endpoint.kind), namespace = endpoint.namespace, name = endpoint.name, "removed");
    Ok(())
}

#[cfg(test)]
mod tests {
    use mcdns_api::{Kept, OwnerReference, StandingCondition};

    use super::*;

    fn key(kind: StandingKind, name: &str) -> StandingKey {
        StandingKey { kind, namespace: "shop".to_owned(), name: name.to_owned() }
    }

    fn standing(owners: Vec<OwnerReference>, manager: &str) -> Standing {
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
    fn a_dnsendpoint_belongs_to_the_record_that_its_name_says() {
        let record = record_of(&key(StandingKind::Endpoint, "ingress-service-web")).expect("a record");
        assert_eq!(record, RecordId::object(RecordKind::Ingress, NamespacedName::new("shop", "service-web")));
        assert_eq!(record.endpoint_name().as_deref(), Some("ingress-service-web"));
        assert_eq!(record_of(&key(StandingKind::Endpoint, "web")), None);
        assert_eq!(record_of(&key(StandingKind::ClusterStatus, "service-web")), None);
    }

    #[test]
    fn a_dnsendpoint_is_ours_by_its_owner_and_not_by_its_name() {
        let record = record_of(&key(StandingKind::Endpoint, "service-web")).expect("a record");
        let owner = |group: &str, kind: &str, name: &str| OwnerReference {
            api_version: format!("{group}/v1alpha1"),
            kind: kind.to_owned(),
            name: name.to_owned(),
            ..OwnerReference::default()
        };
        let ours = "multiclusterdns.kubefed.io";
        assert!(is_ours(&standing(vec![owner(ours, "ServiceDNSRecord", "web")], "hyperfed"), &record));
        assert!(is_ours(&standing(Vec::new(), MANAGER), &record));
        for owner in [
            owner(ours, "IngressDNSRecord", "web"),
            owner(ours, "ServiceDNSRecord", "other"),
            owner("example.com", "ServiceDNSRecord", "web"),
        ] {
            assert!(!is_ours(&standing(vec![owner.clone()], MANAGER), &record), "{owner:?}");
        }
        assert!(!is_ours(&standing(Vec::new(), "kubectl"), &record));
    }

    #[test]
    fn a_condition_keeps_its_time_until_its_status_changes() {
        let mut before = standing(Vec::new(), MANAGER);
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
        stamp_transitions(&mut object, Some(&before));
        let conditions = &object["status"]["conditions"];
        assert_eq!(conditions[0]["lastTransitionTime"], "2026-01-01T00:00:00Z");
        let moved = conditions[1]["lastTransitionTime"].as_str().expect("a time");
        assert!(moved.parse::<jiff::Timestamp>().is_ok() && moved.len() == "2026-01-01T00:00:00Z".len(), "{moved}");
    }
}
