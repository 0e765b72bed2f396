//! What `mcdns try` prints: the clusters that it has read, their names, and the next steps.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{OneLine, Reason, Severity},
    discovery::{PUBLISH_LABEL, SYSTEM_NAMESPACE},
    health::ProbeOutcome,
};
use mcdns_runtime::{DnsServer, State};
use mcdns_sources::{
    internal::Contexts,
    kubernetes::{ClusterReport, Handle},
};

use super::DOMAIN;
use crate::{
    commands::daemon::initial_findings,
    output::{Output, Paint, plural, quote},
    settings::Settings,
};

/// The most names that are printed.
const MAX_NAMES: usize = 10;

/// Says for each context what could not be read. Returns the number of clusters whose Services were listed.
pub(super) fn report_clusters(contexts: &Contexts, handle: &Handle, output: Output) -> usize {
    let report = handle.reports().borrow().clone();
    let findings = handle.findings();
    let mut readable = 0;
    for (name, context) in &contexts.members {
        let Some(cluster) = report.members.get(name) else { continue };
        let title =
            if **name == **context { name.to_string() } else { format!("{name} (context {})", OneLine(context)) };
        if cluster.kinds.iter().any(|kind| kind.synced && kind.path.ends_with("/services")) {
            readable += 1;
            output.say(&format!("read {title}"));
        } else {
            let why = OneLine(&describe_failure(cluster)).to_string();
            output.say(&format!("warning: {title} cannot be read, and is tried again: {why}"));
            continue;
        }
        let is_skipped = |reason| matches!(reason, Reason::ResourceNotServed | Reason::ResourceForbidden);
        for finding in findings.iter().filter(|finding| is_skipped(finding.reason)) {
            if finding.key().is_some_and(|key| key.name == *name) {
                output.say(&format!("  {}", OneLine(&finding.message)));
            }
        }
    }
    readable
}

fn describe_failure(cluster: &ClusterReport) -> String {
    let error = cluster.kinds.iter().filter(|kind| !kind.missing).find_map(|kind| kind.error.as_ref());
    let outcome = cluster.health.as_ref().and_then(|health| health.outcome.as_ref());
    match (&cluster.misconfigured, error, outcome) {
        (Some(why), _, _) | (_, None, Some(ProbeOutcome::NotReachable(why))) => why.clone(),
        (_, Some(error), _) => error.message.clone(),
        _ => "it has not answered yet".to_owned(),
    }
}

/// A server that has just started.
pub(super) struct Started<'a> {
    pub(super) state: &'a State,
    pub(super) server: &'a DnsServer,
    pub(super) admin: Option<SocketAddr>,
    pub(super) zone: &'a OwnerName,
    pub(super) contexts: &'a Contexts,
}

impl Started<'_> {
    pub(super) fn print(&self, settings: &Settings, output: Output) {
        // Large clusters have many findings, which the console shows. The user has just written the policy files.
        let mut findings = initial_findings(self.state, settings);
        findings.retain(|finding| finding.place.is_some() && finding.severity != Severity::Info);
        output.findings(&findings);

        let names = self.names();
        let serving = output.paint(Paint::Strong, "serving");
        let listeners = self.server.describe_listeners(settings).join("; ");
        let mut lines = vec![format!("{serving} {} in {} on {listeners}", plural(names.len(), "name"), self.zone)];
        lines.extend(names.iter().take(MAX_NAMES).map(|name| format!("  {name}")));
        if names.len() > MAX_NAMES {
            lines.push(format!("  and {} more", names.len() - MAX_NAMES));
        }
        if names.is_empty() {
            lines.push(
                "  no LoadBalancer Service was found, and no Ingress or route with a host in the zone".to_owned(),
            );
        }
        lines.extend(self.commands_to_try(&names));
        lines.extend(self.installation());
        lines.push("nothing is written to your clusters; Ctrl-C stops the server\n".to_owned());
        if output.print(&lines.join("\n")).is_err() {
            tracing::warn!("standard output is closed");
        }
    }

    /// Returns the hosts and the global names in the zone, the shortest first.
    fn names(&self) -> Vec<OwnerName> {
        let engine = self.state.engine().inspect();
        let claimed = engine.record_ids().flat_map(|record| engine.claimed_names(record));
        let in_zone: BTreeSet<_> = claimed.filter(|name| name == self.zone || name.is_below(self.zone)).collect();
        let mut names = Vec::from_iter(in_zone);
        names.sort_by_key(OwnerName::label_count);
        names
    }

    fn commands_to_try(&self, names: &[OwnerName]) -> Vec<String> {
        let mut plain = names.iter().filter(|name| !name.is_wildcard());
        let examples: Vec<_> = [plain.next(), plain.next_back()].into_iter().flatten().collect();
        let mut lines = vec!["try:".to_owned()];
        if let Some(dns) = self.server.server().addresses().first().map(|address| reachable(*address)) {
            lines.extend(examples.iter().map(|name| format!("  dig @{} -p {} +short {name}", dns.ip(), dns.port())));
        }
        let Some(admin) = self.admin.map(reachable) else { return lines };
        let program = quote(&std::env::args().next().unwrap_or_else(|| "mcdns".to_owned()));
        let flag = format!("--admin {}", quote(&admin.to_string()));
        lines.push(format!("  {program} status {flag}"));
        lines.extend(examples.first().map(|name| format!("  {program} explain {name} {flag}")));
        let first = self.contexts.members.first();
        lines.extend(first.map(|(cluster, _)| format!("  {program} simulate --fail-cluster {cluster} {flag}")));
        lines.push(format!("the console is at http://{admin}/"));
        lines
    }

    /// Returns the commands that install mcdns in the first cluster, and join the others.
    fn installation(&self) -> Vec<String> {
        let [(host, host_context), others @ ..] = &self.contexts.members[..] else { return Vec::new() };
        let host_context = quote(&OneLine(host_context).to_string());
        let mut lines = vec![
            "to install it, build the image (docs/guides/install.md), and run:".to_owned(),
            format!(
                "  helm install mcdns deploy/chart --kube-context {host_context} --namespace {SYSTEM_NAMESPACE} \
                 --create-namespace \\"
            ),
            format!(
                "    --set image.repository=IMAGE,domain.name={DOMAIN},domain.zone={},hostMember.name={host}",
                self.zone
            ),
        ];
        for (name, context) in others {
            let context = quote(&OneLine(context).to_string());
            lines.push(format!("  mcdns join {name} --cluster-context {context} --context {host_context}"));
        }
        lines.push(format!("then label the Services and Ingresses to publish with {PUBLISH_LABEL}=true"));
        lines
    }
}

/// Replaces a wildcard address with that of loopback.
fn reachable(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip(if address.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    address
}
