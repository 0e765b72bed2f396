//! The writer's cache of the Kubernetes objects that it maintains. For each, it has a summary of the existing object
//! ([`Standing`]) and the last write. The cache decides whether a write is needed, and detects another client that
//! keeps undoing writes.
//!
//! An object is not written if one of these is true:
//!
//! * The existing object has the digest of the desired one.
//! * The same object was written before, and the existing one is the result of that write. A server that prunes or
//!   defaults fields stores something other than what was sent; writing it again would not change that.
//!
//! A *foreign write* is a change by another client that the next write had to undo: the digest differed from the last
//! write's, and the next write created a new version. Changes to fields that mcdns does not manage do not count,
//! because the next write then has no effect.
//!
//! A watch may lag behind a write, and report an outdated object. But after an etcd restore, the older object is the
//! current state. So an object older than the last write is ignored for a minute, in which a watch catches up, and is
//! accepted after that.
//!
//! A watch may also be ahead of a response, if another client changes or deletes the object right after the request.
//! The response must not overwrite that event, which is never repeated.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use mcdns_crds::{Kept, Standing, StandingChange, StandingKey, StandingKind};
use mcdns_model::collections::SortedSet;
use smol_str::SmolStr;
use tokio::time::Instant;

use crate::MANAGER;

/// Foreign writes that are less than this apart form a series.
const CONFLICT_WINDOW: Duration = Duration::from_mins(1);
/// A series of this length stops writes to the object. A person who edits by hand does not cause that many.
const MAX_FOREIGN_WRITES: u8 = 10;
/// How long a watch may lag behind a write.
pub(super) const MAX_WATCH_LAG: Duration = Duration::from_mins(1);
/// Writing resumes after this time without a foreign write.
pub(super) const QUIET_PERIOD: Duration = Duration::from_mins(10);

#[derive(Debug, Default)]
pub(super) struct ObjectCache {
    /// Boxed, because a map has up to twice as many slots as entries.
    entries: HashMap<StandingKey, Box<CachedObject>>,
    complete: HashSet<StandingKind>,
    stopped: SortedSet<StandingKey>,
    /// Objects with a request in flight, and whether the watch has reported them since it was sent.
    in_flight: HashMap<StandingKey, bool>,
}

#[derive(Debug, Default)]
struct CachedObject {
    /// Whether `existing` is known. If so, `None` means that the object does not exist.
    known: bool,
    existing: Option<Standing>,
    written: Option<LastWrite>,
    /// Whether only the response to a write shows that the object exists. If the host is restored from a backup before
    /// the watch reports the object, the watch never reports its loss.
    is_unconfirmed: bool,
    /// A watch event that is ignored for now, because it is older than the last write.
    behind: Option<Box<Standing>>,
    last_foreign: Option<Instant>,
    /// The foreign writes in the series that ends at `last_foreign`.
    foreign_writes: u8,
    stopped: bool,
}

/// The last write and its result.
#[derive(Debug)]
struct LastWrite {
    desired: u64,
    resulted: u64,
    resource_version: SmolStr,
    at: Instant,
}

/// The effect of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// None: the object was as desired already.
    None,
    /// The object is as desired now.
    Changed,
    /// The write undid a foreign write.
    Healed,
    /// The write undid one foreign write too many, so mcdns stops writing this object.
    Stopped,
}

/// What to do about an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NextAction {
    /// Nothing.
    None,
    /// Write.
    Write,
    /// Read first: the existing object is not known.
    Read,
    /// Nothing for this long, then check again.
    Wait(Duration),
}

impl ObjectCache {
    /// Records a reported change. True if the object has to be checked.
    pub(super) fn observe(&mut self, change: StandingChange, now: Instant) -> bool {
        let StandingChange { key, standing: existing } = change;
        let is_behind = self.is_behind(&key, existing.as_ref(), now);
        let entry = self.entries.entry(key.clone()).or_default();
        entry.is_unconfirmed = false;
        if is_behind {
            entry.behind = existing.map(Box::new);
            return false;
        }
        entry.behind = None;
        if let Some(is_reported) = self.in_flight.get_mut(&key) {
            *is_reported = true;
        }
        let is_new = match (&existing, &entry.written) {
            (Some(existing), Some(written)) => existing.digest != written.resulted,
            (Some(_), None) => true,
            (None, _) => entry.existing.is_some(),
        };
        let foreign = is_new && existing.as_ref().is_none_or(|one| one.manager.as_deref() != Some(MANAGER));
        if entry.stopped && foreign {
            entry.last_foreign = Some(now);
        }
        let unchanged = entry.existing.as_ref().map(|one| one.digest) == existing.as_ref().map(|one| one.digest);
        let is_going = |existing: &Option<Standing>| existing.as_ref().is_some_and(|one| one.is_going);
        let starts_terminating = is_going(&existing) && !is_going(&entry.existing);
        (entry.existing, entry.known) = (existing, true);
        if entry.existing.is_none() && entry.written.is_none() && !entry.stopped {
            self.entries.remove(&key);
        }
        (is_new && !unchanged) || starts_terminating
    }

