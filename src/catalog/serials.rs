//! SOA serials of computed zones.

use mcdns_answer::PatchError;
use mcdns_dns::{OwnerName, Serial, Soa};
use mcdns_engine::{Engine, Update};
use mcdns_model::Timestamp;

use crate::{Apexes, Catalog};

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
            !is_known && engine.static_serial(apex).is_none() && !self.is_replicated(engine, apex)
        };
        let unix = unix_seconds(now);
        let new_zones = zones.iter().filter(is_new).filter_map(|apex| engine.snapshot().zone(apex));
        let new_zones = new_zones
            .filter(|zone| follow(zone.soa().serial, unix).0 == unix)
            .map(|zone| (zone.apex().clone(), self.digests.of(zone.apex(), engine.snapshot()).unwrap_or_default()));
        self.serials.serials_at_start(new_zones, unix);
        for apex in zones.iter().cloned() {
            let changed = changed.contains(&apex);
            let new = !self.started.contains(&apex);
            let served = engine.snapshot().zone(&apex).map(|zone| zone.soa().clone());
            let Some(soa) = served else { continue };
            let digest = || self.digests.of(&apex, engine.snapshot()).unwrap_or_default();
            let start = || self.serials.serial_at_start(&apex, digest(), follow(soa.serial, unix_seconds(now)).0);
            let serial = match engine.static_serial(&apex) {
                Some(serial) => Some(serial),
                // It moves when a generation is published.
                None if self.is_replicated(engine, &apex) => new.then(|| follow(soa.serial, unix_seconds(now))),
                // Its content now is not that of its last serial.
                None if self.gone.remove(&apex) => self.serials.advance(&apex),
                None if new => Some(start()),
                // A zone of static records that got a Domain has no stored serial.
                None if changed => Some(self.serials.advance(&apex).unwrap_or_else(start)),
                None => None,
            };
            if changed || new {
                self.serials.note_digest(&apex, digest());
            }
            if let Some(serial) = serial.filter(|serial| *serial != soa.serial) {
                engine.set_serial(&mut update.patch, &apex, Soa { serial, ..soa })?;
            }
            self.started.insert(apex);
        }
        Ok(())
    }
}

/// The first serial of a zone: Unix time, or the successor of `shown` if that is ahead. A date used as a serial is
/// ahead, and secondaries would ignore a lower one (RFC 1982).
pub(crate) fn follow(shown: Serial, unix: u32) -> Serial {
    if shown > Serial(unix) { shown.next() } else { Serial(unix) }
}

/// Unix time, wrapping as serials do.
pub fn unix_seconds(now: Timestamp) -> u32 {
    u32::try_from(now.0 / 1000 % (1 << 32)).unwrap_or_default()
}
