//! One zone of one publisher: its known state, and the steps that reconcile it with the wanted records.
//!
//! There are no tasks here; [`driver`](crate::driver) provides the time and triggers the steps.
//!
//! ```text
//!        read ─► current ─┐
//!   wanted ─► desired ────┼─► plan ─► quarantine ─► guard ─► queue ─► apply ─► current, report
//! ```
//!
//! Invariants:
//! * `current` is what was read, plus the changes made since; doubtful names are read again before they are planned.
//! * Nothing is planned without a reading, and a failed reading changes nothing.
//! * Only what was planned from the newest wanted state is applied.

mod delegating;
mod fallbacks;
mod handover;
mod outdated;
mod partial;
mod queue;
mod reading;
mod references;
mod sending;
mod unchecked;
mod wishes;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use mcdns_backoff::Backoff;
use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_plan::{
    Change, CurrentZone, Guard, GuardOptions, ManagerId, Plan, PlanOptions, SkipReason, Skipped, Standing, World,
};
use tokio::time::Instant;

use crate::{
    Applied, Leadership, Limitations, PublishError, Publisher, apply_changes,
    delegation::Cuts,
    lease::{Fence, Knowledge, ZoneLease},
};

pub use self::wishes::WantedSource;
use self::{queue::Queue, references::Referrers, wishes::Wishes};

/// Delays between retries of a quarantined name.
const BACKOFF: Backoff = Backoff { first: Duration::from_mins(1), max: Duration::from_hours(1) };
/// Number of times a change may fail without an error before it counts as refused: by then, concurrent writes of others
/// are over.
const MOST_TRIES: u32 = 5;
/// A name that was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quarantined {
    /// Why, in the system's own words.
    pub words: String,
    /// Number of refusals.
    pub attempts: u32,
    /// When it is tried again.
    pub until: Timestamp,
    /// The refused change; a different one is tried at once.
    change: Change,
}

/// Another zone that is published to the same system, perhaps with other settings.
#[derive(Clone)]
pub struct Neighbour {
    /// Its name.
    pub apex: OwnerName,
    /// Publishes it.
    pub publisher: Arc<dyn Publisher>,
}

/// One zone of one publisher.
pub struct PublishedZone {
    publisher: Arc<dyn Publisher>,
    manager: ManagerId,
    apex: OwnerName,
    /// Those below this zone.
    below: Vec<Neighbour>,
    pub(crate) cuts: Cuts,
    options: PlanOptions,
    leadership: Arc<dyn Leadership>,
    guard: Guard,
    current: Option<CurrentZone>,
    /// Names whose state is in doubt.
    doubtful: BTreeSet<OwnerName>,
    /// Names that were changed, or came into doubt, since the current reading began.
    since: BTreeSet<OwnerName>,
    /// Names that were changed since the reading began that a preview waits for, if one does.
    since_preview: Option<BTreeSet<OwnerName>>,
    quarantine: BTreeMap<OwnerName, Quarantined>,
    /// Number of times in a row that a change with unknown result turned out not to be made.
    tries: BTreeMap<OwnerName, (u32, Change)>,
    /// What made names change since they were last planned.
    causes: BTreeMap<OwnerName, Arc<str>>,
    last: Plan,
    limitations: Limitations,
    queue: Queue,
    referrers: Referrers,
    /// When to ask the budget again, if it had no tokens.
    next_claim: Option<Instant>,
    /// Number of batches that could not take the whole queue.
    batches: usize,
    /// As measured in the last batch.
    time_per_change: Duration,
}

/// The result of one step.
#[derive(Debug, Clone, Default)]
pub struct Step {
    /// Number of changes applied.
    pub done: usize,
    /// Names that could not be published and are retried: after `error`, or after reading them again.
    pub again: BTreeSet<OwnerName>,
    /// The error that ended the step.
    pub error: Option<PublishError>,
    /// Receipts for [`Publisher::verify`].
    pub receipts: Vec<String>,
    /// Calls of [`Publisher::apply`].
    pub calls: usize,
}

/// The part of a zone to reconcile.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// The whole zone, from a new reading of it.
    Zone,
    /// These names, from what is known.
    Names(BTreeSet<OwnerName>),
}

impl Scope {
    fn has(&self, owner: &OwnerName) -> bool {
        match self {
            Self::Zone => true,
            Self::Names(names) => names.contains(owner),
        }
    }

    /// The names, where they are few.
    fn names(self) -> BTreeSet<OwnerName> {
        match self {
            Self::Zone => BTreeSet::new(),
            Self::Names(names) => names,
        }
    }
}

