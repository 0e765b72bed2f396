//! Where clients are, for answers that prefer the nearest pools or follow client rules.
//!
//! ```text
//!   clients.networks, members' Nodes ─► longest prefix ─┐
//!   GeoIP database ─► coordinates ──────────────────────┴─► ClientMap ─► Position ─► Proximity of each pool
//!   GeoIP database ─► countries ─► ClientMap ─► RuleTable ─► the client's rule
//! ```

mod area;
mod countries;
mod geography;
mod index;
mod location;
mod map;
mod options;
mod ranges;
mod regions;
mod rules;
#[cfg(test)]
mod tests;

pub use area::Area;
pub use geography::{GeoTable, GeoTableBuilder};
pub(crate) use index::{LocationIndex, Nearest};
pub use location::{HashedLocation, Proximity, stable_hash};
pub use map::Position;
pub use map::{ClientMap, Member};
pub use options::{ClientNetwork, ClientOptions, Coordinates};
pub(crate) use rules::RuleTable;
