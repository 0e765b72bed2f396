//! Property test of damaged state files: intact lines survive, the serial never goes back, and the damage is reported.

use std::{collections::BTreeMap, fs, path::Path, time::Duration};

use mcdns_dns::{OwnerName, Serial};
use mcdns_model::{HostAddressesFact, ObjectKey, Observation, Resource, Timestamp};
use mcdns_state::{Change, HistoryLimits, Recovered, StateDirectory, StateWarning};
use proptest::{
    prelude::*,
    sample::Index,
    test_runner::{Config, TestRunner},
};

use crate::fuzz::directory;

const TIMEOUT: Duration = Duration::from_mins(1);
/// A fixed clock, so that only stored serials can keep the serial from decreasing.
const NOW: u32 = 1_700_000_000;
const FILES: [&str; 5] =
    ["observations.checkpoint", "observations.journal", "history-00000001", "serials", "serials-copy"];
const ITEMS: usize = 8;

#[derive(Debug, Clone)]
enum Damage {
    Flip(Index, u8),
    FlipInHeader(Index, u8),
    JoinLines(Index),
    Zero(Index, usize),
    Truncate(Index),
    TruncateAtLine(Index),
    RemoveLine(Index),
    Empty,
    Delete,
}

impl Damage {
    fn any() -> impl Strategy<Value = Self> {
        let at = any::<Index>;
        prop_oneof![
            (at(), 0..8_u8).prop_map(|(at, bit)| Self::Flip(at, bit)),
            (at(), 0..8_u8).prop_map(|(at, bit)| Self::FlipInHeader(at, bit)),
            at().prop_map(Self::JoinLines),
            (at(), 1..300_usize).prop_map(|(at, length)| Self::Zero(at, length)),
            at().prop_map(Self::Truncate),
            at().prop_map(Self::TruncateAtLine),
            at().prop_map(Self::RemoveLine),
            Just(Self::Empty),
            Just(Self::Delete),
        ]
    }

    fn apply(&self, original: &[u8]) -> Option<Vec<u8>> {
        let (lines, mut content) = (lines(original), original.to_vec());
        let start = |line: usize| lines[..line].concat().len();
        match self {
            Self::Flip(at, bit) => content[at.index(original.len())] ^= 1 << bit,
            Self::FlipInHeader(at, bit) => content[at.index(lines[0].len())] ^= 1 << bit,
            Self::JoinLines(at) => content[start(at.index(lines.len()) + 1) - 1] = b'*',
            Self::Zero(at, length) => content[at.index(original.len())..].iter_mut().take(*length).for_each(|o| *o = 0),
            Self::Truncate(at) => content.truncate(at.index(original.len())),
            Self::TruncateAtLine(at) => content.truncate(start(at.index(lines.len()))),
            Self::RemoveLine(at) => drop(content.drain(start(at.index(lines.len()))..start(at.index(lines.len()) + 1))),
            Self::Empty => content.clear(),
            Self::Delete => return None,
        }
        Some(content)
    }
}

