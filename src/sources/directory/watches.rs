//! File system notifications for individual folders.
//!
//! Folders are watched individually and by their real paths: the caller follows links and subfolders, because only it
//! knows what belongs to the directory. The recursion of the notify crate misses folders that are reached through
//! links, and folders that are created faster than it looks.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::mpsc::Sender,
};

use notify::{
    ErrorKind, Event, EventKind, RecommendedWatcher, RecursiveMode, Watcher,
    event::{AccessKind, AccessMode, ModifyKind, RenameMode},
};

/// An event for an entry of a watched folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileEvent {
    /// A writer closed it.
    Closed,
    /// Another name was renamed to it.
    MovedTo,
    /// It was created: a file that is going to be written, a folder, a link.
    Created,
    /// It was written to.
    Changing,
    /// It was removed, or renamed to something else.
    Gone,
    /// Its permissions changed.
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
    /// Stop following.
    Stop,
}

/// Watched folders, each with a reference count.
#[derive(Debug)]
pub(crate) struct Watches {
    watcher: RecommendedWatcher,
    folders: BTreeMap<PathBuf, usize>,
}

impl Watches {
    /// Only inotify reports that a writer has closed a file. On other systems, followers poll instead.
    pub(crate) const SUPPORTED: bool = cfg!(target_os = "linux");

    /// Creates a watcher without folders, which sends its messages to `sender`.
    pub(crate) fn start(sender: Sender<WatchMessage>) -> Result<Self, String> {
        let handler = move |event: notify::Result<Event>| {
            for notification in notifications(event) {
                // Sending fails only after the receiving thread has stopped.
                let _ = sender.send(notification);
            }
        };
        let watcher = notify::recommended_watcher(handler).map_err(|error| describe(&error))?;
        Ok(Self { watcher, folders: BTreeMap::new() })
    }

    /// Adds a reference to the watch of `folder`. Fails if the system's limit on watches is reached.
    pub(crate) fn add(&mut self, folder: &Path) -> Result<(), String> {
        let references = self.folders.entry(folder.to_owned()).or_default();
        *references += 1;
        if *references > 1 { Ok(()) } else { self.watch(folder) }
    }

    /// Removes a reference to the watch of `folder`.
    pub(crate) fn remove(&mut self, folder: &Path) {
        if let Some(references) = self.folders.get_mut(folder) {
            *references -= 1;
            if *references == 0 {
                self.folders.remove(folder);
                // The folder may already be gone, and its watch with it.
                let _ = self.watcher.unwatch(folder);
            }
        }
    }

    /// Watches a path again after its folder was replaced.
    pub(crate) fn renew(&mut self, folder: &Path) -> Result<(), String> {
        if !self.folders.contains_key(folder) {
            return Ok(());
        }
        let _ = self.watcher.unwatch(folder);
        self.watch(folder)
    }

    /// Watches everything again.
    pub(crate) fn renew_all(&mut self) -> Result<(), String> {
        let folders: Vec<PathBuf> = self.folders.keys().cloned().collect();
        folders.iter().try_for_each(|folder| self.watch(folder))
    }

    fn watch(&mut self, folder: &Path) -> Result<(), String> {
        match self.watcher.watch(folder, RecursiveMode::NonRecursive) {
            Err(error) if matches!(error.kind, ErrorKind::MaxFilesWatch) => Err(describe(&error)),
            // Unreadable folders are reported elsewhere; the next check of all files tries again.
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
        // Opening and reading, and events that only repeat both ends of a rename.
        _ => return Vec::new(),
    };
    event.paths.into_iter().map(|path| WatchMessage::Event(path, file_event)).collect()
}
