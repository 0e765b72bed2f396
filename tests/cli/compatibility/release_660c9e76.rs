//! Checks the saved linked site of release 660c9e76.

use support::api_server::Fault;

use super::{
    assert_answers,
    linked_site::{assert_objects_suffice, assert_state_suffices, site},
    saved::SavedRelease,
};

const RELEASE: &str = "660c9e76";

/// These are not in `answers.txt`. Only the state directory has a replaced load balancer, and the addresses of an idle
/// name depend on which clusters are reachable.
const KEPT_ANSWERS: &str = "\
replaced.shop.galactic.svc.example.com A
replaced.shop.galactic.svc.example.com. 180 IN A 192.0.2.18

idle.shop.galactic.svc.example.com A
idle.shop.galactic.svc.example.com. 30 IN A 198.51.100.13
idle.shop.galactic.svc.example.com. 30 IN A 198.51.100.23";

#[test]
fn the_state_alone_gives_the_same_answers() {
    assert_state_suffices(RELEASE, 1_798_766_459);
}

#[test]
fn a_replica_without_state_continues_from_the_objects() {
    assert_objects_suffice(RELEASE);
}

#[test]
fn replaced_and_idle_load_balancers_stay_in_use() {
    let (fixture, host, _runtime) = site(RELEASE);
    host.fail("/", Fault::Status(401));
    assert_answers(&fixture.start(), KEPT_ANSWERS);
}

#[test]
fn policies_keep_their_stored_form() {
    SavedRelease::new(RELEASE).assert_policies_keep_their_stored_form(9);
}
