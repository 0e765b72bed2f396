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
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{
    Options,
    accept::{Accepted, accept},
    claims::{Claimant, Claims},
    clusters::Clusters,
    compute::{Claim, Computed},
    domains::keep_zones,
    dynamic::Dynamic,
    foreign::Foreign,
    hold::{Counts, Holds},
    host_users::HostUsers,
    record_state::RecordState,
    traffic::{RecordUsage, Traffic},
    unsettled::{WaitingNames, Waits},
    update::{NameChange, Update},
    wire::alias_rrset,
    zones::Zones,
};
use crate::{
    answer::{Entry, Levels, Patch, PatchError, Snapshot, Soa, Views, Zone, ZonePatch},
    discovery::{Discovery, DiscoveryOptions},
    dns::{OwnerName, RecordType, Rrset, Serial},
    model::{ClusterName, HostWord, Kind, Model, Object, Observation, RecordKey, Scope, Timestamp, Touched, Workload},
    steering::Target,
};

/// All observed facts, and the names and answers that follow from them.
#[derive(Debug)]
pub struct Engine {
    pub(super) options: Options,
    pub(super) model: Model,
    pub(super) clusters: Clusters,
    pub(super) zones: Zones,
    pub(super) claims: Claims,
    pub(super) records: BTreeMap<RecordKey, RecordState>,
    pub(super) foreign: Foreign,
    pub(super) dynamic: Dynamic,
    pub(super) holds: Holds,
    pub(super) counts: Counts,
    pub(super) host_users: HostUsers,
    pub(super) traffic: Traffic,
    pub(super) discovery: Discovery,
    /// The views of `sources.clusterSet` other than the default one, and whether that has been read.
    pub(super) views: Option<Arc<Views>>,
    pub(super) has_default_view: bool,
    /// Names that may have changed for publishers in more than their RRsets, since the last update.
    resettled: BTreeSet<OwnerName>,
    /// Records that wait for a resolver, and their names, once somebody has asked for them.
    pub(super) waiting: BTreeSet<RecordKey>,
    pub(super) waiting_names: Option<Arc<WaitingNames>>,
    pub(super) waits: Waits,
    /// The time of the last observation; none without a clock.
    pub(super) now: Option<Timestamp>,
    snapshot: Snapshot,
    /// False until the zones of the options were put into the snapshot.
    started: bool,
}

/// What the parts of this module read while they compute.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(super) options: &'a Options,
    pub(super) model: &'a Model,
    pub(super) clusters: &'a Clusters,
    pub(super) zones: &'a Zones,
    pub(super) traffic: &'a Traffic,
    pub(super) now: Option<Timestamp>,
}

/// [`Context`] with what all records want.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Published<'a> {
    pub(super) context: Context<'a>,
    pub(super) claims: &'a Claims,
    pub(super) records: &'a BTreeMap<RecordKey, RecordState>,
    pub(super) foreign: &'a Foreign,
    pub(super) dynamic: &'a Dynamic,
    pub(super) discovery: &'a Discovery,
}

/// Names to compose again, by zone. A name can be in two zones: at and below a delegation.
#[derive(Debug)]
pub(super) enum Affected {
    All,
    Names(BTreeSet<OwnerName>),
}

/// What recomputed records may change.
#[derive(Default)]
struct AffectedSets {
    names: BTreeSet<OwnerName>,
    /// Their claims that other records have too; true if a claim was made, withdrawn or reranked.
    shared: BTreeMap<OwnerName, bool>,
}

impl Engine {
    /// An engine without observations, which serves only what the options hold.
    pub fn new(options: Options) -> Self {
        Self {
            options,
            model: Model::default(),
            clusters: Clusters::default(),
            zones: Zones::default(),
            claims: Claims::default(),
            records: BTreeMap::new(),
            foreign: Foreign::default(),
            dynamic: Dynamic::default(),
            holds: Holds::default(),
            counts: Counts::default(),
            host_users: HostUsers::default(),
            traffic: Traffic::default(),
            discovery: Discovery::default(),
            views: None,
            has_default_view: false,
            resettled: BTreeSet::new(),
            waiting: BTreeSet::new(),
            waiting_names: None,
            waits: Waits::default(),
            now: None,
            snapshot: Snapshot::default(),
            started: false,
        }
    }

    /// Enables discovery in an engine that has not observed anything yet.
    #[must_use]
    pub fn with_discovery(mut self, options: DiscoveryOptions) -> Self {
        self.discovery.options = options;
        self
    }

    /// The options of discovery.
    pub fn discovery_options(&self) -> &DiscoveryOptions {
        &self.discovery.options
    }

