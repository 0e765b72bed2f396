//! Watches the directory of Kubernetes manifests, and turns file system notifications into batches of changed objects.
//! Paths in strings are relative to that root directory, and the empty path is the root itself.
//!
//! A dedicated thread debounces notifications and scans only the affected paths. It also rescans all files every 30
//! seconds, because notifications can be lost and network file systems send none. Without notifications it polls every
//! second, and reads a file once it has been unmodified for a second.

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::{Duration, Instant, SystemTime},
};

use mcdns_model::{
    check::{Finding, Reason, Severity},
    collections::SortedMap,
};
use tokio::sync::mpsc::Sender;

use super::{
    Directory, FileBatch, PathScan,
    pending::{PathState, Pending},
    walk::{self, Listing, Step, format_of, is_at_or_below, join},
    watches::{FileEvent, WatchMessage, Watches},
};

/// Notifications that are at most this far apart form a burst, and are handled together.
const BURST_PAUSE: Duration = Duration::from_millis(1);
/// Longest time to wait for a burst to end.
const MAX_BURST: Duration = Duration::from_millis(10);
/// Delay before a new file is read, because a writer may have opened it before its directory was watched.
const NEW_FILE_DELAY: Duration = Duration::from_millis(250);
/// Polling interval while the directory is missing or notifications are unavailable.
const POLL: Duration = Duration::from_secs(1);
/// Subdirectories can appear while watches are being added, so listing and watching is repeated, at most this many
/// times.
const MAX_WATCH_ROUNDS: usize = 8;

/// A handle to the thread that watches a directory or file. Dropping it stops the thread.
#[derive(Debug)]
pub struct Follower {
    stop: mpsc::Sender<WatchMessage>,
}

impl Drop for Follower {
    fn drop(&mut self) {
        // If the thread has already ended, nobody receives this.
        let _ = self.stop.send(WatchMessage::Stop);
    }
}

impl Follower {
    pub(crate) fn start(directory: Directory, sender: Sender<FileBatch>) -> io::Result<Self> {
        let (stop, notifications) = mpsc::channel();
        let mut watch_loop = WatchLoop::new(directory, &stop);
        Self::spawn("directory", stop, move || watch_loop.run(&notifications, &sender))
    }

    /// Runs `work` on a thread of its own; it must end at [`WatchMessage::Stop`], which is sent through `stop`.
    pub(crate) fn spawn(
        name: &str,
        stop: mpsc::Sender<WatchMessage>,
        work: impl FnOnce() + Send + 'static,
    ) -> io::Result<Self> {
        thread::Builder::new().name(name.to_owned()).spawn(work)?;
        Ok(Self { stop })
    }
}

struct WatchLoop {
    directory: Directory,
    pending: Pending,
    /// Paths whose scan is deferred until the given time.
    deferred: SortedMap<String, Instant>,
    /// `None` if there are no notifications.
    watches: Option<Watches>,
    /// The canonical path of each watched subdirectory by its relative path, and the reverse index.
    dirs: SortedMap<String, PathBuf>,
    by_real: SortedMap<PathBuf, BTreeSet<String>>,
    /// For each symlink, the directory entries that its resolution passes through, and the reverse index.
    links: SortedMap<String, Vec<Step>>,
    by_step: SortedMap<Step, BTreeSet<String>>,
    next_rescan: Instant,
}

impl WatchLoop {
    fn new(directory: Directory, sender: &mpsc::Sender<WatchMessage>) -> Self {
        let pending = Pending::new(directory.options.quiet);
        let mut watch_loop = Self {
            directory,
            pending,
            deferred: SortedMap::new(),
            watches: None,
            dirs: SortedMap::new(),
            by_real: SortedMap::new(),
            links: SortedMap::new(),
            by_step: SortedMap::new(),
            next_rescan: Instant::now(),
        };
        if Watches::SUPPORTED && watch_loop.directory.options.notifications {
            match Watches::start(sender.clone()) {
                Ok(watches) => watch_loop.watches = Some(watches),
                Err(reason) => watch_loop.fall_back_to_polling(&reason),
            }
        }
        watch_loop
    }

    fn run(&mut self, notifications: &Receiver<WatchMessage>, sender: &Sender<FileBatch>) {
        loop {
            let now = Instant::now();
            self.run_due_scans(now);
            if let Some(batch) = self.directory.next_batch()
                && sender.blocking_send(batch).is_err()
            {
                return;
            }
            if sender.is_closed() || !self.wait(notifications) {
                return;
            }
        }
    }

