//! Finds Services by their selectors, so that the routes of a Gateway do not depend on all Services of their cluster.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{NamespacedName, ObjectKey, Resource, ResourceKind, Scope, discovery::RouterFact};

use crate::store::Model;

/// The key and the value of a label, in one cluster.
pub(super) type Label = (Scope, String, String);

/// An index of [`ResourceKind::IstioService`].
#[derive(Debug, Default)]
pub(super) struct Selectors {
    services: BTreeMap<Label, BTreeSet<NamespacedName>>,
    labels: BTreeMap<ObjectKey, Vec<Label>>,
}

impl Selectors {
    /// Follows a change in the model. Returns the labels in the former and the new selector.
    pub(super) fn update(&mut self, key: &ObjectKey, model: &Model) -> Vec<Label> {
        if key.kind != ResourceKind::IstioService {
            return Vec::new();
        }
        let (name, former) = (key.namespaced_name(), self.labels.remove(key).unwrap_or_default());
        for label in &former {
            if self.services.get_mut(label).is_some_and(|names| names.remove(&name) && names.is_empty()) {
                self.services.remove(label);
            }
        }
        let Some((_, Resource::Router(object))) = model.resource_at(key) else { return former };
        let RouterFact::IstioService(service) = &object.fact else { return former };
        let new = labels(&key.scope, &service.selector);
        for label in &new {
            self.services.entry(label.clone()).or_default().insert(name.clone());
        }
        self.labels.insert(key.clone(), new.clone());
        [former, new].concat()
    }

    /// Returns the Services whose selectors include `selector`, and a label that every such Service has. Returns `None`
    /// for an empty selector.
    pub(super) fn find(
        &self,
        scope: &Scope,
        selector: &BTreeMap<String, String>,
    ) -> Option<(Vec<&NamespacedName>, Label)> {
        let all = labels(scope, selector);
        let rarest = all.iter().min_by_key(|label| self.services.get(label).map(BTreeSet::len))?;
        let has_all = |name: &&NamespacedName| {
            all.iter().all(|label| self.services.get(label).is_some_and(|names| names.contains(name)))
        };
        Some((self.services.get(rarest).into_iter().flatten().filter(has_all).collect(), rarest.clone()))
    }
}

fn labels(scope: &Scope, selector: &BTreeMap<String, String>) -> Vec<Label> {
    selector.iter().map(|(key, value)| (scope.clone(), key.clone(), value.clone())).collect()
}
