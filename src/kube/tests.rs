//! Clients against a server that echoes their requests.

use std::{fs, sync::Arc};

use futures::future::join_all;
use http::{HeaderMap, Request, StatusCode};
use hyper::server::conn::http1;
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use mcdns_model::check::causes;
use rustls::{ServerConfig, crypto::ring};
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::*;

/// Returns the request's headers and then its body. It refuses the token `0`.
async fn echo(headers: HeaderMap, body: String) -> (StatusCode, String) {
    let status = if headers["authorization"] == "Bearer 0" { StatusCode::UNAUTHORIZED } else { StatusCode::OK };
    (status, format!("{headers:?}{body}"))
}

/// Starts a server called `api.example`, and returns the configuration of this user for it.
#[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
async fn echo_server(user: Value) -> Config {
    let identity = rcgen::generate_simple_self_signed(["api.example".to_owned()]).unwrap();
    let key = identity.signing_key.serialize_der().try_into().unwrap();
    let tls = ServerConfig::builder_with_provider(ring::default_provider().into())
        .with_safe_default_protocol_versions()
        .expect("TLS versions")
        .with_no_client_auth()
        .with_single_cert(vec![identity.cert.der().clone()], key);
    let acceptor = TlsAcceptor::from(Arc::new(tls.unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut config = Config::new(format!("https://{}", listener.local_addr().unwrap()).parse().unwrap());
    config.root_cert = Some(vec![identity.cert.der().to_vec()]);
    config.tls_server_name = Some("api.example".to_owned());
    config.auth_info = serde_json::from_value(user).unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(stream) = acceptor.accept(stream).await else { continue };
            let service = TowerToHyperService::new(axum::Router::new().fallback(echo));
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    });
    config
}

fn connect(config: &Config) -> Client {
    client_with(config.clone(), DisabledChecks::default()).unwrap()
}

async fn post(client: &Client, body: &str) -> kube::Result<String> {
    client.request_text(Request::post("/").body(body.into()).unwrap()).await
}

#[rstest::rstest]
#[case(None, None, false)]
#[case(None, Some("ValidityPeriod"), false)]
#[case(None, Some("SubjectName"), true)]
#[case(None, Some("*"), true)]
#[case(Some("api.example"), None, true)]
#[tokio::test]
async fn a_client_checks_the_server_name_and_sends_its_identity(
    #[case] name: Option<&str>,
    #[case] disabled: Option<&str>,
    #[case] is_accepted: bool,
) {
    let mut config = echo_server(json!({"token": "abc", "as": "reader"})).await;
    config.tls_server_name = name.map(str::to_owned);
    let disabled = DisabledChecks::read(disabled.map(str::to_owned).as_slice()).unwrap();
    let body = "x".repeat(4 * transport::MAX_BUFFER);
    match post(&client_with(config, disabled).unwrap(), &body).await {
        Ok(text) => assert!(is_accepted && ["Bearer abc", "reader", &body].iter().all(|part| text.contains(part))),
        Err(error) => assert!(!is_accepted && causes(&error).contains("certificate"), "{error:?}"),
    }
}

#[tokio::test]
async fn concurrent_writes_of_several_clients_share_one_renewal_and_are_repeated() {
    let runs = NamedTempFile::new().unwrap();
    // The token is the number of earlier runs.
    let script = r#"printf '{"status": {"token": "%d"}}' $(wc -l < "$0"); echo >> "$0""#;
    let config = echo_server(json!({"exec": {"command": "/bin/sh", "args": ["-c", script, runs.path()]}})).await;
    let clients = [connect(&config), connect(&config)];
    assert_eq!(fs::read(&runs).unwrap().len(), 1);
    for response in join_all(clients.iter().cycle().take(8).map(|client| post(client, "body"))).await {
        let response = response.unwrap();
        assert!(response.contains("Bearer 1") && response.ends_with("body"), "{response}");
    }
    assert_eq!(fs::read(&runs).unwrap().len(), 2);
}

#[tokio::test]
async fn a_token_file_is_read_again_when_its_token_is_refused() {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, "0\n").unwrap();
    let client = connect(&echo_server(json!({"tokenFile": file.path()})).await);
    fs::write(&file, "").unwrap();
    assert!(matches!(post(&client, "").await, Err(kube::Error::Api(_))));
    fs::write(&file, "1\n").unwrap();
    assert!(post(&client, "").await.unwrap().contains("Bearer 1"));
}

#[tokio::test]
async fn a_password_is_sent() {
    let client = connect(&echo_server(json!({"username": "a", "password": "b"})).await);
    assert!(post(&client, "").await.unwrap().contains("Basic YTpi"));
}
