//! A condition that must hold all the time.

use std::{
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

use jiff::Timestamp;

/// Checks a condition up to 20 times a second, until it is finished or dropped.
pub(crate) struct Monitor {
    running: Sender<()>,
    thread: JoinHandle<Vec<(Timestamp, String)>>,
}

impl Monitor {
    pub(crate) fn start(check: impl Fn() -> Result<(), String> + Send + 'static) -> Self {
        let (running, stopped) = mpsc::channel();
        let thread = thread::spawn(move || {
            let mut violations = Vec::new();
            loop {
                violations.extend(check().err().map(|error| (Timestamp::now(), error)));
                if stopped.recv_timeout(Duration::from_millis(50)) != Err(RecvTimeoutError::Timeout) {
                    return violations;
                }
            }
        });
        Self { running, thread }
    }

    /// Returns the first violations, if there were any.
    pub(crate) fn finish(self) -> Result<(), String> {
        drop(self.running);
        let mut violations = self.thread.join().expect("a monitor");
        let Some((last, _)) = violations.last() else { return Ok(()) };
        let mut lines = vec![format!("{} violations, the last at {last:.3}", violations.len())];
        violations.dedup_by(|one, other| one.1 == other.1);
        lines.extend(violations.iter().take(10).map(|(time, error)| format!("{time:.3} {error}")));
        Err(lines.join("\n"))
    }
}
