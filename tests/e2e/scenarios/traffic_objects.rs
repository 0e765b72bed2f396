//! TrafficPolicies and Drains as Kubernetes objects: their CRDs, statuses and Events, with the rights of the chart.

use e2e::{
    Mcdns, World,
    api::{Kind, kinds},
    manifests::{self, Manifests},
    mcdns::{FINDINGS, command_with_code},
    objects::{SYSTEM, domain, merge, service_record, traffic_policy},
    until_equal, wait_for,
};
use http::Method;
use serde_json::{Value, json};

use crate::{
    common::{ENDPOINTS, GLOBAL, ONE, TWO, galactic},
    install::kubectl,
    reports::deploy,
    traffic::{self, backends, host_only, replica},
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
        "readiness": {"minEndpoints": 10},
        "ttl": 10,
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
fn the_crds_refuse_invalid_specs_and_nothing_else() {
    let world = World::with_members(0);
    let host = world.host();
    let check = |fields: Value| {
        let mut check = json!({"protocol": "HTTP"});
        merge(&mut check, &fields);
        json!({"healthCheck": check})
    };
    let tier = |tier: Value| json!({"failover": {"tiers": [tier]}});
    let expression = |one: Value| tier(json!({"clusterSelector": {"matchExpressions": [one]}}));
    let vm = |fields: Value| {
        let mut vm = json!({"name": "vm", "addresses": ["192.0.2.90"]});
        merge(&mut vm, &fields);
        json!({"externalTargets": [vm]})
    };
    let weighted = |clusters: Value| json!({"weights": {"clusters": clusters}, "externalTargets": vm(json!({"weight": 1}))["externalTargets"]});
    let targets = |names: &[String]| json!({"targetRefs": names.iter().map(|name| json!({"kind": "Service", "name": name})).collect::<Value>()});
    let many: Vec<String> = (0..1000).map(|number| format!("{}{number}", "a".repeat(250))).collect();
    // Each case has a part of the error, which is empty for a valid spec.
    let policies = [
        (json!({"readiness": {"minEndpoints": 0}}), "spec.readiness.minEndpoints"),
        (json!({"readiness": {"whenNone": "keep"}}), "spec.readiness.whenNone"),
        (check(json!({"timeout": "5s"})), "timeout must not be longer than the interval"),
        (check(json!({"timeout": "1001ms", "interval": "1s"})), "timeout must not be longer than the interval"),
        (check(json!({"timeout": "0"})), "timeout must be a duration from 1ms"),
        (check(json!({"interval": "100ms"})), "interval must be a duration from 200ms"),
        (check(json!({"retryInterval": "99ms"})), "retryInterval must be a duration from 100ms"),
        (check(json!({"retryInterval": "3s"})), "retryInterval must not be longer than the interval"),
        (check(json!({"interval": "1d"})), "interval must be a duration"),
        (check(json!({"interval": "1.5s", "timeout": "1s"})), "interval must be a duration"),
        (check(json!({"maxStale": "366d"})), "maxStale must be a duration of at most 365d"),
        (check(json!({"path": "healthz"})), "path must start with /"),
        (check(json!({"path": "/a b"})), "path must start with /"),
        (check(json!({"host": "https://example.com"})), "host must be an ASCII name"),
        (check(json!({"protocol": "TCP"})), "needs a port"),
        (check(json!({"port": 65_536})), "spec.healthCheck.port"),
        (check(json!({"failureThreshold": 0})), "spec.healthCheck.failureThreshold"),
        (check(json!({"expectedStatuses": "2xx"})), "spec.healthCheck.expectedStatuses"),
        (check(json!({"expectedStatuses": 600})), "spec.healthCheck.expectedStatuses"),
        (check(json!({"expectedStatuses": []})), "spec.healthCheck.expectedStatuses"),
        (check(json!({"tls": true})), "tls applies only to HTTPS and GRPC"),
        (check(json!({"protocol": "HTTPS", "ca": "/etc/ca.pem"})), "ca must contain PEM certificates"),
        (json!({"failover": {"failbackDelay": "5min"}}), "failbackDelay must be a duration"),
        (json!({"failover": {"minHealthyPercent": 101}}), "spec.failover.minHealthyPercent"),
        (json!({"failover": {"failback": "manual"}}), "spec.failover.failback"),
        (json!({"failover": {"failback": "Manual", "failbackDelay": "5m"}}), "cannot be combined"),
        (json!({"failover": {"failback": "Manual", "minHealthyPercent": 50}}), "cannot be combined"),
        (json!({"failover": {"failback": "Manual", "resume": "yes"}}), "spec.failover.resume"),
        (json!({"failover": {"failback": "Manual", "failbackDelay": "0s", "resume": "a1b2c3, d4e5f6"}}), ""),
        (tier(json!({"clusters": []})), "in each tier"),
        (tier(json!({"regions": ["us east"]})), "spec.failover.tiers[0].regions[0]"),
        (expression(json!({"key": "a", "operator": "In"})), "matchExpressions[0]"),
        (expression(json!({"key": "a", "operator": "Exists", "values": ["b"]})), "matchExpressions[0]"),
        (json!({"weights": {"clusters": {"a": 0, "b": 0}}}), "a weight above 0"),
        (json!({"weights": {}}), "a weight above 0"),
        (weighted(json!({"vm": 0})), "a weight above 0"),
        (json!({"weights": {"clusters": {"a": 1, "b": -1}}}), "spec.weights.clusters.b"),
        (json!({"weights": {"clusters": {"Ohio": 1}}}), "lower-case names"),
        (json!({"weights": {"from": "ReadyEndpoints", "clusters": {"a": 1}}}), "cannot combine"),
        (json!({"maxAddresses": 0}), "spec.maxAddresses"),
        (json!({"ttl": 0}), "spec.ttl"),
        (targets(&[]), "spec.targetRefs"),
        (targets(&["a".to_owned(), "a".to_owned()]), "must not repeat an entry"),
        (vm(json!({"addresses": ["vm.example"]})), "spec.externalTargets[0].addresses[0]"),
        (vm(json!({"availabilityZone": "a"})), "a region with each availabilityZone"),
        (check(json!({"timeout": "2s", "maxStale": "365d", "expectedStatuses": [200, "300-399"]})), ""),
        (check(json!({"interval": "200ms", "maxStale": "0", "expectedStatuses": "404, 200-299"})), ""),
        (check(json!({"interval": "0d1h", "timeout": "59m60s", "host": "WWW.example.com.", "tls": false})), ""),
        (check(json!({"path": "/a-._~!$&'()*+,;=:@/?%20[]", "expectedStatuses": 204, "ca": "ignored"})), ""),
        (check(json!({"protocol": "TCP", "port": 1, "path": "ignored", "host": "*"})), ""),
        (check(json!({"protocol": "GRPC", "port": 1, "tls": true, "insecureSkipVerify": true, "ca": ""})), ""),
        (expression(json!({"key": "a", "operator": "NotIn", "values": ["b"]})), ""),
        (expression(json!({"key": "a", "operator": "DoesNotExist"})), ""),
        (tier(json!({"clusterSelector": {}, "regions": ["US-East-2"]})), ""),
        (weighted(json!({"*": 0})), ""),
        (json!({"weights": {"from": "ReadyEndpoints"}}), ""),
        (json!({"weights": {"clusters": many.iter().map(|name| (name.clone(), json!(1))).collect::<Value>()}}), ""),
        (targets(&many), ""),
        (vm(json!({"addresses": ["2001:db8::1", "::ffff:192.0.2.1"], "region": "a", "availabilityZone": "b"})), ""),
    ];
    let drains = [
        (json!({"cluster": "Ohio"}), "spec.cluster"),
        (json!({"cluster": "a", "to": "a"}), "must not be the cluster that is drained"),
        (json!({"cluster": "a", "over": "5min"}), "over must be a duration"),
        (json!({"cluster": "a", "over": "30d1s"}), "at most 30d"),
        (json!({"cluster": "a", "ttl": 0}), "spec.ttl"),
        (json!({"cluster": "a", "namespaces": ["a.b"]}), "spec.namespaces[0]"),
        (json!({"cluster": "a", "records": ["a/b/c"]}), "spec.records[0]"),
        (json!({"cluster": "a", "to": "", "over": "30d", "records": ["a.b", "Service/a", "HTTPRoute/a/b"]}), ""),
    ];
    let policies = policies.map(|(spec, error)| (traffic_policy("default/web", &spec), error));
    let drains = drains.map(|(spec, error)| (drain(&spec), error));
    let stored = host.create(kinds::TRAFFIC_POLICY, &traffic_policy("default/stored", &json!({})));
    host.patch(kinds::TRAFFIC_POLICY, "default/stored", "status", &json!({"status": {"observedGeneration": 1}}));
    let mut wrong = Vec::new();
    for (kind, cases) in [(kinds::TRAFFIC_POLICY, &policies[..]), (kinds::DRAIN, &drains[..])] {
        for (object, error) in cases {
            let mut results = vec![dry_run(&world, kind, object)];
            if object["kind"] == stored["kind"] {
                let path = format!("/{}/namespaces/default/{}/stored?dryRun=All", kind.group, kind.plural);
                let edit = host.try_request(&Method::PATCH, &path, Some(&json!({"spec": object["spec"]})));
                results.push(edit.map_err(|refused| refused.message));
            }
            let is_right = |result: &Result<Value, String>| match result {
                Ok(_) => error.is_empty(),
                Err(message) => !error.is_empty() && message.contains(error) && !message.contains("evaluating rule"),
            };
            let results = results.into_iter().filter(|result| !is_right(result));
            wrong.extend(results.map(|result| format!("{:.200}: {:?}", object["spec"].to_string(), result.err())));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// The requests ask for no strict validation, like those of Helm 3 and of Argo CD's default apply.
#[test]
fn the_crds_refuse_unknown_fields_and_accept_their_corrections() {
    let world = World::with_members(0);
    let policy = |spec: Value| (kinds::TRAFFIC_POLICY, traffic_policy("default/web", &spec));
    let with = |mut object: Value, fields: Value| {
        merge(&mut object, &fields);
        object
    };
    let whole_drain = |fields: Value| (kinds::DRAIN, with(drain(&json!({"cluster": "a"})), fields));
    let zone = |fields: Value| (kinds::DOMAIN, with(domain("galactic", "example.com"), fields));
    let rule = json!({"namespace": "shop", "names": ["example.com"]});
    let selector = |key: &str| json!({"failover": {"tiers": [{"clusterSelector": {key: {"role": "standby"}}}]}});
    let check = |key: &str| json!({"healthCheck": {"protocol": "HTTP", key: [200, "300-399"]}});
    let cases = [
        (whole_drain(json!({"spec": {"record": ["a/b"]}})), whole_drain(json!({"spec": {"records": ["a/b"]}}))),
        (whole_drain(json!({"namespaces": ["a"]})), whole_drain(json!({"spec": {"namespaces": ["a"]}}))),
        (policy(json!({"failOver": {"failback": "Manual"}})), policy(json!({"failover": {"failback": "Manual"}}))),
        (policy(selector("matchLabel")), policy(selector("matchLabels"))),
        (policy(check("expectedStatus")), policy(check("expectedStatuses"))),
        (policy(json!({"proximity": {"enabled": false}})), policy(json!({"proximity": {}}))),
        (zone(json!({"allowedNamespace": ["shop"]})), zone(json!({"allowedNamespaces": ["shop"]}))),
        (
            zone(json!({"namespaceRules": [with(rule.clone(), json!({"name": "a"}))]})),
            zone(json!({"namespaceRules": [rule]})),
        ),
    ];
    for ((kind, wrong), (_, right)) in cases {
        let message = dry_run(&world, kind, &wrong).expect_err("an unknown field");
        assert!(message.contains("has an unknown field"), "{wrong}: {message}");
        assert_eq!(dry_run(&world, kind, &right).err(), None, "{right}");
    }
}

#[test]
fn the_status_keeps_every_field_of_the_last_valid_spec() {
    let world = World::with_members(0);
    let _mcdns = Mcdns::start(&world);
    let timing = json!({"interval": "3s", "retryInterval": "300ms", "timeout": "1s500ms",
        "failureThreshold": 4, "successThreshold": 5});
    let mut full = json!({"proximity": {}, "affinity": "ClientSubnet", "maxAddresses": 4, "ttl": 10,
        "readiness": {"minEndpoints": 10, "whenNone": "Deny"},
        "healthCheck": {"protocol": "HTTPS", "port": 8443, "path": "/healthz", "host": "web.example.com",
            "expectedStatuses": ["200-299", "404-404"], "insecureSkipVerify": true, "maxStale": "2d"},
        "failover": {"minHealthyPercent": 50, "failbackDelay": "5m", "tiers": [{"clusters": ["a"], "regions": ["b"]},
            {"clusterSelector": {"matchExpressions": [{"key": "c", "operator": "NotIn", "values": ["d"]}]}}]},
        "weights": {"clusters": {"a": 80, "*": 1}},
        "externalTargets": [{"name": "vm", "addresses": ["127.0.0.90"], "region": "b", "availabilityZone": "b1", "weight": 3}]});
    let mut grpc = json!({"weights": {"from": "ReadyEndpoints"}, "targetRefs": [{"kind": "GRPCRoute", "name": "a"}],
        "failover": {"failback": "Manual", "resume": "a1b2c3", "failbackDelay": "0s", "minHealthyPercent": 0},
        "healthCheck": {"protocol": "GRPC", "port": 9, "service": "a.B", "tls": true, "ca": world.authority().pem()}});
    for (name, spec) in [("default/full", &mut full), ("default/grpc", &mut grpc)] {
        merge(&mut spec["healthCheck"], &timing);
        // Its record does not exist, so nothing is probed.
        let policy = world.host().create(kinds::TRAFFIC_POLICY, &traffic_policy(name, spec));
        until_equal(name, &json!({"generation": 1, "spec": policy["spec"]}), || {
            world.status(kinds::TRAFFIC_POLICY, name)["lastValid"].clone()
        });
    }
}

#[test]
fn new_servers_use_the_last_valid_policy_with_the_current_crd() {
    new_servers_use_the_last_valid_policy(false, &json!({"expectedStatuses": ["399-200"]}));
}

#[test]
fn new_servers_use_the_last_valid_policy_with_a_crd_without_rules() {
    new_servers_use_the_last_valid_policy(true, &json!({"timeout": "5s"}));
}

fn new_servers_use_the_last_valid_policy(lacks_rules: bool, invalid_check: &Value) {
    let (world, [mut one, _two]) = (World::joined(2), backends());
    let (host, edge) = (world.host(), host_only(&world));
    host.namespace("test");
    host.create(kinds::DOMAIN, &domain("galactic", "example.com"));
    deploy(world.api(1), POLICY, traffic::ONE);
    deploy(world.api(2), POLICY, traffic::TWO);
    if lacks_rules {
        remove_policy_rules(&world);
    }
    let mut spec = tiers(&["c1", "c2"]);
    spec["targetRefs"] = json!([{"kind": "Service", "name": "nginx"}]);
    spec["healthCheck"] = json!({"protocol": "HTTP", "port": one.address.port(), "interval": "1s"});
    host.create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &spec));
    let start = || replica(&world).settings(&labels()).start();
    let mut leader = start();
    leader.until_data(GLOBAL, &[traffic::ONE]);
    world.until_condition(kinds::TRAFFIC_POLICY, POLICY, "Accepted", "True", "Accepted");
    leader.stop();

    host.patch(kinds::TRAFFIC_POLICY, POLICY, "", &json!({"spec": {"healthCheck": invalid_check}}));
    let (mut new, mut edge) = (start(), edge.start());
    let message = world.until_condition(kinds::TRAFFIC_POLICY, POLICY, "Accepted", "False", "WrongObject");
    assert!(message.starts_with("spec.healthCheck") && message.contains("last valid version"), "{message}");
    for server in [&mut new, &mut edge] {
        server.until_data(GLOBAL, &[traffic::ONE]);
        server.until_page(FINDINGS, |_, page| page.contains("the last valid version stays in force"));
    }

    // The current CRD refuses the stored spec now, and still takes its status.
    Manifests::of_chart_with(&["hostReader.create=true"]).install(host);
    let invalid = traffic_policy("test/other", &json!({"weights": {}}));
    until_equal("the CRD has its rules", &true, || dry_run(&world, kinds::TRAFFIC_POLICY, &invalid).is_err());
    one.stop();
    for server in [&new, &edge] {
        server.until_data(GLOBAL, &[traffic::TWO]);
    }
    until_equal("the status", &json!([["c2"], 1]), || {
        let status = world.status(kinds::TRAFFIC_POLICY, POLICY);
        json!([status["records"][0]["activePools"], status["lastValid"]["generation"]])
    });
}

#[test]
fn a_misspelt_cluster_moves_no_traffic_at_any_replica() {
    let world = galactic();
    let edit = |order| world.host().patch(kinds::TRAFFIC_POLICY, POLICY, "", &json!({"spec": tiers(order)}));
    let until_accepted =
        |status, reason| world.until_condition(kinds::TRAFFIC_POLICY, POLICY, "Accepted", status, reason);
    world.host().create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &tiers(&["c1", "c2"])));
    let mut leader = replica(&world).start();
    until_accepted("True", "Accepted");
    edit(&["cl", "c2"]);
    assert!(until_accepted("False", "WrongObject").starts_with("spec.failover.tiers[0].clusters"));
    world.until_warning("nginx", &["the edit drops c1"]);
    leader.until_page(&format!("/api/v1/names/{GLOBAL}"), |_, page| page.contains("the edit drops c1"));
    leader.until_data(GLOBAL, &[ONE]);
    leader.stop();

    let mut new = replica(&world).start();
    new.until_ready();
    assert_eq!(new.ask(GLOBAL).expect("an answer").data, [ONE]);
    world.api(1).slice(POLICY, &["192.0.2.80"], false);
    until_equal("a failover by the previous version", &json!([["c2"], 1]), || {
        let status = world.status(kinds::TRAFFIC_POLICY, POLICY);
        json!([status["records"][0]["activePools"], status["lastValid"]["generation"]])
    });
    edit(&["c1", "c2"]);
    until_accepted("True", "Accepted");
}

