//! Decides which objects the leader writes, and when.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use mcdns_api::report::SiteReportSpec;
use mcdns_model::{
    ObjectKey, ResourceKind, Scope, Timestamp,
    report::{Entry, ListId, ListState, ScopeReport, Shard},
    site::{
        SiteHeader, Statement, StatementKey,
        facts::{self, Losses},
    },
};
use thiserror::Error;

use crate::{
    Objects, take_large_loss,
    wire::{Contents, Index, MAX_DATA, MAX_SHARDS, Slot, decode_shard, encode, encode_shard},
};

/// The number of shards doubles when they have more entries than this on average.
pub const ENTRIES_PER_SHARD: usize = 1000;
/// The shortest time between two writes of a shard for mere numbers of endpoints.
const COUNTS_PAUSE: Duration = Duration::from_secs(10);
/// The most shards that a version writes for mere numbers of endpoints, so that urgent changes do not wait for them.
const COUNT_SHARDS: usize = 2;
/// The most ranges of skipped numbers in an index. The earliest ones are joined.
const MAX_SKIPPED: usize = 8;
/// The most ranges in [`Losses::history`], one for each start of a writer. An older reader applies its own guard.
pub const MAX_HISTORY: usize = 64;

/// The report does not fit into its objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the report does not fit into {MAX_SHARDS} objects of {} KiB", MAX_DATA >> 10)]
pub struct TooLarge;

/// The report as it is and as it should be. After a failed write, start again from the objects in the host.
#[derive(Debug)]
pub struct Planner {
    name: String,
    sequence: u64,
    /// [`Index::origin`]; `None` until a lost report is written again.
    origin: Option<u64>,
    skipped: Vec<Range<u64>>,
    /// No version has been planned yet.
    is_resumed: bool,
    parts: Vec<Part>,
    entries: usize,
    /// What the index in the host says; `None` if there is no valid one.
    written: Option<(Arc<str>, BTreeMap<Scope, ScopeReport>)>,
    domain: Arc<str>,
    header: Option<SiteHeader>,
    /// The losses up to the written version.
    losses: Option<Losses>,
    /// [`SiteHeader::releases`] in the last version that this planner wrote.
    releases: Option<u64>,
    /// The entries that have a [`facts::Key::Lost`].
    lost: BTreeSet<ObjectKey>,
    lists: BTreeMap<Scope, BTreeMap<ResourceKind, ListState>>,
    dates: BTreeMap<ListId, u64>,
    /// The report in the host is missing, or older than one that this replica has seen.
    is_outdated: bool,
    /// False until the first version with this header. That is written in any case, because other servers may have seen
    /// a later one.
    has_written: bool,
}

#[derive(Debug, Default)]
struct Part {
    wanted: Contents,
    /// `None` if the host has no valid copy.
    written: Option<Contents>,
    /// The slot that the index in the host names.
    slot: Option<Slot>,
    /// When the part must be compared with the written one.
    due: Option<Duration>,
    written_at: Option<Duration>,
}

impl Planner {
    /// Continues the report in `objects` with a sequence number above theirs and above `seen`. It has no entries yet.
    pub fn resume(name: &str, objects: &Objects, seen: u64) -> Self {
        let index = Index::read(objects, name).ok();
        let slots = index.iter().flat_map(|(_, index)| &index.shards).enumerate();
        let parts = slots.map(|(number, slot)| Part {
            written: decode_shard(objects, &slot.object(name, number), slot.sequence).ok(),
            slot: Some(*slot),
            ..Part::default()
        });
        let mut parts: Vec<Part> = parts.collect();
        parts.resize_with(parts.len().max(1), Part::default);
        for part in &mut parts {
            part.due = Some(Duration::ZERO);
        }
        // The sequence numbers of damaged objects may be anything.
        let shards = parts.iter().filter_map(|part| Some(part.slot?.sequence));
        Self {
            name: name.to_owned(),
            sequence: shards.chain(index.iter().map(|(sequence, _)| *sequence)).fold(seen, u64::max),
            origin: index.as_ref().map(|(_, index)| index.origin),
            skipped: index.iter().flat_map(|(_, index)| index.skipped.clone()).collect(),
            is_outdated: index.as_ref().is_none_or(|(sequence, _)| *sequence < seen),
            losses: index.as_ref().and_then(|(_, index)| index.losses.clone()),
            releases: None,
            lost: BTreeSet::new(),
            written: index.map(|(_, index)| (index.domain.clone(), index.scopes())),
            is_resumed: true,
            parts,
            entries: 0,
            has_written: false,
            domain: "".into(),
            header: None,
            lists: BTreeMap::new(),
            dates: BTreeMap::new(),
        }
    }

