//! A queue of keys: each at most once, the urgent ones first, none lost, and none kept waiting for ever.
//!
//! ```text
//!             add                 pop                 rest: written, due again after a pause
//!   (absent) ─────► Waiting ────────────► Working ──────────────────────► Resting ──► (absent)
//!                    ▲   ▲                  │                                │
//!                    │   ├─ retry ──────────┤                                │ add meanwhile
//!                    │   └─ Idle ◄ postpone ┘                                │
//!                    └───────────────────────────────────────────────────────┘
//! ```
//!
//! Keys that failed take turns with the others, and only some of them are worked on at a time: a webhook that hangs for
//! one namespace would otherwise take every place.
//!
//! A key that is added while it is worked on is worked on again, with the newest state: a key says *which* object to
//! check, not what to write. So the queue is bounded by the number of keys, and ten changes during a pause are one
//! write.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    hash::{BuildHasher, Hash, RandomState},
    time::Duration,
};

use mcdns_backoff::Backoff;
use tokio::time::Instant;

/// Delays between retries of one key, before jitter.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(200), max: Duration::from_mins(1) };
/// Shortest time between two looks at a key that is not possible now.
const REST: Duration = Duration::from_millis(100);
/// While records wait, statuses go before them at half the write rate, up to this rate, but never twice in a row.
const STATUSES_PER_SECOND: u32 = 25;
/// For how long statuses may catch up on missed turns, because jobs often end together.
const STATUS_TOLERANCE: Duration = Duration::from_millis(200);

/// The urgency of a key, highest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Class {
    /// What others act on: a cluster changed its health, or a zone its serial. There are few, and a change of all records
    /// must not keep them back.
    Shared,
    /// Probe times, which other replicas use.
    Refresh,
    /// The verdicts of a TrafficPolicy changed. Other replicas act on them, but there may be thousands.
    Verdicts,
    /// Answers changed, or another client edited an object of ours.
    Answers,
    /// The status of a record whose answers changed. Host-only servers answer from it.
    AnswerStatus,
    /// Records whose answers are not known to have changed, and the statuses of other objects.
    Status,
    /// The status of such a record.
    RecordStatus,
}

impl Class {
    /// One class for each label.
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
    class: Class,
    /// Orders items of a class that are due at the same time.
    number: u64,
    /// Since when it is wanted.
    since: Instant,
    state: State,
    failures: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Ready,
    /// Wanted, but not before this time.
    Later(Instant),
    /// To be checked again at the second time; if it is wanted earlier, then not before the first.
    Idle(Instant, Instant),
    Working,
    /// Being worked on, and wanted again with this urgency.
    WorkingAgain(Class),
    /// Not wanted now; if it is added, then not due before this time.
    Resting(Instant),
}

#[derive(Debug)]
pub(super) struct Queue<K> {
    items: HashMap<K, Item>,
    ready: Ready<K>,
    later: BTreeSet<(Instant, u64, K)>,
    numbers: u64,
    /// The class of the last key. After one that others act on, it is the turn of a record, if one waits.
    last: Class,
    /// When a status next goes before the waiting records.
    next_status: Instant,
    status_interval: Duration,
    /// True after one that has not failed, if others have: then it is their turn.
    is_retrys_turn: bool,
    /// Keys being worked on whose last attempt failed, and how many there may be.
    retries: usize,
    most_retries: usize,
    jitter: RandomState,
}

/// The keys that are due, in their order.
#[derive(Debug)]
struct Ready<K> {
    new: BTreeMap<(Class, u64), K>,
    /// Those whose last attempt failed.
    failed: BTreeMap<(Class, u64), K>,
}

impl<K: Ord> Ready<K> {
    fn of(&mut self, item: &Item) -> &mut BTreeMap<(Class, u64), K> {
        if item.failures == 0 { &mut self.new } else { &mut self.failed }
    }
}

impl<K: Clone + Ord + Hash> Queue<K> {
    /// An empty queue, of which at most `most_retries` keys that failed are worked on at a time.
    pub(super) fn new(most_retries: usize, writes_per_second: u32) -> Self {
        Self {
            items: HashMap::new(),
            ready: Ready { new: BTreeMap::new(), failed: BTreeMap::new() },
            later: BTreeSet::new(),
            numbers: 0,
            last: Class::RecordStatus,
            next_status: Instant::now(),
            status_interval: Duration::from_secs(1) / (writes_per_second / 2).clamp(1, STATUSES_PER_SECOND),
            is_retrys_turn: false,
            retries: 0,
            most_retries,
            jitter: RandomState::new(),
        }
    }

