//! The released forms of objects, and the released methods of the stored types.

use std::{collections::BTreeSet, fmt, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{ClusterFact, Extension, ExtensionKind, Fact, Kind, ObjectKey, Restored};
use crate::{
    ClusterName, Inventory, Origin, RecordId, RecordKey, RecordKind, ResourceKind, Scope, Timestamp, Unreadable,
};

/// An object as last seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// Its contents.
    pub fact: Fact,
    /// `metadata.creationTimestamp`; decides who keeps a name that two objects claim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<Timestamp>,
    /// `metadata.generation`, for `observedGeneration`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_generation: Option<i64>,
    /// `metadata.uid`, for owner references.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uid: Option<Arc<str>>,
    /// Where it is in a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

/// One change of one object: there now, or gone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// Which object.
    pub key: ObjectKey,
    /// As it is now; none if it is gone. An object that could not be read is not observed.
    pub object: Option<Arc<Object>>,
}

/// The released form of [`InventoryReport`](crate::InventoryReport).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HostWord {
    /// Clusters whose KubeFedClusters the host reports now, because they changed or because the host is reachable
    /// again.
    pub heard: BTreeSet<ClusterName>,
    /// Clusters that are no longer watched, because their KubeFedClusters are gone. The objects in them are not
    /// reported as gone: they are removed with the KubeFedCluster, and stay while its loss is held.
    pub left: BTreeSet<ClusterName>,
}

impl Unreadable {
    /// The KubeFedCluster condition that reports each unreadable kind. [`Kind::Cluster`] stands for new connection
    /// settings that are unusable while the previous connection still works.
    pub const CONDITIONS: [(Kind, &str); 6] = [
        (Kind::Cluster, "SettingsUnreadable"),
        (Kind::Service, "ServiceUnreadable"),
        (Kind::EndpointSlice, "EndpointSliceUnreadable"),
        (Kind::Endpoints, "EndpointsUnreadable"),
        (Kind::Ingress, "IngressUnreadable"),
        (Kind::Node, "NodeUnreadable"),
    ];
}

impl ClusterFact {
    /// The inventory that lists the cluster; `None` if it has a KubeFedCluster.
    pub fn inventory(&self) -> Option<Inventory> {
        crate::ClusterFact::from(self).inventory
    }

    /// Returns the key of the object that lists the cluster with this name; `None` if that is a KubeFedCluster.
    pub fn entry_key(&self, name: &str) -> Option<ObjectKey> {
        crate::ClusterFact::from(self).entry_key(name).as_ref().map(Into::into)
    }

    /// Whether a Remedy of Karmada takes traffic away from the cluster.
    pub fn is_under_traffic_control(&self) -> bool {
        crate::ClusterFact::from(self).is_under_traffic_control
    }

    /// What cannot be read, each with the condition that reports it, in the order of [`Unreadable::CONDITIONS`].
    pub fn unreadable_conditions(&self) -> impl Iterator<Item = (&'static str, &Unreadable)> {
        Unreadable::CONDITIONS.iter().filter_map(|(kind, condition)| Some((*condition, self.unreadable.get(kind)?)))
    }
}

impl Fact {
    /// True if this fact fits a key of `kind`.
    pub fn fits(&self, kind: Kind) -> bool {
        match self {
            Self::Domain(_) => kind == Kind::Domain,
            Self::Cluster(_) => kind == Kind::Cluster,
            Self::ServiceRecord(_) => kind == Kind::ServiceRecord,
            Self::IngressRecord(_) => kind == Kind::IngressRecord,
            Self::Placement(_) => matches!(kind, Kind::ServicePlacement | Kind::IngressPlacement),
            Self::ServiceStatus(_) => matches!(kind, Kind::ServiceStatus | Kind::IngressStatus),
            Self::ForeignRrsets(_) => kind == Kind::ForeignRrsets,
            Self::Member => kind == Kind::Member,
            Self::LoadBalancer(_) => matches!(kind, Kind::Service | Kind::Ingress),
            Self::Endpoints(_) => matches!(kind, Kind::EndpointSlice | Kind::Endpoints),
            Self::Node(_) => kind == Kind::Node,
            Self::HostAddresses(_) => kind == Kind::HostAddresses,
        }
    }
}

impl ObjectKey {
    /// The Kubernetes kind that a person would look for.
    pub fn kind_name(&self) -> &'static str {
        self.record().map_or_else(|| crate::ObjectKey::from(self).kind.as_str(), |record| record.kind_name())
    }

    /// Whether the key identifies a second fact about some object, such as its status.
    pub fn is_companion(&self) -> bool {
        crate::ObjectKey::from(self).kind.is_companion()
    }

    /// Returns the kind of extension that the key identifies, if any.
    pub fn extension_kind(&self) -> Option<ExtensionKind> {
        ExtensionKind::of_family(self.plain_name().1?)
    }

    /// For the DNSEndpoint of a discovered workload, returns a key under which it is read as input, although mcdns
    /// wrote it.
    pub fn as_stand_in(&self) -> Option<Self> {
        crate::ObjectKey::from(self).as_stand_in().as_ref().map(Into::into)
    }

    /// Returns the record that the key identifies, if any.
    pub(super) fn record(&self) -> Option<RecordId> {
        let kind = match self.kind {
            Kind::ServiceRecord => RecordKind::Service,
            Kind::IngressRecord => RecordKind::Ingress,
            _ => return None,
        };
        Some((&RecordKey { kind, name: crate::NamespacedName::new(&self.namespace, &self.name) }).into())
    }

    /// Key of a host object.
    pub fn host(kind: Kind, namespace: &str, name: &str) -> Self {
        Self { scope: Scope::Host, kind, namespace: namespace.into(), name: name.into() }
    }

    /// Key of an object in the member `cluster`.
    pub fn member(cluster: &ClusterName, kind: Kind, namespace: &str, name: &str) -> Self {
        Self { scope: Scope::Member(cluster.clone()), kind, namespace: namespace.into(), name: name.into() }
    }

    /// Key of foreign RRsets. `family` says where they come from (an API group, or `webhook`) and distinguishes them
    /// from others with the same namespace and name. It is appended to the name after an `@`, which no name in
    /// Kubernetes has.
    pub fn foreign(namespace: &str, name: &str, family: &str) -> Self {
        Self::host(Kind::ForeignRrsets, namespace, &format!("{name}@{family}"))
    }

    /// Key of the fact that the member `cluster` itself is observed.
    pub fn observed_member(cluster: &ClusterName) -> Self {
        Self::member(cluster, Kind::Member, "", "")
    }

    /// Key of what `host` (in normal form) resolves to.
    pub fn host_addresses(host: &str) -> Self {
        Self { scope: Scope::World, kind: Kind::HostAddresses, namespace: "".into(), name: host.into() }
    }
}

impl Object {
    /// An object with `fact` and without metadata.
    pub fn new(fact: Fact) -> Self {
        Self { fact, created: None, object_generation: None, uid: None, origin: None }
    }
}

impl Kind {
    /// The Kubernetes kind that a person would look for.
    pub fn as_str(self) -> &'static str {
        ResourceKind::from(self).as_str()
    }
}

impl Restored {
    /// Wraps the notice in an observation, whose key differs for each object.
    pub fn into_observation(self) -> Observation {
        let name = format!("{:?}/{}", self.key.kind, self.key.name.replace('@', "/"));
        let key = ExtensionKind::Restored.host_key(&self.key.namespace, &name);
        Observation { key, object: Some(Arc::new(Object::new(Extension::Restored(self.into()).to_fact()))) }
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        crate::ObjectRef::from(self).fmt(f)
    }
}
