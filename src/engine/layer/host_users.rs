//! Which records have which host names among their targets.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::RecordId;

/// Records by host name. A resolver looks up exactly these names and is told only when they change. A recomputed record
/// gives up its names and takes them again, which does not count as a change.
#[derive(Debug, Default)]
pub(super) struct HostUsers {
    users: BTreeMap<Arc<str>, BTreeSet<RecordId>>,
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
    pub(super) fn settle(&mut self) -> bool {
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
    fn a_record_that_is_computed_anew_changes_nothing() {
        let key = RecordId::object(RecordKind::Service, NamespacedName::new("shop", "web"));
        let host: Arc<str> = "lb.test".into();
        let mut users = HostUsers::default();
        users.add(&host, &key);
        assert!(users.settle());
        users.remove(&host, &key);
        users.add(&host, &key);
        assert!(!users.settle());
        users.remove_all();
        users.add(&host, &key);
        assert!(!users.settle());
        users.remove(&host, &key);
        assert!(users.settle());
        assert_eq!(users.names().count(), 0);
    }
}
