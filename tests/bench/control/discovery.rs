//! The leader's memory, start time and cost of changes, with labelled Services that are each in 4 of 20 members.

use std::{
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use e2e::programs::try_output;

use super::{
    cases::{self, Case, Rows},
    federation::{START, Served},
    leader::Leader,
    served::{restless_among, shape},
};
use crate::{Setup, question::Asker, report::Report, statistics::quantile};

/// How long the members do not respond after the first start.
const DELAY: Duration = Duration::from_secs(20);
/// The targets for resident memory and its peak, in MiB.
const RESIDENT: Option<f64> = Some(250.0);
const PEAK: Option<f64> = Some(400.0);
/// How many Nodes join, one at a time.
const NODES: u32 = 2;
/// How many slices become unready, and then ready again.
const SLICES: u32 = 80;
/// The pause between two queries for a name that is about to change.
const PAUSE: Duration = Duration::from_micros(50);
/// The pause between an answer and the next change, so that each change is measured alone.
const REST: Duration = Duration::from_millis(50);

pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let case = |(name, size)| Case { name, size, prepare, measure: costs };
    cases::run(setup, &[("medium", 1_000), ("large", 10_000)].map(case), report)
}

fn prepare(_: &Setup, program: &Path, size: u32) -> anyhow::Result<Leader> {
    Leader::start(program, Served::discovered(shape(size))?, DELAY)
}

fn costs(leader: &mut Leader, rows: &mut Rows<'_>) -> anyhow::Result<()> {
    memory(leader, "first start with late members", rows)?;
    leader.replace()?;
    rows.add("new replica, until ready", leader.started.ready_after.as_secs_f64(), "s", Some(5.0));
    latency(leader, rows)?;
    leader.until_idle()?;
    memory(leader, "new replica", rows)?;

    let (idle, mut busy) = (leader.until_idle()?, 0.0);
    for member in 0..NODES {
        leader.add_node(member, "second")?;
        busy += leader.until_idle()? / f64::from(NODES);
    }
    rows.add("a Node joins, CPU time above idle", (busy - idle).max(0.0), "s", Some(0.05));

    let (mut simulate, start) = (Command::new(&leader.program), Instant::now());
    simulate.env_clear().args(["simulate", "--fail-region=region-00", &format!("--admin={}", leader.started.admin)]);
    try_output(&mut simulate).map_err(|error| anyhow::anyhow!("simulate: {error:.500}"))?;
    rows.add("simulate a region's loss", start.elapsed().as_secs_f64(), "s", None);
    rows.add("peak with simulate", leader.started.server.peak_memory()?, "MiB", PEAK);
    Ok(())
}

fn memory(leader: &Leader, when: &str, rows: &mut Rows<'_>) -> anyhow::Result<()> {
    let server = &leader.started.server;
    rows.add(&format!("{when}, resident"), server.resident_memory()?, "MiB", RESIDENT);
    rows.add(&format!("{when}, anonymous"), server.anonymous_memory()?, "MiB", None);
    rows.add(&format!("{when}, peak"), server.peak_memory()?, "MiB", PEAK);
    Ok(())
}

/// Measures the time from storing an EndpointSlice in a member to the changed answer. This includes encoding the watch
/// event, TLS and the query.
fn latency(leader: &Leader, rows: &mut Rows<'_>) -> anyhow::Result<()> {
    let mut slices = restless_among(&leader.served, leader.served.federation.shape(), SLICES)?;
    let mut times = Vec::new();
    let mut asker = Asker::new(leader.started.address, Duration::from_millis(100))?;
    for _ in 0..2 {
        for slice in &mut slices {
            thread::sleep(REST);
            let start = Instant::now();
            slice.toggle();
            let (name, wanted) = slice.wanted();
            times.push(asker.until(&name, &wanted, start, START, PAUSE)?.as_secs_f64() * 1e3);
        }
    }
    let at = |share| quantile(&times, share).context("nothing was changed");
    rows.add("event to answer, median", at(0.5)?, "ms", Some(2.0));
    rows.add("event to answer, 99th percentile", at(0.99)?, "ms", None);
    Ok(())
}
