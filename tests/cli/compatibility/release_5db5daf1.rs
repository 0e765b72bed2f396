//! Checks the saved linked site of release 5db5daf1.

use super::linked_site::{assert_objects_suffice, assert_state_suffices};

#[test]
fn the_state_alone_gives_the_same_answers() {
    assert_state_suffices("5db5daf1", 1_798_516_464);
}

#[test]
fn a_replica_without_state_continues_from_the_objects() {
    assert_objects_suffice("5db5daf1");
}
