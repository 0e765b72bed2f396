//! Findings about Domains and records.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::{
    ClusterName, ClusterSelection, NamespacedName, Object, ObjectKey, Origin, RecordId, ResourceKind,
    check::{Diagnostic, FindingCode, Reason, Severity, mistakes::host_correction},
    steering::{TargetProblem, Terms},
    view::VIEW_ANNOTATION,
};

use super::{
    claims::Claimant,
    compose::Holder,
    compute::{Computed, LeftOut, Refusal, Wanted},
    engine::{Context, Engine},
    record_state::RecordState,
    status::{no_names, no_targets, why_no_targets},
    views::Presence,
};
use crate::{
    adapters::{NameClaim, Names, Workload},
    store::{Lookup, SharedHost},
};

impl Engine {
    /// Returns all findings, sorted.
    pub fn diagnose(&self) -> Vec<Diagnostic> {
        let mut findings = self.zones.findings.clone();
        findings.extend(self.cluster_findings());
        findings.extend(self.placement_findings());
        findings.extend(self.records.values().flat_map(|state| self.findings_of(state, true)));
        findings.extend(self.served_findings(Self::name_findings));
        findings.extend(self.view_findings());
        findings.extend(self.discovery.relevant_findings(&self.model, |host| self.is_outside_domains(host)));
        findings.extend(self.unknown_finding());
        findings.extend(self.left_out_findings());
        findings.extend(self.cluster_set_findings());
        findings.extend(self.policy_findings());
        findings.extend(self.drain_findings());
        findings.extend(self.holds.findings(&self.options.system_namespace, &self.model));
        if self.model.clusters.is_empty() && self.records.is_empty() && self.zones.list.is_empty() {
            findings.push(
                Diagnostic::new(FindingCode::EmptyFederation, "there is no cluster, no Domain and no record")
                    .help("put host objects under host/ and the objects of each member under members/<cluster>/"),
            );
        }

        findings.sort();
        findings.dedup();
        findings
    }

    /// Returns the findings that depend on who has which name.
    fn name_findings(&self) -> Vec<Diagnostic> {
        let mut findings = self.name_server_findings();
        findings.extend(self.conflict_findings());
        findings.extend(self.foreign_findings());
        findings.extend(self.dynamic_findings());
        findings.extend(self.wildcard_findings());
        findings
    }

    /// Returns the findings about a record by itself, optionally with the wildcards that answer in its place.
    pub(super) fn findings_of(&self, state: &RecordState, with_wildcards: bool) -> Vec<Diagnostic> {
        let mut findings = state.findings.to_vec();
        let Some(why) = &state.no_targets else { return findings };
        let key = state.claimant.key();
        let covered = state
            .claims()
            .iter()
            .filter(|_| with_wildcards)
            .filter_map(|claim| Some(format!("; {} answers for {}", self.wildcard_over(&claim.name)?, claim.name)));
        let help = match (state.rules.terms, state.claims().first()) {
            (Terms::Workload, Some(first)) => {
                format!("`mcdns explain {}` shows the reason for each cluster", first.name)
            }
            _ => format!("`mcdns explain` shows the reason for each cluster of {}", key.name),
        };
        let finding =
            Diagnostic::new(Reason::NoUsableTarget, format!("{why}{}", covered.collect::<String>())).help(help);
        let position = findings.iter().position(|one| one.reason == Reason::NoHosts).unwrap_or(findings.len());
        findings.insert(position, finding.at_origin(origin_of(self.record_object(&key))).with_subject(&key));
        findings
    }

    /// Name servers of Domains that are in a zone of ours but have no address there, so that nobody finds the zone.
    fn name_server_findings(&self) -> Vec<Diagnostic> {
        let mut findings = Vec::new();
        let published = self.published();
        for zone in &self.zones.list {
            let Some(domain) = zone.domains.first() else { continue };
            for server in &zone.name_servers {
                let Some(holder) = self.zones.zone_of(&server.name) else { continue };
                let entry = published.compose(holder, &server.name);
                let has_address = entry.is_some_and(|entry| {
                    entry.rrsets.iter().any(|rrset| matches!(rrset.record_type, RecordType::A | RecordType::AAAA))
                });
                if has_address {
                    continue;
                }
                let message = format!("the name server {} of {} has no address", server.name, zone.apex);
                let help = if server.name.is_at_or_below(&zone.apex) {
                    "write the server's IP address there, or set serve.advertise".to_owned()
                } else {
                    // The advertised addresses are those of servers inside the zone itself.
                    format!("give it an address in {}, or write its IP address there", self.zones.list[holder].apex)
                };
                let key = NamespacedName::new(&self.options.system_namespace, &domain.name);
                let finding = Diagnostic::new(FindingCode::ZoneTarget, message)
                    .with_subject(ObjectKey::host(ResourceKind::Domain, &key.namespace, &key.name))
                    .field("nameServer")
                    .help(help);
                findings.push(finding.at_origin(origin_of(self.model.domains.get(&key))));
            }
        }
        findings
    }

