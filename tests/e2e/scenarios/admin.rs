//! The admin API with Kubernetes tokens, and the commands that reach it through the API server.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpStream,
    path::Path,
    process::{Command, Stdio},
};

use e2e::{
    Mcdns, PATIENCE, World,
    api::kinds,
    kubelet::Kubelet,
    manifests::Manifests,
    mcdns::{Wanted, command_with_code, request},
    objects::SYSTEM,
    programs,
    server::ADMINISTRATOR,
    until_equal, wait_for,
};
use http::Method;
use serde_json::{Value, json};
use support::{free_address, process::Process};

use crate::{
    common::{ENDPOINTS, GLOBAL, ONE, TWO, galactic},
    holds::{HELD, thirteen_records, until_shared},
    install::kubectl,
    publishing::publishing,
};

const CORDON: &str = "/api/v1/clusters/c2/cordon";
const DRAIN: &str = "/api/v1/clusters/c2/drain";
const RELEASE: &str = "/api/v1/holds/0123456789abcdef/release";
/// A reason that the host's objects do not contain.
const REPLICA_REASON: &str = "no endpoint is ready (0 of 1)";

#[test]
fn an_action_needs_a_valid_token_with_the_matching_right() {
    let mut world = galactic();
    let mcdns = guarded(&world, "actions");
    let nobody = account(&world, "nobody", "role", "get", "configmaps");
    for (method, path, right) in [
        ("POST", CORDON, ["patch", "kubefedclusters"]),
        ("DELETE", CORDON, ["patch", "kubefedclusters"]),
        ("POST", DRAIN, ["create", "drains"]),
        ("DELETE", DRAIN, ["delete", "drains"]),
        ("POST", RELEASE, ["patch", "domains"]),
    ] {
        expect(401, &mcdns, method, path, None);
        expect(401, &mcdns, method, path, Some("invalid"));
        assert_contains(&expect(403, &mcdns, method, path, Some(&nobody)), &[&user("nobody"), right[0], right[1]]);
    }
    expect(403, &mcdns, "POST", &format!("{CORDON}?scope=replica"), Some(&nobody));
    let creator = account(&world, "creator", "role", "create", "drains.mcdns.io");
    assert_contains(&expect(403, &mcdns, "POST", DRAIN, Some(&creator)), &["update"]);
    let only_c1 = account(&world, "only-c1", "role", "patch", "kubefedclusters.core.kubefed.io/c1");
    expect(403, &mcdns, "POST", CORDON, Some(&only_c1));
    expect(200, &mcdns, "DELETE", "/api/v1/clusters/c1/cordon", Some(&only_c1));
    // This caller is authorized, but the hold does not exist.
    let releaser = account(&world, "releaser", "role", "patch", "domains.multiclusterdns.kubefed.io");
    expect(404, &mcdns, "POST", RELEASE, Some(&releaser));

    assert_eq!((annotation(&world), drains(&world)), (Value::Null, Vec::new()));
    assert_eq!(mcdns.ask(GLOBAL).expect("an answer").data, [ONE, TWO]);

    // An earlier decision does not authorize another action.
    world.host_server().kill();
    expect(503, &mcdns, "POST", "/api/v1/clusters/c1/cordon?scope=replica", Some(&only_c1));
    expect(200, &mcdns, "GET", "/api/v1/overview", None);
}

