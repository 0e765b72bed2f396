//! Shares configuration between servers: Domains, policies, Drains, record objects and DNSEndpoints.
//!
//! Users may create the same object at several sites, and these *copies* may differ. This module decides which copy
//! applies, and gives it to the engine as an ordinary *observation*, that is, a changed or deleted object.
//!
//! Each server lists its copy of an object in a *statement*, one keyed item of the report that it sends to the other
//! sites. The copy has a *stamp*: a version that is comparable across sites, and the hash of the spec.
//!
//! ```text
//!   the host's copy ──┐                 ┌─► the winning copy ─► deletion guard ─► engine
//!   the reports ──────┴─► SharedObject ─┼─► this site's statement ─► its report
//!                                       └─► a version stamp ─► annotation of the host's copy
//! ```
//!
//! An edit gets its version and takes effect at once. The report and the annotation then store that version. A site
//! without links tracks only Drains that were superseded while it was linked.

mod added_fields;
mod conflict;
mod edits;
mod object;
mod precedence;
mod status;
#[cfg(test)]
mod tests;
mod tombstones;

use std::{collections::BTreeSet, mem::take, sync::Arc};

use mcdns_engine::{Engine, ForeignFailovers, PeerInputs, Update};
use mcdns_model::{
    Object, ObjectKey, Observation, Resource, ResourceKind, Timestamp,
    check::Finding,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    site::{
        CopyMode, SiteName,
        config::{Content, Key, ObjectStatement, Stamp, Statement},
    },
};

pub use self::{
    conflict::Conflict,
    edits::TrafficEdits,
    precedence::{sole_copies, sole_tombstones},
    status::ReportedStatus,
};
use self::{
    conflict::Fallback,
    object::{Decision, LocalChange, SharedObject, rules_key, rules_of},
    precedence::Precedence,
};
use crate::Roster;

/// The copies of all configuration objects at all servers.
#[derive(Debug, Default)]
pub struct SharedConfig {
    context: SiteContext,
    objects: SortedMap<ObjectKey, SharedObject>,
    /// The objects whose winner must be selected again.
    dirty: SortedMap<ObjectKey, LocalChange>,
    changed: SortedSet<Key>,
    conflicts: SortedMap<ObjectKey, Vec<Conflict>>,
    fallbacks: SortedMap<ObjectKey, Fallback>,
    failovers: ForeignFailovers,
    /// `failovers` has changed since the engine last received it.
    has_new_failovers: bool,
    /// No finding in `fallbacks` ends before this time.
    next_expiry: Option<Timestamp>,
    /// The stamp annotations that the leader must write.
    due: SortedMap<ObjectKey, Stamp>,
    /// The checksums of released holds, for this site's report.
    releases: BTreeSet<String>,
    /// Released holds from reports that the engine has not received yet.
    new_releases: BTreeSet<String>,
    /// See [`SharedConfig::await_host`].
    awaits_host: bool,
}

/// The state of this site that affects the selection of a copy.
#[derive(Debug, Default)]
struct SiteContext {
    links: LinkState,
    /// The initial sync of the host is complete, so any change that arrives has just happened.
    is_synced: bool,
    leads: bool,
    /// This site has reported its copies since it was linked.
    has_reported: bool,
}

/// The part of the [`Roster`], the list of linked sites, that affects configuration. When it changes, all objects are
/// merged again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct LinkState {
    name: SiteName,
    /// This site is a linked server.
    is_server: bool,
    has_joined: bool,
    /// The servers whose statements may be incomplete; `None` until the links are known.
    unread: Option<BTreeSet<SiteName>>,
    precedence: Precedence,
}

impl LinkState {
    fn of(roster: &Roster) -> Self {
        let mut precedence = Precedence::of(roster.servers().filter_map(|(name, peer)| Some((name, peer.header()?))));
        // Commands and host-only servers learn the setting `site.copies` from the site's report.
        if roster.options().copies == CopyMode::Own || roster.own_header().is_some_and(|own| own.prefers_own_copies) {
            precedence.prefer_own.insert(roster.name().clone());
        }
        let servers = roster.servers().map(|(name, _)| name);
        let unread = servers.filter(|name| !precedence.read.contains(*name)).cloned().collect_btree();
        Self {
            name: roster.name().clone(),
            is_server: roster.is_server(),
            has_joined: roster.has_joined(),
            unread: roster.is_known().then_some(unread),
            precedence,
        }
    }

