//! The KubeFed adapter: maps stored KubeFed facts to the neutral model.
//!
//! | Objects | Neutral value |
//! |---|---|
//! | KubeFedCluster | [`Cluster`] |
//! | ServiceDNSRecord, IngressDNSRecord | [`NameClaim`] |
//! | Service with its EndpointSlices or Endpoints; Ingress | [`Backends`] |
//! | FederatedService, FederatedIngress | [`Placement`] |

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{
    Backends, Cluster, ClusterFact, ClusterName, ClusterSelection, ConditionStatus, Endpoint, Fact, IngressFacts, Kind,
    LoadBalancerItem, Locality, Model, NameClaim, NameTemplate, Names, NamespacedName, Object, ObjectKey, ObjectRef,
    Placement, PlacementFact, Readiness, RecordKey, RecordKind, Scope, ServiceFacts, ServiceShard, Timestamp,
};
use crate::discovery::Discovered;

/// The objects that describe one application across all clusters. KubeFed relates them by namespace and name.
#[derive(Clone, Copy)]
pub(crate) struct Workload<'a> {
    name: &'a NamespacedName,
    /// The record as observed; a workload without one claims no names.
    pub(crate) record: Option<&'a Arc<Object>>,
    placement: Option<&'a Object>,
    status: Option<&'a Object>,
    members: Members<'a>,
}

#[derive(Clone, Copy)]
enum Members<'a> {
    Services(&'a BTreeMap<ClusterName, ServiceShard>),
    Ingresses(&'a BTreeMap<ClusterName, Arc<Object>>),
    Discovered(RecordKind, &'a Discovered),
}

impl Model {
    /// Returns the clusters of all namespaces.
    pub(crate) fn inventory(&self) -> impl Iterator<Item = Cluster<'_>> {
        self.clusters.iter().filter_map(|(key, object)| {
            let Fact::Cluster(fact) = &object.fact else { return None };
            Some(Cluster {
                source: reference(Scope::Host, Kind::Cluster, key),
                object,
                namespace: &key.namespace,
                name: &key.name,
                readiness: fact.readiness(),
                cordoned: fact.cordoned,
                observed: self.members.get(&key.name).is_some_and(|member| member.observed),
            })
        })
    }

    /// Computes a cluster's region and availability zones. This visits all its Nodes.
    pub(crate) fn locality(&self, cluster: &Cluster<'_>) -> Locality {
        let Fact::Cluster(fact) = &cluster.object.fact else { return Locality::default() };
        Locality::of(fact, self.members.get(cluster.name))
    }

    /// Returns all workloads, including those without a claim.
    pub(crate) fn workloads(&self) -> impl Iterator<Item = Workload<'_>> {
        let of_kubefed =
            self.services.iter().map(Workload::service).chain(self.ingresses.iter().map(Workload::ingress));
        of_kubefed.chain(self.discovered.iter().map(Workload::discovered))
    }

    /// Returns the workload that a record refers to.
    pub(crate) fn workload(&self, key: &RecordKey) -> Option<Workload<'_>> {
        match key.kind {
            _ if key.is_discovered() => self.discovered.get_key_value(key).map(Workload::discovered),
            RecordKind::Service => self.services.get_key_value(&key.name).map(Workload::service),
            RecordKind::Ingress => self.ingresses.get_key_value(&key.name).map(Workload::ingress),
        }
    }

    /// Counts the ready endpoints of a Service in a cluster; `None` if nothing of it has been read there.
    pub(crate) fn ready_endpoints(&self, service: &NamespacedName, cluster: &ClusterName) -> Option<usize> {
        Some(count_endpoints(self.services.get(service)?.shards.get(cluster)?).0)
    }

    /// Whether a DNSEndpoint is the output of a record, and therefore never input.
    pub(crate) fn is_output(&self, endpoint: &NamespacedName) -> bool {
        // The output has the same name in every API group.
        let name = endpoint.name.split_once('@').map_or(&*endpoint.name, |(name, _)| name);
        let (kind, name) = match name.split_once('-') {
            Some(("service", name)) => (RecordKind::Service, name),
            Some(("ingress", name)) => (RecordKind::Ingress, name),
            _ => return super::discovered::output::is_discovered_output(&endpoint.name),
        };
        let key = RecordKey { kind, name: NamespacedName::new(&endpoint.namespace, name) };
        self.workload(&key).is_some_and(|workload| workload.record.is_some())
    }
}

