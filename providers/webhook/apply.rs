//! Applies a batch of changes, and isolates those that the provider refuses.
//!
//! A webhook provider may answer HTTP 500 both during an outage and for a record that it rejects. A change that fails
//! while other writes succeed becomes a *suspect*: it is sent alone from then on, and its next failure counts as a
//! refusal. A *mark* is a TXT ownership record.

mod confirm;
mod overlap;
mod probe;
mod replace;
mod send;
mod trial;
mod ttl;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::{Duration, Instant},
};

use hyper::StatusCode;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::collections::{CollectBTree as _, Entry, SortedMap};
use mcdns_plan::{Change, Content, CurrentZone, Group, Mark, Ownership, RecordSet};
use mcdns_publish::{ApplyReport, Batch, Outcome, PublishError};

use crate::{
    Webhook,
    client::Response,
    wire::{Changes, Endpoint, Listing, to_endpoint},
};

/// The number of consecutive batches that fail with HTTP 500 before the changes are suspected instead of an outage.
const FAILURES_BEFORE_BISECTION: u32 = 3;
/// Bisection stops after this many consecutive HTTP 500 responses. Finding a single bad change in the largest batch
/// takes fewer.
const MAX_FAILED_CALLS: usize = 64;
/// How often [`MAX_FAILED_CALLS`] can double. The result exceeds the number of calls that any batch needs.
const MAX_DOUBLINGS: u32 = 10;
/// HTTP 500 responses that are further apart than this do not count as consecutive.
const FAILURE_WINDOW: Duration = Duration::from_mins(30);
const NOT_STORED: &str = "the provider answered 204, but did not store the change; see its log, and check that it \
                          supports these records (Azure's stores only one TXT value per name)";

/// Identifies a record set by name, type and set identifier.
type SetKey = (OwnerName, RecordType, Option<String>);

/// The edits of one name and of its ownership records.
type NameEdits = SortedMap<SetKey, Edit>;

/// The provider's current records, as sets for comparing and as endpoints for sending.
struct Snapshot {
    zone: CurrentZone,
    by_key: SortedMap<SetKey, (RecordSet, Endpoint)>,
}

/// A record set before and after a change, with the labels to send.
#[derive(Clone)]
struct Edit {
    before: Option<Endpoint>,
    after: Option<(OwnerName, RecordSet, Endpoint)>,
}

/// Why changes were not made.
enum WriteError {
    /// HTTP 500, or a 204 without effect: either an outage or a refusal. Contains the error message.
    Ambiguous(String),
    /// An error whose status code identifies the cause.
    Definite(PublishError),
}

/// The result of some changes sent together.
struct Attempt {
    /// The outcome of each change, if the call succeeded.
    outcomes: BTreeMap<OwnerName, Outcome>,
    /// The changes that were sent, without those that failed validation.
    sent: Vec<Change>,
    response: Result<(), WriteError>,
}

impl Webhook {
    pub(crate) async fn apply_now(&self, batch: &Batch) -> Result<ApplyReport, PublishError> {
        let _one_at_a_time = self.writing.lock().await;
        self.negotiate().await?;
        self.apply_ttls_last(batch).await
    }

    async fn apply_changes(&self, batch: &Batch, changes: Vec<Change>) -> Result<ApplyReport, PublishError> {
        // A change that caused a refusal is sent on its own, so that it does not block others again.
        let (suspect_changes, fresh): (Vec<Change>, Vec<Change>) =
            changes.into_iter().partition(|change| self.is_suspect(change));
        let mut report = ApplyReport::default();
        if !fresh.is_empty() {
            let Attempt { outcomes, sent, response } = self.attempt(batch, &fresh).await?;
            report.outcomes.extend(outcomes);
            match response {
                Ok(()) => self.record_success(&sent),
                Err(WriteError::Ambiguous(message)) => self.bisect(batch, sent, message, &mut report).await?,
                // Only the changes that were sent can have caused a refusal. If there was just one, it is the cause.
                Err(WriteError::Definite(PublishError::Refused { group: None, words: message })) if sent.len() == 1 => {
                    set_all(&mut report, &sent, &Outcome::Refused(message));
                }
                Err(WriteError::Definite(PublishError::Refused { .. })) if sent.len() < batch.changes.len() => {
                    set_all(&mut report, &sent, &Outcome::Unknown("the batch was refused".to_owned()));
                }
                Err(WriteError::Definite(error)) => return Err(error),
            }
        }
        self.apply_suspects(batch, &suspect_changes, &mut report).await?;
        Ok(report)
    }

