//! Cleans up after a test process that ends without running its destructors.
//!
//! A shell reads the IDs of process groups from a pipe. When the pipe closes, the shell kills the remaining groups and
//! removes the temporary files.

#![allow(clippy::missing_panics_doc, reason = "tests fail by panicking")]

use std::{
    io::Write,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{ChildStdin, Command, Stdio},
    sync::{LazyLock, Mutex, PoisonError},
};

/// The watchdog's shell script. The input line `+ N` registers process group N, and `- N` unregisters it. The script's
/// argument is the directory to delete.
pub const SCRIPT: &str = r#"
trap '' INT TERM HUP
groups=' '
while read -r sign group; do
    case $sign in
        +) groups="$groups$group " ;;
        -) groups="${groups%% "$group" *} ${groups#* "$group" }" ;;
    esac
done
for group in $groups; do kill -s KILL -- "-$group" 2>/dev/null; done
rm -rf -- "$1"
"#;

/// A tmpfs on Linux.
const MEMORY: &str = "/dev/shm";

pub(crate) static WATCHDOG: LazyLock<Watchdog> = LazyLock::new(Watchdog::new);

pub(crate) struct Watchdog {
    directory: PathBuf,
    pipe: Mutex<ChildStdin>,
}

impl Watchdog {
    fn new() -> Self {
        let mut builder = tempfile::Builder::new();
        let builder = builder.prefix("mcdns-e2e-");
        let directory =
            builder.tempdir_in(MEMORY).or_else(|_| builder.tempdir()).expect("a temporary directory").keep();
        #[allow(clippy::zombie_processes, reason = "it ends after this process does")]
        let mut watchdog = Command::new("sh")
            .args(["-c", SCRIPT, "watchdog"])
            .arg(&directory)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .process_group(0)
            .spawn()
            .expect("a shell");
        let pipe = Mutex::new(watchdog.stdin.take().expect("a pipe"));
        Self { directory, pipe }
    }

    pub(crate) fn send(&self, sign: char, group: u32) {
        let mut pipe = self.pipe.lock().unwrap_or_else(PoisonError::into_inner);
        writeln!(pipe, "{sign} {group}").expect("a running watchdog");
    }
}

/// A temporary directory that is removed on drop.
#[derive(Debug)]
pub struct Scratch(PathBuf);

impl Scratch {
    /// Creates a directory below that of the watchdog, which is in memory if possible.
    pub fn new(name: &str) -> Self {
        Self::under(&WATCHDOG.directory, name)
    }

    pub(crate) fn under(parent: &Path, name: &str) -> Self {
        Self(tempfile::TempDir::with_prefix_in(format!("{name}-"), parent).expect("a temporary directory").keep())
    }

    /// The path of the directory.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// A file in it.
    pub fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // A process that was just killed may still write; the watchdog removes what is left.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
