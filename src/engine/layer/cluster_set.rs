//! Builds the zone of `sources.clusterSet`, which serves the ServiceImports of the Multi-Cluster Services API.
//!
//! Each cluster has its own ServiceImports, and its clients get those. The imports of the *default cluster*, which the
//! setting names, are ordinary zone content, so serials, transfers and publishers need nothing special. Those of every
//! other cluster become one of the zone's [`Views`]. The zone exists only once the default cluster has been read: an
//! empty one would deny every name, and secondaries would transfer it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::{OwnerName, RecordType, Rrset, Soa, Ttl, rdata_target};
use mcdns_model::{
    ClusterName, NamespacedName,
    collections::CollectBTree as _,
    discovery::ClusterSetOptions,
    member::{ClusterPhase, phases_together},
    traffic::BestCluster,
};
use mcdns_zone::{Entry, ViewState, Views, ZonePatch};

use super::{AffectedNames, Context, Layer, zones::Zones};
use crate::{
    adapters::Import,
    facts::{ChangedImports, Facts},
    options::{ZoneOptions, default_soa},
    store::ViewedModel,
    traffic::Traffic,
};

/// The version of the Multi-Cluster Services DNS specification, as TXT data.
const VERSION: &[u8] = b"\x051.0.0";

const VERSION_TTL: Ttl = 28_800;

/// Builds all zones, including that of the cluster set.
pub(super) fn build_zones(facts: &Facts, model: ViewedModel<'_>, signed: BTreeSet<OwnerName>) -> Zones {
    let Some(ClusterSetOptions { zone: apex, .. }) = facts.cluster_set() else {
        return Zones::build(model, facts.options(), &facts.clusters().levels, signed, None);
    };
    let mut options = facts.options().clone();
    let position = options.zones.iter().position(|zone| zone.apex == *apex);
    let mut zone = position.map_or_else(|| ZoneOptions::new(apex.clone()), |at| options.zones.remove(at));
    zone.is_lost |= !facts.has_default_imports();
    options.zones.push(zone);
    let mut zones = Zones::build(model, &options, &facts.clusters().levels, signed, Some(apex));
    if let Some(zone) = zones.list.iter_mut().find(|zone| zone.apex == *apex && zone.domains.is_empty()) {
        zone.is_cluster_set = true;
        let configured = position.and_then(|at| facts.options().zones[at].soa.negative_ttl);
        zone.soa.negative_ttl = configured.unwrap_or(ClusterSetOptions::TTL);
        let version = vec![Rrset::new(RecordType::TXT, VERSION_TTL, vec![VERSION.into()])];
        zone.generated.extend(apex.child(b"dns-version").ok().map(|name| (name, version)));
    }
    zones
}

impl Layer {
    /// Updates the imports that each cluster sees, and adds the changed names of the default cluster to `affected`.
    pub(super) fn update_views(
        &mut self,
        facts: &Facts,
        traffic: &Traffic,
        affected: &mut AffectedNames,
        changed: ChangedImports,
    ) {
        let Some(ClusterSetOptions { zone: apex, cluster: default }) = facts.cluster_set().cloned() else { return };
        let mut views = self.cluster_views.take().unwrap_or_else(|| {
            let soa = Soa { negative_ttl: ClusterSetOptions::TTL, ..default_soa(&apex, apex.clone()) };
            Arc::new(Views::new(&apex, &soa))
        });
        for (cluster, names) in changed {
            if cluster == default {
                if let AffectedNames::Names(affected) = affected {
                    affected.extend(names);
                }
                continue;
            }
            let state = match facts.clusters().states.get(&cluster) {
                Some(_) if facts.has_read_imports(&cluster) => ViewState::Own,
                Some(_) => ViewState::Unread,
                None => ViewState::Default,
            };
            let entry =
                |name: &OwnerName| Some(Entry::fixed(self.scope.context(facts, traffic).imported(&cluster, name)?.1));
            let names = names.iter().map(|name| (name.clone(), entry(name))).collect_btree();
            Arc::make_mut(&mut views).change(cluster, state, &ZonePatch { names, ..ZonePatch::default() });
        }
        self.cluster_views = Some(views);
    }

    /// Returns the apex of the cluster set's zone and its per-cluster views. There are no views if a Domain has that
    /// zone.
    pub(super) fn served_views(&self, facts: &Facts) -> Option<(OwnerName, Option<Arc<Views>>)> {
        let zone = self.scope.zones.by_apex(&facts.cluster_set()?.zone)?;
        let views = if zone.is_cluster_set { self.cluster_views.clone() } else { None };
        Some((zone.apex.clone(), views))
    }
}

