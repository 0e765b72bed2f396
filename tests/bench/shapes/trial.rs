//! One server, to which a namespace adds its objects. Afterwards, the Services of another namespace fail over and back.

use std::{
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context, ensure};
use e2e::objects::{domain, slice};
use serde_json::{Value, json};
use support::free_address;

use super::objects::{Input, annotated_service};
use crate::{directory::run_arguments, process::Server, question::Asker, statistics::median};

/// Each fails over once, because a second recovery would be held down.
const SERVICES: [&str; 3] = ["web", "api", "cart"];
/// The members, each with the address of these Services.
const MEMBERS: [(&str, Ipv4Addr); 2] = [("ohio", Ipv4Addr::new(52, 1, 0, 1)), ("tokyo", Ipv4Addr::new(52, 2, 0, 1))];
const SETTINGS: &str =
    "{version: 1, selfCheck: {interval: 0s}, sources: {discovery: {domain: galactic, from: [annotations]}}}";
const DEADLINE: Duration = Duration::from_mins(2);
const POLL: Duration = Duration::from_millis(2);
/// The pause before each change, and the time for which a server must be idle.
const REST: Duration = Duration::from_millis(400);
/// A server that uses less CPU time during [`REST`] is idle.
const IDLE_SECONDS: f64 = 0.01;

/// What one server has needed.
#[derive(Debug)]
pub(super) struct Cost {
    /// From the start until it has applied the objects.
    pub(super) processor_seconds: f64,
    pub(super) peak_mebibytes: f64,
    /// The median of the failovers and failbacks.
    pub(super) failover_milliseconds: f64,
    pub(super) log_bytes: u64,
}

impl Cost {
    /// Returns what it needed in addition to `base`.
    pub(super) fn beyond(&self, base: &Self) -> Self {
        Self {
            processor_seconds: (self.processor_seconds - base.processor_seconds).max(0.0),
            peak_mebibytes: (self.peak_mebibytes - base.peak_mebibytes).max(0.0),
            failover_milliseconds: (self.failover_milliseconds - base.failover_milliseconds).max(0.0),
            log_bytes: self.log_bytes.saturating_sub(base.log_bytes),
        }
    }
}

pub(super) fn run(program: &Path, input: &Input) -> anyhow::Result<Cost> {
    let folder = tempfile::tempdir()?;
    let federation = Federation::create(folder.path())?;
    let settings = folder.path().join("settings.yaml");
    fs::write(&settings, SETTINGS)?;
    let address = free_address();
    let log = folder.path().join("log");
    let mut arguments = run_arguments(&federation.directory, address, &folder.path().join("state"));
    arguments.extend(["--settings".to_owned(), settings.display().to_string()]);
    let mut server = Server::start(program, &arguments, address, None, &log)?;
    let mut asker = Asker::new(address, Duration::from_millis(100))?;
    let addresses = MEMBERS.map(|(_, address)| address);
    let started = asker.until(&host_name(SERVICES[0]), &addresses, Instant::now(), DEADLINE, POLL);
    server.check(&log)?;
    started?;

    federation.write("members/ohio/neighbour.json", &input.member)?;
    federation.write("host/neighbour.json", &input.host)?;
    let processor_seconds = processor_time_when_idle(&server)?;

    let mut delays = Vec::new();
    for service in SERVICES {
        for (is_ready, wanted) in [(false, &addresses[1..]), (true, &addresses[..])] {
            sleep(REST);
            let start = Instant::now();
            federation.set_ready("ohio", service, is_ready)?;
            delays.push(asker.until(&host_name(service), wanted, start, DEADLINE, POLL)?.as_secs_f64() * 1e3);
        }
    }
    Ok(Cost {
        processor_seconds,
        peak_mebibytes: server.peak_memory()?,
        failover_milliseconds: median(&delays).context("nothing was measured")?,
        log_bytes: fs::metadata(&log)?.len(),
    })
}

fn host_name(service: &str) -> String {
    format!("{service}.example.com")
}

fn processor_time_when_idle(server: &Server) -> anyhow::Result<f64> {
    let start = Instant::now();
    loop {
        let before = server.processor_time()?;
        sleep(REST);
        let after = server.processor_time()?;
        if after - before < IDLE_SECONDS {
            return Ok(after);
        }
        ensure!(start.elapsed() < DEADLINE, "the server is still busy after {} s", DEADLINE.as_secs());
    }
}

/// The federation directory.
struct Federation {
    directory: PathBuf,
    /// Where a file is written before it moves into the directory.
    draft: PathBuf,
}

impl Federation {
    /// Writes the Domain, the members and the Services that fail over.
    fn create(folder: &Path) -> anyhow::Result<Self> {
        let federation = Self { directory: folder.join("federation"), draft: folder.join("draft") };
        fs::create_dir_all(federation.directory.join("host"))?;
        // With a hosts file, the server asks no resolver.
        fs::write(federation.directory.join("hosts"), "")?;
        let mut host = vec![domain("galactic", "example.com")];
        for (member, address) in MEMBERS {
            host.push(json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
                "metadata": {"name": member, "namespace": "kube-federation-system"},
                "status": {"region": member, "zones": ["a"], "conditions": [{"type": "Ready", "status": "True"}]}}));
            fs::create_dir_all(federation.directory.join("members").join(member))?;
            for name in SERVICES {
                let annotations = [("hostname", &*host_name(name))];
                let service = annotated_service(&format!("shop/{name}"), &address.to_string(), &annotations);
                federation.write(&format!("members/{member}/{name}-service.json"), &[service])?;
                federation.set_ready(member, name, true)?;
            }
        }
        federation.write("host/federation.json", &host)?;
        Ok(federation)
    }

    fn set_ready(&self, member: &str, service: &str, is_ready: bool) -> anyhow::Result<()> {
        let slice = slice(&format!("shop/{service}"), &["10.0.0.1"], is_ready);
        self.write(&format!("members/{member}/{service}-slice.json"), &[slice])
    }

    fn write(&self, path: &str, objects: &[Value]) -> anyhow::Result<()> {
        fs::write(&self.draft, json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string())?;
        Ok(fs::rename(&self.draft, self.directory.join(path))?)
    }
}
