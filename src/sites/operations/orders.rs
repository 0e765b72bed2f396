//! Orders: cordons, uncordons and removals of drains.
//!
//! An order on a cordon overrides the cluster's annotations until the servers have seen them agree with it. It is then
//! *settled*, and remains only as a tombstone for older orders. A removal names UIDs and stamp versions, so it hits a
//! restored drain but no later one.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_engine::Engine;
use mcdns_model::{
    ClusterName, Timestamp,
    site::{
        Contact, SiteName,
        operations::{Key, Order, Statement, Subject},
    },
};

use super::{Operations, Task, replace};
use crate::Roster;

/// The number of removals that stay after all servers have seen them. A restored site issues older ones again.
const SPARE_TOMBSTONES: usize = 200;

impl Operations {
    /// Returns the order that cordons a cluster with a reason, or uncordons it.
    pub fn cordon_order(&self, cluster: &str, reason: Option<&str>, now: Timestamp) -> Order {
        let subject = Subject::Cordon(cluster.into());
        let version = self.orders.get(&subject).map_or(now.0, |last| now.0.max(last.version.saturating_add(1)));
        let reason = reason.map(|new| self.cordon_reason(cluster).filter(|_| new.is_empty()).unwrap_or(new));
        // As in the annotation, `false` means no cordon.
        let reason = reason.filter(|reason| *reason != "false").map(str::to_owned);
        Order { subject, version, reason, is_settled: false }
    }

    /// The reason of a cordon that an order keeps in force.
    pub fn cordon_reason(&self, cluster: &str) -> Option<&str> {
        self.orders.get(&Subject::Cordon(cluster.into())).filter(|order| !order.is_settled)?.reason.as_deref()
    }

    /// Returns the orders that remove all known copies of a drain.
    pub fn removal_orders(&self, drain: &str, now: Timestamp) -> Vec<Order> {
        let (drain, copies) = (Arc::from(drain), self.live_copies(drain));
        let revisions = self.revisions(&drain).into_iter().map(|revision| Subject::Revision(drain.clone(), revision));
        let subjects = copies.into_values().map(Subject::Removal).chain(revisions);
        subjects.map(|subject| Order { subject, version: now.0, reason: None, is_settled: false }).collect()
    }

    /// Whether a drain has copies, and all of them are removed.
    pub fn is_removed(&self, drain: &str) -> bool {
        self.context.copies.contains_key(drain) && self.live_copies(drain).is_empty()
    }

    /// The UID of this site's copy of a drain, if it is removed or superseded. Writing to it might have no effect.
    pub fn stale_copy(&self, drain: &str) -> Option<&Arc<str>> {
        let uid = self.context.copies.get(drain)?.get(&self.context.own)?;
        (self.has_removal(uid) || self.context.superseded.contains(drain)).then_some(uid)
    }

    pub(super) fn has_removal(&self, uid: &Arc<str>) -> bool {
        self.orders.contains_key(&Subject::Removal(uid.clone()))
    }

    pub(super) fn live_copies(&self, drain: &str) -> BTreeMap<SiteName, Arc<str>> {
        let mut copies = self.context.copies.get(drain).cloned().unwrap_or_default();
        copies.retain(|_, uid| !self.has_removal(uid));
        copies
    }

    /// Keeps the greatest order on each subject, and drops the oldest removals that no report needs.
    pub(super) fn merge_orders(&mut self) {
        let stated = self.received.values().flat_map(BTreeMap::values).filter_map(|statement| match statement {
            Statement::Order(order, _) => Some(order),
            _ => None,
        });
        let all: BTreeSet<&Order> = stated.chain(self.inbox.values()).chain(self.orders.values()).collect();
        let uids = self.context.copies.values().flat_map(BTreeMap::values);
        let uids: BTreeSet<_> = uids.collect();
        let mut merged: BTreeMap<_, _> = all.into_iter().map(|order| (order.subject.clone(), order.clone())).collect();
        // A restored copy has a new UID. It must stay removed if its stamp changes.
        for (name, copies) in &self.context.copies {
            for uid in copies.values() {
                if let Some(order) = merged.get(&Subject::Revision(name.clone(), self.context.revisions[uid])).cloned()
                {
                    let subject = Subject::Removal(uid.clone());
                    merged.entry(subject.clone()).or_insert(Order { subject, ..order });
                }
            }
        }
        let is_removed = |uid: &Arc<str>| merged.contains_key(&Subject::Removal(uid.clone()));
        let spare = merged.values().filter(|order| match &order.subject {
            Subject::Cordon(_) => false,
            Subject::Removal(uid) => !uids.contains(uid),
            Subject::Revision(name, _) => {
                !self.context.copies.get(name).is_some_and(|all| all.values().any(is_removed))
            }
        });
        let spare: BTreeSet<_> = spare.map(|order| (Reverse(order.version), order.subject.clone())).collect();
        for (_, subject) in spare.iter().skip(SPARE_TOMBSTONES) {
            merged.remove(subject);
        }
        self.changed.extend(replace(&mut self.orders, merged).into_iter().map(Key::Order));
    }

