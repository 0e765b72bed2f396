//! Measures how soon a change in `mcdns run` reaches BIND, and what mcdns writes after a restart.

use std::{
    fs,
    path::Path,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use serde_json::{Value, json};
use support::{
    federation::{APEX, Federation, Shape},
    free_address,
    primary::{FORBIDDEN, KEY_SETTINGS, Kind, Primary},
};

use crate::{
    Setup,
    directory::run_arguments,
    follow::load_balancer,
    process::Server,
    question::Asker,
    report::Report,
    statistics::{median, quantile},
};

const CHANGES: u8 = 100;
const DEADLINE: Duration = Duration::from_mins(1);
const POLL: Duration = Duration::from_millis(1);
/// Publishing has ended if the serial stays the same for this long.
const QUIET: Duration = Duration::from_secs(3);
const NAME: &str = "watched.example.com";

/// Times each change from the write of a file to BIND's first answer with the new address.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let records = if setup.small { 200 } else { 2000 };
    let endpoints = 2 * records;
    let shape = Shape { clusters: 2, regions: 2, availability_zones: 1, records, clusters_per_record: 2, endpoints };
    let (folder, bind) = (tempfile::tempdir()?, Primary::start(Kind::Bind, &[(APEX, "")]));
    Federation::new(shape)?.write(&folder.path().join("federation"))?;
    let start = |state| start(setup, folder.path(), &bind, state);
    let mut asker = Asker::new(bind.address, Duration::from_millis(100))?;
    let mut change = |number| {
        let (targets, began) = ([load_balancer(number)], Instant::now());
        write(folder.path(), "watched", [NAME.to_owned()], number)?;
        anyhow::Ok(asker.until(NAME, &targets, began, DEADLINE, POLL)?.as_secs_f64() * 1e3)
    };

    let server = start("state")?;
    change(0)?;
    final_serial(&bind);
    let names = bind.records(APEX).iter().filter(|record| record.starts_with("_owner-")).count();
    let times = (1..=CHANGES).map(&mut change).collect::<anyhow::Result<Vec<_>>>()?;
    let slow = quantile(&times, 0.99).context("nothing was measured")?;
    let measured = format!("{slow:.1} ms, median {:.1} ms", median(&times).unwrap_or_default());
    let what = format!("file write to BIND's answer, {names} names, 99th percentile");
    report.at_most(what, "at most 100 ms", 100.0, slow, measured);
    drop(server);

    // One change proves that the new process publishes. It is not counted.
    let (serial, server) = (bind.serial(APEX), start("empty")?);
    sleep(QUIET);
    change(0)?;
    let writes = final_serial(&bind) - serial - 1;
    report.at_most("updates at BIND after a restart without state", "none", 0.0, writes.into(), writes.to_string());
    drop(server);
    measure_under_stress(setup, report)
}

fn final_serial(bind: &Primary) -> u32 {
    loop {
        let serial = bind.serial(APEX);
        sleep(QUIET);
        if bind.serial(APEX) == serial {
            return serial;
        }
    }
}

/// Times a failover behind refused names and after an outage, and compares two sizes of a first publication.
fn measure_under_stress(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let mut stage = Stage::start(setup, 0)?;
    let mut times = Vec::new();
    for round in 1..=9 {
        let refusals = stage.bind.log().matches("(REFUSED)").count();
        stage.write("refused", (0..250).map(|index| format!("r{round}-{index}.{FORBIDDEN}.{APEX}")), 0)?;
        let began = Instant::now();
        while stage.bind.log().matches("(REFUSED)").count() == refusals {
            anyhow::ensure!(began.elapsed() < DEADLINE, "BIND refuses nothing");
            sleep(POLL);
        }
        stage.write("watched", [NAME.to_owned()], round)?;
        times.push(stage.until(round)?);
        sleep(QUIET);
    }
    let slowest = times.into_iter().fold(0.0, f64::max);
    report.at_most(
        "failover behind 250 refused names, slowest of 9",
        "at most 1 s",
        1.0,
        slowest,
        format!("{slowest:.2} s"),
    );

    stage.bind.stop();
    stage.write("watched", [NAME.to_owned()], 0)?;
    sleep(Duration::from_secs(if setup.small { 8 } else { 65 }));
    stage.bind.restart();
    let time = stage.until(0)?;
    report.at_most("failover after BIND returns from an outage", "at most 5 s", 5.0, time, format!("{time:.2} s"));
    drop(stage);

    let names = if setup.small { 1000 } else { 10_000 };
    let cost = |names| Stage::start(setup, names)?.server.processor_time();
    let (small, large) = (cost(names)?, cost(10 * names)?);
    let (what, ratio) =
        (format!("processor time of a first publication, {names}0 against {names} names"), large / small);
    report.at_most(what, "at most 12 times", 12.0, ratio, format!("{ratio:.1} times ({large:.2} and {small:.2})"));
    Ok(())
}

