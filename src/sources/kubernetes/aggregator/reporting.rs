//! Reports the state of all watches and members, with their findings.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    ClusterName, Inventory, ObjectKey, ObjectRef, Resource, ResourceKind, Unreadable,
    check::{Finding, Help, Reason, Severity},
    collections::SortedMap,
    command, help,
    member::ProbeOutcome,
};
use tokio::sync::watch;

use super::{HealthStatus, Host, MemberInventory, Members, Pending, discovery};
use crate::kubernetes::{
    ClusterReport, HealthReport, KindReport, Report, WatchError,
    cache::lock,
    cluster::{Cluster, WatchState},
    error::Server,
    member::Member,
    member_spec::Route,
    now,
};

/// How long a watch may fail without a finding, in milliseconds. API servers restart, load balancers cut connections,
/// and probes already report unreachable members.
const ERROR_GRACE_MS: i64 = 60_000;
const UNREAD_INVENTORY: &str = "its address and credentials are in an inventory that has not been read since the start";

/// The kinds that cannot be read in a member, each with the reason.
type UnreadableKinds = SortedMap<ResourceKind, Unreadable>;

/// Sends the latest `Report` and findings to their subscribers.
#[derive(Default)]
pub(super) struct Reporter {
    report: watch::Sender<Arc<Report>>,
    diagnostics: watch::Sender<Vec<Finding>>,
    /// The members that the engine has been told cannot be contacted.
    uncontacted: BTreeSet<ClusterName>,
}

/// What a report describes.
#[derive(Clone, Copy)]
pub(super) struct Watched<'a> {
    pub(super) host: &'a Host,
    pub(super) inventory: &'a MemberInventory,
    pub(super) members: &'a Members,
    pub(super) health: &'a HealthStatus,
    /// Whether the first batch has been sent.
    pub(super) has_sent: bool,
}

impl Reporter {
    pub(super) fn reports(&self) -> watch::Receiver<Arc<Report>> {
        self.report.subscribe()
    }

    pub(super) fn diagnostics(&self) -> watch::Receiver<Vec<Finding>> {
        self.diagnostics.subscribe()
    }

    /// Builds the report, and publishes it if it has changed. Returns the members whose unreadable kinds have changed.
    pub(super) fn publish(
        &mut self,
        watched: Watched<'_>,
        pending: &mut Pending,
    ) -> Vec<(ClusterName, UnreadableKinds)> {
        let mut findings = watched.inventory.findings().to_vec();
        let mut report = Report { host: host_report(watched, &mut findings), ..Report::default() };
        let mut changed = Vec::new();
        for (name, member) in watched.members.iter() {
            let Some((entry, _)) = watched.inventory.chosen(name) else { continue };
            let (of_member, unreadable) = member_report(name, entry, member, watched.health, &mut findings);
            report.members.insert(Arc::clone(name), of_member);
            let unreadable = unreadable.filter(|kinds| member.unreadable.as_ref() != Some(kinds));
            changed.extend(unreadable.map(|kinds| (Arc::clone(name), kinds)));
        }
        if watched.has_sent && !watched.inventory.is_host_only() {
            self.add_uncontacted(watched, &mut report, pending);
        }
        findings.sort_unstable();
        report.findings.clone_from(&findings);
        // Stored first, so that a receiver of the report never reads older diagnostics.
        self.diagnostics.send_replace(findings);
        self.report.send_if_modified(|current| {
            let is_changed = **current != report;
            if is_changed {
                *current = Arc::new(report);
            }
            is_changed
        });
        changed
    }

