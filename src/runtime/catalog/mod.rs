//! The zones that are served, with their serials and their history for incremental transfers.
//!
//! A [`Catalog`] takes zones from the engine ([`Catalog::commit_update`]) or whole from master files
//! ([`Catalog::insert_zone`]), and stores the snapshot that queries are answered from. It is unrelated to catalog zones
//! (RFC 9432).
//!
//! The catalog reads no clock. It waits for the disk before serving a change only to reserve serials, once in a
//! thousand changes.
//!
//! With views, the engine's snapshot of all views together only carries the serials. Answers and transfers come from
//! [`Engine::served`].

mod generations;
mod ixfr;
mod master_zones;
mod replicated;
mod serials;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tests_views;
mod unread;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_engine::{Engine, ServedView, Update, ZoneDigests};
use mcdns_model::{Timestamp, collections::CollectBTree as _, view::definitions, zone_serial::ZoneDigest};
use mcdns_serve::SnapshotStore;
use mcdns_state::{Chain, Recovered, Serials, StateDirectory, StateWarning};
use mcdns_zone::{
    Generation, OtherZone, PatchError, Signers, Snapshot, Zone, ZoneDifference, ZoneSigner,
    clients::{ClientMap, stable_hash},
};
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use master_zones::{Note, read_copy};
pub use serials::unix_seconds;

/// The key under which the state directory notes that all sources have been read once.
const COMPLETE_NOTE: &str = "complete";

type Apexes = BTreeSet<OwnerName>;

/// All served zones.
#[derive(Debug)]
pub struct Catalog {
    store: Arc<SnapshotStore>,
    /// The engine's count of changes when its zones were last served.
    generation: Generation,
    /// The snapshot of each view at that time. All have the same zones and SOAs.
    computed: Vec<Snapshot>,
    master: master_zones::MasterZones,
    /// Zones that compute their own answers, such as those of SkyDNS.
    external: Vec<Arc<dyn OtherZone>>,
    signers: Arc<Signers>,
    serials: Arc<Serials>,
    digests: ZoneDigests,
    state: Option<Arc<StateDirectory>>,
    /// Zones that have a serial.
    started: Apexes,
    /// Zones that had a serial and were removed.
    gone: Apexes,
    /// Zones whose serials mcdns assigns, or did before a restart. A zone leaves the set once it has only a master
    /// file, and that file has a higher serial.
    numbered: Apexes,
    /// IXFR history from before a restart, of zones that are not served yet.
    recovered: BTreeMap<OwnerName, Chain>,
    replication: replicated::Replication,
    is_incomplete: bool,
    has_unknown_names: bool,
    /// Zones that lack a part of their names.
    incomplete_zones: Apexes,
    clients: Arc<ClientMap>,
    rotates_addresses: bool,
}

impl Catalog {
    /// An empty catalog. If it is `replicated`, replicas agree on the serials of Domains, and it starts incomplete.
    pub fn new(store: Arc<SnapshotStore>, replicated: bool) -> Self {
        Self {
            store,
            generation: Snapshot::default().generation(),
            computed: Vec::new(),
            master: master_zones::MasterZones::default(),
            external: Vec::new(),
            signers: Arc::default(),
            serials: Arc::new(Serials::in_memory()),
            digests: ZoneDigests::default(),
            state: None,
            started: Apexes::new(),
            gone: Apexes::new(),
            numbered: Apexes::new(),
            recovered: BTreeMap::new(),
            replication: replicated::Replication::new(replicated),
            is_incomplete: replicated,
            has_unknown_names: false,
            incomplete_zones: Apexes::new(),
            clients: Arc::default(),
            rotates_addresses: true,
        }
    }

    /// Continues from a state directory, and writes to it from now on. Call it before serving any zone.
    pub fn recover_from(&mut self, state: Arc<StateDirectory>, recovered: &mut Recovered) {
        self.recovered = std::mem::take(&mut recovered.differences);
        self.serials = Arc::clone(&recovered.serials);
        self.is_incomplete &= !recovered.notes.contains_key(COMPLETE_NOTE);
        self.numbered = serials::numbered_zones(&recovered.notes);
        self.replication.recover(&recovered.notes);
        self.state = Some(state);
    }

    /// Writes pending zone copies, and stops using the state directory.
    pub fn detach(&mut self) {
        self.save_copies();
        self.state = None;
    }

