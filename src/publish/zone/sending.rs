//! Sends the queue, one batch at a time.
//!
//! A plan passes the deletion guard and is queued as a whole. Before a batch is sent, only its own names are planned
//! again, which keeps the total work linear. A change that now differs goes through the guard again instead of being
//! sent.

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
    PublishedZone, QUARANTINE_BACKOFF, Quarantined, Scope, Step, WantedSource, failed_step, has_same_result,
    merge_plans,
    queue::{ChangeState, Queue},
    references::{References, Referrers},
};
use crate::{Applied, PublishError, budget::Grant, report::Unsent};

/// How often a zone that waits for tokens asks the rate limiter again.
const TOKEN_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// This many throttled batches in a row are reported as an error.
const MAX_THROTTLED: u32 = 5;
/// Without a rate limit, one in this many batches starts with a lower urgency, so that no urgency starves.
const FAIRNESS_INTERVAL: usize = 8;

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
            Scope::Zone => {
                self.queue.names().chain(self.queue.blocked().map(|(_, blocker)| blocker)).cloned().collect()
            }
            Scope::Names(names) => names.iter().cloned().collect(),
        };
        for owner in &planned {
            self.queue.unblock(owner);
            if !changed.contains(owner) {
                self.queue.remove(owner);
            }
        }
        for (change, urgency) in plan.changes.iter().zip(urgencies(&self.apex, &plan.changes)) {
            // A retry will probably be refused again, and must not delay a new failover.
            let is_retry = self.quarantine.get(change.owner()).is_some_and(|one| has_same_result(&one.change, change));
            let urgency = if is_retry { Urgency::Routine } else { urgency };
            self.queue.push(change.clone(), urgency, self.publisher.cost(&self.apex, change).into());
        }
        // Names that are up to date by now, are held, or are not ours to change need no retry.
        let is_unresolved = |owner: &OwnerName| !scope.contains(owner) || changed.contains(owner);
        let refused = plan.skipped.iter().filter(|one| matches!(one.why, SkipReason::Quarantined(_)));
        let refused: HashSet<&OwnerName> = refused.map(|one| &one.owner).collect();
        self.quarantine.retain(|owner, _| is_unresolved(owner) || refused.contains(owner));
        self.attempts.retain(|owner, _| is_unresolved(owner));
        for held in &plan.held {
            let HeldWhy::Loss { cause, .. } = &held.why else { continue };
            let cause: Arc<str> = cause.as_str().into();
            self.causes.extend(held.changes.iter().map(|change| (change.owner().clone(), cause.clone())));
        }
        // The cause of a name that is up to date no longer matters.
        let waiting: HashSet<&OwnerName> = plan.held_names().chain(plan.skipped.iter().map(|one| &one.owner)).collect();
        self.causes.retain(|owner, _| is_unresolved(owner) || waiting.contains(owner));
        self.last_plan = match scope {
            Scope::Zone => plan,
            Scope::Names(names) => merge_plans(&self.last_plan, plan, names),
        };
    }

    /// Sends batches until nothing more can be sent. Returns `step` with their results, and with the unsent names in
    /// [`Step::again`].
    pub(super) async fn flush(&mut self, source: &dyn WantedSource, mut step: Step, now: Timestamp) -> Step {
        let started = Instant::now();
        // A conflict affects only its own batch, so sending continues.
        while let (Some(time), None | Some(PublishError::Conflict { .. })) = (self.next_batch(), &step.error) {
            if time > Instant::now() {
                tokio::time::sleep_until(time).await;
            }
            step.add(self.send(source, current_time(now, started)).await.0);
        }
        step.again.extend(self.queue.names().cloned());
        for owner in &step.again {
            self.queue.set_state(owner, ChangeState::Stale);
        }
        step
    }

    /// Sends the next batch, if the rate limit allows one. Also returns the names whose change is complete.
    pub(crate) async fn send(&mut self, source: &dyn WantedSource, now: Timestamp) -> (Step, Vec<OwnerName>) {
        let publisher = self.publisher.clone();
        self.queue.resume(Instant::now());
        self.next_claim = None;
        let (mut step, mut done) = (Step::default(), Vec::new());
        while !self.is_dry_run && self.queue.has_ready() && self.current.is_some() && step.error.is_none() {
            let claim =
                publisher.budget().map(|budget| budget.claim(publisher.name(), &self.apex, self.queue.demands()));
            if matches!(claim, Some(None)) {
                self.next_claim = Some(Instant::now() + TOKEN_POLL_INTERVAL);
                break;
            }
            let grant = claim.flatten();
            let batch = self.pick_batch(grant.as_ref());
            if let Some(replanned) = self.replan_outdated(source, &batch, now).await {
                step.add(replanned);
            } else if !self.is_listing_fresh && batch.iter().any(|change| self.adds_cut(change)) {
                // No prerequisite can tell whether another writer has added a record below the cut.
                step.add(self.plan(source, Scope::Zone, now).await);
                for change in batch.iter().filter(|_| step.error.is_some()) {
                    self.queue.set_state(change.owner(), ChangeState::Stale);
                    step.again.insert(change.owner().clone());
                }
            } else if !batch.is_empty() {
                let batch = self.with_unchecked(source, batch).await;
                step.add(self.apply_batch(source, batch, grant, now, &mut done).await);
                break;
            }
        }
        self.queue.generation += 1;
        self.is_listing_fresh = false;
        if step.error == Some(PublishError::NotLeader) {
            step.again.extend(self.queue.names().cloned());
            self.forget();
        }
        if self.queue.names().len() == 0 {
            self.queue = Queue::default();
            if !self.referrers.is_complete {
                self.referrers = Referrers::default();
            }
        }
        (step, done)
    }

    fn adds_cut(&self, change: &Change) -> bool {
        change.after().zip(self.current.as_ref()).is_some_and(|(after, current)| self.new_cut(after, current).is_some())
    }

    /// Picks the most urgent changes that are not blocked. A blocked change may contribute an interim change.
    fn pick_batch(&mut self, grant: Option<&Grant<'_>>) -> Vec<Arc<Change>> {
        let Some(current) = &self.current else { return Vec::new() };
        let mut order = grant.map_or(Urgency::ALL.to_vec(), |grant| vec![grant.urgency]);
        let max_changes = self.publisher.capabilities().max_groups.max(1);
        if grant.is_none() && self.has_failing_routine && self.queue.has_ready_urgent() {
            order.retain(|urgency| *urgency != Urgency::Routine);
        } else if grant.is_none() && self.queue.names().len() > max_changes {
            self.partial_batches += 1;
            order.rotate_left(if self.partial_batches.is_multiple_of(FAIRNESS_INTERVAL) {
                1 + self.partial_batches / FAIRNESS_INTERVAL % 3
            } else {
                0
            });
        }
        let held = self.last_plan.held_names().cloned().collect();
        let (mut batch, mut tokens) = (Vec::new(), grant.map_or(u64::MAX, |grant| grant.tokens));
        while let Some(entry) = order.iter().find_map(|urgency| self.queue.first(*urgency)) {
            let (change, urgency, cost) = (entry.change.clone(), entry.urgency, entry.cost);
            if batch.len() == max_changes || cost > tokens {
                break;
            }
            let references = References { zone: self, current, held: &held };
            let blocker = references.blocker(&change);
            let is_imminent = |name: &OwnerName| {
                self.queue.get(name).is_some_and(|other| {
                    matches!(other.state, ChangeState::Ready | ChangeState::Picked)
                        && references.blocker(&other.change).is_none()
                })
            };
            let waits = entry.state == ChangeState::Interim || blocker.as_ref().is_some_and(|name| !is_imminent(name));
            let interim = if waits { references.interim_change(&change) } else { None };
            if let (Some(blocker), None) = (blocker, &interim) {
                self.queue.promote(&blocker, urgency);
                self.queue.set_state(change.owner(), ChangeState::Blocked(blocker));
            } else {
                self.queue.set_state(change.owner(), ChangeState::Picked);
                tokens -= cost;
                batch.push(interim.map_or(change, Arc::new));
            }
        }
        batch
    }

    /// If a change in the batch may be outdated, plans the batch again and returns it to the queue. Returns `None` if
    /// the batch can be sent.
    async fn replan_outdated(
        &mut self,
        source: &dyn WantedSource,
        batch: &[Arc<Change>],
        now: Timestamp,
    ) -> Option<Step> {
        let outdated = self.check_outdated(source, batch).await.transpose()?;
        let (known, unknown): (BTreeSet<_>, _) =
            batch.iter().map(|change| change.owner().clone()).partition(|owner| self.is_known(owner));
        let mut step = match outdated {
            // Other names may have been deleted too, and the guard must count all deletions together.
            Ok(true) => self.plan_and_enqueue(source, Scope::Zone, now).await,
            Ok(false) => Step::default(),
            Err(error) => failed_step(error, Scope::Zone),
        };
        if step.error.is_none() {
            step = self.plan(source, Scope::Names(known), now).await;
        } else {
            step.again = known;
        }
        step.again.extend(unknown);
        for owner in &step.again {
            self.queue.set_state(owner, ChangeState::Stale);
        }
        Some(step)
    }

    /// Returns `None` if the batch is up to date. Otherwise returns whether the new plan deletes one of its names.
    async fn check_outdated(
        &self,
        source: &dyn WantedSource,
        batch: &[Arc<Change>],
    ) -> Result<Option<bool>, PublishError> {
        let entries = batch.iter().filter_map(|change| self.queue.get(change.owner()));
        let old: HashMap<_, _> = entries
            .filter(|one| one.generation != self.queue.generation)
            .map(|one| (one.change.owner(), &one.change))
            .collect();
        let is_invalidated = batch.iter().any(|change| self.invalidated.contains(change.owner()));
        let Some(current) = self.current.as_ref().filter(|_| !old.is_empty()) else {
            return Ok(is_invalidated.then_some(false));
        };
        let names =
            batch.iter().map(|change| change.owner()).filter(|owner| old.contains_key(owner)).cloned().collect();
        let (plan, _) = self.draft(source, Some(&names), current).await?;
        let (same, other): (Vec<_>, Vec<_>) = plan.changes.iter().partition(|change| {
            old.get(change.owner()).is_some_and(|old| has_same_result(old, change) && old.before() == change.before())
        });
        Ok((is_invalidated || same.len() < old.len()).then(|| other.iter().any(|change| change.after().is_none())))
    }

    /// Applies a batch, and updates the cache, the queue and the quarantine. Adds the completed names to `done`.
    async fn apply_batch(
        &mut self,
        source: &dyn WantedSource,
        batch: Vec<Arc<Change>>,
        grant: Option<Grant<'_>>,
        now: Timestamp,
        done: &mut Vec<OwnerName>,
    ) -> Step {
        let changes: BTreeMap<OwnerName, &Change> =
            batch.iter().map(|change| (change.owner().clone(), &**change)).collect();
        self.changed_during_read.extend(changes.keys().cloned());
        if let Some(changed) = &mut self.changed_during_preview {
            changed.extend(changes.keys().cloned());
        }
        let (started, copies) = (Instant::now(), batch.iter().map(|change| Change::clone(change)).collect());
        let (mut applied, is_preempted) = self.apply_preemptible(source, copies).await;
        let deferred = grant
            .and_then(|grant| handle_throttling(grant, &mut applied))
            .or(is_preempted.then_some(ChangeState::Ready));
        if !applied.done.is_empty() {
            self.time_per_change = started.elapsed() / u32::try_from(batch.len()).unwrap_or(u32::MAX);
        }
        // After any other failure, an operator's release stays valid for the queued changes.
        if !applied.done.is_empty() || applied.refused.len() == batch.len() {
            self.guard.carried_out(!applied.done.is_empty());
        }
        for (owner, existing) in &mut applied.done {
            self.quarantine.remove(owner);
            self.causes.remove(owner);
            self.update_cache(owner, existing.take());
        }
        if applied.error.is_none() {
            self.apply_by_type(&changes, &mut applied).await;
        }
        for owner in applied.unknown.keys() {
            self.doubt(owner.clone());
        }
        self.attempts.retain(|owner, _| !changes.contains_key(owner) || applied.unknown.contains_key(owner));
        if applied.error.is_none() && !is_preempted {
            self.refuse_ignored_changes(&changes, &mut applied);
        }
        let (mut again, held) = (BTreeSet::new(), HashSet::new());
        for change in &batch {
            let owner = change.owner();
            let is_full_change = self.queue.get(owner).is_some_and(|entry| Arc::ptr_eq(&entry.change, change));
            change.after().into_iter().for_each(|after| self.referrers.add(after));
            self.queue.unblock(owner);
            if let Some(message) = applied.refused.get(owner) {
                // The backoff starts at the end of the call, however long that took.
                self.quarantine_change(change, message, current_time(now, started));
            } else if let Some(state) = deferred.as_ref().filter(|_| applied.left.contains(owner)) {
                let has_interim =
                    |current| References { zone: self, current, held: &held }.interim_change(change).is_some();
                let is_split =
                    is_full_change && *state != ChangeState::Ready && self.current.as_ref().is_some_and(has_interim);
                self.queue.set_state(owner, if is_split { ChangeState::Interim } else { state.clone() });
            } else if applied.left.contains(owner) || applied.unknown.contains_key(owner) {
                self.queue.set_state(owner, ChangeState::Stale);
                again.insert(owner.clone());
            } else if is_full_change {
                self.queue.remove(owner);
                done.push(owner.clone());
            } else {
                // Only an interim change was applied. The rest is planned again when it is next picked.
                self.queue.set_state(owner, ChangeState::Ready);
            }
        }
        Step { done: applied.done.len(), again, error: applied.error, receipts: applied.receipts, calls: applied.calls }
    }

    /// Moves a change from the queue to the quarantine.
    fn quarantine_change(&mut self, change: &Change, message: &str, now: Timestamp) {
        let before = self.quarantine.get(change.owner()).filter(|one| has_same_result(&one.change, change));
        let attempts = before.map_or(0, |one| one.attempts) + 1;
        let until =
            now.plus_seconds(i64::try_from(QUARANTINE_BACKOFF.delay(attempts - 1).as_secs()).unwrap_or(i64::MAX));
        let one = Quarantined { words: message.to_owned(), attempts, until, change: change.clone() };
        self.quarantine.insert(change.owner().clone(), one);
        self.queue.remove(change.owner());
    }

    /// When to call [`PublishedZone::send`]; `None` if nothing can be sent until the next plan.
    pub(crate) fn next_batch(&self) -> Option<Instant> {
        self.current.as_ref().filter(|_| !self.is_dry_run)?;
        if self.queue.has_ready() {
            return Some(self.next_claim.unwrap_or_else(Instant::now));
        }
        self.queue.postponed().next().map(|(until, _)| *until)
    }

    /// Whether an urgent change can be sent now or, `with_failed`, after it has been planned again.
    pub(crate) fn has_urgent(&self, with_failed: bool) -> bool {
        if with_failed { self.queue.has_urgent() } else { self.queue.has_ready_urgent() }
    }

    /// Counts the changes of a dry run.
    pub(crate) fn unsent(&self) -> Unsent {
        let mut unsent = Unsent::default();
        if self.is_dry_run {
            unsent.held = self.last_plan.held_names().count();
            for change in self.queue.changes() {
                match (change.before(), change.after()) {
                    (None, _) => unsent.create += 1,
                    (_, None) => unsent.delete += 1,
                    _ => unsent.replace += 1,
                }
            }
        }
        unsent
    }

    pub(crate) fn is_queued(&self, owner: &OwnerName) -> bool {
        self.queue.get(owner).is_some()
    }

    /// Moves the queued changes of these names ahead of routine work. Returns false if there are none.
    pub(crate) fn prioritize(&mut self, names: &BTreeSet<OwnerName>) -> bool {
        for owner in names {
            self.queue.promote(owner, Urgency::AvailabilityZone);
        }
        self.next_batch().is_some() && names.iter().any(|owner| self.is_queued(owner))
    }

    /// The number of queued changes, or 0 if none can be sent until the next plan.
    pub(crate) fn queued(&self) -> usize {
        self.next_batch().map_or(0, |_| self.queue.names().len())
    }

    /// Reports the changes that wait for a name whose own change is not about to be sent.
    pub(crate) fn blocked_changes(&self) -> impl Iterator<Item = Skipped> {
        let is_idle = self.next_batch().is_none();
        self.queue.blocked().filter(move |(_, blocker)| is_idle || !self.is_queued(blocker)).map(|(owner, blocker)| {
            Skipped {
                owner: owner.clone(),
                why: SkipReason::Unsettled(format!(
                    "{blocker} has to change first, or {} would lead nowhere",
                    if self.cuts.above(owner).is_some() { "the delegation" } else { "a CNAME or alias" }
                )),
            }
        })
    }

    /// Estimates how long the queue will take, from the rate limit or else from the speed of the last batch.
    pub(crate) fn backlog(&self) -> Duration {
        let cost = if self.is_dry_run { 0 } else { self.queue.cost() };
        let Some(budget) = self.publisher.budget() else {
            return self.time_per_change.saturating_mul(u32::try_from(cost).unwrap_or(u32::MAX));
        };
        let postponed: Vec<_> =
            self.queue.postponed().filter_map(|(_, owner)| Some(&*self.queue.get(owner)?.change)).collect();
        budget.limit().refill_time(cost).max(self.publisher.setup_time(&self.apex, &postponed))
    }
}

/// Finishes a grant of the rate limiter. If the batch was throttled, returns the queue state for its unsent changes,
/// and clears the error unless that has happened too often in a row.
fn handle_throttling(grant: Grant<'_>, applied: &mut Applied) -> Option<ChangeState> {
    let throttled = grant.finish(matches!(applied.error, Some(PublishError::Throttled { after: None, .. })));
    let Some(PublishError::Throttled { after, .. }) = applied.error else { return None };
    applied.error.take_if(|_| throttled < MAX_THROTTLED);
    Some(
        after.map_or(ChangeState::Ready, |wait| ChangeState::Postponed(Instant::now() + wait.max(TOKEN_POLL_INTERVAL))),
    )
}

/// Advances `now`, the wall-clock time at `started`, to the present.
fn current_time(now: Timestamp, started: Instant) -> Timestamp {
    now.plus_seconds(i64::try_from(started.elapsed().as_secs()).unwrap_or(0))
}
