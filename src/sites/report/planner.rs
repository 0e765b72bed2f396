//! Decides which SiteReport objects the leader writes, and when.
//!
//! A site's report has an *entry* for each cluster, and for each object there that affects names. At a linked site it
//! also has a header, and *statements*: keyed values such as configuration objects and cordons. It says for each
//! *list*, the objects of one kind in one cluster, whether it is current, stale or unread.
//!
//! Entries and statements are hashed into *shards*. Each shard alternates between two objects, its *slots*, and an
//! *index* object says which are in use. The caller sets the desired entries, statements and header. [`Planner::plan`]
//! compares them with the stored report, and returns the changed shards followed by the index.

mod fit;

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use mcdns_crds::{
    report::SiteReportSpec,
    site::{AGENT_SHARDS, SERVER_SHARDS},
};
use mcdns_model::{
    ObjectKey, ResourceKind, Scope, Timestamp,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    report::{Entry, ListId, ListState, ScopeReport, SiteReport},
    site::{
        SiteHeader, SiteRole, Statement, StatementKey,
        facts::{self, Losses},
    },
};
use thiserror::Error;

use self::fit::Withheld;
pub use self::fit::{MAX_AGENT_EXPORTS, export_count};
use crate::report::{
    Objects,
    shard::ShardState,
    take_large_loss,
    wire::{Index, MAX_DATA, MAX_SHARDS, ShardContents, Slot, decode_shard, encode, encode_shard},
};

/// The number of shards doubles when they have more entries than this on average.
pub const ENTRIES_PER_SHARD: usize = 1000;
/// Replaces [`ENTRIES_PER_SHARD`] until the report has [`MAX_SMALL_SHARDS`] shards. A change rewrites its whole shard,
/// so small shards save traffic.
const ENTRIES_PER_SMALL_SHARD: usize = 125;
/// The maximum number of small shards. A failover may change every shard, and the leader can write this many within two
/// seconds.
const MAX_SMALL_SHARDS: usize = 32;
/// The minimum time between two writes of a shard in which only endpoint counts have changed.
const COUNT_UPDATE_INTERVAL: Duration = Duration::from_secs(10);
/// The maximum number of such shards in one version, so that they do not delay urgent changes.
const MAX_COUNT_UPDATES: usize = 2;
/// The maximum number of ranges in [`Index::skipped`]. Beyond it, the two oldest ranges are merged.
const MAX_SKIPPED_RANGES: usize = 8;
/// The maximum number of ranges in [`Losses::history`]; each start of a writer adds one. A reader whose last version is
/// older than the history applies its own deletion guard.
pub const MAX_HISTORY: usize = 64;

/// Returns the number of shards that servers accept from a site with this role.
pub fn shard_limit(role: SiteRole) -> usize {
    if role == SiteRole::Server { SERVER_SHARDS } else { AGENT_SHARDS }
}

/// The report does not fit into its objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the index of the report, or what cannot be left out of a shard, exceeds {} KiB", MAX_DATA >> 10)]
pub struct TooLarge;

/// Compares the desired report with the stored one, and plans the writes. It assumes that they succeed, so after a
/// failed write the caller must call [`Planner::resume`] again.
#[derive(Debug)]
pub struct Planner {
    name: String,
    sequence: u64,
    /// See [`Index::origin`]. `None` if there was no valid index and no version has been planned yet.
    origin: Option<u64>,
    skipped: Vec<Range<u64>>,
    /// No version has been planned yet.
    is_first_plan: bool,
    shards: Vec<ShardState>,
    /// The slots that the stored index refers to.
    slots: Vec<Slot>,
    /// The minimum number of shards. It is raised when a shard turns out to be too large for one object.
    min_shards: usize,
    role: SiteRole,
    entry_count: usize,
    /// The sum of [`export_count`] over the desired entries.
    export_count: usize,
    withheld: Withheld,
    /// The objects that the stored index lists as left out because of a size limit.
    written_withheld: Vec<ObjectKey>,
    /// The Domain and the list states in the stored index; `None` if there is no valid index.
    written: Option<(Arc<str>, SortedMap<Scope, ScopeReport>)>,
    domain: Arc<str>,
    header: Option<SiteHeader>,
    /// The ranges of versions that the stored one descends from, and the version of the last mass deletion.
    losses: Option<Losses>,
    /// [`SiteHeader::releases`] in the last version that this planner wrote.
    releases: Option<u64>,
    /// The entries that are marked as part of a mass deletion, with a [`facts::Key::Lost`].
    lost: BTreeSet<ObjectKey>,
    lists: SortedMap<Scope, SortedMap<ResourceKind, ListState>>,
    list_versions: SortedMap<ListId, u64>,
    /// The report in the host is missing, or older than one that this replica has seen.
    is_outdated: bool,
    /// Whether a version with the current header has been planned. The first one is written even if nothing has
    /// changed, because other servers may have seen a later version than the stored one.
    is_header_written: bool,
}

