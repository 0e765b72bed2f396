//! Adds the delegations of the setting `delegate` to the plan of their parent zone.
//!
//! Changes are ordered so that names keep resolving: first the glue, then the NS records at the zone cut, then
//! deletions.
//!
//! A child zone is in *handover* while it is listed in `delegate`, but its names are still published in the parent.

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Change, CurrentName, CurrentZone, HeldWhy, Ownership, Plan, RecordSet, SkipReason, Skipped};

use super::{
    DesiredRecords, Inputs,
    handover::{handover_changes, has_handover_marker, is_in_handover},
};
use crate::{
    config::ZoneConfig,
    delegation::{Delegation, Planner, is_cut},
    lease::ZoneLease,
    notices::PRIVATE_DELEGATION,
    records::is_in_any_zone,
};

/// The changes of a delegation's NS records and glue, and why others are left out.
type Referral = (Vec<Change>, Vec<SkipReason>);

/// A parent zone's plan, to which its delegations are added. The names at and below a zone cut are planned together,
/// and their problems are reported at the cut.
pub(crate) struct Delegations<'a> {
    inputs: Inputs<'a>,
    changes: Vec<Change>,
    skipped: Vec<Skipped>,
    desired: DesiredRecords,
    /// The part of the parent's own plan that lies at or below a cut.
    parent_changes: Vec<Change>,
    parent_skipped: Vec<Skipped>,
}

impl<'a> Delegations<'a> {
    /// Starts from the plan of the parent zone's own names. `parent` is `None` if only the delegations are published.
    pub(crate) fn new(inputs: Inputs<'a>, parent: Option<(Plan, DesiredRecords)>) -> Self {
        let (mut changes, mut skipped, desired) = match parent {
            Some((plan, desired)) => (plan.changes, plan.skipped, desired),
            None => (Vec::new(), Vec::new(), DesiredRecords { zone_known: true, ..DesiredRecords::default() }),
        };
        let parent_changes = changes.extract_if(.., |one| inputs.zone.cuts.above(one.owner()).is_some()).collect();
        let parent_skipped = skipped.extract_if(.., |one| inputs.zone.cuts.above(&one.owner).is_some()).collect();
        Self { inputs, changes, skipped, desired, parent_changes, parent_skipped }
    }

    /// The desired delegation; `None` if the child zone is not served.
    pub(crate) fn delegation(&self, cut: &OwnerName) -> Option<Delegation> {
        // Another linked site may have published newer name servers than this site knows. Check that before and after
        // fetching the delegation, because a site's report may arrive or a link be removed meanwhile.
        let incomplete_reason = || self.inputs.lease.and_then(ZoneLease::outdated_servers_reason);
        let (before, wanted) = (incomplete_reason(), self.inputs.source.delegation(cut)?);
        Some(Delegation { incomplete_reason: wanted.incomplete_reason.or(before).or_else(incomplete_reason), ..wanted })
    }

    pub(crate) fn referral(&self, cut: &OwnerName, wanted: Option<&Delegation>, colocated: &[&OwnerName]) -> Referral {
        let Inputs { zone: ZoneConfig { publisher, apex, cuts, options, .. }, current, .. } = self.inputs;
        let ds = changed_ds_sets(cut, &self.parent_changes, &self.desired);
        let planner = Planner { publisher: &**publisher, apex, cuts, cut, current, options: *options, ds };
        let refusal = |why: &str| (Vec::new(), vec![SkipReason::Unpublishable(why.to_owned())]);
        match wanted {
            _ if is_in_any_zone(colocated, cut) || colocated.iter().any(|other| other.is_below(cut)) => {
                refusal("another entry of publish.to may write these names to the same zone; correct its `zones`")
            }
            Some(wanted) => planner.plan(wanted),
            None => refusal("the zone is not served; add its Domain, or correct `delegate`"),
        }
    }

