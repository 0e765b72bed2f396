//! Reconciles one DNS zone at one provider with the desired records.
//!
//! This module starts no tasks. [`driver`](crate::driver) provides the time and triggers the steps.
//!
//! ```text
//!        read ─► current ─┐
//!   wanted ─► desired ────┼─► plan ─► quarantine ─► guard ─► queue ─► apply ─► current, report
//! ```
//!
//! Invariants:
//! * `current` is the last listing of the zone, plus the changes made since. A name whose state is uncertain is read
//!   again before it is planned.
//! * Nothing is planned before the zone has been read, and a failed read changes no record.
//! * A change is applied only if it matches the newest desired records.
//!
//! A *level* is the global, regional or availability zone name of a service. A level without addresses normally falls
//! back to the next wider one with a CNAME.

mod delegations;
mod desired;
mod fallbacks;
mod handover;
mod health_checks;
mod name_servers;
mod other_writers;
mod outdated;
mod partial;
mod preemption;
mod queue;
mod reading;
mod references;
mod sending;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use mcdns_backoff::Backoff;
use mcdns_dns::OwnerName;
use mcdns_engine::Causes;
use mcdns_model::{Timestamp, check::Diagnostic};
use mcdns_plan::{
    Change, CurrentZone, Guard, GuardOptions, ManagerId, Ownership, Plan, PlanOptions, SkipReason, Skipped, Standing,
    World,
};
use tokio::time::Instant;

use crate::{
    Applied, Leadership, Limitations, PublishError, Publisher, apply_changes,
    delegation::Cuts,
    lease::{Fence, Knowledge, ZoneLease},
    notices::Notices,
};

pub use self::desired::WantedSource;
use self::{desired::DesiredRecords, queue::Queue, references::Referrers};

/// Delays between retries of a quarantined name.
const QUARANTINE_BACKOFF: Backoff = Backoff { first: Duration::from_mins(1), max: Duration::from_hours(1) };
/// How often a change may have no effect, without an error, before it counts as refused. Concurrent writes by others
/// are unlikely to explain that many failures.
const MAX_IGNORED_ATTEMPTS: u32 = 5;
/// A name whose change the provider has refused. It is retried with a backoff.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quarantined {
    /// The provider's error message.
    pub words: String,
    /// Number of refusals.
    pub attempts: u32,
    /// When the change is retried.
    pub until: Timestamp,
    /// The refused change; a different one is tried at once.
    change: Change,
}

/// Another zone that is published to the same provider, possibly with other settings.
#[derive(Clone)]
pub struct Neighbour {
    /// The zone's name.
    pub apex: OwnerName,
    /// The zone's publisher.
    pub publisher: Arc<dyn Publisher>,
}

/// One zone of one publisher.
pub struct PublishedZone {
    publisher: Arc<dyn Publisher>,
    manager: ManagerId,
    apex: OwnerName,
    /// The neighbours whose apex is below this zone's.
    child_zones: Vec<Neighbour>,
    pub(crate) cuts: Cuts,
    options: PlanOptions,
    /// Changes are queued, but never sent.
    pub(crate) is_dry_run: bool,
    leadership: Arc<dyn Leadership>,
    guard: Guard,
    /// The provider's records; `None` until the zone has been read.
    current: Option<CurrentZone>,
    /// The number of our names in `current`.
    pub(crate) published: usize,
    /// Whether `current` was listed for the batch that is about to be sent.
    is_listing_fresh: bool,
    /// Names that may differ from `current` at the provider, and must be read again.
    invalidated: BTreeSet<OwnerName>,
    /// Names that were written or invalidated since the latest listing of the zone began.
    changed_during_read: BTreeSet<OwnerName>,
    /// Names that were written since the listing for a preview began; `None` if no preview is pending.
    changed_during_preview: Option<BTreeSet<OwnerName>>,
    quarantine: BTreeMap<OwnerName, Quarantined>,
    /// Changes with an unknown result, and how many times in a row each was sent.
    attempts: BTreeMap<OwnerName, (u32, Change)>,
    /// The event that changed each name. The deletion guard counts deletions per cause.
    causes: BTreeMap<OwnerName, Arc<str>>,
    last_plan: Plan,
    limitations: Limitations,
    pub(crate) notices: Notices,
    queue: Queue,
    referrers: Referrers,
    /// When to ask the rate limiter again, if it had no tokens.
    next_claim: Option<Instant>,
    /// Number of batches that could not take the whole queue.
    partial_batches: usize,
    /// Batches in a row that were interrupted before they had a result.
    fruitless_batches: u32,
    /// The last batch had routine changes, and failed or was interrupted. Urgent changes then get their own batch.
    has_failing_routine: bool,
    /// The average in the last batch, for estimating the backlog.
    time_per_change: Duration,
}