#[test]
fn all_replicas_follow_a_cordon_and_a_drain_and_the_caller_is_logged() {
    let world = galactic();
    world.host().patch(kinds::SERVICE_RECORD, "test/nginx", "", &json!({"spec": {"recordTTL": 1}}));
    let leader = Mcdns::start(&world);
    world.until_condition(kinds::SERVICE_RECORD, "test/nginx", "Ready", "True", "Published");
    let follower = guarded(&world, "actions");
    let act = |method, path: &str, name, verbs, resource, answer: &[&str]| {
        expect(200, &follower, method, path, Some(&account(&world, name, "role", verbs, resource)));
        for mcdns in [&leader, &follower] {
            mcdns.until_data(GLOBAL, answer);
        }
        wait_for("the caller is logged", || {
            let log = fs::read_to_string(follower.folder().join("log")).expect("a log");
            let is_action = |line: &str| line.contains("admin action") && line.contains(&user(name));
            if log.lines().any(is_action) { Ok(()) } else { Err(log) }
        });
    };
    let clusters = "kubefedclusters.core.kubefed.io";
    act("POST", &format!("{CORDON}?reason=upgrade"), "cordoner", "patch", clusters, &[ONE]);
    assert_contains(&annotation(&world).to_string(), &["upgrade"]);
    act("DELETE", CORDON, "uncordoner", "patch", clusters, &[ONE, TWO]);
    assert_eq!(annotation(&world), Value::Null);

    act("POST", &format!("{DRAIN}?over=1s&to=c1&ttl=1"), "drainer", "create,update", "drains.mcdns.io", &[ONE]);
    let [spec] = &drains(&world)[..] else { panic!("not one Drain: {:?}", drains(&world)) };
    assert_eq!(json!([spec["cluster"], spec["to"], spec["over"], spec["ttl"]]), json!(["c2", "c1", "1s", 1]));
    act("DELETE", DRAIN, "undrainer", "delete", "drains.mcdns.io", &[ONE, TWO]);
    assert_eq!(drains(&world).len(), 0);
}

#[test]
fn the_replica_scope_leaves_the_host_unchanged_and_is_the_default_of_a_host_only_replica() {
    let world = galactic();
    let leader = Wanted::new(&world).start();
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    Manifests::of_chart_with(&["hostReader.create=true"]).install(world.host());
    let reader = world.kubeconfig("host", &world.host().token(&format!("{SYSTEM}/mcdns-reader"), 3600));
    let follower = Wanted::new(&world).start();
    let edge = Wanted::new(&world).kubeconfig(&reader).argument("--host-only").start();
    for (mcdns, query) in [(&follower, "?scope=replica"), (&edge, "")] {
        mcdns.until_data(GLOBAL, &[ONE, TWO]);
        until_equal("the local cordon applies", &Ok(vec![ONE.to_owned()]), || {
            expect(200, mcdns, "POST", &format!("{CORDON}{query}"), None);
            mcdns.ask(GLOBAL).map(|answer| answer.data)
        });
        expect(200, mcdns, "POST", &format!("{DRAIN}{query}"), None);
        assert_contains(&expect(200, mcdns, "GET", "/api/v1/drains", None), &["c2"]);
    }
    assert_eq!((annotation(&world), drains(&world)), (Value::Null, Vec::new()));
    assert_eq!(leader.ask(GLOBAL).expect("an answer").data, [ONE, TWO]);
}

#[test]
fn protected_reads_need_the_right_to_list_records_in_all_namespaces() {
    let world = galactic();
    let mcdns = guarded(&world, "all");
    let records = "servicednsrecords.multiclusterdns.kubefed.io";
    let viewer = account(&world, "viewer", "clusterrole", "list", records);
    let tenant = account(&world, "tenant", "role", "list", records);
    let (name, explain) = (format!("/api/v1/names/{GLOBAL}"), format!("/api/v1/explain?name={GLOBAL}"));
    for path in ["/", "/api/v1/holds", "/api/v1/overview", "/api/v1/names?q=nginx", &name, &explain] {
        expect(401, &mcdns, "GET", path, None);
        expect(200, &mcdns, "GET", path, Some(&viewer));
        assert_contains(&expect(403, &mcdns, "GET", path, Some(&tenant)), &[&user("tenant"), "servicednsrecords"]);
    }
    expect(401, &mcdns, "GET", "/api/v1/events", None);
    expect(403, &mcdns, "POST", CORDON, Some(&viewer));
    for path in ["/healthz", "/readyz", "/metrics"] {
        expect(200, &mcdns, "GET", path, None);
    }
    kubectl(&world, "delete clusterrolebinding viewer");
    until_equal("the cached decision expires", &Ok(403), || {
        request(mcdns.admin, "GET", "/api/v1/overview", Some(&viewer)).map(|(code, _)| code)
    });
}

