//! Makes a batch of changes, and finds those that the peer refuses.

mod confirm;
mod overlap;
mod probe;
mod replace;
mod send;
mod trial;
mod ttl;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque, btree_map::Entry},
    time::{Duration, Instant},
};

use hyper::StatusCode;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Change, Content, CurrentZone, Group, Mark, Ownership, RecordSet};
use mcdns_publish::{ApplyReport, Batch, Outcome, PublishError};

use crate::{
    Webhook,
    client::Answer,
    wire::{Changes, Endpoint, Listing, to_endpoint},
};

/// Number of answers 500 that count as a temporary failure of the peer; after that, the changes may be the cause.
const PATIENCE: u32 = 3;
/// Number of calls in a row answered with 500 after which the search for the culprit is abandoned. A single culprit in
/// the largest batch is found with fewer.
const PROBES: usize = 64;
/// The search never exceeds 2^10 times that, which is more than the parts of any batch.
const MAX_DOUBLINGS: u32 = 10;
/// Answers 500 that are further apart than this are not related.
const MEMORY: Duration = Duration::from_mins(30);
const NOT_STORED: &str = "the provider answered 204, but did not store the change; see its log, and check that it \
                          supports these records (Azure's stores only one TXT value per name)";

/// Where a set is: name, type, identifier.
type Place = (OwnerName, RecordType, Option<String>);

/// The edits of one name and of its ownership records.
type NameEdits = BTreeMap<Place, Edit>;

/// What the peer holds, as sets for comparing and as endpoints for sending.
struct Held {
    zone: CurrentZone,
    places: BTreeMap<Place, (RecordSet, Endpoint)>,
}

/// The set at a place before and after a change, with the labels to send.
#[derive(Clone)]
struct Edit {
    before: Option<Endpoint>,
    after: Option<(OwnerName, RecordSet, Endpoint)>,
}

/// Why changes were not made.
enum Trouble {
    /// An answer 500, or a 204 without effect, which may mean anything, with the peer's words.
    Unclear(String),
    /// Anything else.
    Told(PublishError),
}

/// The result of some changes sent together.
struct Attempt {
    /// The outcome of each change, if the call succeeded.
    outcomes: BTreeMap<OwnerName, Outcome>,
    /// The changes in the call; the others turned out to be impossible before it.
    sent: Vec<Change>,
    answer: Result<(), Trouble>,
}

impl Webhook {
    pub(crate) async fn apply_now(&self, batch: &Batch) -> Result<ApplyReport, PublishError> {
        let _one_at_a_time = self.writing.lock().await;
        self.negotiate().await?;
        self.apply_ttls_last(batch).await
    }

    async fn apply_changes(&self, batch: &Batch, changes: Vec<Change>) -> Result<ApplyReport, PublishError> {
        // A change that caused a refusal is sent on its own, so that it does not block others again.
        let (blamed, fresh): (Vec<Change>, Vec<Change>) =
            changes.into_iter().partition(|change| self.is_blamed(change));
        let mut report = ApplyReport::default();
        if !fresh.is_empty() {
            let Attempt { outcomes, sent, answer } = self.attempt(batch, &fresh).await?;
            report.outcomes.extend(outcomes);
            match answer {
                Ok(()) => self.worked(&sent),
                Err(Trouble::Unclear(words)) => self.halve(batch, sent, words, &mut report).await?,
                // Changes that were not sent did not cause the refusal.
                Err(Trouble::Told(PublishError::Refused { group: None, words })) if sent.len() == 1 => {
                    set_all(&mut report, &sent, &Outcome::Refused(words));
                }
                Err(Trouble::Told(PublishError::Refused { .. })) if sent.len() < batch.changes.len() => {
                    set_all(&mut report, &sent, &Outcome::Unknown("the batch was refused".to_owned()));
                }
                Err(Trouble::Told(error)) => return Err(error),
            }
        }
        self.apply_blamed(batch, &blamed, &mut report).await?;
        Ok(report)
    }

