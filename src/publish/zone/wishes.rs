//! The wanted records of a zone, in the form of a publisher.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::{OwnerName, RecordType, Rrset, display_rdata};
use mcdns_model::{NamespacedName, steering::Target};
use mcdns_plan::{
    CurrentZone, Desired, Group, Infrastructure, Omission, Plan, SkipReason, Skipped, WantedName, plan_with_omissions,
    type_family,
};

use super::{
    Neighbour, PublishedZone,
    outdated::Outdated,
    reading::{is_theirs, others},
};
use crate::{
    Limitation, PublishError, Retry, RoutedName, Translation, Unpublishable, delegation::Delegation,
    lease::record_name, ownership::parse_labels,
};

/// The source of the records that a zone should hold; it is queried afresh each time.
pub trait WantedSource: Send + Sync + 'static {
    /// All names, with empty levels according to the publisher's settings; none if there is no such zone.
    fn wanted_names(&self, apex: &OwnerName) -> Option<Vec<WantedName>>;

    /// One name, as in [`WantedSource::wanted_names`]. The outer option is none if there is no such zone.
    fn wanted_name(&self, apex: &OwnerName, owner: &OwnerName) -> Option<Option<WantedName>>;

    /// Those of these names that are wanted, as in [`WantedSource::wanted_name`]; none if there is no such zone.
    /// Override it if one query is cheaper than many.
    fn wanted_of(&self, apex: &OwnerName, owners: &BTreeSet<OwnerName>) -> Option<Vec<WantedName>> {
        let asked: Option<Vec<_>> = owners.iter().map(|owner| self.wanted_name(apex, owner)).collect();
        Some(asked?.into_iter().flatten().collect())
    }

    /// The given names, or all, with their routed sets; none if there is no such zone. The loop calls this. By default,
    /// no name has routed sets.
    fn routed_names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        let names = owners.map_or_else(|| self.wanted_names(apex), |owners| self.wanted_of(apex, owners))?;
        Some(names.into_iter().map(RoutedName::from).collect())
    }

    /// Those of these names that a health check or a drain has emptied. The guard does not count their deletion as a
    /// loss.
    fn withdrawn_names(&self, owners: &BTreeSet<OwnerName>) -> BTreeSet<OwnerName> {
        let _ = owners;
        BTreeSet::new()
    }

    /// Why names may be missing although they exist, if that is so. No name is then deleted, except those in
    /// [`WantedSource::withdrawn_names`].
    fn incomplete(&self) -> Option<String> {
        None
    }

    /// The targets that the source has seen at those of these names, or of all, that are only partly known and have
    /// lost a target. The wanted targets replace these, and other published addresses stay.
    fn known_targets(&self, owners: Option<&BTreeSet<OwnerName>>) -> BTreeMap<OwnerName, BTreeSet<Target>> {
        let _ = owners;
        BTreeMap::new()
    }

    /// The targets of a name that are known to be down.
    #[doc(hidden)]
    fn failed_targets(&self, owner: &OwnerName) -> BTreeSet<Target> {
        let _ = owner;
        BTreeSet::new()
    }

    /// Those of these policies whose version among linked sites is higher than `version`.
    #[doc(hidden)]
    fn policies_newer_than(&self, version: i64, policies: BTreeSet<NamespacedName>) -> BTreeSet<NamespacedName> {
        let _ = (version, policies);
        BTreeSet::new()
    }

    /// The delegation of a zone; none if the zone is not served.
    #[doc(hidden)]
    fn delegation(&self, zone: &OwnerName) -> Option<Delegation> {
        let _ = zone;
        None
    }

    /// Causes of changed names that have not been passed to [`PublishedZone::note_causes`] yet. Queried after the
    /// names: a comparison also finds changes made since it was requested, and the guard must count them under their
    /// cause.
    fn untold_causes(&self) -> BTreeMap<OwnerName, Arc<str>> {
        BTreeMap::new()
    }
}

