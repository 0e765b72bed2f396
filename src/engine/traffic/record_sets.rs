//! Decides which record sets of a host name with routing annotations are published at Route 53.
//!
//! A set leaves while its object is down or drained, if another set can serve its clients. A cordon always removes it.
//! A set of weight 0 can serve.

use mcdns_model::{
    ClusterName, Routing,
    check::{Diagnostic, Reason, Severity, shorten},
    discovery::{SetClients, weight_of_set},
    health::ClusterPhase,
    steering::{ClusterTarget, Target},
    traffic::{Decision, Pool},
};

use super::{ClusterResult, Evaluator, evaluate::Rules};
use crate::{
    adapters::Workload,
    store::{HostSet, RoutedHost},
};

/// A record set to publish.
#[derive(Debug, Clone)]
pub(crate) struct PublishedSet {
    pub(crate) cluster: ClusterName,
    pub(crate) routing: Routing,
    /// The targets of its load balancer, with or without addresses.
    pub(crate) written: Vec<Target>,
    /// Those that have addresses in the view.
    pub(crate) targets: Vec<ClusterTarget>,
}

/// A record set that stays although its object is down or drained.
#[derive(Debug, Clone)]
pub(crate) struct StrandedSet {
    pub(crate) cluster: ClusterName,
    identifier: String,
}

/// The record sets of a host name under one decision among its pools.
pub(super) struct DecidedSets<'a> {
    host: &'a RoutedHost,
    pools: &'a [Pool],
    decision: &'a Decision,
    /// The sets that get traffic, or would with a weight above 0.
    serving: Vec<&'a HostSet>,
}

impl StrandedSet {
    pub(crate) fn finding(&self) -> Diagnostic {
        let message = format!(
            "the clients of the record set `{}` cannot leave {} at Route 53, because no other set includes their location",
            shorten(&self.identifier),
            self.cluster
        );
        Diagnostic::new(Reason::LocationWithoutFallback, message).with_severity(Severity::Warning).help(
            "in another cluster, add an object for all other clients, such as one with aws-geolocation-country-code: \"*\"",
        )
    }
}

impl<'a> DecidedSets<'a> {
    pub(super) fn new(host: &'a RoutedHost, pools: &'a [Pool], decision: &'a Decision) -> Self {
        let mut sets = Self { host, pools, decision, serving: Vec::new() };
        sets.serving = host.sets.iter().filter(|set| sets.is_serving(set)).collect();
        sets
    }

    /// Returns the sets that stay beside serving ones, because none of those can serve their clients.
    pub(super) fn stranded(&self) -> Vec<StrandedSet> {
        let stranded = self.published().filter(|set| !self.serving.is_empty() && !self.is_serving(set));
        let describe = |set: &HostSet| {
            Some(StrandedSet {
                cluster: set.cluster().clone(),
                identifier: set.routing.as_ref()?.set_identifier.clone(),
            })
        };
        stranded.filter_map(describe).collect()
    }

    fn index_of(&self, set: &HostSet) -> Option<usize> {
        self.pools.iter().position(|pool| pool.name == *set.cluster())
    }

    fn is_serving(&self, set: &HostSet) -> bool {
        set.is_best_in_cluster && self.index_of(set).is_some_and(|index| self.decision.pools[index].is_live())
    }

    fn published(&self) -> impl Iterator<Item = &'a HostSet> {
        let rank = self.serving.iter().map(|set| set.rank).min().unwrap_or(0);
        self.host.sets.iter().filter(move |set| {
            let is_allowed = self.index_of(set).is_some_and(|index| self.pools[index].phase != ClusterPhase::Cordoned);
            set.rank == rank && is_allowed && (self.is_serving(set) || !self.is_replaceable(set))
        })
    }

    fn is_replaceable(&self, set: &HostSet) -> bool {
        let Some(own) = set.routing.as_deref() else { return true };
        let mut others = self.serving.iter().filter_map(|other| other.routing.as_deref());
        others.any(|other| SetClients::of(other).includes(SetClients::of(own)))
    }

    /// Returns the weight of the clusters that were drained to a set's cluster, if this set takes it over.
    fn inherited_weight(&self, set: &HostSet) -> u32 {
        let weight = |set: &HostSet| set.routing.as_deref().and_then(|routing| weight_of_set(routing).ok()?);
        let heir = self.serving.iter().filter(|other| other.cluster() == set.cluster()).max_by_key(|one| weight(one));
        let is_heir = heir.is_some_and(|heir| std::ptr::eq(*heir, set));
        if !is_heir {
            return 0;
        }
        let Some(index) = self.index_of(set) else { return 0 };
        self.decision.pools[index].replaces.iter().map(|drained| self.pools[*drained].weight).sum()
    }
}

impl Evaluator<'_> {
    /// Returns the sets for Route 53. The result is empty while objects without routing serve the host name.
    pub(super) fn published_sets(
        &self,
        workload: Workload<'_>,
        rules: &Rules<'_>,
        clusters: &[ClusterResult],
        decided: &DecidedSets<'_>,
    ) -> Vec<PublishedSet> {
        let publish = |set: &HostSet| {
            let mut routing = Routing::clone(set.routing.as_deref()?);
            add_weight(&mut routing, decided.inherited_weight(set));
            let cluster = set.cluster();
            // The cluster's own result also covers a load balancer whose replacement does not resolve yet.
            let is_alone = decided.host.sets.iter().filter(|other| other.cluster() == cluster).count() == 1;
            let (pool, load_balancer) = if is_alone {
                let result = clusters.iter().find(|one| one.name() == cluster)?;
                (result.pool.clone(), result.load_balancer.clone())
            } else {
                let state = self.facts.clusters().states.get(cluster)?;
                self.cluster_pool(workload, rules, cluster, state, Ok(&set.exported.export.borrowed()))
            };
            Some(PublishedSet {
                cluster: cluster.clone(),
                routing,
                written: load_balancer.targets,
                targets: pool.targets,
            })
        };
        decided.published().filter_map(publish).collect()
    }
}

/// Raises a valid weight, up to the maximum of Route 53.
fn add_weight(routing: &mut Routing, more: u32) {
    if let Some(weight) = routing.properties.get_mut(Routing::WEIGHT)
        && let Ok(own) = weight.parse::<u8>()
    {
        *weight = own.saturating_add(u8::try_from(more).unwrap_or(u8::MAX)).to_string();
    }
}
