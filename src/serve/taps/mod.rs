//! Samples queries for the two taps: the query log and dnstap.
//!
//! ```text
//!   serving thread ── Sampler: is this query wanted? ──► queue (bounded; full: dropped and counted)
//!                                                          │
//!                       writer thread of its own ◄─────────┘ ──► file, log, socket
//! ```
//!
//! Serving never waits for a writer: a sample that does not fit into the queue is dropped and counted. Samples are
//! taken at random intervals whose mean is the requested rate, because with a fixed interval, clients that query in a
//! regular pattern would distort the sample. Settings may be replaced while queries are answered; a writer whose own
//! settings are unchanged keeps running.

mod queue;
mod writer;

use std::{
    collections::hash_map::RandomState,
    hash::{BuildHasher as _, Hasher as _},
    num::NonZeroU32,
    path::PathBuf,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant, SystemTime},
};

use arc_swap::ArcSwap;
use thiserror::Error;

use crate::{
    client::Client,
    dnstap::{self, Dnstap, Exchange},
    query_log::{self, LogEntry, QueryLog},
    respond::Answer,
};

pub(crate) use queue::{Next, QueueCounts, SampleQueue, SampleReceiver, spawn_writer};
pub(crate) use writer::{BatchWriter, CHECK_INTERVAL, Sink, StopReason};

/// One in about this many queries is timed: reading the clock twice costs some 50 nanoseconds, which averages less than
/// a nanosecond per query.
const TIMING_INTERVAL: u64 = 64;
/// How long the server waits at its end for each writer to finish.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Why the query log or dnstap cannot be started. The previous settings stay active.
#[derive(Debug, Error)]
pub enum TapError {
    /// The file or its directory does not exist or is not writable.
    #[error("{path} cannot be opened for {purpose}", path = path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What was to be written there.
        purpose: &'static str,
        /// The system's error.
        source: std::io::Error,
    },
    /// The system could not start a thread for the writer.
    #[error("no thread could be started for {purpose}")]
    Thread {
        /// What the thread is for.
        purpose: &'static str,
        /// The system's error.
        source: std::io::Error,
    },
}

/// Counts of the query log and dnstap since the start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TapTotals {
    /// Queries that were written to the query log.
    pub logged: u64,
    /// Queries that should have been logged but were dropped, because the writer could not keep up.
    pub log_dropped: u64,
    /// Queries whose messages were sent to the dnstap receiver.
    pub tapped: u64,
    /// Queries that should have been sent but were dropped, because the receiver could not keep up or was not there.
    pub tap_dropped: u64,
    /// Whether dnstap is connected to a receiver or file; `None` if it is off.
    pub tap_connected: Option<bool>,
}

/// Holds the query log and dnstap; clones share them. Both are off until they are set.
#[derive(Debug, Clone, Default)]
pub struct TapStore(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    current: ArcSwap<Taps>,
    /// Locked while settings change; readers do not need it.
    changing: Mutex<()>,
    log: Arc<QueueCounts>,
    dnstap: Arc<QueueCounts>,
}

/// The current queues.
#[derive(Debug, Default)]
struct Taps {
    log: Option<(QueryLog, Arc<SampleQueue<LogEntry>>)>,
    dnstap: Option<(Dnstap, Arc<SampleQueue<Exchange>>)>,
}

impl TapStore {
    /// Applies new settings; `None` turns a tap off. A writer whose output is unchanged keeps running.
    pub fn set(&self, log: Option<&QueryLog>, dnstap: Option<&Dnstap>) -> Result<(), TapError> {
        let _changing = self.0.changing.lock().unwrap_or_else(PoisonError::into_inner);
        let before = self.0.current.load_full();
        let log = match (log, &before.log) {
            (Some(new), Some((old, queue))) if new.has_same_output(old) => Some((new.clone(), Arc::clone(queue))),
            (Some(new), _) => Some((new.clone(), Arc::new(query_log::start(new, &self.0.log)?))),
            (None, _) => None,
        };
        let dnstap = match (dnstap, &before.dnstap) {
            (Some(new), Some((old, queue))) if new.has_same_output(old) => Some((new.clone(), Arc::clone(queue))),
            (Some(new), _) => Some((new.clone(), Arc::new(dnstap::start(new, &self.0.dnstap)?))),
            (None, _) => None,
        };
        self.0.current.store(Arc::new(Taps { log, dnstap }));
        Ok(())
    }

    /// Reopens files by name, as after SIGHUP.
    pub fn reopen(&self) {
        let taps = self.0.current.load();
        taps.log.iter().for_each(|(_, queue)| queue.reopen());
        taps.dnstap.iter().for_each(|(_, queue)| queue.reopen());
    }

    /// The counts so far.
    pub fn totals(&self) -> TapTotals {
        let Shared { log, dnstap, current, .. } = &*self.0;
        TapTotals {
            logged: log.written(),
            log_dropped: log.dropped(),
            tapped: dnstap.written(),
            tap_dropped: dnstap.dropped(),
            tap_connected: current.load().dnstap.as_ref().map(|(_, queue)| queue.is_ready()),
        }
    }

    /// Turns both off and waits briefly until their remaining samples are written.
    pub(crate) fn close(&self) {
        let taps = self.0.current.swap(Arc::default());
        let ends =
            [taps.log.as_ref().map(|(_, queue)| queue.end()), taps.dnstap.as_ref().map(|(_, queue)| queue.end())];
        // The queues end once the last holder releases them.
        drop(taps);
        let deadline = Instant::now() + FLUSH_TIMEOUT;
        for end in ends.into_iter().flatten() {
            end.wait_until(deadline);
        }
    }
}

