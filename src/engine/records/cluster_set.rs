//! The zone of `sources.clusterSet`.
//!
//! The imports of the default cluster are ordinary zone content, so serials, transfers and publishers need nothing
//! special. Those of every other cluster become one of the zone's [`Views`]. The zone exists only once the default
//! cluster has been read: an empty one would deny every name, and secondaries would transfer it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_answer::{Entry, ViewState, Views, ZonePatch};
use mcdns_dns::{OwnerName, RecordType, Rrset, Soa, Ttl};
use mcdns_model::{
    ClusterName, NamespacedName, ResourceKind, Scope,
    check::{Diagnostic, FindingCode, Reason, shorten},
    discovery::ClusterSetOptions,
};

use super::{
    Engine,
    engine::{Affected, Published},
    zones::Zones,
};
use crate::options::{ZoneOptions, default_soa};

/// The version of the DNS specification, as TXT data.
const VERSION: &[u8] = b"\x051.0.0";
const VERSION_TTL: Ttl = 28_800;

/// The names that may have changed in each cluster.
pub(super) type ChangedImports = BTreeMap<ClusterName, BTreeSet<OwnerName>>;

impl Engine {
    /// Returns what answers for the zone of the cluster set while its default cluster has not been read.
    pub fn unread_cluster_set(&self) -> Option<Arc<Views>> {
        let zone = &self.cluster_set()?.zone;
        // A server without zones is not ready, and must not become so by this one.
        self.cluster_views.clone().filter(|_| !self.clusters.states.is_empty() && self.zones.by_apex(zone).is_none())
    }

    fn cluster_set(&self) -> Option<&ClusterSetOptions> {
        self.discovery.options.cluster_set.as_ref()
    }

    /// Whether a cluster exists and its imports are known.
    fn has_read_imports(&self, cluster: &ClusterName) -> bool {
        self.clusters.states.contains_key(cluster) && self.model.is_listed(cluster, ResourceKind::ServiceImport)
    }

    /// Notes clusters that have changed. True if the zone of the cluster set must be added or removed.
    pub(super) fn review_cluster_set(&mut self, clusters: &[ClusterName]) -> bool {
        let Some(options) = self.cluster_set() else { return false };
        let is_read = self.has_read_imports(&options.cluster);
        for cluster in clusters {
            self.discovery.imports.changed.entry(cluster.clone()).or_default();
        }
        std::mem::replace(&mut self.has_default_view, is_read) != is_read
    }

    /// Builds all zones, including that of the cluster set.
    pub(super) fn build_zones(&self, signed: BTreeSet<OwnerName>) -> Zones {
        let Some(ClusterSetOptions { zone: apex, .. }) = self.cluster_set() else {
            return Zones::build(&self.model, &self.options, &self.clusters.levels, signed, None);
        };
        let mut options = self.options().clone();
        let position = options.zones.iter().position(|zone| zone.apex == *apex);
        let mut zone = position.map_or_else(|| ZoneOptions::new(apex.clone()), |at| options.zones.remove(at));
        zone.is_lost |= !self.has_default_view;
        options.zones.push(zone);
        let mut zones = Zones::build(&self.model, &options, &self.clusters.levels, signed, Some(apex));
        if let Some(zone) = zones.list.iter_mut().find(|zone| zone.apex == *apex && zone.domains.is_empty()) {
            zone.is_cluster_set = true;
            let configured = position.and_then(|at| self.options.zones[at].soa.negative_ttl);
            zone.soa.negative_ttl = configured.unwrap_or(ClusterSetOptions::TTL);
            let version = vec![Rrset::new(RecordType::TXT, VERSION_TTL, vec![VERSION.into()])];
            zone.generated.extend(apex.child(b"dns-version").ok().map(|name| (name, version)));
        }
        zones
    }

    /// Takes the changes of imports since the last update.
    pub(super) fn take_changed_imports(&mut self, affected: &Affected) -> ChangedImports {
        if matches!(affected, Affected::All) {
            self.discovery.imports.change_all();
        }
        let mut changed = std::mem::take(&mut self.discovery.imports.changed);
        // The addresses of a service decide which of `serve.views` have its other names.
        if let Some(options) = self.cluster_set().filter(|_| !self.layers.is_empty()) {
            for (cluster, names) in &mut changed {
                let imports: BTreeSet<_> = names.iter().filter_map(|name| options.import_of(name)).collect();
                let imports = imports.iter().filter_map(|import| self.discovery.imports.get(cluster, import));
                names.extend(imports.flat_map(BTreeMap::keys).cloned());
            }
        }
        changed
    }

    /// Brings the views up to date, and adds the names that have changed in the default one to `affected`.
    pub(super) fn update_views(&mut self, affected: &mut Affected, changed: ChangedImports) {
        let Some(ClusterSetOptions { zone: apex, cluster: default }) = self.cluster_set().cloned() else { return };
        let mut views = self.cluster_views.take().unwrap_or_else(|| {
            let soa = Soa { negative_ttl: ClusterSetOptions::TTL, ..default_soa(&apex, apex.clone()) };
            Arc::new(Views::new(&apex, &soa))
        });
        for (cluster, names) in changed {
            if cluster == default {
                if let Affected::Names(affected) = affected {
                    affected.extend(names);
                }
                continue;
            }
            let state = match self.clusters.states.get(&cluster) {
                Some(_) if self.has_read_imports(&cluster) => ViewState::Own,
                Some(_) => ViewState::Unread,
                None => ViewState::Default,
            };
            let entry = |name: &OwnerName| Some(Entry::fixed(self.published().imported(&cluster, name)?.1));
            let names = names.iter().map(|name| (name.clone(), entry(name))).collect();
            Arc::make_mut(&mut views).change(cluster, state, &ZonePatch { names, ..ZonePatch::default() });
        }
        self.cluster_views = Some(views);
    }

