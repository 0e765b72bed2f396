//! A persistent ordered map: cloning is free, and a change copies a few nodes and shares the rest.
//!
//! ```text
//!            [ a | k | t ]                inner node: for each child, a lower bound of its keys, and a summary
//!            /     |     \
//!      [a b f]  [k m]  [t x z]            leaf: keys with their values, in order
//! ```
//!
//! A B+ tree: each node has at most [`WIDTH`] entries, and all leaves have the same depth. A node that is not shared is
//! changed in place, so filling an empty map copies nothing.
//!
//! Next to each child is the summary of all values below it ([`Summarize`]), so that a cursor can skip irrelevant
//! subtrees. It always matches the current values, whatever was inserted or removed.

use std::{borrow::Borrow, fmt, slice, sync::Arc};

/// Maximum entries in a node. A change copies this many on each level; fewer would make the tree deeper.
const WIDTH: usize = 32;
/// A node with fewer entries is merged with a neighbour.
const MIN_WIDTH: usize = WIDTH / 4;

/// A value with a summary, by which a cursor can skip subtrees.
pub(crate) trait Summarize {
    /// The summary of a set of values; the default is that of the empty set.
    type Sum: Copy + Default + PartialEq;

    /// The summary of this value.
    fn sum(&self) -> Self::Sum;

    /// The summary of both together; the order does not matter.
    fn join(one: Self::Sum, other: Self::Sum) -> Self::Sum;
}

/// A map from `K` to `V`, ordered.
#[derive(Clone)]
pub(crate) struct Tree<K, V: Summarize> {
    root: Arc<Node<K, V>>,
    length: usize,
}

/// An iterator over the entries in key order, which can skip subtrees.
#[derive(Clone)]
pub(crate) struct Cursor<'a, K, V: Summarize> {
    /// The nodes that are still to be entered, the deepest last.
    inner: Vec<slice::Iter<'a, Child<K, V>>>,
    leaf: slice::Iter<'a, (K, V)>,
}

#[derive(Clone)]
enum Node<K, V: Summarize> {
    Leaf(Vec<(K, V)>),
    Inner(Vec<Child<K, V>>),
}

#[derive(Clone)]
struct Child<K, V: Summarize> {
    least: K,
    sum: V::Sum,
    node: Arc<Node<K, V>>,
}

impl<K: Ord + Clone, V: Clone + Summarize> Tree<K, V> {
    /// How many keys there are.
    pub(crate) fn len(&self) -> usize {
        self.length
    }

    /// True if there are no keys.
    pub(crate) fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// The value of a key.
    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let mut node = &self.root;
        loop {
            match &**node {
                Node::Leaf(pairs) => {
                    let at = pairs.binary_search_by(|(other, _)| other.borrow().cmp(key)).ok()?;
                    return Some(&pairs[at].1);
                }
                Node::Inner(children) => node = &children.get(child_of(children, key))?.node,
            }
        }
    }

    /// Inserts a value, and returns the previous one.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let least = key.clone();
        let (before, split) = Node::insert(&mut self.root, key, value);
        if let Some(right) = split {
            let left = Arc::clone(&self.root);
            let least = left.least().cloned().unwrap_or(least);
            self.root = Arc::new(Node::Inner(vec![Child { least, sum: left.sum(), node: left }, right]));
        }
        self.length += usize::from(before.is_none());
        before
    }

    /// Removes a key, and returns its value.
    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        // Looked up first, so that nothing is copied if the key is missing.
        self.get(key)?;
        let before = Node::remove(&mut self.root, key);
        self.length -= usize::from(before.is_some());
        while let Node::Inner(children) = &*self.root {
            match &children[..] {
                [] => self.root = Arc::new(Node::Leaf(Vec::new())),
                [only] => self.root = Arc::clone(&only.node),
                _ => break,
            }
        }
        before
    }

    /// Calls `visit` for all keys and values, in order.
    pub(crate) fn visit<'a>(&'a self, visit: &mut impl FnMut(&'a K, &'a V)) {
        let mut cursor = Cursor { inner: Vec::new(), leaf: [].iter() };
        cursor.enter(&self.root);
        while let Some((key, value)) = cursor.next(|_| true) {
            visit(key, value);
        }
    }

    /// A cursor at the first key not less than `start`.
    pub(crate) fn from<Q: Ord + ?Sized>(&self, start: &Q) -> Cursor<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let mut cursor = Cursor { inner: Vec::new(), leaf: [].iter() };
        let mut node = &self.root;
        loop {
            match &**node {
                Node::Leaf(pairs) => {
                    let from = pairs.partition_point(|(key, _)| key.borrow() < start);
                    cursor.leaf = pairs[from..].iter();
                    return cursor;
                }
                Node::Inner(children) => {
                    let mut rest = children[child_of(children, start)..].iter();
                    // Every inner node has children.
                    let Some(child) = rest.next() else { return cursor };
                    cursor.inner.push(rest);
                    node = &child.node;
                }
            }
        }
    }
}

