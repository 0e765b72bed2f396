//! Applies the orders that `mcdns cordon`, `uncordon` and `undrain` write.
//!
//! The object that a command concerns may be at another site. The command therefore writes an *order*, which every
//! server repeats in its report to the linked sites. A cordon or uncordon order overrides the cluster's annotations
//! until the servers report that the annotations match it. The order then counts as applied ([`Order::is_applied`]):
//! the annotations decide again, and the order remains only to override older orders.
//!
//! An order to remove a Drain names the UIDs of its copies at all sites, and their versions. A restored copy has a new
//! UID, but keeps its version in an annotation. The order thus applies to a restored Drain, but not to a new one with
//! the same name.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use mcdns_engine::Engine;
use mcdns_model::{
    ClusterName, Timestamp,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    site::{
        Contact, SiteName,
        operations::{Key, Order, Statement, Subject},
    },
};

use super::{Operations, Task, replace};
use crate::Roster;

/// The number of removal orders that are kept after their Drains are gone. A restored site issues older ones again.
const KEPT_REMOVAL_ORDERS: usize = 200;

impl Operations {
    /// Returns the order that cordons a cluster with a reason, or uncordons it.
    pub fn cordon_order(&self, cluster: &str, reason: Option<&str>, now: Timestamp) -> Order {
        let subject = Subject::Cordon(cluster.into());
        let version = self.orders.get(&subject).map_or(now.0, |last| now.0.max(last.version.saturating_add(1)));
        // Cordoning again without a reason keeps the reason of the pending order.
        let reason = reason.map(|new| if new.is_empty() { self.cordon_reason(cluster).unwrap_or(new) } else { new });
        // As in the annotation, `false` means no cordon.
        let reason = reason.filter(|reason| *reason != "false").map(str::to_owned);
        Order { subject, version, reason, is_applied: false }
    }

    /// Returns the reason of a cordon whose order is still pending.
    pub fn cordon_reason(&self, cluster: &str) -> Option<&str> {
        self.orders.get(&Subject::Cordon(cluster.into())).filter(|order| !order.is_applied)?.reason.as_deref()
    }

