//! The router of the admin port, and the routes for the kubelet and Prometheus.

use std::sync::Arc;

use axum::{
    Router,
    extract::State,
    http::{StatusCode, header},
    middleware,
    response::{IntoResponse, Response},
    routing::get,
};

use crate::{Admin, access, api, console, readiness};

type Shared = State<Arc<Admin>>;

pub(crate) fn router(admin: Arc<Admin>) -> Router {
    Router::new()
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(|State(admin): Shared| async move { readiness::report(&admin) }))
        .route("/metrics", get(exposition))
        .nest("/api", api::router())
        .merge(console::router())
        .layer(middleware::from_fn_with_state(admin.clone(), access::guard))
        .with_state(admin)
}

async fn exposition(State(admin): Shared) -> Response {
    match admin.metrics.exposition(&admin.runtime.store().load(), &admin.runtime.status()) {
        Ok(text) => ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}\n")).into_response(),
    }
}

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, time::Duration};

    use axum::{body::Body, extract::ConnectInfo, http::Request};
    use mcdns_sources::listener::{Arrival, Destination};
    use tower::ServiceExt as _;

    use super::*;

    /// Sends a request that seems to come from `peer`, and to go to a loopback address or else to the Pod's. Nobody
    /// reads the inbox, as during a long update; `None` if the response waits for the engine.
    async fn status(admin: Admin, peer: &str, arrival: Arrival, request: &str) -> Option<u16> {
        let (method, path) = request.split_once(' ').unwrap();
        let peer = ConnectInfo(peer.parse::<SocketAddr>().unwrap());
        let destination = if arrival == Arrival::Loopback { [127, 0, 0, 1] } else { [10, 0, 3, 2] };
        let destination = Destination(destination.into());
        let request = Request::builder().method(method).uri(path);
        let request = request.extension(peer).extension(destination).extension(arrival);
        let response = router(Arc::new(admin)).oneshot(request.body(Body::empty()).unwrap());
        Some(tokio::time::timeout(Duration::from_secs(1), response).await.ok()?.unwrap().status().as_u16())
    }

    #[tokio::test(start_paused = true)]
    async fn actions_without_a_token_are_accepted_from_loopback_only() {
        let (runtime, _inbox) = mcdns_runtime::RuntimeHandle::new();
        let send = |peer, arrival, request| status(Admin::new(runtime.clone()).unwrap(), peer, arrival, request);
        for peer in ["127.0.0.1:5000", "127.8.0.1:5000", "[::1]:5000", "[::ffff:127.0.0.1]:5000"] {
            assert_eq!(send(peer, Arrival::Loopback, "POST /api/v1/holds/none/release").await, Some(404), "{peer}");
        }
        // Istio's sidecar connects from 127.0.0.6.
        for peer in ["10.0.3.7:5000", "[2001:db8::7]:5000", "[::ffff:10.0.3.7]:5000", "127.0.0.6:5000"] {
            for request in [
                "POST /api/v1/clusters/c1/cordon",
                "DELETE /api/v1/clusters/c1/cordon",
                "POST /api/v1/clusters/c1/drain",
                "DELETE /api/v1/clusters/c1/drain",
                "POST /api/v1/holds/x/release",
                "POST /api/v1/plan?checksum=x",
            ] {
                for arrival in [Arrival::Plain, Arrival::Tls] {
                    assert_eq!(send(peer, arrival, request).await, Some(401), "{request} from {peer}");
                }
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn with_a_certificate_other_machines_need_tls_except_for_probes() {
        let (runtime, _inbox) = mcdns_runtime::RuntimeHandle::new();
        let send = |peer, arrival, request| {
            let mut admin = Admin::new(runtime.clone()).unwrap();
            admin.access.tls = Some(mcdns_serve::CertificateFiles { certificate: "c".into(), key: "k".into() });
            status(admin, peer, arrival, request)
        };
        assert_eq!(send("10.0.3.7:5000", Arrival::Plain, "GET /api/v1/publishers").await, Some(403));
        assert_eq!(send("10.0.3.7:5000", Arrival::Plain, "GET /healthz").await, Some(200));
        assert_eq!(send("10.0.3.7:5000", Arrival::Tls, "GET /api/v1/publishers").await, Some(200));
        assert_eq!(send("127.0.0.1:5000", Arrival::Loopback, "GET /api/v1/publishers").await, Some(200));
    }

    #[tokio::test(start_paused = true)]
    async fn probes_and_metrics_do_not_wait_for_the_engine() {
        let (runtime, _inbox) = mcdns_runtime::RuntimeHandle::new();
        let send = |request| status(Admin::new(runtime.clone()).unwrap(), "10.0.3.7:5000", Arrival::Plain, request);
        assert_eq!(send("GET /api/v1/findings").await, None);
        assert_eq!(send("GET /readyz").await, Some(503));
        assert_eq!(send("GET /metrics").await, Some(200));
    }
}
