//! Reads the provider's records: the whole zone in the background, or single names.
//!
//! Publishing continues between [`PublishedZone::begin_reading`] and [`PublishedZone::compare`], so a listing may be
//! outdated when it arrives. For names that were written or invalidated meanwhile, the cached state overrides the
//! listing. If there are few such names, they are also read again individually.

use std::{collections::BTreeSet, future::Future};

use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_plan::{CurrentZone, ManagerId, Plan};

use super::{Neighbour, PublishedZone, Scope, Step, WantedSource, failed_step, queue::Queue};
use crate::{PublishError, Publisher, ReadName, Retry, lease::record_name};

/// The maximum number of names that are read individually. For more, the whole zone is read.
const MAX_SINGLE_READS: usize = 16;

impl PublishedZone {
    /// Discards the cached records and the queue, because another writer may have changed the zone.
    pub fn forget(&mut self) {
        self.guard.carried_out(false);
        self.queue = Queue::default();
        self.current = None;
        self.invalidated.clear();
    }

    /// Invalidates a name that another writer may have changed, so that it is read again before it is planned.
    pub fn doubt(&mut self, owner: OwnerName) {
        self.changed_during_read.insert(owner.clone());
        self.invalidated.insert(owner);
    }

    /// Whether the whole zone must be read, because it is not cached or too many names are invalidated.
    pub fn needs_reading(&self) -> bool {
        self.current.is_none() || self.invalidated.len() > MAX_SINGLE_READS
    }

    /// True if this name can be planned without reading the whole zone.
    pub fn is_known(&self, owner: &OwnerName) -> bool {
        self.current.is_some() && !(self.needs_reading() && self.invalidated.contains(owner))
    }

    /// Starts to list the zone for [`PublishedZone::compare`]. Single names can be published meanwhile. If listings
    /// overlap, only the one that started last may be used.
    pub fn begin_reading(&mut self) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static {
        self.changed_during_read.clear();
        self.list_zone()
    }

    /// Like [`PublishedZone::begin_reading`], for [`PublishedZone::preview_of`].
    pub fn begin_preview(&mut self) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static {
        self.changed_during_preview = Some(BTreeSet::new());
        self.list_zone()
    }

    fn list_zone(&self) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static {
        let (publisher, apex, child_zones) = (self.publisher.clone(), self.apex.clone(), self.child_zones.clone());
        let manager = self.manager.clone();
        async move { list_own_names(&*publisher, &manager, &apex, &child_zones).await }
    }

    /// Like [`PublishedZone::preview`], with the result of the last [`PublishedZone::begin_preview`].
    ///
    /// # Errors
    ///
    /// The zone could not be read.
    pub async fn preview_of(
        &mut self,
        source: &dyn WantedSource,
        listing: Result<CurrentZone, PublishError>,
        now: Timestamp,
    ) -> Result<Plan, PublishError> {
        let read = self.end_preview(listing)?;
        self.plan_from(&read, source, now).await
    }

    /// Returns the listing from [`PublishedZone::begin_preview`], updated with the changes made since it began.
    pub(crate) fn end_preview(
        &mut self,
        listing: Result<CurrentZone, PublishError>,
    ) -> Result<CurrentZone, PublishError> {
        let changed = self.changed_during_preview.take().unwrap_or_default();
        let read = with_recent_changes(listing?, self.current.as_ref(), &changed);
        self.invalidate_if_few(&changed);
        Ok(read)
    }

    /// Whether a listing shows other records than the cache.
    pub(crate) fn differs_from(&self, listing: &CurrentZone) -> bool {
        self.current.as_ref().is_some_and(|cached| {
            let [cached, listed] = [cached, listing]
                .map(|zone| zone.names.iter().flat_map(|(name, one)| one.all_sets().map(move |set| (name, set))));
            !cached.eq(listed)
        })
    }

    /// Reconciles the whole zone, with the result of the last [`PublishedZone::begin_reading`].
    pub async fn compare(
        &mut self,
        source: &dyn WantedSource,
        listing: Result<CurrentZone, PublishError>,
        now: Timestamp,
    ) -> Step {
        let step = self.plan_reading(source, listing, now).await;
        self.flush(source, step, now).await
    }

    /// Like [`PublishedZone::compare`], but only queues the changes.
    pub(crate) async fn plan_reading(
        &mut self,
        source: &dyn WantedSource,
        listing: Result<CurrentZone, PublishError>,
        now: Timestamp,
    ) -> Step {
        if !self.leadership.holds() {
            self.forget();
            return failed_step(PublishError::NotLeader, Scope::Zone);
        }
        match listing {
            Ok(listing) => {
                self.replace_cache(with_recent_changes(listing, self.current.as_ref(), &self.changed_during_read));
            }
            Err(error) => return failed_step(error, Scope::Zone),
        }
        self.invalidated.retain(|owner| self.changed_during_read.contains(owner));
        self.invalidate_if_few(&self.changed_during_read.clone());
        if let Err(error) = self.read(&Scope::Names(self.invalidated.clone())).await {
            return failed_step(error, Scope::Zone);
        }
        self.plan_and_enqueue(source, Scope::Zone, now).await
    }

