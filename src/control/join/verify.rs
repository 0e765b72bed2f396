//! The last step of `mcdns join`: checks that the member cluster accepts the new token, with all its permissions.

use std::time::Duration;

use http::{Request, StatusCode};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use kube::{Client, Config, client::Body, config::AuthInfo};
use mcdns_crds::resources::{OWN_ACCESS_REVIEWS, Resource};
use mcdns_kube_client::{proxy, tls};
use mcdns_model::check::said;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout_at};

use super::{Failure, JoinRequest, Planned, Token};
use crate::objects::{Object, ReviewStatus, view};

/// Pause between attempts. It takes a moment until the authorizer knows new roles.
const PAUSE: Duration = Duration::from_millis(500);

/// Why the member did not answer `/readyz` with the token.
pub(super) struct Unverified {
    pub(super) reason: String,
    /// Whether the status was 401 or 403.
    pub(super) is_refused: bool,
}

impl From<String> for Unverified {
    fn from(reason: String) -> Self {
        Self { reason, is_refused: false }
    }
}

/// Waits for at most `timeout` until the member answers `/readyz` with the token and grants all permissions. Returns
/// the missing permissions.
pub(super) async fn verify(
    request: &JoinRequest,
    granted: &[Planned],
    token: &Token,
    timeout: Duration,
    progress: &mut dyn FnMut(String),
) -> Result<Vec<String>, Unverified> {
    let deadline = Instant::now() + timeout;
    let client = client(request, token)?;
    let mut last = Unverified::from("it did not answer in time".to_owned());
    loop {
        match timeout_at(deadline, ready(&client)).await {
            Ok(Ok(())) => break,
            Ok(Err(unverified)) => last = unverified,
            Err(_) => return Err(last),
        }
        progress(format!("waiting for the member to accept its token; {}", last.reason));
        if Instant::now() + PAUSE >= deadline {
            return Err(last);
        }
        sleep(PAUSE).await;
    }
    progress("checking the permissions of the token".to_owned());
    let mut missing: Vec<String> = Vec::new();
    let mut waiting = permissions(granted);
    loop {
        let mut refused = Vec::new();
        for (name, attributes) in waiting {
            match timeout_at(deadline, allowed(&client, &attributes)).await {
                Ok(Ok(true)) => {}
                Ok(Ok(false)) => refused.push((name, attributes)),
                Ok(Err(error)) => missing.push(format!("{name} (cannot be checked: {error})")),
                Err(_) => missing.push(format!("{name} (timed out)")),
            }
        }
        if refused.is_empty() || Instant::now() + PAUSE >= deadline {
            missing.extend(refused.into_iter().map(|(name, _)| name));
            return Ok(missing);
        }
        waiting = refused;
        sleep(PAUSE).await;
    }
}

/// A client like the one that mcdns in the host will use, but with the operator's proxy.
fn client(request: &JoinRequest, token: &Token) -> Result<Client, String> {
    let endpoint = &request.endpoint;
    let mut config = Config::new(endpoint.url.parse().map_err(|error| format!("{}: {error}", endpoint.url))?);
    config.accept_invalid_certs = endpoint.insecure;
    if let Some(authority) = &endpoint.authority {
        config.root_cert = Some(tls::certificates(authority.as_bytes()));
    }
    config.proxy_url = endpoint.proxy.as_deref().map(|url| proxy::parse("proxy-url", url)).transpose()?;
    config.auth_info = AuthInfo { token: Some(token.secret.clone().into()), ..AuthInfo::default() };
    config.read_timeout = Some(Duration::from_secs(10));
    mcdns_kube_client::client(config).map_err(|error| error.to_string())
}

async fn ready(client: &Client) -> Result<(), Unverified> {
    // Like the server's probes, this accepts an API server that still serves while it shuts down.
    let request = Request::get("/readyz?exclude=shutdown").body(Body::empty()).map_err(|error| error.to_string())?;
    // The HTTP status decides, because a gateway's error is not a `Status` object.
    let response = client.send(request).await.map_err(|error| Failure(error).to_string())?;
    let status = response.status();
    let body = response.into_body().collect_bytes().await.map_err(|error| Failure(error).to_string())?;
    if status.is_success() {
        return Ok(());
    }
    let text = String::from_utf8_lossy(&body);
    let object: Status = serde_json::from_str(&text).unwrap_or_default();
    let message = said(object.message.as_deref().unwrap_or(&text));
    Err(Unverified {
        reason: if message.is_empty() { status.to_string() } else { message },
        is_refused: matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN),
    })
}

async fn allowed(client: &Client, attributes: &Value) -> Result<bool, String> {
    let Resource { api_version, kind, .. } = OWN_ACCESS_REVIEWS;
    let review = json!({"apiVersion": api_version, "kind": kind, "metadata": {}, "spec": attributes});
    let body = serde_json::to_vec(&review).map_err(|error| error.to_string())?;
    let request = Request::post(OWN_ACCESS_REVIEWS.path(None))
        .header(http::header::CONTENT_TYPE, "application/json")
        .body(body)
        .map_err(|error| error.to_string())?;
    let response: Value = client.request(request).await.map_err(|error| Failure(error).to_string())?;
    Ok(view::<Object<Value, ReviewStatus>>(&response).status.allowed)
}

/// The permissions that the roles among these objects grant: as text, and as the `spec` of a `SelfSubjectAccessReview`.
fn permissions(granted: &[Planned]) -> Vec<(String, Value)> {
    let mut all = Vec::new();
    for role in granted {
        for rule in &role.rules {
            for path in &rule.paths {
                all.push((format!("get {path}"), json!({"nonResourceAttributes": {"path": path, "verb": "get"}})));
            }
            let (name, namespace) = (rule.resource_names.first(), role.namespace());
            let object = name.map(|name| match namespace {
                Some(namespace) => format!(" of {namespace}/{name}"),
                None => format!(" {name}"),
            });
            let object = object.unwrap_or_default();
            let groups = rule.api_groups.iter();
            for (group, path) in groups.flat_map(|group| rule.resources.iter().map(move |path| (group, path))) {
                let (resource, subresource) = path.split_once('/').unwrap_or((path, ""));
                let dot = if group.is_empty() { "" } else { "." };
                for verb in &rule.verbs {
                    let attributes = json!({
                        "group": group, "name": name, "namespace": namespace, "resource": resource,
                        "subresource": subresource, "verb": verb,
                    });
                    all.push((format!("{verb} {path}{dot}{group}{object}"), json!({"resourceAttributes": attributes})));
                }
            }
        }
    }
    all
}
