//! The single place where knowledge changes: observations come in; answers, history and state come out.
//!
//! ```text
//!   observe ─► Engine ─► serials ─► SnapshotStore (answers)      at once
//!                              ├──► TransferHistory              what secondaries fetch
//!                              ├──► History                      why a name changed
//!                              ├──► StateDirectory               what must be known after a restart
//!                              └──► Publishing                   what other systems hold
//! ```
//!
//! Answers come first: nothing here waits for a disk before the new snapshot is served, except for a reservation of
//! serials once in a thousand changes.

mod publishers;
mod serving;
mod shared;

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::SystemTime,
};

use anyhow::Result;
use mcdns_core::{
    answer::{AuthoritativeZone, OtherZone, Snapshot, Soa, Zone, ZoneDifference, ZonePatch},
    check::{Finding, FindingCode},
    dns::{OwnerName, Serial},
    model::{ClusterName, HostWord, Object, ObjectKey, Observation, Timestamp},
    records::{Engine, Options, Update, ZoneDigests},
};
use mcdns_publish::Publishing;
use mcdns_serve::SnapshotStore;
use mcdns_state::{Chain, Change, History, HistoryLimits, Published as Recorded, Recovered, Serials, StateDirectory};

use publishers::Releases;
use shared::Shared;

/// Note under which the state directory keeps what [`Engine::memory`] gives.
const MEMORY_NOTE: &str = "engine";
/// Note under which it keeps that every name has been read once.
const COMPLETE_NOTE: &str = "complete";
/// Note under which it keeps cordons set at this replica.
const CORDONS_NOTE: &str = "cordons";

/// An engine with everything that receives its results.
#[derive(Debug)]
pub struct Federation {
    engine: Engine,
    store: Arc<SnapshotStore>,
    history: Arc<History>,
    serials: Arc<Serials>,
    digests: ZoneDigests,
    state: Option<Arc<StateDirectory>>,
    /// The state directory until recovered objects have been computed: their results are on disk already, but may get a
    /// new serial.
    differences: Option<Arc<StateDirectory>>,
    /// What was observed while a successor had the state directory; none if nobody has it.
    unrecorded: Option<BTreeMap<ObjectKey, Option<Arc<Object>>>>,
    memory: serde_json::Value,
    /// Cordons set at this replica, as they are noted.
    cordons: BTreeMap<ClusterName, bool>,
    /// Zones that have a serial.
    started: BTreeSet<OwnerName>,
    /// Zones that had one and are gone.
    gone: BTreeSet<OwnerName>,
    /// Recorded differences of zones that are not served yet.
    published: BTreeMap<OwnerName, Chain>,
    /// False until the first computation, which does not count as a change.
    recording: bool,
    /// Serials of Domain zones that replicas agree on; none if this program runs alone.
    shared: Option<Shared>,
    /// Zones served in addition to those of the engine.
    other_zones: Vec<Arc<dyn OtherZone>>,
    /// There may be names that have not been read yet.
    is_incomplete: bool,
    /// Publishers of the records to other systems.
    publishing: Option<Arc<Publishing>>,
    /// Checksums of held changes that were released.
    releases: Releases,
}

impl Federation {
    /// A federation without any objects yet.
    pub fn new(options: Options, history: HistoryLimits) -> Self {
        Self {
            engine: Engine::new(options),
            store: Arc::new(SnapshotStore::default()),
            history: Arc::new(History::in_memory(history)),
            serials: Arc::new(Serials::in_memory()),
            digests: ZoneDigests::default(),
            state: None,
            differences: None,
            unrecorded: None,
            memory: serde_json::Value::Null,
            cordons: BTreeMap::new(),
            started: BTreeSet::new(),
            gone: BTreeSet::new(),
            published: BTreeMap::new(),
            recording: false,
            shared: None,
            other_zones: Vec::new(),
            is_incomplete: false,
            publishing: None,
            releases: Releases::new(),
        }
    }

    /// Makes replicas agree on the serials of Domain zones. Call it before the first observation.
    pub fn share(&mut self) {
        self.shared = Some(Shared::default());
    }

