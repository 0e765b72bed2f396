//! What breaks, and a client that asks 100 times a second all the while and gets the right answer every time.
//!
//! An outage lasts longer than every time-out, threshold and grace that is set here, and than the lease; more of it
//! would show nothing else.

use std::{thread, time::Duration};

use e2e::{
    Asker, Mcdns,
    api::kinds,
    dns,
    mcdns::Wanted,
    objects::{SYSTEM, service_record},
    programs, wait_for,
};
use serde_json::json;

use crate::common::{ENDPOINTS, FIRST, GLOBAL, ONE, SECOND, TWO, galactic};

/// Far fewer questions than are asked in that time even on a machine with other work.
const ENOUGH: usize = 1000;

/// Where the first cluster's load balancer goes during an outage.
const MOVED: &str = "192.0.2.11";

/// Seconds.
const DAY: i64 = 86_400;

#[test]
fn a_replica_that_has_never_seen_the_host_denies_no_name_of_a_zone_in_its_settings() {
    let mut world = galactic();
    let wanted = Wanted::new(&world).settings(&json!({"serve": {"zones": [{"apex": "example.com"}]}}));
    world.host_server().kill();
    let mut mcdns = wanted.start();
    for _ in 0..3 {
        assert_eq!(mcdns.ask(GLOBAL).expect("an answer").code, "SERVFAIL");
        mcdns.until_page("/readyz", |code, _| code == 503);
        thread::sleep(Duration::from_secs(1));
    }
    world.host_server().revive();
    mcdns.until_ready();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
}

#[test]
fn while_the_host_is_down_members_are_followed_and_every_answer_is_right() {
    let mut world = galactic();
    let mcdns = Wanted::new(&world).impatient().start();
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let asker = Asker::start(&[mcdns.server], &[(SECOND, &[&[TWO]]), (GLOBAL, &[&[ONE, TWO], &[MOVED, TWO]])]);

    world.host_server().kill();
    world.api(1).balance(kinds::SERVICE, "test/nginx", &[MOVED]);
    mcdns.until_data(GLOBAL, &[MOVED, TWO]);
    let settled = Asker::start(&[mcdns.server], &[(GLOBAL, &[&[MOVED, TWO]]), (FIRST, &[&[MOVED]])]);
    wait_out_outage();
    world.host_server().revive();
    // What was missed is written.
    let moved = ENDPOINTS.map(|line| line.replace(" A 192.0.2.1", " A 192.0.2.11"));
    world.until_endpoints("test/service-nginx", &moved.each_ref().map(String::as_str));
    settled.finish(ENOUGH);
    asker.finish(ENOUGH);
}

#[test]
fn while_a_member_is_down_its_names_climb_and_the_others_are_followed() {
    let mut world = galactic();
    let mcdns = Wanted::new(&world).impatient().start();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    mcdns.until_data(SECOND, &[TWO]);
    let asker = Asker::start(
        &[mcdns.server],
        &[(FIRST, &[&[ONE]]), (GLOBAL, &[&[ONE, TWO], &[ONE]]), (SECOND, &[&[TWO], &[ONE]])],
    );
    world.member(2).kill();
    world.until_cluster("c2", "Offline", "True", "ClusterNotReachable");
    mcdns.until_data(SECOND, &[ONE]);
    assert_eq!(mcdns.ask(SECOND).expect("an answer").chain, [format!("{GLOBAL}.")]);
    until_status(&world, &json!({}));
    wait_out_outage();
    world.member(2).revive();
    world.until_cluster("c2", "Ready", "True", "ClusterReady");
    mcdns.until_data(SECOND, &[TWO]);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    until_status(&world, &json!({"ingress": [{"ip": TWO}]}));
    asker.finish(ENOUGH);
}

#[test]
fn a_member_that_hangs_with_its_connections_open_slows_nobody_else() {
    let mut world = galactic();
    let mcdns = Wanted::new(&world).impatient().start();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let asker = Asker::start(&[mcdns.server], &[(FIRST, &[&[ONE], &[MOVED]])]);
    world.member(2).suspend();
    world.api(1).balance(kinds::SERVICE, "test/nginx", &[MOVED]);
    mcdns.until_data(FIRST, &[MOVED]);
    mcdns.until_data(SECOND, &[MOVED]);
    world.member(2).revive();
    mcdns.until_data(SECOND, &[TWO]);
    asker.finish(0);
}

