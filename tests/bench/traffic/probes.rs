//! CPU time and memory for probing many HTTP targets, and whether hanging targets delay the others.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, ensure};
use e2e::{backend::Backend, wait_for};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use support::free_address;

use super::{DEADLINE, Federation, address, asker, name, peers};
use crate::{Setup, process::Server, report::Report, statistics::quantile};

const INTERVAL: Duration = Duration::from_secs(10);
/// One target in this many hangs in the second period.
const ONE_IN_HANGS: usize = 10;
const MEGABYTES_PER_MEBIBYTE: f64 = 1.048_576;

/// The result of two intervals of probing.
struct Period {
    cores: f64,
    megabytes: f64,
    /// The 99th percentile and the maximum of the time by which a probe missed its interval, in milliseconds.
    delays: [f64; 2],
}

pub(super) fn measure(setup: &Setup, records: u16, report: &mut Report) -> anyhow::Result<()> {
    let unchecked = Federation::new(records, &json!({}))?;
    // The baseline runs alone, because two processes would share the pages of the binary.
    let baseline = unchecked.run(setup, &json!({}))?;
    thread::sleep(INTERVAL);
    let without_checks = baseline.memory() * MEGABYTES_PER_MEBIBYTE;
    drop(baseline);

    let (targets, maximum) = (u64::from(records) * 2, getrlimit(Resource::Nofile).maximum);
    ensure!(
        maximum.is_none_or(|files| files > targets * 3 / 2),
        "the backends need {} open files; raise `ulimit -Hn`",
        targets * 3 / 2
    );
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
    let port = free_address().port();
    let addresses = (0..records).flat_map(|record| [address(record, 0), address(record, 1)]);
    let mut backends: Vec<Backend> = addresses.map(|address| Backend::start((address, port).into())).collect();
    let check = json!({"protocol": "HTTP", "port": port, "interval": "10s", "timeout": "5s", "failureThreshold": 1});
    let federation = Federation::new(records, &json!({"healthCheck": check}))?;
    let server = federation.run(setup, &json!({}))?;
    for backend in &backends {
        wait_for("every target is probed", || backend.answers().first().copied().ok_or(backend.address));
    }

    let healthy = Period::measure(&server, &backends)?;
    let hanging: Vec<Backend> = backends
        .extract_if(.., {
            let mut index = (0..ONE_IN_HANGS).cycle();
            move |_| index.next() == Some(0)
        })
        .collect();
    hanging.iter().for_each(Backend::hang);
    let impaired = Period::measure(&server, &backends)?;
    asker(&server)?.until(&name(0), &[address(0, 1)], Instant::now(), DEADLINE, INTERVAL / 100)?;

    let what = format!("{targets} HTTP targets every 10 s");
    let both = |unit: &str, of: fn(&Period) -> f64, digits: usize| {
        let (healthy, impaired) = (of(&healthy), of(&impaired));
        (healthy.max(impaired), format!("{healthy:.digits$} {unit}; {impaired:.digits$} while a tenth hang"))
    };
    let (_, measured) = both("cores", |period| period.cores, 3);
    let share = (healthy.cores / 0.15).max(impaired.cores / 0.2);
    report.at_most(format!("{what}: CPU"), "at most 0.15 and 0.2 cores", 1.0, share, measured);
    let (megabytes, measured) = both("MB", |period| period.megabytes, 0);
    report.at_most(format!("{what}: memory of the process"), "at most 100 MB", 100.0, megabytes, measured);
    report.information(
        format!("memory with the same {records} records and no checks"),
        format!("{without_checks:.0} MB"),
    );
    let (_, measured) = both("ms", |period| period.delays[0], 1);
    report.information(format!("{what}: delay of a working target's probe, 99th percentile"), measured);
    let (_, measured) = both("ms", |period| period.delays[1], 1);
    let added = impaired.delays[1] - healthy.delays[1];
    report.at_most("the same, maximum", "at most 100 ms more while some hang", 100.0, added, measured);

    drop(server);
    let addresses: Vec<_> = hanging.into_iter().map(|backend| backend.address).collect();
    backends.extend(addresses.into_iter().map(Backend::start));
    let gdnsd = peers::probing_gdnsd(federation.folder(), records, port)?;
    let count = || backends.iter().map(|backend| backend.answers().len()).sum::<usize>();
    let (probes, before) = (count(), gdnsd.processor_time()?);
    thread::sleep(INTERVAL);
    let cores = (gdnsd.processor_time()? - before) / INTERVAL.as_secs_f64();
    report.information(format!("{what}: CPU of gdnsd"), format!("{cores:.3} cores for {} probes", count() - probes));
    Ok(())
}

impl Period {
    fn measure(server: &Server, backends: &[Backend]) -> anyhow::Result<Self> {
        let (start, before) = (Instant::now(), server.processor_time()?);
        thread::sleep(INTERVAL * 2);
        let cores = (server.processor_time()? - before) / start.elapsed().as_secs_f64();
        let mut delays = Vec::new();
        for backend in backends {
            let delay = |gap: Duration| gap.saturating_sub(INTERVAL).as_secs_f64() * 1e3;
            let probes = backend.answers();
            delays.extend(probes.windows(2).filter(|pair| pair[1] >= start).map(|pair| delay(pair[1] - pair[0])));
            // A probe that is overdue counts too.
            delays.extend(probes.last().map(Instant::elapsed).filter(|gap| *gap > INTERVAL).map(delay));
        }
        let at = |share| quantile(&delays, share).context("no target was probed twice");
        Ok(Self { cores, megabytes: server.memory() * MEGABYTES_PER_MEBIBYTE, delays: [at(0.99)?, at(1.0)?] })
    }
}
