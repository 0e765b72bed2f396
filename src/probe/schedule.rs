//! When the attempts of a probe start.
//!
//! A *probe* here is the repeated check of one address, and its *verdict* says whether the address is healthy. The
//! verdict is *in doubt* while the latest attempts contradict it but have not reached a threshold, or while an attempt
//! is overdue.

use std::time::Duration;

use futures::{
    FutureExt as _, StreamExt as _,
    stream::{FuturesOrdered, FuturesUnordered},
};
use mcdns_model::traffic::Probe;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep_until};

use crate::connection::Outcome;

/// Spreads the starts of probes that are added together. For example, 500 probes start within 500 ms, or within one
/// interval if that is shorter.
const START_SPACING: Duration = Duration::from_millis(1);
/// Most probes that start at the same instant, and so share the wake-ups of their thread.
const BATCH: usize = 32;
/// The longest interval between attempts until a probe has its first verdict. A starting server waits for that verdict.
const FIRST_INTERVAL: Duration = Duration::from_secs(2);

/// What the schedule needs from one probe: making attempts, and counting them towards the verdict.
pub(crate) trait Attempts {
    /// Makes one attempt, and returns how long it took.
    async fn attempt(&self) -> (Outcome, Duration);
    /// Counts an attempt towards the verdict.
    fn record(&self, outcome: Outcome, duration: Duration);
    /// See [`Tracker::attempts_to_decide`](crate::tracker::Tracker::attempts_to_decide).
    fn attempts_to_decide(&self, is_overdue: bool) -> usize;
    /// Whether another attempt would start without queueing.
    fn has_free_connection(&self) -> bool;
}

/// Returns the delays of sorted probes that are added together. Those of one address are in different batches, because
/// a burst could overflow its listen queue.
pub(crate) fn start_delays(probes: &[&Probe]) -> Vec<Duration> {
    let by_address = probes.chunk_by(|a, b| a.address == b.address).map(<[_]>::len);
    let batches = by_address.fold(probes.len().div_ceil(BATCH), usize::max);
    let [count, batches] = [probes.len(), batches].map(|number| u32::try_from(number).unwrap_or(u32::MAX));
    let batched = probes.iter().zip((0..batches).cycle());
    batched.map(|(probe, batch)| probe.check.interval.min(START_SPACING * count) / batches * batch).collect()
}

/// Probes at a fixed rate, so that timeouts do not delay the verdict. Retries do not shift that schedule.
pub(crate) async fn repeat(probe: &Probe, start: Instant, attempts: &impl Attempts) {
    let check = &probe.check;
    let once = || async {
        let (outcome, duration) = attempts.attempt().await;
        attempts.record(outcome, duration);
        outcome.is_ok()
    };
    let mut next = start;
    if check.interval > FIRST_INTERVAL {
        let pause = check.retry_interval.unwrap_or(check.interval).min(FIRST_INTERVAL);
        let times = (0..check.failure_threshold).map(|index| start + pause * index);
        let mut first: FuturesUnordered<_> = times.map(|at| sleep_until(at).then(|()| once())).collect();
        while first.next().await == Some(false) {}
        next += check.interval;
    }
    let mut retries = check.retry_interval.map(|interval| Retries { interval, latency: Duration::ZERO });
    let mut ticks = interval_at(next, check.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        ticks.tick().await;
        if let Some(retries) = &mut retries {
            Box::pin(retries.until_decided(check.timeout, attempts)).await;
        } else {
            once().await;
        }
    }
}

/// The state of a probe with a `retryInterval`.
struct Retries {
    interval: Duration,
    /// A decaying maximum of the durations of passing attempts, so that a backend that is always slow causes no
    /// retries.
    latency: Duration,
}

