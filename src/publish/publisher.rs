//! The interface of a system that records can be published to.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use futures::{future::BoxFuture, stream::BoxStream};
use mcdns_dns::OwnerName;
use mcdns_plan::{Change, CurrentZone, Group, ManagerId, RecordSet, Standing, WantedName};

use crate::{
    Budget, Capabilities, Leadership, PublishError, RoutedName, Translation, Unpublishable,
    lease::{LeaseProvider, LeaseStore, ZoneLease},
    limits::ZoneLimits,
    ownership::TxtRegistry,
};

/// One system that records are published to.
///
/// The laws that the battery tests:
/// 1. **Convergence.** After [`apply`](Self::apply) returned [`Outcome::Done`], a reading gives what
///    [`translate`](Self::translate) gave: the same set types, identifiers, TTLs, contents and properties, owned by us,
///    without `legacy`. So `translate` rounds, cuts and sorts as the system does.
/// 2. **Atomic groups.** A change is made as a whole, including its ownership records, or not at all. If the system
///    cannot do that, the ownership record is written first and removed last, so that no record of ours is ever without
///    one.
/// 3. **Nothing else is touched.** Only `before.group`, its ownership records and `after` are changed; everything else
///    stays.
/// 4. **No late wins.** A change applies only to the state in `before`. If the system can compare, it does (a
///    difference is a [`PublishError::Conflict`], or [`Outcome::Unknown`] for that name). Between its own calls,
///    `apply` checks [`Batch::leadership`], and stops with [`PublishError::NotLeader`] if it is lost.
/// 5. **Errors are values.** No answer causes a panic, and a failed reading is never an empty zone.
pub trait Publisher: Send + Sync + 'static {
    /// Name in the settings, used in logs, metrics and conditions.
    fn name(&self) -> &str;

    /// What the system can hold.
    fn capabilities(&self) -> &Capabilities;

    /// The form in which the system holds a name; pure and cheap. If it is [`Unpublishable`], the existing records
    /// stay. What the capabilities rule out has already been removed from `wanted` (see [`Capabilities::fit`]).
    fn translate(&self, wanted: &WantedName) -> Result<Group, Unpublishable>;

    /// Asks the system for its form of these names, if only the system knows it; [`translate`](Self::translate) then
    /// returns that. Called before planning, with names that fit the capabilities. Names that were not prepared are
    /// still translated.
    fn prepare<'a>(&'a self, apex: &'a OwnerName, wanted: &'a [WantedName]) -> BoxFuture<'a, Result<(), PublishError>> {
        let _ = (apex, wanted);
        Box::pin(std::future::ready(Ok(())))
    }

    /// Like [`translate`](Self::translate), for a name with its routed sets. The loop calls this; after an error it calls
    /// it again with fewer types. By default, the plain RRsets are published and the routing is reported as ignored.
    fn translate_routed(&self, name: &RoutedName) -> Result<Translation, Unpublishable> {
        Ok(Translation { ignored: name.flattened()?, group: self.translate(&name.wanted)? })
    }

    /// What [`translate_routed`](Self::translate_routed) leaves out of a name's policy, each as `FIELD: what happens
    /// instead`. By default, the static result is published.
    fn limitations(&self, name: &RoutedName) -> Vec<String> {
        name.policy.iter().filter_map(|policy| policy.spec.static_limitation()).collect()
    }

    /// Removes the sets that only refer to others which the group no longer has.
    fn without_dangling_sets(&self, group: Group) -> Group {
        group
    }

    /// Like [`prepare`](Self::prepare), for [`translate_routed`](Self::translate_routed).
    fn prepare_routed<'a>(
        &'a self,
        apex: &'a OwnerName,
        names: &'a [RoutedName],
    ) -> BoxFuture<'a, Result<(), PublishError>> {
        let plain = names.iter().map(|name| &name.wanted).filter(|wanted| !wanted.rrsets.is_empty());
        let plain: Vec<WantedName> = plain.cloned().collect();
        Box::pin(async move { self.prepare(apex, &plain).await })
    }

    /// Apexes of the zones that can be written there, as far as the system can tell; for `plan` and for findings.
    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>>;

    /// Where the system stores the zone; by default, all zones are stored together.
    fn store<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<ZoneStore, PublishError>> {
        let _ = apex;
        Box::pin(std::future::ready(Ok(ZoneStore::default())))
    }

    /// The system's own name servers for a zone that it stores apart from the zone above. That delegates to them; if none,
    /// it delegates to ours.
    fn servers<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<Option<Vec<OwnerName>>, PublishError>> {
        let _ = apex;
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Reads the whole zone, with the owner of each name. Single names may be read and changed meanwhile; if they are
    /// few, they are read again afterwards.
    fn read<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>>;

    /// Reads one name, if that takes about one call whatever the size of the zone.
    fn read_name<'a>(
        &'a self,
        apex: &'a OwnerName,
        owner: &'a OwnerName,
    ) -> BoxFuture<'a, Result<ReadName, PublishError>> {
        let _ = (apex, owner);
        Box::pin(std::future::ready(Ok(ReadName::Costly)))
    }

    /// Makes the changes of a batch, in as few calls as the system allows, in their order where that matters.
    ///
    /// # Errors
    ///
    /// As [`PublishError`] says. If a call fails after parts of a batch were done, return a report instead, in which
    /// the rest is [`Outcome::Unknown`], [`Outcome::Refused`] or [`Outcome::Left`].
    fn apply<'a>(&'a self, batch: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>>;

    /// Waits until what was applied is in force for clients (Route 53: `INSYNC`). Called once after each apply that
    /// gave a receipt, without delaying the next. An error means that the changes are not in force, so the zone is
    /// compared again. Being unable to check is not an error.
    fn verify<'a>(&'a self, apex: &'a OwnerName, receipt: &'a str) -> BoxFuture<'a, Result<(), PublishError>> {
        let _ = (apex, receipt);
        Box::pin(std::future::ready(Ok(())))
    }

    /// Maintains what the system keeps for the zone beside its records, such as health checks. The leader calls it
    /// between steps, when `current` is certain, so it must be cheap if nothing is to be done. Returns true to be called
    /// again at once.
    fn maintain<'a>(
        &'a self,
        apex: &'a OwnerName,
        current: &'a CurrentZone,
        leadership: &'a dyn Leadership,
    ) -> BoxFuture<'a, bool> {
        let _ = (apex, current, leadership);
        Box::pin(std::future::ready(false))
    }

    /// Changes by others as they happen, if the system reports them. When the stream ends, the loop reads the zone and
    /// asks for a new stream.
    fn changes<'a>(&'a self, apex: &'a OwnerName) -> Option<BoxStream<'a, Result<Drift, PublishError>>> {
        let _ = apex;
        None
    }

    /// The rules of a zone, from the settings or the last reading; pure.
    #[doc(hidden)]
    fn limits(&self, apex: &OwnerName) -> ZoneLimits {
        let _ = apex;
        ZoneLimits::default()
    }

    /// The system's zones that answer in place of this one without a delegation, as of the last reading; pure.
    #[doc(hidden)]
    fn hiding_zones(&self, apex: &OwnerName) -> Vec<OwnerName> {
        let _ = apex;
        Vec::new()
    }

    /// The system's limit on changes. The loop waits for tokens, and the publisher [spends](Budget::spend) them.
    ///
    /// With a budget, [`PublishError::Throttled`] from [`apply`](Self::apply) returns changes to the queue. With `after`,
    /// only those names wait, as for a health check. Without it, the system has throttled the batch.
    #[doc(hidden)]
    fn budget(&self) -> Option<&Budget> {
        None
    }

    /// The tokens that a change costs; pure and cheap.
    #[doc(hidden)]
    fn cost(&self, apex: &OwnerName, change: &Change) -> u32 {
        let _ = (apex, change);
        1
    }

    /// The time to create what these changes need beside records, such as health checks; pure.
    #[doc(hidden)]
    fn setup_time(&self, apex: &OwnerName, changes: &[&Change]) -> Duration {
        let _ = (apex, changes);
        Duration::ZERO
    }

    /// The number of health checks that these changes would create; pure.
    #[doc(hidden)]
    fn missing_checks(&self, apex: &OwnerName, changes: &[Change]) -> usize {
        let _ = (apex, changes);
        0
    }

    /// The time to create this many health checks, from a full bucket.
    #[doc(hidden)]
    fn check_creation_time(&self, checks: usize) -> Duration {
        let _ = checks;
        Duration::ZERO
    }

    /// True if the system itself stops answering with this set when its target fails.
    #[doc(hidden)]
    fn monitors(&self, set: &RecordSet) -> bool {
        let _ = set;
        false
    }

    /// The lease of linked sites, if the system stores one. Without it, only the coordinator publishes.
    #[doc(hidden)]
    fn lease_store(&self) -> Option<&dyn LeaseStore> {
        None
    }

    /// The registry of ownership records, if the system can hold delegations.
    #[doc(hidden)]
    fn registry(&self) -> Option<&TxtRegistry> {
        None
    }
}

