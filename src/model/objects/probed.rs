//! What a source adds to a member's object from its own probes.

use std::sync::Arc;

use super::Condition;
use crate::check::Help;

/// What one replica's probes say about a member, after the thresholds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Probed {
    /// Condition `Ready`.
    pub ready: Condition,
    /// Condition `Offline`.
    pub offline: Condition,
    /// Why the probes fail.
    pub failure: Option<ProbeFailure>,
    /// Whether the written status still counts; `StatusWrites::review` has the rule.
    pub is_status_current: bool,
}

/// A failing probe of a cluster's API server, in words for an operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeFailure {
    /// What has happened, in a sentence that names the cluster.
    pub message: Arc<str>,
    /// What to do.
    pub help: Arc<Help>,
}
