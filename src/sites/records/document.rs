//! The dynamic records of a zone as one site stores them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
    sync::Arc,
};

use mcdns_engine::DynamicRecords;
use mcdns_model::site::records::{EntryId, Origin, Progress};

/// The stored form of a [`Ledger`](super::Ledger).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Document {
    /// The records that are present.
    pub records: Arc<DynamicRecords>,
    /// Empty at a site that was never linked.
    pub versions: Arc<Versions>,
}

/// The version and origin of each entry, and whether it is present. The text form has these lines, in hexadecimal:
///
/// | Line | Meaning |
/// |---|---|
/// | `=ORIGIN HORIZON` | See [`Progress`] |
/// | `@ORIGIN SEEN` | The origin of the following entries |
/// | `+ID VERSION`, `-ID VERSION` | An addition, a deletion |
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Versions {
    pub(super) entries: BTreeMap<EntryId, (u64, Origin, bool)>,
    pub(super) progress: Progress,
}

impl Versions {
    /// True if there is no entry.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    fn read_line(&mut self, line: &str, origin: &mut Origin) -> Option<()> {
        let (sign, numbers) = line.split_at_checked(1)?;
        let (id, version) = numbers.split_once(' ')?;
        let (id, version) = (u64::from_str_radix(id, 16).ok()?, u64::from_str_radix(version, 16).ok()?);
        match sign {
            "=" => (self.progress.origin, self.progress.horizon) = (id.try_into().ok()?, version),
            "@" => {
                *origin = id.try_into().ok()?;
                self.progress.seen.extend((version > 0).then_some((*origin, version)));
            }
            "+" | "-" => _ = self.entries.insert(id, (version, *origin, sign == "+")),
            _ => return None,
        }
        Some(())
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Progress { origin, horizon, seen } = &self.progress;
        if self.progress != Progress::default() {
            writeln!(f, "={origin:x} {horizon:x}")?;
        }
        let origins: BTreeSet<_> = self.entries.values().map(|(_, origin, _)| origin).chain(seen.keys()).collect();
        for origin in origins {
            writeln!(f, "@{origin:x} {:x}", seen.get(origin).unwrap_or(&0))?;
            for (id, (version, _, is_present)) in self.entries.iter().filter(|(_, (_, of, _))| of == origin) {
                writeln!(f, "{}{id:016x} {version:x}", if *is_present { '+' } else { '-' })?;
            }
        }
        Ok(())
    }
}

impl FromStr for Versions {
    /// The number of the first invalid line.
    type Err = usize;

    fn from_str(text: &str) -> Result<Self, usize> {
        let (mut this, mut origin) = (Self::default(), 0);
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim).zip(1_usize..);
        for (line, number) in lines.filter(|(line, _)| !line.is_empty()) {
            this.read_line(line, &mut origin).ok_or(number)?;
        }
        Ok(this)
    }
}
