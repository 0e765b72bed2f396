//! Checks that the state directories, flags, settings and metrics of release 976648e still work, and that its admin
//! routes have successors.

mod linked_site;
mod release_13779453;
mod release_16a173d;
mod release_57ab6752;
mod release_59efd2d3;
mod release_5db5daf1;
mod release_660c9e76;
mod release_66c19f14;
mod release_d7b15b01;
mod release_fad0e599;
mod saved;

use std::{fs, path::PathBuf};

use serde_json::Value;

use crate::program::{Program, Scratch, eventually, mcdns, repository, request, run, until_equal};

const FIXTURES: &str = "tests/compatibility/976648e";
const CHECKOUT: &str = "checkout.shop.galactic.svc.example.com";
const WEB: &str = "web.shop.galactic.svc.example.com";

/// The version is the image tag, and a node does not pull a tag that it already has.
#[test]
fn the_version_is_higher_than_that_of_every_release() {
    let parse = |version: &str| -> Vec<u32> {
        version.trim().split(['.', '-', '+']).take(3).map(|part| part.parse().expect("a number")).collect()
    };
    for entry in fs::read_dir(repository().join("tests/compatibility")).expect("a directory") {
        let release = entry.expect("an entry").path();
        if release.is_dir() && !release.ends_with("interface") {
            let released = fs::read_to_string(release.join("version.txt")).expect("each release has a version.txt");
            let is_higher = parse(env!("CARGO_PKG_VERSION")) > parse(&released);
            assert!(is_higher, "raise the version in Cargo.toml: {} has {released}", release.display());
        }
    }
}

#[test]
fn run_restores_answers_serials_and_ixfr() {
    Fixture::new("run").assert_answers();
}

#[test]
fn serve_restores_answers_serials_and_ixfr() {
    Fixture::new("serve").assert_answers();
}

#[test]
fn run_restores_a_checkpoint_without_a_journal() {
    let fixture = Fixture::new("run");
    fs::remove_file(fixture.directory.join("state/observations.journal")).expect("a journal");
    assert_eq!(fixture.start().data(CHECKOUT), ["192.0.2.41"]);
}

#[test]
fn run_restores_history() {
    let fixture = Fixture::new("run");
    let parse = |json: &str| serde_json::from_str::<Vec<Value>>(json).expect("a JSON array");
    let actual = parse(&fixture.start().page(&format!("/api/v1/history?name={CHECKOUT}")).1);
    let expected = parse(&read("run/history.json"));
    assert_eq!(actual.len(), expected.len(), "{actual:?}");
    for (actual, expected) in actual.iter().zip(&expected) {
        // Later releases may add fields.
        for (field, value) in expected.as_object().expect("an object") {
            assert_eq!(&actual[field], value, "{field}");
        }
    }
}

#[test]
fn a_restored_cordon_can_be_removed() {
    let fixture = Fixture::new("run");
    let program = fixture.start_with(&["--state-dir", "state-cordoned"]);
    let serial = program.serial("example.com");
    assert_eq!(program.data(WEB), ["192.0.2.11", "192.0.2.12", "198.51.100.31"]);
    run(&["uncordon", "ohio-2", "--admin", &program.admin.to_string()]).expect_code(0);
    program.until_data(WEB, &["192.0.2.11", "192.0.2.12", "192.0.2.21", "198.51.100.31"]);
    assert!(program.serial("example.com") > serial);
}

#[test]
fn flags_parse() {
    // Arguments before `--help` are parsed, but the command does not run.
    let parses = |command, flag| mcdns(&[command, flag, "--help"]).output().expect("mcdns starts").status.success();
    let lines = read("flags.txt");
    assert!(!parses("run", "--unknown") && !parses("run", "--color=unknown"));
    for line in lines.lines() {
        let (command, flags) = line.split_once(' ').expect("a command and flags");
        for flag in flags.split(' ') {
            assert!(parses(command, flag), "mcdns {command} {flag}");
        }
    }
}

#[test]
fn settings_are_accepted() {
    run(&["settings", "--settings", &format!("{FIXTURES}/settings-example.yaml")]).expect_code(0);
    let printed = run(&["settings"]).expect_code(0).stdout;
    for key in read("settings-keys.txt").lines() {
        assert!(printed.lines().any(|line| line.split_whitespace().next() == Some(key)), "{key} is missing");
    }
}

/// The route that does what a route of the release did.
fn successor(method: &str, path: &str) -> String {
    match (method, path) {
        (_, "/healthz" | "/readyz" | "/metrics") => path.to_owned(),
        (_, "/cordon/ohio-1") => "/api/v1/clusters/ohio-1/cordon?scope=replica".to_owned(),
        (_, "/skydns/release/word") => "/api/v1/holds/word/release".to_owned(),
        ("POST", "/plan?output=json") => "/api/v1/plan".to_owned(),
        _ => format!("/api/v1{path}"),
    }
}

