//! Allocates SOA serials that never go backwards (RFC 1982), even after a crash.
//!
//! For each zone, the disk holds a *reservation*: the highest serial that may be served. It is set 1,000 ahead, so only
//! one change in a thousand needs a write. A clean shutdown replaces it with the exact serial and the digest of the
//! zone's content.
//!
//! | at the start | serial |
//! |---|---|
//! | the zone was never seen | Unix time |
//! | clean shutdown, same content | the same serial: secondaries have nothing to fetch |
//! | clean shutdown, other content | one more |
//! | crash | one more than was reserved |
//! | no file is intact | 100,000 more than Unix time and than any serial that is still known |
//!
//! A damaged line could lose a reservation, so two files hold the same content, and the higher serial is used.

use std::{
    fs::File,
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use mcdns_dns::{OwnerName, Serial};
use mcdns_model::collections::SortedMap;
use serde::{Deserialize, Serialize};

use crate::{
    StateWarning,
    files::{self, Recovery},
    hex_digest,
    lines::{self, Format},
    status::{Area, StatusTracker},
};

const FORMAT: Format = Format { name: "mcdns-serials", version: 1 };
pub(crate) const SERIALS: &str = "serials";
/// The redundant second file. Earlier releases do not write it, so it may be missing or outdated.
const COPY: &str = "serials-copy";
/// How far serials skip ahead if both files are lost. This equals a hundred reservations, or just over a day of Unix
/// time.
const LOSS_MARGIN: u32 = 100_000;
/// How many serials are reserved with one write.
const RESERVATION: u16 = 1000;
/// At the start, the file is rewritten if it is longer than this, in octets, and mostly outdated.
const MIN_REWRITE: u64 = 64 << 10;

/// One line of a file; the highest serial of an apex counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct SerialEntry {
    apex: OwnerName,
    /// The highest serial that may have been served.
    reserved: Serial,
    /// The digest of the zone's content. Set only by a clean shutdown, which stores the exact serial in `reserved`.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "hex_digest")]
    digest: Option<u128>,
}

/// The serials of all zones, kept on disk if there is a state directory.
#[derive(Debug)]
pub struct Serials {
    inner: Mutex<Inner>,
}

#[derive(Debug)]
struct Inner {
    table: SerialTable,
    files: Vec<SerialFile>,
    status: Arc<StatusTracker>,
}

impl Serials {
    /// Serials without a state directory: every start begins at Unix time.
    pub fn in_memory() -> Self {
        Self { inner: Mutex::new(Inner { table: SerialTable::default(), files: Vec::new(), status: Arc::default() }) }
    }

    /// Reads the files; damage becomes warnings and is repaired. `published` has serials that are known to have been
    /// served, in case no file is intact.
    pub(crate) fn recover(
        directory: &Path,
        published: impl IntoIterator<Item = (OwnerName, Serial)>,
        status: Arc<StatusTracker>,
        warnings: &mut Vec<StateWarning>,
    ) -> Self {
        let (mut table, mut files) = (SerialTable::default(), Vec::new());
        let (mut any_exists, mut any_intact, mut is_damaged) = (false, false, false);
        let mut contents = Vec::new();
        for name in [SERIALS, COPY] {
            let (path, mut entries) = (directory.join(name), Vec::new());
            let found = files::recover(&path, FORMAT, warnings, |line| {
                entries.push(serde_json::from_slice(line.json).map_err(|error| format!("not understood: {error}"))?);
                Ok(())
            });
            entries.iter().cloned().for_each(|entry| table.remember(entry));
            any_exists |= !matches!(found, Recovery::Missing);
            let mut file = SerialFile { path, file: None, length: 0 };
            match found {
                Recovery::Newer => continue,
                Recovery::Read(opened, summary) if summary.undamaged => {
                    any_intact = true;
                    let mostly_outdated = summary.length > MIN_REWRITE && entries.len() > 2 * table.zones.len();
                    (file.file, file.length) = ((!mostly_outdated).then_some(opened), summary.length);
                }
                Recovery::Missing if name == SERIALS && directory.join(COPY).exists() => {
                    warnings.push(files::missing(&file.path));
                }
                Recovery::Missing => {}
                Recovery::Read(..) | Recovery::SetAside => is_damaged = true,
            }
            contents.push(entries);
            files.push(file);
        }
        if !any_intact {
            let mut any_published = false;
            for (apex, reserved) in published {
                table.remember(SerialEntry { apex, reserved, digest: None });
                any_published = true;
            }
            table.reservations_lost = any_exists || any_published;
            for zone in table.zones.values_mut() {
                (zone.reserved, zone.digest) = (zone.reserved.map(skip), None);
            }
        }
        let mut inner = Inner { table, files, status };
        // Repair the files only if one was intact. Otherwise they are rewritten with the first new reservation, which
        // includes `LOSS_MARGIN`.
        if any_intact && (is_damaged || contents.first() != contents.last()) {
            inner.files.iter_mut().for_each(|file| file.file = None);
            inner.write_files(&[]);
        }
        Self { inner: Mutex::new(inner) }
    }

