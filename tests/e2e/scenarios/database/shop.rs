//! Two linked sites with a database each, a resolver, and a client that writes all the time.
//!
//! No Pods run, so this module writes the EndpointSlices that the label `role: primary` would cause.

use std::{
    fs,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::SeqCst},
    },
    thread,
    time::{Duration, Instant},
};

use e2e::{
    api::kinds,
    dns,
    mcdns::request,
    network::{self, Network},
    postgres::{self, Postgres},
    programs,
    sites::{Site, Sites},
    unbound::Unbound,
    until_equal, wait_for,
};
use jiff::Timestamp;
use serde_json::{Value, json};
use support::process::installed;

use crate::{site_configuration::until_printed, site_proofs::monitor::Monitor, traffic_guides::Guide};

pub(super) const NAME: &str = "orders.shop.galactic.svc.example.com";
/// The name of Ohio's region, which the client uses. Without Ohio, it is a CNAME to [`NAME`].
const REGIONAL_NAME: &str = "orders.shop.galactic.svc.r1.example.com";
pub(super) const ORDERS: &str = "shop/orders";
pub(super) const OHIO: &str = "ohio";
pub(super) const TOKYO: &str = "tokyo";
pub(super) const SITES: [&str; 2] = [OHIO, TOKYO];
/// Each row records which server accepted it, which tells writes from replicated rows.
const TABLE: &str = "CREATE TABLE orders (server inet DEFAULT inet_server_addr(), written timestamptz DEFAULT now())";
/// The client's pause between two writes, in addition to that of its [`Monitor`].
const PAUSE: Duration = Duration::from_millis(200);
/// This many writes take longer than the TTL.
const WRITES_AFTER_EVENT: u64 = 45;

pub(super) struct Shop<'a> {
    pub(super) network: &'a Network,
    pub(super) sites: Sites,
    pub(super) resolver: Unbound,
    /// The policy as it is in Git.
    pub(super) policy: Value,
    databases: [Postgres; 2],
    failed_writes: Arc<AtomicU64>,
    is_pinned: Arc<AtomicBool>,
}

