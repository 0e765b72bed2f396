//! Sources of observations.
//!
//! ```text
//!   directory ── files of Kubernetes objects ──┐
//!   hosts ────── a hosts(5) file ──────────────┼──► Observation, Finding ──► core
//!   resolver ─── the system's resolvers ───────┤
//!   webhook ──── what external-dns sends ──────┘    (stored by a `Keeper` first)
//!   skydns ───── keys in etcd ─────────────────► zones that are answered from them
//! ```
//!
//! A source parses its input at the edge and hands over facts; it makes no decisions and writes nothing. "Cannot be
//! read" is never "empty": the last known state stays until there is definite news. Kubernetes types are confined to
//! this crate, and so are topology labels (`topology.rs`).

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

mod nacos;
mod topology;
