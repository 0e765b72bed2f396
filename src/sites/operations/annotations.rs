//! Tells a restored cordon annotation from an edited one, without writing to the inventory.
//!
//! Each site gives the edits of its annotations a version, in the header of its report. A restore gets none, or brings back
//! an older header. Every server repeats the newest edit that it has seen, which overrides a restored annotation.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::Arc,
};

use mcdns_engine::Engine;
use mcdns_model::{
    ClusterFact, ClusterName, Object, ObjectKey, Observation, Resource, ResourceKind, Timestamp,
    report::SiteReport,
    site::{
        SiteName, SiteRole,
        operations::{AnnotationState, Key, Sighting, Statement, Subject},
    },
};

use super::{Operations, Task, replace};
use crate::{Roster, facts::Facts};

/// The last edit for each cluster of one site.
pub type Edits = BTreeMap<ClusterName, AnnotationState>;
/// What a source has read of the inventory entries, by the key in their API server; `None` for one that is gone.
pub type Sightings = BTreeMap<ObjectKey, Option<(Sighting, Evidence)>>;

/// What a source knows about the origin of an annotation's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Evidence {
    /// Nothing: it comes from a list, or with a new or restored object.
    Found,
    /// Its managed fields show that it was written after a restore had created the object.
    AfterRestore,
    /// A watch has shown the edit.
    Watched,
}

/// The cordon annotations of all sites.
#[derive(Debug, Default)]
pub(super) struct Annotations {
    sightings: BTreeMap<ObjectKey, (Sighting, Evidence)>,
    /// The entries that were read since the last comparison.
    fresh: BTreeSet<ObjectKey>,
    /// The edits in the report that the host has gone back to, until their entries are read again.
    backup: Edits,
    own: Edits,
    /// The newest edit in any report.
    pub(super) newest: BTreeMap<(SiteName, ClusterName), AnnotationState>,
    /// The edits that a restored annotation contradicts.
    undone: BTreeMap<(SiteName, ClusterName), AnnotationState>,
    /// Whether their clusters are cordoned.
    pub(super) overrides: BTreeMap<ClusterName, bool>,
    is_dirty: bool,
}

impl Annotations {
    pub(super) fn note_sightings(&mut self, sightings: Sightings) {
        self.is_dirty = true;
        for (key, sighting) in sightings {
            if let Some(sighting) = sighting {
                self.fresh.insert(key.clone());
                self.sightings.insert(key, sighting);
            } else {
                self.fresh.remove(&key);
                self.sightings.remove(&key);
            }
        }
    }

    pub(super) fn note_rollback(&mut self, backup: Edits) {
        (self.backup, self.is_dirty) = (backup, true);
    }

    /// Returns the edits of this site, given its `entries`. A follower always starts from those of its leader.
    fn own_edits(
        &mut self,
        roster: &Roster,
        entries: &BTreeMap<ClusterName, Arc<Object>>,
        namespace: &str,
        leads: bool,
        now: Timestamp,
    ) -> Edits {
        let (fresh, report) = (take(&mut self.fresh), roster.own_report());
        let Some(link) = roster.own_link() else { return Edits::new() };
        // A restored site continues above the sequence of its lost reports, whatever its clock says.
        let sequence = report.and_then(|report| i64::try_from(report.sequence).ok()).unwrap_or_default();
        let listed = report.into_iter().flat_map(|report| report.clusters().map(|(name, _)| name));
        let names: BTreeSet<_> = entries.keys().chain(listed).collect();
        let mut edits = Edits::new();
        for name in names.into_iter().filter(|name| link.role == SiteRole::Server || link.clusters.contains(*name)) {
            let reported = report.and_then(|report| edit_in(report, name));
            let last = reported.into_iter().chain(self.own.get(name).filter(|_| leads)).max_by_key(|one| one.version);
            let fact = entries.get(name).filter(|entry| entry.origin.is_none()).and_then(|entry| fact_of(entry));
            let sighting = fact.and_then(|fact| {
                let key =
                    fact.entry_key(name).unwrap_or_else(|| ObjectKey::host(ResourceKind::Cluster, namespace, name));
                self.sightings.get_key_value(&key).filter(|(_, (seen, _))| seen.cordoned == fact.cordoned)
            });
            let Some((key, (seen, evidence))) = sighting else {
                edits.extend(last.map(|last| (name.clone(), last.clone())));
                continue;
            };
            let known = last.into_iter().chain(self.newest.get(&(roster.name().clone(), name.clone())));
            let version = known.map(|one| one.version).fold(sequence, i64::max).saturating_add(1).max(now.0);
            let mut next = advance(last, seen, *evidence, version);
            // A resource version can rise across a restore, or fall before an edit. The restored report shows which it was.
            let before = reported.filter(|one| *evidence != Evidence::Watched && one.seen.cordoned != seen.cordoned);
            if (before.is_some() || fresh.contains(key))
                && let Some((before, backup)) = before.zip(self.backup.remove(name))
            {
                let cordoned = if backup.seen.cordoned == seen.cordoned { before.cordoned } else { seen.cordoned };
                if cordoned != next.cordoned {
                    next = AnnotationState { version, cordoned, ..next };
                }
            }
            edits.insert(name.clone(), next);
        }
        edits
    }
}

