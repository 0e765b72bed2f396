//! Merges two versions of a report, so that each list has the newest data.
//!
//! A site's report has one *entry* for each object that it has read, and is split into *shards*. A *list* is the
//! objects of one kind in one cluster. It is *unread* if it was never read, and *stale* if it cannot be read now. A new
//! leader may not have read a list yet, and a restored site may report it from a backup. The version with the highest
//! sequence number therefore does not always have the newest entries. Entries from other versions are *kept* in one
//! extra shard, which comes last.

use std::{sync::Arc, time::Duration};

use mcdns_crds::report::SiteReportSpec;
use mcdns_model::{
    ObjectKey, Timestamp,
    collections::SortedMap,
    report::{Entry, ListId, ListState, Shard, SiteReport},
};

use crate::report::{Objects, Planner};

/// For each list, the sequence number of the version that its entries are from.
pub(crate) type ListVersions = SortedMap<ListId, u64>;

/// Returns `report` merged with the newer lists of `other`, or `None` if there are none.
pub fn merged(report: &SiteReport, other: &SiteReport) -> Option<Arc<SiteReport>> {
    (!newer_lists(report, other).is_empty()).then(|| {
        let mut report = report.clone();
        adopt_newer_lists(&mut report, other);
        Arc::new(report)
    })
}

/// Whether a report has lists from another version. Their extra shard has no counterpart in `statements`.
pub fn has_kept_entries(report: &SiteReport) -> bool {
    report.shards.len() > report.statements.len()
}

/// Returns the lists for which `other` has newer data. Only lists that are unread in `report` qualify, and at a linked
/// site also stale ones. It does not look at the shards.
pub(crate) fn newer_lists(report: &SiteReport, other: &SiteReport) -> ListVersions {
    let newer_version = |(list, state): (ListId, ListState)| {
        let may_be_outdated = state == ListState::Unread || state == ListState::Stale && report.site.is_some();
        let version = other.date(&list).filter(|version| may_be_outdated && Some(*version) > report.date(&list))?;
        Some((list, version))
    };
    report.lists().filter_map(newer_version).collect()
}

/// Copies the newer lists of `other` into `report`, marks them as stale, and returns them.
pub(crate) fn adopt_newer_lists(report: &mut SiteReport, other: &SiteReport) -> ListVersions {
    let lists = newer_lists(report, other);
    if lists.is_empty() {
        return lists;
    }
    let is_replaced = |key: &ObjectKey, entry: &Entry| lists.contains_key(&ListId::of_entry(key, entry));
    if report.site.is_some() {
        for shard in &mut report.shards {
            if shard.iter().any(|(key, entry)| is_replaced(key, entry)) {
                Arc::make_mut(shard).retain(|key, entry| !is_replaced(key, entry));
            }
        }
    }
    let earlier = if has_kept_entries(report) { report.shards.pop() } else { None };
    let mut kept: Shard = earlier.map_or_default(Arc::unwrap_or_clone);
    let entries = other.shards.iter().flat_map(|shard| shard.iter()).filter(|(key, entry)| is_replaced(key, entry));
    kept.extend(entries.map(|(key, entry)| (key.clone(), Arc::clone(entry))));
    report.shards.push(Arc::new(kept));
    for (ListId { scope, kind }, version) in &lists {
        let scope = report.scopes.entry(scope.clone()).or_default();
        scope.lists.insert(*kind, ListState::Stale);
        if report.site.is_some() {
            scope.repeated.insert(*kind, *version);
        }
    }
    lists
}

/// Encodes the kept `lists` as a separate report called `name`, for the state directory.
pub(crate) fn encode_kept_lists(
    report: &SiteReport,
    lists: &ListVersions,
    name: &str,
) -> Vec<(String, SiteReportSpec)> {
    let mut planner = Planner::resume(name, &Objects::new(), 0);
    // A kind that a report omits counts as empty, so the other kinds of these clusters are listed as unread.
    let others = report.lists().filter(|(list, _)| lists.keys().any(|kept| kept.scope == list.scope));
    let others = others.map(|(list, _)| (list, ListState::Unread));
    planner.set_lists(report.domain.clone(), others.chain(lists.keys().map(|list| (list.clone(), ListState::Stale))));
    planner.set_list_versions(lists.clone());
    for (key, entry) in report.shards.iter().skip(report.statements.len()).flat_map(|shard| shard.iter()) {
        planner.set(key.clone(), Some(Arc::clone(entry)));
    }
    planner.plan(Timestamp(0), Duration::ZERO).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use mcdns_model::{ResourceKind, Scope};

    use super::*;
    use crate::report::Reader;

    #[test]
    fn an_unread_list_stays_unread_when_kept_lists_are_restored() {
        let [kept, unread] = [ResourceKind::DiscoveredService, ResourceKind::HttpRoute]
            .map(|kind| ListId { scope: Scope::Member("ohio".into()), kind });
        let (mut host, mut saved, mut reader) = (Objects::new(), Objects::new(), Reader::new("mcdns"));
        for state in [ListState::Current, ListState::Unread] {
            let mut planner = Planner::resume("mcdns", &host, 0);
            planner.set_lists("".into(), [(kept.clone(), state), (unread.clone(), ListState::Unread)]);
            host.extend(planner.plan(Timestamp(1), Duration::ZERO).unwrap());
            saved.extend(reader.read(&host).unwrap().unwrap().objects);
        }
        let report = Reader::new("mcdns").read(&saved).unwrap().unwrap().report;
        assert!(report.knows(&kept) && !report.knows(&unread));
    }
}
