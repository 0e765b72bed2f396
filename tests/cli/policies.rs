//! Policies, drains and TTLs in a federation directory.

use std::path::{Path, PathBuf};

use crate::program::{Program, Scratch, edit, finish, mcdns, replace, run, text};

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
    let output = run(&["check", text(&directory)]).expect_code(0).summary();
    assert!(output.contains("no findings: everything wanted is published"), "{output}");
    assert_eq!(addresses(&directory), ["192.0.2.90", "198.51.100.31"]);
}

#[test]
fn bad_input_names_its_field_and_removes_no_answer() {
    for (fields, finding) in [
        ("weights: {clusters: {ohio-1: 0}}", "spec.weights.clusters: all weights are 0"),
        ("failovr: {tiers: [{clusters: [tokyo-1]}]}", "spec.failovr: is not a known field"),
        ("failover: {tiers: [{clusters: [tokio-1]}]}", "spec.failover.tiers[0].clusters: there is no cluster"),
        ("ttl: 0", "spec.ttl: 0 is out of range"),
        ("healthCheck: {protocol: TCP}", "spec.healthCheck.port: is missing"),
    ] {
        let scratch = Scratch::new();
        let directory = demo_with(&scratch, fields);
        let output = run(&["check", text(&directory)]).summary();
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

#[test]
fn a_misspelt_cluster_moves_no_traffic_even_after_a_restart() {
    let scratch = Scratch::new();
    let (directory, state) = (demo_with(&scratch, PREFER_TOKYO), scratch.path("state"));
    let first = Program::run_with_state(&directory, &state);
    first.until_data(WEB, &["198.51.100.31"]);
    write_policy(&directory, "failover: {tiers: [{clusters: [tokio-1]}]}");
    first.until_log_has("the edit drops tokyo-1");
    assert_eq!(first.data(WEB), ["198.51.100.31"]);
    first.stop().expect_code(0);

    let second = Program::run_with_state(&directory, &state);
    second.until_log_has("the edit drops tokyo-1");
    assert_eq!(second.data(WEB), ["198.51.100.31"]);
    write_policy(&directory, "failover: {tiers: [{clusters: [ohio-2]}]}");
    second.until_data(WEB, &["192.0.2.21"]);
}

#[test]
fn a_new_policy_with_a_misspelt_primary_moves_no_traffic() {
    let scratch = Scratch::new();
    let directory = demo_with(&scratch, "failover: {tiers: [{clusters: [ohoi-2]}, {clusters: [tokyo-1]}]}");
    let program = Program::run_with_state(&directory, &scratch.path("state"));
    program.until_log_has("the policy takes all traffic from ohio-1");
    program.until_data(WEB, &ALL);
    write_policy(&directory, "failover: {tiers: [{clusters: [ohio-2]}, {clusters: [tokyo-1]}]}");
    program.until_data(WEB, &["192.0.2.21"]);
}

#[test]
fn a_starting_server_computes_no_answer_without_a_correct_policy() {
    let scratch = Scratch::new();
    let directory = demo_with(&scratch, "failover: {tiers: [{clusters: [ohio-2]}, {clusters: [tokyo-1]}]}");
    let program = Program::run(&directory);
    program.until_data(WEB, &["192.0.2.21"]);
    let explained = program.api(&format!("GET names/{WEB}"));
    assert_eq!(explained["history"], serde_json::json!([]));
}

/// Runs a command in a demo of a source.
fn in_demo(demo: &Path, command: &str) -> String {
    finish(mcdns(&[command, ".", "--settings", "settings.yaml"]).current_dir(demo)).summary()
}

/// The TTL of a name's first address in a demo of a source.
fn ttl_in(demo: &Path, name: &str) -> String {
    let zone = in_demo(demo, "records");
    let ttl = zone.lines().find_map(|line| Some(line.strip_prefix(&format!("{name}. "))?.split_once(" IN A ")?.0));
    ttl.expect(&zone).to_owned()
}

#[test]
fn the_annotation_sets_the_ttl_of_every_discovered_kind() {
    let flow = |kind: &str| format!("kind: {kind}\nmetadata: {{");
    for (demo, file, before, name) in [
        ("labels", "members/ohio/blog.yaml", "  name: blog\n".to_owned(), "blog.example.com"),
        ("labels", "members/ohio/web.yaml", "kind: Service\nmetadata:\n".to_owned(), WEB),
        ("gateway-api", "members/ohio/web.yaml", flow("HTTPRoute"), "www.example.com"),
        ("istio", "members/ohio/web.yaml", flow("VirtualService"), "www.example.com"),
        ("openshift", "members/ohio/web.yaml", flow("Route"), "www.example.com"),
        ("service-exports", "members/ohio/web.yaml", flow("ServiceExport"), WEB),
        ("service-exports", "members/ohio/web.yaml", flow("Service"), WEB),
        ("eriecanal", "members/cluster-2/web.yaml", flow("ServiceImport"), WEB),
    ] {
        let scratch = Scratch::new();
        let demo = scratch.copy_of(&format!("deploy/demo/sources/{demo}"));
        let annotations = "annotations: {mcdns.io/ttl: 1m30s}";
        let added = if before.ends_with('{') { format!("{annotations}, ") } else { format!("  {annotations}\n") };
        edit(&demo.join(file), &before, &format!("{before}{added}"));
        assert_eq!(ttl_in(&demo, name), "90", "{before} in {}", demo.display());
    }

    let scratch = Scratch::new();
    let demo = scratch.copy_of("deploy/demo/sources/karmada");
    let template = "{apiVersion: v1, kind: Service, spec: {type: LoadBalancer, selector: {app: web}},
        metadata: {name: web, namespace: shop, annotations: {mcdns.io/ttl: 15}}}";
    replace(&demo.join("host/template.yaml"), template);
    assert_eq!(ttl_in(&demo, WEB), "15");
}

#[test]
fn the_ttl_in_the_settings_applies_only_to_discovered_names_without_another() {
    let scratch = Scratch::new();
    let demo = scratch.copy_of("deploy/demo/sources/labels");
    let settings = "version: 1\nsources: {discovery: {domain: galactic, from: [labels], ttl: 30s}}\n";
    replace(&demo.join("settings.yaml"), settings);
    assert_eq!([WEB, "blog.example.com"].map(|name| ttl_in(&demo, name)), ["30", "30"]);

    edit(&demo.join("members/ohio/blog.yaml"), "  name: blog\n", "  name: blog\n  annotations: {mcdns.io/ttl: '90'}\n");
    let policy = "{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {name: web, namespace: shop},
        spec: {targetRefs: [{kind: Service, name: web}], ttl: 60}}";
    replace(&demo.join("host/ttl.yaml"), policy);
    assert_eq!([WEB, "blog.example.com"].map(|name| ttl_in(&demo, name)), ["60", "90"]);

    let record = "{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: ServiceDNSRecord,
        metadata: {name: web, namespace: shop}, spec: {domainRef: galactic}}";
    replace(&demo.join("host/ttl.yaml"), record);
    replace(
        &demo.join("settings.yaml"),
        &format!("{settings}memberSelector: {{matchLabels: {{mcdns.io/publish: 'true'}}}}\n"),
    );
    assert_eq!(ttl_in(&demo, WEB), "30");
}

