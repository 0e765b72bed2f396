//! The zones of Domains, their name servers, and delegations between them.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use mcdns_dns::{OwnerName, RecordType, Rrset, Serial, Soa, display_rdata};
use mcdns_engine::{Engine, NameServer, Options, Setup, SoaOptions, StaticZone, ZoneOptions};
use mcdns_model::{
    DomainFact, EndpointFamily, ForeignRrset, Observation, RecordKind, Resource, ResourceKind, ServiceRecordFact,
};

use builders::{SYSTEM, base_objects, created, domain, gone, host_object, ingress_record, service_record};
use rstest::rstest;

use crate::federation::{Federation, lines};

fn name(text: &str) -> OwnerName {
    OwnerName::parse(text).expect("a name")
}

fn options() -> Options {
    Options { advertise: vec![IpAddr::from([192, 0, 2, 53])], ..Options::default() }
}

fn domain_with_server(name: &str, domain: &str, server: &str) -> Observation {
    let fact = DomainFact { domain: domain.to_owned(), name_server: Some(server.to_owned()), ..DomainFact::default() };
    host_object(ResourceKind::Domain, SYSTEM, name, Resource::Domain(fact.into()))
}

/// Every RRset of a zone, including the CNAMEs of empty levels.
fn zone(federation: &Federation, apex: &str) -> Vec<String> {
    let zone = federation.engine.default_view().snapshot().zone(&name(apex)).expect("the zone is served");
    let mut lines = Vec::new();
    for (owner, rrsets) in zone.expanded() {
        for rrset in rrsets {
            let data = rrset.data().iter().map(|data| display_rdata(rrset.record_type, data));
            lines.push(format!("{owner} {} {}", rrset.record_type, data.collect::<Vec<_>>().join(" ")));
        }
    }
    lines
}

#[test]
fn the_apex_has_a_server_whoever_names_it() {
    let mut federation = Federation::with(options());
    federation.load(vec![domain("a", "a.test")]);
    assert_eq!(zone(&federation, "a.test"), ["a.test NS ns1.a.test.", "ns1.a.test A 192.0.2.53"]);
    federation.load(vec![domain_with_server("a", "a.test", "2001:db8::53")]);
    assert_eq!(zone(&federation, "a.test"), ["a.test NS ns1.a.test.", "ns1.a.test AAAA 2001:db8::53"]);
    federation.load(vec![domain_with_server("a", "a.test", "dns.other.test.")]);
    assert_eq!(zone(&federation, "a.test"), ["a.test NS dns.other.test."]);
    // A name inside the zone gets the advertised addresses, or the zone would be lame.
    federation.load(vec![domain_with_server("a", "a.test", "dns.a.test")]);
    assert_eq!(zone(&federation, "a.test"), ["a.test NS dns.a.test.", "dns.a.test A 192.0.2.53"]);
    federation.load(vec![domain_with_server("a", "a.test", "no_host")]);
    assert_eq!(zone(&federation, "a.test")[0], "a.test NS ns1.a.test.");
    assert!(federation.findings().contains(&"name-server".to_owned()));
}

#[test]
fn a_domain_keeps_its_zone_while_what_is_written_is_not_valid() {
    let mut federation = Federation::with(options());
    federation.load(vec![domain("new", "no_host.test"), domain("a", "a.test")]);
    let before = zone(&federation, "a.test");
    assert_eq!(federation.findings(), ["domain-name"]);
    for typo in ["a_.test", "", "https://a.test"] {
        federation.load(vec![domain("a", typo)]);
        assert_eq!(zone(&federation, "a.test"), before, "{typo}");
        let findings = federation.engine.inspect().diagnose();
        assert!(findings.iter().any(|one| one.message.ends_with("the zone a.test stays")), "{findings:?}");
    }
    federation.load(vec![domain("a", "b.test")]);
    assert!(federation.engine.default_view().snapshot().zone(&name("a.test")).is_none());
    assert_eq!((zone(&federation, "b.test").len(), federation.findings()), (2, vec!["domain-name".to_owned()]));
}

