//! `cargo xtask e2e`: tests against real API servers, etcd, CoreDNS, external-dns and moto.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Context as _;
use clap::Args;
use tools::{
    ARGO_CD, COLLECTOR, COREDNS, CURRENT_ETCD, EXTERNAL_DNS, FLUX, HELM, HELM_4, KARMADA, KUBE_APISERVER,
    KUBE_CONTROLLER_MANAGER, KUBECTL, LAST_RELEASE, MOTO, NEWEST_KUBE_APISERVER, RNACOS, TRAEFIK, Tool, VELERO,
};

use crate::{
    console::say,
    node,
    process::{self, cargo},
    results::Results,
    suite,
};

/// The name prefix of the tests that fail and partition linked sites in network namespaces. A default run skips them.
const SITE_OUTAGES: &str = "site_proofs::";
/// The name prefix of the tests that fail over a real Postgres. A default run skips them.
const DATABASE: &str = "database::";
/// The name prefix of the tests with Argo CD, Flux and cert-manager. A default run skips them.
const GITOPS: &str = "gitops_tools::";
/// The name prefix of the test of the alerts with a real Prometheus. A default run skips it.
const ALERTS: &str = "alerts::";
/// The name prefix of the tests on a real Kubernetes node. They run only if a `NAME` argument starts with it.
const NODE: &str = "node::";

/// Which tests to run, and against what.
#[derive(Debug, Clone, Default, Args)]
#[allow(clippy::struct_excessive_bools, reason = "independent flags")]
pub(crate) struct Options {
    /// Run only tests whose names contain one of these, such as `outages::`.
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Number of tests that run at once, each with its own clusters [default: two per core, at most 8].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=16))]
    at_once: Option<u8>,
    /// Another build of mcdns, from which the tests in `versions::` upgrade [default: the last release].
    #[arg(long, value_name = "FILE")]
    other_version: Option<PathBuf>,
    /// The kube-apiserver of another Kubernetes version.
    #[arg(long, value_name = "FILE")]
    api_server: Option<PathBuf>,
    /// Make each outage last a minute, keep the default timers of mcdns, and run the slow rows of `advice::`.
    #[arg(long)]
    long_outages: bool,
    /// Also run the tests in `registries::`, which build r-nacos.
    #[arg(long)]
    nacos: bool,
    /// Also run the test in `karmada::`, which builds Karmada.
    #[arg(long)]
    karmada: bool,
    /// Also run the tests in `velero::`, which build Velero.
    #[arg(long)]
    velero: bool,
    /// Also run the tests in `traces::`, which build the OpenTelemetry Collector.
    #[arg(long)]
    traces: bool,
    /// List the tests and run none.
    #[arg(long)]
    list: bool,
}

impl Options {
    /// The options of `cargo xtask test --all`.
    pub(crate) fn full() -> anyhow::Result<Self> {
        Ok(Self {
            other_version: Some(LAST_RELEASE.provide()?),
            api_server: Some(NEWEST_KUBE_APISERVER.provide()?),
            long_outages: true,
            nacos: true,
            karmada: true,
            velero: true,
            traces: true,
            ..Self::default()
        })
    }

    /// The options of the step `sites`. Each of its tests has four API servers.
    pub(crate) fn site_outages() -> Self {
        Self { names: vec![SITE_OUTAGES.to_owned()], at_once: Some(1), ..Self::default() }
    }

    /// The options of the step `database`.
    pub(crate) fn database() -> Self {
        Self { names: vec![DATABASE.to_owned()], ..Self::default() }
    }

    /// The options of the step `gitops`.
    pub(crate) fn gitops() -> Self {
        Self { names: vec![GITOPS.to_owned()], ..Self::default() }
    }

    /// The options of the step `alerts`.
    pub(crate) fn alerts() -> Self {
        Self { names: vec![ALERTS.to_owned()], ..Self::default() }
    }

    /// The options of the step `node`.
    pub(crate) fn node() -> Self {
        Self { names: vec![NODE.to_owned()], at_once: Some(2), ..Self::default() }
    }

    fn selects(&self, group: &str) -> bool {
        self.names.iter().any(|name| name.starts_with(group))
    }

