//! Configuration that linked servers share: Domains, policies, Drains, record objects and DNSEndpoints.
//!
//! ```text
//!   the host's copy ──┐              ┌─► the copy in force ─► deletion guard ─► engine
//!   the reports ──────┴─► one entry ─┼─► this site's statement ─► its report
//!                         per object └─► a stamp ─► annotation of the host's copy
//! ```
//!
//! An edit gets its version and takes effect at once. The report and the annotation then make that version durable.
//! A site without links has entries only for copies that have lost.

mod entry;
mod rule;
mod status;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    ops::Range,
    sync::Arc,
};

use mcdns_engine::{Engine, Update};
use mcdns_model::{
    Object, ObjectKey, Observation, Resource, ResourceKind, Timestamp,
    check::{Diagnostic, Reason, Severity},
    site::{
        SiteName,
        config::{Content, Key, ObjectStatement, Stamp, Statement},
    },
};

use self::entry::{Decision, Entry, LocalChange, rules_key, rules_of};
pub use self::{
    rule::{Conflict, sole_copies, sole_tombstones},
    status::ReportedStatus,
};
use crate::Roster;

/// The copies of all configuration objects at all servers.
#[derive(Debug, Default)]
pub struct SharedConfig {
    context: Context,
    entries: BTreeMap<ObjectKey, Entry>,
    /// The entries to decide again.
    dirty: BTreeMap<ObjectKey, LocalChange>,
    changed: BTreeSet<Key>,
    conflicts: BTreeMap<ObjectKey, Vec<Conflict>>,
    due: BTreeMap<ObjectKey, Stamp>,
    releases: BTreeSet<String>,
    /// Releases that the engine has not got yet.
    new_releases: BTreeSet<String>,
    awaits_host: bool,
}

/// What a decision depends on beside the copies.
#[derive(Debug, Default)]
struct Context {
    links: LinkState,
    /// The host has been listed, so a change that arrives has just happened.
    is_synced: bool,
    leads: bool,
    /// This site has reported its copies since it was linked.
    has_reported: bool,
    /// The versions between a backup and its restore, if this process has seen the host go back.
    forgotten: Range<i64>,
}

/// The part of the [`Roster`] that matters here.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct LinkState {
    name: SiteName,
    /// This site is a linked server.
    shares: bool,
    has_joined: bool,
    /// The servers whose statements may be incomplete; `None` until the links are known.
    unread: Option<BTreeSet<SiteName>>,
    /// The other servers, whose reports are complete.
    read: BTreeSet<SiteName>,
}

impl LinkState {
    fn of(roster: &Roster) -> Self {
        let (read, unread): (Vec<_>, _) =
            roster.servers().partition(|(_, peer)| peer.header().is_some_and(|header| header.is_complete));
        let [read, unread] = [read, unread].map(|servers| servers.into_iter().map(|(name, _)| name.clone()).collect());
        Self {
            name: roster.name().clone(),
            shares: roster.is_server(),
            has_joined: roster.has_joined(),
            unread: roster.is_known().then_some(unread),
            read,
        }
    }

    fn is_unread(&self, site: &SiteName) -> bool {
        self.unread.as_ref().is_none_or(|unread| unread.contains(site))
    }
}

impl SharedConfig {
    /// Withholds the objects of other sites until those of the host arrive. A server without saved state would
    /// otherwise answer without the host's policies.
    pub fn await_host(&mut self) {
        self.awaits_host = true;
    }

    /// Notes whether the host has been listed, and whether this replica leads.
    pub fn set_progress(&mut self, is_synced: bool, leads: bool) {
        if (self.context.is_synced, self.context.leads) != (is_synced, leads) {
            self.review_conflicts();
        }
        (self.context.is_synced, self.context.leads) = (is_synced, leads);
        self.awaits_host &= !is_synced;
    }

    /// Notes that the host has lost the changes of this period.
    pub(crate) fn note_rollback(&mut self, period: &Range<Timestamp>) {
        self.context.forgotten = period.start.0.saturating_add(1)..period.end.0;
        self.review_conflicts();
    }

