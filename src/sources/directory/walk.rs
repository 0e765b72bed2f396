//! Lists the folders, files and symlinks of a directory, without reading the files.
//!
//! Paths here are relative to the directory, with `/`, and always UTF-8, so that they sort bytewise and print as the
//! user would write them. Dot entries are skipped and links followed; a link back to a folder that contains it is
//! reported and not followed. An inaccessible path keeps its last known content.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    ffi::{OsStr, OsString},
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Component, Path, PathBuf},
};

use crate::objects::Format;

/// Deepest nesting of folders.
const MAX_DEPTH: usize = 40;
/// Most paths that may lead to one folder within `host` or within one member; links can multiply them at each level.
const MAX_PATHS: usize = 8;
/// Most names in the folders of one walk.
const MAX_ENTRIES: usize = 250_000;
/// Most links on the way to a file, as in Linux.
const MAX_LINKS: usize = 40;

/// Identifies the state of a file: as long as the stamp is equal, the file was not written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    device: u64,
    inode: u64,
    pub(super) size: u64,
    modified: (i64, i64),
    changed: (i64, i64),
}

impl Stamp {
    pub(super) fn of(metadata: &fs::Metadata) -> Self {
        Self {
            device: metadata.dev(),
            inode: metadata.ino(),
            size: metadata.size(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
            changed: (metadata.ctime(), metadata.ctime_nsec()),
        }
    }

    /// A stamp that equals no file's, so that the file is read again at the next check.
    pub(super) fn uncertain(self) -> Self {
        Self { changed: (0, 0), ..self }
    }
}

/// One step in resolving a symlink: a folder and a name in it. If that entry changes, the link's target may change.
pub(crate) type Step = (PathBuf, OsString);

/// A folder that a walk has entered.
#[derive(Debug, Default)]
pub(super) struct Folder {
    /// The path without links.
    pub(super) real: PathBuf,
}

/// The entries at and below one path.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    /// Files with a supported extension.
    pub(crate) files: BTreeMap<String, Stamp>,
    /// Folders, including the starting one.
    pub(super) folders: BTreeMap<String, Folder>,
    /// The resolution steps of each symlink, by its path.
    pub(super) links: BTreeMap<String, Vec<Step>>,
    /// Paths that could not be accessed, with the reason.
    pub(crate) inaccessible: BTreeMap<String, String>,
    /// Paths that are left out permanently, with the reason.
    pub(super) skipped: BTreeMap<String, String>,
    /// Files with other extensions, and top-level entries other than `host` and `members`.
    pub(super) others: Vec<String>,
}

/// Returns the format of a file by its extension; `None` if that is not supported.
pub(super) fn format_of(path: &str) -> Option<Format> {
    match Path::new(path).extension().and_then(OsStr::to_str).map(str::to_ascii_lowercase).as_deref() {
        Some("yaml" | "yml") => Some(Format::Yaml),
        Some("json") => Some(Format::Json),
        _ => None,
    }
}

/// Lists `path` (empty: the directory itself) and everything below.
pub(crate) fn walk(root: &Path, path: &str) -> Listing {
    let mut walk = Walk {
        root,
        found: Listing::default(),
        above: Vec::new(),
        entries: 0,
        visits: HashMap::new(),
        exceeded_limit: None,
    };
    // Folders above the path are included even if the walk starts further down.
    let mut parents = Vec::new();
    for (at, _) in path.match_indices('/') {
        parents.push(&path[..at]);
    }
    for parent in std::iter::once("").chain(parents).filter(|parent| *parent != path) {
        if let Ok(metadata) = fs::metadata(walk.full_path(parent)) {
            walk.above.push((metadata.dev(), metadata.ino(), parent.to_owned()));
        }
    }
    walk.walk_with_limits(path);
    walk.found
}

/// Resolves `name` in a canonical `folder`. Returns a step for each symlink and for the final entry.
pub(crate) fn steps(folder: &Path, name: &OsStr) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut current = folder.to_owned();
    let mut remaining: VecDeque<OsString> = [name.to_owned()].into();
    let mut links = 0;
    while let Some(part) = remaining.pop_front() {
        if part == ".." {
            current.pop();
            continue;
        }
        let candidate = current.join(&part);
        let metadata = fs::symlink_metadata(&candidate);
        if metadata.as_ref().is_ok_and(fs::Metadata::is_dir) && !remaining.is_empty() {
            current = candidate;
            continue;
        }
        steps.push((current.clone(), part));
        if !metadata.is_ok_and(|metadata| metadata.is_symlink()) || links == MAX_LINKS {
            break;
        }
        links += 1;
        let Ok(target) = fs::read_link(&candidate) else { break };
        for part in target.components().rev() {
            match part {
                Component::Normal(part) => remaining.push_front(part.to_owned()),
                Component::ParentDir => remaining.push_front("..".into()),
                Component::RootDir => current = "/".into(),
                Component::CurDir | Component::Prefix(_) => {}
            }
        }
    }
    steps
}

struct Walk<'a> {
    root: &'a Path,
    found: Listing,
    /// The folders that the walk is in, by device and inode.
    above: Vec<(u64, u64, String)>,
    /// Names listed so far.
    entries: usize,
    /// How often each folder was entered within the current call of [`Walk::walk_with_limits`].
    visits: HashMap<(u64, u64), usize>,
    /// The limit that this call has exceeded.
    exceeded_limit: Option<String>,
}

