//! Arguments of `mcdns explain`.

use std::{net::IpAddr, path::PathBuf};

use clap::{Args, ValueHint};
use mcdns_dns::{OwnerName, RecordType};

use super::{Host, Output, address, examples::EXPLAIN_EXAMPLES, owner_name, record_type};

/// Explain the answer for a name, or the names of a Service, an Ingress or a route.
///
/// For a record with a TrafficPolicy or a drain, it shows each step and the share of each pool.
/// With DIR, it computes from that directory. With --kubeconfig or --context (and as `kubectl mcdns`), it asks a replica
/// in that cluster, or else computes from its objects. Otherwise it asks the local server, or else the current context.
#[derive(Debug, Clone, Args)]
#[command(after_help = EXPLAIN_EXAMPLES)]
pub struct Explain {
    /// Namespace of the object [default: that of the context, else default]
    #[arg(short, long, value_name = "NAMESPACE")]
    pub namespace: Option<String>,
    /// Use this entry of serve.views [default: all, or that of --client]
    #[arg(long, value_name = "NAME", display_order = 100)]
    pub view: Option<String>,
    /// DNS name, or a workload as [KIND/][NAMESPACE/]NAME
    #[expect(rustdoc::broken_intra_doc_links, reason = "the brackets are help text")]
    #[arg(value_name = "NAME", value_parser = owner_name)]
    pub name: OwnerName,
    /// Federation directory [default: query the running server]
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub directory: Option<PathBuf>,
    /// Show what changed, when and why, newest first; requires a running server
    #[arg(long, conflicts_with = "directory")]
    pub history: bool,
    /// Show the answer for a client with this address
    #[arg(long, value_name = "IP", value_parser = address, conflicts_with = "history")]
    pub client: Option<IpAddr>,
    /// Only this RR type
    #[arg(long = "type", value_name = "TYPE", value_parser = record_type)]
    pub record_type: Option<RecordType>,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = Output::Text)]
    pub output: Output,
    /// Admin address of the running server: ADDR:PORT or a URL [default: 127.0.0.1:8080]
    #[arg(long, value_name = "URL")]
    pub admin: Option<String>,
    /// Where the host is.
    #[command(flatten)]
    pub host: Host,
}
