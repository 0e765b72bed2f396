//! The types of a plan for one zone at a DNS provider: changes, skipped names, and changes that the deletion guard
//! holds.
//!
//! A `Group` is all record sets of one name. A `CurrentName` is a name's current record sets with their ownership,
//! which says which writer may change them. A field or method `owner` is the DNS name (RFC 9499), except in
//! `HeldWhy::FormerOwner`.

use std::fmt::Write as _;

use mcdns_dns::OwnerName;
use mcdns_model::{check::FindingCode, collections::StableSort as _};
use serde::{Serialize, Serializer, ser::SerializeStruct};
use sha2::{Digest, Sha256};

use super::{CurrentName, Group, Ownership, group::describe};

/// An atomic change of one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Creates records at a name where this installation owns none. Other writers' records stay.
    Create {
        /// The desired records.
        after: Group,
        /// Human-readable reason for the change.
        reason: String,
    },
    /// Replaces `before.group` by `after` in one step, including types and identifiers. If both are equal, only the
    /// ownership records are written.
    Replace {
        /// The current records: owned by this installation, or [`Ownership::Unowned`] if they are being adopted.
        before: CurrentName,
        /// The desired records.
        after: Group,
        /// Human-readable reason for the change.
        reason: String,
    },
    /// Deletes `before.group` and its ownership records.
    Delete {
        /// The current records that this installation owns.
        before: CurrentName,
        /// Human-readable reason for the change.
        reason: String,
    },
}

/// Everything that should change in one zone of one publisher; immutable, in canonical order of names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Plan {
    /// Name of the publisher in the settings.
    pub publisher: String,
    /// Apex of the zone.
    pub zone: OwnerName,
    /// Replacements and deletions, then creations, each in canonical order. This frees a provider's record quota before
    /// it is needed.
    pub changes: Vec<Change>,
    /// Names that are not changed although they should be.
    pub skipped: Vec<Skipped>,
    /// Changes that the deletion guard removed from `changes` until an operator releases them.
    pub held: Vec<HeldChanges>,
    /// SHA-256 over publisher, zone and `changes`, the first 16 octets as hexadecimal.
    pub checksum: String,
}

/// A name that is not changed, or only in part. A name can be listed with several reasons.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Skipped {
    /// The name.
    pub owner: OwnerName,
    /// Why it is skipped.
    pub why: SkipReason,
}

/// Why a name is not changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum SkipReason {
    /// Another writer's records conflict. Contains their ownership.
    NotOurs(Ownership),
    /// The publisher's `policy`, such as `upsert-only`, forbids the change. Contains a description of the change.
    Policy(String),
    /// The provider does not support the records. Contains the reason.
    Unpublishable(String),
    /// A delegation or a DNAME at the provider hides the name. Contains the reason.
    #[serde(rename = "unpublishable")]
    Occluded(String),
    /// The desired records are not fully known yet. Contains the reason.
    Unsettled(String),
    /// The existing records could not be read. Contains the provider's error.
    Unreadable(String),
    /// The provider rejected the change, which will be retried. Contains the provider's error.
    Quarantined(String),
}

/// Changes that are held until someone confirms them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct HeldChanges {
    /// Why the changes are held.
    pub why: HeldWhy,
    /// The changes.
    pub changes: Vec<Change>,
    /// Checksum that releases exactly these changes, once; computed like [`Plan::checksum`].
    pub checksum: String,
}

/// Why changes are held.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase", tag = "kind")]
pub enum HeldWhy {
    /// Too many names vanish or lose their last address within the deletion guard's time window.
    #[serde(rename_all = "camelCase")]
    Loss {
        /// The human-readable cause.
        cause: String,
        /// Number of names lost.
        names: usize,
        /// Number of names in the zone.
        of: usize,
    },
    /// Every name of the zone vanishes.
    TurnedEmpty {
        /// Number of names before the change.
        of: usize,
    },
    /// The NS or SOA of the apex would change.
    ApexChange,
    /// Taking over a name from a previous writer would delete records or routing settings that mcdns does not replace.
    FormerOwner {
        /// The owner ID of the previous writer; empty if the records had no owner.
        owner: String,
    },
}

impl Change {
    /// The name.
    pub fn owner(&self) -> &OwnerName {
        match self {
            Self::Create { after, .. } | Self::Replace { after, .. } => after.owner(),
            Self::Delete { before, .. } => before.group.owner(),
        }
    }

    /// The current records.
    pub fn before(&self) -> Option<&CurrentName> {
        match self {
            Self::Create { .. } => None,
            Self::Replace { before, .. } | Self::Delete { before, .. } => Some(before),
        }
    }

    /// The desired records.
    pub fn after(&self) -> Option<&Group> {
        match self {
            Self::Create { after, .. } | Self::Replace { after, .. } => Some(after),
            Self::Delete { .. } => None,
        }
    }

    /// Human-readable reason for the change.
    pub fn reason(&self) -> &str {
        match self {
            Self::Create { reason, .. } | Self::Replace { reason, .. } | Self::Delete { reason, .. } => reason,
        }
    }

    /// `create`, `replace` or `delete`.
    pub fn verb(&self) -> &'static str {
        match self {
            Self::Create { .. } => "create",
            Self::Replace { .. } => "replace",
            Self::Delete { .. } => "delete",
        }
    }
}

impl Plan {
    /// A plan of these changes, which are sorted here; computes the checksum.
    pub fn new(publisher: &str, zone: OwnerName, mut changes: Vec<Change>, mut skipped: Vec<Skipped>) -> Self {
        changes.stable_sort_by(|a, b| {
            let creates = |change: &Change| matches!(change, Change::Create { .. });
            (creates(a), a.owner()).cmp(&(creates(b), b.owner()))
        });
        skipped.stable_sort_by(|a, b| a.owner.cmp(&b.owner));
        let checksum = checksum(publisher, &zone, &changes);
        Self { publisher: publisher.to_owned(), zone, changes, skipped, held: Vec::new(), checksum }
    }

