//! Tests planning, including the applicable cases of external-dns's planner (`P1` to `P33`).
//!
//! Deliberate differences: a name is one group, so a change of type is one replacement, and policies and ownership
//! treat A, AAAA and CNAME as one family. Cases with two candidates for a name (`P1` to `P3`, `P9`, `P18`) do not
//! apply, because conflicts are resolved before planning.

use std::collections::BTreeMap;

use mcdns_dns::{OwnerName, RecordType, parse_rdata_text};
use mcdns_model::collections::SortedMap;
use mcdns_plan::{
    Change, CurrentName, CurrentZone, Desired, Group, HeldWhy, Omission, Ownership, Plan, PlanOptions, PlanReport,
    Policy, RecordSet, SkipReason, plan, plan_with_omissions, to_markdown, to_text,
};
use rstest::rstest;

fn name(text: &str) -> OwnerName {
    OwnerName::parse(&format!("{text}.example.com")).expect("a name")
}

/// Parses `NAME TYPE[/ID][@TTL] [KEY=VALUE...] DATA...`.
fn set(text: &str) -> (OwnerName, RecordSet) {
    let mut words = text.split(' ');
    let owner = name(words.next().expect("an owner"));
    let kind = words.next().expect("a type");
    let (kind, ttl) = kind.split_once('@').unwrap_or((kind, "300"));
    let (kind, identifier) = kind.split_once('/').map_or((kind, None), |(kind, id)| (kind, Some(id.to_owned())));
    let record_type: RecordType = kind.parse().expect("a type");
    let mut properties = BTreeMap::new();
    let mut data = Vec::new();
    for word in words {
        match word.split_once('=') {
            Some((key, value)) => {
                properties.insert(key.to_owned(), value.to_owned());
            }
            None => data.push(parse_rdata_text(record_type, word, &name("x")).expect("RDATA")),
        }
    }
    let set = RecordSet::data(record_type, ttl.parse().expect("a TTL"), data);
    (owner, RecordSet { identifier, properties, ..set })
}

/// Parses sets separated by `;`, each optionally followed by its owner: `[ours]` or `[other]`.
fn current(text: &str) -> CurrentZone {
    let mut names: SortedMap<OwnerName, Vec<(RecordSet, Ownership)>> = SortedMap::new();
    for line in text.split(';').map(str::trim).filter(|line| !line.is_empty()) {
        let (line, ownership) = match line.strip_suffix(']').and_then(|line| line.split_once(" [")) {
            Some((line, "ours")) => (line, Ownership::Ours),
            Some((line, other)) => (line, Ownership::Foreign(other.to_owned())),
            None => (line, Ownership::Unowned),
        };
        let (owner, set) = set(line);
        names.entry(owner).or_default().push((set, ownership));
    }
    CurrentZone::new(names.into_iter().map(|(owner, sets)| CurrentName::of_sets(owner, sets)))
}

fn desired(text: &str) -> BTreeMap<OwnerName, Desired> {
    let mut names: BTreeMap<OwnerName, Vec<RecordSet>> = BTreeMap::new();
    for line in text.split(';').map(str::trim).filter(|line| !line.is_empty()) {
        let (owner, set) = set(line);
        names.entry(owner).or_default().push(set);
    }
    let group = |(owner, sets): (OwnerName, Vec<RecordSet>)| {
        (owner.clone(), Desired::Group { group: Group::new(owner, sets), reason: "wanted".to_owned() })
    };
    names.into_iter().map(group).collect()
}

fn planned(existing: &str, wanted: &str, policy: Policy, adopt: bool) -> Plan {
    let zone = OwnerName::parse("example.com").expect("a name");
    plan("memory", &zone, &current(existing), &desired(wanted), PlanOptions { policy, adopt })
}

/// Summarizes a plan as a list such as `replace foo, create new, skip bar`.
fn steps(plan: &Plan) -> String {
    let first = |owner: &OwnerName| owner.to_string().split('.').next().map_or_default(str::to_owned);
    let changes = plan.changes.iter().map(|change| format!("{} {}", change.verb(), first(change.owner())));
    let skipped = plan.skipped.iter().map(|skipped| format!("skip {}", first(&skipped.owner)));
    changes.chain(skipped).collect::<Vec<_>>().join(", ")
}

