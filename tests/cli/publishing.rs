//! `run` with publishers: what changes goes there at once, what would be lost in bulk waits, and people are told.
//!
//! The publisher is the one that keeps everything in memory; those of other systems have tests of their own.

use std::fs;

use crate::program::{Program, Scratch, edit, eventually, replace, run, text, until_equal};
use rustix::process::Signal;

const DEMO: &str = "deploy/demo/two-regions";
const SETTINGS: &str = "version: 1\npublish: {manager: prod, to: [{name: tries, zones: [example.com], memory: {}}]}\n";

/// A copy of the demo, and settings that publish it.
struct Fixture {
    scratch: Scratch,
}

impl Fixture {
    fn new() -> Self {
        let scratch = Scratch::new();
        scratch.copy_of(DEMO);
        fs::write(scratch.path("settings.yaml"), SETTINGS).expect("written");
        Self { scratch }
    }

    fn run(&self) -> Program {
        let (federation, settings) = (self.scratch.path("federation"), self.scratch.path("settings.yaml"));
        Program::run_with(&[text(&federation), "--settings", text(&settings)])
    }

    /// `mcdns plan` against the running program.
    fn plan(&self, program: &Program, more: &[&str]) -> crate::program::Finished {
        let (admin, settings) = (program.admin.to_string(), self.scratch.path("settings.yaml"));
        run(&[&["plan", "--settings", text(&settings), "--admin", &admin], more].concat())
    }
}

/// A metric of the one zone.
fn metric(program: &Program, name: &str) -> Option<f64> {
    let (_, metrics) = program.page("/metrics");
    let line = format!("{name}{{publisher=\"tries\",zone=\"example.com\"}} ");
    metrics.lines().find_map(|found| found.strip_prefix(&line)?.parse().ok())
}

fn until_in_sync(program: &Program) {
    until_equal("everything stands there", &Some(1.0), || metric(program, "mcdns_publish_in_sync"));
}

fn findings(program: &Program) -> Vec<(String, String)> {
    let findings = program.findings();
    let word = |finding: &serde_json::Value, key: &str| finding[key].as_str().unwrap_or_default().to_owned();
    let all = findings.iter().map(|finding| (word(finding, "code"), word(finding, "object")));
    all.filter(|(code, _)| code.contains("publish")).collect()
}

#[test]
fn what_is_served_is_published_and_what_changes_follows() {
    let fixture = Fixture::new();
    let program = fixture.run();
    assert!(program.stdout().contains("to tries (example.com)"), "{}", program.stdout());
    until_in_sync(&program);
    let names = metric(&program, "mcdns_publish_names").expect("a metric");
    assert!(names > 10.0, "{names}");
    let output = fixture.plan(&program, &[]).expect_code(0);
    assert!(output.stderr.contains("uses the running server's settings"), "{}", output.summary());
    let plan = output.stdout;
    assert!(plan.contains("0 to create, 0 to replace, 0 to delete"), "{plan}");
    let before = metric(&program, "mcdns_publish_changes_total").expect("a metric");
    edit(&fixture.scratch.path("federation/hosts"), "192.0.2.41 ", "192.0.2.101 ");
    eventually("the change is published", || {
        let changes = metric(&program, "mcdns_publish_changes_total").expect("a metric");
        if changes > before { Ok(()) } else { Err(format!("{changes} changes")) }
    });
    until_in_sync(&program);
    assert_eq!(findings(&program), []);
}

#[test]
fn a_directory_is_planned_against_what_stands_there() {
    let fixture = Fixture::new();
    let (federation, settings) = (fixture.scratch.path("federation"), fixture.scratch.path("settings.yaml"));
    let plan = run(&["plan", text(&federation), "--settings", text(&settings)]).expect_code(0).stdout;
    assert!(plan.contains("web.shop.galactic.svc.example.com"), "{plan}");
    assert!(plan.contains("ServiceDNSRecord shop/web"), "with the reason: {plan}");
}

