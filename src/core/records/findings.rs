//! Findings about clusters, Domains and records.

use std::{collections::BTreeSet, sync::Arc};

use super::{
    claims::Claimant,
    clusters::ClusterState,
    compose::Holder,
    compute::{Computed, Refusal, Wanted},
    discovered::reword,
    engine::{Context, Engine},
    record_state::RecordState,
    status::{no_names, no_targets, why_no_targets},
};
use crate::{
    check::{Diagnostic, Finding, FindingCode, Severity, mistakes::host_correction},
    dns::{OwnerName, RecordType},
    health::Health,
    model::{
        ClusterName, ClusterSelection, Kind, Locality, NameClaim, NamespacedName, Object, ObjectKey, Origin, RecordKey,
        Workload,
    },
    steering::TargetProblem,
};

impl Engine {
    /// All findings, sorted.
    pub fn findings(&self) -> Vec<Finding> {
        self.diagnostics().into_iter().map(Finding::from).collect()
    }

    /// All findings with their subjects, sorted.
    pub fn diagnostics(&self) -> Vec<Diagnostic> {
        let mut findings = self.zones.findings.clone();
        findings.extend(self.cluster_findings());
        findings.extend(self.placement_findings());
        findings.extend(self.records.values().flat_map(|state| self.findings_of(state)));
        findings.extend(self.name_server_findings());
        findings.extend(self.conflict_findings());
        findings.extend(self.foreign_findings());
        findings.extend(self.dynamic_findings());
        findings.extend(self.discovery.findings());
        findings.extend(self.wildcard_findings());
        findings.extend(self.cluster_set_findings());
        findings.extend(self.policy_findings());
        findings.extend(self.drain_findings());
        findings.extend(self.holds.findings(&self.options.system_namespace, &self.model));
        if self.model.clusters.is_empty() && self.records.is_empty() && self.zones.list.is_empty() {
            findings.push(
                Finding::new(FindingCode::EmptyFederation, "there is no KubeFedCluster, no Domain and no record")
                    .help("put host objects under host/ and the objects of each member under members/<cluster>/")
                    .into(),
            );
        }
        findings.retain_mut(|finding| self.adapt_to_inventory(finding));
        findings.sort();
        findings.dedup();
        findings
    }

    /// What is wrong with a record by itself. Whose wildcard answers for a name without targets follows from others, which
    /// come and go.
    fn findings_of(&self, state: &RecordState) -> Vec<Diagnostic> {
        let mut findings = state.findings.clone();
        for finding in findings.iter_mut().filter(|finding| finding.code == FindingCode::NoTargets) {
            let covered = state.claims().iter().filter_map(|claim| {
                let wildcard = self.wildcard_over(&claim.name)?;
                Some(format!("; {wildcard} answers for {}", claim.name))
            });
            finding.message.extend(covered);
        }
        let subject = || Some(state.claimant.key().object_key().into());
        findings.into_iter().map(|finding| Diagnostic { finding, subject: subject() }).collect()
    }

    fn cluster_findings(&self) -> Vec<Diagnostic> {
        let mut findings = Vec::new();
        for cluster in self.model.inventory() {
            if *cluster.namespace != *self.options.system_namespace {
                let message = "a KubeFedCluster outside the system namespace is ignored";
                findings.push(
                    Finding::new(FindingCode::Misplaced, message)
                        .at_origin(cluster.object.origin.as_ref())
                        .with_subject(cluster.source)
                        .help(format!("move it to {}", self.options.system_namespace)),
                );
            }
        }
        let told = self.told_clusters();
        for (name, state) in &self.clusters.states {
            let about = |code, message: String| {
                let key = ObjectKey::host(Kind::Cluster, &self.options.system_namespace, name);
                Finding::new(code, message).with_subject(key).at_origin(state.object.origin.as_ref())
            };
            let is_of_file = state.object.origin.is_some();
            if state.health != Health::Ready {
                let reason = state.fact().ready.as_ref().and_then(|ready| ready.reason.as_deref());
                let reason = reason.map(|reason| format!(" ({reason})")).unwrap_or_default();
                let message = format!("the cluster is {}{reason}", state.health.as_str());
                findings.push(about(FindingCode::ClusterUnready, message).field("status.conditions").help(
                    if is_of_file {
                        "the cluster is used again once its Ready condition is True"
                    } else {
                        "`mcdns clusters -o wide` prints the condition message"
                    },
                ));
            }
            if state.cordoned {
                findings.push(
                    about(
                        FindingCode::ClusterCordoned,
                        "the cluster is cordoned and excluded from all answers".to_owned(),
                    )
                    .field("metadata.annotations[mcdns.io/cordon]")
                    .help(match self.clusters.asked_cordons.get(name) {
                        Some(true) => format!("to undo that, at each replica: mcdns uncordon {name} --admin ADDR:PORT"),
                        _ if is_of_file => "to undo that, remove the annotation".to_owned(),
                        _ => format!("to undo that: mcdns uncordon {name}"),
                    }),
                );
            }
            let unobserved =
                if state.observed || !told.contains(name) { 0 } else { self.unobserved_records(name, state) };
            let is_unobserved = !state.observed && (unobserved > 0 || !told.contains(name));
            // In a cluster, not in a directory: only an API server can refuse to be read.
            let is_unreadable = is_unobserved && !is_of_file;
            if is_unobserved {
                let message = match unobserved {
                    0 => "no data has been read from the member, so it has no targets".to_owned(),
                    1 => "no data has been read from the member for 1 record, which has no targets there".to_owned(),
                    _ => format!(
                        "no data has been read from the member for {unobserved} records, which have no targets there"
                    ),
                };
                let help = if is_unreadable {
                    "the member must be read at least once; `mcdns clusters -o wide` shows the error".to_owned()
                } else {
                    format!("add members/{name}/ (it may be empty), or a FederatedServiceStatus that names it")
                };
                findings.push(about(FindingCode::ClusterUnobserved, message).help(help));
            }
            // The labels of its nodes cannot be read either.
            for missing in state.locality.missing().into_iter().filter(|_| !is_unreadable) {
                let finding = about(FindingCode::LocalityMissing, missing);
                findings.push(if self.model.members.get(name).and_then(Locality::region_of_nodes).is_some() {
                    finding.help(
                        "correct the labels topology.kubernetes.io/region and topology.kubernetes.io/zone of its nodes; \
                         while one of them has a region, the fields of the KubeFedCluster's status do not count",
                    )
                } else {
                    finding.field("status.region, status.zones").help(
                        "label the nodes with topology.kubernetes.io/region and topology.kubernetes.io/zone, or set the \
                         fields",
                    )
                });
            }
        }
        for (name, member) in &self.model.members {
            if member.observed && !self.clusters.states.contains_key(name) {
                let message = "the host has no KubeFedCluster of this name, so the member is ignored";
                let finding = Finding::new(FindingCode::MemberWithoutCluster, message)
                    .with_subject(ObjectKey::observed_member(name))
                    .help(format!("add a KubeFedCluster {name} in {}", self.options.system_namespace));
                findings.push(finding.at_origin(member.origin.as_ref()));
            }
        }
        findings
    }

