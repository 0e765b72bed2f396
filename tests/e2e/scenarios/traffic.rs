//! Health checks, failover and drains, with HTTP backends on loopback addresses and Unbound as the resolver.

use std::{
    net::SocketAddr,
    process::{Command, Stdio},
};

use e2e::{
    Asker, Mcdns, World,
    api::kinds,
    backend::Backend,
    client::Client,
    dns,
    manifests::Manifests,
    mcdns::Wanted,
    objects::{SYSTEM, domain, merge, service_record, traffic_policy},
    programs,
    unbound::Unbound,
    until_equal, wait_for,
};
use serde_json::{Value, json};
use support::{free_address, process::Process};

use crate::{
    common::{FIRST, GLOBAL, SECOND},
    replicas::{holder, until_alike},
};

/// The load balancers of the first and the second cluster.
pub(crate) const ONE: &str = "127.0.0.11";
pub(crate) const TWO: &str = "127.0.0.12";
/// A record with the same targets and no policy.
const PLAIN: &str = "plain.test.galactic.svc.example.com";
const APEX: &str = "example.com";

#[test]
fn a_host_only_server_withdraws_the_dead_region_of_the_host_even_after_a_restart() {
    let (mut world, [mut one, _two]) = federation(1, &active_passive());
    let mut leader = replica(&world).start();
    let mut survivor = host_only(&world).start();
    for mcdns in [&leader, &survivor] {
        mcdns.until_data(GLOBAL, &[ONE]);
        mcdns.until_data(SECOND, &[TWO]);
    }
    until_pools(&world);
    let unbound = Unbound::start(APEX, &[leader.server, survivor.server]);
    dns::until_data(unbound.address, GLOBAL, &[ONE]);

    leader.kill();
    world.host_server().kill();
    world.member(1).kill();
    one.stop();
    dns::until_data(unbound.address, GLOBAL, &[TWO]);
    survivor.until_data(FIRST, &[TWO]);

    survivor.until_persisted();
    survivor.kill();
    survivor.revive();
    survivor.until_ready();
    let asker = Asker::start(&[survivor.server], &[(GLOBAL, &[&[TWO]]), (FIRST, &[&[TWO]])]);
    let client = Client::start(unbound.address, &[GLOBAL], one.address.port());
    let results = client.until("requests for longer than the TTL", |results| results.requests() >= 300);
    assert_eq!(results.failures, [""; 0]);
    asker.finish(1);

    // The restarted server still probes, with nothing but its state directory.
    one.revive();
    dns::until_data(unbound.address, GLOBAL, &[ONE]);
}

#[test]
fn traffic_follows_the_load_balancer_of_a_member_and_not_its_api_server() {
    let (mut world, [mut one, _two]) = federation(1, &active_passive());
    let leader = replica(&world).impatient().start();
    let edge = host_only(&world).impatient().start();
    let until_everywhere = |servers: &[SocketAddr], name, data: &[&str]| {
        for server in servers {
            dns::until_data(*server, name, data);
        }
    };
    until_everywhere(&[leader.server, edge.server], PLAIN, &[ONE, TWO]);
    let unbound = Unbound::start(APEX, &[leader.server, edge.server]);
    let servers = [leader.server, edge.server, unbound.address];
    until_everywhere(&servers, GLOBAL, &[ONE]);

    one.stop();
    until_everywhere(&servers, GLOBAL, &[TWO]);
    world.until_cluster("c1", "Ready", "True", "ClusterReady");
    one.revive();
    until_everywhere(&servers, GLOBAL, &[ONE]);
    until_everywhere(&servers, FIRST, &[ONE]);

    let asker = Asker::start(&servers, &[(GLOBAL, &[&[ONE]]), (FIRST, &[&[ONE]])]);
    world.member(1).kill();
    // The grace period is over when the record without a check has lost the cluster.
    until_everywhere(&servers, PLAIN, &[TWO]);
    // A server that has never seen the cluster ready finds its targets in status.pools.
    let late = host_only(&world).impatient().start();
    late.until_data(PLAIN, &[TWO]);
    late.until_data(GLOBAL, &[ONE]);
    asker.finish(1);

    one.stop();
    until_everywhere(&[leader.server, edge.server, late.server, unbound.address], GLOBAL, &[TWO]);
}

