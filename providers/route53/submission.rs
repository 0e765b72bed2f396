//! Sends the requests of one batch one after the other, and collects the outcome of each name.
//!
//! A request consists of *parts*, each with the changes of one name. Route 53 accepts or refuses a request as a whole,
//! so the parts that were not at fault are queued again in new requests.

use std::collections::{BTreeMap, VecDeque};

use mcdns_dns::OwnerName;
use mcdns_publish::{ApplyReport, Batch, Outcome, PublishError};

use crate::{
    Route53,
    access_denied::DenialSearch,
    batch::{NameChange, changes, tokens},
    error::ApiError,
    zones::HostedZone,
};

/// After this many consecutive refusals because the zone is full, all remaining new names count as refused too.
const MAX_ZONE_FULL_ERRORS: usize = 32;

/// One batch on its way to a hosted zone.
pub(crate) struct Submission<'a> {
    publisher: &'a Route53,
    batch: &'a Batch,
    zone: HostedZone,
    /// The names that are not sent because their health checks are missing, with their outcomes.
    waiting_for_checks: BTreeMap<OwnerName, Outcome>,
    /// The requests to send, in order.
    pending: VecDeque<Vec<NameChange>>,
    denials: DenialSearch,
    /// The number of consecutive refusals because the zone is full.
    zone_full_errors: usize,
    report: ApplyReport,
}

impl<'a> Submission<'a> {
    /// Packs the changes into requests. A change that cannot be sent is refused at once.
    pub(crate) fn new(
        publisher: &'a Route53,
        batch: &'a Batch,
        zone: HostedZone,
        waiting_for_checks: BTreeMap<OwnerName, Outcome>,
    ) -> Self {
        let limits = publisher.limits_of(batch);
        let mut report = ApplyReport::default();
        let mut parts = Vec::new();
        for change in batch.changes.iter().filter(|change| !waiting_for_checks.contains_key(change.owner())) {
            match publisher.part(batch, change, limits) {
                Ok(part) => parts.push(part),
                Err(message) => {
                    report.outcomes.insert(change.owner().clone(), Outcome::Refused(message));
                }
            }
        }
        let suspects = publisher.cache().get(&batch.apex).map_or_default(|cache| cache.forbidden.clone());
        let denials = DenialSearch::new(suspects);
        let pending = denials.requests(parts, limits);
        Self { publisher, batch, zone, waiting_for_checks, pending, denials, zone_full_errors: 0, report }
    }

    /// Sends requests until none is left, the leadership ends, or an error affects all of them. It returns that error
    /// only if no name has an outcome yet.
    pub(crate) async fn send_all(&mut self) -> Result<(), PublishError> {
        let mut follows_refusal = false;
        while let Some(parts) = self.pending.pop_front() {
            if !self.batch.leadership.holds() {
                self.pending.push_front(parts);
                self.defer_pending(&PublishError::NotLeader);
                break;
            }
            let result = self.publisher.send(self.batch, &self.zone.id, changes(&parts)).await;
            let is_refused = matches!(result, Err(ApiError::Refused(_)));
            match result {
                Ok(receipt) => self.handle_success(parts, receipt),
                // The previous request was rejected, and may have used up Route 53's rate limit. Wait here and continue
                // to bisect. Returning without any outcome would make the publishing loop send the same rejected batch
                // again.
                Err(ApiError::Throttled(_)) if follows_refusal && self.report.outcomes.is_empty() => {
                    self.retry_after_refill(parts).await;
                }
                Err(ApiError::Refused(texts)) => self.handle_refusal(parts, &texts),
                Err(ApiError::Forbidden(message)) => self.handle_denial(parts, &message).await,
                Err(error) => return self.abort(parts, error).await,
            }
            follows_refusal = is_refused;
        }
        Ok(())
    }

