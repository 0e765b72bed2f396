//! The changes that turn one [`Snapshot`](super::Snapshot) into the next.
//!
//! A snapshot has all zones that are served. A patch states the new contents of names, independent of how a snapshot
//! stores them. It is plain serialisable data, because the journal in the state directory, IXFR and the feeds to other
//! servers are derived from it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use mcdns_dns::{OwnerName, Rrset, Soa, Ttl};
use serde::{Deserialize, Serialize};

/// The version of a snapshot. It increases by one with every patch that changes something.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Generation(pub u64);

/// What changes from one generation to the next. An empty patch changes nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Patch {
    /// Zones that are no longer served.
    pub removed_zones: BTreeSet<OwnerName>,
    /// Zones that are new or change, by apex.
    pub zones: BTreeMap<OwnerName, ZonePatch>,
}

/// What changes in one zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZonePatch {
    /// The SOA from now on; required where the zone is new.
    pub soa: Option<Soa>,
    /// The level names from now on (see [`Levels`]); a new zone without it has none.
    pub levels: Option<Levels>,
    /// Names that change; none if the name is removed.
    pub names: BTreeMap<OwnerName, Option<Entry>>,
}

/// What one owner name holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its RRsets, sorted by type, one each. The apex carries NS but never SOA, which is in [`ZonePatch::soa`].
    ///
    /// An entry without RRsets and without `climb` *withholds* the name: no CNAME is synthesised for it, even if
    /// [`Levels`] would imply one. The name then exists only if there are names below it.
    pub rrsets: Vec<Rrset>,
    /// Set on a global name (`P.apex`). Its level names `P.region.apex` and `P.availability-zone.region.apex` then
    /// *climb* if they have no entry: they answer with a CNAME to the level above, with this TTL. These CNAMEs are not
    /// stored; see [`Levels`].
    pub climb: Option<Ttl>,
}

/// Labels of the level names of a zone: every region with its availability zones, in normal form.
///
/// For every global name `P.apex` whose entry has `climb`, and every region R and availability zone Z in it,
/// the names `P.Z.R.apex` and `P.R.apex` exist. Where they have no entry of their own, `P.Z.R.apex` is a CNAME
/// to `P.R.apex`, and `P.R.apex` is a CNAME to `P.apex`. So an empty level falls back to the level above.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Levels {
    /// Availability-zone labels by region label.
    pub regions: BTreeMap<Box<str>, BTreeSet<Box<str>>>,
}

impl Patch {
    /// True if applying it changes nothing.
    pub fn is_empty(&self) -> bool {
        self.removed_zones.is_empty() && self.zones.is_empty()
    }
}

impl Entry {
    /// An entry with these RRsets, which are sorted by type here; each type may occur only once.
    pub fn fixed(mut rrsets: Vec<Rrset>) -> Self {
        rrsets.sort_by_key(|rrset| rrset.record_type);
        Self { rrsets, climb: None }
    }

    /// True if the entry only withholds its name.
    pub fn is_withheld(&self) -> bool {
        self.rrsets.is_empty() && self.climb.is_none()
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
