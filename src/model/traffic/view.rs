//! One server's view of the health of a record.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use serde::{Deserialize, Serialize};

use super::{AddressVerdict, Failover, after};
use crate::{ClusterName, Timestamp};

/// Everything beside the objects that a [`Decision`](super::Decision) depends on. Servers with equal views decide alike.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthView {
    /// The verdict of each candidate address; empty without a check.
    pub addresses: BTreeMap<IpAddr, AddressVerdict>,
    /// Tiers that have failed and not recovered, by index. Tracked only with a `failbackDelay`.
    pub failed_tiers: BTreeSet<usize>,
    /// Tiers that are healthy again, with the end of their `failbackDelay`.
    pub recovering_tiers: BTreeMap<usize, Timestamp>,
    /// The first and the last active tier; `None` while checks and tiers are ignored, or nothing is eligible.
    pub active_tiers: Option<(usize, usize)>,
    /// The pools in the answer of the global name, for display.
    pub active_pools: BTreeSet<ClusterName>,
}

/// What is known about the pools of a tier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TierHealth {
    /// None has been read or probed yet, or an operator has taken them out.
    Undecided,
    /// One has failed, and none is healthy.
    Failed,
    /// One is healthy.
    Healthy,
}

impl HealthView {
    /// Returns the verdict of an address. One that is not in the view is new, unless nothing has been probed yet.
    pub fn verdict(&self, address: IpAddr) -> AddressVerdict {
        self.addresses.get(&address).copied().unwrap_or_else(|| {
            let is_probed = self.addresses.values().any(|verdict| verdict.is_decided());
            if is_probed { AddressVerdict::Pending } else { AddressVerdict::Unknown }
        })
    }

    /// Advances the `failbackDelay` of each tier.
    pub(super) fn track_tiers(&mut self, tiers: &BTreeMap<usize, TierHealth>, failover: &Failover, now: Timestamp) {
        let health = |tier: &usize| tiers.get(tier).copied().unwrap_or(TierHealth::Undecided);
        let until = after(now, failover.failback_delay);
        let recovered = self.failed_tiers.extract_if(.., |tier| health(tier) == TierHealth::Healthy);
        self.recovering_tiers.extend(recovered.map(|tier| (tier, until)));
        self.failed_tiers.extend(tiers.keys().filter(|tier| health(tier) == TierHealth::Failed));
        self.failed_tiers.retain(|tier| *tier < failover.tiers.len() && !failover.failback_delay.is_zero());
        // The delay only keeps traffic where it is. If it has to move anyway, it goes to the best tier.
        let active = self.active_tiers.map(|(first, _)| first).filter(|first| health(first) == TierHealth::Healthy);
        self.recovering_tiers.retain(|tier, end| {
            *end = until.min(*end);
            now < *end && health(tier) != TierHealth::Failed && active.is_some_and(|active| *tier < active)
        });
    }
}
