//! The routes and their handlers.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use axum::{
    Json, Router,
    extract::{ConnectInfo, Path, Query, Request, State},
    http::{StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use mcdns_control::cordon::warning as cordon_warning;
use mcdns_core::{
    check::OneLine,
    dns::{OwnerName, RecordType},
};
use mcdns_runtime::{Input, faults, plural};
use mcdns_serve::Condition;
use serde::{Deserialize, Serialize};

use crate::{
    Admin, drain,
    explain::{Changed, Question, explained},
    plan::PlanQuery,
    release,
};

#[derive(Debug, Deserialize)]
struct NameQuery {
    name: String,
    #[serde(rename = "type")]
    record_type: Option<RecordType>,
    client: Option<IpAddr>,
}

pub(crate) fn router(admin: Arc<Admin>) -> Router {
    let changes = Router::new()
        .route("/plan", post(apply_plan))
        .route("/cordon/{cluster}", post(cordon).delete(uncordon))
        .route("/drain/{cluster}", post(drain::drain).delete(drain::undrain))
        .route("/release/{checksum}", post(release::release))
        .route("/skydns/release/{word}", post(release::release_keys))
        .route_layer(middleware::from_fn(require_loopback));
    Router::new()
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(ready))
        .route("/metrics", get(exposition))
        .route("/explain", get(explain))
        .route("/history", get(history))
        .route("/findings", get(findings))
        .route("/drains", get(drain::list))
        .route("/holds", get(release::list))
        .route("/plan", get(plan))
        .merge(changes)
        .with_state(admin)
}

/// Accepts only requests that come from this machine, and not from a page in a browser.
async fn require_loopback(ConnectInfo(peer): ConnectInfo<SocketAddr>, request: Request, next: Next) -> Response {
    // A page can reach loopback too, but browsers name the origin of such a request.
    if request.headers().contains_key(header::ORIGIN) {
        return (StatusCode::FORBIDDEN, "requests from a page in a browser are refused\n").into_response();
    }
    // A dual-stack socket reports IPv4 addresses as IPv6.
    if !peer.ip().to_canonical().is_loopback() {
        let method = request.method().clone();
        tracing::warn!(
            %peer,
            %method,
            path = request.uri().path(),
            "change refused: it was not requested from loopback"
        );
        let text = "changes are accepted from loopback only\n  help: use kubectl exec and ask 127.0.0.1 in the Pod, or \
                    use kubectl port-forward\n";
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    next.run(request).await
}

async fn ready(State(admin): State<Arc<Admin>>) -> Response {
    let status = admin.runtime.status();
    let (zones, generation) = {
        let snapshot = admin.runtime.store().load();
        // The first zones are served before the step that computes them has ended and left its status.
        let zones = if status.condition == Condition::NotReady { 0 } else { snapshot.zones().count() };
        (zones, snapshot.generation())
    };
    let mut lines = vec![match (zones, status.knows_zones) {
        _ if status.waits_for_addresses => "not ready: no resolver has answered for any load balancer yet".to_owned(),
        (0, false) => "not ready: no zones to serve".to_owned(),
        (0, true) => "ready: there is no Domain yet, so every query is refused".to_owned(),
        _ => format!("ready: {} at generation {generation}", plural(zones, "zone")),
    }];
    lines.extend(status.stale.iter().map(|stale| format!("stale: {stale}")));
    // A hold never makes a replica unready: all replicas have it, and they are answering correctly.
    let holds = release::summaries(&admin, &status);
    lines.extend(holds.iter().map(|hold| format!("held: {}; mcdns release {}", OneLine(&hold.message), hold.checksum)));
    if let Some(state) = status.state.as_ref().map(|state| state.status()) {
        lines.extend(
            state.problems.iter().map(|problem| format!("state: {}: {}", problem.path.display(), problem.reason)),
        );
    }
    lines.extend(
        faults::all().different.iter().map(|fault| {
            format!("fault: {fault}; data may be stale until a restart; see the log and please report it")
        }),
    );
    let is_ready = (zones > 0 || status.knows_zones) && !status.waits_for_addresses;
    let code = if is_ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (code, lines.join("\n") + "\n").into_response()
}

async fn exposition(State(admin): State<Arc<Admin>>) -> Response {
    match admin.metrics.exposition(&admin.runtime.store().load(), &admin.runtime.status()) {
        Ok(text) => ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}\n")).into_response(),
    }
}

