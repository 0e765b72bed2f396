//! TrafficPolicies and Drains as Kubernetes objects: their CRDs, statuses and Events, with the rights of the chart.

use e2e::{
    Mcdns, World,
    api::kinds,
    manifests::{self, Manifests},
    objects::{SYSTEM, domain, service_record, traffic_policy},
    until_equal, wait_for,
};
use serde_json::{Value, json};

use crate::{
    common::{ENDPOINTS, GLOBAL, ONE, TWO, galactic},
    install::kubectl,
    traffic::{self, backends, replica},
};

const POLICY: &str = "test/nginx";

#[test]
fn the_crds_accept_every_field() {
    let world = World::with_members(0);
    let policy = json!({
        "healthCheck": {"protocol": "HTTP", "port": 8080, "path": "/healthz", "interval": "2s", "timeout": "1s",
            "failureThreshold": 3, "successThreshold": 2, "host": "web.example.com", "expectedStatuses": "200-399",
            "insecureSkipVerify": false, "maxStale": "24h"},
        "failover": {"minHealthyPercent": 50, "failbackDelay": "0s", "tiers": [{"clusters": ["ohio-1", "ohio-2"]},
            {"regions": ["ap-northeast-1"]}, {"clusterSelector": {"matchLabels": {"role": "standby"}}}]},
        "proximity": {},
        "weights": {"from": "Static", "clusters": {"ohio-1": 80, "ohio-2": 20, "*": 0}},
        "affinity": "ClientSubnet",
        "maxAddresses": 4,
        "externalTargets": [{"name": "vm-1", "addresses": ["192.0.2.90"], "region": "us-east-2", "weight": 10}],
    });
    let drain = drain(&json!({"cluster": "ohio-1", "to": "ohio-2", "namespaces": ["shop"], "records": ["web"],
        "over": "10m", "ttl": 5}));
    // No server runs here, so nothing is probed.
    for (kind, object) in [(kinds::TRAFFIC_POLICY, traffic_policy("default/web", &policy)), (kinds::DRAIN, drain)] {
        assert_eq!(world.host().create(kind, &object)["spec"], object["spec"]);
    }
}

#[test]
fn conditions_follow_good_and_bad_policies_and_no_answer_is_lost() {
    let world = galactic();
    let (host, mcdns) = (world.host(), Mcdns::start(&world));
    let until =
        |name, condition, status, reason| world.until_condition(kinds::TRAFFIC_POLICY, name, condition, status, reason);
    let edit = |spec: Value| host.patch(kinds::TRAFFIC_POLICY, POLICY, "", &json!({"spec": spec}));
    let pools = || world.status(kinds::SERVICE_RECORD, POLICY)["pools"].clone();

    host.create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &tiers(&["c1", "c2"])));
    until(POLICY, "Healthy", "True", "Healthy");
    until(POLICY, "Expressed", "True", "FullyExpressed");
    mcdns.until_data(GLOBAL, &[ONE]);
    let pool = |cluster, ip| json!({"cluster": cluster, "loadBalancer": {"ingress": [{"ip": ip}]}});
    until_equal("status.pools", &json!([pool("c1", ONE), pool("c2", TWO)]), pools);

    // Policies of the same second are ranked by name.
    let rival = json!({"targetRefs": [{"kind": "ServiceDNSRecord", "name": "nginx"},
        {"kind": "ServiceDNSRecord", "name": "missing"}]});
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy("test/rival", &rival));
    assert!(until("test/rival", "Conflict", "True", "RecordTaken").contains("TrafficPolicy test/nginx"));
    assert!(until("test/rival", "Degraded", "True", "TargetNotFound").starts_with("spec.targetRefs[1]"));
    world.until_warning("rival", &["spec.targetRefs[0]", "oldest"]);
    host.delete(kinds::TRAFFIC_POLICY, "test/rival");

    edit(tiers(&["c3", "c1", "c2"]));
    assert!(until(POLICY, "Degraded", "True", "UnknownCluster").starts_with("spec.failover.tiers[0].clusters"));

    edit(json!({"weights": {"clusters": {"c1": 0, "c2": 0}}}));
    let message = until(POLICY, "Accepted", "False", "WrongObject");
    assert!(message.starts_with("spec.weights") && message.contains("last valid version"), "{message}");
    world.until_warning("nginx", &["spec.weights"]);
    mcdns.until_data(GLOBAL, &[ONE]);
    // The last valid version still decides, and its result still reaches the outputs.
    world.api(1).slice(POLICY, &["192.0.2.80"], false);
    until_equal("the published address", &Some(format!("{GLOBAL} 180 A {TWO}")), || {
        world.endpoints("test/service-nginx").into_iter().next()
    });
    until_equal("the active pools", &json!(["c2"]), || {
        world.status(kinds::TRAFFIC_POLICY, POLICY)["records"][0]["activePools"].clone()
    });
    world.api(1).slice(POLICY, &["192.0.2.80"], true);

    edit(json!({"failover": null, "weights": {"clusters": {"c1": 1, "c2": 1}}}));
    until(POLICY, "Accepted", "True", "Accepted");
    assert!(until(POLICY, "Expressed", "False", "StaticFallback").contains("DNSEndpoint"));

    host.delete(kinds::TRAFFIC_POLICY, POLICY);
    until_equal("status.pools", &Value::Null, pools);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);

    host.create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &json!({"weights": {"clusters": {"c1": 0}}})));
    assert!(!until(POLICY, "Accepted", "False", "WrongObject").contains("last valid version"));
}

