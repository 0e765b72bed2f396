//! Several Ingresses and routes, even of different namespaces, can serve one host name together: a *shared host*. One
//! namespace owns it and supplies the addresses, and one record, the *lead*, asks for the DNS name on behalf of all.
//!
//! This file reports the objects whose addresses are not published at the host name, and the namespaces whose outages
//! do not affect the answer.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, RecordId,
    check::{Finding, Reason, Severity},
    collections::{SortedMap, SortedSet},
};

use super::{Inspector, findings::origin_of};
use crate::{
    layer::has_backends,
    store::{SharedHost, UnusedAddresses},
};

/// The backends of one namespace behind a shared host.
struct NamespaceBackends<'a> {
    /// The first object in the namespace that has backends. Findings are attached to it.
    subject: &'a RecordId,
    /// The clusters in which the namespace has a ready backend.
    ready: SortedSet<&'a ClusterName>,
    has_pods: bool,
}

impl<'a> Inspector<'a> {
    /// Returns the shared hosts whose DNS name is owned by their lead record.
    fn served_shared_hosts(&self) -> impl Iterator<Item = (OwnerName, &'a SharedHost)> {
        self.layer.model().shared_hosts.iter().filter_map(|(host, shared)| {
            let name = OwnerName::parse_host(host, true).ok()?;
            (self.owner_of(&name).as_ref() == Some(&shared.lead)).then_some((name, shared))
        })
    }

    /// Reports the objects that share a host, but have ready addresses that are not published there.
    pub(super) fn unused_address_findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (name, shared) in self.served_shared_hosts() {
            for (key, unused) in shared.members.iter().filter(|(key, _)| self.layer.is_present(key)) {
                let mut by_reason: SortedMap<UnusedAddresses, Vec<&str>> = SortedMap::new();
                for (cluster, why) in unused {
                    by_reason.entry(*why).or_default().push(cluster);
                }
                for (why, clusters) in by_reason {
                    findings.push(self.about(key, unused_addresses(&name, shared, why, &clusters.join(", "))));
                }
            }
        }
        findings
    }

    /// Reports the public objects that have lost their addresses, and still keep private ones out of their hosts.
    pub(super) fn lost_public_address_findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (name, shared) in self.served_shared_hosts() {
            let Some(key) = &shared.lost_public_supplier else { continue };
            let message = format!(
                "this object has lost its public addresses in every cluster, and private ones do not replace them at {name}"
            );
            let finding = Finding::new(Reason::MixedAddresses, message).with_severity(Severity::Warning).help(
                "restore its load balancer; if the host is now internal, delete this object where it has no address",
            );
            findings.push(self.about(key, finding));
        }
        findings
    }

    /// Reports each namespace that has no ready Pod in a cluster that stays in the answer for a shared host, because
    /// another namespace has ready Pods there.
    pub(super) fn hidden_outage_findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (name, shared) in self.served_shared_hosts() {
            let namespaces = self.backends_by_namespace(shared);
            let Some(lead) = self.layer.records().get(&shared.lead) else { continue };
            // If the host has no ready Pod at all, each of its records reports that.
            if namespaces.len() < 2 || lead.no_targets.is_some() {
                continue;
            }
            let used = lead.usage.pools.iter().filter(|pool| pool.is_served()).map(|pool| &pool.id.cluster);
            let used: Vec<_> = used.filter(|cluster| shared.pooled.clusters.contains_key(*cluster)).collect();
            for backends in namespaces.values() {
                let finding = backends.outage(&name, &shared.namespace, &used);
                findings.extend(finding.map(|finding| self.about(backends.subject, finding)));
            }
        }
        findings
    }

    fn backends_by_namespace(&self, shared: &'a SharedHost) -> SortedMap<&'a Arc<str>, NamespaceBackends<'a>> {
        let discovered = &self.facts.model().discovered;
        let mut namespaces = SortedMap::new();
        for (key, member) in shared.members.keys().filter_map(|key| discovered.get_key_value(key)) {
            for export in member.exports().map(|one| &one.export).filter(|export| has_backends(export)) {
                let new = NamespaceBackends { subject: key, ready: SortedSet::new(), has_pods: false };
                let backends = namespaces.entry(&key.name.namespace).or_insert(new);
                backends.has_pods |= export.endpoints.is_some_and(|count| count.total > 0);
                if export.has_ready_backend() {
                    backends.ready.insert(&export.cluster);
                }
            }
        }
        namespaces
    }

    /// Whether a record shares a host that another namespace owns, and its own backends are not down in `cluster`.
    pub(super) fn is_unaffected_guest(&self, key: &RecordId, cluster: &ClusterName) -> bool {
        let is_guest = |shared: &SharedHost| shared.namespace != key.name.namespace && shared.lead != *key;
        let own = || self.facts.model().discovered.get(key)?.in_cluster(cluster);
        self.layer.model().shared_host_of(key).is_some_and(is_guest)
            && own().is_none_or(|own| own.export.has_ready_backend())
    }

    /// Makes a record the subject of a finding.
    pub(super) fn about(&self, key: &RecordId, finding: Finding) -> Finding {
        finding.at_origin(origin_of(self.facts.record_object(key))).with_subject(key)
    }
}

