//! Per-thread query counters that add little cost to the query path.
//!
//! ```text
//!   thread ──► Cells (written by that thread alone) ──┐
//!   thread ──► Cells ─────────────────────────────────┼──► Counters::sum, on request ──► Totals
//!   thread ──► Cells ─────────────────────────────────┘
//!                └─ one query of about 64: time and size; samples for the query log and dnstap (taps)
//! ```
//!
//! Each thread counts in cells that it alone writes and that share no cache line with those of another thread; a reader
//! sums them up. The sum is consistent only if no thread is counting at the time. Counting takes a load, an addition
//! and a store: no atomic addition, no lock, no hash of a label. Costlier work, such as reading the clock, is done
//! for a sample only.
//!
//! A *cell* is a single counter. The *taps* are the query log and dnstap.

mod buckets;
mod pools;
mod types;
mod zones;

use std::{
    array,
    collections::BTreeMap,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use crate::{
    client::{Client, Transport},
    rcode::NOERROR,
    respond::{Answer, Reply},
    taps::{Outcome, SampleFlags, Sampler, TapStore},
};

pub use buckets::{LATENCY_BOUNDS, SIZE_BOUNDS};
pub(crate) use pools::PoolCells;
pub use pools::PoolTotals;
pub use zones::{ZoneOutcome, ZoneTotals};

use buckets::{LATENCIES, SIZES};
use types::TYPES;
use zones::ZoneCells;

/// RCODEs that are counted individually, from 0 (NOERROR) to 23 (BADCOOKIE), and one cell for all others.
pub const RCODES: usize = 25;

/// The counters of all threads of a server. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Counters {
    /// By [`Transport`], in the order of [`Transport::ALL`].
    threads: [Vec<Arc<Cells>>; Transport::ALL.len()],
    taps: TapStore,
    /// How often each `Responder` (one per thread and listener) has answered from each pool. The lock is taken only to
    /// register a responder and to sum.
    pools: Arc<Mutex<Vec<Arc<PoolCells>>>>,
}

/// Sums over all threads since the start.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Totals {
    /// Over UDP.
    pub udp: TransportTotals,
    /// Over TCP.
    pub tcp: TransportTotals,
    /// Over TLS.
    pub tls: TransportTotals,
    /// Over HTTPS.
    pub https: TransportTotals,
    /// Over QUIC.
    pub quic: TransportTotals,
    /// Answers of each zone over all transports, by
    /// [`AuthoritativeZone::tag`](mcdns_zone::AuthoritativeZone::tag).
    pub zones: BTreeMap<u64, ZoneTotals>,
    /// Answers of zones for which a thread's table had no room.
    pub other_zones: ZoneTotals,
}

/// The counter totals of one transport.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TransportTotals {
    /// Messages that came in.
    pub queries: u64,
    /// Messages that got no answer: too short, answers themselves, or too many from one network.
    pub dropped: u64,
    /// Answers with TC set.
    pub truncated: u64,
    /// Answers that consist of many messages, that is zone transfers.
    pub transfers: u64,
    /// Answers that could not be sent.
    pub unsent: u64,
    /// Queries that were lost to a panic.
    pub panics: u64,
    /// Accepted connections; 0 for UDP.
    pub connections: u64,
    /// Connections that were closed at once because there were too many; 0 for UDP.
    pub connections_refused: u64,
    /// Answers by RCODE; the last cell holds all that are not counted individually.
    pub rcodes: [u64; RCODES],
    /// Answers by the type in the question; [`TransportTotals::types`] names the types.
    types: [u64; TYPES],
    /// Total octets of all single-message answers.
    pub octets: u64,
    /// Answer sizes in a sample of about one query in 64, by bucket; the bounds are [`SIZE_BOUNDS`].
    pub sizes: [u64; SIZES],
    /// Total octets of the answers in that sample.
    pub sized_octets: u64,
    /// Answer times in the same sample, by bucket; the bounds are [`LATENCY_BOUNDS`], and the last bucket holds
    /// everything above them.
    pub latencies: [u64; LATENCIES],
    /// Total answer time of that sample, in nanoseconds.
    pub latency_nanoseconds: u64,
}

