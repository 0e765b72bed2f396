//! Which resources are watched, and under which choices: the newest version first, then those of older servers.

use mcdns_model::{LabelOperator, LabelSelector, ResourceKind};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::member_spec::Reach;
use crate::objects::{DiscoveryResource, Location, RESOURCES, ResourceType};

/// Starts the name of each watch of discovery, which may read the same kind as a watch for KubeFed.
pub(super) const DISCOVERY_PREFIX: &str = "discovery/";

/// Leaves out the Endpoints that Kubernetes makes itself and marks so since 1.33 (KEP-4974): their Services have slices.
const NOT_OF_CONTROLLER: &str = "endpoints.kubernetes.io/managed-by notin (endpoint-controller)";

/// Something to watch in one cluster.
#[derive(Debug, Clone)]
pub(super) struct Resource {
    /// Name for people and metrics, the same in all versions.
    pub(super) name: String,
    /// Where it may be found; the first path that the server has is used.
    pub(super) choices: Vec<String>,
    /// The namespace that it is limited to, if it is one of several watches of its kind.
    pub(super) namespace: Option<String>,
    /// Label selector in the form of a query.
    pub(super) labels: String,
    /// Field selector in the form of a query.
    pub(super) fields: String,
    /// If true, only names and versions are requested, not the objects.
    pub(super) metadata_only: bool,
    /// If true, a server that forbids reading it is treated like one that does not have it.
    pub(super) may_be_forbidden: bool,
}

/// A row of the resource table and the request that watches it.
pub(super) type Subscription = (&'static ResourceType, Resource);

impl Resource {
    /// Narrows Endpoints to those that may count in a cluster that has slices.
    pub(super) fn narrow_beside_slices(&mut self) {
        if !self.labels.is_empty() {
            self.labels.push(',');
        }
        self.labels.push_str(NOT_OF_CONTROLLER);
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
    Resource {
        name,
        choices: vec![path],
        namespace: None,
        labels,
        fields,
        metadata_only: true,
        may_be_forbidden: false,
    }
}

/// The resources of a member.
pub(super) fn of_member(selector: &LabelSelector) -> Vec<Subscription> {
    let subscribe = |row: &'static ResourceType| {
        let labels = if row.location == Location::Member { label_query(selector) } else { String::new() };
        (row, Resource { labels, ..request(row, None) })
    };
    RESOURCES.iter().filter(|row| !row.is_in_host()).map(subscribe).collect()
}

/// The resources of discovery whose rows are in one cluster, as `is_here` decides.
pub(super) fn of_discovery(
    resources: &[DiscoveryResource],
    system_namespace: &str,
    is_here: impl Fn(&ResourceType) -> bool,
) -> Vec<Subscription> {
    let subscribe = |DiscoveryResource { resource: row, selector }: &DiscoveryResource| {
        let name = format!("{DISCOVERY_PREFIX}{}", row.watch_name);
        let request = request(row, (row.location == Location::SystemNamespace).then_some(system_namespace));
        (*row, Resource { name, labels: label_query(selector), ..request })
    };
    resources.iter().filter(|one| is_here(one.resource)).map(subscribe).collect()
}

/// Limits the watch of Argo CD's cluster Secrets to its namespace.
pub(super) fn limit_argocd(resources: &mut [Subscription], namespace: Option<&str>) {
    for (row, resource) in resources.iter_mut().filter(|(row, _)| row.gives(ResourceKind::ArgoCluster)) {
        resource.choices = row.paths(namespace).collect();
    }
}

/// Narrows the resources of a member to what may be read there: one watch for each of its namespaces.
pub(super) fn within(resources: &[Subscription], reach: &Reach) -> Vec<Subscription> {
    let mut narrowed = Vec::new();
    for (row, resource) in resources {
        if row.location == Location::MemberClusterScoped || reach.namespaces.is_empty() {
            narrowed.extend((!reach.lacks_cluster_scope).then(|| (*row, resource.clone())));
            continue;
        }
        narrowed.extend(reach.namespaces.iter().map(|namespace| {
            let (name, choices) =
                (format!("{} in {namespace}", resource.name), row.paths(Some(&escape(namespace))).collect());
            (*row, Resource { name, choices, namespace: Some(namespace.clone()), ..resource.clone() })
        }));
    }
    narrowed
}

fn request(row: &ResourceType, namespace: Option<&str>) -> Resource {
    let kind = row.kind_name();
    let group = if let ResourceKind::DnsEndpoint(family) = row.resource_kind { family.qualifier() } else { None };
    Resource {
        name: group.map_or_else(|| kind.to_owned(), |group| format!("{kind}.{group}")),
        choices: row.paths(namespace).collect(),
        namespace: None,
        labels: String::new(),
        fields: String::new(),
        metadata_only: false,
        may_be_forbidden: row.is_traffic(),
    }
}

/// A label selector in the form of a query.
fn label_query(selector: &LabelSelector) -> String {
    let requirement = |one: &mcdns_model::LabelRequirement| {
        let (key, values) = (&one.key, one.values.join(","));
        match one.operator {
            LabelOperator::In if one.values.len() == 1 => format!("{key}={values}"),
            LabelOperator::In => format!("{key} in ({values})"),
            LabelOperator::NotIn => format!("{key} notin ({values})"),
            LabelOperator::Exists => key.clone(),
            LabelOperator::DoesNotExist => format!("!{key}"),
        }
    };
    selector.requirements.iter().map(requirement).collect::<Vec<_>>().join(",")
}

/// Percent-encodes all but the unreserved characters (RFC 3986 section 2.3), for a path segment or a query value.
pub(crate) fn escape(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use mcdns_model::LabelRequirement;

    use super::*;

    #[test]
    fn a_selector_is_written_as_the_api_takes_it() {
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
        assert_eq!(label_query(&selector), "kubefed.io/managed=true,tier in (a,b),old notin (c),x,!y");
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
    fn a_host_alone_is_asked_for_no_status_of_services() {
        let groups = ["multiclusterdns.kubefed.io".to_owned(), "externaldns.k8s.io".to_owned()];
        let names =
            |host_only| of_host("system", &groups, host_only).into_iter().map(|(_, one)| one.name).collect::<Vec<_>>();
        assert!(names(false).contains(&"FederatedServiceStatus".to_owned()));
        assert!(!names(true).contains(&"FederatedServiceStatus".to_owned()));
        assert!(names(true).contains(&"DNSEndpoint.externaldns.k8s.io".to_owned()));
    }
}