async fn explain(State(admin): State<Arc<Admin>>, Query(query): Query<NameQuery>) -> Response {
    // External zones are not in the snapshot of the engine.
    let knows_zones = admin.runtime.status().knows_zones || admin.runtime.store().load().zones().len() > 0;
    let read = move |state: &mcdns_runtime::State, name: &OwnerName| {
        let engine = state.engine();
        explained(
            Question { name, record_type: query.record_type, client: query.client },
            engine,
            state.clients(),
            knows_zones,
            engine.explain(name),
            state.source_findings(),
        )
    };
    with_name(&admin, &query.name, read).await
}

async fn history(State(admin): State<Arc<Admin>>, Query(query): Query<NameQuery>) -> Response {
    with_name(&admin, &query.name, |state, name| {
        state.history().of(name).iter().map(|change| Changed::from(&**change)).collect::<Vec<_>>()
    })
    .await
}

/// Answers a request about a name of the federation.
async fn with_name<T: Serialize + Send + 'static>(
    admin: &Admin,
    name: &str,
    read: impl FnOnce(&mcdns_runtime::State, &OwnerName) -> T + Send + 'static,
) -> Response {
    match name.parse::<OwnerName>() {
        Ok(name) if admin.has_federation => available(admin.runtime.view(move |state| Json(read(state, &name))).await),
        Ok(_) => {
            (StatusCode::NOT_FOUND, "only master files are served; there is no federation to explain\n").into_response()
        }
        Err(error) => (StatusCode::BAD_REQUEST, format!("`{name}` is not a valid name: {error}\n")).into_response(),
    }
}

/// The runtime's reply, or 503 without one.
pub(crate) fn available(reply: Option<impl IntoResponse>) -> Response {
    reply.ok_or((StatusCode::SERVICE_UNAVAILABLE, "the server is stopping or had an internal error\n")).into_response()
}

async fn plan(State(admin): State<Arc<Admin>>, Query(query): Query<PlanQuery>) -> Response {
    // A GET changes nothing, whatever its parameters.
    answer_plan(&admin, PlanQuery { checksum: None, ..query }).await
}

async fn apply_plan(State(admin): State<Arc<Admin>>, Query(query): Query<PlanQuery>) -> Response {
    if query.checksum.is_none() {
        return (StatusCode::BAD_REQUEST, "give the checksum of the plan to apply\n").into_response();
    }
    answer_plan(&admin, query).await
}

async fn answer_plan(admin: &Admin, query: PlanQuery) -> Response {
    match admin.runtime.publishing() {
        Some(publishing) => Json(crate::plan::respond(&admin.runtime, publishing, &query).await).into_response(),
        None => (StatusCode::NOT_FOUND, "nothing is published: the settings have no publish.to\n").into_response(),
    }
}

async fn findings(State(admin): State<Arc<Admin>>) -> Response {
    available(admin.runtime.view(|state| Json(state.findings())).await)
}

async fn cordon(State(admin): State<Arc<Admin>>, Path(cluster): Path<String>) -> Response {
    set_cordon(&admin, cluster, true).await
}

async fn uncordon(State(admin): State<Arc<Admin>>, Path(cluster): Path<String>) -> Response {
    set_cordon(&admin, cluster, false).await
}

async fn set_cordon(admin: &Admin, cluster: String, cordoned: bool) -> Response {
    if !admin.has_federation {
        return (StatusCode::NOT_FOUND, "only master files are served; there is no cluster to cordon\n")
            .into_response();
    }
    let persistent = admin.runtime.status().state.is_some();
    let reply = admin.runtime.command(Input::Cordon(cluster.as_str().into(), cordoned), move |commit, state| {
        if commit.failed {
            return (StatusCode::INTERNAL_SERVER_ERROR, "internal error; see the log\n".to_owned());
        }
        let Some(update) = commit.updates.first() else {
            let known: Vec<&str> = state.engine().clusters().map(|(name, _)| &**name).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            return (
                StatusCode::NOT_FOUND,
                format!("there is no cluster {cluster} in the host; known clusters: {known}\n"),
            );
        };
        tracing::warn!(cluster, cordoned, names = update.changes.len(), "cordon changed at the admin port");
        let mut text = cordon_message(&cluster, cordoned, persistent, update.changes.len());
        text.extend(cordon_warning(&cluster, &state.engine().emptied_names(update)).map(|warning| warning + "\n"));
        (StatusCode::OK, text)
    });
    acknowledge(admin, reply.await).await
}

