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
use mcdns_plan::{Change, Content, CurrentName, CurrentZone, Group, Ownership, RecordSet, Unpublishable, level};
use mcdns_publish::{
    Applied, ApplyReport, Batch, Capabilities, Drift, Outcome, PublishError, Publisher, RoutedName, Translation,
    apply_changes, lease::LeaseStore, limits::ZoneLimits,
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

/// The changes of a batch, divided by whether they write a fallback.
#[derive(Default)]
struct SplitBatch {
    ordinary: Vec<Change>,
    /// The changes that write a fallback, still as a CNAME.
    of_fallbacks: Vec<Change>,
    /// The fallbacks that these changes write, by name.
    wanted: SortedMap<OwnerName, Fallback>,
}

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
    /// not own those addresses, it could not keep a copy up to date, so the CNAME is stored instead. A name that
    /// has a CNAME keeps that type, because replacing it could leave the very gap that copies avoid.
    fn stored(&self, Fallback { target, cname }: &Fallback, zone: &CurrentZone) -> Group {
        if zone.names.get(cname.owner()).is_some_and(|one| one.group.set(RecordType::CNAME, None).is_some()) {
            return cname.clone();
        }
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

    /// Replaces the CNAME that a change writes with the records to store for that fallback.
    fn flatten(&self, mut change: Change, zone: &CurrentZone) -> Change {
        if let Change::Create { after, .. } | Change::Replace { after, .. } = &mut change {
            *after = self.stored(&self.0[after.owner()], zone);
        }
        change
    }

    /// Whether a fallback is not in the batch itself, but copies a name that is.
    fn depends_on_batch(&self, name: &OwnerName, in_batch: &BTreeSet<&OwnerName>) -> bool {
        !in_batch.contains(name) && self.chain(name).any(|target| in_batch.contains(target))
    }

    /// Adds the outcomes of the written fallbacks to the report. A copy outside the batch has no outcome of its own, so
    /// if it fails, the names that it copies do not count as done.
    fn add_outcomes(&self, applied: Applied, in_batch: &BTreeSet<&OwnerName>, report: &mut ApplyReport) {
        let mut failed_copies = Vec::new();
        for (name, outcome) in outcomes(applied) {
            if in_batch.contains(&name) {
                report.outcomes.insert(name, outcome);
            } else if !matches!(outcome, Outcome::Done(_)) {
                failed_copies.push(name);
            }
        }
        for copy in &failed_copies {
            for name in self.chain(copy) {
                if let Some(outcome @ Outcome::Done(_)) = report.outcomes.get_mut(name) {
                    *outcome = Outcome::Unknown(format!("its copy at {copy} could not be written"));
                }
            }
        }
    }
}

impl SplitBatch {
    fn of(batch: &Batch, zone: &CurrentZone) -> Self {
        let mut split = Self::default();
        for change in &batch.changes {
            let change = with_stored_before(&batch.apex, change, zone);
            if let Some(fallback) = change.after().and_then(|after| Fallback::of(&batch.apex, after)) {
                split.wanted.insert(change.owner().clone(), fallback);
                split.of_fallbacks.push(change);
            } else {
                split.ordinary.push(change);
            }
        }
        split
    }
}

impl Flattening {
    /// Applies ordinary changes first, so that the copies contain only addresses that the provider has accepted.
    async fn apply_batch(&self, batch: &Batch) -> Result<ApplyReport, PublishError> {
        // Only the names of services are fallbacks or their targets, so other batches need no further listing.
        if !batch.changes.iter().any(|change| change.owner().labels().any(|label| label == b"svc")) {
            return self.0.apply(batch).await;
        }
        let apex = &batch.apex;
        let mut zone = self.0.read(apex).await?;
        let SplitBatch { ordinary, of_fallbacks, wanted } = SplitBatch::of(batch, &zone);
        let mut report = self.apply_ordinary(batch, ordinary).await?;
        update_zone(&mut zone, &report);

        let mut fallbacks = Fallbacks::of(apex, &zone);
        fallbacks.0.extend(wanted);
        let in_batch: BTreeSet<_> = batch.changes.iter().map(Change::owner).collect_btree();
        let mut copies: Vec<_> = of_fallbacks.into_iter().map(|change| fallbacks.flatten(change, &zone)).collect();
        copies.extend(fallbacks.updates(&zone).filter(|change| fallbacks.depends_on_batch(change.owner(), &in_batch)));
        let applied = apply_changes(&self.0, apex, &batch.manager, &batch.leadership, copies).await;
        fallbacks.add_outcomes(applied, &in_batch, &mut report);

        for outcome in report.outcomes.values_mut() {
            if let Outcome::Done(Some(current_name)) = outcome {
                show_cname(apex, current_name);
            }
        }
        Ok(report)
    }

    async fn apply_ordinary(&self, batch: &Batch, changes: Vec<Change>) -> Result<ApplyReport, PublishError> {
        if changes.is_empty() {
            return Ok(ApplyReport::default());
        }
        self.0.apply(&Batch { changes, ..batch.clone() }).await
    }
}

/// Updates `zone` with the changes that the provider has accepted.
fn update_zone(zone: &mut CurrentZone, report: &ApplyReport) {
    for (name, outcome) in &report.outcomes {
        match outcome {
            Outcome::Done(Some(current_name)) => zone.names.insert(name.clone(), (**current_name).clone()),
            Outcome::Done(None) => zone.names.remove(name),
            _ => None,
        };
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

    fn translate(&self, name: &RoutedName, existing: Option<&CurrentName>) -> Result<Translation, Unpublishable> {
        let Translation { group, ignored } = self.0.translate(name, existing)?;
        Ok(Translation { group: Fallback::of(&name.wanted.apex, &group).map_or(group, |one| one.cname), ignored })
    }

    fn prepare<'a>(&'a self, apex: &'a OwnerName, names: &'a [RoutedName]) -> BoxFuture<'a, Result<(), PublishError>> {
        self.0.prepare(apex, names)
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
