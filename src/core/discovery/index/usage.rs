//! Which facts the discovered names rely on, for the deletion guard.

use std::sync::Arc;

use super::{Dependency, Discovery, parent};
use crate::{
    discovery::SourceKind,
    model::{Extension, ExtensionKind, Model, NamespacedName, Object, ObjectKey, Scope},
};

impl Discovery {
    /// An upper bound for the number of objects that give names.
    pub(crate) fn most_users(&self) -> usize {
        self.derived.len()
    }

    /// Whether the object gives names, or decides their answers.
    pub(crate) fn gives_names(&self, key: &ObjectKey) -> bool {
        match key.extension_kind() {
            Some(ExtensionKind::ServiceImport | ExtensionKind::ImportsListed) => {
                self.options.has(SourceKind::ClusterSet)
            }
            Some(ExtensionKind::FlomeshPolicy) => self.options.has(SourceKind::Flomesh),
            _ => self.derived.get(key).is_some_and(|derived| !derived.records.is_empty()),
        }
    }

    /// The objects that give names and have read this one by its name.
    pub(crate) fn users_by_name(&self, key: &ObjectKey) -> impl Iterator<Item = &ObjectKey> + use<'_> {
        let name = qualified(key, key.plain_name().0.into());
        self.users(key.extension_kind().map(|kind| Dependency::Object(kind, key.scope.clone(), name)))
    }

    /// The objects that give names and have read the children of `parent`, of which `key` is one.
    pub(crate) fn users_by_parent(
        &self,
        key: &ObjectKey,
        parent: Arc<str>,
    ) -> impl Iterator<Item = &ObjectKey> + use<'_> {
        self.users(children_dependency(key, parent))
    }

    /// The objects that give names and have read all objects of a kind.
    pub(crate) fn users_of_all(
        &self,
        kind: ExtensionKind,
        scope: &Scope,
    ) -> impl Iterator<Item = &ObjectKey> + use<'_> {
        self.users(Some(Dependency::All(kind, scope.clone())))
    }

    /// The known children of `parent` that have the kind, cluster and namespace of `key`.
    pub(crate) fn siblings(&self, key: &ObjectKey, parent: Arc<str>) -> Vec<ObjectKey> {
        children_dependency(key, parent).map(|dependency| self.children_keys(&dependency)).unwrap_or_default()
    }

    /// The parent of an object that is not in the model yet.
    pub(crate) fn parent_of_new(object: &Object) -> Option<Arc<str>> {
        parent(&Extension::from_fact(&object.fact)?)
    }

    /// The objects that the adapter of `key` has read.
    pub(crate) fn inputs(&self, key: &ObjectKey, model: &Model) -> Vec<ObjectKey> {
        let dependencies = self.derived.get(key).into_iter().flat_map(|derived| &derived.dependencies);
        let keys = |dependency: &Dependency| match dependency {
            Dependency::Object(kind, scope, name) => vec![kind.key(scope.clone(), &name.namespace, &name.name)],
            Dependency::All(kind, scope) => Self::keys_of(*kind, scope, model).collect(),
            _ => self.children_keys(dependency),
        };
        dependencies.flat_map(keys).collect()
    }

    /// The known objects of a kind in one cluster.
    pub(crate) fn keys_of(kind: ExtensionKind, scope: &Scope, model: &Model) -> impl Iterator<Item = ObjectKey> {
        model.extensions_of(kind, scope).map(move |(name, _)| kind.key(scope.clone(), &name.namespace, &name.name))
    }

    fn children_keys(&self, dependency: &Dependency) -> Vec<ObjectKey> {
        let Dependency::Children(kind, scope, parent) = dependency else { return Vec::new() };
        let names = self.children.get(dependency).into_iter().flatten();
        names.map(|name| kind.key(scope.clone(), &parent.namespace, name)).collect()
    }

    fn users(&self, dependency: Option<Dependency>) -> impl Iterator<Item = &ObjectKey> {
        let readers = dependency.and_then(|dependency| self.readers.get(&dependency));
        readers.into_iter().flatten().filter(|reader| self.gives_names(reader))
    }
}

fn children_dependency(key: &ObjectKey, parent: Arc<str>) -> Option<Dependency> {
    Some(Dependency::Children(key.extension_kind()?, key.scope.clone(), qualified(key, parent)))
}

fn qualified(key: &ObjectKey, name: Arc<str>) -> NamespacedName {
    NamespacedName { namespace: key.namespace.clone(), name }
}