    fn review_conflicts(&mut self) {
        self.dirty.extend(self.conflicts.keys().map(|key| (key.clone(), LocalChange::Undated)));
    }

    /// Whether [`SharedConfig::resolve`] has objects to decide.
    pub fn is_due(&self) -> bool {
        !self.awaits_host && !self.dirty.is_empty()
    }

    /// Replaces the local copies among these observations with the copies in force.
    pub fn observe(&mut self, roster: &Roster, engine: &Engine, local: &mut Vec<Observation>, now: Timestamp) {
        let namespace = &engine.options().system_namespace;
        if local.iter().any(|one| one.key.kind == ResourceKind::Cluster || entry_key(&one.key, namespace).is_some()) {
            self.merge(LinkState::of(roster), engine, local, now);
        }
    }

    /// Notes a changed statement in the report of a server, which may be this site.
    pub fn receive(&mut self, site: &SiteName, key: &Key, statement: Option<&Statement>) {
        match (key, statement) {
            (Key::Releases, Some(Statement::Releases(checksums))) => self.new_releases.extend(checksums.clone()),
            (Key::Object(key), Some(Statement::Object(statement))) if is_about(statement, key) => {
                self.entries.entry(key.clone()).or_default().reported.insert(site.clone(), statement.clone());
                self.dirty.entry(key.clone()).or_default();
            }
            (Key::Object(key), None) => {
                let removed = self.entries.get_mut(key).and_then(|entry| entry.reported.remove(site));
                if removed.is_some() {
                    self.dirty.entry(key.clone()).or_default();
                }
            }
            // An unusable statement is no deletion.
            _ => {}
        }
    }

    /// Returns what has changed in force since the links or the reports have. An engine step must follow.
    pub fn resolve(&mut self, roster: &Roster, engine: &mut Engine, now: Timestamp) -> Vec<Observation> {
        self.resolve_with(LinkState::of(roster), engine, now)
    }

    /// Takes over what the deletion guard has decided: releases, and the original ages of restored objects.
    pub fn review(&mut self, engine: &Engine, update: &Update) {
        if self.context.links.shares && self.releases.len() != engine.released_checksums().len() {
            self.releases.clone_from(engine.released_checksums());
            self.changed.insert(Key::Releases);
        }
        for Observation { key, object } in &update.accepted {
            let copy = self.entries.get(key).and_then(|entry| entry.statement.copy.as_ref());
            if let Some((copy, object)) = copy.zip(object.as_ref())
                && object.created < copy.content.object.created
            {
                self.dirty.entry(key.clone()).or_default();
            }
        }
    }

    /// Takes the keys whose statement, conflicts or due stamp have changed.
    pub fn take_changed(&mut self) -> BTreeSet<Key> {
        take(&mut self.changed)
    }

    /// Returns the keys of this site's statements.
    pub fn keys(&self) -> impl Iterator<Item = Key> {
        let keys = self.entries.keys().cloned().map(Key::Object).chain([Key::Releases]);
        keys.filter(|key| self.statement(key).is_some())
    }

    /// Returns a statement of this site.
    pub fn statement(&self, key: &Key) -> Option<Statement> {
        match key {
            Key::Object(key) => {
                let statement = &self.entries.get(key)?.statement;
                (**statement != ObjectStatement::default()).then(|| Statement::Object(statement.clone()))
            }
            Key::Releases => (!self.releases.is_empty()).then(|| Statement::Releases(self.releases.clone())),
            Key::Serial(_) | Key::Verdicts(_) => None,
        }
    }

    /// Returns the copies at any site that are not in force.
    pub fn conflicts(&self) -> impl Iterator<Item = (&ObjectKey, &Conflict)> {
        self.conflicts.iter().flat_map(|(key, conflicts)| conflicts.iter().map(move |conflict| (key, conflict)))
    }

    /// Returns the copy in this host if it is not in force.
    pub fn superseded(&self, key: &ObjectKey) -> Option<(&Arc<Object>, &Conflict)> {
        let conflict = self.conflicts.get(key)?.iter().find(|one| one.site == self.context.links.name)?;
        Some((self.entries.get(key)?.local.as_ref()?, conflict))
    }

