//! Merges the copies of one configuration object.
//!
//! Kubernetes has no version that is comparable across clusters, so each copy has a *stamp*: a version tied to the hash
//! of its spec. This module decides the stamp of the local copy. An edit gets a new version, whereas a restored copy
//! keeps its old one. It then selects the winner with [`precedence`], and builds the object for the engine.
//!
//! The *local* copy is the one at this site. A server's *statement* is what its report to the other sites says about
//! the object: its copy, and its tombstones. A *tombstone* records that a copy of a Drain has lost, so that it does not
//! take effect when the winner is deleted.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_engine::Engine;
use mcdns_model::{
    DomainRules, Object, ObjectKey, Resource, ResourceKind, Timestamp,
    collections::SortedMap,
    site::{
        SiteName,
        config::{Content, ObjectStatement, Sharing, SiteCopy, Stamp},
    },
    traffic::{FailoverPolicy, Policy},
};

use super::{
    LinkState, SiteContext,
    added_fields::{AddedFields, newest_with_fields},
    conflict::{Conflict, Fallback},
    precedence::{self, Copies},
    tombstones::{self, Tombstones},
};

/// The known copies of one object, and this site's statement about it.
#[derive(Debug, Default)]
pub(super) struct SharedObject {
    /// The copy in this host, or in a file.
    pub(super) local: Option<Arc<Object>>,
    /// The rules of a local Domain, such as `namespaceRules`, which the engine keeps as a separate object.
    pub(super) rules: Option<Arc<DomainRules>>,
    /// The statement in each server's report, including this site's.
    pub(super) reported: SortedMap<SiteName, Arc<ObjectStatement>>,
    /// The statement for this site's next report.
    pub(super) statement: Arc<ObjectStatement>,
    /// A stamp annotation to ignore. Its hash matches only because a later edit went back to the same spec.
    outdated: Option<Stamp>,
    /// The site and the stamp of the copy that applied after the last decision.
    applied: Option<(SiteName, Stamp)>,
    is_loaded: bool,
}

/// How the local copy has changed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum LocalChange {
    /// It is unchanged, or changed at an unknown time.
    #[default]
    Unobserved,
    /// It was created or edited just now.
    Edited,
    /// It was edited just now, and still has the stamp annotation from before the edit.
    EditedInPlace,
    /// It comes from a backup.
    Restored,
}

/// The result of [`SharedObject::decide`].
#[derive(Default)]
pub(super) struct Decision {
    /// The object that the engine gets, or `None` if no copy applies.
    pub(super) effective: Option<Content>,
    pub(super) conflicts: Vec<Conflict>,
    pub(super) fallback: Option<Fallback>,
    /// For a policy, the other servers at which other tiers or another `failback` are in force.
    pub(super) failovers: SortedMap<SiteName, FailoverPolicy>,
    /// The stamp annotation that the leader must write to the local copy.
    pub(super) due: Option<Stamp>,
}

/// What the steps of one decision have in common.
#[derive(Clone, Copy)]
struct Inputs<'a> {
    key: &'a ObjectKey,
    context: &'a SiteContext,
    engine: &'a Engine,
    now: Timestamp,
}

/// What is known about an object before the local copy has its stamp.
struct KnownCopies {
    /// The copies of the other sites.
    remote: Copies,
    /// The local copy in this site's report, unless the object was recreated since.
    reported: Option<SiteCopy>,
    /// The creation time of the oldest copy. All copies get it, so that a contested name has the same owner at every
    /// site.
    created: Option<Timestamp>,
}

/// The local copy with its stamp.
struct StampedCopy {
    copy: SiteCopy,
    /// Neither the annotation nor the report has the stamp yet.
    is_provisional: bool,
}

/// What decides the stamp of a local spec that differs from that of the last decision.
struct NewSpec<'a> {
    object: &'a Object,
    change: LocalChange,
    /// An earlier generation of the object, from this site's report.
    earlier: Option<&'a SiteCopy>,
    context: &'a SiteContext,
}

/// Values of the [`AddedFields`] that the winning copy lacks.
struct MissingFields<'a> {
    /// The site that the values come from.
    source: &'a SiteName,
    fields: AddedFields,
}