impl PublishedZone {
    /// A zone that has not been read yet.
    pub fn new(
        publisher: Arc<dyn Publisher>,
        manager: ManagerId,
        apex: OwnerName,
        options: PlanOptions,
        guard: GuardOptions,
        leadership: Arc<dyn Leadership>,
    ) -> Self {
        let last = Plan::new(publisher.name(), apex.clone(), Vec::new(), Vec::new());
        Self {
            publisher,
            manager,
            apex,
            below: Vec::new(),
            cuts: Cuts::default(),
            options,
            leadership,
            guard: Guard::new(guard),
            current: None,
            doubtful: BTreeSet::new(),
            since: BTreeSet::new(),
            since_preview: None,
            quarantine: BTreeMap::new(),
            tries: BTreeMap::new(),
            causes: BTreeMap::new(),
            last,
            limitations: Limitations::default(),
            queue: Queue::default(),
            referrers: Referrers::default(),
            next_claim: None,
            batches: 0,
            time_per_change: Duration::from_millis(1),
        }
    }

    /// Leaves to these zones what is theirs, if they are below this zone and the system stores both together.
    #[must_use]
    pub fn beside(self, zones: impl IntoIterator<Item = Neighbour>) -> Self {
        let below = zones.into_iter().filter(|zone| zone.apex.is_below(&self.apex)).collect();
        Self { below, ..self }
    }

    /// Publishes only while this site has the lease, which replaces the leadership.
    #[doc(hidden)]
    #[must_use]
    pub fn leased(self, lease: ZoneLease) -> Self {
        Self { leadership: Arc::new(Fence::current(lease)), ..self }
    }

    pub(crate) fn lease(&self) -> Option<&ZoneLease> {
        self.leadership.fence().map(|fence| &fence.lease)
    }

    /// Moves on to the lease's current term. What was read in an earlier one is forgotten.
    pub(crate) fn enter_term(&mut self) {
        if let Some(ended) = self.leadership.fence().filter(|fence| !fence.is_current()) {
            self.leadership = Arc::new(Fence::current(ended.lease.clone()));
            self.forget();
        }
    }

    /// Apex of the zone.
    pub fn apex(&self) -> &OwnerName {
        &self.apex
    }

    /// The publisher.
    pub fn publisher(&self) -> &Arc<dyn Publisher> {
        &self.publisher
    }

    /// Tells whether this program may write now.
    pub fn leadership(&self) -> &Arc<dyn Leadership> {
        &self.leadership
    }

    /// The plan of the last comparison of the whole zone, with skipped and held names.
    pub fn last_plan(&self) -> &Plan {
        &self.last
    }

    /// What the publisher cannot express of traffic policies. Every plan and preview updates it.
    pub fn limitations(&self) -> &Limitations {
        &self.limitations
    }

    /// Calls [`Publisher::maintain`] if the state of every name is known. Returns true to be called again at once.
    pub async fn maintain(&self) -> bool {
        // Queued changes go first, and may need health checks that no published set uses.
        if self.queued() > 0 || self.cuts.is_exclusive {
            return false;
        }
        match self.current.as_ref().filter(|_| self.doubtful.is_empty() && self.leadership.holds()) {
            Some(current) => self.publisher.maintain(&self.apex, current, &*self.leadership).await,
            None => false,
        }
    }

    /// The refused names.
    pub fn quarantine(&self) -> &BTreeMap<OwnerName, Quarantined> {
        &self.quarantine
    }

    /// The records in the system, as far as they were read.
    pub fn current(&self) -> Option<&CurrentZone> {
        self.current.as_ref()
    }

    /// When the first refused name is tried again.
    pub fn next_retry(&self) -> Option<Timestamp> {
        self.quarantine.iter().filter(|(name, _)| !self.is_on_its_way(name)).map(|(_, one)| one.until).min()
    }

    /// Names whose wait is over.
    pub fn due(&self, now: Timestamp) -> BTreeSet<OwnerName> {
        self.quarantine
            .iter()
            .filter(|(name, one)| one.until <= now && !self.is_on_its_way(name))
            .map(|(name, _)| name.clone())
            .collect()
    }

    fn is_on_its_way(&self, owner: &OwnerName) -> bool {
        self.queue.get(owner).is_some_and(|entry| entry.state != queue::State::Stale)
    }

    /// Releases the held changes with this checksum, once.
    pub fn release(&mut self, checksum: &str) {
        self.guard.release(checksum);
    }

