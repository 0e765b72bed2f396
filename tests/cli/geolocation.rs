//! The findings about a geolocation database that a policy needs, in `mcdns check` and in a running server.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::fs;

use serde_json::Value;
use support::countries::{Country, write_database};

use crate::{
    preflight::{RUN, command, site},
    program::{Program, Scratch, finish, until_equal},
};

const POLICY: &str = "\
apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {name: web, namespace: shop}
spec:
  targetRefs: [{kind: ServiceDNSRecord, name: web}]
  proximity: {}
  clientRules: [{name: japan, match: {countries: [JP]}, to: {regions: [ap-northeast-1]}, whenDown: Stay}]
";
const DATABASE: &str = "clients: {geoipDatabase: countries.mmdb}";
const ROUTE_53: &str = "route53: {endpoint: 'http://127.0.0.1:9'}";

fn site_with_policy(settings: &str) -> Scratch {
    let site = site("", settings);
    fs::write(site.path("federation/host/policy.yaml"), POLICY).unwrap();
    site
}

fn add_database(site: &Scratch) {
    write_database(&site.path("new.mmdb"), &[("20.0.0.0/24".parse().unwrap(), Country::from_code("JP").unwrap())]);
    fs::rename(site.path("new.mmdb"), site.path("countries.mmdb")).unwrap();
}

fn publisher(fields: &str) -> String {
    format!("publish: {{manager: test, to: [{{name: dns, zones: [example.com], {fields}}}]}}\n")
}

/// Returns the severity of the finding with this reason in the output of a command.
fn severity(site: &Scratch, line: &str, reason: &str) -> Option<String> {
    let output = finish(&mut command(site, &format!("{line} --output json")));
    let findings: Vec<Value> = serde_json::from_str(&output.stdout).unwrap();
    let finding = findings.iter().find(|finding| finding["reason"] == reason)?;
    finding["severity"].as_str().map(str::to_owned)
}

#[test]
fn missing_countries_are_a_note_only_if_route_53_alone_answers_the_clients() {
    for (settings, expected) in [
        (publisher(ROUTE_53), "info"),
        (publisher(ROUTE_53) + "serve: {advertise: [192.0.2.53]}", "error"),
        (publisher(&format!("policy: dry-run, {ROUTE_53}")), "error"),
        (publisher("etcd: {endpoints: ['http://127.0.0.1:9']}"), "error"),
        (String::new(), "error"),
    ] {
        let found = severity(&site_with_policy(&settings), "check settings.yaml", "countries-unknown");
        assert_eq!(found.as_deref(), Some(expected), "{settings}");
    }
}

#[test]
fn proximity_with_a_country_database_gets_a_warning() {
    let reason = "geoip-without-coordinates";
    let site = site_with_policy(DATABASE);
    let program = Program::spawn(&mut command(&site, RUN));
    add_database(&site);
    for line in ["check settings.yaml", &format!("findings --admin {}", program.admin)] {
        until_equal(line, &Some("warning".to_owned()), || severity(&site, line, reason));
    }
    fs::write(site.path("federation/host/policy.yaml"), POLICY.replace("proximity: {}", "")).unwrap();
    assert_eq!(severity(&site, "check settings.yaml", reason), None);

    let published = site_with_policy(&(publisher(ROUTE_53) + DATABASE));
    add_database(&published);
    assert_eq!(severity(&published, "check settings.yaml", reason), None);
}
