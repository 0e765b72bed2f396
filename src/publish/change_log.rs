//! Logs the changes that a provider has confirmed.

use mcdns_plan::{Change, Group, RecordSet};

use crate::{Cause, config::ZoneConfig};

/// Logs one line. Users' text is passed as string fields, which both log formats quote and escape.
pub(crate) fn log_change(zone: &ZoneConfig, change: &Change, cause: &Cause) {
    let (before, after) = (change.before().map(|before| &before.group), change.after());
    tracing::info!(
        publisher = zone.publisher.name(),
        zone = %zone.apex,
        name = change.owner().to_string(),
        action = change.verb(),
        old = sets_only_in(before, after),
        new = sets_only_in(after, before),
        cause = cause.to_string(),
        reason = change.reason(),
        "records changed"
    );
}

/// Describes the sets of `group` that `other` lacks.
fn sets_only_in(group: Option<&Group>, other: Option<&Group>) -> String {
    let [sets, others] = [group, other].map(|group| group.map_or_default(Group::sets));
    sets.iter().filter(|set| !others.contains(set)).map(describe).collect::<Vec<_>>().join("; ")
}

/// Formats a record set with all its provider-specific properties, because a change may affect only one of them.
fn describe(set: &RecordSet) -> String {
    let mut words: Vec<_> = set.ttl.iter().map(ToString::to_string).chain([set.record_type.to_string()]).collect();
    words.extend(set.identifier.iter().map(|identifier| format!("[{identifier}]")));
    words.extend(set.values());
    words.extend(set.properties.iter().map(|(name, value)| format!("{name}={value}")));
    words.join(" ")
}
