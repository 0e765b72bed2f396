//! Settings as people write them.

use std::fs;

use crate::program::{FINDINGS, Program, run, text};

#[test]
fn lists_sizes_and_durations_are_read_as_elsewhere() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("settings.yaml");
    let settings = "version: 1\nhistory: {memory: 8Mi}\nwebhook: {zones: ['example.com,bücher.example']}\n\
        publish:\n  manager: prod\n  to:\n  \
        - {name: a, zones: [example.com], etcd: {endpoints: ['http://127.0.0.1:1'], lease: 1m30s}}\n  \
        - {name: b, zones: [example.com], webhook: {url: 'http://127.0.0.1:1', timeout: 15s, maxBody: 8Mi}}\n";
    fs::write(&file, settings).expect("written");
    run(&["check", text(&file)]).expect_code(0);
    let table = run(&["settings", "--settings", text(&file)]).expect_code(0).stdout;
    assert!(table.contains("example.com, xn--bcher-kva.example"), "{table}");
}

#[test]
fn a_flag_takes_several_zones_and_a_password_stays_out_of_the_log() {
    let endpoint = format!("http://me:hush@{}", support::free_address());
    let program = Program::run_with(&["--skydns", &endpoint, "--skydns-zone", "a.example,b.example"]);
    program.until_log_has("keys of SkyDNS cannot be followed");
    for zone in ["a.example", "b.example"] {
        assert_eq!(program.dig(&format!("www.{zone} A")).status, "SERVFAIL");
    }
    let shown = [program.log(), program.page(FINDINGS).1, program.page("/readyz").1].concat();
    assert!(shown.contains("passwordFile") && !shown.contains("hush"), "{shown}");
}
