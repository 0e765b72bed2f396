//! The health of a record and the decision about its pools, in the form that earlier versions of the library published.
//! They are kept for compatibility. Unlike the types in `traffic`, they do not distinguish address families.
//!
//! A *view* here is what one server knows about the health of a record, not a split-horizon view.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use serde::{Deserialize, Serialize};

use super::PoolDecision;
use crate::{
    ClusterName, Timestamp,
    traffic::{self, AddressVerdict, DrainEffect, TierState},
};

/// What happens to each pool of a record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Decision {
    /// One entry for each pool, in their order.
    pub pools: Vec<PoolDecision>,
    /// Whether checks and tiers are ignored because no address passes.
    pub failed_open: bool,
    /// The first and the last active tier.
    pub active_tiers: Option<(usize, usize)>,
    /// What each of the given drains does, in their order.
    pub drains: Vec<DrainEffect>,
}

/// Everything beside the objects that a [`Decision`] depends on. Servers with equal views decide alike.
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

impl HealthView {
    /// Returns the verdict of an address. One that is not in the view is new, unless nothing has been probed yet.
    pub fn verdict(&self, address: IpAddr) -> AddressVerdict {
        traffic::HealthView::verdict_in(&self.addresses, address)
    }
}

impl From<HealthView> for traffic::HealthView {
    fn from(view: HealthView) -> Self {
        let tiers =
            TierState { failed: view.failed_tiers, recovering: view.recovering_tiers, active: view.active_tiers };
        Self { addresses: view.addresses, tiers, active_pools: view.active_pools, ..Self::default() }
    }
}

impl From<traffic::HealthView> for HealthView {
    fn from(traffic::HealthView { addresses, tiers, active_pools, .. }: traffic::HealthView) -> Self {
        let TierState { failed, recovering, active } = tiers;
        Self { addresses, failed_tiers: failed, recovering_tiers: recovering, active_tiers: active, active_pools }
    }
}
