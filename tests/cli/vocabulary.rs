//! All commands name a workload in the same ways, and report each of its problems once, with an action.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::{Value, json};

use crate::{
    outage::{ask, history, until_prints},
    program::{Program, Scratch, edit, eventually, replace, run, set_ohio_ready, text},
};

const DEMO: &str = "deploy/demo/two-regions";

fn json_of(program: &Program, line: &str) -> Value {
    serde_json::from_str(&ask(program, &format!("{line} -o json")).stdout).unwrap()
}

/// The demo, with a labelled Service `blog/news` in ohio-1 that has a short name and no ready endpoint.
fn with_failing_service(scratch: &Scratch) -> PathBuf {
    let federation = scratch.copy_of(DEMO);
    let metadata = json!({"name": "news", "namespace": "blog", "labels": {"mcdns.io/publish": "true"},
        "annotations": {"mcdns.io/hostname": "news.example.com"}});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata,
        "spec": {"type": "LoadBalancer", "selector": {"app": "news"}},
        "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.80"}]}}});
    let slice = json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": "news", "namespace": "blog", "labels": {"kubernetes.io/service-name": "news"}},
        "endpoints": [{"addresses": ["10.0.0.1"], "conditions": {"ready": false}}]});
    fs::write(federation.join("members/ohio-1/news.yaml"), format!("{service}\n---\n{slice}\n")).unwrap();
    federation
}

fn start_with_labels(scratch: &Scratch, federation: &Path) -> Program {
    let settings = scratch.path("settings.yaml");
    fs::write(&settings, "version: 1\nsources: {discovery: {from: [labels], domain: galactic}}").unwrap();
    Program::run_with(&[text(federation), "--settings", text(&settings)])
}

#[test]
fn every_command_takes_every_form_of_a_workload() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = Program::run(&federation);
    until_prints(&program, "history", "this server started");
    set_ohio_ready(&federation, false);
    until_prints(&program, "history", "2 workloads failed over");
    for form in ["web", "shop/web", "service/web", "svc/shop/web", "ServiceDNSRecord/shop/web", "web.example.com."] {
        assert!(history(&program, form).contains(&"shop/web failed over from ohio-1 and ohio-2".to_owned()), "{form}");
        assert_eq!(json_of(&program, &format!("names {form}"))[0]["record"], "ServiceDNSRecord shop/web", "{form}");

        ask(&program, &format!("drain tokyo-1 --record {form}")).expect_code(0);
        assert!(ask(&program, "drain tokyo-1 --record shop/web").stderr.contains("exists already"), "{form}");
        assert_eq!(json_of(&program, "undrain tokyo-1 --record web.example.com")["remaining"], json!([]), "{form}");
    }
    for form in ["web -n shop", "shop/web", "service/web -n shop", "svc/shop/web"] {
        assert_eq!(json_of(&program, &format!("explain {form}"))["object"], "Service shop/web", "{form}");
    }
    assert_eq!(json_of(&program, "explain shop/storefront")["object"], "Ingress shop/storefront");
    let drain = json_of(&program, "drain tokyo-1 --record www.example.com");
    assert_eq!(drain["drain"]["records"], json!(["Ingress/shop/storefront"]));
    assert!(ask(&program, "drain tokyo-1 --record wbe.example.com").expect_code(2).stderr.contains("matches no"));
    assert!(ask(&program, "history ingress/web").expect_code(2).stderr.contains("knows no workload"));
}

#[test]
fn a_namespace_may_be_called_like_a_kind() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let record = json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord",
        "metadata": {"name": "nginx", "namespace": "ingress"}, "spec": {"domainRef": "galactic"}});
    replace(&federation.join("host/nginx.json"), &record.to_string());
    let program = Program::run(&federation);
    let drain = json_of(&program, "drain tokyo-1 --record ingress/nginx");
    assert_eq!(drain["drain"]["records"], json!(["ingress/nginx"]));
}

#[test]
fn a_service_with_a_short_name_has_each_problem_once() {
    let scratch = Scratch::new();
    let program = start_with_labels(&scratch, &with_failing_service(&scratch));
    let status = until_prints(&program, "status", "Service blog/news: no ");
    assert!(status.contains("4 workloads: 1 down") && status.contains("\tohio-1\tDegraded\t4\t1 down\t"), "{status}");
    for command in ["status", "findings", "explain blog/news", "explain news.example.com"] {
        let printed = until_prints(&program, command, "Service blog/news: no ");
        assert!(!printed.contains("blog/news (news.example.com): no "), "{printed}");
    }
    assert_eq!(json_of(&program, "findings -n blog").as_array().unwrap().len(), 2);
}

