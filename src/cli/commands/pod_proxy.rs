//! Connects to the admin port of a Pod: by a port forward, or else read-only through the proxy of the API server.
//!
//! Actions need the port forward, because the proxy drops the `Authorization` header.

use std::convert::Infallible;

use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use kube::client::Body;
use mcdns_admin::COMMAND_FLAGS_HEADER;
use mcdns_control::replicas::{Replica, ReplicaError};
use mcdns_sources::listener::browser;
use tokio::io::DuplexStream;

const BUFFER: usize = 64 << 10;

/// Opens one connection.
pub(super) async fn connect(replica: &Replica) -> Result<DuplexStream, ReplicaError> {
    match replica.connect().await {
        Err(forbidden @ ReplicaError::Api { .. }) => {
            let (client, prefix) = replica.proxy().await?.ok_or(forbidden)?;
            let (near, far) = tokio::io::duplex(BUFFER);
            let service = service_fn(move |request| {
                let relayed = relay(client.clone(), prefix.clone(), request);
                async {
                    Ok::<_, Infallible>(
                        relayed.await.unwrap_or_else(|error| refusal(StatusCode::BAD_GATEWAY, &error.to_string())),
                    )
                }
            });
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(far), service));
            Ok(near)
        }
        other => other,
    }
}

async fn relay(client: kube::Client, prefix: String, request: Request<Incoming>) -> anyhow::Result<Response<Body>> {
    if let Err((status, why)) = browser::check_same_origin(request.method(), request.headers(), true) {
        return Ok(refusal(status, why));
    }
    let path = request.uri().path_and_query().map_or("/", http::uri::PathAndQuery::as_str);
    if request.method() != Method::GET || request.uri().path().contains("..") {
        return Ok(refusal(StatusCode::FORBIDDEN, "you may only read; actions need the right pods/portforward"));
    }
    let mut relayed = Request::get(format!("{prefix}{path}"));
    if let Some(flags) = request.headers().get(COMMAND_FLAGS_HEADER) {
        relayed = relayed.header(COMMAND_FLAGS_HEADER, flags);
    }
    let (mut parts, body) = client.send(relayed.body(Body::empty())?).await?.into_parts();
    // The API server adds the prefix to redirects, and to the links in pages.
    if let Some(location) = parts.headers.get_mut(header::LOCATION) {
        *location = HeaderValue::from_str(&location.to_str()?.replace(&prefix, ""))?;
    }
    if !parts.headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/html")) {
        return Ok(Response::from_parts(parts, body));
    }
    let page = String::from_utf8_lossy(&body.collect_bytes().await?).replace(&prefix, "");
    parts.headers.remove(header::CONTENT_LENGTH);
    Ok(Response::from_parts(parts, page.into_bytes().into()))
}

fn refusal(status: StatusCode, why: &str) -> Response<Body> {
    let mut response = Response::new(serde_json::json!({"error": why}).to_string().into_bytes().into());
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}
