//! Kubernetes clusters: the host, and the members that it names.
//!
//! ```text
//!   host ─── Domain, KubeFedCluster, records, DNSEndpoints … ───┐
//!     │ inventory entry + Secret                                 │ watches ──► aggregator ──► batches
//!     └──► member ─ Service, EndpointSlice, Ingress, Node ───────┤                 └────────► Report
//!            └───── /readyz ─────────────────────────────────────┘
//! ```
//!
//! Each resource of each cluster is read by one task (`watch.rs`), which parses each object as it arrives
//! (`cache.rs`). One aggregator merges the results in order of arrival (`aggregator.rs`). Principles:
//!
//! * "Cannot be read" is never "empty": an object is removed only if the server reports its deletion, if a complete
//!   list lacks it, or with its cluster. Faults of any kind (`fault.rs`) leave everything as it is.
//! * A member that is slow, hangs or answers nonsense delays nobody: it has tasks, connections and limits of its own,
//!   and every wait has a time limit.
//! * No object is written, and credentials are neither stored nor logged. Secrets are read by name when a member's client is
//!   made; the watch on them receives only names and versions. Only the cluster Secrets of Argo CD are watched in full.

mod aggregator;
mod argocd;
pub(crate) mod ask;
pub(crate) mod batch;
mod cache;
mod client;
mod crd;
mod eks;
pub(crate) mod fault;
mod health;
pub(crate) mod host_status;
mod keeper;
pub mod kubeconfig;
pub(crate) mod listing;
mod member;
mod member_client;
mod member_spec;
mod proxy;
mod reloading;
mod report;
pub(crate) mod resource;
mod sightings;
pub(crate) mod site_report;
pub(crate) mod sites;
mod standing;
mod tls;
mod watch;
mod wire;

#[allow(deprecated, reason = "the released paths")]
pub use crate::compat::kubernetes::{Batch, add_inventories, member_objects};

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, PoisonError, RwLock},
    time::{Duration, SystemTime},
};

use kube::Client;
use mcdns_api::StandingKind;
pub use mcdns_api::token::Validity;
use mcdns_model::{
    ClusterName, LabelSelector, Object, ObjectKey, Scope, Timestamp, check::Diagnostic, discovery::DiscoveryOptions,
    report::Lists,
};
use tokio::{
    sync::{mpsc, watch as channel},
    task::JoinHandle,
};

pub(crate) use batch::KubernetesBatch;
pub use client::{ClientError, client_of, host_client};
pub use report::{ClusterReport, HealthReport, KindReport, Report, WatchError};

/// Which clusters and objects are observed, and how.
#[derive(Debug, Clone)]
pub struct Options {
    /// Namespace of KubeFedClusters and their Secrets.
    pub system_namespace: String,
    /// Selects the objects of members that are read (Nodes always are).
    pub selector: LabelSelector,
    /// How members are probed.
    pub health: HealthOptions,
    /// If true, no member is contacted; the statuses of records in the host are used instead.
    pub host_only: bool,
    /// API groups whose DNSEndpoints are read.
    pub endpoint_groups: Vec<String>,
}

/// How the health of members is determined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealthOptions {
    /// Who maintains the status of KubeFedClusters.
    pub mode: HealthMode,
    /// Time between two probes of a member.
    pub period: Duration,
    /// Time limit of a probe.
    pub timeout: Duration,
    /// Consecutive failed probes until a member is not Ready.
    pub failure_threshold: u32,
    /// Consecutive successful probes until it is Ready again.
    pub success_threshold: u32,
}

impl Default for HealthOptions {
    /// The defaults of KubeFed.
    fn default() -> Self {
        Self {
            mode: HealthMode::Auto,
            period: Duration::from_secs(10),
            timeout: Duration::from_secs(3),
            failure_threshold: 3,
            success_threshold: 1,
        }
    }
}

