//! Arguments of `mcdns pin` and `mcdns failback`.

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
/// that. Just after a failover, it first waits for the pin. It needs only the rights to get and patch that policy. The
/// exit code is 1 if it refuses, or if a pin does not form or end in time. If the policy is a file, write `resume` there
/// instead; `mcdns findings` shows the ID.
#[derive(Debug, Clone, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Failback {
    /// The TrafficPolicy, as [NAMESPACE/]NAME
    #[arg(value_name = "POLICY", value_parser = policy)]
    pub(crate) policy: String,
    /// Its namespace [default: that of the context]
    #[arg(long, short, value_name = "NAMESPACE", value_parser = object_name)]
    pub(crate) namespace: Option<String>,
    /// End the pins even if this site sees no healthy pool in an earlier tier, or another site has other tiers
    #[arg(long)]
    pub(crate) force: bool,
    /// Show what would move, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Where the host is.
    #[command(flatten)]
    pub(crate) host: Host,
}

const PIN_EXAMPLES: &str = "\
Examples:
  mcdns pin db -n shop --to tokyo --dry-run
      Check that tokyo can be pinned
  mcdns pin db -n shop --to tokyo
      Keep clients away from the old primary, before you promote the standby";

/// Move traffic to a standby of a TrafficPolicy with `failback: Manual`, and keep it there.
///
/// Writes the cluster and the time to spec.failover.pin, and waits until the status shows the pin. The earlier tiers
/// leave the answers at once, even if the standby is not ready. Linked sites follow; the command names those that have
/// not confirmed the pin. `mcdns failback` ends the pin. It needs only the rights to get and patch that policy. The
/// exit code is 1 if it refuses, or if the pin does not apply in time.
#[derive(Debug, Clone, Args)]
#[command(after_help = PIN_EXAMPLES)]
pub(crate) struct Pin {
    /// The TrafficPolicy, as [NAMESPACE/]NAME
    #[arg(value_name = "POLICY", value_parser = policy)]
    pub(crate) policy: String,
    /// Its namespace [default: that of the context]
    #[arg(long, short, value_name = "NAMESPACE", value_parser = object_name)]
    pub(crate) namespace: Option<String>,
    /// A cluster or external target after the first tier
    #[arg(long, value_name = "CLUSTER", value_parser = object_name)]
    pub(crate) to: String,
    /// Show what would move, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Where the host is.
    #[command(flatten)]
    pub(crate) host: Host,
}

fn policy(text: &str) -> Result<String, String> {
    let parts: Result<Vec<_>, _> = text.splitn(2, '/').map(object_name).collect();
    Ok(parts?.join("/"))
}