    /// Clusters that appear in some FederatedServiceStatus, or in the status of a record if this server observes no
    /// member.
    fn told_clusters(&self) -> BTreeSet<&ClusterName> {
        self.model.workloads().flat_map(Workload::reported).map(|(cluster, _)| cluster).collect()
    }

    /// How many records may have targets in a cluster that is not observed and are not covered by any status either.
    fn unobserved_records(&self, name: &ClusterName, state: &ClusterState) -> usize {
        let claimed = self.model.workloads().filter(|workload| workload.record.is_some());
        let unreported = claimed.filter(|workload| workload.reported_in(name).is_none());
        unreported.filter(|workload| state.is_placed(name, workload.placement().as_ref())).count()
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
                let finding = Finding::new(FindingCode::ZoneTarget, message)
                    .with_subject(ObjectKey::host(Kind::Domain, &key.namespace, &key.name))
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
                    Finding::new(FindingCode::UnknownCluster, format!("there is no cluster {cluster}"))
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
                    let finding = Finding::new(FindingCode::NameTaken, format!("{name} belongs to {winner}"));
                    let finding = finding.at_origin(origin_of(self.record_object(&key)));
                    let finding = if self.published().is_reserved(name) {
                        finding.help("static records and the zone's own names take precedence over records")
                    } else if key.is_discovered() {
                        self.describe_conflict(&key, name, finding)
                    } else {
                        finding.help("the older object takes precedence; use a different DNS name for this one")
                    };
                    findings.push(finding.with_subject(&key));
                }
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
                let finding = Finding::new(FindingCode::NameTaken, message).with_subject(&state.claimant.key());
                let object = self.record_object(&state.claimant.key());
                findings.push(finding.at_origin(origin_of(object)));
            }
        }
        findings
    }

    /// Every record that claims `name`, as itself or as one of its levels; oldest first.
    pub(super) fn claimants(&self, name: &OwnerName) -> BTreeSet<&Claimant> {
        let mut claimants: BTreeSet<&Claimant> = self.claims.single(name).chain(self.claims.families(name)).collect();
        for global in self.context().globals_above(name) {
            claimants.extend(self.claims.families(&global));
        }
        claimants
    }

    /// Who has a name instead of `claimant`, as text for people; none if `claimant` has or shares it.
    pub(super) fn taken_by(&self, claimant: &Claimant, name: &OwnerName) -> Option<String> {
        let published = self.published();
        if published.is_reserved(name) {
            return Some(Holder::Zone.to_string());
        }
        let winner = published.winner(name)?.claimant().clone();
        (winner != *claimant && !self.shares(claimant, &winner, name)).then(|| winner.key().to_string())
    }

    /// Findings about one record by itself.
    pub(super) fn record_findings(&self, key: &RecordKey, claim: &NameClaim<'_>, computed: &Computed) -> Vec<Finding> {
        let locate = |finding: Finding| finding.about(&claim.source).at_origin(claim.origin);
        let about = |code, message: String| locate(Finding::new(code, message));
        if let Some(finding) = self.outside_domains(claim, computed) {
            return vec![locate(finding)];
        }
        let refusals = computed.refusals.iter().map(|refusal| {
            let finding = refusal.finding(self.context(), claim.namespace);
            if claim.is_discovered { refusal.without_record_object(finding) } else { finding }
        });
        let too_large =
            computed.too_large.iter().map(|one| one.clone().finding(FindingCode::NameLeftOut, Severity::Error));
        let probes = computed.traffic.iter().flat_map(|traffic| self.probe_findings(traffic));
        let probes = probes.chain(self.context().unusable_outside_pools(key));
        let mut findings: Vec<Finding> =
            refusals.chain(too_large).chain(probes).chain(self.name_advice(claim, computed)).map(locate).collect();
        for left_out in &computed.left_out {
            let usual = "use a host name of letters, digits and inner hyphens, at most 253 characters long, that \
                         the zone itself does not use";
            let help = host_correction(&left_out.name).unwrap_or_else(|| usual.to_owned());
            findings.push(about(FindingCode::NameLeftOut, left_out.to_string()).field(left_out.field).help(help));
        }
        for contribution in &computed.chosen.contributions {
            for problem in &contribution.problems {
                let (code, help) = match problem {
                    TargetProblem::Unresolved(_) => (
                        FindingCode::HostNameUnresolved,
                        "check the name with your resolver, or give its addresses in a hosts file (--hosts)",
                    ),
                    TargetProblem::Unreachable(_) | TargetProblem::Unreadable(_) => (
                        FindingCode::TargetLeftOut,
                        "the load balancer must show an address or a host name that clients can reach",
                    ),
                };
                let message = format!("target in {}: {problem}", contribution.cluster);
                findings.push(about(code, message).help(help));
            }
        }
        if computed.chosen.all_down && computed.in_force() {
            let message = "every cluster with targets is unready; the last known targets stay in use".to_owned();
            findings.push(about(FindingCode::AllDown, message));
        }
        let has_no_targets = computed.in_force() && computed.used_pools().is_empty();
        if claim.is_discovered {
            // No status has the reasons.
            findings.extend(computed.claims.first().filter(|_| has_no_targets).map(|first| {
                about(FindingCode::NoTargets, reword(&why_no_targets(computed)))
                    .help(format!("`mcdns explain {}` shows the reason for each cluster", first.name))
            }));
        } else if has_no_targets {
            findings.push(
                about(FindingCode::NoTargets, no_targets(computed).to_owned())
                    .help(format!("`mcdns explain` shows the reason for each cluster of {}", key.name)),
            );
        }
        if let Some(why) = no_names(computed) {
            findings.push(
                about(FindingCode::NoTargets, why.to_owned())
                    .field(claim.names_field)
                    .help("list the host names that the Ingress serves, such as www.example.com"),
            );
        }
        findings
    }

    /// Warnings about names of a record that are not answered here, or are probably not the intended ones.
    fn name_advice(&self, claim: &NameClaim<'_>, computed: &Computed) -> Vec<Finding> {
        let advice = |name| {
            let finding = self.zones.advice(name)?;
            Some(match computed.wanted.get(name) {
                Some(Wanted::Prefix(_)) if finding.code == FindingCode::WrongObject => {
                    finding.field("spec.dnsPrefix").help("leave the zone out of dnsPrefix; it is appended")
                }
                _ => finding.field(claim.names_field),
            })
        };
        let mut findings: Vec<Finding> = computed.explicit_names().filter_map(advice).collect();
        if let (Some(template), Some(apex), Some(global)) = (claim.names.template(), &computed.domain, &computed.global)
            && apex.label_count() > 1
            && OwnerName::parse_host(template.service, false).is_ok_and(|name| name.is_at_or_below(apex))
        {
            let finding = Finding::new(FindingCode::WrongObject, format!("the zone {apex} appears twice in {global}"));
            let help = "it replaces only the first label of the names; for a name directly in the zone, use dnsPrefix";
            findings.push(Finding { severity: Severity::Warning, ..finding }.field(claim.names_field).help(help));
        }
        findings.sort();
        findings.dedup();
        findings
    }
}

impl Refusal {
    /// The finding for an object in `namespace`.
    pub(super) fn finding(&self, context: Context<'_>, namespace: &str) -> Finding {
        let finding = |code| Finding::new(code, self.to_string());
        match self {
            Self::DomainMissing { domain_ref, invalid } => {
                let help = if domain_ref.is_empty() {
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
                finding(FindingCode::DomainMissing).field("spec.domainRef").help(help)
            }
            Self::TtlOutOfRange { .. } => finding(FindingCode::TtlOutOfRange)
                .field("spec.recordTTL")
                .help("use 0 to 2147483647 seconds; 0 means 180"),
            Self::NamespaceNotAllowed { denial, .. } => {
                finding(FindingCode::NamespaceNotAllowed).help(denial.help(namespace))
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

/// Where an object was read.
fn origin_of(object: Option<&Arc<Object>>) -> Option<&Origin> {
    object.and_then(|object| object.origin.as_ref())
}
