//! Reports the state of all watches and members once a second, and computes each member's *verdict*: the health status
//! to write to its KubeFedCluster.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    ClusterFact, ClusterName, Inventory, Locality, MemberFacts, ObjectRef, ResourceKind, Unreadable,
    check::{Diagnostic, Reason, Severity},
    health::ProbeOutcome,
};

use super::{Aggregator, Member, discovery};
use crate::kubernetes::{
    ClusterReport, HealthMode, HealthReport, KindReport, Report, WatchError,
    cache::lock,
    error::Server,
    member::{Cluster, WatchState},
    now,
};

/// How long a watch may fail without a finding, in milliseconds. API servers restart, load balancers cut connections,
/// and probes already report unreachable members.
const ERROR_GRACE_MS: i64 = 60_000;

impl Aggregator {
    /// Builds the report, and publishes it if it has changed.
    pub(super) fn publish_report(&mut self) {
        let mut findings = Vec::new();
        let mut host = cluster_report(&self.host, &mut findings);
        let of_kubefed = self.host.watches.iter().zip(&host.kinds).filter(|(one, _)| !one.row.is_discovery());
        findings.extend(of_kubefed.filter_map(|(one, report)| host_finding(one, report, self.host.awaits_traffic)));
        let watches_of = |server: Server| self.host.watches.iter().filter(move |one| one.stats.server == server);
        let fix = "bind a ClusterRole with this permission in the Karmada API server";
        findings.extend(discovery::findings(watches_of(Server::Karmada), true, fix, |kinds| {
            ObjectRef::KarmadaResource(kinds.into())
        }));
        let fix = "upgrade the chart with the same sources";
        findings.extend(discovery::findings(watches_of(Server::Host), !host.is_lost(), fix, |kinds| {
            ObjectRef::HostResource(kinds.into())
        }));
        if !self.options.host_only {
            let secrets = self.common.secrets.report();
            findings.extend(secrets_finding(&secrets));
            host.kinds.push(secrets);
        }
        findings.extend_from_slice(self.inventories.findings());
        findings.extend(self.report_finding());
        let mut report = Report { host, ..Report::default() };
        let owns_health = self.mode().0 == HealthMode::Own;
        let mut changed = Vec::new();
        for (name, member) in &self.members {
            let Some((object, _)) = self.inventories.chosen(name).cloned() else { continue };
            let is_kubefed = member.settings().inventory.is_none();
            let mut of_member = cluster_report(&member.cluster, &mut findings);
            let problems = unreadable(member, &of_member.kinds);
            let about = |reason: Reason, unreadable: &Unreadable| {
                Diagnostic::new(reason, &*unreadable.message).with_subject(&object)
            };
            findings
                .extend(problems.iter().map(|(kind, (reason, why))| about(*reason, why).with_watched(kind.as_str())));
            let unreadable = problems.into_iter().map(|(kind, (_, unreadable))| (kind, unreadable)).collect();
            let is_ready = matches!(member.monitor.outcome(), Some(ProbeOutcome::Ready));
            let fix = if is_kubefed {
                format!("run `mcdns join {name}` again to grant the rights of the enabled sources")
            } else {
                member.settings().advice().to_owned()
            };
            findings.extend(discovery::findings(&member.cluster.watches, is_ready, &fix, |_| (&object).into()));
            // If another controller writes the member's health, the member can be Ready although mcdns cannot reach it.
            // A failing probe then needs a finding of its own.
            let probe_failure = probe_failure(member).filter(|_| !(owns_health && is_kubefed));
            match member.client_error() {
                Some(why) => findings.push(Diagnostic::new(Reason::MemberMisconfigured, why).with_subject(object)),
                None => findings.extend(
                    probe_failure.as_ref().map(|probe_failure| about(Reason::MemberProbeFailing, probe_failure)),
                ),
            }
            // Marks the member's Services and Ingresses as unreadable, so that the statuses of DNS records show that
            // their targets are stale.
            let all = probe_failure
                .map(|why| BTreeMap::from([(ResourceKind::Service, why.clone()), (ResourceKind::Ingress, why)]));
            if let Some(all) = all.filter(|all| member.unreadable.as_ref() != Some(all)) {
                changed.push((Arc::clone(name), all));
            }
            of_member.misconfigured = member.client_error().cloned();
            of_member.health = Some(self.health(member));
            report.members.insert(Arc::clone(name), of_member);
            // The set of unreadable kinds is updated only while the member is ready, and once every kind has been
            // tried.
            if is_ready && member.cluster.is_tried() && member.unreadable.as_ref() != Some(&unreadable) {
                changed.push((Arc::clone(name), unreadable));
            }
        }
        self.report_uncontacted(&mut report);
        for (name, unreadable) in changed {
            if let Some(member) = self.members.get_mut(&name) {
                member.unreadable = Some(unreadable);
            }
            self.update_cluster(&name);
        }
        findings.sort_unstable();
        report.findings = findings.iter().map(|diagnostic| diagnostic.finding.clone()).collect();
        // Stored first, so that a receiver of the report never reads older diagnostics.
        self.diagnostics.send_replace(findings);
        self.report.send_if_modified(|current| {
            let changed = **current != report;
            if changed {
                *current = Arc::new(report);
            }
            changed
        });
    }

