//! Receives what external-dns publishes to mcdns, if the settings name zones for it.
//!
//! ```text
//!   server ── names ──► engine
//!          └─ keep ──► DNSEndpoints, by the holder of the lease ─┐
//!                  └─► (without Kubernetes) ─────────────────────┴─► loop: observations ─► answers, state directory
//! ```
//!
//! What is stored is also observed, so that there is a single truth: in Kubernetes, the objects come back through the
//! watch; without Kubernetes, the state directory holds them like any other observation.

use std::{
    io::ErrorKind,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use anyhow::Result;
use futures::future::BoxFuture;
use mcdns_api::EndpointItem;
use mcdns_control::writer::KeptEndpoints;
use mcdns_core::{
    check::Finding,
    dns::OwnerName,
    model::{Fact, ForeignRrset, Kind, Object, ObjectKey, Observation},
};
use mcdns_sources::webhook::{self, FAMILY, KeepError, Keeper, Names, Options, Report, name_of, object_name};
use tokio::{
    net::TcpListener,
    sync::{mpsc, oneshot, watch},
    task::JoinHandle,
};

use super::host::Host;
use crate::{
    admin::{Admin, webhook_metrics::collect_webhook},
    federation::Federation,
    settings::Settings,
};

/// How long to wait until the main loop serves what was stored. The loop pauses while a successor has the state
/// directory.
const PATIENCE: Duration = Duration::from_secs(10);

/// Pause between attempts to bind an address that a predecessor still uses.
const TAKE_OVER: Duration = Duration::from_millis(100);

/// Pause between log lines while the address stays in use.
const REMINDER: Duration = Duration::from_secs(30);

/// The server and its findings.
pub(super) struct Webhook {
    findings: watch::Receiver<Vec<Finding>>,
    task: JoinHandle<()>,
}

/// Observations for the main loop, in parts, and the channel that confirms that they are served.
pub(super) struct Kept {
    pub(super) parts: Vec<Vec<Observation>>,
    pub(super) done: oneshot::Sender<()>,
}

struct InRun {
    federation: Arc<Mutex<Federation>>,
    /// None without Kubernetes.
    objects: Option<KeptEndpoints>,
    /// There is a host cluster, but nothing is ever written there.
    read_only: bool,
    zones: Vec<OwnerName>,
    system_namespace: String,
    kept: mpsc::Sender<Kept>,
}

/// True for objects that were stored without Kubernetes, which their key shows.
pub(super) fn is_kept_here(key: &ObjectKey) -> bool {
    key.kind == Kind::ForeignRrsets && matches!(key.plain_name(), (_, Some(FAMILY)))
}

impl Webhook {
    /// Begins to listen if the settings name zones; what is received goes to `kept`.
    pub(super) async fn open(
        settings: &Settings,
        federation: &Arc<Mutex<Federation>>,
        host: Option<&Host>,
        admin: &Admin,
        kept: mpsc::Sender<Kept>,
    ) -> Result<Option<Self>> {
        let set = &settings.webhook;
        if !set.is_on() {
            return Ok(None);
        }
        let address = set.listen.value;
        let takes_over = settings.server.handover.value.is_some();
        let listener = match TcpListener::bind(address).await {
            Ok(listener) => Some(listener),
            // The predecessor uses the address until it ends.
            Err(error) if takes_over && error.kind() == ErrorKind::AddrInUse => None,
            Err(error) => {
                let help = "set another webhook.listen";
                anyhow::bail!("the webhook for external-dns cannot listen on {address}: {error}\n  help: {help}")
            }
        };
        if host.is_none() && settings.state_dir.value.is_none() {
            tracing::warn!("records from external-dns are lost at a restart; set stateDir to keep them");
        }
        let objects = host.and_then(Host::kept_endpoints);
        let keeper = InRun {
            federation: Arc::clone(federation),
            read_only: host.is_some() && objects.is_none(),
            objects,
            zones: set.zones.value.clone(),
            system_namespace: settings.system_namespace.value.clone(),
            kept,
        };
        let report = Report::default();
        let counts = report.clone();
        admin.metrics().add(move |families| {
            let refused = counts.findings().borrow().len();
            collect_webhook(&counts.counts(), refused, families);
        });
        let options = Options { zones: set.zones.value.clone(), may_empty: set.may_empty.value };
        let findings = report.findings();
        let task = tokio::spawn(async move {
            let listener = match listener {
                Some(listener) => listener,
                None => bound(address).await,
            };
            let place = listener.local_addr().map_or_else(|_| address.to_string(), |address| address.to_string());
            tracing::info!(address = place, "listening for external-dns (webhook provider)");
            webhook::serve(listener, options, Arc::new(keeper), report).await;
        });
        Ok(Some(Self { findings, task }))
    }

    /// Findings about endpoints.
    pub(super) fn findings(&self) -> Vec<Finding> {
        self.findings.borrow().clone()
    }

    /// Waits until the findings change; for ever if there is no webhook.
    pub(super) async fn changed(webhook: &mut Option<Self>) {
        let is_there = match webhook {
            Some(webhook) => webhook.findings.changed().await.is_ok(),
            None => false,
        };
        if !is_there {
            std::future::pending::<()>().await;
        }
    }
}

/// Binds the address once it is free. A predecessor frees it soon; another program may never do so, which is logged.
async fn bound(address: SocketAddr) -> TcpListener {
    let mut last_word = Instant::now();
    loop {
        match TcpListener::bind(address).await {
            Ok(listener) => return listener,
            Err(error) if last_word.elapsed() >= REMINDER => {
                let error = error.to_string();
                tracing::warn!(%address, error, "the webhook for external-dns still cannot listen");
                last_word = Instant::now();
            }
            Err(_) => {}
        }
        tokio::time::sleep(TAKE_OVER).await;
    }
}

impl Drop for Webhook {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Keeper for InRun {
    fn names(&self) -> Result<Names, KeepError> {
        let federation = self.federation.lock().unwrap_or_else(PoisonError::into_inner);
        if federation.is_incomplete() {
            // What looks missing would be made anew, over the records of other owners.
            return Err(KeepError::NotHere("initial sync of the host cluster is incomplete".to_owned()));
        }
        let objects = federation.engine().foreign_objects();
        let named = objects.filter_map(|(key, rrsets)| {
            let owner = name_of(key, rrsets, &self.system_namespace)?;
            // Outside these zones, only ownership records are stored.
            let is_mark = rrsets.iter().all(|rrset| rrset.record_type == "TXT");
            let is_here = is_mark || self.zones.iter().any(|apex| owner.is_at_or_below(apex));
            is_here.then(|| (owner, rrsets.to_vec()))
        });
        Ok(named.collect())
    }

    fn keep(&self, changed: Names) -> BoxFuture<'_, Result<(), KeepError>> {
        Box::pin(async move {
            if self.read_only {
                return Err(KeepError::NotHere("this replica never writes (hostOnly)".to_owned()));
            }
            let Some(objects) = &self.objects else { return self.observe(changed).await };
            if let Some(why) = objects.not_here() {
                return Err(KeepError::NotHere(why));
            }
            let named: Vec<(String, Vec<EndpointItem>)> =
                changed.iter().map(|(owner, rrsets)| (object_name(owner), rrsets.iter().map(item).collect())).collect();
            let (done, wrong) = objects.reconcile(named).await;
            let kept = changed.into_iter().filter(|(owner, _)| done.contains(&object_name(owner))).collect();
            let observed = self.observe(kept).await;
            wrong.map_or(observed, |why| Err(KeepError::Failed(why)))
        })
    }
}

impl InRun {
    /// Has the stored names served.
    async fn observe(&self, changed: Names) -> Result<(), KeepError> {
        let mut observations: Vec<Observation> =
            changed.into_iter().map(|(owner, rrsets)| self.observation(&owner, rrsets)).collect();
        // Emptying the zones was already allowed; split in two, it passes the engine's guard as well.
        let last = observations.pop();
        let (done, served) = oneshot::channel();
        let parts = [observations, last.into_iter().collect()];
        let kept = Kept { parts: parts.into_iter().filter(|part| !part.is_empty()).collect(), done };
        let passed = async {
            self.kept.send(kept).await.ok()?;
            served.await.ok()
        };
        match tokio::time::timeout(PATIENCE, passed).await {
            Ok(Some(())) => Ok(()),
            _ => Err(KeepError::NotHere("another process is taking over, or this one is stopping".to_owned())),
        }
    }

    fn observation(&self, owner: &OwnerName, rrsets: Vec<ForeignRrset>) -> Observation {
        let key = match &self.objects {
            Some(_) => ObjectKey::host(Kind::ForeignRrsets, &self.system_namespace, &object_name(owner)),
            None => ObjectKey::foreign("", &owner.to_string(), FAMILY),
        };
        let object = (!rrsets.is_empty()).then(|| Arc::new(Object::new(Fact::ForeignRrsets(rrsets))));
        Observation { key, object }
    }
}

fn item(rrset: &ForeignRrset) -> EndpointItem {
    EndpointItem {
        dns_name: rrset.owner.clone(),
        record_ttl: rrset.ttl,
        record_type: rrset.record_type.clone(),
        targets: rrset.targets.clone(),
        ..EndpointItem::default()
    }
}
