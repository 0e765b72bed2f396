//! Publishing to etcd during partitions, restarts, compaction, data loss and writes by other clients.

#![allow(clippy::panic, reason = "test helpers fail by panicking")]

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use battery::{TestSite, Wishes, stored_form, wish};
use etcd_client::{Client, DeleteOptions, GetOptions, KeyValue, LeaseGrantOptions, PutOptions};
use mcdns_dns::OwnerName;
use mcdns_engine::ChangedNames;
use mcdns_etcd::Etcd;
use mcdns_plan::{Change, GuardOptions, ManagerId, PlanOptions};
use mcdns_publish::{
    Batch, Outcome, PublishError, PublishedZone, Publisher, ReadName, RoutedName, Timing, WantedSource, ZoneHandle,
    ZoneReport, start,
};
use serde_json::{Value, json};
use support::{
    etcd::Etcd as Server,
    process::TIMEOUT,
    proxy::{CallFault, Fault, Proxy},
};
use tokio::sync::{Semaphore, watch};

fn apex() -> OwnerName {
    name("example.com")
}

fn name(text: &str) -> OwnerName {
    OwnerName::parse(text).expect("a name")
}

fn manager() -> ManagerId {
    "prod".parse().expect("a manager")
}

/// The desired records, which a test can change.
#[derive(Default)]
struct Source(Mutex<Wishes>);

impl WantedSource for Source {
    fn names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        self.0.lock().expect("an unpoisoned lock").names(apex, owners)
    }
}

/// A running publishing loop for the test zone.
struct RunningZone {
    source: Arc<Source>,
    handle: ZoneHandle,
    leading: watch::Sender<bool>,
}

impl RunningZone {
    fn start(section: &Value, lines: &[&str]) -> Self {
        // The long interval ensures that repairs come from the watch, not from the periodic comparison.
        let timing = Timing {
            compare_every: Duration::from_hours(10),
            first_wait: Duration::from_millis(50),
            slow_wait: Duration::from_millis(500),
            last_wait: Duration::from_secs(1),
        };
        Self::new(section, lines, timing)
    }

    fn new(section: &Value, lines: &[&str], timing: Timing) -> Self {
        let (leading, leads) = watch::channel(true);
        let publisher = Arc::new(Etcd::open("etcd", &[apex()], &manager(), section).expect("settings"));
        let guard = GuardOptions { percent: 100, ..GuardOptions::default() };
        let zone = PublishedZone::new(publisher, manager(), apex(), PlanOptions::default(), guard, Arc::new(leads));
        let source = Arc::new(Source(Mutex::new(Wishes::of(&apex(), lines).expect("valid records"))));
        let handle = start(zone, source.clone(), Arc::new(Semaphore::new(1)), timing);
        Self { source, handle, leading }
    }

    fn want(&self, lines: &[&str], changed: &[&str]) {
        *self.source.0.lock().expect("an unpoisoned lock") = Wishes::of(&apex(), lines).expect("valid records");
        let names = changed.iter().map(|label| (name(&format!("{label}.example.com")), "the test".into())).collect();
        self.handle.changed(&ChangedNames { whole_zone: false, names });
    }

    async fn until(&self, what: &str, condition: impl FnMut(&ZoneReport) -> bool) -> ZoneReport {
        let mut report = self.handle.report();
        match tokio::time::timeout(TIMEOUT, report.wait_for(condition)).await {
            Ok(Ok(report)) => report.clone(),
            _ => panic!("never {what}: {:#?}", self.handle.report().borrow()),
        }
    }
}

/// All keys of the zone with their values.
async fn keys(server: &Server) -> BTreeMap<String, String> {
    server.below("/skydns/com/example").await.0.into_iter().collect()
}

