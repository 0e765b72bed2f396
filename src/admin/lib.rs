//! The admin port: health, readiness, metrics, and explanations.
//!
//! | path | answers |
//! |---|---|
//! | `/healthz` | 200 while the process runs |
//! | `/readyz` | 200 while anything can be answered, 503 when nothing can; the body says what is stale or missing |
//! | `/metrics` | Prometheus text exposition |
//! | `/explain?name=&type=&client=` | what `mcdns explain -o json` prints |
//! | `/history?name=` | changes of a name, newest first, as JSON |
//! | `/findings` | what is wrong, as JSON |
//! | `/plan?output=&to=` | what `mcdns plan` prints; as POST with `checksum=` and `force=`, has that plan applied |
//! | `POST /cordon/CLUSTER`, `DELETE /cordon/CLUSTER` | cordons a cluster at this replica, or uncordons it |
//! | `/drains` | all drains with their progress, as JSON |
//! | `POST /drain/CLUSTER`, `DELETE /drain/CLUSTER` | starts or removes a [drain](drain::DrainRequest) at this replica |
//! | `/holds` | what `mcdns release` lists, as JSON |
//! | `POST /release/CHECKSUM` | releases a hold of any kind |
//! | `POST /skydns/release/WORD` | confirms a deletion of SkyDNS keys that is being held back |
//!
//! There are no passwords. In a Pod the port is open to others, for probes and metrics, so requests that change
//! something are accepted from loopback only: whoever can reach that has passed the API server's authorisation
//! (`kubectl exec`, `kubectl port-forward`) or is on the machine. The [listener](mcdns_sources::listener) refuses
//! requests from a page in a browser, and limits connections.
//!
//! The port has its own thread. The first three paths read only the runtime's status, so a slow update delays no probe.

pub mod answer;
pub mod drain;
pub mod explain;
pub mod families;
pub mod host_metrics;
mod metrics;
pub mod plan;
pub mod probe_metrics;
pub mod publish_metrics;
mod release;
mod routes;
mod server_metrics;
mod traffic_metrics;
mod vitals;
pub mod webhook_metrics;

use std::{
    io,
    net::TcpListener,
    sync::{Arc, Mutex, PoisonError},
    thread,
};

use mcdns_runtime::{Commit, RuntimeHandle, State, Subscriber, faults};
use mcdns_serve::Server;
use mcdns_sources::skydns::Releases;
use tokio::sync::oneshot;

pub use families::{Buckets, Families, Family};
pub use metrics::Metrics;
use traffic_metrics::TrafficMetrics;

/// What the admin port reads.
pub struct Admin {
    runtime: RuntimeHandle,
    /// Components add their collectors here.
    pub metrics: Metrics,
    /// False if only master files are served.
    pub has_federation: bool,
    /// Releases held SkyDNS keys, if keys are watched.
    pub releases: Option<Releases>,
}

/// The open admin port. It counts commits, and closes when it is dropped.
pub struct AdminServer {
    admin: Arc<Admin>,
    traffic: Arc<Mutex<TrafficMetrics>>,
    _close: oneshot::Sender<()>,
}

impl Admin {
    /// Fails only if metrics conflict, which is a bug.
    pub fn new(runtime: RuntimeHandle) -> prometheus::Result<Self> {
        Ok(Self { runtime, metrics: Metrics::new()?, has_federation: true, releases: None })
    }

    /// Serves on `listener`, with the counters of `server` among the metrics.
    pub fn serve(mut self, listener: TcpListener, server: &Server) -> io::Result<AdminServer> {
        let (counters, vitals, runtime) = (server.counters().clone(), server.vitals().clone(), self.runtime.clone());
        self.metrics.add(move |families| {
            server_metrics::collect(&counters, &runtime.store().load(), families);
            vitals::collect(&vitals, runtime.store().transfers(), families);
            families
                .counter("mcdns_faults_total", "Faults of the program outside of queries")
                .value(&[], faults::all().count);
            if let Some(publishing) = runtime.publishing() {
                publish_metrics::collect_publishers(&publishing.reports(), families);
            }
        });
        let traffic = Arc::<Mutex<TrafficMetrics>>::default();
        let noted = traffic.clone();
        self.metrics.add(move |families| noted.lock().unwrap_or_else(PoisonError::into_inner).collect(families));
        listener.set_nonblocking(true)?;
        let (admin, (close, closed)) = (Arc::new(self), oneshot::channel());
        let router = routes::router(admin.clone());
        let serve = async move {
            let listener = tokio::net::TcpListener::from_std(listener)?;
            tokio::select! {
                () = mcdns_sources::listener::serve(listener, router) => Ok(()),
                _ = closed => Ok(()),
            }
        };
        thread::Builder::new().name("admin".to_owned()).spawn(|| {
            let executor = tokio::runtime::Builder::new_current_thread().enable_all().build();
            if let Err(error) = executor.and_then(|executor| executor.block_on(serve)) {
                faults::note(&format!("the admin port has closed: {error}"));
            }
        })?;
        Ok(AdminServer { admin, traffic, _close: close })
    }
}

impl Subscriber for AdminServer {
    fn commit(&mut self, commit: &Commit, state: &State) {
        self.traffic.lock().unwrap_or_else(PoisonError::into_inner).note(commit, state);
        for update in commit.updates.iter().filter(|_| !commit.initial) {
            self.admin.metrics.updated(commit.latency.as_secs_f64(), update.changes.len());
        }
    }
}
