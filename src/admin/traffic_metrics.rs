//! Metrics of traffic policies, member checks and drains.

use mcdns_engine::{TrafficCounts, TrafficEventKind};
use mcdns_model::{ClusterName, collections::SortedMap, member::CheckState, traffic::DrainPhase};
use mcdns_runtime::{Commit, State, now};

use crate::{
    Families,
    drain::{DrainSummary, NOT_STARTED},
};

const TRANSITIONS: [(TrafficEventKind, &str); 4] = [
    (TrafficEventKind::Failover, "failover"),
    (TrafficEventKind::Failback, "failback"),
    (TrafficEventKind::FailOpen, "fail_open"),
    (TrafficEventKind::Recovered, "recovered"),
];

/// Values that are copied from the engine when it reports changes, so that a scrape need not wait for the engine.
#[derive(Debug, Default)]
pub(crate) struct TrafficMetrics {
    transitions: SortedMap<TrafficEventKind, u64>,
    counts: TrafficCounts,
    drain_phases: Vec<String>,
    member_checks: Vec<(ClusterName, CheckState)>,
}

impl TrafficMetrics {
    pub(crate) fn note(&mut self, commit: &Commit, state: &State) {
        for event in commit.traffic.events.values() {
            *self.transitions.entry(event.kind).or_default() += 1;
        }
        if commit.review || commit.updates.iter().any(|update| update.all_records) {
            let clusters = state.engine().facts().cluster_states();
            self.member_checks =
                clusters.filter_map(|(name, cluster)| Some((name.clone(), cluster.check.as_ref()?.state))).collect();
        }
        if commit.review {
            self.counts = state.engine().inspect().traffic_counts();
            let drains = DrainSummary::all(state.engine(), Some(now()));
            self.drain_phases = drains.into_iter().map(|drain| drain.phase).collect();
        }
    }

    pub(crate) fn collect(&self, families: &mut Families) {
        let TrafficCounts { policies, healthy, targets_failing, failed_over, failed_open, .. } = self.counts;
        families.gauge("mcdns_traffic_policies", "TrafficPolicies in force").value(&[], policies);
        families
            .gauge("mcdns_traffic_records", "Records with a TrafficPolicy, by their state at this server")
            .value(&[("state", "healthy")], healthy)
            .value(&[("state", "targets_failing")], targets_failing)
            .value(&[("state", "failed_over")], failed_over)
            .value(&[("state", "failed_open")], failed_open);
        let mut transitions = families.counter("mcdns_traffic_transitions_total", "Changes of a record's active tiers");
        for (kind, label) in TRANSITIONS {
            transitions.value(&[("kind", label)], self.transitions.get(&kind).copied().unwrap_or_default());
        }
        let mut checks = families.gauge("mcdns_member_check", "1 for the state of a member's check, 0 for the others");
        for (cluster, current) in &self.member_checks {
            for state in CheckState::ALL {
                checks.value(&[("cluster", cluster), ("state", state.as_str())], (state == *current).into());
            }
        }
        let mut drains = families.gauge("mcdns_drains", "Drains, by phase");
        for phase in [NOT_STARTED].into_iter().chain(DrainPhase::ALL.map(DrainPhase::as_str)) {
            drains.value(&[("phase", phase)], self.drain_phases.iter().filter(|other| *other == phase).count() as u64);
        }
    }
}
