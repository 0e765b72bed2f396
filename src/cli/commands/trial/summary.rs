//! What `mcdns try` prints once it serves: the names, commands to look at them, and how to install mcdns.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
};

use mcdns_daemon::initial_findings;
use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{OneLine, Severity},
    collections::StableSort as _,
    discovery::{PUBLISH_LABEL, SYSTEM_NAMESPACE, SourceKind},
};
use mcdns_runtime::{DnsServer, State};

use super::{Clusters, DOMAIN, zones};
use crate::{
    output::{Output, Paint, plural, quote},
    settings::Settings,
};

/// The maximum number of names that are printed.
const MAX_NAMES: usize = 10;
/// The maximum number of other zones that are printed.
const MAX_ZONES: usize = 3;

/// A server that has just started.
pub(super) struct Started<'a> {
    pub(super) state: &'a State,
    pub(super) server: &'a DnsServer,
    pub(super) admin: Option<SocketAddr>,
    pub(super) zone: &'a OwnerName,
    pub(super) clusters: &'a Clusters,
}

impl Started<'_> {
    pub(super) fn print(&self, settings: &Settings, output: Output) {
        // Large clusters have many findings, which are left to the console. Only errors and warnings in files are
        // printed, because the user has just written those policy files.
        let mut findings = initial_findings(self.state, settings);
        findings.retain(|finding| finding.place.is_some() && finding.severity != Severity::Info);
        output.findings(&findings);

        let (names, without_address) = self.names();
        let serving = output.paint(Paint::Strong, "serving");
        let listeners = self.server.describe_listeners(settings).join("; ");
        let mut lines = vec![format!("{serving} {} in {} on {listeners}", plural(names.len(), "name"), self.zone)];
        lines.extend(names.iter().take(MAX_NAMES).map(|name| format!("  {name}")));
        if names.len() > MAX_NAMES {
            lines.push(format!("  and {} more", names.len() - MAX_NAMES));
        }
        if without_address > 0 {
            lines.push(format!("{} without an address; `status` says why", plural(without_address, "name")));
        } else if names.is_empty() {
            lines.push(
                "  no LoadBalancer Service was found, and no Ingress or route with a host in the zone".to_owned(),
            );
        }
        lines.extend(self.other_zones());
        lines.extend(self.commands_to_try(&names));
        if self.admin.is_none() {
            lines.push(format!(
                "the console is off, because {} is in use; choose another port with --admin",
                settings.admin.value
            ));
        }
        lines.extend(self.installation());
        lines.push("nothing is written to your clusters; Ctrl-C stops the server\n".to_owned());
        if output.print(&lines.join("\n")).is_err() {
            tracing::warn!("standard output is closed");
        }
    }

    /// Returns the zone's names that have addresses, the shortest first, and how many have none. Only the host names of
    /// Ingresses and routes, and the global names of Services, count.
    fn names(&self) -> (Vec<OwnerName>, usize) {
        let engine = self.state.engine().inspect();
        let mut claimed = BTreeSet::new();
        let mut answered = BTreeSet::new();
        for record in engine.record_ids() {
            claimed.extend(engine.claimed_names(record).into_iter().filter(|name| self.is_in_zone(name)));
            answered.extend(engine.names_by_zone(record).into_values().flatten());
        }
        let mut names: Vec<_> = claimed.intersection(&answered).cloned().collect();
        names.stable_sort_by_key(OwnerName::label_count);
        let without_address = claimed.len() - names.len();
        (names, without_address)
    }

    fn is_in_zone(&self, name: &OwnerName) -> bool {
        name == self.zone || name.is_below(self.zone)
    }

    /// Lists the zones of the host names that are not served, in case `--zone` is misspelt.
    fn other_zones(&self) -> Option<String> {
        let mut hosts = zones::hosts(self.state.engine());
        hosts.retain(|host| !self.is_in_zone(host));
        let others: Vec<_> = zones::group(hosts).iter().take(MAX_ZONES).map(|(zone, _)| zone.to_string()).collect();
        (!others.is_empty()).then(|| format!("hosts in other zones are not served, such as in {}", others.join(", ")))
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
        let first = self.clusters.first_readable();
        lines.extend(first.map(|(cluster, _)| format!("  {program} simulate --fail-cluster {cluster} {flag}")));
        lines.push(format!("the console is at http://{admin}/"));
        lines
    }

    /// Returns the commands that install mcdns in the first readable cluster, and join the others.
    fn installation(&self) -> Vec<String> {
        let Some((host, host_context)) = self.clusters.first_readable() else { return Vec::new() };
        let host_context = quote(&OneLine(host_context).to_string());
        let sources = [SourceKind::Labels, SourceKind::Annotations].into_iter().chain(self.clusters.route_sources());
        let sources = sources.map(SourceKind::as_str).collect::<Vec<_>>().join(",");
        let zone = self.zone;
        // Without the selector, every Ingress and route would be published, including the internal ones.
        let label = PUBLISH_LABEL.replace('.', r"\.");
        let mut lines = vec![
            "to install it, build the image (docs/guides/install.md), and run:".to_owned(),
            format!(
                "  helm install mcdns deploy/chart --kube-context {host_context} --namespace {SYSTEM_NAMESPACE} \\"
            ),
            format!("    --create-namespace --set image.repository=IMAGE,hostMember.name={host} \\"),
            format!("    --set domain.name={DOMAIN},domain.zone={zone} \\"),
            format!("    --set 'settings.sources.discovery.from={{{sources}}}' \\"),
            format!("    --set-string 'settings.sources.discovery.selector.matchLabels.{label}=true'"),
        ];
        for (name, context) in self.clusters.contexts.members.iter().filter(|(name, _)| name != host) {
            let context = quote(&OneLine(context).to_string());
            lines.push(format!("  mcdns join {name} --cluster-context {context} --context {host_context}"));
        }
        lines.push(format!(
            "then label each Service, Ingress and route that should get names with {PUBLISH_LABEL}=true"
        ));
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
