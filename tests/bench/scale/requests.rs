//! Requests and changes at a running server. Their cost is its CPU time until they have taken effect.

use std::{
    fs,
    net::SocketAddr,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use e2e::nsupdate::Nsupdate;
use tempfile::TempDir;

use super::{DEADLINE, Files, STATIC_APEX, TARGET, address, ask, name, start, traffic, write_federation};
use crate::{Setup, process::Server, question::Asker, report::Report, statistics::median};

/// Longer than the delay of the review that follows a change.
const REST: Duration = Duration::from_millis(2500);

/// A name, the smaller size, and a function that returns the CPU seconds for a size.
type Request = (&'static str, u32, fn(&Setup, u32) -> anyhow::Result<f64>);

pub(super) const REQUESTS: &[Request] = &[
    ("records in a drain request", 100, |setup, n| drain(setup, "POST /api/v1/clusters/c0/drain?", n)),
    ("records in a drain preview", 100, |setup, n| drain(setup, "GET /api/v1/simulate?action=drain&cluster=c0&", n)),
    ("one change, by the records of a Drain with a typo", 100, change_beside_typo),
    // A message holds 3,700 records only if they share their name.
    ("addresses of one name in an update", 370, |setup, n| update(setup, &additions((0..n).map(|i| (0, i))))),
    ("names in an update", 250, |setup, n| update(setup, &additions((0..n).map(|i| (i, i))))),
    ("simultaneous updates of 13,000 dynamic records", 12, simultaneous_updates),
];

struct Running {
    server: Server,
    admin: SocketAddr,
    directory: PathBuf,
    _folder: TempDir,
}

pub(super) fn measure(setup: &Setup, (what, size, run): &Request, report: &mut Report) -> anyhow::Result<()> {
    let seconds = |size| {
        let runs = (0..setup.rounds).map(|_| run(setup, size)).collect::<anyhow::Result<Vec<_>>>()?;
        median(&runs).context("no rounds")
    };
    let (small, large) = (seconds(*size)?, seconds(size * 10)?);
    let measured = format!("CPU {:.1}x ({large:.3} s)", large / small);
    report.at_most(format!("{what}, {size} to {}", size * 10), "at most 15x", TARGET, large / small, measured);
    Ok(())
}

impl Running {
    fn new(setup: &Setup, files: Files) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir().context("no temporary folder")?;
        let directory = write_federation(folder.path(), files)?;
        let (server, admin) = start(setup, &directory, true)?;
        Ok(Self { server, admin, directory, _folder: folder })
    }

    /// Waits until earlier work is done, and returns the server's CPU seconds during `action`.
    fn time(&self, action: impl FnOnce() -> anyhow::Result<()>) -> anyhow::Result<f64> {
        thread::sleep(REST);
        ask(self.admin, "GET /api/v1/drains")?;
        let before = self.server.processor_time()?;
        action()?;
        Ok(self.server.processor_time()? - before)
    }

    fn client(&self) -> Nsupdate {
        Nsupdate::start(self.server.address, STATIC_APEX)
    }
}

fn drain(setup: &Setup, route: &str, count: u32) -> anyhow::Result<f64> {
    let running = Running::new(setup, traffic::with_records(count, []))?;
    let records: Vec<_> = (0..count).map(|i| format!("o{i}")).collect();
    running.time(|| ask(running.admin, &format!("{route}records={}", records.join(","))))
}

fn change_beside_typo(setup: &Setup, count: u32) -> anyhow::Result<f64> {
    let running = Running::new(setup, traffic::with_typo(count))?;
    let mut asker = Asker::new(running.server.address, Duration::from_secs(1))?;
    let (path, text) = traffic::second_ingress(1, 2 * count);
    let wanted = [address(1).parse()?, address(2 * count).parse()?];
    running.time(|| {
        fs::write(running.directory.join(path), text)?;
        asker.until(&name(1), &wanted, Instant::now(), DEADLINE, Duration::from_millis(20)).map(drop)
    })
}

fn update(setup: &Setup, lines: &str) -> anyhow::Result<f64> {
    let running = Running::new(setup, Files::new())?;
    running.time(|| send(vec![(running.client(), lines.to_owned())]))
}

fn simultaneous_updates(setup: &Setup, count: u32) -> anyhow::Result<f64> {
    const STORED: u32 = 13_000;
    let running = Running::new(setup, Files::new())?;
    for first in (0..STORED).step_by(1000) {
        send(vec![(running.client(), additions((first..first + 1000).map(|i| (i, 0))))])?;
    }
    let updates = (0..count).map(|i| (running.client(), additions([(STORED + i, 0)]))).collect();
    running.time(|| send(updates))
}

/// Sends all updates before it waits for any, and fails unless all succeed.
fn send(mut updates: Vec<(Nsupdate, String)>) -> anyhow::Result<()> {
    for (client, lines) in &mut updates {
        client.send(lines);
    }
    let failed: Vec<_> =
        updates.into_iter().map(|(client, _)| client.finish()).filter(|code| code != "NOERROR").collect();
    ensure!(failed.is_empty(), "{} updates failed, the first with {}", failed.len(), failed[0]);
    Ok(())
}

/// The lines that add records, each given as the numbers of its name and its address.
fn additions(records: impl IntoIterator<Item = (u32, u32)>) -> String {
    let line = |(name, target): (u32, u32)| format!("update add {name:x}.{STATIC_APEX} 60 A {}", address(target));
    records.into_iter().map(line).collect::<Vec<_>>().join("\n")
}
