//! Finds how long an outage has lasted, from the entries that began it.

use std::collections::HashSet;

use mcdns_model::{ClusterName, RecordId};

use super::entry::{Entry, EntryKind};

/// What an outage is about.
#[derive(PartialEq, Eq, Hash)]
enum Affected<'e> {
    Cluster(&'e ClusterName),
    Record(&'e RecordId),
    Pool(&'e RecordId, &'e ClusterName),
    Problem(&'e str),
}

/// Returns the length of the longest outage that `end` ends; `None` if it ends none, or if a beginning is not known.
///
/// Only `records` count among its records. `earlier` has the entries before it, the newest first.
pub(super) fn longest_seconds<'e>(
    end: &'e Entry,
    records: impl Iterator<Item = &'e (RecordId, Vec<ClusterName>)>,
    earlier: impl Iterator<Item = &'e Entry>,
) -> Option<u64> {
    let beginnings: &[EntryKind] = match end.kind {
        EntryKind::MemberReturned => &[EntryKind::MemberLost],
        EntryKind::Recovered => &[EntryKind::Down],
        EntryKind::Failback => &[EntryKind::Failover, EntryKind::Down],
        EntryKind::ProblemEnded => &[EntryKind::Problem],
        _ => return None,
    };
    let mut unmatched: HashSet<_> = affected(end.kind, end, records).into_iter().collect();
    if unmatched.is_empty() {
        return None;
    }
    for entry in earlier.filter(|entry| beginnings.contains(&entry.kind)) {
        // An entry that has dropped its records may be the beginning.
        if entry.unlisted.is_some() {
            return None;
        }
        for one in affected(end.kind, entry, entry.records.iter()) {
            unmatched.remove(&one);
        }
        if unmatched.is_empty() {
            return u64::try_from((end.until.0 - entry.at.0) / 1000).ok();
        }
    }
    None
}

/// Lists what an entry is about, in the terms of the kind that ends the outage.
fn affected<'e>(
    end: EntryKind,
    entry: &'e Entry,
    records: impl Iterator<Item = &'e (RecordId, Vec<ClusterName>)>,
) -> Vec<Affected<'e>> {
    match end {
        EntryKind::MemberReturned => entry.clusters.iter().map(Affected::Cluster).collect(),
        EntryKind::Recovered => records.map(|(record, _)| Affected::Record(record)).collect(),
        EntryKind::Failback => {
            records.flat_map(|(record, pools)| pools.iter().map(move |pool| Affected::Pool(record, pool))).collect()
        }
        _ => vec![Affected::Problem(&entry.subject)],
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::Timestamp;

    use super::*;

    fn entry(kind: EntryKind, seconds: i64, clusters: &[&str]) -> Entry {
        let clusters = clusters.iter().map(|name| (*name).into()).collect();
        Entry { clusters, ..Entry::new(kind, Timestamp(seconds * 1000)) }
    }

    #[test]
    fn an_end_belongs_to_the_last_beginning_of_each_of_its_clusters() {
        let lost = [(10, "a"), (100, "b"), (200, "a"), (250, "c")];
        let earlier = lost.map(|(seconds, name)| entry(EntryKind::MemberLost, seconds, &[name]));
        let seconds = |clusters| {
            let end = entry(EntryKind::MemberReturned, 300, clusters);
            longest_seconds(&end, end.records.iter(), earlier.iter().rev())
        };
        assert_eq!(seconds(&["a"]), Some(100));
        assert_eq!(seconds(&["a", "b"]), Some(200));
        assert_eq!(seconds(&["a", "d"]), None);
    }
}
