//! The line format of the journal, checkpoint, history and serial files. Each line is `crc32-hex SPACE json`, and the
//! first line is a header.
//!
//! A checksum per line limits damage: the lines around a corrupt line are still used. Text keeps the
//! files readable with `less` in an emergency. The header states how long the file is at least, which reveals the loss
//! of whole lines at its end.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read},
    os::unix::fs::FileExt,
    path::Path,
};

use serde::{Deserialize, Serialize, de::IgnoredAny};

use crate::StateWarning;

/// Maximum line length. Kubernetes objects are limited to 1.5 MiB (etcd's request limit), so a longer line indicates
/// lost newlines and must not be read into memory.
const MAX_LINE: usize = 16 << 20;
/// Damaged lines of one file that are reported one by one; the rest is counted.
const MAX_REPORTS: usize = 5;
/// Octets in front of the JSON: eight hexadecimal digits and a space.
const PREFIX: usize = 9;

/// First line of a file.
#[derive(Debug, Serialize, Deserialize)]
struct Header {
    /// Which kind of file.
    format: String,
    /// Which version of that kind.
    version: u32,
    /// A lower bound for the file's length, updated after each sync. It is a fixed-width string, so that it can be
    /// overwritten in place. Earlier releases neither write nor read it.
    #[serde(default)]
    length: serde_json::Value,
}

/// Kind and version of a file, as this program writes it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Format {
    pub(crate) name: &'static str,
    pub(crate) version: u32,
}

impl Format {
    /// The header line of a file of at least `length` octets. Its own length is constant.
    pub(crate) fn header(self, length: u64) -> Vec<u8> {
        let header =
            Header { format: self.name.to_owned(), version: self.version, length: format!("{length:020}").into() };
        let mut line = Vec::new();
        // A header has only plain fields; serialising it cannot fail.
        let _ = push_line(&mut line, &header);
        line
    }

    /// Updates the length in the header, unless the header is damaged or is from a release without that field. An
    /// outdated length is still a valid lower bound, so the write is not synced and errors are ignored.
    pub(crate) fn record_length(self, file: &File, length: u64) {
        let header = self.header(length);
        let mut old = vec![0; header.len()];
        if file.read_exact_at(&mut old, 0).is_ok()
            && json_of(&old).is_some_and(|json| serde_json::from_slice::<Header>(json).is_ok())
        {
            let _ = file.write_all_at(&header, 0);
        }
    }

    /// Checks the format and version, and returns the length that the header states.
    fn accept(self, header: &Header) -> Result<u64, ReadError> {
        if header.format != self.name {
            Err(ReadError::Unusable(format!("the file is a `{}`, not a `{}`", header.format, self.name)))
        } else if header.version > self.version {
            Err(ReadError::Newer(header.version))
        } else {
            Ok(header.length.as_str().and_then(|digits| digits.parse().ok()).unwrap_or_default())
        }
    }
}

/// Appends `value` as one line; on failure `buffer` is as before.
pub(crate) fn push_line(buffer: &mut Vec<u8>, value: &impl Serialize) -> Result<(), serde_json::Error> {
    let start = buffer.len();
    buffer.extend_from_slice(b"00000000 ");
    if let Err(error) = serde_json::to_writer(&mut *buffer, value) {
        buffer.truncate(start);
        return Err(error);
    }
    let checksum = format!("{:08x}", crc32fast::hash(&buffer[start + PREFIX..]));
    buffer[start..start + PREFIX - 1].copy_from_slice(checksum.as_bytes());
    buffer.push(b'\n');
    Ok(())
}

/// A line whose checksum is right.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Line<'a> {
    /// Its offset in the file, in octets.
    pub(crate) offset: u64,
    /// Its JSON.
    pub(crate) json: &'a [u8],
}

impl Line<'_> {
    /// Its length in octets, without the line end.
    pub(crate) fn length(&self) -> usize {
        PREFIX + self.json.len()
    }
}

/// The result of reading all lines of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ReadSummary {
    /// Octets of the file.
    pub(crate) length: u64,
    /// True if the file ends with a line end.
    pub(crate) ends_with_newline: bool,
    /// True if every line was good, and none is missing.
    pub(crate) undamaged: bool,
}

