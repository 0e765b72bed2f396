//! Computes the plan for a zone at a DNS provider, from each name's current state (`CurrentName`) and desired records.
//!
//! Other writers, such as external-dns, may share the zone. *Ownership records* at the provider say who may change each
//! record set, and an *owned* name is one that belongs to this installation.

mod name;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, iter,
    str::FromStr,
};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::collections::CollectBTree as _;
use serde::{Deserialize, Serialize};

use self::name::NamePlanner;
use super::{
    Change, Content, CurrentName, CurrentZone, Group, Ownership, Plan, RecordSet, SkipReason, Skipped, Unpublishable,
};

/// The desired records of one name, in the provider's form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Desired {
    /// The complete record sets.
    Group {
        /// The sets, normalized as the provider would return them.
        group: Group,
        /// Human-readable origin of the records.
        reason: String,
    },
    /// Record sets that may be incomplete. Existing addresses stay, and nothing is deleted.
    Unsettled {
        /// The known sets, in the form in which the publisher would read them back.
        group: Group,
        /// Human-readable origin of the records.
        reason: String,
        /// Why the sets may be incomplete.
        why: String,
    },
    /// Records that the provider does not support, with the reason. Existing records stay, because stale answers are
    /// better than none.
    Unpublishable(String),
}

/// Record types or properties of a name that the provider does not support.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Omission {
    /// The types that are left out; their existing sets stay. Empty if only a property is ignored.
    pub types: Vec<RecordType>,
    /// What is left out and why.
    pub why: String,
    /// Whether the cause is a delegation or another zone at the provider, and not the records themselves.
    pub is_occluded: bool,
}

impl Omission {
    /// An omission because of the records themselves.
    pub fn new(types: Vec<RecordType>, why: String) -> Self {
        Self { types, why, is_occluded: false }
    }

    /// How a plan reports it.
    pub fn skip_reason(&self) -> SkipReason {
        Unpublishable { why: self.why.clone(), is_occluded: self.is_occluded }.into()
    }
}

/// Which kinds of change are allowed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Policy {
    /// Records are created, changed and deleted.
    #[default]
    Sync,
    /// Nothing is deleted.
    UpsertOnly,
    /// Records are created, but never changed or deleted.
    CreateOnly,
}

/// Options for computing a plan.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PlanOptions {
    /// Which kinds of change are allowed.
    pub policy: Policy,
    /// Adopt conflicting records that have no owner. Records of another owner are never adopted.
    pub adopt: bool,
}

/// Plans an entire zone. Owned names that are not in `desired` are deleted.
pub fn plan(
    publisher: &str,
    zone: &OwnerName,
    current: &CurrentZone,
    desired: &BTreeMap<OwnerName, Desired>,
    options: PlanOptions,
) -> Plan {
    let names: BTreeSet<&OwnerName> = current.names.keys().chain(desired.keys()).collect_btree();
    plan_names(publisher, zone, current, desired, names, options)
}

/// Plans only these names. Owned names that are not in `desired` are deleted.
pub fn plan_names<'a>(
    publisher: &str,
    zone: &OwnerName,
    current: &CurrentZone,
    desired: &BTreeMap<OwnerName, Desired>,
    names: impl IntoIterator<Item = &'a OwnerName>,
    options: PlanOptions,
) -> Plan {
    plan_with_omissions(publisher, zone, current, desired, &BTreeMap::new(), names, options)
}

