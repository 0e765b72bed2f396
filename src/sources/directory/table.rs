//! An index of the Kubernetes objects in each manifest file, which resolves duplicates and tracks changes.
//!
//! If an object is in several files, the first path, bytewise, takes precedence; when it is removed, the next one takes
//! over. The cost of a change is proportional to the file that changed: files hold their objects, and an index holds
//! the files of each object.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
};

use hashbrown::HashTable;
use mcdns_model::{
    Object, ObjectKey, Observation,
    check::{Finding, FindingCode, Retained, Severity},
    collections::{SortedMap, StableSort as _},
};

use super::walk::{Fingerprint, is_at_or_below};
use crate::objects::{FileObjects, duplicate};

/// A manifest file, or a `members/<cluster>` directory, which yields one object that represents the cluster.
#[derive(Debug, Default)]
pub(super) struct File {
    /// The file's metadata when it was last read; `None` if it has not been read yet.
    pub(super) fingerprint: Option<Fingerprint>,
    /// Its last good objects, sorted by key.
    objects: Vec<(ObjectKey, Arc<Object>)>,
    ignored: BTreeMap<String, u64>,
}

/// Objects by file, and what has changed since [`Table::take_changes`].
#[derive(Debug, Default)]
pub(super) struct Table {
    files: SortedMap<Arc<str>, File>,
    /// For each object that is in exactly one file: the hash of its key, and the path of that file. To save memory the
    /// key is not stored here, so a lookup searches each file listed under the hash.
    unique: HashTable<(u64, Arc<str>)>,
    hasher: RandomState,
    /// The files of each object that is in more than one.
    repeated: SortedMap<ObjectKey, BTreeSet<Arc<str>>>,
    /// Findings about objects, by file.
    findings: SortedMap<Arc<str>, Vec<Finding>>,
    /// Files and directories that could not be read or parsed, whose last objects stay.
    stale: SortedMap<String, Finding>,
    /// Findings about paths that are skipped, such as misplaced files.
    skip_findings: SortedMap<String, Finding>,
    ignored: BTreeMap<String, u64>,
    /// The previous state of changed objects.
    before: SortedMap<ObjectKey, Option<Arc<Object>>>,
    /// True until the first batch is sent. That batch lists all objects, so `before` need not track new objects.
    pub(super) ignores_new: bool,
    /// True if findings or counts have changed.
    touched: bool,
}

impl Table {
    /// The file at `path`, if it is known.
    pub(super) fn file(&self, path: &str) -> Option<&File> {
        self.files.get(path)
    }

    /// True if the last valid version of the file has objects.
    pub(super) fn has_objects(&self, path: &str) -> bool {
        self.files.get(path).is_some_and(|file| !file.objects.is_empty())
    }

    /// Known paths at and below `path`.
    pub(super) fn paths(&self, path: &str) -> Vec<Arc<str>> {
        let from = self.files.range::<str, _>((std::ops::Bound::Included(path), std::ops::Bound::Unbounded));
        // Descendants sort after the path itself, but siblings such as `path-x` and `path.x` come between them.
        let near = from.map(|(known, _)| known).take_while(|known| known.starts_with(path));
        near.filter(|known| is_at_or_below(known, path)).cloned().collect()
    }

    /// Replaces the content of a file. An object that is invalid now stays as it was, since an API server would have
    /// refused the change.
    pub(super) fn replace(
        &mut self,
        path: &str,
        fingerprint: Option<Fingerprint>,
        content: FileObjects,
        mut diagnostics: Vec<Finding>,
    ) {
        let path: Arc<str> = match self.files.get_key_value(path) {
            Some((known, _)) => known.clone(),
            None => path.into(),
        };
        // Leave the old objects in `files` until the end of this function, because index lookups search them.
        let file = self.files.entry(path.clone()).or_default();
        let ignored = std::mem::take(&mut file.ignored);
        let mut kept: SortedMap<_, _> = file.objects.iter().cloned().collect();
        let mut objects = Vec::with_capacity(content.objects.len());
        let mut frozen = BTreeSet::new();
        for (key, object) in content.objects {
            match kept.remove_entry(&key) {
                // An unchanged value keeps its allocation, so that later comparisons are cheap.
                Some(same) if same.1 == object => objects.push(same),
                Some((key, old)) if content.invalid.contains(&key) => {
                    frozen.insert(key.clone());
                    objects.push((key, old));
                }
                Some((key, _)) => {
                    self.remember(&key);
                    objects.push((key, object));
                }
                None => {
                    if !self.ignores_new {
                        self.remember(&key);
                    }
                    self.add_to_index(&key, &path);
                    objects.push((key, object));
                }
            }
        }
        let (retained, gone): (Vec<_>, Vec<_>) =
            kept.into_iter().partition(|(key, _)| content.has_nameless || content.invalid.contains(key));
        for (key, _) in gone {
            self.remember(&key);
            self.remove_from_index(&key, &path);
        }
        for diagnostic in diagnostics.iter_mut().filter(|one| one.key().is_some_and(|key| frozen.contains(key))) {
            diagnostic.note_retained(Retained::Object);
        }
        if !retained.is_empty() {
            mention_retained_objects(&retained, &content.invalid, &mut diagnostics);
            objects.extend(retained);
            objects.stable_sort_by(|one, other| one.0.cmp(&other.0));
        }
        self.count(&ignored, &content.ignored);
        if self.findings.get(&path).map_or(!diagnostics.is_empty(), |old| *old != diagnostics) {
            self.touched = true;
            self.findings.remove(&path);
            if !diagnostics.is_empty() {
                self.findings.insert(path.clone(), diagnostics);
            }
        }
        self.files.insert(path, File { fingerprint, objects, ignored: content.ignored });
    }

