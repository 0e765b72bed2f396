//! The guard against bulk loss: if ten or more objects of one kind all disappear at once, the loss is held.
//!
//! ```text
//!                     ┌─ released by a person ─────────────────────────────────────────► gone
//!   all gone at once ─┴► held ─ some are back ─► the others wait ─ no more for a minute ─► gone
//!                         ▲ none is left
//!   KubeFedCluster gone ─► leaves ─ no other has followed for a moment ────────────────────► gone
//! ```
//!
//! A source that suddenly shows nothing is more likely broken than right. What it showed last stays in force until
//! objects of that kind are back, or until a person confirms the loss with the annotation `mcdns.io/release:
//! <checksum>` on the KubeFedCluster (for a member) or on a Domain (for the host; on any KubeFedCluster if no Domain is
//! left). A checksum names one loss and works once. Objects are restored one by one, so the others wait while more follow.
//!
//! For records and Domains, "at once" also means one after another without a long pause (`departures.rs`), as when a
//! namespace or a CRD is deleted: those that went before the last one are then restored. A member is believed when it
//! says of a single object that it is deleted, since its load balancer is gone too.
//!
//! A KubeFedCluster takes everything in its member along, which could not be restored. So each that is deleted while ten
//! or more records need clusters *leaves* only when no other has followed for a moment; when none is left, all of them
//! are held. One that is cordoned answers nothing any more, and leaves at once.
//!
//! Many objects can depend on one: the last Domain, KubeFedCluster, member or Node is held as well while ten or more
//! objects need it for their names, and is gone once they are.
//!
//! The objects in a member, however many, share the fate of its KubeFedCluster: while the loss of that is held, so are
//! they; once it is gone, they are gone too, so that nothing is held that nobody could release.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{
    departures::{Departures, PAUSE_SECONDS},
    status::RecordCondition,
};
use crate::{
    check::{Diagnostic, Finding, FindingCode},
    model::{ClusterName, Fact, Kind, Model, NamespacedName, ObjectKey, Observation, Scope, Timestamp},
};

/// Fewer objects than this may disappear at once.
const GUARDED_FROM: usize = 10;

/// How long the others wait after an object has come back: backups, and tools such as Argo CD, restore one after another.
const RETURN_SECONDS: i64 = 60;

/// Annotation that releases a held loss.
pub const RELEASE_ANNOTATION: &str = "mcdns.io/release";

/// All held losses, and the checksums that were used.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holds {
    held: Vec<Hold>,
    used: BTreeSet<String>,
    /// Clusters that are no longer watched and whose KubeFedCluster is held.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    left: BTreeSet<ClusterName>,
    /// What left the host a moment ago; a restart ends every series, so [`Holds::to_keep`] leaves it out.
    #[serde(skip)]
    departures: Departures,
}

/// One held loss.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Hold {
    scope: Scope,
    kind: Kind,
    keys: BTreeSet<ObjectKey>,
    checksum: String,
    /// Set once some have come back, and for what leaves: when the others are considered gone, unless more follow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    until: Option<Timestamp>,
    #[serde(default)]
    reason: Reason,
}

/// Why objects that are deleted stay in force.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Reason {
    /// Ten or more vanished at once.
    #[default]
    Many,
    /// They are few, but many objects depend on them.
    Needed,
    /// The KubeFedCluster of their member is held.
    WithCluster,
    /// They are not held yet: they are gone soon, unless none is left by then.
    Leaving,
}

/// True for an object of this kind in this place.
pub(super) fn is_of(group: &(Scope, Kind), observation: &Observation) -> bool {
    (&observation.key.scope, observation.key.kind) == (&group.0, group.1)
}

/// True for the Endpoints of a member that has EndpointSlices. They may all go without a fault: Kubernetes gives them up.
fn is_superseded((scope, kind): &(Scope, Kind), counts: &Counts, batch: &[Observation]) -> bool {
    let slices = (scope.clone(), Kind::EndpointSlice);
    let has_slices = counts.get(&slices).is_some_and(|count| *count > 0);
    *kind == Kind::Endpoints && (has_slices || batch.iter().any(|one| is_of(&slices, one) && one.object.is_some()))
}

/// How many objects of each kind there are in each place.
pub(super) type Counts = BTreeMap<(Scope, Kind), usize>;

impl super::Engine {
    /// Returns the observations that take effect now.
    pub(super) fn guard_deletions(
        &mut self,
        batch: &[Observation],
        word: &crate::model::HostWord,
        now: Option<Timestamp>,
    ) -> Vec<Observation> {
        self.holds.filter(batch, &word.left, &mut self.counts, &self.model, now)
    }
}

