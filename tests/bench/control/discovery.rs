//! Start, memory and latency with names that are discovered from labels, and no record objects.
//!
//! The API servers are part of this program. The latency runs from storing an object there to the first changed answer,
//! so it includes encoding the event, TLS and the query: it is an upper bound of what mcdns adds.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use support::federation::Shape;

use super::{
    federation::Served,
    served::{SHAPE, restless},
};
use crate::{Setup, question::Asker, report::Report, statistics::quantile};

/// How often each of the chosen slices changes.
const ROUNDS: u32 = 10;
/// Between two queries for a name that is about to change.
const PAUSE: Duration = Duration::from_micros(50);
/// Between an answer and the next change, so that each change is measured alone.
const REST: Duration = Duration::from_millis(50);
/// When to give up on a change.
const DEADLINE: Duration = Duration::from_secs(10);

/// Starts mcdns without state, and then changes one EndpointSlice at a time.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let shape = if setup.small { Shape { records: 200, endpoints: 1_600, ..SHAPE } } else { SHAPE };
    let served = Served::discovered(shape)?;
    let started = served.start(setup)?;
    let Shape { records, clusters, clusters_per_record, .. } = shape;
    let what = format!("{records} discovered services, each in {clusters_per_record} of {clusters} members");
    let seconds = started.ready_after.as_secs_f64();
    report.at_most(format!("{what}, start to ready"), "at most 5 s", 5.0, seconds, format!("{seconds:.1} s"));
    served.until_quiet(&started)?;
    let memory = started.server.memory();
    report.at_most(format!("{what}, memory"), "at most 300 MB", 286.1, memory, format!("{memory:.0} MiB"));

    let (mut slices, mut times) = (restless(&served, shape)?, Vec::new());
    let mut asker = Asker::new(started.address, Duration::from_millis(100))?;
    for _ in 0..ROUNDS {
        for slice in &mut slices {
            thread::sleep(REST);
            let start = Instant::now();
            slice.toggle();
            let (name, wanted) = slice.wanted();
            times.push(asker.until(&name, &wanted, start, DEADLINE, PAUSE)?.as_secs_f64() * 1e3);
        }
    }
    let at = |share| quantile(&times, share).context("nothing was changed");
    let measured = format!("{:.2} ms; 99th percentile {:.2} ms", at(0.5)?, at(0.99)?);
    report.at_most(format!("{what}, event to answer, median"), "at most 2 ms", 2.0, at(0.5)?, measured);
    Ok(())
}
