//! Conversions between the released forms of objects and their successors.

use std::sync::Arc;

use super::{HostWord, Object, ObjectKey, Observation};
use crate::InventoryReport;

impl From<&crate::Object> for Object {
    fn from(object: &crate::Object) -> Self {
        let crate::Object { ref resource, created, object_generation, ref uid, ref origin, .. } = *object;
        Self { fact: resource.into(), created, object_generation, uid: uid.clone(), origin: origin.clone() }
    }
}

impl Object {
    /// Returns the object with this key as the program uses it.
    pub fn successor(&self, key: &crate::ObjectKey) -> Arc<crate::Object> {
        let Self { ref fact, created, object_generation, ref uid, ref origin } = *self;
        let resource = fact.successor(key);
        Arc::new(crate::Object {
            resource,
            created,
            object_generation,
            uid: uid.clone(),
            origin: origin.clone(),
            ttl: None,
            allows_unready: false,
            views: None,
            sharing: None,
        })
    }

    /// Returns the released form of a shared object.
    pub fn shared(object: &crate::Object) -> Arc<Self> {
        Arc::new(object.into())
    }
}

impl From<&Observation> for crate::Observation {
    fn from(observation: &Observation) -> Self {
        let key = (&observation.key).into();
        Self { object: observation.object.as_ref().map(|object| object.successor(&key)), key }
    }
}

impl From<&crate::Observation> for Observation {
    fn from(observation: &crate::Observation) -> Self {
        Self { key: (&observation.key).into(), object: observation.object.as_deref().map(Object::shared) }
    }
}

impl From<&HostWord> for InventoryReport {
    fn from(report: &HostWord) -> Self {
        Self { reported: report.heard.clone(), unwatched: report.left.clone(), ..Self::default() }
    }
}

impl From<&InventoryReport> for HostWord {
    fn from(report: &InventoryReport) -> Self {
        Self { heard: report.reported.clone(), left: report.unwatched.clone() }
    }
}

/// Converts each item, in either direction.
pub fn convert<'a, T: 'a, U: From<&'a T>, C: FromIterator<U>>(items: impl IntoIterator<Item = &'a T>) -> C {
    items.into_iter().map(U::from).collect()
}

/// Converts a released object with its key.
pub fn object_successor((key, object): &(ObjectKey, Arc<Object>)) -> (crate::ObjectKey, Arc<crate::Object>) {
    let key = key.into();
    let object = object.successor(&key);
    (key, object)
}

/// The inverse of [`object_successor`].
pub fn released_object((key, object): &(crate::ObjectKey, Arc<crate::Object>)) -> (ObjectKey, Arc<Object>) {
    (key.into(), Object::shared(object))
}
