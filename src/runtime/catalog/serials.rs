//! Assigns the SOA serials of the zones that the engine computes. These *computed serials* start at the Unix time, and
//! rise with each change.
//!
//! A zone that has only a master file uses the file's serial. If it had computed serials before, it keeps them until the
//! file has a higher one, because secondaries ignore a serial that falls.

use std::collections::BTreeMap;

use mcdns_dns::{OwnerName, Serial, Soa};
use mcdns_engine::{Engine, Update};
use mcdns_model::{
    Timestamp,
    check::{Finding, Reason},
    collections::CollectBTree as _,
};
use mcdns_zone::PatchError;
use serde_json::Value;

use crate::catalog::{Apexes, Catalog};

/// The prefix of the key under which the state directory notes that a zone has had computed serials. The stored serials
/// do not show this, because after a loss of state they include the serials of master files.
const NUMBERED_NOTES: &str = "computed-serial ";

impl Catalog {
    /// Sets the first serial of a new zone, and the next one of a zone whose content has changed.
    pub(crate) fn set_serials(
        &mut self,
        engine: &mut Engine,
        update: &mut Update,
        zones: &Apexes,
        changed: &Apexes,
        now: Timestamp,
    ) -> Result<(), PatchError> {
        for apex in &update.patch.removed_zones {
            if self.started.remove(apex) {
                self.gone.insert(apex.clone());
            }
        }
        // One write reserves the serials of all new zones.
        let is_new = |apex: &&OwnerName| {
            let is_known = self.started.contains(*apex) || self.gone.contains(*apex);
            !is_known && engine.inspect().static_serial(apex).is_none() && !self.is_replicated(engine, apex)
        };
        let unix = unix_seconds(now);
        let new_zones = zones.iter().filter(is_new).filter_map(|apex| engine.default_view().snapshot().zone(apex));
        // The digests are collected first, because `serials_at_start` holds the lock that `digest_at_start` needs.
        let new_zones: Vec<_> = new_zones
            .filter(|zone| follow(zone.soa().serial, unix).0 == unix)
            .map(|zone| (zone.apex().clone(), self.digest_at_start(engine, zone.apex())))
            .collect();
        self.serials.serials_at_start(new_zones, unix);
        for apex in zones.iter().cloned() {
            let changed = changed.contains(&apex);
            let new = !self.started.contains(&apex);
            let served = engine.default_view().snapshot().zone(&apex).map(|zone| zone.soa().clone());
            let Some(soa) = served else { continue };
            let file = engine.inspect().static_serial(&apex);
            let last = self.last_computed(&apex, (!new).then_some(soa.serial));
            let is_behind = file.zip(last).is_some_and(|(file, last)| file <= last);
            self.set_numbered(&apex, file.is_none() || is_behind);
            // A signed master file always keeps its own serial, because a signature covers it.
            let is_presigned =
                || engine.default_view().snapshot().authoritative(&apex).is_some_and(|zone| zone.is_presigned());
            // The file or another replica may have given the zone a higher serial than the stored one.
            let raise = |serial| if serial <= soa.serial { self.serials.skip_past(&apex, soa.serial) } else { serial };
            let first = follow(soa.serial, unix);
            let file_serial = if !is_behind || is_presigned() { file } else { None };
            let is_replicated = self.is_replicated(engine, &apex);
            let has_returned = file_serial.is_none() && !is_replicated && self.gone.remove(&apex);
            let start = || self.serials.serial_at_start(&apex, self.digest_at_start(engine, &apex), first.0);
            let serial = match file_serial {
                Some(serial) => Some(serial),
                // If replicas agree on the zone's serial, it advances only when the leader writes it on the Domain.
                None if is_replicated => new.then_some(first),
                // The zone was removed and has returned, so its content is not the one of its last serial.
                None if has_returned => Some(raise(self.serials.advance(&apex).unwrap_or_else(start))),
                None if new => Some(raise(start())),
                // A zone of static records that got a Domain has no stored serial.
                None if changed || is_behind && self.serials.current(&apex) != last => {
                    Some(raise(self.serials.advance(&apex).unwrap_or_else(start)))
                }
                None => None,
            };
            if changed || new {
                self.serials.note_digest(&apex, self.digest(engine, &apex).unwrap_or_default().strong);
            }
            if let Some(serial) = serial.filter(|serial| *serial != soa.serial) {
                engine.set_serial(&mut update.patch, &apex, Soa { serial, ..soa })?;
            }
            self.started.insert(apex);
        }
        Ok(())
    }

    /// The digest to compare with the one from the last shutdown. They are equal if the content is the same.
    fn digest_at_start(&self, engine: &Engine, apex: &OwnerName) -> u128 {
        let digest = self.digest(engine, apex).unwrap_or_default();
        self.serials.digest(apex).filter(|saved| digest.matches_saved(*saved)).unwrap_or(digest.strong)
    }

    /// Findings about master files whose serial is not above the computed ones of their zone.
    pub fn serial_findings(&self, engine: &Engine) -> Vec<Finding> {
        let finding = |apex: &OwnerName| {
            let file = engine.inspect().static_serial(apex)?;
            let last = self.serials.highest(apex)?;
            let message = format!("the master file of {apex} has the serial {file}, but the zone has reached {last}");
            let help = "give the file a higher serial; secondaries ignore any server that uses the lower one";
            Some(Finding::new(Reason::SerialBehind, message).help(help))
        };
        self.numbered.iter().filter_map(finding).collect()
    }

    /// The highest computed serial of the zone, which the serial of its master file must exceed. `None` if there is
    /// none.
    fn last_computed(&self, apex: &OwnerName, served: Option<Serial>) -> Option<Serial> {
        let known = self.serials.highest(self.numbered.get(apex)?).into_iter().chain(served);
        known.reduce(|one, other| if one < other { other } else { one })
    }

    fn set_numbered(&mut self, apex: &OwnerName, is_numbered: bool) {
        let is_changed = if is_numbered { self.numbered.insert(apex.clone()) } else { self.numbered.remove(apex) };
        if is_changed && let Some(state) = &self.state {
            state.record_note(&format!("{NUMBERED_NOTES}{apex}"), is_numbered.then_some(true).into());
        }
    }
}

/// The zones that had computed serials before the restart.
pub(crate) fn numbered_zones(notes: &BTreeMap<String, Value>) -> Apexes {
    notes.keys().filter_map(|key| key.strip_prefix(NUMBERED_NOTES)?.parse().ok()).collect_btree()
}

/// The first serial of a zone: Unix time, or the successor of `shown` if that is ahead of Unix time. Date serials such
/// as 2027010100 are ahead, and secondaries would ignore a lower serial (RFC 1982).
pub(crate) fn follow(shown: Serial, unix: u32) -> Serial {
    if shown > Serial(unix) { shown.next() } else { Serial(unix) }
}

/// Unix time, wrapping as serials do.
pub fn unix_seconds(now: Timestamp) -> u32 {
    u32::try_from(now.0 / 1000 % (1 << 32)).unwrap_or_default()
}
