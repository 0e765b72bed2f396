//! The loss and the return of the host's region, with health checks and a publisher for etcd.
//!
//! The host and `c1` are in that region. Proxies cut them off, so that each returns at one instant.

use std::net::SocketAddr;

use e2e::{
    Fault, Mcdns, Proxy, World,
    api::kinds,
    backend::Backend,
    mcdns::{Wanted, command},
    objects::{SYSTEM, domain, merge, traffic_policy},
    recorder::Recorder,
    until_equal, wait_for,
    world::Member,
};
use serde_json::{Value, json};
use support::etcd::Etcd;

use crate::{
    common::GLOBAL,
    reports::deploy,
    traffic::{ONE, TWO, backends, replica},
};

/// Has a health check and no tiers. [`GLOBAL`] has a health check, and `c1` as its primary.
const SHARED: &str = "shared.test.galactic.svc.example.com";
/// Has no policy.
const PLAIN: &str = "plain.test.galactic.svc.example.com";
const THREE: &str = "127.0.0.13";

struct Site {
    world: World,
    host: Proxy,
    member: Proxy,
    backends: [Backend; 2],
    etcd: Etcd,
}

#[test]
fn a_replica_that_returns_before_its_backends_neither_serves_nor_publishes_its_old_verdicts() {
    const NEWER: &str = "newer.test.galactic.svc.example.com";
    let mut site = Site::new();
    let mut returning = site.start_leader(&json!({}));
    returning.until_persisted();
    returning.kill();
    site.backends[0].stop();

    let mut other = site.replica().start();
    deploy(site.world.api(2), "test/newer", TWO);
    for name in [GLOBAL, SHARED, NEWER] {
        site.until_published(name, &[TWO]);
    }
    other.stop();

    let (since, recorder) = (site.etcd.revision(), Recorder::start(&returning, &[GLOBAL, SHARED, NEWER]));
    returning.revive();
    returning.until_ready();
    site.until_publishing();
    let recording = recorder.finish();
    for name in [GLOBAL, SHARED, NEWER] {
        recording.assert_never_denied(name);
        recording.assert_ready_with(name, &[TWO]);
        assert_eq!(site.published_since(since, name), [[TWO]], "{name}");
    }
}

#[test]
fn a_plan_during_the_outage_prefers_the_new_address_of_a_survivor_to_the_dead_region() {
    let mut site = Site::new();
    let mut leader = site.start_leader(&json!({}));
    let survivor = site.replica().start();
    survivor.until_data(GLOBAL, &[ONE]);
    survivor.until_data(SHARED, &[ONE, TWO]);
    // The verdicts that the leader has shared say that the first backend passes.
    site.world.until_condition(kinds::TRAFFIC_POLICY, "test/shared", "Healthy", "True", "Healthy");
    leader.kill();
    site.set_region(Fault::Cut);
    site.backends[0].stop();

    let _moved = Backend::start(SocketAddr::new(THREE.parse().expect("an address"), site.port()));
    for name in ["test/nginx", "test/shared"] {
        site.world.api(2).balance(kinds::SERVICE, name, &[THREE]);
    }
    for name in [GLOBAL, SHARED] {
        survivor.until_data(name, &[THREE]);
    }
    let output = ask(&survivor, "plan --output json");
    let answer: Value = serde_json::from_str(&output).unwrap_or_else(|error| panic!("{error}: {output}"));
    for name in [GLOBAL, SHARED] {
        let mut changes = answer["plans"][0]["changes"].as_array().into_iter().flatten();
        let proposed = changes.find(|change| change["owner"] == name).map(|change| &change["after"][0]["values"]);
        assert_eq!(proposed, Some(&json!([THREE])), "{name}: {output}");
    }
}

