//! `cargo xtask e2e`: tests against real API servers, etcd, CoreDNS, external-dns and moto.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use tools::{
    COLLECTOR, COREDNS, CURRENT_ETCD, EXTERNAL_DNS, HELM, HELM_4, KARMADA, KUBE_APISERVER, KUBE_CONTROLLER_MANAGER,
    KUBECTL, LAST_RELEASE, MOTO, RNACOS, TRAEFIK, Tool,
};

use crate::{
    console::say,
    node,
    process::{self, cargo},
    suite::{self, Counts},
};

/// The tests that need network namespaces. They run only by name.
const SITE_PROOFS: &str = "site_proofs::";
/// The tests on a real node. They run only if a name starts with this.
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
    /// Make each outage last a minute.
    #[arg(long)]
    long_outages: bool,
    /// Also run the tests in `registries::`, which build r-nacos.
    #[arg(long)]
    nacos: bool,
    /// Also run the test in `karmada::`, which builds Karmada.
    #[arg(long)]
    karmada: bool,
    /// List the tests and run none.
    #[arg(long)]
    list: bool,
}

impl Options {
    /// The options of `cargo xtask test --all`.
    pub(crate) fn full() -> anyhow::Result<Self> {
        Ok(Self {
            other_version: Some(LAST_RELEASE.provide()?),
            long_outages: true,
            nacos: true,
            karmada: true,
            ..Self::default()
        })
    }

    /// The options of the step `sites`. Each of its tests has four API servers.
    pub(crate) fn site_proofs() -> Self {
        Self { names: vec![SITE_PROOFS.to_owned()], at_once: Some(1), ..Self::default() }
    }

    /// The options of the step `node`.
    pub(crate) fn node() -> Self {
        Self { names: vec![NODE.to_owned()], at_once: Some(2), ..Self::default() }
    }

    fn selects_node(&self) -> bool {
        self.names.iter().any(|name| name.starts_with(NODE))
    }

    /// The upgrade tests need a build of the last release, so they run only on request.
    fn skips_upgrades(&self) -> bool {
        self.names.is_empty() && self.other_version.is_none()
    }

    /// Building r-nacos takes minutes.
    fn skips_nacos(&self) -> bool {
        self.names.is_empty() && !self.nacos
    }

    /// Building Karmada takes minutes.
    fn skips_karmada(&self) -> bool {
        self.names.is_empty() && !self.karmada
    }

    fn command(&self, top: &Path) -> anyhow::Result<std::process::Command> {
        let mut tests =
            suite::cargo_test(top, &["--test", "e2e"], self.at_once.map_or_else(suite::threads, usize::from));
        // The tests on a node print how many queries each operation lost.
        tests.arg("--").args(if self.selects_node() { &["--show-output"][..] } else { &["--skip", NODE] });
        tests.args(&self.names).envs(self.long_outages.then_some(("MCDNS_E2E_LONG_OUTAGES", "1")));
        if self.names.is_empty() {
            tests.args(["--skip", SITE_PROOFS]);
        }
        if self.skips_karmada() {
            tests.args(["--skip", "karmada::"]);
        }
        if self.skips_nacos() {
            tests.args(["--skip", "registries::"]);
        }
        if self.skips_upgrades() {
            tests.args(["--skip", "versions::"]);
        }
        for (variable, file) in
            [("MCDNS_E2E_OTHER_VERSION", &self.other_version), ("MCDNS_E2E_API_SERVER", &self.api_server)]
        {
            if let Some(file) = file {
                tests.env(variable, file.canonicalize().with_context(|| format!("cannot find {}", file.display()))?);
            }
        }
        Ok(tests)
    }
}

/// Runs the selected tests.
pub(crate) fn run(top: &Path, options: &Options) -> anyhow::Result<Counts> {
    let mut tests = options.command(top)?;
    if options.list {
        return process::run(tests.arg("--list")).map(|()| Counts::default());
    }
    tools::debian::provide(top)?;
    // A test installs the tools it needs. A full run needs all, and a Go build beside it would cause timeouts.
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
            COLLECTOR,
            TRAEFIK,
        ];
        let optional = [options.nacos.then_some(&RNACOS), options.karmada.then_some(&KARMADA)];
        all.iter().chain(optional.into_iter().flatten()).map(Tool::provide).collect::<Result<Vec<_>, _>>()?;
    }
    if options.selects_node() {
        tests.env("MCDNS_E2E_NODE_ARTIFACTS", node::prepare(top, options.other_version.clone())?);
    }
    let counts = suite::count(&mut tests);
    if options.names.is_empty() {
        say(format_args!("partitions of linked sites are a separate step: `cargo xtask test --only sites`"));
        say(format_args!("the tests on a real node are a separate step: `cargo xtask test --only node`"));
    }
    if options.skips_upgrades() {
        say(format_args!("the upgrade from the last release was not tested; run `cargo xtask e2e versions::`"));
    }
    if options.skips_nacos() {
        say(format_args!("Nacos was not tested; run `cargo xtask e2e registries::`"));
    }
    if options.skips_karmada() {
        say(format_args!("Karmada's controllers were not tested; run `cargo xtask e2e karmada::`"));
    }
    counts
}

/// Compares mcdns with CoreDNS on many more random queries than the end-to-end tier sends.
pub(crate) fn compare_with_coredns(top: &Path) -> anyhow::Result<()> {
    tools::debian::provide(top)?;
    process::run(cargo(top, &["test", "--package", "interop", "--test", "*"]).env("MCDNS_INTEROP_QUERIES", "2000"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_reach_the_test_runner() {
        let options = Options { names: vec!["outages::".to_owned()], at_once: Some(3), ..Options::default() };
        let command = options.command(Path::new("/")).unwrap();
        assert_eq!(command.get_args().last().unwrap(), "outages::");
        assert!(command.get_envs().any(|(name, value)| name == "RUST_TEST_THREADS" && value.unwrap() == "3"));
        let command = Options::default().command(Path::new("/")).unwrap();
        let arguments: Vec<_> = command.get_args().map(|argument| argument.to_str().unwrap()).collect();
        assert!(arguments.ends_with(&["--skip", "karmada::", "--skip", "registries::", "--skip", "versions::"]));
    }
}
