//! Which objects are in which files, and which of them take effect.
//!
//! If an object is in several files, the first path, bytewise, takes precedence; when it goes, the next one takes over.
//! The cost of a change is proportional to the file that changed: files hold their objects, and an index holds the
//! files of each object.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use mcdns_model::{
    Object, ObjectKey, Observation,
    check::{Diagnostic, FindingCode, Retained, Severity},
};

use super::walk::{Stamp, is_at_or_below};
use crate::objects::{FileObjects, duplicate};

/// A file, or the folder of a member.
#[derive(Debug, Default)]
pub(super) struct File {
    /// `None` if the file has not been read yet.
    pub(super) stamp: Option<Stamp>,
    /// Its last good objects, sorted by key.
    objects: Vec<(ObjectKey, Arc<Object>)>,
    ignored: BTreeMap<String, u64>,
}

/// Objects by file, and what has changed since [`Table::take_changes`].
#[derive(Debug, Default)]
pub(super) struct Table {
    files: BTreeMap<Arc<str>, File>,
    /// The files of each object, sorted.
    holders: HashMap<ObjectKey, Holders>,
    /// Objects that are in more than one file.
    repeated: BTreeSet<ObjectKey>,
    /// Findings about objects, by file.
    findings: BTreeMap<Arc<str>, Vec<Diagnostic>>,
    /// Files and folders that could not be read or parsed, whose last objects stay.
    stale: BTreeMap<String, Diagnostic>,
    /// Other findings about files and folders.
    notes: BTreeMap<String, Diagnostic>,
    ignored: BTreeMap<String, u64>,
    /// The previous state of changed objects.
    before: BTreeMap<ObjectKey, Option<Arc<Object>>>,
    /// True if findings or counts have changed.
    touched: bool,
}

#[derive(Debug)]
enum Holders {
    One(Arc<str>),
    Many(Vec<Arc<str>>),
}

impl Table {
    /// The file at `path`, if it is known.
    pub(super) fn file(&self, path: &str) -> Option<&File> {
        self.files.get(path)
    }

    /// True if objects stand in the file at `path`, as it was last good.
    pub(super) fn has_objects(&self, path: &str) -> bool {
        self.files.get(path).is_some_and(|file| !file.objects.is_empty())
    }

    /// Known paths at and below `path`.
    pub(super) fn paths(&self, path: &str) -> Vec<Arc<str>> {
        let from = self.files.range::<str, _>((std::ops::Bound::Included(path), std::ops::Bound::Unbounded));
        // What is below stands behind the path itself, with names such as `path-x` and `path.x` between them.
        let near = from.map(|(known, _)| known).take_while(|known| known.starts_with(path));
        near.filter(|known| is_at_or_below(known, path)).cloned().collect()
    }

    /// Replaces the content of a file. An object that is invalid now stays as it was, since an API server would have
    /// refused the change.
    pub(super) fn replace(
        &mut self,
        path: &str,
        stamp: Option<Stamp>,
        content: FileObjects,
        mut diagnostics: Vec<Diagnostic>,
    ) {
        let path: Arc<str> = match self.files.get_key_value(path) {
            Some((known, _)) => known.clone(),
            None => path.into(),
        };
        let old = self.files.insert(path.clone(), File { stamp, ..File::default() }).unwrap_or_default();
        let mut kept = BTreeMap::new();
        for (key, object) in old.objects {
            kept.insert(key, object);
        }
        let mut objects = Vec::with_capacity(content.objects.len());
        let mut frozen = BTreeSet::new();
        for (key, object) in content.objects {
            match kept.remove(&key) {
                // An unchanged value keeps its allocation, so that later comparisons are cheap.
                Some(same) if same == object => objects.push((key, same)),
                Some(old) if content.wrong.contains(&key) => {
                    frozen.insert(key.clone());
                    objects.push((key, old));
                }
                Some(old) => {
                    self.remember(&key, Some((&path, &old)));
                    objects.push((key, object));
                }
                None => {
                    self.remember(&key, None);
                    self.hold(&key, &path);
                    objects.push((key, object));
                }
            }
        }
        let (stay, gone): (Vec<_>, Vec<_>) =
            kept.into_iter().partition(|(key, _)| content.has_nameless || content.wrong.contains(key));
        for (key, object) in gone {
            self.remember(&key, Some((&path, &object)));
            self.release(&key, &path);
        }
        for diagnostic in diagnostics.iter_mut().filter(|one| one.key().is_some_and(|key| frozen.contains(key))) {
            diagnostic.note_retained(Retained::Object);
        }
        if !stay.is_empty() {
            tell_staying(&stay, &content.wrong, &mut diagnostics);
            objects.extend(stay);
            objects.sort_by(|one, other| one.0.cmp(&other.0));
        }
        self.count(&old.ignored, &content.ignored);
        if self.findings.get(&path).map_or(!diagnostics.is_empty(), |old| *old != diagnostics) {
            self.touched = true;
            self.findings.remove(&path);
            if !diagnostics.is_empty() {
                self.findings.insert(path.clone(), diagnostics);
            }
        }
        if let Some(file) = self.files.get_mut(&path) {
            file.objects = objects;
            file.ignored = content.ignored;
        }
    }

