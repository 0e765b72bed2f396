//! The site report: how often the leader writes it, and how soon other servers have its contents.
//!
//! The API servers are simulated in this process. The leader and a host-only server run together, and a new replica
//! joins them at the end.

use std::{
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, anyhow, ensure};
use support::api_server::Fault;

use super::{
    federation::{PAUSE, Served},
    served::{RATE, Restless, SHAPE, flip, restless_among, shape},
};
use crate::{Setup, question::Asker, report::Report, statistics::quantile};

/// One name in this many changes under load, so that every shard changes.
const CHANGING: u32 = 10;
/// How many single changes are timed.
const CHANGES: usize = 200;
/// The pause between an answer and the next change, so that the leader's write rate limit delays no change.
const REST: Duration = Duration::from_millis(200);
/// The timeout for one change.
const DEADLINE: Duration = Duration::from_mins(1);

/// Starts the leader once, and runs all measurements in sequence.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let shape = if setup.small { shape(200) } else { SHAPE };
    let span = Duration::from_secs(if setup.small { 5 } else { 30 });
    let what = format!("{} discovered names over {} members", shape.records, shape.clusters);
    let served = Served::discovered(shape)?;
    let leader = served.start(&setup.mcdns)?;
    served.until_quiet(&leader)?;
    let host_only = served.start_host_only(&setup.mcdns)?;
    let mut asker = Asker::new(host_only.address, Duration::from_millis(100))?;
    let mut slices = restless_among(&served, shape, shape.records / CHANGING)?;

    let before = writes(&served)?;
    ensure!(before > 0.0, "the leader has written no report");
    thread::sleep(span);
    let idle = writes(&served)? - before;
    let measured = format!("{idle} in {} s", span.as_secs());
    report.at_most(format!("{what}, report writes while idle"), "none", 0.0, idle, measured);

    let times = single_changes(&mut slices, &mut asker)?;
    let at = |share| quantile(&times, share).context("nothing was changed");
    let measured = format!("{:.0} ms; 99th percentile {:.0} ms", at(0.5)?, at(0.99)?);
    report.at_most(format!("{what}, change to host-only server, median"), "at most 250 ms", 250.0, at(0.5)?, measured);

    let (rate, behind) = under_load(&served, &mut slices, &mut asker, span)?;
    let measured = format!("{rate:.1} a second; the host-only server is {behind:.1} s behind at the end");
    report.at_most(format!("{what}, report writes at {RATE} changes a second"), "at most 20", 20.0, rate, measured);

    // `start` checks the first name. While this member hangs, only the report has the name's address in that member.
    slices[0].server.fail("", Fault::Hang);
    slices[0].server.cut_watches();
    let seconds = served.start(&setup.mcdns)?.ready_after.as_secs_f64();
    let measured = format!("{seconds:.1} s");
    report.at_most(format!("{what}, new replica with a silent member"), "at most 5 s", 5.0, seconds, measured);
    Ok(())
}

/// The number of writes of SiteReports so far.
fn writes(served: &Served) -> anyhow::Result<f64> {
    Ok(u32::try_from(served.writes().iter().filter(|write| write.contains("/sitereports")).count())?.into())
}

/// Makes slices unready and ready again, one at a time. Returns the milliseconds until each change was answered.
fn single_changes(slices: &mut [Restless], asker: &mut Asker) -> anyhow::Result<Vec<f64>> {
    let mut times = Vec::new();
    for slice in slices.iter_mut().take(CHANGES / 2) {
        for _ in 0..2 {
            thread::sleep(REST);
            let start = Instant::now();
            slice.toggle();
            let (name, wanted) = slice.wanted();
            times.push(asker.until(&name, &wanted, start, DEADLINE, PAUSE)?.as_secs_f64() * 1e3);
        }
    }
    Ok(times)
}

/// Returns the report writes per second during steady changes, and the seconds until the last changes were answered.
///
/// All Services have their first address again afterwards.
fn under_load(
    served: &Served,
    slices: &mut [Restless],
    asker: &mut Asker,
    span: Duration,
) -> anyhow::Result<(f64, f64)> {
    let (stop, made) = (AtomicBool::new(false), AtomicU64::new(0));
    let (before, started) = (writes(served)?, Instant::now());
    thread::scope(|scope| {
        let flipping = scope.spawn(|| flip(slices, &stop, &made));
        thread::sleep(span);
        stop.store(true, Ordering::Relaxed);
        flipping.join().map_err(|_| anyhow!("the changes broke off"))
    })?;
    let (written, seconds) = (writes(served)? - before, started.elapsed().as_secs_f64());
    let changes = f64::from(u32::try_from(made.into_inner())?) / seconds;
    ensure!(changes > f64::from(RATE) * 0.9, "only {changes:.0} changes a second were made");

    let mut until_answered = |slices: &[Restless]| {
        let start = Instant::now();
        for (name, wanted) in slices.iter().map(Restless::wanted) {
            asker.until(&name, &wanted, start, DEADLINE, PAUSE)?;
        }
        anyhow::Ok(start.elapsed().as_secs_f64())
    };
    let behind = until_answered(slices)?;
    slices.iter_mut().filter(|slice| slice.is_moved).for_each(Restless::move_address);
    until_answered(slices)?;
    // Until the DNSEndpoints are written, the leader would take processor time from the next measurement.
    served.until_quiet_since(Instant::now())?;
    Ok((written / seconds, behind))
}
