//! Turns problems with links, reports and heartbeats into findings, each with a remedy for the operator.
//!
//! A Site object describes the *link* with each site. A linked site sends the servers a *report* of its clusters and
//! configuration, and renews a Lease there as its *heartbeat*.

use mcdns_model::{
    check::{Cause, Finding, Help, Reason, Severity},
    collections::SortedSet,
    command, help,
    site::Contact,
};

use crate::{Roster, agent_limits, facts::near_limit};

/// Returns the finding for a site that has merged the reports and run the engine the maximum number of times for one
/// input, and still has work left.
pub(crate) fn not_converged(site: &str) -> Finding {
    let message = "merging the reports of linked sites did not settle, so answers may lag behind those reports";
    Finding::new(Reason::SitesUnsettled, message)
        .about(format!("Site {site}"))
        .with_severity(Severity::Warning)
        .help("mcdns continues with the next change; if this finding stays, restart the Pod and report a bug")
}

/// Warns the owner of each object that a site has left out of its report because of a size limit.
pub(crate) fn about_withheld(roster: &Roster) -> Vec<Finding> {
    let peers = roster.peers().iter().filter_map(|(site, peer)| Some((&**site, peer.report.as_ref()?)));
    let own = roster.own_report.iter().map(|report| (&**roster.name(), report));
    let mut findings = Vec::new();
    for (site, report) in own.chain(peers) {
        for object in &report.withheld {
            let message = format!(
                "it does not fit into the report of site {site}, so other sites and host-only servers lack it or use its \
                 last version that did"
            );
            let help = "split it, or reduce the names of its namespace; servers of this release accept larger objects";
            let finding = Finding::new(Reason::NotReported, message).with_severity(Severity::Warning);
            findings.push(finding.with_subject(object).help(help));
        }
    }
    findings
}

/// Returns the findings about each site's link, report, heartbeat and settings.
pub(crate) fn about_links(roster: &Roster) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut add = |site: &str, reason: Reason, severity, text: &str, help: Help| {
        let finding = Finding::new(reason, format!("site {site} {text}")).about(format!("Site {site}"));
        let is_outage = matches!(reason, Reason::SiteSilent | Reason::SiteTokenRejected | Reason::SiteReportMissing);
        let cause = is_outage.then(|| Cause::Site(site.into()));
        findings.push(Finding { cause, ..finding.with_severity(severity).help(help) });
    };
    let own = roster.name();
    let coordinator = roster.coordinator();
    if roster.is_known() && roster.awaits_link() {
        add(
            own,
            Reason::SiteNotLinked,
            Severity::Warning,
            "has site.join and is not linked",
            help!("run {}", command!("mcdns link CONTEXT...")),
        );
    }
    if roster.is_server() && !roster.is_coordinator() && !roster.servers().any(|(name, _)| Some(name) == coordinator) {
        let text = "is linked to no coordinator";
        add(
            own,
            Reason::CoordinatorMissing,
            Severity::Error,
            text,
            help!("run {}", command!("mcdns coordinator SITE")),
        );
    }
    for site in roster.missing_links().map(|(site, _)| site).collect::<SortedSet<_>>() {
        let text = "is linked at another server but not here, so queries for unknown names fail";
        let help = help!(
            "run {} for all sites, or {}",
            command!("mcdns link CONTEXT..."),
            command!("mcdns unlink {} --force", site)
        );
        add(site, Reason::SitesOutdated, Severity::Error, text, help);
    }
    for site in roster.ignored.keys() {
        let help = help!("run {} with the context of this site", command!("mcdns unlink {} --no-copy", site));
        add(site, Reason::SitesOutdated, Severity::Warning, "was unlinked, so its Site here is ignored", help);
    }
    for (site, _) in roster.links().filter(|(_, link)| link.is_deleted) {
        let text = "stays linked, although its Site was deleted from this host";
        let help = help!(
            "apply the Site again, or run {}; to end the link, run {}",
            command!("mcdns link CONTEXT..."),
            command!("mcdns unlink {}", site)
        );
        add(site, Reason::SiteDeleted, Severity::Warning, text, help);
    }
    let check_pods = help!(
        "check its Pods and their logs; if its tokens have expired, run {}; if it is gone for good, run {}",
        command!("mcdns link CONTEXT..."),
        command!("mcdns unlink SITE")
    );
    for (site, _) in roster.unreported().filter(|(_, peer)| !peer.needs_tokens()) {
        let text = "has no report here, so queries for unknown names fail";
        add(site, Reason::SiteReportMissing, Severity::Error, text, check_pods.clone());
    }
    for (site, peer) in roster.peers().iter().filter(|_| roster.is_server()) {
        if let Some(reason) = &peer.refusal {
            let help = help!(
                "run the same release at all sites, and run {} again to make their Sites equal",
                command!("mcdns link CONTEXT...")
            );
            add(site, Reason::SiteReportRefused, Severity::Error, &format!("sent a refused report: {reason}"), help);
        }
        let problem = match peer.contact {
            Contact::Silent(_) => Some("is silent"),
            Contact::Leaderless(_) if peer.refusal.is_none() => Some("has no leader that reports"),
            _ => None,
        };
        if peer.needs_tokens() {
            let text =
                format!("rejects the token of site {own} and sends no reports, so queries for unknown names fail");
            add(
                site,
                Reason::SiteTokenRejected,
                Severity::Error,
                &text,
                help!("run {} for all sites", command!("mcdns link CONTEXT...")),
            );
        } else if let Some(problem) = problem {
            let text = format!("{problem}; its clusters count as unreachable, and its last report stays in force");
            add(site, Reason::SiteSilent, Severity::Warning, &text, check_pods.clone());
        }
        let topics = roster.differences(peer).collect::<Vec<_>>().join(", ");
        if !topics.is_empty() {
            let text = format!("and site {own} have different settings for: {topics}");
            add(
                site,
                Reason::SiteSettingsDiffer,
                Severity::Warning,
                &text,
                "install all servers with the same values".into(),
            );
        }
    }
    for (site, link) in roster.links() {
        let report = roster.peers().get(site).map_or(roster.own_report(), |peer| peer.report.as_ref());
        if let Some(limit) = report.and_then(|report| near_limit(link.role, report)) {
            let text = format!("reports at least 80% of the {limit} that servers accept from it");
            let help = "move some of its clusters to another site; above the limit, its largest objects are left out";
            add(site, Reason::SiteReportLarge, Severity::Warning, &text, help.into());
        }
    }
    findings.extend(roster.peers().iter().filter_map(|(site, peer)| agent_limits::finding(site, peer)));
    findings
}
