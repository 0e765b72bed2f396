//! Everything that is known about one configuration object, and what follows from it.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_engine::Engine;
use mcdns_model::{
    DomainRules, Object, ObjectKey, Resource, ResourceKind, Timestamp,
    site::{
        SiteName,
        config::{Content, Departure, ObjectStatement, Sharing, SiteCopy, Stamp},
    },
};

use super::{
    Context,
    rule::{self, Conflict, Copies, Tombstones},
};

/// The inputs for one object, and this site's statement about it.
#[derive(Debug, Default)]
pub(super) struct Entry {
    /// The copy in this host, or in a file.
    pub(super) local: Option<Arc<Object>>,
    /// The rules of a local Domain.
    pub(super) rules: Option<Arc<DomainRules>>,
    /// What the reports say, including that of this site.
    pub(super) reported: BTreeMap<SiteName, Arc<ObjectStatement>>,
    pub(super) statement: Arc<ObjectStatement>,
    /// An annotation that fits the spec only because an edit has undone an earlier one.
    outdated: Option<Stamp>,
    is_loaded: bool,
}

/// How the local copy has changed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum LocalChange {
    /// Not at all, or at an unknown time.
    #[default]
    Undated,
    /// It was created or edited just now.
    Edited,
    /// It was edited just now, and has kept its annotation.
    EditedInPlace,
    /// It comes from a backup.
    Restored,
}

/// What follows from an [`Entry`].
pub(super) struct Decision {
    pub(super) in_force: Option<Content>,
    pub(super) conflicts: Vec<Conflict>,
    /// The annotation that the local copy lacks.
    pub(super) due: Option<Stamp>,
}

impl Entry {
    /// Starts from the local copy that the engine has, as after a restart or a new link.
    pub(super) fn load(&mut self, key: &ObjectKey, engine: &Engine) {
        if std::mem::replace(&mut self.is_loaded, true) {
            return;
        }
        let object = engine.existing_object(key);
        (self.local, self.rules) = match object.and_then(|object| object.sharing.as_deref()) {
            Some(Sharing { displaced: Some(local), .. }) => (Some(local.object.clone()), local.rules.clone()),
            Some(Sharing { site: Some(_), .. }) => (None, None),
            _ => (object.cloned(), rules_in(engine, key)),
        };
    }

