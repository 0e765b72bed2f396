//! File system notifications for individual directories.
//!
//! Each directory is watched non-recursively, by its canonical path, and the caller adds subdirectories and symlink
//! targets. The recursive mode of the `notify` crate is not used, because it misses directories that are reached
//! through symlinks or created in quick succession.

use std::{
    path::{Path, PathBuf},
    sync::mpsc::Sender,
};

use mcdns_model::collections::SortedMap;
use notify::{
    ErrorKind, Event, EventKind, RecommendedWatcher, RecursiveMode, Watcher,
    event::{AccessKind, AccessMode, ModifyKind, RenameMode},
};

/// An event for an entry of a watched directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileEvent {
    /// A writer closed the file.
    Closed,
    /// The entry was renamed into place.
    MovedTo,
    /// A file, directory or symlink was created. A file may not have its content yet.
    Created,
    /// The file was written to.
    Changing,
    /// The entry was removed or renamed away.
    Gone,
    /// The entry's permissions or other metadata changed.
    Permissions,
}

/// A message to the thread that watches files.
#[derive(Debug)]
pub(crate) enum WatchMessage {
    /// An event at a path.
    Event(PathBuf, FileEvent),
    /// Notifications were lost.
    Overflow,
    /// The watcher has failed.
    Error(String),
    /// Asks the thread to stop.
    Stop,
}

/// Watched directories, each with a reference count.
#[derive(Debug)]
pub(crate) struct Watches {
    watcher: RecommendedWatcher,
    dirs: SortedMap<PathBuf, usize>,
}

impl Watches {
    /// Whether notifications are used on this system. Only inotify reports that a writer has closed a file, so other
    /// systems poll.
    pub(crate) const SUPPORTED: bool = cfg!(target_os = "linux");

    /// Creates a watcher without directories, which sends its messages to `sender`.
    pub(crate) fn start(sender: Sender<WatchMessage>) -> Result<Self, String> {
        let handler = move |event: notify::Result<Event>| {
            for notification in notifications(event) {
                // Sending fails only after the receiving thread has stopped.
                let _ = sender.send(notification);
            }
        };
        let watcher = notify::recommended_watcher(handler).map_err(|error| describe(&error))?;
        Ok(Self { watcher, dirs: SortedMap::new() })
    }

    /// Adds a reference to the watch of `dir`. Fails if the system's limit on watches is reached.
    pub(crate) fn add(&mut self, dir: &Path) -> Result<(), String> {
        let references = self.dirs.entry(dir.to_owned()).or_default();
        *references += 1;
        if *references > 1 { Ok(()) } else { self.watch(dir) }
    }

    /// Removes a reference to the watch of `dir`.
    pub(crate) fn remove(&mut self, dir: &Path) {
        if let Some(references) = self.dirs.get_mut(dir) {
            *references -= 1;
            if *references == 0 {
                self.dirs.remove(dir);
                // The directory may already be gone, and its watch with it.
                let _ = self.watcher.unwatch(dir);
            }
        }
    }

    /// Watches a path again after its directory was replaced.
    pub(crate) fn renew(&mut self, dir: &Path) -> Result<(), String> {
        if !self.dirs.contains_key(dir) {
            return Ok(());
        }
        let _ = self.watcher.unwatch(dir);
        self.watch(dir)
    }

    /// Watches everything again.
    pub(crate) fn renew_all(&mut self) -> Result<(), String> {
        let dirs: Vec<PathBuf> = self.dirs.keys().cloned().collect();
        dirs.iter().try_for_each(|dir| self.watch(dir))
    }

    fn watch(&mut self, dir: &Path) -> Result<(), String> {
        match self.watcher.watch(dir, RecursiveMode::NonRecursive) {
            Err(error) if matches!(error.kind, ErrorKind::MaxFilesWatch) => Err(describe(&error)),
            // Unreadable directories are reported elsewhere; the next check of all files tries again.
            Ok(()) | Err(_) => Ok(()),
        }
    }
}

fn describe(error: &notify::Error) -> String {
    match error.kind {
        ErrorKind::MaxFilesWatch => "the limit fs.inotify.max_user_watches is reached".to_owned(),
        _ => error.to_string(),
    }
}

fn notifications(event: notify::Result<Event>) -> Vec<WatchMessage> {
    let event = match event {
        Ok(event) => event,
        Err(error) => return vec![WatchMessage::Error(describe(&error))],
    };
    if event.need_rescan() {
        return vec![WatchMessage::Overflow];
    }
    let file_event = match event.kind {
        EventKind::Access(AccessKind::Close(AccessMode::Write)) => FileEvent::Closed,
        EventKind::Modify(ModifyKind::Name(RenameMode::To)) => FileEvent::MovedTo,
        EventKind::Modify(ModifyKind::Name(RenameMode::From)) | EventKind::Remove(_) => FileEvent::Gone,
        EventKind::Create(_) => FileEvent::Created,
        EventKind::Modify(ModifyKind::Data(_)) => FileEvent::Changing,
        EventKind::Modify(ModifyKind::Metadata(_)) => FileEvent::Permissions,
        // Ignore opens, reads, and the combined rename event, which repeats the `From` and `To` events.
        _ => return Vec::new(),
    };
    event.paths.into_iter().map(|path| WatchMessage::Event(path, file_event)).collect()
}
