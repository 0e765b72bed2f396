//! Counts how often each pool is chosen for an answer.
//!
//! A *pool* is a group of records that a traffic policy can choose, such as the addresses of one cluster. An answer
//! that is chosen in this way is *steered*. Each `Responder` (one per thread and listener) has a fixed-size hash table
//! that only it writes to.

use std::{
    array,
    collections::BTreeMap,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use mcdns_model::ClusterName;
use mcdns_zone::EncodedPool;

use super::increment;

/// The maximum number of pools that get their own counter.
const SLOTS: usize = 256;
/// How many slots are tried for a pool.
const MAX_PROBES: usize = 32;

/// Steered answers since the start. An answer with the addresses of several pools counts for each.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PoolTotals {
    /// By cluster, external target or set identifier; at most 256.
    pub by_pool: BTreeMap<ClusterName, u64>,
    /// Answers from the pools that did not fit into `by_pool`.
    pub others: u64,
}

#[derive(Debug)]
#[repr(align(128))]
pub(crate) struct PoolCells {
    slots: [Slot; SLOTS],
    others: AtomicU64,
}

#[derive(Debug, Default)]
struct Slot {
    /// The pool that occupies this slot: the hash of its name (its tag), and the name.
    pool: OnceLock<(u64, ClusterName)>,
    answers: AtomicU64,
}

impl Default for PoolCells {
    fn default() -> Self {
        Self { slots: array::from_fn(|_| Slot::default()), others: AtomicU64::new(0) }
    }
}

impl PoolCells {
    #[inline]
    pub(crate) fn count(&self, pool: &EncodedPool) {
        let first = usize::from(pool.tag().to_le_bytes()[0]);
        let slot = &self.slots[first];
        if slot.pool.get().is_some_and(|(tag, _)| *tag == pool.tag()) {
            increment(&slot.answers);
        } else {
            self.count_from(first, pool);
        }
    }

    /// Counts an answer in the pool's slot, which is found or claimed by linear probing.
    #[inline(never)]
    fn count_from(&self, first: usize, pool: &EncodedPool) {
        if pool.name().is_empty() {
            return;
        }
        let mut slots = (first..first + MAX_PROBES).map(|at| &self.slots[at % SLOTS]);
        let own = slots.find(|slot| slot.pool.get_or_init(|| (pool.tag(), pool.name().clone())).0 == pool.tag());
        increment(own.map_or(&self.others, |slot| &slot.answers));
    }

    pub(super) fn add_to(&self, totals: &mut PoolTotals) {
        totals.others += self.others.load(Ordering::Relaxed);
        for slot in &self.slots {
            let Some((_, name)) = slot.pool.get() else { continue };
            let has_room = totals.by_pool.len() < SLOTS || totals.by_pool.contains_key(name);
            let sum = if has_room { totals.by_pool.entry(name.clone()).or_default() } else { &mut totals.others };
            *sum += slot.answers.load(Ordering::Relaxed);
        }
    }
}
