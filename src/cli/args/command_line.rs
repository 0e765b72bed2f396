//! The top level of the command line.

use std::path::Path;

use clap::{
    Args, Parser, Subcommand,
    builder::styling::{AnsiColor, Styles},
};

use super::{
    Check, Clusters, Common, Completions, Cordon, Dashboard, Demo, Dnssec, Drain, Explain, Findings, Host, Join,
    Listening, Lookup, Plan, Records, Release, Run, Serve, Server, Settings, Simulate, Sites, SkyDns, Status, Uncordon,
    Undrain, Unjoin,
    examples::TOP_EXAMPLES,
    link::{Coordinator, Link, Unlink},
};
use crate::settings::Flags;

const STYLES: Styles = Styles::styled()
    .header(AnsiColor::Green.on_default().bold())
    .usage(AnsiColor::Green.on_default().bold())
    .literal(AnsiColor::Cyan.on_default().bold())
    .placeholder(AnsiColor::Cyan.on_default());

/// Adds the program's description to a parser.
pub(crate) trait Describe {
    fn describe(self) -> Self;
}

impl Describe for clap::Command {
    fn describe(self) -> Self {
        self.version(concat!(env!("CARGO_PKG_VERSION"), " (", env!("SOURCE_COMMIT"), ")"))
            .about("Authoritative DNS for federated Kubernetes clusters")
            .long_about(
                "mcdns watches the member clusters of a federation for Services and Ingresses that are reachable, and \
                 serves DNS records for them at three levels: availability zone, region, global. It is an \
                 authoritative DNS server with no external dependencies.",
            )
            .after_help(TOP_EXAMPLES)
            .styles(STYLES)
            .subcommand_required(true)
            .arg_required_else_help(true)
            .max_term_width(110)
    }
}

/// What this program was asked to do.
#[derive(Debug, Parser)]
#[command(name = "mcdns", describe())]
pub struct CommandLine {
    /// Flags that every command knows.
    #[command(flatten)]
    pub(crate) common: Common,
    /// What to do.
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// What to do. The documentation of each struct is its help.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Demo(Demo),
    Run(Run),
    Serve(Serve),
    Records(InView<Records>),
    Check(InView<Check>),
    Lookup(LookupArguments),
    Explain(InView<Explain>),
    Simulate(Simulate),
    Plan(Plan),
    Status(InView<Status>),
    Findings(Findings),
    Dashboard(Dashboard),
    Clusters(Clusters),
    Sites(Sites),
    Join(Join),
    Unjoin(Unjoin),
    Link(Link),
    Unlink(Unlink),
    Coordinator(Coordinator),
    Cordon(Cordon),
    Uncordon(Uncordon),
    Drain(Drain),
    Undrain(Undrain),
    Release(Release),
    Dnssec(Dnssec),
    Settings(Settings),
    Completions(Completions),
}

// Adds `--view` to the released arguments of a command. A doc comment would replace the help of that command.
#[derive(Debug, Args)]
pub(crate) struct InView<T: Args> {
    /// Use this entry of serve.views [default: the last; explain shows all, or that of --client]
    #[arg(long, value_name = "NAME", display_order = 100)]
    pub(crate) view: Option<String>,
    #[command(flatten)]
    pub(crate) command: T,
}

impl<T: Args> From<T> for InView<T> {
    fn from(command: T) -> Self {
        Self { view: None, command }
    }
}

// Extends the released arguments of `lookup`, as `InView` does.
#[derive(Debug, Args)]
pub(crate) struct LookupArguments {
    /// Count REFUSED as success, to test only that the servers respond
    #[arg(long, display_order = 100)]
    pub(crate) allow_refused: bool,
    #[command(flatten)]
    pub(crate) command: Lookup,
}

impl From<Lookup> for LookupArguments {
    fn from(command: Lookup) -> Self {
        Self { allow_refused: false, command }
    }
}

impl CommandLine {
    /// The settings given by flags and arguments.
    pub(crate) fn flags(&self) -> Flags {
        let no_server = Server::default();
        let no_listeners = Listening::default();
        let (directory, server, listening) = match &self.command {
            Command::Run(run) => (run.directory.as_ref(), &run.server, &run.server.listening),
            Command::Demo(demo) => (None, &no_server, &demo.listening),
            Command::Serve(serve) => (None, &serve.server, &serve.server.listening),
            Command::Settings(settings) => (None, &settings.server, &settings.server.listening),
            Command::Records(records) => (records.command.directory.as_ref(), &no_server, &no_listeners),
            Command::Explain(explain) => (explain.command.directory.as_ref(), &no_server, &no_listeners),
            Command::Simulate(simulate) => (simulate.directory.as_ref(), &no_server, &no_listeners),
            Command::Plan(plan) => (plan.directory.as_ref(), &no_server, &no_listeners),
            _ => (None, &no_server, &no_listeners),
        };
        let no_host = Host::default();
        let no_skydns = SkyDns::default();
        let (host, host_only, skydns) = match &self.command {
            Command::Run(run) => (&run.host, run.host_only, &run.skydns),
            _ => (&no_host, false, &no_skydns),
        };
        Flags {
            directory: directory.cloned(),
            state_dir: server.state_dir.clone(),
            hosts: self.common.hosts.clone(),
            kubeconfig: host.kubeconfig.clone(),
            context: host.context.clone(),
            host_only,
            skydns: skydns.skydns.clone(),
            skydns_zones: skydns.skydns_zone.clone(),
            system_namespace: self.host().and_then(|host| host.kubefed_namespace.clone()),
            listen: listening.listen.clone(),
            admin: listening.admin,
            log_format: self.common.log_format,
        }
    }

    /// The flags that select the host cluster, for commands that read a federation.
    fn host(&self) -> Option<&Host> {
        match &self.command {
            Command::Run(run) => Some(&run.host),
            Command::Records(records) => Some(&records.command.host),
            Command::Lookup(lookup) => Some(&lookup.command.host),
            Command::Explain(explain) => Some(&explain.command.host),
            Command::Clusters(clusters) => Some(&clusters.host),
            Command::Sites(sites) => Some(&sites.host),
            Command::Simulate(simulate) => Some(&simulate.host),
            _ => None,
        }
    }

    /// The path of the settings file, if one is given.
    pub(crate) fn settings_file(&self) -> Option<&Path> {
        self.common.settings.as_deref()
    }
}
