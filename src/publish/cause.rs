//! Why a published name has changed. The log shows the cause, and the deletion guard, which holds back mass deletions,
//! adds up the deletions that have the same cause.

use std::{fmt, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_engine::Causes;
use mcdns_model::ObjectKey;

/// The cause of a change. The deletion guard counts deletions per cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// An event with a label such as `cluster eu-1`. The label only groups deletions.
    Event(Arc<str>),
    /// Like `Event`, with the object whose change may have removed the name. Used if that object is in the namespace of
    /// the name's workload, and that is not the system namespace.
    Team(Arc<str>, Arc<ObjectKey>),
    /// A dynamic update of this zone.
    DynamicUpdate(OwnerName),
    /// A comparison of the entire zone with the provider's records has found a difference.
    Comparison,
    /// An earlier attempt did not complete the change.
    Retry,
    /// The provider has reported a change by another writer.
    Drift,
    /// A delegation's NS records were written, so its remaining changes can follow.
    Delegation,
    /// The publisher's `levels` setting excludes this regional or availability zone name.
    Levels,
}

impl Cause {
    /// The object of a [`Cause::Team`].
    pub(crate) fn object(&self) -> Option<&ObjectKey> {
        if let Self::Team(_, object) = self { Some(object) } else { None }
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