impl Planner {
    /// Continues the report in `objects`, with sequence numbers above both its own and `seen`. The desired report
    /// starts empty, so the caller must set all entries before it plans.
    pub fn resume(name: &str, objects: &Objects, seen: u64) -> Self {
        Self::resume_sharing(name, objects, seen, &SiteReport::default())
    }

    /// Like [`Planner::resume`] followed by [`Planner::share`], but never holds a second copy of more than one shard.
    pub fn resume_sharing(name: &str, objects: &Objects, seen: u64, report: &SiteReport) -> Self {
        let index = Index::read(objects, name).ok();
        let slots: Vec<Slot> = index.iter().flat_map(|(_, index)| index.shards.clone()).collect();
        let shards = slots.iter().enumerate().map(|(number, slot)| {
            let name = slot.object_name(name, number);
            let mut shard = ShardState::new(decode_shard(objects, &name, slot.sequence).ok());
            shard.share(report, number);
            shard
        });
        let mut shards: Vec<ShardState> = shards.collect();
        shards.resize_with(shards.len().max(1), || ShardState::new(None));
        // The shards' sequence numbers are taken from the index, because a damaged object may have any number.
        let sequences = slots.iter().map(|slot| slot.sequence);
        Self {
            name: name.to_owned(),
            sequence: sequences.chain(index.iter().map(|(sequence, _)| *sequence)).fold(seen, u64::max),
            origin: index.as_ref().map(|(_, index)| index.origin),
            skipped: index.iter().flat_map(|(_, index)| index.skipped.clone()).collect(),
            is_outdated: index.as_ref().is_none_or(|(sequence, _)| *sequence < seen),
            losses: index.as_ref().and_then(|(_, index)| index.losses.clone()),
            releases: None,
            lost: BTreeSet::new(),
            export_count: 0,
            withheld: Withheld::default(),
            written_withheld: index.iter().flat_map(|(_, index)| index.withheld.clone()).collect(),
            written: index.map(|(_, index)| (index.domain.clone(), index.scopes())),
            is_first_plan: true,
            shards,
            slots,
            min_shards: 1,
            role: SiteRole::Server,
            entry_count: 0,
            is_header_written: false,
            domain: "".into(),
            header: None,
            lists: SortedMap::new(),
            list_versions: SortedMap::new(),
        }
    }

    /// Saves memory: wherever the planner's data equals the data in `report`, it uses the allocation of `report`. This
    /// does not affect what is written.
    pub fn share(&mut self, report: &SiteReport) {
        for (number, shard) in self.shards.iter_mut().enumerate() {
            shard.share(report, number);
        }
    }

    /// Sets the role of the site. The report of a linked site stays within its [`shard_limit`].
    pub fn set_role(&mut self, role: SiteRole) {
        self.role = role;
    }

    /// Sets the Domain under which discovered Services get their global, regional and availability zone names, and the
    /// state of all lists.
    pub fn set_lists(&mut self, domain: Arc<str>, lists: impl IntoIterator<Item = (ListId, ListState)>) {
        self.domain = domain;
        self.lists = SortedMap::new();
        for (ListId { scope, kind }, state) in lists {
            self.lists.entry(scope).or_default().insert(kind, state);
        }
    }

    /// Sets the version that the entries of each stale list are from. See [`ScopeReport::repeated`].
    pub fn set_list_versions(&mut self, list_versions: SortedMap<ListId, u64>) {
        self.list_versions = list_versions;
    }

