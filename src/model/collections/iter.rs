//! The iterators of a sorted map.

use std::slice;

use super::chunks::{Chunks, Position};

/// The entries between two keys.
pub struct Range<'a, K, V> {
    pub(super) entries: &'a Chunks<(K, V)>,
    pub(super) start: Position,
    pub(super) end: Position,
}

impl<K, V> Clone for Range<'_, K, V> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

impl<'a, K, V> Iterator for Range<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.start == self.end {
            return None;
        }
        let (key, value) = self.entries.get(self.start);
        self.start = self.entries.after(self.start);
        Some((key, value))
    }
}

impl<K, V> DoubleEndedIterator for Range<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.start == self.end {
            return None;
        }
        self.end = self.entries.before(self.end);
        let (key, value) = self.entries.get(self.end);
        Some((key, value))
    }
}

/// Defines an iterator over a whole map, which yields a part of each entry.
macro_rules! map_iterator {
    ($(#[$doc:meta])* $name:ident: $item:ty = $entry:pat => $part:expr) => {
        $(#[$doc])*
        pub struct $name<'a, K, V> {
            range: Range<'a, K, V>,
            len: usize,
        }

        impl<'a, K, V> $name<'a, K, V> {
            pub(super) fn new(entries: &'a Chunks<(K, V)>) -> Self {
                let range = Range { entries, start: Position::default(), end: entries.end() };
                Self { range, len: entries.len() }
            }
        }

        impl<K, V> Clone for $name<'_, K, V> {
            fn clone(&self) -> Self {
                Self { range: self.range.clone(), len: self.len }
            }
        }

        impl<'a, K, V> Iterator for $name<'a, K, V> {
            type Item = $item;

            fn next(&mut self) -> Option<Self::Item> {
                let $entry = self.range.next()?;
                self.len -= 1;
                Some($part)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                (self.len, Some(self.len))
            }
        }

        impl<K, V> DoubleEndedIterator for $name<'_, K, V> {
            fn next_back(&mut self) -> Option<Self::Item> {
                let $entry = self.range.next_back()?;
                self.len -= 1;
                Some($part)
            }
        }

        impl<K, V> ExactSizeIterator for $name<'_, K, V> {}
    };
}

map_iterator! {
    /// The entries of a map.
    Iter: (&'a K, &'a V) = entry => entry
}
map_iterator! {
    /// The keys of a map, or the items of a set.
    Keys: &'a K = (key, _) => key
}
map_iterator! {
    /// The values of a map.
    Values: &'a V = (_, value) => value
}

/// The entries of a map, with mutable values.
pub struct IterMut<'a, K, V> {
    chunk: slice::IterMut<'a, (K, V)>,
    later_chunks: slice::IterMut<'a, Vec<(K, V)>>,
}

impl<'a, K, V> IterMut<'a, K, V> {
    pub(super) fn new(entries: &'a mut Chunks<(K, V)>, start: Position) -> Self {
        let (chunks, later_chunks) = entries.chunks_mut().split_at_mut(start.chunk + 1);
        Self { chunk: chunks[start.chunk][start.index..].iter_mut(), later_chunks: later_chunks.iter_mut() }
    }
}

impl<'a, K, V> Iterator for IterMut<'a, K, V> {
    type Item = (&'a K, &'a mut V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.chunk.next() {
                return Some((key, value));
            }
            self.chunk = self.later_chunks.next()?.iter_mut();
        }
    }
}