    /// Returns the spec of one of [`SharedConfig::conflicts`].
    pub(crate) fn spec_at(&self, key: &ObjectKey, site: &SiteName) -> Option<&Resource> {
        let entry = self.entries.get(key)?;
        if *site == self.context.links.name {
            return Some(&entry.local.as_ref()?.resource);
        }
        Some(&entry.reported.get(site)?.copy.as_ref()?.content.object.resource)
    }

    /// Returns one warning for each conflict.
    pub fn findings(&self) -> Vec<Diagnostic> {
        let findings = self.conflicts().map(|(key, conflict)| {
            let finding = Diagnostic::new(Reason::CopySuperseded, conflict.to_string()).with_subject(key);
            finding.with_severity(Severity::Warning).help(conflict.remedy())
        });
        findings.collect()
    }

    /// Returns the annotations that the leader must write, each with the UID of its object.
    pub fn due_stamps(&self) -> impl Iterator<Item = (&ObjectKey, &Arc<str>, &Stamp)> {
        self.due.keys().filter_map(|key| self.due_stamp(key).map(|(uid, stamp)| (key, uid, stamp)))
    }

    /// Returns one of [`SharedConfig::due_stamps`].
    pub fn due_stamp(&self, key: &ObjectKey) -> Option<(&Arc<str>, &Stamp)> {
        Some((self.entries.get(key)?.local.as_ref()?.uid.as_ref()?, self.due.get(key)?))
    }