    /// Sends these changes one at a time.
    async fn apply_suspects(
        &self,
        batch: &Batch,
        changes: &[Change],
        report: &mut ApplyReport,
    ) -> Result<(), PublishError> {
        let alone = report.outcomes.is_empty();
        for (index, change) in changes.iter().enumerate() {
            let attempt = self.attempt(batch, std::slice::from_ref(change)).await;
            let error = match attempt {
                Ok(Attempt { outcomes, sent, response }) => {
                    report.outcomes.extend(outcomes);
                    match response {
                        Ok(()) => {
                            self.record_success(&sent);
                            continue;
                        }
                        Err(
                            WriteError::Ambiguous(message)
                            | WriteError::Definite(PublishError::Refused { words: message, .. }),
                        ) => {
                            set_all(report, &sent, &Outcome::Refused(message));
                            continue;
                        }
                        Err(WriteError::Definite(error)) => error,
                    }
                }
                Err(error) => error,
            };
            if index == 0 && alone {
                return Err(error);
            }
            set_all(report, &changes[index..], &Outcome::Left(error));
            break;
        }
        Ok(())
    }

    /// Bisects changes that failed together with HTTP 500, to find those that the provider refuses.
    ///
    /// ```text
    ///   [a b c d e f g h] 500
    ///   [a b c d] 500   [e f g h] done
    ///   [a b] done   [c d] 500
    ///   [c] 500   [d] done ──────────────────► c is refused
    /// ```
    ///
    /// A provider whose back end is unavailable answers 500 to everything, so a failure counts only after another part
    /// has succeeded. Parts of one size are tried before smaller ones. If none succeeds after [`MAX_FAILED_CALLS`]
    /// calls, and neither does a harmless write, the publisher backs off, and the next search may take twice as many
    /// calls.
    async fn bisect(
        &self,
        batch: &Batch,
        changes: Vec<Change>,
        message: String,
        report: &mut ApplyReport,
    ) -> Result<(), PublishError> {
        let failed = self.record_failure();
        if failed < FAILURES_BEFORE_BISECTION {
            return Err(PublishError::Unavailable { words: message });
        }
        let max_failures = MAX_FAILED_CALLS << (failed - FAILURES_BEFORE_BISECTION).min(MAX_DOUBLINGS);
        let mut pending: VecDeque<Vec<Change>> = halves(changes.clone()).into();
        let mut suspects: Vec<(Change, String)> = Vec::new();
        let (mut worked, mut failing, mut certain) = (false, 0, 0);
        let mut stopped: Option<PublishError> = None;
        while let Some(part) = pending.pop_front() {
            let attempt = match self.attempt(batch, &part).await {
                Ok(attempt) => attempt,
                Err(error) => {
                    pending.push_front(part);
                    stopped = Some(error);
                    break;
                }
            };
            report.outcomes.extend(attempt.outcomes);
            let sent = attempt.sent;
            match attempt.response {
                Ok(()) if sent.is_empty() => {}
                Ok(()) => {
                    self.record_success(&sent);
                    if !worked {
                        pending.extend(suspects.drain(..).map(|(change, _)| vec![change]));
                    }
                    (worked, failing, certain) = (true, 0, suspects.len());
                }
                Err(
                    WriteError::Ambiguous(message) | WriteError::Definite(PublishError::Refused { words: message, .. }),
                ) => {
                    failing += 1;
                    if let [one] = &sent[..] {
                        suspects.push((one.clone(), message));
                    } else {
                        pending.extend(halves(sent));
                    }
                    if failing >= max_failures && !pending.is_empty() {
                        stopped = Some(PublishError::Unavailable {
                            words: format!("{failing} calls in a row were answered with 500"),
                        });
                        break;
                    }
                }
                Err(WriteError::Definite(error)) => {
                    pending.push_front(sent);
                    stopped = Some(error);
                    break;
                }
            }
        }
        if !worked {
            let error = stopped.unwrap_or_else(|| PublishError::Unavailable { words: message.clone() });
            self.rule_out_outage(batch, &changes, error).await?;
            set_all(report, &changes, &Outcome::Unknown(message));
            return Ok(());
        }
        if let Some(error) = stopped {
            // Changes that failed after the last success may have met an outage, so defer them instead of refusing
            // them.
            let unproven = suspects.drain(certain..).map(|(change, _)| change);
            let left: Vec<Change> = unproven.chain(pending.into_iter().flatten()).collect();
            set_all(report, &left, &Outcome::Left(error));
        }
        let mut state = self.state();
        for (change, message) in suspects {
            state.suspect_changes.insert(change.owner().clone(), change.after().cloned());
            report.outcomes.insert(change.owner().clone(), Outcome::Refused(message));
        }
        Ok(())
    }

