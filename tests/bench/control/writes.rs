//! What the leader writes when a member fails or an answer changes.

use std::{
    collections::BTreeSet,
    fs,
    net::SocketAddr,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, ensure};
use e2e::{api::kinds, mcdns::Wanted, programs, server::ADMINISTRATOR};
use serde_json::{Value, json};
use support::federation::{DOMAIN, Shape};

use super::{
    cases::{self, Case, Rows},
    federation::{PAUSE, START, Served},
    leader::{Host, Leader},
    meter::Meter,
    served::{Restless, restless_among, shape},
};
use crate::{Setup, question::Asker, report::Report};

/// The number of changed answers whose report bytes are averaged.
const CHANGES: u32 = 20;
/// The changes are spread over this time, which is also the period at which idle sites list reports.
const PERIOD: Duration = Duration::from_secs(10);

const CASES: [Case<Leader>; 3] = [
    Case { name: "report", size: 2_000, prepare: first_site, measure: report_bytes },
    Case {
        name: "one of 100 members fails",
        size: 500,
        prepare: |_, program, size| with_records(program, size, 100),
        measure: statuses,
    },
    Case {
        name: "failover",
        size: 2_000,
        prepare: |_, program, size| with_records(program, size, 3),
        measure: failover,
    },
];

pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    cases::run(setup, &CASES, report)
}

/// Each record object has a Service in three clusters. A cluster leaves the answers at its first failed probe.
fn with_records(program: &Path, size: u32, clusters: u32) -> anyhow::Result<Leader> {
    let served = Served::new(Shape { clusters, clusters_per_record: 3, ..shape(size) })?;
    let health = json!({"failureThreshold": 1, "timeout": "9s", "grace": "0s"});
    Leader::start(
        program,
        served.with_settings(&json!({"sources": {"kubernetes": {"health": health}}}))?,
        Duration::ZERO,
    )
}

/// Fails the first member. Returns when the answers changed, and the writes that followed.
fn fail_member(leader: &Leader) -> anyhow::Result<(Instant, Vec<(String, Instant)>)> {
    let federation = &leader.served.federation;
    leader.host.meter.take();
    leader.member(0).set_readyz(Some((500, "etcd failed")));
    leader.until_answered(&federation.global_name(0), &federation.addresses(0)[1..])?;
    let changed = Instant::now();
    leader.until_idle()?;
    Ok((changed, leader.host.meter.take().writes))
}

fn failover(leader: &mut Leader, rows: &mut Rows<'_>) -> anyhow::Result<()> {
    let ((changed, writes), records) = (fail_member(leader)?, leader.served.federation.shape().records);
    let rewritten = objects(&writes, "/dnsendpoints/")?;
    ensure!(rewritten >= f64::from(records), "only {rewritten} DNSEndpoints were rewritten");
    let last = |kind| writes.iter().rposition(|(path, _)| path.contains(kind)).with_context(|| format!("no {kind}"));
    let seconds = |position: usize| writes[position].1.duration_since(changed).as_secs_f64();
    let endpoint = last("dnsendpoints")?;
    rows.add("changed answers to the last DNSEndpoint", seconds(endpoint), "s", Some(15.0));
    rows.add("writes until then", number(endpoint + 1)? / f64::from(records), "per record", Some(1.25));
    rows.add("changed answers to the last status", seconds(last("servicednsrecords")?), "s", None);
    Ok(())
}

fn statuses(leader: &mut Leader, rows: &mut Rows<'_>) -> anyhow::Result<()> {
    let ((_, writes), served) = (fail_member(leader)?, number(leader.member(0).count("services"))?);
    rows.add("rewritten", objects(&writes, "/servicednsrecords/")?, "statuses", Some(served));
    rows.add("rewritten", objects(&writes, "/dnsendpoints/")?, "DNSEndpoints", None);
    Ok(())
}

/// The number of distinct objects of a kind among these writes.
fn objects(writes: &[(String, Instant)], kind: &str) -> anyhow::Result<f64> {
    number(writes.iter().map(|(path, _)| path).filter(|path| path.contains(kind)).collect::<BTreeSet<_>>().len())
}