    /// Whether a reported object is ignored for now, because it is older than a recent write.
    pub(super) fn is_behind(&self, key: &StandingKey, reported: Option<&Standing>, now: Instant) -> bool {
        let written = self.entries.get(key).and_then(|entry| entry.written.as_ref());
        reported.zip(written).is_some_and(|(reported, written)| {
            is_older(&reported.resource_version, &written.resource_version)
                && now.duration_since(written.at) < MAX_WATCH_LAG
        })
    }

    /// Accepts the last reported object even if it is older than the last write, once the watch has had time to catch
    /// up.
    pub(super) fn catch_up(&mut self, key: &StandingKey, now: Instant) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        if entry.written.as_ref().is_none_or(|written| now.duration_since(written.at) >= MAX_WATCH_LAG)
            && let Some(existing) = entry.behind.take()
        {
            (entry.existing, entry.known) = (Some(*existing), true);
        }
    }

    /// Records that all existing objects of this kind have been reported.
    pub(super) fn complete(&mut self, kind: StandingKind) {
        self.complete.insert(kind);
    }

    pub(super) fn is_complete(&self, kind: StandingKind) -> bool {
        self.complete.contains(&kind)
    }

    /// Whether an object has to be written to match the `desired` digest.
    pub(super) fn next_action(&self, key: &StandingKey, desired: u64, now: Instant) -> NextAction {
        let Some(entry) = self.entries.get(key) else {
            return if self.complete.contains(&key.kind) { NextAction::Write } else { NextAction::Read };
        };
        if let Some(remaining) = entry.stopped_for(now) {
            return NextAction::Wait(remaining);
        }
        match (&entry.existing, &entry.written) {
            (Some(existing), _) if existing.digest == desired => NextAction::None,
            (Some(existing), Some(written)) if written.desired == desired && written.resulted == existing.digest => {
                NextAction::None
            }
            (None, _) if !entry.known && !self.complete.contains(&key.kind) => NextAction::Read,
            _ => NextAction::Write,
        }
    }

    /// Records that a request is about to be sent. Pass its response to [`ObjectCache::wrote`] or
    /// [`ObjectCache::read`].
    pub(super) fn begin_request(&mut self, key: &StandingKey) {
        self.in_flight.insert(key.clone(), false);
    }

    /// Whether the watch has reported a state since the request that is at least as new as the response.
    fn is_overtaken(&mut self, key: &StandingKey, response: Option<&Standing>) -> bool {
        self.in_flight.remove(key).unwrap_or_default()
            && match (self.existing(key), response) {
                (Some(reported), Some(response)) => !is_older(&reported.resource_version, &response.resource_version),
                // A missing object has no version to compare, so trust the watch. At worst, this costs one more
                // request.
                _ => true,
            }
    }

    /// Records that writing the object with digest `desired` in place of `before` gave `result`.
    pub(super) fn wrote(
        &mut self,
        key: &StandingKey,
        desired: u64,
        before: Option<&Standing>,
        result: Standing,
        now: Instant,
    ) -> Effect {
        let is_overtaken = self.is_overtaken(key, Some(&result));
        let entry = self.entries.entry(key.clone()).or_default();
        entry.is_unconfirmed |= entry.existing.is_none() && !is_overtaken;
        // The watch may have reported this very write, so the effect is computed from the earlier object.
        let reported = is_overtaken.then(|| std::mem::replace(&mut entry.existing, before.cloned()));
        let changed = match &entry.existing {
            Some(existing) => existing.digest != result.digest,
            None => true,
        };
        let version_moved = |old: &str| old != result.resource_version;
        // The same object was written before but had changed since: another client changed it.
        let was_overwritten = entry.written.as_ref().is_some_and(|written| {
            written.desired == desired
                && version_moved(&written.resource_version)
                && entry.existing.as_ref().is_none_or(|existing| {
                    existing.digest != written.resulted
                        && version_moved(&existing.resource_version)
                        && existing.manager.as_deref() != Some(MANAGER)
                })
        });
        let effect = if !changed {
            Effect::None
        } else if !was_overwritten {
            Effect::Changed
        } else if entry.count_foreign_write(now) >= MAX_FOREIGN_WRITES {
            entry.stopped = true;
            self.stopped.insert(key.clone());
            Effect::Stopped
        } else {
            Effect::Healed
        };
        if matches!(effect, Effect::Healed | Effect::Stopped) {
            entry.last_foreign = Some(now);
        }
        let resource_version = result.resource_version.clone();
        entry.written = Some(LastWrite { desired, resulted: result.digest, resource_version, at: now });
        (entry.existing, entry.known, entry.behind) = (reported.unwrap_or(Some(result)), true, None);
        effect
    }

    /// Records an object that was read outside of the watch, which replaces what was known before.
    pub(super) fn read(&mut self, key: &StandingKey, existing: Option<Standing>) {
        if self.is_overtaken(key, existing.as_ref()) {
            return;
        }
        let entry = self.entries.entry(key.clone()).or_default();
        (entry.existing, entry.known, entry.behind) = (existing, true, None);
    }

    /// Resumes writing an object once there has been no foreign write for long enough. True if it had been stopped.
    pub(super) fn resume(&mut self, key: &StandingKey, now: Instant) -> bool {
        let Some(entry) = self.entries.get_mut(key) else { return false };
        if !entry.stopped || entry.stopped_for(now).is_some() {
            return false;
        }
        (entry.stopped, entry.last_foreign) = (false, None);
        self.stopped.remove(key);
        true
    }

    /// Whether the object exists and is not terminating.
    pub(super) fn is_live(&self, key: &StandingKey) -> bool {
        self.existing(key).is_some_and(|existing| !existing.is_going)
    }

    /// The existing object, as far as it is known.
    pub(super) fn existing(&self, key: &StandingKey) -> Option<&Standing> {
        self.entries.get(key)?.existing.as_ref()
    }

    /// The values of the existing object that a write must preserve, such as the transition times of conditions.
    pub(super) fn kept(&self, key: &StandingKey) -> Kept {
        self.existing(key).map_or_default(|existing| existing.kept.clone())
    }

    /// Forgets an object that no longer exists.
    pub(super) fn forget(&mut self, key: &StandingKey) {
        self.entries.remove(key);
        self.stopped.remove(key);
        self.in_flight.remove(key);
    }

    /// Forgets the last write to an object that no longer exists.
    pub(super) fn forget_if_absent(&mut self, key: &StandingKey) {
        if self.existing(key).is_none() {
            self.forget(key);
        }
    }

    /// Keys of all known objects.
    pub(super) fn keys(&self) -> impl Iterator<Item = &StandingKey> {
        self.entries.iter().filter(|(_, entry)| entry.existing.is_some()).map(|(key, _)| key)
    }

    /// Objects left alone because another client keeps changing them.
    pub(super) fn stopped(&self) -> &SortedSet<StandingKey> {
        &self.stopped
    }

    /// Forgets all past writes when leadership changes, because another leader may write in the meantime.
    pub(super) fn new_term(&mut self) {
        self.stopped.clear();
        self.entries.retain(|_, entry| {
            // The last write is forgotten, so the last watch event is the current state.
            entry.existing = entry.behind.take().map(|behind| *behind).or(entry.existing.take());
            (entry.written, entry.last_foreign, entry.stopped) = (None, None, false);
            entry.existing.is_some() && !entry.is_unconfirmed
        });
    }
}

