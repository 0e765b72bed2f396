//! Where clients are, for answers that prefer the nearest pools.
//!
//! ```text
//!   clients.networks, members' Nodes ─► longest prefix ─┐
//!   GeoIP database ─► coordinates ──────────────────────┴─► ClientMap ─► Site ─► Proximity of each pool
//! ```

mod geography;
mod index;
mod map;
mod options;
mod ranges;
mod regions;
mod site;
#[cfg(test)]
mod tests;

pub use geography::{GeoTable, GeoTableBuilder};
pub(crate) use index::{Nearest, SiteIndex};
pub use map::Position;
pub use map::{ClientMap, Member};
pub use options::{ClientNetwork, ClientOptions, Coordinates};
pub use site::Proximity;
pub use site::Site;
pub use site::stable_hash;