    /// Removes a file with its objects and findings.
    pub(super) fn remove(&mut self, path: &str) {
        self.replace(path, None, FileObjects::default(), Vec::new());
        self.files.remove(path);
        self.clear_stale(path);
    }

    /// Updates the stored metadata of a file without changing its objects.
    pub(super) fn set_fingerprint(&mut self, path: &str, fingerprint: Fingerprint) {
        self.files.entry(path.into()).or_default().fingerprint = Some(fingerprint);
    }

    /// Records that `path` cannot be read or parsed now; its last objects stay.
    pub(super) fn set_stale(&mut self, path: &str, finding: Finding) {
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

    /// Whether `path` has been reported as skipped.
    pub(super) fn has_skip_finding(&self, path: &str) -> bool {
        self.skip_findings.contains_key(path)
    }

    /// Replaces the findings about skipped paths at and below `path`.
    pub(super) fn set_skip_findings(&mut self, path: &str, skip_findings: SortedMap<String, Finding>) {
        let old: SortedMap<String, Finding> = self
            .skip_findings
            .iter()
            .filter(|(skipped, _)| is_at_or_below(skipped, path))
            .map(|(skipped, finding)| (skipped.clone(), finding.clone()))
            .collect();
        if old != skip_findings {
            self.skip_findings.retain(|skipped, _| !is_at_or_below(skipped, path));
            self.skip_findings.extend(skip_findings);
            self.touched = true;
        }
    }

    /// True if every file and directory could be read and parsed.
    pub(super) fn is_complete(&self) -> bool {
        self.stale.is_empty()
    }

    /// Returns all objects. Of duplicates, only the copy in the first file is returned.
    pub(super) fn all(&self) -> Vec<Observation> {
        let mut all: Vec<_> = self.files.values().flat_map(|file| &file.objects).collect();
        // The sort is stable, so the first file of an object stays in front.
        all.stable_sort_by_key(|&(key, _)| key);
        all.dedup_by(|later, first| later.0 == first.0);
        all.into_iter().map(|(key, object)| Observation { key: key.clone(), object: Some(object.clone()) }).collect()
    }

    /// What has changed since the last call, sorted by key; `None` if nothing has.
    pub(super) fn take_changes(&mut self) -> Option<Vec<Observation>> {
        let before = std::mem::take(&mut self.before);
        let mut observations = Vec::new();
        for (key, before) in before {
            let now = self.winner(&key).map(|(_, object)| object);
            if now != before.as_ref() {
                observations.push(Observation { object: now.cloned(), key });
            }
        }
        let touched = std::mem::take(&mut self.touched);
        (touched || !observations.is_empty()).then_some(observations)
    }

    /// All current problems, sorted.
    pub(super) fn findings(&self) -> Vec<Finding> {
        let about_files = self.stale.values().chain(self.skip_findings.values()).cloned();
        let mut findings: Vec<Finding> = self.findings.values().flatten().cloned().chain(about_files).collect();
        for (key, paths) in &self.repeated {
            let mut objects = paths.iter().filter_map(|path| self.object(path, key));
            let winner = objects.next();
            findings.extend(objects.filter_map(|loser| duplicate(key, loser, winner?)));
        }
        findings.sort_unstable();
        // Several resource types may read one object and report the same finding.
        findings.dedup_by(|one, other| one.reads_like(other));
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

    /// Returns the first file of an object, and the object in it.
    fn winner(&self, key: &ObjectKey) -> Option<(&Arc<str>, &Arc<Object>)> {
        let hash = self.hasher.hash_one(key);
        let unique = self.unique.iter_hash(hash).filter(|(other, _)| *other == hash).map(|(_, path)| path);
        let mut paths = self.repeated.get(key).into_iter().flatten().chain(unique);
        paths.find_map(|path| Some((path, self.object(path, key)?)))
    }

    /// Remembers the state of `key` before it changes.
    fn remember(&mut self, key: &ObjectKey) {
        // The finding about a duplicate has the line numbers of both copies, so a change of either can alter it.
        self.touched |= self.repeated.contains_key(key);
        let before = self.winner(key).map(|(_, object)| object.clone());
        self.before.entry(key.clone()).or_insert(before);
    }

    /// Indexes an object that the file at `path` is about to get.
    fn add_to_index(&mut self, key: &ObjectKey, path: &Arc<str>) {
        let Some(first) = self.winner(key).map(|(first, _)| first.clone()) else { return self.add_unique(key, path) };
        if !self.repeated.contains_key(key) {
            self.remove_unique(key, &first);
        }
        self.repeated.entry(key.clone()).or_default().extend([first, path.clone()]);
        self.touched = true;
    }

    fn remove_from_index(&mut self, key: &ObjectKey, path: &Arc<str>) {
        let Some(paths) = self.repeated.get_mut(key) else { return self.remove_unique(key, path) };
        paths.remove(path);
        self.touched = true;
        if paths.len() == 1
            && let Some(last) = paths.pop_first()
        {
            self.repeated.remove(key);
            self.add_unique(key, &last);
        }
    }

    fn add_unique(&mut self, key: &ObjectKey, path: &Arc<str>) {
        let hash = self.hasher.hash_one(key);
        self.unique.insert_unique(hash, (hash, path.clone()), |(hash, _)| *hash);
    }

    fn remove_unique(&mut self, key: &ObjectKey, path: &Arc<str>) {
        let hash = self.hasher.hash_one(key);
        if let Ok(entry) = self.unique.find_entry(hash, |(other, file)| *other == hash && file == path) {
            entry.remove();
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

/// Extends the message of each error that causes previous objects to be kept, so that the user knows of them.
fn mention_retained_objects(
    retained: &[(ObjectKey, Arc<Object>)],
    invalid: &BTreeSet<ObjectKey>,
    findings: &mut [Finding],
) {
    let has_others = retained.iter().any(|(key, _)| !invalid.contains(key));
    let invalid: SortedMap<&ObjectKey, bool> =
        invalid.iter().map(|key| (key, retained.binary_search_by(|(stays, _)| stays.cmp(key)).is_ok())).collect();
    let errors = findings.iter_mut().filter(|finding| finding.severity == Severity::Error);
    for diagnostic in errors {
        match diagnostic.key().and_then(|key| invalid.get(key)) {
            Some(true) => diagnostic.note_retained(Retained::Object),
            None if has_others && diagnostic.code == FindingCode::WrongObject => {
                diagnostic.note_retained(Retained::MissingObjects);
            }
            Some(false) | None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use mcdns_model::{Origin, Resource, ResourceKind};
    use proptest::{
        collection::{btree_map, vec},
        prelude::*,
    };

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        #[test]
        fn changes_track_each_object_in_its_first_file(
            batches in vec(vec((0..4_u8, btree_map(0..5_u8, 0..2_u32, 0..4)), 1..4), 1..10),
        ) {
            let (mut table, mut files, mut known) = (Table::default(), BTreeMap::new(), BTreeMap::new());
            for batch in batches {
                for (file, lines) in batch {
                    let path = file.to_string();
                    let object = |(name, line): (u8, u32)| {
                        let origin = Some(Origin { file: path.as_str().into(), line });
                        let key = ObjectKey::host(ResourceKind::Domain, "", &name.to_string());
                        (key, Arc::new(Object { origin, ..Object::new(Resource::Member) }))
                    };
                    let objects: Vec<_> = lines.into_iter().map(object).collect();
                    files.insert(file, objects.clone());
                    table.replace(&path, None, FileObjects { objects, ..FileObjects::default() }, Vec::new());
                }
                for Observation { key, object } in table.take_changes().unwrap_or_default() {
                    prop_assert_ne!(&known.remove(&key), &object);
                    known.extend(object.map(|object| (key, object)));
                }
                let mut expected = BTreeMap::new();
                expected.extend(files.values().rev().flatten().cloned());
                prop_assert_eq!(&known, &expected);
                prop_assert_eq!(table.unique.len() + table.repeated.len(), known.len());
                prop_assert_eq!(table.findings().len(), files.values().flatten().count() - known.len());
                prop_assert!(table.all().into_iter().filter_map(|one| Some((one.key, one.object?))).eq(expected));
            }
        }
    }
}
