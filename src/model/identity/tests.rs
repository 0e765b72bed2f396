//! What other releases rely on: the order of the kinds, their names in stored keys and reports, and checksums.

use std::collections::BTreeSet;

use super::*;
use crate::{hold::object_checksums, report::ListId};

/// One line for each kind of release 0.1.5, in their order. Never edit a line.
const RELEASED: &str = include_str!("released_kinds.txt");

fn released_kinds() -> impl Iterator<Item = ResourceKind> {
    ResourceKind::ALL
        .iter()
        .copied()
        .filter(|kind| RELEASED.lines().any(|line| line.starts_with(&format!("{kind:?} |"))))
}

fn describe(kind: ResourceKind) -> String {
    let predicates = [
        ("attached", kind.is_attached()),
        ("companion", kind.is_companion()),
        ("discovered", kind.is_discovered()),
        ("names", kind.asks_for_names()),
    ];
    let predicates: Vec<_> = predicates.iter().filter(|(_, holds)| *holds).map(|(name, _)| *name).collect();
    let stored = serde_json::json!(ObjectKey::host(kind, "shop", "web"));
    format!(
        "{kind:?} | {} | {} | {} {} | {:?} | {:?}",
        kind.as_str(),
        predicates.join(" "),
        stored["kind"],
        stored["name"],
        kind.reported_name(),
        ListId { scope: Scope::Host, kind }.inputs()
    )
}

#[test]
fn released_kinds_keep_their_order_and_their_facts() {
    assert_eq!(released_kinds().map(describe).collect::<Vec<_>>(), RELEASED.lines().collect::<Vec<_>>());
}

#[test]
fn a_hold_of_every_released_kind_keeps_its_checksum() {
    let keys: BTreeSet<_> = released_kinds().map(|kind| ObjectKey::host(kind, "shop", "web")).collect();
    assert_eq!(object_checksums(&keys).next().unwrap(), "16f02d9d55081185");
}

#[test]
fn every_kind_survives_its_stored_key() {
    for kind in ResourceKind::ALL {
        let key = ObjectKey::host(*kind, "shop", "web");
        assert_eq!(serde_json::from_value::<ObjectKey>(serde_json::json!(key)).unwrap(), key);
    }
}
