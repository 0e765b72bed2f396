//! A source that reads Kubernetes manifests from a *federation directory*, which has this layout:
//!
//! ```text
//!   DIR/host/**/*.yaml               objects of the host cluster
//!   DIR/members/<cluster>/**/*.yaml  objects of that member; even an empty directory adds the member
//! ```
//!
//! `.yaml`, `.yml` and `.json` files are read; dot entries are skipped and links followed, so a mounted `ConfigMap`
//! works.
//!
//! When a change takes effect ([`Directory::follow`]):
//!
//! | what happens to a file | effect |
//! |---|---|
//! | replaced by rename, or a link set to another target | at once |
//! | written in place | once its writer closes it |
//! | removed, or a dangling link | after one second of quiet, since editors, rsync and git bring files back |
//! | emptied | its last good objects stay, with a finding, since that is what a failed `kubectl get … > FILE` leaves |
//! | not valid YAML or JSON | its last good objects stay, with a finding |
//! | one object in it is invalid | that object stays as it was, with a finding |
//! | cannot be read | its last objects stay, with a finding |
//! | the whole directory disappears | everything stays, with a finding, until it is back |
//!
//! If the same object is in two files, the first by path takes precedence. An object that only moved to another line is
//! reported as changed, because findings name lines.

pub(crate) mod batch;
pub(crate) mod file;
mod follow;
mod pending;
pub(crate) mod strays;
mod table;
pub(crate) mod walk;
mod watches;

#[cfg(test)]
mod tests;

pub(crate) use batch::FileBatch;
pub use follow::Follower;
pub(crate) use pending::{PathState, Pending};
pub(crate) use walk::{reason, steps};
pub(crate) use watches::{FileEvent, WatchMessage, Watches};

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, SystemTime},
};

use mcdns_model::{
    Interner, Inventories, LabelSelector, Object, ObjectKey, Observation, Origin, Resource, Scope,
    check::{Finding, Reason, Severity},
    collections::{SortedMap, StableSort as _},
    discovery::{DiscoveryOptions, InventoryOptions},
};
use thiserror::Error;

use self::{
    table::Table,
    walk::{Fingerprint, Listing, format_of, join},
};
use crate::objects::{
    self, Context, DiscoveryResource, FileContent, FileError, FileObjects, SyntaxError, managed_selector, member_scope,
};

/// How often a file that changes while it is being read is reread.
const MAX_READS: usize = 5;

/// The placeholder path for objects from the state directory whose file is outside this directory.
const OUTSIDE_PATH: &str = "(elsewhere)";
/// File timestamps have a coarse resolution. A file that is read within this time of a write may change again without
/// getting a new modification time.
const CLOCK_STEP: Duration = Duration::from_millis(20);

/// How a directory is read and followed.
#[derive(Debug, Clone)]
pub struct Options {
    /// Selects the objects of members that are read (Nodes always are).
    pub selector: LabelSelector,
    /// Number of threads that parse, at least 1.
    pub threads: usize,
    /// How long a file must stay missing or empty before that takes effect.
    pub quiet: Duration,
    /// How often all files are checked without a notification.
    pub rescan: Duration,
    /// Whether the system's notifications are used; without them, files are checked every second.
    pub notifications: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            selector: managed_selector(),
            threads: std::thread::available_parallelism().map_or(1, usize::from),
            quiet: Duration::from_secs(1),
            rescan: Duration::from_secs(30),
            notifications: true,
        }
    }
}