    fn has_server(&self, site: &SiteName) -> bool {
        *site == self.name || self.precedence.read.contains(site) || self.is_unread(site)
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

    /// Records whether the initial sync of the host is complete, and whether this replica is the leader.
    pub fn set_progress(&mut self, is_synced: bool, leads: bool) {
        if (self.context.is_synced, self.context.leads) != (is_synced, leads) {
            self.dirty.extend(self.conflicts.keys().map(|key| (key.clone(), LocalChange::Unobserved)));
        }
        self.context.is_synced = is_synced;
        self.context.leads = leads;
        self.awaits_host &= !is_synced;
    }

    /// The next time at which a finding about a deleted winning copy may end.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.next_expiry
    }

    /// Ends old findings about fallbacks, in which a different copy took effect because the winner was deleted.
    pub(crate) fn expire_fallbacks(&mut self, now: Timestamp) {
        if self.next_expiry.is_some_and(|expiry| expiry <= now) {
            let expired = self.fallbacks.remove_if(|_, fallback| fallback.until <= now);
            self.changed.extend(expired.map(|(key, _)| Key::Object(key)));
            self.next_expiry = self.fallbacks.values().map(|fallback| fallback.until).min();
        }
    }

    /// Whether [`SharedConfig::resolve`] has objects to merge, or a result for the engine.
    pub(crate) fn is_due(&self) -> bool {
        !self.awaits_host && (!self.dirty.is_empty() || self.has_new_failovers)
    }

    /// Replaces the local copies among these observations with the winning copies.
    pub fn observe(&mut self, roster: &Roster, engine: &Engine, local: &mut Vec<Observation>, now: Timestamp) {
        let namespace = &engine.facts().options().system_namespace;
        if local.iter().any(|observation| {
            observation.key.kind == ResourceKind::Cluster || shared_key(&observation.key, namespace).is_some()
        }) {
            self.merge(LinkState::of(roster), engine, local, now);
        }
    }

    /// Records a changed statement in the report of a server, which may be this site.
    pub fn receive(&mut self, site: &SiteName, key: &Key, statement: Option<&Statement>) {
        match (key, statement) {
            (Key::Releases, Some(Statement::Releases(checksums))) => self.new_releases.extend(checksums.clone()),
            (Key::Object(key), Some(Statement::Object(statement))) if matches_key(statement, key) => {
                self.objects.entry(key.clone()).or_default().reported.insert(site.clone(), statement.clone());
                self.dirty.entry(key.clone()).or_default();
            }
            (Key::Object(key), None) => {
                let removed = self.objects.get_mut(key).and_then(|shared| shared.reported.remove(site));
                if removed.is_some() {
                    self.dirty.entry(key.clone()).or_default();
                }
            }
            // An invalid statement must not count as a deletion, so the previous one stays.
            _ => {}
        }
    }

    /// Returns the objects whose winning copy has changed with the links or reports. Adds to `changes` the newly released
    /// holds, and how the policies differ at other servers.
    pub(crate) fn resolve(
        &mut self,
        roster: &Roster,
        engine: &Engine,
        now: Timestamp,
        changes: &mut PeerInputs,
    ) -> Vec<Observation> {
        self.resolve_with(LinkState::of(roster), engine, now, changes)
    }

    /// Records the results of the deletion guard: released holds, and the original creation times of restored objects.
    pub fn review(&mut self, engine: &Engine, update: &Update) {
        if self.context.links.is_server && self.releases.len() != engine.guard().released_checksums().len() {
            self.releases.clone_from(engine.guard().released_checksums());
            self.changed.insert(Key::Releases);
        }
        for Observation { key, object } in &update.accepted {
            let copy = self.objects.get(key).and_then(|shared| shared.statement.copy.as_ref());
            if let Some((copy, object)) = copy.zip(object.as_ref())
                && object.created < copy.content.object.created
            {
                self.dirty.entry(key.clone()).or_default();
            }
        }
    }

    /// Returns the keys whose statement, conflicts or pending stamp have changed since the last call.
    pub fn take_changed(&mut self) -> SortedSet<Key> {
        take(&mut self.changed)
    }

    /// Returns the keys of this site's statements.
    pub fn keys(&self) -> impl Iterator<Item = Key> {
        let keys = self.objects.keys().cloned().map(Key::Object).chain([Key::Releases]);
        keys.filter(|key| self.statement(key).is_some())
    }

    /// Returns a statement of this site.
    pub fn statement(&self, key: &Key) -> Option<Statement> {
        match key {
            Key::Object(key) => {
                let statement = &self.objects.get(key)?.statement;
                (**statement != ObjectStatement::default()).then(|| Statement::Object(statement.clone()))
            }
            Key::Releases => (!self.releases.is_empty()).then(|| Statement::Releases(self.releases.clone())),
            Key::Serial(_) | Key::Verdicts(_) => None,
        }
    }

    /// Returns the copies at all sites that differ from the newest.
    pub fn conflicts(&self) -> impl Iterator<Item = (&ObjectKey, &Conflict)> {
        self.conflicts.iter().flat_map(|(key, conflicts)| conflicts.iter().map(move |conflict| (key, conflict)))
    }

