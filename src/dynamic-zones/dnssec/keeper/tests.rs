//! Single cases of lost and conflicting keys.

use super::{
    world::{Access, Machine, finish, poll, unrelated_keys},
    *,
};

/// A server of a zone that has its first key.
fn signed() -> (Machine, Keeper<Machine>) {
    let machine = Machine::default();
    let keeper = machine.start();
    refresh(&keeper).expect("a first key");
    (machine, keeper)
}

fn refresh(keeper: &Keeper<Machine>) -> Result<Vec<KeyId>, StoreError> {
    finish(keeper.refresh(0)).map(|current| current.keys.ids())
}

fn roll(keeper: &Keeper<Machine>) -> Vec<KeyId> {
    finish(keeper.start_rollover(1, 0)).expect("a rollover");
    for now in [100, 200, 300] {
        let current = finish(keeper.refresh(now)).expect("keys");
        let next = current.keys.advance(Some(ParentView { has_switched: true, ttl: 1 }), 1, now);
        finish(keeper.save(&current, next, now)).expect("a step");
    }
    refresh(keeper).expect("keys")
}

#[track_caller]
fn assert_refuses(keeper: &Keeper<Machine>, command: &str) {
    let before = (keeper.in_use(), keeper.store.read_copy(), keeper.store.host.borrow().secret.clone());
    assert!(matches!(refresh(keeper), Err(StoreError::Lost(why)) if why.help.contains(command)));
    assert_eq!((keeper.in_use(), keeper.store.read_copy(), keeper.store.host.borrow().secret.clone()), before);
}

#[test]
fn a_lost_secret_is_restored_only_by_a_server_with_the_current_keys() {
    let (machine, keeper) = signed();
    let outdated = machine.sibling(false).start();
    refresh(&outdated).expect("keys");
    let keys = roll(&keeper);
    machine.host.borrow_mut().set_secret(None);
    assert_refuses(&machine.sibling(false).start(), "new-key");
    assert_refuses(&outdated, "new-key");
    assert_eq!(refresh(&machine.start()), Ok(keys.clone()));
    assert_eq!(refresh(&outdated), Ok(keys));
}

#[test]
fn a_server_that_missed_two_rollovers_follows() {
    let (machine, keeper) = signed();
    let sleeper = machine.sibling(true).start();
    refresh(&sleeper).expect("keys");
    roll(&keeper);
    let keys = roll(&keeper);
    assert_eq!(refresh(&sleeper), Ok(keys));
}

#[test]
fn an_unrelated_or_retired_key_is_used_only_after_a_command() {
    for is_retired in [false, true] {
        let (machine, keeper) = signed();
        let other = if is_retired { keeper.in_use().expect("keys") } else { unrelated_keys() };
        roll(&keeper);
        let reader = machine.sibling(true).start();
        refresh(&reader).expect("keys");
        machine.host.borrow_mut().set_secret(Some(other.to_text()));
        for keeper in [&keeper, &reader, &machine.sibling(false).start()] {
            assert_refuses(keeper, "adopt");
        }
        assert!(matches!(finish(reader.adopt()), Err(ActionError::Refused(..))));
        assert!(matches!(finish(keeper.new_key(0)), Err(ActionError::Refused(why, _)) if why.contains("still has")));
        finish(keeper.adopt()).expect("adopted");
        assert_eq!([&keeper, &reader].map(refresh), [Ok(other.ids()), Ok(other.ids())]);
    }
}

#[test]
fn a_backup_from_the_start_of_a_finished_rollover_gives_only_its_new_key() {
    let (machine, keeper) = signed();
    let keys = roll(&keeper);
    let backup = machine.host.borrow().backups[1].clone();
    assert!(backup.contains("Publishing"));
    machine.host.borrow_mut().set_secret(Some(backup));
    assert_eq!(refresh(&machine.sibling(false).start()), Ok(keys));
}

#[test]
fn a_new_key_replaces_lost_keys_at_every_server() {
    let (machine, keeper) = signed();
    assert!(matches!(finish(keeper.new_key(0)), Err(ActionError::Refused(why, _)) if why.contains("not lost")));
    let old = refresh(&keeper);
    machine.host.borrow_mut().set_secret(None);
    let new = machine.sibling(false).start();
    finish(new.new_key(0)).expect("a new key");
    assert_ne!(refresh(&new), old);
    assert_eq!(refresh(&keeper), refresh(&new));
}

#[test]
fn the_secret_of_an_older_release_is_used_and_marked() {
    let (machine, keys) = (Machine::default(), unrelated_keys());
    machine.host.borrow_mut().set_secret(Some(keys.to_text()));
    machine.access.set(Access::MarkerForbidden);
    let keeper = machine.start();
    let current = finish(keeper.refresh(0)).expect("keys");
    assert!(current.keys == keys && matches!(current.unmarked, Some(StoreError::Refused(_))));
    assert!(finish(keeper.start_rollover(1, 0)).is_err());

    machine.access.set(Access::Full);
    assert_eq!(refresh(&keeper), Ok(keys.ids()));
    machine.host.borrow_mut().set_secret(None);
    assert_refuses(&machine.sibling(false).start(), "new-key");
}

#[test]
fn no_first_key_is_created_while_the_marker_cannot_be_read() {
    let machine = Machine::default();
    machine.access.set(Access::MarkerForbidden);
    assert!(matches!(refresh(&machine.start()), Err(StoreError::Refused(_))));
    assert_eq!(machine.host.borrow().secret, None);
}

#[test]
fn a_passing_refusal_of_the_marker_admits_no_unrelated_key() {
    let (machine, _) = signed();
    machine.host.borrow_mut().set_secret(Some(unrelated_keys().to_text()));
    let new = machine.sibling(false).start();
    new.store.access.set(Access::Forbidden);
    let mut refreshing = Box::pin(new.refresh(0));
    for _ in 0..2 {
        assert!(poll(refreshing.as_mut()).is_pending());
    }
    new.store.access.set(Access::Full);
    assert!(matches!(finish(refreshing), Err(StoreError::Lost(_))));
    assert_eq!(new.in_use(), None);
}
