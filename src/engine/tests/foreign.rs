//! How DNSEndpoints that mcdns did not write are served and published. The cases follow those of the CRD source of
//! external-dns, where it has any.

use builders::{created, dns_endpoint, in_family};
use mcdns_dns::OwnerName;
use mcdns_model::{EndpointFamily, Observation, ServiceRecordFact};
use rstest::rstest;

use crate::federation::Federation;

fn object(name: &str, lines: &[&str]) -> Observation {
    dns_endpoint("test", name, lines)
}

fn in_external_dns(observation: Observation) -> Observation {
    in_family(EndpointFamily::ExternalDns, observation)
}

#[rstest]
#[case::address(&["a.example.com A 60 1.2.3.4"], &["a.example.com 60 A 1.2.3.4"], 0)]
#[case::address_with_a_dot(&["a.example.com A 60 1.2.3.4."], &[], 1)]
#[case::name_with_a_dot(&["A.Example.com. A 60 1.2.3.4"], &["a.example.com 60 A 1.2.3.4"], 0)]
#[case::unset_ttl(&["a.example.com A 0 1.2.3.4"], &["a.example.com 60 A 1.2.3.4"], 0)]
#[case::negative_ttl_is_unset(&["a.example.com A -5 1.2.3.4"], &["a.example.com 60 A 1.2.3.4"], 0)]
#[case::ttl_too_large(&["a.example.com A 2147483648 1.2.3.4"], &[], 1)]
#[case::several_targets(&["a.example.com A 60 1.2.3.5 / 1.2.3.4 / 1.2.3.4"], &["a.example.com 60 A 1.2.3.4 1.2.3.5"], 0)]
#[case::other_family(&["a.example.com AAAA 60 1.2.3.4"], &[], 1)]
#[case::one_bad_target(&["a.example.com A 60 1.2.3.4 / 1.2.3.400 / ::1"], &["a.example.com 60 A 1.2.3.4"], 2)]
#[case::no_targets(&["a.example.com A 60"], &[], 1)]
#[case::host_in_an_address(&["a.example.com A 60 lb.example.net"], &[], 1)]
#[case::cname_with_a_dot(&["c.example.com CNAME 60 Host.Example.net."], &["c.example.com 60 CNAME host.example.net."], 0)]
#[case::cname_without_one(&["c.example.com CNAME 60 host.example.net"], &["c.example.com 60 CNAME host.example.net."], 0)]
#[case::cname_with_two_targets(&["c.example.com CNAME 60 a.example.net / b.example.net"], &[], 1)]
#[case::cname_twice(
    &["c.example.com CNAME 60 a.example.net", "c.example.com CNAME 60 b.example.net"],
    &["c.example.com 60 CNAME a.example.net."], 1
)]
#[case::cname_beside_an_address(
    &["c.example.com CNAME 60 a.example.net", "c.example.com A 60 1.2.3.4"], &["c.example.com 60 A 1.2.3.4"], 1
)]
#[case::set_identifiers_answer_together(
    &["a.example.com A 60 1.2.3.4", "a.example.com A 60 1.2.3.5"], &["a.example.com 60 A 1.2.3.4 1.2.3.5"], 0
)]
#[case::mx(&["m.example.com MX 60 10 mail.example.net"], &["m.example.com 60 MX 10 mail.example.net."], 0)]
#[case::mx_with_a_dot(&["m.example.com MX 60 10 mail.example.net."], &["m.example.com 60 MX 10 mail.example.net."], 0)]
#[case::mx_without_preference(&["m.example.com MX 60 mail.example.net"], &[], 1)]
#[case::mx_with_a_large_one(&["m.example.com MX 60 65536 mail.example.net"], &[], 1)]
#[case::srv(&["_s._tcp.example.com SRV 60 0 0 0 ."], &["_s._tcp.example.com 60 SRV 0 0 0 ."], 0)]
#[case::srv_too_short(&["_s._tcp.example.com SRV 60 0 0 h.example.net."], &[], 1)]
#[case::text_with_a_dot(&["t.example.com TXT 60 foo.example.org."], &["t.example.com 60 TXT \"foo.example.org.\""], 0)]
#[case::naptr(
    &["n.example.com NAPTR 60 10 20 S SIP+D2U \"\" _sip._udp.example.net."],
    &["n.example.com 60 NAPTR 10 20 \"S\" \"SIP+D2U\" \"\" _sip._udp.example.net."], 0
)]
#[case::wildcard(&["*.example.com A 60 1.2.3.4"], &["*.example.com 60 A 1.2.3.4"], 0)]
#[case::delegation(&["n.example.com NS 60 ns1.example.net"], &[], 1)]
#[case::name_servers_of_the_zone(&["example.com NS 60 ns1.example.net"], &[], 1)]
#[case::redirection(&["d.example.com DNAME 60 example.net"], &[], 1)]
#[case::unknown_type(&["a.example.com NOPE 60 1.2.3.4"], &[], 1)]
#[case::no_name(&[" A 60 1.2.3.4"], &[], 1)]
#[case::good_beside_bad(
    &["bad.example.com A 60 x", "a.example.com A 60 1.2.3.4"], &["a.example.com 60 A 1.2.3.4"], 1
)]
fn endpoints_of_others_are_read_one_by_one(
    #[case] lines: &[&str],
    #[case] expected: &[&str],
    #[case] findings: usize,
    #[values(false, true)] of_external_dns: bool,
) {
    let mut federation = Federation::of("");
    let object = object("theirs", lines);
    federation.load(vec![if of_external_dns { in_external_dns(object) } else { object }]);
    assert_eq!(federation.served(), expected);
    assert_eq!(federation.findings(), vec!["foreign-rrset"; findings]);
}