#[test]
fn one_vantage_point_of_three_moves_nothing_and_no_name_is_empty_when_all_probes_fail() {
    // Votes count for three intervals, which must outlast the stalls of a busy machine.
    let (world, [mut one, two]) = federation(1, &json!({"healthCheck": {"interval": "2s", "timeout": "2s"}}));
    let peers = e2e::peers::settings(&world.folder("peers"), &["ohio", "tokyo", "paris"]);
    let wanted = [replica(&world), host_only(&world), host_only(&world)].into_iter().zip(peers);
    let all: Vec<Mcdns> = wanted.map(|(wanted, probes)| wanted.settings(&json!({"probes": probes})).start()).collect();
    for mcdns in &all {
        mcdns.until_data(GLOBAL, &[ONE, TWO]);
        until_equal("both peers are heard", &Some(2.0), || mcdns.metric(e2e::peers::HEARD, ""));
    }
    let mut servers: Vec<SocketAddr> = all.iter().map(|mcdns| mcdns.server).collect();
    let unbound = Unbound::start(APEX, &servers);
    servers.push(unbound.address);
    dns::until_data(unbound.address, GLOBAL, &[ONE, TWO]);

    let asker = Asker::start(&servers, &[(GLOBAL, &[&[ONE, TWO]]), (SECOND, &[&[TWO]])]);
    two.refuse(&["ohio"]);
    until_equal("the leader's probes have failed beyond the threshold", &true, || two.refusals() >= 5);
    assert!(has(&dns::transfer(all[0].server, APEX).expect("a transfer"), TWO));
    asker.finish(1);

    let any: &[&[&str]] = &[&[ONE, TWO], &[ONE], &[TWO]];
    let never_empty = Asker::start(&servers, &[(GLOBAL, any), (FIRST, any), (SECOND, any)]);
    // Two of three outvote the one that still reaches the target.
    two.refuse(&["ohio", "tokyo"]);
    for server in &servers {
        dns::until_data(*server, GLOBAL, &[ONE]);
    }
    two.refuse(&["ohio", "tokyo", "paris"]);
    one.stop();
    for server in &servers {
        for (name, data) in [(GLOBAL, &[ONE, TWO][..]), (FIRST, &[ONE]), (SECOND, &[TWO])] {
            dns::until_data(*server, name, data);
        }
    }
    never_empty.finish(1);
}

#[test]
fn replicas_agree_on_serial_and_transfers_while_their_own_verdicts_differ() {
    let (world, [_one, two]) = federation(1, &json!({}));
    let start = |name: &str| replica(&world).settings(&json!({"probes": {"vantagePoint": name}})).start();
    let leader = start("ohio");
    until_pools(&world);
    let follower = start("tokyo");
    let serial_with = |has_two: bool| {
        until_equal("the zone has the leader's verdict", &Ok(has_two), || {
            dns::transfer(leader.server, APEX).map(|zone| has(&zone, TWO))
        });
        until_alike(&leader, &follower, ONE);
        let zone = wait_for("a transfer", || dns::transfer(follower.server, APEX));
        assert_eq!(has(&zone, TWO), has_two, "{zone:#?}");
        dns::serial(&zone)
    };
    follower.until_data(GLOBAL, &[ONE, TWO]);
    let before = serial_with(true);

    two.refuse(&["tokyo"]);
    follower.until_data(GLOBAL, &[ONE]);
    leader.until_data(GLOBAL, &[ONE, TWO]);
    serial_with(true);

    two.refuse(&["ohio"]);
    leader.until_data(GLOBAL, &[ONE]);
    follower.until_data(GLOBAL, &[ONE, TWO]);
    assert!(serial_with(false) > before);
}

