//! Chooses the clusters whose addresses answer for a record without a TrafficPolicy.
//!
//! Earlier versions of the library published this interface, so it is kept for compatibility. It wraps `Decider`, which
//! the program uses directly.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
    sync::Arc,
};

use mcdns_dns::Ttl;

use super::Participation;
use crate::{
    ClusterName, HostAddressesFact, LoadBalancerItem,
    steering::{LoadBalancer, Loopback, Target, TargetProblem, Terms},
    traffic::{Backends, BestCluster, Decider, Exclusion, HealthView, Location, Policy, Pool, PoolState},
};

/// Whether a cluster's addresses are used, with the reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Choice {
    /// Used: Ready.
    Ready,
    /// Used: unready, but in its grace period.
    KeptInGrace,
    /// Used: unready, but so is every cluster that has addresses.
    KeptAllDown,
    /// Not used: unready, and its grace period is over.
    Withdrawn,
    /// Not used: a person has cordoned the cluster.
    Cordoned,
    /// Not used: the federated object is not placed there.
    NotPlaced,
    /// Not used: nothing is known about the member.
    Unobserved,
    /// Not used: no such object there.
    Absent,
    /// Not used: no backend is ready.
    NoReadyEndpoint {
        /// How many there are.
        endpoints: usize,
    },
    /// Not used: the object has no load balancer yet.
    NoLoadBalancer,
    /// Not used: no target of the load balancer has an address.
    NoAddress,
}

impl Choice {
    /// True if the cluster's addresses are in the answers.
    pub fn is_used(self) -> bool {
        matches!(self, Self::Ready | Self::KeptInGrace | Self::KeptAllDown)
    }
}

impl Choice {
    /// Says why the addresses are or are not used.
    pub fn describe(self, terms: Terms) -> Cow<'static, str> {
        let text = match (self, terms) {
            (Self::Ready, _) => "the cluster is Ready",
            (Self::KeptInGrace, _) => "the cluster is unready, but kept during the grace period",
            (Self::KeptAllDown, _) => "every cluster with targets is unready, so the last known targets stay",
            (Self::Withdrawn, _) => "the cluster is unready and the grace period is over",
            (Self::Cordoned, _) => "the cluster is cordoned",
            (Self::NotPlaced, _) => "not placed in this cluster",
            (Self::Unobserved, _) => "the member is not observed",
            (Self::Absent, Terms::RecordObject) => "object not found, or its labels do not match memberSelector",
            (Self::Absent, Terms::Workload) => "no enabled source has found it in this cluster",
            (Self::NoReadyEndpoint { endpoints: 0 }, Terms::RecordObject) => {
                "no endpoints, or no EndpointSlice matches memberSelector"
            }
            (Self::NoReadyEndpoint { endpoints: 0 }, Terms::Workload) => "no endpoints",
            (Self::NoReadyEndpoint { endpoints: 1 }, _) => "the only endpoint is not ready",
            (Self::NoReadyEndpoint { endpoints }, _) => {
                return format!("none of {endpoints} endpoints is ready").into();
            }
            (Self::NoLoadBalancer, Terms::RecordObject) => "no usable load balancer",
            (Self::NoLoadBalancer, Terms::Workload) => "the object has no usable address",
            (Self::NoAddress, _) => "no target of the load balancer has an address",
        };
        text.into()
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(Terms::RecordObject))
    }
}

impl Choice {
    /// Converts the state of a pool. This type prefers an exclusion to the outage of a cluster.
    fn of(state: PoolState, pool: &Pool) -> Self {
        match (pool.exclusion, state) {
            (Some(exclusion), _) => exclusion.into(),
            (_, PoolState::InGrace | PoolState::KeptByCheck) => Self::KeptInGrace,
            (_, PoolState::AllClustersUnready) => Self::KeptAllDown,
            (_, state) if state.is_working() => Self::Ready,
            _ => Self::Withdrawn,
        }
    }
}

impl From<Exclusion> for Choice {
    fn from(exclusion: Exclusion) -> Self {
        match exclusion {
            Exclusion::NotPlaced => Self::NotPlaced,
            Exclusion::Unobserved => Self::Unobserved,
            Exclusion::Absent => Self::Absent,
            Exclusion::NoReadyEndpoint { endpoints } => Self::NoReadyEndpoint { endpoints },
            Exclusion::NoLoadBalancer => Self::NoLoadBalancer,
            Exclusion::NoAddress => Self::NoAddress,
            Exclusion::Withdrawn => Self::Withdrawn,
            Exclusion::Cordoned => Self::Cordoned,
        }
    }
}