    /// Waits for notifications or the next deadline. Returns false if the thread should stop.
    fn wait(&mut self, notifications: &Receiver<WatchMessage>) -> bool {
        let due = [self.pending.next(), self.deferred.values().min().copied(), Some(self.next_rescan)];
        let due = due.into_iter().flatten().min().unwrap_or(self.next_rescan);
        let mut timeout = due.saturating_duration_since(Instant::now());
        let mut burst_ends = None;
        loop {
            match notifications.recv_timeout(timeout) {
                Ok(WatchMessage::Stop) | Err(RecvTimeoutError::Disconnected) => return false,
                Err(RecvTimeoutError::Timeout) => return true,
                Ok(notification) => {
                    let now = Instant::now();
                    self.handle(notification, now);
                    if now >= *burst_ends.get_or_insert(now + MAX_BURST) {
                        return true;
                    }
                    timeout = BURST_PAUSE;
                }
            }
        }
    }

    /// Handles one message from the watcher.
    fn handle(&mut self, notification: WatchMessage, now: Instant) {
        let (path, file_event) = match notification {
            WatchMessage::Event(path, file_event) => (path, file_event),
            WatchMessage::Overflow => {
                tracing::warn!(
                    directory = self.directory.display_path,
                    "notifications were lost; all files are checked"
                );
                self.pending.forget_writers();
                self.next_rescan = now;
                return;
            }
            WatchMessage::Error(reason) => return self.fall_back_to_polling(&reason),
            WatchMessage::Stop => return,
        };
        let is_replaced = matches!(file_event, FileEvent::Gone | FileEvent::Created | FileEvent::MovedTo);
        if is_replaced
            && let Some(watches) = &mut self.watches
            && let Err(reason) = watches.renew(&path)
        {
            self.fall_back_to_polling(&reason);
        }
        let (Some(dir), Some(name)) = (path.parent(), path.file_name()) else { return };
        for path in self.affected_paths(dir, name) {
            let known = format_of(&path).is_some()
                || self.dirs.contains_key(&path)
                || self.links.contains_key(&path)
                || self.directory.table.has_skip_finding(&path);
            let is_complete = matches!(file_event, FileEvent::Closed | FileEvent::MovedTo);
            if !known && is_complete && fs::symlink_metadata(self.full_path(&path)).is_ok_and(|file| file.is_file()) {
                // A file with an unsupported extension may be a misnamed manifest. Wait before reporting it, in case it
                // is a temporary file.
                self.deferred.insert(path, now + self.directory.options.quiet);
                continue;
            }
            let state = match file_event {
                FileEvent::Closed if known => Some(PathState::Written),
                FileEvent::MovedTo => Some(PathState::Written),
                FileEvent::Changing if known => Some(PathState::Changing),
                FileEvent::Created => self.on_created(&path, now),
                FileEvent::Gone if known => Some(PathState::Gone),
                FileEvent::Permissions if self.directory.table.is_stale(&path) => Some(PathState::Written),
                FileEvent::Closed | FileEvent::Changing | FileEvent::Gone | FileEvent::Permissions => None,
            };
            if is_replaced && self.dirs.contains_key(&path) {
                // The directory was replaced or removed, so the watches at and below it are obsolete.
                self.register(&path, &Listing::default());
            }
            if path.is_empty() && file_event != FileEvent::Gone {
                self.next_rescan = now;
            }
            if let Some(state) = state {
                if state != PathState::Gone {
                    self.deferred.remove(&path);
                }
                self.pending.record(&path, state, now);
            }
        }
    }

    /// Handles the creation of `path`. Returns its state, unless it is deferred or irrelevant.
    fn on_created(&mut self, path: &str, now: Instant) -> Option<PathState> {
        let metadata = fs::symlink_metadata(self.full_path(path)).ok()?;
        if metadata.is_dir() {
            // A new directory was not watched, so its files may be half written. A deferred scan skips files that were
            // modified recently.
            self.deferred.insert(path.to_owned(), now);
            return None;
        }
        if metadata.is_symlink() || (metadata.nlink() > 1 && format_of(path).is_some()) {
            return Some(PathState::Written);
        }
        if format_of(path).is_some() {
            // Normally a close event follows. A file that was written with `O_TMPFILE` and then linked has none, so
            // also schedule a scan.
            self.deferred.insert(path.to_owned(), now + NEW_FILE_DELAY);
        }
        None
    }

