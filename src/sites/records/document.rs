//! The dynamic records of a zone as one site stores them.

use std::{collections::BTreeMap, fmt, str::FromStr, sync::Arc};

use mcdns_engine::DynamicRecords;
use mcdns_model::site::records::EntryId;

/// The stored form of a [`Ledger`](super::Ledger).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Document {
    /// The records that are present.
    pub records: Arc<DynamicRecords>,
    /// Empty at a site that was never linked.
    pub versions: Arc<Versions>,
}

/// The version of each entry, and whether it is present.
///
/// The text form has a line `+ID VERSION` for each addition and `-ID VERSION` for each deletion, in hexadecimal.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Versions(pub(super) BTreeMap<EntryId, (u64, bool)>);

impl Versions {
    /// True if there is no entry.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(id, (version, is_present))| {
            writeln!(f, "{}{id:016x} {version:x}", if *is_present { '+' } else { '-' })
        })
    }
}

impl FromStr for Versions {
    /// The number of the first invalid line.
    type Err = usize;

    fn from_str(text: &str) -> Result<Self, usize> {
        let parse = |line: &str| {
            let (id, version) = line.strip_prefix(['+', '-'])?.split_once(' ')?;
            let [id, version] = [id, version].map(|number| u64::from_str_radix(number, 16).ok());
            Some((id?, (version?, line.starts_with('+'))))
        };
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim).zip(1..);
        let entries = lines.filter(|(line, _)| !line.is_empty()).map(|(line, number)| parse(line).ok_or(number));
        entries.collect::<Result<_, _>>().map(Self)
    }
}