#[test]
fn objects_of_two_groups_with_one_name_are_two_objects() {
    let mut federation = Federation::of("");
    let theirs = in_external_dns(object("web", &["b.example.com A 60 1.2.3.5"]));
    federation.load(vec![object("web", &["a.example.com A 60 1.2.3.4"]), theirs.clone()]);
    assert_eq!(federation.served(), ["a.example.com 60 A 1.2.3.4", "b.example.com 60 A 1.2.3.5"]);
    federation.load(vec![Observation { object: None, ..object("web", &[]) }]);
    assert_eq!(federation.served(), ["b.example.com 60 A 1.2.3.5"], "one goes alone");
    assert_eq!(theirs.key.to_string(), "DNSEndpoint.externaldns.k8s.io test/web");
}

#[test]
fn across_api_groups_the_older_object_wins_and_the_other_gets_a_finding() {
    let mut federation = Federation::of("");
    let younger = created(object("web", &["a.example.com A 30 1.2.3.4"]), 200);
    let older = created(in_external_dns(object("web", &["a.example.com A 60 1.2.3.5"])), 100);
    federation.load(vec![younger, older]);
    assert_eq!(federation.served(), ["a.example.com 60 A 1.2.3.5"]);
    let reported: Vec<String> = federation.engine.inspect().diagnose().into_iter().map(|one| one.message).collect();
    let why = "records of one type must have the same TTL (RFC 2181 section 5.2)";
    assert_eq!(reported, [format!("a.example.com A is overridden by DNSEndpoint.externaldns.k8s.io test/web: {why}")]);
}

/// Each case has the entries of both objects, the served RRsets, and the overridden types of the younger object.
#[rstest]
#[case::other_types(
    &["shop.example.com A 60 1.2.3.4"], &["shop.example.com MX 60 10 mail.example.net"],
    &["shop.example.com 60 A 1.2.3.4", "shop.example.com 60 MX 10 mail.example.net."], &[]
)]
#[case::targets_of_one_type(
    &["shop.example.com A 60 1.2.3.5"], &["shop.example.com A 60 1.2.3.4 / 1.2.3.5"],
    &["shop.example.com 60 A 1.2.3.4 1.2.3.5"], &[]
)]
#[case::other_ttl(
    &["shop.example.com A 60 1.2.3.4"], &["shop.example.com A 61 1.2.3.5", "shop.example.com AAAA 61 2001:db8::1"],
    &["shop.example.com 60 A 1.2.3.4", "shop.example.com 61 AAAA 2001:db8::1"], &["A"]
)]
#[case::an_unset_ttl_is_the_default(
    &["shop.example.com A 0 1.2.3.4"], &["shop.example.com A 60 1.2.3.5"],
    &["shop.example.com 60 A 1.2.3.4 1.2.3.5"], &[]
)]
#[case::cname_first(
    &["shop.example.com CNAME 60 a.example.net"], &["shop.example.com A 60 1.2.3.4", "shop.example.com TXT 60 t"],
    &["shop.example.com 60 CNAME a.example.net."], &["A", "TXT"]
)]
#[case::cname_second(
    &["shop.example.com TXT 60 t"], &["shop.example.com CNAME 60 a.example.net"],
    &["shop.example.com 60 TXT \"t\""], &["CNAME"]
)]
#[case::the_same_cname(
    &["shop.example.com CNAME 60 a.example.net"], &["shop.example.com CNAME 60 A.example.net."],
    &["shop.example.com 60 CNAME a.example.net."], &[]
)]
#[case::another_cname(
    &["shop.example.com CNAME 60 b.example.net"], &["shop.example.com CNAME 60 a.example.net"],
    &["shop.example.com 60 CNAME b.example.net."], &["CNAME"]
)]
fn objects_are_united_by_name_and_type_as_external_dns_does(
    #[case] older: &[&str],
    #[case] younger: &[&str],
    #[case] expected: &[&str],
    #[case] overridden: &[&str],
    #[values(false, true)] younger_first: bool,
) {
    let mut federation = Federation::of("");
    // In the order of names the younger one is the first.
    let older = created(object("web", older), 100);
    let younger = created(object("mail", younger), 200);
    let mut both = vec![older.clone(), younger.clone()];
    if younger_first {
        both.reverse();
    }
    for one in both {
        federation.load(vec![one]);
    }
    assert_eq!(federation.served(), expected);
    let findings = federation.engine.inspect().diagnose();
    let reported: Vec<String> = findings.iter().map(|finding| finding.message.clone()).collect();
    let reported: Vec<&str> = reported.iter().filter_map(|message| message.split(' ').nth(1)).collect();
    assert_eq!(reported, overridden);
    assert!(findings.iter().all(|finding| finding.object.as_deref() == Some("DNSEndpoint test/mail")), "{findings:?}");
    // After the older object is deleted, the result is as if it had never existed.
    federation.load(vec![Observation { object: None, ..older }]);
    let mut alone = Federation::of("");
    alone.load(vec![younger]);
    assert_eq!(federation.served(), alone.served());
    assert!(federation.engine.inspect().diagnose().is_empty());
}

