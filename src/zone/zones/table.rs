//! The names of one zone: a persistent hash table in two levels of [`Arc`]s.
//!
//! ```text
//!   groups (1 or 128) ──► shards (1, 2, 4 … each) ──► octets: header, slots, nodes
//!      highest bits            next bits                  lowest 32 bits of the hash
//! ```
//!
//! A change copies the list of groups, one list of shards and one shard. So its cost does not grow with the zone, and
//! readers of the previous version are unaffected. A group gets more shards when one of them is too full.
//!
//! A shard is one allocation: slots of 8 octets (low half of the hash, offset; open addressing), followed by nodes (see
//! [`super::node`]). The number of slots is stored in the list of shards and not in that allocation, which saves a
//! lookup one cache miss. That is a third of the search time if the table is larger than the CPU caches.
//!
//! Locks would make readers write to shared memory, and copying the zone would make every change as slow as the zone is
//! large. In return, names are unordered, and a snapshot keeps old shards alive until its last reader drops it.

use std::{hint::black_box, sync::Arc};

use super::{
    node::Node,
    shared_records::{MIN_SHARED, append_sharing},
};

/// One allocation with a few dozen nodes.
#[derive(Debug, Clone)]
pub(super) struct Shard {
    /// Slots and nodes.
    octets: Arc<[u8]>,
    slots: u32,
    nodes: u32,
}
/// Shards of one group; their number is a power of two.
pub(super) type Group = Arc<[Shard]>;

/// Groups of a zone that is not small; a power of two.
pub(super) const MANY_GROUPS: usize = 128;
/// Zones with at least this many nodes have [`MANY_GROUPS`]: in smaller ones, the lists would cost more than the nodes.
pub(super) const SMALL_ZONE: usize = 256;
/// Largest average number of nodes per shard right after its group was laid out.
const GOOD_SHARD: usize = 64;
/// A shard with more nodes has its group laid out anew with more shards.
pub(super) const FULL_SHARD: usize = 160;
/// Octets of a slot.
const SLOT: usize = 8;
/// Octets that a shard may grow by in one change without its buffer growing.
const SPARE: usize = 1024;

/// The nodes of a zone by owner name below the apex.
#[derive(Debug, Clone)]
pub(super) struct Table {
    pub(super) groups: Vec<Group>,
    /// Nodes in all shards.
    pub(super) nodes: usize,
}

impl Table {
    pub(super) fn new() -> Self {
        Self { groups: vec![single(empty_shard())], nodes: 0 }
    }

    /// The node with this key, the owner name's labels below the apex; `STAR` puts the label `*` in front.
    /// `hash` is that of the whole name.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call saves and loads a dozen registers")]
    pub(super) fn find<const STAR: bool>(&self, hash: u64, key: &[u8]) -> Option<Node<'_>> {
        let shard = self.shard(hash);
        let (_, offset) = next_tagged(shard, first_slot(low_half(hash), shard.slots()), hash)?;
        let node = shard.node(offset);
        if is_key::<STAR>(node.key(), key) {
            return Some(node);
        }
        find_offset::<STAR>(shard, hash, key).map(|offset| shard.node(offset))
    }

    /// Offset of the node in its shard.
    pub(super) fn find_offset(&self, hash: u64, key: &[u8]) -> Option<u32> {
        find_offset::<false>(self.shard(hash), hash, key)
    }

    /// The shard that holds a name with this hash, if any does.
    #[inline]
    pub(super) fn shard(&self, hash: u64) -> &Shard {
        let group = &self.groups[group_of(self.groups.len(), hash)];
        &group[shard_of(self.groups.len(), group.len(), hash)]
    }

    /// All nodes, in no particular order.
    pub(super) fn nodes(&self) -> impl Iterator<Item = Node<'_>> {
        self.groups.iter().flat_map(|group| group.iter()).flat_map(nodes_of)
    }
}

/// Reads the slot of each hash, and then its node; see [`super::prefetch`].
pub(super) fn prefetch(names: &[(&Shard, u64)]) {
    for (shard, hash) in names {
        black_box(shard.octets.get(first_slot(low_half(*hash), shard.slots()) * SLOT).copied());
    }
    for (shard, hash) in names {
        if let Some((_, offset)) = next_tagged(shard, first_slot(low_half(*hash), shard.slots()), *hash) {
            // Most nodes span two cache lines.
            black_box([0, 64].map(|line| shard.octets.get(offset as usize + line).copied()));
        }
    }
}

