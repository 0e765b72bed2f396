//! The messages to the desk, and their senders.

use mcdns_api::StandingChange;
use mcdns_model::{ClusterName, ObjectKey, Observation, Timestamp, health::ProbeOutcome};
use tokio::sync::mpsc;

use crate::kubernetes::{
    host_status::{Held, Place},
    member_spec::MemberSpec,
};

/// The sender of a message.
#[derive(Debug, Clone, Default)]
pub(in crate::kubernetes) struct From {
    /// `None` for the host; otherwise the member and its epoch.
    pub(super) member: Option<(ClusterName, u64)>,
    /// Index of the watch.
    pub(super) index: usize,
}

/// A message to the desk.
pub(in crate::kubernetes) enum Message {
    /// Objects were added, changed or removed.
    News(From, News),
    /// A watch has listed everything, or will not be able to soon.
    Settled(From),
    /// The server says, perhaps once more, that it does not have the kind.
    Missing(From),
    /// A watch works again after a failure; what it has read since was sent before.
    Again(From),
    /// Secrets with these names have changed.
    Secrets(Vec<String>),
    /// Whether the connection settings of a member can be used, and if not, why.
    Reachable(From, Option<String>),
    /// The UID of the namespace `kube-system` in a member.
    Identified(From, String),
    /// A probe ended; without an outcome if there is no client.
    Probed(From, Option<ProbeOutcome>, Timestamp),
}

/// What a watch has read.
#[derive(Debug, Default)]
pub(in crate::kubernetes) struct News {
    pub(in crate::kubernetes) observations: Vec<Observation>,
    pub(in crate::kubernetes) standings: Vec<StandingChange>,
    /// The connection settings of inventory entries; `None` for those that are gone.
    pub(in crate::kubernetes) clusters: Vec<(ObjectKey, Option<MemberSpec>)>,
    /// Who last wrote the status of each KubeFedCluster.
    pub(in crate::kubernetes) status_writers: Vec<(ClusterName, Option<String>)>,
    /// Locations of clusters according to the statuses of records.
    pub(in crate::kubernetes) localities: Vec<(ClusterName, Place)>,
    /// Objects of members according to the statuses of records when they were first listed.
    pub(in crate::kubernetes) held: Vec<Held>,
}

impl News {
    pub(in crate::kubernetes) fn is_empty(&self) -> bool {
        self.observations.is_empty()
            && self.standings.is_empty()
            && self.clusters.is_empty()
            && self.status_writers.is_empty()
            && self.localities.is_empty()
            && self.held.is_empty()
    }
}

/// Sends messages to the desk.
#[derive(Clone)]
pub(in crate::kubernetes) struct Sender {
    pub(super) from: From,
    pub(super) inbox: mpsc::Sender<Message>,
}

impl Sender {
    /// A sender for `from`.
    pub(in crate::kubernetes) fn new(from: From, inbox: mpsc::Sender<Message>) -> Self {
        Self { from, inbox }
    }

    /// The same sender for one of its watches.
    pub(in crate::kubernetes) fn at(&self, index: usize) -> Self {
        Self { from: From { index, ..self.from.clone() }, inbox: self.inbox.clone() }
    }

    pub(in crate::kubernetes) fn from(&self) -> From {
        self.from.clone()
    }

    pub(in crate::kubernetes) fn is_closed(&self) -> bool {
        self.inbox.is_closed()
    }

    /// Sends a message; false once nobody reads them any more.
    pub(in crate::kubernetes) async fn message(&self, message: Message) -> bool {
        self.inbox.send(message).await.is_ok()
    }

    /// Permission to send one message; `None` once nobody reads them any more. A sender that may be dropped while
    /// waiting must take data out of its state only once it has the permission, or the data would be lost.
    pub(in crate::kubernetes) async fn room(&self) -> Option<mpsc::Permit<'_, Message>> {
        self.inbox.reserve().await.ok()
    }
}
