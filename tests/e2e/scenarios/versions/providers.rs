//! A rolling upgrade of two replicas that publish to Route 53 and to a webhook provider.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use e2e::{
    Mcdns, World,
    api::kinds,
    mcdns::Wanted,
    objects::{SYSTEM, ingress_record, service_record, traffic_policy},
    programs,
    providers::{Content, PUBLISHERS, Providers},
    until_equal,
};
use serde_json::json;

use super::{ask_if_serving, until_unchanged, written};
use crate::{
    common::{GLOBAL, ONE, TWO, galactic},
    publishing::{count_texts, hold_three_deletions, until_publishers_hold},
    site_proofs::monitor::Monitor,
};

/// A discovered name without a TTL.
const DISCOVERED: &str = "www.example.com";
/// Only its standby has IPv6.
const DATABASE: &str = "db.test.galactic.svc.example.com";
/// It has a private and a public address.
const MIXED: &str = "mixed.test.galactic.svc.example.com";
/// The name of a region in which the Service does not run.
const FALLBACK: &str = "single.test.galactic.svc.r2.example.com";
/// Its Service has no ready Pod.
const IDLE: &str = "idle.test.galactic.svc.example.com";
/// The backend of its Ingress is dead in the second cluster.
const SHOP: &str = "shop.example.com";

#[test]
fn an_upgrade_under_query_load_denies_no_name_at_any_moment() {
    let (old, new) = (programs::other_version(), programs::mcdns());
    let (world, providers) = (federation(), Providers::start());
    let discovery = json!({"sources": {"discovery": {"domain": "galactic", "from": ["labels"]}}});
    let start = || providers.configure(Wanted::new(&world).settings(&discovery)).program(&old).start();
    let mut first = start();
    until_writes_end(&world, &providers, &first);
    let mut second = start();
    second.until_ready();
    assert_defaults(&providers.contents());
    let writes = count_writes(&providers);
    let [names, in_webhook] = providers.contents().map(|content| content.names());
    assert_eq!(names, in_webhook);
    for name in [GLOBAL, DISCOVERED, DATABASE, MIXED, FALLBACK, IDLE, SHOP] {
        assert!(names.contains(name), "{name} is not among {names:#?}");
    }
    let (monitor, answers) = monitor_queries([first.server, second.server], names.clone());

    second.stop();
    second.replace(&new);
    second.until_ready();
    until_writes_end(&world, &providers, &first);
    assert_eq!(count_writes(&providers), writes, "the old version still leads");

    // The new version leads, and the old one follows it.
    first.stop();
    until_equal("the new version leads", &Some(1.0), || second.metric("mcdns_leader", ""));
    first.revive();
    first.until_ready();
    until_writes_end(&world, &providers, &second);
    assert_defaults(&providers.contents());
    for content in providers.contents() {
        assert_eq!(content.names(), names);
        assert_eq!(content.ttl(GLOBAL), Some(60), "the default TTL of a record object has fallen");
    }
    let writes = count_writes(&providers);

    // Another replica of the new version takes over.
    first.stop();
    first.replace(&new);
    first.until_ready();
    second.stop();
    until_writes_end(&world, &providers, &first);
    assert_eq!(count_writes(&providers), writes);

    assert_eq!(monitor.finish(), Ok(()));
    assert!(answers.load(Ordering::Relaxed) > 1000, "only {answers:?} queries were answered");
    for (publisher, history) in PUBLISHERS.into_iter().zip(providers.histories()) {
        for (before, after) in history.iter().zip(&history[1..]) {
            let lost = &before.names() - &after.names();
            assert!(lost.is_disjoint(&names), "{publisher} has lost {lost:#?}");
        }
    }
}

