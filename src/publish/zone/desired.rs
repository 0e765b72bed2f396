//! Fetches the desired records of a zone, translates them for a publisher, and drafts a plan.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::{OwnerName, RecordType, Rrset, display_rdata};
use mcdns_model::{NamespacedName, steering::Target};
use mcdns_plan::{
    CurrentZone, Desired, Group, HeldWhy, Infrastructure, Omission, Plan, SkipReason, Skipped, WantedName,
    plan_with_omissions, type_family,
};

use super::{
    Neighbour, PublishedZone,
    other_writers::hold_last_addresses,
    outdated::Restrictions,
    reading::{colocated_zones, is_in_any_zone},
};
use crate::{
    Limitation, PublishError, Retry, RoutedName, Translation, Unpublishable, delegation::Delegation,
    lease::record_name, notices::NoticesByName, ownership::parse_labels,
};

/// The source of a zone's desired records. It is queried again for every plan.
pub trait WantedSource: Send + Sync + 'static {
    /// All names, with empty levels according to the publisher's settings; `None` if there is no such zone.
    fn wanted_names(&self, apex: &OwnerName) -> Option<Vec<WantedName>>;

    /// One name, as in [`WantedSource::wanted_names`]. The outer option is `None` if there is no such zone.
    fn wanted_name(&self, apex: &OwnerName, owner: &OwnerName) -> Option<Option<WantedName>>;

    /// Like [`WantedSource::wanted_name`] for several names. It omits those that should not exist, and returns `None`
    /// if there is no such zone. Override it if one query is cheaper than many.
    fn wanted_of(&self, apex: &OwnerName, owners: &BTreeSet<OwnerName>) -> Option<Vec<WantedName>> {
        let names: Option<Vec<_>> = owners.iter().map(|owner| self.wanted_name(apex, owner)).collect();
        Some(names?.into_iter().flatten().collect())
    }

    /// The given names, or all, with their routed sets; `None` if there is no such zone. The publishing loop calls this
    /// method. By default, no name has routed sets.
    fn routed_names(&self, apex: &OwnerName, owners: Option<&BTreeSet<OwnerName>>) -> Option<Vec<RoutedName>> {
        let names = owners.map_or_else(|| self.wanted_names(apex), |owners| self.wanted_of(apex, owners))?;
        Some(names.into_iter().map(RoutedName::from).collect())
    }

    /// The names among `owners` that a health check or a drain has emptied. The deletion guard does not count them.
    fn withdrawn_names(&self, owners: &BTreeSet<OwnerName>) -> BTreeSet<OwnerName> {
        let _ = owners;
        BTreeSet::new()
    }

    /// Returns a reason if the source may be missing names that exist. No name is then deleted, except those in
    /// [`WantedSource::withdrawn_names`].
    fn incomplete(&self) -> Option<String> {
        None
    }

    /// For each name that is only partly known and has lost a target, the targets that the source has seen there.
    /// `owners` limits the names. The desired targets replace these, and other published addresses stay.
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

    /// The names among `owners` whose workloads are answered even without endpoints.
    #[doc(hidden)]
    fn allowing_no_endpoints(&self, owners: BTreeSet<OwnerName>) -> BTreeSet<OwnerName> {
        let _ = owners;
        BTreeSet::new()
    }

    /// The subset of `policies` whose version, as shared among linked sites, is higher than `version`.
    #[doc(hidden)]
    fn policies_newer_than(&self, version: i64, policies: BTreeSet<NamespacedName>) -> BTreeSet<NamespacedName> {
        let _ = (version, policies);
        BTreeSet::new()
    }

    /// The delegation of a zone; `None` if the zone is not served.
    #[doc(hidden)]
    fn delegation(&self, zone: &OwnerName) -> Option<Delegation> {
        let _ = zone;
        None
    }

    /// The causes of changes that have not been passed to [`PublishedZone::note_causes`] yet. It is called after the
    /// names are fetched, because those may include newer changes, which the deletion guard must count under the right
    /// cause.
    fn untold_causes(&self) -> BTreeMap<OwnerName, Arc<str>> {
        BTreeMap::new()
    }
}

