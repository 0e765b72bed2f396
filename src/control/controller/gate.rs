//! Decides when enough has been read to write.
//!
//! ```text
//!   Shut ──► host listed: Listed ─┬─► every member read, or known from before ──► Open
//!                                 └─► they had time enough ───────────────────────┘
//!
//!   Listed: status of KubeFedClusters and Domains
//!   Open:   records, DNSEndpoints; published serials and other systems, if every name is known
//! ```
//!
//! It opens only once the [first health checks](mcdns_runtime::State::awaits_probes) have ended. It goes back to
//! Listed only while a replica [awaits a restore](mcdns_engine::Engine::awaits_restore).
//!
//! Until then, the lease is left to replicas that may be further along. A replica to which the host refuses a kind counts
//! as Listed, and gets no further: somebody has to say so in an Event, and to renew the tokens of members.
//!
//! Answers come from what is known, however old: that is better than none. What is written is read by others, so it
//! must not be older than what is there already: no contents of a state directory while the host cannot be read. A
//! member that cannot be read is known from a state directory, or else from the statuses of records; that may be older
//! than what another replica knows, so each gets a little time. No member gets more, since one that is down for good
//! would keep back everything else after each start.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use mcdns_model::ClusterName;
use tokio::sync::watch;

use super::Progress;
use crate::Stage;

/// How long members may take once the host has been listed: as long as a lease lasts.
const LONGEST: Duration = Duration::from_secs(15);

/// Holds back writes to the host and to other systems.
pub(super) struct Gate {
    /// How long to wait for members once the host has been listed.
    timeout: Duration,
    /// When the host was listed.
    listed: Option<Instant>,
    unread: BTreeSet<ClusterName>,
    /// Every kind of the host has been listed.
    whole: bool,
    awaits_restore: bool,
    awaits_probes: bool,
    stage: watch::Sender<Stage>,
}

impl Gate {
    /// A gate that is shut. After `grace`, any replica would withdraw the targets of a member that cannot be reached.
    pub(super) fn new(grace: Duration) -> Self {
        let stage = watch::channel(Stage::Shut).0;
        Self {
            timeout: grace.min(LONGEST),
            listed: None,
            unread: BTreeSet::new(),
            whole: false,
            awaits_restore: false,
            awaits_probes: false,
            stage,
        }
    }

    /// Notes how much has been read.
    pub(super) fn update(&mut self, progress: Progress, now: Instant) {
        self.unread = progress.unread;
        self.whole |= progress.whole;
        if progress.host && self.listed.is_none() {
            self.listed = Some(now);
            self.stage.send_replace(Stage::Listed);
        }
    }

    /// Notes whether verdicts may be from before the start. An open gate stays open.
    pub(super) fn await_probes(&mut self, awaits: bool) {
        self.awaits_probes = awaits;
    }

    /// Notes whether names are missing because the host is being restored.
    pub(super) fn await_restore(&mut self, awaits: bool) {
        self.awaits_restore = awaits;
        if awaits && self.is_open() {
            self.stage.send_replace(Stage::Listed);
        }
    }

    /// Notes that the host cannot be listed until a person adds a CRD or a permission.
    pub(super) fn refused(&self) {
        if self.is_shut() {
            self.stage.send_replace(Stage::Listed);
        }
    }

    /// True once what is known of the host comes from the host, and not from a state directory.
    pub(super) fn has_listed(&self) -> bool {
        self.listed.is_some()
    }

    /// True while nothing at all may be written.
    pub(super) fn is_shut(&self) -> bool {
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

    /// True once whole zones may be published, from which a missing name is taken for a deleted one.
    pub(super) fn is_open_for_zones(&self) -> bool {
        self.is_open() && self.whole
    }

    /// The stage, to be watched.
    pub(super) fn stage(&self) -> watch::Receiver<Stage> {
        self.stage.subscribe()
    }

    /// How long until it opens at the latest; none once it is open, or while the host has not been listed.
    pub(super) fn until_next(&self, now: Instant) -> Option<Duration> {
        let listed = self.listed.filter(|_| !self.is_open() && !self.awaits_restore && !self.awaits_probes)?;
        let timeout = if self.unread.is_empty() { Duration::ZERO } else { self.timeout };
        Some((listed + timeout).saturating_duration_since(now))
    }
}

#[cfg(test)]
mod tests {
    use mcdns_api::StandingKind;

    use super::*;

    const GRACE: Duration = Duration::from_mins(1);

    fn progress(host: bool, unread: &[&str]) -> Progress {
        let unread = unread.iter().map(|name| ClusterName::from(*name)).collect();
        Progress { host, whole: host, complete: StandingKind::ALL.to_vec(), unread }
    }

    #[test]
    fn a_host_that_was_not_listed_is_waited_for_whatever_is_known() {
        let (mut gate, start) = (Gate::new(GRACE), Instant::now());
        gate.update(progress(false, &[]), start);
        let later = start + LONGEST * 100;
        assert_eq!((gate.try_open(later), gate.until_next(later), *gate.stage().borrow()), (false, None, Stage::Shut));
        gate.update(progress(true, &[]), later);
        assert!(gate.try_open(later) && gate.is_open());
    }

    #[test]
    fn whole_zones_wait_for_every_name_and_single_records_do_not() {
        let (mut gate, start) = (Gate::new(GRACE), Instant::now());
        gate.update(Progress { whole: false, ..progress(true, &[]) }, start);
        assert!(gate.try_open(start) && !gate.is_open_for_zones());
        gate.update(progress(true, &[]), start);
        assert!(gate.is_open_for_zones());
    }

    #[test]
    fn a_member_is_waited_for_until_it_was_read_or_had_time_enough() {
        let start = Instant::now();
        let mut read = Gate::new(GRACE);
        read.update(progress(true, &["us"]), start);
        assert_eq!((read.try_open(start), read.until_next(start)), (false, Some(LONGEST)));
        read.update(progress(true, &[]), start + LONGEST / 2);
        assert!(read.try_open(start + LONGEST / 2));
        let mut silent = Gate::new(GRACE);
        silent.update(progress(true, &["us"]), start);
        silent.update(progress(true, &["us"]), start + LONGEST / 2);
        assert!(!silent.try_open(start + LONGEST / 2));
        assert_eq!(*silent.stage().borrow(), Stage::Listed);
        assert!(silent.try_open(start + LONGEST));
        // What joins later is no reason to stop.
        silent.update(progress(true, &["new"]), start + LONGEST);
        assert!(silent.is_open() && !silent.try_open(start + LONGEST), "it opens once");
    }
}
