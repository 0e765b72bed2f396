//! The condition `Ready` of a TrafficPolicy or a Drain: whether the current generation is accepted and in force.
//!
//! Deployment tools wait for it, so it ignores the health of backends, missing targets and the progress of a drain.
//!
//! There is no condition `Stalled`, on which Flux stops waiting. Most refusals end without an edit, when a cluster or a
//! workload of the same rollout appears.

use mcdns_crds::Condition;

/// Derives `Ready` from the object's other conditions. `generation` is that of the stored object, even if an earlier
/// spec is in force.
pub(super) fn ready(conditions: &[Condition], generation: Option<i64>) -> Condition {
    let find = |kind: &str, status: &str| conditions.iter().find(|one| one.kind == kind && one.status == status);
    let obstacles = [
        ("NotAccepted", find("Accepted", "False")),
        ("Superseded", find("Superseded", "True")),
        ("Conflict", find("Conflict", "True")),
        ("NotStarted", find("Drained", "False").filter(|drained| drained.reason == "NotStarted")),
    ];
    let obstacle = obstacles.into_iter().find_map(|(reason, cause)| Some((reason, cause?)));
    let (status, reason, message) = match (obstacle, find("Degraded", "True")) {
        (Some((reason, cause)), _) => ("False", reason, cause.message.clone()),
        (None, Some(degraded)) => ("True", "InForce", format!("the spec is in force; {}", degraded.message)),
        (None, None) => ("True", "InForce", "the spec is in force".to_owned()),
    };
    Condition {
        kind: "Ready".to_owned(),
        status: status.to_owned(),
        reason: reason.to_owned(),
        message,
        observed_generation: generation,
        last_transition_time: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses conditions that are written as `type=status/reason`. Each has its type as its message.
    fn parse(text: &str) -> Vec<Condition> {
        let condition = |word: &str| {
            let parts: Vec<String> = word.split(['=', '/']).map(str::to_owned).collect();
            let [kind, status, reason] = <[String; 3]>::try_from(parts).expect("three parts");
            Condition { message: kind.clone(), kind, status, reason, ..Condition::default() }
        };
        text.split(' ').map(condition).collect()
    }

    #[test]
    fn only_a_spec_that_is_not_in_force_is_unready() {
        for (conditions, expected) in [
            ("Accepted=True/Accepted Conflict=False/NoConflict", "True InForce: the spec is in force"),
            ("Healthy=False/FailedOpen Expressed=False/StaticFallback", "True InForce: the spec is in force"),
            ("Degraded=True/TargetNotFound Healthy=False/NoRecords", "True InForce: the spec is in force; Degraded"),
            ("Drained=False/Paused", "True InForce: the spec is in force"),
            ("Drained=False/Blocked", "True InForce: the spec is in force"),
            ("Drained=True/Drained", "True InForce: the spec is in force"),
            ("Accepted=True/Accepted Drained=False/NotStarted", "False NotStarted: Drained"),
            ("Accepted=False/UnknownCluster Drained=False/NotStarted", "False NotAccepted: Accepted"),
            ("Conflict=True/RecordTaken Degraded=True/TargetNotFound", "False Conflict: Conflict"),
            ("Conflict=True/RecordTaken Superseded=True/NewerCopy", "False Superseded: Superseded"),
            ("Accepted=False/WrongObject Superseded=True/NewerCopy", "False NotAccepted: Accepted"),
        ] {
            let Condition { status, reason, message, .. } = ready(&parse(conditions), Some(1));
            assert_eq!(format!("{status} {reason}: {message}"), expected, "{conditions}");
        }
    }
}