/// The name without ownership records of external-dns, which it keeps in mcdns through the webhook; none if it has nothing
/// else. Elsewhere they would say that external-dns owns what mcdns publishes.
fn without_marks(mut name: RoutedName) -> Option<RoutedName> {
    let is_mark = |rrset: &Rrset| {
        let mut texts = rrset.data().iter().map(|data| display_rdata(rrset.record_type, data));
        rrset.record_type == RecordType::TXT && texts.all(|text| parse_labels(&text).is_some())
    };
    let had_some = !name.is_empty();
    name.wanted.rrsets.retain(|rrset| !is_mark(rrset));
    name.routed.retain(|set| !is_mark(&set.rrset));
    (!had_some || !name.is_empty()).then_some(name)
}

/// The wanted records of a zone, in the form of a publisher.
#[derive(Default)]
pub(super) struct Wishes {
    desired: BTreeMap<OwnerName, Desired>,
    pub(super) omissions: BTreeMap<OwnerName, Vec<Omission>>,
    /// False if the source does not have the zone.
    pub(super) zone_known: bool,
    /// Causes of changed names that the zone does not have yet.
    pub(super) causes: BTreeMap<OwnerName, Arc<str>>,
    /// Names that are deleted because of a health check, a drain or a delegation.
    pub(super) withdrawn: BTreeSet<OwnerName>,
    /// Names that have to be planned together with these.
    pub(super) related: BTreeSet<OwnerName>,
    limitations: BTreeMap<OwnerName, Vec<Limitation>>,
}

impl PublishedZone {
    /// The unguarded plan for these names, or for the whole zone.
    pub(super) async fn draft(
        &self,
        source: &dyn WantedSource,
        names: Option<&BTreeSet<OwnerName>>,
        current: &CurrentZone,
    ) -> Result<(Plan, Wishes), PublishError> {
        if self.cuts.zones.is_empty() {
            self.draft_as(source, names, current, true).await
        } else {
            Box::pin(self.draft_with_delegations(source, names, current, true)).await
        }
    }

    /// Like [`PublishedZone::draft`]. Without `has_checks`, the provider is not asked to run health checks.
    pub(super) async fn draft_as(
        &self,
        source: &dyn WantedSource,
        names: Option<&BTreeSet<OwnerName>>,
        current: &CurrentZone,
        has_checks: bool,
    ) -> Result<(Plan, Wishes), PublishError> {
        self.draft_of(|| source.routed_names(&self.apex, names), source, names, current, has_checks).await
    }

    /// Like [`PublishedZone::draft_as`], for the names that `wanted` returns.
    pub(super) async fn draft_of(
        &self,
        wanted: impl FnOnce() -> Option<Vec<RoutedName>>,
        source: &dyn WantedSource,
        names: Option<&BTreeSet<OwnerName>>,
        current: &CurrentZone,
        has_checks: bool,
    ) -> Result<(Plan, Wishes), PublishError> {
        // Asked first: the source may become complete after it has returned the names.
        let (incomplete, mut outdated) = (source.incomplete(), self.lease().and_then(Outdated::of));
        let wanted = wanted();
        let mut wishes = Wishes { causes: source.untold_causes(), zone_known: wanted.is_some(), ..Wishes::default() };
        let mut wanted = wanted.unwrap_or_default();
        self.flatten_blocked_fallbacks(source, &mut wanted, current, &mut wishes);
        wishes.related.extend(names.into_iter().flat_map(|names| self.skipped_levels(names)));
        let known =
            if incomplete.is_some() && wishes.zone_known { source.known_targets(names) } else { BTreeMap::new() };
        let reduced =
            outdated.as_mut().map(|outdated| outdated.review(self, source, names, &mut wanted, &known, current));
        let routed = self.amend(&mut wanted, &known, current);
        for policy in wanted.iter_mut().filter(|_| !has_checks).filter_map(|name| name.policy.as_mut()) {
            Arc::make_mut(policy).check = None;
        }
        self.translate(wanted, current, &mut wishes).await?;
        wishes.desired.extend(routed.into_iter().chain(reduced.into_iter().flatten()));
        if has_checks {
            self.limitations.replace(names, std::mem::take(&mut wishes.limitations));
        }
        let Wishes { desired, omissions, .. } = &wishes;
        let names: BTreeSet<&OwnerName> = match names {
            Some(names) => names.iter().collect(),
            None => current.names.keys().chain(desired.keys()).collect(),
        };
        let publisher = self.publisher.name();
        let plan = plan_with_omissions(publisher, &self.apex, current, desired, omissions, names, self.options);
        let deleted = plan.changes.iter().filter(|change| change.after().is_none());
        let deleted: BTreeSet<OwnerName> = deleted.map(|change| change.owner().clone()).collect();
        if !deleted.is_empty() && outdated.as_ref().is_none_or(Outdated::knows_all_sites) {
            wishes.withdrawn = source.withdrawn_names(&deleted);
        }
        let mut kept = if incomplete.is_some() { deleted } else { BTreeSet::new() };
        if let Some(outdated) = &outdated {
            kept.extend(plan.changes.iter().filter(|one| !outdated.allows(one)).map(|one| one.owner().clone()));
        }
        let Some(why) = incomplete.or(outdated.map(|outdated| outdated.reason)) else { return Ok((plan, wishes)) };
        let kept = &kept - &wishes.withdrawn;
        let Plan { publisher, zone, mut changes, mut skipped, .. } = plan;
        changes.retain(|change| !kept.contains(change.owner()));
        skipped.extend(kept.into_iter().map(|owner| Skipped { owner, why: SkipReason::Unsettled(why.clone()) }));
        Ok((Plan::new(&publisher, zone, changes, skipped), wishes))
    }

