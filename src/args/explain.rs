//! Arguments of `mcdns explain`.

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
};

use clap::{ArgMatches, Args, Command, FromArgMatches, ValueHint};
use mcdns_core::dns::{OwnerName, RecordType};

use super::{Host, Output, address, examples::EXPLAIN_EXAMPLES, owner_name, record_type};

/// Arguments of `mcdns explain`.
#[derive(Debug, Clone)]
pub struct Explain {
    /// Name to explain.
    pub name: OwnerName,
    /// Federation directory; without one, a running server is asked.
    pub directory: Option<PathBuf>,
    /// Whether to show the changes of the name.
    pub history: bool,
    /// Address of the client whose answer is shown.
    pub client: Option<IpAddr>,
    /// The only RR type to show.
    pub record_type: Option<RecordType>,
    /// Output format.
    pub output: Output,
    /// The value of `--admin` if it is a socket address. Overrides `admin_url`.
    pub admin: Option<SocketAddr>,
    /// Any other value of `--admin`.
    pub admin_url: Option<String>,
    /// Where the host is.
    pub host: Host,
}

impl Explain {
    /// The server to ask, as an address or a URL.
    pub(crate) fn server(&self) -> Option<String> {
        self.admin.map(|address| address.to_string()).or_else(|| self.admin_url.clone())
    }
}

// `--admin` fills one of two fields, which clap cannot derive.
impl FromArgMatches for Explain {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        ExplainFlags::from_arg_matches(matches).map(Self::from)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        let (admin, Self { name, directory, history, client, record_type, output, host, .. }) =
            (self.server(), self.clone());
        let mut flags = ExplainFlags { name, directory, history, client, record_type, output, admin, host };
        flags.update_from_arg_matches(matches)?;
        *self = flags.into();
        Ok(())
    }
}

impl Args for Explain {
    fn augment_args(command: Command) -> Command {
        ExplainFlags::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        ExplainFlags::augment_args_for_update(command)
    }
}

/// Explain the answer for a name: record, clusters, targets, and what was excluded and why.
///
/// For a record with a TrafficPolicy or a drain, it shows each step and the share of each pool.
/// With DIR, it computes from that directory. With --kubeconfig or --context (and as `kubectl mcdns`), it asks a replica
/// in that cluster, or else computes from its objects. Otherwise it queries the running server at its admin address.
#[derive(Debug, Clone, Args)]
#[command(after_help = EXPLAIN_EXAMPLES)]
struct ExplainFlags {
    /// Name to explain
    #[arg(value_name = "NAME", value_parser = owner_name)]
    name: OwnerName,
    /// Federation directory [default: query the running server]
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    directory: Option<PathBuf>,
    /// Show what changed, when and why, newest first; requires a running server
    #[arg(long, conflicts_with = "directory")]
    history: bool,
    /// Show the answer for a client with this address
    #[arg(long, value_name = "IP", value_parser = address, conflicts_with = "history")]
    client: Option<IpAddr>,
    /// Only this RR type
    #[arg(long = "type", value_name = "TYPE", value_parser = record_type)]
    record_type: Option<RecordType>,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = Output::Text)]
    output: Output,
    /// Admin address of the running server: ADDR:PORT or a URL [default: 127.0.0.1:8080]
    #[arg(long, value_name = "URL")]
    admin: Option<String>,
    /// Where the host is.
    #[command(flatten)]
    host: Host,
}

impl From<ExplainFlags> for Explain {
    fn from(flags: ExplainFlags) -> Self {
        let ExplainFlags { name, directory, history, client, record_type, output, admin: server, host } = flags;
        let admin = server.as_deref().and_then(|text| text.parse().ok());
        let admin_url = server.filter(|_| admin.is_none());
        Self { name, directory, history, client, record_type, output, admin, admin_url, host }
    }
}
