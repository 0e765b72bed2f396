//! mcdns: the DNS of a federation of Kubernetes clusters.
//!
//! The one place where everything meets: arguments, settings, and a page of wiring per command. Whatever is
//! worth a unit test of its own lives in the library crates.

pub mod args;
pub mod commands;
pub mod output;
pub mod telemetry;

pub use mcdns_config as settings;
