//! Compares the mcdns server with NSD, Knot, BIND, hickory-server, CoreDNS and a UDP echo server. Measures the CPU time
//! per query over each transport, memory, and the time to load and to transfer a large zone.
//!
//! ```text
//!   core 0: the server         core 1: the load
//! ```
//!
//! One load generator cannot saturate a fast server, so the result is CPU time per query instead of queries per second.
//! The servers take turns in each round, and ratios are computed within a round, so that other load on the machine
//! affects all servers equally.

mod clients;
pub(crate) mod contender;
pub(crate) mod hickory;
pub(crate) mod load;
pub(crate) mod patched;
mod secured;
pub(crate) mod servers;
mod size;
mod streams;
mod transfer;
mod udp;

use std::{fs, path::Path};

use anyhow::{Context, bail};
use support::zone;

use crate::{
    Setup,
    report::{Report, progress},
};

/// A zone file, with a query file for it.
#[derive(Debug)]
struct Zone {
    folder: tempfile::TempDir,
    names: u32,
}

/// Runs all DNS server benchmarks. One that fails does not stop the others.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    if std::thread::available_parallelism()?.get() < 2 {
        bail!("two cores are needed, one for the server and one for the load");
    }
    let small = Zone::new(10_000)?;
    attempt(report, "processor time per query", |report| udp::measure(setup, &small, report));
    attempt(report, "against CoreDNS", |report| udp::measure_coredns(setup, &small, report));
    if let Some(instructions) = setup.instructions {
        let what = "own instructions per query, without the kernel's";
        report.at_most(what, "at most 1,000", 1_000.0, instructions, format!("{instructions:.0}"));
    }
    attempt(report, "patches", |report| patched::measure(setup, &small, report));
    attempt(report, "connections that are kept", |report| streams::measure(setup, &small, report));
    attempt(report, "memory for 70,000 names", |report| size::measure(setup, &small, "70,000", report));
    // Each Service has 11.7 records on average, so this zone has a million records.
    let records = Zone::new(85_470)?;
    attempt(report, "AXFR", |report| transfer::measure(setup, &records, report));
    drop(records);
    let large = Zone::new(142_857)?;
    attempt(report, "1,000,000 names", |report| size::measure(setup, &large, "1,000,000", report));
    Ok(())
}

fn attempt(report: &mut Report, what: &str, measure: impl FnOnce(&mut Report) -> anyhow::Result<()>) {
    if let Err(error) = measure(report) {
        progress(format_args!("{what} failed: {error:#}"));
        report.failed(what, &error);
    }
}

impl Zone {
    /// Writes a zone for this number of Services, each with seven names.
    fn new(services: u32) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir().context("no temporary folder")?;
        let made = zone::services(services);
        fs::write(folder.path().join("example.com.zone"), made.master_file)?;
        fs::write(folder.path().join("questions"), made.questions)?;
        Ok(Self { folder, names: services * 7 })
    }

    fn folder(&self) -> &Path {
        self.folder.path()
    }
}
