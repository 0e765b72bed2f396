//! Findings and explanations of discovered records.
//!
//! These records have no object and no status, so findings and `explain` are all that tells users about them.

use std::collections::BTreeSet;

use super::{
    claims::Claimant,
    compute::{Computed, Refusal, Wanted},
    engine::Engine,
};
use crate::{
    check::{Diagnostic, Finding, FindingCode, Severity},
    discovery::{PUBLISH_LABEL, SourceKind, WorkloadRef},
    dns::OwnerName,
    model::{ClusterName, NameClaim, Names, ObjectRef, RecordKey},
    steering::Choice,
};

/// The most lines that [`Engine::discovery_hints`] returns about single objects.
const MAX_HINTS: usize = 10;

/// Replaces the reasons in a text that presume the objects and labels of KubeFed.
pub(super) fn reword(text: &str) -> String {
    let reasons = [
        (Choice::Absent, "no enabled source has found it in this cluster"),
        (Choice::NoReadyEndpoint { endpoints: 0 }, "no endpoints"),
        (Choice::NoLoadBalancer, "the object has no usable address"),
    ];
    reasons.iter().fold(text.to_owned(), |text, (choice, reason)| text.replace(&choice.to_string(), reason))
}

/// The name of a record object, or of the workload of a discovered record.
pub(super) fn plain_name(key: &RecordKey) -> &str {
    crate::discovery::split_record_name(&key.name.name).map_or(&key.name.name, |(name, ..)| name)
}

impl Refusal {
    /// Corrects the field and the help of [`Refusal::finding`] for a discovered record.
    pub(super) fn without_record_object(&self, finding: Finding) -> Finding {
        let finding = match self {
            Self::DomainMissing { domain_ref, invalid: None } => {
                let create = if domain_ref.is_empty() { "" } else { ", or create this one in the system namespace" };
                finding.help(format!("set sources.discovery.domain to the name of a Domain{create}"))
            }
            _ => finding,
        };
        Finding { field: None, ..finding }
    }
}

impl Engine {
    /// Returns the discovered workloads that are known only by their DNSEndpoints, because no member was read.
    pub fn unread_workloads(&self) -> impl Iterator<Item = WorkloadRef> {
        self.model.stand_ins().map(|(workload, _)| workload)
    }

    /// Returns the discovered records whose names are in the DNSEndpoint with this name; see
    /// [`WorkloadRef::endpoint_name`]. A workload that may claim no name has no DNSEndpoint.
    pub fn records_in_endpoint(&self, endpoint: &str) -> Vec<RecordKey> {
        let mut records = self.model.records_in_endpoint(endpoint);
        records.retain(|key| self.records.get(key).is_some_and(|state| !state.claims.is_empty()));
        records
    }

    /// Returns the only finding of a discovered host that is in no Domain. Members have many hosts that are not ours.
    pub(super) fn outside_domains(&self, claim: &NameClaim<'_>, computed: &Computed) -> Option<Finding> {
        let (Names::Hosts([host]), [left_out], true) = (claim.names, &computed.left_out[..], claim.is_discovered)
        else {
            return None;
        };
        let zone = self.zones.zone_of(&OwnerName::parse_host(host, true).ok()?);
        zone.is_none_or(|index| self.zones.list[index].domains.is_empty()).then(|| {
            let finding = Finding::new(FindingCode::OutsideZones, left_out.to_string()).field(left_out.field);
            Finding { severity: Severity::Info, ..finding }
                .help("create a Domain for its zone if mcdns is to publish it")
        })
    }

    /// Whether a discovered record loses nothing at a name that another record of its namespace has: all its addresses
    /// are in the answer. Ingresses and routes often divide the paths of one host among them.
    pub(super) fn shares(&self, claimant: &Claimant, winner: &Claimant, name: &OwnerName) -> bool {
        let (key, winner) = (claimant.key(), winner.key());
        key.is_discovered()
            && key.name.namespace == winner.name.namespace
            && self.addresses_at(&key, name).is_subset(&self.addresses_at(&winner, name))
    }

    fn addresses_at(&self, key: &RecordKey, name: &OwnerName) -> BTreeSet<&[u8]> {
        match self.records.get(key).and_then(|state| state.wanted(name)) {
            Some(Wanted::Addresses(rrsets)) => {
                rrsets.iter().flat_map(|rrset| rrset.data().iter().map(|data| &data[..])).collect()
            }
            _ => BTreeSet::new(),
        }
    }

    /// Adds to the finding of a discovered record why another record has its name, and what that costs.
    pub(super) fn describe_conflict(&self, key: &RecordKey, name: &OwnerName, mut finding: Finding) -> Finding {
        let Some(winner) = self.record_at(name) else { return finding };
        if self.addresses_at(&winner, name).is_empty() && !self.addresses_at(key, name).is_empty() {
            finding.message.push_str(", which has no addresses there, so those of this object are not served either");
        }
        finding.help(match (winner.is_discovered(), winner.name.namespace == key.name.namespace) {
            (false, _) => "a record object takes precedence over a discovered name; delete it, or use another name",
            (true, true) => {
                "the older object takes precedence; objects merge only if kind and name are equal in all clusters"
            }
            (true, false) => "the older object takes precedence; use a different DNS name for this one",
        })
    }

