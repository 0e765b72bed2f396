//! Settings of the sources that discover names: `sources.discovery`, `clusterSet`, `karmada`, `argocd` and `eks`.

use std::path::PathBuf;

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::{
    LabelSelector,
    collections::CollectBTree as _,
    discovery::{ClusterSetOptions, DiscoveryOptions, InventoryOptions, SourceKind},
};

use super::{
    Fixed, Settings,
    field::Field,
    layers::{Layers, Origin, Row, Setting},
    nacos::{self, NacosSettings},
    parse::{self, ParseError},
    schema, selector,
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
    /// `karmada.members`, `argocd` and `eks`.
    pub inventories: InventoryOptions,
    /// `nacos`.
    pub nacos: Vec<NacosSettings>,
}

/// `sources.karmada`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KarmadaSettings {
    /// `kubeconfig`; `None` if the host is the Karmada API server.
    pub kubeconfig: Option<PathBuf>,
}

impl Settings {
    /// `sources.discovery.annotationPrefix`.
    pub fn annotation_prefix(&self) -> Option<&str> {
        self.annotation_prefix.value.as_deref()
    }

    /// `sources.discovery.ttl`.
    pub fn discovery_ttl(&self) -> Option<Ttl> {
        self.discovery_ttl.value
    }
}

pub(super) fn ttl(text: &str) -> Result<Ttl, ParseError> {
    let help = "write 1 to 2147483647 seconds, as 30 or with a unit: 1m";
    let invalid = || ParseError::new(format!("`{text}` is not a valid TTL"), help);
    parse::seconds(text).ok().filter(|ttl| *ttl > 0).ok_or_else(invalid)
}

pub(super) fn annotation_prefix(text: &str) -> Result<String, ParseError> {
    let domain = text.strip_suffix('/').unwrap_or_default();
    if OwnerName::parse_host(domain, false).is_ok_and(|name| name.to_string() == domain) {
        return Ok(text.to_owned());
    }
    let help = "write a lower-case domain and a slash, such as dns.example.com/";
    Err(ParseError::new(format!("`{text}` is not a prefix of annotations"), help))
}

impl DiscoverySettings {
    pub(super) fn options(&self) -> DiscoveryOptions {
        let sections = [
            self.cluster_set.is_some().then_some(SourceKind::ClusterSet),
            self.karmada.is_some().then_some(SourceKind::Karmada),
            (!self.nacos.is_empty()).then_some(SourceKind::Nacos),
        ];
        DiscoveryOptions {
            sources: self.from.value.iter().copied().chain(sections.into_iter().flatten()).collect_btree(),
            domain: self.domain.value.as_deref().unwrap_or_default().into(),
            selector: self.selector.value.clone(),
            cluster_set: self.cluster_set.clone(),
            inventories: self.inventories.clone(),
        }
    }

    /// After a reload, resets these settings to their `running` values, because sources are chosen only at startup.
    /// Returns the settings that had changed and so need a restart.
    pub(super) fn keep_fixed(&mut self, running: &Self, rows: &[Row]) -> Vec<Fixed> {
        let changed = self.values().into_iter().zip(running.values()).filter(|(new, old)| new != old);
        let fixed =
            |((path, value), _)| Fixed { path, origin: origin_in(rows, path).unwrap_or(Origin::Default), value };
        let changed = changed.map(fixed).collect();
        self.clone_from(running);
        changed
    }

    /// Each key or section with its value, for comparing.
    fn values(&self) -> Vec<(&'static str, String)> {
        let Self { domain, from, selector, cluster_set, karmada, inventories, nacos } = self;
        vec![
            ("sources.discovery.domain", format!("{:?}", domain.value)),
            ("sources.discovery.from", format!("{:?}", from.value)),
            ("sources.discovery.selector", format!("{:?}", selector.value)),
            ("sources.clusterSet", format!("{cluster_set:?}")),
            ("sources.karmada", format!("{karmada:?} {:?}", inventories.karmada_members)),
            ("sources.argocd", format!("{:?}", inventories.argocd_namespace)),
            ("sources.eks", format!("{:?} {:?}", inventories.eks_servers, inventories.eks_roles)),
            ("sources.nacos", format!("{nacos:?}")),
        ]
    }
}

