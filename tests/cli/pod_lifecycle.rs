//! What the chart relies on: the lame-duck period, pinned settings, and the query of `helm test`.

use std::{path::Path, process::Command};

use rustix::process::Signal;

use crate::program::{Program, Scratch, finish, mcdns, replace, run, text, until_equal};

const LAME_DUCK: &str = "DEFAULT_MCDNS_SERVE_LAME_DUCK";
const PINNED: &str = "PINNED_MCDNS_SETTINGS";
const DEMO: &str = "deploy/demo/two-regions";

fn server() -> Command {
    mcdns(&["run", DEMO, "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"])
}

#[track_caller]
fn start_lame_duck(program: &Program) {
    until_equal("it is ready", &200, || program.page("/readyz").0);
    program.signal(Signal::TERM);
    until_equal("readiness fails", &(503, "not ready: shutting down\n".to_owned()), || program.page("/readyz"));
}

#[test]
fn a_lame_duck_fails_readiness_and_answers_until_a_second_signal() {
    for second in [Signal::TERM, Signal::INT] {
        let program = Program::spawn(server().env(LAME_DUCK, "1h"));
        start_lame_duck(&program);
        assert_eq!(program.page("/healthz").0, 200);
        for question in ["example.com SOA", "example.com SOA +tcp"] {
            assert_eq!(program.data(question).len(), 1, "{question}");
        }
        run(&["status", "--admin", &program.admin.to_string()]).expect_code(0);
        program.signal(second);
        program.until_end().expect_code(0);
    }
}

#[test]
fn the_lame_duck_period_ends_by_itself_and_the_setting_overrides_the_default_of_the_chart() {
    let program = Program::spawn(server().env(LAME_DUCK, "1h").env("MCDNS_SERVE_LAME_DUCK", "100ms"));
    program.signal(Signal::TERM);
    program.until_log_has("lame-duck period");
    let log = program.until_end().expect_code(0).stderr;
    assert!(!log.contains("WARN"), "{log}");
}

#[test]
fn there_is_no_lame_duck_period_by_default_or_after_sigint() {
    for (period, signal) in [("", Signal::TERM), ("1h", Signal::INT)] {
        let program = Program::spawn(server().env(LAME_DUCK, period));
        program.signal(signal);
        let log = program.until_end().expect_code(0).stderr;
        assert!(!log.contains("lame-duck"), "{log}");
    }
}

#[test]
fn a_handover_skips_or_ends_the_lame_duck_period() {
    let scratch = Scratch::new();
    let start = || Program::spawn(server().env(LAME_DUCK, "1h").env("MCDNS_SERVE_HANDOVER", scratch.path("socket")));
    let (first, second) = (start(), start());
    first.until_end().expect_code(0);
    start_lame_duck(&second);
    let _third = start();
    second.until_end().expect_code(0);
}

#[test]
fn a_restarted_container_keeps_the_first_valid_settings_of_its_pod() {
    let scratch = Scratch::new();
    let (file, copy) = (scratch.path("settings.yaml"), scratch.path("copy.yaml"));
    let container = |serve: &str, copy: &Path| {
        replace(&file, &format!("version: 1\nserve: {{{serve}}}\n"));
        let mut command = server();
        command.args(["--settings", text(&file)]).env(PINNED, copy);
        command
    };
    finish(&mut container("workers: 0", &copy)).expect_code(2);
    for serve in ["identity: first", "workers: 0", "identity: second", "identity: first"] {
        let program = Program::spawn(&mut container(serve, &copy));
        assert!(program.data("id.server CH TXT").concat().contains("first"), "{serve}");
        let findings = program.api("GET findings").to_string();
        assert_eq!(findings.contains("kubectl rollout restart"), serve != "identity: first", "{findings}");
        program.kill();
    }
    let error = finish(&mut container("", &scratch.path("missing/copy.yaml"))).expect_code(2).stderr;
    assert!(error.contains("missing/copy.yaml") && error.contains(PINNED), "{error}");
}

#[test]
fn a_lookup_can_allow_a_refusal_but_needs_a_response() {
    let program = Program::spawn(&mut server());
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    for (server, flag, code) in [
        (program.server, "--table", 1),
        (program.server, "--allow-refused", 0),
        (silent.local_addr().unwrap(), "--allow-refused", 1),
    ] {
        run(&["lookup", "invalid", "SOA", "--server", &server.to_string(), flag]).expect_code(code);
    }
}
