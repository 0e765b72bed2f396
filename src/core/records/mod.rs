//! From facts to names: which RRsets each record gives, who gets a name, and what changes.
//!
//! The rules are those of KubeFed v0.6.1 with its bugs fixed. Where to find a rule:
//!
//! | rule | file |
//! |---|---|
//! | which clusters count, grace, all down means all up | [`health`](crate::health), [`steering`](crate::steering) |
//! | region and availability zones of a cluster | [`model::Locality`](crate::model::Locality) |
//! | names, TTLs, levels, dnsPrefix, hosts; what is refused or left out | `compute.rs` |
//! | zones, name servers, SOA, delegations | `zones.rs` |
//! | two objects claim one name | `claims.rs` |
//! | precedence of static records, records and foreign RRsets; climbing and withheld levels | `compose.rs` |
//! | RRsets of foreign DNSEndpoints | `foreign.rs` |
//! | the zone of the MCS API and its views | `cluster_set.rs` |
//! | traffic policies, probes and drains | `traffic/` |
//! | the deletion guard | `hold/` |
//! | what made a name change | `causes.rs` |
//! | what is kept over a restart | `memory.rs` |
//! | statuses and conditions | `status.rs` |
//! | DNSEndpoints | `endpoints.rs` |
//! | why a name has its answer | `explain.rs` |
//! | what publishers are told about a name | `wanted.rs` |
//! | names whose contents are not settled yet | `unsettled.rs` |
//! | deadlines, and a clock that is set back | `clock.rs` |
//! | what is kept of a computed record | `record_state.rs` |
//! | records from dynamic updates | `dynamic.rs` |
//! | what depends on what | `engine.rs` |

mod accept;
mod causes;
mod claims;
mod clock;
mod cluster_set;
mod clusters;
mod compose;
mod compute;
mod cordon;
mod digest;
mod discovered;
mod domains;
mod dynamic;
mod endpoints;
mod engine;
mod explain;
mod findings;
mod foreign;
mod hold;
mod host_users;
mod inventories;
mod memory;
mod options;
mod record_state;
mod status;
mod traffic;
mod unsettled;
mod update;
mod wanted;
mod wildcards;
mod wire;
mod zones;

pub use causes::Causes;
pub use clusters::ClusterState;
pub use cordon::CORDON_ANNOTATION;
pub use digest::{ZoneDigests, zone_digest};
pub use dynamic::{DynamicRecords, UpdateTarget, why_not_updatable};
pub use endpoints::EndpointRrset;
pub use engine::Engine;
pub use explain::{ClusterExplanation, Explanation, RecordExplanation};
pub use foreign::foreign_rrset;
pub use hold::{DeletionGuard, HoldSummary, Holds, RELEASE_ANNOTATION, SharedHolds};
pub use memory::Memory;
pub use options::{
    DEFAULT_TTL, EmptyLevels, INFRASTRUCTURE_TTL, NameServer, Options, SoaOptions, StaticZone, StatusEntries,
    ZoneOptions,
};
pub use status::{ClusterEntry, RecordCondition, RecordStatus};
pub use traffic::*;
pub use unsettled::WaitingNames;
pub use update::{NameChange, Update};
pub use wanted::ChangedNames;
