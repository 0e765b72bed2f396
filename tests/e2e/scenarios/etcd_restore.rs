//! A restore of the etcd behind the host and a member. Proxies stand for their load balancers, and lead to the restored
//! API servers only once the revision has passed that of the lost history.

use e2e::{
    Fault, World,
    api::kinds,
    mcdns::Wanted,
    objects::{domain, service_record},
    wait_for,
    world::Member,
};
use serde_json::json;

use crate::common::{GLOBAL, ONE, TWO};

const LOST: &str = "lost.test.galactic.svc.example.com";

#[test]
fn clusters_that_return_from_a_backup_with_a_higher_revision_are_read_and_written_again() {
    let mut world = World::with_members(1);
    let [host, member] = [0, 1].map(|number| world.proxy(world.port(number).expect("a server")));
    world.register("c1", &Member { endpoint: member.url(), ..world.credentials(1) });
    world.api(1).node("node-1", "r1", "z1");
    world.api(1).serve("test/nginx", &[ONE]);
    world.host().namespace("test");
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    world.host().create(kinds::SERVICE_RECORD, &service_record("test/nginx", "galactic", &json!({})));
    let token = world.host().token(&world.chart().account(), 3600);
    let kubeconfig = world.kubeconfig_for(&[("host", &host.url(), &token)]);
    with_servers_stopped(&mut world, |world| world.etcd().back_up());

    let mcdns = Wanted::new(&world).kubeconfig(&kubeconfig).start();
    world.api(1).balance(kinds::SERVICE, "test/nginx", &[TWO]);
    world.api(1).serve("test/lost", &[TWO]);
    world.host().create(kinds::SERVICE_RECORD, &service_record("test/lost", "galactic", &json!({})));
    mcdns.until_data(GLOBAL, &[TWO]);
    mcdns.until_data(LOST, &[TWO]);
    until_written(&world, TWO);

    host.set(Fault::Cut);
    member.set(Fault::Cut);
    let lost_revision = world.etcd().revision();
    with_servers_stopped(&mut world, |world| world.etcd().restore());
    while world.etcd().revision() <= lost_revision {
        let annotations = json!({"example.com/revision": world.etcd().revision().to_string()});
        world.api(1).patch(kinds::NODE, "node-1", "", &json!({"metadata": {"annotations": annotations}}));
    }
    host.set(Fault::None);
    member.set(Fault::None);

    mcdns.until_data(GLOBAL, &[ONE]);
    mcdns.until_code(LOST, "NXDOMAIN");
    // The backup has no DNSEndpoint and no status.
    until_written(&world, ONE);
    world.until_cluster("c1", "Ready", "True", "ClusterReady");
}

/// Stops the API servers during a change of their etcd, so that they keep no cache of it.
fn with_servers_stopped(world: &mut World, change: impl FnOnce(&mut World)) {
    world.host_server().kill();
    world.member(1).kill();
    change(world);
    world.host_server().begin_again();
    world.member(1).revive();
    world.host_server().until_ready();
}

#[track_caller]
fn until_written(world: &World, address: &str) {
    let expected = format!("{GLOBAL} 60 A {address}");
    wait_for("the DNSEndpoint is written", || {
        let endpoints = world.endpoints("test/service-nginx");
        endpoints.contains(&expected).then_some(()).ok_or_else(|| endpoints.join("\n"))
    });
}
