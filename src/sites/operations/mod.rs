//! Cordons and drains across sites.
//!
//! ```text
//!   command ─► annotation of the own Site ─► order ─► every server's report ─► engine
//!                                              └─► the leader that has the object annotates or deletes it
//!
//!   one site advances a schedule ─► every server repeats it, with the state of its publishers ─► confirmation
//! ```
//!
//! Every server repeats what it has learnt, so nothing depends on the site where it began.

mod annotations;
mod deletions;
mod orders;
mod schedules;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_engine::{DrainCheckpoint, Engine};
use mcdns_model::{
    ClusterName, ObjectKey, ResourceKind, Timestamp,
    site::{
        Contact, SiteName,
        operations::{Delivery, Key, Order, Orders, Progress, Publication, Statement, Subject},
    },
};

pub use self::annotations::{Edits, Evidence, Sightings};
use self::{annotations::Annotations, deletions::Deletions};
use crate::{Roster, config::SharedConfig};

/// An input from this site.
#[derive(Debug, Clone)]
pub enum Event {
    /// The orders in the annotations of the own Site.
    Orders(Orders),
    /// Inventory entries that were listed, created, restored or deleted, or whose annotation has changed.
    Sightings(Sightings),
    /// The report in the host has gone back to one with these edits.
    RolledBack(Edits),
    /// Who writes the zones of this site's publishers.
    Publications(Vec<Publication>),
    /// How far this site's publishers are with a drain.
    Deliveries(DrainCheckpoint, Vec<Delivery>),
}

/// A write to the host that is due at the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Task {
    /// Sets the cordon annotation of a KubeFedCluster to a reason, or removes it.
    Annotate(ClusterName, Option<String>),
    /// Deletes the Drain with this name and UID.
    DeleteDrain(Arc<str>, Arc<str>),
    /// Removes the annotation of a reported order from the Site of this name.
    Clear(SiteName, String),
}

/// The orders, schedules and publishers of all servers.
#[derive(Debug, Default)]
pub struct Operations {
    /// The statements in each server's report, including that of this site.
    received: BTreeMap<SiteName, BTreeMap<Key, Statement>>,
    inbox: Orders,
    publications: Option<Vec<Publication>>,
    deliveries: BTreeMap<Arc<str>, (DrainCheckpoint, Vec<Delivery>)>,
    context: Context,
    orders: BTreeMap<Subject, Order>,
    /// The unsettled orders that the annotations agree with.
    met: BTreeMap<Subject, Order>,
    annotations: Annotations,
    deletions: Deletions,
    progress: BTreeMap<Arc<str>, Arc<Progress>>,
    tasks: Vec<Task>,
    changed: BTreeSet<Key>,
    is_dirty: bool,
    /// The host has been listed.
    is_synced: bool,
    /// This replica writes the report.
    leads: bool,
    /// The engine's revision of drains and the leadership at the last review, if nothing else has changed since.
    reviewed: Option<(u64, bool)>,
}

/// What the roster and the configuration say. It is empty without a link.
#[derive(Debug, Default, PartialEq, Eq)]
struct Context {
    own: SiteName,
    /// All servers, including this one.
    servers: BTreeMap<SiteName, Contact>,
    /// Those whose newest report is refused.
    refused: BTreeSet<SiteName>,
    /// The site that advances drains.
    advancer: Option<SiteName>,
    /// The UID of each Drain at each site.
    copies: BTreeMap<Arc<str>, BTreeMap<SiteName, Arc<str>>>,
    /// The stamp version of each copy, by UID.
    revisions: BTreeMap<Arc<str>, i64>,
    /// The Drains whose copy at this site is not the one in force.
    superseded: BTreeSet<Arc<str>>,
}

impl Context {
    fn of(roster: &Roster, config: &SharedConfig, namespace: &str) -> Self {
        if !roster.is_linked() {
            return Self::default();
        }
        let mut this = Self { own: roster.name().clone(), ..Self::default() };
        if !roster.is_server() {
            return this;
        }
        let mut candidates = vec![roster.name()];
        this.servers.insert(this.own.clone(), Contact::Heard);
        for (name, peer) in roster.servers() {
            this.servers.insert(name.clone(), peer.contact);
            if peer.refusal.is_some() {
                this.refused.insert(name.clone());
            } else if peer.contact == Contact::Heard && peer.report.is_some() {
                candidates.push(name);
            }
        }
        let coordinator = roster.coordinator();
        this.advancer = candidates.into_iter().min_by_key(|name| (Some(*name) != coordinator, *name)).cloned();
        for (name, site, uid, revision) in config.drain_copies(roster.name()) {
            let key = ObjectKey::host(ResourceKind::Drain, namespace, &name);
            if site == this.own && config.superseded(&key).is_some() {
                this.superseded.insert(name.clone());
            }
            this.revisions.insert(uid.clone(), revision);
            this.copies.entry(name).or_default().insert(site, uid);
        }
        this
    }
}