    /// Takes back a release that was not used.
    pub fn withdraw(&mut self, checksum: &str) {
        self.guard.withdraw(checksum);
    }

    /// Notes what made names change, so that the guard counts by cause. Held names keep the cause that they are held
    /// for; otherwise a large loss could be split into small ones that pass.
    pub fn note_causes(&mut self, causes: impl IntoIterator<Item = (OwnerName, Arc<str>)>) {
        let held: BTreeSet<&OwnerName> = self.last.held_names().collect();
        for (owner, cause) in causes {
            if let Some(lease) = self.lease() {
                lease.note_names([&owner].into_iter(), Knowledge::Changed);
            }
            if held.contains(&owner) {
                self.causes.entry(owner).or_insert(cause);
            } else {
                self.causes.insert(owner, cause);
            }
        }
    }

    /// Notes why names are checked that have not changed; any other cause replaces this one.
    pub fn fill_causes(&mut self, causes: impl IntoIterator<Item = (OwnerName, Arc<str>)>) {
        for (owner, cause) in causes {
            self.causes.entry(owner).or_insert(cause);
        }
    }

    /// The plan for the whole zone from a new reading, guarded, with nothing applied or noted.
    ///
    /// # Errors
    ///
    /// The zone cannot be read.
    pub async fn preview(&self, source: &dyn WantedSource, now: Timestamp) -> Result<Plan, PublishError> {
        self.plan_from(&self.read_zone().await?, source, now).await
    }

    /// The plan for the whole zone, guarded, with nothing noted.
    pub(crate) async fn plan_from(
        &self,
        current: &CurrentZone,
        source: &dyn WantedSource,
        now: Timestamp,
    ) -> Result<Plan, PublishError> {
        let (mut plan, wishes) = self.draft(source, None, current).await?;
        if !wishes.zone_known {
            let why = SkipReason::Unpublishable("no Domain defines this zone; add one, or correct `zones`".to_owned());
            plan.skipped.push(Skipped { owner: self.apex.clone(), why });
        }
        Ok(self.guarded(&mut self.guard.clone(), self.quarantined(plan, now), current, &wishes, now))
    }

    /// Reconciles names with what is wanted now. With [`Scope::Zone`], or if nothing has been read yet, the zone is
    /// read first. Waits for the publisher's rate limit, until nothing more can be sent.
    pub async fn converge(&mut self, source: &dyn WantedSource, scope: Scope, now: Timestamp) -> Step {
        self.enter_term();
        let step = self.plan(source, scope, now).await;
        self.flush(source, step, now).await
    }

    /// Like [`PublishedZone::converge`], but only queues the changes.
    pub(crate) async fn plan(&mut self, source: &dyn WantedSource, scope: Scope, now: Timestamp) -> Step {
        if !self.leadership.holds() {
            self.forget();
            return failed(PublishError::NotLeader, scope);
        }
        let whole = self.current.is_none();
        if let Err(error) = self.read(&scope).await {
            return failed(error, scope);
        }
        self.bring_about(source, if whole { Scope::Zone } else { scope }, now).await
    }

    /// Queues the changes from the known state to what is wanted now.
    async fn bring_about(&mut self, source: &dyn WantedSource, scope: Scope, now: Timestamp) -> Step {
        let Some(current) = self.current.take() else { return Step { again: scope.names(), ..Step::default() } };
        self.note_handovers(&current);
        let planned = self.planned(source, &scope, &current, now).await;
        self.current = Some(current);
        match planned {
            Ok((plan, scope)) => {
                let unchecked = self.lacking_checks(&plan.changes);
                self.enqueue(plan, &scope);
                self.promote_unchecked(source, &unchecked).await;
                Step::default()
            }
            Err(error) => failed(error, scope),
        }
    }

    /// The guarded plan. If something new would be held, the whole zone is planned, so that one checksum covers
    /// everything that is held.
    async fn planned(
        &mut self,
        source: &dyn WantedSource,
        scope: &Scope,
        current: &CurrentZone,
        now: Timestamp,
    ) -> Result<(Plan, Scope), PublishError> {
        if let Scope::Names(names) = scope {
            // Held changes count together with new ones; otherwise a large loss could pass in parts.
            let waiting: BTreeSet<OwnerName> = self.last.held_names().cloned().collect();
            let mut names = names | &waiting;
            let (plan, wishes) = loop {
                let (plan, wishes) = self.draft(source, Some(&names), current).await?;
                self.index_referrers(&plan.changes, current);
                let related = &self.related(&plan.changes, current) | &wishes.related;
                if related.is_subset(&names) {
                    break (plan, wishes);
                }
                names.extend(related);
            };
            let mut guard = self.guard.clone();
            let plan = self.guarded(&mut guard, self.quarantined(plan, now), current, &wishes, now);
            if plan.held_names().all(|owner| waiting.contains(owner)) {
                self.guard = guard;
                return Ok((plan, Scope::Names(names)));
            }
        }
        let (plan, wishes) = self.draft(source, None, current).await?;
        self.index_referrers(&plan.changes, current);
        let mut guard = self.guard.clone();
        let plan = self.guarded(&mut guard, self.quarantined(plan, now), current, &wishes, now);
        self.guard = guard;
        Ok((plan, Scope::Zone))
    }

