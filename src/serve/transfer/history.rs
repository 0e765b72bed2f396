//! The IXFR history of every zone and the number of running transfers, shared by all listeners.
//!
//! ```text
//!   zone:  serial 7 ──► 8 ──► 9 ──► 12          a chain: each difference starts where the previous ended
//!            └─ forgotten ─┘  └── kept ──┘      (RFC 1995 section 5: old ones may be purged)
//! ```
//!
//! A *difference* holds the records that were removed and added between two serials, and a zone's consecutive
//! differences form its *chain*. A chain is limited by its number of differences, by octets, and by the size of its
//! zone: beyond that, the whole zone is the shorter answer. All chains together are limited by octets: beyond that, the
//! largest chain loses its oldest difference, whichever zone has changed, so that a zone that changes a lot leaves room
//! for those that change little. If a difference is missing, the chain restarts after the gap, and secondaries from
//! before it get the whole zone.
//!
//! Each serial in a chain must identify exactly one version of the zone. So a chain spans less than half of the serial
//! space. If a zone changes without a serial increase, two secondaries may hold different data under the same serial,
//! and a difference would be wrong for one of them. Such serials are *ambiguous*, and the next chain starts after them.
//!
//! Only transfer requests take a lock, for as long as it takes to copy a list of pointers.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{
        Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
};

use mcdns_dns::{OwnerName, Serial, Soa};
use mcdns_zone::{AuthoritativeZone, ZoneDifference};

use super::PublishedZones;

/// A chain up to this size, in octets, is not compared with the size of its zone.
const SMALL_CHAIN: usize = 64 << 10;

/// Limits on the differences that are kept and on concurrent transfers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransferLimits {
    /// Most differences of one zone.
    pub differences: usize,
    /// Most octets of one zone's differences, as they are sent.
    pub octets: usize,
    /// Most octets of all zones' differences.
    pub total_octets: usize,
    /// Most concurrent transfers; each keeps one version of its zone in memory.
    pub concurrent: usize,
}

/// The last differences of all zones, and the transfers in progress.
#[derive(Debug, Default)]
pub struct TransferHistory {
    zones: RwLock<Zones>,
    published: PublishedZones,
    under_way: Arc<AtomicUsize>,
    counts: [AtomicU64; 5],
}

/// Counts of transfers since the start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TransferTotals {
    /// Requests for a whole zone that were answered.
    pub whole: u64,
    /// IXFR requests answered with differences.
    pub incremental: u64,
    /// IXFR requests answered with the whole zone.
    pub incremental_as_whole: u64,
    /// IXFR requests answered with the SOA alone.
    pub up_to_date: u64,
    /// Refused requests.
    pub refused: u64,
}

/// The answer to a transfer request.
#[derive(Debug, Clone, Copy)]
pub(crate) enum TransferOutcome {
    Full,
    Incremental,
    IncrementalAsFull,
    UpToDate,
    Refused,
}

/// One of the limited number of concurrent transfers; released on drop.
#[derive(Debug)]
pub(super) struct Permit(Arc<AtomicUsize>);

#[derive(Debug, Default)]
struct Zones {
    limits: TransferLimits,
    /// None of the chains is empty.
    chains: BTreeMap<OwnerName, Chain>,
    /// All chains ordered by size, so that the largest is found without looking at the others.
    by_size: BTreeSet<(usize, OwnerName)>,
    /// Octets of all chains.
    octets: usize,
    /// Zones that changed without a serial increase, each with the highest serial that may have had several contents.
    ambiguous: BTreeMap<OwnerName, Serial>,
}

#[derive(Debug, Default)]
struct Chain {
    /// Each difference with its size in octets.
    differences: VecDeque<(Arc<ZoneDifference>, usize)>,
    octets: usize,
}

impl Default for TransferLimits {
    /// A secondary that reacts to NOTIFY falls far fewer than 1,000 differences behind. BIND keeps as much as the size
    /// of the zone, Knot 20 MB; BIND runs 10 transfers at a time by default, which is slow for 200 zones after a
    /// restart.
    fn default() -> Self {
        Self { differences: 1000, octets: 4 << 20, total_octets: 64 << 20, concurrent: 64 }
    }
}

