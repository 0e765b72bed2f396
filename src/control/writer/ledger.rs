//! Existing objects and our last writes: decides whether a write is needed, and whether another client keeps undoing
//! ours.
//!
//! An object is not written if one of these is true:
//!
//! * The existing object has the digest of the wanted one.
//! * The same object was written before, and the existing one is the result of that write. A server that prunes or
//!   defaults fields stores something other than what was sent; writing it again would not change that.
//!
//! A *foreign write* is a change by another client that our next write had to undo: the object had a different digest
//! from what we had written, and our write created a new version. Writes of others to fields that are not ours do not
//! count: our next write then has no effect.
//!
//! A watch may be *behind our own write*, and then reports an outdated object. An etcd restored from a backup, however,
//! goes back for good. So an object older than our last write is ignored for a minute, in which a watch catches up, and
//! counts after that.
//!
//! It may also be *ahead of an answer*: somebody changes or deletes the object after our request, and the watch reports
//! that first. The answer must not replace such a report, which never comes again.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    time::Duration,
};

use mcdns_api::{Kept, Standing, StandingChange, StandingKey, StandingKind};
use smol_str::SmolStr;
use tokio::time::Instant;

use crate::MANAGER;

/// Foreign writes that are less than this apart form a series.
const FIGHT: Duration = Duration::from_mins(1);
/// A series of this many stops our writing of the object. A person who edits it by hand makes fewer.
const FIGHT_WRITES: u8 = 10;
/// Time after our own write for which a watch is assumed to be behind it.
const BEHIND: Duration = Duration::from_mins(1);
/// Writing resumes after this time without a foreign write.
pub(super) const QUIET: Duration = Duration::from_mins(10);

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// Boxed, since a map has up to twice as many places as entries.
    entries: HashMap<StandingKey, Box<Entry>>,
    complete: HashSet<StandingKind>,
    stopped: BTreeSet<StandingKey>,
    /// Objects of requests that are not answered yet; true if the watch has reported the object since.
    asked: HashMap<StandingKey, bool>,
}

#[derive(Debug, Default)]
struct Entry {
    /// True if `standing` is known; none then means that there is no object.
    known: bool,
    standing: Option<Standing>,
    written: Option<Written>,
    /// The last reported object, if it is older than our own recent write.
    behind: Option<Box<Standing>>,
    last_foreign: Option<Instant>,
    /// The foreign writes in the series that ends at `last_foreign`.
    foreign_writes: u8,
    stopped: bool,
}

/// The last write and its result.
#[derive(Debug)]
struct Written {
    wanted: u64,
    resulted: u64,
    resource_version: SmolStr,
    at: Instant,
}

/// The effect of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// None: the object was as wanted already.
    None,
    /// The object is as wanted now.
    Changed,
    /// It undid a foreign write.
    Healed,
    /// It undid the last write of a long series: writing of this object stops.
    Stopped,
}

/// What to do about an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// Nothing.
    None,
    /// Write.
    Write,
    /// Read first: the existing object is not known.
    Read,
    /// Nothing for this long, then check again.
    Wait(Duration),
}

impl Ledger {
    /// Records a reported change. True if the object has to be checked.
    pub(super) fn observe(&mut self, change: StandingChange, now: Instant) -> bool {
        let StandingChange { key, standing } = change;
        let entry = self.entries.entry(key.clone()).or_default();
        if let (Some(told), Some(written)) = (&standing, &entry.written)
            && is_older(&told.resource_version, &written.resource_version)
            && now.duration_since(written.at) < BEHIND
        {
            entry.behind = standing.map(Box::new);
            return false;
        }
        entry.behind = None;
        if let Some(is_reported) = self.asked.get_mut(&key) {
            *is_reported = true;
        }
        let is_new = match (&standing, &entry.written) {
            (Some(standing), Some(written)) => standing.digest != written.resulted,
            (Some(_), None) => true,
            (None, _) => entry.standing.is_some(),
        };
        let foreign = is_new && standing.as_ref().is_none_or(|one| one.manager.as_deref() != Some(MANAGER));
        if entry.stopped && foreign {
            entry.last_foreign = Some(now);
        }
        let unchanged = entry.standing.as_ref().map(|one| one.digest) == standing.as_ref().map(|one| one.digest);
        let is_going = |standing: &Option<Standing>| standing.as_ref().is_some_and(|one| one.is_going);
        let begins_to_go = is_going(&standing) && !is_going(&entry.standing);
        (entry.standing, entry.known) = (standing, true);
        if entry.standing.is_none() && entry.written.is_none() && !entry.stopped {
            self.entries.remove(&key);
        }
        (is_new && !unchanged) || begins_to_go
    }

