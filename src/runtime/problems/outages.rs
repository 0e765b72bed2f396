//! Rates the outages of clusters by what they do to traffic, and says how to move that traffic.

use std::cell::LazyCell;

use mcdns_engine::ServedWorkloads;
use mcdns_model::{
    ObjectKey, ResourceKind, Timestamp,
    check::{Cause, Command, FindingCode, Help, Reason, Severity},
    collections::SortedMap,
    command, help,
    member::{ClusterPhase, is_access_failure},
    units::clock_time,
};

use super::Problem;
use crate::{State, plural};

/// An outage is an error once the cluster is withdrawn, and informational once the cluster is cordoned.
pub(super) fn rate(problems: &mut [Problem], state: &State, now: Timestamp) {
    let facts = state.engine().facts();
    let clusters: SortedMap<_, _> = facts.cluster_states().collect();
    let own_key = |name: &str| ObjectKey::host(ResourceKind::Cluster, &facts.options().system_namespace, name);
    let by_key: SortedMap<_, _> = clusters
        .iter()
        .map(|(name, one)| (one.fact().entry_key(name).unwrap_or_else(|| own_key(name)), *name))
        .collect();
    // This visits all records, so it waits for an outage.
    let served = LazyCell::new(|| state.engine().inspect().workloads_of_lost_clusters());
    for Problem { diagnostic, .. } in problems.iter_mut().filter(|one| one.reason.outage_rank().is_some()) {
        if let Some(&name) = diagnostic.key().and_then(|key| by_key.get(key)) {
            diagnostic.cause = Some(Cause::Cluster(name.clone()));
        }
        let Some(Cause::Cluster(name)) = diagnostic.cause.clone() else { continue };
        let Some(cluster) = clusters.get(&name) else { continue };
        let is_unready = diagnostic.code == FindingCode::ClusterUnready;
        let workloads = || served.get(&name).copied().unwrap_or_default();
        // A cordon would take a healthy cluster out of service, and outlast the repair.
        let ready_reason = cluster.conditions.ready.as_ref().and_then(|ready| ready.reason.as_deref());
        let may_be_lost = !ready_reason.is_some_and(is_access_failure);

        let cordon_advice = || cordon_advice(&name, cluster.is_from_file(), workloads());
        match cluster.phase {
            ClusterPhase::Cordoned if diagnostic.reason != Reason::MemberUnread => diagnostic.severity = Severity::Info,
            ClusterPhase::Returning { .. } if is_unready => diagnostic.severity = Severity::Error,
            ClusterPhase::GraceOver | ClusterPhase::CheckFailed if is_unready => {
                diagnostic.severity = Severity::Error;
                if may_be_lost {
                    let cordon = help!("if it will stay down, {}", cordon_advice());
                    diagnostic.help.get_or_insert_default().push_clause(cordon);
                }
            }
            ClusterPhase::InGrace { until } if is_unready && workloads().movable > 0 => {
                let traffic = match workloads().movable {
                    1 => "1 workload still gets traffic".to_owned(),
                    count => format!("{count} workloads still get traffic"),
                };
                let mut help = help!("{traffic} there until {}", clock_time(until, now));
                if let Some(repair) = &diagnostic.help {
                    help.push_clause(repair);
                }
                if may_be_lost {
                    help.push_clause(help!("to move the traffic now, {}", cordon_advice()));
                }
                diagnostic.help = Some(help);
            }
            _ => {}
        }
    }
}

fn cordon_advice(cluster: &str, is_from_file: bool, workloads: ServedWorkloads) -> Help {
    // A cluster from a file has no object in a host cluster that a cordon could change.
    let direct = |command: Command| if is_from_file { command.at_one_server() } else { command };
    let warning = match workloads.stranded {
        0 => String::new(),
        count => format!(
            ", which also removes it from {} whose clients have no other healthy cluster",
            plural(count, "workload")
        ),
    };
    help!(
        "run {}{warning}; once it is repaired, run {}",
        direct(command!("mcdns cordon {}", cluster)),
        direct(command!("mcdns uncordon {}", cluster))
    )
}
