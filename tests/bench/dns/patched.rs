//! Measures the CPU time per query while the snapshot changes a thousand times per second.
//!
//! The server is a second process of this program. It runs the same [`Server`] as mcdns, and an additional thread that
//! patches one name at a time. Only the thread that answers queries is measured, because patching costs the same
//! without any queries. That thread is affected in two ways: it gets a different snapshot for each batch, and newly
//! written nodes are not in its CPU cache.

use std::{
    collections::BTreeMap,
    fs,
    net::SocketAddr,
    path::Path,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, bail};
use mcdns_dns::{OwnerName, RecordType, Rrset};
use mcdns_serve::{Listener, PolicyStore, Server, SnapshotStore};
use mcdns_zone::{Entry, Patch, Snapshot, ZonePatch, assembly, master};

use super::{
    Zone,
    contender::{Contender, ratio},
    load::{Over, Questions, dnsperf},
    servers,
};
use crate::{
    Setup,
    report::{Report, progress, say},
    statistics::median,
};

/// Patches per second.
const RATE: u32 = 1_000;
/// The name prefix of the server's UDP threads. A number follows it.
const THREADS: &str = "udp-";
/// The step between changed names. It is a prime, so that the changes are spread over all names.
const STRIDE: usize = 7919;
/// The server prints its patch count at this interval, in patches.
const TELL: usize = 100;

/// Measures with and without patches in turn. Each run has its own process, so the idle server has the core to itself.
pub(super) fn measure(setup: &Setup, of: &Zone, report: &mut Report) -> anyhow::Result<()> {
    let file = of.folder().join("questions");
    let questions = Questions { file: &file, seconds: setup.seconds, rate: None, over: Over::Udp };
    let (mut idle, mut patched) = (Vec::new(), Vec::new());
    for round in 1..=setup.rounds {
        for (name, rate, costs) in [("idle", 0, &mut idle), ("patched", RATE, &mut patched)] {
            let mut contender = Contender::new(name, servers::patched(of.folder(), rate)?);
            let log = of.folder().join("patched.log");
            let (before, start) = (told(&log), Instant::now());
            contender.measure_time(
                round,
                |server| server.time_of_threads(THREADS),
                |server| dnsperf(server, questions),
            )?;
            let rate_seen = f64::from(told(&log) - before) / start.elapsed().as_secs_f64();
            if rate_seen < f64::from(rate) * 0.9 {
                bail!("only {rate_seen:.0} patches a second were made");
            }
            progress(format_args!("round {round}: {rate_seen:.0} patches a second"));
            costs.append(&mut contender.costs);
        }
    }
    let of = |costs: &[f64]| median(costs).context("no round was measured");
    let ratio = ratio(&patched, idle.iter().copied())?;
    let measured = format!("{ratio:.2} times ({:.2} µs, idle {:.2} µs)", of(&patched)?, of(&idle)?);
    report.at_most(
        "the same while the snapshot is patched 1,000 times a second",
        "at most 1.10 times idle",
        1.10,
        ratio,
        measured,
    );
    Ok(())
}

/// Serves the zone and patches it `rate` times per second, until the process is terminated.
pub(crate) fn serve(file: &Path, address: SocketAddr, rate: u32) -> anyhow::Result<()> {
    let text = fs::read_to_string(file).with_context(|| format!("{} cannot be read", file.display()))?;
    let apex = OwnerName::parse(support::zone::APEX)?;
    let name: Arc<str> = file.display().to_string().into();
    let nothing_included = &mut |_: &str, _: &Arc<str>| Err("nothing is included here".to_owned());
    let (records, _) = master::read(&text, &name, &apex, nothing_included);
    drop(text);
    let contents = assembly::assemble(&apex, records).0.context("the file gives no zone")?;
    let store = Arc::new(SnapshotStore::new(Snapshot::default().with_zone(&contents)?));
    let _server = Server::bind(&[Listener::plain(address)], 1, &store, &PolicyStore::default())?;
    if rate == 0 {
        loop {
            thread::park();
        }
    }
    let entries: Vec<(OwnerName, Entry)> = store
        .load()
        .zone(&apex)
        .into_iter()
        .flat_map(mcdns_zone::Zone::entries)
        .filter(|(_, entry)| has_addresses(entry))
        .collect();
    if entries.is_empty() {
        bail!("the zone has no addresses to change");
    }
    let start = Instant::now();
    for number in 0_usize.. {
        let (name, entry) = &entries[number * STRIDE % entries.len()];
        let names = BTreeMap::from([(name.clone(), Some(with_other_addresses(entry, number)))]);
        let changes = ZonePatch { names, ..ZonePatch::default() };
        let patch = Patch { zones: [(apex.clone(), changes)].into(), ..Patch::default() };
        let next = store.load().apply(&patch)?;
        store.store(next);
        if number % TELL == 0 {
            say(format_args!("{number}"));
        }
        // The schedule is relative to the start, not to the previous patch, so the loop catches up after a delay.
        let due = Duration::from_secs(1) / rate * u32::try_from(number + 1)?;
        thread::sleep(due.saturating_sub(start.elapsed()));
    }
    Ok(())
}

/// Returns the last patch count in the server's log.
fn told(log: &Path) -> u32 {
    let text = fs::read_to_string(log).unwrap_or_default();
    text.lines().rev().find_map(|line| line.parse().ok()).unwrap_or_default()
}

fn has_addresses(entry: &Entry) -> bool {
    entry.rrsets.iter().any(|rrset| rrset.record_type == RecordType::A)
}

/// Returns the entry with the same number of addresses, but different ones.
fn with_other_addresses(entry: &Entry, number: usize) -> Entry {
    let mut changed = entry.clone();
    for rrset in changed.rrsets.iter_mut().filter(|rrset| rrset.record_type == RecordType::A) {
        let data = rrset.data().iter().map(|address| {
            let mut address = address.clone();
            if let [_, _, third, fourth] = &mut *address {
                [*third, *fourth] = u16::try_from(number & 0xffff).unwrap_or_default().to_be_bytes();
            }
            address
        });
        *rrset = Rrset::new(rrset.record_type, rrset.ttl, data.collect());
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_name_has_as_many_addresses_and_none_of_before() {
        let addresses = vec![Box::from([10, 0, 1, 2]), Box::from([10, 1, 1, 2])];
        let entry = Entry::fixed(vec![Rrset::new(RecordType::A, 60, addresses)]);
        let changed = with_other_addresses(&entry, 65_536 + 1_027);
        assert!(has_addresses(&changed));
        assert_eq!(changed.rrsets[0].data(), [Box::from([10, 0, 4, 3]), Box::from([10, 1, 4, 3])]);
    }

    #[test]
    fn the_last_number_told_counts() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let log = folder.path().join("log");
        assert_eq!(told(&log), 0);
        fs::write(&log, "0\n1000\nended\n").expect("written");
        assert_eq!(told(&log), 1000);
    }
}
