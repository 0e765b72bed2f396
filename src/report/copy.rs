//! Copies a version of a report to another place.
//!
//! A copy may skip versions, so the slots of the original are not safe for it. Each copy therefore chooses its own, and
//! has the same shards and sequence number under an index of its own.

use std::sync::Arc;

use mcdns_api::report::SiteReportSpec;
use mcdns_model::{report::SiteReport, site::SiteHeader};

use crate::{
    Objects, Reader, Unusable,
    kept::better_lists,
    wire::{Index, MAX_DATA, Slot, encode},
};

/// The name of the index of a copy.
pub const COPY_NAME: &str = "report";
/// Higher sequence numbers count as damage, because a writer could not continue above all of them.
const MAX_SEQUENCE: u64 = 1 << 53;

/// One complete version of a report, with its shards still encoded.
#[derive(Debug, Clone)]
pub struct Encoded {
    sequence: u64,
    summary: String,
    index: Index,
    shards: Vec<SiteReportSpec>,
}

impl Encoded {
    /// Takes the version that the index `name` describes.
    pub fn read(objects: &Objects, name: &str) -> Result<Self, Unusable> {
        let get = |name: &str| match objects.get(name) {
            None => Err(Unusable::Missing(name.to_owned())),
            Some(spec) if spec.data.len() > MAX_DATA => {
                Err(Unusable::Damaged(name.to_owned(), format!("it is larger than {} KiB", MAX_DATA >> 10)))
            }
            Some(spec) => Ok(spec),
        };
        let summary = get(name)?.summary.clone();
        let (sequence, index) = Index::read(objects, name)?;
        if sequence > MAX_SEQUENCE {
            return Err(Unusable::Damaged(name.to_owned(), "its sequence number is too high".to_owned()));
        }
        let shards = index.shards.iter().enumerate().map(|(number, slot)| get(&slot.object(name, number)).cloned());
        let shards = shards.collect::<Result<_, _>>()?;
        Ok(Self { sequence, summary, index, shards })
    }

    /// Its sequence number.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Its header, if a linked site wrote it.
    pub fn header(&self) -> Option<&SiteHeader> {
        self.index.site.as_ref()
    }

    /// When a linked site wrote it.
    pub fn written(&self) -> Option<mcdns_model::Timestamp> {
        self.index.written
    }

    /// The number of its shards.
    pub fn shard_count(&self) -> usize {
        self.shards.len()
    }

    /// Whether it has later entries than `report` in any list, whatever the sequence numbers are.
    pub fn completes(&self, report: &SiteReport) -> bool {
        !better_lists(report, &outline(&self.index)).is_empty()
    }

    /// Returns this version with the entries that the copy in `target` knows better, if there are any. A restored site must
    /// take them over before it replaces that copy.
    pub fn completed_from(&self, target: &Objects) -> Option<Arc<SiteReport>> {
        let (_, found) = Index::read(target, COPY_NAME).ok()?;
        let is_behind = !better_lists(&outline(&self.index), &outline(&found)).is_empty();
        if !is_behind || found.site?.epoch != self.header()?.epoch {
            return None;
        }
        let (mut reader, mut objects) = (Reader::new(COPY_NAME), target.clone());
        reader.read(&objects).ok()?;
        objects.extend(self.plan_copy(target).ok()?);
        Some(reader.read(&objects).ok()??.report)
    }

    /// Returns the writes, in order, that bring the copy in `target` to this version. A writer may stop after any of them.
    ///
    /// # Errors
    ///
    /// The sequence number of the copy, if that is another version of the same epoch and not an older one.
    pub fn plan_copy(&self, target: &Objects) -> Result<Vec<(String, SiteReportSpec)>, u64> {
        let found = Index::read(target, COPY_NAME).ok();
        let (mut index, mut writes) = (self.index.clone(), Vec::new());
        for (number, (slot, shard)) in index.shards.iter_mut().zip(&self.shards).enumerate() {
            let in_use = found.as_ref().and_then(|(_, found)| found.shards.get(number)).map(|slot| slot.slot);
            let (used, free) = if in_use == Some('a') { ('a', 'b') } else { ('b', 'a') };
            let sequence = slot.sequence;
            let name = |slot| Slot { slot, sequence }.object(COPY_NAME, number);
            let present = [used, free].into_iter().find(|slot| target.get(&name(*slot)) == Some(shard));
            writes.extend(present.is_none().then(|| (name(free), shard.clone())));
            slot.slot = present.unwrap_or(free);
        }
        // Other slots can make an index at the size limit exceed it. Readers then report it as damaged.
        let spec = encode(&index, self.sequence, self.summary.clone()).unwrap_or_default();
        writes.extend((target.get(COPY_NAME) != Some(&spec)).then(|| (COPY_NAME.to_owned(), spec)));
        let epoch = |index: &Index| index.site.as_ref().map(|header| header.epoch);
        match found.filter(|(_, found)| !writes.is_empty() && epoch(found) == epoch(&index)) {
            Some((sequence, _)) if (self.sequence..=MAX_SEQUENCE).contains(&sequence) => Err(sequence),
            _ => Ok(writes),
        }
    }
}

/// Returns what an index says about the lists.
fn outline(index: &Index) -> SiteReport {
    SiteReport { scopes: index.scopes(), site: index.site.clone(), ..SiteReport::default() }
}
