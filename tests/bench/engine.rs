//! Wraps the engine's API in one place, so that the benchmarks measure the same work when that API changes.

use anyhow::Context;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_engine::{Engine, Setup};
use mcdns_model::Observation;
use mcdns_zone::Entry;

/// The engine as `mcdns run` uses it, without any I/O.
#[derive(Debug)]
pub(crate) struct Computation(Engine);

impl Computation {
    /// Returns an empty computation.
    pub(crate) fn new() -> Self {
        Self(Engine::new(Setup::default()))
    }

    /// Applies observations, and returns true if any answer changed. Afterwards, the snapshot is ready to be served.
    pub(crate) fn observe(&mut self, observations: &[Observation]) -> anyhow::Result<bool> {
        let update = self.0.step(observations, None);
        if let Some(error) = update.refused.into_iter().next() {
            return Err(error).context("the snapshot refuses what was computed");
        }
        Ok(!update.patch.is_empty())
    }

    /// Returns the number of names in the zone that have addresses.
    pub(crate) fn names(&self, apex: &str) -> anyhow::Result<usize> {
        let apex: OwnerName = apex.parse().context("the apex is no name")?;
        let zone = self.0.default_view().snapshot().zone(&apex).context("the zone is not served")?;
        let has_addresses = |entry: &Entry| {
            entry.rrsets.iter().any(|rrset| matches!(rrset.record_type, RecordType::A | RecordType::AAAA))
        };
        Ok(zone.entries().filter(|(_, entry)| has_addresses(entry)).count())
    }
}
