//! Tests the discovery source `karmada`, which reads Karmada's Clusters, ResourceBindings and resource templates.

use builders::files::{Files, slice};
use mcdns_model::{
    ObjectKey, ResourceKind,
    discovery::{KarmadaMembers, SourceKind},
    member::Health,
};
use serde_json::{Value, json};
use support::api_server::{ApiServer, Fault, Resource};

use crate::harness::{Federation, Observer, SYSTEM};

const GLOBAL: &str = "web.shop.galactic.svc.example.com";
const BOTH: [&str; 2] = ["192.0.2.1", "192.0.2.2"];

fn cluster(name: &str, is_ready: bool, actions: &[&str]) -> Value {
    json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster", "metadata": {"name": name},
        "spec": {"syncMode": "Push", "region": format!("r-{name}"), "zone": "a", "apiEndpoint": format!("https://{name}"),
            "secretRef": {"namespace": "karmada-cluster", "name": name}},
        "status": {"conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" }}],
            "remedyActions": actions}})
}

/// A ResourceBinding with a status for each cluster in `statuses`. It is scheduled to all of them except those in
/// `evicted`.
fn binding(kind: &str, name: &str, statuses: &[(&str, Value)], evicted: &[&str]) -> Value {
    let api_version = match kind {
        "Service" => "v1",
        "Ingress" => "networking.k8s.io/v1",
        _ => "apps/v1",
    };
    let placed = statuses.iter().filter(|(cluster, _)| !evicted.contains(cluster));
    let placed: Vec<Value> = placed.map(|(cluster, _)| json!({"name": cluster})).collect();
    let task = |cluster| json!({"fromCluster": cluster, "producer": "TaintManager", "reason": "TaintUntolerated"});
    let entry = |(cluster, status): &(&str, Value)| match status {
        Value::Null => json!({"clusterName": cluster, "applied": false}),
        status => json!({"clusterName": cluster, "applied": true, "health": "Healthy", "status": status}),
    };
    json!({"apiVersion": "work.karmada.io/v1alpha2", "kind": "ResourceBinding",
        "metadata": {"name": format!("{name}-{}", kind.to_lowercase()), "namespace": "shop"},
        "spec": {"resource": {"apiVersion": api_version, "kind": kind, "namespace": "shop", "name": name},
            "clusters": placed, "gracefulEvictionTasks": evicted.iter().map(task).collect::<Vec<_>>()},
        "status": {"aggregatedStatus": statuses.iter().map(entry).collect::<Vec<_>>()}})
}

fn balanced(address: &str) -> Value {
    json!({"loadBalancer": {"ingress": [{"ip": address}]}})
}

fn web(evicted: &[&str]) -> Value {
    binding("Service", "web", &[("k1", balanced(BOTH[0])), ("k2", balanced(BOTH[1]))], evicted)
}

fn replicas(name: &str, ready: [u32; 2], evicted: &[&str]) -> Value {
    let [first, second] = ready.map(|ready| json!({"replicas": 2, "readyReplicas": ready}));
    binding("Deployment", name, &[("k1", first), ("k2", second)], evicted)
}

/// Writes an object of Karmada into a file of its own.
fn put(files: &mut Files, object: &Value) {
    let [kind, name] = [&object["kind"], &object["metadata"]["name"]].map(|text| text.as_str().expect("text"));
    files.put(&format!("host/{kind}-{name}.json"), &object.to_string());
}

/// The clusters `k1` and `k2`, and the Service `shop/web` in both.
fn karmada(others: &[SourceKind]) -> Files {
    let mut files = Files::new(&[&[SourceKind::Karmada], others].concat());
    for object in [cluster("k1", true, &[]), cluster("k2", true, &[]), web(&[])] {
        put(&mut files, &object);
    }
    files
}

fn service(labels: &Value, address: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop", "labels": labels},
        "spec": {"type": "LoadBalancer", "selector": {"app": "shop"}}, "status": balanced(address)})
}

