//! The time from sending a dynamic update to one replica until the other one serves it.
//!
//! The host's API server is simulated in this process, so the time of a real API server and its etcd is not included.

use std::{
    net::Ipv4Addr,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, ensure};
use e2e::nsupdate::{self, Nsupdate};
use support::{federation::Shape, zone::APEX};

use super::{federation::Served, served::SHAPE};
use crate::{Setup, question::Asker, report::Report, statistics::quantile};

/// The pause between two queries for a name that is about to change.
const PAUSE: Duration = Duration::from_micros(200);
/// The pause between an answer and the next update, so that each update is measured alone.
const REST: Duration = Duration::from_millis(20);
/// The timeout for one update.
const DEADLINE: Duration = Duration::from_secs(10);

/// Sends updates to the two replicas in turn.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let served = Served::new(Shape { clusters: 4, regions: 2, records: 40, endpoints: 400, ..SHAPE })?
        .with_config_maps()
        .with_settings(&nsupdate::settings(APEX))?;
    let replicas = [served.start(&setup.mcdns)?, served.start(&setup.mcdns)?];
    let mut clients = replicas.each_ref().map(|replica| Nsupdate::start(replica.address, APEX));
    let (updates, mut times) = (if setup.small { 10 } else { 200 }, Vec::new());
    // The first update of each client is not counted: it includes the start of nsupdate.
    for number in 0..updates + clients.len() {
        let (name, address) = (format!("dynamic-{number}.{APEX}"), Ipv4Addr::new(192, 0, 2, 1));
        let mut other = Asker::new(replicas[(number + 1) % 2].address, Duration::from_millis(100))?;
        thread::sleep(REST);
        let start = Instant::now();
        clients[number % 2].send(&format!("update add {name} 60 A {address}"));
        let time = other.until(&name, &[address], start, DEADLINE, PAUSE)?;
        times.extend((number >= clients.len()).then_some(time.as_secs_f64() * 1e3));
    }
    let codes = clients.map(Nsupdate::finish);
    ensure!(codes == ["NOERROR"; 2], "nsupdate reports {codes:?}");
    let at = |share| quantile(&times, share).context("no update was sent");
    let what = format!("dynamic update to the other replica's answer, slowest of {updates}");
    report.at_most(what, "at most 1 s", 1_000.0, at(1.0)?, format!("{:.1} ms; median {:.1} ms", at(1.0)?, at(0.5)?));
    Ok(())
}
