//! Measures mcdns at startup, under steady changes and while idle. The API servers are simulated in this process, so
//! the results cover mcdns alone.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, bail, ensure};
use serde_json::{Value, json};
use support::{
    api_server::ApiServer,
    federation::{Federation, Shape},
    free_address,
};

use super::federation::{PAUSE, START, Served, Started};
use crate::{Setup, directory::run_arguments, process::Server, question::Asker, report::Report, statistics::median};

pub(super) const SHAPE: Shape = shape(10_000);
/// Changes per second.
pub(super) const RATE: u32 = 1_000;
/// The number of rounds. Each has an idle phase and then a phase with changes.
const ROUNDS: u32 = 7;
/// The pause between two phases, in which the work of the previous phase finishes.
const SETTLING: Duration = Duration::from_secs(1);
/// How long the idle server is measured.
const SPAN: Duration = Duration::from_secs(20);
/// The number of records whose Services change. It is small, so that each changes far more often than its status may be
/// written.
const RESTLESS: u32 = 40;
/// The allowed number of writes per second to one object.
const WRITES: f64 = 10.0;
/// Queries per second, in both phases.
const QUESTIONS: u32 = 2_000;
/// The name prefix of the server's UDP threads. A number follows it.
const THREADS: &str = "udp-";
/// The first of the addresses that load balancers move to (RFC 2544).
const SPARE: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 1);

/// Services with two endpoints in each of 4 of 20 members.
pub(super) const fn shape(records: u32) -> Shape {
    Shape { clusters: 20, regions: 5, availability_zones: 2, records, clusters_per_record: 4, endpoints: 8 * records }
}

/// Starts mcdns once, and runs all measurements in sequence.
pub(super) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let served = Served::new(SHAPE)?;
    let started = served.start(&setup.mcdns)?;
    let seconds = started.ready_after.as_secs_f64();
    let Shape { records, clusters, clusters_per_record, .. } = SHAPE;
    let services = records * clusters_per_record;
    let what = format!("start with {records} records, {clusters} members, {services} services to ready");
    report.at_most(what, "at most 5 s", 5.0, seconds, format!("{seconds:.1} s"));
    served.until_quiet(&started)?;
    let Started { server, address, .. } = started;
    let memory = server.memory();
    report.at_most("memory of mcdns then", "at most 300 MB", 286.1, memory, format!("{memory:.0} MiB"));

    rest(&served, &server, report)?;
    let still = Answering::unchanged(setup, &served)?;
    change(&served, &Answering { server, address }, &still, report)
}

/// Measures CPU time and writes while nothing changes.
fn rest(served: &Served, server: &Server, report: &mut Report) -> anyhow::Result<()> {
    let (time, writes) = (server.processor_time()?, served.writes());
    thread::sleep(SPAN);
    let used = (server.processor_time()? - time) / SPAN.as_secs_f64() * 100.0;
    let written: Vec<String> = served.writes().split_off(writes.len());
    let idle = format!("idle, {} records", SHAPE.records);
    report.at_most(format!("{idle}, processor time"), "less than 1 % of a core", 1.0, used, format!("{used:.2} %"));
    let count = f64::from(u32::try_from(written.len())?);
    let measured =
        format!("{count} in {} s{}", SPAN.as_secs(), written.first().map_or(String::new(), |w| format!(", {w}")));
    report.at_most(format!("{idle}, writes beside lease and probe times"), "none", 0.0, count, measured);
    Ok(())
}

