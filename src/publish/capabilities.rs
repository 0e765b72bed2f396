//! The records that a provider supports.

use std::collections::BTreeSet;

use mcdns_dns::RecordType;
use mcdns_model::collections::CollectBTree as _;
use mcdns_plan::{Infrastructure, Unpublishable, WantedName};

/// The record types and features that a provider supports.
#[expect(clippy::struct_excessive_bools, reason = "each is a property of its own, and none follows from another")]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Capabilities {
    /// Types of RRsets.
    pub types: BTreeSet<RecordType>,
    /// Aliases to the addresses of another name, at any name (Route 53 ALIAS). `fit` does not check this.
    pub alias: bool,
    /// Several sets of one name and type, distinguished by an identifier. `fit` does not check this.
    pub identifiers: bool,
    /// Names whose first label is `*`.
    pub wildcard: bool,
    /// NS records at the apex. If false, the provider manages them, so plans omit them and the addresses of their name
    /// servers.
    pub apex_ns: bool,
    /// The SOA record at the apex. If false, plans omit it, so the publisher needs no write when only the serial
    /// changes.
    pub soa: bool,
    /// Other types at the apex.
    pub apex: bool,
    /// Largest number of names to change in one call of [`Publisher::apply`](crate::Publisher::apply).
    pub max_groups: usize,
    /// Largest number of records at one name; `None` if there is no limit.
    pub max_records: Option<usize>,
}

impl Capabilities {
    /// Supports plain RRsets of these types, also at wildcards and at the apex, but not the SOA and NS records of the
    /// apex.
    pub fn plain(types: impl IntoIterator<Item = RecordType>) -> Self {
        Self {
            types: types.into_iter().collect_btree(),
            alias: false,
            identifiers: false,
            wildcard: true,
            apex_ns: false,
            soa: false,
            apex: true,
            max_groups: 1000,
            max_records: None,
        }
    }

    /// Returns the part of a name that the publisher manages; `None` if nothing remains.
    ///
    /// # Errors
    ///
    /// The name has records that the provider cannot store.
    pub fn fit(&self, mut wanted: WantedName) -> Result<Option<WantedName>, Unpublishable> {
        if wanted.is_apex() {
            wanted.rrsets.retain(|rrset| match rrset.record_type {
                RecordType::SOA => self.soa,
                RecordType::NS => self.apex_ns,
                _ => true,
            });
            let other = |record_type| !matches!(record_type, RecordType::SOA | RecordType::NS);
            if !self.apex && wanted.rrsets.iter().any(|rrset| other(rrset.record_type)) {
                return Err(Unpublishable::new("records at the apex of a zone are not supported there"));
            }
        }
        let needless = wanted.infrastructure == Some(Infrastructure::Server) && !self.apex_ns;
        if wanted.rrsets.is_empty() || needless {
            return Ok(None);
        }
        if wanted.owner.is_wildcard() && !self.wildcard {
            return Err(Unpublishable::new("wildcards are not supported there"));
        }
        if let Some(rrset) = wanted.rrsets.iter().find(|rrset| !self.types.contains(&rrset.record_type)) {
            return Err(Unpublishable::new(format!("type {} is not supported there", rrset.record_type)));
        }
        let records: usize = wanted.rrsets.iter().map(|rrset| rrset.data().len()).sum();
        if let Some(limit) = self.max_records.filter(|&limit| records > limit) {
            return Err(Unpublishable::new(format!("it has {records} records, but at most {limit} are supported")));
        }
        Ok(Some(wanted))
    }
}
