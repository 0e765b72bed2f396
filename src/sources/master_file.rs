//! Reads master files and their includes, watches them for changes, and tracks their last good version.
//!
//! If a reloaded file has a new error, its zone stays as it was: the complete old zone is better than a new one with
//! records missing. Errors that this zone had from the start may remain, so that other edits take effect.

mod read;
mod signed;

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, FindingCode, Reason, Severity},
    collections::SortedMap,
};
use mcdns_runtime::{Note, OpenState, sleep_until};
use mcdns_state::StateDirectory;
use mcdns_zone::{AuthoritativeZone, assembly};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::read::{ensure_readable, read, read_with};
pub(crate) use self::signed::{Signing, ensure_signable};

/// Time between checks of master files for changes; SIGHUP reloads all of them at once.
const CHECK_PERIOD: Duration = Duration::from_secs(1);

/// The result of reading a master file.
#[derive(Debug)]
pub struct Reading {
    /// `None`, with findings, if there is nothing to serve.
    pub zone: Option<assembly::ZoneContents>,
    /// The problems in the file.
    pub findings: Vec<Finding>,
    /// The apex, if it was taken from the name of the file.
    pub guessed_apex: Option<OwnerName>,
    pub(crate) versions: Versions,
    /// When the first signature will expire.
    pub(crate) expiry: Option<SystemTime>,
    /// A problem with the zone's DNSSEC signatures that is caused by the clock or the settings. It is not an error in
    /// the file, so it is not among the [`Errors`].
    signatures: Option<Finding>,
}

/// Converts a finding about a master file to a diagnostic, which adds a machine-readable `Reason`.
fn diagnose(finding: &Finding) -> Finding {
    let reason = match finding.code {
        FindingCode::Unreadable => Reason::MasterFileUnreadable,
        FindingCode::ZoneSigned => Reason::PartlySigned,
        code => code.into(),
    };
    Finding { reason, ..finding.clone() }
}

impl Reading {
    fn refused(findings: Vec<Finding>, versions: Versions) -> Self {
        Self { zone: None, findings, guessed_apex: None, versions, expiry: None, signatures: None }
    }

    /// Returns the findings with their reasons.
    pub fn diagnostics(&self) -> Vec<Finding> {
        let mut all: Vec<Finding> = self.findings.iter().map(diagnose).collect();
        self.add_targets(&mut all);
        all.extend(self.signatures.clone());
        all
    }

    /// Adds the target's name to each finding about the target of a record, because a workload may have that name.
    fn add_targets(&self, findings: &mut [Finding]) {
        let about_targets = findings.iter_mut().filter(|finding| finding.code == FindingCode::ZoneTarget);
        let mut by_place: SortedMap<_, _> = about_targets.filter_map(|one| Some((one.place.clone()?, one))).collect();
        if by_place.is_empty() {
            return;
        }
        for (place, target) in self.zone.iter().flat_map(assembly::ZoneContents::address_targets) {
            if let Some(finding) = by_place.remove(&place) {
                finding.dns_name = Some(target.to_string().into());
            }
        }
    }
}

/// The errors of a zone, without their positions, which move when other lines are edited.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Errors(Vec<String>);

impl Errors {
    /// Extracts the errors from a file's findings.
    pub(crate) fn of(findings: &[Finding]) -> Self {
        let errors = findings.iter().filter(|finding| finding.severity == Severity::Error);
        let mut errors: Vec<String> =
            errors.map(|error| format!("{}: {}", error.code.as_str(), error.message)).collect();
        errors.sort_unstable();
        Self(errors)
    }

    /// Whether `others` contains all these errors.
    pub(crate) fn is_subset_of(&self, others: &Self) -> bool {
        let mut others = others.0.iter();
        self.0.iter().all(|error| others.any(|other| other == error))
    }
}

/// Describes the served version of a master file. It is stored in the state directory with a copy of the zone.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ServedVersion {
    pub(crate) apex: OwnerName,
    /// The errors that this version has.
    pub(crate) errors: Errors,
}