/// Makes many changes per second across the members. Measures whether mcdns keeps up, its CPU time, and how often it
/// writes a status.
///
/// Idle and busy phases alternate, so that other load on the machine affects both equally.
fn change(served: &Served, changing: &Answering, still: &Answering, report: &mut Report) -> anyhow::Result<()> {
    let writes = served.writes().len();
    let mut slices = restless_among(served, SHAPE, RESTLESS)?;
    let rounds = (0..ROUNDS)
        .map(|_| Round::measure(served, changing, still, &mut slices))
        .collect::<anyhow::Result<Vec<Round>>>()?;
    let sum = |of: fn(&Round) -> f64| rounds.iter().map(of).sum::<f64>();
    let seconds = sum(|round| round.seconds);
    let rate = sum(|round| round.changes) / seconds;
    ensure!(rate > f64::from(RATE) * 0.9, "only {rate:.0} changes a second were made");
    let behind = rounds.iter().map(|round| round.behind).fold(0.0, f64::max);
    let what = format!("{RATE} changes a second over {} members", SHAPE.clusters);
    report.at_most(
        format!("{what}, behind at the end"),
        "kept up",
        100.0,
        behind,
        format!("{behind:.1} ms behind after {rate:.0} a second"),
    );
    let cores = sum(|round| round.processor_time) / seconds;
    report.at_most(
        format!("{what}, processor time"),
        "less than half a core",
        0.5,
        cores,
        format!("{cores:.2} cores, with {QUESTIONS} questions a second for some of the time"),
    );
    let mut of_object: BTreeMap<String, u32> = BTreeMap::new();
    for write in served.writes().split_off(writes) {
        *of_object.entry(write).or_default() += 1;
    }
    let most = of_object.values().max().copied().map_or(0.0, f64::from) / seconds;
    report.at_most(
        format!("{what}, writes of one object"),
        "at most 10 a second",
        WRITES,
        most,
        format!("{most:.1} a second"),
    );
    let median_of = |of: fn(&Round) -> f64| median(&rounds.iter().map(of).collect::<Vec<f64>>()).unwrap_or_default();
    // Both servers are queried within the same few seconds, so each ratio compares them under the same machine load.
    let ratio = median_of(|round| round.working.changing / round.working.still)
        / median_of(|round| round.resting.changing / round.resting.still);
    let micros = |of: fn(&Round) -> f64| format!("{:.1} µs", median_of(of) * 1e6);
    let measured = format!(
        "{ratio:.2} times ({}, idle {}; beside it a server in which nothing changes: {}, idle {})",
        micros(|round| round.working.changing),
        micros(|round| round.resting.changing),
        micros(|round| round.working.still),
        micros(|round| round.resting.still),
    );
    report.at_most(
        format!("{what}, server's time per query"),
        "at most 1.10 times idle, as the machine is then",
        1.10,
        ratio,
        measured,
    );
    Ok(())
}

/// The results of one idle phase and the busy phase after it.
struct Round {
    /// The CPU time per query in the idle phase.
    resting: Costs,
    /// The CPU time per query in the busy phase.
    working: Costs,
    changes: f64,
    /// The duration of the busy phase.
    seconds: f64,
    /// The CPU seconds of the whole process in the busy phase.
    processor_time: f64,
    /// The milliseconds until the answers reflected the last change of every name.
    behind: f64,
}

impl Round {
    fn measure(
        served: &Served,
        changing: &Answering,
        still: &Answering,
        slices: &mut [Restless],
    ) -> anyhow::Result<Self> {
        let (server, address) = (&changing.server, changing.address);
        // Let mcdns write the statuses of the previous round.
        thread::sleep(SETTLING);
        let resting = Costs::measure(changing, still, &served.federation)?;
        let (stop, made) = (AtomicBool::new(false), AtomicU64::new(0));
        let (started, before) = (Instant::now(), server.processor_time()?);
        let (working, last) = thread::scope(|scope| -> anyhow::Result<_> {
            let flipping = scope.spawn(|| flip(slices, &stop, &made));
            thread::sleep(SETTLING);
            let working = Costs::measure(changing, still, &served.federation);
            // Stop the changes even if the measurement failed.
            stop.store(true, Ordering::Relaxed);
            let last = flipping.join().map_err(|_| anyhow::anyhow!("the changes broke off"))?;
            Ok((working?, last))
        })?;
        let seconds = started.elapsed().as_secs_f64();
        let processor_time = server.processor_time()? - before;
        // When the answers reflect the last changes, mcdns has no backlog.
        let mut asker = Asker::new(address, Duration::from_millis(100))?;
        let stopped = Instant::now();
        for (name, wanted) in last {
            asker.until(&name, &wanted, stopped, Duration::from_secs(30), PAUSE)?;
        }
        let behind = stopped.elapsed().as_secs_f64() * 1e3;
        #[expect(clippy::cast_precision_loss, reason = "some thousand changes")]
        let changes = made.load(Ordering::Relaxed) as f64;
        Ok(Self { resting, working, changes, seconds, processor_time, behind })
    }
}

