//! What a record's `status` says: the clusters, and conditions with what is missing and why.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_model::{
    ClusterName, LoadBalancerItem, RecordId, ResourceKind,
    health::Health,
    steering::{Choice, TargetProblem},
    traffic::Removal,
};

use super::{
    compute::{Computed, Refusal},
    engine::Engine,
    views::Presence,
};
use crate::{adapters::Workload, options::StatusEntries};

/// Status of a record, in the shape of KubeFed with conditions added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordStatus {
    /// Apex of the Domain of a service record, if there is one.
    pub domain: Option<String>,
    /// One entry for each cluster, by name.
    pub clusters: Vec<ClusterEntry>,
    /// Accepted, Conflict, Degraded, Ready: always all four.
    pub conditions: Vec<RecordCondition>,
}

/// One cluster in a record's status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterEntry {
    /// The cluster.
    pub cluster: ClusterName,
    /// Load balancers in use; empty if there are none.
    pub items: Vec<LoadBalancerItem>,
    /// Region of the cluster; never set for ingress records.
    pub region: Option<Arc<str>>,
    /// Availability zones of the cluster; never set for ingress records.
    pub availability_zones: Vec<Arc<str>>,
}

/// A condition in the usual Kubernetes form, without times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordCondition {
    /// `type`.
    pub condition_type: &'static str,
    /// `status`: True or False.
    pub status: bool,
    /// `reason`: one CamelCase word.
    pub reason: &'static str,
    /// `message`, for people.
    pub message: String,
}