    /// Replaces the local copy.
    pub(super) fn observe(&mut self, object: Option<Arc<Object>>, is_restored: bool) -> LocalChange {
        // A source may repeat an object that it has recovered from the state directory.
        let object = object.filter(|object| !object.is_remote()).map(|object| {
            let displaced = object.sharing.as_ref().and_then(|sharing| sharing.displaced.as_ref());
            displaced.map_or(&object, |local| &local.object).clone()
        });
        let before = std::mem::replace(&mut self.local, object);
        let Some(after) = &mut self.local else { return LocalChange::Undated };
        match before {
            Some(before) if before.origin.is_some() || after.origin.is_some() => LocalChange::Undated,
            // The webhook reports what it has written, without metadata.
            Some(before) if after.uid.is_none() => {
                *after = before.with_resource(after.resource.clone()).into();
                LocalChange::EditedInPlace
            }
            Some(before) if before.uid == after.uid => {
                // The API server starts no new generation for an annotation.
                let has_new_views = after.object_generation == before.object_generation && after.views != before.views;
                if after.object_generation <= before.object_generation && !has_new_views {
                    LocalChange::Undated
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

    /// Chooses the copy in force, and updates [`Entry::statement`].
    pub(super) fn decide(
        &mut self,
        key: &ObjectKey,
        mut change: LocalChange,
        context: &Context,
        engine: &Engine,
        now: Timestamp,
    ) -> Decision {
        let (links, current) = (&context.links, engine.existing_object(key));
        let local = self.local.clone().map(|object| Content { key: key.clone(), object, rules: self.rules.clone() });
        // Only the leader remembers tombstones, because those of a follower would never reach a report.
        let statements = context.leads.then_some(&self.statement).into_iter().chain(self.reported.values());
        let mut defeats = rule::tombstones(statements);
        if local.as_ref().is_some_and(|local| local.object.origin.is_some()) {
            rule::apply_defeats(&mut rule::stated_copies(&self.reported), &mut defeats);
            self.statement = if links.shares { ObjectStatement { copy: None, defeats }.into() } else { Arc::default() };
            return Decision { in_force: local, conflicts: Vec::new(), due: None };
        }
        let mut copies = if links.shares { rule::stated_copies(&self.reported) } else { Copies::new() };
        let reported = copies.remove(&links.name).filter(|copy| self.is_local(&copy.content.object));
        if let Some((site, saved)) = saved_copy(key, engine).filter(|(site, _)| links.is_unread(site)) {
            copies.entry(site).or_insert(saved);
        }
        let aged = current.filter(|one| self.is_local(one) || one.is_remote() && local.is_some());
        let objects = copies.values().chain(&reported).map(|copy| &copy.content.object);
        let created = objects.chain(&self.local).chain(aged).filter_map(|object| object.created).min();

        let mut is_provisional = false;
        let own = local.as_ref().map(|local| {
            if change == LocalChange::Undated && engine.is_restored(key, &local.object) {
                change = LocalChange::Restored;
            }
            let content = self.spec_of(local, reported.as_ref()).created_at(created);
            let hash = content.hash();
            let previous = self.previous().map(|copy| copy.stamp.clone());
            let is_new = previous.as_ref().is_none_or(|stamp| stamp.hash != hash);
            let is_edit =
                is_new && context.is_synced && matches!(change, LocalChange::Edited | LocalChange::EditedInPlace);
            let earlier =
                reported.as_ref().filter(|copy| copy.content.object.object_generation < local.object.object_generation);
            if is_new {
                let is_outdated = |stamp: &&Stamp| {
                    if is_edit {
                        change == LocalChange::EditedInPlace
                    } else {
                        earlier.is_some_and(|copy| copy.stamp.version > stamp.version)
                    }
                };
                self.outdated = local.object.stamp().filter(is_outdated).cloned();
            }
            let stored = self.stored_stamp(&content, &hash, reported.as_ref());
            is_provisional = stored.is_none();
            let stamp = stored.or_else(|| previous.clone().filter(|stamp| stamp.hash == hash)).unwrap_or_else(|| {
                let version = if is_edit {
                    let seen = copies.values().map(|copy| &copy.stamp).chain(&previous).chain(local.object.stamp());
                    seen.chain(defeats.values()).map(Stamp::next_version).fold(now.0, i64::max)
                } else {
                    let yields = if context.has_reported { change == LocalChange::Restored } else { links.has_joined };
                    estimate_version(&local.object, earlier, yields, now)
                };
                Stamp { hash, version, lost_to: None }
            });
            SiteCopy { content, stamp }
        });
        copies.extend(own.clone().map(|copy| (links.name.clone(), copy)));

        self.note_departure(context, &mut defeats);
        rule::apply_defeats(&mut copies, &mut defeats);
        let marked = copies.get(&links.name).map(|copy| &copy.stamp).filter(|stamp| stamp.lost_to.is_some());
        let winner = rule::winner(&copies);
        // A loss is final, so it must not rest on a version that a new leader would not know.
        if let Some(winner) = winner.filter(|(site, _)| !is_provisional || **site != links.name) {
            rule::add_defeats(&copies, winner, &mut defeats);
        }

        let is_own = |copy: &SiteCopy| own.as_ref().is_some_and(|own| own.stamp.hash == copy.stamp.hash);
        let wanted = own.as_ref().filter(|_| links.shares).map(|own| match winner {
            // Equal copies get one version, so that any of them can be deleted.
            Some((_, winner)) if is_own(winner) && (winner.stamp.version > own.stamp.version || marked.is_some()) => {
                // A restore can put a spec back in force that has lost here. No tombstone may then cover this copy,
                // but it must lose again if the winner returns.
                let lost =
                    marked.into_iter().chain(defeats.get(&links.name)).map(|stamp| stamp.version.saturating_add(1));
                Stamp { version: lost.fold(winner.stamp.version, i64::max), lost_to: None, ..winner.stamp.clone() }
            }
            _ => marked.or(defeats.get(&links.name)).unwrap_or(&own.stamp).clone(),
        });
        let due = wanted.filter(|wanted| self.local.as_ref().and_then(|one| one.stamp()) != Some(wanted));
        let copies = rule::presume_undone(copies, &links.read);
        let in_force = rule::winner(&copies)
            .map(|(site, copy)| in_force(copy, (!is_own(copy)).then_some(site), local).created_at(created));
        self.statement = if links.shares { ObjectStatement { copy: own, defeats }.into() } else { Arc::default() };
        Decision { in_force, conflicts: rule::conflicts(&copies), due }
    }

    /// Says in the tombstones why this site no longer has the copy that others have lost to.
    fn note_departure(&self, Context { links, is_synced, leads, forgotten, .. }: &Context, defeats: &mut Tombstones) {
        let had_copy =
            self.reported.get(&links.name).into_iter().chain([&self.statement]).any(|one| one.copy.is_some());
        let winners = defeats.values_mut().filter_map(|stamp| stamp.lost_to.as_mut());
        for winner in winners.filter(|winner| winner.site == links.name && self.local.is_none()) {
            if forgotten.contains(&winner.version) {
                winner.gone = Some(Departure::Undone);
            } else if had_copy {
                winner.gone.get_or_insert(Departure::Deleted);
            } else if *is_synced && *leads {
                winner.gone.get_or_insert(Departure::Undone);
            }
        }
    }

    fn is_local(&self, object: &Object) -> bool {
        self.local.as_ref().is_some_and(|local| local.uid == object.uid)
    }

    /// The local copy as of the last decision, unless it was recreated since.
    fn previous(&self) -> Option<&SiteCopy> {
        self.statement.copy.as_ref().filter(|copy| self.is_local(&copy.content.object))
    }

    /// Returns the spec that the local copy stands for. An invalid Domain keeps its last valid one.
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
        stamps.max_by_key(|stamp| (stamp.version, stamp.lost_to.is_some())).cloned()
    }
}

/// Returns the copy of another site that is in force. It stands in for an unread report.
fn saved_copy(key: &ObjectKey, engine: &Engine) -> Option<(SiteName, SiteCopy)> {
    let object = engine.existing_object(key)?;
    let (site, stamp) = (object.site()?.clone(), object.stamp()?.clone());
    let content = Content { key: key.clone(), object: object.clone(), rules: rules_in(engine, key) };
    Some((site, SiteCopy { content: content.normalized(), stamp }))
}

/// Dates a change that no server has seen happen. Taking the current time would let an old spec win.
fn estimate_version(local: &Object, earlier: Option<&SiteCopy>, yields: bool, now: Timestamp) -> i64 {
    let edited = local.sharing.as_ref().and_then(|sharing| sharing.edited);
    match earlier.map(|copy| &copy.stamp).into_iter().chain(local.stamp()).map(Stamp::next_version).max() {
        Some(next) => edited.map_or(next, |edited| edited.0.max(next)),
        // The copy of a site that joins later yields to this one in turn.
        None if yields => -now.0,
        None => local.created.map_or(0, |created| created.0),
    }
}

/// Returns the winning spec as the engine gets it: with the identity of the local copy, which carries its status.
fn in_force(winner: &SiteCopy, site: Option<&SiteName>, local: Option<Content>) -> Content {
    let (mut object, mut rules) = (winner.content.object.spec(), winner.content.rules.clone());
    if let Some(local) = &local {
        if site.is_none() && local.is_valid() == winner.content.is_valid() {
            return local.clone();
        }
        (object.uid, object.object_generation) = (local.object.uid.clone(), local.object.object_generation);
        if let (Resource::Domain(domain), Resource::Domain(written)) = (&mut object.resource, &local.object.resource) {
            let is_refused = winner.content.is_valid() && OwnerName::parse_host(&written.domain, false).is_err();
            domain.refused = is_refused.then(|| written.domain.clone());
            domain.release.clone_from(&written.release);
        }
        if let Some(invalid) = local.rules.as_ref().and_then(|rules| rules.invalid.clone()) {
            let rules = Arc::make_mut(rules.get_or_insert_default());
            (rules.invalid, rules.is_previous) = (Some(invalid), true);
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
    rules_of(engine.existing_object(&rules_key(key)?)?)
}