    /// Removes a file with its objects and findings.
    pub(super) fn remove(&mut self, path: &str) {
        self.replace(path, None, FileObjects::default(), Vec::new());
        self.files.remove(path);
        self.clear_stale(path);
    }

    /// Records that the file was checked and has not changed.
    pub(super) fn set_stamp(&mut self, path: &str, stamp: Stamp) {
        self.files.entry(path.into()).or_default().stamp = Some(stamp);
    }

    /// Records that `path` cannot be read or parsed now; its last objects stay.
    pub(super) fn set_stale(&mut self, path: &str, finding: Diagnostic) {
        if self.stale.get(path) != Some(&finding) {
            self.stale.insert(path.to_owned(), finding);
            self.touched = true;
        }
    }

    /// Records that `path` can be read again.
    pub(super) fn clear_stale(&mut self, path: &str) {
        self.touched |= self.stale.remove(path).is_some();
    }

    /// True if `path` could not be read or parsed last time.
    pub(super) fn is_stale(&self, path: &str) -> bool {
        self.stale.contains_key(path)
    }

    /// Makes the next batch include the findings.
    pub(super) fn touch(&mut self) {
        self.touched = true;
    }

    /// Paths at and below `path` that could not be read or parsed.
    pub(super) fn stale_paths(&self, path: &str) -> Vec<String> {
        self.stale.keys().filter(|stale| is_at_or_below(stale, path)).cloned().collect()
    }

    /// True if there is a note about `path`.
    pub(super) fn has_note(&self, path: &str) -> bool {
        self.notes.contains_key(path)
    }

    /// Replaces all notes at and below `path`.
    pub(super) fn set_notes(&mut self, path: &str, notes: BTreeMap<String, Diagnostic>) {
        let old: BTreeMap<String, Diagnostic> = self
            .notes
            .iter()
            .filter(|(noted, _)| is_at_or_below(noted, path))
            .map(|(noted, finding)| (noted.clone(), finding.clone()))
            .collect();
        if old != notes {
            self.notes.retain(|noted, _| !is_at_or_below(noted, path));
            self.notes.extend(notes);
            self.touched = true;
        }
    }

    /// True if every file and folder could be read and parsed.
    pub(super) fn is_complete(&self) -> bool {
        self.stale.is_empty()
    }

    /// All objects that take effect.
    pub(super) fn all(&self) -> Vec<Observation> {
        let mut keys: Vec<&ObjectKey> = self.holders.keys().collect();
        keys.sort_unstable();
        keys.into_iter().map(|key| Observation { key: key.clone(), object: self.winner(key).cloned() }).collect()
    }

    /// What has changed since the last call, sorted by key; `None` if nothing has.
    pub(super) fn take_changes(&mut self) -> Option<Vec<Observation>> {
        let before = std::mem::take(&mut self.before);
        let mut observations = Vec::new();
        for (key, before) in before {
            let now = self.winner(&key);
            if now != before.as_ref() {
                observations.push(Observation { object: now.cloned(), key });
            }
        }
        let touched = std::mem::take(&mut self.touched);
        (touched || !observations.is_empty()).then_some(observations)
    }

    /// All current problems, sorted.
    pub(super) fn findings(&self) -> Vec<Diagnostic> {
        let about_files = self.stale.values().chain(self.notes.values()).cloned();
        let mut findings: Vec<Diagnostic> = self.findings.values().flatten().cloned().chain(about_files).collect();
        for key in &self.repeated {
            let mut objects = self.paths_of(key).iter().filter_map(|path| self.object(path, key));
            let winner = objects.next();
            findings.extend(objects.filter_map(|loser| duplicate(key, loser, winner?)));
        }
        findings.sort_unstable();
        // Several rows may read one object, and find the same in it.
        findings.dedup_by(|one, other| one.finding == other.finding);
        findings
    }