    /// Returns the copy in this host if it is superseded.
    pub fn superseded(&self, key: &ObjectKey) -> Option<(&Arc<Object>, &Conflict)> {
        let conflict = self.conflicts.get(key)?.iter().find(|conflict| conflict.site == self.context.links.name)?;
        conflict.is_superseded().then_some((self.objects.get(key)?.local.as_ref()?, conflict))
    }

    /// Returns the spec of an object's copy at one site.
    pub(crate) fn spec_at(&self, key: &ObjectKey, site: &SiteName) -> Option<&Resource> {
        let shared = self.objects.get(key)?;
        if *site == self.context.links.name {
            return Some(&shared.local.as_ref()?.resource);
        }
        Some(&shared.reported.get(site)?.copy.as_ref()?.content.object.resource)
    }

    /// Returns one warning for each conflict and each recent fallback.
    pub fn findings(&self) -> Vec<Finding> {
        let conflicts = self.conflicts().map(|(key, conflict)| conflict.finding(key));
        conflicts.chain(self.fallbacks.iter().map(|(key, fallback)| fallback.finding(key))).collect()
    }

    /// Returns the annotations that the leader must write, each with the UID of its object.
    pub fn due_stamps(&self) -> impl Iterator<Item = (&ObjectKey, &Arc<str>, &Stamp)> {
        self.due.keys().filter_map(|key| self.due_stamp(key).map(|(uid, stamp)| (key, uid, stamp)))
    }

    /// Returns one of [`SharedConfig::due_stamps`].
    pub fn due_stamp(&self, key: &ObjectKey) -> Option<(&Arc<str>, &Stamp)> {
        Some((self.objects.get(key)?.local.as_ref()?.uid.as_ref()?, self.due.get(key)?))
    }

