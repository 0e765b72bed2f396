//! Runs servers as child processes: pins them to a core, measures them, and stops them with all their children.

use std::{
    fs,
    net::SocketAddr,
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, bail};
use nix::time::ClockId;
use rustix::thread::{CpuSet, sched_setaffinity};
use support::process::{Process, Signal, logged};

use crate::machine::{field, kibibytes};

/// How long a server may take to exit after SIGTERM.
const PATIENCE: Duration = Duration::from_secs(5);

/// A running server. Dropping this value stops it.
#[derive(Debug)]
pub(crate) struct Server {
    child: Process,
    name: String,
    /// The DNS address.
    pub(crate) address: SocketAddr,
}

impl Server {
    /// Starts `program`, pinned to `core` if one is given. Its output goes to `log`.
    pub(crate) fn start(
        program: &Path,
        arguments: &[String],
        address: SocketAddr,
        core: Option<u32>,
        log: &Path,
    ) -> anyhow::Result<Self> {
        if !program.is_file() {
            bail!("{} is not there; `cargo xtask bench` builds and installs what it measures", program.display());
        }
        let name = program.file_name().unwrap_or(program.as_os_str()).to_string_lossy().into_owned();
        let mut command = match core {
            Some(core) => {
                let mut pinned = Command::new("taskset");
                pinned.arg("--cpu-list").arg(core.to_string()).arg(program);
                pinned
            }
            None => Command::new(program),
        };
        fs::File::create(log).with_context(|| format!("cannot write {}", log.display()))?;
        let child = Process::spawn(logged(command.args(arguments).envs(support::NO_OUTSIDE_TRAFFIC), log));
        Ok(Self { child, name, address })
    }

    /// Fails if the server has exited. The error includes the end of its log.
    pub(crate) fn check(&mut self, log: &Path) -> anyhow::Result<()> {
        if let Some(status) = self.child.ended() {
            let text = fs::read_to_string(log).unwrap_or_default();
            let lines: Vec<&str> = text.lines().rev().take(5).collect();
            let end: Vec<&str> = lines.into_iter().rev().collect();
            bail!("{} ended by itself ({status}); the end of its log: {}", self.name, end.join(" / "));
        }
        Ok(())
    }

    /// Returns the CPU seconds that the server and its child processes have used.
    ///
    /// The value has nanosecond resolution. It includes threads that have exited, but not child processes that have
    /// exited.
    pub(crate) fn processor_time(&self) -> anyhow::Result<f64> {
        let times: Vec<Duration> = tree(self.child.id()).into_iter().filter_map(time_of_process).collect();
        if times.is_empty() {
            bail!("{} has no clock of its processor time", self.name);
        }
        Ok(times.iter().sum::<Duration>().as_secs_f64())
    }

    /// Returns the CPU seconds of the threads whose names start with `name`. Fails if there are none.
    ///
    /// Threads that have exited are not counted, so use this only for threads that live as long as the server. The
    /// kernel updates a thread's time when it sleeps and at each scheduler tick, so the value of a busy thread can lag
    /// by up to 10 ms.
    pub(crate) fn time_of_threads(&self, name: &str) -> anyhow::Result<f64> {
        let tasks = fs::read_dir(format!("/proc/{}/task", self.child.id()))?;
        let read = |task: &fs::DirEntry, file| fs::read_to_string(task.path().join(file)).ok();
        let named = tasks.flatten().filter(|task| read(task, "comm").is_some_and(|comm| comm.starts_with(name)));
        let times: Vec<Duration> = named.filter_map(|task| time_in(&read(&task, "schedstat")?)).collect();
        if times.is_empty() {
            bail!("{} has no thread whose name begins with {name}", self.name);
        }
        Ok(times.iter().sum::<Duration>().as_secs_f64())
    }

    /// Returns the peak resident memory, in MiB.
    pub(crate) fn peak_memory(&self) -> anyhow::Result<f64> {
        self.memory_field("VmHWM")
    }

    /// Returns the resident memory in MiB, including pages that are shared with other processes.
    pub(crate) fn resident_memory(&self) -> anyhow::Result<f64> {
        self.memory_field("VmRSS")
    }

    /// Returns the resident memory in MiB, without the pages of the executable and other files.
    pub(crate) fn anonymous_memory(&self) -> anyhow::Result<f64> {
        self.memory_field("RssAnon")
    }

