//! Refuses edits of a TrafficPolicy that look like a typo and would move traffic.
//!
//! Such an edit adds a reference that matches nothing, and also makes the policy lose a pool or a target. An example is
//! changing the cluster `ohio-1` to `ohoi-1`. The previous version replaces the edited one before it is merged with
//! other sites' copies of the policy, so the engine, the state directory and other sites see only accepted versions.
//! That also applies at a site without links.
//!
//! The previous version is `status.lastValid`, so that all replicas agree. For a file or an object without that status,
//! it is the one that this server has. The refused edits are not stored, because the objects are read and checked again
//! after a restart.

use std::sync::Arc;

use mcdns_engine::Engine;
use mcdns_model::{
    Object, ObjectKey, Observation, Resource, ResourceKind,
    check::{Diagnostic, Retained},
    collections::SortedMap,
    traffic::Policy,
};

/// The refused edits of this site's policies.
#[derive(Debug, Default)]
pub struct PolicyEdits {
    refused: SortedMap<ObjectKey, (Edit, Diagnostic)>,
    /// Edits that are no longer refused, and that the engine has not received yet.
    accepted: Vec<Observation>,
    /// The engine has the clusters of the host and of all linked sites.
    has_all_clusters: bool,
}

#[derive(Debug)]
struct Edit {
    before: Arc<Policy>,
    after: Arc<Policy>,
    /// The object with the spec `after`.
    object: Arc<Object>,
}

impl PolicyEdits {
    /// Replaces each refused edit with the previous version, and adds the edits that were accepted since the last call.
    pub(crate) fn filter(&mut self, engine: &Engine, local: &mut Vec<Observation>) {
        for Observation { key, object } in local.iter_mut().filter(|one| one.key.kind == ResourceKind::TrafficPolicy) {
            self.refused.remove(key);
            self.accepted.retain(|one| one.key != *key);
            // A source may repeat another site's copy from the state directory.
            let Some(object) = object.as_mut().filter(|object| object.site().is_none()) else { continue };
            let Resource::TrafficPolicy(mut after) = object.resource.clone() else { continue };
            let in_status = after.last_valid.clone();
            if in_status.is_some() {
                Arc::make_mut(&mut after).last_valid = None;
                Arc::make_mut(object).resource = Resource::TrafficPolicy(after.clone());
            }
            let Some((before, generation)) = in_status.or_else(|| own_version(engine, key, object)) else { continue };
            let edit = Edit { before, after, object: object.clone() };
            if let Some(refusal) = edit.refusal(engine, key, self.has_all_clusters) {
                let object = Arc::make_mut(object);
                object.resource = Resource::TrafficPolicy(edit.before.clone());
                object.object_generation = generation;
                self.refused.insert(key.clone(), (edit, refusal));
            }
        }
        local.append(&mut self.accepted);
    }

    /// Checks the refused edits against the current objects. Returns whether [`PolicyEdits::filter`] has any to add.
    pub(crate) fn review(&mut self, engine: &Engine, has_all_clusters: bool) -> bool {
        self.has_all_clusters = has_all_clusters;
        for (key, (edit, _)) in std::mem::take(&mut self.refused) {
            match edit.refusal(engine, &key, has_all_clusters) {
                Some(refusal) => drop(self.refused.insert(key, (edit, refusal))),
                None => self.accepted.push(Observation { key, object: Some(edit.object) }),
            }
        }
        !self.accepted.is_empty()
    }

    /// Returns one error for each refused edit.
    pub fn findings(&self) -> impl Iterator<Item = &Diagnostic> {
        self.refused.values().map(|(_, refusal)| refusal)
    }
}

impl Edit {
    fn refusal(&self, engine: &Engine, key: &ObjectKey, has_all_clusters: bool) -> Option<Diagnostic> {
        let origin = self.object.origin.as_ref();
        // An edit from a file can be checked before all clusters are read: a directory has no initial sync, and the
        // objects that the policy refers to were saved together with the file's previous version.
        let are_read = has_all_clusters || origin.is_some();
        let mut refusal = engine.inspect().refusal_of_edit(&self.before, &self.after, are_read)?;
        refusal.note_retained(Retained::LastValidVersion);
        Some(refusal.at_origin(origin).with_subject(key))
    }
}

/// Returns the spec and the generation that this server has accepted for the same object.
fn own_version(engine: &Engine, key: &ObjectKey, edited: &Object) -> Option<(Arc<Policy>, Option<i64>)> {
    let in_force = engine.facts().policy_object(&key.namespaced_name()).filter(|object| !object.is_remote())?;
    let displaced = in_force.sharing.as_ref().and_then(|sharing| sharing.displaced.as_ref());
    let local = displaced.map_or(in_force, |local| &local.object);
    let Resource::TrafficPolicy(policy) = &local.resource else { return None };
    (local.uid == edited.uid).then(|| (policy.clone(), local.object_generation))
}
