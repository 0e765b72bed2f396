//! The state of all watches, for conditions, metrics and status output.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use mcdns_model::{
    ClusterName, Timestamp,
    check::Finding,
    member::{HealthMode, ProbeOutcome},
};

use super::{
    error::{ApiError, Server},
    resource::DISCOVERY_PREFIX,
};
use crate::objects::ResourceType;

/// The state of all watches at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The host cluster.
    pub host: ClusterReport,
    /// The members that the host names.
    pub members: BTreeMap<ClusterName, ClusterReport>,
    /// All current problems, sorted.
    pub findings: Vec<Finding>,
}

/// The watches of one cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterReport {
    /// One for each kind, in a fixed order.
    pub kinds: Vec<KindReport>,
    /// Whether the server streams lists; `None` until that was tried.
    pub streaming_lists: Option<bool>,
    /// The error in the KubeFedCluster or Secret of a member that has no client.
    pub misconfigured: Option<String>,
    /// Health of a member; `None` for the host, and if members are not contacted.
    pub health: Option<HealthReport>,
}

/// The watch of one kind in one cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KindReport {
    /// The Kubernetes kind; with its group if several groups have it. A watch of discovery has a name such as
    /// `discovery/http-route`.
    pub name: String,
    /// The path that is watched, of the newest version that the server has.
    pub path: String,
    /// True once everything was listed.
    pub synced: bool,
    /// True while the server does not have the kind in any version, or forbids reading policies or drains.
    pub missing: bool,
    /// Whether mcdns requires this kind.
    pub needed: bool,
    /// When the server last sent something for this watch: an event, a bookmark or a list.
    pub heard: Option<Timestamp>,
    /// Number of known objects.
    pub objects: u64,
    /// Number of complete lists.
    pub lists: u64,
    /// Number of watches that ended and were resumed where they had stopped.
    pub resumes: u64,
    /// Number of events, without bookmarks.
    pub events: u64,
    /// Number of failures to read.
    pub errors: u64,
    /// The last failure; `None` after a success.
    pub error: Option<WatchError>,
}

/// A failure to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchError {
    /// One word: `Unauthorized`, `Forbidden`, `NotFound`, `Gone`, `Refused`, `Busy`, `Status`, `CertificateRejected`,
    /// `NotReachable`, `Timeout`, `Cut` (a broken connection), `Garbage` (a malformed response) or `TooLarge`.
    pub reason: &'static str,
    /// The error message, with advice where possible.
    pub message: String,
    /// When it last happened.
    pub at: Timestamp,
    /// When the series of failures began.
    pub since: Timestamp,
}

/// Health of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HealthReport {
    /// Who writes the member's health status. Never `Auto`, which is resolved to `Own` or `Observe`.
    pub mode: HealthMode,
    /// The reason for that mode.
    pub why: String,
    /// The result of local probes, after thresholds; `None` until a probe has counted.
    pub outcome: Option<ProbeOutcome>,
    /// When it was last probed.
    pub probed: Option<Timestamp>,
    /// Whether the condition in the host takes precedence over local probes.
    pub written_counts: bool,
}

impl ClusterReport {
    /// Whether the cluster is misconfigured, or a watch is failing or not yet synced. Discovery watches are excluded,
    /// so that a failure of one source affects no other.
    pub fn is_lost(&self) -> bool {
        self.misconfigured.is_some() || self.kinds.iter().any(|kind| kind.is_stale() && !kind.is_discovery())
    }

    /// Moves the watches of these discovery resources to a report of their own.
    pub(crate) fn split_off(&mut self, rows: &[&ResourceType]) -> Self {
        let is_among = |name: &str| rows.iter().any(|row| name.strip_prefix(DISCOVERY_PREFIX) == Some(row.watch_name));
        Self { kinds: self.kinds.extract_if(.., |kind| is_among(&kind.name)).collect(), ..Self::default() }
    }

    /// Kinds that mcdns needs but the server does not have.
    pub fn missing(&self) -> impl Iterator<Item = &str> {
        self.kinds.iter().filter(|kind| kind.missing && kind.needed).map(|kind| kind.name.as_str())
    }

    /// Whether a required kind is missing, or any kind outside discovery is forbidden.
    pub fn is_refused(&self) -> bool {
        let mut errors = self.kinds.iter().filter(|kind| !kind.is_discovery()).filter_map(|kind| kind.error.as_ref());
        self.missing().next().is_some() || errors.any(|error| error.reason == "Forbidden")
    }

