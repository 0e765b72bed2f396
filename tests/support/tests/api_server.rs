//! Tests the details of the fake API server that clients depend on.

#![allow(clippy::panic, reason = "tests fail by panicking")]

use std::sync::Arc;

use hyper_util::rt::{TokioExecutor, TokioIo};
use k8s_openapi::api::{coordination::v1::Lease, core::v1::Secret};
use kube::{
    Api,
    api::{DeleteParams, Patch, PatchParams},
    core::response::Status,
};
use serde_json::json;
use support::api_server::{ApiServer, Protocols};
use tokio::net::TcpStream;
use tokio_rustls::{
    TlsConnector,
    rustls::{ClientConfig, RootCertStore, crypto::ring},
};

fn error_status<T>(result: Result<T, kube::Error>) -> Status {
    match result {
        Err(kube::Error::Api(status)) => *status,
        Err(error) => panic!("{error}"),
        Ok(_) => panic!("the request succeeded"),
    }
}

#[tokio::test]
async fn not_found_names_the_missing_object() {
    let client = ApiServer::host().client();
    let leases: Api<Lease> = Api::namespaced(client.clone(), "fed");
    let status = error_status(leases.get("mcdns").await);
    assert_eq!((status.code, status.reason.as_str()), (404, "NotFound"));
    assert_eq!(status.message, "leases.coordination.k8s.io \"mcdns\" not found");
    let details = status.details.expect("details");
    assert_eq!((&*details.name, &*details.kind, &*details.group), ("mcdns", "leases", "coordination.k8s.io"));

    let secrets: Api<Secret> = Api::namespaced(client, "fed");
    let patch = Patch::Merge(json!({"data": {}}));
    for status in [
        error_status(secrets.patch("one", &PatchParams::default(), &patch).await),
        error_status(secrets.delete("one", &DeleteParams::default()).await),
    ] {
        assert_eq!((status.code, &*status.message), (404, "secrets \"one\" not found"));
        assert_eq!(status.details.map(|details| details.name), Some("one".into()));
    }
}

#[tokio::test]
async fn a_plural_covers_all_api_groups_that_have_it() {
    let server = ApiServer::host();
    for (group, names) in [("externaldns.k8s.io", &["a"][..]), ("multiclusterdns.kubefed.io", &["b", "c"])] {
        for name in names {
            let metadata = json!({"name": name, "namespace": "shop"});
            server.put(json!({"apiVersion": format!("{group}/v1alpha1"), "kind": "DNSEndpoint", "metadata": metadata}));
        }
    }
    assert_eq!(server.count("dnsendpoints"), 3);
    assert!(["a", "b", "c"].iter().all(|name| server.object("dnsendpoints", "shop", name).is_some()));
    assert!(server.delete("dnsendpoints", "shop", "c") && server.delete("dnsendpoints", "shop", "a"));
    assert_eq!(server.count("dnsendpoints"), 1);
}

#[tokio::test]
#[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
async fn tls_server_negotiates_its_protocol_and_counts_connections() {
    for (protocols, is_http2) in [(Protocols::Http2AndHttp1, true), (Protocols::Http1, false)] {
        let (server, config) = ApiServer::member().serve_tls(protocols);
        let mut roots = RootCertStore::empty();
        roots.add(config.root_cert.unwrap().remove(0).into()).unwrap();
        let mut settings = ClientConfig::builder_with_provider(ring::default_provider().into())
            .with_safe_default_protocol_versions()
            .expect("TLS versions")
            .with_root_certificates(roots)
            .with_no_client_auth();
        settings.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let stream = TcpStream::connect(server.address()).await.unwrap();
        let connector = TlsConnector::from(Arc::new(settings));
        let stream = TokioIo::new(connector.connect(server.address().ip().into(), stream).await.unwrap());

        let request = hyper::Request::get(format!("https://{}/readyz", server.address())).body(String::new()).unwrap();
        let response = if is_http2 {
            let (mut sender, connection) =
                hyper::client::conn::http2::handshake(TokioExecutor::new(), stream).await.unwrap();
            tokio::spawn(connection);
            sender.send_request(request).await.unwrap()
        } else {
            let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await.unwrap();
            tokio::spawn(connection);
            sender.send_request(request).await.unwrap()
        };
        assert_eq!(response.status(), 200);
        assert_eq!(server.accepted_connections(), 1);
        assert_eq!(server.http2_connections(), usize::from(is_http2));

        // The sender is gone, so the client closes the connection.
        drop(response);
        let closed = async {
            while server.open_connections() > 0 {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(support::process::TIMEOUT, closed).await.expect("the connection is closed");
    }
}
