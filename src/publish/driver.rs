//! The task behind each zone of each publisher, which decides when to do what.
//!
//! ```text
//!   a name changed ──► at once            ┐
//!   every 10 min, jittered ──► whole zone ├─ one step at a time, while this program has the lock
//!   a refused name is due           │
//!   somebody else wrote (watch)           ┘
//! ```
//!
//! A step plans what is due, and sends one batch of the queue, so an urgent change overtakes a long plan.
//!
//! Names that change during a step are collected and handled in the next one, in their newest state. An error makes the
//! task wait, but never ends it. Zones of one publisher are read one after the other. Names that change in a zone while
//! it is being read are published meanwhile: reading 10,000 names takes a noticeable time. A plan that a client asks for has
//! a reading of its own.

use std::{
    collections::{BTreeSet, hash_map::DefaultHasher},
    hash::{Hash, Hasher},
    sync::{Arc, PoisonError, atomic::Ordering},
    time::Duration,
};

use futures::{StreamExt, future::BoxFuture};
use mcdns_backoff::Backoff;
use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_plan::{CurrentZone, Plan};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, oneshot, watch},
    time::Instant,
};
use tracing::{Instrument, info, warn};

use crate::{
    Cause, Drift, PublishError, PublishedZone, Publisher, Reviewed, Scope, Step, Timing, WantedSource, ZoneHandle,
    ZoneReport,
    inbox::{Ends, Inbox, Informed, Pending},
    lease::{Fence, Knowledge, LeaseStatus, ZoneLease},
    pause::Pause,
    review::Review,
    usage::ZoneUsage,
};

/// The time between the first two comparisons of a new lease holder, and until the first after an unanswered write.
const FIRST_RECHECK: Duration = Duration::from_secs(10);

/// Starts the task of a zone. `comparing` has one permit for each zone of the publisher that may be read concurrently.
pub fn start(
    zone: PublishedZone,
    source: Arc<dyn WantedSource>,
    comparing: Arc<Semaphore>,
    timing: Timing,
) -> ZoneHandle {
    let inbox = Arc::new(Inbox::default());
    let source = Arc::new(Informed { source, inbox: inbox.clone() });
    let (told, report) = watch::channel(ZoneReport::new(zone.config()));
    let (newest, receipts) = watch::channel(String::new());
    let follower = follow(zone.publisher().clone(), zone.apex().clone(), (newest.clone(), receipts), inbox.clone());
    let (limitations, lease, cuts) = (zone.limitations().clone(), zone.lease().cloned(), zone.config().cuts.clone());
    let (notices, is_dry_run) = (zone.shared_notices(), zone.config().is_dry_run);
    let driver = Driver {
        zone,
        source,
        comparing,
        timing,
        inbox: inbox.clone(),
        told,
        began: Instant::now(),
        failures: 0,
        unsure: 0,
        pause: None,
        has_unplanned: true,
        next_comparison: None,
        unanswered: None,
        stale: true,
        reading: None,
        read: None,
        previewing: None,
        askers: Vec::new(),
        reviews: Vec::new(),
        applying: Vec::new(),
        newest,
        _follower: Ends(tokio::spawn(follower)),
        lease: LeaseStatus::default(),
        _renewer: lease.clone().map(|lease| Ends(tokio::spawn(lease.run()))),
        offer: None,
        is_compared: false,
        rounds: 0,
    };
    let span = tracing::debug_span!("publish", publisher = driver.zone.publisher().name(), zone = %driver.zone.apex());
    let task = tokio::spawn(driver.run().instrument(span));
    ZoneHandle { inbox, report, limitations, notices, is_dry_run, lease, cuts, _task: Arc::new(Ends(task)) }
}

