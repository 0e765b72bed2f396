//! Judges a member by all evidence about it.
//!
//! The Ready condition comes from the first row that applies:
//!
//! | Evidence | Ready |
//! |---|---|
//! | A linked site reported the member as Ready, and has stopped reporting on it | Unknown |
//! | That site's heartbeat is overdue, and the member's check has turned to failing | Unknown |
//! | The entry is no KubeFedCluster, and has no condition or the same outage as this site's report | as reported |
//! | The written status has expired, and this server has probed the API server | as probed |
//! | Otherwise | as written |
//!
//! An unreachable cluster may still serve traffic, so a member that is not Ready keeps its targets for the grace period.
//! If it has a check, the result of that decides instead:
//!
//! | Ready | No result of a check | The check passes | The check fails |
//! |---|---|---|---|
//! | True | `Ready` | `Ready` | `Returning` for one grace period, then `Ready` |
//! | Otherwise | `InGrace`, then `GraceOver` | `KeptByCheck` for 24 hours | `CheckFailed` |
//!
//! The grace period of `Returning` starts when the member becomes Ready. If the check turns to failing within it, it starts
//! again, because Kubernetes needs most of it to notice dead nodes.
//!
//! Without a result of that check, the default check stands in. If all load balancers have stopped, that counts as a check
//! that has turned to failing, except that it only prolongs an outage of a Ready member, and begins none. Those that answer
//! requests keep only their own pools, for an hour.
//!
//! A cordon overrides both tables. A Remedy of Karmada counts as an outage whose grace period is over, whatever the check
//! says. So if it applies to all clusters, their names still keep their addresses.

#[cfg(test)]
mod tests;

use std::time::Duration;

use super::{CheckState, ClusterCheck, ClusterPhase, Conditions, Health, HealthOptions, RecentChange, UnreadyReason};
use crate::{ClusterFact, Condition, ConditionStatus, Timestamp, default_check::LoadBalancers, identity::after};

/// How long a passing check keeps the last known addresses of a cluster that is not Ready. It is also the default
/// `maxStale` of a policy.
pub(crate) const DEFAULT_MAX_STALE: Duration = Duration::from_hours(24);

/// How long an answer to the default check keeps the pools of a cluster that is not Ready. Nobody has chosen what it asks
/// for, so it says less than a check that a person has declared.
const MAX_PROOF: Duration = Duration::from_hours(1);

/// Everything that a server knows about whether one member lives.
#[derive(Debug, Clone, Copy)]
pub struct Evidence<'a> {
    /// The object that lists the member, with its written status and this server's probes of its API server.
    pub entry: &'a ClusterFact,
    /// The Ready condition in this site's report, if the server takes any of the member's objects from there.
    pub reported: Option<&'a Condition>,
    /// What is wrong with the linked site that supplies the entry.
    pub site_outage: Option<SiteOutage>,
    /// The member's check.
    pub check: Option<&'a ClusterCheck>,
    /// What the default check says.
    pub load_balancers: LoadBalancers,
    /// Whether a person has taken the member out.
    pub is_cordoned: bool,
    /// [`Judgement::first_unready`] of the previous judgement.
    pub first_unready: Option<Timestamp>,
    /// [`Judgement::phase`] and [`Judgement::change`] of the previous judgement, if that had a Ready condition and no Remedy.
    pub previous: Option<(ClusterPhase, Option<RecentChange>)>,
}

/// Why the data of a linked site about a member may be out of date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SiteOutage {
    /// Since this time, the heartbeat of every site that reports the member as Ready has been overdue.
    Overdue(Timestamp),
    /// The site has been silent since this time.
    Silent(Timestamp),
    /// The site has had no leader since this time.
    Leaderless(Timestamp),
    /// The member has left the site's report, and its removal is held.
    NoLongerReported,
}

/// What follows from the [`Evidence`] about a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Judgement {
    /// The conditions in effect.
    pub conditions: Conditions,
    /// Whether the member is Ready.
    pub health: Health,
    /// How its targets are treated.
    pub phase: ClusterPhase,
    /// When its health last changed, according to the conditions.
    pub since: Option<Timestamp>,
    /// When this server first saw the current outage.
    pub first_unready: Option<Timestamp>,
    /// When the current outage began: the earlier of `since` and `first_unready`. It is never in the future, even if the
    /// writer of the condition has a wrong clock.
    pub unready_since: Option<Timestamp>,
    /// Whether there is a sign of an outage that one failed probe of the API server would confirm.
    pub wants_probe: bool,
    /// Whether its check is in doubt, or has failed so recently that routine probes may not have confirmed that yet.
    pub is_suspected: bool,
    /// Set while its pools stay if their load balancer answers requests: when that ends.
    pub proof_until: Option<Timestamp>,
    /// Set while nothing but its API server speaks against it: when its last known addresses become too old for a provider
    /// that checks them itself.
    pub unreached_until: Option<Timestamp>,
    /// The last change of its phase, for one round of probes.
    pub change: Option<RecentChange>,
    /// When the judgement changes although the evidence does not.
    pub next: Option<Timestamp>,
}