    /// Sets the Domain of three-level names, and the state of all lists.
    pub fn set_lists(&mut self, domain: Arc<str>, lists: impl IntoIterator<Item = (ListId, ListState)>) {
        (self.domain, self.lists) = (domain, BTreeMap::new());
        for (ListId { scope, kind }, state) in lists {
            self.lists.entry(scope).or_default().insert(kind, state);
        }
    }

    /// Sets [`ScopeReport::repeated`].
    pub fn set_dates(&mut self, dates: BTreeMap<ListId, u64>) {
        self.dates = dates;
    }

    /// Replaces the entries of all clusters.
    pub fn set_clusters(&mut self, clusters: Shard) {
        let known = self
            .parts
            .iter()
            .flat_map(|part| part.wanted.entries.keys().take_while(|key| key.kind == ResourceKind::Cluster));
        let gone: Vec<ObjectKey> = known.filter(|key| !clusters.contains_key(key)).cloned().collect();
        for (key, entry) in
            gone.into_iter().map(|key| (key, None)).chain(clusters.into_iter().map(|(key, entry)| (key, Some(entry))))
        {
            self.set(key, entry);
        }
    }

    /// Stores or removes an entry.
    pub fn set(&mut self, key: ObjectKey, entry: Option<Arc<Entry>>) {
        let number = shard_of(&key, self.parts.len());
        let part = &mut self.parts[number];
        let before = part.wanted.entries.remove(&key);
        let entry = entry.map(|entry| &*part.wanted.entries.entry(key).or_insert(entry));
        let due = match (&before, entry) {
            _ if before.as_ref() == entry => return,
            (Some(before), Some(entry)) if before.is_equal_but_for_counts(entry) => {
                part.written_at.map_or(Duration::from_nanos(1), |at| at + COUNTS_PAUSE)
            }
            _ => Duration::ZERO,
        };
        part.due = Some(part.due.map_or(due, |other| other.min(due)));
        self.entries = self.entries + usize::from(entry.is_some()) - usize::from(before.is_some());
    }

    /// Sets what a linked site says about itself.
    pub fn set_header(&mut self, header: Option<SiteHeader>) {
        self.has_written &= self.header == header;
        self.header = header;
    }

    /// Stores or removes a statement.
    pub fn set_statement(&mut self, key: StatementKey, statement: Option<Arc<Statement>>) {
        let number = bucket(&key, self.parts.len());
        let part = &mut self.parts[number];
        if part.wanted.statements.get(&key) != statement.as_ref() {
            let before = part.wanted.statements.remove(&key);
            self.entries = self.entries + usize::from(statement.is_some()) - usize::from(before.is_some());
            part.wanted.statements.extend(statement.map(|statement| (key, statement)));
            part.due = Some(Duration::ZERO);
        }
    }

    /// When [`Planner::plan`] has work without another change, on the clock of its argument `elapsed`.
    pub fn next_due(&self) -> Option<Duration> {
        self.parts.iter().filter_map(|part| part.due).min()
    }