/// Returns the index of the group for a hash, from its highest bits.
#[inline]
#[expect(clippy::cast_possible_truncation, reason = "the result is below `groups`")]
pub(super) fn group_of(groups: usize, hash: u64) -> usize {
    ((u128::from(hash) * groups as u128) >> 64) as usize
}

/// Returns the index of the shard within its group, from the bits below those that select the group.
#[inline]
pub(super) fn shard_of(groups: usize, shards: usize, hash: u64) -> usize {
    group_of(shards, hash.wrapping_mul(groups as u64))
}

/// How many shards a group with this many nodes gets.
pub(super) fn good_shard_count(nodes: usize) -> usize {
    nodes.div_ceil(GOOD_SHARD).next_power_of_two()
}

impl Shard {
    /// The node at this offset.
    #[inline]
    pub(super) fn node(&self, offset: u32) -> Node<'_> {
        Node::at(&self.octets, offset)
    }

    /// Octets of slots and nodes.
    pub(super) fn octets(&self) -> usize {
        self.octets.len()
    }

    /// How many nodes there are.
    pub(super) fn nodes(&self) -> usize {
        self.nodes as usize
    }

    /// How many slots there are.
    pub(super) fn slots(&self) -> usize {
        self.slots as usize
    }

    /// The node in one of the slots, if it has one.
    pub(super) fn slot_node(&self, slot: usize) -> Option<Node<'_>> {
        let (_, offset) = slot_at(&self.octets, slot * SLOT);
        (offset != 0).then(|| self.node(offset))
    }

    /// The low half of each node's hash, and its offset.
    pub(super) fn places(&self) -> impl Iterator<Item = (u32, u32)> + Clone {
        (0..self.slots()).map(|slot| slot_at(&self.octets, slot * SLOT)).filter(|&(_, offset)| offset != 0)
    }
}

/// A shard without nodes.
pub(super) fn empty_shard() -> Shard {
    Shard { octets: Arc::from([]), slots: 0, nodes: 0 }
}

/// A group of one shard.
pub(super) fn single(shard: Shard) -> Group {
    Arc::from([shard])
}

/// The nodes of one shard.
pub(super) fn nodes_of(shard: &Shard) -> impl Iterator<Item = Node<'_>> {
    shard.places().map(|(_, offset)| shard.node(offset))
}

/// Fills a buffer with a shard, node by node; the buffer is kept for the next shard.
#[derive(Debug, Default)]
pub(super) struct ShardBuilder {
    octets: Vec<u8>,
    slots: usize,
    nodes: usize,
    /// Where the last node begins.
    last_node: usize,
    /// How many nodes are large enough to share their RRsets.
    large_nodes: usize,
}

impl ShardBuilder {
    /// Reserves room for a shard of about this many octets. Otherwise the buffer could grow to twice that size, and the
    /// allocator returns such large blocks to the system, which causes page faults for each new shard.
    pub(super) fn reserve(&mut self, octets: usize) {
        self.octets.clear();
        self.octets.reserve(octets + SPARE);
    }

    /// Starts a shard with room for exactly `nodes`.
    pub(super) fn start(&mut self, nodes: usize) {
        // Two thirds full: a miss looks at five slots on average, and a slot costs less than a node's key.
        self.slots = if nodes == 0 { 0 } else { nodes + nodes / 2 + 1 };
        self.nodes = nodes;
        self.octets.clear();
        self.octets.resize(self.slots * SLOT, 0);
        self.last_node = self.octets.len();
        self.large_nodes = 0;
    }

    /// Takes a slot for the node with this low half of the hash; the caller appends its octets to the buffer returned.
    #[expect(clippy::cast_possible_truncation, reason = "a few hundred nodes take less than 4 GiB")]
    pub(super) fn node(&mut self, low_hash: u32) -> &mut Vec<u8> {
        self.end_node();
        let mut slot = first_slot(low_hash, self.slots);
        while slot_at(&self.octets, slot * SLOT).1 != 0 {
            slot = if slot + 1 == self.slots { 0 } else { slot + 1 };
        }
        let at = slot * SLOT;
        let offset = self.octets.len() as u32;
        self.octets[at..at + 4].copy_from_slice(&low_hash.to_le_bytes());
        self.octets[at + 4..at + 8].copy_from_slice(&offset.to_le_bytes());
        &mut self.octets
    }

