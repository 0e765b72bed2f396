//! Zones from master files, and their copies in the state directory.
//!
//! A copy is served if the file has a new error after a restart. It also shows what changed while the server was down,
//! so that incremental transfers continue. If the copy is missing or damaged, secondaries need a full transfer.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_engine::{both_zone_digests, zone_digest};
use mcdns_model::{
    check::{Finding, FindingCode},
    collections::SortedMap,
    zone_serial::ZoneDigest,
};
use mcdns_state::StateDirectory;
use mcdns_zone::{AuthoritativeZone, Snapshot, Zone, ZoneDifference, assembly::ZoneContents};

use crate::catalog::{Catalog, log_ignored};

/// A key and a value that are stored with a copy, for the code that loads the master file to read after a restart.
pub type Note = (String, serde_json::Value);

#[derive(Debug, Default)]
pub(crate) struct MasterZones {
    /// Zones that are served as they are, without the engine.
    whole: Snapshot,
    findings: SortedMap<OwnerName, Finding>,
    unsaved: SortedMap<OwnerName, (UnsavedZone, Note)>,
}

#[derive(Debug)]
enum UnsavedZone {
    /// With its weak digest, which older releases check when they read the copy.
    Served(Arc<AuthoritativeZone>, u128),
    Parsed(Box<ZoneContents>),
}

impl MasterZones {
    /// Returns a snapshot with the zones that are served directly from master files, and the `computed` ones.
    pub(crate) fn with(&self, computed: &Snapshot) -> Snapshot {
        if self.whole.generation().0 == 0 {
            return computed.clone();
        }
        let mut all = self.whole.clone();
        computed.zones().filter_map(Zone::authoritative).for_each(|zone| all.insert(zone.clone()));
        all.steering_mut().clone_from(computed.steering());
        all
    }
}

impl Catalog {
    /// Adds or replaces a whole zone, which was read from `file`. The next [`Catalog::serve`] serves it.
    pub fn insert_zone(&mut self, zone: Arc<AuthoritativeZone>, file: &Arc<str>, note: Note) {
        let apex = zone.apex().clone();
        // Only the state directory needs a digest.
        let digest = self.state.as_ref().map_or_default(|_| both_zone_digests(&zone));
        self.master.findings.remove(&apex);
        if let Some(before) =
            self.master.whole.authoritative(&apex).cloned().or_else(|| self.resume_zone(&zone, digest))
            && !self.record_change(ZoneDifference::between(&before, &zone), &zone, digest)
        {
            let old = before.soa().serial;
            let new = zone.soa().serial;
            let message = format!("{apex} has changed, but its serial has not increased ({new} after {old})");
            let help = "raise the serial with every change: secondaries fetch a zone only after it has increased";
            self.master
                .findings
                .insert(apex.clone(), Finding::new(FindingCode::ZoneSerial, message).at(file, 0, 0).help(help));
        }
        if self.state.is_some() {
            self.master.unsaved.insert(apex, (UnsavedZone::Served(zone.clone(), digest.weak), note));
        }
        self.master.whole.insert(zone);
    }

    /// Queues a copy of a master file whose records the engine serves.
    pub fn back_up(&mut self, contents: Box<ZoneContents>, note: Note) {
        self.master.unsaved.insert(contents.apex.clone(), (UnsavedZone::Parsed(contents), note));
    }

    /// Writes the queued copies; false if one failed and stays queued.
    /// This is slow for large zones, so call it after serving.
    pub fn save_copies(&mut self) -> bool {
        let Some(state) = &self.state else { return true };
        let save = |zone: &AuthoritativeZone, digest| {
            state.zone_mark(zone.apex()) == Some((zone.soa().serial, digest)) || state.write_zone(zone, digest)
        };
        self.master.unsaved.retain(|_, (zone, (key, value))| {
            let saved = match zone {
                UnsavedZone::Served(zone, digest) => save(zone, *digest),
                UnsavedZone::Parsed(contents) => {
                    AuthoritativeZone::load(contents).is_ok_and(|zone| save(&zone, zone_digest(&zone)))
                }
            };
            if saved {
                state.record_note(key, value.take());
            }
            !saved
        });
        self.master.unsaved.is_empty()
    }

    /// Findings about whole zones whose last change secondaries will not notice.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.master.findings.values()
    }

    /// Resumes the IXFR history of a zone after a restart. Returns the zone as it was last served, if that differs.
    fn resume_zone(&mut self, zone: &AuthoritativeZone, digest: ZoneDigest) -> Option<Arc<AuthoritativeZone>> {
        let state = self.state.as_ref()?;
        let apex = zone.apex();
        let ends_here = self.recovered.get(apex).is_some_and(|chain| {
            digest.matches_saved(chain.digest) && chain.differences.last().is_some_and(|last| last.to == *zone.soa())
        });
        let outdated = state.zone_mark(apex).is_some_and(|mark| mark != (zone.soa().serial, digest.weak));
        let before = if outdated && !ends_here { read_copy(state, apex) } else { None };
        let (last, digest) = before.as_ref().map_or((zone, digest), |(copy, _)| (&**copy, both_zone_digests(copy)));
        self.resume_history(last, Some(digest));
        before.map(|(zone, _)| zone)
    }
}

/// Reads the copy of a zone, with its digest. A damaged one is logged and ignored.
pub fn read_copy(state: &StateDirectory, apex: &OwnerName) -> Option<(Arc<AuthoritativeZone>, u128)> {
    let mut warnings = Vec::new();
    let copy = state.read_zone(apex, &mut warnings);
    warnings.iter().for_each(log_ignored);
    copy
}
