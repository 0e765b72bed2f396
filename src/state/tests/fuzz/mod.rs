//! Fuzzes the state directory: whatever the damage, only the damaged lines are lost.
//!
//! A model gives the expected state: a line is recovered if it appears unchanged anywhere in its file.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    ops::Bound,
    path::Path,
    sync::Arc,
    time::Duration,
};

use bolero::produce;
use fuzzing::check;
use mcdns_dns::{OwnerName, RecordType, Rrset, Serial, Soa};
use mcdns_model::{HostAddressesFact, Object, ObjectKey, Observation, Resource, Timestamp, stored::StoredObject};
use mcdns_state::{Change, HistoryLimits, Published, StateDirectory};
use mcdns_zone::ZoneDifference;
use serde::Deserialize;

/// Generous enough for a busy machine.
const TIMEOUT: Duration = Duration::from_mins(1);
/// The checkpoint and the journals, in the order in which they are read.
const OBSERVATIONS: [&str; 3] = ["observations.checkpoint", "observations.journal-old", "observations.journal"];
const HISTORY: &str = "history-00000001";
const DIFFERENCES: &str = "differences-00000001";
const SERIALS: &str = "serials";
/// Unix time of the first start, and of the one after the damage.
const FIRST: u32 = 1_700_000_000;
const LATER: u32 = 1_800_000_000;

/// A line of the checkpoint or a journal: an object, or a JSON value saved under a key (a note).
#[derive(Deserialize)]
enum Line {
    #[serde(rename = "object")]
    Object(ObjectKey, Option<Box<StoredObject>>),
    #[serde(rename = "note")]
    Note(String, serde_json::Value),
}

type Files = BTreeMap<String, Vec<u8>>;
/// One mutation: file, kind, offset, length and octet.
type Damage = (u8, u8, u32, u16, u8);

#[test]
fn only_damaged_lines_are_lost() {
    let (original, served) = write_all();
    let directory = directory();
    let path = directory.path().join("state");
    let damages = produce::<Vec<Damage>>().with().len(0..5_usize);
    check!(60, damages, |damages| {
        let mut files = original.clone();
        for damage in damages {
            apply(&mut files, *damage);
        }
        fs::remove_dir_all(&path).ok();
        fs::create_dir(&path).expect("created");
        for (name, content) in &files {
            fs::write(path.join(name), content).expect("written");
        }
        let (state, recovered, warnings) = StateDirectory::recover(&path, HistoryLimits::default()).expect("it opens");
        let lines = |name: &str| undamaged(&original[name], files.get(name).map_or(&[][..], Vec::as_slice));

        let (mut objects, mut notes) = (BTreeMap::new(), BTreeMap::new());
        for line in OBSERVATIONS.iter().flat_map(|name| lines(name)) {
            match read(line) {
                Line::Object(key, Some(object)) => drop(objects.insert(key.clone(), object.open(&key))),
                Line::Object(key, None) => drop(objects.remove(&key)),
                Line::Note(key, serde_json::Value::Null) => drop(notes.remove(&key)),
                Line::Note(key, value) => drop(notes.insert(key, value)),
            }
        }
        assert_eq!(recovered.objects, objects.into_iter().collect::<Vec<_>>());
        assert_eq!(recovered.notes, notes);

        let changes: Vec<Change> = lines(HISTORY).into_iter().map(read).collect();
        let known: Vec<Change> =
            recovered.history.latest(usize::MAX).iter().rev().map(|change| (**change).clone()).collect();
        assert_eq!(known, changes);

        let mut chain: Vec<Published> = Vec::new();
        for published in lines(DIFFERENCES).into_iter().map(read::<Published>) {
            let follows = |last: &Published| last.difference.to.serial == published.difference.from.serial;
            if published.begins || !chain.last().is_some_and(follows) {
                chain.clear();
            }
            chain.push(published);
        }
        let known = recovered.differences.get(&apex()).cloned().unwrap_or_default();
        assert_eq!(known.differences, chain.iter().map(|published| published.difference.clone()).collect::<Vec<_>>());
        assert_eq!(known.digest, chain.last().map_or(0, |last| last.digest));

        // The serial never decreases, whatever is lost.
        let serial = recovered.serials.serial_at_start(&apex(), 7, LATER);
        assert!(serial >= served, "{serial} after {served}");

        // Any damage must cause a warning. Appending a copy of a valid line does not count as damage.
        let is_sound = |(name, content): (&String, &Vec<u8>)| {
            let count = content.split_inclusive(|octet| *octet == b'\n').count();
            content.len() >= original[name].len() && undamaged(&original[name], content).len() + 1 == count
        };
        assert!(!warnings.is_empty() || files.iter().all(is_sound), "unreported damage");

        // The directory stays usable: a new change survives the next restart.
        let key = ObjectKey::host_addresses("later");
        state.record_objects(&[observation("later", Some(1))]);
        state.shutdown().expect("a clean shutdown");
        let (_state, again, _) = StateDirectory::recover(&path, HistoryLimits::default()).expect("it opens");
        let mut expected: BTreeMap<_, _> = recovered.objects.into_iter().collect();
        expected.extend(observation("later", Some(1)).object.map(|object| (key, object)));
        assert_eq!(again.objects, expected.into_iter().collect::<Vec<_>>());
    });
}

/// Creates a temporary directory, on tmpfs if available, because syncing to a disk is slow.
pub(crate) fn directory() -> tempfile::TempDir {
    let memory = Path::new("/dev/shm");
    let made = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() };
    made.expect("a directory")
}