impl Holds {
    /// What a restart has to know.
    pub(super) fn to_keep(&self) -> Self {
        let Self { held, used, left, departures: _ } = self;
        let (held, used, left) = (held.clone(), used.clone(), left.clone());
        Self { held, used, left, departures: Departures::default() }
    }

    /// Removes from a batch the deletions that must be held, and adds those that were released or have waited long
    /// enough, and those of objects in clusters that are gone. `left` are clusters that are no longer watched. `counts` is
    /// updated to the state after the result. Without a clock, nothing waits for more to come back.
    pub(super) fn filter(
        &mut self,
        batch: &[Observation],
        left: &BTreeSet<ClusterName>,
        counts: &mut Counts,
        model: &Model,
        now: Option<Timestamp>,
    ) -> Vec<Observation> {
        let mut result: Vec<Observation> = self.released(batch);
        let mut deltas: BTreeMap<(Scope, Kind), (usize, usize)> = BTreeMap::new();
        for observation in batch {
            let group = (observation.key.scope.clone(), observation.key.kind);
            let (added, removed) = deltas.entry(group).or_default();
            match (&observation.object, model.contains(&observation.key)) {
                (Some(_), false) => *added += 1,
                (None, true) if !self.is_held(&observation.key) => *removed += 1,
                _ => {}
            }
        }
        // First, since the objects in members depend on it.
        let clusters = (Scope::Host, Kind::Cluster);
        let clusters = deltas.remove(&clusters).map(|delta| (clusters, delta));
        for (group, (added, removed)) in clusters.into_iter().chain(deltas) {
            let here = |observation: &&Observation| is_of(&group, observation);
            let before = counts.get(&group).copied().unwrap_or(0);
            let none_left = removed > 0 && before + added == removed + self.missing(&group, batch);
            let at_once = before + self.departures.count(&group, batch, model, now);
            let vanished = none_left && at_once.max(dependants(&group, counts)) >= GUARDED_FROM;
            let is_held = match &group.0 {
                Scope::Member(cluster) if removed > 0 && self.is_lost(cluster) => true,
                Scope::Member(cluster) => {
                    vanished && is_there(cluster, model, &result) && !is_superseded(&group, counts, batch)
                }
                Scope::Host => vanished,
                Scope::World => false,
            };
            if is_held {
                let (told, gone): (Vec<_>, Vec<_>) = batch.iter().filter(here).partition(|one| one.object.is_some());
                let gone = gone.into_iter().map(|one| &one.key).filter(|key| model.contains(key));
                let reason = if !vanished {
                    self.of_group(&group).map_or(Reason::WithCluster, |hold| hold.reason)
                } else if at_once < GUARDED_FROM {
                    Reason::Needed
                } else {
                    Reason::Many
                };
                let restored = self.departures.take(&group);
                let keys = gone.chain(restored.iter().map(|one| &one.key));
                self.hold(&group, keys, told.iter().map(|one| &one.key), reason, None);
                result.extend(told.into_iter().cloned().chain(restored));
                continue;
            }
            self.departures.note(&group, batch, model, now);
            if group == (Scope::Host, Kind::Cluster) && dependants(&group, counts) >= GUARDED_FROM {
                self.leave(&group, batch, model, now);
            }
            self.returned(&group, batch, model, now);
            let stays = |one: &&Observation| one.object.is_none() && self.is_held(&one.key);
            result.extend(batch.iter().filter(here).filter(|one| !stays(one)).cloned());
        }
        result.extend(self.waited(now));
        tally(counts, &result, 0, model);
        let so_far = result.len();
        result.extend(self.unneeded(counts));
        self.follow_clusters(left, model, &mut result);
        tally(counts, &result, so_far, model);
        result
    }

