//! The work queue of the task that writes to the host cluster: deduplicated, prioritized, with retries and without
//! starvation.
//!
//! ```text
//!             add                 pop                 done: written, due again after a pause
//!   (absent) ─────► Waiting ────────────► Working ──────────────────────► Cooling ──► (absent)
//!                    ▲   ▲                  │                                │
//!                    │   ├─ retry ──────────┤                                │ add meanwhile
//!                    │   └─ Idle ◄ postpone ┘                                │
//!                    └───────────────────────────────────────────────────────┘
//! ```
//!
//! Within one priority, namespaces take turns, and none gets all workers. Failed keys alternate with other keys, and
//! only a few are in flight at a time. Otherwise an admission webhook that hangs for one namespace would occupy every
//! worker.
//!
//! A key identifies an object to check, not a value to write. If it is added while in flight, it is processed again
//! with the newest state. So the queue is bounded by the number of keys, and ten changes during a cooldown cause one
//! write.

use std::{
    collections::HashMap,
    hash::{BuildHasher, Hash, RandomState},
    time::Duration,
};

use mcdns_backoff::Backoff;
use mcdns_model::{
    collections::{SortedMap, SortedSet},
    turns::{Lane, Slots, Turns},
};
use tokio::time::Instant;

/// Delays between retries of one key, before jitter.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(200), max: Duration::from_mins(1) };
/// The minimum interval between attempts for a postponed key.
const COOLDOWN: Duration = Duration::from_millis(100);
/// While DNSEndpoint writes are queued, record statuses still get half of the write rate, up to this many per second.
const STATUSES_PER_SECOND: u32 = 25;
/// How much earlier than scheduled a status may be taken. Workers often become free together, and statuses would
/// otherwise get less than their share.
const STATUS_TOLERANCE: Duration = Duration::from_millis(200);

/// The urgency of a key, highest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Priority {
    /// Cluster health and zone serials, which other replicas act on. There are few, and a change of all records must
    /// not delay them.
    Shared,
    /// A refresh of a cluster's `lastProbeTime`, without which other replicas stop trusting its status.
    Refresh,
    /// Changed health check results of a TrafficPolicy. Other replicas act on them too, but there may be thousands, so
    /// they rank below `Shared`.
    Verdicts,
    /// Answers changed, or another client edited a managed object.
    Answers,
    /// The status of a record whose answers changed. Servers that read only the host cluster answer from that status.
    AnswerStatus,
    /// Records whose answers are not known to have changed, and the statuses of other objects.
    Status,
    /// The status of a record whose answers are not known to have changed.
    RecordStatus,
}

impl Priority {
    /// One priority for each value of the metric label.
    pub(super) const ALL: [Self; 4] = [Self::Shared, Self::Refresh, Self::Answers, Self::Status];

    /// For metrics.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Shared | Self::Verdicts => "shared",
            Self::Refresh => "refresh",
            Self::Answers => "answers",
            Self::AnswerStatus | Self::Status | Self::RecordStatus => "status",
        }
    }
}

#[derive(Debug)]
struct Item {
    priority: Priority,
    lane: Lane,
    /// Orders items of a priority that are due at the same time.
    number: u64,
    /// When the key was queued.
    since: Instant,
    state: State,
    failures: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Ready,
    /// Queued, but not due before this time.
    Later(Instant),
    /// Postponed. The first field is the due time if the key is added again meanwhile, and the second if it is not.
    Idle(Instant, Instant),
    Working,
    /// In flight, and queued again with this priority.
    WorkingAgain(Priority),
    /// Recently finished. If it is added, it is not due before this time.
    Cooling(Instant),
}

#[derive(Debug)]
pub(super) struct Queue<K> {
    items: HashMap<K, Item>,
    ready: Ready<K>,
    lane_of: fn(&K) -> Lane,
    /// Counts the keys in flight.
    workers: Slots,
    later: SortedSet<(Instant, u64, K)>,
    numbers: u64,
    /// The priority of the key that was taken last. Keys above `Answers` alternate with the rest, so as not to starve
    /// them.
    last: Priority,
    /// When a status next takes precedence over waiting records.
    next_status: Instant,
    status_interval: Duration,
    /// Whether a failed key is next, because the last key was not a retry.
    is_retry_turn: bool,
    /// The number of retries in flight.
    retries: usize,
    max_retries: usize,
    jitter: RandomState,
}

/// The keys that are due, in their order.
#[derive(Debug)]
struct Ready<K> {
    new: ByPriority<K>,
    /// Those whose last attempt failed.
    failed: ByPriority<K>,
}

