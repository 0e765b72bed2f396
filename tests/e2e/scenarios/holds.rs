//! The deletion guard and cordons, across replicas.

use e2e::{
    Asker, Mcdns, World,
    api::kinds,
    manifests::Manifests,
    mcdns::{Wanted, command},
    objects::{SYSTEM, domain, service_record},
    until_equal, wait_for,
};
use serde_json::json;

use crate::{
    common::{ENDPOINTS, GLOBAL, ONE, TWO, galactic},
    replicas::until_alike,
};

const ADDRESS: &str = "192.0.2.50";
pub(crate) const HELD: &str = "many-0.test.galactic.svc.example.com";

/// The usual federation with twelve more records, and its leader.
pub(crate) fn thirteen_records() -> (World, Mcdns) {
    let world = galactic();
    for number in 0..12 {
        let name = format!("test/many-{number}");
        world.host().create(kinds::SERVICE_RECORD, &service_record(&name, "galactic", &json!({})));
        world.api(2).serve(&name, &[ADDRESS]);
    }
    // However slow the machine is, all deletions of a test settle together.
    let mcdns = Wanted::new(&world).settings(&json!({"deletionGuard": {"settle": "5s"}})).start();
    mcdns.until_data(HELD, &[ADDRESS]);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    (world, mcdns)
}

/// Waits until the `ConfigMap` lists a hold with this text, and returns its checksum.
pub(crate) fn until_shared(world: &World, text: &str) -> String {
    wait_for("the hold is shared", || {
        let map =
            world.host().read(kinds::CONFIG_MAP, &format!("{SYSTEM}/mcdns-holds")).map_err(|why| why.to_string())?;
        let summary = map["data"]["summary"].as_str().unwrap_or_default();
        summary.split_once(text).map(|(checksum, _)| checksum.trim().to_owned()).ok_or(summary.to_owned())
    })
}

/// Waits for the hold with this text, and releases it.
pub(crate) fn release(world: &World, mcdns: &Mcdns, text: &str) {
    let (succeeded, _, stderr) = command(&["release", &until_shared(world, text), "--admin", &mcdns.admin.to_string()]);
    assert!(succeeded, "{stderr}");
}

/// Starts a replica with empty state, whose first answer when it is ready must include the held name.
fn start_agreeing(wanted: Wanted, checksum: &str) -> Mcdns {
    let mut mcdns = wanted.start();
    let ready = mcdns.until_page("/readyz", |code, _| code == 200);
    assert_eq!(mcdns.ask(HELD).expect("an answer").data, [ADDRESS]);
    assert!(ready.contains(&format!("mcdns release {checksum}")), "{ready}");
    mcdns
}

/// Runs a command against the host, and returns all that it printed.
fn at_host(world: &World, arguments: &[&str]) -> String {
    let kubeconfig = world.kubeconfig("host", e2e::server::ADMINISTRATOR);
    let (succeeded, stdout, stderr) = command(&[arguments, &["--kubeconfig", &kubeconfig.to_string_lossy()]].concat());
    assert!(succeeded, "{stdout}{stderr}");
    stdout + &stderr
}

#[test]
fn a_hold_survives_the_replacement_of_all_replicas_and_is_released_on_any() {
    let (world, mut first) = thirteen_records();
    let asker = Asker::start(&[first.server], &[(HELD, &[&[ADDRESS]])]);
    for number in 0..12 {
        world.host().delete(kinds::SERVICE_RECORD, &format!("test/many-{number}"));
    }
    let checksum = until_shared(&world, "12 ServiceDNSRecord");
    let message =
        world.until_condition(kinds::DOMAIN, &format!("{SYSTEM}/galactic"), "Held", "True", "ManyObjectsGone");
    assert!(message.contains(&checksum), "{message}");
    let explained = at_host(&world, &["explain", HELD]);
    assert!(explained.contains(&checksum) && explained.contains(ADDRESS), "{explained}");
    asker.finish(0);

    let second = start_agreeing(Wanted::new(&world), &checksum);
    until_alike(&first, &second, ADDRESS);
    first.stop();
    until_equal("the new replica leads", &Some(1.0), || second.metric("mcdns_leader", ""));
    let follower = start_agreeing(Wanted::new(&world), &checksum);
    Manifests::of_chart_with(&["hostReader.create=true"]).install(world.host());
    let reader = world.kubeconfig("host", &world.host().token(&format!("{SYSTEM}/mcdns-reader"), 3600));
    let edge = start_agreeing(Wanted::new(&world).kubeconfig(&reader).argument("--host-only"), &checksum);

    world.host().delete(kinds::CONFIG_MAP, &format!("{SYSTEM}/mcdns-holds"));
    assert_eq!(until_shared(&world, "12 ServiceDNSRecord"), checksum, "deleting the ConfigMap releases nothing");
    assert_ne!(world.endpoints("test/service-many-0"), [""; 0]);

    let (succeeded, _, stderr) = command(&["release", &checksum, "--admin", &follower.admin.to_string()]);
    assert!(succeeded, "{stderr}");
    // The first replica still has the hold in its state directory.
    first.revive();
    for mcdns in [&first, &second, &follower, &edge] {
        mcdns.until_code(HELD, "NXDOMAIN");
    }
    until_equal("its DNSEndpoint is deleted", &true, || {
        world.host().read(kinds::DNS_ENDPOINT, "test/service-many-0").is_err()
    });
}

