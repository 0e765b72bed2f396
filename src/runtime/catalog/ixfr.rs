//! Keeps the differences between the serials of each zone, in memory and in the state directory, so that secondaries
//! can use incremental transfers (IXFR).
//!
//! The difference is computed once for each serial, because a patch does not list the implied CNAMEs that secondaries
//! must store. Keeping old snapshots would use too much memory, and comparing them would repeat work for every request.
//! If the saved history does not lead to the served zone after a restart, secondaries get one full transfer.

use std::{cmp::Ordering, sync::Arc};

use mcdns_engine::{Engine, Update};
use mcdns_model::zone_serial::ZoneDigest;
use mcdns_state::Published;
use mcdns_zone::{AuthoritativeZone, ZoneDifference, ZonePatch};

use crate::catalog::{Apexes, Catalog};

impl Catalog {
    /// Records the differences between the served snapshot and the next one, for incremental transfers.
    pub(crate) fn record_differences(
        &mut self,
        engine: &Engine,
        update: &Update,
        zones: &Apexes,
        removed: &Apexes,
        lag: bool,
    ) {
        let before = self.computed.last().cloned().unwrap_or_default();
        for zone in removed.iter().filter_map(|apex| before.authoritative(apex)) {
            self.store.transfers().forget(zone.apex(), zone.soa().serial);
        }
        for apex in zones {
            if self.is_replicated(engine, apex) {
                continue;
            }
            let old = if removed.contains(apex) { None } else { before.authoritative(apex) };
            let Some(new) = engine.default_view().snapshot().authoritative(apex).cloned() else { continue };
            if !engine.views().is_empty() {
                if old.is_none_or(|old| old.soa() != new.soa()) {
                    self.end_history(&new);
                }
                continue;
            }
            let Some(old) = old else {
                self.resume_history(&new, self.digest(engine, apex));
                continue;
            };
            let nothing = ZonePatch::default();
            let patch = update.patch.zones.get(apex).unwrap_or(&nothing);
            if !lag && old.soa() == new.soa() && patch.names.is_empty() && patch.levels.is_none() {
                continue;
            }
            let difference =
                if lag { ZoneDifference::between(old, &new) } else { ZoneDifference::of_patch(old, &new, patch) };
            if !self.record_change(difference, &new, self.digest(engine, apex).unwrap_or_default()) {
                tracing::warn!(
                    zone = %apex,
                    serial = %new.soa().serial,
                    "the zone has changed, but its serial has not increased, so secondaries will not transfer it"
                );
            }
        }
    }

    /// Prevents incremental transfers from the zone's current serial or an earlier one, also after a restart.
    ///
    /// With views a serial stands for several contents, and an IXFR request does not say which one the secondary has.
    pub(crate) fn end_history(&mut self, zone: &AuthoritativeZone) {
        self.recovered.remove(zone.apex());
        let apex = zone.apex().clone();
        let from = zone.soa().clone();
        let to = zone.soa().clone();
        let unmoved = ZoneDifference { apex, from, to, removed: Vec::new(), added: Vec::new() };
        self.record_difference(Arc::new(unmoved), zone, ZoneDigest::default());
    }

    /// Continues with the differences from before the restart if the zone still has the content that they led to.
    pub(crate) fn resume_history(&mut self, zone: &AuthoritativeZone, digest: Option<ZoneDigest>) {
        let Some(chain) = self.recovered.remove(zone.apex()) else { return };
        let Some(last) = chain.differences.last() else { return };
        let from = last.to.clone();
        let to = zone.soa().clone();
        if !digest.is_some_and(|digest| digest.matches_saved(chain.digest))
            || !matches!(from.serial.partial_cmp(&to.serial), Some(Ordering::Less | Ordering::Equal))
        {
            // Secondaries may have different content under that serial.
            self.store.transfers().forget(zone.apex(), from.serial);
            return;
        }
        self.store.transfers().recover(chain.differences);
        if from != to {
            // After an unclean shutdown, only the serial jumps.
            let apex = zone.apex().clone();
            let difference = ZoneDifference { apex, from, to, removed: Vec::new(), added: Vec::new() };
            self.record_difference(Arc::new(difference), zone, digest.unwrap_or_default());
        }
    }

    pub(crate) fn record_difference(
        &self,
        difference: Arc<ZoneDifference>,
        zone: &AuthoritativeZone,
        digest: ZoneDigest,
    ) {
        let transfers = self.store.transfers();
        let begins = transfers.last(zone.apex()).is_none();
        let is_useful = transfers.record(Arc::clone(&difference), zone);
        if is_useful && let Some(state) = &self.state {
            state.record_difference(Published { difference, digest: digest.strong, begins });
        }
    }

    /// Records the change that leads to `zone`. Returns false if its content changed without a higher serial; that is
    /// recorded too, so that no incremental transfer starts from the ambiguous serial.
    pub(crate) fn record_change(
        &self,
        difference: ZoneDifference,
        zone: &AuthoritativeZone,
        digest: ZoneDigest,
    ) -> bool {
        if difference.from.serial < difference.to.serial {
            self.record_difference(Arc::new(difference), zone, digest);
        } else if !difference.is_empty() || difference.from != difference.to {
            self.record_difference(Arc::new(difference.without_records()), zone, digest);
            return false;
        }
        true
    }
}
