//! Remembers in which zones publishers hold deletions, so that the next leader does not apply them.
//!
//! For a zone that this replica writes, its publisher decides. For all others, the holds `ConfigMap` does.

use mcdns_dns::OwnerName;
use mcdns_engine::SharedHolds;
use mcdns_model::{collections::SortedMap, hold::PublisherHolds};
use serde_json::json;

use super::State;
use crate::journal::PUBLISHER_HOLDS_NOTE;

/// Whether deletions are held, for each publisher and zone that this replica writes.
pub(super) type WrittenZones = SortedMap<(String, OwnerName), bool>;

impl State {
    /// The zones in which publishers hold deletions.
    pub fn publisher_holds(&self) -> &PublisherHolds {
        &self.publisher_holds
    }

    /// What this replica shares through the holds `ConfigMap`.
    pub fn holds_to_share(&self) -> SharedHolds {
        let mut holds = self.engine.inspect().shared_holds();
        holds.publishers.clone_from(&self.publisher_holds);
        holds
    }

    /// Corrects the remembered holds by what this replica's publishers report, and saves them.
    pub(super) fn update_publisher_holds(&mut self) {
        for ((publisher, apex), is_held) in &self.written_zones {
            self.publisher_holds.set(publisher, apex, *is_held);
        }
        self.journal.record_note(PUBLISHER_HOLDS_NOTE, json!(self.publisher_holds));
    }
}