/// Selects the queries of one thread that are timed, logged or copied to dnstap.
#[derive(Debug, Default)]
pub(crate) struct Sampler {
    /// Number of the next query that is in any sample.
    next: AtomicU64,
    timed: AtomicU64,
    logged: Series,
    copied: Series,
    /// State of the random number generator; 0 until it is used.
    random: AtomicU64,
    taps: TapStore,
}

/// The sequence of queries that one tap samples.
#[derive(Debug, Default)]
struct Series {
    /// The sampling rate: one query in this many, or none if 0.
    sample: AtomicU64,
    /// Number of the next sampled query.
    next: AtomicU64,
}

/// The purposes for which a query was sampled.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SampleFlags {
    timed: bool,
    logged: bool,
    copied: bool,
}

/// The result of a query.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Outcome<'a> {
    /// The answer that was sent.
    pub(crate) answer: &'a Answer<'a>,
    /// True if rate limiting truncated or dropped the answer.
    pub(crate) limited: bool,
}

impl SampleFlags {
    pub(crate) fn is_timed(self) -> bool {
        self.timed
    }
}

impl Sampler {
    pub(crate) fn new(taps: TapStore) -> Self {
        Self { taps, ..Self::default() }
    }

    /// True if query number `number` is in a sample.
    #[inline]
    pub(crate) fn is_due(&self, number: u64) -> bool {
        number >= self.next.load(Ordering::Relaxed)
    }

    /// The samples that query `number` is in; also schedules the next one.
    pub(crate) fn take(&self, number: u64) -> SampleFlags {
        let (logged, copied) = {
            let taps = self.taps.0.current.load();
            (taps.log.as_ref().map(|(log, _)| log.sample), taps.dnstap.as_ref().map(|(dnstap, _)| dnstap.sample))
        };
        let logged = self.logged.take(number, logged, || self.random());
        let copied = self.copied.take(number, copied, || self.random());
        let timed = self.timed.load(Ordering::Relaxed) <= number;
        if timed {
            self.timed.store(number + distance(TIMING_INTERVAL, self.random()), Ordering::Relaxed);
        }
        // Latency sampling is always on, so this function runs regularly and sees new settings even while both taps are
        // off.
        let next = [&self.logged.next, &self.copied.next, &self.timed].map(|next| next.load(Ordering::Relaxed));
        self.next.store(next.into_iter().fold(u64::MAX, u64::min), Ordering::Relaxed);
        SampleFlags { timed, logged, copied }
    }

    /// Hands a sampled query to the taps that want it.
    pub(crate) fn offer(
        &self,
        flags: SampleFlags,
        took: Duration,
        client: &Client,
        request: &[u8],
        outcome: Outcome<'_>,
    ) {
        if !flags.logged && !flags.copied {
            return;
        }
        let received = SystemTime::now() - took;
        let taps = self.taps.0.current.load();
        if let Some((_, queue)) = taps.log.as_ref().filter(|_| flags.logged) {
            queue.offer(LogEntry::OCTETS, || LogEntry::new(received, took, client, request, outcome));
        }
        if let Some((dnstap, queue)) = taps.dnstap.as_ref().filter(|_| flags.copied) {
            let octets = Exchange::octets(dnstap, request, outcome.answer);
            queue.offer(octets, || Exchange::new(dnstap, received, took, client, request, outcome));
        }
    }

    /// The next number of xorshift64 (Marsaglia 2003), which need not be unpredictable.
    fn random(&self) -> u64 {
        let mut state = self.random.load(Ordering::Relaxed);
        if state == 0 {
            state = RandomState::new().build_hasher().finish() | 1;
        }
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        self.random.store(state, Ordering::Relaxed);
        state
    }
}

impl Series {
    fn take(&self, number: u64, sample: Option<NonZeroU32>, mut random: impl FnMut() -> u64) -> bool {
        let sample = sample.map_or(0, |sample| u64::from(sample.get()));
        if self.sample.swap(sample, Ordering::Relaxed) != sample {
            let next = if sample == 0 { u64::MAX } else { number + distance(sample, random()) - 1 };
            self.next.store(next, Ordering::Relaxed);
        }
        let due = sample != 0 && self.next.load(Ordering::Relaxed) <= number;
        if due {
            self.next.store(number + distance(sample, random()), Ordering::Relaxed);
        } else if sample == 0 {
            self.next.store(u64::MAX, Ordering::Relaxed);
        }
        due
    }
}

/// The number of queries until the next sample, uniformly distributed from 1 to 2·`mean` − 1.
fn distance(mean: u64, random: u64) -> u64 {
    1 + random % (2 * mean - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn taken(sample: u32, queries: u64) -> u64 {
        let sampler = Sampler::default();
        let series = Series::default();
        let taken = (0..queries).filter(|&number| series.take(number, NonZeroU32::new(sample), || sampler.random()));
        taken.count() as u64
    }

    #[test]
    fn sampling_approximates_the_configured_rate() {
        assert_eq!(taken(1, 1_000), 1_000);
        assert_eq!(taken(0, 1_000), 0);
        for sample in [2, 10, 1_000] {
            let taken = taken(sample, 1_000 * u64::from(sample));
            assert!((850..=1_150).contains(&taken), "one of {sample}: {taken}");
        }
    }

    #[test]
    fn round_robin_clients_are_sampled_evenly() {
        let (sampler, series) = (Sampler::default(), Series::default());
        let mut by_client = [0_u32; 10];
        for number in 0..100_000_u64 {
            if series.take(number, NonZeroU32::new(10), || sampler.random()) {
                by_client[usize::try_from(number % 10).expect("small")] += 1;
            }
        }
        assert!(by_client.iter().all(|count| (800..=1_200).contains(count)), "{by_client:?}");
    }
}