#[rstest]
#[case::p4_ttl("bar A@60 127.0.0.1 [ours]", "bar A@300 127.0.0.1", "replace bar")]
#[case::p5_property(
    "bar A alias=false proxied=true 127.0.0.1 [ours]",
    "bar A proxied=false alias=false 127.0.0.1",
    "replace bar"
)]
#[case::p6_properties_in_another_order("bar A a=1 b=2 127.0.0.1 [ours]", "bar A b=2 a=1 127.0.0.1", "")]
#[case::p7_property_gone("bar A a=1 b=2 127.0.0.1 [ours]", "bar A a=1 127.0.0.1", "replace bar")]
#[case::p8_property_new("bar A a=1 127.0.0.1 [ours]", "bar A a=1 b=2 127.0.0.1", "replace bar")]
#[case::p10_same("foo CNAME v1.test. [ours]; bar A 127.0.0.1 [ours]", "foo CNAME v1.test.; bar A 127.0.0.1", "")]
#[case::p11_cname_to_a("foo CNAME v1.test. [ours]", "foo A 5.5.5.5", "replace foo")]
#[case::p12_cname_to_both("foo CNAME v1.test. [ours]", "foo A 5.5.5.5; foo AAAA 2001:db8::1", "replace foo")]
#[case::p13_both_to_cname("foo A 5.5.5.5 [ours]; foo AAAA 2001:db8::1 [ours]", "foo CNAME v1.test.", "replace foo")]
#[case::p14_unowned_stays("foo A 5.5.5.5", "foo CNAME v1.test.", "skip foo")]
#[case::p15_and_p17_cname_conflict_is_repaired(
    "foo CNAME v1.test. [ours]; foo A 5.5.5.5 [ours]",
    "foo A 5.5.5.5",
    "replace foo"
)]
#[case::p16_all_types_are_deleted("foo CNAME v1.test. [ours]; foo A 5.5.5.5 [ours]", "", "delete foo")]
#[case::p19_unowned_txt_blocks_a_cname("foo TXT hello", "foo CNAME v2.test.", "skip foo")]
#[case::p19_unowned_txt_allows_an_address("foo TXT hello", "foo A 5.5.5.5", "create foo")]
#[case::p21_case("foo CNAME v2.test. [ours]", "foo CNAME V2.TEST.", "")]
#[case::p22_gone("foo CNAME v1.test. [ours]; bar A 192.168.0.1 [ours]", "foo CNAME v1.test.", "delete bar")]
#[case::p24_identifiers("m A/set-1 10.0.0.1 [ours]", "m A/set-1 10.0.0.2; m A/set-2 10.0.0.2", "replace m")]
#[case::p25_another_identifier("m A/set-1 10.0.0.1 [ours]", "m A/set-2 10.0.0.1", "replace m")]
#[case::p28_aaaa("", "foo AAAA 2001:db8::1", "create foo")]
#[case::p29_dual_stack("", "ds A 1.1.1.1; ds AAAA 2001:db8::1", "create ds")]
#[case::p30_dual_stack_is_deleted("ds A 1.1.1.1 [ours]; ds AAAA 2001:db8::1 [ours]", "", "delete ds")]
#[case::p31_one_family_is_deleted("ds A 1.1.1.1 [ours]; ds AAAA 2001:db8::1 [ours]", "ds A 1.1.1.1", "replace ds")]
#[case::p33_foreign_stays("foo A 1.1.1.1 [other-owner]", "foo CNAME v.test.", "skip foo")]
#[case::a_foreign_family_blocks_the_other("foo A 1.1.1.1 [other-owner]", "foo AAAA 2001:db8::1", "skip foo")]
#[case::a_foreign_identifier_blocks_too("foo A/theirs 1.1.1.1 [other-owner]", "foo A/ours 1.1.1.2", "skip foo")]
#[case::foreign_and_not_wanted("foo A 1.1.1.1 [other-owner]; bar A 1.1.1.1", "", "")]
#[case::deletes_before_creates(
    "z A 1.1.1.1 [ours]; b A 1.1.1.1 [ours]",
    "a A 1.1.1.1; b A 1.1.1.2",
    "replace b, delete z, create a"
)]
#[case::ipv6_spellings("foo AAAA 2001:DB8:0::1 [ours]", "foo AAAA 2001:db8::1", "")]
#[case::order_of_values("foo A 1.1.1.2 1.1.1.1 [ours]", "foo A 1.1.1.1 1.1.1.2", "")]
fn planner_cases(#[case] existing: &str, #[case] wanted: &str, #[case] expected: &str) {
    assert_eq!(steps(&planned(existing, wanted, Policy::Sync, false)), expected);
}

