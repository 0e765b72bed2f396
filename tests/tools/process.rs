//! Runs external programs. Their output is passed through, and errors name the command.

use std::{
    env,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, bail};

use crate::console::say;

/// The `sbin` directories, which are not on every user's `PATH`.
const SBIN_DIRECTORIES: [&str; 3] = ["/usr/local/sbin", "/usr/sbin", "/sbin"];

/// A command that runs in `directory`, with [`search_path`] as its `PATH`.
pub fn command(directory: &Path, program: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(arguments).current_dir(directory).stdin(Stdio::null());
    // Remove the package variables that Cargo set for xtask. The build script of `ring` watches them, so passing them
    // on causes rebuilds.
    let is_of_package = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_of_package)) {
        command.env_remove(name);
    }
    if let Ok(path) = env::join_paths(search_path()) {
        command.env("PATH", path);
    }
    command
}

/// A command for the same `cargo` binary that started this program, so that `cargo +TOOLCHAIN` keeps applying.
pub fn cargo(directory: &Path, arguments: &[&str]) -> Command {
    command(directory, &env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned()), arguments)
}

/// Runs a command to completion. Returns an error if it fails or cannot be started.
pub fn run(command: &mut Command) -> anyhow::Result<()> {
    say(format_args!("$ {}", text(command)));
    let status = command.status().with_context(|| format!("`{}` cannot be started", text(command)))?;
    if !status.success() {
        bail!("`{}` failed ({status})", text(command));
    }
    Ok(())
}

/// Like [`run`], and also passes each line of standard output to `line`.
pub fn run_reading(command: &mut Command, mut line: impl FnMut(&str)) -> anyhow::Result<()> {
    say(format_args!("$ {}", text(command)));
    let mut child =
        command.stdout(Stdio::piped()).spawn().with_context(|| format!("`{}` cannot be started", text(command)))?;
    let output = child.stdout.take().context("a child without standard output")?;
    let mut reader = BufReader::new(output);
    let mut bytes = Vec::new();
    while reader.read_until(b'\n', &mut bytes)? > 0 {
        let read = String::from_utf8_lossy(&bytes);
        let read = read.trim_end_matches('\n');
        say(format_args!("{read}"));
        line(read);
        bytes.clear();
    }
    let status = child.wait()?;
    if !status.success() {
        bail!("`{}` failed ({status})", text(command));
    }
    Ok(())
}

/// Returns a command's standard output. If the command fails, the error includes its standard error.
pub fn output(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output().with_context(|| format!("`{}` cannot be started", text(command)))?;
    if !output.status.success() {
        bail!("`{}` failed ({}): {}", text(command), output.status, String::from_utf8_lossy(&output.stderr).trim());
    }
    String::from_utf8(output.stdout).with_context(|| format!("`{}` wrote no UTF-8", text(command)))
}

/// Cargo's target directory, which the environment may override.
pub fn target(workspace_root: &Path) -> anyhow::Result<String> {
    let metadata = output(&mut cargo(workspace_root, &["metadata", "--format-version", "1", "--no-deps"]))?;
    let metadata: serde_json::Value = serde_json::from_str(&metadata)?;
    Ok(metadata["target_directory"].as_str().context("cargo metadata without a target directory")?.to_owned())
}

/// Finds a program in [`search_path`].
pub fn find(program: &str) -> Option<PathBuf> {
    search_path().into_iter().map(|directory| directory.join(program)).find(|path| path.is_file())
}

/// The directories that programs are looked for in.
pub fn search_path() -> Vec<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let mut directories: Vec<PathBuf> = env::split_paths(&path).collect();
    for directory in SBIN_DIRECTORIES {
        if !directories.iter().any(|known| known == Path::new(directory)) {
            directories.push(directory.into());
        }
    }
    directories
}

/// Formats a command line for messages.
fn text(command: &Command) -> String {
    let program = Path::new(command.get_program()).file_name().unwrap_or(command.get_program());
    let mut text = program.to_string_lossy().into_owned();
    for argument in command.get_args() {
        text.push(' ');
        text.push_str(&argument.to_string_lossy());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_includes_the_status_and_stderr() {
        let error = output(&mut command(Path::new("/"), "sh", &["-c", "echo wrong >&2; exit 3"]))
            .expect_err("the program fails");
        let text = error.to_string();
        assert!(text.contains("exit status: 3") && text.ends_with("wrong"), "{text}");
    }

    #[test]
    fn every_line_of_a_program_is_read_even_without_a_last_newline() {
        let mut lines = Vec::new();
        run_reading(&mut command(Path::new("/"), "sh", &["-c", "printf 'one\\ntwo'"]), |line| {
            lines.push(line.to_owned());
        })
        .expect("the program succeeds");
        assert_eq!(lines, ["one", "two"]);
    }

    #[test]
    fn a_missing_program_is_not_found() {
        assert!(find("sh").is_some());
        assert!(find("no-such-program-anywhere").is_none());
    }
}
