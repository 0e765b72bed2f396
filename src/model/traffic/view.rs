//! What one server knows about the health of a record: the *verdict* of each address (whether it passes its check), and
//! the state of the failover tiers. *View* means this knowledge here, not a split-horizon view.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{AddressVerdict, Family, Pool, TierState};
use crate::{ClusterName, Timestamp, collections::SortedMap};

/// Everything beside the objects that a [`Decision`](super::Decision) depends on. Servers with equal views decide alike.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredView", into = "StoredView")]
pub struct HealthView {
    /// The verdict of each candidate address; empty without a check.
    pub addresses: BTreeMap<IpAddr, AddressVerdict>,
    /// The state of the tiers.
    pub tiers: TierState,
    /// Their state for IPv6, if it differs from that for IPv4.
    pub ipv6: Option<Box<TierState>>,
    /// The pools in the answer of the global name, for display.
    pub active_pools: BTreeSet<ClusterName>,
    /// The tiers and active pools within each client rule, by name. These views have no verdicts.
    pub rules: SortedMap<Arc<str>, Self>,
}

/// The stored form of a view: the fields that earlier releases know, and `ipv6` and `rules`.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredView {
    addresses: BTreeMap<IpAddr, AddressVerdict>,
    failed_tiers: BTreeSet<usize>,
    recovering_tiers: BTreeMap<usize, Timestamp>,
    active_tiers: Option<(usize, usize)>,
    active_pools: BTreeSet<ClusterName>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ipv6: Option<Box<TierState>>,
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    rules: SortedMap<Arc<str>, HealthView>,
}

impl HealthView {
    /// Returns the verdicts, and the tiers of a client rule or else of all clients, as they apply to their `pools`.
    #[must_use]
    pub fn within(&self, rule: Option<&str>, pools: &[Pool]) -> Self {
        let mut view = rule.map_or(Some(self), |rule| self.rules.get(rule)).cloned().unwrap_or_default();
        view.drop_reordered_delays(pools);
        Self { addresses: self.addresses.clone(), tiers: view.tiers, ipv6: view.ipv6, ..Self::default() }
    }

    /// Whether any tier has a failback delay, also within a client rule.
    pub fn has_delays(&self) -> bool {
        self.all_tiers().any(|tiers| !tiers.failed.is_empty() || !tiers.recovering.is_empty())
            || self.rules.values().any(Self::has_delays)
    }

    /// Shifts the ends of all delays, after the clock has jumped by `millis`.
    pub fn shift_delays(&mut self, millis: i64) {
        let tiers = self.ipv6.as_deref_mut().into_iter().chain([&mut self.tiers]);
        for end in tiers.flat_map(|tiers| tiers.recovering.values_mut()) {
            end.0 = end.0.saturating_add(millis);
        }
        for view in self.rules.values_mut() {
            view.shift_delays(millis);
        }
    }

    /// Returns the verdict of an address. An address that is not listed is new, and so `Pending`. If no listed address
    /// has passed or failed yet, it is `Unknown` instead.
    pub fn verdict(&self, address: IpAddr) -> AddressVerdict {
        Self::verdict_in(&self.addresses, address)
    }

    pub(crate) fn verdict_in(addresses: &BTreeMap<IpAddr, AddressVerdict>, address: IpAddr) -> AddressVerdict {
        addresses.get(&address).copied().unwrap_or_else(|| {
            let is_probed = addresses.values().any(|verdict| verdict.is_decided());
            if is_probed { AddressVerdict::Pending } else { AddressVerdict::Unknown }
        })
    }

    /// Returns the state of the tiers for a family.
    pub fn tiers_of(&self, family: Family) -> &TierState {
        match self.ipv6.as_deref() {
            Some(ipv6) if family == Family::V6 => ipv6,
            _ => &self.tiers,
        }
    }

    /// Returns the states for all families.
    pub fn all_tiers(&self) -> impl Iterator<Item = &TierState> {
        [&self.tiers].into_iter().chain(self.ipv6.as_deref())
    }
}

impl From<StoredView> for HealthView {
    fn from(view: StoredView) -> Self {
        let tiers =
            TierState { failed: view.failed_tiers, recovering: view.recovering_tiers, active: view.active_tiers };
        Self { addresses: view.addresses, tiers, ipv6: view.ipv6, active_pools: view.active_pools, rules: view.rules }
    }
}

impl From<HealthView> for StoredView {
    fn from(HealthView { addresses, tiers, ipv6, active_pools, rules }: HealthView) -> Self {
        let TierState { failed, recovering, active } = tiers;
        Self {
            addresses,
            failed_tiers: failed,
            recovering_tiers: recovering,
            active_tiers: active,
            active_pools,
            ipv6,
            rules,
        }
    }
}