#[test]
fn a_server_with_the_name_of_the_apex_has_its_address_there_until_a_host_does() {
    let mut federation = Federation::with(options());
    federation.load(base_objects("c1 us/us1: 10.20.30.1"));
    federation.load(vec![domain_with_server("galactic", "example.com", "example.com")]);
    assert_eq!(zone(&federation, "example.com"), ["example.com A 192.0.2.53", "example.com NS example.com."]);
    let federation = federation.ingress_record(&["example.com"], 0);
    assert_eq!(zone(&federation, "example.com"), ["example.com A 10.20.30.1", "example.com NS example.com."]);
    assert_eq!(federation.findings(), Vec::<String>::new());
}

#[rstest]
#[case::below_the_child_s_cut("dns.eu.example.com", "", "dns.eu.example.com A 192.0.2.53")]
#[case::the_child_s_generated_server("ns1.eu.example.com", "", "ns1.eu.example.com A 192.0.2.53")]
#[case::where_the_child_gives_another_address("ns1.eu.example.com", "192.0.2.7", "ns1.eu.example.com A 192.0.2.7")]
#[case::the_child_s_apex("eu.example.com", "", "eu.example.com A 192.0.2.53")]
fn a_server_named_below_a_child_s_cut_has_one_address_in_both_zones(
    #[case] parent: &str,
    #[case] child: &str,
    #[case] address: &str,
) {
    let mut federation = Federation::with(options());
    federation.load(vec![
        domain_with_server("parent", "example.com", parent),
        domain_with_server("child", "eu.example.com", child),
    ]);
    for apex in ["example.com", "eu.example.com"] {
        let lines = zone(&federation, apex);
        assert_eq!(lines.iter().filter(|line| *line == address).count(), 1, "{apex}: {lines:?}");
        assert!(lines.iter().any(|line| line.starts_with("eu.example.com NS")), "{apex}: {lines:?}");
    }
    assert_eq!(federation.findings(), Vec::<String>::new());
}

#[test]
fn a_server_without_an_address_is_reported_and_a_record_may_give_it_one() {
    let mut federation = Federation::with(Options::default());
    federation.load(base_objects("c1 us/us1: 10.20.30.1"));
    assert_eq!(federation.findings(), ["zone-target"], "no address is known of ns1");
    federation.load(vec![domain_with_server("galactic", "example.com", "dns.example.com")]);
    assert_eq!(federation.findings(), ["zone-target"]);
    let mut federation = federation.ingress_record(&["dns.example.com"], 0);
    assert_eq!(federation.findings(), Vec::<String>::new());
    let alias = ServiceRecordFact { dns_prefix: "dns".to_owned(), ..ServiceRecordFact::default() };
    federation.load(vec![gone(ingress_record("nginx", &[]).key)]);
    let federation = federation.service_record(alias);
    assert!(federation.message(RecordKind::Service, "Degraded").contains("must not point to a CNAME"));
}

#[test]
fn the_help_for_a_server_without_an_address_depends_on_whose_zone_it_is_in() {
    let mut federation = Federation::with(Options::default());
    federation.load(vec![domain("a", "a.test"), domain_with_server("b", "b.test", "dns.a.test")]);
    let findings = federation.engine.inspect().diagnose();
    let help = |server: &str| {
        let finding = findings.iter().find(|finding| finding.message.contains(server)).expect("a finding");
        finding.help.as_deref().expect("help").to_owned()
    };
    assert!(help("ns1.a.test of a.test").ends_with("or set serve.advertise"));
    assert_eq!(
        help("dns.a.test of b.test"),
        "give it an address in a.test, or write its IP address in the Domain's nameServer"
    );
}

