//! Attributes each changed name to its cause, for the log and for the publishers, which count deletions by cause.
//!
//! An *observation* is the new version of one object, or its deletion. The engine applies one batch of observations in
//! each *step*.
//!
//! A batch contains whatever changed within a moment: while a person deletes records, a cluster may report its Nodes.
//! So the names of a record get the observation that affected that record, and only the other names get the cause of
//! the batch. If the record itself is deleted, that is always the cause.

use std::sync::Arc;

use mcdns_dns::OwnerName;
use mcdns_model::{ClusterName, ObjectKey, Observation, RecordId, ResourceKind, collections::SortedMap};

use super::{Layer, LayerReader, record_state::RecordState};
use crate::{
    facts::Facts,
    store::Touched,
    update::{Causes, Event, Update, cause},
};

/// The events of one batch of observations, by the record or name that they affect.
#[derive(Debug, Default)]
pub(crate) struct BatchEvents {
    records: SortedMap<RecordId, Arc<Event>>,
    /// The previous names of edited or deleted records. These names may have no owner now.
    before: SortedMap<OwnerName, Arc<Event>>,
    /// The cause for all other names.
    others: Arc<str>,
}

/// Collects [`BatchEvents`] while `layer` still has the records and names of the previous step.
pub(crate) struct EventCollector<'a> {
    layer: &'a Layer,
    events: BatchEvents,
}

impl<'a> EventCollector<'a> {
    pub(super) fn new(layer: &'a Layer) -> Self {
        Self { layer, events: BatchEvents::default() }
    }

    /// Notes an observation as the cause for what it has changed.
    pub(crate) fn note(&mut self, observation: &Observation, touched: &Touched) {
        match touched {
            // In the first step every record is new, so no causes are collected.
            _ if self.layer.records.is_empty() => {}
            Touched::Record(record) => self.note_record(record, &Arc::new(Event::of(observation))),
            Touched::HostName(host) => {
                let event = Arc::new(Event::of(observation));
                self.layer.host_users.of(host).for_each(|record| self.note_record(record, &event));
            }
            _ if self.events.others.is_empty() => self.events.others = cause(&observation.key),
            _ => {}
        }
    }

    /// Adds the records that discovery has changed, each with the object that caused that.
    pub(crate) fn finish(
        mut self,
        derived: SortedMap<RecordId, ObjectKey>,
        accepted: &[Observation],
        facts: &Facts,
    ) -> BatchEvents {
        // In the first step every record is new, so no causes are collected.
        let derived = if self.layer.records.is_empty() { SortedMap::new() } else { derived };
        for (record, key) in derived {
            let cluster = if key.kind == ResourceKind::Cluster { facts.clusters().states.get(&key.name) } else { None };
            let is_reported = facts.discovery().is_substituted(&key) || facts.discovery().is_remote(&key);
            let is_gone = !facts.model().contains(&key) && !is_reported;
            let event = Arc::new(Event::new(key, cluster.map(|cluster| &*cluster.object), is_gone).for_record(&record));
            self.note_previous_names(&record, &event);
            self.events.records.insert(record, event);
        }
        if let Some(first) = accepted.first()
            && self.events.others.is_empty()
        {
            self.events.others = cause(&first.key);
        }
        self.events
    }

    fn note_record(&mut self, record: &RecordId, event: &Arc<Event>) {
        let is_own = |event: &Event| RecordId::of(&event.key).as_ref() == Some(record);
        if self.events.records.get(record).is_some_and(|known| known.is_gone && is_own(known)) {
            return;
        }
        if is_own(event) {
            self.note_previous_names(record, event);
        }
        self.events.records.insert(record.clone(), event.clone());
    }

    fn note_previous_names(&mut self, record: &RecordId, event: &Arc<Event>) {
        let names = self.layer.records.get(record).into_iter().flat_map(RecordState::names);
        self.events.before.extend(names.map(|name| (name.clone(), event.clone())));
    }
}

impl BatchEvents {
    /// Returns the causes of the changes in each view. Names whose records had no event changed because of `clusters`,
    /// if there are any.
    pub(crate) fn into_causes<'a>(
        self,
        clusters: &[ClusterName],
        served: impl Iterator<Item = (LayerReader<'a>, &'a Update)>,
    ) -> Causes {
        let Self { records, before, others } = self;
        let mut causes = if clusters.is_empty() { Causes::all(&others) } else { Causes::of_clusters(clusters) };
        if records.is_empty() {
            return causes;
        }
        for (layer, update) in served {
            let event = |name: &OwnerName| before.get(name).or_else(|| records.get(&layer.owner_of(name)?));
            let changes = update.changes.iter();
            causes.names.extend(changes.filter_map(|one| Some((one.owner.clone(), event(&one.owner)?.clone()))));
        }
        causes
    }
}
