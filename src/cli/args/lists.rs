//! Arguments of `mcdns names`, `mcdns history` and `mcdns version`.

use clap::{
    Args,
    builder::{NonEmptyStringValueParser, PossibleValue, PossibleValuesParser},
};
use mcdns_control::join::object_name;

use super::{Host, Output};

/// The flags that choose the server to ask.
#[derive(Debug, Clone, Args)]
pub(crate) struct ServerFlags {
    /// Ask the server at this admin address: ADDR:PORT or a URL
    #[arg(long, value_name = "URL", conflicts_with_all = ["kubeconfig", "context"])]
    pub(crate) admin: Option<String>,
    #[command(flatten)]
    pub(crate) host: Host,
}

/// List the names of a running server, with their state and the share of each cluster.
///
/// A region or availability zone name is listed only if TEXT is its full name. Chooses the server as `mcdns status`
/// does.
#[derive(Debug, Clone, Args)]
#[command(after_help = NAMES_EXAMPLES)]
pub(crate) struct Names {
    /// Only names that contain each of these texts, or whose workload does
    #[arg(value_name = "TEXT")]
    pub(crate) search: Vec<String>,
    /// Only names of the workloads in this namespace
    #[arg(short, long, value_name = "NAMESPACE", value_parser = object_name)]
    pub(crate) namespace: Option<String>,
    /// Only the names that put a workload in this state; `reduced` includes failed over
    #[arg(long, value_name = "STATE", value_parser = states())]
    pub(crate) state: Option<String>,
    /// Only names that this cluster or external target can serve
    #[arg(long, value_name = "CLUSTER", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) cluster: Option<String>,
    /// Only names for which this cluster or external target fails; can be repeated
    #[arg(long, value_name = "CLUSTER", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) failing: Vec<String>,
    /// Use this entry of serve.views [default: the last, or all with --state or --failing]
    #[arg(long, value_name = "NAME")]
    pub(crate) view: Option<String>,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = Output::Text)]
    pub(crate) output: Output,
    #[command(flatten)]
    pub(crate) server: ServerFlags,
}

const WORKLOAD_STATES: [&str; 4] = ["down", "reduced", "healthy", "unknown"];
/// The values of `state` in the JSON output, which scripts may filter by too.
const NAME_STATES: [&str; 7] =
    ["NoAddresses", "NoReadyEndpoints", "FailedOpen", "AllUnready", "FailedOver", "Degraded", "Healthy"];

fn states() -> PossibleValuesParser {
    let hidden = NAME_STATES.map(|state| PossibleValue::new(state).hide(true));
    PossibleValuesParser::new(WORKLOAD_STATES.map(PossibleValue::new).into_iter().chain(hidden))
}

/// List failovers, lost members, drains, cordons, holds and releases, oldest first.
///
/// Each server has its own timeline. Workloads that move for one cause are one entry. Chooses the server as
/// `mcdns status` does. For the changes of the records at one name, use `mcdns explain NAME --history`.
#[derive(Debug, Clone, Args)]
#[command(after_help = HISTORY_EXAMPLES)]
pub(crate) struct History {
    /// Only entries about this DNS name or workload ([KIND/][NAMESPACE/]NAME), and about its clusters
    #[expect(rustdoc::broken_intra_doc_links, reason = "the brackets are help text")]
    #[arg(value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) name: Option<String>,
    /// Only entries about the workloads of this namespace, and about their clusters
    #[arg(short, long, value_name = "NAMESPACE", value_parser = object_name)]
    pub(crate) namespace: Option<String>,
    /// Only entries about this cluster or external target
    #[arg(long, value_name = "CLUSTER", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) cluster: Option<String>,
    /// Only entries from this time on, such as 2h (ago), 10:02:11 (UTC) or 2027-01-01T10:02:11Z
    #[arg(long, value_name = "TIME")]
    pub(crate) since: Option<String>,
    /// Only entries up to this time
    #[arg(long, value_name = "TIME")]
    pub(crate) until: Option<String>,
    /// Only the entry with this ID, followed by all its workloads
    #[arg(long, value_name = "ID")]
    pub(crate) entry: Option<u64>,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = Output::Text)]
    pub(crate) output: Output,
    #[command(flatten)]
    pub(crate) server: ServerFlags,
}

/// Print the version of this program, and that of a running server.
///
/// Chooses the server as `mcdns status` does. It is an error only if a server that a flag names does not answer.
#[derive(Debug, Clone, Args)]
#[command(after_help = VERSION_EXAMPLES)]
pub(crate) struct Version {
    /// Ask no server
    #[arg(long, conflicts_with_all = ["admin", "kubeconfig", "context"])]
    pub(crate) client: bool,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = Output::Text)]
    pub(crate) output: Output,
    #[command(flatten)]
    pub(crate) server: ServerFlags,
}

const NAMES_EXAMPLES: &str = "\
Examples:
  mcdns names -n shop
      List the names of one namespace
  mcdns names --state down --failing ohio-1 -o json
      Print the names that are down because of a cluster as JSON";

const HISTORY_EXAMPLES: &str = "\
Examples:
  mcdns history --since 2h
      List what has happened in the last two hours
  mcdns history www.example.com --context host
      List the failovers of one name, and the events of its clusters
  mcdns history --entry 17
      List the workloads of one entry";

const VERSION_EXAMPLES: &str = "\
Examples:
  mcdns version --context host
      Compare this program with the installation
  mcdns version --client -o json
      Print only the version of this program, as JSON";
