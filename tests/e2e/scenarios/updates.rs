//! Dynamic updates (RFC 2136) with two replicas, and the `ConfigMap` that stores their records.

use std::thread;

use e2e::{
    Mcdns, World,
    api::kinds,
    manifests::Manifests,
    mcdns::Wanted,
    nsupdate::{self, KEY, Nsupdate},
    objects::{SYSTEM, domain},
    until_equal, wait_for,
};
use http::Method;
use serde_json::{Value, json};

use crate::admin::{assert_contains, expect};

pub(crate) const APEX: &str = "example.com";
const CONFIG_MAP: &str = "mcdns-records-example.com";
const RECORDS: &str = "records.v1.zone";

#[test]
fn either_replica_stores_an_update_before_noerror_and_both_serve_it() {
    let world = host();
    let replicas = leader_and_follower(&world);
    for (replica, label) in replicas.iter().zip(["leader", "follower"]) {
        let (name, question) = (format!("{label}.{APEX}"), format!("{label}.{APEX} TXT"));
        apply(replica, &add(label, label));
        assert_contains(&stored(&world), &[&name]);
        assert_eq!(replica.ask(&question).expect("an answer").data, [label]);
        for replica in &replicas {
            replica.until_data(&question, &[label]);
        }
    }
    apply(&replicas[1], "update delete leader.example.com TXT");
    assert!(!stored(&world).contains("leader"));
    for replica in &replicas {
        replica.until_code("leader.example.com TXT", "NXDOMAIN");
    }
}

#[test]
fn concurrent_updates_lose_nothing_and_a_prerequisite_has_one_winner() {
    let world = host();
    let replicas = leader_and_follower(&world);
    // The RRset fits into 512 bytes.
    let values: Vec<String> = (0..24).map(|number| number.to_string()).collect();
    thread::scope(|scope| {
        for (replica, values) in replicas.iter().cycle().zip(values.chunks(4)) {
            scope.spawn(|| values.iter().for_each(|value| apply(replica, &add("shared", value))));
        }
    });
    assert_eq!(stored(&world).lines().count(), values.len(), "{}", stored(&world));
    for replica in &replicas {
        replica.until_data("shared.example.com TXT", &values.iter().map(String::as_str).collect::<Vec<_>>());
    }

    let (mut labels, values) = ((0..).map(|number| format!("race-{number}")), ["first", "second"]);
    for _ in 0..10 {
        // SERVFAIL from a stalled host leaves the outcome open, so that race is repeated with another name.
        let (label, codes) = wait_for("a race is decided", || {
            let label = labels.next().expect("a label");
            let mut clients = replicas.each_ref().map(|replica| Nsupdate::start(replica.server, APEX));
            for (client, value) in clients.iter_mut().zip(values) {
                client.send(&format!("prereq nxdomain {label}.{APEX}\n{}", add(&label, value)));
            }
            let codes = clients.map(Nsupdate::finish);
            if codes.contains(&"SERVFAIL".to_owned()) { Err(codes.join(", ")) } else { Ok((label, codes)) }
        });
        let winner = match codes.each_ref().map(String::as_str) {
            ["NOERROR", "YXDOMAIN"] => values[0],
            ["YXDOMAIN", "NOERROR"] => values[1],
            _ => panic!("not exactly one winner: {codes:?}"),
        };
        for replica in &replicas {
            replica.until_data(&format!("{label}.{APEX} TXT"), &[winner]);
        }
    }
}

#[test]
fn a_forbidden_write_or_a_dead_host_gives_servfail_and_stored_records_stay_served() {
    let mut world = host();
    let replicas = leader_and_follower(&world);
    store_kept(&replicas);
    let before = stored(&world);

    revoke(&world, "update", "configmaps", CONFIG_MAP);
    assert_updates_fail(&replicas);
    assert_eq!(stored(&world), before);

    install(&world);
    until_allowed(&world, "update", "configmaps", CONFIG_MAP, true);
    world.host_server().kill();
    assert_updates_fail(&replicas);
    world.host_server().revive();
    assert_eq!(stored(&world), before);

    apply(&replicas[1], &add("late", "late"));
    replicas[0].until_data("late.example.com TXT", &["late"]);
    assert!(!stored(&world).contains("failed"), "a failed update is not repeated");
}