    /// Accepts the last reported object even if it is older than our last write, once the watch has had time to catch
    /// up.
    pub(super) fn catch_up(&mut self, key: &StandingKey, now: Instant) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        if entry.written.as_ref().is_none_or(|written| now.duration_since(written.at) >= BEHIND)
            && let Some(standing) = entry.behind.take()
        {
            (entry.standing, entry.known) = (Some(*standing), true);
        }
    }

    /// Notes that all existing objects of this kind have been reported.
    pub(super) fn complete(&mut self, kind: StandingKind) {
        self.complete.insert(kind);
    }

    pub(super) fn is_complete(&self, kind: StandingKind) -> bool {
        self.complete.contains(&kind)
    }

    /// Whether an object has to be written to match the `wanted` digest.
    pub(super) fn need(&self, key: &StandingKey, wanted: u64, now: Instant) -> Need {
        let Some(entry) = self.entries.get(key) else {
            return if self.complete.contains(&key.kind) { Need::Write } else { Need::Read };
        };
        if let Some(left) = entry.stopped_for(now) {
            return Need::Wait(left);
        }
        match (&entry.standing, &entry.written) {
            (Some(standing), _) if standing.digest == wanted => Need::None,
            (Some(standing), Some(written)) if written.wanted == wanted && written.resulted == standing.digest => {
                Need::None
            }
            (None, _) if !entry.known && !self.complete.contains(&key.kind) => Need::Read,
            _ => Need::Write,
        }
    }

    /// Notes that a request about an object is about to be sent. [`Ledger::wrote`] or [`Ledger::read`] takes the answer.
    pub(super) fn ask(&mut self, key: &StandingKey) {
        self.asked.insert(key.clone(), false);
    }

    /// True if the watch has reported something since the request that the answer does not replace.
    fn is_overtaken(&mut self, key: &StandingKey, answer: Option<&Standing>) -> bool {
        self.asked.remove(key).unwrap_or_default()
            && match (self.standing(key), answer) {
                (Some(reported), Some(answer)) => !is_older(&reported.resource_version, &answer.resource_version),
                // It cannot be told which came first. At worst, one more request follows.
                _ => true,
            }
    }

    /// Records that writing the object with digest `wanted` in place of `before` gave `result`.
    pub(super) fn wrote(
        &mut self,
        key: &StandingKey,
        wanted: u64,
        before: Option<&Standing>,
        result: Standing,
        now: Instant,
    ) -> Effect {
        let is_overtaken = self.is_overtaken(key, Some(&result));
        let entry = self.entries.entry(key.clone()).or_default();
        // What was reported may be our own write, so the effect follows from the object before that.
        let reported = is_overtaken.then(|| std::mem::replace(&mut entry.standing, before.cloned()));
        let changed = match &entry.standing {
            Some(standing) => standing.digest != result.digest,
            None => true,
        };
        let version_moved = |old: &str| old != result.resource_version;
        // The same object was written before but had changed since: another client changed it.
        let was_taken_away = entry.written.as_ref().is_some_and(|written| {
            written.wanted == wanted
                && version_moved(&written.resource_version)
                && entry.standing.as_ref().is_none_or(|standing| {
                    standing.digest != written.resulted
                        && version_moved(&standing.resource_version)
                        && standing.manager.as_deref() != Some(MANAGER)
                })
        });
        let effect = if !changed {
            Effect::None
        } else if !was_taken_away {
            Effect::Changed
        } else if entry.count_foreign_write(now) >= FIGHT_WRITES {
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
        entry.written = Some(Written { wanted, resulted: result.digest, resource_version, at: now });
        (entry.standing, entry.known, entry.behind) = (reported.unwrap_or(Some(result)), true, None);
        effect
    }

    /// Records an object that was read outside of the watch, which replaces what was known before.
    pub(super) fn read(&mut self, key: &StandingKey, standing: Option<Standing>) {
        if self.is_overtaken(key, standing.as_ref()) {
            return;
        }
        let entry = self.entries.entry(key.clone()).or_default();
        (entry.standing, entry.known, entry.behind) = (standing, true, None);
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

    /// True if the object exists and does not only wait for a finalizer.
    pub(super) fn stays(&self, key: &StandingKey) -> bool {
        self.standing(key).is_some_and(|standing| !standing.is_going)
    }

    /// The existing object, as far as it is known.
    pub(super) fn standing(&self, key: &StandingKey) -> Option<&Standing> {
        self.entries.get(key)?.standing.as_ref()
    }

    /// The values to carry over into a write.
    pub(super) fn kept(&self, key: &StandingKey) -> Kept {
        self.standing(key).map(|standing| standing.kept.clone()).unwrap_or_default()
    }

    /// Forgets an object that no longer exists.
    pub(super) fn forget(&mut self, key: &StandingKey) {
        self.entries.remove(key);
        self.stopped.remove(key);
        self.asked.remove(key);
    }

    /// Forgets what was written to an object, if that does not exist any more.
    pub(super) fn settle(&mut self, key: &StandingKey) {
        if self.standing(key).is_none() {
            self.forget(key);
        }
    }

    /// Keys of all known objects.
    pub(super) fn keys(&self) -> impl Iterator<Item = &StandingKey> {
        self.entries.iter().filter(|(_, entry)| entry.standing.is_some()).map(|(key, _)| key)
    }

    /// Objects left alone because another client keeps changing them.
    pub(super) fn stopped(&self) -> &BTreeSet<StandingKey> {
        &self.stopped
    }

    /// Begins a new term. Writes of others between our terms are not foreign writes, so only the existing objects are
    /// kept.
    pub(super) fn new_term(&mut self) {
        self.stopped.clear();
        self.entries.retain(|_, entry| {
            // Without a write of our own, no report can be behind it.
            entry.standing = entry.behind.take().map(|behind| *behind).or(entry.standing.take());
            (entry.written, entry.last_foreign, entry.stopped) = (None, None, false);
            entry.standing.is_some()
        });
    }
}

impl Entry {
    /// Returns the length of the series that a foreign write at `now` belongs to.
    fn count_foreign_write(&mut self, now: Instant) -> u8 {
        let continues = self.last_foreign.is_some_and(|last| now.duration_since(last) < FIGHT);
        self.foreign_writes = if continues { self.foreign_writes.saturating_add(1) } else { 1 };
        self.foreign_writes
    }

    fn stopped_for(&self, now: Instant) -> Option<Duration> {
        let last = self.last_foreign.filter(|_| self.stopped)?;
        QUIET.checked_sub(now.duration_since(last)).filter(|left| !left.is_zero())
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

    fn standing(version: u64, digest: u64, manager: &str) -> Standing {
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
        StandingChange { key: key(), standing: Some(standing(version, digest, manager)) }
    }

    /// Digest 1 is wanted and was written as version 10.
    fn written(now: Instant) -> Ledger {
        let mut ledger = Ledger::default();
        ledger.complete(StandingKind::Endpoint);
        assert_eq!(ledger.need(&key(), 1, now), Need::Write);
        assert_eq!(ledger.wrote(&key(), 1, None, standing(10, 1, MANAGER), now), Effect::Changed);
        ledger
    }

    #[test]
    fn what_is_not_known_is_read_first() {
        assert_eq!(Ledger::default().need(&key(), 1, Instant::now()), Need::Read);
    }

    #[test]
    fn what_stands_as_wanted_is_not_written() {
        let now = Instant::now();
        let mut ledger = Ledger::default();
        ledger.observe(seen(5, 1, "kubectl"), now);
        assert_eq!(ledger.need(&key(), 1, now), Need::None);
        assert_eq!(ledger.need(&key(), 2, now), Need::Write);
    }

    #[test]
    fn a_server_that_prunes_is_written_to_once() {
        let now = Instant::now();
        let mut ledger = Ledger::default();
        ledger.observe(seen(5, 7, MANAGER), now);
        assert_eq!(ledger.need(&key(), 1, now), Need::Write);
        assert_eq!(ledger.wrote(&key(), 1, None, standing(5, 7, MANAGER), now), Effect::None);
        assert_eq!(ledger.need(&key(), 1, now), Need::None);
        assert!(!ledger.observe(seen(5, 7, MANAGER), now));
        assert_eq!(ledger.need(&key(), 2, now), Need::Write);
    }

    #[test]
    fn a_watch_that_is_behind_our_write_changes_nothing() {
        let now = Instant::now();
        let mut ledger = written(now);
        assert!(!ledger.observe(seen(9, 3, "kubectl"), now));
        assert!(!ledger.observe(seen(10, 1, MANAGER), now));
        assert_eq!(ledger.need(&key(), 1, now), Need::None);
    }

    #[test]
    fn a_host_that_went_back_to_a_backup_is_written_again() {
        let now = Instant::now();
        let mut ledger = written(now);
        let later = now + BEHIND * 2;
        assert!(ledger.observe(seen(4, 7, MANAGER), later));
        assert_eq!(ledger.need(&key(), 1, later), Need::Write);
        assert_eq!(ledger.wrote(&key(), 1, None, standing(5, 1, MANAGER), later), Effect::Changed);
        assert_eq!(ledger.need(&key(), 1, later), Need::None);
        // A moment after our write it cannot be told from a watch that is behind, before that had its time.
        assert!(!ledger.observe(seen(3, 8, MANAGER), later));
        ledger.catch_up(&key(), later + BEHIND / 2);
        assert_eq!(ledger.need(&key(), 1, later), Need::None);
        ledger.catch_up(&key(), later + BEHIND);
        assert_eq!(ledger.need(&key(), 1, later + BEHIND), Need::Write);
    }

    #[test]
    fn a_watch_that_caught_up_leaves_nothing_behind() {
        let now = Instant::now();
        let mut ledger = written(now);
        assert!(!ledger.observe(seen(9, 3, "kubectl"), now));
        assert!(!ledger.observe(seen(10, 1, MANAGER), now));
        ledger.catch_up(&key(), now + BEHIND);
        assert_eq!(ledger.need(&key(), 1, now + BEHIND), Need::None);
    }

    #[test]
    fn what_the_watch_reports_before_our_answer_arrives_is_not_forgotten() {
        let now = Instant::now();
        let gone = || StandingChange { key: key(), standing: None };
        for (told, need) in [
            (vec![seen(10, 1, MANAGER)], Need::None),
            (vec![seen(9, 2, "kubectl")], Need::None),
            (vec![seen(10, 1, MANAGER), seen(11, 2, "kubectl")], Need::Write),
            (vec![seen(10, 1, MANAGER), gone()], Need::Write),
            (vec![gone()], Need::Write),
        ] {
            let mut ledger = Ledger::default();
            ledger.complete(StandingKind::Endpoint);
            ledger.observe(seen(8, 7, MANAGER), now);
            let before = ledger.standing(&key()).cloned();
            ledger.ask(&key());
            for change in told.clone() {
                ledger.observe(change, now);
            }
            ledger.wrote(&key(), 1, before.as_ref(), standing(10, 1, MANAGER), now);
            assert_eq!(ledger.need(&key(), 1, now), need, "{told:?}");
            // The same of an object that is read.
            let mut ledger = Ledger::default();
            ledger.ask(&key());
            for change in told.clone() {
                ledger.observe(change, now);
            }
            ledger.read(&key(), Some(standing(10, 1, MANAGER)));
            let is_there = ledger.standing(&key()).is_some_and(|standing| standing.digest == 1);
            assert_eq!(is_there, need == Need::None, "{told:?}");
        }
    }

    #[test]
    fn an_edit_and_a_deletion_are_healed() {
        let now = Instant::now();
        let mut ledger = written(now);
        assert!(ledger.observe(seen(11, 2, "kubectl"), now));
        assert_eq!(ledger.need(&key(), 1, now), Need::Write);
        assert_eq!(ledger.wrote(&key(), 1, None, standing(12, 1, MANAGER), now), Effect::Healed);
        assert!(ledger.observe(StandingChange { key: key(), standing: None }, now));
        assert_eq!(ledger.need(&key(), 1, now), Need::Write);
        assert_eq!(ledger.wrote(&key(), 1, None, standing(14, 1, MANAGER), now), Effect::Healed);
        assert_eq!(ledger.need(&key(), 2, now), Need::Write, "a failover is still written");
    }

    #[test]
    fn only_a_long_series_of_foreign_writes_stops_ours_until_it_was_quiet_for_ten_minutes() {
        let mut now = Instant::now();
        let mut ledger = written(now);
        // The pause before the tenth write starts a new series.
        for number in 1..20 {
            now += if number == 10 { FIGHT } else { Duration::from_secs(59) };
            assert!(ledger.observe(seen(10 + 2 * number, 2, "hyperfed"), now));
            let effect = ledger.wrote(&key(), 1, None, standing(11 + 2 * number, 1, MANAGER), now);
            assert_eq!(effect, if number == 19 { Effect::Stopped } else { Effect::Healed });
        }
        assert_eq!(ledger.stopped().iter().collect::<Vec<_>>(), [&key()]);
        now += Duration::from_mins(5);
        assert!(ledger.observe(seen(50, 2, "hyperfed"), now));
        assert_eq!(ledger.need(&key(), 1, now), Need::Wait(QUIET));
        assert!(!ledger.resume(&key(), now + QUIET / 2));
        assert!(ledger.resume(&key(), now + QUIET));
        assert_eq!(ledger.need(&key(), 1, now + QUIET), Need::Write);
    }

    #[test]
    fn writes_to_fields_that_are_not_ours_are_no_foreign_writes() {
        let mut now = Instant::now();
        let mut ledger = written(now);
        for version in 11..20 {
            now += Duration::from_secs(1);
            assert!(ledger.observe(seen(version, version, "publisher"), now));
            let unchanged = standing(version, version, "publisher");
            assert_eq!(ledger.wrote(&key(), 1, None, unchanged, now), Effect::None);
        }
        assert!(ledger.stopped().is_empty());
    }

    #[test]
    fn our_own_change_of_mind_is_no_foreign_write() {
        let now = Instant::now();
        let mut ledger = written(now);
        for version in 11..20 {
            assert_eq!(ledger.wrote(&key(), version, None, standing(version, version, MANAGER), now), Effect::Changed);
        }
    }

    #[test]
    fn another_version_of_mcdns_is_no_foreigner() {
        let now = Instant::now();
        let mut ledger = written(now);
        for version in [11, 13, 15] {
            ledger.observe(seen(version, 2, MANAGER), now);
            assert_eq!(ledger.wrote(&key(), 1, None, standing(version + 1, 1, MANAGER), now), Effect::Changed);
        }
    }
}
