//! Runs an arm64 build under `qemu-user`, driven by tests that are built for this machine.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};

use crate::{
    process::{self, cargo, command},
    results::Results,
    suite::{self, Profile},
};

const TARGET: &str = "aarch64-unknown-linux-gnu";
/// The demo's failover, and the saved states of the releases.
const TESTS: [&str; 2] = ["demo::stopping_a_backend", "compatibility::"];
/// Starts the binary beside it, so that the kernel needs no `binfmt_misc` rule.
const LAUNCHER: &str = "#!/bin/sh\nexec qemu-aarch64 -L /usr/aarch64-linux-gnu \"${0%/*}/mcdns\" \"$@\"\n";

pub(crate) fn run(workspace_root: &Path) -> Result<Results> {
    tools::debian::provide(workspace_root)?;
    tools::debian::provide_arm64_tools(workspace_root)?;
    let binary = build(workspace_root)?;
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

/// Links dynamically, unlike the image: unoptimised code has more GOT entries than the static libm can address.
fn build(workspace_root: &Path) -> Result<PathBuf> {
    process::run(&mut command(workspace_root, "rustup", &["target", "add", TARGET]))
        .context("cannot install Rust's standard library for arm64")?;
    let mut build = cargo(workspace_root, &["build", "--locked", "--package", "mcdns", "--target", TARGET]);
    build.env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", "aarch64-linux-gnu-gcc");
    // The page size of the image's allocator, from `deploy/image/build.sh`.
    build.env("JEMALLOC_SYS_WITH_LG_PAGE", "16");
    process::run(&mut build)?;
    Ok(Path::new(&process::target(workspace_root)?).join(TARGET).join("debug/mcdns"))
}
