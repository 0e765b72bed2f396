//! Applies a batch of changes as etcd transactions.
//!
//! ```text
//!   change ─► compares, puts, deletes ───────┐
//!   change ─► compares, puts, deletes ───────┼─► transaction ─┐
//!   change ─► …                              ┘                ├─ some at a time ─► outcomes
//!   change with very many keys ─► transactions of its own ────┘
//! ```
//!
//! Another process may write to etcd between the read of a name and its change. So each write is conditional: the
//! name's owned keys that were read must still exist, and none may be newer than that read. If a comparison fails or
//! etcd refuses the transaction, the transaction is bisected until the failing name is found.
//!
//! A key is *owned* if its value carries the ID of this mcdns installation. `CurrentName` is the stored state of
//! one name: its record sets and who owns them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
};

use etcd_client::{Compare, CompareOp};
use futures::StreamExt as _;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::collections::{CollectBTree as _, SortedSet};
use mcdns_plan::{Change, CurrentName, Group, Ownership};
use mcdns_publish::{ApplyReport, Batch, Outcome, PublishError};

use crate::{
    Etcd,
    client::{CallError, Transaction, unavailable},
    cname_placement::{CnameMove, NameIndex},
    read::marked_keys,
    state::Zone,
    wire::{Codec, Pair, Placement, apex_names},
};

/// Concurrent transactions: etcd writes those that arrive together to disk together.
const IN_FLIGHT: usize = 8;
/// Largest transaction in octets; etcd allows 1.5 MiB (`--max-request-bytes`).
const MAX_TRANSACTION_OCTETS: usize = 512 << 10;
/// Error text of a failed comparison.
const CONFLICT: &str = "etcd: a key has changed in the meantime; the revisions differ";

/// The conditional write of one name.
#[derive(Debug, Clone)]
struct NameWrite {
    owner: OwnerName,
    /// Only a name with very many keys needs more than one transaction.
    transactions: Vec<Transaction>,
    /// The name's records after the write. The revision is filled in once the transaction has succeeded.
    state_after: Option<CurrentName>,
}

/// The results of a batch so far.
#[derive(Debug, Default)]
struct Progress {
    outcomes: BTreeMap<OwnerName, Outcome>,
    /// The error that stopped the batch. No further transaction is sent once this is set.
    abort: Option<PublishError>,
}

impl Etcd {
    pub(crate) async fn apply_batch(&self, batch: &Batch) -> Result<ApplyReport, PublishError> {
        if !batch.leadership.holds() {
            return Err(PublishError::NotLeader);
        }
        let _writing = self.state.writing.read().await;
        self.leases.ensure().await.map_err(CallError::into_publish_error)?;
        let (writes, unknown, moves) = self.plan_writes(batch);
        let progress = Mutex::new(Progress { outcomes: unknown, abort: None });
        let jobs = pack(writes, self.max_operations(batch));
        futures::stream::iter(jobs).for_each_concurrent(IN_FLIGHT, |job| self.run(batch, job, &progress)).await;
        let is_complete = progress.lock().is_ok_and(|progress| progress.abort.is_none());
        if is_complete && batch.leadership.holds() {
            self.move_cnames(batch, moves).await;
        }
        let Progress { outcomes, abort } = progress.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
        let is_definite = |outcome: &Outcome| !matches!(outcome, Outcome::Unknown(_));
        match abort {
            Some(error) if !outcomes.values().any(is_definite) => Err(error),
            _ => Ok(ApplyReport { outcomes, receipt: None }),
        }
    }

    /// Returns the writes, the outcomes of changes that cannot be planned, and the CNAMEs that must move to other keys.
    fn plan_writes(&self, batch: &Batch) -> (Vec<NameWrite>, BTreeMap<OwnerName, Outcome>, Vec<CnameMove>) {
        let apex = &batch.apex;
        let mut zones = self.state.zones();
        let zone = zones.entry(apex.clone()).or_insert_with(|| Zone::new(&self.codec, apex));
        let names = &mut zone.names;
        let stored_placement: Vec<Placement> =
            batch.changes.iter().map(|change| names.stored_placement(change.owner())).collect();
        let mut added_or_removed = Vec::new();
        for change in &batch.changes {
            if names.set_planned(change.owner(), change.after(), Placement::AT_KEY) {
                added_or_removed.push(change.owner());
            }
        }
        for change in batch.changes.iter().filter(|change| change.after().is_some_and(has_cname)) {
            let placement = names.placement(change.owner());
            names.set_planned(change.owner(), change.after(), placement);
        }
        let (mut writes, mut unknown) = (Vec::new(), BTreeMap::new());
        for (change, stored_placement) in batch.changes.iter().zip(stored_placement) {
            if let Some(write) =
                plan_write(&self.codec, apex, change, stored_placement, names, self.max_operations(batch))
            {
                writes.push(write);
            } else {
                let message = "its keys have not been read yet".to_owned();
                unknown.insert(change.owner().clone(), Outcome::Unknown(message));
            }
        }
        let own: BTreeSet<&OwnerName> = batch.changes.iter().map(Change::owner).collect_btree();
        let moves = names.moves(added_or_removed).into_iter().filter(|one| !own.contains(one.group.owner())).collect();
        (writes, unknown, moves)
    }

