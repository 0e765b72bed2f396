//! The messages that watches and health probes send to the aggregator, the task that merges them into batches.
//!
//! An *inventory entry* is the object that registers a member cluster: a KubeFedCluster, a Karmada or Flomesh Cluster,
//! or an Argo CD cluster Secret.

use mcdns_crds::StandingChange;
use mcdns_model::{ClusterName, ObjectKey, Observation, Timestamp, member::ProbeOutcome};
use mcdns_sites::{
    operations::Sightings,
    report::{Unusable, Version},
};
use tokio::sync::mpsc;

use crate::kubernetes::{
    host_status::{ClusterLocation, StatusObject},
    member_spec::MemberSpec,
};

/// Identifies the sender of a message.
#[derive(Debug, Clone, Default)]
pub(in crate::kubernetes) struct SenderId {
    /// `None` for the host. Otherwise the member's name, and a number that distinguishes it from removed members of
    /// that name.
    pub(super) member: Option<(ClusterName, u64)>,
    /// `None` if the sender is not one of the aggregator's watches, such as a probe.
    pub(super) watch: Option<WatchId>,
}

/// Identifies a watch within one cluster.
#[derive(Debug, Clone, Copy)]
pub(in crate::kubernetes) enum WatchId {
    /// The watch at this index of `Cluster::watches`.
    Objects(usize),
    /// The host's SiteReports.
    Report,
    /// The host's Secrets.
    Secrets,
}

impl SenderId {
    /// Returns the index in `Cluster::watches`, if the sender is one of them.
    pub(super) fn index(&self) -> Option<usize> {
        if let Some(WatchId::Objects(index)) = self.watch { Some(index) } else { None }
    }
}

/// A message to the aggregator.
pub(in crate::kubernetes) enum Message {
    /// Objects were added, changed or removed.
    Changes(SenderId, Changes),
    /// A watch has completed its list, or has failed in a way that is not worth waiting for.
    Settled(SenderId),
    /// The API server does not serve the kind. This message can repeat.
    Missing(SenderId),
    /// The SiteReports have changed.
    Report(Result<Option<Version>, Unusable>),
    /// Secrets with these names have changed.
    Secrets(Vec<String>),
    /// Whether the connection settings of a member can be used, and if not, why.
    SettingsChecked(SenderId, Option<String>),
    /// The UID of a member's `kube-system` namespace, for the site report and to detect clusters that were joined
    /// twice.
    Identity(SenderId, String),
    /// The same UID, sent before the watches start, to detect duplicate Argo CD clusters.
    Identified(SenderId, String),
    /// A health probe has ended. The outcome is `None` if the member has no client.
    Probed(SenderId, Option<ProbeOutcome>, Timestamp),
    /// There is a sign that this member is lost.
    Suspect(ClusterName),
    /// Requests immediate probes of the unready members. The enclosed channel closes once the batch with their results
    /// is dropped.
    RenewHealth(mpsc::Sender<()>),
    /// The requested probes of a member have finished.
    HealthRenewed(SenderId),
}

/// The changes that a watch has read.
#[derive(Debug, Default)]
pub(in crate::kubernetes) struct Changes {
    pub(in crate::kubernetes) observations: Vec<Observation>,
    pub(in crate::kubernetes) standings: Vec<StandingChange>,
    /// The connection settings of inventory entries; `None` for those that are gone.
    pub(in crate::kubernetes) clusters: Vec<(ObjectKey, Option<MemberSpec>)>,
    /// The cordon changes of inventory entries.
    pub(in crate::kubernetes) sightings: Sightings,
    /// The field manager that last wrote the status of each KubeFedCluster.
    pub(in crate::kubernetes) status_writers: Vec<(ClusterName, Option<String>)>,
    /// Cluster locations from the statuses of ServiceDNSRecords and IngressDNSRecords.
    pub(in crate::kubernetes) localities: Vec<(ClusterName, ClusterLocation)>,
    /// The members' Services and Ingresses as reconstructed from those statuses during the initial list.
    pub(in crate::kubernetes) status_objects: Vec<StatusObject>,
    /// The deleted objects whose CRD is being deleted, or is gone.
    pub(in crate::kubernetes) without_crd: Vec<ObjectKey>,
}

impl Changes {
    pub(in crate::kubernetes) fn is_empty(&self) -> bool {
        self.observations.is_empty()
            && self.standings.is_empty()
            && self.clusters.is_empty()
            && self.status_writers.is_empty()
            && self.localities.is_empty()
            && self.status_objects.is_empty()
    }
}

/// Sends messages to the aggregator.
#[derive(Debug, Clone)]
pub(in crate::kubernetes) struct Sender {
    pub(super) from: SenderId,
    pub(super) inbox: mpsc::Sender<Message>,
}

impl Sender {
    /// Creates a sender with this identity.
    pub(in crate::kubernetes) fn new(from: SenderId, inbox: mpsc::Sender<Message>) -> Self {
        Self { from, inbox }
    }

    /// Returns the sender for a watch in the same cluster.
    pub(in crate::kubernetes) fn at(&self, watch: WatchId) -> Self {
        Self { from: SenderId { watch: Some(watch), ..self.from.clone() }, inbox: self.inbox.clone() }
    }

    pub(in crate::kubernetes) fn id(&self) -> SenderId {
        self.from.clone()
    }

    pub(in crate::kubernetes) fn is_closed(&self) -> bool {
        self.inbox.is_closed()
    }

    /// Sends a message. Returns false if the aggregator has stopped.
    pub(in crate::kubernetes) async fn message(&self, message: Message) -> bool {
        self.inbox.send(message).await.is_ok()
    }

    /// Reserves capacity for one message; `None` if the aggregator has stopped. A caller that can be cancelled must
    /// reserve before it takes data out of its state, or the data would be lost.
    pub(in crate::kubernetes) async fn reserve(&self) -> Option<mpsc::Permit<'_, Message>> {
        self.inbox.reserve().await.ok()
    }
}
