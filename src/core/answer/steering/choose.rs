//! Chooses one answer: stage, family, proximity, weights, `maxAddresses`, rotation.

use std::net::{IpAddr, SocketAddr};

use super::{
    Steered,
    draw::{GOLDEN, below, mix, score, subnet_hash},
    encoded::{EncodedName, EncodedPool, EncodedStage},
};
use crate::{
    answer::{EncodedRrset, Snapshot},
    clients::{Position, Proximity},
    dns::RecordType,
    traffic::Affinity,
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
    Addresses(EncodedRrset<'a>),
    /// A CNAME.
    Alias(EncodedRrset<'a>),
    /// The name has no records of the type.
    NoData,
}

/// The state and the buffers for choosing answers; create one per thread.
#[derive(Debug)]
pub struct Chooser {
    /// Draws are hashed, so that the choices in one answer, or for alternating names, are independent.
    draws: u64,
    /// Gives the first record of the next RRset.
    turn: u64,
    scope: u8,
    nearest: Vec<usize>,
    union: Vec<u8>,
    window: Vec<u8>,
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
        let (union, window) = (Vec::with_capacity(OCTETS), Vec::with_capacity(OCTETS));
        Self { draws: 0, turn: 0, scope: 0, nearest: Vec::with_capacity(POOLS), union, window }
    }
}

impl Chooser {
    /// Returns how many leading bits of the client's address the choices since the last call have depended on.
    #[inline]
    pub fn take_scope(&mut self) -> u8 {
        std::mem::take(&mut self.scope)
    }

    /// Returns the offset of the record that the next answer with this RRset starts with.
    #[inline]
    pub fn next_offset(&mut self, rrset: EncodedRrset<'_>) -> usize {
        let record = if rrset.record_type() == RecordType::A { A_RECORD } else { AAAA_RECORD };
        next_turn(&mut self.turn, rrset.records()) * record
    }

    /// Returns a copy of an address RRset in its next order.
    pub fn rotate<'a>(&'a mut self, rrset: EncodedRrset<'a>) -> EncodedRrset<'a> {
        let offset = self.next_offset(rrset);
        EncodedRrset::new(window(&mut self.window, rrset.octets(), offset, rrset.octets().len()), rrset.records())
    }

    /// Chooses the answer to a query, and passes each pool that it is taken from to `count`.
    #[inline]
    pub fn choose<'a>(
        &'a mut self,
        snapshot: &Snapshot,
        steered: Steered<'a>,
        record_type: RecordType,
        requester: Requester<'_>,
        mut count: impl FnMut(&EncodedPool),
    ) -> Chosen<'a> {
        let Some(name) = steered.0 else { return Chosen::NoData };
        let selection = name.selection;
        let subnet = (selection.affinity == Affinity::ClientSubnet).then(|| subnet_hash(requester.address()));
        let stage = match &*name.stages {
            [only] => Some(only),
            _ => name.stage_at(subnet.map_or_else(|| self.draw(), |(hash, _)| hash)),
        };
        let Some((stage, candidates)) = stage.and_then(|stage| Some((stage, stage.candidates(record_type)?))) else {
            return Chosen::NoData;
        };
        let pools = &*candidates.pools;
        // A fallback that all clients get leaves the scope to the rest of the chain.
        if let Some((_, prefix)) = subnet.filter(|_| !stage.is_alias || name.stages.len() + pools.len() > 2) {
            self.scope = self.scope.max(prefix);
        }
        let is_narrowed = selection.proximity && pools.len() > 1 && {
            let position = snapshot.clients().locate(requester.address());
            self.scope = self.scope.max(position.prefix);
            keep_nearest(&position, pools, &mut self.nearest);
            self.nearest.len() < pools.len()
        };
        let nearest = self.nearest.iter().map(|index| &pools[*index]);
        let (subnet, draws) = (subnet.map(|(hash, _)| hash), &mut self.draws);
        let only = match (selection.one_pool || stage.is_alias, is_narrowed) {
            (_, true) if self.nearest.len() == 1 => Some(&pools[self.nearest[0]]),
            (true, true) => pick(nearest.clone(), subnet, draws),
            (true, false) => pick(pools.iter(), subnet, draws),
            (false, _) => None,
        };
        let octets: &[u8] = if let Some(pool) = only {
            count(pool);
            if stage.is_alias {
                return Chosen::Alias(pool.alias());
            }
            &pool.octets
        } else if is_narrowed {
            self.union.clear();
            for pool in nearest {
                count(pool);
                self.union.extend_from_slice(&pool.octets);
            }
            if candidates.overlap {
                if is_ipv4(&self.union) {
                    dedup::<A_RECORD>(&mut self.union);
                } else {
                    dedup::<AAAA_RECORD>(&mut self.union);
                }
            }
            &self.union
        } else {
            pools.iter().for_each(count);
            &candidates.all
        };
        let (record, records) = if is_ipv4(octets) {
            (A_RECORD, octets.len() / A_RECORD)
        } else {
            (AAAA_RECORD, octets.len() / AAAA_RECORD)
        };
        let records = u16::try_from(records).unwrap_or(u16::MAX);
        let kept = selection.max_addresses.map_or(records, |most| records.min(most.get()));
        let moves = records > 1 && (kept < records || snapshot.rotates_addresses());
        let first = if moves { next_turn(&mut self.turn, records) } else { 0 };
        let octets = window(&mut self.window, octets, first * record, usize::from(kept) * record);
        Chosen::Addresses(EncodedRrset::new(octets, kept))
    }

    #[inline]
    fn draw(&mut self) -> u64 {
        draw(&mut self.draws)
    }
}

impl EncodedName {
    /// Returns the stage for a uniform number. A client with a fixed number moves once during a drain.
    #[inline]
    pub(super) fn stage_at(&self, uniform: u64) -> Option<&EncodedStage> {
        let position = below(uniform, 100);
        self.stages.iter().find(|stage| position < u64::from(stage.end)).or(self.stages.last())
    }
}

/// Replaces `nearest` by the indices of the nearest pools.
#[inline]
pub(super) fn keep_nearest(position: &Position<'_>, pools: &[EncodedPool], nearest: &mut Vec<usize>) {
    nearest.clear();
    let mut best = Proximity::UNKNOWN;
    for (index, pool) in pools.iter().enumerate() {
        let proximity = position.proximity(&pool.sites);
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
#[inline]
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

/// Returns an index below `records`. A plain counter would never move an RRset of two records if queries alternated
/// between two names.
#[inline]
fn next_turn(turn: &mut u64, records: u16) -> usize {
    let index = (((*turn >> 32) * u64::from(records)) >> 32) as usize;
    *turn = turn.wrapping_add(GOLDEN);
    index
}

/// Returns `length` octets from `offset` on, continuing at the start.
#[inline]
fn window<'a>(buffer: &'a mut Vec<u8>, octets: &'a [u8], offset: usize, length: usize) -> &'a [u8] {
    if let Some(contiguous) = octets.get(offset..offset + length) {
        return contiguous;
    }
    buffer.clear();
    buffer.extend_from_slice(&octets[offset..]);
    buffer.extend_from_slice(&octets[..offset + length - octets.len()]);
    buffer
}

#[inline]
fn is_ipv4(octets: &[u8]) -> bool {
    EncodedRrset::new(octets, 1).record_type() == RecordType::A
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
