//! A minimal Kubernetes API client, mostly used for the host cluster. Each request has a timeout, and returns JSON or a
//! classified error.
//!
//! `kube::Api` hides details that the writer needs: `Retry-After`, whether a 404 means the object or its kind, and
//! which permission is missing. Nothing is retried here, and the given client should not retry either
//! (`Config::default_retry = false`): kube sleeps within a request, which could then outlast the leader lease.

mod error;

use std::time::Duration;

use http::{Method, Request, header};
use http_body_util::{BodyExt, Limited};
use kube::{Client, client::Body};
use serde_json::Value;

pub use error::ApiError;

use crate::MANAGER;

/// Maximum response size. Objects in etcd have at most 1.5 MiB, so a larger response is not from Kubernetes.
const MAX_RESPONSE_SIZE: usize = 8 << 20;

/// Page size of lists. The metadata of an object takes 1 to 2 KB.
const PAGE: usize = 500;
/// The `Accept` header for a metadata-only list, with a fallback to full objects.
const METADATA: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";
/// The `Accept` header for the metadata of one object.
const OBJECT_METADATA: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json";

/// The group, version and resource of a kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Resource {
    /// API group; empty for the core group.
    pub(crate) group: &'static str,
    /// Version.
    pub(crate) version: &'static str,
    /// Plural, in lower case.
    pub(crate) plural: &'static str,
}

/// `leases` of `coordination.k8s.io/v1`.
pub(crate) const LEASES: Resource = Resource { group: "coordination.k8s.io", version: "v1", plural: "leases" };
/// `events` of `events.k8s.io/v1`.
pub(crate) const EVENTS: Resource = Resource { group: "events.k8s.io", version: "v1", plural: "events" };
/// `secrets` of `v1`.
pub(crate) const SECRETS: Resource = Resource { group: "", version: "v1", plural: "secrets" };
/// `serviceaccounts` of `v1`.
pub(crate) const SERVICE_ACCOUNTS: Resource = Resource { group: "", version: "v1", plural: "serviceaccounts" };
/// `servicednsrecords`.
pub(crate) const SERVICE_RECORDS: Resource = dns("servicednsrecords");
/// `ingressdnsrecords`.
pub(crate) const INGRESS_RECORDS: Resource = dns("ingressdnsrecords");
/// `domains`.
pub(crate) const DOMAINS: Resource = dns("domains");
/// `dnsendpoints` of KubeFed.
pub(crate) const ENDPOINTS: Resource = dns("dnsendpoints");
/// `dnsendpoints` of external-dns.
pub(crate) const EXTERNAL_DNS_ENDPOINTS: Resource =
    Resource { group: "externaldns.k8s.io", version: "v1alpha1", plural: "dnsendpoints" };
/// `kubefedclusters`.
pub(crate) const CLUSTERS: Resource =
    Resource { group: "core.kubefed.io", version: "v1beta1", plural: "kubefedclusters" };
/// `trafficpolicies`.
pub(crate) const POLICIES: Resource = Resource { group: "mcdns.io", version: "v1alpha1", plural: "trafficpolicies" };
/// `drains`.
pub(crate) const DRAINS: Resource = Resource { plural: "drains", ..POLICIES };
/// `sitereports`. They are large, so responses have only their metadata.
pub(crate) const REPORTS: Resource = Resource { plural: mcdns_api::report::PLURAL, ..POLICIES };

/// `federatedservices` of KubeFed.
pub(crate) const FEDERATED_SERVICES: Resource = federated("federatedservices");
/// `federatedingresses` of KubeFed.
pub(crate) const FEDERATED_INGRESSES: Resource = federated("federatedingresses");
/// `federatedservicestatuses` of KubeFed.
pub(crate) const FEDERATED_STATUSES: Resource =
    Resource { group: "core.kubefed.io", version: "v1alpha1", plural: "federatedservicestatuses" };

const fn federated(plural: &'static str) -> Resource {
    Resource { group: "types.kubefed.io", version: "v1beta1", plural }
}

const fn dns(plural: &'static str) -> Resource {
    Resource { group: "multiclusterdns.kubefed.io", version: "v1alpha1", plural }
}

/// The API path of a collection, an object or a subresource.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ApiPath<'a> {
    pub(crate) resource: Resource,
    pub(crate) namespace: &'a str,
    /// Empty for the collection.
    pub(crate) name: &'a str,
    /// Empty for the object itself.
    pub(crate) subresource: &'static str,
}

