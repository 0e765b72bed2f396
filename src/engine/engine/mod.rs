//! [`Engine`] computes names and answers from *observations*, each of which says that one object was created, changed
//! or deleted.
//!
//! It owns four parts, and calls them in this order. The deletion guard holds back mass deletions, and the *facts*
//! store the objects, clusters and settings. The traffic state applies policies, health checks and drains. The *layers*
//! build the names: one layer for each view, and one for all views together.

mod check_inputs;
mod checks;
mod commands;
mod input;
mod memory;
mod peers;
mod step;
mod transitions;

use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

use mcdns_model::{RecordId, holders::NameMemory, view::View};

use self::check_inputs::CheckIndex;
pub use self::{
    input::{Input, Staged},
    memory::Memory,
    peers::{DrainSchedules, PeerDeletions, PeerInputs, RemoteChanges},
};
use crate::{
    facts::Facts,
    guard::{Guard, GuardReader},
    inspect::Inspector,
    layer::Layers,
    options::Setup,
    output::ServedView,
    traffic::Traffic,
};

/// Computes names and answers from observations.
#[derive(Debug)]
pub struct Engine {
    guard: Guard,
    facts: Facts,
    traffic: Traffic,
    layers: Layers,
    /// False until the first observations.
    started: bool,
    checks: CheckIndex,
}

impl Engine {
    /// Creates an engine without observations.
    pub fn new(setup: Setup) -> Self {
        let facts = Facts::new(&setup);
        let traffic = Traffic::new(setup.traffic, &setup.views);
        let views = setup.views.into_iter().map(Arc::new).collect();
        Self::from_parts(facts, traffic, Layers::new(views, setup.signed_zones, setup.dynamic_records))
    }

    fn from_parts(facts: Facts, traffic: Traffic, layers: Layers) -> Self {
        Self { guard: Guard::default(), facts, traffic, layers, started: false, checks: CheckIndex::default() }
    }

    /// Copies the time, and the inputs and timers that `records` need, or all. Nothing is computed until the copy is given
    /// an input.
    pub(crate) fn copy_for_simulation(&self, records: Option<&BTreeSet<RecordId>>) -> Self {
        // A subset is not enough if a record can depend on another record or on a DNSEndpoint.
        let records =
            if self.layers.has_own_targets() || self.layers.has_contested_endpoints() { None } else { records };
        let traffic = self.traffic.copy_for_simulation(&self.facts, records);
        let mut copy =
            Self::from_parts(self.facts.copy_for_simulation(records), traffic, self.layers.copy_for_simulation());
        copy.guard = self.guard.copy_for_simulation();
        copy
    }

    /// Like [`Engine::copy_for_simulation`], with all that is needed to release a hold, or to let one run out.
    pub(crate) fn copy_with_holds(&self) -> Self {
        let mut copy = self.copy_for_simulation(None);
        copy.guard = self.guard.copy_with_holds();
        copy.facts.copy_discovery(&self.facts);
        copy
    }

    /// Whether the deletion guard will decide about some objects without any further input.
    pub(crate) fn has_expiring_hold(&self) -> bool {
        self.guard.next_deadline().is_some()
    }

    /// Returns the deletion guard.
    pub fn guard(&self) -> GuardReader<'_> {
        self.guard.read(&self.facts)
    }

    /// Returns the objects, clusters and settings.
    pub fn facts(&self) -> &Facts {
        &self.facts
    }

    /// Returns the policies, health checks and drains.
    pub fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    /// Returns findings, statuses and explanations for all views together.
    pub fn inspect(&self) -> Inspector<'_> {
        Inspector::new(&self.facts, self.guard(), &self.traffic, &self.layers)
    }

    /// Returns the holders, former holders and mixed hosts.
    pub fn name_memory(&self) -> &NameMemory {
        self.layers.name_memory()
    }

    /// Returns how often a record has been computed in any view, which measures the engine's work.
    pub fn computations(&self) -> u64 {
        self.layers.computations()
    }

    /// Returns `serve.views`.
    pub fn views(&self) -> &[Arc<View>] {
        self.layers.views()
    }

    /// Returns the view that a source address selects.
    pub fn view_of(&self, client: IpAddr) -> Option<&View> {
        self.views().iter().map(|view| &**view).find(|view| view.has_client(client))
    }

    /// Returns what clients get in each view. An engine without views has one, which has no name.
    pub fn served(&self) -> impl Iterator<Item = ServedView<'_>> {
        self.inspect().served().map(ServedView)
    }

    /// Returns the served view with this name.
    pub fn in_view(&self, name: Option<&str>) -> Option<ServedView<'_>> {
        self.served().find(|served| served.view().map(|view| &*view.name) == name)
    }

    /// Returns the last of [`Engine::served`], which commands and DNSEndpoints use unless they name another.
    pub fn default_view(&self) -> ServedView<'_> {
        ServedView(self.inspect().each_view().last().unwrap_or_else(|| self.inspect()))
    }
}
