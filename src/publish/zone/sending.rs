//! Sends the queue, one batch at a time.
//!
//! A plan is guarded and queued as a whole. Before a batch leaves, only its own names are planned again, which keeps
//! the work linear. A change that is no longer the same goes through the guard again instead of being sent.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_plan::{Change, HeldWhy, Plan, SkipReason, Skipped, Urgency, urgencies};
use tokio::time::Instant;

use super::{
    BACKOFF, PublishedZone, Quarantined, Scope, Step, WantedSource, failed, is_same, merged,
    queue::{Queue, State},
    references::{References, Referrers},
};
use crate::{Applied, PublishError, apply_changes, budget::Grant};

/// How often a zone that waits for tokens repeats its claim.
const POLL: Duration = Duration::from_millis(100);
/// This many throttled batches in a row are reported as an error.
const MAX_THROTTLED: u32 = 5;
/// Without a budget, the urgencies take turns to go first in one of this many batches.
const FAIR_EVERY: usize = 8;

impl Step {
    /// Adds the result of a later step.
    pub(crate) fn add(&mut self, later: Self) {
        self.done += later.done;
        self.calls += later.calls;
        self.again.extend(later.again);
        self.receipts.extend(later.receipts);
        self.error = later.error.or(self.error.take());
    }
}

impl PublishedZone {
    /// Replaces the queued changes within the scope by those of a guarded plan.
    pub(super) fn enqueue(&mut self, plan: Plan, scope: &Scope) {
        let changed: HashSet<&OwnerName> = plan.changes.iter().map(Change::owner).collect();
        let planned: Vec<OwnerName> = match scope {
            Scope::Zone => self.queue.names().chain(self.queue.blocked().map(|(_, by)| by)).cloned().collect(),
            Scope::Names(names) => names.iter().cloned().collect(),
        };
        for owner in &planned {
            self.queue.unblock(owner);
            if !changed.contains(owner) {
                self.queue.remove(owner);
            }
        }
        for (change, urgency) in plan.changes.iter().zip(urgencies(&self.apex, &plan.changes)) {
            self.queue.push(change.clone(), urgency, self.publisher.cost(&self.apex, change).into());
        }
        // Names that are up to date by now, are held, or are not ours to change need no retry.
        let is_open = |owner: &OwnerName| !scope.has(owner) || changed.contains(owner);
        let refused = plan.skipped.iter().filter(|one| matches!(one.why, SkipReason::Quarantined(_)));
        let refused: HashSet<&OwnerName> = refused.map(|one| &one.owner).collect();
        self.quarantine.retain(|owner, _| is_open(owner) || refused.contains(owner));
        self.tries.retain(|owner, _| is_open(owner));
        for held in &plan.held {
            let HeldWhy::Loss { cause, .. } = &held.why else { continue };
            let cause: Arc<str> = cause.as_str().into();
            self.causes.extend(held.changes.iter().map(|change| (change.owner().clone(), cause.clone())));
        }
        // The cause of a name that is up to date no longer matters.
        let waiting: HashSet<&OwnerName> = plan.held_names().chain(plan.skipped.iter().map(|one| &one.owner)).collect();
        self.causes.retain(|owner, _| is_open(owner) || waiting.contains(owner));
        self.last = match scope {
            Scope::Zone => plan,
            Scope::Names(names) => merged(&self.last, plan, names),
        };
    }

    /// Continues a step until nothing more can be sent. What is left is in [`Step::again`].
    pub(super) async fn flush(&mut self, source: &dyn WantedSource, mut step: Step, now: Timestamp) -> Step {
        let began = Instant::now();
        // A conflict concerns only its own batch.
        while let (Some(time), None | Some(PublishError::Conflict { .. })) = (self.next_batch(), &step.error) {
            if time > Instant::now() {
                tokio::time::sleep_until(time).await;
            }
            step.add(self.send(source, later(now, began)).await.0);
        }
        step.again.extend(self.queue.names().cloned());
        for owner in &step.again {
            self.queue.set(owner, State::Stale);
        }
        step
    }