    /// Returns the initial serial for a zone whose content has this digest.
    ///
    /// If the zone is already being served, returns its current serial.
    pub fn serial_at_start(&self, apex: &OwnerName, digest: u128, now_unix: u32) -> Serial {
        self.serials_at_start([(apex.clone(), digest)], now_unix)
            .first()
            .map_or(Serial(now_unix), |(_, serial)| *serial)
    }

    /// Like [`Serials::serial_at_start`], for many zones with one write for all of them.
    pub fn serials_at_start(
        &self,
        zones: impl IntoIterator<Item = (OwnerName, u128)>,
        now_unix: u32,
    ) -> Vec<(OwnerName, Serial)> {
        let mut inner = self.inner();
        let mut reservations = Vec::new();
        let serials = zones.into_iter().map(|(apex, digest)| {
            let serial = inner.table.start(&apex, digest, now_unix);
            reservations.extend(inner.table.reserve(&apex));
            (apex, serial)
        });
        let serials = serials.collect();
        inner.write(&reservations);
        serials
    }

    /// Increments and returns the serial of a zone; `None` if the zone has no initial serial yet.
    ///
    /// Returns after the reservation that covers it is on disk. If the disk fails, the serial is returned anyway so
    /// that serving continues, the state directory reports the problem, and the next change tries again.
    pub fn advance(&self, apex: &OwnerName) -> Option<Serial> {
        let mut inner = self.inner();
        let serial = inner.table.advance(apex)?;
        let reservation = inner.table.reserve(apex);
        inner.write(reservation.as_slice());
        Some(serial)
    }

    /// Continues from the serials in `before`. Used after a failed hand-over to a new process, which had the state
    /// directory for a while, although this process kept serving.
    pub fn go_on(&self, before: &Self) {
        let served: Vec<(OwnerName, Serial, Option<u128>)> = {
            let before = before.inner();
            let zones = before.table.zones.iter();
            zones.filter_map(|(apex, zone)| Some((apex.clone(), zone.current?, zone.digest))).collect()
        };
        let mut inner = self.inner();
        let mut reservations = Vec::new();
        for (apex, serial, digest) in served {
            let zone = inner.table.zones.entry(apex.clone()).or_default();
            // Only a clean shutdown stores a digest. So a zone without one was served by the other process. That
            // process may have used every serial that it reserved, so continue from its reservation.
            let reserved = zone.reserved.filter(|reserved| zone.digest.is_none() && serial < *reserved);
            (zone.current, zone.digest, zone.written) = (Some(reserved.unwrap_or(serial)), digest, false);
            reservations.extend(inner.table.reserve(&apex));
        }
        inner.write(&reservations);
    }

