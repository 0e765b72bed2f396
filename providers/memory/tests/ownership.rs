//! A property test over owners, types and policies at one name: no foreign record is lost, and no change is skipped
//! silently.

use std::sync::Arc;

use battery::{Wishes, wish};
use mcdns_dns::{OwnerName, RecordType};
use mcdns_memory::{Memory, Store};
use mcdns_model::Timestamp;
use mcdns_plan::{Group, GuardOptions, PlanOptions, Policy, RecordSet, type_family};
use mcdns_publish::{PublishedZone, Scope, ownership::TxtRegistry};
use proptest::{
    prelude::*,
    sample::{select, subsequence},
};

/// The existing and the wanted data of each type.
const RECORDS: [(&str, &str); 6] = [
    ("CNAME old.test.", "CNAME new.test."),
    ("A 192.0.2.1", "A 192.0.2.2"),
    ("AAAA 2001:db8::1", "AAAA 2001:db8::1"),
    ("MX 1 old.test.", "MX 1 new.test."),
    ("TXT old", "TXT new"),
    ("CAA 0 issue old.test", "HINFO pc linux"),
];

/// Indices into [`RECORDS`]: a CNAME alone, or any other types.
fn types() -> impl Strategy<Value = Vec<usize>> {
    prop_oneof![1 => Just(vec![0]), 5 => subsequence(vec![1, 2, 3, 4, 5], 0..=5)]
}

fn registry(manager: &str) -> TxtRegistry {
    TxtRegistry::new(manager.parse().expect("a manager"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(600)))]

    #[test]
    fn publishing_converges_keeps_foreign_records_and_reports_skips(
        existing in types(),
        owners in [(); 6].map(|()| select(&["prod", "former", "other", ""][..])),
        is_weighted: [bool; 6],
        wanted in types(),
        policy in select(&[Policy::Sync, Policy::Sync, Policy::UpsertOnly, Policy::CreateOnly][..]),
        adopt: bool,
    ) {
        let apex: OwnerName = "example.com".parse().expect("a name");
        let www = apex.child(b"www").expect("a name");
        let set = |data: &str| RecordSet::of_rrset(&wish(&apex, &format!("www 60 {data}")).expect("a record").rrsets[0]);
        let store = Store::new([apex.clone()]);
        let mut before = Vec::new();
        for index in existing {
            let mut set = set(RECORDS[index].0);
            if is_weighted[index] {
                set.identifier = Some("blue".to_owned());
                set.properties.insert("aws/weight".to_owned(), "1".to_owned());
            }
            if !owners[index].is_empty() {
                let group = Group::new(www.clone(), [set.clone()]);
                let mark = registry(owners[index]).marks(&apex, &group).expect("a mark").remove(0);
                store.put(&apex, mark.owner, mark.set);
            }
            store.put(&apex, www.clone(), set.clone());
            before.push((set, owners[index]));
        }
        let lines: Vec<String> = wanted.iter().map(|&index| format!("www 60 {}", RECORDS[index].1)).collect();
        let desired = Wishes::of(&apex, &lines.iter().map(String::as_str).collect::<Vec<_>>()).expect("records");
        let publisher = Arc::new(Memory::with_registry("memory", registry("prod").formerly("former"), store.clone()));
        let (_leading, leads) = tokio::sync::watch::channel(true);
        let (manager, options) = ("prod".parse().expect("a manager"), PlanOptions { policy, adopt });
        let mut zone = PublishedZone::new(publisher, manager, apex.clone(), options, GuardOptions::default(), Arc::new(leads));
        let plan = tokio::runtime::Builder::new_current_thread().build().expect("a runtime").block_on(async {
            zone.converge(&desired, Scope::Zone, Timestamp(0)).await;
            zone.preview(&desired, Timestamp(0)).await.expect("a plan")
        });
        prop_assert_eq!(&plan.changes, &[]);

        let after = store.sets(&apex).remove(&www).unwrap_or_default();
        prop_assert!(after.len() == 1 || after.iter().all(|set| set.record_type != RecordType::CNAME), "{after:?}");
        for (old, owner) in before.iter().filter(|(old, _)| !after.contains(old)) {
            let has_successor = after.iter().any(|new| type_family(new.record_type) == type_family(old.record_type));
            let is_taken_over = (*owner == "former" || owner.is_empty() && adopt) && has_successor && old.identifier.is_none();
            prop_assert!(policy != Policy::CreateOnly && (*owner == "prod" || is_taken_over), "{old:?} of {owner} is gone");
        }
        for new in wanted.iter().map(|&index| set(RECORDS[index].1)).filter(|new| !after.contains(new)) {
            let is_contested = |(old, _): &(RecordSet, &str)| {
                let types = [old.record_type, new.record_type];
                types.contains(&RecordType::CNAME) || type_family(types[0]) == type_family(types[1])
            };
            // If a change would leave a name with only another writer's addresses, the deletion guard holds it back.
            // The name's other record types then stay unpublished too.
            let is_foreign_address =
                |(old, owner): &(RecordSet, &str)| *owner != "prod" && matches!(old.record_type, RecordType::A | RecordType::AAAA);
            let is_held = !plan.held.is_empty() && before.iter().any(is_foreign_address);
            prop_assert!(is_held || before.iter().any(is_contested) || new.values() == ["\"pc\" \"linux\""], "{new:?} is missing");
            prop_assert!(!plan.skipped.is_empty() || !plan.held.is_empty(), "{new:?} is skipped silently");
        }
    }
}
