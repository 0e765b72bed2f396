//! Policies and drains in a federation directory.

use std::path::{Path, PathBuf};

use crate::program::{Program, Scratch, replace, run, text};

const WEB: &str = "web.shop.galactic.svc.example.com";
const ALL: [&str; 4] = ["192.0.2.11", "192.0.2.12", "192.0.2.21", "198.51.100.31"];
const PREFER_TOKYO: &str = "failover: {tiers: [{clusters: [tokyo-1]}]}";

fn write_policy(directory: &Path, fields: &str) {
    let head = "apiVersion: mcdns.io/v1alpha1\nkind: TrafficPolicy\nmetadata: {name: web, namespace: shop}\n";
    let spec = format!("spec: {{targetRefs: [{{kind: ServiceDNSRecord, name: web}}], {fields}}}\n");
    replace(&directory.join("host/policy.yaml"), &format!("{head}{spec}"));
}

fn demo_with(scratch: &Scratch, fields: &str) -> PathBuf {
    let directory = scratch.copy_of("deploy/demo/two-regions");
    write_policy(&directory, fields);
    directory
}

/// The addresses that `mcdns records` prints for the global name.
fn addresses(directory: &Path) -> Vec<String> {
    let zone = run(&["records", text(directory)]).stdout;
    let prefix = format!("{WEB}. 60 IN A ");
    zone.lines().filter_map(|line| line.strip_prefix(&prefix)).map(str::to_owned).collect()
}

#[test]
fn a_valid_policy_has_no_findings_and_decides_the_records() {
    let scratch = Scratch::new();
    let external = "externalTargets: [{name: vm, addresses: [192.0.2.90], region: ap-northeast-1}]";
    let directory = demo_with(&scratch, &format!("failover: {{tiers: [{{regions: [ap-northeast-1]}}]}}, {external}"));
    let output = run(&["check", text(&directory)]).expect_code(0).told();
    assert!(output.contains("no findings: everything wanted is published"), "{output}");
    assert_eq!(addresses(&directory), ["192.0.2.90", "198.51.100.31"]);
}

#[test]
fn bad_input_names_its_field_and_removes_no_answer() {
    for (fields, finding) in [
        ("weights: {clusters: {ohio-1: 0}}", "spec.weights.clusters: all weights are 0"),
        ("failovr: {tiers: [{clusters: [tokyo-1]}]}", "spec.failovr: is not a known field"),
        ("failover: {tiers: [{clusters: [tokio-1]}]}", "spec.failover.tiers[0].clusters: there is no cluster"),
        ("healthCheck: {protocol: TCP}", "spec.healthCheck.port: is missing"),
    ] {
        let scratch = Scratch::new();
        let directory = demo_with(&scratch, fields);
        let output = run(&["check", text(&directory)]).told();
        for part in ["host/policy.yaml:1", &format!("TrafficPolicy shop/web: {finding}"), "help: "] {
            assert!(output.contains(part), "{output}");
        }
        assert_eq!(addresses(&directory), ALL, "{fields}");
    }
}

#[test]
fn a_drain_in_a_file_counts_as_complete() {
    let scratch = Scratch::new();
    let directory = demo_with(&scratch, PREFER_TOKYO);
    let drain = "apiVersion: mcdns.io/v1alpha1\nkind: Drain\nmetadata: {name: tokyo, namespace: kube-federation-system}\n\
                 spec: {cluster: tokyo-1, to: ohio-2, records: [shop/web]}\n";
    replace(&directory.join("host/drain.yaml"), drain);
    assert_eq!(addresses(&directory), ["192.0.2.21"]);
}

#[test]
fn the_last_valid_version_outlasts_an_invalid_edit_and_a_restart() {
    let scratch = Scratch::new();
    let (directory, state) = (demo_with(&scratch, PREFER_TOKYO), scratch.path("state"));
    let first = Program::run_with_state(&directory, &state);
    first.until_data(WEB, &["198.51.100.31"]);
    write_policy(&directory, "maxAddresses: 0");
    first.until_log_has("the object stays as it was");
    assert_eq!(first.data(WEB), ["198.51.100.31"]);
    first.stop().expect_code(0);

    let second = Program::run_with_state(&directory, &state);
    second.until_log_has("the object stays as it was");
    assert_eq!(second.data(WEB), ["198.51.100.31"]);
    write_policy(&directory, "failover: {tiers: [{clusters: [ohio-2]}]}");
    second.until_data(WEB, &["192.0.2.21"]);
}
