//! The precomputed pools of a steered name, from which the server picks the answer to each query.
//!
//! A name is *steered* if its answer can differ between queries, for example by weight or by proximity. While a drain
//! moves traffic, a name has several *stages*: sets of pools that each get a share of the answers, such as 30% without
//! the drained cluster and 70% with it.

use std::{collections::BTreeMap, num::NonZeroU16, sync::Arc};

use mcdns_dns::Rrset;

use super::{Affinity, Location};
use crate::ClusterName;

/// This server's answers to A and AAAA queries at one name. They take precedence over the zone's content.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SteeredName {
    /// How an answer is chosen among the pools of a stage.
    pub selection: Selection,
    /// The alternatives that a drain moves traffic between; otherwise there is one. Their shares add up to 100. The
    /// most drained stage comes first. With affinity, a client has a fixed position from 0 to 99, so it changes its
    /// stage only once as that share grows.
    pub stages: Vec<Stage>,
    /// The answers for the clients in particular clusters, which replace `stages`. An entry without a stage gives a
    /// NODATA response. A name that has such answers has no affinity.
    pub by_cluster: BTreeMap<ClusterName, Arc<Self>>,
}

/// The steps that run for each query, among the pools that have the queried family.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Selection {
    /// Keep the nearest pools.
    pub proximity: bool,
    /// Pick one pool by weight; otherwise the answer has all of them.
    pub one_pool: bool,
    /// How the stage and the pool are picked.
    pub affinity: Affinity,
    /// Pick at most this many addresses.
    pub max_addresses: Option<NonZeroU16>,
}

/// The pools for a share of the answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stage {
    /// Its share of the answers; at least 1.
    pub percent: u8,
    /// Never empty. Either all have a CNAME, or none. Two pools may share an address. A pool whose weight
    /// or locations differ by address family has an entry for each.
    pub pools: Vec<AnswerPool>,
}

/// One pool at one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnswerPool {
    /// The cluster, external target or set identifier; empty if a region or availability-zone name falls back to a
    /// wider level.
    pub name: ClusterName,
    /// Its own location, followed by those of the pools that were drained to it. The nearest one counts.
    pub locations: Vec<Location>,
    /// At least 1.
    pub weight: u32,
    /// A and AAAA, or one CNAME.
    pub rrsets: Vec<Rrset>,
}

impl SteeredName {
    /// Answers that do not depend on the client's cluster, except through proximity.
    pub fn new(selection: Selection, stages: Vec<Stage>) -> Self {
        Self { selection, stages, by_cluster: BTreeMap::new() }
    }
}