/// Why a directory cannot be opened. Retrying helps once the directory is there.
#[derive(Debug, Error)]
pub enum OpenError {
    /// The path does not exist or cannot be read.
    #[error("{} cannot be read", path.display())]
    Unreadable {
        /// The path as given.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The path is not a directory.
    #[error("{} is not a directory", path.display())]
    NoDirectory {
        /// The path as given.
        path: PathBuf,
    },
    /// The directory contains neither `host` nor `members`.
    #[error("{} is not a federation directory: it has neither a folder `host` nor a folder `members`", path.display())]
    NoFederation {
        /// The path as given.
        path: PathBuf,
    },
}

/// A federation directory and its last known content.
#[derive(Debug)]
pub struct Directory {
    root: PathBuf,
    /// The path as the user gave it, without a trailing slash.
    display_path: String,
    /// The name that findings show for a file instead of its path. `mcdns try` puts symlinks to the user's files into a
    /// temporary directory, and shows the original names.
    shown_names: SortedMap<String, Arc<str>>,
    options: Options,
    discovery: Vec<DiscoveryResource>,
    annotation_prefix: Option<Arc<str>>,
    inventories: Inventories,
    table: Table,
    /// The paths whose content has been unknown since startup; see [`FileBatch::unread`]. Unreadable files that appear
    /// later are not added, because no published name can have come from them.
    unread: Vec<String>,
    scanned: bool,
    lost: Option<String>,
    reported_lost: bool,
    /// The finding that notifications are unavailable.
    watch_finding: Option<Finding>,
}

/// The differences between the files on disk and their last known state.
#[derive(Debug, Default)]
struct PathScan {
    found: Listing,
    /// Files that need to be read.
    changed: Vec<(String, Fingerprint)>,
    /// Known files that are now missing or empty.
    gone: Vec<String>,
}

impl Directory {
    /// A directory that has not been read yet.
    pub fn new(path: impl Into<PathBuf>, options: Options) -> Self {
        let root = path.into();
        let display_path = root.to_string_lossy();
        let trimmed = display_path.trim_end_matches('/');
        let display_path = if trimmed.is_empty() { display_path.to_string() } else { trimmed.to_owned() };
        let mut table = Table::default();
        table.ignores_new = true;
        Self {
            root,
            display_path,
            shown_names: SortedMap::new(),
            options,
            discovery: Vec::new(),
            annotation_prefix: None,
            inventories: Inventories::new(&InventoryOptions::default().system_namespace),
            table,
            unread: Vec::new(),
            scanned: false,
            lost: None,
            reported_lost: false,
            watch_finding: None,
        }
    }

    /// Also reads the kinds that the enabled discovery sources need.
    #[must_use]
    pub fn with_discovery(self, options: &DiscoveryOptions) -> Self {
        let inventories = Inventories::new(&options.inventories.system_namespace);
        Self { discovery: objects::discovery_resources(options), inventories, ..self }
    }

    /// Reads the annotations with this prefix, if any, in place of those of external-dns.
    #[must_use]
    pub fn with_annotation_prefix(self, prefix: Option<&str>) -> Self {
        Self { annotation_prefix: prefix.map(Into::into), ..self }
    }

    /// Sets the name to show for each of these paths, in findings and as the origin of objects.
    pub(crate) fn with_shown_names(self, shown_names: SortedMap<String, Arc<str>>) -> Self {
        Self { shown_names, ..self }
    }

    /// Adds the objects stored before a restart; call it before the first [`Directory::load`]. Objects of unreadable or
    /// invalid files are then kept, and those that no longer exist are reported as deleted.
    pub fn recover(&mut self, objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) {
        let mut files: SortedMap<String, FileObjects> = SortedMap::new();
        for (key, object) in objects {
            let file = object.origin.as_ref().map_or("", |origin| &origin.file);
            // Objects from outside the directory get a placeholder path, so the first scan deletes them.
            let path =
                file.strip_prefix(&self.display_path).and_then(|path| path.strip_prefix('/')).unwrap_or(OUTSIDE_PATH);
            let key = self.inventories.recover(key, &object);
            files.entry(path.to_owned()).or_default().objects.push((key, object));
        }
        for (path, mut content) in files {
            content.objects.stable_sort_by(|one, other| one.0.cmp(&other.0));
            content.objects.dedup_by(|one, other| one.0 == other.0);
            self.table.replace(&path, None, content, Vec::new());
        }
        if !self.scanned {
            // The first batch lists all objects, so these changes are not needed.
            let _ = self.table.take_changes();
        }
    }

    /// Checks all files, and reads those that have changed. The first batch lists everything.
    pub fn load(&mut self) -> Result<FileBatch, OpenError> {
        self.check_root()?;
        let scan = self.scan_metadata("");
        self.apply_listing(&scan, "");
        self.read_all(&scan.changed);
        for path in &scan.gone {
            self.confirm_removal(path);
        }
        Ok(self.next_batch().unwrap_or_else(|| self.batch(Vec::new())))
    }

    /// Follows the directory on a thread of its own until the [`Follower`] or the receiver is dropped. If nothing has
    /// been scanned yet, the first batch is sent as soon as the directory can be read.
    pub fn follow(self, sender: tokio::sync::mpsc::Sender<FileBatch>) -> io::Result<Follower> {
        Follower::start(self, sender)
    }