    /// Completes the report with the names that were denied or wait for health checks, and remembers the denied ones.
    pub(crate) fn finish(self) -> ApplyReport {
        let Self { publisher, batch, waiting_for_checks, denials, mut report, .. } = self;
        publisher.release_checks(batch, report.receipt.as_ref());
        let (denied, suspects) = denials.finish();
        report.outcomes.extend(denied);
        // The publishing loop acts on only one error per batch. If a request has failed, give its error also to the
        // names that wait for health checks, so that their outcome does not hide it.
        let failure = report.outcomes.values().find(|outcome| matches!(outcome, Outcome::Left(_))).cloned();
        for (owner, outcome) in waiting_for_checks {
            report.outcomes.insert(owner, failure.clone().unwrap_or(outcome));
        }
        if let Some(suspects) = suspects {
            publisher.cache().entry(batch.apex.clone()).or_default().forbidden = suspects;
        }
        report
    }

    fn handle_success(&mut self, parts: Vec<NameChange>, receipt: String) {
        // Changes of a hosted zone are sequential, so only the last needs to be polled.
        self.report.receipt = Some(receipt);
        self.denials.allowed(&parts);
        self.zone_full_errors = 0;
        self.publisher.done(&self.batch.apex, parts, &mut self.report);
    }

    /// Waits until the rate limit allows the request, and queues it first.
    async fn retry_after_refill(&mut self, parts: Vec<NameChange>) {
        let needed = tokens(&changes(&parts)) + 2;
        let refill_time = self.publisher.account.budget.limit().refill_time(needed.into());
        tokio::time::sleep(refill_time).await;
        self.pending.push_front(parts);
    }

    /// Reports the names that caused a refusal, and queues the other parts first.
    fn handle_refusal(&mut self, parts: Vec<NameChange>, texts: &[String]) {
        if !is_zone_full(texts) {
            self.zone_full_errors = 0;
        } else if self.zone_full_errors < MAX_ZONE_FULL_ERRORS {
            self.zone_full_errors += 1;
        } else {
            self.zone_full_errors = 0;
            self.pending.push_front(parts);
            self.refuse_additions(&texts.join("; "));
            return;
        }
        let requests = self.publisher.handle_rejection(&self.batch.apex, parts, texts, &mut self.report);
        for request in requests.into_iter().rev() {
            self.pending.push_front(request);
        }
    }

    /// Refuses the queued changes that add record sets. The remaining changes may free up quota.
    fn refuse_additions(&mut self, message: &str) {
        for parts in &mut self.pending {
            let additions = parts.extract_if(.., |part| part.growth() > 0);
            self.report.outcomes.extend(additions.map(|part| (part.owner, Outcome::Refused(message.to_owned()))));
        }
        self.pending.retain(|parts| !parts.is_empty());
    }

    /// Continues the search for the names that IAM denies.
    async fn handle_denial(&mut self, parts: Vec<NameChange>, message: &str) {
        let may_write = if self.denials.needs_test_write() {
            Some(self.publisher.may_write(&self.zone, &self.batch.apex).await)
        } else {
            None
        };
        self.denials.denied(parts, message, may_write, &mut self.pending);
    }

    /// Ends the batch after a failed request. Returns the error if no name has an outcome yet, and otherwise reports it
    /// for the remaining names.
    async fn abort(&mut self, parts: Vec<NameChange>, error: ApiError) -> Result<(), PublishError> {
        let error = self.publisher.handle_error(error, &self.batch.apex).await;
        if self.report.outcomes.is_empty() && self.denials.is_empty() {
            return Err(error);
        }
        if error.leaves_doubt() {
            let unknown = |part: NameChange| (part.owner, Outcome::Unknown(error.to_string()));
            self.report.outcomes.extend(parts.into_iter().map(unknown));
        } else {
            self.pending.push_front(parts);
        }
        self.defer_pending(&error);
        Ok(())
    }

    /// Reports the queued changes as not attempted.
    fn defer_pending(&mut self, error: &PublishError) {
        let left = |part: NameChange| (part.owner, Outcome::Left(error.clone()));
        self.report.outcomes.extend(self.pending.drain(..).flatten().map(left));
    }
}

/// True if a refusal says that the zone has as many record sets as it may have.
fn is_zone_full(texts: &[String]) -> bool {
    texts.iter().any(|text| text.contains("MAX_RRSETS_BY_ZONE"))
}
