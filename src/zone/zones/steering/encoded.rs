//! The pools of a steered name, prepared for queries.
//!
//! A name is *steered* if its answer is chosen for each query, for example by weight or by the client's location.
//! During a drain, a name has several *stages*: alternative sets of pools, each of which gets a percentage of the
//! answers. Otherwise it has one stage.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::{RecordType, Rrset};
use mcdns_model::{
    ClusterName,
    collections::CollectBTree as _,
    traffic::{AnswerPool, NameAnswers, Selection, SteeredName},
};

use smallvec::SmallVec;

use super::by_rule::{ByRule, RuleTables};
use crate::{
    EncodedRrset,
    clients::{HashedLocation, LocationIndex, stable_hash},
    zones::node::encode_record,
};

/// A [`SteeredName`] in the form that queries read. A single stage and short RRsets are inline, which saves a query two
/// cache misses.
#[derive(Debug, Clone)]
pub(super) struct EncodedName {
    pub(super) source: Arc<SteeredName>,
    pub(super) selection: Selection,
    /// Empty if `by_client` is set, so that queries for other names need not test `by_client`.
    pub(super) stages: SmallVec<EncodedStage, 1>,
    pub(super) by_client: Option<Box<ByClient>>,
}

/// The answers of a name that has different pools for different clients.
#[derive(Debug, Clone)]
pub(super) enum ByClient {
    Cluster(ByCluster),
    Rule(ByRule),
}

/// The answers of a name that depend on the client's cluster.
#[derive(Debug, Clone)]
pub(super) struct ByCluster {
    pub(super) clusters: BTreeMap<ClusterName, EncodedName>,
    pub(super) others: EncodedName,
}

#[derive(Debug, Clone)]
pub(super) struct EncodedStage {
    /// The sum of the percentages of this stage and those before it.
    pub(super) end: u32,
    /// For A and for AAAA. The first holds the CNAMEs of an alias.
    candidates: [Candidates; 2],
    pub(super) is_alias: bool,
}

/// The pools of a stage that have one type. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct Candidates {
    pub(super) pools: Arc<[EncodedPool]>,
    /// The records of all pools, each once; empty if an answer has one pool.
    pub(super) all: Arc<[u8]>,
    /// Whether two pools share a record.
    pub(super) overlap: bool,
    /// `None` without proximity, or with one pool.
    pub(super) by_location: Option<Arc<LocationIndex<Self>>>,
}

/// The records of one type in one pool.
#[derive(Debug, Clone)]
pub struct EncodedPool {
    name: ClusterName,
    pub(super) hash: u64,
    pub(super) weight: u32,
    pub(super) locations: Arc<[HashedLocation]>,
    pub(super) octets: SmallVec<u8, 32>,
}

impl EncodedName {
    pub(super) fn new(NameAnswers { general: source, by_rule }: NameAnswers, tables: &mut RuleTables) -> Self {
        let others = Self::general(Arc::clone(&source));
        let by_client = if let Some(by_rule) = by_rule {
            ByClient::Rule(ByRule::new(by_rule, others, tables))
        } else if source.by_cluster.is_empty() {
            return others;
        } else {
            let clusters = source.by_cluster.iter().map(|(cluster, own)| (cluster.clone(), Self::general(own.clone())));
            ByClient::Cluster(ByCluster { clusters: clusters.collect_btree(), others })
        };
        // As with proximity, the answer depends on where the client is.
        let selection = Selection { proximity: true, affinity: source.selection.affinity, ..Selection::default() };
        Self { source, selection, stages: SmallVec::new(), by_client: Some(by_client.into()) }
    }

    /// Returns its answers by client rule, if it has any.
    #[inline]
    pub(super) fn by_rule(&self) -> Option<&ByRule> {
        match self.by_client.as_deref()? {
            ByClient::Rule(by_rule) => Some(by_rule),
            ByClient::Cluster(_) => None,
        }
    }

    /// Whether every answer to this type is an address RRset.
    #[inline]
    pub(super) fn always_has(&self, record_type: RecordType) -> bool {
        if self.stages.is_empty() {
            return self.by_rule().is_some_and(|by_rule| by_rule.always_has(record_type));
        }
        self.stages.iter().all(|stage| !stage.is_alias && stage.candidates(record_type).is_some())
    }

