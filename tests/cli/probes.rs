//! Health checks in a running program, against backends on loopback.

use std::{
    fs,
    net::TcpListener,
    sync::{
        Arc,
        atomic::{AtomicU16, Ordering},
    },
};

use crate::program::{
    FINDINGS, Program, Scratch,
    backend::{STOPPED, backend},
    certificate::certify,
    edit, eventually, finish, replace, run, text, tool, until_equal, until_page_has,
};

const WEB: &str = "web.shop.galactic.svc.example.com A";
const ADDRESSES: [&str; 2] = ["127.0.0.2", "127.0.0.3"];

/// A record with two external targets, each with a backend.
struct Fixture {
    scratch: Scratch,
    statuses: [Arc<AtomicU16>; 2],
}

impl Fixture {
    fn new() -> Self {
        let listeners = eventually("a port is free at both addresses", || {
            let first = TcpListener::bind((ADDRESSES[0], 0))?;
            TcpListener::bind((ADDRESSES[1], first.local_addr()?.port())).map(|second| [first, second])
        });
        let (port, [first, second]) = (listeners[0].local_addr().expect("an address").port(), ADDRESSES);
        let objects = format!(
            "apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: Domain
metadata: {{name: galactic, namespace: kube-federation-system}}
domain: example.com
---
apiVersion: multiclusterdns.kubefed.io/v1alpha1
kind: ServiceDNSRecord
metadata: {{name: web, namespace: shop}}
spec: {{domainRef: galactic}}
---
apiVersion: mcdns.io/v1alpha1
kind: TrafficPolicy
metadata: {{name: web, namespace: shop}}
spec:
  targetRefs: [{{kind: ServiceDNSRecord, name: web}}]
  healthCheck: {{protocol: HTTP, port: {port}, interval: 300ms, failureThreshold: 3}}
  externalTargets: [{{name: vm-1, addresses: [{first}]}}, {{name: vm-2, addresses: [{second}]}}]
"
        );
        let fixture = Self { scratch: Scratch::new(), statuses: listeners.map(backend) };
        fs::create_dir_all(fixture.scratch.path("federation/host")).expect("a folder");
        replace(&fixture.scratch.path("federation/host/web.yaml"), &objects);
        fixture.write_settings("");
        fixture
    }

    fn write_settings(&self, more: &str) {
        replace(&self.scratch.path("settings.yaml"), &format!("version: 1\nallowLoopbackTargets: true\n{more}"));
    }

    fn set(&self, backend: usize, status: u16) {
        self.statuses[backend].store(status, Ordering::Relaxed);
    }

    fn start(&self) -> Program {
        let [federation, settings, state] =
            ["federation", "settings.yaml", "state"].map(|name| self.scratch.path(name));
        Program::run_with(&[text(&federation), "--settings", text(&settings), "--state-dir", text(&state)])
    }
}

#[test]
fn answers_follow_the_backends_and_never_become_empty() {
    let fixture = Fixture::new();
    let program = fixture.start();
    until_page_has(&program, "/metrics", "mcdns_probe_targets{verdict=\"passing\"} 2");
    program.until_data(WEB, &ADDRESSES);

    fixture.set(0, STOPPED);
    program.until_data(WEB, &ADDRESSES[1..]);
    fixture.set(1, 503);
    program.until_data(WEB, &ADDRESSES);
    let findings = until_page_has(&program, FINDINGS, "HTTP status 503");
    assert!(!findings.contains("secret") && !program.log().contains("secret"), "{findings}");
    fixture.set(0, 200);
    program.until_data(WEB, &ADDRESSES[..1]);
}

#[test]
fn a_restart_keeps_a_failing_address_out_and_empties_nothing() {
    let fixture = Fixture::new();
    fixture.set(0, STOPPED);
    let program = fixture.start();
    until_page_has(&program, FINDINGS, "fails its health check");
    program.until_data(WEB, &ADDRESSES[1..]);
    program.stop().expect_code(0);

    // No probe of the next process reaches a verdict, so its answer can only come from the state directory.
    edit(&fixture.scratch.path("federation/host/web.yaml"), "interval: 300ms", "interval: 1h");
    fixture.set(1, STOPPED);
    let program = fixture.start();
    assert_eq!(program.data(WEB), ADDRESSES[1..]);
    until_page_has(&program, "/metrics", "mcdns_probe_targets{verdict=\"pending\"} 2");
    assert_eq!(program.data(WEB), ADDRESSES[1..]);
}

#[test]
fn a_new_retry_interval_keeps_a_failing_address_out() {
    let fixture = Fixture::new();
    let file = fixture.scratch.path("federation/host/web.yaml");
    edit(&file, "failureThreshold: 3", "successThreshold: 1000, failureThreshold: 10");
    fixture.set(0, STOPPED);
    let program = fixture.start();
    until_page_has(&program, "/api/v1/probes?verdict=Failing", ADDRESSES[0]);

    // A probe that started afresh would pass at once.
    fixture.set(0, 200);
    edit(&file, "interval: 300ms", "interval: 300ms, retryInterval: 200ms");
    until_page_has(&program, "/api/v1/probes?verdict=Failing", "200ms");
    program.until_data(WEB, &ADDRESSES[1..]);
    fixture.set(1, 503);
    until_page_has(&program, FINDINGS, "HTTP status 503");
}

#[test]
fn the_peer_listener_needs_its_token_and_survives_a_handover() {
    let (fixture, listen, token) = (Fixture::new(), support::free_address(), "0123456789abcdef");
    let [folder, token_file, socket] = ["", "token", "handover"].map(|name| fixture.scratch.path(name));
    let (certificate, key) = certify(&folder);
    let [token_path, socket, certificate, key] = [&token_file, &socket, &certificate, &key].map(|path| text(path));
    fixture.write_settings(&format!(
        "serve: {{handover: {socket}}}\nprobes: {{vantagePoint: ohio, listen: '{listen}', tokenFile: {token_path}, \
         certificate: {certificate}, key: {key}}}\n"
    ));
    let [federation, settings] = ["federation", "settings.yaml"].map(|name| fixture.scratch.path(name));
    let refused = run(&["run", text(&federation), "--settings", text(&settings)]).expect_code(2);
    assert!(
        refused.stderr.contains("probes.tokenFile") && refused.stderr.contains("cannot be read"),
        "{}",
        refused.summary()
    );

    replace(&token_file, token);
    let ask = |token: &str| {
        let (header, url) = (format!("Authorization: Bearer {token}"), format!("https://{listen}/v1/probes"));
        finish(tool("curl").args(["-sSik", "--noproxy", "*", "-H", &header, &url])).stdout
    };
    let passing = || ask(token).matches("\"healthy\":true").count();
    let old = fixture.start();
    until_equal("both results are served", &2, passing);
    assert!(ask("fedcba9876543210").starts_with("HTTP/1.1 401"));
    let _new = fixture.start();
    old.until_end().expect_code(0);
    until_equal("the successor serves them", &2, passing);
}
