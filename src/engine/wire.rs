//! Small helpers for names and addresses in wire format.

use std::{
    hash::{Hash, Hasher},
    net::IpAddr,
};

use hashbrown::Equivalent;
use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl};

/// Hash map by owner name that can be searched with a slice of wire format. Never iterated for output.
pub(crate) type NameMap<V> = hashbrown::HashMap<OwnerName, V, foldhash::fast::RandomState>;

/// A borrowed key for lookups in a [`NameMap`]: a normalized name in wire format.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WireKey<'a>(pub(crate) &'a [u8]);

impl Hash for WireKey<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // This must match the hash of `OwnerName`, which is derived from its boxed slice.
        self.0.hash(state);
    }
}

impl Equivalent<OwnerName> for WireKey<'_> {
    fn equivalent(&self, name: &OwnerName) -> bool {
        self.0 == name.as_wire()
    }
}

/// Builds the A and AAAA RRsets. An address family without addresses gets no RRset.
pub(crate) fn address_rrsets<'a>(addresses: impl IntoIterator<Item = &'a IpAddr>, ttl: Ttl) -> Vec<Rrset> {
    type RdataList = Vec<Box<[u8]>>;
    let mut a = RdataList::new();
    let mut aaaa = RdataList::new();
    for address in addresses {
        match address {
            IpAddr::V4(address) => a.push(Box::new(address.octets())),
            IpAddr::V6(address) => aaaa.push(Box::new(address.octets())),
        }
    }
    // These RRsets stay in memory for every name, so avoid spare capacity.
    let mut rrsets = Vec::with_capacity(usize::from(!a.is_empty()) + usize::from(!aaaa.is_empty()));
    for (record_type, data) in [(RecordType::A, a), (RecordType::AAAA, aaaa)] {
        if !data.is_empty() {
            rrsets.push(Rrset::new(record_type, ttl, data));
        }
    }
    rrsets
}

/// An RRset with one CNAME.
pub(crate) fn alias_rrset(target: &OwnerName, ttl: Ttl) -> Rrset {
    Rrset::new(RecordType::CNAME, ttl, vec![target.as_wire().into()])
}