#[test]
fn only_the_default_server_of_a_zone_that_a_provider_answers_for_needs_no_address() {
    let apexes = ["a.test", "x.a.test", "b.test", "x.c.test"];
    let published_zones = builders::published_zones(&apexes, builders::PLAIN_PROVIDER, true);
    let mut federation = Federation { engine: Engine::new(Setup { published_zones, ..Setup::default() }), now: None };
    let plain = [("a", "a.test"), ("xa", "x.a.test"), ("c", "c.test"), ("xc", "x.c.test")];
    federation.load(plain.map(|(name, apex)| domain(name, apex)).to_vec());
    federation.load(vec![domain_with_server("b", "b.test", "ns1.b.test")]);
    let findings = federation.engine.inspect().diagnose();
    for (apex, warns) in [("a", false), ("x.a", false), ("b", true), ("c", true), ("x.c", true)] {
        let finding = findings.iter().find(|one| one.message.contains(&format!("of {apex}.test has no address")));
        assert_eq!(finding.expect("a finding").severity == mcdns_model::check::Severity::Warning, warns, "{apex}");
    }
}

#[test]
fn the_status_of_a_record_explains_its_invalid_domain() {
    let mut federation = Federation::default();
    federation
        .load(vec![domain("galactic", "exa mple"), service_record("test", "nginx", ServiceRecordFact::default())]);
    let accepted = federation.message(RecordKind::Service, "Accepted");
    assert_eq!(accepted, "the Domain galactic is ignored, because its `domain`, `exa mple`, is not a valid zone name");
    assert_eq!(federation.findings(), ["domain-name", "domain-missing"]);
}

#[test]
fn name_servers_from_the_settings_take_precedence() {
    let server = NameServer { name: name("dns.a.test"), addresses: vec![IpAddr::from([192, 0, 2, 7])] };
    let soa = SoaOptions { negative_ttl: Some(5), ..SoaOptions::default() };
    let zones = vec![ZoneOptions { name_servers: vec![server], soa, ..ZoneOptions::new(name("a.test")) }];
    let mut federation = Federation::with(Options { zones, ..options() });
    federation.load(vec![domain_with_server("a", "a.test", "2001:db8::53")]);
    assert_eq!(zone(&federation, "a.test"), ["a.test NS dns.a.test.", "dns.a.test A 192.0.2.7"]);
    let served = federation.engine.default_view().snapshot().zone(&name("a.test")).expect("the zone is served");
    assert_eq!((served.soa().negative_ttl, served.soa().primary.to_string()), (5, "dns.a.test".to_owned()));
}

#[test]
fn a_child_domain_is_delegated_with_glue() {
    let mut federation = Federation::with(options());
    federation.load(vec![domain("parent", "example.com"), domain("child", "eu.example.com")]);
    assert_eq!(
        zone(&federation, "example.com"),
        [
            "example.com NS ns1.example.com.",
            "eu.example.com NS ns1.eu.example.com.",
            "ns1.eu.example.com A 192.0.2.53",
            "ns1.example.com A 192.0.2.53",
        ]
    );
    assert_eq!(
        zone(&federation, "eu.example.com"),
        ["eu.example.com NS ns1.eu.example.com.", "ns1.eu.example.com A 192.0.2.53"]
    );
    federation.load(vec![gone(domain("child", "eu.example.com").key)]);
    assert_eq!(zone(&federation, "example.com").len(), 2);
    assert!(federation.engine.default_view().snapshot().zone(&name("eu.example.com")).is_none());
}

#[test]
fn level_names_below_a_cut_go_to_the_child_and_dns_endpoints_stay_the_same() {
    let clusters = "c1 us/us1: 10.20.30.1; c2 eu/eu1: 10.20.30.2; c3 eu/eu2: -";
    let plain = Federation::of(clusters).service_record(ServiceRecordFact::default());
    let mut federation = Federation::of(clusters).service_record(ServiceRecordFact::default());
    federation.load(vec![domain("child", "eu.example.com")]);
    let records_in = |apex: &str| {
        let mut lines = zone(&federation, apex);
        lines.retain(|line| line.contains(".svc."));
        lines.sort();
        lines
    };
    let in_child = records_in("eu.example.com");
    assert_eq!(
        in_child,
        lines(
            "P.eu.example.com A 10.20.30.2
             P.eu1.eu.example.com A 10.20.30.2
             P.eu2.eu.example.com CNAME P.eu.example.com."
        )
    );
    let in_parent = records_in("example.com");
    assert_eq!(
        in_parent,
        lines(
            "P.example.com A 10.20.30.1 10.20.30.2
             P.us.example.com A 10.20.30.1
             P.us1.us.example.com A 10.20.30.1"
        )
    );
    assert_eq!(federation.endpoints(RecordKind::Service), plain.endpoints(RecordKind::Service));
    assert_eq!(federation.findings(), Vec::<String>::new());
}