    /// All findings, sorted. An empty federation is a finding only for a directory: a host cluster may not have a
    /// federation yet.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = self.engine.findings();
        findings.retain(|finding| self.shared.is_none() || finding.code != FindingCode::EmptyFederation);
        findings
    }

    /// Recovers the contents of a state directory, and writes to it from now on. Returns the objects that were known.
    ///
    /// # Errors
    ///
    /// As [`Federation::observe`].
    pub fn recover(
        &mut self,
        state: Arc<StateDirectory>,
        recovered: Recovered,
    ) -> Result<Vec<(ObjectKey, Arc<Object>)>> {
        let Recovered { objects, notes, serials, history, differences } = recovered;
        self.history = history;
        self.published = differences;
        self.differences = Some(Arc::clone(&state));
        self.serials = serials;
        self.is_incomplete &= !notes.contains_key(COMPLETE_NOTE);
        if let Some(note) = notes.get(MEMORY_NOTE) {
            match serde_json::from_value(note.clone()) {
                Ok(memory) => self.engine.remember(memory),
                Err(error) => tracing::warn!(%error, "an entry in the state directory cannot be parsed and is ignored"),
            }
            self.memory.clone_from(note);
        }
        if let Some(shared) = &mut self.shared {
            shared.recover(&notes);
        }
        if !objects.is_empty() {
            let known: Vec<Observation> = objects
                .iter()
                .map(|(key, object)| Observation { key: key.clone(), object: Some(object.clone()) })
                .collect();
            self.observe(&known)?;
        }
        if let Some(note) = notes.get(CORDONS_NOTE) {
            // After the recovered objects: those are not the host's own word, which would override these cordons.
            match serde_json::from_value::<BTreeMap<ClusterName, bool>>(note.clone()) {
                Ok(asked) => {
                    self.cordons.clone_from(&asked);
                    let update = self.engine.remember_cordons(asked, Some(now()));
                    self.serve_update(update, BTreeSet::new(), false)?;
                }
                Err(error) => tracing::warn!(%error, "an entry in the state directory cannot be parsed and is ignored"),
            }
        }
        self.state = Some(state);
        Ok(objects)
    }

    /// Writes the state directory to disk and releases it to a successor. Do not observe anything after this.
    ///
    /// # Errors
    ///
    /// What could not be written.
    pub fn release(&mut self) -> Result<()> {
        self.differences = None;
        if let Some(state) = self.state.take() {
            self.unrecorded = Some(BTreeMap::new());
            state.shutdown()?;
        }
        Ok(())
    }

    /// Takes back a released state directory, and records there what was observed meanwhile.
    pub fn take_back(&mut self, state: Arc<StateDirectory>, recovered: Recovered) {
        self.history = recovered.history;
        recovered.serials.go_on(&self.serials);
        self.serials = recovered.serials;
        let unrecorded = self.unrecorded.take().unwrap_or_default().into_iter();
        let unrecorded: Vec<Observation> = unrecorded.map(|(key, object)| Observation { key, object }).collect();
        state.record_observations(&unrecorded);
        self.differences = Some(Arc::clone(&state));
        self.state = Some(state);
    }

    /// Processes observations; an empty slice only lets time pass.
    ///
    /// # Errors
    ///
    /// A bug in the program; what was served before stays.
    pub fn observe(&mut self, observations: &[Observation]) -> Result<Update> {
        let lags = self.lags();
        let update = self.engine.observe(observations, Some(now()));
        self.serve_update(update, BTreeSet::new(), lags)
    }

    /// Processes observations of a source that distinguishes the host's own `word`.
    ///
    /// # Errors
    ///
    /// As [`Federation::observe`].
    pub fn observe_with(&mut self, observations: &[Observation], word: &HostWord) -> Result<Update> {
        let lags = self.lags();
        let update = self.engine.observe_with(observations, word, Some(now()));
        self.serve_update(update, BTreeSet::new(), lags)
    }

    /// Cordons a cluster at this replica only, or removes its cordon, until its KubeFedCluster is read again. Returns
    /// none if the host has no such cluster.
    ///
    /// # Errors
    ///
    /// As [`Federation::observe`].
    pub fn ask_cordon(&mut self, cluster: &ClusterName, cordoned: bool) -> Result<Option<Update>> {
        if !self.engine.clusters().any(|(known, _)| known == cluster) {
            return Ok(None);
        }
        let lags = self.lags();
        let update = self.engine.ask_cordon(cluster, cordoned, Some(now()));
        self.serve_update(update, BTreeSet::new(), lags).map(Some)
    }

    /// Replaces the options, for instance after a master file has changed.
    ///
    /// # Errors
    ///
    /// As [`Federation::observe`].
    pub fn set_options(&mut self, options: Options) -> Result<Update> {
        let lags = self.lags();
        let update = self.engine.set_options(options, Some(now()));
        // A master file may have a new serial and nothing else.
        let zones = self.engine.snapshot().zones().map(Zone::apex).cloned().collect();
        self.serve_update(update, zones, lags)
    }

    /// True if an error kept an earlier patch from being served, so that the next one alone is not enough.
    fn lags(&self) -> bool {
        self.store.load().generation() != self.engine.snapshot().generation()
    }

    /// Serves what was computed. If the answers `lag`, compares each zone with what is served, since the patch contains
    /// only the last step.
    fn serve_update(&mut self, mut update: Update, mut zones: BTreeSet<OwnerName>, lag: bool) -> Result<Update> {
        for error in &update.refused {
            tracing::error!(%error, "internal error: a name keeps its previous answer; please report it");
        }
        self.digests.apply(&update);
        zones.extend(update.patch.zones.keys().cloned());
        let mut changed: BTreeSet<OwnerName> = update.patch.zones.keys().cloned().collect();
        let mut removed = update.patch.removed_zones.clone();
        if lag {
            let served = Arc::clone(&self.store.load());
            let next = self.engine.snapshot();
            zones.extend(next.zones().map(Zone::apex).cloned());
            changed.extend(zones.iter().filter(|apex| is_other(&served, next, apex)).cloned());
            let served = served.zones().filter_map(Zone::authoritative).map(|zone| zone.apex());
            removed.extend(served.filter(|apex| next.zone(apex).is_none()).cloned());
        }
        let numbered = self.set_serials(&mut update, &zones, &changed).and_then(|()| {
            self.record_differences(&update, &zones, &removed, lag);
            self.note_generations(&mut update, &zones, &removed, lag)
        });
        if numbered.is_ok() {
            self.serve();
        }
        // Publishers have no serials, and the next update will not mention these names.
        self.tell_publishers(&update);
        numbered?;
        if self.recording {
            self.record(&update);
        }
        self.recording |= !update.accepted.is_empty() || !update.patch.is_empty();
        if let Some(unrecorded) = &mut self.unrecorded {
            unrecorded.extend(update.accepted.iter().map(|one| (one.key.clone(), one.object.clone())));
        }
        if let Some(state) = &self.state {
            state.record_observations(&update.accepted);
            let memory = serde_json::to_value(self.engine.memory())?;
            if memory != self.memory {
                state.record_note(MEMORY_NOTE, memory.clone());
                self.memory = memory;
            }
            if *self.engine.asked_cordons() != self.cordons {
                self.cordons.clone_from(self.engine.asked_cordons());
                state.record_note(CORDONS_NOTE, serde_json::to_value(&self.cordons)?);
            }
        }
        Ok(update)
    }

    /// Sets the first serial of a new zone, and the next one of a zone whose content has changed.
    fn set_serials(
        &mut self,
        update: &mut Update,
        zones: &BTreeSet<OwnerName>,
        changed: &BTreeSet<OwnerName>,
    ) -> Result<()> {
        for apex in &update.patch.removed_zones {
            if self.started.remove(apex) {
                self.gone.insert(apex.clone());
            }
        }
        for apex in zones.iter().cloned() {
            let changed = changed.contains(&apex);
            let new = !self.started.contains(&apex);
            let served = self.engine.snapshot().zone(&apex).map(|zone| zone.soa().clone());
            let Some(soa) = served else { continue };
            let digest = || self.digests.of(&apex, self.engine.snapshot()).unwrap_or_default();
            let start = || self.serials.serial_at_start(&apex, digest(), first_serial(soa.serial).0);
            let serial = match self.engine.static_serial(&apex) {
                Some(serial) => Some(serial),
                // It moves when a generation is published.
                None if self.is_shared(&apex) => new.then(|| first_serial(soa.serial)),
                // Its content now is not that of its last serial.
                None if self.gone.remove(&apex) => self.serials.advance(&apex),
                None if new => Some(start()),
                // A zone of static records that got a Domain has none in the book.
                None if changed => Some(self.serials.advance(&apex).unwrap_or_else(start)),
                None => None,
            };
            if changed || new {
                self.serials.note_digest(&apex, digest());
            }
            if let Some(serial) = serial.filter(|serial| *serial != soa.serial) {
                self.engine.set_serial(&mut update.patch, &apex, Soa { serial, ..soa })?;
            }
            self.started.insert(apex);
        }
        Ok(())
    }

    /// Records the differences between the served snapshot and the next one, for incremental transfers.
    fn record_differences(
        &mut self,
        update: &Update,
        zones: &BTreeSet<OwnerName>,
        removed: &BTreeSet<OwnerName>,
        lag: bool,
    ) {
        let before = Arc::clone(&self.store.load());
        for zone in removed.iter().filter_map(|apex| authoritative(&before, apex)) {
            self.store.transfers().forget(zone.apex(), zone.soa().serial);
        }
        for apex in zones {
            if self.is_shared(apex) {
                continue;
            }
            let old = authoritative(&before, apex).filter(|_| !removed.contains(apex));
            let Some(new) = authoritative(self.engine.snapshot(), apex).cloned() else { continue };
            let Some(old) = old else {
                self.take_up(&new, self.digests.of(apex, self.engine.snapshot()));
                continue;
            };
            let nothing = ZonePatch::default();
            let patch = update.patch.zones.get(apex).unwrap_or(&nothing);
            if !lag && old.soa() == new.soa() && patch.names.is_empty() && patch.levels.is_none() {
                continue;
            }
            let difference =
                if lag { ZoneDifference::between(old, &new) } else { ZoneDifference::of_patch(old, &new, patch) };
            if old.soa().serial < new.soa().serial {
                let digest = self.digests.of(apex, self.engine.snapshot()).unwrap_or_default();
                self.record_difference(Arc::new(difference), &new, digest);
            } else if !difference.is_empty() || old.soa() != new.soa() {
                let digest = self.digests.of(apex, self.engine.snapshot()).unwrap_or_default();
                self.record_difference(Arc::new(difference.without_records()), &new, digest);
                tracing::warn!(
                    zone = %apex,
                    serial = %new.soa().serial,
                    "the zone has changed, but its serial has not increased, so secondaries will not transfer it"
                );
            }
        }
    }

    /// Continues with the differences from before the restart if the zone still has the content that they led to.
    fn take_up(&mut self, zone: &AuthoritativeZone, digest: Option<u128>) {
        let Some(chain) = self.published.remove(zone.apex()) else { return };
        let Some(last) = chain.differences.last() else { return };
        let (from, to) = (last.to.clone(), zone.soa().clone());
        if digest != Some(chain.digest)
            || !matches!(from.serial.partial_cmp(&to.serial), Some(Ordering::Less | Ordering::Equal))
        {
            // Secondaries may have another content under the serial of then.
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

    fn record_difference(&self, difference: Arc<ZoneDifference>, zone: &AuthoritativeZone, digest: u128) {
        let transfers = self.store.transfers();
        let begins = transfers.last(zone.apex()).is_none();
        let is_useful = transfers.record(Arc::clone(&difference), zone);
        if let Some(state) = self.differences.as_ref().filter(|_| is_useful) {
            state.record_difference(Recorded { difference, digest, begins });
        }
    }

    fn record(&self, update: &Update) {
        let generation = self.engine.snapshot().generation().0;
        let (at, general) = (now(), update.reason());
        for change in &update.changes {
            let before = self.engine.shown(&change.owner, change.before.as_ref());
            let after = self.engine.shown(&change.owner, change.after.as_ref());
            if before != after {
                let reason = update.causes.event(&change.owner).unwrap_or_else(|| general.clone());
                let (apex, owner) = (change.apex.clone(), change.owner.clone());
                let change = Change { at, generation, apex, owner, before, after, reason };
                self.history.record(change);
            }
        }
    }

    /// The engine, with all objects and what follows from them.
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// The store that queries are answered from.
    pub fn store(&self) -> &Arc<SnapshotStore> {
        &self.store
    }

    /// What changed when and why.
    pub fn history(&self) -> &Arc<History> {
        &self.history
    }

    /// The state directory, if there is one.
    pub fn state(&self) -> Option<&Arc<StateDirectory>> {
        self.state.as_ref()
    }
}

fn authoritative<'s>(snapshot: &'s Snapshot, apex: &OwnerName) -> Option<&'s Arc<AuthoritativeZone>> {
    snapshot.authoritative(apex)
}

