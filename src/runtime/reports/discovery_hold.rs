//! Holds the names of a discovery source that the settings no longer have, because an upgrade can lose it by mistake.
//!
//! The site's report has what the source supplied. The leader keeps writing the held entries to it, so the hold outlasts
//! every Pod, and ends at all replicas when the leader releases it.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_engine::{Engine, HoldSummary};
use mcdns_model::{
    ClusterName, ObjectKey, Scope,
    check::{Finding, Reason, Severity},
    collections::{CollectBTree as _, SortedMap, SortedSet},
    command,
    discovery::SourceKind,
    help,
    hold::object_checksums,
    report::{Entry, ListId, SiteReport},
};

use crate::plural;

/// The reported objects that get names from sources which are turned off.
#[derive(Debug)]
pub(crate) struct DiscoveryHold {
    pub(crate) summary: HoldSummary,
    pub(super) entries: SortedMap<ObjectKey, Arc<Entry>>,
    /// The lists of those objects that no enabled source reads.
    pub(super) unwatched: SortedSet<ListId>,
}

impl DiscoveryHold {
    /// Returns a hold if the deletion guard would hold the deletion of those objects, or if no source is left.
    pub(super) fn of(
        report: &SiteReport,
        engine: &Engine,
        is_member: impl Fn(&ClusterName) -> bool,
        is_watched: impl Fn(&ListId) -> bool,
    ) -> Option<Self> {
        let options = engine.facts().discovery_options();
        let mut entries = SortedMap::new();
        let mut sources = SortedSet::new();
        for (key, entry) in exporters(report) {
            let mut off = sources_of(entry).filter(|source| !options.has(*source)).peekable();
            if off.peek().is_some() && !matches!(&key.scope, Scope::Member(name) if !is_member(name)) {
                sources.extend(off.map(SourceKind::as_str));
                entries.insert(key.clone(), Arc::clone(entry));
            }
        }
        if entries.is_empty() {
            return None;
        }

        let lost = count_by_list(entries.keys());
        let all = count_by_list(exporters(report).map(|(key, _)| key));
        let guard = engine.guard().deletion_guard();
        let is_mass = lost.iter().any(|(list, &count)| guard.is_many(count) && guard.is_most(count, all[list]));
        if !is_mass && !options.sources.is_empty() {
            return None;
        }

        let keys: BTreeSet<_> = entries.keys().cloned().collect_btree();
        let message = format!(
            "discovery is off for {}, so the names of {} are held, and no longer fail over",
            Vec::from_iter(sources).join(" and "),
            plural(keys.len(), "object")
        );
        let summary = HoldSummary::new("objects", &object_checksums(&keys).next()?, message);
        let unwatched = lost.into_keys().filter(|list| !is_watched(list)).collect();
        Some(Self { summary, entries, unwatched })
    }

    pub(crate) fn finding(&self) -> Finding {
        let HoldSummary { checksum, message, .. } = &self.summary;
        let help = help!(
            "restore the setting, such as sources.discovery.from; to remove the names, run {} at the leader",
            command!("mcdns release {}", checksum)
        );
        Finding::new(Reason::DiscoveryOff, message.clone()).with_severity(Severity::Error).help(help)
    }
}

fn exporters(report: &SiteReport) -> impl Iterator<Item = (&ObjectKey, &Arc<Entry>)> {
    let entries = report.shards.iter().flat_map(|shard| shard.iter());
    entries.filter(|(_, entry)| matches!(***entry, Entry::Exporter(_)))
}

fn sources_of(entry: &Entry) -> impl Iterator<Item = SourceKind> {
    let exports = if let Entry::Exporter(exporter) = entry { &exporter.exports[..] } else { &[] };
    exports.iter().map(|(_, export)| export.source)
}

fn count_by_list<'a>(keys: impl Iterator<Item = &'a ObjectKey>) -> SortedMap<ListId, usize> {
    let mut counts = SortedMap::new();
    for key in keys {
        *counts.entry(ListId::of(key)).or_default() += 1;
    }
    counts
}
