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
use serde_json::{Value, json};

use super::{ControlError, JoinRequest, Token, token_secret_name};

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
pub use mcdns_api::token::{EXPIRES_ANNOTATION, SERVICE_ACCOUNT_ANNOTATION};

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

/// Label with the tool that manages an object.
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// Its value.
const MCDNS: &str = "mcdns";

/// One of the two clusters of a join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// The cluster that joins.
    Member,
    /// The host cluster.
    Host,
}

/// An object to create.
#[derive(Debug, Clone, PartialEq)]
pub struct Planned(pub(crate) Value);

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Member => "member",
            Self::Host => "host",
        })
    }
}

/// `Kind namespace/name` or `Kind name`.
impl fmt::Display for Planned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.namespace() {
            Some(namespace) => write!(f, "{} {namespace}/{}", self.kind(), self.name()),
            None => write!(f, "{} {}", self.kind(), self.name()),
        }
    }
}

/// The objects for the member, in order of creation.
pub fn member_objects(request: &JoinRequest) -> Vec<Planned> {
    let account = request.service_account();
    let namespace = request.namespace.as_str();
    let role = role_name(&account);
    let member = request.member.as_str();
    let mut rules: Vec<Value> = READ
        .iter()
        .map(|(groups, resources)| json!({"apiGroups": groups, "resources": resources, "verbs": READ_VERBS}))
        .collect();
    rules.push(json!({"nonResourceURLs": HEALTH_PATHS, "verbs": ["get"]}));
    let own_token = json!([{
        "apiGroups": [""], "resources": ["serviceaccounts/token"], "resourceNames": [account], "verbs": ["create"],
    }]);
    let rbac = "rbac.authorization.k8s.io/v1";
    let subjects = json!([{"kind": "ServiceAccount", "name": account, "namespace": namespace}]);
    let role_ref = |kind: &str| json!({"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": role.as_str()});
    let cluster_scoped = || metadata(member, None, &role);
    let in_namespace = || metadata(member, Some(namespace), &role);
    let binding = |kind: &str, metadata: Value, role: &str| json!({"apiVersion": rbac, "kind": kind, "metadata": metadata, "roleRef": role_ref(role), "subjects": subjects});
    [
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata(member, None, namespace)}),
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata(member, Some(namespace), &account)}),
        json!({"apiVersion": rbac, "kind": "ClusterRole", "metadata": cluster_scoped(), "rules": rules}),
        binding("ClusterRoleBinding", cluster_scoped(), "ClusterRole"),
        json!({"apiVersion": rbac, "kind": "Role", "metadata": in_namespace(), "rules": own_token}),
        binding("RoleBinding", in_namespace(), "Role"),
    ]
    .map(Planned)
    .into()
}

/// The Secret into which the member's token controller writes a token that does not expire.
pub(super) fn token_secret(request: &JoinRequest) -> Planned {
    let account = request.service_account();
    let mut metadata = metadata(request.member.as_str(), Some(&request.namespace), &token_secret_name(&account));
    metadata["annotations"]["kubernetes.io/service-account.name"] = account.into();
    Planned(
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "kubernetes.io/service-account-token"}),
    )
}

/// The objects for the host, in order of creation.
pub fn host_objects(request: &JoinRequest, token: &Token) -> Vec<Planned> {
    let namespace = Some(request.namespace.as_str());
    let member = request.member.as_str();
    let secret_name = request.secret_name();
    let mut secret = metadata(member, namespace, &secret_name);
    let account = format!("{}/{}", request.namespace, request.service_account());
    secret["annotations"][SERVICE_ACCOUNT_ANNOTATION] = account.into();
    secret["annotations"][EXPIRES_ANNOTATION] = token.expires.as_str().into();
    let mut data = json!({"token": token.secret});
    let mut spec = json!({"apiEndpoint": request.endpoint.url, "secretRef": {"name": secret_name}});
    if let (Some(authority), Some(bundle)) = (&request.endpoint.authority, request.endpoint.ca_bundle()) {
        data[CA_CERT_KEY] = authority.as_str().into();
        spec["caBundle"] = bundle.into();
    }
    if request.endpoint.insecure {
        spec["disabledTLSValidations"] = json!(["*"]);
    }
    if let Some(proxy) = request.endpoint.stored_proxy() {
        spec["proxyURL"] = proxy.into();
    }
    [
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": secret, "stringData": data, "type": "Opaque"}),
        json!({
            "apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
            "metadata": {
                "annotations": {JOINED_SERVER_ANNOTATION: request.endpoint.url}, "labels": {MANAGED_BY: MCDNS},
                "name": member, "namespace": namespace,
            },
            "spec": spec,
        }),
    ]
    .map(Planned)
    .into()
}