#[test]
fn a_damaged_config_map_is_neither_served_as_empty_nor_overwritten() {
    let world = host();
    let replicas = leader_and_follower(&world);
    store_kept(&replicas);
    let intact = stored(&world);
    let write = |text: Value| {
        world.host().patch(kinds::CONFIG_MAP, &format!("{SYSTEM}/{CONFIG_MAP}"), "", &json!({"data": {RECORDS: text}}))
    };
    let mut new = None;
    for (damage, problem) in [(json!("bad.example.com. 60 IN A 300.1.1.1\n"), "line 1"), (Value::Null, "has no")] {
        let damaged = write(damage);
        assert_updates_fail(&replicas);
        // A replica without a copy must not deny that the name exists.
        let new = new.get_or_insert_with(|| replica(&world).start());
        new.until_page("/readyz", |_, body| body.contains(CONFIG_MAP) && body.contains(problem));
        until_equal("the zone is served", &Ok(1), || new.ask("example.com SOA").map(|answer| answer.data.len()));
        assert_eq!(new.ask("kept.example.com TXT").expect("an answer").code, "SERVFAIL");
        assert_eq!(update(new, &add("failed", "failed")), "SERVFAIL");
        assert_eq!(config_map(&world), damaged);
    }
    write(json!(intact));
    let new = new.expect("a replica");
    new.until_data("kept.example.com TXT", &["kept"]);
    apply(&new, &add("late", "late"));
    for replica in &replicas {
        replica.until_data("late.example.com TXT", &["late"]);
    }
}

#[test]
fn a_deleted_config_map_is_held_until_it_returns_or_is_released() {
    let world = host();
    let mut replicas = leader_and_follower(&world);
    store_kept(&replicas);
    let (intact, path) = (stored(&world), format!("{SYSTEM}/{CONFIG_MAP}"));
    let hold = |replica: &mut Mcdns| {
        let holds = replica.until_page("/api/v1/holds", |_, body| body.contains(CONFIG_MAP));
        serde_json::from_str::<Value>(&holds).expect("JSON")[0].take()
    };

    world.host().delete(kinds::CONFIG_MAP, &path);
    let first = hold(&mut replicas[0]);
    assert_eq!((&first["kind"], &first["objects"]), (&json!("records"), &json!([intact.trim_end()])));
    replicas[1].until_persisted();
    replicas[1].kill();
    replicas[1].revive();
    replicas[1].until_ready();
    assert_eq!(hold(&mut replicas[1]), first);
    replicas[1].until_code("failed.example.com TXT", "NXDOMAIN");
    assert_updates_fail(&replicas);

    let mut new = replica(&world).start();
    assert_eq!(hold(&mut new)["checksum"], first["checksum"]);
    new.until_ready();
    assert_eq!(new.ask("kept.example.com TXT").expect("an answer").code, "SERVFAIL");
    assert_eq!(update(&new, &add("failed", "failed")), "SERVFAIL");
    assert!(world.host().read(kinds::CONFIG_MAP, &path).is_err());

    world.host().create(
        kinds::CONFIG_MAP,
        &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": SYSTEM, "name": CONFIG_MAP},
            "data": {RECORDS: intact}}),
    );
    new.until_data("kept.example.com TXT", &["kept"]);
    for replica in replicas.iter_mut().chain([&mut new]) {
        replica.until_page("/api/v1/holds", |_, body| body == "[]");
    }

    world.host().delete(kinds::CONFIG_MAP, &path);
    let second = hold(&mut new);
    let release = |hold: &Value| format!("/api/v1/holds/{}/release", hold["checksum"].as_str().expect("a checksum"));
    expect(409, &new, "POST", &release(&first), None);
    expect(200, &new, "POST", &release(&second), None);
    for replica in replicas.iter().chain([&new]) {
        replica.until_code("kept.example.com TXT", "NXDOMAIN");
    }
    apply(&replicas[0], &add("late", "late"));
    new.until_data("late.example.com TXT", &["late"]);
}

/// A host without members, with a Domain for [`APEX`].
pub(crate) fn host() -> World {
    let world = World::with_members(0);
    install(&world);
    world.host().create(kinds::DOMAIN, &domain("galactic", APEX));
    world
}

/// Installs the chart with the rights that it grants for a signed zone with updates.
pub(crate) fn install(world: &World) {
    let zone = |value: &str| format!("settings.serve.zones[0].{value}");
    let values = [
        "hostReader.create=true".to_owned(),
        zone(&format!("apex={APEX}")),
        zone("dnssec.enabled=true"),
        zone(&format!("update[0].key={KEY}")),
        zone(&format!("update[0].names[0]=*.{APEX}")),
        zone("update[0].types[0]=TXT"),
    ];
    Manifests::of_chart_with(&values.each_ref().map(String::as_str)).install(world.host());
}