    /// The serial that the zone has now.
    pub fn current(&self, apex: &OwnerName) -> Option<Serial> {
        self.inner().table.zones.get(apex)?.current
    }

    /// The highest serial that the zone may have had, in this run or an earlier one.
    pub fn highest(&self, apex: &OwnerName) -> Option<Serial> {
        self.inner().table.zones.get(apex).and_then(|zone| zone.current.or(zone.reserved))
    }

    /// The digest of the zone at its current serial or, before it has one, at the last clean shutdown.
    pub fn digest(&self, apex: &OwnerName) -> Option<u128> {
        self.inner().table.zones.get(apex)?.digest
    }

    /// Raises the zone's serial to one more than `serial`, which was not allocated here, and returns the new serial.
    pub fn skip_past(&self, apex: &OwnerName, serial: Serial) -> Serial {
        self.inner().table.zones.entry(apex.clone()).or_default().current = Some(serial);
        self.advance(apex).unwrap_or(serial.next())
    }

    /// Records the digest of the zone at its current serial, for a clean shutdown to store. [`Serials::advance`] clears
    /// it.
    pub fn note_digest(&self, apex: &OwnerName, digest: u128) {
        if let Some(zone) = self.inner().table.zones.get_mut(apex).filter(|zone| zone.current.is_some()) {
            zone.digest = Some(digest);
        }
    }

    /// Writes the exact serial of each zone whose digest is known, in place of its reservation.
    pub(crate) fn finish(&self) -> io::Result<()> {
        let mut inner = self.inner();
        let entries = inner.table.shutdown_entries();
        inner.files.iter_mut().try_for_each(|file| file.rewrite(&entries))
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        // Every update leaves the table consistent, so a poisoned lock is safe to use.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    /// Writes reservations durably; those that fail are tried again with the next change.
    fn write(&mut self, reservations: &[SerialEntry]) {
        if !reservations.is_empty() && !self.write_files(reservations) {
            for entry in reservations {
                self.table.mark_unwritten(&entry.apex);
            }
        }
    }

    /// Writes reservations to both files. Returns false if either write fails.
    fn write_files(&mut self, reservations: &[SerialEntry]) -> bool {
        let mut good = true;
        for file in &mut self.files {
            // After a failed write the file's content is unknown, so rewrite it instead of appending.
            let written = if file.is_ready() { file.append(reservations) } else { file.rewrite(&self.table.entries()) };
            if let Err(error) = written {
                // Truncate any partial line, so that the next start does not report damage.
                let _ = file.file.take().map(|opened| opened.set_len(file.length));
                self.status.record_failure(Area::Serials, &file.path, &error);
                good = false;
            }
        }
        if good {
            self.status.record_success(Area::Serials);
        }
        good
    }
}

/// The serials and reservations in memory. It does no I/O.
#[derive(Debug, Default)]
struct SerialTable {
    zones: SortedMap<OwnerName, ZoneSerial>,
    /// True if reservations of earlier runs may be missing.
    reservations_lost: bool,
}

#[derive(Debug, Default)]
struct ZoneSerial {
    /// The reservation on disk, or the one that should be there.
    reserved: Option<Serial>,
    /// False while `reserved` is not on disk.
    written: bool,
    /// The serial of this run; none until the zone is started.
    current: Option<Serial>,
    /// Digest of the content at `current`, or at the clean shutdown before this run.
    digest: Option<u128>,
}

impl SerialTable {
    fn remember(&mut self, entry: SerialEntry) {
        let zone = self.zones.entry(entry.apex).or_default();
        match zone.reserved {
            Some(known) if known > entry.reserved => {}
            Some(known) if known == entry.reserved => zone.digest = zone.digest.filter(|_| zone.digest == entry.digest),
            _ => {
                *zone =
                    ZoneSerial { reserved: Some(entry.reserved), written: true, current: None, digest: entry.digest }
            }
        }
    }

