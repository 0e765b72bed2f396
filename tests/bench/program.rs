//! Measures the size of the mcdns binary, and the time of a clean build.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    time::Instant,
};

use anyhow::{Context, bail};

use crate::{
    Setup,
    report::{Report, progress},
};

/// Reports the size of the binary, which the release profile strips. With `--build`, also times a clean build.
pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let metadata =
        fs::metadata(&setup.mcdns).with_context(|| format!("{} is not there; build it", setup.mcdns.display()))?;
    #[expect(clippy::cast_precision_loss, reason = "the size of a program is far below what a double holds exactly")]
    let megabytes = metadata.len() as f64 / 1e6;
    report.information("size of the program, stripped", format!("{megabytes:.1} MB"));
    if setup.build {
        let before = child_cpu_minutes()?;
        let (minutes, cpu) = (build()? / 60.0, child_cpu_minutes()? - before);
        let measured = format!("{cpu:.1} CPU-minutes, in {minutes:.1} min");
        report.at_most("clean `cargo build --release`", "at most 25 CPU-minutes", 25.0, cpu, measured);
    }
    Ok(())
}

/// The CPU time of all child processes that have ended: `cutime` and `cstime`, in hundredths of a second.
fn child_cpu_minutes() -> anyhow::Result<f64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let (_, fields) = stat.rsplit_once(") ").context("/proc/self/stat has no command name")?;
    Ok(fields.split(' ').skip(13).take(2).map(str::parse::<f64>).sum::<Result<f64, _>>()? / 6000.0)
}

/// Returns the seconds of a build into an empty target directory. Dependencies are fetched first, so that network time
/// is not included.
fn build() -> anyhow::Result<f64> {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let target = tempfile::tempdir().context("no temporary folder")?;
    cargo(&top, &["fetch", "--quiet"], target.path())?;
    progress(format_args!("building from nothing, which takes some minutes"));
    let start = Instant::now();
    cargo(&top, &["build", "--release", "--package", "mcdns", "--quiet"], target.path())?;
    Ok(start.elapsed().as_secs_f64())
}

fn cargo(top: &Path, arguments: &[&str], target: &Path) -> anyhow::Result<()> {
    let program = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let status = Command::new(program)
        .args(arguments)
        .current_dir(top)
        .env("CARGO_TARGET_DIR", target)
        .stdin(Stdio::null())
        .status()
        .context("cargo cannot be started")?;
    if !status.success() {
        bail!("`cargo {}` failed ({status})", arguments.join(" "));
    }
    Ok(())
}