    /// True if the system is known to hold the addresses that are wanted at these names now.
    pub async fn holds(&self, source: &dyn WantedSource, names: &BTreeSet<OwnerName>) -> bool {
        let Some(current) = self.current.as_ref().filter(|_| self.doubtful.is_disjoint(names)) else { return false };
        let draft = Box::pin(self.draft_with_delegations(source, Some(names), current, false));
        let Ok((plan, wishes)) = draft.await else { return false };
        // Ignored properties and other types do not keep traffic anywhere.
        let is_harmless = |skipped: &Skipped| {
            wishes.omissions.get(&skipped.owner).into_iter().flatten().any(|omission| {
                matches!(&skipped.why, SkipReason::Unpublishable(why) if *why == omission.why)
                    && omission.types.iter().all(|one| type_family(*one) != RecordType::A)
            })
        };
        wishes.zone_known
            && names.iter().all(|name| !current.unreadable.contains_key(name))
            && plan.changes.iter().all(|change| !change.changed_families().contains(&RecordType::A))
            && plan.skipped.iter().all(is_harmless)
    }

    /// Translates wanted names into the publisher's form.
    async fn translate(
        &self,
        names: Vec<RoutedName>,
        current: &CurrentZone,
        wishes: &mut Wishes,
    ) -> Result<(), PublishError> {
        let mut fitting = Vec::with_capacity(names.len());
        let mut omit = |owner: &OwnerName, omissions: Vec<Omission>| {
            if !omissions.is_empty() {
                wishes.omissions.entry(owner.clone()).or_default().extend(omissions);
            }
        };
        let others = others(&*self.publisher, &self.apex, &self.below).await?;
        let ours = names.into_iter().filter(|name| !is_theirs(&others, &name.wanted.owner));
        let lease = record_name(&self.manager, &self.apex);
        for RoutedName { wanted, routed, policy } in ours.filter_map(without_marks) {
            let owner = wanted.owner.clone();
            if lease.as_ref() == Some(&owner) {
                let why = "the name is reserved for the lease of linked sites; choose another one";
                wishes.desired.insert(owner, Desired::Unpublishable(why.to_owned()));
                continue;
            }
            match self.delegated(wanted).await? {
                Ok(wanted) => {
                    let name = RoutedName { wanted, routed, policy };
                    let fit = |part: &RoutedName| part.fit(self.publisher.capabilities());
                    let (fitted, omissions) = name.largest_part(current.names.get(&owner), fit);
                    let fitted = fitted.unwrap_or_else(|| name.filtered(|_| false));
                    if !fitted.is_empty() || fitted.wanted.unsettled.is_some() || !omissions.is_empty() {
                        fitting.push(fitted);
                    }
                    omit(&owner, omissions);
                }
                Err(why) => _ = wishes.desired.insert(owner, Desired::Unpublishable(why.0)),
            }
        }
        self.publisher.prepare_routed(&self.apex, &fitting).await?;
        for name in fitting {
            let translate = |part: &RoutedName| self.publisher.translate_routed(part);
            let standing = current.names.get(&name.wanted.owner);
            let (translation, mut omissions) =
                if name.is_empty() { (None, Vec::new()) } else { name.largest_part(standing, translate) };
            if let Some(policy) = &name.policy {
                let output = format!("publisher {}", self.publisher.name());
                let limitation =
                    |message| Limitation { policy: policy.source.clone(), output: output.clone(), message };
                let limitations: Vec<_> = self.publisher.limitations(&name).into_iter().map(limitation).collect();
                wishes.limitations.extend((!limitations.is_empty()).then(|| (name.wanted.owner.clone(), limitations)));
            }
            let WantedName { owner, reason, unsettled, .. } = name.wanted;
            let Translation { group, ignored } = translation.unwrap_or_else(|| Group::new(owner.clone(), []).into());
            omissions.extend(ignored.into_iter().map(|why| Omission { types: Vec::new(), why }));
            omit(&owner, omissions);
            let desired = match unsettled {
                Some(why) => Desired::Unsettled { group, reason, why },
                None => Desired::Group { group, reason },
            };
            wishes.desired.insert(owner, desired);
        }
        Ok(())
    }

