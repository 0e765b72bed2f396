//! The parsed objects of the Kubernetes Multi-Cluster Services (MCS) API.

use std::{net::IpAddr, sync::Arc};

use mcdns_dns::is_ldh_label;
use serde::{Deserialize, Serialize};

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
    /// Says that the imports of a member have been listed.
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

impl ImportedPort {
    /// Returns its name or protocol, if that is not a valid DNS label.
    pub fn invalid_label(&self) -> Option<&str> {
        [&*self.name, &*self.protocol].into_iter().find(|label| !is_ldh_label(label.as_bytes()))
    }
}
