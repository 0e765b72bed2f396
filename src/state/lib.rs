//! The state directory: data that must survive a restart.
//!
//! An *observation* is the latest state of an object that mcdns
//! has read, such as a Service. A *note* is a small JSON value that a component saves under a key. Both are appended to
//! a *journal*, which is compacted into a *checkpoint* from time to time.
//!
//! ```text
//!   StateDirectory::recover ──► Recovered { objects, notes, serials, history, differences }
//!          │
//!          ├── record_objects, record_note ──┐
//!          │             History::record ─────────┴─► queue ──► writer thread ──► journal ──► checkpoint
//!          ├── commit_objects ──► like record_objects, but the caller waits, and a failure leaves nothing behind
//!          └── Serials::advance ──► reserves SOA serials on disk, 1,000 at a time, before they are used
//! ```
//!
//! | file | what |
//! |---|---|
//! | `lock` | one program per directory; holds its process id |
//! | `observations.checkpoint`, `.journal`, `.journal-old` | last observations of every source, and notes |
//! | `serials`, `serials-copy` | SOA serials, twice |
//! | `history-00000001` … | change history |
//! | `differences-00000001` … | differences of zones, for incremental transfers |
//! | `zone-example.com` … | copies of zones whose master file may change while the program is down |
//! | `records-example.com`, `dnssec-example.com`, `signed-example.com` … | dynamic records and keys of zones |
//! | `*.damaged-1` … | damaged files as they were found, kept for inspection |
//!
//! Invariants:
//!
//! * The caller never waits for the disk, except in [`Serials`] once in a thousand changes, for
//!   [copies of zones](StateDirectory::write_zone), and where it [asks to](StateDirectory::commit_objects).
//! * A change is on disk within a second, at a cost that does not depend on the size of the state.
//! * Only damaged lines are lost. Damage is reported and never keeps the program from starting.
//! * A file of a newer format is reported, and is never changed, moved or deleted.
//! * A disk that fails is reported once, tried again, and never keeps the program from serving.
//! * The only secrets here are DNSSEC keys. Every file is accessible to this user only.

mod differences;
mod documents;
mod files;
mod hex_digest;
mod history;
mod lines;
mod lock;
mod observations;
mod recovered;
mod segments;
mod serials;
mod status;
mod writer;
mod zones;

#[cfg(test)]
mod tests;

use std::{
    fmt,
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    thread::{self, JoinHandle},
    time::Duration,
};

use mcdns_dns::{OwnerName, Serial};
use mcdns_model::Observation;
use mcdns_zone::AuthoritativeZone;
use observations::ObservationFiles;
use segments::Segments;
use status::StatusTracker;
use thiserror::Error;
use writer::{Queue, Writer};

pub use differences::{Chain, Published};
pub use history::{Change, History, HistoryLimits};
pub use recovered::Recovered;
pub use serials::Serials;
pub use status::{Area, Problem, StateStatus};