impl SharedObject {
    /// On first use, takes the local copy from the engine. The engine already has it after a restart or a new link.
    pub(super) fn load(&mut self, key: &ObjectKey, engine: &Engine) {
        if std::mem::replace(&mut self.is_loaded, true) {
            return;
        }
        let object = engine.guard().existing_object(key);
        (self.local, self.rules) = match object.and_then(|object| object.sharing.as_deref()) {
            Some(Sharing { displaced: Some(local), .. }) => (Some(local.object.clone()), local.rules.clone()),
            Some(Sharing { site: Some(_), .. }) => (None, None),
            _ => (object.cloned(), rules_in(engine, key)),
        };
    }

    /// Replaces the local copy, and classifies the change.
    pub(super) fn observe(&mut self, object: Option<Arc<Object>>, is_restored: bool) -> LocalChange {
        // A source may repeat a merged object from the state directory. Extract the local copy from it, if it has one.
        let object = object.filter(|object| !object.is_remote()).map(|object| {
            let displaced = object.sharing.as_ref().and_then(|sharing| sharing.displaced.as_ref());
            displaced.map_or(&object, |local| &local.object).clone()
        });
        let before = std::mem::replace(&mut self.local, object);
        let Some(after) = &mut self.local else { return LocalChange::Unobserved };
        match before {
            Some(before) if before.origin.is_some() || after.origin.is_some() => LocalChange::Unobserved,
            // The external-dns webhook passes on the DNSEndpoint that it has written, without metadata.
            Some(before) if after.uid.is_none() => {
                *after = before.with_resource(after.resource.clone()).into();
                LocalChange::EditedInPlace
            }
            Some(before) if before.uid == after.uid => {
                // Views are set by an annotation, and editing an annotation does not increase the generation.
                let has_new_views = after.object_generation == before.object_generation && after.views != before.views;
                if after.object_generation <= before.object_generation && !has_new_views {
                    LocalChange::Unobserved
                } else if after.stamp() == before.stamp() {
                    LocalChange::EditedInPlace
                } else {
                    LocalChange::Edited
                }
            }
            _ if is_restored => LocalChange::Restored,
            _ => LocalChange::Edited,
        }
    }

    /// Selects the copy that applies, and updates [`SharedObject::statement`].
    pub(super) fn decide(
        &mut self,
        key: &ObjectKey,
        change: LocalChange,
        fallback: Option<&Fallback>,
        context: &SiteContext,
        engine: &Engine,
        now: Timestamp,
    ) -> Decision {
        let inputs = Inputs { key, context, engine, now };
        let links = &context.links;
        let local = self.local.clone().map(|object| Content { key: key.clone(), object, rules: self.rules.clone() });
        let mut tombstones = self.known_tombstones(context);
        // An object from a file overrides all copies, but only at this server.
        if local.as_ref().is_some_and(|local| local.object.origin.is_some()) {
            tombstones::apply(key, &mut precedence::reported_copies(&self.reported), &mut tombstones);
            self.set_statement(ObjectStatement { defeats: tombstones, ..ObjectStatement::default() }, links);
            return Decision { effective: local, ..Decision::default() };
        }

        let known = self.known_copies(inputs);
        let stamped = local.as_ref().map(|local| self.stamp_local(inputs, local, change, &known, &tombstones));
        let mut copies = known.remote;
        if let Some(stamped) = &stamped {
            copies.insert(links.name.clone(), stamped.copy.clone());
        }
        self.update_tombstones(inputs, stamped.as_ref(), &mut copies, &mut tombstones);
        let own = stamped.map(|stamped| stamped.copy);
        let due = own.as_ref().and_then(|own| self.due_stamp(inputs, &own.stamp, &copies, &tombstones));

        let applied = links.precedence.winner_at(&links.name, &copies);
        let fallback = self.track_fallback(applied, &copies, fallback, context, now);
        let missing = applied.and_then(|applied| missing_fields(applied, &copies, links));
        let effective = applied.map(|(site, copy)| {
            applied_content(site, copy, own.as_ref(), missing.as_ref(), local).created_at(known.created)
        });

        self.set_statement(ObjectStatement { copy: own, defeats: tombstones }, links);
        let failovers = effective.as_ref().map_or_default(|own| foreign_failovers(own, &copies, links));
        Decision { effective, conflicts: links.precedence.conflicts(&copies), fallback, failovers, due }
    }