impl<'a> Evidence<'a> {
    /// Returns the evidence that an entry has by itself.
    pub fn of(entry: &'a ClusterFact) -> Self {
        Self {
            entry,
            reported: None,
            site_outage: None,
            check: None,
            load_balancers: LoadBalancers::Undecided,
            is_cordoned: false,
            first_unready: None,
            previous: None,
        }
    }

    /// Applies both tables. Without a clock, the grace period counts as over.
    pub fn judge(&self, options: &HealthOptions, now: Option<Timestamp>) -> Judgement {
        let conditions = self.conditions();
        let (health, since) = self.readiness(&conditions);
        // The earliest time stays, because the clock may be set back.
        let earliest = self.first_unready.into_iter().chain(now).min();
        let first_unready = if health == Health::Ready { None } else { earliest };
        let unready_since = first_unready.map(|seen| since.map_or(seen, |written| written.min(seen)));
        let phase = if self.is_cordoned {
            ClusterPhase::Cordoned
        } else if health == Health::Ready {
            self.phase_while_ready(since, options, now)
        } else {
            self.phase_while_unready(unready_since, options, now)
        };
        let turned_at = self.check.and_then(|check| check.turned_at);
        let suspicion_end = pending(turned_at.map(|at| after(at, options.until_unready())), now);
        let change = self.recent_change(phase, options, now);
        let unreached_until = self.undecided_until(phase, unready_since, DEFAULT_MAX_STALE, now);
        let has_proof = self.load_balancers == LoadBalancers::Answering;
        let proof_until = self.undecided_until(phase, unready_since, MAX_PROOF, now).filter(|_| has_proof);
        let ends = [phase.end(), suspicion_end, pending(proof_until, now), pending(unreached_until, now)];
        Judgement {
            conditions,
            health,
            phase,
            since,
            first_unready,
            unready_since,
            wants_probe: self.has_check_turned(),
            is_suspected: suspicion_end.is_some() || self.check.is_some_and(|check| check.is_in_doubt),
            proof_until,
            unreached_until,
            change,
            next: ends.into_iter().flatten().chain(change.map(|change| change.until)).min(),
        }
    }

    /// Applies the first table.
    pub fn conditions(&self) -> Conditions {
        let own = self.probed_or_written();
        let ready = self.of_lost_site(&own).or_else(|| self.of_own_report(&own)).or(own.ready);
        Conditions { ready, offline: own.offline }
    }

    /// Returns [`Judgement::health`], which does not depend on the time.
    pub fn health(&self) -> Health {
        self.readiness(&self.conditions()).0
    }

    fn readiness(&self, conditions: &Conditions) -> (Health, Option<Timestamp>) {
        if self.entry.is_under_traffic_control {
            return (Health::NotReady, Some(Timestamp(0)));
        }
        (conditions.health(), conditions.since())
    }

    fn probed_or_written(&self) -> Conditions {
        let ClusterFact { ready, offline, .. } = self.entry;
        match &self.entry.probed {
            Some(probed) if !probed.is_status_current => Conditions {
                ready: Some(with_later_transition(&probed.ready, ready.as_ref())),
                offline: Some(with_later_transition(&probed.offline, offline.as_ref())),
            },
            _ => self.entry.written_conditions(),
        }
    }

    /// An entry such as a Secret of Argo CD has no status. It gets the reported start of an outage, so that a new replica
    /// does not begin the grace period again.
    fn of_own_report(&self, own: &Conditions) -> Option<Condition> {
        let reported = self.reported?;
        let shares_outage = own.health() != Health::Ready && reported.status != ConditionStatus::True;
        let applies = self.entry.inventory.is_some() && (own.ready.is_none() || shares_outage);
        applies.then(|| reported.clone())
    }

