//! Findings about clusters that are unready, cordoned, unread or without a region. Their help refers to the
//! *inventory*: the system that lists the cluster, such as KubeFed or Argo CD.

use mcdns_model::{
    ClusterName, Inventory, Locality, ObjectKey, ResourceKind, Scope,
    check::{Finding, FindingCode, Help, Reason, Severity, nearest, shorten},
    collections::SortedSet,
    command,
    discovery::SourceKind,
    help,
    member::{CheckState, ClusterCheck, ClusterPhase, Health, UnreadyReason, describe_reason},
    traffic::PoolState,
};

use super::Inspector;
use crate::{adapters::Workload, facts::ClusterState, store::Discovered};

const TOPOLOGY_LABELS: &str = "topology.kubernetes.io/region and topology.kubernetes.io/zone";

impl Inspector<'_> {
    pub(super) fn cluster_findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        let namespace = &self.facts.options().system_namespace;
        for (name, object) in self.layer.model().clusters.iter().filter(|(name, _)| name.namespace != *namespace) {
            let message = "a KubeFedCluster outside the system namespace is ignored";
            let finding = Finding::new(Reason::OutsideSystemNamespace, message).help(format!("move it to {namespace}"));
            findings.push(
                finding.at_origin(object.origin.as_ref()).with_subject(ResourceKind::Cluster.key(Scope::Host, name)),
            );
        }
        let reported: SortedSet<_> =
            self.layer.model().workloads().flat_map(Workload::reported).map(|(name, _)| name).collect();
        for (name, state) in &self.facts.clusters().states {
            let unread = self.unread_records(name, state, reported.contains(name));
            // If the member has not been read, its Node labels are unknown rather than missing.
            let knows_nodes = unread.is_none() || state.is_from_file();
            let missing = state.locality.missing().into_iter().filter(|_| knows_nodes);
            let own = [
                unready(name, state, namespace),
                check_finding(state),
                self.cordoned_finding(name, state),
                unread.and_then(|count| unobserved(name, state, count)),
            ];
            let own =
                own.into_iter().flatten().chain(missing.map(|message| self.locality_finding(name, state, message)));
            let subject = self.layer.model().cluster_subject(ObjectKey::host(ResourceKind::Cluster, namespace, name));
            findings.extend(own.map(|finding| finding.with_subject(&subject).at_origin(state.object.origin.as_ref())));
        }
        for (name, member) in &self.layer.model().members {
            if member.observed && !self.facts.clusters().states.contains_key(name) && !self.facts.is_own_cluster(name) {
                findings.push(self.unlisted_member(name).at_origin(member.origin.as_ref()));
            }
        }
        findings.extend(self.unread_exports());
        findings
    }

    /// Warns of each cluster of ErieCanal or FSM whose ServiceExports are known only from ServiceImports elsewhere. If
    /// none of their clusters is read at all, returns one warning about that instead.
    fn unread_exports(&self) -> Vec<Finding> {
        let model = self.facts.model();
        let states = &self.facts.clusters().states;
        let warning = |message: &str| Finding::new(Reason::ExportsUnread, message).with_severity(Severity::Warning);
        let join =
            |name: &ClusterName| help!("run {} with the control plane as the host", command!("mcdns join {}", name));
        let mut exports = model.discovered.values().flat_map(Discovered::exports);
        if model.known_exports.is_empty() && !exports.any(|one| one.export.source == SourceKind::Flomesh) {
            let unjoined = states.iter().find(|(_, state)| state.fact().inventory == Some(Inventory::Flomesh));
            return Vec::from_iter(unjoined.map(|(name, _)| {
                warning("no cluster of ErieCanal or FSM is read, so their exports have no names")
                    .help(help!("{}, and likewise for each other exporting cluster", join(name)))
            }));
        }
        let used =
            model.discovered.values().flat_map(|one| one.clusters.keys().filter_map(|name| one.in_cluster(name)));
        let imported: SortedSet<_> =
            used.filter(|one| one.key.kind == ResourceKind::FlomeshImport).map(|one| &one.export.cluster).collect();
        let findings = states.iter().filter(|(name, _)| imported.contains(name)).map(|(name, state)| {
            let key = ObjectKey::host(ResourceKind::Cluster, &self.facts.options().system_namespace, name);
            let message = "its exports are known only from ServiceImports, so they cannot fail over when their Pods \
                           are unready, and may outlast their Services";
            let help = match &state.site {
                Some(site) if state.fact().inventory != Some(Inventory::Flomesh) => {
                    help!("{}; site {site} does not report all its exports", join(name))
                }
                _ if state.is_from_file() => help!("add its objects in members/{name}/"),
                _ => join(name),
            };
            warning(message).help(help).with_subject(model.cluster_subject(key)).at_origin(state.object.origin.as_ref())
        });
        findings.collect()
    }

    /// Returns the finding for a member whose objects were read, but that no inventory lists as a cluster.
    fn unlisted_member(&self, name: &ClusterName) -> Finding {
        let options = &self.facts.discovery().options;
        let (message, help) = if options.has(SourceKind::Karmada) || options.inventories.argocd_namespace.is_some() {
            let help = match nearest(name, self.facts.clusters().states.keys().map(|name| &**name)) {
                Some(listed) => format!("if this is the cluster `{listed}`, rename its folder"),
                None => "add the cluster to an inventory, or remove its folder".to_owned(),
            };
            ("no inventory lists a cluster of this name, so the member is ignored", help)
        } else {
            let help = format!("add a KubeFedCluster {name} in {}", self.facts.options().system_namespace);
            ("the host has no KubeFedCluster of this name, so the member is ignored", help)
        };
        Finding::new(FindingCode::MemberWithoutCluster, message)
            .with_subject(ObjectKey::observed_member(name))
            .help(help)
    }

    /// Counts the records for which nothing is known about a member. Statuses in the host, such as a
    /// FederatedServiceStatus, can replace reading the member.
    ///
    /// Returns `None` if the member is read, or if such statuses or the site's report cover it. Returns 0 if nothing at
    /// all is known about the member.
    fn unread_records(&self, name: &ClusterName, state: &ClusterState, is_reported: bool) -> Option<usize> {
        if state.observed {
            return None;
        }
        if !is_reported {
            return if self.layer.model().reported.covers(name) { None } else { Some(0) };
        }
        let claimed = self.layer.model().workloads().filter(|workload| workload.object().is_some());
        let unreported = claimed.filter(|workload| workload.reported_in(name).is_none());
        let count = unreported.filter(|one| state.is_placed(name, one.placement().as_ref())).count();
        (count > 0).then_some(count)
    }

    fn cordoned_finding(&self, name: &ClusterName, state: &ClusterState) -> Option<Finding> {
        let request = self.facts.asked_cordons().get(name);
        let help = match request {
            Some(false) => return Some(overridden_cordon(name)),
            Some(true) => {
                help!("to undo that, at each replica: {}", command!("mcdns uncordon {}", name).at_one_server())
            }
            None if !state.cordoned => return None,
            _ if state.is_from_file() || state.fact().inventory.is_some() => {
                "to undo that, remove the annotation mcdns.io/cordon".into()
            }
            _ => help!("to undo that, run {}", command!("mcdns uncordon {}", name)),
        };
        let exception = self.facts.cluster_set().map(|options| {
            format!(", except for names in {} that have a ClusterSetIP or no other exporter", options.zone)
        });
        let place = if request.is_some() { " at this replica" } else { "" };
        let mut message =
            format!("the cluster is cordoned{place} and excluded from all answers{}", exception.unwrap_or_default());
        message.extend(
            state.fact().cordon_reason.as_deref().map(|reason| format!("; the reason is: {}", shorten(reason))),
        );
        let finding = Finding::new(FindingCode::ClusterCordoned, message);
        Some(finding.field("metadata.annotations[mcdns.io/cordon]").help(help))
    }

    fn locality_finding(&self, name: &ClusterName, state: &ClusterState, message: String) -> Finding {
        let finding = Finding::new(FindingCode::LocalityMissing, message);
        let inventory = state.fact().inventory;
        if self.layer.model().members.get(name).and_then(Locality::region_of_nodes).is_some() {
            let fields = if inventory.is_some() { "its inventory entry" } else { "the KubeFedCluster's status" };
            return finding.help(format!(
                "correct the labels {TOPOLOGY_LABELS} of its nodes; while one of them has a region, the fields of \
                 {fields} do not count"
            ));
        }
        match inventory {
            None => finding
                .field("status.region, status.zones")
                .help(format!("label the nodes with {TOPOLOGY_LABELS}, or set the fields")),
            Some(Inventory::ArgoCd) => finding.help(format!("label its nodes or its Secret with {TOPOLOGY_LABELS}")),
            Some(_) => finding.field("spec").help("set the region and the availability zone"),
        }
    }
}

