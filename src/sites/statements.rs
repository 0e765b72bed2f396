//! Finds the statements that differ between the versions of one server's report.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::{
    report::SiteReport,
    site::{Statement, StatementKey, Statements},
};

/// The statements of one server that are in effect.
#[derive(Debug, Default)]
pub(crate) struct Received {
    shards: Vec<Arc<Statements>>,
    /// Statements that only incomplete versions have lacked.
    unread: BTreeSet<StatementKey>,
    /// Some version was complete.
    pub(crate) was_complete: bool,
}

impl Received {
    /// Takes a version, and returns the changes. Shards that it shares with the previous one are not visited.
    pub(crate) fn replace(&mut self, report: &SiteReport) -> Vec<(StatementKey, Option<Arc<Statement>>)> {
        let shards = std::mem::replace(&mut self.shards, report.statements.clone());
        let mut before: BTreeMap<_, _> = unshared(&shards, &report.statements).collect();
        let mut changes = Vec::new();
        for (key, statement) in unshared(&report.statements, &shards) {
            if before.remove(key) != Some(statement) {
                self.unread.remove(key);
                changes.push((key.clone(), Some(Arc::clone(statement))));
            }
        }
        self.unread.extend(before.into_keys().cloned());
        if report.site.as_ref().is_none_or(|header| header.is_complete) {
            self.was_complete = true;
            changes.extend(std::mem::take(&mut self.unread).into_iter().map(|key| (key, None)));
        }
        changes
    }
}

fn unshared<'a>(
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

    use mcdns_model::{
        Timestamp,
        site::{SiteHeader, facts},
    };
    use mcdns_report::{Objects, Planner, Reader};
    use proptest::{collection::vec, option, prelude::*};

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(8))]

        #[test]
        fn statements_survive_splits_and_only_a_complete_report_withdraws_them(
            versions in vec((vec((0..3000_u16, option::weighted(0.8, 0..2_i64)), 0..900), any::<bool>()), 6),
        ) {
            let (mut objects, mut reader, mut received) = (Objects::new(), Reader::new("r"), Received::default());
            let mut planner = Planner::resume("r", &objects, 0);
            let [mut stated, mut expected, mut found] = <[Statements; 3]>::default();
            for (edits, is_complete) in versions {
                for (number, time) in edits {
                    let key = StatementKey::Fact(facts::Key::Released(number.to_string()));
                    let value = time.map(|at| Arc::new(Statement::Fact(facts::Statement::FirstSeen(Timestamp(at)))));
                    planner.set_statement(key.clone(), value.clone());
                    stated.remove(&key);
                    stated.extend(value.map(|value| (key, value)));
                }
                planner.set_header(Some(SiteHeader { is_complete, ..SiteHeader::default() }));
                objects.extend(planner.plan(Timestamp(0), Duration::ZERO).unwrap());
                reader.read(&objects).unwrap();
                for (key, value) in received.replace(reader.latest().unwrap()) {
                    found.remove(&key);
                    found.extend(value.map(|value| (key, value)));
                }
                expected.retain(|_, _| !is_complete);
                expected.extend(stated.clone());
                prop_assert_eq!(&found, &expected);
            }
        }
    }
}
