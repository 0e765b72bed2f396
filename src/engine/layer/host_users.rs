//! Indexes records by the host names among their targets.
//!
//! If a load balancer has a host name instead of an address, a resolver must look it up. The index says which names to
//! look up, and which records (*users*) to recompute when an answer changes.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{RecordId, collections::SortedMap};

/// Records by target host name. The resolver looks up exactly these names, and is notified only when the set changes.
/// Recomputing a record removes its names and adds them again, which is not a change.
#[derive(Debug, Default)]
pub(super) struct HostUsers {
    users: SortedMap<Arc<str>, BTreeSet<RecordId>>,
    /// Names that may have lost their last user.
    idle: BTreeSet<Arc<str>>,
    added: bool,
}

impl HostUsers {
    pub(super) fn add(&mut self, host: &Arc<str>, key: &RecordId) {
        let users = self.users.entry(host.clone()).or_insert_with(|| {
            self.added = true;
            BTreeSet::new()
        });
        users.insert(key.clone());
    }

    pub(super) fn remove(&mut self, host: &Arc<str>, key: &RecordId) {
        if let Some(users) = self.users.get_mut(host) {
            users.remove(key);
            if users.is_empty() {
                self.idle.insert(host.clone());
            }
        }
    }

    /// Removes all users; their names are idle until a record uses them again.
    pub(super) fn remove_all(&mut self) {
        for (host, users) in &mut self.users {
            users.clear();
            self.idle.insert(host.clone());
        }
    }

    /// Forgets idle names. True if the names differ from those at the last call.
    pub(super) fn take_changed(&mut self) -> bool {
        let mut changed = std::mem::take(&mut self.added);
        for host in std::mem::take(&mut self.idle) {
            if self.users.get(&host).is_some_and(BTreeSet::is_empty) {
                self.users.remove(&host);
                changed = true;
            }
        }
        changed
    }

    /// The records that use a name.
    pub(super) fn of(&self, host: &str) -> impl Iterator<Item = &RecordId> {
        self.users.get(host).into_iter().flatten()
    }

    /// All names.
    pub(super) fn names(&self) -> impl Iterator<Item = &Arc<str>> {
        self.users.keys()
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::{NamespacedName, RecordKind};

    use super::*;

    #[test]
    fn recomputing_a_record_is_not_a_change() {
        let key = RecordId::object(RecordKind::Service, NamespacedName::new("shop", "web"));
        let host: Arc<str> = "lb.test".into();
        let mut users = HostUsers::default();
        users.add(&host, &key);
        assert!(users.take_changed());
        users.remove(&host, &key);
        users.add(&host, &key);
        assert!(!users.take_changed());
        users.remove_all();
        users.add(&host, &key);
        assert!(!users.take_changed());
        users.remove(&host, &key);
        assert!(users.take_changed());
        assert_eq!(users.names().count(), 0);
    }
}