impl<'a> Workload<'a> {
    fn service((name, facts): (&'a NamespacedName, &'a ServiceFacts)) -> Self {
        let (placement, status) = (facts.placement.as_deref(), facts.status.as_deref());
        Self { name, record: facts.record.as_ref(), placement, status, members: Members::Services(&facts.shards) }
    }

    fn ingress((name, facts): (&'a NamespacedName, &'a IngressFacts)) -> Self {
        let (placement, status) = (facts.placement.as_deref(), facts.status.as_deref());
        Self { name, record: facts.record.as_ref(), placement, status, members: Members::Ingresses(&facts.shards) }
    }

    fn discovered((key, discovered): (&'a RecordKey, &'a Discovered)) -> Self {
        let (record, members) =
            (discovered.oldest().map(|oldest| &oldest.object), Members::Discovered(key.kind, discovered));
        Self { name: &key.name, record, placement: None, status: None, members }
    }

    /// Returns its exports, if it is discovered.
    pub(crate) fn exports(self) -> Option<&'a Discovered> {
        if let Members::Discovered(_, discovered) = self.members { Some(discovered) } else { None }
    }

    /// Returns the namespace and name that its objects share.
    pub(crate) fn name(self) -> &'a NamespacedName {
        self.name
    }

    /// Returns the key of the workload's record, if it has one.
    pub(crate) fn record_key(self) -> Option<RecordKey> {
        let kind = match self.members {
            Members::Services(_) => RecordKind::Service,
            Members::Ingresses(_) => RecordKind::Ingress,
            Members::Discovered(kind, _) => kind,
        };
        self.record.map(|_| RecordKey { kind, name: self.name.clone() })
    }

    /// Returns the names requested for the workload, if any.
    pub(crate) fn claim(self) -> Option<NameClaim<'a>> {
        if let Some(discovered) = self.exports() {
            return discovered.claim(self.name);
        }
        let object = self.record?;
        let claim = |kind, names, names_field, ttl| NameClaim {
            source: reference(Scope::Host, kind, self.name),
            origin: object.origin.as_ref(),
            namespace: &self.name.namespace,
            created: object.created,
            names,
            names_field,
            ttl,
            is_discovered: false,
        };
        match &object.fact {
            Fact::ServiceRecord(spec) => {
                let (service, field) = match relative_name(&spec.external_name) {
                    Some(name) => (name, "spec.externalName"),
                    None => (&*self.name.name, "metadata.name"),
                };
                let alias = relative_name(&spec.dns_prefix);
                let names = Names::Levels(NameTemplate { service, domain_ref: &spec.domain_ref, alias });
                Some(claim(Kind::ServiceRecord, names, field, spec.ttl))
            }
            Fact::IngressRecord(spec) => {
                Some(claim(Kind::IngressRecord, Names::Hosts(&spec.hosts), "spec.hosts", spec.ttl))
            }
            _ => None,
        }
    }

    /// Returns the placement. A workload without one is placed everywhere.
    pub(crate) fn placement(self) -> Option<Placement<'a>> {
        let Object { fact: Fact::Placement(fact), origin, .. } = self.placement? else { return None };
        let kind = match self.members {
            Members::Services(_) => Kind::ServicePlacement,
            Members::Ingresses(_) => Kind::IngressPlacement,
            Members::Discovered(..) => return None,
        };
        let source = reference(Scope::Host, kind, self.name);
        Some(Placement { source, origin: origin.as_ref(), clusters: fact.selection() })
    }

    /// Returns the backends read directly from a cluster.
    pub(crate) fn backends(self, cluster: &ClusterName) -> Backends<'a> {
        let (kind, object, (ready_endpoints, total_endpoints)) = match self.members {
            Members::Services(shards) => {
                let shard = shards.get(cluster);
                (Kind::Service, shard.and_then(|shard| shard.service.as_ref()), shard.map_or((0, 0), count_endpoints))
            }
            Members::Ingresses(ingresses) => (Kind::Ingress, ingresses.get(cluster), (0, 0)),
            Members::Discovered(_, discovered) => return discovered.backends(self.name, cluster),
        };
        let addresses = match object.map(|object| &object.fact) {
            Some(Fact::LoadBalancer(items)) => Some(&items[..]),
            _ => None,
        };
        let source = reference(Scope::Member(cluster.clone()), kind, self.name);
        let spec = self.record.map(|record| &record.fact);
        let requires_ready_endpoint = matches!(spec, Some(Fact::ServiceRecord(spec)) if !spec.allow_without_endpoints);
        Backends { source, addresses, ready_endpoints, total_endpoints, requires_ready_endpoint, is_placed: true }
    }

    /// Returns the kinds that [`Workload::backends`] depends on.
    pub(crate) fn backend_kinds(self) -> &'static [Kind] {
        match self.members {
            Members::Services(_) => &[Kind::Service, Kind::EndpointSlice, Kind::Endpoints],
            Members::Ingresses(_) => &[Kind::Ingress],
            Members::Discovered(..) => &[],
        }
    }

    /// Returns the addresses that the host reports per cluster. They are used for clusters that are not read directly.
    pub(crate) fn reported(self) -> &'a [(ClusterName, Vec<LoadBalancerItem>)] {
        match self.status.map(|object| &object.fact) {
            Some(Fact::ServiceStatus(entries)) => entries,
            _ => &[],
        }
    }

    /// Returns one cluster's entry in [`Workload::reported`].
    pub(crate) fn reported_in(self, cluster: &ClusterName) -> Option<&'a [LoadBalancerItem]> {
        self.reported().iter().find(|(name, _)| name == cluster).map(|(_, items)| &items[..])
    }

    /// Returns the clusters where the workload has objects or reported addresses.
    pub(crate) fn clusters(self) -> BTreeSet<&'a ClusterName> {
        let mut clusters: BTreeSet<_> = match self.members {
            Members::Services(shards) => shards.keys().collect(),
            Members::Ingresses(ingresses) => ingresses.keys().collect(),
            Members::Discovered(_, discovered) => discovered.clusters.keys().collect(),
        };
        clusters.extend(self.reported().iter().map(|(cluster, _)| cluster));
        clusters
    }

    /// Whether the cluster is one of [`Workload::clusters`].
    pub(crate) fn is_in(self, cluster: &ClusterName) -> bool {
        let has_objects = match self.members {
            Members::Services(shards) => shards.contains_key(cluster),
            Members::Ingresses(ingresses) => ingresses.contains_key(cluster),
            Members::Discovered(_, discovered) => discovered.clusters.contains_key(cluster),
        };
        has_objects || self.reported_in(cluster).is_some()
    }

    /// Returns the `serviceName` label, which KubeFed sets in the DNSEndpoint of a record with `externalName`.
    pub(crate) fn service_label(self) -> Option<String> {
        let is_renamed = matches!(&self.record?.fact, Fact::ServiceRecord(spec) if !spec.external_name.is_empty());
        is_renamed.then(|| self.name.name.to_string())
    }
}