#[test]
fn both_versions_keep_the_hold_of_a_publisher() {
    let (world, providers) = (galactic(), Providers::start());
    let mut new = hold_three_deletions(&world, &providers);
    let mut old = providers.configure(Wanted::new(&world)).program(&programs::other_version()).start();
    old.until_ready();
    until_holds_are_quiet(&world);
    until_publishers_hold(&world, &new);

    // The other version takes over the leader lease.
    new.stop();
    until_equal("the other version leads", &Some(1.0), || old.metric("mcdns_leader", ""));
    until_publishers_hold(&world, &old);
    new.revive();
    new.until_ready();
    until_holds_are_quiet(&world);

    // The new version takes it back.
    old.stop();
    until_equal("the new version leads", &Some(1.0), || new.metric("mcdns_leader", ""));
    until_publishers_hold(&world, &new);

    // The other version takes over the state directory.
    new.stop();
    new.replace(&programs::other_version());
    new.until_ready();
    new.until_page("/api/v1/findings", |code, findings| code == 200 && !findings.contains("state-damaged"));
    until_publishers_hold(&world, &new);
    assert_eq!(count_texts(&providers), [10; 2]);
}

/// The usual federation, and names whose records at a provider depend on a default.
fn federation() -> World {
    let world = galactic();
    let (host, first, second) = (world.host(), world.api(1), world.api(2));
    for name in ["test/db", "test/mixed", "test/single", "test/idle"] {
        host.create(kinds::SERVICE_RECORD, &service_record(name, "galactic", &json!({})));
    }
    first.serve("test/db", &[ONE]);
    second.serve("test/db", &[TWO, "2001:db8::2"]);
    let failover = json!({"failover": {"tiers": [{"clusters": ["c1"]}, {"clusters": ["c2"]}]}});
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy("test/db", &failover));
    first.serve("test/mixed", &[ONE]);
    second.serve("test/mixed", &["10.0.0.2"]);
    first.serve("test/single", &[ONE]);
    first.serve("test/idle", &[ONE]);
    first.slice("test/idle", &["192.0.2.80"], false);

    host.create(kinds::INGRESS_RECORD, &ingress_record("test/shop", &[SHOP], 0));
    let label = json!({"metadata": {"labels": {"mcdns.io/publish": "true"}}});
    for (member, address, is_ready) in [(first, ONE, true), (second, TWO, false)] {
        member.ingress("test/shop", SHOP, &[address]);
        member.service("test/shop");
        member.slice("test/shop", &["192.0.2.80"], is_ready);
        member.ingress("test/web", DISCOVERED, &[address]);
        member.patch(kinds::INGRESS, "test/web", "", &label);
    }
    world
}

/// Asserts that the providers have what both versions publish for [`federation`].
fn assert_defaults(contents: &[Content; 2]) {
    let [route53, _] = contents;
    assert_eq!(route53.resolve(MIXED, "A"), [ONE.to_owned()].into());
    for content in contents {
        assert_eq!(content.ttl(DISCOVERED), Some(60));
        assert_eq!(content.resolve(DATABASE, "AAAA"), [].into());
        for name in [DATABASE, FALLBACK, IDLE, SHOP] {
            assert_eq!(content.resolve(name, "A"), [ONE.to_owned()].into(), "{name}");
        }
    }
}

/// Asks both servers for all names again and again, and counts the answers.
fn monitor_queries(servers: [SocketAddr; 2], names: BTreeSet<String>) -> (Monitor, Arc<AtomicUsize>) {
    let answers = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&answers);
    let monitor = Monitor::start(move || {
        for name in &names {
            for server in servers {
                counter.fetch_add(ask_if_serving(server, name)?.iter().count(), Ordering::Relaxed);
            }
        }
        Ok(())
    });
    (monitor, answers)
}

fn count_writes(providers: &Providers) -> [usize; 2] {
    providers.histories().map(|history| history.len())
}

/// Waits until the leader has nothing left to publish, and nothing was written anywhere for a while.
#[track_caller]
fn until_writes_end(world: &World, providers: &Providers, leader: &Mcdns) {
    until_equal("both publishers are in sync", &Some(2.0), || leader.metric("mcdns_publish_in_sync", ""));
    until_unchanged(|| json!([count_writes(providers), written(world)]));
}

#[track_caller]
fn until_holds_are_quiet(world: &World) {
    until_unchanged(|| {
        let holds = world.host().read(kinds::CONFIG_MAP, &format!("{SYSTEM}/mcdns-holds")).expect("a ConfigMap");
        holds["metadata"]["resourceVersion"].clone()
    });
}