    /// Names the objects and sources behind a discovered record in a cluster.
    pub(super) fn exporters(&self, key: &RecordKey, cluster: &ClusterName) -> Option<String> {
        let exports = self.model.discovered.get(key)?.clusters.get(cluster)?.iter().map(|one| {
            let (kind, namespace, name) = (one.key.kind_name(), &one.key.namespace, one.key.plain_name().0);
            format!("{}: {kind} {namespace}/{name}", one.export.source.as_str())
        });
        let mut exports: Vec<String> = exports.collect();
        exports.dedup();
        Some(exports.join("; "))
    }

    /// Returns the workload whose DNSEndpoint stands in for it at a name.
    pub(super) fn stand_in_at(&self, name: &OwnerName) -> Option<WorkloadRef> {
        let (text, mut all) = (name.to_string(), self.model.stand_ins());
        all.find(|(_, entries)| entries.iter().any(|entry| entry.owner == text)).map(|(workload, _)| workload)
    }

    /// For `explain`: what discovery knows about a name, above all why it is not published.
    pub(super) fn discovery_hints(&self, name: &OwnerName) -> Vec<String> {
        let (sources, text) = (&self.discovery.options.sources, name.to_string());
        if sources.is_empty() {
            return Vec::new();
        }
        let winner = self.record_at(name);
        let label = |index| name.labels().nth(index).map(String::from_utf8_lossy).unwrap_or_default();
        let (service, namespace, has_levels) = (label(0), label(1), label(3) == "svc");
        let mentions = self.model.objects_mentioning(&text);
        let is_related = |finding: &Diagnostic| {
            let subject = finding.subject.as_ref().and_then(ObjectRef::name);
            finding.key().is_some_and(|key| mentions.contains(key))
                || has_levels && subject == Some((&namespace, &service))
                || winner.as_ref().is_some_and(|key| subject == Some((&key.name.namespace, plain_name(key))))
        };
        let findings: Vec<Diagnostic> = self.discovery.findings().filter(is_related).collect();
        let show = |one: &Finding| format!("{}: {}", one.object.as_deref().unwrap_or_default(), one.summary());
        let mut hints: Vec<String> = findings.iter().map(|one| show(one)).take(MAX_HINTS).collect();
        if winner.is_some() || self.published().is_reserved(name) || self.endpoints_at(name).is_some() {
            return hints;
        }
        let asks = |key: &RecordKey| match key.discovered() {
            Some((_, Some(host))) => host == text,
            Some((_, None)) => has_levels && plain_name(key) == service && *key.name.namespace == *namespace,
            None => false,
        };
        let refused: Vec<_> = self.records.iter().filter(|(key, _)| asks(key)).collect();
        if !refused.is_empty() {
            hints.extend(refused.iter().flat_map(|(_, state)| &state.findings).map(show).take(MAX_HINTS));
            return hints;
        }
        let silent = mentions.iter().filter(|key| !findings.iter().any(|finding| finding.key() == Some(*key)));
        hints.extend(silent.take(MAX_HINTS).map(|key| format!("{key} mentions {text}, but no source publishes it")));
        let ways: Vec<String> = sources.iter().filter_map(|source| requirement(*source, has_levels)).collect();
        if !ways.is_empty() && self.zones.zone_of(name).is_some() && self.wildcard_over(name).is_none() {
            hints.push(format!("the enabled sources would find this name in: {}", ways.join("; ")));
            let unread = self.clusters.states.iter().filter(|(_, state)| !state.observed).take(MAX_HINTS);
            hints.extend(unread.map(|(cluster, _)| format!("the objects in cluster {cluster} have not been read")));
        }
        hints
    }
}

/// What a source needs in order to publish three-level names, or a host.
fn requirement(source: SourceKind, has_levels: bool) -> Option<String> {
    let labelled = |kind| format!("{kind} with the label {PUBLISH_LABEL}=true");
    let what = match (source, has_levels) {
        (SourceKind::Labels, true) => &labelled("a Service"),
        (SourceKind::Labels, false) => &labelled("an Ingress"),
        (SourceKind::Annotations, false) => "an object with the annotations of external-dns",
        (SourceKind::GatewayRoutes, false) => "a route that a programmed Gateway has accepted",
        (SourceKind::ServiceExports | SourceKind::Flomesh, true) => "a valid ServiceExport",
        (SourceKind::Karmada, _) => "an object that Karmada has placed",
        (SourceKind::Nacos, true) => "a service in Nacos",
        _ => return None,
    };
    Some(format!("{what} ({})", source.as_str()))
}
