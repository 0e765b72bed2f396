//! Builds the API paths and selectors of the resources to watch.

use mcdns_model::{LabelSelector, ResourceKind};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::member_spec::ConnectionSettings;
use crate::objects::{DiscoveryResource, Location, RESOURCES, ResourceType};

/// The prefix of the names of discovery watches. It distinguishes them from the KubeFed watches of the same kinds.
pub(super) const DISCOVERY_PREFIX: &str = "discovery/";

/// A label selector that excludes the Endpoints that Kubernetes manages, which it labels since 1.33 (KEP-4974). Their
/// EndpointSlices have the same data.
const UNMANAGED_ENDPOINTS: &str = "endpoints.kubernetes.io/managed-by notin (endpoint-controller)";

/// A resource to watch in one cluster.
#[derive(Debug, Clone)]
pub(super) struct Resource {
    /// The name in messages and metrics, the same for all API versions.
    pub(super) name: String,
    /// The candidate API paths, newest version first. The first path that is served is used.
    pub(super) paths: Vec<String>,
    /// The namespace to watch, if the kind has one watch per namespace.
    pub(super) namespace: Option<String>,
    /// Label selector in the form of a query.
    pub(super) labels: String,
    /// Field selector in the form of a query.
    pub(super) fields: String,
    /// If true, only names and versions are requested, not the objects.
    pub(super) metadata_only: bool,
    /// Whether a 403 response is treated as if the server did not serve the kind.
    pub(super) may_be_forbidden: bool,
}

/// A resource type, and the paths and selectors with which it is watched.
pub(super) type Subscription = (&'static ResourceType, Resource);

impl Resource {
    /// Excludes controller-managed Endpoints, for a cluster that serves EndpointSlices.
    pub(super) fn exclude_managed_endpoints(&mut self) {
        if !self.labels.is_empty() {
            self.labels.push(',');
        }
        self.labels.push_str(UNMANAGED_ENDPOINTS);
    }
}

/// The resources of the host.
pub(super) fn of_host(system_namespace: &str, endpoint_groups: &[String], host_only: bool) -> Vec<Subscription> {
    let rows = RESOURCES.iter().filter(|row| row.is_in_host() && row.is_watched(endpoint_groups, host_only));
    rows.map(|row| (row, request(row, (row.location == Location::SystemNamespace).then_some(system_namespace))))
        .collect()
}

/// Changes of Secrets in the system namespace: their names, never their contents. Helm releases are excluded, since
/// they are large and irrelevant.
pub(super) fn secrets(system_namespace: &str) -> Resource {
    let path = format!("/api/v1/namespaces/{system_namespace}/secrets");
    let fields = "type!=helm.sh/release.v1".to_owned();
    let (name, labels) = ("Secret".to_owned(), String::new());
    Resource { name, paths: vec![path], namespace: None, labels, fields, metadata_only: true, may_be_forbidden: false }
}

/// The resources of a member.
pub(super) fn of_member(selector: &LabelSelector) -> Vec<Subscription> {
    let subscribe = |row: &'static ResourceType| {
        let labels = if row.location == Location::Member { selector.to_query() } else { String::new() };
        (row, Resource { labels, ..request(row, None) })
    };
    RESOURCES.iter().filter(|row| !row.is_in_host()).map(subscribe).collect()
}

/// The discovery resources of one cluster, as selected by `is_here`.
pub(super) fn of_discovery(
    resources: &[DiscoveryResource],
    system_namespace: &str,
    is_here: impl Fn(&ResourceType) -> bool,
) -> Vec<Subscription> {
    let subscribe = |DiscoveryResource { resource: row, selector }: &DiscoveryResource| {
        let name = format!("{DISCOVERY_PREFIX}{}", row.watch_name);
        let request = request(row, (row.location == Location::SystemNamespace).then_some(system_namespace));
        (*row, Resource { name, labels: selector.to_query(), ..request })
    };
    resources.iter().filter(|one| is_here(one.resource)).map(subscribe).collect()
}

