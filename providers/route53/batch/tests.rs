//! Tests how changes are encoded and packed into requests.

use super::*;

const LIMITS: Limits = Limits { records: 1000, characters: 32_000 };

fn name(text: &str) -> OwnerName {
    OwnerName::parse(text).expect("a name")
}

fn registry() -> TxtRegistry {
    TxtRegistry::new("prod".parse().expect("a manager"))
}

fn group(owner: &str, addresses: &[u8]) -> Group {
    let data = addresses.iter().map(|last| Box::from([192, 0, 2, *last]));
    let set = RecordSet::data(mcdns_dns::RecordType::A, 60, data);
    Group::new(name(owner), [set])
}

fn current_name(group: Group) -> CurrentName {
    let marks = registry().marks(&name("example.com"), &group).expect("marks");
    CurrentName { marks, ..CurrentName::new(group, Ownership::Ours) }
}

fn part(change: &Change, limits: Limits) -> Result<NameChange, String> {
    let stored_forms = StoredForms::new();
    NameChange::new(
        &registry(),
        &name("example.com"),
        change,
        &ZoneContext { stored_forms: &stored_forms, foreign_sets: &[], checks: &BTreeMap::new(), is_leased: false },
        limits,
    )
}

/// Formats each change like `DELETE A www.example.com. 192.0.2.1`.
fn lines(part: &NameChange) -> Vec<String> {
    let line = |change: &RawChange| {
        let set = change.resource_record_set.as_ref().expect("a set");
        let values: Vec<&str> = set.resource_records().iter().map(|record| record.value.as_str()).collect();
        format!("{} {} {} {}", change.action.as_str(), set.r#type.as_str(), set.name, values.join(" "))
    };
    part.changes.iter().map(line).collect()
}

#[test]
fn a_new_name_is_created_with_its_ownership_record() {
    let change = Change::Create { after: group("www.example.com", &[1]), reason: String::new() };
    let part = part(&change, LIMITS).expect("a part");
    assert_eq!(
        lines(&part),
        [
            "CREATE TXT _owner-a.www.example.com. \"heritage=external-dns,external-dns/owner=prod\"",
            "CREATE A www.example.com. 192.0.2.1",
        ]
    );
    assert_eq!(part.size, Size { records: 2, characters: 47 + 9 });
    let after = part.after.expect("something");
    assert_eq!((after.ownership.clone(), after.marks.len()), (Ownership::Ours, 1));
}

#[test]
fn a_replacement_deletes_the_old_set_and_keeps_the_ownership_record() {
    let before = current_name(group("www.example.com", &[1, 2]));
    let change = Change::Replace { before, after: group("www.example.com", &[2, 3]), reason: String::new() };
    let part = part(&change, LIMITS).expect("a part");
    let expected = ["DELETE A www.example.com. 192.0.2.1 192.0.2.2", "CREATE A www.example.com. 192.0.2.2 192.0.2.3"];
    assert_eq!(lines(&part), expected);
    assert_eq!(part.after.map(|after| after.marks.len()), Some(1));
}

#[test]
fn a_deletion_removes_the_ownership_record_and_keeps_foreign_sets() {
    let mut before = current_name(group("www.example.com", &[1]));
    let foreign = RecordSet::data(mcdns_dns::RecordType::TXT, 60, [Box::from(*b"\x01x")]);
    before.beside.push(mcdns_plan::Beside { set: foreign.clone(), ownership: Ownership::Unowned });
    let part = part(&Change::Delete { before, reason: String::new() }, LIMITS).expect("a part");
    assert_eq!(
        lines(&part),
        [
            "DELETE TXT _owner-a.www.example.com. \"heritage=external-dns,external-dns/owner=prod\"",
            "DELETE A www.example.com. 192.0.2.1",
        ]
    );
    let after = part.after.expect("the foreign set");
    assert_eq!((after.group.sets(), after.ownership), (&[foreign][..], Ownership::Unowned));
}

#[test]
fn a_legacy_ownership_record_is_deleted_as_stored() {
    let group = group("www.example.com", &[1]);
    let text = b"heritage=external-dns,external-dns/owner=prod,external-dns/resource=crd/dns/web";
    let data: Box<[u8]> = std::iter::once(u8::try_from(text.len()).expect("short")).chain(*text).collect();
    let old = RecordSet::data(mcdns_dns::RecordType::TXT, 300, [data]);
    let mut before = CurrentName::new(group.clone(), Ownership::Ours);
    before.marks = vec![Mark { owner: name("a-www.example.com"), set: old }];
    let change = Change::Replace { before, after: group, reason: String::new() };
    let lines = lines(&part(&change, LIMITS).expect("a part"));
    assert_eq!(
        lines,
        [
            "DELETE TXT a-www.example.com. \"heritage=external-dns,external-dns/owner=prod,external-dns/resource=crd/dns/web\"",
            "CREATE TXT _owner-a.www.example.com. \"heritage=external-dns,external-dns/owner=prod\"",
        ],
        "the record itself is not touched"
    );
}

#[test]
fn an_oversized_change_replaces_only_the_sets_that_differ() {
    let aaaa = RecordSet::data(mcdns_dns::RecordType::AAAA, 60, [Box::from([1; 16])]);
    let with = |addresses: &[u8]| {
        let group = group("www.example.com", addresses);
        Group::new(group.owner().clone(), group.sets().iter().cloned().chain([aaaa.clone()]))
    };
    let change = Change::Replace { before: current_name(with(&[1])), after: with(&[2]), reason: String::new() };
    assert_eq!(part(&change, LIMITS).expect("a part").changes.len(), 4);
    let small = Limits { records: 2, ..LIMITS };
    assert_eq!(
        lines(&part(&change, small).expect("a part")),
        ["DELETE A www.example.com. 192.0.2.1", "CREATE A www.example.com. 192.0.2.2"]
    );
    let why = part(&change, Limits { records: 1, ..LIMITS }).map(|part| part.size).expect_err("too much");
    assert!(why.contains("more than one request may hold"), "{why}");
}

#[test]
fn a_deletion_repeats_the_stored_text_exactly() {
    let set = RecordSet::data(mcdns_dns::RecordType::CNAME, 60, [name("other.example.net").as_wire().into()]);
    let mut raw = encode(&name("c.example.com"), &set).expect("a set");
    raw.resource_records.as_mut().expect("records")[0].value = "Other.Example.NET".to_owned();
    let stored_forms = StoredForms::from([((name("c.example.com"), set.clone()), raw)]);
    let before = current_name(Group::new(name("c.example.com"), [set]));
    let context =
        ZoneContext { stored_forms: &stored_forms, foreign_sets: &[], checks: &BTreeMap::new(), is_leased: false };
    let change = Change::Delete { before, reason: String::new() };
    let part = NameChange::new(&registry(), &name("example.com"), &change, &context, LIMITS).expect("a part");
    assert_eq!(lines(&part)[1], "DELETE CNAME c.example.com. Other.Example.NET");
}

fn sized(owner: &str, records: usize, characters: usize) -> NameChange {
    NameChange {
        owner: name(owner),
        changes: Vec::new(),
        names: Vec::new(),
        after: None,
        size: Size { records, characters },
    }
}

#[test]
fn requests_are_filled_to_the_limits_and_no_part_is_split() {
    // Two records and some 60 characters each, as most names have: 500 in a request.
    let parts: Vec<NameChange> = (0..10_000).map(|index| sized(&format!("n{index}.example.com"), 2, 60)).collect();
    assert_eq!(pack(parts, LIMITS).len(), 20);
    // By characters: 32,000 / 100 = 320.
    let parts: Vec<NameChange> = (0..10_000).map(|index| sized(&format!("n{index}.example.com"), 2, 100)).collect();
    assert_eq!(pack(parts, LIMITS).len(), 32);
}

#[test]
fn packing_is_within_five_percent_of_the_optimum() {
    let mut random = support::random::Rng::from_env();
    let parts: Vec<NameChange> = (0..10_000)
        .map(|index| sized(&format!("n{index}.example.com"), 2 + random.below(40), 60 + random.below(900)))
        .collect();
    let total: Size = parts.iter().map(|part| part.size).sum();
    let min = total.records.div_ceil(LIMITS.records).max(total.characters.div_ceil(LIMITS.characters));
    let requests = pack(parts, LIMITS);
    assert!(requests.iter().all(|parts| parts.iter().map(|part| part.size).sum::<Size>().fits(LIMITS)));
    assert!(requests.len() * 100 <= min * 105, "{} requests, {min} at least", requests.len());
    assert_eq!(requests.iter().map(Vec::len).sum::<usize>(), 10_000);
}

#[test]
fn a_request_deletes_before_it_creates() {
    let replace = Change::Replace {
        before: current_name(group("a.example.com", &[1])),
        after: group("a.example.com", &[2]),
        reason: String::new(),
    };
    let delete = Change::Delete { before: current_name(group("b.example.com", &[1])), reason: String::new() };
    let parts = [part(&replace, LIMITS).expect("a part"), part(&delete, LIMITS).expect("a part")];
    let actions: Vec<ChangeAction> = changes(&parts).into_iter().map(|change| change.action).collect();
    assert_eq!(actions, [ChangeAction::Delete, ChangeAction::Delete, ChangeAction::Delete, ChangeAction::Create]);
}
