//! The statuses of TrafficPolicies and Drains, written from a real engine. The tests simulate the watch, so it can lag.
//!
//! A policy's *verdicts* are the health check results in its status. A drain's *schedule* is the phase and times in its
//! status.

use std::{
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use mcdns_control::{
    Leadership, RecordObjects, Urgency, WriterHandle, WriterOptions,
    desired::{DesiredState, DiscoveredEndpoints, objects_of},
    drain, recorder,
    traffic::{self, TrafficObject, TrafficStatus},
    writer,
};
use mcdns_engine::{Engine, Input, Options, Setup};
use mcdns_model::{
    ClusterFact, DomainFact, LoadBalancerItem, NamespacedName, Object, ObjectKey, Observation, PlacementFact, RecordId,
    RecordKind, Resource, ResourceKind, ServiceRecordFact, Timestamp,
    check::{Finding, FindingCode, HasHelp as _},
    traffic::{Drain, DrainPhase, Policy},
    view::View,
};
use serde_json::{Value, json};
use support::api_server::{ApiServer, Fault};
use tokio::{sync::watch, time::sleep};

use crate::fixture::{ALL, api_server, key, leader_in_term, record_path};

const POLICY: &str = "/apis/mcdns.io/v1alpha1/namespaces/shop/trafficpolicies/web";
const DRAIN: &str = "/apis/mcdns.io/v1alpha1/namespaces/fed/drains/c1";
/// Enough simulated time for all pending writes to finish.
const QUIET: Duration = Duration::from_mins(2);

struct LeaderState {
    engine: Engine,
    findings: Vec<Finding>,
    limitations: Vec<String>,
    now: Timestamp,
}

struct Leader(Mutex<LeaderState>);

impl DesiredState for Leader {
    fn objects(&self, key: &RecordId) -> Option<RecordObjects> {
        objects_of(&self.0.lock().expect("no panic").engine, None, key, &[], Vec::new())
    }

    fn record_ids(&self) -> Vec<RecordId> {
        self.0.lock().expect("no panic").engine.inspect().record_ids().cloned().collect()
    }

    fn discovered(&self, _: &str) -> DiscoveredEndpoints {
        DiscoveredEndpoints::Unknown
    }

    fn is_complete(&self) -> bool {
        true
    }

    fn traffic_status(&self, object: &TrafficObject) -> Option<TrafficStatus> {
        let state = self.0.lock().expect("no panic");
        object.desired_status(&state.engine, &state.findings, |_| state.limitations.clone(), state.now)
    }

    fn traffic_objects(&self) -> Vec<(TrafficObject, Urgency)> {
        let state = self.0.lock().expect("no panic");
        traffic::objects(&state.engine, &state.findings)
    }
}

/// A host cluster with the record `shop/web` in the clusters `c1` and `c2`, and the leader's writer.
struct Host {
    server: ApiServer,
    leader: Arc<Leader>,
    writer: WriterHandle,
    leadership: watch::Sender<Leadership>,
}

impl Host {
    fn new() -> Self {
        Self::with_views(&[])
    }

    /// Creates a host with one split-horizon view for each address. The view serves only that address, and has it as
    /// its name.
    fn with_views(addresses: &[&str]) -> Self {
        let view = |text: &&str| View {
            name: (*text).into(),
            clients: None,
            addresses: Some(vec![text.parse().expect("an address")]),
        };
        let engine = Engine::new(Setup {
            options: Options { system_namespace: "fed".into(), ..Options::default() },
            views: addresses.iter().map(view).collect(),
            ..Setup::default()
        });
        let state =
            LeaderState { engine, findings: Vec::new(), limitations: Vec::new(), now: Timestamp(1_800_000_000_123) };
        let (server, leader) = (api_server(), Arc::new(Leader(Mutex::new(state))));
        let (leadership, receiver) = watch::channel(leader_in_term(1));
        let recorder = recorder(server.client(), "replica-1", receiver.clone());
        let writer = writer::start(server.client(), WriterOptions::new("fed"), leader.clone(), receiver, recorder);
        writer.stands_complete(&ALL);
        let host = Self { server, leader, writer, leadership };
        let domain = DomainFact { domain: "example.com".to_owned(), ..DomainFact::default() };
        host.observe(
            ObjectKey::host(ResourceKind::Domain, "fed", "galactic"),
            Some(Object::new(Resource::Domain(domain.into()))),
        );
        let ready = serde_json::from_value(json!({"status": "True"})).expect("a condition");
        let cluster =
            Object::new(Resource::Cluster(Box::new(ClusterFact { ready: Some(ready), ..ClusterFact::default() })));
        for name in ["c1", "c2"] {
            host.observe(ObjectKey::host(ResourceKind::Cluster, "fed", name), Some(cluster.clone()));
        }
        host.add_record("web");
        host
    }

    fn add_record(&self, name: &str) {
        self.server.put_at(&record_path(name), json!({"metadata": {"namespace": "shop"}}));
        let item = |ip: &str| vec![LoadBalancerItem { ip: Some(ip.into()), hostname: None }];
        let record =
            ServiceRecordFact { domain_ref: "galactic".into(), allow_without_endpoints: true, ..Default::default() };
        let placement = PlacementFact { clusters: Some(vec!["c1".into(), "c2".into()]), selector: None };
        let status = vec![("c1".into(), item("192.0.2.1")), ("c2".into(), item("192.0.2.2"))];
        for (kind, resource) in [
            (ResourceKind::ServicePlacement, Resource::Placement(placement)),
            (ResourceKind::ServiceStatus, Resource::ServiceStatus(status)),
            (ResourceKind::ServiceRecord, Resource::ServiceRecord(record.into())),
        ] {
            self.observe(ObjectKey::host(kind, "shop", name), Some(Object::new(resource)));
        }
    }

    fn state(&self) -> MutexGuard<'_, LeaderState> {
        self.leader.0.lock().expect("no panic")
    }

    /// Applies a change to the engine, and queues the affected objects in the writer.
    fn observe(&self, key: ObjectKey, object: Option<Object>) {
        let mut state = self.state();
        let now = Some(state.now);
        let update = state.engine.step(&[Observation { key, object: object.map(Arc::new) }], now);
        drop(state);
        self.writer.queue_records(update.records.iter().cloned(), Urgency::Answers);
        self.touch();
    }

    fn touch(&self) {
        self.writer.touch_traffic(self.leader.traffic_objects());
    }

    /// Reports the object at `path` with these contents, as the watch does.
    fn watch(&self, path: &str, key: ObjectKey, resource: Resource) {
        let metadata = &self.server.get(path).expect("an object")["metadata"];
        let (uid, object_generation) = (metadata["uid"].as_str().map(Arc::from), metadata["generation"].as_i64());
        self.observe(key, Some(Object { uid, object_generation, ..Object::new(resource) }));
    }

    fn create(&self, path: &str) {
        self.server.put_at(path, json!({}));
    }

    fn watch_policy(&self) {
        let targets = vec![RecordId::object(RecordKind::Service, NamespacedName::new("shop", "web"))];
        let policy = Resource::TrafficPolicy(Arc::new(Policy { targets, ..Policy::default() }));
        self.watch(POLICY, ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "web"), policy);
    }

    fn watch_verdicts(&self) {
        let report =
            self.state().engine.inspect().report_policy(&NamespacedName::new("shop", "web")).expect("a policy");
        self.watch(
            POLICY,
            ObjectKey::host(ResourceKind::PolicyStatus, "shop", "web"),
            Resource::PolicyStatus(report.status.into()),
        );
    }

    fn watch_drain(&self) {
        let drain = Resource::Drain(Arc::new(Drain::new("c1".into())), None);
        self.watch(DRAIN, ObjectKey::host(ResourceKind::Drain, "fed", "c1"), drain);
    }

    async fn watch_schedule(&self) -> DrainPhase {
        let stored = drain::get(&self.server.client(), "fed", "c1").await.expect("an answer").expect("a Drain");
        let (status, key) =
            (stored.status.expect("a schedule"), ObjectKey::host(ResourceKind::DrainStatus, "fed", "c1"));
        self.watch(DRAIN, key, Resource::DrainStatus(status.clone().into()));
        status.phase
    }

    fn refuse(&self, key: &ObjectKey, field: &str) {
        let finding = Finding { field: Some(field.to_owned()), ..Finding::new(FindingCode::WrongObject, "is invalid") };
        self.state().findings.push(Finding { subject: Some(key.clone().into()), ..finding });
        self.touch();
    }

    /// The status once nothing is written any more.
    async fn status(&self, path: &str) -> Value {
        sleep(QUIET).await;
        self.server.get(path).expect("an object")["status"].clone()
    }

    fn event_reasons(&self, kind: &str) -> Vec<Value> {
        let events = self.server.writes_to("/events").into_iter().filter(|seen| seen.body["regarding"]["kind"] == kind);
        events.map(|seen| seen.body["reason"].clone()).collect()
    }
}

