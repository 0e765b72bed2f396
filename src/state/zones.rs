//! Stores a copy of each zone as it was last served. If its master file changes while mcdns is down, the next start
//! compares the two to compute an incremental transfer (RFC 1995).
//!
//! ```text
//!   ; mcdns-zone 1 2026112101 0f3c…      version, serial, digest
//!   ; 5d2c0a17                           CRC-32 of all other lines; earlier releases do not write it
//!   example.com. 3600 IN SOA …           a master file
//! ```
//!
//! A copy uses master file format rather than JSON lines, because that is faster to read and a zone may have a million
//! names. A copy that does not match its digest is not used. A new copy is written to a temporary file and then
//! renamed. The copy of a zone that is no longer served is kept, in case the zone is served again.

use std::{
    fmt,
    fs::{self, File},
    io::{self, BufRead as _, BufReader, BufWriter, Write},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use mcdns_dns::{OwnerName, Serial};
use mcdns_engine::zone_digest;
use mcdns_zone::{AuthoritativeZone, Snapshot, Zone, assembly, master};

use crate::{StateWarning, files, lines::ReadError};

/// How the first line begins, up to the serial.
const HEADER: &str = "; mcdns-zone 1 ";
/// A placeholder for the checksum line, which is overwritten once the rest of the file is written.
const NO_CHECKSUM: &str = "; 00000000\n";
/// Maximum length of the first line in octets: `HEADER`, a serial and a digest.
const HEADER_OCTETS: u64 = 80;
/// Maximum length of a file name. It leaves room for a temporary suffix within the usual limit of 255 octets.
const LONGEST_NAME: usize = 240;

/// Where the copy of a zone is.
pub(crate) fn path(directory: &Path, apex: &OwnerName) -> PathBuf {
    path_of_kind(directory, "zone", apex)
}

/// The file of this kind for a zone.
pub(crate) fn path_of_kind(directory: &Path, kind: &str, apex: &OwnerName) -> PathBuf {
    let mut name = format!("{kind}-");
    for letter in apex.to_string().chars() {
        // Escape other characters, so that no zone name can refer to another directory or state file.
        match letter {
            'a'..='z' | '0'..='9' | '-' | '_' | '.' => name.push(letter),
            other => name.extend(other.to_string().bytes().map(|octet| format!("%{octet:02x}"))),
        }
    }
    if name.len() > LONGEST_NAME {
        // Shorten the name and add a hash. If two zones still collide, they overwrite each other's copy, and reading
        // rejects a copy with the wrong apex.
        let hash = crc32fast::hash(apex.as_wire());
        name.truncate(LONGEST_NAME - 9);
        name.extend(format!("~{hash:08x}").chars());
    }
    directory.join(name)
}

/// Writes the copy; the old one stays until this is complete.
pub(crate) fn write(path: &Path, zone: &AuthoritativeZone, digest: u128) -> io::Result<()> {
    if let Err(newer @ ReadError::Newer(_)) = read_head(path) {
        return Err(io::Error::other(files::refuse(path, &newer).reason));
    }
    let temporary = files::with_suffix(path, ".new");
    let first = format!("{HEADER}{} {digest:032x}\n", zone.soa().serial);
    let out = BufWriter::with_capacity(256 << 10, files::create(&temporary)?);
    let mut out = ChecksumWriter { out, checksum: crc32fast::Hasher::new(), error: None };
    out.checksum.update(first.as_bytes());
    write!(out.out, "{first}{NO_CHECKSUM}")?;
    if write_text(&mut out, zone).is_err() {
        return Err(out.error.unwrap_or_else(|| io::ErrorKind::InvalidData.into()));
    }
    let file = out.out.into_inner().map_err(io::IntoInnerError::into_error)?;
    file.write_all_at(checksum_line(out.checksum).as_bytes(), first.len() as u64)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    path.parent().map_or(Ok(()), files::sync_directory)
}

fn write_text(out: &mut impl fmt::Write, zone: &AuthoritativeZone) -> fmt::Result {
    master::write(out, zone.soa(), zone.apex(), std::iter::empty())?;
    for (owner, entry) in zone.entries() {
        for rrset in &entry.rrsets {
            for data in rrset.data() {
                master::write_record(out, &owner, rrset.ttl, rrset.record_type, data)?;
            }
        }
    }
    Ok(())
}

fn checksum_line(checksum: crc32fast::Hasher) -> String {
    format!("; {:08x}\n", checksum.finalize())
}

/// Verifies the checksums of all copies at startup, while a damaged copy can still be rewritten. Otherwise damage would
/// be found only when the copy is needed.
pub(crate) fn verify_all(directory: &Path, warnings: &mut Vec<StateWarning>) {
    let is_copy = |name: &str| name.starts_with("zone-") && !name.contains(".damaged-");
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        // Skip files that end in `.new`, which may be left by an interrupted write. The copy of a zone under the TLD
        // `new` is skipped too, and is checked when it is read.
        if entry.file_name().to_str().is_some_and(is_copy)
            && path.extension().is_none_or(|suffix| suffix != "new")
            && let Err(refusal) = verify(&path)
        {
            warnings.push(files::refuse(&path, &refusal));
        }
    }
}

