//! [`Engine`] computes names and answers from *observations*, each of which says that one object was created, changed
//! or deleted.
//!
//! It owns four parts, and calls them in this order. The deletion guard holds back mass deletions, and the *facts*
//! store the objects, clusters and settings. The traffic state applies policies, health checks and drains. The *layers*
//! build the names: one layer for each view, and one for all views together.

mod check_inputs;
mod checks;
mod commands;
mod memory;
mod staged;
mod step;
mod transitions;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{RecordId, discovery::DiscoveryOptions, holders::NameMemory, view::View};

use self::check_inputs::CheckIndex;
pub use self::memory::Memory;
use crate::{
    facts::Facts,
    guard::{Guard, GuardReader},
    inspect::Inspector,
    layer::{DynamicRecords, Layers},
    options::Options,
    output::ServedView,
    traffic::{Traffic, TrafficOptions},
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
    /// Creates an engine without observations. Call the `with_` methods before it observes or remembers anything.
    pub fn new(options: Options) -> Self {
        Self::from_parts(Facts::new(options), Traffic::default())
    }

    fn from_parts(facts: Facts, traffic: Traffic) -> Self {
        Self {
            guard: Guard::default(),
            facts,
            traffic,
            layers: Layers::default(),
            started: false,
            checks: CheckIndex::default(),
        }
    }

    /// Copies the inputs that `records` need, or all. Nothing is computed until the copy is given an input.
    pub(crate) fn copy_for_simulation(&self, records: Option<&BTreeSet<RecordId>>) -> Self {
        // A subset is not enough if a record can depend on another record or on a DNSEndpoint.
        let records =
            if self.layers.has_own_targets() || self.layers.has_contested_endpoints() { None } else { records };
        let traffic = self.traffic.copy_for_simulation(&self.facts);
        let mut copy = Self::from_parts(self.facts.copy_for_simulation(records), traffic);
        copy.guard = self.guard.copy_for_simulation();
        copy.layers.set_views(self.views().to_vec());
        copy.layers.restore_replacements(&self.layers.save_replacements());
        copy.layers.copy_names(&self.layers);
        copy
    }

    /// Enables discovery.
    #[must_use]
    pub fn with_discovery(mut self, options: DiscoveryOptions) -> Self {
        self.facts.enable_discovery(options);
        self
    }

    /// Sets the TTL of the discovered names for which no annotation or policy sets one.
    #[must_use]
    pub fn with_discovery_ttl(mut self, ttl: Ttl) -> Self {
        self.facts.set_discovery_ttl(ttl);
        self
    }

    /// Sets the options of traffic management.
    #[must_use]
    pub fn with_traffic_options(mut self, options: TrafficOptions) -> Self {
        self.traffic.set_options(options);
        self
    }

    /// Sets `serve.views`.
    #[must_use]
    pub fn with_views(mut self, views: &[View]) -> Self {
        self.traffic.set_views(views);
        self.layers.set_views(views.iter().cloned().map(Arc::new).collect());
        self
    }

    /// Names the zones whose RRsets must leave room for signatures.
    #[must_use]
    pub fn with_signed_zones(mut self, zones: impl IntoIterator<Item = OwnerName>) -> Self {
        self.layers.add_signed_zones(zones);
        self
    }

    /// Sets `memberSelector`, which findings name.
    #[must_use]
    pub fn with_member_selector(mut self, selector: mcdns_model::LabelSelector) -> Self {
        self.facts.set_member_selector(selector);
        self
    }

    /// Names the zones whose clients query a provider, so that their default name server needs no address.
    #[must_use]
    pub fn with_provider_zones(mut self, zones: BTreeSet<OwnerName>) -> Self {
        self.facts.set_provider_zones(zones);
        self
    }

    /// Names the zones whose provider locates clients itself, so that mcdns may need no geolocation database.
    #[must_use]
    pub fn with_geolocated_zones(mut self, zones: BTreeSet<OwnerName>) -> Self {
        self.facts.set_geolocated_zones(zones);
        self
    }

    /// Names the zones that go to Route 53, each with the view that its publisher reads. There, the clients of each
    /// location count for the health of a name.
    #[must_use]
    pub fn with_route53_zones(mut self, zones: Vec<(OwnerName, Option<String>)>) -> Self {
        self.facts.set_route53_zones(zones);
        self
    }

    /// Sets which zones accept dynamic updates, with their records.
    #[must_use]
    pub fn with_dynamic_records(mut self, zones: BTreeMap<OwnerName, Arc<DynamicRecords>>) -> Self {
        self.layers.preset_dynamic_records(zones);
        self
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