impl<'a, K, V: Summarize> Cursor<'a, K, V> {
    /// Returns the next entry. A subtree may be skipped if `should_enter` returns false for its summary. Individual
    /// entries are not filtered, so the caller must still check each.
    pub(crate) fn next(&mut self, should_enter: impl Fn(&V::Sum) -> bool) -> Option<(&'a K, &'a V)> {
        loop {
            if let Some((key, value)) = self.leaf.next() {
                return Some((key, value));
            }
            match self.inner.last_mut()?.next() {
                Some(child) if should_enter(&child.sum) => self.enter(&child.node),
                Some(_) => {}
                None => {
                    self.inner.pop();
                }
            }
        }
    }

    fn enter(&mut self, node: &'a Node<K, V>) {
        match node {
            Node::Leaf(pairs) => self.leaf = pairs.iter(),
            Node::Inner(children) => self.inner.push(children.iter()),
        }
    }
}

impl<K: Ord + Clone, V: Clone + Summarize> Node<K, V> {
    fn least(&self) -> Option<&K> {
        match self {
            Self::Leaf(pairs) => pairs.first().map(|(key, _)| key),
            Self::Inner(children) => children.first().map(|child| &child.least),
        }
    }

    fn len(&self) -> usize {
        match self {
            Self::Leaf(pairs) => pairs.len(),
            Self::Inner(children) => children.len(),
        }
    }

    fn sum(&self) -> V::Sum {
        match self {
            Self::Leaf(pairs) => pairs.iter().map(|(_, value)| value.sum()).fold(V::Sum::default(), V::join),
            Self::Inner(children) => children.iter().map(|child| child.sum).fold(V::Sum::default(), V::join),
        }
    }

    /// Returns the previous value, and the right half of the node if it had to be split.
    fn insert(node: &mut Arc<Self>, key: K, value: V) -> (Option<V>, Option<Child<K, V>>) {
        match Arc::make_mut(node) {
            Self::Leaf(pairs) => match pairs.binary_search_by(|(other, _)| other.cmp(&key)) {
                Ok(at) => (Some(std::mem::replace(&mut pairs[at].1, value)), None),
                Err(at) => {
                    pairs.insert(at, (key, value));
                    (None, halve(pairs).map(|right| Child::new(right[0].0.clone(), Self::Leaf(right))))
                }
            },
            Self::Inner(children) => {
                let at = child_of(children, &key);
                let added = value.sum();
                let child = &mut children[at];
                let (before, split) = Self::insert(&mut child.node, key, value);
                match (&before, &split) {
                    // A new key without a split is the common case: extend the summary instead of recomputing it.
                    (None, None) => child.sum = V::join(child.sum, added),
                    (Some(before), _) if before.sum() == added => {}
                    _ => child.sum = child.node.sum(),
                }
                if let Some(right) = split {
                    children.insert(at + 1, right);
                }
                (before, halve(children).map(|right| Child::new(right[0].least.clone(), Self::Inner(right))))
            }
        }
    }

    fn remove<Q: Ord + ?Sized>(node: &mut Arc<Self>, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        match Arc::make_mut(node) {
            Self::Leaf(pairs) => {
                let at = pairs.binary_search_by(|(other, _)| other.borrow().cmp(key)).ok()?;
                Some(pairs.remove(at).1)
            }
            Self::Inner(children) => {
                let at = child_of(children, key);
                let child = &mut children[at];
                let before = Self::remove(&mut child.node, key);
                child.sum = child.node.sum();
                if child.node.len() == 0 {
                    children.remove(at);
                } else if child.node.len() < MIN_WIDTH {
                    let left = if at + 1 < children.len() { at } else { at.saturating_sub(1) };
                    join(children, left);
                }
                before
            }
        }
    }
}

impl<K: Ord + Clone, V: Clone + Summarize> Child<K, V> {
    fn new(least: K, node: Node<K, V>) -> Self {
        Self { least, sum: node.sum(), node: Arc::new(node) }
    }
}

/// The only child that can have the key.
fn child_of<K: Borrow<Q>, V: Summarize, Q: Ord + ?Sized>(children: &[Child<K, V>], key: &Q) -> usize {
    children.partition_point(|child| child.least.borrow() <= key).saturating_sub(1)
}

/// Splits off the right half of an overfull node.
fn halve<T>(entries: &mut Vec<T>) -> Option<Vec<T>> {
    (entries.len() > WIDTH).then(|| entries.split_off(WIDTH / 2))
}

