//! A real Prometheus watches two linked sites with the shipped rules: `cargo xtask test --only alerts`.

#![allow(clippy::print_stderr, reason = "the timeline of a failed test")]

mod fleet;
mod table;

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use e2e::{network, objects::SYSTEM, programs, prometheus::Prometheus};
use serde_json::Value;

use fleet::{Fleet, SITES};
use table::{FAULTS, ROUTINE, Row, TEAM_FAULTS};

/// The expected alerts must last this long, so that every replica is scraped again.
const STABLE: Duration = Duration::from_secs(3);

#[test]
fn each_fault_fires_its_alert_and_routine_work_fires_none() {
    let _installed = [programs::kube_apiserver(), programs::helm(), programs::other_version()];
    network::isolated(2, |network| {
        let fleet = Fleet::install(network);
        table::deploy(&fleet);
        // Restarts take their real time, so routine work gets a sixth of each wait.
        let prometheus = Prometheus::start(&fleet.targets(), 10, None);
        let mut proof = Proof { fleet, prometheus, failures: Vec::new() };
        for (what, action) in ROUTINE {
            let started = Instant::now();
            action(&mut proof.fleet);
            proof.until_firing(what, &[]);
            proof.check_history(what, started, ".*", &[]);
        }

        proof.prometheus = Prometheus::start(&proof.fleet.targets(), 1, Some("10s"));
        proof.until_firing("no fault", &[]);
        proof.run("the faults of teams", TEAM_FAULTS);
        for row in FAULTS {
            proof.run(row.fault, std::slice::from_ref(row));
        }
        proof.check("the dashboard", check_dashboard(&proof.prometheus));
        assert!(proof.failures.is_empty(), "{}", proof.failures.join("\n"));
    });
}

/// Collects failures, so that one run reports all of them.
struct Proof<'a> {
    fleet: Fleet<'a>,
    prometheus: Prometheus,
    failures: Vec<String>,
}

impl Proof<'_> {
    /// Causes these faults together, and then repairs them.
    fn run(&mut self, what: &str, rows: &[Row]) {
        let (started, mut expected) = (Instant::now(), Vec::new());
        for row in rows {
            (row.cause)(&mut self.fleet);
            expected.extend(row.alerts.iter().flat_map(|line| match line.strip_prefix("both") {
                Some(rest) => SITES.map(|site| format!("{site}{rest}")).to_vec(),
                None => vec![(*line).to_owned()],
            }));
        }
        self.until_firing(what, &expected);
        for row in rows {
            (row.repair)(&mut self.fleet);
        }
        self.until_firing(&format!("{what}, repaired"), &[]);
        self.check_history(what, started, "critical", &expected);
    }

    /// Waits until exactly these alerts fire, and none is pending; less long after a failure.
    fn until_firing(&mut self, what: &str, expected: &[String]) {
        let deadline = Instant::now() + if self.failures.is_empty() { e2e::PATIENCE } else { e2e::PATIENCE / 3 };
        let mut last_wrong = Instant::now();
        loop {
            match self.prometheus.alerts().and_then(|alerts| compare(&alerts, expected)) {
                Err(_) if Instant::now() < deadline => last_wrong = Instant::now(),
                Ok(()) if last_wrong.elapsed() < STABLE => {}
                result => return self.check(what, result),
            }
            thread::sleep(Duration::from_millis(500));
        }
    }

    /// Checks that no other alert of this severity has fired, however briefly.
    fn check_history(&mut self, what: &str, since: Instant, severity: &str, expected: &[String]) {
        let range = since.elapsed().as_millis();
        let query = format!("count_over_time(ALERTS{{alertstate='firing',severity=~'{severity}'}}[{range}ms])");
        let result = self.prometheus.query(&query).and_then(|fired| {
            none(
                fired.iter().map(describe).filter(|line| !expected.contains(line)).map(|line| format!("fired: {line}")),
            )
        });
        self.check(&format!("{what}, other alerts"), result);
    }

    fn check(&mut self, what: &str, result: Result<(), String>) {
        let now = jiff::Timestamp::now();
        let Err(error) = result else { return eprintln!("{now:.0} ok: {what}") };
        eprintln!("{now:.0} FAILED: {what}\n{error}");
        self.failures.push(format!("{what}\n{error}"));
        self.fleet.sites.save_logs(&self.failures.len().to_string());
    }
}

/// An alert in the notation of the table.
fn describe(labels: &Value) -> String {
    let label = |name: &str| labels[name].as_str().unwrap_or_default();
    let owner = match (label("scope"), label("namespace")) {
        ("installation", SYSTEM) => "operators".to_owned(),
        (scope, namespace) => format!("{scope} {namespace}"),
    };
    let [job, severity, name, subject, reason] = ["job", "severity", "alertname", "subject", "reason"].map(label);
    format!("{job} | {owner} | {severity} | {name} | {} | {reason}", subject.replace(SYSTEM, "~"))
}

fn compare(alerts: &[Value], expected: &[String]) -> Result<(), String> {
    let (mut missing, mut wrong) = (expected.to_vec(), Vec::new());
    for alert in alerts {
        let (line, summary) =
            (describe(&alert["labels"]), alert["annotations"]["summary"].as_str().unwrap_or_default());
        match missing.iter().position(|one| *one == line && alert["state"] == "firing") {
            Some(index) => _ = missing.remove(index),
            None => wrong.push(format!("{}: {line}", alert["state"])),
        }
        if !alert["labels"]["subject"].as_str().is_some_and(|subject| summary.starts_with(subject)) {
            wrong.push(format!("a summary without its subject: {summary}"));
        }
    }
    none(missing.iter().map(|line| format!("missing: {line}")).chain(wrong))
}

/// Prometheus must accept every query, and those of the open panels must have had data.
fn check_dashboard(prometheus: &Prometheus) -> Result<(), String> {
    let text = fs::read_to_string(programs::repository().join("deploy/grafana/mcdns.json")).expect("the dashboard");
    let text = text.replace("$job", ".*").replace("$pod", ".*").replace("$__rate_interval", "1m");
    let dashboard: Value = serde_json::from_str(&text).expect("JSON");
    let items = |list: &Value| list.as_array().cloned().unwrap_or_default();
    let (open, mut wrong) = (items(&dashboard["panels"]), Vec::new());
    for panel in open.iter().flat_map(|row| items(&row["panels"])).chain(open.iter().cloned()) {
        for target in items(&panel["targets"]) {
            match prometheus.query(&format!("({})[1h:5s]", target["expr"].as_str().expect("a query"))) {
                Ok(series) if !series.is_empty() || !open.contains(&panel) => {}
                result => wrong.push(format!("{}: {result:?}", panel["title"])),
            }
        }
    }
    none(wrong.into_iter())
}

fn none(errors: impl Iterator<Item = String>) -> Result<(), String> {
    let lines: Vec<String> = errors.map(|error| format!("  {error}")).collect();
    if lines.is_empty() { Ok(()) } else { Err(lines.join("\n")) }
}
