//! Connects the catalog of served zones to the agreement between replicas on serials; see [`crate::catalog::generations`].
//!
//! A *generation* is one content of a zone with its serial. The leader *publishes* it in an annotation of the Domain. A
//! Domain that exists only at another linked site cannot be annotated here, so its generation goes into the *report*
//! that this site's leader writes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::{OwnerName, Soa};
use mcdns_engine::{Engine, Update};
use mcdns_model::{
    ObjectKey, Observation, ResourceKind, Timestamp, collections::SortedMap, zone_serial::PublishedSerial,
};
use mcdns_zone::{Patch, PatchError};

use crate::catalog::{
    Catalog,
    generations::{Adoption, Generations, ZoneViews},
    read_note, unix_seconds,
};

/// The key under which the state directory stores the generations whose serials this replica serves.
const PUBLISHED_NOTE: &str = "published";

/// The state that this replica keeps to agree on serials with the others.
#[derive(Debug, Default)]
pub(crate) struct Replication {
    enabled: bool,
    generations: Generations,
    /// The generation last seen on each Domain.
    seen: SortedMap<String, Option<PublishedSerial>>,
    /// The generations in the site's report, of Domains that exist or existed only at other sites.
    reported: SortedMap<String, PublishedSerial>,
    shown: SortedMap<String, PublishedSerial>,
    /// Domains that come from files. They cannot be annotated, so each replica numbers their zones itself.
    local: BTreeSet<Arc<str>>,
}

impl Replication {
    pub(crate) fn new(enabled: bool) -> Self {
        Self { enabled, ..Self::default() }
    }

    pub(crate) fn recover(&mut self, notes: &BTreeMap<String, serde_json::Value>) {
        self.shown = read_note(notes, PUBLISHED_NOTE).unwrap_or_default();
        self.seen = self.shown.iter().map(|(domain, published)| (domain.clone(), Some(*published))).collect();
    }

    pub(crate) fn track_domains(&mut self, engine: &Engine, update: &Update) {
        let is_domain = |one: &&Observation| {
            one.key.kind == ResourceKind::Domain && one.key.namespace == engine.facts().options().system_namespace
        };
        for Observation { key, object } in update.accepted.iter().filter(is_domain) {
            if object.as_ref().is_some_and(|object| object.origin.is_some()) {
                self.local.insert(key.name.clone());
            } else {
                self.local.remove(&key.name);
            }
        }
    }

    /// The newer of the generations on a Domain and in the report.
    fn published(&self, domain: &str) -> Option<PublishedSerial> {
        let both = self.seen.get(domain).into_iter().flatten().chain(self.reported.get(domain));
        both.copied().reduce(|one, other| if one.serial < other.serial { other } else { one })
    }

    fn domain_of(&self, engine: &Engine, apex: &OwnerName) -> Option<Arc<str>> {
        engine.inspect().domain_of(apex).filter(|domain| self.enabled && !self.local.contains(*domain)).cloned()
    }
}

impl Catalog {
    /// Applies the generations that Domains are annotated with, by Domain name.
    pub fn see_annotations(
        &mut self,
        engine: &mut Engine,
        seen: Vec<(String, Option<PublishedSerial>)>,
        now: Timestamp,
    ) -> Result<(), PatchError> {
        if self.lags(engine) {
            self.commit_update(engine, &mut Update::default(), true, now)?;
        }
        let mut patch = Patch::default();
        let mut result = Ok(());
        for (domain, annotated) in seen {
            self.replication.seen.insert(domain.clone(), annotated);
            let published = self.replication.published(&domain);
            if let Some(apex) =
                engine.inspect().apex_of(&domain).filter(|apex| self.is_replicated(engine, apex)).cloned()
            {
                result = result.and(match self.replication.generations.see(&apex, published, now) {
                    Some(adoption) => self.adopt(engine, &domain, adoption, &mut patch),
                    None => self.show_serial(engine, &domain, &apex, &mut patch),
                });
            }
        }
        self.serve(engine);
        result
    }

    /// Applies the generation that the site's report has for a Domain.
    pub fn see_reported(
        &mut self,
        engine: &mut Engine,
        domain: &str,
        published: Option<PublishedSerial>,
        now: Timestamp,
    ) -> Result<(), PatchError> {
        let Replication { seen, reported, .. } = &mut self.replication;
        reported.remove(domain);
        reported.extend(published.map(|published| (domain.to_owned(), published)));
        // After a restart, `seen` has the saved generation even of a Domain that is not in the host.
        let key = ObjectKey::host(ResourceKind::Domain, &engine.facts().options().system_namespace, domain);
        let annotated = if engine.facts().is_remote_object(&key) { None } else { seen.get(domain).copied().flatten() };
        self.see_annotations(engine, vec![(domain.to_owned(), annotated)], now)
    }

