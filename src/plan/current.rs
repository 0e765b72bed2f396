//! The current records at a provider, and their ownership.
//!
//! Several writers may share a zone, such as mcdns and external-dns. Each writer, or *manager*, stores its ID in an
//! *ownership record* (usually TXT) beside each of its record sets, and changes only those sets.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::collections::CollectBTree as _;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::{Group, RecordSet};

/// Identifies the installation that may change an RRset. It is stored as `external-dns/owner` in ownership records, and
/// as the field `owner` in etcd.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ManagerId(String);

/// An invalid manager name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "`{0}` is not a valid manager name: write 1 to 63 letters, digits, `.`, `_`, `/`, `:` or `-`, and not `default`"
)]
pub struct ManagerIdError(String);

/// The owner of a record set.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Ownership {
    /// Owned by this installation.
    Ours,
    /// Owned by the named other manager. Also used if the ownership record cannot be parsed.
    Foreign(String),
    /// There is no ownership record.
    Unowned,
}

/// The current state of one name: its record sets and their ownership, as read from the provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CurrentName {
    /// The sets with this `ownership`. Empty if only an ownership record is left.
    pub group: Group,
    /// The owner of `group`.
    pub ownership: Ownership,
    /// The name's sets that have another owner. A change does not touch them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub beside: Vec<Beside>,
    /// Why the ownership records need rewriting although the sets are correct: they are missing or in an old format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub legacy: Option<String>,
    /// The ownership records as they are stored, so that exactly these are deleted (an encrypted one would be different
    /// each time it is computed).
    #[serde(skip)]
    pub marks: Vec<Mark>,
    /// The previous writer, such as external-dns, if an ownership record still names it and this installation is
    /// configured to take over its records.
    #[serde(skip)]
    pub former: Option<String>,
    /// The provider's version of the records, for conditional writes (etcd: the largest `mod_revision`). Planning
    /// ignores it.
    #[serde(skip)]
    pub revision: Option<u64>,
}

/// A record set whose owner differs from that of [`CurrentName::group`] at the same name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Beside {
    /// The set.
    #[serde(flatten)]
    pub set: RecordSet,
    /// Its owner.
    pub ownership: Ownership,
}

/// One ownership record as stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mark {
    /// Its owner name (`_owner-a.www.example.com`, or that of an etcd key).
    pub owner: OwnerName,
    /// The TXT set as stored.
    pub set: RecordSet,
}

/// A zone as it was read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CurrentZone {
    apex: Option<OwnerName>,
    /// Every name that has records or an orphaned ownership record. The names of ownership records are not included.
    pub names: BTreeMap<OwnerName, CurrentName>,
    /// Names that could not be read, with the reason. They are not in `names`, and are never changed.
    pub unreadable: BTreeMap<OwnerName, String>,
}

impl ManagerId {
    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for ManagerId {
    type Err = ManagerIdError;

    /// `default` is refused: it is the default of external-dns, and two managers with the same name delete each other's
    /// records.
    fn from_str(text: &str) -> Result<Self, ManagerIdError> {
        let is_allowed = |octet: u8| octet.is_ascii_alphanumeric() || b"._/:-".contains(&octet);
        if text.is_empty() || text.len() > 63 || text == "default" || !text.bytes().all(is_allowed) {
            return Err(ManagerIdError(text.to_owned()));
        }
        Ok(Self(text.to_owned()))
    }
}

impl TryFrom<String> for ManagerId {
    type Error = ManagerIdError;

    fn try_from(text: String) -> Result<Self, ManagerIdError> {
        text.parse()
    }
}

impl From<ManagerId> for String {
    fn from(id: ManagerId) -> Self {
        id.0
    }
}

impl fmt::Display for ManagerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for Ownership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ours => f.write_str("ours"),
            Self::Foreign(who) => write!(f, "owned by {who}"),
            Self::Unowned => f.write_str("owned by nobody"),
        }
    }
}

