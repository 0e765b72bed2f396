//! The adapters of the MCS API.

mod imported;
mod zone;

use std::{net::IpAddr, sync::Arc};

pub(crate) use imported::{ImportedNames, Imports};
use serde::{Deserialize, Serialize};

use super::{ServiceType, SourceKind, view::View, workloads};
use crate::{
    check::{Finding, FindingCode, shorten},
    model::{ClusterName, Extension, ExtensionKind, Object, ObjectKey, Observation, Scope},
};

/// The label of an imported EndpointSlice that names its `ServiceImport`.
pub const IMPORT_LABEL: &str = "multicluster.kubernetes.io/service-name";
/// The label of an imported EndpointSlice that names the cluster of its endpoints.
pub const SOURCE_CLUSTER_LABEL: &str = "multicluster.kubernetes.io/source-cluster";

/// An object of the MCS API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum McsFact {
    /// A `ServiceExport`.
    Export {
        /// The reason of its condition `Valid`, if that is `False`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        invalid: Option<String>,
    },
    /// A `ServiceImport` of type `ClusterSetIP`.
    ClusterSetIp {
        /// `spec.ips`.
        addresses: Vec<IpAddr>,
        /// `spec.ports`.
        ports: Vec<ImportedPort>,
    },
    /// A `ServiceImport` of type `Headless`.
    Headless,
    /// An imported EndpointSlice.
    Slice(ImportedSlice),
    /// See [`imports_listed`].
    Listed,
}

/// An EndpointSlice of a `ServiceImport`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ImportedSlice {
    /// The value of [`IMPORT_LABEL`].
    pub service: Arc<str>,
    /// The value of [`SOURCE_CLUSTER_LABEL`].
    pub cluster: Option<String>,
    /// The addresses of its ready endpoints, each with the endpoint's `hostname`.
    pub ready: Vec<(IpAddr, Option<String>)>,
    /// Its ports.
    pub ports: Vec<ImportedPort>,
}

/// A port of a `ServiceImport` or of one of its slices.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ImportedPort {
    /// Empty for an unnamed port.
    pub name: String,
    /// Such as `TCP`.
    pub protocol: String,
    /// The port number.
    pub number: u16,
}

/// Returns the observation that a member's imports and their slices have been listed. Without it, a member that has no
/// imports could not be told from one that has not been read.
pub fn imports_listed(cluster: &ClusterName) -> Observation {
    let object = Object::new(Extension::Mcs(McsFact::Listed.into()).to_fact());
    Observation { key: imports_listed_key(cluster), object: Some(object.into()) }
}

pub(crate) fn imports_listed_key(cluster: &ClusterName) -> ObjectKey {
    ExtensionKind::ImportsListed.key(Scope::Member(cluster.clone()), "", "imports")
}

pub(super) fn derive(view: &mut View<'_>, fact: &McsFact) {
    match fact {
        McsFact::Export { invalid } => export(view, invalid.as_deref()),
        McsFact::ClusterSetIp { addresses, ports } => zone::cluster_set_ip(view, addresses, ports),
        McsFact::Headless => zone::headless(view),
        McsFact::Slice(slice) => zone::check_slice(view, slice),
        McsFact::Listed => {}
    }
}

fn export(view: &mut View<'_>, invalid: Option<&str>) {
    let Some(cluster) = view.member().filter(|_| view.options.has(SourceKind::ServiceExports)) else { return };
    let name = view.name();
    let (why, field, help) = match (invalid, view.get(ExtensionKind::Service, &view.key.scope, &name)) {
        (Some(reason), _) => (
            format!("the condition Valid is False ({})", shorten(reason)),
            "status.conditions",
            "the condition's message says why the MCS controller refuses the export",
        ),
        (None, Some(Extension::Service(service))) if service.kind != ServiceType::ExternalName => {
            return workloads::export_levels(view, SourceKind::ServiceExports, cluster, service);
        }
        (None, Some(_)) => (
            "the MCS API excludes Services of type ExternalName".to_owned(),
            "metadata.name",
            "use the source `labels` for this Service",
        ),
        (None, None) => (
            format!("the cluster has no Service {name}"),
            "metadata.name",
            "give the ServiceExport the namespace and name of its Service",
        ),
    };
    view.report(Finding::new(FindingCode::NoTargets, format!("nothing is exported: {why}")).field(field).help(help));
}