impl ClusterFact {
    /// Reads the Ready condition. Without one, a true Offline condition supplies the time.
    pub(crate) fn readiness(&self) -> Readiness {
        // As an outage whose grace is over, a Remedy that hits all clusters leaves their names with addresses.
        if self.is_under_traffic_control() {
            return Readiness { status: ConditionStatus::False, since: Some(Timestamp(0)) };
        }
        let offline = self.offline.as_ref().filter(|offline| offline.status == ConditionStatus::True);
        Readiness {
            status: self.ready.as_ref().map_or(ConditionStatus::Unknown, |ready| ready.status),
            since: self.ready.as_ref().or(offline).and_then(|condition| condition.since),
        }
    }
}

impl PlacementFact {
    /// Returns the selected clusters. A list, even an empty one, overrides the selector.
    pub(super) fn selection(&self) -> ClusterSelection<'_> {
        match (&self.clusters, &self.selector) {
            (None, Some(selector)) => ClusterSelection::Matching(selector),
            (names, _) => ClusterSelection::Named(names.as_deref().unwrap_or_default()),
        }
    }
}

/// Counts the ready and total endpoints of a Service. EndpointSlices override the Endpoints object.
fn count_endpoints(shard: &ServiceShard) -> (usize, usize) {
    let objects = shard.slices.values().chain(shard.endpoints.iter().filter(|_| shard.slices.is_empty()));
    objects.fold((0, 0), |(ready, total), object| {
        let endpoints: &[Endpoint] = if let Fact::Endpoints(fact) = &object.fact { &fact.endpoints } else { &[] };
        (ready + endpoints.iter().filter(|endpoint| endpoint.ready).count(), total + endpoints.len())
    })
}

/// Strips a trailing dot; an empty field is unset.
fn relative_name(text: &str) -> Option<&str> {
    (!text.is_empty()).then(|| text.strip_suffix('.').unwrap_or(text))
}

fn reference(scope: Scope, kind: Kind, name: &NamespacedName) -> ObjectRef {
    ObjectKey { scope, kind, namespace: name.namespace.clone(), name: name.name.clone() }.into()
}