    /// Computes the status of a KubeFedCluster from probes and Nodes, if mcdns maintains that status.
    pub(super) fn update_verdict(&mut self, name: &ClusterName) {
        let has_no_status = self.members.get(name).is_some_and(|member| member.settings().inventory.is_some());
        if self.mode().0 != HealthMode::Own || has_no_status {
            return;
        }
        let nodes = self.nodes.get(name).cloned().unwrap_or_default();
        let facts = MemberFacts { observed: true, origin: None, nodes };
        let location = Locality::of_cluster(&ClusterFact::default(), Some(&facts));
        let monitor = self.members.get(name).map(|member| &member.monitor);
        let verdict =
            monitor.and_then(|monitor| monitor.verdict(location.written_region, location.written_availability_zones));
        if verdict.is_some() {
            self.with_verdict.insert(Arc::clone(name));
            self.pending.verdicts.insert(Arc::clone(name), verdict);
        }
    }

    /// Withdraws all verdicts once another controller writes the status of KubeFedClusters. The withdrawal must not
    /// come later than the batch that reports that controller's write, or mcdns would overwrite it.
    pub(super) fn withdraw_verdicts(&mut self) {
        if self.mode().0 != HealthMode::Own {
            let with_verdict = std::mem::take(&mut self.with_verdict);
            self.pending.verdicts.extend(with_verdict.into_iter().map(|name| (name, None)));
        }
    }

    fn health(&self, member: &Member) -> HealthReport {
        let (mode, why) = self.mode();
        let why = match member.settings().inventory {
            None => why,
            Some(Inventory::Karmada) => "Karmada maintains the status of its Clusters".to_owned(),
            Some(Inventory::ArgoCd | Inventory::Flomesh) => {
                "its inventory has no status that mcdns could write".to_owned()
            }
        };
        HealthReport {
            mode,
            why,
            outcome: member.monitor.outcome().cloned(),
            probed: member.probed,
            written_counts: member.written_counts,
        }
    }
}

fn cluster_report(cluster: &Cluster, findings: &mut Vec<Diagnostic>) -> ClusterReport {
    let kinds = cluster.watches.iter().map(|watched| {
        findings.extend(lock(&watched.cache).findings());
        KindReport { needed: watched.install_help.is_some(), ..watched.stats.report() }
    });
    let kinds = kinds.collect();
    ClusterReport { kinds, streaming_lists: cluster.streaming.known(), ..ClusterReport::default() }
}

