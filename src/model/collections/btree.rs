//! Collects into a standard B-tree.

/// An alternative to `collect` for `BTreeMap` and `BTreeSet`.
pub trait CollectBTree: Iterator + Sized {
    /// Like `collect`, but the tree is always built from a `Vec`. Its sort is therefore compiled once for each type of
    /// tree, and not for each type of iterator.
    fn collect_btree<B: FromIterator<Self::Item>>(self) -> B {
        // `collect` and `extend` would compile several specialisations for each type of iterator.
        let mut items = Vec::new();
        for item in self {
            items.push(item);
        }
        B::from_iter(items)
    }
}

impl<I: Iterator> CollectBTree for I {}
