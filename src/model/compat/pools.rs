//! Pools and the decisions about them, in the form that earlier versions of the library published. They are kept for
//! compatibility; the program uses the types in `traffic`.
//!
//! A decision removes pools in *steps*: first the ineligible ones, then by health, drains and failover tiers.

use std::{collections::BTreeSet, fmt, net::IpAddr};

use super::Choice;
use crate::{
    ClusterName,
    collections::CollectBTree as _,
    steering::{ClusterTarget, Terms},
    traffic::{self, Location},
};

/// One cluster that a record is placed in, or one external target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pool {
    /// The name of the cluster or external target.
    pub name: ClusterName,
    /// Whether it is an external target.
    pub is_external: bool,
    /// Where it is.
    pub location: Location,
    /// Its targets that have addresses.
    pub targets: Vec<ClusterTarget>,
    /// Whether it may receive traffic before health is considered.
    pub eligibility: Eligibility,
    /// The index of its failover tier.
    pub tier: usize,
    /// Its weight; 1 without `weights`. With `ReadyEndpoints`, each host name of an IngressDNSRecord has a weight of
    /// its own instead.
    pub weight: u32,
}

/// Whether a pool may receive traffic before health is considered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Eligibility {
    /// What a record without a policy does with the pool.
    pub choice: Choice,
    /// Whether the cluster was last read longer ago than `maxStale`.
    pub is_expired: bool,
}

/// What happens to one pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolDecision {
    /// The step that removed it, if any. Region and availability-zone names ignore the steps of failover.
    pub removal: Option<Removal>,
    /// Its addresses after the health step.
    pub addresses: BTreeSet<IpAddr>,
    /// Its tier, which a drain may have improved.
    pub tier: usize,
    /// The indices of the drained pools whose weight and clients it has taken over.
    pub replaces: Vec<usize>,
}

/// Why a pool is not in an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    /// It would not be used without a policy either.
    Ineligible(Choice),
    /// Its cluster was last read longer ago than `maxStale`.
    Expired,
    /// It fails its health check.
    Failing,
    /// It has not passed its first check yet.
    Pending,
    /// It is drained, to this pool if one is named.
    Drained(Option<ClusterName>),
    /// A better tier is active.
    Standby,
    /// Its tier is healthy again, but `failbackDelay` has not passed.
    Recovering,
}

impl Pool {
    /// Returns the addresses of all its targets.
    pub fn addresses(&self) -> BTreeSet<IpAddr> {
        self.targets.iter().flat_map(|target| &target.addresses).copied().collect_btree()
    }

    /// Whether the pool's addresses are probed. A cordoned cluster is still probed, so that it can return at once.
    pub fn is_probed(&self) -> bool {
        !self.eligibility.is_expired
    }
}

impl PoolDecision {
    /// Whether no step has removed the pool.
    pub fn is_live(&self) -> bool {
        self.removal.is_none()
    }

    /// Whether the pool is in the names of its region and availability zones.
    pub fn is_in_levels(&self) -> bool {
        matches!(self.removal, None | Some(Removal::Standby | Removal::Recovering))
    }
}

impl Removal {
    /// Says why the pool is not in an answer.
    pub fn describe(&self, terms: Terms) -> String {
        let successor = match self {
            Self::Ineligible(choice) => return choice.describe(terms).into_owned(),
            Self::Expired => traffic::Removal::Expired,
            Self::Failing => traffic::Removal::Failing,
            Self::Pending => traffic::Removal::Pending,
            Self::Drained(to) => traffic::Removal::Drained(to.clone()),
            Self::Standby => traffic::Removal::Standby,
            Self::Recovering => traffic::Removal::Recovering,
        };
        successor.describe(traffic::PoolState::Ready, terms)
    }
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(Terms::RecordObject))
    }
}
