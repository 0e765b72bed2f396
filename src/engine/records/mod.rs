//! From claims and exports to names: which RRsets each record gives, which record gets a name, and what changes.
//!
//! | Subject | File |
//! |---|---|
//! | The steps of an update | `engine.rs` |
//! | What a change makes necessary to compute again | `recompute.rs` |
//! | The patch of the snapshot | `difference.rs`, `accept.rs` |
//! | Names, TTLs and levels of one record | `compute.rs`, `record_state.rs` |
//! | Zones, name servers, SOA, delegations, admission | `zones/` |
//! | Precedence among records | `claims.rs` |
//! | Routes and Ingresses that serve one host together | `sharing.rs` |
//! | Precedence of static records, records and DNSEndpoints; empty levels | `compose.rs` |
//! | DNSEndpoints of others; records from dynamic updates | `foreign/`, `dynamic.rs` |
//! | The zone of the MCS API and its views | `cluster_set.rs` |
//! | The views of `serve.views` | `views/` |
//! | Policies, probes and drains | `traffic/` |
//! | This site's report; the clusters of other sites | `report.rs`, `remote.rs` |
//! | The deletion guard | `hold/` |
//! | Names that wait for a resolver or an unknown member | `unsettled.rs`, `partial.rs` |
//! | Deadlines; what survives a restart | `clock.rs`, `memory.rs` |
//! | Output for the controller and for publishers | `status.rs`, `endpoints.rs`, `wanted.rs` |
//! | Output for people | `findings.rs`, `cluster_findings.rs`, `explain.rs`, `causes.rs` |

mod accept;
mod causes;
mod claims;
mod clock;
mod cluster_findings;
mod cluster_set;
mod clusters;
mod compose;
mod compute;
mod cordon;
mod difference;
mod digest;
mod discovered;
mod domains;
mod dynamic;
mod endpoints;
mod engine;
mod explain;
mod findings;
mod foreign;
mod former;
mod hold;
mod host_users;
mod memory;
mod partial;
mod recompute;
mod record_state;
mod remote;
mod report;
mod sharing;
mod status;
mod traffic;
mod unsettled;
mod update;
mod views;
mod wanted;
mod wildcards;
mod wire;
mod zones;

pub use causes::Causes;
pub use clusters::ClusterState;
pub use cordon::CORDON_ANNOTATION;
pub use digest::{ZoneDigests, zone_digest};
pub use dynamic::{DynamicRecords, UpdateTarget};
pub use endpoints::EndpointRrset;
pub use engine::Engine;
pub use explain::{ClusterExplanation, Explanation, RecordExplanation, WrittenConditions};

pub use hold::{DeletionGuard, HoldSummary, Holds, RELEASE_ANNOTATION, SharedHolds};
pub use memory::Memory;
pub use remote::OwnReading;

pub use status::{ClusterEntry, RecordCondition, RecordStatus};
pub use traffic::*;
pub use unsettled::WaitingNames;
pub use update::{NameChange, Update};
pub use views::ViewEngine;
pub use wanted::ChangedNames;
