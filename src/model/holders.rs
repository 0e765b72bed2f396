//! Which namespace keeps each contested name, in the form that servers store and exchange.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_dns::OwnerName;
use serde::{Deserialize, Serialize};

use crate::turns::in_turns;

/// Limits the names and namespaces, in bytes, so that no tenant can make a report or a `ConfigMap` too large to write.
const MAX_BYTES: usize = 400 << 10;

/// The namespace that keeps each name in one view.
pub type ViewHolders = BTreeMap<OwnerName, Arc<str>>;

/// The holders by the name of their view. The empty name stands for all views together.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameHolders(Arc<BTreeMap<Arc<str>, ViewHolders>>);

impl NameHolders {
    /// Collects views, names and namespaces up to the size limit, which the namespaces fill in turn. The first
    /// namespace for a name counts.
    pub fn new<'a>(entries: impl IntoIterator<Item = (&'a str, &'a OwnerName, &'a Arc<str>)>) -> Self {
        let mut seen = BTreeSet::new();
        let distinct = entries.into_iter().filter(|(view, name, _)| seen.insert((*view, *name)));
        let mut views = BTreeMap::<Arc<str>, ViewHolders>::new();
        let mut bytes = 0;
        for (view, name, namespace) in in_turns(distinct, |(.., namespace)| Arc::clone(namespace)) {
            bytes += name.as_wire().len() + namespace.len();
            if bytes > MAX_BYTES {
                break;
            }
            views.entry(view.into()).or_default().insert(name.clone(), namespace.clone());
        }
        Self(views.into())
    }

    /// Whether no name has a holder.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the namespace that keeps a name in a view.
    pub fn get(&self, view: &str, name: &OwnerName) -> Option<&Arc<str>> {
        self.0.get(view)?.get(name)
    }

    /// Returns the holders of one view.
    pub fn in_view(&self, view: &str) -> ViewHolders {
        self.0.get(view).cloned().unwrap_or_default()
    }

    /// Returns each view, name and namespace.
    pub fn entries(&self) -> impl Iterator<Item = (&str, &OwnerName, &Arc<str>)> {
        self.0.iter().flat_map(|(view, all)| all.iter().map(move |(name, namespace)| (&**view, name, namespace)))
    }

    /// Returns the entries that `other` lacks.
    pub fn difference<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (&'a str, &'a OwnerName, &'a Arc<str>)> {
        self.entries().filter(|(view, name, namespace)| other.get(view, name) != Some(namespace))
    }
}