#[test]
fn a_name_of_several_objects_is_explained_and_published_by_all_of_them() {
    let mut federation = Federation::of("");
    let web = created(object("web", &["shop.example.com A 60 1.2.3.4"]), 100);
    let mail = created(object("mail", &["shop.example.com MX 60 10 mail.example.net"]), 200);
    let late = created(object("late", &["shop.example.com A 61 1.2.3.9"]), 300);
    federation.load(vec![web, mail, late]);
    let name = OwnerName::parse("shop.example.com").expect("a name");
    let verdict = federation.engine.inspect().explain(&name).verdict;
    assert_eq!(
        verdict,
        "shop.example.com comes from DNSEndpoint test/mail, DNSEndpoint test/web, which belong to no record"
    );
    let wanted = federation.engine.default_view().wanted_names(&OwnerName::parse("example.com").expect("a name"));
    let shop = wanted.iter().find(|one| one.owner == name).expect("it is wanted");
    let types: Vec<String> = shop.rrsets.iter().map(|rrset| rrset.record_type.to_string()).collect();
    assert_eq!(types, ["A", "MX"]);
    assert_eq!(shop.reason, "DNSEndpoint test/mail, DNSEndpoint test/web");
}

#[test]
fn our_own_output_is_never_input_in_any_group() {
    let stale = in_external_dns(object("service-nginx", &["stale.example.com A 60 10.9.9.9"]));
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    federation.load(vec![stale]);
    assert!(federation.served().iter().any(|line| line.starts_with("stale.")), "it is foreign without a record");
    let federation = federation.service_record(ServiceRecordFact::default());
    assert!(!federation.served().iter().any(|line| line.starts_with("stale.")), "{:?}", federation.served());
}

#[test]
fn dns_endpoints_are_handed_to_publishers() {
    let mut federation = Federation::of("");
    let theirs = in_external_dns(object("web", &["a.example.com A 60 1.2.3.4", "a.example.com AAAA 60 2001:db8::1"]));
    federation.load(vec![object("mail", &["m.example.com MX 60 10 mail.example.net"]), theirs]);
    let apex = OwnerName::parse("example.com").expect("a name");
    let wanted = federation.engine.default_view().wanted_names(&apex);
    let wanted = wanted.iter().filter(|one| one.reason.contains("DNSEndpoint"));
    let reported: Vec<String> = wanted
        .map(|one| {
            let types: Vec<String> = one.rrsets.iter().map(|rrset| rrset.record_type.to_string()).collect();
            format!("{} {}: {}", one.owner, types.join(" "), one.reason)
        })
        .collect();
    assert_eq!(
        reported,
        ["a.example.com A AAAA: DNSEndpoint.externaldns.k8s.io test/web", "m.example.com MX: DNSEndpoint test/mail"]
    );
}