    /// Returns the apex of the cluster set, with its views unless a Domain has that zone.
    pub(super) fn served_views(&self) -> Option<(OwnerName, Option<Arc<Views>>)> {
        let zone = self.zones.by_apex(&self.cluster_set()?.zone)?;
        Some((zone.apex.clone(), self.cluster_views.clone().filter(|_| zone.is_cluster_set)))
    }

    /// Returns all names of the default view.
    pub(super) fn default_view_names(&self) -> impl Iterator<Item = &OwnerName> {
        let default = self.cluster_set().map(|options| &options.cluster);
        let imports = self.discovery.imports.iter().filter(move |(cluster, ..)| Some(*cluster) == default);
        imports.flat_map(|(.., names)| names.keys())
    }

    /// Says which import gives a name in the default view.
    pub(super) fn import_at(&self, name: &OwnerName) -> Option<String> {
        let cluster = &self.cluster_set()?.cluster;
        let (import, _) = self.published().imported_by_default(name)?;
        Some(format!("ServiceImport {import} in {cluster}"))
    }

    /// Says what else there is to know about a name below `svc` in the zone of the cluster set.
    pub(super) fn cluster_set_hints(&self, name: &OwnerName) -> Vec<String> {
        let Some(options) = self.cluster_set().filter(|options| name.is_at_or_below(&options.zone)) else {
            return Vec::new();
        };
        let mut hints = Vec::from_iter(self.cluster_set_fault().map(|fault| fault.finding.message));
        let Some(import) = options.import_of(name) else { return hints };
        let (published, default) = (self.published(), &options.cluster);
        let rrsets = |cluster| published.imported(cluster, name).map(|(_, rrsets)| rrsets);
        if rrsets(default).is_none() && self.has_default_view {
            hints.push(format!("no ServiceImport {import} gives this name in {default}, whose view is the default"));
        }
        for cluster in self.clusters.states.keys().filter(|cluster| *cluster != default) {
            let answer = match rrsets(cluster) {
                _ if !self.has_read_imports(cluster) => "SERVFAIL, because its ServiceImports have not been read",
                own if own == rrsets(default) => continue,
                Some(_) => "other records, from the ServiceImport there",
                None => "no records",
            };
            hints.push(format!("clients in {cluster} get {answer}"));
        }
        hints
    }

    pub(super) fn cluster_set_findings(&self) -> Vec<Diagnostic> {
        let refused = self.discovery.imports.iter().filter_map(|(cluster, import, names)| {
            let name = names.keys().find(|name| self.zones.admit(&import.namespace, name).is_err())?;
            let message = format!("{name} is omitted: a Domain above it does not admit namespace {}", import.namespace);
            let key = ResourceKind::ServiceImport.key(Scope::Member(cluster.clone()), import);
            let help = "allow the namespace in that Domain, or choose a sources.clusterSet.zone outside it";
            Some(Diagnostic::new(FindingCode::NamespaceNotAllowed, message).help(help).with_subject(key))
        });
        refused.chain(self.cluster_set_fault()).collect()
    }

    /// Says why the default view is not served.
    fn cluster_set_fault(&self) -> Option<Diagnostic> {
        let ClusterSetOptions { zone, cluster } = self.cluster_set()?;
        // The host may not have been read yet.
        if self.clusters.states.is_empty() {
            return None;
        }
        let (reason, field, why, help) = if let Some(domain) = self.domain_of(zone) {
            (Reason::ZoneTaken, "zone", format!("Domain {domain} has the same zone"), "choose another zone")
        } else if !self.clusters.states.contains_key(cluster) {
            let why = format!("no cluster is named `{}`", shorten(cluster));
            (Reason::NoSuchCluster, "cluster", why, "`mcdns clusters` lists the clusters")
        } else if self.has_default_view {
            return None;
        } else {
            let why = format!("the ServiceImports of cluster {cluster} have not been read");
            let help = "check that the cluster is reachable and has the MCS CRDs, and that mcdns may list them";
            (Reason::ImportsUnread, "cluster", why, help)
        };
        let finding = Diagnostic::new(reason, format!("the default view of {zone} is not served: {why}"));
        Some(finding.field(format!("sources.clusterSet.{field}")).help(help))
    }
}

impl Published<'_> {
    /// Returns the import that gives a name in the default view, and its RRsets there.
    pub(super) fn imported_by_default(&self, name: &OwnerName) -> Option<(NamespacedName, Vec<Rrset>)> {
        let (options, zones) = (self.discovery.options.cluster_set.as_ref()?, self.context.zones);
        zones.list[zones.zone_of(name)?].is_cluster_set.then(|| self.imported(&options.cluster, name))?
    }

    fn imported(&self, cluster: &ClusterName, name: &OwnerName) -> Option<(NamespacedName, Vec<Rrset>)> {
        let import = self.discovery.options.cluster_set.as_ref()?.import_of(name)?;
        let (model, names) = (self.context.model, self.discovery.imports.get(cluster, &import)?);
        let rrsets: Vec<_> = names.get(name)?.iter().filter_map(|rrset| model.narrow(rrset.clone())).collect();
        let addresses =
            names.values().flatten().filter(|one| matches!(one.record_type, RecordType::A | RecordType::AAAA));
        let is_in_view = model.view.is_none()
            || !rrsets.is_empty() && addresses.flat_map(Rrset::data).any(|data| model.has_encoded(data));
        (is_in_view && self.context.zones.admit(&import.namespace, name).is_ok()).then_some((import, rrsets))
    }
}