/// Who maintains the status of KubeFedClusters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum HealthMode {
    /// mcdns maintains it.
    Own,
    /// Another program maintains it.
    Observe,
    /// Another program, as long as it has written the status within three periods; otherwise mcdns.
    #[default]
    Auto,
}

/// How much has been read: the rest may be out of date or unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// True once every kind of the host on which records depend was listed, or does not exist there and need not.
    pub host: bool,
    /// The same for every kind whose objects have names: from now on, a name that is not known does not exist. The kinds
    /// of discovery, in all clusters, have been listed or given up.
    pub names: bool,
    /// The same for every kind: from now on, a name has all of its addresses.
    pub whole: bool,
    /// Kinds whose objects in the host have all been reported, because they were listed completely, do not exist there,
    /// or are not watched.
    pub stands: Vec<StandingKind>,
    /// Members that were not known before and have not been read completely yet, but may be. With discovery, also those
    /// that cannot be asked.
    pub unread: BTreeSet<ClusterName>,
}

/// Provides clients for members instead of their KubeFedClusters' settings; returns `None` for unknown members.
pub type Connect = Arc<dyn Fn(&ClusterName) -> Option<Client> + Send + Sync>;

/// A host and its members, before anything is read.
pub struct Kubernetes {
    client: Client,
    options: Options,
    discovery: DiscoveryOptions,
    annotation_prefix: Option<Arc<str>>,
    karmada: Option<Client>,
    adopted: BTreeMap<ObjectKey, Arc<Object>>,
    connect: Option<Connect>,
    report_reader: Option<mcdns_report::Reader>,
    is_site: bool,
}

impl fmt::Debug for Kubernetes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Kubernetes").field("options", &self.options).finish_non_exhaustive()
    }
}

/// The clients of members by name.
type Clients = Arc<RwLock<BTreeMap<ClusterName, MemberClient>>>;

struct MemberClient {
    client: Client,
    /// Name of the Secret that it was made from, if mcdns renews the token there.
    secret: Option<String>,
    /// Validity of the token in that Secret, if it expires.
    validity: Option<Validity>,
}

/// The running watches; dropping it ends them.
#[derive(Debug)]
pub struct Handle {
    aggregator: JoinHandle<()>,
    reports: channel::Receiver<Arc<Report>>,
    diagnostics: channel::Receiver<Vec<Diagnostic>>,
    clients: SharedClients,
    inbox: aggregator::Sender,
    /// The lists before anything was read.
    pub(crate) first_lists: Lists,
}

/// Keeps clients out of `Debug` output.
struct SharedClients(Clients);

impl fmt::Debug for SharedClients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let clients = self.0.read().unwrap_or_else(PoisonError::into_inner);
        f.debug_set().entries(clients.keys()).finish()
    }
}

impl Kubernetes {
    /// The host that `client` connects to.
    pub fn new(client: Client, options: Options) -> Self {
        let discovery = DiscoveryOptions::default();
        Self {
            client,
            options,
            discovery,
            annotation_prefix: None,
            karmada: None,
            adopted: BTreeMap::new(),
            connect: None,
            report_reader: None,
            is_site: false,
        }
    }

    /// Also watches the kinds that these sources need. Adopted objects of other sources are reported as gone.
    #[must_use]
    pub fn with_discovery(self, discovery: DiscoveryOptions) -> Self {
        Self { discovery, ..self }
    }

    /// Reads the annotations with this prefix, if any, in place of those of external-dns.
    #[must_use]
    pub fn with_annotation_prefix(self, prefix: Option<&str>) -> Self {
        Self { annotation_prefix: prefix.map(Into::into), ..self }
    }

    /// Reads the kinds of Karmada with this client, if any, instead of from the host.
    #[must_use]
    pub fn with_karmada(self, karmada: Option<Client>) -> Self {
        Self { karmada, ..self }
    }

    /// Also follows the site's report.
    pub(crate) fn with_report(self, report_reader: Option<mcdns_report::Reader>) -> Self {
        Self { report_reader, ..self }
    }