#[test]
fn clusters_and_bindings_give_placement_and_addresses() {
    let mut files = karmada(&[]);
    put(&mut files, &service(&json!({}), "203.0.113.9"));
    assert_eq!(files.addresses(GLOBAL), BOTH, "the status of the template is not read");
    assert_eq!(files.addresses("web.shop.galactic.svc.a.r-k2.example.com"), [BOTH[1]]);
    assert!(files.findings().contains("cannot fail over from k1, k2"), "{}", files.findings());
    put(&mut files, &replicas("web", [1, 1], &[]));
    assert_eq!(files.findings(), "");

    let mut moved = web(&[]);
    moved["spec"]["clusters"] = json!([{"name": "k1"}]);
    put(&mut files, &moved);
    assert_eq!(files.addresses(GLOBAL), [BOTH[0]]);
    moved["spec"]["requiredBy"] = json!([{"name": "web-ingress", "clusters": [{"name": "k2"}]}]);
    put(&mut files, &moved);
    assert_eq!(files.addresses(GLOBAL), BOTH);

    put(&mut files, &binding("Service", "web", &[("k1", Value::Null), ("k2", json!({"loadBalancer": {}}))], &[]));
    assert_eq!(files.addresses(GLOBAL), BOTH);
    files.wait(files.engine.facts().options().health.grace_seconds);
    assert_eq!(files.addresses(GLOBAL), [BOTH[0]], "a failed apply keeps the address, and an empty status does not");
    put(&mut files, &service(&json!({"mcdns.io/publish": "false"}), "203.0.113.9"));
    assert_eq!(files.engine.inspect().record_ids().count(), 0);
}

#[test]
fn an_annotated_template_needs_no_ready_replica() {
    let (mut files, mut template) = (karmada(&[]), service(&json!({}), BOTH[0]));
    put(&mut files, &replicas("web", [0, 1], &[]));
    for (value, expected) in [("true", &BOTH[..]), ("false", &BOTH[1..])] {
        template["metadata"]["annotations"] = json!({"mcdns.io/allow-without-endpoints": value});
        put(&mut files, &template);
        assert_eq!(files.addresses(GLOBAL), expected);
    }
}

#[test]
fn an_ingress_has_the_hosts_of_its_template() {
    let mut files = karmada(&[]);
    let ingress = json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": {"name": "web", "namespace": "shop"}, "spec": {"rules": [{"host": "www.example.com"}]}});
    put(&mut files, &ingress);
    put(&mut files, &binding("Ingress", "web", &[("k2", balanced("192.0.2.7"))], &[]));
    assert_eq!(files.addresses("www.example.com"), ["192.0.2.7"]);
}

