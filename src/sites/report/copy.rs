//! Copies a version of a report to the host cluster of another site.
//!
//! A report is what a site has read from its clusters. It is stored as *shards*, and an *index* that lists them. Each
//! shard has two objects, its *slots*, and a writer fills the one that the index does not refer to. A *list* is all
//! objects of one kind in one cluster.
//!
//! A copy may skip versions, so a slot that is free in the original may be in use in the copy. Each copy therefore
//! chooses its own slots and has its own index. The shards and the sequence number are the same.

use std::sync::Arc;

use mcdns_crds::report::SiteReportSpec;
use mcdns_model::{report::SiteReport, site::SiteHeader};

use crate::report::{
    Objects, Reader, Unusable,
    merge::newer_lists,
    wire::{Index, MAX_DATA, Slot, encode},
};

/// The name of the index of a copy.
pub const COPY_NAME: &str = "report";
/// A report with a higher sequence number counts as damaged, so that a writer always has room to continue above it.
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
    /// Reads the version that the index `name` describes.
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
        let shards =
            index.shards.iter().enumerate().map(|(number, slot)| get(&slot.object_name(name, number)).cloned());
        let shards = shards.collect::<Result<_, _>>()?;
        Ok(Self { sequence, summary, index, shards })
    }

    /// The sequence number of this version.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// The site header. Only reports of linked sites have one.
    pub fn header(&self) -> Option<&SiteHeader> {
        self.index.site.as_ref()
    }

    /// The number of shards.
    pub fn shard_count(&self) -> usize {
        self.shards.len()
    }

    /// Whether this version has newer data for a list that is unread or stale in `report`, even if `report` has the
    /// higher sequence number.
    pub fn has_newer_lists(&self, report: &SiteReport) -> bool {
        !newer_lists(report, &without_shards(&self.index)).is_empty()
    }

    /// Returns this version merged with the newer lists of the copy in `target`, or `None` if the copy has none. A site
    /// that was restored from a backup must adopt those lists before it overwrites the copy.
    pub fn merged_with_copy(&self, target: &Objects) -> Option<Arc<SiteReport>> {
        let (_, existing) = Index::read(target, COPY_NAME).ok()?;
        let is_behind = !newer_lists(&without_shards(&self.index), &without_shards(&existing)).is_empty();
        if !is_behind || existing.site?.epoch != self.header()?.epoch {
            return None;
        }
        let mut reader = Reader::new(COPY_NAME);
        let mut objects = target.clone();
        reader.read(&objects).ok()?;
        objects.extend(self.plan_copy(target).ok()?);
        Some(reader.read(&objects).ok()??.report)
    }

    /// Returns the writes, in order, that bring the copy in `target` to this version. A writer may stop after any of them.
    ///
    /// # Errors
    ///
    /// Fails with the copy's sequence number if the copy has the same epoch (the site has not been linked anew since),
    /// differs from this version, and is not older.
    pub fn plan_copy(&self, target: &Objects) -> Result<Vec<(String, SiteReportSpec)>, u64> {
        let existing = Index::read(target, COPY_NAME).ok();
        let mut index = self.index.clone();
        let mut writes = Vec::new();
        for (number, (slot, shard)) in index.shards.iter_mut().zip(&self.shards).enumerate() {
            let in_use = existing.as_ref().and_then(|(_, existing)| existing.shards.get(number)).map(|slot| slot.slot);
            let (used, free) = if in_use == Some('a') { ('a', 'b') } else { ('b', 'a') };
            let sequence = slot.sequence;
            let name = |slot| Slot { slot, sequence }.object_name(COPY_NAME, number);
            let present = [used, free].into_iter().find(|slot| target.get(&name(*slot)) == Some(shard));
            if present.is_none() {
                writes.push((name(free), shard.clone()));
            }
            slot.slot = present.unwrap_or(free);
        }
        // Different slots compress differently, so an index at the size limit may no longer fit. An empty object is
        // written then, which readers report as damaged.
        let spec = encode(&index, self.sequence, self.summary.clone()).unwrap_or_default();
        if target.get(COPY_NAME) != Some(&spec) {
            writes.push((COPY_NAME.to_owned(), spec));
        }
        let epoch = |index: &Index| index.site.as_ref().map(|header| header.epoch);
        match existing.filter(|(_, existing)| !writes.is_empty() && epoch(existing) == epoch(&index)) {
            Some((sequence, _)) if (self.sequence..=MAX_SEQUENCE).contains(&sequence) => Err(sequence),
            _ => Ok(writes),
        }
    }
}

/// Returns a report with only the list states and the header, which is all that [`newer_lists`] needs.
fn without_shards(index: &Index) -> SiteReport {
    SiteReport { scopes: index.scopes(), site: index.site.clone(), ..SiteReport::default() }
}