#[test]
fn commands_reach_a_replica_through_the_api_server() {
    let world = galactic();
    let (mcdns, kubelet) = with_unready_endpoint(&world);
    let kubeconfig = world.kubeconfig("host", ADMINISTRATOR);
    world.until_condition(kinds::DOMAIN, &format!("{SYSTEM}/galactic"), "Published.tries", "True", "Published");
    for (arguments, code, expected) in [
        ("status", 0, &["c1", "c2"][..]),
        (&format!("explain {GLOBAL}"), 0, &[ONE, REPLICA_REASON]),
        (&format!("explain {GLOBAL} --history"), 0, &[TWO]),
        ("simulate --fail-cluster c1", 1, &[GLOBAL, "no healthy target"]),
        ("drain c1 --dry-run", 0, &[GLOBAL, "keeps c1"]),
        ("plan", 0, &["tries"]),
    ] {
        assert_contains(&run(code, &kubeconfig, arguments).0, expected);
        assert_eq!(kubelet.take_requested(), [pod("mcdns-0")], "{arguments}");
    }
    assert_eq!(drains(&world).len(), 0);

    let address = free_address();
    let mut command = Command::new(programs::mcdns());
    command.env_clear().args(["dashboard", "--no-browser", "--listen", &address.to_string(), "--context", "host"]);
    let mut dashboard = Process::spawn_group(command.arg("--kubeconfig").arg(&kubeconfig).stdout(Stdio::piped()));
    let url = BufReader::new(dashboard.child().stdout.as_mut().expect("a pipe")).lines().next();
    assert_eq!(url.expect("a line").expect("text"), format!("http://{address}/"));
    // An open event stream does not block other connections.
    let mut events = TcpStream::connect(address).expect("a connection");
    events.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    write!(events, "GET /api/v1/events HTTP/1.1\r\nHost: {address}\r\n\r\n").expect("a request");
    let mut lines = BufReader::new(events).lines().map(|line| line.expect("an open stream"));
    assert!(lines.by_ref().take(100).any(|line| line == "event: ready"));
    for (method, path, expected) in [("GET", "/", "<html"), ("GET", "/api/v1/names", GLOBAL), ("POST", CORDON, "c2")] {
        let (code, body) = request(address, method, path, None).expect("a response");
        assert!(code == 200 && body.contains(expected), "{path}: {code} {body}");
    }
    // Heartbeats keep the stream from timing out, so the number of lines is limited.
    assert!(lines.take(100).any(|line| line == "event: change"));
    assert_ne!(annotation(&world), Value::Null);
    assert_eq!(dashboard.ended(), None, "{}", mcdns.log());
}

#[test]
fn status_shows_the_local_requests_of_any_replica_and_the_opposite_command_ends_them() {
    let world = galactic();
    let replicas = [Mcdns::start(&world), Mcdns::start(&world)];
    let kubelet = Kubelet::start(&world);
    let kubeconfig = world.kubeconfig("host", ADMINISTRATOR);
    for (name, replica) in ["mcdns-0", "mcdns-1"].into_iter().zip(&replicas) {
        kubelet.run(&pod(name), replica.admin, &json!({}));
        replica.until_data(GLOBAL, &[ONE, TWO]);
    }
    let second = &replicas[1];
    let at_replica = format!("{CORDON}?scope=replica");
    expect(200, second, "POST", &at_replica, None);
    assert_contains(&run(0, &kubeconfig, "status").0, &["Pod mcdns-1 has a local cordon of c2"]);
    assert_contains(&run(0, &kubeconfig, "uncordon c2").1, &["the local cordon at Pod mcdns-1 has ended"]);
    second.until_data(GLOBAL, &[ONE, TWO]);

    run(0, &kubeconfig, "cordon c2");
    second.until_data(GLOBAL, &[ONE]);
    expect(200, second, "DELETE", &at_replica, None);
    second.until_data(GLOBAL, &[ONE, TWO]);
    assert_contains(&run(0, &kubeconfig, "status").0, &["Pod mcdns-1 has a local uncordon of c2"]);
    run(0, &kubeconfig, "cordon c2");
    second.until_data(GLOBAL, &[ONE]);
    assert!(!run(0, &kubeconfig, "status").0.contains("local cordons"));
}