    /// Merges the tombstones of all reports. Only the leader adds those from its last decision, because a follower's
    /// tombstones would never reach a report.
    fn known_tombstones(&self, context: &SiteContext) -> Tombstones {
        let own = context.leads.then_some(&self.statement);
        tombstones::merge(own.into_iter().chain(self.reported.values()))
    }

    /// Collects the copies from the reports, and from the engine for a site whose report is unread.
    fn known_copies(&self, Inputs { key, context, engine, .. }: Inputs<'_>) -> KnownCopies {
        let links = &context.links;
        let mut remote = if links.is_server { precedence::reported_copies(&self.reported) } else { Copies::new() };
        let reported = remote.remove(&links.name).filter(|copy| self.is_local(&copy.content.object));
        if let Some((site, saved)) = saved_copy(key, engine).filter(|(site, _)| links.is_unread(site)) {
            remote.entry(site).or_insert(saved);
        }
        let current = engine.guard().existing_object(key);
        let in_engine = current.filter(|object| self.is_local(object) || object.is_remote() && self.local.is_some());
        let objects = remote.values().chain(&reported).map(|copy| &copy.content.object);
        let created = objects.chain(&self.local).chain(in_engine).filter_map(|object| object.created).min();
        KnownCopies { remote, reported, created }
    }

    /// Finds the stamp of the local copy: the stored one, that of the last decision, or else a new one.
    fn stamp_local(
        &mut self,
        Inputs { key, context, engine, now }: Inputs<'_>,
        local: &Content,
        mut change: LocalChange,
        known: &KnownCopies,
        tombstones: &Tombstones,
    ) -> StampedCopy {
        let object = &local.object;
        if change == LocalChange::Unobserved && engine.guard().is_restored(key, object) {
            change = LocalChange::Restored;
        }
        let reported = known.reported.as_ref();
        let content = self.spec_of(local, reported).created_at(known.created);
        let hash = content.hash();
        let previous = self.previous().map(|copy| copy.stamp.clone());
        let unchanged = previous.clone().filter(|stamp| stamp.hash == hash);
        let earlier = reported.filter(|copy| copy.content.object.object_generation < object.object_generation);
        let new_spec = NewSpec { object, change, earlier, context };
        if unchanged.is_none() {
            self.outdated = new_spec.outdated_annotation().cloned();
        }

        if let Some(stamp) = self.stored_stamp(&content, &hash, reported) {
            return StampedCopy { copy: SiteCopy { content, stamp }, is_provisional: false };
        }
        let stamp = unchanged.unwrap_or_else(|| {
            let seen = known.remote.values().map(|copy| &copy.stamp).chain(&previous).chain(tombstones.values());
            let schema = (key.kind == ResourceKind::TrafficPolicy).then_some(Policy::SCHEMA);
            Stamp { hash, version: new_spec.version(seen, now), lost_to: None, schema }
        });
        StampedCopy { copy: SiteCopy { content, stamp }, is_provisional: true }
    }

    /// Marks the copies that have a tombstone as superseded, and adds tombstones for those that lose now.
    fn update_tombstones(
        &self,
        Inputs { key, context, .. }: Inputs<'_>,
        own: Option<&StampedCopy>,
        copies: &mut Copies,
        tombstones: &mut Tombstones,
    ) {
        let own_site = &context.links.name;
        if self.is_deleted(context) {
            tombstones::record_deletion(own_site, tombstones);
        }
        tombstones::apply(key, copies, tombstones);
        let Some((site, winner)) = precedence::newest(copies, &BTreeSet::new()) else { return };
        // Tombstones outlive this process. If the local copy wins, add them only once its version is stored, so that
        // the next leader sees the same winner.
        let is_provisional = site == own_site && own.is_some_and(|own| own.is_provisional);
        if !is_provisional {
            tombstones::add(copies, (site, winner), tombstones);
        }
    }