    /// When the first of what waits for more to come back is gone.
    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.held.iter().filter_map(|hold| hold.until).min()
    }

    /// When each of what waits is gone.
    pub(super) fn deadlines_mut(&mut self) -> impl Iterator<Item = &mut Timestamp> {
        self.held.iter_mut().filter_map(|hold| hold.until.as_mut())
    }

    /// True if the object is in force only because its loss is held.
    pub fn is_held(&self, key: &ObjectKey) -> bool {
        self.held.iter().any(|hold| hold.keys.contains(key))
    }

    /// Objects of the host that are in force only because their loss is held.
    pub(super) fn of_host(&self) -> impl Iterator<Item = &ObjectKey> {
        self.held.iter().filter(|hold| hold.scope == Scope::Host).flat_map(|hold| &hold.keys)
    }

    /// One finding for each loss that is held; that of a member is about its KubeFedCluster in the system namespace.
    pub(super) fn findings(&self, system_namespace: &Arc<str>, model: &Model) -> impl Iterator<Item = Diagnostic> {
        let no_domain = self.held.iter().any(|hold| hold.scope == Scope::Host && hold.kind == Kind::Domain);
        let speaker = if no_domain { "kubefedcluster NAME" } else { "domain NAME" };
        self.releasable().map(move |hold| {
            let (message, help) = hold.told(speaker, system_namespace);
            let help = self.help_for_files(hold, system_namespace, model).unwrap_or(help);
            let finding = Finding::new(FindingCode::Held, message).help(help);
            match &hold.scope {
                Scope::Member(cluster) => {
                    finding.with_subject(ObjectKey::host(Kind::Cluster, system_namespace, cluster))
                }
                Scope::Host | Scope::World => finding.into(),
            }
        })
    }

    /// Members with a held loss.
    pub(super) fn members(&self) -> BTreeSet<&ClusterName> {
        let members = self.releasable().filter_map(|hold| match &hold.scope {
            Scope::Member(cluster) => Some(cluster),
            Scope::Host | Scope::World => None,
        });
        members.collect()
    }

    /// Condition `Held` for `scope`, to be set on the KubeFedCluster or Domain `name`; none if nothing is held there.
    pub(super) fn condition(&self, scope: &Scope, name: &str, system_namespace: &str) -> Option<RecordCondition> {
        let here = self.releasable().filter(|hold| hold.scope == *scope);
        let told: Vec<String> = here
            .map(|hold| {
                let (message, help) = hold.told(&format!("domain {name}"), system_namespace);
                format!("{message}; {help}")
            })
            .collect();
        (!told.is_empty()).then(|| held_condition(told.join(". ")))
    }

    /// Condition `Held` of an object that is in force only because its loss is held.
    pub(super) fn condition_of(
        &self,
        key: &ObjectKey,
        system_namespace: &str,
        model: &Model,
    ) -> Option<RecordCondition> {
        let hold = self.held.iter().find(|hold| hold.keys.contains(key))?;
        let (message, help) = hold.told("domain NAME", system_namespace);
        let help = self.help_for_files(hold, system_namespace, model).unwrap_or(help);
        Some(held_condition(format!("{message}; {help}")))
    }

    /// How to release a loss where objects come from files; none in a cluster.
    fn help_for_files(&self, hold: &Hold, system_namespace: &str, model: &Model) -> Option<String> {
        let domains = model.domains.iter().map(|(key, object)| (Kind::Domain, key, object));
        let clusters = model.clusters.iter().map(|(key, object)| (Kind::Cluster, key, object));
        let speaks = |kind: Kind, key: &NamespacedName| match &hold.scope {
            Scope::Member(cluster) => kind == Kind::Cluster && key.name == *cluster,
            Scope::Host | Scope::World => true,
        };
        let here = |kind, key: &NamespacedName| &*key.namespace == system_namespace && speaks(kind, key);
        let speakers: Vec<_> = domains.chain(clusters).filter(|(kind, key, _)| here(*kind, key)).collect();
        let annotation = format!("`{RELEASE_ANNOTATION}: {}`", hold.checksum);
        let is_there = |kind, key: &NamespacedName| !self.is_held(&ObjectKey::host(kind, &key.namespace, &key.name));
        let Some((kind, key, object)) = speakers.iter().find(|(kind, key, _)| is_there(*kind, key)) else {
            speakers.first()?.2.origin.as_ref()?;
            return Some(format!("if that is intended: write a Domain with the annotation {annotation}"));
        };
        let (origin, kind, name) = (object.origin.as_ref()?, kind.as_str(), &key.name);
        let (file, line) = (&origin.file, origin.line);
        Some(format!("if that is intended: add the annotation {annotation} to {kind} {name} ({file}:{line})"))
    }

    /// Losses that can be released on their own: not those in a member that are held only because its KubeFedCluster
    /// is, nor what leaves by itself.
    fn releasable(&self) -> impl Iterator<Item = &Hold> {
        self.held.iter().filter(|hold| hold.reason != Reason::Leaving).filter(|hold| match &hold.scope {
            Scope::Member(cluster) => !self.is_lost(cluster),
            Scope::Host | Scope::World => true,
        })
    }

    /// True if the KubeFedCluster is in force only because its loss is held.
    pub(super) fn is_lost(&self, cluster: &ClusterName) -> bool {
        let mut clusters = self.held.iter().filter(|hold| hold.scope == Scope::Host && hold.kind == Kind::Cluster);
        clusters.any(|hold| hold.keys.iter().any(|key| key.name == *cluster))
    }

    /// Deletes the objects in clusters whose KubeFedClusters are gone: all known ones in those that are no longer
    /// watched (`left`), and the held ones in the others.
    fn follow_clusters(&mut self, left: &BTreeSet<ClusterName>, model: &Model, result: &mut Vec<Observation>) {
        self.left.extend(left.iter().cloned());
        let mut gone = BTreeSet::new();
        for observation in result.iter().filter(|one| one.key.scope == Scope::Host && one.key.kind == Kind::Cluster) {
            if observation.object.is_some() {
                self.left.remove(&observation.key.name);
            } else {
                gone.insert(ClusterName::clone(&observation.key.name));
            }
        }
        gone.retain(|cluster| !self.is_lost(cluster) && !is_there(cluster, model, result));
        let (stay, unwatched): (BTreeSet<_>, BTreeSet<_>) =
            std::mem::take(&mut self.left).into_iter().partition(|cluster| self.is_lost(cluster));
        self.left = stay;
        if gone.is_empty() && unwatched.is_empty() {
            return;
        }
        let mut keys: BTreeSet<ObjectKey> = unwatched.iter().flat_map(|cluster| model.objects_of(cluster)).collect();
        gone.extend(unwatched);
        self.held.retain_mut(|hold| {
            let ends = matches!(&hold.scope, Scope::Member(cluster) if gone.contains(cluster));
            if ends {
                keys.append(&mut hold.keys);
            }
            !ends
        });
        for observation in result.iter() {
            keys.remove(&observation.key);
        }
        result.extend(keys.into_iter().map(|key| Observation { key, object: None }));
    }

    /// Holds the loss of `gone`, in addition to what the group holds already, without `told`.
    fn hold<'a>(
        &mut self,
        group: &(Scope, Kind),
        gone: impl Iterator<Item = &'a ObjectKey>,
        told: impl Iterator<Item = &'a ObjectKey>,
        reason: Reason,
        until: Option<Timestamp>,
    ) {
        let before = self.held.iter().position(|hold| (&hold.scope, hold.kind) == (&group.0, group.1));
        let mut keys = before.map(|before| self.held.remove(before).keys).unwrap_or_default();
        keys.extend(gone.cloned());
        for key in told {
            keys.remove(key);
        }
        // With one more round than there are used checksums, a new one is always found.
        let rounds = 0..=u32::try_from(self.used.len()).unwrap_or(u32::MAX);
        let checksum = rounds.map(|round| checksum(&keys, round)).find(|sum| !self.used.contains(sum));
        let (scope, kind) = group.clone();
        let checksum = checksum.unwrap_or_default();
        self.held.push(Hold { scope, kind, keys, checksum, until, reason });
    }

    /// Lets KubeFedClusters that are deleted wait for others to follow. Without a clock, nothing waits.
    fn leave(&mut self, group: &(Scope, Kind), batch: &[Observation], model: &Model, now: Option<Timestamp>) {
        let answers = |key: &ObjectKey| match model.host_object(key).map(|object| &object.fact) {
            Some(Fact::Cluster(fact)) => !fact.cordoned,
            _ => false,
        };
        let gone = batch.iter().filter(|one| one.object.is_none() && is_of(group, one)).map(|one| &one.key);
        let gone: Vec<&ObjectKey> = gone.filter(|key| answers(key) && !self.is_held(key)).collect();
        let (Some(now), false) = (now, gone.is_empty()) else { return };
        if self.of_group(group).is_none_or(|hold| hold.reason == Reason::Leaving) {
            let until = Some(now.plus_seconds(PAUSE_SECONDS));
            self.hold(group, gone.into_iter(), std::iter::empty(), Reason::Leaving, until);
        }
    }

    fn of_group(&mut self, group: &(Scope, Kind)) -> Option<&mut Hold> {
        self.held.iter_mut().find(|hold| (&hold.scope, hold.kind) == (&group.0, group.1))
    }

    /// How many objects of the group are in force only because they are held, once the batch is applied.
    fn missing(&mut self, group: &(Scope, Kind), batch: &[Observation]) -> usize {
        let Some(hold) = self.of_group(group) else { return 0 };
        let back = batch.iter().filter(|one| one.object.is_some() && hold.keys.contains(&one.key)).count();
        hold.keys.len() - back
    }

    /// Handles held objects that are back, if only in a new one that [replaces](Hold::is_replaced_by) them: the others wait
    /// for more to follow.
    fn returned(&mut self, group: &(Scope, Kind), batch: &[Observation], model: &Model, now: Option<Timestamp>) {
        let is_lost = matches!(&group.0, Scope::Member(cluster) if self.is_lost(cluster));
        let Some(hold) = self.of_group(group) else { return };
        let is_back = |one: &&Observation| {
            is_of(group, one)
                && one.object.is_some()
                && (hold.keys.contains(&one.key) || hold.is_replaced_by(one, model))
        };
        let told: Vec<&ObjectKey> = batch.iter().filter(is_back).map(|one| &one.key).collect();
        // Held objects are in the model. If none is, the batch restores what was known before a restart.
        let restarts = !hold.keys.iter().any(|key| model.contains(key));
        if told.is_empty() || restarts {
            return;
        }
        let wait = Some(now.map_or(Timestamp(i64::MIN), |now| now.plus_seconds(RETURN_SECONDS)));
        for key in &told {
            hold.keys.remove(*key);
        }
        // Objects in a lost cluster wait for the cluster.
        if !is_lost && hold.reason != Reason::Leaving {
            hold.until = wait;
        }
        // What only waited for the cluster that is back is gone, unless it comes back too.
        let clusters = told.iter().filter(|key| key.scope == Scope::Host && key.kind == Kind::Cluster);
        let names: BTreeSet<&Arc<str>> = clusters.map(|key| &key.name).collect();
        let waits = |scope: &Scope| matches!(scope, Scope::Member(cluster) if names.contains(cluster));
        let depends = |hold: &&mut Hold| hold.reason == Reason::WithCluster && waits(&hold.scope);
        for hold in self.held.iter_mut().filter(depends) {
            hold.until = wait;
        }
        self.held.retain(|hold| !hold.keys.is_empty());
    }

    /// Deletions that have waited long enough for more objects to come back.
    fn waited(&mut self, now: Option<Timestamp>) -> Vec<Observation> {
        let is_over = |hold: &mut Hold| hold.until.is_some_and(|until| now.is_none_or(|now| until <= now));
        self.held.extract_if(.., is_over).flat_map(Hold::gone).collect()
    }

    /// Deletions that were held only for dependants that are gone now.
    fn unneeded(&mut self, counts: &Counts) -> Vec<Observation> {
        let is_over = |hold: &mut Hold| {
            hold.reason == Reason::Needed && dependants(&(hold.scope.clone(), hold.kind), counts) < GUARDED_FROM
        };
        self.held.extract_if(.., is_over).flat_map(Hold::gone).collect()
    }

    /// Deletions that an annotation in this batch releases.
    fn released(&mut self, batch: &[Observation]) -> Vec<Observation> {
        let mut gone = Vec::new();
        for observation in batch {
            let Some(object) = &observation.object else { continue };
            let (cluster, release) = match &object.fact {
                Fact::Cluster(fact) => (Some(&observation.key.name), &fact.release),
                Fact::Domain(fact) => (None, &fact.release),
                _ => continue,
            };
            let Some(release) = release else { continue };
            let fits = |hold: &Hold| {
                let speaks = match &hold.scope {
                    Scope::Member(member) => cluster == Some(member),
                    Scope::Host | Scope::World => true,
                };
                speaks && hold.checksum == *release
            };
            if let Some(index) = self.held.iter().position(fits) {
                let hold = self.held.remove(index);
                self.used.insert(hold.checksum.clone());
                gone.extend(hold.gone());
            }
        }
        // What the batch itself speaks of is there again.
        if !gone.is_empty() {
            let told: BTreeSet<&ObjectKey> = batch.iter().map(|one| &one.key).collect();
            gone.retain(|one| !told.contains(&one.key));
        }
        gone
    }
}

