//! Builds the manifests that `mcdns join` applies, first in the member cluster and then in the host cluster.
//!
//! | where | object | purpose |
//! |---|---|---|
//! | member | Namespace | holds the `ServiceAccount`; left unchanged if it exists |
//! | member | `ServiceAccount` `CLUSTER-HOST` | the identity of mcdns in the member |
//! | member | `ClusterRole` and `ClusterRoleBinding` `mcdns:CLUSTER-HOST` | reading, and nothing else ([`READ`]) |
//! | member | Role and `RoleBinding` `mcdns:CLUSTER-HOST` | lets it request a new token before the old one expires |
//! | member | Secret `mcdns-token.CLUSTER-HOST` | on request: holds a token that does not expire |
//! | host | Secret | the token, and the member's CA certificate |
//! | host | KubeFedCluster | the member itself; last, since mcdns starts to observe it then |

use std::fmt;

use kube::{
    Api, Client, ResourceExt,
    core::{ApiResource, DynamicObject, GroupVersionKind},
};
use mcdns_crds::{
    federation::SecretReference,
    resources::{CLUSTERS, NAMESPACES, Resource, SECRETS, SERVICE_ACCOUNTS},
};

use super::{ControlError, JoinRequest, Planned, Rule, Token, planned::MANAGED_BY, token_secret_name};
use crate::objects::Connection;

/// What mcdns reads in a member: API groups and resources, with `get`, `list` and `watch` on each.
pub const READ: &[(&[&str], &[&str])] = &[
    (&[""], &["services", "endpoints", "nodes"]),
    (&["discovery.k8s.io"], &["endpointslices"]),
    (&["networking.k8s.io", "extensions"], &["ingresses"]),
];
/// The verbs of [`READ`].
pub const READ_VERBS: &[&str] = &["get", "list", "watch"];
/// Health paths of a member, with `get` only.
pub const HEALTH_PATHS: &[&str] = &["/readyz", "/healthz"];

/// Annotations of the Secret, for the renewal of the token.
pub use mcdns_crds::token::{EXPIRES_ANNOTATION, SERVICE_ACCOUNT_ANNOTATION};

/// Annotation of created objects: the name of the member that they were created for.
pub(crate) const MEMBER_ANNOTATION: &str = "mcdns.io/member";
/// Annotation of the objects in the member: the cluster ID ([`identity`]) of the host that uses them. Object names
/// cannot show this, because two hosts may have the same context name and the same name for a member.
pub(super) const HOST_ANNOTATION: &str = "mcdns.io/host";
/// Annotation of the KubeFedCluster: the server URL at the time of the join. It identifies the cluster after
/// `spec.apiEndpoint` has been changed to an address that mcdns can reach.
pub(crate) const JOINED_SERVER_ANNOTATION: &str = "mcdns.io/joined-server";

/// The connection fields in a KubeFedCluster's `spec`.
pub(super) const CONNECTION_FIELDS: &[&str] = &["apiEndpoint", "caBundle", "disabledTLSValidations", "proxyURL"];

/// Key of the member's CA certificate in the Secret.
pub(super) const CA_CERT_KEY: &str = "ca.crt";

/// One of the two clusters of a join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// The cluster that joins.
    Member,
    /// The host cluster.
    Host,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Member => "member",
            Self::Host => "host",
        })
    }
}

/// The objects for the member, in order of creation.
pub fn member_objects(request: &JoinRequest) -> Vec<Planned> {
    let account = request.service_account();
    let namespace = request.namespace.as_str();
    let role = role_name(&account);
    let mut rules: Vec<_> = READ.iter().map(|(groups, resources)| Rule::new(groups, resources, READ_VERBS)).collect();
    rules.push(Rule { paths: HEALTH_PATHS.into(), verbs: vec!["get"], ..Rule::default() });
    let mut all =
        vec![Planned::new(NAMESPACES, None, namespace), Planned::new(SERVICE_ACCOUNTS, Some(namespace), &account)];
    all.extend(Planned::grant(None, &role, (namespace, &account), rules));
    all.extend(Planned::grant(Some(namespace), &role, (namespace, &account), vec![Rule::own_token(&account)]));
    all.into_iter().map(|object| object.with_annotation(MEMBER_ANNOTATION, request.member.as_str())).collect()
}