#[test]
fn an_ingress_host_follows_the_workloads_behind_it() {
    let mut files = karmada(&[]);
    let ingress = |services: &[&str]| {
        let paths: Vec<Value> = services.iter().map(|name| json!({"backend": {"service": {"name": name}}})).collect();
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "front", "namespace": "shop"},
            "spec": {"defaultBackend": {"service": {"name": "api"}},
                "rules": [{"host": "www.example.com", "http": {"paths": paths}}, {"host": "api.example.com"}]}})
    };
    put(&mut files, &binding("Ingress", "front", &[("k1", balanced(BOTH[0])), ("k2", balanced(BOTH[1]))], &[]));
    put(&mut files, &replicas("web", [0, 1], &[]));
    put(&mut files, &replicas("api", [1, 0], &[]));
    for (services, expected) in [(&["web", "api"][..], &BOTH[..]), (&["web", "unknown"], &BOTH), (&["web"], &BOTH[1..])]
    {
        put(&mut files, &ingress(services));
        assert_eq!(files.addresses("www.example.com"), expected, "{services:?}");
        assert_eq!(files.addresses("api.example.com"), [BOTH[0]]);
    }
    put(&mut files, &replicas("web", [0, 1], &["k2"]));
    assert_eq!(files.addresses("www.example.com"), [BOTH[1]]);
    files.put("members/k1/web.json", &service(&json!({}), BOTH[0]).to_string());
    files.put("members/k1/slice.yaml", &slice("web", true));
    assert_eq!(files.addresses("www.example.com"), [BOTH[0]]);

    let mut second = ingress(&["cart"]);
    second["metadata"]["name"] = json!("second");
    put(&mut files, &second);
    put(&mut files, &replicas("cart", [0, 1], &[]));
    put(&mut files, &binding("Ingress", "second", &[("k1", balanced(BOTH[0])), ("k2", balanced(BOTH[1]))], &[]));
    assert_eq!(files.addresses("www.example.com"), BOTH, "Ingresses that share a host pool their backends");
    put(&mut files, &replicas("cart", [0, 0], &[]));
    for (key, expected) in
        [("nginx.ingress.kubernetes.io/permanent-redirect", &BOTH[..1]), ("mcdns.io/allow-without-endpoints", &BOTH)]
    {
        second["metadata"]["annotations"] = json!({key: "true"});
        put(&mut files, &second);
        assert_eq!(files.addresses("www.example.com"), expected, "{key}");
    }
}

#[test]
fn a_service_that_stops_being_a_load_balancer_loses_its_addresses() {
    let mut files = karmada(&[]);
    let mut changed = web(&[]);
    changed["status"]["aggregatedStatus"] = json!([{"clusterName": "k1", "applied": true, "health": "Healthy"}, {"clusterName": "k2", "health": "Unknown"}]);
    put(&mut files, &changed);
    assert_eq!(files.addresses(GLOBAL), [BOTH[1]], "only a failed apply keeps the last status");

    let mut internal = service(&json!({}), BOTH[1]);
    (internal["spec"]["type"], internal["status"]) = (json!("ClusterIP"), json!({}));
    files.put("members/k2/web.json", &internal.to_string());
    assert!(files.addresses(GLOBAL).is_empty(), "the member's Service overrides that status");
}

#[test]
fn pods_that_outlive_an_eviction_do_not_bring_their_cluster_back() {
    for others in [&[][..], &[SourceKind::Labels]] {
        let mut files = karmada(others);
        put(&mut files, &replicas("web", [2, 2], &[]));
        files.put("members/k1/web.json", &service(&json!({"mcdns.io/publish": "true"}), BOTH[0]).to_string());
        assert_eq!(files.addresses(GLOBAL), BOTH, "the Service is read before its slices; {others:?}");
        files.put("members/k1/slice.yaml", &slice("web", true));

        // At the end of an eviction, Karmada removes the eviction task, then the cluster's status, and last the Pods.
        let mut ended = replicas("web", [2, 2], &["k1"]);
        ended["spec"]["gracefulEvictionTasks"] = json!([]);
        let moved = |ready| binding("Deployment", "web", &[("k2", json!({"readyReplicas": ready}))], &[]);
        for (step, expected) in [
            (replicas("web", [2, 0], &["k1"]), BOTH[0]),
            (replicas("web", [2, 2], &["k1"]), BOTH[1]),
            (ended, BOTH[1]),
            (moved(2), BOTH[1]),
            (moved(0), BOTH[0]),
        ] {
            put(&mut files, &step);
            assert_eq!(files.addresses(GLOBAL), [expected], "{others:?} {step}");
        }
    }
}

