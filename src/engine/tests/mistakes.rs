//! Names and targets that are almost certainly mistakes get a finding with the likely correction.

use builders::{base_objects, dns_endpoint, domain};
use mcdns_model::{RecordKind, ServiceRecordFact};
use rstest::rstest;

use crate::federation::{Federation, with_static};

#[rstest]
#[case("a.example.com CNAME 60 192.0.2.1", false, "use recordType A")]
#[case("a.example.com CNAME 60 192.0.2.1.", false, "with recordType A?")]
#[case("a.example.com CNAME 60 2001:db8::1", false, "use recordType AAAA")]
#[case("a.example.com MX 60 10 192.0.2.1", false, "use a host name")]
#[case("a.example.com A 60 2001:db8::1", false, "use recordType AAAA")]
#[case("a.example.com A 60 lb.example.net", false, "use recordType CNAME")]
#[case("a.example.com A 60 192.0.2.1:443", false, "did you mean `192.0.2.1`")]
#[case("a.example.com A 60 192.0.2.1/32", false, "did you mean `192.0.2.1`")]
#[case("a.example.com A 60 192.0.2.1,192.0.2.2", false, "list item of its own")]
#[case("a.example.com  60 192.0.2.1", false, "use recordType A")]
#[case("a.example.com CNAME 60 https://lb.example.net/", true, "did you mean `lb.example.net`?")]
#[case("a.example.com CNAME 60 lb.example.net:443", true, "did you mean `lb.example.net`?")]
#[case("a.example.com CNAME 60 www", true, "not a full host name")]
#[case("a.example.com CNAME 60 a.example.com", true, "CNAME to itself")]
#[case("https://a.example.com A 60 192.0.2.1", true, "did you mean `a.example.com`?")]
#[case("a.example.com CNAME 60 b.example.com.example.com", true, "did you mean b.example.com?")]
#[case("a.example.com TXT 60 \u{201c}v=spf1 -all\u{201d}", true, "typographic quotes")]
#[case("a.*.example.com A 60 192.0.2.1", true, "matches only itself")]
#[case("a.example.com.example.com A 60 192.0.2.1", true, "did you mean a.example.com?")]
#[case("a.exmaple.com A 60 192.0.2.1", false, "did you mean a.example.com?")]
#[case("www A 60 192.0.2.1", false, "did you mean www.example.com?")]
#[case("@ A 60 192.0.2.1", false, "did you mean example.com?")]
#[case("a.other.test A 60 192.0.2.1", false, "warning[outside-zones]")]
#[case("a\u{fffd}.example.com A 60 192.0.2.1", false, "not a valid internationalised name")]
fn in_a_dns_endpoint(#[case] line: &str, #[case] is_served: bool, #[case] expected: &str) {
    let mut federation = Federation::of("");
    federation.load(vec![dns_endpoint("test", "web", &[line])]);
    assert!(federation.report().contains(expected), "{}", federation.report());
    assert_eq!(federation.served().len(), usize::from(is_served));
}

#[test]
fn unusual_but_intended_names_have_no_finding() {
    let mut federation = Federation::of("");
    let lines = [
        "*.example.com A 60 192.0.2.1",
        "_dmarc.example.com CNAME 60 _dmarc.example.net",
        "1.example.com CNAME 60 1.0/25.2.0.192.in-addr.arpa",
        r"my\032printer._ipp._tcp.example.com SRV 60 0 0 631 printer.example.com",
        "none.example.com MX 60 0 .",
    ];
    federation.load(vec![dns_endpoint("test", "web", &lines)]);
    assert_eq!((federation.served().len(), &*federation.report()), (lines.len(), ""));
}

#[test]
fn unicode_names_become_punycode_in_every_kind_of_object() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    let line = "mail.B\u{fc}cher.test MX 60 10 m\u{fc}nchen.test";
    federation.load(vec![domain("books", "b\u{fc}cher.test"), dns_endpoint("test", "mail", &[line])]);
    let federation = federation.ingress_record(&["www.b\u{fc}cher.test"], 0);
    assert_eq!(federation.rrsets_at("mail.xn--bcher-kva.test"), ["MX 10 xn--mnchen-3ya.test."]);
    assert_eq!(federation.rrsets_at("www.xn--bcher-kva.test"), ["A 10.0.0.1"]);
    assert_eq!(federation.report(), "");
}

#[test]
fn entries_that_static_records_hide_are_reported() {
    let records = ["sub.example.com NS ns.example.net.", "old.example.com DNAME example.net."];
    let mut federation = Federation::with(with_static("example.com", &records));
    federation.load(base_objects(""));
    let lines = ["a.sub.example.com A 60 10.0.0.1", "a.old.example.com A 60 10.0.0.1"];
    federation.load(vec![dns_endpoint("test", "web", &lines)]);
    assert_eq!(federation.findings(), ["zone-occluded", "name-left-out"]);
}

#[rstest]
#[case::prefix("galactic", "www.example.com", "", "spec.dnsPrefix: the zone example.com appears twice")]
#[case::prefix_is_the_zone("galactic", "example.com.", "", "spec.dnsPrefix: the zone example.com appears twice")]
#[case::external_name("galactic", "", "www.example.com", "spec.externalName: the zone example.com appears twice")]
#[case::mistyped_domain("galatic", "", "", "did you mean `galactic`?")]
#[case::zone_as_domain("example.com", "", "", "did you mean `galactic`?")]
fn in_a_service_record(#[case] domain: &str, #[case] prefix: &str, #[case] external: &str, #[case] expected: &str) {
    let spec = ServiceRecordFact {
        domain_ref: domain.into(),
        dns_prefix: prefix.to_owned(),
        external_name: external.to_owned(),
        ..ServiceRecordFact::default()
    };
    let federation = Federation::of("c1 us/us1: 10.0.0.1").service_record(spec);
    assert!(federation.report().contains(expected), "{}", federation.report());
    assert_eq!(federation.findings().len(), 1);
}

#[rstest]
#[case(&["www.exmaple.com"], "Degraded:OutsideZones !Ready:OutsideZones", "did you mean www.example.com?")]
#[case(&["a.example.com", "a.other.test"], "Degraded:OutsideZones Ready:Published", "outside-zones")]
#[case(&["https://www.example.com"], "Degraded:NameLeftOut !Ready:NoTargets", "did you mean `www.example.com`?")]
fn in_an_ingress_record(#[case] hosts: &[&str], #[case] conditions: &str, #[case] expected: &str) {
    let federation = Federation::of("c1 us/us1: 10.0.0.1").ingress_record(hosts, 0);
    assert_eq!(
        federation.conditions(RecordKind::Ingress),
        format!("Accepted:Accepted !Conflict:NoConflict {conditions}")
    );
    assert!(federation.report().contains(expected), "{}", federation.report());
}
