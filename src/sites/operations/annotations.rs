//! Keeps a restore from undoing a cordon or an uncordon.
//!
//! A cordon is an annotation on a cluster's *inventory entry*: the object that describes it, such as a KubeFedCluster
//! or a Karmada Cluster. Restoring that object from a backup can bring back an old value. This module decides whether a
//! changed annotation was edited or restored. It stores no version on the entry, because mcdns cannot write to every
//! kind of entry.
//!
//! Each site instead gives every edit a version, and lists it in the header of the report that it sends to the other
//! sites. A restored annotation gets no new version. Every server repeats the newest edit that it has seen, and that
//! edit overrides a restored annotation.
//!
//! A change counts as a restore if the entry has a new value of `velero.io/restore-name`, unless `managedFields` show a
//! cordon that was added afterwards. Any other change that a watch delivers is an edit. A change that no watch saw is a
//! restore if the resource version or the host's report has gone back, or if `managedFields` date the cordon before the
//! last uncordon. These checks do not detect a snapshot that restores only Karmada's API server and raises its
//! revisions.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::Arc,
};

use mcdns_engine::Engine;
use mcdns_model::{
    ClusterFact, ClusterName, Object, ObjectKey, Observation, Resource, ResourceKind, Timestamp,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    report::SiteReport,
    site::{
        SiteName, SiteRole,
        operations::{AnnotationState, Key, Sighting, Statement, Subject},
    },
};

use super::{Operations, Task, replace};
use crate::{Roster, facts::Facts};

/// The last edit of the cordon annotation of each cluster at one site.
pub type CordonEdits = SortedMap<ClusterName, AnnotationState>;
/// The observed state of inventory entries, by their key in the API server. `None` means deleted.
pub type Sightings = SortedMap<ObjectKey, Option<(Sighting, Evidence)>>;

/// How a source learned the state of an annotation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Evidence {
    /// From a list, or from a new or restored object. This does not show whether it was edited.
    Found,
    /// The object's `managedFields` show that the annotation was written after a restore created the object.
    AfterRestore,
    /// A watch has shown the edit.
    Watched,
}

/// The cordon annotations of all sites.
#[derive(Debug, Default)]
pub(super) struct CordonAnnotations {
    sightings: SortedMap<ObjectKey, (Sighting, Evidence)>,
    /// The entries that were read since the last comparison.
    newly_read: BTreeSet<ObjectKey>,
    /// The edits in the report that a restore brought back. Each stays until its inventory entry is read again.
    backup: CordonEdits,
    /// The edits for the header of this site's report.
    own: CordonEdits,
    /// The newest edit in any report.
    pub(super) newest: SortedMap<(SiteName, ClusterName), AnnotationState>,
    /// The edits that a restore has reverted.
    reverted: SortedMap<(SiteName, ClusterName), AnnotationState>,
    /// Whether each cluster with a reverted edit should be cordoned.
    pub(super) overrides: BTreeMap<ClusterName, bool>,
    is_dirty: bool,
}

impl CordonAnnotations {
    pub(super) fn note_sightings(&mut self, sightings: Sightings) {
        self.is_dirty = true;
        for (key, sighting) in sightings {
            if let Some(sighting) = sighting {
                self.newly_read.insert(key.clone());
                self.sightings.insert(key, sighting);
            } else {
                self.newly_read.remove(&key);
                self.sightings.remove(&key);
            }
        }
    }

    pub(super) fn note_rollback(&mut self, backup: CordonEdits) {
        self.backup = backup;
        self.is_dirty = true;
    }

