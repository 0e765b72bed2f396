//! Online signing against Knot's module `onlinesign`: weighted answers, non-existent names, and a flood of them.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, anyhow, ensure};
use e2e::dnssec;
use serde_json::json;
use support::{random::Rng, zone::APEX};

use super::{
    Federation,
    answers::{Steering, weighted, write_questions},
    name, peers,
};
use crate::{
    Setup, control,
    dns::{
        contender::{Contender, ratio},
        load::{CORE_OF_LOAD, Load, Over, Questions, dnsperf_with},
        servers,
    },
    process::{Server, pin_this_thread},
    question::HEADER,
    report::Report,
    statistics::median,
};

/// The option of dnsperf that sets the DO bit.
const DO: &str = "-D";
/// Queries per second for non-existent names: about half of the rate at which a thread of mcdns starts to truncate.
const DENIAL_RATE: u32 = 2_000;
/// Queries per second of the paced flood: more than one core can sign, but fewer than it can receive.
const FLOOD_RATE: u32 = 40_000;
/// The pause between two pairs of queries for existing names during a flood.
const PROBE_PERIOD: Duration = Duration::from_millis(2);
/// The types of such a pair, and how many records each answer has.
const PROBES: [(&str, usize); 2] = [("A", 1), ("AAAA", 0)];

/// The measurements of one server during a flood.
#[derive(Debug)]
struct Flood {
    /// Queries for random names, and their responses, which may be truncated.
    sent: u32,
    responses: u32,
    /// Resident memory in MiB before the flood, and its maximum during the flood.
    memory: (f64, f64),
    /// Queries for existing names, and their signed responses, for each of [`PROBES`].
    probes: u32,
    signed: [u32; 2],
}

/// Measures all parts; one that fails does not stop the others.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let records = if setup.small { 200 } else { 5_000 };
    let federation = weighted(records)?;
    report.attempt("signed weighted answers", |report| measure_answers(setup, &federation, records, report));
    report.attempt("non-existent names", |report| measure_denials(setup, &federation, records, report));
    report.attempt("dynamic updates", |report| control::updates::measure(setup, report));
    Ok(())
}

/// All servers get the same queries, with the DO bit.
fn measure_answers(setup: &Setup, federation: &Federation, records: u16, report: &mut Report) -> anyhow::Result<()> {
    let arguments = |listen| federation.arguments(listen, &json!({}));
    let mut unsigned =
        Contender::new("unsigned", servers::start_with("unsigned", &setup.mcdns, federation.folder(), 1, arguments)?);
    let mut signed = start_signing(setup, federation, records)?;
    let file = write_questions(federation, records)?;
    let questions = Questions { file: &file, seconds: setup.seconds, rate: None, over: Over::Udp };
    // This fills the signature cache.
    dnsperf_with(signed[0].server.address, Questions { seconds: 3, ..questions }, &[DO])?;
    for round in 1..=setup.rounds {
        unsigned.measure(round, |server| dnsperf_with(server, questions, &[DO]))?;
        for contender in &mut signed {
            contender.measure(round, |server| signed_load(server, questions, &name(1), 1))?;
        }
    }
    let [ours, knot] = &signed;
    report.information(format!("CPU per weighted answer with DO, {records} names"), costs(&[&unsigned, ours, knot]));
    for (what, other, wanted, limit) in [
        ("signed and cached, against unsigned", &unsigned, "at most 1.3 times", 1.3),
        ("signed and cached, against Knot's onlinesign", knot, "at most a fifth", 0.2),
    ] {
        let ratio = ratio(&ours.costs, other.costs.iter().copied())?;
        report.at_most(what, wanted, limit, ratio, format!("{ratio:.2} times"));
    }
    Ok(())
}

fn measure_denials(setup: &Setup, federation: &Federation, records: u16, report: &mut Report) -> anyhow::Result<()> {
    let mut contenders = start_signing(setup, federation, records)?;
    let rate = if setup.small { DENIAL_RATE / 10 } else { DENIAL_RATE };
    let mut numbers = Rng::from_seed(9824);
    for round in 1..=setup.rounds {
        // No name is asked twice, so each needs a new signature.
        let file = write_missing(federation.folder(), rate * (setup.seconds + 1), &mut numbers)?;
        let questions = Questions { file: &file, seconds: setup.seconds, rate: Some(rate), over: Over::Udp };
        for contender in &mut contenders {
            contender.measure(round, |server| signed_load(server, questions, &missing(&mut numbers), 0))?;
        }
    }
    let [ours, knot] = &contenders;
    report.information(format!("CPU per signed denial, {rate} random names a second"), costs(&[ours, knot]));
    let ratio = ratio(&ours.costs, knot.costs.iter().copied())?;
    let what = "the same, against Knot's onlinesign";
    report.at_most(what, "at most as much", 1.0, ratio, format!("{ratio:.2} times"));
    Ok(())
}

