//! Assembles versions of a report from its objects, and keeps the last good one.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use mcdns_api::report::SiteReportSpec;
use mcdns_model::{
    Timestamp,
    report::{ListId, ListState, ScopeReport, Shard, SiteReport},
};

use crate::{
    Objects, Planner, Unusable,
    wire::{Index, decode_shard},
};

/// Reads the versions of one report in ascending order.
#[derive(Debug, Clone)]
pub struct Reader {
    name: String,
    latest: Option<Arc<SiteReport>>,
    /// The origins of all versions so far.
    origins: BTreeSet<u64>,
    /// The lists of `latest` that come from an earlier version.
    kept: Vec<ListId>,
    /// Those lists have displaced entries, so the shards of `latest` differ from their objects.
    has_displaced: bool,
    /// The objects of `latest`: the index, and the shards in order.
    index: Option<SiteReportSpec>,
    shards: Vec<(String, SiteReportSpec)>,
}

/// A new version of the report.
#[derive(Debug, Clone)]
pub struct Version {
    /// Its contents.
    pub report: Arc<SiteReport>,
    /// Its objects that the previous version did not have, the index last. Storing them in order keeps a copy.
    pub objects: Vec<(String, SiteReportSpec)>,
}

impl Reader {
    /// A reader of the report whose index has this name.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            latest: None,
            kept: Vec::new(),
            has_displaced: false,
            origins: BTreeSet::new(),
            index: None,
            shards: Vec::new(),
        }
    }

    /// The name of the index.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The last good version.
    pub fn latest(&self) -> Option<&Arc<SiteReport>> {
        self.latest.as_ref()
    }

    /// Returns the version that `objects` hold, unless it is the latest. Only changed shards are decoded.
    pub fn read(&mut self, objects: &Objects) -> Result<Option<Version>, Unusable> {
        let is_unchanged = |(name, spec): &(String, SiteReportSpec)| objects.get(name) == Some(spec);
        if self.index.is_some()
            && objects.get(&self.name) == self.index.as_ref()
            && self.shards.iter().all(is_unchanged)
        {
            return Ok(None);
        }
        let (sequence, index) = Index::read(objects, &self.name)?;
        let (mut shards, mut statements, mut changed) = (Vec::new(), Vec::new(), Vec::new());
        for (number, slot) in index.shards.iter().enumerate() {
            let name = slot.object(&self.name, number);
            let is_named = |known: &&(String, SiteReportSpec)| {
                known.0 == name && known.1.sequence.try_into() == Ok(slot.sequence) && is_unchanged(known)
            };
            if let Some((_, latest)) = self.shards.get(number).filter(is_named).zip(self.latest.as_ref())
                && !self.has_displaced
            {
                shards.push(Arc::clone(&latest.shards[number]));
                statements.push(Arc::clone(&latest.statements[number]));
            } else {
                let contents = decode_shard(objects, &name, slot.sequence)?;
                shards.push(Arc::new(contents.entries));
                statements.push(Arc::new(contents.statements));
                changed.extend(objects.get(&name).map(|spec| (number, name.clone(), spec.clone())));
            }
        }
        // A leader that rebuilds a lost report cannot know this reader's number, and its clock may be behind.
        let is_rebuilt = self.origins.insert(index.origin);
        if !is_rebuilt && self.latest.as_ref().is_some_and(|latest| sequence <= latest.sequence) {
            return Err(Unusable::Outdated(self.name.clone()));
        }
        self.shards.resize_with(shards.len(), Default::default);
        self.index = objects.get(&self.name).cloned();
        let mut report = SiteReport {
            sequence,
            domain: index.domain.clone(),
            scopes: index.scopes(),
            shards,
            site: index.site.clone(),
            written: index.written,
            losses: index.losses.unwrap_or_default(),
            statements,
        };
        // The kept entries are no longer in the host, so a stored copy has them as a report of their own.
        let name_of_kept = format!("{}.kept", self.name);
        let previous = self.latest.clone().or_else(|| Some(Self::new(&name_of_kept).read(objects).ok()??.report));
        let kept = previous.map(|previous| keep_unread(&mut report, &previous)).unwrap_or_default();
        self.has_displaced = report.site.is_some() && remove_lists(&mut report.shards[..index.shards.len()], &kept);
        let mut objects = Vec::new();
        if kept != self.kept {
            let mut copy = Planner::resume(&name_of_kept, &Objects::new(), 0);
            copy.set_lists(report.domain.clone(), kept.iter().map(|list| (list.clone(), ListState::Stale)));
            copy.set_dates(report.scopes.iter().map(|(scope, one)| (scope.clone(), one.sequence)).collect());
            for (key, entry) in report.shards[index.shards.len()..].iter().flat_map(|shard| shard.iter()) {
                copy.set(key.clone(), Some(Arc::clone(entry)));
            }
            (objects, self.kept) = (copy.plan(Timestamp(0), Duration::ZERO).unwrap_or_default(), kept);
        }
        for (number, name, spec) in changed {
            self.shards[number] = (name.clone(), spec.clone());
            objects.push((name, spec));
        }
        objects.extend(self.index.clone().map(|index| (self.name.clone(), index)));
        Ok(Some(Version { report: Arc::clone(self.latest.insert(Arc::new(report))), objects }))
    }
}

/// Whether a site that cannot read a cluster knows less of it than it has reported before, as after a restore.
pub(crate) fn is_set_back(scope: &ScopeReport, before: &ScopeReport) -> bool {
    let has = |scope: &ScopeReport, state| scope.lists.values().any(|one| *one == state);
    scope.sequence < before.sequence
        && !has(scope, ListState::Current)
        && (has(before, ListState::Current) || has(before, ListState::Stale))
}

/// Removes the entries of these sorted lists, and returns whether there were any.
fn remove_lists(shards: &mut [Arc<Shard>], lists: &[ListId]) -> bool {
    let is_listed = |key: &_, entry: &Arc<_>| lists.binary_search(&ListId::of_entry(key, entry)).is_ok();
    let mut has_removed = false;
    for shard in shards {
        if !lists.is_empty() && shard.iter().any(|(key, entry)| is_listed(key, entry)) {
            Arc::make_mut(shard).retain(|key, entry| !is_listed(key, entry));
            has_removed = true;
        }
    }
    has_removed
}

/// Keeps the previous entries of the lists that a new leader has not read, or has only in an older version, in an extra
/// shard. Returns those lists.
fn keep_unread(report: &mut SiteReport, previous: &SiteReport) -> Vec<ListId> {
    let mut set_back = BTreeSet::new();
    for (scope, now) in report.scopes.iter_mut().filter(|_| report.site.is_some()) {
        if let Some(before) = previous.scopes.get(scope).filter(|before| is_set_back(now, before)) {
            now.sequence = before.sequence;
            set_back.insert(scope.clone());
        }
    }
    let unread = report.lists().filter(|(list, state)| {
        (*state == ListState::Unread || set_back.contains(&list.scope)) && previous.knows(list)
    });
    let kept: Vec<ListId> = unread.map(|(list, _)| list).collect();
    if kept.is_empty() {
        return kept;
    }
    let entries = previous.shards.iter().flat_map(|shard| shard.iter());
    let entries = entries.filter(|(key, entry)| kept.binary_search(&ListId::of_entry(key, entry)).is_ok());
    report.shards.push(Arc::new(entries.map(|(key, entry)| (key.clone(), Arc::clone(entry))).collect::<Shard>()));
    for ListId { scope, kind } in &kept {
        report.scopes.entry(scope.clone()).or_default().lists.insert(*kind, ListState::Stale);
    }
    kept
}