    /// Encodes the stages of `source` only, without its answers for the clients in particular clusters.
    pub(super) fn general(source: Arc<SteeredName>) -> Self {
        let mut end = 0;
        let stages = source.stages.iter().map(|stage| {
            end += u32::from(stage.percent);
            let of = |record_type| Candidates::new(&stage.pools, record_type, source.selection);
            let aliases = of(RecordType::CNAME);
            let is_alias = !aliases.pools.is_empty();
            let candidates =
                if is_alias { [aliases, Candidates::default()] } else { [RecordType::A, RecordType::AAAA].map(of) };
            EncodedStage { end, candidates, is_alias }
        });
        Self { selection: source.selection, stages: stages.collect(), by_client: None, source }
    }
}

impl EncodedStage {
    /// Returns the pools that can answer a query for this type. ANY gets one RRset (RFC 8482 section 4.1).
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub(super) fn candidates(&self, record_type: RecordType) -> Option<&Candidates> {
        let index = match record_type {
            _ if self.is_alias => 0,
            RecordType::A => 0,
            RecordType::AAAA => 1,
            RecordType::ANY => usize::from(self.candidates[0].pools.is_empty()),
            _ => return None,
        };
        Some(&self.candidates[index]).filter(|candidates| !candidates.pools.is_empty())
    }
}

impl Candidates {
    fn new(pools: &[AnswerPool], record_type: RecordType, selection: Selection) -> Self {
        let has_type = |rrset: &&Rrset| rrset.record_type == record_type && !rrset.data().is_empty();
        let found: Vec<_> = pools.iter().filter_map(|pool| Some((pool, pool.rrsets.iter().find(has_type)?))).collect();
        // Any of the pools may end up in one RRset, which has one TTL.
        let ttl = found.iter().map(|(_, rrset)| rrset.ttl).min().unwrap_or_default();
        let encode = |(pool, rrset): &(&AnswerPool, &Rrset)| {
            let mut octets = Vec::new();
            rrset.data().iter().for_each(|data| encode_record(&mut octets, record_type, ttl, data));
            EncodedPool {
                name: pool.name.clone(),
                hash: stable_hash(&pool.name),
                weight: pool.weight.max(1),
                locations: if selection.proximity {
                    pool.locations.iter().map(HashedLocation::of).collect()
                } else {
                    Arc::default()
                },
                octets: SmallVec::from(&octets[..]),
            }
        };
        let mut all = Self::of(found.iter().map(encode).collect(), selection);
        if selection.proximity && all.pools.len() > 1 {
            let locations: Vec<&[HashedLocation]> = all.pools.iter().map(|pool| &*pool.locations).collect();
            let pool = |index: &usize| all.pools[*index].clone();
            let index =
                LocationIndex::new(&locations, |indices| Self::of(indices.iter().map(pool).collect(), selection));
            all.by_location = Some(Arc::new(index));
        }
        all
    }

    fn of(pools: Arc<[EncodedPool]>, selection: Selection) -> Self {
        let merged = pools.iter().filter(|pool| !selection.one_pool && !is_alias(&pool.octets));
        let records = merged.flat_map(|pool| pool.octets.chunks(record_length(&pool.octets)));
        let all: BTreeSet<&[u8]> = records.clone().collect_btree();
        let overlap = all.len() < records.count();
        let all = all.into_iter().flatten().copied().collect();
        Self { pools, all, overlap, by_location: None }
    }
}

fn is_alias(octets: &[u8]) -> bool {
    EncodedRrset::new(octets, 1).record_type() == RecordType::CNAME
}

/// The length of each record of an encoded A or AAAA RRset.
#[inline]
pub(super) fn record_length(octets: &[u8]) -> usize {
    12 + usize::from(octets[11])
}

impl EncodedPool {
    /// The cluster, external target or `setIdentifier` of a DNSEndpoint. It is empty for the CNAME by which a region or
    /// availability zone name falls back to the level above.
    #[inline]
    pub fn name(&self) -> &ClusterName {
        &self.name
    }

    /// A hash of the name.
    #[inline]
    pub fn tag(&self) -> u64 {
        self.hash
    }
}