/// The Secret into which the member's token controller writes a token that does not expire.
pub(super) fn token_secret(request: &JoinRequest) -> Planned {
    let account = request.service_account();
    Planned::new(SECRETS, Some(&request.namespace), &token_secret_name(&account))
        .with_annotation(MEMBER_ANNOTATION, request.member.as_str())
        .for_token_of(&account)
}

/// The objects for the host, in order of creation: the Secret and the KubeFedCluster.
pub fn host_objects(request: &JoinRequest, token: &Token) -> [Planned; 2] {
    let JoinRequest { namespace, member, endpoint, .. } = request;
    let mut secret = Planned::new(SECRETS, Some(namespace), &request.secret_name())
        .with_annotation(MEMBER_ANNOTATION, member.as_str())
        .with_annotation(SERVICE_ACCOUNT_ANNOTATION, format!("{namespace}/{}", request.service_account()))
        .with_annotation(EXPIRES_ANNOTATION, &token.expires);
    secret.secret_type = Some("Opaque");
    secret.string_data.insert("token", token.secret.clone());
    secret.string_data.extend(endpoint.authority.clone().map(|authority| (CA_CERT_KEY, authority)));
    let connection = Connection {
        api_endpoint: endpoint.url.clone(),
        ca_bundle: endpoint.ca_bundle(),
        disabled_tls_validations: endpoint.insecure.then(|| vec!["*".to_owned()]),
        proxy_url: endpoint.stored_proxy().map(Into::into),
        secret_ref: SecretReference { name: request.secret_name() },
    };
    let cluster = Planned::new(CLUSTERS, Some(namespace), member.as_str())
        .with_annotation(JOINED_SERVER_ANNOTATION, &endpoint.url)
        .with_spec(connection);
    [secret, cluster]
}

/// Name of the roles and bindings of a `ServiceAccount`.
pub(crate) fn role_name(service_account: &str) -> String {
    format!("mcdns:{service_account}")
}

/// True if join created the object, according to its label.
pub(crate) fn is_created_by_join(object: &DynamicObject) -> bool {
    let (label, mcdns) = MANAGED_BY;
    object.labels().get(label).is_some_and(|value| value == mcdns)
}

/// The conventional ID of a cluster: the UID of its namespace `kube-system`.
pub(crate) async fn identity(cluster: &Client, place: Place) -> Result<String, ControlError> {
    let namespaces = cluster_wide(cluster, NAMESPACES);
    let found = namespaces.get_opt("kube-system").await;
    let found = found.map_err(ControlError::api("read Namespace kube-system", place))?;
    Ok(found.and_then(|namespace| namespace.uid()).unwrap_or_default())
}

/// Whether an object in a member belongs to a host with a different [`identity`].
pub(crate) fn is_of_another_host(object: &DynamicObject, host: &str) -> bool {
    object.metadata.annotations.as_ref().and_then(|all| all.get(HOST_ANNOTATION)).is_some_and(|other| other != host)
}

/// True for a Secret that was made for another member.
pub(crate) fn is_of_another_member(object: &DynamicObject, member: &str) -> bool {
    account_of(object).is_some() && object.annotations().get(MEMBER_ANNOTATION).is_some_and(|other| other != member)
}

/// Namespace and name of the `ServiceAccount` whose token is in a member's Secret.
pub(crate) fn account_of(secret: &DynamicObject) -> Option<(&str, &str)> {
    secret.annotations().get(SERVICE_ACCOUNT_ANNOTATION)?.split_once('/')
}

/// The objects of a kind in a namespace.
pub(crate) fn namespaced(client: &Client, resource: Resource, namespace: &str) -> Api<DynamicObject> {
    Api::namespaced_with(client.clone(), namespace, &api_resource(resource))
}

/// The objects of a kind in the whole cluster.
pub(crate) fn cluster_wide(client: &Client, resource: Resource) -> Api<DynamicObject> {
    Api::all_with(client.clone(), &api_resource(resource))
}