    /// Returns the stamp annotation that the local copy needs, unless it already has it.
    fn due_stamp(
        &self,
        Inputs { key, context, .. }: Inputs<'_>,
        own: &Stamp,
        copies: &Copies,
        tombstones: &Tombstones,
    ) -> Option<Stamp> {
        let links = &context.links;
        if !links.is_server {
            return None;
        }
        let winner = precedence::newest(copies, &BTreeSet::new()).map(|(_, copy)| &copy.stamp);
        let superseded = copies.get(&links.name).map(|copy| &copy.stamp).filter(|stamp| stamp.lost_to.is_some());
        let wanted = desired_stamp(own, winner, superseded, tombstones.get(&links.name));
        let annotated = self.local.as_ref().and_then(|object| Some(tombstones::read_stamp(key, object.stamp()?)));
        (annotated.as_ref() != Some(&wanted)).then_some(wanted)
    }

    /// Sets the statement for the next report. It is empty unless this site is a linked server.
    fn set_statement(&mut self, statement: ObjectStatement, links: &LinkState) {
        self.statement = if links.is_server { statement.into() } else { Arc::default() };
    }

    /// Whether the local copy is known to be absent, rather than unread.
    fn is_deleted(&self, SiteContext { links, is_synced, leads, .. }: &SiteContext) -> bool {
        let mut statements = self.reported.get(&links.name).into_iter().chain([&self.statement]);
        self.local.is_none() && (*is_synced && *leads || statements.any(|statement| statement.copy.is_some()))
    }

    /// Records the copy that applies. Returns a fallback if that copy applies because the previous winner was deleted.
    /// `earlier` is the fallback from the last decision, which continues while the stamp is unchanged.
    fn track_fallback(
        &mut self,
        applied: Option<(&SiteName, &SiteCopy)>,
        copies: &Copies,
        earlier: Option<&Fallback>,
        SiteContext { links, .. }: &SiteContext,
        now: Timestamp,
    ) -> Option<Fallback> {
        let applied = applied.map(|(site, copy)| (site.clone(), copy.stamp.clone()));
        let ((from, before), (to, after)) = std::mem::replace(&mut self.applied, applied.clone()).zip(applied)?;
        let was_preferred = from == links.name && links.precedence.prefer_own.contains(&from);
        let fallback = if before == after {
            earlier.map(|earlier| Fallback { to, ..earlier.clone() })
        } else {
            let is_edit = after.version > before.version && !was_preferred;
            (before.hash != after.hash && !is_edit).then(|| Fallback::new(from, to, now))
        };
        // Unlinking a site removes its copies on purpose, so that needs no finding.
        fallback.filter(|Fallback { from, .. }| !copies.contains_key(from) && links.has_server(from))
    }

    /// Whether an object has the UID of the local copy.
    fn is_local(&self, object: &Object) -> bool {
        self.local.as_ref().is_some_and(|local| local.uid == object.uid)
    }

    /// The local copy as of the last decision, unless it was recreated since.
    fn previous(&self) -> Option<&SiteCopy> {
        self.statement.copy.as_ref().filter(|copy| self.is_local(&copy.content.object))
    }

    /// Returns the effective spec of the local copy. An invalid Domain keeps its last valid spec.
    fn spec_of(&self, local: &Content, reported: Option<&SiteCopy>) -> Content {
        let spec = local.normalized();
        if spec.key.kind != ResourceKind::Domain || spec.is_valid() {
            return spec;
        }
        let mut earlier = self.previous().into_iter().chain(reported).map(|copy| &copy.content);
        earlier.find(|content| content.is_valid()).cloned().unwrap_or(spec)
    }

    /// Returns the stamp that the annotation or this site's report has for a spec.
    fn stored_stamp(&mut self, spec: &Content, hash: &Arc<str>, reported: Option<&SiteCopy>) -> Option<Stamp> {
        let annotated = self.local.as_ref()?.stamp();
        self.outdated.take_if(|outdated| Some(&*outdated) != annotated);
        let reported = reported.filter(|copy| copy.content.object.object_generation >= spec.object.object_generation);
        let stamps = reported.map(|copy| &copy.stamp).into_iter().chain(annotated);
        let stamps = stamps.filter(|stamp| stamp.hash == *hash && Some(*stamp) != self.outdated.as_ref());
        Some(tombstones::read_stamp(&spec.key, stamps.max_by_key(|stamp| (stamp.version, stamp.lost_to.is_some()))?))
    }
}

