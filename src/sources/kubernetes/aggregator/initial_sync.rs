//! At start-up, each Kubernetes watch first lists all its objects. This module decides how long the first batch of
//! changes for the engine waits for these initial lists, and reports which lists are complete.
//!
//! A replica without a state directory does not know the discovered names until it has listed their objects, so it
//! waits for those lists in all clusters. It does not wait for a kind that is missing or forbidden, for an unresponsive
//! cluster, or for a cluster whose content the leader has saved in the host's SiteReport objects.

use std::{sync::Arc, time::Duration};

use mcdns_crds::StandingKind;
use mcdns_model::{ClusterName, Scope, collections::CollectBTree as _};
use tokio::time::Instant;

use super::{Host, Members};
use crate::kubernetes::{Progress, cluster::WatchState, member::Member};

/// How long the first batch waits for unresponsive members and for optional kinds of the host.
const FIRST_BATCH_TIMEOUT: Duration = Duration::from_secs(5);
/// Minimum time that the first batch waits for members after the host has been listed.
const MEMBER_GRACE: Duration = Duration::from_secs(2);
/// How long an initial list of discovery may take to start, apart from the wait for a turn. A started list is awaited
/// until it completes or fails.
const LIST_START_TIMEOUT: Duration = Duration::from_secs(15);

/// The progress of start-up.
pub(super) struct InitialSync {
    started: Instant,
    /// Whether the state directory had objects.
    has_recovered: bool,
    /// True until every initial list of discovery has completed or been abandoned. Later members do not change this.
    is_discovering: bool,
    /// When the required kinds of the host had been listed.
    host_ready_at: Option<Instant>,
    has_sent: bool,
    /// The value of `host_ready_at` when the last batch was sent. With saved objects, the first batch may be sent
    /// before the host has been listed.
    host_ready_as_sent: Option<Instant>,
}

impl InitialSync {
    pub(super) fn new(has_recovered: bool, has_discovery: bool) -> Self {
        Self {
            started: Instant::now(),
            has_recovered,
            is_discovering: has_discovery,
            host_ready_at: None,
            has_sent: false,
            host_ready_as_sent: None,
        }
    }

    pub(super) fn has_recovered(&self) -> bool {
        self.has_recovered
    }

    /// Whether the first batch has been sent.
    pub(super) fn has_sent(&self) -> bool {
        self.has_sent
    }

    /// Whether the required kinds of the host have been listed.
    pub(super) fn has_host(&self) -> bool {
        self.host_ready_at.is_some()
    }

    /// Records when the required kinds of the host are known.
    pub(super) fn check_host(&mut self, host: &Host) {
        if self.host_ready_at.is_none() && host.cluster.can_answer() {
            self.host_ready_at = Some(Instant::now());
        }
    }

    /// Waits for the host again if a further kind has become required.
    pub(super) fn recheck_host(&mut self, host: &Host) {
        if !host.cluster.can_answer() {
            self.host_ready_at = None;
        }
    }

    pub(super) fn note_batch(&mut self) {
        self.has_sent = true;
        self.host_ready_as_sent = self.host_ready_at;
    }

    /// Whether the next batch waits for initial lists. If the host is listed only after the first batch, its members
    /// start only then, and their saved objects may be old. The next batch therefore waits too.
    pub(super) fn is_waiting(&self) -> bool {
        !self.has_sent || self.host_ready_as_sent != self.host_ready_at
    }

    /// Whether the waiting batch may be sent.
    pub(super) fn may_end_wait(&self, host: &Host, members: &Members) -> bool {
        let has_waited = self.started.elapsed() >= FIRST_BATCH_TIMEOUT;
        // Until the host is listed, a batch is sent only if there are saved objects. Otherwise, unread names would get
        // NXDOMAIN.
        let Some(since) = self.host_ready_at else { return has_waited && self.has_recovered };
        if self.is_discovering && !self.has_recovered {
            return false;
        }
        let mut unsettled = members.iter().filter(|(_, member)| !member.is_settled()).peekable();
        if host.is_settled() && unsettled.peek().is_none() {
            return true;
        }
        let is_covered = host.is_settled() && unsettled.all(|(name, _)| is_reported(host, name));
        (has_waited || is_covered) && since.elapsed() >= MEMBER_GRACE
    }