#[test]
fn a_hold_is_listed_and_released_through_the_api_server() {
    let (world, mut mcdns) = thirteen_records();
    let (kubelet, kubeconfig) = (Kubelet::start(&world), world.kubeconfig("host", ADMINISTRATOR));
    kubelet.run(&pod("mcdns-0"), mcdns.admin, &json!({}));
    for number in 0..12 {
        world.host().delete(kinds::SERVICE_RECORD, &format!("test/many-{number}"));
    }
    let checksum = until_shared(&world, "12 ServiceDNSRecord");
    assert_contains(&run(0, &kubeconfig, "release").0, &[&checksum, "test/many-0"]);
    run(0, &kubeconfig, &format!("release {checksum}"));
    mcdns.until_code(HELD, "NXDOMAIN");
    mcdns
        .until_page("/api/v1/timeline", |_, body| body.contains("was released") && body.contains("(as stated through"));
}

#[test]
fn the_leader_is_tried_first_then_ready_pods_then_other_running_pods() {
    let world = galactic();
    let lease = json!({"sources": {"kubernetes": {"lease": {"identity": "leader"}}}});
    let mut mcdns = Wanted::new(&world).settings(&lease).start();
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    mcdns.until_ready();
    let (kubelet, kubeconfig) = (Kubelet::start(&world), world.kubeconfig("host", ADMINISTRATOR));
    let requested = |code| {
        run(code, &kubeconfig, "release");
        kubelet.take_requested()
    };
    kubelet.run("test/elsewhere", mcdns.admin, &json!({}));
    assert_eq!(requested(0), ["test/elsewhere"], "the system namespace has no Pod yet");

    for (name, changes) in [
        ("a-pending", json!({"status": {"phase": "Pending"}})),
        ("b-foreign", json!({"metadata": {"labels": {"app.kubernetes.io/part-of": "other"}}})),
        ("c-portless", json!({"spec": {"containers": [{"name": "job", "image": "mcdns"}]}})),
        ("d-unready", json!({"status": {"conditions": [{"type": "Ready", "status": "False"}]}})),
        ("e-ready", json!({})),
        ("leader", json!({})),
    ] {
        kubelet.run(&pod(name), mcdns.admin, &changes);
    }
    let order = ["leader", "e-ready", "d-unready"].map(pod);
    for (index, pod) in order.iter().enumerate() {
        assert_eq!(requested(0), order[..=index]);
        kubelet.refuse(pod);
    }
    assert_eq!(requested(2), order);
}

#[test]
fn a_pod_that_is_being_deleted_is_tried_last_even_if_it_leads() {
    let world = galactic();
    let lease = json!({"sources": {"kubernetes": {"lease": {"identity": "leader"}}}});
    let mut mcdns = Wanted::new(&world).settings(&lease).start();
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    mcdns.until_ready();
    let kubelet = Kubelet::start(&world);
    let kubeconfig = world.kubeconfig("host", ADMINISTRATOR);
    for name in ["leader", "new"] {
        kubelet.run(&pod(name), mcdns.admin, &json!({}));
    }
    // No kubelet confirms the deletion, so the Pod stays Running and Ready.
    world.host().delete(e2e::controllers::POD, &pod("leader"));
    for command in ["names", "release"] {
        run(0, &kubeconfig, command);
        assert_eq!(kubelet.take_requested(), [pod("new")], "{command}");
    }
    // `status` then asks the other replicas for their local requests.
    run(0, &kubeconfig, "status -n blog");
    assert_eq!(kubelet.take_requested(), ["new", "leader"].map(pod));
    kubelet.refuse(&pod("new"));
    run(0, &kubeconfig, "release");
    assert_eq!(kubelet.take_requested(), ["new", "leader"].map(pod));
}