fn verify(path: &Path) -> Result<(), ReadError> {
    let (first, mut input) = read_head(path)?;
    let mut second = Vec::new();
    io::Read::take(&mut input, 4096).read_until(b'\n', &mut second)?;
    if str::from_utf8(&second).is_ok_and(|line| !line.starts_with(';') && line.contains(" IN SOA ")) {
        // Copies from earlier releases have no checksum line. Their digest is checked when they are read.
        return Ok(());
    }
    let mut checksum = crc32fast::Hasher::new();
    checksum.update(first.as_bytes());
    while let chunk @ [_, ..] = input.fill_buf()? {
        checksum.update(chunk);
        let length = chunk.len();
        input.consume(length);
    }
    if second == checksum_line(checksum).as_bytes() { Ok(()) } else { Err(refusal("is damaged")) }
}

/// Validates the first line, and returns it with a reader for the rest of the file.
fn read_head(path: &Path) -> Result<(String, BufReader<File>), ReadError> {
    if !fs::metadata(path)?.is_file() {
        return Err(refusal("is not a regular file"));
    }
    let (mut input, mut first) = (BufReader::new(File::open(path)?), Vec::new());
    io::Read::take(&mut input, HEADER_OCTETS).read_until(b'\n', &mut first)?;
    let first = String::from_utf8_lossy(&first).into_owned();
    let version = first.strip_prefix("; mcdns-zone ").and_then(|rest| rest.split_whitespace().next()?.parse().ok());
    match version {
        Some(version @ 2..) => Err(ReadError::Newer(version)),
        _ if parse_header(&first).is_some() => Ok((first, input)),
        _ => Err(refusal("has no valid first line")),
    }
}

fn refusal(reason: &str) -> ReadError {
    ReadError::Unusable(format!("the copy of the zone {reason}"))
}

/// Serial and digest in the first line.
pub(crate) fn serial_and_digest(path: &Path) -> Option<(Serial, u128)> {
    parse_header(&read_head(path).ok()?.0)
}

fn parse_header(line: &str) -> Option<(Serial, u128)> {
    let (serial, digest) = line.strip_prefix(HEADER)?.trim_end().split_once(' ')?;
    Some((Serial(serial.parse().ok()?), u128::from_str_radix(digest, 16).ok()?))
}

/// Reads the copy of a zone. An unusable copy is set aside.
pub(crate) fn read(
    path: &Path,
    apex: &OwnerName,
    warnings: &mut Vec<StateWarning>,
) -> Option<(Arc<AuthoritativeZone>, u128)> {
    match parse_copy(path, apex) {
        Ok(read) => read,
        Err(refusal) => {
            warnings.push(files::refuse(path, &refusal));
            None
        }
    }
}

