//! Adds timeline entries for lost members, their checks, cordons, drains, holds and the other errors of the installation.
//!
//! Each of these is a *condition* that one entry begins and another ends. The recorder compares the current state with
//! the conditions that the timeline has begun and not ended (`unresolved`). An entry's *subject* identifies its drain,
//! hold or problem.

use std::collections::BTreeSet;

use mcdns_engine::{Engine, HoldSummary};
use mcdns_model::{
    ClusterName, Timestamp,
    check::{FindingCode, Reason, Severity},
    collections::{CollectBTree as _, SortedMap},
    member::{CheckState, ClusterPhase, describe_reason},
};
use mcdns_runtime::{Problem, ProblemList};

use super::{Observed, Recorder, Subject};
use crate::{
    drain::{DrainSource, DrainSummary},
    monitor::health::{ClusterHealth, Health},
    release,
    timeline::{
        Timeline,
        entry::{Entry, EntryKind},
        unresolved::Condition,
    },
};

/// The most errors that are followed at once, so that a thousand broken files do not fill the timeline.
const MAX_PROBLEMS: usize = 20;

impl Recorder {
    /// Adds the entries for one batch of changes. Work whose cost grows with the number of records is done only if
    /// `commit.review` is set, which is at most every two seconds.
    pub(super) fn record_installation(
        &mut self,
        timeline: &mut Timeline,
        observed: &Observed<'_>,
        has_read_clusters: bool,
    ) {
        let Observed { admin, commit, state, health, now } = *observed;
        let engine = state.engine();
        let is_review = commit.review || !self.has_started;
        if has_read_clusters {
            self.record_members(timeline, health, now);
        }
        let drains = engine.traffic().drain_names().map(|name| &**name);
        if is_review || !drains.eq(self.unresolved.subjects(Condition::Drain).map(|(name, _)| name)) {
            self.record_drains(timeline, &DrainSummary::all(engine, Some(now)), now);
        }
        if is_review || !commit.traffic.policies.is_empty() {
            self.record_pins(timeline, &engine.inspect().current_pins(), now);
        }
        // A script can release a hold before the next review.
        let holds_revision = engine.guard().holds_revision();
        if is_review || holds_revision != self.holds_revision {
            self.holds_revision = holds_revision;
            self.record_holds(timeline, &release::summaries(admin, &state.holds()), engine, now);
        }
        if is_review && let Some(publishing) = admin.runtime.publishing() {
            self.record_repairs(timeline, publishing.reports(), now);
        }
        if is_review || !commit.new_problems.is_empty() || !commit.ended_problems.is_empty() {
            self.record_problems(timeline, &admin.runtime.problems(), now);
        }
    }

    pub(in crate::timeline) fn record_members(&mut self, timeline: &mut Timeline, health: &Health, now: Timestamp) {
        // A cluster that was unjoined has neither returned nor been uncordoned.
        self.unresolved.conditions.retain(|(condition, subject), _| {
            !matches!(condition, Condition::LostMember | Condition::FailingCheck | Condition::Cordon)
                || health.clusters.contains_key(&**subject)
        });
        for (name, cluster) in &health.clusters {
            self.record_check(timeline, name, cluster, now);
            self.record_readiness(timeline, name, cluster, now);
            self.record_cordon(timeline, name, cluster, now);
        }
    }

    fn record_check(&mut self, timeline: &mut Timeline, name: &ClusterName, cluster: &ClusterHealth, now: Timestamp) {
        let is_reported = self.unresolved.has(Condition::FailingCheck, name);
        let about = |kind, event: &str| Entry {
            subject: name.to_string(),
            summary: format!("the check of {name} {event}"),
            clusters: [name.clone()].into(),
            ..Entry::new(kind, now)
        };
        let entry = match &cluster.check {
            Some(check) if check.state == CheckState::Failing && !is_reported => {
                Entry { cause: check.reason.clone(), ..about(EntryKind::CheckFailed, "began to fail") }
            }
            Some(check) if check.state == CheckState::Passing && is_reported => {
                about(EntryKind::CheckCleared, "passes")
            }
            None if is_reported => about(EntryKind::CheckCleared, "was removed"),
            _ => return,
        };
        self.add(timeline, entry);
    }

