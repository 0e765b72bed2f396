//! Implements `flattenFallbacks`. A Service's name for a region or availability zone (a level) that has no addresses is
//! normally a CNAME to a wider level, such as the global name. That CNAME is a *fallback*. This module stores a *copy*
//! instead: the addresses of the CNAME's target, and a TXT record that names the target.
//!
//! Many providers replace addresses by a CNAME in two steps, between which resolvers cache that the name does not
//! exist. With copies, a failover changes no record type. The *planner* compares desired and stored records. This
//! wrapper shows it each copy as the original CNAME, so planning works the same with and without the setting.

use std::{collections::BTreeSet, iter};

use futures::{future::BoxFuture, stream::BoxStream};
use mcdns_dns::{OwnerName, RecordType, display_rdata, parse_txt, rdata_target};
use mcdns_model::collections::{CollectBTree as _, SortedMap};
use mcdns_plan::{Change, Content, CurrentName, CurrentZone, Group, Ownership, RecordSet, WantedName, level};
use mcdns_publish::{
    Applied, ApplyReport, Batch, Capabilities, Drift, Outcome, PublishError, Publisher, RoutedName, Translation,
    Unpublishable, apply_changes, lease::LeaseStore, limits::ZoneLimits,
};

use crate::Webhook;

/// The text of the TXT record, before the target.
const MARKER: &str = "mcdns-fallback=";

/// The publisher with `flattenFallbacks`.
pub(crate) struct Flattening(pub(crate) Webhook);

/// A CNAME from one level of a service to a wider level.
struct Fallback {
    target: OwnerName,
    cname: Group,
}

/// The fallbacks of a zone, by name.
struct Fallbacks(SortedMap<OwnerName, Fallback>);

impl Fallback {
    /// Returns the fallback that `group` represents, whether it is stored as a CNAME or as a copy.
    fn of(apex: &OwnerName, group: &Group) -> Option<Self> {
        let (_, global) = level(apex, group.owner())?;
        let set = group.set(RecordType::CNAME, None).or_else(|| group.set(RecordType::TXT, None))?;
        let Content::Data(data) = &set.content else { return None };
        let target = match set.record_type {
            RecordType::CNAME => rdata_target(RecordType::CNAME, data.first()?)?,
            text => display_rdata(text, data.first()?).trim_matches('"').strip_prefix(MARKER)?.parse().ok()?,
        };
        let is_wider = target.label_count() < group.owner().label_count()
            && (target == global || level(apex, &target).is_some_and(|(_, same)| same == global));
        let cname = RecordSet { ttl: set.ttl, ..RecordSet::data(RecordType::CNAME, 0, [target.as_wire().into()]) };
        is_wider.then(|| Self { target, cname: Group::new(group.owner().clone(), [cname]) })
    }
}

impl Fallbacks {
    fn of(apex: &OwnerName, zone: &CurrentZone) -> Self {
        let owned = zone.names.iter().filter(|(_, current_name)| is_owned(current_name));
        Self(owned.filter_map(|(name, one)| Some((name.clone(), Fallback::of(apex, &one.group)?))).collect())
    }

    /// A name, followed by its chain of fallback targets. The chain ends, because each target has fewer labels than the
    /// name that points to it.
    fn chain<'a>(&'a self, name: &'a OwnerName) -> impl Iterator<Item = &'a OwnerName> {
        iter::successors(Some(name), |name| Some(&self.0.get(*name)?.target))
    }

    /// The records to store for a fallback: the addresses at the end of its chain, and the TXT record. If mcdns does
    /// not own those addresses, it could not keep a copy up to date, so the CNAME is stored instead.
    fn stored(&self, Fallback { target, cname }: &Fallback, zone: &CurrentZone) -> Group {
        let copy = || {
            let end =
                zone.names.get(self.chain(target).last()?).filter(|end| is_owned(end) && end.group.has_address())?;
            let addresses = end.group.sets_of(RecordType::A).chain(end.group.sets_of(RecordType::AAAA)).cloned();
            let marker = RecordSet::data(RecordType::TXT, 0, [parse_txt(&format!("{MARKER}{target}")).ok()?]);
            let marker = RecordSet { ttl: cname.sets().first()?.ttl, ..marker };
            Some(Group::new(cname.owner().clone(), addresses.chain([marker])))
        };
        copy().unwrap_or_else(|| cname.clone())
    }

