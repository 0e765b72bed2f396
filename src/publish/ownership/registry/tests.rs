//! Tests how the registry determines owners from each format of ownership record.

use mcdns_dns::parse_rdata_text;
use rstest::rstest;

use super::*;

fn name(text: &str) -> OwnerName {
    OwnerName::parse(text).expect("a name")
}

/// `www A 192.0.2.1`, `www A ALIAS lb.test`, or `_owner-a.www TXT "text"`; below example.com. ` / ` separates data.
fn set(line: &str) -> (OwnerName, RecordSet) {
    let (owner, rest) = line.split_once(' ').expect("an owner");
    let (record_type, data) = rest.split_once(' ').expect("a type");
    let owner = if owner == "@" { name("example.com") } else { name(&format!("{owner}.example.com")) };
    let record_type: RecordType = record_type.parse().expect("a type");
    let parse = |data| parse_rdata_text(record_type, data, &owner).expect("RDATA");
    let plain = || RecordSet::data(record_type, 300, data.split(" / ").map(parse));
    let set = match data.strip_prefix("ALIAS ") {
        Some(target) => {
            RecordSet { ttl: None, content: Content::Alias(name(target)), ..RecordSet::data(record_type, 0, []) }
        }
        None => plain(),
    };
    (owner, set)
}

fn read(registry: &TxtRegistry, lines: &[&str]) -> CurrentZone {
    registry.read(&name("example.com"), lines.iter().map(|line| set(line)))
}

fn registry() -> TxtRegistry {
    TxtRegistry::new("prod".parse().expect("a manager"))
}

/// Summarises the ownership, the `legacy` flag, and the numbers of sets and ownership records.
fn summary(current_name: &CurrentName) -> String {
    let ownership = match &current_name.ownership {
        Ownership::Ours => "owned".to_owned(),
        Ownership::Foreign(owner) => format!("foreign {owner}"),
        Ownership::Unowned => "unowned".to_owned(),
    };
    let legacy = if current_name.legacy.is_some() { ", legacy" } else { "" };
    format!("{ownership}{legacy}, {} sets, {} marks", current_name.group.sets().len(), current_name.marks.len())
}

const OWN_TXT: &str = "TXT \"heritage=external-dns,external-dns/owner=prod\"";
const FOREIGN_TXT: &str = "TXT \"heritage=external-dns,external-dns/owner=other\"";

#[rstest]
#[case::default_format(&["www A 192.0.2.1", &*format!("_owner-a.www {OWN_TXT}")], "owned, 1 sets, 1 marks")]
#[case::new_form_of_external_dns(&["www A 192.0.2.1", &*format!("a-www {OWN_TXT}")], "owned, legacy, 1 sets, 1 marks")]
#[case::old_form_of_external_dns(&["www A 192.0.2.1", &*format!("www {OWN_TXT}")], "owned, legacy, 1 sets, 1 marks")]
#[case::old_format_excludes_mx(&["www MX 10 mail", &*format!("www {OWN_TXT}")], "unowned, 1 sets, 0 marks")]
#[case::old_format_excludes_aaaa(&["www AAAA 2001:db8::1", &*format!("www {OWN_TXT}")], "unowned, 1 sets, 0 marks")]
#[case::alias_with_the_mark_of_a_cname(&["www A ALIAS lb.test", &*format!("cname-www {OWN_TXT}")], "owned, legacy, 1 sets, 1 marks")]
#[case::both_forms_and_the_new_one_wins(
    &["www A 192.0.2.1", &*format!("a-www {OWN_TXT}"), &*format!("www {FOREIGN_TXT}")],
    "owned, legacy, 1 sets, 1 marks"
)]
#[case::owned_in_both_formats(
    &["www A 192.0.2.1", &*format!("a-www {OWN_TXT}"), &*format!("_owner-a.www {OWN_TXT}")],
    "owned, legacy, 1 sets, 2 marks"
)]
#[case::mark_of_another_owner(&["www A 192.0.2.1", &*format!("_owner-a.www {FOREIGN_TXT}")], "foreign other, 1 sets, 0 marks")]
#[case::no_mark(&["www A 192.0.2.1"], "unowned, 1 sets, 0 marks")]
#[case::mark_without_record(&[&*format!("_owner-a.www {OWN_TXT}")], "owned, 0 sets, 1 marks")]
#[case::foreign_mark_without_record(&[&*format!("_owner-a.www {FOREIGN_TXT}")], "foreign other, 0 sets, 1 marks")]
#[case::a_mark_that_cannot_be_decrypted(
    &["www A 192.0.2.1", "_owner-a.www TXT AAECAwQFBgcICQoLMm6zfNkY0qyqI7v2XAX9TapHtsqRlD2m6pd3ZfXsh1L8Td753lKyBkgDXMjMO2csxc2f8Qiwaj0pQzSx47EM8BAwZDE2TnS9Mg14NOkrm3lRDzInQw=="],
    "foreign an ownership record at _owner-a.www.example.com that cannot be decrypted, 1 sets, 0 marks"
)]
#[case::owned_with_unrelated_txt(
    &["www A 192.0.2.1", "www TXT hello", &*format!("_owner-a.www {OWN_TXT}")],
    "owned, 1 sets, 1 marks"
)]
fn each_format_determines_the_owner(#[case] lines: &[&str], #[case] expected: &str) {
    let zone = read(&registry(), lines);
    assert_eq!(summary(&zone.names[&name("www.example.com")]), expected);
    let others = zone.names.keys().filter(|owner| **owner != name("www.example.com"));
    let marks: Vec<_> = others.filter(|owner| owner.to_string().starts_with("_owner")).collect();
    assert!(marks.is_empty(), "{marks:?}: ownership records must not be listed as names");
}

