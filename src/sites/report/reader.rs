//! Assembles versions of a report from its objects, and keeps the last valid one.
//!
//! A site's report is stored as *shards*, and an *index* object that lists them. A new version may lack current data
//! for a *list*, the objects of one kind in one cluster. The reader then *keeps* that list from an earlier version.
//!
//! A version with a lower sequence number than the last one is ignored, unless a leader has rebuilt the report after
//! losing its index.

use std::sync::Arc;

use mcdns_crds::report::SiteReportSpec;
use mcdns_model::{
    collections::SortedSet,
    report::{Shard, SiteReport},
};

use crate::report::{
    Objects, Unusable,
    merge::{self, ListVersions},
    wire::{Index, decode_shard},
};

/// Reads the versions of one report in ascending order.
#[derive(Debug, Clone)]
pub struct Reader {
    name: String,
    latest: Option<Arc<SiteReport>>,
    /// The [`Index::origin`] of every version read so far.
    origins: SortedSet<u64>,
    /// The lists of `latest` that come from an earlier version.
    kept: ListVersions,
    /// The shards of `latest` as they were decoded, before the kept lists replaced any entries.
    decoded: Vec<Arc<Shard>>,
    /// The objects of `latest`: the index, and the shards in order.
    index: Option<SiteReportSpec>,
    shards: Vec<(String, SiteReportSpec)>,
}

/// A new version of the report.
#[derive(Debug, Clone)]
pub struct Version {
    /// The decoded report.
    pub report: Arc<SiteReport>,
    /// The objects that have changed since the previous version, with the index last. Storing them in this order keeps
    /// a local copy consistent.
    pub objects: Vec<(String, SiteReportSpec)>,
}

impl Reader {
    /// Creates a reader for the report whose index has this name.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            latest: None,
            kept: ListVersions::new(),
            decoded: Vec::new(),
            origins: SortedSet::new(),
            index: None,
            shards: Vec::new(),
        }
    }

    /// The name of the index.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The last valid version.
    pub fn latest(&self) -> Option<&Arc<SiteReport>> {
        self.latest.as_ref()
    }

    /// Reads the version in `objects`. Returns `None` if it has not changed since the last successful call. Only
    /// changed shards are decoded.
    pub fn read(&mut self, objects: &Objects) -> Result<Option<Version>, Unusable> {
        let is_unchanged = |(name, spec): &(String, SiteReportSpec)| objects.get(name) == Some(spec);
        if self.index.is_some()
            && objects.get(&self.name) == self.index.as_ref()
            && self.shards.iter().all(is_unchanged)
        {
            return Ok(None);
        }
        let (sequence, index) = Index::read(objects, &self.name)?;
        let mut shards = Vec::new();
        let mut statements = Vec::new();
        let mut changed = Vec::new();
        for (number, slot) in index.shards.iter().enumerate() {
            let name = slot.object_name(&self.name, number);
            let is_reusable = |cached: &&(String, SiteReportSpec)| {
                cached.0 == name && cached.1.sequence.try_into() == Ok(slot.sequence) && is_unchanged(cached)
            };
            if let Some((_, latest)) = self.shards.get(number).filter(is_reusable).zip(self.latest.as_ref()) {
                shards.push(Arc::clone(&self.decoded[number]));
                statements.push(Arc::clone(&latest.statements[number]));
            } else {
                let contents = decode_shard(objects, &name, slot.sequence)?;
                shards.push(contents.entries);
                statements.push(contents.statements);
                changed.extend(objects.get(&name).map(|spec| (number, name.clone(), spec.clone())));
            }
        }
        // A rebuilt report is accepted with any sequence number: its leader cannot know what this reader has seen, and
        // its clock may be behind.
        let is_rebuilt = self.origins.insert(index.origin);
        if !is_rebuilt && self.latest.as_ref().is_some_and(|latest| sequence <= latest.sequence) {
            return Err(Unusable::Outdated(self.name.clone()));
        }
        self.shards.resize_with(shards.len(), Default::default);
        self.index = objects.get(&self.name).cloned();
        self.decoded.clone_from(&shards);
        let mut report = SiteReport {
            sequence,
            domain: index.domain.clone(),
            scopes: index.scopes(),
            shards,
            site: index.site.clone(),
            written: index.written,
            skipped: index.skipped.clone(),
            withheld: index.withheld.clone(),
            losses: index.losses.clone().unwrap_or_default(),
            statements,
        };
        let stored = || Some(Self::new(&self.kept_report_name()).read(objects).ok()??.report);
        let previous = self.latest.clone().or_else(stored);
        let lists = previous.map_or_default(|previous| merge::adopt_newer_lists(&mut report, &previous));
        let mut objects = Vec::new();
        // The kept lists are stored again when they change. Their versions matter only at a linked site.
        if !lists.keys().eq(self.kept.keys()) || report.site.is_some() && lists != self.kept {
            objects = merge::encode_kept_lists(&report, &lists, &self.kept_report_name());
            self.kept = lists;
        }
        for (number, name, spec) in changed {
            self.shards[number] = (name.clone(), spec.clone());
            objects.push((name, spec));
        }
        objects.extend(self.index.clone().map(|index| (self.name.clone(), index)));
        Ok(Some(Version { report: Arc::clone(self.latest.insert(Arc::new(report))), objects }))
    }

    /// Merges the newer lists of a version that this reader has skipped into the latest version.
    pub fn complete(&mut self, skipped: &SiteReport) -> Option<Version> {
        let name = self.kept_report_name();
        let latest = self.latest.as_mut()?;
        self.kept.extend(merge::adopt_newer_lists(Arc::make_mut(latest), skipped));
        Some(Version { report: Arc::clone(latest), objects: merge::encode_kept_lists(latest, &self.kept, &name) })
    }

    /// The name under which the state directory stores the kept entries, which the host cluster no longer has.
    fn kept_report_name(&self) -> String {
        format!("{}.kept", self.name)
    }
}