#[test]
fn a_bulk_loss_waits_for_a_person_who_releases_exactly_that() {
    let fixture = Fixture::new();
    let program = fixture.run();
    until_in_sync(&program);
    let names = metric(&program, "mcdns_publish_names");
    let host = fixture.scratch.path("federation/host/shop.yaml");
    let records = fs::read_to_string(&host).expect("records");
    replace(&host, "apiVersion: v1\nkind: List\nitems: []\n");
    until_equal("it is held", &Some(0.0), || metric(&program, "mcdns_publish_in_sync"));
    let told = vec![("publish-held".to_owned(), "Domain kube-federation-system/galactic".to_owned())];
    until_equal("people are told", &told, || findings(&program));
    assert_eq!(metric(&program, "mcdns_publish_names"), names, "nothing is gone");
    let plan = fixture.plan(&program, &["--output", "json"]).expect_code(1).stdout;
    let plan: serde_json::Value = serde_json::from_str(&plan).expect("JSON");
    let checksum = |value: &serde_json::Value| value["checksum"].as_str().expect("a checksum").to_owned();
    let (whole, held) = (checksum(&plan["plans"][0]), checksum(&plan["plans"][0]["held"][0]));
    // What is not held is nothing, and applying it lets nothing pass.
    fixture.plan(&program, &["--apply", "--force", "--checksum", &whole]).expect_code(0);
    fixture.plan(&program, &[]).expect_code(1);
    // Another plan by then: nothing happens.
    let outdated = fixture.plan(&program, &["--apply", "--force", "--checksum", "0000"]).expect_code(1);
    assert!(outdated.stdout.contains("nothing was changed"), "{}", outdated.summary());
    let applied = fixture.plan(&program, &["--apply", "--force", "--checksum", &held]).expect_code(0);
    assert!(applied.stdout.contains("19 changes applied"), "{}", applied.summary());
    eventually("the names are gone", || {
        let left = metric(&program, "mcdns_publish_names");
        if left < names { Ok(()) } else { Err(format!("{left:?}")) }
    });
    until_equal("nothing is left to tell", &Vec::new(), || findings(&program));
    replace(&host, &records);
    until_equal("they come back by themselves", &names, || metric(&program, "mcdns_publish_names"));
}

#[test]
fn one_applied_change_is_counted_in_the_singular() {
    let fixture = Fixture::new();
    let endpoints = fixture.scratch.path("federation/host/endpoints.json");
    replace(&endpoints, &crate::program::endpoints(100));
    replace(&fixture.scratch.path("settings.yaml"), &format!("{SETTINGS}deletionGuard: {{publishedPercent: 2}}\n"));
    let program = fixture.run();
    until_in_sync(&program);
    let held = |count: usize| {
        replace(&endpoints, &crate::program::endpoints(100 - count));
        eventually("the deletions are held", || {
            let hold = program.api("GET holds")[0].clone();
            if hold["objects"].as_array().is_some_and(|names| names.len() == count) { Ok(hold) } else { Err(hold) }
        })
    };
    held(9);
    let hold = held(1);
    let checksum = hold["checksum"].as_str().expect("a checksum");
    assert_eq!(fixture.plan(&program, &["--apply", "--force", "--checksum", checksum]).stdout, "1 change applied\n");
}

#[test]
fn publishers_are_settled_at_the_start() {
    let fixture = Fixture::new();
    let program = fixture.run();
    until_in_sync(&program);
    replace(&fixture.scratch.path("settings.yaml"), "version: 1\n");
    program.signal(Signal::HUP);
    let waits = "a setting takes effect at the next start";
    program.until_log_has(waits);
    until_in_sync(&program);
}

/// Adds a policy with weights to the record `web`, whose TTL becomes short enough to wait out.
fn add_weights(fixture: &Fixture) {
    edit(&fixture.scratch.path("federation/host/shop.yaml"), "recordTTL: 60", "recordTTL: 1");
    let policy = "apiVersion: mcdns.io/v1alpha1\nkind: TrafficPolicy\nmetadata: {name: web, namespace: shop}\n\
                  spec: {targetRefs: [{kind: ServiceDNSRecord, name: web}], weights: {clusters: {'*': 1}}}\n";
    replace(&fixture.scratch.path("federation/host/policy.yaml"), policy);
}

#[test]
fn what_outputs_cannot_express_is_a_warning_in_plans_and_findings() {
    let fixture = Fixture::new();
    add_weights(&fixture);
    let (federation, settings) = (fixture.scratch.path("federation"), fixture.scratch.path("settings.yaml"));
    replace(&settings, &format!("{SETTINGS}serve: {{transfer: {{allow: [192.0.2.0/24]}}}}\n"));
    let plan = run(&["plan", text(&federation), "--settings", text(&settings)]).expect_code(0).stdout;
    assert!(plan.contains("publisher tries cannot express spec.weights"), "{plan}");

    let program = fixture.run();
    until_in_sync(&program);
    let warning = ("not-published".to_owned(), "TrafficPolicy shop/web".to_owned());
    until_equal("both outputs are reported", &vec![warning; 2], || findings(&program));
    let plan = fixture.plan(&program, &[]).expect_code(0).stdout;
    assert!(plan.contains("publisher tries cannot") && plan.contains("zone transfers cannot"), "{plan}");
    fs::remove_file(federation.join("host/policy.yaml")).expect("removed");
    until_equal("nothing is reported", &Vec::new(), || findings(&program));
}

#[test]
fn the_publishers_confirm_a_drain() {
    let fixture = Fixture::new();
    add_weights(&fixture);
    let program = fixture.run();
    until_in_sync(&program);
    let before = metric(&program, "mcdns_publish_changes_total");
    let admin = program.admin.to_string();
    run(&["drain", "tokyo-1", "--record", "web", "--over", "1s", "--wait", "--admin", &admin]).expect_code(0);
    assert!(metric(&program, "mcdns_publish_changes_total") > before);
}
