//! Adds the managed delegations to the plan of their parent, and orders their changes: glue, NS records, deletions.

use std::collections::BTreeSet;

use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Change, CurrentZone, Group, Ownership, Plan, RecordSet, SkipReason, Skipped, Standing};

use super::{
    PublishedZone, WantedSource,
    handover::has_marker,
    reading::{is_theirs, others},
    references::References,
    wishes::Wishes,
};
use crate::{
    Destination, PublishError,
    delegation::{Cuts, Delegation, Planner, addresses, is_cut, name_servers},
    lease::ZoneLease,
};

impl PublishedZone {
    /// Also keeps those delegations of the destination that belong in this zone.
    #[doc(hidden)]
    #[must_use]
    pub fn delegating(self, destination: &Destination) -> Self {
        Self { cuts: Cuts::of(destination, &self.apex), ..self }
    }

    /// Like [`PublishedZone::draft`]. The names at and below a cut are planned together, and their problems are reported
    /// at the cut. Without `has_referrals`, the plan has only the names that the parent itself answers for.
    pub(super) async fn draft_with_delegations(
        &self,
        source: &dyn WantedSource,
        names: Option<&BTreeSet<OwnerName>>,
        current: &CurrentZone,
        has_referrals: bool,
    ) -> Result<(Plan, Wishes), PublishError> {
        let (mut changes, mut skipped, mut wishes) = (Vec::new(), Vec::new(), Wishes::default());
        if self.cuts.is_exclusive {
            wishes.zone_known = true;
        } else {
            (Plan { changes, skipped, .. }, wishes) = self.draft_as(source, names, current, true).await?;
        }
        let ordinary: Vec<Change> = changes.extract_if(.., |one| self.cuts.above(one.owner()).is_some()).collect();
        let mut left_out: Vec<_> = skipped.extract_if(.., |one| self.cuts.above(&one.owner).is_some()).collect();
        let is_in_scope = |name: &OwnerName| names.is_none_or(|names| names.contains(name));
        let others = others(&*self.publisher, &self.apex, &self.below).await?;
        for cut in &self.cuts.zones {
            if names.is_some_and(|names| !names.iter().any(|name| name.is_at_or_below(cut))) {
                continue;
            }
            let (publisher, apex, cuts, options) = (&*self.publisher, &self.apex, &self.cuts, self.options);
            let planner = Planner { publisher, apex, cuts, cut, current, options, ds: ds(cut, &ordinary, &wishes) };
            let refusal = |why: &str| (Vec::new(), vec![SkipReason::Unpublishable(why.to_owned())]);
            let wanted = self.delegation(source, cut);
            let (mut own, reasons) = match &wanted {
                _ if !has_referrals => (Vec::new(), Vec::new()),
                _ if is_theirs(&others, cut) || others.iter().any(|other| other.is_below(cut)) => {
                    refusal("another entry of publish.to may write these names to the same zone; correct its `zones`")
                }
                Some(wanted) => planner.plan(wanted),
                None => refusal("the zone is not served; add its Domain, or correct `delegate`"),
            };
            // Until there is a cut, the parent answers for its names below it, so they must still fail over.
            let below = ordinary.iter().filter(|one| one.owner().is_at_or_below(cut));
            let (published, mut unpublished) = match wanted {
                Some(_) if self.is_in_handover(cut, current) => {
                    self.draft_handover(source, cut, current, &mut wishes).await?
                }
                Some(_) => (Vec::new(), Vec::new()),
                None if is_cut(current, cut) => {
                    // Conditions and drains must not count these as published.
                    let hidden = below.filter(|one| one.owner() != cut && !one.changed_families().is_empty());
                    let why = SkipReason::Unpublishable(format!("{cut} is in `delegate`"));
                    (Vec::new(), hidden.map(|one| Skipped { owner: one.owner().clone(), why: why.clone() }).collect())
                }
                None => {
                    // Like any published zone, one in handover keeps its records when its Domain vanishes.
                    let below = below.filter(|one| one.after().is_some() || !has_marker(cut, current));
                    (below.cloned().collect(), left_out.extract_if(.., |one| one.owner.is_at_or_below(cut)).collect())
                }
            };
            // The records at the cut are corrected first, because its NS records may be refused.
            own.retain(|change| published.iter().all(|other| other.owner() != change.owner()));
            // The delegated zone answers for these names, so none is lost. A takeover is still guarded.
            let is_ours = |name: &&OwnerName| current.names.get(*name).is_some_and(is_entirely_ours);
            wishes.withdrawn.extend(own.iter().map(Change::owner).filter(is_ours).cloned());
            own.extend(published);
            unpublished.extend(reasons.into_iter().map(|why| Skipped { owner: cut.clone(), why }));
            let waiting = self.last.skipped.iter().chain(&unpublished).map(|one| &one.owner);
            let unfinished =
                self.queue.names().chain(self.quarantine.keys()).chain(waiting).filter(|name| name.is_below(cut));
            wishes.related.extend(own.iter().map(Change::owner).chain(unfinished).chain([cut]).cloned());
            changes.extend(own.into_iter().filter(|change| is_in_scope(change.owner())));
            skipped.extend(unpublished.into_iter().filter(|one| is_in_scope(&one.owner)));
        }
        Ok((Plan::new(self.publisher.name(), self.apex.clone(), changes, skipped), wishes))
    }

