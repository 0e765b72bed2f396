//! The etcd publisher and the SkyDNS source while members fail. Each test binary runs this with another version of etcd.

use std::{sync::Arc, time::Duration};

use battery::{stored_form, wish};
use futures::{StreamExt as _, stream::BoxStream};
use interop::PATIENCE;
use mcdns_dns::{OwnerName, Serial};
use mcdns_etcd::Etcd;
use mcdns_etcd_client::{Cluster, Position, Update};
use mcdns_plan::{Change, ManagerId};
use mcdns_publish::{Batch, Drift, PublishError, Publisher};
use mcdns_skydns::{LeaseLimits, Prefix};
use mcdns_sources::skydns::{Follower, Freshness, Options, Password, State, Tls, User, open};
use serde_json::json;
use support::etcd::EtcdCluster;
use tokio::{sync::watch, task::JoinHandle, time::timeout};

fn apex() -> OwnerName {
    "example.org".parse().expect("a name")
}

fn manager() -> ManagerId {
    "prod".parse().expect("a manager")
}

/// A publisher and a source of one zone, both with all endpoints.
pub(crate) struct Clients {
    publisher: Etcd,
    source: Follower,
    /// Ends when the source reports an error, after which it backs off.
    failure: JoinHandle<Freshness>,
    keys: usize,
}

impl Clients {
    /// Starts them, and publishes one name.
    pub(crate) async fn connect(cluster: &EtcdCluster) -> Self {
        let mut clients = Self::observe(cluster);
        clients.add_name().await;
        clients
    }

    /// Starts them without writing anything.
    pub(crate) fn observe(cluster: &EtcdCluster) -> Self {
        let (endpoints, password) = (cluster.endpoints(), cluster.password_file());
        let section = json!({"endpoints": endpoints, "username": "mcdns", "passwordFile": password, "lease": "1h"});
        let source = open(Options {
            endpoints,
            prefix: Prefix::default(),
            zones: vec![apex()],
            user: Some(User { name: "mcdns".to_owned(), password: Password::File(password) }),
            tls: Tls::default(),
            leases: LeaseLimits::default(),
            serial: Serial(1),
        });
        let source = source.expect("a source");
        let mut states = source.states();
        let failure = tokio::spawn(async move {
            let failed =
                |state: &State| !matches!(state.standing, Freshness::Fresh | Freshness::Unread { reason: None });
            states.wait_for(failed).await.map_or(Freshness::Fresh, |state| state.standing.clone())
        });
        let publisher = Etcd::open("etcd", &[apex()], &manager(), &section).expect("settings");
        Self { publisher, source, failure, keys: 0 }
    }

    /// Starts the publisher's watch.
    pub(crate) async fn drift(&self) -> BoxStream<'_, Result<Drift, PublishError>> {
        static APEX: std::sync::LazyLock<OwnerName> = std::sync::LazyLock::new(apex);
        let drift = self.publisher.changes(&APEX).expect("a watch");
        self.publisher.read(&APEX).await.expect("the zone");
        drift
    }

    /// Publishes a name in one attempt, and waits until the source has it.
    async fn add_name(&mut self) {
        self.keys += 1;
        let wanted = wish(&apex(), &format!("n{} 60 A 192.0.2.1", self.keys)).expect("a name");
        let after = stored_form(&self.publisher, &wanted).expect("a group");
        let changes = vec![Change::Create { after, reason: String::new() }];
        let batch = Batch { apex: apex(), manager: manager(), changes, leadership: Arc::new(watch::channel(true).1) };
        self.publisher.apply(&batch).await.expect("a write without an error");
        self.until(|state| state.keys == self.keys).await;
        assert_eq!(self.publisher.read(&apex()).await.expect("a read without an error").names.len(), self.keys);
    }

    pub(crate) async fn until(&self, wanted: impl FnMut(&State) -> bool) {
        let mut states = self.source.states();
        let arrived = timeout(PATIENCE, states.wait_for(wanted)).await.is_ok();
        assert!(arrived, "{:?}", states.borrow().standing);
    }

    pub(crate) async fn assert_source_never_failed(self) {
        drop(self.source);
        assert_eq!(self.failure.await.expect("a result"), Freshness::Fresh);
    }
}