    /// Invalidates the names that changed during a listing, because a publisher that caches the listing has missed
    /// their changes. Too many names would force another listing, which might never end in a busy zone, so those wait
    /// for the next regular one.
    fn invalidate_if_few(&mut self, changed: &BTreeSet<OwnerName>) {
        if changed.len() <= MAX_SINGLE_READS {
            self.invalidated.extend(changed.iter().cloned());
        }
    }

    /// Reads the invalidated names of the scope, or the whole zone if necessary. Returns true for the latter.
    pub(super) async fn read(&mut self, scope: &Scope) -> Result<bool, PublishError> {
        let invalidated: BTreeSet<OwnerName> = match scope {
            Scope::Names(names) if self.current.is_some() => names & &self.invalidated,
            _ => return self.reload_zone().await.map(|()| true),
        };
        if invalidated.len() > MAX_SINGLE_READS {
            return self.reload_zone().await.map(|()| true);
        }
        let colocated = colocated_zones(&*self.publisher, &self.apex, &self.child_zones).await?;
        let (of_children, own): (BTreeSet<_>, _) =
            invalidated.into_iter().partition(|owner| is_in_any_zone(&colocated, owner));
        for owner in &of_children {
            self.invalidated.remove(owner);
        }
        for owner in own {
            let ReadName::Standing(existing) = self.publisher.read_name(&self.apex, &owner).await? else {
                return self.reload_zone().await.map(|()| true);
            };
            self.update_cache(&owner, existing.map(|existing| *existing));
            self.invalidated.remove(&owner);
        }
        Ok(false)
    }

    async fn reload_zone(&mut self) -> Result<(), PublishError> {
        self.current = None;
        let listing = self.read_zone().await?;
        self.replace_cache(listing);
        self.is_listing_fresh = true;
        self.invalidated.clear();
        Ok(())
    }

    /// Lists the zone without updating the cache.
    pub(super) async fn read_zone(&self) -> Result<CurrentZone, PublishError> {
        list_own_names(&*self.publisher, &self.manager, &self.apex, &self.child_zones).await
    }
}

/// Overrides a listing with the cached state of the names that changed while it ran.
fn with_recent_changes(
    mut read: CurrentZone,
    cached: Option<&CurrentZone>,
    changed: &BTreeSet<OwnerName>,
) -> CurrentZone {
    let Some(cached) = cached else { return read };
    for owner in changed {
        match cached.names.get(owner) {
            Some(existing) => read.names.insert(owner.clone(), existing.clone()),
            None => read.names.remove(owner),
        };
    }
    read
}

/// Lists a zone, without the record of the publishing lease and the names of child zones.
#[tracing::instrument(
    name = "read",
    level = "debug",
    skip_all,
    fields(publisher = publisher.name(), zone = %apex),
    err(level = "debug")
)]
async fn list_own_names(
    publisher: &dyn Publisher,
    manager: &ManagerId,
    apex: &OwnerName,
    child_zones: &[Neighbour],
) -> Result<CurrentZone, PublishError> {
    let mut read = publisher.read(apex).await?.of(apex);
    if let Some(lease) = record_name(manager, apex) {
        read.names.remove(&lease);
    }
    let colocated = colocated_zones(publisher, apex, child_zones).await?;
    if !colocated.is_empty() {
        read.names.retain(|owner, _| !is_in_any_zone(&colocated, owner));
        read.unreadable.retain(|owner, _| !is_in_any_zone(&colocated, owner));
    }
    Ok(read)
}

/// The child zones that the provider stores together with this one. This zone does not touch their names, and omits
/// their delegations, which would hide them.
pub(super) async fn colocated_zones<'a>(
    publisher: &dyn Publisher,
    apex: &OwnerName,
    child_zones: &'a [Neighbour],
) -> Result<Vec<&'a OwnerName>, PublishError> {
    let mut colocated = Vec::new();
    if child_zones.is_empty() {
        return Ok(colocated);
    }
    let own_store = publisher.store(apex).await?.id;
    for child in child_zones {
        let is_colocated = match child.publisher.store(&child.apex).await {
            Ok(store) => store.id == own_store,
            // The child's location is unknown until an operator fixes its settings or permissions. Assuming that it is
            // here protects its names.
            Err(error) if error.retry() == Retry::Slowly => true,
            Err(error) => return Err(error),
        };
        if is_colocated {
            colocated.push(&child.apex);
        }
    }
    Ok(colocated)
}

/// True if a name belongs to one of these zones.
pub(super) fn is_in_any_zone(zones: &[&OwnerName], owner: &OwnerName) -> bool {
    zones.iter().any(|zone| owner.is_at_or_below(zone))
}
