//! Sets `SOURCE_COMMIT` for the program, and links the allocator's options.
//!
//! Only this package reads the commit, so a new commit rebuilds none of the library crates. The variable must
//! not start with `MCDNS_`: `cargo run` passes it to the program, which rejects unknown settings.

#[path = "allocator/build.rs"]
mod allocator;

use std::{env, error::Error, path::Path, process::Command};

/// `git archive` replaces this with the commit; see `.gitattributes`.
const ARCHIVED: &str = "$Format:%H$";
/// Length of the abbreviated commit.
const DIGITS: usize = 7;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-env-changed=SOURCE_COMMIT");
    let commit = match env::var("SOURCE_COMMIT").ok().filter(|given| !given.is_empty()) {
        Some(given) => abbreviate(&given).ok_or(format!("SOURCE_COMMIT is not a commit hash: {given:?}"))?,
        None => abbreviate(ARCHIVED).or_else(checked_out).unwrap_or_else(|| "unknown".to_owned()),
    };
    println!("cargo::rustc-env=SOURCE_COMMIT={commit}");
    allocator::main()
}

fn abbreviate(hash: &str) -> Option<String> {
    hash.get(..DIGITS).filter(|_| hash.bytes().all(|digit| digit.is_ascii_hexdigit())).map(str::to_owned)
}

/// The commit of this checkout. A repository that only contains the sources in a subdirectory does not count.
fn checked_out() -> Option<String> {
    let git = |arguments: &[&str]| {
        let output = Command::new("git").args(["--git-dir", ".git", "rev-parse"]).args(arguments).output().ok()?;
        String::from_utf8(output.stdout).ok().filter(|_| output.status.success())
    };
    // One of these changes whenever HEAD moves. Cargo treats a missing file as always changed.
    let files = git(&["--git-path", "HEAD", "--git-path", "logs/HEAD", "--git-path", "reftable"])?;
    for file in files.lines().filter(|file| Path::new(file).exists()) {
        println!("cargo::rerun-if-changed={file}");
    }
    abbreviate(git(&["HEAD"])?.trim())
}