    /// Reports the members that are known only from the state directory. They cannot be contacted, because their
    /// credentials are never saved there.
    fn add_uncontacted(&mut self, watched: Watched<'_>, report: &mut Report, pending: &mut Pending) {
        let inventory = watched.inventory;
        for name in watched.members.retained_names().filter(|name| !inventory.contains(name)) {
            let Some((_, object)) = inventory.chosen(name) else { continue };
            let misconfigured = Some(UNREAD_INVENTORY.to_owned());
            report.members.insert(Arc::clone(name), ClusterReport { misconfigured, ..ClusterReport::default() });
            if let Resource::Cluster(fact) = &object.resource
                && self.uncontacted.insert(Arc::clone(name))
            {
                let message = format!("mcdns cannot read this cluster: {UNREAD_INVENTORY}").into();
                let mut fact = fact.clone();
                fact.unreadable = nothing_readable(Unreadable { reason: "InventoryUnread".into(), message });
                let object = Arc::new(object.with_resource(Resource::Cluster(fact)));
                pending.observations.insert(inventory.cluster_key(name), Some(object));
            }
        }
    }
}

fn host_report(watched: Watched<'_>, findings: &mut Vec<Finding>) -> ClusterReport {
    let Host { cluster, site_report, secrets, .. } = watched.host;
    let mut report = cluster_report(cluster, findings);
    let of_kubefed = cluster.watches.iter().zip(&report.kinds).filter(|(one, _)| !one.row.is_discovery());
    findings.extend(of_kubefed.filter_map(|(one, report)| host_finding(one, report, cluster.awaits_traffic)));
    let watches_of = |server: Server| cluster.watches.iter().filter(move |one| one.stats.server == server);
    let fix = &Help::from("bind a ClusterRole with this permission in the Karmada API server");
    findings.extend(discovery::findings(watches_of(Server::Karmada), true, fix, |kinds| {
        ObjectRef::KarmadaResource(kinds.into())
    }));
    let fix = &Help::from("upgrade the chart with the same sources");
    findings.extend(discovery::findings(watches_of(Server::Host), !report.is_lost(), fix, |kinds| {
        ObjectRef::HostResource(kinds.into())
    }));
    if let Some(secrets) = secrets {
        let secrets = secrets.report();
        findings.extend(secrets_finding(&secrets));
        report.kinds.push(secrets);
    }
    findings.extend(site_report.as_ref().and_then(|watch| watch.finding(watched.inventory.is_host_only())));
    report
}

/// Returns the report of a member, and its unreadable kinds if those are known. `entry` is the object that registers it.
fn member_report(
    name: &ClusterName,
    entry: &ObjectKey,
    member: &Member,
    health: &HealthStatus,
    findings: &mut Vec<Finding>,
) -> (ClusterReport, Option<UnreadableKinds>) {
    let mut report = cluster_report(&member.cluster, findings);
    report.misconfigured = member.client_error().cloned();
    report.health = Some(health_report(member, health));

    let problems = unreadable(member, &report.kinds);
    let is_kubefed = member.settings().is_kubefed();
    let is_joined = is_kubefed && member.settings().route == Route::Direct;
    let about = |reason: Reason, message: &str| {
        let finding = Finding::new(reason, message).with_subject(entry);
        let restored = match reason {
            Reason::ResourceForbidden if is_joined => "rights",
            Reason::MemberMisconfigured if is_joined => "Secret and settings",
            _ => return finding,
        };
        finding.help(help!("run {} again to restore its {restored}", command!("mcdns join {}", name)))
    };
    for (kind, (reason, why)) in &problems {
        findings.push(about(*reason, &why.message).with_watched(kind.as_str()));
    }
    let is_ready = matches!(member.monitor.outcome(), Some(ProbeOutcome::Ready));
    let fix = if is_kubefed {
        help!("run {} again to grant the rights of the enabled sources", command!("mcdns join {}", name))
    } else {
        member.settings().advice()
    };
    findings.extend(discovery::findings(&member.cluster.watches, is_ready, &fix, |_| entry.into()));
    // If another controller writes the member's health, the member can be Ready although mcdns cannot reach it. A
    // failing probe then needs a finding of its own.
    let probe_failure = if health.is_own() && is_kubefed { None } else { probe_failure(member) };
    match member.client_error() {
        Some(why) => findings.push(about(Reason::MemberMisconfigured, why)),
        None => findings.extend(probe_failure.as_ref().map(|why| about(Reason::MemberProbeFailing, &why.message))),
    }
    // The errors of single kinds count only while the member is ready, and once every kind has been tried.
    let unreadable = if is_ready && member.cluster.is_tried() {
        Some(problems.into_iter().map(|(kind, (_, why))| (kind, why)).collect())
    } else {
        probe_failure.map(nothing_readable)
    };
    (report, unreadable)
}

