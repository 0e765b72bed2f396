//! Checks the saved linked site of release fad0e599.

use std::fs;

use mcdns_engine::Memory;
use mcdns_model::hold::PublisherHolds;
use serde_json::{Value, json};
use support::{
    api_server::{ApiServer, Fault},
    webhook::{Behaviour, FakeProvider},
};
use tokio::runtime::Runtime;

use super::{
    linked_site::{assert_objects_suffice_and, assert_state_suffices, report_sequence, restore_objects, site, until},
    saved::{SavedRelease, assert_contains, assert_reads_fields},
};
use crate::program::{Program, run, until_equal};

const RELEASE: &str = "fad0e599";
const SERIAL: u32 = 1_799_458_336;
/// When Paris became unready, in seconds since 1970. The condition of a KubeFedCluster is no more precise.
const OUTAGE_START: u64 = 1_799_458_432;
/// The checksum that the release gave the publisher's hold.
const CHECKSUM: &str = "a167facca2f7bcac295ac7bf1162a6a0";
const HELD_NAMES: [&str; 3] = ["n4.example.com", "n5.example.com", "n6.example.com"];

#[test]
fn the_state_alone_gives_the_same_answers() {
    assert_state_suffices(RELEASE, SERIAL);
}

#[test]
fn a_replica_without_state_continues_from_the_objects() {
    assert_objects_suffice_and(RELEASE, |program, _| {
        // The default TTL of a DNSEndpoint's entry has changed.
        assert_eq!(program.serial("example.com"), SERIAL + 1);
        assert_outage_continues(program);
    });
}

#[test]
fn the_timeline_and_the_outage_of_a_member_are_restored() {
    let (fixture, host, _runtime) = site(RELEASE);
    host.fail("/", Fault::Status(401));
    // The second start reads what the current binary has written.
    for _ in 0..2 {
        let program = fixture.start();
        fixture.assert_timeline(&program, 1_799_458_329_625);
        assert_outage_continues(&program);
        program.stop().expect_code(0);
    }
}

/// With its state, the replica cannot read Ohio, and so has no deletions to hold.
#[test]
fn the_state_has_the_hold_of_a_publisher() {
    let holds: PublisherHolds = serde_json::from_value(SavedRelease::new(RELEASE).last_note("publisherHolds")).unwrap();
    assert!(holds.contains("webhook", &"example.com".parse().unwrap()));
}

#[test]
fn the_objects_alone_keep_the_hold_of_a_publisher() {
    let (fixture, host, runtime) = site(RELEASE);
    fs::remove_dir_all(fixture.directory.join("state")).expect("a directory");
    assert_publisher_holds_until_release(&fixture, &host, &runtime);
}

#[test]
fn policies_keep_their_stored_form() {
    SavedRelease::new(RELEASE).assert_policies_keep_their_stored_form(1);
}

/// The answers do not show when the replica first saw a member unready.
#[test]
fn the_start_of_an_outage_loses_no_field() {
    let memory = SavedRelease::new(RELEASE).last_note("engine");
    assert_eq!(memory["first_unready"], json!({"paris": 1_799_458_432_725_u64}));
    assert_reads_fields::<Memory>(&memory, &["first_unready"]);
}

/// Checks that Paris is unready, and that its outage has not begun anew.
#[track_caller]
fn assert_outage_continues(program: &Program) {
    let clusters = program.api("GET clusters");
    let paris = clusters.as_array().expect("an array").iter().find(|cluster| cluster["name"] == "paris");
    let paris = paris.expect("the member");
    assert_eq!(paris["health"], "Unknown", "{paris}");
    assert_eq!(paris["unreadySince"].as_u64().map(|millis| millis / 1000), Some(OUTAGE_START), "{paris}");
}

/// Starts a leader with the saved provider. The three pending deletions are below the limit, so it applies them unless
/// it reads the stored hold.
fn assert_publisher_holds_until_release(fixture: &SavedRelease, host: &ApiServer, runtime: &Runtime) {
    restore_objects(fixture, host);
    let provider = restore_provider(fixture, runtime);
    // A leader that publishes before its first report takes its data for a backup's, and then plans no deletion.
    provider.set_unavailable(true);
    let saved_sequence = report_sequence(host);
    let program = fixture.start();
    until(&program, "it continues the report", || report_sequence(host) > saved_sequence);
    provider.set_unavailable(false);
    until(&program, "the publisher holds deletions", || program.api("GET holds") != json!([]));
    let hold = json!({"checksum": CHECKSUM, "kind": "publisher", "objects": HELD_NAMES});
    assert_contains(&program.api("GET holds"), &json!([hold]), "holds");
    assert_eq!(count_held_names(&provider), HELD_NAMES.len());

    run(&["release", CHECKSUM, "--admin", &program.admin.to_string()]).expect_code(0);
    until_equal("the release deletes the names", &0, || count_held_names(&provider));
}

/// Starts a webhook provider with the saved records, and adds its publisher to the settings.
fn restore_provider(fixture: &SavedRelease, runtime: &Runtime) -> FakeProvider {
    let provider = runtime.block_on(FakeProvider::start(Behaviour::default()));
    let endpoints: Vec<Value> = serde_json::from_str(&fixture.read("provider.json")).expect("a JSON array");
    for endpoint in endpoints {
        provider.put(endpoint);
    }
    let publisher = json!({"name": "webhook", "zones": ["example.com"], "webhook": {"url": provider.url()}});
    let publish = json!({"manager": "prod", "to": [publisher]});
    let settings = format!("{}publish: {publish}\n", fixture.read("settings.yaml"));
    fs::write(fixture.directory.join("settings.yaml"), settings).expect("a writable file");
    provider
}

/// Counts the held names that the provider still has.
fn count_held_names(provider: &FakeProvider) -> usize {
    let endpoints = provider.store();
    HELD_NAMES.into_iter().filter(|&name| endpoints.iter().any(|endpoint| endpoint["dnsName"] == name)).count()
}
