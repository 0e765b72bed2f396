//! Client rules in a running program with a signed zone, behind a caching and validating Unbound.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::fs;

use support::countries::{Country, write_database};

use crate::program::{
    FINDINGS,
    dnssec::{Security, Unbound, field},
    run,
    site::{APEX, Site},
    text, until_equal,
};

const WEB: &str = "web.shop.galactic.svc.example.com";
const OHIO: [&str; 3] = ["192.0.2.11", "192.0.2.12", "192.0.2.21"];
const TOKYO: [&str; 1] = ["198.51.100.31"];

/// No pool is in the region of the rule `france`.
const POLICY: &str = "\
apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {name: web, namespace: shop}
spec:
  targetRefs: [{kind: ServiceDNSRecord, name: web}]
  failover: {tiers: [{regions: [us-east-2]}]}
  clientRules:
    - {name: asia, match: {continents: [AS]}, to: {regions: [ap-northeast-1]}}
    - {name: france, match: {countries: [FR]}, to: {regions: [eu-west-3]}, whenDown: Stay}
";

/// The country of each network 20.0.N.0/24, and its answer. Neighbours differ, except for the first two.
const COUNTRIES: [(&str, &[&str]); 8] = [
    ("JP", &TOKYO),
    ("KR", &TOKYO),
    ("FR", &[]),
    ("US", &OHIO),
    ("DE", &OHIO),
    ("JP", &TOKYO),
    ("US", &OHIO),
    ("FR", &[]),
];

fn write_countries(site: &Site, codes: &[&str]) {
    let network = |(index, code): (usize, &&str)| {
        (format!("20.0.{index}.0/24").parse().unwrap(), Country::from_code(code).unwrap())
    };
    write_database(&site.path("new.mmdb"), &codes.iter().enumerate().map(network).collect::<Vec<_>>());
    fs::rename(site.path("new.mmdb"), site.path("countries.mmdb")).unwrap();
}

fn site() -> Site {
    let site = Site::new(&[&format!("{{apex: {APEX}, dnssec: {{enabled: true, parentServers: ['127.0.0.1:9']}}}}")]);
    site.write("federation/host/policy.yaml", POLICY);
    let settings = fs::read_to_string(site.path("settings.yaml")).unwrap();
    let clients = format!("clients: {{geoipDatabase: {}, ", text(&site.path("countries.mmdb")));
    site.write("settings.yaml", &settings.replace("clients: {", &clients));
    site
}

fn from(network: usize) -> String {
    format!("{WEB} A +subnet=20.0.{network}.0/24")
}

#[test]
fn a_resolver_never_gives_one_country_the_cached_answer_of_another() {
    let site = site();
    write_countries(&site, &COUNTRIES.map(|(code, _)| code));
    let program = site.start();
    assert!(program.dig(&from(0)).text.contains("CLIENT-SUBNET: 20.0.0.0/24/23"), "Japan and Korea share a scope");

    let anchor = program.ds(APEX);
    // Each resolver starts with another country, and answers the second round from its cache.
    for first in [0, 2, 3] {
        let unbound = Unbound::start_with_subnets(&anchor, &[(APEX, program.server)]);
        for network in (first..).take(2 * COUNTRIES.len()).map(|index| index % COUNTRIES.len()) {
            assert_eq!(unbound.secure_data(&from(network)), COUNTRIES[network].1, "{}", from(network));
        }
        let (security, denial) = unbound.resolve(&from(2)).unwrap();
        assert_eq!((security, denial.status.as_str()), (Security::Secure, "NOERROR"));
    }
    let denial = program.dig(&format!("{} +dnssec", from(2)));
    assert_eq!(denial.authority.iter().map(|record| field(record, 1)).collect::<Vec<_>>(), ["0"; 4], "{}", denial.text);
}

#[test]
fn the_country_of_a_resolver_applies_only_to_its_private_clients() {
    let site = site();
    write_database(
        &site.path("countries.mmdb"),
        &[("127.0.0.0/8".parse().unwrap(), Country::from_code("JP").unwrap())],
    );
    let program = site.start();
    let unbound = Unbound::start_with_subnets(&program.ds(APEX), &[(APEX, program.server)]);
    // Each answer is cached before a neighbour with the other answer asks.
    for (subnet, expected) in
        [("100.0.0.0", &OHIO[..]), ("100.64.1.0", &TOKYO), ("10.9.0.0", &TOKYO), ("11.0.0.0", &OHIO)]
    {
        assert_eq!(unbound.secure_data(&format!("{WEB} A +subnet={subnet}/24")), expected, "{subnet}");
    }
}

#[test]
fn rules_follow_the_database_and_keep_the_last_good_one() {
    let site = site();
    let program = site.start();
    let has_finding = |part: &str| program.page(FINDINGS).1.contains(part);
    until_equal("the missing database is reported", &true, || has_finding("no database with countries"));
    assert_eq!(program.data(&from(0)), OHIO);

    write_countries(&site, &["JP"]);
    program.until_data(&from(0), &TOKYO);
    until_equal("the finding has ended", &false, || has_finding("no database with countries"));
    let explain = ["explain", WEB, "--client", "20.0.0.7", "--admin", &program.admin.to_string()].map(String::from);
    let explained = run(&explain).stdout;
    assert!(
        explained.contains("(country JP, continent AS) matches rule asia; rule asia answers with tokyo-1"),
        "{explained}"
    );

    site.write("countries.mmdb", "damaged");
    until_equal("the damage is reported", &true, || has_finding("the database cannot be used"));
    assert_eq!(program.data(&from(0)), TOKYO);
}