    /// Sends the next batch, if the budget allows one. Also returns the names whose change was made.
    pub(crate) async fn send(&mut self, source: &dyn WantedSource, now: Timestamp) -> (Step, Vec<OwnerName>) {
        let publisher = self.publisher.clone();
        self.queue.resume(Instant::now());
        self.next_claim = None;
        let (mut step, mut done) = (Step::default(), Vec::new());
        while self.queue.has_ready() && self.current.is_some() && step.error.is_none() {
            let claim =
                publisher.budget().map(|budget| budget.claim(publisher.name(), &self.apex, self.queue.demands()));
            if matches!(claim, Some(None)) {
                self.next_claim = Some(Instant::now() + POLL);
                break;
            }
            let grant = claim.flatten();
            let batch = self.pick(grant.as_ref());
            if let Some(replanned) = self.replan_outdated(source, &batch, now).await {
                step.add(replanned);
            } else if !batch.is_empty() {
                let batch = self.with_unchecked(source, batch).await;
                step.add(self.carry_out(batch, grant, now, &mut done).await);
                break;
            }
        }
        self.queue.round += 1;
        if step.error == Some(PublishError::NotLeader) {
            step.again.extend(self.queue.names().cloned());
            self.forget();
        }
        if self.queue.names().len() == 0 {
            (self.queue, self.referrers) = (Queue::default(), Referrers::default());
        }
        (step, done)
    }

    /// Takes the most urgent changes that wait for no other.
    fn pick(&mut self, grant: Option<&Grant<'_>>) -> Vec<Arc<Change>> {
        let Some(current) = &self.current else { return Vec::new() };
        let mut order = grant.map_or(Urgency::ALL.to_vec(), |grant| vec![grant.urgency]);
        let most = self.publisher.capabilities().max_groups.max(1);
        if grant.is_none() && self.queue.names().len() > most {
            self.batches += 1;
            order.rotate_left(if self.batches.is_multiple_of(FAIR_EVERY) {
                1 + self.batches / FAIR_EVERY % 3
            } else {
                0
            });
        }
        let held = self.last.held_names().cloned().collect();
        let (mut batch, mut tokens) = (Vec::new(), grant.map_or(u64::MAX, |grant| grant.tokens));
        while let Some(entry) = order.iter().find_map(|urgency| self.queue.first(*urgency)) {
            let (change, urgency, cost) = (entry.change.clone(), entry.urgency, entry.cost);
            if batch.len() == most || cost > tokens {
                break;
            }
            let references = References { zone: self, current, held: &held };
            let blocker = references.blocker(&change);
            let is_imminent = |name: &OwnerName| {
                self.queue.get(name).is_some_and(|other| {
                    matches!(other.state, State::Ready | State::Picked) && references.blocker(&other.change).is_none()
                })
            };
            let waits = entry.state == State::Interim || blocker.as_ref().is_some_and(|name| !is_imminent(name));
            let interim = if waits { references.interim(&change) } else { None };
            if let (Some(blocker), None) = (blocker, &interim) {
                self.queue.promote(&blocker, urgency);
                self.queue.set(change.owner(), State::Blocked(blocker));
            } else {
                self.queue.set(change.owner(), State::Picked);
                tokens -= cost;
                batch.push(interim.map_or(change, Arc::new));
            }
        }
        batch
    }

    /// Plans a batch again, and returns it to the queue, if one of its changes may no longer be the wanted one.
    async fn replan_outdated(
        &mut self,
        source: &dyn WantedSource,
        batch: &[Arc<Change>],
        now: Timestamp,
    ) -> Option<Step> {
        let outdated = self.outdated(source, batch).await.transpose()?;
        let (known, unknown): (BTreeSet<_>, _) =
            batch.iter().map(|change| change.owner().clone()).partition(|owner| self.is_known(owner));
        let mut step = match outdated {
            // Other names may be lost too, and the guard has to see them together.
            Ok(true) => self.bring_about(source, Scope::Zone, now).await,
            Ok(false) => Step::default(),
            Err(error) => failed(error, Scope::Zone),
        };
        if step.error.is_none() {
            step = self.plan(source, Scope::Names(known), now).await;
        } else {
            step.again = known;
        }
        step.again.extend(unknown);
        for owner in &step.again {
            self.queue.set(owner, State::Stale);
        }
        Some(step)
    }

