//! `cargo xtask`: the checks that need more than `cargo test`, the generators, and the release tasks.
//!
//! A clean clone needs only Rust. Other programs are listed in [`tools`], and installed if permissions allow. No step
//! is ever skipped: a missing tool is a failure that says what to do.

mod arm64;
mod bench;
mod ci;
mod console_assets;
mod dependencies;
mod dist;
mod docs;
mod e2e;
mod features;
mod full_scale;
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
mod scan;
mod screenshot;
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

/// Generates the derived files of mcdns and runs its checks.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask", version, subcommand_required = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Check formatting, lints and generated files, and run `cargo test` and the comparisons with other servers.
    #[command(after_help = "Example:\n  cargo xtask test --only clippy --only dependencies")]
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
    /// Compare mcdns with CoreDNS on the same keys in a real etcd, with many random queries.
    Interop,
    /// Test the Route 53 publisher in a hosted zone of your AWS account, and compare AWS with our model.
    #[command(disable_help_flag = true)]
    Aws {
        /// `--hosted-zone ID`; `--help` lists the other options.
        #[arg(required = true, allow_hyphen_values = true, value_name = "--hosted-zone ID")]
        options: Vec<String>,
    },
    /// Regenerate CRDs, Kustomize, chart goldens, dashboard and alert rules.
    Generate {
        /// Write nothing; fail if a generated file is out of date.
        #[arg(long)]
        check: bool,
    },
    /// Build the manual as a site in target/site, and check all links and anchors.
    Docs(docs::Options),
    /// Take the manual's picture of the console from the demo, with Chromium.
    Screenshot,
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
    /// Check the dependency rules between crates.
    CheckDependencies,
    /// Build for release, measure speed and memory, and compare with other name servers.
    #[command(after_help = "Examples:\n  cargo xtask bench\n  cargo xtask bench dns --rounds 5 --markdown")]
    Bench(Benchmarks),
    /// Count the instructions per query, and compare them with the baseline.
    Instructions {
        /// Record the count as the new baseline.
        #[arg(long)]
        update: bool,
    },
    /// Run the fuzz targets for many executions.
    #[command(
        after_help = "Examples:\n  cargo xtask fuzz\n  cargo xtask fuzz --executions 100000000 every_answer\n  cargo xtask fuzz --list"
    )]
    Fuzz(fuzz::Options),
    /// Compare test output with the golden files.
    Golden {
        /// Rewrite the golden files from the current output.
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
    let workspace_root = workspace_root()?;
    match &arguments.command {
        Command::Test { only, all } => steps::test(&workspace_root, only, *all),
        Command::E2e(options) => {
            e2e::run(&workspace_root, options).map(|results| console::say(format_args!("\n{results}")))
        }
        Command::Ci => ci::run(&workspace_root),
        Command::Dist(options) => dist::build(&workspace_root, options),
        Command::Publish(options) => publish::run(&workspace_root, options),
        Command::Docs(options) => docs::build(&workspace_root, options),
        Command::Screenshot => screenshot::take(&workspace_root),
        Command::Interop => e2e::compare_with_coredns(&workspace_root),
        Command::Aws { options } => {
            // The program replaces this process, so that after Ctrl-C the shell waits for its cleanup.
            let mut program = process::cargo(Path::new("."), &["run", "--package", "aws-check", "--"]);
            Err(program.args(options).exec()).context("cannot start Cargo")
        }
        Command::Generate { check } => generate::run(&workspace_root, *check),
        Command::Image { options, push } => image::build(&workspace_root, options, push.as_deref()),
        Command::CheckDependencies => dependencies::run(&workspace_root),
        Command::Bench(options) => bench::measure(&workspace_root, options),
        Command::Fuzz(options) => fuzz::run(&workspace_root, options),
        Command::Instructions { update } => instructions::check(&workspace_root, *update),
        Command::Golden { update } => suite::golden(&workspace_root, *update),
    }
}

/// The workspace root, two levels above this package.
fn workspace_root() -> anyhow::Result<PathBuf> {
    let workspace_root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    workspace_root.canonicalize().with_context(|| format!("cannot find the workspace at {}", workspace_root.display()))
}