/// Why a file was not read.
#[derive(Debug)]
pub(crate) enum ReadError {
    /// An I/O error occurred.
    Unreadable(io::Error),
    /// The file is empty, damaged or of another kind.
    Unusable(String),
    /// A newer release wrote the file, in this format version.
    Newer(u32),
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        Self::Unreadable(error)
    }
}

/// Calls `on_line` for each intact line except the header, in order; damage becomes warnings about `path`.
///
/// `on_line` returns an error for a line that has a correct checksum but invalid content.
pub(crate) fn read_lines(
    file: &File,
    path: &Path,
    format: Format,
    warnings: &mut Vec<StateWarning>,
    mut on_line: impl FnMut(Line<'_>) -> Result<(), String>,
) -> Result<ReadSummary, ReadError> {
    let mut input = BufReader::with_capacity(256 << 10, ReadAt { file, offset: 0 });
    let mut damage = Damage { path, count: 0, warnings };
    let mut raw = Vec::new();
    let (mut number, mut length, mut stated, mut ends_with_newline) = (0, 0, 0, true);
    loop {
        raw.clear();
        let start = length;
        if (&mut input).take(MAX_LINE as u64).read_until(b'\n', &mut raw)? == 0 {
            break;
        }
        number += 1;
        length += raw.len() as u64;
        ends_with_newline = raw.last() == Some(&b'\n');
        if !ends_with_newline && raw.len() == MAX_LINE {
            length += input.skip_until(b'\n')? as u64;
        }
        let intact = raw.strip_suffix(b"\n").ok_or("the line is cut off").and_then(checked);
        let salvaged = intact.err().map(|reason| {
            damage.report(number, reason.to_owned());
            salvage(&raw)
        });
        for (at, json) in intact.ok().map(|json| (0, json)).into_iter().chain(salvaged.into_iter().flatten()) {
            let line = Line { offset: start + at as u64, json };
            if line.offset == 0 {
                if let Ok(header) = serde_json::from_slice(json) {
                    stated = format.accept(&header)?;
                    continue;
                }
                damage.report(number, "the header is missing".to_owned());
            }
            if let Err(reason) = on_line(line) {
                damage.report(number, reason);
            }
        }
    }
    if length == 0 {
        return Err(ReadError::Unusable("the file is empty".to_owned()));
    }
    if length < stated && damage.count == 0 {
        damage.report(0, format!("lines are missing: the file had {stated} octets and has {length}"));
    }
    let undamaged = damage.count == 0;
    damage.finish();
    Ok(ReadSummary { length, ends_with_newline, undamaged })
}

/// Finds intact lines within a damaged line, and returns them with their offsets. A corrupted newline joins two lines
/// that are otherwise valid.
///
/// Text in a JSON string cannot pose as a line, because its quotes are escaped.
fn salvage(raw: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    let starts = raw.windows(PREFIX + 2).enumerate().filter(|(_, start)| start.ends_with(b" {\""));
    starts.filter_map(|(at, _)| {
        let mut values = serde_json::Deserializer::from_slice(&raw[at + PREFIX..]).into_iter::<IgnoredAny>();
        values.next()?.ok()?;
        Some((at, checked(&raw[at..at + PREFIX + values.byte_offset()]).ok()?))
    })
}

/// Calls `on_line` with the lines of `file` that have these offsets (ascending) and [lengths](Line::length), each with
/// a line end.
pub(crate) fn visit_lines(
    file: &File,
    spans: impl IntoIterator<Item = (u64, usize)>,
    mut on_line: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let mut input = BufReader::with_capacity(256 << 10, ReadAt { file, offset: 0 });
    let mut at = 0;
    let mut raw = Vec::new();
    for (offset, length) in spans {
        let gap = offset.checked_sub(at).ok_or(io::ErrorKind::InvalidData)?;
        io::copy(&mut (&mut input).take(gap), &mut io::sink())?;
        raw.resize(length, 0);
        input.read_exact(&mut raw)?;
        raw.push(b'\n');
        at = offset + length as u64;
        on_line(&raw)?;
    }
    Ok(())
}

/// The JSON of a line handed over by [`visit_lines`]; none if its checksum has become wrong.
pub(crate) fn json_of(raw: &[u8]) -> Option<&[u8]> {
    checked(raw.strip_suffix(b"\n").unwrap_or(raw)).ok()
}

/// Reads at its own offset, so that several passes can share one open file.
struct ReadAt<'a> {
    file: &'a File,
    offset: u64,
}

