//! The journal and checkpoint files. They store *observations*, the latest state of each object that a source has read,
//! and *notes*, small JSON values that components save under a key.
//!
//! ```text
//!   observations.checkpoint     everything up to some point, each key once
//!   observations.journal-old    changes since then; exists only while a new checkpoint is being made
//!   observations.journal        the latest changes; grows with every change
//! ```
//!
//! They are read in this order and the last line of a key wins, so a crash between any two steps of making a checkpoint
//! is harmless: a line that is in two files is the same in both. Making a checkpoint never holds the objects in memory:
//! one pass finds the last line of each key (its hash and its position), the next copies those lines.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io::{self, BufWriter, Write as _},
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use mcdns_model::{Interner, Object, ObjectKey, collections::StableSort as _, stored::StoredObject};
use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::value::RawValue;

use crate::{
    StateWarning,
    files::{self, Recovery},
    lines::{self, Format, Line, ReadError},
};

const FORMAT: Format = Format { name: "mcdns-observations", version: 1 };
/// The size in octets that the journal must exceed before it is compacted into a checkpoint.
const MIN_JOURNAL: u64 = 1 << 20;

pub(crate) const CHECKPOINT: &str = "observations.checkpoint";
pub(crate) const OLD_JOURNAL: &str = "observations.journal-old";
pub(crate) const JOURNAL: &str = "observations.journal";
const NEW_CHECKPOINT: &str = "observations.checkpoint-new";
/// Key of the note that marks a journal as continuing a checkpoint, so that a lost checkpoint is detected.
const CONTINUES: &str = "continues-checkpoint";

/// One line, as written.
#[derive(Serialize)]
enum LineRef<'a> {
    #[serde(rename = "object")]
    Object(&'a ObjectKey, Option<Box<StoredObject>>),
    #[serde(rename = "note")]
    Note(&'a str, &'a serde_json::Value),
}

/// One line, as read in full.
#[derive(Deserialize)]
enum OwnedLine {
    #[serde(rename = "object")]
    Object(ObjectKey, Option<Box<StoredObject>>),
    #[serde(rename = "note")]
    Note(String, serde_json::Value),
}

