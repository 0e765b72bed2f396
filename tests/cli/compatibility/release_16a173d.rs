//! Checks that a state directory of release 16a173d opens whole.

use std::{fs, net::TcpListener, path::PathBuf};

use serde_json::Value;

use super::records;
use crate::program::{Program, Scratch, edit, eventually, mcdns, run};

const HELD: &str = "held-a.shop.galactic.svc.example.com";

#[test]
fn the_state_alone_gives_the_same_answers() {
    let fixture = Fixture::without_sources();
    // The second start reads what this release has written.
    for _ in 0..2 {
        let program = fixture.start();
        for block in fixture.read("answers.txt").split("\n\n") {
            let (query, expected) = block.split_once('\n').expect("a query and its answer");
            let actual = program.dig(&format!("{query} +noall +answer")).text;
            assert_eq!(records(&actual), records(expected), "{query}\n{}", program.log());
        }
        for (route, expected) in fixture.api().as_object().expect("an object") {
            assert_contains(&program.api(&format!("GET {route}")), expected, route);
        }
        let signed = program.dig("dynamic.example.net A +dnssec").answer;
        let tag = format!(" {} example.net. ", fixture.api()["dnssec"][0]["keys"][0]["tag"]);
        assert!(signed.iter().any(|record| record.contains(" RRSIG ") && record.contains(&tag)), "{signed:?}");
        let findings = program.api("GET findings").to_string();
        assert!(!findings.contains("stored state"), "{findings}");
        program.stop().expect_code(0);
    }
}

#[test]
fn a_restored_drain_can_be_removed() {
    let fixture = Fixture::without_sources();
    let program = fixture.start();
    assert_eq!(program.data("quick.example.com"), ["198.51.100.15"]);
    run(&["undrain", "c1", "--record", "quick", "--admin", &program.admin.to_string()]).expect_code(0);
    program.until_data("quick.example.com", &["192.0.2.15", "198.51.100.15"]);
}

#[test]
fn holds_keep_their_checksums_when_the_source_returns() {
    let fixture = Fixture::new();
    let program = fixture.start();
    // Once this edit is served, the directory has been read.
    edit(&fixture.directory.join("federation/members/c1/discovered.yaml"), "192.0.2.30", "192.0.2.31");
    program.until_data("http.example.com", &["192.0.2.31"]);
    let holds = &fixture.api()["holds"];
    assert_contains(&program.api("GET holds"), holds, "holds");
    assert_eq!(program.data(HELD), ["192.0.2.81"]);

    let checksum = holds[0]["checksum"].as_str().expect("a checksum");
    run(&["release", checksum, "--admin", &program.admin.to_string()]).expect_code(0);
    eventually("the held name is gone", || {
        let reply = program.dig(HELD);
        if reply.status == "NXDOMAIN" { Ok(()) } else { Err(reply.text) }
    });
}

/// A temporary copy of the fixture.
struct Fixture {
    directory: PathBuf,
    _scratch: Scratch,
    /// The gRPC port of a Nacos server that never responds.
    _nacos: TcpListener,
}

impl Fixture {
    fn new() -> Self {
        let scratch = Scratch::new();
        let directory = scratch.copy_of("tests/compatibility/16a173d");
        let nacos = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = nacos.local_addr().expect("an address").port() - 1000;
        edit(&directory.join("settings.yaml"), ":8848", &format!(":{port}"));
        Self { directory, _scratch: scratch, _nacos: nacos }
    }

    fn without_sources() -> Self {
        let fixture = Self::new();
        fs::remove_dir_all(fixture.directory.join("federation")).expect("a directory");
        fixture
    }

    fn start(&self) -> Program {
        Program::spawn(mcdns(&["run", "--settings", "settings.yaml"]).current_dir(&self.directory))
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.directory.join(name)).expect(name)
    }

    /// The responses of the released binary, by route.
    fn api(&self) -> Value {
        serde_json::from_str(&self.read("api.json")).expect("JSON")
    }
}

/// Compares JSON values, but lets later releases add fields.
#[track_caller]
fn assert_contains(actual: &Value, expected: &Value, path: &str) {
    match (actual, expected) {
        (Value::Object(_), Value::Object(fields)) => {
            for (name, value) in fields {
                assert_contains(&actual[name], value, &format!("{path}.{name}"));
            }
        }
        (Value::Array(items), Value::Array(wanted)) if items.len() == wanted.len() => {
            for (index, (item, value)) in items.iter().zip(wanted).enumerate() {
                assert_contains(item, value, &format!("{path}[{index}]"));
            }
        }
        _ => assert_eq!(actual, expected, "{path}"),
    }
}
