//! Adds and verifies the checksum line of a file with dynamic records. The line is a master file comment, so every
//! mcdns release can read the file.
//!
//! The checksum reveals a truncated file, which would otherwise look like a zone with fewer records.

use crate::store::StoreError;

const PREFIX: &str = "; mcdns checksum ";

/// Returns `text` preceded by its checksum line.
pub(crate) fn add(text: &str) -> String {
    format!("{PREFIX}{} (delete this line if you edit the file)\n{text}", checksum(text))
}

pub(crate) fn is_present(file: &str) -> bool {
    file.starts_with(PREFIX)
}

/// Verifies a file, and returns its text without the checksum line. A file that an older release wrote, or that was
/// edited by hand, may have no checksum; it must then end with a line break.
pub(crate) fn verify(file: &str) -> Result<&str, StoreError> {
    let damaged = |why: &str| Err(StoreError::Damaged(why.to_owned()));
    match file.strip_prefix(PREFIX).map(|rest| rest.split_once('\n')) {
        Some(Some((line, text))) if line.starts_with(&checksum(text)) => Ok(text),
        Some(_) => damaged("it does not match the checksum in line 1 (delete that line if you have edited the file)"),
        None if file.is_empty() || file.ends_with('\n') => Ok(file),
        None => damaged("its last line has no line break, so it may be truncated"),
    }
}

/// Reads the separate `file` in which a linked site keeps a version for each dynamic record. Returns those versions if
/// the file is intact and belongs to these `records`, whose checksum it begins with.
pub(crate) fn versions_of<'a>(records: &str, file: &'a str) -> Option<&'a str> {
    let (line, versions) = verify(file).ok()?.split_once('\n')?;
    (line.trim() == checksum(records)).then_some(versions)
}

/// Returns the CRC-32 of `text` as eight hexadecimal digits. LF and CRLF line breaks give the same result.
pub(crate) fn checksum(text: &str) -> String {
    let mut hasher = crc32fast::Hasher::new();
    for line in text.lines() {
        hasher.update(line.as_bytes());
        hasher.update(b"\n");
    }
    format!("{:08x}", hasher.finalize())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a.example.com. 60 IN A 192.0.2.123\nb.example.com. 60 IN A 192.0.2.124\n";

    #[test]
    fn versions_belong_to_their_records_whatever_the_line_breaks_are() {
        let file = add(&format!("{}\n=1 0\n", checksum(TEXT))).replace('\n', "\r\n");
        assert_eq!([TEXT, ""].map(|records| versions_of(records, &file)), [Some("=1 0\r\n"), None]);
    }

    #[test]
    fn every_truncation_that_loses_data_is_noticed() {
        let file = add(TEXT);
        assert_eq!(verify(&file), Ok(TEXT));
        assert!(verify(&file.replace('\n', "\r\n")).is_ok());
        for length in 1..file.len() - 1 {
            assert!(verify(&file[..length]).is_err(), "{length}");
        }
    }

    #[test]
    fn a_file_without_a_checksum_must_end_with_a_whole_line() {
        assert_eq!(verify(TEXT), Ok(TEXT));
        assert!(verify(&TEXT[..TEXT.len() - 2]).is_err());
    }
}