    fn delegation(&self, source: &dyn WantedSource, cut: &OwnerName) -> Option<Delegation> {
        // Asked twice, because a report may arrive or a link vanish while the source is read.
        let doubt = || self.lease().and_then(ZoneLease::doubt_about_servers);
        let (before, wanted) = (doubt(), source.delegation(cut)?);
        Some(Delegation { doubt: wanted.doubt.or(before).or_else(doubt), ..wanted })
    }
}

impl References<'_> {
    /// The managed cut at or above a name, if it may have NS records now or after the queued change of that name.
    pub(super) fn cut_above(&self, name: &OwnerName) -> Option<&OwnerName> {
        let cut = self.zone.cuts.above(name)?;
        let queued = self.zone.queue.get(cut).and_then(|entry| entry.change.after());
        let is_written = queued.is_some_and(|after| after.set(RecordType::NS, None).is_some());
        (is_cut(self.current, cut) || is_written && (name == cut || self.zone.doubtful.contains(cut))).then_some(cut)
    }

    /// The name that has to change before this one, which is at or below a cut.
    pub(super) fn delegation_blocker(&self, cut: &OwnerName, change: &Change) -> Option<OwnerName> {
        let after = change.after().map(Group::sets).unwrap_or_default();
        if change.owner() == cut {
            let mut inside = name_servers(after).into_iter().filter(|server| server.is_below(cut));
            return inside.find(|server| self.is_changing(server));
        }
        let listed = name_servers(self.sets(cut));
        let is_needed = listed.is_empty() || listed.contains(change.owner()) || self.is_changing(cut);
        let is_glue = !addresses(after).is_empty() || change.before().is_none_or(|one| one.group.is_empty());
        let keeps_glue =
            change.before().is_some_and(|one| !addresses(one.beside.iter().map(|one| &one.set)).is_empty());
        (is_needed && !is_glue && !keeps_glue).then(|| cut.clone())
    }
}

fn is_entirely_ours(standing: &Standing) -> bool {
    standing.former.is_none()
        && standing
            .all_sets()
            .all(|(set, ownership)| *ownership == Ownership::Ours || set.record_type == RecordType::DS)
}

/// The DS sets at a cut, if the published parent's own records change them.
fn ds(cut: &OwnerName, ordinary: &[Change], wishes: &Wishes) -> Option<Vec<RecordSet>> {
    let change = ordinary.iter().find(|change| change.owner() == cut)?;
    let sets = change.after()?.sets_of(RecordType::DS).cloned().collect();
    (wishes.zone_known && change.changed_families().contains(&RecordType::DS)).then_some(sets)
}
