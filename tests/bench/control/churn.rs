//! Whether the leader's memory still rises after half an hour of changes that leave the number of objects constant.

use std::{
    net::Ipv4Addr,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use e2e::objects::{load_balancer, service, slice};
use serde_json::json;
use support::federation::{APEX, DOMAIN};

use super::{
    cases::{self, Case, Rows},
    federation::Served,
    leader::Leader,
    served::{restless_among, shape},
};
use crate::{
    Setup,
    report::{Report, progress},
    statistics::median,
};

/// The changes for this many seconds are made in one batch, which reduces writes of the site report.
const BATCH: u32 = 5;
/// The seconds for which a temporary Service or Node exists.
const LIFETIME: u32 = 30;
/// The seconds between two new Nodes, and between two restarts of watches.
const PERIOD: u32 = 10;

pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let case = Case { name: "churn", size: 1_000, prepare: churn, measure: |samples, rows| judge(samples, rows) };
    cases::run(setup, &[case], report)
}

/// Returns the anonymous memory in each second.
fn churn(setup: &Setup, program: &Path, size: u32) -> anyhow::Result<Vec<f64>> {
    let leader = Leader::start(program, Served::discovered(shape(size))?, Duration::ZERO)?;
    let (mut slices, mut samples) = (restless_among(&leader.served, shape(size), size)?, Vec::new());
    let (server, start) = (&leader.started.server, Instant::now());
    for second in 0_u32..=if setup.small { 60 } else { 30 * 60 } {
        thread::sleep(Duration::from_secs(second.next_multiple_of(BATCH).into()).saturating_sub(start.elapsed()));
        let memory = server.anonymous_memory()?;
        samples.push(memory);
        // A slice becomes unready, and an earlier one ready again.
        for turn in second.checked_sub(LIFETIME).into_iter().chain([second]) {
            slices[(turn % size) as usize].toggle();
        }
        replace_objects(&leader, second)?;
        if second % 60 == 0 {
            // Check the answers, because a replica that had stopped watching would have constant memory too.
            leader.until_answered(&dns_name(second), &[address(2 * second)])?;
            second.checked_sub(LIFETIME).map_or(Ok(()), |old| leader.until_answered(&dns_name(old), &[]))?;
            let (program, minute, time) = (program.display(), second / 60, server.processor_time()?);
            progress(format_args!("{program}, minute {minute}: {memory:.1} MiB anonymous, {time:.0} CPU-seconds"));
        }
    }
    Ok(samples)
}

/// Creates, readdresses and deletes a Service. Once in a period, also replaces a Node and restarts a member's watches.
fn replace_objects(leader: &Leader, second: u32) -> anyhow::Result<()> {
    let put = |number, address: Ipv4Addr| {
        let (name, address) = (format!("churn/web-{number}"), address.to_string());
        let mut service = service(&name);
        service["status"]["loadBalancer"] = load_balancer(&[&address]);
        for mut object in [slice(&name, &[&address], true), service] {
            object["metadata"]["labels"]["mcdns.io/publish"] = json!("true");
            leader.member(number).put(object);
        }
    };
    put(second, address(2 * second));
    if let Some(number) = second.checked_sub(LIFETIME / 2) {
        put(number, address(2 * number + 1));
    }
    if let Some(old) = second.checked_sub(LIFETIME) {
        leader.member(old).delete("services", "churn", &format!("web-{old}"));
        leader.member(old).delete("endpointslices", "churn", &format!("web-{old}-1"));
        leader.member(old / PERIOD).delete("nodes", "", &format!("node-{old}"));
    }
    if second.is_multiple_of(PERIOD) {
        let member = second / PERIOD;
        leader.add_node(member, &format!("node-{second}"))?;
        // After a compaction, the watches cannot resume and must list again.
        if member.is_multiple_of(3) {
            leader.member(member).compact();
        }
        leader.member(member).cut_watches();
    }
    Ok(())
}

fn dns_name(number: u32) -> String {
    format!("web-{number}.churn.{DOMAIN}.svc.{APEX}")
}

/// Nothing probes these addresses.
fn address(number: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(100, 100, 0, 1).to_bits() + number)
}

/// Compares the last sixth of the run with the one before. Histories and caches fill earlier.
fn judge(samples: &[f64], rows: &mut Rows<'_>) -> anyhow::Result<()> {
    let sixths: Vec<f64> = samples.chunks_exact(samples.len() / 6).filter_map(median).collect();
    let &[first, .., before, last] = sixths.first_chunk::<6>().context("too few samples")?;
    rows.add("anonymous memory in the first sixth", first, "MiB", None);
    rows.add("in the last sixth", last, "MiB", None);
    rows.add("rise since the sixth before", 100.0 * (last / before - 1.0), "%", Some(1.0));
    Ok(())
}
