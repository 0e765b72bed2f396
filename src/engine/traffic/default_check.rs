//! Chooses the targets of the default check for each pool, and applies their states to it.
//!
//! | Of a pool's addresses | Result |
//! |---|---|
//! | some have stopped, and another accepts connections | the stopped ones are left out |
//! | some have stopped, and none accepts | the pool fails, also with the addresses that were never reached |
//! | one answers requests, and its member is not Ready | the pool is kept, if the workload has a Ready member elsewhere |
//!
//! A policy's health check takes the place of the first two rows, unless it takes the short cut in the server's own cluster.
//!
//! Without a Ready member, all pools stay anyway, and one that is kept would displace those that can give no proof.

use std::net::{IpAddr, SocketAddr};

use mcdns_model::{
    ClusterName,
    check::{Cause, Finding, Reason, Severity},
    collections::{CollectBTree as _, SortedMap, SortedSet},
    member::{ClusterPhase, Health},
    steering::Target,
    traffic::{CheckTarget, Failback, Family, Policy, Pool, TargetState, Watch},
};

use super::{
    Evaluator,
    evaluate::Rules,
    evaluation::Evaluation,
    pools::ClusterPool,
    targets::{WantedTargets, describe},
};
use crate::facts::ClusterState;

/// Whether the default check may lower pools. It must not cause a failover that only a person can undo.
pub(super) fn may_lower(policy: &Policy) -> bool {
    policy.failover.failback != Failback::Manual
}

impl Evaluator<'_> {
    /// Applies the table to the pools of a record, as far as its policy's health check leaves room.
    pub(super) fn apply_default_check(&self, rules: &Rules<'_>, pools: &mut [ClusterPool]) {
        if may_lower(&rules.policy) && !self.assumes_reach {
            for ClusterPool { pool, .. } in pools.iter_mut() {
                let counts = |address: &IpAddr| rules.check.is_none() || self.takes_short_cut(pool, *address);
                pool.stopped = self.stopped_addresses(pool).into_iter().filter(counts).collect_btree();
                let state = &self.facts.clusters().states[&pool.name];
                pool.is_cluster_stopped = rules.check.is_none() && state.phase != state.standing(false).phase;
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

    /// Whether this server's probes of an address never cross the load balancer, because kube-proxy handles them.
    fn takes_short_cut(&self, pool: &Pool, address: IpAddr) -> bool {
        self.facts.clusters().states[&pool.name].is_own_host()
            && pool.targets.iter().any(|one| one.target == Target::Address(address))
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
        if !options.has_default_check {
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
        let pools = general.pools.iter().filter(|_| may_lower(&general.policy));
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
        let failing = pools.filter(|pool| pool.exclusion.is_none() && pool.fails_default_check());
        let mut findings: Vec<_> = failing.filter_map(finding).collect();
        let own = evaluation.general.own();
        if !findings.is_empty() && evaluation.check.is_none() && own.failed_open() {
            let address = Family::address_noun(own.only_failed_family());
            let message = format!("no {address} of a healthy cluster accepts connections, so the stopped ones stay");
            findings.push(Finding::new(Reason::AllChecksFailing, message).help("repair one of the load balancers"));
        }
        findings
    }
}

fn watch_of(state: &ClusterState, pool: &Pool) -> Watch {
    // Inside a cluster, kube-proxy takes a short cut past its load balancers.
    if state.is_own_host() || state.is_from_file() || state.fact().is_unchecked() {
        Watch::Skip
    } else if state.health != Health::Ready && pool.web_ports.is_of_service {
        Watch::Ask
    } else {
        Watch::Connect
    }
}
