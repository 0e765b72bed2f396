//! A *destination* is one entry of the setting `publish.to`: a publisher with its zones and options.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_engine::EmptyLevels;
use mcdns_plan::PlanOptions;

use crate::Publisher;

/// One entry of `publish.to`, with its publisher.
#[derive(Clone)]
pub struct Destination {
    /// The publisher.
    pub publisher: Arc<dyn Publisher>,
    /// Apexes of the zones to publish.
    pub zones: Vec<OwnerName>,
    /// Zones that other destinations publish to the same provider. If the provider stores such a zone together with a
    /// parent in `zones`, this destination does not touch its names.
    pub beside: Vec<Neighbour>,
    /// Which kinds of change are allowed, and whether unowned records are adopted.
    pub options: PlanOptions,
    /// How to publish a regional or availability zone name that has no addresses.
    pub empty_levels: EmptyLevels,
}

impl std::fmt::Debug for Destination {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Destination").field("publisher", &self.publisher.name()).finish_non_exhaustive()
    }
}

impl Destination {
    /// Every zone that is published to this provider, for [`PublishedZone::beside`](crate::PublishedZone::beside).
    pub fn neighbours(&self) -> impl Iterator<Item = Neighbour> {
        let own = self.zones.iter().map(|apex| Neighbour { apex: apex.clone(), publisher: self.publisher.clone() });
        own.chain(self.beside.iter().cloned())
    }
}

/// Another zone that is published to the same provider, possibly with other settings.
#[derive(Clone)]
pub struct Neighbour {
    /// The zone's name.
    pub apex: OwnerName,
    /// The zone's publisher.
    pub publisher: Arc<dyn Publisher>,
}
