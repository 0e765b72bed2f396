//! Decides from a site's Leases whether it is heard, leaderless or silent.
//!
//! Time runs on the monotonic clock. A renewal may already be old when it is first seen, after a start or a reconnect, so
//! it is dated by the time at which its API server stored it. But it is never older than the sighting of the previous
//! renewal, so no wrong clock can silence a site that goes on renewing.

use std::{collections::BTreeMap, time::Duration};

use mcdns_model::{
    Timestamp,
    site::{Contact, SiteName},
};

use super::{Heartbeat, SILENCE};

/// Renewals that arrive within this many milliseconds may be the backlog of a watch, and say nothing about each other.
const BACKLOG: i64 = 1000;
/// The milliseconds in which a running site renews its Lease at least once after such a backlog.
const PROBATION: i64 = 12_000;

/// Both clocks, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Moment {
    wall: i64,
    monotonic: i64,
}

/// What is known of one site's heartbeats. All times are monotonic, and negative before the start.
#[derive(Debug, Default)]
pub(super) struct Liveness {
    /// The last renewal and the last confirmation of the report at each server.
    sightings: BTreeMap<SiteName, [Sighting; 2]>,
    /// For each server, a confirmed sequence number that has not been accepted yet, and its time.
    awaited: BTreeMap<SiteName, (u64, i64)>,
    renewed: Option<i64>,
    reported: Option<i64>,
    /// Stands in for either of them until it is known.
    first_update: Option<i64>,
    /// The site was last known to report, so the age of its Lease alone proves nothing.
    pub(super) is_vouched_for: bool,
    contact: Option<Contact>,
}

/// A time in a Lease, and when it was first seen.
#[derive(Debug, Default)]
struct Sighting(Option<(Timestamp, i64)>);

impl Moment {
    pub(super) fn new(now: Timestamp, elapsed: Duration) -> Self {
        Self { wall: now.0, monotonic: millis(elapsed) }
    }
}

impl Sighting {
    /// Returns when a value of this apparent age was written, unless it has been seen before.
    fn date(&mut self, value: Timestamp, age: i64, now: i64) -> Option<i64> {
        if self.0.is_some_and(|(known, _)| known == value) {
            return None;
        }
        let earliest = self.0.replace((value, now)).map(|(_, at)| at).filter(|at| now - at >= BACKLOG);
        Some(now.saturating_sub(age)).max(earliest)
    }
}

impl Liveness {
    pub(super) fn observe(&mut self, server: &SiteName, heartbeat: Heartbeat, now: Moment) {
        let Heartbeat { renewed, reported, stored, .. } = heartbeat;
        let [renewal, confirmation] = self.sightings.entry(server.clone()).or_default();
        let age = now.wall.saturating_sub(stored.unwrap_or(renewed).0).max(0);
        self.renewed = self.renewed.max(renewal.date(renewed, age, now.monotonic));
        let Some((sequence, time)) = reported else { return };
        let age = age.saturating_add(renewed.0.saturating_sub(time.0).max(0));
        self.awaited.extend(confirmation.date(time, age, now.monotonic).map(|at| (server.clone(), (sequence, at))));
    }

    /// Restarts the time limit of a site that was heard until this replica was cut off.
    pub(super) fn extend(&mut self, now: Moment) {
        if self.contact == Some(Contact::Heard) {
            (self.renewed, self.reported) = (Some(now.monotonic), Some(now.monotonic));
        }
    }

    /// Returns the contact if it has changed. `accepted` is the sequence number of the report in use.
    pub(super) fn update(&mut self, accepted: Option<u64>, now: Moment) -> Option<Contact> {
        let confirmed = self.awaited.extract_if(.., |_, (sequence, _)| Some(*sequence) <= accepted);
        self.reported = self.reported.max(confirmed.map(|(_, (_, at))| at).max());
        let first = *self.first_update.get_or_insert(now.monotonic);
        let overdue = |at: Option<i64>| now.monotonic.saturating_sub(at.unwrap_or(first)) - millis(SILENCE);
        let (silent_for, leaderless_for) = (overdue(self.renewed), overdue(self.reported));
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
        if contact != Contact::Heard && self.is_on_probation(now.monotonic) {
            return None;
        }
        (self.contact.replace(contact) != Some(contact)).then_some(contact)
    }

    pub(super) fn is_silent(&self) -> bool {
        matches!(self.contact, Some(Contact::Silent(_)))
    }

    /// Whether only the next renewal, or its absence, can tell the contact.
    pub(super) fn is_in_doubt(&self, elapsed: Duration) -> bool {
        self.contact.is_none() && self.renewed.is_some() && self.is_on_probation(millis(elapsed))
    }

    fn is_on_probation(&self, now: i64) -> bool {
        self.is_vouched_for && self.first_update.is_some_and(|first| now - first < PROBATION)
    }
}

fn millis(time: Duration) -> i64 {
    time.as_millis().try_into().unwrap_or(i64::MAX)
}
