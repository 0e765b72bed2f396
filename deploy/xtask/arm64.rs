//! Runs the arm64 binary of the image under `qemu-user`, driven by tests that are built for this machine.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use anyhow::{Context as _, Result};

use crate::{
    image,
    results::Results,
    suite::{self, Profile},
};

/// The demo's failover, and the saved states of the releases.
const TESTS: [&str; 2] = ["demo::stopping_a_backend", "compatibility::"];
/// Starts the binary beside it, so that the kernel needs no `binfmt_misc` rule.
const LAUNCHER: &str = "#!/bin/sh\nexec qemu-aarch64 \"${0%/*}/mcdns\" \"$@\"\n";

pub(crate) fn run(workspace_root: &Path) -> Result<Results> {
    tools::debian::provide(workspace_root)?;
    tools::debian::provide_arm64_tools(workspace_root)?;
    let binary = image::build_static(workspace_root, "arm64", "dev")
        .context("cannot build for arm64, which needs `rustup target add aarch64-unknown-linux-gnu`")?;
    let launcher = binary.with_file_name("emulated-mcdns");
    fs::write(&launcher, LAUNCHER)?;
    fs::set_permissions(&launcher, fs::Permissions::from_mode(0o755))?;

    let selection = ["--package", "mcdns", "--test", "integration", "--test", "peers"];
    let mut binaries = suite::build(workspace_root, Profile::Dev, &selection)?;
    for binary in &mut binaries {
        binary.args(TESTS).env("TESTED_PROGRAM", &launcher).env("RUST_TEST_THREADS", "2");
    }
    suite::run(binaries, 1)
}
