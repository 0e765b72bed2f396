//! What made names change: for people who ask why, and for publishers, which count losses by cause, so that a source that
//! breaks slowly is noticed.
//!
//! Observations come in batches of whatever changed within a moment: while a person deletes records, a cluster may
//! report its nodes. So the names of each record have the cause of the observation that concerned this record, and only
//! the other names that of the batch. If the record itself is deleted, that is the cause, whatever else goes with it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::{ClusterName, Object, ObjectKey, Observation, RecordId, Resource, ResourceKind, Scope};

use super::{engine::Engine, record_state::RecordState, update::Update};
use crate::{adapters::Discovery, store::Touched};

/// Causes of the changes of an update.
#[derive(Debug, Clone, Default)]
pub struct Causes {
    /// Names that changed with their record.
    names: BTreeMap<OwnerName, Arc<Event>>,
    /// The cause of all other changes; empty if there is none.
    others: Arc<str>,
}

/// What the observations of a batch concern.
#[derive(Debug, Default)]
pub(super) struct Events {
    records: BTreeMap<RecordId, Arc<Event>>,
    /// The names of records that were edited or deleted, as they were before: they may be nobody's now.
    before: BTreeMap<OwnerName, Arc<Event>>,
    others: Arc<str>,
}

/// What happened to an object; as text, `Service shop/web in us-east-1 changed`.
#[derive(Debug)]
pub(super) struct Event {
    key: ObjectKey,
    /// The object that lists the cluster, if `key` is of one without a KubeFedCluster.
    entry: Option<ObjectKey>,
    is_gone: bool,
    cause: Arc<str>,
}

impl Causes {
    /// The changes that these clusters caused.
    pub(super) fn of_clusters(clusters: &[ClusterName]) -> Self {
        let others = clusters.first().map(of_cluster).unwrap_or_default();
        Self { others, ..Self::default() }
    }

    /// Changes that all have this cause.
    pub(super) fn all(cause: &str) -> Self {
        Self { others: cause.into(), ..Self::default() }
    }

    /// The cause that a loss of this name counts for; see [`ChangedNames::names`](super::ChangedNames::names). Empty levels
    /// have that of the name above.
    pub(super) fn of(&self, name: &OwnerName) -> Arc<str> {
        match self.names.get(name) {
            Some(event) => event.cause.clone(),
            None if self.others.is_empty() => "time passed, or settings changed".into(),
            None => self.others.clone(),
        }
    }

    /// What happened to the record that has this name, or to an object that it depends on, as text for people; none if
    /// nothing did.
    pub fn event(&self, name: &OwnerName) -> Option<String> {
        self.names.get(name).map(ToString::to_string)
    }

    /// The object of [`Causes::event`].
    pub(super) fn object(&self, name: &OwnerName) -> Option<&ObjectKey> {
        self.names.get(name).map(|event| &event.key)
    }
}

impl Event {
    pub(super) fn of(observation: &Observation) -> Self {
        let key = observation.key.clone();
        let entry = entry(&key, observation.object.as_deref());
        Self { is_gone: observation.object.is_none(), cause: cause(&key), key, entry }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.entry.as_ref().unwrap_or(&self.key), if self.is_gone { "is gone" } else { "changed" })
    }
}

