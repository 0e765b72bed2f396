//! `cargo xtask dist`: the release archive, the image, the packaged chart and their checksums.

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
    publish,
};

pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The label of the image, and the annotation of the chart, that holds the commit.
pub(crate) const REVISION: &str = "org.opencontainers.image.revision";
/// The directory of the artifacts, below Cargo's target directory.
pub(crate) const ARTIFACTS: &str = "dist-artifacts";
const CHECKSUMS: &str = "SHA256SUMS";
/// Each shell, with the file name under which it finds completions.
const COMPLETIONS: [(&str, &str); 3] = [("bash", "mcdns.bash"), ("zsh", "_mcdns"), ("fish", "mcdns.fish")];

/// Which binary to pack.
#[derive(Debug, Clone, Args)]
pub(crate) struct Options {
    /// Test the packaging with an unoptimised binary. The image is run from a registry on loopback, which needs
    /// `unshare`, `ip`, `curl` and `dig`. `dist` writes to target/dist-check.
    #[arg(long)]
    pub(crate) check: bool,
    /// Pack this binary instead of building one. The image gets the shared libraries that it needs.
    #[arg(long, value_name = "FILE")]
    pub(crate) binary: Option<PathBuf>,
}

/// The program to pack.
#[derive(Debug)]
pub(crate) struct Binary {
    pub(crate) path: PathBuf,
    /// The version that it reports.
    pub(crate) version: String,
    /// The commit that it reports.
    pub(crate) commit: String,
    /// Paths of the shared libraries to put beside it in the image.
    pub(crate) libraries: Vec<String>,
}

impl Binary {
    /// An existing binary.
    pub(crate) fn of(workspace_root: &Path, file: &Path) -> Result<Self> {
        let path = file.canonicalize().with_context(|| format!("cannot find {}", file.display()))?;
        // `ldd` lists no path, or fails, for a static binary.
        let listed = output(command(workspace_root, "ldd", &[]).arg(&path)).unwrap_or_default();
        let libraries = listed.split_whitespace().filter(|word| word.starts_with('/')).map(str::to_owned).collect();
        let (version, commit) = version_and_commit(&path)?;
        Ok(Self { path, version, commit, libraries })
    }

    /// Builds the binary with the Cargo profile `profile`, unless `options` ask for another.
    pub(crate) fn provide(workspace_root: &Path, options: &Options, profile: &str) -> Result<Self> {
        let binary = match &options.binary {
            Some(file) => Self::of(workspace_root, file),
            None => Self::of(workspace_root, &compile(workspace_root, if options.check { "dev" } else { profile })?),
        }?;
        anyhow::ensure!(
            binary.version == VERSION,
            "{} has version {}, not {VERSION}",
            binary.path.display(),
            binary.version
        );
        Ok(binary)
    }
}

/// Builds the artifacts for this platform, and verifies them.
pub(crate) fn build(workspace_root: &Path, options: &Options) -> Result<()> {
    let binary = Binary::provide(workspace_root, options, "dist")?;
    let out = Path::new(&target(workspace_root)?).join(if options.check { "dist-check" } else { ARTIFACTS });
    if out.exists() {
        fs::remove_dir_all(&out).with_context(|| format!("cannot remove {}", out.display()))?;
    }
    let name = format!(
        "mcdns-{VERSION}-{}",
        output(&mut command(workspace_root, "rustc", &["--print", "host-tuple"]))?.trim()
    );
    let (archive, content) = (format!("{name}.tar.gz"), out.join(&name));

    stage(workspace_root, &binary.path, &content).with_context(|| format!("cannot fill {}", content.display()))?;
    run(&mut command(&out, "tar", &["-czf", &archive, &name]))?;
    fs::remove_dir_all(&content)?;
    run(&mut command(&out, "tar", &["-xzf", &archive]))?;
    version_and_commit(&content.join("kubectl-mcdns")).context("the unpacked binary does not run")?;
    fs::remove_dir_all(&content)?;

    package_chart(workspace_root, &out, &binary.commit, "mcdns")?;
    if cfg!(target_os = "linux") {
        image::write(workspace_root, &binary, &out)?;
        if options.check {
            publish::check(workspace_root, &out, &binary.commit)?;
        }
    }
    say(format_args!("wrote {} to {}", write_checksums(&out)?.join(", "), out.display()));
    Ok(())
}

