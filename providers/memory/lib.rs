//! A publisher that keeps everything in memory: for tests, for dry runs, and as a minimal example.
//!
//! The publisher stores plain RRsets of every type, and keeps their owner in TXT records (called marks in the code).
//! The owner is a *manager*: the ID of an mcdns installation. Publishers with different managers can share one
//! [`Store`]. A test can inject a [`Fault`] into any call: the call then fails before or after its work, does half of
//! the work, or reports success without doing anything.

mod fault;
mod lease;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use futures::future::BoxFuture;
use mcdns_dns::{OwnerName, RecordType};
use mcdns_plan::{Change, CurrentName, CurrentZone, Group, ManagerId, Ownership, RecordSet, Unpublishable};
use mcdns_publish::{
    ApplyReport, Batch, Capabilities, Outcome, PublishError, Publisher, ReadName, RoutedName, Translation,
    lease::{LeaseStore, Write},
    ownership::{MarkStep, TxtRegistry, ownable_types},
};

pub use fault::Fault;

/// The in-memory zones, which several publishers can share.
#[derive(Debug, Clone, Default)]
pub struct Store(Arc<Mutex<Inner>>);

type Sets = BTreeMap<OwnerName, Vec<RecordSet>>;

#[derive(Debug, Default)]
struct Inner {
    zones: BTreeMap<OwnerName, Sets>,
    calls: usize,
    writes: usize,
    faults: BTreeMap<usize, Fault>,
    /// Names whose changes the store refuses, with the error text.
    rejected: BTreeMap<OwnerName, String>,
    /// Names whose changes are silently ignored.
    ignored: BTreeSet<OwnerName>,
}

/// The publisher.
#[derive(Debug)]
pub struct Memory {
    name: String,
    capabilities: Capabilities,
    registry: TxtRegistry,
    store: Store,
    pause_lock: PauseLock,
}

/// A lock that every batch waits for before it is applied. `Memory::pause` holds it.
type PauseLock = std::panic::AssertUnwindSafe<Arc<futures::lock::Mutex<()>>>;

impl Store {
    /// A store with these zones, empty.
    pub fn new(zones: impl IntoIterator<Item = OwnerName>) -> Self {
        let inner = Inner { zones: zones.into_iter().map(|apex| (apex, Sets::new())).collect(), ..Inner::default() };
        Self(Arc::new(Mutex::new(inner)))
    }

    /// Everything in a zone, ownership records included.
    pub fn sets(&self, apex: &OwnerName) -> BTreeMap<OwnerName, Vec<RecordSet>> {
        self.lock().zones.get(apex).cloned().unwrap_or_default()
    }

    /// Stores a set as another client would, replacing one with the same type and identifier.
    pub fn put(&self, apex: &OwnerName, owner: OwnerName, set: RecordSet) {
        if let Some(zone) = self.lock().zones.get_mut(apex) {
            put(zone, owner, set);
        }
    }

    /// Removes everything at a name, as another client would.
    pub fn take(&self, apex: &OwnerName, owner: &OwnerName) {
        if let Some(zone) = self.lock().zones.get_mut(apex) {
            zone.remove(owner);
        }
    }

    /// Number of calls so far, reads and writes.
    pub fn calls(&self) -> usize {
        self.lock().calls
    }

    /// Number of calls so far that changed something.
    pub fn writes(&self) -> usize {
        self.lock().writes
    }

    /// Makes a call fail, after `calls` more (0 is the next one).
    pub fn fail(&self, calls: usize, fault: Fault) {
        let mut inner = self.lock();
        let at = inner.calls + calls;
        inner.faults.insert(at, fault);
    }

    /// Rejects every batch that contains this name with the given error message. `None` accepts the name again.
    pub fn poison(&self, owner: &OwnerName, message: Option<&str>) {
        let mut inner = self.lock();
        match message {
            Some(message) => inner.rejected.insert(owner.clone(), message.to_owned()),
            None => inner.rejected.remove(owner),
        };
    }

