//! The namespaces of a node.
//!
//! The node's root is an unprivileged user of the machine. When its first process ends, the kernel ends all others and
//! frees their mounts and interfaces. The [`support::watchdog`] ends that process even if the test is killed.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use support::process::Process;
use tools::process::command;

use crate::{programs, wait_for};

/// The machine's user and group ID for the node's root.
const ROOT: u32 = 1_000_000;
const PATH: &str = "/mnt/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const NAMESPACES: [&str; 5] = ["--net", "--mount", "--pid", "--uts", "--ipc"];

/// A set of namespaces, with all their processes.
#[derive(Debug)]
pub(super) struct Sandbox {
    _launcher: Process,
    /// The machine's ID for the first process.
    pub(super) init: u32,
}

impl Sandbox {
    /// Creates the namespaces, with `folder` at `/mnt` and `executables` on the `PATH`.
    pub(super) fn start(folder: &Path, executables: &[PathBuf]) -> Self {
        let (users, mounts) = (hold_namespace("--user"), hold_namespace("--mount"));
        for map in ["uid_map", "gid_map"] {
            fs::write(format!("/proc/{}/{map}", users.id()), format!("0 {ROOT} 65536")).expect("an ID mapping");
        }
        fs::create_dir(folder.join("bin")).expect("a directory");
        programs::output(command(folder, "chown", &["--recursive", &format!("{ROOT}:{ROOT}")]).arg(folder));

        // The node's root may have no access to the original paths.
        let enter = || command(folder, "nsenter", &["--mount", "--target", &mounts.id().to_string()]);
        for executable in executables {
            let target = folder.join("bin").join(executable.file_name().expect("a file name"));
            fs::write(&target, "").expect("a mount point");
            programs::output(enter().args(["mount", "--bind"]).arg(executable).arg(target));
        }
        programs::output(enter().args(["mount", "--rbind"]).arg(folder).arg("/mnt"));

        let mut launch = enter();
        launch.env_clear().env("PATH", PATH).arg(format!("--user=/proc/{}/ns/user", users.id()));
        launch.arg("unshare").args(NAMESPACES).args(["--kill-child", "--mount-proc"]);
        // A first process that ignores SIGCHLD leaves no zombies.
        let mut launcher = Process::spawn_group(launch.args(["env", "--ignore-signal=CHLD", "sleep", "infinity"]));
        let init = wait_for("the node's first process runs", || {
            assert_eq!(launcher.ended(), None, "cannot create the namespaces of a node");
            programs::try_output(&mut command(folder, "pgrep", &["--parent", &launcher.id().to_string(), "sleep"]))
        });
        Self { _launcher: launcher, init: init.trim().parse().expect("a process ID") }
    }

    /// A command that runs `script` as the node's root.
    pub(super) fn shell(&self, script: &str) -> Command {
        let mut enter = command(Path::new("/"), "nsenter", &["--target", &self.init.to_string(), "--user"]);
        enter.env_clear().env("PATH", PATH).args(NAMESPACES).args(["sh", "-euc", script]);
        enter
    }
}

/// Starts an idle process in the new namespace that this flag of `unshare` selects.
pub(super) fn hold_namespace(flag: &str) -> Process {
    let mut holder = Process::spawn_group(&mut command(Path::new("/"), "unshare", &[flag, "sleep", "infinity"]));
    wait_for("a new namespace", || {
        assert_eq!(holder.ended(), None, "`unshare {flag}` failed; a container must be privileged to run it");
        let program = fs::read_to_string(format!("/proc/{}/comm", holder.id())).unwrap_or_default();
        (program == "sleep\n").then_some(()).ok_or(program)
    });
    holder
}