/// A server and its DNS address.
struct Answering {
    server: Server,
    address: SocketAddr,
}

impl Answering {
    /// Starts a baseline server with the same names, which never change. Any rise in its CPU time per query during the
    /// busy phase is caused by the machine, because the simulated API servers then compete for the CPU caches. On two
    /// cores, the rise is about 20 %.
    fn unchanged(setup: &Setup, served: &Served) -> anyhow::Result<Self> {
        let (address, folder) = (free_address(), served.folder.path());
        let arguments = run_arguments(&folder.join("federation"), address, &folder.join("state-unchanged"));
        let log = folder.join("log-unchanged");
        let server = Server::start(&setup.mcdns, &arguments, address, None, &log)?;
        let mut asker = Asker::new(address, Duration::from_millis(100))?;
        asker.until(
            &served.federation.global_name(0),
            &served.federation.addresses(0),
            Instant::now(),
            START,
            PAUSE,
        )?;
        Ok(Self { server, address })
    }

    /// Sends queries at a steady rate, and returns the CPU seconds of the UDP threads per query.
    fn cost_of_questions(&self, federation: &Federation, sample: u32) -> anyhow::Result<f64> {
        let mut asker = Asker::new(self.address, Duration::from_secs(1))?;
        let time = self.server.time_of_threads(THREADS)?;
        let begin = Instant::now();
        for number in 0..QUESTIONS {
            let record = (sample * QUESTIONS + number) * 7919 % SHAPE.records;
            if asker.addresses(&federation.global_name(record))?.is_none() {
                bail!("no answer for record {record}");
            }
            let due = begin + Duration::from_secs(1) * number / QUESTIONS;
            thread::sleep(due.saturating_duration_since(Instant::now()));
        }
        Ok((self.server.time_of_threads(THREADS)? - time) / f64::from(QUESTIONS))
    }
}

/// The CPU seconds of the UDP threads per query, as the median of several samples.
struct Costs {
    /// The cost in the server that watches the API servers.
    changing: f64,
    /// The cost in the baseline server, whose names never change.
    still: f64,
}

impl Costs {
    fn measure(changing: &Answering, still: &Answering, federation: &Federation) -> anyhow::Result<Self> {
        const SAMPLES: u32 = 3;
        let (mut of_changing, mut of_still) = (Vec::new(), Vec::new());
        for sample in 0..SAMPLES {
            of_changing.push(changing.cost_of_questions(federation, sample)?);
            of_still.push(still.cost_of_questions(federation, sample)?);
        }
        let changing = median(&of_changing).context("nothing was asked")?;
        Ok(Self { changing, still: median(&of_still).context("nothing was asked")? })
    }
}

/// A Service in one member that the benchmark changes, with its EndpointSlice and its DNS name.
pub(super) struct Restless {
    /// The member that has the Service.
    pub(super) server: ApiServer,
    service: Value,
    slice: Value,
    name: String,
    /// The name's addresses in the other members.
    others: Vec<Ipv4Addr>,
    /// The first address of its load balancer, and the one that it moves to.
    addresses: [Ipv4Addr; 2],
    is_ready: bool,
    pub(super) is_moved: bool,
}

impl Restless {
    /// Makes all endpoints of the slice unready, or ready again. A second recovery within minutes is held down, so use
    /// [`Restless::move_address`] for repeated changes.
    pub(super) fn toggle(&mut self) {
        self.is_ready = !self.is_ready;
        for endpoint in self.slice["endpoints"].as_array_mut().into_iter().flatten() {
            endpoint["conditions"]["ready"] = json!(self.is_ready);
        }
        self.server.put(self.slice.clone());
    }

