//! The real external-dns publishes into a zone of mcdns, which keeps it as DNSEndpoints in the host.

use std::net::SocketAddr;

use e2e::{Mcdns, World, api::kinds, mcdns::Wanted, objects::SYSTEM, until_equal};
use serde_json::json;
use support::{
    external_dns::{self, Connector, Endpoint},
    free_address,
};

/// One run of external-dns against the webhook, which must go well.
#[track_caller]
fn publish(webhook: SocketAddr, endpoints: &[&str]) {
    let endpoints: Vec<Endpoint> = endpoints.iter().map(|line| Endpoint::parse(line)).collect();
    publish_endpoints(webhook, &endpoints);
}

#[track_caller]
fn publish_endpoints(webhook: SocketAddr, endpoints: &[Endpoint]) {
    let mut command = Connector::start(endpoints).command();
    command.args(["--provider=webhook", "--registry=txt", "--txt-owner-id=theirs"]);
    command.arg(format!("--webhook-provider-url=http://{webhook}"));
    external_dns::finish(&mut command).expect_success();
}

/// How many DNSEndpoints hold what came by the webhook.
fn kept(world: &World) -> usize {
    let objects = world.host().list(kinds::DNS_ENDPOINT).expect("a list");
    let of_webhook = |object: &&serde_json::Value| {
        let metadata = &object["metadata"];
        metadata["namespace"] == SYSTEM && metadata["name"].as_str().unwrap_or_default().starts_with("webhook-")
    };
    objects.iter().filter(of_webhook).count()
}

fn start(world: &World, webhook: SocketAddr) -> Mcdns {
    Wanted::new(world).settings(&json!({"webhook": {"listen": webhook, "zones": ["example.net"]}})).start()
}

#[test]
fn what_external_dns_publishes_is_kept_in_the_host_and_answered_by_every_replica_and_after_a_restart() {
    let world = World::joined(1);
    let (first, second) = (free_address(), free_address());
    let mut mcdns = start(&world, first);
    mcdns.until_ready();
    until_equal("it writes", &Some(1.0), || mcdns.metric("mcdns_leader", ""));
    publish(first, &["www.example.net 60 A 192.0.2.1 192.0.2.2", "mail.example.net 60 A 192.0.2.3"]);
    mcdns.until_data("www.example.net", &["192.0.2.1", "192.0.2.2"]);
    // Two names and the mark of each.
    until_equal("everything is kept", &4, || kept(&world));
    let other = start(&world, second);
    other.until_data("www.example.net", &["192.0.2.1", "192.0.2.2"]);
    // The manual's way to keep clients apart from pods that an external-dns may take down.
    let zone = json!({"serve": {"zones": [{"apex": "example.net"}]}});
    let apart = Wanted::new(&world).settings(&zone).argument("--host-only").start();
    apart.until_data("www.example.net", &["192.0.2.1", "192.0.2.2"]);
    mcdns.kill();
    mcdns.revive();
    mcdns.until_data("mail.example.net", &["192.0.2.3"]);
}

#[test]
fn routing_properties_reach_other_replicas_through_the_host() {
    let world = World::joined(1);
    let address = free_address();
    let mut mcdns = start(&world, address);
    mcdns.until_ready();
    until_equal("it writes", &Some(1.0), || mcdns.metric("mcdns_leader", ""));
    let other = start(&world, free_address());
    for (blue, green, served) in [("100", "0", "192.0.2.1"), ("0", "100", "192.0.2.2")] {
        let sets = [
            Endpoint::parse("www.example.net 60 A 192.0.2.1").routed("blue", "webhook/aws-weight", blue),
            Endpoint::parse("www.example.net 60 A 192.0.2.2").routed("green", "webhook/aws-weight", green),
        ];
        publish_endpoints(address, &sets);
        other.until_data("www.example.net", &[served]);
    }
}
