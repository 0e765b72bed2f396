//! Shares cordons and drains between servers.
//!
//! An operator may cordon or drain any cluster at any server, even while the site that has the cluster or the Drain is
//! down. Commands therefore write an *order*, which all servers apply. This module decides which cordons and drain
//! schedules apply, and which objects the leader must update.
//!
//! ```text
//!   command ─► annotation on a local Site ─► order ─► every server's report ─► engine
//!                                              └─► the leader that has the object annotates or deletes it
//!
//!   one site advances a schedule ─► every server repeats it, with the state of its publishers ─► confirmation
//! ```
//!
//! Every server repeats orders and schedules in its own report, so they survive the loss of the site that issued them.
//!
//! A *report* is what a site sends to the linked sites, and each order or schedule is one keyed item in it, a
//! *statement*. A *schedule* has a drain's current phase and timing. Each site may have its own *copy* of a Drain, and
//! the newest supersedes the others.

mod annotations;
mod drain_deletions;
mod orders;
mod schedules;

use std::{collections::BTreeSet, sync::Arc};

use mcdns_engine::{DrainCheckpoint, DrainSchedules, Engine, PeerInputs};
use mcdns_model::{
    ClusterName, ObjectKey, ResourceKind, Timestamp,
    collections::{SortedMap, SortedSet},
    site::{
        Contact, SiteName,
        operations::{Delivery, Key, Order, Orders, Progress, Publication, Statement, Subject},
    },
};

pub use self::annotations::{CordonEdits, Evidence, Sightings};
use self::{annotations::CordonAnnotations, drain_deletions::DrainDeletions};
use crate::{Roster, config::SharedConfig};

/// An input from this site.
#[derive(Debug, Clone)]
pub enum Event {
    /// The orders in the annotations of this site's Site object.
    Orders(Orders),
    /// Objects that describe clusters, such as KubeFedClusters, that were listed, created, restored or deleted, or
    /// whose cordon annotation has changed.
    Sightings(Sightings),
    /// The host was restored from a backup, and has an older report of this site again. The field has the last edit of
    /// each cluster's cordon annotation according to that older report.
    RolledBack(CordonEdits),
    /// Which site writes each zone of this site's publishers.
    Publications(Vec<Publication>),
    /// The progress of this site's publishers with a drain.
    Deliveries(DrainCheckpoint, Vec<Delivery>),
}

/// A write to the host that the leader must make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Task {
    /// Sets the cordon annotation of a KubeFedCluster to a reason, or removes it.
    Annotate(ClusterName, Option<String>),
    /// Deletes the Drain with this name and UID.
    DeleteDrain(Arc<str>, Arc<str>),
    /// Removes an order's annotation once the report has the order. The fields are the Site's name and the annotation
    /// key.
    ClearOrder(SiteName, String),
}

/// The orders, schedules and publishers of all servers.
#[derive(Debug, Default)]
pub struct Operations {
    /// The statements in each server's report, including this site's report.
    received: SortedMap<SiteName, SortedMap<Key, Statement>>,
    /// The orders in the annotations of this site's Site object.
    annotated_orders: Orders,
    publications: Option<Vec<Publication>>,
    deliveries: SortedMap<Arc<str>, (DrainCheckpoint, Vec<Delivery>)>,
    context: SiteContext,
    /// The newest order on each subject from any server.
    orders: SortedMap<Subject, Order>,
    /// The cordon and uncordon orders that the cordon annotations already match as far as this site knows, and that
    /// wait for the other servers to confirm that.
    fulfilled: SortedMap<Subject, Order>,
    annotations: CordonAnnotations,
    deletions: DrainDeletions,
    /// The schedule of each drain and this site's progress with it, for the report.
    progress: SortedMap<Arc<str>, Arc<Progress>>,
    tasks: Vec<Task>,
    changed: SortedSet<Key>,
    is_dirty: bool,
    /// The initial sync of the host is complete.
    is_synced: bool,
    /// This replica writes the report.
    leads: bool,
    /// The engine's change counter for drains, and whether this replica led, when `review_drains` last ran. `None`
    /// forces it to run again.
    reviewed: Option<(u64, bool)>,
}

