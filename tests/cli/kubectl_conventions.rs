//! What a user of kubectl expects: YAML wherever there is JSON, and help with a wrong namespace.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use clap::CommandFactory as _;
use serde_json::Value;

use crate::program::{Finished, Process, Program, Scratch, eventually, finish, mcdns, run, text};

const DEMO: &str = "deploy/demo/two-regions";
const SIGNED_AND_PUBLISHED: &str = "
version: 1
serve: {advertise: [127.0.0.1], zones: [{apex: example.com, dnssec: {enabled: true, parentServers: ['127.0.0.1:9']}}]}
publish: {manager: m, to: [{name: p, zones: [example.com], memory: {}}]}
";

fn run_line(line: &str) -> Finished {
    run(&line.split(' ').collect::<Vec<_>>())
}

fn commands_with_json() -> BTreeSet<String> {
    let has_json = |flag: &clap::Arg| {
        flag.get_short() == Some('o') && flag.get_possible_values().iter().any(|value| value.get_name() == "json")
    };
    let program = mcdns::CommandLine::command();
    let commands = program.get_subcommands().filter(|command| command.get_arguments().any(has_json));
    commands.map(|command| command.get_name().to_owned()).collect()
}

#[test]
fn every_command_prints_the_data_of_its_json_as_yaml() {
    let scratch = Scratch::new();
    let settings = scratch.path("settings.yaml");
    fs::write(&settings, SIGNED_AND_PUBLISHED).expect("a file");
    let state = scratch.path("state");
    let program = Program::run_with(&[DEMO, "--settings", text(&settings), "--state-dir", text(&state)]);
    let admin = format!("--admin {}", program.admin);
    let name = "web.shop.galactic.svc.example.com";
    let lines = [
        format!("records {DEMO}"),
        format!("clusters {DEMO}"),
        format!("check {DEMO}"),
        format!("explain {name} {DEMO}"),
        format!("explain service/shop/web {DEMO}"),
        format!("explain {name} --history {admin}"),
        format!("simulate --fail-cluster tokyo-1 {DEMO}"),
        format!("plan {admin}"),
        format!("status -A {admin}"),
        format!("history -A {admin}"),
        format!("names -A {admin}"),
        format!("findings -A {admin}"),
        format!("sites {admin}"),
        format!("drain ohio-1 -A --dry-run {admin}"),
        format!("undrain ohio-1 -A {admin}"),
        format!("dnssec status {admin}"),
        format!("version {admin}"),
    ];
    let covered: BTreeSet<_> = lines.iter().filter_map(|line| line.split(' ').next()).map(str::to_owned).collect();
    assert_eq!(covered, commands_with_json());
    for line in lines {
        // The state of the server may change between the two commands, and its publisher may not have started yet.
        eventually(&line, || {
            let json = run_line(&format!("{line} -o json"));
            let yaml = run_line(&format!("{line} -o yaml")).stdout;
            if json.stdout.is_empty() || yaml.is_empty() {
                return Err(json.summary());
            }
            assert!(!yaml.contains("{\n"), "{line}: {yaml}");
            let expected: Value = serde_json::from_str(&json.stdout).expect("JSON");
            let found: Value = serde_saphyr::from_str(&yaml).expect("YAML");
            // Both sides take their floating-point numbers from the same parser.
            let found: Value = serde_json::from_str(&found.to_string()).expect("JSON");
            if found == expected { Ok(()) } else { Err(format!("{}\n{yaml}", json.stdout)) }
        });
    }
}

#[test]
fn a_watched_status_is_a_stream_of_yaml_documents() {
    let program = Program::run(DEMO.as_ref());
    let watch = Process::start(&mut mcdns(&["status", "--watch", "-o", "yaml", "--admin", &program.admin.to_string()]));
    let shown = eventually("the first document", || {
        let shown = watch.stdout();
        if shown.contains("\nverdict: ") { Ok(shown) } else { Err(shown) }
    });
    assert!(shown.starts_with("---\n"), "{shown}");
}

#[test]
fn explain_suggests_a_command_for_the_namespace_that_has_the_object() {
    let scratch = Scratch::new();
    let directory = scratch.path("team's clusters");
    fs::rename(scratch.copy_of(DEMO), &directory).expect("a directory");
    let program = Program::run(DEMO.as_ref());
    let admin = format!("--admin={}", program.admin);
    let binaries = Path::new(env!("CARGO_BIN_EXE_mcdns")).parent().expect("a directory");
    for source in [text(&directory), admin.as_str()] {
        let advice = run(&["explain", "svc/web", source]).expect_code(0).stderr;
        let command = advice.split('`').nth(1).expect("a command");
        assert!(command.starts_with("mcdns explain service/web -n shop "), "{advice}");
        let mut shell = Command::new("/bin/sh");
        let pasted = finish(shell.args(["-c", command]).env_clear().env("PATH", binaries)).expect_code(0);
        assert!(pasted.stdout.contains("web.shop.galactic.svc.example.com"), "{}", pasted.summary());
        assert!(!pasted.stderr.contains("help:"), "{}", pasted.summary());

        let advice = run(&["explain", "ingress/web", source]).expect_code(0).stderr;
        assert!(advice.contains("no Ingress web in namespace default") && advice.contains("-n NAMESPACE"), "{advice}");
    }
}