impl NamespaceBackends<'_> {
    /// Describes what is down, given the clusters that are `used` in the answer.
    fn outage(&self, name: &OwnerName, holder: &str, used: &[&ClusterName]) -> Option<Finding> {
        if self.ready.is_empty() {
            let (reason, severity, what) = if self.has_pods {
                (Reason::NoReadyEndpoints, Severity::Error, "no endpoint is ready in any cluster")
            } else {
                (Reason::ScaledToZero, Severity::Warning, "its backends have no Pod in any cluster")
            };
            let message = format!("{what}; {name} now follows the ready Pods of another namespace");
            let finding = Finding::new(reason, message).with_severity(severity);
            return Some(finding.help("check the Pods of its backend Services"));
        }
        let lacking: Vec<&str> = used.iter().filter(|one| !self.ready.contains(*one)).map(|one| &***one).collect();
        if lacking.is_empty() {
            return None;
        }
        let message = format!("{name} leads to {}, where this namespace has no ready Pod", lacking.join(", "));
        let help =
            format!("the host follows the Pods of namespace {holder} first; run Pods there, or use another host");
        Some(Finding::new(Reason::PoolDown, message).with_severity(Severity::Warning).help(help))
    }
}

fn unused_addresses(name: &OwnerName, shared: &SharedHost, why: UnusedAddresses, clusters: &str) -> Finding {
    let message = format!("{name} is shared, and does not get the addresses of this object in {clusters}");
    let finding = Finding::new(Reason::NameClaimed, message);
    match why {
        UnusedAddresses::OfGuest => finding.help(format!(
            "the addresses come from namespace {}; give this object the same load balancer and target there",
            shared.namespace
        )),
        UnusedAddresses::Conflicting => finding.help(
            "the addresses come from an older object; give both the same load balancer and target there, or name both in \
             one TrafficPolicy",
        ),
        UnusedAddresses::Private => private_addresses(name, clusters),
        UnusedAddresses::PrivateBesidePublic => private_addresses(name, clusters).with_severity(Severity::Info).help(
            "it gets the public addresses of the same load balancer; to give internal clients the private ones, use \
             serve.views",
        ),
        UnusedAddresses::Standby => finding
            .with_severity(Severity::Info)
            .help("an older object with the same TrafficPolicy is used there until it is deleted or cannot serve"),
    }
}

fn private_addresses(name: &OwnerName, clusters: &str) -> Finding {
    let message = format!("{name} is public, and does not get the private addresses of this object in {clusters}");
    let help = "a private address never joins a public one; correct the wrong load balancer, or choose each client's \
                addresses with serve.views; a view with `addresses: [private, public]` has both";
    Finding::new(Reason::MixedAddresses, message).with_severity(Severity::Warning).help(help)
}
