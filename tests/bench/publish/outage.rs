//! One of two clusters leaves all Services: how long `mcdns run` needs to correct Route 53 under AWS's limits.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context, ensure};
use serde_json::{Value, json};
use support::{
    federation::{APEX, Federation, Shape},
    free_address,
    route53::{RecordSet, Route53},
};

use super::route53::{CREDENTIALS, section};
use crate::{
    Setup,
    directory::run_arguments,
    process::Server,
    report::{Report, progress},
};

const DEADLINE: Duration = Duration::from_mins(3);
const POLL: Duration = Duration::from_millis(20);
/// The time in which the bucket of requests refills.
const REST: Duration = Duration::from_secs(5);

/// Measures each part. A part that fails does not stop the other.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    report.attempt("200 refused names in Route 53", super::refusals::measure);
    lose_cluster(setup, report)
}

/// Publishes without limits, restarts mcdns with its default quotas, and makes all endpoints of one cluster unready.
fn lose_cluster(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let records = if setup.small { 200 } else { 1000 };
    let endpoints = 2 * records;
    let shape = Shape { clusters: 2, regions: 2, availability_zones: 1, records, clusters_per_record: 2, endpoints };
    let (federation, folder) = (Federation::new(shape)?, tempfile::tempdir().context("no temporary folder")?);
    let (folder, service) = (folder.path(), Route53::start());
    federation.write(&folder.join("federation"))?;
    service.set_quota(100_000);
    let zone = service.create_zone(APEX, false, &[]);

    let mut server = start(setup, folder, &service, &json!({"changes": {"burst": 1_000_000}}))?;
    // Each Service has a global name, two for regions and two for availability zones.
    let is_published = |sets: &[RecordSet]| sets.iter().filter(|set| set.kind == "A").count() >= 5 * records as usize;
    until(&mut server, folder, on_change(&service, &zone, is_published))?;
    drop(server);
    progress(format_args!("{records} Services published"));

    service.set_throttling(true);
    let (mut calls, mut last_call) = (service.calls(), None);
    let mut server = start(setup, folder, &service, &json!({}))?;
    until(&mut server, folder, || {
        if calls != service.calls() {
            (calls, last_call) = (service.calls(), Some(Instant::now()));
        }
        last_call.is_some_and(|at| at.elapsed() > REST)
    })?;

    let member = folder.join("federation/members/cluster-000");
    let services = fs::read_to_string(member.join("services.json"))?;
    let lost: BTreeSet<&str> = services.split(r#""ip":""#).skip(1).filter_map(|rest| rest.split('"').next()).collect();
    let survivors = |record| {
        let addresses = federation.addresses(record).into_iter().map(|address| address.to_string());
        (format!("{}.", federation.global_name(record)), addresses.filter(|one| !lost.contains(&**one)).collect())
    };
    let global: BTreeMap<String, Vec<String>> = (0..records).map(survivors).collect();
    let (batches, began) = (service.batches(&zone).len(), Instant::now());
    for entry in fs::read_dir(&member)?.collect::<Result<Vec<_>, _>>()? {
        fs::write(folder.join("next"), fs::read_to_string(entry.path())?.replace(":true", ":false"))?;
        fs::rename(folder.join("next"), entry.path())?;
    }

    let is_right = |set: &&RecordSet| global.get(&set.name) == Some(&set.values);
    until(
        &mut server,
        folder,
        on_change(&service, &zone, |sets| sets.iter().filter(is_right).count() == global.len()),
    )?;
    let (what, seconds) = (format!("one of two clusters leaves {records} Services"), began.elapsed().as_secs_f64());
    let measured = format!("{seconds:.1} s");
    report.at_most(format!("{what}: global names right in Route 53"), "at most 8 s", 8.0, seconds, measured);

    let is_clean = |sets: &[RecordSet]| sets.iter().flat_map(|set| &set.values).all(|one| !lost.contains(&**one));
    until(&mut server, folder, on_change(&service, &zone, is_clean))?;
    let (seconds, throttled) = (began.elapsed().as_secs_f64(), service.throttled());
    let changes: usize = service.batches(&zone)[batches..].iter().map(Vec::len).sum();
    let measured = format!("{seconds:.1} s, {changes} changes, {throttled} requests throttled");
    report.information(format!("{what}: all names right"), measured);
    Ok(())
}

fn start(setup: &Setup, folder: &Path, service: &Route53, quotas: &Value) -> anyhow::Result<Server> {
    let (credentials, settings, address) = (folder.join("credentials"), folder.join("settings.yaml"), free_address());
    fs::write(&credentials, CREDENTIALS)?;
    let to = json!({"name": "aws", "zones": [APEX], "route53": section(service, &credentials, quotas)});
    fs::write(&settings, json!({"version": 1, "publish": {"manager": "bench", "to": [to]}}).to_string())?;
    let mut arguments = run_arguments(&folder.join("federation"), address, &folder.join("state"));
    arguments.extend(["--settings".to_owned(), settings.display().to_string()]);
    Server::start(&setup.mcdns, &arguments, address, None, &folder.join("log"))
}

/// Tests the zone only after a write, because copying it takes CPU time from mcdns.
pub(super) fn on_change(service: &Route53, zone: &str, holds: impl Fn(&[RecordSet]) -> bool) -> impl FnMut() -> bool {
    let mut seen = None;
    move || {
        let writes = service.calls().remove("ChangeResourceRecordSets");
        std::mem::replace(&mut seen, writes) != writes && holds(&service.records(zone))
    }
}

fn until(server: &mut Server, folder: &Path, mut holds: impl FnMut() -> bool) -> anyhow::Result<()> {
    let (began, log) = (Instant::now(), folder.join("log"));
    while !holds() {
        server.check(&log)?;
        ensure!(began.elapsed() < DEADLINE, "timed out; last log line: {:?}", fs::read_to_string(&log)?.lines().last());
        sleep(POLL);
    }
    Ok(())
}
