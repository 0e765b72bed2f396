//! Reconciles the DNSEndpoints of a discovered workload, or of a record object that only other sites have.
//!
//! These DNSEndpoints are in the system namespace. They have no owner in the host cluster, so Kubernetes does not
//! garbage-collect them, and there is no status to write.
//!
//! While the desired targets are incomplete (`unsettled`), for example because a member is unread, an existing
//! DNSEndpoint is only *amended*: targets of the known clusters are updated, and all others stay.

use std::time::Duration;

use mcdns_crds::{DnsEndpoint, Metadata, Standing, StandingKey, StandingKind};
use mcdns_model::{
    RecordId,
    check::{Finding, Reason},
    site::config::REMOTE_RECORD_LABEL,
};

use super::{
    jobs::{JobResult, Shared, api_path, label},
    rate_limiter::Pace,
    record::{ENDPOINT_KINDS, endpoint_kind, reconcile_endpoint},
};
use crate::{desired::DiscoveredEndpoints, host::ApiError, objects::Object};

/// The delay before checking again whether a missing workload is deleted, or only in a member that is still unread.
const UNTIL_READ: Duration = Duration::from_secs(10);

/// The name of an existing object, if it is the DNSEndpoint of a workload that this installation discovers.
pub(super) fn name_of(key: &StandingKey, system_namespace: &str) -> Option<String> {
    let is_owned = key.kind.is_endpoint() && key.namespace == system_namespace;
    (is_owned && RecordId::is_system_endpoint(&key.name)).then(|| key.name.clone())
}

/// Whether any API group has a DNSEndpoint with this name.
pub(super) fn exists(shared: &Shared, name: &str) -> bool {
    ENDPOINT_KINDS.into_iter().any(|kind| shared.state().cache.existing(&key(shared, kind, name)).is_some())
}

/// Whether someone else's DNSEndpoint already has the name that mcdns would use for another site's record.
pub(super) async fn is_taken(shared: &Shared, key: &StandingKey) -> Result<bool, ApiError> {
    let is_free = RecordId::of_system_endpoint(&key.name).is_none() || {
        let state = shared.state();
        state.cache.existing(key).map_or(state.cache.is_complete(key.kind), Standing::is_ours_without_owner)
    };
    if is_free {
        return Ok(false);
    }
    // An edit or a restore changes the field manager of an object that mcdns created, so check its label instead.
    let object: Object = match shared.host.read(api_path(key), shared.permit().await?).await {
        Err(ApiError::NotFound) => return Ok(false),
        object => object.inspect_err(|error| shared.report(key, error))?,
    };
    Ok(!object.metadata.labels.unwrap_or_default().contains_key(REMOTE_RECORD_LABEL))
}

/// Writes or deletes the DNSEndpoints with this name.
pub(super) async fn reconcile(shared: &Shared, name: &str) -> JobResult {
    if !shared.creates_endpoints() && !exists(shared, name) {
        return clean_up(shared, name, &DiscoveredEndpoints::Unknown).await;
    }
    let desired = shared.desired.discovered(name);
    if desired == DiscoveredEndpoints::TooLarge {
        shared.state().discovered.insert(name.to_owned());
        let message = format!("DNSEndpoint {name} is not written, because it has too many targets for one object");
        shared.warn(shared.lease(), &Finding::new(Reason::WriteRefused, message).help("split the workload's hosts"));
        return JobResult::Done(Duration::ZERO);
    }
    let mut amended = None;
    let is_partial =
        matches!(desired, DiscoveredEndpoints::Unread | DiscoveredEndpoints::Wanted { unsettled: true, .. });
    if is_partial && shared.desired.is_amended(name) {
        for key in ENDPOINT_KINDS.map(|kind| key(shared, kind, name)) {
            let job_result = amend(shared, &key, name, &Metadata::named(&key.namespace, name)).await;
            amended = amended.into_iter().chain(job_result).reduce(JobResult::worse);
        }
    }
    let DiscoveredEndpoints::Wanted { endpoints, unsettled } = &desired else {
        return match amended {
            Some(job_result) => job_result.worse(JobResult::Later(UNTIL_READ)),
            None => clean_up(shared, name, &desired).await,
        };
    };
    shared.state().discovered.insert(name.to_owned());
    let current = || match shared.desired.discovered(name) {
        DiscoveredEndpoints::Wanted { endpoints, unsettled } => Some((endpoints, unsettled)),
        _ => None,
    };
    let mut job_result = amended.unwrap_or(JobResult::Done(Duration::ZERO));
    for endpoint in endpoints {
        job_result = job_result.worse(reconcile_endpoint(shared, endpoint, *unsettled, &current).await);
    }
    job_result
}