    /// Returns the objects of the next version in the order of writing, the index last; none if nothing is due.
    /// `elapsed` is from a monotonic clock.
    pub fn plan(&mut self, now: Timestamp, elapsed: Duration) -> Result<Vec<(String, SiteReportSpec)>, TooLarge> {
        // A leader without any copy of the report still continues above what other servers have seen.
        let sequence = self.sequence.saturating_add(1).max(now.0.try_into().unwrap_or_default());
        self.state_losses(sequence);
        while self.entries > self.parts.len() * ENTRIES_PER_SHARD && self.parts.len() < MAX_SHARDS {
            self.split();
        }
        let shards = loop {
            let encoded = self
                .take_due(elapsed)
                .into_iter()
                .map(|number| Some((number, encode_shard(&self.parts[number].wanted, sequence)?)));
            match encoded.collect::<Option<Vec<_>>>() {
                Some(shards) => break shards,
                None if self.parts.len() < MAX_SHARDS => self.split(),
                None => return Err(TooLarge),
            }
        };
        let (mut objects, mut changed) = (Vec::new(), BTreeSet::new());
        for (number, spec) in shards {
            let part = &mut self.parts[number];
            changed.extend(part.changed_scopes().unwrap_or_else(|| self.lists.keys().cloned().collect()));
            let slot = Slot { slot: if part.slot.is_some_and(|old| old.slot == 'a') { 'b' } else { 'a' }, sequence };
            (part.slot, part.written, part.written_at) = (Some(slot), Some(part.wanted.clone()), Some(elapsed));
            objects.push((slot.object(&self.name, number), spec));
        }
        let report = |(scope, lists): (&Scope, &BTreeMap<ResourceKind, ListState>)| {
            let date = |&kind: &ResourceKind| Some((kind, *self.dates.get(&ListId { scope: scope.clone(), kind })?));
            let repeated: BTreeMap<_, _> = lists.keys().filter_map(date).collect();
            // A reading that equals the one in a restored host may still differ from a later copy at another server.
            let is_first_reading =
                self.header.is_some() && !self.has_written && lists.values().any(|state| *state == ListState::Current);
            let is_new = changed.contains(scope) || self.is_outdated || is_first_reading;
            let before = self.written.as_ref().and_then(|(_, scopes)| scopes.get(scope));
            let before = before.filter(|before| !is_new && before.lists == *lists && before.repeated == repeated);
            let new = || ScopeReport { sequence, changed: Some(now), lists: lists.clone(), repeated };
            (scope.clone(), before.cloned().unwrap_or_else(new))
        };
        let wanted = (self.domain.clone(), self.lists.iter().map(report).collect());
        if objects.is_empty() && self.has_written && self.written.as_ref() == Some(&wanted) {
            return Ok(objects);
        }
        let origin = *self.origin.get_or_insert(sequence);
        let mut index =
            Index::new(origin, wanted.0.clone(), &wanted.1, self.parts.iter().filter_map(|part| part.slot).collect());
        (index.site, index.written) = (self.header.clone(), self.header.as_ref().map(|_| now));
        index.losses = self.extend_history(sequence);
        if std::mem::take(&mut self.is_resumed) {
            self.skipped.push(self.sequence.saturating_add(1)..sequence);
        }
        if self.skipped.len() > MAX_SKIPPED {
            self.skipped[0].start = self.skipped.remove(0).start;
        }
        index.skipped.clone_from(&self.skipped);
        let summary = format!("index of {} entries in {} shards", self.entries, self.parts.len());
        objects.push((self.name.clone(), encode(&index, sequence, summary).ok_or(TooLarge)?));
        (self.sequence, self.written, self.is_outdated, self.has_written) = (sequence, Some(wanted), false, true);
        Ok(objects)
    }