    /// `None` if the batch is still wanted; otherwise whether one of its names is now to be deleted instead.
    async fn outdated(&self, source: &dyn WantedSource, batch: &[Arc<Change>]) -> Result<Option<bool>, PublishError> {
        let entries = batch.iter().filter_map(|change| self.queue.get(change.owner()));
        let old: HashMap<_, _> =
            entries.filter(|one| one.round != self.queue.round).map(|one| (one.change.owner(), &one.change)).collect();
        let is_doubtful = batch.iter().any(|change| self.doubtful.contains(change.owner()));
        let Some(current) = self.current.as_ref().filter(|_| !old.is_empty()) else {
            return Ok(is_doubtful.then_some(false));
        };
        let names =
            batch.iter().map(|change| change.owner()).filter(|owner| old.contains_key(owner)).cloned().collect();
        let (plan, _) = self.draft(source, Some(&names), current).await?;
        let (same, other): (Vec<_>, Vec<_>) = plan.changes.iter().partition(|change| {
            old.get(change.owner()).is_some_and(|old| is_same(old, change) && old.before() == change.before())
        });
        Ok((is_doubtful || same.len() < old.len()).then(|| other.iter().any(|change| change.after().is_none())))
    }

    async fn carry_out(
        &mut self,
        batch: Vec<Arc<Change>>,
        grant: Option<Grant<'_>>,
        now: Timestamp,
        done: &mut Vec<OwnerName>,
    ) -> Step {
        let changes: BTreeMap<OwnerName, &Change> =
            batch.iter().map(|change| (change.owner().clone(), &**change)).collect();
        self.since.extend(changes.keys().cloned());
        if let Some(since) = &mut self.since_preview {
            since.extend(changes.keys().cloned());
        }
        let (began, copies) = (Instant::now(), batch.iter().map(|change| Change::clone(change)).collect());
        let mut applied = apply_changes(&*self.publisher, &self.apex, &self.manager, &self.leadership, copies).await;
        let handed_back = grant.and_then(|grant| handed_back(grant, &mut applied));
        if !applied.done.is_empty() {
            self.time_per_change = began.elapsed() / u32::try_from(batch.len()).unwrap_or(u32::MAX);
        }
        // After other errors, the queue keeps the release.
        if !applied.done.is_empty() || applied.refused.len() == batch.len() {
            self.guard.carried_out(!applied.done.is_empty());
        }
        for (owner, standing) in &mut applied.done {
            self.quarantine.remove(owner);
            self.causes.remove(owner);
            self.note_result(owner, standing.take());
        }
        if applied.error.is_none() {
            self.apply_by_type(&changes, &mut applied).await;
        }
        for owner in applied.unknown.keys() {
            self.doubt(owner.clone());
        }
        self.tries.retain(|owner, _| !changes.contains_key(owner) || applied.unknown.contains_key(owner));
        if applied.error.is_none() {
            self.give_up(&changes, &mut applied);
        }
        let (mut again, held) = (BTreeSet::new(), HashSet::new());
        for change in &batch {
            let owner = change.owner();
            let is_whole = self.queue.get(owner).is_some_and(|entry| Arc::ptr_eq(&entry.change, change));
            change.after().into_iter().for_each(|after| self.referrers.add(after));
            self.queue.unblock(owner);
            if let Some(words) = applied.refused.get(owner) {
                // What is refused waits from now on, however long this has taken.
                self.refuse(change, words, later(now, began));
            } else if let Some(state) = handed_back.as_ref().filter(|_| applied.left.contains(owner)) {
                let has_interim = |current| References { zone: self, current, held: &held }.interim(change).is_some();
                let is_split = is_whole && *state != State::Ready && self.current.as_ref().is_some_and(has_interim);
                self.queue.set(owner, if is_split { State::Interim } else { state.clone() });
            } else if applied.left.contains(owner) || applied.unknown.contains_key(owner) {
                self.queue.set(owner, State::Stale);
                again.insert(owner.clone());
            } else if is_whole {
                self.queue.remove(owner);
                done.push(owner.clone());
            } else {
                // The rest of the change is found to be outdated when it is picked.
                self.queue.set(owner, State::Ready);
            }
        }
        Step { done: applied.done.len(), again, error: applied.error, receipts: applied.receipts, calls: applied.calls }
    }