/// The reply to a command; a success only once its effects are stored.
pub(crate) async fn acknowledge(admin: &Admin, reply: Option<(StatusCode, String)>) -> Response {
    if let Some((StatusCode::OK, text)) = &reply
        && let Err(why) = admin.runtime.persist().await
    {
        let text = format!("{text}this is in effect, but it is not stored and a restart would undo it: {why}\n");
        return (StatusCode::INSUFFICIENT_STORAGE, text).into_response();
    }
    available(reply)
}

/// The confirmation of a cordon request. A `persistent` cordon survives a restart.
fn cordon_message(cluster: &str, cordoned: bool, persistent: bool, names: usize) -> String {
    let what = if cordoned { "is cordoned" } else { "is not cordoned" };
    let restart = if persistent { "also after a restart" } else { "or until a restart" };
    format!(
        "{cluster} {what} at this replica: {} changed; this overrides the annotation until the host reports \
         its KubeFedCluster again, {restart}\n",
        plural(names, "name")
    )
}

#[cfg(test)]
mod tests {
    use axum::{body::Body, extract::connect_info::MockConnectInfo};
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::{TcpListener, TcpStream},
        time::timeout,
    };

    use super::*;

    /// Status line and body of a change that seems to come from `peer`.
    async fn changed_by(peer: &str, header: &str) -> String {
        let peer: SocketAddr = peer.parse().expect("an address");
        let router: Router = Router::new()
            .route("/cordon/{cluster}", post(|_: Request<Body>| async { "cordoned\n" }))
            .route_layer(middleware::from_fn(require_loopback))
            .layer(MockConnectInfo(peer));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let serving = tokio::spawn(async move { axum::serve(listener, router).await });
        let mut stream = TcpStream::connect(address).await.expect("a connection");
        let request = format!("POST /cordon/c1 HTTP/1.1\r\nHost: x\r\n{header}Connection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.expect("sent");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("an answer");
        serving.abort();
        answer
    }

    #[test]
    fn the_end_of_a_request_for_a_cordon_is_told() {
        assert_eq!(
            cordon_message("c1", false, false, 3),
            "c1 is not cordoned at this replica: 3 names changed; this overrides the annotation until the host reports its KubeFedCluster \
             again, or until a restart\n"
        );
        assert!(cordon_message("c1", true, true, 1).ends_with(" again, also after a restart\n"));
    }

    #[tokio::test]
    async fn changes_are_taken_from_loopback_alone() {
        for peer in ["127.0.0.1:5000", "127.8.0.1:5000", "[::1]:5000", "[::ffff:127.0.0.1]:5000"] {
            let answer = changed_by(peer, "").await;
            assert!(answer.starts_with("HTTP/1.1 200 ") && answer.ends_with("cordoned\n"), "{peer}: {answer}");
        }
        for peer in ["10.0.3.7:5000", "[2001:db8::7]:5000", "[::ffff:10.0.3.7]:5000"] {
            let answer = changed_by(peer, "").await;
            assert!(answer.starts_with("HTTP/1.1 403 ") && answer.contains("kubectl port-forward"), "{peer}: {answer}");
        }
        let from_a_page = changed_by("127.0.0.1:5000", "Origin: http://page.example\r\n").await;
        assert!(from_a_page.starts_with("HTTP/1.1 403 "), "{from_a_page}");
    }

    #[tokio::test]
    async fn probes_and_metrics_do_not_wait_for_the_engine() {
        // Nobody reads the inbox, as during a long update.
        let (runtime, _inbox) = mcdns_runtime::RuntimeHandle::new();
        let admin = State(Arc::new(Admin::new(runtime).unwrap()));
        let at_once = std::time::Duration::ZERO;
        assert!(timeout(at_once, findings(admin.clone())).await.is_err());
        assert_eq!(timeout(at_once, ready(admin.clone())).await.unwrap().status(), StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(timeout(at_once, exposition(admin)).await.unwrap().status(), StatusCode::OK);
    }
}
