//! `cargo xtask dist`: the release archive, the packaged chart and their checksums.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;

use crate::{
    console::say,
    image,
    process::{cargo, command, output, run, target},
};

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Each shell, with the file name under which it finds completions.
const COMPLETIONS: [(&str, &str); 3] = [("bash", "mcdns.bash"), ("zsh", "_mcdns"), ("fish", "mcdns.fish")];

/// How to build.
#[derive(Debug, Clone, Args)]
pub(crate) struct Options {
    /// Test the packaging with an unoptimised binary, in target/dist-check.
    #[arg(long)]
    pub(crate) check: bool,
}

/// Builds the artifacts for this platform, and verifies them.
pub(crate) fn build(top: &Path, options: &Options) -> Result<()> {
    let binary = compile(top, options)?;
    let out = Path::new(&target(top)?).join(if options.check { "dist-check" } else { "dist-artifacts" });
    if out.exists() {
        fs::remove_dir_all(&out).with_context(|| format!("cannot remove {}", out.display()))?;
    }
    let name = format!("mcdns-{VERSION}-{}", output(&mut command(top, "rustc", &["--print", "host-tuple"]))?.trim());
    let (archive, chart, content) = (format!("{name}.tar.gz"), format!("mcdns-{VERSION}.tgz"), out.join(&name));

    stage(top, &binary, &content).with_context(|| format!("cannot fill {}", content.display()))?;
    run(&mut command(&out, "tar", &["-czf", &archive, &name]))?;
    fs::remove_dir_all(&content)?;
    let helm = tools::HELM.provide()?.to_string_lossy().into_owned();
    run(command(&out, &helm, &["package"]).arg(top.join("deploy/chart")))?;
    fs::write(out.join("SHA256SUMS"), output(&mut command(&out, "sha256sum", &[&archive, &chart]))?)?;

    output(&mut command(&out, &helm, &["lint", "--strict", &chart]))?;
    run(&mut command(&out, "tar", &["-xzf", &archive]))?;
    let version = output(&mut command(&out, &content.join("kubectl-mcdns").to_string_lossy(), &["--version"]))?;
    ensure!(version.trim().ends_with(VERSION), "the unpacked binary reports {version:?}, not version {VERSION}");
    fs::remove_dir_all(&content)?;
    say(format_args!("wrote {archive}, {chart} and SHA256SUMS to {}", out.display()));
    Ok(())
}

/// On Linux the archive has the static binary of the image, which runs on any distribution.
fn compile(top: &Path, options: &Options) -> Result<PathBuf> {
    let (profile, folder) = if options.check { ("dev", "debug") } else { ("dist", "dist") };
    if cfg!(target_os = "linux") {
        return Ok(image::build_static(top, profile)?.join("mcdns"));
    }
    run(&mut cargo(top, &["build", "--locked", "--profile", profile]))?;
    Ok(Path::new(&target(top)?).join(folder).join("mcdns"))
}

/// Writes the content of the archive to `folder`.
fn stage(top: &Path, binary: &Path, folder: &Path) -> Result<()> {
    fs::create_dir_all(folder.join("completions"))?;
    fs::copy(binary, folder.join("mcdns"))?;
    symlink("mcdns", folder.join("kubectl-mcdns"))?;
    for (shell, file) in COMPLETIONS {
        let script = output(&mut command(top, &binary.to_string_lossy(), &["completions", shell]))?;
        fs::write(folder.join("completions").join(file), script)?;
    }
    for file in ["LICENSE", "README.md"] {
        fs::copy(top.join(file), folder.join(file))?;
    }
    Ok(())
}
