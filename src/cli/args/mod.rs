//! The command line with its help.
//!
//! Parsing yields plain data, which [`crate::settings`] merges with the environment and the settings file. Invalid
//! usage exits with code 2, as in clap. A test parses every example in the help.

mod plan;

use std::{
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
};

use clap::{Arg, Args, CommandFactory, ValueEnum, ValueHint};
use clap_complete::Shell;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_serve::LineFormat;

use crate::{
    output::{Colour, Notation},
    settings::{LOG_FORMATS, parse},
};

#[cfg(test)]
mod advice_tests;
pub(crate) mod command_line;
mod console;
mod dnssec;
mod examples;
mod explain;
mod failback;
mod kubectl;
pub(crate) mod link;
mod lists;
mod members;
mod release;
mod skydns;
mod traffic;
mod trial;

use command_line::CommandLine;
pub use console::{Dashboard, Status};
pub(crate) use console::{Findings, Sites};
pub use dnssec::{Dnssec, DnssecAction};
use examples::{
    CHECK_EXAMPLES, COMPLETIONS_EXAMPLES, DEMO_EXAMPLES, LOOKUP_EXAMPLES, RECORDS_EXAMPLES, RUN_EXAMPLES,
    SERVE_EXAMPLES, SETTINGS_EXAMPLES,
};
pub use explain::Explain;
pub(crate) use failback::{Failback, Pin};
pub(crate) use lists::{History, Names, ServerFlags, Version};
pub use members::{Clusters, ClustersOutput, Cordon, DryRunOutput, Host, Join, TwoClusters, Uncordon, Unjoin};
pub use release::Release;
pub use skydns::SkyDns;
pub use traffic::{Drain, DrainTarget, Simulate, Undrain};
pub(crate) use trial::Try;

pub use plan::{Plan, PlanOutput};

/// Flags that every command knows.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Common options")]
pub struct Common {
    /// Settings file (YAML). Flags and MCDNS_… variables override it
    #[arg(long, global = true, value_name = "FILE", env = "MCDNS_SETTINGS", hide_env_values = true, value_hint = ValueHint::FilePath)]
    pub settings: Option<PathBuf>,

    /// Resolve load balancer host names from this file (/etc/hosts format) instead of DNS
    #[arg(long, global = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub hosts: Option<PathBuf>,

    /// Format of the log on standard error [default: text]
    #[arg(long, global = true, value_name = "FORMAT", value_parser = log_format_parser())]
    pub log_format: Option<LineFormat>,

    /// When to use colours; auto means on a terminal, unless `NO_COLOR` is set
    #[arg(long, global = true, value_name = "WHEN", value_enum, default_value_t = Colour::Auto)]
    pub color: Colour,
}

/// Flags of the commands that answer queries.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Server options")]
pub struct Listening {
    /// DNS listen address (UDP and TCP); can be repeated [default: 127.0.0.1:5300]
    #[arg(long, value_name = "ADDR:PORT", value_parser = socket_address)]
    pub listen: Vec<SocketAddr>,

    /// HTTP listen address for the console, the API, probes and metrics [default: 127.0.0.1:8080, if free]
    #[arg(long, value_name = "ADDR:PORT", value_parser = socket_address)]
    pub admin: Option<SocketAddr>,
}

/// Flags of the commands that answer queries and can keep state.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Server options")]
pub struct Server {
    /// Where to answer.
    #[command(flatten)]
    pub listening: Listening,

    /// Directory for persistent state: last observed objects, SOA serials, IXFR journal and change history
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub state_dir: Option<PathBuf>,
}

/// Serve a built-in demo federation; needs no cluster and no root.
///
/// Writes three clusters in two regions to a temporary directory, starts two HTTP backends on loopback, and prints
/// commands to try. The directory is removed on exit. The demo ignores the settings file and MCDNS_… variables.
#[derive(Debug, Clone, Args)]
#[command(after_help = DEMO_EXAMPLES)]
pub struct Demo {
    /// Listen addresses.
    #[command(flatten)]
    pub listening: Listening,
}

