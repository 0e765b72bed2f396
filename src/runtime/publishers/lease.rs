//! Supplies the publishing leases with this replica's information about linked sites, and reports their problems.
//!
//! A *publishing lease* is a record at a provider that lets only one linked site at a time write a zone there. A site
//! that takes it over must know whether it has the latest *report*, the shared data, of every other site.

use mcdns_dns::OwnerName;
use mcdns_model::{
    Scope,
    check::{Finding, Reason, shorten},
    collections::CollectBTree as _,
    command, help,
    site::{Contact, Link},
};
use mcdns_plan::ManagerId;
use mcdns_publish::lease::{Arbiter, Gap, LeaseStatus, LinkedSite, SiteView, record_name};

use crate::{State, gaps::Action};

/// Collects the site information that the publishing leases need.
pub fn site_view(state: &State) -> SiteView {
    let mut view = without_probes(state);
    view.awaits_probes =
        view.is_linked() && state.engine().traffic().probe_results().any(|(_, result)| result.is_none());
    view
}

/// The part of [`site_view`] whose cost does not grow with the number of names.
pub(super) fn without_probes(state: &State) -> SiteView {
    let roster = &state.sites().roster;
    let mut view = SiteView {
        name: roster.name().clone(),
        is_active: if roster.is_linked() { roster.is_server() } else { state.may(Action::AddTargets) },
        lacks_report: !state.may(Action::AddTargets),
        coordinator: roster.coordinator().filter(|_| roster.is_linked()).cloned(),
        is_coordinator: roster.is_coordinator(),
        ..SiteView::default()
    };
    let Some(own) = roster.own_link() else { return view };
    view.unlinked_epoch = roster.unlinked_epoch();
    view.coordinator_term = roster.highest_term().map_or(0, |(term, _)| term);
    let site = |name: &str, link: &Link, sequence, is_heard| LinkedSite {
        epoch: link.epoch,
        sequence,
        config: state.sites().digests.of(name),
        is_heard,
        ..LinkedSite::default()
    };
    view.sites.insert(view.name.clone(), site(roster.name(), own, state.report_sequence(), true));
    for (name, peer) in roster.peers() {
        let sequence = peer.report.as_ref().map(|report| report.sequence);
        let is_heard = sequence.is_some() && peer.contact == Contact::Heard;
        view.sites.insert(name.clone(), site(name, &peer.link, sequence.unwrap_or_default(), is_heard));
    }
    for name in roster.servers().map(|(name, _)| name).chain(roster.is_server().then(|| roster.name())) {
        view.sites.entry(name.clone()).and_modify(|site| site.is_server = true);
    }
    let member = |scope: &Scope| if let Scope::Member(name) = scope { Some(name.clone()) } else { None };
    for (name, site) in &mut view.sites {
        let report = roster.peers().get(name).map_or(roster.own_report(), |peer| peer.report.as_ref());
        site.skipped = report.map_or_default(|report| report.skipped.clone());
        let scopes = report.iter().flat_map(|report| report.scopes.values());
        let mut versions = scopes.flat_map(|scope| scope.repeated.values());
        site.uses_skipped_version = versions.any(|version| site.has_skipped(*version));
        site.repeated = if name == roster.name() {
            state.report_dates().keys().filter_map(|list| member(&list.scope)).collect_btree()
        } else {
            let scopes = report.iter().flat_map(|report| &report.scopes);
            scopes.filter(|(_, one)| !one.repeated.is_empty()).filter_map(|(scope, _)| member(scope)).collect_btree()
        };
    }
    for (name, cluster) in state.engine().facts().cluster_states() {
        if let Some(site) = view.sites.get_mut(cluster.site.as_ref().unwrap_or(roster.name())) {
            site.clusters.push(name.clone());
        }
    }
    view
}

/// The finding about the lease of a zone, if there is one.
pub(super) fn finding(
    state: &State,
    manager: &ManagerId,
    (publisher, zone, lease): &(String, OwnerName, LeaseStatus),
) -> Option<Finding> {
    if lease.is_excluded {
        let holder = lease.holder.as_ref().map_or("another site".to_owned(), |name| format!("site {}", shorten(name)));
        let (problem, command) = if lease.arbiter == Arbiter::Coordinator && state.sites().roster.is_linked() {
            ("has become the coordinator", command!("mcdns coordinator SITE"))
        } else {
            ("has the lease, which does not admit this site", command!("mcdns link CONTEXT..."))
        };
        let message = format!("{zone} at {publisher}: {holder} {problem}");
        let record = record_name(manager, zone)?;
        let help = help!("run {}; if no other site publishes any longer, delete the record {record} there", command);
        return Some(Finding::new(Reason::LeaseExcluded, message).help(help));
    }
    if let Some(error) = lease.error.as_ref().filter(|_| lease.is_unstored) {
        let message = format!("{zone} at {publisher}: the lease record cannot be read or stored: {error}");
        let help = "correct the provider; without a lease, only failed addresses change whenever a server is silent";
        return Some(Finding::new(Reason::LeaseNotStored, message).help(help));
    }
    if lease.gap == Some(Gap::Link) {
        let message = format!("{zone} at {publisher}: the lease names a newer link than any Site in this host");
        let help = help!(
            "run {} for all sites; if the Site was deleted on purpose, run {}",
            command!("mcdns link CONTEXT..."),
            command!("mcdns unlink SITE --force")
        );
        return Some(Finding::new(Reason::LeaseLinkMissing, message).help(help));
    }
    if lease.gap.is_some() || !lease.behind.is_empty() {
        let sites = shorten(&lease.behind.iter().map(|site| &**site).collect::<Vec<_>>().join(", "));
        let mut help = help!(
            "this ends with the next report; if the site is gone for good, run {}",
            command!("mcdns unlink SITE")
        );
        let problem = match lease.gap {
            Some(Gap::Report | Gap::Link) => "names only lose addresses; the report of a server is missing".to_owned(),
            Some(Gap::Configuration(_)) => {
                help.push_clause("to publish a TrafficPolicy now, edit it here");
                format!("names only lose addresses; the last report of {sites} lacks a published edit")
            }
            Some(Gap::Records) | None => format!("no address of {sites} is added; the last report may be outdated"),
        };
        let message = format!("{zone} at {publisher}: {problem}");
        return Some(Finding::new(Reason::LeaseBehind, message).help(help));
    }
    let coordinator = lease.holder.as_ref().filter(|_| lease.arbiter == Arbiter::Coordinator)?;
    let header = state.sites().roster.peers().get(coordinator)?.header()?;
    (!header.publishers.contains(publisher)).then(|| {
        let message = format!(
            "{zone} at {publisher}: only the coordinator, {coordinator}, may publish, and lacks this publisher"
        );
        Finding::new(Reason::PublisherNotAtCoordinator, message).help("add it to publish.to at the coordinator")
    })
}