/// One cluster as a record sees it, before the choice.
#[derive(Debug, Clone)]
pub struct Candidate<'a> {
    /// The cluster.
    pub cluster: ClusterName,
    /// Whether its targets may be used.
    pub standing: Participation,
    /// Its load balancer for the record, or why it has none.
    pub offer: Offer<'a>,
}

/// The load balancer that a cluster has for a record, or why it has none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Offer<'a> {
    /// The federated object is not placed there.
    NotPlaced,
    /// Nothing is known of the member.
    Unobserved,
    /// The member is observed and has no such object.
    Absent,
    /// No backend is ready.
    NoReadyEndpoint {
        /// How many are there, none of them ready.
        endpoints: usize,
    },
    /// The load balancer of an object that may be used.
    LoadBalancer(&'a [LoadBalancerItem]),
}

/// The result for one cluster, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contribution {
    /// The cluster.
    pub cluster: ClusterName,
    /// Whether its addresses are used, and why.
    pub choice: Choice,
    /// Load balancer in normal form, for status; empty unless used.
    pub items: Vec<LoadBalancerItem>,
    /// Targets in the load balancer, used or not.
    pub targets: Vec<Target>,
    /// Addresses of these targets; used if `choice` says so.
    pub addresses: BTreeSet<IpAddr>,
    /// What was left out of the load balancer.
    pub problems: Vec<TargetProblem>,
}

/// The choice for a whole record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Chosen {
    /// One per candidate, in their order.
    pub contributions: Vec<Contribution>,
    /// True if last known targets stay because every cluster that has any is unready.
    pub all_down: bool,
    /// Upper limit for the TTL of the answers, in seconds: each host name in use has a largest TTL seen, and this is
    /// the smallest of those. None if no host name has a TTL.
    pub ttl_limit: Option<Ttl>,
}

