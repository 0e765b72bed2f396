//! The released decision about the pools of a record. It does not distinguish address families.

use std::net::IpAddr;

use super::{HealthView, PoolDecision};
use crate::traffic::{self, AddressVerdict, DrainEffect};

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

impl HealthView {
    /// Returns the verdict of an address. One that is not in the view is new, unless nothing has been probed yet.
    pub fn verdict(&self, address: IpAddr) -> AddressVerdict {
        traffic::HealthView::verdict_in(&self.addresses, address)
    }
}
