//! The limits of a zone at a provider, such as its minimum TTL, to which records are adapted before they are written.

use std::{net::IpAddr, time::Duration};

use mcdns_dns::{OwnerName, Rrset, Ttl, rdata_address};
use mcdns_model::{
    check::{Finding, Reason},
    view::is_private,
};

use crate::{RoutedName, notices::Notice};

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
    /// How long a name stays after it has lost its last address.
    pub deletion_delay: Duration,
    /// Whether an alias to a name of the same zone needs records of its own type there.
    pub has_typed_aliases: bool,
}

impl ZoneLimits {
    /// Adapts a name to the limits, and returns its conflicts with them.
    pub(crate) fn apply(self, name: &mut RoutedName) -> Vec<Notice> {
        let (mut is_raised, mut private) = (false, None);
        for rrset in name.wanted.rrsets.iter_mut().chain(name.routed.iter_mut().map(|set| &mut set.rrset)) {
            is_raised |= rrset.ttl < self.min_ttl;
            rrset.ttl = rrset.ttl.max(self.min_ttl);
            private = private.or_else(|| private_address(rrset));
        }
        name.wanted.ttl = name.wanted.ttl.max(self.min_ttl);
        let private = private.filter(|_| self.is_private == Some(false)).map(Notice::PrivateAddress);
        is_raised.then_some(Notice::TtlRaised(self.min_ttl)).into_iter().chain(private).collect()
    }
}

/// The finding for an entry in a publisher's `zones` that mcdns has no zone for.
pub fn zone_without_domain(publisher: &str, apex: &OwnerName) -> Finding {
    let message =
        format!("publisher {publisher} has the zone {apex}, but no Domain does, so nothing is published there");
    Finding::new(Reason::ZoneWithoutDomain, message)
        .help("create a Domain for that zone, or correct `zones` of the publisher")
}

/// The first private address in an RRset. Loopback addresses are ignored, because they are only ever published on
/// purpose.
fn private_address(rrset: &Rrset) -> Option<IpAddr> {
    let mut addresses = rrset.data().iter().filter_map(|data| rdata_address(rrset.record_type, data));
    addresses.find(|address| is_private(*address) && !address.is_loopback())
}