impl Read for ReadAt<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}

/// Collects a bounded number of warnings about lines.
struct Damage<'a> {
    path: &'a Path,
    count: usize,
    warnings: &'a mut Vec<StateWarning>,
}

impl Damage<'_> {
    fn report(&mut self, line: u64, reason: String) {
        self.count += 1;
        if self.count <= MAX_REPORTS {
            self.warnings.push(StateWarning { file: self.path.to_owned(), line, reason });
        }
    }

    fn finish(self) {
        if let Some(more) = self.count.checked_sub(MAX_REPORTS).filter(|more| *more > 0) {
            let reason = format!("{more} more lines are damaged");
            self.warnings.push(StateWarning { file: self.path.to_owned(), line: 0, reason });
        }
    }
}

/// The JSON of a line without its line end, if the checksum is right.
///
/// Digits are accepted only as [`push_line`] writes them. `from_str_radix` also takes capitals and a sign, which
/// nothing but damage puts there.
fn checked(content: &[u8]) -> Result<&[u8], &'static str> {
    const NO_LINE: &str = "the line does not start with a checksum";
    let (prefix, json) = content.split_at_checked(PREFIX).ok_or(NO_LINE)?;
    let digits = prefix.strip_suffix(b" ").and_then(|digits| str::from_utf8(digits).ok()).ok_or(NO_LINE)?;
    if !digits.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f')) {
        return Err(NO_LINE);
    }
    let wanted = u32::from_str_radix(digits, 16).map_err(|_| NO_LINE)?;
    if crc32fast::hash(json) == wanted { Ok(json) } else { Err("the checksum is wrong") }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::PathBuf};

    use super::*;
    use crate::files::refuse;

    const FORMAT: Format = Format { name: "mcdns-test", version: 1 };

    fn written(content: &[u8]) -> (tempfile::TempDir, PathBuf) {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("file");
        fs::write(&path, content).expect("written");
        (directory, path)
    }

    fn numbers(path: &Path) -> (Result<ReadSummary, ReadError>, Vec<u32>, Vec<StateWarning>) {
        let mut warnings = Vec::new();
        let mut seen = Vec::new();
        let file = File::open(path).expect("opened");
        let summary = read_lines(&file, path, FORMAT, &mut warnings, |line| {
            seen.push(serde_json::from_slice(line.json).map_err(|error| error.to_string())?);
            Ok(())
        });
        (summary, seen, warnings)
    }

    fn three_lines() -> Vec<u8> {
        let mut content = FORMAT.header(0);
        for number in 1..=3_u32 {
            push_line(&mut content, &number).expect("serialised");
        }
        content
    }

    #[test]
    fn lines_round_trip() {
        let (_directory, path) = written(&three_lines());
        let (summary, seen, warnings) = numbers(&path);
        assert_eq!(seen, [1, 2, 3]);
        assert!(warnings.is_empty());
        assert!(summary.is_ok_and(|summary| summary.undamaged && summary.length == three_lines().len() as u64));
    }

    #[test]
    fn only_the_corrupt_line_is_lost() {
        let mut content = three_lines();
        let at = FORMAT.header(0).len() + PREFIX + 2 + 3;
        content[at] ^= 1;
        let (_directory, path) = written(&content);
        let (_, seen, warnings) = numbers(&path);
        assert_eq!(seen, [1, 3]);
        assert_eq!(warnings.len(), 1);
        assert_eq!((warnings[0].line, &*warnings[0].reason), (3, "the checksum is wrong"));
    }

    #[test]
    fn any_flipped_bit_loses_only_its_line() {
        let intact = three_lines();
        let length = (intact.len() - FORMAT.header(0).len()) / 3;
        let second = FORMAT.header(0).len() + length;
        let (_directory, path) = written(&intact);
        // Skip the newline, which also delimits the third line.
        for at in second..second + length - 1 {
            for bit in 0..8 {
                let mut content = intact.clone();
                content[at] ^= 1 << bit;
                fs::write(&path, &content).expect("written");
                let (_, seen, warnings) = numbers(&path);
                assert_eq!(seen, [1, 3], "bit {bit} of octet {}", at - second);
                assert!(!warnings.is_empty(), "bit {bit} of octet {}", at - second);
            }
        }
    }

    #[test]
    fn a_truncated_last_line_is_detected() {
        let content = three_lines();
        let (_directory, path) = written(&content[..content.len() - 2]);
        let (summary, seen, warnings) = numbers(&path);
        assert_eq!(seen, [1, 2]);
        assert!(warnings[0].reason.contains("cut off"), "{warnings:?}");
        assert!(summary.is_ok_and(|summary| !summary.ends_with_newline && !summary.undamaged));
    }

    #[test]
    fn a_header_without_room_for_the_length_is_not_overwritten() {
        let mut content = Vec::new();
        push_line(&mut content, &serde_json::json!({"format": "mcdns-test", "version": 1})).expect("serialised");
        (1..10).for_each(|number| push_line(&mut content, &number).expect("serialised"));
        let (_directory, path) = written(&content);
        FORMAT.record_length(&File::options().read(true).write(true).open(&path).expect("opened"), 1);
        assert_eq!(fs::read(&path).expect("read"), content);
        assert_eq!(numbers(&path).2, []);
    }

    #[test]
    fn text_in_a_damaged_line_cannot_pose_as_a_line() {
        let (mut inner, mut outer) = (Vec::new(), Vec::new());
        push_line(&mut inner, &serde_json::json!({"note": ["a", 1]})).expect("serialised");
        push_line(&mut outer, &serde_json::json!({"text": str::from_utf8(&inner).expect("text")})).expect("serialised");
        outer[0] = b'x';
        assert_eq!((salvage(&inner).count(), salvage(&outer).count()), (1, 0));
    }

    #[test]
    fn many_bad_lines_are_counted_instead_of_listed() {
        let mut content = FORMAT.header(0);
        content.extend_from_slice(&b"rubbish\n".repeat(100));
        let (_directory, path) = written(&content);
        let (_, _, warnings) = numbers(&path);
        assert_eq!(warnings.len(), MAX_REPORTS + 1);
        assert_eq!(warnings[MAX_REPORTS].reason, "95 more lines are damaged");
    }

    #[test]
    fn a_line_without_end_is_not_read_into_memory() {
        let mut content = FORMAT.header(0);
        content.extend_from_slice(&vec![b'x'; MAX_LINE + 10]);
        content.push(b'\n');
        push_line(&mut content, &7).expect("serialised");
        let (_directory, path) = written(&content);
        assert_eq!(numbers(&path).1, [7]);
    }

    #[test]
    fn set_aside_copies_are_bounded() {
        let (directory, path) = written(b"");
        for _ in 0..10 {
            fs::write(&path, "garbage").expect("written");
            let warning = refuse(&path, &ReadError::Unusable("no header".to_owned()));
            assert!(warning.reason.contains("set aside as"), "{}", warning.reason);
        }
        assert_eq!(fs::read_dir(directory.path()).expect("listed").count(), 4);
    }

    #[test]
    fn a_newer_version_and_another_kind_are_refused() {
        let (_directory, path) = written(&Format { name: "mcdns-test", version: 2 }.header(0));
        assert!(matches!(numbers(&path).0, Err(ReadError::Newer(2))));
        let (_directory, path) = written(&Format { name: "mcdns-other", version: 1 }.header(0));
        assert!(matches!(numbers(&path).0, Err(ReadError::Unusable(reason)) if reason.contains("mcdns-other")));
    }
}
