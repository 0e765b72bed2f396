//! Where clients are, for answers that prefer the nearest pools or follow client rules.
//!
//! ```text
//!   clients.networks, members' Nodes ─► longest prefix ─┐
//!   GeoIP database ─► coordinates ──────────────────────┴─► ClientMap ─► Site ─► Proximity of each pool
//!   GeoIP database ─► countries ─► ClientMap ─► RuleTable ─► the client's rule
//! ```

mod countries;
mod geography;
mod index;
mod map;
mod options;
mod ranges;
mod regions;
mod rules;
mod site;
#[cfg(test)]
mod tests;

pub use geography::{GeoTable, GeoTableBuilder};
pub(crate) use index::{Nearest, SiteIndex};
pub use map::Position;
pub use map::{ClientMap, Member};
pub use options::{ClientNetwork, ClientOptions, Coordinates};
pub(crate) use rules::RuleTable;
pub use site::Proximity;
pub use site::Site;
pub use site::stable_hash;
