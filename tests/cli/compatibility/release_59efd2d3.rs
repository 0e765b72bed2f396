//! Checks the saved linked site of release 59efd2d3.

use mcdns_engine::{Memory, SharedHolds, TrafficMemory};
use mcdns_model::{report::Entry, site::SiteHeader};
use mcdns_sites::report::{Objects, Reader};
use serde_json::json;
use support::api_server::Fault;

use super::{
    linked_site::{assert_objects_suffice_and, assert_state_suffices, site},
    saved::{SavedRelease, assert_reads_fields},
};

const RELEASE: &str = "59efd2d3";
/// A server keeps this serial only if it computes the saved digests, including the strong one.
const SERIAL: u32 = 1_798_927_417;
const PINNED: &str = "pinned.shop.galactic.svc.example.com";
const PIN_ID: &str = "e287f2";

#[test]
fn the_state_alone_gives_the_same_answers() {
    assert_state_suffices(RELEASE, SERIAL);
}

#[test]
fn a_replica_without_state_continues_from_the_objects() {
    assert_objects_suffice_and(RELEASE, |program, host| {
        // The zone changes once, because a pin also applies to regional names, unlike in that release.
        assert_eq!(program.serial("example.com"), SERIAL + 1);

        // The saved ID still ends the pin.
        let mut policy = host.object("trafficpolicies", "shop", "pinned").expect("a policy");
        policy["spec"]["failover"]["resume"] = json!(PIN_ID);
        policy["metadata"]["generation"] = json!(2);
        host.put(policy);
        program.until_data(&format!("{PINNED} A"), &["192.0.2.11"]);
    });
}

#[test]
fn the_timeline_and_the_id_of_the_pin_are_restored() {
    let (fixture, host, _runtime) = site(RELEASE);
    host.fail("/", Fault::Status(401));
    let program = fixture.start();
    fixture.assert_timeline(&program, 1_798_927_408_434);

    let explanation = program.api(&format!("GET explain?name={PINNED}")).to_string();
    assert!(explanation.contains(PIN_ID), "{explanation}");
}

#[test]
fn policies_keep_their_stored_form() {
    SavedRelease::new(RELEASE).assert_policies_keep_their_stored_form(5);
}

/// The answers do not show a former holder, which expires after an hour, or an ended pin.
#[test]
fn former_holders_and_ended_pins_are_read_from_the_state() {
    let fixture = SavedRelease::new(RELEASE);
    assert_reads_fields::<Memory>(&fixture.last_note("engine"), &["former_holders", "mixed_hosts"]);
    assert_reads_fields::<TrafficMemory>(&fixture.last_note("traffic"), &["pins", "views"]);
}

#[test]
fn former_holders_are_read_from_the_objects() {
    let fixture = SavedRelease::new(RELEASE);
    let holds = fixture.unpack("mcdns-holds", "/binaryData/holds.v1.json.gz");
    assert_reads_fields::<SharedHolds>(&holds, &["formerHolders", "mixedHosts"]);
    let index = fixture.unpack("report", "/spec/data");
    assert_reads_fields::<SiteHeader>(&index["site"], &["formerHolders", "mixedHosts"]);
}

#[test]
fn a_compact_report_gives_each_name_all_addresses() {
    let objects: Objects =
        serde_json::from_str(&SavedRelease::new(RELEASE).read("compact-report.json")).expect("a report");
    assert_eq!(objects["mcdns.0a"].format, 2);
    let report = Reader::new("mcdns").read(&objects).expect("a usable report").expect("a version").report;
    let large = report.shards[0].iter().find_map(|(key, entry)| match &**entry {
        Entry::Exporter(exporter) if &*key.name == "large" => Some(exporter),
        _ => None,
    });
    let exports = &large.expect("the large Service").exports;
    assert_eq!(exports.len(), 1001, "the service name and its hosts");
    for (_, export) in exports {
        assert_eq!(export.addresses.len(), 400);
        assert_eq!(export.addresses[0].ip.as_deref(), Some("2001:db8:1111:1111:1111:1111:1111:1000"));
    }
}
