//! A real Prometheus with the shipped alert rules, on a faster clock.

use std::{fmt::Write as _, fs, net::SocketAddr};

use http::Request;
use kube::{Client, Config};
use serde_json::{Value, json};
use support::{
    free_address,
    process::{Process, logged, tool},
    watchdog::Scratch,
};

use crate::{api::RUNTIME, manifests::parse, objects::SYSTEM, programs, server::tail, wait_for};

/// It scrapes and evaluates once a second, until it is dropped.
pub struct Prometheus {
    client: Client,
    _process: Process,
    _scratch: Scratch,
}

/// A replica to scrape.
pub struct Target {
    /// The label `job`.
    pub job: String,
    /// The label `pod`.
    pub pod: String,
    /// Its admin port.
    pub address: SocketAddr,
}

impl Prometheus {
    /// Starts it with the target labels of the Prometheus Operator. In the rules, a minute becomes `minute` seconds, and
    /// `wait` replaces every `for` but zero.
    #[track_caller]
    pub fn start(targets: &[Target], minute: u32, wait: Option<&str>) -> Self {
        let (scratch, address) = (Scratch::new("prometheus"), free_address());
        let shipped = fs::read_to_string(programs::repository().join("deploy/grafana/alerts.yaml")).expect("the rules");
        let mut rules = parse(&shorten(&shipped, minute)).remove(0);
        let list = rules["groups"][0]["rules"].as_array_mut().expect("rules");
        // This rule would measure how busy the test machine is.
        list.retain(|rule| rule["labels"]["reason"] != "slow-updates");
        for rule in list {
            if let Some(wait) = wait.filter(|_| rule["for"] != "0s") {
                rule["for"] = json!(wait);
            }
        }
        let configs = targets.iter().map(|Target { job, pod, address }| {
            json!({"targets": [address], "labels": {"job": job, "namespace": SYSTEM, "pod": pod,
                "service": "mcdns-admin", "container": "mcdns", "endpoint": "admin"}})
        });
        let settings = json!({"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["rules"],
            "scrape_configs": [{"job_name": "mcdns", "static_configs": configs.collect::<Value>()}]});
        for (file, content) in [("rules", rules), ("settings", settings)] {
            fs::write(scratch.file(file), content.to_string()).expect("a writable file");
        }
        let (mut command, log) = (tool("prometheus"), scratch.file("log"));
        command.env_clear().current_dir(scratch.path()).args(["--config.file=settings", "--storage.tsdb.path=data"]);
        let process = Process::spawn_group(logged(command.arg(format!("--web.listen-address={address}")), &log));
        let config = Config::new(format!("http://{address}").parse().expect("a URL"));
        let client = RUNTIME.block_on(async { Client::try_from(config) }).expect("a client");
        let prometheus = Self { client, _process: process, _scratch: scratch };
        wait_for("Prometheus scrapes all targets", || match prometheus.query("up == 1") {
            Ok(up) if up.len() == targets.len() => Ok(()),
            other => Err(format!("{other:?}\n{}", tail(&log))),
        });
        prometheus
    }

    /// The labels of each result of an instant query.
    pub fn query(&self, expression: &str) -> Result<Vec<Value>, String> {
        let mut path = "query?query=".to_owned();
        expression.bytes().for_each(|byte| _ = write!(path, "%{byte:02X}"));
        Ok(items(&self.get(&path)?["result"]).map(|result| result["metric"].clone()).collect())
    }

    /// The pending and firing alerts, with `state`, `labels` and `annotations`. Fails if a rule cannot be evaluated.
    pub fn alerts(&self) -> Result<Vec<Value>, String> {
        let data = self.get("rules")?;
        let rules = || items(&data["groups"][0]["rules"]);
        match rules().find(|rule| rule["health"] != "ok") {
            Some(rule) => Err(format!("{rule:#}")),
            None => Ok(rules().flat_map(|rule| items(&rule["alerts"])).cloned().collect()),
        }
    }

    fn get(&self, path: &str) -> Result<Value, String> {
        let request = Request::get(format!("/api/v1/{path}")).body(Vec::new()).expect("a request");
        let mut response: Value = RUNTIME.block_on(self.client.request(request)).map_err(|error| error.to_string())?;
        Ok(response["data"].take())
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Rewrites every duration in minutes, hours or days.
fn shorten(text: &str, minute: u32) -> String {
    let is_separator = |letter: char| !letter.is_alphanumeric();
    let shorten = |piece: &str| {
        let (word, separator) = piece.split_at(piece.trim_end_matches(is_separator).len());
        let minutes = |(unit, factor): (char, u32)| Some(word.strip_suffix(unit)?.parse::<u32>().ok()? * factor);
        let minutes = [('m', 1), ('h', 60), ('d', 24 * 60)].into_iter().find_map(minutes);
        minutes.map_or_else(|| piece.to_owned(), |minutes| format!("{}s{separator}", minutes * minute))
    };
    text.split_inclusive(is_separator).map(shorten).collect()
}
