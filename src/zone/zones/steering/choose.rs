//! Chooses the answer to one query for a steered name.
//!
//! A name is *steered* if its answer is chosen for each query, for example by weight or by the client's location.
//! During a drain, a name has several *stages*: alternative sets of pools, each of which gets a percentage of the
//! answers. Otherwise it has one stage.
//!
//! The steps are: pick a stage, keep its pools that have the queried address family, keep the nearest of those, pick
//! one by weight, apply `maxAddresses`, and rotate the addresses. With *affinity*, a hash of the client's subnet
//! replaces the random numbers. The *scope* is the number of leading bits of the client's address that the answer
//! depends on (RFC 7871).

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use mcdns_dns::RecordType;
use mcdns_model::{
    traffic::{Affinity, Selection},
    view::{MAX_PRIVACY_PREFIX, is_private, privacy_prefix},
};

use super::{
    Steered,
    by_rule::NoPool,
    draw::{GOLDEN, below, mix, score, subnet_hash},
    encoded::{ByClient, ByCluster, Candidates, EncodedName, EncodedPool, EncodedStage, record_length},
};
use crate::{
    EncodedRrset, Snapshot,
    clients::{ClientMap, Nearest, Position, Proximity},
};

/// Octets of an encoded A and AAAA record.
const A_RECORD: usize = 16;
const AAAA_RECORD: usize = 28;
/// The buffers start with room for this many pools and octets. They grow once for a larger answer.
const POOLS: usize = 256;
const OCTETS: usize = 4096;

/// The address that an answer is chosen for.
#[derive(Debug, Clone, Copy)]
pub enum Requester<'a> {
    /// The source of the query.
    Source(&'a SocketAddr),
    /// The address of its client subnet option.
    Subnet(&'a IpAddr),
}

/// The answer at a steered name.
#[derive(Debug, Clone, Copy)]
pub enum Chosen<'a> {
    /// An A or AAAA RRset.
    Addresses(Window<'a>),
    /// A CNAME.
    Alias(EncodedRrset<'a>),
    /// The name has no records of the type.
    NoData,
}

/// Consecutive records of an address RRset, wrapping around at its end.
#[derive(Debug, Clone, Copy)]
pub struct Window<'a> {
    /// Encoded records, as in [`EncodedRrset::octets`]. The second part may be empty.
    pub parts: [&'a [u8]; 2],
    /// How many there are in both.
    pub records: u16,
}

/// The state and the buffers for choosing answers; create one per thread.
#[derive(Debug)]
pub struct Chooser {
    /// The counter behind random choices. It is hashed, so that the choices in one answer, or for alternating names,
    /// are independent.
    draws: u64,
    /// The rotation counter, which selects the first record of the next RRset.
    turn: u64,
    scope: u8,
    /// The source address of the last query with a client subnet; unspecified if the caller provides none.
    source: IpAddr,
    /// See [`Chooser::lacks_unread_pools`].
    lacks_unread_pools: bool,
    nearest: Vec<usize>,
    union: Vec<u8>,
}

impl<'a> Window<'a> {
    /// Returns the parts that have records.
    pub fn rrsets(self) -> impl Iterator<Item = EncodedRrset<'a>> {
        self.parts.into_iter().filter(|part| !part.is_empty()).map(|part| EncodedRrset::new(part, count_records(part)))
    }
}

impl Requester<'_> {
    #[inline]
    fn address(self) -> IpAddr {
        match self {
            // A dual-stack socket reports IPv4 clients as mapped addresses.
            Self::Source(source) => source.ip().to_canonical(),
            Self::Subnet(address) => *address,
        }
    }
}

impl Default for Chooser {
    fn default() -> Self {
        Self {
            draws: 0,
            turn: 0,
            scope: 0,
            source: Ipv4Addr::UNSPECIFIED.into(),
            lacks_unread_pools: false,
            nearest: Vec::with_capacity(POOLS),
            union: Vec::with_capacity(OCTETS),
        }
    }
}

impl Chooser {
    /// Begins a query that may have a client subnet, given its source address.
    #[inline]
    pub fn start_query(&mut self, source: IpAddr) {
        self.scope = 0;
        self.source = source;
    }

    /// Returns the address that was passed to [`Chooser::start_query`].
    #[inline]
    pub fn source(&self) -> IpAddr {
        self.source
    }

    /// Returns how many leading bits of the client's address the choices since the last call have depended on.
    #[inline]
    pub fn take_scope(&mut self) -> u8 {
        std::mem::take(&mut self.scope)
    }

    /// Whether the last client rule that was chosen has no pool, but may have one in a cluster that has not been read.
    pub fn lacks_unread_pools(&self) -> bool {
        self.lacks_unread_pools
    }

