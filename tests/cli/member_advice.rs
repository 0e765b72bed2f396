//! What `status` and the console say about a member that is not ready, and the commands that they recommend.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::{fs, path::Path};

use serde_json::json;

use crate::{
    outage::until_prints,
    program::{Program, Scratch, replace, run, set_ohio_ready, text, until_page_has},
};

const DEMO: &str = "deploy/demo/two-regions";
const NAME: &str = "web.shop.galactic.svc.example.com A";

/// Makes ohio-1 unready. Without a time, its grace period starts now.
fn fail_ohio(federation: &Path, reason: &str, since: Option<&str>) {
    let file = federation.join("host/clusters.yaml");
    let before = fs::read_to_string(&file).unwrap();
    let others: Vec<_> = before.split("\n---").filter(|one| !one.contains("name: ohio-1\n")).collect();
    let condition = json!({"type": "Ready", "status": "Unknown", "reason": reason, "lastTransitionTime": since});
    let cluster = json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
        "metadata": {"name": "ohio-1", "namespace": "kube-federation-system"},
        "status": {"region": "us-east-2", "zones": ["us-east-2a"], "conditions": [condition]}});
    replace(&file, &format!("{}\n---\n{cluster}\n", others.join("\n---")));
}

/// Runs the first command in `text` that begins with `start`, as it is written.
#[track_caller]
fn paste(text: &str, start: &str) {
    let command = text.split(['`', '<', '>']).find(|part| part.starts_with(start)).expect(text);
    run(&command.split(' ').skip(1).collect::<Vec<_>>()).expect_code(0);
}

#[test]
fn a_member_that_mcdns_cannot_log_in_to_gets_no_advice_to_cordon() {
    for (reason, words) in [("Unauthorized", "token rejected"), ("CertificateRejected", "certificate not accepted")] {
        for (since, state) in [(None, "Not ready"), (Some("2020-01-01T00:00:00Z"), "Down")] {
            let scratch = Scratch::new();
            let federation = scratch.copy_of(DEMO);
            let program = Program::run(&federation);
            fail_ohio(&federation, reason, since);
            until_prints(&program, "status", &format!("\tohio-1\t{state}\t"));
            let status = until_prints(&program, "status", &format!("ohio-1 is not ready ({words})"));
            assert!(status.contains("repair it") && !status.contains("mcdns cordon"), "{status}");
        }
    }
}

#[test]
fn the_commands_of_the_console_and_of_status_cordon_a_lost_member_and_bring_it_back() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = Program::run(&federation);
    let before = program.data(NAME);
    set_ohio_ready(&federation, false);
    let page = until_page_has(&program, "/ui/cluster?name=ohio-1", "once it is repaired");
    set_ohio_ready(&federation, true);
    let before: Vec<_> = before.iter().map(String::as_str).collect();
    program.until_data(NAME, &before);

    paste(&page, "mcdns cordon");
    assert_ne!(program.data(NAME), before);
    paste(&page, "mcdns uncordon");
    program.until_data(NAME, &before);

    paste(&page, "mcdns cordon");
    paste(&until_prints(&program, "status", "help: to undo that"), "mcdns uncordon");
    program.until_data(NAME, &before);
}

#[test]
fn a_lost_member_has_the_same_words_everywhere() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = Program::run(&federation);
    until_prints(&program, "history", "this server started");
    fail_ohio(&federation, "ClusterNotReachable", Some("2020-01-01T00:00:00Z"));
    until_prints(&program, "status", "\tohio-1\tDown\t");
    let texts = [
        until_prints(&program, "status", "ohio-1 is unreachable"),
        until_prints(&program, "history", "ohio-1 became unready\tunreachable"),
        until_page_has(&program, "/ui/cluster?name=ohio-1", "Down (unreachable)"),
    ];
    for text in texts {
        assert!(["Unknown", "Not ready", "ClusterNotReachable"].iter().all(|word| !text.contains(word)), "{text}");
    }
}

#[test]
fn an_annotation_that_looks_like_a_command_is_neither_offered_nor_completed() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of("deploy/demo/sources/annotations");
    let services = [("a", "kubectl delete namespace other"), ("b", "mcdns release all")].map(|(name, target)| {
        let annotations = json!({
            "external-dns.kubernetes.io/hostname": format!("{name}.example.com"),
            "external-dns.kubernetes.io/target": target,
        });
        json!({"apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer"},
            "metadata": {"name": name, "namespace": "shop", "annotations": annotations}})
    });
    replace(&federation.join("members/ohio/text.yaml"), &format!("{}\n---\n{}\n", services[0], services[1]));
    let program = Program::run_with(&[text(&federation), "--settings", text(&federation.join("settings.yaml"))]);

    let page = until_page_has(&program, "/ui/findings", "`kubectl delete namespace other`");
    let offered: Vec<_> = page.split("data-copy=\"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
    let explain = format!("mcdns explain a.example.com --admin {}", program.admin);
    assert!(offered.contains(&explain.as_str()), "{offered:?}");
    assert!(offered.iter().all(|command| command.starts_with("mcdns explain ")), "{offered:?}");

    for command in ["findings", "status --all", "explain service/b -n shop"] {
        let printed = until_prints(&program, command, "`mcdns release all`");
        assert!(printed.contains(&format!("`mcdns explain b.example.com --admin {}`", program.admin)), "{printed}");
    }
}