    fn start(&mut self, apex: &OwnerName, digest: u128, now_unix: u32) -> Serial {
        let zone = self.zones.entry(apex.clone()).or_default();
        if let Some(current) = zone.current {
            return current;
        }
        let serial = match zone.reserved {
            known if self.reservations_lost && known.is_none_or(|known| known < skip(Serial(now_unix))) => {
                skip(Serial(now_unix))
            }
            None => Serial(now_unix),
            Some(last) if zone.digest == Some(digest) => last,
            Some(last) => last.next(),
        };
        zone.current = Some(serial);
        zone.digest = Some(digest);
        // Force a new reservation. Otherwise a crash of this run would look like the previous clean shutdown.
        zone.written = false;
        serial
    }

    fn advance(&mut self, apex: &OwnerName) -> Option<Serial> {
        let zone = self.zones.get_mut(apex)?;
        let serial = zone.current?.next();
        zone.current = Some(serial);
        zone.digest = None;
        let is_reserved = zone.reserved.is_some_and(|reserved| serial <= reserved);
        zone.written &= is_reserved;
        Some(serial)
    }

    /// A reservation to be written before the current serial is handed out; none if one is on disk.
    fn reserve(&mut self, apex: &OwnerName) -> Option<SerialEntry> {
        let zone = self.zones.get_mut(apex).filter(|zone| !zone.written)?;
        let reserved = zone.current?.advance(RESERVATION);
        zone.reserved = Some(reserved);
        zone.written = true;
        Some(SerialEntry { apex: apex.clone(), reserved, digest: None })
    }

    /// Records that a reservation could not be written.
    fn mark_unwritten(&mut self, apex: &OwnerName) {
        if let Some(zone) = self.zones.get_mut(apex) {
            zone.written = false;
        }
    }

    /// Returns the entries to store while the program runs.
    fn entries(&self) -> Vec<SerialEntry> {
        let entry = |(apex, zone): (&OwnerName, &ZoneSerial)| {
            let digest = zone.digest.filter(|_| zone.current.is_none());
            Some(SerialEntry { apex: apex.clone(), reserved: zone.reserved?, digest })
        };
        self.zones.iter().filter_map(entry).collect()
    }

    /// Returns the entries to store at a clean shutdown.
    fn shutdown_entries(&self) -> Vec<SerialEntry> {
        let entry = |(apex, zone): (&OwnerName, &ZoneSerial)| {
            // Without a digest the next start cannot tell whether the content is the same, and increments the serial.
            Some(SerialEntry { apex: apex.clone(), reserved: zone.current.or(zone.reserved)?, digest: zone.digest })
        };
        self.zones.iter().filter_map(entry).collect()
    }
}

/// One of the two files that store the reservations.
#[derive(Debug)]
struct SerialFile {
    path: PathBuf,
    /// `None` if the next write must rewrite the file.
    file: Option<File>,
    length: u64,
}

impl SerialFile {
    fn is_ready(&self) -> bool {
        let linked = |file: &File| file.metadata().is_ok_and(|metadata| metadata.nlink() > 0);
        self.file.as_ref().is_some_and(linked)
    }

    fn append(&mut self, entries: &[SerialEntry]) -> io::Result<()> {
        let content = to_lines(entries)?;
        let file = self.file.as_ref().ok_or(io::ErrorKind::NotFound)?;
        file.write_all_at(&content, self.length)?;
        file.sync_data()?;
        self.length += content.len() as u64;
        FORMAT.record_length(file, self.length);
        Ok(())
    }

    fn rewrite(&mut self, entries: &[SerialEntry]) -> io::Result<()> {
        let (file, length) = files::replace(&self.path, FORMAT, &to_lines(entries)?)?;
        (self.file, self.length) = (Some(file), length);
        Ok(())
    }
}

fn skip(serial: Serial) -> Serial {
    Serial(serial.0.wrapping_add(LOSS_MARGIN))
}

fn to_lines(entries: &[SerialEntry]) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    for entry in entries {
        lines::push_line(&mut content, entry)?;
    }
    Ok(content)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const NOW: u32 = 1_700_000_000;

