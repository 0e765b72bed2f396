//! Computes a plan from what is there and what is wanted.

mod name;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, iter,
    str::FromStr,
};

use mcdns_dns::{OwnerName, RecordType};
use serde::{Deserialize, Serialize};

use self::name::NamePlanner;
use super::{Change, Content, CurrentZone, Group, Ownership, Plan, RecordSet, SkipReason, Skipped, Standing};

/// What one name should hold, in the publisher's form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Desired {
    /// These sets.
    Group {
        /// In the form in which the publisher would read it back.
        group: Group,
        /// Where it comes from, as text for people.
        reason: String,
    },
    /// Perhaps only a part of what should be there. Existing addresses stay, and nothing is deleted.
    Unsettled {
        /// What is known, in the form in which the publisher would read it back.
        group: Group,
        /// Where it comes from, as text for people.
        reason: String,
        /// Why it may be incomplete.
        why: String,
    },
    /// Something that the publisher cannot hold; with the reason. Existing records stay: old ones are better than none.
    Unpublishable(String),
}

/// A part of a name that the publisher leaves out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Omission {
    /// The types that are left out; their existing sets stay. Empty if only a property is ignored.
    pub types: Vec<RecordType>,
    /// What is left out and why.
    pub why: String,
}

/// Which changes are made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Policy {
    /// All.
    #[default]
    Sync,
    /// Nothing is deleted.
    UpsertOnly,
    /// Records are created, but never changed or deleted.
    CreateOnly,
}

/// How a plan is made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PlanOptions {
    /// Which changes are made.
    pub policy: Policy,
    /// Take over records in the way that nobody owns. Records that somebody owns are never taken over.
    pub adopt: bool,
}

/// The plan for a whole zone: names of ours that are no longer wanted are deleted.
pub fn plan(
    publisher: &str,
    zone: &OwnerName,
    current: &CurrentZone,
    desired: &BTreeMap<OwnerName, Desired>,
    options: PlanOptions,
) -> Plan {
    let names: BTreeSet<&OwnerName> = current.names.keys().chain(desired.keys()).collect();
    plan_names(publisher, zone, current, desired, names, options)
}

/// The plan for these names only. Those that are not in `desired` are deleted if they are ours.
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

/// Like [`plan_names`], for names that the publisher can hold only in part.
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
        let nothing = Standing::new(Group::new(owner.clone(), []), Ownership::Unowned);
        let (wanted, reason) = match (current.unreadable.get(owner), desired.get(owner)) {
            (Some(_), None) => continue,
            (Some(words), Some(_)) => {
                skip(SkipReason::Unreadable(words.clone()));
                continue;
            }
            (None, Some(Desired::Unpublishable(words))) => {
                skip(SkipReason::Unpublishable(words.clone()));
                continue;
            }
            (None, Some(Desired::Group { group, reason } | Desired::Unsettled { group, reason, .. })) => {
                (group, reason.as_str())
            }
            (None, None) => (&nothing.group, ""),
        };
        let mut planner = NamePlanner::new(current.names.get(owner).unwrap_or(&nothing), wanted, reason, options);
        if let Some(Desired::Unsettled { why, .. }) = desired.get(owner) {
            planner.unsettle(why);
        }
        for omission in omissions.get(owner).into_iter().flatten() {
            omission.types.iter().for_each(|&record_type| planner.omit(record_type));
            planner.skip(SkipReason::Unpublishable(omission.why.clone()));
        }
        if let Some((cut, servers)) = foreign_delegation(zone, current, desired, owner) {
            let is_glue = matches!(&servers.content, Content::Data(data) if data.contains(owner.as_wire()));
            planner.refuse(&SkipReason::occluded(&cut), |family| match family {
                RecordType::NS | RecordType::DS => cut != *owner,
                RecordType::A => !is_glue,
                _ => true,
            });
        }
        if let Some(name) = foreign_dname(zone, current, owner) {
            let why = format!(
                "the DNAME record at {name} redirects the name; publish it at the target, or delete that record"
            );
            planner.refuse(&SkipReason::Unpublishable(SkipReason::occlusion(&why)), |_| true);
        }
        changes.extend(planner.plan());
        planner.skipped.into_iter().for_each(skip);
    }
    Plan::new(publisher, zone.clone(), changes, skipped)
}

/// Plans one name at or below a managed delegation, except for the `frozen` types. Unlike [`plan`], this also adopts
/// NS records that are already correct.
pub fn plan_delegated_name(
    current: &CurrentZone,
    wanted: &Group,
    reason: &str,
    frozen: &[RecordType],
    options: PlanOptions,
) -> (Option<Change>, Vec<SkipReason>) {
    if let Some(words) = current.unreadable.get(wanted.owner()) {
        return (None, vec![SkipReason::Unreadable(words.clone())]);
    }
    let nothing = Standing::new(Group::new(wanted.owner().clone(), []), Ownership::Unowned);
    let mut planner = NamePlanner::new(current.names.get(wanted.owner()).unwrap_or(&nothing), wanted, reason, options);
    planner.manages_delegation = true;
    for &record_type in frozen {
        planner.omit(record_type);
    }
    (planner.plan(), planner.skipped)
}

/// The delegation at or above a name that another writer made, with its NS set. Resolvers follow it, so they never ask
/// this zone for the name.
fn foreign_delegation<'a>(
    zone: &OwnerName,
    current: &'a CurrentZone,
    desired: &BTreeMap<OwnerName, Desired>,
    owner: &OwnerName,
) -> Option<(OwnerName, &'a RecordSet)> {
    let mut ancestors = iter::successors(Some(owner.clone()), OwnerName::parent).take_while(|name| name.is_below(zone));
    ancestors.find_map(|name| {
        let standing = current.names.get(&name)?;
        let (set, ownership) = standing.all_sets().find(|(set, _)| set.record_type == RecordType::NS)?;
        let is_ours = *ownership == Ownership::Ours && standing.former_owner(ownership).is_none();
        let has_ns = |group: &Group| group.sets_of(RecordType::NS).next().is_some();
        let is_wanted = matches!(desired.get(&name), Some(Desired::Group { group, .. }) if has_ns(group));
        (!is_ours && !is_wanted).then_some((name, set))
    })
}

/// The ancestor at which another writer has a DNAME record, which hides all names below it (RFC 6672 section 2.4).
fn foreign_dname(zone: &OwnerName, current: &CurrentZone, owner: &OwnerName) -> Option<OwnerName> {
    iter::successors(owner.parent(), OwnerName::parent).take_while(|name| name.is_at_or_below(zone)).find(|name| {
        let mut sets = current.names.get(name).into_iter().flat_map(Standing::all_sets);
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
