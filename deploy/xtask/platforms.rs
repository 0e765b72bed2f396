//! Compiles the code for systems other than Linux.

use std::path::Path;

use crate::process::{cargo, command, run};

/// The packages with Linux-only code. Their build script, `src/platform.rs`, sets `cfg(linux)`.
const PACKAGES: [&str; 2] = ["mcdns-serve", "mcdns-probe"];
const MACOS: &str = "aarch64-apple-darwin";

/// Lints the fallback code for other systems, by turning `cfg(linux)` off with the feature `portable`.
pub(crate) fn check(workspace_root: &Path) -> anyhow::Result<()> {
    // `mcdns-probe` depends indirectly on `mcdns-serve`. Enabling the feature in both at once would rebuild all crates
    // in between, so each is linted separately.
    PACKAGES.into_iter().try_for_each(|package| {
        run(cargo(workspace_root, &["clippy", "--quiet", "--package", package, "--features", "portable"])
            .args(["--lib", "--tests", "--", "--deny", "warnings"]))
    })
}

/// Type-checks everything that `cargo test` builds for macOS. Unlike [`check`], it finds calls that only Linux has.
pub(crate) fn check_macos(workspace_root: &Path) -> anyhow::Result<()> {
    run(&mut command(workspace_root, "rustup", &["target", "add", MACOS]))?;
    // Nothing is linked, so `true` can stand in for the C compiler and the archiver.
    run(cargo(workspace_root, &["check", "--quiet", "--target", MACOS, "--bins", "--tests", "--keep-going"])
        .envs(["CC", "AR"].map(|tool| (format!("{tool}_{}", MACOS.replace('-', "_")), "true"))))
}
