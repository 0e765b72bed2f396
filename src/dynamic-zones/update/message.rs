//! Reads the prerequisite and update sections (RFC 2136 sections 2.4 and 2.5).

use std::collections::BTreeSet;

use hickory_proto::{
    op::ResponseCode,
    rr::{DNSClass, Record, RecordData as _},
    serialize::binary::{BinEncodable as _, BinEncoder, NameEncoding},
};
use hickory_server::zone_handler::MessageRequest;
use mcdns_dns::{OwnerName, RecordType, Ttl, display_rdata, parse_rdata_text};
use mcdns_model::collections::SortedMap;

use super::Rejection;

/// A well-formed update.
#[derive(Debug, Clone, Default)]
pub(super) struct Update {
    pub(super) prerequisites: Vec<Item<Prerequisite>>,
    pub(super) operations: Vec<Item<Operation>>,
}

/// One record of a section. The type ANY means the whole name.
#[derive(Debug, Clone)]
pub(super) struct Item<T> {
    pub(super) name: OwnerName,
    pub(super) record_type: RecordType,
    pub(super) what: T,
}

#[derive(Debug, Clone)]
pub(super) enum Prerequisite {
    Exists,
    Absent,
    /// The RRset consists of this record and the others that the section has for it.
    Has(Box<[u8]>),
}

#[derive(Debug, Clone)]
pub(super) enum Operation {
    Add(Ttl, Box<[u8]>),
    Delete(Box<[u8]>),
    DeleteAll,
}

impl Update {
    /// Fails with FORMERR as in RFC 2136 sections 3.2 and 3.4.1.
    pub(super) fn read(message: &MessageRequest) -> Result<Self, Rejection> {
        let prerequisite = |record: &Record| match (record.dns_class, record.ttl, record.data.is_update()) {
            (DNSClass::ANY, 0, true) => Some(Prerequisite::Exists),
            (DNSClass::NONE, 0, true) => Some(Prerequisite::Absent),
            (DNSClass::IN, 0, _) => data(record).map(Prerequisite::Has),
            _ => None,
        };
        let operation = |record: &Record| match (record.dns_class, record.ttl) {
            // A TTL with the highest bit counts as 0 (RFC 2181 section 8).
            (DNSClass::IN, ttl) => Some(Operation::Add(if ttl >> 31 == 0 { ttl } else { 0 }, data(record)?)),
            (DNSClass::NONE, 0) => data(record).map(Operation::Delete),
            (DNSClass::ANY, 0) => record.data.is_update().then_some(Operation::DeleteAll),
            _ => None,
        };
        Ok(Self {
            prerequisites: items(&message.answers, prerequisite)?,
            operations: items(&message.authorities, operation)?,
        })
    }

    /// Returns every name in the update, each with the record types that the update adds at that name.
    pub(super) fn names(&self) -> SortedMap<OwnerName, BTreeSet<RecordType>> {
        let mut names: SortedMap<_, _> =
            self.prerequisites.iter().map(|one| (one.name.clone(), BTreeSet::new())).collect();
        for Item { name, record_type, what } in &self.operations {
            names.entry(name.clone()).or_default().extend(matches!(what, Operation::Add(..)).then_some(*record_type));
        }
        names
    }
}

fn items<T>(records: &[Record], read: impl Fn(&Record) -> Option<T>) -> Result<Vec<Item<T>>, Rejection> {
    let item = |record: &Record| {
        let record_type = RecordType(record.record_type().into());
        let name = record.name.iter().rev().try_fold(OwnerName::root(), |name, label| name.child(label)).ok();
        let is_allowed_type = record_type == RecordType::ANY || !record_type.is_meta();
        let what = if is_allowed_type { read(record) } else { None };
        name.zip(what).map(|(name, what)| Item { name, record_type, what }).ok_or_else(|| {
            let reason =
                format!("the class, TTL or data of {} {record_type} is not valid there", record.name.to_ascii());
            Rejection::new(ResponseCode::FormErr, reason)
        })
    };
    records.iter().map(item).collect()
}

/// The RDATA as it reads back from a master file; `None` if it is not valid for its type.
fn data(record: &Record) -> Option<Box<[u8]>> {
    let record_type = RecordType(record.record_type().into());
    if record_type.is_meta() {
        return None;
    }
    let mut octets = Vec::new();
    let mut encoder = BinEncoder::new(&mut octets);
    encoder.set_name_encoding(NameEncoding::Uncompressed);
    record.data.emit(&mut encoder).ok()?;
    parse_rdata_text(record_type, &display_rdata(record_type, &octets), &OwnerName::root()).ok()
}