#[test]
fn a_cname_at_a_child_s_apex_is_left_out() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1")
        .service_record(ServiceRecordFact { dns_prefix: "foo".to_owned(), ..ServiceRecordFact::default() });
    federation.load(vec![domain("child", "foo.example.com")]);
    assert_eq!(zone(&federation, "foo.example.com")[0], "foo.example.com NS ns1.foo.example.com.");
    assert_eq!(federation.findings(), ["name-left-out"]);
    assert!(federation.message(RecordKind::Service, "Degraded").contains("foo.example.com is omitted"));
}

#[test]
fn no_record_gets_the_name_of_the_zone_s_own_server() {
    let federation = Federation::of("c1 us/us1: 10.20.30.1").ingress_record(&["ns1.example.com", "www.example.com"], 0);
    assert_eq!(federation.endpoints(RecordKind::Ingress), ["www.example.com 60 A 10.20.30.1"]);
    assert_eq!(federation.findings(), ["name-left-out"]);
}

#[test]
fn the_apex_may_be_a_host() {
    let federation = Federation::of("c1 us/us1: 10.20.30.1, 2001:db8::1").ingress_record(&["example.com"], 0);
    assert_eq!(
        zone(&federation, "example.com"),
        [
            "example.com A 10.20.30.1",
            "example.com NS ns1.example.com.",
            "example.com AAAA 2001:db8::1",
            "ns1.example.com A 192.0.2.53",
        ]
    );
}

#[test]
fn two_domains_of_one_name_are_one_zone_of_the_older_one_s_server() {
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1").service_record(ServiceRecordFact::default());
    federation.load(vec![
        created(domain_with_server("galactic", "example.com", "new.test"), 200),
        created(domain_with_server("older", "example.com", "old.test"), 100),
        service_record(
            "test",
            "other",
            ServiceRecordFact { domain_ref: "older".into(), ..ServiceRecordFact::default() },
        ),
    ]);
    let lines = zone(&federation, "example.com");
    assert_eq!(lines[0], "example.com NS old.test.");
    assert!(lines.iter().any(|line| line.starts_with("nginx.test.galactic.svc.example.com A")));
    assert!(lines.iter().any(|line| line.starts_with("other.test.older.svc.us.example.com CNAME")));
    assert_eq!(federation.findings(), ["domain-shared", "no-targets"]);
}

#[test]
fn hosts_outside_all_zones_are_published_with_a_finding() {
    let federation = Federation::of("c1 us/us1: 10.20.30.1").ingress_record(&["www.elsewhere.test"], 0);
    assert_eq!(federation.endpoints(RecordKind::Ingress), ["www.elsewhere.test 60 A 10.20.30.1"]);
    assert_eq!(federation.findings(), ["outside-zones"]);
}

fn static_zone(names: &[(&str, RecordType, &[u8])]) -> ZoneOptions {
    let apex = name("example.com");
    let soa = Soa {
        primary: name("ns.example.com"),
        contact: name("admin.example.com"),
        serial: Serial(7),
        refresh: 1,
        retry: 2,
        expire: 3,
        negative_ttl: 4,
        ttl: 5,
    };
    let names: BTreeMap<OwnerName, Vec<Rrset>> = names
        .iter()
        .map(|(owner, record_type, data)| (name(owner), vec![Rrset::new(*record_type, 60, vec![(*data).into()])]))
        .collect();
    ZoneOptions { static_zone: Some(Arc::new(StaticZone { soa, names })), ..ZoneOptions::new(apex) }
}

