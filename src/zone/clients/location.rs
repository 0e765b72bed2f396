//! The cluster, region and availability zones of a client or a pool, hashed so that a query finds the nearest pools
//! without comparing strings.

use std::fmt;

use mcdns_model::traffic::Location;

use super::geography::Point;

/// Where a client or a pool is, as hashes of the names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HashedLocation {
    pub(super) cluster: Option<u64>,
    pub(super) region: Option<u64>,
    /// Availability zones are compared only within one region, because some clouds use the same names in all regions.
    pub(super) availability_zones: Box<[u64]>,
}

/// How near a pool is to a client. A smaller value is nearer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Proximity(u32);

impl HashedLocation {
    /// Hashes the names in a location.
    pub fn of(location: &Location) -> Self {
        Self {
            cluster: (!location.cluster.is_empty()).then(|| stable_hash(&location.cluster)),
            region: location.region.as_deref().map(stable_hash),
            availability_zones: location.availability_zones.iter().map(|label| stable_hash(label)).collect(),
        }
    }

    /// Returns the proximity of two locations in the same cluster or region; `None` if they share neither.
    #[inline]
    pub(super) fn shared_with(&self, other: &Self) -> Option<Proximity> {
        if self.cluster.is_some() && self.cluster == other.cluster {
            return Some(Proximity::CLUSTER);
        }
        (self.region.is_some() && self.region == other.region).then(|| {
            let is_shared = |label: &u64| other.availability_zones.iter().any(|other| other == label);
            if self.availability_zones.iter().any(is_shared) { Proximity::AVAILABILITY_ZONE } else { Proximity::REGION }
        })
    }
}

impl Proximity {
    const CLUSTER: Self = Self(0);
    const AVAILABILITY_ZONE: Self = Self(1);
    const REGION: Self = Self(2);
    /// The offset for distances, which makes any distance rank after the three values above. A distance is stored as
    /// the bits of an `f32`, which for positive numbers are ordered like the numbers.
    const DISTANT: u32 = 3;
    pub(crate) const UNKNOWN: Self = Self(u32::MAX);

    #[inline]
    pub(super) fn between(one: Point, other: Point) -> Self {
        Self(one.squared_chord(other).to_bits().saturating_add(Self::DISTANT))
    }
}

impl fmt::Display for Proximity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::CLUSTER => f.write_str("same cluster"),
            Self::AVAILABILITY_ZONE => f.write_str("same availability zone"),
            Self::REGION => f.write_str("same region"),
            Self::UNKNOWN => f.write_str("distance unknown"),
            Self(bits) => write!(f, "{:.0} km away", Point::kilometres(f32::from_bits(bits - Self::DISTANT))),
        }
    }
}

/// FNV-1a. Replicas of different releases must agree on it, because affinity, which keeps a client subnet on one pool,
/// depends on the hash of a pool's name.
pub fn stable_hash(name: &str) -> u64 {
    name.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, octet| (hash ^ u64::from(octet)).wrapping_mul(0x0100_0000_01b3))
}