    /// The groups of tests that a run without names leaves out. Each takes minutes to run, or to build its program.
    fn skipped(&self) -> impl Iterator<Item = &'static str> {
        let groups = [
            (SITE_OUTAGES, false),
            (DATABASE, false),
            (GITOPS, false),
            (ALERTS, false),
            ("traces::", self.traces),
            ("velero::", self.velero),
            ("karmada::", self.karmada),
            ("registries::", self.nacos),
            ("versions::", self.other_version.is_some()),
        ];
        groups.into_iter().filter(|(_, requested)| self.names.is_empty() && !requested).map(|(group, _)| group)
    }

    fn configure(&self, tests: &mut Command) -> anyhow::Result<()> {
        tests.envs(self.at_once.map(|threads| ("RUST_TEST_THREADS", threads.to_string())));
        // These tests print how many queries or writes each operation lost.
        if self.selects(NODE) || self.selects(DATABASE) {
            tests.arg("--show-output");
        }
        if !self.selects(NODE) {
            tests.args(["--skip", NODE]);
        }
        let has_full_timers = self.long_outages || self.selects(SITE_OUTAGES) || self.selects(DATABASE);
        tests.args(&self.names).envs((!has_full_timers).then_some(("MCDNS_E2E_SHORT_TIMERS", "1")));
        tests.args(self.skipped().flat_map(|group| ["--skip", group]));
        for (variable, file) in
            [("MCDNS_E2E_OTHER_VERSION", &self.other_version), ("MCDNS_E2E_API_SERVER", &self.api_server)]
        {
            if let Some(file) = file {
                tests.env(variable, file.canonicalize().with_context(|| format!("cannot find {}", file.display()))?);
            }
        }
        Ok(())
    }
}

/// Runs the selected tests.
pub(crate) fn run(workspace_root: &Path, options: &Options) -> anyhow::Result<Results> {
    let mut binaries = prepare(workspace_root, options)?;
    if options.list {
        binaries.iter_mut().try_for_each(|binary| process::run(binary.arg("--list")))?;
        return Ok(Results::default());
    }
    let results = suite::run(binaries, if options.at_once.is_some() { 1 } else { suite::BINARIES_AT_ONCE });
    for group in options.skipped().chain(options.names.is_empty().then_some(NODE)) {
        say(format_args!("not included: cargo xtask e2e {group}"));
    }
    results
}

/// Builds the selected tests, and installs their tools.
pub(crate) fn prepare(workspace_root: &Path, options: &Options) -> anyhow::Result<Vec<Command>> {
    let mut binaries = suite::build(workspace_root, suite::Profile::Dev, &["--workspace", "--test", "e2e"])?;
    // The test binary of `tests/e2e` takes longer than all others together, so it starts first.
    binaries.sort_by_key(|binary| binary.get_current_dir() != Some(&workspace_root.join("tests/e2e")));
    binaries.iter_mut().try_for_each(|binary| options.configure(binary))?;
    if options.list {
        return Ok(binaries);
    }
    tools::debian::provide(workspace_root)?;
    // Each test installs its tools on demand, but a Go build would make concurrent tests time out. A full run therefore
    // installs all tools first.
    if options.names.is_empty() {
        let all = [
            KUBE_APISERVER,
            KUBE_CONTROLLER_MANAGER,
            KUBECTL,
            HELM,
            HELM_4,
            MOTO,
            CURRENT_ETCD,
            COREDNS,
            EXTERNAL_DNS,
            TRAEFIK,
        ];
        let optional = [
            options.nacos.then_some(&RNACOS),
            options.karmada.then_some(&KARMADA),
            options.velero.then_some(&VELERO),
            options.traces.then_some(&COLLECTOR),
        ];
        all.iter().chain(optional.into_iter().flatten()).map(Tool::provide).collect::<Result<Vec<_>, _>>()?;
    }
    if options.selects(DATABASE) {
        tools::debian::provide_postgresql(workspace_root)?;
    }
    if options.selects(GITOPS) {
        tools::debian::provide_redis(workspace_root)?;
        ARGO_CD.provide()?;
        FLUX.provide()?;
    }
    if options.selects(NODE) {
        let artifacts = node::prepare(workspace_root, options.other_version.clone())?;
        for binary in &mut binaries {
            binary.env("MCDNS_E2E_NODE_ARTIFACTS", &artifacts);
        }
    }
    Ok(binaries)
}

/// Compares mcdns with CoreDNS on many more random queries than the end-to-end tier sends.
pub(crate) fn compare_with_coredns(workspace_root: &Path) -> anyhow::Result<()> {
    tools::debian::provide(workspace_root)?;
    process::run(
        cargo(workspace_root, &["test", "--package", "interop", "--test", "*"]).env("MCDNS_INTEROP_QUERIES", "2000"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_reach_the_test_runner() {
        let options = Options { names: vec!["outages::".to_owned()], at_once: Some(3), ..Options::default() };
        let mut command = Command::new("tests");
        options.configure(&mut command).unwrap();
        assert_eq!(command.get_args().last().unwrap(), "outages::");
        assert!(command.get_envs().any(|(name, value)| name == "RUST_TEST_THREADS" && value.unwrap() == "3"));
        let mut command = Command::new("tests");
        Options::default().configure(&mut command).unwrap();
        let arguments: Vec<_> = command.get_args().map(|argument| argument.to_str().unwrap()).collect();
        let skipped = ["velero::", "karmada::", "registries::", "versions::"].map(|group| ["--skip", group]);
        assert!(arguments.ends_with(&skipped.concat()));
    }
}