#[rstest]
#[case::p23_upsert_only(Policy::UpsertOnly, "replace foo, create new, skip bar")]
#[case::create_only(Policy::CreateOnly, "create new, skip bar, skip foo")]
#[case::sync(Policy::Sync, "delete bar, replace foo, create new")]
fn policies_are_filters_and_a_change_of_type_is_one_step(#[case] policy: Policy, #[case] expected: &str) {
    let existing = "foo CNAME v1.test. [ours]; bar A 192.168.0.1 [ours]";
    assert_eq!(steps(&planned(existing, "foo A 5.5.5.5; new A 1.1.1.1", policy, false)), expected);
}

#[rstest]
#[case::unowned("foo A 1.1.1.1", "replace foo")]
#[case::unowned_and_equal("foo A 5.5.5.5", "replace foo")]
#[case::foreign("foo A 1.1.1.1 [other]", "skip foo")]
#[case::partly_foreign("foo A 1.1.1.1; foo AAAA 2001:db8::1 [other]", "skip foo")]
#[case::with_a_foreign_type("foo A 1.1.1.1; foo TXT a [other]", "replace foo")]
#[case::with_an_owned_type("foo A 5.5.5.5 [ours]; foo AAAA 2001:db8::1", "replace foo")]
fn only_unowned_records_are_adopted(#[case] existing: &str, #[case] expected: &str) {
    assert_eq!(steps(&planned(existing, "foo A 5.5.5.5; foo AAAA 2001:db8::2", Policy::Sync, true)), expected);
}

#[rstest]
#[case::to_the_same_servers("foo NS@172800 a.test. b.test.", "")]
#[case::to_others("foo NS a.test.", "replace foo")]
fn a_correct_manual_delegation_is_left_alone(#[case] existing: &str, #[case] expected: &str) {
    assert_eq!(steps(&planned(existing, "foo NS b.test. a.test.", Policy::Sync, true)), expected);
}

/// Returns the record sets after the plan's first change, and the number of entries in `skipped`.
fn outcome(plan: &Plan) -> (String, usize) {
    let sets = plan.changes.first().and_then(Change::after).map_or_default(Group::sets);
    let sets: Vec<String> = sets.iter().map(|set| format!("{} {}", set.record_type, set.values().join(" "))).collect();
    (sets.join(", "), plan.skipped.len())
}

#[rstest]
#[case::foreign_text("foo TXT a [other]", "foo A 1.1.1.1; foo TXT b", Policy::Sync, "A 1.1.1.1")]
#[case::foreign_address("foo AAAA ::1 [other]", "foo A 1.1.1.1; foo TXT b", Policy::Sync, "TXT \"b\"")]
#[case::blocked_cname("foo A 1.1.1.1 [ours]; foo PTR a.test. [ours]; foo TXT a", "foo CNAME b.test.", Policy::Sync, "")]
#[case::upsert_keeps_a_type(
    "foo A 1.1.1.1 [ours]; foo TXT a [ours]",
    "foo A 2.2.2.2",
    Policy::UpsertOnly,
    "A 2.2.2.2, TXT \"a\""
)]
#[case::create_adds_a_type(
    "foo A 1.1.1.1 [ours]",
    "foo A 2.2.2.2; foo TXT a",
    Policy::CreateOnly,
    "A 1.1.1.1, TXT \"a\""
)]
fn ownership_and_policies_apply_per_type(
    #[case] existing: &str,
    #[case] wanted: &str,
    #[case] policy: Policy,
    #[case] after: &str,
) {
    assert_eq!(outcome(&planned(existing, wanted, policy, false)), (after.to_owned(), 1));
}