    /// Sets whether changes of this name are silently ignored.
    pub fn ignore(&self, owner: &OwnerName, ignored: bool) {
        let mut inner = self.lock();
        if ignored {
            inner.ignored.insert(owner.clone());
        } else {
            inner.ignored.remove(owner);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Memory {
    /// Creates a publisher that writes ownership records in the default format.
    pub fn new(name: &str, manager: ManagerId, store: Store) -> Self {
        Self::with_registry(name, TxtRegistry::new(manager), store)
    }

    /// A publisher with this registry of ownership records.
    pub fn with_registry(name: &str, registry: TxtRegistry, store: Store) -> Self {
        let capabilities = Capabilities { apex_ns: true, max_groups: 100, ..Capabilities::plain(ownable_types()) };
        Self { name: name.to_owned(), capabilities, registry, store, pause_lock: PauseLock::default() }
    }

    /// Simulates a process that freezes between checking its leadership and writing. Batches wait at that point until
    /// the returned guard is dropped.
    pub fn pause(&self) -> Option<futures::lock::OwnedMutexGuard<()>> {
        self.pause_lock.try_lock_owned()
    }

    fn read_now(&self, apex: &OwnerName) -> Result<CurrentZone, PublishError> {
        let mut inner = self.store.lock();
        if let Some(fault) = inner.next_call() {
            return Err(fault.error());
        }
        inner.zone(apex).map(|zone| self.parse_zone(apex, zone))
    }

    fn parse_zone(&self, apex: &OwnerName, zone: &Sets) -> CurrentZone {
        let sets = zone.iter().flat_map(|(owner, sets)| sets.iter().map(move |set| (owner.clone(), set.clone())));
        // The SOA record belongs to the provider.
        let is_apex_soa = |(owner, set): &(OwnerName, RecordSet)| owner == apex && set.record_type == RecordType::SOA;
        self.registry.read(apex, sets.filter(|set| !is_apex_soa(set)))
    }

    fn apply_now(&self, batch: &Batch, write: &Write<'_>) -> Result<ApplyReport, PublishError> {
        let mut inner = self.store.lock();
        let fault = inner.next_call();
        match &fault {
            Some(Fault::Lie) => {
                let now = |change: &Change| change.after().map(|after| self.current_name(&batch.apex, after));
                return Ok(ApplyReport::all_done(batch, now));
            }
            Some(fault) if !fault.takes_effect() => return Err(fault.error()),
            _ => {}
        }
        for change in &batch.changes {
            if let Some(message) = inner.rejected.get(change.owner()) {
                return Err(PublishError::Refused { group: None, words: message.clone() });
            }
        }
        if let Some(swap) = write.swap() {
            inner.swap(self.registry.manager(), &batch.apex, swap)?;
        } else if write.expects_no_lease() && inner.lease(self.registry.manager(), &batch.apex)?.is_some() {
            return Err(lease::conflict());
        }
        let count = match &fault {
            Some(Fault::Half) => batch.changes.len() / 2,
            _ => batch.changes.len(),
        };
        let mut report = ApplyReport::default();
        inner.writes += 1;
        for change in &batch.changes[..count] {
            if inner.ignored.contains(change.owner()) {
                let outcome = Outcome::Unknown("the comparison did not hold".to_owned());
                report.outcomes.insert(change.owner().clone(), outcome);
                continue;
            }
            let zone = inner.zone(&batch.apex)?;
            let outcome = self.change(&batch.apex, zone, change);
            report.outcomes.insert(change.owner().clone(), outcome);
        }
        match fault {
            Some(Fault::Half) | None => Ok(report),
            Some(fault) => Err(fault.error()),
        }
    }

    /// Applies one change, unless the name's records have changed since it was planned.
    fn change(&self, apex: &OwnerName, zone: &mut Sets, change: &Change) -> Outcome {
        let step = match self.registry.step(apex, change.before(), change.after()) {
            Ok(step) => step,
            Err(refusal) => return Outcome::Refused(refusal.why),
        };
        let current = self.parse_zone(apex, &zone_around(zone, change.owner(), &step));
        let current = current.names.get(change.owner());
        let exists = |set: &RecordSet| current.is_some_and(|current| current.all_sets().any(|(other, _)| other == set));
        let still_applies = match change.before() {
            // A name may be created even if it has foreign records.
            None => current.is_none_or(|current| current.ownership != Ownership::Ours),
            Some(before) => before.group.sets().iter().all(exists),
        };
        if !still_applies {
            return Outcome::Unknown("it has changed in the meantime".to_owned());
        }
        for mark in &step.remove {
            remove(zone, &mark.owner, &mark.set);
        }
        for set in change.before().into_iter().flat_map(|before| before.group.sets()) {
            remove(zone, change.owner(), set);
        }
        for mark in &step.write {
            put(zone, mark.owner.clone(), mark.set.clone());
        }
        for set in change.after().into_iter().flat_map(Group::sets) {
            put(zone, change.owner().clone(), set.clone());
        }
        let now = self.parse_zone(apex, &zone_around(zone, change.owner(), &step));
        Outcome::Done(now.names.get(change.owner()).cloned().map(Box::new))
    }

    fn current_name(&self, apex: &OwnerName, after: &Group) -> CurrentName {
        let mut current_name = CurrentName::new(after.clone(), Ownership::Ours);
        current_name.marks = self.registry.marks(apex, after).unwrap_or_default();
        current_name
    }
}

impl Publisher for Memory {
    fn name(&self) -> &str {
        &self.name
    }

    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn translate(&self, name: &RoutedName, _: Option<&CurrentName>) -> Result<Translation, Unpublishable> {
        name.translate_plain(|wanted| {
            let group = Group::of_rrsets(wanted.owner.clone(), &wanted.rrsets);
            // Reject a name that is too long to have an ownership record.
            self.registry.marks(&wanted.apex, &group)?;
            Ok(group)
        })
    }

    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> {
        Box::pin(async { Ok(self.store.lock().zones.keys().cloned().collect()) })
    }

    fn read<'a>(&'a self, apex: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> {
        Box::pin(async { self.read_now(apex) })
    }

    fn read_name<'a>(
        &'a self,
        apex: &'a OwnerName,
        owner: &'a OwnerName,
    ) -> BoxFuture<'a, Result<ReadName, PublishError>> {
        Box::pin(async move {
            let current_name = self.read_now(apex)?.names.remove(owner);
            Ok(ReadName::Standing(current_name.map(Box::new)))
        })
    }

    fn apply<'a>(&'a self, batch: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>> {
        Box::pin(async move {
            if !batch.leadership.holds() {
                return Err(PublishError::NotLeader);
            }
            let write = Write::begin(&*batch.leadership).await?;
            drop(self.pause_lock.lock().await);
            let result = self.apply_now(batch, &write);
            match &result {
                Ok(_) => write.confirm(),
                Err(PublishError::Conflict { .. }) => write.check().await?,
                Err(_) => {}
            }
            result
        })
    }

    fn lease_store(&self) -> Option<&dyn LeaseStore> {
        Some(self)
    }
}

impl Inner {
    /// Counts a call, and returns its fault if it has one.
    fn next_call(&mut self) -> Option<Fault> {
        let fault = self.faults.remove(&self.calls);
        self.calls += 1;
        fault
    }