    /// Adds a key. This does not shorten the pause of a failed one.
    pub(super) fn add(&mut self, key: K, class: Class, now: Instant) {
        let Some(item) = self.items.get_mut(&key) else {
            self.numbers += 1;
            let item = Item { class, number: self.numbers, since: now, state: State::Ready, failures: 0 };
            self.ready.new.insert((class, item.number), key.clone());
            self.items.insert(key, item);
            return;
        };
        match item.state {
            State::Ready if class < item.class => {
                self.ready.of(item).remove(&(item.class, item.number));
                item.class = class;
                self.ready.of(item).insert((class, item.number), key);
            }
            State::Ready => {}
            State::Later(_) => item.class = item.class.min(class),
            State::Working => item.state = State::WorkingAgain(class),
            State::WorkingAgain(wanted) => item.state = State::WorkingAgain(wanted.min(class)),
            State::Resting(until) => {
                (item.class, item.since, item.state) = (class, now, State::Later(until));
            }
            State::Idle(from, until) => {
                self.later.remove(&(until, item.number, key.clone()));
                (item.class, item.since, item.state) = (class, now, State::Later(from));
                self.later.insert((from, item.number, key));
            }
        }
    }

    /// Takes the next due key, which then counts as being worked on.
    pub(super) fn pop(&mut self, now: Instant) -> Option<K> {
        self.wake(now);
        // Frees the room that a check of all records took.
        self.items.shrink_to(self.items.len().max(16) * 4);
        let is_status_turn =
            matches!(self.last, Class::Answers | Class::Status) && self.next_status <= now + STATUS_TOLERANCE;
        let first = |ready: &BTreeMap<(Class, u64), K>| {
            let from = |class| ready.range((class, 0)..).next().map(|(position, _)| *position);
            let preferred = if is_status_turn {
                from(Class::AnswerStatus)
                    .filter(|(class, _)| *class == Class::AnswerStatus)
                    .or(from(Class::RecordStatus))
            } else {
                from(Class::Answers).filter(|_| self.last < Class::Answers)
            };
            preferred.or(from(Class::Shared))
        };
        let (new, failed) = (first(&self.ready.new), first(&self.ready.failed));
        let failed = failed.filter(|_| self.retries < self.most_retries && (new.is_none() || self.is_retrys_turn));
        let is_retry = failed.is_some();
        let next = failed.or(new)?;
        let ready = if is_retry { &mut self.ready.failed } else { &mut self.ready.new };
        let key = ready.remove(&next)?;
        self.retries += usize::from(is_retry);
        self.is_retrys_turn = !is_retry && !self.ready.failed.is_empty();
        self.last = next.0;
        if is_status_turn && matches!(self.last, Class::AnswerStatus | Class::RecordStatus) {
            self.next_status = self.next_status.max(now) + self.status_interval;
        }
        if let Some(item) = self.items.get_mut(&key) {
            item.state = State::Working;
        }
        Some(key)
    }

    /// The class of a key that is waiting, being worked on or resting.
    pub(super) fn class(&self, key: &K) -> Option<Class> {
        self.items.get(key).map(|item| item.class)
    }

    /// Marks a key as done; it is not due again for `rest`.
    pub(super) fn done(&mut self, key: &K, rest: Duration, now: Instant) {
        let Some(item) = self.items.get_mut(key) else { return };
        self.retries -= usize::from(item.failures > 0);
        item.failures = 0;
        let until = now + rest;
        match item.state {
            State::WorkingAgain(class) => {
                (item.class, item.since, item.state) = (class, now, State::Later(until));
            }
            _ if rest.is_zero() => {
                self.items.remove(key);
                return;
            }
            _ => item.state = State::Resting(until),
        }
        self.later.insert((until, item.number, key.clone()));
    }

    /// Marks a key as failed; it is due again after a pause that grows each time and is never shorter than `at_least`.
    pub(super) fn retry(&mut self, key: &K, at_least: Duration, now: Instant) {
        let Some(item) = self.items.get_mut(key) else { return };
        self.retries -= usize::from(item.failures > 0);
        let doubled = BACKOFF.delay(item.failures);
        // Between half of the pause and all of it, so that keys that failed together are not retried together.
        let share = self.jitter.hash_one((key, item.failures)) % 512;
        let pause = doubled.mul_f64(0.5 + f64::from(u32::try_from(share).unwrap_or(0)) / 1024.0);
        item.failures = item.failures.saturating_add(1);
        // Behind those that wait: one that fails again and again must not keep them back.
        self.numbers += 1;
        item.number = self.numbers;
        if let State::WorkingAgain(class) = item.state {
            item.class = item.class.min(class);
        }
        let until = now + pause.max(at_least);
        item.state = State::Later(until);
        self.later.insert((until, item.number, key.clone()));
    }

