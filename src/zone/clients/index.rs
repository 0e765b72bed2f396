//! Pools grouped by cluster, availability zone and region, so that a query need not rank each pool.

use std::collections::{BTreeMap, BTreeSet};

use super::{HashedLocation, Position, Proximity};

/// Groups of pools that share a cluster, an availability zone or a region, with one value for each group. The key is
/// the hash of what the pools share.
#[derive(Debug, Clone, Default)]
pub(crate) struct LocationIndex<T> {
    clusters: Box<[(u64, Box<T>)]>,
    availability_zones: Box<[(u64, Box<T>)]>,
    regions: Box<[(u64, Box<T>)]>,
}

/// The pools for which [`Position::proximity`] is lowest.
#[derive(Debug)]
pub(crate) enum Nearest<'a, T> {
    All,
    Group(&'a T),
    /// The nearest pools may be in several groups, so the caller must rank each pool.
    Undecided,
}

impl<T> LocationIndex<T> {
    /// Groups pools by their locations. `group` builds the value for the pools with the given indices.
    pub(crate) fn new(pools: &[&[HashedLocation]], group: impl Fn(&BTreeSet<usize>) -> T) -> Self {
        let by = |keys: fn(&HashedLocation) -> Vec<u64>| {
            let mut groups: BTreeMap<u64, BTreeSet<usize>> = BTreeMap::new();
            for (index, locations) in pools.iter().enumerate() {
                for key in locations.iter().flat_map(keys) {
                    groups.entry(key).or_default().insert(index);
                }
            }
            groups.iter().map(|(key, pools)| (*key, Box::new(group(pools)))).collect()
        };
        Self {
            clusters: by(|location| Vec::from_iter(location.cluster)),
            availability_zones: by(|location| {
                location.availability_zones.iter().filter_map(|label| Some(within(location.region?, *label))).collect()
            }),
            regions: by(|location| Vec::from_iter(location.region)),
        }
    }

    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub(crate) fn nearest<'a>(&'a self, position: &Position<'_>) -> Nearest<'a, T> {
        let find = |groups: &'a [(u64, Box<T>)], key: u64| Some(&*groups.iter().find(|(other, _)| *other == key)?.1);
        if let Some(location) = position.location {
            if let Some(group) = location.cluster.and_then(|cluster| find(&self.clusters, cluster)) {
                return Nearest::Group(group);
            }
            if let Some(region) = location.region
                && let Some(group) = find(&self.regions, region)
            {
                return match *location.availability_zones {
                    [] => Nearest::Group(group),
                    [label] => Nearest::Group(find(&self.availability_zones, within(region, label)).unwrap_or(group)),
                    _ => Nearest::Undecided,
                };
            }
        }
        let Some(point) = position.point else { return Nearest::All };
        let mut best = Proximity::UNKNOWN;
        let mut nearest = Nearest::All;
        for (region, group) in &self.regions {
            let Some(other) = position.map.point_of(*region) else { continue };
            let proximity = Proximity::between(point, other);
            if proximity <= best {
                nearest = if proximity == best { Nearest::Undecided } else { Nearest::Group(&**group) };
                best = proximity;
            }
        }
        nearest
    }
}

/// The key of an availability zone in a region.
#[inline]
fn within(region: u64, availability_zone: u64) -> u64 {
    region.rotate_left(32) ^ availability_zone
}