    fn memory_field(&self, name: &str) -> anyhow::Result<f64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id()))?;
        field(&status, name).and_then(|value| kibibytes(&value)).map(mebibytes).with_context(|| format!("no {name}"))
    }

    /// Returns the proportional set size (PSS) of the server and its children in MiB. PSS divides shared pages among
    /// the processes that share them.
    pub(crate) fn memory(&self) -> f64 {
        let of = |pid: u32| {
            let text = fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).ok()?;
            field(&text, "Pss").and_then(|value| kibibytes(&value))
        };
        mebibytes(tree(self.child.id()).into_iter().filter_map(of).sum())
    }

    /// Sends SIGTERM and waits for the server to exit.
    pub(crate) fn stop(&mut self) {
        self.child.signal(Signal::TERM);
        let told = Instant::now();
        while self.child.ended().is_none() && told.elapsed() < PATIENCE {
            thread::sleep(Duration::from_millis(20));
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Pins this thread, and the threads that it starts, to one core.
pub(crate) fn pin_this_thread(core: u32) -> anyhow::Result<()> {
    let mut cores = CpuSet::new();
    cores.set(core.try_into()?);
    sched_setaffinity(None, &cores).with_context(|| format!("core {core} cannot be had"))
}

/// Converts KiB to MiB.
#[expect(clippy::cast_precision_loss, reason = "memory in KiB is far below what a double holds exactly")]
pub(crate) fn mebibytes(kibibytes: u64) -> f64 {
    kibibytes as f64 / 1024.0
}

/// Returns the IDs of a process and all its descendants.
fn tree(pid: u32) -> Vec<u32> {
    let mut all = vec![pid];
    let mut next = 0;
    while let Some(parent) = all.get(next).copied() {
        next += 1;
        let Ok(tasks) = fs::read_dir(format!("/proc/{parent}/task")) else { continue };
        for task in tasks.flatten() {
            let children = fs::read_to_string(task.path().join("children")).unwrap_or_default();
            all.extend(children.split_whitespace().filter_map(|child| child.parse::<u32>().ok()));
        }
    }
    all
}

/// Returns the CPU seconds of a process that was not started as a [`Server`].
pub(crate) fn processor_time_of(pid: u32) -> anyhow::Result<f64> {
    Ok(time_of_process(pid).with_context(|| format!("process {pid} has no clock"))?.as_secs_f64())
}

/// Returns the user and system CPU time of one process from its CPU clock, which has nanosecond resolution.
/// `/proc/PID/stat` counts ticks of 10 ms, which is too coarse for a few thousand queries per second, and
/// `/proc/PID/schedstat` covers only the main thread.
fn time_of_process(pid: u32) -> Option<Duration> {
    let pid = nix::unistd::Pid::from_raw(pid.try_into().ok()?);
    Some(ClockId::pid_cpu_clock_id(pid).ok()?.now().ok()?.into())
}

/// Parses the CPU time in a `schedstat` file. It is the first of three fields, in nanoseconds.
fn time_in(schedstat: &str) -> Option<Duration> {
    Some(Duration::from_nanos(schedstat.split_whitespace().next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_ends_by_itself_is_reported_with_its_last_words() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let log = folder.path().join("log");
        let arguments = ["-c".to_owned(), "echo port in use >&2; exit 3".to_owned()];
        let address = support::free_address();
        let mut server = Server::start(Path::new("/bin/sh"), &arguments, address, None, &log).expect("it starts");
        server.child.wait();
        let error = server.check(&log).expect_err("it has ended");
        assert!(error.to_string().contains("exit status: 3") && error.to_string().ends_with("port in use"), "{error}");
    }

    /// Starts a shell that runs a busy loop, followed by `script`.
    fn busy(script: &str, folder: &Path) -> Server {
        let arguments = ["-c".to_owned(), format!("i=0; while [ $i -lt 1000000 ]; do i=$((i+1)); done {script}")];
        let address = support::free_address();
        Server::start(Path::new("/bin/sh"), &arguments, address, None, &folder.join("log")).expect("it starts")
    }

    /// Waits until `measure` returns at least `seconds`.
    fn wait_for(seconds: f64, mut measure: impl FnMut() -> f64) {
        let started = Instant::now();
        while measure() < seconds {
            assert!(started.elapsed() < Duration::from_secs(30), "a busy process has not used {seconds} s");
            thread::sleep(Duration::from_millis(5));
        }
    }

    #[test]
    fn the_time_of_a_thread_is_in_nanoseconds() {
        assert_eq!(time_in("31725807 28432221 69\n"), Some(Duration::from_nanos(31_725_807)));
        assert_eq!((time_in(""), time_in("udp-0")), (None, None));
    }

    #[test]
    fn threads_are_told_by_the_beginning_of_their_names() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = busy("; sleep 30", folder.path());
        // The thread gets its name shortly after the process starts.
        wait_for(0.001, || server.time_of_threads("sh").unwrap_or_default());
        let error = server.time_of_threads("udp-").expect_err("there is none");
        assert_eq!(error.to_string(), "sh has no thread whose name begins with udp-");
    }

    #[test]
    fn time_is_finer_than_a_tick() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = busy("; sleep 30", folder.path());
        wait_for(0.001, || server.processor_time().expect("it is measured"));
        let hundredths = server.processor_time().expect("it is measured") * 100.0;
        assert!((hundredths - hundredths.round()).abs() > 1e-6, "{hundredths} ticks");
    }

    #[test]
    fn time_and_memory_of_children_count() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = busy("& wait; sleep 30", folder.path());
        // The shell itself needs only a few milliseconds. Its child counts to 1,000,000.
        wait_for(0.02, || server.processor_time().expect("it is measured"));
        assert!(server.memory() > 0.0);
    }
}
