//! Three linked servers on real API servers: the delay between them, and the loss of the one that publishes.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use e2e::{
    api::kinds,
    backend::Backend,
    destinations::{self, Destinations},
    network::load_balancer,
    objects::traffic_policy,
    programs,
    sites::Sites,
    until_equal, wait_for,
};
use serde_json::json;
use support::free_address;

use super::{agents, federation::PAUSE};
use crate::{Setup, question::Asker, report::Report, statistics::quantile};

const SERVERS: [&str; 3] = ["ohio", "tokyo", "paris"];
const CHECKED: &str = "web.shop.galactic.svc.example.com";
const CHANGING: &str = "changing.shop.galactic.svc.example.com";
/// The last octet of the address of each site's backend.
const BACKEND: u8 = 250;
/// The pause between an answer and the next change, so that the leader's write rate limit delays no change.
const REST: Duration = Duration::from_millis(200);
const DEADLINE: Duration = Duration::from_mins(2);

/// Measures each part. A part that fails does not stop the others.
pub(crate) fn measure(setup: &Setup, report: &mut Report) {
    programs::MCDNS.get_or_init(|| setup.mcdns.clone());
    report.attempt("linked servers", |report| {
        let destinations = Destinations::start();
        let mut sites = Sites::linked(&SERVERS, &[], &json!({"settings": {"publish": destinations.settings()}}));
        changes(&sites, if setup.small { 20 } else { 100 }, report)?;
        region_loss(&mut sites, &destinations, report)
    });
    report.attempt("one agent", |report| agents::measure_one(setup, report));
    report.attempt("many agents", |report| agents::measure_many(setup, report));
}

/// Measures the time from the start of an API write in Tokyo to the changed answer in Paris.
fn changes(sites: &Sites, count: u8, report: &mut Report) -> anyhow::Result<()> {
    let (site, mut asker) = (&sites["tokyo"], Asker::new(sites["paris"].mcdns.server, Duration::from_millis(100))?);
    site.deploy("shop/changing", &site.address(BACKEND));
    sites["paris"].mcdns.until_data(CHANGING, &[&site.address(BACKEND)]);
    let mut times = Vec::new();
    for host in 1..=count {
        thread::sleep(REST);
        let (start, address) = (Instant::now(), load_balancer(site.region, host));
        site.api().balance(kinds::SERVICE, "shop/changing", &[&address.to_string()]);
        times.push(asker.until(CHANGING, &[address], start, DEADLINE, PAUSE)?.as_secs_f64() * 1e3);
    }
    let at = |share| quantile(&times, share).context("nothing was changed");
    let measured = format!("{:.0} ms; 99th percentile {:.0} ms", at(0.5)?, at(0.99)?);
    report.at_most("change in one site to the answer at another, median", "at most 100 ms", 100.0, at(0.5)?, measured);
    Ok(())
}

/// For each destination, fails the region that holds its publishing lease, just after a renewal. Connections to that
/// region hang.
fn region_loss(sites: &mut Sites, destinations: &Destinations, report: &mut Report) -> anyhow::Result<()> {
    let port = free_address().port();
    let mut backends: Vec<Backend> =
        sites.servers().map(|site| Backend::start((load_balancer(site.region, BACKEND), port).into())).collect();
    let spec = json!({"targetRefs": [{"kind": "Service", "name": "web"}],
        "healthCheck": {"protocol": "HTTP", "port": port}});
    for site in sites.servers() {
        site.deploy("shop/web", &site.address(BACKEND));
        site.api().apply(kinds::TRAFFIC_POLICY, &traffic_policy("shop/web", &spec));
    }
    let mut slowest_answer = 0.0_f64;
    for (index, destination) in destinations::NAMES.into_iter().enumerate() {
        let until_served = |sites: &Sites, lost: &str| {
            let living = || sites.servers().filter(|site| site.name != lost);
            let addresses: Vec<String> = living().map(|site| site.address(BACKEND)).collect();
            for site in living() {
                site.mcdns.until_data(CHECKED, &addresses.iter().map(String::as_str).collect::<Vec<_>>());
            }
            addresses
        };
        let until_published = |addresses: Vec<String>| {
            until_equal(destination, &Ok(addresses), || destinations.addresses(CHECKED)[index].clone());
        };
        until_published(until_served(sites, ""));
        let renewed = destinations.mark()[index] + 2;
        wait_for("two renewals", || (destinations.mark()[index] >= renewed).then_some(()).ok_or("not yet"));

        let lost = destinations.holders()[index].clone().context("nobody has the lease")?;
        let (site, start) = (&mut sites[lost.as_str()], Instant::now());
        let backend = &mut backends[usize::from(site.region) - 1];
        backend.hang();
        site.server.suspend();
        site.mcdns.kill();
        let addresses = until_served(sites, &lost);
        slowest_answer = slowest_answer.max(start.elapsed().as_secs_f64());
        until_published(addresses);
        let (what, seconds) = (format!("region lost, until {destination} is right"), start.elapsed().as_secs_f64());
        report.at_most(what, "at most 45 s", 45.0, seconds, format!("{seconds:.1} s"));

        backend.stop();
        *backend = Backend::start(backend.address);
        sites[lost.as_str()].revive();
    }
    let measured = format!("{slowest_answer:.2} s");
    report.at_most("region lost, until checked answers are right", "at most 7 s", 7.0, slowest_answer, measured);
    Ok(())
}
