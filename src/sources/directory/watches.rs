//! The system's notifications of changed files, for single folders.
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

/// What happened to a name in a watched folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Happening {
    /// A writer closed it.
    Closed,
    /// Another name was renamed to it.
    MovedHere,
    /// It was created: a file that is going to be written, a folder, a link.
    Appeared,
    /// It was written to.
    Changing,
    /// It was removed, or renamed to something else.
    Gone,
    /// Its permissions changed.
    Permissions,
}

/// A notice to a follower.
#[derive(Debug)]
pub(crate) enum Notice {
    /// Something happened at a path.
    At(PathBuf, Happening),
    /// Notifications were lost.
    Overflow,
    /// The watcher itself has a problem.
    Trouble(String),
    /// Stop following.
    Stop,
}

/// Watched folders, each with the number of reasons to watch it.
#[derive(Debug)]
pub(crate) struct Watches {
    watcher: RecommendedWatcher,
    folders: BTreeMap<PathBuf, usize>,
}

impl Watches {
    /// Only inotify reports that a writer has closed a file. On other systems, followers poll instead.
    pub(crate) const SUPPORTED: bool = cfg!(target_os = "linux");

    /// Starts with no watched folders; notices go to `sender`. The error says why the system refuses.
    pub(crate) fn start(sender: Sender<Notice>) -> Result<Self, String> {
        let handler = move |event: notify::Result<Event>| {
            for notice in notices(event) {
                // If the follower is gone, it needs no notices.
                let _ = sender.send(notice);
            }
        };
        let watcher = notify::recommended_watcher(handler).map_err(|error| words(&error))?;
        Ok(Self { watcher, folders: BTreeMap::new() })
    }

    /// Adds a reason to watch `folder`. The error says that the system's limit is reached.
    pub(crate) fn add(&mut self, folder: &Path) -> Result<(), String> {
        let reasons = self.folders.entry(folder.to_owned()).or_default();
        *reasons += 1;
        if *reasons > 1 { Ok(()) } else { self.watch(folder) }
    }

    /// Removes a reason to watch `folder`.
    pub(crate) fn remove(&mut self, folder: &Path) {
        if let Some(reasons) = self.folders.get_mut(folder) {
            *reasons -= 1;
            if *reasons == 0 {
                self.folders.remove(folder);
                // The folder may already be gone, and its watch with it.
                let _ = self.watcher.unwatch(folder);
            }
        }
    }

    /// Watches a path again whose folder was gone; what is there now is another folder.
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
            Err(error) if matches!(error.kind, ErrorKind::MaxFilesWatch) => Err(words(&error)),
            // Unreadable folders are reported elsewhere; the next check of all files tries again.
            Ok(()) | Err(_) => Ok(()),
        }
    }
}

fn words(error: &notify::Error) -> String {
    match error.kind {
        ErrorKind::MaxFilesWatch => "the limit fs.inotify.max_user_watches is reached".to_owned(),
        _ => error.to_string(),
    }
}

fn notices(event: notify::Result<Event>) -> Vec<Notice> {
    let event = match event {
        Ok(event) => event,
        Err(error) => return vec![Notice::Trouble(words(&error))],
    };
    if event.need_rescan() {
        return vec![Notice::Overflow];
    }
    let happening = match event.kind {
        EventKind::Access(AccessKind::Close(AccessMode::Write)) => Happening::Closed,
        EventKind::Modify(ModifyKind::Name(RenameMode::To)) => Happening::MovedHere,
        EventKind::Modify(ModifyKind::Name(RenameMode::From)) | EventKind::Remove(_) => Happening::Gone,
        EventKind::Create(_) => Happening::Appeared,
        EventKind::Modify(ModifyKind::Data(_)) => Happening::Changing,
        EventKind::Modify(ModifyKind::Metadata(_)) => Happening::Permissions,
        // Opening and reading, and events that only repeat both ends of a rename.
        _ => return Vec::new(),
    };
    event.paths.into_iter().map(|path| Notice::At(path, happening)).collect()
}
