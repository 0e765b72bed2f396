use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
    ops::{Bound, RangeBounds},
    rc::Rc,
};

use proptest::{collection::vec, prelude::*};
use serde::Serialize;

use super::{
    chunks::{CHUNK_LEN, Chunks},
    *,
};

const KEYS: usize = 5 * CHUNK_LEN;

#[derive(Debug, Clone)]
enum Change {
    Insert(usize),
    InsertByEntry(usize),
    Increment(usize),
    Remove(usize),
    PopFirst,
    IncrementAll,
    Append(Vec<usize>),
    RemoveRange(Bound<usize>, Bound<usize>),
    RetainMultiplesOf(usize),
}

fn bound() -> impl Strategy<Value = Bound<usize>> {
    prop_oneof![(0..KEYS).prop_map(Bound::Included), (0..KEYS).prop_map(Bound::Excluded), Just(Bound::Unbounded)]
}

fn change() -> impl Strategy<Value = Change> {
    prop_oneof![
        (0..KEYS).prop_map(Change::Insert),
        (0..KEYS).prop_map(Change::InsertByEntry),
        (0..KEYS).prop_map(Change::Increment),
        (0..KEYS).prop_map(Change::Remove),
        Just(Change::PopFirst),
        Just(Change::IncrementAll),
        vec(0..KEYS, 0..2 * KEYS).prop_map(Change::Append),
        (bound(), bound()).prop_map(|(start, end)| Change::RemoveRange(start, end)),
        (1..4_usize).prop_map(Change::RetainMultiplesOf),
    ]
}

fn apply(change: Change, map: &mut SortedMap<usize, u32>, tree: &mut BTreeMap<usize, u32>) {
    match change {
        Change::Insert(key) => assert_eq!(map.insert(key, 7), tree.insert(key, 7)),
        Change::InsertByEntry(key) => assert_eq!(map.entry(key).insert(9), tree.entry(key).insert_entry(9).get()),
        Change::Increment(key) => assert_eq!(
            map.entry(key).and_modify(|value| *value += 1).or_default(),
            tree.entry(key).and_modify(|value| *value += 1).or_default()
        ),
        Change::Remove(key) => assert_eq!(map.remove_entry(&key), tree.remove_entry(&key)),
        Change::PopFirst => assert_eq!(map.pop_first(), tree.pop_first()),
        Change::IncrementAll => map.values_mut().chain(tree.values_mut()).for_each(|value| *value += 1),
        Change::Append(keys) => {
            map.append(&mut keys.iter().copied().zip(0..).collect());
            tree.append(&mut keys.iter().copied().zip(0..).collect_btree());
        }
        Change::RemoveRange(start, end) => {
            let is_selected = |key: &usize, _: &mut u32| (start, end).contains(key);
            assert!(map.remove_if(is_selected).eq(tree.extract_if(.., is_selected)));
        }
        Change::RetainMultiplesOf(divisor) => {
            map.retain(|key, _| key % divisor == 0);
            tree.retain(|key, _| key % divisor == 0);
        }
    }
}

/// Everything of a collection that can reach stored data.
fn stored_forms(value: &(impl Debug + Hash + Serialize)) -> (String, u64, String) {
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(value);
    (format!("{value:?}"), hash, serde_json::to_string(value).unwrap())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scale::cases(500)))]

    #[test]
    fn a_map_behaves_like_a_b_tree(steps in vec((change(), 0..KEYS, (bound(), bound())), 0..60)) {
        let mut map = SortedMap::new();
        let mut tree = BTreeMap::new();
        for (change, key, range) in steps {
            apply(change, &mut map, &mut tree);
            prop_assert!(map.iter().eq(&tree));
            prop_assert!(map.values().rev().eq(tree.values().rev()));
            prop_assert_eq!(map.keys().len(), tree.len());
            prop_assert_eq!(map.get(&key), tree.get(&key));
            prop_assert_eq!(map.get_key_value(&key), tree.get_key_value(&key));
            prop_assert_eq!(map.get_mut(&key), tree.get_mut(&key));
            prop_assert!(map.range_mut(key..).eq(tree.range_mut(key..)));
            let in_range = tree.iter().filter(|(key, _)| range.contains(*key));
            prop_assert!(map.range(range).eq(in_range.clone()));
            prop_assert!(map.range(range).rev().eq(in_range.rev()));
        }
        prop_assert_eq!(stored_forms(&map), stored_forms(&tree));
        prop_assert_eq!(&map, &serde_json::from_str(&stored_forms(&tree).2).unwrap());
        prop_assert!(map.into_iter().eq(tree));
    }

    #[test]
    fn a_set_behaves_like_a_b_tree(items in vec(0..6_u8, 0..6), other_items in vec(0..6_u8, 0..6)) {
        let [set, other_set] = [items.clone(), other_items.clone()].map(SortedSet::from_iter);
        let [tree, other_tree] = [items.clone(), other_items].map(BTreeSet::from_iter);
        prop_assert_eq!((set.first(), set.last()), (tree.first(), tree.last()));
        prop_assert_eq!(set == other_set, tree == other_tree);
        prop_assert_eq!(set.cmp(&other_set), tree.cmp(&other_tree));
        prop_assert_eq!(set.is_subset(&other_set), tree.is_subset(&other_tree));
        prop_assert_eq!(set.is_disjoint(&other_set), tree.is_disjoint(&other_tree));
        prop_assert!(set.difference(&other_set).eq(tree.difference(&other_tree)));
        prop_assert!(set.symmetric_difference(&other_set).eq(tree.symmetric_difference(&other_tree)));
        prop_assert!(set.intersection(&other_set).eq(tree.intersection(&other_tree)));
        prop_assert_eq!(stored_forms(&set), stored_forms(&tree));
        prop_assert_eq!(set, serde_json::from_value(items.into()).unwrap());
    }

    #[test]
    fn sorting_keeps_the_order_of_equal_items(mut items in vec((0..20_u8, any::<u8>()), 0..100)) {
        let mut expected = items.clone();
        expected.sort_by_key(|(key, _)| *key);
        items.stable_sort_by_key(|(key, _)| *key);
        prop_assert_eq!(items, expected);
    }
}

#[test]
fn collect_keeps_the_last_of_equal_keys_and_insert_keeps_the_first() {
    let keys = [Rc::new(1), Rc::new(1)];
    let mut set = SortedSet::from(keys.clone());
    let mut tree = BTreeSet::from(keys.clone());
    set.insert(Rc::new(1));
    tree.insert(Rc::new(1));
    assert!(Rc::ptr_eq(set.first().unwrap(), &keys[1]));
    assert!(Rc::ptr_eq(tree.first().unwrap(), &keys[1]));
}

#[test]
fn chunks_stay_short_and_release_their_memory() {
    let mut items = Chunks::One(Vec::new());
    for item in 0..KEYS {
        items.insert(items.end(), item);
    }
    assert!(items.chunks_mut().iter().all(|chunk| chunk.len() <= CHUNK_LEN));
    items.remove_if(&mut |item| *item % 10 != 0);
    assert!(items.chunks_mut().iter().all(|chunk| chunk.capacity() < 2 * chunk.len()));
}
