//! Computes the records that a change concerns again, and notes the names that may differ.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_dns::OwnerName;
use mcdns_model::{ClusterName, RecordId, steering::Target};

use super::{
    claims::{Claimant, Claims},
    compute::{Claim, Computed},
    engine::{Context, Engine},
    foreign::Foreign,
    record_state::RecordState,
    traffic::RecordUsage,
    views::{Presence, share_wanted},
};
use crate::{adapters::Workload, store::Touched};

/// What recomputed records may change.
#[derive(Default)]
struct AffectedSets {
    names: BTreeSet<OwnerName>,
    /// Their claims that other records have too; true if a claim was made, withdrawn or reranked.
    shared: BTreeMap<OwnerName, bool>,
}

impl Engine {
    pub(super) fn recompute_everything(&mut self) {
        let signed = self.zones.signed.clone();
        self.requesters.clear();
        for key in self.records.keys() {
            self.traffic.note_record(key, false);
        }
        self.in_each_layer(|engine| {
            *engine.zones = engine.build_zones(signed.clone());
            engine.recompute_layer();
        });
        share_wanted(&mut self.layers, self.records.iter());
        self.target_history.retain(|key| self.records.contains_key(key));
        self.index_dynamic_records();
        self.recompute(&BTreeSet::new(), &[]);
    }

    fn recompute_layer(&mut self) {
        let mut claims = Claims::default();
        for name in self.zones.reserved_names() {
            claims.add_reserved(name, self.context().globals_above(name));
        }
        *self.claims = claims;
        for (key, state) in std::mem::take(&mut *self.records) {
            state.traffic.iter().for_each(|traffic| self.traffic.withdraw(&key, traffic));
            self.resettled.extend(state.unsettled.into_iter().flat_map(|unsettled| unsettled.names));
        }
        self.host_users.remove_all();
        self.waiting.clear();
        self.waiting_names.take();
        let keys: Vec<RecordId> = self.model.workloads().filter_map(Workload::record_id).collect();
        self.model.shared_hosts.clear();
        self.share_hosts(&keys);
        for key in &keys {
            self.recompute_record(key, None);
        }
        let gone = self.known_targets.records().filter(|key| !self.records.contains_key(key));
        for key in &gone.cloned().collect::<Vec<_>>() {
            self.note_targets(key, None);
        }
        self.waits.retain(|key| self.records.contains_key(key));
        self.traffic.retain(|key| self.records.contains_key(key));
        let before = std::mem::take(&mut *self.foreign);
        self.resettled.extend(before.names().filter(|name| before.is_routed(name)).cloned());
        let mut foreign = Foreign::default();
        for (key, object) in self.model.foreign.iter().filter(|(key, _)| !self.model.is_output(key)) {
            foreign.insert(self.context(), key, object);
        }
        *self.foreign = foreign;
        self.resettled.extend(self.foreign.names().filter(|name| self.foreign.is_routed(name)).cloned());
    }

    /// Recomputes what depends on `touched` and `clusters`; returns the names and the records that may have changed.
    pub(super) fn recompute(
        &mut self,
        touched: &BTreeSet<Touched>,
        clusters: &[ClusterName],
    ) -> (BTreeSet<OwnerName>, BTreeSet<RecordId>) {
        let (mut names, mut records) = self.recompute_layers(touched, clusters);
        // The progress of a drain depends on its records, and they depend on it.
        while let Some(touched) = self.review_drains() {
            let (more_names, more_records) = self.recompute_layers(&touched, &[]);
            names.extend(more_names);
            records.extend(more_records);
        }
        (names, records)
    }

    /// What concerns a record in the union may concern it in a view, even in one where it has nothing yet.
    fn recompute_layers(
        &mut self,
        touched: &BTreeSet<Touched>,
        clusters: &[ClusterName],
    ) -> (BTreeSet<OwnerName>, BTreeSet<RecordId>) {
        let (mut names, mut records) = self.recompute_once(touched, clusters);
        self.in_each_view(|engine| {
            let touched = touched.iter().cloned().chain(records.iter().cloned().map(Touched::Record)).collect();
            let (more_names, more_records) = engine.recompute_once(&touched, clusters);
            names.extend(more_names);
            records.extend(more_records);
        });
        share_wanted(&mut self.layers, records.iter().filter_map(|key| self.records.get_key_value(key)));
        (names, records)
    }