    /// Ends the wait for the lists of discovery once none is awaited. Returns whether it has just ended.
    pub(super) fn update_discovery(&mut self, host: &Host, members: &Members) -> bool {
        let Some(since) = self.host_ready_at else { return false };
        if !self.is_discovering {
            return false;
        }
        // The host has responded by now, so an earlier connection failure does not end the wait for its lists. A 403
        // does.
        let awaits_host = !host.is_reported(&Scope::Host)
            && host.cluster.unread_discovery().any(|watched| is_awaited(watched, since.elapsed(), &["Forbidden"]));
        let awaits_member = members.iter().any(|(name, member)| !is_reported(host, name) && awaits_lists(member));
        // In `mcdns try`, logging in to a kubeconfig context may wait for the user. That wait has no time limit as long
        // as no member has been read.
        let awaits_login = members.iter().any(|(_, member)| member.is_logging_in)
            && !members.iter().any(|(_, member)| member.observed);
        self.is_discovering = awaits_host || awaits_member || awaits_login;
        !self.is_discovering
    }

    /// Returns which lists are complete.
    pub(super) fn progress(&self, host: &Host, members: &Members) -> Progress {
        let watches = || host.cluster.watches.iter();
        let is_unlisted = |kind: &StandingKind| {
            // One watch covers both the annotations and the status of a Domain.
            let kind = if *kind == StandingKind::DomainStatus { StandingKind::DomainAnnotations } else { *kind };
            let mut watches = watches().filter(|watched| watched.standing == Some(kind)).peekable();
            // The DNSEndpoints of external-dns's API group are watched only if configured. Without a watch they count
            // as unlisted, because mcdns may have written some under earlier settings.
            kind == StandingKind::ExternalDnsEndpoint && watches.peek().is_none()
                || watches.any(|watched| !watched.is_known())
        };
        // A member with unusable connection settings needs an operator, so it does not count as unread. It does count
        // if discovery is on, because discovered names cannot be reconstructed from record statuses.
        let unread = members
            .iter()
            .filter(|(_, member)| (!member.is_read() && member.client_error().is_none()) || member.has_unread_names());
        Progress {
            host: watches().all(|watched| watched.is_known() || !watched.affects_all_records()),
            names: !self.is_discovering && watches().all(|watched| watched.is_known() || !watched.defines_names()),
            whole: !self.is_discovering && watches().all(WatchState::is_known),
            stands: StandingKind::ALL.into_iter().filter(|kind| !is_unlisted(kind)).collect(),
            unread: unread.map(|(name, _)| Arc::clone(name)).collect_btree(),
        }
    }
}

fn is_reported(host: &Host, member: &ClusterName) -> bool {
    host.is_reported(&Scope::Member(Arc::clone(member)))
}

/// Whether to keep waiting for the lists of discovery in a member.
fn awaits_lists(member: &Member) -> bool {
    if member.known_before || member.client_error().is_some() {
        return false;
    }
    let definite = ["Forbidden", "Unauthorized", "CertificateRejected", "NotReachable"];
    // A starting API server can deny that it has a kind, but a user who waits at a terminal gets the first response.
    let is_context = member.settings().context.is_some();
    let mut unread =
        member.cluster.unread_discovery().filter(|watched| !(is_context && watched.stats.report().missing));
    unread.any(|watched| is_awaited(watched, member.time_to_respond(), &definite))
}

/// Whether to keep waiting for the initial list of a watch. A failure with a `definite` reason ends the wait.
fn is_awaited(watched: &WatchState, waited: Duration, definite: &[&str]) -> bool {
    let report = watched.stats.report();
    let is_listing = report.heard.is_some() && report.errors == 0 && !report.missing;
    (is_listing || waited < LIST_START_TIMEOUT) && !report.error.is_some_and(|error| definite.contains(&error.reason))
}
