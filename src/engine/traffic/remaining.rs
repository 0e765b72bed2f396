//! A drain or a cordon removes a pool from the answers, but its addresses stay there if another pool has them too. This
//! file finds such addresses, so that operators are warned.
//!
//! The usual cause is a workload that was copied to another cluster with the `externalIPs` or the `target` annotation
//! of the original. Intended anycast addresses look the same, so these addresses are reported and block nothing.

use std::{borrow::Borrow, collections::BTreeSet};

use mcdns_model::{
    ClusterName, RecordId,
    collections::CollectBTree as _,
    traffic::{Decision, Pool},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The maximum number of addresses that a message lists.
const MAX_LISTED: usize = 5;

/// An address of a removed pool that another pool still serves.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct RemainingAddress {
    /// An IP address, or a host name that resolves to one, as the other pool specifies it.
    pub address: String,
    /// `Kind namespace/name` of the record.
    pub record: String,
    /// The other pool.
    #[schema(value_type = String)]
    pub pool: ClusterName,
}

impl RemainingAddress {
    /// Warns that the pools `removed` may still receive traffic; `None` if no address remains.
    pub(crate) fn warning(removed: &str, all: &BTreeSet<impl Borrow<Self>>) -> Option<String> {
        let describe = |Self { address, record, pool }: &Self| format!("{address} ({record} in {pool})");
        let mut listed: Vec<_> = all.iter().take(MAX_LISTED).map(|one| describe(one.borrow())).collect();
        if all.len() > MAX_LISTED {
            listed.push(format!("and {} more", all.len() - MAX_LISTED));
        }
        (!all.is_empty()).then(|| {
            format!(
                "{removed} may still receive traffic at addresses that other pools also have: {}; unless they are \
                 anycast or a shared load balancer, change externalIPs or the target there",
                listed.join(", ")
            )
        })
    }
}

/// Returns the addresses that a decision still serves, although it removes the selected pools that have them.
pub(crate) fn remaining_addresses(
    record: &RecordId,
    pools: &[Pool],
    decision: &Decision,
    is_selected: impl Fn(&ClusterName) -> bool,
) -> BTreeSet<RemainingAddress> {
    let pools = || pools.iter().zip(&decision.pools);
    let removed = pools().filter(|(pool, decided)| is_selected(&pool.name) && !decided.is_in_levels());
    let removed: BTreeSet<_> = removed.flat_map(|(pool, _)| pool.addresses()).collect_btree();
    let mut remaining = BTreeSet::new();
    for (pool, decided) in pools().filter(|(_, decided)| decided.is_in_levels()) {
        remaining.extend(pool.targets_with(&(&decided.addresses & &removed)).map(|kept| RemainingAddress {
            address: kept.target.to_string(),
            record: record.to_string(),
            pool: pool.name.clone(),
        }));
    }
    remaining
}
