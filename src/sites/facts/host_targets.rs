//! Servers run the default check on each other's host clusters, because a probe from inside a cluster never crosses its
//! load balancers.

use std::net::SocketAddr;

use mcdns_engine::Engine;
use mcdns_model::{ClusterName, collections::SortedMap, traffic::FoundTargets};

use crate::roster::Roster;

/// Returns what this site has found in the host clusters of the other servers.
pub(crate) fn found(roster: &Roster, engine: &Engine) -> SortedMap<ClusterName, FoundTargets> {
    let hosts = engine.facts().cluster_states().filter(|(_, state)| {
        state.fact().is_host && roster.servers().any(|(site, _)| state.site.as_ref() == Some(site))
    });
    let found = hosts.map(|(name, _)| (name.clone(), engine.traffic().known_targets(name)));
    found.filter(|(_, targets)| !targets.is_empty()).collect()
}

/// Returns what the servers whose reports arrive have found in each host cluster that has a stopped target. A target accepts
/// connections if it does for any of them.
pub(super) fn believed(roster: &Roster) -> SortedMap<ClusterName, FoundTargets> {
    let current = roster.servers().filter(|(_, peer)| peer.is_in_contact() && peer.overdue_since.is_none());
    let mut merged: SortedMap<&ClusterName, SortedMap<SocketAddr, bool>> = SortedMap::new();
    for (cluster, targets) in current.filter_map(|(_, peer)| peer.header()).flat_map(|header| &header.host_targets) {
        for (socket, accepts) in targets {
            *merged.entry(cluster).or_default().entry(*socket).or_default() |= accepts;
        }
    }
    let with_stopped = merged.into_iter().filter(|(_, targets)| targets.values().any(|accepts| !accepts));
    with_stopped.map(|(cluster, targets)| (cluster.clone(), targets.into_iter().collect())).collect()
}
