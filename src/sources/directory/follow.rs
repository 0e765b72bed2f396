//! Watches a directory, and turns file system notifications into batches.
//!
//! A dedicated thread debounces notifications and scans only the affected paths. It also rescans all files every 30
//! seconds, because notifications can be lost and network file systems send none. Without notifications it polls every
//! second, and reads a file once it has been unmodified for a second.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::{Duration, Instant, SystemTime},
};

use mcdns_model::check::{Diagnostic, Reason, Severity};
use tokio::sync::mpsc::Sender;

use super::{
    Directory, FileBatch, PathScan,
    pending::{PathState, Pending},
    walk::{self, Listing, Step, format_of, is_at_or_below, join},
    watches::{FileEvent, WatchMessage, Watches},
};

/// Longest pause within a burst.
const BURST_PAUSE: Duration = Duration::from_millis(1);
/// Longest time to wait for a burst to end.
const MAX_BURST: Duration = Duration::from_millis(10);
/// Delay before a new file is read, because a writer may have opened it before its folder was watched.
const NEW_FILE_DELAY: Duration = Duration::from_millis(250);
/// Polling interval while the directory is missing or notifications are unavailable.
const POLL: Duration = Duration::from_secs(1);
/// Folders can be created inside each other faster than they can be watched; at most this many levels are followed at a
/// time.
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
    pub(crate) fn start<T: Send + 'static>(
        directory: Directory,
        sender: Sender<T>,
        message: fn(FileBatch) -> T,
    ) -> io::Result<Self> {
        let (stop, notifications) = mpsc::channel();
        let mut watch_loop = WatchLoop::new(directory, &stop);
        Self::spawn("directory", stop, move || watch_loop.run(&notifications, &sender, message))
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
    deferred: BTreeMap<String, Instant>,
    /// `None` if there are no notifications.
    watches: Option<Watches>,
    /// Folders by path, with their real paths, and the reverse.
    folders: BTreeMap<String, PathBuf>,
    by_real: BTreeMap<PathBuf, BTreeSet<String>>,
    /// The resolution steps of each symlink by its path, and the reverse index.
    links: BTreeMap<String, Vec<Step>>,
    by_step: BTreeMap<Step, BTreeSet<String>>,
    next_rescan: Instant,
}