/// Watch a federation and serve its DNS records.
///
/// Without DIR, mcdns watches a Kubernetes host cluster and its members, and keeps the record statuses and DNSEndpoints
/// of the host up to date. DIR is a federation directory: `host/` holds the objects of the host cluster,
/// `members/<cluster>/` those of each member, as `kubectl get -o yaml` prints them. Changes take effect immediately.
#[derive(Debug, Clone, Args)]
#[command(after_help = RUN_EXAMPLES)]
pub struct Run {
    /// Federation directory [default: sources.directory in the settings, else watch Kubernetes]
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub directory: Option<PathBuf>,
    /// The host cluster.
    #[command(flatten)]
    pub host: Host,
    /// Serve read-only from the record statuses in the host cluster, without contacting members
    #[arg(long, help_heading = "Kubernetes options", conflicts_with = "directory")]
    pub host_only: bool,
    /// Keys of SkyDNS.
    #[command(flatten)]
    pub skydns: SkyDns,
    /// Flags of a server.
    #[command(flatten)]
    pub server: Server,
}

/// Serve zone files (RFC 1035 master files) as an authoritative server.
///
/// The apex of each zone is the owner of its SOA. Without `$ORIGIN`, relative names are below the zone that the file is
/// named after, as in `example.com.zone` and `db.example.com`. Changed files are reloaded, and so are those that they
/// include; if a reload fails, the last valid version of the zone is served.
#[derive(Debug, Clone, Args)]
#[command(after_help = SERVE_EXAMPLES)]
pub struct Serve {
    /// Zone files, one per zone
    #[arg(required = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub files: Vec<PathBuf>,
    /// Flags of a server.
    #[command(flatten)]
    pub server: Server,
}

/// Compute the records once and print them to standard output; findings go to standard error.
///
/// The output depends only on the input: no timestamps, serial 1, everything sorted. Exit code 1 means that some
/// desired records are not published.
#[derive(Debug, Clone, Args)]
#[command(after_help = RECORDS_EXAMPLES)]
pub struct Records {
    /// Use this entry of serve.views [default: the last]
    #[arg(long, value_name = "NAME", display_order = 100)]
    pub view: Option<String>,
    /// Federation directory [default: sources.directory in the settings, else the live host cluster]
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath, conflicts_with_all = ["kubeconfig", "context"])]
    pub directory: Option<PathBuf>,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = RecordsOutput::Zone)]
    pub output: RecordsOutput,
    /// Only the zone with this apex; can be repeated
    #[arg(long, value_name = "APEX", value_parser = owner_name)]
    pub zone: Vec<OwnerName>,
    /// Where the host is.
    #[command(flatten)]
    pub host: Host,
}

/// What `records` prints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RecordsOutput {
    /// A zone file for each zone, in canonical order
    Zone,
    /// A List of all objects that would be written to the host cluster, as JSON
    Json,
    /// The same List as YAML
    Yaml,
}

/// Validate federation directories, TrafficPolicies, zone files, settings or a delegation.
///
/// Each finding gives the file, the line and a suggested fix. Exit code 0: no errors. 1: some desired records are not
/// published. 2: an input cannot be opened.
#[derive(Debug, Clone, Args)]
#[command(after_help = CHECK_EXAMPLES)]
pub struct Check {
    /// Use this entry of serve.views [default: the last]
    #[arg(long, value_name = "NAME", display_order = 100)]
    pub view: Option<String>,
    /// With --delegation: read the zone and its linked sites from the host cluster of this context
    #[arg(long, value_name = "CONTEXT", requires = "delegation", display_order = 101)]
    pub context: Option<String>,
    /// With --delegation: the kubeconfig of that host cluster
    #[arg(long, value_name = "FILE", requires = "delegation", display_order = 102)]
    pub kubeconfig: Option<PathBuf>,
    /// With --delegation: the system namespace of that host cluster
    #[arg(long, value_name = "NAMESPACE", value_parser = mcdns_control::join::object_name, requires = "delegation", display_order = 103)]
    pub kubefed_namespace: Option<String>,
    /// Federation directories, or files with TrafficPolicies, zones or settings
    #[arg(required_unless_present = "delegation", value_name = "PATH", value_hint = ValueHint::AnyPath)]
    pub paths: Vec<PathBuf>,
    /// Compare the parent's NS, glue and DS records for APEX with the zone in PATH (or on its own servers), and check
    /// that every server answers
    #[arg(long, value_name = "APEX", value_parser = owner_name)]
    pub delegation: Option<OwnerName>,
    /// With --delegation: query this server of the parent zone; can be repeated [default: those that a resolver finds]
    #[arg(long, value_name = "ADDR", value_parser = server_address, requires = "delegation")]
    pub parent: Vec<SocketAddr>,
    /// With --delegation: query this server of the zone; can be repeated [default: those in its NS records]
    #[arg(long, value_name = "ADDR", value_parser = server_address, requires = "delegation")]
    pub server: Vec<SocketAddr>,
    /// With --delegation: find servers with this resolver [default: the first in /etc/resolv.conf]
    #[arg(long, value_name = "ADDR", value_parser = server_address, requires = "delegation")]
    pub resolver: Option<SocketAddr>,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = Output::Text)]
    pub output: Output,
}