/// The result of one step.
#[derive(Debug, Clone, Default)]
pub struct Step {
    /// Number of changes applied.
    pub done: usize,
    /// Names to retry, because `error` interrupted their change or because they must be read again.
    pub again: BTreeSet<OwnerName>,
    /// The error that ended the step.
    pub error: Option<PublishError>,
    /// Receipts for [`Publisher::verify`].
    pub receipts: Vec<String>,
    /// Number of calls to [`Publisher::apply`].
    pub calls: usize,
}

/// The part of a zone to reconcile.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// The whole zone, which is read from the provider first.
    Zone,
    /// Only these names, which are compared with the cached records.
    Names(BTreeSet<OwnerName>),
}

impl Scope {
    fn contains(&self, owner: &OwnerName) -> bool {
        match self {
            Self::Zone => true,
            Self::Names(names) => names.contains(owner),
        }
    }

    /// Returns the listed names, or an empty set for the whole zone.
    fn into_names(self) -> BTreeSet<OwnerName> {
        match self {
            Self::Zone => BTreeSet::new(),
            Self::Names(names) => names,
        }
    }
}

impl PublishedZone {
    /// Creates a zone that has not been read yet.
    pub fn new(
        publisher: Arc<dyn Publisher>,
        manager: ManagerId,
        apex: OwnerName,
        options: PlanOptions,
        guard: GuardOptions,
        leadership: Arc<dyn Leadership>,
    ) -> Self {
        let last_plan = Plan::new(publisher.name(), apex.clone(), Vec::new(), Vec::new());
        Self {
            publisher,
            manager,
            apex,
            child_zones: Vec::new(),
            cuts: Cuts::default(),
            options,
            leadership,
            guard: Guard::new(guard),
            is_dry_run: false,
            current: None,
            published: 0,
            is_listing_fresh: false,
            invalidated: BTreeSet::new(),
            changed_during_read: BTreeSet::new(),
            changed_during_preview: None,
            quarantine: BTreeMap::new(),
            attempts: BTreeMap::new(),
            causes: BTreeMap::new(),
            last_plan,
            limitations: Limitations::default(),
            notices: Notices::default(),
            queue: Queue::default(),
            referrers: Referrers::default(),
            next_claim: None,
            partial_batches: 0,
            fruitless_batches: 0,
            has_failing_routine: false,
            time_per_change: Duration::from_millis(1),
        }
    }

    /// Registers other zones at the same provider. If one is below this zone and the provider stores both together,
    /// this zone does not touch its names.
    #[must_use]
    pub fn beside(self, zones: impl IntoIterator<Item = Neighbour>) -> Self {
        let child_zones = zones.into_iter().filter(|zone| zone.apex.is_below(&self.apex)).collect();
        Self { child_zones, ..self }
    }

    /// Publishes only while this site holds the publishing lease, which replaces the leadership given to the
    /// constructor.
    #[doc(hidden)]
    #[must_use]
    pub fn leased(self, lease: ZoneLease) -> Self {
        Self { leadership: Arc::new(Fence::current(lease)), ..self }
    }

    /// Reads and plans, but writes nothing.
    #[doc(hidden)]
    #[must_use]
    pub fn dry_run(self) -> Self {
        Self { is_dry_run: true, ..self }
    }

    pub(crate) fn lease(&self) -> Option<&ZoneLease> {
        self.leadership.fence().map(|fence| &fence.lease)
    }

    /// Switches to the current term of the publishing lease, and discards what was read and queued in an earlier term.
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

    /// Tells whether this replica may write now.
    pub fn leadership(&self) -> &Arc<dyn Leadership> {
        &self.leadership
    }

