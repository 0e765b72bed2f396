//! From observations to patches, in proportion to what changed.
//!
//! ```text
//!   observations ─► holds ─► model ─► touched ─┬─ Domain, new level ──► everything
//!                                              ├─ cluster ────────────► records with something there
//!                                              ├─ record, host name ──► those records
//!                                              └─ foreign RRsets ─────► those names
//!                   records computed anew ─► names that may differ ─► composed, compared ─► Patch
//! ```
//!
//! The full computation is the same code with every record and every name; a test checks that both have the same
//! result.

use std::{
    any::Any,
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use mcdns_answer::{Entry, Patch, PatchError, Snapshot, Views, ZonePatch};
use mcdns_dns::{OwnerName, RecordType, Rrset, Serial, Soa};
use mcdns_model::{InventoryReport, Object, Observation, RecordId, Timestamp, discovery::DiscoveryOptions, view::View};

use super::{
    accept::{Accepted, accept},
    claims::Claims,
    cluster_set::ChangedImports,
    clusters::Clusters,
    domains::keep_zones,
    dynamic::Dynamic,
    foreign::Foreign,
    former::TargetHistory,
    hold::{Counts, Holds},
    host_users::HostUsers,
    partial::KnownTargets,
    record_state::RecordState,
    traffic::Traffic,
    unsettled::{WaitingNames, Waits},
    update::Update,
    views::Layer,
    wire::alias_rrset,
    zones::Zones,
};
use crate::{
    adapters::Discovery,
    options::Options,
    shared::Shared,
    small::repack,
    store::{Lookup, Touched, ViewedModel},
};

/// All observed facts, and the names and answers that follow from them.
#[derive(Debug)]
pub struct Engine {
    pub(super) options: Shared<Options>,
    pub(crate) model: ViewedModel,
    pub(super) clusters: Shared<Clusters>,
    pub(super) zones: Shared<Zones>,
    pub(super) claims: Shared<Claims>,
    pub(super) records: Shared<BTreeMap<RecordId, RecordState>>,
    pub(super) foreign: Shared<Foreign>,
    pub(super) dynamic: Shared<Dynamic>,
    pub(super) holds: Shared<Holds>,
    pub(super) counts: Shared<Counts>,
    pub(super) host_users: Shared<HostUsers>,
    /// The routes and discovered Ingresses that ask for each host.
    pub(super) requesters: Shared<BTreeMap<Arc<str>, BTreeSet<RecordId>>>,
    pub(super) traffic: Traffic,
    pub(super) discovery: Shared<Discovery>,
    /// The views of `sources.clusterSet` other than the default one, and whether that has been read.
    pub(super) cluster_views: Option<Arc<Views>>,
    pub(super) has_default_view: bool,
    /// Names that may have changed for publishers in more than their RRsets, since the last update.
    pub(super) resettled: BTreeSet<OwnerName>,
    /// Records that wait for a resolver, and their names, once they were requested.
    pub(super) waiting: Shared<BTreeSet<RecordId>>,
    pub(super) waiting_names: Shared<OnceLock<Arc<WaitingNames>>>,
    pub(super) waits: Shared<Waits>,
    pub(super) known_targets: Shared<KnownTargets>,
    pub(super) target_history: Shared<TargetHistory>,
    /// The time of the last observation; none without a clock.
    pub(super) now: Option<Timestamp>,
    pub(super) snapshot: Snapshot,
    /// `serve.views`.
    pub(super) configured_views: Arc<[Arc<View>]>,
    /// One for each of those; empty while the layer of a view is in place.
    pub(super) layers: Vec<Layer>,
    /// What [`Engine::substitute`] has touched since the last observations.
    pub(super) staged: BTreeSet<Touched>,
    /// False until the first update.
    started: bool,
    /// What the released methods lend out, in its released form. Every update clears it.
    pub(crate) released_views: OnceLock<Box<dyn Any + Send + Sync>>,
}

/// The input of the computation of one record.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(super) options: &'a Options,
    pub(super) model: &'a ViewedModel,
    pub(super) clusters: &'a Clusters,
    pub(super) zones: &'a Zones,
    pub(super) traffic: &'a Traffic,
    pub(super) now: Option<Timestamp>,
}

/// [`Context`] with the results of all records.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Published<'a> {
    pub(super) context: Context<'a>,
    pub(super) claims: &'a Claims,
    pub(super) records: &'a BTreeMap<RecordId, RecordState>,
    pub(super) foreign: &'a Foreign,
    pub(super) dynamic: &'a Dynamic,
    pub(super) discovery: &'a Discovery,
}

/// The names to compose again.
#[derive(Debug, Clone)]
pub(super) enum Affected {
    All,
    Names(BTreeSet<OwnerName>),
}

