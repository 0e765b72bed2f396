//! Address families. Each has its own health.

use std::{fmt, net::IpAddr};

use mcdns_dns::RecordType;

use super::Pool;

/// IPv4 or IPv6.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Family {
    /// The addresses of A records.
    V4,
    /// The addresses of AAAA records.
    V6,
}

impl Family {
    /// Both families.
    pub const ALL: [Self; 2] = [Self::V4, Self::V6];

    /// Whether an address is of this family.
    pub fn contains(self, address: IpAddr) -> bool {
        address.is_ipv4() == (self == Self::V4)
    }

    /// A or AAAA.
    pub fn record_type(self) -> RecordType {
        if self == Self::V4 { RecordType::A } else { RecordType::AAAA }
    }

    /// Whether a pool has an address of this family.
    pub fn is_in(self, pool: &Pool) -> bool {
        pool.each_address().any(|address| self.contains(address))
    }

    /// Like [`Family::is_in`], but also true for a pool without addresses or backends, which fails in both families.
    pub fn may_be_in(self, pool: &Pool) -> bool {
        pool.targets.is_empty() || pool.backends.are_down() || self.is_in(pool)
    }

    /// Whether this family has failed over if the tier `active` answers.
    ///
    /// It has not if all earlier pools lack the family, as when IPv4 uses the second tier because the first has only
    /// IPv6.
    pub fn has_left_first_tier(self, active: usize, pools: &[Pool]) -> bool {
        let earlier = pools.iter().filter(|pool| pool.tier < active);
        active > 0 && earlier.map(|pool| self.may_be_in(pool)).max() != Some(false)
    }

    /// What messages call an address of one family, or of any.
    pub fn address_noun(family: Option<Self>) -> String {
        family.map_or_else(|| "address".to_owned(), |family| format!("{family} address"))
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::V4 { "IPv4" } else { "IPv6" })
    }
}
