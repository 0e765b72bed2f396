//! The reasons that mcdns writes in the Ready condition of an unready member. Other programs write their own.

crate::named_enum! {
    /// Why mcdns considers a member unready.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum UnreadyReason {
        /// Its API server cannot be reached.
        NotReachable = "ClusterNotReachable",
        /// Its API server says that it is not ready.
        NotReady = "ClusterNotReady",
        /// Its API server rejects the token.
        Unauthorized = "Unauthorized",
        /// The certificate of its API server is not accepted.
        CertificateRejected = "CertificateRejected",
        /// Its connection settings cannot be used.
        Misconfigured = "Misconfigured",
        /// The heartbeat of its site is overdue, and its check has failed.
        HeartbeatOverdue = "HeartbeatOverdue",
        /// Its site is silent.
        SiteSilent = "SiteSilent",
        /// Its site has no leader.
        SiteLeaderless = "SiteLeaderless",
        /// It has left the report of its site.
        NoLongerReported = "NoLongerReported",
    }
    /// All reasons.
    pub const ALL;
    /// Returns the reason as a condition has it.
    pub const fn as_str;
}

impl UnreadyReason {
    /// Returns the reason of a condition, if it is one of these.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|reason| reason.as_str() == text)
    }
}

/// Returns the words for the reason of a condition. One without words of its own is returned as it is.
pub fn describe_reason(reason: &str) -> &str {
    match UnreadyReason::parse(reason) {
        Some(UnreadyReason::NotReachable) => "unreachable",
        Some(UnreadyReason::NotReady) => "API server not ready",
        Some(UnreadyReason::Unauthorized) => "token rejected",
        Some(UnreadyReason::CertificateRejected) => "certificate not accepted",
        Some(UnreadyReason::Misconfigured) => "invalid connection settings",
        _ => reason,
    }
}

/// Whether the fault is in the credentials or connection settings of mcdns, so that the cluster is probably healthy.
pub fn is_access_failure(reason: &str) -> bool {
    use UnreadyReason::{CertificateRejected, Misconfigured, Unauthorized};
    matches!(UnreadyReason::parse(reason), Some(Unauthorized | CertificateRejected | Misconfigured))
}