impl WatchLoop {
    fn new(directory: Directory, sender: &mpsc::Sender<WatchMessage>) -> Self {
        let pending = Pending::new(directory.options.quiet);
        let mut watch_loop = Self {
            directory,
            pending,
            deferred: BTreeMap::new(),
            watches: None,
            folders: BTreeMap::new(),
            by_real: BTreeMap::new(),
            links: BTreeMap::new(),
            by_step: BTreeMap::new(),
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

    fn run<T>(&mut self, notifications: &Receiver<WatchMessage>, sender: &Sender<T>, message: fn(FileBatch) -> T) {
        loop {
            let now = Instant::now();
            self.run_due_scans(now);
            if let Some(batch) = self.directory.next_batch()
                && sender.blocking_send(message(batch)).is_err()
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
        let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else { return };
        for path in self.affected_paths(folder, name) {
            let known = format_of(&path).is_some()
                || self.folders.contains_key(&path)
                || self.links.contains_key(&path)
                || self.directory.table.has_note(&path);
            let is_complete = matches!(file_event, FileEvent::Closed | FileEvent::MovedTo);
            if !known && is_complete && fs::symlink_metadata(self.full_path(&path)).is_ok_and(|file| file.is_file()) {
                // The extension may be a mistake. Wait before reporting it, in case this is a temporary file.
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
            if is_replaced && self.folders.contains_key(&path) {
                // The folder was replaced or removed, so the watches at and below it are obsolete.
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
            // Not at once: its files may be half written, without any notification of that.
            self.deferred.insert(path.to_owned(), now);
            return None;
        }
        if metadata.is_symlink() || (metadata.nlink() > 1 && format_of(path).is_some()) {
            return Some(PathState::Written);
        }
        if format_of(path).is_some() {
            // A writer will write to it and close it; or it was written without a name (O_TMPFILE) and then linked.
            self.deferred.insert(path.to_owned(), now + NEW_FILE_DELAY);
        }
        None
    }

    /// The paths in the directory that refer to an entry of a real folder.
    fn affected_paths(&self, folder: &Path, name: &OsStr) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        if let (Some(folders), Some(name)) = (self.by_real.get(folder), name.to_str())
            && !name.starts_with('.')
        {
            paths.extend(folders.iter().map(|folder| join(folder, name)));
        }
        if let Some(through) = self.by_step.get(&(folder.to_owned(), name.to_owned())) {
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
            // Pending changes are found again once the directory is back.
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
        let expired: BTreeMap<String, Instant> = expired;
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
            // Nothing is known yet, so nothing can disappear either.
            self.watch_new("");
            let scan = self.directory.scan_metadata("");
            self.directory.apply_listing(&scan, "");
            self.directory.read_all(&scan.changed);
            for path in &scan.gone {
                self.directory.confirm_removal(path);
            }
        }
    }

    /// Checks `path` and everything below. If `complete`, a file at the path itself is read even if its stamp is
    /// unchanged.
    fn scan_path(&mut self, path: &str, complete: bool, now: Instant) {
        self.watch_new(path);
        let mut scan = self.directory.scan_metadata(path);
        if complete
            && let Some(stamp) = scan.found.files.get(path).copied()
            && stamp.size > 0
        {
            scan.changed = vec![(path.to_owned(), stamp)];
        }
        // A missing name may be a rename in progress, and a dangling link one that is being replaced.
        if complete && scan.found.inaccessible.contains_key(path) && !self.directory.table.is_stale(path) {
            self.pending.record(path, PathState::Gone, now);
            return;
        }
        self.directory.apply_listing(&scan, path);
        let PathScan { changed, gone, .. } = scan;
        let mut ready = Vec::new();
        for (file, stamp) in changed {
            let itself = complete && file == path;
            if !itself && self.pending.is_being_written(&file) {
                continue;
            }
            if !itself && !complete && self.is_recently_modified(&file) {
                self.deferred.insert(file, now + NEW_FILE_DELAY);
                continue;
            }
            ready.push((file, stamp));
        }
        self.directory.read_all(&ready);
        for file in gone {
            if !self.pending.is_gone(&file) && !self.pending.is_being_written(&file) {
                self.pending.record(&file, PathState::Gone, now);
            }
        }
    }

    /// Watches folders at and below `path` until no new ones come up.
    fn watch_new(&mut self, path: &str) {
        for _ in 0..MAX_WATCH_ROUNDS {
            let found = walk::walk(&self.directory.root, path);
            if !self.register(path, &found) {
                break;
            }
        }
    }

    /// True if, judging by its time, the file may still be being written.
    fn is_recently_modified(&self, path: &str) -> bool {
        let age = if self.watches.is_some() { NEW_FILE_DELAY } else { POLL };
        let modified = fs::metadata(self.full_path(path)).and_then(|metadata| metadata.modified());
        // Ignore a modification time in the future.
        modified.is_ok_and(|modified| SystemTime::now().duration_since(modified).is_ok_and(|since| since < age))
    }

    /// Checks whether the directory is there; false if it is lost.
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
            Diagnostic::new(Reason::NotificationsUnavailable, message).at(&self.directory.display_path(""), 0, 0);
        let finding = finding.help("raise fs.inotify.max_user_watches and fs.inotify.max_user_instances");
        self.directory.watch_finding = Some(finding.with_severity(Severity::Warning));
        self.directory.table.touch();
    }

    /// Watches the path to the directory itself, to detect its removal and recreation.
    fn register_root(&mut self) {
        let root = std::path::absolute(&self.directory.root).unwrap_or_else(|_| self.directory.root.clone());
        let named_root = if root.file_name().is_some() { Some(root) } else { fs::canonicalize(&root).ok() };
        let steps = named_root.as_ref().and_then(|root| {
            let folder = fs::canonicalize(root.parent()?).ok()?;
            Some(walk::steps(&folder, root.file_name()?))
        });
        if let Some(steps) = steps {
            self.unlink("");
            self.link("", steps);
        }
    }

    /// Registers the folders and links at and below `path`; true if there are new folders to watch.
    fn register(&mut self, path: &str, found: &Listing) -> bool {
        let below = |known: &&String| is_at_or_below(known, path);
        let near = (std::ops::Bound::Included(path.to_owned()), std::ops::Bound::Unbounded);
        let old: Vec<String> = self
            .folders
            .range(near.clone())
            .map(|(known, _)| known)
            .take_while(|known| known.starts_with(path))
            .filter(below)
            .cloned()
            .collect();
        for folder in old {
            let real = self.folders.get(&folder);
            if found.folders.get(&folder).map(|found| &found.real) != real {
                self.drop_folder(&folder);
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
        for (folder, at) in &found.folders {
            if !self.folders.contains_key(folder) {
                new = true;
                self.folders.insert(folder.clone(), at.real.clone());
                self.by_real.entry(at.real.clone()).or_default().insert(folder.clone());
                self.watch(&at.real);
            }
        }
        new
    }

    fn drop_folder(&mut self, folder: &str) {
        let Some(real) = self.folders.remove(folder) else { return };
        if let Some(names) = self.by_real.get_mut(&real) {
            names.remove(folder);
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

    fn watch(&mut self, folder: &Path) {
        if let Some(watches) = &mut self.watches
            && let Err(reason) = watches.add(folder)
        {
            self.fall_back_to_polling(&reason);
        }
    }

    fn unwatch(&mut self, folder: &Path) {
        if let Some(watches) = &mut self.watches {
            watches.remove(folder);
        }
    }

    fn full_path(&self, path: &str) -> PathBuf {
        if path.is_empty() { self.directory.root.clone() } else { self.directory.root.join(path) }
    }
}
