//! The status of an object whose copy at another site has won.
//!
//! Its status and its DNSEndpoints describe the copy in force, because replicas, host-only servers and external-dns act
//! on them.

use std::sync::Arc;

use mcdns_api::Condition;
use mcdns_engine::RecordCondition;
use mcdns_model::{Object, ObjectKey, RecordId};
use mcdns_runtime::{State, internal::Action};
use serde_json::json;

use crate::{RecordObjects, Warning, desired};

/// The type of the condition.
const SUPERSEDED: &str = "Superseded";

/// Returns the objects of the host that are not in force.
pub(super) fn keys(state: &State) -> impl Iterator<Item = &ObjectKey> {
    let config = &state.sites().config;
    config
        .conflicts()
        .filter(|(key, one)| config.superseded(key).is_some_and(|(_, own)| own == *one))
        .map(|(key, _)| key)
}

/// Returns such an object with its condition.
pub(super) fn condition<'a>(state: &'a State, key: &ObjectKey) -> Option<(&'a Arc<Object>, Condition)> {
    let (object, conflict) = state.sites().config.superseded(key)?;
    let (reason, message) = (conflict.reason(), conflict.to_string());
    let condition = RecordCondition { condition_type: SUPERSEDED, status: true, reason, message };
    Some((object, desired::condition(&condition, object)))
}

/// Adds the condition to the objects of a record, if it has lost.
pub(super) fn mark_record(
    objects: Option<RecordObjects>,
    state: &State,
    record: &RecordId,
    groups: &[String],
) -> Option<RecordObjects> {
    let Some((local, condition)) = record.object_key().and_then(|key| condition(state, &key)) else { return objects };
    let mut objects = match objects {
        Some(objects) => objects,
        // The winner may only be unread.
        None if !state.may(Action::Delete) => return None,
        None => desired::without_names(record, local, groups)?,
    };
    objects.record["status"]["conditions"].as_array_mut()?.push(json!(condition));
    let Condition { reason, message, .. } = condition;
    objects.warnings.push(Warning { condition: SUPERSEDED.into(), reason: reason.into(), message });
    Some(objects)
}
