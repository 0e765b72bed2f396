//! `mcdns plan` and its flags.

use std::path::PathBuf;

use clap::{Args, ValueEnum, ValueHint};

use super::Host;

/// Show what publishers would change, and why.
///
/// With DIR, it computes from that directory and compares with each publisher's current records; nothing is changed.
/// Without DIR, it queries the running server at its admin address or, with --context, the leader in that cluster. A
/// server can apply exactly the plan that was reviewed.
///
/// Exit code 1: a change is held, a name belongs to another manager or cannot be published, the input has an
/// error, the changes exceed a quota, a publisher cannot be read, or the server's writes fail.
#[derive(Debug, Clone, Args)]
#[command(after_help = PLAN_EXAMPLES)]
pub struct Plan {
    /// Federation directory [default: query the running server]
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath, conflicts_with_all = ["kubeconfig", "context"])]
    pub directory: Option<PathBuf>,
    /// Output format
    #[arg(short, long, value_name = "FORM", value_enum, default_value_t = PlanOutput::Text)]
    pub output: PlanOutput,
    /// Only this publisher
    #[arg(long, value_name = "NAME")]
    pub to: Option<String>,
    /// Apply the plan with this checksum, if it is still current
    #[arg(long, requires = "checksum", conflicts_with = "directory")]
    pub apply: bool,
    /// Checksum of the reviewed plan
    #[arg(long, value_name = "CHECKSUM", requires = "apply")]
    pub checksum: Option<String>,
    /// Also apply held changes
    #[arg(long, requires = "apply")]
    pub force: bool,
    /// Admin address of the running server: ADDR:PORT or a URL [default: 127.0.0.1:8080]
    #[arg(long, value_name = "URL")]
    pub admin: Option<String>,
    /// Where the host is.
    #[command(flatten)]
    pub host: Host,
}

/// How plans are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PlanOutput {
    /// Human-readable text
    Text,
    /// Machine-readable output
    Json,
    /// Markdown, for code review
    Markdown,
    /// The data of json, as YAML
    Yaml,
}

const PLAN_EXAMPLES: &str = "\
Examples:
  mcdns plan deploy/demo/two-regions --settings settings.yaml
      Compare a directory with the published records
  mcdns plan -o markdown --to aws
      Print the running server's plan for one publisher as Markdown
  mcdns plan --apply --checksum 6e289d1440b6a1fe721ba90042d8cfa5
      Apply the reviewed plan; fail if it has changed
  mcdns plan --apply --checksum 6e289d1440b6a1fe721ba90042d8cfa5 --force
      Also apply held changes";