/// The last good versions of master files, from the state directory. A *note* is a JSON value that is stored there
/// under a key; each master file has one, which holds its `ServedVersion`.
#[derive(Debug, Default)]
pub(crate) struct LastGood {
    notes: BTreeMap<String, Value>,
    pub(crate) state: Option<Arc<StateDirectory>>,
}

impl LastGood {
    pub(crate) fn new(state: Option<&OpenState>) -> Self {
        state.map_or_else(Self::default, |(state, recovered)| Self::from_notes(state, &recovered.notes))
    }

    pub(crate) fn from_notes(state: &Arc<StateDirectory>, notes: &BTreeMap<String, Value>) -> Self {
        Self { notes: notes.clone(), state: Some(state.clone()) }
    }

    pub(crate) fn served(&self, key: &str) -> Option<ServedVersion> {
        mcdns_runtime::catalog::read_note(&self.notes, key)
    }

    /// Returns the saved copy of a zone, unless that is presigned and the zone is now signed online.
    pub(crate) fn copy(&self, apex: &OwnerName, signing: &Signing) -> Option<Arc<AuthoritativeZone>> {
        let (copy, _) = mcdns_runtime::catalog::read_copy(self.state.as_ref()?, apex)?;
        (!copy.is_presigned() || !signing.contains_key(apex)).then_some(copy)
    }

    /// Records which version of a file is served, and returns the note to store in the state directory.
    pub(crate) fn set_served(&mut self, key: String, served: &ServedVersion) -> Note {
        let value = serde_json::json!(served);
        self.notes.insert(key.clone(), value.clone());
        (key, value)
    }
}

/// Logs that the current version of a file is not served.
pub(crate) fn warn_of_refusal(path: &Path, apex: &OwnerName) {
    tracing::warn!(file = %path.display(), zone = %apex, "the master file has a new error; its zone stays as it was");
}

/// Identifies a version of a file: inode, length, time of its last change.
type FileVersion = (u64, u64, Option<SystemTime>);

/// The versions of a master file and its includes when they were read; `None` for a missing file.
pub(crate) type Versions = Vec<(PathBuf, Option<FileVersion>)>;

/// Master files that are checked for changes, and the files they include.
///
/// A changed file is read once it is the same in two checks in a row, as it may still be being written: a truncated
/// zone can look complete.
#[derive(Debug)]
pub(crate) struct FileWatch {
    files: SortedMap<PathBuf, WatchedFile>,
    /// A deadline instead of a delay, so that other work does not postpone the check.
    next_check: Instant,
}

#[derive(Debug)]
struct WatchedFile {
    read: Versions,
    /// The versions of the same files at the last check.
    seen: Vec<Option<FileVersion>>,
    /// When to reread the file even if it is unchanged, to report that its signatures have expired.
    expiry: Option<SystemTime>,
}

impl FileWatch {
    /// Starts watching these files.
    pub(crate) fn new(paths: impl IntoIterator<Item = PathBuf>) -> Self {
        let files = paths.into_iter().map(|path| {
            let read = vec![(path.clone(), file_version(&path))];
            (path, WatchedFile { read, seen: Vec::new(), expiry: None })
        });
        Self { files: files.collect(), next_check: Instant::now() + CHECK_PERIOD }
    }

    /// Records the versions of a file and its includes that were just read.
    pub(crate) fn mark_read(&mut self, path: &Path, versions: &Versions, expiry: Option<SystemTime>) {
        if let Some(file) = self.files.get_mut(path) {
            file.read.clone_from(versions);
            file.expiry = expiry;
        }
    }

    /// Waits until files have changed.
    pub(crate) async fn next(&mut self) -> Vec<PathBuf> {
        loop {
            sleep_until((!self.files.is_empty()).then_some(self.next_check)).await;
            let changed = self.changed(false);
            if !changed.is_empty() {
                return changed;
            }
        }
    }

