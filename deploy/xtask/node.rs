//! Prepares the tools and images for the end-to-end tests that run mcdns in Pods on a real Kubernetes node.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Result;

use crate::{
    dist::Binary,
    image,
    process::{command, run, target},
};

/// Writes three files, and returns their directory. `current.tar` is the image of the existing debug build.
/// `previous.tar` and `previous-chart.tgz` are the image and Helm chart that upgrade tests start from. They belong to
/// the binary `previous`, which defaults to the last release.
pub(crate) fn prepare(workspace_root: &Path, previous: Option<PathBuf>) -> Result<PathBuf> {
    tools::COREDNS.provide()?;
    let previous = previous.map_or_else(|| tools::LAST_RELEASE.provide(), |file| Ok(file.canonicalize()?))?;
    let directory = prepare_current(workspace_root, &Path::new(&target(workspace_root)?).join("debug/mcdns"))?;
    let commit = write_image(workspace_root, &previous, &directory.join("previous.tar"))?;
    let archive = ["archive", "--prefix=mcdns/", &format!("{commit}:deploy/chart"), "--output"];
    run(command(workspace_root, "git", &archive).arg(directory.join("previous-chart.tgz")))?;
    Ok(directory)
}

/// Installs the programs of a node, writes the image of `program` as `current.tar`, and returns its directory.
pub(crate) fn prepare_current(workspace_root: &Path, program: &Path) -> Result<PathBuf> {
    tools::node::provide(workspace_root)?;
    let directory = Path::new(&target(workspace_root)?).join("node");
    fs::create_dir_all(&directory)?;
    write_image(workspace_root, program, &directory.join("current.tar"))?;
    Ok(directory)
}

/// Writes a container image of `program`, stripped of symbols to save space. Returns the Git commit it was built from.
fn write_image(workspace_root: &Path, program: &Path, archive: &Path) -> Result<String> {
    let scratch = tempfile::tempdir()?;
    let stripped = scratch.path().join("mcdns");
    run(command(workspace_root, "strip", &["-o"]).arg(&stripped).arg(program))?;
    let binary = Binary::of(workspace_root, &stripped)?;
    fs::copy(image::write(workspace_root, &binary, scratch.path())?, archive)?;
    Ok(binary.commit)
}
