//! The shared fixture: a writer, an in-process API server, and a watcher that connects them.
//!
//! In the writer's API, a `Standing` summarizes an existing object. `stands` passes watch events to the writer, and
//! `stands_complete` marks the initial list as complete.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime},
};

use mcdns_control::{
    Leadership, RecordObjects, Urgency, Warning, WriterHandle, WriterOptions,
    desired::{DesiredState, DiscoveredEndpoints},
    lease::Term,
    recorder,
    traffic::{TrafficObject, TrafficStatus},
    writer,
};
use mcdns_crds::{
    DnsEndpoint, EndpointItem, Metadata, OwnerReference, Standing, StandingChange, StandingKey, StandingKind,
};
use mcdns_model::{NamespacedName, RecordId, RecordKind, Timestamp};
use serde_json::{Value, json};
use support::api_server::{ApiServer, account_resources, host_resources};
use tokio::{sync::watch, time::Instant};

pub(crate) const DNS: &str = "/apis/multiclusterdns.kubefed.io/v1alpha1/namespaces/shop";
const GROUP: &str = "/apis/multiclusterdns.kubefed.io/v1alpha1/namespaces";
pub(crate) const ALL: [StandingKind; 6] = [
    StandingKind::ServiceRecordStatus,
    StandingKind::IngressRecordStatus,
    StandingKind::Endpoint,
    StandingKind::ExternalDnsEndpoint,
    StandingKind::ClusterStatus,
    StandingKind::DomainAnnotations,
];

/// A server with small pages, so that a few objects exercise paging.
pub(crate) fn api_server() -> ApiServer {
    let server = ApiServer::new([host_resources(), account_resources()].concat());
    server.set_page_size(2);
    server
}

/// A desired state that tests set in place of the engine.
#[derive(Default)]
pub(crate) struct FakeDesired {
    records: Mutex<BTreeMap<RecordId, RecordObjects>>,
    /// The desired DNSEndpoints of discovered workloads, by name. A missing entry means that the workload is gone.
    pub(crate) discovered: Mutex<BTreeMap<String, DiscoveredEndpoints>>,
    /// The initial sync is incomplete.
    is_starting: AtomicBool,
}

impl FakeDesired {
    /// Sets whether the initial sync is incomplete.
    pub(crate) fn is_starting(&self, is_starting: bool) {
        self.is_starting.store(is_starting, Ordering::Relaxed);
    }
}

impl DesiredState for FakeDesired {
    fn objects(&self, key: &RecordId) -> Option<RecordObjects> {
        self.records.lock().expect("no panic").get(key).cloned()
    }

    fn record_ids(&self) -> Vec<RecordId> {
        self.records.lock().expect("no panic").keys().cloned().collect()
    }

    fn discovered(&self, name: &str) -> DiscoveredEndpoints {
        self.discovered.lock().expect("no panic").get(name).cloned().unwrap_or(DiscoveredEndpoints::Gone)
    }

    fn traffic_status(&self, _: &TrafficObject) -> Option<TrafficStatus> {
        None
    }

    fn traffic_objects(&self) -> Vec<(TrafficObject, Urgency)> {
        Vec::new()
    }

    fn is_complete(&self) -> bool {
        !self.is_starting.load(Ordering::Relaxed)
    }
}

pub(crate) struct Fixture {
    pub(crate) server: ApiServer,
    pub(crate) wanted: Arc<FakeDesired>,
    pub(crate) writer: WriterHandle,
    pub(crate) leadership: watch::Sender<Leadership>,
}

/// The key of `name` in the namespace `shop`, or of `namespace/name`.
pub(crate) fn key(name: &str) -> RecordId {
    let (namespace, name) = split_name(name);
    RecordId::object(RecordKind::Service, NamespacedName::new(namespace, name))
}

pub(crate) fn record_path(name: &str) -> String {
    let (namespace, name) = split_name(name);
    format!("{GROUP}/{namespace}/servicednsrecords/{name}")
}

pub(crate) fn endpoint_path(name: &str) -> String {
    let (namespace, name) = split_name(name);
    format!("{GROUP}/{namespace}/dnsendpoints/service-{name}")
}

fn split_name(name: &str) -> (&str, &str) {
    name.split_once('/').unwrap_or(("shop", name))
}

pub(crate) fn leader() -> Leadership {
    leader_in_term(1)
}