fn condition<'a>(status: &'a Value, kind: &str) -> &'a Value {
    let conditions = status["conditions"].as_array().expect("conditions");
    conditions.iter().find(|one| one["type"] == kind).expect("a condition of this type")
}

fn forbidden(verb: &str, resource: &str) -> Fault {
    let message = format!("User \"x\" cannot {verb} resource \"{resource}\" in API group \"mcdns.io\"");
    Fault::Response(403, json!({"kind": "Status", "code": 403, "message": message}))
}

#[tokio::test(start_paused = true)]
async fn a_policy_status_is_written_once_and_keeps_its_transition_times() {
    let host = Host::new();
    host.create(POLICY);
    host.watch_policy();
    let status = host.status(POLICY).await;
    assert_eq!(status["records"][0]["activePools"], json!(["c1", "c2"]), "{status}");
    assert_eq!(
        (&status["observedGeneration"], &condition(&status, "Expressed")["status"]),
        (&json!(1), &json!("True"))
    );

    let requests = || host.server.log().iter().filter(|seen| seen.path.starts_with(POLICY)).count();
    let before = requests();
    host.watch_verdicts();
    assert_eq!((host.status(POLICY).await, requests()), (status, before), "its own write causes no request");
    host.leadership.send_replace(leader_in_term(2));
    sleep(QUIET).await;
    assert_eq!((requests(), host.server.writes_to(POLICY).len()), (before + 1, 1), "a new term only reads it");

    let old = "2020-01-01T00:00:00Z";
    host.server.edit(POLICY, |policy| {
        let conditions = policy["status"]["conditions"].as_array_mut().expect("conditions");
        for one in conditions {
            one["lastTransitionTime"] = json!(old);
        }
    });
    host.state().limitations = vec!["DNSEndpoints cannot express weights".to_owned()];
    host.touch();
    let status = host.status(POLICY).await;
    let expressed = condition(&status, "Expressed");
    assert_eq!((&expressed["status"], &expressed["reason"]), (&json!("False"), &json!("StaticFallback")));
    assert_ne!(expressed["lastTransitionTime"], old);
    assert_eq!(condition(&status, "Accepted")["lastTransitionTime"], old);
}