/// Like [`plan_names`], for names that the publisher supports only in part.
pub fn plan_with_omissions<'a>(
    publisher: &str,
    zone: &OwnerName,
    current: &CurrentZone,
    desired: &BTreeMap<OwnerName, Desired>,
    omissions: &BTreeMap<OwnerName, Vec<Omission>>,
    names: impl IntoIterator<Item = &'a OwnerName>,
    options: PlanOptions,
) -> Plan {
    let (mut changes, mut skipped) = (Vec::new(), Vec::new());
    for owner in names {
        let mut skip = |why| skipped.push(Skipped { owner: owner.clone(), why });
        let empty = CurrentName::new(Group::new(owner.clone(), []), Ownership::Unowned);
        let (wanted, reason) = match (current.unreadable.get(owner), desired.get(owner)) {
            (Some(_), None) => continue,
            (Some(error), Some(_)) => {
                skip(SkipReason::Unreadable(error.clone()));
                continue;
            }
            (None, Some(Desired::Unpublishable(error))) => {
                skip(SkipReason::Unpublishable(error.clone()));
                continue;
            }
            (None, Some(Desired::Group { group, reason } | Desired::Unsettled { group, reason, .. })) => {
                (group, reason.as_str())
            }
            (None, None) => (&empty.group, ""),
        };
        let mut planner = NamePlanner::new(current.names.get(owner).unwrap_or(&empty), wanted, reason, options);
        if let Some(Desired::Unsettled { why, .. }) = desired.get(owner) {
            planner.mark_incomplete(why);
        }
        for omission in omissions.get(owner).into_iter().flatten() {
            omission.types.iter().for_each(|&record_type| planner.omit(record_type));
            planner.skip(omission.skip_reason());
        }
        if let Some((cut, servers)) = foreign_delegation(zone, current, desired, owner) {
            let is_glue = matches!(&servers.content, Content::Data(data) if data.contains(owner.as_wire()));
            planner.refuse(&Unpublishable::delegated(&cut).into(), |family| match family {
                RecordType::NS | RecordType::DS => cut != *owner,
                RecordType::A => !is_glue,
                _ => true,
            });
        }
        if let Some(name) = foreign_dname(zone, current, owner) {
            let why = format!(
                "the DNAME record at {name} redirects the name; publish it at the target, or delete that record"
            );
            planner.refuse(&Unpublishable::occluded(&why).into(), |_| true);
        }
        changes.extend(planner.plan());
        planner.skipped.into_iter().for_each(skip);
    }
    Plan::new(publisher, zone.clone(), changes, skipped)
}

/// Plans the NS, DS or glue records of one name in a delegation that mcdns maintains in a parent zone. The `frozen`
/// types stay unchanged. Unlike [`plan`], this can also adopt unowned NS records that are already correct.
pub fn plan_delegated_name(
    current: &CurrentZone,
    wanted: &Group,
    reason: &str,
    frozen: &[RecordType],
    options: PlanOptions,
) -> (Option<Change>, Vec<SkipReason>) {
    if let Some(error) = current.unreadable.get(wanted.owner()) {
        return (None, vec![SkipReason::Unreadable(error.clone())]);
    }
    let empty = CurrentName::new(Group::new(wanted.owner().clone(), []), Ownership::Unowned);
    let mut planner = NamePlanner::new(current.names.get(wanted.owner()).unwrap_or(&empty), wanted, reason, options);
    planner.manages_delegation = true;
    for &record_type in frozen {
        planner.omit(record_type);
    }
    (planner.plan(), planner.skipped)
}

/// Another writer's delegation at or above a name, with its NS set. Resolvers follow it, so they never query this zone
/// for the name.
fn foreign_delegation<'a>(
    zone: &OwnerName,
    current: &'a CurrentZone,
    desired: &BTreeMap<OwnerName, Desired>,
    owner: &OwnerName,
) -> Option<(OwnerName, &'a RecordSet)> {
    let mut ancestors = iter::successors(Some(owner.clone()), OwnerName::parent).take_while(|name| name.is_below(zone));
    ancestors.find_map(|name| {
        let existing = current.names.get(&name)?;
        let (set, ownership) = existing.all_sets().find(|(set, _)| set.record_type == RecordType::NS)?;
        let is_ours = *ownership == Ownership::Ours && existing.former_owner(ownership).is_none();
        let has_ns = |group: &Group| group.sets_of(RecordType::NS).next().is_some();
        let is_wanted = matches!(desired.get(&name), Some(Desired::Group { group, .. }) if has_ns(group));
        (!is_ours && !is_wanted).then_some((name, set))
    })
}

/// The ancestor at which another writer has a DNAME record, which hides all names below it (RFC 6672 section 2.4).
fn foreign_dname(zone: &OwnerName, current: &CurrentZone, owner: &OwnerName) -> Option<OwnerName> {
    iter::successors(owner.parent(), OwnerName::parent).take_while(|name| name.is_at_or_below(zone)).find(|name| {
        let mut sets = current.names.get(name).into_iter().flat_map(CurrentName::all_sets);
        sets.any(|(set, ownership)| set.record_type == RecordType::DNAME && *ownership != Ownership::Ours)
    })
}

impl FromStr for Policy {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "sync" => Ok(Self::Sync),
            "upsert-only" => Ok(Self::UpsertOnly),
            "create-only" => Ok(Self::CreateOnly),
            _ => Err(format!("`{text}` is not a policy; write sync, upsert-only or create-only")),
        }
    }
}

impl fmt::Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Sync => "sync",
            Self::UpsertOnly => "upsert-only",
            Self::CreateOnly => "create-only",
        })
    }
}