    /// Returns the files that have changed and are no longer being written, or `all` files. A deleted file is returned
    /// once; its zone stays, with a finding.
    pub(crate) fn changed(&mut self, all: bool) -> Vec<PathBuf> {
        self.next_check = Instant::now() + CHECK_PERIOD;
        let mut changed = Vec::new();
        for (path, file) in &mut self.files {
            let now: Vec<Option<FileVersion>> = file.read.iter().map(|(path, _)| file_version(path)).collect();
            let is_new = file.read.iter().zip(&now).any(|((_, read), now)| read != now);
            let has_expired = file.expiry.is_some_and(|expiry| expiry < SystemTime::now());
            if all || (is_new || has_expired) && now == file.seen {
                file.read.iter_mut().zip(&now).for_each(|((_, read), now)| *read = *now);
                changed.push(path.clone());
            }
            file.seen = now;
        }
        changed
    }
}

fn file_version(path: &Path) -> Option<FileVersion> {
    let metadata = fs::metadata(path).ok()?;
    Some((metadata.ino(), metadata.len(), metadata.modified().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_errors_may_move_but_new_errors_are_detected() {
        let errors = |text: &str| {
            let directory = tempfile::tempdir().expect("a directory");
            let file = directory.path().join("example.com.zone");
            fs::write(&file, format!("@ 60 SOA ns host 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.1\n{text}"))
                .expect("written");
            Errors::of(&read(&file, None).findings)
        };
        let initial = errors("a 60 A 1.2\nb 60 A 1.2.3\n");
        for text in ["", "new 60 A 192.0.2.2\nb 60 A 1.2.3\n", "b 60 A 1.2.3\na 60 A 1.2\n"] {
            assert!(errors(text).is_subset_of(&initial), "{text}");
        }
        for text in ["c 60 A 1\n", "a 60 A 1.2\nb 60 A 1.2\n", "b 60 A 1.2.3\na 60 MX 1.2\n"] {
            assert!(!errors(text).is_subset_of(&initial), "{text}");
        }
    }

    #[test]
    fn a_file_without_an_origin_is_refused_instead_of_becoming_the_root_zone() {
        let directory = tempfile::tempdir().expect("a directory");
        let apex = |name: &str, text: &str| {
            let file = directory.path().join(name);
            fs::write(&file, format!("{text} 60 IN SOA ns host 1 2 3 4 5\n")).expect("written");
            let Reading { zone, findings, .. } = read(&file, None);
            assert_eq!(zone.is_none(), findings.iter().any(|finding| finding.message.starts_with("neither `$ORIGIN`")));
            zone.map(|zone| zone.apex.fqdn())
        };
        assert_eq!(apex("db.example.com", "@").as_deref(), Some("example.com."));
        assert_eq!(apex("db.192.168.1", "@"), None);
        assert_eq!(apex("internal", "@"), None);
        assert_eq!(apex("internal", "$ORIGIN internal.\n@").as_deref(), Some("internal."));
        assert_eq!(apex("root", "$ORIGIN .\n@").as_deref(), Some("."));
        assert_eq!(apex("root", ".").as_deref(), Some("."));
    }

    #[test]
    fn a_changed_file_is_read_once_it_is_stable_for_one_check() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("zone");
        fs::write(&file, "one").expect("written");
        let mut watched = FileWatch::new([file.clone()]);
        assert!(watched.changed(false).is_empty());
        fs::write(&file, "one and a part").expect("written");
        assert!(watched.changed(false).is_empty(), "it may still be written");
        fs::write(&file, "one and a part of two").expect("written");
        assert!(watched.changed(false).is_empty());
        assert_eq!(watched.changed(false), std::slice::from_ref(&file));
        assert!(watched.changed(false).is_empty());
        fs::remove_file(&file).expect("removed");
        assert!(watched.changed(false).is_empty(), "it may be replaced");
        assert_eq!(watched.changed(false), std::slice::from_ref(&file));
        assert!(watched.changed(false).is_empty(), "a deletion is reported once");
        fs::write(&file, "three").expect("written");
        assert_eq!(watched.changed(true), [file]);
    }
}