    fn apex() -> OwnerName {
        "example.com".parse().expect("a name")
    }

    fn open(directory: &Path) -> Serials {
        let mut warnings = Vec::new();
        let serials = Serials::recover(directory, [], Arc::new(StatusTracker::default()), &mut warnings);
        assert_eq!(warnings, []);
        serials
    }

    /// Each row has the stored entry, the digest at startup, and the expected serial.
    #[test]
    fn the_serial_at_the_start_follows_the_table() {
        let last = |serial, digest| Some((Serial(serial), digest));
        let rows = [
            ("never seen", None, 1, NOW),
            ("clean, same content", last(42, Some(1)), 1, 42),
            ("clean, other content", last(42, Some(2)), 1, 43),
            ("not clean", last(42, None), 1, 43),
            ("clean, other content, at the wrap", last(u32::MAX, Some(2)), 1, 0),
            ("not clean, at the wrap", last(u32::MAX, None), 1, 0),
            ("a clock behind the serial changes nothing", last(NOW + 5, None), 1, NOW + 6),
        ];
        for (name, before, digest, expected) in rows {
            let mut table = SerialTable::default();
            if let Some((reserved, digest)) = before {
                table.remember(SerialEntry { apex: apex(), reserved, digest });
            }
            assert_eq!(table.start(&apex(), digest, NOW), Serial(expected), "{name}");
        }
    }

    #[test]
    fn a_reservation_is_written_once_in_a_thousand_changes() {
        for first in [NOW, u32::MAX - 1500] {
            let mut table = SerialTable::default();
            table.start(&apex(), 1, first);
            let mut on_disk = table.reserve(&apex()).expect("a first reservation").reserved;
            let mut writes = 0;
            for step in 1..=3003 {
                let serial = table.advance(&apex()).expect("started");
                assert_eq!(serial, Serial(first.wrapping_add(step)));
                if let Some(entry) = table.reserve(&apex()) {
                    assert!(entry.reserved > on_disk);
                    on_disk = entry.reserved;
                    writes += 1;
                }
                assert!(serial <= on_disk, "{serial} was handed out before it was reserved up to {on_disk}");
            }
            assert_eq!(writes, 3);
        }
    }

    #[test]
    fn serials_are_not_reused_after_a_crash() {
        let directory = tempfile::tempdir().expect("a directory");
        let mut highest = None;
        for run in 0..4 {
            let serials = open(directory.path());
            let mut serial = serials.serial_at_start(&apex(), 1, NOW);
            assert!(highest.is_none_or(|highest| serial > highest), "run {run}");
            for _ in 0..1500 {
                serial = serials.advance(&apex()).expect("started");
            }
            highest = Some(serial);
        }
    }

    #[test]
    fn a_clean_shutdown_keeps_the_serial_of_unchanged_content() {
        let directory = tempfile::tempdir().expect("a directory");
        let serials = open(directory.path());
        serials.serial_at_start(&apex(), 1, NOW);
        serials.advance(&apex());
        serials.note_digest(&apex(), 2);
        serials.finish().expect("written");
        assert_eq!(open(directory.path()).serial_at_start(&apex(), 2, NOW + 99), Serial(NOW + 1));
        // The previous line started a run without shutting it down, so the next run skips its whole reservation.
        assert_eq!(open(directory.path()).serial_at_start(&apex(), 2, NOW + 99), Serial(NOW + 1002));
    }

    #[test]
    fn serial_increments_after_a_shutdown_without_digest() {
        let directory = tempfile::tempdir().expect("a directory");
        let serials = open(directory.path());
        serials.serial_at_start(&apex(), 1, NOW);
        serials.advance(&apex());
        serials.finish().expect("written");
        assert_eq!(open(directory.path()).serial_at_start(&apex(), 1, NOW), Serial(NOW + 2));
    }

