//! The top level of the command line.

use std::{env, ffi::OsString, path::Path};

use clap::{
    Args, CommandFactory, FromArgMatches as _, Parser, Subcommand,
    builder::styling::{AnsiColor, Styles},
};

use super::{
    Check, Clusters, Common, Completions, Cordon, Dashboard, Demo, Dnssec, Drain, Explain, Failback, Findings, History,
    Host, Join, Listening, Lookup, Names, Pin, Plan, Records, Release, Run, Serve, Server, Settings, Simulate, Sites,
    SkyDns, Status, Try, Uncordon, Undrain, Unjoin, Version,
    examples::TOP_EXAMPLES,
    kubectl,
    link::{Coordinator, Link, Unlink},
};
use crate::settings::Flags;

const STYLES: Styles = Styles::styled()
    .header(AnsiColor::Green.on_default().bold())
    .usage(AnsiColor::Green.on_default().bold())
    .literal(AnsiColor::Cyan.on_default().bold())
    .placeholder(AnsiColor::Cyan.on_default());

/// Adds the program's description to a parser.
fn describe(program: clap::Command) -> clap::Command {
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}{{options}}{{after-help}}",
        grouped(&program)
    );
    program
        .help_template(template)
        .version(concat!(env!("CARGO_PKG_VERSION"), " (", env!("SOURCE_COMMIT"), ")"))
        .about("mcdns is DNS for services that run in several Kubernetes clusters.")
        .long_about(None)
        .after_help(TOP_EXAMPLES)
        .styles(STYLES)
        .subcommand_required(true)
        .arg_required_else_help(true)
        .max_term_width(110)
}

/// The commands under their headings in the help.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Serve", &["demo", "try", "run", "serve"]),
    (
        "Inspect",
        &["status", "history", "names", "explain", "findings", "dashboard", "lookup", "records", "plan", "simulate"],
    ),
    ("Members and sites", &["clusters", "join", "unjoin", "sites", "link", "unlink", "coordinator"]),
    ("Operate", &["drain", "undrain", "cordon", "uncordon", "pin", "failback", "release", "dnssec"]),
    ("Configure", &["check", "settings", "completions", "version"]),
];

/// Renders the groups of commands and the heading of the options, because clap has only one list of commands.
fn grouped(program: &clap::Command) -> String {
    let style = STYLES.get_header();
    let group = |(heading, names): (&str, &[&'static str])| {
        let commands = names.iter().filter_map(|name| {
            Some(clap::Command::new(name).about(program.find_subcommand(name)?.get_about()?.clone()))
        });
        let list = clap::Command::new("")
            .subcommands(commands)
            .disable_help_subcommand(true)
            .styles(STYLES)
            .max_term_width(110);
        format!("{}\n", list.help_template(format!("{style}{heading}:{style:#}\n{{subcommands}}")).render_help().ansi())
    };
    format!("{}{style}Options:{style:#}\n", GROUPS.map(group).concat())
}

/// What this program was asked to do.
#[derive(Debug, Args)]
pub struct CommandLine {
    /// Flags that every command knows.
    #[command(flatten)]
    pub(crate) common: Common,
    /// What to do.
    #[command(subcommand)]
    pub(crate) command: Command,
}

impl CommandFactory for CommandLine {
    fn command() -> clap::Command {
        kubectl::add_conventions(describe(Self::augment_args(clap::Command::new("mcdns"))))
    }

    fn command_for_update() -> clap::Command {
        kubectl::add_conventions(describe(Self::augment_args_for_update(clap::Command::new("mcdns"))))
    }
}

impl Parser for CommandLine {
    fn parse() -> Self {
        Self::parse_from(env::args_os())
    }

    fn try_parse() -> Result<Self, clap::Error> {
        Self::try_parse_from(env::args_os())
    }

    fn parse_from<I, T>(words: I) -> Self
    where
        I: IntoIterator<Item = T>,
        T: Into<OsString> + Clone,
    {
        Self::try_parse_from(words).unwrap_or_else(|error| error.exit())
    }

    fn try_parse_from<I, T>(words: I) -> Result<Self, clap::Error>
    where
        I: IntoIterator<Item = T>,
        T: Into<OsString> + Clone,
    {
        let mut program = Self::command();
        let words = kubectl::move_leading_flags(&mut program, words.into_iter().map(Into::into).collect())?;
        let matches = program.try_get_matches_from_mut(words)?;
        Self::from_arg_matches(&matches).map_err(|error| error.format(&mut program))
    }
}

/// What to do. The documentation of each struct is its help.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Demo(Demo),
    Try(Try),
    Run(Run),
    Serve(Serve),
    Records(Records),
    Check(Check),
    Lookup(Lookup),
    Explain(Explain),
    Simulate(Simulate),
    Plan(Plan),
    Status(Status),
    History(History),
    Names(Names),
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
    Pin(Pin),
    Failback(Failback),
    Release(Release),
    Dnssec(Dnssec),
    Settings(Settings),
    Completions(Completions),
    Version(Version),
}

impl CommandLine {
    /// The settings given by flags and arguments.
    pub(crate) fn flags(&self) -> Flags {
        let no_server = Server::default();
        let no_listeners = Listening::default();
        let (directory, server, listening) = match &self.command {
            Command::Run(run) => (run.directory.as_ref(), &run.server, &run.server.listening),
            Command::Demo(demo) => (None, &no_server, &demo.listening),
            Command::Try(trial) => (None, &no_server, &trial.listening),
            Command::Serve(serve) => (None, &serve.server, &serve.server.listening),
            Command::Settings(settings) => (None, &settings.server, &settings.server.listening),
            Command::Records(records) => (records.directory.as_ref(), &no_server, &no_listeners),
            Command::Explain(explain) => (explain.directory.as_ref(), &no_server, &no_listeners),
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
            Command::Records(records) => Some(&records.host),
            Command::Lookup(lookup) => Some(&lookup.host),
            Command::Explain(explain) => Some(&explain.host),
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
