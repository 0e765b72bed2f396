//! Builds the first state from the settings, the state directory and the first event of each source.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_catalog::{Catalog, read_note};
use mcdns_dns::{OwnerName, Ttl};
use mcdns_engine::{DEFAULT_TTL, DeletionGuard, DynamicRecords, Engine, FailbackRole, Options, TrafficOptions};
use mcdns_model::{
    InventoryReport, Observation, ResourceKind, Timestamp, collections::SortedMap, discovery::DiscoveryOptions,
    site::SiteOptions, view::View,
};
use mcdns_serve::SnapshotStore;
use mcdns_sites::Sites;
use mcdns_state::HistoryLimits;

use super::{AddressWait, ClientInputs, Role, State, withhold_zones};
use crate::{
    Change, Commit, OpenState, Overlay, SourceEvent,
    journal::{CORDONS_NOTE, Journal, LISTS_NOTE, MEMORY_NOTE, SITES_NOTE, TRAFFIC_NOTE, saved_site_reports},
    reports::Reports,
    site_rounds,
    startup::Startup,
    status::SourceStatuses,
};

/// What a [`State`] starts from.
#[derive(Default)]
pub struct Setup {
    /// Options of the engine; `None` if the server only serves zone files.
    pub options: Option<Options>,
    /// Options of traffic management.
    pub traffic: TrafficOptions,
    /// Options of discovery.
    pub discovery: DiscoveryOptions,
    /// The zones that accept updates, with their stored records.
    pub dynamic_records: BTreeMap<OwnerName, Arc<DynamicRecords>>,
    /// Thresholds for holding deletions.
    pub deletion_guard: DeletionGuard,
    /// Limits of the history of changed names, if there is no state directory.
    pub history: HistoryLimits,
    /// The state directory.
    pub state: Option<OpenState>,
    /// The first event of each source.
    pub events: Vec<SourceEvent>,
    /// Decides which source wins; needed if two sources can report the same object.
    pub overlay: Option<Overlay>,
    /// Replicas agree on serials through a leader, and an [`Input::Role`](super::Input::Role) will follow.
    pub replicated: bool,
    /// Whether to report a finding if the sources have no objects.
    pub expects_objects: bool,
    /// Whether readiness, publishing and NXDOMAIN answers wait until the saved objects and health check results are
    /// refreshed. This requires a running health checker.
    pub renews_state: bool,
    /// This site's settings.
    pub site: SiteOptions,
    /// `serve.views`. [`Runtime::launch`](crate::Runtime::launch) takes them from its settings.
    pub views: Vec<View>,
    /// The zones whose clients query a provider; also from the settings.
    pub provider_zones: BTreeSet<OwnerName>,
    /// The zones whose provider locates clients itself; also from the settings.
    pub geolocated_zones: BTreeSet<OwnerName>,
    /// The zones that go to Route 53, each with the view of its publisher; also from the settings.
    pub route53_zones: Vec<(OwnerName, Option<String>)>,
    /// `memberSelector`; also from the settings.
    pub member_selector: mcdns_model::LabelSelector,
    /// `sources.discovery.ttl`, or `None` for its default; also from the settings.
    pub discovery_ttl: Option<Ttl>,
}

