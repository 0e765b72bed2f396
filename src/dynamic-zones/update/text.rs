//! Parses and writes the *document* in which a zone's dynamic records are stored: a master file without SOA.

use hickory_proto::op::ResponseCode;
use mcdns_dns::{OwnerName, RecordType, Rrset, encoded_length};
use mcdns_engine::DynamicRecords;
use mcdns_model::{check::Severity, collections::SortedMap, endpoint::why_not_updatable};
use mcdns_sites::records::MAX_RRSET;
use mcdns_zone::master;

use super::Rejection;
use crate::store::StoreError;

/// The size limit of the document: half of what a `ConfigMap` holds.
pub(super) const MAX_BYTES: usize = 512 << 10;

/// Parses the document. Fails on the first invalid line, so that a subset of the records is never mistaken for all of
/// them.
pub(super) fn parse(text: &str, apex: &OwnerName) -> Result<DynamicRecords, StoreError> {
    let damaged = |line: u32, message: &str| StoreError::Damaged(format!("line {line}: {message}"));
    let (read, findings) = master::read(text, &"".into(), apex, &mut master::refuse_includes);
    if let Some(finding) = findings.iter().find(|finding| finding.severity == Severity::Error) {
        return Err(damaged(finding.place.as_ref().map_or(0, |place| place.line), &finding.message));
    }
    let mut sets = SortedMap::new();
    for record in read.iter() {
        let owner = OwnerName::from(record.owner);
        let record_type = record.record_type;
        if let Some(why) =
            why_not_updatable(record_type).or((!owner.is_at_or_below(apex)).then_some("it is in another zone"))
        {
            return Err(damaged(record.line, &format!("{owner} {record_type} cannot be a dynamic record: {why}")));
        }
        let (.., data) = sets.entry((owner, record_type)).or_insert((record.line, record.ttl, Vec::new()));
        data.push(record.rdata.into());
    }
    let mut records = DynamicRecords::new();
    for ((owner, record_type), (line, ttl, data)) in sets {
        let rrsets = records.entry(owner).or_default();
        rrsets.push(Rrset::new(record_type, ttl, data));
        let has_alias = rrsets.binary_search_by_key(&RecordType::CNAME, |rrset| rrset.record_type).is_ok();
        if has_alias && rrsets.iter().flat_map(Rrset::data).count() > 1 {
            return Err(damaged(line, "a CNAME must be the only record at its name"));
        } else if rrsets.last().is_some_and(is_too_large) {
            return Err(damaged(line, &format!("the RRset exceeds {MAX_RRSET} bytes")));
        }
    }
    Ok(records)
}

pub(super) fn write<'r>(records: impl IntoIterator<Item = (&'r OwnerName, &'r Vec<Rrset>)>) -> String {
    let mut text = String::new();
    for (owner, rrsets) in records {
        for (rrset, data) in rrsets.iter().flat_map(|rrset| rrset.data().iter().map(move |data| (rrset, data))) {
            // Writing to a string cannot fail.
            let _ = master::write_record(&mut text, owner, rrset.ttl, rrset.record_type, data);
        }
    }
    text
}

/// Returns the size of a document of `bytes` after the changes, or refuses them if they exceed a limit. A document that
/// is too large already may still shrink.
pub(super) fn size_after(changes: &DynamicRecords, before: &DynamicRecords, bytes: usize) -> Result<usize, Rejection> {
    let replaced = changes.keys().filter_map(|name| before.get_key_value(name));
    let after = bytes + write(changes).len() - write(replaced).len();
    let reason = match changes.iter().find(|(_, rrsets)| rrsets.iter().any(is_too_large)) {
        Some((owner, _)) => format!("an RRset at {owner} would exceed {MAX_RRSET} bytes"),
        None if after > MAX_BYTES.max(bytes) => {
            format!("the dynamic records of the zone would exceed {} KiB", MAX_BYTES >> 10)
        }
        None => return Ok(after),
    };
    Err(Rejection::new(ResponseCode::Refused, reason))
}

fn is_too_large(rrset: &Rrset) -> bool {
    encoded_length(rrset) > MAX_RRSET
}