#[test]
fn failover_failback_fail_open_and_recovery_are_events() {
    let (world, [mut one, mut two]) = (World::joined(2), backends());
    world.host().namespace("test");
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    world.host().create(kinds::SERVICE_RECORD, &service_record(POLICY, "galactic", &json!({})));
    world.api(1).serve(POLICY, &[traffic::ONE]);
    world.api(2).serve(POLICY, &[traffic::TWO]);
    let mut spec = tiers(&["c1", "c2"]);
    spec["healthCheck"] = json!({"protocol": "TCP", "port": one.address.port(), "interval": "500ms"});
    world.host().create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &spec));
    let _mcdns = replica(&world).start();
    let verdicts = |expected: [&str; 2]| {
        until_equal("the verdicts", &json!(expected), || {
            let status = world.status(kinds::TRAFFIC_POLICY, POLICY);
            let addresses = status["records"][0]["addresses"].as_array().into_iter().flatten();
            addresses.map(|address| address["verdict"].clone()).collect()
        });
    };
    verdicts(["Passing", "Passing"]);

    one.stop();
    verdicts(["Failing", "Passing"]);
    assert!(until_event(&world, "TrafficPolicy", "FailedOver").ends_with("traffic goes to c2"));
    two.stop();
    until_event(&world, "TrafficPolicy", "FailedOpen");
    world.until_condition(kinds::TRAFFIC_POLICY, POLICY, "Healthy", "False", "FailedOpen");
    two.revive();
    until_event(&world, "TrafficPolicy", "Recovered");
    one.revive();
    assert!(until_event(&world, "TrafficPolicy", "FailedBack").ends_with("traffic goes to c1"));
}

#[test]
fn a_drain_starts_once_it_is_valid_and_reports_its_phases() {
    let world = galactic();
    let (host, name) = (world.host(), format!("{SYSTEM}/move"));
    host.patch(kinds::SERVICE_RECORD, POLICY, "", &json!({"spec": {"recordTTL": 1}}));
    let mcdns = Mcdns::start(&world);
    host.create(kinds::DRAIN, &drain(&json!({"cluster": "c3", "over": "2s"})));
    let message = world.until_condition(kinds::DRAIN, &name, "Accepted", "False", "UnknownCluster");
    assert!(message.starts_with("spec.cluster"), "{message}");
    world.until_warning("move", &["spec.cluster", "c3"]);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);

    host.patch(kinds::DRAIN, &name, "", &json!({"spec": {"cluster": "c1"}}));
    world.until_condition(kinds::DRAIN, &name, "Drained", "True", "Drained");
    mcdns.until_data(GLOBAL, &[TWO]);
    for phase in ["LoweringTTL", "Waiting", "Drained"] {
        until_event(&world, "Drain", phase);
    }
    host.delete(kinds::DRAIN, &name);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
}

