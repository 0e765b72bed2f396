//! Whether a master file with signatures is signed completely. The signatures themselves are not verified.

use mcdns_dns::RecordType;
use mcdns_model::check::{Finding, FindingCode};

use super::{APEX, Tree, found};
use crate::master::Records;

/// SIG and NXT, which no validator reads (RFC 3755).
const OBSOLETE: [RecordType; 2] = [RecordType(24), RecordType(30)];
/// Types that only a signed zone has. A DNSKEY alone signs nothing.
const SIGNED: [RecordType; 4] = [RecordType::RRSIG, RecordType::NSEC, RecordType::NSEC3, RecordType::NSEC3PARAM];

/// Returns the first RRset that validators would reject for lack of a signature, if the zone is signed at all.
pub(super) fn find_gap(tree: &Tree, records: &Records) -> Option<Finding> {
    let at = |node: u32| tree.records(node).iter().map(|&number| records.at(number as usize));
    let is_sign = |number: &&u32| {
        let record_type = records.record_type(**number as usize);
        SIGNED.contains(&record_type) || OBSOLETE.contains(&record_type)
    };
    let first = records.at(*tree.all().flat_map(|node| tree.records(node)).filter(is_sign).min()? as usize);
    let is_covered = |node: u32, record_type: RecordType| {
        at(node).any(|one| one.record_type == RecordType::RRSIG && one.rdata.starts_with(&record_type.0.to_be_bytes()))
    };
    let needs_signature = |node: u32, record_type: RecordType| match tree.cut_of(node) {
        None => record_type != RecordType::RRSIG,
        Some(cut) => cut == node && matches!(record_type, RecordType::DS | RecordType::NSEC),
    };
    let has_at_apex = |record_type| at(APEX).any(|record| record.record_type == record_type);
    let mut records = tree.all().flat_map(|node| at(node).map(move |record| (node, record)));
    let is_gap = |node, record_type| needs_signature(node, record_type) && !is_covered(node, record_type);
    let (record, problem) = match records.find(|(node, record)| is_gap(*node, record.record_type)) {
        _ if !is_covered(APEX, RecordType::SOA) => {
            (first, format!("it has {} at {}, but its SOA has no signature", first.record_type, first.owner))
        }
        Some((_, record)) => (record, format!("{} {} has no signature", record.owner, record.record_type)),
        None if !has_at_apex(RecordType::DNSKEY) => (first, "its apex has no DNSKEY".to_owned()),
        None if !has_at_apex(RecordType::NSEC) && !has_at_apex(RecordType::NSEC3PARAM) => {
            (first, "its apex has neither NSEC nor NSEC3PARAM".to_owned())
        }
        None => return None,
    };
    let finding = found(FindingCode::ZoneSigned, record, format!("the zone is only partly signed: {problem}"));
    Some(finding.help("sign the file again, or use the zone as it was before it was signed"))
}
