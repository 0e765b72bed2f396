//! The commands that change the links between sites.

use std::{path::PathBuf, time::Duration};

use clap::{Args, ValueHint};
use mcdns_control::join::object_name;

use super::members::{DryRunOutput, time};

/// Where the sites are.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Clusters")]
pub(crate) struct SiteHosts {
    /// Kubeconfig [default: $KUBECONFIG, else ~/.kube/config]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// System namespace of all sites [default: from the settings, else kube-federation-system]
    #[arg(long, value_name = "NAMESPACE", value_parser = object_name)]
    pub(crate) kubefed_namespace: Option<String>,
}

/// Link installations, so that every server answers for the clusters of all sites.
///
/// Name all servers, and the agents to add or change. Running it again completes an interrupted link and replaces
/// invalid tokens; otherwise it changes nothing. Exit code 1 means that a site has not reported, or was not reached.
#[derive(Debug, Clone, Args)]
#[command(after_help = LINK_EXAMPLES)]
#[expect(clippy::struct_excessive_bools, reason = "independent flags")]
pub(crate) struct Link {
    /// Contexts of all server sites
    #[arg(value_name = "CONTEXT", required_unless_present = "context")]
    pub(crate) servers: Vec<String>,
    /// The same as CONTEXT; repeatable
    #[arg(long, value_name = "CONTEXT")]
    pub(crate) context: Vec<String>,
    /// Context of an agent; repeatable
    #[arg(long, value_name = "CONTEXT")]
    pub(crate) agent: Vec<String>,
    /// Clusters that the agent may report, separated by commas [default: as before, else its KubeFedClusters]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = object_name, requires = "agent")]
    pub(crate) clusters: Option<Vec<String>>,
    /// Namespaces that the agents may report, separated by commas [default: as before, else all]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = object_name, requires = "agent")]
    pub(crate) namespaces: Option<Vec<String>>,
    /// Let the agents report all namespaces again
    #[arg(long, requires = "agent", conflicts_with = "namespaces")]
    pub(crate) all_namespaces: bool,
    /// Continue even if the new limits of an agent withdraw what it reports now
    #[arg(long)]
    pub(crate) withdraw: bool,
    /// Let a rebuilt cluster replace the linked site with its name, and revoke the old cluster's tokens
    #[arg(long)]
    pub(crate) replace: bool,
    /// Use tokens that never expire, so that a site can be unreachable for any time [default: true if one of these
    /// sites has such a token]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) non_expiring_token: Option<bool>,
    /// Read the clusters and print what would be written
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// With --dry-run: print the objects, except for credentials
    #[arg(short, long, value_name = "FORM", value_enum, requires = "dry_run")]
    pub(crate) output: Option<DryRunOutput>,
    /// How long to wait until the servers accept the first reports; 0s does not wait
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "2m")]
    pub(crate) timeout: Duration,
    #[command(flatten)]
    pub(crate) hosts: SiteHosts,
}

/// Remove a site and its clusters from the other sites, also if it is unreachable.
///
/// Configuration that only this site has is first copied to a remaining server, which also takes over if this site is
/// the coordinator. First remove a server from the delegation, and wait for the TTL of the NS records. Exit code 1
/// means that a site has not reported, or was not reached.
#[derive(Debug, Clone, Args)]
#[command(after_help = UNLINK_EXAMPLES)]
pub(crate) struct Unlink {
    /// Name of the site
    #[arg(value_name = "SITE", value_parser = object_name)]
    pub(crate) site: String,
    /// Context of any reachable site; the others are found in the kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT")]
    pub(crate) context: Option<String>,
    /// Continue even if configuration cannot be copied and is lost, or if no host knows the site
    #[arg(long)]
    pub(crate) force: bool,
    /// Copy no configuration, for example because an earlier run has copied it
    #[arg(long)]
    pub(crate) no_copy: bool,
    /// Read the clusters and print what would be copied and deleted
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// How long to wait until the remaining server reports the copied configuration, and the site its unlink
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "1m")]
    pub(crate) timeout: Duration,
    #[command(flatten)]
    pub(crate) hosts: SiteHosts,
}

/// Make a server site the coordinator, also while the present one is lost.
///
/// The coordinator creates DNSSEC keys, advances rollovers, accepts updates of other types than TXT, and publishes to
/// webhook providers.
#[derive(Debug, Clone, Args)]
#[command(after_help = COORDINATOR_EXAMPLES)]
pub(crate) struct Coordinator {
    /// Name of the site
    #[arg(value_name = "SITE", value_parser = object_name)]
    pub(crate) site: String,
    /// Context of any reachable server site [default: the current one]
    #[arg(long, value_name = "CONTEXT")]
    pub(crate) context: Option<String>,
    #[command(flatten)]
    pub(crate) hosts: SiteHosts,
}

const LINK_EXAMPLES: &str = "\
Examples:
  mcdns link ohio tokyo
      Link two servers that have site.join=true; ohio becomes the coordinator
  mcdns link ohio tokyo --agent factory --namespaces shop
      Add an agent that may report one namespace
  mcdns link ohio tokyo --dry-run -o yaml
      Print the objects for GitOps";

const UNLINK_EXAMPLES: &str = "\
Examples:
  mcdns unlink tokyo --context ohio
      Remove tokyo, whether or not it is reachable
  mcdns unlink factory --dry-run
      Print what would be deleted";

const COORDINATOR_EXAMPLES: &str = "\
Examples:
  mcdns coordinator tokyo --context tokyo
      Take over from a lost coordinator
  mcdns coordinator ohio
      Move the role back";
