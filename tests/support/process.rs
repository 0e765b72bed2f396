//! Runs programs for tests. Every wait has a deadline, and a process is killed when its value is dropped.

#![allow(clippy::panic, clippy::missing_panics_doc, reason = "tests fail by panicking")]

use std::{
    fmt::{Debug, Display},
    fs::File,
    io::Read,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::{Arc, Mutex, PoisonError},
    thread,
    time::{Duration, Instant},
};

pub use rustix::process::Signal;
use rustix::process::{Pid, kill_process, kill_process_group};

use crate::watchdog::WATCHDOG;

/// The default limit of a wait. It is far longer than anything takes on a busy machine.
pub const TIMEOUT: Duration = Duration::from_mins(3);

/// Polls until `probe` succeeds. Panics with its last error after [`TIMEOUT`].
#[track_caller]
pub fn wait_for<T, E: Display>(what: &str, probe: impl FnMut() -> Result<T, E>) -> T {
    wait_within(TIMEOUT, what, probe)
}

/// Like [`wait_for`], with another limit.
#[track_caller]
pub fn wait_within<T, E: Display>(limit: Duration, what: &str, mut probe: impl FnMut() -> Result<T, E>) -> T {
    let started = Instant::now();
    loop {
        match probe() {
            Ok(result) => return result,
            Err(reason) if started.elapsed() >= limit => panic!("{what}: not within {limit:?}\n{reason}"),
            // Many probes start a program, so a long wait polls less often.
            Err(_) => {
                thread::sleep((started.elapsed() / 8).clamp(Duration::from_millis(5), Duration::from_millis(200)));
            }
        }
    }
}

/// Polls until the value that `read` returns meets a condition. Panics with the last value after `limit`.
#[track_caller]
pub fn wait_for_value<T: Debug>(limit: Duration, what: &str, read: impl Fn() -> T, condition: impl Fn(T) -> bool) {
    wait_within(limit, what, || if condition(read()) { Ok(()) } else { Err(format!("{:?}", read())) });
}

/// Finds a program on `PATH` or in the `sbin` directories.
#[track_caller]
pub fn installed(name: &str) -> PathBuf {
    let found = tools::process::find(name);
    found.unwrap_or_else(|| panic!("`{name}` is missing; run this test through `cargo xtask`, which installs it"))
}

/// A command for an [`installed`] program, with empty standard input.
#[track_caller]
pub fn tool(name: &str) -> Command {
    let mut command = Command::new(installed(name));
    command.stdin(Stdio::null());
    command
}

/// Appends both output streams of a command to a file, and gives it empty standard input.
#[track_caller]
pub fn logged<'a>(command: &'a mut Command, log: &Path) -> &'a mut Command {
    let file = File::options().create(true).append(true).open(log).expect("a log file");
    command.stdin(Stdio::null()).stdout(file.try_clone().expect("a log file")).stderr(file)
}

/// Runs a command to completion within [`TIMEOUT`]. Its output must be UTF-8.
#[track_caller]
pub fn run(command: &mut Command) -> Finished {
    Process::start(command).finish()
}

/// The result of a process that has exited.
#[derive(Debug)]
pub struct Finished {
    /// The exit code, or `None` if a signal ended the process.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl Finished {
    /// The exit code and both streams, for assertion messages.
    pub fn summary(&self) -> String {
        format!("exit code {:?}\n--- stdout\n{}--- stderr\n{}", self.code, self.stdout, self.stderr)
    }

    /// Asserts the exit code.
    #[track_caller]
    #[allow(clippy::return_self_not_must_use, reason = "many callers need only the assertion")]
    pub fn expect_code(self, code: i32) -> Self {
        assert_eq!(self.code, Some(code), "{}", self.summary());
        self
    }
}

/// A child process that is killed on drop.
#[derive(Debug)]
pub struct Process {
    child: Child,
    command: String,
    status: Option<ExitStatus>,
    is_group: bool,
    stdout: Capture,
    stderr: Capture,
}

