//! The result of [`SortedMap::entry`](super::SortedMap::entry).

use super::chunks::{Chunks, Position};

/// The place of a key in a map.
pub enum Entry<'a, K, V> {
    /// The map lacks the key.
    Vacant(VacantEntry<'a, K, V>),
    /// The map has the key.
    Occupied(OccupiedEntry<'a, K, V>),
}

/// The place of a key that the map lacks.
pub struct VacantEntry<'a, K, V> {
    pub(super) entries: &'a mut Chunks<(K, V)>,
    pub(super) at: Position,
    pub(super) key: K,
}

/// The place of a key that the map has.
pub struct OccupiedEntry<'a, K, V>(pub(super) &'a mut (K, V));

impl<'a, K, V> Entry<'a, K, V> {
    /// Sets the value, and returns it.
    pub fn insert(self, value: V) -> &'a mut V {
        match self {
            Self::Vacant(entry) => entry.insert(value),
            Self::Occupied(entry) => {
                let stored = entry.into_mut();
                *stored = value;
                stored
            }
        }
    }

    /// Returns the value, after inserting `value` if there is none.
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    /// Returns the value, after inserting the default if there is none.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Returns the value, after inserting the result of `value` if there is none.
    pub fn or_insert_with(self, value: impl FnOnce() -> V) -> &'a mut V {
        self.or_insert_with_key(|_| value())
    }

    /// Like [`Entry::or_insert_with`], for a value that depends on the key.
    pub fn or_insert_with_key(self, value: impl FnOnce(&K) -> V) -> &'a mut V {
        match self {
            Self::Vacant(entry) => {
                let value = value(&entry.key);
                entry.insert(value)
            }
            Self::Occupied(entry) => entry.into_mut(),
        }
    }

    /// Changes the value if there is one.
    #[expect(clippy::return_self_not_must_use, reason = "the change can be the only purpose")]
    pub fn and_modify(mut self, modify: impl FnOnce(&mut V)) -> Self {
        if let Self::Occupied(entry) = &mut self {
            modify(&mut entry.0.1);
        }
        self
    }
}

impl<'a, K, V> VacantEntry<'a, K, V> {
    /// Adds the key with this value.
    pub fn insert(self, value: V) -> &'a mut V {
        &mut self.entries.insert(self.at, (self.key, value)).1
    }
}

impl<'a, K, V> OccupiedEntry<'a, K, V> {
    /// The stored key.
    pub fn key(&self) -> &K {
        &self.0.0
    }

    /// The value.
    pub fn get(&self) -> &V {
        &self.0.1
    }

    /// The mutable value.
    pub fn into_mut(self) -> &'a mut V {
        &mut self.0.1
    }
}
