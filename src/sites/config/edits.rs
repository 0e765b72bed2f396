//! Refuses edits of a TrafficPolicy that look like a typo and would move traffic.
//!
//! Such an edit adds a reference that matches nothing, and also makes the policy lose a pool or a target. An example is
//! changing the cluster `ohio-1` to `ohoi-1`. The previous version replaces the edited one before it is merged with
//! other sites' copies of the policy, so the engine, the state directory and other sites see only accepted versions.
//! That also applies at a site without links, and to a spec that its source found invalid.
//!
//! The previous version is the accepted one with the highest generation: this server's own, `status.lastValid`, or the
//! one in this site's report. Each of them can lag behind the others. The refused edits are not stored, because the
//! objects are read and checked again after a restart.

use std::{mem::take, sync::Arc};

use mcdns_engine::Engine;
use mcdns_model::{
    Object, ObjectKey, Observation, Resource, ResourceKind,
    check::{Diagnostic, Retained},
    collections::SortedMap,
    site::{Statement, StatementKey, config},
    traffic::Policy,
};

use crate::Roster;

/// The refused edits of this site's policies.
#[derive(Debug, Default)]
pub struct PolicyEdits {
    refused: SortedMap<ObjectKey, Refusal>,
    /// The results that the engine has not received yet. `None` is a deletion.
    checked: SortedMap<ObjectKey, Option<Arc<Object>>>,
    /// The engine has the clusters of the host and of all linked sites.
    has_all_clusters: bool,
}

#[derive(Debug)]
struct Refusal {
    edit: Edit,
    before: AcceptedSpec,
    /// `None` for an invalid spec, which its source reports.
    finding: Option<Diagnostic>,
}

/// The current version of a policy.
#[derive(Debug)]
struct Edit {
    /// The object, without the spec from its status.
    object: Arc<Object>,
    /// The spec; `None` if it is invalid.
    policy: Option<Arc<Policy>>,
    generation: Option<i64>,
}

/// A version of a policy that a server of this site has accepted.
#[derive(Debug)]
struct AcceptedSpec {
    policy: Arc<Policy>,
    generation: Option<i64>,
}

impl PolicyEdits {
    /// Replaces each refused edit with the previous version, and adds the results of [`PolicyEdits::review`]. Of
    /// several observations of one policy, all are checked in order, and the last result remains.
    pub(crate) fn filter(&mut self, roster: &Roster, engine: &Engine, local: &mut Vec<Observation>) {
        for Observation { key, object } in local.extract_if(.., |one| one.key.kind == ResourceKind::TrafficPolicy) {
            self.refused.remove(&key);
            let object = object.map(|object| self.check(roster, engine, &key, object));
            self.checked.insert(key, object);
        }
        local.extend(take(&mut self.checked).into_iter().map(|(key, object)| Observation { key, object }));
    }

    /// Checks the refused edits against the current objects and this site's report. Returns whether
    /// [`PolicyEdits::filter`] has any results to add.
    pub(crate) fn review(&mut self, roster: &Roster, engine: &Engine, has_all_clusters: bool) -> bool {
        self.has_all_clusters = has_all_clusters;
        for (key, Refusal { edit, before, .. }) in take(&mut self.refused) {
            let reported = reported_object(roster, &key).and_then(|object| edit.spec_of(object));
            let newer = reported.filter(|reported| edit.rank(reported) > edit.rank(&before));
            let has_newer = newer.is_some();
            let object = self.decide(engine, &key, edit, newer.unwrap_or(before));
            if has_newer || !self.refused.contains_key(&key) {
                self.checked.insert(key, Some(object));
            }
        }
        !self.checked.is_empty()
    }

    /// Returns one error for each refused edit that has a valid spec.
    pub fn findings(&self) -> impl Iterator<Item = &Diagnostic> {
        self.refused.values().filter_map(|refusal| refusal.finding.as_ref())
    }

