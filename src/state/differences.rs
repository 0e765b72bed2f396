//! Stores the differences between consecutive versions of each zone, so that secondaries can continue with incremental
//! transfers (IXFR, RFC 1995) after a restart.
//!
//! Each line is one difference, with the digest of the resulting zone. The oldest file is deleted when the size limit
//! is reached. A damaged or missing line leaves a gap, and only the differences after the gap are used.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use mcdns_dns::{OwnerName, Rrset, Soa};
use mcdns_zone::ZoneDifference;
use serde::{Deserialize, Serialize};

use crate::{hex_digest, history::compact, lines::Format, segments::SegmentKind};

/// The segment files of differences.
pub(crate) const KIND: SegmentKind =
    SegmentKind { format: Format { name: "mcdns-differences", version: 1 }, prefix: "differences-" };
/// Limit for all segment files together, in octets.
pub(crate) const MAX_DISK: u64 = 32 << 20;
/// How many of the last differences are read at the start.
pub(crate) const MAX_READ: usize = 20_000;
/// Maximum wire size of a stored difference, in octets. Larger differences come from reloading a whole zone, and
/// storing them would evict the rest of the history.
const MAX_OCTETS: usize = 2 << 20;

/// One change of a zone that was made available to secondaries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Line", into = "Line")]
pub struct Published {
    /// What changed.
    pub difference: Arc<ZoneDifference>,
    /// Digest of what the zone holds afterwards.
    pub digest: u128,
    /// True if the earlier differences of the zone must be discarded, even if the serials are consecutive.
    pub begins: bool,
}

/// The consecutive differences of one zone, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Chain {
    /// Each difference starts at the serial at which the previous difference ended.
    pub differences: Vec<Arc<ZoneDifference>>,
    /// Digest of the zone at the end.
    pub digest: u128,
}

/// The form on disk.
#[derive(Clone, Serialize, Deserialize)]
struct Line {
    apex: OwnerName,
    from: Soa,
    to: Soa,
    removed: Vec<OwnerRrsets>,
    added: Vec<OwnerRrsets>,
    #[serde(with = "hex_digest")]
    digest: Option<u128>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    begins: bool,
}

#[derive(Clone, Serialize, Deserialize)]
struct OwnerRrsets(OwnerName, #[serde(with = "compact")] Vec<Rrset>);

impl Published {
    /// Whether the difference is small enough to store.
    pub(crate) fn is_storable(&self) -> bool {
        self.difference.octets() <= MAX_OCTETS
    }
}

/// Groups differences into one chain per zone, and discards those before a gap.
pub(crate) fn chains(read: VecDeque<Arc<Published>>) -> BTreeMap<OwnerName, Chain> {
    let mut chains: BTreeMap<OwnerName, Chain> = BTreeMap::new();
    for published in read {
        let Published { difference, digest, begins } = &*published;
        let chain = chains.entry(difference.apex.clone()).or_default();
        if *begins || chain.differences.last().is_some_and(|last| last.to.serial != difference.from.serial) {
            chain.differences.clear();
        }
        chain.differences.push(Arc::clone(difference));
        chain.digest = *digest;
    }
    chains
}

impl From<Line> for Published {
    fn from(line: Line) -> Self {
        let Line { apex, from, to, removed, added, digest, begins } = line;
        let flat = |list: Vec<OwnerRrsets>| {
            list.into_iter()
                .flat_map(|OwnerRrsets(owner, sets)| sets.into_iter().map(move |set| (owner.clone(), set)))
                .collect()
        };
        let difference = ZoneDifference { apex, from, to, removed: flat(removed), added: flat(added) };
        Self { difference: Arc::new(difference), digest: digest.unwrap_or_default(), begins }
    }
}

impl From<Published> for Line {
    fn from(published: Published) -> Self {
        let (digest, begins) = (Some(published.digest), published.begins);
        let ZoneDifference { apex, from, to, removed, added } = Arc::unwrap_or_clone(published.difference);
        let owned = |list: Vec<(OwnerName, Rrset)>| {
            list.into_iter().map(|(owner, set)| OwnerRrsets(owner, vec![set])).collect()
        };
        Self { apex, from, to, removed: owned(removed), added: owned(added), digest, begins }
    }
}

#[cfg(test)]
mod tests {
    use mcdns_dns::{RecordType, Serial};

    use super::*;
    use crate::{HistoryLimits, StateDirectory};

    fn published(apex: &str, from: u32) -> Published {
        let name = |text: &str| OwnerName::parse(text).expect("a name");
        let soa = |serial| Soa {
            primary: name("ns1.example.com"),
            contact: name("hostmaster.example.com"),
            serial: Serial(serial),
            refresh: 3600,
            retry: 600,
            expire: 604_800,
            negative_ttl: 30,
            ttl: 3600,
        };
        let set = |octet| Rrset::new(RecordType::A, 60, vec![[192, 0, 2, octet].into()]);
        let owner = name(&format!("a.{apex}"));
        let difference = ZoneDifference {
            apex: name(apex),
            from: soa(from),
            to: soa(from + 1),
            removed: vec![(owner.clone(), set(1))],
            added: vec![(owner, set(2))],
        };
        Published { difference: Arc::new(difference), digest: u128::MAX - u128::from(from), begins: false }
    }

    fn recovered(directory: &std::path::Path) -> (StateDirectory, BTreeMap<OwnerName, Chain>, usize) {
        let (state, recovered, warnings) =
            StateDirectory::recover(directory, HistoryLimits::default()).expect("opened");
        (state, recovered.differences, warnings.len())
    }

    #[test]
    fn differences_survive_a_restart_in_order() {
        let directory = tempfile::tempdir().expect("a directory");
        for first in [0, 3] {
            let (state, ..) = recovered(directory.path());
            for serial in first..first + 3 {
                state.record_difference(published("example.com", serial));
                state.record_difference(published("example.net", serial));
            }
            state.shutdown().expect("written");
        }
        let (_state, chains, warnings) = recovered(directory.path());
        assert_eq!(warnings, 0);
        assert_eq!(chains.len(), 2);
        for chain in chains.values() {
            let serials: Vec<u32> = chain.differences.iter().map(|difference| difference.to.serial.0).collect();
            assert_eq!(serials, [1, 2, 3, 4, 5, 6]);
            assert_eq!(chain.digest, u128::MAX - 5);
        }
        let chain = &chains[&OwnerName::parse("example.com").expect("a name")];
        assert_eq!(chain.differences[2], published("example.com", 2).difference);
    }

    #[test]
    fn a_damaged_line_discards_earlier_differences() {
        let directory = tempfile::tempdir().expect("a directory");
        let (state, ..) = recovered(directory.path());
        for serial in 0..4 {
            state.record_difference(published("example.com", serial));
        }
        state.shutdown().expect("written");
        let path = directory.path().join("differences-00000001");
        let content = std::fs::read_to_string(&path).expect("read");
        let mut lines: Vec<String> = content.lines().map(ToOwned::to_owned).collect();
        // Corrupt the second of four differences; line 0 is the header.
        lines[2] = lines[2].replace("example", "exempel");
        std::fs::write(&path, lines.join("\n") + "\n").expect("written");
        let (_state, chains, warnings) = recovered(directory.path());
        assert_eq!(warnings, 1);
        let chain = chains.values().next().expect("a chain");
        let serials: Vec<u32> = chain.differences.iter().map(|difference| difference.from.serial.0).collect();
        assert_eq!(serials, [2, 3]);
    }
}
