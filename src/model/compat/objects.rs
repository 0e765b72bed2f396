//! The released forms of keys and objects. They are also version 1 of the stored format.
//!
//! *Released* means published in an earlier version of the library, and kept for compatibility. A *fact* is the parsed
//! contents of an object. An *extension* is a kind that was added later, and is represented as a `ForeignRrsets` fact;
//! see `extension.rs`. An *inventory* is a system that lists clusters, such as Karmada.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{Extension, ExtensionKind};
use crate::{
    ClusterName, Condition, DomainFact, EndpointsFact, ForeignRrset, HostAddressesFact, IngressRecordFact, Inventory,
    LoadBalancerItem, NodeFact, Origin, PlacementFact, RecordId, RecordKey, RecordKind, ResourceKind, Scope,
    ServiceRecordFact, Timestamp, Unreadable,
};

/// What an object is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// A zone of the federation; `Scope::Host`.
    Domain,
    /// A member as the host knows it (KubeFedCluster); `Scope::Host`.
    Cluster,
    /// ServiceDNSRecord; `Scope::Host`.
    ServiceRecord,
    /// IngressDNSRecord; `Scope::Host`.
    IngressRecord,
    /// Placement of the service of the same name (FederatedService); `Scope::Host`.
    ServicePlacement,
    /// Placement of the ingress of the same name (FederatedIngress); `Scope::Host`.
    IngressPlacement,
    /// Load balancers of a service as the host was told (FederatedServiceStatus); `Scope::Host`.
    ServiceStatus,
    /// RRsets that others want published (DNSEndpoint); `Scope::Host`.
    ForeignRrsets,
    /// Says that the member itself is observed, even if there is no object in it; `Scope::Member`, no name.
    Member,
    /// Service; `Scope::Member`.
    Service,
    /// EndpointSlice; `Scope::Member`.
    EndpointSlice,
    /// Endpoints; `Scope::Member`.
    Endpoints,
    /// Ingress; `Scope::Member`.
    Ingress,
    /// Node, without a namespace; `Scope::Member`.
    Node,
    /// What a host name resolves to; `Scope::World`, the name is the host name in normal form.
    HostAddresses,
    /// Load balancers of an ingress according to its record's status, if the members themselves are not observed;
    /// `Scope::Host`.
    IngressStatus,
}

/// Identity of an object: equal keys are the same object, whatever file or watch it came from.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ObjectKey {
    /// Where it lives.
    pub scope: Scope,
    /// What it is.
    pub kind: Kind,
    /// Namespace; empty where there is none.
    pub namespace: Arc<str>,
    /// Name within the namespace.
    pub name: Arc<str>,
}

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

/// What an object says, by kind. The variant must fit [`ObjectKey::kind`]; [`Fact::fits`] says which do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fact {
    /// For [`Kind::Domain`].
    Domain(DomainFact),
    /// For [`Kind::Cluster`].
    Cluster(ClusterFact),
    /// For [`Kind::ServiceRecord`].
    ServiceRecord(ServiceRecordFact),
    /// For [`Kind::IngressRecord`].
    IngressRecord(IngressRecordFact),
    /// For [`Kind::ServicePlacement`] and [`Kind::IngressPlacement`].
    Placement(PlacementFact),
    /// For [`Kind::ServiceStatus`] and [`Kind::IngressStatus`]: per cluster, in the order written.
    ServiceStatus(Vec<(ClusterName, Vec<LoadBalancerItem>)>),
    /// For [`Kind::ForeignRrsets`].
    ForeignRrsets(Vec<ForeignRrset>),
    /// For [`Kind::Member`].
    Member,
    /// For [`Kind::Service`] and [`Kind::Ingress`]: `status.loadBalancer.ingress`.
    LoadBalancer(Vec<LoadBalancerItem>),
    /// For [`Kind::EndpointSlice`] and [`Kind::Endpoints`].
    Endpoints(EndpointsFact),
    /// For [`Kind::Node`].
    Node(NodeFact),
    /// For [`Kind::HostAddresses`].
    HostAddresses(HostAddressesFact),
}

/// KubeFedCluster (`core.kubefed.io`), as written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterFact {
    /// Condition `Ready`.
    pub ready: Option<Condition>,
    /// Condition `Offline`.
    pub offline: Option<Condition>,
    /// `status.region`.
    pub region: Option<Arc<str>>,
    /// `status.zones`, in the order written.
    pub availability_zones: Vec<Arc<str>>,
    /// `metadata.labels`, for cluster selectors.
    pub labels: BTreeMap<String, String>,
    /// Annotation `mcdns.io/cordon`: taken out of all answers by a person.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cordoned: bool,
    /// Annotation `mcdns.io/release`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// What cannot be read although the cluster answers; see [`Unreadable`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unreadable: BTreeMap<Kind, Unreadable>,
}

/// An object with [`RESTORE_LABEL`](crate::RESTORE_LABEL). A source reports this together with the object; the engine does not store it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The key of the object.
    pub key: ObjectKey,
    /// Its new UID.
    pub uid: Option<Arc<str>>,
    /// When it was restored.
    pub created: Option<Timestamp>,
    /// The value of the label.
    pub restore: Arc<str>,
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

    /// Splits the name of [`ObjectKey::foreign`] into name and family; the family is none for the original API group.
    pub fn plain_name(&self) -> (&str, Option<&str>) {
        match self.name.split_once('@') {
            Some((name, family)) if self.kind == Kind::ForeignRrsets => (name, Some(family)),
            _ => (&self.name, None),
        }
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