/// Changes for one zone, in the order of their plan.
#[derive(Clone)]
pub struct Batch {
    /// The zone.
    pub apex: OwnerName,
    /// The manager that writes, as named in ownership records.
    pub manager: ManagerId,
    /// The changes; each owner name at most once.
    pub changes: Vec<Change>,
    /// Whether this program may still write.
    pub leadership: Arc<dyn Leadership>,
}

/// The result of a batch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ApplyReport {
    /// One for each change, by owner name. A missing one counts as [`Outcome::Unknown`].
    pub outcomes: BTreeMap<OwnerName, Outcome>,
    /// The receipt for [`Publisher::verify`]; none if everything is already in force.
    pub receipt: Option<String>,
}

/// The result of one change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Made, with what a reading would now return (none: nothing).
    Done(Option<Box<Standing>>),
    /// Not made; in the system's own words.
    Refused(String),
    /// Perhaps made; in the system's own words. The name is read again before the next change.
    Unknown(String),
    /// Not attempted, because of this earlier error. The loop continues as the error requires.
    Left(PublishError),
}

/// The result of reading one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadName {
    /// What the system holds at the name (none: nothing, not even an ownership record).
    Standing(Option<Box<Standing>>),
    /// Reading one name costs as much as reading the zone.
    Costly,
}