    /// A member that was already unready keeps its condition, so that its grace period does not restart.
    fn of_lost_site(&self, own: &Conditions) -> Option<Condition> {
        let (since, reason) = match self.site_outage? {
            _ if own.health() != Health::Ready => return None,
            SiteOutage::Overdue(_) if !self.has_check_turned() => return None,
            SiteOutage::Overdue(since) => (Some(since), UnreadyReason::HeartbeatOverdue),
            SiteOutage::Silent(since) => (Some(since), UnreadyReason::SiteSilent),
            SiteOutage::Leaderless(since) => (Some(since), UnreadyReason::SiteLeaderless),
            SiteOutage::NoLongerReported => (None, UnreadyReason::NoLongerReported),
        };
        Some(Condition { status: ConditionStatus::Unknown, since, reason: Some(reason.as_str().into()) })
    }

    fn phase_while_ready(
        &self,
        since: Option<Timestamp>,
        options: &HealthOptions,
        now: Option<Timestamp>,
    ) -> ClusterPhase {
        let mut grace_end = since.map(|since| since.plus_seconds(options.grace_seconds));
        let turned_at = self.check.and_then(|check| check.turned_at);
        if since < turned_at && turned_at < grace_end {
            grace_end = turned_at.map(|at| at.plus_seconds(options.grace_seconds));
        }
        let was_out = self.previous.is_some_and(|(phase, _)| phase.is_withdrawn());
        match (self.check_state(), pending(grace_end, now)) {
            _ if self.has_stopped() && !was_out => ClusterPhase::Ready,
            (Some(CheckState::Failing), Some(until)) => ClusterPhase::Returning { until },
            _ => ClusterPhase::Ready,
        }
    }

    fn phase_while_unready(
        &self,
        since: Option<Timestamp>,
        options: &HealthOptions,
        now: Option<Timestamp>,
    ) -> ClusterPhase {
        let grace_end = since.map(|since| since.plus_seconds(options.grace_seconds));
        // Without a clock, a passing check never expires.
        let expiry = after(since.unwrap_or(Timestamp(0)), DEFAULT_MAX_STALE);
        match (self.check_state(), pending(grace_end, now)) {
            (Some(CheckState::Failing), _) => ClusterPhase::CheckFailed,
            (Some(CheckState::Passing), _) if now.is_none_or(|now| now < expiry) => {
                ClusterPhase::KeptByCheck { until: expiry }
            }
            (_, Some(until)) => ClusterPhase::InGrace { until },
            (_, None) => ClusterPhase::GraceOver,
        }
    }

    /// A Remedy, like a cordon, is no result of probes, so it applies at once.
    fn recent_change(
        &self,
        phase: ClusterPhase,
        options: &HealthOptions,
        now: Option<Timestamp>,
    ) -> Option<RecentChange> {
        if self.entry.is_under_traffic_control {
            return None;
        }
        let (before, running) = self.previous?;
        RecentChange::after(running, (before, phase), now?, after(now?, options.round()))
    }

    /// Returns the time at which an outage that no check has decided reaches the age `limit`, unless that is past.
    fn undecided_until(
        &self,
        phase: ClusterPhase,
        since: Option<Timestamp>,
        limit: Duration,
        now: Option<Timestamp>,
    ) -> Option<Timestamp> {
        let is_undecided = matches!(phase, ClusterPhase::InGrace { .. } | ClusterPhase::GraceOver);
        let end = after(since.unwrap_or(Timestamp(0)), limit);
        (is_undecided && !self.entry.is_under_traffic_control && now.is_none_or(|now| now < end)).then_some(end)
    }

    fn check_state(&self) -> Option<CheckState> {
        if self.entry.is_under_traffic_control {
            None
        } else if self.has_stopped() {
            Some(CheckState::Failing)
        } else {
            Some(self.check?.state)
        }
    }

    /// Whether the default check stands in for the member's check, and fails.
    fn has_stopped(&self) -> bool {
        let has_result = |check: &ClusterCheck| matches!(check.state, CheckState::Passing | CheckState::Failing);
        self.load_balancers == LoadBalancers::Stopped && !self.check.is_some_and(has_result)
    }

    fn has_check_turned(&self) -> bool {
        self.has_stopped() || self.check.is_some_and(|check| check.turned_at.is_some())
    }
}

/// Returns the end of a period that is still running.
fn pending(end: Option<Timestamp>, now: Option<Timestamp>) -> Option<Timestamp> {
    if now? < end? { end } else { None }
}

/// If a probed condition has the same status as the expired one, the later transition time is used. An earlier time may
/// belong to a previous outage, and would shorten the grace period.
fn with_later_transition(probed: &Condition, written: Option<&Condition>) -> Condition {
    let since = written.filter(|written| written.status == probed.status).and_then(|written| written.since);
    Condition { since: since.max(probed.since), ..probed.clone() }
}
