//! Which records a drain covers, and entries that match none.

use std::collections::BTreeSet;

use builders::{ingress_record, service_record, slice};
use mcdns_model::{ServiceRecordFact, traffic::Drain};
use proptest::{
    collection::vec,
    prelude::*,
    sample::{select, subsequence},
};

use super::{THREE, drain, federation, gone, host_drain, in_file};

fn listing(records: &[&str]) -> Drain {
    Drain { records: records.iter().map(|&one| one.into()).collect(), ..drain("a") }
}

fn any_drain() -> impl Strategy<Value = Drain> {
    let entries =
        vec!["nginx", "test/nginx", "Ingress/nginx", "Service/test/nginx", "HTTPRoute/nginx", "a/nginx", "ngin"];
    (vec(select(entries), 0..3), subsequence(vec!["a", "test", "z"], 0..3)).prop_map(|(records, namespaces)| Drain {
        namespaces: namespaces.into_iter().map(Into::into).collect(),
        ..listing(&records)
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(24)))]

    #[test]
    fn the_index_agrees_with_the_definition(
        edits in vec((any_drain(), select(vec!["a", "z"]), select(vec!["nginx", "ngin"]), any::<bool>()), 8),
    ) {
        let objects = vec![ingress_record("nginx", &["www.example.com"])];
        let mut federation = federation(THREE, objects);
        for (drain, namespace, name, exists) in edits {
            let record = service_record(namespace, name, ServiceRecordFact::default());
            federation.load(vec![if exists { record } else { gone(record.key) }]);
            federation.start_drain(drain.clone());
            let engine = &federation.engine;
            let covered: Vec<_> = engine.inspect().record_ids().filter(|key| drain.applies_to(key)).collect();
            let namespaces = drain.namespaces.iter().filter(|one| covered.iter().all(|key| key.name.namespace != **one));
            let records = drain.records.iter().filter(|one| !covered.iter().any(|key| Drain::names(one, key)));
            prop_assert_eq!(engine.inspect().diagnose_drain(&drain).len(), namespaces.chain(records).count());
            // Only the records in `test` have something in the cluster.
            let expected: BTreeSet<_> = covered.into_iter().filter(|key| &*key.name.namespace == "test").collect();
            let report = engine.inspect().report_drain("a", None).unwrap();
            prop_assert_eq!(report.records.iter().map(|(key, _)| key).collect::<BTreeSet<_>>(), expected);
        }
    }
}

#[test]
fn a_drain_with_a_missing_record_is_examined_again_only_when_that_matters() {
    let mut federation = federation(THREE, vec![in_file(host_drain(listing(&["nginx", "late"])))]);
    federation.engine.take_traffic_update();
    federation.load(vec![slice("a", "nginx-1", &[true, true])]);
    assert!(federation.engine.take_traffic_update().drains.is_empty());
    federation.load(vec![service_record("test", "late", ServiceRecordFact::default())]);
    assert_eq!(federation.ttl(), "5");
}

#[test]
fn a_misspelt_entry_that_is_added_to_a_running_drain_is_reported() {
    let mut federation = federation(THREE, vec![in_file(host_drain(listing(&["nginx"])))]);
    federation.wait_until(1000);
    federation.load(vec![in_file(host_drain(listing(&["nginx", "ngnix"])))]);
    assert!(federation.report().contains("spec.records: ngnix matches no record"), "{}", federation.report());
    assert_eq!(federation.content(""), "A 2 3");
}

#[test]
fn the_misspelt_entry_is_reported_before_the_one_that_it_leaves_without_a_match() {
    let federation = federation(THREE, vec![]);
    for (namespace, record, expected) in [("test", "test/ngnix", "test/ngnix"), ("tset", "test/nginx", "tset")] {
        let drain = Drain { namespaces: vec![namespace.into()], ..listing(&[record]) };
        let problems = federation.engine.inspect().diagnose_drain(&drain);
        let (_, first) = &problems[0];
        assert_eq!(first.message, format!("{expected} matches no record"));
    }
}
