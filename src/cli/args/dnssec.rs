//! The arguments of `dnssec`.

use clap::{Args, ValueEnum};

use super::{Host, Output};

const EXAMPLES: &str = "\
Examples:
  mcdns dnssec status
  mcdns dnssec ds example.com
  mcdns dnssec rollover example.com --context host";

/// Show the DNSSEC keys of zones, print their DS records, or replace a key.
///
/// Asks a replica in the host cluster; with --admin, or without Kubernetes, it asks the running server directly. Exit
/// code 1 means that a zone has a problem with its keys.
#[derive(Debug, Clone, Args)]
#[command(after_help = EXAMPLES)]
pub struct Dnssec {
    /// What to do
    #[arg(value_enum)]
    pub action: DnssecAction,
    /// The zone [default: all that are signed online]
    #[arg(required_if_eq_any([("action", "rollover"), ("action", "new-key"), ("action", "adopt")]))]
    pub zone: Option<String>,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = Output::Text)]
    pub output: Output,
    /// Ask the server at this admin address: ADDR:PORT or a URL
    #[arg(long, value_name = "URL", conflicts_with_all = ["kubeconfig", "context"])]
    pub admin: Option<String>,
    /// Where the host is.
    #[command(flatten)]
    pub host: Host,
}

/// What `dnssec` does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DnssecAction {
    /// Show the keys, and what a rollover waits for
    Status,
    /// Print the DS record that the parent zone should have now
    Ds,
    /// Add a new key; the old one is removed once the parent has the new DS
    Rollover,
    /// Replace lost keys; the zone fails validation until the parent has the new DS
    NewKey,
    /// End a conflict: make the stored keys those of the zone, and discard all others
    Adopt,
}