    /// States the entries that the next version loses at once, and no longer those that have returned.
    fn state_losses(&mut self, sequence: u64) {
        let key_of = |key| StatementKey::Fact(facts::Key::Lost(key));
        let is_wanted =
            |parts: &[Part], key: &ObjectKey| parts[shard_of(key, parts.len())].wanted.entries.contains_key(key);
        let mut stated = Vec::new();
        if let Some(header) = &self.header {
            let losses = self.losses.get_or_insert(Losses { sudden_at: sequence, history: Vec::new() });
            for part in self.parts.iter().filter(|_| self.is_resumed) {
                let Some(written) = &part.written else {
                    losses.history.clear();
                    continue;
                };
                // A loss from before the history concerns no reader.
                let start = losses.history.first().map_or(u64::MAX, |range| *range.start());
                stated.extend(written.statements.iter().filter_map(|(key, statement)| match (key, &**statement) {
                    (StatementKey::Fact(facts::Key::Lost(key)), Statement::Fact(facts::Statement::LostAt(at))) => {
                        (*at > start).then(|| (key.clone(), Arc::clone(statement)))
                    }
                    _ => None,
                }));
            }
            let due = self.parts.iter().filter(|part| part.due == Some(Duration::ZERO));
            let missing = due.flat_map(|part| part.written_keys().filter(|key| !part.wanted.entries.contains_key(key)));
            // Another release may have put an entry into another shard.
            let mut lost = missing.filter(|key| !is_wanted(&self.parts, key)).cloned().collect();
            if self.releases.is_none_or(|releases| header.releases <= releases) {
                let before = self.parts.iter().flat_map(Part::written_keys);
                for key in take_large_loss(&mut lost, before, header.deletion_guard) {
                    losses.sudden_at = sequence;
                    stated.push((key, Arc::new(Statement::Fact(facts::Statement::LostAt(sequence)))));
                }
            }
        } else {
            self.losses = None;
        }
        for (key, statement) in stated {
            self.lost.insert(key.clone());
            self.set_statement(key_of(key), Some(statement));
        }
        let ended = self.lost.extract_if(.., |key| self.header.is_none() || is_wanted(&self.parts, key));
        for key in ended.collect::<Vec<_>>() {
            self.set_statement(key_of(key), None);
        }
    }

    /// Adds a version to the history. A restored report must not claim the versions that followed its backup.
    fn extend_history(&mut self, sequence: u64) -> Option<Losses> {
        self.releases = self.header.as_ref().map(|header| header.releases);
        let history = &mut self.losses.as_mut()?.history;
        let start = history.pop_if(|_| !self.is_resumed).map_or(sequence, |range| *range.start());
        history.push(start..=sequence);
        history.drain(..history.len().saturating_sub(MAX_HISTORY));
        self.losses.clone()
    }

    /// Returns the shards that are due and differ from the written ones.
    fn take_due(&mut self, elapsed: Duration) -> Vec<usize> {
        let mut due: Vec<_> =
            self.parts.iter().zip(0..).filter_map(|(part, number)| Some((part.due?, number))).collect();
        due.sort_unstable();
        let (mut numbers, mut for_counts) = (Vec::new(), 0);
        for (at, number) in due {
            if !at.is_zero() && (at > elapsed || for_counts == COUNT_SHARDS) {
                break;
            }
            let part: &mut Part = &mut self.parts[number];
            part.due = None;
            if part.written.as_ref() != Some(&part.wanted) {
                numbers.push(number);
                for_counts += usize::from(!at.is_zero());
            }
        }
        numbers
    }

    /// Doubles the number of shards. All of them are written in the next version.
    fn split(&mut self) {
        let wanted: Vec<Contents> = self.parts.iter_mut().map(|part| std::mem::take(&mut part.wanted)).collect();
        let count = self.parts.len() * 2;
        self.parts.resize_with(count, Part::default);
        for Contents { entries, statements } in wanted {
            for (key, entry) in entries {
                self.parts[shard_of(&key, count)].wanted.entries.insert(key, entry);
            }
            for (key, statement) in statements {
                self.parts[bucket(&key, count)].wanted.statements.insert(key, statement);
            }
        }
        for part in &mut self.parts {
            part.due = Some(Duration::ZERO);
        }
    }
}

impl Part {
    fn written_keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.written.iter().flat_map(|written| written.entries.keys())
    }

    /// The clusters whose entries differ from the written ones; `None` if those are unknown.
    fn changed_scopes(&self) -> Option<BTreeSet<Scope>> {
        let (written, wanted) = (&self.written.as_ref()?.entries, &self.wanted.entries);
        let pairs = [(written, wanted), (wanted, written)].into_iter();
        let changed = pairs.flat_map(|(one, other)| one.iter().filter(|(key, entry)| other.get(key) != Some(entry)));
        Some(changed.map(|(key, _)| key.scope.clone()).collect())
    }
}

/// Only the writer needs this function, so it may change between releases.
fn shard_of(key: &ObjectKey, shards: usize) -> usize {
    bucket(&(&key.scope, &key.namespace, &key.name), shards)
}

fn bucket(key: &impl Hash, shards: usize) -> usize {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    usize::try_from(hasher.finish() % shards as u64).unwrap_or_default()
}