    /// Replaces all entries of kind [`ResourceKind::Cluster`].
    pub fn set_clusters(&mut self, clusters: BTreeMap<ObjectKey, Arc<Entry>>) {
        let known = self
            .shards
            .iter()
            .flat_map(|shard| shard.desired.entries.keys().take_while(|key| key.kind == ResourceKind::Cluster));
        let removed: Vec<ObjectKey> = known.filter(|key| !clusters.contains_key(key)).cloned().collect();
        for key in removed {
            self.set(key, None);
        }
        for (key, entry) in clusters {
            self.set(key, Some(entry));
        }
    }

    /// Stores or removes an entry.
    pub fn set(&mut self, key: ObjectKey, entry: Option<Arc<Entry>>) {
        self.withheld.forget(&key);
        let number = shard_of(&key, self.shards.len());
        let shard = &mut self.shards[number];
        let before = shard.desired.entries.get(&key);
        let due = match (before, &entry) {
            _ if before == entry.as_ref() => return,
            (Some(before), Some(entry)) if before.is_equal_but_for_counts(entry) => {
                // Zero would mark the change as urgent, so the earliest time for a count update is one nanosecond.
                shard.written_at.map_or(Duration::from_nanos(1), |at| at + COUNT_UPDATE_INTERVAL)
            }
            _ => Duration::ZERO,
        };
        shard.due = Some(shard.due.map_or(due, |other| other.min(due)));
        self.entry_count = self.entry_count + usize::from(entry.is_some()) - usize::from(before.is_some());
        let count = |entry: Option<&Arc<Entry>>| entry.map_or(0, |entry| export_count(entry));
        self.export_count = self.export_count + count(entry.as_ref()) - count(before);
        shard.set(key, entry);
    }

    /// Sets the site header; `None` if the site is not linked.
    pub fn set_header(&mut self, header: Option<SiteHeader>) {
        self.is_header_written &= self.header == header;
        self.header = header;
    }

    /// Stores or removes a statement.
    pub fn set_statement(&mut self, key: StatementKey, statement: Option<Arc<Statement>>) {
        self.withheld.forget_statement(&key);
        let number = bucket(&key, self.shards.len());
        let shard = &mut self.shards[number];
        if shard.desired.statements.get(&key) != statement.as_ref() {
            let statements = Arc::make_mut(&mut shard.desired.statements);
            let before = statements.remove(&key);
            self.entry_count = self.entry_count + usize::from(statement.is_some()) - usize::from(before.is_some());
            statements.extend(statement.map(|statement| (key, statement)));
            shard.due = Some(Duration::ZERO);
        }
    }

    /// When to call [`Planner::plan`] again if nothing else changes, on the same clock as its argument `elapsed`.
    pub fn next_due(&self) -> Option<Duration> {
        self.shards.iter().filter_map(|shard| shard.due).min()
    }