impl NewSpec<'_> {
    /// Whether this server has observed the edit as it happened.
    fn is_edit(&self) -> bool {
        self.context.is_synced && matches!(self.change, LocalChange::Edited | LocalChange::EditedInPlace)
    }

    /// Returns the object's stamp annotation if it was written for an earlier spec.
    fn outdated_annotation(&self) -> Option<&Stamp> {
        let annotated = self.object.stamp()?;
        let is_outdated = if self.is_edit() {
            self.change == LocalChange::EditedInPlace
        } else {
            self.earlier.is_some_and(|copy| copy.stamp.version > annotated.version)
        };
        is_outdated.then_some(annotated)
    }

    /// Returns the version of the new stamp. That of an edit exceeds the annotation and all stamps in `seen`.
    fn version<'s>(&'s self, seen: impl Iterator<Item = &'s Stamp>, now: Timestamp) -> i64 {
        if self.is_edit() {
            return seen.chain(self.object.stamp()).map(Stamp::next_version).fold(now.0, i64::max);
        }
        let SiteContext { links, has_reported, .. } = self.context;
        let yields = if *has_reported { self.change == LocalChange::Restored } else { links.has_joined };
        estimate_version(self.object, self.earlier, yields, now)
    }
}

/// Returns the stamp that the local copy's annotation should have. `superseded` is set if a Drain has lost, and
/// names the winner.
fn desired_stamp(own: &Stamp, winner: Option<&Stamp>, superseded: Option<&Stamp>, tombstone: Option<&Stamp>) -> Stamp {
    match winner {
        // Equal copies get one version, so that the same spec still wins if any one of them is deleted.
        Some(winner) if winner.hash == own.hash && (winner.version > own.version || superseded.is_some()) => {
            // A restore can make a spec win that was superseded here. This copy's version must then exceed its
            // tombstone, but only just, so that it loses again if the former winner returns.
            let lost = superseded.into_iter().chain(tombstone).map(|stamp| stamp.version.saturating_add(1));
            let version = lost.fold(winner.version, i64::max);
            Stamp { hash: winner.hash.clone(), version, lost_to: None, schema: own.schema }
        }
        _ => superseded.or(tombstone).unwrap_or(own).clone(),
    }
}

/// Returns the copy of another site that the engine has. It is used while that site's report is missing or incomplete.
fn saved_copy(key: &ObjectKey, engine: &Engine) -> Option<(SiteName, SiteCopy)> {
    let object = engine.guard().existing_object(key)?;
    let (site, stamp) = (object.site()?.clone(), object.stamp()?.clone());
    let content = Content { key: key.clone(), object: object.clone(), rules: rules_in(engine, key) };
    Some((site, SiteCopy { content: content.normalized(), stamp }))
}

/// Estimates the version of a change that no server has observed. The current time would let an old spec win. If
/// `yields` is set, a copy without a stamp gets a version that loses to the existing copies.
fn estimate_version(local: &Object, earlier: Option<&SiteCopy>, yields: bool, now: Timestamp) -> i64 {
    let edited = local.sharing.as_ref().and_then(|sharing| sharing.edited);
    match earlier.map(|copy| &copy.stamp).into_iter().chain(local.stamp()).map(Stamp::next_version).max() {
        Some(next) => edited.map_or(next, |edited| edited.0.max(next)),
        // The time is negated, so that of two such copies the one whose site was linked first wins.
        None if yields => -now.0,
        None => local.created.map_or(0, |created| created.0),
    }
}