    /// Commits the writes in one transaction, and bisects it if it fails.
    async fn run(&self, batch: &Batch, job: Vec<NameWrite>, progress: &Mutex<Progress>) {
        let total = job.len();
        let mut pending = vec![job];
        let mut denied = Vec::new();
        let mut has_new_lease = false;
        while let Some(mut writes) = pending.pop() {
            if lock(progress).abort.is_some() {
                return;
            }
            if !batch.leadership.holds() {
                lock(progress).abort = Some(PublishError::NotLeader);
                return;
            }
            let result = match &writes[..] {
                [one] if one.transactions.len() > 1 => self.commit_in_parts(batch, one).await,
                writes => self.commit(batch, merge(writes)).await,
            };
            match result {
                Ok(Some(revision)) => {
                    self.state.record_write(&batch.apex, revision);
                    let mut progress = lock(progress);
                    for write in writes {
                        let mut state_after = write.state_after;
                        if let Some(state_after) = &mut state_after {
                            state_after.revision = u64::try_from(revision).ok();
                        }
                        progress.outcomes.insert(write.owner, Outcome::Done(state_after.map(Box::new)));
                    }
                }
                Ok(None) if writes.len() == 1 => {
                    let message = CONFLICT.to_owned();
                    lock(progress).outcomes.insert(writes.remove(0).owner, Outcome::Unknown(message));
                }
                Err(CallError::Refused(message)) if writes.len() == 1 => {
                    lock(progress).outcomes.insert(writes.remove(0).owner, Outcome::Refused(message));
                }
                Err(CallError::Denied(message)) if writes.len() == 1 => denied.push((writes.remove(0).owner, message)),
                Ok(None) | Err(CallError::Refused(_) | CallError::Denied(_)) => {
                    let rest = writes.split_off(writes.len() / 2);
                    pending.extend([rest, writes]);
                }
                Err(CallError::NoLease(_)) if !has_new_lease => {
                    has_new_lease = true;
                    self.leases.mark_lost();
                    match self.leases.ensure().await {
                        Ok(()) => pending.push(writes),
                        Err(error) => abort(progress, writes, error.into_publish_error()),
                    }
                }
                Err(error) => abort(progress, writes, error.into_publish_error()),
            }
        }
        // If every name was denied, the user lacks write permission, and no single name is at fault.
        let mut progress = lock(progress);
        match denied.first() {
            Some((_, message)) if denied.len() == total && total > 1 => {
                progress.abort.get_or_insert(PublishError::Denied { words: message.clone() });
            }
            _ => {
                let refused = denied.into_iter().map(|(owner, message)| (owner, Outcome::Refused(message)));
                progress.outcomes.extend(refused);
            }
        }
    }

    /// Writes one name with more keys than fit in a transaction: new keys first, old ones last.
    async fn commit_in_parts(&self, batch: &Batch, write: &NameWrite) -> Result<Option<i64>, CallError> {
        let mut last = None;
        for transaction in &write.transactions {
            if !batch.leadership.holds() {
                return Err(unavailable("the lock was lost between two parts of a name"));
            }
            let mut transaction = transaction.clone();
            if let Some(revision) = last {
                transaction.compares = self.codec.unchanged_since(&batch.apex, &write.owner, revision);
            }
            match self.commit(batch, transaction).await? {
                Some(revision) => {
                    self.state.record_write(&batch.apex, revision);
                    last = Some(revision);
                }
                None => return Ok(None),
            }
        }
        Ok(last)
    }