#[test]
fn an_ambiguous_ownership_name_matches_the_existing_record() {
    let lines = ["a-team A 192.0.2.1", &*format!("a-team {OWN_TXT}")];
    let zone = read(&registry(), &lines);
    assert_eq!(summary(&zone.names[&name("a-team.example.com")]), "owned, legacy, 1 sets, 1 marks");
    // With a record at `team`, the new format comes first, and `a-team` has no ownership record.
    let zone = read(&registry(), &[lines[0], lines[1], "team A 192.0.2.2"]);
    assert_eq!(summary(&zone.names[&name("team.example.com")]), "owned, legacy, 1 sets, 1 marks");
    assert_eq!(summary(&zone.names[&name("a-team.example.com")]), "unowned, 1 sets, 0 marks");
}

#[test]
fn equal_values_in_both_formats_do_not_claim_a_shorter_name() {
    let new = "a-a-team TXT \"heritage=external-dns,external-dns/owner=prod,external-dns/resource=service/x/a-team\"";
    let old = new.strip_prefix("a-").expect("the newer form");
    let lines = ["a-team A 192.0.2.1", new, old, "team A 203.0.113.80"];
    let zone = read(&registry(), &lines);
    assert_eq!(summary(&zone.names[&name("a-team.example.com")]), "owned, legacy, 1 sets, 2 marks");
    assert_eq!(summary(&zone.names[&name("team.example.com")]), "unowned, 1 sets, 0 marks");
    // If the two values name different resources, the ownership record at `a-team` belongs to `team`.
    let other = old.replace("service/x/a-team", "service/x/team");
    let zone = read(&registry(), &[lines[0], new, &*other, lines[3]]);
    assert_eq!(summary(&zone.names[&name("team.example.com")]), "owned, legacy, 1 sets, 1 marks");
}

#[rstest]
#[case::old_form("@", "@")]
#[case::new_form("www", "a-www")]
fn a_txt_set_with_unrelated_values_is_never_removed(#[case] owner: &str, #[case] txt_name: &str) {
    let (registry, apex) = (registry(), name("example.com"));
    let mark = format!("{txt_name} {OWN_TXT} / \"v=spf1 -all\"");
    let zone = read(&registry, &[&*format!("{owner} A 192.0.2.1"), &*mark]);
    let current_name = zone.names.values().find(|current_name| current_name.group.has_address()).expect("the address");
    assert_eq!(summary(current_name), "owned, legacy, 1 sets, 0 marks");
    let others =
        zone.names.values().flat_map(CurrentName::all_sets).filter(|(_, ownership)| **ownership == Ownership::Unowned);
    assert_eq!(others.count(), 1, "the shared TXT set is unowned");
    let step = registry.step(&apex, Some(current_name), None).expect("marks");
    assert_eq!(step, MarkStep::default());
    // The shared TXT set also stays after the address is deleted.
    let zone = read(&registry, &[&*mark]);
    assert!(zone.names.values().all(|current_name| current_name.ownership == Ownership::Unowned), "{:?}", zone.names);
}

