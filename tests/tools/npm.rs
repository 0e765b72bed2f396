//! Installs npm packages, and provides npm and Node.js if they are missing.

use std::path::Path;

use anyhow::Context;

use crate::{
    debian,
    process::{command, find, run},
};

/// Installs `package@version` below `prefix`, with its programs in `bin`. Install scripts are not run.
pub(crate) fn install(crate_dir: &Path, package: &str, prefix: &Path) -> anyhow::Result<()> {
    if find("npm").is_none() {
        debian::provide_npm(crate_dir)?;
    }
    let install = ["install", "--global", "--ignore-scripts", "--no-audit", "--no-fund", package, "--prefix"];
    run(command(crate_dir, "npm", &install).arg(prefix))
        .context("npm must reach a registry; see `npm config get registry`")
}