#[test]
fn a_service_with_a_short_name_has_each_log_line_once() {
    let scratch = Scratch::new();
    let federation = with_failing_service(&scratch);
    let file = federation.join("members/ohio-1/news.yaml");
    edit(&file, r#""ready":false"#, r#""ready":true"#);
    let program = start_with_labels(&scratch, &federation);
    program.until_data("news.example.com A", &["192.0.2.80"]);
    let count = |log: &str, event: &str| {
        let parts = [event, "no-ready-endpoints", "blog/news"];
        log.lines().filter(|line| parts.iter().all(|part| line.contains(part))).count()
    };
    for (was_ready, event) in [(true, "new finding"), (false, "finding ended")] {
        edit(&file, &format!(r#""ready":{was_ready}"#), &format!(r#""ready":{}"#, !was_ready));
        eventually(event, || if count(&program.log(), event) > 0 { Ok(()) } else { Err(program.log()) });
    }
    let log = program.stop().stderr;
    assert_eq!(["new finding", "finding ended"].map(|event| count(&log, event)), [1, 1], "{log}");
}

#[test]
fn the_console_groups_findings_by_their_reason() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let record = |index| {
        json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "ServiceDNSRecord",
            "metadata": {"name": format!("n{index}"), "namespace": "blog"}, "spec": {"domainRef": "galactic"}})
    };
    let list = json!({"apiVersion": "v1", "kind": "List", "items": (0..30).map(record).collect::<Vec<_>>()});
    replace(&federation.join("host/many.json"), &list.to_string());
    let program = Program::run(&federation);
    let listed = |path| program.page(path).1.matches(">ServiceDNSRecord blog/n").count();
    assert!(program.page("/ui/findings").1.contains("28 more with the same reason"));
    assert_eq!(["/ui/findings", "/ui/findings?severity=error&reason=no-usable-target"].map(listed), [2, 30]);
}

#[test]
fn a_cluster_in_its_grace_period_comes_with_the_cordon_that_moves_its_traffic() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let program = Program::run(&federation);
    let clusters = federation.join("host/clusters.yaml");
    let ready = fs::read_to_string(&clusters).unwrap();
    let cluster = |metadata: Value| {
        let condition = json!({"type": "Ready", "status": "Unknown", "reason": "ClusterNotReachable"});
        json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster", "metadata": metadata,
            "status": {"region": "us-east-2", "zones": ["us-east-2a"], "conditions": [condition]}})
    };
    let others: Vec<_> = ready.split("\n---").filter(|one| !one.contains("name: ohio-1\n")).collect();
    let mut metadata = json!({"name": "ohio-1", "namespace": "kube-federation-system"});
    let write = |metadata: &Value| {
        replace(&clusters, &format!("{}\n---\n{}\n", others.join("\n---"), cluster(metadata.clone())));
    };
    write(&metadata);
    let status = until_prints(&program, "status", "  ohio-1 is unreachable (since ");
    assert!(status.contains("help: 2 workloads still get traffic there until "), "{status}");
    assert!(status.contains("to move the traffic now, run `mcdns cordon ohio-1 --admin "), "{status}");
    assert!(status.contains("also removes it from 1 workload whose clients have no other healthy cluster"), "{status}");

    metadata["annotations"] = json!({"mcdns.io/cordon": "power <failure>"});
    write(&metadata);
    until_prints(&program, "status", "cluster ohio-1 is cordoned: power <failure>");
    until_prints(&program, "history", "ohio-1 was cordoned\tpower <failure>");
    until_prints(&program, "findings", "the reason is: power <failure>");
    assert!(program.page("/ui/cluster?name=ohio-1").1.contains("power &lt;failure&gt;"));
    assert!(run(&["clusters", text(&federation), "-o", "wide"]).stdout.contains("cordoned: power <failure>"));
}

#[test]
fn check_accepts_warnings_as_a_server_does() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    edit(&federation.join("members/ohio-1/checkout.yaml"), "ready: true", "ready: false");
    let settings = scratch.path("settings.yaml");
    let accepting =
        json!({"version": 1, "sources": {"directory": federation}, "findings": {"accept": [{"code": "no-targets"}]}});
    fs::write(&settings, accepting.to_string()).unwrap();
    assert!(run(&["check", text(&federation)]).stdout.contains("warning[no-targets]"));
    for arguments in [&["check", text(&settings)][..], &["check", text(&federation), "--settings", text(&settings)]] {
        assert!(run(arguments).expect_code(0).stdout.contains("info[no-targets]"), "{arguments:?}");
    }
}