#[test]
fn new_servers_take_the_tiers_of_each_view_and_dnsendpoints_hold_the_last_view() {
    const THREE: &str = "127.0.0.13";
    let mut policy = active_passive();
    policy["failover"]["failbackDelay"] = json!("1h");
    let (world, [mut one, _two]) = federation(1, &policy);
    // This address keeps the first tier healthy, except in the view that this test asks.
    let _three = Backend::start(SocketAddr::new(THREE.parse().expect("an address"), one.address.port()));
    world.api(1).balance(kinds::SERVICE, "test/nginx", &[ONE, THREE]);
    let settings = json!({"serve": {"views": [
        {"name": "internal", "clients": ["127.0.0.1"], "addresses": [ONE, TWO]},
        {"name": "public", "addresses": [THREE]}]}});
    let leader = replica(&world).settings(&settings).start();
    let status = || world.status(kinds::TRAFFIC_POLICY, "test/nginx");
    let internal = || status()["views"][0]["records"][0].clone();
    until_equal("the first verdict", &json!("Passing"), || internal()["addresses"][0]["verdict"].clone());
    let has_targets = || [ONE, TWO, THREE].map(|one| world.endpoints("test/service-nginx").concat().contains(one));
    until_equal("the DNSEndpoint", &[false, false, true], has_targets);
    world.until_endpoints("test/service-plain", &[]);

    one.stop();
    leader.until_data(GLOBAL, &[TWO]);
    one.revive();
    until_equal("the recovering tier", &json!(0), || internal()["recoveringTiers"][0]["tier"].clone());
    assert_eq!(status()["records"][0]["activePools"], json!(["c1"]));
    let annotation = json!({"metadata": {"annotations": {"mcdns.io/view": "internal"}}});
    world.host().patch(kinds::SERVICE_RECORD, "test/nginx", "", &annotation);
    world.until_endpoints("test/service-nginx", &[]);
    for new in [replica(&world), host_only(&world)].map(|wanted| wanted.settings(&settings).start()) {
        new.until_data(PLAIN, &[ONE, TWO]);
        new.until_data(GLOBAL, &[TWO]);
        until_equal("the zone", &Ok(false), || dns::transfer(new.server, APEX).map(|zone| has(&zone, ONE)));
    }
}

#[test]
fn no_request_fails_when_a_cluster_is_stopped_after_a_drain_during_which_the_leader_died() {
    let (mut world, [mut one, _two]) = federation(5, &active_passive());
    let lease = json!({"sources": {"kubernetes": {"lease": {"duration": "6s"}}}});
    let mut first = replica(&world).settings(&lease).start();
    until_pools(&world);
    let leader = holder(&world).expect("a leader");
    let second = replica(&world).settings(&lease).start();
    for mcdns in [&first, &second] {
        mcdns.until_data(GLOBAL, &[ONE]);
        mcdns.until_data(PLAIN, &[ONE, TWO]);
    }
    let unbound = Unbound::start(APEX, &[first.server, second.server]);
    let client = Client::start(unbound.address, &[GLOBAL, PLAIN], one.address.port());
    client.until("both clusters serve requests", |results| results.served.len() == 2);

    let mut drain = command(&world, &second, "drain c1 --to c2 --over 10s --ttl 2s --wait");
    let mut drain = Process::spawn_group(drain.stdout(Stdio::null()));
    let name = format!("{SYSTEM}/c1");
    until_equal("the share has started to move", &true, || {
        world.status(kinds::DRAIN, &name)["percent"].as_u64() > Some(0)
    });
    first.until_persisted();
    first.kill();
    until_equal("the other replica leads", &Ok(true), || holder(&world).map(|now| now != leader));
    first.revive();
    let status = wait_for("drain --wait ends", || drain.ended().ok_or("it still runs"));
    assert!(status.success(), "{status}");

    let before = client.between_requests(|| one.stop());
    world.until_condition(kinds::DRAIN, &name, "Drained", "True", "Drained");
    world.member(1).kill();
    let after = client.until("requests for longer than the TTL", |now| now.requests() >= before.requests() + 600);
    assert_eq!(after.failures, [""; 0]);
    for mcdns in [&first, &second] {
        let answer = mcdns.ask(PLAIN).expect("an answer");
        assert_eq!((answer.data, answer.ttl), (vec![TWO.to_owned()], Some(5)), "the TTL is restored");
    }

    // Only the drain keeps the client from the stopped backend.
    world.member(1).revive();
    programs::output(&mut command(&world, &second, "undrain c1"));
    client.until("a request fails", |results| !results.failures.is_empty());
}

