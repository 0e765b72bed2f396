//! Checks the saved linked site of release 66c19f14.

use mcdns_engine::TrafficMemory;
use mcdns_model::site::SiteHeader;
use serde_json::json;
use support::api_server::Fault;

use super::{
    linked_site::{assert_objects_suffice_and, assert_state_suffices, site},
    saved::{SavedRelease, assert_contains, assert_reads_fields},
};

const RELEASE: &str = "66c19f14";
const SERIAL: u32 = 1_798_986_075;
const PINNED: &str = "pinned.shop.galactic.svc.example.com";
/// Every replica derives the ID of a person's pin from `failover.pin`.
const PIN_ID: &str = "eda333";

#[test]
fn the_state_alone_gives_the_same_answers() {
    assert_state_suffices(RELEASE, SERIAL);
}

#[test]
fn a_replica_without_state_continues_from_the_objects() {
    assert_objects_suffice_and(RELEASE, |program, host| {
        // The zone changes once, because a pin also applies to regional names, unlike in that release.
        assert_eq!(program.serial("example.com"), SERIAL + 1);

        // Ohio's check is in its KubeFedCluster, and Tokyo's in a report.
        let checks = ["ohio", "tokyo"].map(|name| json!({"check": {"url": format!("http://127.0.0.1:8090/{name}")}}));
        assert_contains(&program.api("GET clusters"), &json!(checks), "clusters");

        // The saved ID ends the pin, although `failover.pin` stays.
        let mut policy = host.object("trafficpolicies", "shop", "pinned").expect("a policy");
        policy["spec"]["failover"]["resume"] = json!(PIN_ID);
        policy["metadata"]["generation"] = json!(3);
        host.put(policy);
        program.until_data(&format!("{PINNED} A"), &["192.0.2.11"]);
    });
}

#[test]
fn the_timeline_and_the_id_of_the_pin_are_restored() {
    let (fixture, host, _runtime) = site(RELEASE);
    host.fail("/", Fault::Status(401));
    let program = fixture.start();
    fixture.assert_timeline(&program, 1_798_986_068_766);

    let explanation = program.api(&format!("GET explain?name={PINNED}")).to_string();
    assert!(explanation.contains(PIN_ID), "{explanation}");
}

#[test]
fn policies_keep_their_stored_form() {
    SavedRelease::new(RELEASE).assert_policies_keep_their_stored_form(3);
}

/// The answers show neither who made a pin, nor which name servers a site cannot reach.
#[test]
fn pins_and_report_headers_lose_no_field() {
    let fixture = SavedRelease::new(RELEASE);
    assert_reads_fields::<TrafficMemory>(&fixture.last_note("traffic"), &["pins"]);
    let index = fixture.unpack("report", "/spec/data");
    assert_reads_fields::<SiteHeader>(&index["site"], &["unreachedNameServers"]);
}
