//! Servers run the default check on the clusters that their own sites cannot check: the host clusters of other servers,
//! where a probe from inside never crosses the load balancers, and the members of agents.

use std::net::SocketAddr;

use mcdns_engine::Engine;
use mcdns_model::{
    ClusterName,
    collections::{SortedMap, SortedSet},
    site::SiteRole,
    traffic::FoundTargets,
};

use crate::roster::Roster;

/// Returns what this site has found in those clusters. There may be hundreds of agents, so a member of one is listed only
/// while some server has a stopped target there.
pub(crate) fn found(roster: &Roster, engine: &Engine) -> SortedMap<ClusterName, FoundTargets> {
    let with_stopped: SortedSet<_> =
        reported(roster).filter(|(_, targets)| has_stopped(targets)).map(|(cluster, _)| cluster).collect();
    let found = engine.facts().cluster_states().filter_map(|(name, state)| {
        let role = roster.peers().get(state.site.as_ref()?)?.link.role;
        let targets = engine.traffic().known_targets(name);
        let is_listed = match role {
            SiteRole::Server => state.fact().is_host,
            SiteRole::Agent => has_stopped(&targets) || with_stopped.contains(&name),
        };
        (is_listed && !targets.is_empty()).then(|| (name.clone(), targets))
    });
    found.collect()
}

/// Returns what the servers have found in each such cluster that has a stopped target. A target accepts connections if it does
/// for any of them.
pub(super) fn believed(roster: &Roster) -> SortedMap<ClusterName, FoundTargets> {
    let mut merged: SortedMap<&ClusterName, SortedMap<SocketAddr, bool>> = SortedMap::new();
    for (cluster, targets) in reported(roster) {
        for (socket, accepts) in targets {
            *merged.entry(cluster).or_default().entry(*socket).or_default() |= accepts;
        }
    }
    let merged = merged.into_iter().map(|(cluster, targets)| (cluster.clone(), Vec::from_iter(targets)));
    merged.filter(|(_, targets)| has_stopped(targets)).collect()
}

/// Returns the findings of the servers whose reports arrive, and those of this site, which a new Pod does not have.
fn reported(roster: &Roster) -> impl Iterator<Item = (&ClusterName, &FoundTargets)> {
    let current = roster.servers().filter(|(_, peer)| peer.is_in_contact() && peer.overdue_since.is_none());
    let own = roster.own_report().and_then(|report| report.site.as_ref());
    current.filter_map(|(_, peer)| peer.header()).chain(own).flat_map(|header| &header.host_targets)
}

fn has_stopped(targets: &FoundTargets) -> bool {
    targets.iter().any(|(_, accepts)| !accepts)
}