    /// Applies exactly what has this checksum: the plan; with `force`, also one held part of it, or the plan with
    /// everything held. Other held changes stay held.
    ///
    /// # Errors
    ///
    /// The zone cannot be read; or the plan has changed since (none: nothing was applied).
    pub async fn apply_reviewed(
        &mut self,
        source: &dyn WantedSource,
        checksum: &str,
        force: bool,
        now: Timestamp,
    ) -> Result<Option<Step>, PublishError> {
        let read = self.read_zone().await?;
        if self.queue_reviewed(source, read, checksum, force, now).await?.is_none() {
            return Ok(None);
        }
        Ok(Some(self.flush(source, Step::default(), now).await))
    }

    /// Like [`PublishedZone::apply_reviewed`], but only queues the changes. Returns their names.
    pub(crate) async fn queue_reviewed(
        &mut self,
        source: &dyn WantedSource,
        read: CurrentZone,
        checksum: &str,
        force: bool,
        now: Timestamp,
    ) -> Result<Option<BTreeSet<OwnerName>>, PublishError> {
        let mut plan = self.plan_from(&read, source, now).await?;
        let (skipped, mut held) = (plan.skipped.clone(), plan.held.clone());
        // What a person has released does not count as lost, and is not held again while it is applied.
        let mut released: Vec<String> = Vec::new();
        if force {
            let all = plan.changes.iter().chain(plan.held.iter().flat_map(|held| &held.changes)).cloned().collect();
            let whole = Plan::new(&plan.publisher, plan.zone.clone(), all, plan.skipped.clone());
            if whole.checksum == checksum {
                released.extend(plan.held.iter().map(|held| held.checksum.clone()));
                plan = whole;
            } else if let Some(part) = plan.held.iter().find(|held| held.checksum == checksum) {
                released.push(part.checksum.clone());
                plan = Plan::new(&plan.publisher, plan.zone.clone(), part.changes.clone(), plan.skipped.clone());
            }
        }
        if plan.checksum != checksum {
            return Ok(None);
        }
        held.retain(|part| !released.contains(&part.checksum));
        for checksum in released {
            self.guard.use_up(checksum);
        }
        self.index_referrers(&plan.changes, &read);
        self.current = Some(read);
        let names: BTreeSet<_> = plan.changes.iter().map(|change| change.owner().clone()).collect();
        self.enqueue(plan, &Scope::Names(names.clone()));
        (self.last.skipped, self.last.held) = (skipped, held);
        // The first batch may not follow at once.
        self.queue.round += 1;
        Ok(Some(names))
    }

    /// Removes refused changes that still have to wait.
    fn quarantined(&self, plan: Plan, now: Timestamp) -> Plan {
        let waits = |change: &Change| {
            let one = self.quarantine.get(change.owner())?;
            (one.until > now && is_same(&one.change, change)).then(|| one.words.clone())
        };
        if !plan.changes.iter().any(|change| waits(change).is_some()) {
            return plan;
        }
        let Plan { publisher, zone, changes, mut skipped, .. } = plan;
        let mut kept = Vec::new();
        for change in changes {
            match waits(&change) {
                Some(words) => {
                    skipped.push(Skipped { owner: change.owner().clone(), why: SkipReason::Quarantined(words) });
                }
                None => kept.push(change),
            }
        }
        Plan::new(&publisher, zone, kept, skipped)
    }

