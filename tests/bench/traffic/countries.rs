//! Measures client rules: answers by country against gdnsd with the same database, and what rules add to a failover.

use std::{
    fmt::Write as _,
    net::Ipv4Addr,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use support::countries;

use super::{CLUSTERS, DEADLINE, Federation, address, answers::write_questions, asker, name, peers};
use crate::{
    Setup,
    dns::{
        contender::{Contender, report_ratio},
        load::{Over, Questions, dnsperf_with},
        servers,
    },
    process::Server,
    report::Report,
    statistics::median,
};

/// The members of the European Union, whose clients get the second cluster.
const UNION: [&str; 27] = [
    "AT", "BE", "BG", "CY", "CZ", "DE", "DK", "EE", "ES", "FI", "FR", "GR", "HR", "HU", "IE", "IT", "LT", "LU", "LV",
    "MT", "NL", "PL", "PT", "RO", "SE", "SI", "SK",
];
/// A network in Germany, and its EDNS Client Subnet option as dnsperf takes it. It only appears inside queries.
const CLIENT: (&str, &str) = ("141.2.1.0/24", "8:000118008d0201");
/// Longer than the server waits before it reviews its findings after a change.
const SETTLING: Duration = Duration::from_secs(3);

/// A policy that prefers the first cluster, with these rules.
fn policy(rules: &Value) -> Value {
    json!({"failover": {"tiers": [{"clusters": [CLUSTERS[0]]}]}, "clientRules": rules})
}

fn start_mcdns(setup: &Setup, federation: &Federation, settings: &Value) -> anyhow::Result<Server> {
    servers::start_with("mcdns", &setup.mcdns, federation.folder(), 1, |listen| federation.arguments(listen, settings))
}

fn start_gdnsd(folder: &Path, records: u16, database: Option<&Path>) -> anyhow::Result<Server> {
    let [east, west] = CLUSTERS;
    let mut zone = peers::ZONE.to_owned();
    let mut resources = String::new();
    for record in 0..records {
        writeln!(zone, "{}. DYNA geoip!r{record}", name(record))?;
        let addresses = format!("{east} => {}, {west} => {}", address(record, 0), address(record, 1));
        writeln!(resources, "r{record} => {{ map => clients, dcmap => {{ {addresses} }} }}")?;
    }
    let union = UNION.map(|code| format!("{code} => [{west}, {east}]")).join(", ");
    let map = match database {
        Some(file) => format!("geoip2_db => \"{}\", map => {{ EU => {{ {union} }} }}", file.display()),
        None => format!("nets => {{ {} => [{west}, {east}] }}", CLIENT.0),
    };
    let maps = format!("maps => {{ clients => {{ datacenters => [{east}, {west}], {map} }} }}");
    let config = format!("plugins => {{ geoip => {{ {maps}, resources => {{ {resources} }} }} }}");
    peers::start_gdnsd(folder, Ipv4Addr::LOCALHOST, &zone, &config)
}

/// Measures the CPU time per answer, and the memory that the database adds to each server.
pub(super) fn measure_answers(setup: &Setup, records: u16, report: &mut Report) -> anyhow::Result<()> {
    let rules = json!([{"name": "union", "match": {"countries": UNION}, "to": {"clusters": [CLUSTERS[1]]}}]);
    let federation = Federation::new(records, &policy(&rules))?;
    let folder = federation.folder();
    let database = folder.join("countries.mmdb");
    let networks = countries::real_networks();
    countries::write_database(&database, &networks);

    let settled_memory = |server: &Server| {
        thread::sleep(SETTLING);
        server.resident_memory()
    };
    let without = [
        settled_memory(&start_mcdns(setup, &federation, &json!({}))?)?,
        settled_memory(&start_gdnsd(&folder.join("without"), records, None)?)?,
    ];
    let mut contenders = [
        Contender::new("mcdns", start_mcdns(setup, &federation, &json!({"clients": {"geoipDatabase": database}}))?),
        Contender::new("gdnsd", start_gdnsd(folder, records, Some(&database))?),
    ];
    let ours = settled_memory(&contenders[0].server)? - without[0];
    let theirs = settled_memory(&contenders[1].server)? - without[1];
    let what = format!("memory for a database of {} networks", networks.len());
    report.at_most(what, "at most gdnsd's", theirs, ours, format!("{ours:.1} MiB, gdnsd {theirs:.1} MiB"));

    for contender in &contenders {
        let answer = e2e::dns::ask_for_subnet(contender.server.address, &name(1), CLIENT.0);
        ensure!(answer == address(1, 1).to_string(), "{} answers {} with {answer:?}", contender.name, CLIENT.0);
    }
    let file = write_questions(&federation, records)?;
    let questions = Questions { file: &file, seconds: setup.seconds, rate: None, over: Over::Udp };
    for round in 1..=setup.rounds {
        for contender in &mut contenders {
            contender.measure(round, |server| dnsperf_with(server, questions, &["-E", CLIENT.1]))?;
        }
    }
    let costs = contenders.iter().filter_map(|one| Some(format!("{} {:.2} µs", one.name, median(&one.costs)?)));
    report.information(format!("CPU per answer by country, {records} names"), costs.collect::<Vec<_>>().join(", "));
    report_ratio(report, "the same, against gdnsd".to_owned(), &contenders[0].costs, &contenders[1].costs, Some(0.9));
    Ok(())
}

/// Measures the CPU time of moving all names to their second cluster or back, with five rules each and with none.
pub(super) fn measure_failover(setup: &Setup, records: u16, report: &mut Report) -> anyhow::Result<()> {
    let destinations = [&CLUSTERS[..1], &CLUSTERS[1..], &CLUSTERS, &CLUSTERS, &CLUSTERS[..1]];
    let rule = |(index, clusters): (usize, &[&str])| json!({"name": format!("rule-{index}"), "match": {"networks": [format!("10.{index}.0.0/16")]}, "to": {"clusters": clusters}});
    let rules: Value = destinations.into_iter().enumerate().map(rule).collect();
    let without = failover_costs(setup, records, &json!([]))?;
    let with = failover_costs(setup, records, &rules)?;
    let [plain, ruled] = [&without, &with].map(|costs| median(costs));
    let (plain, ruled) = plain.zip(ruled).context("no round was measured")?;
    report.information(
        format!("CPU per failover of {records} names"),
        format!("{ruled:.2} s with five rules, {plain:.2} s without"),
    );
    report_ratio(report, "the same, against no rules".to_owned(), &with, &without, Some(2.0));
    Ok(())
}

/// Cordons and uncordons the first cluster in turn, and returns the CPU seconds of each change.
fn failover_costs(setup: &Setup, records: u16, rules: &Value) -> anyhow::Result<Vec<f64>> {
    let federation = Federation::new(records, &policy(rules))?;
    let server = start_mcdns(setup, &federation, &json!({}))?;
    let last = records - 1;
    thread::sleep(SETTLING);
    let mut costs = Vec::new();
    for cluster in [1, 0].repeat(2) {
        let before = server.processor_time()?;
        federation.write_clusters((cluster == 1).then_some(CLUSTERS[0]))?;
        let pause = Duration::from_millis(50);
        asker(&server)?.until(&name(last), &[address(last, cluster)], Instant::now(), DEADLINE, pause)?;
        thread::sleep(SETTLING);
        costs.push(server.processor_time()? - before);
    }
    Ok(costs)
}