/// Removes the ownership TXT records that external-dns stores in mcdns through the webhook. At a provider they would
/// claim that external-dns owns what mcdns publishes. Returns `None` if the name had only such records.
fn without_ownership_records(mut name: RoutedName) -> Option<RoutedName> {
    let is_ownership_record = |rrset: &Rrset| {
        let mut texts = rrset.data().iter().map(|data| display_rdata(rrset.record_type, data));
        rrset.record_type == RecordType::TXT && texts.all(|text| parse_labels(&text).is_some())
    };
    let had_records = !name.is_empty();
    name.wanted.rrsets.retain(|rrset| !is_ownership_record(rrset));
    name.routed.retain(|set| !is_ownership_record(&set.rrset));
    (!had_records || !name.is_empty()).then_some(name)
}

/// The desired records of a zone as translated for a publisher, with the context that the deletion guard needs.
#[derive(Default)]
pub(super) struct DesiredRecords {
    pub(super) records: BTreeMap<OwnerName, Desired>,
    pub(super) notices: NoticesByName,
    /// Changes that need a release, in addition to those that the guard finds.
    pub(super) held: BTreeMap<OwnerName, HeldWhy>,
    pub(super) omissions: BTreeMap<OwnerName, Vec<Omission>>,
    /// False if the source does not have the zone.
    pub(super) zone_known: bool,
    /// The result of [`WantedSource::untold_causes`].
    pub(super) causes: BTreeMap<OwnerName, Arc<str>>,
    /// Names that are deleted because of a health check, a drain or a delegation.
    pub(super) withdrawn: BTreeSet<OwnerName>,
    /// Further names that must be part of the same plan.
    pub(super) related: BTreeSet<OwnerName>,
    limitations: BTreeMap<OwnerName, Vec<Limitation>>,
}

impl PublishedZone {
    /// Plans these names, or the whole zone. The quarantine and the deletion guard are not applied yet.
    pub(super) async fn draft(
        &self,
        source: &dyn WantedSource,
        names: Option<&BTreeSet<OwnerName>>,
        current: &CurrentZone,
    ) -> Result<(Plan, DesiredRecords), PublishError> {
        if self.cuts.zones.is_empty() {
            self.draft_records(source, names, current, true).await
        } else {
            Box::pin(self.draft_with_delegations(source, names, current, true)).await
        }
    }

    /// Like [`PublishedZone::draft`], but ignores `delegate`. Without `with_health_checks`, the provider is not asked
    /// to run health checks.
    pub(super) async fn draft_records(
        &self,
        source: &dyn WantedSource,
        names: Option<&BTreeSet<OwnerName>>,
        current: &CurrentZone,
        with_health_checks: bool,
    ) -> Result<(Plan, DesiredRecords), PublishError> {
        self.draft_from(|| source.routed_names(&self.apex, names), source, names, current, with_health_checks).await
    }