#[tokio::test(start_paused = true)]
async fn verdicts_and_drains_do_not_wait_for_records() {
    let host = Host::new();
    sleep(QUIET).await;
    (0..300).for_each(|number| host.add_record(&format!("other{number}")));
    host.create(POLICY);
    host.create(DRAIN);
    host.watch_policy();
    host.watch_drain();
    host.server.until("both are written", |server| server.writes_to("/apis/mcdns.io").len() == 2).await;
    assert!(host.server.writes_to("/servicednsrecords/other").len() < 30);
}

#[tokio::test(start_paused = true)]
async fn a_follower_writes_nothing_until_it_leads() {
    let host = Host::new();
    host.leadership.send_replace(Leadership::Follower { holder: None });
    host.create(POLICY);
    host.watch_policy();
    assert_eq!(host.status(POLICY).await, Value::Null);
    host.leadership.send_replace(leader_in_term(2));
    assert_eq!(condition(&host.status(POLICY).await, "Accepted")["status"], "True");
}

#[tokio::test(start_paused = true)]
async fn a_status_is_not_written_to_a_recreated_or_edited_object() {
    let host = Host::new();
    host.create(POLICY);
    host.watch_policy();
    host.server.delete_at(POLICY);
    host.create(POLICY);
    assert_eq!(host.status(POLICY).await, Value::Null);
    host.watch_policy();
    host.server.edit(POLICY, |policy| policy["spec"] = json!({"edited": true}));
    assert_eq!(host.status(POLICY).await, Value::Null);
    host.watch_policy();
    assert_eq!(host.status(POLICY).await["observedGeneration"], 2);
}

#[tokio::test(start_paused = true)]
async fn a_refused_spec_names_its_field_and_keeps_the_verdicts_of_the_last_valid_one() {
    let host = Host::new();
    host.create(POLICY);
    host.refuse(&ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "web"), "spec.weights");
    let status = host.status(POLICY).await;
    assert_eq!(condition(&status, "Accepted")["message"], "spec.weights: is invalid");
    assert_eq!(status["records"], Value::Null);

    host.watch_policy();
    host.server.edit(POLICY, |policy| policy["spec"] = json!({"edited": true}));
    let status = host.status(POLICY).await;
    let accepted = condition(&status, "Accepted");
    assert_eq!(accepted["status"], "False");
    assert_eq!(accepted["message"], "spec.weights: is invalid");
    assert_eq!((&status["observedGeneration"], &status["records"][0]["name"]), (&json!(1), &json!("web")));
}

