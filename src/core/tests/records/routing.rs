//! Set identifiers and provider properties: what the server answers, and what publishers get.

use mcdns_core::{dns::OwnerName, model::Routing};
use rstest::rstest;

use crate::records::federation::{Federation, dns_endpoint, entry, ingress_record};

const APP: &str = "app.example.com";

fn name(text: &str) -> OwnerName {
    text.parse().expect("a name")
}

#[rstest]
#[case::weight_zero(&["A 60 10.0.0.1 | old aws/weight=0", "A 60 10.0.0.2 | new aws/weight=100"], &["A 10.0.0.2"], "info[foreign-rrset]")]
#[case::all_weights_zero(&["A 60 10.0.0.1 | a aws/weight=0", "A 60 10.0.0.2 | b aws/weight=0"], &["A 10.0.0.1 10.0.0.2"], "")]
#[case::equal_weights(&["A 60 10.0.0.1 | a aws/weight=5", "A 60 10.0.0.2 | b aws/weight=5"], &["A 10.0.0.1 10.0.0.2"], "")]
#[case::unequal_weights(&["A 60 10.0.0.1 | a aws/weight=9", "A 60 10.0.0.2 | b aws/weight=1"], &["A 10.0.0.1 10.0.0.2"], "ignores aws/weight")]
#[case::invalid_weight(&["A 60 10.0.0.1 | a aws/weight=half"], &["A 10.0.0.1"], "ignores aws/weight")]
#[case::both_families(&["AAAA 60 2001:db8::1 | old aws/weight=0", "A 60 10.0.0.2 | new aws/weight=1"], &["A 10.0.0.2"], "aws/weight is 0")]
#[case::secondary(&["A 60 10.0.0.1 | a aws/failover=SECONDARY", "A 60 10.0.0.2 | b aws/failover=PRIMARY"], &["A 10.0.0.2"], "is SECONDARY")]
#[case::secondary_alone(&["A 60 10.0.0.1 | a aws/failover=SECONDARY"], &["A 10.0.0.1"], "")]
#[case::cname_zero(&["CNAME 60 a.test | old aws/weight=0", "CNAME 60 b.test | new aws/weight=100"], &["CNAME b.test."], "aws/weight is 0")]
#[case::cname_heaviest(&["CNAME 60 a.test | a aws/weight=1", "CNAME 60 b.test | b aws/weight=9"], &["CNAME b.test."], "answers with one CNAME")]
#[case::other_property(&["A 60 10.0.0.1 | eu aws/region=eu-west-1"], &["A 10.0.0.1"], "ignores aws/region")]
#[case::alias(&["A 60 lb.test | alias=true", "AAAA 60 lb.test | alias=true"], &["CNAME lb.test."], "")]
fn the_server_answers_what_it_can_and_publishers_get_everything(
    #[case] entries: &[&str],
    #[case] expected: &[&str],
    #[case] reported: &str,
    #[values(false, true)] in_one_object: bool,
) {
    let lines: Vec<String> = entries.iter().map(|entry| format!("{APP} {entry}")).collect();
    let objects = lines.chunks(if in_one_object { lines.len() } else { 1 }).enumerate();
    let mut federation = Federation::of("");
    federation.observe(objects.map(|(index, lines)| dns_endpoint("test", &index.to_string(), lines)).collect());
    assert_eq!(federation.at(APP), expected);
    let report = federation.report();
    assert!(report.contains(reported) && report.is_empty() == reported.is_empty(), "{report}");
    let published: Vec<Routing> =
        federation.engine.routed_sets(&name(APP)).into_iter().map(|set| set.routing).collect();
    assert_eq!(published, lines.iter().map(|line| entry(line).1).collect::<Vec<_>>());
}

#[test]
fn a_cname_at_the_apex_is_an_alias_for_publishers_until_a_record_needs_the_addresses() {
    let apex = name("example.com");
    let mut federation = Federation::of("");
    let lines = ["example.com CNAME 60 lb.test", "example.com MX 60 10 mail.example.net"];
    federation.observe(vec![dns_endpoint("test", "apex", &lines)]);
    assert_eq!(federation.at("example.com"), ["MX 10 mail.example.net."]);
    assert!(federation.report().contains("does not serve example.com CNAME"), "{}", federation.report());
    assert_eq!(federation.engine.routed_sets(&apex).len(), 1);
    let update = federation.observe(vec![ingress_record("nginx", &["example.com"])]);
    assert_eq!(federation.engine.routed_sets(&apex), []);
    assert!(federation.engine.changed_names(&update)[&apex].names.contains_key(&apex));
}

#[test]
fn publishers_learn_of_a_change_of_properties_alone() {
    let mut federation = Federation::of("");
    for routing in ["", " | a aws/weight=1", " | a aws/weight=2", ""] {
        let update = federation.observe(vec![dns_endpoint("test", "app", &[format!("{APP} A 60 10.0.0.1{routing}")])]);
        assert!(federation.engine.changed_names(&update)[&name("example.com")].names.contains_key(&name(APP)));
    }
}

#[test]
fn one_set_identifier_cannot_have_two_weights() {
    let mut federation = Federation::of("");
    let object = |name, rest| dns_endpoint("test", name, &[format!("{APP} A 60 {rest}")]);
    federation.observe(vec![object("a", "10.0.0.1 | blue aws/weight=1"), object("b", "10.0.0.2 | blue aws/weight=2")]);
    assert_eq!(federation.at(APP), ["A 10.0.0.1"]);
    assert_eq!(federation.findings(), ["name-taken"]);
}