    fn placement_findings(&self) -> Vec<Diagnostic> {
        let mut findings = Vec::new();
        for placement in self.model.workloads().filter_map(Workload::placement) {
            for cluster in self.unknown_clusters(placement.clusters) {
                findings.push(
                    Diagnostic::new(Reason::NoSuchCluster, format!("there is no cluster {cluster}"))
                        .at_origin(placement.origin)
                        .with_subject(placement.source.clone())
                        .field("spec.placement.clusters"),
                );
            }
        }
        findings
    }

    /// Clusters that a placement names but the host does not have.
    pub(super) fn unknown_clusters<'a>(
        &'a self,
        clusters: ClusterSelection<'a>,
    ) -> impl Iterator<Item = &'a ClusterName> {
        let named = if let ClusterSelection::Named(names) = clusters { names } else { &[] };
        named.iter().filter(|cluster| !self.clusters.states.contains_key(*cluster))
    }

    /// Names that a record claims but another one has.
    fn conflict_findings(&self) -> Vec<Diagnostic> {
        let mut findings = Vec::new();
        let contested = self.claims.contested();
        for name in &contested {
            for loser in self.claimants(name) {
                if let Some(winner) = self.taken_by(loser, name) {
                    let key = loser.key();
                    let origin = origin_of(self.record_object(&key));
                    findings.push(self.conflict_finding(&key, name, &winner).at_origin(origin).with_subject(&key));
                }
            }
        }
        for (host, shared) in self.model.shared_hosts.iter() {
            let (lead, name) = (&shared.lead, OwnerName::parse_host(host, true).ok());
            let is_partial = shared.members.get(lead).is_some_and(|unused| !unused.is_empty());
            if let Some(name) = name.filter(|name| is_partial && self.owner_of(name).as_ref() == Some(lead)) {
                findings.push(
                    unused_addresses(lead, &name, shared)
                        .at_origin(origin_of(self.record_object(lead)))
                        .with_subject(lead),
                );
            }
        }
        for state in self.records.values() {
            let left_out = |name: &OwnerName| {
                let zone = self.zones.zone_of(name).map(|index| &self.zones.list[index]);
                zone.is_some_and(|zone| zone.refuses(name, false).is_some())
            };
            let reserved =
                |name: &OwnerName| !contested.contains(name) && !left_out(name) && self.published().is_reserved(name);
            for claim in state.claims().iter().filter(|claim| reserved(&claim.name)) {
                let message = format!("{} belongs to static records or the zone itself", claim.name);
                let finding = Diagnostic::new(Reason::NameReserved, message).with_subject(&state.claimant.key());
                let object = self.record_object(&state.claimant.key());
                findings.push(finding.at_origin(origin_of(object)));
            }
        }
        findings
    }

    /// The finding of a record that has lost a name to `holder`.
    fn conflict_finding(&self, key: &RecordId, name: &OwnerName, holder: &str) -> Diagnostic {
        let lost =
            |reason, consequence: &str| Diagnostic::new(reason, format!("{name} belongs to {holder}{consequence}"));
        if self.published().is_reserved(name) {
            let help = "static records and the zone's own names take precedence over records";
            return lost(Reason::NameReserved, "").help(help);
        }
        if self.owner_of(name).is_some_and(|winner| !self.is_present(&winner)) {
            let help = format!("confine that object to its own views with the annotation {VIEW_ANNOTATION}");
            return lost(Reason::NameClaimed, ", which keeps it for its namespace in every view").help(help);
        }
        let older = "the older object takes precedence; use a different DNS name for this one";
        let rules = |key| self.records.get(key).map(|state| state.rules);
        let winner = self.owner_of(name).filter(|_| rules(key).is_some_and(|rules| rules.yields));
        let Some(winner) = &winner else { return lost(Reason::NameClaimed, "").help(older) };
        if let Some(shared) = self.model.shared_host_of(key).filter(|shared| shared.lead == *winner) {
            return unused_addresses(key, name, shared);
        }
        let is_dark = self.addresses_at(winner, name).is_empty() && !self.addresses_at(key, name).is_empty();
        let consequence =
            if is_dark { ", which has no addresses there, so those of this object are not served either" } else { "" };
        lost(Reason::NameClaimed, consequence).help(if rules(winner).is_some_and(|rules| !rules.yields) {
            "a record object takes precedence over a discovered name; delete it, or use another name"
        } else if winner.name.namespace == key.name.namespace {
            "the older object takes precedence; give both the same name, load balancer or TrafficPolicy"
        } else {
            older
        })
    }

    /// Whether a record loses nothing at a name that another record has, because all its addresses are in the answer.
    fn shares(&self, claimant: &Claimant, winner: &Claimant, name: &OwnerName) -> bool {
        let (key, winner) = (claimant.key(), winner.key());
        if let Some(shared) = self.model.shared_host_of(&key).filter(|shared| shared.lead == winner) {
            return shared.members.get(&key).is_some_and(BTreeSet::is_empty);
        }
        self.records.get(&key).is_some_and(|state| state.rules.shares_names)
            && key.name.namespace == winner.name.namespace
            && self.addresses_at(&key, name).is_subset(&self.addresses_at(&winner, name))
    }

    fn addresses_at(&self, key: &RecordId, name: &OwnerName) -> BTreeSet<&[u8]> {
        match self.records.get(key).and_then(|state| state.wanted(name)) {
            Some(Wanted::Addresses(rrsets)) => {
                rrsets.iter().flat_map(|rrset| rrset.data().iter().map(|data| &data[..])).collect()
            }
            _ => BTreeSet::new(),
        }
    }

    /// Every record that claims `name`, as itself or as one of its levels; oldest first.
    pub(super) fn claimants(&self, name: &OwnerName) -> BTreeSet<&Claimant> {
        let mut claimants: BTreeSet<&Claimant> = self.claims.single(name).chain(self.claims.families(name)).collect();
        for global in self.context().globals_above(name) {
            claimants.extend(self.claims.families(&global));
        }
        claimants
    }

    /// Who has a name instead of `claimant`, as text for people; none if `claimant` loses nothing.
    pub(super) fn taken_by(&self, claimant: &Claimant, name: &OwnerName) -> Option<String> {
        let published = self.published();
        if published.is_reserved(name) {
            return Some(Holder::Zone.to_string());
        }
        let winner = published.winner(name)?.claimant().clone();
        (winner != *claimant && self.is_present(&claimant.key()) && !self.shares(claimant, &winner, name))
            .then(|| winner.key().to_string())
    }

    /// Returns the findings about one record by itself, and why it has no targets if that is so.
    pub(super) fn record_findings(
        &self,
        workload: Workload<'_>,
        claim: &NameClaim<'_>,
        computed: &Computed,
    ) -> (Box<[Diagnostic]>, Option<Box<str>>) {
        let locate = |finding: Diagnostic| finding.with_subject(claim.source.clone()).at_origin(claim.origin);
        let about = |reason, message: String| locate(Diagnostic::new(reason, message));
        if let Some(finding) = self.outside_domains(claim, computed) {
            return (Box::new([locate(finding)]), None);
        }
        let refusals = computed.refusals.iter().map(|one| one.finding(self.context(), claim.namespace, computed.terms));
        let too_large = computed
            .too_large
            .iter()
            .map(|(name, one)| one.clone().diagnostic(Reason::RrsetTooLarge, Severity::Error).with_dns_name(name));
        let probes = computed.traffic.iter().flat_map(|traffic| self.probe_findings(traffic));
        let probes = probes.chain(computed.traffic.as_ref().and_then(|traffic| traffic.family_finding()));
        let probes = probes.chain(self.context().unusable_outside_pools(workload));
        let mut findings: Vec<Diagnostic> =
            refusals.chain(too_large).chain(probes).chain(self.name_advice(claim, computed)).map(locate).collect();
        for left_out in &computed.left_out {
            let usual = "use a host name of letters, digits and inner hyphens, at most 253 characters long, that \
                         the zone itself does not use";
            let help = host_correction(&left_out.name).unwrap_or_else(|| usual.to_owned());
            findings.push(locate(left_out.finding(left_out.reason)).help(help));
        }
        for contribution in &computed.chosen.contributions {
            for problem in &contribution.problems {
                let (reason, help) = match problem {
                    TargetProblem::Unresolved(_) => (
                        Reason::Code(FindingCode::HostNameUnresolved),
                        "check the name with your resolver, or give its addresses in a hosts file (--hosts)",
                    ),
                    TargetProblem::Unreachable(_) | TargetProblem::Unreadable(_) => (
                        Reason::UnusableTarget,
                        "the load balancer must show an address or a host name that clients can reach",
                    ),
                };
                let message = format!("target in {}: {problem}", contribution.cluster);
                let (TargetProblem::Unresolved(target)
                | TargetProblem::Unreachable(target)
                | TargetProblem::Unreadable(target)) = problem;
                let finding = about(reason, message).help(help).with_dns_name(target);
                findings.push(at_target_annotation(finding, workload, &contribution.cluster));
            }
        }
        if computed.chosen.all_down && computed.in_force() {
            let message = "every cluster with targets is unready; the last known targets stay in use".to_owned();
            findings.push(about(Reason::AllClustersUnready, message));
        }
        if let Some(why) = no_names(computed) {
            findings.push(
                about(Reason::NoHosts, why.to_owned())
                    .field(claim.names_field)
                    .help("list the host names that the Ingress serves, such as www.example.com"),
            );
        }
        let has_no_targets =
            computed.in_force() && computed.presence == Presence::Present && computed.used_pools().is_empty();
        let why = match computed.terms {
            Terms::RecordObject => has_no_targets.then(|| no_targets(computed).into()),
            // No status has the reasons.
            Terms::Workload => (has_no_targets && !computed.claims.is_empty()).then(|| why_no_targets(computed).into()),
        };
        (findings.into(), why)
    }

    /// Returns the only finding of a discovered host that is in no Domain. Members have many hosts that are not ours.
    fn outside_domains(&self, claim: &NameClaim<'_>, computed: &Computed) -> Option<Diagnostic> {
        let (Names::Hosts([host]), [left_out], true) = (claim.names, &computed.left_out[..], claim.rules.needs_domain)
        else {
            return None;
        };
        self.is_outside_domains(host).then(|| {
            let finding = left_out.finding(Reason::HostOutsideDomains);
            finding.with_severity(Severity::Info).help("create a Domain for its zone if mcdns is to publish it")
        })
    }

    /// Whether a host is valid, and in the zone of no Domain.
    fn is_outside_domains(&self, host: &str) -> bool {
        let zone = OwnerName::parse_host(host, true).map(|name| self.zones.zone_of(&name));
        zone.is_ok_and(|zone| zone.is_none_or(|index| self.zones.list[index].domains.is_empty()))
    }

    /// Warnings about names of a record that are not answered here, or are probably not the intended ones.
    fn name_advice(&self, claim: &NameClaim<'_>, computed: &Computed) -> Vec<Diagnostic> {
        let advice = |name| {
            let finding = self.zones.advice(name)?.with_dns_name(name);
            Some(match computed.wanted.get(name) {
                Some(Wanted::Prefix(_)) if finding.reason == Reason::RepeatedZone => {
                    finding.field("spec.dnsPrefix").help("leave the zone out of dnsPrefix; it is appended")
                }
                _ => finding.field(claim.names_field),
            })
        };
        let mut findings: Vec<Diagnostic> = computed.explicit_names().filter_map(advice).collect();
        if let (Some(template), Some(apex), Some(global)) = (claim.names.template(), &computed.domain, &computed.global)
            && apex.label_count() > 1
            && OwnerName::parse_host(template.service, false).is_ok_and(|name| name.is_at_or_below(apex))
        {
            let finding = Diagnostic::new(Reason::RepeatedZone, format!("the zone {apex} appears twice in {global}"))
                .with_dns_name(global);
            let help = "it replaces only the first label of the names; for a name directly in the zone, use dnsPrefix";
            findings.push(finding.with_severity(Severity::Warning).field(claim.names_field).help(help));
        }
        findings.sort();
        findings.dedup();
        findings
    }
}

