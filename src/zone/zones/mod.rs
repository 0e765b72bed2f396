//! What is served, and how a question finds its answer.
//!
//! ```text
//!   Patch ──► Snapshot ──► Zone ──► Table ──► shards of nodes, RRsets encoded for the wire
//!                │                    ▲
//!   QueryName ───┴── find_zone ── lookup ──► Outcome (RRset, alias, climb, referral, negative)
//! ```
//!
//! Most zones store their RRsets in a hash table, whose *shards* are blocks of *nodes*, one node for each name. Zones
//! that compute their answers instead, such as SkyDNS zones, are [`OtherZone`]s. A *climb* is the synthesised CNAME
//! from a region or availability zone name without records to the level above.
//!
//! A [`Snapshot`] has all served zones, and a `Patch` lists changes to them. A snapshot is a value: [`Snapshot::apply`]
//! makes the next one and shares what did not change, so that readers take no lock and a change costs what it touches.
//! Looking up allocates nothing. Chains of aliases are joined by the caller, name by name, since they may lead through
//! several zones.

pub mod assembly;
mod difference;
mod expansion;
mod levels;
mod load;
mod lookup;
mod node;
mod other;
mod overlay;
mod patch;
mod prefetch;
mod presigned;
mod query_name;
mod rotation;
mod shared_records;
mod signer;
mod snapshot;
mod split;
mod steering;
mod table;
mod transparent;
mod views;
mod zone;

#[cfg(test)]
mod tests;

pub use difference::ZoneDifference;
pub use expansion::{ZoneCursor, ZoneRecord};
pub use lookup::{Climb, Miss, Negative, Outcome};
pub use node::EncodedRrset;

pub use other::{Elsewhere, Mark, OtherQuestion, OtherZone, Part, RecordRef, Records, Verdict};
pub use patch::{Entry, Generation, Levels, Patch, ZonePatch};
pub use presigned::Claim;
pub use query_name::QueryName;
pub(crate) use query_name::{child_hash, name_hash};
pub use signer::{Signers, ZoneSigner};
pub use snapshot::{PatchError, Snapshot, Zone};

pub use steering::{
    Chooser, Chosen, EncodedPool, PoolShare, Requester, Steered, SteeringTable, Window, drain_position,
    explain_steering,
};
pub use views::ViewState;
pub use views::{ClientView, Views};
pub use zone::AuthoritativeZone;