    /// Like [`PublishedZone::draft_records`], for the names that `wanted` returns.
    pub(super) async fn draft_from(
        &self,
        wanted: impl FnOnce() -> Option<Vec<RoutedName>>,
        source: &dyn WantedSource,
        names: Option<&BTreeSet<OwnerName>>,
        current: &CurrentZone,
        with_health_checks: bool,
    ) -> Result<(Plan, DesiredRecords), PublishError> {
        // Checked first, because the source may become complete just after it has returned incomplete names.
        let (incomplete, mut restrictions) = (source.incomplete(), self.lease().and_then(Restrictions::of));
        let wanted = wanted();
        let mut desired = DesiredRecords {
            causes: source.untold_causes(),
            zone_known: wanted.is_some(),
            ..DesiredRecords::default()
        };
        let mut wanted = wanted.unwrap_or_default();
        self.flatten_blocked_fallbacks(source, &mut wanted, current, &mut desired);
        desired.related.extend(names.into_iter().flat_map(|names| self.skipped_levels(names)));
        let known =
            if incomplete.is_some() && desired.zone_known { source.known_targets(names) } else { BTreeMap::new() };
        let reduced = restrictions
            .as_mut()
            .map(|restrictions| restrictions.restrict_names(self, source, names, &mut wanted, &known, current));
        let routed = self.keep_unread_addresses(&mut wanted, &known, current);
        for policy in wanted.iter_mut().filter(|_| !with_health_checks).filter_map(|name| name.policy.as_mut()) {
            Arc::make_mut(policy).check = None;
        }
        self.translate(source, wanted, current, &mut desired).await?;
        desired.records.extend(routed.into_iter().chain(reduced.into_iter().flatten()));
        self.check_other_writers(current, &mut desired);
        if with_health_checks {
            self.notices.replace(names, std::mem::take(&mut desired.notices));
            self.limitations.replace(names, std::mem::take(&mut desired.limitations));
        }
        let DesiredRecords { records, omissions, .. } = &desired;
        let names: BTreeSet<&OwnerName> = match names {
            Some(names) => names.iter().collect(),
            None => current.names.keys().chain(records.keys()).collect(),
        };
        let publisher = self.publisher.name();
        let plan = plan_with_omissions(publisher, &self.apex, current, records, omissions, names, self.options);
        let plan = self.spare_name_servers(plan, source, current);
        hold_last_addresses(&plan, current, &mut desired);
        let deleted = plan.changes.iter().filter(|change| change.after().is_none());
        let deleted: BTreeSet<OwnerName> = deleted.map(|change| change.owner().clone()).collect();
        if !deleted.is_empty() && restrictions.as_ref().is_none_or(Restrictions::knows_all_sites) {
            desired.withdrawn = source.withdrawn_names(&deleted);
        }
        let mut kept = if incomplete.is_some() { deleted } else { BTreeSet::new() };
        if let Some(restrictions) = &restrictions {
            kept.extend(plan.changes.iter().filter(|one| !restrictions.allows(one)).map(|one| one.owner().clone()));
        }
        let Some(why) = incomplete.or(restrictions.map(|restrictions| restrictions.reason)) else {
            return Ok((plan, desired));
        };
        let kept = &kept - &desired.withdrawn;
        let Plan { publisher, zone, mut changes, mut skipped, .. } = plan;
        changes.retain(|change| !kept.contains(change.owner()));
        skipped.extend(kept.into_iter().map(|owner| Skipped { owner, why: SkipReason::Unsettled(why.clone()) }));
        Ok((Plan::new(&publisher, zone, changes, skipped), desired))
    }

    /// Whether the provider is known to have the desired addresses at these names. In a dry run, a name that the
    /// provider lacks does not count, because no client can be using it.
    pub async fn holds(&self, source: &dyn WantedSource, names: &BTreeSet<OwnerName>) -> bool {
        let Some(current) = self.current.as_ref().filter(|_| self.invalidated.is_disjoint(names)) else { return false };
        let draft = Box::pin(self.draft_with_delegations(source, Some(names), current, false));
        let Ok((plan, desired)) = draft.await else { return false };
        let is_unused = |name: &OwnerName| self.is_dry_run && !current.names.contains_key(name);
        // Ignored properties and omitted records of other types do not affect where traffic goes.
        let is_harmless = |skipped: &Skipped| {
            desired.omissions.get(&skipped.owner).into_iter().flatten().any(|omission| {
                matches!(&skipped.why, SkipReason::Unpublishable(why) if *why == omission.why)
                    && omission.types.iter().all(|one| type_family(*one) != RecordType::A)
            })
        };
        desired.zone_known
            && names.iter().all(|name| !current.unreadable.contains_key(name))
            && plan
                .changes
                .iter()
                .all(|change| is_unused(change.owner()) || !change.changed_families().contains(&RecordType::A))
            && plan.skipped.iter().all(|one| is_unused(&one.owner) || is_harmless(one))
    }