    /// Adds the changes at and below a cut. `unfinished` has the names whose changes are queued, or were refused by the
    /// provider.
    pub(crate) fn add<'n>(
        &mut self,
        cut: &OwnerName,
        is_served: bool,
        (mut cut_changes, reasons): Referral,
        handover: Option<(Plan, DesiredRecords)>,
        unfinished: impl Iterator<Item = &'n OwnerName>,
    ) {
        let Inputs { zone, names, current, last_skipped, .. } = self.inputs;
        let Self { changes, skipped, desired, parent_changes, parent_skipped, .. } = self;
        let is_in_scope = |name: &OwnerName| names.is_none_or(|names| names.contains(name));
        // Until the NS records exist, the parent answers for the names below the cut, so they must still fail over.
        let below = parent_changes.iter().filter(|one| one.owner().is_at_or_below(cut));
        let (published, mut unpublished) = match handover {
            Some(drafted) => handover_changes(zone, cut, drafted, desired),
            None if is_served => (Vec::new(), Vec::new()),
            None if is_cut(current, cut) => {
                // The delegation hides these names, so status conditions and drains must not count them as published.
                let hidden = below.filter(|one| one.owner() != cut && !one.changed_families().is_empty());
                let why = SkipReason::Unpublishable(format!("{cut} is in `delegate`"));
                (Vec::new(), hidden.map(|one| Skipped { owner: one.owner().clone(), why: why.clone() }).collect())
            }
            None => {
                // A zone in handover keeps its records when its Domain is deleted, like any published zone.
                let below = below.filter(|one| one.after().is_some() || !has_handover_marker(cut, current));
                (below.cloned().collect(), parent_skipped.extract_if(.., |one| one.owner.is_at_or_below(cut)).collect())
            }
        };
        // If other records at the cut change too, the NS change waits for the next plan. The provider may refuse the NS
        // records, and that must not block the other records.
        cut_changes.retain(|change| published.iter().all(|other| other.owner() != change.owner()));
        // The child zone answers for mcdns's names from now on, so deleting them bypasses the deletion guard. Changes
        // to another owner's records do not.
        let is_ours = |name: &&OwnerName| current.names.get(*name).is_some_and(is_entirely_ours);
        desired.withdrawn.extend(cut_changes.iter().map(Change::owner).filter(is_ours).cloned());
        if let Some(why) = cut_changes.iter().find_map(|change| private_handover(zone, change, current)) {
            desired.withdrawn.remove(cut);
            desired.held.insert(cut.clone(), why);
        }
        cut_changes.extend(published);
        unpublished.extend(reasons.into_iter().map(|why| Skipped { owner: cut.clone(), why }));
        let waiting = last_skipped.iter().chain(&unpublished).map(|one| &one.owner);
        desired.related.extend(unfinished.filter(|name| name.is_below(cut)).cloned());
        let waiting = waiting.filter(|name| name.is_below(cut));
        desired.related.extend(cut_changes.iter().map(Change::owner).chain(waiting).chain([cut]).cloned());
        changes.extend(cut_changes.into_iter().filter(|change| is_in_scope(change.owner())));
        skipped.extend(unpublished.into_iter().filter(|one| is_in_scope(&one.owner)));
    }

    pub(crate) fn finish(self) -> (Plan, DesiredRecords) {
        let zone = self.inputs.zone;
        (Plan::new(zone.publisher.name(), zone.apex.clone(), self.changes, self.skipped), self.desired)
    }
}

/// Returns the reason to hold new NS records that would replace published names in a private zone.
fn private_handover(zone: &ZoneConfig, change: &Change, current: &CurrentZone) -> Option<HeldWhy> {
    zone.new_cut(change.after()?, current)?;
    let cut = change.owner();
    (zone.publisher.limits(&zone.apex).is_private? && is_in_handover(zone, cut, current)).then(|| HeldWhy::Loss {
        cause: format!("{PRIVATE_DELEGATION}; create one for {cut} first"),
        names: current.ours().filter(|name| name.is_at_or_below(cut)).count(),
        of: current.ours().count(),
    })
}

fn is_entirely_ours(existing: &CurrentName) -> bool {
    existing.former.is_none()
        && existing
            .all_sets()
            .all(|(set, ownership)| *ownership == Ownership::Ours || set.record_type == RecordType::DS)
}

/// The new DS sets at a zone cut, if the parent's own plan changes them.
fn changed_ds_sets(cut: &OwnerName, parent_changes: &[Change], desired: &DesiredRecords) -> Option<Vec<RecordSet>> {
    let change = parent_changes.iter().find(|change| change.owner() == cut)?;
    let sets = change.after()?.sets_of(RecordType::DS).cloned().collect();
    (desired.zone_known && change.changed_families().contains(&RecordType::DS)).then_some(sets)
}