#[test]
fn any_damage_is_reported_and_only_damaged_lines_are_lost() {
    let (original, served) = crashed_directory();
    let config = Config { cases: scale::cases(200), failure_persistence: None, ..Config::default() };
    let damages = prop::collection::btree_map(prop::sample::select(&FILES[..]), Damage::any(), 1..4);
    let outcome = TestRunner::new(config).run(&damages, |damages| {
        let directory = directory();
        let mut remains = Vec::new();
        for (name, content) in &original {
            let Some(content) = damages.get(name).map_or(Some(content.clone()), |damage| damage.apply(content)) else {
                continue;
            };
            fs::write(directory.path().join(name), &content).expect("written");
            remains.extend(content);
        }
        let is_intact = |item: &String| {
            let line =
                original.values().flat_map(|content| lines(content)).find(|line| contains(line, item.as_bytes()));
            contains(&remains, line.expect("it was written").trim_ascii_end())
        };
        let all = (0..ITEMS).flat_map(|number| [format!("change-{number}"), format!("object-{number}")]);
        let mut expected: Vec<String> = all.filter(is_intact).collect();
        expected.sort();

        let (state, recovered, warnings) = open(directory.path());
        prop_assert_eq!(items(&recovered), &expected[..]);
        // A deletion is detected only if a remaining file implies that the deleted file existed.
        for (name, damage) in &damages {
            let is_implied = damages.len() == 1 && (name.starts_with("observations") || *name == "serials");
            let is_reported = warnings.iter().any(|warning| warning.file.ends_with(name));
            prop_assert!(is_reported || matches!(damage, Damage::Delete) && !is_implied, "{name}: {warnings:?}");
            prop_assert_eq!(is_reported, state.status().problems.iter().any(|problem| problem.path.ends_with(name)));
        }
        let serial = recovered.serials.serial_at_start(&apex(), 7, NOW);
        let has_no_trace =
            ["serials", "serials-copy"].iter().all(|name| matches!(damages.get(name), Some(Damage::Delete)));
        prop_assert!(serial > served || has_no_trace, "{serial} after {served}");

        // Opening the directory has repaired it. A second restart must recover the same items.
        state.flush(TIMEOUT).expect("flushed");
        drop(state);
        let (_state, again, _) = open(directory.path());
        prop_assert_eq!(items(&again), expected);
        prop_assert!(again.serials.serial_at_start(&apex(), 7, NOW) > serial);
        Ok(())
    });
    outcome.expect("the properties hold");
}

/// The files after several crashes, and the last serial that was served.
fn crashed_directory() -> (BTreeMap<&'static str, Vec<u8>>, Serial) {
    let directory = directory();
    let mut served = Serial(0);
    for number in 0..ITEMS {
        if number == ITEMS / 2 {
            // An old journal makes the next start write a checkpoint.
            let journal = directory.path().join("observations.journal");
            fs::rename(&journal, journal.with_extension("journal-old")).expect("renamed");
        }
        let (state, recovered, warnings) = open(directory.path());
        assert_eq!(warnings, []);
        while number == ITEMS / 2 && state.status().checkpoints == 0 {
            assert_eq!(state.status().problems, []);
            std::thread::yield_now();
        }
        let key = ObjectKey::host_addresses(&format!("object-{number}"));
        let resource = Resource::HostAddresses(HostAddressesFact { addresses: Vec::new(), ttl: None });
        state.record_objects(&[Observation::new(key, resource)]);
        recovered.history.record(Change {
            at: Timestamp(0),
            generation: 1,
            apex: apex(),
            owner: apex(),
            before: Vec::new(),
            after: Vec::new(),
            reason: format!("change-{number}"),
        });
        recovered.serials.serial_at_start(&apex(), 7, NOW);
        served = recovered.serials.advance(&apex()).expect("started");
    }
    (FILES.into_iter().map(|name| (name, fs::read(directory.path().join(name)).expect(name))).collect(), served)
}

fn items(recovered: &Recovered) -> Vec<String> {
    let objects = recovered.objects.iter().map(|(key, _)| key.name.to_string());
    let changes = recovered.history.latest(usize::MAX).into_iter().map(|change| change.reason.clone());
    let mut items: Vec<String> = objects.chain(changes).collect();
    items.sort();
    items
}

fn open(path: &Path) -> (StateDirectory, Recovered, Vec<StateWarning>) {
    StateDirectory::recover(path, HistoryLimits::default()).expect("damage never prevents a start")
}

fn lines(content: &[u8]) -> Vec<&[u8]> {
    content.split_inclusive(|octet| *octet == b'\n').collect()
}

fn contains(content: &[u8], part: &[u8]) -> bool {
    content.windows(part.len()).any(|window| window == part)
}

fn apex() -> OwnerName {
    "example.com".parse().expect("a name")
}