/// Follows the section "Prepare", starts the client, and runs `test`.
pub(super) fn with_shop(test: impl FnOnce(&mut Shop<'_>)) {
    let _installed = [programs::kube_apiserver(), programs::helm(), installed("nft"), postgres::directory()];
    network::isolated(2, |network| {
        let mut shop = Shop::install(network);
        shop.prepare();
        let _client = shop.start_client();
        shop.until_writes(OHIO, 1);
        shop.until_replicated(TOKYO);
        shop.sites[OHIO].mcdns.until_persisted();
        test(&mut shop);
    });
}

/// The code blocks under one heading of the guide.
pub(super) fn section(title: &str) -> Guide {
    let page = fs::read_to_string(programs::repository().join("docs/guides/manual-failback.md")).expect("the guide");
    let (_, rest) = page.split_once(&format!("# {title}\n")).expect("a section");
    Guide::parse(rest.split("\n#").next().unwrap_or(rest))
}

/// Takes the first address, which is Ohio's if the answer has both.
fn resolve(resolver: SocketAddr, name: &str) -> Result<String, String> {
    let answer = dns::ask(resolver, name)?;
    answer.data.first().cloned().ok_or_else(|| answer.to_string())
}

impl<'a> Shop<'a> {
    fn install(network: &'a Network) -> Self {
        let sites = Sites::linked(&SITES, &[], &json!({"site": {"copies": "own"}}));
        Self {
            network,
            resolver: Unbound::start("example.com", &SITES.map(|site| sites[site].mcdns.server)),
            policy: section("Prepare").documents.swap_remove(1),
            databases: SITES.map(|site| Postgres::new(network, network::load_balancer(sites[site].region, 1))),
            sites,
            failed_writes: Arc::default(),
            is_pinned: Arc::default(),
        }
    }

    fn prepare(&mut self) {
        let [primary, standby] = &mut self.databases;
        primary.initialise();
        primary.start();
        primary.query(TABLE).expect("a table");
        standby.run(&format!(r#"pg_basebackup -h {} -D "$PGDATA" -R -c fast"#, primary.address));
        standby.start();
        for site in SITES {
            self.apply_service(site);
        }
        self.apply_policy();
        self.until_healthy();
    }

    /// The client resolves the name and connects again for each write.
    fn start_client(&self) -> Monitor {
        let resolver = self.resolver.address;
        let failed_writes = self.failed_writes.clone();
        Monitor::start(move || {
            let result = resolve(resolver, REGIONAL_NAME)
                .and_then(|host| postgres::query(&host, "INSERT INTO orders DEFAULT VALUES"));
            failed_writes.fetch_add(result.is_err().into(), SeqCst);
            thread::sleep(PAUSE);
            Ok(())
        })
    }

    pub(super) fn database(&self, site: &str) -> &Postgres {
        &self.databases[usize::from(site == TOKYO)]
    }

    pub(super) fn database_mut(&mut self, site: &str) -> &mut Postgres {
        &mut self.databases[usize::from(site == TOKYO)]
    }

    pub(super) fn address(&self, site: &str) -> String {
        self.database(site).address.to_string()
    }

    pub(super) fn apply_service(&self, site: &str) {
        let api = self.sites[site].api();
        api.apply(kinds::SERVICE, &section("Prepare").documents[0]);
        self.update_endpoints(site);
        api.balance(kinds::SERVICE, ORDERS, &[&self.address(site)]);
    }

    pub(super) fn apply_policy(&self) {
        for site in self.sites.all() {
            site.api().apply(kinds::TRAFFIC_POLICY, &self.policy);
        }
    }

    /// Applies the policy at one site only, and waits until that site has accepted it.
    pub(super) fn apply_policy_at(&self, site: &str) {
        let api = self.sites[site].api();
        let applied = api.apply(kinds::TRAFFIC_POLICY, &self.policy);
        until_equal(&format!("{site} accepts the policy"), &applied["metadata"]["generation"], || {
            api.read(kinds::TRAFFIC_POLICY, ORDERS).unwrap_or_default()["status"]["lastValid"]["generation"].clone()
        });
    }

    fn update_endpoints(&self, site: &str) {
        let is_writable = self.database(site).query("SELECT pg_is_in_recovery()").as_deref() == Ok("f");
        self.database(site).set_reachable(is_writable);
        self.sites[site].api().slice(ORDERS, if is_writable { &["10.0.0.1"] } else { &[] }, true);
    }

    pub(super) fn stop_database(&mut self, site: &str) {
        self.database_mut(site).stop();
        self.update_endpoints(site);
    }

    pub(super) fn start_database(&mut self, site: &str) {
        self.database_mut(site).start();
        self.update_endpoints(site);
    }

    /// Heals the network and starts mcdns. As behind its Service, it gets no query before it is ready.
    pub(super) fn start_pods(&mut self, sites: &[&str], start: fn(&mut Site)) {
        let servers = sites.iter().map(|&site| self.sites[site].mcdns.server);
        let rules = servers.map(|server| format!("ip saddr {} udp sport {}", server.ip(), server.port()));
        self.network.drop_packets(&rules.collect::<Vec<_>>());
        for &site in sites {
            start(&mut self.sites[site]);
        }
        for &site in sites {
            self.sites[site].mcdns.until_ready();
        }
        self.network.heal();
    }

    /// Runs a command of the guide.
    pub(super) fn run(&self, line: &str) -> Result<String, String> {
        self.sites.try_run(line.strip_prefix("mcdns ").expect("a command of mcdns"))
    }

    pub(super) fn pin_and_promote(&self) {
        let started = Instant::now();
        for line in section("1. Pin").commands {
            self.run(&line).expect("a pin");
        }
        self.sites[TOKYO].mcdns.until_data(NAME, &[&self.address(TOKYO)]);
        self.is_pinned.store(true, SeqCst);
        eprintln!("the pin applies after {:.1?}", started.elapsed());
        self.promote(TOKYO);
    }

    pub(super) fn promote(&self, site: &str) {
        self.database(site).run(&section("2. Promote").commands.join("\n"));
        self.update_endpoints(site);
    }

    pub(super) fn rebuild(&mut self, site: &str) {
        self.stop_database(site);
        // The system's resolver does not know the name.
        let primary = wait_for("the name resolves", || resolve(self.resolver.address, NAME));
        self.database(site).run(&section("3. Rebuild the old primary").commands.join("\n").replace(NAME, &primary));
        self.start_database(site);
        self.until_replicated(site);
    }

    /// Asks a name server directly whenever it is ready, because the resolver sees few of its answers.
    pub(super) fn forbid_ohio_once_pinned(&self, site: &str) -> Monitor {
        let admin = self.sites[site].mcdns.admin;
        let server = self.sites[site].mcdns.server;
        let machine = network::machine(self.sites[site].region);
        let stale = self.address(OHIO);
        let is_pinned = self.is_pinned.clone();
        let is_ready = move || matches!(request(admin, "GET", "/readyz", None), Ok((200, _)));
        let has_ohio = move |name| dns::ask_from(machine, server, name).is_ok_and(|one| one.data.contains(&stale));
        let leads_to_ohio = move || has_ohio(NAME) || has_ohio(REGIONAL_NAME);
        Monitor::start(move || {
            // The test may restart the server between two requests.
            let is_wrong =
                is_pinned.load(SeqCst) && network::at(machine, || is_ready() && leads_to_ohio() && is_ready());
            if is_wrong { Err(format!("{server} answers with Ohio")) } else { Ok(()) }
        })
    }

    /// Causes an event, and waits until `primary` has taken writes for a TTL. Returns the writes of the other database.
    pub(super) fn measure(&mut self, what: &str, primary: &str, event: impl FnOnce(&mut Self)) -> u64 {
        let started = Timestamp::now();
        self.failed_writes.store(0, SeqCst);
        event(self);
        let ended = Instant::now();
        self.until_writes(primary, 1);
        let delay = ended.elapsed();
        self.until_writes(primary, WRITES_AFTER_EVENT);
        let [ohio, tokyo] = SITES.map(|site| self.writes_since(site, started));
        let failed = self.failed_writes.load(SeqCst);
        eprintln!("{what}: {ohio} rows in Ohio, {tokyo} in Tokyo, {failed} failed; next write after {delay:.1?}");
        if primary == OHIO { tokyo } else { ohio }
    }

    pub(super) fn assert_no_stale_write(&mut self, what: &str, event: impl FnOnce(&mut Self)) {
        assert_eq!(self.measure(what, TOKYO, event), 0, "{what}");
    }

    fn count(&self, site: &str, condition: &str) -> u64 {
        let count = self.database(site).query(&format!("SELECT count(*) FROM orders WHERE {condition}"));
        count.expect("a running database").parse().expect("a number")
    }

    fn writes_since(&self, site: &str, since: Timestamp) -> u64 {
        self.count(site, &format!("server = '{}' AND written > '{since}'", self.address(site)))
    }

    fn until_writes(&self, site: &str, count: u64) {
        let since = Timestamp::now();
        until_equal(&format!("{site} takes writes"), &count, || self.writes_since(site, since).min(count));
    }

    fn until_replicated(&self, site: &str) {
        let condition = format!("server <> '{}' AND written > '{}'", self.address(site), Timestamp::now());
        until_equal(&format!("{site} replicates"), &true, || self.count(site, &condition) > 0);
    }

    /// Waits for one TTL. Unbound counts whole seconds, so it keeps an answer for up to a second more.
    pub(super) fn until_caches_expire(&self) {
        thread::sleep(Duration::from_secs(self.policy["spec"]["ttl"].as_u64().expect("a TTL") + 1));
    }

    /// Waits until a field of the pin has this value at both sites.
    pub(super) fn until_pin(&self, field: &str, value: &str) {
        for site in SITES {
            self.until_pin_at(site, field, value);
        }
    }

    pub(super) fn until_pin_at(&self, site: &str, field: &str, value: &str) {
        wait_for(&format!("{field} of the pin is {value} at {site}"), || {
            let policy = self.sites[site].api().read(kinds::TRAFFIC_POLICY, ORDERS).unwrap_or_default();
            let found = policy.pointer(&format!("/status/pins/0/{field}")).and_then(Value::as_str);
            if found == Some(value) { Ok(()) } else { Err(policy["status"].to_string()) }
        });
    }

    pub(super) fn until_finding(&mut self, reason: &str) {
        for site in SITES {
            self.sites[site].mcdns.until_page("/api/v1/findings", |_, findings| findings.contains(reason));
        }
    }

    pub(super) fn until_healthy(&mut self) {
        self.until_finding("standby-passive");
        self.until_status("1 healthy");
    }

    /// There is no Pod to forward a port to, so the guide's `status` asks each server directly.
    pub(super) fn until_status(&self, words: &str) {
        let status = section("Prepare").commands[0].replace("mcdns ", "");
        for site in self.sites.all() {
            let line = status.replace("--context tokyo", &format!("--admin {}", site.mcdns.admin));
            until_printed(&self.sites, &line, words);
        }
    }
}
