//! The sites that every proof starts from, and its checks.
//!
//! A proof takes minutes, so a failed check is recorded with the logs of that moment, and the proof continues.

#![allow(clippy::print_stderr, reason = "the timeline of a failed test")]

use std::{
    cell::RefCell,
    fmt::Debug,
    net::SocketAddr,
    thread,
    time::{Duration, Instant},
};

use e2e::{
    api::kinds,
    backend::Backend,
    destinations::{self, Destinations, Version},
    dns, dnssec,
    network::{self, Network},
    nsupdate,
    objects::{merge, traffic_policy},
    programs,
    sites::Sites,
    unbound::Unbound,
    wait_for,
};
use jiff::Timestamp;
use serde_json::{Value, json};
use support::process::installed;

use super::monitor::Monitor;

pub(super) const APEX: &str = "example.com";
pub(super) const SERVERS: [&str; 3] = ["ohio", "tokyo", "paris"];
pub(super) const AGENT: &str = "factory";
pub(super) const ALL: [&str; 4] = ["ohio", "tokyo", "paris", AGENT];
/// The last octet of the address of each region's backend.
pub(super) const BACKEND: u8 = 80;
/// The last octet of the first addresses of `plain`.
pub(super) const PLAIN: u8 = 10;
const PORT: u16 = 8000;

/// Every site runs three Services. `web` and `pay` have a health check, `pay` prefers Ohio, and `plain` has no policy.
pub(super) struct Proof<'a> {
    pub(super) network: &'a Network,
    pub(super) sites: Sites,
    pub(super) destinations: Destinations,
    /// The DS record from before the link.
    pub(super) ds: String,
    failures: RefCell<Vec<String>>,
}