    /// Also reads what a site that can be linked must report: the identity of each member, and the state of the lists
    /// for record objects.
    pub(crate) fn with_site_facts(self, is_site: bool) -> Self {
        Self { is_site, ..self }
    }

    /// Adds what was known before a restart. It stays known until its kind was listed completely in its cluster;
    /// objects that belong to no cluster are ignored.
    pub fn recover(&mut self, objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) {
        self.adopted.extend(objects.into_iter().filter(|(key, _)| key.scope != Scope::World));
    }

    /// Connects to members through `connect` instead of the address in their KubeFedCluster, which must be valid
    /// otherwise and have its Secret: for tests and benchmarks with API servers in the same process.
    #[must_use]
    pub fn with_connect(mut self, connect: Connect) -> Self {
        self.connect = Some(connect);
        self
    }

    /// Observes on tasks of the current runtime until the [`Handle`] or the receiver is dropped. The first batch is
    /// sent once the host and all members have answered, or after 5 s with what was read by then; if nothing was
    /// adopted, not before Domains, KubeFedClusters, ServiceDNSRecords, TrafficPolicies and Drains were read, and the kinds
    /// of discovery were read or given up.
    pub fn start(self, batches: mpsc::Sender<KubernetesBatch>) -> Handle {
        self.start_with(batches, std::convert::identity)
    }

    pub(crate) fn start_with<T: Send + 'static>(
        self,
        batches: mpsc::Sender<T>,
        message: fn(KubernetesBatch) -> T,
    ) -> Handle {
        let (report, reports) = channel::channel(Arc::new(Report::default()));
        let clients = Clients::default();
        let aggregator = aggregator::Aggregator::new(self, Arc::clone(&clients), report);
        let (diagnostics, first_lists) = (aggregator.diagnostics.subscribe(), aggregator.lists());
        let inbox = aggregator.sender();
        let aggregator = tokio::spawn(aggregator.run(batches, message));
        Handle { aggregator, reports, diagnostics, clients: SharedClients(clients), inbox, first_lists }
    }
}

impl Handle {
    /// The state of the watches; changes at most once a second.
    pub fn reports(&self) -> channel::Receiver<Arc<Report>> {
        self.reports.clone()
    }

    /// Returns [`Report::findings`] with their subjects and reasons. The result is never older than the latest report.
    pub fn findings(&self) -> Vec<Diagnostic> {
        self.diagnostics.borrow().clone()
    }

    /// Probes the unready members at once. Completes when the batch with the results is dropped.
    pub fn renew_health(&self) -> impl Future<Output = ()> + Send + use<> {
        let (inbox, (done, mut receiver)) = (self.inbox.clone(), mpsc::channel(1));
        async move {
            inbox.message(aggregator::Message::RenewHealth(done)).await;
            receiver.recv().await;
        }
    }

    /// The client of a member, with its current credentials; `None` while its connection settings cannot be used.
    pub fn member_client(&self, cluster: &ClusterName) -> Option<Client> {
        let clients = self.clients.0.read().unwrap_or_else(PoisonError::into_inner);
        clients.get(cluster).map(|member| member.client.clone())
    }

    /// Every member whose client has a token from a Secret in the system namespace, with the name of that Secret.
    pub fn member_secrets(&self) -> Vec<(ClusterName, String)> {
        let clients = self.clients.0.read().unwrap_or_else(PoisonError::into_inner);
        clients.iter().filter_map(|(name, member)| Some((name.clone(), member.secret.clone()?))).collect()
    }

    /// The validity of the token in each member's Secret, if it expires. A replica that starts now depends on that token.
    pub fn member_tokens(&self) -> Vec<(ClusterName, Validity)> {
        let clients = self.clients.0.read().unwrap_or_else(PoisonError::into_inner);
        clients.iter().filter_map(|(name, member)| Some((name.clone(), member.validity?))).collect()
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.aggregator.abort();
    }
}

/// The current time.
fn now() -> Timestamp {
    SystemTime::now().into()
}
