//! Measures the time from a backend's failure to the changed answer, with the default interval, timeout and threshold.
//!
//! Each backend fails just after it has answered a probe, which is the worst moment.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use e2e::{backend::Backend, wait_for};
use serde_json::json;
use support::free_address;

use super::{DEADLINE, Federation, address, asker, name};
use crate::{Setup, process::Server, report::Report};

/// Half of these records have a backend that stops, and half one that hangs.
const RECORDS: u16 = 10;
/// Interval × threshold + timeout + 100 ms, in seconds.
const LIMIT: f64 = 7.1;
const PAUSE: Duration = Duration::from_millis(2);

/// Measures with one server for each vantage point, until the last of them has changed its answer.
pub(super) fn measure(
    setup: &Setup,
    vantage_points: &[&str],
    retry: Option<&str>,
    report: &mut Report,
) -> anyhow::Result<()> {
    let port = free_address().port();
    let mut check = json!({"protocol": "HTTP", "port": port});
    if let Some(retry) = retry {
        check["retryInterval"] = retry.into();
    }
    let federation = Federation::new(RECORDS, &json!({"healthCheck": check}))?;
    let [dying, _surviving] = [0, 1].map(|cluster| {
        (0..RECORDS).map(|record| Backend::start((address(record, cluster), port).into())).collect::<Vec<_>>()
    });
    let has_peers = vantage_points.len() > 1;
    let run = |probes| federation.run(setup, &if has_peers { json!({"probes": probes}) } else { json!({}) });
    let servers = e2e::peers::settings(federation.folder(), vantage_points).into_iter().map(run);
    let servers = servers.collect::<anyhow::Result<Vec<_>>>()?;
    // Wait one interval, so that every server has probed and has received its peers' results.
    thread::sleep(Duration::from_secs(2));

    let servers = &servers;
    let seconds: Vec<f64> = thread::scope(|scope| {
        let start = |(record, backend)| scope.spawn(move || fail(record, backend, servers));
        let threads: Vec<_> = (0..).zip(dying).map(start).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().ok().context("a backend was not probed")?)
            .collect::<anyhow::Result<_>>()
    })?;
    let [stopped, hung] = [0, 1].map(|first| seconds.iter().skip(first).step_by(2).copied().fold(0.0, f64::max));
    let measured = format!("{stopped:.2} s if it refuses connections, {hung:.2} s if it hangs");
    let timing = retry.map_or_default(|retry| format!(" with retryInterval {retry}"));
    let what = format!("backend death to changed answer{timing}, worst of {RECORDS}");
    if has_peers {
        report.information(format!("{what}, {} vantage points", vantage_points.len()), measured);
    } else if retry.is_some() {
        report.at_most(what, "at most 3 s and 4 s", 1.0, (stopped / 3.0).max(hung / 4.0), measured);
    } else {
        report.at_most(what, "at most 7.1 s", LIMIT, stopped.max(hung), measured);
    }
    Ok(())
}

/// Returns the seconds from the failure of a backend until no server returns its address.
fn fail(record: u16, mut backend: Backend, servers: &[Server]) -> anyhow::Result<f64> {
    let (name, both) = (name(record), [address(record, 0), address(record, 1)]);
    for server in servers {
        asker(server)?.until(&name, &both, Instant::now(), DEADLINE, PAUSE)?;
    }
    let probes = backend.answers().len();
    // The time counts from the probe, and not from the moment at which it is noticed here.
    let death = wait_for("the next probe", || backend.answers().get(probes).copied().ok_or("none yet"));
    if record.is_multiple_of(2) {
        backend.stop();
    } else {
        backend.hang();
    }
    let mut passed = Duration::ZERO;
    for server in servers {
        passed = asker(server)?.until(&name, &both[1..], death, DEADLINE, PAUSE)?;
    }
    Ok(passed.as_secs_f64())
}
