//! Finds the statements that have changed between two versions of a server's report.
//!
//! A *statement* is a keyed value that a server shares with the linked sites, such as a configuration object or a
//! cordon. A report is stored in pieces, called *shards*.
//!
//! A server that has not listed all its objects marks its report as incomplete. A statement that is missing from such a
//! report is unknown, so it stays in effect until a complete report lacks it too.

use std::sync::Arc;

use mcdns_model::{
    collections::{SortedMap, SortedSet},
    report::SiteReport,
    site::{Statement, StatementKey, Statements},
};

/// The statements of one server that are in effect.
#[derive(Debug, Default)]
pub(crate) struct ReceivedStatements {
    shards: Vec<Arc<Statements>>,
    /// Statements that are missing from incomplete versions only, and therefore still apply.
    missing: SortedSet<StatementKey>,
    /// At least one version was complete.
    pub(crate) was_complete: bool,
}

impl ReceivedStatements {
    /// Stores a new version, and returns the changed statements; `None` means removed. It skips unchanged shards.
    pub(crate) fn replace(&mut self, report: &SiteReport) -> Vec<(StatementKey, Option<Arc<Statement>>)> {
        let shards = std::mem::replace(&mut self.shards, report.statements.clone());
        let mut before: SortedMap<_, _> = in_changed_shards(&shards, &report.statements).collect();
        let mut changes = Vec::new();
        for (key, statement) in in_changed_shards(&report.statements, &shards) {
            if before.remove(key) != Some(statement) {
                self.missing.remove(key);
                changes.push((key.clone(), Some(Arc::clone(statement))));
            }
        }
        self.missing.extend(before.into_keys().cloned());
        if report.site.as_ref().is_none_or(|header| header.is_complete) {
            self.was_complete = true;
            changes.extend(std::mem::take(&mut self.missing).into_iter().map(|key| (key, None)));
        }
        changes
    }
}

/// Returns the statements of each shard that is not the same allocation in `others`.
fn in_changed_shards<'a>(
    shards: &'a [Arc<Statements>],
    others: &[Arc<Statements>],
) -> impl Iterator<Item = (&'a StatementKey, &'a Arc<Statement>)> {
    let shards = shards.iter().enumerate();
    let shards = shards.filter(|(number, shard)| others.get(*number).is_none_or(|other| !Arc::ptr_eq(shard, other)));
    shards.flat_map(|(_, shard)| shard.iter())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use crate::report::{Objects, Planner, Reader};
    use mcdns_model::{
        Timestamp,
        site::{SiteHeader, facts},
    };
    use proptest::{collection::vec, option, prelude::*};

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(8)))]

        #[test]
        fn statements_survive_splits_and_only_a_complete_report_withdraws_them(
            versions in vec((vec((0..3000_u16, option::weighted(0.8, 0..2_i64)), 0..900), any::<bool>()), 6),
        ) {
            let (mut objects, mut reader) = (Objects::new(), Reader::new("r"));
            let mut received = ReceivedStatements::default();
            let mut planner = Planner::resume("r", &objects, 0);
            let [mut written, mut expected, mut found] = <[Statements; 3]>::default();
            for (edits, is_complete) in versions {
                for (number, time) in edits {
                    let key = StatementKey::Fact(facts::Key::Released(number.to_string()));
                    let value = time.map(|at| Arc::new(Statement::Fact(facts::Statement::FirstSeen(Timestamp(at)))));
                    planner.set_statement(key.clone(), value.clone());
                    written.remove(&key);
                    written.extend(value.map(|value| (key, value)));
                }
                planner.set_header(Some(SiteHeader { is_complete, ..SiteHeader::default() }));
                objects.extend(planner.plan(Timestamp(0), Duration::ZERO).unwrap());
                reader.read(&objects).unwrap();
                for (key, value) in received.replace(reader.latest().unwrap()) {
                    found.remove(&key);
                    found.extend(value.map(|value| (key, value)));
                }
                expected.retain(|_, _| !is_complete);
                expected.extend(written.clone());
                prop_assert_eq!(&found, &expected);
            }
        }
    }
}
