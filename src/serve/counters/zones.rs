//! Counts answers by zone. Each thread has a fixed-size hash table, keyed by the zone's *tag*, a hash of its apex.
//!
//! A table never grows or evicts; zones that do not fit share one set of counters. The reader maps tags to names, using
//! the zones that are served at that time.

use std::{
    array,
    collections::BTreeMap,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use super::increment;
use crate::{respond::Reply, wire::AA};

/// Slots in a thread's table, 64 octets each. More zones than this would be more series than metrics can sensibly
/// hold.
const SLOTS: usize = 1024;
/// How many slots are tried for a zone.
const MAX_PROBES: usize = 16;
/// Spreads tags over the slots (2⁶⁴ divided by the golden ratio).
const HASH_MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;
/// Number of [`ZoneOutcome`] variants.
const OUTCOMES: usize = 7;

/// The kind of answer that a zone gave.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ZoneOutcome {
    /// NOERROR with an answer, even if it is only an alias.
    Answer,
    /// NOERROR without an answer: the name exists, but not with this type (RFC 2308 section 2.2).
    NoData,
    /// NXDOMAIN.
    NxDomain,
    /// A referral: the name belongs to a delegated zone below.
    Referral,
    /// TC was set, so that the client retries over a stream.
    Truncated,
    /// REFUSED.
    Refused,
    /// Any other RCODE.
    Error,
}

/// A zone's answers, by [`ZoneOutcome`] in the order of [`ZoneOutcome::ALL`].
pub type ZoneTotals = [u64; OUTCOMES];

impl ZoneOutcome {
    /// All outcomes, in the order of their discriminants.
    pub const ALL: [Self; OUTCOMES] =
        [Self::Answer, Self::NoData, Self::NxDomain, Self::Referral, Self::Truncated, Self::Refused, Self::Error];

    /// The name used in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Answer => "answer",
            Self::NoData => "nodata",
            Self::NxDomain => "nxdomain",
            Self::Referral => "referral",
            Self::Truncated => "truncated",
            Self::Refused => "refused",
            Self::Error => "error",
        }
    }

    /// The outcome of an answer with NOERROR.
    #[inline]
    pub(super) fn without_error(reply: &Reply<'_>) -> Self {
        match reply.octets {
            _ if reply.truncated => Self::Truncated,
            [_, _, flags, _, _, _, 0, 0, ..] if flags & AA == 0 => Self::Referral,
            [_, _, _, _, _, _, 0, 0, ..] => Self::NoData,
            _ => Self::Answer,
        }
    }

    /// The outcome of an answer with another RCODE.
    #[inline]
    pub(super) fn of_error(reply: &Reply<'_>) -> Self {
        match reply.rcode {
            _ if reply.truncated => Self::Truncated,
            3 => Self::NxDomain,
            5 => Self::Refused,
            _ => Self::Error,
        }
    }
}

/// One thread's answers by zone.
#[derive(Debug, Default)]
pub(super) struct ZoneCells {
    /// Allocated at the first answer of a zone, so that idle threads pay nothing.
    slots: OnceLock<Box<[Slot; SLOTS]>>,
    others: [AtomicU64; OUTCOMES],
}

/// The counters of one zone, which fill one cache line.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Slot {
    /// The zone's tag; 0 while the slot is free.
    tag: AtomicU64,
    outcomes: [AtomicU64; OUTCOMES],
}

impl ZoneCells {
    #[inline]
    pub(super) fn count(&self, zone: u64, outcome: ZoneOutcome) {
        if zone == 0 {
            return;
        }
        if let Some(slots) = self.slots.get()
            && let slot = &slots[first_slot(zone)]
            && slot.tag.load(Ordering::Relaxed) == zone
        {
            increment(&slot.outcomes[outcome as usize]);
        } else {
            self.probe_and_count(zone, outcome);
        }
    }