    /// Sends these changes together, based on a new read: an earlier call that failed may have made some of them.
    async fn attempt(&self, batch: &Batch, requested: &[Change]) -> Result<Attempt, PublishError> {
        if !batch.leadership.holds() {
            return Err(PublishError::NotLeader);
        }
        let snapshot = self.snapshot(&batch.apex, self.begin_request(batch).await?);
        let mut outcomes = BTreeMap::new();
        let (mut sent, mut by_name) = (Vec::new(), confirm::Edits::new());
        for change in requested {
            let owner = change.owner().clone();
            match self.edits(&batch.apex, &snapshot, change) {
                Ok(edits) => {
                    outcomes.insert(owner, self.done(&batch.apex, &snapshot, change, &edits));
                    sent.push(change.clone());
                    by_name.insert(change.owner().clone(), edits);
                }
                Err(outcome) => {
                    outcomes.insert(owner, outcome);
                }
            }
        }
        if by_name.values().all(SortedMap::is_empty) {
            return Ok(Attempt { outcomes, sent: Vec::new(), response: Ok(()) });
        }
        if !batch.leadership.holds() {
            return Err(PublishError::NotLeader);
        }
        let in_order: Vec<_> = sent.iter().filter_map(|change| by_name.get_key_value(change.owner())).collect();
        let send::SendResult { response, not_added, is_intact } = self.send(batch, &snapshot, &in_order).await?;
        let message = match &response {
            Ok(()) => match self.unconfirmed(batch, by_name).await {
                Ok(names) if names.len() < sent.len() => {
                    outcomes.extend(names.into_iter().map(|owner| (owner, Outcome::Unknown(NOT_STORED.to_owned()))));
                    return Ok(Attempt { outcomes, sent, response });
                }
                Ok(_) if sent.iter().all(|one| self.is_suspect(one)) => {
                    return Ok(Attempt { outcomes, sent, response: Err(WriteError::Ambiguous(NOT_STORED.to_owned())) });
                }
                Ok(_) => {
                    let outage = PublishError::Unavailable { words: NOT_STORED.to_owned() };
                    self.rule_out_outage(batch, &sent, outage).await?;
                    NOT_STORED.to_owned()
                }
                Err(error) => error.to_string(),
            },
            Err(
                WriteError::Ambiguous(message) | WriteError::Definite(PublishError::Refused { words: message, .. }),
            ) => {
                // These names failed although the provider accepted another write, so an outage is not the cause.
                let mut suspects = not_added;
                if !is_intact {
                    suspects.extend(self.restore(batch, &by_name).await.unwrap_or_default());
                }
                let new_suspects: Vec<_> =
                    sent.iter().filter(|one| suspects.contains(one.owner()) && !self.is_suspect(one)).collect();
                if new_suspects.is_empty() {
                    return Ok(Attempt { outcomes, sent, response });
                }
                self.mark_suspect(new_suspects);
                message.clone()
            }
            Err(WriteError::Definite(_)) => return Ok(Attempt { outcomes, sent, response }),
        };
        outcomes.extend(sent.iter().map(|change| (change.owner().clone(), Outcome::Unknown(message.clone()))));
        Ok(Attempt { outcomes, sent: Vec::new(), response: Ok(()) })
    }