    /// The changes that bring outdated copies up to date.
    fn updates(&self, zone: &CurrentZone) -> impl Iterator<Item = Change> {
        // Ignore properties that the provider has added to a stored set.
        let is_same = |(old, new): (&RecordSet, &RecordSet)| {
            new.is_stored_as(&RecordSet { properties: new.properties.clone(), ..old.clone() })
                && new.properties.iter().all(|(key, value)| old.properties.get(key) == Some(value))
        };
        self.0.iter().filter_map(move |(name, fallback)| {
            let (before, after) = (zone.names.get(name)?, self.stored(fallback, zone));
            let (old, new) = (before.group.sets(), after.sets());
            let is_current = old.len() == new.len() && old.iter().zip(new).all(is_same);
            (!is_current).then(|| Change::Replace { before: before.clone(), after, reason: String::new() })
        })
    }
}

impl Flattening {
    /// Applies ordinary changes first, so that the copies contain only addresses that the provider has accepted.
    async fn apply_batch(&self, batch: &Batch) -> Result<ApplyReport, PublishError> {
        let (apex, mut report) = (&batch.apex, ApplyReport::default());
        let mut zone = self.0.read(apex).await?;
        let (mut plain, mut changes, mut wanted) = (Vec::new(), Vec::new(), Vec::new());
        for change in batch.changes.iter().map(|change| with_stored_before(apex, change, &zone)) {
            if let Some(fallback) = change.after().and_then(|after| Fallback::of(apex, after)) {
                wanted.push((change.owner().clone(), fallback));
                changes.push(change);
            } else {
                plain.push(change);
            }
        }
        if !plain.is_empty() {
            report = self.0.apply(&Batch { changes: plain, ..batch.clone() }).await?;
        }
        for (name, outcome) in &report.outcomes {
            match outcome {
                Outcome::Done(Some(current_name)) => zone.names.insert(name.clone(), (**current_name).clone()),
                Outcome::Done(None) => zone.names.remove(name),
                _ => None,
            };
        }
        let mut fallbacks = Fallbacks::of(apex, &zone);
        fallbacks.0.extend(wanted);
        for change in &mut changes {
            if let Change::Create { after, .. } | Change::Replace { after, .. } = change {
                *after = fallbacks.stored(&fallbacks.0[after.owner()], &zone);
            }
        }
        let named: BTreeSet<_> = batch.changes.iter().map(Change::owner).collect_btree();
        let follows = |name: &OwnerName| !named.contains(name) && fallbacks.chain(name).any(|one| named.contains(one));
        changes.extend(fallbacks.updates(&zone).filter(|change| follows(change.owner())));
        let copies = outcomes(apply_changes(&self.0, apex, &batch.manager, &batch.leadership, changes).await);
        let (own, others): (Vec<_>, Vec<_>) = copies.partition(|(name, _)| named.contains(name));
        report.outcomes.extend(own);
        for (copy, _) in others.iter().filter(|(_, outcome)| !matches!(outcome, Outcome::Done(_))) {
            for name in fallbacks.chain(copy) {
                if let Some(outcome @ Outcome::Done(_)) = report.outcomes.get_mut(name) {
                    *outcome = Outcome::Unknown(format!("its copy at {copy} could not be written"));
                }
            }
        }
        for outcome in report.outcomes.values_mut() {
            if let Outcome::Done(Some(current_name)) = outcome {
                show_cname(apex, current_name);
            }
        }
        Ok(report)
    }
}

fn is_owned(current_name: &CurrentName) -> bool {
    current_name.ownership == Ownership::Ours && current_name.former.is_none()
}

