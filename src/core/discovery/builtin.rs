//! The facts about built-in Kubernetes kinds that several sources share.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{EndpointCount, view::View};
use crate::model::{Extension, ExtensionKind, LoadBalancerItem, NamespacedName, Scope};

/// A Service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceFact {
    /// Whether it has [`PUBLISH_LABEL`](super::PUBLISH_LABEL).
    pub is_labelled: bool,
    /// `status.loadBalancer.ingress`.
    pub load_balancer: Vec<LoadBalancerItem>,
}

/// An Ingress.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct IngressFact {
    /// Whether it has [`PUBLISH_LABEL`](super::PUBLISH_LABEL).
    pub is_labelled: bool,
    /// The hosts of its rules.
    pub hosts: Vec<String>,
    /// `status.loadBalancer.ingress`.
    pub load_balancer: Vec<LoadBalancerItem>,
}

/// An EndpointSlice of a local Service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SliceFact {
    /// The name of its Service.
    pub service: Arc<str>,
    /// How many of its endpoints are ready.
    pub ready: usize,
    /// How many endpoints it has.
    pub total: usize,
}

/// A Node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeAddresses {
    /// Its addresses of type `ExternalIP`.
    pub external: Vec<Arc<str>>,
    /// Its addresses of type `InternalIP`.
    pub internal: Vec<Arc<str>>,
}

impl View<'_> {
    /// Counts the endpoints of a Service in a member.
    pub(super) fn endpoints(&mut self, member: &Scope, service: &NamespacedName) -> EndpointCount {
        let slices = self.children(ExtensionKind::Slice, member, service).into_iter();
        slices.fold(EndpointCount::default(), |sum, slice| match slice {
            Extension::Slice(slice) => EndpointCount { ready: sum.ready + slice.ready, total: sum.total + slice.total },
            _ => sum,
        })
    }
}
