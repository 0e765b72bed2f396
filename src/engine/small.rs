//! Sorted collections that are optimized for few entries, such as the clusters of one record.
//!
//! A `BTreeMap` allocates space for eleven entries on its first insertion. These collections allocate only what their
//! entries need, and become a B-tree when they grow, so that a change never costs linear time.

use std::{
    collections::{BTreeMap, btree_map},
    iter::{Chain, Map},
    mem, slice,
};

/// The most entries that are kept in a slice.
const FEW: usize = 16;

type Iter<'a, K, V> = Chain<Map<slice::Iter<'a, (K, V)>, fn(&(K, V)) -> (&K, &V)>, btree_map::Iter<'a, K, V>>;

/// A map with the methods and the order of a `BTreeMap`.
#[derive(Debug, Clone)]
pub(crate) struct SmallMap<K, V>(Entries<K, V>);

#[derive(Debug, Clone)]
enum Entries<K, V> {
    /// Sorted by key.
    Few(Box<[(K, V)]>),
    #[allow(clippy::box_collection, reason = "the enum then has the size of the slice")]
    Many(Box<BTreeMap<K, V>>),
}

/// A set with the methods and the order of a `BTreeSet`.
#[derive(Debug)]
pub(crate) struct SmallSet<T>(SmallMap<T, ()>);

impl<K, V> SmallMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        match &self.0 {
            Entries::Few(few) => few.len(),
            Entries::Many(many) => many.len(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn iter(&self) -> Iter<'_, K, V> {
        let (few, many) = match &self.0 {
            Entries::Few(few) => (few.iter(), btree_map::Iter::default()),
            Entries::Many(many) => (slice::Iter::default(), many.iter()),
        };
        let split: fn(&(K, V)) -> (&K, &V) = |(key, value)| (key, value);
        few.map(split).chain(many)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }
}

impl<K: Ord, V> SmallMap<K, V> {
    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        match &self.0 {
            Entries::Few(few) => Some(&few[search(few, key).ok()?].1),
            Entries::Many(many) => many.get(key),
        }
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        match &mut self.0 {
            Entries::Few(few) => search(few, key).ok().map(|at| &mut few[at].1),
            Entries::Many(many) => many.get_mut(key),
        }
    }

    pub(crate) fn get_or_insert_with(&mut self, key: K, value: impl FnOnce() -> V) -> &mut V {
        if let Entries::Few(few) = &mut self.0
            && few.len() == FEW
        {
            self.0 = Entries::Many(Box::new(mem::take(few).into_iter().collect()));
        }
        match &mut self.0 {
            Entries::Few(few) => {
                let at = search(few, &key).unwrap_or_else(|at| {
                    let mut entries = mem::take(few).into_vec();
                    entries.reserve_exact(1);
                    entries.insert(at, (key, value()));
                    *few = entries.into();
                    at
                });
                &mut few[at].1
            }
            Entries::Many(many) => many.entry(key).or_insert_with(value),
        }
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        match &mut self.0 {
            Entries::Few(few) => {
                let at = search(few, key).ok()?;
                let mut entries = mem::take(few).into_vec();
                let (_, value) = entries.remove(at);
                *few = entries.into();
                Some(value)
            }
            Entries::Many(many) => many.remove(key),
        }
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> SmallMap<K, V> {
    /// Sets or removes the value of a key; true if that changes anything.
    pub(crate) fn replace(&mut self, key: &K, value: Option<&V>) -> bool {
        let Some(value) = value else { return self.remove(key).is_some() };
        let is_change = self.get(key) != Some(value);
        self.get_or_insert_with(key.clone(), || value.clone()).clone_from(value);
        is_change
    }
}

impl<K, V> Default for SmallMap<K, V> {
    fn default() -> Self {
        Self(Entries::Few(Box::default()))
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SmallMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other)
    }
}

impl<K: Eq, V: Eq> Eq for SmallMap<K, V> {}

impl<K, V> From<BTreeMap<K, V>> for SmallMap<K, V> {
    fn from(map: BTreeMap<K, V>) -> Self {
        Self(if map.len() <= FEW { Entries::Few(map.into_iter().collect()) } else { Entries::Many(Box::new(map)) })
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SmallMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        entries.into_iter().collect::<BTreeMap<_, _>>().into()
    }
}

impl<'a, K, V> IntoIterator for &'a SmallMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<T: Ord> SmallSet<T> {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn first(&self) -> Option<&T> {
        self.0.keys().next()
    }

    pub(crate) fn insert(&mut self, value: T) {
        self.0.get_or_insert_with(value, || ());
    }

    pub(crate) fn remove(&mut self, value: &T) -> bool {
        self.0.remove(value).is_some()
    }
}

impl<T> Default for SmallSet<T> {
    fn default() -> Self {
        Self(SmallMap::default())
    }
}

impl<'a, T> IntoIterator for &'a SmallSet<T> {
    type Item = &'a T;
    type IntoIter = Map<Iter<'a, T, ()>, fn((&'a T, &'a ())) -> &'a T>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter().map(|(value, ())| value)
    }
}

/// Rebuilds a B-tree with full nodes. Keys that were inserted in order leave them half empty.
pub(crate) fn repack<K: Ord, V>(map: &mut BTreeMap<K, V>) {
    *map = mem::take(map).into_iter().collect();
}

fn search<K: Ord, V>(entries: &[(K, V)], key: &K) -> Result<usize, usize> {
    entries.binary_search_by(|(other, _)| other.cmp(key))
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::RngExt as _, test_runner::TestRunner};

    use super::*;

    #[test]
    fn a_small_map_behaves_like_a_b_tree_below_and_above_its_limit() {
        let mut rng = TestRunner::default().new_rng();
        let mut random = |below: u64| rng.random_range(0..below);
        for keys in 1..50 {
            let (mut small, mut tree) = (SmallMap::default(), BTreeMap::new());
            for _ in 0..200 {
                let (key, value) = (random(keys), random(3).checked_sub(1));
                let before = if let Some(value) = value { tree.insert(key, value) } else { tree.remove(&key) };
                assert_eq!(small.get_mut(&key).copied(), before);
                assert_eq!(small.replace(&key, value.as_ref()), before != value);
                assert_eq!((small.get(&key), small.len()), (value.as_ref(), tree.len()));
                assert!(small.iter().eq(&tree));
                assert!(small.len() <= FEW || matches!(small.0, Entries::Many(_)));
            }
            assert_eq!(small, SmallMap::from(tree));
        }
    }
}