#[test]
fn an_installation_without_the_crds_or_rights_runs_as_before_and_gains_them_without_a_restart() {
    let world = galactic();
    let host = world.host();
    set_rules(&world, |rule| rule["apiGroups"] != json!(["mcdns.io"]));
    kubectl(&world, "delete crd drains.mcdns.io");
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &tiers(&["c1", "c2"])));
    let mut mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    mcdns.until_code(&GLOBAL.replace("nginx", "other"), "NXDOMAIN");
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    world.until_condition(kinds::SERVICE_RECORD, POLICY, "Ready", "True", "Published");
    until_equal("stale sources", &Some(0.0), || mcdns.metric("mcdns_stale_sources", ""));
    let events = host.list(kinds::EVENT).expect("Events");
    assert!(!events.iter().any(|event| event["message"].to_string().contains("mcdns.io")), "{events:#?}");

    // A policy that may be read takes effect, even if its status may not be written.
    set_rules(&world, |rule| rule["resources"] != json!(["trafficpolicies/status"]));
    mcdns.until_data(GLOBAL, &[ONE]);
    world.until_warning("mcdns", &["trafficpolicies/status"]);
    mcdns.until_page("/readyz", |code, body| code == 200 && body.contains("trafficpolicies/status"));

    Manifests::of_chart().install(host);
    world.until_condition(kinds::TRAFFIC_POLICY, POLICY, "Accepted", "True", "Accepted");
    host.create(kinds::DRAIN, &drain(&json!({"cluster": "c1"})));
    world.until_condition(kinds::DRAIN, &format!("{SYSTEM}/move"), "Drained", "False", "LoweringTTL");
    mcdns.until_page("/readyz", |_, body| !body.contains("trafficpolicies"));
}

#[test]
fn policies_work_with_record_crds_that_have_no_pools() {
    let world = galactic();
    let host = world.host();
    let name = "servicednsrecords.multiclusterdns.kubefed.io";
    let mut crd = host.read(kinds::DEFINITION, name).expect("a CRD");
    let fields = crd.pointer_mut("/spec/versions/0/schema/openAPIV3Schema/properties/status/properties");
    fields.and_then(Value::as_object_mut).and_then(|fields| fields.remove("pools")).expect("a field");
    manifests::until_served(host, &host.replace(kinds::DEFINITION, &crd));
    wait_for("pools are pruned", || {
        let record = host.patch(kinds::SERVICE_RECORD, POLICY, "status", &json!({"status": {"pools": []}}));
        if record["status"]["pools"].is_null() { Ok(()) } else { Err(record) }
    });
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &tiers(&["c1", "c2"])));
    let mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE]);
    world.until_warning("mcdns", &[".status.pools", "deploy/crds"]);
    world.until_condition(kinds::SERVICE_RECORD, POLICY, "Ready", "True", "Published");
    world.until_condition(kinds::TRAFFIC_POLICY, POLICY, "Healthy", "True", "Healthy");
    until_equal("waiting writes", &Some(0.0), || mcdns.metric("mcdns_writer_waiting", ""));
    until_equal("stale sources", &Some(0.0), || mcdns.metric("mcdns_stale_sources", ""));

    Manifests::of_chart().install(host);
    until_equal("the number of pools", &Some(2), || {
        world.status(kinds::SERVICE_RECORD, POLICY)["pools"].as_array().map(Vec::len)
    });
}

/// A spec with one tier for each cluster.
fn tiers(clusters: &[&str]) -> Value {
    json!({"failover": {"tiers": clusters.iter().map(|cluster| json!({"clusters": [cluster]})).collect::<Value>()}})
}

fn drain(spec: &Value) -> Value {
    json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "Drain", "metadata": {"name": "move", "namespace": SYSTEM},
        "spec": spec})
}

/// Keeps only some rules of the chart's `ClusterRole`.
fn set_rules(world: &World, keep: impl Fn(&Value) -> bool) {
    let role = world.chart().objects().iter().find(|object| object["kind"] == "ClusterRole").expect("a role");
    let rules: Value = role["rules"].as_array().expect("rules").iter().filter(|rule| keep(rule)).cloned().collect();
    world.host().patch(kinds::CLUSTER_ROLE, "mcdns", "", &json!({"rules": rules}));
}

/// Waits for an Event that `kubectl describe` shows for an object of this kind, and returns its message.
#[track_caller]
fn until_event(world: &World, kind: &str, reason: &str) -> String {
    wait_for(&format!("an Event {reason} about a {kind}"), || {
        let events = world.host().list(kinds::EVENT).map_err(|refused| refused.to_string())?;
        let is_about = |object: &Value| object["kind"] == kind && object["uid"].is_string();
        let event = events.iter().find(|event| event["reason"] == reason && is_about(&event["involvedObject"]));
        event.and_then(|event| event["message"].as_str()).map(str::to_owned).ok_or_else(|| format!("{events:#?}"))
    })
}
