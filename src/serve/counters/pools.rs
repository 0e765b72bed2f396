//! Steered answers by pool: a table of fixed size for each responder, which alone writes to it.

use std::{
    array,
    collections::BTreeMap,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use mcdns_answer::EncodedPool;
use mcdns_model::ClusterName;

use super::step;

/// Pools that are counted separately.
const PLACES: usize = 256;
/// How many places are tried for a pool.
const TRIES: usize = 32;

/// Steered answers since the start. An answer with the addresses of several pools counts for each.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PoolTotals {
    /// By cluster, external target or set identifier; at most 256.
    pub by_pool: BTreeMap<ClusterName, u64>,
    /// For all further pools.
    pub others: u64,
}

#[derive(Debug)]
#[repr(align(128))]
pub(crate) struct PoolCells {
    places: [Place; PLACES],
    others: AtomicU64,
}

#[derive(Debug, Default)]
struct Place {
    /// The tag and the name of the first pool that was counted here.
    pool: OnceLock<(u64, ClusterName)>,
    answers: AtomicU64,
}

impl Default for PoolCells {
    fn default() -> Self {
        Self { places: array::from_fn(|_| Place::default()), others: AtomicU64::new(0) }
    }
}

impl PoolCells {
    #[inline]
    pub(crate) fn count(&self, pool: &EncodedPool) {
        let first = usize::from(pool.tag().to_le_bytes()[0]);
        let place = &self.places[first];
        if place.pool.get().is_some_and(|(tag, _)| *tag == pool.tag()) {
            step(&place.answers);
        } else {
            self.count_from(first, pool);
        }
    }

    /// Finds or takes a place for the pool.
    #[inline(never)]
    fn count_from(&self, first: usize, pool: &EncodedPool) {
        if pool.name().is_empty() {
            return;
        }
        let mut places = (first..first + TRIES).map(|at| &self.places[at % PLACES]);
        let own = places.find(|place| place.pool.get_or_init(|| (pool.tag(), pool.name().clone())).0 == pool.tag());
        step(own.map_or(&self.others, |place| &place.answers));
    }

    pub(super) fn add_to(&self, totals: &mut PoolTotals) {
        totals.others += self.others.load(Ordering::Relaxed);
        for place in &self.places {
            let Some((_, name)) = place.pool.get() else { continue };
            let has_room = totals.by_pool.len() < PLACES || totals.by_pool.contains_key(name);
            let sum = if has_room { totals.by_pool.entry(name.clone()).or_default() } else { &mut totals.others };
            *sum += place.answers.load(Ordering::Relaxed);
        }
    }
}