/// Floods this build, the `--beside` builds and Knot, one at a time.
pub(crate) fn measure_floods(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let records = if setup.small { 200 } else { 5_000 };
    let federation = weighted(records)?;
    for rate in [Some(FLOOD_RATE), None] {
        report.attempt("flood of random names", |report| measure_flood(setup, &federation, records, rate, report));
    }
    Ok(())
}

/// The servers are new, so their caches are cold, and the growth of their memory includes filling them.
fn measure_flood(
    setup: &Setup,
    federation: &Federation,
    records: u16,
    rate: Option<u32>,
    report: &mut Report,
) -> anyhow::Result<()> {
    let seconds = setup.seconds * if rate.is_some() { 4 } else { 1 };
    let measure = |server: Server| Flood::measure(&server, records, seconds, rate);
    let mut floods = vec![("mcdns".to_owned(), measure(start_mcdns(&setup.mcdns, federation)?)?)];
    for program in &setup.beside {
        floods.push((program.display().to_string(), measure(start_mcdns(program, federation)?)?));
    }
    floods.push(("Knot".to_owned(), measure(start_knot(federation, records)?)?));
    let of_all = |figure: &dyn Fn(&Flood) -> String| {
        floods.iter().map(|(name, flood)| format!("{name} {}", figure(flood))).collect::<Vec<_>>().join("; ")
    };
    let ours = &floods[0].1;
    let what = format!("{} flood of random names for {seconds} s", if rate.is_some() { "paced" } else { "unlimited" });
    let rates = of_all(&|flood| format!("{} of {}", flood.responses / seconds, flood.sent / seconds));
    report.information(format!("{what}, queries with a response per second"), rates);
    let (before, peak) = ours.memory;
    let measured = format!("{:.1} MiB, from {before:.1} MiB", peak - before);
    report.at_most(format!("{what}, growth of resident memory"), "at most 16 MiB", 16.0, peak - before, measured);
    for (probe, responses) in ["A answers", "AAAA denials"].into_iter().enumerate() {
        let what = format!("{what}, complete {responses} for existing names");
        let shares = of_all(&|flood| format!("{:.1} %", flood.share(probe)));
        report.at_least(what, "at least 99 %", 99.0, ours.share(probe), shares);
    }
    Ok(())
}

impl Flood {
    /// Floods a server, and meanwhile queries the existing names in turn, without retries.
    fn measure(server: &Server, records: u16, seconds: u32, rate: Option<u32>) -> anyhow::Result<Self> {
        let (sockets, mut signed) = ([connect(server.address)?, connect(server.address)?], [0; 2]);
        let mut receive = || {
            let mut buffer = [0; 4096];
            for ((socket, (kind, count)), signed) in sockets.iter().zip(PROBES).zip(&mut signed) {
                while let Ok(length) = socket.recv(&mut buffer) {
                    // A truncated response has no signatures.
                    let response = dnssec::read(&buffer[..length], &format!("{APEX} {kind}"));
                    *signed +=
                        u32::from(response.is_ok_and(|one| one.answer.data.len() == count && !one.signers.is_empty()));
                }
            }
        };
        let before = server.resident_memory()?;
        let (mut probes, mut peak) = (0, before);
        let (address, end) = (server.address, Instant::now() + Duration::from_secs(seconds.into()));
        let (sent, responses) = thread::scope(|scope| {
            let flood = scope.spawn(|| flood(address, end, rate));
            for record in (0..records).cycle().take_while(|_| Instant::now() < end) {
                for (socket, (kind, _)) in sockets.iter().zip(PROBES) {
                    socket.send(&dnssec::query(record, &format!("{} {kind}", name(record))))?;
                }
                probes += 1;
                thread::sleep(PROBE_PERIOD);
                receive();
                if probes % 100 == 0 {
                    peak = peak.max(server.resident_memory()?);
                }
            }
            flood.join().map_err(|_| anyhow!("the flood broke off"))?
        })?;
        // The last queries may still be in the server's receive buffer.
        thread::sleep(Duration::from_millis(200));
        receive();
        Ok(Self { sent, responses, memory: (before, peak.max(server.resident_memory()?)), probes, signed })
    }