    #[expect(clippy::cast_possible_truncation, reason = "a shard has a few hundred nodes")]
    pub(super) fn finish(&mut self) -> Shard {
        self.end_node();
        let octets = if self.large_nodes > 1 { self.with_shared_records().into() } else { self.octets[..].into() };
        Shard { octets, slots: self.slots as u32, nodes: self.nodes as u32 }
    }

    fn end_node(&mut self) {
        self.large_nodes += usize::from(self.octets.len() - self.last_node > MIN_SHARED);
        self.last_node = self.octets.len();
    }

    /// Returns the shard with equal large RRsets stored once.
    fn with_shared_records(&self) -> Vec<u8> {
        let slots = (0..self.slots).map(|slot| (slot * SLOT, slot_at(&self.octets, slot * SLOT).1));
        let used = slots.filter(|(_, offset)| *offset != 0);
        let (places, nodes): (Vec<usize>, Vec<Node<'_>>) =
            used.map(|(at, offset)| (at, Node::at(&self.octets, offset))).unzip();
        let mut octets = self.octets[..self.slots * SLOT].to_vec();
        for (at, offset) in places.into_iter().zip(append_sharing(&nodes, &mut octets)) {
            octets[at + 4..at + SLOT].copy_from_slice(&offset.to_le_bytes());
        }
        octets
    }
}

/// Returns the offset of the node with this key. This is the slow path of [`Table::find`], where the first node with a
/// matching half of the hash is nearly always the right one. An inlined loop would make every lookup save registers.
#[cold]
#[inline(never)]
fn find_offset<const STAR: bool>(shard: &Shard, hash: u64, key: &[u8]) -> Option<u32> {
    let mut slot = first_slot(low_half(hash), shard.slots());
    loop {
        let (found, offset) = next_tagged(shard, slot, hash)?;
        if is_key::<STAR>(shard.node(offset).key(), key) {
            return Some(offset);
        }
        slot = slot_behind(shard, found);
    }
}

/// The first slot from `slot` on that has this half of the hash, and the offset in it; none where a free slot comes
/// first.
#[inline(always)]
#[expect(clippy::inline_always, reason = "as for its caller")]
fn next_tagged(shard: &Shard, mut slot: usize, hash: u64) -> Option<(usize, u32)> {
    // The whole shard is treated as slots, so that there is only one bounds check. `slot` never reaches the nodes.
    let (slots, _) = shard.octets.as_chunks();
    // A third of the slots is free, so the loop terminates.
    while let Some(&octets) = slots.get(slot) {
        let (tag, offset) = halves(octets);
        if offset == 0 {
            return None;
        }
        if tag == low_half(hash) {
            return Some((slot, offset));
        }
        slot = slot_behind(shard, slot);
    }
    None
}

#[inline]
fn slot_behind(shard: &Shard, slot: usize) -> usize {
    if slot + 1 == shard.slots() { 0 } else { slot + 1 }
}

#[inline]
#[expect(clippy::cast_possible_truncation, reason = "the low half is wanted")]
fn low_half(hash: u64) -> u32 {
    hash as u32
}

#[inline]
fn is_key<const STAR: bool>(stored: &[u8], key: &[u8]) -> bool {
    if STAR { stored.strip_prefix(b"\x01*") == Some(key) } else { stored == key }
}

#[inline]
fn first_slot(low_hash: u32, slots: usize) -> usize {
    ((u64::from(low_hash) * slots as u64) >> 32) as usize
}

/// Low half of the hash, and offset.
#[inline]
fn slot_at(octets: &[u8], at: usize) -> (u32, u32) {
    let mut bytes = [0; SLOT];
    bytes.copy_from_slice(&octets[at..at + SLOT]);
    halves(bytes)
}

#[inline]
#[expect(clippy::cast_possible_truncation, reason = "the halves are wanted")]
fn halves(slot: [u8; SLOT]) -> (u32, u32) {
    let slot = u64::from_le_bytes(slot);
    (slot as u32, (slot >> 32) as u32)
}