struct Driver {
    zone: PublishedZone,
    source: Arc<Informed>,
    comparing: Arc<Semaphore>,
    timing: Timing,
    inbox: Arc<Inbox>,
    told: watch::Sender<ZoneReport>,
    began: Instant,
    /// Errors in a row.
    failures: u32,
    /// Consecutive steps that may not have done everything.
    unsure: u32,
    pause: Option<Pause>,
    /// Names have changed that could not be planned yet, so any of them may be a failover.
    has_unplanned: bool,
    next_comparison: Option<Instant>,
    /// When a write last got no answer. It may still take effect after its names were read again.
    unanswered: Option<Instant>,
    /// The whole zone is to be compared as soon as possible.
    stale: bool,
    /// The next part of a comparison: waiting for the permit, then for the reading.
    reading: Option<BoxFuture<'static, Reading>>,
    /// A reading that has not been compared yet.
    read: Option<Result<CurrentZone, PublishError>>,
    /// The reading for a requested plan, and the clients that wait for it.
    previewing: Option<BoxFuture<'static, Result<CurrentZone, PublishError>>>,
    askers: Vec<oneshot::Sender<Result<Plan, PublishError>>>,
    /// Requests to apply a plan, which wait for the same reading.
    reviews: Vec<(String, bool, oneshot::Sender<Reviewed>)>,
    applying: Vec<Review>,
    /// The receipt of the newest change, for the task that follows it; empty once there is nothing to wait for.
    newest: watch::Sender<String>,
    _follower: Ends<()>,
    /// The status of the lease when it was last looked at.
    lease: LeaseStatus,
    _renewer: Option<Ends<()>>,
    /// The current checksum in the release annotation.
    offer: Option<String>,
    /// True if the zone has been compared since this program began to write.
    is_compared: bool,
    rounds: u64,
}

/// The progress of a comparison.
enum Reading {
    /// The permit has been granted.
    Turn(Option<OwnedSemaphorePermit>),
    /// The zone has been read.
    Done(Result<CurrentZone, PublishError>),
}

/// What woke the task.
enum Woken {
    Inbox,
    Time,
    Leadership,
    Reading(Reading),
    Preview(Result<CurrentZone, PublishError>),
    Drift(Option<Result<Drift, PublishError>>),
}

impl Driver {
    async fn run(mut self) {
        let (publisher, apex) = (self.zone.publisher().clone(), self.zone.apex().clone());
        let mut drift = None;
        let mut led = None;
        loop {
            self.zone.enter_term();
            let leadership = self.zone.leadership().clone();
            let leads = leadership.holds();
            let term = leads.then(|| leadership.fence().cloned());
            if term != led {
                led = term;
                self.read_anew();
                self.is_compared = false;
                if let Some(checksum) = &self.offer {
                    // Another zone may use the permit meanwhile.
                    self.zone.withdraw(checksum);
                }
                (self.failures, self.unsure, self.pause) = (0, 0, None);
                drift = None;
                self.told.send_modify(|report| report.begin_or_end(self.zone.config(), leads));
            }
            self.note_lease(leads);
            if !leads {
                let mut pending = self.inbox.lock();
                if let Some(lease) = self.zone.lease() {
                    lease.note_names(pending.names.keys(), Knowledge::Changed);
                }
                // A new leader compares everything first.
                pending.drop_changes();
            }
            self.answer(leads);
            if leads && self.pause_end().is_none_or(|time| time <= Instant::now()) {
                // A watch of etcd also renews the lease of the keys, which is a write.
                if drift.is_none() && !self.zone.config().is_dry_run {
                    // Watch before reading, so that no change is missed in between.
                    drift = publisher.changes(&apex);
                }
                match self.read.take() {
                    Some(read) => self.compare(read).await,
                    None => self.step().await,
                }
                if self.is_compared && self.failures == 0 {
                    self.pass_barriers().await;
                    if self.zone.maintain().await {
                        self.inbox.filled.notify_one();
                    }
                }
            }
            let wake = if leads { self.next_wake() } else { None };
            let woken = tokio::select! {
                () = self.inbox.filled.notified() => Woken::Inbox,
                () = sleep_until(wake) => Woken::Time,
                () = leadership.until(!leads) => Woken::Leadership,
                () = lease_changed(leadership.fence(), &self.lease) => Woken::Leadership,
                reading = finished(&mut self.reading) => Woken::Reading(reading),
                read = finished(&mut self.previewing) => Woken::Preview(read),
                event = next(&mut drift) => Woken::Drift(event),
            };
            match woken {
                Woken::Drift(Some(Ok(Drift::Name(owner)))) => {
                    self.zone.doubt(owner.clone());
                    self.inbox.lock().again.insert(owner, Cause::Drift);
                }
                Woken::Drift(Some(Ok(Drift::Zone))) => self.stale = true,
                Woken::Drift(end) => {
                    // The stream has ended and changes may have been missed: compare, then watch again.
                    drift = None;
                    self.stale = true;
                    if let Some(Err(error)) = end {
                        self.failed(&error);
                    } else {
                        let until = Instant::now() + self.timing.first_wait;
                        self.pause = Some(Pause { until, urgent_until: until });
                    }
                }
                Woken::Reading(Reading::Turn(permit)) => {
                    let reading = self.zone.begin_reading();
                    // In a task of its own, so that neither its waiting nor its permit depends on a step.
                    let reading = async move { (reading.await, drop(permit)).0 };
                    let task = Ends(tokio::spawn(reading.in_current_span()));
                    self.reading = Some(Box::pin(async move { Reading::Done(done(task).await) }));
                }
                Woken::Reading(Reading::Done(read)) => {
                    self.reading = None;
                    self.read = Some(read);
                }
                Woken::Preview(read) => self.previewed(read).await,
                Woken::Inbox | Woken::Time | Woken::Leadership => {}
            }
        }
    }