/// One thread's counters for one transport. Only that thread may write them, or increments could be lost.
///
/// Two cache lines of alignment, because processors fetch lines in pairs.
#[derive(Debug, Default)]
#[repr(align(128))]
pub struct Cells {
    queries: AtomicU64,
    sampler: Sampler,
    octets: AtomicU64,
    dropped: AtomicU64,
    truncated: AtomicU64,
    transfers: AtomicU64,
    unsent: AtomicU64,
    panics: AtomicU64,
    connections: AtomicU64,
    connections_refused: AtomicU64,
    /// Answers by RCODE. NOERROR is not counted here, but derived by subtracting the errors from all answers.
    rcodes: [AtomicU64; RCODES],
    types: [AtomicU64; TYPES],
    sizes: [AtomicU64; SIZES],
    sized_octets: AtomicU64,
    latencies: [AtomicU64; LATENCIES],
    latency_nanoseconds: AtomicU64,
    zones: ZoneCells,
}

/// A query that came in and is being answered.
#[derive(Debug)]
#[must_use = "the answer is counted with it"]
pub struct Received(Option<Sampled>);

#[derive(Debug)]
struct Sampled {
    at: Instant,
    flags: SampleFlags,
}

impl Counters {
    /// The sums over all threads.
    pub fn sum(&self) -> Totals {
        let [udp, tcp, tls, https, quic] = array::from_fn(|transport| sum(&self.threads[transport]));
        let (mut zones, mut other_zones) = (BTreeMap::new(), ZoneTotals::default());
        for cells in self.threads.iter().flatten() {
            cells.zones.add_to(&mut zones, &mut other_zones);
        }
        Totals { udp, tcp, tls, https, quic, zones, other_zones }
    }

    /// How often traffic policies have chosen each pool (a cluster or an external target), over all responders.
    pub fn pools(&self) -> PoolTotals {
        let mut totals = PoolTotals::default();
        self.pools.lock().unwrap_or_else(PoisonError::into_inner).iter().for_each(|cells| cells.add_to(&mut totals));
        totals
    }

    pub(crate) fn add_pools(&self, cells: Arc<PoolCells>) {
        self.pools.lock().unwrap_or_else(PoisonError::into_inner).push(cells);
    }

    /// The query log and dnstap, shared by all threads.
    pub fn taps(&self) -> &TapStore {
        &self.taps
    }

    /// Adds the cells of one more thread, which alone may count in them.
    pub fn add_thread(&mut self, transport: Transport) -> Arc<Cells> {
        let cells = Arc::new(Cells { sampler: Sampler::new(self.taps.clone()), ..Cells::default() });
        self.threads[transport as usize].push(Arc::clone(&cells));
        cells
    }
}

impl Totals {
    /// The totals of this transport.
    pub fn transport(&self, transport: Transport) -> &TransportTotals {
        match transport {
            Transport::Udp => &self.udp,
            Transport::Tcp => &self.tcp,
            Transport::Tls => &self.tls,
            Transport::Https => &self.https,
            Transport::Quic => &self.quic,
        }
    }
}

impl TransportTotals {
    /// Answers by the mnemonic of the type in the question; `other` for unusual types, `none` if no question could be
    /// read.
    pub fn types(&self) -> impl Iterator<Item = (String, u64)> {
        self.types.iter().enumerate().map(|(cell, count)| (types::name(cell), *count))
    }
}

impl Cells {
    /// Counts a query that came in. Answer it, then call [`Cells::answered`], or `Cells::count_panic` if answering
    /// panicked.
    #[inline]
    pub fn received(&self) -> Received {
        let queries = increment(&self.queries);
        if self.sampler.is_due(queries) { self.sample(queries) } else { Received(None) }
    }

