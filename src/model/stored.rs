//! Version 1 of the stored form of keys and objects, which is their released form.
//!
//! The state directory and the `ConfigMap` of holds use it. Replicas of different releases share that `ConfigMap`, and a
//! rollback reads both, so the format does not follow the types of the program.

#![allow(deprecated, reason = "the stored format consists of the released types")]

use std::{collections::BTreeSet, sync::Arc};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Object, ObjectKey, Observation, RecordId, RecordKey, ResourceKind, compat};

macro_rules! stored_as {
    ($($own:ty => $stored:ty),+) => {$(
        impl Serialize for $own {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                <$stored>::from(self).serialize(serializer)
            }
        }

        impl<'de> Deserialize<'de> for $own {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                Ok(Self::from(&<$stored>::deserialize(deserializer)?))
            }
        }
    )+};
}

stored_as!(ObjectKey => compat::ObjectKey, Observation => compat::Observation, RecordId => RecordKey);

/// The stored form of an object.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct StoredObject(compat::Object);

impl StoredObject {
    /// Parses the object that is stored under a key.
    pub fn open(&self, key: &ObjectKey) -> Arc<Object> {
        self.0.successor(key)
    }
}

impl From<&Object> for StoredObject {
    fn from(object: &Object) -> Self {
        Self(object.into())
    }
}

/// The kind of a stored hold. Only the keys in the hold tell the kinds of discovery apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HoldKind(compat::Kind);

impl HoldKind {
    /// Returns the kind of the objects in a hold, given one of their keys.
    pub fn resolve(self, key: Option<&ObjectKey>) -> ResourceKind {
        key.map(|key| key.kind).filter(|kind| kind.is_discovered()).unwrap_or(self.0.into())
    }
}

impl From<ResourceKind> for HoldKind {
    fn from(kind: ResourceKind) -> Self {
        Self(kind.into())
    }
}

/// Returns a value that sorts keys as they are stored.
pub fn order(key: &ObjectKey) -> impl Ord + use<> {
    compat::ObjectKey::from(key)
}

/// Returns the lines from which the checksum of a hold is computed. Every release must arrive at the same checksum.
pub fn checksum_lines(keys: &BTreeSet<ObjectKey>) -> impl Iterator<Item = String> {
    let mut keys: Vec<&ObjectKey> = keys.iter().collect();
    keys.sort_by_cached_key(|key| order(key));
    keys.into_iter().map(|key| {
        // A Service that is read for record objects and for discovery has two keys with the same text.
        let kind = compat::ExtensionKind::of_successor(key.kind).filter(|kind| kind.is_discovered());
        format!("{key}{}", kind.map_or("", compat::ExtensionKind::family))
    })
}