    /// Follows the status of the lease. A standby makes no other calls, so it reports the lease's errors.
    fn note_lease(&mut self, leads: bool) {
        let Some(lease) = self.zone.lease() else { return };
        let before = std::mem::replace(&mut self.lease, lease.status());
        self.stale |= before.behind != self.lease.behind
            || before.gap != self.lease.gap
            || before.repeated != self.lease.repeated;
        self.told.send_if_modified(|report| {
            if !leads {
                report.last_error = self.lease.error.as_ref().map(|error| format!("the lease record: {error}"));
                report.last_error_kind = self.lease.error.as_ref().map(PublishError::kind);
            }
            before != self.lease
        });
    }

    /// Answers requests for plans.
    fn answer(&mut self, leads: bool) {
        let (previews, reviews, releases, offer) = {
            let mut pending = self.inbox.lock();
            let Pending { previews, reviews, releases, offer, .. } = &mut *pending;
            // Requests that arrive during a reading wait for the next one.
            let previews = if self.previewing.is_none() { std::mem::take(previews) } else { Vec::new() };
            let reviews = if self.previewing.is_none() || !leads { std::mem::take(reviews) } else { Vec::new() };
            (previews, reviews, std::mem::take(releases), offer.clone())
        };
        self.take_offer(offer);
        for checksum in releases {
            self.zone.release(&checksum);
        }
        self.reviews.extend(reviews);
        if !leads {
            self.end_reviews();
        }
        if self.previewing.is_none() && !(previews.is_empty() && self.reviews.is_empty()) {
            self.askers = previews;
            let task = Ends(tokio::spawn(self.zone.begin_preview().in_current_span()));
            self.previewing = Some(Box::pin(done(task)));
        }
    }

    /// Answers the requests that waited for this reading, and queues the plans to apply.
    async fn previewed(&mut self, read: Result<CurrentZone, PublishError>) {
        self.previewing = None;
        let (read, now) = (self.zone.end_preview(read), self.now());
        self.stale |= read.as_ref().is_ok_and(|read| self.zone.state().cache.differs_from(read));
        if !self.askers.is_empty() {
            let plan = match &read {
                Ok(read) => self.zone.plan_from(read, &*self.source, now).await,
                Err(error) => Err(error.clone()),
            };
            for asker in self.askers.drain(..) {
                // Whoever asked may have gone.
                let _ = asker.send(plan.clone());
            }
        }
        for (checksum, force, asker) in std::mem::take(&mut self.reviews) {
            let queued = match read.clone() {
                Ok(read) => self.zone.queue_reviewed(&*self.source, read, &checksum, force, now).await,
                Err(error) => Err(error),
            };
            match queued {
                Ok(Some(names)) => {
                    self.applying.push(Review::new(names, asker));
                    self.pause = None;
                    self.refresh_with(|_| ());
                }
                Ok(None) => _ = asker.send(Reviewed::Outdated),
                Err(error) => _ = asker.send(Reviewed::Failed(error)),
            }
        }
    }

