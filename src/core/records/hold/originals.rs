//! What a restore resets: the age of objects, which decides contested names, and the locality that a person has written
//! to the status of a KubeFedCluster.
//!
//! The leader writes both next to the shared holds, where tenants cannot write and a backup includes them. A restored
//! object gets its values from there or, failing that, from the version that this replica still has. Forging the label of
//! a restore therefore gains no more than the age that the same object once had.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{
    discovery::INVENTORY_LABEL,
    model::{
        ClusterFact, ClusterName, ExtensionKind, Fact, Kind, Locality, Model, Object, ObjectKey, Observation,
        RecordKey, Restored, Scope, Timestamp,
    },
    records::{Engine, claims::Claimant},
};

/// Beyond this number of ages, those of deleted objects are forgotten.
const MOST_AGES: usize = 5000;

/// A region with its availability zones.
type Place = (Arc<str>, Vec<Arc<str>>);

/// The values to give back to restored objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Originals {
    /// Of the objects that are or were ranked against another; sorted by key.
    ages: Vec<(ObjectKey, Timestamp)>,
    /// Of the clusters whose Nodes give no region.
    places: BTreeMap<ClusterName, Place>,
}

/// Applies [`Originals`] to restored objects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct RestoredObjects {
    originals: Originals,
    /// True until the known objects have been compared with new `originals`.
    has_changed: bool,
    /// The UID of each restored object.
    restored: BTreeMap<ObjectKey, Option<Arc<str>>>,
}

impl Originals {
    pub(super) fn is_empty(&self) -> bool {
        self.ages.is_empty() && self.places.is_empty()
    }
}

impl RestoredObjects {
    pub(super) fn note(&mut self, restored: Restored) {
        self.restored.insert(restored.key, restored.uid);
    }

    /// Takes over what the leader has written. Losing the shared copy forgets nothing.
    pub(super) fn adopt(&mut self, originals: Originals) {
        if !originals.is_empty() && originals != self.originals {
            (self.originals, self.has_changed) = (originals, true);
        }
    }

    /// Corrects the restored objects of a batch, and adds the known ones that need a correction.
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
            let in_batch: BTreeSet<&ObjectKey> = accepted.iter().map(|one| &one.key).collect();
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
        self.restored.get(key).filter(|uid| **uid == object.uid && object.origin.is_none())?;
        let (Originals { ages, places }, previous) = (&self.originals, model.host_object(key));
        let written = ages.binary_search_by(|(other, _)| other.cmp(key)).ok().map(|index| ages[index].1);
        let created = written.or(previous.and_then(|previous| previous.created)).or(object.created);
        let mut corrected = Object { created, ..object.clone() };
        if let Fact::Cluster(fact @ ClusterFact { region: None, .. }) = &mut corrected.fact
            && let Some((region, zones)) = places.get(&key.name).cloned().or_else(|| place_of(previous?))
        {
            (fact.region, fact.availability_zones) = (Some(region), zones);
        }
        (corrected != *object).then(|| Arc::new(corrected))
    }
}

impl Engine {
    /// The values that a later restore would need. Those of deleted objects stay, because a restore may bring them back.
    pub(super) fn originals(&self) -> Originals {
        let Originals { ages, mut places } = self.holds.local.restored.originals.clone();
        let object = |key: &ObjectKey| self.model.host_object(key).filter(|object| object.origin.is_none());
        let mut ages: BTreeMap<ObjectKey, Timestamp> = ages.into_iter().collect();
        let keys: Vec<ObjectKey> = ages.keys().cloned().chain(self.ranked_objects()).collect();
        ages.extend(keys.into_iter().filter_map(|key| object(&key)?.created.map(|created| (key, created))));
        if ages.len() > MOST_AGES {
            ages.retain(|key, _| object(key).is_some());
        }
        for name in self.clusters.states.keys() {
            let has_nodes = self.model.members.get(name).and_then(Locality::region_of_nodes).is_some();
            let cluster = object(&ObjectKey::host(Kind::Cluster, &self.options.system_namespace, name));
            let is_own = |cluster: &&Arc<Object>| matches!(&cluster.fact, Fact::Cluster(fact) if !fact.labels.contains_key(INVENTORY_LABEL));
            match cluster.filter(|_| !has_nodes).filter(is_own).and_then(|cluster| place_of(cluster)) {
                Some(place) => places.insert(name.clone(), place),
                None => places.remove(name),
            };
        }
        Originals { ages: ages.into_iter().collect(), places }
    }

    /// The objects of the host whose age decides something.
    fn ranked_objects(&self) -> Vec<ObjectKey> {
        let mut records = BTreeSet::new();
        for name in self.claims.contested() {
            let globals = self.context().globals_above(&name);
            let families = globals.iter().chain([&name]).flat_map(|global| self.claims.families(global));
            records.extend(self.claims.single(&name).chain(families).map(Claimant::key));
        }
        let mut keys: Vec<ObjectKey> = self.foreign.sharing_names().collect();
        for record in records {
            match self.model.discovered.get(&record) {
                Some(discovered) => keys.extend(discovered.exports().map(|export| export.key.clone())),
                None => keys.push(record.object_key()),
            }
        }
        let domains = self.zones.list.iter().filter(|zone| zone.domains.len() > 1).flat_map(|zone| &zone.domains);
        keys.extend(domains.map(|domain| ObjectKey::host(Kind::Domain, &self.options.system_namespace, &domain.name)));
        let mut policies: BTreeMap<RecordKey, Vec<ObjectKey>> = BTreeMap::new();
        for name in self.policy_names() {
            for record in self.policy_spec(name).into_iter().flat_map(|policy| policy.records(&name.namespace)) {
                policies
                    .entry(record)
                    .or_default()
                    .push(ExtensionKind::TrafficPolicy.host_key(&name.namespace, &name.name));
            }
        }
        keys.extend(policies.into_values().filter(|rivals| rivals.len() > 1).flatten());
        keys.retain(|key| key.scope == Scope::Host);
        keys
    }
}

fn place_of(cluster: &Object) -> Option<Place> {
    let Fact::Cluster(fact) = &cluster.fact else { return None };
    Some((fact.region.clone()?, fact.availability_zones.clone()))
}
