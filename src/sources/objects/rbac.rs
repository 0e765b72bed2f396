//! The RBAC permissions that discovery sources need, for `mcdns join` and the chart.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{
    collections::CollectBTree as _,
    discovery::{DiscoveryOptions, SourceKind},
};

use super::{discovery_resources, kinds::group_of};

/// The source name that stands for reading member clusters from Argo CD.
const ARGO_CD: &str = "argocd";

/// RBAC permissions: the resources, by API group, on which sources need `get`, `list` and `watch`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rights {
    /// The permissions in the host cluster.
    pub host: BTreeMap<&'static str, BTreeSet<&'static str>>,
    /// The permissions in each member cluster.
    pub member: BTreeMap<&'static str, BTreeSet<&'static str>>,
    /// Whether the Namespace `kube-system` of each member is read, to recognise a cluster that is listed twice.
    pub identity: bool,
}

impl Rights {
    /// Returns the rights of the sources with these names. Unknown names need none.
    pub fn of(sources: &[impl AsRef<str>]) -> Self {
        let has = |name: &str| sources.iter().any(|source| source.as_ref() == name);
        let sources = SourceKind::OPTIONAL.iter().copied().filter(|kind| has(kind.as_str())).collect_btree();
        let mut options = DiscoveryOptions { sources, ..DiscoveryOptions::default() };
        options.inventories.argocd_namespace = has(ARGO_CD).then(|| ARGO_CD.into());
        let mut rights = Self { identity: has(ARGO_CD), ..Self::default() };
        for row in discovery_resources(&options).into_iter().map(|needed| needed.resource) {
            let groups = if row.is_in_host() { &mut rights.host } else { &mut rights.member };
            for version in row.api_versions {
                groups.entry(group_of(version)).or_default().insert(row.plural);
            }
        }
        rights
    }
}

/// Returns the names of all sources, as in the settings.
pub fn source_names() -> impl Iterator<Item = &'static str> {
    SourceKind::OPTIONAL.iter().copied().map(SourceKind::as_str).chain([ARGO_CD])
}

/// Returns the names of the enabled sources.
pub fn enabled_sources(options: &DiscoveryOptions) -> impl Iterator<Item = &'static str> {
    let inventory = options.inventories.argocd_namespace.is_some().then_some(ARGO_CD);
    options.sources.iter().map(|source| source.as_str()).chain(inventory)
}