    /// Tells the clients that apply plans that the term has ended.
    fn end_reviews(&mut self) {
        for (_, _, asker) in self.reviews.drain(..) {
            let _ = asker.send(Reviewed::Failed(PublishError::NotLeader));
        }
        self.advance_reviews(&Step { error: Some(PublishError::NotLeader), ..Step::default() }, &[]);
    }

    fn advance_reviews(&mut self, step: &Step, done: &[OwnerName]) {
        self.applying = self.applying.drain(..).filter_map(|review| review.advance(&self.zone, step, done)).collect();
    }

    /// Sends one batch, unless the planning has failed.
    async fn send(&mut self, planned: Step) -> Step {
        let (step, done) = if planned.error.is_none() {
            let pending = self.zone.queued();
            self.told.send_if_modified(|report| {
                report.pending = report.pending.max(pending);
                pending > 0 && std::mem::take(&mut report.in_sync)
            });
            self.zone.send(&*self.source, self.now()).await
        } else {
            (planned, Vec::new())
        };
        // A delegation proceeds in steps, each of which is planned from the result of the last.
        for cut in self.zone.config().cuts.zones.iter().filter(|cut| done.contains(cut)) {
            self.inbox.fill(|pending| _ = pending.again.insert(cut.clone(), Cause::Delegation));
        }
        // So does a takeover, whose second step may be held.
        let skipped = &self.zone.last_plan().skipped;
        for name in done.iter().filter(|name| skipped.binary_search_by(|one| one.owner.cmp(name)).is_ok()) {
            self.inbox.fill(|pending| _ = pending.again.insert(name.clone(), Cause::Retry));
        }
        // The checksum of a hold covers the published records.
        if let Some(name) = self.zone.last_plan().held_names().find(|name| done.contains(name)) {
            self.inbox.fill(|pending| _ = pending.again.insert(name.clone(), Cause::Retry));
        }
        self.advance_reviews(&step, &done);
        step
    }

    /// Answers each barrier whose names the system holds, once the newest change is in force.
    async fn pass_barriers(&mut self) {
        let barriers = std::mem::take(&mut self.inbox.lock().barriers);
        for (names, mut asker) in barriers.into_iter().filter(|(_, asker)| !asker.is_closed()) {
            if self.zone.prioritize(&names) || self.is_comparing() || !self.zone.holds(&*self.source, &names).await {
                self.inbox.lock().barriers.push((names, asker));
                continue;
            }
            let (publisher, apex) = (self.zone.publisher().clone(), self.zone.apex().clone());
            let mut receipt = self.newest.borrow().clone();
            if let Some(fence) = self.zone.leadership().fence() {
                // Another site may have taken over unnoticed. This receipt also covers the previous holder's changes.
                let Ok(renewal) = fence.renew(None).await else { continue };
                receipt = renewal.unwrap_or(receipt);
            }
            tokio::spawn(async move {
                let is_in_force = receipt.is_empty()
                    || tokio::select! {
                        verified = publisher.verify(&apex, &receipt) => verified.is_ok(),
                        () = asker.closed() => false,
                    };
                if is_in_force {
                    let _ = asker.send(());
                }
            });
        }
    }

    /// Notes the checksum of the release annotation.
    fn take_offer(&mut self, offer: Option<String>) {
        if offer == self.offer {
            return;
        }
        if let Some(before) = std::mem::replace(&mut self.offer, offer) {
            self.zone.withdraw(&before);
        }
        let Some(checksum) = self.offer.as_deref().filter(|_| self.is_compared) else { return };
        self.zone.release(checksum);
        self.stale |= self.zone.last_plan().held.iter().any(|held| held.checksum == *checksum);
    }

