//! Follows docs/guides/host-only-failover.md, with its chart values, policy and commands.

use std::{fs, net::SocketAddr};

use e2e::{
    Mcdns, World,
    api::kinds,
    dns,
    dnssec::{self, assert_delv_validates},
    manifests::{Manifests, parse},
    mcdns::Wanted,
    objects::SYSTEM,
    programs,
    recorder::Recorder,
    traefik::Traefik,
    unbound::Unbound,
    until_equal,
};
use serde_json::{Value, json};

use crate::{
    reports::deploy,
    routes::{grant_gateway_api, route},
    traffic::{ONE as OHIO, TWO as TOKYO, backends, command, replica},
    traffic_guides::Guide,
};

/// The names of the Service and of the route.
const NAMES: [&str; 2] = ["web.shop.galactic.svc.example.com", "www.example.com"];
const IN_OHIO: &str = "web.shop.galactic.svc.us-east-2.example.com";
const MISSING: &str = "missing.example.com";

#[test]
fn a_host_only_server_steers_and_signs_discovered_names_before_and_after_the_loss() {
    let page = fs::read_to_string(programs::repository().join("docs/guides/host-only-failover.md")).expect("the guide");
    let Guide { documents, commands } = Guide::parse(&page);
    let [host_values, tokyo_values, policy] = &documents[..] else { panic!("not followed: {documents:#?}") };
    let [simulate, lookup, print_ds] = &commands[..] else { panic!("not followed: {commands:#?}") };

    let (mut world, [mut ohio, _tokyo]) = (World::empty(2), backends());
    let chart = Manifests::of_values(host_values);
    chart.install(world.host());
    world.host().apply(kinds::DOMAIN, object(&chart, "Domain"));
    let members = [(1, "ohio-1", "us-east-2", OHIO), (2, "tokyo-1", "ap-northeast-1", TOKYO)];
    let [mut ohio_gateway, _tokyo_gateway] = members.map(|(number, cluster, region, address)| {
        let (api, gateway) = (world.api(number), Traefik::start(&world, number, address));
        api.node("node-1", region, &format!("{region}a"));
        deploy(api, "shop/web", address);
        route(api, "HTTPRoute", "web", &["www.example.com"], "web");
        grant_gateway_api(api);
        world.register(cluster, &world.credentials(number));
        gateway
    });
    let mut leader = pod(&world, &chart).start();
    let reader = world.kubeconfig("host", &world.host().token(&format!("{SYSTEM}/mcdns-reader"), 3600));
    let mut survivor =
        pod(&world, &Manifests::of_values(tokyo_values)).kubeconfig(&reader).argument("--host-only").start();
    let servers = [leader.server, survivor.server];
    until_answered(&servers, &[OHIO, TOKYO]);

    world.host().namespace("shop");
    Guide::apply_policy(&world, policy, ohio.address.port());
    until_answered(&servers, &[OHIO]);
    let run = |line: &str| programs::output(&mut command(&world, &leader, line.trim_start_matches("mcdns ")));
    // There is no pod to forward a port to, and the servers have other addresses here.
    let at_leader = |line: &str| line.replace("--context host", &format!("--admin {}", leader.admin));
    for output in [run(simulate), run(&at_leader(simulate))] {
        assert!(NAMES.iter().all(|name| output.contains(name)), "{output}");
    }
    let (lookup, _) = lookup.split_once(" --server").expect("servers");
    assert!(run(&format!("{lookup} --server {} --server {}", servers[0], servers[1])).contains(OHIO));
    let ds = run(&at_leader(print_ds)).trim().to_owned();
    assert_valid(&leader, &ds, OHIO);
    assert_valid(&survivor, &ds, OHIO);
    let unbound = Unbound::validating(&ds, &[("example.com", &servers)]);
    until_validated(&unbound, OHIO);

    let recorder = Recorder::start(&survivor, &NAMES);
    leader.kill();
    ohio_gateway.kill();
    world.host_server().kill();
    world.member(1).kill();
    ohio.stop();
    until_answered(&[survivor.server], &[TOKYO]);
    assert_valid(&survivor, &ds, TOKYO);
    until_validated(&unbound, TOKYO);
    let recording = recorder.finish();
    for name in NAMES {
        recording.assert_never_denied(name);
    }

    survivor.until_persisted();
    survivor.kill();
    let recorder = Recorder::start(&survivor, &NAMES);
    survivor.revive();
    survivor.until_ready();
    assert_delv_validates(survivor.server, &ds, &[NAMES[0], NAMES[1], IN_OHIO]);
    assert_eq!(survivor.ask(MISSING).expect("a response").code, "SERVFAIL", "it may have been created since the stop");
    let recording = recorder.finish();
    for name in NAMES {
        recording.assert_ready_with(name, &[TOKYO]);
    }
}

fn object<'a>(chart: &'a Manifests, kind: &str) -> &'a Value {
    chart.objects().iter().find(|object| object["kind"] == kind).unwrap_or_else(|| panic!("no {kind}"))
}

/// A server with the sources and zones that the chart gives to its pods.
fn pod(world: &World, chart: &Manifests) -> Wanted {
    let settings = &parse(object(chart, "ConfigMap")["data"]["settings.yaml"].as_str().expect("settings"))[0];
    let wanted = replica(world).settings(&json!({"serve": {"zones": settings["serve"]["zones"]}}));
    match settings["sources"].get("discovery") {
        Some(discovery) => wanted.settings(&json!({"sources": {"discovery": discovery}})),
        None => wanted,
    }
}

#[track_caller]
fn until_answered(servers: &[SocketAddr], addresses: &[&str]) {
    for &server in servers {
        for name in NAMES {
            dns::until_data(server, name, addresses);
        }
    }
}

/// Asserts that the names have this address, and that their answers and a denial validate.
#[track_caller]
fn assert_valid(server: &Mcdns, ds: &str, address: &str) {
    for name in NAMES {
        let answer = dnssec::ask(server.server, name).expect("a response").answer;
        assert_eq!(answer.data, [address], "{name}");
    }
    server.until_data(IN_OHIO, &[address]);
    server.until_code(MISSING, "NXDOMAIN");
    assert_delv_validates(server.server, ds, &[NAMES[0], NAMES[1], IN_OHIO, MISSING]);
}

#[track_caller]
fn until_validated(resolver: &Unbound, address: &str) {
    for name in NAMES {
        until_equal(&format!("{name} is validated"), &Ok((true, vec![address.to_owned()])), || {
            dnssec::ask(resolver.address, name).map(|response| (response.is_authentic, response.answer.data))
        });
    }
}