/// The state of a replica that has become the leader for the `epoch`-th time.
pub(crate) fn leader_in_term(epoch: u64) -> Leadership {
    let term = Term::starting(Instant::now(), Duration::from_hours(1000));
    Leadership::Holder { since: Timestamp(0), transitions: 1, epoch, term }
}

impl Fixture {
    /// A leader whose watches have synced.
    pub(crate) fn new() -> Self {
        let fixture = Self::on(api_server(), WriterOptions::new("fed"), Arc::default(), leader());
        fixture.writer.stands_complete(&ALL);
        fixture
    }

    pub(crate) fn on(server: ApiServer, options: WriterOptions, wanted: Arc<FakeDesired>, now: Leadership) -> Self {
        let (leadership, receiver) = watch::channel(now);
        let recorder = recorder(server.client(), "replica-1", receiver.clone());
        let writer = writer::start(server.client(), options, wanted.clone(), receiver, recorder);
        let watcher = Watcher { server: server.clone(), writer: writer.clone(), seen: BTreeMap::new() };
        let mut watcher = watcher;
        watcher.forward_changes();
        tokio::spawn(watcher.run());
        Self { server, wanted, writer, leadership }
    }

    /// Creates the record in the host if needed, and sets its desired target.
    pub(crate) fn want(&self, name: &str, target: &str, is_degraded: bool) {
        let path = record_path(name);
        if self.server.get(&path).is_none() {
            self.server.put_at(
                &path,
                json!({"metadata": {"namespace": split_name(name).0}, "spec": {"domainRef": "galactic"}}),
            );
        }
        let objects = objects(name, target, is_degraded);
        self.wanted.records.lock().expect("no panic").insert(key(name), objects);
        self.writer.queue_records([key(name)], Urgency::Answers);
    }

    /// Sets a desired target, and marks the targets as incomplete, as if host names were unresolved.
    pub(crate) fn want_incomplete(&self, name: &str, target: &str) {
        let objects = RecordObjects { unsettled: true, ..objects(name, target, false) };
        self.wanted.records.lock().expect("no panic").insert(key(name), objects);
        self.writer.queue_records([key(name)], Urgency::Answers);
    }

    /// Simulates a record whose deletion the deletion guard holds. Its DNSEndpoint stays, without an owner reference.
    pub(crate) fn want_held(&self, name: &str, target: &str) {
        let mut objects = objects(name, target, false);
        objects.endpoints[0].metadata.owner_references.clear();
        self.wanted.records.lock().expect("no panic").insert(key(name), objects);
        self.writer.mark_held([key(name)]);
        self.writer.queue_records([key(name)], Urgency::Answers);
    }

    /// Changes the desired target without notifying the writer.
    pub(crate) fn change_silently(&self, name: &str, target: &str) {
        self.wanted.records.lock().expect("no panic").insert(key(name), objects(name, target, false));
    }

    /// Sets the API group of a record's desired DNSEndpoint.
    pub(crate) fn want_in(&self, name: &str, group: &str) {
        let mut objects = objects(name, "192.0.2.1", false);
        objects.endpoints[0].api_version = format!("{group}/v1alpha1").into();
        self.wanted.records.lock().expect("no panic").insert(key(name), objects);
        self.writer.queue_records([key(name)], Urgency::Answers);
    }

    /// Sets a desired state without names.
    pub(crate) fn want_no_names(&self, name: &str) {
        let mut objects = objects(name, "", false);
        objects.endpoints[0].spec.endpoints.clear();
        objects.record["status"].as_object_mut().expect("a status").remove("dns");
        self.wanted.records.lock().expect("no panic").insert(key(name), objects);
        self.writer.queue_records([key(name)], Urgency::Answers);
    }

    /// Deletes the record from the host and the desired state.
    pub(crate) fn delete_record(&self, name: &str) {
        self.server.delete_at(&record_path(name));
        self.forget(name);
    }

    pub(crate) fn forget(&self, name: &str) {
        self.wanted.records.lock().expect("no panic").remove(&key(name));
        self.writer.queue_records([key(name)], Urgency::Answers);
    }

    /// Waits until the DNSEndpoint and the status have the target.
    pub(crate) async fn until_written(&self, name: &str, target: &str) {
        let (record, endpoint) = (record_path(name), endpoint_path(name));
        self.server
            .until("both are written", |server| {
                let has_target = |path: &str, pointer: &str| {
                    server.get(path).is_some_and(|object| object.pointer(pointer) == Some(&json!(target)))
                };
                has_target(&endpoint, "/spec/endpoints/0/targets/0")
                    && has_target(&record, "/status/dns/0/loadBalancer/ingress/0/ip")
            })
            .await;
    }