    /// Resumes writing to a reopened state directory.
    pub fn attach(&mut self, state: Arc<StateDirectory>, serials: Arc<Serials>) {
        serials.go_on(&self.serials);
        self.serials = serials;
        self.state = Some(state);
    }

    /// True if an error kept a change from being served. Call it before the engine computes the next change.
    pub fn lags(&self, engine: &Engine) -> bool {
        self.generation != engine.inspect().generation()
            || self.any_snapshot(engine, |served, next| served.generation() != next.generation())
    }

    /// Compares the last served snapshot of each view with the current one.
    fn any_snapshot(&self, engine: &Engine, test: impl Fn(&Snapshot, &Snapshot) -> bool) -> bool {
        self.computed.iter().zip(engine.served()).any(|(served, view)| test(served, view.snapshot()))
    }

    /// The digest of a zone. It covers the definitions of the views, so that a secondary sees a new serial when a
    /// changed definition moves it to another view.
    fn digest(&self, engine: &Engine, apex: &OwnerName) -> Option<ZoneDigest> {
        let views = definitions(engine.views().iter().map(|view| &**view)).map(|line| u128::from(stable_hash(&line)));
        self.digests.both_of(apex, engine.default_view().snapshot(), views)
    }

    /// Assigns serials to an update, records its differences and serves it. With `lag` ([`Catalog::lags`]), whole
    /// zones are compared, because the patch has only the last step. After an error the previous answers stay.
    pub fn commit_update(
        &mut self,
        engine: &mut Engine,
        update: &mut Update,
        lag: bool,
        now: Timestamp,
    ) -> Result<(), PatchError> {
        self.digests.record(update);
        self.replication.track_domains(engine, update);
        let mut changed: Apexes = update.patch.zones.keys().cloned().collect_btree();
        let mut zones = changed.clone();
        let mut removed = update.patch.removed_zones.clone();
        let next = engine.default_view().snapshot();
        if update.all_records {
            // A master file may have a new serial and no other change.
            zones.extend(
                next.zones().map(Zone::apex).filter(|apex| engine.inspect().static_serial(apex).is_some()).cloned(),
            );
        }
        if !removed.is_empty() {
            // When an operator releases a held change of a Domain's apex, the Domain's serial passes from the removed
            // zone to its new one.
            zones.extend(next.zones().map(Zone::apex).filter(|apex| self.lacks_generation(engine, apex)).cloned());
        }
        if lag {
            zones.extend(next.zones().map(Zone::apex).cloned());
            let is_changed = |apex: &&OwnerName| self.any_snapshot(engine, |served, next| differs(served, next, apex));
            changed.extend(zones.iter().filter(is_changed).cloned());
            let served = self.computed.iter().flat_map(Snapshot::zones);
            removed.extend(served.map(Zone::apex).filter(|apex| next.zone(apex).is_none()).cloned());
        }
        self.set_serials(engine, update, &zones, &changed, now)?;
        self.record_differences(engine, update, &zones, &removed, lag);
        for apex in &removed {
            self.forget_generations(apex);
        }
        for apex in &zones {
            self.record_generation(engine, apex, &mut update.patch, lag, now)?;
        }
        self.serve(engine);
        Ok(())
    }

    /// Replaces the zones that compute their own answers.
    pub fn set_external_zones(&mut self, engine: &mut Engine, zones: Vec<Arc<dyn OtherZone>>) {
        self.external = zones;
        self.serve(engine);
    }

    /// Signs a zone with these keys, from the next [`Catalog::serve`] on.
    pub fn set_signer(&mut self, apex: OwnerName, signer: Arc<dyn ZoneSigner>) {
        Arc::make_mut(&mut self.signers).insert(apex, signer);
    }

    /// Where clients are.
    pub fn clients(&self) -> &Arc<ClientMap> {
        &self.clients
    }

    /// Answers with this client map from now on, and rotates the order of addresses if `rotates_addresses` is set.
    pub fn set_clients(&mut self, clients: ClientMap, rotates_addresses: bool) {
        if *self.clients != clients || self.rotates_addresses != rotates_addresses {
            self.clients = Arc::new(clients);
            self.rotates_addresses = rotates_addresses;
            let served = Snapshot::clone(&self.store.load());
            self.publish(served);
        }
    }

