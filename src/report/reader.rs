//! Assembles versions of a report from its objects, and keeps the last good one.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_api::report::SiteReportSpec;
use mcdns_model::report::{Shard, SiteReport};

use crate::{
    Objects, Unusable,
    kept::{self, Dates},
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
    kept: Dates,
    /// The shards of `latest` before those lists displaced any entries.
    decoded: Vec<Arc<Shard>>,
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
            kept: Dates::new(),
            decoded: Vec::new(),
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
            if let Some((_, latest)) = self.shards.get(number).filter(is_named).zip(self.latest.as_ref()) {
                shards.push(Arc::clone(&self.decoded[number]));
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
        self.decoded.clone_from(&shards);
        let mut report = SiteReport {
            sequence,
            domain: index.domain.clone(),
            scopes: index.scopes(),
            shards,
            site: index.site.clone(),
            written: index.written,
            skipped: index.skipped.clone(),
            losses: index.losses.clone().unwrap_or_default(),
            statements,
        };
        let stored = || Some(Self::new(&self.name_of_kept()).read(objects).ok()??.report);
        let previous = self.latest.clone().or_else(stored);
        let lists = previous.map(|previous| kept::complete(&mut report, &previous)).unwrap_or_default();
        let mut objects = Vec::new();
        // Only the report of a linked site keeps the dates.
        if !lists.keys().eq(self.kept.keys()) || report.site.is_some() && lists != self.kept {
            (objects, self.kept) = (kept::encode(&report, &lists, &self.name_of_kept()), lists);
        }
        for (number, name, spec) in changed {
            self.shards[number] = (name.clone(), spec.clone());
            objects.push((name, spec));
        }
        objects.extend(self.index.clone().map(|index| (self.name.clone(), index)));
        Ok(Some(Version { report: Arc::clone(self.latest.insert(Arc::new(report))), objects }))
    }

    /// Completes the latest version with the lists that a skipped version knows better.
    pub fn complete(&mut self, skipped: &SiteReport) -> Option<Version> {
        let name = self.name_of_kept();
        let latest = self.latest.as_mut()?;
        self.kept.extend(kept::complete(Arc::make_mut(latest), skipped));
        Some(Version { report: Arc::clone(latest), objects: kept::encode(latest, &self.kept, &name) })
    }

    /// The kept entries are no longer in the host, so a stored copy has them as a report of their own.
    fn name_of_kept(&self) -> String {
        format!("{}.kept", self.name)
    }
}
