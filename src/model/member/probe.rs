//! The outcome of probing a member's API server, and the status of the member that follows from it.

use std::sync::Arc;

use crate::Timestamp;

/// How a probe of `/readyz` (else `/healthz`) went.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProbeOutcome {
    /// It answered `ok`.
    Ready,
    /// It gave another answer, which is here in shortened form.
    NotReady(String),
    /// It refused the credentials (401, or 403 on the path itself).
    Unauthorized(String),
    /// Its certificate is not trusted, or is for another name or time.
    CertificateRejected(String),
    /// The request timed out, the connection failed, or the response was not HTTP.
    NotReachable(String),
    /// It was not probed: the KubeFedCluster or its Secret is missing or wrong.
    Misconfigured(String),
}

/// The conditions and the locality of a member. If mcdns maintains the status of the KubeFedCluster, the leader writes
/// them there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// Condition `Ready`.
    pub ready: VerdictCondition,
    /// Condition `Offline`.
    pub offline: VerdictCondition,
    /// When it was last probed.
    pub probed: Timestamp,
    /// Region according to the labels of its nodes; if none, the region in the status is kept.
    pub region: Option<Arc<str>>,
    /// Availability zones according to the labels of its nodes; if empty, those in the status are kept.
    pub availability_zones: Vec<Arc<str>>,
}

/// One condition of a [`Verdict`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerdictCondition {
    /// True, False or Unknown.
    pub status: crate::ConditionStatus,
    /// `ClusterReady`, `ClusterReachable` or an [`UnreadyReason`](super::UnreadyReason).
    pub reason: &'static str,
    /// What is wrong, and the next step for a person.
    pub message: String,
    /// Since when it has had this status.
    pub since: Timestamp,
}