/// Joins a child with the one to its right if both fit into one node.
fn join<K: Ord + Clone, V: Clone + Summarize>(children: &mut Vec<Child<K, V>>, left: usize) {
    let Some(right) = children.get(left + 1) else { return };
    if children[left].node.len() + right.node.len() > WIDTH {
        return;
    }
    let right = children.remove(left + 1);
    let left = &mut children[left];
    match (Arc::make_mut(&mut left.node), Arc::unwrap_or_clone(right.node)) {
        (Node::Leaf(pairs), Node::Leaf(more)) => pairs.extend(more),
        (Node::Inner(pairs), Node::Inner(more)) => pairs.extend(more),
        // A leaf is never the sibling of an inner node, because all leaves have the same depth.
        _ => {}
    }
    left.sum = V::join(left.sum, right.sum);
}

impl<K, V: Summarize> Default for Tree<K, V> {
    fn default() -> Self {
        Self { root: Arc::new(Node::Leaf(Vec::new())), length: 0 }
    }
}

impl<K, V: Summarize> fmt::Debug for Tree<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tree").field("length", &self.length).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::{prelude::RngExt as _, test_runner::TestRunner};

    use super::*;

    fn numbers() -> impl Iterator<Item = u64> {
        TestRunner::default().new_rng().random_iter()
    }

    /// In these tests, the kind of a value is its remainder modulo 64, and a summary is a bit set of kinds.
    impl Summarize for u64 {
        type Sum = Self;

        fn sum(&self) -> Self {
            1 << (self % 64)
        }

        fn join(one: Self, other: Self) -> Self {
            one | other
        }
    }

    /// True if each summary matches what is below it.
    fn sums_are_right(node: &Node<u64, u64>) -> bool {
        match node {
            Node::Leaf(_) => true,
            Node::Inner(children) => {
                children.iter().all(|child| child.sum == child.node.sum() && sums_are_right(&child.node))
            }
        }
    }

    fn contents(tree: &Tree<u64, u64>) -> Vec<(u64, u64)> {
        let mut all = Vec::new();
        tree.visit(&mut |key, value| all.push((*key, *value)));
        all
    }

    #[test]
    fn tree_behaves_like_a_btree_map() {
        let mut tree = Tree::default();
        let mut map = BTreeMap::new();
        for (index, number) in numbers().take(20_000).enumerate() {
            // Grows to some 2,000 keys and shrinks to nothing again.
            let key = number % 3_000;
            let grows = index < 8_000;
            if (number >> 20).is_multiple_of(4) || !grows {
                assert_eq!(tree.remove(&key), map.remove(&key));
            } else {
                assert_eq!(tree.insert(key, number), map.insert(key, number));
            }
            assert_eq!(tree.len(), map.len());
            if index % 500 == 0 {
                assert_eq!(contents(&tree), map.iter().map(|(key, value)| (*key, *value)).collect::<Vec<_>>());
                assert!(sums_are_right(&tree.root));
                // Check a cursor without a filter, and a cursor for values of kind 7.
                for kinds in [u64::MAX, 1 << 7] {
                    let mut from = Vec::new();
                    let mut cursor = tree.from(&key);
                    while let Some((key, value)) = cursor.next(|sum| sum & kinds != 0) {
                        from.extend((value.sum() & kinds != 0).then_some(*key));
                    }
                    let wanted = map.range(key..).filter(|(_, value)| value.sum() & kinds != 0);
                    assert_eq!(from, wanted.map(|(key, _)| *key).collect::<Vec<_>>());
                }
            }
        }
        for key in 0..3_000 {
            assert_eq!(tree.get(&key), map.get(&key));
            assert_eq!(tree.remove(&key), map.remove(&key));
        }
        assert!(tree.is_empty() && contents(&tree).is_empty());
    }

    #[test]
    fn cursor_skips_rejected_subtrees() {
        let mut tree = Tree::default();
        for number in 0..100_000_u64 {
            tree.insert(number, 64 * number);
        }
        tree.insert(70_000, 7);
        let visited = |tree: &Tree<u64, u64>| {
            let mut cursor = tree.from(&1_000);
            std::iter::from_fn(move || cursor.next(|sum| sum & (1 << 7) != 0)).count()
        };
        // The cursor visits only two leaves: the leaf where it starts, and the leaf with key 70,000.
        assert!(visited(&tree) <= 2 * WIDTH);
        tree.remove(&70_000);
        assert!(visited(&tree) <= WIDTH);
    }

    #[test]
    fn clone_is_unaffected_by_later_changes() {
        let mut tree = Tree::default();
        for number in 0..1_000_u64 {
            tree.insert(number, number);
        }
        let copy = tree.clone();
        for number in 0..1_000 {
            if number % 2 == 0 {
                tree.remove(&number);
            } else {
                tree.insert(number, 0);
            }
        }
        assert_eq!(contents(&copy), (0..1_000).map(|number| (number, number)).collect::<Vec<_>>());
        assert_eq!(tree.len(), 500);
    }
}