type ByPriority<K> = SortedMap<Priority, Turns<K>>;

impl<K> Ready<K> {
    fn of(&mut self, item: &Item) -> &mut Turns<K> {
        let keys = if item.failures == 0 { &mut self.new } else { &mut self.failed };
        keys.entry(item.priority).or_default()
    }

    fn insert(&mut self, item: &Item, key: K) {
        self.of(item).insert(&item.lane, item.number, key);
    }
}

/// The highest priority with a key whose namespace may have another worker, beginning at `from`, and that key.
fn first_from<'a, K>(ready: &'a ByPriority<K>, from: Priority, workers: &Slots) -> Option<(Priority, &'a K)> {
    ready.range(from..).find_map(|(priority, keys)| Some((*priority, keys.first_where(|lane| workers.has_room(lane))?)))
}

impl<K: Clone + Ord + Hash> Queue<K> {
    /// Creates a queue that allows `workers` keys in flight, and `max_retries` failed ones.
    pub(super) fn new(workers: usize, max_retries: usize, writes_per_second: u32, lane_of: fn(&K) -> Lane) -> Self {
        Self {
            items: HashMap::new(),
            ready: Ready { new: SortedMap::new(), failed: SortedMap::new() },
            lane_of,
            workers: Slots::new(workers),
            later: SortedSet::new(),
            numbers: 0,
            last: Priority::RecordStatus,
            next_status: Instant::now(),
            status_interval: Duration::from_secs(1) / (writes_per_second / 2).clamp(1, STATUSES_PER_SECOND),
            is_retry_turn: false,
            retries: 0,
            max_retries,
            jitter: RandomState::new(),
        }
    }

    /// Adds a key. This does not shorten its backoff.
    pub(super) fn add(&mut self, key: K, priority: Priority, now: Instant) {
        let Some(item) = self.items.get_mut(&key) else {
            self.numbers += 1;
            let lane = (self.lane_of)(&key);
            let item = Item { priority, lane, number: self.numbers, since: now, state: State::Ready, failures: 0 };
            self.ready.insert(&item, key.clone());
            self.items.insert(key, item);
            return;
        };
        match item.state {
            State::Ready if priority < item.priority => {
                self.ready.of(item).remove(&item.lane, item.number);
                item.priority = priority;
                self.ready.insert(item, key);
            }
            State::Ready => {}
            State::Later(_) => item.priority = item.priority.min(priority),
            State::Working => item.state = State::WorkingAgain(priority),
            State::WorkingAgain(desired) => item.state = State::WorkingAgain(desired.min(priority)),
            State::Cooling(until) => {
                (item.priority, item.since, item.state) = (priority, now, State::Later(until));
            }
            State::Idle(from, until) => {
                self.later.remove(&(until, item.number, key.clone()));
                (item.priority, item.since, item.state) = (priority, now, State::Later(from));
                self.later.insert((from, item.number, key));
            }
        }
    }

    /// Takes the next due key, which then counts as being worked on.
    pub(super) fn pop(&mut self, now: Instant) -> Option<K> {
        self.wake(now);
        // Release the memory that a full resync allocated.
        self.items.shrink_to(self.items.len().max(16) * 4);
        let is_status_turn =
            matches!(self.last, Priority::Answers | Priority::Status) && self.next_status <= now + STATUS_TOLERANCE;
        let first = |ready: &ByPriority<K>| {
            let from = |priority| first_from(ready, priority, &self.workers).map(|(priority, _)| priority);
            let preferred = if is_status_turn {
                from(Priority::AnswerStatus)
                    .filter(|priority| *priority == Priority::AnswerStatus)
                    .or(from(Priority::RecordStatus))
            } else {
                from(Priority::Answers).filter(|_| self.last < Priority::Answers)
            };
            preferred.or(from(Priority::Shared))
        };
        let (new, failed) = (first(&self.ready.new), first(&self.ready.failed));
        let failed = failed.filter(|_| self.retries < self.max_retries && (new.is_none() || self.is_retry_turn));
        let is_retry = failed.is_some();
        let next = failed.or(new)?;
        let ready = if is_retry { &mut self.ready.failed } else { &mut self.ready.new };
        let (lane, key) = ready.get_mut(&next)?.pop_where(|lane| self.workers.has_room(lane))?;
        self.workers.take(&lane);
        self.retries += usize::from(is_retry);
        self.is_retry_turn = !is_retry && first_from(&self.ready.failed, Priority::Shared, &self.workers).is_some();
        self.last = next;
        if is_status_turn && matches!(self.last, Priority::AnswerStatus | Priority::RecordStatus) {
            self.next_status = self.next_status.max(now) + self.status_interval;
        }
        if let Some(item) = self.items.get_mut(&key) {
            item.state = State::Working;
        }
        Some(key)
    }

