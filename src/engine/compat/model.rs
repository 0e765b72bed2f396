//! The store of observed objects, with the types that earlier versions of mcdns have published. It is kept for
//! compatibility.
//!
//! `Model` wraps the current store. An *observation* is the new version of one object, or its deletion.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    ClusterName, NamespacedName, RecordKey,
    compat::{Object, ObjectKey, Observation},
};

use crate::store;

/// The objects that a record depends on because they have its namespace and name. `S` is the part in one member.
#[derive(Debug, Clone)]
pub struct RecordFacts<S> {
    /// The ServiceDNSRecord or IngressDNSRecord.
    pub record: Option<Arc<Object>>,
    /// The placement of the FederatedService or FederatedIngress.
    pub placement: Option<Arc<Object>>,
    /// Load balancers as the host knows them: the FederatedServiceStatus, or for an ingress the record's own status, on
    /// a server that observes no member.
    pub status: Option<Arc<Object>>,
    /// The objects in each member.
    pub shards: BTreeMap<ClusterName, S>,
}

/// Facts of a service record.
pub type ServiceFacts = RecordFacts<ServiceShard>;

/// Facts of an ingress record: the Ingress in each member.
pub type IngressFacts = RecordFacts<Arc<Object>>;

/// The objects of a service in one member.
#[derive(Debug, Clone, Default)]
pub struct ServiceShard {
    /// The Service.
    pub service: Option<Arc<Object>>,
    /// Its EndpointSlices by name.
    pub slices: BTreeMap<Arc<str>, Arc<Object>>,
    /// Its Endpoints; ignored if there is a slice.
    pub endpoints: Option<Arc<Object>>,
}

/// What an observation affects. The engine uses it to find what must be recomputed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Touched {
    /// A Domain: zones may come, go or change.
    Domain(NamespacedName),
    /// A cluster's condition, locality or labels, or whether its objects are read.
    Cluster(ClusterName),
    /// One record, or an object that it depends on.
    Record(RecordKey),
    /// A DNSEndpoint, or an [`Extension`](mcdns_model::compat::Extension).
    Foreign(NamespacedName),
    /// The addresses of a host name.
    HostName(Arc<str>),
}

impl<S> Default for RecordFacts<S> {
    fn default() -> Self {
        Self { record: None, placement: None, status: None, shards: BTreeMap::new() }
    }
}

/// All observed objects.
#[derive(Debug, Clone, Default)]
pub struct Model(store::Model);

impl Model {
    /// Applies one observation, and returns what must be recomputed; `None` if it changes nothing.
    pub fn apply(&mut self, observation: &Observation) -> Option<Touched> {
        let key = &observation.key;
        Some(match self.0.apply(&observation.into())? {
            store::Touched::Domain(name) => Touched::Domain(name),
            store::Touched::Cluster(name) => Touched::Cluster(name),
            store::Touched::Record(record) => Touched::Record((&record).into()),
            store::Touched::HostName(host) => Touched::HostName(host),
            store::Touched::Foreign(_) | store::Touched::Resource | store::Touched::Networks => {
                Touched::Foreign(NamespacedName::new(&key.namespace, &key.name))
            }
        })
    }

    /// Whether the object is known.
    pub fn contains(&self, key: &ObjectKey) -> bool {
        self.0.contains(&key.into())
    }

    /// Whether an observation moves an EndpointSlice to another Service.
    pub fn slice_moves(&self, observation: &Observation) -> bool {
        self.0.slice_moves(&observation.into())
    }
}