impl Check {
    /// The host cluster, if a flag selects one.
    pub(crate) fn host(&self) -> Option<Host> {
        let flags = [self.context.is_some(), self.kubeconfig.is_some(), self.kubefed_namespace.is_some()];
        flags.contains(&true).then(|| Host {
            kubeconfig: self.kubeconfig.clone(),
            context: self.context.clone(),
            kubefed_namespace: self.kubefed_namespace.clone(),
        })
    }
}

/// Query every server of a name's zone, compare the answers and print them.
///
/// Without --server, queries the `serve.listen` addresses in the settings file; else, with --context or --kubeconfig,
/// the name server of the Domain; else those in the zone's NS records. Exit code 1 means that the servers disagree or that
/// one does not answer. Answers that vary because of a TrafficPolicy are sampled before they are compared.
#[derive(Debug, Clone, Args)]
#[command(after_help = LOOKUP_EXAMPLES)]
pub struct Lookup {
    /// Count REFUSED as success, to test only that the servers respond
    #[arg(long, display_order = 100)]
    pub allow_refused: bool,
    /// Name to look up
    #[arg(value_name = "NAME", value_parser = owner_name)]
    pub name: OwnerName,
    /// RR type [default: A and AAAA]
    #[arg(value_name = "TYPE", value_parser = record_type)]
    pub record_type: Option<RecordType>,
    /// Query this server, as ADDR or ADDR:PORT (default port: 53); can be repeated
    #[arg(long, value_name = "ADDR", value_parser = server_address)]
    pub server: Vec<SocketAddr>,
    /// Print only the data, one line per record, like `dig +short`; the default in a pipe
    #[arg(long, conflicts_with = "table")]
    pub short: bool,
    /// Print a table of each server's response; the default on a terminal
    #[arg(long)]
    pub table: bool,
    /// Where the host is.
    #[command(flatten)]
    pub host: Host,
}

/// Print every setting with its value and origin: default, file, variable or flag.
///
/// Each setting has an environment variable named after its path in the file: `stateDir` is `MCDNS_STATE_DIR`,
/// `admin.listen` is `MCDNS_ADMIN_LISTEN`; lists are comma-separated. Flags override variables, variables override the
/// file. The settings installed in a host cluster are printed only if a flag selects one.
#[derive(Debug, Clone, Args)]
#[command(after_help = SETTINGS_EXAMPLES)]
pub struct Settings {
    /// Where the host is.
    #[command(flatten)]
    pub host: Host,
    /// Print the JSON Schema of the settings file, for editors
    #[arg(long, help_heading = None)]
    pub schema: bool,
    /// Flags of a server.
    #[command(flatten)]
    pub server: Server,
}

/// Print a completion script for a shell to standard output.
#[derive(Debug, Clone, Args)]
#[command(after_help = COMPLETIONS_EXAMPLES)]
pub struct Completions {
    /// The shell
    #[arg(value_name = "SHELL", value_enum)]
    pub shell: Shell,
}

/// How findings and explanations are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Human-readable text
    Text,
    /// Machine-readable output
    Json,
    /// The data of json, as YAML
    Yaml,
}

impl Output {
    /// The syntax of machine-readable output; `None` for text.
    pub(crate) fn notation(self) -> Option<Notation> {
        match self {
            Self::Text => None,
            Self::Json => Some(Notation::Json),
            Self::Yaml => Some(Notation::Yaml),
        }
    }
}

impl Completions {
    /// Writes the script for the name that the program was called by (`kubectl-mcdns` as a plugin).
    pub fn write(&self, program: &str, output: &mut dyn std::io::Write) {
        let mut command = CommandLine::command().mut_subcommands(|command| command.mut_args(without_file_completion));
        clap_complete::generate(self.shell, &mut command, program, output);
    }
}

/// Keeps a shell from offering files for a value that is no path, such as a context. Paths have a hint already.
fn without_file_completion(argument: Arg) -> Arg {
    let is_plain = argument.get_action().takes_values() && argument.get_value_hint() == ValueHint::Unknown;
    if is_plain { argument.value_hint(ValueHint::Other) } else { argument }
}

