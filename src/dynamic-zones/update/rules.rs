//! What an update does to the dynamic records (RFC 2136 sections 3.2 to 3.4).
//!
//! hickory-server has these rules only in its `sqlite` store. There a subset of an RRset satisfies a prerequisite,
//! wildcards count as names in use, and a failed update stays partly applied. So they are implemented here.

use std::{borrow::Cow, collections::BTreeMap};

use hickory_proto::op::ResponseCode;
use mcdns_config::Grant;
use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl, folded_rdata};
use mcdns_engine::{DynamicRecords, UpdateTarget};
use mcdns_model::collections::{CollectBTree as _, SortedMap, SortedSet};

use super::{
    Rejection,
    message::{Item, Operation, Prerequisite, Update},
};

/// What the engine knows about each name of an update.
#[derive(Default)]
pub(super) struct Targets {
    /// The existing records and conflicts in all views together, because a dynamic record appears in every view.
    pub(super) all: SortedMap<OwnerName, UpdateTarget>,
    /// The static and generated records in the client's view, for prerequisites.
    pub(super) visible: BTreeMap<OwnerName, Vec<Rrset>>,
}

/// The RRsets of one name, indexed so that an operation does not visit all their records.
type Node<'a> = SortedMap<RecordType, Set<'a>>;

#[derive(Default)]
struct Set<'a> {
    ttl: Ttl,
    /// The RDATA, by the form in which it is compared.
    data: SortedMap<Cow<'a, [u8]>, &'a [u8]>,
}

/// Returns the names that the update changes, each with its new RRsets. A deleted name has none.
pub(super) fn apply(
    update: &Update,
    grants: &[&Grant],
    targets: &Targets,
    before: &DynamicRecords,
) -> Result<DynamicRecords, Rejection> {
    check_prerequisites(&update.prerequisites, targets, before)?;
    let unknown = UpdateTarget::default();
    let mut nodes = SortedMap::new();
    let stored = |name: &OwnerName| before.get(name).map_or(&[][..], Vec::as_slice);
    for operation in &update.operations {
        let Item { name, record_type, .. } = operation;
        let target = targets.all.get(name).unwrap_or(&unknown);
        let (fixed, own) = nodes.entry(name).or_insert_with(|| (index(&target.fixed), index(stored(name))));
        authorize(operation, grants, target, fixed, own)
            .map_err(|why| Rejection::new(ResponseCode::Refused, format!("{name} {record_type}: {why}")))?;
        change(operation, own);
    }
    let after = nodes.into_iter().map(|(name, (_, own))| (name.clone(), rrsets(own)));
    Ok(after.filter(|(name, rrsets)| rrsets != stored(name)).collect_btree())
}

fn index(rrsets: &[Rrset]) -> Node<'_> {
    let sets = rrsets.iter().map(|rrset| {
        let data = rrset.data().iter().map(|data| (folded_rdata(rrset.record_type, data), &**data));
        (rrset.record_type, Set { ttl: rrset.ttl, data: data.collect() })
    });
    sets.collect()
}

fn rrsets(node: Node<'_>) -> Vec<Rrset> {
    let sets = node.into_iter();
    sets.map(|(kind, set)| Rrset::new(kind, set.ttl, set.data.into_values().map(Into::into).collect())).collect()
}

fn check_prerequisites(
    all: &[Item<Prerequisite>],
    targets: &Targets,
    records: &DynamicRecords,
) -> Result<(), Rejection> {
    let find = |name: &OwnerName, wanted: RecordType| {
        let fixed = targets.visible.get(name).into_iter().flatten();
        let mut rrsets = fixed.chain(records.get(name).into_iter().flatten());
        rrsets.find(|rrset| rrset.record_type == wanted || wanted == RecordType::ANY)
    };
    let failed = |code, name: &OwnerName, record_type: RecordType| {
        Err(Rejection::new(code, format!("the prerequisite for {name} {record_type} is not met")))
    };
    let mut wanted: SortedMap<_, SortedSet<_>> = SortedMap::new();
    for Item { name, record_type, what } in all {
        let code = match (what, *record_type == RecordType::ANY, find(name, *record_type).is_some()) {
            (Prerequisite::Exists, true, false) => ResponseCode::NXDomain,
            (Prerequisite::Exists, false, false) => ResponseCode::NXRRSet,
            (Prerequisite::Absent, true, true) => ResponseCode::YXDomain,
            (Prerequisite::Absent, false, true) => ResponseCode::YXRRSet,
            (Prerequisite::Has(data), ..) => {
                wanted.entry((name, *record_type)).or_default().insert(folded_rdata(*record_type, data));
                continue;
            }
            _ => continue,
        };
        return failed(code, name, *record_type);
    }
    for ((name, record_type), data) in wanted {
        let is_equal = |found: &Rrset| {
            found.data().len() == data.len()
                && found.data().iter().all(|one| data.contains(&*folded_rdata(record_type, one)))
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
    fixed: &Node<'_>,
    own: &Node<'_>,
) -> Result<(), String> {
    let Item { name, record_type, what } = operation;
    let allows = |record_type| grants.iter().any(|grant| grant.allows(name, record_type));
    let is_whole_name = *record_type == RecordType::ANY;
    let is_granted = if is_whole_name {
        grants.iter().any(|grant| grant.covers(name)) && own.keys().copied().all(allows)
    } else {
        allows(*record_type)
    };
    if !is_granted {
        return Err("serve.zones[].update does not grant this to the key".to_owned());
    }
    let fixed = fixed.get(record_type);
    let dynamic = own.get(record_type);
    // A dynamic record that a generated one hides can still be deleted.
    let deletes_fixed = match what {
        Operation::Add(..) => return target.conflicts.get(record_type).cloned().map_or(Ok(()), Err),
        Operation::Delete(data) => {
            let data = folded_rdata(*record_type, data);
            [fixed, dynamic].map(|set| set.is_some_and(|set| set.data.contains_key(&*data))) == [true, false]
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

/// Applies an operation to the RRsets of its name.
fn change<'a>(operation: &'a Item<Operation>, node: &mut Node<'a>) {
    let record_type = operation.record_type;
    let is_alias = record_type == RecordType::CNAME;
    let mut set = node.remove(&record_type).unwrap_or_default();
    match &operation.what {
        Operation::DeleteAll if record_type == RecordType::ANY => node.clear(),
        Operation::DeleteAll => set.data.clear(),
        Operation::Delete(data) => {
            set.data.remove(&*folded_rdata(record_type, data));
        }
        // A CNAME and other data exclude each other; the newcomer is ignored (RFC 2136 section 3.4.2.2).
        Operation::Add(..) if is_alias && !node.is_empty() || node.contains_key(&RecordType::CNAME) => {}
        Operation::Add(ttl, data) => {
            if is_alias {
                set.data.clear();
            }
            set.ttl = *ttl;
            set.data.insert(folded_rdata(record_type, data), data);
        }
    }
    if !set.data.is_empty() {
        node.insert(record_type, set);
    }
}