/// Links the sites and runs `test`, while Unbound must validate an answer and a denial.
pub(super) fn prove(test: impl FnOnce(&mut Proof<'_>)) {
    let _installed = [programs::kube_apiserver(), programs::helm(), tools::COREDNS.path(), installed("nft")];
    network::isolated(4, |network| {
        let _backends =
            [1, 2, 3, 4].map(|region| Backend::start((network::load_balancer(region, BACKEND), PORT).into()));
        let mut proof = Proof::install(network);
        proof.link();
        let unbound = Unbound::validating(&proof.ds, &[(APEX, &proof.servers())]);
        let resolver = unbound.address;
        let monitor = Monitor::start(move || {
            validated(resolver, &name("web"), true)?;
            validated(resolver, &name(&format!("missing-{}", Timestamp::now().as_second())), false)
        });
        test(&mut proof);
        proof.check("Unbound validates throughout", monitor.finish());
        let failures = proof.failures.take();
        assert!(failures.is_empty(), "failed checks: {failures:#?}");
    });
}

/// The global name of a Service.
pub(super) fn name(service: &str) -> String {
    format!("{service}.shop.galactic.svc.{APEX}")
}

pub(super) fn same<T: PartialEq + Debug + ?Sized>(what: &str, found: &T, expected: &T) -> Result<(), String> {
    if found == expected { Ok(()) } else { Err(format!("{what}: found {found:?}, expected {expected:?}")) }
}

/// Whether a server answers with exactly this data, or without any, denies it.
pub(super) fn answers(server: SocketAddr, question: &str, data: &[String]) -> Result<(), String> {
    let answer = dns::ask(server, question)?;
    let is_right = answer.data == data && ["NOERROR", "NXDOMAIN"].contains(&&*answer.code);
    if is_right { Ok(()) } else { Err(format!("{question} at {server}: found {answer}, expected {data:?}")) }
}

fn validated(resolver: SocketAddr, name: &str, exists: bool) -> Result<(), String> {
    // Like a stub resolver, ask twice: Unbound may be waiting for a lost server.
    let response = dnssec::ask(resolver, name).or_else(|_| dnssec::ask(resolver, name))?;
    let is_right = response.is_authentic && response.answer.data.is_empty() != exists;
    if is_right { Ok(()) } else { Err(format!("{name}: {response:?}")) }
}

impl<'a> Proof<'a> {
    fn install(network: &'a Network) -> Self {
        let (destinations, mut settings) = (Destinations::start(), nsupdate::settings(APEX));
        settings["serve"]["zones"][0]["dnssec"] = json!({"enabled": true});
        settings["sources"]["kubernetes"]["health"]["grace"] = json!("30s");
        settings["publish"] = destinations.settings();
        let sites = Sites::install(&SERVERS, &[AGENT], &json!({"settings": settings}));
        for site in sites.all() {
            for (service, host) in [("shop/web", BACKEND), ("shop/pay", BACKEND), ("shop/plain", PLAIN)] {
                site.deploy(service, &site.address(host));
            }
        }
        let print_ds = format!("dnssec ds {APEX} --admin {}", sites["ohio"].mcdns.admin);
        let ds = wait_for("Ohio has a key", || sites.try_run(&print_ds)).trim().to_owned();
        Self { network, sites, destinations, ds, failures: RefCell::default() }
    }

    /// The policy of `web` exists only in Ohio, and that of `pay` at every server.
    fn link(&mut self) {
        self.apply_policy("ohio", "web", &json!({}));
        for server in SERVERS {
            self.prefer(server, "ohio", 2);
        }
        let (host, primary) = (self.sites["ohio"].mcdns.server, self.addresses(&["ohio"], BACKEND));
        self.until_everywhere(&["ohio"], "pay", &primary);
        self.until_served(&["ohio"], &name("missing"), &[]);
        let (mark, unchanged) = (self.destinations.mark(), [("pay", primary.clone()), ("missing", Vec::new())]);
        let monitor = Monitor::start(move || {
            unchanged.iter().try_for_each(|(service, data)| answers(host, &name(service), data))
        });
        self.check("no lease before the link", same("holders", &self.destinations.holders(), &[None, None]));
        self.sites.link();
        self.until_everywhere(&SERVERS, "web", &self.addresses(&ALL, BACKEND));
        self.until_everywhere(&SERVERS, "pay", &primary);
        self.until_everywhere(&SERVERS, "plain", &self.addresses(&ALL, PLAIN));
        self.until_held_by(&SERVERS);
        self.check("the link changes no answer of the existing host", monitor.finish());
        self.check_versions("the link keeps the primary", mark, |version| {
            same("pay", &version.addresses(&name("pay")), &primary)
        });
    }

    /// Applies a policy at `server` that makes `primary` the first tier of `pay`.
    pub(super) fn prefer(&self, server: &str, primary: &str, ttl: u32) {
        self.apply_policy(server, "pay", &json!({"ttl": ttl, "failover": {"tiers": [{"clusters": [primary]}]}}));
    }

    fn apply_policy(&self, server: &str, service: &str, more: &Value) {
        let mut spec = json!({"targetRefs": [{"kind": "Service", "name": service}], "ttl": 2,
            "healthCheck": {"protocol": "HTTP", "port": PORT, "interval": "3s", "timeout": "3s"}});
        merge(&mut spec, more);
        self.sites[server].api().apply(kinds::TRAFFIC_POLICY, &traffic_policy(&format!("shop/{service}"), &spec));
    }

    /// Where the servers answer.
    pub(super) fn servers(&self) -> [SocketAddr; 3] {
        SERVERS.map(|server| self.sites[server].mcdns.server)
    }

    /// The address with this last octet at each of these sites, sorted.
    pub(super) fn addresses(&self, sites: &[&str], host: u8) -> Vec<String> {
        self.sites.all().iter().filter(|site| sites.contains(&&*site.name)).map(|site| site.address(host)).collect()
    }

    pub(super) fn check(&self, what: &str, result: Result<(), String>) {
        let now = Timestamp::now();
        let Err(error) = result else { return eprintln!("{now:.3} ok: {what}") };
        let mut failures = self.failures.borrow_mut();
        failures.push(what.to_owned());
        eprintln!("{now:.3} FAILED: {what}\n{error}");
        self.sites.save_logs(&failures.len().to_string());
        assert!(failures.len() < 8, "too many failed checks: {failures:#?}");
    }

    /// Checks what every version of both destinations since `mark` must satisfy.
    pub(super) fn check_versions(&self, what: &str, mark: [u64; 2], check: impl Fn(&Version) -> Result<(), String>) {
        for (destination, versions) in destinations::NAMES.iter().zip(self.destinations.since(mark)) {
            self.check(&format!("{what} in {destination}"), versions.iter().try_for_each(&check));
        }
    }

    pub(super) fn check_never_published(&self, mark: [u64; 2], addresses: &[String]) {
        self.check_versions("no old address is published", mark, |version| {
            let found = addresses.iter().find(|address| version.contains(address));
            found.map_or(Ok(()), |address| Err(format!("{:?} published {address}", version.holder)))
        });
    }

    /// Waits for a condition; less long after a failure, which may be why it never holds.
    pub(super) fn until(&self, what: &str, mut probe: impl FnMut() -> Result<(), String>) {
        let deadline =
            Instant::now() + if self.failures.borrow().is_empty() { e2e::PATIENCE } else { e2e::PATIENCE / 3 };
        loop {
            match probe() {
                Err(_) if Instant::now() < deadline => thread::sleep(Duration::from_millis(250)),
                result => return self.check(what, result),
            }
        }
    }

    pub(super) fn until_served(&self, servers: &[&str], question: &str, data: &[String]) {
        self.until(&format!("{servers:?} answer {question} with {data:?}"), || {
            servers.iter().try_for_each(|&server| answers(self.sites[server].mcdns.server, question, data))
        });
    }

    /// Waits until these servers, CoreDNS and Route 53 have these addresses for a Service.
    pub(super) fn until_everywhere(&self, servers: &[&str], service: &str, addresses: &[String]) {
        self.until_served(servers, &name(service), addresses);
        self.until(&format!("{service} is published with {addresses:?}"), || {
            let expected = [Ok(addresses.to_vec()), Ok(addresses.to_vec())];
            same("CoreDNS and Route 53", &self.destinations.addresses(&name(service)), &expected)
        });
    }

    pub(super) fn until_held_by(&self, servers: &[&str]) {
        self.until(&format!("the leases are held by some of {servers:?}"), || {
            let holders = self.destinations.holders();
            let is_held = holders.iter().all(|holder| holder.as_deref().is_some_and(|site| servers.contains(&site)));
            if is_held { Ok(()) } else { Err(format!("{holders:?}")) }
        });
    }

    /// Waits for this many writes to each destination. In idle sites, these are renewals of the lease.
    pub(super) fn until_renewed(&self, times: u64) {
        let before = self.destinations.mark();
        self.until(&format!("the leases are renewed {times} times"), || match self.destinations.mark() {
            now if now.iter().zip(before).all(|(&now, before)| now >= before + times) => Ok(()),
            now => Err(format!("versions {now:?} after {before:?}")),
        });
    }

    pub(super) fn until_ready(&self, server: &str) {
        self.until(&format!("{server} is ready"), || match self.sites[server].mcdns.page("/readyz")? {
            (200, _) => Ok(()),
            (_, reason) => Err(reason),
        });
    }

    /// Checks that a command succeeds.
    pub(super) fn run(&self, line: &str) {
        self.check(&format!("mcdns {line}"), self.sites.try_run(line).map(drop));
    }
}
