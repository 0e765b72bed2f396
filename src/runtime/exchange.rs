//! Decides what a replica writes for other servers. `mcdns-control` and the simulations supply the I/O.

use std::{collections::BTreeSet, mem::replace, sync::Arc};

use mcdns_engine::SharedHolds;
use mcdns_model::{ObjectKey, collections::SortedSet, holders::NameHolders, site::StatementKey};
use mcdns_sites::report::Planner;

use crate::{State, commit::Commit, state::Input};

/// One replica's side of the exchange of holds and name holders through a `ConfigMap`.
#[derive(Debug, Default)]
pub struct HoldsExchange {
    /// Checksums of the holds that this replica must not add as a follower: those that have been in the `ConfigMap`
    /// before, and those that the replica had at startup.
    known: BTreeSet<String>,
    has_synced: bool,
    /// The name holders that this replica knew at its last exchange.
    offered: NameHolders,
    /// Whether the `ConfigMap` had any content when it was last read. If so, the next read is passed to the engine
    /// even if the `ConfigMap` has become empty.
    had_content: bool,
}

impl HoldsExchange {
    /// Returns the input that passes the `ConfigMap` to the engine, if one is needed.
    pub fn read(&mut self, stored: &SharedHolds, host_only: bool) -> Option<Input> {
        self.known.extend(stored.checksums().map(str::to_owned));
        let has_content = *stored != SharedHolds::default();
        let had_content = replace(&mut self.had_content, has_content);
        (had_content || has_content).then(|| Input::SharedHolds(stored.clone().for_server(host_only)))
    }

    /// Returns what the `ConfigMap` should contain. The leader makes it equal to its own holds. A follower only adds a
    /// release, a hold or a name holder that the leader did not see.
    pub fn plan(&mut self, stored: &SharedHolds, own: &SharedHolds, leads: bool) -> SharedHolds {
        // Objects that were deleted one by one while this replica was down look like a mass deletion at startup. A
        // follower therefore does not share the holds that it starts with.
        if !replace(&mut self.has_synced, true) {
            self.known.extend(own.checksums().map(str::to_owned));
        }
        if leads {
            return own.clone().merged(stored.clone(), |_| false);
        }
        let shared = stored.clone().with_new_holders(own.holders(), &self.offered);
        shared.merged(own.clone(), |checksum| !self.known.contains(checksum))
    }

    /// Records that the `ConfigMap` has the result of [`Self::plan`].
    pub fn confirm(&mut self, own: &SharedHolds) {
        self.known.extend(own.checksums().map(str::to_owned));
        self.offered.clone_from(own.holders());
    }
}

/// The items of the site's report that have changed since it was last planned.
#[derive(Debug, Default)]
pub struct ChangedItems {
    exporters: BTreeSet<ObjectKey>,
    statements: SortedSet<StatementKey>,
    clusters: bool,
}

impl ChangedItems {
    /// Adds the changes of a commit.
    pub fn note(&mut self, commit: &Commit) {
        self.statements.extend(commit.statements.iter().cloned());
        for update in &commit.updates {
            self.exporters.extend(update.exporters.iter().cloned());
            self.clusters |= update.all_records;
        }
    }

    /// Passes the changed items, or `all` items, to the planner, which computes the objects to write.
    pub fn apply(self, planner: &mut Planner, state: &State, all: bool) {
        let engine = state.engine();
        let lists = state.lists().iter().map(|(list, state)| (list.clone(), *state));
        planner.set_lists(Arc::clone(engine.facts().discovery_domain()), lists);
        planner.set_list_versions(state.report_dates());
        if all || self.clusters {
            planner.set_clusters(engine.facts().report_clusters());
        }
        for key in if all { engine.facts().exporters() } else { self.exporters } {
            let entry = engine.facts().report_entry(&key);
            planner.set(key, entry);
        }
        let sites = state.sites();
        planner.set_role(sites.roster.own_link().map_or(sites.roster.options().role, |link| link.role));
        planner.set_header(sites.header(engine));
        for key in if all { sites.statement_keys().collect() } else { self.statements } {
            let statement = sites.statement(&key);
            planner.set_statement(key, statement);
        }
    }
}
