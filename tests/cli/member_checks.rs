//! The annotation `mcdns.io/check`: what it does to answers, and how it is shown.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::{
    fs,
    net::TcpListener,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU16, Ordering},
    },
};

use mcdns_runtime::now;
use serde_json::{Value, json};

use crate::{
    outage::{ask, history, until_prints},
    program::{
        Program, Scratch,
        backend::backend,
        edit, mcdns, replace, run, text,
        tls_front::{tls_front, write_unrelated_certificate},
        until_equal, until_page_has,
    },
};

const WEB: &str = "web.shop.galactic.svc.example.com A";
const WITH_TOKYO: &[&str] = &["192.0.2.11", "192.0.2.12", "192.0.2.21", "198.51.100.31"];
const WITHOUT_TOKYO: &[&str] = &["192.0.2.11", "192.0.2.12", "192.0.2.21"];
const PAGE: &str = "/ui/cluster?name=tokyo-1";

#[derive(Clone, Copy)]
enum Tokyo {
    Ready,
    ReadyAgain,
    InGrace,
    PastGrace,
}

/// The demo with a grace period of an hour, and a check for tokyo-1.
struct Fixture {
    scratch: Scratch,
    federation: PathBuf,
    settings: PathBuf,
    url: String,
    status: Arc<AtomicU16>,
}

impl Fixture {
    fn new() -> Self {
        let scratch = Scratch::new();
        let federation = scratch.copy_of("deploy/demo/two-regions");
        let hosts = federation.join("hosts");
        replace(&hosts, &(fs::read_to_string(&hosts).unwrap() + "127.0.0.1 lb.test\n"));
        let settings = scratch.path("settings.yaml");
        let probes = json!({"allowedNetworks": ["127.0.0.1/32"]});
        let sources = json!({"kubernetes": {"health": {"grace": "1h"}}});
        replace(
            &settings,
            &json!({"version": 1, "allowLoopbackTargets": true, "sources": sources, "probes": probes}).to_string(),
        );
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://lb.test:{}/healthz", listener.local_addr().unwrap().port());
        let fixture = Self { scratch, federation, settings, url, status: backend(listener) };
        fixture.write(Tokyo::Ready, Some(&fixture.url));
        fixture
    }

    fn write(&self, state: Tokyo, check: Option<&str>) {
        let (status, age) = match state {
            Tokyo::Ready => ("True", 7200),
            Tokyo::ReadyAgain => ("True", 0),
            Tokyo::InGrace => ("False", 0),
            Tokyo::PastGrace => ("False", 7200),
        };
        let file = self.federation.join("host/clusters.yaml");
        let mut clusters: Vec<Value> = serde_saphyr::from_multiple(&fs::read_to_string(&file).unwrap()).unwrap();
        let since = now().plus_seconds(-age).to_utc();
        clusters[2]["status"]["conditions"] = json!([{"type": "Ready", "status": status, "lastTransitionTime": since}]);
        clusters[2]["metadata"]["annotations"] = check.map_or(json!({}), |url| json!({"mcdns.io/check": url}));
        replace(&file, &clusters.iter().map(Value::to_string).collect::<Vec<_>>().join("\n---\n"));
    }

    fn answer_with(&self, status: u16) {
        self.status.store(status, Ordering::Relaxed);
    }

    fn start(&self) -> Program {
        Program::run_with(&[text(&self.federation), "--settings", text(&self.settings)])
    }
}

/// The metrics of a server that has a member with a check.
pub(crate) fn metrics() -> String {
    let fixture = Fixture::new();
    until_page_has(&fixture.start(), "/metrics", "mcdns_member_check")
}

#[track_caller]
fn until_tokyo_is(program: &Program, status: &str, check: &str, answer: &[&str]) {
    until_equal("the states of tokyo-1 and its check", &json!([status, check]), || {
        let tokyo = &program.api("GET clusters")[2];
        json!([tokyo["status"], tokyo["check"]["state"]])
    });
    program.until_data(WEB, answer);
    until_page_has(program, "/metrics", &format!("mcdns_member_check{{cluster=\"tokyo-1\",state=\"{check}\"}} 1"));
    until_prints(program, "status", &format!("%\t{check}\n"));
}

#[test]
fn the_variable_that_an_unknown_issuer_names_makes_the_check_pass() {
    let fixture = Fixture::new();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = tls_front(listener.local_addr().unwrap(), "lb.test", &fixture.scratch.path("private.pem"));
    let _status = backend(listener);
    write_unrelated_certificate(&fixture.scratch.path("system.pem"));
    fixture.write(Tokyo::Ready, Some(&format!("https://lb.test:{port}/healthz")));
    let start = |authorities: &str| {
        let mut command = mcdns(&["run", text(&fixture.federation), "--settings", text(&fixture.settings)]);
        command.args(["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"]);
        Program::spawn(command.env("SSL_CERT_FILE", fixture.scratch.path(authorities)))
    };
    until_prints(&start("system.pem"), "status", "not signed by a trusted CA; set SSL_CERT_FILE to");
    until_tokyo_is(&start("private.pem"), "Ready", "passing", WITH_TOKYO);
}