    /// The priority of a key that is queued, in flight or cooling down.
    pub(super) fn priority(&self, key: &K) -> Option<Priority> {
        self.items.get(key).map(|item| item.priority)
    }

    /// Marks a key as done; it is not due again for `cooldown`.
    pub(super) fn done(&mut self, key: &K, cooldown: Duration, now: Instant) {
        let Some(item) = self.items.get_mut(key) else { return };
        self.workers.release(&item.lane);
        self.retries -= usize::from(item.failures > 0);
        item.failures = 0;
        let until = now + cooldown;
        match item.state {
            State::WorkingAgain(priority) => {
                (item.priority, item.since, item.state) = (priority, now, State::Later(until));
            }
            _ if cooldown.is_zero() => {
                self.items.remove(key);
                return;
            }
            _ => item.state = State::Cooling(until),
        }
        self.later.insert((until, item.number, key.clone()));
    }

    /// Marks a key as failed; it is due again after a pause that grows each time and is never shorter than `at_least`.
    pub(super) fn retry(&mut self, key: &K, at_least: Duration, now: Instant) {
        let Some(item) = self.items.get_mut(key) else { return };
        self.workers.release(&item.lane);
        self.retries -= usize::from(item.failures > 0);
        let doubled = BACKOFF.delay(item.failures);
        // Between half of the pause and all of it, so that keys that failed together are not retried together.
        let share = self.jitter.hash_one((key, item.failures)) % 512;
        let pause = doubled.mul_f64(0.5 + f64::from(u32::try_from(share).unwrap_or(0)) / 1024.0);
        item.failures = item.failures.saturating_add(1);
        // Move it to the back, so that a key that keeps failing does not block others.
        self.numbers += 1;
        item.number = self.numbers;
        if let State::WorkingAgain(priority) = item.state {
            item.priority = item.priority.min(priority);
        }
        let until = now + pause.max(at_least);
        item.state = State::Later(until);
        self.later.insert((until, item.number, key.clone()));
    }

    /// Postpones a key without counting a failure. It is due after `pause`, or after `cooldown` if it is added again.
    pub(super) fn postpone(&mut self, key: &K, cooldown: Duration, pause: Duration, now: Instant) {
        let Some(item) = self.items.get_mut(key) else { return };
        self.workers.release(&item.lane);
        self.retries -= usize::from(item.failures > 0);
        item.failures = 0;
        let (from, until) = (now + cooldown.max(COOLDOWN), now + pause);
        let due = if let State::WorkingAgain(priority) = item.state {
            (item.priority, item.state) = (priority, State::Later(from));
            from
        } else {
            item.state = State::Idle(from, until);
            until
        };
        self.later.insert((due, item.number, key.clone()));
    }

    /// Makes all failed keys due now, because the cause seems to be gone. Their failure counts are kept.
    pub(super) fn retry_now(&mut self, now: Instant) {
        for (key, item) in &mut self.items {
            if let (State::Later(until), 1..) = (item.state, item.failures) {
                self.later.remove(&(until, item.number, key.clone()));
                item.state = State::Later(now);
                self.later.insert((now, item.number, key.clone()));
            }
        }
    }

    /// When the next key is due, which may be in the past; `None` if the queue is empty.
    pub(super) fn due(&self) -> Option<Instant> {
        let may_retry = self.retries < self.max_retries;
        let failed = if may_retry { first_from(&self.ready.failed, Priority::Shared, &self.workers) } else { None };
        if let Some((_, key)) = first_from(&self.ready.new, Priority::Shared, &self.workers).or(failed) {
            return self.items.get(key).map(|item| item.since);
        }
        self.later.first().map(|(at, _, _)| *at)
    }

    /// The number of queued keys that share this priority's metric label.
    pub(super) fn waiting(&self, priority: Priority) -> usize {
        self.items.values().filter(|item| item.priority.label() == priority.label() && item.is_queued()).count()
    }

    /// When the oldest waiting key was queued.
    pub(super) fn oldest(&self) -> Option<Instant> {
        self.items.values().filter(|item| item.is_queued()).map(|item| item.since).min()
    }