impl Walk<'_> {
    fn full_path(&self, path: &str) -> PathBuf {
        if path.is_empty() { self.root.to_owned() } else { self.root.join(path) }
    }

    /// Lists `path` completely or, if a limit is exceeded, marks all of it as inaccessible.
    fn walk_with_limits(&mut self, path: &str) {
        let (outer, visits) = (std::mem::take(&mut self.found), std::mem::take(&mut self.visits));
        self.entry(path);
        let inner = std::mem::replace(&mut self.found, outer);
        self.visits = visits;
        if let Some(exceeded_limit) = self.exceeded_limit.take() {
            self.found.inaccessible.insert(path.to_owned(), exceeded_limit);
            return;
        }
        self.found.files.extend(inner.files);
        self.found.folders.extend(inner.folders);
        self.found.links.extend(inner.links);
        self.found.inaccessible.extend(inner.inaccessible);
        self.found.skipped.extend(inner.skipped);
        self.found.others.extend(inner.others);
    }

    fn entry(&mut self, path: &str) {
        let full_path = self.full_path(path);
        let is_main_folder = matches!(path, "host" | "members");
        if !is_main_folder && !path.is_empty() && !path.contains('/') {
            return self.found.others.push(path.to_owned());
        }
        let is_link = fs::symlink_metadata(&full_path).is_ok_and(|metadata| metadata.is_symlink());
        if is_link {
            let folder = full_path.parent().and_then(|parent| fs::canonicalize(parent).ok());
            if let (Some(folder), Some(name)) = (folder, full_path.file_name()) {
                self.found.links.insert(path.to_owned(), steps(&folder, name));
            }
        }
        match fs::metadata(&full_path) {
            Ok(metadata) if metadata.is_dir() => self.folder(path, &full_path, &metadata),
            Ok(metadata) if format_of(path).is_some() => {
                if metadata.is_file() {
                    self.found.files.insert(path.to_owned(), Stamp::of(&metadata));
                } else {
                    self.found.skipped.insert(path.to_owned(), "is not a regular file".to_owned());
                }
            }
            Ok(_) if is_main_folder => {
                self.found.inaccessible.insert(path.to_owned(), "is not a folder".to_owned());
            }
            Ok(_) => self.found.others.push(path.to_owned()),
            Err(error) if error.kind() == io::ErrorKind::NotFound && !is_link => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.found.inaccessible.insert(path.to_owned(), "is a dangling link".to_owned());
            }
            Err(error) => {
                self.found.inaccessible.insert(path.to_owned(), reason(&error));
            }
        }
    }

    fn folder(&mut self, path: &str, full_path: &Path, metadata: &fs::Metadata) {
        let identity = (metadata.dev(), metadata.ino());
        if let Some((_, _, above)) = self.above.iter().find(|above| (above.0, above.1) == identity) {
            let above = if above.is_empty() { "the directory itself" } else { above };
            self.found.skipped.insert(path.to_owned(), format!("leads back to {above}"));
            return;
        }
        if self.above.len() > MAX_DEPTH {
            self.found.skipped.insert(path.to_owned(), format!("is more than {MAX_DEPTH} folders deep"));
            return;
        }
        let visits = self.visits.entry(identity).or_default();
        *visits += 1;
        if *visits > MAX_PATHS {
            self.exceeded_limit =
                Some(format!("is not read: links give the folder {path} more than {MAX_PATHS} paths"));
            return;
        }
        let (entries, real) = match (fs::read_dir(full_path), fs::canonicalize(full_path)) {
            (Ok(entries), Ok(real)) => (entries, real),
            // Removed since it was listed.
            (Err(error), _) | (_, Err(error)) if error.kind() == io::ErrorKind::NotFound => return,
            (Err(error), _) | (_, Err(error)) => {
                self.found.inaccessible.insert(path.to_owned(), reason(&error));
                return;
            }
        };
        self.found.folders.insert(path.to_owned(), Folder { real });
        let mut names = Vec::new();
        for entry in entries {
            self.entries += 1;
            if self.entries > MAX_ENTRIES {
                self.exceeded_limit =
                    Some(format!("is not read: the directory has more than {MAX_ENTRIES} files and folders"));
                return;
            }
            match entry {
                Ok(entry) => names.push(entry.file_name()),
                Err(error) => {
                    self.found.inaccessible.insert(path.to_owned(), reason(&error));
                    return;
                }
            }
        }
        names.sort_unstable();
        self.above.push((identity.0, identity.1, path.to_owned()));
        for name in names {
            match name.to_str() {
                _ if self.exceeded_limit.is_some() => break,
                Some(name) if name.starts_with('.') => {}
                // The limits of one cluster's folder do not affect the others.
                Some(name) if matches!(path, "" | "members") => self.walk_with_limits(&join(path, name)),
                Some(name) => self.entry(&join(path, name)),
                None if path.is_empty() => {}
                None => {
                    let display_path = join(path, &name.to_string_lossy());
                    self.found.skipped.insert(display_path, "has a name that is not UTF-8".to_owned());
                }
            }
        }
        self.above.pop();
    }
}

/// A name below a path.
pub(super) fn join(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}/{name}") }
}

/// True if `path` is `folder` or below it; everything is below the empty path.
pub(super) fn is_at_or_below(path: &str, folder: &str) -> bool {
    folder.is_empty() || path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Describes a file system error for a finding.
pub(crate) fn reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::PermissionDenied => "may not be read: permission denied".to_owned(),
        _ => format!("cannot be read: {error}"),
    }
}
