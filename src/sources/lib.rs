//! Sources of observations.
//!
//! ```text
//!   directory ── files of Kubernetes objects ──┐
//!   hosts ────── a hosts(5) file ──────────────┼──► Observation, Diagnostic ──► runtime
//!   resolver ─── the system's resolvers ───────┤
//!   webhook ──── what external-dns sends ──────┘    (stored first)
//!   skydns ───── keys in etcd ─────────────────► zones that are answered from them
//! ```
//!
//! A source parses its input at the edge and reports typed resources; it makes no decisions and writes nothing. "Cannot be
//! read" is never "empty": the last known state stays until there is definite news. Kubernetes types are confined to
//! this crate, and so are topology labels (`topology.rs`).

#![cfg_attr(test, allow(deprecated, reason = "tests cover the released interface too"))]

pub mod directory;
pub mod hosts;
pub mod inputs;
pub mod kubernetes;
pub mod listener;
pub mod master_file;
pub mod objects;
pub mod resolution;
pub mod resolver;
pub mod skydns;
pub mod webhook;

#[cfg_attr(clippy, deprecated = "the program uses only the successors")]
mod compat;
mod lookup;
mod nacos;
mod topology;

/// The successors of released items, for the crates of mcdns. They are no interface.
#[doc(hidden)]
pub mod internal {
    use std::sync::Arc;

    use mcdns_model::{Object, ObjectKey};

    pub use crate::{
        directory::{batch::FileBatch, strays::unused_hosts_file},
        inputs::geoip::read_geoip,
        kubernetes::{
            batch::KubernetesBatch,
            host_status::member_objects,
            listing::add_inventories,
            site_report::read_report,
            sites::{SiteReader, once::read_sites},
        },
        lookup::{MemberObjects, get_object},
        objects::{
            one::{read_listed, read_objects},
            traffic::validate_drain,
        },
    };

    /// Objects from the state directory. A source keeps them until it has read that they are gone.
    pub type RecoveredObjects = Vec<(ObjectKey, Arc<Object>)>;
}
