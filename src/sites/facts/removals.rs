//! Lets a server that was away delete the configuration objects that another server has deleted over time.
//!
//! They vanish from that server's report at once, as they would after an accident. So each server states how many
//! deletions have passed its own guard. A rebuilt or restored server has not counted what it lost.

use std::{collections::BTreeMap, mem::take, sync::Arc};

use mcdns_engine::{Engine, Update};
use mcdns_model::{
    ObjectKey,
    site::{SiteName, Statement, StatementKey, config, facts},
};

#[derive(Debug, Default)]
pub(crate) struct Removals {
    count: u64,
    pending: bool,
    /// The last count of each other server.
    stated: BTreeMap<SiteName, u64>,
    confirmed: Vec<ObjectKey>,
}

impl Removals {
    /// Takes the statements that differ between two versions of a server's report.
    pub(crate) fn follow(&mut self, site: &SiteName, is_own: bool, changes: &[(StatementKey, Option<Arc<Statement>>)]) {
        let stated = changes.iter().find_map(|(_, statement)| match statement.as_deref()? {
            Statement::Fact(facts::Statement::Removals { count, pending }) => Some((*count, *pending)),
            _ => None,
        });
        let Some((count, pending)) = stated else { return };
        if is_own {
            self.count = self.count.max(count);
            return;
        }
        let withdrawn = changes.iter().filter_map(|change| match change {
            (StatementKey::Config(config::Key::Object(key)), None) => Some(key),
            _ => None,
        });
        let before = self.stated.insert(site.clone(), count).unwrap_or(0);
        if !pending && count.saturating_sub(before) >= withdrawn.clone().count() as u64 {
            self.confirmed.extend(withdrawn.cloned());
        }
    }

    /// Tells the engine which deletions in its next step need no guard.
    pub(super) fn confirm(&mut self, engine: &mut Engine) {
        engine.confirm_deletions(take(&mut self.confirmed));
    }

    /// Counts the deletions in an update. Returns whether the statement has changed.
    pub(super) fn review(&mut self, engine: &Engine, update: &Update) -> bool {
        let (before, namespace) = (self.statement(), &engine.options().system_namespace);
        let removed = update.accepted.iter().filter(|one| one.object.is_none() && one.key.is_shared(namespace));
        (self.count, self.pending) =
            (self.count.saturating_add(removed.count() as u64), engine.has_pending_deletions());
        before != self.statement()
    }

    pub(super) fn statement(&self) -> Option<facts::Statement> {
        (self.count > 0).then_some(facts::Statement::Removals { count: self.count, pending: self.pending })
    }
}
