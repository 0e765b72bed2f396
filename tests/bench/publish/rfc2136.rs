//! How soon `mcdns run` has a change at BIND, and what it writes after a restart.

use std::{
    fs,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use serde_json::{Value, json};
use support::{
    federation::{APEX, Federation, Shape},
    free_address,
    primary::{KEY_SETTINGS, Kind, Primary},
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
    let [directory, file, log] = ["federation", "settings.yaml", "log"].map(|name| folder.path().join(name));
    Federation::new(shape)?.write(&directory)?;
    let settings = json!({
        "version": 1, "serve": {"keys": [KEY_SETTINGS.parse::<Value>()?]},
        "publish": {"manager": "bench", "to": [{"name": "bind", "zones": [APEX], "rfc2136": bind.section()}]},
    });
    fs::write(&file, settings.to_string())?;
    let start = |state: &str| {
        let address = free_address();
        let mut arguments = run_arguments(&directory, address, &folder.path().join(state));
        arguments.extend(["--settings".to_owned(), file.display().to_string()]);
        Server::start(&setup.mcdns, &arguments, address, None, &log)
    };
    let mut asker = Asker::new(bind.address, Duration::from_millis(100))?;
    let mut change = |number| {
        let (targets, began) = ([load_balancer(number)], Instant::now());
        let object = json!({
            "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
            "metadata": {"name": "watched", "namespace": "benchmark"},
            "spec": {"endpoints": [{"dnsName": NAME, "recordType": "A", "targets": targets}]},
        });
        fs::write(directory.join("host/watched.json"), object.to_string())?;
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
    let (serial, _server) = (bind.serial(APEX), start("empty")?);
    sleep(QUIET);
    change(0)?;
    let writes = final_serial(&bind) - serial - 1;
    report.at_most("updates at BIND after a restart without state", "none", 0.0, writes.into(), writes.to_string());
    Ok(())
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