/// Chooses among the candidates; `addresses` is what host names resolve to.
pub fn choose(candidates: &[Candidate<'_>], addresses: &BTreeMap<Arc<str>, HostAddressesFact>) -> Chosen {
    let (pools, load_balancers): (Vec<_>, Vec<_>) = candidates.iter().map(|one| one.to_pool(addresses)).unzip();
    let policy = Policy::default();
    let decider = Decider::new(&pools, &policy);
    let decision = decider.decide(&HealthView::default(), &[]);
    let best = BestCluster::of(&pools);
    let mut chosen = Chosen::default();
    for ((pool, decided), load_balancer) in pools.iter().zip(&decision.pools).zip(load_balancers) {
        let LoadBalancer { mut items, targets, addresses, problems, ttl } = load_balancer;
        let choice = Choice::of(PoolState::of(pool, decided.removal.as_ref(), best), pool);
        if choice.is_used() {
            chosen.ttl_limit = chosen.ttl_limit.into_iter().chain(ttl).min();
        } else if choice != Choice::NoAddress {
            items.clear();
        }
        chosen.all_down |= choice == Choice::KeptAllDown;
        let cluster = pool.name.clone();
        chosen.contributions.push(Contribution { cluster, choice, items, targets, addresses, problems });
    }
    chosen
}

impl Candidate<'_> {
    fn to_pool(&self, known: &BTreeMap<Arc<str>, HostAddressesFact>) -> (Pool, LoadBalancer) {
        let pool = Pool::new(Location { cluster: self.cluster.clone(), ..Location::default() }, self.standing.into());
        let exclusion = match self.offer {
            Offer::NotPlaced => Exclusion::NotPlaced,
            Offer::Unobserved => Exclusion::Unobserved,
            Offer::Absent => Exclusion::Absent,
            Offer::NoReadyEndpoint { endpoints } => Exclusion::NoReadyEndpoint { endpoints },
            Offer::LoadBalancer(items) => {
                let load_balancer = LoadBalancer::new(items, known, Loopback::Refused, None).unwrap_or_default();
                let targets = load_balancer.targets_in(&self.cluster, known, None);
                return (pool.with_load_balancer(&load_balancer, targets, Backends::Enough), load_balancer);
            }
        };
        (pool.excluded(exclusion), LoadBalancer::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timestamp;

    fn load_balancer(ip: &str) -> Vec<LoadBalancerItem> {
        vec![LoadBalancerItem { ip: Some(ip.into()), hostname: None }]
    }

    fn candidate<'a>(cluster: &str, standing: Participation, items: &'a [LoadBalancerItem]) -> Candidate<'a> {
        Candidate { cluster: cluster.into(), standing, offer: Offer::LoadBalancer(items) }
    }

    fn choices(candidates: &[Candidate<'_>]) -> Vec<Choice> {
        let chosen = choose(candidates, &BTreeMap::new());
        chosen.contributions.into_iter().map(|contribution| contribution.choice).collect()
    }

    const GRACE: Participation = Participation::InGrace { until: Timestamp(0) };

    #[test]
    fn grace_keeps_and_its_end_withdraws() {
        let (one, two, three) = (load_balancer("10.0.0.1"), load_balancer("10.0.0.2"), load_balancer("10.0.0.3"));
        let candidates = [
            candidate("c1", Participation::Counted, &one),
            candidate("c2", GRACE, &two),
            candidate("c3", Participation::Withdrawn, &three),
        ];
        assert_eq!(choices(&candidates), [Choice::Ready, Choice::KeptInGrace, Choice::Withdrawn]);
    }

    #[test]
    fn all_down_means_all_up_also_for_those_withdrawn_before() {
        let (one, two) = (load_balancer("10.0.0.1"), load_balancer("10.0.0.2"));
        let candidates = [candidate("c1", GRACE, &one), candidate("c2", Participation::Withdrawn, &two)];
        assert_eq!(choices(&candidates), [Choice::KeptAllDown, Choice::KeptAllDown]);
    }

    #[test]
    fn a_cordon_takes_a_cluster_out_whatever_the_others_are() {
        let (one, two) = (load_balancer("10.0.0.1"), load_balancer("10.0.0.2"));
        let nowhere = [LoadBalancerItem { ip: None, hostname: Some("lb.test".into()) }];
        for (name, candidates, expected) in [
            (
                "beside a ready one",
                vec![candidate("c1", Participation::Cordoned, &one), candidate("c2", Participation::Counted, &two)],
                vec![Choice::Cordoned, Choice::Ready],
            ),
            ("the last one", vec![candidate("c1", Participation::Cordoned, &one)], vec![Choice::Cordoned]),
            (
                "the others in grace are all that count, and all are down",
                vec![candidate("c1", Participation::Cordoned, &one), candidate("c2", GRACE, &two)],
                vec![Choice::Cordoned, Choice::KeptAllDown],
            ),
            (
                "beside one that was withdrawn and comes back",
                vec![candidate("c1", Participation::Cordoned, &one), candidate("c2", Participation::Withdrawn, &two)],
                vec![Choice::Cordoned, Choice::KeptAllDown],
            ),
            ("without an address", vec![candidate("c1", Participation::Cordoned, &nowhere)], vec![Choice::Cordoned]),
            (
                "without a load balancer",
                vec![candidate("c1", Participation::Cordoned, &[])],
                vec![Choice::NoLoadBalancer],
            ),
        ] {
            assert_eq!(choices(&candidates), expected, "{name}");
        }
        let chosen = choose(&[candidate("c1", Participation::Cordoned, &one)], &BTreeMap::new());
        assert!(!chosen.all_down && chosen.contributions[0].items.is_empty());
    }

    #[test]
    fn a_ready_cluster_without_addresses_is_none_that_counts() {
        let nowhere = [LoadBalancerItem { ip: None, hostname: Some("lb.test".into()) }];
        let one = load_balancer("10.0.0.1");
        let candidates =
            [candidate("c1", Participation::Counted, &nowhere), candidate("c2", Participation::Withdrawn, &one)];
        assert_eq!(choices(&candidates), [Choice::NoAddress, Choice::KeptAllDown]);
    }

    #[test]
    fn an_address_that_no_client_can_reach_is_told_also_behind_a_host_name() {
        let items = [LoadBalancerItem { ip: None, hostname: Some("lb.test".into()) }];
        let addresses = vec![IpAddr::from([10, 0, 0, 1]), IpAddr::from([127, 0, 0, 1])];
        let known = BTreeMap::from([(Arc::from("lb.test"), HostAddressesFact { addresses, ttl: None })]);
        let chosen = choose(&[candidate("c1", Participation::Counted, &items)], &known);
        assert_eq!(chosen.contributions[0].addresses, BTreeSet::from([IpAddr::from([10, 0, 0, 1])]));
        assert_eq!(chosen.contributions[0].problems, [TargetProblem::Unreachable("127.0.0.1 of lb.test".into())]);
    }

    #[test]
    fn the_ttl_is_limited_by_the_host_names_in_use() {
        let items = [LoadBalancerItem { ip: None, hostname: Some("lb.test".into()) }];
        let known = HostAddressesFact { addresses: vec![IpAddr::from([10, 0, 0, 1])], ttl: Some(60) };
        let known = BTreeMap::from([(Arc::from("lb.test"), known)]);
        let chosen = choose(&[candidate("c1", Participation::Counted, &items)], &known);
        assert_eq!((chosen.ttl_limit, chosen.contributions[0].addresses.len()), (Some(60), 1));
    }
}
