//! `mcdns check` reports what `mcdns run` would at its start.

use std::{fs, process::Command};

use crate::program::{Program, Scratch, finish, mcdns};

pub(crate) const RUN: &str = "run --settings settings.yaml --listen 127.0.0.1:0 --admin 127.0.0.1:0";
const CHECKS: [&str; 2] = ["check settings.yaml", "check federation --settings settings.yaml"];
const SIGNED: &str = "serve: {zones: [{apex: example.com, dnssec: {enabled: true}}]}";

/// Settings with the demo as their directory, these other `sources`, and the `rest`.
pub(crate) fn site(sources: &str, rest: &str) -> Scratch {
    let scratch = Scratch::new();
    scratch.copy_of("deploy/demo/two-regions");
    let settings = format!("version: 1\nsources: {{directory: federation, {sources}}}\n{rest}\n");
    fs::write(scratch.path("settings.yaml"), settings).expect("a file");
    scratch
}

pub(crate) fn command(site: &Scratch, line: &str) -> Command {
    let mut command = mcdns(&line.split(' ').collect::<Vec<_>>());
    command.current_dir(site.path(""));
    command
}

#[test]
fn what_prevents_the_start_is_a_finding() {
    let probes = "probes: {vantagePoint: a, listen: '127.0.0.1:0', tokenFile: absent, certificate: c, key: k}";
    for (sources, rest, code, cause) in [
        ("", SIGNED, 0, "no place for its records or keys"),
        ("", "admin: {tokenFile: absent}", 1, "admin.tokenFile absent"),
        ("", probes, 1, "probes.tokenFile: absent"),
        ("", "stateDir: settings.yaml/state", 1, "settings.yaml/state"),
        ("", "serve: {user: root}", 1, "is root"),
        ("", "serve: {user: absent-user}", 0, "there is no user"),
        ("kubernetes: {enabled: true, kubeconfig: absent}", "", 1, "the kubeconfig absent cannot be used"),
    ] {
        let site = site(sources, rest);
        let refusal = finish(&mut command(&site, RUN)).expect_code(2).stderr;
        assert!(refusal.contains(cause), "{cause}: {refusal}");
        for line in CHECKS {
            let checked = finish(&mut command(&site, line)).expect_code(code);
            assert!(checked.stdout.contains(cause) && !checked.stderr.contains("no findings"), "{}", checked.summary());
        }
    }
}

#[test]
fn a_variable_stands_in_for_the_state_directory_which_is_not_created() {
    let site = site("", SIGNED);
    for line in CHECKS {
        assert_eq!(finish(command(&site, line).env("MCDNS_STATE_DIR", "state")).expect_code(0).stdout, "");
    }
    assert!(!site.path("state").exists());
}

#[test]
fn the_findings_about_clients_are_those_of_the_server() {
    let site = site("", "clients: {geoipDatabase: absent.mmdb, networks: [{cidr: 198.51.100.0/24, cluster: ohio1}]}");
    let program = Program::spawn(&mut command(&site, RUN));
    let of_server = finish(&mut command(&site, &format!("findings --admin {}", program.admin))).expect_code(1).stdout;
    assert!(of_server.contains("absent.mmdb") && of_server.contains("`ohio1`"), "{of_server}");
    for line in CHECKS.into_iter().chain(["check federation settings.yaml --settings settings.yaml"]) {
        assert_eq!(finish(&mut command(&site, line)).expect_code(1).stdout, of_server, "{line}");
    }
}

#[test]
fn other_sources_are_validated_but_not_contacted_or_called_published() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();
    let etcd =
        format!("skydns: {{endpoints: ['http://{address}'], zones: [a.test], username: me, passwordFile: word}}");
    let site = site(&etcd, "");
    let findings = finish(&mut command(&site, CHECKS[0])).expect_code(1).stdout;
    assert!(findings.contains("sources.skydns.passwordFile: word cannot be read"), "{findings}");
    fs::write(site.path("word"), "secret").unwrap();
    let summary = finish(&mut command(&site, CHECKS[0])).expect_code(0).stderr;
    assert!(summary.ends_with("no findings\n"), "{summary}");
    server.set_nonblocking(true).unwrap();
    assert!(server.accept().is_err());
}
