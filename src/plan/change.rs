//! A plan and what it is made of.

use std::fmt::Write as _;

use mcdns_dns::OwnerName;
use mcdns_model::check::FindingCode;
use serde::{Serialize, Serializer, ser::SerializeStruct};
use sha2::{Digest, Sha256};

use super::{Group, Ownership, Standing, group::describe};

/// One step of a plan: one name, as a whole.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// The name has no records of ours; other records there, if any, stay.
    Create {
        /// What the name should hold.
        after: Group,
        /// Why.
        reason: String,
    },
    /// Replaces `before.group` by `after` in one step, including types and identifiers. If both are equal, only the
    /// ownership marks are written.
    Replace {
        /// What the name holds; ours, or [`Ownership::Unowned`] if it is adopted.
        before: Standing,
        /// What the name should hold.
        after: Group,
        /// Why.
        reason: String,
    },
    /// Deletes `before.group` with its marks.
    Delete {
        /// What the name holds of ours.
        before: Standing,
        /// Why.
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
    /// The steps: first replacements and deletions, then creations, each in canonical order, so that a system with a
    /// limit on records has room before it needs it.
    pub changes: Vec<Change>,
    /// Names that are not changed although they should be.
    pub skipped: Vec<Skipped>,
    /// Changes that the guard took out of `changes` and that wait for a person.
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
    /// Why.
    pub why: SkipReason,
}

/// Why a name is not changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum SkipReason {
    /// Records that are not ours are in the way; with their ownership.
    NotOurs(Ownership),
    /// The policy does not allow the change; with the change as text.
    Policy(String),
    /// The publisher cannot hold it; with its reason.
    Unpublishable(String),
    /// It is not settled yet what the name should hold; with what is not known.
    Unsettled(String),
    /// The existing records could not be read; with the system's message.
    Unreadable(String),
    /// It was refused before and is tried again later; with the system's message.
    Quarantined(String),
}

/// Changes that are held until someone confirms them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct HeldChanges {
    /// Why.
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
    /// Too many names vanish or lose their last address within the window.
    #[serde(rename_all = "camelCase")]
    Loss {
        /// The cause, as text for people.
        cause: String,
        /// Number of names lost.
        names: usize,
        /// Number of names in the zone.
        of: usize,
    },
    /// Every name of the zone vanishes.
    TurnedEmpty {
        /// Number of names that there were.
        of: usize,
    },
    /// The NS or SOA of the apex would change.
    ApexChange,
    /// A takeover would delete records, or drop routing, that mcdns does not reproduce.
    FormerOwner {
        /// The former owner; empty for adopted records.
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

    /// What the name holds now.
    pub fn before(&self) -> Option<&Standing> {
        match self {
            Self::Create { .. } => None,
            Self::Replace { before, .. } | Self::Delete { before, .. } => Some(before),
        }
    }

    /// What the name should hold.
    pub fn after(&self) -> Option<&Group> {
        match self {
            Self::Create { after, .. } | Self::Replace { after, .. } => Some(after),
            Self::Delete { .. } => None,
        }
    }

    /// Why.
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
        changes.sort_by(|a, b| {
            let creates = |change: &Change| matches!(change, Change::Create { .. });
            (creates(a), a.owner()).cmp(&(creates(b), b.owner()))
        });
        skipped.sort_by(|a, b| a.owner.cmp(&b.owner));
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

/// SHA-256 over everything that the changes would do, shortened to 16 octets: without reasons and revisions.
fn checksum(publisher: &str, zone: &OwnerName, changes: &[Change]) -> String {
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
        let before = change.before().map(|before| before.group.sets()).unwrap_or_default();
        let after = change.after().map(Group::sets).unwrap_or_default();
        for (side, sets) in [("before", before), ("after", after)] {
            add(side);
            for set in sets {
                add(&describe(set));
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

impl SkipReason {
    /// The reason for a name at or below a delegation that exists in the publisher's zone.
    pub fn occluded(delegation: &OwnerName) -> Self {
        Self::Unpublishable(Self::occlusion(&format!(
            "the NS records of {delegation} delegate the name to other servers; publish it there, or delete them"
        )))
    }

    /// The text of the reason for a name that something else in the publisher's zone or server hides.
    #[doc(hidden)]
    pub fn occlusion(why: &str) -> String {
        format!("{}: {why}", FindingCode::ZoneOccluded.as_str())
    }

    /// True for a reason from [`SkipReason::occluded`].
    pub fn is_occluded(&self) -> bool {
        matches!(self, Self::Unpublishable(why) if why.starts_with(FindingCode::ZoneOccluded.as_str()))
    }
}

impl std::fmt::Display for SkipReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NotOurs(ownership) => write!(f, "the existing records are {ownership}"),
            Self::Policy(words) => write!(f, "the policy does not allow: {words}"),
            Self::Unpublishable(words) => write!(f, "cannot be published there: {words}"),
            Self::Unsettled(words) => write!(f, "the existing records stay for now: {words}"),
            Self::Unreadable(words) => write!(f, "the existing records cannot be read: {words}"),
            Self::Quarantined(words) => write!(f, "was rejected and will be retried: {words}"),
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
                f.write_str("adoption would delete records, or drop routing, that mcdns does not reproduce")
            }
            Self::FormerOwner { owner } => {
                write!(f, "the former owner {owner} published records, or routing, that mcdns does not reproduce")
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
