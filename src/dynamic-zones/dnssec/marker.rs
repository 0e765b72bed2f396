//! The marker, which records the current and the retired keys of a zone.
//!
//! It is stored apart from the keys and contains only their public parts, so it survives their loss. A server can thus
//! tell lost or wrongly restored keys from those of a new zone. An *adoption* is an operator's command that has put a
//! retired key back in use.

use mcdns_model::collections::SortedSet;
use serde::{Deserialize, Serialize};

use super::keys::KeyId;

/// The contents of a marker. The default value says only that the zone has had keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Marker {
    /// The first key is being created, and no server may use it yet. So a crash at that time loses nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) creating: bool,
    pub(super) current: CurrentKeys,
    /// The keys that a rollover or a command has replaced.
    pub(super) retired: SortedSet<KeyId>,
    /// The site is or was linked, so a key is in use unless it is retired.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) linked: bool,
    /// A key is listed once for each time that a command at a linked site has undone its retirement.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) adopted: Vec<KeyId>,
}

/// The keys that a marker says are in use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<KeyId>", into = "Vec<KeyId>")]
pub(super) enum CurrentKeys {
    /// The marker does not name them. This is stored as an empty list.
    #[default]
    Unknown,
    /// The current key, then the new one of a rollover.
    Known(Vec<KeyId>),
}

impl CurrentKeys {
    pub(super) fn known(&self) -> Option<&[KeyId]> {
        if let Self::Known(keys) = self { Some(keys) } else { None }
    }

    /// The keys that the marker names, if any.
    pub(super) fn listed(&self) -> &[KeyId] {
        self.known().unwrap_or_default()
    }
}

impl From<Vec<KeyId>> for CurrentKeys {
    fn from(keys: Vec<KeyId>) -> Self {
        if keys.is_empty() { Self::Unknown } else { Self::Known(keys) }
    }
}

impl From<CurrentKeys> for Vec<KeyId> {
    fn from(keys: CurrentKeys) -> Self {
        keys.listed().to_vec()
    }
}

impl Marker {
    /// Parses a marker. Text in another format, such as the note that older releases write, gives the default marker:
    /// it still shows that the zone has had keys.
    pub(super) fn parse(text: &str) -> Self {
        serde_json::from_str(text).unwrap_or_default()
    }

    pub(super) fn to_text(&self) -> String {
        format!("{:#}\n", serde_json::json!(self))
    }

    /// False if the zone has other keys. Keys are written before their marker, so they may be a step ahead of it.
    pub(super) fn admits(&self, keys: &[KeyId]) -> bool {
        self.current.known().is_none_or(|current| follows(current, keys))
    }

    /// The marker once `keys` have replaced the current ones.
    pub(super) fn with_current(&self, keys: &[KeyId]) -> Self {
        let retired = self.retired.iter().chain(self.current.listed()).filter(|key| !keys.contains(key));
        Self { creating: false, current: keys.to_vec().into(), retired: retired.cloned().collect(), ..self.clone() }
    }

    /// Merges the retirements and adoptions from another site's marker. For each key, the marker with more adoptions of
    /// it decides whether it is retired; with equal counts, a retirement in either marker applies.
    pub(super) fn learn(&mut self, other: &Self) {
        let adoptions = |marker: &Self, key: &KeyId| marker.adopted.iter().filter(|one| *one == key).count();
        for key in &other.adopted {
            if adoptions(self, key) < adoptions(other, key) {
                self.adopted.push(key.clone());
                self.retired.remove(key);
            }
        }
        for key in &other.retired {
            if adoptions(self, key) == adoptions(other, key) {
                self.retired.insert(key.clone());
            }
        }
    }
}

/// True if the keys are the same, or if a rollover has ended, started, or both. For example, `(A, B)` follows `(A)`,
/// and both `(B)` and `(B, C)` follow `(A, B)`.
pub(super) fn follows(before: &[KeyId], after: &[KeyId]) -> bool {
    before == after || before.last() == after.first()
}