    /// Counts the answer to a query; for a sampled query, also records its time and feeds the query log and dnstap.
    #[inline]
    pub fn answered(&self, received: Received, client: &Client, request: &[u8], answer: &Answer<'_>) {
        // Most answers are single messages. Matching here lets the compiler remove the branch after inlining.
        match answer {
            Answer::Message(reply) => self.count_reply(reply),
            _ => self.count_answer(answer),
        }
        if let Received(Some(sampled)) = received {
            self.observe(&sampled, client, request, answer, false);
        }
    }

    /// Like [`Cells::answered`], for an answer that rate limiting has truncated or dropped.
    #[cold]
    pub(crate) fn limited(&self, received: Received, client: &Client, request: &[u8], answer: &Answer<'_>) {
        self.count_answer(answer);
        if let Received(Some(sampled)) = received {
            self.observe(&sampled, client, request, answer, true);
        }
    }

    /// Counts an answer without knowing its query.
    pub(crate) fn count_answer(&self, answer: &Answer<'_>) {
        match answer {
            Answer::Message(reply) => self.count_reply(reply),
            Answer::Silence => _ = increment(&self.dropped),
            Answer::Transfer(_) => _ = increment(&self.transfers),
        }
    }

    /// Counts a single-message answer.
    ///
    /// Not inlined: the registers it needs would cost the answer path nearly twice as much as the call.
    #[inline(never)]
    fn count_reply(&self, reply: &Reply<'_>) {
        increment(&self.types[types::cell(reply.record_type)]);
        add(&self.octets, reply.octets.len() as u64);
        if reply.truncated {
            increment(&self.truncated);
        }
        // Most answers are NOERROR. A single comparison decides both the RCODE counter and the zone's outcome.
        let outcome = if reply.rcode == NOERROR {
            ZoneOutcome::without_error(reply)
        } else {
            increment(&self.rcodes[usize::from(reply.rcode).min(RCODES - 1)]);
            ZoneOutcome::of_error(reply)
        };
        self.zones.count(reply.zone, outcome);
    }

    /// Counts an answer that could not be sent.
    pub(crate) fn count_unsent(&self) {
        increment(&self.unsent);
    }

    /// Counts a query that was lost to a panic.
    pub(crate) fn count_panic(&self) {
        increment(&self.panics);
    }

    /// Counts a connection that was accepted (`taken`), or closed because there were too many.
    pub(crate) fn count_connection(&self, taken: bool) {
        increment(if taken { &self.connections } else { &self.connections_refused });
    }

    #[cold]
    #[inline(never)]
    fn sample(&self, queries: u64) -> Received {
        let flags = self.sampler.take(queries);
        Received(Some(Sampled { at: Instant::now(), flags }))
    }

    #[cold]
    #[inline(never)]
    fn observe(&self, sampled: &Sampled, client: &Client, request: &[u8], answer: &Answer<'_>, limited: bool) {
        let took = sampled.at.elapsed();
        if sampled.flags.is_timed() {
            let nanoseconds = buckets::nanoseconds(took);
            increment(&self.latencies[buckets::latency(nanoseconds)]);
            add(&self.latency_nanoseconds, nanoseconds);
            if let Answer::Message(reply) = answer {
                increment(&self.sizes[buckets::size(reply.octets.len())]);
                add(&self.sized_octets, reply.octets.len() as u64);
            }
        }
        let outcome = Outcome { answer, limited };
        self.sampler.offer(sampled.flags, took, client, request, outcome);
    }
}

/// Adds one; returns the count before.
#[inline]
fn increment(cell: &AtomicU64) -> u64 {
    add(cell, 1)
}

/// Adds `more`; returns the count before. Only one thread writes, so no atomic addition is needed.
#[inline]
fn add(cell: &AtomicU64, more: u64) -> u64 {
    let before = cell.load(Ordering::Relaxed);
    cell.store(before.wrapping_add(more), Ordering::Relaxed);
    before
}