#[rstest]
#[case::existing_set_stays("foo A 1.1.1.1 [ours]; foo TXT a [ours]", "foo A 2.2.2.2", "TXT", "A 2.2.2.2, TXT \"a\"")]
#[case::one_address_family("foo AAAA ::1 [ours]", "foo A 2.2.2.2", "AAAA", "A 2.2.2.2, AAAA ::1")]
#[case::cname_is_replaced("foo CNAME a.test. [ours]", "foo A 2.2.2.2", "CAA", "A 2.2.2.2")]
#[case::addresses_stay_for_a_cname("foo A 1.1.1.1 [ours]", "foo TXT a", "CNAME", "A 1.1.1.1, TXT \"a\"")]
fn an_omitted_type_stays_as_it_is(
    #[case] existing: &str,
    #[case] wanted: &str,
    #[case] omitted: RecordType,
    #[case] after: &str,
) {
    let (zone, owner) = (OwnerName::parse("example.com").expect("a name"), name("foo"));
    let omissions = [(owner.clone(), vec![Omission::new(vec![omitted], "unsupported".to_owned())])].into();
    let options = PlanOptions::default();
    let plan =
        plan_with_omissions("memory", &zone, &current(existing), &desired(wanted), &omissions, [&owner], options);
    assert_eq!(outcome(&plan), (after.to_owned(), 1));
}

#[rstest]
#[case::first_addresses("foo TXT old [ours]", "A 2.2.2.2, TXT \"new\"", 0)]
#[case::existing_addresses("foo A 1.1.1.1 [ours]; foo TXT old [ours]", "A 1.1.1.1, TXT \"new\"", 1)]
fn incomplete_addresses_delay_no_other_type(#[case] existing: &str, #[case] after: &str, #[case] skipped: usize) {
    let group = Group::new(name("foo"), [set("foo A 2.2.2.2").1, set("foo TXT new").1]);
    let desired =
        [(name("foo"), Desired::Unsettled { group, reason: String::new(), why: "timeout".to_owned() })].into();
    let zone = OwnerName::parse("example.com").expect("a name");
    let plan = plan("memory", &zone, &current(existing), &desired, PlanOptions::default());
    assert_eq!(outcome(&plan), (after.to_owned(), skipped));
}

#[test]
fn records_that_adoption_would_only_delete_are_named() {
    let why = |existing| planned(existing, "www CNAME web.test.", Policy::Sync, false).skipped.remove(0).why;
    assert!(why("www TXT text").to_string().contains("another writer has TXT records here"));
    assert_eq!(why("www A 192.0.2.1"), SkipReason::NotOurs(Ownership::Unowned));
}

#[test]
fn text_from_users_cannot_become_markup_or_control_a_terminal() {
    let text = "\u{1b}[2J<img>`|\r\n#[a](b)";
    let mut plan =
        planned("theirs A 1.1.1.1 [other]", &format!("new A/{text} 1.1.1.1; theirs A 2.2.2.2"), Policy::Sync, false);
    let after = plan.changes[0].after().expect("a creation").clone();
    plan.changes[0] = Change::Create { after, reason: text.to_owned() };
    plan.skipped[0].why = SkipReason::NotOurs(Ownership::Foreign(text.to_owned()));
    let plans =
        [plan.clone().with_held(Vec::new(), vec![(HeldWhy::FormerOwner { owner: text.to_owned() }, plan.changes)])];
    let markdown = to_markdown(&plans);
    assert_eq!(markdown.matches(r"\\u{1b}\[2J&lt;img&gt;\`\|\\r\\n#\[a\](b)").count(), 4, "{markdown}");
    for output in [markdown, to_text(&plans)] {
        assert!(!output.contains(['\u{1b}', '\r']) && !output.contains("\n#["), "{output}");
    }
}

#[test]
fn only_conflicting_records_are_adopted() {
    let plan = planned("foo A 1.1.1.1; foo TXT hello", "foo A 5.5.5.5", Policy::Sync, true);
    let before = plan.changes[0].before().expect("existing records");
    assert_eq!((before.group.sets().len(), before.beside.len()), (1, 1));
}

#[test]
fn the_checksum_depends_only_on_the_changes() {
    let one = planned("foo A 1.1.1.1 [ours]", "foo A 1.1.1.2", Policy::Sync, false);
    let same = planned("foo A 1.1.1.1 [ours]; bar A 9.9.9.9 [other]", "foo A 1.1.1.2", Policy::UpsertOnly, false);
    let other = planned("foo A 1.1.1.1 [ours]", "foo A 1.1.1.3", Policy::Sync, false);
    assert_eq!(one.checksum, same.checksum);
    assert_ne!(one.checksum, other.checksum);
}