    /// Translates wanted names into the publisher's form.
    async fn translate(
        &self,
        source: &dyn WantedSource,
        names: Vec<RoutedName>,
        current: &CurrentZone,
        desired: &mut DesiredRecords,
    ) -> Result<(), PublishError> {
        let mut fitting = Vec::with_capacity(names.len());
        let mut omit = |owner: &OwnerName, omissions: Vec<Omission>| {
            if !omissions.is_empty() {
                desired.omissions.entry(owner.clone()).or_default().extend(omissions);
            }
        };
        let colocated = colocated_zones(&*self.publisher, &self.apex, &self.child_zones).await?;
        let ours = names.into_iter().filter(|name| !is_in_any_zone(&colocated, &name.wanted.owner));
        let (lease, limits) = (record_name(&self.manager, &self.apex), self.publisher.limits(&self.apex));
        for RoutedName { wanted, routed, policy } in ours.filter_map(without_ownership_records) {
            let owner = wanted.owner.clone();
            if lease.as_ref() == Some(&owner) {
                let why = "the name is reserved for the lease of linked sites; choose another one";
                desired.records.insert(owner, Desired::Unpublishable(why.to_owned()));
                continue;
            }
            match self.with_provider_name_servers(wanted).await? {
                Ok(wanted) => {
                    let name = RoutedName { wanted, routed, policy };
                    let fit = |part: &RoutedName| part.fit(self.publisher.capabilities());
                    let (fitted, omissions) = name.largest_part(current.names.get(&owner), fit);
                    let mut fitted = fitted.unwrap_or_else(|| name.filtered(|_| false));
                    let notices = limits.apply(&mut fitted);
                    desired.notices.extend((!notices.is_empty()).then(|| (owner.clone(), notices)));
                    if !fitted.is_empty() || fitted.wanted.unsettled.is_some() || !omissions.is_empty() {
                        fitting.push(fitted);
                    }
                    omit(&owner, omissions);
                }
                Err(why) => _ = desired.records.insert(owner, Desired::Unpublishable(why.0)),
            }
        }
        self.publisher.prepare_routed(&self.apex, &fitting).await?;
        // The load balancer of a workload without endpoints counts as unhealthy, and would get no request to wake it.
        let has_host_name =
            |name: &&RoutedName| name.wanted.targets.iter().any(|one| matches!(one.target, Target::HostName(_)));
        let aliases: BTreeSet<_> = fitting.iter().filter(has_host_name).map(|name| name.wanted.owner.clone()).collect();
        let may_be_idle = if aliases.is_empty() { aliases } else { source.allowing_no_endpoints(aliases) };
        for name in fitting {
            let translate = |part: &RoutedName| self.publisher.translate_routed(part);
            let existing = current.names.get(&name.wanted.owner);
            let (translation, mut omissions) =
                if name.is_empty() { (None, Vec::new()) } else { name.largest_part(existing, translate) };
            if let Some(policy) = &name.policy {
                let output = format!("publisher {}", self.publisher.name());
                let limitation =
                    |message| Limitation { policy: policy.source.clone(), output: output.clone(), message };
                let limitations: Vec<_> = self.publisher.limitations(&name).into_iter().map(limitation).collect();
                desired.limitations.extend((!limitations.is_empty()).then(|| (name.wanted.owner.clone(), limitations)));
            }
            let WantedName { owner, reason, unsettled, .. } = name.wanted;
            let Translation { mut group, ignored } =
                translation.unwrap_or_else(|| Group::new(owner.clone(), []).into());
            if may_be_idle.contains(&owner) {
                group.ignore_target_health(&self.apex);
            }
            omissions.extend(ignored.into_iter().map(|why| Omission { types: Vec::new(), why }));
            omit(&owner, omissions);
            let records = match unsettled {
                Some(why) => Desired::Unsettled { group, reason, why },
                None => Desired::Group { group, reason },
            };
            desired.records.insert(owner, records);
        }
        Ok(())
    }

    /// If the provider's own name servers serve a child zone, points the delegation at them instead of ours. Our glue
    /// is then returned without RRsets, so that it is not published.
    async fn with_provider_name_servers(
        &self,
        wanted: WantedName,
    ) -> Result<Result<WantedName, Unpublishable>, PublishError> {
        if wanted.infrastructure != Some(Infrastructure::Delegation) {
            return Ok(Ok(wanted));
        }
        // The same zone may be published twice, as a public and as a private zone.
        for child in self.child_zones.iter().filter(|child| wanted.owner.is_at_or_below(&child.apex)) {
            let servers = match self.provider_name_servers(child).await {
                Ok(Some(servers)) => servers,
                Ok(None) => continue,
                // An operator has to fix the child zone. The rest of this zone is still published.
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

    /// The provider's name servers for a child zone; `None` if the delegation should point at ours.
    async fn provider_name_servers(&self, child: &Neighbour) -> Result<Option<Vec<OwnerName>>, PublishError> {
        // Clients of a private zone need no delegation, and all others are referred to our servers.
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
    fn ownership_records_of_external_dns_are_not_published() {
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
        assert_eq!(without_ownership_records(wanted(&["\"heritage=external-dns,external-dns/owner=default\""])), None);
        let ordinary = wanted(&["\"v=spf1 -all\""]);
        assert_eq!(without_ownership_records(ordinary.clone()), Some(ordinary));
    }
}