impl Hold {
    /// True for a new object that takes the place of a held one under another name, as Nodes do, and the EndpointSlices of
    /// a Service. Any other new object says nothing of those that are missing.
    fn is_replaced_by(&self, new: &Observation, model: &Model) -> bool {
        if model.contains(&new.key) {
            return false;
        }
        match new.object.as_deref().map(|object| &object.fact) {
            Some(Fact::Node(_)) => true,
            Some(Fact::Endpoints(endpoints)) if new.key.kind == Kind::EndpointSlice => {
                model.slices_beside(&new.key, &endpoints.service).any(|slice| self.keys.contains(&slice))
            }
            _ => false,
        }
    }

    fn gone(self) -> impl Iterator<Item = Observation> {
        self.keys.into_iter().map(|key| Observation { key, object: None })
    }

    /// What is held, and how to release it; `speaker` speaks for the host, as kubectl names it.
    fn told(&self, speaker: &str, system_namespace: &str) -> (String, String) {
        let (place, object) = match &self.scope {
            Scope::Member(cluster) => (format!("of {cluster}"), format!("kubefedcluster {cluster}")),
            Scope::Host | Scope::World => ("of the host".to_owned(), speaker.to_owned()),
        };
        let (count, kind, checksum) = (self.keys.len(), self.kind.as_str(), &self.checksum);
        let message = match (self.until, count) {
            (Some(_), _) => format!(
                "{count} {kind} objects {place} that vanished at once are still missing; they remain in effect \
                 until no more have reappeared for {RETURN_SECONDS} s"
            ),
            (None, 1) => {
                format!(
                    "the only {kind} object {place} vanished; it remains in effect because many objects depend on it"
                )
            }
            (None, _) => {
                format!("all {count} {kind} objects {place} vanished at once; the last known ones remain in effect")
            }
        };
        let help = format!(
            "if that is intended: kubectl annotate {object} --namespace {system_namespace} {RELEASE_ANNOTATION}={checksum} \
             --overwrite"
        );
        (message, help)
    }
}