    /// The plan with only `changes` to be applied and `held` to wait; checksums are recomputed.
    #[must_use]
    pub fn with_held(self, changes: Vec<Change>, held: Vec<(HeldWhy, Vec<Change>)>) -> Self {
        let held = held.into_iter().map(|(why, changes)| {
            let part = Self::new(&self.publisher, self.zone.clone(), changes, Vec::new());
            HeldChanges { why, changes: part.changes, checksum: part.checksum }
        });
        let held = held.collect();
        Self { held, ..Self::new(&self.publisher, self.zone.clone(), changes, self.skipped) }
    }

    /// Names of the held changes.
    pub fn held_names(&self) -> impl Iterator<Item = &OwnerName> {
        self.held.iter().flat_map(|held| &held.changes).map(Change::owner)
    }

    /// True if nothing is to be done and nothing is held.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.held.is_empty()
    }

    /// Numbers of creations, replacements and deletions.
    pub fn counts(&self) -> (usize, usize, usize) {
        let count = |verb| self.changes.iter().filter(|change| change.verb() == verb).count();
        (count("create"), count("replace"), count("delete"))
    }
}

/// Hashes the changes with SHA-256, truncated to 16 octets. Their reasons and the provider's revisions are excluded.
pub(crate) fn checksum(publisher: &str, zone: &OwnerName, changes: &[Change]) -> String {
    let mut hash = Sha256::new();
    let mut add = |part: &str| {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part.as_bytes());
    };
    add(publisher);
    add(&zone.fqdn());
    for change in changes {
        add(change.verb());
        add(&change.owner().fqdn());
        let before = change.before().map_or_default(|before| before.group.sets());
        let after = change.after().map_or_default(Group::sets);
        for (side, sets) in [("before", before), ("after", after)] {
            add(side);
            for set in sets {
                // The checksums of stored holds have a dash for a missing TTL.
                let no_ttl = if set.ttl.is_none() { "- " } else { "" };
                add(&format!("{no_ttl}{}", describe(set)));
                for (name, value) in &set.properties {
                    add(name);
                    add(value);
                }
            }
        }
    }
    let digest = hash.finalize();
    digest[..16].iter().fold(String::with_capacity(32), |mut text, octet| {
        let _ = write!(text, "{octet:02x}");
        text
    })
}

/// Why a provider cannot store a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unpublishable {
    /// A sentence without a full stop.
    pub why: String,
    /// Whether the cause is a delegation or another zone at the provider, and not the records themselves.
    pub is_occluded: bool,
}

impl Unpublishable {
    /// The provider does not support the records.
    pub fn new(why: impl Into<String>) -> Self {
        Self { why: why.into(), is_occluded: false }
    }

    /// The name is occluded, for example by a DNAME.
    pub fn occluded(why: &str) -> Self {
        Self { why: format!("{}: {why}", FindingCode::ZoneOccluded.as_str()), is_occluded: true }
    }

    /// The name is at or below a delegation that exists in the publisher's zone.
    pub fn delegated(delegation: &OwnerName) -> Self {
        Self::occluded(&format!(
            "the NS records of {delegation} delegate the name to other servers; publish it there, or delete them"
        ))
    }
}

impl std::fmt::Display for Unpublishable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.why)
    }
}

impl From<Unpublishable> for SkipReason {
    fn from(Unpublishable { why, is_occluded }: Unpublishable) -> Self {
        if is_occluded { Self::Occluded(why) } else { Self::Unpublishable(why) }
    }
}

impl SkipReason {
    /// True for [`SkipReason::Occluded`].
    pub fn is_occluded(&self) -> bool {
        matches!(self, Self::Occluded(_))
    }
}

impl std::fmt::Display for SkipReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NotOurs(ownership) => write!(f, "the existing records are {ownership}"),
            Self::Policy(detail) => write!(f, "the policy does not allow: {detail}"),
            Self::Unpublishable(detail) | Self::Occluded(detail) => write!(f, "cannot be published there: {detail}"),
            Self::Unsettled(detail) => write!(f, "the existing records stay for now: {detail}"),
            Self::Unreadable(detail) => write!(f, "the existing records cannot be read: {detail}"),
            Self::Quarantined(detail) => write!(f, "was rejected and will be retried: {detail}"),
        }
    }
}

impl std::fmt::Display for HeldWhy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Loss { cause, names, of } => {
                write!(f, "{names} of {of} names would vanish or lose their last address ({cause})")
            }
            Self::TurnedEmpty { of } => write!(f, "all {of} names of the zone would vanish"),
            Self::ApexChange => f.write_str("the NS or SOA of the apex would change"),
            Self::FormerOwner { owner } if owner.is_empty() => {
                f.write_str("adoption would delete records, routing or properties that mcdns does not reproduce")
            }
            Self::FormerOwner { owner } => {
                write!(
                    f,
                    "the former owner {owner} published records, routing or properties that mcdns does not reproduce"
                )
            }
        }
    }
}

impl Serialize for Change {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_struct("Change", 6)?;
        out.serialize_field("change", self.verb())?;
        out.serialize_field("owner", self.owner())?;
        if let Some(before) = self.before() {
            out.serialize_field("before", before.group.sets())?;
            out.serialize_field("ownership", &before.ownership)?;
        }
        if let Some(after) = self.after() {
            out.serialize_field("after", after.sets())?;
        }
        out.serialize_field("reason", self.reason())?;
        out.end()
    }
}