#[test]
fn the_annotation_overrides_that_of_external_dns_unless_it_is_invalid() {
    for (value, ttl) in [("'500'", "500"), ("'0'", "20"), ("1500ms", "20"), ("5min", "20"), ("[]", "20")] {
        let scratch = Scratch::new();
        let demo = scratch.copy_of("deploy/demo/sources/annotations");
        let service = format!(
            "{{apiVersion: v1, kind: Service, spec: {{}}, metadata: {{name: vm, namespace: shop, annotations: {{
              external-dns.kubernetes.io/hostname: vm.example.com, external-dns.kubernetes.io/target: 192.0.2.9,
              external-dns.kubernetes.io/ttl: '20', mcdns.io/ttl: {value}}}}}}}"
        );
        replace(&demo.join("members/ohio/vm.yaml"), &service);
        assert_eq!(ttl_in(&demo, "vm.example.com"), ttl, "{value}");
        let findings = in_demo(&demo, "records");
        assert_eq!(findings.contains("metadata.annotations[mcdns.io/ttl]"), ttl == "20", "{findings}");
    }
}

#[test]
fn the_lowest_ttl_that_is_set_applies_and_a_high_one_defeats_a_check() {
    for (annotated, of_policy, ttl, warns) in [
        (None, None, "30", false),
        (None, Some(300), "300", true),
        (None, Some(60), "60", false),
        (Some(61), Some(300), "61", true),
        (Some(30), Some(10), "10", false),
        (Some(30), None, "30", false),
    ] {
        let scratch = Scratch::new();
        let demo = scratch.copy_of("deploy/demo/sources/labels");
        if let Some(ttl) = annotated {
            let head = "kind: Service\nmetadata:\n";
            edit(
                &demo.join("members/ohio/web.yaml"),
                head,
                &format!("{head}  annotations: {{mcdns.io/ttl: '{ttl}'}}\n"),
            );
        }
        // `records` probes nothing.
        let policy = format!(
            "{{apiVersion: mcdns.io/v1alpha1, kind: TrafficPolicy, metadata: {{name: web, namespace: shop}}, spec: {{
              {}targetRefs: [{{kind: Service, name: web}}], healthCheck: {{protocol: HTTP}}}}}}",
            of_policy.map_or_default(|ttl| format!("ttl: {ttl}, "))
        );
        replace(&demo.join("host/policy.yaml"), &policy);
        assert_eq!(ttl_in(&demo, WEB), ttl);
        let (findings, warning) =
            (in_demo(&demo, "records"), format!("for up to {ttl} s after it fails its health check"));
        assert_eq!(findings.contains(&warning), warns, "{findings}");
    }
}