/// Waits until the keys satisfy the condition.
async fn until_keys(server: &Server, what: &str, condition: impl Fn(&BTreeMap<String, String>) -> bool) {
    let end = tokio::time::Instant::now() + TIMEOUT;
    loop {
        let keys = keys(server).await;
        if condition(&keys) {
            return;
        }
        assert!(tokio::time::Instant::now() < end, "never {what}: {keys:#?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

fn plain(endpoint: &str) -> Value {
    json!({"endpoints": [endpoint]})
}

fn has_host(keys: &BTreeMap<String, String>, host: &str) -> bool {
    keys.values().any(|value| value.contains(&format!("\"host\":\"{host}\"")))
}

#[tokio::test]
async fn the_watch_repairs_foreign_edits() {
    let server = Server::start().await;
    let lines = ["www 60 A 192.0.2.1", "b 60 CNAME www.example.com."];
    let published = RunningZone::start(&plain(&server.endpoint()), &lines);
    published.until("in sync", |report| report.in_sync).await;
    let before = keys(&server).await;
    assert_eq!(before.len(), 2, "{before:?}");
    // The first repair shows that the watch is running. Only the watch can detect the later edits.
    let mut client = server.client().await;
    for key in before.keys().chain(before.keys()) {
        client.delete(key.clone(), None).await.expect("a delete");
        until_keys(&server, "repaired", |keys| *keys == before).await;
        let junk = r#"{"host":"203.0.113.1","owner":"prod"}"#;
        client.put(key.clone(), junk, None).await.expect("a put");
        until_keys(&server, "repaired", |keys| *keys == before).await;
    }
    let junk = before.keys().next().expect("a key").replace("/b", "/www/=00000000stray");
    client.put(junk, r#"{"host":"203.0.113.1","owner":"prod"}"#, None).await.expect("a put");
    until_keys(&server, "cleaned up", |keys| *keys == before).await;
    assert_eq!(published.handle.report().borrow().comparisons, 1, "the watch triggered the repairs");
}

#[tokio::test]
async fn types_that_coredns_cannot_serve_do_not_block_the_addresses() {
    let server = Server::start().await;
    let others = ["www 60 MX 10 mail.example.net.", "www 60 AAAA ::ffff:192.0.2.9", "www 60 HINFO pc linux"];
    let published = RunningZone::start(&plain(&server.endpoint()), &[&others[..], &["www 60 A 192.0.2.1"]].concat());
    until_keys(&server, "published", |keys| keys.len() == 1 && has_host(keys, "192.0.2.1")).await;
    published.want(&[&others[..], &["www 60 A 192.0.2.2"]].concat(), &["www"]);
    until_keys(&server, "updated", |keys| keys.len() == 1 && has_host(keys, "192.0.2.2")).await;
    let report = published.until("reported", |report| report.changes == 2).await;
    assert_eq!(report.condition([&name("www.example.com")]).status, "False");
}

#[tokio::test]
async fn changes_during_an_outage_are_applied_after_the_restart() {
    let mut server = Server::start().await;
    let published = RunningZone::start(&plain(&server.endpoint()), &["www 60 A 192.0.2.1"]);
    published.until("in sync", |report| report.in_sync).await;
    server.kill();
    published.want(&["www 60 A 192.0.2.2"], &["www"]);
    let report = published.until("failing", |report| report.last_error.is_some()).await;
    assert_eq!(report.last_error_kind, Some("unavailable"));
    server.run().await;
    published.until("in sync again", |report| report.in_sync && report.last_error.is_none()).await;
    assert!(has_host(&keys(&server).await, "192.0.2.2"));
    // The watch detects foreign edits again.
    let before = keys(&server).await;
    let mut client = server.client().await;
    client.delete(before.keys().next().expect("a key").clone(), None).await.expect("a delete");
    until_keys(&server, "repaired", |keys| *keys == before).await;
}

/// Stops etcd while nothing changes. The backoff outlasts the test, so only the watch can end the error.
async fn stop_idle_etcd(stop: fn(&mut Server)) {
    let mut server = Server::start().await;
    let never = Duration::from_hours(10);
    let timing = Timing { compare_every: never, first_wait: never, slow_wait: never, last_wait: never };
    let published = RunningZone::new(&plain(&server.endpoint()), &["www 60 A 192.0.2.1"], timing);
    published.until("in sync", |report| report.in_sync).await;
    // This repair shows that the watch is running.
    server.delete_below("/skydns/").await;
    published.until("repaired", |report| report.in_sync && report.changes == 2).await;

    stop(&mut server);
    let stopped = tokio::time::Instant::now();
    let report = published.until("failing", |report| report.last_error.is_some()).await;
    assert!(stopped.elapsed() < Duration::from_secs(30), "{:?}", stopped.elapsed());
    assert!(!report.in_sync);
    let finding = report.failure().expect("a finding").to_string();
    assert!(finding.contains(&server.endpoint()), "{finding}");

    server.revive();
    published.until("in sync again", |report| report.in_sync).await;
    server.delete_below("/skydns/").await;
    published.until("repaired again", |report| report.in_sync && report.changes == 3).await;
}

#[tokio::test]
async fn an_idle_etcd_that_dies_is_reported_until_it_is_back() {
    stop_idle_etcd(Server::kill).await;
}

#[tokio::test]
async fn an_idle_etcd_that_hangs_is_reported_until_it_is_back() {
    stop_idle_etcd(|server| server.suspend()).await;
}

#[tokio::test]
async fn a_failed_read_names_the_endpoint() {
    let mut server = Server::start().await;
    server.kill();
    let etcd = Etcd::open("etcd", &[apex()], &manager(), &plain(&server.endpoint())).expect("settings");
    let error = etcd.read(&apex()).await.expect_err("etcd is down").to_string();
    assert!(error.contains(&server.endpoint()), "{error}");
}

#[tokio::test]
async fn the_zone_is_read_again_after_a_missed_compaction() {
    let server = Server::start().await;
    let proxy = Proxy::grpc(server.address());
    let published = RunningZone::start(&plain(&proxy.url()), &["www 60 A 192.0.2.1"]);
    published.until("in sync", |report| report.in_sync).await;
    let before = keys(&server).await;
    proxy.set(Fault::Cut);
    let mut client = server.client().await;
    let deleted = client.delete(before.keys().next().expect("a key").clone(), None).await.expect("a delete");
    client.put("/other", "x", None).await.expect("a put");
    let revision = deleted.header().expect("a header").revision();
    client.compact(revision + 1, None).await.expect("a compaction");
    proxy.set(Fault::None);
    until_keys(&server, "repaired", |keys| *keys == before).await;
}

#[tokio::test]
async fn an_etcd_that_comes_back_empty_is_filled_again() {
    let mut server = Server::start().await;
    let published = RunningZone::start(&plain(&server.endpoint()), &["www 60 A 192.0.2.1", "b 60 AAAA 2001:db8::1"]);
    published.until("in sync", |report| report.in_sync).await;
    let before = keys(&server).await;
    // After this repair, the watch is at a higher revision than the empty etcd starts with.
    let mut client = server.client().await;
    client.delete(before.keys().next().expect("a key").clone(), None).await.expect("a delete");
    until_keys(&server, "repaired", |keys| *keys == before).await;
    server.run_empty().await;
    until_keys(&server, "repaired", |keys| *keys == before).await;
}

#[tokio::test]
async fn a_restored_etcd_whose_history_has_passed_the_watch_is_repaired() {
    let mut server = Server::start().await;
    let proxy = Proxy::grpc(server.address());
    let published = RunningZone::start(&plain(&proxy.url()), &["www 60 A 192.0.2.1", "b 60 AAAA 2001:db8::1"]);
    published.until("in sync", |report| report.in_sync).await;
    let before = keys(&server).await;
    // This repair shows that the watch is running.
    server.client().await.delete(before.keys().next().expect("a key").clone(), None).await.expect("a delete");
    published.until("repaired", |report| report.in_sync && report.changes == 3).await;
    let watched = server.below("/skydns/").await.1;
    proxy.set(Fault::Cut);
    server.run_empty().await;
    while server.put(&[("/other", "x")]).await <= watched {}
    proxy.set(Fault::None);
    until_keys(&server, "repaired", |keys| *keys == before).await;
    // The new watch follows the restored history.
    server.client().await.delete(before.keys().next().expect("a key").clone(), None).await.expect("a delete");
    until_keys(&server, "repaired again", |keys| *keys == before).await;
}

#[tokio::test]
async fn a_refused_request_is_repeated_with_a_replaced_certificate() {
    let server = Server::start_with(true).await;
    let files = server.security().expect("certificates");
    let certificate = server.folder().join("publisher.pem");
    let key = server.folder().join("publisher.key");
    let install = |pair: &(std::path::PathBuf, std::path::PathBuf)| {
        std::fs::copy(&pair.0, &certificate).expect("a copy");
        std::fs::copy(&pair.1, &key).expect("a copy");
    };
    install(&(server.folder().join("server.pem"), server.folder().join("server.key")));
    let section =
        json!({"endpoints": [server.endpoint()], "caFile": files.ca, "certFile": certificate, "keyFile": key});
    let etcd = Etcd::open("etcd", &[apex()], &manager(), &section).expect("settings");
    etcd.read(&apex()).await.expect("a successful read");
    // etcd takes the user from the certificate's common name, which is `server` on the open connection.
    server.enable_auth("client", "unused", etcd_client::Permission::read_write("/skydns/").with_prefix()).await;
    install(&files.client);
    etcd.read(&apex()).await.expect("a read with the new certificate");
}

#[tokio::test]
async fn invalid_foreign_keys_are_kept_and_block_no_other_name() {
    let server = Server::start().await;
    let foreign_keys = [
        ("/skydns/com/example/bad", "not-json"),
        ("/skydns/com/example/bad2/01234567", "[]"),
        ("/skydns/com/example//double", "{}"),
        ("/skydns/com/example/there", r#"{"host":"203.0.113.1","owner":"somebody"}"#),
        ("/skydns/com/exampleX/outside", "x"),
        ("/skydns/org/outside", "x"),
    ];
    let mut client = server.client().await;
    for (key, value) in foreign_keys {
        client.put(key, value, None).await.expect("a put");
    }
    let lines = ["www 60 A 192.0.2.1", "bad 60 A 192.0.2.2", "bad2 60 A 192.0.2.3", "there 60 A 192.0.2.4"];
    let published = RunningZone::start(&plain(&server.endpoint()), &lines);
    let report = published.until("compared", |report| report.comparisons > 0 && report.changes == 2).await;
    let condition = report.condition([&name("bad.example.com")]);
    assert_eq!(condition.reason, "Unreadable");
    assert!(condition.message.contains("/skydns/com/example/bad"), "{}", condition.message);
    assert_eq!(report.condition([&name("there.example.com")]).reason, "NotOurs");
    for good in ["www.example.com", "bad2.example.com"] {
        assert_eq!(report.condition([&name(good)]).status, "True", "{good}");
    }
    published.want(&[], &["www", "bad", "bad2", "there"]);
    published.until("deleted", |report| report.published == 0 && report.changes == 4).await;
    let left = keys(&server).await;
    for (key, value) in &foreign_keys[..5] {
        assert_eq!(left.get(*key).map(String::as_str), Some(*value), "{key}");
    }
    assert_eq!(left.len(), 5, "{left:#?}");
}

#[tokio::test]
async fn auth_errors_show_the_etcd_message_but_not_the_password() {
    let server = Server::start().await;
    server.enable_auth("reader", "the right one", etcd_client::Permission::read("/skydns/").with_prefix()).await;
    let file = server.folder().join("password");
    let section = json!({"endpoints": [server.endpoint()], "username": "reader", "passwordFile": file.to_str()});
    let missing = RunningZone::start(&section, &["www 60 A 192.0.2.1", "b 60 A 192.0.2.2"]);
    let report = missing.until("refused", |report| report.last_error.is_some()).await;
    assert_eq!(report.last_error_kind, Some("denied"), "{:?}", report.last_error);
    std::fs::write(&file, "a wrong one\n").expect("a file");
    let wrong = |report: &ZoneReport| report.last_error.as_ref().is_some_and(|message| message.contains("etcd says"));
    let report = missing.until("refused by etcd", wrong).await;
    assert_eq!(report.last_error_kind, Some("denied"), "{:?}", report.last_error);
    assert!(!format!("{report:?}").contains("a wrong one"));
    // The file is read again for each connection.
    std::fs::write(&file, "the right one\n").expect("a file");
    let denied =
        |report: &ZoneReport| report.last_error.as_ref().is_some_and(|message| message.contains("permission denied"));
    let report = missing.until("denied", denied).await;
    assert_eq!(report.last_error_kind, Some("denied"));
    assert!(report.quarantined.is_empty(), "it is not about a name: {:?}", report.quarantined);
}

#[tokio::test]
async fn keys_expire_with_the_lease_and_a_new_leader_reuses_it() {
    let server = Server::start().await;
    let section = json!({"endpoints": [server.endpoint()], "lease": "1m"});
    let lines = ["www 60 A 192.0.2.1", "b 60 CNAME www.example.com."];
    let first = RunningZone::start(&section, &lines);
    first.until("in sync", |report| report.in_sync).await;
    first.leading.send_replace(false);
    first.until("not leading", |report| !report.leading).await;
    let mut client = server.client().await;
    let before = leases_of_keys(&mut client).await;
    assert!(before.len() == 2 && !before.contains(&0), "{before:?}");
    let second = RunningZone::start(&section, &lines);
    let report = second.until("in sync", |report| report.in_sync).await;
    assert_eq!(report.changes, 0);
    // The leader grants expired leases again.
    expire_leases(&mut client).await;
    until_keys(&server, "recreated", |keys| keys.len() == 2).await;
    assert_eq!(leases_of_keys(&mut client).await, before);
    // Without the `lease` setting, keys are attached to no lease.
    second.leading.send_replace(false);
    let third = RunningZone::start(&plain(&server.endpoint()), &lines);
    third.until("in sync", |report| report.in_sync && report.changes == 2).await;
    assert_eq!(leases_of_keys(&mut client).await, [0, 0]);
}

#[tokio::test]
async fn a_lease_has_few_keys() {
    let server = Server::start().await;
    server.enable_auth("mcdns", "secret", etcd_client::Permission::read_write("/skydns/").with_prefix()).await;
    let file = server.folder().join("password");
    std::fs::write(&file, "secret").expect("a file");
    let section = json!({"endpoints": [server.endpoint()], "username": "mcdns", "passwordFile": file, "lease": "1m"});
    // The keys of the CNAMEs differ little, and all addresses belong to one name.
    let mut lines: Vec<_> = (0..3000).map(|index| format!("n{index} 60 CNAME www.example.com.")).collect();
    let addresses: Vec<_> = (0..2000).map(|index| format!("10.0.{}.{}", index / 250, index % 250)).collect();
    lines.push(format!("www 60 A {}", addresses.join(" / ")));
    let published = RunningZone::start(&section, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    published.until("in sync", |report| report.in_sync).await;

    let mut leases = leases_of_keys(&mut server.root("secret").await).await;
    assert!(leases.len() == 5000 && !leases.contains(&0), "{} keys", leases.len());
    leases.sort_unstable();
    let largest = leases.chunk_by(PartialEq::eq).map(<[i64]>::len).max();
    assert!(largest < Some(60), "{largest:?}");
}

#[tokio::test]
async fn keys_on_the_one_lease_of_release_0_1_6_move_without_a_gap() {
    /// What that release uses for the publisher `etcd` with `lease: 1h`.
    const OLD_LEASE: i64 = 0x34b0_1126_3779_87f5;
    let server = Server::start().await;
    let lines = ["www 60 A 192.0.2.1 / 192.0.2.2", "b 60 CNAME www.example.com."];
    let first = RunningZone::start(&plain(&server.endpoint()), &lines);
    first.until("in sync", |report| report.in_sync).await;
    first.leading.send_replace(false);
    first.until("not leading", |report| !report.leading).await;
    let before = keys(&server).await;
    let mut client = server.client().await;
    client.lease_grant(3600, Some(LeaseGrantOptions::new().with_id(OLD_LEASE))).await.expect("a lease");
    for (key, value) in &before {
        client.put(&**key, &**value, Some(PutOptions::new().with_lease(OLD_LEASE))).await.expect("a put");
    }
    let revision = server.below("/skydns/").await.1;

    let section = json!({"endpoints": [server.endpoint()], "lease": "1h"});
    let second = RunningZone::start(&section, &lines);
    second.until("rewritten", |report| report.in_sync && report.changes == 2).await;
    assert!(!leases_of_keys(&mut client).await.contains(&OLD_LEASE));
    assert_eq!(keys(&server).await, before);
    let all = client.get("/skydns/", Some(GetOptions::new().with_prefix())).await.expect("a successful read");
    assert!(all.kvs().iter().all(|pair| pair.create_revision() <= revision), "no key was deleted: {all:?}");
    // The old lease is one of those that are renewed, so a key that is held or frozen does not expire.
    assert_eq!(client.leases().await.expect("leases").leases().len(), 256);
}

/// The lease of each key, or 0.
async fn leases_of_keys(client: &mut Client) -> Vec<i64> {
    let all = client.get("/skydns/", Some(GetOptions::new().with_prefix())).await.expect("a successful read");
    all.kvs().iter().map(KeyValue::lease).collect()
}

/// Revokes the leases that have keys, which simulates their expiry.
async fn expire_leases(client: &mut Client) {
    let leases: BTreeSet<_> = leases_of_keys(client).await.into_iter().filter(|lease| *lease != 0).collect();
    for lease in leases {
        client.lease_revoke(lease).await.expect("a revocation");
    }
}

#[tokio::test]
async fn the_lease_of_linked_sites_outlasts_the_keys_and_stops_a_running_unlinked_writer() {
    let server = Server::start().await;
    let section = json!({"endpoints": [server.endpoint()], "lease": "1m"});
    let site = |servers: &[&str]| {
        let publisher = Arc::new(Etcd::open("etcd", &[apex()], &manager(), &section).expect("settings"));
        TestSite::new(publisher, manager(), apex(), "a", servers)
    };
    let (mut unlinked, mut linked) = (site(&[]), site(&["a"]));
    assert!(unlinked.run(1).await && linked.run(1).await);
    let desired = Wishes::of(&apex(), &["www 60 A 192.0.2.1"]).expect("valid records");
    assert_eq!(linked.publish(&desired).await.done, 1);
    expire_leases(&mut server.client().await).await;
    assert_eq!(unlinked.publish(&desired).await.error, Some(PublishError::NotLeader));
    assert_eq!(keys(&server).await.into_keys().collect::<Vec<_>>(), ["/skydns/com/example/_mcdns-lease-6754af96"]);
}

/// A batch of one change.
fn batch(change: Change) -> Batch {
    let (_, leads) = watch::channel(true);
    Batch { apex: apex(), manager: manager(), changes: vec![change], leadership: Arc::new(leads) }
}

#[tokio::test]
async fn a_lost_response_is_an_error_and_a_stale_change_has_no_effect() {
    let server = Server::start().await;
    let proxy = Proxy::grpc(server.address());
    let etcd = Etcd::open("etcd", &[apex()], &manager(), &plain(&proxy.url())).expect("settings");
    etcd.read(&apex()).await.expect("a successful read");
    let group = |line: &str| stored_form(&etcd, &wish(&apex(), line).expect("a valid record")).expect("a group");
    let www = name("www.example.com");
    let create = |line| Change::Create { after: group(line), reason: String::new() };
    proxy.fail(0, CallFault::Cut(0));
    let lost = etcd.apply(&batch(create("www 60 A 192.0.2.1"))).await;
    assert!(matches!(&lost, Err(PublishError::Unavailable { .. })), "{lost:?}");
    assert!(has_host(&keys(&server).await, "192.0.2.1"), "the write took effect");
    let late = etcd.apply(&batch(create("www 60 A 192.0.2.2"))).await.expect("a report");
    assert!(
        matches!(late.outcomes.get(&www), Some(Outcome::Unknown(message)) if message.contains("changed")),
        "{late:?}"
    );
    let Ok(ReadName::Standing(Some(before))) = etcd.read_name(&apex(), &www).await else {
        panic!("the name is missing")
    };
    let reason = String::new();
    let replace = Change::Replace { before: *before, after: group("www 60 A 192.0.2.3"), reason };
    let done = etcd.apply(&batch(replace.clone())).await.expect("a report");
    let Some(Outcome::Done(Some(current_name))) = done.outcomes.get(&www) else { panic!("{done:?}") };
    let Ok(ReadName::Standing(Some(read))) = etcd.read_name(&apex(), &www).await else { panic!("the name is missing") };
    assert_eq!((&current_name.group, current_name.revision), (&read.group, read.revision));
    let again = etcd.apply(&batch(replace)).await.expect("a report");
    assert!(matches!(again.outcomes.get(&www), Some(Outcome::Unknown(_))), "{again:?}");
    assert!(has_host(&keys(&server).await, "192.0.2.3"));
}

#[tokio::test]
async fn a_name_with_more_targets_than_a_transaction_takes_is_written_and_deleted() {
    let server = Server::start().await;
    let targets = |net: u8| {
        let all: Vec<String> = (0..300).map(|index| format!("10.{net}.{}.{}", index / 250, index % 250)).collect();
        format!("www 60 A {}", all.join(" / "))
    };
    let (first, second) = (targets(1), targets(2));
    let published = RunningZone::start(&plain(&server.endpoint()), &[&first]);
    published.until("in sync", |report| report.in_sync).await;
    assert_eq!(keys(&server).await.len(), 300);
    published.want(&[&second], &["www"]);
    published.until("changed", |report| report.in_sync && report.changes == 2).await;
    let all = keys(&server).await;
    assert!(all.len() == 300 && has_host(&all, "10.2.0.0"), "{}", all.len());
    published.want(&[], &["www"]);
    published.until("deleted", |report| report.in_sync && report.changes == 3).await;
    assert_eq!(keys(&server).await.len(), 0);
}

#[tokio::test]
async fn keys_outside_the_zone_or_in_a_child_zone_are_ignored() {
    let server = Server::start().await;
    let mut client = server.client().await;
    client.put("/skydns/com/other", r#"{"host":"192.0.2.1","owner":"prod"}"#, None).await.expect("a put");
    client.put("/skydns/com/example/sub/x", r#"{"host":"192.0.2.1","owner":"prod"}"#, None).await.expect("a put");
    let zones = [apex(), name("sub.example.com")];
    let etcd = Etcd::open("etcd", &zones, &manager(), &plain(&server.endpoint())).expect("settings");
    assert!(etcd.read(&zones[0]).await.expect("a successful read").names.is_empty());
    assert_eq!(etcd.read(&zones[1]).await.expect("a successful read").names.len(), 1);
    client.delete("/skydns/", Some(DeleteOptions::new().with_prefix())).await.expect("a delete");
    assert!(etcd.read(&zones[1]).await.expect("a successful read").names.is_empty());
}