    /// Returns the orders that remove all known copies of a drain.
    pub fn removal_orders(&self, drain: &str, now: Timestamp) -> Vec<Order> {
        let copies = self.live_copies(drain);
        let drain = Arc::from(drain);
        let revisions = self.revisions(&drain).into_iter().map(|revision| Subject::Revision(drain.clone(), revision));
        let subjects = copies.into_values().map(Subject::Removal).chain(revisions);
        subjects.map(|subject| Order { subject, version: now.0, reason: None, is_applied: false }).collect()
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

    /// Returns the UID of each site's copy of a Drain, except those that an order has removed.
    pub(super) fn live_copies(&self, drain: &str) -> SortedMap<SiteName, Arc<str>> {
        let mut copies = self.context.copies.get(drain).cloned().unwrap_or_default();
        copies.retain(|_, uid| !self.has_removal(uid));
        copies
    }

    /// Keeps the newest order on each subject, and drops the oldest removal orders whose Drains are gone.
    pub(super) fn merge_orders(&mut self) {
        let reported = self.received.values().flat_map(SortedMap::values).filter_map(|statement| match statement {
            Statement::Order(order, _) => Some(order),
            _ => None,
        });
        let all: SortedSet<&Order> =
            reported.chain(self.annotated_orders.values()).chain(self.orders.values()).collect();
        let uids = self.context.copies.values().flat_map(SortedMap::values);
        let uids: SortedSet<_> = uids.collect();
        let mut merged: SortedMap<_, _> = all.into_iter().map(|order| (order.subject.clone(), order.clone())).collect();
        // A restored copy has a new UID. Add an order for that UID, so that it stays removed if its version changes.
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
        let unused = merged.values().filter(|order| match &order.subject {
            Subject::Cordon(_) => false,
            Subject::Removal(uid) => !uids.contains(uid),
            Subject::Revision(name, _) => {
                !self.context.copies.get(name).is_some_and(|all| all.values().any(is_removed))
            }
        });
        let unused: SortedSet<_> = unused.map(|order| (Reverse(order.version), order.subject.clone())).collect();
        for (_, subject) in unused.iter().skip(KEPT_REMOVAL_ORDERS) {
            merged.remove(subject);
        }
        self.changed.extend(replace(&mut self.orders, merged).into_iter().map(Key::Order));
    }

    /// Returns whether each cluster is cordoned, where its annotation is overridden: by an order, or by an edit that a
    /// restore has undone.
    pub(super) fn ordered_cordons(&self) -> BTreeMap<ClusterName, bool> {
        let ordered =
            self.orders.values().filter_map(|order| Some((pending_cluster(order)?.clone(), order.reason.is_some())));
        self.annotations.overrides.clone().into_iter().chain(ordered).collect_btree()
    }

    /// At the leader, compares the pending orders with the annotations. Marks an order as applied once the annotations
    /// match it at all servers, and plans the writes to this host.
    pub(super) fn review_orders(&mut self, roster: &Roster, engine: &Engine, leads: bool) {
        let mut fulfilled = SortedMap::new();
        let mut tasks = if leads { self.annotation_tasks(engine) } else { SortedMap::new() };
        let pending = self.orders.values().filter_map(|order| Some((pending_cluster(order)?.clone(), order.clone())));
        let pending: Vec<_> = if leads { pending.collect() } else { Vec::new() };
        for (cluster, order) in pending {
            let is_cordon = order.reason.is_some();
            if self.accept_restored(&cluster, is_cordon) {
                tasks.remove(&cluster);
            } else if engine.facts().own_cordon_annotation(&cluster) == Some(!is_cordon) {
                tasks.insert(cluster.clone(), Task::Annotate(cluster, order.reason));
            } else if engine.facts().has_cordon_annotation(&cluster) == is_cordon {
                if self.is_fulfilled_everywhere(roster, &cluster, &order) {
                    self.changed.insert(Key::Order(order.subject.clone()));
                    self.orders.insert(order.subject.clone(), Order { is_applied: true, ..order });
                    self.is_dirty = true;
                } else {
                    fulfilled.insert(order.subject.clone(), order);
                }
            }
        }
        self.changed.extend(replace(&mut self.fulfilled, fulfilled).into_iter().map(Key::Order));
        let mut tasks: Vec<_> = tasks.into_values().collect();
        if leads {
            tasks.extend(self.cleanup_tasks());
        }
        self.tasks = tasks;
    }

    /// Whether all servers report that their annotations match an order. A silent or leaderless server is awaited only
    /// if it has the cluster, because it must then still change its annotation.
    fn is_fulfilled_everywhere(&self, roster: &Roster, cluster: &ClusterName, order: &Order) -> bool {
        let key = Key::Order(order.subject.clone());
        let fulfilled = Statement::Order(order.clone(), true);
        let has_cluster = |site: &str| {
            let report = roster.peers().get(site).and_then(|peer| peer.report.as_ref());
            report.is_some_and(|report| report.clusters().any(|(name, _)| name == cluster))
        };
        let mut servers = self.context.servers.iter();
        roster.unreported().next().is_none()
            && servers.all(|(site, contact)| {
                self.reported_statement(site, &key) == Some(&fulfilled)
                    || *contact != Contact::Heard && !has_cluster(site)
            })
    }

    /// Returns the tasks that delete this host's removed Drains, and the annotations of orders that the report now has.
    fn cleanup_tasks(&self) -> impl Iterator<Item = Task> {
        let own = &self.context.own;
        let removed = self.context.copies.iter().filter_map(move |(name, copies)| {
            let uid = copies.get(own).filter(|uid| self.has_removal(uid))?;
            Some(Task::DeleteDrain(name.clone(), uid.clone()))
        });
        let reported = self.annotated_orders.iter().filter(move |(_, order)| {
            match self.reported_statement(own, &Key::Order(order.subject.clone())) {
                Some(Statement::Order(reported, _)) => reported >= *order,
                _ => !self.orders.contains_key(&order.subject),
            }
        });
        removed.chain(reported.map(move |(key, _)| Task::ClearOrder(own.clone(), key.clone())))
    }
}

/// The cluster whose annotations an order overrides.
fn pending_cluster(order: &Order) -> Option<&ClusterName> {
    match &order.subject {
        Subject::Cordon(cluster) if !order.is_applied => Some(cluster),
        _ => None,
    }
}