#[test]
fn status_asks_an_unready_pod_for_its_reason() {
    let world = galactic();
    let mut mcdns = Wanted::new(&world).settings(&json!({"site": {"name": "ohio", "join": true}})).start();
    mcdns.until_page("/readyz", |code, body| code == 503 && body.contains("site.join"));
    let kubelet = Kubelet::start(&world);
    kubelet.run(&pod("new"), mcdns.admin, &json!({"status": {"conditions": [{"type": "Ready", "status": "False"}]}}));
    let (status, _) = run(1, &world.kubeconfig("host", ADMINISTRATOR), "status");
    assert!(
        status.lines().any(|line| line.contains("Pod new is not ready: ") && line.contains("site.join")),
        "{status}"
    );
}

#[test]
fn without_a_reachable_replica_commands_compute_from_the_host_or_fail_with_help() {
    let world = galactic();
    let (_mcdns, kubelet) = with_unready_endpoint(&world);
    let check = |token: &str, cause: &str| {
        let kubeconfig = world.kubeconfig("host", token);
        for (arguments, code) in
            [(&*format!("explain {GLOBAL}"), 0), ("simulate --fail-cluster c1", 1), ("drain c1 --dry-run", 0)]
        {
            let (stdout, stderr) = run(code, &kubeconfig, arguments);
            assert!(stdout.contains(GLOBAL) && !stdout.contains(REPLICA_REASON), "{arguments}: {stdout}");
            assert_contains(&stderr, &["replica", cause]);
        }
        if cause == "Pod" {
            assert_contains(&run(1, &kubeconfig, "status").0, &["ok      CRDs", "has no Pod"]);
        } else {
            assert_contains(&run(2, &kubeconfig, "status").1, &["help:", cause]);
        }
        for arguments in ["release", "plan", &format!("explain {GLOBAL} --history")] {
            assert_contains(&run(2, &kubeconfig, arguments).1, &["help:", cause]);
        }
    };
    let resources = "pods,leases.coordination.k8s.io,configmaps,kubefedclusters.core.kubefed.io,drains.mcdns.io,\
        trafficpolicies.mcdns.io,domains,servicednsrecords,ingressdnsrecords,dnsendpoints.multiclusterdns.kubefed.io,\
        federatedservices,federatedingresses";
    check(&account(&world, "auditor", "clusterrole", "get,list,watch", resources), "pods/portforward");
    assert_eq!(kubelet.take_requested().len(), 0);
    kubelet.refuse(&pod("mcdns-0"));
    check(ADMINISTRATOR, "connection refused");
    world.host().clear(e2e::controllers::POD).expect("the Pods are deleted");
    check(ADMINISTRATOR, "Pod");
}

/// Starts a replica that does not trust loopback, with this value of `admin.authenticate`.
fn guarded(world: &World, authenticate: &str) -> Mcdns {
    let settings = json!({"admin": {"trustLoopback": false, "authenticate": authenticate}});
    let mut mcdns = Wanted::new(world).settings(&settings).start();
    mcdns.until_ready();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    mcdns
}

/// Starts a replica in the Pod `mcdns-0`, and then makes the endpoint in `c2` unready.
fn with_unready_endpoint(world: &World) -> (Mcdns, Kubelet) {
    let (mut mcdns, kubelet) = (Wanted::new(world).settings(&publishing()).start(), Kubelet::start(world));
    kubelet.run(&pod("mcdns-0"), mcdns.admin, &json!({}));
    mcdns.until_ready();
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    world.api(2).slice("test/nginx", &["192.0.2.80"], false);
    mcdns.until_data(GLOBAL, &[ONE]);
    until_equal("the status omits c2", &false, || {
        world.status(kinds::SERVICE_RECORD, "test/nginx").to_string().contains(TWO)
    });
    (mcdns, kubelet)
}

