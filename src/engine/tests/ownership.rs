//! Names are shared by type: A and AAAA go together, and only a CNAME excludes other types.

use builders::{base_objects, dns_endpoint, gone, ingress, ingress_record, service_alone, service_record};
use mcdns_model::{RecordKind, ServiceRecordFact};
use rstest::rstest;

use crate::federation::{Federation, PREFIX, with_static};

const MX: &str = "MX 10 mail.example.net.";

#[rstest]
#[case::other_types(&["MX 60 10 mail.example.net", "TXT 60 spf"], &["A 10.0.0.1", MX, "TXT \"spf\""], 0)]
#[case::same_type(&["A 60 10.9.9.9", "MX 60 10 mail.example.net"], &["A 10.0.0.1", MX], 1)]
#[case::other_family(&["AAAA 60 2001:db8::9"], &["A 10.0.0.1"], 1)]
#[case::cname(&["CNAME 60 other.example.net"], &["A 10.0.0.1"], 1)]
fn a_dns_endpoint_shares_a_name_with_an_ingress_host(
    #[case] entries: &[&str],
    #[case] expected: &[&str],
    #[case] taken: usize,
    #[values("example.com", "www.example.com")] host: &str,
) {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1");
    let lines: Vec<String> = entries.iter().map(|entry| format!("{host} {entry}")).collect();
    federation.load(vec![dns_endpoint("mail", "mail", &lines)]);
    federation.load(vec![ingress_record("nginx", &[host])]);
    assert_eq!(federation.rrsets_at(host), expected);
    assert_eq!(federation.findings(), vec!["name-taken"; taken]);
    let wanted =
        federation.engine.default_view().wanted_name(&"example.com".parse().unwrap(), &host.parse().unwrap()).unwrap();
    assert_eq!(wanted.reason.contains("DNSEndpoint mail/mail"), expected.len() > 1, "{}", wanted.reason);
}

#[test]
fn mail_records_stay_while_a_host_has_no_targets() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1").ingress_record(&["www.example.com"], 0);
    let lines = ["www.example.com MX 60 10 mail.example.net", "www.example.com A 60 10.9.9.9"];
    federation.load(vec![dns_endpoint("mail", "mail", &lines), ingress("c1", &[])]);
    assert_eq!(federation.rrsets_at("www.example.com"), [MX]);
}

#[rstest]
#[case::other_type(MX, &["A 10.0.0.1", MX, "TXT \"spf\""], 0)]
#[case::other_family("AAAA 2001:db8::9", &["TXT \"spf\"", "AAAA 2001:db8::9"], 1)]
#[case::same_type_as_the_endpoint("TXT static", &["A 10.0.0.1", "TXT \"static\""], 1)]
#[case::cname("CNAME other.example.net.", &["CNAME other.example.net."], 2)]
#[case::delegation("NS ns.example.net.", &[], 2)]
fn static_records_take_only_their_types(#[case] record: &str, #[case] expected: &[&str], #[case] taken: usize) {
    let mut federation = Federation::with(with_static("example.com", &[&format!("www.example.com {record}")]));
    federation.load(base_objects("c1 us/us1: 10.0.0.1"));
    federation.load(vec![
        ingress_record("nginx", &["www.example.com"]),
        dns_endpoint("mail", "mail", &["www.example.com TXT 60 spf"]),
    ]);
    assert_eq!(federation.rrsets_at("www.example.com"), expected);
    assert_eq!(federation.findings(), vec!["name-taken"; taken]);
}

#[test]
fn a_static_mx_at_the_apex_leaves_its_addresses_to_a_host() {
    let mut federation = Federation::with(with_static("example.com", &[&format!("example.com {MX}")]));
    federation.load(base_objects("c1 us/us1: 10.0.0.1"));
    let federation = federation.ingress_record(&["example.com"], 0);
    assert_eq!(federation.rrsets_at("example.com"), ["A 10.0.0.1", MX]);
    assert_eq!(federation.endpoints(RecordKind::Ingress), ["example.com 60 A 10.0.0.1"]);
    assert_eq!(federation.report(), "");
}

#[test]
fn a_level_shares_its_name_only_while_it_is_not_a_cname() {
    let level = format!("{PREFIX}.eu.example.com");
    let record = service_record("test", "nginx", ServiceRecordFact::default());
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1; c2 eu/eu1: 10.0.0.2");
    federation.load(vec![dns_endpoint("test", "note", &[format!("{level} TXT 60 note")]), service_alone("c2", &[])]);
    federation.load(vec![record.clone()]);
    assert_eq!(federation.rrsets_at(&level), [format!("CNAME {PREFIX}.example.com.")]);
    assert_eq!(federation.findings(), ["name-taken"]);
    federation.load(vec![service_alone("c2", &["10.0.0.2"])]);
    assert_eq!(federation.rrsets_at(&level), ["A 10.0.0.2", "TXT \"note\""]);
    federation.load(vec![service_alone("c2", &[])]);
    federation.load(vec![gone(record.key)]);
    assert_eq!(federation.rrsets_at(&level), ["TXT \"note\""]);
}

#[test]
fn a_cname_that_loses_takes_no_other_entry_with_it() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1").ingress_record(&["www.example.com"], 0);
    federation.load(vec![
        dns_endpoint("a", "first", &["www.example.com CNAME 60 other.example.net"]),
        dns_endpoint("b", "second", &["www.example.com MX 60 10 mail.example.net"]),
    ]);
    assert_eq!(federation.rrsets_at("www.example.com"), ["A 10.0.0.1", MX]);
}

fn addresses(range: std::ops::Range<u32>) -> Vec<String> {
    range.map(|number| std::net::Ipv4Addr::from(0x0a00_0000 + number).to_string()).collect()
}

#[test]
fn addresses_that_fit_no_message_are_shortened_and_reported() {
    let mut federation = Federation::of("c1 us/us1: 10.0.0.1").ingress_record(&["www.example.com"], 0);
    let many = addresses(0..5000);
    let targets: Vec<&str> = many.iter().map(String::as_str).chain(["2001:db8::1"]).collect();
    federation.load(vec![ingress("c1", &targets)]);
    let rrsets = federation.rrsets_at("www.example.com");
    assert_eq!((rrsets[0].split(' ').skip(1).count(), &*rrsets[1]), (4000, "AAAA 2001:db8::1"));
    assert!(federation.report().contains("www.example.com A has only 4000 of its 5000"), "{}", federation.report());
    assert!(federation.conditions(RecordKind::Ingress).contains(" Degraded:NameLeftOut"));

    federation.load(vec![ingress("c1", &targets[1000..])]);
    assert_eq!(federation.rrsets_at("www.example.com")[0].split(' ').skip(1).count(), 4000);
    assert_eq!(federation.report(), "");
}

#[test]
fn an_oversized_rrset_of_dns_endpoints_is_never_served_in_part() {
    let object =
        |name, range| dns_endpoint("test", name, &[format!("big.example.com A 60 {}", addresses(range).join(" / "))]);
    let mut federation = Federation::of("");
    federation.load(vec![object("a", 0..4000), object("b", 4000..9000)]);
    assert_eq!(
        federation.rrsets_at("big.example.com")[0].split(' ').count(),
        4001,
        "an oversized entry costs only itself"
    );
    assert_eq!(federation.findings(), ["foreign-rrset"]);
    federation.load(vec![object("b", 4000..5000)]);
    assert_eq!(federation.served(), [""; 0]);
    assert_eq!(federation.findings(), ["foreign-rrset"; 2]);
}