    /// Handles due names, and begins a comparison if one is due.
    async fn step(&mut self) {
        let now = self.now();
        let mut looked_at = self.take_names();
        if std::mem::take(&mut self.inbox.lock().zone) {
            (self.stale, self.has_unplanned) = (true, true);
        }
        let unread = self.zone.needs_reading();
        if !unread {
            let due = self.zone.due(now);
            self.zone.note_rechecked(due.iter().map(|owner| (owner.clone(), Cause::Retry)));
            looked_at.extend(due);
        }
        self.stale |= self.next_comparison.is_some_and(|time| time <= Instant::now());
        if self.reading.is_none() && (self.stale || unread) {
            self.begin_comparison();
        }
        // The comparison covers the other names too.
        looked_at.retain(|owner| self.zone.is_known(owner));
        let pending = looked_at.len() + self.zone.queued() + usize::from(self.is_comparing());
        self.told.send_if_modified(|report| std::mem::replace(&mut report.pending, pending) != pending);
        let (plans, queued) = (!looked_at.is_empty(), self.zone.queued());
        let planned =
            if plans { self.zone.plan(&*self.source, Scope::Names(looked_at), now).await } else { Step::default() };
        self.has_unplanned &= planned.error.is_some() || self.is_comparing();
        let step = self.send(planned).await;
        if plans || step.calls > 0 || step.error.is_some() || !step.again.is_empty() || queued != self.zone.queued() {
            self.settle(step);
        }
    }

    /// Takes the names from the inbox, and notes their causes.
    fn take_names(&mut self) -> BTreeSet<OwnerName> {
        let (names, again) = {
            let mut pending = self.inbox.lock();
            (std::mem::take(&mut pending.names), std::mem::take(&mut pending.again))
        };
        self.has_unplanned |= !names.is_empty();
        let looked_at = names.keys().chain(again.keys()).cloned().collect();
        self.zone.note_changed(names.into_iter().collect());
        self.zone.note_rechecked(again);
        looked_at
    }

    fn begin_comparison(&mut self) {
        self.stale = false;
        self.next_comparison = None;
        let turn = self.comparing.clone().acquire_owned();
        // The semaphore is never closed.
        self.reading = Some(Box::pin(async move { Reading::Turn(turn.await.ok()) }));
    }

    /// Compares a reading of the zone with what is wanted.
    async fn compare(&mut self, read: Result<CurrentZone, PublishError>) {
        // This includes everything requested so far.
        self.take_names();
        let offer = self.offer.clone().filter(|_| !self.is_compared);
        if let Some(checksum) = &offer {
            self.zone.release(checksum);
        }
        let step = self.zone.plan_reading(&*self.source, read, self.now()).await;
        self.has_unplanned &= step.error.is_some();
        let step = self.send(step).await;
        if let Some(checksum) = &offer {
            self.zone.withdraw(checksum);
        }
        if step.error.is_none() {
            self.is_compared = true;
            self.rounds += 1;
            self.next_comparison = Some(Instant::now() + self.jittered());
            self.told.send_modify(|report| report.comparisons += 1);
        } else {
            self.stale = true;
        }
        self.settle(step);
    }

    /// Forgets what was read, because another program may have written since.
    fn read_anew(&mut self) {
        self.zone.forget();
        self.end_reviews();
        self.inbox.backlog.store(0, Ordering::Relaxed);
        (self.reading, self.read) = (None, None);
        (self.stale, self.has_unplanned) = (true, true);
    }

    fn is_comparing(&self) -> bool {
        self.stale || self.reading.is_some() || self.read.is_some()
    }

