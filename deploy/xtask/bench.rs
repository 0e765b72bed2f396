//! `cargo xtask bench`: builds for release and runs the benchmarks.

use std::{
    env,
    path::{Path, PathBuf},
};

use clap::{Args, ValueEnum};

use crate::{
    instructions, node,
    process::{cargo, command, run, search_path, target},
};

/// What to measure, and how.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Benchmarks {
    /// What to measure; everything except `outages` when nothing is named.
    #[arg(value_enum, value_name = "NAME")]
    names: Vec<Benchmark>,
    /// Rounds of the comparison with other name servers; the median counts.
    #[arg(long, value_name = "N")]
    rounds: Option<u32>,
    /// Seconds of load for each server in each round.
    #[arg(long, value_name = "SECONDS")]
    seconds: Option<u32>,
    /// With `scale`, `memory`, `discovery`, `writes`, `members`, `neighbours`, `outages` and `shapes`: run only the generated inputs
    /// whose name contains this text; can be repeated.
    #[arg(long = "shape", value_name = "TEXT")]
    shapes: Vec<String>,
    /// The program to measure, such as that of `cargo xtask dist` [default: the release build].
    #[arg(long, value_name = "FILE")]
    mcdns: Option<PathBuf>,
    /// Another build to measure in the same run; can be repeated. For `dns`, `traffic`, `dnssec`, `memory`,
    /// `discovery`, `writes`, `churn` and `members`.
    #[arg(long, value_name = "FILE")]
    beside: Vec<PathBuf>,
    /// Like `--beside`, with the last release. The first use builds it.
    #[arg(long)]
    beside_release: bool,
    /// Also time a clean build in a separate directory.
    #[arg(long)]
    build: bool,
    /// Print the table as Markdown, for docs/reference/benchmarks.md.
    #[arg(long)]
    markdown: bool,
}

/// A benchmark. Its name is passed to the `bench` binary, which must accept the same names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Benchmark {
    /// Processor time per query, memory, loading and transfers, against other name servers.
    Dns,
    /// The time that the engine takes to compute a large federation, and to apply one change.
    Compute,
    /// The time from starting with a large federation directory to the first correct answer.
    Directory,
    /// The time from editing a file in the federation directory to the changed answer.
    Follow,
    /// The pages of the web console, and whether open consoles delay answers.
    Console,
    /// How CPU time and memory grow with each dimension of the input.
    Scale,
    /// Memory and start time with large directories, against gdnsd and Knot.
    Memory,
    /// The delay and cost of a change, from the API server to the answer.
    Control,
    /// The leader's memory and its peaks, start time and cost of changes, with labelled Services.
    Discovery,
    /// The time from starting `mcdns try` to its first answer.
    Try,
    /// Writes to the host cluster when a member fails, and the bytes of site reports written per changed answer.
    Writes,
    /// Whether memory still rises after half an hour of changes.
    Churn,
    /// Writes of the site report, and how soon a host-only server and a new replica have read it.
    SiteReport,
    /// Linked sites: the loss of a region, the delay between sites, and the cost of agents.
    Sites,
    /// How soon a lost member with `mcdns.io/check` leaves the answers.
    MemberChecks,
    /// How soon the answers and the clients leave a failed cluster, with the chart on real nodes. Needs root.
    Outages,
    /// Memory, connections, health and the delay of changes with 500 members.
    Members,
    /// A small team's failover beside a large, busy or broken namespace.
    Neighbours,
    /// The cost of each list that a namespace controls, at its limit.
    Shapes,
    /// The resource use of publishers, and how soon providers serve a change.
    Publish,
    /// The time to take a failed cluster out of Route 53, under AWS's limits.
    Route53,
    /// The delay and the requests of publishing to Route 53, against external-dns.
    ExternalDns,
    /// How soon a change reaches BIND by dynamic update, and what a restart writes.
    Rfc2136,
    /// Weighted and proximity answers, compared with gdnsd and Knot.
    Traffic,
    /// Answers by country against gdnsd, and a failover with client rules.
    Countries,
    /// The time to fail over, and probes at scale against gdnsd.
    Probes,
    /// Online signing against Knot, and the delay of dynamic updates.
    Dnssec,
    /// Queries for existing names during a flood of random names in a signed zone.
    Flood,
    /// CPU time per `clusterset.local` answer, against CoreDNS.
    #[value(name = "clusterset")]
    ClusterSet,
    /// Size of the program, and with `--build` the time that it takes to build.
    Build,
}

