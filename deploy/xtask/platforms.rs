//! Compiles the code for systems other than Linux.

use std::path::Path;

use crate::process::{cargo, command, run};

/// The packages whose build script is `src/platform.rs`.
const PACKAGES: [&str; 2] = ["mcdns-serve", "mcdns-probe"];
const MACOS: &str = "aarch64-apple-darwin";

/// Lints the code without `cfg(linux)`. After the ordinary lints, this rebuilds no dependency.
pub(crate) fn check(top: &Path) -> anyhow::Result<()> {
    // One at a time, because otherwise every crate between the two would be rebuilt.
    PACKAGES.into_iter().try_for_each(|package| {
        run(cargo(top, &["clippy", "--quiet", "--package", package, "--features", "portable"])
            .args(["--lib", "--tests", "--", "--deny", "warnings"]))
    })
}

/// Type-checks everything that `cargo test` builds for macOS. Unlike [`check`], it finds calls that only Linux has.
pub(crate) fn check_macos(top: &Path) -> anyhow::Result<()> {
    run(&mut command(top, "rustup", &["target", "add", MACOS]))?;
    // Nothing is linked, so `true` can stand in for the C compiler and the archiver.
    run(cargo(top, &["check", "--quiet", "--target", MACOS, "--bins", "--tests", "--keep-going"])
        .envs(["CC", "AR"].map(|tool| (format!("{tool}_{}", MACOS.replace('-', "_")), "true"))))
}
