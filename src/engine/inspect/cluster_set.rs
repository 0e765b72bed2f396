//! Findings and hints about the zone of `sources.clusterSet`, such as `clusterset.local` of Multi-Cluster Services.
//!
//! Clients in each cluster get answers from that cluster's ServiceImports. All other clients get those of the *default
//! cluster*, which the setting names.

use mcdns_dns::OwnerName;
use mcdns_model::{
    ResourceKind, Scope,
    check::{Finding, FindingCode, Reason, shorten},
    command,
    discovery::ClusterSetOptions,
    help,
    member::ClusterPhase,
};

use super::Inspector;

impl Inspector<'_> {
    /// Describes the ServiceImport that defines a name in the default cluster.
    pub(crate) fn import_at(&self, name: &OwnerName) -> Option<String> {
        let cluster = &self.facts.cluster_set()?.cluster;
        let (import, _) = self.layer.context().imported_by_default(name)?;
        Some(format!("ServiceImport {import} in {cluster}"))
    }

    /// Returns hints on how the answer for a name in the cluster set's zone differs between clusters.
    pub(super) fn cluster_set_hints(&self, name: &OwnerName) -> Vec<String> {
        let Some(options) = self.facts.cluster_set().filter(|options| name.is_at_or_below(&options.zone)) else {
            return Vec::new();
        };
        let mut hints = Vec::from_iter(self.cluster_set_fault().map(|fault| fault.message));
        let Some(import) = options.import_of(name) else { return hints };
        let context = self.layer.context();
        let default = &options.cluster;
        let rrsets = |cluster| context.imported(cluster, name).map(|(_, rrsets)| rrsets);
        if rrsets(default).is_none() && self.facts.has_default_imports() {
            hints.push(format!("no ServiceImport {import} gives this name in {default}, whose view is the default"));
        }
        let exporters = self.facts.discovery().imports.get(default, &import).and_then(|one| one.shared.get(name));
        for (exporter, _) in exporters.into_iter().flatten().filter(|(exporter, _)| !exporter.is_empty()) {
            let state = match self.facts.clusters().states.get(exporter).map(|state| state.phase) {
                None => "is not the name of a cluster, so it stays in the answer if it is lost",
                Some(ClusterPhase::Cordoned) => "is cordoned, so it is used only if no other exporter remains",
                Some(phase) if phase.is_withdrawn() => "is down, so it is used only if no working exporter remains",
                Some(_) => continue,
            };
            hints.push(format!("the exporter {} {state}", shorten(exporter)));
        }
        for cluster in self.facts.clusters().states.keys().filter(|cluster| *cluster != default) {
            let answer = match rrsets(cluster) {
                _ if !self.facts.has_read_imports(cluster) => "SERVFAIL, because its ServiceImports have not been read",
                own if own == rrsets(default) => continue,
                Some(_) => "other records, from the ServiceImport there",
                None => "no records",
            };
            hints.push(format!("clients in {cluster} get {answer}"));
        }
        hints
    }

    pub(super) fn cluster_set_findings(&self) -> Vec<Finding> {
        let refused = self.facts.discovery().imports.iter().filter_map(|(cluster, import, records)| {
            let name = records.names.keys().find(|name| self.layer.zones().admit(&import.namespace, name).is_err())?;
            let message = format!("{name} is omitted: a Domain above it does not admit namespace {}", import.namespace);
            let key = ResourceKind::ServiceImport.key(Scope::Member(cluster.clone()), import);
            let help = "allow the namespace in that Domain, or choose a sources.clusterSet.zone outside it";
            Some(Finding::new(FindingCode::NamespaceNotAllowed, message).help(help).with_subject(key))
        });
        refused.chain(self.cluster_set_fault()).collect()
    }

    /// Says why the ServiceImports of the default cluster are not served.
    fn cluster_set_fault(&self) -> Option<Finding> {
        let ClusterSetOptions { zone, cluster } = self.facts.cluster_set()?;
        // The host may not have been read yet.
        if self.facts.clusters().states.is_empty() {
            return None;
        }
        let (reason, field, why, help) = if let Some(domain) = self.domain_of(zone) {
            (Reason::ZoneTaken, "zone", format!("Domain {domain} has the same zone"), "choose another zone".into())
        } else if !self.facts.clusters().states.contains_key(cluster) {
            let why = format!("no cluster is named `{}`", shorten(cluster));
            (Reason::NoSuchCluster, "cluster", why, help!("{} lists the clusters", command!("mcdns clusters")))
        } else if self.facts.has_default_imports() {
            return None;
        } else {
            let why = format!("the ServiceImports of cluster {cluster} have not been read");
            let help = "check that the cluster is reachable and has the MCS CRDs, and that mcdns may list them";
            (Reason::ImportsUnread, "cluster", why, help.into())
        };
        let finding = Finding::new(reason, format!("the default view of {zone} is not served: {why}"));
        Some(finding.field(format!("sources.clusterSet.{field}")).help(help))
    }
}