    /// Sends these changes one at a time.
    async fn apply_blamed(
        &self,
        batch: &Batch,
        changes: &[Change],
        report: &mut ApplyReport,
    ) -> Result<(), PublishError> {
        let alone = report.outcomes.is_empty();
        for (index, change) in changes.iter().enumerate() {
            let attempt = self.attempt(batch, std::slice::from_ref(change)).await;
            let error = match attempt {
                Ok(Attempt { outcomes, sent, answer }) => {
                    report.outcomes.extend(outcomes);
                    match answer {
                        Ok(()) => {
                            self.worked(&sent);
                            continue;
                        }
                        Err(Trouble::Unclear(words) | Trouble::Told(PublishError::Refused { words, .. })) => {
                            set_all(report, &sent, &Outcome::Refused(words));
                            continue;
                        }
                        Err(Trouble::Told(error)) => error,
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

    /// Finds out which of these changes the peer cannot make, if they are the cause: it answered 500 to all of them.
    ///
    /// ```text
    ///   [a b c d e f g h] 500
    ///   [a b c d] 500   [e f g h] done
    ///   [a b] done   [c d] 500
    ///   [c] 500   [d] done ──────────────────► c is to blame
    /// ```
    ///
    /// A peer whose back end is unavailable answers 500 to everything, so a failure counts only after another part has
    /// succeeded. Parts of one size are tried before smaller ones. If none succeeds after [`PROBES`] calls, and
    /// neither does a harmless write, the peer gets a pause; the next search may take twice as many calls.
    async fn halve(
        &self,
        batch: &Batch,
        changes: Vec<Change>,
        words: String,
        report: &mut ApplyReport,
    ) -> Result<(), PublishError> {
        let failed = self.failed();
        if failed < PATIENCE {
            return Err(PublishError::Unavailable { words });
        }
        let most = PROBES << (failed - PATIENCE).min(MAX_DOUBLINGS);
        let mut open: VecDeque<Vec<Change>> = halves(changes.clone()).into();
        let mut suspects: Vec<(Change, String)> = Vec::new();
        let (mut worked, mut failing, mut certain) = (false, 0, 0);
        let mut stopped: Option<PublishError> = None;
        while let Some(part) = open.pop_front() {
            let attempt = match self.attempt(batch, &part).await {
                Ok(attempt) => attempt,
                Err(error) => {
                    open.push_front(part);
                    stopped = Some(error);
                    break;
                }
            };
            report.outcomes.extend(attempt.outcomes);
            let sent = attempt.sent;
            match attempt.answer {
                Ok(()) if sent.is_empty() => {}
                Ok(()) => {
                    self.worked(&sent);
                    if !worked {
                        open.extend(suspects.drain(..).map(|(change, _)| vec![change]));
                    }
                    (worked, failing, certain) = (true, 0, suspects.len());
                }
                Err(Trouble::Unclear(words) | Trouble::Told(PublishError::Refused { words, .. })) => {
                    failing += 1;
                    if let [one] = &sent[..] {
                        suspects.push((one.clone(), words));
                    } else {
                        open.extend(halves(sent));
                    }
                    if failing >= most && !open.is_empty() {
                        stopped = Some(PublishError::Unavailable {
                            words: format!("{failing} calls in a row were answered with 500"),
                        });
                        break;
                    }
                }
                Err(Trouble::Told(error)) => {
                    open.push_front(sent);
                    stopped = Some(error);
                    break;
                }
            }
        }
        if !worked {
            let error = stopped.unwrap_or_else(|| PublishError::Unavailable { words: words.clone() });
            self.rule_out_outage(batch, &changes, error).await?;
            set_all(report, &changes, &Outcome::Unknown(words));
            return Ok(());
        }
        if let Some(error) = stopped {
            // The peer itself may have stopped working since the last part that succeeded.
            let doubtful = suspects.drain(certain..).map(|(change, _)| change);
            let left: Vec<Change> = doubtful.chain(open.into_iter().flatten()).collect();
            set_all(report, &left, &Outcome::Left(error));
        }
        let mut state = self.state();
        for (change, words) in suspects {
            state.blamed.insert(change.owner().clone(), change.after().cloned());
            report.outcomes.insert(change.owner().clone(), Outcome::Refused(words));
        }
        Ok(())
    }

    /// Sends these changes together, based on a new reading: an earlier call that failed may have made some of them.
    async fn attempt(&self, batch: &Batch, changes_of: &[Change]) -> Result<Attempt, PublishError> {
        if !batch.leadership.holds() {
            return Err(PublishError::NotLeader);
        }
        let held = self.held(&batch.apex, self.begin_request(batch).await?);
        let mut outcomes = BTreeMap::new();
        let (mut sent, mut by_name) = (Vec::new(), confirm::Edits::new());
        for change in changes_of {
            let owner = change.owner().clone();
            match self.edits(&batch.apex, &held, change) {
                Ok(edits) => {
                    outcomes.insert(owner, self.done(&batch.apex, &held, change, &edits));
                    sent.push(change.clone());
                    by_name.insert(change.owner().clone(), edits);
                }
                Err(outcome) => {
                    outcomes.insert(owner, outcome);
                }
            }
        }
        if by_name.values().all(BTreeMap::is_empty) {
            return Ok(Attempt { outcomes, sent: Vec::new(), answer: Ok(()) });
        }
        if !batch.leadership.holds() {
            return Err(PublishError::NotLeader);
        }
        let in_order: Vec<_> = sent.iter().filter_map(|change| by_name.get_key_value(change.owner())).collect();
        let send::Sent { answer, not_added, is_intact } = self.send(batch, &held, &in_order).await?;
        let words = match &answer {
            Ok(()) => match self.unconfirmed(batch, by_name).await {
                Ok(names) if names.len() < sent.len() => {
                    outcomes.extend(names.into_iter().map(|owner| (owner, Outcome::Unknown(NOT_STORED.to_owned()))));
                    return Ok(Attempt { outcomes, sent, answer });
                }
                Ok(_) if sent.iter().all(|one| self.is_blamed(one)) => {
                    return Ok(Attempt { outcomes, sent, answer: Err(Trouble::Unclear(NOT_STORED.to_owned())) });
                }
                Ok(_) => {
                    let outage = PublishError::Unavailable { words: NOT_STORED.to_owned() };
                    self.rule_out_outage(batch, &sent, outage).await?;
                    NOT_STORED.to_owned()
                }
                Err(error) => error.to_string(),
            },
            Err(Trouble::Unclear(words) | Trouble::Told(PublishError::Refused { words, .. })) => {
                // The peer has accepted a write since these names failed.
                let mut suspects = not_added;
                if !is_intact {
                    suspects.extend(self.restore(batch, &by_name).await.unwrap_or_default());
                }
                let culprits: Vec<_> =
                    sent.iter().filter(|one| suspects.contains(one.owner()) && !self.is_blamed(one)).collect();
                if culprits.is_empty() {
                    return Ok(Attempt { outcomes, sent, answer });
                }
                self.blame(culprits);
                words.clone()
            }
            Err(Trouble::Told(_)) => return Ok(Attempt { outcomes, sent, answer }),
        };
        outcomes.extend(sent.iter().map(|change| (change.owner().clone(), Outcome::Unknown(words.clone()))));
        Ok(Attempt { outcomes, sent: Vec::new(), answer: Ok(()) })
    }

    fn held(&self, apex: &OwnerName, listing: Listing) -> Held {
        let zone = self.zone(apex, &listing);
        let mut places = BTreeMap::new();
        for (owner, set, endpoint) in listing.sets {
            match places.entry(place(&owner, &set)) {
                Entry::Vacant(entry) => {
                    entry.insert((set, endpoint));
                }
                // A peer may list each record as an endpoint of its own.
                Entry::Occupied(entry) => {
                    let (known, listed) = entry.into_mut();
                    if let (Content::Data(known), Content::Data(more)) = (&mut known.content, set.content) {
                        known.extend(more);
                        listed.targets.extend(endpoint.targets);
                    }
                }
            }
        }
        Held { zone, places }
    }

    /// The edits for a change, if it still applies.
    fn edits(&self, apex: &OwnerName, held: &Held, change: &Change) -> Result<NameEdits, Outcome> {
        let step = self.registry.step(apex, change.before(), change.after()).map_err(|why| Outcome::Refused(why.0))?;
        let owner = change.owner();
        if let Some(why) = held.zone.unreadable.get(owner) {
            return Err(Outcome::Unknown(format!("the existing record is not valid: {why}")));
        }
        let stands = held.zone.names.get(owner);
        let fits = match change.before() {
            // A new set may have others beside it.
            None => stands.is_none_or(|stands| stands.ownership != Ownership::Ours),
            Some(before) => {
                let is_ours = |ownership: &Ownership| *ownership == Ownership::Ours;
                stands.is_some_and(|now| {
                    let is_replaceable = |ownership: &Ownership| {
                        !matches!(ownership, Ownership::Foreign(_)) || now.former_owner(ownership).is_some()
                    };
                    let there = |set: &RecordSet| {
                        now.all_sets().any(|(other, ownership)| other == set && is_replaceable(ownership))
                    };
                    is_ours(&now.ownership) == is_ours(&before.ownership) && before.group.sets().iter().all(there)
                })
            }
        };
        let marks_stand = step.remove.iter().chain(&step.keep).all(|mark| held.has(mark));
        if !fits || !marks_stand {
            return Err(Outcome::Unknown("it has changed in the meantime".to_owned()));
        }
        let known: Vec<&Mark> = change.before().into_iter().flat_map(|before| &before.marks).collect();
        let mut edits = BTreeMap::new();
        for set in change.before().into_iter().flat_map(|before| before.group.sets()) {
            held.begin(&mut edits, owner, set);
        }
        for mark in &step.remove {
            held.begin(&mut edits, &mark.owner, &mark.set);
        }
        for mark in &step.write {
            let place = place(&mark.owner, &mark.set);
            let ours = known.iter().any(|one| one.owner == mark.owner && one.set.identifier == mark.set.identifier);
            if held.places.contains_key(&place) && !ours {
                let words = format!("somebody else's TXT record exists at {}", mark.owner);
                return Err(Outcome::Refused(words));
            }
            let edit = held.begin(&mut edits, &mark.owner, &mark.set);
            let labels = BTreeMap::from([("ownedRecord".to_owned(), owner.to_string())]);
            let set = RecordSet { ttl: mark.set.ttl.max(Some(self.min_ttl)), ..mark.set.clone() };
            edit.after = Some((mark.owner.clone(), set.clone(), to_endpoint(&mark.owner, &set, labels)));
        }
        for set in change.after().into_iter().flat_map(Group::sets) {
            let replaced =
                change.before().is_some_and(|one| one.group.set(set.record_type, set.identifier.as_deref()).is_some());
            if held.places.contains_key(&place(owner, set)) && !replaced {
                return Err(Outcome::Unknown("somebody else's record exists there".to_owned()));
            }
            let edit = held.begin(&mut edits, owner, set);
            let mut endpoint = to_endpoint(owner, set, self.labels());
            if let Some(listed) = edit.before.as_ref().filter(|_| set.record_type == RecordType::TXT) {
                endpoint.keep_listed_texts(listed);
            }
            edit.after = Some((owner.clone(), set.clone(), endpoint));
        }
        // Unchanged sets are not sent.
        edits.retain(|place, edit| held.set(place) != edit.after.as_ref().map(|(_, set, _)| set));
        Ok(edits)
    }

    /// What a reading would return after the edits.
    fn done(&self, apex: &OwnerName, held: &Held, change: &Change, edits: &NameEdits) -> Outcome {
        let owner = change.owner();
        let before = held.zone.names.get(owner);
        let marks = before.into_iter().flat_map(|before| &before.marks).map(|mark| &mark.owner);
        let around: BTreeSet<&OwnerName> =
            edits.keys().map(|(owner, _, _)| owner).chain(marks).chain([owner]).collect();
        let kept = around.into_iter().flat_map(|owner| held.at(owner)).filter(|(place, _)| !edits.contains_key(place));
        let kept = kept.map(|(place, (set, _))| (place.0.clone(), set.clone()));
        let new = edits.values().filter_map(|edit| edit.after.as_ref());
        let new = new.map(|(owner, set, _)| (owner.clone(), set.clone()));
        let mut zone = self.registry.read(apex, kept.chain(new));
        Outcome::Done(zone.names.remove(owner).map(Box::new))
    }

    /// Notes that the peer made these changes, so neither they nor the peer are at fault.
    fn worked(&self, changes: &[Change]) {
        let mut state = self.state();
        state.failures = None;
        for change in changes {
            // A part of a blamed change says nothing about the rest.
            if state.blamed.get(change.owner()).is_some_and(|after| after.as_ref() == change.after()) {
                state.blamed.remove(change.owner());
            }
        }
    }

    /// Makes later batches send each of these changes alone, and count its next failure as a refusal.
    fn blame<'a>(&self, changes: impl IntoIterator<Item = &'a Change>) {
        self.state().blamed.extend(changes.into_iter().map(|one| (one.owner().clone(), one.after().cloned())));
    }

    /// True if this exact change has failed although the peer accepts writes.
    fn is_blamed(&self, change: &Change) -> bool {
        self.state().blamed.get(change.owner()).is_some_and(|after| after.as_ref() == change.after())
    }

    /// Counts another consecutive batch that was answered with 500.
    fn failed(&self) -> u32 {
        let now = Instant::now();
        let mut state = self.state();
        let before = state.failures.filter(|(_, last)| now.duration_since(*last) < MEMORY);
        let count = before.map_or(0, |(count, _)| count) + 1;
        state.failures = Some((count, now));
        count
    }

    /// Classifies the answer to changes.
    fn verdict(answer: &Answer) -> Result<(), Trouble> {
        let words = answer.words();
        Err(Trouble::Told(match answer.status {
            StatusCode::NO_CONTENT => return Ok(()),
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::PROXY_AUTHENTICATION_REQUIRED => {
                PublishError::Denied { words }
            }
            StatusCode::TOO_MANY_REQUESTS => PublishError::Throttled { after: answer.retry_after, words },
            StatusCode::CONFLICT | StatusCode::PRECONDITION_FAILED => PublishError::Conflict { words },
            StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT => {
                PublishError::Unavailable { words }
            }
            status if status.is_server_error() => {
                return Err(Trouble::Unclear(format!(
                    "{words}; see the provider's log, and check minTtl and the zone's record quota"
                )));
            }
            // 404 and 405 concern the path, so the peer is not a webhook provider.
            StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => PublishError::Garbage { words },
            status if status.is_client_error() => PublishError::Refused { group: None, words },
            // 200 is not a success either: such a peer did something else.
            _ => PublishError::Garbage { words: format!("expected 204, but {words}") },
        }))
    }
}

/// Sets the same outcome for all of these changes.
fn set_all(report: &mut ApplyReport, changes: &[Change], outcome: &Outcome) {
    report.outcomes.extend(changes.iter().map(|change| (change.owner().clone(), outcome.clone())));
}

/// Two parts of nearly the same size; none for a single change.
fn halves(mut changes: Vec<Change>) -> Vec<Vec<Change>> {
    if changes.len() < 2 {
        return Vec::new();
    }
    let rest = changes.split_off(changes.len() / 2);
    vec![changes, rest]
}

impl Held {
    /// The set at a place. Unlike its endpoint, it does not depend on the order in which the peer lists targets.
    fn set(&self, place: &Place) -> Option<&RecordSet> {
        self.places.get(place).map(|(set, _)| set)
    }

    /// The sets at a name.
    fn at<'a>(&'a self, owner: &'a OwnerName) -> impl Iterator<Item = (&'a Place, &'a (RecordSet, Endpoint))> {
        let first = (owner.clone(), RecordType(0), None);
        self.places.range(first..).take_while(move |(place, _)| place.0 == *owner)
    }

    fn has(&self, mark: &Mark) -> bool {
        self.places.get(&place(&mark.owner, &mark.set)).is_some_and(|(set, _)| *set == mark.set)
    }

    /// The edit at a place, beginning with the set that is there now.
    fn begin<'e>(&self, edits: &'e mut NameEdits, owner: &OwnerName, set: &RecordSet) -> &'e mut Edit {
        let place = place(owner, set);
        let before = self.places.get(&place).map(|(_, endpoint)| endpoint.clone());
        edits.entry(place).or_insert(Edit { before, after: None })
    }
}

/// The body of a call: marks are created first and deleted last.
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

fn place(owner: &OwnerName, set: &RecordSet) -> Place {
    (owner.clone(), set.record_type, set.identifier.clone())
}