impl Context<'_> {
    /// Returns the default cluster's ServiceImport for a name, and the RRsets at that name.
    pub(crate) fn imported_by_default(&self, name: &OwnerName) -> Option<(NamespacedName, Vec<Rrset>)> {
        let options = self.facts.discovery().options.cluster_set.as_ref()?;
        let zones = self.zones;
        let zone = &zones.list[zones.zone_of(name)?];
        if zone.is_cluster_set { self.imported(&options.cluster, name) } else { None }
    }

    pub(crate) fn imported(&self, cluster: &ClusterName, name: &OwnerName) -> Option<(NamespacedName, Vec<Rrset>)> {
        let import = self.facts.discovery().options.cluster_set.as_ref()?.import_of(name)?;
        let records = self.facts.discovery().imports.get(cluster, &import)?;
        let model = self.model;
        let names = &records.names;
        let has_address = |owner: OwnerName| {
            let all = names.get(&owner).into_iter().flatten().filter(|one| one.record_type != RecordType::SRV);
            all.flat_map(Rrset::data).any(|data| model.has_encoded(data))
        };
        let narrow = |rrset: &Rrset| {
            if model.view.is_none() || rrset.record_type != RecordType::SRV {
                return model.narrow(rrset.clone());
            }
            let data = rrset.data().iter().filter(|data| rdata_target(RecordType::SRV, data).is_some_and(has_address));
            let data: Vec<_> = data.cloned().collect();
            (!data.is_empty()).then(|| Rrset::new(RecordType::SRV, rrset.ttl, data))
        };
        let rrsets: Vec<_> = names.get(name)?.iter().filter_map(narrow).collect();
        let rrsets = self.of_best_exporters(records, cluster, name, rrsets);
        let is_in_view = model.view.is_none() || !rrsets.is_empty();
        (is_in_view && self.zones.admit(&import.namespace, name).is_ok()).then_some((import, rrsets))
    }

    /// Removes the records of exporting clusters that are cordoned or unready beyond their grace period, if a cluster
    /// in a better state has records in this view. Nobody updates the EndpointSlices of a lost cluster, so they still
    /// show ready endpoints.
    fn of_best_exporters(
        &self,
        import: &Import,
        local: &ClusterName,
        name: &OwnerName,
        rrsets: Vec<Rrset>,
    ) -> Vec<Rrset> {
        let Some(exporters) = import.shared.get(name).filter(|all| all.len() > 1) else { return rrsets };
        let states = &self.facts.clusters().states;
        let members: Vec<_> = exporters.iter().filter_map(|(cluster, _)| states.get_key_value(cluster)).collect();
        let phases = phases_together(
            &members.iter().map(|(_, state)| state.sibling(state.standing(true), true, None)).collect::<Vec<_>>(),
        );
        let best_cluster = phases.iter().map(|phase| BestCluster::of_phase(*phase)).min().unwrap_or_default();
        let phase_of: BTreeMap<_, _> = members.iter().map(|(cluster, _)| *cluster).zip(phases).collect_btree();
        let rank = |cluster: &ClusterName| match phase_of.get(cluster).copied() {
            Some(ClusterPhase::Cordoned) => 2,
            Some(ClusterPhase::GraceOver) if best_cluster.trusts(ClusterPhase::GraceOver) => 0,
            Some(phase) if phase.is_withdrawn() => 1,
            _ => 0,
        };
        let rank_of = |data: &[u8]| {
            let owners = exporters.iter().filter(|(_, all)| all.contains(data));
            owners.map(|(cluster, _)| (rank(cluster), import.prefers_local && cluster != local)).min()
        };
        let ranks: Vec<Vec<_>> =
            rrsets.iter().map(|one| one.data().iter().map(|data| rank_of(data)).collect()).collect();
        let best = ranks.iter().flatten().flatten().map(|(rank, _)| *rank).min();
        let narrowed = rrsets.iter().zip(&ranks).filter_map(|(rrset, ranks)| {
            // The local cluster is preferred only in the address families that it has.
            let wanted = ranks.iter().flatten().copied().filter(|(rank, _)| Some(*rank) == best).min();
            let data = rrset.data().iter().zip(ranks).filter(|(_, rank)| rank.is_none() || **rank == wanted);
            let data: Vec<_> = data.map(|(data, _)| data.clone()).collect();
            (!data.is_empty()).then(|| Rrset::new(rrset.record_type, rrset.ttl, data))
        });
        narrowed.collect()
    }
}