#[test]
fn a_new_replica_follows_the_last_valid_drain() {
    let world = galactic();
    let (host, name) = (world.host(), format!("{SYSTEM}/move"));
    host.patch(kinds::SERVICE_RECORD, POLICY, "", &json!({"spec": {"recordTTL": 1}}));
    host.create(kinds::DRAIN, &drain(&json!({"cluster": "c1", "over": "0s"})));
    let mut leader = Mcdns::start(&world);
    world.until_condition(kinds::DRAIN, &name, "Drained", "True", "Drained");
    leader.stop();

    host.patch(kinds::DRAIN, &name, "", &json!({"spec": {"over": "20d20d"}}));
    let mut new = Mcdns::start(&world);
    new.until_ready();
    assert_eq!(new.ask(GLOBAL).expect("an answer").data, [TWO]);
    assert!(world.until_condition(kinds::DRAIN, &name, "Accepted", "False", "WrongObject").starts_with("spec.over"));
    world.until_condition(kinds::DRAIN, &name, "Drained", "True", "Drained");
}

#[test]
fn a_misspelt_edit_of_a_drain_returns_no_traffic() {
    let world = galactic();
    let host = world.host();
    let name = format!("{SYSTEM}/move");
    host.patch(kinds::SERVICE_RECORD, POLICY, "", &json!({"spec": {"recordTTL": 1}}));
    host.create(kinds::DRAIN, &drain(&json!({"cluster": "c1", "over": "0s"})));
    let mut mcdns = Mcdns::start(&world);
    for typo in [json!({"cluster": "c3"}), json!({"records": ["misspelt"]})] {
        world.until_condition(kinds::DRAIN, &name, "Drained", "True", "Drained");
        host.patch(kinds::DRAIN, &name, "", &json!({"spec": typo}));
        let message = world.until_condition(kinds::DRAIN, &name, "Ready", "False", "NotAccepted");
        assert!(message.contains("the edit returns traffic to c1"), "{message}");
        assert_eq!(mcdns.ask(GLOBAL).expect("an answer").data, [TWO]);

        mcdns.stop();
        mcdns = Mcdns::start(&world);
        mcdns.until_ready();
        assert_eq!(mcdns.ask(GLOBAL).expect("an answer").data, [TWO]);
        host.patch(kinds::DRAIN, &name, "", &json!({"spec": {"cluster": "c1", "records": null}}));
        world.until_condition(kinds::DRAIN, &name, "Accepted", "True", "Accepted");
    }
}