impl LeftOut {
    fn finding(&self, reason: Reason) -> Diagnostic {
        Diagnostic::new(reason, self.to_string()).field(self.field).with_dns_name(&self.name)
    }
}

impl Refusal {
    /// The finding for an object in `namespace`.
    pub(super) fn finding(&self, context: Context<'_>, namespace: &str, terms: Terms) -> Diagnostic {
        let finding = |code: FindingCode, field| match terms {
            Terms::RecordObject => Diagnostic::new(code, self.to_string()).field(field),
            Terms::Workload => Diagnostic::new(code, self.to_string()),
        };
        match self {
            Self::DomainMissing { domain_ref, invalid } => {
                let help = if terms == Terms::Workload && invalid.is_none() {
                    let create =
                        if domain_ref.is_empty() { "" } else { ", or create this one in the system namespace" };
                    format!("set sources.discovery.domain to the name of a Domain{create}")
                } else if domain_ref.is_empty() {
                    "specify the name of a Domain".to_owned()
                } else if invalid.is_some() {
                    format!("set `domain` of Domain {domain_ref} to a DNS name such as example.com")
                } else if let Some(intended) = context.zones.intended_domain(domain_ref) {
                    format!("did you mean `{intended}`?")
                } else {
                    format!(
                        "create Domain {domain_ref} in {}, or refer to one that exists",
                        context.options.system_namespace
                    )
                };
                finding(FindingCode::DomainMissing, "spec.domainRef").help(help)
            }
            Self::TtlOutOfRange { .. } => {
                finding(FindingCode::TtlOutOfRange, "spec.recordTTL").help("use 0 to 2147483647 seconds; 0 means 180")
            }
            Self::NamespaceNotAllowed { name, denial } => {
                let finding = Diagnostic::new(FindingCode::NamespaceNotAllowed, self.to_string());
                name.iter().fold(finding.help(denial.help(namespace)), Diagnostic::with_dns_name)
            }
        }
    }
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::DomainMissing { domain_ref, .. } if domain_ref.is_empty() => {
                f.write_str("the record does not reference a Domain")
            }
            Self::DomainMissing { domain_ref, invalid: Some(domain) } => {
                write!(
                    f,
                    "the Domain {domain_ref} is ignored, because its `domain`, `{domain}`, is not a valid zone name"
                )
            }
            Self::DomainMissing { domain_ref, invalid: None } => write!(f, "there is no Domain {domain_ref}"),
            Self::TtlOutOfRange { ttl } => write!(f, "a TTL of {ttl} is not between 0 and 2147483647 seconds"),
            Self::NamespaceNotAllowed { name: Some(name), denial } => {
                write!(f, "the Domain {} does not let this namespace claim {name}{}", denial.apex, denial.because())
            }
            Self::NamespaceNotAllowed { name: None, denial } => {
                write!(f, "the Domain {} does not let this namespace claim names", denial.apex)
            }
        }
    }
}