/// Amends the existing DNSEndpoint `key`. `name` identifies its records, as `RecordId::system_endpoint_name` does.
/// Returns `None` if mcdns has no such object, or if no entry would remain.
pub(super) async fn amend(shared: &Shared, key: &StandingKey, name: &str, metadata: &Metadata) -> Option<JobResult> {
    try_amend(shared, key, name, metadata).await.unwrap_or_else(|error| {
        shared.report(key, &error);
        Some(JobResult::Failed(error))
    })
}

async fn try_amend(
    shared: &Shared,
    key: &StandingKey,
    name: &str,
    metadata: &Metadata,
) -> Result<Option<JobResult>, ApiError> {
    let is_missing = shared.state().cache.existing(key).is_none();
    if is_missing || is_taken(shared, key).await? {
        return Ok(None);
    }
    shared.rate_limiter.acquire(Pace::Burst).await;
    let published: DnsEndpoint = match shared.host.read(api_path(key), shared.limit()?).await {
        Err(ApiError::NotFound) => return Ok(None),
        object => object?,
    };
    let with_items =
        |items| DnsEndpoint { api_version: published.api_version.clone(), ..DnsEndpoint::new(metadata.clone(), items) };
    let current = || Some((vec![with_items(shared.desired.amend(name, &published)?)], false));
    Ok(match shared.desired.amend(name, &published) {
        None => Some(JobResult::Later(UNTIL_READ)),
        Some(items) if items.is_empty() => None,
        Some(items) => Some(reconcile_endpoint(shared, &with_items(items), false, &current).await),
    })
}

/// Whether the DNSEndpoint may be deleted from an API group that is no longer configured.
pub(super) fn may_leave_group(shared: &Shared, name: &str) -> bool {
    match shared.desired.discovered(name) {
        DiscoveredEndpoints::Wanted { endpoints, .. } if shared.creates_endpoints() => {
            let exists = |kind| shared.state().cache.existing(&key(shared, kind, name)).is_some();
            !endpoints.is_empty() && endpoints.iter().filter_map(endpoint_kind).all(exists)
        }
        other => other == DiscoveredEndpoints::Gone,
    }
}

async fn clean_up(shared: &Shared, name: &str, desired: &DiscoveredEndpoints) -> JobResult {
    // An unread member normally prevents deletion, because it may have the workload. The exception is a workload that
    // this process saw disappear: if an unread member had addresses in the object, it would have been amended instead.
    let was_seen = shared.state().discovered.contains(name);
    let is_gone = *desired == DiscoveredEndpoints::Gone || was_seen && *desired == DiscoveredEndpoints::Unread;
    let mut job_result = JobResult::Done(Duration::ZERO);
    for kind in ENDPOINT_KINDS {
        let key = key(shared, kind, name);
        let existing = shared.state().cache.existing(&key).cloned();
        let is_owned = match &existing {
            Some(_) if RecordId::of_system_endpoint(name).is_some() => match is_taken(shared, &key).await {
                Ok(is_taken) => !is_taken,
                Err(error) => return JobResult::Failed(error),
            },
            other => was_seen || other.as_ref().is_some_and(Standing::is_ours_without_owner),
        };
        let Some(existing) = existing.filter(|one| !one.is_going && is_owned) else {
            shared.state().cache.forget_if_absent(&key);
            continue;
        };
        if !is_gone {
            return JobResult::Later(UNTIL_READ);
        }
        let deleted = async {
            let limit = shared.permit().await?;
            // The workload may have returned during the wait, which queues it again.
            if shared.desired.discovered(name) == *desired {
                shared.host.delete(api_path(&key), &existing.uid, &existing.resource_version, limit).await?;
                shared.state().cache.forget(&key);
                shared.count(kind, "deleted");
                tracing::info!(kind = label(kind), namespace = key.namespace, name, "removed");
                return Ok(JobResult::Done(Duration::ZERO));
            }
            Ok(JobResult::Later(UNTIL_READ))
        };
        match deleted.await {
            Ok(outcome) => job_result = job_result.worse(outcome),
            Err(ApiError::NotFound) => shared.state().cache.forget(&key),
            // After a conflict, the retry has the version that the watch reports.
            Err(error) => {
                shared.report(&key, &error);
                job_result = job_result.worse(JobResult::Failed(error));
            }
        }
    }
    if matches!(job_result, JobResult::Done(_)) {
        shared.state().discovered.remove(name);
    }
    job_result
}

fn key(shared: &Shared, kind: StandingKind, name: &str) -> StandingKey {
    StandingKey { kind, namespace: shared.options.system_namespace.clone(), name: name.to_owned() }
}
