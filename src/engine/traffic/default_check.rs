//! Chooses the targets of the default check for each pool, and applies their states to it.
//!
//! | Of a pool's addresses | Result |
//! |---|---|
//! | some have stopped, and another accepts connections | the stopped ones are left out |
//! | some have stopped, and none accepts | the pool fails, also with the addresses that were never reached |
//! | one answers requests, and its member is not Ready | the pool is kept, if the workload has a Ready member elsewhere |
//!
//! Without such a member, all pools stay anyway, and one that is kept would displace those that can give no proof.

use std::net::{IpAddr, SocketAddr};

use mcdns_model::{
    ClusterName,
    check::{Cause, Finding, Reason, Severity},
    collections::{CollectBTree as _, SortedMap, SortedSet},
    member::{ClusterPhase, Health},
    traffic::{CheckTarget, Failback, Policy, Pool, TargetState, Watch},
};

use super::{
    Evaluator,
    evaluate::Rules,
    evaluation::Evaluation,
    pools::ClusterPool,
    targets::{WantedTargets, describe},
};
use crate::facts::ClusterState;

/// Whether the default check may lower a pool. It must not cause a failover that only a person can undo, and Route 53 may
/// still reach a record set that this server cannot.
pub(super) fn may_lower(policy: &Policy, pool: &Pool) -> bool {
    policy.failover.failback != Failback::Manual && pool.set.is_none()
}

impl Evaluator<'_> {
    /// Applies the table to the pools of a record, unless its policy has a health check.
    pub(super) fn apply_default_check(&self, rules: &Rules<'_>, pools: &mut [ClusterPool]) {
        if rules.check.is_some() {
            return;
        }
        for ClusterPool { pool, .. } in pools.iter_mut() {
            if may_lower(&rules.policy, pool) {
                pool.stopped = self.stopped_addresses(pool).into_iter().collect_btree();
            }
        }
        let serves = |pool: &Pool| pool.exclusion.is_none() && !pool.backends.are_down();
        if !pools.iter().any(|one| one.pool.phase == ClusterPhase::Ready && serves(&one.pool)) {
            return;
        }
        for ClusterPool { pool, .. } in pools {
            if let Some(until) = self.facts.clusters().states[&pool.name].proof_until
                && self.target_states(pool).any(|(_, state)| *state == TargetState::Answering)
            {
                pool.phase = ClusterPhase::KeptByCheck { until };
            }
        }
    }

    fn stopped_addresses(&self, pool: &Pool) -> Vec<IpAddr> {
        if !self.target_states(pool).any(|(_, state)| state.is_stopped()) {
            return Vec::new();
        }
        let has = |address, is: fn(&TargetState) -> bool| {
            self.target_states(pool).any(|(socket, state)| socket.ip() == address && is(state))
        };
        let none_accepts = !self.target_states(pool).any(|(_, state)| state.accepts());
        let has_stopped = |address| has(address, TargetState::is_stopped) && !has(address, TargetState::accepts);
        pool.each_address().filter(|address| none_accepts || has_stopped(*address)).collect()
    }

    /// Returns the targets of a pool with their states.
    pub(crate) fn target_states(&self, pool: &Pool) -> impl Iterator<Item = (SocketAddr, &TargetState)> {
        pool.web_sockets().map(|socket| (socket, self.traffic.targets.state(&pool.name, socket)))
    }

    /// Returns the targets that a record needs.
    pub(crate) fn wanted_targets(&self, evaluation: &Evaluation) -> WantedTargets {
        let options = &self.traffic.options;
        if !options.has_default_check || evaluation.check.is_some() {
            return WantedTargets::default();
        }
        let mut wanted = SortedSet::new();
        for pool in evaluation.general.pools.iter().filter(|pool| !pool.web_ports.is_empty()) {
            let Some(state) = self.facts.cluster_state(&pool.name) else { continue };
            let watch = watch_of(state, pool);
            let allowed = pool.web_sockets().filter(|socket| options.limits.refusal(*socket).is_none());
            wanted.extend(allowed.map(|socket| (CheckTarget { member: pool.name.clone(), socket }, watch)));
        }
        wanted.into_iter().collect()
    }

    /// Returns the pools that the default check may lower, each with whether it has a target that accepts connections.
    pub(crate) fn default_checked_pools(&self, evaluation: &Evaluation) -> SortedMap<ClusterName, bool> {
        let general = &evaluation.general;
        let pools = general.pools.iter().filter(|pool| may_lower(&general.policy, pool));
        pools.map(|pool| (pool.name.clone(), self.target_states(pool).any(|(_, state)| state.accepts()))).collect()
    }

    /// Reports the pools that fail the default check.
    pub(crate) fn default_check_findings(&self, evaluation: &Evaluation) -> Vec<Finding> {
        let finding = |pool: &Pool| {
            let (socket, state) = self.target_states(pool).find(|(_, state)| state.is_stopped())?;
            let message = format!("the load balancer {socket} in {} {}", pool.name, describe(state));
            let help = "repair it; if a firewall blocks only mcdns, open that, annotate the member with \
                        `mcdns.io/check: none`, or set `probes.defaultCheck: false`";
            let finding = Finding::new(Reason::CheckFailing, message).caused_by(Cause::Cluster(pool.name.clone()));
            Some(finding.with_severity(Severity::Warning).help(help))
        };
        let pools = evaluation.general.pools.iter();
        pools.filter(|pool| pool.exclusion.is_none() && pool.fails_default_check()).filter_map(finding).collect()
    }
}

fn watch_of(state: &ClusterState, pool: &Pool) -> Watch {
    // Inside a cluster, kube-proxy takes a short cut past its load balancers.
    let is_own = state.fact().is_host && state.site.is_none();
    if is_own || state.is_from_file() || state.fact().is_unchecked() {
        Watch::Skip
    } else if state.health != Health::Ready && pool.web_ports.is_of_service {
        Watch::Ask
    } else {
        Watch::Connect
    }
}