#[test]
fn static_records_come_before_records_and_these_before_foreign_ones() {
    let zones = vec![static_zone(&[
        ("example.com", RecordType::NS, name("ns.example.com").as_wire()),
        ("ns.example.com", RecordType::A, &[192, 0, 2, 9]),
        ("www.example.com", RecordType::A, &[192, 0, 2, 1]),
    ])];
    let mut federation = Federation::with(Options { zones, ..options() });
    federation.load(base_objects("c1 us/us1: 10.20.30.1"));
    let mut federation = federation.ingress_record(&["www.example.com", "api.example.com"], 0);
    let foreign = |owner: &str, record_type: &str, target: &str| ForeignRrset {
        owner: owner.to_owned(),
        record_type: record_type.to_owned(),
        targets: vec![target.to_owned()],
        ttl: 0,
    };
    let foreign = [
        foreign("www.example.com", "A", "10.9.9.9"),
        foreign("api.example.com", "A", "10.9.9.9"),
        foreign("txt.example.com.", "TXT", "\"two words\""),
        foreign("bad.example.com", "A", "2001:db8::1"),
    ];
    federation.load(vec![host_object(
        ResourceKind::DnsEndpoint(EndpointFamily::KubeFed),
        "test",
        "extra",
        Resource::DnsEndpoint(foreign.map(Into::into).into()),
    )]);
    assert_eq!(
        zone(&federation, "example.com"),
        [
            "example.com NS ns.example.com.",
            "api.example.com A 10.20.30.1",
            "ns.example.com A 192.0.2.9",
            "txt.example.com TXT \"two words\"",
            "www.example.com A 192.0.2.1",
        ]
    );
    let mut findings = federation.findings();
    findings.sort();
    assert_eq!(findings, ["foreign-rrset", "name-taken", "name-taken", "name-taken"]);
    let about: Vec<_> = federation.engine.inspect().diagnose().into_iter().filter_map(|one| one.object).collect();
    assert_eq!(about.iter().filter(|object| **object == "DNSEndpoint test/extra").count(), 3, "two names and a set");
    assert_eq!(federation.endpoints(RecordKind::Ingress), ["api.example.com 60 A 10.20.30.1"]);
    let served = federation.engine.default_view().snapshot().zone(&name("example.com")).expect("the zone is served");
    assert_eq!((served.soa().contact.to_string(), served.soa().refresh), ("admin.example.com".to_owned(), 1));
}

#[test]
fn names_below_static_delegations_are_reported_and_below_a_dname_left_out() {
    let zones = vec![static_zone(&[
        ("example.com", RecordType::NS, name("ns.other.test").as_wire()),
        ("eu.example.com", RecordType::NS, name("ns.other.test").as_wire()),
        ("old.example.com", RecordType::DNAME, name("other.test").as_wire()),
    ])];
    let mut federation = Federation::with(Options { zones, ..options() });
    federation.load(base_objects("c1 us/us1: 10.20.30.1"));
    let federation = federation.ingress_record(&["www.eu.example.com", "www.old.example.com"], 0);
    assert_eq!(federation.endpoints(RecordKind::Ingress), ["www.eu.example.com 60 A 10.20.30.1"]);
    assert!(!zone(&federation, "example.com").iter().any(|line| line.starts_with("www.old.")));
    let mut findings = federation.findings();
    findings.sort();
    assert_eq!(findings, ["name-left-out", "zone-occluded"]);
    let verdict = |text: &str| federation.engine.inspect().explain(&name(text)).verdict;
    let referral = "eu.example.com is delegated to ns.other.test, so queries get a referral";
    assert_eq!(verdict("eu.example.com"), referral);
    assert_eq!(verdict("api.eu.example.com"), format!("api.eu.example.com has no answer of its own: {referral}"));
    assert_eq!(
        verdict("www.eu.example.com"),
        format!("www.eu.example.com is the host of IngressDNSRecord test/nginx, but a delegation hides it: {referral}")
    );
    assert_eq!(
        verdict("api.old.example.com"),
        "api.old.example.com has no answer of its own: old.example.com has a DNAME to other.test, so queries are \
         redirected there"
    );
}