    fn record_readiness(
        &mut self,
        timeline: &mut Timeline,
        name: &ClusterName,
        cluster: &ClusterHealth,
        now: Timestamp,
    ) {
        let is_reported = self.unresolved.has(Condition::LostMember, name);
        // A member that has just joined is not lost, although it is not ready yet.
        let is_joining = self.has_started && !cluster.has_been_ready;
        let (kind, cause) = match cluster.unready_since {
            Some(_) if !is_reported && !is_joining => {
                let reason = cluster.reason.as_deref().map(|reason| describe_reason(reason).to_owned());
                let check = cluster.check.as_ref().map(|check| format!("check: {}", check.state.as_str()));
                (EntryKind::MemberLost, reason.into_iter().chain(check).collect::<Vec<_>>().join("; "))
            }
            None if is_reported => (EntryKind::MemberReturned, String::new()),
            _ => return,
        };
        let entry =
            Entry { cause, region: cluster.region.clone(), clusters: [name.clone()].into(), ..Entry::new(kind, now) };
        self.add_to_similar(timeline, Subject::Member(name.to_string()), entry);
    }

    fn record_cordon(&mut self, timeline: &mut Timeline, name: &ClusterName, cluster: &ClusterHealth, now: Timestamp) {
        let is_cordoned = cluster.phase == ClusterPhase::Cordoned;
        let (kind, summary) = match (is_cordoned, self.unresolved.has(Condition::Cordon, name)) {
            (true, false) => (EntryKind::Cordon, format!("{name} was cordoned")),
            (false, true) => (EntryKind::Uncordon, format!("{name} was uncordoned")),
            _ => return,
        };
        let actor = self.take_actor(kind, name);
        let cause = cluster.cordon_reason.clone().unwrap_or_default();
        self.add(timeline, Entry { summary, cause, actor, clusters: [name.clone()].into(), ..Entry::new(kind, now) });
    }

    fn record_drains(&mut self, timeline: &mut Timeline, drains: &[DrainSummary], now: Timestamp) {
        for begun in self.ended(Condition::Drain, |name| drains.iter().any(|drain| *drain.name == *name)) {
            let summary = format!("drain {} was removed", begun.subject);
            let actor = begun.clusters.first().and_then(|cluster| self.take_actor(EntryKind::Undrain, cluster));
            self.add(timeline, Entry { summary, actor, ..following(&begun, EntryKind::Undrain, now) });
        }
        for drain in drains {
            let about = |kind| Entry {
                subject: drain.name.to_string(),
                clusters: [drain.cluster.clone()].into(),
                namespaces: drain.namespaces.clone(),
                ..Entry::new(kind, now)
            };
            if !self.unresolved.has(Condition::Drain, &drain.name) {
                let cause = match &drain.source {
                    DrainSource::Host => "a Drain in the host cluster".to_owned(),
                    DrainSource::File { origin } => format!("a Drain in {origin}"),
                    DrainSource::Admin => "a request to this server".to_owned(),
                };
                let actor = self.take_actor(EntryKind::Drain, &drain.cluster);
                self.add(
                    timeline,
                    Entry { summary: format!("{drain} started"), cause, actor, ..about(EntryKind::Drain) },
                );
            }
            if drain.is_drained() && !self.unresolved.has(Condition::CompleteDrain, &drain.name) {
                self.add(
                    timeline,
                    Entry { summary: format!("drain {} is complete", drain.name), ..about(EntryKind::Drained) },
                );
            }
        }
    }