#[tokio::test(start_paused = true)]
async fn ready_follows_every_generation_whether_it_is_refused_or_not() {
    let host = Host::new();
    let ready = async || {
        let status = host.status(POLICY).await;
        let ready = condition(&status, "Ready");
        json!([ready["status"], ready["reason"], ready["observedGeneration"], status["observedGeneration"]])
    };
    let edit = |ttl: u32| host.server.edit(POLICY, |policy| policy["spec"] = json!({"ttl": ttl}));
    let refuse = || host.refuse(&ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "web"), "spec.weights");
    let accept = || {
        host.state().findings.clear();
        host.watch_policy();
        host.watch_verdicts();
    };
    host.create(POLICY);
    refuse();
    assert_eq!(ready().await, json!(["False", "NotAccepted", 1, null]));
    edit(2);
    accept();
    assert_eq!(ready().await, json!(["True", "InForce", 2, 2]));
    edit(3);
    refuse();
    assert_eq!(ready().await, json!(["False", "NotAccepted", 3, 2]));

    // The same refusal again queues nothing.
    edit(4);
    assert_eq!(ready().await, json!(["False", "NotAccepted", 4, 2]));
    let writes = host.server.writes_to(POLICY).len();
    sleep(QUIET).await;
    assert_eq!(host.server.writes_to(POLICY).len(), writes);
    assert!(host.writer.report().borrow().waiting.iter().all(|(_, count)| *count == 0));

    edit(5);
    accept();
    assert_eq!(ready().await, json!(["True", "InForce", 5, 5]));
}

