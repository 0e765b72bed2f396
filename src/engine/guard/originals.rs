//! Preserves two values that a restore from a backup resets: the age of an object, which decides name conflicts, and
//! the locality that an operator has written to the status of a KubeFedCluster.
//!
//! The leader writes both values next to the holds that replicas share in a `ConfigMap`, where tenants cannot write and
//! a backup includes them. A restored object gets its values from there or, failing that, from the version that this
//! replica still has. So a tenant who forges the label that Velero puts on restored objects gains at most the age that
//! the same object once had.

use std::sync::Arc;

use mcdns_model::{
    ClusterName, Locality, Object, ObjectKey, Observation, Resource, ResourceKind, Restored, Scope, Timestamp,
    collections::{SortedMap, SortedSet},
    stored,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::GuardReader;
use crate::store::Model;

/// Beyond this number of ages, those of deleted objects are forgotten.
const MAX_AGES: usize = 5000;

/// A region with its availability zones.
type WrittenLocality = (Arc<str>, Vec<Arc<str>>);

/// The values to give back to restored objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OriginalValues {
    /// The creation times of objects that are or were in a conflict that age decides.
    #[serde(serialize_with = "write_ages", deserialize_with = "read_ages")]
    ages: SortedMap<ObjectKey, Timestamp>,
    /// The localities of clusters whose Nodes have no region label.
    places: SortedMap<ClusterName, WrittenLocality>,
}

/// Applies [`OriginalValues`] to restored objects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct RestoredObjects {
    originals: OriginalValues,
    /// True until the known objects have been compared with new `originals`.
    has_changed: bool,
    /// The UID of each restored object.
    restored: SortedMap<ObjectKey, Option<Arc<str>>>,
}

impl OriginalValues {
    pub(super) fn is_empty(&self) -> bool {
        self.ages.is_empty() && self.places.is_empty()
    }
}

impl RestoredObjects {
    pub(super) fn note(&mut self, restored: Restored) {
        self.restored.insert(restored.key, restored.uid);
    }

    pub(super) fn contains(&self, key: &ObjectKey, object: &Object) -> bool {
        self.restored.get(key) == Some(&object.uid)
    }

    /// Adopts the values that the leader has written. An empty set is ignored, because the shared copy may be lost.
    pub(super) fn adopt(&mut self, originals: OriginalValues) {
        if !originals.is_empty() && originals != self.originals {
            self.originals = originals;
            self.has_changed = true;
        }
    }

    /// Corrects the restored objects in `accepted`, and adds to it the objects restored earlier that need a correction.
    pub(super) fn apply(&mut self, accepted: &mut Vec<Observation>, model: &Model) {
        let has_changed = std::mem::take(&mut self.has_changed);
        if self.restored.is_empty() {
            return;
        }
        for Observation { key, object } in accepted.iter_mut().filter(|one| one.key.scope == Scope::Host) {
            match object {
                Some(object) => *object = self.corrected(key, object, model).unwrap_or_else(|| object.clone()),
                None => drop(self.restored.remove(key)),
            }
        }
        if has_changed {
            let in_batch: SortedSet<&ObjectKey> = accepted.iter().map(|one| &one.key).collect();
            let known = self.restored.keys().filter(|key| !in_batch.contains(key)).filter_map(|key| {
                let object = self.corrected(key, model.host_object(key)?, model)?;
                Some(Observation { key: key.clone(), object: Some(object) })
            });
            let known: Vec<Observation> = known.collect();
            accepted.extend(known);
        }
    }

    /// Returns a restored object with its original values; `None` if that changes nothing.
    fn corrected(&self, key: &ObjectKey, object: &Object, model: &Model) -> Option<Arc<Object>> {
        if !self.contains(key, object) || object.origin.is_some() {
            return None;
        }
        let OriginalValues { ages, places } = &self.originals;
        let previous = model.host_object(key);
        let written = ages.get(key).copied();
        let created = written.or(previous.and_then(|previous| previous.created)).or(object.created);
        // A copy at another site may be older.
        let created = if object.sharing.is_some() { created.min(object.created) } else { created };
        let mut corrected = Object { created, ..object.clone() };
        if let Resource::Cluster(fact) = &mut corrected.resource
            && fact.region.is_none()
            && let Some((region, zones)) = places.get(&key.name).cloned().or_else(|| written_locality(previous?))
        {
            fact.region = Some(region);
            fact.availability_zones = zones;
        }
        (corrected != *object).then(|| Arc::new(corrected))
    }
}

impl GuardReader<'_> {
    /// Returns the values that a later restore would need. The values of deleted objects are kept, because a restore
    /// may bring the objects back. `ranked` lists the objects whose age decides a conflict.
    pub(super) fn originals(&self, ranked: Vec<ObjectKey>) -> OriginalValues {
        let OriginalValues { mut ages, mut places } = self.holds.transient.restored.originals.clone();
        let object = |key: &ObjectKey| self.facts.model().host_object(key).filter(|object| object.origin.is_none());

        let keys: Vec<ObjectKey> = ages.keys().cloned().chain(ranked).collect();
        ages.extend(keys.into_iter().filter_map(|key| object(&key)?.created.map(|created| (key, created))));
        if ages.len() > MAX_AGES {
            ages.retain(|key, _| object(key).is_some());
        }
        for name in self.facts.clusters().states.keys() {
            let has_nodes = self.facts.model().members.get(name).and_then(Locality::region_of_nodes).is_some();
            let cluster = object(&ObjectKey::host(ResourceKind::Cluster, &self.facts.options().system_namespace, name));
            let is_own = |cluster: &&Arc<Object>| match &cluster.resource {
                Resource::Cluster(fact) => fact.inventory.is_none(),
                _ => false,
            };
            let without_nodes = if has_nodes { None } else { cluster };
            match without_nodes.filter(is_own).and_then(|cluster| written_locality(cluster)) {
                Some(locality) => places.insert(name.clone(), locality),
                None => places.remove(name),
            };
        }
        OriginalValues { ages, places }
    }
}

/// Writes the ages as a list, in the order that the binary search of earlier mcdns versions expects.
fn write_ages<S: Serializer>(ages: &SortedMap<ObjectKey, Timestamp>, serializer: S) -> Result<S::Ok, S::Error> {
    let mut ages: Vec<_> = ages.iter().collect();
    ages.sort_by_cached_key(|(key, _)| stored::order(key));
    ages.serialize(serializer)
}

fn read_ages<'de, D: Deserializer<'de>>(deserializer: D) -> Result<SortedMap<ObjectKey, Timestamp>, D::Error> {
    Vec::deserialize(deserializer).map(SortedMap::from_iter)
}

fn written_locality(cluster: &Object) -> Option<WrittenLocality> {
    let Resource::Cluster(fact) = &cluster.resource else { return None };
    Some((fact.region.clone()?, fact.availability_zones.clone()))
}
