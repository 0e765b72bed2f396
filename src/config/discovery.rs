//! The sources of discovered names.

use std::path::PathBuf;

use mcdns_core::{
    discovery::{ClusterSetOptions, DiscoveryOptions, SourceKind},
    dns::OwnerName,
    model::LabelSelector,
};

use super::{
    layers::{Layers, Setting},
    schema,
};

/// `sources.discovery`, `sources.clusterSet`, `sources.karmada` and `sources.nacos`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiscoverySettings {
    /// `discovery.domain`.
    pub domain: Setting<Option<String>>,
    /// `discovery.from`.
    pub from: Setting<Vec<SourceKind>>,
    /// `discovery.selector`.
    pub selector: Setting<LabelSelector>,
    /// `clusterSet`, if it is enabled.
    pub cluster_set: Option<ClusterSetOptions>,
    /// `karmada`, if it is enabled.
    pub karmada: Option<KarmadaSettings>,
    /// `nacos`.
    pub nacos: Vec<NacosSettings>,
}

/// `sources.karmada`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KarmadaSettings {
    /// `kubeconfig`; `None` if the host is the Karmada API server.
    pub kubeconfig: Option<PathBuf>,
}

/// An entry of `sources.nacos`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NacosSettings {
    /// `servers`.
    pub servers: Vec<String>,
    /// `namespace`.
    pub namespace: String,
    /// `group`.
    pub group: String,
    /// `targetNamespace`.
    pub target_namespace: String,
}

impl DiscoverySettings {
    pub(super) fn options(&self) -> DiscoveryOptions {
        let sections = [
            self.cluster_set.is_some().then_some(SourceKind::ClusterSet),
            self.karmada.is_some().then_some(SourceKind::Karmada),
            (!self.nacos.is_empty()).then_some(SourceKind::Nacos),
        ];
        DiscoveryOptions {
            sources: self.from.value.iter().copied().chain(sections.into_iter().flatten()).collect(),
            domain: self.domain.value.as_deref().unwrap_or_default().into(),
            selector: self.selector.value.clone(),
            cluster_set: self.cluster_set.clone(),
        }
    }
}

pub(super) fn read(layers: &mut Layers<'_>, sources: &schema::Sources) -> DiscoverySettings {
    let schema::Sources { discovery, cluster_set, karmada, nacos, .. } = sources;
    let (domain, from) = (layers.optional(&discovery.domain, None), layers.values(&discovery.from, Vec::new(), None));
    let selector = Setting { value: LabelSelector::default(), origin: layers.origin(&discovery.selector) };
    let zone = layers.optional(&cluster_set.zone, None).value.or_else(|| OwnerName::parse("clusterset.local").ok());
    let cluster = layers.optional(&cluster_set.cluster, None).value;
    let cluster_set = zone.zip(cluster).map(|(zone, cluster)| ClusterSetOptions { zone, cluster: cluster.into() });
    let kubeconfig = layers.optional(&karmada.kubeconfig, None).value;
    let karmada = layers.mentions(karmada).then_some(KarmadaSettings { kubeconfig });
    let nacos = nacos.iter().map(|entry| NacosSettings {
        servers: layers.parse_list(&entry.servers, crate::parse::not_empty).unwrap_or_default(),
        namespace: layers.file_value(&entry.namespace).unwrap_or_else(|| "public".to_owned()),
        group: layers.file_value(&entry.group).unwrap_or_else(|| "DEFAULT_GROUP".to_owned()),
        target_namespace: layers.file_value(&entry.target_namespace).unwrap_or_else(|| "default".to_owned()),
    });
    DiscoverySettings { domain, from, selector, cluster_set, karmada, nacos: nacos.collect() }
}