impl<'a> ApiPath<'a> {
    /// An object.
    pub(crate) fn object(resource: Resource, namespace: &'a str, name: &'a str) -> Self {
        Self { resource, namespace, name, subresource: "" }
    }

    /// The same object's subresource.
    pub(crate) fn sub(self, subresource: &'static str) -> Self {
        Self { subresource, ..self }
    }

    fn path(&self) -> Result<String, ApiError> {
        let Resource { group, version, plural } = self.resource;
        let mut path = if group.is_empty() { format!("/api/{version}") } else { format!("/apis/{group}/{version}") };
        for (segment, value) in [("namespaces", self.namespace), (plural, self.name), (self.subresource, "")] {
            if !is_segment(value) {
                return Err(ApiError::Invalid { message: format!("{value:?} is not a valid object name") });
            }
            // A cluster-wide object has no namespace; an object to create has no name in the path.
            if segment.is_empty() || (segment == "namespaces" && value.is_empty()) {
                continue;
            }
            path.push('/');
            path.push_str(segment);
            if !value.is_empty() {
                path.push('/');
                path.push_str(value);
            }
        }
        Ok(path)
    }

    /// The resource as written in an RBAC rule.
    fn rbac_resource(&self) -> String {
        if self.subresource.is_empty() {
            self.resource.plural.to_owned()
        } else {
            format!("{}/{}", self.resource.plural, self.subresource)
        }
    }
}

/// Whether text is safe as a path segment. Object names are DNS names, so they always are.
fn is_segment(value: &str) -> bool {
    !matches!(value, "." | "..")
        && value.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b':'))
}

/// A client of an API server.
#[derive(Clone)]
pub(crate) struct Host {
    client: Client,
}

/// The operation of a request.
#[derive(Debug, Clone, Copy)]
enum Verb<'a> {
    Get,
    /// Continue token of the previous page; empty for the first.
    List(&'a str),
    Create,
    Update,
    Apply,
    DryRunApply,
    Merge,
    Delete,
}

impl Host {
    pub(crate) fn new(client: Client) -> Self {
        Self { client }
    }

    pub(crate) async fn read(&self, target: ApiPath<'_>, limit: Duration) -> Result<Value, ApiError> {
        self.send(Verb::Get, target, None, limit).await
    }

    /// Lists one page of object metadata in all namespaces. `token` is `metadata.continue` of the previous page, or
    /// empty.
    pub(crate) async fn list(&self, resource: Resource, token: &str, limit: Duration) -> Result<Value, ApiError> {
        self.send(Verb::List(token), ApiPath::object(resource, "", ""), None, limit).await
    }

    pub(crate) async fn create(&self, target: ApiPath<'_>, body: &Value, limit: Duration) -> Result<Value, ApiError> {
        // The name of the new object is in the body; the path is that of the collection, or of the subresource.
        let target = if target.subresource.is_empty() { ApiPath { name: "", ..target } } else { target };
        self.send(Verb::Create, target, Some(body), limit).await
    }

    /// Replaces an object. Fails with a conflict if `metadata.resourceVersion` in the body is outdated.
    pub(crate) async fn replace(&self, target: ApiPath<'_>, body: &Value, limit: Duration) -> Result<Value, ApiError> {
        self.send(Verb::Update, target, Some(body), limit).await
    }

    /// Server-side apply, forcing conflicts with other field managers.
    pub(crate) async fn apply(&self, target: ApiPath<'_>, body: &Value, limit: Duration) -> Result<Value, ApiError> {
        self.send(Verb::Apply, target, Some(body), limit).await
    }

    /// Checks a server-side apply without storing anything.
    pub(crate) async fn dry_run(&self, target: ApiPath<'_>, body: &Value, limit: Duration) -> Result<Value, ApiError> {
        self.send(Verb::DryRunApply, target, Some(body), limit).await
    }

    /// JSON merge patch (RFC 7396).
    pub(crate) async fn merge(&self, target: ApiPath<'_>, body: &Value, limit: Duration) -> Result<Value, ApiError> {
        self.send(Verb::Merge, target, Some(body), limit).await
    }

    /// Deletes an object, with its UID and resource version as preconditions.
    pub(crate) async fn delete(
        &self,
        target: ApiPath<'_>,
        uid: &str,
        resource_version: &str,
        limit: Duration,
    ) -> Result<Value, ApiError> {
        let body = serde_json::json!({
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "preconditions": {"uid": uid, "resourceVersion": resource_version},
            "propagationPolicy": "Background",
        });
        self.send(Verb::Delete, target, Some(&body), limit).await
    }

