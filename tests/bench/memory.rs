//! The memory of `mcdns run` on large directories, without saved state, with it, and with views.

use std::{
    fs,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, ensure};
use serde_json::json;
use support::{
    federation::{DOMAIN, Federation, Shape},
    free_address,
};

use crate::{
    Setup, directory::run_arguments, dns::contender::report_ratio, process::Server, question::Asker, report::Report,
    statistics::median_and_range, traffic::weighted_peers,
};

/// The timeout for mcdns to start.
const DEADLINE: Duration = Duration::from_mins(5);
/// The weights of the three clusters.
const WEIGHTS: [u32; 3] = [50, 30, 20];

/// The source of the Services' DNS names.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Naming {
    Records,
    /// Each record has a TrafficPolicy of its own.
    WeightedRecords,
    Labels,
}

/// A directory, with the targets for it.
struct Case {
    name: &'static str,
    naming: Naming,
    shape: Shape,
    mebibytes: f64,
    seconds: Option<f64>,
}

const CASES: [Case; 3] = [
    Case {
        name: "weighted",
        naming: Naming::WeightedRecords,
        shape: Shape {
            clusters: 3,
            regions: 3,
            availability_zones: 1,
            records: 5_000,
            clusters_per_record: 3,
            endpoints: 15_000,
        },
        mebibytes: 80.0,
        seconds: None,
    },
    Case {
        name: "labelled",
        naming: Naming::Labels,
        shape: Shape {
            clusters: 20,
            regions: 5,
            availability_zones: 2,
            records: 10_000,
            clusters_per_record: 4,
            endpoints: 80_000,
        },
        mebibytes: 110.0,
        seconds: None,
    },
    Case {
        name: "fleet",
        naming: Naming::Records,
        shape: Shape {
            clusters: 1_000,
            records: 50_000,
            clusters_per_record: 10,
            endpoints: 10_000_000,
            ..Shape::LARGE
        },
        mebibytes: 1024.0,
        seconds: Some(30.0),
    },
];

/// Measures each selected shape; one that fails does not stop the others.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let is_selected = |case: &&Case| setup.selects(case.name);
    let cases: Vec<_> = CASES.iter().filter(is_selected).collect();
    ensure!(!cases.is_empty(), "--shape matches none of {}", CASES.map(|case| case.name).join(", "));
    for case in cases {
        report.attempt(case.name, |report| case.measure(setup, report));
    }
    Ok(())
}

impl Case {
    fn measure(&self, setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
        let small = Shape { clusters: self.shape.clusters.min(20), ..self.shape.tenth().tenth() };
        let federation = Federation::new(if setup.small { small } else { self.shape })?;
        let Shape { records, clusters, clusters_per_record, .. } = federation.shape();
        let folder = tempfile::tempdir().context("no temporary folder")?;
        self.write(&federation, folder.path()).context("the federation cannot be written")?;

        let (server, seconds) = self.start(&setup.mcdns, &federation, folder.path())?;
        let what =
            format!("{}: {records} Services in {clusters_per_record} of {clusters} clusters, resident", self.name);
        let wanted = format!("at most {} MiB", self.mebibytes);
        report.at_most(what, &wanted, self.mebibytes, server.resident_memory()?, memory(&server)?);
        let (what, measured) = ("the same, start to the first answer", format!("{seconds:.1} s"));
        match self.seconds {
            Some(limit) => report.at_most(what, &format!("at most {limit} s"), limit, seconds, measured),
            None => report.information(what, measured),
        }
        let resident = server.resident_memory()?;
        drop(server);

        let (server, seconds) = self.start(&setup.mcdns, &federation, folder.path())?;
        report.information("the same, restart with saved state", format!("{seconds:.1} s, {}", memory(&server)?));
        if self.naming == Naming::WeightedRecords {
            for (name, peer) in weighted_peers(folder.path(), records.try_into()?, &WEIGHTS)? {
                report.information(format!("{name}, with the global names only"), memory(&peer)?);
            }
        }
        drop(server);
        if !setup.beside.is_empty() {
            self.compare_builds(setup, &federation, folder.path(), report)?;
        }
        if self.naming == Naming::Labels {
            self.measure_views(setup, &federation, folder.path(), resident, report)?;
        }
        Ok(())
    }

