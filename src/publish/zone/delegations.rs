//! Adds the delegations of the setting `delegate` to the plan of their parent zone.
//!
//! Changes are ordered so that names keep resolving: first the glue, then the NS records at the zone cut, then
//! deletions.

use std::collections::BTreeSet;

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Change, CurrentZone, Group, HeldWhy, Ownership, Plan, RecordSet, SkipReason, Skipped, Standing};

use super::{
    PublishedZone, WantedSource,
    desired::DesiredRecords,
    handover::has_handover_marker,
    reading::{colocated_zones, is_in_any_zone},
    references::References,
};
use crate::{
    Destination, PublishError,
    delegation::{Cuts, Delegation, Planner, addresses, is_cut, name_servers},
    lease::ZoneLease,
    notices::PRIVATE_DELEGATION,
};

impl PublishedZone {
    /// Also maintains those delegations of the destination whose parent is this zone.
    #[doc(hidden)]
    #[must_use]
    pub fn delegating(self, destination: &Destination) -> Self {
        Self { cuts: Cuts::of(destination, &self.apex), ..self }
    }

    /// Like [`PublishedZone::draft`]. The names at and below a zone cut are planned together, and their problems are
    /// reported at the cut. Without `include_referrals`, the plan has only the names that the parent itself answers
    /// for.
    pub(super) async fn draft_with_delegations(
        &self,
        source: &dyn WantedSource,
        names: Option<&BTreeSet<OwnerName>>,
        current: &CurrentZone,
        include_referrals: bool,
    ) -> Result<(Plan, DesiredRecords), PublishError> {
        let (mut changes, mut skipped, mut desired) = (Vec::new(), Vec::new(), DesiredRecords::default());
        if self.cuts.is_exclusive {
            desired.zone_known = true;
        } else {
            (Plan { changes, skipped, .. }, desired) = self.draft_records(source, names, current, true).await?;
        }
        let parent_changes: Vec<Change> =
            changes.extract_if(.., |one| self.cuts.above(one.owner()).is_some()).collect();
        let mut parent_skipped: Vec<_> = skipped.extract_if(.., |one| self.cuts.above(&one.owner).is_some()).collect();
        let is_in_scope = |name: &OwnerName| names.is_none_or(|names| names.contains(name));
        let colocated = colocated_zones(&*self.publisher, &self.apex, &self.child_zones).await?;
        for cut in &self.cuts.zones {
            if names.is_some_and(|names| !names.iter().any(|name| name.is_at_or_below(cut))) {
                continue;
            }
            let (publisher, apex, cuts, options) = (&*self.publisher, &self.apex, &self.cuts, self.options);
            let planner = Planner {
                publisher,
                apex,
                cuts,
                cut,
                current,
                options,
                ds: changed_ds_sets(cut, &parent_changes, &desired),
            };
            let refusal = |why: &str| (Vec::new(), vec![SkipReason::Unpublishable(why.to_owned())]);
            let wanted = self.delegation(source, cut);
            let (mut cut_changes, reasons) = match &wanted {
                _ if !include_referrals => (Vec::new(), Vec::new()),
                _ if is_in_any_zone(&colocated, cut) || colocated.iter().any(|other| other.is_below(cut)) => {
                    refusal("another entry of publish.to may write these names to the same zone; correct its `zones`")
                }
                Some(wanted) => planner.plan(wanted),
                None => refusal("the zone is not served; add its Domain, or correct `delegate`"),
            };
            // Until the NS records exist, the parent answers for the names below the cut, so they must still fail over.
            let below = parent_changes.iter().filter(|one| one.owner().is_at_or_below(cut));
            let (published, mut unpublished) = match wanted {
                Some(_) if self.is_in_handover(cut, current) => {
                    self.draft_handover(source, cut, current, &mut desired).await?
                }
                Some(_) => (Vec::new(), Vec::new()),
                None if is_cut(current, cut) => {
                    // The delegation hides these names, so conditions and drains must not count them as published.
                    let hidden = below.filter(|one| one.owner() != cut && !one.changed_families().is_empty());
                    let why = SkipReason::Unpublishable(format!("{cut} is in `delegate`"));
                    (Vec::new(), hidden.map(|one| Skipped { owner: one.owner().clone(), why: why.clone() }).collect())
                }
                None => {
                    // A zone in handover keeps its records when its Domain is deleted, like any published zone.
                    let below = below.filter(|one| one.after().is_some() || !has_handover_marker(cut, current));
                    (
                        below.cloned().collect(),
                        parent_skipped.extract_if(.., |one| one.owner.is_at_or_below(cut)).collect(),
                    )
                }
            };
            // Other records at the cut are updated first, because the provider may refuse the NS records.
            cut_changes.retain(|change| published.iter().all(|other| other.owner() != change.owner()));
            // The child zone answers for our own names from now on, so deleting them bypasses the guard. Changes to
            // another owner's records do not.
            let is_ours = |name: &&OwnerName| current.names.get(*name).is_some_and(is_entirely_ours);
            desired.withdrawn.extend(cut_changes.iter().map(Change::owner).filter(is_ours).cloned());
            if let Some(why) = cut_changes.iter().find_map(|change| self.private_handover(change, current)) {
                desired.withdrawn.remove(cut);
                desired.held.insert(cut.clone(), why);
            }
            cut_changes.extend(published);
            unpublished.extend(reasons.into_iter().map(|why| Skipped { owner: cut.clone(), why }));
            let waiting = self.last_plan.skipped.iter().chain(&unpublished).map(|one| &one.owner);
            let unfinished =
                self.queue.names().chain(self.quarantine.keys()).chain(waiting).filter(|name| name.is_below(cut));
            desired.related.extend(cut_changes.iter().map(Change::owner).chain(unfinished).chain([cut]).cloned());
            changes.extend(cut_changes.into_iter().filter(|change| is_in_scope(change.owner())));
            skipped.extend(unpublished.into_iter().filter(|one| is_in_scope(&one.owner)));
        }
        Ok((Plan::new(self.publisher.name(), self.apex.clone(), changes, skipped), desired))
    }

