//! What an update does to the dynamic records (RFC 2136 sections 3.2 to 3.4).
//!
//! hickory-server has these rules only in its `sqlite` store. There a subset of an RRset satisfies a prerequisite,
//! wildcards count as names in use, and a failed update stays partly applied. So they are implemented here.

use std::collections::BTreeMap;

use hickory_proto::op::ResponseCode;
use mcdns_config::Grant;
use mcdns_dns::{OwnerName, RecordType, Rrset};
use mcdns_engine::{DynamicRecords, UpdateTarget};

use super::{
    Rejection,
    message::{Item, Operation, Prerequisite, Update},
};

/// What the engine knows about each name of an update.
pub(super) type Targets = BTreeMap<OwnerName, UpdateTarget>;

/// Returns the records after the update.
pub(super) fn apply(
    update: &Update,
    grants: &[&Grant],
    targets: &Targets,
    before: &DynamicRecords,
) -> Result<DynamicRecords, Rejection> {
    check_prerequisites(&update.prerequisites, targets, before)?;
    let (mut records, unknown) = (before.clone(), UpdateTarget::default());
    for operation in &update.operations {
        let mut rrsets = records.remove(&operation.name).unwrap_or_default();
        let target = targets.get(&operation.name).unwrap_or(&unknown);
        authorize(operation, grants, target, &rrsets).map_err(|why| {
            Rejection::new(ResponseCode::Refused, format!("{} {}: {why}", operation.name, operation.record_type))
        })?;
        change(operation, &mut rrsets);
        if !rrsets.is_empty() {
            records.insert(operation.name.clone(), rrsets);
        }
    }
    Ok(records)
}

fn check_prerequisites(
    all: &[Item<Prerequisite>],
    targets: &Targets,
    records: &DynamicRecords,
) -> Result<(), Rejection> {
    let find = |name: &OwnerName, wanted: RecordType| {
        let fixed = targets.get(name).into_iter().flat_map(|target| &target.fixed);
        let mut rrsets = fixed.chain(records.get(name).into_iter().flatten());
        rrsets.find(|rrset| rrset.record_type == wanted || wanted == RecordType::ANY)
    };
    let failed = |code, name: &OwnerName, record_type: RecordType| {
        Err(Rejection::new(code, format!("the prerequisite for {name} {record_type} is not met")))
    };
    let mut wanted: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for Item { name, record_type, what } in all {
        let code = match (what, *record_type == RecordType::ANY, find(name, *record_type).is_some()) {
            (Prerequisite::Exists, true, false) => ResponseCode::NXDomain,
            (Prerequisite::Exists, false, false) => ResponseCode::NXRRSet,
            (Prerequisite::Absent, true, true) => ResponseCode::YXDomain,
            (Prerequisite::Absent, false, true) => ResponseCode::YXRRSet,
            (Prerequisite::Has(data), ..) => {
                wanted.entry((name, *record_type)).or_default().push(data.clone());
                continue;
            }
            _ => continue,
        };
        return failed(code, name, *record_type);
    }
    for ((name, record_type), data) in wanted {
        let wanted = Rrset::new(record_type, 0, data);
        let is_equal = |found: &Rrset| {
            found.data().len() == wanted.data().len() && wanted.data().iter().all(|data| contains(found, data))
        };
        if !find(name, record_type).is_some_and(is_equal) {
            return failed(ResponseCode::NXRRSet, name, record_type);
        }
    }
    Ok(())
}

/// Fails if the key lacks the grant, or if the operation concerns a record that is not dynamic.
fn authorize(
    operation: &Item<Operation>,
    grants: &[&Grant],
    target: &UpdateTarget,
    own: &[Rrset],
) -> Result<(), String> {
    let Item { name, record_type, what } = operation;
    let allows = |record_type| grants.iter().any(|grant| grant.allows(name, record_type));
    let is_whole_name = *record_type == RecordType::ANY;
    let is_granted = if is_whole_name {
        grants.iter().any(|grant| grant.covers(name)) && own.iter().all(|rrset| allows(rrset.record_type))
    } else {
        allows(*record_type)
    };
    if !is_granted {
        return Err("serve.zones[].update does not grant this to the key".to_owned());
    }
    let of_type = |rrset: &&Rrset| rrset.record_type == *record_type;
    let (fixed, dynamic) = (target.fixed.iter().find(of_type), own.iter().find(of_type));
    // A dynamic record that a generated one hides can still be deleted.
    let deletes_fixed = match what {
        Operation::Add(..) => return target.conflicts.get(record_type).cloned().map_or(Ok(()), Err),
        Operation::Delete(data) => {
            [fixed, dynamic].map(|rrset| rrset.is_some_and(|one| contains(one, data))) == [true, false]
        }
        // The SOA and NS of the apex are exempt (RFC 2136 section 3.4.2.3).
        Operation::DeleteAll if is_whole_name => {
            let is_apex = target.fixed.iter().any(|rrset| rrset.record_type == RecordType::SOA);
            target.fixed.iter().any(|rrset| !(is_apex && matches!(rrset.record_type, RecordType::SOA | RecordType::NS)))
        }
        Operation::DeleteAll => fixed.is_some() && dynamic.is_none(),
    };
    if deletes_fixed { Err("static and generated records cannot be deleted".to_owned()) } else { Ok(()) }
}

/// Applies an operation to the RRsets of its name, which are sorted by type.
fn change(operation: &Item<Operation>, rrsets: &mut Vec<Rrset>) {
    let record_type = operation.record_type;
    let is_alias = record_type == RecordType::CNAME;
    let before = rrsets.extract_if(.., |rrset| rrset.record_type == record_type).next();
    let without = |data: &[u8]| -> Vec<_> {
        before.iter().flat_map(Rrset::data).filter(|other| !is_same(record_type, other, data)).cloned().collect()
    };
    let (ttl, data) = match &operation.what {
        Operation::DeleteAll => return rrsets.retain(|_| record_type != RecordType::ANY),
        // A CNAME and other data exclude each other; the newcomer is ignored (RFC 2136 section 3.4.2.2).
        Operation::Add(..) if rrsets.iter().any(|other| is_alias || other.record_type == RecordType::CNAME) => return,
        Operation::Add(ttl, data) if is_alias => (*ttl, vec![data.clone()]),
        Operation::Add(ttl, data) => (*ttl, [without(data), vec![data.clone()]].concat()),
        Operation::Delete(data) => (before.as_ref().map_or(0, |rrset| rrset.ttl), without(data)),
    };
    if !data.is_empty() {
        let position = rrsets.partition_point(|other| other.record_type < record_type);
        rrsets.insert(position, Rrset::new(record_type, ttl, data));
    }
}

fn contains(rrset: &Rrset, data: &[u8]) -> bool {
    rrset.data().iter().any(|other| is_same(rrset.record_type, other, data))
}

/// Names in RDATA are in lower case, except those of PTR.
fn is_same(record_type: RecordType, one: &[u8], other: &[u8]) -> bool {
    one == other || record_type == RecordType::PTR && one.eq_ignore_ascii_case(other)
}