    /// Moves CNAMEs to the keys where CoreDNS now looks for them. A CNAME that was modified concurrently is skipped
    /// until the next read.
    async fn move_cnames(&self, batch: &Batch, moves: Vec<CnameMove>) {
        let apex = &batch.apex;
        for CnameMove { group, from, to } in moves {
            let (before, after) = (self.codec.pairs(apex, &group, from), self.codec.pairs(apex, &group, to));
            let compares =
                before.iter().map(|pair| Compare::value(pair.key.clone(), CompareOp::Equal, pair.value.clone()));
            let transaction = Transaction {
                compares: compares.collect(),
                puts: after.iter().filter(|pair| !before.contains(pair)).cloned().map(Pair::into_parts).collect(),
                deletes: before.into_iter().filter(|pair| !after.contains(pair)).map(|pair| pair.key).collect(),
            };
            match self.commit(batch, transaction).await {
                // The revision is not recorded as our own, so that the watch triggers a new read of the name.
                Ok(Some(_)) => {
                    if let Some(zone) = self.state.zones().get_mut(apex) {
                        zone.names.set_planned(group.owner(), Some(&group), to);
                    }
                }
                Ok(None) => {}
                Err(error) => {
                    let message = error.into_publish_error().to_string();
                    tracing::warn!(
                        owner = %group.owner(),
                        words = message,
                        "an alias could not be moved; the next comparison will move it"
                    );
                    return;
                }
            }
        }
    }
}

impl Codec {
    /// The key ranges of a name that contain only our keys.
    fn ranges(&self, apex: &OwnerName, owner: &OwnerName) -> Vec<(Vec<u8>, Vec<u8>)> {
        let manager = self.manager.as_str();
        let mut ranges: Vec<_> = self.prefix.targets(owner, manager).into_iter().collect();
        if owner == apex
            && let Some((addresses, servers)) = apex_names(apex)
        {
            ranges.extend(self.prefix.targets(&addresses, manager));
            for label in self.name_servers.keys() {
                let server = servers.child(label.as_bytes()).ok();
                ranges.extend(server.and_then(|server| self.prefix.targets(&server, manager)));
            }
        }
        ranges
    }

    /// Comparisons that succeed if no owned key of the name is newer than `revision`.
    fn unchanged_since(&self, apex: &OwnerName, owner: &OwnerName, revision: i64) -> Vec<Compare> {
        let older = |(from, end): (Vec<u8>, Vec<u8>)| {
            let compare = if revision == 0 {
                Compare::create_revision(from, CompareOp::Equal, 0)
            } else {
                Compare::mod_revision(from, CompareOp::Less, revision + 1)
            };
            compare.with_range(end)
        };
        self.ranges(apex, owner).into_iter().map(older).collect()
    }
}

/// Builds the write for a change. Returns `None` if the name's existing keys are unknown.
fn plan_write(
    codec: &Codec,
    apex: &OwnerName,
    change: &Change,
    stored_placement: Placement,
    names: &NameIndex,
    limit: usize,
) -> Option<NameWrite> {
    let owner = change.owner();
    let (before, after) = (change.before(), change.after());
    let is_owned = before.is_some_and(|before| before.ownership == Ownership::Ours);
    // Find the name's existing keys. If they differ from the keys that mcdns would write now, the last read has listed
    // them in `before.marks`. Otherwise both keys and values can be derived from the records.
    let (known, existing): (Vec<Pair>, Vec<Vec<u8>>) = match before {
        None => (Vec::new(), Vec::new()),
        Some(before) if !before.marks.is_empty() => (Vec::new(), marked_keys(before)),
        Some(before) if is_owned => {
            let pairs = codec.pairs(apex, &before.group, stored_placement);
            let keys = pairs.iter().map(|pair| pair.key.clone()).collect();
            (pairs, keys)
        }
        Some(_) => return None,
    };
    let wanted = after.map_or_default(|after| codec.pairs(apex, after, names.placement(owner)));
    let revision = before.filter(|_| is_owned).and_then(|before| before.revision);
    let revision = revision.and_then(|revision| i64::try_from(revision).ok()).unwrap_or(0);
    let newest = before.and_then(|before| before.revision).and_then(|revision| i64::try_from(revision).ok());
    let ranges = codec.ranges(apex, owner);
    let in_range = |key: &[u8]| ranges.iter().any(|(from, end)| (from.as_slice()..end.as_slice()).contains(&key));

    let mut compares = codec.unchanged_since(apex, owner, revision);
    for key in &existing {
        compares.push(Compare::create_revision(key.clone(), CompareOp::Greater, 0));
        if !in_range(key) {
            compares.push(Compare::mod_revision(key.clone(), CompareOp::Less, newest.unwrap_or(0) + 1));
        }
    }
    for pair in wanted.iter().filter(|pair| !in_range(&pair.key) && !existing.contains(&pair.key)) {
        compares.push(Compare::create_revision(pair.key.clone(), CompareOp::Equal, 0));
    }
    let keys: SortedSet<&[u8]> = wanted.iter().map(|pair| &*pair.key).collect();
    let deletes: Vec<Vec<u8>> = existing.into_iter().filter(|key| !keys.contains(&**key)).collect();
    let known: SortedSet<Pair> = known.into_iter().collect();
    let puts: Vec<_> = wanted.into_iter().filter(|pair| !known.contains(pair)).map(Pair::into_parts).collect();
    let transaction = Transaction { compares, puts, deletes };
    let transactions = if transaction.fits(limit) { vec![transaction] } else { split(transaction, limit) };
    Some(NameWrite { owner: owner.clone(), transactions, state_after: state_after(change, names) })
}

