//! Explains a name whose answer is chosen for each query (*steered*): computes the share of answers that each pool
//! gets, by the same rules as queries.

use std::{net::IpAddr, ptr, sync::Arc};

use mcdns_dns::RecordType;
use mcdns_model::{
    ClusterName,
    traffic::{Affinity, SteeredName},
};

use super::{
    choose::{keep_nearest, pick},
    draw::{below, subnet_hash},
    encoded::EncodedName,
};
use crate::clients::{ClientMap, Proximity};

/// How often one pool answers queries for one type.
#[derive(Debug, Clone, PartialEq)]
pub struct PoolShare {
    /// A, AAAA, or CNAME for an alias.
    pub record_type: RecordType,
    /// The cluster, external target or `setIdentifier` of a DNSEndpoint. It is empty for the CNAME by which a region or
    /// availability zone name falls back to the level above.
    pub pool: ClusterName,
    /// The percentage of the answers that are taken from the pool. Without weights, an answer has several pools.
    pub percent: f64,
    /// How near it is; `None` without proximity or without a client.
    pub proximity: Option<Proximity>,
    /// Whether proximity removes it.
    pub is_too_far: bool,
}

/// Returns the number below 100 by which a client with affinity always gets the same stage of a drain.
pub fn drain_position(client: IpAddr) -> u8 {
    u8::try_from(below(subnet_hash(client).0, 100)).unwrap_or_default()
}

/// Returns the shares for a client, sorted by type and pool. Without a client, all pools count as equally near, and
/// the shares are those among many subnets. The caller chooses among [`SteeredName::by_cluster`].
pub fn explain_steering(steered: &SteeredName, clients: &ClientMap, client: Option<IpAddr>) -> Vec<PoolShare> {
    let name = EncodedName::general(Arc::new(steered.clone()));
    let selection = steered.selection;
    let client = client.map(|address| address.to_canonical());
    let subnet = client.filter(|_| selection.affinity == Affinity::ClientSubnet).map(|client| subnet_hash(client).0);
    let position = client.filter(|_| selection.proximity).map(|client| clients.locate(client));
    let mut shares: Vec<PoolShare> = Vec::new();
    for (stage, written) in name.stages.iter().zip(&steered.stages) {
        let percent = match subnet.and_then(|subnet| name.stage_at(subnet)) {
            Some(fixed) => f64::from(u8::from(ptr::eq(fixed, stage)) * 100),
            None => f64::from(written.percent),
        };
        let types = if stage.is_alias { &[RecordType::CNAME][..] } else { &[RecordType::A, RecordType::AAAA] };
        for &record_type in types {
            let Some(pools) = stage.candidates(record_type).map(|candidates| &candidates.pools) else { continue };
            let mut nearest: Vec<usize> = (0..pools.len()).collect();
            if let Some(position) = position {
                keep_nearest(position, pools, &mut nearest);
            }
            let left = nearest.iter().map(|index| &pools[*index]);
            let total: f64 = left.clone().map(|pool| f64::from(pool.weight)).sum();
            let fixed = subnet.and_then(|_| pick(left, subnet, &mut 0));
            for (index, pool) in pools.iter().enumerate() {
                let is_too_far = !nearest.contains(&index);
                let part = match fixed {
                    _ if is_too_far => 0.0,
                    _ if !selection.one_pool && !stage.is_alias => 1.0,
                    Some(fixed) => f64::from(u8::from(ptr::eq(fixed, pool))),
                    None => f64::from(pool.weight) / total,
                };
                let proximity = position.map(|position| position.proximity(&pool.locations));
                let pool = pool.name().clone();
                shares.push(PoolShare { record_type, pool, percent: percent * part, proximity, is_too_far });
            }
        }
    }
    shares.sort_by(|one, other| (one.record_type, &one.pool).cmp(&(other.record_type, &other.pool)));
    shares.dedup_by(|later, earlier| {
        let is_same = later.record_type == earlier.record_type && later.pool == earlier.pool;
        if is_same {
            earlier.percent += later.percent;
            earlier.proximity = earlier.proximity.min(later.proximity);
            earlier.is_too_far &= later.is_too_far;
        }
        is_same
    });
    shares
}