/// Limits the watch of Argo CD's cluster Secrets to its namespace.
pub(super) fn limit_argocd(resources: &mut [Subscription], namespace: Option<&str>) {
    for (row, resource) in resources.iter_mut().filter(|(row, _)| row.produces(ResourceKind::ArgoCluster)) {
        resource.paths = row.paths(namespace).collect();
    }
}

/// Limits the resources of a member to its permitted scope, with one watch per namespace.
pub(super) fn within(resources: &[Subscription], settings: &ConnectionSettings) -> Vec<Subscription> {
    let mut narrowed = Vec::new();
    for (row, resource) in resources {
        if row.location == Location::MemberClusterScoped || settings.namespaces.is_empty() {
            narrowed.extend((!settings.lacks_cluster_scope).then(|| (*row, resource.clone())));
            continue;
        }
        narrowed.extend(settings.namespaces.iter().map(|namespace| {
            let (name, paths) =
                (format!("{} in {namespace}", resource.name), row.paths(Some(&escape(namespace))).collect());
            (*row, Resource { name, paths, namespace: Some(namespace.clone()), ..resource.clone() })
        }));
    }
    // A user may read fewer kinds than an installation, but no name can be computed without Services and their slices.
    if settings.context.is_some() {
        for (row, resource) in &mut narrowed {
            resource.may_be_forbidden = !matches!(row.kind_name(), "Service" | "EndpointSlice");
        }
    }
    narrowed
}

fn request(row: &ResourceType, namespace: Option<&str>) -> Resource {
    let kind = row.kind_name();
    let group = if let ResourceKind::DnsEndpoint(family) = row.resource_kind { family.qualifier() } else { None };
    Resource {
        name: group.map_or_else(|| kind.to_owned(), |group| format!("{kind}.{group}")),
        paths: row.paths(namespace).collect(),
        namespace: None,
        labels: String::new(),
        fields: String::new(),
        metadata_only: false,
        may_be_forbidden: row.is_traffic(),
    }
}

/// Percent-encodes all but the unreserved characters (RFC 3986 section 2.3), for a path segment or a query value.
pub(crate) fn escape(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use mcdns_model::{LabelOperator, LabelRequirement};

    use super::*;

    #[test]
    fn selectors_use_the_api_query_syntax() {
        let one = |key: &str, operator, values: &[&str]| LabelRequirement {
            key: key.to_owned(),
            operator,
            values: values.iter().map(|value| (*value).to_owned()).collect(),
        };
        let selector = LabelSelector {
            requirements: vec![
                one("kubefed.io/managed", LabelOperator::In, &["true"]),
                one("tier", LabelOperator::In, &["a", "b"]),
                one("old", LabelOperator::NotIn, &["c"]),
                one("x", LabelOperator::Exists, &[]),
                one("y", LabelOperator::DoesNotExist, &[]),
            ],
        };
        assert_eq!(selector.to_query(), "kubefed.io/managed=true,tier in (a,b),old notin (c),x,!y");
        assert_eq!(escape("a=b,c in (d)"), "a%3Db%2Cc%20in%20%28d%29");
    }

    #[test]
    fn nodes_are_watched_without_a_selector() {
        let selector = crate::objects::managed_selector();
        let resources = of_member(&selector);
        let labels: Vec<bool> = resources.iter().map(|(_, resource)| resource.labels.is_empty()).collect();
        assert_eq!(labels, [false, false, false, false, true]);
    }

    #[test]
    fn host_only_mode_does_not_watch_service_statuses() {
        let groups = ["multiclusterdns.kubefed.io".to_owned(), "externaldns.k8s.io".to_owned()];
        let names =
            |host_only| of_host("system", &groups, host_only).into_iter().map(|(_, one)| one.name).collect::<Vec<_>>();
        assert!(names(false).contains(&"FederatedServiceStatus".to_owned()));
        assert!(!names(true).contains(&"FederatedServiceStatus".to_owned()));
        assert!(names(true).contains(&"DNSEndpoint.externaldns.k8s.io".to_owned()));
    }
}