    fn snapshot(&self, apex: &OwnerName, listing: Listing) -> Snapshot {
        let zone = self.zone(apex, &listing);
        let mut by_key = SortedMap::new();
        for (owner, set, endpoint) in listing.sets {
            match by_key.entry(set_key(&owner, &set)) {
                Entry::Vacant(entry) => {
                    entry.insert((set, endpoint));
                }
                // A provider may list each record as an endpoint of its own.
                Entry::Occupied(entry) => {
                    let (known, listed) = entry.into_mut();
                    if let (Content::Data(known), Content::Data(more)) = (&mut known.content, set.content) {
                        known.extend(more);
                        listed.targets.extend(endpoint.targets);
                    }
                }
            }
        }
        Snapshot { zone, by_key }
    }

    /// Converts a change into edits of record sets. Returns an outcome instead if the change is invalid, or if the
    /// stored records no longer match the plan.
    fn edits(&self, apex: &OwnerName, snapshot: &Snapshot, change: &Change) -> Result<NameEdits, Outcome> {
        let step = self
            .registry
            .step(apex, change.before(), change.after())
            .map_err(|refusal| Outcome::Refused(refusal.why))?;
        let owner = change.owner();
        if let Some(why) = snapshot.zone.unreadable.get(owner) {
            return Err(Outcome::Unknown(format!("the existing record is not valid: {why}")));
        }
        let current = snapshot.zone.names.get(owner);
        let still_applies = match change.before() {
            // A name may be created even if it has foreign records.
            None => current.is_none_or(|current| current.ownership != Ownership::Ours),
            Some(before) => {
                let is_owned = |ownership: &Ownership| *ownership == Ownership::Ours;
                current.is_some_and(|now| {
                    let is_replaceable = |ownership: &Ownership| {
                        !matches!(ownership, Ownership::Foreign(_)) || now.former_owner(ownership).is_some()
                    };
                    let exists = |set: &RecordSet| {
                        now.all_sets().any(|(other, ownership)| set.is_stored_as(other) && is_replaceable(ownership))
                    };
                    is_owned(&now.ownership) == is_owned(&before.ownership) && before.group.sets().iter().all(exists)
                })
            }
        };
        let marks_exist = step.remove.iter().chain(&step.keep).all(|mark| snapshot.has(mark));
        if !still_applies || !marks_exist {
            return Err(Outcome::Unknown("it has changed in the meantime".to_owned()));
        }
        let known: Vec<&Mark> = change.before().into_iter().flat_map(|before| &before.marks).collect();
        let mut edits = SortedMap::new();
        for set in change.before().into_iter().flat_map(|before| before.group.sets()) {
            snapshot.begin(&mut edits, owner, set);
        }
        for mark in &step.remove {
            snapshot.begin(&mut edits, &mark.owner, &mark.set);
        }
        for mark in &step.write {
            let key = set_key(&mark.owner, &mark.set);
            let owned = known.iter().any(|one| one.owner == mark.owner && one.set.identifier == mark.set.identifier);
            if snapshot.by_key.contains_key(&key) && !owned {
                let message = format!("somebody else's TXT record exists at {}", mark.owner);
                return Err(Outcome::Refused(message));
            }
            let edit = snapshot.begin(&mut edits, &mark.owner, &mark.set);
            let labels = BTreeMap::from([("ownedRecord".to_owned(), owner.to_string())]);
            let set = RecordSet { ttl: mark.set.ttl.max(Some(self.min_ttl)), ..mark.set.clone() };
            edit.after = Some((mark.owner.clone(), set.clone(), to_endpoint(&mark.owner, &set, labels)));
        }
        for set in change.after().into_iter().flat_map(Group::sets) {
            let replaced =
                change.before().is_some_and(|one| one.group.set(set.record_type, set.identifier.as_deref()).is_some());
            if snapshot.by_key.contains_key(&set_key(owner, set)) && !replaced {
                return Err(Outcome::Unknown("somebody else's record exists there".to_owned()));
            }
            let edit = snapshot.begin(&mut edits, owner, set);
            let mut endpoint = to_endpoint(owner, set, self.labels());
            if let Some(listed) = edit.before.as_ref().filter(|_| set.record_type == RecordType::TXT) {
                endpoint.keep_listed_texts(listed);
            }
            edit.after = Some((owner.clone(), set.clone(), endpoint));
        }
        // Unchanged sets are not sent.
        edits.retain(|key, edit| snapshot.set(key) != edit.after.as_ref().map(|(_, set, _)| set));
        Ok(edits)
    }