#[tokio::test(start_paused = true)]
async fn a_lagging_watch_never_restarts_a_drain() {
    let host = Host::new();
    host.create(DRAIN);
    host.watch_drain();
    let started = host.status(DRAIN).await;
    assert_eq!((&started["phase"], &started["startTime"]), (&json!("LoweringTTL"), &json!("2027-01-15T08:00:00.123Z")));

    host.state().now.0 += 200_000;
    host.touch();
    assert_eq!(host.status(DRAIN).await, started, "the engine has not seen the schedule");

    let mut phases = Vec::new();
    for _ in 0..12 {
        phases.push(host.watch_schedule().await);
        let status = host.status(DRAIN).await;
        assert_eq!(status["startTime"], started["startTime"]);
        assert_eq!(condition(&status, "Ready")["status"], "True");
        host.state().now.0 += 100_000;
    }
    phases.dedup();
    assert_eq!(phases, [DrainPhase::LoweringTtl, DrainPhase::Moving, DrainPhase::Waiting, DrainPhase::Drained]);
    assert_eq!(host.event_reasons("Drain"), ["LoweringTTL", "Moving", "Waiting", "Drained"]);
    assert_eq!(condition(&host.status(DRAIN).await, "Drained")["status"], "True");
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_knows_no_valid_spec_keeps_the_schedule() {
    let host = Host::new();
    host.create(DRAIN);
    host.watch_drain();
    let started = host.status(DRAIN).await;
    let key = ObjectKey::host(ResourceKind::Drain, "fed", "c1");
    host.observe(key.clone(), None);
    host.refuse(&key, "spec.over");
    let status = host.status(DRAIN).await;
    assert_eq!((&status["moveEndTime"], &status["phase"]), (&started["moveEndTime"], &started["phase"]));
    assert_eq!(condition(&status, "Drained")["reason"], "NotAccepted");
}

#[tokio::test(start_paused = true)]
async fn drains_from_the_admin_port_are_not_written() {
    let host = Host::new();
    host.create(DRAIN);
    host.state().engine.step(Input::Drain("c1".into(), Some(Drain::new("c1".into()))), None);
    host.touch();
    assert_eq!(host.status(DRAIN).await, Value::Null);
}

#[tokio::test(start_paused = true)]
async fn a_missing_permission_is_reported_and_stops_nothing_else() {
    let host = Host::new();
    host.server.fail("/trafficpolicies/", forbidden("get", "trafficpolicies/status"));
    host.server.fail_times("/drains/", Fault::Response(500, Value::Null), 4);
    host.create(POLICY);
    host.create(DRAIN);
    host.watch_policy();
    host.watch_drain();
    assert_eq!(host.status(DRAIN).await["phase"], "LoweringTTL");
    assert_eq!(host.status(&record_path("web")).await["domain"], "example.com");
    let problems = || host.writer.report().borrow().problems.clone();
    assert!(problems()["trafficpolicy_status"].contains("trafficpolicies/status"), "{:?}", problems());
    assert_eq!(host.event_reasons("Lease"), ["PermissionMissing"]);

    host.server.clear_faults();
    assert_eq!(condition(&host.status(POLICY).await, "Accepted")["status"], "True");
    assert!(problems().is_empty());
}

#[tokio::test(start_paused = true)]
async fn pools_come_and_go_with_the_policy_and_wait_for_their_crd() {
    let host = Host::new();
    let record = record_path("web");
    host.server.declare("pools", false);
    host.create(POLICY);
    host.watch_policy();
    let status = host.status(&record).await;
    assert_eq!((&status["pools"], &status["domain"]), (&Value::Null, &json!("example.com")));
    let writes = host.server.writes_to(&record).len();
    host.writer.queue_records([key("web")], Urgency::Answers);
    sleep(QUIET).await;
    assert_eq!(host.server.writes_to(&record).len(), writes);
    assert!(host.writer.report().borrow().problems.is_empty());

    host.server.declare("pools", true);
    let pool = |cluster, ip| json!({"cluster": cluster, "loadBalancer": {"ingress": [{"ip": ip}]}});
    assert_eq!(host.status(&record).await["pools"], json!([pool("c1", "192.0.2.1"), pool("c2", "192.0.2.2")]));
    host.observe(ObjectKey::host(ResourceKind::TrafficPolicy, "shop", "web"), None);
    assert_eq!(host.status(&record).await["pools"], Value::Null);
}

#[tokio::test]
async fn drains_are_created_changed_listed_and_deleted() {
    let server = api_server();
    let client = server.client();
    let first = Drain { to: Some("c2".into()), ..Drain::new("c1".into()) };
    assert_eq!(drain::apply(&client, "fed", "c1", &first).await.expect("created").spec, Ok(first));
    server.edit(DRAIN, |drain| drain["status"] = json!({"percent": 30}));
    server.fail_times(DRAIN, Fault::Response(409, Value::Null), 2);
    let second = Drain { over: Duration::from_secs(90), ..Drain::new("c1".into()) };
    drain::apply(&client, "fed", "c1", &second).await.expect("changed");
    let stored = server.get(DRAIN).expect("a Drain");
    assert_eq!((&stored["spec"]["to"], &stored["status"]["percent"]), (&Value::Null, &json!(30)));
    let listed = drain::list(&client, "fed").await.expect("a list");
    assert_eq!(listed.into_iter().map(|one| (one.name, one.spec)).collect::<Vec<_>>(), [("c1".to_owned(), Ok(second))]);
    assert!(drain::delete(&client, "fed", "c1").await.expect("deleted"));
    assert!(!drain::delete(&client, "fed", "c1").await.expect("already gone"));
    assert_eq!(drain::get(&client, "fed", "c1").await.expect("an answer"), None);
}

#[tokio::test]
async fn a_missing_crd_or_permission_is_not_a_missing_drain() {
    let server = api_server();
    server.fail_times("/drains", Fault::Response(404, json!({"kind": "Status", "details": {}})), 1);
    let error = drain::delete(&server.client(), "fed", "c1").await.expect_err("no CRD");
    assert!(error.is_not_installed() && error.helps()[0].ends_with("--filename deploy/crds`"), "{error}");
    server.fail_times("/drains", forbidden("list", "drains"), 1);
    let error = drain::list(&server.client(), "fed").await.expect_err("no permission");
    assert!(!error.is_transient() && error.to_string().contains("verbs: [\"list\"]"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn statuses_have_all_views_and_dnsendpoints_only_the_last() {
    let host = Host::with_views(&["192.0.2.1", "192.0.2.2"]);
    host.create(POLICY);
    host.watch_policy();
    let status = host.status(POLICY).await;
    assert_eq!(
        [0, 1].map(|view| &status["views"][view]["records"][0]["activePools"]),
        [&json!(["c1"]), &json!(["c2"])]
    );

    let addresses = |text: Value| ["192.0.2.1", "192.0.2.2"].map(|one| text.to_string().contains(one));
    let written = || {
        let groups = ["externaldns.k8s.io".to_owned()];
        let objects = objects_of(&host.state().engine, None, &key("web"), &groups, Vec::new()).expect("a record");
        [objects.record["status"]["dns"].clone(), json!(objects.endpoints[0])].map(addresses)
    };
    assert_eq!(written(), [[true, true], [false, true]]);
    let id = key("web");
    let mut record = host.state().engine.facts().record_object(&id).expect("a record").clone();
    Arc::make_mut(&mut record).views = Some(mcdns_model::view::parse_annotation("192.0.2.1"));
    let annotated = Observation { key: id.object_key().expect("a key"), object: Some(record) };
    host.state().engine.step(&[annotated], None);
    assert_eq!(written(), [[true, true], [false, false]]);
}