/// Fails each member in turn, so that the clients lose the one that they use.
async fn fail_each_follower(fail: fn(&mut EtcdCluster, usize)) {
    let mut cluster = EtcdCluster::start(crate::etcd_program(), 3).await;
    let mut clients = Clients::connect(&cluster).await;
    for index in 0..3 {
        let healthy = (index + 2) % 3;
        cluster.elect(healthy).await;
        let mut drift = clients.drift().await;
        fail(&mut cluster, index);
        let mut root = cluster.root(healthy).await;
        let seen = loop {
            root.put("/skydns/org/example/stray", "{}", None).await.expect("a put");
            root.delete("/skydns/org/example/stray", None).await.expect("a delete");
            let seen = timeout(PATIENCE, drift.next()).await.expect("the publisher's watch goes on");
            if seen != Some(Ok(Drift::Zone)) {
                break seen;
            }
            // The watch has moved to another member, and continues after a read of the zone.
            clients.publisher.read(&apex()).await.expect("a read without an error");
        };
        assert!(matches!(&seen, Some(Ok(Drift::Name(name))) if name.to_string() == "stray.example.org"), "{seen:?}");
        drop(drift);
        for _ in 0..3 {
            clients.add_name().await;
        }
        cluster.restart(index).await;
    }
    clients.assert_source_never_failed().await;
}

#[tokio::test]
async fn a_dead_member_causes_no_error() {
    Box::pin(fail_each_follower(EtcdCluster::kill)).await;
}

#[tokio::test]
async fn a_hanging_member_causes_no_error() {
    Box::pin(fail_each_follower(EtcdCluster::freeze)).await;
}

#[tokio::test]
async fn a_write_survives_the_death_of_the_leader() {
    let mut cluster = EtcdCluster::start(crate::etcd_program(), 3).await;
    cluster.elect(1).await;
    let mut clients = Clients::connect(&cluster).await;
    cluster.kill(1);
    clients.add_name().await;
}

#[tokio::test]
async fn a_member_without_quorum_is_reported_and_then_passed_over() {
    let mut cluster = EtcdCluster::start(crate::etcd_program(), 3).await;
    let mut clients = Clients::connect(&cluster).await;
    // Member 2 must have applied everything before it continues alone.
    cluster.root(2).await.put("/other", "", None).await.expect("a put");
    cluster.kill(1);
    cluster.kill(2);
    clients.until(|state| matches!(state.standing, Freshness::Stale { .. }) && state.keys == 1).await;
    cluster.restart_as_new_cluster(2).await;
    for _ in 0..5 {
        clients.add_name().await;
    }
}

#[tokio::test]
async fn a_watch_that_is_cancelled_for_its_token_authenticates_again() {
    let etcd = EtcdCluster::start(crate::etcd_program(), 1).await;
    let cluster = Cluster::new(mcdns_etcd_client::Options {
        endpoints: etcd.endpoints(),
        user: Some(("mcdns".to_owned(), mcdns_etcd_client::Password::File(etcd.password_file()))),
        ca: None,
        identity: None,
        server_name: None,
        timeout: Duration::from_secs(30),
        probe_key: b"/skydns/".to_vec(),
    });
    let get = || cluster.call(|mut client| async move { client.get("/skydns/a", None).await });
    let mut root = etcd.root(0).await;
    get().await.expect("a first token");
    // Any change of roles invalidates every JWT.
    root.role_add("first").await.expect("a role");
    let answer = get().await.expect("a request authenticates again");
    let header = answer.header().expect("a header");
    let position = Position { revision: header.revision(), cluster: header.cluster_id() };
    etcd.root(0).await.role_add("second").await.expect("a role");
    etcd.root(0).await.put("/skydns/a", "{}", None).await.expect("a put");

    let updates = cluster.watch(b"/skydns/".to_vec(), b"/skydns0".to_vec(), position).take(2).collect::<Vec<_>>();
    let updates = timeout(PATIENCE, updates).await.expect("updates");
    assert!(
        matches!(&updates[..], [Ok(Update::Opened), Ok(Update::Changes { events, .. })] if events.len() == 1),
        "{updates:?}"
    );

    let forbidden = cluster.watch(b"/other/".to_vec(), b"/other0".to_vec(), position).collect::<Vec<_>>();
    let updates = timeout(PATIENCE, forbidden).await.expect("the attempts end");
    assert!(matches!(&updates[..], [Err(error)] if error.to_string().contains("permission denied")), "{updates:?}");
}