/// A reason for Degraded with its messages.
type Complaint = (&'static str, Vec<String>);

impl Engine {
    /// Keys of all records, in order.
    pub fn record_ids(&self) -> impl Iterator<Item = &RecordId> {
        self.records.keys()
    }

    /// Status of a record; none if there is no such record.
    pub fn status_of(&self, key: &RecordId) -> Option<RecordStatus> {
        let workload = self.model.workload(key)?;
        let mut computed = self.context().compute_claim(workload, &workload.claim()?, true);
        let mut by_view = Vec::new();
        for engine in self.view_engines().filter(|engine| engine.is_present(key)) {
            let Some(own) = engine.context().compute(key, true) else { continue };
            let named = |one: RecordCondition| RecordCondition { message: engine.with_view_name(one.message), ..one };
            by_view.push([engine.conflict(key), engine.ready(key, &own)].map(named));
            // A view keeps its last cluster even if that is unready, and servers that read only the host need it too.
            let pairs = computed.chosen.contributions.iter_mut().zip(own.chosen.contributions);
            pairs.filter(|(all, _)| all.items.is_empty()).for_each(|(all, own)| all.items = own.items);
        }
        let contributions = computed.chosen.contributions.iter();
        let clusters = contributions
            .filter(|one| self.options.status_entries == StatusEntries::All || !one.items.is_empty())
            .map(|one| {
                let locality = self.clusters.states.get(&one.cluster).map(|state| &state.locality);
                let locality = locality.filter(|_| computed.has_levels);
                ClusterEntry {
                    cluster: one.cluster.clone(),
                    items: one.items.clone(),
                    region: locality.and_then(|locality| locality.written_region.clone()),
                    availability_zones: locality.map_or_else(Vec::new, |one| one.written_availability_zones.clone()),
                }
            })
            .collect();
        let accepted = accepted(&computed);
        let (conflict, ready) = if self.layers.is_empty() {
            (self.conflict(key), self.ready(key, &computed))
        } else {
            let hidden = || condition("Ready", false, "NoTargets", "no view has any of its addresses".to_owned());
            let ready = true_in_any(by_view.iter().map(|[_, ready]| ready))
                .or_else(|| Some(self.ready(key, &computed)).filter(|ready| !ready.status));
            let conflict = true_in_any(by_view.iter().map(|[conflict, _]| conflict).filter(|one| one.status));
            (conflict.unwrap_or_else(no_conflict), ready.unwrap_or_else(hidden))
        };
        let degraded = self.degraded(&computed, workload, [&accepted, &conflict]);
        let conditions = vec![accepted, conflict, degraded, ready];
        Some(RecordStatus { domain: computed.domain.map(|apex| apex.to_string()), clusters, conditions })
    }

    fn conflict(&self, key: &RecordId) -> RecordCondition {
        let taken: Vec<String> =
            self.conflicts(key).into_iter().map(|(name, winner)| format!("{name} belongs to {winner}")).collect();
        if taken.is_empty() { no_conflict() } else { condition("Conflict", true, "NameTaken", taken.join("; ")) }
    }

    /// Names that the record claims but another one has, with the winner.
    pub(super) fn conflicts(&self, key: &RecordId) -> Vec<(OwnerName, String)> {
        let Some(state) = self.records.get(key) else { return Vec::new() };
        let mut taken = Vec::new();
        for claim in state.claims() {
            let beneath = self.claims.beneath(&claim.name).filter(|_| claim.family);
            for name in std::iter::once(&claim.name).chain(beneath) {
                taken.extend(self.taken_by(&state.claimant, name).map(|winner| (name.clone(), winner)));
            }
        }
        taken.sort();
        taken.dedup();
        taken
    }

    /// `kubectl get` shows the reason of this condition, so it repeats those of Accepted and Conflict.
    fn degraded(
        &self,
        computed: &Computed,
        workload: Workload<'_>,
        [accepted, conflict]: [&RecordCondition; 2],
    ) -> RecordCondition {
        let repeat = |other: &RecordCondition, is_bad: bool| {
            (other.reason, Vec::from_iter(is_bad.then(|| other.message.clone())))
        };
        let complaints: [Complaint; 14] = [
            // First what is wrong with the record itself: of the rest, its clusters tell.
            repeat(accepted, !accepted.status),
            ("HostNameUnresolved", target_problems(computed, true)),
            ("NameLeftOut", left_out(computed)),
            (
                "OutsideZones",
                self.outside_zones(computed).map(|name| format!("{name} is not in any zone of this server")).collect(),
            ),
            repeat(conflict, conflict.status),
            ("TargetLeftOut", target_problems(computed, false)),
            ("UnknownCluster", self.unknown(workload)),
            ("HealthCheckFailing", removed_pools(computed, |removal| *removal == Removal::Failing)),
            ("ClusterDrained", removed_pools(computed, |removal| matches!(removal, Removal::Drained(_)))),
            ("ClusterUnready", self.unready(computed)),
            ("ClusterCordoned", self.cordoned(computed)),
            ("ClusterUnreadable", self.unreadable(computed, workload.member_kinds())),
            ("LocalityMissing", if computed.has_levels { self.without_locality(computed) } else { Vec::new() }),
            ("ClusterUnobserved", unobserved(computed)),
        ];
        let messages: Vec<&str> = complaints.iter().flat_map(|(_, messages)| messages).map(String::as_str).collect();
        match complaints.iter().find(|(_, messages)| !messages.is_empty()) {
            Some((reason, _)) => condition("Degraded", true, reason, messages.join("; ")),
            None if computed.used_pools().is_empty() || computed.claims.is_empty() => {
                condition("Degraded", false, "NoTargets", "nothing is published; see the Ready condition".to_owned())
            }
            None => condition("Degraded", false, "Complete", "every cluster is included at all its levels".to_owned()),
        }
    }

    /// The record's names for which queries are refused.
    fn outside_zones<'a>(&'a self, computed: &'a Computed) -> impl Iterator<Item = &'a OwnerName> {
        computed.claims.iter().map(|claim| &claim.name).filter(|name| self.zones.zone_of(name).is_none())
    }

    /// Messages about unready clusters that the record is placed in, with what happened to their targets.
    fn unready(&self, computed: &Computed) -> Vec<String> {
        let (mut messages, used) = (Vec::new(), computed.used_pools());
        for one in &computed.chosen.contributions {
            let Some(state) = self.clusters.states.get(&one.cluster) else { continue };
            // A cordon matters more than being unready.
            if one.choice == Choice::NotPlaced || state.health == Health::Ready || state.cordoned {
                continue;
            }
            let then = match one.choice {
                Choice::KeptInGrace => ", and its last known targets are kept during the grace period",
                Choice::KeptAllDown => {
                    ", and its last known targets are kept because every cluster with targets is unready"
                }
                Choice::Withdrawn if used.iter().any(|(pool, _)| **pool == one.cluster) => {
                    ", and its last known targets are kept while they pass their health check"
                }
                Choice::Withdrawn => ", and its targets are withdrawn",
                _ => "",
            };
            messages.push(format!("cluster {} is {}{then}", one.cluster, state.health.as_str()));
        }
        messages
    }

    /// Messages about cordoned clusters that the record is placed in.
    fn cordoned(&self, computed: &Computed) -> Vec<String> {
        let placed = computed.chosen.contributions.iter().filter(|one| one.choice != Choice::NotPlaced);
        let cordoned = placed.filter(|one| self.clusters.states.get(&one.cluster).is_some_and(|state| state.cordoned));
        cordoned.map(|one| format!("cluster {} is cordoned and excluded from all answers", one.cluster)).collect()
    }

    /// Messages about clusters that the record is placed in, but where objects that it needs cannot be read.
    fn unreadable(&self, computed: &Computed, kinds: &[ResourceKind]) -> Vec<String> {
        let placed = computed.chosen.contributions.iter().filter(|one| one.choice != Choice::NotPlaced);
        let told = placed.filter_map(|one| Some((one, self.clusters.states.get(&one.cluster)?.unreadable_for(kinds)?)));
        told.map(|(one, what)| format!("cluster {}: {what}", one.cluster)).collect()
    }

    /// Messages about clusters that the record's placement names but the host does not have.
    fn unknown(&self, workload: Workload<'_>) -> Vec<String> {
        let unknown = workload.placement().into_iter().flat_map(|placement| self.unknown_clusters(placement.clusters));
        unknown.map(|cluster| format!("the placement names cluster {cluster}, which does not exist")).collect()
    }

    fn without_locality(&self, computed: &Computed) -> Vec<String> {
        let placed = computed.chosen.contributions.iter().filter(|one| one.choice != Choice::NotPlaced);
        placed
            .filter_map(|one| self.clusters.states.get(&one.cluster).map(|state| (one, state)))
            .flat_map(|(one, state)| {
                state.locality.missing().into_iter().map(|missing| format!("cluster {}: {missing}", one.cluster))
            })
            .collect()
    }

    /// Ready means computed and served: the record holds a name with addresses.
    fn ready(&self, key: &RecordId, computed: &Computed) -> RecordCondition {
        let refused_all = computed.claims.is_empty() && !computed.refusals.is_empty();
        if !computed.in_force() || refused_all {
            let cause = computed.refusals.first().map(ToString::to_string).unwrap_or_default();
            return condition("Ready", false, "NotAccepted", format!("nothing is published: {cause}"));
        }
        let state = self.records.get(key);
        let held = computed.wanted.iter().filter(|(name, wanted)| {
            matches!(wanted, super::compute::Wanted::Addresses(_))
                && state.is_some_and(|state| self.published().holds(&state.claimant, name))
        });
        let used = computed.used_pools();
        let (names, clusters) = (held.count(), used.len());
        let addresses: std::collections::BTreeSet<_> = used.into_iter().flat_map(|(_, addresses)| addresses).collect();
        if names == 0 {
            let message = if clusters == 0 {
                why_no_targets(computed)
            } else {
                no_names(computed).unwrap_or("the record has no remaining DNS name with addresses").to_owned()
            };
            return condition("Ready", false, "NoTargets", message);
        }
        // Without any zone, the DNSEndpoints for external-dns are all that the installation is for.
        if !self.zones.list.is_empty() && self.outside_zones(computed).count() == computed.claims.len() {
            return condition("Ready", false, "OutsideZones", "no host is in a zone of this server".to_owned());
        }
        let message =
            format!("{} in {}", count(addresses.len(), "address", "addresses"), count(clusters, "cluster", "clusters"));
        condition("Ready", true, "Published", message)
    }
}

fn no_conflict() -> RecordCondition {
    condition("Conflict", false, "NoConflict", "no other object claims this record's DNS names".to_owned())
}

/// Joins the conditions of one type in several views.
fn true_in_any<'a>(conditions: impl Iterator<Item = &'a RecordCondition> + Clone) -> Option<RecordCondition> {
    let messages: Vec<&str> = conditions.clone().map(|one| &*one.message).collect();
    Some(RecordCondition { message: messages.join("; "), ..*conditions.min_by_key(|one| !one.status)? })
}