impl Engine {
    /// An engine without observations, which serves only what the options hold.
    pub fn new(options: Options) -> Self {
        Self {
            options: options.into(),
            model: ViewedModel::default(),
            clusters: Shared::default(),
            zones: Shared::default(),
            claims: Shared::default(),
            records: Shared::default(),
            foreign: Shared::default(),
            dynamic: Shared::default(),
            holds: Shared::default(),
            counts: Shared::default(),
            host_users: Shared::default(),
            requesters: Shared::default(),
            traffic: Traffic::default(),
            discovery: Shared::default(),
            cluster_views: None,
            has_default_view: false,
            resettled: BTreeSet::new(),
            waiting: Shared::default(),
            waiting_names: Shared::default(),
            waits: Shared::default(),
            known_targets: Shared::default(),
            target_history: Shared::default(),
            now: None,
            snapshot: Snapshot::default(),
            configured_views: Arc::default(),
            layers: Vec::new(),
            staged: BTreeSet::new(),
            started: false,
            released_views: OnceLock::new(),
        }
    }

    /// Returns an engine without views that shares all state with this one. It must be dropped before this one changes.
    pub(super) fn lend(&self) -> Self {
        Self {
            options: self.options.clone(),
            model: self.model.clone(),
            clusters: self.clusters.clone(),
            zones: self.zones.clone(),
            claims: self.claims.clone(),
            records: self.records.clone(),
            foreign: self.foreign.clone(),
            dynamic: self.dynamic.clone(),
            holds: self.holds.clone(),
            counts: self.counts.clone(),
            host_users: self.host_users.clone(),
            requesters: self.requesters.clone(),
            traffic: self.traffic.clone(),
            discovery: self.discovery.clone(),
            cluster_views: self.cluster_views.clone(),
            resettled: BTreeSet::new(),
            waiting: self.waiting.clone(),
            waiting_names: self.waiting_names.clone(),
            waits: self.waits.clone(),
            known_targets: self.known_targets.clone(),
            target_history: self.target_history.clone(),
            snapshot: self.snapshot.clone(),
            configured_views: self.configured_views.clone(),
            layers: Vec::new(),
            staged: BTreeSet::new(),
            released_views: OnceLock::new(),
            ..*self
        }
    }

    /// Enables discovery in an engine that has not observed anything yet.
    #[must_use]
    pub fn with_discovery(mut self, options: DiscoveryOptions) -> Self {
        self.discovery.options = options;
        self
    }

    /// Names the zones whose RRsets must leave room for signatures, in an engine that has not observed anything yet.
    #[must_use]
    pub fn with_signed_zones(mut self, zones: impl IntoIterator<Item = OwnerName>) -> Self {
        self.zones.signed.extend(zones);
        self
    }

    /// The options of discovery.
    pub fn discovery_options(&self) -> &DiscoveryOptions {
        &self.discovery.options
    }

    /// Returns the current snapshot.
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Returns the host names among all targets, which a resolver must look up.
    pub fn host_names(&self) -> impl Iterator<Item = &Arc<str>> {
        let of_views = self.layers.iter().flat_map(|layer| layer.host_users.names());
        let more: BTreeSet<_> = of_views.filter(|host| self.host_users.of(host).next().is_none()).collect();
        self.host_users.names().chain(more)
    }

    /// True if a resolver has answered for each of [`Engine::host_names`], even if the answer was that there are no
    /// addresses.
    pub fn knows_host_names(&self) -> bool {
        self.host_names().all(|name| self.model.addresses_of(name) != Lookup::Unread)
    }

    /// Applies observations and returns what changed; an empty slice only lets time pass. Without a clock (`now` is
    /// none), every grace period counts as over.
    ///
    /// Every observed cluster counts as reported by its inventory; see [`Engine::apply`].
    pub fn load(&mut self, observations: &[Observation], now: Option<Timestamp>) -> Update {
        self.apply(observations, &InventoryReport::of(observations), now)
    }

