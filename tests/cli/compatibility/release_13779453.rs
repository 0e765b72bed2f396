//! Checks the saved linked site of release 13779453.

use mcdns_engine::{Memory, TrafficMemory};
use serde_json::json;
use support::api_server::Fault;

use super::{
    assert_answers,
    linked_site::{assert_objects_suffice_and, assert_state_suffices, site},
    saved::{SavedRelease, assert_contains, assert_reads_fields},
};
use crate::program::{Program, mcdns};

const RELEASE: &str = "13779453";
const SERIAL: u32 = 1_799_156_443;
const PINNED: &str = "pinned.shop.galactic.svc.example.com";
const PIN_ID: &str = "aeb5ab";

#[test]
fn the_state_alone_gives_the_same_answers() {
    assert_state_suffices(RELEASE, SERIAL);
}

#[test]
fn the_new_default_ttl_changes_no_address_of_the_state() {
    let (fixture, host, _runtime) = site(RELEASE);
    host.fail("/", Fault::Status(401));
    let program = Program::spawn(mcdns(&["run", "--settings", "settings.yaml"]).current_dir(&fixture.directory));
    assert_eq!(program.dig("sets.example.com A").answer, ["sets.example.com. 30 IN A 192.0.2.18"]);
    let answers = fixture.read("answers.txt");
    let address_blocks = answers.split("\n\n").filter(|block| block.contains(" IN A ") && !block.contains(" IN SOA "));
    address_blocks.for_each(|block| assert_answers(&program, block));
}

#[test]
fn a_replica_without_state_continues_from_the_objects() {
    assert_objects_suffice_and(RELEASE, |program, host| {
        // The zone changes once, because a pin also applies to regional names, unlike in that release.
        assert_eq!(program.serial("example.com"), SERIAL + 1);

        // The hold keeps its checksum, which an operator may have noted.
        assert_contains(&program.api("GET holds"), &SavedRelease::new(RELEASE).api()["holds"], "holds");

        // The saved ID ends the pin.
        let mut policy = host.object("trafficpolicies", "shop", "pinned").expect("a policy");
        policy["spec"]["failover"]["resume"] = json!(PIN_ID);
        policy["metadata"]["generation"] = json!(3);
        host.put(policy);
        program.until_data(&format!("{PINNED} A"), &["192.0.2.11"]);
    });
}

#[test]
fn the_timeline_the_pin_and_the_kept_load_balancer_are_restored() {
    let (fixture, host, _runtime) = site(RELEASE);
    host.fail("/", Fault::Status(401));
    let program = fixture.start();
    fixture.assert_timeline(&program, 1_799_156_440_796);

    let explanation = program.api(&format!("GET explain?name={PINNED}")).to_string();
    assert!(explanation.contains(PIN_ID), "{explanation}");
    let findings = program.api("GET findings").to_string();
    assert!(findings.contains("new.ohio.test does not resolve"), "{findings}");
}

#[test]
fn policies_keep_their_stored_form() {
    SavedRelease::new(RELEASE).assert_policies_keep_their_stored_form(3);
}

/// The answers show neither the record set of a kept load balancer, nor who made a pin.
#[test]
fn kept_load_balancers_holds_and_pins_lose_no_field() {
    let fixture = SavedRelease::new(RELEASE);
    let memory = fixture.last_note("engine");
    assert_eq!(memory["replaced"][0][2][0]["set"], "blue");
    assert_reads_fields::<Memory>(&memory, &["replaced", "holds"]);
    assert_reads_fields::<TrafficMemory>(&fixture.last_note("traffic"), &["pins"]);
}
