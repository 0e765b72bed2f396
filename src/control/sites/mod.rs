//! Linked sites share their state by writing it to each other's Kubernetes APIs. This module runs one *delivery* for
//! each *server*, a linked site that is not an agent. A delivery is a task that writes this site's SiteReports and
//! heartbeat Lease to that site's Kubernetes API. The module also writes the statuses of the Site objects in this
//! site's host cluster.

mod delivery;
mod status;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kube::Client;
use mcdns_crds::site::{Role, SiteSpec, SiteStatus};
use mcdns_model::{
    check::{Cause, Finding, Reason, Severity},
    collections::{CollectBTree as _, SortedMap},
    command, help,
    site::SiteName,
};
use mcdns_publish::Leadership;
use mcdns_runtime::{RuntimeHandle, SourceId, SourceStatus};
use tokio::{sync::watch, task::JoinSet, time::sleep};

use crate::report::ReportChanges;
use delivery::{Context, Delivery};

/// The time between two checks of findings and statuses.
const TICK: Duration = Duration::from_secs(1);

/// Another server site.
#[derive(Clone)]
pub struct Server {
    /// A client of that site's API server, which always uses the current token. Callers must add their own timeouts.
    pub client: Client,
    /// The namespace in that cluster to which this site writes.
    pub namespace: String,
}

/// The other server sites.
pub type Servers = watch::Receiver<BTreeMap<SiteName, Server>>;

/// The Sites in the host.
#[derive(Default)]
pub struct SiteObjects {
    /// The name of this site.
    pub own: SiteName,
    /// All valid Sites.
    pub sites: SortedMap<SiteName, (SiteSpec, SiteStatus)>,
    /// The clients of the other servers.
    pub clients: SortedMap<SiteName, Client>,
}

/// Identifies a delivery, which restarts if any part changes: the server's name, this site's `spec.epoch` (which grows
/// if it is unlinked and linked again), the namespace to write to, and the Secret with the token (`None` for this
/// site's own host).
type Destination = (SiteName, u64, String, Option<String>);
type Deliveries = SortedMap<Destination, (Arc<Delivery>, JoinSet<()>)>;

impl SiteObjects {
    /// Returns the other servers; none unless this site is linked.
    pub fn servers(&self) -> BTreeMap<SiteName, Server> {
        let Some((own, _)) = self.sites.get(&self.own) else { return BTreeMap::new() };
        let server = |client: &Client| Server { client: client.clone(), namespace: own.namespace.clone() };
        self.clients.iter().map(|(name, client)| (name.clone(), server(client))).collect_btree()
    }
}

/// Runs the deliveries and status updates until the sender of `objects` is dropped. Idle while the site is not linked.
pub async fn keep_linked(
    host: Client,
    namespace: String,
    runtime: RuntimeHandle,
    leadership: Arc<dyn Leadership>,
    changes: ReportChanges,
    mut objects: watch::Receiver<Arc<SiteObjects>>,
) {
    let context = Context { host, namespace, runtime, leadership, changes };
    let (mut deliveries, mut statuses) = (Deliveries::new(), JoinSet::new());
    let (mut reported, mut status_problem) = (Vec::new(), None);
    loop {
        let current = objects.borrow_and_update().clone();
        deliveries = reconcile(deliveries, &current, &context);
        let by_name: SortedMap<_, _> = deliveries.iter().map(|(key, (one, _))| (key.0.clone(), one.clone())).collect();
        let warning = |message: String| {
            Finding::new(Reason::SiteUnreachable, message).with_severity(Severity::Warning).help(help!(
                "check the site's API server; {} restores the token and the permissions",
                command!("mcdns link CONTEXT...")
            ))
        };
        let of_servers = by_name.iter().filter_map(|(name, one)| {
            Some(warning(format!("site {name}: {}", one.problem()?)).caused_by(Cause::Site(name.clone())))
        });
        let problems: Vec<_> =
            of_servers.chain(status_problem.clone().filter(|_| !by_name.is_empty()).map(warning)).collect();
        if problems != reported {
            context.runtime.report_status(SourceId("site-writer"), SourceStatus::with_findings(problems.clone()));
            reported = problems;
        }
        tokio::select! {
            changed = objects.changed() => if changed.is_err() { return },
            Some(problem) = statuses.join_next() => status_problem = problem.ok().flatten(),
            () = sleep(TICK), if !by_name.is_empty() => if statuses.is_empty() {
                statuses.spawn(status::write(context.clone(), current, by_name));
            },
        }
    }
}

/// Starts and stops deliveries.
fn reconcile(mut running: Deliveries, objects: &SiteObjects, context: &Context) -> Deliveries {
    let Some((own, _)) = objects.sites.get(&objects.own) else { return Deliveries::new() };
    let mut servers = objects.servers();
    if own.role == Role::Server {
        // Also send heartbeats to this site's own host. Other sites read them there if their API server is down.
        let host = Server { client: context.host.clone(), namespace: context.namespace.clone() };
        servers.insert(objects.own.clone(), host);
    }
    let deliveries = servers.into_iter().map(|(name, server)| {
        let site = objects.sites.get(&name).filter(|_| name != objects.own);
        let secret = site.map(|(spec, _)| spec.secret_ref.as_ref().map_or_default(|one| one.name.clone()));
        let key = (name, own.epoch, server.namespace.clone(), secret.clone());
        let delivery = running.remove(&key).unwrap_or_else(|| start(context, key.0.clone(), server, own.epoch, secret));
        (key, delivery)
    });
    deliveries.collect()
}

fn start(
    context: &Context,
    site: SiteName,
    server: Server,
    epoch: u64,
    secret: Option<String>,
) -> (Arc<Delivery>, JoinSet<()>) {
    let sequence = if secret.is_some() { watch::Sender::default() } else { context.changes.written() };
    let delivery =
        Delivery { context: context.clone(), site, server, epoch, sequence, errors: watch::Sender::default() };
    let (delivery, mut task) = (Arc::new(delivery), JoinSet::new());
    let this = Arc::clone(&delivery);
    task.spawn(async move {
        let Some(secret) = secret else { return this.send_heartbeats().await };
        tokio::join!(this.send_heartbeats(), this.send_reports(), this.renew_token(secret));
    });
    (delivery, task)
}