#[test]
fn the_ttl_of_a_labelled_service_reaches_a_host_only_server() {
    let world = World::joined(1);
    world.host().namespace("test");
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    deploy(world.api(1), POLICY, ONE);
    let servers = [host_only(&world).start(), replica(&world).settings(&labels()).start()];
    let until_ttl = |ttl| {
        for server in &servers {
            until_equal("the TTL", &Some(ttl), || server.ask(GLOBAL).ok().filter(|one| one.data == [ONE])?.ttl);
        }
    };
    until_ttl(30);
    world.api(1).patch(kinds::SERVICE, POLICY, "", &json!({"metadata": {"annotations": {"mcdns.io/ttl": "20"}}}));
    until_ttl(20);
    let policy = json!({"targetRefs": [{"kind": "Service", "name": "nginx"}], "ttl": 10});
    world.host().create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &policy));
    until_ttl(10);
}

#[test]
fn a_simulation_names_the_lists_that_are_unknown() {
    let mut world = World::joined(2);
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    deploy(world.api(2), POLICY, TWO);
    world.member(1).kill();
    let mcdns = replica(&world).settings(&labels()).start();
    let admin = mcdns.admin.to_string();
    let (code, simulation, errors) = wait_for("a simulation with unknown lists", || {
        let (code, output, errors) =
            command_with_code(&["simulate", "--fail-cluster", "c1", "--admin", &admin, "-o", "json"]);
        let simulation: Value = serde_json::from_str(&output).unwrap_or_default();
        let lists = simulation["unknownLists"].to_string();
        if lists.contains("c1") && !lists.contains("c2") {
            Ok((code, simulation, errors))
        } else {
            Err(output + &errors)
        }
    });
    assert_eq!((code, &simulation["unreadWorkloads"]), (Some(1), &Value::Null), "{errors}");
    assert!(errors.contains("have not been read") && !errors.contains("discovered workload"), "{errors}");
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

    // No rule of the CRD compares the addresses of an external target.
    let repeated = json!({"externalTargets": [{"name": "vm", "addresses": ["192.0.2.90", "192.0.2.90"]}]});
    edit(repeated.clone());
    let message = until(POLICY, "Accepted", "False", "WrongObject");
    assert!(message.starts_with("spec.externalTargets") && message.contains("last valid version"), "{message}");
    world.until_warning("nginx", &["spec.externalTargets"]);
    mcdns.until_data(GLOBAL, &[ONE]);
    // The last valid version still decides, and its result still reaches the outputs.
    world.api(1).slice(POLICY, &["192.0.2.80"], false);
    until_equal("the published address", &Some(format!("{GLOBAL} 60 A {TWO}")), || {
        world.endpoints("test/service-nginx").into_iter().next()
    });
    until_equal("the active pools", &json!(["c2"]), || {
        world.status(kinds::TRAFFIC_POLICY, POLICY)["records"][0]["activePools"].clone()
    });
    world.api(1).slice(POLICY, &["192.0.2.80"], true);

    edit(json!({"failover": null, "externalTargets": null, "weights": {"clusters": {"c1": 1, "c2": 1}}}));
    until(POLICY, "Accepted", "True", "Accepted");
    assert!(until(POLICY, "Expressed", "False", "StaticFallback").contains("DNSEndpoint"));

    host.delete(kinds::TRAFFIC_POLICY, POLICY);
    until_equal("status.pools", &Value::Null, pools);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);

    host.create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &repeated));
    assert!(!until(POLICY, "Accepted", "False", "WrongObject").contains("last valid version"));
    assert!(
        until(POLICY, "Healthy", "False", "NotAccepted").contains("no valid version is known, so it has no effect")
    );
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
fn a_new_replica_that_may_not_list_the_policies_in_use_is_not_ready() {
    let world = galactic();
    world.host().create(kinds::TRAFFIC_POLICY, &traffic_policy(POLICY, &tiers(&["c1", "c2"])));
    let mut leader = Mcdns::start(&world);
    world.until_condition(kinds::DOMAIN, &format!("{SYSTEM}/galactic"), "TrafficManagement", "True", "InUse");
    leader.stop();

    set_rules(&world, |rule| rule["apiGroups"] != json!(["mcdns.io"]));
    let mut new = Mcdns::start(&world);
    new.until_page(FINDINGS, |_, page| page.contains("does not answer without them"));
    // The finding lasts while the server asks again.
    let refusals = || {
        let metrics = world.host().metrics().expect("metrics");
        e2e::sum_of_metric(&metrics, "authorization_attempts_total", "no-opinion").unwrap_or_default()
    };
    let before = refusals();
    until_equal("the kinds are asked for again", &true, || refusals() >= before + 3.0);
    new.until_page("/readyz", |code, _| code == 503);
    assert!(new.ask(GLOBAL).expect("a response").data.is_empty());

    Manifests::of_chart().install(world.host());
    new.until_ready();
    assert_eq!(new.ask(GLOBAL).expect("an answer").data, [ONE]);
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

fn labels() -> Value {
    json!({"sources": {"discovery": {"domain": "galactic", "from": ["labels"]}}})
}

/// Returns an object as it would be created, or why it would not.
fn dry_run(world: &World, kind: Kind, object: &Value) -> Result<Value, String> {
    let namespace = object["metadata"]["namespace"].as_str().expect("a namespace");
    let path = format!("/{}/namespaces/{namespace}/{}?dryRun=All", kind.group, kind.plural);
    world.host().try_request(&Method::POST, &path, Some(object)).map_err(|refused| refused.message)
}

/// Removes the rules and `status.lastValid`, which the CRD lacked before version 5.
fn remove_policy_rules(world: &World) {
    let mut crd = world.host().read(kinds::DEFINITION, "trafficpolicies.mcdns.io").expect("a CRD");
    let schema = crd.pointer_mut("/spec/versions/0/schema/openAPIV3Schema").and_then(Value::as_object_mut);
    schema.expect("a schema").remove("x-kubernetes-validations").expect("rules");
    world.host().replace(kinds::DEFINITION, &crd);
    let invalid = traffic_policy("default/web", &json!({"weights": {}}));
    wait_for("the CRD has no rules", || dry_run(world, kinds::TRAFFIC_POLICY, &invalid));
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
