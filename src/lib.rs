//! mcdns: the DNS of a federation of Kubernetes clusters.
//!
//! This crate is the command line: it parses the arguments, loads the settings and connects the library crates.

// There is no module `cli`, because module paths are also log targets, which JSON logs show and log filters select.
#[path = "cli/args/mod.rs"]
pub mod args;
#[path = "cli/commands/mod.rs"]
pub mod commands;
#[path = "cli/output.rs"]
pub mod output;
#[path = "cli/telemetry/mod.rs"]
pub mod telemetry;

pub use args::command_line::CommandLine;
pub use mcdns_config as settings;