    /// Starts the builds in turn, without saved state.
    fn compare_builds(
        &self,
        setup: &Setup,
        federation: &Federation,
        folder: &Path,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let mut builds: Vec<_> =
            [&setup.mcdns].into_iter().chain(&setup.beside).map(|program| (program, Vec::new(), Vec::new())).collect();
        for _ in 0..setup.rounds {
            for (program, times, sizes) in &mut builds {
                fs::remove_dir_all(folder.join("state"))?;
                let (server, seconds) = self.start(program, federation, folder)?;
                times.push(seconds);
                sizes.push(server.resident_memory()?);
            }
        }
        for (program, times, sizes) in &builds {
            report.information(
                program.display().to_string(),
                format!("{} s, {} MiB", median_and_range(times), median_and_range(sizes)),
            );
        }
        for (program, times, _) in &builds[1..] {
            report_ratio(report, format!("start time, against {}", program.display()), &builds[0].1, times, None);
        }
        Ok(())
    }

    /// Compares two views with the `resident` memory without views. All load balancers have private addresses.
    fn measure_views(
        &self,
        setup: &Setup,
        federation: &Federation,
        folder: &Path,
        resident: f64,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let file = folder.join("settings.yaml");
        let mut settings: serde_json::Value = serde_json::from_slice(&fs::read(&file)?)?;
        for (addresses, which) in [("public", "one"), ("private", "both")] {
            let views = json!([{"name": "a", "clients": "private"}, {"name": "b", "addresses": addresses}]);
            settings["serve"] = json!({"views": views});
            fs::write(&file, settings.to_string())?;
            fs::remove_dir_all(folder.join("state"))?;
            let (server, _) = self.start(&setup.mcdns, federation, folder)?;
            let ratio = server.resident_memory()? / resident;
            let what = format!("the same with two views, all addresses in {which}");
            report.at_most(what, "at most 1.5 times", 1.5, ratio, format!("{ratio:.2} times, {}", memory(&server)?));
        }
        Ok(())
    }

    /// Writes the directory and the settings.
    fn write(&self, federation: &Federation, folder: &Path) -> anyhow::Result<()> {
        let (directory, mut settings) = (folder.join("federation"), json!({"version": 1}));
        if self.naming == Naming::Labels {
            federation.write_labelled(&directory)?;
            settings["sources"] = json!({"discovery": {"domain": DOMAIN, "from": ["labels"]}});
        } else {
            federation.write(&directory)?;
        }
        if self.naming == Naming::WeightedRecords {
            federation.write_weights(&directory, &WEIGHTS)?;
        }
        Ok(fs::write(folder.join("settings.yaml"), settings.to_string())?)
    }

    /// Starts mcdns, checks its answers and waits until it is idle. Also returns the seconds until its first answer.
    fn start(&self, program: &Path, federation: &Federation, folder: &Path) -> anyhow::Result<(Server, f64)> {
        let (address, log) = (free_address(), folder.join("log"));
        let mut arguments = run_arguments(&folder.join("federation"), address, &folder.join("state"));
        arguments.extend(["--settings".to_owned(), folder.join("settings.yaml").display().to_string()]);
        let start = Instant::now();
        let mut server = Server::start(program, &arguments, address, None, &log)?;
        let mut asker = Asker::new(address, Duration::from_secs(1))?;
        while asker.addresses(&federation.global_name(0))?.is_none_or(|answer| answer.is_empty()) {
            server.check(&log)?;
            ensure!(start.elapsed() < DEADLINE, "mcdns has not answered after {} s", DEADLINE.as_secs());
            thread::sleep(Duration::from_millis(20));
        }
        let seconds = start.elapsed().as_secs_f64();
        for record in (0..federation.shape().records).rev().step_by(47) {
            let (name, all) = (federation.global_name(record), federation.addresses(record));
            let answer = asker.addresses(&name)?.unwrap_or_default();
            let is_one = matches!(&answer[..], [one] if all.contains(one));
            let is_right = if self.naming == Naming::WeightedRecords { is_one } else { answer == all };
            ensure!(is_right, "{name} has the addresses {all:?}, but is answered with {answer:?}");
        }
        // Wait until mcdns has finished saving its state.
        loop {
            let before = server.processor_time()?;
            thread::sleep(Duration::from_secs(2));
            if server.processor_time()? - before < 0.05 {
                return Ok((server, seconds));
            }
            ensure!(start.elapsed() < DEADLINE, "mcdns is still busy after {} s", DEADLINE.as_secs());
        }
    }
}

fn memory(server: &Server) -> anyhow::Result<String> {
    let (resident, anonymous, peak) = (server.resident_memory()?, server.anonymous_memory()?, server.peak_memory()?);
    Ok(format!("{resident:.0} MiB ({anonymous:.0} anonymous, peak {peak:.0})"))
}
