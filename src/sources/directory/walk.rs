//! Lists the directories, files and symlinks of a directory, without reading the files.
//!
//! Paths here are relative to the directory, with `/`, and always UTF-8, so that they sort bytewise and print as the
//! user would write them. Dot entries are skipped and links followed; a link back to a directory that contains it is
//! reported and not followed. An inaccessible path keeps its last known content.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    ffi::{OsStr, OsString},
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Component, Path, PathBuf},
};

use mcdns_model::collections::SortedMap;

use crate::objects::Format;

/// Deepest nesting of directories.
const MAX_DEPTH: usize = 40;
/// Maximum number of paths to the same directory, within `host` or one member. Nested symlinks could otherwise make the
/// number of paths grow exponentially.
const MAX_PATHS: usize = 8;
/// Maximum number of directory entries that one walk lists.
const MAX_ENTRIES: usize = 250_000;
/// Maximum number of symlinks that are followed to resolve one path, as in Linux.
const MAX_LINKS: usize = 40;

/// The metadata by which changes of a file are detected without reading it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fingerprint {
    device: u64,
    inode: u64,
    pub(super) size: u64,
    modified: (i64, i64),
    changed: (i64, i64),
}

impl Fingerprint {
    pub(super) fn of(metadata: &fs::Metadata) -> Self {
        Self {
            device: metadata.dev(),
            inode: metadata.ino(),
            size: metadata.size(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
            changed: (metadata.ctime(), metadata.ctime_nsec()),
        }
    }

    /// Returns a fingerprint that matches no file, so that the next scan reads the file again.
    pub(super) fn uncertain(self) -> Self {
        Self { changed: (0, 0), ..self }
    }
}

/// One step in resolving a symlink: a directory and a name in it. If that entry changes, the link's target may change.
pub(crate) type Step = (PathBuf, OsString);

/// A directory that a walk has entered.
#[derive(Debug, Default)]
pub(super) struct Dir {
    /// The canonical path, with symlinks resolved.
    pub(super) real: PathBuf,
}

/// The entries at and below one path.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    /// Files with a supported extension.
    pub(crate) files: SortedMap<String, Fingerprint>,
    /// Directories, including the starting one.
    pub(super) dirs: SortedMap<String, Dir>,
    /// The resolution steps of each symlink, by its path.
    pub(super) links: SortedMap<String, Vec<Step>>,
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
    // Record the ancestors of the starting path, so that a symlink back to any of them is detected as a loop.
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

/// Resolves `name` in a canonical `dir`. Returns a step for each symlink and for the final entry.
pub(crate) fn steps(dir: &Path, name: &OsStr) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut current = dir.to_owned();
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
    /// The ancestors of the current path: device, inode and relative path.
    above: Vec<(u64, u64, String)>,
    /// The number of directory entries listed so far.
    entries: usize,
    /// How often each directory was entered within the current call of [`Walk::walk_with_limits`].
    visits: HashMap<(u64, u64), usize>,
    /// The error message, if the current call of `walk_with_limits` has exceeded a limit.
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
        self.found.dirs.extend(inner.dirs);
        self.found.links.extend(inner.links);
        self.found.inaccessible.extend(inner.inaccessible);
        self.found.skipped.extend(inner.skipped);
        self.found.others.extend(inner.others);
    }

    fn entry(&mut self, path: &str) {
        let full_path = self.full_path(path);
        let is_main_dir = matches!(path, "host" | "members");
        if !is_main_dir && !path.is_empty() && !path.contains('/') {
            return self.found.others.push(path.to_owned());
        }
        let is_link = fs::symlink_metadata(&full_path).is_ok_and(|metadata| metadata.is_symlink());
        if is_link {
            let dir = full_path.parent().and_then(|parent| fs::canonicalize(parent).ok());
            if let (Some(dir), Some(name)) = (dir, full_path.file_name()) {
                self.found.links.insert(path.to_owned(), steps(&dir, name));
            }
        }
        match fs::metadata(&full_path) {
            Ok(metadata) if metadata.is_dir() => self.dir(path, &full_path, &metadata),
            Ok(metadata) if format_of(path).is_some() => {
                if metadata.is_file() {
                    self.found.files.insert(path.to_owned(), Fingerprint::of(&metadata));
                } else {
                    self.found.skipped.insert(path.to_owned(), "is not a regular file".to_owned());
                }
            }
            Ok(_) if is_main_dir => {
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

    fn dir(&mut self, path: &str, full_path: &Path, metadata: &fs::Metadata) {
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
        self.found.dirs.insert(path.to_owned(), Dir { real });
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
                // Walk each cluster separately, so that too many symlinks in one cluster do not hide the others.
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

/// Appends a name to a relative path, which may be empty.
pub(super) fn join(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}/{name}") }
}

/// True if `path` is `dir` or below it; everything is below the empty path.
pub(super) fn is_at_or_below(path: &str, dir: &str) -> bool {
    dir.is_empty() || path.strip_prefix(dir).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Describes a file system error for a finding.
pub(crate) fn reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::PermissionDenied => "may not be read: permission denied".to_owned(),
        _ => format!("cannot be read: {error}"),
    }
}
