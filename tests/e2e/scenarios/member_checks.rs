//! The annotation `mcdns.io/check`: one health check for a whole member.

use e2e::{
    Asker, Mcdns, World,
    api::kinds,
    mcdns::Wanted,
    objects::{SYSTEM, ingress_record},
    until_equal, wait_for,
};
use serde_json::json;

use crate::{
    common::{GLOBAL, ONE, TWO, galactic},
    traffic::{backends, host_only, replica},
};

const SHOP: &str = "shop.example.com";

#[test]
fn a_check_decides_only_while_its_member_is_not_ready() {
    let mut world = galactic();
    let [mut backend, _] = backends();
    world.host().create(kinds::INGRESS_RECORD, &ingress_record("test/shop", &[SHOP], 0));
    world.api(1).ingress("test/shop", SHOP, &[ONE]);
    world.api(2).ingress("test/shop", SHOP, &[TWO]);
    set_check(&world, &format!("http://{}/healthz", backend.address));
    // Only the check can make the member unready. Without a grace period, only the check can keep it.
    let settings =
        json!({"sources": {"kubernetes": {"health": {"failureThreshold": 1000, "period": "3s", "grace": "0s"}}}});
    let start = |wanted: Wanted| wanted.settings(&settings).start();
    let servers = [replica(&world), replica(&world), host_only(&world)].map(start);
    until_served(&world, &servers, &[ONE, TWO]);
    until_check(&servers, "passing");

    let asker = Asker::start(&servers.each_ref().map(|one| one.server), &[(GLOBAL, &[&[ONE, TWO]])]);
    backend.stop();
    until_check(&servers, "failing");
    wait_for("a warning", || {
        let (_, findings) = servers[0].page("/api/v1/findings")?;
        if findings.contains("cluster-check-failing") { Ok(()) } else { Err(findings) }
    });
    backend.revive();
    until_check(&servers, "passing");
    asker.finish(1);

    world.member(1).suspend();
    backend.stop();
    world.until_reason("c1", "ClusterNotReachable");
    until_served(&world, &servers, &[TWO]);

    backend.revive();
    until_served(&world, &servers, &[ONE, TWO]);

    set_check(&world, "not a URL");
    until_served(&world, &servers, &[TWO]);
}

fn set_check(world: &World, url: &str) {
    let patch = json!({"metadata": {"annotations": {"mcdns.io/check": url}}});
    world.host().patch(kinds::CLUSTER, &format!("{SYSTEM}/c1"), "", &patch);
}

#[track_caller]
fn until_check(servers: &[Mcdns], state: &str) {
    for server in servers {
        until_equal(state, &Some(1.0), || server.metric("mcdns_member_check", &format!("state=\"{state}\"")));
    }
}

/// Waits until the servers and the DNSEndpoints have these addresses for the Service and the Ingress.
#[track_caller]
fn until_served(world: &World, servers: &[Mcdns], addresses: &[&str]) {
    for (name, object) in [(GLOBAL, "test/service-nginx"), (SHOP, "test/ingress-shop")] {
        for server in servers {
            server.until_data(name, addresses);
        }
        let expected = format!("{name} 60 A {}", addresses.join(" "));
        until_equal(object, &Some(expected), || world.endpoints(object).into_iter().next());
    }
}