    /// Returns all objects on the first call and the changes afterwards; `None` if nothing has changed.
    fn next_batch(&mut self) -> Option<FileBatch> {
        let changes = self.table.take_changes();
        let was_lost = std::mem::replace(&mut self.reported_lost, self.lost.is_some());
        if self.scanned {
            self.unread.retain(|path| !self.table.stale_paths(path).is_empty());
            let changed = changes.is_some() || was_lost != self.reported_lost;
            let observations = self.inventories.merge(changes.unwrap_or_default());
            return changed.then(|| self.batch(observations));
        }
        if self.lost.is_some() {
            return (was_lost != self.reported_lost).then(|| self.batch(Vec::new()));
        }
        (self.scanned, self.table.ignores_new) = (true, false);
        self.unread = self.table.stale_paths("").into_iter().filter(|path| !self.has_objects_at(path)).collect();
        let mut observations = changes.unwrap_or_default();
        observations.retain(|observation| observation.object.is_none());
        observations.extend(self.table.all());
        observations.stable_sort_by(|one, other| one.key.cmp(&other.key));
        let observations = self.inventories.merge(observations);
        Some(self.batch(observations))
    }

    /// Whether any known object comes from a file at or below `path`.
    fn has_objects_at(&self, path: &str) -> bool {
        self.table.paths(path).iter().any(|known| member_of_dir(known).is_none() && self.table.has_objects(known))
    }

    /// Returns the findings of the latest batch, sorted.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = self.table.findings();
        findings.extend_from_slice(self.inventories.findings());
        if let Some(reason) = &self.lost {
            findings.push(
                Finding::new(Reason::DirectoryUnreadable, format!("{reason}; the last known state stays"))
                    .at(&self.display_path.as_str().into(), 0, 0)
                    .help("restore the directory with its folders `host` and `members`"),
            );
        }
        findings.extend(self.watch_finding.clone());
        findings.sort_unstable();
        findings
    }

    fn batch(&self, observations: Vec<Observation>) -> FileBatch {
        FileBatch {
            observations,
            findings: self.findings(),
            ignored: self.table.ignored().clone(),
            complete: self.scanned && self.lost.is_none() && self.table.is_complete(),
            lost: self.lost.is_some(),
            unread: self.unread.iter().map(|path| self.display_path(path).to_string()).collect(),
        }
    }

    /// Checks that the directory is a federation directory.
    fn check_root(&self) -> Result<(), OpenError> {
        let path = || self.root.clone();
        let metadata = fs::metadata(&self.root).map_err(|source| OpenError::Unreadable { path: path(), source })?;
        if !metadata.is_dir() {
            return Err(OpenError::NoDirectory { path: path() });
        }
        fs::read_dir(&self.root).map_err(|source| OpenError::Unreadable { path: path(), source })?;
        let has = |name: &str| fs::symlink_metadata(self.root.join(name)).is_ok();
        if has("host") || has("members") { Ok(()) } else { Err(OpenError::NoFederation { path: path() }) }
    }

    /// Finds the changed and removed files at and below `path`, by their metadata alone.
    fn scan_metadata(&self, path: &str) -> PathScan {
        let found = walk::walk(&self.root, path);
        let mut scan = PathScan { found, ..PathScan::default() };
        for (file, fingerprint) in &scan.found.files {
            if scope_of(file).is_none() {
                continue;
            }
            let known = self.table.file(file);
            let was_empty = known.is_none_or(|known| known.fingerprint.is_none_or(|fingerprint| fingerprint.size == 0));
            match known.and_then(|known| known.fingerprint) {
                Some(same) if same == *fingerprint && !self.table.is_stale(file) => {}
                _ if fingerprint.size == 0 && known.is_some() && !was_empty => scan.gone.push(file.clone()),
                _ => scan.changed.push((file.clone(), *fingerprint)),
            }
        }
        for known in self.table.paths(path) {
            let inaccessible = || {
                let dirs = known.match_indices('/').map(|(at, _)| &known[..at]);
                dirs.chain(["", &known]).any(|path| scan.found.inaccessible.contains_key(path))
            };
            let exists = scan.found.files.contains_key(&*known) || scan.found.dirs.contains_key(&*known);
            if !exists && !inaccessible() {
                scan.gone.push(known.to_string());
            }
        }
        scan
    }