impl Retries {
    /// Makes one attempt, and more while the verdict is in doubt. They may overlap, and count in the order of their
    /// starts, so that late timeouts do not outweigh newer passes.
    async fn until_decided(&mut self, timeout: Duration, attempts: &impl Attempts) {
        let mut running = FuturesOrdered::new();
        running.push_back(attempts.attempt());
        let mut started = Instant::now();
        let mut is_retrying = false;
        loop {
            let needs_more = running.len() < attempts.attempts_to_decide(!running.is_empty());
            let pause = if is_retrying { self.interval } else { self.interval.max(timeout.min(2 * self.latency)) };
            tokio::select! {
                biased;
                Some((outcome, duration)) = running.next() => {
                    attempts.record(outcome, duration);
                    is_retrying = outcome.is_err();
                    if outcome.is_ok() {
                        self.latency = duration.max(self.latency * 7 / 8);
                    }
                }
                () = sleep_until(started + pause), if needs_more => {
                    started = Instant::now();
                    is_retrying = true;
                    if running.is_empty() || attempts.has_free_connection() {
                        running.push_back(attempts.attempt());
                    }
                }
                else => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::RefCell, collections::BTreeSet};

    use mcdns_model::traffic::{CheckPolicy, Protocol};
    use proptest::{collection::btree_set, prelude::*};
    use rstest::rstest;
    use tokio::time::{sleep, timeout};

    use super::*;
    use crate::{
        connection::{Failure, Pass},
        tracker::Tracker,
    };

    /// A backend on a paused clock. Times are in milliseconds.
    struct Script {
        /// Each attempt passes (`+`), passes slowly (`s`), is refused (`-`), hangs (`h`) or is not sent (`?`). The last
        /// letter repeats.
        outcomes: &'static str,
        probe: Probe,
        start: Instant,
        tracker: RefCell<Tracker>,
        starts: RefCell<Vec<u128>>,
        verdicts: RefCell<Vec<u128>>,
    }

    impl Attempts for Script {
        async fn attempt(&self) -> (Outcome, Duration) {
            let index = self.starts.borrow().len().min(self.outcomes.len() - 1);
            self.starts.borrow_mut().push(self.start.elapsed().as_millis());
            let (outcome, millis) = match self.outcomes.as_bytes()[index] {
                b'+' => (Ok(Pass::Plain), 0),
                b's' => (Ok(Pass::Plain), 700),
                b'-' => (Err(Failure::CLOSED), 0),
                b'h' => (Err(Failure::TIMEOUT), 1000),
                _ => (Err(Failure::Local("no route")), 0),
            };
            sleep(Duration::from_millis(millis)).await;
            (outcome, Duration::from_millis(millis))
        }

        fn record(&self, outcome: Outcome, _: Duration) {
            if self.tracker.borrow_mut().record(outcome, &self.probe.check, Instant::now().into()) {
                self.verdicts.borrow_mut().push(self.start.elapsed().as_millis());
            }
        }

        fn attempts_to_decide(&self, is_overdue: bool) -> usize {
            self.tracker.borrow().attempts_to_decide(&self.probe.check, is_overdue)
        }

        fn has_free_connection(&self) -> bool {
            true
        }
    }

    fn probe((host, port): (u8, u16)) -> Probe {
        Probe { address: [127, 0, 0, host].into(), check: CheckPolicy::new(Protocol::Tcp, port).into() }
    }

    #[rstest]
    #[case::without_retries(None, "+h", &[0, 2000, 4000, 6000], &[0, 7000])]
    #[case::healthy(Some(300), "+", &[0, 2000, 4000, 6000], &[0])]
    #[case::refuses(Some(300), "+-", &[0, 2000, 2300, 2600, 4000, 6000], &[0, 2600])]
    #[case::hangs(Some(300), "+h", &[0, 2000, 2300, 2600, 4000, 6000], &[0, 3600])]
    #[case::recovers(Some(300), "+---+", &[0, 2000, 2300, 2600, 4000, 4300, 6000], &[0, 2600, 4300])]
    #[case::fails_once(Some(300), "+-+", &[0, 2000, 2300, 4000, 6000], &[0])]
    #[case::late_timeouts(Some(300), "+hh+-+", &[0, 2000, 2300, 2600, 4000, 4300, 6000], &[0])]
    #[case::always_slow(Some(300), "s", &[0, 300, 600, 2000, 4000, 6000], &[700])]
    #[case::slow_then_hangs(Some(300), "ssssh", &[0, 300, 600, 2000, 4000, 5000, 5300, 6300], &[700, 6300])]
    #[case::local_errors(Some(300), "+-?", &[0, 2000, 2300, 4000, 6000], &[0, 6000])]
    #[tokio::test(start_paused = true)]
    async fn only_doubt_causes_retries(
        #[case] retry: Option<u64>,
        #[case] outcomes: &'static str,
        #[case] expected_starts: &[u128],
        #[case] expected_verdicts: &[u128],
    ) {
        let mut probe = probe((1, 80));
        std::sync::Arc::make_mut(&mut probe.check).retry_interval = retry.map(Duration::from_millis);
        let (tracker, starts, verdicts) = Default::default();
        let script = Script { outcomes, probe, start: Instant::now(), tracker, starts, verdicts };
        timeout(Duration::from_millis(7500), repeat(&script.probe, script.start, &script)).await.unwrap_err();
        assert_eq!(script.starts.take(), expected_starts);
        assert_eq!(script.verdicts.take(), expected_verdicts);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(32)))]

        #[test]
        fn a_batch_is_small_and_has_each_address_once(targets in btree_set((any::<u8>(), 1..9_u16), 0..300)) {
            let probes: Vec<_> = targets.into_iter().map(probe).collect();
            let delays = start_delays(&probes.iter().collect::<Vec<_>>());
            let distinct: BTreeSet<_> = probes.iter().map(|probe| probe.address).zip(&delays).collect();
            prop_assert_eq!(distinct.len(), probes.len());
            for (probe, delay) in probes.iter().zip(&delays) {
                prop_assert!(*delay < probe.check.interval);
                prop_assert!(delays.iter().filter(|other| *other == delay).count() <= BATCH);
            }
        }
    }
}