/// Removes a verb on a resource from the chart's Roles, and waits until it is forbidden for the object `name`.
pub(crate) fn revoke(world: &World, verb: &str, resource: &str, name: &str) {
    let roles = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{SYSTEM}/roles");
    let list =
        world.host().request(&Method::GET, &format!("{roles}?labelSelector=app.kubernetes.io/instance=mcdns"), None);
    for role in list["items"].as_array().expect("Roles") {
        let mut rules = role["rules"].as_array().expect("rules").clone();
        rules.retain_mut(|rule| {
            let applies = rule["resources"].as_array().is_some_and(|all| all.contains(&json!(resource)));
            let verbs = rule["verbs"].as_array_mut().expect("verbs");
            verbs.retain(|granted| !applies || granted != verb);
            !verbs.is_empty()
        });
        let path = format!("{roles}/{}", role["metadata"]["name"].as_str().expect("a name"));
        world.host().request(&Method::PATCH, &path, Some(&json!({"rules": rules})));
    }
    until_allowed(world, verb, resource, name, false);
}

fn until_allowed(world: &World, verb: &str, resource: &str, name: &str, is_allowed: bool) {
    let user = format!("system:serviceaccount:{}", world.chart().account().replace('/', ":"));
    let review = json!({"spec": {"user": user,
        "resourceAttributes": {"namespace": SYSTEM, "verb": verb, "resource": resource, "name": name}}});
    until_equal(&format!("the right to {verb} {name}"), &json!(is_allowed), || {
        let path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        world.host().request(&Method::POST, path, Some(&review))["status"]["allowed"].clone()
    });
}

/// The line that adds a TXT record below [`APEX`].
pub(crate) fn add(label: &str, text: &str) -> String {
    format!("update add {label}.{APEX} 60 TXT {text}")
}

/// Sends one update and returns its response code.
#[track_caller]
pub(crate) fn update(replica: &Mcdns, lines: &str) -> String {
    let mut client = Nsupdate::start(replica.server, APEX);
    client.send(lines);
    client.finish()
}

/// Sends an idempotent update until it gets NOERROR. A stalled host may cause SERVFAIL before that.
#[track_caller]
pub(crate) fn apply(replica: &Mcdns, lines: &str) {
    let code = wait_for("the update is decided", || match update(replica, lines) {
        code if code == "SERVFAIL" => Err(code),
        code => Ok(code),
    });
    assert_eq!(code, "NOERROR", "{lines}");
}

/// Adds the record `kept`, and waits until all replicas serve it.
pub(crate) fn store_kept(replicas: &[Mcdns]) {
    apply(&replicas[0], &add("kept", "kept"));
    for replica in replicas {
        replica.until_data("kept.example.com TXT", &["kept"]);
    }
}

#[track_caller]
fn assert_updates_fail(replicas: &[Mcdns]) {
    for replica in replicas {
        let lines = format!("update delete kept.example.com TXT\n{}", add("failed", "failed"));
        assert_eq!(update(replica, &lines), "SERVFAIL");
        assert_eq!(replica.ask("kept.example.com TXT").expect("an answer").data, ["kept"]);
        assert_eq!(replica.ask("failed.example.com TXT").expect("an answer").code, "NXDOMAIN");
    }
}

fn replica(world: &World) -> Wanted {
    Wanted::new(world).settings(&nsupdate::settings(APEX))
}

fn leader_and_follower(world: &World) -> [Mcdns; 2] {
    [1.0, 0.0].map(|leads| {
        let mut mcdns = replica(world).start();
        mcdns.until_ready();
        until_equal("the role of the replica", &Some(leads), || mcdns.metric("mcdns_leader", ""));
        mcdns.until_code("kept.example.com TXT", "NXDOMAIN");
        mcdns
    })
}

fn config_map(world: &World) -> Value {
    world.host().read(kinds::CONFIG_MAP, &format!("{SYSTEM}/{CONFIG_MAP}")).expect("the ConfigMap")
}

/// The master file in the `ConfigMap`.
pub(crate) fn stored(world: &World) -> String {
    config_map(world)["data"][RECORDS].as_str().expect("records").to_owned()
}