#[test]
fn admin_routes_have_successors() {
    let fixture = Fixture::new("run");
    let program = fixture.start();
    for line in read("routes.txt").lines() {
        let fields: Vec<_> = line.splitn(4, ' ').collect();
        let [method, path, status, part] = fields.try_into().expect("four fields");
        let path = successor(method, path);
        eventually(line, || {
            let host = format!("Host: {}\r\n", program.admin);
            let (code, body) = request(program.admin, &format!("{method} {path}"), &host, "");
            if code.to_string() == status && body.contains(part) { Ok(()) } else { Err(format!("{code} {body}")) }
        });
    }
}

#[test]
fn run_exposes_its_metrics() {
    let fixture = Fixture::new("run");
    let program = fixture.start();
    let webhook = eventually("the log names the webhook address", || {
        let log = program.log();
        let mut lines = log.lines().filter(|line| line.contains("webhook"));
        lines.find_map(|line| line.split('"').find_map(|part| part.parse().ok())).ok_or_else(|| log.clone())
    });
    request(webhook, "GET /records", &format!("Host: {webhook}\r\n"), "");
    fixture.assert_metrics(&program);
}

#[test]
fn serve_exposes_its_metrics() {
    let fixture = Fixture::new("serve");
    fixture.assert_metrics(&fixture.start());
}

/// The `manual` tests compare the documented metrics with the code.
#[test]
fn kubernetes_metrics_are_documented() {
    let manual = fs::read_to_string(repository().join("docs/reference/metrics.md")).expect("the manual");
    for name in read("metrics-kubernetes.txt").lines() {
        assert!(manual.contains(&format!("\n| `{name}` |")), "{name} is missing");
    }
}

/// A temporary copy of one command's settings and state directory, without its sources.
struct Fixture {
    command: &'static str,
    directory: PathBuf,
    _scratch: Scratch,
}

impl Fixture {
    fn new(command: &'static str) -> Self {
        let scratch = Scratch::new();
        Self { command, directory: scratch.copy_of(&format!("{FIXTURES}/{command}")), _scratch: scratch }
    }

    fn start(&self) -> Program {
        self.start_with(if self.command == "serve" { &["example.org.zone"] } else { &[] })
    }

    fn start_with(&self, arguments: &[&str]) -> Program {
        Program::spawn(
            mcdns(&[self.command, "--settings", "settings.yaml"]).args(arguments).current_dir(&self.directory),
        )
    }

    /// Checks the recorded answers after the upgrade, and again after a restart.
    fn assert_answers(&self) {
        for _ in 0..2 {
            let program = self.start();
            // New default TTLs change most records of example.com, so its difference is larger than a full transfer.
            let answers = read(&format!("{}/answers.txt", self.command));
            let blocks = answers.split("\n\n").filter(|block| !block.starts_with("example.com IXFR"));
            blocks.for_each(|block| assert_answers(&program, block));
            program.stop().expect_code(0);
        }
    }

    fn assert_metrics(&self, program: &Program) {
        // Some metrics appear only after the first query.
        program.dig("example.org SOA");
        let expected = read(&format!("{}/metrics.txt", self.command));
        until_equal("no metric is missing", &Vec::new(), || {
            let (_, page) = program.page("/metrics");
            expected.lines().filter(|metric| !page.contains(&format!("# TYPE {metric}\n"))).collect()
        });
    }
}

fn read(name: &str) -> String {
    fs::read_to_string(repository().join(FIXTURES).join(name)).expect(name)
}

/// Checks each block of an `answers.txt`: a query, followed by the records of its answer.
fn assert_answers(program: &Program, recorded: &str) {
    for block in recorded.split("\n\n") {
        let (query, expected) = block.split_once('\n').unwrap_or((block, ""));
        let actual = program.dig(&format!("{query} +noall +answer")).text;
        let expected = records(expected);
        assert_eq!(with_recorded_serial(records(&actual), &expected), expected, "{query}\n{}", program.log());
    }
}

/// Gives a transfer the recorded SOA if its serial is the next one, which new default TTLs cause.
fn with_recorded_serial(actual: Vec<String>, expected: &[String]) -> Vec<String> {
    let serial = |record: &String| record.split_once(" IN SOA ")?.1.split(' ').nth(2)?.parse::<u32>().ok();
    let Some((old, next)) = expected.first().and_then(|soa| Some((soa, serial(soa)? + 1))) else { return actual };
    actual.into_iter().map(|record| if serial(&record) == Some(next) { old.clone() } else { record }).collect()
}

/// Normalizes `dig` output, and the TTLs that are the default of some release. SOA records keep their positions, because
/// they separate IXFR deletions from additions.
fn records(output: &str) -> Vec<String> {
    let normal = |line: &str| {
        let record = line.split_whitespace().collect::<Vec<_>>().join(" ");
        [" 30 IN ", " 60 IN ", " 180 IN "].iter().fold(record, |record, ttl| record.replace(ttl, " default IN "))
    };
    let mut records: Vec<_> = output.lines().map(normal).collect();
    records.split_mut(|record| record.contains(" IN SOA ")).for_each(<[String]>::sort);
    records
}
