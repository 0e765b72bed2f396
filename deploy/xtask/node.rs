//! Prepares the tools and images for the tests on a real node.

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

/// Returns a directory with the image `current.tar` of the existing debug build, and with the image `previous.tar` and the chart
/// `previous-chart.tgz` of the binary `previous`, which defaults to the last release.
pub(crate) fn prepare(top: &Path, previous: Option<PathBuf>) -> Result<PathBuf> {
    tools::node::provide(top)?;
    tools::COREDNS.provide()?;
    let previous = previous.map_or_else(|| tools::LAST_RELEASE.provide(), |file| Ok(file.canonicalize()?))?;
    let target = PathBuf::from(target(top)?);
    let folder = target.join("node");
    fs::create_dir_all(&folder)?;
    write_image(top, &target.join("debug/mcdns"), &folder.join("current.tar"))?;
    let commit = write_image(top, &previous, &folder.join("previous.tar"))?;
    let archive = ["archive", "--prefix=mcdns/", &format!("{commit}:deploy/chart"), "--output"];
    run(command(top, "git", &archive).arg(folder.join("previous-chart.tgz")))?;
    Ok(folder)
}

/// Packs `program` without its symbols, which are most of its size. Returns its commit.
fn write_image(top: &Path, program: &Path, archive: &Path) -> Result<String> {
    let scratch = tempfile::tempdir()?;
    let stripped = scratch.path().join("mcdns");
    run(command(top, "strip", &["-o"]).arg(&stripped).arg(program))?;
    let binary = Binary::of(top, &stripped)?;
    fs::copy(image::write(top, &binary, scratch.path())?, archive)?;
    Ok(binary.commit)
}