#[test]
fn a_leader_writes_no_verdict_from_the_outage_when_the_host_returns() {
    let site = Site::new();
    // The Lease is renewed more often than members are probed, so the leader returns before its next probe.
    let health = json!({"period": "10s", "failureThreshold": 1, "grace": "1s", "timeout": "9s"});
    let settings = json!({"sources": {"kubernetes": {"health": health}}});
    let survivor = site.start_leader(&settings);
    site.world.until_cluster("c1", "Ready", "True", "ClusterReady");
    let ready = || {
        let status = site.world.status(kinds::CLUSTER, &format!("{SYSTEM}/c1"));
        status["conditions"].as_array().into_iter().flatten().find(|one| one["type"] == "Ready").expect("Ready").clone()
    };
    let since = site.etcd.revision();
    let before = ready();

    site.set_region(Fault::Cut);
    survivor.until_data(PLAIN, &[TWO]);
    site.set_region(Fault::None);
    let mut returning = site.replica().settings(&settings).start();
    let recorder = Recorder::start(&returning, &[PLAIN]);
    returning.until_ready();
    survivor.until_data(PLAIN, &[ONE, TWO]);
    site.until_publishing();
    site.world.until_cluster("c1", "Ready", "True", "ClusterReady");

    assert_eq!(site.published_since(since, PLAIN), [[ONE, TWO]]);
    assert_eq!(ready()["lastTransitionTime"], before["lastTransitionTime"], "c1 was written as unready");
    recorder.finish().assert_ready_with(PLAIN, &[ONE, TWO]);
}

#[test]
fn a_replica_that_restarts_during_the_outage_says_that_it_reads_no_member() {
    let site = Site::new();
    let mut mcdns = site.start_leader(&json!({}));
    mcdns.until_persisted();
    mcdns.kill();
    site.set_region(Fault::Cut);

    mcdns.revive();
    mcdns.until_data(PLAIN, &[ONE, TWO]);
    mcdns.until_page("/readyz", |status, page| status == 200 && page.contains("c1") && page.contains("c2"));
    // The status of the source can reach `/readyz` before its batch reaches the engine.
    wait_for("explain marks both members", || {
        let explained = ask(&mcdns, &format!("explain {PLAIN}"));
        let is_marked = |name: &str| explained.lines().any(|line| line.contains(name) && line.contains("may be stale"));
        if is_marked("c1") && is_marked("c2") { Ok(()) } else { Err(explained) }
    });
    let plan = ask(&mcdns, "plan");
    assert!(!plan.is_empty() && !plan.contains("publish.to"), "{plan}");

    site.set_region(Fault::None);
    mcdns.until_page("/readyz", |status, page| status == 200 && !page.contains("c1") && !page.contains("c2"));
    site.until_publishing();
}

#[test]
fn a_leader_that_knows_nothing_of_a_member_withdraws_only_the_addresses_that_it_has_seen() {
    let mut site = Site::new();
    let mut leader = site.start_leader(&json!({}));
    site.until_in_outputs(SHARED, &[ONE, TWO]);
    site.until_in_outputs(PLAIN, &[ONE, TWO]);
    leader.stop();
    site.world.host().clear(kinds::SITE_REPORT).expect("the reports are deleted");
    site.member.set(Fault::Cut);
    site.backends[1].stop();

    let since = site.etcd.revision();
    let mut new = site.replica().settings(&json!({"sources": {"kubernetes": {"health": {"grace": "1h"}}}})).start();
    new.until_page("/readyz", |_, page| page.contains("neither read nor reported"));
    site.until_in_outputs(SHARED, &[ONE]);
    site.world.api(2).balance(kinds::SERVICE, "test/plain", &[THREE]);
    site.until_in_outputs(PLAIN, &[ONE, THREE]);
    site.world.api(2).delete(kinds::SERVICE, "test/plain");
    site.until_in_outputs(PLAIN, &[ONE]);
    assert_eq!(site.published_since(since, PLAIN), [&[ONE, TWO][..], &[ONE, THREE], &[ONE]]);
    assert_eq!(site.published_since(since, GLOBAL), [[ONE]]);
}

/// Runs a command against a replica, and returns both of its streams.
fn ask(mcdns: &Mcdns, line: &str) -> String {
    let (_, output, errors) = command(&format!("{line} --admin {}", mcdns.admin).split(' ').collect::<Vec<_>>());
    output + &errors
}