    fn guarded(&self, guard: &mut Guard, plan: Plan, current: &CurrentZone, wishes: &Wishes, now: Timestamp) -> Plan {
        let held: BTreeSet<&OwnerName> = self.last.held_names().collect();
        let cause = |owner: &OwnerName| {
            let (told, noted) = (wishes.causes.get(owner), self.causes.get(owner));
            match if held.contains(owner) { noted.or(told) } else { told.or(noted) } {
                Some(cause) => cause.to_string(),
                None => "found when the zone was compared".to_owned(),
            }
        };
        let world = World { current, cause: &cause, zone_known: wishes.zone_known };
        let mut check = |plan| guard.check_new(plan, world, now, &|change| self.queue.has(change));
        if wishes.withdrawn.is_empty() {
            return check(plan);
        }
        let (withdrawn, others): (Vec<_>, _) =
            plan.changes.into_iter().partition(|change| wishes.withdrawn.contains(change.owner()));
        let mut plan = check(Plan::new(&plan.publisher, plan.zone, others, plan.skipped));
        plan.changes.extend(withdrawn);
        Plan { held: plan.held, ..Plan::new(&plan.publisher, plan.zone, plan.changes, plan.skipped) }
    }

    fn note_result(&mut self, owner: &OwnerName, standing: Option<Standing>) {
        let Some(current) = &mut self.current else { return };
        match standing {
            Some(standing) => current.names.insert(owner.clone(), standing),
            None => current.names.remove(owner),
        };
    }

    /// Repeats refused changes of several types one type at a time, so that a refused type blocks no other. The names
    /// stay quarantined until nothing is left to change.
    async fn apply_by_type(&mut self, changes: &BTreeMap<OwnerName, &Change>, applied: &mut Applied) {
        let refused = applied.refused.keys().filter_map(|owner| changes.get(owner));
        let mut open: Vec<_> = refused.map(|change| (change, change.changed_families())).collect();
        // The addresses at a zone cut must stay if its NS records are refused.
        open.retain(|(change, families)| families.len() > 1 && self.cuts.above(change.owner()).is_none());
        while let (false, Some(current)) = (open.is_empty(), &self.current) {
            let parts = open.iter_mut().filter_map(|(change, families)| {
                change.part(families.pop_first()?, current.names.get(change.owner()), self.options)
            });
            let parts = parts.collect();
            let round = apply_changes(&*self.publisher, &self.apex, &self.manager, &self.leadership, parts).await;
            open.retain(|(change, families)| !families.is_empty() && !round.unknown.contains_key(change.owner()));
            applied.calls += round.calls;
            applied.receipts.extend(round.receipts);
            round.done.into_iter().for_each(|(owner, standing)| self.note_result(&owner, standing));
            round.unknown.into_keys().for_each(|owner| self.doubt(owner));
            // Some systems report a refusal as an outage, so only the next call can tell whether the error persists.
            if round.error.is_some_and(|error| !matches!(error, PublishError::Unavailable { .. })) {
                break;
            }
        }
    }

    /// Treats changes as refused that have failed too often without an error.
    fn give_up(&mut self, changes: &BTreeMap<OwnerName, &Change>, applied: &mut Applied) {
        for (owner, words) in std::mem::take(&mut applied.unknown) {
            let Some(&change) = changes.get(&owner) else { continue };
            let known = self.quarantine.get(&owner).is_some_and(|one| is_same(&one.change, change));
            let before = self.tries.remove(&owner).filter(|(_, before)| is_same(before, change));
            let tries = before.map_or(0, |(tries, _)| tries) + 1;
            if known || tries >= MOST_TRIES {
                let words = format!("the system ignores the change without giving a reason: {words}");
                applied.refused.insert(owner, words);
            } else {
                self.tries.insert(owner.clone(), (tries, change.clone()));
                applied.unknown.insert(owner, words);
            }
        }
    }
}

/// True if both changes have the same result.
fn is_same(before: &Change, change: &Change) -> bool {
    before.after() == change.after()
}

/// A failed step; its names are checked again.
fn failed(error: PublishError, scope: Scope) -> Step {
    Step { error: Some(error), again: scope.names(), ..Step::default() }
}

/// The last report, with its entries for these names replaced by the new ones.
fn merged(last: &Plan, plan: Plan, names: &BTreeSet<OwnerName>) -> Plan {
    let skipped = last.skipped.iter().filter(|one| !names.contains(&one.owner)).cloned();
    let skipped = skipped.chain(plan.skipped).collect();
    let mut held: Vec<_> = last.held.clone();
    for one in &mut held {
        one.changes.retain(|change| !names.contains(change.owner()));
    }
    held.retain(|one| !one.changes.is_empty());
    held.extend(plan.held);
    let held = held.into_iter().map(|one| (one.why, one.changes)).collect();
    Plan::new(&last.publisher, last.zone.clone(), Vec::new(), skipped).with_held(plan.changes, held)
}