/// BIND, and a server that publishes DNSEndpoints to it.
struct Stage {
    server: Server,
    bind: Primary,
    folder: tempfile::TempDir,
}

impl Stage {
    /// Returns once this many names are published. [`NAME`] sorts after them, so it is sent last.
    fn start(setup: &Setup, names: usize) -> anyhow::Result<Self> {
        let (folder, bind) = (tempfile::tempdir()?, Primary::start(Kind::Bind, &[(APEX, "")]));
        let shape =
            Shape { clusters: 1, regions: 1, availability_zones: 1, records: 1, clusters_per_record: 1, endpoints: 1 };
        Federation::new(shape)?.write(&folder.path().join("federation"))?;
        for part in 0..names / 1000 {
            write(folder.path(), &format!("p{part}"), (0..1000).map(|index| format!("n{part}-{index}.{APEX}")), 0)?;
        }
        write(folder.path(), "watched", [NAME.to_owned()], 0)?;
        let stage = Self { server: start(setup, folder.path(), &bind, "state")?, bind, folder };
        stage.until(0)?;
        Ok(stage)
    }

    fn write(&self, object: &str, names: impl IntoIterator<Item = String>, number: u8) -> anyhow::Result<()> {
        write(self.folder.path(), object, names, number)
    }

    /// The seconds until BIND has this load balancer at [`NAME`].
    fn until(&self, number: u8) -> anyhow::Result<f64> {
        let mut asker = Asker::new(self.bind.address, Duration::from_millis(100))?;
        Ok(asker.until(NAME, &[load_balancer(number)], Instant::now(), 5 * DEADLINE, 10 * POLL)?.as_secs_f64())
    }
}

fn start(setup: &Setup, folder: &Path, bind: &Primary, state: &str) -> anyhow::Result<Server> {
    let (file, address) = (folder.join("settings.yaml"), free_address());
    let settings = json!({
        "version": 1,
        "serve": {"keys": [KEY_SETTINGS.parse::<Value>()?]},
        "publish": {"manager": "bench", "to": [{"name": "bind", "zones": [APEX], "rfc2136": bind.section()}]},
    });
    fs::write(&file, settings.to_string())?;
    let mut arguments = run_arguments(&folder.join("federation"), address, &folder.join(state));
    arguments.extend(["--settings".to_owned(), file.display().to_string()]);
    Server::start(&setup.mcdns, &arguments, address, None, &folder.join("log"))
}

/// Writes a DNSEndpoint that points these names at a load balancer.
fn write(folder: &Path, object: &str, names: impl IntoIterator<Item = String>, number: u8) -> anyhow::Result<()> {
    let entry = |name| json!({"dnsName": name, "recordType": "A", "targets": [load_balancer(number)]});
    let text = json!({
        "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
        "metadata": {"name": object, "namespace": "benchmark"},
        "spec": {"endpoints": names.into_iter().map(entry).collect::<Vec<_>>()},
    });
    Ok(fs::write(folder.join(format!("federation/host/{object}.json")), text.to_string())?)
}
