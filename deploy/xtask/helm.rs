//! Runs Helm to lint and render the chart.

use std::path::{Path, PathBuf};

use crate::process::{command, output};

/// The Kubernetes version for offline rendering. Helm's default changes between its releases.
pub(crate) const KUBERNETES: &str = "1.35.0";

/// An installed Helm binary.
#[derive(Debug)]
pub(crate) struct Helm(PathBuf);

impl Helm {
    /// Returns the pinned Helm, installing it if necessary. A Helm on the `PATH` is ignored, because another version
    /// might render different goldens.
    pub(crate) fn provide() -> anyhow::Result<Self> {
        tools::HELM.provide().map(Self)
    }

    /// Runs `helm lint --strict` with these values files.
    pub(crate) fn lint(&self, workspace_root: &Path, chart: &str, values: &[&Path]) -> anyhow::Result<()> {
        let mut lint = command(workspace_root, &self.0.to_string_lossy(), &["lint", "--strict", "--quiet", chart]);
        lint.args(["--namespace", "kube-federation-system"]);
        for file in values {
            lint.arg("--values").arg(file);
        }
        output(&mut lint).map(|_| ())
    }

    /// Runs `helm template`, which renders everything except the CRDs.
    pub(crate) fn template(
        &self,
        workspace_root: &Path,
        chart: &str,
        values: &[&Path],
        set: &[&str],
    ) -> anyhow::Result<String> {
        let mut template = command(workspace_root, &self.0.to_string_lossy(), &["template", "mcdns", chart]);
        template.args(["--namespace", "kube-federation-system", "--kube-version", KUBERNETES]);
        for file in values {
            template.arg("--values").arg(file);
        }
        for value in set {
            template.args(["--set", value]);
        }
        output(&mut template)
    }
}