impl TransferHistory {
    /// An empty history.
    pub fn new(limits: TransferLimits) -> Self {
        let history = Self::default();
        history.set_limits(limits);
        history
    }

    /// Applies new limits. Differences beyond them are dropped at once; running transfers continue.
    pub fn set_limits(&self, limits: TransferLimits) {
        self.write().set_limits(limits);
    }

    /// Adds differences from before a restart, oldest first.
    pub fn recover(&self, differences: impl IntoIterator<Item = Arc<ZoneDifference>>) {
        let mut zones = self.write();
        for difference in differences {
            zones.push(difference, None);
        }
    }

    /// Adds the difference that led to `zone`, which is about to be served. If there is a gap before it, or the serial
    /// did not move forward, the chain begins anew. False if the difference must not be used, even after mcdns
    /// restarts, because its first serial is ambiguous.
    pub fn record(&self, difference: Arc<ZoneDifference>, zone: &AuthoritativeZone) -> bool {
        self.write().push(difference, Some(zone))
    }

    /// The SOA that the chain of a zone leads to, if there is one.
    pub fn last(&self, apex: &OwnerName) -> Option<Soa> {
        let zones = self.read();
        let (last, _) = zones.chains.get(apex)?.differences.back()?;
        Some(last.to.clone())
    }

    /// Forgets the differences of a zone, because it is no longer served or changed in an unknown way. `last` is its
    /// serial, which may come back with other content.
    pub fn forget(&self, apex: &OwnerName, last: Serial) {
        self.write().invalidate(apex, last);
    }

    /// The differences from one serial to another, oldest first; `None` if they are not known.
    pub fn between(&self, apex: &OwnerName, from: Serial, to: Serial) -> Option<Vec<Arc<ZoneDifference>>> {
        let zones = self.read();
        let chain = &zones.chains.get(apex)?.differences;
        let first = chain.iter().position(|(difference, _)| difference.from.serial == from)?;
        let end = first + chain.iter().skip(first).position(|(difference, _)| difference.to.serial == to)?;
        Some(chain.range(first..=end).map(|(difference, _)| Arc::clone(difference)).collect())
    }

    /// The counts so far.
    pub fn totals(&self) -> TransferTotals {
        let count = |outcome: TransferOutcome| self.counts[outcome as usize].load(Relaxed);
        TransferTotals {
            whole: count(TransferOutcome::Full),
            incremental: count(TransferOutcome::Incremental),
            incremental_as_whole: count(TransferOutcome::IncrementalAsFull),
            up_to_date: count(TransferOutcome::UpToDate),
            refused: count(TransferOutcome::Refused),
        }
    }

    /// The version of each zone that transfers use.
    pub fn published(&self) -> &PublishedZones {
        &self.published
    }

    /// Number of transfers in progress.
    pub fn under_way(&self) -> usize {
        self.under_way.load(Relaxed)
    }

    pub(crate) fn count(&self, outcome: TransferOutcome) {
        self.counts[outcome as usize].fetch_add(1, Relaxed);
    }

    /// Permission for one more transfer, unless there are too many.
    pub(super) fn permit(&self) -> Option<Permit> {
        let before = self.under_way.fetch_add(1, Relaxed);
        let permit = Permit(Arc::clone(&self.under_way));
        (before < self.read().limits.concurrent).then_some(permit)
    }