#[test]
fn a_plan_prints_as_text_as_markdown_and_as_json() {
    let existing = "foo CNAME v1.test. [ours]; gone A 1.1.1.1 [ours]; theirs A 9.9.9.9 [other]";
    let plans = [planned(existing, "foo A@60 5.5.5.5 5.5.5.6; new A 1.1.1.1; theirs A 1.1.1.1", Policy::Sync, false)];
    insta::assert_snapshot!("plan_text", to_text(&plans));
    insta::assert_snapshot!("plan_markdown", to_markdown(&plans));
    insta::assert_snapshot!(
        "plan_json",
        serde_json::to_string_pretty(&PlanReport { plans: &plans, failed: &[], findings: &[] }).expect("JSON")
    );
}

#[rstest]
#[case::with_the_ttl(
    "www A@1 proxied=true tag=a 1.1.1.1 [ours]",
    "www A proxied=false tag=a 1.1.1.1",
    &["1 A 1.1.1.1 (proxied=true)", "300 A 1.1.1.1 (proxied=false)"]
)]
#[case::with_the_address(
    "www A proxied=true 1.1.1.1 [ours]",
    "www A 2.2.2.2",
    &["300 A 1.1.1.1 (proxied=true)", "300 A 2.2.2.2"]
)]
#[case::with_the_type(
    "www CNAME proxied=true lb.test. [ours]",
    "www A proxied=false 1.1.1.1",
    &["300 CNAME lb.test. (proxied=true)", "300 A 1.1.1.1 (proxied=false)"]
)]
#[case::of_an_alias(
    "www A/eu aws/weight=1 aws/evaluate-target-health=true 1.1.1.1 [ours]",
    "www A/eu aws/weight=1 1.1.1.1",
    &["300 A [eu] 1.1.1.1 (aws/evaluate-target-health=true, aws/weight=1)", "300 A [eu] 1.1.1.1 (aws/weight=1)"]
)]
#[case::of_new_sets(
    "",
    "www A proxied=true 1.1.1.1; www TXT proxied=false a",
    &["300 A 1.1.1.1 (proxied=true)", "300 TXT \"a\""]
)]
fn plans_and_holds_show_each_changed_property(#[case] existing: &str, #[case] wanted: &str, #[case] sets: &[&str]) {
    let plan = planned(existing, wanted, Policy::Sync, false);
    let hold = (HeldWhy::FormerOwner { owner: "old".to_owned() }, plan.changes.clone());
    for plans in [[plan.clone()], [plan.with_held(Vec::new(), vec![hold])]] {
        let text = to_text(&plans);
        let markdown = to_markdown(&plans);
        for set in sets {
            assert!(text.contains(&format!(" {set}\n")), "{text}");
            assert!(markdown.contains(&format!("`{set}`")), "{markdown}");
        }
    }
}

#[test]
fn the_reason_names_the_ttl_and_each_changed_property() {
    let existing = "www A@1 proxied=true note=a tag=b 1.1.1.1 [ours]";
    let plan = planned(existing, "www A proxied=false tag=b 1.1.1.1", Policy::Sync, false);
    assert_eq!(plan.changes[0].reason(), "wanted; TTL of A 1 → 300, note of A a → unset, proxied of A true → false");
}

#[rstest]
#[case::same_address("www A 1.1.1.1", "")]
#[case::other_address("www A 2.2.2.2", "replace www")]
#[case::other_property("www A proxied=true 1.1.1.1", "replace www")]
fn an_unset_ttl_matches_any(#[case] wanted: &str, #[case] expected: &str) {
    let group = Group::new(name("www"), [RecordSet { ttl: None, ..set(wanted).1 }]);
    let desired = [(name("www"), Desired::Group { group, reason: String::new() })].into();
    let zone = OwnerName::parse("example.com").expect("a name");
    let plan = plan("memory", &zone, &current("www A@1 1.1.1.1 [ours]"), &desired, PlanOptions::default());
    assert_eq!(steps(&plan), expected);
}
