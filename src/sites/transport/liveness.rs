//! Decides from a site's heartbeats whether it is running, has no leader, or is silent.
//!
//! Every replica renews its site's heartbeat Lease at each linked server. The leader also confirms there that the
//! site's *report*, the data that it shares with those servers, is current. A site is *silent* without renewals, and
//! *leaderless* without confirmations.
//!
//! Timeouts use the monotonic clock. After a start or a reconnect, a renewal may already be old when it arrives, so its
//! age comes from the API server's timestamp. However, it never counts as older than the arrival of the previous
//! renewal. A wrong clock therefore cannot make a running site look silent.

use std::time::Duration;

use mcdns_model::{
    Timestamp,
    collections::SortedMap,
    member::{OVERDUE, SILENCE},
    site::{Contact, SiteName},
};

use super::Heartbeat;

/// Renewals that arrive closer together than this may be the backlog of a watch, so their arrival time does not show
/// when they were written.
const BACKLOG_MILLIS: i64 = 1000;
/// How long a new replica waits for a renewal from a site whose status is Ready. It exceeds one heartbeat period.
const FIRST_RENEWAL_WAIT_MILLIS: i64 = 12_000;

/// One instant on the wall clock and on the monotonic clock, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clocks {
    wall: i64,
    monotonic: i64,
}

/// The heartbeats of one site. Times are monotonic milliseconds, and negative if they precede the start of the process.
#[derive(Debug, Default)]
pub(super) struct Liveness {
    /// The last renewal and the last confirmation of the report at each server.
    timestamps: SortedMap<SiteName, [LeaseTimestamp; 2]>,
    /// The confirmation at each server whose report this replica has not accepted yet: its sequence number and time.
    pending_confirmations: SortedMap<SiteName, (u64, i64)>,
    /// The time of the newest renewal at any server.
    renewed: Option<i64>,
    /// The time of the newest confirmation of an accepted report.
    reported: Option<i64>,
    /// The first call of [`Liveness::update`]. Timeouts start here until a renewal or confirmation is known.
    first_update: Option<i64>,
    /// The Site object has the status Ready, so an old timestamp in the Lease does not prove an outage.
    pub(super) has_ready_status: bool,
    contact: Option<Contact>,
    /// Since when the next renewal has been overdue, on the wall clock.
    pub(super) overdue_since: Option<Timestamp>,
}

/// The last value of a timestamp in a Lease, and the monotonic time at which it arrived.
#[derive(Debug, Default)]
struct LeaseTimestamp(Option<(Timestamp, i64)>);

impl Clocks {
    pub(super) fn new(now: Timestamp, elapsed: Duration) -> Self {
        Self { wall: now.0, monotonic: millis(elapsed) }
    }
}

impl LeaseTimestamp {
    /// Records a value that appears to be `age` old, and estimates when it was written. Returns `None` if it is
    /// unchanged.
    fn observe(&mut self, value: Timestamp, age: i64, now: i64) -> Option<i64> {
        if self.0.is_some_and(|(known, _)| known == value) {
            return None;
        }
        let earliest = self.0.replace((value, now)).map(|(_, at)| at).filter(|at| now - at >= BACKLOG_MILLIS);
        Some(now.saturating_sub(age)).max(earliest)
    }
}

impl Liveness {
    pub(super) fn observe(&mut self, server: &SiteName, heartbeat: Heartbeat, now: Clocks) {
        let Heartbeat { renewed, reported, stored, .. } = heartbeat;
        let [renewal, confirmation] = self.timestamps.entry(server.clone()).or_default();
        let age = now.wall.saturating_sub(stored.unwrap_or(renewed).0).max(0);
        self.renewed = self.renewed.max(renewal.observe(renewed, age, now.monotonic));
        let Some((sequence, time)) = reported else { return };
        let age = age.saturating_add(renewed.0.saturating_sub(time.0).max(0));
        self.pending_confirmations
            .extend(confirmation.observe(time, age, now.monotonic).map(|at| (server.clone(), (sequence, at))));
    }

    /// Restarts the timeouts of a site that was running when this replica lost its watches.
    pub(super) fn restart_timeouts(&mut self, now: Clocks) {
        if self.contact == Some(Contact::Heard) {
            self.renewed = Some(now.monotonic);
            self.reported = Some(now.monotonic);
        }
    }

    /// Returns the site's state if it has changed. `accepted` is the sequence number of the report in use.
    pub(super) fn update(&mut self, accepted: Option<u64>, now: Clocks) -> Option<Contact> {
        let confirmed = self.pending_confirmations.remove_if(|_, (sequence, _)| Some(*sequence) <= accepted);
        self.reported = self.reported.max(confirmed.map(|(_, (_, at))| at).max());
        let first = *self.first_update.get_or_insert(now.monotonic);
        let overdue = |at: Option<i64>| now.monotonic.saturating_sub(at.unwrap_or(first)) - millis(SILENCE);
        let silent_for = overdue(self.renewed);
        let leaderless_for = overdue(self.reported);
        let since = match self.contact {
            Some(Contact::Silent(since) | Contact::Leaderless(since)) => since,
            _ => Timestamp(now.wall.saturating_sub(silent_for.max(leaderless_for))),
        };
        let was_lost = self.contact.is_some_and(|contact| contact != Contact::Heard);
        let contact = if silent_for >= 0 {
            Contact::Silent(since)
        } else if leaderless_for >= 0 || was_lost && self.reported.is_none() {
            Contact::Leaderless(since)
        } else {
            self.reported.map(|_| Contact::Heard)?
        };
        if contact != Contact::Heard && self.is_in_initial_wait(now.monotonic) {
            return None;
        }
        (self.contact.replace(contact) != Some(contact)).then_some(contact)
    }

    /// Updates `overdue_since`, and returns whether it has changed. The time counts from the arrival of the last
    /// renewal, because [`OVERDUE`] is too short to allow for a wrong clock.
    pub(super) fn update_overdue(&mut self, now: Clocks) -> bool {
        let renewals = self.timestamps.values().filter_map(|[renewal, _]| renewal.0);
        let arrived = renewals.map(|(_, arrived)| arrived).max();
        let is_overdue = arrived.is_some_and(|at| now.monotonic - at >= millis(OVERDUE));
        if is_overdue == self.overdue_since.is_some() {
            return false;
        }
        self.overdue_since = is_overdue.then_some(Timestamp(now.wall));
        true
    }

    pub(super) fn is_silent(&self) -> bool {
        matches!(self.contact, Some(Contact::Silent(_)))
    }

    /// Whether the site's state stays undecided until the next renewal arrives or fails to arrive.
    pub(super) fn awaits_renewal(&self, elapsed: Duration) -> bool {
        self.contact.is_none() && self.renewed.is_some() && self.is_in_initial_wait(millis(elapsed))
    }

    fn is_in_initial_wait(&self, now: i64) -> bool {
        self.has_ready_status && self.first_update.is_some_and(|first| now - first < FIRST_RENEWAL_WAIT_MILLIS)
    }
}

fn millis(time: Duration) -> i64 {
    time.as_millis().try_into().unwrap_or(i64::MAX)
}