    /// Like [`Engine::load`], for a source that also observes clusters by probing them.
    pub fn apply(&mut self, observations: &[Observation], report: &InventoryReport, now: Option<Timestamp>) -> Update {
        let is_set_back = self.set_clock(now);
        let first = !std::mem::replace(&mut self.started, true);
        let mut accepted = self.guard_deletions(observations, report, now);
        keep_zones(&mut accepted, &self.model);
        Discovery::carry_over(&mut accepted, &self.model, now);
        let (mut touched, events) = self.store(&accepted);
        // The first objects come in bulk, from a directory or the saved state.
        if first {
            self.model.repack();
            self.discovery.repack();
        }
        touched.append(&mut self.staged);
        touched.extend(self.returned(&accepted).into_iter().map(Touched::Record));
        self.in_each_layer(|engine| touched.extend(engine.waits.take_ended(now).into_iter().map(Touched::Record)));
        self.touch_traffic(&mut touched, is_set_back);
        // Clusters are examined only when one of them is touched or a grace period ends, so that the many changes of
        // endpoints in between do not cost more with more clusters.
        let overruled = self.overrule_cordons(&report.reported);
        let clusters_touched =
            overruled || is_set_back || touched.iter().any(|touched| matches!(touched, Touched::Cluster(_)));
        let grace_over = self.is_grace_over();
        let (clusters, levels_changed) = if first || clusters_touched || grace_over {
            self.clusters.refresh(&self.model, &self.options, now)
        } else {
            (Vec::new(), false)
        };
        let domains_touched = touched.iter().any(|touched| matches!(touched, Touched::Domain(_)));
        let cluster_set_changed = self.review_cluster_set(&clusters);
        if first || levels_changed || cluster_set_changed || domains_touched {
            self.recompute_everything();
            if first {
                self.in_each_layer(|engine| repack(&mut engine.records));
            }
            let update = self.update(Affected::All, accepted);
            // `all_records` does not cover deleted records.
            let records = touched.into_iter().filter_map(|touched| match touched {
                Touched::Record(key) => Some(key),
                _ => None,
            });
            let (records, causes) = (records.collect(), self.causes(events, &clusters, &update));
            return Update { records, all_records: true, causes, ..update };
        }
        let (names, records) = self.recompute(&touched, &clusters);
        let update = self.update(Affected::Names(names), accepted);
        let causes = self.causes(events, &clusters, &update);
        // Every record has an entry for the cluster in its status.
        Update { records, all_records: clusters_touched || grace_over, causes, ..update }
    }

    /// Replaces the options, for instance when a master file has changed; everything is recomputed.
    pub fn replace_options(&mut self, options: Options, now: Option<Timestamp>) -> Update {
        *self.options = options;
        self.set_clock(now);
        self.discovery.review_deadlines();
        self.discovery.refresh(&mut self.model, &self.options, now);
        self.clusters.refresh(&self.model, &self.options, now);
        self.recompute_everything();
        let update = self.update(Affected::All, Vec::new());
        Update { all_records: true, ..update }
    }

    /// Applies all differences to the snapshots.
    pub(super) fn update(&mut self, affected: Affected, accepted: Vec<Observation>) -> Update {
        self.released_views.take();
        let imports = self.take_changed_imports(&affected);
        let mut views = Vec::new();
        self.in_each_view(|engine| views.push(engine.update_layer(affected.clone(), imports.clone())));
        let mut update = self.update_layer(affected, imports);
        for part in &mut views {
            update.host_names_changed |= part.host_names_changed;
            update.refused.append(&mut part.refused);
            // A zone has one serial for all views.
            for apex in part.patch.zones.keys() {
                update.patch.zones.entry(apex.clone()).or_default();
            }
        }
        let exporters = std::mem::take(&mut self.discovery.changed_exporters);
        Update { accepted, exporters, asked: self.discovery.remote_change.take(), views, ..update }
    }

    fn update_layer(&mut self, mut affected: Affected, imports: ChangedImports) -> Update {
        self.update_views(&mut affected, imports);
        let steered = self.steering_changes(&affected);
        let is_full = matches!(affected, Affected::All);
        let (patch, changes) = self.difference(affected);
        let Accepted { snapshot, patch, changes, refused } = accept(&self.snapshot, patch, changes);
        self.snapshot = snapshot;
        for (name, answers) in steered {
            self.snapshot.steering_mut().set(name, answers);
        }
        if let Some((apex, views)) = self.served_views() {
            self.snapshot.set_views(&apex, views);
        }
        for (apex, leaves) in self.dynamic.attributes().filter(|(apex, _)| patch.zones.contains_key(*apex)) {
            self.snapshot.see_through(apex, leaves);
        }
        if is_full {
            self.mark_generated();
        }
        let host_names_changed = self.host_users.settle();
        let resettled = std::mem::take(&mut self.resettled);
        let view = self.view().map(|view| view.name.clone());
        Update { patch, changes, refused, host_names_changed, resettled, view, ..Update::default() }
    }

    /// Lets all addresses rotate except those of static records.
    fn mark_generated(&mut self) {
        let has_order =
            |rrset: &Rrset| matches!(rrset.record_type, RecordType::A | RecordType::AAAA) && rrset.data().len() > 1;
        for zone in &self.zones.list {
            let names = zone.static_zone.iter().flat_map(|static_zone| &static_zone.names);
            let names = names.filter(|(_, rrsets)| rrsets.iter().any(has_order));
            self.snapshot.mark_generated(&zone.apex, names.map(|(name, _)| name));
        }
    }