    /// Gives the load balancer its other address.
    pub(super) fn move_address(&mut self) {
        self.is_moved = !self.is_moved;
        self.service["status"]["loadBalancer"]["ingress"][0]["ip"] = json!(self.address());
        self.server.put(self.service.clone());
    }

    /// Returns the DNS name, and the addresses that it must have now.
    pub(super) fn wanted(&self) -> (String, Vec<Ipv4Addr>) {
        let mut addresses = self.others.clone();
        addresses.extend(self.is_ready.then(|| self.address()));
        addresses.sort_unstable();
        (self.name.clone(), addresses)
    }

    fn address(&self) -> Ipv4Addr {
        self.addresses[usize::from(self.is_moved)]
    }
}

/// Moves the addresses in turn until `stop` is set. Returns the addresses that each name must then have.
pub(super) fn flip(slices: &mut [Restless], stop: &AtomicBool, made: &AtomicU64) -> Vec<(String, Vec<Ipv4Addr>)> {
    let begin = Instant::now();
    let mut next = 0;
    while !stop.load(Ordering::Relaxed) {
        let index = next as usize % slices.len();
        slices[index].move_address();
        next += 1;
        made.fetch_add(1, Ordering::Relaxed);
        let due = begin + Duration::from_secs(1) * next / RATE;
        thread::sleep(due.saturating_duration_since(Instant::now()));
    }
    slices.iter().map(Restless::wanted).collect()
}

/// Picks one Service for each of `count` evenly spaced records, starting with the first.
pub(super) fn restless_among(served: &Served, shape: Shape, count: u32) -> anyhow::Result<Vec<Restless>> {
    let mut found = Vec::new();
    for number in 0..count {
        let record = number * (shape.records / count);
        let name = served.federation.global_name(record);
        let mut labels = name.split('.');
        let (service, namespace) = (labels.next().unwrap_or_default(), labels.next().unwrap_or_default());
        let in_member = |server: &ApiServer| {
            let slice = server.object("endpointslices", namespace, &format!("{service}-abc12"))?;
            let service = server.object("services", namespace, service)?;
            let ip = service["status"]["loadBalancer"]["ingress"][0]["ip"].as_str()?.parse().ok()?;
            Some((server.clone(), service, slice, ip))
        };
        let hit: Option<(ApiServer, Value, Value, Ipv4Addr)> = served.members.values().find_map(in_member);
        let (server, service, slice, ip) = hit.with_context(|| format!("{service} is in no member"))?;
        let mut others = served.federation.addresses(record);
        others.retain(|address| *address != ip);
        let addresses = [ip, Ipv4Addr::from_bits(SPARE.to_bits() + number)];
        found.push(Restless { server, service, slice, name, others, addresses, is_ready: true, is_moved: false });
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_that_flips_has_the_address_that_is_wanted() {
        let shape = Shape { clusters: 4, regions: 2, records: RESTLESS, endpoints: 400, ..SHAPE };
        let served = Served::new(shape).expect("it is served");
        let mut slices = restless_among(&served, shape, RESTLESS).expect("slices");
        let (stop, made) = (AtomicBool::new(false), AtomicU64::new(0));
        let last = thread::scope(|scope| {
            let flipping = scope.spawn(|| flip(&mut slices, &stop, &made));
            while made.load(Ordering::Relaxed) < 60 {
                thread::sleep(PAUSE);
            }
            stop.store(true, Ordering::Relaxed);
            flipping.join().expect("changes")
        });
        assert_eq!(last.len(), RESTLESS as usize);
        for (slice, (_, wanted)) in slices.iter().zip(&last) {
            let metadata = &slice.service["metadata"];
            let text = |key: &str| metadata[key].as_str().expect("a name").to_owned();
            let stored = slice.server.object("services", &text("namespace"), &text("name")).expect("a Service");
            let address = stored["status"]["loadBalancer"]["ingress"][0]["ip"].as_str().expect("an address");
            assert_eq!(wanted.len(), 4);
            assert!(wanted.contains(&address.parse().expect("an address")), "{address} is not in {wanted:?}");
        }
    }
}