    /// Objects of unsupported kinds, counted by `apiVersion/kind`.
    pub(super) fn ignored(&self) -> &BTreeMap<String, u64> {
        &self.ignored
    }

    fn object(&self, path: &str, key: &ObjectKey) -> Option<&Arc<Object>> {
        let objects = &self.files.get(path)?.objects;
        let at = objects.binary_search_by(|(other, _)| other.cmp(key)).ok()?;
        objects.get(at).map(|(_, object)| object)
    }

    fn winner(&self, key: &ObjectKey) -> Option<&Arc<Object>> {
        self.object(self.paths_of(key).first()?, key)
    }

    fn paths_of(&self, key: &ObjectKey) -> &[Arc<str>] {
        match self.holders.get(key) {
            None => &[],
            Some(Holders::One(path)) => std::slice::from_ref(path),
            Some(Holders::Many(paths)) => paths,
        }
    }

    /// Remembers the state of `key` before it changes. `in_hand` is an object that was just taken out of its file.
    fn remember(&mut self, key: &ObjectKey, in_hand: Option<(&Arc<str>, &Arc<Object>)>) {
        if self.before.contains_key(key) {
            self.touched |= self.repeated.contains(key);
            return;
        }
        let before = match (self.paths_of(key).first(), in_hand) {
            (None, _) => None,
            (Some(first), Some((path, object))) if first == path => Some(object.clone()),
            (Some(first), _) => self.object(first, key).cloned(),
        };
        // Findings name the line of the object that does not take effect.
        self.touched |= self.repeated.contains(key);
        self.before.insert(key.clone(), before);
    }

    fn hold(&mut self, key: &ObjectKey, path: &Arc<str>) {
        match self.holders.get_mut(key) {
            None => {
                self.holders.insert(key.clone(), Holders::One(path.clone()));
            }
            Some(holders) => {
                let mut paths = match holders {
                    Holders::One(first) => vec![first.clone()],
                    Holders::Many(paths) => std::mem::take(paths),
                };
                paths.insert(paths.partition_point(|other| other < path), path.clone());
                *holders = Holders::Many(paths);
                self.repeated.insert(key.clone());
                self.touched = true;
            }
        }
    }

    fn release(&mut self, key: &ObjectKey, path: &Arc<str>) {
        match self.holders.get_mut(key) {
            Some(Holders::Many(paths)) => {
                paths.retain(|other| other != path);
                self.touched = true;
                if let [last] = paths.as_slice() {
                    let last = Holders::One(last.clone());
                    self.repeated.remove(key);
                    self.holders.insert(key.clone(), last);
                }
            }
            Some(Holders::One(_)) => {
                self.holders.remove(key);
            }
            None => {}
        }
    }

    fn count(&mut self, old: &BTreeMap<String, u64>, new: &BTreeMap<String, u64>) {
        if old == new {
            return;
        }
        self.touched = true;
        for (kind, count) in old {
            if let Some(total) = self.ignored.get_mut(kind) {
                *total = total.saturating_sub(*count);
            }
        }
        for (kind, count) in new {
            *self.ignored.entry(kind.clone()).or_default() += count;
        }
        self.ignored.retain(|_, count| *count > 0);
    }
}

/// Says beside what is wrong that objects stay for it.
fn tell_staying(stay: &[(ObjectKey, Arc<Object>)], wrong: &BTreeSet<ObjectKey>, findings: &mut [Diagnostic]) {
    let has_others = stay.iter().any(|(key, _)| !wrong.contains(key));
    let wrong: BTreeMap<&ObjectKey, bool> =
        wrong.iter().map(|key| (key, stay.binary_search_by(|(stays, _)| stays.cmp(key)).is_ok())).collect();
    let errors = findings.iter_mut().filter(|finding| finding.severity == Severity::Error);
    for diagnostic in errors {
        match diagnostic.key().and_then(|key| wrong.get(key)) {
            Some(true) => diagnostic.note_retained(Retained::Object),
            None if has_others && diagnostic.code == FindingCode::WrongObject => {
                diagnostic.note_retained(Retained::MissingObjects);
            }
            Some(false) | None => {}
        }
    }
}