/// Builds mcdns and returns the path of the binary. On Linux it is linked statically, as for the image, so that it runs
/// on any distribution.
fn compile(workspace_root: &Path, profile: &str) -> Result<PathBuf> {
    if cfg!(target_os = "linux") {
        return image::build_static(workspace_root, image::architecture()?, profile);
    }
    run(&mut cargo(workspace_root, &["build", "--locked", "--package", "mcdns", "--profile", profile]))?;
    Ok(Path::new(&target(workspace_root)?).join(if profile == "dev" { "debug" } else { profile }).join("mcdns"))
}

fn version_and_commit(binary: &Path) -> Result<(String, String)> {
    let line = output(&mut command(Path::new("/"), &binary.to_string_lossy(), &["--version"]))?;
    let parts = line.trim().strip_prefix("mcdns ").and_then(|rest| rest.strip_suffix(')')?.split_once(" ("));
    let unexpected = || format!("{} reports {:?}, not `mcdns VERSION (COMMIT)`", binary.display(), line.trim());
    parts.map(|(version, commit)| (version.to_owned(), commit.to_owned())).with_context(unexpected)
}

/// Writes the content of the archive to `directory`.
fn stage(workspace_root: &Path, binary: &Path, directory: &Path) -> Result<()> {
    fs::create_dir_all(directory.join("completions"))?;
    fs::copy(binary, directory.join("mcdns"))?;
    symlink("mcdns", directory.join("kubectl-mcdns"))?;
    for (shell, file) in COMPLETIONS {
        let script = output(&mut command(workspace_root, &binary.to_string_lossy(), &["completions", shell]))?;
        fs::write(directory.join("completions").join(file), script)?;
    }
    fs::write(directory.join("THIRD-PARTY-NOTICES"), image::notices(workspace_root)?)?;
    for file in ["LICENSE", "README.md"] {
        fs::copy(workspace_root.join(file), directory.join(file))?;
    }
    Ok(())
}

/// Packages the chart in `out`, annotated with `commit` and with `repository` as its default image.
pub(crate) fn package_chart(workspace_root: &Path, out: &Path, commit: &str, repository: &str) -> Result<PathBuf> {
    let scratch = tempfile::tempdir()?;
    let source = scratch.path().join("mcdns");
    output(command(workspace_root, "cp", &["-R", "deploy/chart"]).arg(&source))?;
    let replace = |file: &str, old: &str, new: &str| {
        let text = fs::read_to_string(source.join(file))?;
        ensure!(text.contains(old), "{file} of the chart lacks {old:?}");
        Ok(fs::write(source.join(file), text.replacen(old, new, 1))?)
    };
    replace("Chart.yaml", "\nversion:", &format!("\nannotations: {{{REVISION}: \"{commit}\"}}\nversion:"))?;
    replace("values.yaml", "\n  repository: mcdns\n", &format!("\n  repository: {repository}\n"))?;
    let (helm, chart) = (tools::HELM.provide()?, out.join(format!("mcdns-{VERSION}.tgz")));
    output(command(out, &helm.to_string_lossy(), &["package"]).arg(source))?;
    output(command(out, &helm.to_string_lossy(), &["lint", "--strict"]).arg(&chart))?;
    Ok(chart)
}

/// The names of the artifacts in `out`, sorted.
pub(crate) fn artifacts(out: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(out).with_context(|| format!("cannot list {}; run `cargo xtask dist`", out.display()))? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.retain(|name| name.starts_with(&format!("mcdns-{VERSION}")));
    names.sort();
    Ok(names)
}

/// Writes the checksums of the artifacts in `out`. Returns the names of the artifacts and of that file.
pub(crate) fn write_checksums(out: &Path) -> Result<Vec<String>> {
    let mut names = artifacts(out)?;
    fs::write(out.join(CHECKSUMS), output(command(out, "sha256sum", &[]).args(&names))?)?;
    names.push(CHECKSUMS.to_owned());
    Ok(names)
}