fn show_cname(apex: &OwnerName, current_name: &mut CurrentName) {
    if let Some(fallback) = Fallback::of(apex, &current_name.group).filter(|_| is_owned(current_name)) {
        current_name.group = fallback.cname;
    }
}

/// The planner sees a copy as a CNAME. Returns the change with that CNAME in `before` replaced by the records that are
/// really stored.
fn with_stored_before(apex: &OwnerName, change: &Change, zone: &CurrentZone) -> Change {
    let mut change = change.clone();
    if let Change::Replace { before, .. } | Change::Delete { before, .. } = &mut change
        && let Some(stored) = zone.names.get(before.group.owner()).filter(|stored| is_owned(stored))
        && let Some(fallback) = Fallback::of(apex, &stored.group)
        && let ([planned], [shown]) = (before.group.sets(), fallback.cname.sets())
        && planned.is_stored_as(shown)
    {
        before.clone_from(stored);
    }
    change
}

fn outcomes(
    Applied { done, refused, unknown, left, error, .. }: Applied,
) -> impl Iterator<Item = (OwnerName, Outcome)> {
    let done = done.into_iter().map(|(name, current_name)| (name, Outcome::Done(current_name.map(Box::new))));
    done.chain(refused.into_iter().map(|(name, message)| (name, Outcome::Refused(message))))
        .chain(unknown.into_iter().map(|(name, message)| (name, Outcome::Unknown(message))))
        .chain(left.into_iter().filter_map(move |name| Some((name, Outcome::Left(error.clone()?)))))
}

impl Publisher for Flattening {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn capabilities(&self) -> &Capabilities {
        self.0.capabilities()
    }

    fn translate(&self, wanted: &WantedName) -> Result<Group, Unpublishable> {
        Ok(self.translate_routed(&wanted.clone().into())?.group)
    }

    fn translate_routed(&self, name: &RoutedName) -> Result<Translation, Unpublishable> {
        let Translation { group, ignored } = self.0.translate_routed(name)?;
        Ok(Translation { group: Fallback::of(&name.wanted.apex, &group).map_or(group, |one| one.cname), ignored })
    }

    fn prepare<'a>(&'a self, apex: &'a OwnerName, wanted: &'a [WantedName]) -> BoxFuture<'a, Result<(), PublishError>> {
        self.0.prepare(apex, wanted)
    }

    fn prepare_routed<'a>(
        &'a self,
        apex: &'a OwnerName,
        names: &'a [RoutedName],
    ) -> BoxFuture<'a, Result<(), PublishError>> {
        self.0.prepare_routed(apex, names)
    }

    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> {
        self.0.zones()
    }

    fn read<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> {
        Box::pin(async move {
            let mut zone = self.0.read(apex).await?;
            let fallbacks = Fallbacks::of(apex, &zone);
            // Setting `legacy` makes the planner rewrite a name. Set it along the whole chain of an outdated copy: the
            // planner may have to skip the copy's own name, and a rewrite of any target updates the copy too.
            for outdated in fallbacks.updates(&zone).collect::<Vec<_>>() {
                for name in fallbacks.chain(outdated.owner()) {
                    if let Some(current_name) = zone.names.get_mut(name).filter(|current_name| is_owned(current_name)) {
                        current_name.legacy = Some(format!("the copy at {} is outdated", outdated.owner()));
                    }
                }
            }
            zone.names.values_mut().for_each(|current_name| show_cname(apex, current_name));
            Ok(zone)
        })
    }

    fn apply<'a>(&'a self, batch: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>> {
        Box::pin(self.apply_batch(batch))
    }

    fn changes<'a>(&'a self, apex: &'a OwnerName) -> Option<BoxStream<'a, Result<Drift, PublishError>>> {
        self.0.changes(apex)
    }

    fn limits(&self, apex: &OwnerName) -> ZoneLimits {
        self.0.limits(apex)
    }

    fn lease_store(&self) -> Option<&dyn LeaseStore> {
        self.0.lease_store()
    }
}