/// Creates a `ServiceAccount` with a `role` in the system namespace or a `clusterrole`, and returns its token once the
/// rights are in effect. `resources` is `RESOURCE.GROUP,...` or `RESOURCE.GROUP/NAME`.
pub(crate) fn account(world: &World, name: &str, kind: &str, verbs: &str, resources: &str) -> String {
    let (resources, object) = resources.split_once('/').unwrap_or((resources, ""));
    let only = if object.is_empty() { String::new() } else { format!(" --resource-name={object}") };
    let objects = [
        format!("serviceaccount {name}"),
        format!("{kind} {name} --verb={verbs} --resource={resources}{only}"),
        format!("{kind}binding {name} --{kind}={name} --serviceaccount={SYSTEM}:{name}"),
    ];
    let render = |object: String| kubectl(world, &format!("create -n {SYSTEM} {object} --dry-run=client -o yaml"));
    let file = world.folder("account").join("account.yaml");
    fs::write(&file, objects.map(render).join("\n---\n")).expect("a file");
    // A reused world still has the roles of earlier scenarios, perhaps with this name.
    kubectl(world, &format!("apply -f {}", file.display()));
    let first = resources.split(',').next().expect("a resource");
    let (resource, group) = first.split_once('.').unwrap_or((first, ""));
    let review = json!({"spec": {"user": user(name), "resourceAttributes": {"namespace": SYSTEM, "name": object,
        "verb": verbs.split(',').next(), "group": group, "resource": resource}}});
    until_equal("the rights are in effect", &json!(true), || {
        let path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        world.host().request(&Method::POST, path, Some(&review))["status"]["allowed"].clone()
    });
    world.host().token(&format!("{SYSTEM}/{name}"), 3600)
}

fn user(account: &str) -> String {
    format!("system:serviceaccount:{SYSTEM}:{account}")
}

fn pod(name: &str) -> String {
    format!("{SYSTEM}/{name}")
}

/// The cordon annotation of `c2`.
fn annotation(world: &World) -> Value {
    let cluster = world.host().read(kinds::CLUSTER, &format!("{SYSTEM}/c2")).expect("a cluster");
    cluster["metadata"]["annotations"]["mcdns.io/cordon"].clone()
}

/// The specs of all Drains.
fn drains(world: &World) -> Vec<Value> {
    world.host().list(kinds::DRAIN).expect("Drains").iter().map(|drain| drain["spec"].clone()).collect()
}

/// Checks the status of a request, and that an error of the API is JSON. Returns the body.
#[track_caller]
pub(crate) fn expect(status: u16, mcdns: &Mcdns, method: &str, path: &str, token: Option<&str>) -> String {
    let (code, body) = request(mcdns.admin, method, path, token).expect("a response");
    assert_eq!(code, status, "{method} {path}: {body}");
    if code >= 400 && path.starts_with("/api/") {
        assert!(serde_json::from_str::<Value>(&body).is_ok_and(|body| body["error"].is_string()), "{path}: {body}");
    }
    body
}

/// Runs a command against the host and checks its exit code. Returns standard output and standard error.
#[track_caller]
pub(crate) fn run(code: i32, kubeconfig: &Path, arguments: &str) -> (String, String) {
    let kubeconfig = kubeconfig.to_string_lossy();
    let words: Vec<&str> = arguments.split(' ').chain(["--kubeconfig", &kubeconfig]).collect();
    let (actual, stdout, stderr) = command_with_code(&words);
    assert_eq!(actual, Some(code), "{arguments}\n{stdout}{stderr}");
    (stdout, stderr)
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "expected {parts:?} in:\n{text}");
}