    /// The successful outcome of a change, with the state of the name after the edits.
    fn done(&self, apex: &OwnerName, snapshot: &Snapshot, change: &Change, edits: &NameEdits) -> Outcome {
        let owner = change.owner();
        let before = snapshot.zone.names.get(owner);
        let marks = before.into_iter().flat_map(|before| &before.marks).map(|mark| &mark.owner);
        let around: BTreeSet<&OwnerName> =
            edits.keys().map(|(owner, _, _)| owner).chain(marks).chain([owner]).collect_btree();
        let kept = around.into_iter().flat_map(|owner| snapshot.at(owner)).filter(|(key, _)| !edits.contains_key(key));
        let kept = kept.map(|(key, (set, _))| (key.0.clone(), set.clone()));
        let new = edits.values().filter_map(|edit| edit.after.as_ref());
        let new = new.map(|(owner, set, _)| (owner.clone(), set.clone()));
        let mut zone = self.registry.read(apex, kept.chain(new));
        Outcome::Done(zone.names.remove(owner).map(Box::new))
    }

    /// Records that the provider made these changes, so neither they nor the provider are at fault.
    fn record_success(&self, changes: &[Change]) {
        let mut state = self.state();
        state.failures = None;
        for change in changes {
            // A change stays a suspect until the provider has stored exactly the records that failed.
            if state.suspect_changes.get(change.owner()).is_some_and(|after| after.as_ref() == change.after()) {
                state.suspect_changes.remove(change.owner());
            }
        }
    }