    #[test]
    fn a_zone_not_served_for_one_run_keeps_its_serial() {
        let directory = tempfile::tempdir().expect("a directory");
        let serials = open(directory.path());
        serials.serial_at_start(&apex(), 1, NOW);
        serials.finish().expect("written");
        let serials = open(directory.path());
        serials.serial_at_start(&"other.example".parse().expect("a name"), 1, NOW);
        serials.finish().expect("written");
        assert_eq!(open(directory.path()).serial_at_start(&apex(), 1, NOW + 5), Serial(NOW));
    }

    #[test]
    fn serials_continue_after_another_process_held_the_directory() {
        let directory = tempfile::tempdir().expect("a directory");
        let first = open(directory.path());
        first.serial_at_start(&apex(), 1, NOW);
        let serial = first.advance(&apex()).expect("it is started");
        first.finish().expect("written");
        let again = open(directory.path());
        again.go_on(&first);
        assert_eq!(again.current(&apex()), Some(serial));
        assert_eq!(again.advance(&apex()), Some(serial.next()));
        // A crash after that does not reuse the serial.
        let later = open(directory.path()).serial_at_start(&apex(), 2, NOW);
        assert!(later > serial.next(), "{later:?}");
    }

    #[test]
    fn serials_advance_despite_a_reported_disk_failure() {
        let parent = tempfile::tempdir().expect("a directory");
        let directory = parent.path().join("state");
        let status = Arc::new(StatusTracker::default());
        let serials = Serials::recover(&directory, [], status.clone(), &mut Vec::new());
        // A regular file blocks the path of the directory.
        fs::write(&directory, "").expect("written");
        assert_eq!(serials.serial_at_start(&apex(), 1, NOW), Serial(NOW));
        assert_eq!(serials.advance(&apex()), Some(Serial(NOW + 1)));
        assert_eq!(status.problems().len(), 1);
        fs::remove_file(&directory).expect("removed");
        assert_eq!(serials.advance(&apex()), Some(Serial(NOW + 2)));
        assert!(status.problems().is_empty());
        assert_eq!(open(&directory).serial_at_start(&apex(), 1, NOW), Serial(NOW + 1003));
    }

    #[test]
    fn without_an_intact_file_serials_skip_past_the_last_published_one() {
        let directory = tempfile::tempdir().expect("a directory");
        // A serial in the form YYYYMMDDnn, which is far ahead of Unix time.
        let published = Serial(2_026_010_100);
        let serials = Serials::recover(directory.path(), [(apex(), published)], Arc::default(), &mut Vec::new());
        assert!(serials.serial_at_start(&apex(), 1, NOW) > published.advance(RESERVATION));
    }

    #[test]
    fn a_copy_that_an_earlier_release_left_outdated_is_brought_up_to_date() {
        let directory = tempfile::tempdir().expect("a directory");
        open(directory.path()).serial_at_start(&apex(), 1, NOW);
        let outdated = fs::read(directory.path().join(COPY)).expect("read");
        let served = open(directory.path()).serial_at_start(&apex(), 1, NOW).advance(RESERVATION);
        fs::write(directory.path().join(COPY), outdated).expect("written");
        drop(open(directory.path()));
        fs::remove_file(directory.path().join(SERIALS)).expect("removed");
        let serials = Serials::recover(directory.path(), [], Arc::default(), &mut Vec::new());
        assert_eq!(serials.serial_at_start(&apex(), 1, NOW), served.next());
    }

    #[test]
    fn an_unknown_zone_has_no_serial() {
        let serials = Serials::in_memory();
        assert_eq!(serials.advance(&apex()), None);
        assert_eq!(serials.serial_at_start(&apex(), 1, NOW), Serial(NOW));
        assert_eq!(serials.serial_at_start(&apex(), 2, NOW + 9), Serial(NOW), "it is served already");
        assert_eq!(serials.current(&apex()), Some(Serial(NOW)));
    }
}