    /// Returns an address RRset in its next order.
    #[inline]
    pub fn rotate<'a>(&mut self, rrset: EncodedRrset<'a>) -> Window<'a> {
        let octets = rrset.octets();
        let records = rrset.records();
        let (last, first) = octets.split_at(next_turn(&mut self.turn, records) * record_length(octets));
        Window { parts: [first, last], records }
    }

    /// Chooses the answer to a query, and passes each pool that it is taken from to `count`.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub fn choose<'a>(
        &'a mut self,
        snapshot: &Snapshot,
        steered: Steered<'a>,
        record_type: RecordType,
        requester: Requester<'_>,
        mut count: impl FnMut(&EncodedPool),
    ) -> Chosen<'a> {
        let Some(name) = steered.0 else { return Chosen::NoData };
        let mut selection = &name.selection;
        let subnet = (selection.affinity == Affinity::ClientSubnet).then(|| subnet_hash(requester.address()));
        let stage = match &*name.stages {
            [only] => Some(only),
            _ => name.stage_at(subnet.map_or_else(|| draw(&mut self.draws), |(hash, _)| hash)),
        };
        let stage = if let Some(stage) = stage {
            stage
        } else {
            let Some((own, stage)) = self.stage_by_client(snapshot, name, requester) else { return Chosen::NoData };
            selection = own;
            stage
        };
        let Some(mut candidates) = stage.candidates(record_type) else {
            // With several stages, the empty answer depends on the subnet, because another stage may have records.
            self.scope = self.scope.max(subnet.filter(|_| name.stages.len() > 1).map_or(0, |(_, prefix)| prefix));
            return Chosen::NoData;
        };
        // A single alias is the same for all clients, so only the rest of the alias chain sets the scope.
        if let Some((_, prefix)) = subnet.filter(|_| !stage.is_alias || name.stages.len() + candidates.pools.len() > 2)
        {
            self.scope = self.scope.max(prefix);
        }
        let subnet = subnet.map(|(hash, _)| hash);
        let one_pool = selection.one_pool || stage.is_alias;
        let mut is_ranked = false;
        if let Some(by_location) = &candidates.by_location {
            let mut position = snapshot.clients().locate(requester.address());
            self.scope = self.scope.max(position.prefix);
            if !position.is_known()
                && let Some(source) = self.fallback_address(snapshot.clients(), name, requester)
            {
                position = snapshot.clients().locate(source);
            }
            match by_location.nearest(&position) {
                Nearest::All => {}
                Nearest::Group(group) => candidates = group,
                Nearest::Undecided => {
                    keep_nearest(position, &candidates.pools, &mut self.nearest);
                    is_ranked = true;
                }
            }
        }
        let Self { draws, turn, nearest, union, .. } = self;
        let octets: &[u8] = if is_ranked {
            let pools = nearest.iter().map(|index| &candidates.pools[*index]);
            let only = if one_pool { pick(pools.clone(), subnet, draws) } else { None };
            let pools = pools.filter(|pool| only.is_none_or(|only| std::ptr::eq(only, *pool)));
            unite(candidates, pools.inspect(|pool| count(pool)), union)
        } else if one_pool {
            let Some(pool) = pick(candidates.pools.iter(), subnet, draws) else { return Chosen::NoData };
            count(pool);
            &pool.octets
        } else {
            for pool in &*candidates.pools {
                count(pool);
            }
            &candidates.all
        };
        if stage.is_alias {
            return Chosen::Alias(EncodedRrset::new(octets, 1));
        }
        let length = record_length(octets);
        let records = count_records(octets);
        let kept = selection.max_addresses.map_or(records, |most| records.min(most.get()));
        let moves = kept < records || snapshot.rotates_addresses();
        let (last, first) = octets.split_at(if moves { next_turn(turn, records) * length } else { 0 });
        let first = &first[..first.len().min(usize::from(kept) * length)];
        Chosen::Addresses(Window { parts: [first, &last[..usize::from(kept) * length - first.len()]], records: kept })
    }

    /// Returns the selection and the stage at a name that has different pools for different clients.
    #[cold]
    #[inline(never)]
    fn stage_by_client<'a>(
        &mut self,
        snapshot: &Snapshot,
        name: &'a EncodedName,
        requester: Requester<'_>,
    ) -> Option<(&'a Selection, &'a EncodedStage)> {
        let client = requester.address();
        let uniform = if name.selection.affinity == Affinity::ClientSubnet {
            let (hash, prefix) = subnet_hash(client);
            self.scope = self.scope.max(prefix);
            hash
        } else {
            draw(&mut self.draws)
        };
        let map = snapshot.clients();
        let own = match name.by_client.as_deref()? {
            ByClient::Cluster(ByCluster { clusters, others }) => {
                let (cluster, prefix) = map.cluster_of(client);
                self.scope = self.scope.max(prefix);
                let cluster = cluster.or_else(|| map.cluster_of(self.fallback_address(map, name, requester)?).0);
                cluster.and_then(|cluster| clusters.get(cluster)).unwrap_or(others)
            }
            ByClient::Rule(by_rule) => {
                let (rule, prefix) = by_rule.select(map, client, uniform);
                self.scope = self.scope.max(prefix);
                let rule =
                    rule.or_else(|| by_rule.select(map, self.fallback_address(map, name, requester)?, uniform).0);
                let own = by_rule.answers_of(rule);
                self.lacks_unread_pools = matches!(own, Err(NoPool::Unread));
                own.ok()?
            }
        };
        Some((&own.selection, own.stage_at(uniform)?))
    }

    /// Returns the source address if the client subnet is private, and no network, rule or database knows it (RFC 7871
    /// section 11.3). Call this when a lookup of the client has found nothing.
    ///
    /// It narrows the scope even for a public subnet, whose cached answer must not reach such private ones.
    #[inline]
    fn fallback_address(&mut self, map: &ClientMap, name: &EncodedName, requester: Requester<'_>) -> Option<IpAddr> {
        let Requester::Subnet(&subnet) = requester else { return None };
        if self.scope < MAX_PRIVACY_PREFIX {
            self.scope = self.scope.max(privacy_prefix(subnet));
        }
        if !is_private(subnet) || self.source.is_unspecified() {
            return None;
        }
        let (is_located, map_prefix) = map.knows(subnet);
        let (has_rule, rule_prefix) = name.by_rule().map_or((false, 0), |by_rule| by_rule.matches(map, subnet));
        self.scope = self.scope.max(map_prefix).max(rule_prefix);
        (!is_located && !has_rule).then(|| self.source.to_canonical())
    }
}

