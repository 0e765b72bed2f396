//! `cargo xtask ci`: what `.ci/run` checks after `cargo test`.

use std::{env, path::Path, thread};

use anyhow::{Result, anyhow, ensure};
use clap::ValueEnum as _;

use crate::{console::say, e2e, process::command, steps::Step, suite};

/// Runs the end-to-end tests and the `peers` tests, which use third-party DNS servers and clients. These tests spend
/// much of their time waiting, so the lints run at the same time, at the lowest CPU priority.
pub(crate) fn run(workspace_root: &Path) -> Result<()> {
    let mut binaries = e2e::prepare(workspace_root, &e2e::Options::default())?;
    binaries.extend(suite::peers(workspace_root, suite::Profile::Dev)?);
    let mut lints = command(workspace_root, "nice", &["-n", "19"]);
    lints.arg(env::current_exe()?).arg("test");
    for step in Step::value_variants().iter().filter(|step| **step < Step::Tests) {
        lints.args(["--only", &step.to_string()]);
    }
    let lints = thread::spawn(move || lints.output());
    let results = suite::run(binaries, suite::BINARIES_AT_ONCE);
    let lints = lints.join().map_err(|_| anyhow!("the thread of the lints panicked"))??;
    say(format_args!("{}{}", String::from_utf8_lossy(&lints.stdout), String::from_utf8_lossy(&lints.stderr)));
    say(format_args!("{}", results?));
    ensure!(lints.status.success(), "a lint failed; see above");
    Ok(())
}