#[test]
fn all_members_down_means_all_of_them_are_still_answered() {
    let mut world = galactic();
    let mcdns = Wanted::new(&world).impatient().start();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let asker = Asker::start(
        &[mcdns.server],
        // Between the end of one grace and that of the other.
        &[(GLOBAL, &[&[ONE, TWO], &[ONE], &[TWO]])],
    );
    world.member(1).kill();
    world.member(2).kill();
    world.until_cluster("c1", "Offline", "True", "ClusterNotReachable");
    world.until_cluster("c2", "Offline", "True", "ClusterNotReachable");
    wait_out_outage();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    mcdns.until_data(FIRST, &[ONE]);
    world.member(1).revive();
    // As soon as one is well again, the other is out.
    mcdns.until_data(GLOBAL, &[ONE]);
    world.member(2).revive();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    asker.finish(ENOUGH);
}

#[test]
fn while_etcd_is_down_and_no_api_server_is_well_every_answer_stays() {
    let mut world = galactic();
    // Longer than between the failures of the two that are seen: only once both are lost does every answer stay.
    let grace = json!({"sources": {"kubernetes": {"health": {"grace": "10s"}}}});
    let mcdns = Wanted::new(&world).impatient().settings(&grace).start();
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let asker = Asker::start(&[mcdns.server], &[(GLOBAL, &[&[ONE, TWO]]), (FIRST, &[&[ONE]]), (SECOND, &[&[TWO]])]);
    world.etcd().kill();
    wait_out_outage();
    // That all are down counts until the first is Ready again. From then on answers are its alone, until the other is
    // Ready too; there is one at any time.
    let recovery = Asker::start(
        &[mcdns.server],
        &[(GLOBAL, &[&[ONE, TWO], &[ONE], &[TWO]]), (FIRST, &[&[ONE], &[TWO]]), (SECOND, &[&[TWO], &[ONE]])],
    );
    asker.finish(ENOUGH);
    world.etcd().revive();
    world.host_server().until_ready();
    world.member(1).until_ready();
    wait_for("the service moves", || {
        let moved = json!({"status": {"loadBalancer": {"ingress": [{"ip": TWO}]}}});
        let path = "/api/v1/namespaces/test/services/nginx/status";
        world.api(2).try_request(&http::Method::PATCH, path, Some(&moved))
    });
    // The leader may still write verdicts from the outage. Waiting for further probes lets mcdns read all of those back.
    for cluster in ["c1", "c2", "c1", "c2"] {
        let since = jiff::Timestamp::now();
        wait_for("a new probe says that the member is Ready", || match probed_ready(&world, cluster) {
            Some(time) if time > since => Ok(()),
            other => Err(format!("{cluster}: {other:?}")),
        });
    }
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    recovery.finish(0);
    let settled = Asker::start(&[mcdns.server], &[(GLOBAL, &[&[ONE, TWO], &[MOVED, TWO]]), (SECOND, &[&[TWO]])]);
    world.api(1).balance(kinds::SERVICE, "test/nginx", &[MOVED]);
    mcdns.until_data(FIRST, &[MOVED]);
    settled.finish(0);
}

#[test]
fn mcdns_that_starts_while_the_host_is_down_answers_from_what_it_knew() {
    let mut world = galactic();
    let mut mcdns = Wanted::new(&world).impatient().start();
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    mcdns.until_data(SECOND, &[TWO]);
    // Until the first serial is published, which transfers wait for, the serial comes from the clock at each start.
    wait_for("a serial is published", || dns::transfer(mcdns.server, "example.com"));
    // The leader can raise the serial for as long as it reaches the host.
    world.host_server().kill();
    mcdns.until_log_has("NotReachable");
    let serial = mcdns.ask("example.com SOA").expect("an answer").data;
    // What was seen is on disk within a second, and not before.
    mcdns.until_persisted();
    mcdns.kill();
    mcdns.revive();
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let asker = Asker::start(&[mcdns.server], &[(GLOBAL, &[&[ONE, TWO]]), (FIRST, &[&[ONE]]), (SECOND, &[&[TWO]])]);
    mcdns.until_ready();
    assert_eq!(mcdns.ask("example.com SOA").expect("an answer").data, serial);
    wait_out_outage();
    asker.finish(ENOUGH);
    world.host_server().revive();
    world.api(1).balance(kinds::SERVICE, "test/nginx", &[MOVED]);
    mcdns.until_data(GLOBAL, &[MOVED, TWO]);
}

