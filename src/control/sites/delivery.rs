//! A *delivery* maintains this site's objects in the Kubernetes API of one linked site, called the *server* here. It
//! copies the SiteReports, renews a heartbeat Lease, and renews the token for these requests.
//!
//! Each site writes to its own namespace at the server, `mcdns-site-NAME`. No other site may write there, so the
//! namespace identifies the author. Each server has its own delivery, so an unreachable server delays no other. The
//! leader also checks the delivered report periodically, and repairs it if the server was restored from a backup.

use std::{convert::Infallible, sync::Arc, time::Duration};

use kube::Client;
use mcdns_crds::{heartbeat, resources::LEASES, site::HEARTBEAT_LEASE};
use mcdns_model::site::SiteName;
use mcdns_publish::Leadership;
use mcdns_runtime::{Change, Input, RuntimeHandle, SourceEvent, SourceId, State, error_chain, now};
use mcdns_sites::{
    report::{COPY_NAME, Version},
    transport::{HEARTBEAT_PERIOD, ReceivedVersion},
};
use serde_json::json;
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout, timeout_at},
};

use super::Server;
use crate::{
    ApiError,
    host::{ApiPath, Host},
    report::{
        ReportChanges,
        store::{Store, WriteError},
    },
    time,
    tokens::{self, Renewal, SecretRef, TokenError},
};

/// The time limits of a request for the report, and for the Lease.
const REPORT_LIMIT: Duration = Duration::from_secs(10);
const LEASE_LIMIT: Duration = Duration::from_secs(5);
/// The number of SiteReport objects that are written at once, to save round trips to a distant server.
const CONCURRENT_WRITES: usize = 4;
/// The pause after a failure.
const RETRY: Duration = Duration::from_secs(2);
/// The pause after the first failure, which may only mean that the Secret or a new permission is not in use yet.
const FIRST_RETRY: Duration = Duration::from_millis(250);
/// If the server's copy has newer data than this site's report, how long to wait for the runtime to merge that data
/// before the copy is overwritten.
const ADOPTION_LIMIT: Duration = Duration::from_secs(5);
/// The time between checks of the token: a tenth of the shortest lifetime that Kubernetes allows.
const TOKEN_PERIOD: Duration = Duration::from_mins(1);

/// What the deliveries to all servers share.
#[derive(Clone)]
pub(super) struct Context {
    pub(super) host: Client,
    pub(super) namespace: String,
    pub(super) runtime: RuntimeHandle,
    pub(super) leadership: Arc<dyn Leadership>,
    pub(super) changes: ReportChanges,
}

/// The writes to one server. Deliveries are independent, so a dead server delays no other.
pub(super) struct Delivery {
    pub(super) context: Context,
    pub(super) site: SiteName,
    pub(super) server: Server,
    pub(super) epoch: u64,
    /// The sequence number of the report at the server; `None` unless this replica is keeping that report current.
    pub(super) sequence: watch::Sender<Option<u64>>,
    /// The last error of each [`Job`].
    pub(super) errors: watch::Sender<[Option<String>; 3]>,
}

#[derive(Clone, Copy)]
enum Job {
    Heartbeat,
    Report,
    Token,
}

impl Delivery {
    /// The first current error.
    pub(super) fn problem(&self) -> Option<String> {
        self.errors.borrow().iter().flatten().next().cloned()
    }