impl ClusterState {
    /// Whether a file describes the cluster, rather than an object in an API server.
    pub fn is_from_file(&self) -> bool {
        self.object.origin.is_some()
    }
}

fn overridden_cordon(name: &str) -> Finding {
    let finding = Finding::new(FindingCode::ClusterCordoned, "the cluster is cordoned, but not at this replica");
    let help = help!("to undo that, at each replica: {}", command!("mcdns cordon {}", name).at_one_server());
    finding.field("metadata.annotations[mcdns.io/cordon]").help(help)
}

/// Reports a check that would not tell a lost cluster from a healthy one.
fn check_finding(state: &ClusterState) -> Option<Finding> {
    let ClusterCheck { state: result, reason, .. } = state.check.as_ref()?;
    let finding = match result {
        CheckState::Invalid => {
            Finding::new(Reason::ClusterCheckInvalid, format!("the check is ignored, because {reason}")).help(
                "use a URL that only this cluster answers, such as https://lb-ohio.example.net/healthz, or `none`",
            )
        }
        CheckState::Unknown => {
            Finding::new(Reason::ClusterCheckFailing, format!("the check cannot be probed: {reason}"))
                .help("correct the URL, or let this server reach it; until then, the grace period applies")
        }
        CheckState::Failing if state.phase == ClusterPhase::Ready => {
            Finding::new(Reason::ClusterCheckFailing, format!("the cluster is Ready, but its check fails: {reason}"))
                .help(
                    "correct the URL or repair what answers it; no traffic moves, but the cluster has no grace period",
                )
        }
        _ => return None,
    };
    Some(finding.with_severity(Severity::Warning).field("metadata.annotations[mcdns.io/check]"))
}