fn held_condition(message: String) -> RecordCondition {
    RecordCondition { condition_type: "Held", status: true, reason: "ManyObjectsGone", message }
}

/// How many objects lose names when the last object of the group is gone.
fn dependants(group: &(Scope, Kind), counts: &Counts) -> usize {
    let kinds: &[Kind] = match group.1 {
        Kind::Domain => &[Kind::ServiceRecord, Kind::IngressRecord, Kind::ForeignRrsets],
        Kind::Cluster => &[Kind::ServiceRecord, Kind::IngressRecord],
        Kind::Member | Kind::Node => &[Kind::Service, Kind::Ingress],
        _ => &[],
    };
    kinds.iter().filter_map(|kind| counts.get(&(group.0.clone(), *kind))).sum()
}

/// Updates the counts to the state after `accepted`, of which those before `first` have been counted.
fn tally(counts: &mut Counts, accepted: &[Observation], first: usize, model: &Model) {
    let is_unknown = |one: &&Observation| one.object.is_none() && !model.contains(&one.key);
    // What a restart makes known may be gone again in the same batch.
    let new: BTreeSet<&ObjectKey> = if accepted[first..].iter().any(|one| is_unknown(&one)) {
        accepted.iter().filter(|one| one.object.is_some()).map(|one| &one.key).collect()
    } else {
        BTreeSet::new()
    };
    for observation in &accepted[first..] {
        let count = counts.entry((observation.key.scope.clone(), observation.key.kind)).or_default();
        match (&observation.object, model.contains(&observation.key)) {
            (Some(_), false) => *count += 1,
            (None, known) if known || new.contains(&observation.key) => *count = count.saturating_sub(1),
            _ => {}
        }
    }
}

/// True if the cluster has a KubeFedCluster once `result` is applied.
fn is_there(cluster: &ClusterName, model: &Model, result: &[Observation]) -> bool {
    let told = |key: &ObjectKey| result.iter().rfind(|observation| observation.key == *key);
    let mut known = model.clusters.keys().filter(|name| name.name == *cluster);
    let new = |one: &Observation| {
        one.key.scope == Scope::Host
            && one.key.kind == Kind::Cluster
            && one.key.name == *cluster
            && one.object.is_some()
    };
    result.iter().any(new)
        || known.any(|name| {
            let told = told(&ObjectKey::host(Kind::Cluster, &name.namespace, &name.name));
            told.is_none_or(|observation| observation.object.is_some())
        })
}

/// FNV-1a over the keys, 64 bits in hexadecimal.
fn checksum(keys: &BTreeSet<ObjectKey>, round: u32) -> String {
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    let mut add = |octets: &[u8]| {
        for &octet in octets {
            hash = (hash ^ u64::from(octet)).wrapping_mul(0x0100_0000_01b3);
        }
    };
    for key in keys {
        add(key.to_string().as_bytes());
        add(b"\n");
    }
    add(&round.to_be_bytes());
    format!("{hash:016x}")
}
