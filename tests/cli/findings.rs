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
