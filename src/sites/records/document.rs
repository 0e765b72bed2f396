//! The stored form of a zone's dynamic records.
//!
//! A site stores the records as a master file, which operators may edit, and their versions in a separate text. This
//! module defines that text.
//!
//! Linked sites need the versions to merge their dynamic updates. An *entry* is what has one version: one TXT record,
//! or a whole RRset of another type. Its *origin* is a number that identifies the process that assigned the version.

use std::{fmt, str::FromStr, sync::Arc};

use mcdns_engine::DynamicRecords;
use mcdns_model::{
    collections::SortedMap,
    site::records::{Entry, EntryId, Origin, Progress},
};

/// The stored form of a [`Ledger`](super::Ledger).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Document {
    /// The records that are present.
    pub records: Arc<DynamicRecords>,
    /// Empty at a site that was never linked.
    pub versions: Arc<Versions>,
    /// The Unix time of the last update that was stored without versions, if that is known.
    pub updated: Option<u64>,
}

/// The version and origin of each entry, and whether it is present. The text form has these lines, in hexadecimal:
///
/// | Line | Meaning |
/// |---|---|
/// | `=LINK HORIZON`, `<IMPORTED` | See [`Progress`] |
/// | `@ORIGIN SEEN` | The origin of the following entries |
/// | `+ID VERSION`, `-ID VERSION` | An addition, a deletion. A third field `i` stands for [`Entry::imported`] |
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Versions {
    /// Each entry without its content, and whether it is present (true) or deleted.
    pub(super) entries: SortedMap<EntryId, (Entry, bool)>,
    pub(super) progress: Progress,
}

impl Versions {
    /// True if the text form is empty.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    fn read_line(&mut self, line: &str, origin: &mut Origin) -> Option<()> {
        let number = |text: &str| u64::from_str_radix(text, 16).ok();
        let (sign, fields) = line.split_at_checked(1)?;
        let fields: Vec<_> = fields.split_whitespace().collect();
        match (sign, &fields[..]) {
            ("=", [link, horizon]) => (self.progress.link, self.progress.horizon) = (number(link)?, number(horizon)?),
            ("<", [link]) => _ = self.progress.imported.insert(number(link)?),
            ("@", [id, seen]) => {
                let seen = number(seen)?;
                *origin = number(id)?;
                self.progress.seen.extend((seen > 0).then_some((*origin, seen)));
            }
            ("+" | "-", [id, version] | [id, version, "i"]) => {
                let entry =
                    Entry { version: number(version)?, origin: *origin, imported: fields.len() > 2, content: None };
                self.entries.insert(number(id)?, (entry, sign == "+"));
            }
            _ => return None,
        }
        Some(())
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Progress { link, imported, horizon, seen } = &self.progress;
        if !self.is_empty() {
            writeln!(f, "={link:x} {horizon:x}")?;
        }
        for link in imported {
            writeln!(f, "<{link:x}")?;
        }
        let mut origins: SortedMap<_, _> = seen.keys().map(|origin| (origin, Vec::new())).collect();
        for (id, (entry, is_present)) in &self.entries {
            origins.entry(&entry.origin).or_default().push((if *is_present { '+' } else { '-' }, id, entry));
        }
        for (origin, entries) in origins {
            writeln!(f, "@{origin:x} {:x}", seen.get(origin).unwrap_or(&0))?;
            for (sign, id, entry) in entries {
                writeln!(f, "{sign}{id:016x} {:x}{}", entry.version, if entry.imported { " i" } else { "" })?;
            }
        }
        Ok(())
    }
}

impl FromStr for Versions {
    /// The number of the first invalid line.
    type Err = usize;

    fn from_str(text: &str) -> Result<Self, usize> {
        let mut this = Self::default();
        let mut origin = 0;
        let lines = text.lines().map(str::trim).zip(1_usize..);
        for (line, number) in lines.filter(|(line, _)| !line.is_empty()) {
            this.read_line(line, &mut origin).ok_or(number)?;
        }
        Ok(this)
    }
}