/// Marks a member's Services and Ingresses as unreadable, so that record statuses show that their targets are stale.
fn nothing_readable(why: Unreadable) -> UnreadableKinds {
    [(ResourceKind::Service, why.clone()), (ResourceKind::Ingress, why)].into()
}

fn health_report(member: &Member, health: &HealthStatus) -> HealthReport {
    let (mode, why) = health.mode();
    let why = match member.settings().inventory {
        None => why,
        Some(Inventory::Karmada) => "Karmada maintains the status of its Clusters".to_owned(),
        Some(Inventory::ArgoCd | Inventory::Flomesh) => "its inventory has no status that mcdns could write".to_owned(),
    };
    HealthReport {
        mode,
        why,
        outcome: member.monitor.outcome().cloned(),
        probed: member.probed,
        written_counts: member.status_writes.is_current(),
    }
}

fn cluster_report(cluster: &Cluster, findings: &mut Vec<Finding>) -> ClusterReport {
    let kinds = cluster.watches.iter().map(|watched| {
        findings.extend(lock(&watched.cache).findings());
        KindReport { needed: watched.install_help.is_some(), ..watched.stats.report() }
    });
    let kinds = kinds.collect();
    ClusterReport { kinds, streaming_lists: cluster.streaming.known(), ..ClusterReport::default() }
}

/// The finding about a watch of the host that needs human attention.
fn host_finding(watched: &WatchState, report: &KindReport, awaits_traffic: bool) -> Option<Finding> {
    let object = ObjectRef::HostResource(report.name.as_str().into());
    if let Some(refusal) = watched.stats.refusal() {
        if awaits_traffic && !watched.read {
            let effect = if watched.is_known() { "ignores them" } else { "does not answer without them" };
            let message = format!("{refusal}; the host has policies or drains, and this server {effect}");
            let help = "let this server list and watch the kind; the chart grants that";
            return Some(Finding::new(Reason::ResourceForbidden, message).help(help).with_subject(object));
        }
        // An installation that never had the permission gets no finding.
        let finding = Finding::new(Reason::ResourceForbidden, format!("{refusal}; the last known state stays"));
        let was_readable = report.synced || report.objects > 0;
        return was_readable.then(|| finding.with_severity(Severity::Warning).with_subject(object));
    }
    if report.missing {
        let help = watched.install_help?;
        let message = "the API server does not have this kind, so none of its objects are known";
        return Some(Finding::new(Reason::ResourceNotServed, message).help(help).with_subject(object));
    }
    let error = report.error.as_ref().filter(|error| error.is_kind_specific() || error.is_persistent())?;
    let waits = if watched.is_known() { "" } else { ", and what depends on it is not written" };
    let message = format!("{}; {}{waits}", error.message, effect_message(report));
    let finding = Finding::new(error.finding_reason(), message);
    // Not being able to read an optional kind only matters while its objects are unknown.
    let optional = watched.install_help.is_none() && watched.is_known();
    let severity = if optional { Severity::Info } else { finding.severity };
    Some(finding.with_severity(severity).with_subject(object))
}

/// Returns a finding if Secrets cannot be watched. They are then polled, so new tokens are noticed later.
fn secrets_finding(report: &KindReport) -> Option<Finding> {
    let error = report.error.as_ref().filter(|error| error.is_kind_specific())?;
    let message = format!("{}; changed tokens of members are noticed later", error.message);
    let finding = Finding::new(error.finding_reason(), message);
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
fn unreadable(member: &Member, reports: &[KindReport]) -> SortedMap<ResourceKind, (Reason, Unreadable)> {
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