    /// Records the member directories, and the inaccessible and skipped paths, that a scan found.
    fn apply_listing(&mut self, scan: &PathScan, path: &str) {
        let found = &scan.found;
        for dir in found.dirs.keys() {
            if let Some(cluster) = member_of_dir(dir) {
                let scope = member_scope(cluster);
                if let Scope::Member(cluster) = &scope {
                    let key = ObjectKey::observed_member(cluster);
                    let origin = Some(Origin { file: self.display_path(dir), line: 0 });
                    let object = Object { origin, ..Object::new(Resource::Member) };
                    let content = FileObjects { objects: vec![(key, Arc::new(object))], ..FileObjects::default() };
                    self.table.replace(dir, None, content, Vec::new());
                }
            }
        }
        for stale in self.table.stale_paths(path) {
            // Clear the errors of paths that are no longer inaccessible. The error of an existing file is cleared only
            // when the file is read.
            if !found.inaccessible.contains_key(&stale) && !found.files.contains_key(&stale) {
                self.table.clear_stale(&stale);
            }
        }
        for (inaccessible, reason) in &found.inaccessible {
            // A path in `shown_names` is a symlink that the user does not know about, so a missing target is reported
            // as a missing file, not as a dangling link.
            let is_deleted = self.shown_names.contains_key(inaccessible) && !self.root.join(inaccessible).exists();
            let reason = if is_deleted { "does not exist" } else { reason };
            let finding = Finding::new(Reason::FileUnreadable, reason).at(&self.display_path(inaccessible), 0, 0);
            self.table.set_stale(inaccessible, finding.help("make it readable; until then the last known state stays"));
        }
        let mut skip_findings = SortedMap::new();
        for (skipped, reason) in &found.skipped {
            let finding = Finding::new(Reason::FileSkipped, format!("{reason}, and is left out"));
            let finding = finding.with_severity(Severity::Warning);
            skip_findings.insert(skipped.clone(), finding.at(&self.display_path(skipped), 0, 0));
        }
        for file in found.files.keys().filter(|file| scope_of(file).is_none()) {
            let finding = Finding::new(Reason::StrayFile, "is directly in `members`, and is left out");
            let help = "move it into the folder of its cluster, members/<cluster>/";
            skip_findings.insert(file.clone(), finding.at(&self.display_path(file), 0, 0).help(help));
        }
        for other in &found.others {
            if let Some(finding) = strays::finding(&self.root, other) {
                skip_findings.insert(other.clone(), finding.at(&self.display_path(other), 0, 0));
            }
        }
        self.table.set_skip_findings(path, skip_findings);
    }

    /// Reads files, on several threads if that is worthwhile.
    fn read_all(&mut self, files: &[(String, Fingerprint)]) {
        let threads = self.options.threads.clamp(1, files.len().max(1));
        let interner = Mutex::default();
        if threads == 1 {
            for (path, _) in files {
                let read = self.read(path, &interner);
                self.apply_read(path, read);
            }
            return;
        }
        let next = AtomicUsize::new(0);
        let this = &*self;
        let mut results: Vec<(usize, ReadOutcome)> = std::thread::scope(|scope| {
            let work = || {
                let mut results = Vec::new();
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    let Some((path, _)) = files.get(index) else { break };
                    results.push((index, this.read(path, &interner)));
                }
                results
            };
            let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
            workers.into_iter().flat_map(|worker| worker.join().unwrap_or_default()).collect()
        });
        results.stable_sort_by_key(|(index, _)| *index);
        for (index, read) in results {
            if let Some((path, _)) = files.get(index) {
                self.apply_read(path, read);
            }
        }
    }

    /// Reads and parses one file.
    fn read(&self, path: &str, interner: &Mutex<Interner>) -> ReadOutcome {
        let (Some(scope), Some(format)) = (scope_of(path), format_of(path)) else { return ReadOutcome::Gone };
        let (fingerprint, text) = match read_file(&self.root.join(path)) {
            Ok(Some(read)) => read,
            Ok(None) => return ReadOutcome::Failed("is not a regular file".to_owned()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return ReadOutcome::Gone,
            Err(error) => return ReadOutcome::Failed(walk::reason(&error)),
        };
        let file = self.display_path(path);
        let context = Context { file: &file, scope: &scope, selector: &self.options.selector };
        let mut content =
            objects::read_file(&text, format, &context, &self.discovery, self.annotation_prefix.as_deref());
        if let Ok(FileContent::Objects(FileObjects { objects, .. }, _)) = &mut content {
            let mut interner = interner.lock().unwrap_or_else(PoisonError::into_inner);
            for (key, object) in objects {
                interner.compact(key, object);
            }
        }
        ReadOutcome::Done(fingerprint, content)
    }

    /// Applies the result of reading a file.
    fn apply_read(&mut self, path: &str, read: ReadOutcome) {
        match read {
            ReadOutcome::Gone => {}
            ReadOutcome::Failed(reason) => {
                let finding = Finding::new(Reason::FileUnreadable, reason).at(&self.display_path(path), 0, 0);
                self.table.set_stale(path, finding.help("make it readable; until then the last known state stays"));
            }
            ReadOutcome::Done(fingerprint, Ok(FileContent::Blank)) => {
                self.apply_empty(path, fingerprint, "the file is empty");
            }
            ReadOutcome::Done(fingerprint, Ok(FileContent::NoDocuments)) if self.table.has_objects(path) => {
                self.apply_empty(path, fingerprint, "the file is empty except for comments");
            }
            ReadOutcome::Done(fingerprint, Ok(FileContent::NoDocuments)) => {
                self.replace(path, fingerprint, FileObjects::default(), Vec::new());
            }
            ReadOutcome::Done(fingerprint, Ok(FileContent::Objects(content, diagnostics))) => {
                self.replace(path, fingerprint, content, diagnostics);
            }
            ReadOutcome::Done(fingerprint, Err(FileError { error: SyntaxError { line, column, message }, help })) => {
                self.table.set_fingerprint(path, fingerprint);
                let finding = Finding::new(Reason::InvalidDocument, message).at(&self.display_path(path), line, column);
                self.table
                    .set_stale(path, finding.help(format!("{help}; until then its last good objects, if any, stay")));
            }
        }
    }

    fn replace(&mut self, path: &str, fingerprint: Fingerprint, content: FileObjects, diagnostics: Vec<Finding>) {
        self.table.clear_stale(path);
        self.table.replace(path, Some(fingerprint), content, diagnostics);
    }

    /// Handles a file without documents. A failed `kubectl get … > FILE` leaves such a file, so its previous objects
    /// are kept. To delete them, the user writes an empty List or removes the file.
    fn apply_empty(&mut self, path: &str, fingerprint: Fingerprint, message: &str) {
        const HELP: &str = "write it again, or delete it if nothing is intended";
        let finding = Finding::new(Reason::EmptyFile, message).at(&self.display_path(path), 0, 0);
        if self.table.has_objects(path) {
            self.table.set_fingerprint(path, fingerprint);
            self.table.set_stale(path, finding.help(format!("{HELP}; until then its last good objects stay")));
        } else {
            self.replace(path, fingerprint, FileObjects::default(), vec![finding.help(HELP)]);
        }
    }

    /// Rescans `path`, and applies its deletion or truncation if it is still missing or empty.
    fn confirm_removal(&mut self, path: &str) {
        let scan = self.scan_metadata(path);
        self.apply_listing(&scan, path);
        self.read_all(&scan.changed);
        for gone in &scan.gone {
            match scan.found.files.get(gone) {
                Some(fingerprint) => self.apply_read(gone, ReadOutcome::Done(*fingerprint, Ok(FileContent::Blank))),
                None => self.table.remove(gone),
            }
        }
    }

    /// The path as the user would write it.
    fn display_path(&self, path: &str) -> Arc<str> {
        if let Some(name) = self.shown_names.get(path) {
            return Arc::clone(name);
        }
        if path.is_empty() { self.display_path.as_str().into() } else { join(&self.display_path, path).into() }
    }
}