    /// Returns the reason to hold new NS records that would replace published names in a private zone.
    fn private_handover(&self, change: &Change, current: &CurrentZone) -> Option<HeldWhy> {
        self.new_cut(change.after()?, current)?;
        let cut = change.owner();
        (self.publisher.limits(&self.apex).is_private? && self.is_in_handover(cut, current)).then(|| HeldWhy::Loss {
            cause: format!("{PRIVATE_DELEGATION}; create one for {cut} first"),
            names: current.ours().filter(|name| name.is_at_or_below(cut)).count(),
            of: current.ours().count(),
        })
    }

    fn delegation(&self, source: &dyn WantedSource, cut: &OwnerName) -> Option<Delegation> {
        // Checked before and after, because a report may arrive or a link be removed while the source is read.
        let doubt = || self.lease().and_then(ZoneLease::doubt_about_servers);
        let (before, wanted) = (doubt(), source.delegation(cut)?);
        Some(Delegation { doubt: wanted.doubt.or(before).or_else(doubt), ..wanted })
    }
}

impl References<'_> {
    /// The managed zone cut at or above `name`, if the cut may have NS records now or after the queued change of
    /// `name`.
    pub(super) fn cut_above(&self, name: &OwnerName) -> Option<&OwnerName> {
        let cut = self.zone.cuts.above(name)?;
        let queued = self.zone.queue.get(cut).and_then(|entry| entry.change.after());
        let is_written = queued.is_some_and(|after| after.set(RecordType::NS, None).is_some());
        (is_cut(self.current, cut) || is_written && (name == cut || self.zone.invalidated.contains(cut))).then_some(cut)
    }

    /// Returns the name that a change at or below a zone cut must wait for. NS records wait for their glue, and the
    /// removal of records that are still needed waits for the NS records.
    pub(super) fn delegation_blocker(&self, cut: &OwnerName, change: &Change) -> Option<OwnerName> {
        let after = change.after().map(Group::sets).unwrap_or_default();
        if change.owner() == cut {
            let mut in_domain = name_servers(after).into_iter().filter(|server| server.is_below(cut));
            return in_domain.find(|server| self.is_changing(server));
        }
        let listed = name_servers(self.sets(cut));
        let is_needed = listed.is_empty() || listed.contains(change.owner()) || self.is_changing(cut);
        let is_glue = !addresses(after).is_empty() || change.before().is_none_or(|one| one.group.is_empty());
        let keeps_glue =
            change.before().is_some_and(|one| !addresses(one.beside.iter().map(|one| &one.set)).is_empty());
        (is_needed && !is_glue && !keeps_glue).then(|| cut.clone())
    }
}

fn is_entirely_ours(existing: &Standing) -> bool {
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