/// A change by others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Drift {
    /// This name has changed; its content is not reported.
    Name(OwnerName),
    /// Something has changed; the zone must be read.
    Zone,
}

/// The place where a system stores the names of a zone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ZoneStore {
    /// The same for zones whose names are stored together.
    pub id: String,
    /// Not everybody can ask it.
    pub private: bool,
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Batch").field("apex", &self.apex).field("changes", &self.changes).finish_non_exhaustive()
    }
}

impl ApplyReport {
    /// A report in which everything was done; `standing` gives the result of each change.
    pub fn all_done(batch: &Batch, standing: impl Fn(&Change) -> Option<Standing>) -> Self {
        let done = |change: &Change| (change.owner().clone(), Outcome::Done(standing(change).map(Box::new)));
        Self { outcomes: batch.changes.iter().map(done).collect(), receipt: None }
    }
}

impl ZoneLease {
    /// A lease that allows no write before [`ZoneLease::set_view`]. `local` is the leadership within the site.
    pub fn new(publisher: Arc<dyn Publisher>, apex: OwnerName, local: Arc<dyn Leadership>) -> Self {
        Self::at(Box::new(publisher), apex, local)
    }
}

impl LeaseProvider for Arc<dyn Publisher> {
    fn name(&self) -> &str {
        (**self).name()
    }

    fn lease_store(&self) -> Option<&dyn LeaseStore> {
        (**self).lease_store()
    }
}
