//! Lets a server that was away delete the configuration objects that another server has deleted over time.
//!
//! They vanish from that server's report at once, as they would after an accident. So each server states which
//! deletions have passed its own guard. A rebuilt or restored server has not listed what it lost.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::Arc,
};

use mcdns_engine::{Engine, Update};
use mcdns_model::{
    ObjectKey,
    site::{SiteName, Statement, StatementKey, config, facts},
};

use crate::digests::stable_hash;

/// The most deletions that a server lists. Older ones pass through the guard of a server that has missed them.
const MAX_RECENT: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct Removals {
    count: u64,
    recent: Arc<Vec<u32>>,
    pending: bool,
    /// The last count of each other server.
    stated: BTreeMap<SiteName, u64>,
    confirmed: Vec<ObjectKey>,
}

impl Removals {
    /// Takes the statements that differ between two versions of a server's report.
    pub(crate) fn follow(&mut self, site: &SiteName, is_own: bool, changes: &[(StatementKey, Option<Arc<Statement>>)]) {
        let stated = changes.iter().find_map(|(_, statement)| match statement.as_deref()? {
            Statement::Fact(facts::Statement::Removals { count, recent, pending }) => Some((*count, recent, *pending)),
            _ => None,
        });
        let Some((count, recent, pending)) = stated else { return };
        if is_own {
            if count > self.count {
                (self.count, self.recent) = (count, Arc::clone(recent));
            }
            return;
        }
        let withdrawn = changes.iter().filter_map(|change| match change {
            (StatementKey::Config(config::Key::Object(key)), None) => Some(key),
            _ => None,
        });
        let before = self.stated.insert(site.clone(), count).unwrap_or(0);
        if !pending {
            let unseen = count.saturating_sub(before).try_into().unwrap_or(usize::MAX);
            let deleted: BTreeSet<_> = recent.iter().rev().take(unseen).collect();
            self.confirmed.extend(withdrawn.filter(|key| deleted.contains(&hash(key))).cloned());
        }
    }

    /// Tells the engine which deletions in its next step need no guard.
    pub(super) fn confirm(&mut self, engine: &mut Engine) {
        engine.confirm_deletions(take(&mut self.confirmed));
    }

    /// Notes the deletions in an update. Returns whether the statement has changed.
    pub(super) fn review(&mut self, engine: &Engine, update: &Update) -> bool {
        let (before, namespace) = ((self.count, self.pending), &engine.options().system_namespace);
        let removed = update.accepted.iter().filter(|one| one.object.is_none() && one.key.is_shared(namespace));
        for one in removed {
            self.count = self.count.saturating_add(1);
            Arc::make_mut(&mut self.recent).push(hash(&one.key));
        }
        if self.recent.len() > MAX_RECENT {
            self.recent = self.recent[self.recent.len() - MAX_RECENT..].to_vec().into();
        }
        self.pending = engine.has_pending_deletions();
        before != (self.count, self.pending)
    }

    pub(super) fn statement(&self) -> Option<facts::Statement> {
        (self.count > 0).then_some(facts::Statement::Removals {
            count: self.count,
            recent: Arc::clone(&self.recent),
            pending: self.pending,
        })
    }
}

fn hash(key: &ObjectKey) -> u32 {
    stable_hash(&serde_json::to_vec(key).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use mcdns_model::ResourceKind;

    use super::*;

    #[test]
    fn neither_other_deletions_nor_earlier_ones_confirm_a_loss() {
        let key = |name: &str| ObjectKey::host(ResourceKind::ServiceRecord, "shop", name);
        let mut removals = Removals::default();
        let mut follow = |deleted: &[&str], withdrawn: &[&str]| {
            let recent = Arc::new(deleted.iter().map(|name| hash(&key(name))).collect());
            let statement = facts::Statement::Removals { count: deleted.len() as u64, recent, pending: false };
            let mut changes = vec![(StatementKey::Fact(facts::Key::Removals), Some(Statement::Fact(statement).into()))];
            changes.extend(withdrawn.iter().map(|name| (StatementKey::Config(config::Key::Object(key(name))), None)));
            removals.follow(&"ohio".into(), false, &changes);
        };
        follow(&["recreated"], &[]);
        follow(&["recreated", "a", "b", "deleted"], &["deleted", "lost", "recreated"]);
        assert_eq!(removals.confirmed, [key("deleted")]);
    }
}