#[test]
fn a_mistyped_zone_is_held_for_new_replicas_until_it_is_undone() {
    let world = galactic();
    let mut first = Wanted::new(&world).start();
    first.until_data(GLOBAL, &[ONE, TWO]);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    let (name, mistyped) = (format!("{SYSTEM}/galactic"), GLOBAL.replace("example", "exmaple"));
    let asker = Asker::start(&[first.server], &[(GLOBAL, &[&[ONE, TWO]])]);
    world.host().patch(kinds::DOMAIN, &name, "", &json!({"domain": "exmaple.com"}));
    first.until_data(&mistyped, &[ONE, TWO]);
    let checksum = until_shared(&world, "1 edited Domain");
    assert!(world.until_condition(kinds::DOMAIN, &name, "Held", "True", "ManyObjectsGone").contains(&checksum));
    asker.finish(0);

    first.stop();
    let second = Wanted::new(&world).start();
    second.until_data(GLOBAL, &[ONE, TWO]);
    assert!(at_host(&world, &["explain", GLOBAL]).contains(&checksum));
    world.host().patch(kinds::DOMAIN, &name, "", &json!({"domain": "example.com"}));
    second.until_code(&mistyped, "REFUSED");
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
}

#[test]
fn the_only_real_domain_is_held_beside_an_ignored_one() {
    let (world, first) = thirteen_records();
    let mut ignored = domain("galactic", "example.com");
    ignored["metadata"]["namespace"] = json!("test");
    world.host().create(kinds::DOMAIN, &ignored);
    world.until_condition(kinds::DOMAIN, "test/galactic", "Ready", "False", "DomainNamespace");
    let asker = Asker::start(&[first.server], &[(HELD, &[&[ADDRESS]])]);
    world.host().delete(kinds::DOMAIN, &format!("{SYSTEM}/galactic"));
    let checksum = until_shared(&world, "1 Domain");
    assert!(world.until_cluster("c1", "Held", "True", "ManyObjectsGone").contains(&checksum));
    let second = start_agreeing(Wanted::new(&world), &checksum);
    assert_eq!(world.endpoints("test/service-nginx"), ENDPOINTS);
    asker.finish(0);

    let annotation = json!({"metadata": {"annotations": {"mcdns.io/release": checksum}}});
    world.host().patch(kinds::CLUSTER, &format!("{SYSTEM}/c1"), "", &annotation);
    for mcdns in [&first, &second] {
        mcdns.until_code(HELD, "REFUSED");
    }
}

#[test]
fn a_cordon_at_the_admin_port_reaches_the_host_and_the_last_one_lists_its_names() {
    let world = galactic();
    let mcdns = Wanted::new(&world).start();
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    for cluster in ["c1", "c2"] {
        world.until_cluster(cluster, "Ready", "True", "ClusterReady");
    }
    let admin = mcdns.admin.to_string();
    wait_for("the DNSEndpoint and the status follow the cordon", || {
        assert!(command(&["cordon", "c2", "--admin", &admin]).0);
        let endpoints = world.endpoints("test/service-nginx").join("\n");
        let status = world.status(kinds::SERVICE_RECORD, "test/nginx").to_string();
        let follows = |text: &str| text.contains(ONE) && !text.contains(TWO);
        if follows(&endpoints) && follows(&status) { Ok(()) } else { Err(endpoints + &status) }
    });
    let warning = at_host(&world, &["cordon", "c1"]);
    assert!(warning.contains("c1 was the last cluster of") && warning.contains(GLOBAL), "{warning}");
}