    /// Moves a change from the queue to the quarantine.
    fn refuse(&mut self, change: &Change, words: &str, now: Timestamp) {
        let before = self.quarantine.get(change.owner()).filter(|one| is_same(&one.change, change));
        let attempts = before.map_or(0, |one| one.attempts) + 1;
        let until = now.plus_seconds(i64::try_from(BACKOFF.delay(attempts - 1).as_secs()).unwrap_or(i64::MAX));
        let one = Quarantined { words: words.to_owned(), attempts, until, change: change.clone() };
        self.quarantine.insert(change.owner().clone(), one);
        self.queue.remove(change.owner());
    }

    /// When to call [`PublishedZone::send`]; none if only a new plan can give it something to do.
    pub(crate) fn next_batch(&self) -> Option<Instant> {
        self.current.as_ref()?;
        if self.queue.has_ready() {
            return Some(self.next_claim.unwrap_or_else(Instant::now));
        }
        self.queue.postponed().next().map(|(until, _)| *until)
    }

    pub(crate) fn is_queued(&self, owner: &OwnerName) -> bool {
        self.queue.get(owner).is_some()
    }

    /// Moves the queued changes of these names ahead of routine work. Returns false if there are none.
    pub(crate) fn hasten(&mut self, names: &BTreeSet<OwnerName>) -> bool {
        for owner in names {
            self.queue.promote(owner, Urgency::AvailabilityZone);
        }
        self.next_batch().is_some() && names.iter().any(|owner| self.is_queued(owner))
    }

    /// The number of queued changes, while any can be sent.
    pub(crate) fn queued(&self) -> usize {
        self.next_batch().map_or(0, |_| self.queue.names().len())
    }

    /// The changes that wait for a name whose own change is not on its way.
    pub(crate) fn stuck(&self) -> impl Iterator<Item = Skipped> {
        let is_idle = self.next_batch().is_none();
        self.queue.blocked().filter(move |(_, by)| is_idle || !self.is_queued(by)).map(|(owner, by)| Skipped {
            owner: owner.clone(),
            why: SkipReason::Unsettled(format!(
                "{by} has to change first, or {} would lead nowhere",
                if self.cuts.above(owner).is_some() { "the delegation" } else { "a CNAME or alias" }
            )),
        })
    }

    /// The time that the queue takes at the budget's rate, or else at that of the last batch.
    pub(crate) fn backlog(&self) -> Duration {
        let cost = self.queue.cost();
        let Some(budget) = self.publisher.budget() else {
            return self.time_per_change.saturating_mul(u32::try_from(cost).unwrap_or(u32::MAX));
        };
        let postponed: Vec<_> =
            self.queue.postponed().filter_map(|(_, owner)| Some(&*self.queue.get(owner)?.change)).collect();
        budget.limit().refill_time(cost).max(self.publisher.setup_time(&self.apex, &postponed))
    }
}

/// The state of the changes that a publisher with a budget has handed back, which is no error.
fn handed_back(grant: Grant<'_>, applied: &mut Applied) -> Option<State> {
    let throttled = grant.finish(matches!(applied.error, Some(PublishError::Throttled { after: None, .. })));
    let Some(PublishError::Throttled { after, .. }) = applied.error else { return None };
    applied.error.take_if(|_| throttled < MAX_THROTTLED);
    Some(after.map_or(State::Ready, |wait| State::Postponed(Instant::now() + wait.max(POLL))))
}

/// The present time, if it was `now` at `began`.
fn later(now: Timestamp, began: Instant) -> Timestamp {
    now.plus_seconds(i64::try_from(began.elapsed().as_secs()).unwrap_or(0))
}