    /// Forgets all keys. Work in progress then ends without effect on the queue.
    pub(super) fn clear(&mut self) {
        self.items = HashMap::new();
        self.ready.new.clear();
        self.ready.failed.clear();
        self.later.clear();
        self.workers.clear();
        self.retries = 0;
    }

    fn wake(&mut self, now: Instant) {
        while let Some((at, _, _)) = self.later.first()
            && *at <= now
            && let Some((_, _, key)) = self.later.pop_first()
        {
            let Some(item) = self.items.get_mut(&key) else { continue };
            match item.state {
                State::Later(_) | State::Idle(..) => {
                    item.state = State::Ready;
                    self.ready.insert(item, key);
                }
                State::Cooling(_) => {
                    self.items.remove(&key);
                }
                State::Ready | State::Working | State::WorkingAgain(_) => {}
            }
        }
    }
}

impl Item {
    fn is_queued(&self) -> bool {
        !matches!(self.state, State::Cooling(_) | State::Idle(..) | State::Working)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(keys: &[(&'static str, Priority)], now: Instant) -> Queue<&'static str> {
        let mut queue = Queue::new(usize::MAX, 1, 50, |_| Lane::default());
        for (key, priority) in keys {
            queue.add(*key, *priority, now);
        }
        queue
    }

    #[test]
    fn keys_are_ordered_by_priority_and_then_by_arrival() {
        let now = Instant::now();
        let mut queue = queue(
            &[("s1", Priority::Status), ("s2", Priority::Status), ("a1", Priority::Answers), ("r", Priority::Refresh)],
            now,
        );
        queue.add("s2", Priority::Answers, now);
        queue.add("a1", Priority::Status, now);
        let order: Vec<_> = std::iter::from_fn(|| queue.pop(now)).collect();
        assert_eq!(order, ["r", "s2", "a1", "s1"]);
    }

    #[test]
    fn shared_state_comes_first_and_alternates_with_records() {
        let now = Instant::now();
        let mut queue = queue(&[("a1", Priority::Answers), ("a2", Priority::Answers), ("a3", Priority::Answers)], now);
        for (key, priority) in [("r", Priority::Refresh), ("c1", Priority::Shared), ("c2", Priority::Shared)] {
            queue.add(key, priority, now);
        }
        let order: Vec<_> = std::iter::from_fn(|| queue.pop(now)).collect();
        assert_eq!(order, ["c1", "a1", "c2", "a2", "r", "a3"]);
    }

    #[test]
    fn statuses_get_25_turns_a_second_and_at_most_every_other() {
        for (millis_per_write, expected) in [(5, 125..=131), (20, 500..=500), (200, 500..=500)] {
            let (mut queue, start) = (Queue::new(usize::MAX, 1, 50, |_| Lane::default()), Instant::now());
            for key in 0..2000 {
                queue.add(key, if key < 1000 { Priority::AnswerStatus } else { Priority::Answers }, start);
            }
            let keys = (0..1000).filter_map(|turn| queue.pop(start + Duration::from_millis(turn * millis_per_write)));
            let statuses = keys.filter(|key| *key < 1000).count();
            assert!(expected.contains(&statuses), "{statuses} at {millis_per_write} ms");
        }
    }

    #[test]
    fn a_key_added_in_flight_runs_once_more_after_the_cooldown() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Priority::Answers)], now);
        assert_eq!(queue.pop(now), Some("a"));
        for _ in 0..10 {
            queue.add("a", Priority::Answers, now);
        }
        queue.done(&"a", COOLDOWN, now);
        assert_eq!(queue.pop(now), None);
        assert_eq!(queue.due(), Some(now + COOLDOWN));
        assert_eq!(queue.pop(now + COOLDOWN), Some("a"));
        queue.done(&"a", COOLDOWN, now + COOLDOWN);
        assert_eq!(queue.pop(now + COOLDOWN * 3), None);
        assert_eq!(queue.due(), None, "the key is removed after its cooldown");
    }