/// If the winning copy was stamped by a release that did not know the [`AddedFields`], returns the values to add to it
/// and the site that they come from.
fn missing_fields<'a>(
    (site, winner): (&SiteName, &SiteCopy),
    copies: &'a Copies,
    links: &LinkState,
) -> Option<MissingFields<'a>> {
    if *site == links.name && links.precedence.is_preferred(site, winner) {
        return None;
    }
    let (source, copy) = newest_with_fields(copies, winner)?;
    let fields = AddedFields::of(&copy.content.object.resource)?;
    Some(MissingFields { source, fields })
}

/// Builds the object for the engine from the `copy` of `site`, with any fields that it lacks. If the local copy (`own`)
/// has the same spec, the object is attributed to another site only if that site supplies such fields.
fn applied_content(
    site: &SiteName,
    copy: &SiteCopy,
    own: Option<&SiteCopy>,
    missing: Option<&MissingFields<'_>>,
    local: Option<Content>,
) -> Content {
    let is_own = own.is_some_and(|own| own.stamp.hash == copy.stamp.hash);
    match missing {
        Some(MissingFields { source, fields, .. }) => {
            let site = if is_own { *source } else { site };
            effective_content(&fields.add_to(copy), Some(site), local)
        }
        None if is_own => effective_content(copy, None, local),
        None => effective_content(copy, Some(site), local),
    }
}

/// Returns [`Decision::failovers`], given the content that applies here. A server that follows the newest copy counts
/// as having it, because that copy is in the same report as any pin that its site has made or ended since.
fn foreign_failovers(effective: &Content, copies: &Copies, links: &LinkState) -> SortedMap<SiteName, FailoverPolicy> {
    let mut failovers = SortedMap::new();
    let Resource::TrafficPolicy(own) = &effective.object.resource else { return failovers };
    for site in links.precedence.read.iter().chain(links.unread.iter().flatten()) {
        if let Some((_, copy)) = links.precedence.winner_at(site, copies)
            && let Resource::TrafficPolicy(theirs) = &copy.content.object.resource
            && (theirs.failover.tiers != own.failover.tiers || theirs.failover.failback != own.failover.failback)
        {
            failovers.insert(site.clone(), theirs.failover.clone());
        }
    }
    failovers
}

/// Builds the object for the engine: the winner's spec with the UID and generation of the local copy, which receives
/// the status. `site` is `None` if the local copy has the winning spec.
fn effective_content(winner: &SiteCopy, site: Option<&SiteName>, local: Option<Content>) -> Content {
    let mut object = winner.content.object.spec();
    let mut rules = winner.content.rules.clone();
    if let Some(local) = &local {
        if site.is_none() && local.is_valid() == winner.content.is_valid() {
            return local.clone();
        }
        object.uid.clone_from(&local.object.uid);
        object.object_generation = local.object.object_generation;
        if let (Resource::Domain(domain), Resource::Domain(written)) = (&mut object.resource, &local.object.resource) {
            let is_refused = winner.content.is_valid() && OwnerName::parse_host(&written.domain, false).is_err();
            domain.refused = is_refused.then(|| written.domain.clone());
            domain.release.clone_from(&written.release);
        }
        if let Some(invalid) = local.rules.as_ref().and_then(|rules| rules.invalid.clone()) {
            let rules = Arc::make_mut(rules.get_or_insert_default());
            rules.invalid = Some(invalid);
            rules.is_previous = true;
        }
    }
    let stamp = Some(Stamp { lost_to: None, ..winner.stamp.clone() });
    let sharing = Sharing { stamp, edited: None, site: site.cloned(), displaced: local };
    object.sharing = Some(sharing.into());
    Content { key: winner.content.key.clone(), object: object.into(), rules }
}

/// Returns the key of the rules of a Domain; `None` for other kinds.
pub(super) fn rules_key(key: &ObjectKey) -> Option<ObjectKey> {
    (key.kind == ResourceKind::Domain).then(|| ObjectKey { kind: ResourceKind::DomainRules, ..key.clone() })
}

pub(super) fn rules_of(object: &Object) -> Option<Arc<DomainRules>> {
    if let Resource::DomainRules(rules) = &object.resource { Some(rules.clone()) } else { None }
}

fn rules_in(engine: &Engine, key: &ObjectKey) -> Option<Arc<DomainRules>> {
    rules_of(engine.guard().existing_object(&rules_key(key)?)?)
}
