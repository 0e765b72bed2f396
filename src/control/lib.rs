//! All writes of mcdns to Kubernetes. This crate makes no decisions about DNS names.
//!
//! The *engine* computes the names, and the runtime announces each change of its results in a *commit*.
//!
//! ```text
//!   sources: existing objects ────┐           ┌── status of records
//!   sources: health of members ───┤           ├── DNSEndpoints
//!   commit: changed records ──────┼─► writer ─┼── status of KubeFedClusters
//!   commit: published zones ──────┘     ▲     ├── annotation of Domains
//!   lease: leadership ──────────────────┘     └── Events
//! ```
//!
//! * [`controller`] connects all of this to the runtime.
//! * [`desired`] renders the objects of the host from the engine.
//! * [`traffic`] renders the statuses of TrafficPolicies and Drains; [`drain`] manages Drains for commands.
//! * [`lease`] elects the replica that writes. All replicas observe and serve; losing the lease only stops writing.
//! * [`writer`] reconciles the objects of the host with the desired ones, at a bounded rate, and loses no change.
//! * [`events`] writes Kubernetes Events.
//! * [`holds`] shares held deletions between replicas.
//! * [`report`] writes this site's observations to SiteReport objects, for servers that cannot read its clusters.
//! * [`delegate`] checks the callers of the admin API and writes their actions; [`replicas`] finds its Pods.
//! * [`tokens`] renews the credentials for members.
//!
//! # Two versions side by side
//!
//! During an upgrade or a rollback, an old and a new version run together. Their writes do not conflict:
//!
//! * Only the leader writes, whatever its version, and the Lease itself is written by replacing what was
//!   read, so that fields a version does not know survive.
//! * Every version applies with the same field manager ([`MANAGER`]). When a replica of an older version becomes the
//!   leader, it applies the fields that it knows. Server-side apply then removes the fields that only the newer version
//!   knows, because the same manager no longer sets them. That is one write per object and leader change, not a loop:
//!   the replica that lost the lease does not write back, it has stopped writing. Fields of other managers stay.
//! * The writer backs off from objects that other field managers keep changing, but never because of [`MANAGER`].
//! * Digests of what was written are kept in memory only; no version reads another's.
//! * A field that must survive a rollback belongs to a field manager of its own.

pub mod controller;
pub mod copies;
pub mod cordon;
pub mod delegate;
pub mod desired;
pub mod drain;
pub mod events;
pub mod holds;
mod host;
pub mod installation;
pub mod join;
pub mod lease;
pub mod link;
pub mod member_events;
pub mod named;
mod notice;
mod objects;
pub mod orders;
mod pods;
pub mod replicas;
pub mod report;
pub mod sites;
mod time;
pub mod tokens;
pub mod traffic;
pub mod unjoin;
pub mod writer;

pub use desired::{HostObject, RecordObjects, Warning, domain_conditions, host_objects};
pub(crate) use desired::{member_conditions, refuse_domain};
pub use events::{EventCounts, Notice, Recorder, Regarding, recorder};
pub use host::ApiError;
pub use lease::{Leadership, LeaseHandle, LeaseOptions, Stage};
pub use mcdns_crds::FIELD_MANAGER as MANAGER;
pub use writer::{Urgency, WriterHandle, WriterOptions, WriterReport};