    /// Returns the name, the site, the UID and the version of every copy of every Drain.
    pub(crate) fn drain_copies<'a>(
        &'a self,
        own: &'a SiteName,
    ) -> impl Iterator<Item = (Arc<str>, SiteName, Arc<str>, i64)> {
        let objects = self.objects.range(ObjectKey::host(ResourceKind::Drain, "", "")..);
        objects.take_while(|(key, _)| key.kind == ResourceKind::Drain).flat_map(move |(key, shared)| {
            let others = shared.reported.iter().filter(move |(site, _)| *site != own);
            others.chain([(own, &shared.statement)]).filter_map(move |(site, statement)| {
                let copy = statement.copy.as_ref()?;
                Some((key.name.clone(), site.clone(), copy.content.object.uid.clone()?, copy.stamp.version))
            })
        })
    }

    fn resolve_with(
        &mut self,
        links: LinkState,
        engine: &Engine,
        now: Timestamp,
        changes: &mut PeerInputs,
    ) -> Vec<Observation> {
        changes.releases.append(&mut self.new_releases);
        let mut observations = Vec::new();
        self.merge(links, engine, &mut observations, now);
        if !self.awaits_host {
            changes.failovers = Some(self.failovers.clone());
            self.has_new_failovers = false;
        }
        observations
    }

    /// Merges the objects in `observations` and in `dirty`, and puts their winning copies into `observations`.
    fn merge(&mut self, links: LinkState, engine: &Engine, observations: &mut Vec<Observation>, now: Timestamp) {
        self.set_links(links, engine);
        let is_of_host =
            |observation: &Observation| observation.object.as_ref().is_some_and(|object| object.origin.is_none());
        self.awaits_host = self.awaits_host && !observations.iter().any(is_of_host);
        if self.awaits_host {
            return;
        }
        let observed = self.take_local(engine, observations);
        let SiteContext { links, has_reported, .. } = &mut self.context;
        let mut own = self.dirty.keys().filter_map(|key| self.objects.get(key)?.reported.get(&links.name));
        *has_reported = links.is_server && (*has_reported || own.next().is_some());
        for (key, change) in take(&mut self.dirty) {
            let effective = self.decide(&key, change, engine, now);
            let rules = effective.as_ref().and_then(|Content { object, rules, .. }| {
                let rules = Object::new(Resource::DomainRules(rules.clone()?));
                Some(Arc::new(Object { uid: object.uid.clone(), origin: object.origin.clone(), ..rules }))
            });
            // The engine receives the rules of a Domain, such as `namespaceRules`, as a separate object.
            let rules = rules_key(&key).map(|key| Observation { key, object: rules });
            let both = [Observation { key, object: effective.map(|content| content.object) }].into_iter().chain(rules);
            observations.extend(both.filter(|observation| {
                observed.contains(&observation.key)
                    || engine.guard().existing_object(&observation.key) != observation.object.as_ref()
            }));
        }
    }

    fn set_links(&mut self, links: LinkState, engine: &Engine) {
        if links == self.context.links {
            return;
        }
        let objects = engine.guard().shared_objects().filter(|(_, object)| links.is_server || needs_merge(object));
        let keys = objects.map(|(key, _)| key).chain(self.objects.keys().cloned());
        self.dirty.extend(keys.map(|key| (key, LocalChange::Unobserved)));
        self.context.links = links;
    }

    /// Removes the observations that need a merge, stores them as local copies, and returns their keys.
    fn take_local(&mut self, engine: &Engine, observations: &mut Vec<Observation>) -> BTreeSet<ObjectKey> {
        let namespace = &engine.facts().options().system_namespace;
        for Observation { key, object } in &*observations {
            let Some(key) = shared_key(key, namespace) else { continue };
            if self.context.links.is_server
                || self.objects.contains_key(&key)
                || object.iter().chain(engine.guard().existing_object(&key)).any(|object| needs_merge(object))
            {
                self.dirty.entry(key).or_default();
            }
        }
        let restored = observations.iter().filter_map(Observation::restored);
        let restored: BTreeSet<_> = restored.map(|observation| observation.key.clone()).collect_btree();
        let mut observed = BTreeSet::new();
        observations.retain_mut(|observation| {
            let Some(key) = shared_key(&observation.key, namespace) else { return true };
            let Some(change) = self.dirty.get_mut(&key) else { return true };
            let shared = self.objects.entry(key.clone()).or_default();
            shared.load(&key, engine);
            if observation.key == key {
                *change = shared.observe(observation.object.take(), restored.contains(&key));
            } else {
                shared.rules = observation.object.as_deref().and_then(rules_of);
            }
            observed.insert(observation.key.clone());
            false
        });
        observed
    }

    /// Merges one object, and returns the winning copy.
    fn decide(&mut self, key: &ObjectKey, change: LocalChange, engine: &Engine, now: Timestamp) -> Option<Content> {
        let shared = self.objects.entry(key.clone()).or_default();
        shared.load(key, engine);
        let before = shared.statement.clone();
        let Decision { effective, conflicts, fallback, failovers, due } =
            shared.decide(key, change, self.fallbacks.get(key), &self.context, engine, now);
        self.next_expiry = fallback.iter().map(|fallback| fallback.until).chain(self.next_expiry).min();
        if key.kind == ResourceKind::TrafficPolicy {
            let failovers = Some(failovers).filter(|failovers| !failovers.is_empty());
            self.has_new_failovers |= set(&mut self.failovers, &key.namespaced_name(), failovers);
        }
        let changes = [
            before != shared.statement,
            set(&mut self.conflicts, key, Some(conflicts).filter(|conflicts| !conflicts.is_empty())),
            set(&mut self.fallbacks, key, fallback),
            set(&mut self.due, key, due),
        ];
        if changes.contains(&true) {
            self.changed.insert(Key::Object(key.clone()));
        }
        let is_needed = match &effective {
            Some(content) => self.context.links.is_server || needs_merge(&content.object),
            None => shared.local.is_some() || shared.rules.is_some() || !shared.statement.defeats.is_empty(),
        };
        if !is_needed && shared.reported.is_empty() {
            self.objects.remove(key);
        }
        effective
    }
}

/// Returns the key of the shared object that a resource belongs to.
fn shared_key(key: &ObjectKey, system_namespace: &str) -> Option<ObjectKey> {
    if key.kind == ResourceKind::DomainRules {
        return shared_key(&ObjectKey { kind: ResourceKind::Domain, ..key.clone() }, system_namespace);
    }
    key.is_shared(system_namespace).then(|| key.clone())
}

/// Whether an object needs a merge even at a site without links: it came from another site, or is a superseded Drain.
fn needs_merge(object: &Object) -> bool {
    let is_drain = matches!(object.resource, Resource::Drain(..));
    object.site().is_some() || is_drain && object.stamp().is_some_and(|stamp| stamp.lost_to.is_some())
}

/// Whether a statement matches its key, and has a kind that servers share.
fn matches_key(statement: &ObjectStatement, key: &ObjectKey) -> bool {
    let fits = |content: &Content| content.key == *key && content.object.resource.fits(key.kind);
    key.is_shared(&key.namespace) && statement.copy.as_ref().is_none_or(|copy| fits(&copy.content))
}

/// Sets or removes a value, and returns whether the map has changed.
fn set<K: Ord + Clone, V: PartialEq>(map: &mut SortedMap<K, V>, key: &K, value: Option<V>) -> bool {
    let is_changed = map.remove(key) != value;
    map.extend(value.map(|value| (key.clone(), value)));
    is_changed
}
