//! The storage of a sorted map: a sequence that is split into short vectors, so that a change moves few items.

use std::{cmp::Ordering, mem, slice};

/// The most items in one chunk.
pub(super) const CHUNK_LEN: usize = 64;

#[derive(Clone)]
pub(super) enum Chunks<T> {
    /// Most maps are small, and need only one allocation.
    One(Vec<T>),
    Many(Box<Many<T>>),
}

#[derive(Clone)]
pub(super) struct Many<T> {
    /// At least two, of which none is empty.
    chunks: Vec<Vec<T>>,
    len: usize,
}

/// The position of an item. The end of the sequence is one past the last item of the last chunk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) chunk: usize,
    pub(super) index: usize,
}

impl<T> Chunks<T> {
    pub(super) fn len(&self) -> usize {
        match self {
            Self::One(items) => items.len(),
            Self::Many(many) => many.len,
        }
    }

    fn chunks(&self) -> &[Vec<T>] {
        match self {
            Self::One(items) => slice::from_ref(items),
            Self::Many(many) => &many.chunks,
        }
    }

    pub(super) fn chunks_mut(&mut self) -> &mut [Vec<T>] {
        match self {
            Self::One(items) => slice::from_mut(items),
            Self::Many(many) => &mut many.chunks,
        }
    }

    pub(super) fn get(&self, at: Position) -> &T {
        &self.chunks()[at.chunk].as_slice()[at.index]
    }

    pub(super) fn get_mut(&mut self, at: Position) -> &mut T {
        &mut self.chunks_mut()[at.chunk].as_mut_slice()[at.index]
    }

    pub(super) fn end(&self) -> Position {
        let chunks = self.chunks();
        let chunk = chunks.len() - 1;
        Position { chunk, index: chunks[chunk].len() }
    }

    /// The position after that of an item.
    pub(super) fn after(&self, at: Position) -> Position {
        let chunks = self.chunks();
        if at.index + 1 == chunks[at.chunk].len() && at.chunk + 1 < chunks.len() {
            Position { chunk: at.chunk + 1, index: 0 }
        } else {
            Position { index: at.index + 1, ..at }
        }
    }

    /// The position before `at`, which must not be the first.
    pub(super) fn before(&self, at: Position) -> Position {
        if at.index == 0 {
            Position { chunk: at.chunk - 1, index: self.chunks()[at.chunk - 1].len() - 1 }
        } else {
            Position { index: at.index - 1, ..at }
        }
    }

    /// Like [`slice::binary_search_by`].
    pub(super) fn search(&self, compare: impl Fn(&T) -> Ordering) -> Result<Position, Position> {
        let chunks = self.chunks();
        // The last chunk takes everything that is greater than the other chunks.
        let (Ok(chunk) | Err(chunk)) = binary_search(chunks.len() - 1, |chunk| {
            let items = chunks[chunk].as_slice();
            compare(&items[items.len() - 1])
        });
        let items = chunks[chunk].as_slice();
        match binary_search(items.len(), |index| compare(&items[index])) {
            Ok(index) => Ok(Position { chunk, index }),
            Err(index) => Err(Position { chunk, index }),
        }
    }

    pub(super) fn insert(&mut self, mut at: Position, item: T) -> &mut T {
        if self.chunks()[at.chunk].len() == CHUNK_LEN {
            at = self.split(at);
        }
        if let Self::Many(many) = self {
            many.len += 1;
        }
        let items = &mut self.chunks_mut()[at.chunk];
        if items.len() == items.capacity() {
            // Doubling the capacity would waste memory in the many small maps.
            items.reserve_exact(items.len() / 4 + 1);
        }
        items.insert_mut(at.index, item)
    }

    /// Halves the chunk of `at`, and returns where that position is afterwards.
    fn split(&mut self, at: Position) -> Position {
        const HALF: usize = CHUNK_LEN / 2;
        let lower = &mut self.chunks_mut()[at.chunk];
        let upper = lower.split_off(HALF);
        lower.shrink_to_fit();
        match self {
            Self::One(lower) => {
                let chunks = vec![mem::take(lower), upper];
                *self = Self::Many(Box::new(Many { chunks, len: CHUNK_LEN }));
            }
            Self::Many(many) => many.chunks.insert(at.chunk + 1, upper),
        }
        if at.index < HALF { at } else { Position { chunk: at.chunk + 1, index: at.index - HALF } }
    }

    pub(super) fn remove(&mut self, at: Position) -> T {
        let items = &mut self.chunks_mut()[at.chunk];
        let item = items.remove(at.index);
        if items.len() <= items.capacity() / 2 {
            items.shrink_to_fit();
        }
        let is_chunk_empty = items.is_empty();
        if let Self::Many(many) = self {
            many.len -= 1;
            if is_chunk_empty {
                many.chunks.remove(at.chunk);
            }
            if many.chunks.len() == 1 {
                *self = Self::One(many.chunks.remove(0));
            }
        }
        item
    }

    /// Removes the selected items. It visits and returns them in order.
    pub(super) fn remove_if(&mut self, is_selected: &mut dyn FnMut(&mut T) -> bool) -> Vec<T> {
        let mut removed = Vec::new();
        let mut at = Position::default();
        while at.chunk < self.chunks().len() {
            if at.index == self.chunks()[at.chunk].len() {
                at = Position { chunk: at.chunk + 1, index: 0 };
            } else if is_selected(self.get_mut(at)) {
                removed.push(self.remove(at));
            } else {
                at.index += 1;
            }
        }
        removed
    }

    pub(super) fn into_vec(self) -> Vec<T> {
        match self {
            Self::One(items) => items,
            Self::Many(many) => {
                let mut items = Vec::with_capacity(many.len);
                for mut chunk in many.chunks {
                    items.append(&mut chunk);
                }
                items
            }
        }
    }
}

/// Searches the indexes below `len`. Unlike [`slice::binary_search_by`], it stops at a match, which saves comparisons
/// of strings.
fn binary_search(len: usize, compare: impl Fn(usize) -> Ordering) -> Result<usize, usize> {
    let mut low = 0;
    let mut high = len;
    while low < high {
        let middle = low + (high - low) / 2;
        match compare(middle) {
            Ordering::Less => low = middle + 1,
            Ordering::Equal => return Ok(middle),
            Ordering::Greater => high = middle,
        }
    }
    Err(low)
}
