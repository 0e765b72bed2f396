//! The checks of `mcdns link` before it changes what an agent may report.
//!
//! An agent sends the servers a *report* of its clusters and their addresses. Its *limits* (`--clusters` and
//! `--namespaces`) say which of them the servers accept, so narrower limits can remove addresses from DNS.

use std::collections::BTreeSet;

use anyhow::Result;
use mcdns_control::link::{Host, Installation, LinkOptions, Plan};
use mcdns_crds::site::SiteSpec;
use mcdns_model::{
    Scope,
    check::{OneLine, nearest},
    collections::CollectBTree as _,
    report::{Entry, SiteReport},
    site::{Link, SiteRole},
};

use super::live;
use crate::settings::Settings;

/// Warns about clusters and namespaces in the flags that the agent's host lacks. That is not an error, because they may
/// exist elsewhere: a cluster in Karmada or Argo CD, or a namespace only in a member.
pub(super) async fn unknown_names(host: &Host, agent: &Installation, options: &LinkOptions) -> Result<Vec<String>> {
    let namespaces = if options.namespaces.is_some() { host.namespaces().await? } else { Vec::new() };
    let mut warnings = Vec::new();
    for (kind, listed, known) in
        [("KubeFedCluster", &options.clusters, &agent.clusters), ("namespace", &options.namespaces, &namespaces)]
    {
        for name in listed.iter().flatten().filter(|name| !known.contains(name)) {
            let help = nearest(name, known.iter().map(String::as_str)).map(|one| format!("; did you mean `{one}`?"));
            warnings.push(format!("context {} has no {kind} {name}{}", host.context, help.unwrap_or_default()));
        }
    }
    Ok(warnings)
}

/// Describes the clusters and addresses that a server would lose because the plan narrows the limits of its agents.
pub(super) async fn withdrawals(
    host: &Host,
    server: &Installation,
    plan: &Plan,
    settings: &Settings,
) -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for (name, old) in server.sites.iter().filter(|(_, site)| !site.is_server()) {
        let Some(new) = plan.sites.get(name).map(|site| limits(&site.spec)) else { continue };
        if !is_narrower(&new, &limits(&old.spec)) {
            continue;
        }
        let (_, sites) = Box::pin(live::sites_at(&host.client, &host.namespace, settings)).await?;
        match sites.roster.peers().get(name.as_str()).and_then(|peer| peer.report.as_ref()) {
            Some(report) => problems.extend(
                excluded(report, &new)
                    .iter()
                    .map(|what| format!("the new limits of {name} withdraw {}", OneLine(what))),
            ),
            None if old.has_reported() => {
                problems
                    .push(format!("{} has no report that shows what the new limits of {name} withdraw", server.name));
            }
            None => {}
        }
    }
    Ok(problems)
}

/// Converts the limits in an agent's Site object to a `Link`, against which the items of a report can be checked.
fn limits(spec: &SiteSpec) -> Link {
    let set = |names: &[String]| names.iter().map(|name| name.as_str().into()).collect_btree();
    let clusters = set(&spec.clusters);
    let namespaces = spec.namespaces.as_deref().map(set);
    Link { role: SiteRole::Agent, clusters, namespaces, ..Link::default() }
}

fn is_narrower(new: &Link, old: &Link) -> bool {
    !old.clusters.is_subset(&new.clusters)
        || new.namespaces.as_ref().is_some_and(|new| old.namespaces.as_ref().is_none_or(|old| !old.is_subset(new)))
}

/// Names the clusters and namespaces of the report's items that `link` does not permit.
fn excluded(report: &SiteReport, link: &Link) -> BTreeSet<String> {
    let entries = report.shards.iter().flat_map(|shard| shard.iter());
    let entries = entries.filter(|(key, entry)| entry.violation(key, link).is_some());
    let places = entries.map(|(key, entry)| match (&**entry, &key.scope) {
        (Entry::Cluster(_), _) => format!("the cluster {}", key.name),
        (_, Scope::Member(cluster)) if !link.clusters.contains(cluster) => format!("the cluster {cluster}"),
        _ => format!("its addresses in the namespace {}", key.namespace),
    });
    places.collect_btree()
}
