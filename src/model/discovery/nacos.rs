//! The services that are read from Nacos, a service registry outside Kubernetes.

use std::{net::IpAddr, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{ClusterName, Timestamp, level_label};

/// A service in Nacos. The namespace in its object key is the Kubernetes namespace that the settings map it to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NacosFact {
    /// `NAMESPACE/GROUP/NAME` in Nacos.
    pub id: Arc<str>,
    /// Its name in Nacos.
    pub name: Arc<str>,
    /// The first label of its DNS names; `None` if the name gives none.
    pub label: Option<Arc<str>>,
    /// Its instances, sorted.
    pub instances: Vec<NacosInstance>,
    /// The time since which Nacos has reported no instance. `instances` then holds the last known ones. Only earlier
    /// releases store this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub empty_since: Option<Timestamp>,
}

/// An instance of a service.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NacosInstance {
    /// `ip`.
    pub address: IpAddr,
    /// `weight` in hundredths; 0 if the instance is unhealthy or disabled.
    pub weight: u32,
    /// `clusterName`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterName>,
    /// The region in its metadata.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<Arc<str>>,
    /// The availability zone in its metadata.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability_zone: Option<Arc<str>>,
}

impl NacosFact {
    /// A service that has these instances now.
    pub fn new(namespace: &str, group: &str, name: &str, mut instances: Vec<NacosInstance>) -> Self {
        instances.sort_unstable();
        let label = level_label(&name.replace(['_', '.', ':'], "-")).map(Arc::from);
        // The ID is the name in a stored key, where `@` is reserved.
        let id = format!("{namespace}/{group}/{name}").replace('%', "%25").replace('@', "%40").into();
        Self { id, name: name.into(), label, instances, empty_since: None }
    }
}