    /// Replaces the delegation to our name servers by one to the system's own, if these serve the child zone. Our glue is
    /// returned without RRsets, so that it is not wanted.
    async fn delegated(&self, wanted: WantedName) -> Result<Result<WantedName, Unpublishable>, PublishError> {
        if wanted.infrastructure != Some(Infrastructure::Delegation) {
            return Ok(Ok(wanted));
        }
        // The same zone may be published twice: for everybody, and in private.
        for child in self.below.iter().filter(|child| wanted.owner.is_at_or_below(&child.apex)) {
            let servers = match self.servers_of(child).await {
                Ok(Some(servers)) => servers,
                Ok(None) => continue,
                // A person has to fix the child zone; the rest of this one is published.
                Err(error) if error.retry() == Retry::Slowly => return Ok(Err(Unpublishable(error.to_string()))),
                Err(error) => return Err(error),
            };
            let data: Vec<Box<[u8]>> = servers.iter().map(|server| server.as_wire().into()).collect();
            let is_cut = wanted.owner == child.apex && !data.is_empty();
            let rrsets = is_cut.then(|| Rrset::new(RecordType::NS, wanted.ttl, data)).into_iter().collect();
            return Ok(Ok(WantedName { rrsets, ..wanted }));
        }
        Ok(Ok(wanted))
    }

    /// The system's own name servers for a zone below; none if the delegation leads to ours.
    async fn servers_of(&self, child: &Neighbour) -> Result<Option<Vec<OwnerName>>, PublishError> {
        // Those who can ask a private zone need no delegation; others are referred to our servers.
        if self.publisher.store(&self.apex).await?.private || child.publisher.store(&child.apex).await?.private {
            return Ok(None);
        }
        child.publisher.servers(&child.apex).await
    }
}

#[cfg(test)]
mod tests {
    use mcdns_dns::parse_rdata_text;

    use super::*;

    #[test]
    fn what_external_dns_notes_for_itself_is_not_published() {
        let apex: OwnerName = "example.com".parse().expect("a name");
        let wanted = |texts: &[&str]| {
            let rrset = |text: &&str| {
                let data = parse_rdata_text(RecordType::TXT, text, &apex).expect("RDATA");
                Rrset::new(RecordType::TXT, 60, vec![data])
            };
            let rrsets = texts.iter().map(rrset).collect();
            let (owner, apex, reason) = (apex.clone(), apex.clone(), String::new());
            let (targets, record, unsettled, infrastructure) = (Vec::new(), None, None, None);
            RoutedName::from(WantedName {
                owner,
                apex,
                rrsets,
                targets,
                ttl: 60,
                record,
                reason,
                unsettled,
                infrastructure,
            })
        };
        assert_eq!(without_marks(wanted(&["\"heritage=external-dns,external-dns/owner=default\""])), None);
        let ordinary = wanted(&["\"v=spf1 -all\""]);
        assert_eq!(without_marks(ordinary.clone()), Some(ordinary));
    }
}