    /// Renews the heartbeat Lease. A leader adds the sequence number of its report, to confirm that the report is
    /// current.
    pub(super) async fn send_heartbeats(&self) {
        let (api, mut sequence, mut failures) = (Host::new(self.server.client.clone()), self.sequence.subscribe(), 0);
        let api_path = ApiPath::object(LEASES, &self.server.namespace, HEARTBEAT_LEASE);
        let site = self.site.clone();
        let view =
            move |state: &State| state.sites().roster.peers().get(&site)?.report.as_deref().map(ReceivedVersion::of);
        // Each heartbeat waits for the runtime, so a hung replica stops sending them.
        while let Some(seen) = self.context.runtime.view(view.clone()).await {
            let (started, time) = (Instant::now(), time::now_micros());
            let mut annotations = json!({heartbeat::EPOCH: self.epoch.to_string()});
            if let Some(seen) = seen {
                annotations[heartbeat::SEEN_SEQUENCE] = json!(seen.sequence.to_string());
                annotations[heartbeat::KEEPS_ENTRIES] = json!(seen.keeps_entries.to_string());
            }
            let confirmed = sequence.borrow().filter(|_| self.context.leadership.holds());
            if let Some(sequence) = confirmed {
                annotations[heartbeat::REPORT_SEQUENCE] = json!(sequence.to_string());
                annotations[heartbeat::REPORT_TIME] = json!(time);
            }
            let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": {"renewTime": time},
                "metadata": {"name": HEARTBEAT_LEASE, "annotations": annotations}});
            let result = match api.merge(api_path, &lease, LEASE_LIMIT).await {
                Err(ApiError::NotFound) => api.create(api_path, &lease, LEASE_LIMIT).await,
                result => result,
            };
            if let Err(error) = result {
                self.pause(Job::Heartbeat, error_chain(&error), &mut failures).await;
                continue;
            }
            failures = 0;
            self.set_error(Job::Heartbeat, None);
            let is_newly_confirmed =
                |now: &Option<u64>| confirmed.is_none() && now.is_some() && self.context.leadership.holds();
            let _ = timeout_at(started + HEARTBEAT_PERIOD, sequence.wait_for(is_newly_confirmed)).await;
        }
    }

    /// Copies each new version of this site's report to the server while this replica leads.
    pub(super) async fn send_reports(&self) {
        let mut store = Store::new(self.server.client.clone(), &self.server.namespace, COPY_NAME, REPORT_LIMIT);
        let mut failures = 0;
        loop {
            let Err(error) = self.copy_versions(&mut store).await;
            if self.sequence.send_replace(None).is_some() {
                failures = 0;
            }
            if let WriteError::Changed = error {
                sleep(FIRST_RETRY).await;
            } else {
                let requested = sleep(error.retry_after().unwrap_or_default());
                tokio::join!(self.pause(Job::Report, error_chain(&error), &mut failures), requested);
            }
        }
    }

    async fn copy_versions(&self, store: &mut Store) -> Result<Infallible, WriteError> {
        let mut versions = self.context.changes.versions();
        if versions.borrow().is_none() {
            self.set_error(Job::Report, None);
            let _ = versions.wait_for(Option::is_some).await;
        }
        let (mut objects, mut verify_at) = (store.list().await?, Instant::now() + HEARTBEAT_PERIOD);
        let mut adopt_until = Some(Instant::now() + ADOPTION_LIMIT);
        loop {
            let version = versions.borrow_and_update().clone().ok_or(WriteError::Changed)?;
            let writes = match version.plan_copy(&objects) {
                Ok(writes) => writes,
                Err(sequence) => {
                    self.context.changes.continue_above(sequence);
                    let _ = timeout(RETRY, versions.changed()).await;
                    return Err(WriteError::Changed);
                }
            };
            // If this site was restored from a backup, the server's copy may have newer data about a member cluster
            // that is now unreachable. Pass that data to the runtime before overwriting the copy.
            if adopt_until.is_some_and(|end| Instant::now() < end)
                && let Some(report) = version.merged_with_copy(&objects)
            {
                let changes = vec![Change::Report(Version { report, objects: Vec::new() })];
                self.context.runtime.submit(Input::Source(SourceEvent::new(SourceId("site-writer"), changes, None)));
                let _ = timeout(FIRST_RETRY, versions.changed()).await;
                continue;
            }
            adopt_until = None;
            // The last write makes the new version visible to readers, so it is sent after all others have succeeded.
            let (shards, last) = writes.split_at(writes.len().saturating_sub(1));
            for batch in shards.chunks(CONCURRENT_WRITES).chain(last.chunks(1)) {
                if !self.context.leadership.holds() {
                    return Err(WriteError::Changed);
                }
                store.write(batch).await?;
            }
            objects.extend(writes);
            self.sequence.send_replace(Some(version.sequence()));
            self.set_error(Job::Report, None);
            // Until the next version, check periodically that the copy is intact: the server may be restored or
            // rebuilt.
            while Instant::now() >= verify_at || timeout_at(verify_at, versions.changed()).await.is_err() {
                store.verify().await?;
                verify_at = Instant::now() + HEARTBEAT_PERIOD;
            }
        }
    }

    /// Periodically renews the token for the server, which is stored in the host's Secret named `secret`.
    pub(super) async fn renew_token(&self, secret: String) {
        let Context { host, namespace, leadership, .. } = &self.context;
        let (secret, mut sequence) =
            (SecretRef { namespace: namespace.clone(), name: secret }, self.sequence.subscribe());
        loop {
            // Also check as soon as the server is reachable again, because the token may be about to expire by then.
            let was_reached = sequence.borrow().is_some();
            let _ = timeout(TOKEN_PERIOD, sequence.wait_for(|now| !was_reached && now.is_some())).await;
            let result = tokens::renew(host, &self.server.client, &secret, leadership.holds(), now()).await;
            if let Ok(Renewal::Renewed(expires)) = result {
                tracing::info!(secret = secret.name, expires = time::of(expires), "the token for a site was renewed");
            }
            let error = result.err().filter(|error| !error.is_transient()).map(|error| match error {
                TokenError::Member { expires, source } => format!("{}; it expires at {expires}", error_chain(&source)),
                TokenError::Annotation { name, annotation } => format!("{annotation} of Secret {name} is invalid"),
                error => error_chain(&error),
            });
            self.set_error(Job::Token, error);
        }
    }

    async fn pause(&self, job: Job, error: String, failures: &mut u32) {
        *failures = failures.saturating_add(1);
        self.set_error(job, (*failures > 1).then_some(error));
        sleep(if *failures > 1 { RETRY } else { FIRST_RETRY }).await;
    }

    fn set_error(&self, job: Job, error: Option<String>) {
        let what = match job {
            Job::Heartbeat => "the Lease cannot be renewed",
            Job::Report => "the report cannot be written",
            Job::Token => "the token cannot be renewed",
        };
        self.errors.send_modify(|errors| errors[job as usize] = error.map(|error| format!("{what}: {error}")));
    }
}