/// The result of reading a file.
enum ReadOutcome {
    /// The file has disappeared since it was listed.
    Gone,
    /// The file cannot be read, for this reason.
    Failed(String),
    /// The file was read; parsing may still have failed.
    Done(Fingerprint, Result<FileContent, FileError>),
}

/// Returns the metadata fingerprint and the content of a file, and retries if the file changes during the read. Returns
/// `None` if it is not a regular file.
fn read_file(path: &Path) -> io::Result<Option<(Fingerprint, Vec<u8>)>> {
    let mut last = None;
    for _ in 0..MAX_READS {
        // Checked before opening, because opening a named pipe waits for its writer.
        let metadata = fs::metadata(path)?;
        if !metadata.is_file() {
            return Ok(None);
        }
        let text = file::read(path)?;
        let now = fs::metadata(path)?;
        let fingerprint = Fingerprint::of(&now);
        let is_consistent = fingerprint == Fingerprint::of(&metadata) && fingerprint.size == text.len() as u64;
        let just_now = now
            .modified()
            .is_ok_and(|modified| SystemTime::now().duration_since(modified).is_ok_and(|since| since < CLOCK_STEP));
        last = Some((if just_now { fingerprint.uncertain() } else { fingerprint }, text));
        if is_consistent {
            break;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    Ok(last)
}

/// The scope of the objects in the file at `path`; `None` if the file is not part of the federation.
fn scope_of(path: &str) -> Option<Scope> {
    match path.split_once('/')? {
        ("host", _) => Some(Scope::Host),
        ("members", rest) => rest.split_once('/').map(|(cluster, _)| member_scope(cluster)),
        _ => None,
    }
}

/// Returns the cluster name if `path` is `members/<cluster>`.
fn member_of_dir(path: &str) -> Option<&str> {
    path.strip_prefix("members/").filter(|cluster| !cluster.contains('/'))
}