    /// Advances simulated time.
    pub(crate) async fn idle(&self, length: Duration) {
        tokio::time::sleep(length).await;
    }

    pub(crate) async fn until_event(&self, reason: &str) -> Value {
        let find = |server: &ApiServer| {
            let mut objects = server.objects().into_iter().filter(|(path, _)| path.contains("/events/"));
            objects.find(|(_, event)| event["reason"] == reason).map(|(_, event)| event)
        };
        self.server.until(reason, |server| find(server).is_some()).await;
        find(&self.server).expect("it was there")
    }
}

fn objects(name: &str, target: &str, is_degraded: bool) -> RecordObjects {
    let (namespace, name) = split_name(name);
    let mut metadata = Metadata::named(namespace, format!("service-{name}"));
    metadata.owner_references.push(OwnerReference {
        api_version: mcdns_crds::dns::API_VERSION.to_owned(),
        kind: "ServiceDNSRecord".to_owned(),
        name: name.to_owned(),
        uid: "record".to_owned(),
        controller: Some(true),
        block_owner_deletion: None,
    });
    let item = EndpointItem {
        dns_name: format!("{name}.{namespace}.galactic.svc.example.com"),
        record_ttl: 180,
        record_type: "A".to_owned(),
        targets: vec![target.to_owned()],
        ..EndpointItem::default()
    };
    let degraded = if is_degraded { "True" } else { "False" };
    let message = "cluster c2 is unreachable".to_owned();
    RecordObjects {
        unsettled: false,
        record: json!({
            "apiVersion": mcdns_crds::dns::API_VERSION,
            "kind": "ServiceDNSRecord",
            "metadata": {"namespace": namespace, "name": name},
            "status": {
                "conditions": [
                    {"type": "Degraded", "status": degraded, "reason": "ClusterUnready", "message": message},
                    {"type": "Ready", "status": "True", "reason": "Published", "message": ""},
                ],
                "dns": [{"cluster": "c1", "loadBalancer": {"ingress": [{"ip": target}]}}],
            },
        }),
        endpoints: vec![DnsEndpoint::new(metadata, vec![item])],
        warnings: Vec::from_iter(is_degraded.then_some(Warning {
            condition: "Degraded".into(),
            reason: "ClusterUnready".into(),
            message,
        })),
    }
}

/// Passes changes in the API server to the writer, as the real watches do.
struct Watcher {
    server: ApiServer,
    writer: WriterHandle,
    seen: BTreeMap<String, Value>,
}

impl Watcher {
    async fn run(mut self) {
        let mut changes = self.server.changes();
        self.forward_changes();
        while changes.changed().await.is_ok() {
            self.forward_changes();
        }
    }

    fn forward_changes(&mut self) {
        let now = self.server.objects();
        let gone = self.seen.keys().filter(|path| !now.contains_key(*path)).map(|path| (path, None));
        let new = now.iter().filter(|(path, object)| self.seen.get(*path) != Some(object));
        let changes = gone.chain(new.map(|(path, object)| (path, Some(object))));
        let changes: Vec<StandingChange> = changes.filter_map(|(path, object)| change(path, object)).collect();
        self.seen = now;
        if !changes.is_empty() {
            self.writer.stands(changes);
        }
    }
}

fn change(path: &str, object: Option<&Value>) -> Option<StandingChange> {
    let segments: Vec<&str> = path.split('/').collect();
    let [_, _, group, _, _, namespace, plural, name] = segments[..] else { return None };
    let kind = match (group, plural) {
        (_, "servicednsrecords") => StandingKind::ServiceRecordStatus,
        ("externaldns.k8s.io", "dnsendpoints") => StandingKind::ExternalDnsEndpoint,
        (_, "dnsendpoints") => StandingKind::Endpoint,
        (_, "kubefedclusters") => StandingKind::ClusterStatus,
        (_, "domains") => StandingKind::DomainAnnotations,
        _ => return None,
    };
    let key = StandingKey { kind, namespace: namespace.to_owned(), name: name.to_owned() };
    Some(StandingChange { key, standing: object.map(|object| Standing::of(kind, object)) })
}

/// The current Unix time in seconds.
pub(crate) fn unix_time() -> i64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("after the epoch");
    i64::try_from(now.as_secs()).expect("this millennium")
}