/// What this module needs to know about the linked sites and their Drains. It is empty if this site is not linked.
#[derive(Debug, Default, PartialEq, Eq)]
struct SiteContext {
    own: SiteName,
    /// All servers, including this one.
    servers: SortedMap<SiteName, Contact>,
    /// The servers whose newest report was refused.
    refused: BTreeSet<SiteName>,
    /// The site that advances drains: the coordinator or, while that does not report, the first reporting server by
    /// name.
    scheduling_site: Option<SiteName>,
    /// The UID of each Drain at each site.
    copies: SortedMap<Arc<str>, SortedMap<SiteName, Arc<str>>>,
    /// The version of each copy of a Drain, by UID. Versions are comparable across sites, and survive a restore.
    revisions: SortedMap<Arc<str>, i64>,
    /// The Drains whose copy at this site is superseded.
    superseded: BTreeSet<Arc<str>>,
}

impl SiteContext {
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
        this.scheduling_site = candidates.into_iter().min_by_key(|name| (Some(*name) != coordinator, *name)).cloned();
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
    /// Records an input from this site.
    pub fn handle(&mut self, event: Event) {
        self.is_dirty = true;
        match event {
            Event::Orders(orders) => self.annotated_orders = orders,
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

    /// Records whether the initial sync of the host is complete, and whether this replica is the leader.
    pub(crate) fn set_progress(&mut self, is_synced: bool, leads: bool) {
        self.is_dirty |= self.is_synced != is_synced;
        self.is_synced = is_synced;
        self.leads = leads;
    }

    /// Records a changed statement in the report of a server, which may be this site.
    pub(crate) fn receive(&mut self, site: &SiteName, key: &Key, statement: Option<&Statement>) {
        self.is_dirty = true;
        let statements = self.received.entry(site.clone()).or_default();
        match statement {
            Some(statement) => statements.insert(key.clone(), statement.clone()),
            None => statements.remove(key),
        };
    }

    /// Adds the cordons and drain schedules of all servers to `changes`.
    pub(crate) fn resolve(
        &mut self,
        roster: &Roster,
        config: &SharedConfig,
        engine: &Engine,
        changes: &mut PeerInputs,
    ) {
        let context = SiteContext::of(roster, config, &engine.facts().options().system_namespace);
        if std::mem::take(&mut self.is_dirty) || context != self.context {
            self.context = context;
            self.reviewed = None;
            self.merge_deletions();
            if roster.is_linked() {
                self.merge_orders();
                changes.drains = Some(DrainSchedules::Shared(self.shared_drains()));
            } else {
                let keys: Vec<_> = self.keys().collect();
                self.changed.extend(keys);
                self.orders.clear();
                self.progress.clear();
                self.tasks.clear();
                self.deletions.note_loss();
                changes.drains = Some(DrainSchedules::Local);
            }
        }
        changes.cordons = Some(self.ordered_cordons());
    }

    /// Updates this site's statements and tasks once the engine has applied the result of [`Self::resolve`]. Returns
    /// whether the caller must resolve and run the engine again.
    pub(crate) fn review(&mut self, roster: &Roster, engine: &Engine, leads: bool, now: Timestamp) -> bool {
        if !self.is_dirty {
            self.review_deletions(engine, leads, now);
            self.review_orders(roster, engine, leads);
            let state = (engine.traffic().drains_revision(), leads);
            if self.reviewed.replace(state) != Some(state) {
                self.review_drains(engine, leads, now);
            }
        }
        self.is_dirty
    }

    /// The writes that the leader must make, as of the last call of `review`.
    pub fn tasks(&self) -> &[Task] {
        &self.tasks
    }

    /// The publishers in a server's report.
    pub fn publications(&self, site: &str) -> &[Publication] {
        match self.reported_statement(site, &Key::Publications) {
            Some(Statement::Publications(publications)) => publications,
            _ => &[],
        }
    }

    /// Returns the keys of this site's statements that have changed since the last call.
    pub fn take_changed(&mut self) -> SortedSet<Key> {
        std::mem::take(&mut self.changed)
    }

    /// The keys of this site's statements.
    pub fn keys(&self) -> impl Iterator<Item = Key> {
        let orders = self.orders.keys().cloned();
        let drains = self.progress.keys().cloned();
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
                Some(Statement::Order(order.clone(), self.fulfilled.get(subject) == Some(order)))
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

    /// Returns a statement in the report of a server.
    fn reported_statement(&self, site: &str, key: &Key) -> Option<&Statement> {
        self.received.get(site)?.get(key)
    }
}

/// Replaces a map, and returns the keys whose values differ.
fn replace<K: Ord + Clone, V: PartialEq>(old: &mut SortedMap<K, V>, new: SortedMap<K, V>) -> SortedSet<K> {
    let changed = old.keys().chain(new.keys()).filter(|key| old.get(*key) != new.get(*key)).cloned().collect();
    *old = new;
    changed
}
