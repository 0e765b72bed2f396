//! The form in which the deletion guard's [`Holds`] are saved in the state directory, so that they survive a restart.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{ClusterName, ObjectKey, Scope, Timestamp, stored::HoldKind};
use serde::{Deserialize, Serialize};

use super::{Hold, HoldReason, Holds, TransientState, edits::HeldVersion, restore::Restores};

/// [`Holds`] in version 1 of the state directory.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredHolds {
    held: Vec<StoredHold>,
    used: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    left: BTreeSet<ClusterName>,
    #[serde(default, rename = "domainVersions", skip_serializing_if = "Vec::is_empty")]
    versions: Vec<HeldVersion>,
    /// The holds of policies and drains. In `held`, an older mcdns version would take them for a hold of DNSEndpoints.
    #[serde(default, rename = "trafficHolds", skip_serializing_if = "Vec::is_empty")]
    traffic: Vec<StoredHold>,
    #[serde(flatten)]
    restores: Restores,
}

#[derive(Serialize, Deserialize)]
struct StoredHold {
    scope: Scope,
    kind: HoldKind,
    keys: BTreeSet<ObjectKey>,
    checksum: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    until: Option<Timestamp>,
    #[serde(default)]
    reason: HoldReason,
}

impl From<StoredHolds> for Holds {
    fn from(StoredHolds { held, traffic, used, left, versions, restores }: StoredHolds) -> Self {
        let held = held.into_iter().chain(traffic).map(|StoredHold { scope, kind, keys, checksum, until, reason }| {
            ((scope, kind.resolve(keys.first())), Hold { keys: keys.into(), checksum, until, reason })
        });
        Self {
            held: held.collect(),
            versions,
            released: used,
            unwatched: left,
            restores,
            transient: TransientState::default(),
        }
    }
}

impl From<Holds> for StoredHolds {
    fn from(Holds { held, versions, released, unwatched, restores, transient: _ }: Holds) -> Self {
        let held = held.into_iter().map(|((scope, kind), Hold { keys, checksum, until, reason })| StoredHold {
            scope,
            kind: kind.into(),
            keys: Arc::unwrap_or_clone(keys),
            checksum,
            until,
            reason,
        });
        let (traffic, held) = held.partition(|hold| hold.kind.resolve(hold.keys.first()).is_traffic());
        Self { held, traffic, used: released, left: unwatched, versions, restores }
    }
}