    /// Takes the annotations that the leader must now write, by Domain name.
    pub fn take_due_annotations(&mut self, engine: &Engine, now: Timestamp) -> Vec<(String, PublishedSerial)> {
        let due = self.replication.generations.take_due(now, unix_seconds(now)).into_iter();
        due.filter_map(|(apex, published)| Some((engine.inspect().domain_of(&apex)?.to_string(), published))).collect()
    }

    /// When [`Catalog::take_due_annotations`] will return something.
    pub fn next_serial_due(&self, now: Timestamp) -> Option<Timestamp> {
        self.replication.generations.next_due(now, unix_seconds(now))
    }

    /// Zones whose published content this replica has lacked for a long time.
    pub fn diverged(&self, now: Timestamp) -> impl Iterator<Item = &OwnerName> {
        self.replication.generations.diverged(now)
    }

    /// When [`Catalog::diverged`] may next gain a zone.
    pub fn next_divergence(&self, now: Timestamp) -> Option<Timestamp> {
        self.replication.generations.next_divergence(now)
    }

    pub(crate) fn is_replicated(&self, engine: &Engine, apex: &OwnerName) -> bool {
        self.replication.domain_of(engine, apex).is_some()
    }

    pub(crate) fn lacks_generation(&self, engine: &Engine, apex: &OwnerName) -> bool {
        self.is_replicated(engine, apex) && self.replication.generations.serial(apex).is_none()
    }

    pub(crate) fn forget_generations(&mut self, apex: &OwnerName) {
        if self.replication.enabled {
            self.replication.generations.forget(apex);
            if !self.incomplete_zones.contains(apex) {
                self.store.transfers().published().forget(apex);
            }
        }
    }

    /// Stops new generations of the zones whose names have not all been read.
    pub(crate) fn pause_generations(&mut self) {
        self.replication.generations.paused.clone_from(&self.incomplete_zones);
    }

    /// Keeps the current content of a replicated zone until the leader publishes it.
    pub(crate) fn record_generation(
        &mut self,
        engine: &mut Engine,
        apex: &OwnerName,
        patch: &mut Patch,
        lag: bool,
        now: Timestamp,
    ) -> Result<(), PatchError> {
        let Some(domain) = self.replication.domain_of(engine, apex) else {
            self.forget_generations(apex);
            return Ok(());
        };
        let views: Option<ZoneViews> =
            engine.served().map(|view| view.snapshot().authoritative(apex).cloned()).collect();
        let Some((views, digest)) = views.zip(self.digest(engine, apex)) else {
            return Ok(());
        };
        let seen = self.replication.seen.contains_key(&*domain).then(|| self.replication.published(&domain));
        let generations = &mut self.replication.generations;
        let new = generations.serial(apex).is_none();
        let names = patch.zones.get(apex).filter(|patch| !lag && !new && patch.soa.is_none());
        let mut adoption = generations.note(&views, digest, names, now);
        if new && let Some(seen) = seen {
            adoption = generations.see(apex, seen, now);
        }
        if let Some(adoption) = adoption {
            self.adopt(engine, &domain, adoption, patch)?;
        } else if new {
            self.store.transfers().published().hold_back(apex);
            self.show_serial(engine, &domain, apex, patch)?;
        }
        Ok(())
    }

    /// Puts the serial of the current generation in the SOA, and stores it so that a restart cannot lower it.
    fn show_serial(
        &mut self,
        engine: &mut Engine,
        domain: &str,
        apex: &OwnerName,
        patch: &mut Patch,
    ) -> Result<(), PatchError> {
        let Some(shown) = self.replication.generations.shown(apex) else { return Ok(()) };
        self.remember(domain, shown);
        match engine.default_view().snapshot().authoritative(apex).map(|zone| zone.soa().clone()) {
            Some(soa) if soa.serial != shown.serial => {
                engine.set_serial(patch, apex, Soa { serial: shown.serial, ..soa })
            }
            _ => Ok(()),
        }
    }

    fn remember(&mut self, domain: &str, shown: PublishedSerial) {
        if self.replication.shown.insert(domain.to_owned(), shown) != Some(shown)
            && let Some(state) = &self.state
        {
            state.record_note(PUBLISHED_NOTE, serde_json::json!(self.replication.shown));
        }
    }

    /// Offers a published generation to secondaries from now on.
    fn adopt(
        &mut self,
        engine: &mut Engine,
        domain: &str,
        adoption: Adoption,
        patch: &mut Patch,
    ) -> Result<(), PatchError> {
        let Adoption { adopted, difference } = adoption;
        let zone = &adopted.views[0];
        match difference {
            _ if !engine.views().is_empty() => self.end_history(zone),
            Some(difference) => self.record_difference(difference, zone, adopted.digest),
            None => self.resume_history(zone, Some(adopted.digest)),
        }
        self.store.transfers().published().publish_views(zone.apex(), &adopted.views);
        engine.set_serial(patch, zone.apex(), Soa { serial: adopted.serial, ..zone.soa().clone() })?;
        self.remember(domain, adopted.published());
        Ok(())
    }
}