    fn recompute_once(
        &mut self,
        touched: &BTreeSet<Touched>,
        clusters: &[ClusterName],
    ) -> (BTreeSet<OwnerName>, BTreeSet<RecordId>) {
        let mut records = BTreeSet::new();
        let mut foreign = BTreeSet::new();
        for touched in touched {
            match touched {
                Touched::Record(key) => {
                    foreign.extend(self.model.endpoints_named_after(key));
                    records.insert(key.clone());
                }
                Touched::HostName(host) => records.extend(self.host_users.of(host).cloned()),
                Touched::Foreign(key) => {
                    foreign.insert(key.clone());
                }
                // If the change of a cluster matters, the cluster is in `clusters`.
                Touched::Domain(_) | Touched::Cluster(_) | Touched::Resource => {}
            }
        }
        for cluster in clusters {
            self.records_of_cluster(cluster, &mut records);
        }
        if !clusters.is_empty() {
            records.extend(self.traffic.governed().cloned());
            // Whether an unknown list matters depends on its cluster.
            let mut unknown = self.model.reported.all_unknown();
            if unknown.any(|list| list.member().is_some_and(|cluster| clusters.contains(cluster))) {
                records.extend(self.records.keys().cloned());
            }
        }
        let sharing = self.share_hosts(&records);
        records.extend(sharing);
        let mut affected = AffectedSets::default();
        for key in &records {
            self.recompute_record(key, Some(&mut affected));
        }
        let mut rivals = self.take_rivals(&mut affected);
        // Those that were lost since they were computed, and are only held, stand back now.
        let held: Vec<RecordId> = rivals.iter().filter(|key| self.is_record_held(key)).cloned().collect();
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
    fn records_of_cluster(&self, cluster: &ClusterName, records: &mut BTreeSet<RecordId>) {
        let affected = self.model.workloads().filter(|workload| workload.object().is_some() && workload.is_in(cluster));
        records.extend(affected.filter_map(Workload::record_id));
    }

    /// Recomputes one record, and notes in `affected` what may differ now.
    fn recompute_record(&mut self, key: &RecordId, affected: Option<&mut AffectedSets>) {
        let (before, mut state) = (self.records.remove(key), self.compute_state(key));
        if before.is_some() != state.is_some() && self.view().is_none() {
            self.traffic.note_record(key, state.is_some());
            if state.is_none() {
                self.target_history.forget(key);
            }
        }
        if before.is_some() && state.is_none() {
            self.note_targets(key, None);
        }
        let unsettled = self.waits.note(key, state.as_mut().and_then(|state| state.unsettled.take()), self.now);
        let mut state = state.map(|state| RecordState { unsettled, ..state });
        let keeps_claims = before.as_ref().zip(state.as_ref()).is_some_and(|(before, state)| before.claims_like(state));
        if let Some(before) = &before {
            if !keeps_claims {
                self.withdraw_claims(before);
            }
            self.withdraw_hosts(key, before);
            before.traffic.iter().for_each(|traffic| self.traffic.withdraw(key, traffic));
        }
        self.traffic.enter(key, state.as_mut().and_then(|state| state.traffic.as_deref_mut()));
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

    fn compute_state(&mut self, key: &RecordId) -> Option<RecordState> {
        let workload = self.model.workload(key)?;
        let claim = workload.claim()?;
        let computed = self.context().compute_claim(workload, &claim, false);
        let (findings, no_targets) = self.record_findings(workload, &claim, &computed);
        let targets = computed.chosen.contributions.iter().flat_map(|contribution| &contribution.targets);
        let hosts = targets.filter_map(|target| match target {
            Target::HostName(host) => Some(host.clone()),
            Target::Address(_) => None,
        });
        let hosts = hosts.chain(self.context().deciding_hosts(workload)).collect();
        // Only the namespace that owns a shared host may pass it on.
        let is_guest = workload.shared_host().is_some_and(|shared| shared.namespace != key.name.namespace);
        let presence = if is_guest { Presence::Present } else { computed.presence };
        let (claimant, rules) = (Claimant::new(key, &claim, self.ranks_last(key), presence), claim.rules);
        self.note_targets(key, Some(&computed));
        if self.view().is_none() {
            self.target_history.note(key, &computed);
        }
        let unsettled = self.unsettled(key, &computed);
        let traffic = self.record_traffic(key, &computed).map(Box::new);
        let usage = RecordUsage::of(&computed);
        let Computed { global, climb, mut claims, wanted, .. } = computed;
        claims.shrink_to_fit();
        let wanted = wanted.into_iter().collect();
        Some(RecordState {
            claimant,
            global,
            climb,
            claims,
            wanted,
            hosts,
            unsettled,
            rules,
            findings,
            no_targets,
            traffic,
            usage,
        })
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

    fn enter_hosts(&mut self, key: &RecordId, state: &RecordState) {
        for host in &state.hosts {
            self.host_users.add(host, key);
        }
        if state.unsettled.is_some() {
            self.waiting.insert(key.clone());
            self.waiting_names.take();
        }
    }

    fn withdraw_hosts(&mut self, key: &RecordId, state: &RecordState) {
        for host in &state.hosts {
            self.host_users.remove(host, key);
        }
        if self.waiting.remove(key) {
            self.waiting_names.take();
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
    fn take_rivals(&self, affected: &mut AffectedSets) -> BTreeSet<RecordId> {
        let mut rivals: BTreeMap<RecordId, bool> = BTreeMap::new();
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
}