fn parse_copy(path: &Path, apex: &OwnerName) -> Result<Option<(Arc<AuthoritativeZone>, u128)>, ReadError> {
    match read_head(path) {
        Err(ReadError::Unreadable(error)) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        head => drop(head?),
    }
    let octets = fs::read(path)?;
    let text = String::from_utf8(octets).map_err(|_| refusal("is not UTF-8 text"))?;
    let first = text.lines().next().unwrap_or_default();
    let (serial, digest) = parse_header(first).ok_or_else(|| refusal("has no valid first line"))?;
    let name: Arc<str> = path.display().to_string().into();
    let (records, _) = master::read(&text, &name, apex, &mut master::refuse_includes);
    drop(text);
    let zone = assembly::assemble(apex, records).0.and_then(|contents| Snapshot::default().with_zone(&contents).ok());
    let zone = zone.as_ref().and_then(|snapshot| snapshot.zone(apex)).and_then(Zone::authoritative).map(Arc::clone);
    match zone {
        Some(zone) if zone.soa().serial == serial && zone_digest(&zone) == digest => Ok(Some((zone, digest))),
        _ => Err(refusal("is damaged")),
    }
}

/// Writes text to a file, and keeps the I/O error, which `fmt` cannot return.
struct ChecksumWriter<W> {
    out: W,
    checksum: crc32fast::Hasher,
    error: Option<io::Error>,
}