    /// Returns the objects of the next version in the order in which they must be written, with the index last. The
    /// result is empty if nothing is due. `elapsed` is from a monotonic clock.
    pub fn plan(&mut self, now: Timestamp, elapsed: Duration) -> Result<Vec<(String, SiteReportSpec)>, TooLarge> {
        // The clock is a lower bound, so that a leader that has lost the report still continues above the numbers that
        // other servers have seen.
        let sequence = self.sequence.saturating_add(1).max(now.0.try_into().unwrap_or_default());
        let stored = self.stored();
        self.trim(&stored);
        self.mark_mass_deletions(sequence);
        let specs = loop {
            self.reshard();
            let due = self.take_due(elapsed);
            let encode = |&number: &usize| {
                let spec = encode_shard(&self.shards[number].desired, sequence);
                spec.map(|spec| (number, spec)).ok_or(number)
            };
            match due.iter().map(encode).collect::<Result<Vec<_>, _>>() {
                Ok(specs) => break specs,
                Err(too_large) => self.make_room(too_large, &stored)?,
            }
            for number in due {
                self.shards[number].due = Some(Duration::ZERO);
            }
        };
        let mut objects = Vec::new();
        let mut changed = SortedSet::new();
        // Every added shard is in `specs`, and so starts in slot `a`.
        self.slots.resize(self.shards.len(), Slot { slot: 'b', sequence });
        for (number, spec) in specs {
            let shard = &mut self.shards[number];
            changed.extend(shard.changed_scopes().unwrap_or_else(|| self.lists.keys().cloned().collect()));
            let slot = Slot { slot: if self.slots[number].slot == 'a' { 'b' } else { 'a' }, sequence };
            self.slots[number] = slot;
            shard.written = Some(shard.desired.clone());
            shard.written_at = Some(elapsed);
            objects.push((slot.object_name(&self.name, number), spec));
        }
        let report = |(scope, lists): (&Scope, &SortedMap<ResourceKind, ListState>)| {
            let version =
                |&kind: &ResourceKind| Some((kind, *self.list_versions.get(&ListId { scope: scope.clone(), kind })?));
            let repeated: SortedMap<_, _> = lists.keys().filter_map(version).collect();
            // The host may have been restored. Fresh data gets a new sequence number even if it equals the stored data,
            // because another server may have a later version that differs.
            let is_first_read = self.header.is_some()
                && !self.is_header_written
                && lists.values().any(|state| *state == ListState::Current);
            let is_new = changed.contains(scope) || self.is_outdated || is_first_read;
            let before = self.written.as_ref().and_then(|(_, scopes)| scopes.get(scope));
            let before = before.filter(|before| !is_new && before.lists == *lists && before.repeated == repeated);
            let new = || ScopeReport { sequence, changed: Some(now), lists: lists.clone(), repeated };
            (scope.clone(), before.cloned().unwrap_or_else(new))
        };
        let desired = (self.domain.clone(), self.lists.iter().map(report).collect());
        let withheld = self.withheld.list();
        let has_same_index = self.written.as_ref() == Some(&desired) && self.written_withheld == withheld;
        if objects.is_empty() && self.is_header_written && has_same_index {
            return Ok(objects);
        }
        let origin = *self.origin.get_or_insert(sequence);
        let mut index = Index::new(origin, desired.0.clone(), &desired.1, self.slots.clone());
        index.site.clone_from(&self.header);
        index.written = self.header.is_some().then_some(now);
        index.losses = self.extend_history(sequence);
        if std::mem::take(&mut self.is_first_plan) {
            self.skipped.push(self.sequence.saturating_add(1)..sequence);
        }
        if self.skipped.len() > MAX_SKIPPED_RANGES {
            self.skipped[0].start = self.skipped.remove(0).start;
        }
        index.skipped.clone_from(&self.skipped);
        index.withheld.clone_from(&withheld);
        self.written_withheld = withheld;
        let summary = format!("index of {} entries in {} shards", self.entry_count, self.shards.len());
        objects.push((self.name.clone(), encode(&index, sequence, summary).ok_or(TooLarge)?));
        self.sequence = sequence;
        self.written = Some(desired);
        self.is_outdated = false;
        self.is_header_written = true;
        Ok(objects)
    }

    /// Marks the entries that the next version removes in a mass deletion, so that other sites can hold them. Removes
    /// the marks of entries that have returned.
    fn mark_mass_deletions(&mut self, sequence: u64) {
        let key_of = |key| StatementKey::Fact(facts::Key::Lost(key));
        let is_desired = |shards: &[ShardState], key: &ObjectKey| {
            shards[shard_of(key, shards.len())].desired.entries.contains_key(key)
        };
        let mut marks = Vec::new();
        if let Some(header) = &self.header {
            let losses = self.losses.get_or_insert(Losses { sudden_at: sequence, history: Vec::new() });
            // A new planner takes over the marks in the stored shards.
            let inherited = if self.is_first_plan { &self.shards[..] } else { &[] };
            for shard in inherited {
                let Some(written) = &shard.written else {
                    losses.history.clear();
                    continue;
                };
                // Marks from before the start of the history are dropped, because no reader uses them.
                let start = losses.history.first().map_or(u64::MAX, |range| *range.start());
                marks.extend(written.statements.iter().filter_map(|(key, statement)| match (key, &**statement) {
                    (StatementKey::Fact(facts::Key::Lost(key)), Statement::Fact(facts::Statement::LostAt(at))) => {
                        (*at > start).then(|| (key.clone(), Arc::clone(statement)))
                    }
                    _ => None,
                }));
            }
            let due = self.shards.iter().filter(|shard| shard.due == Some(Duration::ZERO));
            let missing =
                due.flat_map(|shard| shard.written_keys().filter(|key| !shard.desired.entries.contains_key(key)));
            // Another mcdns release may have hashed the entry to a different shard, so it may only have moved.
            let mut lost = missing.filter(|key| !is_desired(&self.shards, key)).cloned().collect_btree();
            if self.releases.is_none_or(|releases| header.releases <= releases) {
                let before = self.shards.iter().flat_map(ShardState::written_keys);
                for key in take_large_loss(&mut lost, before, header.deletion_guard) {
                    losses.sudden_at = sequence;
                    marks.push((key, Arc::new(Statement::Fact(facts::Statement::LostAt(sequence)))));
                }
            }
        } else {
            self.losses = None;
        }
        for (key, statement) in marks {
            self.lost.insert(key.clone());
            self.set_statement(key_of(key), Some(statement));
        }
        let unmarked = self.lost.extract_if(.., |key| self.header.is_none() || is_desired(&self.shards, key));
        for key in unmarked.collect::<Vec<_>>() {
            self.set_statement(key_of(key), None);
        }
    }

