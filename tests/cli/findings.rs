//! The findings of a running server: `mcdns findings`, and the log.

use std::fs;

use serde_json::{Value, json};

use crate::program::{Program, Scratch, replace, run, text};

const DEMO: &str = "deploy/demo/two-regions";

#[test]
fn the_command_lists_all_warnings_that_status_counts() {
    let scratch = Scratch::new();
    // One more than a page of the API.
    let networks: Vec<Value> =
        (1..=1001).map(|n| json!({"cidr": format!("2001:db8:{n}::/48"), "cluster": "absent"})).collect();
    let settings = scratch.path("settings.json");
    fs::write(&settings, format!("{:#}", json!({"version": 1, "clients": {"networks": networks}}))).unwrap();
    let program = Program::run_with(&[DEMO, "--settings", text(&settings)]);
    let admin = program.admin.to_string();
    let ask = |arguments: &[&str]| run(&[arguments, &["--admin", &admin]].concat());

    let status = ask(&["status"]).summary();
    assert!(status.contains("and 996 more") && status.contains("`mcdns findings --admin"), "{status}");
    assert_eq!(ask(&["findings"]).expect_code(0).stdout.matches("warning[refused-setting]").count(), 1001);
    let listed: Vec<Value> =
        serde_json::from_str(&ask(&["findings", "--severity", "warning", "-o", "json"]).stdout).unwrap();
    assert_eq!((listed.len(), &listed[0]["code"]), (1001, &json!("refused-setting")));
    let errors = ask(&["findings", "--severity", "error"]).expect_code(0);
    assert!(
        errors.stdout.is_empty() && errors.stderr.contains("no findings of severity error"),
        "{}",
        errors.summary()
    );
}

#[test]
fn an_object_cannot_reorder_a_line_of_the_log() {
    for format in ["text", "json"] {
        let scratch = Scratch::new();
        let federation = scratch.copy_of(DEMO);
        let program = Program::run_with(&[text(&federation), "--log-format", format]);
        let record = json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord",
            "metadata": {"name": "odd", "namespace": "shop"}, "spec": {"domainRef": "a\u{202e}b"}});
        replace(&federation.join("host/odd.json"), &record.to_string());
        program.until_log_has("u{202e}b");
        assert!(!program.log().contains('\u{202e}'), "{}", program.log());
    }
}

#[test]
fn a_policy_is_checked_without_its_federation() {
    let scratch = Scratch::new();
    let file = scratch.path("policy.yaml");
    let policy = |name: &str, spec: &str| {
        format!(
            "apiVersion: mcdns.io/v1alpha1\nkind: TrafficPolicy\nmetadata: {{name: {name}, namespace: shop}}\n\
             spec: {{targetRefs: [{{kind: Service, name: web}}], {spec}}}\n"
        )
    };
    let valid = policy("web", "healthCheck: {protocol: HTTP}");
    fs::write(&file, &valid).unwrap();
    assert!(run(&["check", text(&file)]).expect_code(0).stderr.contains("only the fields are checked"));
    for invalid in [policy("api", "healthCheck: {protocol: SMTP}"), valid + "---\n" + &policy("api", "helthCheck: {}")]
    {
        fs::write(&file, invalid).unwrap();
        let found = run(&["check", text(&file)]).expect_code(1).stdout;
        assert!(found.contains("policy.yaml:") && found.contains("TrafficPolicy shop/api"), "{found}");
    }
}

#[test]
fn a_static_record_may_point_to_the_name_of_a_workload() {
    let scratch = Scratch::new();
    let (zone, settings) = (scratch.path("example.com.zone"), scratch.path("settings.yaml"));
    let targets = ["web.shop.galactic.svc", "web", "missing"].map(|target| format!("@ 60 MX 10 {target}\n"));
    fs::write(&zone, format!("@ 60 SOA ns host 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.1\n{}", targets.concat()))
        .unwrap();
    fs::write(&settings, format!("version: 1\nserve: {{zones: [{{apex: example.com, file: {}}}]}}", text(&zone)))
        .unwrap();
    let program = Program::run_with(&[DEMO, "--settings", text(&settings)]);
    for arguments in
        [["check", DEMO, "--settings", text(&settings)], ["findings", "-otext", "--admin", &program.admin.to_string()]]
    {
        let found = run(&arguments).stdout;
        let warnings: Vec<_> =
            found.lines().filter_map(|line| line.split_once("[zone-target]: ")).map(|(_, text)| text).collect();
        let expected = [
            "the record points to web.example.com, which is an alias",
            "example.com MX points to missing.example.com, which does not exist",
        ];
        assert_eq!(warnings, expected, "{found}");
    }
}
