//! Checks the saved linked site of release d7b15b01.

use support::api_server::Fault;

use super::linked_site::{assert_objects_suffice, assert_state_suffices, site};

#[test]
fn the_state_alone_gives_the_same_answers() {
    assert_state_suffices("d7b15b01", 1_798_707_489);
}

#[test]
fn a_replica_without_state_continues_from_the_objects() {
    assert_objects_suffice("d7b15b01");
}

#[test]
fn the_hops_of_a_saved_report_are_explained() {
    let (fixture, host, _runtime) = site("d7b15b01");
    host.fail("/", Fault::Status(401));
    let hints = fixture.start().api("GET explain?name=down-in-tokyo.example.com")["hints"].to_string();
    assert!(
        hints.contains("path to the Pods in tokyo: the proxy Service shop/down-in-tokyo has no ready Pod"),
        "{hints}"
    );
}