    fn read(&self) -> RwLockReadGuard<'_, Zones> {
        // Every update leaves the chains consistent, so a panic in another thread does no harm.
        self.zones.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Zones> {
        self.zones.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

impl Zones {
    fn push(&mut self, difference: Arc<ZoneDifference>, zone: Option<&AuthoritativeZone>) -> bool {
        let apex = difference.apex.clone();
        let from = difference.from.serial;
        let advances = from < difference.to.serial;
        if !advances {
            self.invalidate(&apex, from);
            return true;
        }
        let is_unique = self.ambiguous.get(&apex).is_none_or(|&last| last < from);
        if !is_unique {
            return false;
        }
        self.ambiguous.remove(&apex);
        let continues = self
            .chains
            .get(&apex)
            .is_none_or(|chain| chain.differences.back().is_none_or(|(last, _)| last.to.serial == from));
        if !continues {
            self.forget(&apex);
        }
        let octets = difference.octets();
        let chain = self.chains.entry(apex.clone()).or_default();
        chain.differences.push_back((difference, octets));
        self.by_size.remove(&(chain.octets, apex.clone()));
        chain.octets += octets;
        self.octets += octets;
        self.by_size.insert((chain.octets, apex.clone()));
        let weight = zone.filter(|_| chain.octets > SMALL_CHAIN).map_or(usize::MAX, AuthoritativeZone::weight);
        self.trim(&apex, weight);
        self.shrink(self.limits.total_octets);
        true
    }

    /// Forgets the oldest differences of a zone while it has too many.
    fn trim(&mut self, apex: &OwnerName, weight: usize) {
        let Some(chain) = self.chains.get_mut(apex) else { return };
        self.by_size.remove(&(chain.octets, apex.clone()));
        let limit = self.limits.octets.min(weight);
        let newest = chain.differences.back().map(|(last, _)| last.to.serial);
        // A serial from half the number space ago no longer counts as older (RFC 1982 section 3.2), and after a full
        // turn the same serial would stand for two contents.
        let is_older = |serial: Serial| serial.partial_cmp(&newest.unwrap_or(serial)) == Some(Ordering::Less);
        while chain.octets > limit
            || chain.differences.len() > self.limits.differences
            || chain.differences.front().is_some_and(|(first, _)| !is_older(first.from.serial))
        {
            let Some((_, octets)) = chain.differences.pop_front() else { break };
            chain.octets -= octets;
            self.octets -= octets;
        }
        if chain.differences.is_empty() {
            self.chains.remove(apex);
        } else {
            self.by_size.insert((chain.octets, apex.clone()));
        }
    }

    fn set_limits(&mut self, limits: TransferLimits) {
        if self.limits == limits {
            return;
        }
        self.limits = limits;
        let zones: Vec<OwnerName> = self.chains.keys().cloned().collect();
        for apex in zones {
            self.trim(&apex, usize::MAX);
        }
        self.shrink(limits.total_octets);
    }

    /// Removes the oldest difference of the largest chain until at most `most` octets are left.
    fn shrink(&mut self, most: usize) {
        while self.octets > most
            && let Some((_, apex)) = self.by_size.pop_last()
            && let Some(chain) = self.chains.get_mut(&apex)
        {
            if let Some((_, octets)) = chain.differences.pop_front() {
                chain.octets -= octets;
                self.octets -= octets;
            }
            if chain.differences.is_empty() {
                self.chains.remove(&apex);
            } else {
                self.by_size.insert((chain.octets, apex));
            }
        }
    }

    /// Drops the history of a zone, and marks the serials up to `last` as ambiguous.
    fn invalidate(&mut self, apex: &OwnerName, last: Serial) {
        self.forget(apex);
        let ambiguous = self.ambiguous.entry(apex.clone()).or_insert(last);
        if *ambiguous < last {
            *ambiguous = last;
        }
    }

    fn forget(&mut self, apex: &OwnerName) {
        if let Some(chain) = self.chains.remove(apex) {
            self.octets -= chain.octets;
            self.by_size.remove(&(chain.octets, apex.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn difference(from: u32, to: u32) -> Arc<ZoneDifference> {
        difference_of("example.com", from, to)
    }

    fn difference_of(apex: &str, from: u32, to: u32) -> Arc<ZoneDifference> {
        let apex: OwnerName = apex.parse().expect("a name");
        let soa = |serial| Soa {
            primary: apex.clone(),
            contact: apex.clone(),
            serial: Serial(serial),
            refresh: 3600,
            retry: 600,
            expire: 604_800,
            negative_ttl: 30,
            ttl: 3600,
        };
        let (from, to) = (soa(from), soa(to));
        Arc::new(ZoneDifference { apex, from, to, removed: Vec::new(), added: Vec::new() })
    }

    #[test]
    fn the_largest_chain_makes_room_whichever_zone_changes() {
        let one = difference_of("a.example", 1, 2).octets();
        let limits = TransferLimits { total_octets: 6 * one, ..TransferLimits::default() };
        let history = TransferHistory::new(limits);
        let known = |apex: &str| {
            let zones = history.read();
            let chain = zones.chains.get(&apex.parse::<OwnerName>().expect("a name"));
            chain.map_or_else(Vec::new, |chain| {
                chain.differences.iter().map(|(difference, _)| difference.from.serial.0).collect()
            })
        };
        let add = |apex: &str, from: u32| history.recover([difference_of(apex, from, from + 1)]);
        add("a.example", 1);
        (1..=5).for_each(|serial| add("b.example", serial));
        assert_eq!((known("a.example"), known("b.example")), (vec![1], vec![1, 2, 3, 4, 5]));
        // A zone that changes often evicts its own differences.
        (6..=9).for_each(|serial| add("b.example", serial));
        assert_eq!((known("a.example"), known("b.example")), (vec![1], vec![5, 6, 7, 8, 9]));
        // Other zones evict from the largest chain too.
        (2..=3).for_each(|serial| add("a.example", serial));
        assert_eq!((known("a.example"), known("b.example")), (vec![1, 2, 3], vec![7, 8, 9]));
        add("c.example", 1);
        assert_eq!((known("a.example").len() + known("b.example").len(), known("c.example")), (5, vec![1]));
        history.forget(&"b.example".parse().expect("a name"), Serial(10));
        add("c.example", 7);
        assert_eq!(known("c.example"), [7], "a gap");
        let zones = history.read();
        let sizes: BTreeSet<_> = zones.chains.iter().map(|(apex, chain)| (chain.octets, apex.clone())).collect();
        assert_eq!((&zones.by_size, zones.octets), (&sizes, sizes.iter().map(|(octets, _)| octets).sum()));
    }

    #[test]
    fn new_limits_apply_at_once() {
        let history = TransferHistory::default();
        history.recover((1..=10).map(|serial| difference(serial, serial + 1)));
        let kept =
            |from: u32| history.between(&"example.com".parse().expect("a name"), Serial(from), Serial(11)).is_some();
        assert!(kept(1));
        history.set_limits(TransferLimits { differences: 3, ..TransferLimits::default() });
        assert!(kept(8) && !kept(7));
        let octets = difference(1, 2).octets();
        history.set_limits(TransferLimits { octets: 2 * octets, ..TransferLimits::default() });
        assert!(kept(9) && !kept(8));
        history.set_limits(TransferLimits { total_octets: octets, ..TransferLimits::default() });
        assert!(kept(10) && !kept(9));
        history.set_limits(TransferLimits { differences: 0, ..TransferLimits::default() });
        assert!(history.last(&"example.com".parse().expect("a name")).is_none());

        history.set_limits(TransferLimits { concurrent: 1, ..TransferLimits::default() });
        let first = history.permit();
        assert!(first.is_some() && history.permit().is_none());
        drop(first);
        assert!(history.permit().is_some());
    }

    #[test]
    fn no_difference_starts_from_an_ambiguous_serial() {
        let history = TransferHistory::default();
        let apex = "example.com".parse().expect("a name");
        let known = |from: u32, to: u32| history.between(&apex, Serial(from), Serial(to)).is_some();
        // An edit that keeps serial 5, and then a rollback to 3, after which serials are reused.
        history.recover([(4, 5), (5, 5), (5, 6), (6, 7)].map(|(from, to)| difference(from, to)));
        assert!(!known(4, 7) && !known(5, 7) && known(6, 7));
        history.recover([(7, 3), (3, 7), (7, 8), (8, 9)].map(|(from, to)| difference(from, to)));
        assert!(!known(3, 9) && !known(7, 9) && known(8, 9));
        history.forget(&apex, Serial(9));
        history.recover([(9, 10), (10, 11)].map(|(from, to)| difference(from, to)));
        assert!(!known(9, 11) && known(10, 11), "it was not served for a while");
    }

    #[test]
    fn a_serial_reused_after_wraparound_refers_to_its_latest_content() {
        let history = TransferHistory::default();
        let serials = [1, 0x7fff_ffff, 0xfffe_0000, 1, 5];
        history.recover(serials.array_windows().map(|&[from, to]| difference(from, to)));
        let between = |from: u32| history.between(&"example.com".parse().expect("a name"), Serial(from), Serial(5));
        assert_eq!(between(1), Some(vec![difference(1, 5)]));
        assert_eq!(between(0xfffe_0000).map(|chain| chain.len()), Some(2));
        assert_eq!(between(0x7fff_ffff), None, "more than half the serial space ago");
    }
}