    /// Makes later batches send each of these changes alone, and count its next failure as a refusal.
    fn mark_suspect<'a>(&self, changes: impl IntoIterator<Item = &'a Change>) {
        self.state().suspect_changes.extend(changes.into_iter().map(|one| (one.owner().clone(), one.after().cloned())));
    }

    /// True if this exact change has failed although the provider accepts writes.
    fn is_suspect(&self, change: &Change) -> bool {
        self.state().suspect_changes.get(change.owner()).is_some_and(|after| after.as_ref() == change.after())
    }

    /// Counts another consecutive batch that was answered with 500.
    fn record_failure(&self) -> u32 {
        let now = Instant::now();
        let mut state = self.state();
        let before = state.failures.filter(|(_, last)| now.duration_since(*last) < FAILURE_WINDOW);
        let count = before.map_or(0, |(count, _)| count) + 1;
        state.failures = Some((count, now));
        count
    }

    /// Classifies the response to `POST /records`.
    fn classify(response: &Response) -> Result<(), WriteError> {
        let message = response.message();
        Err(WriteError::Definite(match response.status {
            StatusCode::NO_CONTENT => return Ok(()),
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::PROXY_AUTHENTICATION_REQUIRED => {
                PublishError::Denied { words: message }
            }
            StatusCode::TOO_MANY_REQUESTS => PublishError::Throttled { after: response.retry_after, words: message },
            StatusCode::CONFLICT | StatusCode::PRECONDITION_FAILED => PublishError::Conflict { words: message },
            StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT => {
                PublishError::Unavailable { words: message }
            }
            status if status.is_server_error() => {
                return Err(WriteError::Ambiguous(format!(
                    "{message}; see the provider's log, and check minTtl and the zone's record quota"
                )));
            }
            // 404 and 405 concern the path, so the server is not a webhook provider.
            StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => PublishError::Garbage { words: message },
            status if status.is_client_error() => PublishError::Refused { group: None, words: message },
            // The protocol requires 204, so even 200 is not a success.
            _ => PublishError::Garbage { words: format!("expected 204, but {message}") },
        }))
    }
}

/// Sets the same outcome for all of these changes.
fn set_all(report: &mut ApplyReport, changes: &[Change], outcome: &Outcome) {
    report.outcomes.extend(changes.iter().map(|change| (change.owner().clone(), outcome.clone())));
}

/// Splits changes into two halves. Returns no parts for a single change.
fn halves(mut changes: Vec<Change>) -> Vec<Vec<Change>> {
    if changes.len() < 2 {
        return Vec::new();
    }
    let rest = changes.split_off(changes.len() / 2);
    vec![changes, rest]
}

impl Snapshot {
    /// The set with this key. Unlike its endpoint, it does not depend on the order in which the provider lists targets.
    fn set(&self, key: &SetKey) -> Option<&RecordSet> {
        self.by_key.get(key).map(|(set, _)| set)
    }

    /// The sets at a name.
    fn at<'a>(&'a self, owner: &'a OwnerName) -> impl Iterator<Item = (&'a SetKey, &'a (RecordSet, Endpoint))> {
        let first = (owner.clone(), RecordType(0), None);
        self.by_key.range(first..).take_while(move |(key, _)| key.0 == *owner)
    }

    fn has(&self, mark: &Mark) -> bool {
        self.by_key.get(&set_key(&mark.owner, &mark.set)).is_some_and(|(set, _)| *set == mark.set)
    }

    /// Returns the edit of a set. A new edit starts as the deletion of the stored set.
    fn begin<'e>(&self, edits: &'e mut NameEdits, owner: &OwnerName, set: &RecordSet) -> &'e mut Edit {
        let key = set_key(owner, set);
        let before = self.by_key.get(&key).map(|(_, endpoint)| endpoint.clone());
        edits.entry(key).or_insert(Edit { before, after: None })
    }
}

/// The body of a call: ownership records are created first and deleted last.
fn changes(edited: Vec<(bool, Edit)>) -> Changes {
    let (marks, records): (Vec<_>, Vec<_>) = edited.into_iter().partition(|(is_mark, _)| *is_mark);
    let mut changes = Changes::default();
    let mut left = Vec::new();
    for (is_mark, edit) in marks.into_iter().chain(records) {
        match (edit.before, edit.after) {
            (Some(old), Some((_, _, new))) => {
                changes.update_old.push(old);
                changes.update_new.push(new);
            }
            (None, Some((_, _, new))) => changes.create.push(new),
            (Some(old), None) if is_mark => left.push(old),
            (Some(old), None) => changes.delete.push(old),
            (None, None) => {}
        }
    }
    changes.delete.append(&mut left);
    changes
}

fn set_key(owner: &OwnerName, set: &RecordSet) -> SetKey {
    (owner.clone(), set.record_type, set.identifier.clone())
}
