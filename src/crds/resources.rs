//! The Kubernetes resources that mcdns defines or writes. Each is declared here, and nowhere else.

/// The names of a kind in the Kubernetes API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Resource {
    /// The API group; empty for the core group.
    pub group: &'static str,
    /// The version that mcdns writes.
    pub version: &'static str,
    /// The `apiVersion` of an object, which has both.
    pub api_version: &'static str,
    /// The `kind` of an object.
    pub kind: &'static str,
    /// The name in paths and RBAC rules.
    pub plural: &'static str,
}

macro_rules! resources {
    ($($group:literal $version:literal { $($name:ident: $kind:literal $plural:literal,)+ })+) => {$($(
        #[doc = concat!("`", $kind, "` of `", $group, "/", $version, "`.")]
        pub const $name: Resource = Resource {
            group: $group,
            version: $version,
            api_version: if $group.is_empty() { $version } else { concat!($group, "/", $version) },
            kind: $kind,
            plural: $plural,
        };
    )+)+};
}

resources! {
    "mcdns.io" "v1alpha1" {
        DRAINS: "Drain" "drains",
        POLICIES: "TrafficPolicy" "trafficpolicies",
        REPORTS: "SiteReport" "sitereports",
        SITES: "Site" "sites",
    }
    "multiclusterdns.kubefed.io" "v1alpha1" {
        DOMAINS: "Domain" "domains",
        ENDPOINTS: "DNSEndpoint" "dnsendpoints",
        INGRESS_RECORDS: "IngressDNSRecord" "ingressdnsrecords",
        SERVICE_RECORDS: "ServiceDNSRecord" "servicednsrecords",
    }
    "externaldns.k8s.io" "v1alpha1" {
        EXTERNAL_DNS_ENDPOINTS: "DNSEndpoint" "dnsendpoints",
    }
    "core.kubefed.io" "v1beta1" {
        CLUSTERS: "KubeFedCluster" "kubefedclusters",
    }
    "core.kubefed.io" "v1alpha1" {
        FEDERATED_STATUSES: "FederatedServiceStatus" "federatedservicestatuses",
    }
    "types.kubefed.io" "v1beta1" {
        FEDERATED_INGRESSES: "FederatedIngress" "federatedingresses",
        FEDERATED_SERVICES: "FederatedService" "federatedservices",
    }
    "" "v1" {
        CONFIG_MAPS: "ConfigMap" "configmaps",
        NAMESPACES: "Namespace" "namespaces",
        PODS: "Pod" "pods",
        RESOURCE_QUOTAS: "ResourceQuota" "resourcequotas",
        SECRETS: "Secret" "secrets",
        SERVICE_ACCOUNTS: "ServiceAccount" "serviceaccounts",
    }
    "apiextensions.k8s.io" "v1" {
        CRDS: "CustomResourceDefinition" "customresourcedefinitions",
    }
    "apps" "v1" {
        DEPLOYMENTS: "Deployment" "deployments",
        STATEFUL_SETS: "StatefulSet" "statefulsets",
    }
    "authentication.k8s.io" "v1" {
        TOKEN_REVIEWS: "TokenReview" "tokenreviews",
    }
    "authorization.k8s.io" "v1" {
        ACCESS_REVIEWS: "SubjectAccessReview" "subjectaccessreviews",
        OWN_ACCESS_REVIEWS: "SelfSubjectAccessReview" "selfsubjectaccessreviews",
    }
    "coordination.k8s.io" "v1" {
        LEASES: "Lease" "leases",
    }
    "events.k8s.io" "v1" {
        EVENTS: "Event" "events",
    }
    "rbac.authorization.k8s.io" "v1" {
        CLUSTER_ROLE_BINDINGS: "ClusterRoleBinding" "clusterrolebindings",
        CLUSTER_ROLES: "ClusterRole" "clusterroles",
        ROLE_BINDINGS: "RoleBinding" "rolebindings",
        ROLES: "Role" "roles",
    }
}

impl Resource {
    /// Returns the path of its objects in a namespace, or of all its objects.
    pub fn path(&self, namespace: Option<&str>) -> String {
        let root = if self.group.is_empty() { "api" } else { "apis" };
        let scope = namespace.map_or_default(|namespace| format!("namespaces/{namespace}/"));
        format!("/{root}/{}/{scope}{}", self.api_version, self.plural)
    }
}
