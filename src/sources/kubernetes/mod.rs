//! Watches Kubernetes clusters: the host, which holds the configuration, and the members that are registered in it.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret. The *site report* is the leader's summary of what it has read from the members, stored
//! in the host's SiteReport objects.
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
//! * Unreadable never means empty: an object is removed only if the server reports its deletion, if a complete list
//!   lacks it, or with its cluster. Errors (`error.rs`) leave the cache unchanged.
//! * A slow, hanging or faulty member delays no other cluster: it has its own tasks, connections and limits, and every
//!   wait has a timeout.
//! * No object is written, and credentials are neither stored nor logged. Secrets are read by name when a member's
//!   client is made; the watch on them receives only names and versions. Only the cluster Secrets of Argo CD are
//!   watched in full.

mod aggregator;
mod argocd;
pub(crate) mod batch;
mod cache;
mod client;
mod cluster;
mod command_client;
mod connector;
pub(crate) mod contexts;
mod cordon_evidence;
mod crd;
mod credentials;
pub(crate) mod error;
mod health;
pub(crate) mod host_list;
pub(crate) mod host_status;
pub(crate) mod inventory_list;
pub mod kubeconfig;
mod member;
mod member_client;
mod member_spec;
mod reloading_client;
mod report;
pub(crate) mod request;
pub(crate) mod resource;
pub(crate) mod site_report;
pub(crate) mod sites;
mod watch;
mod wire;
mod written_state;

use std::{
    collections::BTreeSet,
    fmt,
    sync::{Arc, PoisonError, RwLock},
    time::SystemTime,
};

use kube::Client;
use mcdns_config::TokenFile;
use mcdns_crds::StandingKind;
pub use mcdns_crds::token::Validity;
use mcdns_model::{
    ClusterName, LabelSelector, Object, ObjectKey, Scope, Timestamp, check::Finding, collections::SortedMap,
    discovery::DiscoveryOptions, member::HealthOptions, report::Lists,
};
use tokio::{
    sync::{mpsc, watch as channel},
    task::JoinHandle,
};

pub(crate) use aggregator::Removals;
pub(crate) use batch::KubernetesBatch;
pub use client::{ClientError, client_of, host_client};
pub use command_client::command_client;
use contexts::Contexts;
pub(crate) use member_spec::CONTEXT_ADVICE;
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

/// The progress of the initial sync. Objects that have not been listed may be stale or unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// Whether every host kind that records depend on has been listed, or is optional and not served.
    pub host: bool,
    /// Whether every kind that defines names is known, so that an unknown name does not exist. The discovery lists of
    /// all clusters have completed or been abandoned.
    pub names: bool,
    /// Whether every kind is known, so that each name has all its addresses.
    pub whole: bool,
    /// The kinds that mcdns writes and whose current state in the host is fully known. A kind that is not served or not
    /// watched can count as known.
    pub stands: Vec<StandingKind>,
    /// Members without saved state whose initial lists are incomplete. Members without a client are included only if
    /// discovery is on.
    pub unread: BTreeSet<ClusterName>,
}

/// Provides clients for members instead of their KubeFedClusters' settings; returns `None` for unknown members.
pub type Connect = Arc<dyn Fn(&ClusterName) -> Option<Client> + Send + Sync>;

/// Configures and starts the watches of a host and its members.
pub struct Kubernetes {
    /// `None` if there is no host.
    client: Option<Client>,
    /// The members that no object registers.
    contexts: Contexts,
    options: Options,
    discovery: DiscoveryOptions,
    annotation_prefix: Option<Arc<str>>,
    karmada: Option<Client>,
    token_files: Vec<TokenFile>,
    recovered: SortedMap<ObjectKey, Arc<Object>>,
    connect: Option<Connect>,
    report_reader: Option<mcdns_sites::report::Reader>,
    is_site: bool,
}

impl fmt::Debug for Kubernetes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Kubernetes").field("options", &self.options).finish_non_exhaustive()
    }
}

/// The clients of members by name.
type Clients = Arc<RwLock<SortedMap<ClusterName, MemberClient>>>;

struct MemberClient {
    client: Client,
    /// Name of the Secret that it was made from, if mcdns renews the token there.
    secret: Option<String>,
    /// Validity of the token in that Secret, if it expires.
    validity: Option<Validity>,
    /// Validity of the certificate authority that verifies its API server, if one is stored.
    authority: Option<Validity>,
}