impl Operations {
    /// The edits for the header of this site's report.
    pub fn cordon_edits(&self) -> &Edits {
        &self.annotations.own
    }

    /// Whether [`Self::observe_clusters`] is needed although no report or cluster has changed.
    pub(crate) fn awaits_clusters(&self) -> bool {
        self.annotations.is_dirty
    }

    /// Compares the annotations of all sites with their edits, as they will be once the engine has these observations.
    pub(crate) fn observe_clusters(
        &mut self,
        roster: &Roster,
        facts: &Facts,
        engine: &Engine,
        observations: &[Observation],
        now: Timestamp,
    ) {
        let namespace = &engine.options().system_namespace;
        let known = engine.own_readings().into_iter().map(|(name, reading)| {
            let key = ObjectKey::host(ResourceKind::Cluster, namespace, &name);
            (name, engine.existing_object(&key).filter(|one| one.origin.is_some()).cloned().unwrap_or(reading.object))
        });
        let observed =
            observations.iter().filter(|one| one.key.kind == ResourceKind::Cluster && one.key.namespace == *namespace);
        let entries =
            known.chain(observed.filter_map(|one| Some((one.key.name.clone(), one.object.clone()?)))).collect();
        let edits = self.annotations.own_edits(roster, &entries, namespace, self.leads, now);
        let changed = replace(&mut self.annotations.own, edits);
        if self.leads {
            self.changed.extend(changed.into_iter().map(|name| Key::Annotation(roster.name().clone(), name)));
        }
        self.merge_edits(roster);
        self.find_restored(roster, facts, &entries);
        self.annotations.is_dirty = false;
    }

    /// Keeps the newest edit of each annotation at each linked site.
    fn merge_edits(&mut self, roster: &Roster) {
        let mut merged = self.annotations.newest.clone();
        for entry in self.received.values().flatten() {
            if let (Key::Annotation(site, name), Statement::Annotation(edit)) = entry {
                let key = (site.clone(), name.clone());
                if merged.get(&key) < Some(edit) {
                    merged.insert(key, edit.clone());
                }
            }
        }
        for (site, report) in peer_reports(roster).chain(roster.own_report().map(|report| (roster.name(), &**report))) {
            for (name, edit) in report.clusters().filter_map(|(name, _)| Some((name, edit_in(report, name)?))) {
                let key = (site.clone(), name.clone());
                let edit = newer(merged.get(&key), edit);
                // Most clusters have never been cordoned.
                if edit.cordoned || (edit.version, edit.amendments) != (0, 0) {
                    merged.insert(key, edit);
                }
            }
        }
        merged
            .retain(|(site, _), _| roster.is_server() && (site == roster.name() || roster.peers().contains_key(site)));
        let changed = replace(&mut self.annotations.newest, merged);
        self.changed.extend(changed.into_iter().map(|(site, name)| Key::Annotation(site, name)));
    }

    /// Finds the annotations that contradict their newest edit, and what their clusters would be without the restore.
    fn find_restored(&mut self, roster: &Roster, facts: &Facts, entries: &BTreeMap<ClusterName, Arc<Object>>) {
        let Annotations { own, newest, undone, overrides, .. } = &mut self.annotations;
        let own = entries.iter().map(|(name, entry)| (roster.name(), name, entry, own.get(name)));
        let others = peer_reports(roster).flat_map(|(site, report)| {
            report.clusters().map(move |(name, entry)| (site, name, entry, edit_in(report, name)))
        });
        let mut copies = Vec::new();
        undone.clear();
        for (site, name, entry, edit) in own.chain(others).filter(|_| roster.is_server()) {
            let Some(fact) = fact_of(entry) else { continue };
            let key = (site.clone(), name.clone());
            let edit = edit.filter(|edit| edit.seen.cordoned == fact.cordoned && entry.origin.is_none());
            let edit = edit.map(|edit| newer(newest.get(&key), edit)).filter(|edit| edit.cordoned != fact.cordoned);
            copies.push((site, name, &fact.identity, edit.as_ref().map_or(fact.cordoned, |edit| edit.cordoned)));
            undone.extend(edit.map(|edit| (key, edit)));
        }
        overrides.clear();
        // As without a restore, the chosen reader and any server that reads the same cluster can cordon it.
        for (_, name) in undone.keys() {
            let reader = facts.reader(name).unwrap_or(roster.name());
            let mut copies = copies.iter().filter(|(_, cluster, ..)| *cluster == name);
            let chosen =
                copies.clone().find(|(site, ..)| *site == reader).and_then(|(_, _, identity, _)| identity.as_ref());
            let cordoned = copies.any(|&(site, _, identity, cordoned)| {
                let is_server = roster.peers().get(site).is_none_or(|peer| peer.link.role == SiteRole::Server);
                let is_same = identity.as_ref().zip(chosen).is_none_or(|(one, other)| one == other);
                cordoned && (site == reader || is_server && is_same)
            });
            overrides.insert(name.clone(), cordoned);
        }
    }

