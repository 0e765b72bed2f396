//! The write gate, which delays writes until this replica's initial sync of the host and member clusters is done.
//!
//! ```text
//!   Shut ──► host listed: Listed ─┬─► every member read, or known from before ──► Open
//!                                 └─► the timeout expires ────────────────────────┘
//!
//!   Shut:   nothing is written
//!   Listed: the statuses of KubeFedClusters and Domains are written
//!   Open:   also record statuses and DNSEndpoints; once all kinds are listed, also zones at providers
//! ```
//!
//! The gate opens only once the [first health checks](mcdns_runtime::State::awaits_probes) have ended. It returns to
//! Listed only while a replica [awaits a restore](mcdns_engine::GuardReader::awaits_restore).
//!
//! Until the gate opens, this replica leaves the leader lease to replicas that may have read more. If the host denies
//! access to a kind, the replica stays at Listed, so that a leader can still report that in an Event and renew the
//! members' tokens.
//!
//! Queries are answered from stale data if necessary, but writes must not replace newer data in the host. So data from
//! the state directory is never written while the host is unreadable. An unreachable member is known from the state
//! directory or from record statuses, which may be older than another replica's data, so the gate waits for it. The
//! wait is limited, because a permanently dead member would otherwise block all writes after each start.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use mcdns_model::ClusterName;
use tokio::sync::watch;

use super::Progress;
use crate::Stage;

/// The maximum wait for members after the host is listed: the default lease duration.
const MAX_MEMBER_WAIT: Duration = Duration::from_secs(15);

/// Tracks the initial sync, and decides from it what may be written to the host and to providers.
pub(super) struct WriteGate {
    /// How long to wait for members once the host has been listed.
    timeout: Duration,
    /// When the host was listed.
    listed: Option<Instant>,
    unread: BTreeSet<ClusterName>,
    /// Every kind of the host has been listed.
    all_kinds_listed: bool,
    awaits_restore: bool,
    awaits_probes: bool,
    stage: watch::Sender<Stage>,
}

impl WriteGate {
    /// Creates a closed gate. The wait for members is at most `grace`, the time after which an unreachable member's
    /// targets are withdrawn anyway.
    pub(super) fn new(grace: Duration) -> Self {
        let stage = watch::channel(Stage::Shut).0;
        Self {
            timeout: grace.min(MAX_MEMBER_WAIT),
            listed: None,
            unread: BTreeSet::new(),
            all_kinds_listed: false,
            awaits_restore: false,
            awaits_probes: false,
            stage,
        }
    }

    /// Records the progress of the initial sync.
    pub(super) fn update(&mut self, progress: Progress, now: Instant) {
        self.unread = progress.unread;
        self.all_kinds_listed |= progress.whole;
        if progress.host && self.listed.is_none() {
            self.listed = Some(now);
            self.stage.send_replace(Stage::Listed);
        }
    }

    /// Records whether the first health checks are still running. An open gate stays open.
    pub(super) fn await_probes(&mut self, awaits: bool) {
        self.awaits_probes = awaits;
    }

    /// Records whether names are missing because the host is being restored from a backup.
    pub(super) fn await_restore(&mut self, awaits: bool) {
        self.awaits_restore = awaits;
        if awaits && self.is_open() {
            self.stage.send_replace(Stage::Listed);
        }
    }

    /// Records that the host cannot be listed until an operator adds a CRD or a permission.
    pub(super) fn refused(&self) {
        if self.blocks_all_writes() {
            self.stage.send_replace(Stage::Listed);
        }
    }

    /// Whether the host's objects come from the host itself, and not from a state directory.
    pub(super) fn has_listed(&self) -> bool {
        self.listed.is_some()
    }

    /// True while nothing at all may be written.
    pub(super) fn blocks_all_writes(&self) -> bool {
        *self.stage.borrow() == Stage::Shut
    }