/// Name of the roles and bindings of a `ServiceAccount`.
pub(crate) fn role_name(service_account: &str) -> String {
    format!("mcdns:{service_account}")
}

/// True if join created the object, according to its label.
pub(crate) fn is_created_by_join(object: &DynamicObject) -> bool {
    object.metadata.labels.as_ref().and_then(|labels| labels.get(MANAGED_BY)).is_some_and(|value| value == MCDNS)
}

/// The conventional ID of a cluster: the UID of its namespace `kube-system`.
pub(crate) async fn identity(cluster: &Client, place: Place) -> Result<String, ControlError> {
    let namespaces = Api::<DynamicObject>::all_with(cluster.clone(), &resource("v1", "Namespace"));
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
pub(crate) fn namespaced(client: &Client, api_version: &str, kind: &str, namespace: &str) -> Api<DynamicObject> {
    Api::namespaced_with(client.clone(), namespace, &resource(api_version, kind))
}

/// The API resource of a kind that join creates.
pub(crate) fn resource(api_version: &str, kind: &str) -> ApiResource {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    // All these kinds have regular plurals.
    ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind))
}

fn metadata(member: &str, namespace: Option<&str>, name: &str) -> Value {
    let mut metadata = json!({"annotations": {MEMBER_ANNOTATION: member}, "labels": {MANAGED_BY: MCDNS}, "name": name});
    if let Some(namespace) = namespace {
        metadata["namespace"] = namespace.into();
    }
    metadata
}

impl Planned {
    /// Annotates an object in a member with the [`identity`] of its host.
    pub(super) fn of_host(mut self, host: &str) -> Self {
        self.0["metadata"]["annotations"][HOST_ANNOTATION] = host.into();
        self
    }

    /// Binds a token Secret to the UID of its `ServiceAccount`. Otherwise the token controller could attribute it to a
    /// deleted account with the same name.
    pub(super) fn of_account(mut self, uid: Option<&str>) -> Self {
        self.0["metadata"]["annotations"]["kubernetes.io/service-account.uid"] = uid.into();
        self
    }

    /// Copies the connection fields of the existing KubeFedCluster. If its `caBundle` is still `joined_ca`, which the
    /// last join wrote, that field is not copied, so that it follows a rotation of the CA.
    pub(super) fn with_connection_of(mut self, existing: &DynamicObject, joined_ca: &Value) -> Self {
        let is_ca_edited = existing.data["spec"]["caBundle"] != *joined_ca;
        let is_connection =
            |field: &String| CONNECTION_FIELDS.contains(&field.as_str()) && (field != "caBundle" || is_ca_edited);
        if let Some(spec) = self.0["spec"].as_object_mut() {
            spec.retain(|field, _| !is_connection(field));
            let existing = existing.data["spec"].as_object().into_iter().flatten();
            spec.extend(
                existing.filter(|(field, _)| is_connection(field)).map(|(f, value)| (f.clone(), value.clone())),
            );
        }
        self
    }

    /// The manifest.
    pub fn value(&self) -> &Value {
        &self.0
    }

    /// Its kind.
    pub fn kind(&self) -> &str {
        self.0["kind"].as_str().unwrap_or_default()
    }

    /// Its name.
    pub fn name(&self) -> &str {
        self.0["metadata"]["name"].as_str().unwrap_or_default()
    }

    /// Its namespace, where the kind has one.
    pub fn namespace(&self) -> Option<&str> {
        self.0["metadata"]["namespace"].as_str()
    }

    pub(crate) fn resource(&self) -> ApiResource {
        resource(self.0["apiVersion"].as_str().unwrap_or_default(), self.kind())
    }
}

#[cfg(test)]
mod tests {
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

    #[test]
    fn resources_have_their_plural() {
        for (api_version, kind, plural) in [
            ("v1", "Namespace", "namespaces"),
            ("v1", "ServiceAccount", "serviceaccounts"),
            ("v1", "Secret", "secrets"),
            ("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "clusterrolebindings"),
            ("core.kubefed.io/v1beta1", "KubeFedCluster", "kubefedclusters"),
            ("multiclusterdns.kubefed.io/v1alpha1", "ServiceDNSRecord", "servicednsrecords"),
            ("multiclusterdns.kubefed.io/v1alpha1", "IngressDNSRecord", "ingressdnsrecords"),
            ("multiclusterdns.kubefed.io/v1alpha1", "Domain", "domains"),
            ("multiclusterdns.kubefed.io/v1alpha1", "DNSEndpoint", "dnsendpoints"),
        ] {
            assert_eq!(resource(api_version, kind).plural, plural);
        }
    }
}
