//! How much the names that Route 53 refuses delay the failover of other names.

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::{Context, anyhow, ensure};
use battery::{Wishes, wish};
use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_publish::Scope;
use serde_json::json;
use support::{federation::APEX, route53::Route53};
use tokio::sync::watch;

use super::route53::{CREDENTIALS, open, section, whole};
use crate::report::Report;

/// The number of names that Route 53 refuses while the others fail over.
const REFUSED: usize = 200;
/// One in this many names is accepted, which makes ten.
const ACCEPTED_STRIDE: usize = 21;
/// The time in which AWS's bucket for changes fills.
const REFILL: Duration = Duration::from_secs(16);
/// The address that the names keep in a failover.
const SURVIVOR: &str = "192.0.2.2";

/// Compares the failover of ten names beside 200 refused ones with that beside 200 accepted ones, at AWS's quotas.
pub(super) fn measure(report: &mut Report) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let usual = runtime.block_on(failover_time(false))?;
    let beside_refused = runtime.block_on(failover_time(true))?;
    let delay = (beside_refused - usual).max(0.0);
    let measured = format!("{delay:.2} s: {beside_refused:.2} s instead of {usual:.2} s");
    report.at_most("delay of a failover at Route 53 by 200 refused names", "at most 1 s", 1.0, delay, measured);
    Ok(())
}

/// Removes an address from all names, and returns the seconds until the ten that are never refused have lost it.
async fn failover_time(refuses_others: bool) -> anyhow::Result<f64> {
    let service = Route53::start();
    let id = service.create_zone(APEX, false, &[]);
    let credentials = tempfile::NamedTempFile::new().context("no temporary file")?;
    fs::write(credentials.path(), CREDENTIALS)?;
    let (_leading, leads) = watch::channel(true);
    let mut zone = open(&section(&service, credentials.path(), &json!({})), leads)?;
    let names: Vec<String> = (0..REFUSED + 10).map(|index| format!("host-{index}.{APEX}.")).collect();
    let accepted: Vec<&String> = names.iter().step_by(ACCEPTED_STRIDE).collect();

    let initial = with_addresses(&names, &format!("192.0.2.1 / {SURVIVOR}"))?;
    whole(zone.converge(&initial, Scope::Zone, Timestamp(0)).await, names.len())?;
    if refuses_others {
        for owner in names.iter().filter(|owner| !accepted.contains(owner)) {
            // The message names no record set, so only a bisection finds the name.
            service.refuse(owner, Some("The health check ID does not exist."));
        }
    }
    let edited = with_addresses(&names, &format!("192.0.2.1 / {SURVIVOR} / 192.0.2.3"))?;
    let refused = if refuses_others { REFUSED } else { 0 };
    whole(zone.converge(&edited, Scope::Zone, Timestamp(0)).await, names.len() - refused)?;
    ensure!(zone.quarantine().len() == refused, "{} names are quarantined", zone.quarantine().len());
    // Both cases start with full token buckets.
    tokio::time::sleep(REFILL).await;
    service.set_throttling(true);

    let failed = with_addresses(&names, SURVIVOR)?;
    let scope = Scope::Names(failed.0.keys().cloned().collect());
    let has_failed_over = || {
        let records = service.records(&id);
        records.iter().filter(|set| accepted.contains(&&set.name) && set.values == [SURVIVOR]).count() == accepted.len()
    };
    let watch_records = async {
        while !has_failed_over() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let began = Instant::now();
    tokio::select! {
        () = watch_records => {}
        step = zone.converge(&failed, scope, Timestamp(0)) => {
            ensure!(has_failed_over(), "the names have not failed over: {:?}", step.error);
        }
    }
    Ok(began.elapsed().as_secs_f64())
}

/// Returns the desired records in which all these names have the same addresses.
fn with_addresses(names: &[String], addresses: &str) -> anyhow::Result<Wishes> {
    let apex: OwnerName = APEX.parse()?;
    let mut wishes = Wishes::default();
    for owner in names {
        let relative = owner.split('.').next().unwrap_or_default();
        wishes.add(wish(&apex, &format!("{relative} 60 A {addresses}")).map_err(|why| anyhow!(why))?);
    }
    Ok(wishes)
}
