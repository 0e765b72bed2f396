//! Reads what the system holds: the whole zone in the background, or single names.
//!
//! ```text
//!   begin_reading ──────────── the publisher lists the zone ───────────► compare: plan for all of it
//!        └─ meanwhile names are changed, or come in doubt: what is known of them is newer than what is listed,
//!           and where they are few they are read by themselves
//! ```

use std::{collections::BTreeSet, future::Future};

use mcdns_dns::OwnerName;
use mcdns_model::Timestamp;
use mcdns_plan::{CurrentZone, ManagerId, Plan};

use super::{Neighbour, PublishedZone, Scope, Step, WantedSource, failed, queue::Queue};
use crate::{PublishError, Publisher, ReadName, Retry, lease::record_name};

/// More names than this are not read one by one: the zone is read instead.
const READ_SINGLY: usize = 16;

impl PublishedZone {
    /// Forgets what was read and queued, because another program may have written since.
    pub fn forget(&mut self) {
        self.guard.carried_out(false);
        self.queue = Queue::default();
        self.current = None;
        self.doubtful.clear();
    }

    /// Marks a name that somebody else may have changed: it is read again before it is planned.
    pub fn doubt(&mut self, owner: OwnerName) {
        self.since.insert(owner.clone());
        self.doubtful.insert(owner);
    }

    /// True if the whole zone has to be read: it never was, or too much of it is in doubt.
    pub fn needs_reading(&self) -> bool {
        self.current.is_none() || self.doubtful.len() > READ_SINGLY
    }

    /// True if this name can be planned without reading the whole zone.
    pub fn is_known(&self, owner: &OwnerName) -> bool {
        self.current.is_some() && !(self.needs_reading() && self.doubtful.contains(owner))
    }

    /// Reads the whole zone, for [`PublishedZone::compare`]; single names can be published meanwhile. Of several
    /// readings, only the last one started counts.
    pub fn begin_reading(&mut self) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static {
        self.since.clear();
        self.reading()
    }

    /// The same for [`PublishedZone::preview_of`].
    pub fn begin_preview(&mut self) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static {
        self.since_preview = Some(BTreeSet::new());
        self.reading()
    }

    fn reading(&self) -> impl Future<Output = Result<CurrentZone, PublishError>> + Send + 'static {
        let (publisher, apex, below) = (self.publisher.clone(), self.apex.clone(), self.below.clone());
        let manager = self.manager.clone();
        async move { read_own(&*publisher, &manager, &apex, &below).await }
    }

    /// Like [`PublishedZone::preview`], from the last reading started by [`PublishedZone::begin_preview`].
    ///
    /// # Errors
    ///
    /// The zone could not be read.
    pub async fn preview_of(
        &mut self,
        source: &dyn WantedSource,
        reading: Result<CurrentZone, PublishError>,
        now: Timestamp,
    ) -> Result<Plan, PublishError> {
        let read = self.end_preview(reading)?;
        self.plan_from(&read, source, now).await
    }

    /// The reading started by [`PublishedZone::begin_preview`], with the changes made since.
    pub(crate) fn end_preview(
        &mut self,
        reading: Result<CurrentZone, PublishError>,
    ) -> Result<CurrentZone, PublishError> {
        let since = self.since_preview.take().unwrap_or_default();
        let read = renewed(reading?, self.current.as_ref(), &since);
        self.recall(&since);
        Ok(read)
    }

    /// Reconciles the whole zone with what is wanted now, from the last reading started.
    pub async fn compare(
        &mut self,
        source: &dyn WantedSource,
        reading: Result<CurrentZone, PublishError>,
        now: Timestamp,
    ) -> Step {
        let step = self.plan_reading(source, reading, now).await;
        self.flush(source, step, now).await
    }

    /// Like [`PublishedZone::compare`], but only queues the changes.
    pub(crate) async fn plan_reading(
        &mut self,
        source: &dyn WantedSource,
        reading: Result<CurrentZone, PublishError>,
        now: Timestamp,
    ) -> Step {
        if !self.leadership.holds() {
            self.forget();
            return failed(PublishError::NotLeader, Scope::Zone);
        }
        match reading {
            Ok(reading) => self.current = Some(renewed(reading, self.current.as_ref(), &self.since)),
            Err(error) => return failed(error, Scope::Zone),
        }
        self.doubtful.retain(|owner| self.since.contains(owner));
        self.recall(&self.since.clone());
        if let Err(error) = self.read(&Scope::Names(self.doubtful.clone())).await {
            return failed(error, Scope::Zone);
        }
        self.bring_about(source, Scope::Zone, now).await
    }

    /// Has these names read again: a publisher that keeps data of a reading did not see their changes in it. With more
    /// names, this might never end in a zone that changes all the time; the next reading includes them.
    fn recall(&mut self, since: &BTreeSet<OwnerName>) {
        if since.len() <= READ_SINGLY {
            self.doubtful.extend(since.iter().cloned());
        }
    }

    /// Reads what is needed for the scope.
    pub(super) async fn read(&mut self, scope: &Scope) -> Result<(), PublishError> {
        let doubtful: BTreeSet<OwnerName> = match scope {
            Scope::Names(names) if self.current.is_some() => names & &self.doubtful,
            _ => return self.read_anew().await,
        };
        if doubtful.len() > READ_SINGLY {
            return self.read_anew().await;
        }
        let others = others(&*self.publisher, &self.apex, &self.below).await?;
        for owner in doubtful {
            if is_theirs(&others, &owner) {
                self.doubtful.remove(&owner);
                continue;
            }
            let (ReadName::Standing(standing), Some(current)) =
                (self.publisher.read_name(&self.apex, &owner).await?, &mut self.current)
            else {
                return self.read_anew().await;
            };
            match standing {
                Some(standing) => current.names.insert(owner.clone(), *standing),
                None => current.names.remove(&owner),
            };
            self.doubtful.remove(&owner);
        }
        Ok(())
    }

    async fn read_anew(&mut self) -> Result<(), PublishError> {
        self.current = None;
        self.current = Some(self.read_zone().await?);
        self.doubtful.clear();
        Ok(())
    }

    /// Reads the zone as it is now.
    pub(super) async fn read_zone(&self) -> Result<CurrentZone, PublishError> {
        read_own(&*self.publisher, &self.manager, &self.apex, &self.below).await
    }
}

