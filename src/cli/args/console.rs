//! Arguments of `mcdns status`, `mcdns findings`, `mcdns sites` and `mcdns dashboard`.

use std::net::SocketAddr;

use clap::Args;

use super::{Host, Output, socket_address};

/// Show what is down, check the installation, and list each cluster's share of the answers.
///
/// Asks the current context, or else the local server. The verdict is ok, warning or error; an error has exit code 1.
#[derive(Debug, Clone, Args)]
#[command(after_help = STATUS_EXAMPLES)]
pub struct Status {
    /// Use this entry of serve.views [default: the last]
    #[arg(long, value_name = "NAME", display_order = 100)]
    pub view: Option<String>,
    /// Show and count only the problems of this owner [default: both]
    #[arg(long, value_name = "SCOPE", value_parser = ["installation", "namespaces"])]
    pub scope: Option<String>,
    /// Show and count only the problems of the workloads in this namespace
    #[arg(short, long, value_name = "NAMESPACE", value_parser = mcdns_control::join::object_name, conflicts_with = "scope")]
    pub namespace: Option<String>,
    /// List every outage, problem and consequence
    #[arg(long)]
    pub all: bool,
    /// Show the status again whenever it changes
    #[arg(short, long, conflicts_with = "wait")]
    pub watch: bool,
    /// Wait until no error remains
    #[arg(long)]
    pub wait: bool,
    /// With --wait: give up after this time [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = super::members::time, requires = "wait")]
    pub timeout: Option<std::time::Duration>,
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

/// List the findings of a running server, errors first.
///
/// Chooses the server as `mcdns status` does. Exit code 1 means that an error is listed.
#[derive(Debug, Clone, Args)]
#[command(after_help = FINDINGS_EXAMPLES)]
pub(crate) struct Findings {
    /// Only findings of this severity
    #[arg(long, value_name = "SEVERITY", value_parser = ["error", "warning", "info"])]
    pub(crate) severity: Option<String>,
    /// Only findings about the workloads in this namespace
    #[arg(short, long, value_name = "NAMESPACE", value_parser = mcdns_control::join::object_name)]
    pub(crate) namespace: Option<String>,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = Output::Text)]
    pub(crate) output: Output,
    /// Ask the server at this admin address: ADDR:PORT or a URL
    #[arg(long, value_name = "URL", conflicts_with_all = ["kubeconfig", "context"])]
    pub(crate) admin: Option<String>,
    /// Where the host is.
    #[command(flatten)]
    pub(crate) host: Host,
}

/// List the linked sites: role, clusters, last report, differences, and who publishes.
///
/// Reads the host cluster of a server site. With --admin, or without Kubernetes, it asks the running server.
#[derive(Debug, Clone, Args)]
#[command(after_help = SITES_EXAMPLES)]
pub(crate) struct Sites {
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = Output::Text)]
    pub(crate) output: Output,
    /// Ask the server at this admin address: ADDR:PORT or a URL
    #[arg(long, value_name = "URL", conflicts_with_all = ["kubeconfig", "context"])]
    pub(crate) admin: Option<String>,
    /// Where the host is.
    #[command(flatten)]
    pub(crate) host: Host,
}

/// Open the web console in a browser.
///
/// Forwards a local port to a replica in the host cluster until it is interrupted. With --admin, or without Kubernetes,
/// it opens the console of the running server directly.
#[derive(Debug, Clone, Args)]
#[command(after_help = DASHBOARD_EXAMPLES)]
pub struct Dashboard {
    /// Local address of the port forward [default: 127.0.0.1:8484, if free]
    #[arg(long, value_name = "ADDR:PORT", value_parser = socket_address, conflicts_with = "admin")]
    pub listen: Option<SocketAddr>,
    /// Only print the address
    #[arg(long)]
    pub no_browser: bool,
    /// Open the server at this admin address: ADDR:PORT or a URL
    #[arg(long, value_name = "URL", conflicts_with_all = ["kubeconfig", "context"])]
    pub admin: Option<String>,
    /// Where the host is.
    #[command(flatten)]
    pub host: Host,
}

const STATUS_EXAMPLES: &str = "\
Examples:
  mcdns status --context host
      Show the federation as its leader sees it
  mcdns status -n shop --watch
      Follow the workloads of one namespace
  mcdns status --admin 127.0.0.1:8080 -o json
      Ask one server, and print JSON";

const FINDINGS_EXAMPLES: &str = "\
Examples:
  mcdns findings --context host
      List the findings of the leader
  mcdns findings --severity warning --admin 127.0.0.1:8080 -o json
      Print the warnings of one server as JSON";

const SITES_EXAMPLES: &str = "\
Examples:
  mcdns sites --context tokyo
      List the sites as tokyo knows them
  mcdns sites --admin 127.0.0.1:8080 -o json
      Ask one server, and print JSON";

const DASHBOARD_EXAMPLES: &str = "\
Examples:
  mcdns dashboard --context host
      Open the console of the federation
  mcdns dashboard --listen 127.0.0.1:9000 --no-browser
      Forward this port to the current context, and print the address";
