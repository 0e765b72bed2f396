//! Completes a version of a report with the lists that another version knows better.
//!
//! A new leader may not have read a list, and a restored site may repeat it from a backup. The highest sequence number
//! therefore does not imply the latest entries. Those of other versions are kept in one extra shard.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use mcdns_api::report::SiteReportSpec;
use mcdns_model::{
    ObjectKey, Timestamp,
    report::{Entry, ListId, ListState, Shard, SiteReport},
};

use crate::{Objects, Planner};

/// Lists, each with the version that its entries are from.
pub(crate) type Dates = BTreeMap<ListId, u64>;

/// Returns `report` with the lists that `other` knows better, if there are any.
pub fn completed(report: &SiteReport, other: &SiteReport) -> Option<Arc<SiteReport>> {
    (!better_lists(report, other).is_empty()).then(|| {
        let mut report = report.clone();
        complete(&mut report, other);
        Arc::new(report)
    })
}

/// Whether a report has lists from another version.
pub fn has_kept_entries(report: &SiteReport) -> bool {
    report.shards.len() > report.statements.len()
}

/// Returns the lists that `other` knows better. It looks at no shard.
pub(crate) fn better_lists(report: &SiteReport, other: &SiteReport) -> Dates {
    let better = |(list, state): (ListId, ListState)| {
        let may_lag = state == ListState::Unread || state == ListState::Stale && report.site.is_some();
        let date = other.date(&list).filter(|date| may_lag && Some(*date) > report.date(&list))?;
        Some((list, date))
    };
    report.lists().filter_map(better).collect()
}

/// Takes over the lists that `other` knows better, and returns them.
pub(crate) fn complete(report: &mut SiteReport, other: &SiteReport) -> Dates {
    let lists = better_lists(report, other);
    if lists.is_empty() {
        return lists;
    }
    let is_listed = |key: &ObjectKey, entry: &Entry| lists.contains_key(&ListId::of_entry(key, entry));
    for shard in report.shards.iter_mut().filter(|_| report.site.is_some()) {
        if shard.iter().any(|(key, entry)| is_listed(key, entry)) {
            Arc::make_mut(shard).retain(|key, entry| !is_listed(key, entry));
        }
    }
    let earlier = if has_kept_entries(report) { report.shards.pop() } else { None };
    let mut kept: Shard = earlier.map(Arc::unwrap_or_clone).unwrap_or_default();
    let entries = other.shards.iter().flat_map(|shard| shard.iter()).filter(|(key, entry)| is_listed(key, entry));
    kept.extend(entries.map(|(key, entry)| (key.clone(), Arc::clone(entry))));
    report.shards.push(Arc::new(kept));
    for (ListId { scope, kind }, date) in &lists {
        let scope = report.scopes.entry(scope.clone()).or_default();
        scope.lists.insert(*kind, ListState::Stale);
        scope.repeated.extend(report.site.is_some().then_some((*kind, *date)));
    }
    lists
}

/// Returns the kept `lists` of a report as a report with this `name`, for the state directory.
pub(crate) fn encode(report: &SiteReport, lists: &Dates, name: &str) -> Vec<(String, SiteReportSpec)> {
    let mut copy = Planner::resume(name, &Objects::new(), 0);
    // A kind that a report leaves out would count as empty.
    let others = report.lists().filter(|(list, _)| lists.keys().any(|kept| kept.scope == list.scope));
    let others = others.map(|(list, _)| (list, ListState::Unread));
    copy.set_lists(report.domain.clone(), others.chain(lists.keys().map(|list| (list.clone(), ListState::Stale))));
    copy.set_dates(lists.clone());
    for (key, entry) in report.shards.iter().skip(report.statements.len()).flat_map(|shard| shard.iter()) {
        copy.set(key.clone(), Some(Arc::clone(entry)));
    }
    copy.plan(Timestamp(0), Duration::ZERO).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use mcdns_model::{ResourceKind, Scope};

    use super::*;
    use crate::Reader;

    #[test]
    fn a_list_that_no_version_knows_stays_unread_beside_a_kept_one_after_a_restart() {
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
