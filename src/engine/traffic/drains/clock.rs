//! The status of a drain has its *schedule*: the wall-clock times at which traffic starts and stops moving, and at
//! which cached answers expire. This file keeps a jump of the clock (a *step*) from making the drain faster or slower.
//!
//! When the clock of a server steps, the server shifts its copy of the schedule by the same amount. If that server is
//! the leader, it writes the shifted copy; the other servers recognise the shift and keep their own times. `start`
//! never shifts: it identifies the schedule, and decides the order of drains.

use mcdns_model::{
    Timestamp,
    traffic::{DrainPhase, DrainStatus},
};

/// Clocks may differ by this many milliseconds before a schedule is shifted for it.
const TOLERANCE_MILLIS: i64 = 1000;

pub(super) fn shift(status: &mut DrainStatus, millis: i64) {
    let DrainStatus { move_start, move_end, ttl_expiry, answer_expiry, .. } = status;
    for time in [move_start, move_end].into_iter().chain(ttl_expiry).chain(answer_expiry) {
        time.0 = time.0.saturating_add(millis);
    }
}

/// Converts a stored status to this server's clock. `previous` has the last stored status and its conversion.
pub(super) fn localize(
    stored: &DrainStatus,
    previous: Option<(&DrainStatus, &DrainStatus)>,
    now: Option<Timestamp>,
) -> DrainStatus {
    let millis = match previous.filter(|(old, _)| old.start == stored.start) {
        Some((old, local)) => {
            millis_between(old.move_start, local.move_start).saturating_sub(shift_by_writer(old, stored))
        }
        // If this clock is behind the stored progress, shift the schedule so that traffic does not move back.
        None => reached(stored)
            .zip(now)
            .map(|(at, now)| millis_between(at, now))
            .filter(|by| *by < -TOLERANCE_MILLIS)
            .unwrap_or(0),
    };
    let mut status = stored.clone();
    shift(&mut status, millis);
    status
}

/// Whether a drain's first schedule, which arrives at `now`, was written before the clock stepped by `millis`. That is
/// assumed if the apparent age of the schedule is closer to `millis` than to 0.
///
/// After a step back, a `start` right after the start of the `latest` drain proves nothing, because the leader chooses
/// such a time to keep the drains in order.
pub(super) fn predates_step(start: Timestamp, latest: Option<Timestamp>, millis: i64, now: Timestamp) -> bool {
    let age = millis_between(start, now);
    age.abs_diff(millis) < age.unsigned_abs()
        && (millis > 0 || latest.is_none_or(|latest| millis_between(latest, start) > 1))
}

/// Returns the milliseconds by which the writer has shifted the schedule. It prefers `ttl_expiry`, because the end of a
/// pause also changes `move_start`.
fn shift_by_writer(old: &DrainStatus, new: &DrainStatus) -> i64 {
    let has_resumed = old.phase == DrainPhase::Paused && new.phase != DrainPhase::Paused;
    let is_comparable = old.observed_generation == new.observed_generation && old.phase != DrainPhase::Drained;
    match old.ttl_expiry.zip(new.ttl_expiry).filter(|_| is_comparable && old.move_start != new.move_start) {
        Some((old, new)) => millis_between(old, new),
        None if has_resumed || new.percent < old.percent && new.phase == DrainPhase::Moving => 0,
        None => millis_between(old.move_start, new.move_start),
    }
}

/// Returns the time in the schedule that corresponds to the stored progress of a running drain.
fn reached(status: &DrainStatus) -> Option<Timestamp> {
    let left =
        millis_between(status.move_start, status.move_end) / 100 * i64::from(100_u8.saturating_sub(status.percent));
    let is_running = matches!(status.phase, DrainPhase::Moving | DrainPhase::Waiting);
    is_running.then_some(Timestamp(status.move_end.0.saturating_sub(left)))
}

fn millis_between(from: Timestamp, to: Timestamp) -> i64 {
    to.0.saturating_sub(from.0)
}
