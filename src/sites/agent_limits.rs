//! Detects mistakes in the limits of an agent.
//!
//! An agent's Site object lists the clusters and namespaces that it may report, and the agent omits everything else. A
//! server can therefore notice a typo only because a listed name matches nothing in the report.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    check::{Finding, Help, Reason, Severity},
    command, help,
    report::ListState,
    site::{Link, SiteRole},
};

use crate::Peer;

pub(crate) fn remedy() -> Help {
    help!(
        "to change that, repeat {} with --clusters or --namespaces",
        command!("mcdns link CONTEXT... --agent CONTEXT")
    )
}

impl Peer {
    /// The names in an agent's Site that match nothing in its report, such as `namespace shpo`.
    pub fn unmatched_limits(&self) -> Vec<String> {
        let is_known = self.link.role == SiteRole::Agent && self.header().is_some_and(|header| header.is_complete);
        if !is_known {
            return Vec::new();
        }
        let Some(report) = &self.report else { return Vec::new() };
        if report.scopes.values().flat_map(|scope| scope.lists.values()).any(|state| *state == ListState::Unread) {
            return Vec::new();
        }
        let keys = || report.shards.iter().flat_map(|shard| shard.keys());
        let clusters = self.link.clusters.iter().filter(|name| report.clusters().all(|(other, _)| other != *name));
        let namespaces = self.link.namespaces.iter().flatten().filter(|name| keys().all(|key| key.namespace != **name));
        let namespaces = namespaces.map(|name| format!("namespace {name}"));
        clusters.map(|name| format!("cluster {name}")).chain(namespaces).collect()
    }
}

/// Describes what an agent may report.
pub(crate) fn describe(site: &str, link: &Link) -> String {
    let list = |names: &BTreeSet<Arc<str>>| names.iter().map(|name| &**name).collect::<Vec<_>>().join(", ");
    let namespaces = link.namespaces.as_ref().map(|names| format!(" and spec.namespaces [{}]", list(names)));
    let clusters = list(&link.clusters);
    let namespaces = namespaces.unwrap_or_default();
    format!("Site {site} excludes everything outside spec.clusters [{clusters}]{namespaces}")
}

/// Returns the finding about [`Peer::unmatched_limits`], if there are any.
pub(crate) fn finding(site: &str, peer: &Peer) -> Option<Finding> {
    let unmatched = peer.unmatched_limits().join(", ");
    if unmatched.is_empty() {
        return None;
    }
    let message = format!("{}; the agent reports nothing in {unmatched}", describe(site, &peer.link));
    let finding = Finding::new(Reason::OutsideSite, message).about(format!("Site {site}"));
    Some(finding.with_severity(Severity::Warning).help(remedy()))
}