#[test]
fn readiness_comes_from_the_member_or_else_from_the_selected_workloads() {
    let mut files = karmada(&[]);
    put(&mut files, &replicas("web", [0, 1], &[]));
    assert_eq!(files.addresses(GLOBAL), [BOTH[1]], "without templates, the workload of the same name counts");

    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "v2", "namespace": "shop"},
        "spec": {"template": {"metadata": {"labels": {"app": "shop", "version": "2"}}}}});
    for object in [service(&json!({}), BOTH[0]), deployment, replicas("v2", [1, 0], &[])] {
        put(&mut files, &object);
    }
    assert_eq!(files.addresses(GLOBAL), [BOTH[0]]);

    files.put("members/k2/web.json", &service(&json!({"karmada.io/managed": "true"}), "192.0.2.22").to_string());
    files.put("members/k2/slice.yaml", &slice("web", true));
    assert_eq!(files.addresses(GLOBAL), [BOTH[0], "192.0.2.22"]);
}

#[test]
fn an_eviction_takes_traffic_from_every_source_once_another_cluster_can_serve() {
    let mut files = karmada(&[SourceKind::Labels, SourceKind::Annotations]);
    for (member, address) in [("k1", BOTH[0]), ("k2", BOTH[1]), ("ohio", "192.0.2.3")] {
        let mut copy = service(&json!({"mcdns.io/publish": "true"}), address);
        copy["metadata"]["annotations"] = json!({"external-dns.alpha.kubernetes.io/hostname": "shop.example.com"});
        files.put(&format!("members/{member}/web.json"), &copy.to_string());
        files.put(&format!("members/{member}/slice.yaml"), &slice("web", member != "k2"));
    }
    put(&mut files, &web(&["k1"]));
    assert_eq!(files.addresses(GLOBAL), [BOTH[0], "192.0.2.3"]);
    files.put("members/k2/slice.yaml", &slice("web", true));
    for name in [GLOBAL, "shop.example.com"] {
        assert_eq!(files.addresses(name), [BOTH[1], "192.0.2.3"], "{name}");
    }
    put(&mut files, &web(&[]));
    put(&mut files, &replicas("web", [2, 2], &["k2"]));
    assert_eq!(files.addresses(GLOBAL), [BOTH[0], "192.0.2.3"], "the eviction of the workload counts too");
}

#[test]
fn traffic_control_has_no_grace_and_never_empties_a_name() {
    let mut files = karmada(&[]);
    put(&mut files, &cluster("k1", false, &[]));
    assert_eq!(files.addresses(GLOBAL), BOTH);
    files.wait(3600);
    assert_eq!(files.addresses(GLOBAL), [BOTH[1]]);

    put(&mut files, &cluster("k1", true, &[]));
    put(&mut files, &cluster("k2", true, &["TrafficControl"]));
    assert_eq!(files.addresses(GLOBAL), [BOTH[0]]);
    let findings = files.findings();
    assert!(findings.contains(": Cluster k2: ") && findings.contains("a Remedy of Karmada"), "{findings}");
    put(&mut files, &cluster("k1", true, &["TrafficControl"]));
    assert_eq!(files.addresses(GLOBAL), BOTH);
}

#[test]
fn a_kubefedcluster_takes_precedence_but_a_remedy_still_applies() {
    let mut files = karmada(&[]);
    put(&mut files, &cluster("ohio", false, &[]));
    put(&mut files, &binding("Service", "web", &[("k1", balanced(BOTH[0])), ("ohio", balanced(BOTH[1]))], &[]));
    files.wait(3600);
    assert_eq!(files.addresses("web.shop.galactic.svc.us.example.com"), [BOTH[1]]);
    put(&mut files, &cluster("ohio", true, &["TrafficControl"]));
    assert_eq!(files.addresses(GLOBAL), [BOTH[0]]);

    let mut cordoned = cluster("k1", true, &[]);
    cordoned["metadata"]["annotations"] = json!({"mcdns.io/cordon": "maintenance"});
    put(&mut files, &cordoned);
    put(&mut files, &cluster("ohio", true, &[]));
    files.remove("host/ohio.yaml");
    assert_eq!(files.addresses("web.shop.galactic.svc.r-ohio.example.com"), [BOTH[1]]);
    assert_eq!(files.addresses(GLOBAL), [BOTH[1]]);
}