impl<W: Write> fmt::Write for ChecksumWriter<W> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.checksum.update(text.as_bytes());
        self.out.write_all(text.as_bytes()).map_err(|error| {
            self.error = Some(error);
            fmt::Error
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Area, HistoryLimits, StateDirectory};

    fn zone(apex: &str, records: &str) -> Arc<AuthoritativeZone> {
        let apex = OwnerName::parse(apex).expect("a name");
        let text = format!("@ 60 IN SOA ns1 hostmaster 7 3600 600 604800 30\n@ 60 IN NS ns1\n{records}");
        let (records, _) = master::read(&text, &"zone".into(), &apex, &mut master::refuse_includes);
        let contents = assembly::assemble(&apex, records).0.expect("a zone");
        let snapshot = Snapshot::default().with_zone(&contents).expect("a snapshot");
        let Some(Zone::Authoritative(zone)) = snapshot.zone(&apex) else { panic!("no zone") };
        Arc::clone(zone)
    }

    fn state(directory: &Path) -> StateDirectory {
        StateDirectory::recover(directory, HistoryLimits::default()).expect("opened").0
    }

    const RECORDS: &str = "ns1 60 IN A 192.0.2.1\n*.w 60 IN TXT \"a\\\"b;\\200\" \"\"\nd 60 IN NS x.d\nx.d 5 IN AAAA ::1\n\
        u 60 IN TYPE65280 \\# 3 0a0b0c\n\\@\\;\\000 60 IN MX 5 .\n";

    #[test]
    fn a_zone_copy_round_trips() {
        let dir = tempfile::tempdir().expect("a directory");
        let state = state(dir.path());
        for apex in ["example.com", ".", "a\\/b.example"] {
            let zone = zone(apex, RECORDS);
            let digest = zone_digest(&zone);
            assert_eq!(state.zone_mark(zone.apex()), None);
            assert!(state.write_zone(&zone, digest));
            assert_eq!(state.zone_mark(zone.apex()), Some((Serial(7), digest)));
            let mut warnings = Vec::new();
            let (copy, copied) = state.read_zone(zone.apex(), &mut warnings).expect("a copy");
            assert_eq!((zone_digest(&copy), copied, warnings.len()), (digest, digest, 0));
            assert_eq!((copy.soa(), copy.node_count()), (zone.soa(), zone.node_count()));
        }
        assert!(dir.path().join("zone-example.com").is_file());
        assert!(dir.path().join("zone-a%2fb.example").is_file());
    }

    #[test]
    fn damage_anywhere_is_noticed_and_set_aside() {
        let dir = tempfile::tempdir().expect("a directory");
        let state = state(dir.path());
        let zone = zone("example.com", RECORDS);
        let path = dir.path().join("zone-example.com");
        assert!(state.write_zone(&zone, zone_digest(&zone)));
        let original = fs::read(&path).expect("read");
        let cut = original.len() / 2;
        let changed = String::from_utf8(original.clone()).expect("text").replace("192.0.2.1", "192.0.2.2").into_bytes();
        let cases =
            [changed, original[..cut].to_vec(), Vec::new(), b"\xff\xfe".to_vec(), original[HEADER.len()..].to_vec()];
        for (number, damaged) in cases.into_iter().enumerate() {
            fs::write(&path, damaged).expect("written");
            let mut warnings = Vec::new();
            assert!(state.read_zone(zone.apex(), &mut warnings).is_none(), "{number}");
            assert!(warnings[0].reason.contains("set aside as"), "{number}: {warnings:?}");
            assert!(!path.exists(), "{number}");
        }
    }

    #[test]
    fn damage_is_reported_at_the_start_although_no_copy_is_needed() {
        let dir = tempfile::tempdir().expect("a directory");
        let (zone, path) = (zone("example.com", RECORDS), dir.path().join("zone-example.com"));
        write(&path, &zone, zone_digest(&zone)).expect("written");
        let original = fs::read(&path).expect("read");
        let reports = |content: &[u8]| {
            fs::write(&path, content).expect("written");
            let mut warnings = Vec::new();
            verify_all(dir.path(), &mut warnings);
            warnings.len()
        };
        assert_eq!(reports(&original), 0);
        for at in 0..original.len() {
            let mut flipped = original.clone();
            flipped[at] ^= 1 << (at % 8);
            assert_eq!((reports(&flipped), reports(&original[..at])), (1, 1), "at {at}");
        }
    }

    #[test]
    fn a_copy_of_a_newer_format_is_neither_moved_nor_replaced() {
        let dir = tempfile::tempdir().expect("a directory");
        let (zone, path) = (zone("example.com", RECORDS), dir.path().join("zone-example.com"));
        fs::write(&path, "; mcdns-zone 2\n").expect("written");
        let state = state(dir.path());
        assert!(state.read_zone(zone.apex(), &mut Vec::new()).is_none() && !state.write_zone(&zone, 1));
        assert!(matches!(&state.warnings()[..], [one] if one.reason.contains("newer")), "{:?}", state.warnings());
        assert_eq!(fs::read_to_string(&path).expect("read"), "; mcdns-zone 2\n");
    }

    #[test]
    fn a_copy_that_cannot_be_written_is_a_problem_until_it_can() {
        let dir = tempfile::tempdir().expect("a directory");
        let state = state(dir.path());
        let zone = zone("example.com", RECORDS);
        let obstacle = dir.path().join("zone-example.com.new");
        fs::create_dir(&obstacle).expect("a directory");
        assert!(!state.write_zone(&zone, 1));
        let areas = |state: &StateDirectory| {
            state.status().problems.iter().map(|problem| problem.area).filter(|area| *area == Area::Zones).count()
        };
        assert_eq!(areas(&state), 1);
        fs::remove_dir(&obstacle).expect("removed");
        assert!(state.write_zone(&zone, 1));
        assert_eq!(areas(&state), 0);
    }

    #[test]
    fn long_zone_names_fit_the_file_name_limit() {
        let longest = ["\\200".repeat(63).as_str(); 3].join(".");
        let name = path(Path::new("."), &OwnerName::parse(&longest).expect("a name"));
        assert!(name.file_name().expect("a name").len() <= LONGEST_NAME);
    }
}
