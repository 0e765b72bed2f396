//! The state of a member's check, which replaces the grace period while the member is not Ready. It is never stored.

use std::sync::Arc;

use crate::Timestamp;

/// What the probes of a member's check say.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckState {
    /// At least one address passes.
    Passing,
    /// All addresses fail.
    Failing,
    /// The first probe has not ended.
    Pending,
    /// The URL has no address that this server can probe.
    Unknown,
    /// The URL is malformed, or its name can lead to another cluster.
    Invalid,
}

/// The annotation `mcdns.io/check` of a member, and its result at this server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterCheck {
    /// The annotation.
    pub url: Arc<str>,
    /// The result.
    pub state: CheckState,
    /// Why it fails, is unknown or is invalid.
    pub reason: String,
    /// When it turned from passing to failing. A URL that has never passed may be a typo.
    pub turned_at: Option<Timestamp>,
    /// Whether it passes, but its latest attempts have failed.
    pub is_in_doubt: bool,
}

impl CheckState {
    /// All states.
    pub const ALL: [Self; 5] = [Self::Passing, Self::Failing, Self::Pending, Self::Unknown, Self::Invalid];

    /// Returns the word for messages and machine output.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Passing => "passing",
            Self::Failing => "failing",
            Self::Pending => "pending",
            Self::Unknown => "unknown",
            Self::Invalid => "invalid",
        }
    }
}

impl ClusterCheck {
    /// Returns the `previous` check if it has this URL, and otherwise a pending one.
    pub fn of(url: &Arc<str>, previous: Option<&Self>) -> Self {
        let pending = || Self {
            url: url.clone(),
            state: CheckState::Pending,
            reason: String::new(),
            turned_at: None,
            is_in_doubt: false,
        };
        previous.filter(|previous| previous.url == *url).cloned().unwrap_or_else(pending)
    }

    /// Returns the check after a result. A load balancer's addresses change, so a verdict stays while new ones await
    /// their first probe.
    #[must_use]
    pub fn after(&self, state: CheckState, reason: String, now: Timestamp) -> Self {
        if state == CheckState::Pending && matches!(self.state, CheckState::Passing | CheckState::Failing) {
            return self.clone();
        }
        let turned_at = match (self.state, state) {
            (CheckState::Passing, CheckState::Failing) => Some(now),
            (_, CheckState::Failing) => self.turned_at,
            _ => None,
        };
        Self { url: self.url.clone(), state, reason, turned_at, is_in_doubt: false }
    }
}
