//! The limits of a zone at a provider, such as its minimum TTL, to which records are adapted before they are written.

use std::time::Duration;

use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::check::{Finding, Reason};

use crate::{
    RoutedName,
    notices::Notice,
    private_addresses::{Displaced, first_private_address},
};

/// The limits of one zone, in addition to the publisher's [`Capabilities`](crate::Capabilities).
#[derive(Debug, Clone, Copy, Default)]
pub struct ZoneLimits {
    /// The lowest TTL that the provider accepts.
    pub min_ttl: Ttl,
    /// Whether only private networks can query the zone; `None` if that is unknown.
    pub is_private: Option<bool>,
    /// How long resolvers cache a denial: the lower of the SOA's TTL and minimum (RFC 2308 section 5).
    pub negative_ttl: Option<Ttl>,
    /// The number of record sets of all writers, and their quota.
    pub record_sets: Option<(usize, usize)>,
    /// The most addresses that a workload's name keeps if the provider cannot store them all.
    pub max_addresses: Option<usize>,
    /// How long a name stays after it has lost its last address.
    pub deletion_delay: Duration,
    /// Whether an alias to a name of the same zone needs records of its own type there.
    pub has_typed_aliases: bool,
}

impl ZoneLimits {
    /// Raises the TTLs of a name to the minimum. Returns a notice if one was lower.
    pub(crate) fn raise_ttls(self, name: &mut RoutedName) -> Option<Notice> {
        let mut is_raised = false;
        for rrset in name.wanted.rrsets.iter_mut().chain(name.routed.iter_mut().map(|set| &mut set.rrset)) {
            is_raised |= rrset.ttl < self.min_ttl;
            rrset.ttl = rrset.ttl.max(self.min_ttl);
        }
        name.wanted.ttl = name.wanted.ttl.max(self.min_ttl);
        is_raised.then_some(Notice::TtlRaised(self.min_ttl))
    }

    /// In a public zone, removes the private addresses that public ones displace, unless a view has chosen them.
    pub(crate) fn displace_private_addresses(self, name: &mut RoutedName) -> Displaced {
        if self.is_private == Some(false) && !name.is_from_view {
            Displaced::remove_from(name)
        } else {
            Displaced::default()
        }
    }

    /// Returns a notice if the zone is public, and the name leads to a private address.
    pub(crate) fn private_address_notice(self, name: &RoutedName) -> Option<Notice> {
        if self.is_private == Some(false) { first_private_address(name).map(Notice::PrivateAddress) } else { None }
    }
}

/// The finding for an entry in a publisher's `zones` that mcdns has no zone for.
pub fn zone_without_domain(publisher: &str, apex: &OwnerName) -> Finding {
    let message =
        format!("publisher {publisher} has the zone {apex}, but no Domain does, so nothing is published there");
    Finding::new(Reason::ZoneWithoutDomain, message)
        .help("create a Domain for that zone, or correct `zones` of the publisher")
}