fn api_resource(Resource { group, version, kind, plural, .. }: Resource) -> ApiResource {
    ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, kind), plural)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::join::MemberEndpoint;

    fn request() -> JoinRequest {
        JoinRequest {
            member: "c1".parse().expect("a name"),
            host: "admin@Host.eksctl.io".to_owned(),
            namespace: "kube-federation-system".to_owned(),
            secret_name: None,
            endpoint: MemberEndpoint {
                url: "https://c1.example".to_owned(),
                authority: Some("PEM".to_owned()),
                insecure: false,
                proxy: None,
            },
        }
    }

    fn named(objects: &[Planned]) -> Vec<String> {
        objects.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn objects_are_listed_in_creation_order() {
        assert_eq!(
            named(&member_objects(&request())),
            [
                "Namespace kube-federation-system",
                "ServiceAccount kube-federation-system/c1-admin-host.eksctl.io",
                "ClusterRole mcdns:c1-admin-host.eksctl.io",
                "ClusterRoleBinding mcdns:c1-admin-host.eksctl.io",
                "Role kube-federation-system/mcdns:c1-admin-host.eksctl.io",
                "RoleBinding kube-federation-system/mcdns:c1-admin-host.eksctl.io",
            ]
        );
        assert_eq!(
            named(&host_objects(&request(), &Token::placeholder())),
            ["Secret kube-federation-system/c1-mcdns", "KubeFedCluster kube-federation-system/c1"]
        );
    }

    #[test]
    fn roles_grant_only_the_required_permissions() {
        let objects = member_objects(&request());
        let rules = |kind: &str| {
            let object = objects.iter().find(|object| object.kind() == kind).expect("it is made");
            object.value()["rules"].clone()
        };
        let read = json!(["get", "list", "watch"]);
        assert_eq!(
            rules("ClusterRole"),
            json!([
                {"apiGroups": [""], "resources": ["services", "endpoints", "nodes"], "verbs": read},
                {"apiGroups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": read},
                {"apiGroups": ["networking.k8s.io", "extensions"], "resources": ["ingresses"], "verbs": read},
                {"nonResourceURLs": ["/readyz", "/healthz"], "verbs": ["get"]},
            ])
        );
        assert_eq!(
            rules("Role"),
            json!([{"apiGroups": [""], "resources": ["serviceaccounts/token"],
                "resourceNames": ["c1-admin-host.eksctl.io"], "verbs": ["create"]}])
        );
    }

    #[test]
    fn the_secret_records_the_account_and_the_expiry() {
        let token = Token { secret: "t".to_owned(), expires: "2027-01-01T00:00:00Z".to_owned() };
        let objects = host_objects(&request(), &token);
        assert_eq!(
            objects[0].value()["metadata"]["annotations"],
            json!({
                "mcdns.io/expires": "2027-01-01T00:00:00Z", "mcdns.io/member": "c1",
                "mcdns.io/service-account": "kube-federation-system/c1-admin-host.eksctl.io",
            })
        );
        assert_eq!(objects[0].value()["stringData"], json!({"ca.crt": "PEM", "token": "t"}));
        assert_eq!(
            objects[1].value()["spec"],
            json!({"apiEndpoint": "https://c1.example", "caBundle": "UEVN", "secretRef": {"name": "c1-mcdns"}})
        );
        assert_eq!(
            objects[1].value()["metadata"]["annotations"],
            json!({"mcdns.io/joined-server": "https://c1.example"})
        );
    }

    #[test]
    fn connection_settings_are_copied_from_the_kubeconfig() {
        let mut request = request();
        request.secret_name = Some("mine".to_owned());
        request.endpoint.authority = None;
        request.endpoint.insecure = true;
        request.endpoint.proxy = Some("http://proxy:3128".to_owned());
        let objects = host_objects(&request, &Token::placeholder());
        assert_eq!(
            objects[1].value()["spec"],
            json!({
                "apiEndpoint": "https://c1.example", "disabledTLSValidations": ["*"], "proxyURL": "http://proxy:3128",
                "secretRef": {"name": "mine"},
            })
        );
        assert_eq!(objects[0].value()["stringData"].as_object().map(serde_json::Map::len), Some(1));
    }
}