impl Process {
    /// Starts a command and captures both output streams.
    #[track_caller]
    pub fn start(command: &mut Command) -> Self {
        Self::spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped())).capture()
    }

    /// Starts a command with the streams that it has configured.
    #[track_caller]
    pub fn spawn(command: &mut Command) -> Self {
        let child = command.spawn().unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
        let (stdout, stderr) = Default::default();
        Self { child, command: format!("{command:?}"), status: None, is_group: false, stdout, stderr }
    }

    /// Like [`Process::spawn`], in a new process group. Signals go to the whole group, and the [`crate::watchdog`] kills
    /// it even if the test aborts. Only this constructor needs another program, `sh`.
    #[track_caller]
    pub fn spawn_group(command: &mut Command) -> Self {
        // Start the watchdog first, so that it is ready to clean up the new process.
        let watchdog = &*WATCHDOG;
        let mut process = Self::spawn(command.process_group(0));
        process.is_group = true;
        watchdog.send('+', process.id());
        process
    }

    /// Captures those output streams that are pipes.
    #[must_use]
    pub fn capture(mut self) -> Self {
        self.stdout.follow(self.child.stdout.take());
        self.stderr.follow(self.child.stderr.take());
        self
    }

    /// The process ID.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The child, for its pipes.
    pub fn child(&mut self) -> &mut Child {
        &mut self.child
    }

    /// The standard output captured so far.
    pub fn stdout(&self) -> String {
        String::from_utf8_lossy(&self.stdout.bytes()).into_owned()
    }

    /// The standard error captured so far.
    pub fn stderr(&self) -> String {
        String::from_utf8_lossy(&self.stderr.bytes()).into_owned()
    }

    /// The exit status, if the process has exited.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        if self.status.is_none() {
            self.status = self.child.try_wait().expect("the status of a child");
            if self.status.is_some() && self.is_group {
                WATCHDOG.send('-', self.id());
            }
        }
        self.status
    }

    /// Like [`wait_for`], but fails at once if the process exits. A failure shows the captured output.
    #[track_caller]
    pub fn wait_until<T, E: Display>(&mut self, what: &str, mut probe: impl FnMut(&Self) -> Result<T, E>) -> T {
        wait_for(what, || {
            let ended = self.ended();
            probe(self).map_err(|reason| {
                let reason = format!("{reason}\n{}", self.output());
                let Some(status) = ended else { return reason };
                panic!("{what}: {} ended with {status}\n{reason}", self.command)
            })
        })
    }

    /// Sends a signal, unless the process has exited.
    pub fn signal(&self, signal: Signal) {
        if self.status.is_none() {
            let send = if self.is_group { kill_process_group } else { kill_process };
            // Errors are ignored, because the process may be exiting.
            let _ = send(Pid::from_child(&self.child), signal);
        }
    }

    /// Waits until the process has exited and the captured streams are complete.
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        self.wait_within(TIMEOUT)
    }

    /// Like [`Process::wait`], with another limit.
    #[track_caller]
    pub fn wait_within(&mut self, limit: Duration) -> ExitStatus {
        wait_within(limit, &format!("{} exits", self.command), || {
            self.ended().filter(|_| self.stdout.is_closed() && self.stderr.is_closed()).ok_or_else(|| self.output())
        })
    }

    /// Waits for the exit, and returns the captured output, which must be UTF-8.
    #[track_caller]
    pub fn finish(mut self) -> Finished {
        let text = |stream: &Capture| String::from_utf8(stream.bytes()).expect("output in UTF-8");
        Finished { code: self.wait().code(), stdout: text(&self.stdout), stderr: text(&self.stderr) }
    }

    /// Sends SIGTERM and waits for the exit.
    #[track_caller]
    pub fn stop(&mut self) -> ExitStatus {
        self.signal(Signal::TERM);
        self.wait()
    }

    /// Sends SIGKILL and waits for the exit.
    pub fn kill(&mut self) {
        if self.ended().is_none() {
            self.signal(Signal::KILL);
            let _ = self.child.wait();
            self.ended();
        }
    }

    fn output(&self) -> String {
        format!("--- stdout\n{}--- stderr\n{}", self.stdout(), self.stderr())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The bytes read from a pipe so far. The reading thread holds a second reference until the pipe closes.
#[derive(Debug, Default)]
struct Capture(Arc<Mutex<Vec<u8>>>);

impl Capture {
    fn follow(&self, pipe: Option<impl Read + Send + 'static>) {
        let Some(mut pipe) = pipe else { return };
        let bytes = self.0.clone();
        thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(length @ 1..) = pipe.read(&mut buffer) {
                bytes.lock().unwrap_or_else(PoisonError::into_inner).extend_from_slice(&buffer[..length]);
            }
        });
    }

    fn is_closed(&self) -> bool {
        Arc::strong_count(&self.0) == 1
    }

    fn bytes(&self) -> Vec<u8> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