fn accepted(computed: &Computed) -> RecordCondition {
    let reason = computed.refusals.first().map(|refusal| match refusal {
        Refusal::DomainMissing { .. } => "DomainMissing",
        Refusal::TtlOutOfRange { .. } => "TtlOutOfRange",
        Refusal::NamespaceNotAllowed { .. } => "NamespaceNotAllowed",
    });
    match reason {
        Some(reason) => {
            let messages: Vec<String> = computed.refusals.iter().map(ToString::to_string).collect();
            condition("Accepted", false, reason, messages.join("; "))
        }
        None => condition("Accepted", true, "Accepted", "the record is accepted".to_owned()),
    }
}

/// Messages about host names that are unresolved, or about all other unusable targets.
fn target_problems(computed: &Computed, unresolved: bool) -> Vec<String> {
    let problems =
        computed.chosen.contributions.iter().flat_map(|one| one.problems.iter().map(move |problem| (one, problem)));
    let problems = problems.filter(|(_, problem)| matches!(problem, TargetProblem::Unresolved(_)) == unresolved);
    problems.map(|(one, problem)| format!("cluster {}: {problem}", one.cluster)).collect()
}

/// Messages about the pools that traffic management has removed from the zone's content for some reasons.
fn removed_pools(computed: &Computed, matches: impl Fn(&Removal) -> bool) -> Vec<String> {
    let pools = computed.traffic.iter().flat_map(|traffic| traffic.pools.iter().zip(&traffic.published.pools));
    let removed =
        pools.filter_map(|(pool, decided)| Some((pool, decided.removal.as_ref().filter(|one| matches(one))?)));
    removed
        .map(|(pool, removal)| format!("{} is not in the answers: {}", pool.name, removal.describe(computed.terms)))
        .collect()
}

