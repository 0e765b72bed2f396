//! Decides which Events to write, like the `EventCorrelator` of client-go: repeated ones are counted instead of
//! written, and the rest wait in a queue, in which namespaces take turns.
//!
//! A `Notice` is a request for an Event. Notices with the same `Topic` (object, reason and detail) are repeats.

use std::{borrow::Cow, collections::HashMap, time::Duration};

use mcdns_model::turns::{Lane, Slots, Turns, has_share};
use tokio::time::Instant;

use super::{EventCounts, Notice, Regarding};

/// Maximum number of remembered (object, reason) pairs. One namespace may have 4,096: a few for each of a thousand
/// failing objects. Further pairs are dropped until old pairs expire.
const KNOWN_LIMIT: usize = 5461;
/// Number of Events that may wait to be written. One namespace may have 300: five per second for a minute.
const PENDING_LIMIT: usize = 400;

/// Minimum interval between sweeps for expired pairs.
const SWEEP: Duration = Duration::from_secs(10);

type Topic = (Regarding, String, Cow<'static, str>);

pub(super) struct EventCorrelator {
    window: Duration,
    known: HashMap<Topic, Series>,
    /// Counts `known` by namespace.
    known_slots: Slots,
    pending: Turns<Topic>,
    /// The earliest time of the next sweep.
    sweep: Instant,
    pub(super) counts: EventCounts,
}

struct Series {
    notice: Notice,
    /// The name of the Event, once it has been written.
    event: Option<String>,
    /// The number of notices with this topic.
    count: u64,
    /// Not to be written again before this time.
    quiet_until: Option<Instant>,
    seen: Instant,
    is_pending: bool,
}

/// An Event to write.
pub(super) struct PendingEvent {
    pub(super) notice: Notice,
    /// The existing Event to turn into a series.
    pub(super) event: Option<String>,
    pub(super) count: u64,
}

impl EventCorrelator {
    pub(super) fn new(window: Duration) -> Self {
        Self {
            window,
            known: HashMap::new(),
            known_slots: Slots::new(KNOWN_LIMIT),
            pending: Turns::default(),
            sweep: Instant::now(),
            counts: EventCounts::default(),
        }
    }

    /// Records a notice. Returns true if there is now an Event to write.
    pub(super) fn record(&mut self, notice: Notice, now: Instant) -> bool {
        let topic = topic(&notice);
        let lane: Lane = notice.regarding.namespace.as_str().into();
        if !self.known.contains_key(&topic) {
            if !self.has_room(&lane, now) {
                self.counts.dropped += 1;
                return false;
            }
            self.known_slots.take(&lane);
        }
        let known = self.known.entry(topic.clone()).or_insert_with(|| Series {
            notice: notice.clone(),
            event: None,
            count: 0,
            quiet_until: None,
            seen: now,
            is_pending: false,
        });
        known.count += 1;
        known.seen = now;
        if known.is_pending || known.quiet_until.is_some_and(|until| now < until) {
            self.counts.repeated += 1;
            return false;
        }
        if !has_share(self.pending.len_of(&lane), self.pending.len(), PENDING_LIMIT) {
            self.counts.dropped += 1;
            return false;
        }
        if known.notice.note != notice.note {
            // Kubernetes does not allow changing an Event's message (`note`), so a new message needs a new Event.
            (known.event, known.count) = (None, 1);
        }
        (known.notice, known.is_pending) = (notice, true);
        self.pending.push(&lane, topic);
        true
    }

    /// Whether a namespace may have another pair, if necessary after forgetting the expired ones.
    fn has_room(&mut self, lane: &str, now: Instant) -> bool {
        // A sweep visits all pairs, so it does not run for every notice.
        if !self.known_slots.has_room(lane) && now >= self.sweep {
            self.sweep = now + SWEEP;
            let window = self.window;
            let is_expired =
                |_: &Topic, known: &mut Series| !known.is_pending && now.duration_since(known.seen) >= window;
            for ((regarding, ..), _) in self.known.extract_if(is_expired) {
                self.known_slots.release(&regarding.namespace);
            }
        }
        self.known_slots.has_room(lane)
    }

    pub(super) fn next(&mut self) -> Option<PendingEvent> {
        loop {
            let topic = self.pending.pop()?;
            let Some(known) = self.known.get_mut(&topic) else { continue };
            known.is_pending = false;
            return Some(PendingEvent { notice: known.notice.clone(), event: known.event.clone(), count: known.count });
        }
    }

    /// Records the result of a write: the name of the Event, or `None` if it failed.
    pub(super) fn written(&mut self, queued: &PendingEvent, event: Option<String>, now: Instant) {
        let until = now + self.window;
        let Some(known) = self.known.get_mut(&topic(&queued.notice)) else { return };
        if event.is_some() {
            self.counts.written += 1;
            (known.event, known.quiet_until) = (event, Some(until));
        } else {
            self.counts.failed += 1;
        }
    }

    /// Drops a pending Event because another replica now leads. If this replica leads again, the notice counts as new.
    pub(super) fn discard(&mut self, queued: &PendingEvent) {
        let topic = topic(&queued.notice);
        // If the notice was repeated meanwhile, it is queued again, and must stay in `known`.
        if self.known.get(&topic).is_some_and(|known| !known.is_pending) {
            self.known.remove(&topic);
            self.known_slots.release(&topic.0.namespace);
        }
    }
}

fn topic(notice: &Notice) -> Topic {
    (notice.regarding.clone(), notice.reason.clone(), notice.about.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: Duration = Duration::from_mins(10);

    fn notice(name: &str, note: &str) -> Notice {
        Notice {
            regarding: Regarding {
                api_version: "v1".to_owned(),
                kind: "Thing".to_owned(),
                namespace: "shop".to_owned(),
                name: name.to_owned(),
                uid: None,
            },
            reason: "Odd".to_owned(),
            about: "".into(),
            note: note.to_owned(),
            is_warning: true,
        }
    }

    #[test]
    fn repeats_within_the_window_are_counted_into_a_series() {
        let now = Instant::now();
        let mut correlator = EventCorrelator::new(WINDOW);
        assert!(correlator.record(notice("web", "x"), now));
        let queued = correlator.next().expect("a pending Event");
        assert_eq!((queued.event.as_deref(), queued.count), (None, 1));
        correlator.written(&queued, Some("web.1".to_owned()), now);
        for _ in 0..3 {
            assert!(!correlator.record(notice("web", "x"), now + WINDOW / 2));
        }
        assert!(correlator.record(notice("web", "x"), now + WINDOW));
        let queued = correlator.next().expect("a pending Event");
        assert_eq!((queued.event.as_deref(), queued.count), (Some("web.1"), 5));
        assert_eq!(correlator.counts, EventCounts { written: 1, repeated: 3, dropped: 0, failed: 0 });
    }

    #[test]
    fn another_note_after_the_window_is_another_event() {
        let now = Instant::now();
        let mut correlator = EventCorrelator::new(WINDOW);
        correlator.record(notice("web", "x"), now);
        let queued = correlator.next().expect("a pending Event");
        correlator.written(&queued, Some("web.1".to_owned()), now);
        correlator.record(notice("web", "y"), now + WINDOW);
        let queued = correlator.next().expect("a pending Event");
        assert_eq!((queued.event, queued.count, queued.notice.note.as_str()), (None, 1, "y"));
    }

    #[test]
    fn notices_with_different_topics_are_both_written() {
        let now = Instant::now();
        let mut correlator = EventCorrelator::new(WINDOW);
        assert!(correlator.record(Notice { about: "one".into(), ..notice("web", "x") }, now));
        assert!(correlator.record(Notice { about: "other".into(), ..notice("web", "y") }, now));
    }

    #[test]
    fn a_failed_event_can_be_reported_again() {
        let now = Instant::now();
        let mut correlator = EventCorrelator::new(WINDOW);
        correlator.record(notice("web", "x"), now);
        let queued = correlator.next().expect("a pending Event");
        correlator.written(&queued, None, now);
        assert!(correlator.record(notice("web", "x"), now));
        assert_eq!(correlator.counts.failed, 1);
    }

    #[test]
    fn discarding_an_event_keeps_a_queued_repeat() {
        let now = Instant::now();
        let mut correlator = EventCorrelator::new(WINDOW);
        correlator.record(notice("web", "x"), now);
        let queued = correlator.next().expect("a pending Event");
        assert!(correlator.record(notice("web", "x"), now));
        correlator.discard(&queued);
        let queued = correlator.next().expect("the second");
        correlator.discard(&queued);
        assert!(correlator.next().is_none());
        assert!(correlator.record(notice("web", "x"), now), "as if for the first time");
    }

    #[test]
    fn the_queue_and_the_cache_are_bounded() {
        let now = Instant::now();
        let mut correlator = EventCorrelator::new(WINDOW);
        for number in 0..10_000 {
            correlator.record(notice(&format!("web{number}"), "x"), now);
        }
        assert!(correlator.pending.len() <= PENDING_LIMIT && correlator.known.len() <= KNOWN_LIMIT);
        assert_eq!(correlator.counts.dropped, 10_000 - 300);
        let mut other = notice("web", "x");
        other.regarding.namespace = "other".to_owned();
        assert!(correlator.record(other, now));
        let namespaces = [(); 2].map(|()| correlator.next().unwrap().notice.regarding.namespace);
        assert_eq!(namespaces[1], "other");
        while correlator.next().is_some() {}
        assert!(correlator.record(notice("later", "x"), now + WINDOW), "the old ones are forgotten");
    }
}