/// The running watches; dropping it ends them.
#[derive(Debug)]
pub struct Handle {
    aggregator: JoinHandle<()>,
    reports: channel::Receiver<Arc<Report>>,
    diagnostics: channel::Receiver<Vec<Finding>>,
    clients: SharedClients,
    inbox: aggregator::Sender,
    /// The state of each watched kind in each cluster at start-up, before anything was read.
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
        Self { client: Some(client), ..Self::of_contexts(Contexts::default(), options) }
    }

    /// These members, without a host.
    pub(crate) fn of_contexts(contexts: Contexts, options: Options) -> Self {
        Self {
            client: None,
            contexts,
            options,
            discovery: DiscoveryOptions::default(),
            annotation_prefix: None,
            karmada: None,
            token_files: Vec::new(),
            recovered: SortedMap::new(),
            connect: None,
            report_reader: None,
            is_site: false,
        }
    }

    /// Also watches the kinds that these sources need. Recovered objects of other sources are reported as deleted.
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
    pub(crate) fn with_karmada(self, karmada: Option<Client>) -> Self {
        Self { karmada, ..self }
    }

    /// Presents the tokens in these files to the members that have no credential of their own.
    #[must_use]
    pub(crate) fn with_token_files(self, token_files: Vec<TokenFile>) -> Self {
        Self { token_files, ..self }
    }

    /// Also follows the site's report.
    pub(crate) fn with_report(self, report_reader: Option<mcdns_sites::report::Reader>) -> Self {
        Self { report_reader, ..self }
    }

    /// Also collects the data that linked sites need: whether each member's KubeFed-managed Services and Ingresses
    /// have been listed.
    pub(crate) fn with_site_facts(self, is_site: bool) -> Self {
        Self { is_site, ..self }
    }

    /// Adds objects from the state directory. They stay until their kind has been listed in their cluster. Objects that
    /// belong to no cluster are ignored.
    pub fn recover(&mut self, objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) {
        self.recovered.extend(objects.into_iter().filter(|(key, _)| key.scope != Scope::World));
    }

    /// Takes the members' clients from `connect`, for tests and benchmarks with in-process API servers. Each member
    /// still needs a valid KubeFedCluster and Secret.
    #[must_use]
    pub fn with_connect(mut self, connect: Connect) -> Self {
        self.connect = Some(connect);
        self
    }

    /// Starts the watches on the current runtime. They run until the [`Handle`] or the receiver is dropped. The first
    /// batch is sent once the host and all members have responded, or after 5 s. Without recovered objects, it also
    /// waits until Domains, KubeFedClusters, ServiceDNSRecords, TrafficPolicies and Drains are listed, and the
    /// discovery lists have completed or been abandoned.
    pub fn start(self, batches: mpsc::Sender<KubernetesBatch>) -> Handle {
        self.start_with(batches, std::convert::identity)
    }

    pub(crate) fn start_with<T: Send + 'static>(
        self,
        batches: mpsc::Sender<T>,
        message: fn(KubernetesBatch) -> T,
    ) -> Handle {
        let clients = Clients::default();
        let aggregator = aggregator::Aggregator::new(self, Arc::clone(&clients));
        let reports = aggregator.reports();
        let diagnostics = aggregator.diagnostics();
        let first_lists = aggregator.lists();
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
    pub fn findings(&self) -> Vec<Finding> {
        self.diagnostics.borrow().clone()
    }

    /// Probes the unready members at once. The future completes once the receiver has processed and dropped the batch
    /// with the results.
    pub fn renew_health(&self) -> impl Future<Output = ()> + Send + use<> {
        let (inbox, (done, mut receiver)) = (self.inbox.clone(), mpsc::channel(1));
        async move {
            inbox.message(aggregator::Message::RenewHealth(done)).await;
            receiver.recv().await;
        }
    }

    /// Probes the API server of a member at once if mcdns decides its readiness. One failure then makes it unready.
    pub fn suspect(&self, cluster: ClusterName) {
        let inbox = self.inbox.clone();
        tokio::spawn(async move { inbox.message(aggregator::Message::Suspect(cluster)).await });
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

    /// Returns the validity period of each expiring token in a member's Secret. A running replica may have a newer
    /// token of its own, but a new replica has only this one.
    pub fn member_tokens(&self) -> Vec<(ClusterName, Validity)> {
        let clients = self.clients.0.read().unwrap_or_else(PoisonError::into_inner);
        clients.iter().filter_map(|(name, member)| Some((name.clone(), member.validity?))).collect()
    }

    /// Returns the validity period of each member's stored certificate authority.
    pub fn member_authorities(&self) -> Vec<(ClusterName, Validity)> {
        let clients = self.clients.0.read().unwrap_or_else(PoisonError::into_inner);
        clients.iter().filter_map(|(name, member)| Some((name.clone(), member.authority?))).collect()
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
