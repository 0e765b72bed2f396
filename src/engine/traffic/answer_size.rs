//! Keeps the addresses of a workload at one name within a DNS message.

use std::{collections::BTreeSet, net::IpAddr};

use mcdns_dns::RECORD_HEAD;
use mcdns_model::{collections::CollectBTree as _, steering::spread, traffic::Family};

/// The octets that the addresses of one family may take. The rest of a message is left for the question, the CNAMEs that
/// lead to the name, signatures and EDNS options.
const MAX_OCTETS: usize = 64_000;

/// The most addresses of a family in one answer.
pub(crate) fn max_addresses(family: Family) -> usize {
    match family {
        Family::V4 => MAX_OCTETS / (RECORD_HEAD + 4),
        Family::V6 => MAX_OCTETS / (RECORD_HEAD + 16),
    }
}

/// Whether this many addresses fit into an answer, whatever their families.
pub(super) fn always_fits(count: usize) -> bool {
    count <= max_addresses(Family::V6)
}

/// Returns as many addresses as fit into one answer, from every pool.
pub(super) fn fitting_addresses<'a>(pools: impl Iterator<Item = &'a BTreeSet<IpAddr>> + Clone) -> BTreeSet<IpAddr> {
    if always_fits(pools.clone().map(BTreeSet::len).sum()) {
        return pools.flatten().copied().collect_btree();
    }
    let mut fitting = BTreeSet::new();
    for family in Family::ALL {
        let of_family =
            |pool: &BTreeSet<IpAddr>| pool.iter().copied().filter(|address| family.contains(*address)).collect();
        fitting.extend(spread(pools.clone().map(of_family).collect(), max_addresses(family)));
    }
    fitting
}