#[test]
fn mcdns_that_starts_while_a_member_is_down_follows_the_others() {
    let mut world = galactic();
    // Grace goes on over a restart, and is long enough here to still be there after one.
    let mut mcdns = Mcdns::start(&world);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    mcdns.stop();
    world.member(2).kill();
    mcdns.revive();
    mcdns.until_data(SECOND, &[TWO]);
    world.api(1).balance(kinds::SERVICE, "test/nginx", &[MOVED]);
    mcdns.until_data(GLOBAL, &[MOVED, TWO]);
}

#[test]
fn a_clock_that_jumps_a_day_ahead_and_two_back_changes_no_answer() {
    let world = galactic();
    let (mut mcdns, clock) = start_with_clock(&world, Wanted::new(&world).impatient());
    world.until_endpoints("test/service-nginx", &ENDPOINTS);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let asker = Asker::start(&[mcdns.server], &[(GLOBAL, &[&[ONE, TWO], &[MOVED, TWO]]), (SECOND, &[&[TWO]])]);
    for (round, offset) in [DAY, -DAY, 0].into_iter().enumerate() {
        // Probing goes on, the lease is kept and what changes is written.
        set_clock(&world, &clock, offset);
        let address = if round % 2 == 0 { MOVED } else { ONE };
        world.api(1).balance(kinds::SERVICE, "test/nginx", &[address]);
        mcdns.until_data(FIRST, &[address]);
        let name = format!("test/round-{round}");
        world.host().create(kinds::SERVICE_RECORD, &service_record(&name, "galactic", &json!({})));
        world.until_condition(kinds::SERVICE_RECORD, &name, "Ready", "False", "NoTargets");
    }
    asker.finish(0);
    // The library tidies up after a program that ends by itself.
    mcdns.stop();
}

#[test]
fn a_clock_that_is_set_back_during_a_grace_does_not_keep_a_lost_member() {
    let mut world = galactic();
    let grace = json!({"sources": {"kubernetes": {"health": {"grace": "10s"}}}});
    let (mut mcdns, clock) = start_with_clock(&world, Wanted::new(&world).settings(&grace));
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    world.member(2).kill();
    world.until_reason("c2", "ClusterNotReachable");
    world.until_condition(kinds::SERVICE_RECORD, "test/nginx", "Degraded", "True", "ClusterUnready");
    set_clock(&world, &clock, -DAY);
    mcdns.until_data(GLOBAL, &[ONE]);
    mcdns.stop();
}

#[test]
fn the_schedule_of_a_drain_moves_with_the_clock() {
    let world = galactic();
    let (mut mcdns, clock) = start_with_clock(&world, Wanted::new(&world));
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    let drain = json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "Drain",
        "metadata": {"namespace": SYSTEM, "name": "c1"}, "spec": {"cluster": "c1", "over": "1h"}});
    world.host().create(kinds::DRAIN, &drain);
    let status = || world.status(kinds::DRAIN, &format!("{SYSTEM}/c1"));
    let end = || Some(status()["moveEndTime"].as_str()?.parse::<jiff::Timestamp>().ok()?.as_second());
    let planned = wait_for("the drain starts", || end().ok_or("it has no schedule"));
    for offset in [DAY, -DAY] {
        set_clock(&world, &clock, offset);
        wait_for("the schedule has moved", || {
            end().filter(|end| (end - planned - offset).abs() <= 1).ok_or_else(|| status().to_string())
        });
        assert_eq!(status()["percent"], 0);
        mcdns.until_data(GLOBAL, &[ONE, TWO]);
    }
    mcdns.stop();
}

