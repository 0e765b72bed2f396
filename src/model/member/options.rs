//! The timers that decide how soon a lost member is noticed. Every time that mcdns states is computed from them here.

use std::time::Duration;

/// The time without a heartbeat after which a linked site is silent.
pub const SILENCE: Duration = Duration::from_secs(30);
/// The time without a heartbeat after which that of a linked site is overdue.
pub const OVERDUE: Duration = Duration::from_secs(15);
/// The number of probe periods after which a written status expires, unless it is renewed.
const FRESH_PERIODS: u32 = 3;

/// `sources.kubernetes.health`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealthOptions {
    /// Who maintains the status of KubeFedClusters.
    pub mode: HealthMode,
    /// Longest time between the starts of two probes of a member's API server.
    pub period: Duration,
    /// Time limit of a probe.
    pub timeout: Duration,
    /// Consecutive failed probes until a member is not Ready; 0 counts as 1.
    pub failure_threshold: u32,
    /// Consecutive successful probes until it is Ready again; 0 counts as 1.
    pub success_threshold: u32,
    /// Seconds for which an unready member keeps its targets.
    pub grace_seconds: i64,
}

/// Who maintains the status of KubeFedClusters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthMode {
    /// mcdns maintains it, unless another program such as KubeFed has written it within three periods.
    Auto,
    /// mcdns maintains it.
    Own,
    /// Another program maintains it.
    Observe,
}

/// What tells this server that a member is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Witness {
    /// The probes of a server that also runs the member's check.
    Server,
    /// The probes of an agent or of another program, which know nothing of the check.
    OtherProber,
    /// The missing heartbeats of the member's site.
    LostSite,
}

/// What the check of a Ready member will say once the member is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckOutlook {
    /// There is no check that can be probed.
    Nothing,
    /// It fails already, so it causes no early probe.
    KeepsFailing,
    /// It turns to failing within this time.
    FailsWithin(Duration),
}

impl Default for HealthOptions {
    /// The period, the timeout and the thresholds are KubeFed's (`clusterHealthCheck` of its `KubeFedConfig`).
    fn default() -> Self {
        Self {
            mode: HealthMode::Auto,
            period: Duration::from_secs(10),
            timeout: Duration::from_secs(3),
            failure_threshold: 3,
            success_threshold: 1,
            grace_seconds: 60,
        }
    }
}

impl HealthOptions {
    /// Returns how long a written status stays valid.
    pub fn status_lifetime(&self) -> Duration {
        self.period.saturating_mul(FRESH_PERIODS)
    }

    /// Returns the longest time that routine probes take to make a lost member unready. Probes never overlap, or one
    /// stall would count as several failures.
    pub fn until_unready(&self) -> Duration {
        let spacing = self.period.max(self.timeout);
        spacing.saturating_mul(self.failure_threshold.max(1)).saturating_add(self.timeout)
    }

    /// Returns the time within which the probes of all members notice the same event.
    pub fn round(&self) -> Duration {
        self.period.saturating_add(self.timeout)
    }

    /// Returns the longest time from the loss of a Ready member until it leaves the answers.
    pub fn worst_case(&self, witness: Witness, check: CheckOutlook) -> Duration {
        let until_unready = match witness {
            Witness::Server | Witness::OtherProber => self.until_unready(),
            // A site that survives may probe the member too.
            Witness::LostSite => self.until_unready().max(SILENCE),
        };
        let grace = Duration::from_secs(self.grace_seconds.try_into().unwrap_or(0));
        match (check, witness) {
            (CheckOutlook::Nothing, _) => until_unready.saturating_add(grace),
            (CheckOutlook::KeepsFailing, _) => until_unready,
            (CheckOutlook::FailsWithin(time), Witness::Server) => {
                time.max(until_unready.min(time.saturating_add(self.timeout)))
            }
            (CheckOutlook::FailsWithin(time), Witness::OtherProber) => time.max(until_unready),
            (CheckOutlook::FailsWithin(time), Witness::LostSite) => time.max(OVERDUE),
        }
    }
}
