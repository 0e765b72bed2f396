//! Whether a master file with signatures is signed completely. The signatures themselves are not verified.

use std::collections::BTreeMap;

use mcdns_dns::{RecordType, encoded_record_length, max_rrset_octets};
use mcdns_model::check::{Finding, FindingCode, LimitedFindings};

use super::{APEX, Tree, chain, found};
use crate::master::{Record, Records};

/// SIG and NXT, which no validator reads (RFC 3755).
const OBSOLETE: [RecordType; 2] = [RecordType(24), RecordType(30)];
/// Types that only a signed zone has. A DNSKEY alone signs nothing.
const SIGNED: [RecordType; 4] = [RecordType::RRSIG, RecordType::NSEC, RecordType::NSEC3, RecordType::NSEC3PARAM];

/// Returns the first missing signature or fault in the chain, if the zone is signed at all.
pub(super) fn find_gap(tree: &Tree, records: &Records) -> Option<Finding> {
    let at = |node: u32| tree.records(node).iter().map(|&number| records.at(number as usize));
    let is_sign = |number: &&u32| {
        let record_type = records.record_type(**number as usize);
        SIGNED.contains(&record_type) || OBSOLETE.contains(&record_type)
    };
    let first = records.at(*tree.all().flat_map(|node| tree.records(node)).filter(is_sign).min()? as usize);
    let needs_signature = |node: u32, record_type: RecordType| match tree.cut_of(node) {
        None => record_type != RecordType::RRSIG,
        Some(cut) => cut == node && matches!(record_type, RecordType::DS | RecordType::NSEC),
    };
    let has_at_apex = |record_type| at(APEX).any(|record| record.record_type == record_type);
    let gap = tree.all().find_map(|node| {
        let signatures = signatures(tree, records, node);
        at(node).find(|one| needs_signature(node, one.record_type) && !signatures.contains_key(&one.record_type))
    });
    let (record, problem) = match gap {
        _ if !signatures(tree, records, APEX).contains_key(&RecordType::SOA) => {
            (first, format!("it has {} at {}, but its SOA has no signature", first.record_type, first.owner))
        }
        Some(record) => (record, format!("{} {} has no signature", record.owner, record.record_type)),
        None if !has_at_apex(RecordType::DNSKEY) => (first, "its apex has no DNSKEY".to_owned()),
        None if !has_at_apex(RecordType::NSEC) && !has_at_apex(RecordType::NSEC3PARAM) => {
            (first, "its apex has neither NSEC nor NSEC3PARAM".to_owned())
        }
        None => {
            let (node, problem) = chain::check(tree, records).err()?;
            (at(node).next().unwrap_or(first), problem)
        }
    };
    let finding = found(FindingCode::ZoneSigned, record, format!("the zone is only partly signed: {problem}"));
    Some(finding.help("sign the file again, or use the zone as it was before it was signed"))
}

/// Reports the RRsets that fit into a message only without their signatures. They stay in the zone, because the NSEC or
/// NSEC3 chain lists them.
pub(super) fn check_sizes(tree: &Tree, records: &Records, findings: &mut LimitedFindings) {
    let at = |&number: &u32| records.at(number as usize);
    for (node, signatures) in signed_nodes(tree, records) {
        for set in tree.records(node).chunk_by(|a, b| at(a).record_type == at(b).record_type) {
            let first = at(&set[0]);
            let all = set.iter().map(at).chain(signatures.get(&first.record_type).into_iter().flatten().copied());
            let octets: usize = all.map(|record| encoded_record_length(record.rdata)).sum();
            let limit = max_rrset_octets(first.owner.as_wire());
            if octets > limit {
                let message = format!(
                    "{} {} takes {octets} octets with its signatures, and a message has room for {limit}",
                    first.owner, first.record_type
                );
                let help = "remove records, or divide them among names; validating resolvers get no answer";
                findings.push(found(FindingCode::ZoneRdata, first, message).help(help));
            }
        }
    }
}

/// See [`ZoneContents::first_expiry`](super::ZoneContents::first_expiry).
pub(super) fn first_expiry<'r>(tree: &Tree, records: &'r Records) -> Option<(u32, Record<'r>)> {
    let dated = |record: Record<'r>| Some((u32::from_be_bytes(*record.rdata.get(8..)?.first_chunk()?), record));
    let rrsets = signed_nodes(tree, records).flat_map(|(_, signatures)| signatures.into_values());
    rrsets.filter_map(|all| all.into_iter().filter_map(dated).max_by_key(|one| one.0)).min_by_key(|one| one.0)
}

/// The RRSIG records of a name, by the type that they cover.
type Signatures<'r> = BTreeMap<RecordType, Vec<Record<'r>>>;

fn signatures<'r>(tree: &Tree, records: &'r Records, node: u32) -> Signatures<'r> {
    let mut signatures = Signatures::new();
    for record in tree.records(node).iter().map(|&number| records.at(number as usize)) {
        if let (RecordType::RRSIG, Some(&covered)) = (record.record_type, record.rdata.first_chunk()) {
            signatures.entry(RecordType(u16::from_be_bytes(covered))).or_default().push(record);
        }
    }
    signatures
}

/// All nodes with their signatures; none in an unsigned zone.
fn signed_nodes<'r>(tree: &Tree, records: &'r Records) -> impl Iterator<Item = (u32, Signatures<'r>)> {
    let nodes = (!signatures(tree, records, APEX).is_empty()).then(|| tree.all());
    nodes.into_iter().flatten().map(move |node| (node, signatures(tree, records, node)))
}