#[test]
fn a_member_that_has_lost_all_its_services_at_once_is_held_until_a_person_says_that_it_is_meant() {
    let world = galactic();
    for number in 0..10 {
        let name = format!("test/many-{number}");
        world.host().create(kinds::SERVICE_RECORD, &service_record(&name, "galactic", &json!({})));
        world.api(2).serve(&name, &["192.0.2.50"]);
    }
    let mut mcdns = Mcdns::start(&world);
    let many = "many-9.test.galactic.svc.example.com";
    mcdns.until_data(many, &["192.0.2.50"]);
    mcdns.until_data(GLOBAL, &[ONE, TWO]);
    // As after a restore of an etcd from nothing: the next list is empty.
    mcdns.stop();
    world.api(2).clear(kinds::SERVICE).expect("a member that is well");
    mcdns.revive();
    // The hold keeps names, not traffic.
    mcdns.until_data(GLOBAL, &[ONE]);
    let asker = Asker::start(&[mcdns.server], &[(GLOBAL, &[&[ONE]]), (many, &[&["192.0.2.50"]])]);
    let cluster = format!("{SYSTEM}/c2");
    let (status, message) = wait_for("what is held is said", || {
        let status = world.status(kinds::CLUSTER, &cluster);
        let held = status["conditions"].as_array().into_iter().flatten().find(|one| one["type"] == "Held").cloned();
        let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
        held.map(|held| (text(&held["status"]), text(&held["message"]))).ok_or_else(|| status.to_string())
    });
    assert_eq!(status, "True", "{message}");
    // What is not held is followed.
    world.api(1).serve("test/many-3", &["192.0.2.51"]);
    mcdns.until_data("many-3.test.galactic.svc.example.com", &["192.0.2.51"]);
    asker.finish(0);

    let checksum = message.split("mcdns.io/release=").nth(1).and_then(|rest| rest.split_whitespace().next());
    let checksum = checksum.unwrap_or_else(|| panic!("how to release it: {message}"));
    let release = json!({"metadata": {"annotations": {"mcdns.io/release": checksum}}});
    world.host().patch(kinds::CLUSTER, &cluster, "", &release);
    mcdns.until_data(GLOBAL, &[ONE]);
    mcdns.until_code(many, "NXDOMAIN");
}

/// Waits longer than the Lease, and than two failed probes (2 s each) plus the longest grace period (10 s).
fn wait_out_outage() {
    thread::sleep(Duration::from_secs(if e2e::has_short_timers() { 16 } else { 60 }));
}

/// When a member that is Ready was last probed, as the host knows it; none while it is not Ready.
fn probed_ready(world: &e2e::World, cluster: &str) -> Option<jiff::Timestamp> {
    let status = world.status(kinds::CLUSTER, &format!("{SYSTEM}/{cluster}"));
    let mut conditions = status["conditions"].as_array()?.iter();
    let ready = conditions.find(|one| one["type"] == "Ready" && one["status"] == "True")?;
    ready["lastProbeTime"].as_str()?.parse().ok()
}

/// Starts it with a file that sets its clock.
fn start_with_clock(world: &e2e::World, wanted: Wanted) -> (Mcdns, std::path::PathBuf) {
    // The library moves the wall clock alone, as a person or a time server does; what measures spans goes on.
    let clock = world.folder("clock").join("offset");
    std::fs::write(&clock, "+0").expect("a file that can be written");
    let wanted = wanted
        .variable("LD_PRELOAD", &programs::faketime().to_string_lossy())
        .variable("FAKETIME_TIMESTAMP_FILE", &clock.to_string_lossy())
        .variable("FAKETIME_NO_CACHE", "1")
        .variable("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    (wanted.start(), clock)
}

/// Sets its clock this many seconds ahead, and waits until the host shows a probe at that time.
#[track_caller]
fn set_clock(world: &e2e::World, clock: &std::path::Path, offset: i64) {
    let draft = clock.with_extension("draft");
    std::fs::write(&draft, format!("{offset:+}")).and_then(|()| std::fs::rename(draft, clock)).expect("a file");
    wait_for("c1 is probed at the new time", || {
        let ahead = probed_ready(world, "c1").map(|at| at.as_second() - jiff::Timestamp::now().as_second());
        ahead.filter(|ahead| (ahead - offset).abs() < DAY / 2).ok_or_else(|| format!("{ahead:?} s ahead"))
    });
}

/// Waits until the record's status has this load balancer for c2, whose region stays.
#[track_caller]
fn until_status(world: &e2e::World, balancer: &serde_json::Value) {
    let expected = json!({"cluster": "c2", "loadBalancer": balancer, "region": "r2", "zones": ["z2"]});
    e2e::until_equal("entry of c2 in the status", &expected, || {
        world.status(kinds::SERVICE_RECORD, "test/nginx")["dns"][1].clone()
    });
}