/// A host that is the Karmada API server, with the objects of [`karmada`] and a server for each member.
fn watched(members: KarmadaMembers) -> Federation {
    let mut federation = Federation::new(&[]);
    federation.discovery.sources = [SourceKind::Karmada].into();
    federation.discovery.domain = "galactic".into();
    federation.discovery.inventories.karmada_members = members;
    for (api_version, kind, plural) in [
        ("cluster.karmada.io/v1alpha1", "Cluster", "clusters"),
        ("work.karmada.io/v1alpha2", "ResourceBinding", "resourcebindings"),
    ] {
        federation.host.add_resource(Resource { api_version, kind, plural });
    }
    federation.host.put(json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "Domain",
        "metadata": {"name": "galactic", "namespace": SYSTEM}, "domain": "example.com"}));
    for name in ["k1", "k2"] {
        federation.members.lock().expect("no panic").insert(name.to_owned(), ApiServer::member());
        federation.host.put(cluster(name, true, &[]));
        federation.host.put(json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": name, "namespace": "karmada-cluster"}, "data": {"token": "Zmlyc3Q="}}));
    }
    federation.host.put(web(&[]));
    federation
}

fn has(observer: &Observer, addresses: &[&str]) -> bool {
    observer.addresses(GLOBAL) == addresses
}

#[tokio::test(start_paused = true)]
async fn a_member_that_cannot_be_read_stays_ready_and_is_judged_by_its_replicas() {
    let federation = watched(KarmadaMembers::Auto);
    federation.host.put(replicas("web", [1, 1], &[]));
    federation.member("k1").put(service(&json!({}), BOTH[0]));
    federation.member("k1").put_yaml(&slice("web", false));
    let mut observer = federation.observe();
    observer.until("k1 has no endpoint", |observer| has(observer, &[BOTH[1]])).await;
    assert!(
        observer.verdicts.is_empty() && observer.handle.member_secrets().is_empty(),
        "there is no KubeFedCluster to write"
    );
    let known = observer.objects.clone().into_iter().collect();
    drop(observer);

    federation.member("k1").set_readyz(Some((503, "no route to the member")));
    let mut observer = federation.observe_with_state(known);
    observer.until("the replicas count", |observer| has(observer, &BOTH)).await;
    assert_eq!(observer.health("k1"), Some(Health::Ready));
    assert_eq!(observer.gone, []);
    let diagnostics = observer.handle.findings();
    let entry = ObjectKey::host(ResourceKind::KarmadaCluster, "", "k1");
    let finding = diagnostics.iter().find(|one| one.key() == Some(&entry)).expect("a finding");
    assert!(finding.message.contains("cannot read this cluster") && finding.message.contains("Karmada"), "{finding:?}");
}

#[tokio::test(start_paused = true)]
async fn replicas_count_while_the_slices_of_a_member_are_unread() {
    let federation = watched(KarmadaMembers::Auto);
    federation.host.put(replicas("web", [1, 1], &[]));
    federation.member("k1").put(service(&json!({}), "192.0.2.11"));
    federation.member("k1").fail("/endpointslices", Fault::Hang);
    let mut observer = federation.observe();
    observer.until("the address of the member's Service", |observer| has(observer, &["192.0.2.11", BOTH[1]])).await;
}

#[tokio::test(start_paused = true)]
async fn members_need_not_be_read_and_leave_with_their_source() {
    let mut federation = watched(KarmadaMembers::None);
    let mut observer = federation.observe();
    observer.until("both addresses", |observer| has(observer, &BOTH)).await;
    assert_eq!((federation.member("k1").requests(""), federation.host.requests("karmada-cluster")), (0, 0));

    let known = observer.objects.clone().into_iter().collect();
    federation.discovery.sources.clear();
    let mut observer = federation.observe_with_state(known);
    observer
        .until("the clusters are gone", |observer| observer.cluster("k1").is_none() && observer.cluster("k2").is_none())
        .await;
}
