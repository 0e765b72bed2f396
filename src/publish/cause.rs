//! The causes of changes, for the change log and the deletion guard.

use std::{fmt, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_engine::Causes;
use mcdns_model::ObjectKey;

/// The cause of a change. The deletion guard counts deletions per cause.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// An event with a label such as `cluster eu-1`. The label only groups deletions.
    Event(Arc<str>),
    /// Like `Event`, if the changed object is in the application namespace of the name.
    #[doc(hidden)]
    Team(Arc<str>, Arc<ObjectKey>),
    /// A dynamic update of this zone.
    DynamicUpdate(OwnerName),
    /// A comparison of the entire zone.
    Comparison,
    /// An earlier attempt did not complete the change.
    Retry,
    /// The provider has reported a change by another writer.
    Drift,
    /// The previous step of a delegation is complete.
    Delegation,
    /// The publisher's `levels` setting excludes this regional or availability zone name.
    Levels,
}

impl Cause {
    /// The object of a [`Cause::Team`].
    pub(crate) fn object(&self) -> Option<&ObjectKey> {
        if let Self::Team(_, object) = self { Some(object) } else { None }
    }

    /// Converts a cause of the released interface, which passes causes as text.
    pub(crate) fn from_released(text: Arc<str>) -> Self {
        let zone = text.rsplit(' ').next().and_then(|word| OwnerName::parse(word).ok());
        zone.filter(|zone| Causes::dynamic_update(zone) == *text).map_or(Self::Event(text), Self::DynamicUpdate)
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Event(label) | Self::Team(label, _) => f.write_str(label),
            Self::DynamicUpdate(zone) => f.write_str(&Causes::dynamic_update(zone)),
            Self::Comparison => f.write_str("found when the zone was compared"),
            Self::Retry => f.write_str("a refused change is tried again"),
            Self::Drift => f.write_str("somebody else changed it"),
            Self::Levels => f.write_str("omitted by `levels`"),
            Self::Delegation => f.write_str("the delegation has changed"),
        }
    }
}