/// The finding about a watch of the host that needs human attention.
fn host_finding(watched: &WatchState, report: &KindReport, awaits_traffic: bool) -> Option<Diagnostic> {
    let object = ObjectRef::HostResource(report.name.as_str().into());
    if let Some(refusal) = watched.stats.refusal() {
        if awaits_traffic && !watched.read {
            let effect = if watched.is_known() { "ignores them" } else { "does not answer without them" };
            let message = format!("{refusal}; the host has policies or drains, and this server {effect}");
            let help = "let this server list and watch the kind; the chart grants that";
            return Some(Diagnostic::new(Reason::ResourceForbidden, message).help(help).with_subject(object));
        }
        // An installation that never had the permission gets no finding.
        let finding = Diagnostic::new(Reason::ResourceForbidden, format!("{refusal}; the last known state stays"));
        let was_readable = report.synced || report.objects > 0;
        return was_readable.then(|| finding.with_severity(Severity::Warning).with_subject(object));
    }
    if report.missing {
        let help = watched.install_help?;
        let message = "the API server does not have this kind, so none of its objects are known";
        return Some(Diagnostic::new(Reason::ResourceNotServed, message).help(help).with_subject(object));
    }
    let error = report.error.as_ref().filter(|error| error.is_kind_specific() || error.is_persistent())?;
    let waits = if watched.is_known() { "" } else { ", and what depends on it is not written" };
    let message = format!("{}; {}{waits}", error.message, effect_message(report));
    let finding = Diagnostic::new(error.finding_reason(), message);
    // Not being able to read an optional kind only matters while its objects are unknown.
    let optional = watched.install_help.is_none() && watched.is_known();
    let severity = if optional { Severity::Info } else { finding.severity };
    Some(finding.with_severity(severity).with_subject(object))
}

/// Returns a finding if Secrets cannot be watched. They are then polled, so new tokens are noticed later.
fn secrets_finding(report: &KindReport) -> Option<Diagnostic> {
    let error = report.error.as_ref().filter(|error| error.is_kind_specific())?;
    let message = format!("{}; changed tokens of members are noticed later", error.message);
    let finding = Diagnostic::new(error.finding_reason(), message);
    Some(finding.with_severity(Severity::Warning).with_subject(ObjectRef::HostResource(report.name.as_str().into())))
}

/// Returns why the probes of a member fail, if they do.
fn probe_failure(member: &Member) -> Option<Unreadable> {
    member.monitor.outcome().filter(|outcome| **outcome != ProbeOutcome::Ready)?;
    let ready = member.monitor.verdict(None, Vec::new())?.ready;
    let reason = ready.reason.into();
    let message = format!("mcdns cannot read this cluster: {}", member.describe_health(ready));
    Some(Unreadable { reason, message: message.into() })
}

/// Returns the persistent read errors of a member by kind.
fn unreadable(member: &Member, reports: &[KindReport]) -> BTreeMap<ResourceKind, (Reason, Unreadable)> {
    let is_responding = matches!(member.monitor.outcome(), Some(ProbeOutcome::Ready));
    let kinds = member.cluster.watches.iter().zip(reports).filter_map(|(watched, report)| {
        // Transient errors, and those that the condition Ready reports for the whole member, are not repeated for each
        // kind.
        let error = report.error.as_ref().filter(|_| !report.missing && !watched.row.is_discovery())?;
        let message = format!("{} objects cannot be read: {}; {}", report.name, error.message, effect_message(report));
        let unreadable = Unreadable { reason: error.reason.into(), message: message.into() };
        (error.is_kind_specific() || (is_responding && error.is_persistent()))
            .then_some((watched.kind, (error.finding_reason(), unreadable)))
    });
    // Invalid connection settings are reported here only while an older client is still in use. Without a client, the
    // Ready condition reports them.
    let settings = member.misconfigured.as_ref().filter(|_| member.has_client()).map(|why| {
        let message = format!("{why}; until then the connection from before is used");
        let unreadable = Unreadable { reason: "Misconfigured".into(), message: message.into() };
        (ResourceKind::Cluster, (Reason::MemberMisconfigured, unreadable))
    });
    kinds.chain(settings).collect()
}

impl WatchError {
    /// The reason of a finding about this error.
    pub(super) fn finding_reason(&self) -> Reason {
        match self.reason {
            "Forbidden" => Reason::ResourceForbidden,
            "NotFound" => Reason::ResourceNotServed,
            _ => Reason::WatchFailing,
        }
    }

    /// Whether the error is specific to the kind and needs an operator.
    pub(super) fn is_kind_specific(&self) -> bool {
        matches!(self.reason, "Forbidden" | "NotFound" | "Refused" | "Garbage" | "TooLarge")
    }

    /// Whether the error has lasted longer than a restart of an API server.
    pub(super) fn is_persistent(&self) -> bool {
        self.reason != "Gone" && now().0 - self.since.0 >= ERROR_GRACE_MS
    }
}

fn effect_message(report: &KindReport) -> &'static str {
    if report.synced { "the last known state stays" } else { "nothing is known of it yet" }
}
