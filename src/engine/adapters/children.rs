//! Finds the objects that belong to one parent, such as the EndpointSlices of a Service.

use std::sync::Arc;

use mcdns_model::{
    NamespacedName, ObjectKey, ResourceKind, Scope,
    collections::{SortedMap, SortedSet},
};

/// The parent and the name of each child, by kind and cluster. Most parents have one child, so they get no set of
/// their own.
#[derive(Debug, Clone, Default)]
pub(super) struct Children(SortedMap<(ResourceKind, Scope), SortedSet<Child>>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Child {
    parent: NamespacedName,
    name: Arc<str>,
}

impl Child {
    fn new(key: &ObjectKey, parent: &Arc<str>) -> Self {
        let parent = NamespacedName { namespace: key.namespace.clone(), name: parent.clone() };
        Self { parent, name: key.name.clone() }
    }
}

impl Children {
    pub(super) fn insert(&mut self, key: &ObjectKey, parent: &Arc<str>) {
        self.0.entry((key.kind, key.scope.clone())).or_default().insert(Child::new(key, parent));
    }

    pub(super) fn remove(&mut self, key: &ObjectKey, parent: &Arc<str>) {
        let group = (key.kind, key.scope.clone());
        let Some(children) = self.0.get_mut(&group) else { return };
        children.remove(&Child::new(key, parent));
        if children.is_empty() {
            self.0.remove(&group);
        }
    }

    /// Returns the children of `parent`, in the order of their names.
    pub(super) fn of(&self, kind: ResourceKind, scope: &Scope, parent: &NamespacedName) -> Vec<NamespacedName> {
        let Some(children) = self.0.get(&(kind, scope.clone())) else { return Vec::new() };
        let first = Child { parent: parent.clone(), name: Arc::default() };
        let found = children.range(first..).take_while(|child| child.parent == *parent);
        found.map(|child| NamespacedName { namespace: parent.namespace.clone(), name: child.name.clone() }).collect()
    }
}
