//! The desired records of a name, before a publisher converts them to its provider's form.

use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl};
use mcdns_model::{RecordId, Routing, steering::ClusterTarget};

/// One owner name as it should be published.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WantedName {
    /// The name.
    pub owner: OwnerName,
    /// The zone that it is in.
    pub apex: OwnerName,
    /// One RRset per type, sorted; empty only while the records are incomplete (`unsettled`).
    ///
    /// A regional or availability zone name without targets has a CNAME to a wider name, such as the global one. The
    /// apex has its SOA and NS. A delegation has NS, and its glue is a separate name.
    pub rrsets: Vec<Rrset>,
    /// Where the addresses in `rrsets` come from: each target of each cluster in use at this name, sorted by cluster,
    /// then target. Empty if the addresses do not come from clusters (static records, fallback CNAMEs, external
    /// DNSEndpoints). If a written target stays a CNAME, these have the addresses that the target resolves to.
    pub targets: Vec<ClusterTarget>,
    /// TTL of the address RRsets, else of the first RRset, in seconds.
    pub ttl: Ttl,
    /// The record object that owns the name. `None` for static records, the zone itself and external DNSEndpoints.
    pub record: Option<RecordId>,
    /// Human-readable origin: `ServiceDNSRecord shop/web: us-east-1, eu-west-1`.
    pub reason: String,
    /// Why `rrsets` may still be incomplete, or `None` if it is complete. Incomplete records are published only where
    /// the provider has none, and existing records stay.
    pub unsettled: Option<String>,
    /// Set if no object requests the name, and the zone itself needs it.
    pub infrastructure: Option<Infrastructure>,
}

/// An item of a DNSEndpoint's `spec.endpoints` that a plain RRset cannot express: it has routing properties, or is a
/// CNAME at the apex.
///
/// For providers that support them, these sets replace the RRsets of the same types in [`WantedName::rrsets`], which
/// hold what the built-in server answers. An alias also replaces A and AAAA.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutedSet {
    /// The item's records. An alias to a host name is a CNAME here, even if it was written as A or AAAA.
    pub rrset: Rrset,
    /// The `recordType` as written, which differs from that of `rrset` only for such an alias.
    pub record_type: RecordType,
    /// Its set identifier and properties.
    pub routing: Routing,
}

/// The purpose of a name that exists only for the zone's name servers or delegations. A provider that has its own name
/// servers needs different records for these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Infrastructure {
    /// The delegation to a zone below, or its glue.
    Delegation,
    /// The addresses of mcdns's own name server, at a name that only the NS records of the apex use.
    Server,
}

impl WantedName {
    /// The RRset of this type, if there is one.
    pub fn rrset(&self, record_type: RecordType) -> Option<&Rrset> {
        self.rrsets.iter().find(|rrset| rrset.record_type == record_type)
    }

    /// True at the apex of the zone.
    pub fn is_apex(&self) -> bool {
        self.owner == self.apex
    }
}
