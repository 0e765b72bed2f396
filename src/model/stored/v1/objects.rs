//! Keys, and the *facts* that objects of the first release have: their parsed contents.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{
    ClusterName, Condition, DomainFact, EndpointsFact, ForeignRrset, HostAddressesFact, IngressRecordFact,
    LoadBalancerItem, NodeFact, PlacementFact, Scope, ServiceRecordFact, Timestamp, Unreadable,
};

/// What an object is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Kind {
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
pub(crate) struct ObjectKey {
    /// Where it lives.
    pub scope: Scope,
    /// What it is.
    pub kind: Kind,
    /// Namespace; empty where there is none.
    pub namespace: Arc<str>,
    /// Name within the namespace.
    pub name: Arc<str>,
}

/// What an object says, by kind. The variant must fit [`ObjectKey::kind`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Fact {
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
pub(crate) struct ClusterFact {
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
pub(crate) struct Restored {
    /// The key of the object.
    pub key: ObjectKey,
    /// Its new UID.
    pub uid: Option<Arc<str>>,
    /// When it was restored.
    pub created: Option<Timestamp>,
    /// The value of the label.
    pub restore: Arc<str>,
}

impl ObjectKey {
    /// Splits a name such as `web@FAMILY` into its parts; the family is none for the original API group.
    pub(crate) fn plain_name(&self) -> (&str, Option<&str>) {
        match self.name.split_once('@') {
            Some((name, family)) if self.kind == Kind::ForeignRrsets => (name, Some(family)),
            _ => (&self.name, None),
        }
    }
}