fn left_out(computed: &Computed) -> Vec<String> {
    let too_large = computed.too_large.iter().map(|(_, one)| one.message.clone());
    computed.left_out.iter().map(ToString::to_string).chain(too_large).collect()
}

fn unobserved(computed: &Computed) -> Vec<String> {
    let unobserved = computed.chosen.contributions.iter().filter(|one| one.choice == Choice::Unobserved);
    unobserved.map(|one| format!("cluster {} is not observed", one.cluster)).collect()
}

pub(super) fn condition(
    condition_type: &'static str,
    status: bool,
    reason: &'static str,
    message: String,
) -> RecordCondition {
    RecordCondition { condition_type, status, reason, message }
}

/// That a record asks for no name at all, which only an `IngressDNSRecord` can.
pub(super) fn no_names(computed: &Computed) -> Option<&'static str> {
    let Computed { claims, left_out, refusals, .. } = computed;
    let is_nameless = claims.is_empty() && left_out.is_empty() && refusals.is_empty();
    is_nameless.then_some("the record lists no hosts, so it has no DNS names")
}

fn is_cordoned(computed: &Computed) -> bool {
    computed.chosen.contributions.iter().any(|one| one.choice == Choice::Cordoned)
}

/// That a record has no target that may be used, in one sentence.
pub(super) fn no_targets(computed: &Computed) -> &'static str {
    if is_cordoned(computed) {
        "every cluster with a usable target is cordoned"
    } else {
        "no cluster has a usable target"
    }
}

/// [`no_targets`] with the different reasons of the clusters. They name neither clusters nor numbers, so the text stays
/// the same while endpoints come and go.
pub(super) fn why_no_targets(computed: &Computed) -> String {
    let (what, contributions) = (no_targets(computed), &computed.chosen.contributions);
    if is_cordoned(computed) {
        return what.to_owned();
    }
    if computed.presence == Presence::Elsewhere {
        return format!("{what}: none of its addresses is in this view");
    }
    let mut reasons: Vec<String> = Vec::new();
    for choice in contributions.iter().map(|one| one.choice).filter(|choice| *choice != Choice::NotPlaced) {
        let reason = match choice {
            Choice::NoReadyEndpoint { endpoints } if endpoints > 0 => "no endpoint is ready".to_owned(),
            choice => choice.describe(computed.terms).into_owned(),
        };
        if !reasons.contains(&reason) {
            reasons.push(reason);
        }
    }
    match (contributions.is_empty(), reasons.is_empty()) {
        (true, _) => format!("{what}: there are no clusters"),
        (false, true) => format!("{what}: the placement selects no cluster"),
        (false, false) => format!("{what}: {}", reasons.join("; ")),
    }
}

/// `1 address`, `2 addresses`.
fn count(number: usize, one: &str, many: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { many })
}
