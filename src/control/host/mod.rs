//! A minimal Kubernetes API client, mostly used for the host cluster. Each request has a timeout, and returns JSON or a
//! classified error.
//!
//! `kube::Api` hides details that the writer needs: `Retry-After`, whether a 404 means the object or its kind, and
//! which permission is missing. Nothing is retried here, and the given client should not retry either
//! (`Config::default_retry = false`): kube sleeps within a request, which could then outlast the leader lease.

mod error;

use std::time::Duration;

use http::{HeaderValue, Request, header};
use http_body_util::{BodyExt, Limited};
use kube::{
    Client,
    api::{DeleteParams, GetParams, ListParams, Patch, PatchParams, PostParams, Preconditions},
    client::Body,
};
use mcdns_crds::resources::{REPORTS, Resource};
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use error::ApiError;

use crate::{MANAGER, objects::List};

/// Maximum response size. Objects in etcd have at most 1.5 MiB, so a larger response is not from Kubernetes.
const MAX_RESPONSE_SIZE: usize = 8 << 20;

/// Page size of lists. The metadata of an object takes 1 to 2 KB.
const PAGE: u32 = 500;
/// The `Accept` header for a metadata-only list, with a fallback to full objects.
const METADATA: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";
/// The `Accept` header for the metadata of one object.
const OBJECT_METADATA: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json";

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

    /// Returns the requests for its collection.
    fn requests(&self) -> Result<kube::core::Request, ApiError> {
        if let Some(invalid) = [self.namespace, self.name].into_iter().find(|value| !is_segment(value)) {
            return Err(ApiError::Invalid { message: format!("{invalid:?} is not a valid object name") });
        }
        let collection = self.resource.path(Some(self.namespace).filter(|namespace| !namespace.is_empty()));
        Ok(kube::core::Request::new(collection))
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

/// Converts a response to the type that it should have.
pub(crate) fn parse<T: DeserializeOwned>(response: Value) -> Result<T, ApiError> {
    serde_json::from_value(response).map_err(|error| ApiError::Garbage { message: error.to_string() })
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
    Delete {
        uid: &'a str,
        resource_version: &'a str,
    },
}

impl Host {
    pub(crate) fn new(client: Client) -> Self {
        Self { client }
    }

    pub(crate) async fn read<T: DeserializeOwned>(&self, target: ApiPath<'_>, limit: Duration) -> Result<T, ApiError> {
        parse(self.send(Verb::Get, target, None, limit).await?)
    }

    /// Lists one page of object metadata in all namespaces. `token` is `metadata.continue` of the previous page, or
    /// empty.
    pub(crate) async fn list(&self, resource: Resource, token: &str, limit: Duration) -> Result<List<Value>, ApiError> {
        parse(self.send(Verb::List(token), ApiPath::object(resource, "", ""), None, limit).await?)
    }

    pub(crate) async fn create(&self, target: ApiPath<'_>, body: &Value, limit: Duration) -> Result<Value, ApiError> {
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
        self.send(Verb::Delete { uid, resource_version }, target, None, limit).await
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
        let requests = target.requests()?;
        let ApiPath { name, subresource, .. } = *target;
        let bytes = || body.map_or_default(Value::to_string).into_bytes();
        let field_manager = Some(MANAGER.to_owned());
        let post = PostParams { field_manager: field_manager.clone(), ..PostParams::default() };
        let apply = PatchParams::apply(MANAGER).force();
        let patch = |params: &PatchParams, patch: Patch<Option<&Value>>| match subresource {
            "" => requests.patch(name, params, &patch),
            _ => requests.patch_subresource(subresource, name, params, &patch),
        };
        let request = match self {
            Self::Get if name.is_empty() => requests.list(&ListParams::default()),
            Self::Get if subresource.is_empty() => requests.get(name, &GetParams::default()),
            Self::Get => requests.get_subresource(subresource, name),
            Self::List("") => requests.list(&ListParams::default().limit(PAGE)),
            Self::List(token) => requests.list(&ListParams::default().limit(PAGE).continue_token(token)),
            Self::Create if subresource.is_empty() => requests.create(&post, bytes()),
            Self::Create => requests.create_subresource(subresource, name, &post, bytes()),
            Self::Update if subresource.is_empty() => requests.replace(name, &post, bytes()),
            Self::Update => requests.replace_subresource(subresource, name, &post, bytes()),
            Self::Apply => patch(&apply, Patch::Apply(body)),
            Self::DryRunApply => patch(&apply.dry_run(), Patch::Apply(body)),
            Self::Merge => patch(&PatchParams { field_manager, ..PatchParams::default() }, Patch::Merge(body)),
            Self::Delete { uid, resource_version } => {
                let preconditions =
                    Preconditions { uid: Some(uid.to_owned()), resource_version: Some(resource_version.to_owned()) };
                requests.delete(name, &DeleteParams::background().preconditions(preconditions))
            }
        };
        let mut request = request.map_err(|error| ApiError::Invalid { message: error.to_string() })?;
        let accept = match self {
            Self::List(_) => METADATA,
            // Reports are large.
            _ if target.resource == REPORTS => OBJECT_METADATA,
            _ => "application/json",
        };
        request.headers_mut().insert(header::ACCEPT, HeaderValue::from_static(accept));
        Ok(request.map(Body::from))
    }
}

#[cfg(test)]
mod tests {
    use mcdns_crds::resources::{EVENTS, SECRETS, SERVICE_RECORDS};

    use super::*;

    #[test]
    fn paths_are_those_of_the_kubernetes_api() {
        let path = |target: ApiPath<'_>| Verb::Get.request(&target, None).expect("a request").uri().path().to_owned();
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
            assert!(ApiPath::object(SECRETS, "fed", name).requests().is_err(), "{name}");
        }
    }
}