    /// Sets the SOA of a zone, both in the snapshot and in `patch`, which led to the snapshot.
    ///
    /// # Errors
    ///
    /// There is no such zone in the snapshot.
    pub fn set_serial(&mut self, patch: &mut Patch, apex: &OwnerName, soa: Soa) -> Result<(), PatchError> {
        let zone = ZonePatch { soa: Some(soa.clone()), ..ZonePatch::default() };
        let only = Patch { zones: BTreeMap::from([(apex.clone(), zone)]), ..Patch::default() };
        // A copy of the table of zones for each serial would take quadratic time.
        self.snapshot.update(&only)?;
        for layer in &mut self.layers {
            layer.snapshot.update(&only)?;
        }
        if let Some(zone) = patch.zones.get_mut(apex) {
            zone.soa = Some(soa);
        }
        Ok(())
    }

    /// Returns what clients see at a name: the RRsets of its entry, or the CNAME of an empty level.
    pub fn shown(&self, owner: &OwnerName, entry: Option<&Entry>) -> Vec<Rrset> {
        match entry {
            Some(entry) if entry.is_withheld() => Vec::new(),
            Some(entry) if !entry.rrsets.is_empty() => entry.rrsets.clone(),
            _ => self.implied(owner).into_iter().collect(),
        }
    }

    /// The CNAME of an empty level that has no entry of its own.
    fn implied(&self, owner: &OwnerName) -> Option<Rrset> {
        let globals = self.context().globals_above(owner);
        let fallback = globals.iter().find_map(|global| {
            let family = self.claims.first_family(global.as_wire())?;
            let ttl = self.records.get(&family.key())?.climb?;
            Some((global, ttl))
        });
        let (global, ttl) = fallback?;
        if owner.label_count() == global.label_count() + 1 {
            return Some(alias_rrset(global, ttl));
        }
        // An availability zone: its label is the first that the global name does not share.
        let shared: usize =
            owner.labels().zip(global.labels()).take_while(|(a, b)| a == b).map(|(label, _)| label.len() + 1).sum();
        let wire = owner.as_wire();
        let behind = shared + 1 + usize::from(wire[shared]);
        let region = OwnerName::from_wire(&[&wire[..shared], &wire[behind..]].concat()).ok()?;
        Some(alias_rrset(&region, ttl))
    }

    /// Serial that a master file gives its zone, if neither a Domain nor dynamic updates make names in it.
    pub fn static_serial(&self, apex: &OwnerName) -> Option<Serial> {
        let zone = self.zones.by_apex(apex)?;
        let zone = (zone.is_presigned || zone.domains.is_empty() && !self.dynamic.has_zone(apex)).then_some(zone)?;
        Some(zone.static_zone.as_ref()?.soa.serial)
    }

    /// Name of the Domain that the zone `apex` belongs to (the oldest of several), in the system namespace; none for a
    /// zone of static records alone.
    pub fn domain_of(&self, apex: &OwnerName) -> Option<&Arc<str>> {
        self.zones.by_apex(apex)?.domains.first().map(|domain| &domain.name)
    }

    /// Apex of the zone of this Domain in the system namespace; none if there is no such Domain, or if an older one has
    /// the same apex.
    pub fn apex_of(&self, domain: &str) -> Option<&OwnerName> {
        let apex = &self.zones.domain(domain)?.apex;
        self.domain_of(apex).is_some_and(|oldest| **oldest == *domain).then_some(apex)
    }

    /// The options in force.
    pub fn options(&self) -> &Options {
        &self.options
    }

    pub(super) fn context(&self) -> Context<'_> {
        Context {
            options: &self.options,
            model: &self.model,
            clusters: &self.clusters,
            zones: &self.zones,
            traffic: &self.traffic,
            now: self.now,
        }
    }

    pub(super) fn published(&self) -> Published<'_> {
        Published {
            context: self.context(),
            claims: &self.claims,
            records: &self.records,
            foreign: &self.foreign,
            dynamic: &self.dynamic,
            discovery: &self.discovery,
        }
    }

    /// Returns the object that asks for a record's names: its record object, or the oldest object of its workload.
    /// That is the same in every view.
    pub fn record_object(&self, key: &RecordId) -> Option<&Arc<Object>> {
        match key.object_key() {
            Some(key) => self.model.host_object(&key),
            None => Some(&self.model.discovered.get(key)?.oldest()?.object),
        }
    }
}