    /// Handles the result of a step.
    fn settle(&mut self, step: Step) {
        let (done, calls) = (step.done as u64, step.calls as u64);
        if calls > 0 && step.error.as_ref().is_some_and(PublishError::leaves_doubt) {
            self.unanswered = Some(Instant::now());
            let soon = Instant::now() + self.jittered();
            self.next_comparison = self.next_comparison.map(|time| time.min(soon));
        }
        // Waiting for tokens says nothing about the provider.
        let is_waiting = calls == 0 && step.error.is_none() && self.zone.queued() > 0;
        // The pause would otherwise grow with every batch, and hold up the changes that were never tried.
        if self.zone.queued() > 0 {
            self.unsure = 0;
        }
        if let Some(lease) = self.zone.lease().filter(|_| !is_waiting && step.error != Some(PublishError::NotLeader)) {
            lease.note_publishing(step.error.is_some());
        }
        match &step.error {
            None if is_waiting => {}
            None => {
                self.failures = 0;
                if step.again.is_empty() {
                    (self.unsure, self.pause) = (0, None);
                } else {
                    let backoff = Backoff { first: self.timing.first_wait, max: self.timing.last_wait };
                    self.pause = Some(Pause::routine(backoff.delay(self.unsure)));
                    self.unsure = self.unsure.saturating_add(1);
                }
                self.told.send_modify(|report| (report.last_error, report.last_error_kind) = (None, None));
            }
            Some(error) => {
                if *error == PublishError::NotLeader {
                    self.read_anew();
                }
                self.failed(error);
                if calls > 0
                    && matches!(error, PublishError::Throttled { .. })
                    && self.zone.publisher().budget().is_some()
                {
                    // The budget pauses only the urgency that was throttled.
                    (self.failures, self.pause) = (0, None);
                }
            }
        }
        // Names that could not be published are checked again.
        self.inbox.lock().again.extend(step.again.into_iter().map(|owner| (owner, Cause::Retry)));
        let (publisher, zone) = (self.zone.publisher().name(), self.zone.apex());
        if done > 0 {
            info!(publisher, %zone, changes = done, calls, "published");
        }
        if let Some(newest) = step.receipts.into_iter().next_back() {
            self.newest.send_replace(newest);
        }
        self.refresh_with(|report| {
            report.changes += done;
            report.calls += calls;
        });
    }

    /// Updates the report and the backlog.
    fn refresh_with(&self, update: impl FnOnce(&mut ZoneReport)) {
        *self.inbox.unsent.lock().unwrap_or_else(PoisonError::into_inner) = self.zone.unsent();
        let queue = self.zone.scheduler().queue();
        let refused = self.zone.state().quarantine.changes().filter(|change| !queue.is_queued(change.owner()));
        *self.inbox.usage.lock().unwrap_or_else(PoisonError::into_inner) =
            ZoneUsage::of(&**self.zone.publisher(), self.zone.apex(), queue.changes().chain(refused));
        let backlog = self.zone.scheduler().backlog(self.zone.config());
        self.inbox.backlog.store(backlog.as_secs() + u64::from(backlog.subsec_nanos() > 0), Ordering::Relaxed);
        let pending = self.inbox.lock().waiting() + usize::from(self.is_comparing());
        self.told.send_modify(|report| {
            update(report);
            report.refresh(self.zone.state(), self.zone.scheduler(), pending, self.now());
        });
    }

    /// Pauses as the error requires, and reports it.
    fn failed(&mut self, error: &PublishError) {
        self.pause = Some(Pause::after(error, self.failures, self.timing));
        self.failures = self.failures.saturating_add(1);
        if matches!(error, PublishError::NotLeader) {
            return;
        }
        let (publisher, zone) = (self.zone.publisher().name(), self.zone.apex());
        let wait = self.pause_end().map(|end| end - Instant::now()).unwrap_or_default();
        warn!(publisher, %zone, kind = error.kind(), %error, wait = %format_args!("{wait:.0?}"), "publishing failed");
        self.told.send_modify(|report| {
            report.last_error = Some(error.to_string());
            report.last_error_kind = Some(error.kind());
            report.in_sync = false;
        });
    }

    /// The end of the pause, which is earlier while a failover may be waiting.
    fn pause_end(&self) -> Option<Instant> {
        let (pause, pending, has_failed) = (self.pause?, self.inbox.lock(), self.failures > 0);
        let queue = self.zone.scheduler().queue();
        let is_urgent = pending.zone
            || !pending.names.is_empty()
            || if has_failed { self.has_unplanned || queue.has_urgent() } else { queue.has_ready_urgent() };
        Some(if is_urgent && !self.zone.config().is_dry_run { pause.urgent_until } else { pause.until })
    }

    /// When something is due; none if only an event can trigger the next step.
    fn next_wake(&self) -> Option<Instant> {
        let unread = self.zone.needs_reading();
        let retry = self.zone.next_retry().filter(|_| !unread).map(|time| {
            let since = u64::try_from(time.0).unwrap_or_default();
            self.began + Duration::from_millis(since)
        });
        let begins = self.reading.is_none() && (self.stale || unread);
        let waiting = begins || self.read.is_some() || self.inbox.lock().waiting() > 0;
        let work = (waiting || self.inbox.lock().zone).then(Instant::now);
        let earliest = [retry, self.next_comparison, work, self.zone.next_batch()].into_iter().flatten().min()?;
        Some(self.pause_end().map_or(earliest, |time| earliest.max(time)))
    }

