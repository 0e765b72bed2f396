//! Lets the writer work with outdated CRDs in the host cluster, by omitting the fields that they do not declare.
//!
//! Server-side apply rejects an object if the schema lacks any of its fields. KubeFed's CRDs have no conditions, and
//! older mcdns CRDs lack newer fields. Such fields are omitted, and [`probe`] detects when the CRD is replaced, without
//! needing permission to read CRDs.

use std::{collections::HashMap, time::Duration};

use mcdns_crds::{StandingKey, StandingKind};
use serde::de::IgnoredAny;
use serde_json::Value;
use tokio::time::Instant;

use super::{
    domain,
    jobs::{JobResult, Shared, State, api_path},
};
use crate::host::ApiError;

/// Time between two probes while a CRD is outdated.
pub(super) const PROBE_PERIOD: Duration = Duration::from_secs(10);

/// Undeclared fields by kind and path (`.status.conditions`).
#[derive(Debug, Default)]
pub(super) struct Undeclared {
    fields: HashMap<(StandingKind, String), Refusal>,
    /// Set when a probe finds a replaced CRD, until every object has been queued.
    pub(super) is_replaced: bool,
}

/// The write that showed a field to be undeclared.
#[derive(Debug, Clone)]
struct Refusal {
    key: StandingKey,
    object: Value,
    /// When the field is tried again even if no probe has succeeded.
    until: Instant,
}

impl Undeclared {
    /// Omits a field from all objects of this kind until `until`. Returns true if the field is newly found undeclared.
    pub(super) fn add(&mut self, key: &StandingKey, object: &Value, field: &str, until: Instant) -> bool {
        let refusal = Refusal { key: key.clone(), object: object.clone(), until };
        self.fields.insert((key.kind, field.to_owned()), refusal).is_none()
    }

    /// Removes the fields from an object that is to be applied.
    pub(super) fn leave_out(&self, kind: StandingKind, object: &mut Value, now: Instant) {
        for ((_, field), _) in self.fields.iter().filter(|((of, _), refusal)| *of == kind && now < refusal.until) {
            remove(object, &field.split('.').skip(1).collect::<Vec<_>>());
        }
    }
}

/// Whether something is not written because of an outdated CRD.
pub(super) fn is_outdated(state: &State) -> bool {
    !state.undeclared.fields.is_empty() || state.no_domain_status.is_some()
}

/// Checks whether the CRDs were upgraded. Repeats each refused write as a dry run and, if Domains had no status
/// subresource, tries to read it.
pub(super) async fn probe(shared: &Shared) -> JobResult {
    let refusals = shared.state().undeclared.fields.clone();
    for (field, Refusal { key, object, .. }) in refusals {
        let Ok(limit) = shared.permit().await else { break };
        // The server checks the schema first, so a conflict or a validation error also shows that the field is now
        // declared. If the object is gone, assume the same; the next real write will test it.
        if let Ok(_) | Err(ApiError::NotFound | ApiError::Conflict { .. } | ApiError::Invalid { .. }) =
            shared.host.dry_run(api_path(&key), &object, limit).await
        {
            let undeclared = &mut shared.state().undeclared;
            undeclared.fields.remove(&field);
            undeclared.is_replaced = true;
        }
    }
    let domain = {
        let state = shared.state();
        let mut keys = state.domains.keys().map(domain::annotation_key);
        state.no_domain_status.and_then(|_| keys.find(|key| state.cache.existing(key).is_some()))
    };
    if let Some(key) = domain
        && let Ok(limit) = shared.permit().await
        && shared.host.read::<IgnoredAny>(api_path(&key).sub("status"), limit).await.is_ok()
    {
        let mut state = shared.state();
        state.no_domain_status = None;
        state.undeclared.is_replaced = true;
    }
    JobResult::Done(Duration::ZERO)
}

/// Removes the field at this path, descending into all list items.
fn remove(value: &mut Value, path: &[&str]) {
    match (value, path) {
        (Value::Array(items), _) => items.iter_mut().for_each(|item| remove(item, path)),
        (Value::Object(map), [last]) => {
            map.remove(*last);
        }
        (Value::Object(map), [first, rest @ ..]) => {
            if let Some(value) = map.get_mut(*first) {
                remove(value, rest);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_field_is_left_out_of_its_kind_for_a_while() {
        let (now, mut undeclared) = (Instant::now(), Undeclared::default());
        let until = now + Duration::from_mins(30);
        let key = StandingKey { kind: StandingKind::Endpoint, namespace: "shop".into(), name: "web".into() };
        let full = json!({"spec": {"endpoints": [{"dnsName": "a", "labels": {}}, {"dnsName": "b"}]}});
        assert!(undeclared.add(&key, &full, ".spec.endpoints.labels", until));
        assert!(!undeclared.add(&key, &full, ".spec.endpoints.labels", until));
        let pruned = |kind, now| {
            let mut object = full.clone();
            undeclared.leave_out(kind, &mut object, now);
            object
        };
        let short = json!({"spec": {"endpoints": [{"dnsName": "a"}, {"dnsName": "b"}]}});
        assert_eq!(pruned(StandingKind::Endpoint, now), short);
        assert_eq!(pruned(StandingKind::ExternalDnsEndpoint, now), full);
        assert_eq!(pruned(StandingKind::Endpoint, until), full);
    }
}