impl Operations {
    /// Takes an input from this site.
    pub fn handle(&mut self, event: Event) {
        self.is_dirty = true;
        match event {
            Event::Orders(orders) => self.inbox = orders,
            Event::Sightings(sightings) => self.annotations.note_sightings(sightings),
            Event::RolledBack(edits) => {
                self.annotations.note_rollback(edits);
                self.deletions.note_loss();
            }
            Event::Publications(publications) => {
                self.publications = Some(publications);
                self.changed.insert(Key::Publications);
            }
            Event::Deliveries(checkpoint, deliveries) => {
                self.deliveries.insert(checkpoint.name.clone(), (checkpoint, deliveries));
            }
        }
    }

    /// Notes whether the host has been listed, and whether this replica leads.
    pub(crate) fn set_progress(&mut self, is_synced: bool, leads: bool) {
        self.is_dirty |= self.is_synced != is_synced;
        (self.is_synced, self.leads) = (is_synced, leads);
    }

    /// Takes a change in the report of a server, which may be this one.
    pub fn receive(&mut self, site: &SiteName, key: &Key, statement: Option<&Statement>) {
        self.is_dirty = true;
        let statements = self.received.entry(site.clone()).or_default();
        match statement {
            Some(statement) => statements.insert(key.clone(), statement.clone()),
            None => statements.remove(key),
        };
    }

    /// Gives the engine the cordons and drains for its next update. Returns whether an update is needed.
    pub fn resolve(&mut self, roster: &Roster, config: &SharedConfig, engine: &mut Engine) -> bool {
        let context = Context::of(roster, config, &engine.options().system_namespace);
        let mut is_changed = false;
        if std::mem::take(&mut self.is_dirty) || context != self.context {
            (self.context, self.reviewed) = (context, None);
            self.merge_deletions();
            if roster.is_linked() {
                self.merge_orders();
            } else {
                let keys: Vec<_> = self.keys().collect();
                self.changed.extend(keys);
                self.orders.clear();
                self.progress.clear();
                self.tasks.clear();
                self.deletions.note_loss();
            }
            is_changed = engine.set_shared_drains(roster.is_linked().then(|| self.shared_drains()));
        }
        engine.set_ordered_cordons(self.ordered_cordons()) || is_changed
    }

    /// Updates this site's statements after the engine has applied what [`Self::resolve`] gave it. Returns whether to
    /// resolve again.
    pub fn review(&mut self, roster: &Roster, engine: &Engine, leads: bool, now: Timestamp) -> bool {
        if !self.is_dirty {
            self.review_deletions(engine, leads, now);
            self.review_orders(roster, engine, leads);
            let state = (engine.drains_revision(), leads);
            if self.reviewed.replace(state) != Some(state) {
                self.review_drains(engine, leads, now);
            }
        }
        self.is_dirty
    }

    /// The writes that the last review found due.
    pub fn tasks(&self) -> &[Task] {
        &self.tasks
    }

    /// The publishers in a server's report.
    pub fn publications(&self, site: &str) -> &[Publication] {
        match self.stated(site, &Key::Publications) {
            Some(Statement::Publications(publications)) => publications,
            _ => &[],
        }
    }

    /// Takes the keys of this site's statements that have changed.
    pub fn take_changed(&mut self) -> BTreeSet<Key> {
        std::mem::take(&mut self.changed)
    }

    /// The keys of this site's statements.
    pub fn keys(&self) -> impl Iterator<Item = Key> {
        let (orders, drains) = (self.orders.keys().cloned(), self.progress.keys().cloned());
        let annotations = self.annotations.newest.keys().cloned().map(|(site, cluster)| Key::Annotation(site, cluster));
        let deletions = self.deletions.tombstones.keys().cloned().map(|(site, drain)| Key::Deletion(site, drain));
        let publications = self.publications.iter().map(|_| Key::Publications);
        orders.map(Key::Order).chain(drains.map(Key::Drain)).chain(annotations).chain(deletions).chain(publications)
    }

    /// One of this site's statements.
    pub fn statement(&self, key: &Key) -> Option<Statement> {
        match key {
            Key::Order(subject) => {
                let order = self.orders.get(subject)?;
                Some(Statement::Order(order.clone(), self.met.get(subject) == Some(order)))
            }
            Key::Drain(name) => self.progress.get(name).cloned().map(Statement::Drain),
            Key::Annotation(site, cluster) => {
                self.annotations.newest.get(&(site.clone(), cluster.clone())).cloned().map(Statement::Annotation)
            }
            Key::Deletion(site, drain) => {
                self.deletions.tombstones.get(&(site.clone(), drain.clone())).copied().map(Statement::Deletion)
            }
            Key::Publications => self.publications.clone().map(Statement::Publications),
        }
    }

    fn stated(&self, site: &str, key: &Key) -> Option<&Statement> {
        self.received.get(site)?.get(key)
    }
}

/// Replaces a map, and returns the keys whose values differ.
fn replace<K: Ord + Clone, V: PartialEq>(old: &mut BTreeMap<K, V>, new: BTreeMap<K, V>) -> BTreeSet<K> {
    let changed = old.keys().chain(new.keys()).filter(|key| old.get(*key) != new.get(*key)).cloned().collect();
    *old = new;
    changed
}