fn sum(threads: &[Arc<Cells>]) -> TransportTotals {
    let types = sums(threads, |cells| &cells.types);
    let mut rcodes = sums(threads, |cells| &cells.rcodes);
    // NOERROR has no counter. Every answer is counted by type, so NOERROR is that total minus the errors. While threads
    // are counting, the result can be slightly too low.
    rcodes[usize::from(NOERROR)] = types.iter().sum::<u64>().saturating_sub(rcodes.iter().sum());
    let total = |cell: fn(&Cells) -> &AtomicU64| threads.iter().map(|cells| cell(cells).load(Ordering::Relaxed)).sum();
    TransportTotals {
        queries: total(|cells| &cells.queries),
        dropped: total(|cells| &cells.dropped),
        truncated: total(|cells| &cells.truncated),
        transfers: total(|cells| &cells.transfers),
        unsent: total(|cells| &cells.unsent),
        panics: total(|cells| &cells.panics),
        connections: total(|cells| &cells.connections),
        connections_refused: total(|cells| &cells.connections_refused),
        rcodes,
        types,
        octets: total(|cells| &cells.octets),
        sizes: sums(threads, |cells| &cells.sizes),
        sized_octets: total(|cells| &cells.sized_octets),
        latencies: sums(threads, |cells| &cells.latencies),
        latency_nanoseconds: total(|cells| &cells.latency_nanoseconds),
    }
}

fn sums<const N: usize>(threads: &[Arc<Cells>], row: fn(&Cells) -> &[AtomicU64; N]) -> [u64; N] {
    array::from_fn(|at| threads.iter().map(|cells| row(cells)[at].load(Ordering::Relaxed)).sum())
}

#[cfg(test)]
mod tests {
    use mcdns_dns::RecordType;

    use super::*;

    fn client() -> Client {
        Client { address: ([192, 0, 2, 1], 5353).into(), transport: Transport::Udp }
    }

    fn answer(cells: &Cells, rcode: u16, record_type: RecordType, zone: u64) {
        let received = cells.received();
        let octets = &[0, 1, 0x84, 0, 0, 1, 0, 1, 0, 0, 0, 0];
        let reply = Reply { record_type, zone, ..Reply::new(octets, rcode) };
        cells.answered(received, &client(), &[0; 12], &Answer::Message(reply));
    }

    #[test]
    fn totals_sum_all_threads_by_transport_and_by_zone() {
        let mut counters = Counters::default();
        for transport in Transport::ALL {
            let threads = [counters.add_thread(transport), counters.add_thread(transport)];
            for cells in &threads {
                answer(cells, 0, RecordType::A, 11);
                answer(cells, 23, RecordType::A, 0);
                answer(cells, 3841, RecordType(65_280), 0);
                let received = cells.received();
                cells.answered(received, &client(), &[], &Answer::Silence);
            }
        }
        let totals = counters.sum();
        for transport in Transport::ALL {
            let totals = totals.transport(transport);
            assert_eq!((totals.queries, totals.dropped, totals.octets), (8, 2, 72));
            assert_eq!((totals.rcodes[0], totals.rcodes[23], totals.rcodes[24]), (2, 2, 2));
            let types: Vec<_> = totals.types().filter(|(_, count)| *count > 0).collect();
            assert_eq!(types, [("A".to_owned(), 4), ("other".to_owned(), 2)]);
            // The first query of each thread is always sampled for latency and size.
            assert!(totals.latencies.iter().sum::<u64>() >= 2 && totals.sizes[0] >= 2);
            assert_eq!(totals.sized_octets, totals.sizes[0] * 12);
        }
        assert_eq!(totals.zones, BTreeMap::from([(11, [10, 0, 0, 0, 0, 0, 0])]));
    }

    #[test]
    fn about_one_query_of_64_is_timed() {
        let mut counters = Counters::default();
        let cells = counters.add_thread(Transport::Udp);
        for _ in 0..64_000 {
            answer(&cells, 0, RecordType::A, 11);
        }
        let timed: u64 = counters.sum().udp.latencies.iter().sum();
        // The intervals between samples are random with a mean of 64: over 1,000 of them, the mean is off by a few
        // percent.
        assert!((850..=1_150).contains(&timed), "{timed}");
    }
}