/// All files of a directory that was used three times, and the serial that was served last.
fn write_all() -> (Files, Serial) {
    let directory = directory();
    let path = directory.path();
    let mut served = Serial(0);
    drop(StateDirectory::recover(path, HistoryLimits::default()).expect("it opens"));
    let empty_journal = fs::read(path.join(OBSERVATIONS[2])).expect("read");
    for (run, name) in (0_u16..).zip(OBSERVATIONS) {
        let (state, recovered, warnings) = StateDirectory::recover(path, HistoryLimits::default()).expect("it opens");
        assert_eq!(warnings, []);
        for number in 0..6 {
            let content = (number != run).then_some(run * 10 + number);
            state.record_objects(&[observation(&format!("object-{number}"), content)]);
            state.record_note(&format!("note-{}", number % 4), serde_json::json!({"run": run, "number": number}));
            recovered.history.record(change(u64::from(run * 10 + number)));
            state.record_difference(published(u32::from(run * 6 + number)));
            // Flush, so that each change gets its own line, in order.
            state.flush(TIMEOUT).expect("flushed");
        }
        state.record_note("note-0", serde_json::Value::Null);
        recovered.serials.serial_at_start(&apex(), 7, FIRST);
        served = recovered.serials.advance(&apex()).expect("a serial");
        recovered.serials.note_digest(&apex(), 7);
        state.shutdown().expect("a clean shutdown");
        drop(state);
        // Keep this run's journal to serve as the checkpoint or the old journal, which have the same format. The next
        // run starts with an empty journal.
        if run < 2 {
            let (journal, kept) = (path.join(OBSERVATIONS[2]), path.join(format!("kept-{name}")));
            fs::rename(&journal, kept).expect("renamed");
            fs::write(journal, &empty_journal).expect("written");
        }
    }
    for name in &OBSERVATIONS[..2] {
        fs::rename(path.join(format!("kept-{name}")), path.join(name)).expect("renamed");
    }
    let names = [&OBSERVATIONS[..], &[HISTORY, DIFFERENCES, SERIALS]].concat();
    (names.iter().map(|name| ((*name).to_owned(), content(path, name))).collect(), served)
}

fn content(path: &Path, name: &str) -> Vec<u8> {
    let content = fs::read(path.join(name)).expect(name);
    assert!(content.split(|octet| *octet == b'\n').count() > 2, "{name} has something in it");
    content
}

fn apply(files: &mut Files, (file, kind, at, length, octet): Damage) {
    let index = usize::from(file) % files.len();
    let Some(content) = files.values_mut().nth(index) else { return };
    if content.is_empty() {
        return;
    }
    let at = at as usize % content.len();
    let end = (at + usize::from(length) % 300).min(content.len());
    match kind % 9 {
        0 => content[at] = octet,
        1 => content[at] ^= 1 << (octet % 8),
        2 => content.truncate(at),
        3 => drop(content.drain(at..end)),
        4 => content[at..end].fill(0),
        5 => content.insert(at, octet),
        // Duplicate a range of octets.
        6 => {
            let piece = content[at..end].to_vec();
            content.extend(piece);
        }
        // Duplicate a line.
        7 => {
            let lines: Vec<&[u8]> = content.split_inclusive(|octet| *octet == b'\n').collect();
            let line = lines[at % lines.len()].to_vec();
            content.extend(line);
        }
        _ => content.extend([octet, b'\n', b'{', octet]),
    }
}

/// Returns the original lines that are intact in the damaged file, in its order.
fn undamaged<'f>(original: &'f [u8], damaged: &[u8]) -> Vec<&'f [u8]> {
    let written: BTreeSet<&[u8]> =
        original.split(|octet| *octet == b'\n').skip(1).filter(|line| line.len() > 9).collect();
    let line_at = |at: usize| {
        written
            .range::<[u8], _>((Bound::Unbounded, Bound::Included(&damaged[at..])))
            .next_back()
            .filter(|line| damaged[at..].starts_with(line))
            .copied()
    };
    (0..damaged.len()).filter_map(line_at).collect()
}

/// Parses the JSON after the checksum of a line.
fn read<'l, T: Deserialize<'l>>(line: &'l [u8]) -> T {
    serde_json::from_slice(&line[9..]).expect("a line that was written")
}

fn apex() -> OwnerName {
    "example.com".parse().expect("a name")
}

fn observation(name: &str, content: Option<u16>) -> Observation {
    let resource =
        |content: u16| Resource::HostAddresses(HostAddressesFact { addresses: Vec::new(), ttl: Some(content.into()) });
    let object = content.map(|content| Arc::new(Object::new(resource(content))));
    Observation { key: ObjectKey::host_addresses(name), object }
}

fn change(generation: u64) -> Change {
    let owner = "www.example.com".parse().expect("a name");
    let before = vec![address(1)];
    let reason = format!("number {generation}");
    Change { at: Timestamp(1_700_000_000_000), generation, apex: apex(), owner, before, after: Vec::new(), reason }
}

fn published(serial: u32) -> Published {
    let name = |text: &str| text.parse::<OwnerName>().expect("a name");
    let soa = |serial: u32| Soa {
        primary: name("ns1.example.com"),
        contact: name("hostmaster.example.com"),
        serial: Serial(serial),
        refresh: 1,
        retry: 1,
        expire: 1,
        negative_ttl: 1,
        ttl: 1,
    };
    let added = vec![(name("www.example.com"), address(2))];
    let (from, to) = (soa(serial), soa(serial + 1));
    let difference = Arc::new(ZoneDifference { apex: apex(), from, to, removed: Vec::new(), added });
    Published { difference, digest: u128::from(serial) << 70, begins: serial.is_multiple_of(7) }
}

fn address(last: u8) -> Rrset {
    Rrset::new(RecordType::A, 180, vec![Box::new([192, 0, 2, last])])
}