/// The name under which the program was invoked: `mcdns`, or `kubectl-mcdns` as a plugin.
pub(crate) fn program_name() -> String {
    let path = std::env::args_os().next().map(PathBuf::from);
    let name = path.as_deref().and_then(Path::file_name).and_then(std::ffi::OsStr::to_str);
    name.filter(|name| *name == "kubectl-mcdns").unwrap_or("mcdns").to_owned()
}

fn log_format_parser() -> impl clap::builder::TypedValueParser<Value = LineFormat> {
    use clap::builder::TypedValueParser as _;
    let words = LOG_FORMATS.map(|(word, _)| word);
    clap::builder::PossibleValuesParser::new(words)
        .try_map(|word| parse::word(&word, &LOG_FORMATS).map_err(error_with_help))
}

fn address(text: &str) -> Result<IpAddr, String> {
    parse::address(text).map_err(error_with_help)
}

fn socket_address(text: &str) -> Result<SocketAddr, String> {
    parse::socket_address(text).map_err(error_with_help)
}

/// Parses an address with an optional port, which defaults to 53.
fn server_address(text: &str) -> Result<SocketAddr, String> {
    match parse::address(text) {
        Ok(address) => Ok(SocketAddr::new(address, 53)),
        Err(_) => text.parse().map_err(|_| {
            "write an IP address, with a port if it is not 53: 192.0.2.1, 127.0.0.1:5300 or [::1]:5300".to_owned()
        }),
    }
}

fn owner_name(text: &str) -> Result<OwnerName, String> {
    text.parse().map_err(|error| format!("{error}; write a name such as web.shop.example.com"))
}

fn record_type(text: &str) -> Result<RecordType, String> {
    text.parse().map_err(|error: mcdns_dns::RecordTypeError| error.to_string())
}

