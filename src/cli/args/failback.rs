//! Arguments of `mcdns failback`.

use clap::Args;
use mcdns_control::join::object_name;

use super::Host;

const EXAMPLES: &str = "\
Examples:
  mcdns failback db -n shop --dry-run
      Show since when the failback has been waiting, and what would move
  mcdns failback db -n shop
      Return the traffic to the preferred tier at all sites";

/// Return traffic to the preferred tier of a TrafficPolicy with `failback: Manual`.
///
/// Ends the pins in the policy's status by writing their IDs to spec.failover.resume, and waits until the status shows
/// that. It needs only the rights to get and patch that policy. The exit code is 1 if it refuses, or if the pins do not
/// end in time. If the policy is a file, write `resume` there instead; `mcdns findings` shows the ID.
#[derive(Debug, Clone, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Failback {
    /// Name of the TrafficPolicy
    #[arg(value_name = "POLICY", value_parser = object_name)]
    pub(crate) policy: String,
    /// Its namespace [default: that of the context]
    #[arg(long, short, value_name = "NAMESPACE", value_parser = object_name)]
    pub(crate) namespace: Option<String>,
    /// End the pins even if this site sees no healthy pool in an earlier tier
    #[arg(long)]
    pub(crate) force: bool,
    /// Show what would move, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Where the host is.
    #[command(flatten)]
    pub(crate) host: Host,
}