impl Site {
    fn new() -> Self {
        let world = World::with_members(2);
        let [host, member] = [0, 1].map(|number| world.proxy(world.port(number).expect("a server")));
        world.register("c1", &Member { endpoint: member.url(), ..world.credentials(1) });
        world.join(2);
        let site = Self { world, host, member, backends: backends(), etcd: Etcd::spawn() };
        let host = site.world.host();
        host.namespace("test");
        host.create(kinds::DOMAIN, &domain("galactic", "example.com"));
        let tiers = json!({"failover": {"tiers": [{"clusters": ["c1"]}, {"clusters": ["c2"]}]}});
        for (name, mut spec) in [("nginx", tiers), ("shared", json!({}))] {
            // Only a stall of several seconds fails a working backend.
            let check = json!({"protocol": "HTTP", "port": site.port(), "interval": "2s", "timeout": "2s", "failureThreshold": 3});
            merge(&mut spec, &json!({"targetRefs": [{"kind": "Service", "name": name}], "healthCheck": check}));
            host.create(kinds::TRAFFIC_POLICY, &traffic_policy(&format!("test/{name}"), &spec));
        }
        for (number, address) in [(1, ONE), (2, TWO)] {
            site.world.api(number).node("node-1", &format!("r{number}"), &format!("z{number}"));
            for name in ["test/nginx", "test/shared", "test/plain"] {
                deploy(site.world.api(number), name, address);
            }
        }
        site
    }

    /// The port of the backends.
    fn port(&self) -> u16 {
        self.backends[0].address.port()
    }

    fn replica(&self) -> Wanted {
        let token = self.world.host().token(&self.world.chart().account(), 3600);
        let etcd = json!({"endpoints": [self.etcd.endpoint()]});
        let settings = json!({"sources": {"discovery": {"domain": "galactic", "from": ["labels"]}},
            "publish": {"manager": "prod", "to": [{"name": "coredns", "zones": ["example.com"], "etcd": etcd}]}});
        let kubeconfig = self.world.kubeconfig_for(&[("host", &self.host.url(), &token)]);
        replica(&self.world).kubeconfig(&kubeconfig).settings(&settings)
    }

    /// Starts the first replica, and waits until it has probed and published everything.
    #[track_caller]
    fn start_leader(&self, settings: &Value) -> Mcdns {
        let leader = self.replica().settings(settings).start();
        for (name, addresses) in [(GLOBAL, &[ONE][..]), (SHARED, &[ONE, TWO]), (PLAIN, &[ONE, TWO])] {
            self.until_published(name, addresses);
        }
        // A target gets its second probe after the verdict of the first.
        until_equal("both backends are probed", &true, || self.backends.iter().all(|one| one.answers().len() > 2));
        leader
    }

    /// Cuts off the region's API servers, or lets them return. The host never returns before the member.
    fn set_region(&self, fault: Fault) {
        self.member.set(fault);
        self.host.set(fault);
    }

    #[track_caller]
    fn until_published(&self, name: &str, addresses: &[&str]) {
        let expected: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        until_equal(&format!("{name} in etcd"), &expected, || self.published_at(self.etcd.revision(), name));
    }

    /// Waits for the addresses of a global name in etcd and in its DNSEndpoint.
    #[track_caller]
    fn until_in_outputs(&self, name: &str, addresses: &[&str]) {
        self.until_published(name, addresses);
        let endpoint = format!("{SYSTEM}/mcdns.service.test.{}", name.split('.').next().expect("a label"));
        until_equal(&endpoint, &Some(json!(addresses)), || {
            let object = self.world.host().read(kinds::DNS_ENDPOINT, &endpoint).ok()?;
            Some(object["spec"]["endpoints"].as_array()?.iter().find(|one| one["dnsName"] == name)?["targets"].clone())
        });
    }

    /// Waits until a leader has published a change from now, and so everything that it held to be true before.
    #[track_caller]
    fn until_publishing(&self) {
        deploy(self.world.api(2), "test/marker", TWO);
        self.until_published("marker.test.galactic.svc.example.com", &[TWO]);
    }

    /// The address sets of a name in every revision of etcd from `first` on, without repetitions.
    fn published_since(&self, first: u64, name: &str) -> Vec<Vec<String>> {
        let mut sets: Vec<_> = (first..=self.etcd.revision()).map(|at| self.published_at(at, name)).collect();
        sets.dedup();
        sets
    }

    fn published_at(&self, revision: u64, name: &str) -> Vec<String> {
        let values = self.etcd.values_at(revision).into_iter().filter(|value| value["group"] == name);
        let mut addresses: Vec<String> = values.filter_map(|value| Some(value["host"].as_str()?.to_owned())).collect();
        addresses.sort_unstable();
        addresses
    }
}
