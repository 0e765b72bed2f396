//! The admin port: health, readiness, metrics, and explanations.
//!
//! | path | answers |
//! |---|---|
//! | `/healthz` | 200 while the process runs |
//! | `/readyz` | 200 while anything can be answered, 503 when nothing can; the body says what is stale or missing |
//! | `/metrics` | Prometheus text exposition |
//! | `/explain?name=&type=` | what `mcdns explain -o json` prints |
//! | `/history?name=` | changes of a name, newest first, as JSON |
//! | `/findings` | what is wrong, as JSON |
//! | `/plan?output=&to=` | what `mcdns plan` prints; as POST with `checksum=` and `force=`, has that plan applied |
//! | `POST /cordon/CLUSTER`, `DELETE /cordon/CLUSTER` | cordons a cluster at this replica, or uncordons it |
//! | `POST /skydns/release/WORD` | confirms a deletion of SkyDNS keys that is being held back |
//!
//! There are no passwords. In a Pod the port is open to others, for probes and metrics, so requests that change
//! something are accepted from loopback only: whoever can reach that has passed the API server's authorisation
//! (`kubectl exec`, `kubectl port-forward`) or is on the machine. Requests from a page in a browser on that machine are
//! refused.

pub mod families;
pub mod host_metrics;
mod metrics;
pub mod publish_metrics;
mod release;
mod server_metrics;
mod vitals;
pub mod webhook_metrics;

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use axum::{
    Json, Router,
    extract::{ConnectInfo, Path, Query, Request, State},
    http::{StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use mcdns_core::{
    check::Finding,
    dns::{OwnerName, RecordType},
};
use mcdns_publish::Publishing;
use mcdns_serve::{Server, SnapshotStore};
use mcdns_sources::skydns::Releases;
use mcdns_state::{StateDirectory, StateStatus};
use serde::Deserialize;

use crate::{
    commands::{
        self,
        explain::{Changed, explained},
        plan::PlanQuery,
    },
    faults,
    federation::Federation,
    output::plural,
};

pub use families::{Buckets, Families, Family};
pub use metrics::Metrics;

/// The state that the admin port reads, shared with the parts of the program that update it.
#[derive(Debug)]
pub struct Admin {
    store: Arc<SnapshotStore>,
    /// None if only master files are served.
    federation: Option<Arc<Mutex<Federation>>>,
    metrics: Metrics,
    sources: Mutex<Sources>,
    /// The state directory of master files; a federation has its own.
    state: Mutex<Option<Arc<StateDirectory>>>,
    /// None if nothing is published.
    publishing: Mutex<Option<Arc<Publishing>>>,
    /// None if no SkyDNS keys are watched.
    releases: Mutex<Option<Releases>>,
}

/// The state of the sources.
#[derive(Debug, Clone, Default)]
pub struct Sources {
    /// True if it is known that no other zones exist, so that serving none is correct too.
    pub knows_zones: bool,
    /// True while no resolver has answered for any load balancer, and nothing else has addresses.
    pub waits_for_addresses: bool,
    /// One line for each source that is stale or lost.
    pub stale: Vec<String>,
    /// Findings about what the sources have read.
    pub findings: Vec<Finding>,
}

#[derive(Debug, Deserialize)]
struct NameQuery {
    name: String,
    #[serde(rename = "type")]
    record_type: Option<RecordType>,
}

impl Admin {
    /// An admin port for the zones in `store` and the counters of `server`. With a federation, it can also explain
    /// answers.
    ///
    /// # Errors
    ///
    /// Conflicting metrics, which is a bug in the program.
    pub fn new(
        store: Arc<SnapshotStore>,
        server: &Server,
        federation: Option<Arc<Mutex<Federation>>>,
    ) -> anyhow::Result<Self> {
        let metrics = Metrics::new(server.counters().clone())?;
        let (vitals, transfers) = (server.vitals().clone(), Arc::clone(store.transfers()));
        metrics.add(move |families| vitals::collect(&vitals, &transfers, families));
        metrics.add(|families| {
            let faults = faults::all().count;
            families.counter("mcdns_faults_total", "Faults of the program outside of queries").value(&[], faults);
        });
        Ok(Self {
            store,
            federation,
            metrics,
            sources: Mutex::default(),
            state: Mutex::default(),
            publishing: Mutex::default(),
            releases: Mutex::default(),
        })
    }

    /// Sets the state directory of master files.
    pub fn set_state(&self, state: Option<Arc<StateDirectory>>) {
        *self.state.lock().unwrap_or_else(PoisonError::into_inner) = state;
    }

    /// Sets the state of the sources.
    pub fn set_sources(&self, sources: Sources) {
        *self.sources.lock().unwrap_or_else(PoisonError::into_inner) = sources;
    }

    /// Sets the publishers, for `/plan`.
    pub fn set_publishing(&self, publishing: Option<Arc<Publishing>>) {
        *self.publishing.lock().unwrap_or_else(PoisonError::into_inner) = publishing;
    }

    /// Sets the handle that releases held SkyDNS keys.
    pub fn set_releases(&self, releases: Option<Releases>) {
        *self.releases.lock().unwrap_or_else(PoisonError::into_inner) = releases;
    }

    /// The metrics that the main loop updates.
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    fn sources(&self) -> Sources {
        self.sources.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn state(&self) -> Option<StateStatus> {
        let of_federation = self.federation().and_then(|federation| federation.state().cloned());
        let state = of_federation.or_else(|| self.state.lock().unwrap_or_else(PoisonError::into_inner).clone());
        state.map(|state| state.status())
    }

    fn federation(&self) -> Option<MutexGuard<'_, Federation>> {
        let federation = self.federation.as_ref()?;
        Some(federation.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Serves the admin port on `listener` until the process ends.
///
/// # Errors
///
/// What the listener says.
pub async fn serve(listener: tokio::net::TcpListener, admin: Arc<Admin>) -> std::io::Result<()> {
    axum::serve(listener, router(admin).into_make_service_with_connect_info::<SocketAddr>()).await
}

fn router(admin: Arc<Admin>) -> Router {
    let changes = Router::new()
        .route("/plan", post(apply_plan))
        .route("/cordon/{cluster}", post(cordon).delete(uncordon))
        .route("/skydns/release/{word}", post(release::release))
        .route_layer(middleware::from_fn(from_here_alone));
    Router::new()
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(ready))
        .route("/metrics", get(exposition))
        .route("/explain", get(explain))
        .route("/history", get(history))
        .route("/findings", get(findings))
        .route("/plan", get(plan))
        .merge(changes)
        .with_state(admin)
}

/// Accepts only requests that come from this machine, and not from a page in a browser.
async fn from_here_alone(ConnectInfo(peer): ConnectInfo<SocketAddr>, request: Request, next: Next) -> Response {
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

/// Binds the admin port. Returns none if its address is in use and was not `asked_for`.
///
/// # Errors
///
/// The address cannot be bound.
pub async fn bind(address: SocketAddr, asked_for: bool) -> anyhow::Result<Option<tokio::net::TcpListener>> {
    match tokio::net::TcpListener::bind(address).await {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if asked_for => {
            let help = "choose another with --admin ADDR:PORT";
            anyhow::bail!("the admin port {address} cannot be opened: {error}\n  help: {help}")
        }
        Err(error) => {
            tracing::warn!(
                %address,
                %error,
                "admin port disabled: address in use; choose another with --admin"
            );
            Ok(None)
        }
    }
}

async fn ready(State(admin): State<Arc<Admin>>) -> Response {
    let sources = admin.sources();
    let (zones, generation) = {
        let snapshot = admin.store.load();
        (snapshot.zones().count(), snapshot.generation())
    };
    let mut lines = vec![match (zones, sources.knows_zones) {
        _ if sources.waits_for_addresses => "not ready: no resolver has answered for any load balancer yet".to_owned(),
        (0, false) => "not ready: no zones to serve".to_owned(),
        (0, true) => "ready: there is no Domain yet, so every query is refused".to_owned(),
        _ => format!("ready: {} at generation {generation}", plural(zones, "zone")),
    }];
    lines.extend(sources.stale.iter().map(|stale| format!("stale: {stale}")));
    if let Some(state) = admin.state() {
        lines.extend(
            state.problems.iter().map(|problem| format!("state: {}: {}", problem.path.display(), problem.reason)),
        );
    }
    lines.extend(
        faults::all().different.iter().map(|fault| {
            format!("fault: {fault}; data may be stale until a restart; see the log and please report it")
        }),
    );
    let is_ready = (zones > 0 || sources.knows_zones) && !sources.waits_for_addresses;
    let code = if is_ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (code, lines.join("\n") + "\n").into_response()
}

async fn exposition(State(admin): State<Arc<Admin>>) -> Response {
    let sources = admin.sources();
    let state = admin.state();
    match admin.metrics.exposition(&admin.store.load(), admin.federation().as_deref(), state.as_ref(), &sources) {
        Ok(text) => ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}\n")).into_response(),
    }
}

async fn explain(State(admin): State<Arc<Admin>>, Query(query): Query<NameQuery>) -> Response {
    // Zones of other kinds are not in the snapshot of the engine.
    let sources = admin.sources();
    let knows_zones = sources.knows_zones || admin.store.load().zones().len() > 0;
    with_name(&admin, &query, |federation, name| {
        let engine = federation.engine();
        let explanation = engine.explain(name);
        let snapshot = engine.snapshot();
        Json(explained(name, query.record_type, snapshot, knows_zones, explanation, &sources.findings)).into_response()
    })
}

async fn history(State(admin): State<Arc<Admin>>, Query(query): Query<NameQuery>) -> Response {
    with_name(&admin, &query, |federation, name| {
        let changes: Vec<_> = federation.history().of(name).iter().map(|change| Changed::from(&**change)).collect();
        Json(changes).into_response()
    })
}

/// Answers a query about a name of the federation.
fn with_name(admin: &Admin, query: &NameQuery, answer: impl FnOnce(&Federation, &OwnerName) -> Response) -> Response {
    let name = match OwnerName::parse(&query.name) {
        Ok(name) => name,
        Err(error) => {
            let text = format!("`{}` is not a valid name: {error}\n", query.name);
            return (StatusCode::BAD_REQUEST, text).into_response();
        }
    };
    match admin.federation() {
        Some(federation) => answer(&federation, &name),
        None => {
            (StatusCode::NOT_FOUND, "only master files are served; there is no federation to explain\n").into_response()
        }
    }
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
    let publishing = admin.publishing.lock().unwrap_or_else(PoisonError::into_inner).clone();
    match publishing {
        Some(publishing) => Json(commands::plan::answer(&publishing, &query).await).into_response(),
        None => (StatusCode::NOT_FOUND, "nothing is published: the settings have no publish.to\n").into_response(),
    }
}

async fn findings(State(admin): State<Arc<Admin>>) -> Response {
    let mut findings = admin.sources().findings;
    findings.extend(admin.federation().iter().flat_map(|federation| federation.findings()));
    findings.sort();
    Json(findings).into_response()
}

async fn cordon(State(admin): State<Arc<Admin>>, Path(cluster): Path<String>) -> Response {
    ask_cordon(&admin, &cluster, true)
}

async fn uncordon(State(admin): State<Arc<Admin>>, Path(cluster): Path<String>) -> Response {
    ask_cordon(&admin, &cluster, false)
}

fn ask_cordon(admin: &Admin, cluster: &str, cordoned: bool) -> Response {
    let Some(mut federation) = admin.federation() else {
        return (StatusCode::NOT_FOUND, "only master files are served; there is no cluster to cordon\n")
            .into_response();
    };
    match federation.ask_cordon(&cluster.into(), cordoned) {
        Ok(Some(update)) => {
            tracing::warn!(cluster, cordoned, names = update.changes.len(), "cordon changed at the admin port");
            told_of_cordon(cluster, cordoned, federation.state().is_some(), update.changes.len()).into_response()
        }
        Ok(None) => {
            let known: Vec<&str> = federation.engine().clusters().map(|(name, _)| &**name).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            (StatusCode::NOT_FOUND, format!("there is no cluster {cluster} in the host; known clusters: {known}\n"))
                .into_response()
        }
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}\n")).into_response(),
    }
}

/// What a person is told who has asked this replica for a cordon, or to take one back. `kept`: a restart keeps it.
fn told_of_cordon(cluster: &str, cordoned: bool, kept: bool, names: usize) -> String {
    let what = if cordoned { "is cordoned" } else { "is not cordoned" };
    let restart = if kept { "also after a restart" } else { "or until a restart" };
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
    };

    use super::*;

    /// Status line and body of a change that seems to come from `peer`.
    async fn changed_by(peer: &str, header: &str) -> String {
        let peer: SocketAddr = peer.parse().expect("an address");
        let router: Router = Router::new()
            .route("/cordon/{cluster}", post(|_: Request<Body>| async { "cordoned\n" }))
            .route_layer(middleware::from_fn(from_here_alone))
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
            told_of_cordon("c1", false, false, 3),
            "c1 is not cordoned at this replica: 3 names changed; this overrides the annotation until the host reports its KubeFedCluster \
             again, or until a restart\n"
        );
        assert!(told_of_cordon("c1", true, true, 1).ends_with(" again, also after a restart\n"));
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
}