    /// The time between comparisons, give or take a tenth, so that zones do not all compare at once.
    ///
    /// For a new lease holder, and after an unanswered write, it starts short and doubles: a request may still arrive.
    fn jittered(&self) -> Duration {
        let mut hasher = DefaultHasher::new();
        (self.zone.publisher().name(), self.zone.apex(), self.rounds).hash(&mut hasher);
        let share = u32::try_from(hasher.finish() % 201).unwrap_or_default();
        let held = self.zone.lease().and_then(ZoneLease::held_for).unwrap_or(Duration::MAX);
        let quiet = self.unanswered.map_or(held, |time| held.min(time.elapsed()));
        self.timing.compare_every.min(quiet.max(FIRST_RECHECK)) * (900 + share) / 1000
    }

    /// Milliseconds since the start: a clock that does not jump.
    fn now(&self) -> Timestamp {
        Timestamp(i64::try_from(self.began.elapsed().as_millis()).unwrap_or(i64::MAX))
    }
}

/// Waits until the newest change is in force, then follows the next newest. Earlier changes are in force by then, and
/// polling for each would use up the calls that a busy zone needs for its changes.
async fn follow(
    publisher: Arc<dyn Publisher>,
    zone: OwnerName,
    (unverified, mut newest): (watch::Sender<String>, watch::Receiver<String>),
    inbox: Arc<Inbox>,
) {
    while newest.changed().await.is_ok() {
        let receipt = newest.borrow_and_update().clone();
        let verified = publisher.verify(&zone, &receipt).await;
        if let Err(error) = &verified {
            let publisher = publisher.name();
            warn!(publisher, %zone, kind = error.kind(), %error, "a published change did not take effect");
        }
        // This also wakes the zone's task, whose maintenance may wait for the change.
        inbox.fill(|pending| pending.zone |= verified.is_err());
        // A change that is merely slow may still take effect, so barriers keep asking about it.
        if !matches!(verified, Err(PublishError::Unavailable { .. })) {
            unverified.send_if_modified(|receipt| {
                // A later change may have an equal receipt.
                if matches!(newest.has_changed(), Ok(false)) {
                    receipt.clear();
                }
                false
            });
        }
    }
}

async fn done(mut task: Ends<Result<CurrentZone, PublishError>>) -> Result<CurrentZone, PublishError> {
    let ended = |_| Err(PublishError::Unavailable { words: "the read ended without a result".to_owned() });
    (&mut task.0).await.unwrap_or_else(ended)
}

async fn finished<T>(reading: &mut Option<BoxFuture<'static, T>>) -> T {
    match reading {
        Some(reading) => reading.await,
        None => std::future::pending().await,
    }
}

async fn lease_changed(fence: Option<&Fence>, status: &LeaseStatus) {
    match fence {
        Some(fence) => fence.changed(status).await,
        None => std::future::pending().await,
    }
}

async fn sleep_until(time: Option<Instant>) {
    match time {
        Some(time) => tokio::time::sleep_until(time).await,
        None => std::future::pending().await,
    }
}

async fn next(
    stream: &mut Option<futures::stream::BoxStream<'_, Result<Drift, PublishError>>>,
) -> Option<Result<Drift, PublishError>> {
    match stream {
        Some(stream) => stream.next().await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt;

    use super::{Arc, Inbox, follow, watch};
    use crate::fixtures::config;

    #[test]
    fn a_repeated_receipt_is_verified_again() {
        let (zone, inbox, (newest, receipts)) = (config(), Arc::new(Inbox::default()), watch::channel(String::new()));
        let mut follower = pin!(follow(zone.publisher, zone.apex, (newest.clone(), receipts), inbox));
        for _ in 0..2 {
            newest.send_replace("C1".to_owned());
            follower.as_mut().now_or_never();
            assert_eq!(*newest.borrow(), "C1");
        }
        follower.now_or_never();
        assert_eq!(*newest.borrow(), "");
    }
}