/// One line, as far as needed to find its key and whether it is a deletion.
#[derive(Deserialize)]
enum LineKey<'a> {
    #[serde(rename = "object")]
    Object(#[serde(borrow)] &'a RawValue, Option<IgnoredAny>),
    #[serde(rename = "note")]
    Note(#[serde(borrow)] &'a RawValue, Option<IgnoredAny>),
}

/// The objects and notes recovered from the files.
#[derive(Debug, Default)]
pub(crate) struct Contents {
    pub(crate) objects: Vec<(ObjectKey, Arc<Object>)>,
    pub(crate) notes: BTreeMap<String, serde_json::Value>,
}

/// Appends the line of an observation.
pub(crate) fn push_observation(
    buffer: &mut Vec<u8>,
    key: &ObjectKey,
    object: Option<&Object>,
) -> Result<(), serde_json::Error> {
    lines::push_line(buffer, &LineRef::Object(key, object.map(|object| Box::new(object.into()))))
}

/// Appends the line of a note; a null value removes it.
pub(crate) fn push_note(buffer: &mut Vec<u8>, key: &str, value: &serde_json::Value) -> Result<(), serde_json::Error> {
    lines::push_line(buffer, &LineRef::Note(key, value))
}

/// The open checkpoint and journals. The handles keep their data readable even if the directory is deleted.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the conditions are independent")]
pub(crate) struct ObservationFiles {
    directory: PathBuf,
    checkpoint: Option<Arc<File>>,
    checkpoint_length: u64,
    old_journal: Option<Arc<File>>,
    journal: Option<Arc<File>>,
    /// Length of the valid part of the journal. The file is truncated to it before the next write.
    journal_length: u64,
    /// True if the journal may have a partial write after `journal_length`.
    journal_torn: bool,
    /// True if the last line of the journal lacks its line end.
    journal_lacks_newline: bool,
    /// True if a file has bad lines, which a new checkpoint gets rid of.
    damaged: bool,
    /// True if a newer release wrote any of the three files. They depend on each other, so none may then be written.
    pub(crate) is_newer: bool,
}

/// Writes a checkpoint on another thread while the journal is still appended to.
pub(crate) struct CheckpointJob {
    directory: PathBuf,
    sources: Vec<Arc<File>>,
}

impl ObservationFiles {
    /// Reads the files. Damaged lines become warnings and are left out.
    pub(crate) fn recover(directory: &Path, warnings: &mut Vec<StateWarning>) -> (Self, Contents) {
        let mut files = Self {
            directory: directory.to_owned(),
            checkpoint: None,
            checkpoint_length: 0,
            old_journal: None,
            journal: None,
            journal_length: 0,
            journal_torn: false,
            journal_lacks_newline: false,
            damaged: false,
            is_newer: false,
        };
        let mut index = Index::default();
        let mut sources = Vec::new();
        let exists = |name| directory.join(name).exists();
        let (has_checkpoint, has_old_journal) = (exists(CHECKPOINT), exists(OLD_JOURNAL));
        if !exists(JOURNAL) && !has_old_journal && (has_checkpoint || exists(crate::serials::SERIALS)) {
            warnings.push(files::missing(&directory.join(JOURNAL)));
        }
        for name in [CHECKPOINT, OLD_JOURNAL, JOURNAL] {
            let (path, source) = (directory.join(name), sources.len());
            let (file, summary) = match files::recover(&path, FORMAT, warnings, |line| index.add(source, line)) {
                Recovery::Read(file, summary) => (Arc::new(file), summary),
                found => {
                    files.is_newer |= matches!(found, Recovery::Newer);
                    // The file is unusable, so discard any of its lines that were indexed before the error.
                    index.last.retain(|_, last| last.source != source);
                    continue;
                }
            };
            sources.push((path, file.clone()));
            files.damaged |= !summary.undamaged;
            match name {
                CHECKPOINT => {
                    files.checkpoint_length = summary.length;
                    files.checkpoint = Some(file);
                }
                OLD_JOURNAL => files.old_journal = Some(file),
                _ => {
                    files.journal_length = summary.length;
                    files.journal_lacks_newline = !summary.ends_with_newline;
                    files.journal = Some(file);
                }
            }
        }
        let mut contents = read_contents(&sources, &index, warnings);
        if contents.notes.remove(CONTINUES).is_some() && files.checkpoint.is_none() {
            files.damaged = true;
            warnings.extend((!has_checkpoint && !has_old_journal).then(|| files::missing(&directory.join(CHECKPOINT))));
        }
        if !files.is_newer {
            let _ = fs::remove_file(directory.join(NEW_CHECKPOINT));
        }
        (files, contents)
    }

    /// Octets of the checkpoint and of the journal.
    pub(crate) fn lengths(&self) -> (u64, u64) {
        (self.checkpoint_length, self.journal_length)
    }

    /// Makes the journal ready to be appended to. True if the directory had been deleted and was created again.
    pub(crate) fn prepare(&mut self) -> io::Result<bool> {
        let path = self.directory.join(JOURNAL);
        let deleted = match &self.journal {
            Some(journal) => journal.metadata()?.nlink() == 0,
            None => false,
        };
        if deleted {
            files::create_directory(&self.directory)?;
            let job = self.checkpoint_job();
            let length = job.run(&AtomicBool::new(false))?;
            self.old_journal = None;
            self.journal = None;
            self.journal_length = 0;
            self.adopt_checkpoint(length)?;
        }
        if self.journal.is_none() {
            let mut first = Vec::new();
            if self.checkpoint.is_some() || self.old_journal.is_some() {
                push_note(&mut first, CONTINUES, &true.into())?;
            }
            let (journal, length) = files::replace(&path, FORMAT, &first)?;
            (self.journal, self.journal_length) = (Some(Arc::new(journal)), length);
            (self.journal_torn, self.journal_lacks_newline) = (false, false);
        }
        if self.journal_torn {
            // Reopen the journal, because the existing handle is read-only if the disk was read-only at startup.
            let journal = File::options().read(true).write(true).open(&path)?;
            journal.set_len(self.journal_length)?;
            self.journal = Some(Arc::new(journal));
            self.journal_torn = false;
        }
        if self.journal_lacks_newline {
            self.append(b"\n")?;
            self.journal_lacks_newline = false;
        }
        Ok(deleted)
    }

    /// Appends whole lines; on failure none of them is kept.
    pub(crate) fn append(&mut self, content: &[u8]) -> io::Result<()> {
        let journal = self.journal.as_ref().ok_or(io::ErrorKind::NotFound)?;
        self.journal_torn = true;
        journal.write_all_at(content, self.journal_length)?;
        self.journal_length += content.len() as u64;
        self.journal_torn = false;
        Ok(())
    }

    /// Makes appended lines durable.
    pub(crate) fn sync(&self) -> io::Result<()> {
        let Some(journal) = &self.journal else { return Ok(()) };
        journal.sync_data()?;
        FORMAT.record_length(journal, self.journal_length);
        Ok(())
    }

    /// Removes what was appended after `length`, following a failure.
    pub(crate) fn roll_back(&mut self, length: u64) {
        self.journal_length = length;
        self.journal_torn = true;
        // Truncate now, so that a restart does not recover part of a failed write. If this fails, `prepare` retries.
        let _ = self.journal.as_ref().map(|journal| journal.set_len(length).and_then(|()| journal.sync_data()));
    }

    /// Whether a new checkpoint is needed: the journal has outgrown the checkpoint, a file is damaged, or an unfinished
    /// checkpoint has left `journal-old` behind.
    pub(crate) fn wants_checkpoint(&self) -> bool {
        let is_long = self.journal_length > self.checkpoint_length.max(MIN_JOURNAL);
        !self.is_newer && (self.damaged || self.old_journal.is_some() || is_long)
    }

    /// Renames the journal to `journal-old` and starts a new journal. Returns the job that merges the old journal into
    /// the checkpoint.
    pub(crate) fn rotate(&mut self) -> io::Result<CheckpointJob> {
        if self.old_journal.is_none() {
            let path = self.directory.join(JOURNAL);
            fs::rename(&path, self.directory.join(OLD_JOURNAL))?;
            self.old_journal = self.journal.take();
            self.damaged = false;
            self.journal_length = 0;
            self.prepare()?;
        }
        let sources = [&self.checkpoint, &self.old_journal].into_iter().flatten().cloned().collect();
        Ok(CheckpointJob { directory: self.directory.clone(), sources })
    }

    /// Adopts a finished checkpoint of `length` octets, and deletes the old journal, which is part of it.
    pub(crate) fn adopt_checkpoint(&mut self, length: u64) -> io::Result<()> {
        self.checkpoint = files::open_existing(&self.directory.join(CHECKPOINT))?.map(Arc::new);
        self.checkpoint_length = length;
        if self.old_journal.take().is_some() {
            match fs::remove_file(self.directory.join(OLD_JOURNAL)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns a job that merges all three files, including the current journal.
    fn checkpoint_job(&self) -> CheckpointJob {
        let sources = [&self.checkpoint, &self.old_journal, &self.journal].into_iter().flatten().cloned().collect();
        CheckpointJob { directory: self.directory.clone(), sources }
    }
}

impl CheckpointJob {
    /// Writes the checkpoint and moves it into place; returns its length in octets. `stop` ends it early, with an
    /// error.
    pub(crate) fn run(&self, stop: &AtomicBool) -> io::Result<u64> {
        let temporary = self.directory.join(NEW_CHECKPOINT);
        let length = self.write(&temporary, stop).inspect_err(|_| {
            let _ = fs::remove_file(&temporary);
        })?;
        fs::rename(&temporary, self.directory.join(CHECKPOINT))?;
        files::sync_directory(&self.directory)?;
        Ok(length)
    }

    fn write(&self, temporary: &Path, stop: &AtomicBool) -> io::Result<u64> {
        let mut index = Index::default();
        // Damaged lines were reported at startup, so skip them silently here.
        let mut ignored = Vec::new();
        for (source, file) in self.sources.iter().enumerate() {
            match lines::read_lines(file, temporary, FORMAT, &mut ignored, |line| {
                check_stop(stop).map_err(|error| error.to_string())?;
                index.add(source, line)
            }) {
                Ok(_) | Err(ReadError::Unusable(_) | ReadError::Newer(_)) => {}
                Err(ReadError::Unreadable(error)) => return Err(error),
            }
        }
        let mut output = BufWriter::with_capacity(256 << 10, files::create(temporary)?);
        let header = FORMAT.header(0);
        output.write_all(&header)?;
        let mut length = header.len() as u64;
        for (file, offsets) in self.sources.iter().zip(index.kept(self.sources.len())) {
            lines::visit_lines(file, offsets, |raw| {
                check_stop(stop)?;
                length += raw.len() as u64;
                output.write_all(raw)
            })?;
        }
        let file = output.into_inner().map_err(io::IntoInnerError::into_error)?;
        FORMAT.record_length(&file, length);
        file.sync_all()?;
        check_stop(stop)?;
        Ok(length)
    }
}

/// The position of the last line of each key that is not deleted.
#[derive(Default)]
struct Index {
    /// A hash map would need up to three times the memory while it grows.
    last: BTreeMap<[u64; 2], LinePosition>,
}

struct LinePosition {
    /// Number of the file.
    source: usize,
    /// Offset and length.
    span: (u64, usize),
}

impl Index {
    /// Indexes a line. Fails if it cannot be parsed.
    fn add(&mut self, source: usize, line: Line<'_>) -> Result<(), String> {
        let head: LineKey<'_> =
            serde_json::from_slice(line.json).map_err(|error| format!("not understood: {error}"))?;
        let (hash, is_deletion) = match &head {
            LineKey::Object(key, object) => (hash_of(0, key.get()), object.is_none()),
            LineKey::Note(key, value) => (hash_of(1, key.get()), value.is_none()),
        };
        if is_deletion {
            self.last.remove(&hash);
        } else {
            self.last.insert(hash, LinePosition { source, span: (line.offset, line.length()) });
        }
        Ok(())
    }

    /// Returns the offsets and lengths of the live lines, ascending, for each of `count` files.
    fn kept(&self, count: usize) -> Vec<Vec<(u64, usize)>> {
        let mut kept = vec![Vec::new(); count];
        for last in self.last.values() {
            kept[last.source].push(last.span);
        }
        for offsets in &mut kept {
            offsets.sort_unstable();
        }
        kept
    }
}

/// Parses the last line of each key.
fn read_contents(sources: &[(PathBuf, Arc<File>)], index: &Index, warnings: &mut Vec<StateWarning>) -> Contents {
    let mut contents = Contents::default();
    let mut interner = Interner::default();
    for ((path, file), offsets) in sources.iter().zip(index.kept(sources.len())) {
        let mut bad = 0_usize;
        let mut reason = String::new();
        let read = lines::visit_lines(file, offsets, |raw| {
            if let Err(why) = contents.take(raw, &mut interner) {
                bad += 1;
                reason = why;
            }
            Ok(())
        });
        if bad > 0 {
            let reason = format!("{bad} lines are left out; the last because {reason}");
            warnings.push(StateWarning { file: path.clone(), line: 0, reason });
        }
        if let Err(error) = read {
            let reason = format!("reading stopped early: {error}");
            warnings.push(StateWarning { file: path.clone(), line: 0, reason });
        }
    }
    contents.objects.stable_sort_by(|(left, _), (right, _)| left.cmp(right));
    contents
}

impl Contents {
    fn take(&mut self, raw: &[u8], interner: &mut Interner) -> Result<(), String> {
        let json = lines::json_of(raw).ok_or("the checksum is wrong")?;
        match serde_json::from_slice(json).map_err(|error| error.to_string())? {
            OwnedLine::Object(mut key, Some(object)) => {
                let mut object = object.open(&key);
                if !object.resource.fits(key.kind) {
                    return Err(format!("its contents do not fit {key}"));
                }
                interner.compact(&mut key, &mut object);
                self.objects.push((key, object));
            }
            OwnedLine::Note(key, value) => {
                self.notes.insert(key, value);
            }
            OwnedLine::Object(_, None) => {}
        }
        Ok(())
    }
}

/// Hashes a key to 128 bits, so that the chance of a collision among millions of keys is below 2^-80.
fn hash_of(tag: u8, text: &str) -> [u64; 2] {
    let half = |seed: u8| {
        let mut hasher = DefaultHasher::new();
        (tag, seed, text).hash(&mut hasher);
        hasher.finish()
    };
    [half(0), half(1)]
}

fn check_stop(stop: &AtomicBool) -> io::Result<()> {
    if stop.load(Ordering::Relaxed) {
        return Err(io::Error::new(io::ErrorKind::Interrupted, "the program stops"));
    }
    Ok(())
}
