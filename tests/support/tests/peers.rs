//! Tests of the process runner and the watchdog, which need `sh` and `sleep`.

use std::{io::Write, os::unix::process::CommandExt, process::Stdio, time::Duration};

use support::{
    process::{Process, run, tool},
    watchdog::SCRIPT,
};

#[test]
fn the_watchdog_kills_registered_groups_when_the_pipe_closes() {
    let directory = tempfile::tempdir().expect("a temporary directory").keep();
    let [mut added, mut removed] = [(); 2].map(|()| Process::spawn(tool("sleep").arg("300").process_group(0)));
    let mut watchdog =
        Process::spawn(tool("sh").args(["-c", SCRIPT, "watchdog"]).arg(&directory).stdin(Stdio::piped()));
    let lines = format!("+ {}\n+ {}\n- {}\n", added.id(), removed.id(), removed.id());
    watchdog.child().stdin.take().expect("a pipe").write_all(lines.as_bytes()).expect("a running watchdog");
    assert!(watchdog.wait().success());
    added.wait();
    assert_eq!(removed.ended(), None);
    assert!(!directory.exists());
}

#[test]
fn output_larger_than_a_pipe_is_captured_completely() {
    let finished = run(tool("sh").args(["-c", "printf %200000s a >&2; printf %300000s b; exit 3"])).expect_code(3);
    assert_eq!((finished.stderr.len(), finished.stdout.len()), (200_000, 300_000));
}

#[test]
#[should_panic(expected = "not within")]
fn a_wait_ends_at_its_deadline() {
    Process::start(tool("sleep").arg("300")).wait_within(Duration::from_millis(10));
}
