//! A map in sorted vectors.

use std::{
    borrow::Borrow,
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    mem,
    ops::{Bound, Index, RangeBounds, RangeFrom},
    vec,
};

use super::{
    Entry, Iter, IterMut, Keys, OccupiedEntry, Range, VacantEntry, Values,
    chunks::{Chunks, Position},
};

/// A map with the order, the hash, the `Debug` output and the serialized form of a `BTreeMap`.
///
/// A lookup is a binary search, and a change moves the entries of one short chunk. Adding or dropping a whole chunk
/// also moves the list of chunks, which costs less than the searches up to about a million entries.
#[derive(Clone)]
pub struct SortedMap<K, V>(Chunks<(K, V)>);

impl<K, V> SortedMap<K, V> {
    /// An empty map, which does not allocate.
    pub const fn new() -> Self {
        Self(Chunks::One(Vec::new()))
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// The entries, ordered by key.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter::new(&self.0)
    }

    /// The entries with mutable values, ordered by key.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut::new(&mut self.0, Position::default())
    }

    /// The keys, in order.
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys::new(&self.0)
    }

    /// The values, ordered by key.
    pub fn values(&self) -> Values<'_, K, V> {
        Values::new(&self.0)
    }

    /// The mutable values, ordered by key.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }

    /// The owned keys, in order.
    pub fn into_keys(self) -> impl DoubleEndedIterator<Item = K> {
        self.into_iter().map(|(key, _)| key)
    }

    /// The owned values, ordered by key.
    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }

    /// Removes the entry with the least key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() { None } else { Some(self.0.remove(Position::default())) }
    }

    /// Keeps only the selected entries.
    pub fn retain(&mut self, mut is_kept: impl FnMut(&K, &mut V) -> bool) {
        self.0.remove_if(&mut |(key, value)| !is_kept(key, value));
    }

    /// Removes all selected entries at once, and returns them in order.
    pub fn remove_if(&mut self, mut is_selected: impl FnMut(&K, &mut V) -> bool) -> vec::IntoIter<(K, V)> {
        self.0.remove_if(&mut |(key, value)| is_selected(key, value)).into_iter()
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Position, Position>
    where
        K: Borrow<Q>,
    {
        self.0.search(|(other, _)| other.borrow().cmp(key))
    }

    /// Whether the map has the key.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.search(key).is_ok()
    }

    /// The value of the key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.search(key) else { return None };
        Some(&self.0.get(at).1)
    }

    /// The stored key and its value.
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.search(key) else { return None };
        let (key, value) = self.0.get(at);
        Some((key, value))
    }

    /// The mutable value of the key.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.search(key) else { return None };
        Some(&mut self.0.get_mut(at).1)
    }

    /// Removes the key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.search(key) else { return None };
        Some(self.0.remove(at).1)
    }

    /// Removes the key, and returns the stored key and its value.
    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.search(key) else { return None };
        Some(self.0.remove(at))
    }

    /// Sets the value of the key, and returns the previous one. A stored key stays.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.search(&key) {
            Ok(at) => Some(mem::replace(&mut self.0.get_mut(at).1, value)),
            Err(at) => {
                self.0.insert(at, (key, value));
                None
            }
        }
    }

    /// Adds an entry for `collect`, which replaces a stored key too. Input that is already sorted needs no search.
    pub(super) fn insert_collected(&mut self, entry: (K, V)) {
        let end = self.0.end();
        let is_greatest = self.is_empty() || self.0.get(self.0.before(end)).0.cmp(&entry.0).is_lt();
        let place = if is_greatest { Err(end) } else { self.search(&entry.0) };
        match place {
            Ok(at) => *self.0.get_mut(at) = entry,
            Err(at) => _ = self.0.insert(at, entry),
        }
    }

    /// The place of the key, to read or set its value with one search.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        match self.search(&key) {
            Ok(at) => Entry::Occupied(OccupiedEntry(self.0.get_mut(at))),
            Err(at) => Entry::Vacant(VacantEntry { entries: &mut self.0, at, key }),
        }
    }

    /// Moves all entries of `other` into this map.
    pub fn append(&mut self, other: &mut Self) {
        self.extend(mem::take(other));
    }

    /// The entries from a key on, with mutable values.
    pub fn range_mut(&mut self, range: RangeFrom<K>) -> IterMut<'_, K, V> {
        let start = self.range(range).start;
        IterMut::new(&mut self.0, start)
    }

    /// The entries whose keys are in the range. A range that ends before it starts is empty.
    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(&self, range: R) -> Range<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let first_from = |key| match self.search(key) {
            Ok(at) | Err(at) => at,
        };
        let first_after = |key| match self.search(key) {
            Ok(at) => self.0.after(at),
            Err(at) => at,
        };
        let start = match range.start_bound() {
            Bound::Included(key) => first_from(key),
            Bound::Excluded(key) => first_after(key),
            Bound::Unbounded => Position::default(),
        };
        let end = match range.end_bound() {
            Bound::Included(key) => first_after(key),
            Bound::Excluded(key) => first_from(key),
            Bound::Unbounded => self.0.end(),
        };
        Range { entries: &self.0, start, end: end.max(start) }
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().zip(other).all(|(one, other)| one == other)
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: PartialOrd, V: PartialOrd> PartialOrd for SortedMap<K, V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.iter().partial_cmp(other)
    }
}

impl<K: Ord, V: Ord> Ord for SortedMap<K, V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other)
    }
}

impl<K: Hash, V: Hash> Hash for SortedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len());
        for entry in self {
            entry.hash(state);
        }
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map has the key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        for entry in entries {
            map.insert_collected(entry);
        }
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        Self::from_iter(entries)
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_vec().into_iter()
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}