#[allow(clippy::needless_pass_by_value, reason = "it is what `map_err` hands over")]
fn error_with_help(error: parse::ParseError) -> String {
    format!("{}; {}", error.message, error.help)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::{command_line::Command, *};

    fn parsed(line: &str) -> Result<CommandLine, clap::Error> {
        CommandLine::try_parse_from(line.split_whitespace())
    }

    fn usage_error(line: &str) -> String {
        let error = parsed(line).expect_err("refused");
        assert_eq!(error.exit_code(), 2, "{line}");
        error.to_string()
    }

    #[test]
    fn the_help_begins_like_the_readme_and_lists_every_command() {
        let help = CommandLine::command().render_long_help().to_string();
        assert!(include_str!("../../../README.md").contains(&format!("\n\n{}", help.lines().next().expect("a line"))));
        for command in CommandLine::command().get_subcommands() {
            assert!(help.contains(&format!("\n  {} ", command.get_name())), "{help}");
        }
    }

    #[test]
    fn the_clap_definition_is_valid() {
        CommandLine::command().debug_assert();
    }

    #[test]
    fn every_example_of_the_help_parses() {
        let mut top = CommandLine::command();
        top.build();
        let mut count = 0;
        for command in std::iter::once(&top).chain(top.get_subcommands().filter(|command| command.get_name() != "help"))
        {
            let help = command.get_after_help().expect("every command has examples").to_string();
            let examples: Vec<_> = help.lines().filter_map(|line| line.strip_prefix("  mcdns ")).collect();
            assert!(examples.len() >= 2, "{} has too few examples", command.get_name());
            for example in examples {
                let arguments = parsed(&format!("mcdns {example}"));
                assert!(
                    arguments.is_ok(),
                    "{example}: {}",
                    arguments.err().map_or_else(String::new, |error| error.to_string())
                );
                let own = command.get_name() == "mcdns" || example.starts_with(command.get_name());
                assert!(own, "`{example}` is no example of {}", command.get_name());
                count += 1;
            }
        }
        assert!(count > 20);
    }

    #[test]
    fn every_help_line_fits_a_hundred_columns() {
        let mut top = CommandLine::command();
        top.build();
        for command in top.get_subcommands_mut() {
            let help = command.render_long_help().to_string();
            for line in help.lines() {
                // What a pipe gets is 100 wide; an example that is wrapped can no longer be pasted.
                assert!(line.chars().count() <= 100, "{}: {line}", command.get_name());
            }
        }
    }

    #[test]
    fn flags_reach_the_settings() {
        let arguments = parsed(
            "mcdns --hosts h run dir --listen 127.0.0.1:1 --listen [::1]:2 --admin 127.0.0.1:3 --state-dir s --log-format json",
        )
        .expect("parsed");
        let flags = arguments.flags();
        assert_eq!(flags.directory.as_deref(), Some(Path::new("dir")));
        assert_eq!(flags.hosts.as_deref(), Some(Path::new("h")));
        assert_eq!(flags.state_dir.as_deref(), Some(Path::new("s")));
        assert_eq!(flags.listen.iter().map(ToString::to_string).collect::<Vec<_>>(), ["127.0.0.1:1", "[::1]:2"]);
        assert_eq!(flags.admin.map(|address| address.port()), Some(3));
        assert_eq!(flags.log_format, Some(LineFormat::Json));
        for line in ["run dir", "records dir", "explain web.example.com dir", "clusters dir", "lookup web.example.com"]
        {
            let arguments = parsed(&format!("mcdns {line} --kubefed-namespace federation")).expect("parsed");
            assert_eq!(arguments.flags().system_namespace.as_deref(), Some("federation"), "{line}");
        }
    }

    #[test]
    fn common_flags_work_before_and_after_the_command() {
        for line in
            ["mcdns --color never records dir", "mcdns records dir --color never", "mcdns records --color=never dir"]
        {
            assert_eq!(parsed(line).expect("parsed").common.color, Colour::Never, "{line}");
        }
    }

    #[test]
    fn explain_and_plan_take_an_admin_address_or_a_url() {
        for command in ["explain a.example", "plan"] {
            for (flags, expected) in [
                ("", None),
                ("--admin 127.0.0.1:9080", Some("127.0.0.1:9080")),
                ("--admin https://dns.example", Some("https://dns.example")),
                ("--admin=", Some("")),
            ] {
                let admin = match parsed(&format!("mcdns {command} {flags}")).expect("parsed").command {
                    Command::Explain(explain) => explain.admin,
                    Command::Plan(plan) => plan.admin,
                    other => panic!("{other:?}"),
                };
                assert_eq!(admin.as_deref(), expected, "{command} {flags}");
            }
        }
    }

    #[test]
    fn the_server_port_defaults_to_53() {
        let arguments =
            parsed("mcdns lookup a.example --server 192.0.2.1 --server ::1 --server [::1]:5300").expect("parsed");
        let Command::Lookup(lookup) = arguments.command else { panic!("a lookup") };
        let shown: Vec<_> = lookup.server.iter().map(ToString::to_string).collect();
        assert_eq!(shown, ["192.0.2.1:53", "[::1]:53", "[::1]:5300"]);
    }

    #[test]
    fn usage_errors_suggest_a_fix() {
        for (line, expected) in [
            ("mcdns run dir --listen 127.0.0.1", "write 127.0.0.1:PORT"),
            ("mcdns run dir --listen localhost:53", "host names are not resolved"),
            ("mcdns lookup a..b", "a label is empty"),
            ("mcdns lookup a.example NOTYPE", "write a mnemonic such as A"),
            ("mcdns lookup a.example --server ns1.example", "write an IP address"),
            ("mcdns record dir", "records"),
            ("mcdns records dir -o xml", "[possible values: zone, json, yaml]"),
            ("mcdns serve", "<FILE>..."),
            ("mcdns explain a.example dir --history", "cannot be used with"),
            ("mcdns run dir --log-format xml", "[possible values: text, json]"),
            ("mcdns run dir --lisen 127.0.0.1:53", "--listen"),
        ] {
            let message = usage_error(line);
            assert!(message.contains(expected), "{line}: {message}");
        }
    }

    #[test]
    fn completion_offers_files_only_for_paths() {
        let mut script = Vec::new();
        Completions { shell: Shell::Bash }.write("mcdns", &mut script);
        let script = String::from_utf8(script).expect("UTF-8");
        let offers_files = |flag: &str| {
            let mut cases = script.split(flag).skip(1).map(|rest| rest.split(";;").next().expect("a case"));
            cases.any(|case| case.contains("compgen -f"))
        };
        assert_eq!(["--context)", "--namespace)", "--kubeconfig)"].map(offers_files), [false, false, true]);
    }

    #[test]
    fn completions_exist_for_every_shell() {
        for shell in Shell::value_variants() {
            let mut script = Vec::new();
            Completions { shell: *shell }.write("mcdns", &mut script);
            let script = String::from_utf8(script).expect("UTF-8");
            assert!(script.contains("explain") && script.contains("mcdns"), "{shell}");
        }
    }
}
