//! RRsets (RFC 2181 section 5).

use std::{borrow::Cow, collections::BTreeSet, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{RecordType, folded_rdata};

/// Seconds for which an answer may be cached (RFC 2181 section 8: 0 to 2147483647).
pub type Ttl = u32;

/// The records of one owner name and type: one TTL, data without order or duplicates.
///
/// Data is uncompressed wire format, sorted (RFC 4034 section 6.3), so that equal sets are equal values.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Rrset {
    /// Type of every record of the set.
    pub record_type: RecordType,
    /// One TTL for all (RFC 2181 section 5.2).
    pub ttl: Ttl,
    /// Clones share it, because many names can have the same addresses.
    data: Arc<[Box<[u8]>]>,
}

/// The TTL of one record of an RRset with this `ttl`. Only signatures differ from their set: each has the TTL of the
/// RRset that it covers (RFC 4034 section 3).
pub fn record_ttl(record_type: RecordType, ttl: Ttl, data: &[u8]) -> Ttl {
    match (record_type, data) {
        (RecordType::RRSIG, &[_, _, _, _, a, b, c, d, ..]) => u32::from_be_bytes([a, b, c, d]),
        _ => ttl,
    }
}

impl Rrset {
    /// Sorts the data and drops duplicates. Each item is the RDATA in wire format, names uncompressed.
    pub fn new(record_type: RecordType, ttl: Ttl, mut data: Vec<Box<[u8]>>) -> Self {
        data.sort_unstable();
        data.dedup();
        let mut seen = BTreeSet::new();
        data.retain(|one| match folded_rdata(record_type, one) {
            Cow::Owned(folded) => seen.insert(folded),
            Cow::Borrowed(_) => true,
        });
        let ttl = data.first().map_or(ttl, |first| record_ttl(record_type, ttl, first));
        Self { record_type, ttl, data: data.into() }
    }

    /// The RDATA of each record, sorted.
    pub fn data(&self) -> &[Box<[u8]>] {
        &self.data
    }
}