    /// Computes this site's edits from its inventory `entries`. A follower always starts from the leader's report.
    fn own_edits(
        &mut self,
        roster: &Roster,
        entries: &BTreeMap<ClusterName, Arc<Object>>,
        namespace: &str,
        leads: bool,
        now: Timestamp,
    ) -> CordonEdits {
        let newly_read = take(&mut self.newly_read);
        let report = roster.own_report();
        let Some(link) = roster.own_link() else { return CordonEdits::new() };
        // Versions exceed the report's sequence number, so they keep rising after a restore even with a wrong clock.
        let sequence = report.and_then(|report| i64::try_from(report.sequence).ok()).unwrap_or_default();
        let listed = report.into_iter().flat_map(|report| report.clusters().map(|(name, _)| name));
        let names: SortedSet<_> = entries.keys().chain(listed).collect();
        let mut edits = CordonEdits::new();
        for name in names.into_iter().filter(|name| link.role == SiteRole::Server || link.clusters.contains(*name)) {
            let reported = report.and_then(|report| edit_in(report, name));
            let own = if leads { self.own.get(name) } else { None };
            let last = reported.into_iter().chain(own).max_by_key(|edit| edit.version);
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
            let version = known.map(|edit| edit.version).fold(sequence, i64::max).saturating_add(1).max(now.0);
            let mut next = next_state(last, seen, *evidence, version);
            // Resource versions are unreliable around a restore, so compare with the restored report. An annotation
            // that matches the backup was restored; any other was edited.
            let before = reported.filter(|edit| *evidence != Evidence::Watched && edit.seen.cordoned != seen.cordoned);
            if (before.is_some() || newly_read.contains(key))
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
    pub fn cordon_edits(&self) -> &CordonEdits {
        &self.annotations.own
    }

    /// Whether [`Self::observe_clusters`] must run even if no report or cluster has changed.
    pub(crate) fn has_annotation_changes(&self) -> bool {
        self.annotations.is_dirty
    }

    /// Compares the annotations of all sites with their newest edits. It includes `observations`, which the engine does
    /// not have yet, so that a restored annotation never takes effect.
    pub(crate) fn observe_clusters(
        &mut self,
        roster: &Roster,
        facts: &Facts,
        engine: &Engine,
        observations: &[Observation],
        now: Timestamp,
    ) {
        let namespace = &engine.facts().options().system_namespace;
        let known = engine.facts().own_readings().into_iter().map(|(name, reading)| {
            let key = ObjectKey::host(ResourceKind::Cluster, namespace, &name);
            let from_file = engine.guard().existing_object(&key).filter(|object| object.origin.is_some());
            (name, from_file.cloned().unwrap_or(reading.object))
        });
        let observed = observations.iter().filter(|observation| {
            observation.key.kind == ResourceKind::Cluster && observation.key.namespace == *namespace
        });
        let entries = known
            .chain(observed.filter_map(|observation| Some((observation.key.name.clone(), observation.object.clone()?))))
            .collect_btree();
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
                let edit = newer_edit(merged.get(&key), edit);
                // Most clusters have never been cordoned, and need no item in the report.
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

    /// Finds the annotations that differ from their newest edit, and whether their clusters should be cordoned.
    fn find_restored(&mut self, roster: &Roster, facts: &Facts, entries: &BTreeMap<ClusterName, Arc<Object>>) {
        let CordonAnnotations { own, newest, reverted, overrides, .. } = &mut self.annotations;
        let own = entries.iter().map(|(name, entry)| (roster.name(), name, entry, own.get(name)));
        let others = peer_reports(roster).flat_map(|(site, report)| {
            report.clusters().map(move |(name, entry)| (site, name, entry, edit_in(report, name)))
        });
        let mut copies = Vec::new();
        reverted.clear();
        for (site, name, entry, edit) in own.chain(others).filter(|_| roster.is_server()) {
            let Some(fact) = fact_of(entry) else { continue };
            let key = (site.clone(), name.clone());
            let edit = edit.filter(|edit| edit.seen.cordoned == fact.cordoned && entry.origin.is_none());
            let edit =
                edit.map(|edit| newer_edit(newest.get(&key), edit)).filter(|edit| edit.cordoned != fact.cordoned);
            copies.push((site, name, &fact.identity, edit.as_ref().map_or(fact.cordoned, |edit| edit.cordoned)));
            reverted.extend(edit.map(|edit| (key, edit)));
        }
        overrides.clear();
        // As with ordinary annotations, a cluster can be cordoned by the site whose data is used for it, or by any
        // server that reads the same cluster.
        for (_, name) in reverted.keys() {
            let selected_site = facts.selected_site(name).unwrap_or(roster.name());
            let mut copies = copies.iter().filter(|(_, cluster, ..)| *cluster == name);
            let chosen = copies
                .clone()
                .find(|(site, ..)| *site == selected_site)
                .and_then(|(_, _, identity, _)| identity.as_ref());
            let cordoned = copies.any(|&(site, _, identity, cordoned)| {
                let is_server = roster.peers().get(site).is_none_or(|peer| peer.link.role == SiteRole::Server);
                let is_same = identity.as_ref().zip(chosen).is_none_or(|(identity, other)| identity == other);
                cordoned && (site == selected_site || is_server && is_same)
            });
            overrides.insert(name.clone(), cordoned);
        }
    }

    /// Accepts a cluster's restored annotations as edits if `mcdns cordon` or `uncordon` has asked for the same state.
    /// Returns whether there were any.
    pub(super) fn accept_restored(&mut self, cluster: &ClusterName, cordoned: bool) -> bool {
        let CordonAnnotations { newest, reverted, is_dirty, .. } = &mut self.annotations;
        let before = reverted.len();
        for (key, edit) in reverted.remove_if(|(_, name), edit| name == cluster && edit.cordoned != cordoned) {
            self.changed.insert(Key::Annotation(key.0.clone(), key.1.clone()));
            newest.insert(key, AnnotationState { amendments: edit.amendments.saturating_add(1), cordoned, ..edit });
            *is_dirty = true;
            self.is_dirty = true;
        }
        reverted.len() < before
    }

    /// Returns the writes that correct restored annotations on this host's KubeFedClusters.
    pub(super) fn annotation_tasks(&self, engine: &Engine) -> SortedMap<ClusterName, Task> {
        let own = self.annotations.reverted.iter().filter(|((site, name), edit)| {
            *site == self.context.own && engine.facts().own_cordon_annotation(name) == Some(!edit.cordoned)
        });
        let tasks = own.map(|((_, name), edit)| {
            let order = self.orders.get(&Subject::Cordon(name.clone()));
            let reason = order.and_then(|order| order.reason.clone()).unwrap_or_default();
            (name.clone(), Task::Annotate(name.clone(), edit.cordoned.then_some(reason)))
        });
        tasks.collect()
    }
}

/// Returns the state after a new observation of the inventory entry. If that shows an edit, it gets this `version`.
fn next_state(last: Option<&AnnotationState>, seen: &Sighting, evidence: Evidence, version: i64) -> AnnotationState {
    let mut next = AnnotationState { version, amendments: 0, cordoned: seen.cordoned, seen: seen.clone() };
    let Some(last) = last else {
        return AnnotationState { version: if evidence == Evidence::Found { 0 } else { version }, ..next };
    };
    let is_new = seen.created != last.seen.created;
    // A batch has only the last of several watched edits, which may have the same value as before.
    let is_watched_again = evidence == Evidence::Watched && seen.revision > last.seen.revision;
    let has_changed = seen.cordoned != last.seen.cordoned || is_watched_again;
    let is_edit = match evidence {
        Evidence::Watched => has_changed || is_new,
        Evidence::AfterRestore if seen.created > last.seen.created => true,
        _ => (has_changed || is_new) && follows_without_restore(seen, &last.seen),
    };
    if !is_edit {
        next.version = last.version;
        next.cordoned = last.cordoned;
    }
    if !is_new {
        // Remember the restore label, because `kubectl replace` can remove it and bring it back.
        next.seen.restore = seen.restore.clone().or_else(|| last.seen.restore.clone());
        let written = if has_changed || seen.cordoned { seen.written } else { None };
        next.seen.written = written.max(last.seen.written);
        if !has_changed {
            next.seen.revision = seen.revision.min(last.seen.revision);
        }
    }
    next
}

/// Whether `seen` can follow `before` without a restore in between.
fn follows_without_restore(seen: &Sighting, before: &Sighting) -> bool {
    let is_earlier_cordon =
        seen.cordoned && seen.created == before.created && seen.written.is_some() && seen.written <= before.written;
    !is_earlier_cordon
        && (seen.restore.is_none() || seen.restore == before.restore)
        && (seen.created, seen.revision) >= (before.created, before.revision)
}

/// Returns the newer of two edits. A site that has lost its report has no versions, so the metadata of the inventory
/// entry decides in that case.
fn newer_edit(known: Option<&AnnotationState>, reported: &AnnotationState) -> AnnotationState {
    let Some(known) = known else { return reported.clone() };
    let is_unversioned = reported.version == 0 && reported.cordoned == reported.seen.cordoned;
    if is_unversioned && reported.cordoned != known.cordoned && follows_without_restore(&reported.seen, &known.seen) {
        AnnotationState { version: known.version, amendments: known.amendments.saturating_add(1), ..reported.clone() }
    } else {
        known.max(reported).clone()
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