    /// Adds the counts to the zones' totals, by tag, and those of zones without a slot to `others`.
    pub(super) fn add_to(&self, zones: &mut BTreeMap<u64, ZoneTotals>, others: &mut ZoneTotals) {
        let add = |sums: &mut ZoneTotals, cells: &[AtomicU64; OUTCOMES]| {
            for (sum, cell) in sums.iter_mut().zip(cells) {
                *sum += cell.load(Ordering::Relaxed);
            }
        };
        add(others, &self.others);
        for slot in self.slots.get().into_iter().flat_map(|slots| slots.iter()) {
            let tag = slot.tag.load(Ordering::Relaxed);
            if tag != 0 {
                add(zones.entry(tag).or_default(), &slot.outcomes);
            }
        }
    }

    /// Finds or claims a slot by linear probing. Only the counting thread calls this.
    #[inline(never)]
    fn probe_and_count(&self, tag: u64, outcome: ZoneOutcome) {
        let slots = self.slots.get_or_init(|| Box::new(array::from_fn(|_| Slot::default())));
        let first = first_slot(tag);
        for at in first..first + MAX_PROBES {
            let slot = &slots[at % SLOTS];
            let taken = slot.tag.load(Ordering::Relaxed);
            if taken == 0 {
                slot.tag.store(tag, Ordering::Relaxed);
            }
            if taken == 0 || taken == tag {
                increment(&slot.outcomes[outcome as usize]);
                return;
            }
        }
        increment(&self.others[outcome as usize]);
    }
}

#[inline]
#[allow(clippy::cast_possible_truncation, reason = "less than SLOTS")]
fn first_slot(tag: u64) -> usize {
    (tag.wrapping_mul(HASH_MULTIPLIER) >> (u64::BITS - SLOTS.trailing_zeros())) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    fn totals(cells: &ZoneCells) -> (BTreeMap<u64, ZoneTotals>, ZoneTotals) {
        let (mut zones, mut others) = (BTreeMap::new(), ZoneTotals::default());
        cells.add_to(&mut zones, &mut others);
        (zones, others)
    }

    #[test]
    fn answers_are_counted_by_zone_and_outcome() {
        let cells = ZoneCells::default();
        let count = |flags: u8, answers: u8, rcode, zone| {
            let octets = [0, 1, 0x80 | flags, 0, 0, 1, 0, answers, 0, 0, 0, 0];
            let reply = Reply { truncated: flags & 2 != 0, ..Reply::new(&octets, rcode) };
            let outcome = if rcode == 0 { ZoneOutcome::without_error(&reply) } else { ZoneOutcome::of_error(&reply) };
            cells.count(zone, outcome);
        };
        count(AA, 1, 0, 7);
        count(AA, 0, 0, 7);
        count(AA, 0, 3, 7);
        count(0, 0, 0, 7);
        count(AA | 2, 0, 0, 7);
        count(0, 0, 5, 7);
        count(0, 0, 2, 7);
        count(0, 1, 0, 9);
        count(0, 0, 5, 0);
        let expected = BTreeMap::from([(7, [1; OUTCOMES]), (9, [1, 0, 0, 0, 0, 0, 0])]);
        assert_eq!(totals(&cells), (expected, [0; OUTCOMES]));
    }

    #[test]
    fn zones_that_do_not_fit_are_counted_together() {
        let cells = ZoneCells::default();
        let tags = 2 * SLOTS as u64;
        for round in 0..3 {
            for tag in 1..=tags {
                let zone = tag.wrapping_mul(0xd134_2543_de82_ef95) | 1;
                cells.count(zone, ZoneOutcome::Answer);
            }
            let (zones, others) = totals(&cells);
            assert!(zones.len() <= SLOTS && zones.len() > SLOTS * 3 / 4, "{}", zones.len());
            assert!(zones.values().all(|zone| zone[0] > round), "a zone that has a slot keeps it");
            assert_eq!(zones.values().map(|zone| zone[0]).sum::<u64>() + others[0], (round + 1) * tags);
        }
    }
}