    /// Opens the gate if it is time to; true if it did.
    pub(super) fn try_open(&mut self, now: Instant) -> bool {
        if self.until_next(now).is_none_or(|wait| !wait.is_zero()) {
            return false;
        }
        if !self.unread.is_empty() {
            let members = self.unread.iter().map(|name| &**name).collect::<Vec<_>>().join(", ");
            tracing::warn!(
                members,
                "timed out reading member clusters; using their targets from existing record statuses"
            );
        }
        self.stage.send_replace(Stage::Open);
        true
    }

    /// True once enough has been read.
    pub(super) fn is_open(&self) -> bool {
        *self.stage.borrow() == Stage::Open
    }

    /// Whether entire zones may be published. This needs all names, because publishers delete missing names.
    pub(super) fn is_open_for_zones(&self) -> bool {
        self.is_open() && self.all_kinds_listed
    }

    /// Subscribes to the gate's state.
    pub(super) fn stage(&self) -> watch::Receiver<Stage> {
        self.stage.subscribe()
    }

    /// The longest time until the gate opens; `None` if it is open, or waits for anything other than members.
    pub(super) fn until_next(&self, now: Instant) -> Option<Duration> {
        let listed = self.listed.filter(|_| !self.is_open() && !self.awaits_restore && !self.awaits_probes)?;
        let timeout = if self.unread.is_empty() { Duration::ZERO } else { self.timeout };
        Some((listed + timeout).saturating_duration_since(now))
    }
}

#[cfg(test)]
mod tests {
    use mcdns_crds::StandingKind;

    use super::*;

    const GRACE: Duration = Duration::from_mins(1);

    fn progress(host: bool, unread: &[&str]) -> Progress {
        let unread = unread.iter().map(|name| ClusterName::from(*name)).collect();
        Progress { host, whole: host, complete: StandingKind::ALL.to_vec(), unread }
    }

    #[test]
    fn the_gate_stays_closed_until_the_host_is_listed() {
        let (mut gate, start) = (WriteGate::new(GRACE), Instant::now());
        gate.update(progress(false, &[]), start);
        let later = start + MAX_MEMBER_WAIT * 100;
        assert_eq!((gate.try_open(later), gate.until_next(later), *gate.stage().borrow()), (false, None, Stage::Shut));
        gate.update(progress(true, &[]), later);
        assert!(gate.try_open(later) && gate.is_open());
    }

    #[test]
    fn zones_wait_for_all_kinds_but_records_do_not() {
        let (mut gate, start) = (WriteGate::new(GRACE), Instant::now());
        gate.update(Progress { whole: false, ..progress(true, &[]) }, start);
        assert!(gate.try_open(start) && !gate.is_open_for_zones());
        gate.update(progress(true, &[]), start);
        assert!(gate.is_open_for_zones());
    }

    #[test]
    fn the_gate_waits_for_members_until_the_timeout() {
        let start = Instant::now();
        let mut read = WriteGate::new(GRACE);
        read.update(progress(true, &["us"]), start);
        assert_eq!((read.try_open(start), read.until_next(start)), (false, Some(MAX_MEMBER_WAIT)));
        read.update(progress(true, &[]), start + MAX_MEMBER_WAIT / 2);
        assert!(read.try_open(start + MAX_MEMBER_WAIT / 2));
        let mut unreachable = WriteGate::new(GRACE);
        unreachable.update(progress(true, &["us"]), start);
        unreachable.update(progress(true, &["us"]), start + MAX_MEMBER_WAIT / 2);
        assert!(!unreachable.try_open(start + MAX_MEMBER_WAIT / 2));
        assert_eq!(*unreachable.stage().borrow(), Stage::Listed);
        assert!(unreachable.try_open(start + MAX_MEMBER_WAIT));
        // A member that joins later does not close the gate.
        unreachable.update(progress(true, &["new"]), start + MAX_MEMBER_WAIT);
        assert!(unreachable.is_open() && !unreachable.try_open(start + MAX_MEMBER_WAIT), "it opens once");
    }
}