impl State {
    /// Recovers the state directory, applies the first events and serves the result from `store`.
    pub fn from_setup(setup: Setup, store: Arc<SnapshotStore>, now: Timestamp) -> (Self, Commit) {
        let Setup {
            options,
            traffic,
            discovery,
            dynamic_records,
            deletion_guard,
            history,
            mut state,
            events,
            overlay,
            replicated,
            expects_objects,
            renews_state,
            site,
            views,
            provider_zones,
            geolocated_zones,
            route53_zones,
            member_selector,
            discovery_ttl,
        } = setup;
        let syncs = events.iter().any(|event| event.status.as_ref().is_some_and(|status| status.sync.is_some()));
        let is_new = !state.as_ref().is_some_and(|(_, recovered)| recovered.has_federation());
        let defers = syncs && is_new;
        let recovered = state.iter().flat_map(|(_, recovered)| &recovered.objects);
        let clusters: SortedMap<_, _> =
            recovered.filter(|(key, _)| key.kind == ResourceKind::Cluster).cloned().collect();
        let (computes, options) = (options.is_some(), options.unwrap_or_default());
        let signed = events.iter().flat_map(|event| &event.changes).filter_map(|change| match change {
            Change::Signer(apex, _) => Some(apex.clone()),
            _ => None,
        });
        let mut this = Self {
            deferred_options: defers.then(|| options.clone()),
            engine: Engine::new(withhold_zones(options, defers))
                .with_traffic_options(traffic)
                .with_discovery(discovery)
                .with_discovery_ttl(discovery_ttl.unwrap_or(DEFAULT_TTL))
                .with_provider_zones(provider_zones)
                .with_geolocated_zones(geolocated_zones)
                .with_route53_zones(route53_zones)
                .with_member_selector(member_selector)
                .with_signed_zones(signed)
                .with_dynamic_records(dynamic_records)
                .with_views(&views),
            catalog: Catalog::new(store, replicated),
            journal: Journal::new(history),
            sources: SourceStatuses::default(),
            overlay,
            role: Role { leads: false, may_publish: !replicated },
            follows: true,
            reports: Reports::default(),
            sites: Sites::new(site),
            awaits_servers: true,
            startup: if renews_state { Startup::new(now) } else { Startup::default() },
            is_new,
            unknown_list: None,
            rejected_token: None,
            shared_holds: None,
            source_holds: SortedMap::new(),
            addresses: if syncs { AddressWait::Syncing } else { AddressWait::Over },
            expects_objects,
            paused: false,
            review_at: Some(now),
            has_stale_findings: true,
            records: 0,
            clients: ClientInputs::default(),
        };
        if defers {
            this.sites.config.await_host();
        }
        this.engine.set_deletion_guard(deletion_guard);
        this.engine.set_failback_role(FailbackRole::Starting, now);
        let mut commit = Commit { initial: true, ..Commit::default() };
        if let Some((state, recovered)) = &mut state {
            this.catalog.recover_from(state.clone(), recovered);
        }
        this.restrict_catalog();
        if let Some((state, mut recovered)) = state {
            if computes {
                this.recover_engine(&mut recovered, now, &mut commit);
            }
            this.journal.attach(state, recovered);
        }
        // Load all objects in one batch, so that no name is computed without the addresses from another source.
        let mut first = Vec::new();
        for mut event in events {
            this.merge(&mut event);
            for change in event.changes.extract_if(.., |change| matches!(change, Change::Objects(..))) {
                if let Change::Objects(mut observations, _) = change {
                    first.append(&mut observations);
                }
            }
            this.apply_event(event, now, &mut commit);
        }
        if computes {
            // A cordon that was set at this replica ends when the cluster's own object, such as its KubeFedCluster, is
            // reported anew in an `InventoryReport`. A cluster that equals its saved copy must therefore not count as
            // reported.
            let mut report = InventoryReport::of(&first);
            for Observation { key, object } in &first {
                if clusters.get(key).zip(object.as_ref()).is_some_and(|(old, new)| old.resource == new.resource) {
                    report.reported.remove(&key.name);
                }
            }
            this.substitute();
            site_rounds::prepare_step(&mut this.sites, &mut this.engine, &mut first, now);
            this.compute(now, &mut commit, |engine| engine.apply(&first, &report, Some(now)));
        }
        this.advance(now, &mut commit);
        this.collect_traffic(now, &mut commit);
        (this, commit)
    }

    fn recover_engine(&mut self, recovered: &mut mcdns_state::Recovered, now: Timestamp, commit: &mut Commit) {
        if let Some(memory) = read_note(&recovered.notes, MEMORY_NOTE) {
            self.engine.remember(memory);
        }
        self.reports.recover(read_note(&recovered.notes, LISTS_NOTE).unwrap_or_default());
        self.engine.remember_traffic(read_note(&recovered.notes, TRAFFIC_NOTE).unwrap_or_default());
        let objects: Vec<_> =
            recovered.objects.drain(..).map(|(key, object)| Observation { key, object: Some(object) }).collect();
        self.engine.preset_cordons(read_note(&recovered.notes, CORDONS_NOTE).unwrap_or_default());
        self.sites.recover(
            read_note(&recovered.notes, SITES_NOTE).unwrap_or_default(),
            &saved_site_reports(&recovered.notes),
        );
        if self.sites.roster.is_linked() {
            commit.sites = true;
            self.reports.set_link(self.sites.roster.own_link());
            self.startup.await_sites(now);
            // Apply the other sites' saved reports in the same step as the local objects, so that a restart changes no
            // name.
            let changes = self.sites.resolve_recovered(&self.engine, now);
            site_rounds::stage(&mut self.engine, changes);
        }
        if !objects.is_empty() {
            // The inventory report is empty, because saved clusters that counted as newly reported would lose their
            // cordons.
            self.compute(now, commit, |engine| engine.apply(&objects, &InventoryReport::default(), Some(now)));
        }
    }
}