    /// Lets the restored annotations of a cluster count if an order asks for their state. Returns whether there were any.
    pub(super) fn accept_restored(&mut self, cluster: &ClusterName, cordoned: bool) -> bool {
        let Annotations { newest, undone, is_dirty, .. } = &mut self.annotations;
        let before = undone.len();
        for (key, edit) in undone.extract_if(.., |(_, name), edit| name == cluster && edit.cordoned != cordoned) {
            self.changed.insert(Key::Annotation(key.0.clone(), key.1.clone()));
            newest.insert(key, AnnotationState { amendments: edit.amendments.saturating_add(1), cordoned, ..edit });
            (*is_dirty, self.is_dirty) = (true, true);
        }
        undone.len() < before
    }

    /// The writes that undo a restore of this host's KubeFedClusters.
    pub(super) fn annotation_tasks(&self, engine: &Engine) -> BTreeMap<ClusterName, Task> {
        let own = self.annotations.undone.iter().filter(|((site, name), edit)| {
            *site == self.context.own && engine.own_cordon_annotation(name) == Some(!edit.cordoned)
        });
        let tasks = own.map(|((_, name), edit)| {
            let order = self.orders.get(&Subject::Cordon(name.clone()));
            let reason = order.and_then(|order| order.reason.clone()).unwrap_or_default();
            (name.clone(), Task::Annotate(name.clone(), edit.cordoned.then_some(reason)))
        });
        tasks.collect()
    }
}

/// Returns the last edit once the entry has been `seen`. A new edit gets this `version`.
fn advance(last: Option<&AnnotationState>, seen: &Sighting, evidence: Evidence, version: i64) -> AnnotationState {
    let mut next = AnnotationState { version, amendments: 0, cordoned: seen.cordoned, seen: seen.clone() };
    let Some(last) = last else {
        return AnnotationState { version: if evidence == Evidence::Found { 0 } else { version }, ..next };
    };
    let (is_new, has_changed) = (seen.created != last.seen.created, seen.cordoned != last.seen.cordoned);
    let is_edit = match evidence {
        Evidence::Watched => has_changed || is_new,
        Evidence::AfterRestore if seen.created > last.seen.created => true,
        _ => (has_changed || is_new) && follows(seen, &last.seen),
    };
    if !is_edit {
        (next.version, next.cordoned) = (last.version, last.cordoned);
    }
    if !is_new {
        // `kubectl replace` can remove the label and bring it back.
        next.seen.restore = seen.restore.clone().or_else(|| last.seen.restore.clone());
        next.seen.written = seen.written.filter(|_| has_changed || seen.cordoned).max(last.seen.written);
        if !has_changed {
            next.seen.revision = seen.revision.min(last.seen.revision);
        }
    }
    next
}

/// Whether nothing shows a restore between two sightings.
fn follows(seen: &Sighting, before: &Sighting) -> bool {
    let is_earlier_cordon =
        seen.cordoned && seen.created == before.created && seen.written.is_some() && seen.written <= before.written;
    !is_earlier_cordon
        && (seen.restore.is_none() || seen.restore == before.restore)
        && (seen.created, seen.revision) >= (before.created, before.revision)
}

/// Returns the edit that counts. A site that has lost its report cannot date its annotations, so their entries decide.
fn newer(known: Option<&AnnotationState>, stated: &AnnotationState) -> AnnotationState {
    let Some(known) = known else { return stated.clone() };
    let is_undated = stated.version == 0 && stated.cordoned == stated.seen.cordoned;
    if is_undated && stated.cordoned != known.cordoned && follows(&stated.seen, &known.seen) {
        AnnotationState { version: known.version, amendments: known.amendments.saturating_add(1), ..stated.clone() }
    } else {
        known.max(stated).clone()
    }
}

fn peer_reports(roster: &Roster) -> impl Iterator<Item = (&SiteName, &SiteReport)> {
    roster.peers().iter().filter_map(|(site, peer)| Some((site, peer.report.as_deref()?)))
}

fn edit_in<'a>(report: &'a SiteReport, cluster: &str) -> Option<&'a AnnotationState> {
    report.site.as_ref()?.cordons.get(cluster)
}

fn fact_of(entry: &Object) -> Option<&ClusterFact> {
    if let Resource::Cluster(fact) = &entry.resource { Some(fact) } else { None }
}
