//! Arguments of `mcdns try`.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use mcdns_control::join::object_name;
use mcdns_dns::OwnerName;

use super::Listening;

/// Serve the names of your own clusters on loopback, without changing anything in them.
///
/// Reads the clusters with your kubeconfig, and gives names to every Service with a load balancer, and to the hosts of
/// Ingresses and routes in the zone. It needs no host cluster, CRD or label, and ignores the settings file and MCDNS_…
/// variables.
#[derive(Debug, Clone, Args)]
#[command(after_help = TRY_EXAMPLES)]
pub(crate) struct Try {
    /// Context of a cluster to read; can be repeated [default: the current one]
    #[arg(long, value_name = "CONTEXT", value_hint = ValueHint::Other)]
    pub(crate) context: Vec<String>,
    /// Zone to serve; without it, the zones of the hosts that were found are listed
    #[arg(long, value_name = "ZONE", value_parser = zone, value_hint = ValueHint::Other)]
    pub(crate) zone: Option<OwnerName>,
    /// File with TrafficPolicies, which is watched for changes; can be repeated
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "zone")]
    pub(crate) policy: Vec<PathBuf>,
    /// Read only this namespace; can be repeated [default: all]
    #[arg(short, long, value_name = "NAMESPACE", value_parser = object_name, value_hint = ValueHint::Other)]
    pub(crate) namespace: Vec<String>,
    /// Kubeconfig [default: $KUBECONFIG, else ~/.kube/config]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) listening: Listening,
}

fn zone(text: &str) -> Result<OwnerName, String> {
    OwnerName::parse_host(text, false).map_err(|error| format!("{error}; write a zone such as example.com"))
}

const TRY_EXAMPLES: &str = "\
Examples:
  mcdns try --context ohio-1 --context tokyo-1
      List the zones of the hosts in two clusters
  mcdns try --context ohio-1 --context tokyo-1 --zone example.com
      Serve their names on 127.0.0.1:5300, and the console on 127.0.0.1:8080
  mcdns try --zone example.com --namespace shop --policy failover.yaml
      Read one namespace of the current context, and apply a TrafficPolicy";