    /// Marks a key as not possible now, which is not a failure; it is due again after `pause`, or, if it is added, after
    /// `rest`.
    pub(super) fn postpone(&mut self, key: &K, rest: Duration, pause: Duration, now: Instant) {
        let Some(item) = self.items.get_mut(key) else { return };
        self.retries -= usize::from(item.failures > 0);
        item.failures = 0;
        let (from, until) = (now + rest.max(REST), now + pause);
        let due = if let State::WorkingAgain(class) = item.state {
            (item.class, item.state) = (class, State::Later(from));
            from
        } else {
            item.state = State::Idle(from, until);
            until
        };
        self.later.insert((due, item.number, key.clone()));
    }

    /// Makes all keys due that wait after failures, because the cause seems to be gone. Those that fail once more wait
    /// longer all the same.
    pub(super) fn hurry(&mut self, now: Instant) {
        for (key, item) in &mut self.items {
            if let (State::Later(until), 1..) = (item.state, item.failures) {
                self.later.remove(&(until, item.number, key.clone()));
                item.state = State::Later(now);
                self.later.insert((now, item.number, key.clone()));
            }
        }
    }

    /// When the next key is due, which may be in the past; none if no key is wanted.
    pub(super) fn due(&self) -> Option<Instant> {
        let failed = self.ready.failed.first_key_value().filter(|_| self.retries < self.most_retries);
        if let Some(((class, number), key)) = self.ready.new.first_key_value().or(failed) {
            debug_assert!(self.items.get(key).is_some_and(|item| (item.class, item.number) == (*class, *number)));
            return self.items.get(key).map(|item| item.since);
        }
        self.later.first().map(|(at, _, _)| *at)
    }

    /// The number of wanted keys with the label of a class.
    pub(super) fn waiting(&self, class: Class) -> usize {
        self.items.values().filter(|item| item.class.label() == class.label() && item.is_wanted()).count()
    }

    /// Since when the longest-waiting key has been wanted.
    pub(super) fn oldest(&self) -> Option<Instant> {
        self.items.values().filter(|item| item.is_wanted()).map(|item| item.since).min()
    }

    /// Forgets all keys. Work in progress then ends without effect on the queue.
    pub(super) fn clear(&mut self) {
        self.items = HashMap::new();
        self.ready.new.clear();
        self.ready.failed.clear();
        self.later.clear();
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
                    self.ready.of(item).insert((item.class, item.number), key);
                }
                State::Resting(_) => {
                    self.items.remove(&key);
                }
                State::Ready | State::Working | State::WorkingAgain(_) => {}
            }
        }
    }
}

impl Item {
    fn is_wanted(&self) -> bool {
        !matches!(self.state, State::Resting(_) | State::Idle(..) | State::Working)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(keys: &[(&'static str, Class)], now: Instant) -> Queue<&'static str> {
        let mut queue = Queue::new(1, 50);
        for (key, class) in keys {
            queue.add(*key, *class, now);
        }
        queue
    }

    #[test]
    fn answers_go_before_statuses_and_each_class_in_its_order() {
        let now = Instant::now();
        let mut queue =
            queue(&[("s1", Class::Status), ("s2", Class::Status), ("a1", Class::Answers), ("r", Class::Refresh)], now);
        queue.add("s2", Class::Answers, now);
        queue.add("a1", Class::Status, now);
        let order: Vec<_> = std::iter::from_fn(|| queue.pop(now)).collect();
        assert_eq!(order, ["r", "s2", "a1", "s1"]);
    }

    #[test]
    fn what_others_act_on_goes_first_and_leaves_records_every_second_turn() {
        let now = Instant::now();
        let mut queue = queue(&[("a1", Class::Answers), ("a2", Class::Answers), ("a3", Class::Answers)], now);
        for (key, class) in [("r", Class::Refresh), ("c1", Class::Shared), ("c2", Class::Shared)] {
            queue.add(key, class, now);
        }
        let order: Vec<_> = std::iter::from_fn(|| queue.pop(now)).collect();
        assert_eq!(order, ["c1", "a1", "c2", "a2", "r", "a3"]);
    }

    #[test]
    fn statuses_get_25_turns_a_second_and_at_most_every_other() {
        for (millis_per_write, expected) in [(5, 125..=131), (20, 500..=500), (200, 500..=500)] {
            let (mut queue, start) = (Queue::new(1, 50), Instant::now());
            for key in 0..2000 {
                queue.add(key, if key < 1000 { Class::AnswerStatus } else { Class::Answers }, start);
            }
            let keys = (0..1000).filter_map(|turn| queue.pop(start + Duration::from_millis(turn * millis_per_write)));
            let statuses = keys.filter(|key| *key < 1000).count();
            assert!(expected.contains(&statuses), "{statuses} at {millis_per_write} ms");
        }
    }

    #[test]
    fn what_changes_while_it_is_written_is_written_once_more_after_a_rest() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Class::Answers)], now);
        assert_eq!(queue.pop(now), Some("a"));
        for _ in 0..10 {
            queue.add("a", Class::Answers, now);
        }
        queue.done(&"a", REST, now);
        assert_eq!(queue.pop(now), None);
        assert_eq!(queue.due(), Some(now + REST));
        assert_eq!(queue.pop(now + REST), Some("a"));
        queue.done(&"a", REST, now + REST);
        assert_eq!(queue.pop(now + REST * 3), None);
        assert_eq!(queue.due(), None, "nothing is left of a key that rested");
    }

