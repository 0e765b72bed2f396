//! Measures publishing to a real etcd, with a real CoreDNS that answers from its keys.

use std::{
    net::{Ipv4Addr, UdpSocket},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use anyhow::{Context, anyhow, bail, ensure};
use battery::Wishes;
use interop::CoreDns;
use mcdns_engine::{EmptyLevels, Engine, Setup};
use mcdns_model::Timestamp;
use mcdns_plan::{GuardOptions, PlanOptions};
use mcdns_publish::{Destination, Leadership, PublishedZone, Publisher, Scope, Timing, WithEngine};
use serde_json::json;
use support::{
    etcd::Etcd,
    federation::{APEX, Federation, Shape},
};
use tokio::sync::watch;

use super::{manager, wishes};
use crate::{
    question,
    report::{Report, progress},
    statistics::{median, quantile},
};

/// Each record object has 13 names, which makes 2,002 names in total.
const SHAPE: Shape =
    Shape { clusters: 8, regions: 4, availability_zones: 2, records: 154, clusters_per_record: 3, endpoints: 500 };
/// The number of timed changes. Each affects the first cluster of one record object.
const CHANGES: u32 = 300;
/// The timeout for one change.
const DEADLINE: Duration = Duration::from_secs(10);
/// The pause between two queries. It is far below the measured latency.
const PAUSE: Duration = Duration::from_micros(200);
/// Type A of class IN.
const A: [u8; 4] = [0, 1, 0, 1];
/// The number of names in the large zone.
const NAMES: usize = 100_000;

pub(super) fn publisher(etcd: &Etcd) -> anyhow::Result<Arc<dyn Publisher>> {
    let section = json!({"endpoints": [etcd.endpoint()]});
    let made = mcdns_etcd::open("coredns", &[APEX.parse()?], &manager()?, &section);
    made.map_err(|faults| anyhow!(mcdns_publish::SettingError::texts(faults).join("; ")))
}

/// Measures the time from passing an endpoint change to the engine until CoreDNS gives the new answer.
pub(super) async fn change(report: &mut Report) -> anyhow::Result<()> {
    let etcd = Etcd::start().await;
    let coredns = CoreDns::start(&etcd, &[APEX]);
    let federation = Federation::new(SHAPE)?;
    let mut engine = Engine::new(Setup::default());
    let observations: Vec<_> = federation.observations().collect();
    engine.step(&observations, None);
    let engine = Arc::new(Mutex::new(engine));
    let asked = engine.clone();
    let with: WithEngine = Arc::new(move |ask| {
        if let Ok(engine) = asked.lock() {
            ask(&engine);
        }
    });
    let destination = Destination {
        publisher: publisher(&etcd)?,
        zones: vec![APEX.parse()?],
        beside: Vec::new(),
        options: PlanOptions::default(),
        empty_levels: EmptyLevels::Climb,
    };
    let (_leading, leads) = watch::channel(true);
    let leads: Arc<dyn Leadership> = Arc::new(leads);
    let (guard, timing) = (GuardOptions { percent: 100, ..GuardOptions::default() }, Timing::default());
    let publishing = battery::start_publishing(vec![destination], &manager()?, &with, &leads, guard, timing);
    let mut changes = publishing.changes();
    while !publishing.reports().iter().all(|zone| zone.in_sync) {
        tokio::time::timeout(6 * DEADLINE, changes.changed()).await.context("nothing is published")?;
    }
    progress(format_args!("2,002 names are published; {CHANGES} changes"));
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
    socket.connect(coredns.address())?;
    socket.set_read_timeout(Some(DEADLINE))?;
    let all = usize::try_from(SHAPE.clusters_per_record)?;
    let mut took = Vec::new();
    for change in 0..CHANGES {
        // The endpoint becomes unready, and ready again in the next pass over the records.
        let (record, ready) = (change % SHAPE.records, usize::from(change / SHAPE.records % 2 == 1));
        let query = question::question(7, &federation.global_name(record), A);
        let wanted = all - 1 + ready;
        let began = Instant::now();
        {
            let mut engine = engine.lock().map_err(|_| anyhow!("the engine has failed"))?;
            let update = engine.step(&[federation.slice(record, 0, ready)], None);
            ensure!(!update.patch.is_empty(), "change {change} changes nothing");
            publishing.note_update(&engine, &update);
        }
        loop {
            if answers(&socket, &query)? == wanted {
                break;
            }
            if began.elapsed() > DEADLINE {
                bail!("change {change} is not answered in {DEADLINE:?}");
            }
            tokio::time::sleep(PAUSE).await;
        }
        took.push(began.elapsed().as_secs_f64() * 1e3);
    }
    let (middle, end) = (median(&took).unwrap_or_default(), quantile(&took, 0.99).unwrap_or_default());
    let measured = format!("{end:.1} ms (median {middle:.1} ms)");
    report.at_most("endpoint change to CoreDNS' answer through etcd, 99th percentile", "50 ms", 50.0, end, measured);
    Ok(())
}

/// Sends a query, and returns the number of records in the answer section.
fn answers(socket: &UdpSocket, query: &[u8]) -> anyhow::Result<usize> {
    let mut answer = [0; 4096];
    socket.send(query)?;
    let length = socket.recv(&mut answer)?;
    ensure!(length >= 12, "CoreDNS answers with {length} octets");
    Ok(usize::from(u16::from_be_bytes([answer[6], answer[7]])))
}

/// Measures the first publication of a large zone, and a restart when the zone is already published.
pub(super) async fn many(report: &mut Report) -> anyhow::Result<()> {
    let etcd = Etcd::start().await;
    let wishes = wishes(NAMES)?;
    let (seconds, done, calls) = publish(&etcd, &wishes).await?;
    ensure!(done == NAMES && calls > 0, "{done} names were written");
    let measured = format!("{seconds:.1} s");
    report.at_most("first publication of 100,000 names to etcd", "20 s", 20.0, seconds, measured);
    let (seconds, done, calls) = publish(&etcd, &wishes).await?;
    ensure!(done == 0 && calls == 0, "a restart wrote {done} names");
    let measured = format!("{seconds:.2} s, no writes");
    report.at_most("restart with 100,000 names in etcd and nothing changed", "3 s, no writes", 3.0, seconds, measured);
    Ok(())
}

/// Publishes the names. Returns the seconds, the number of names written, and the number of calls that this took.
pub(super) async fn publish(etcd: &Etcd, wishes: &Wishes) -> anyhow::Result<(f64, usize, usize)> {
    let (_leading, leads) = watch::channel(true);
    let (options, guard) = (PlanOptions::default(), GuardOptions::default());
    let mut zone = PublishedZone::new(publisher(etcd)?, manager()?, APEX.parse()?, options, guard, Arc::new(leads));
    let began = Instant::now();
    let step = zone.converge(wishes, Scope::Zone, Timestamp(0)).await;
    let seconds = began.elapsed().as_secs_f64();
    if let Some(error) = step.error {
        return Err(error.into());
    }
    ensure!(step.again.is_empty(), "{} names are left", step.again.len());
    Ok((seconds, step.done, step.calls))
}