/// The finding of a member of a shared host that has addresses which the host lacks.
fn unused_addresses(key: &RecordId, name: &OwnerName, shared: &SharedHost) -> Diagnostic {
    let clusters: Vec<&str> = shared.members.get(key).into_iter().flatten().map(|one| &**one).collect();
    let message = format!("{name} is shared, and does not get the addresses of this object in {}", clusters.join(", "));
    Diagnostic::new(Reason::NameClaimed, message).help(format!(
        "the addresses come from the older object in namespace {}; give it the same load balancer and target there",
        shared.namespace
    ))
}

/// Points a finding about a target to the annotation that has the target, if one does.
fn at_target_annotation(finding: Diagnostic, workload: Workload<'_>, cluster: &ClusterName) -> Diagnostic {
    let Lookup::Found(export) = workload.export_in(cluster) else { return finding };
    let Some(key) = &export.target_annotation else { return finding };
    let help = "list addresses or host names that clients can reach, separated by commas";
    match export.forwarding.iter().find_map(|forwarding| forwarding.gateways.first()) {
        Some(gateway) => {
            finding.help(format!("in the annotation {key} of Gateway {gateway} or its ListenerSet, {help}"))
        }
        None => finding.field(format!("metadata.annotations[{key}]")).help(help),
    }
}

/// Where an object was read.
fn origin_of(object: Option<&Arc<Object>>) -> Option<&Origin> {
    object.and_then(|object| object.origin.as_ref())
}