    #[tracing::instrument(
        name = "request",
        level = "debug",
        skip_all,
        fields(?verb, resource = target.rbac_resource(), namespace = target.namespace, name = target.name),
        err(level = "debug")
    )]
    async fn send(
        &self,
        verb: Verb<'_>,
        target: ApiPath<'_>,
        body: Option<&Value>,
        limit: Duration,
    ) -> Result<Value, ApiError> {
        let request = verb.request(&target, body)?;
        let exchange = async {
            let response = self.client.send(request).await.map_err(|error| ApiError::Unreachable(Box::new(error)))?;
            let (parts, body) = response.into_parts();
            let body = Limited::new(body, MAX_RESPONSE_SIZE).collect().await;
            let body = body.map_err(|error| ApiError::Garbage { message: error.to_string() })?.to_bytes();
            if parts.status.is_success() {
                return serde_json::from_slice(&body)
                    .map_err(|error| ApiError::Garbage { message: format!("not JSON: {error}") });
            }
            let requested = error::RequestTarget {
                group: target.resource.group,
                resource: target.rbac_resource(),
                named: !target.name.is_empty(),
            };
            Err(error::classify(parts.status, &parts.headers, &body, &requested))
        };
        tokio::time::timeout(limit, exchange).await.unwrap_or(Err(ApiError::TimedOut { limit }))
    }
}

impl Verb<'_> {
    fn request(self, target: &ApiPath<'_>, body: Option<&Value>) -> Result<Request<Body>, ApiError> {
        let path = target.path()?;
        let (method, query, content) = match self {
            Self::Get => (Method::GET, String::new(), None),
            Self::List(token) if is_segment(token) => (Method::GET, format!("?limit={PAGE}&continue={token}"), None),
            Self::List(_) => {
                return Err(ApiError::Garbage { message: "the continue token of the list is not valid".to_owned() });
            }
            Self::Create => (Method::POST, format!("?fieldManager={MANAGER}"), Some("application/json")),
            Self::Update => (Method::PUT, format!("?fieldManager={MANAGER}"), Some("application/json")),
            Self::Apply | Self::DryRunApply => {
                let dry_run = if matches!(self, Self::DryRunApply) { "&dryRun=All" } else { "" };
                (
                    Method::PATCH,
                    format!("?fieldManager={MANAGER}&force=true{dry_run}"),
                    Some("application/apply-patch+yaml"),
                )
            }
            Self::Merge => (Method::PATCH, format!("?fieldManager={MANAGER}"), Some("application/merge-patch+json")),
            Self::Delete => (Method::DELETE, String::new(), Some("application/json")),
        };
        let accept = match self {
            Self::List(_) => METADATA,
            _ if target.resource == REPORTS => OBJECT_METADATA,
            _ => "application/json",
        };
        let mut request =
            Request::builder().method(method).uri(format!("{path}{query}")).header(header::ACCEPT, accept);
        if let Some(content) = content {
            request = request.header(header::CONTENT_TYPE, content);
        }
        let invalid = |message: String| ApiError::Invalid { message };
        let bytes = body.map(serde_json::to_vec).transpose().map_err(|error| invalid(error.to_string()))?;
        request.body(Body::from(bytes.unwrap_or_default())).map_err(|error| invalid(error.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_those_of_the_kubernetes_api() {
        let path = |target: ApiPath<'_>| target.path().expect("a path");
        assert_eq!(path(ApiPath::object(SECRETS, "fed", "c1-token")), "/api/v1/namespaces/fed/secrets/c1-token");
        assert_eq!(
            path(ApiPath::object(SERVICE_RECORDS, "shop", "web").sub("status")),
            "/apis/multiclusterdns.kubefed.io/v1alpha1/namespaces/shop/servicednsrecords/web/status"
        );
        assert_eq!(path(ApiPath::object(EVENTS, "shop", "")), "/apis/events.k8s.io/v1/namespaces/shop/events");
    }

    #[test]
    fn names_cannot_escape_their_path_segment() {
        for name in ["..", ".", "a/b", "a?b", "a#b", "a%2fb", "a b"] {
            assert!(ApiPath::object(SECRETS, "fed", name).path().is_err(), "{name}");
        }
    }
}