impl Engine {
    /// Brings the model up to date; returns what depends on the observations, and what they concern.
    pub(super) fn store(&mut self, accepted: &[Observation]) -> (BTreeSet<Touched>, Events) {
        let (mut all, mut events) = (BTreeSet::new(), Events::default());
        // At the start, everything is new.
        let is_start = self.records.is_empty();
        for observation in accepted {
            let parent = Discovery::parent_of(&observation.key, &self.model);
            let leaves = self.model.slice_moves(observation).then(|| {
                let leaves = Observation { key: observation.key.clone(), object: None };
                self.model.apply(&leaves)
            });
            for touched in leaves.flatten().into_iter().chain(self.model.apply(observation)) {
                if self.model.reported.link.is_some() {
                    self.discovery.changed_exporters.extend(touched.entry_of(&observation.key));
                }
                if touched == Touched::Resource {
                    if observation.key.kind == ResourceKind::DomainRules {
                        all.insert(Touched::Domain(observation.key.namespaced_name()));
                    }
                    self.traffic.note_changed(&observation.key);
                    self.discovery.note_changed(&observation.key, parent.clone(), &self.model);
                    continue;
                }
                if observation.key.kind == ResourceKind::Cluster {
                    self.discovery.note_cluster(&observation.key);
                }
                match &touched {
                    _ if is_start => {}
                    Touched::Record(record) => self.note_event(record, &Arc::new(Event::of(observation)), &mut events),
                    Touched::HostName(host) => {
                        let event = Arc::new(Event::of(observation));
                        self.host_users.of(host).for_each(|record| self.note_event(record, &event, &mut events));
                    }
                    // A name of another kind changes with it, or many names do.
                    _ if events.others.is_empty() => events.others = cause(&observation.key),
                    _ => {}
                }
                all.insert(touched);
            }
        }
        let mut changed = self.discovery.refresh(&mut self.model, &self.options, self.now);
        for key in self.discovery.refresh_backends(&mut self.model) {
            let touched = Touched::by_entry(&key);
            if let Touched::Record(record) = &touched {
                changed.insert(record.clone(), key);
            }
            all.insert(touched);
        }
        for (record, key) in changed {
            if !is_start {
                let cluster = self.clusters.states.get(&key.name).filter(|_| key.kind == ResourceKind::Cluster);
                let entry = entry(&key, cluster.map(|cluster| &*cluster.object));
                let is_reported = self.discovery.is_substituted(&key) || self.discovery.is_remote(&key);
                let is_gone = !self.model.contains(&key) && !is_reported;
                let event = Arc::new(Event { is_gone, cause: cause(&key), key, entry });
                let names = self.records.get(&record).into_iter().flat_map(RecordState::names);
                events.before.extend(names.map(|name| (name.clone(), event.clone())));
                events.records.insert(record.clone(), event);
            }
            all.insert(Touched::Record(record));
        }
        if let Some(first) = accepted.first().filter(|_| events.others.is_empty()) {
            events.others = cause(&first.key);
        }
        (all, events)
    }

    fn note_event(&self, record: &RecordId, event: &Arc<Event>, events: &mut Events) {
        let is_own = |event: &Event| RecordId::of(&event.key).as_ref() == Some(record);
        if events.records.get(record).is_some_and(|known| known.is_gone && is_own(known)) {
            return;
        }
        if is_own(event) {
            let names = self.records.get(record).into_iter().flat_map(RecordState::names);
            events.before.extend(names.map(|name| (name.clone(), event.clone())));
        }
        events.records.insert(record.clone(), event.clone());
    }

    /// The cause of each change. Names of records that were not concerned themselves changed because of `clusters`, if there
    /// are any.
    pub(super) fn causes(&self, events: Events, clusters: &[ClusterName], update: &Update) -> Causes {
        let Events { records, before, others } = events;
        let mut causes = Causes::of_clusters(clusters);
        if clusters.is_empty() {
            causes.others = others;
        }
        for engine in self.served().filter(|_| !records.is_empty()) {
            let event = |name: &OwnerName| before.get(name).or_else(|| records.get(&engine.owner_of(name)?));
            let changes = engine.own_part(update).changes.iter();
            causes.names.extend(changes.filter_map(|one| Some((one.owner.clone(), event(&one.owner)?.clone()))));
        }
        causes
    }
}

fn entry(key: &ObjectKey, object: Option<&Object>) -> Option<ObjectKey> {
    if let Resource::Cluster(fact) = &object?.resource { fact.entry_key(&key.name) } else { None }
}

fn cause(key: &ObjectKey) -> Arc<str> {
    match &key.scope {
        Scope::Member(cluster) => of_cluster(cluster),
        // A cluster that becomes unready is a cause of its own; what people change in the host is another.
        Scope::Host if key.kind == ResourceKind::Cluster => of_cluster(&key.name),
        Scope::Host => "objects of the host".into(),
        Scope::World => "addresses of host names".into(),
    }
}

/// A cluster is one cause, whether it is unready or its objects are gone.
fn of_cluster(cluster: &ClusterName) -> Arc<str> {
    format!("cluster {cluster}").into()
}
