//! Refuses edits of a TrafficPolicy or a Drain that look like a typo and would move traffic.
//!
//! Such an edit adds a reference that matches nothing, and also makes the object lose a pool or a target. An example is
//! changing the cluster `ohio-1` to `ohoi-1`. The previous version replaces the edited one before it is merged with
//! other sites' copies of the object, so the engine, the state directory and other sites see only accepted versions.
//! That also applies at a site without links, and to a spec that its source found invalid.
//!
//! A new policy can be refused too. It has no previous version, so it counts as absent meanwhile.
//!
//! The previous version is the accepted one with the highest generation: this server's own, `status.lastValid`, or the
//! one in this site's report. Each of them can lag behind the others. The refused edits are not stored, because the
//! objects are read and checked again after a restart.

use std::{cell::LazyCell, mem::take, sync::Arc};

use mcdns_engine::{Engine, Options, Setup};
use mcdns_model::{
    Object, ObjectKey, Observation, Resource, ResourceKind,
    check::{Finding, Retained},
    collections::{SortedMap, SortedSet},
    site::{Statement, StatementKey, config},
    traffic::Policy,
};

use crate::Roster;

/// The refused edits of this site's policies and Drains.
#[derive(Debug, Default)]
pub struct TrafficEdits {
    refused: SortedMap<ObjectKey, Refusal>,
    /// The results that the engine has not received yet. `None` is a deletion.
    checked: SortedMap<ObjectKey, Option<Arc<Object>>>,
    /// The engine has the clusters of the host and of all linked sites.
    has_all_clusters: bool,
}

#[derive(Debug)]
struct Refusal {
    edit: Edit,
    /// `None` for a new policy.
    before: Option<AcceptedSpec>,
    /// `None` for an invalid spec, which its source reports, and for a new policy that awaits its review.
    finding: Option<Finding>,
}

/// The current version of an object.
#[derive(Debug)]
struct Edit {
    /// The object, without the spec from its status.
    object: Arc<Object>,
    is_valid: bool,
    generation: Option<i64>,
}

/// A version of an object that a server of this site has accepted.
#[derive(Debug)]
struct AcceptedSpec {
    spec: Resource,
    generation: Option<i64>,
}

impl TrafficEdits {
    /// Replaces each refused edit with the previous version, and adds the results of [`TrafficEdits::review`]. Of
    /// several observations of one object, all are checked in order, and the last result remains.
    pub(crate) fn filter(&mut self, roster: &Roster, engine: &Engine, local: &mut Vec<Observation>) {
        let is_checked = |kind| matches!(kind, ResourceKind::TrafficPolicy | ResourceKind::Drain);
        let restored: SortedSet<_> =
            local.iter().filter_map(Observation::restored).map(|one| one.key.clone()).collect();
        let edits: Vec<_> = local.extract_if(.., |one| is_checked(one.key.kind)).collect();
        let arriving = LazyCell::new(|| engine_of_clusters(engine, local));
        let knows_pools =
            |policy: &Policy| engine.inspect().knows_pools_of(policy) || arriving.inspect().knows_pools_of(policy);
        for Observation { key, object } in edits {
            self.refused.remove(&key);
            // A policy from a backup has no status, but is not new.
            let needs_review = |policy: &Policy| !restored.contains(&key) && !knows_pools(policy);
            let object = object.and_then(|object| self.check(roster, engine, &key, object, &needs_review));
            self.checked.insert(key, object);
        }
        local.extend(take(&mut self.checked).into_iter().map(|(key, object)| Observation { key, object }));
    }

    /// Checks the refused edits against the current objects and this site's report. Returns whether
    /// [`TrafficEdits::filter`] has any results to add.
    pub(crate) fn review(&mut self, roster: &Roster, engine: &Engine, has_all_clusters: bool) -> bool {
        self.has_all_clusters = has_all_clusters;
        for (key, Refusal { edit, before, .. }) in take(&mut self.refused) {
            let reported = reported_object(roster, &key).and_then(|object| edit.spec_of(object));
            let newer =
                reported.filter(|reported| Some(edit.rank(reported)) > before.as_ref().map(|one| edit.rank(one)));
            let has_newer = newer.is_some();
            let object = match newer.or(before) {
                Some(before) => Some(self.decide(engine, &key, edit, before)),
                None => self.decide_new(engine, &key, edit),
            };
            if has_newer || !self.refused.contains_key(&key) {
                self.checked.insert(key, object);
            }
        }
        !self.checked.is_empty()
    }