    /// Maps the subject of a notification to relative paths. With symlinks, several paths can lead to it.
    fn affected_paths(&self, dir: &Path, name: &OsStr) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        if let (Some(dirs), Some(name)) = (self.by_real.get(dir), name.to_str())
            && !name.starts_with('.')
        {
            paths.extend(dirs.iter().map(|dir| join(dir, name)));
        }
        if let Some(through) = self.by_step.get(&(dir.to_owned(), name.to_owned())) {
            paths.extend(through.iter().cloned());
        }
        paths
    }

    /// Runs the scans that are due.
    fn run_due_scans(&mut self, now: Instant) {
        if now >= self.next_rescan {
            self.scan_all(now);
        }
        if self.directory.lost.is_some() {
            // The root directory is unreadable. Drop the pending changes; a full scan follows when it returns.
            self.pending.take_due();
            self.pending.take_gone(now);
            self.deferred.clear();
            return;
        }
        let due = self.pending.take_due();
        for path in due {
            if path.is_empty() {
                self.scan_all(now);
            } else {
                self.scan_path(&path, true, now);
            }
        }
        let (expired, later) = std::mem::take(&mut self.deferred).into_iter().partition(|(_, at)| *at <= now);
        self.deferred = later;
        let expired: SortedMap<String, Instant> = expired;
        for path in expired.into_keys() {
            if !self.pending.is_being_written(&path) {
                self.scan_path(&path, false, now);
            }
        }
        let gone = self.pending.take_gone(now);
        if !gone.is_empty() && !self.find_root(now) {
            return;
        }
        for path in gone {
            if path.is_empty() {
                self.scan_all(now);
            } else if !self.pending.is_being_written(&path) {
                self.directory.confirm_removal(&path);
                self.register(&path, &walk::walk(&self.directory.root, &path));
            }
        }
    }

    /// Checks all files, and schedules the next check.
    fn scan_all(&mut self, now: Instant) {
        self.register_root();
        let found = self.find_root(now);
        let polling = self.watches.is_none() || !found;
        self.next_rescan = now + if polling { POLL } else { self.directory.options.rescan };
        if !found {
            return;
        }
        if let Some(watches) = &mut self.watches
            && let Err(reason) = watches.renew_all()
        {
            self.fall_back_to_polling(&reason);
        }
        if self.directory.scanned {
            self.scan_path("", false, now);
        } else {
            // The first scan reads all files and applies deletions without waiting.
            self.watch_new("");
            let scan = self.directory.scan_metadata("");
            self.directory.apply_listing(&scan, "");
            self.directory.read_all(&scan.changed);
            for path in &scan.gone {
                self.directory.confirm_removal(path);
            }
        }
    }

    /// Scans `path` and everything below. `complete` means that a writer has just finished with `path`, so the file is
    /// read even if its metadata is unchanged.
    fn scan_path(&mut self, path: &str, complete: bool, now: Instant) {
        self.watch_new(path);
        let mut scan = self.directory.scan_metadata(path);
        if complete
            && let Some(fingerprint) = scan.found.files.get(path).copied()
            && fingerprint.size > 0
        {
            scan.changed = vec![(path.to_owned(), fingerprint)];
        }
        // A path that has just become inaccessible may be in the middle of a rename or a symlink swap. Delay the
        // report, as for a deletion.
        if complete && scan.found.inaccessible.contains_key(path) && !self.directory.table.is_stale(path) {
            self.pending.record(path, PathState::Gone, now);
            return;
        }
        self.directory.apply_listing(&scan, path);
        let PathScan { changed, gone, .. } = scan;
        let mut ready = Vec::new();
        for (file, fingerprint) in changed {
            let itself = complete && file == path;
            if !itself && self.pending.is_being_written(&file) {
                continue;
            }
            if !itself && !complete && self.is_recently_modified(&file) {
                self.deferred.insert(file, now + NEW_FILE_DELAY);
                continue;
            }
            ready.push((file, fingerprint));
        }
        self.directory.read_all(&ready);
        for file in gone {
            if !self.pending.is_gone(&file) && !self.pending.is_being_written(&file) {
                self.pending.record(&file, PathState::Gone, now);
            }
        }
    }

    /// Watches directories at and below `path` until no new ones come up.
    fn watch_new(&mut self, path: &str) {
        for _ in 0..MAX_WATCH_ROUNDS {
            let found = walk::walk(&self.directory.root, path);
            if !self.register(path, &found) {
                break;
            }
        }
    }

    /// Whether the file was modified so recently that a writer may still have it open.
    fn is_recently_modified(&self, path: &str) -> bool {
        let age = if self.watches.is_some() { NEW_FILE_DELAY } else { POLL };
        let modified = fs::metadata(self.full_path(path)).and_then(|metadata| metadata.modified());
        // Ignore a modification time in the future.
        modified.is_ok_and(|modified| SystemTime::now().duration_since(modified).is_ok_and(|since| since < age))
    }

    /// Returns whether the root directory is readable, and records and logs any change of that state.
    fn find_root(&mut self, now: Instant) -> bool {
        match self.directory.check_root() {
            Ok(()) => {
                if self.directory.lost.take().is_some() {
                    tracing::info!(directory = self.directory.display_path, "directory readable again");
                    self.next_rescan = now;
                }
                true
            }
            Err(error) => {
                let source = std::error::Error::source(&error).map_or_else(String::new, |source| format!(": {source}"));
                if self.directory.lost.is_none() {
                    tracing::warn!(
                        directory = self.directory.display_path,
                        "directory unreadable; serving last known state"
                    );
                    self.next_rescan = now + POLL;
                }
                self.directory.lost = Some(format!("{error}{source}"));
                false
            }
        }
    }

    /// Falls back to polling, and reports why.
    fn fall_back_to_polling(&mut self, reason: &str) {
        self.watches = None;
        self.next_rescan = Instant::now() + POLL;
        tracing::warn!(directory = self.directory.display_path, reason, "file change notifications unavailable");
        let message = format!("changes are only noticed after a second or two: {reason}");
        let finding =
            Finding::new(Reason::NotificationsUnavailable, message).at(&self.directory.display_path(""), 0, 0);
        let finding = finding.help("raise fs.inotify.max_user_watches and fs.inotify.max_user_instances");
        self.directory.watch_finding = Some(finding.with_severity(Severity::Warning));
        self.directory.table.touch();
    }

    /// Watches the path to the directory itself, to detect its removal and recreation.
    fn register_root(&mut self) {
        let root = std::path::absolute(&self.directory.root).unwrap_or_else(|_| self.directory.root.clone());
        let named_root = if root.file_name().is_some() { Some(root) } else { fs::canonicalize(&root).ok() };
        let steps = named_root.as_ref().and_then(|root| {
            let dir = fs::canonicalize(root.parent()?).ok()?;
            Some(walk::steps(&dir, root.file_name()?))
        });
        if let Some(steps) = steps {
            self.unlink("");
            self.link("", steps);
        }
    }

    /// Registers the directories and links at and below `path`; true if there are new directories to watch.
    fn register(&mut self, path: &str, found: &Listing) -> bool {
        let below = |known: &&String| is_at_or_below(known, path);
        let near = (std::ops::Bound::Included(path.to_owned()), std::ops::Bound::Unbounded);
        let old: Vec<String> = self
            .dirs
            .range(near.clone())
            .map(|(known, _)| known)
            .take_while(|known| known.starts_with(path))
            .filter(below)
            .cloned()
            .collect();
        for dir in old {
            let real = self.dirs.get(&dir);
            if found.dirs.get(&dir).map(|found| &found.real) != real {
                self.drop_dir(&dir);
            }
        }
        let old: Vec<String> = self
            .links
            .range(near)
            .map(|(known, _)| known)
            .take_while(|known| known.starts_with(path))
            .filter(below)
            .filter(|known| !known.is_empty())
            .cloned()
            .collect();
        for link in old {
            if found.links.get(&link) != self.links.get(&link) {
                self.unlink(&link);
            }
        }
        for (link, steps) in &found.links {
            if !link.is_empty() && !self.links.contains_key(link) {
                self.link(link, steps.clone());
            }
        }
        let mut new = false;
        for (dir, at) in &found.dirs {
            if !self.dirs.contains_key(dir) {
                new = true;
                self.dirs.insert(dir.clone(), at.real.clone());
                self.by_real.entry(at.real.clone()).or_default().insert(dir.clone());
                self.watch(&at.real);
            }
        }
        new
    }

    fn drop_dir(&mut self, dir: &str) {
        let Some(real) = self.dirs.remove(dir) else { return };
        if let Some(names) = self.by_real.get_mut(&real) {
            names.remove(dir);
            if names.is_empty() {
                self.by_real.remove(&real);
            }
        }
        self.unwatch(&real);
    }

    fn link(&mut self, path: &str, steps: Vec<Step>) {
        for step in &steps {
            self.watch(&step.0);
            self.by_step.entry(step.clone()).or_default().insert(path.to_owned());
        }
        self.links.insert(path.to_owned(), steps);
    }

    fn unlink(&mut self, path: &str) {
        for step in self.links.remove(path).unwrap_or_default() {
            if let Some(paths) = self.by_step.get_mut(&step) {
                paths.remove(path);
                if paths.is_empty() {
                    self.by_step.remove(&step);
                }
            }
            self.unwatch(&step.0);
        }
    }

    fn watch(&mut self, dir: &Path) {
        if let Some(watches) = &mut self.watches
            && let Err(reason) = watches.add(dir)
        {
            self.fall_back_to_polling(&reason);
        }
    }

    fn unwatch(&mut self, dir: &Path) {
        if let Some(watches) = &mut self.watches {
            watches.remove(dir);
        }
    }

    fn full_path(&self, path: &str) -> PathBuf {
        if path.is_empty() { self.directory.root.clone() } else { self.directory.root.join(path) }
    }
}