pub(super) fn read(layers: &mut Layers<'_>, sources: &schema::Sources) -> DiscoverySettings {
    let schema::Sources { discovery, cluster_set, karmada, nacos, .. } = sources;
    let (domain, from) = (layers.optional(&discovery.domain, None), layers.values(&discovery.from, Vec::new(), None));
    let selector = selector::read(layers, &discovery.selector, Vec::new());
    let cluster_set = read_cluster_set(layers, cluster_set);
    let kubeconfig = layers.optional(&karmada.kubeconfig, None).value;
    let inventories = read_inventories(layers, sources);
    let karmada = layers.mentions(karmada).then_some(KarmadaSettings { kubeconfig });
    let nacos = nacos::read(layers, nacos);
    DiscoverySettings { domain, from, selector, cluster_set, karmada, inventories, nacos }
}

fn read_inventories(layers: &mut Layers<'_>, sources: &schema::Sources) -> InventoryOptions {
    let (schema::Sources { karmada, argocd, eks, .. }, defaults) = (sources, InventoryOptions::default());
    let karmada_members = layers.value(&karmada.members, defaults.karmada_members).value;
    let namespace = layers.value(&argocd.namespace, "argocd".to_owned()).value;
    InventoryOptions {
        karmada_members,
        argocd_namespace: layers.mentions(argocd).then(|| namespace.into()),
        eks_servers: layers.values(&eks.servers, defaults.eks_servers, None).value,
        eks_roles: layers.values(&eks.roles, defaults.eks_roles, None).value,
        ..defaults
    }
}

fn read_cluster_set(layers: &mut Layers<'_>, section: &Field<schema::ClusterSet>) -> Option<ClusterSetOptions> {
    let zone = layers.value(&section.zone, OwnerName::parse("clusterset.local").ok()?).value;
    let errors = layers.findings.len();
    let cluster = layers.optional(&section.cluster, None).value;
    if cluster.is_none() && layers.mentions(section) && layers.findings.len() == errors {
        let help = "name the member whose ServiceImports are served by default, such as `cluster: ohio-1`";
        refuse(layers, section, "needs `sources.clusterSet.cluster`", help);
    }
    Some(ClusterSetOptions { zone, cluster: cluster?.into() })
}

/// Refuses enabled sources that cannot work with the other settings.
pub(super) fn check(layers: &mut Layers<'_>, sources: &schema::Sources, settings: &Settings) {
    use SourceKind::{ClusterSet, Flomesh, Karmada, Labels, Nacos, ServiceExports};
    let enabled = settings.discovery_options().sources;
    let mut refuse_source = |source: SourceKind, problem: &str, help: &str| {
        let message = format!("`{}` {problem}", source.as_str());
        match source {
            ClusterSet => refuse(layers, &sources.cluster_set, &message, help),
            Karmada => refuse(layers, &sources.karmada, &message, help),
            Nacos => refuse(layers, &sources.nacos, &message, help),
            _ => refuse(layers, &sources.discovery.from, &message, help),
        }
    };
    let has_levels = |source: &&SourceKind| matches!(source, Labels | ServiceExports | Flomesh | Karmada | Nacos);
    if let Some(source) = enabled.iter().find(has_levels).filter(|_| settings.discovery.domain.value.is_none()) {
        let help = "set it to the `metadata.name` of the Domain that the names belong to";
        refuse_source(*source, "gives three-level names, which need `sources.discovery.domain`", help);
    }
    // A host-only server does not contact member clusters, so sources that read them cannot work. The exception is a
    // federation directory, which supplies the members' objects from files.
    if settings.kubernetes.host_only.value && settings.directory.value.is_none() {
        for source in enabled.iter().filter(|source| !matches!(source, Karmada | Nacos)) {
            let help = "disable the source, or leave out `sources.kubernetes.hostOnly` and --host-only";
            refuse_source(*source, "reads members, which a host-only server does not contact", help);
        }
    }
}

/// Reports an error about a key or a section, at the flag, variable or line that sets it.
fn refuse<T>(layers: &mut Layers<'_>, field: &Field<T>, message: &str, help: &str) {
    let origin = origin_in(&layers.rows, layers.path(field)).unwrap_or_else(|| layers.origin(field));
    layers.refuse_from(field, &origin, message, help);
}

/// The origin of the first value that is set at or below `path`.
pub(super) fn origin_in(rows: &[Row], path: &str) -> Option<Origin> {
    rows.iter().find(|row| row.path.starts_with(path) && row.origin != Origin::Default).map(|row| row.origin.clone())
}
