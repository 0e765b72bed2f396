//! Indexes records by the host names among their targets.
//!
//! If a load balancer has a host name instead of an address, a resolver must look it up. The index says which names to
//! look up, and which records (*users*) to recompute when an answer changes.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{RecordId, collections::SortedMap};

/// The host names that one record uses, sorted.
pub(super) type HostList = Arc<[Arc<str>]>;

type GroupId = u64;

/// Records by target host name. The resolver looks up exactly these names, and is notified only when the set changes.
/// Recomputing a record removes its names and adds them again, which is not a change.
///
/// Records with the same list of names form a *group*. The memory for an object with many records and many targets
/// then grows with the sum of the two numbers instead of their product.
#[derive(Debug, Default)]
pub(super) struct HostUsers {
    by_host: SortedMap<Arc<str>, BTreeSet<GroupId>>,
    by_list: SortedMap<HostList, GroupId>,
    groups: SortedMap<GroupId, BTreeSet<RecordId>>,
    last_group: GroupId,
    /// Names that may have lost their last user.
    idle: BTreeSet<Arc<str>>,
    added: bool,
}

impl HostUsers {
    /// Adds a record, and makes `hosts` share the list of its group.
    pub(super) fn add(&mut self, hosts: &mut HostList, key: &RecordId) {
        if hosts.is_empty() {
            return;
        }
        let group = if let Some((list, group)) = self.by_list.get_key_value(hosts) {
            hosts.clone_from(list);
            *group
        } else {
            self.add_group(hosts)
        };
        self.groups.entry(group).or_default().insert(key.clone());
    }

    fn add_group(&mut self, hosts: &HostList) -> GroupId {
        self.last_group += 1;
        self.by_list.insert(hosts.clone(), self.last_group);
        for host in hosts.iter() {
            self.added |= !self.by_host.contains_key(host);
            self.by_host.entry(host.clone()).or_default().insert(self.last_group);
        }
        self.last_group
    }

    pub(super) fn remove(&mut self, hosts: &HostList, key: &RecordId) {
        let Some(&group) = self.by_list.get(hosts) else { return };
        if !self.groups.get_mut(&group).is_some_and(|users| users.remove(key) && users.is_empty()) {
            return;
        }
        self.groups.remove(&group);
        self.by_list.remove(hosts);
        for host in hosts.iter() {
            if self.by_host.get_mut(host).is_some_and(|groups| groups.remove(&group) && groups.is_empty()) {
                self.idle.insert(host.clone());
            }
        }
    }

    /// Removes all users; their names are idle until a record uses them again.
    pub(super) fn remove_all(&mut self) {
        self.by_list.clear();
        self.groups.clear();
        for (host, groups) in &mut self.by_host {
            groups.clear();
            self.idle.insert(host.clone());
        }
    }

    /// Forgets idle names. True if the names differ from those at the last call.
    pub(super) fn take_changed(&mut self) -> bool {
        let mut changed = std::mem::take(&mut self.added);
        for host in std::mem::take(&mut self.idle) {
            if self.by_host.get(&host).is_some_and(BTreeSet::is_empty) {
                self.by_host.remove(&host);
                changed = true;
            }
        }
        changed
    }

    /// The records that use a name.
    pub(super) fn of(&self, host: &str) -> impl Iterator<Item = &RecordId> {
        self.by_host.get(host).into_iter().flatten().filter_map(|group| self.groups.get(group)).flatten()
    }

    /// All names.
    pub(super) fn names(&self) -> impl Iterator<Item = &Arc<str>> {
        self.by_host.keys()
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::{NamespacedName, RecordKind};

    use super::*;

    #[test]
    fn recomputing_a_record_is_not_a_change() {
        let key = RecordId::object(RecordKind::Service, NamespacedName::new("shop", "web"));
        let mut hosts: HostList = ["lb.test".into()].into();
        let mut users = HostUsers::default();
        users.add(&mut hosts, &key);
        assert!(users.take_changed());
        users.remove(&hosts, &key);
        users.add(&mut hosts, &key);
        assert!(!users.take_changed());
        users.remove_all();
        users.add(&mut hosts, &key);
        assert!(!users.take_changed());
        users.remove(&hosts, &key);
        assert!(users.take_changed());
        assert_eq!(users.names().count(), 0);
    }

    #[test]
    fn a_name_stays_until_its_last_user_is_removed() {
        let keys = ["a", "b", "c"].map(|name| RecordId::object(RecordKind::Service, NamespacedName::new("shop", name)));
        let list = |hosts: &str| -> HostList { hosts.split(' ').map(Arc::from).collect() };
        let mut lists = ["x y", "x y", "y"].map(list);
        let mut users = HostUsers::default();
        for (hosts, key) in lists.iter_mut().zip(&keys) {
            users.add(hosts, key);
        }
        assert!(Arc::ptr_eq(&lists[0], &lists[1]));
        assert!(users.take_changed());
        users.remove(&lists[0], &keys[0]);
        assert!(!users.take_changed());
        assert!(users.of("y").eq(&keys[1..]));
        users.remove(&lists[1], &keys[1]);
        assert!(users.take_changed());
        assert!(users.names().eq(lists[2].iter()));
    }
}
