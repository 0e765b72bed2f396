//! The small team: one Service in two linked sites, and the ways in which it fails.

use std::{
    net::Ipv4Addr,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use e2e::{
    api::kinds,
    network::load_balancer,
    objects::{merge, slice},
    sites::Sites,
};
use serde_json::{Value, json};

use crate::{question::Asker, statistics::quantile};

pub(super) const NAME: &str = "web.shop.galactic.svc.example.com";
/// A failover that takes this long counts as missing.
pub(super) const DEADLINE: Duration = Duration::from_secs(45);
/// The time between two changes, so that no write rate limit delays the second.
const REST: Duration = Duration::from_millis(300);
const POLL: Duration = Duration::from_millis(5);
/// The last octet of the team's address at each site.
const HOST: u8 = 250;

/// The team's addresses in Ohio and in Tokyo.
pub(super) fn addresses() -> [Ipv4Addr; 2] {
    [1, 2].map(|region| load_balancer(region, HOST))
}

/// Links Ohio and Tokyo with these additional settings, and waits until both serve the team.
pub(super) fn start(program: &Path, more: &Value) -> anyhow::Result<Sites> {
    let mut settings = json!({"sources": {"discovery": {"from": ["labels", "annotations"]}}});
    merge(&mut settings, more);
    let values = |joins: bool| json!({"site": {"join": joins}, "settings": settings});
    let mut sites = Sites::install_program(program, &[("ohio", values(false)), ("tokyo", values(true))]);
    sites.link();
    for site in sites.servers() {
        site.api().namespace("saas");
        site.deploy("shop/web", &site.address(HOST));
    }
    until_served(&sites, &addresses(), Instant::now())?;
    Ok(sites)
}

/// Returns the seconds from `start` until both sites answer with these addresses, or [`DEADLINE`].
pub(super) fn until_served(sites: &Sites, wanted: &[Ipv4Addr], start: Instant) -> anyhow::Result<f64> {
    let mut slowest = Duration::ZERO;
    for site in sites.servers() {
        let mut asker = Asker::new(site.mcdns.server, Duration::from_millis(100))?;
        slowest = asker.until(NAME, wanted, start, DEADLINE, POLL).unwrap_or(DEADLINE);
    }
    Ok(slowest.as_secs_f64())
}

/// Sets the readiness of the team's only Pod in Ohio.
pub(super) fn set_ready(sites: &Sites, is_ready: bool) {
    let mut slice = slice("shop/web", &["10.0.0.1"], is_ready);
    slice["metadata"]["labels"]["mcdns.io/publish"] = json!("true");
    sites["ohio"].api().apply(kinds::ENDPOINT_SLICE, &slice);
}

/// Gives the team another address in Ohio, and then its own again. Returns the seconds that the slower change took at
/// the slower site. Repeated failures of its Pod would be held down instead.
pub(super) fn move_and_return(sites: &Sites) -> anyhow::Result<f64> {
    let [ohio, tokyo] = addresses();
    let mut slowest = 0.0_f64;
    for address in [load_balancer(1, HOST - 1), ohio] {
        thread::sleep(REST);
        let start = Instant::now();
        sites["ohio"].api().balance(kinds::SERVICE, "shop/web", &[&address.to_string()]);
        slowest = slowest.max(until_served(sites, &[address, tokyo], start)?);
    }
    Ok(slowest)
}

/// The median of three measurements.
pub(super) fn median(mut measure: impl FnMut() -> anyhow::Result<f64>) -> anyhow::Result<f64> {
    quantile(&[measure()?, measure()?, measure()?], 0.5).context("nothing was measured")
}

/// The slowest of three measurements. It stops after one that has reached the deadline.
pub(super) fn slowest(mut measure: impl FnMut() -> anyhow::Result<f64>) -> anyhow::Result<f64> {
    let mut slowest = 0.0_f64;
    for _ in 0..3 {
        if slowest < DEADLINE.as_secs_f64() {
            slowest = slowest.max(measure()?);
        }
    }
    Ok(slowest)
}
