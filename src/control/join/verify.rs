//! The last step of `mcdns join`: checks that the member cluster accepts the new token, with all its permissions.

use std::time::Duration;

use http::Request;
use kube::{Client, Config, config::AuthInfo};
use mcdns_model::proxy;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout_at};

use super::{Failure, JoinRequest, Planned, Token};

/// Pause between attempts. It takes a moment until the authorizer knows new roles.
const PAUSE: Duration = Duration::from_millis(500);

/// Waits for at most `timeout` until the member answers `/readyz` with the token and grants all permissions. Returns
/// why it did not answer, and which permissions are missing.
pub(super) async fn verify(
    request: &JoinRequest,
    granted: &[Planned],
    token: &Token,
    timeout: Duration,
    progress: &mut dyn FnMut(String),
) -> (Option<String>, Vec<String>) {
    let deadline = Instant::now() + timeout;
    let client = match client(request, token) {
        Ok(client) => client,
        Err(reason) => return (Some(reason), Vec::new()),
    };
    let mut reason = "it did not answer in time".to_owned();
    loop {
        match timeout_at(deadline, ready(&client)).await {
            Ok(Ok(())) => break,
            Ok(Err(why)) => reason = why,
            Err(_) => return (Some(reason), Vec::new()),
        }
        progress(format!("waiting for the member to accept its token; {reason}"));
        if Instant::now() + PAUSE >= deadline {
            return (Some(reason), Vec::new());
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
            return (None, missing);
        }
        waiting = refused;
        sleep(PAUSE).await;
    }
}

/// A client like the one that mcdns in the host will use.
fn client(request: &JoinRequest, token: &Token) -> Result<Client, String> {
    let endpoint = &request.endpoint;
    let mut config = Config::new(endpoint.url.parse().map_err(|error| format!("{}: {error}", endpoint.url))?);
    config.accept_invalid_certs = endpoint.insecure;
    if let Some(authority) = &endpoint.authority {
        config.root_cert = Some(certificates(authority)?);
    }
    let url = &config.cluster_url;
    let (scheme, host) = (url.scheme_str().unwrap_or_default(), url.host().unwrap_or_default());
    let from_environment = || proxy::select(scheme, host, url.port_u16(), |name| std::env::var(name).ok());
    if let Some(proxy) = endpoint.proxy.clone().or_else(|| from_environment().map(|proxy| proxy.url)) {
        config.proxy_url = Some(proxy.parse().map_err(|error| format!("the proxy URL is not valid: {error}"))?);
    }
    config.auth_info = AuthInfo { token: Some(token.secret.clone().into()), ..AuthInfo::default() };
    config.read_timeout = Some(Duration::from_secs(10));
    Client::try_from(config).map_err(|error| Failure(error).to_string())
}

/// The certificates of a PEM text, in DER.
fn certificates(pem: &str) -> Result<Vec<Vec<u8>>, String> {
    let mut found = Vec::new();
    for part in pem.split("-----BEGIN CERTIFICATE-----").skip(1) {
        let body = part.split("-----END").next().unwrap_or_default();
        let der = data_encoding::BASE64_MIME_PERMISSIVE.decode(body.trim().as_bytes());
        found.push(der.map_err(|error| format!("the certificate authority is not valid PEM: {error}"))?);
    }
    if found.is_empty() { Err("the certificate authority holds no certificate".to_owned()) } else { Ok(found) }
}

async fn ready(client: &Client) -> Result<(), String> {
    // Like the server's probes, this accepts an API server that still serves while it shuts down.
    let request = Request::get("/readyz?exclude=shutdown").body(Vec::new()).map_err(|error| error.to_string())?;
    match client.request_text(request).await {
        Ok(_) => Ok(()),
        Err(error) => Err(Failure(error).to_string()),
    }
}

async fn allowed(client: &Client, attributes: &Value) -> Result<bool, String> {
    let mut review = json!({
        "apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "metadata": {},
    });
    review["spec"] = attributes.clone();
    let body = serde_json::to_vec(&review).map_err(|error| error.to_string())?;
    let request = Request::post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews")
        .header(http::header::CONTENT_TYPE, "application/json")
        .body(body)
        .map_err(|error| error.to_string())?;
    let response: Value = client.request(request).await.map_err(|error| Failure(error).to_string())?;
    Ok(response["status"]["allowed"] == true)
}

/// The permissions that the roles among these objects grant: as text, and as the `spec` of a `SelfSubjectAccessReview`.
fn permissions(granted: &[Planned]) -> Vec<(String, Value)> {
    fn items<'a>(rule: &'a Value, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        rule[key].as_array().into_iter().flatten().filter_map(Value::as_str)
    }
    let mut all = Vec::new();
    for role in granted {
        for rule in role.value()["rules"].as_array().into_iter().flatten() {
            for path in items(rule, "nonResourceURLs") {
                all.push((format!("get {path}"), json!({"nonResourceAttributes": {"path": path, "verb": "get"}})));
            }
            let (name, namespace) = (items(rule, "resourceNames").next(), role.namespace());
            let object = name.map(|name| match namespace {
                Some(namespace) => format!(" of {namespace}/{name}"),
                None => format!(" {name}"),
            });
            let object = object.unwrap_or_default();
            let groups = items(rule, "apiGroups");
            for (group, path) in groups.flat_map(|group| items(rule, "resources").map(move |path| (group, path))) {
                let (resource, subresource) = path.split_once('/').unwrap_or((path, ""));
                let dot = if group.is_empty() { "" } else { "." };
                for verb in items(rule, "verbs") {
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