    fn zone(&mut self, apex: &OwnerName) -> Result<&mut Sets, PublishError> {
        let missing = || PublishError::NoZone { apex: apex.clone(), words: "no such zone".to_owned() };
        self.zones.get_mut(apex).ok_or_else(missing)
    }
}

fn put(zone: &mut Sets, owner: OwnerName, set: RecordSet) {
    let sets = zone.entry(owner).or_default();
    sets.retain(|other| (other.record_type, &other.identifier) != (set.record_type, &set.identifier));
    sets.push(set);
    sets.sort();
}

fn remove(zone: &mut Sets, owner: &OwnerName, set: &RecordSet) {
    if let Some(sets) = zone.get_mut(owner) {
        sets.retain(|other| other != set);
        if sets.is_empty() {
            zone.remove(owner);
        }
    }
}

/// The part of a zone that is needed to read one name, so that a change does not have to read all of it.
fn zone_around(zone: &Sets, owner: &OwnerName, step: &MarkStep) -> Sets {
    let marks = step.keep.iter().chain(&step.write).chain(&step.remove).map(|mark| &mark.owner);
    let names: BTreeSet<&OwnerName> = marks.chain([owner]).collect();
    names.into_iter().filter_map(|name| Some((name.clone(), zone.get(name)?.clone()))).collect()
}