    /// The served zones that compute their own answers.
    pub fn external_zones(&self) -> &[Arc<dyn OtherZone>] {
        &self.external
    }

    /// Ends the initial sync, also for later restarts: unknown names get NXDOMAIN instead of SERVFAIL.
    pub fn set_complete(&mut self, engine: &mut Engine) {
        self.is_incomplete = false;
        if let Some(state) = &self.state {
            state.record_note(COMPLETE_NOTE, true.into());
        }
        self.serve(engine);
    }

    /// From the next [`Catalog::serve`] on, makes queries for unknown names fail, or stops doing so.
    pub fn set_has_unknown_names(&mut self, has_unknown_names: bool) {
        self.has_unknown_names = has_unknown_names;
    }

    /// Stops or resumes the transfers of zones whose serials the replicas do not agree on.
    pub fn hold_local_transfers(&self, holds: bool) {
        self.store.transfers().published().hold_others(holds);
    }

    /// Sets the zones that lack a part of their names. Their unknown names fail, and secondaries get no new content.
    pub fn set_incomplete_zones(&mut self, engine: &mut Engine, zones: BTreeSet<OwnerName>) {
        if zones == self.incomplete_zones {
            return;
        }
        let before = std::mem::replace(&mut self.incomplete_zones, zones);
        let store = Arc::clone(&self.store);
        self.pause_generations();
        self.incomplete_zones.iter().for_each(|apex| store.transfers().published().hold_back(apex));
        self.serve(engine);
        for apex in before.difference(&self.incomplete_zones).filter(|apex| !self.is_replicated(engine, apex)) {
            store.transfers().published().forget(apex);
        }
    }

    /// True while there may be names that have not been read.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    /// The store that queries are answered from.
    pub fn store(&self) -> &Arc<SnapshotStore> {
        &self.store
    }

    /// Stores the snapshot of all zones.
    pub fn serve(&mut self, engine: &mut Engine) {
        self.generation = engine.inspect().generation();
        self.computed = engine.served().map(|view| view.snapshot().clone()).collect();
        if let Some(only) = engine.in_view(None) {
            return self.publish(self.assemble(&only));
        }
        let snapshots = engine.served().map(|view| self.assemble(&view));
        self.publish(Snapshot::of_views(engine.views().iter().cloned().zip(snapshots)));
    }

    /// Completes the snapshot of one view, or of an engine without views. Adds the zones that the engine does not
    /// compute and the signers, and makes queries fail for names that may exist but have not been read.
    fn assemble(&self, view: &ServedView<'_>) -> Snapshot {
        let unread = view.unread_cluster_set().map(|views| views as Arc<dyn OtherZone>);
        let snapshot = unread
            .into_iter()
            .chain(self.external.iter().cloned())
            .fold(self.master.with(view.snapshot()).with_signers(&self.signers), Snapshot::with_other);
        let everywhere = self.is_incomplete || self.has_unknown_names;
        unread::guard(snapshot, everywhere, &self.incomplete_zones, &view.unresolved_names())
    }

    fn publish(&self, snapshot: Snapshot) {
        let steer = |one: Snapshot| one.with_clients(Arc::clone(&self.clients)).with_rotation(self.rotates_addresses);
        self.store.store(snapshot.map_views(steer));
    }
}

/// True if a served zone has different content in the next snapshot.
fn differs(served: &Snapshot, next: &Snapshot, apex: &OwnerName) -> bool {
    let (Some(old), Some(new)) = (served.authoritative(apex), next.authoritative(apex)) else { return false };
    !Arc::ptr_eq(old, new) && (old.soa() != new.soa() || !ZoneDifference::between(old, new).is_empty())
}

/// Parses a *note*, a JSON value that the state directory stores under a key. An invalid one is logged and ignored.
pub fn read_note<T: DeserializeOwned>(notes: &BTreeMap<String, Value>, key: &str) -> Option<T> {
    T::deserialize(notes.get(key)?)
        .inspect_err(|error| tracing::warn!(%error, "an entry in the state directory cannot be parsed and is ignored"))
        .ok()
}

/// Logs which part of the state directory is ignored.
pub fn log_ignored(warning: &StateWarning) {
    tracing::warn!(file = %warning.file.display(), line = warning.line, reason = warning.reason, "state ignored");
}