/// The listing, with the known state of names that were changed since: it may have read them before that.
fn renewed(mut read: CurrentZone, known: Option<&CurrentZone>, since: &BTreeSet<OwnerName>) -> CurrentZone {
    let Some(known) = known else { return read };
    for owner in since {
        match known.names.get(owner) {
            Some(standing) => read.names.insert(owner.clone(), standing.clone()),
            None => read.names.remove(owner),
        };
    }
    read
}

/// Reads a zone without the names that belong to other zones.
#[tracing::instrument(
    name = "read",
    level = "debug",
    skip_all,
    fields(publisher = publisher.name(), zone = %apex),
    err(level = "debug")
)]
async fn read_own(
    publisher: &dyn Publisher,
    manager: &ManagerId,
    apex: &OwnerName,
    below: &[Neighbour],
) -> Result<CurrentZone, PublishError> {
    let mut read = publisher.read(apex).await?.of(apex);
    if let Some(lease) = record_name(manager, apex) {
        read.names.remove(&lease);
    }
    let others = others(publisher, apex, below).await?;
    if !others.is_empty() {
        read.names.retain(|owner, _| !is_theirs(&others, owner));
        read.unreadable.retain(|owner, _| !is_theirs(&others, owner));
    }
    Ok(read)
}

/// The zones below this one that the system stores together with it. This zone leaves their names alone, and omits the
/// delegation, which would hide them.
pub(super) async fn others<'a>(
    publisher: &dyn Publisher,
    apex: &OwnerName,
    below: &'a [Neighbour],
) -> Result<Vec<&'a OwnerName>, PublishError> {
    let mut others = Vec::new();
    if below.is_empty() {
        return Ok(others);
    }
    let here = publisher.store(apex).await?.id;
    for child in below {
        let is_here = match child.publisher.store(&child.apex).await {
            Ok(store) => store.id == here,
            // A person has to mend its settings or permissions. Until then nobody knows, so its names are left alone.
            Err(error) if error.retry() == Retry::Slowly => true,
            Err(error) => return Err(error),
        };
        if is_here {
            others.push(&child.apex);
        }
    }
    Ok(others)
}

/// True if a name belongs to one of these zones.
pub(super) fn is_theirs(others: &[&OwnerName], owner: &OwnerName) -> bool {
    others.iter().any(|zone| owner.is_at_or_below(zone))
}