    /// Returns one error for each refused edit that has a valid spec.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.refused.values().filter_map(|refusal| refusal.finding.as_ref())
    }

    /// Returns the version of an observed object that applies, if any does. `needs_review` judges a policy without a
    /// previous version.
    fn check(
        &mut self,
        roster: &Roster,
        engine: &Engine,
        key: &ObjectKey,
        object: Arc<Object>,
        needs_review: &dyn Fn(&Policy) -> bool,
    ) -> Option<Arc<Object>> {
        // A source may repeat another site's copy from the state directory.
        if object.site().is_some() {
            return Some(object);
        }
        let in_status = object.resource.last_valid();
        let in_status =
            in_status.map(|last| AcceptedSpec { spec: last.spec.clone().into(), generation: last.generation });
        let edit = Edit::new(object);
        let reported = reported_object(roster, key).and_then(|object| edit.spec_of(object));
        let own = self.own_object(engine, key).and_then(|object| edit.spec_of(object));
        // Of equal generations the last one wins. That is the status, which all replicas share.
        match [reported, own, in_status].into_iter().flatten().max_by_key(|spec| edit.rank(spec)) {
            Some(before) => Some(self.decide(engine, key, edit, before)),
            None if !edit.policy().is_some_and(needs_review) => Some(edit.object),
            None => {
                // The workload may arrive together with the policy, so the review decides.
                self.refused.insert(key.clone(), Refusal { edit, before: None, finding: None });
                None
            }
        }
    }

    /// Accepts or refuses a new policy, and returns it if it applies.
    fn decide_new(&mut self, engine: &Engine, key: &ObjectKey, edit: Edit) -> Option<Arc<Object>> {
        let are_read = edit.are_read(self.has_all_clusters);
        let finding = edit.policy().and_then(|policy| engine.inspect().refusal_of_new_policy(policy, are_read));
        let Some(finding) = finding else { return Some(edit.object) };
        let finding = finding.at_origin(edit.object.origin.as_ref()).with_subject(key);
        self.refused.insert(key.clone(), Refusal { edit, before: None, finding: Some(finding) });
        None
    }

    /// Accepts or refuses an edit, and returns the version that applies.
    fn decide(&mut self, engine: &Engine, key: &ObjectKey, edit: Edit, before: AcceptedSpec) -> Arc<Object> {
        let finding = edit.finding(engine, key, &before.spec, self.has_all_clusters);
        if edit.is_valid && finding.is_none() {
            return edit.object;
        }
        let mut object = edit.object.with_resource(before.spec.clone());
        object.object_generation = before.generation;
        self.refused.insert(key.clone(), Refusal { edit, before: Some(before), finding });
        object.into()
    }

    /// Returns the local copy of an object that this server has accepted last.
    fn own_object<'a>(&'a self, engine: &'a Engine, key: &ObjectKey) -> Option<&'a Arc<Object>> {
        let object = match self.checked.get(key) {
            Some(checked) => checked.as_ref()?,
            None => engine.facts().traffic_object(key)?,
        };
        if object.is_remote() {
            return None;
        }
        let displaced = object.sharing.as_ref().and_then(|sharing| sharing.displaced.as_ref());
        Some(displaced.map_or(object, |local| &local.object))
    }
}

/// Returns an engine with only the clusters of a batch. A starting server gets them together with its policies, and must
/// not compute its first answers without those.
fn engine_of_clusters(engine: &Engine, batch: &[Observation]) -> Engine {
    let system_namespace = engine.facts().options().system_namespace.clone();
    let options = Options { system_namespace, ..Options::default() };
    let mut clusters = Engine::new(Setup { options, ..Setup::default() });
    let kinds = [ResourceKind::Cluster, ResourceKind::Member, ResourceKind::Node];
    let observations: Vec<_> =
        batch.iter().filter(|observation| kinds.contains(&observation.key.kind)).cloned().collect();
    clusters.step(&observations, None);
    clusters
}

impl Edit {
    fn new(mut object: Arc<Object>) -> Self {
        let invalid_generation = object.resource.last_valid().and_then(|last| last.invalid_generation);
        if object.resource.last_valid().is_some() {
            Arc::make_mut(&mut object).resource.set_last_valid(None);
        }
        let generation = invalid_generation.or(object.object_generation);
        Self { object, is_valid: invalid_generation.is_none(), generation }
    }

    fn policy(&self) -> Option<&Policy> {
        if let Resource::TrafficPolicy(policy) = &self.object.resource { Some(policy) } else { None }
    }

    /// Whether all that the object may refer to has been read. A file need not wait for the clusters: a directory has no
    /// initial sync, and its objects are read or recovered together.
    fn are_read(&self, has_all_clusters: bool) -> bool {
        has_all_clusters || self.object.origin.is_some()
    }

    /// Returns the spec of `other`, if that is an accepted version of the edited object.
    fn spec_of(&self, other: &Object) -> Option<AcceptedSpec> {
        // The engine of a command loads the objects before they are checked. Those still have `last_valid`.
        if other.uid != self.object.uid || other.resource.last_valid().is_some() {
            return None;
        }
        Some(AcceptedSpec { spec: other.resource.clone(), generation: other.object_generation })
    }

    /// Orders accepted versions from old to new. A generation above that of the edit was undone by a restore, so it
    /// counts as older than all others.
    fn rank(&self, spec: &AcceptedSpec) -> (bool, Option<i64>) {
        (spec.generation <= self.generation, spec.generation)
    }

    /// Returns the error if the spec is valid, but must not replace `before`.
    fn finding(&self, engine: &Engine, key: &ObjectKey, before: &Resource, has_all_clusters: bool) -> Option<Finding> {
        if !self.is_valid {
            return None;
        }
        let are_read = self.are_read(has_all_clusters);
        let inspector = engine.inspect();
        let mut finding = match (before, &self.object.resource) {
            (Resource::TrafficPolicy(before), Resource::TrafficPolicy(after)) => {
                inspector.refusal_of_edit(before, after, are_read)?
            }
            (Resource::Drain(before, _), Resource::Drain(after, _)) => {
                inspector.refusal_of_drain_edit(before, after, are_read)?
            }
            _ => return None,
        };
        finding.note_retained(Retained::LastValidVersion);
        Some(finding.at_origin(self.object.origin.as_ref()).with_subject(key))
    }
}

/// Returns the copy of an object in this site's report.
fn reported_object<'a>(roster: &'a Roster, key: &ObjectKey) -> Option<&'a Arc<Object>> {
    let key = StatementKey::Config(config::Key::Object(key.clone()));
    let Statement::Config(config::Statement::Object(statement)) = &**roster.own_report()?.statement(&key)? else {
        return None;
    };
    Some(&statement.copy.as_ref()?.content.object)
}
