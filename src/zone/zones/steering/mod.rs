//! Steering: the names whose answers are chosen for each query, by weight, proximity, client rules or the progress of a
//! drain.
//!
//! | File | Job |
//! |---|---|
//! | `table.rs` | the persistent hash table of names |
//! | `encoded.rs` | a name's pools, encoded for the wire |
//! | `by_rule.rs` | the same for each client rule, and which of them a client gets |
//! | `lookup.rs` | whether the table or the zone answers a query |
//! | `choose.rs` | the steps of one answer |
//! | `draw.rs` | random and hashed choices |
//! | `explain.rs` | the shares that those steps give |

mod by_rule;
mod choose;
mod draw;
mod encoded;
mod explain;
mod lookup;
mod table;

pub use choose::{Chooser, Chosen, Requester, Window};
pub use encoded::EncodedPool;
pub use explain::{PoolShare, drain_position, explain_steering};
pub use lookup::Steered;
pub use table::SteeringTable;