    /// What is served now.
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Host names among the targets of all records: what a resolver must look up.
    pub fn host_names(&self) -> impl Iterator<Item = &Arc<str>> {
        self.host_users.names()
    }

    /// True if a resolver has answered for each of [`Engine::host_names`], even if the answer was that there are no
    /// addresses.
    pub fn knows_host_names(&self) -> bool {
        self.host_names().all(|name| self.model.host_addresses.contains_key(name))
    }

    /// Applies observations and returns what changed; an empty slice only lets time pass. Without a clock (`now` is
    /// none), every grace period counts as over.
    ///
    /// An observation of a KubeFedCluster counts as reported by the host; see [`Engine::observe_with`].
    pub fn observe(&mut self, observations: &[Observation], now: Option<Timestamp>) -> Update {
        let clusters = observations.iter().filter(|one| one.key.scope == Scope::Host && one.key.kind == Kind::Cluster);
        let heard = clusters.map(|one| ClusterName::clone(&one.key.name)).collect();
        self.observe_with(observations, &HostWord { heard, ..HostWord::default() }, now)
    }

    /// Like [`Engine::observe`], for a source that also has news of clusters from elsewhere than the host: `word` says
    /// what the host itself reported.
    pub fn observe_with(&mut self, observations: &[Observation], word: &HostWord, now: Option<Timestamp>) -> Update {
        let is_set_back = self.set_clock(now);
        let first = !std::mem::replace(&mut self.started, true);
        let mut accepted = self.guard_deletions(observations, word, now);
        keep_zones(&mut accepted, &self.model);
        Discovery::carry_over(&mut accepted, &self.model, now);
        let (mut touched, events) = self.apply(&accepted);
        touched.extend(self.returned(&accepted).into_iter().map(Touched::Record));
        touched.extend(self.waits.take_ended(now).into_iter().map(Touched::Record));
        self.touch_traffic(&mut touched, is_set_back);
        // Clusters are examined only when one of them is touched or a grace period ends, so that the many changes of
        // endpoints in between do not cost more with more clusters.
        let overruled = self.overrule_cordons(&word.heard);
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
            self.zones = self.build_zones();
            self.recompute_everything();
            let update = self.update(Affected::All, accepted);
            // Those that are gone are not among all records any more.
            let records = touched.into_iter().filter_map(|touched| match touched {
                Touched::Record(key) => Some(key),
                _ => None,
            });
            let (records, causes) = (records.collect(), self.causes(events, &clusters, &update.changes));
            return Update { records, all_records: true, causes, ..update };
        }
        let (names, records) = self.recompute(&touched, &clusters);
        let update = self.update(Affected::Names(names), accepted);
        let causes = self.causes(events, &clusters, &update.changes);
        // Every record has an entry for the cluster in its status.
        Update { records, all_records: clusters_touched || grace_over, causes, ..update }
    }

    /// Replaces the options, for instance when a master file has changed; everything is recomputed.
    pub fn set_options(&mut self, options: Options, now: Option<Timestamp>) -> Update {
        self.options = options;
        self.set_clock(now);
        self.discovery.review_deadlines();
        self.discovery.refresh(&mut self.model, &self.options, now);
        self.clusters.refresh(&self.model, &self.options, now);
        self.zones = self.build_zones();
        self.recompute_everything();
        let update = self.update(Affected::All, Vec::new());
        Update { all_records: true, ..update }
    }

    /// Applies all differences to the snapshot.
    pub(super) fn update(&mut self, mut affected: Affected, accepted: Vec<Observation>) -> Update {
        self.update_views(&mut affected);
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
        Update { patch, accepted, changes, refused, host_names_changed, resettled, ..Update::default() }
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
        if let Some(zone) = patch.zones.get_mut(apex) {
            zone.soa = Some(soa);
        }
        Ok(())
    }

    /// What clients see at a name: the RRsets of its entry, or the CNAME of an empty level.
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
        let climbing = globals.iter().find_map(|global| {
            let family = self.claims.first_family(global.as_wire())?;
            let ttl = self.records.get(&family.key())?.climb?;
            Some((global, ttl))
        });
        let (global, ttl) = climbing?;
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

    fn recompute_everything(&mut self) {
        let mut claims = Claims::default();
        for name in self.zones.reserved_names() {
            claims.add_reserved(name, self.context().globals_above(name));
        }
        self.claims = claims;
        for (key, state) in std::mem::take(&mut self.records) {
            state.traffic.iter().for_each(|traffic| self.traffic.withdraw(&key, traffic));
            self.resettled.extend(state.unsettled.into_iter().flat_map(|unsettled| unsettled.names));
        }
        self.host_users.remove_all();
        self.waiting.clear();
        self.waiting_names = None;
        let keys: Vec<RecordKey> = self.model.workloads().filter_map(Workload::record_key).collect();
        for key in &keys {
            self.recompute_record(key, None);
        }
        self.waits.retain(|key| self.records.contains_key(key));
        self.traffic.retain(|key| self.records.contains_key(key));
        let before = std::mem::take(&mut self.foreign);
        self.resettled.extend(before.names().filter(|name| before.is_routed(name)).cloned());
        let mut foreign = Foreign::default();
        for (key, object) in self.model.foreign.iter().filter(|(key, _)| !self.model.is_output(key)) {
            foreign.insert(self.context(), key, object);
        }
        self.foreign = foreign;
        self.index_dynamic_records();
        self.resettled.extend(self.foreign.names().filter(|name| self.foreign.is_routed(name)).cloned());
        self.recompute(&BTreeSet::new(), &[]);
    }

    /// Recomputes what depends on `touched` and `clusters`; returns the names and the records that may have changed.
    pub(super) fn recompute(
        &mut self,
        touched: &BTreeSet<Touched>,
        clusters: &[ClusterName],
    ) -> (BTreeSet<OwnerName>, BTreeSet<RecordKey>) {
        let (mut names, mut records) = self.recompute_once(touched, clusters);
        // The progress of a drain depends on its records, and they depend on it.
        while let Some(touched) = self.review_drains() {
            let (more_names, more_records) = self.recompute_once(&touched, &[]);
            names.extend(more_names);
            records.extend(more_records);
        }
        (names, records)
    }

    fn recompute_once(
        &mut self,
        touched: &BTreeSet<Touched>,
        clusters: &[ClusterName],
    ) -> (BTreeSet<OwnerName>, BTreeSet<RecordKey>) {
        let mut records = BTreeSet::new();
        let mut foreign = BTreeSet::new();
        for touched in touched {
            match touched {
                Touched::Record(key) => {
                    foreign.extend(Foreign::of_record(&self.model.foreign, key));
                    records.insert(key.clone());
                }
                Touched::HostName(host) => records.extend(self.host_users.of(host).cloned()),
                Touched::Foreign(key) => {
                    foreign.insert(key.clone());
                }
                // If the change of a cluster matters, the cluster is in `clusters`.
                Touched::Domain(_) | Touched::Cluster(_) => {}
            }
        }
        for cluster in clusters {
            self.records_of_cluster(cluster, &mut records);
        }
        if !clusters.is_empty() {
            records.extend(self.traffic.governed().cloned());
        }
        let mut affected = AffectedSets::default();
        for key in &records {
            self.recompute_record(key, Some(&mut affected));
        }
        let mut rivals = self.take_rivals(&mut affected);
        // Those that were lost since they were computed, and are only held, stand back now.
        let held: Vec<RecordKey> = rivals.iter().filter(|key| self.is_held(key)).cloned().collect();
        for key in &held {
            self.recompute_record(key, Some(&mut affected));
        }
        rivals.append(&mut self.take_rivals(&mut affected));
        records.extend(rivals);
        let mut names = affected.names;
        let context = Context {
            options: &self.options,
            model: &self.model,
            clusters: &self.clusters,
            zones: &self.zones,
            traffic: &self.traffic,
            now: self.now,
        };
        for key in &foreign {
            self.foreign.update(context, key, &mut names, &mut self.resettled);
        }
        self.resettled.extend(names.iter().filter(|name| self.foreign.is_routed(name)).cloned());
        (names, records)
    }

    /// Adds the records that have something in the cluster.
    fn records_of_cluster(&self, cluster: &ClusterName, records: &mut BTreeSet<RecordKey>) {
        let affected = self.model.workloads().filter(|workload| workload.record.is_some() && workload.is_in(cluster));
        records.extend(affected.filter_map(Workload::record_key));
    }

    /// Recomputes one record, and notes in `affected` what may differ now.
    fn recompute_record(&mut self, key: &RecordKey, affected: Option<&mut AffectedSets>) {
        let (before, mut state) = (self.records.remove(key), self.compute_state(key));
        let unsettled = self.waits.note(key, state.as_mut().and_then(|state| state.unsettled.take()), self.now);
        let state = state.map(|state| RecordState { unsettled, ..state });
        let keeps_claims = before.as_ref().zip(state.as_ref()).is_some_and(|(before, state)| before.claims_like(state));
        if let Some(before) = &before {
            if !keeps_claims {
                self.withdraw_claims(before);
            }
            self.withdraw_hosts(key, before);
            before.traffic.iter().for_each(|traffic| self.traffic.withdraw(key, traffic));
        }
        self.traffic.enter(key, state.as_ref().and_then(|state| state.traffic.as_deref()));
        if let Some(state) = &state {
            if !keeps_claims {
                self.enter_claims(state);
            }
            self.enter_hosts(key, state);
        }
        match (affected, &before, &state) {
            // What others can have is as before, so only names at which the record wants something else may differ.
            (Some(affected), Some(before), Some(state)) if keeps_claims => {
                affected.names.extend(before.names_that_differ(state).cloned());
                self.note_shared(state, false, affected);
            }
            (Some(affected), ..) => before.iter().chain(&state).for_each(|one| self.note_affected(one, affected)),
            (None, ..) => {}
        }
        let unsettled = before.and_then(|before| before.unsettled);
        self.resettled.extend(unsettled.into_iter().flat_map(|unsettled| unsettled.names));
        self.records.extend(state.map(|state| (key.clone(), state)));
    }

    fn compute_state(&self, key: &RecordKey) -> Option<RecordState> {
        let workload = self.model.workload(key)?;
        let claim = workload.claim()?;
        let computed = self.context().compute_claim(workload, &claim, false);
        let findings = self.record_findings(key, &claim, &computed);
        let targets = computed.chosen.contributions.iter().flat_map(|contribution| &contribution.targets);
        let hosts = targets.filter_map(|target| match target {
            Target::HostName(host) => Some(host.clone()),
            Target::Address(_) => None,
        });
        let hosts = hosts.collect();
        let unsettled = self.unsettled(&computed);
        let traffic = self.record_traffic(key, &computed).map(Box::new);
        let usage = RecordUsage::of(&computed);
        let Computed { global, climb, claims, wanted, .. } = computed;
        let claimant = Claimant::new(key, claim.created, self.ranks_last(key));
        let wanted = wanted.into_iter().collect();
        Some(RecordState { claimant, global, climb, claims, wanted, hosts, unsettled, findings, traffic, usage })
    }

    /// A record as last seen.
    pub fn object(&self, key: &RecordKey) -> Option<&Object> {
        self.record_object(key).map(|object| &**object)
    }

    pub(super) fn record_object(&self, key: &RecordKey) -> Option<&Arc<Object>> {
        self.model.workload(key)?.record
    }

    fn enter_claims(&mut self, state: &RecordState) {
        for claim in &state.claims {
            if claim.family {
                self.claims.add_family(&claim.name, &state.claimant);
            } else {
                let globals = self.context().globals_above(&claim.name);
                self.claims.add_single(&claim.name, globals, &state.claimant);
            }
        }
    }

    fn withdraw_claims(&mut self, state: &RecordState) {
        for claim in &state.claims {
            if claim.family {
                self.claims.remove_family(&claim.name, &state.claimant);
            } else {
                let globals = self.context().globals_above(&claim.name);
                self.claims.remove_single(&claim.name, &globals, &state.claimant);
            }
        }
    }

    fn enter_hosts(&mut self, key: &RecordKey, state: &RecordState) {
        for host in &state.hosts {
            self.host_users.add(host, key);
        }
        if state.unsettled.is_some() {
            self.waiting.insert(key.clone());
            self.waiting_names = None;
        }
    }

    fn withdraw_hosts(&mut self, key: &RecordKey, state: &RecordState) {
        for host in &state.hosts {
            self.host_users.remove(host, key);
        }
        if self.waiting.remove(key) {
            self.waiting_names = None;
        }
    }

    /// Notes the names whose entry can depend on this state of a record.
    fn note_affected(&self, state: &RecordState, affected: &mut AffectedSets) {
        affected.names.extend(state.names().cloned());
        for claim in &state.claims {
            affected.names.insert(claim.name.clone());
            if claim.family {
                let levels = self.claims.beneath(&claim.name).chain(self.foreign.beneath(&claim.name));
                affected.names.extend(levels.chain(self.dynamic.beneath(&claim.name)).cloned());
            }
        }
        self.note_shared(state, true, affected);
    }

    /// Notes the claims that this record shares with others.
    fn note_shared(&self, state: &RecordState, has_changed: bool, affected: &mut AffectedSets) {
        for Claim { name, .. } in &state.claims {
            if self.claims.single(name).chain(self.claims.families(name)).any(|rival| *rival != state.claimant) {
                *affected.shared.entry(name.clone()).or_default() |= has_changed;
            }
        }
    }

    /// Returns the records with the shared claims, and notes their names where a claim has changed. Each claim and
    /// each record is visited once, however many recomputed records share it.
    fn take_rivals(&self, affected: &mut AffectedSets) -> BTreeSet<RecordKey> {
        let mut rivals: BTreeMap<RecordKey, bool> = BTreeMap::new();
        for (name, has_changed) in std::mem::take(&mut affected.shared) {
            for claimant in self.claims.single(&name).chain(self.claims.families(&name)) {
                *rivals.entry(claimant.key()).or_default() |= has_changed;
            }
        }
        let changed = rivals.iter().filter(|(_, has_changed)| **has_changed);
        affected
            .names
            .extend(changed.filter_map(|(key, _)| self.records.get(key)).flat_map(RecordState::names).cloned());
        rivals.into_keys().collect()
    }

    /// Composes the affected names and returns what differs from the snapshot.
    fn difference(&self, affected: Affected) -> (Patch, Vec<NameChange>) {
        let published = self.published();
        let mut patch = Patch::default();
        let mut changes = Vec::new();
        let full = matches!(affected, Affected::All);
        if full {
            for zone in self.snapshot.zones().filter(|served| self.zones.by_apex(served.apex()).is_none()) {
                let apex = zone.apex();
                patch.removed_zones.insert(apex.clone());
                let gone = |(owner, entry)| NameChange { apex: apex.clone(), owner, before: Some(entry), after: None };
                changes.extend(zone.entries().map(gone));
            }
        }
        let mut by_zone: BTreeMap<usize, Vec<OwnerName>> = BTreeMap::new();
        match affected {
            Affected::Names(names) => {
                for name in names {
                    if let Some(zone) = self.zones.zone_of(&name) {
                        by_zone.entry(zone).or_default().push(name);
                    }
                }
            }
            Affected::All => self.all_names(&mut by_zone),
        }
        let levels = match self.options.empty_levels {
            super::EmptyLevels::Climb => self.clusters.levels.clone(),
            super::EmptyLevels::Omit => Levels::default(),
        };
        for (index, names) in by_zone {
            let zone = &self.zones.list[index];
            let served = self.snapshot.zone(&zone.apex);
            let first = changes.len();
            changes.extend(names.into_iter().filter_map(|owner| {
                let before = served.and_then(|served| served.entry(&owner));
                let after = published.compose(index, &owner);
                (before != after).then(|| NameChange { apex: zone.apex.clone(), owner, before, after })
            }));
            let names = changes[first..].iter().map(|change| (change.owner.clone(), change.after.clone())).collect();
            let mut change = ZonePatch { names, ..ZonePatch::default() };
            if full {
                let levels = if zone.domains.is_empty() { Levels::default() } else { levels.clone() };
                let differs = served.is_none_or(|served| *served.levels() != levels);
                change.levels = differs.then_some(levels);
                let same_soa = |served: &Zone| Soa { serial: zone.soa.serial, ..served.soa().clone() } == zone.soa;
                if !served.is_some_and(same_soa) {
                    let serial = served.map_or(zone.soa.serial, |served| served.soa().serial);
                    change.soa = Some(Soa { serial, ..zone.soa.clone() });
                }
            }
            if change != ZonePatch::default() {
                patch.zones.insert(zone.apex.clone(), change);
            }
        }
        changes.sort_by(|a, b| (&a.owner, &a.apex).cmp(&(&b.owner, &b.apex)));
        (patch, changes)
    }

    /// Every name that is served or wanted anywhere, by zone and in order; each zone is there even without a name.
    fn all_names(&self, by_zone: &mut BTreeMap<usize, Vec<OwnerName>>) {
        for (index, zone) in self.zones.list.iter().enumerate() {
            let names = by_zone.entry(index).or_default();
            names.extend(zone.generated.keys().cloned());
            names.extend(zone.static_zone.iter().flat_map(|static_zone| static_zone.names.keys().cloned()));
            if let Some(served) = self.snapshot.zone(&zone.apex) {
                names.extend(served.entries().map(|(name, _)| name));
            }
        }
        let wanted = self.records.values().flat_map(RecordState::names);
        let claimed = self.records.values().flat_map(|state| state.claims.iter().map(|claim| &claim.name));
        let others = self.foreign.names().chain(self.dynamic.names()).chain(self.default_view_names());
        for name in wanted.chain(claimed).chain(others) {
            if let Some(zone) = self.zones.zone_of(name) {
                by_zone.entry(zone).or_default().push(name.clone());
            }
        }
        // Once at the end: a set would compare each name with dozens of others when it is added.
        for names in by_zone.values_mut() {
            names.sort_unstable();
            names.dedup();
        }
    }
}