#[test]
fn a_level_that_static_records_hold_is_a_conflict_like_any_other() {
    let level = "nginx.test.galactic.svc.us.example.com";
    let zones = vec![static_zone(&[
        ("example.com", RecordType::NS, name("ns.other.test").as_wire()),
        (level, RecordType::A, &[192, 0, 2, 1]),
    ])];
    let mut federation = Federation::with(Options { zones, ..options() });
    federation.load(base_objects("c1 us/us1: 10.20.30.1"));
    let federation = federation.service_record(ServiceRecordFact::default());
    assert!(zone(&federation, "example.com").contains(&format!("{level} A 192.0.2.1")));
    assert_eq!(
        federation.message(RecordKind::Service, "Conflict"),
        format!("{level} belongs to static records or the zone itself")
    );
    assert_eq!(federation.findings(), ["name-taken"]);
}

#[rstest]
#[case::a_delegation("NS", "ns.other.test")]
#[case::a_redirection("DNAME", "other.test")]
#[case::an_alias_at_the_apex("CNAME", "other.test")]
#[case::a_signature("NSEC", "b.example.com. A")]
#[case::a_question_type("ANY", "\\# 0")]
fn a_dns_endpoint_cannot_hide_or_break_other_names(#[case] record_type: &str, #[case] target: &str) {
    let owner = if record_type == "CNAME" { "example.com" } else { "svc.example.com" };
    let rrset = ForeignRrset {
        owner: owner.to_owned(),
        record_type: record_type.to_owned(),
        targets: vec![target.to_owned()],
        ttl: 0,
    };
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1").service_record(ServiceRecordFact::default());
    let before = federation.served();
    federation.load(vec![host_object(
        ResourceKind::DnsEndpoint(EndpointFamily::KubeFed),
        "test",
        "odd",
        Resource::DnsEndpoint(vec![rrset.into()]),
    )]);
    assert_eq!(federation.served(), before);
    assert_eq!(federation.findings(), ["foreign-rrset"]);
}

#[rstest]
#[case("TXT", "two words", "\"two words\"")]
#[case("TXT", "\"two words\" \"more\"", "\"two words\" \"more\"")]
#[case("CAA", "0 issue \"ca.example.net\"", "0 issue \"ca.example.net\"")]
fn quotes_of_foreign_targets_are_those_of_master_files(
    #[case] record_type: &str,
    #[case] target: &str,
    #[case] expected: &str,
) {
    let rrset = ForeignRrset {
        owner: "x.example.com".to_owned(),
        record_type: record_type.to_owned(),
        targets: vec![target.to_owned()],
        ttl: 0,
    };
    let mut federation = Federation::of("");
    federation.load(vec![host_object(
        ResourceKind::DnsEndpoint(EndpointFamily::KubeFed),
        "test",
        "odd",
        Resource::DnsEndpoint(vec![rrset.into()]),
    )]);
    assert_eq!(federation.served(), [format!("x.example.com 60 {record_type} {expected}")]);
}

#[test]
fn the_names_of_a_zone_that_goes_are_changes_too() {
    let mut federation = Federation::with(options());
    federation.load(vec![domain("a", "a.test"), domain("b", "b.test")]);
    let update = federation.load(vec![gone(domain("a", "a.test").key)]);
    assert_eq!(update.patch.removed_zones.len(), 1);
    let owners: Vec<String> = update.changes.iter().map(|change| change.owner.to_string()).collect();
    assert_eq!(owners, ["a.test", "ns1.a.test"]);
    assert!(update.changes.iter().all(|change| change.before.is_some() && change.after.is_none()));
}

#[test]
fn our_own_output_is_never_input() {
    let stale = ForeignRrset {
        owner: "stale.example.com".to_owned(),
        record_type: "A".to_owned(),
        targets: vec!["10.9.9.9".to_owned()],
        ttl: 0,
    };
    let output = host_object(
        ResourceKind::DnsEndpoint(EndpointFamily::KubeFed),
        "test",
        "service-nginx",
        Resource::DnsEndpoint(vec![stale.into()]),
    );
    let mut federation = Federation::of("c1 us/us1: 10.20.30.1");
    federation.load(vec![output]);
    assert!(federation.served().iter().any(|line| line.starts_with("stale.")), "it is foreign without a record");
    let federation = federation.service_record(ServiceRecordFact::default());
    assert!(!federation.served().iter().any(|line| line.starts_with("stale.")));
}