    /// Describes why the cluster's state is stale: the first problem, and the number of others. `None` if it is
    /// current.
    pub fn trouble(&self) -> Option<String> {
        if let Some(why) = &self.misconfigured {
            return Some(why.clone());
        }
        let stale: Vec<&KindReport> = self.kinds.iter().filter(|kind| kind.is_stale()).collect();
        let (first, others) = stale.split_first()?;
        let why = first.error.as_ref().map_or_else(|| "not listed yet".to_owned(), |error| error.message.clone());
        let more = if others.is_empty() { String::new() } else { format!(" (and {} more)", others.len()) };
        Some(format!("{}{more}: {why}", first.name))
    }
}

impl KindReport {
    fn is_stale(&self) -> bool {
        !self.missing && (self.error.is_some() || !self.synced)
    }

    fn is_discovery(&self) -> bool {
        self.name.starts_with(DISCOVERY_PREFIX)
    }
}

/// The counters and error state of one watch.
#[derive(Debug, Default)]
pub(super) struct WatchStats {
    report: Mutex<KindReport>,
    /// The server's message, if the kind counts as missing because reading it is forbidden.
    refusal: Mutex<Option<String>>,
    pub(super) server: Server,
}

impl WatchStats {
    pub(super) fn new(name: &str) -> Self {
        let stats = Self::default();
        name.clone_into(&mut stats.lock().name);
        stats
    }

    pub(super) fn with_server(self, server: Server) -> Self {
        Self { server, ..self }
    }

    fn lock(&self) -> MutexGuard<'_, KindReport> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn report(&self) -> KindReport {
        self.lock().clone()
    }

    /// True while the last attempt to read a kind that the server serves has failed.
    pub(super) fn is_failing(&self) -> bool {
        let report = self.lock();
        report.error.is_some() && !report.missing
    }

    /// True once everything was listed.
    pub(super) fn is_synced(&self) -> bool {
        self.lock().synced
    }

    pub(super) fn synced(&self, path: &str, at: Timestamp) {
        let mut report = self.lock();
        path.clone_into(&mut report.path);
        (report.synced, report.missing) = (true, false);
        report.heard = Some(at);
        report.lists += 1;
    }

    pub(super) fn record_activity(&self, events: u64, at: Timestamp) {
        let mut report = self.lock();
        report.events += events;
        report.heard = Some(at);
        report.error = None;
    }

    pub(super) fn objects(&self, objects: usize) {
        self.lock().objects = objects as u64;
    }

    pub(super) fn resumed(&self) {
        self.lock().resumes += 1;
    }

    pub(super) fn failed(&self, failure: &ApiError, message: String, at: Timestamp) {
        let mut report = self.lock();
        report.errors += 1;
        let is_not_found = *failure == ApiError::NotFound;
        // A kind can be missing for months. Those answers are no part of an outage that begins now.
        let series = report.error.as_ref().filter(|before| is_not_found || before.reason != "NotFound");
        let since = series.map_or(at, |before| before.since);
        report.missing &= is_not_found;
        report.error = Some(WatchError { reason: failure.reason(), message, at, since });
    }

    /// Records that the kind is not served, or is forbidden with this message. Returns whether it was not missing
    /// before.
    pub(super) fn missing(&self, refusal: Option<String>) -> bool {
        let mut report = self.lock();
        if refusal.is_some() {
            report.error = None;
        }
        *self.refusal.lock().unwrap_or_else(PoisonError::into_inner) = refusal;
        !std::mem::replace(&mut report.missing, true)
    }

    /// Returns the server's message while the kind counts as missing because reading it is forbidden.
    pub(super) fn refusal(&self) -> Option<String> {
        let report = self.lock();
        self.refusal.lock().unwrap_or_else(PoisonError::into_inner).clone().filter(|_| report.missing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_of_a_missing_kind_begins_with_its_first_other_failure() {
        let stats = WatchStats::new("kind");
        let failures =
            [(ApiError::NotFound, 1, 1), (ApiError::NotFound, 2, 1), (ApiError::Gone, 3, 3), (ApiError::Gone, 4, 3)];
        for (failure, at, since) in failures {
            stats.failed(&failure, String::new(), Timestamp(at));
            assert_eq!(stats.report().error.unwrap().since, Timestamp(since));
        }
    }
}