impl CachedObject {
    /// Returns the length of the series that a foreign write at `now` belongs to.
    fn count_foreign_write(&mut self, now: Instant) -> u8 {
        let continues = self.last_foreign.is_some_and(|last| now.duration_since(last) < CONFLICT_WINDOW);
        self.foreign_writes = if continues { self.foreign_writes.saturating_add(1) } else { 1 };
        self.foreign_writes
    }

    fn stopped_for(&self, now: Instant) -> Option<Duration> {
        let last = self.last_foreign.filter(|_| self.stopped)?;
        QUIET_PERIOD.checked_sub(now.duration_since(last)).filter(|remaining| !remaining.is_zero())
    }
}

/// Whether one version of an object is older than another. Since 1.35, Kubernetes guarantees that versions of one
/// object can be compared as numbers; with etcd, this was always so. A version that is not a number is never older.
fn is_older(one: &str, other: &str) -> bool {
    matches!((one.parse::<u64>(), other.parse::<u64>()), (Ok(one), Ok(other)) if one < other)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key() -> StandingKey {
        StandingKey { kind: StandingKind::Endpoint, namespace: "shop".to_owned(), name: "service-web".to_owned() }
    }

    fn existing(version: u64, digest: u64, manager: &str) -> Standing {
        Standing {
            uid: "u".to_owned(),
            resource_version: version.to_string().into(),
            owners: Vec::new(),
            is_going: false,
            digest,
            manager: Some(manager.into()),
            kept: Kept::default(),
        }
    }

    fn seen(version: u64, digest: u64, manager: &str) -> StandingChange {
        StandingChange { key: key(), standing: Some(existing(version, digest, manager)) }
    }

    /// Returns a cache after a write of an object with digest 1, which got resource version 10.
    fn written(now: Instant) -> ObjectCache {
        let mut cache = ObjectCache::default();
        cache.complete(StandingKind::Endpoint);
        assert_eq!(cache.next_action(&key(), 1, now), NextAction::Write);
        assert_eq!(cache.wrote(&key(), 1, None, existing(10, 1, MANAGER), now), Effect::Changed);
        cache
    }

    #[test]
    fn an_unknown_object_is_read_first() {
        assert_eq!(ObjectCache::default().next_action(&key(), 1, Instant::now()), NextAction::Read);
    }

    #[test]
    fn an_up_to_date_object_is_not_written() {
        let now = Instant::now();
        let mut cache = ObjectCache::default();
        cache.observe(seen(5, 1, "kubectl"), now);
        assert_eq!(cache.next_action(&key(), 1, now), NextAction::None);
        assert_eq!(cache.next_action(&key(), 2, now), NextAction::Write);
    }

    #[test]
    fn a_server_that_prunes_is_written_to_once() {
        let now = Instant::now();
        let mut cache = ObjectCache::default();
        cache.observe(seen(5, 7, MANAGER), now);
        assert_eq!(cache.next_action(&key(), 1, now), NextAction::Write);
        assert_eq!(cache.wrote(&key(), 1, None, existing(5, 7, MANAGER), now), Effect::None);
        assert_eq!(cache.next_action(&key(), 1, now), NextAction::None);
        assert!(!cache.observe(seen(5, 7, MANAGER), now));
        assert_eq!(cache.next_action(&key(), 2, now), NextAction::Write);
    }

    #[test]
    fn a_lagging_watch_is_ignored() {
        let now = Instant::now();
        let mut cache = written(now);
        assert!(!cache.observe(seen(9, 3, "kubectl"), now));
        assert!(!cache.observe(seen(10, 1, MANAGER), now));
        assert_eq!(cache.next_action(&key(), 1, now), NextAction::None);
    }

    #[test]
    fn a_host_restored_from_backup_is_written_again() {
        let now = Instant::now();
        let mut cache = written(now);
        let later = now + MAX_WATCH_LAG * 2;
        assert!(cache.observe(seen(4, 7, MANAGER), later));
        assert_eq!(cache.next_action(&key(), 1, later), NextAction::Write);
        assert_eq!(cache.wrote(&key(), 1, None, existing(5, 1, MANAGER), later), Effect::Changed);
        assert_eq!(cache.next_action(&key(), 1, later), NextAction::None);
        // Right after a write, a restore looks like a lagging watch, so it is accepted only after the lag limit.
        assert!(!cache.observe(seen(3, 8, MANAGER), later));
        cache.catch_up(&key(), later + MAX_WATCH_LAG / 2);
        assert_eq!(cache.next_action(&key(), 1, later), NextAction::None);
        cache.catch_up(&key(), later + MAX_WATCH_LAG);
        assert_eq!(cache.next_action(&key(), 1, later + MAX_WATCH_LAG), NextAction::Write);
    }

    #[test]
    fn a_creation_that_the_watch_has_not_reported_is_repeated_in_the_next_term() {
        let now = Instant::now();
        let mut unconfirmed = written(now);
        unconfirmed.new_term();
        assert_eq!(unconfirmed.next_action(&key(), 1, now), NextAction::Write);
        let mut confirmed = written(now);
        confirmed.observe(seen(10, 1, MANAGER), now);
        confirmed.new_term();
        assert_eq!(confirmed.next_action(&key(), 1, now), NextAction::None);
    }

    #[test]
    fn a_stale_event_is_dropped_when_the_watch_catches_up() {
        let now = Instant::now();
        let mut cache = written(now);
        assert!(!cache.observe(seen(9, 3, "kubectl"), now));
        assert!(!cache.observe(seen(10, 1, MANAGER), now));
        cache.catch_up(&key(), now + MAX_WATCH_LAG);
        assert_eq!(cache.next_action(&key(), 1, now + MAX_WATCH_LAG), NextAction::None);
    }

    #[test]
    fn a_response_does_not_overwrite_a_newer_watch_event() {
        let now = Instant::now();
        let gone = || StandingChange { key: key(), standing: None };
        for (events, next_action) in [
            (vec![seen(10, 1, MANAGER)], NextAction::None),
            (vec![seen(9, 2, "kubectl")], NextAction::None),
            (vec![seen(10, 1, MANAGER), seen(11, 2, "kubectl")], NextAction::Write),
            (vec![seen(10, 1, MANAGER), gone()], NextAction::Write),
            (vec![gone()], NextAction::Write),
        ] {
            let mut cache = ObjectCache::default();
            cache.complete(StandingKind::Endpoint);
            cache.observe(seen(8, 7, MANAGER), now);
            let before = cache.existing(&key()).cloned();
            cache.begin_request(&key());
            for change in events.clone() {
                cache.observe(change, now);
            }
            cache.wrote(&key(), 1, before.as_ref(), existing(10, 1, MANAGER), now);
            assert_eq!(cache.next_action(&key(), 1, now), next_action, "{events:?}");
            // The same applies to reads.
            let mut cache = ObjectCache::default();
            cache.begin_request(&key());
            for change in events.clone() {
                cache.observe(change, now);
            }
            cache.read(&key(), Some(existing(10, 1, MANAGER)));
            let is_there = cache.existing(&key()).is_some_and(|existing| existing.digest == 1);
            assert_eq!(is_there, next_action == NextAction::None, "{events:?}");
        }
    }

    #[test]
    fn an_edit_and_a_deletion_are_healed() {
        let now = Instant::now();
        let mut cache = written(now);
        assert!(cache.observe(seen(11, 2, "kubectl"), now));
        assert_eq!(cache.next_action(&key(), 1, now), NextAction::Write);
        assert_eq!(cache.wrote(&key(), 1, None, existing(12, 1, MANAGER), now), Effect::Healed);
        assert!(cache.observe(StandingChange { key: key(), standing: None }, now));
        assert_eq!(cache.next_action(&key(), 1, now), NextAction::Write);
        assert_eq!(cache.wrote(&key(), 1, None, existing(14, 1, MANAGER), now), Effect::Healed);
        assert_eq!(cache.next_action(&key(), 2, now), NextAction::Write, "a failover is still written");
    }

    #[test]
    fn repeated_foreign_writes_stop_writing_until_a_quiet_period() {
        let mut now = Instant::now();
        let mut cache = written(now);
        // The pause before the tenth write starts a new series.
        for number in 1..20 {
            now += if number == 10 { CONFLICT_WINDOW } else { Duration::from_secs(59) };
            assert!(cache.observe(seen(10 + 2 * number, 2, "hyperfed"), now));
            let effect = cache.wrote(&key(), 1, None, existing(11 + 2 * number, 1, MANAGER), now);
            assert_eq!(effect, if number == 19 { Effect::Stopped } else { Effect::Healed });
        }
        assert_eq!(cache.stopped().iter().collect::<Vec<_>>(), [&key()]);
        now += Duration::from_mins(5);
        assert!(cache.observe(seen(50, 2, "hyperfed"), now));
        assert_eq!(cache.next_action(&key(), 1, now), NextAction::Wait(QUIET_PERIOD));
        assert!(!cache.resume(&key(), now + QUIET_PERIOD / 2));
        assert!(cache.resume(&key(), now + QUIET_PERIOD));
        assert_eq!(cache.next_action(&key(), 1, now + QUIET_PERIOD), NextAction::Write);
    }

    #[test]
    fn changes_to_unmanaged_fields_are_not_foreign_writes() {
        let mut now = Instant::now();
        let mut cache = written(now);
        for version in 11..20 {
            now += Duration::from_secs(1);
            assert!(cache.observe(seen(version, version, "publisher"), now));
            let unchanged = existing(version, version, "publisher");
            assert_eq!(cache.wrote(&key(), 1, None, unchanged, now), Effect::None);
        }
        assert!(cache.stopped().is_empty());
    }

    #[test]
    fn a_new_desired_state_is_not_a_foreign_write() {
        let now = Instant::now();
        let mut cache = written(now);
        for version in 11..20 {
            assert_eq!(cache.wrote(&key(), version, None, existing(version, version, MANAGER), now), Effect::Changed);
        }
    }

    #[test]
    fn writes_by_another_mcdns_version_are_not_foreign() {
        let now = Instant::now();
        let mut cache = written(now);
        for version in [11, 13, 15] {
            cache.observe(seen(version, 2, MANAGER), now);
            assert_eq!(cache.wrote(&key(), 1, None, existing(version + 1, 1, MANAGER), now), Effect::Changed);
        }
    }
}