/// Makes a release build and runs the selected benchmarks.
pub(crate) fn measure(workspace_root: &Path, options: &Benchmarks) -> anyhow::Result<()> {
    let includes = |benchmark| options.names.is_empty() || options.names.contains(&benchmark);
    let with_servers = includes(Benchmark::Dns);
    let mut directories: Vec<PathBuf> = search_path();
    tools::debian::provide(workspace_root)?;
    if includes(Benchmark::Traffic)
        || includes(Benchmark::Countries)
        || includes(Benchmark::Probes)
        || includes(Benchmark::Dnssec)
        || includes(Benchmark::Flood)
        || includes(Benchmark::Memory)
    {
        tools::debian::provide_steering_servers(workspace_root)?;
    }
    if with_servers || includes(Benchmark::ClusterSet) {
        directories.extend(tools::COREDNS.provide()?.parent().map(Path::to_owned));
    }
    run(&mut cargo(workspace_root, &["build", "--release", "--package", "mcdns", "--package", "bench"]))?;
    let program = Path::new(&target(workspace_root)?).join("release/bench");
    let mut bench = command(workspace_root, &program.to_string_lossy(), &[]);
    bench.args(options.arguments()).env("PATH", env::join_paths(directories)?);
    if options.beside_release {
        bench.arg("--beside").arg(tools::LAST_RELEASE.provide_optimised()?);
    }
    if options.names.contains(&Benchmark::Outages) {
        let mcdns = options.mcdns.clone().unwrap_or_else(|| program.with_file_name("mcdns"));
        bench.env("MCDNS_E2E_NODE_ARTIFACTS", node::prepare_current(workspace_root, &mcdns)?);
    }
    if with_servers {
        bench.arg(format!("--instructions={:.0}", instructions::measure(workspace_root)?));
    }
    run(&mut bench)
}

impl Benchmarks {
    /// These options as arguments of the `bench` binary.
    fn arguments(&self) -> Vec<String> {
        let names = self.names.iter().filter_map(ValueEnum::to_possible_value).map(|value| value.get_name().to_owned());
        let rounds = self.rounds.iter().map(|rounds| format!("--rounds={rounds}"));
        let seconds = self.seconds.map(|seconds| format!("--seconds={seconds}"));
        let shapes = self.shapes.iter().map(|shape| format!("--shape={shape}"));
        let build = self.build.then(|| "--build".to_owned());
        let markdown = self.markdown.then(|| "--markdown".to_owned());
        let mcdns = self.mcdns.iter().map(|file| format!("--mcdns={}", file.display()));
        let beside = self.beside.iter().map(|file| format!("--beside={}", file.display()));
        names
            .chain(rounds)
            .chain(seconds)
            .chain(shapes)
            .chain(mcdns)
            .chain(beside)
            .chain(build)
            .chain(markdown)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_reach_the_benchmark_binary() {
        let options = Benchmarks {
            names: vec![Benchmark::Dns],
            rounds: Some(5),
            seconds: Some(2),
            shapes: vec!["drain".to_owned()],
            markdown: true,
            ..Benchmarks::default()
        };
        assert_eq!(options.arguments(), ["dns", "--rounds=5", "--seconds=2", "--shape=drain", "--markdown"]);
        assert_eq!(Benchmarks::default().arguments(), Vec::<String>::new());
    }
}