    /// Returns the version of an observed policy that applies.
    fn check(&mut self, roster: &Roster, engine: &Engine, key: &ObjectKey, object: Arc<Object>) -> Arc<Object> {
        // A source may repeat another site's copy from the state directory.
        if object.site().is_some() {
            return object;
        }
        let Resource::TrafficPolicy(policy) = object.resource.clone() else { return object };
        let edit = Edit::new(object, &policy);
        let reported = reported_object(roster, key).and_then(|object| edit.spec_of(object));
        let own = self.own_object(engine, key).and_then(|object| edit.spec_of(object));
        let in_status = policy.last_valid.clone();
        let in_status = in_status.map(|spec| AcceptedSpec { policy: spec.policy, generation: spec.generation });
        // Of equal generations the last one wins. That is the status, which all replicas share.
        match [reported, own, in_status].into_iter().flatten().max_by_key(|spec| edit.rank(spec)) {
            Some(before) => self.decide(engine, key, edit, before),
            None => edit.object,
        }
    }

    /// Accepts or refuses an edit, and returns the version that applies.
    fn decide(&mut self, engine: &Engine, key: &ObjectKey, edit: Edit, before: AcceptedSpec) -> Arc<Object> {
        let finding = edit.finding(engine, key, &before.policy, self.has_all_clusters);
        if edit.policy.is_some() && finding.is_none() {
            return edit.object;
        }
        let mut object = edit.object.with_resource(Resource::TrafficPolicy(before.policy.clone()));
        object.object_generation = before.generation;
        self.refused.insert(key.clone(), Refusal { edit, before, finding });
        object.into()
    }

    /// Returns the local copy of a policy that this server has accepted last.
    fn own_object<'a>(&'a self, engine: &'a Engine, key: &ObjectKey) -> Option<&'a Arc<Object>> {
        let object = match self.checked.get(key) {
            Some(checked) => checked.as_ref()?,
            None => engine.facts().policy_object(&key.namespaced_name())?,
        };
        if object.is_remote() {
            return None;
        }
        let displaced = object.sharing.as_ref().and_then(|sharing| sharing.displaced.as_ref());
        Some(displaced.map_or(object, |local| &local.object))
    }
}

impl Edit {
    /// `policy` is the resource of `object`.
    fn new(mut object: Arc<Object>, policy: &Arc<Policy>) -> Self {
        let invalid_generation = policy.last_valid.as_ref().and_then(|spec| spec.invalid_generation);
        let mut policy = policy.clone();
        if policy.last_valid.is_some() {
            Arc::make_mut(&mut policy).last_valid = None;
            Arc::make_mut(&mut object).resource = Resource::TrafficPolicy(policy.clone());
        }
        match invalid_generation {
            Some(_) => Self { object, policy: None, generation: invalid_generation },
            None => Self { generation: object.object_generation, object, policy: Some(policy) },
        }
    }

    /// Returns the spec of `other`, if that is an accepted version of the edited object.
    fn spec_of(&self, other: &Object) -> Option<AcceptedSpec> {
        let Resource::TrafficPolicy(policy) = &other.resource else { return None };
        // The engine of a command loads the policies before they are checked. Those still have `last_valid`.
        if other.uid != self.object.uid || policy.last_valid.is_some() {
            return None;
        }
        Some(AcceptedSpec { policy: policy.clone(), generation: other.object_generation })
    }

    /// Orders accepted versions from old to new. A generation above that of the edit was undone by a restore, so it
    /// counts as older than all others.
    fn rank(&self, spec: &AcceptedSpec) -> (bool, Option<i64>) {
        (spec.generation <= self.generation, spec.generation)
    }

    /// Returns the error if the spec is valid, but must not replace `before`.
    fn finding(&self, engine: &Engine, key: &ObjectKey, before: &Policy, has_all_clusters: bool) -> Option<Diagnostic> {
        let origin = self.object.origin.as_ref();
        // An edit from a file can be checked before all clusters are read: a directory has no initial sync, and the
        // objects that the policy refers to were saved together with the file's previous version.
        let are_read = has_all_clusters || origin.is_some();
        let mut finding = engine.inspect().refusal_of_edit(before, self.policy.as_deref()?, are_read)?;
        finding.note_retained(Retained::LastValidVersion);
        Some(finding.at_origin(origin).with_subject(key))
    }
}

/// Returns the copy of a policy in this site's report.
fn reported_object<'a>(roster: &'a Roster, key: &ObjectKey) -> Option<&'a Arc<Object>> {
    let key = StatementKey::Config(config::Key::Object(key.clone()));
    let Statement::Config(config::Statement::Object(statement)) = &**roster.own_report()?.statement(&key)? else {
        return None;
    };
    Some(&statement.copy.as_ref()?.content.object)
}