    pub(super) fn ordered_cordons(&self) -> BTreeMap<ClusterName, bool> {
        let ordered =
            self.orders.values().filter_map(|order| Some((pending_cluster(order)?.clone(), order.reason.is_some())));
        self.annotations.overrides.clone().into_iter().chain(ordered).collect()
    }

    /// Lets the leader compare the orders with the objects, and settle them.
    pub(super) fn review_orders(&mut self, roster: &Roster, engine: &Engine, leads: bool) {
        let mut met = BTreeMap::new();
        let mut tasks = if leads { self.annotation_tasks(engine) } else { BTreeMap::new() };
        let pending = self.orders.values().filter_map(|order| Some((pending_cluster(order)?.clone(), order.clone())));
        for (cluster, order) in pending.filter(|_| leads).collect::<Vec<_>>() {
            let is_cordon = order.reason.is_some();
            if self.accept_restored(&cluster, is_cordon) {
                tasks.remove(&cluster);
            } else if engine.own_cordon_annotation(&cluster) == Some(!is_cordon) {
                tasks.insert(cluster.clone(), Task::Annotate(cluster, order.reason));
            } else if engine.has_cordon_annotation(&cluster) == is_cordon {
                if self.is_met_everywhere(roster, &cluster, &order) {
                    self.changed.insert(Key::Order(order.subject.clone()));
                    self.orders.insert(order.subject.clone(), Order { is_settled: true, ..order });
                    self.is_dirty = true;
                } else {
                    met.insert(order.subject.clone(), order);
                }
            }
        }
        self.changed.extend(replace(&mut self.met, met).into_iter().map(Key::Order));
        self.tasks = tasks.into_values().chain(self.cleanups().filter(|_| leads)).collect();
    }

    /// A server that does not report counts only if it may have the cluster, whose annotation it must still change.
    fn is_met_everywhere(&self, roster: &Roster, cluster: &ClusterName, order: &Order) -> bool {
        let (key, met) = (Key::Order(order.subject.clone()), Statement::Order(order.clone(), true));
        let is_concerned = |site: &str| {
            let report = roster.peers().get(site).and_then(|peer| peer.report.as_ref());
            report.is_some_and(|report| report.clusters().any(|(name, _)| name == cluster))
        };
        let mut servers = self.context.servers.iter();
        roster.unreported().next().is_none()
            && servers.all(|(site, contact)| {
                self.stated(site, &key) == Some(&met) || *contact != Contact::Heard && !is_concerned(site)
            })
    }

    /// The removed Drains in this host, and the annotations whose orders this site's report has taken over.
    fn cleanups(&self) -> impl Iterator<Item = Task> {
        let own = &self.context.own;
        let removed = self.context.copies.iter().filter_map(move |(name, copies)| {
            let uid = copies.get(own).filter(|uid| self.has_removal(uid))?;
            Some(Task::DeleteDrain(name.clone(), uid.clone()))
        });
        let reported =
            self.inbox.iter().filter(move |(_, order)| match self.stated(own, &Key::Order(order.subject.clone())) {
                Some(Statement::Order(reported, _)) => reported >= *order,
                _ => !self.orders.contains_key(&order.subject),
            });
        removed.chain(reported.map(move |(key, _)| Task::Clear(own.clone(), key.clone())))
    }
}

/// The cluster whose annotations an order overrides.
fn pending_cluster(order: &Order) -> Option<&ClusterName> {
    match &order.subject {
        Subject::Cordon(cluster) if !order.is_settled => Some(cluster),
        _ => None,
    }
}
