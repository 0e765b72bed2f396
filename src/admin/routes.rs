//! The router of the admin port, and the handlers of the *unversioned* routes: those outside `/api/v1` and the console,
//! such as `/readyz` and `/drain/CLUSTER`. Their errors are plain text instead of JSON.

use std::{net::IpAddr, sync::Arc};

use axum::{
    Json, Router,
    extract::{Path, Query, State},
    http::{StatusCode, header},
    middleware,
    response::{IntoResponse, Response},
    routing::{get, post},
};
use mcdns_control::delegate::Permission;
use mcdns_dns::RecordType;
use serde::Deserialize;

use crate::{
    Admin,
    access::{self, Caller, Operation},
    api, console, cordon,
    drain::{self, DrainRequest, DrainSource},
    error::{ApiError, Result},
    explain, parameters,
    plan::{self, PlanQuery},
    readiness, release,
    scope::Scope,
    simulate::{self, Action, SimulateQuery},
};

/// The unversioned routes never write to the host.
const LOCAL: Option<Scope> = Some(Scope::Replica);

type Shared = State<Arc<Admin>>;

#[derive(Debug, Deserialize)]
struct NameQuery {
    name: String,
    #[serde(rename = "type")]
    record_type: Option<RecordType>,
    client: Option<IpAddr>,
    view: Option<String>,
}

pub(crate) fn router(admin: Arc<Admin>) -> Router {
    Router::new()
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(|State(admin): Shared| async move { readiness::report(&admin) }))
        .route("/metrics", get(exposition))
        .route("/explain", get(explain))
        .route("/history", get(history))
        .route("/findings", get(|State(admin): Shared| async move { json(crate::findings::all(&admin).await) }))
        .route("/drains", get(|State(admin): Shared| async move { json(drain::list(&admin).await) }))
        .route("/holds", get(|State(admin): Shared| async move { json(release::list(&admin).await) }))
        .route("/plan", get(plan).post(apply_plan))
        .route("/cordon/{cluster}", post(cordon::<true>).delete(cordon::<false>))
        .route("/drain/{cluster}", post(drain).delete(undrain))
        .route("/release/{checksum}", post(release))
        .route("/skydns/release/{word}", post(release_keys))
        .route_layer(middleware::from_fn(parameters::check_unversioned))
        .nest("/api", api::router())
        .merge(console::router())
        .layer(middleware::from_fn_with_state(admin.clone(), access::guard))
        .with_state(admin)
}

fn json(result: Result<impl serde::Serialize>) -> Response {
    result.map_or_else(refusal, |value| Json(value).into_response())
}

fn line(result: Result<String>) -> Response {
    result.map_or_else(refusal, |text| (text + "\n").into_response())
}

/// Formats an error as text. The unversioned routes answer 403 where `/api/v1` answers 401.
fn refusal(mut error: ApiError) -> Response {
    if error.status == StatusCode::UNAUTHORIZED {
        error.status = StatusCode::FORBIDDEN;
    }
    error.into_text()
}

async fn exposition(State(admin): Shared) -> Response {
    match admin.metrics.exposition(&admin.runtime.store().load(), &admin.runtime.status()) {
        Ok(text) => ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}\n")).into_response(),
    }
}

async fn explain(State(admin): Shared, Query(query): Query<NameQuery>) -> Response {
    json(explain::explain(&admin, &query.name, query.record_type, query.client, query.view).await)
}

async fn history(State(admin): Shared, Query(query): Query<NameQuery>) -> Response {
    json(explain::history(&admin, Some(&query.name), None).await)
}

async fn plan(State(admin): Shared, Query(query): Query<PlanQuery>) -> Response {
    // A GET changes nothing, whatever its parameters.
    json(plan::answer(admin, PlanQuery { checksum: None, ..query }).await)
}

async fn apply_plan(State(admin): Shared, caller: Caller, Query(query): Query<PlanQuery>) -> Response {
    if query.checksum.is_none() {
        return (StatusCode::BAD_REQUEST, "give the checksum of the plan to apply\n").into_response();
    }
    json(admin.act(&caller, Permission::Release, plan::answer(admin.clone(), query)).await)
}

async fn cordon<const CORDONED: bool>(State(admin): Shared, caller: Caller, Path(cluster): Path<String>) -> Response {
    let action = cordon::set(admin.clone(), cluster.clone(), CORDONED.then(String::new), LOCAL);
    let operation = if CORDONED { Operation::Cordon(&cluster) } else { Operation::Uncordon(&cluster) };
    line(admin.operate(&caller, operation, action).await.map(|done| done.text(&cluster)))
}