/// Two clusters with a backend each, and the records `nginx` and `plain`. `nginx` has an HTTP check and `policy`.
#[track_caller]
fn federation(ttl: u32, policy: &Value) -> (World, [Backend; 2]) {
    let (world, backends) = (World::joined(2), backends());
    world.host().namespace("test");
    world.host().create(kinds::DOMAIN, &domain("galactic", APEX));
    // Only a stall of several seconds fails a working backend.
    let mut spec = json!({"healthCheck": {"protocol": "HTTP", "port": backends[0].address.port(),
        "interval": "1s", "timeout": "1s", "failureThreshold": 3}});
    merge(&mut spec, policy);
    world.host().create(kinds::TRAFFIC_POLICY, &traffic_policy("test/nginx", &spec));
    for name in ["test/nginx", "test/plain"] {
        world.host().create(kinds::SERVICE_RECORD, &service_record(name, "galactic", &json!({"recordTTL": ttl})));
        world.api(1).serve(name, &[ONE]);
        world.api(2).serve(name, &[TWO]);
    }
    (world, backends)
}

/// Backends at [`ONE`] and [`TWO`], on the same port.
pub(crate) fn backends() -> [Backend; 2] {
    let port = free_address().port();
    [ONE, TWO].map(|address| Backend::start(SocketAddr::new(address.parse().expect("an address"), port)))
}

fn active_passive() -> Value {
    json!({"failover": {"tiers": [{"clusters": ["c1"]}, {"clusters": ["c2"]}]}})
}

pub(crate) fn replica(world: &World) -> Wanted {
    Wanted::new(world).settings(&json!({"allowLoopbackTargets": true}))
}

/// A host-only server with the rights that the chart gives to one.
pub(crate) fn host_only(world: &World) -> Wanted {
    Manifests::of_chart_with(&["hostReader.create=true"]).install(world.host());
    let token = world.host().token(&format!("{SYSTEM}/mcdns-reader"), 3600);
    replica(world).kubeconfig(&world.kubeconfig("host", &token)).argument("--host-only")
}

/// A command of mcdns, run by the host's administrator. One that needs an admin port uses that of `server`.
pub(crate) fn command(world: &World, server: &Mcdns, arguments: &str) -> Command {
    let mut command = Command::new(programs::mcdns());
    command.env_clear().env("KUBECONFIG", world.kubeconfig("host", e2e::server::ADMINISTRATOR));
    command.env("MCDNS_ADMIN_LISTEN", server.admin.to_string());
    command.env("MCDNS_ALLOW_LOOPBACK_TARGETS", "true").args(arguments.split_whitespace()).stdin(Stdio::null());
    command
}

/// Waits until a leader has written both clusters into `status.pools`.
#[track_caller]
fn until_pools(world: &World) {
    until_equal("the number of pools", &Some(2), || {
        world.status(kinds::SERVICE_RECORD, "test/nginx")["pools"].as_array().map(Vec::len)
    });
}

/// Whether the global name of `nginx` has an address in a transferred zone.
fn has(zone: &[String], address: &str) -> bool {
    zone.iter().any(|record| record.starts_with(GLOBAL) && record.ends_with(address))
}
