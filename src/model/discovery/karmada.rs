//! The parsed objects of Karmada. Karmada copies a *template*, an ordinary object in its own API server, to the
//! clusters that a `ResourceBinding` lists.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{ClusterName, LoadBalancerItem};

/// An object of Karmada.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum KarmadaFact {
    /// A `ResourceBinding`.
    Binding(KarmadaBinding),
    /// The template of a Service.
    Service(KarmadaService),
    /// The hosts of the template of an Ingress.
    Ingress(Vec<String>),
    /// The template of a workload: its `KIND/NAME`, and the labels of its pods.
    Workload(Arc<str>, BTreeMap<String, String>),
    /// The template of a Service or an Ingress with `mcdns.io/publish: "false"`.
    Unpublished,
}

/// A `ResourceBinding`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KarmadaBinding {
    /// `KIND/NAME` of its template.
    pub resource: Arc<str>,
    /// `spec.clusters`, and those in `spec.requiredBy`.
    pub placed: BTreeSet<ClusterName>,
    /// The clusters with a graceful eviction task.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub evicted: BTreeSet<ClusterName>,
    /// `status.aggregatedStatus`; `None` where the status is unknown, because the template was not applied.
    pub statuses: BTreeMap<ClusterName, Option<KarmadaStatus>>,
}

/// The status of a template's copy in one cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KarmadaStatus {
    /// `loadBalancer.ingress`.
    pub addresses: Vec<LoadBalancerItem>,
    /// `readyReplicas`.
    pub ready: usize,
    /// `replicas`.
    pub total: usize,
}

/// The template of a Service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KarmadaService {
    /// Whether its type is `LoadBalancer`.
    pub is_load_balancer: bool,
    /// `spec.selector`.
    pub selector: BTreeMap<String, String>,
}

impl KarmadaBinding {
    /// Returns the status of the copy in a cluster.
    pub fn status(&self, cluster: &ClusterName) -> Option<&KarmadaStatus> {
        self.statuses.get(cluster)?.as_ref()
    }
}