    #[test]
    fn a_key_added_during_its_cooldown_waits() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Priority::Answers)], now);
        queue.pop(now);
        queue.done(&"a", COOLDOWN, now);
        queue.add("a", Priority::Status, now + COOLDOWN / 2);
        assert_eq!(queue.waiting(Priority::Status), 1);
        assert_eq!(queue.pop(now + COOLDOWN / 2), None);
        assert_eq!(queue.pop(now + COOLDOWN), Some("a"));
    }

    #[test]
    fn backoff_grows_to_a_limit_and_retries_never_end() {
        let mut now = Instant::now();
        let mut queue = queue(&[("a", Priority::Answers)], now);
        let mut pauses = Vec::new();
        for _ in 0..15 {
            assert_eq!(queue.pop(now), Some("a"));
            queue.retry(&"a", Duration::ZERO, now);
            let due = queue.due().expect("it is still queued");
            pauses.push(due - now);
            now = due;
        }
        assert!(pauses[0] >= BACKOFF.first / 2 && pauses[0] <= BACKOFF.first);
        assert!(pauses.windows(2).take(7).all(|pair| pair[1] > pair[0] * 9 / 10));
        assert!(pauses.iter().all(|pause| *pause <= BACKOFF.max));
        assert!(pauses[14] >= BACKOFF.max / 2);
    }

    #[test]
    fn recovery_ends_the_backoff_but_a_change_does_not() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Priority::Status)], now);
        queue.pop(now);
        queue.retry(&"a", Duration::from_secs(30), now);
        queue.add("a", Priority::Answers, now);
        assert_eq!(queue.pop(now + Duration::from_secs(29)), None);
        queue.retry_now(now + Duration::from_secs(29));
        assert_eq!(queue.pop(now + Duration::from_secs(29)), Some("a"));
    }

    #[test]
    fn a_failing_key_does_not_block_others() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Priority::Status), ("b", Priority::Status)], now);
        assert_eq!(queue.pop(now), Some("a"));
        queue.retry(&"a", Duration::ZERO, now);
        queue.retry_now(now);
        assert_eq!([queue.pop(now), queue.pop(now)], [Some("b"), Some("a")]);
    }

    #[test]
    fn retries_are_limited_and_alternate_with_new_keys() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Priority::Answers), ("b", Priority::Answers), ("c", Priority::Answers)], now);
        for key in ["a", "b", "c"] {
            assert_eq!(queue.pop(now), Some(key));
            queue.retry(&key, Duration::ZERO, now);
        }
        queue.retry_now(now);
        assert_eq!(queue.pop(now), Some("a"));
        assert_eq!((queue.pop(now), queue.due()), (None, None), "only one retry is in flight");
        for key in ["s1", "s2"] {
            queue.add(key, Priority::Status, now);
        }
        assert_eq!([queue.pop(now), queue.pop(now)], [Some("s1"), Some("s2")]);
        queue.add("s3", Priority::Status, now);
        queue.done(&"a", Duration::ZERO, now);
        assert_eq!([queue.pop(now), queue.pop(now)], [Some("b"), Some("s3")]);
    }

    #[test]
    fn a_postponed_key_is_due_after_its_delay_or_a_change() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Priority::Status), ("b", Priority::Status)], now);
        for key in ["a", "b"] {
            queue.pop(now);
            queue.postpone(&key, Duration::ZERO, Duration::from_mins(10), now);
        }
        assert_eq!((queue.pop(now), queue.oldest()), (None, None));
        queue.add("b", Priority::Answers, now);
        assert_eq!(queue.pop(now), None, "it may change a thousand times a second");
        assert_eq!(queue.pop(now + COOLDOWN), Some("b"));
        queue.done(&"b", Duration::ZERO, now);
        assert_eq!(queue.pop(now + Duration::from_mins(10)), Some("a"));
        assert_eq!(queue.pop(now + Duration::from_mins(10)), None);
    }

    #[test]
    fn age_counts_from_the_first_addition() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Priority::Status)], now);
        queue.add("a", Priority::Answers, now + COOLDOWN);
        queue.add("b", Priority::Answers, now + COOLDOWN);
        assert_eq!(queue.oldest(), Some(now));
        assert_eq!(queue.waiting(Priority::Answers), 2);
        queue.clear();
        assert_eq!((queue.oldest(), queue.due()), (None, None));
    }

    #[test]
    fn namespaces_take_turns_within_a_priority_and_none_gets_all_workers() {
        let now = Instant::now();
        let mut queue = Queue::new(8, 1, 50, |key: &&str| key[..1].into());
        for key in ["a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8", "b1"] {
            queue.add(key, Priority::Answers, now);
        }
        let started: Vec<_> = std::iter::from_fn(|| queue.pop(now)).collect();
        assert_eq!(started, ["a1", "b1", "a2", "a3", "a4", "a5", "a6"]);
        assert_eq!(queue.due(), None);
        queue.add("c1", Priority::Answers, now);
        assert_eq!(queue.pop(now), Some("c1"));
    }
}
