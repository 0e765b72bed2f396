//! The networks and locations of members, for the client map.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_answer::clients::{ClientMap, ClientOptions, GeoTable, Member};
use mcdns_model::{
    ClusterName, Resource, ResourceKind, Scope,
    check::{Diagnostic, FindingCode, Reason, Severity, shorten},
    traffic::{ExternalTarget, Location},
};

use super::Evaluation;
use crate::records::Engine;

impl Evaluation {
    /// The regions of the pools that have addresses, including standbys; none without proximity.
    pub(super) fn proximity_regions(&self) -> BTreeSet<Box<str>> {
        let pools = self.pools.iter().filter(|pool| self.policy.proximity && !pool.targets.is_empty());
        pools.filter_map(|pool| pool.location.region.clone()).collect()
    }
}

impl Engine {
    /// Builds the client map from the settings and the members' Nodes. This visits all Nodes.
    pub fn client_map(&self, options: &ClientOptions, geoip: Option<Arc<GeoTable>>) -> ClientMap {
        let mut members = self.members();
        for (cluster, member) in &mut members {
            member.networks = self.model.networks(cluster).to_vec();
        }
        ClientMap::new(options, &members, geoip)
    }

    /// Returns warnings about the settings `clients`.
    pub fn diagnose_clients(&self, options: &ClientOptions) -> Vec<Diagnostic> {
        [self.diagnose_networks(options), self.diagnose_regions(options)].concat()
    }

    /// Returns one warning for each region whose missing coordinates can change an answer.
    fn diagnose_regions(&self, options: &ClientOptions) -> Vec<Diagnostic> {
        let mut choices = BTreeMap::new();
        for key in self.traffic.governed() {
            let regions = self.records.get(key).and_then(|state| Some(&state.traffic.as_ref()?.proximity_regions));
            if let Some((regions, policy)) = regions.filter(|all| all.len() > 1).zip(self.governing_policy(key)) {
                choices.entry(regions).or_insert(policy);
            }
        }
        if choices.is_empty() {
            return Vec::new();
        }
        let of_members: BTreeSet<_> = self.members().into_values().filter_map(|one| one.location.region).collect();
        let of_networks = options.networks.iter().filter_map(|network| network.region.as_ref());
        let of_clients: BTreeSet<_> = of_networks.chain(&of_members).collect();
        // Between two regions, a client that is in one of them needs no distance.
        choices.retain(|regions, _| {
            regions.len() > 2
                || options.geoip_database.is_some()
                || of_clients.iter().any(|one| !regions.contains(*one))
        });
        let (map, mut missing) = (ClientMap::new(options, &BTreeMap::new(), None), BTreeMap::new());
        for (regions, policy) in choices {
            for region in regions.union(&of_members).filter(|region| !map.has_coordinates(region)) {
                missing.entry(region).or_insert(policy);
            }
        }
        let warnings = missing.into_iter().map(|(region, policy)| {
            let message = format!(
                "region `{region}` has no coordinates, so spec.proximity of TrafficPolicy {policy} cannot tell which \
                 regions are near it"
            );
            let finding = Diagnostic::new(Reason::RegionWithoutCoordinates, message).with_severity(Severity::Warning);
            finding.field("clients.regions").help(format!("add `{region}: {{latitude: DEGREES, longitude: DEGREES}}`"))
        });
        warnings.collect()
    }

    /// Returns warnings about entries of `clients.networks` that name an unknown cluster or region.
    fn diagnose_networks(&self, options: &ClientOptions) -> Vec<Diagnostic> {
        if options.networks.is_empty() || self.clusters.states.is_empty() {
            return Vec::new();
        }
        let (members, map) = (self.members(), ClientMap::new(options, &BTreeMap::new(), None));
        let external: Vec<_> = self.external_targets().collect();
        let is_pool = |name: &ClusterName| members.contains_key(name) || external.iter().any(|one| one.name == *name);
        let is_known = |region: &str| {
            map.has_coordinates(region)
                || self.clusters.levels.regions.contains_key(region)
                || external.iter().flat_map(|one| &one.region).any(|other| other.eq_ignore_ascii_case(region))
        };
        let mut findings = Vec::new();
        for (index, network) in options.networks.iter().enumerate() {
            let mut warn = |field: &str, message: String, help: &str| {
                let finding = Diagnostic::new(FindingCode::RefusedSetting, message).with_severity(Severity::Warning);
                findings.push(finding.field(format!("clients.networks[{index}].{field}")).help(help));
            };
            if let Some(cluster) = network.cluster.as_ref().filter(|cluster| !is_pool(cluster)) {
                let message = format!("no cluster or external target is named `{}`", shorten(cluster));
                warn("cluster", message, "`mcdns clusters` lists the clusters");
            }
            if let Some(region) = network.region.as_ref().filter(|region| !is_known(region)) {
                let message = format!("region `{}` has neither a cluster nor coordinates", shorten(region));
                warn("region", message, "correct the name, or add the region to clients.regions");
            }
        }
        findings
    }

    fn external_targets(&self) -> impl Iterator<Item = &ExternalTarget> {
        let kind = ResourceKind::TrafficPolicy;
        self.model.objects_of_kind(kind, &Scope::Host).flat_map(move |(name, _)| {
            match self.model.resource(kind, &Scope::Host, name) {
                Some((_, Resource::TrafficPolicy(policy))) => &policy.spec.external_targets[..],
                _ => &[],
            }
        })
    }

    /// Returns the clusters, without their networks.
    fn members(&self) -> BTreeMap<ClusterName, Member> {
        let member = |location: Location| (location.cluster.clone(), Member { location, networks: Vec::new() });
        let clusters = self.clusters.states.iter().map(|(name, state)| Location {
            cluster: name.clone(),
            region: state.locality.region.clone(),
            availability_zones: state.locality.availability_zones.clone(),
        });
        clusters.map(member).collect()
    }
}