    /// Returns the name, the site, the UID and the version of every copy of every Drain.
    pub fn drain_copies<'a>(&'a self, own: &'a SiteName) -> impl Iterator<Item = (Arc<str>, SiteName, Arc<str>, i64)> {
        let entries = self.entries.range(ObjectKey::host(ResourceKind::Drain, "", "")..);
        entries.take_while(|(key, _)| key.kind == ResourceKind::Drain).flat_map(move |(key, entry)| {
            let others = entry.reported.iter().filter(move |(site, _)| *site != own);
            others.chain([(own, &entry.statement)]).filter_map(move |(site, statement)| {
                let copy = statement.copy.as_ref()?;
                Some((key.name.clone(), site.clone(), copy.content.object.uid.clone()?, copy.stamp.version))
            })
        })
    }

    fn resolve_with(&mut self, links: LinkState, engine: &mut Engine, now: Timestamp) -> Vec<Observation> {
        engine.adopt_releases(take(&mut self.new_releases));
        let mut observations = Vec::new();
        self.merge(links, engine, &mut observations, now);
        observations
    }

    fn merge(&mut self, links: LinkState, engine: &Engine, observations: &mut Vec<Observation>, now: Timestamp) {
        self.set_links(links, engine);
        let is_of_host = |one: &Observation| one.object.as_ref().is_some_and(|object| object.origin.is_none());
        self.awaits_host = self.awaits_host && !observations.iter().any(is_of_host);
        if self.awaits_host {
            return;
        }
        let observed = self.take_local(engine, observations);
        let Context { links, has_reported, .. } = &mut self.context;
        let mut own = self.dirty.keys().filter_map(|key| self.entries.get(key)?.reported.get(&links.name));
        *has_reported = links.shares && (*has_reported || own.next().is_some());
        for (key, change) in take(&mut self.dirty) {
            let in_force = self.decide(&key, change, engine, now);
            let rules = in_force.as_ref().and_then(|Content { object, rules, .. }| {
                let rules = Object::new(Resource::DomainRules(rules.clone()?));
                Some(Arc::new(Object { uid: object.uid.clone(), origin: object.origin.clone(), ..rules }))
            });
            let rules = rules_key(&key).map(|key| Observation { key, object: rules });
            let both = [Observation { key, object: in_force.map(|content| content.object) }].into_iter().chain(rules);
            observations.extend(
                both.filter(|one| {
                    observed.contains(&one.key) || engine.existing_object(&one.key) != one.object.as_ref()
                }),
            );
        }
    }

    fn set_links(&mut self, links: LinkState, engine: &Engine) {
        if links == self.context.links {
            return;
        }
        let objects = engine.shared_objects().filter(|(_, object)| links.shares || needs_entry(object));
        let keys = objects.map(|(key, _)| key).chain(self.entries.keys().cloned());
        self.dirty.extend(keys.map(|key| (key, LocalChange::Undated)));
        self.context.links = links;
    }

    /// Moves the observations that need a decision into their entries, and returns their keys.
    fn take_local(&mut self, engine: &Engine, observations: &mut Vec<Observation>) -> BTreeSet<ObjectKey> {
        let namespace = &engine.options().system_namespace;
        for Observation { key, object } in &*observations {
            let Some(key) = entry_key(key, namespace) else { continue };
            if self.context.links.shares
                || self.entries.contains_key(&key)
                || object.iter().chain(engine.existing_object(&key)).any(|object| needs_entry(object))
            {
                self.dirty.entry(key).or_default();
            }
        }
        let restored = observations.iter().filter_map(Observation::restored);
        let restored: BTreeSet<_> = restored.map(|one| one.key.clone()).collect();
        let mut observed = BTreeSet::new();
        observations.retain_mut(|one| {
            let Some(key) = entry_key(&one.key, namespace) else { return true };
            let Some(change) = self.dirty.get_mut(&key) else { return true };
            let entry = self.entries.entry(key.clone()).or_default();
            entry.load(&key, engine);
            if one.key == key {
                *change = entry.observe(one.object.take(), restored.contains(&key));
            } else {
                entry.rules = one.object.as_deref().and_then(rules_of);
            }
            observed.insert(one.key.clone());
            false
        });
        observed
    }

    /// Decides one entry, and returns the copy in force.
    fn decide(&mut self, key: &ObjectKey, change: LocalChange, engine: &Engine, now: Timestamp) -> Option<Content> {
        let entry = self.entries.entry(key.clone()).or_default();
        entry.load(key, engine);
        let before = entry.statement.clone();
        let Decision { in_force, conflicts, due } = entry.decide(key, change, &self.context, engine, now);
        let changes = [
            before != entry.statement,
            set(&mut self.conflicts, key, Some(conflicts).filter(|conflicts| !conflicts.is_empty())),
            set(&mut self.due, key, due),
        ];
        if changes.contains(&true) {
            self.changed.insert(Key::Object(key.clone()));
        }
        let is_needed = match &in_force {
            Some(content) => self.context.links.shares || needs_entry(&content.object),
            None => entry.local.is_some() || entry.rules.is_some() || !entry.statement.defeats.is_empty(),
        };
        if !is_needed && entry.reported.is_empty() {
            self.entries.remove(key);
        }
        in_force
    }
}

/// Returns the key of the shared object that a resource belongs to.
fn entry_key(key: &ObjectKey, system_namespace: &str) -> Option<ObjectKey> {
    if key.kind == ResourceKind::DomainRules {
        return entry_key(&ObjectKey { kind: ResourceKind::Domain, ..key.clone() }, system_namespace);
    }
    key.is_shared(system_namespace).then(|| key.clone())
}

/// Whether an object needs a decision even at a site without links.
fn needs_entry(object: &Object) -> bool {
    object.site().is_some() || object.stamp().is_some_and(|stamp| stamp.lost_to.is_some())
}

/// Whether a statement is about this key, and of a kind that servers exchange.
fn is_about(statement: &ObjectStatement, key: &ObjectKey) -> bool {
    let fits = |content: &Content| content.key == *key && content.object.resource.fits(key.kind);
    key.is_shared(&key.namespace) && statement.copy.as_ref().is_none_or(|copy| fits(&copy.content))
}

/// Sets or removes a value; true if that changes anything.
fn set<K: Ord + Clone, V: PartialEq>(map: &mut BTreeMap<K, V>, key: &K, value: Option<V>) -> bool {
    let is_changed = map.remove(key) != value;
    map.extend(value.map(|value| (key.clone(), value)));
    is_changed
}