async fn drain(
    State(admin): Shared,
    caller: Caller,
    Path(cluster): Path<String>,
    Query(request): Query<DrainRequest>,
) -> Response {
    let shared = admin.clone();
    if !request.dry_run {
        let action = drain::start(shared, cluster.clone(), request, LOCAL);
        return json(admin.operate(&caller, Operation::Drain(&cluster), action).await);
    }
    let DrainRequest { namespaces, records, to, over, ttl, .. } = request;
    let action = Action::Drain;
    let to = to.map(|to| to.to_string());
    let query = SimulateQuery { action, cluster, region: String::new(), namespaces, records, to, over, ttl };
    json(admin.act(&caller, Permission::Drain, async move { simulate::simulate(&shared, query).await }).await)
}

async fn undrain(
    State(admin): Shared,
    caller: Caller,
    Path(cluster): Path<String>,
    Query(request): Query<DrainRequest>,
) -> Response {
    let shared = admin.clone();
    if !request.dry_run {
        let action = drain::remove(shared, cluster.clone(), request, LOCAL);
        return json(admin.operate(&caller, Operation::Undrain(&cluster), action).await);
    }
    let preview = async move { Ok(request.select(&cluster, drain::list(&shared).await?, &DrainSource::Admin)) };
    json(admin.act(&caller, Permission::Undrain, preview).await)
}

async fn release(State(admin): Shared, caller: Caller, Path(checksum): Path<String>) -> Response {
    let action = release::release(admin.clone(), checksum.clone());
    let released = admin.operate(&caller, Operation::Release(&checksum), action).await;
    line(released.map(|released| released.message))
}

async fn release_keys(State(admin): Shared, caller: Caller, Path(checksum): Path<String>) -> Response {
    let action = release::release_keys(admin.clone(), checksum.clone());
    line(admin.operate(&caller, Operation::Release(&checksum), action).await)
}

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, time::Duration};

    use axum::{body::Body, extract::ConnectInfo, http::Request};
    use mcdns_sources::listener::Arrival;
    use tower::ServiceExt as _;

    use super::*;

    /// Sends a request that seems to come from `peer`. Nobody reads the inbox, as during a long update; `None` if the
    /// response waits for the engine.
    async fn status(admin: Admin, peer: &str, arrival: Arrival, request: &str) -> Option<u16> {
        let (method, path) = request.split_once(' ').unwrap();
        let peer = ConnectInfo(peer.parse::<SocketAddr>().unwrap());
        let request = Request::builder().method(method).uri(path).extension(peer).extension(arrival);
        let response = router(Arc::new(admin)).oneshot(request.body(Body::empty()).unwrap());
        Some(tokio::time::timeout(Duration::from_secs(1), response).await.ok()?.unwrap().status().as_u16())
    }

    #[tokio::test(start_paused = true)]
    async fn actions_without_a_token_are_accepted_from_loopback_only() {
        let (runtime, _inbox) = mcdns_runtime::RuntimeHandle::new();
        let send = |peer, request| status(Admin::new(runtime.clone()).unwrap(), peer, Arrival::Plain, request);
        for peer in ["127.0.0.1:5000", "127.8.0.1:5000", "[::1]:5000", "[::ffff:127.0.0.1]:5000"] {
            assert_eq!(send(peer, "POST /api/v1/holds/none/release").await, Some(404), "{peer}");
        }
        for peer in ["10.0.3.7:5000", "[2001:db8::7]:5000", "[::ffff:10.0.3.7]:5000"] {
            for request in [
                "POST /cordon/c1",
                "DELETE /cordon/c1",
                "POST /drain/c1",
                "DELETE /drain/c1",
                "POST /release/x",
                "POST /skydns/release/x",
                "POST /plan?checksum=x",
            ] {
                assert_eq!(send(peer, request).await, Some(403), "{request} from {peer}");
            }
            for request in [
                "POST /api/v1/clusters/c1/cordon",
                "DELETE /api/v1/clusters/c1/cordon",
                "POST /api/v1/clusters/c1/drain",
                "DELETE /api/v1/clusters/c1/drain",
                "POST /api/v1/holds/x/release",
                "POST /api/v1/plan?checksum=x",
            ] {
                assert_eq!(send(peer, request).await, Some(401), "{request} from {peer}");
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
        assert_eq!(send("GET /findings").await, None);
        assert_eq!(send("GET /readyz").await, Some(503));
        assert_eq!(send("GET /metrics").await, Some(200));
    }
}