    fn record_holds(&mut self, timeline: &mut Timeline, holds: &[HoldSummary], engine: &Engine, now: Timestamp) {
        let mut new: Vec<_> =
            holds.iter().filter(|hold| !self.unresolved.has(Condition::Hold, &hold.checksum)).collect();
        for begun in self.ended(Condition::Hold, |checksum| holds.iter().any(|hold| hold.checksum == checksum)) {
            let actor = self.take_actor(EntryKind::Release, &begun.subject);
            if actor.is_some() || engine.guard().is_released(&begun.subject) {
                let summary = format!("hold {} was released", begun.subject);
                self.add(timeline, Entry { summary, actor, ..following(&begun, EntryKind::Release, now) });
            } else if let Some(index) = new.iter().position(|hold| hold_summary(hold) == begun.summary) {
                // A hold gets another checksum when its contents change.
                let checksum = &new.remove(index).checksum;
                timeline.replace_subject(&begun.subject, checksum);
                self.unresolved.forget(Condition::Hold, &begun.subject);
                self.unresolved.apply(&Entry { subject: checksum.clone(), ..begun });
            } else {
                let summary = format!("hold {} ended", begun.subject);
                let cause = "the deletion was undone, or released elsewhere".to_owned();
                self.add(timeline, Entry { summary, cause, ..following(&begun, EntryKind::HoldEnded, now) });
            }
        }
        for hold in new {
            let objects = engine.guard().objects_by_hold().remove(&*hold.checksum).unwrap_or_default();
            let mut namespaces: BTreeSet<_> = objects.into_iter().map(|key| key.namespace.clone()).collect_btree();
            namespaces.remove("");
            let entry = Entry {
                subject: hold.checksum.clone(),
                summary: hold_summary(hold).to_owned(),
                cause: hold.message.clone(),
                namespaces,
                ..Entry::new(EntryKind::Hold, now)
            };
            self.add(timeline, entry);
        }
    }

    fn record_problems(&mut self, timeline: &mut Timeline, problems: &ProblemList, now: Timestamp) {
        let errors: SortedMap<_, _> =
            problems.iter().filter(|one| is_recorded(one)).map(|one| (subject_of(one), one)).collect();
        for begun in self.ended(Condition::Problem, |subject| errors.contains_key(subject)) {
            let summary = format!("no longer true: {}", begun.summary);
            self.add(timeline, Entry { summary, ..following(&begun, EntryKind::ProblemEnded, now) });
        }
        let room = MAX_PROBLEMS.saturating_sub(self.unresolved.subjects(Condition::Problem).count());
        let new = errors.into_iter().filter(|(subject, _)| !self.unresolved.has(Condition::Problem, subject));
        for (subject, problem) in new.take(room).collect::<Vec<_>>() {
            self.add(timeline, Entry { subject, summary: problem.line(), ..Entry::new(EntryKind::Problem, now) });
        }
    }

    /// Returns the entries that have begun a condition that no longer lasts.
    pub(super) fn ended(&self, condition: Condition, lasts: impl Fn(&str) -> bool) -> Vec<Entry> {
        self.unresolved
            .subjects(condition)
            .filter(|(subject, _)| !lasts(subject))
            .map(|(_, entry)| entry.clone())
            .collect()
    }
}

/// Returns the entry that ends what `begun` has reported. It has the same clusters and workloads, so that a filter
/// finds both entries.
pub(super) fn following(begun: &Entry, kind: EntryKind, now: Timestamp) -> Entry {
    Entry {
        subject: begun.subject.clone(),
        clusters: begun.clusters.clone(),
        namespaces: begun.namespaces.clone(),
        records: begun.records.clone(),
        ..Entry::new(kind, now)
    }
}

fn hold_summary(hold: &HoldSummary) -> &'static str {
    match &*hold.kind {
        "publisher" => "changes at a publisher are held",
        "skydns" => "deleted SkyDNS keys are held",
        "records" => "deleted dynamic records are held",
        _ => "deleted objects are held",
    }
}

/// Whether a problem is an error of the installation that no other kind of entry covers.
fn is_recorded(problem: &Problem) -> bool {
    let is_part_of_startup =
        matches!(problem.reason, Reason::ServerNotReady | Reason::PublishersNotStarted | Reason::ZoneNotCompared);
    problem.severity == Severity::Error
        && problem.parent.is_none()
        && problem.namespace().is_none()
        && !is_part_of_startup
        && !matches!(problem.code, FindingCode::ClusterUnready | FindingCode::Held | FindingCode::PublishHeld)
}

/// Returns a key for a problem that stays the same when the problem's message changes.
fn subject_of(problem: &Problem) -> String {
    let (check, reason, parts) = problem.identity();
    let parts = parts.into_iter().flatten().collect::<Vec<_>>().join(" ");
    format!("{} {} {parts}", check.name(), reason.as_str())
}
