//! `cargo xtask`: the checks that need more than `cargo test`, the generators, and the release tasks.
//!
//! Everything runs from a clean clone with nothing but Rust; what else is needed is named in [`tools`] and installed
//! where that is allowed. No step is ever skipped: a missing tool is a failure that says what to do.

mod bench;
mod ci;
mod dist;
mod docs;
mod e2e;
mod features;
mod fuzz;
mod generate;
mod grafana;
mod helm;
mod image;
mod instructions;
mod node;
mod platforms;
mod publish;
mod registry;
mod results;
mod rooms;
mod scan;
mod script;
mod steps;
mod suite;
mod workflows;

use std::{
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::Context;
use clap::{Parser, Subcommand};

use bench::Benchmarks;
use steps::Step;
use tools::{console, process};

/// Makes the generated parts of mcdns and runs its checks.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask", version, subcommand_required = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Check formatting, lints and generated files, and run `cargo test` and the comparisons with other servers.
    #[command(after_help = "Example:\n  cargo xtask test --only clippy --only rooms")]
    Test {
        /// Run this step alone; may be given several times.
        #[arg(long, value_enum, value_name = "STEP")]
        only: Vec<Step>,
        /// Run every step: also end-to-end, load and upgrade tests, rustdoc, licences, instruction counts and the image.
        #[arg(long, conflicts_with = "only")]
        all: bool,
    },
    /// Test against real API servers, CoreDNS, external-dns and moto, which are installed if missing.
    #[command(after_help = "Examples:\n  cargo xtask e2e\n  cargo xtask e2e outages::\n  cargo xtask e2e --list")]
    E2e(e2e::Options),
    /// Run `test` and `e2e` side by side, without the tests of plain `cargo test`.
    Ci,
    /// Run mcdns beside CoreDNS on the same keys in a real etcd, with many random questions.
    Interop,
    /// Test the Route 53 publisher in a hosted zone of your AWS account, and compare AWS with our model.
    #[command(disable_help_flag = true)]
    Aws {
        /// `--hosted-zone ID`; `--help` lists the other options.
        #[arg(required = true, allow_hyphen_values = true, value_name = "--hosted-zone ID")]
        options: Vec<String>,
    },
    /// Write the generated parts anew: CRDs, Kustomize, what the chart renders, dashboard and alert rules.
    Generate {
        /// Write nothing; fail when something on file is not what would be written.
        #[arg(long)]
        check: bool,
    },
    /// Build the manual as a site in target/site, and check all links and anchors.
    Docs(docs::Options),
    /// Build the OCI image for this machine's architecture, without a container engine.
    #[command(after_help = "Example:\n  cargo xtask image --push registry.example/team/mcdns")]
    Image {
        #[command(flatten)]
        options: dist::Options,
        /// Push the image to this repository, with the credentials of `docker login`.
        #[arg(long, value_name = "REGISTRY/PATH", value_parser = publish::parse_repository)]
        push: Option<String>,
    },
    /// Build the release archive, the image, the packaged chart and their checksums.
    Dist(dist::Options),
    /// Push the images that `dist` built, and a chart that installs them, to a registry.
    #[command(after_help = "Example:\n  cargo xtask publish registry.example/team/mcdns")]
    Publish(publish::Options),
    /// Hold the packages' dependencies against the rules of the rooms.
    CheckRooms,
    /// Build for release, measure speed and memory, and compare with other name servers.
    #[command(after_help = "Examples:\n  cargo xtask bench\n  cargo xtask bench dns --rounds 5 --markdown")]
    Bench(Benchmarks),
    /// Count the instructions that a query costs, and hold them against the number on file.
    Instructions {
        /// Write the number counted as the one on file.
        #[arg(long)]
        update: bool,
    },
    /// Run the fuzz targets for long.
    #[command(
        after_help = "Examples:\n  cargo xtask fuzz\n  cargo xtask fuzz --executions 100000000 every_answer\n  cargo xtask fuzz --list"
    )]
    Fuzz(fuzz::Wanted),
    /// Compare everything that has an expected result on file.
    Golden {
        /// Write what comes out as the new expected results.
        #[arg(long)]
        update: bool,
    },
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            console::say(format_args!("error: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let top = top()?;
    match &arguments.command {
        Command::Test { only, all } => steps::test(&top, only, *all),
        Command::E2e(wanted) => e2e::run(&top, wanted).map(|results| console::say(format_args!("\n{results}"))),
        Command::Ci => ci::run(&top),
        Command::Dist(options) => dist::build(&top, options),
        Command::Publish(options) => publish::run(&top, options),
        Command::Docs(options) => docs::build(&top, options),
        Command::Interop => e2e::compare_with_coredns(&top),
        Command::Aws { options } => {
            // The program replaces this process, so that after Ctrl-C the shell waits for its cleanup.
            let mut program = process::cargo(Path::new("."), &["run", "--package", "aws-check", "--"]);
            Err(program.args(options).exec()).context("cannot start Cargo")
        }
        Command::Generate { check } => generate::run(&top, *check),
        Command::Image { options, push } => image::build(&top, options, push.as_deref()),
        Command::CheckRooms => rooms::run(&top),
        Command::Bench(wanted) => bench::measure(&top, wanted),
        Command::Fuzz(wanted) => fuzz::run(&top, wanted),
        Command::Instructions { update } => instructions::check(&top, *update),
        Command::Golden { update } => suite::golden(&top, *update),
    }
}

/// The top folder of the workspace, two above this package.
fn top() -> anyhow::Result<PathBuf> {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    top.canonicalize().with_context(|| format!("the workspace that this was built in is gone from {}", top.display()))
}
