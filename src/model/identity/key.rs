//! The identity of objects.

use std::{cmp::Ordering, fmt, sync::Arc};

use super::{
    ClusterName, EndpointFamily, NamespacedName, ResourceKind, Scope, WorkloadRef, compare_names, compare_shared,
};

/// Equal keys identify the same object, whichever file or watch it came from.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ObjectKey {
    /// The cluster that holds it.
    pub scope: Scope,
    /// Its kind.
    pub kind: ResourceKind,
    /// Its namespace; empty if it has none.
    pub namespace: Arc<str>,
    /// Its name.
    pub name: Arc<str>,
}

/// Identifies a DNSEndpoint. The sort order decides between DNSEndpoints of equal age that ask for the same DNS name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct EndpointId {
    /// Its namespace and name.
    pub name: NamespacedName,
    /// Its API group, or where else it comes from.
    pub family: EndpointFamily,
}

impl Ord for ObjectKey {
    fn cmp(&self, other: &Self) -> Ordering {
        let by_scope = match (&self.scope, &other.scope) {
            (Scope::Member(one), Scope::Member(other)) => compare_shared(one, other),
            (one, other) => one.cmp(other),
        };
        by_scope
            .then_with(|| self.kind.cmp(&other.kind))
            .then_with(|| compare_shared(&self.namespace, &other.namespace))
            .then_with(|| compare_shared(&self.name, &other.name))
    }
}

impl PartialOrd for ObjectKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl ResourceKind {
    /// Returns the key of an object of this kind.
    pub fn key(self, scope: Scope, name: &NamespacedName) -> ObjectKey {
        ObjectKey { scope, kind: self, namespace: name.namespace.clone(), name: name.name.clone() }
    }
}

impl ObjectKey {
    /// Whether the key identifies the backends of an Ingress template in Karmada. The backends of all other Ingresses
    /// have the scope of a member.
    pub fn is_template_backends(&self) -> bool {
        self.kind == ResourceKind::IngressBackends && self.scope == Scope::Host
    }

    /// The key of an object in the host.
    pub fn host(kind: ResourceKind, namespace: &str, name: &str) -> Self {
        Self { scope: Scope::Host, kind, namespace: namespace.into(), name: name.into() }
    }

    /// The key of an object in a member.
    pub fn member(cluster: &ClusterName, kind: ResourceKind, namespace: &str, name: &str) -> Self {
        Self { scope: Scope::Member(cluster.clone()), kind, namespace: namespace.into(), name: name.into() }
    }

    /// The key of the notice that the objects of a member have been listed.
    pub fn observed_member(cluster: &ClusterName) -> Self {
        Self::member(cluster, ResourceKind::Member, "", "")
    }

    /// The key of the notice that the ServiceImports of a member and their slices have been listed.
    pub fn imports_listed(cluster: &ClusterName) -> Self {
        Self::member(cluster, ResourceKind::ImportsListed, "", "imports")
    }

    /// The key of the addresses of a host name in normal form.
    pub fn host_addresses(host: &str) -> Self {
        Self { scope: Scope::World, kind: ResourceKind::HostAddresses, namespace: "".into(), name: host.into() }
    }

    /// Returns its namespace and name.
    pub fn namespaced_name(&self) -> NamespacedName {
        NamespacedName { namespace: self.namespace.clone(), name: self.name.clone() }
    }

    /// Returns the DNSEndpoint that it identifies, if any.
    pub fn endpoint(&self) -> Option<EndpointId> {
        let ResourceKind::DnsEndpoint(family) = self.kind else { return None };
        Some(EndpointId { name: self.namespaced_name(), family })
    }

    /// For the DNSEndpoint of a workload, returns a key under which it is read as input, although mcdns wrote it.
    /// Commands that cannot read members show that DNSEndpoint in place of the workload.
    pub fn as_stand_in(&self) -> Option<Self> {
        let is_output = self.endpoint().is_some() && WorkloadRef::of_endpoint(&self.name).is_some();
        is_output.then(|| Self::host(ResourceKind::DnsEndpoint(EndpointFamily::StandIn), &self.namespace, &self.name))
    }
}

impl EndpointId {
    /// Returns its key.
    pub fn key(&self) -> ObjectKey {
        ResourceKind::DnsEndpoint(self.family).key(Scope::Host, &self.name)
    }

    /// Whether it stores the records that external-dns sends to the webhook, with or without Kubernetes.
    pub fn is_from_webhook(&self, system_namespace: &str) -> bool {
        let is_in_host = *self.name.namespace == *system_namespace && self.name.name.starts_with("webhook-");
        is_in_host || self.family == EndpointFamily::Webhook
    }
}

impl Ord for EndpointId {
    fn cmp(&self, other: &Self) -> Ordering {
        let [one, another] = [self, other].map(|id| (&*id.name.name, id.family != EndpointFamily::KubeFed));
        let by_namespace = self.name.namespace.cmp(&other.name.namespace);
        by_namespace.then_with(|| compare_names(one, another)).then(self.family.cmp(&other.family))
    }
}

impl PartialOrd for EndpointId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for EndpointId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.key().fmt(f)
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.as_str())?;
        if let ResourceKind::DnsEndpoint(family) = self.kind
            && let Some(qualifier) = family.qualifier()
        {
            write!(f, ".{qualifier}")?;
        }
        match (self.namespace.is_empty(), self.name.is_empty()) {
            (true, true) => {}
            (true, false) => write!(f, " {}", self.name)?,
            (false, _) => write!(f, " {}/{}", self.namespace, self.name)?,
        }
        match &self.scope {
            Scope::Member(cluster) if self.kind == ResourceKind::Member => write!(f, " {cluster}"),
            Scope::Member(cluster) => write!(f, " in {cluster}"),
            Scope::Host | Scope::World => Ok(()),
        }
    }
}
