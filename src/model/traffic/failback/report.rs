//! What a leader tells other servers about the delays and pins of a workload.
//!
//! A *delay* keeps traffic from returning to a recovered tier until `failbackDelay` has passed.

use std::{collections::BTreeSet, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{Pin, PinId, ServedSince};
use crate::{ClusterName, RecordId, Timestamp, collections::SortedMap};

/// The type of the condition that a pinned policy has while a linked server has other tiers.
pub const TIERS_DIFFER: &str = "TiersDiffer";
/// The type of the condition that a pinned policy has while the last report of a linked server lacks the pin.
pub const PIN_UNCONFIRMED: &str = "PinUnconfirmed";

/// What a linked site reports about a workload whose policy delays failbacks. It names pools instead of tiers, because
/// the sites may have different copies of the policy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct FailbackReport {
    /// The workload's records, by view and then by host name. The empty view stands for all views together, and the
    /// empty host for the record without a host.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub records: SortedMap<Arc<str>, SortedMap<Arc<str>, RecordReport>>,
    /// The newest pin that the site has created or adopted, which may have ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pin: Option<Pin>,
    /// Another site's pin that this site does not adopt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused: Option<PinId>,
    /// The tier that the site serves, with `failback: Manual`. Only its own replicas use this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub served: Option<ServedSince>,
}

/// The pools of one record for IPv4 and for IPv6.
pub type RecordReport = [FamilyReport; 2];

/// The pools of one record in one address family.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FamilyReport {
    /// The pools that are in the answer and healthy.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub serving: BTreeSet<ClusterName>,
    /// The pools whose tier has a delay, with its end as in [`Delays`](super::Delays).
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub delayed: SortedMap<ClusterName, Option<Timestamp>>,
    /// The serving and delayed pools within each client rule, by the name of the rule.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub rules: SortedMap<Arc<str>, Self>,
}

/// An entry of a policy's `status.pins`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PinStatus {
    /// The workload or the record object.
    pub workload: RecordId,
    /// Its pin.
    pub pin: Pin,
    /// What the pin does at this site.
    pub effect: PinEffect,
    /// The healthy pools that would serve without the pin.
    pub next_pools: BTreeSet<ClusterName>,
}

/// What a pin does at one site.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PinEffect {
    /// It removes the earlier tiers.
    Active,
    /// Its pools are in the first tier now, so it removes nothing.
    Void,
    /// The pin comes from another site, and this site keeps serving an earlier tier.
    Refused,
    /// A person has ended it.
    Ended,
}

impl PinEffect {
    /// All effects.
    pub const ALL: [Self; 4] = [Self::Active, Self::Void, Self::Refused, Self::Ended];

    /// Returns the text in a status.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "Active",
            Self::Void => "Void",
            Self::Refused => "Refused",
            Self::Ended => "Ended",
        }
    }
}
