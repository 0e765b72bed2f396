//! The names whose answers are chosen for each query.

use std::{collections::BTreeMap, sync::Arc};

use crate::{dns::OwnerName, traffic::SteeredName};

/// The steered names of a snapshot. A clone is cheap.
#[derive(Debug, Clone, Default)]
pub struct SteeringTable {
    names: Arc<BTreeMap<OwnerName, Arc<SteeredName>>>,
}

impl SteeringTable {
    /// Whether no name is steered.
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Returns the answers of a name as the engine computed them.
    pub fn get(&self, name: &OwnerName) -> Option<&Arc<SteeredName>> {
        self.names.get(name)
    }

    /// Returns all steered names.
    pub fn names(&self) -> impl Iterator<Item = &OwnerName> {
        self.names.keys()
    }

    /// Sets or removes the answers of a name.
    pub(crate) fn set(&mut self, name: OwnerName, steered: Option<Arc<SteeredName>>) {
        let names = Arc::make_mut(&mut self.names);
        match steered {
            Some(steered) => names.insert(name, steered),
            None => names.remove(&name),
        };
    }
}