#[test]
fn the_check_decides_only_during_an_outage() {
    let fixture = Fixture::new();
    let url = Some(fixture.url.as_str());
    let program = fixture.start();
    until_tokyo_is(&program, "Ready", "passing", WITH_TOKYO);

    fixture.answer_with(302);
    until_tokyo_is(&program, "Ready", "failing", WITH_TOKYO);
    until_prints(&program, "status", "HTTP status 302");
    ask(&program, "status").expect_code(0);

    fixture.write(Tokyo::InGrace, url);
    until_tokyo_is(&program, "Down", "failing", WITHOUT_TOKYO);
    until_prints(&program, "status", "tokyo-1 is down since");
    until_page_has(&program, PAGE, "check fails, so only its addresses that pass");

    fixture.write(Tokyo::ReadyAgain, url);
    let status = until_prints(&program, "status", "tokyo-1 is Ready again, but its check still fails");
    assert!(status.contains("tokyo-1 is down since"), "{status}");
    until_tokyo_is(&program, "Down", "failing", WITHOUT_TOKYO);

    fixture.write(Tokyo::PastGrace, url);
    fixture.answer_with(204);
    until_tokyo_is(&program, "InGrace", "passing", WITH_TOKYO);
    let status = until_prints(&program, "status", "tokyo-1 is not ready since");
    assert!(!status.contains("grace") && !status.contains("is down"), "{status}");
    assert!(!until_page_has(&program, PAGE, "because its check passes").contains("grace"));
    let mut entries = history(&program, "--cluster tokyo-1");
    entries.retain(|entry| !entry.contains("workloads"));
    assert_eq!(
        entries,
        ["the check of tokyo-1 began to fail", "tokyo-1 became unready", "the check of tokyo-1 passes"]
    );

    let not_allowed = fixture.url.replace("lb.test", "127.0.0.2");
    for (url, state) in [("lb.test/healthz", "invalid"), (&not_allowed, "unknown")] {
        fixture.write(Tokyo::PastGrace, Some(url));
        until_tokyo_is(&program, "Down", state, WITHOUT_TOKYO);
        fixture.write(Tokyo::Ready, Some(url));
        until_tokyo_is(&program, "Ready", state, WITH_TOKYO);
        fixture.write(Tokyo::InGrace, Some(url));
        until_tokyo_is(&program, "InGrace", state, WITH_TOKYO);
        until_page_has(&program, PAGE, "until its grace period ends");
    }

    fixture.write(Tokyo::Ready, None);
    until_equal("the metric is gone", &false, || program.page("/metrics").1.contains("mcdns_member_check"));
    assert_eq!(program.api("GET clusters")[2].get("check"), None);
    assert_eq!(program.api("GET probes")["total"], 0);
}

#[test]
fn clusters_claims_no_result_without_a_server() {
    let fixture = Fixture::new();
    let clusters = |form| run(&["clusters", text(&fixture.federation), "-o", form]).expect_code(0);
    let check = || serde_json::from_str::<Value>(&clusters("json").stdout).unwrap()[2]["check"].clone();
    assert_eq!(check(), json!({"url": fixture.url}));
    let wide = clusters("wide");
    assert!(wide.stdout.ends_with(&format!("\tset: {}\n", fixture.url)), "{}", wide.summary());
    assert!(wide.stderr.contains("only a server knows"), "{}", wide.summary());
    let checked = run(&["check", text(&fixture.federation)]).expect_code(0).summary();
    assert!(!checked.contains("lb.test"), "{checked}");

    fixture.write(Tokyo::Ready, Some("lb.test"));
    assert_eq!(check()["state"], "invalid");
}

#[test]
fn a_name_whose_own_check_passes_is_not_shown_as_failing_while_the_api_server_is_down() {
    let fixture = Fixture::new();
    let port = fixture.url.split([':', '/']).nth(4).unwrap();
    edit(&fixture.federation.join("hosts"), "198.51.100.31", "127.0.0.1");
    fixture.write(Tokyo::InGrace, None);
    let program = fixture.start();
    until_prints(&program, "status", "2 workloads still get traffic there until");
    until_prints(&program, "names", "tokyo-1 25% (failing)");

    let policy = json!({
        "apiVersion": "mcdns.io/v1alpha1", "kind": "TrafficPolicy", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {
            "targetRefs": [{"kind": "ServiceDNSRecord", "name": "web"}],
            "healthCheck": {"protocol": "HTTP", "port": port.parse::<u16>().unwrap(), "interval": "300ms"},
        },
    });
    replace(&fixture.federation.join("host/policy.yaml"), &policy.to_string());
    until_prints(&program, "names", "% (passes its check)");
    until_prints(&program, "status", "1 workload still gets traffic there until");
}
