//! Keeps the answers while all members of a workload leave or return together.
//!
//! Each member is probed on its own timer. If this server loses its network, it therefore sees the members fail one by
//! one, and later return one by one, and that order means nothing. So for a workload, a member keeps its previous phase
//! for one round of probes if the others may be about to follow:
//!
//! | The member has just | It keeps its previous phase while |
//! |---|---|
//! | left, and fails a check | another member is still Ready, but none is up |
//! | returned | another member that had left before is still out, and none has been up all along |
//!
//! If one member fails while another is up, nothing waits.

use super::ClusterPhase;
use crate::Timestamp;

/// A change of phase that other members may share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecentChange {
    /// The phase before the change. Several changes in one direction count as one.
    pub before: ClusterPhase,
    /// When every other member has been probed since.
    pub until: Timestamp,
}

/// One member of a workload.
#[derive(Debug, Clone, Copy)]
pub struct Sibling {
    /// Its phase.
    pub phase: ClusterPhase,
    /// Its last change, while that is recent.
    pub change: Option<RecentChange>,
    /// See [`Judgement::is_suspected`](super::Judgement::is_suspected).
    pub is_suspected: bool,
    /// Whether it has addresses and working backends for the workload.
    pub can_serve: bool,
    /// Whether any of those addresses passes the workload's own health check; `None` without a result.
    pub passes: Option<bool>,
}

impl RecentChange {
    /// Returns the recent change of a member whose phase goes `from` one `to` another, which may be the same. `running` is
    /// its earlier change, and `until` the end of a round of probes that starts `now`.
    pub(super) fn after(
        running: Option<Self>,
        (from, to): (ClusterPhase, ClusterPhase),
        now: Timestamp,
        until: Timestamp,
    ) -> Option<Self> {
        // The upper limit ends a change after the clock was set back.
        let running = running.filter(|change| now < change.until && change.until <= until);
        let direction = standing(to)?.cmp(&standing(from)?);
        if direction.is_eq() {
            return running;
        }
        let continued = running.filter(|change| standing(from).cmp(&standing(change.before)) == direction);
        Some(Self { before: continued.map_or(from, |change| change.before), until })
    }
}

impl Sibling {
    fn previous_phase(&self) -> ClusterPhase {
        self.change.map_or(self.phase, |change| change.before)
    }

    fn has_just_returned(&self) -> bool {
        self.change.is_some_and(|change| standing(change.before) < standing(self.phase))
    }

    /// Whether this member has just returned, and the other may be about to follow.
    fn awaits(&self, other: &Self) -> bool {
        self.has_just_returned() && other.is_out() && !other.has_left_after(self)
    }

    /// Whether this member was still Ready when the other last changed.
    fn has_left_after(&self, other: &Self) -> bool {
        let changes = self.change.zip(other.change);
        changes.is_some_and(|(own, other)| own.before == ClusterPhase::Ready && own.until > other.until)
    }

    fn is_up(&self) -> bool {
        self.can_serve && self.passes.unwrap_or(!self.phase.is_withdrawn() && !self.is_suspected)
    }

    fn has_been_up(&self) -> bool {
        let is_confirmed = self.phase == ClusterPhase::Ready || matches!(self.phase, ClusterPhase::KeptByCheck { .. });
        self.can_serve && is_confirmed && !self.has_just_returned()
    }

    /// A passing health check does not end that, because the zone's content follows the leader's verdicts, which lag.
    fn is_out(&self) -> bool {
        self.can_serve && self.phase != ClusterPhase::Ready && (self.passes.is_some() || self.phase.is_withdrawn())
    }

    fn fails_a_check(&self) -> bool {
        let fails_member_check = matches!(self.phase, ClusterPhase::CheckFailed | ClusterPhase::Returning { .. });
        self.passes.map_or(fails_member_check, |passes| !passes)
    }
}

/// Returns the phase that counts for each member of a workload.
pub fn phases_together(siblings: &[Sibling]) -> Vec<ClusterPhase> {
    let none_has_been_up = !siblings.iter().any(Sibling::has_been_up);
    let mut phases: Vec<_> = siblings.iter().map(|one| one.phase).collect();
    for (one, phase) in siblings.iter().zip(&mut phases).filter(|(one, _)| one.has_just_returned()) {
        let mut others = siblings.iter().filter(|other| !std::ptr::eq(*other, one));
        // A member that is only half back must not overtake those that wait for it.
        if none_has_been_up && others.any(|other| one.awaits(other) || other.awaits(one)) {
            *phase = one.previous_phase();
        }
    }
    // A member whose return waits is not Ready yet, so nobody waits for it to leave.
    let may_all_leave = phases.iter().any(|phase| phase.is_ready()) && !siblings.iter().any(Sibling::is_up);
    for (one, phase) in siblings.iter().zip(&mut phases).filter(|(one, _)| !one.has_just_returned()) {
        if may_all_leave && one.fails_a_check() {
            *phase = one.previous_phase();
        }
    }
    phases
}

/// Orders the phases, the worst first. A cordon is a person's decision, so it has no place, and applies at once.
fn standing(phase: ClusterPhase) -> Option<u8> {
    match phase {
        ClusterPhase::Cordoned => None,
        ClusterPhase::CheckFailed => Some(0),
        ClusterPhase::GraceOver => Some(1),
        ClusterPhase::Returning { .. } => Some(2),
        ClusterPhase::InGrace { .. } => Some(3),
        ClusterPhase::KeptByCheck { .. } => Some(4),
        ClusterPhase::Ready => Some(5),
    }
}
