//! Installs moto in a Python virtual environment.

use std::path::{Path, PathBuf};

use anyhow::Context;

use crate::{
    debian,
    process::{command, find, output, run},
};

/// Creates the environment at `prefix`. `crate_dir` is the directory of this crate.
pub(crate) fn install(crate_dir: &Path, prefix: &Path) -> anyhow::Result<()> {
    run(command(crate_dir, &provide_python(crate_dir)?.to_string_lossy(), &["-m", "venv"]).arg(prefix))?;
    let install = ["install", "--quiet", "--disable-pip-version-check", "--no-deps", "-r", "moto/requirements.txt"];
    run(&mut command(crate_dir, &prefix.join("bin/pip").to_string_lossy(), &install))
        .context("pip must reach a package index; see `pip config list`")
}

/// Returns a Python with `venv`: the first on the `PATH`, else Debian's.
fn provide_python(work_dir: &Path) -> anyhow::Result<PathBuf> {
    let has_venv = |python: &PathBuf| {
        output(&mut command(work_dir, &python.to_string_lossy(), &["-c", "import ensurepip, venv"])).is_ok()
    };
    if let Some(python) = find("python3").filter(has_venv) {
        return Ok(python);
    }
    debian::provide_python(work_dir)?;
    let debian = PathBuf::from("/usr/bin/python3");
    find("python3")
        .filter(has_venv)
        .or_else(|| Some(debian).filter(has_venv))
        .context("Python was installed and is not found")
}