impl CurrentName {
    /// Groups a name's sets by owner. `group` gets this installation's sets, else those of the first other owner, else
    /// the unowned sets. The rest go into `beside`.
    pub fn of_sets(owner: OwnerName, sets: impl IntoIterator<Item = (RecordSet, Ownership)>) -> Self {
        let sets: Vec<Beside> = sets.into_iter().map(|(set, ownership)| Beside { set, ownership }).collect();
        let ownership = sets.iter().map(|one| &one.ownership).min().cloned().unwrap_or(Ownership::Unowned);
        let (group, beside): (Vec<_>, Vec<_>) = sets.into_iter().partition(|one| one.ownership == ownership);
        Self { beside, ..Self::new(Group::new(owner, group.into_iter().map(|one| one.set)), ownership) }
    }

    /// A name whose sets all have the same ownership.
    pub fn new(group: Group, ownership: Ownership) -> Self {
        Self { group, ownership, beside: Vec::new(), legacy: None, marks: Vec::new(), former: None, revision: None }
    }

    /// Returns this name's state as if this installation had an ownership record here, but owned none of the sets.
    #[must_use]
    pub fn of_mark_alone(&self) -> Self {
        let beside = self.all_sets().map(|(set, ownership)| Beside { set: set.clone(), ownership: ownership.clone() });
        let empty = Group::new(self.group.owner().clone(), []);
        Self { beside: beside.collect(), ..Self::new(empty, Ownership::Ours) }
    }

    /// Returns the previous writer's name if the sets with this `ownership` have yet to be taken over from it.
    ///
    /// A takeover can proceed type by type. Before it starts, the previous writer's sets are `Ownership::Ours`, with
    /// [`CurrentName::former`] set. Once a set is taken over, the remaining sets are in `beside`, as `Ownership::Foreign`.
    pub fn former_owner(&self, ownership: &Ownership) -> Option<&str> {
        let former = self.former.as_deref()?;
        let is_former = |ownership: &Ownership| matches!(ownership, Ownership::Foreign(owner) if owner == former);
        let is_untouched = || !self.beside.iter().any(|beside| is_former(&beside.ownership));
        (is_former(ownership) || *ownership == Ownership::Ours && is_untouched()).then_some(former)
    }

    /// Returns AAAA if this installation owns the A records and another writer has the AAAA records, or the reverse.
    pub fn foreign_address_type(&self) -> Option<RecordType> {
        let is_own = |ownership: &Ownership| *ownership == Ownership::Ours && self.former_owner(ownership).is_none();
        let has = |kind, own| self.all_sets().any(|(set, owner)| set.record_type == kind && is_own(owner) == own);
        let pairs = [(RecordType::A, RecordType::AAAA), (RecordType::AAAA, RecordType::A)];
        pairs.into_iter().find_map(|(owned, foreign)| {
            (has(owned, true) && has(foreign, false) && !has(foreign, true)).then_some(foreign)
        })
    }

    /// Every set at the name, whoever owns it.
    pub fn all_sets(&self) -> impl Iterator<Item = (&RecordSet, &Ownership)> {
        let group = self.group.sets().iter().map(|set| (set, &self.ownership));
        group.chain(self.beside.iter().map(|beside| (&beside.set, &beside.ownership)))
    }
}

impl CurrentZone {
    /// A zone with these names.
    pub fn new(states: impl IntoIterator<Item = CurrentName>) -> Self {
        let names = states.into_iter().map(|state| (state.group.owner().clone(), state));
        Self { names: names.collect_btree(), ..Self::default() }
    }

    /// Sets the apex of the zone.
    #[must_use]
    pub fn of(self, apex: &OwnerName) -> Self {
        Self { apex: Some(apex.clone()), ..self }
    }

    /// The apex, if it was set.
    pub fn apex(&self) -> Option<&OwnerName> {
        self.apex.as_ref()
    }

    /// The names that this installation owns.
    pub fn ours(&self) -> impl DoubleEndedIterator<Item = &OwnerName> {
        self.names.iter().filter(|(_, state)| state.ownership == Ownership::Ours).map(|(name, _)| name)
    }

    /// All names, including unreadable names and those of other owners.
    pub fn all(&self) -> BTreeSet<&OwnerName> {
        self.names.keys().chain(self.unreadable.keys()).collect_btree()
    }
}