    /// Adds a version to the history. Each planner starts a new range, so that a restored report does not claim to
    /// descend from the versions that were written after its backup.
    fn extend_history(&mut self, sequence: u64) -> Option<Losses> {
        self.releases = self.header.as_ref().map(|header| header.releases);
        let history = &mut self.losses.as_mut()?.history;
        let start = history.pop_if(|_| !self.is_first_plan).map_or(sequence, |range| *range.start());
        history.push(start..=sequence);
        history.drain(..history.len().saturating_sub(MAX_HISTORY));
        self.losses.clone()
    }

    /// Returns the shards that are due and differ from the written ones.
    fn take_due(&mut self, elapsed: Duration) -> Vec<usize> {
        let mut due: Vec<_> =
            self.shards.iter().zip(0..).filter_map(|(shard, number)| Some((shard.due?, number))).collect();
        due.sort_unstable();
        let mut numbers = Vec::new();
        let mut count_updates = 0;
        for (at, number) in due {
            if !at.is_zero() && (at > elapsed || count_updates == MAX_COUNT_UPDATES) {
                break;
            }
            let shard: &mut ShardState = &mut self.shards[number];
            shard.due = None;
            if let Some(written) = shard.written.as_ref().filter(|written| **written == shard.desired) {
                shard.desired.clone_from(written);
            } else {
                numbers.push(number);
                count_updates += usize::from(!at.is_zero());
            }
        }
        numbers
    }

    /// Adapts the number of shards to the entries. If it changes, all shards are written in the next version.
    fn reshard(&mut self) {
        let needed = |per_shard| self.entry_count.div_ceil(per_shard).next_power_of_two();
        let preferred = needed(ENTRIES_PER_SMALL_SHARD).min(MAX_SMALL_SHARDS).max(self.shards.len());
        // Other sites refuse a report with more shards than the limit, so a linked site's shards grow instead.
        let limit = if self.header.is_some() { shard_limit(self.role) } else { MAX_SHARDS };
        let count =
            preferred.min(shard_limit(self.role)).max(needed(ENTRIES_PER_SHARD)).max(self.min_shards).min(limit);
        if count == self.shards.len() {
            return;
        }
        for shard in std::mem::replace(&mut self.shards, (0..count).map(|_| ShardState::new(None)).collect()) {
            let ShardContents { entries, statements } = shard.desired;
            for (key, entry) in Arc::unwrap_or_clone(entries) {
                self.shards[shard_of(&key, count)].set(key, Some(entry));
            }
            for (key, statement) in Arc::unwrap_or_clone(statements) {
                Arc::make_mut(&mut self.shards[bucket(&key, count)].desired.statements).insert(key, statement);
            }
        }
    }
}

/// Chooses the shard of an entry. Readers do not depend on the choice, so it may change between releases.
fn shard_of(key: &ObjectKey, shards: usize) -> usize {
    bucket(&(&key.scope, &key.namespace, &key.name), shards)
}

fn bucket(key: &impl Hash, shards: usize) -> usize {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    usize::try_from(hasher.finish() % shards as u64).unwrap_or_default()
}