fn unready(name: &str, state: &ClusterState, namespace: &str) -> Option<Finding> {
    if state.health == Health::Ready {
        return returning(name, state);
    }
    let cluster = state.fact();
    if cluster.is_under_traffic_control {
        let finding =
            Finding::new(Reason::TrafficControl, format!("a Remedy of Karmada takes traffic away from {name}"));
        return Some(
            finding.field("status.remedyActions").help("repair what the Remedy detects, or delete the Remedy"),
        );
    }
    let reason = state.conditions.ready.as_ref().and_then(|ready| ready.reason.as_deref());
    let failure = cluster.probed.as_ref().and_then(|probed| probed.failure.as_ref());
    let problem = match (failure, reason) {
        (Some(failure), _) => failure.message.to_string(),
        (None, Some(reason)) if reason == UnreadyReason::NotReachable.as_str() => format!("{name} is unreachable"),
        (None, Some(reason)) => format!("{name} is not ready ({})", describe_reason(reason)),
        (None, None) => format!("{name} is not ready"),
    };
    let is_kept = matches!(state.phase, ClusterPhase::KeptByCheck { .. });
    let check = match state.check_state() {
        _ if is_kept => ", but keeps its traffic while its check passes",
        Some(CheckState::Failing) => ", and its check fails",
        _ if state.phase == ClusterPhase::CheckFailed => ", and its load balancers have stopped accepting connections",
        _ if state.proof_until.is_some() => ", but its load balancers that answer keep their traffic for up to an hour",
        _ => "",
    };
    let mut help = match (&state.site, failure, cluster.inventory) {
        (Some(site), ..) => {
            help!("run {} for site {site}, which reads this cluster", command!("mcdns status --context CONTEXT"))
        }
        (_, Some(failure), _) => Help::clone(&failure.help),
        _ if state.is_from_file() => "repair it, and set its Ready condition to True in its file".into(),
        (.., Some(inventory)) => help!("look for the cause in its status in {}", inventory.as_str()),
        _ => help!("find the cause with {}", command!("kubectl describe kubefedcluster {} -n {}", name, namespace)),
    };
    if is_kept {
        help.push_clause("until then, its last known addresses are used, for at most 24 hours");
    }
    let finding = Finding::new(Reason::ClusterNotReady, format!("{problem}{check}")).help(help);
    // Argo CD lists a cluster as a Secret, which has no conditions.
    let has_conditions = state.site.is_none() && cluster.inventory != Some(Inventory::ArgoCd);
    Some(if has_conditions { finding.field("status.conditions") } else { finding })
}

/// Reports a cluster whose outage continues although its API server has returned.
fn returning(name: &str, state: &ClusterState) -> Option<Finding> {
    let ClusterPhase::Returning { until } = state.phase else { return None };
    let check = state.check.as_ref().filter(|check| check.state == CheckState::Failing);
    let reason = check.map_or("its load balancers accept no connections", |check| &check.reason);
    let message = format!("{}: {reason}", PoolState::Returning.brief().about(name));
    let help = format!("repair what answers the check; its traffic returns when that passes, or at {}", until.to_utc());
    let finding = Finding::new(Reason::ClusterNotReady, message).help(help);
    Some(if check.is_some() { finding.field("metadata.annotations[mcdns.io/check]") } else { finding })
}

/// Returns the finding for a member that has not been read. `records` is the result of `unread_records`.
fn unobserved(name: &ClusterName, state: &ClusterState, records: usize) -> Option<Finding> {
    let message = match records {
        0 => "no data has been read from the member, so it has no targets".to_owned(),
        1 => "no data has been read from the member for 1 record, which has no targets there".to_owned(),
        _ => format!("no data has been read from the member for {records} records, which have no targets there"),
    };
    let finding = Finding::new(Reason::MemberUnread, message);
    match state.fact().inventory {
        // These inventories supply addresses themselves.
        Some(Inventory::Karmada | Inventory::Flomesh) => None,
        Some(Inventory::ArgoCd) => Some(finding),
        None if state.is_from_file() => Some(
            finding.help(format!("add members/{name}/ (it may be empty), or a FederatedServiceStatus that names it")),
        ),
        None => {
            Some(finding.help(help!(
                "restore the connection to its API server; {} shows the error",
                command!("mcdns findings")
            )))
        }
    }
}