    /// The plan of the last comparison of the whole zone, with skipped and held names.
    pub fn last_plan(&self) -> &Plan {
        &self.last_plan
    }

    /// The features of traffic policies that the publisher cannot express. Every plan and preview updates them.
    pub fn limitations(&self) -> &Limitations {
        &self.limitations
    }

    /// The findings about names that are published. Every plan and preview updates them.
    #[doc(hidden)]
    pub fn notices(&self) -> Vec<Diagnostic> {
        self.notices.findings(self.publisher.name(), &self.apex, self.is_dry_run)
    }

    /// Calls [`Publisher::maintain`] if the state of every name is known. Returns true to be called again at once.
    pub async fn maintain(&self) -> bool {
        // Queued changes go first, and may need health checks that no published set uses.
        if self.queued() > 0 || self.cuts.is_exclusive || self.is_dry_run {
            return false;
        }
        match self.current.as_ref().filter(|_| self.invalidated.is_empty() && self.leadership.holds()) {
            Some(current) => self.publisher.maintain(&self.apex, current, &*self.leadership).await,
            None => false,
        }
    }

    /// The refused names.
    pub fn quarantine(&self) -> &BTreeMap<OwnerName, Quarantined> {
        &self.quarantine
    }

    /// The cached records of the provider; `None` if the zone has not been read.
    pub fn current(&self) -> Option<&CurrentZone> {
        self.current.as_ref()
    }

    /// When the next quarantined name is due for a retry.
    pub fn next_retry(&self) -> Option<Timestamp> {
        self.quarantine.iter().filter(|(name, _)| !self.is_pending(name)).map(|(_, entry)| entry.until).min()
    }