/// True if a served zone has different content in the next snapshot.
fn is_other(served: &Snapshot, next: &Snapshot, apex: &OwnerName) -> bool {
    let (Some(old), Some(new)) = (authoritative(served, apex), authoritative(next, apex)) else { return false };
    !Arc::ptr_eq(old, new) && (old.soa() != new.soa() || !ZoneDifference::between(old, new).is_empty())
}

/// The time now.
pub fn now() -> Timestamp {
    SystemTime::now().into()
}

/// The first serial of a zone: Unix time, or what follows `shown`, where a master file is ahead of that. Dates written as
/// serials are, and secondaries that have the file would ignore a lower one (RFC 1982).
fn first_serial(shown: Serial) -> Serial {
    follow(shown, now_unix())
}

/// `unix` as a serial, or what follows `shown` if that is ahead.
pub(crate) fn follow(shown: Serial, unix: u32) -> Serial {
    if shown > Serial(unix) { shown.next() } else { Serial(unix) }
}

/// Unix time, as the first serial of a zone.
pub(crate) fn now_unix() -> u32 {
    // Serials wrap, and so does this in 2106.
    u32::try_from(now().0 / 1000 % (1 << 32)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use mcdns_core::{
        check::zone,
        dns::{Serial, master},
        records::{StaticZone, ZoneOptions},
    };
    use mcdns_state::StateError;

    use super::*;

    /// Options with one static zone: the SOA with this serial, and these records.
    fn options(serial: u32, records: &[&str]) -> Options {
        let apex: OwnerName = "example.com".parse().expect("a name");
        let text = format!(
            "@ 3600 IN SOA ns1 hostmaster {serial} 3600 600 604800 30\n@ 3600 IN NS ns1\nns1 3600 IN A 192.0.2.1\n{}\n",
            records.join("\n")
        );
        let (records, _) = master::read(&text, &"zone".into(), &apex, &mut |_, _| Err(String::new()));
        let contents = zone::assemble(&apex, records).0.expect("a zone");
        let names = contents.names().map(|(owner, entry)| (owner, entry.rrsets)).collect();
        let static_zone = Some(Arc::new(StaticZone { names, soa: contents.soa }));
        Options { zones: vec![ZoneOptions { static_zone, ..ZoneOptions::new(apex) }], ..Options::default() }
    }

    fn federation(state: &std::path::Path) -> Result<Federation, StateError> {
        let (state, recovered, _) = StateDirectory::open(state, HistoryLimits::default())?;
        let mut federation = Federation::new(options(1, &["a 60 IN A 192.0.2.10"]), HistoryLimits::default());
        federation.recover(Arc::new(state), recovered).expect("nothing to take up");
        Ok(federation)
    }

    /// As much as is done of a change when an error ends it before it is served.
    fn fail_with(federation: &mut Federation, options: Options) {
        let update = federation.engine.set_options(options, Some(now()));
        federation.digests.apply(&update);
    }

    /// Owner names and types that go and come from one serial to another, by difference.
    fn differences(federation: &Federation, from: u32, to: u32) -> Vec<[Vec<String>; 2]> {
        let apex = "example.com".parse().expect("a name");
        let chain = federation.store.transfers().between(&apex, Serial(from), Serial(to)).unwrap_or_default();
        let told = |list: &[(OwnerName, mcdns_core::dns::Rrset)]| {
            list.iter().map(|(owner, rrset)| format!("{owner} {}", rrset.record_type)).collect()
        };
        chain.iter().map(|difference| [told(&difference.removed), told(&difference.added)]).collect()
    }

    #[test]
    fn after_a_change_that_failed_the_next_difference_has_both() {
        let folder = tempfile::tempdir().expect("a folder");
        let state = folder.path().join("state");
        let mut federation = federation(&state).expect("a state directory");
        federation.observe(&[]).expect("served");
        fail_with(&mut federation, options(2, &["b 60 IN A 192.0.2.11"]));
        let both = options(3, &["b 60 IN A 192.0.2.11", "c 60 IN A 192.0.2.12"]);
        federation.set_options(both.clone()).expect("served");
        let told =
            [vec!["a.example.com A".to_owned()], vec!["b.example.com A".to_owned(), "c.example.com A".to_owned()]];
        assert_eq!(differences(&federation, 1, 3), std::slice::from_ref(&told));

        // The one after that is as small as its change.
        let mut more = vec!["b 60 IN A 192.0.2.11", "c 60 IN A 192.0.2.12"];
        more.push("d 60 IN A 192.0.2.13");
        federation.set_options(options(4, &more)).expect("served");
        let last = [Vec::new(), vec!["d.example.com A".to_owned()]];
        assert_eq!(differences(&federation, 1, 4), [told.clone(), last.clone()]);

        // So it stands in the state directory.
        federation.release().expect("written");
        let mut again = self::federation(&state).expect("a state directory");
        again.engine = Engine::new(options(4, &more));
        again.observe(&[]).expect("served");
        assert_eq!(differences(&again, 1, 4), [told, last]);
    }

    #[test]
    fn a_change_that_failed_counts_with_the_next_observation_even_if_that_brings_nothing() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut federation = federation(&folder.path().join("state")).expect("a state directory");
        federation.observe(&[]).expect("served");
        fail_with(&mut federation, options(2, &[]));
        federation.observe(&[]).expect("served");
        assert_eq!(differences(&federation, 1, 2), [[vec!["a.example.com A".to_owned()], Vec::new()]]);
        let gone = Options { zones: Vec::new(), ..Options::default() };
        fail_with(&mut federation, gone);
        federation.observe(&[]).expect("served");
        assert_eq!(federation.store.load().zones().len(), 0);
        assert!(differences(&federation, 1, 2).is_empty(), "of a zone that is gone");
    }

    #[test]
    fn a_zone_of_a_master_file_that_gets_a_domain_counts_on_from_its_serial() {
        let mut federation = Federation::new(options(2_100_000_000, &[]), HistoryLimits::default());
        federation.observe(&[]).expect("served");
        let apex: OwnerName = "example.com".parse().expect("a name");
        let serial = |federation: &Federation| federation.engine.snapshot().zone(&apex).expect("a zone").soa().serial;
        assert_eq!(serial(&federation), Serial(2_100_000_000));
        let key = ObjectKey::host(mcdns_core::model::Kind::Domain, "kube-federation-system", "d");
        let fact = mcdns_core::model::DomainFact { domain: "example.com".to_owned(), ..Default::default() };
        let object = Some(Arc::new(Object::new(mcdns_core::model::Fact::Domain(fact))));
        federation.observe(&[Observation { key, object }]).expect("served");
        for record in ["a 60 IN A 192.0.2.10", "b 60 IN A 192.0.2.11"] {
            let before = serial(&federation);
            federation.set_options(options(2_100_000_000, &[record])).expect("served");
            assert!(serial(&federation) > before, "{record}");
        }
    }
}
