//! `mcdns try` has no host cluster in which members could be registered. This module turns contexts of the user's
//! kubeconfig into members instead.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

use mcdns_model::{ClusterFact, ClusterName, Object, ObjectKey, Observation, Resource, ResourceKind};

use super::{
    aggregator::Changes,
    credentials::ContextRef,
    member_spec::{ConnectionSettings, MemberSpec},
};

/// Which clusters are read, and what in them.
#[derive(Debug, Clone, Default)]
pub struct Contexts {
    /// The kubeconfig; `None` for the files that kubectl uses.
    pub kubeconfig: Option<PathBuf>,
    /// The name of each member, and its context.
    pub members: Vec<(ClusterName, String)>,
    /// The only namespaces that are read; empty for all.
    pub namespaces: BTreeSet<String>,
}

impl Contexts {
    /// Returns the changes that the watch of KubeFedClusters would report if each context had a KubeFedCluster.
    pub(super) fn entries(&self, system_namespace: &str) -> Changes {
        let mut changes = Changes::default();
        for (name, context) in &self.members {
            let key = ObjectKey::host(ResourceKind::Cluster, system_namespace, name);
            let object = Object::new(Resource::Cluster(ClusterFact::default().into()));
            changes.observations.push(Observation { key: key.clone(), object: Some(Arc::new(object)) });
            let settings = ConnectionSettings {
                context: Some(ContextRef { kubeconfig: self.kubeconfig.clone(), name: context.clone() }),
                namespaces: self.namespaces.clone(),
                ..ConnectionSettings::default()
            };
            changes.clusters.push((key, Some(MemberSpec { settings, probed: None })));
        }
        changes
    }
}