    /// The quarantined names that are due for a retry.
    pub fn due(&self, now: Timestamp) -> BTreeSet<OwnerName> {
        self.quarantine
            .iter()
            .filter(|(name, entry)| entry.until <= now && !self.is_pending(name))
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Whether the name has a queued change that does not need a new plan.
    fn is_pending(&self, owner: &OwnerName) -> bool {
        self.queue.get(owner).is_some_and(|entry| entry.state != queue::ChangeState::Stale)
    }

    /// Releases the held changes with this checksum, once.
    pub fn release(&mut self, checksum: &str) {
        self.guard.release(checksum);
    }

    /// Cancels a release that has not been used.
    pub fn withdraw(&mut self, checksum: &str) {
        self.guard.withdraw(checksum);
    }

    /// Records why names have changed, because the deletion guard counts per cause. A held name keeps its original
    /// cause; otherwise a mass deletion could be split into small ones that pass the guard.
    pub fn note_causes(&mut self, causes: impl IntoIterator<Item = (OwnerName, Arc<str>)>) {
        let held: BTreeSet<&OwnerName> = self.last_plan.held_names().collect();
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

    /// Records a cause only for names that have none yet. Use it for names that are checked without having changed.
    pub fn fill_causes(&mut self, causes: impl IntoIterator<Item = (OwnerName, Arc<str>)>) {
        for (owner, cause) in causes {
            self.causes.entry(owner).or_insert(cause);
        }
    }

    /// Reads the zone and returns its plan, including what the deletion guard would hold. Nothing is applied or queued.
    ///
    /// # Errors
    ///
    /// The zone cannot be read.
    pub async fn preview(&self, source: &dyn WantedSource, now: Timestamp) -> Result<Plan, PublishError> {
        self.plan_from(&self.read_zone().await?, source, now).await
    }

    /// Like [`PublishedZone::preview`], for records that the caller has read.
    pub(crate) async fn plan_from(
        &self,
        current: &CurrentZone,
        source: &dyn WantedSource,
        now: Timestamp,
    ) -> Result<Plan, PublishError> {
        let (mut plan, desired) = self.draft(source, None, current).await?;
        if !desired.zone_known {
            let why = SkipReason::Unpublishable("no Domain defines this zone; add one, or correct `zones`".to_owned());
            plan.skipped.push(Skipped { owner: self.apex.clone(), why });
        }
        Ok(self.apply_guard(&mut self.guard.clone(), self.skip_quarantined(plan, now), current, &desired, now))
    }

    /// Reconciles names with the desired records. With [`Scope::Zone`], or if nothing has been read yet, the zone is
    /// read first. It waits for the publisher's rate limit, and returns when nothing more can be sent.
    pub async fn converge(&mut self, source: &dyn WantedSource, scope: Scope, now: Timestamp) -> Step {
        self.enter_term();
        let step = self.plan(source, scope, now).await;
        self.flush(source, step, now).await
    }

    /// Like [`PublishedZone::converge`], but only queues the changes.
    pub(crate) async fn plan(&mut self, source: &dyn WantedSource, scope: Scope, now: Timestamp) -> Step {
        if !self.leadership.holds() {
            self.forget();
            return failed_step(PublishError::NotLeader, scope);
        }
        self.is_listing_fresh = false;
        match self.read(&scope).await {
            // A new listing may show that any name has changed, as after a restore of the provider.
            Ok(true) => match self.plan_and_enqueue(source, Scope::Zone, now).await {
                Step { error: Some(error), .. } => failed_step(error, scope),
                step => step,
            },
            Ok(false) => self.plan_and_enqueue(source, scope, now).await,
            Err(error) => failed_step(error, scope),
        }
    }

    /// Plans the scope against the cached records, and queues the changes.
    async fn plan_and_enqueue(&mut self, source: &dyn WantedSource, scope: Scope, now: Timestamp) -> Step {
        let Some(current) = self.current.take() else { return Step { again: scope.into_names(), ..Step::default() } };
        self.subscribe_to_handovers(&current);
        let planned = self.guarded_plan(source, &scope, &current, now).await;
        self.current = Some(current);
        match planned {
            Ok((plan, scope)) => {
                let unchecked = self.names_missing_checks(&plan.changes);
                self.enqueue(plan, &scope);
                self.promote_unchecked(source, &unchecked).await;
                Step::default()
            }
            Err(error) => failed_step(error, scope),
        }
    }

    /// Returns the plan after the quarantine and the deletion guard, with the scope that it covers. If the guard would
    /// hold another name, the whole zone is planned, so that one checksum covers everything that is held.
    async fn guarded_plan(
        &mut self,
        source: &dyn WantedSource,
        scope: &Scope,
        current: &CurrentZone,
        now: Timestamp,
    ) -> Result<(Plan, Scope), PublishError> {
        if let Scope::Names(names) = scope {
            // Held changes count together with new ones; otherwise a mass deletion could pass in parts.
            let already_held: BTreeSet<OwnerName> = self.last_plan.held_names().cloned().collect();
            let mut names = names | &already_held;
            let (plan, desired) = loop {
                let (plan, desired) = self.draft(source, Some(&names), current).await?;
                self.referrers.index(&plan.changes, current);
                let related = &self.dependencies(&plan.changes, current) | &desired.related;
                if related.is_subset(&names) {
                    break (plan, desired);
                }
                names.extend(related);
            };
            let mut guard = self.guard.clone();
            let plan = self.apply_guard(&mut guard, self.skip_quarantined(plan, now), current, &desired, now);
            if plan.held_names().all(|owner| already_held.contains(owner)) {
                self.guard = guard;
                return Ok((plan, Scope::Names(names)));
            }
        }
        let (plan, desired) = self.draft(source, None, current).await?;
        self.referrers.index(&plan.changes, current);
        let mut guard = self.guard.clone();
        let plan = self.apply_guard(&mut guard, self.skip_quarantined(plan, now), current, &desired, now);
        self.guard = guard;
        Ok((plan, Scope::Zone))
    }

    /// Applies the plan if it has this checksum. With `force`, the checksum may also be that of one hold, or of the
    /// plan including all holds. Other held changes stay held.
    ///
    /// Returns `None`, and applies nothing, if the checksum no longer matches.
    ///
    /// # Errors
    ///
    /// The zone cannot be read.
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
        // The guard neither counts the changes that an operator has released, nor holds them again while they are
        // applied.
        let mut released: Vec<String> = Vec::new();
        if force {
            let all = plan.changes.iter().chain(plan.held.iter().flat_map(|held| &held.changes)).cloned().collect();
            let full_plan = Plan::new(&plan.publisher, plan.zone.clone(), all, plan.skipped.clone());
            if full_plan.checksum == checksum {
                released.extend(plan.held.iter().map(|held| held.checksum.clone()));
                plan = full_plan;
            } else if let Some(part) = plan.held.iter().find(|held| held.checksum == checksum) {
                released.push(part.checksum.clone());
                plan = Plan::new(&plan.publisher, plan.zone.clone(), part.changes.clone(), plan.skipped.clone());
            }
        }
        if plan.checksum != checksum {
            return Ok(None);
        }
        if self.is_dry_run {
            let words = format!("publisher {} has policy: dry-run; set policy: sync to write", plan.publisher);
            return Err(PublishError::Denied { words });
        }
        held.retain(|part| !released.contains(&part.checksum));
        for checksum in released {
            self.guard.use_up(checksum);
        }
        self.replace_cache(read);
        if let Some(current) = &self.current {
            self.referrers.index(&plan.changes, current);
        }
        let names: BTreeSet<_> = plan.changes.iter().map(|change| change.owner().clone()).collect();
        self.enqueue(plan, &Scope::Names(names.clone()));
        (self.last_plan.skipped, self.last_plan.held) = (skipped, held);
        // The first batch may be delayed, so its changes must be checked again before they are sent.
        self.queue.generation += 1;
        Ok(Some(names))
    }

    /// Skips the quarantined changes that are not due for a retry.
    fn skip_quarantined(&self, plan: Plan, now: Timestamp) -> Plan {
        let refusal = |change: &Change| {
            let entry = self.quarantine.get(change.owner())?;
            (entry.until > now && has_same_result(&entry.change, change)).then(|| entry.words.clone())
        };
        if !plan.changes.iter().any(|change| refusal(change).is_some()) {
            return plan;
        }
        let Plan { publisher, zone, changes, mut skipped, .. } = plan;
        let mut kept = Vec::new();
        for change in changes {
            match refusal(&change) {
                Some(message) => {
                    skipped.push(Skipped { owner: change.owner().clone(), why: SkipReason::Quarantined(message) });
                }
                None => kept.push(change),
            }
        }
        Plan::new(&publisher, zone, kept, skipped)
    }

    /// Holds the changes that the deletion guard does not allow. Withdrawn names bypass the guard, and so do
    /// the deletions of a dynamic update, whose client has named each record.
    fn apply_guard(
        &self,
        guard: &mut Guard,
        plan: Plan,
        current: &CurrentZone,
        desired: &DesiredRecords,
        now: Timestamp,
    ) -> Plan {
        let held: BTreeSet<&OwnerName> = self.last_plan.held_names().collect();
        let cause = |owner: &OwnerName| {
            let (from_source, recorded) = (desired.causes.get(owner), self.causes.get(owner));
            match if held.contains(owner) { recorded.or(from_source) } else { from_source.or(recorded) } {
                Some(cause) => cause.to_string(),
                None => "found when the zone was compared".to_owned(),
            }
        };
        let world = World { current, cause: &cause, zone_known: desired.zone_known };
        let mut check =
            |plan| guard.check_new(plan, world, now, &|change| self.queue.contains(change), desired.held.clone());
        let is_requested = |owner: &OwnerName| {
            desired.zone_known && cause(owner) == Causes::dynamic_update(self.cuts.above(owner).unwrap_or(&self.apex))
        };
        let is_exempt = |change: &Change| {
            desired.withdrawn.contains(change.owner())
                || matches!(change, Change::Delete { before, .. } if before.former.is_none() && is_requested(change.owner()))
        };
        if !plan.changes.iter().any(is_exempt) {
            return check(plan);
        }
        let (withdrawn, others): (Vec<_>, _) = plan.changes.into_iter().partition(is_exempt);
        let mut plan = check(Plan::new(&plan.publisher, plan.zone, others, plan.skipped));
        plan.changes.extend(withdrawn);
        Plan { held: plan.held, ..Plan::new(&plan.publisher, plan.zone, plan.changes, plan.skipped) }
    }

    fn replace_cache(&mut self, listing: CurrentZone) {
        self.published = listing.ours().count();
        self.referrers.is_complete = false;
        if self.queue.names().len() == 0 {
            self.referrers = Referrers::default();
        }
        (self.current, self.is_listing_fresh) = (Some(listing), false);
    }

    fn update_cache(&mut self, owner: &OwnerName, existing: Option<Standing>) {
        let Some(current) = &mut self.current else { return };
        let count = |one: Option<&Standing>| usize::from(one.is_some_and(|one| one.ownership == Ownership::Ours));
        self.published += count(existing.as_ref());
        if let Some(own) =
            existing.as_ref().filter(|one| self.referrers.is_complete && one.ownership == Ownership::Ours)
        {
            self.referrers.add(&own.group);
        }
        let before = match existing {
            Some(existing) => current.names.insert(owner.clone(), existing),
            None => current.names.remove(owner),
        };
        self.published -= count(before.as_ref());
    }

    /// Retries refused changes that affect several record types, one type at a time, so that a refused type does not
    /// block the others. The names stay quarantined until nothing is left to change.
    async fn apply_by_type(&mut self, changes: &BTreeMap<OwnerName, &Change>, applied: &mut Applied) {
        let refused = applied.refused.keys().filter_map(|owner| changes.get(owner));
        let mut remaining: Vec<_> = refused.map(|change| (change, change.changed_families())).collect();
        // The addresses at a zone cut must stay if its NS records are refused.
        remaining.retain(|(change, families)| families.len() > 1 && self.cuts.above(change.owner()).is_none());
        while let (false, Some(current)) = (remaining.is_empty(), &self.current) {
            let parts = remaining.iter_mut().filter_map(|(change, families)| {
                change.part(families.pop_first()?, current.names.get(change.owner()), self.options)
            });
            let parts = parts.collect();
            let result = apply_changes(&*self.publisher, &self.apex, &self.manager, &self.leadership, parts).await;
            remaining.retain(|(change, families)| !families.is_empty() && !result.unknown.contains_key(change.owner()));
            applied.calls += result.calls;
            applied.receipts.extend(result.receipts);
            result.done.into_iter().for_each(|(owner, existing)| self.update_cache(&owner, existing));
            result.unknown.into_keys().for_each(|owner| self.doubt(owner));
            // Some providers report a refusal as an outage, so only the next call can tell whether the error persists.
            if result.error.is_some_and(|error| !matches!(error, PublishError::Unavailable { .. })) {
                break;
            }
        }
    }

    /// Marks a change as refused once the provider has ignored it too often without an error.
    fn refuse_ignored_changes(&mut self, changes: &BTreeMap<OwnerName, &Change>, applied: &mut Applied) {
        for (owner, message) in std::mem::take(&mut applied.unknown) {
            let Some(&change) = changes.get(&owner) else { continue };
            let is_quarantined =
                self.quarantine.get(&owner).is_some_and(|entry| has_same_result(&entry.change, change));
            let before = self.attempts.remove(&owner).filter(|(_, before)| has_same_result(before, change));
            let attempts = before.map_or(0, |(attempts, _)| attempts) + 1;
            if is_quarantined || attempts >= MAX_IGNORED_ATTEMPTS {
                let message = format!("the system ignores the change without giving a reason: {message}");
                applied.refused.insert(owner, message);
            } else {
                self.attempts.insert(owner.clone(), (attempts, change.clone()));
                applied.unknown.insert(owner, message);
            }
        }
    }
}

/// True if both changes have the same result.
fn has_same_result(before: &Change, change: &Change) -> bool {
    before.after() == change.after()
}

/// Returns a failed step that asks for the names of the scope to be retried.
fn failed_step(error: PublishError, scope: Scope) -> Step {
    Step { error: Some(error), again: scope.into_names(), ..Step::default() }
}

/// Returns `plan`, which covers only `names`, with the other skipped and held names of the last plan.
fn merge_plans(last_plan: &Plan, plan: Plan, names: &BTreeSet<OwnerName>) -> Plan {
    let skipped = last_plan.skipped.iter().filter(|entry| !names.contains(&entry.owner)).cloned();
    let skipped = skipped.chain(plan.skipped).collect();
    let mut held: Vec<_> = last_plan.held.clone();
    for entry in &mut held {
        entry.changes.retain(|change| !names.contains(change.owner()));
    }
    held.retain(|entry| !entry.changes.is_empty());
    held.extend(plan.held);
    let held = held.into_iter().map(|entry| (entry.why, entry.changes)).collect();
    Plan::new(&last_plan.publisher, last_plan.zone.clone(), Vec::new(), skipped).with_held(plan.changes, held)
}