fn number(count: usize) -> anyhow::Result<f64> {
    Ok(u32::try_from(count)?.into())
}

fn site_settings(name: &str) -> Value {
    json!({"version": 1, "site": {"name": name, "join": name != "first"},
        "sources": {"discovery": {"domain": DOMAIN, "from": ["labels"]}}})
}

fn first_site(_: &Setup, program: &Path, size: u32) -> anyhow::Result<Leader> {
    Leader::start(program, Served::discovered(shape(size))?.with_settings(&site_settings("first"))?, Duration::ZERO)
}

/// Measures one site alone, and then links a second server without members.
fn report_bytes(leader: &mut Leader, rows: &mut Rows<'_>) -> anyhow::Result<()> {
    let mut slices = restless_among(&leader.served, leader.served.federation.shape(), CHANGES)?;
    per_change("with the host", &mut slices, leader.started.address, &[&leader.host.meter], rows)?;

    let host = Host::start()?;
    let second = Wanted::without_kubernetes(host.world.folder("mcdns")).program(&leader.program);
    let mut second = second.settings(&site_settings("second")).kubeconfig(&host.kubeconfig).start();
    let meters = link(&leader.program, [("first", &leader.host), ("second", &host)])?;
    second.until_ready();
    leader.until_idle()?;
    per_change("between two sites", &mut slices, second.server, &[&meters[0], &meters[1]], rows)
}

/// Links the sites through new meters, which therefore see only the traffic between sites.
fn link(program: &Path, sites: [(&str, &Host); 2]) -> anyhow::Result<Vec<Meter>> {
    let (mut meters, mut configs) = (Vec::new(), Vec::<Value>::new());
    for (name, Host { world, .. }) in sites {
        let map = world.chart().objects().iter().find(|object| object["data"]["settings.yaml"].is_string());
        let mut map = map.context("the chart has no settings")?.clone();
        map["data"]["settings.yaml"] = site_settings(name).to_string().into();
        world.host().apply(kinds::CONFIG_MAP, &map);
        let meter = Meter::start(world)?;
        configs.push(world.authority().kubeconfig(&[(name, &meter.url, ADMINISTRATOR)]).parse()?);
        meters.push(meter);
    }
    for list in ["clusters", "users", "contexts"] {
        configs[0][list] = configs.iter().map(|config| config[list][0].clone()).collect();
    }
    let file = sites[0].1.world.folder("link").join("kubeconfig");
    fs::write(&file, configs[0].to_string())?;
    programs::output(
        Command::new(program).env_clear().env("KUBECONFIG", file).arg("link").args(sites.map(|one| one.0)),
    );
    Ok(meters)
}

/// Changes each slice, and waits until it is reported and `server` answers accordingly. Subtracts an idle period.
fn per_change(
    what: &str,
    slices: &mut [Restless],
    server: SocketAddr,
    meters: &[&Meter],
    rows: &mut Rows<'_>,
) -> anyhow::Result<()> {
    let bytes = |direction: usize| meters.iter().map(|meter| meter.traffic().report_bytes[direction]).sum::<usize>();
    let sample = || [bytes(0) + bytes(1), bytes(0)];
    let (mut asker, first) = (Asker::new(server, Duration::from_millis(100))?, sample());
    thread::sleep(PERIOD);
    let idle = sample();
    for slice in slices {
        let (start, before) = (Instant::now(), sample());
        slice.toggle();
        let (name, wanted) = slice.wanted();
        asker.until(&name, &wanted, start, START, PAUSE)?;
        e2e::until_equal("the change is reported", &true, || sample() != before);
        thread::sleep((PERIOD / CHANGES).saturating_sub(start.elapsed()));
    }
    for (index, part) in ["both directions", "requests"].into_iter().enumerate() {
        let added = number(sample()[index] - idle[index])? - number(idle[index] - first[index])?;
        rows.add(&format!("one changed answer {what}, {part}"), added / 1e3 / f64::from(CHANGES), "kB", None);
    }
    Ok(())
}