    #[test]
    fn what_is_wanted_during_its_rest_waits_for_the_end_of_it() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Class::Answers)], now);
        queue.pop(now);
        queue.done(&"a", REST, now);
        queue.add("a", Class::Status, now + REST / 2);
        assert_eq!(queue.waiting(Class::Status), 1);
        assert_eq!(queue.pop(now + REST / 2), None);
        assert_eq!(queue.pop(now + REST), Some("a"));
    }

    #[test]
    fn failures_pause_longer_each_time_up_to_a_limit_and_are_never_forgotten() {
        let mut now = Instant::now();
        let mut queue = queue(&[("a", Class::Answers)], now);
        let mut pauses = Vec::new();
        for _ in 0..15 {
            assert_eq!(queue.pop(now), Some("a"));
            queue.retry(&"a", Duration::ZERO, now);
            let due = queue.due().expect("it is wanted still");
            pauses.push(due - now);
            now = due;
        }
        assert!(pauses[0] >= BACKOFF.first / 2 && pauses[0] <= BACKOFF.first);
        assert!(pauses.windows(2).take(7).all(|pair| pair[1] > pair[0] * 9 / 10));
        assert!(pauses.iter().all(|pause| *pause <= BACKOFF.max));
        assert!(pauses[14] >= BACKOFF.max / 2);
    }

    #[test]
    fn a_change_does_not_shorten_the_pause_after_a_failure_and_the_end_of_the_cause_does() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Class::Status)], now);
        queue.pop(now);
        queue.retry(&"a", Duration::from_secs(30), now);
        queue.add("a", Class::Answers, now);
        assert_eq!(queue.pop(now + Duration::from_secs(29)), None);
        queue.hurry(now + Duration::from_secs(29));
        assert_eq!(queue.pop(now + Duration::from_secs(29)), Some("a"));
    }

    #[test]
    fn one_that_fails_again_and_again_keeps_nobody_back() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Class::Status), ("b", Class::Status)], now);
        assert_eq!(queue.pop(now), Some("a"));
        queue.retry(&"a", Duration::ZERO, now);
        queue.hurry(now);
        assert_eq!([queue.pop(now), queue.pop(now)], [Some("b"), Some("a")]);
    }

    #[test]
    fn those_that_failed_never_take_every_place_and_take_turns_with_the_others() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Class::Answers), ("b", Class::Answers), ("c", Class::Answers)], now);
        for key in ["a", "b", "c"] {
            assert_eq!(queue.pop(now), Some(key));
            queue.retry(&key, Duration::ZERO, now);
        }
        queue.hurry(now);
        assert_eq!(queue.pop(now), Some("a"));
        assert_eq!((queue.pop(now), queue.due()), (None, None), "one place is theirs");
        for key in ["s1", "s2"] {
            queue.add(key, Class::Status, now);
        }
        assert_eq!([queue.pop(now), queue.pop(now)], [Some("s1"), Some("s2")]);
        queue.add("s3", Class::Status, now);
        queue.done(&"a", Duration::ZERO, now);
        assert_eq!([queue.pop(now), queue.pop(now)], [Some("b"), Some("s3")]);
    }

    #[test]
    fn what_cannot_be_done_now_is_looked_at_again_then_or_when_it_changes() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Class::Status), ("b", Class::Status)], now);
        for key in ["a", "b"] {
            queue.pop(now);
            queue.postpone(&key, Duration::ZERO, Duration::from_mins(10), now);
        }
        assert_eq!((queue.pop(now), queue.oldest()), (None, None));
        queue.add("b", Class::Answers, now);
        assert_eq!(queue.pop(now), None, "it may change a thousand times a second");
        assert_eq!(queue.pop(now + REST), Some("b"));
        queue.done(&"b", Duration::ZERO, now);
        assert_eq!(queue.pop(now + Duration::from_mins(10)), Some("a"));
        assert_eq!(queue.pop(now + Duration::from_mins(10)), None);
    }

    #[test]
    fn the_oldest_is_told_from_when_it_was_wanted_first() {
        let now = Instant::now();
        let mut queue = queue(&[("a", Class::Status)], now);
        queue.add("a", Class::Answers, now + REST);
        queue.add("b", Class::Answers, now + REST);
        assert_eq!(queue.oldest(), Some(now));
        assert_eq!(queue.waiting(Class::Answers), 2);
        queue.clear();
        assert_eq!((queue.oldest(), queue.due()), (None, None));
    }
}
