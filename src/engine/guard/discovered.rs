//! Decides whether the deletion guard holds a deletion of objects that are read for discovery, such as Services, routes
//! and Gateways.
//!
//! Most Services and EndpointSlices of a cluster produce no DNS name, while all names may depend on one Gateway. So the
//! rule counts *users*: objects that produce names, and that are deleted or depend on a deleted object.

use std::collections::BTreeSet;

use mcdns_model::{ClusterName, ObjectKey, Observation, RecordId, ResourceKind, collections::SortedSet};

use super::{
    HoldReason, ObjectGroup, group_of,
    rule::{Deletion, DeletionGuard, DraftModel},
};
use crate::{
    adapters::Discovery,
    store::{Discovered, Model},
};

impl<'a> DraftModel<'a> {
    /// Whether any name relies on a discovered object.
    pub(super) fn is_used(&self, key: &ObjectKey) -> bool {
        is_used(key, self.discovery, self.model)
    }

    /// Returns why the deletion of discovered objects is held, if it is.
    pub(super) fn discovered_hold_reason(&self, guard: &DeletionGuard, deletion: &Deletion<'_>) -> Option<HoldReason> {
        let deleted: SortedSet<&ObjectKey> = deletion.keys.iter().chain(deletion.held).collect();
        let affected = self.affected(deletion.group, &deleted) + deletion.removed;
        if !guard.is_many(affected) {
            return None;
        }
        let all = Discovery::keys_of(deletion.group.1, &deletion.group.0, self.model);
        let all: Vec<ObjectKey> = all.filter(|key| !deletion.apart.contains(key)).collect();
        let total = self.users(deletion.group, &all.iter().collect(), |_| true, true) + deletion.removed;
        let own = deleted.iter().filter(|key| self.discovery.gives_names(key)).count() + deletion.removed;
        guard.is_most(affected, total).then_some(if guard.is_many(own) { HoldReason::Many } else { HoldReason::Needed })
    }

    /// Counts the users that the deletion affects. A Service is affected only if it loses all its EndpointSlices, and
    /// an object that uses the addresses of all Nodes only if all Nodes are deleted.
    pub(super) fn affected(&self, group: &ObjectGroup, deleted: &SortedSet<&ObjectKey>) -> usize {
        let created = self.created().filter(|(key, _)| group_of(key) == *group);
        let renewed: SortedSet<_> =
            created.filter_map(|(key, object)| Some((&key.namespace, Discovery::parent_of_new(object)?))).collect();
        let loses_all_children = |key: &ObjectKey| {
            Discovery::parent_of(key, self.model).is_some_and(|parent| {
                let is_gone = |sibling: &ObjectKey| deleted.contains(sibling) || !self.exists(sibling);
                !renewed.contains(&(&key.namespace, parent.clone()))
                    && self.discovery.siblings(key, parent).iter().all(is_gone)
            })
        };
        self.users(group, deleted, loses_all_children, deleted.len() >= self.count_of(group))
    }

    /// Counts the existing users of the objects `keys`. For each key that `by_parent` accepts, the users that look it
    /// up by its parent count too, such as those of a Service's EndpointSlices. With `by_kind`, so do the users that
    /// list the whole kind.
    fn users(
        &self,
        (scope, kind): &ObjectGroup,
        keys: &SortedSet<&ObjectKey>,
        by_parent: impl Fn(&ObjectKey) -> bool,
        by_kind: bool,
    ) -> usize {
        let mut users: SortedSet<&ObjectKey> = SortedSet::new();
        for &key in keys {
            if self.discovery.gives_names(key) {
                users.insert(key);
            }
            users.extend(self.discovery.users_by_name(key));
            for (record, cluster) in self.discovery.records_of(key) {
                let routes = self.previous.target_users(record).into_iter();
                let exports = routes.filter_map(|route| self.model.discovered.get(route)?.clusters.get(cluster));
                users.extend(exports.flatten().map(|one| &one.key));
            }
            if let Some(parent) = Discovery::parent_of(key, self.model)
                && by_parent(key)
            {
                users.extend(self.discovery.users_by_parent(key, parent));
            }
        }
        if by_kind {
            users.extend(self.discovery.users_of_all(*kind, scope));
        }
        users.into_iter().filter(|user| self.exists(user)).count()
    }

    /// The discovered records that remain, in one cluster or in any.
    pub(super) fn discovered(
        &self,
        only: Option<&ClusterName>,
    ) -> impl Iterator<Item = (&'a RecordId, &'a Discovered)> {
        self.model.discovered.iter().filter(move |(_, discovered)| {
            let clusters = discovered.clusters.iter().filter(|(cluster, _)| only.is_none_or(|only| only == *cluster));
            clusters.flat_map(|(_, exports)| exports).any(|export| {
                self.exists(&export.key)
                    || self.discovery.is_remote(&export.key)
                    || self.discovery.is_substituted(&export.key)
            })
        })
    }

    /// True for the first batch of changes with discovered objects, whose users are not known yet.
    pub(super) fn starts_discovery(&self) -> bool {
        self.discovery.max_users() == 0 && self.created().any(|(key, _)| key.kind.is_discovered())
    }

    /// True for a new discovered object that replaces a held one: any Node, or an EndpointSlice of the same Service.
    pub(super) fn replaces_discovered(&self, new: &Observation, held: &BTreeSet<ObjectKey>) -> bool {
        let parent = new.object.as_deref().and_then(Discovery::parent_of_new);
        new.key.kind == ResourceKind::NodeAddresses
            || parent
                .is_some_and(|parent| self.discovery.siblings(&new.key, parent).iter().any(|one| held.contains(one)))
    }
}

/// Whether any name relies on a discovered object.
pub(super) fn is_used(key: &ObjectKey, discovery: &Discovery, model: &Model) -> bool {
    let by_parent = |parent| discovery.users_by_parent(key, parent).next().is_some();
    discovery.gives_names(key)
        || discovery.users_by_name(key).next().is_some()
        || Discovery::parent_of(key, model).is_some_and(by_parent)
        || discovery.users_of_all(key.kind, &key.scope).next().is_some()
}
