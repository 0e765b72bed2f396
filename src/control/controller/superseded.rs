//! Conditions for configuration objects of which several linked sites have different copies. Only one copy
//! is effective, and the others are *superseded*.
//!
//! The status and DNSEndpoints of a superseded object describe the effective copy, because replicas, host-only servers
//! and external-dns act on them.

use std::sync::Arc;

use mcdns_crds::Condition;
use mcdns_engine::RecordCondition;
use mcdns_model::{Object, ObjectKey, RecordId};
use mcdns_runtime::State;
use serde_json::json;

use crate::{RecordObjects, Warning, desired};

/// The type of the condition.
const SUPERSEDED: &str = "Superseded";

/// Returns the superseded objects of the host.
pub(super) fn keys(state: &State) -> impl Iterator<Item = &ObjectKey> {
    let config = &state.sites().config;
    config
        .conflicts()
        .filter(|(key, one)| config.superseded(key).is_some_and(|(_, own)| own == *one))
        .map(|(key, _)| key)
}

/// Returns a superseded object and its condition.
pub(super) fn condition<'a>(state: &'a State, key: &ObjectKey) -> Option<(&'a Arc<Object>, Condition)> {
    let (object, conflict) = state.sites().config.superseded(key)?;
    let (reason, message) = (conflict.reason(), format!("{conflict}; {}", conflict.remedy()));
    let condition = RecordCondition { condition_type: SUPERSEDED, status: true, reason, message };
    Some((object, desired::condition(&condition, object)))
}

/// If the record is superseded, adds the condition to its desired status, and a warning for an Event.
pub(super) fn mark_record(objects: Option<RecordObjects>, state: &State, record: &RecordId) -> Option<RecordObjects> {
    let Some((_, condition)) = record.object_key().and_then(|key| condition(state, &key)) else { return objects };
    let mut objects = objects?;
    objects.record["status"]["conditions"].as_array_mut()?.push(json!(condition));
    let Condition { reason, message, .. } = condition;
    objects.warnings.push(Warning { condition: SUPERSEDED.into(), reason: reason.into(), message });
    Some(objects)
}