/// The records that a name has after a change, including those of other writers.
fn state_after(change: &Change, names: &NameIndex) -> Option<CurrentName> {
    let owner = change.owner();
    let foreign_sets = match change.before() {
        Some(before) => before.beside.iter().map(|beside| (beside.set.clone(), beside.ownership.clone())).collect(),
        None => names.foreign_sets(owner).to_vec(),
    };
    let owned = change.after().into_iter().flat_map(Group::sets).map(|set| (set.clone(), Ownership::Ours));
    let sets: Vec<_> = owned.chain(foreign_sets).collect();
    (!sets.is_empty()).then(|| CurrentName::of_sets(owner.clone(), sets))
}

/// Splits a transaction into parts within etcd's limits. The first part has the comparisons.
fn split(mut transaction: Transaction, limit: usize) -> Vec<Transaction> {
    transaction.compares.truncate(limit);
    let mut parts = vec![Transaction { compares: transaction.compares, ..Transaction::default() }];
    for (key, value) in transaction.puts {
        let fits = |part: &&mut Transaction| {
            part.puts.len() < limit && part.octets() + key.len() + value.len() < MAX_TRANSACTION_OCTETS
        };
        match parts.last_mut().filter(fits) {
            Some(part) => part.puts.push((key, value)),
            None => parts.push(Transaction { puts: vec![(key, value)], ..Transaction::default() }),
        }
    }
    for key in transaction.deletes {
        match parts.last_mut().filter(|part| part.puts.len() + part.deletes.len() < limit) {
            Some(part) => part.deletes.push(key),
            None => parts.push(Transaction { deletes: vec![key], ..Transaction::default() }),
        }
    }
    parts
}

/// Packs writes into groups that each fit in one transaction.
fn pack(writes: Vec<NameWrite>, limit: usize) -> Vec<Vec<NameWrite>> {
    let mut jobs: Vec<Vec<NameWrite>> = Vec::new();
    let (mut compares, mut operations, mut octets) = (0, 0, 0);
    for write in writes {
        let one = write.transactions.first().filter(|_| write.transactions.len() == 1);
        let size = one.map(|one| (one.compares.len(), one.puts.len() + one.deletes.len(), one.octets()));
        match (size, jobs.last_mut()) {
            (Some(size), Some(job))
                if compares + size.0 <= limit
                    && operations + size.1 <= limit
                    && octets + size.2 <= MAX_TRANSACTION_OCTETS =>
            {
                (compares, operations, octets) = (compares + size.0, operations + size.1, octets + size.2);
                job.push(write);
            }
            (size, _) => {
                // A write that needs several transactions gets its own group.
                (compares, operations, octets) = size.unwrap_or((limit, limit, MAX_TRANSACTION_OCTETS));
                jobs.push(vec![write]);
            }
        }
    }
    jobs
}

fn merge(writes: &[NameWrite]) -> Transaction {
    let mut all = Transaction::default();
    for one in writes.iter().flat_map(|write| &write.transactions) {
        all.compares.extend(one.compares.iter().cloned());
        all.puts.extend(one.puts.iter().cloned());
        all.deletes.extend(one.deletes.iter().cloned());
    }
    all
}

fn abort(progress: &Mutex<Progress>, writes: Vec<NameWrite>, error: PublishError) {
    let mut progress = lock(progress);
    if error.leaves_doubt() {
        let unknown = writes.into_iter().map(|write| (write.owner, Outcome::Unknown(error.to_string())));
        progress.outcomes.extend(unknown);
    }
    progress.abort.get_or_insert(error);
}

fn lock(progress: &Mutex<Progress>) -> std::sync::MutexGuard<'_, Progress> {
    progress.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

fn has_cname(group: &Group) -> bool {
    group.sets_of(RecordType::CNAME).next().is_some()
}

impl Transaction {
    fn fits(&self, limit: usize) -> bool {
        self.compares.len() <= limit
            && self.puts.len() + self.deletes.len() <= limit
            && self.octets() <= MAX_TRANSACTION_OCTETS
    }

    fn octets(&self) -> usize {
        let puts: usize = self.puts.iter().map(|(key, value)| key.len() + value.len()).sum();
        puts + self.deletes.iter().map(Vec::len).sum::<usize>()
    }
}

impl Pair {
    fn into_parts(self) -> (Vec<u8>, String) {
        (self.key, self.value)
    }
}