    /// The percentage of the queries of one of [`PROBES`] that got a signed response.
    fn share(&self, probe: usize) -> f64 {
        f64::from(self.signed[probe]) * 100.0 / f64::from(self.probes)
    }
}

/// Sends queries for random names at `rate`, or as fast as one core can. Returns the numbers of queries and responses.
///
/// Unlike dnsperf, it does not slow down when the server drops queries.
fn flood(server: SocketAddr, end: Instant, rate: Option<u32>) -> anyhow::Result<(u32, u32)> {
    const BATCH: u32 = 32;
    pin_this_thread(CORE_OF_LOAD)?;
    let (socket, mut numbers) = (connect(server)?, Rng::from_seed(4470));
    let (mut query, mut buffer) = (dnssec::query(1, &missing(&mut numbers)), [0; 4096]);
    let label = HEADER + 1..=HEADER + usize::from(query[HEADER]);
    let (start, mut sent, mut responses) = (Instant::now(), 0, 0);
    while Instant::now() < end {
        if let Some(rate) = rate {
            thread::sleep((Duration::from_secs(u64::from(sent)) / rate).saturating_sub(start.elapsed()));
        }
        for _ in 0..BATCH {
            query[label.clone()].fill_with(|| b"0123456789abcdef"[numbers.below(16)]);
            sent += u32::from(socket.send(&query).is_ok());
        }
        while socket.recv(&mut buffer).is_ok() {
            responses += 1;
        }
    }
    Ok((sent, responses))
}

/// A non-blocking socket for one server.
fn connect(server: SocketAddr) -> std::io::Result<UdpSocket> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
    socket.connect(server)?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// Starts mcdns and Knot. Both sign with ECDSA P-256, and neither limits its response rate.
fn start_signing(setup: &Setup, federation: &Federation, records: u16) -> anyhow::Result<[Contender; 2]> {
    let ours = Contender::new("mcdns", start_mcdns(&setup.mcdns, federation)?);
    Ok([ours, Contender::new("Knot", start_knot(federation, records)?)])
}

fn start_mcdns(program: &Path, federation: &Federation) -> anyhow::Result<Server> {
    let arguments = |listen: SocketAddr| {
        // mcdns queries the parent servers only during a key rollover.
        let dnssec = json!({"enabled": true, "parentServers": [listen.to_string()]});
        let serve = json!({"zones": [{"apex": APEX, "dnssec": dnssec}], "rateLimit": {"responsesPerSecond": 0}});
        federation.arguments(listen, &json!({"serve": serve}))
    };
    servers::start_with("mcdns", program, federation.folder(), 1, arguments)
}

fn start_knot(federation: &Federation, records: u16) -> anyhow::Result<Server> {
    peers::knot(federation.folder(), records, Steering::Weighted(&super::answers::WEIGHTS), &["mod-onlinesign"])
}

/// Runs dnsperf with the DO bit, and fails unless the responses were signed and complete.
///
/// dnsperf reports only mean sizes. They must match the signed response to `sample`, which has `addresses` A records;
/// truncating or not signing more than about 3 % of the responses would show.
fn signed_load(server: SocketAddr, questions: Questions<'_>, sample: &str, addresses: usize) -> anyhow::Result<Load> {
    let response = dnssec::ask(server, sample).map_err(anyhow::Error::msg)?;
    ensure!(response.answer.data.len() == addresses && !response.signers.is_empty(), "{sample} gets {response:?}");
    let added = response.size.checked_sub(dnssec::query(1, sample).len()).context("a response without a question")?;
    let expected = f64::from(u16::try_from(added)?);
    let load = dnsperf_with(server, questions, &[DO])?;
    // dnsperf rounds both means down.
    let added = load.response_size - load.request_size;
    ensure!(added >= expected - 1.0, "the mean response adds {added} bytes to its query, a signed one {expected}");
    Ok(load)
}

/// A random name that does not exist. All have the same length.
fn missing(numbers: &mut Rng) -> String {
    format!("{:06x}{:06x}.{APEX}", numbers.below(1 << 24), numbers.below(1 << 24))
}

fn write_missing(folder: &Path, count: u32, numbers: &mut Rng) -> anyhow::Result<PathBuf> {
    let file = folder.join("missing");
    fs::write(&file, (0..count).map(|_| missing(numbers) + " A\n").collect::<String>())?;
    Ok(file)
}

fn costs(contenders: &[&Contender]) -> String {
    let costs = contenders.iter().filter_map(|one| Some(format!("{} {:.2} µs", one.name, median(&one.costs)?)));
    costs.collect::<Vec<_>>().join(", ")
}
