//! The thread that writes the state directory, and its queue. The queue holds objects, notes (small JSON values saved
//! under a key), change history entries and IXFR differences. Objects and notes are appended to a *journal* file, which
//! is compacted into a *checkpoint* file from time to time.
//!
//! Only the latest state of each object is queued, so a burst of changes to one object becomes one journal line. A
//! change is normally synced within a second. After a write error it stays queued, and is retried after 1, 2, 4 … 60
//! seconds. Only a [transaction](Queue::commit) makes its caller wait, and it is not retried.

use std::{
    collections::{HashMap, VecDeque},
    fs::File,
    io, mem,
    path::PathBuf,
    sync::{
        Arc, Condvar, LazyLock, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use mcdns_backoff::Backoff;
use mcdns_model::{Object, ObjectKey, Observation, collections::SortedMap};

use crate::{
    Change, Published, StateStatus, lock,
    observations::{self, CHECKPOINT, JOURNAL, ObservationFiles},
    segments::Segments,
    status::{Area, StatusTracker, now},
};

/// How long changes are batched, so that a burst needs one sync. Including the sync, a change is durable within a
/// second.
const BATCH_DELAY: Duration = Duration::from_millis(200);
/// Maximum queued objects while the disk fails. A queued deletion takes about 200 octets.
const MAX_WAITING: usize = 1 << 20;
/// Maximum number of queued change history entries.
const MAX_WAITING_CHANGES: usize = 50_000;
/// Maximum number of queued IXFR differences.
const MAX_WAITING_DIFFERENCES: usize = 1000;
/// Octets that are handed to the disk at once.
const CHUNK: usize = 256 << 10;
/// Delays after failed writes and checkpoints.
const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_mins(1) };

/// The error message if the journal has a newer format.
const NEWER: &str = "a newer release wrote its observations, and they are left intact";
/// The error message for a write after shutdown.
const CLOSED: &str = "it is closed, because this process is stopping or handing over";

/// Journal lines, and where to report whether they are durable.
type Transaction = (Vec<u8>, mpsc::Sender<Result<(), String>>);

/// The value of a note. It is never computed if a later one replaces it in the queue.
type Note = LazyLock<serde_json::Value, Box<dyn FnOnce() -> serde_json::Value + Send>>;

/// The queue of pending writes.
#[derive(Debug)]
pub(crate) struct Queue {
    waiting: Mutex<QueueState>,
    /// Wakes the writer thread.
    wake: Condvar,
    /// Signals that an attempt to write has ended.
    attempt_done: Condvar,
    /// Cancels a running checkpoint.
    stop: AtomicBool,
    /// True if a newer release wrote the journal. It must not be changed, so objects and notes are dropped.
    is_newer: bool,
    pub(crate) status: Arc<StatusTracker>,
}

#[derive(Debug, Default)]
struct QueueState {
    objects: HashMap<ObjectKey, Option<Arc<Object>>>,
    notes: SortedMap<String, Note>,
    changes: VecDeque<Arc<Change>>,
    differences: VecDeque<Arc<Published>>,
    transactions: Vec<Transaction>,
    /// When the oldest pending change was added.
    since: Option<Instant>,
    /// Number of changes ever added, and how many of them are written.
    enqueued: u64,
    written: u64,
    /// Attempts that failed.
    failures: u64,
    failing: bool,
    flush_requested: bool,
    stop: bool,
    checkpoint: Option<io::Result<u64>>,
    stats: StateStatus,
}

/// The changes of one write attempt.
struct Batch {
    objects: HashMap<ObjectKey, Option<Arc<Object>>>,
    notes: SortedMap<String, Note>,
    changes: Vec<Arc<Change>>,
    differences: Vec<Arc<Published>>,
    transactions: Vec<Transaction>,
    up_to: u64,
}

/// What the writer does next.
enum Task {
    Write(Batch),
    Checkpoint(io::Result<u64>),
    Stop(Batch),
}

impl Queue {
    pub(crate) fn new(status: Arc<StatusTracker>, is_newer: bool) -> Self {
        Self {
            waiting: Mutex::default(),
            wake: Condvar::new(),
            attempt_done: Condvar::new(),
            stop: AtomicBool::new(false),
            is_newer,
            status,
        }
    }

    pub(crate) fn push_observations(&self, observations: &[Observation]) {
        if self.is_newer {
            return;
        }
        self.push(observations.len(), |waiting| {
            for Observation { key, object } in observations {
                if waiting.failing && waiting.objects.len() >= MAX_WAITING && !waiting.objects.contains_key(key) {
                    waiting.stats.dropped += 1;
                } else {
                    waiting.objects.insert(key.clone(), object.clone());
                }
            }
        });
    }

    pub(crate) fn push_note(&self, key: &str, value: Note) {
        if self.is_newer {
            return;
        }
        self.push(1, |waiting| {
            waiting.notes.insert(key.to_owned(), value);
        });
    }

    pub(crate) fn push_change(&self, change: Arc<Change>) {
        self.push(1, |waiting| {
            waiting.changes.push_back(change);
            waiting.bound_changes();
        });
    }

    pub(crate) fn push_difference(&self, published: Arc<Published>) {
        self.push(1, |waiting| {
            waiting.differences.push_back(published);
            waiting.bound_changes();
        });
    }

    /// Returns the reason if the queue does not accept objects and notes.
    pub(crate) fn refusal(&self) -> Option<&'static str> {
        self.is_newer.then_some(NEWER).or_else(|| self.lock().stop.then_some(CLOSED))
    }

    /// Appends lines to the journal, after everything added before, and waits until they are durable. After an error
    /// they are neither on disk nor queued.
    pub(crate) fn commit(&self, lines: Vec<u8>) -> Result<(), String> {
        if let Some(refusal) = self.refusal() {
            return Err(refusal.to_owned());
        }
        let (reply, outcome) = mpsc::channel();
        self.push(1, |waiting| {
            waiting.transactions.push((lines, reply));
            waiting.flush_requested = true;
        });
        self.wake.notify_all();
        outcome.recv().unwrap_or_else(|_| Err(CLOSED.to_owned()))
    }

    /// Waits until everything added before is on disk. False if an attempt fails or the time is up.
    pub(crate) fn flush(&self, timeout: Duration) -> bool {
        let mut waiting = self.lock();
        let (target, failures) = (waiting.enqueued, waiting.failures);
        waiting.flush_requested = true;
        self.wake.notify_all();
        let is_pending = |waiting: &mut QueueState| {
            waiting.written < target && waiting.failures == failures && !(waiting.stop && waiting.is_empty())
        };
        let (waiting, _) =
            self.attempt_done.wait_timeout_while(waiting, timeout, is_pending).unwrap_or_else(PoisonError::into_inner);
        waiting.written >= target
    }

    /// Makes the writer write once more and end.
    pub(crate) fn stop(&self) {
        self.stop.store(true, Ordering::Relaxed);
        self.lock().stop = true;
        self.wake.notify_all();
    }

    pub(crate) fn status(&self) -> StateStatus {
        let mut status = {
            let waiting = self.lock();
            let count = waiting.objects.len() + waiting.notes.len() + waiting.changes.len() + waiting.differences.len();
            StateStatus { waiting: count, ..waiting.stats.clone() }
        };
        status.problems = [self.status.problems(), self.status.unread_files()].concat();
        status
    }

    fn push(&self, count: usize, add: impl FnOnce(&mut QueueState)) {
        let mut waiting = self.lock();
        if waiting.stop || count == 0 {
            return;
        }
        add(&mut waiting);
        waiting.enqueued += count as u64;
        if waiting.since.is_none() {
            waiting.since = Some(Instant::now());
            self.wake.notify_all();
        }
    }

    /// Waits for the next task. Writes are delayed until `retry`. At `wake`, it returns even if the queue is empty.
    fn next_task(&self, retry: Option<Instant>, wake: Option<Instant>) -> Task {
        let mut waiting = self.lock();
        loop {
            if let Some(result) = waiting.checkpoint.take() {
                return Task::Checkpoint(result);
            }
            if waiting.stop {
                return Task::Stop(waiting.take());
            }
            let batch_deadline = waiting.since.map(|since| since + BATCH_DELAY);
            let due = retry.or_else(|| batch_deadline.into_iter().chain(wake).min());
            let now = Instant::now();
            if mem::take(&mut waiting.flush_requested) || due.is_some_and(|due| due <= now) {
                return Task::Write(waiting.take());
            }
            let timeout = due.map_or(Duration::from_hours(1), |due| due.saturating_duration_since(now));
            waiting = self.wake.wait_timeout(waiting, timeout).unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    fn lock(&self) -> MutexGuard<'_, QueueState> {
        // Every update leaves the queue consistent, so a poisoned lock is safe to use.
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl QueueState {
    fn is_empty(&self) -> bool {
        self.objects.is_empty() && self.notes.is_empty() && self.changes.is_empty() && self.differences.is_empty()
    }

    fn take(&mut self) -> Batch {
        self.since = None;
        Batch {
            objects: mem::take(&mut self.objects),
            notes: mem::take(&mut self.notes),
            changes: mem::take(&mut self.changes).into(),
            differences: mem::take(&mut self.differences).into(),
            transactions: mem::take(&mut self.transactions),
            up_to: self.enqueued,
        }
    }

    /// Requeues a failed batch. Changes added since then take precedence.
    fn requeue(&mut self, batch: Batch) {
        for (key, object) in batch.objects {
            self.objects.entry(key).or_insert(object);
        }
        for (key, value) in batch.notes {
            self.notes.entry(key).or_insert(value);
        }
        let newer = mem::replace(&mut self.changes, batch.changes.into());
        self.changes.extend(newer);
        let newer = mem::replace(&mut self.differences, batch.differences.into());
        self.differences.extend(newer);
        self.bound_changes();
        if !self.is_empty() {
            self.since = Some(Instant::now());
        }
    }

    fn bound_changes(&mut self) {
        while self.changes.len() > MAX_WAITING_CHANGES {
            self.changes.pop_front();
            self.stats.dropped += 1;
        }
        // Drop the oldest differences: a secondary that needs them falls back to AXFR.
        while self.differences.len() > MAX_WAITING_DIFFERENCES {
            self.differences.pop_front();
        }
    }
}

/// The writing side: owns the files.
pub(crate) struct Writer {
    pub(crate) queue: Arc<Queue>,
    pub(crate) directory: PathBuf,
    pub(crate) files: ObservationFiles,
    pub(crate) segments: Segments<Change>,
    pub(crate) differences: Segments<Published>,
    /// Held as long as the state directory is in use.
    pub(crate) lock: Arc<Mutex<Option<File>>>,
    /// True if the last append to the journal failed. Only another append shows that the disk works again.
    pub(crate) append_failed: bool,
    pub(crate) checkpointing: Option<JoinHandle<()>>,
    pub(crate) checkpoint_retry: Option<(Instant, Duration)>,
}

impl Writer {
    /// Writes until the queue stops.
    pub(crate) fn run(mut self) {
        let mut retry = None;
        let mut delay = BACKOFF.first;
        // An empty write shows at once whether the disk is writable.
        let mut task = Task::Write(self.queue.lock().take());
        loop {
            let stopping = matches!(task, Task::Stop(_));
            match task {
                Task::Checkpoint(result) => self.finish_checkpoint(result),
                Task::Write(batch) | Task::Stop(batch) => {
                    if self.write(batch) {
                        (retry, delay) = (None, BACKOFF.first);
                    } else {
                        retry = Some(Instant::now() + delay);
                        delay = BACKOFF.after(delay);
                    }
                }
            }
            if stopping {
                break;
            }
            self.start_checkpoint();
            let wake = self.checkpoint_retry.map(|(at, _)| at).filter(|_| self.checkpointing.is_none());
            task = self.queue.next_task(retry, wake);
        }
        if let Some(thread) = self.checkpointing.take() {
            // The checkpoint is cancelled; its temporary file is removed at the next start.
            let _ = thread.join();
        }
    }

    /// Writes a batch. On failure, requeues the unwritten part and returns false.
    fn write(&mut self, mut batch: Batch) -> bool {
        let journal = self.write_journal(&batch);
        if journal.is_err() || !self.append_failed {
            self.report(Area::Journal, JOURNAL, journal.as_ref().err());
        }
        for (_, reply) in batch.transactions.drain(..) {
            let _ = reply.send(journal.as_ref().copied().map_err(ToString::to_string));
        }
        if journal.is_ok() {
            batch.objects = HashMap::new();
            batch.notes = SortedMap::new();
        }
        let history = self.segments.append(&batch.changes);
        self.report(Area::History, "history", history.as_ref().err());
        if history.is_ok() {
            batch.changes = Vec::new();
        }
        let differences = self.differences.append(&batch.differences);
        self.report(Area::Differences, "differences", differences.as_ref().err());
        if differences.is_ok() {
            batch.differences = Vec::new();
        }
        let succeeded = journal.is_ok() && history.is_ok() && differences.is_ok();
        let mut waiting = self.queue.lock();
        (waiting.stats.checkpoint_length, waiting.stats.journal_length) = self.files.lengths();
        waiting.failing = !succeeded;
        if succeeded {
            waiting.written = batch.up_to;
            waiting.stats.written_at = (batch.up_to > 0).then(now);
        } else {
            waiting.failures += 1;
            waiting.requeue(batch);
        }
        self.queue.attempt_done.notify_all();
        succeeded
    }

    fn write_journal(&mut self, batch: &Batch) -> io::Result<()> {
        if self.files.is_newer {
            return Ok(());
        }
        if self.files.prepare()? {
            tracing::warn!(directory = %self.directory.display(), "the state directory was deleted and is written again");
            if let Ok(lock) = lock::acquire(&self.directory) {
                *self.lock.lock().unwrap_or_else(PoisonError::into_inner) = Some(lock);
            }
        }
        if batch.objects.is_empty() && batch.notes.is_empty() && batch.transactions.is_empty() {
            return Ok(());
        }
        let before = self.files.lengths().1;
        let written = self.append_all(batch).and_then(|()| self.files.sync());
        self.append_failed = written.is_err();
        if self.append_failed {
            self.files.roll_back(before);
        }
        written
    }

    fn append_all(&mut self, batch: &Batch) -> io::Result<()> {
        let mut buffer = Vec::with_capacity(CHUNK);
        for (key, object) in &batch.objects {
            observations::push_observation(&mut buffer, key, object.as_deref())?;
            if buffer.len() > CHUNK {
                self.files.append(&buffer)?;
                buffer.clear();
            }
        }
        for (key, value) in &batch.notes {
            observations::push_note(&mut buffer, key, value)?;
        }
        self.files.append(&buffer)?;
        batch.transactions.iter().try_for_each(|(lines, _)| self.files.append(lines))
    }

    /// Starts making a checkpoint if one is due.
    fn start_checkpoint(&mut self) {
        let too_early = self.checkpoint_retry.is_some_and(|(at, _)| Instant::now() < at);
        if self.checkpointing.is_some() || too_early || !self.files.wants_checkpoint() {
            return;
        }
        let started = self.files.rotate().and_then(|job| {
            let queue = self.queue.clone();
            thread::Builder::new().name("mcdns-checkpoint".to_owned()).spawn(move || {
                let result = job.run(&queue.stop);
                queue.lock().checkpoint = Some(result);
                queue.wake.notify_all();
            })
        });
        match started {
            Ok(thread) => self.checkpointing = Some(thread),
            Err(error) => self.checkpoint_failed(&error),
        }
    }

    fn finish_checkpoint(&mut self, result: io::Result<u64>) {
        if let Some(thread) = self.checkpointing.take() {
            let _ = thread.join();
        }
        match result.and_then(|length| self.files.adopt_checkpoint(length)) {
            Ok(()) => {
                self.checkpoint_retry = None;
                self.queue.status.record_success(Area::Checkpoint);
                let mut waiting = self.queue.lock();
                waiting.stats.checkpoints += 1;
                (waiting.stats.checkpoint_length, waiting.stats.journal_length) = self.files.lengths();
            }
            Err(error) => self.checkpoint_failed(&error),
        }
    }

    fn checkpoint_failed(&mut self, error: &io::Error) {
        let delay = self.checkpoint_retry.map_or(BACKOFF.first, |(_, delay)| BACKOFF.after(delay));
        self.checkpoint_retry = Some((Instant::now() + delay, delay));
        self.report(Area::Checkpoint, CHECKPOINT, Some(error));
    }

    fn report(&self, area: Area, name: &str, error: Option<&io::Error>) {
        match error {
            Some(error) => self.queue.status.record_failure(area, &self.directory.join(name), error),
            None => self.queue.status.record_success(area),
        }
    }
}