#[rstest]
#[case::prefix("edns-a-www", true)]
#[case::prefix_without_hyphen("cnamea-www", true)]
#[case::prefix_with_a_label("txt.a-www", true)]
#[case::suffix("a-www-txt", true)]
#[case::another_name("edns-a-www2", false)]
#[case::the_same_label_elsewhere("edns-a-www.eu", false)]
fn unknown_affixes_protect_similar_names(#[case] mark: &str, #[case] protects: bool) {
    let zone = read(&registry(), &["www A 192.0.2.1", &*format!("{mark} {FOREIGN_TXT}")]);
    let ownership = &zone.names[&name("www.example.com")].ownership;
    assert_eq!(
        matches!(ownership, Ownership::Foreign(owner) if owner.starts_with("other, ")),
        protects,
        "{ownership:?}"
    );
}

#[test]
fn properties_added_by_the_provider_cause_no_rewrite() {
    let mark = set(&format!("_owner-a.www {OWN_TXT}"));
    let properties = [("webhook/proxied".to_owned(), "false".to_owned())].into();
    let sets = [set("www A 192.0.2.1"), (mark.0, RecordSet { properties, ..mark.1 })];
    let zone = registry().read(&name("example.com"), sets);
    assert_eq!(summary(&zone.names[&name("www.example.com")]), "owned, 1 sets, 1 marks");
}

#[test]
fn records_of_a_former_owner_are_taken_over() {
    let registry = registry().formerly("cluster-a");
    let mark = "_owner-a.www TXT \"heritage=external-dns,external-dns/owner=cluster-a\"";
    let zone = read(&registry, &["www A 192.0.2.1", mark]);
    let current_name = &zone.names[&name("www.example.com")];
    assert_eq!(summary(current_name), "owned, legacy, 1 sets, 1 marks");
    let step = registry.step(&name("example.com"), Some(current_name), Some(&current_name.group)).expect("marks");
    assert_eq!((step.write.len(), step.keep.len(), step.remove.len()), (1, 0, 0));
}

#[test]
fn encrypted_marks_are_read_kept_and_removed_as_they_are_stored() {
    let key = "0123456789abcdef0123456789abcdef";
    let registry = registry().sealed(Seal::parse(key).expect("a key"), true).formerly("cluster-a");
    let apex = name("example.com");
    let group = Group::new(name("www.example.com"), [set("www A 192.0.2.1").1]);
    let marks = registry.marks(&apex, &group).expect("marks");
    let sets = [(marks[0].owner.clone(), marks[0].set.clone()), set("www A 192.0.2.1")];
    let zone = registry.read(&apex, sets);
    let current_name = &zone.names[&name("www.example.com")];
    assert_eq!(summary(current_name), "owned, 1 sets, 1 marks");
    let step = registry.step(&apex, Some(current_name), Some(&group)).expect("marks");
    assert_eq!(step, MarkStep { keep: marks.clone(), ..MarkStep::default() });
    let step = registry.step(&apex, Some(current_name), None).expect("marks");
    assert_eq!(step, MarkStep { remove: marks, ..MarkStep::default() });
}

#[rstest]
#[case::apex("example.com")]
#[case::wildcard("*.example.com")]
#[case::long_label(&format!("{}.example.com", "a".repeat(63)))]
#[case::long_name(&format!("{0}.{0}.{0}.{1}.example.com", "a".repeat(63), "b".repeat(49)))]
fn ownership_round_trips_for_any_name(#[case] text: &str) {
    let (registry, apex, owner) = (registry(), name("example.com"), name(text));
    let records = [set("x A 192.0.2.1").1, set("x AAAA 2001:db8::1").1, set("x TXT hello").1];
    let group = Group::new(owner.clone(), records);
    let marks = registry.marks(&apex, &group).expect("marks");
    assert!(marks.iter().all(|mark| mark.owner.is_below(&apex)));
    let sets = marks.iter().map(|mark| (mark.owner.clone(), mark.set.clone()));
    let sets = sets.chain(group.sets().iter().map(|set| (owner.clone(), set.clone())));
    let zone = registry.read(&apex, sets);
    assert_eq!(summary(&zone.names[&owner]), "owned, 3 sets, 3 marks");
    assert_eq!(zone.names.len(), 1);
    let alone = registry.read(&apex, marks.iter().map(|mark| (mark.owner.clone(), mark.set.clone())));
    assert!(alone.names[&owner].group.is_empty(), "orphaned ownership records identify their name");
}
