//! The record sets that the routing annotations of external-dns ask for. Each is a pool of its name.

use std::sync::Arc;

use crate::{
    Routing,
    check::{OneLine, shorten},
    discovery::{RoutingKind, SetClients, weight_of_set},
};

/// What distinguishes a pool at a name with routing annotations. The objects of a cluster that have no routing are a
/// pool of that name too.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolSet {
    /// The set identifier as written; `None` for objects without routing.
    pub identifier: Option<Arc<str>>,
    /// The annotations, with an identifier that no other cluster has; `None` for objects without routing.
    pub routing: Option<Routing>,
    /// Its position among the sets of the name, the oldest first.
    pub age: usize,
    /// The position of its kind of routing.
    pub rank: usize,
    /// Its failover tier. That is its rank, except that a standby comes after the other objects of every kind.
    pub tier: usize,
    /// `None` unless a set of the name has a weight or a failover role.
    pub weight: Option<u32>,
    /// Whether its only target is a host name that a person wrote. Route 53 needs no addresses for such a target.
    pub has_named_target: bool,
    /// Whether its cluster has another pool of the name.
    pub shares_cluster: bool,
}

/// What Route 53 allows only one set of a name to have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SetPlace<'a> {
    /// `PRIMARY` or `SECONDARY`.
    Role(String),
    /// The AWS region of latency routing.
    Region(&'a str),
    /// The clients of geolocation or IP-based routing.
    Location(SetClients<'a>),
}

impl PoolSet {
    /// Returns its kind of routing.
    pub fn kind(&self) -> Option<RoutingKind> {
        RoutingKind::of(&self.routing.as_ref()?.properties)
    }

    /// Returns the clients that it may answer.
    pub fn clients(&self) -> SetClients<'_> {
        self.routing.as_ref().map_or(SetClients::All, |routing| SetClients::of(&routing.properties))
    }

    /// Whether its weight or failover role is invalid, so that only its published set says whether it is a standby.
    pub fn has_invalid_weight(&self) -> bool {
        self.routing.as_ref().is_some_and(|routing| weight_of_set(routing).is_err())
    }

    /// Returns its failover role, region or location.
    pub fn place(&self) -> Option<SetPlace<'_>> {
        let value = |name: &str| Some(self.routing.as_ref()?.properties.get(name)?.trim());
        match self.kind()? {
            RoutingKind::Failover => Some(SetPlace::Role(value(Routing::FAILOVER)?.to_uppercase())),
            RoutingKind::Latency => Some(SetPlace::Region(value(Routing::REGION)?)),
            RoutingKind::Geolocation | RoutingKind::IpBased => Some(SetPlace::Location(self.clients())),
            RoutingKind::Weighted | RoutingKind::Multivalue | RoutingKind::Geoproximity => None,
        }
    }

    /// Whether an older set with the same failover role takes precedence over this one.
    pub fn yields_role_to(&self, other: &Self) -> bool {
        other.age < self.age && self.kind() == Some(RoutingKind::Failover) && self.place() == other.place()
    }

    /// Returns its identifier if the name of its cluster is not enough to identify it.
    pub fn qualifier(&self) -> Option<&Arc<str>> {
        if self.shares_cluster { self.identifier.as_ref() } else { None }
    }
}

impl std::fmt::Display for SetPlace<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Role(role) => write!(f, "the role {}", shorten(role)),
            Self::Region(region) => write!(f, "the region {}", shorten(region)),
            Self::Location(clients) => write!(f, "{clients}"),
        }
    }
}

/// Names a pool for people: `ohio`, or `ohio/canary` for one of several record sets in a cluster.
pub fn pool_label(name: &str, set: Option<&str>) -> String {
    match set {
        Some(set) => format!("{name}/{}", OneLine(&shorten(set))),
        None => name.to_owned(),
    }
}