/// Why a state directory cannot be used. Retrying does not help, except with [`StateError::NotWritten`]: an operator
/// has to act.
#[derive(Debug, Error)]
pub enum StateError {
    /// The directory does not exist and cannot be created.
    #[error("the state directory {} cannot be created", path.display())]
    Create {
        /// The directory.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// Another process holds the directory's lock.
    #[error("the state directory {} is in use by {}", path.display(), holder_name(*holder))]
    Locked {
        /// The directory.
        path: PathBuf,
        /// The process ID of the lock holder, if known.
        holder: Option<u32>,
    },
    /// The lock file cannot be opened or locked.
    #[error("the lock file {} cannot be used", path.display())]
    Lock {
        /// The lock file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The operating system does not provide a thread.
    #[error("the thread that writes the state cannot be started")]
    Thread(#[source] io::Error),
    /// Something was not written to disk in time; writing is retried while the program runs.
    #[error("the state directory {} is not written: {reason}", path.display())]
    NotWritten {
        /// The directory.
        path: PathBuf,
        /// The cause of the failure.
        reason: String,
    },
}

/// A part of a state file that could not be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateWarning {
    /// The file.
    pub file: PathBuf,
    /// Line, from 1; 0 for the whole file.
    pub line: u64,
    /// What is wrong, and what was done.
    pub reason: String,
}

/// An open state directory. Dropping it writes pending changes, but a clean shutdown needs
/// [`StateDirectory::shutdown`].
#[derive(Debug)]
pub struct StateDirectory {
    path: PathBuf,
    queue: Arc<Queue>,
    serials: Arc<Serials>,
    writer: Mutex<Option<JoinHandle<()>>>,
    lock: Arc<Mutex<Option<File>>>,
}

impl StateDirectory {
    /// Locks the directory (created if missing, accessible to this user only) and reads what is in it.
    pub fn recover(path: &Path, limits: HistoryLimits) -> Result<(Self, Recovered, Vec<StateWarning>), StateError> {
        files::create_directory(path).map_err(|source| StateError::Create { path: path.to_owned(), source })?;
        let lock = Arc::new(Mutex::new(Some(lock::acquire(path)?)));
        let mut warnings = Vec::new();
        let (mut files, known) = ObservationFiles::recover(path, &mut warnings);
        if !files.is_newer {
            // Create the journal before any other file, or the next start could report it as missing. If this fails,
            // the writer thread retries and reports the error.
            let _ = files.prepare();
        }
        let (segments, changes) = Segments::recover(history::KIND, path, limits.disk, limits.changes, &mut warnings);
        let (differences, published) = Segments::<Published>::recover(
            differences::KIND,
            path,
            differences::MAX_DISK,
            differences::MAX_READ,
            &mut warnings,
        );
        let status = Arc::new(StatusTracker::default());
        let last_serials = published.iter().map(|one| (one.difference.apex.clone(), one.difference.to.serial));
        let serials = Arc::new(Serials::recover(path, last_serials, status.clone(), &mut warnings));
        zones::verify_all(path, &mut warnings);
        status.add_warnings(&warnings);
        let queue = Arc::new(Queue::new(status, files.is_newer));
        let history = Arc::new(History::recovered(limits, changes, queue.clone()));
        let writer = Writer {
            queue: queue.clone(),
            directory: path.to_owned(),
            files,
            segments,
            differences,
            lock: lock.clone(),
            append_failed: false,
            checkpointing: None,
            checkpoint_retry: None,
        };
        let thread = thread::Builder::new().name("mcdns-state".to_owned()).spawn(move || writer.run());
        let writer = Mutex::new(Some(thread.map_err(StateError::Thread)?));
        let recovered = Recovered {
            objects: known.objects,
            notes: known.notes,
            serials: serials.clone(),
            history,
            differences: differences::chains(published),
        };
        Ok((Self { path: path.to_owned(), queue, serials, writer, lock }, recovered, warnings))
    }

    /// Stores these observations; a later one with the same key replaces the earlier. Does not wait for the disk.
    pub fn record_objects(&self, observations: &[Observation]) {
        self.queue.push_observations(observations);
    }

    /// Stores these observations and waits until they are durable. After an error, none of them is or will be stored.
    pub fn commit_objects(&self, observations: &[Observation]) -> Result<(), StateError> {
        let failed = |reason| StateError::NotWritten { path: self.path.clone(), reason };
        let mut lines = Vec::new();
        for Observation { key, object } in observations {
            observations::push_observation(&mut lines, key, object.as_deref())
                .map_err(|why| failed(why.to_string()))?;
        }
        self.queue.commit(lines).map_err(failed)
    }

    /// Stores a small value under a key; null removes it. Does not wait for the disk.
    pub fn record_note(&self, key: &str, value: serde_json::Value) {
        self.record_note_with(key, || value);
    }

    /// Like [`StateDirectory::record_note`], but a burst of changes computes only the last value.
    pub fn record_note_with(&self, key: &str, value: impl FnOnce() -> serde_json::Value + Send + 'static) {
        self.queue.push_note(key, std::sync::LazyLock::new(Box::new(value)));
    }

    /// Stores the difference between two serials of a zone, for incremental transfers after a restart. Does not wait
    /// for the disk.
    pub fn record_difference(&self, published: Published) {
        if published.is_storable() {
            self.queue.push_difference(Arc::new(published));
        }
    }

    /// Replaces the stored copy of a zone and its digest; see [`StateDirectory::read_zone`]. Blocks on the disk, so it
    /// is meant for callers that have just loaded the zone from a file. On failure, returns false and adds a problem to
    /// the [status](StateDirectory::status); the caller should retry.
    pub fn write_zone(&self, zone: &AuthoritativeZone, digest: u128) -> bool {
        let path = zones::path(&self.path, zone.apex());
        match zones::write(&path, zone, digest) {
            Ok(()) => self.queue.status.record_success(Area::Zones),
            Err(ref error) => {
                self.queue.status.record_failure(Area::Zones, &path, error);
                return false;
            }
        }
        true
    }

    /// Reads only the serial and digest of the stored copy of a zone; `None` if there is no copy.
    pub fn zone_mark(&self, apex: &OwnerName) -> Option<(Serial, u128)> {
        zones::serial_and_digest(&zones::path(&self.path, apex))
    }

    /// The last copy of a zone, with its digest; none if there is no copy, or, with a warning, if it is damaged.
    pub fn read_zone(
        &self,
        apex: &OwnerName,
        warnings: &mut Vec<StateWarning>,
    ) -> Option<(Arc<AuthoritativeZone>, u128)> {
        let known = warnings.len();
        let copy = zones::read(&zones::path(&self.path, apex), apex, warnings);
        self.queue.status.add_warnings(&warnings[known..]);
        copy
    }

    /// Everything that could not be read since the directory was opened.
    pub fn warnings(&self) -> Vec<StateWarning> {
        self.queue.status.warnings().into_iter().map(|(warning, _)| warning).collect()
    }

    /// State of writing, for readiness and metrics.
    pub fn status(&self) -> StateStatus {
        self.queue.status()
    }

    /// Path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Waits until all queued changes are on disk. Fails at the first write error, or after `timeout`.
    pub fn flush(&self, timeout: Duration) -> Result<(), StateError> {
        if let Some(reason) = self.queue.refusal() {
            return Err(StateError::NotWritten { path: self.path.clone(), reason: reason.to_owned() });
        }
        if self.queue.flush(timeout) { Ok(()) } else { Err(self.not_written("it took too long")) }
    }

    /// Shuts down cleanly: writes pending changes and the exact serials, and releases the directory. Later calls do
    /// nothing, and changes that are recorded later are dropped.
    pub fn shutdown(&self) -> Result<(), StateError> {
        if !self.stop_writer() {
            return Ok(());
        }
        let finished = self.serials.finish();
        self.unlock();
        if let Err(error) = finished {
            return Err(self.not_written(&format!("serials: {error}")));
        }
        let status = self.queue.status();
        if status.waiting > 0 { Err(self.not_written("the last changes are lost")) } else { Ok(()) }
    }

    /// Stops the writer thread. Returns false if it had already stopped.
    fn stop_writer(&self) -> bool {
        let writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(writer) = writer else { return false };
        self.queue.stop();
        // The writer does not panic; if it did, its message was printed then.
        let _ = writer.join();
        true
    }

    fn unlock(&self) {
        self.lock.lock().unwrap_or_else(PoisonError::into_inner).take();
    }

    fn not_written(&self, otherwise: &str) -> StateError {
        let problems = self.queue.status.problems();
        let reason = problems.first().map_or_else(|| otherwise.to_owned(), ToString::to_string);
        StateError::NotWritten { path: self.path.clone(), reason }
    }
}

impl Drop for StateDirectory {
    fn drop(&mut self) {
        self.stop_writer();
        self.unlock();
    }
}

impl fmt::Display for StateWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.file.display())?;
        if self.line > 0 {
            write!(f, "{}:", self.line)?;
        }
        write!(f, " {}", self.reason)
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.path.display(), self.reason)
    }
}

fn holder_name(holder: Option<u32>) -> String {
    holder.map_or_else(|| "another process".to_owned(), |holder| format!("process {holder}"))
}
