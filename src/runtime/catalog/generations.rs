//! A secondary may transfer a zone from any replica, so a serial must stand for the same content at all of them. This
//! file lets the replicas agree on serials.
//!
//! A *generation* is one content of a zone with its serial. The leader *publishes* it by writing the serial and a
//! digest of the content in an annotation of the Domain; no provider is involved. A replica that has that content then
//! *adopts* the generation, and offers it to secondaries.
//!
//! ```text
//!   every replica   change ──► answers at once, with the old serial; the zone is kept with its digest for a while
//!   the leader      digest differs from the published one ──► (serial + 1, digest) written with the Domain,
//!                                                              at most once a second
//!   every replica   sees (serial, digest) ──► the kept zone of that digest is the published generation:
//!                                              its serial is shown, it is transferred, secondaries are notified
//! ```
//!
//! The leader follows the same steps. If a serial were served before it is written, a crash in between could make it
//! stand for two contents, and a secondary with the first would never fetch the second. While the host cannot be
//! written, answers keep changing and secondaries keep the last generation.
//!
//! A replica that never had the published content, because it started later or saw changes in another order, skips that
//! generation. It offers secondaries the previous generation, if it has one, and sends the whole zone if it lacks a
//! difference.

use std::{
    cmp::Ordering,
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use mcdns_dns::{OwnerName, Serial};
use mcdns_model::{
    Timestamp,
    collections::{CollectBTree as _, SortedMap},
    zone_serial::{PublishedSerial, ZoneDigest},
};
use mcdns_zone::{AuthoritativeZone, ZoneDifference, ZonePatch};

use crate::catalog::serials::follow;

/// The minimum time between two publications of a zone, in milliseconds. Secondaries are notified at most once a second
/// anyway.
const MIN_INTERVAL: i64 = 1000;
/// A publication is retried if it has not appeared on the Domain after this many milliseconds.
const RETRY_AFTER: i64 = 5000;
/// The maximum number of states of a zone that are kept after the adopted one.
const MAX_STATES: usize = 1024;
/// A replica reports a divergence when it has lacked the published content for this many milliseconds.
const DIVERGED_AFTER: i64 = 30_000;

/// A zone in each view, or once without views. Never empty.
pub(crate) type ZoneViews = Arc<[Arc<AuthoritativeZone>]>;

/// The published generation of every zone, and the states since.
#[derive(Debug, Default)]
pub(crate) struct Generations {
    zones: SortedMap<OwnerName, Generation>,
    /// Zones that get no new generation.
    pub(crate) paused: BTreeSet<OwnerName>,
}

/// A generation that this replica can give to secondaries.
#[derive(Debug, Clone)]
pub(crate) struct Adopted {
    pub serial: Serial,
    /// The digest of `views`.
    pub digest: ZoneDigest,
    /// The zone with its serial.
    pub views: ZoneViews,
}

impl Adopted {
    pub(crate) fn published(&self) -> PublishedSerial {
        PublishedSerial::new(self.serial, self.digest)
    }
}

/// A generation that has just been adopted.
#[derive(Debug)]
pub(crate) struct Adoption {
    pub adopted: Adopted,
    /// The difference from the previously adopted generation; `None` for the first generation, and with several views.
    pub difference: Option<Arc<ZoneDifference>>,
}

#[derive(Debug, Default)]
struct Generation {
    /// The annotation that was last seen on the Domain.
    seen: Option<PublishedSerial>,
    adopted: Option<Adopted>,
    /// States since the adopted one, oldest first; the last is what is answered.
    recent: VecDeque<State>,
    /// The annotation that was last handed out for writing, and when.
    asked: Option<(PublishedSerial, Timestamp)>,
    /// Since when this replica has lacked the content of `seen`.
    diverged: Option<Timestamp>,
}

#[derive(Debug)]
struct State {
    digest: ZoneDigest,
    views: ZoneViews,
    /// The names that may differ from the previous state; `None` if any name may differ.
    names: Option<Vec<OwnerName>>,
}

impl State {
    /// Combines this state with the next one into a single step.
    fn followed_by(self, next: Self) -> Self {
        let names = self.names.zip(next.names).map(|(mut names, more)| {
            names.extend(more);
            names
        });
        Self { names, ..next }
    }
}

impl Generations {
    /// The serial in the SOA of a zone; see [`Generations::shown`].
    pub(crate) fn serial(&self, apex: &OwnerName) -> Option<Serial> {
        Some(self.shown(apex)?.serial)
    }

    /// The adopted generation or, without one, the published generation.
    pub(crate) fn shown(&self, apex: &OwnerName) -> Option<PublishedSerial> {
        let zone = self.zones.get(apex)?;
        zone.adopted.as_ref().map(Adopted::published).or(zone.seen)
    }

    /// Records the new content of a zone. `patch` is the change that led to it, if that is known.
    pub(crate) fn note(
        &mut self,
        views: &ZoneViews,
        digest: ZoneDigest,
        patch: Option<&ZonePatch>,
        now: Timestamp,
    ) -> Option<Adoption> {
        let generation = self.zones.entry(views[0].apex().clone()).or_default();
        let names = patch.map(|patch| patch.names.keys().cloned().collect());
        generation.recent.push_back(State { digest, views: Arc::clone(views), names });
        if generation.recent.len() > MAX_STATES {
            // Without the oldest state, it is unknown which names differ between the adopted state and the next one.
            generation.recent.pop_front();
            if let Some(first) = generation.recent.front_mut() {
                first.names = None;
            }
        }
        generation.adopt(now)
    }

    /// Records the generation that the Domain of a zone is annotated with.
    pub(crate) fn see(
        &mut self,
        apex: &OwnerName,
        published: Option<PublishedSerial>,
        now: Timestamp,
    ) -> Option<Adoption> {
        let generation = self.zones.entry(apex.clone()).or_default();
        generation.seen = published;
        generation.adopt(now)
    }

    /// Forgets a zone that is no longer served.
    pub(crate) fn forget(&mut self, apex: &OwnerName) {
        self.zones.remove(apex);
    }

    /// Returns the annotations that the leader must write at `now`. Each counts as written until it is seen on the
    /// Domain or its retry is due. `unix` is the first serial of a zone that never had one.
    pub(crate) fn take_due(&mut self, now: Timestamp, unix: u32) -> Vec<(OwnerName, PublishedSerial)> {
        let mut due = Vec::new();
        for (apex, generation) in &mut self.zones {
            if self.paused.contains(apex) {
                continue;
            }
            let Some(published) = generation.next(unix) else { continue };
            if generation.due(published, now) > now {
                continue;
            }
            generation.asked = Some((published, now));
            due.push((apex.clone(), published));
        }
        due
    }

    /// When [`Generations::take_due`] should next be called, which is `now` or later. `None` if nothing is pending.
    pub(crate) fn next_due(&self, now: Timestamp, unix: u32) -> Option<Timestamp> {
        let zones = self.zones.iter().filter(|(apex, _)| !self.paused.contains(*apex));
        zones.filter_map(|(_, generation)| Some(generation.due(generation.next(unix)?, now))).min()
    }

    /// The zones whose published content this replica has lacked for at least `DIVERGED_AFTER`.
    pub(crate) fn diverged(&self, now: Timestamp) -> impl Iterator<Item = &OwnerName> {
        let long = move |since: Timestamp| now.0.saturating_sub(since.0) >= DIVERGED_AFTER;
        let diverged = self.zones.iter().filter(move |(_, generation)| generation.diverged.is_some_and(long));
        diverged.map(|(apex, _)| apex)
    }

    /// When [`Generations::diverged`] will next gain a zone, unless this replica gets the content before then.
    pub(crate) fn next_divergence(&self, now: Timestamp) -> Option<Timestamp> {
        let since = self.zones.values().filter_map(|generation| generation.diverged);
        since.map(|since| Timestamp(since.0.saturating_add(DIVERGED_AFTER))).filter(|at| *at > now).min()
    }
}

impl Generation {
    /// Adopts the kept state whose digest was published, if the published serial is newer than the adopted one.
    fn adopt(&mut self, now: Timestamp) -> Option<Adoption> {
        let seen = self.seen?;
        if let Some(adopted) = &self.adopted
            && adopted.serial.partial_cmp(&seen.serial) != Some(Ordering::Less)
        {
            self.diverged = None;
            return None;
        }
        let Some(index) = self.recent.iter().rposition(|state| seen.stands_for(state.digest)) else {
            // If the adopted generation has the published content, only the serial changes.
            if let Some(Adopted { digest, views, .. }) = self.adopted.clone()
                && seen.stands_for(digest)
            {
                return Some(self.take(seen.serial, State { digest, views, names: Some(Vec::new()) }));
            }
            self.diverged.get_or_insert(now);
            return None;
        };
        let state = self.recent.drain(..=index).reduce(State::followed_by)?;
        Some(self.take(seen.serial, state))
    }

    /// Adopts a state, whose `names` are those that may differ from the adopted generation.
    fn take(&mut self, serial: Serial, state: State) -> Adoption {
        let views: ZoneViews = state.views.iter().map(|zone| Arc::new(zone.with_serial(serial))).collect();
        let before = if views.len() == 1 { self.adopted.as_ref().map(|adopted| &adopted.views[0]) } else { None };
        let difference = before.map(|before| match state.names {
            Some(names) => {
                let names = names.into_iter().map(|name| (name, None)).collect_btree();
                ZoneDifference::of_patch(before, &views[0], &ZonePatch { names, ..ZonePatch::default() })
            }
            None => ZoneDifference::between(before, &views[0]),
        });
        let adopted = Adopted { serial, digest: state.digest, views };
        self.diverged = None;
        self.adopted = Some(adopted.clone());
        Adoption { adopted, difference: difference.map(Arc::new) }
    }

    /// When `published` may be handed out for writing, which is `now` or later. If the clock was set back, the last
    /// attempt lies in the future. It then counts as long ago, so that the step of the clock does not delay new
    /// serials.
    fn due(&self, published: PublishedSerial, now: Timestamp) -> Timestamp {
        let Some((asked, at)) = self.asked else { return now };
        let pause = if asked == published { RETRY_AFTER } else { MIN_INTERVAL };
        let elapsed = now.0.saturating_sub(at.0);
        if (0..pause).contains(&elapsed) { Timestamp(at.0.saturating_add(pause)) } else { now }
    }

    /// The annotation that the Domain needs, unless it has it already.
    fn next(&self, unix: u32) -> Option<PublishedSerial> {
        let adopted = self.adopted.as_ref();
        let digest = self.recent.back().map(|state| state.digest).or(adopted.map(|adopted| adopted.digest))?;
        if let Some(adopted) = adopted.filter(|adopted| adopted.digest == digest) {
            match self.seen {
                Some(seen) if seen.serial == adopted.serial && seen.stands_for(digest) => return None,
                Some(_) => {}
                // The annotation was removed, perhaps together with the Domain, so it is written again.
                None => return Some(adopted.published()),
            }
        }
        let known = [self.seen.map(|seen| seen.serial), adopted.map(|adopted| adopted.serial)].into_iter().flatten();
        let newest =
            known.reduce(|one, other| if one.partial_cmp(&other) == Some(Ordering::Less) { other } else { one });
        let shown = || self.recent.back().map_or(Serial(unix), |state| state.views[0].soa().serial);
        Some(PublishedSerial::new(newest.map_or_else(|| follow(shown(), unix), Serial::next), digest))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use mcdns_dns::{RecordType, Rrset, Soa};
    use mcdns_zone::{Entry, Patch, Snapshot, Zone};

    use super::*;

    /// A zone whose content is counted up, as an engine would change it.
    struct Content(Snapshot);

    fn apex() -> OwnerName {
        OwnerName::parse("example.com").expect("a name")
    }

    fn at(milliseconds: i64) -> Timestamp {
        Timestamp(milliseconds)
    }

    impl Content {
        fn new() -> Self {
            let soa = Soa {
                primary: apex(),
                contact: apex(),
                serial: Serial(1),
                refresh: 3600,
                retry: 600,
                expire: 604_800,
                negative_ttl: 30,
                ttl: 60,
            };
            let zone = ZonePatch { soa: Some(soa), ..ZonePatch::default() };
            let patch = Patch { zones: BTreeMap::from([(apex(), zone)]), ..Patch::default() };
            Self(Snapshot::default().apply(&patch).expect("a zone"))
        }

        fn set(&mut self, name: &str, octet: u8) -> ZonePatch {
            let name = OwnerName::parse(name).expect("a name");
            let rrset = Rrset::new(RecordType::A, 60, vec![Box::from([192, 0, 2, octet])]);
            let entry = Entry::fixed(vec![rrset]);
            let zone = ZonePatch { names: BTreeMap::from([(name, Some(entry))]), ..ZonePatch::default() };
            let patch = Patch { zones: BTreeMap::from([(apex(), zone.clone())]), ..Patch::default() };
            self.0 = self.0.apply(&patch).expect("a change");
            zone
        }

        fn zone(&self) -> ZoneViews {
            let Some(Zone::Authoritative(zone)) = self.0.zone(&apex()) else { panic!("the zone is there") };
            [Arc::clone(zone)].into()
        }
    }

    /// All contents have the same weak digest, so that only the strong one tells them apart.
    fn digest(strong: u128) -> ZoneDigest {
        ZoneDigest { weak: 0, strong }
    }

    fn published(serial: u32, strong: u128) -> PublishedSerial {
        PublishedSerial::new(Serial(serial), digest(strong))
    }

    #[test]
    fn an_annotation_of_an_older_release_stays_until_the_content_changes() {
        let mut content = Content::new();
        let mut generations = Generations::default();
        content.set("a.example.com", 1);
        generations.note(&content.zone(), digest(1), None, at(0));
        let older = PublishedSerial { strong_digest: None, ..published(1000, 1) };
        generations.see(&apex(), Some(older), at(0)).expect("the first generation");
        assert!(generations.take_due(at(10), 1000).is_empty());

        let patch = content.set("a.example.com", 2);
        generations.note(&content.zone(), digest(2), Some(&patch), at(20));
        assert_eq!(generations.take_due(at(20), 1000), [(apex(), published(1001, 2))]);
    }

    #[test]
    fn a_generation_counts_when_it_is_seen_and_not_when_it_is_asked_for() {
        let (mut content, mut generations) = (Content::new(), Generations::default());
        assert!(generations.note(&content.zone(), digest(1), None, at(0)).is_none());
        assert_eq!(generations.take_due(at(0), 1000), [(apex(), published(1000, 1))]);
        assert_eq!(generations.serial(&apex()), None);
        let first = generations.see(&apex(), Some(published(1000, 1)), at(5)).expect("it is had");
        assert_eq!(first.adopted.views[0].soa().serial, Serial(1000));
        assert!(first.difference.is_none());
        assert!(generations.take_due(at(10), 1000).is_empty());

        let patch = content.set("a.example.com", 1);
        generations.note(&content.zone(), digest(2), Some(&patch), at(20));
        assert!(generations.take_due(at(30), 1000).is_empty(), "a second has not passed");
        assert_eq!(generations.next_due(at(30), 1000), Some(at(1000)));
        let patch = content.set("b.example.com", 2);
        generations.note(&content.zone(), digest(3), Some(&patch), at(40));
        assert_eq!(generations.take_due(at(1000), 1000), [(apex(), published(1001, 3))]);
        assert!(generations.take_due(at(3000), 1000).is_empty(), "it is under way");
        assert_eq!(generations.take_due(at(6000), 1000), [(apex(), published(1001, 3))], "it was lost");
        let second = generations.see(&apex(), Some(published(1001, 3)), at(6010)).expect("it is had");
        let difference = second.difference.expect("there was one before");
        assert_eq!((difference.from.serial, difference.to.serial), (Serial(1000), Serial(1001)));
        assert_eq!(difference.added.len(), 2, "both changes");
    }

    #[test]
    fn a_clock_that_is_set_back_does_not_keep_serials_back() {
        const HOUR: i64 = 3_600_000;
        let (mut content, mut generations) = (Content::new(), Generations::default());
        generations.note(&content.zone(), digest(1), None, at(HOUR));
        assert_eq!(generations.take_due(at(HOUR), 1000), [(apex(), published(1000, 1))]);
        generations.see(&apex(), Some(published(1000, 1)), at(HOUR)).expect("it is had");
        let patch = content.set("a.example.com", 1);
        generations.note(&content.zone(), digest(2), Some(&patch), at(5));
        assert_eq!(generations.next_due(at(5), 1000), Some(at(5)));
        assert_eq!(generations.take_due(at(5), 1000), [(apex(), published(1001, 2))]);
        assert_eq!(generations.next_due(at(6), 1000), Some(at(5 + RETRY_AFTER)), "from then on by the new time");
        assert!(generations.take_due(at(6), 1000).is_empty());
    }

    #[test]
    fn a_replica_that_lags_adopts_when_its_content_comes() {
        let (mut content, mut generations) = (Content::new(), Generations::default());
        generations.note(&content.zone(), digest(1), None, at(0));
        generations.see(&apex(), Some(published(5, 1)), at(0)).expect("it is had");
        assert!(generations.see(&apex(), Some(published(6, 2)), at(10)).is_none());
        assert_eq!(generations.serial(&apex()), Some(Serial(5)));
        let patch = content.set("a.example.com", 1);
        let adoption = generations.note(&content.zone(), digest(2), Some(&patch), at(20)).expect("now it is had");
        assert_eq!(adoption.adopted.published(), published(6, 2));
    }

    #[test]
    fn a_replica_that_never_had_the_content_says_so_after_a_while() {
        let (mut content, mut generations) = (Content::new(), Generations::default());
        generations.note(&content.zone(), digest(1), None, at(0));
        generations.see(&apex(), Some(published(5, 99)), at(0));
        assert_eq!(generations.diverged(at(29_999)).count(), 0);
        assert_eq!(generations.next_divergence(at(29_999)), Some(at(30_000)));
        assert_eq!(generations.next_divergence(at(30_000)), None);
        assert_eq!(generations.diverged(at(30_000)).collect::<Vec<_>>(), [&apex()]);
        let patch = content.set("a.example.com", 1);
        generations.note(&content.zone(), digest(2), Some(&patch), at(40_000));
        generations.see(&apex(), Some(published(6, 2)), at(40_000)).expect("it is had");
        assert_eq!(generations.diverged(at(90_000)).count(), 0);
    }

    #[test]
    fn a_new_holder_goes_on_from_what_stands() {
        let (content, mut generations) = (Content::new(), Generations::default());
        generations.see(&apex(), Some(published(41, 1)), at(0));
        generations.note(&content.zone(), digest(2), None, at(0));
        assert_eq!(generations.take_due(at(0), 1000), [(apex(), published(42, 2))]);
    }

    #[test]
    fn a_serial_that_was_taken_away_is_written_again_and_one_that_went_back_is_passed() {
        let (content, mut generations) = (Content::new(), Generations::default());
        generations.note(&content.zone(), digest(1), None, at(0));
        generations.see(&apex(), Some(published(41, 1)), at(0)).expect("it is had");
        generations.see(&apex(), None, at(10));
        assert_eq!(generations.take_due(at(10), 1000), [(apex(), published(41, 1))]);
        assert!(generations.see(&apex(), Some(published(7, 1)), at(20)).is_none(), "serials do not go back");
        assert_eq!(generations.take_due(at(9000), 1000), [(apex(), published(42, 1))]);
    }

    #[test]
    fn more_states_than_are_kept_are_compared_as_a_whole() {
        let (mut content, mut generations) = (Content::new(), Generations::default());
        generations.note(&content.zone(), digest(0), None, at(0));
        generations.see(&apex(), Some(published(1, 0)), at(0)).expect("it is had");
        for index in 0..MAX_STATES + 10 {
            let patch = content.set(&format!("n{index}.example.com"), 1);
            generations.note(&content.zone(), digest(index as u128 + 1), Some(&patch), at(0));
        }
        let last = (MAX_STATES + 10) as u128;
        let adoption = generations.see(&apex(), Some(published(2, last)), at(0)).expect("it is had");
        assert_eq!(adoption.difference.expect("there was one before").added.len(), MAX_STATES + 10);
    }
}