impl EncodedName {
    /// Returns the stage for a uniformly distributed number. A client whose number is fixed, as with affinity, changes
    /// its stage only once during a drain.
    #[inline]
    pub(super) fn stage_at(&self, uniform: u64) -> Option<&EncodedStage> {
        let position = below(uniform, 100);
        self.stages.iter().find(|stage| position < u64::from(stage.end)).or(self.stages.last())
    }
}

/// Replaces `nearest` by the indices of the nearest pools.
pub(super) fn keep_nearest(position: Position<'_>, pools: &[EncodedPool], nearest: &mut Vec<usize>) {
    nearest.clear();
    let mut best = Proximity::UNKNOWN;
    for (index, pool) in pools.iter().enumerate() {
        let proximity = position.proximity(&pool.locations);
        if proximity < best {
            best = proximity;
            nearest.clear();
        }
        if proximity == best {
            nearest.push(index);
        }
    }
}

/// Picks a pool by weight: for the hash of a subnet always the same one, otherwise at random.
#[inline(always)]
#[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
pub(super) fn pick<'a>(
    mut pools: impl Iterator<Item = &'a EncodedPool> + Clone,
    subnet: Option<u64>,
    draws: &mut u64,
) -> Option<&'a EncodedPool> {
    if let Some(subnet) = subnet {
        return pools.min_by_key(|pool| score(subnet, pool.hash, pool.weight));
    }
    let position = below(draw(draws), pools.clone().map(|pool| u64::from(pool.weight)).sum());
    let mut end = 0;
    pools.find(|pool| {
        end += u64::from(pool.weight);
        position < end
    })
}

#[inline]
fn draw(draws: &mut u64) -> u64 {
    *draws = draws.wrapping_add(GOLDEN);
    mix(*draws)
}

/// Returns the index of the record that comes first in the next answer. The counter advances by the golden ratio,
/// because steps of 1 would never rotate an RRset of two records if queries alternated between two names.
#[inline]
fn next_turn(turn: &mut u64, records: u16) -> usize {
    let index = (((*turn >> 32) * u64::from(records)) >> 32) as usize;
    *turn = turn.wrapping_add(GOLDEN);
    index
}

/// Returns the records of some of the candidates, each once.
#[cold]
fn unite<'a, 'p>(
    candidates: &Candidates,
    pools: impl Iterator<Item = &'p EncodedPool>,
    union: &'a mut Vec<u8>,
) -> &'a [u8] {
    union.clear();
    pools.for_each(|pool| union.extend_from_slice(&pool.octets));
    match record_length(union) {
        _ if !candidates.overlap => {}
        A_RECORD => dedup::<A_RECORD>(union),
        _ => dedup::<AAAA_RECORD>(union),
    }
    union
}

#[inline]
fn count_records(octets: &[u8]) -> u16 {
    let records = if record_length(octets) == A_RECORD { octets.len() / A_RECORD } else { octets.len() / AAAA_RECORD };
    u16::try_from(records).unwrap_or(u16::MAX)
}

/// Removes repeated records of `SIZE` octets, without allocating.
#[cold]
fn dedup<const SIZE: usize>(octets: &mut Vec<u8>) {
    let (records, _) = octets.as_chunks_mut::<SIZE>();
    records.sort_unstable();
    let mut kept = 0;
    for index in 0..records.len() {
        if kept == 0 || records[index] != records[kept - 1] {
            records[kept] = records[index];
            kept += 1;
        }
    }
    octets.truncate(kept * SIZE);
}
