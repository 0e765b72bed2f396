//! Measures the CPU time per weighted and per proximity answer against gdnsd and Knot, and the distribution of weighted
//! answers.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

use anyhow::{Context, ensure};
use serde_json::{Value, json};

use super::{CLUSTERS, Federation, address, asker, name, peers};
use crate::{
    Setup,
    dns::{
        contender::{Contender, report_ratio},
        load::{Over, Questions, dnsperf_with},
        servers,
    },
    report::Report,
    statistics::median,
};

/// The weight of each cluster, in percent.
pub(super) const WEIGHTS: [u32; 2] = [80, 20];
/// The clients near each cluster.
pub(super) const NETWORKS: [&str; 2] = ["192.0.2.0/24", "198.51.100.0/24"];
/// The EDNS Client Subnet option for the second network, as dnsperf takes it.
const CLIENT_SUBNET: &str = "8:00011800c63364";
const SHARE_QUERIES: u32 = 100_000;

/// How a server picks a cluster.
#[derive(Debug, Clone, Copy)]
pub(super) enum Steering {
    /// By the weight of each cluster.
    Weighted(&'static [u32]),
    Proximity,
}

/// A federation whose records all have [`WEIGHTS`].
pub(super) fn weighted(records: u16) -> anyhow::Result<Federation> {
    let weights = json!({"from": "Static", "clusters": {CLUSTERS[0]: WEIGHTS[0], CLUSTERS[1]: WEIGHTS[1]}});
    Federation::new(records, &json!({"weights": weights}))
}

/// Writes a query for each record, for dnsperf.
pub(super) fn write_questions(federation: &Federation, records: u16) -> anyhow::Result<PathBuf> {
    let file = federation.folder().join("questions");
    // A prime stride visits every name, but not in the order in which they were loaded.
    let order = (0..u32::from(records)).filter_map(|index| u16::try_from(index * 7_919 % u32::from(records)).ok());
    fs::write(&file, order.map(|record| name(record) + " A\n").collect::<String>())?;
    Ok(file)
}

pub(super) fn measure_weighted(setup: &Setup, records: u16, bind: Ipv4Addr, report: &mut Report) -> anyhow::Result<()> {
    let federation = weighted(records)?;
    let contenders = start(setup, &federation, records, Steering::Weighted(&WEIGHTS), &json!({}), bind)?;
    for peer in &contenders[1..] {
        let error = share_error(peer, 5_000)?;
        ensure!(error < 5.0, "{} misses the weights by {error:.1} percentage points", peer.name);
    }
    let error = share_error(&contenders[0], SHARE_QUERIES)?;
    let what = format!("shares of {SHARE_QUERIES} answers against weights of {WEIGHTS:?}");
    report.at_most(what, "within 1 percentage point", 1.0, error, format!("{error:.2} points"));
    compare(setup, &federation, records, contenders, (&format!("weighted answer on {bind}"), &[]), report)
}

pub(super) fn measure_proximity(setup: &Setup, records: u16, report: &mut Report) -> anyhow::Result<()> {
    let federation = Federation::new(records, &json!({"proximity": {}}))?;
    // Without a network for the loopback interface, mcdns would give all addresses to the query that awaits its start.
    let mut networks = vec![json!({"cidr": "127.0.0.0/8", "region": CLUSTERS[0]})];
    networks.extend(NETWORKS.iter().zip(CLUSTERS).map(|(cidr, region)| json!({"cidr": cidr, "region": region})));
    let settings = json!({"clients": {"networks": networks}});
    let contenders = start(setup, &federation, records, Steering::Proximity, &settings, Ipv4Addr::LOCALHOST)?;
    for contender in &contenders {
        for (cluster, network) in (0..).zip(NETWORKS) {
            let answer = e2e::dns::ask_for_subnet(contender.server.address, &name(1), network);
            ensure!(answer == address(1, cluster).to_string(), "{} answers {network} with {answer:?}", contender.name);
        }
    }
    compare(setup, &federation, records, contenders, ("proximity answer", &["-E", CLIENT_SUBNET]), report)
}

/// Starts mcdns, its peers, and the other builds. All but Knot listen on `bind`.
fn start(
    setup: &Setup,
    federation: &Federation,
    records: u16,
    steering: Steering,
    settings: &Value,
    bind: Ipv4Addr,
) -> anyhow::Result<Vec<Contender>> {
    let folder = federation.folder();
    let arguments = |listen: SocketAddr| federation.arguments((bind, listen.port()).into(), settings);
    let mcdns = |name, program: &Path| {
        servers::start_with(name, program, folder, 1, arguments).map(|server| Contender::new(name, server))
    };
    let mut contenders = vec![
        mcdns("mcdns", &setup.mcdns)?,
        Contender::new("gdnsd", peers::gdnsd(folder, records, steering, bind)?),
        Contender::new("Knot", peers::knot(folder, records, steering, &[])?),
    ];
    for program in &setup.beside {
        contenders.push(mcdns("beside", program)?);
    }
    Ok(contenders)
}

/// Returns by how many percentage points the first cluster's share of the answers misses its weight.
fn share_error(contender: &Contender, queries: u32) -> anyhow::Result<f64> {
    let (mut asker, name, mut first) = (asker(&contender.server)?, name(1), 0);
    for _ in 0..queries {
        let answer = asker.addresses(&name)?.with_context(|| format!("{} does not answer", contender.name))?;
        ensure!(answer == [address(1, 0)] || answer == [address(1, 1)], "{} answers {answer:?}", contender.name);
        first += u32::from(answer == [address(1, 0)]);
    }
    Ok((f64::from(first) * 100.0 / f64::from(queries) - f64::from(WEIGHTS[0])).abs())
}

/// Runs dnsperf against each server and the UDP echo server in turn. `options` are passed to dnsperf.
fn compare(
    setup: &Setup,
    federation: &Federation,
    records: u16,
    mut contenders: Vec<Contender>,
    (kind, options): (&str, &[&str]),
    report: &mut Report,
) -> anyhow::Result<()> {
    contenders.push(Contender::new("echo", servers::echo(federation.folder())?));
    let file = write_questions(federation, records)?;
    let questions = Questions { file: &file, seconds: setup.seconds, rate: None, over: Over::Udp };
    for round in 1..=setup.rounds {
        for contender in &mut contenders {
            contender.measure(round, |server| dnsperf_with(server, questions, options))?;
        }
    }
    let costs = contenders.iter().filter_map(|one| Some(format!("{} {:.2} µs", one.name, median(&one.costs)?)));
    report.information(format!("CPU per {kind}, {records} names"), costs.collect::<Vec<_>>().join(", "));
    let [ours, gdnsd, knot, others @ .., _] = &contenders[..] else { unreachable!("four were started") };
    for (program, build) in [(&setup.mcdns, ours)].into_iter().chain(setup.beside.iter().zip(others)) {
        for (peer, limit) in [(gdnsd, Some(0.95)), (knot, None)] {
            report_ratio(
                report,
                format!("{}, against {}", program.display(), peer.name),
                &build.costs,
                &peer.costs,
                limit,
            );
        }
    }
    Ok(())
}
