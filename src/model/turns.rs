//! Shares queues and limited resources between namespaces, so that a busy namespace delays only itself.
//!
//! A *lane* holds the items of one namespace. Items without a namespace use the lane with the empty name, and items
//! that several namespaces need get a lane of their own; see [`Users::lane`].
//!
//! Any queue or cap that namespaces share must use this module, and have a row in the table "What namespaces share" of
//! `docs/reference/limits.md`.

use std::sync::Arc;

use crate::collections::SortedMap;

/// The name of a lane: usually a namespace.
pub type Lane = Arc<str>;

/// A queue whose lanes take turns. Within a lane, the item with the lowest position is first.
///
/// A new lane joins at the back, so its first item waits for at most one item of each other lane.
#[derive(Debug, Clone)]
pub struct Turns<T> {
    lanes: SortedMap<Lane, LaneItems<T>>,
    /// The lanes that have items, by their next turn.
    order: SortedMap<u64, Lane>,
    last_turn: u64,
    last_position: u64,
    len: usize,
}

#[derive(Debug, Clone)]
struct LaneItems<T> {
    turn: u64,
    items: SortedMap<u64, T>,
}

impl<T> Default for Turns<T> {
    fn default() -> Self {
        Self { lanes: SortedMap::new(), order: SortedMap::new(), last_turn: 0, last_position: 0, len: 0 }
    }
}

impl<T> Turns<T> {
    /// Appends an item to its lane, and returns its position.
    pub fn push(&mut self, lane: &Lane, item: T) -> u64 {
        let position = self.last_position + 1;
        self.insert(lane, position, item);
        position
    }

    /// Adds an item at a position in its lane, replacing any item there.
    pub fn insert(&mut self, lane: &Lane, position: u64, item: T) {
        self.last_position = self.last_position.max(position);
        let entry = self.lanes.entry(lane.clone()).or_insert_with(|| {
            self.last_turn += 1;
            self.order.insert(self.last_turn, lane.clone());
            LaneItems { turn: self.last_turn, items: SortedMap::new() }
        });
        if entry.items.insert(position, item).is_none() {
            self.len += 1;
        }
    }

    /// Removes an item. Its lane keeps its turn.
    pub fn remove(&mut self, lane: &str, position: u64) -> Option<T> {
        let entry = self.lanes.get_mut(lane)?;
        let item = entry.items.remove(&position)?;
        self.len -= 1;
        if entry.items.is_empty() {
            self.order.remove(&entry.turn);
            self.lanes.remove(lane);
        }
        Some(item)
    }

    /// The item that [`Turns::pop`] would return.
    pub fn first(&self) -> Option<&T> {
        self.first_where(|_| true)
    }

    /// The item that [`Turns::pop_where`] would return.
    pub fn first_where(&self, mut may_start: impl FnMut(&str) -> bool) -> Option<&T> {
        let lane = self.order.values().find(|lane| may_start(lane))?;
        self.lanes.get(lane)?.items.values().next()
    }

    /// Moves a lane behind all others.
    pub fn end_turn(&mut self, lane: &str) {
        let Some(entry) = self.lanes.get_mut(lane) else { return };
        let Some(name) = self.order.remove(&entry.turn) else { return };
        self.last_turn += 1;
        entry.turn = self.last_turn;
        self.order.insert(entry.turn, name);
    }

    /// Takes the next item, and ends the turn of its lane.
    pub fn pop(&mut self) -> Option<T> {
        self.pop_where(|_| true).map(|(_, item)| item)
    }

    /// Like [`Turns::pop`], among the lanes that `may_start` accepts. The other lanes keep their turn.
    pub fn pop_where(&mut self, mut may_start: impl FnMut(&str) -> bool) -> Option<(Lane, T)> {
        let lane = self.order.values().find(|lane| may_start(lane))?.clone();
        let position = *self.lanes.get(&lane)?.items.keys().next()?;
        let item = self.remove(&lane, position)?;
        self.end_turn(&lane);
        Some((lane, item))
    }

    /// The number of items.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no item.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The number of items in one lane.
    pub fn len_of(&self, lane: &str) -> usize {
        self.lanes.get(lane).map_or(0, |entry| entry.items.len())
    }
}

/// Reorders items so that their lanes take turns. The items of each lane keep their order.
pub fn in_turns<T>(items: impl IntoIterator<Item = T>, lane_of: impl Fn(&T) -> Lane) -> impl Iterator<Item = T> {
    let mut turns = Turns::default();
    for item in items {
        turns.push(&lane_of(&item), item);
    }
    std::iter::from_fn(move || turns.pop())
}

/// Whether a lane that has `own` of the `used` slots may take another.
///
/// A lane gets at most three quarters of what the other lanes leave. So the first slot of a lane is refused only if
/// all are in use, which takes many busy lanes.
pub fn has_share(own: usize, used: usize, capacity: usize) -> bool {
    own < capacity.saturating_sub(used).saturating_mul(3)
}

/// Counts the slots of a resource that can be held for long, such as connections.
#[derive(Debug, Clone)]
pub struct Slots {
    capacity: usize,
    used: usize,
    by_lane: SortedMap<Lane, usize>,
}

impl Slots {
    /// All slots are free.
    pub fn new(capacity: usize) -> Self {
        Self { capacity, used: 0, by_lane: SortedMap::new() }
    }

    /// Whether the lane may take another slot; see [`has_share`].
    pub fn has_room(&self, lane: &str) -> bool {
        has_share(self.by_lane.get(lane).copied().unwrap_or_default(), self.used, self.capacity)
    }

    /// Counts a slot as used.
    pub fn take(&mut self, lane: &Lane) {
        *self.by_lane.entry(lane.clone()).or_default() += 1;
        self.used += 1;
    }

    /// Frees a slot of the lane.
    pub fn release(&mut self, lane: &str) {
        let Some(count) = self.by_lane.get_mut(lane) else { return };
        *count -= 1;
        self.used -= 1;
        if *count == 0 {
            self.by_lane.remove(lane);
        }
    }

    /// Frees all slots.
    pub fn clear(&mut self) {
        *self = Self::new(self.capacity);
    }

    /// The lane that uses the most slots.
    pub fn largest(&self) -> Option<&Lane> {
        self.by_lane.iter().max_by_key(|(lane, count)| (**count, *lane)).map(|(lane, _)| lane)
    }
}

/// Counts, by namespace, the users of a shared piece of work, such as a probe.
#[derive(Debug, Clone, Default)]
pub struct Users(Vec<(Arc<str>, usize)>);

impl Users {
    /// The most namespaces that the name of a shared lane lists.
    const LISTED: usize = 3;

    /// Counts one more user.
    pub fn add(&mut self, namespace: &Arc<str>) {
        match self.0.binary_search_by(|(other, _)| other.cmp(namespace)) {
            Ok(index) => self.0[index].1 += 1,
            Err(index) => self.0.insert(index, (namespace.clone(), 1)),
        }
    }

    /// Counts one user less.
    pub fn remove(&mut self, namespace: &Arc<str>) {
        let Ok(index) = self.0.binary_search_by(|(other, _)| other.cmp(namespace)) else { return };
        self.0[index].1 -= 1;
        if self.0[index].1 == 0 {
            self.0.remove(index);
        }
    }

    /// Returns the lane for the work that these users need. Work that several namespaces share gets its own lane, such
    /// as `blog, shop`, so that it does not wait behind the other work of any of them.
    pub fn lane(&self) -> Lane {
        if let [(only, _)] = &self.0[..] {
            return only.clone();
        }
        let listed: Vec<&str> = self.0.iter().take(Self::LISTED).map(|(namespace, _)| &**namespace).collect();
        let listed = listed.join(", ");
        if self.0.len() > Self::LISTED { format!("{listed} and others").into() } else { listed.into() }
    }
}

impl<'a> FromIterator<&'a Arc<str>> for Users {
    fn from_iter<I: IntoIterator<Item = &'a Arc<str>>>(namespaces: I) -> Self {
        let mut users = Self::default();
        for namespace in namespaces {
            users.add(namespace);
        }
        users
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use proptest::prelude::*;

    use super::*;
    use crate::collections::SortedSet;

    fn lane(number: u8) -> Lane {
        number.to_string().into()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        /// `Some` adds an item to that lane, and `None` takes the next item.
        #[test]
        fn a_first_item_waits_for_at_most_one_turn_of_each_other_lane(
            steps in prop::collection::vec(prop::option::weighted(0.6, 0_u8..5), 0..200),
        ) {
            let mut turns = Turns::default();
            let mut expected: SortedMap<u8, VecDeque<usize>> = SortedMap::new();
            // The lanes that were served while the first item of each lane has waited.
            let mut served: SortedMap<u8, SortedSet<u8>> = SortedMap::new();
            for (index, step) in steps.into_iter().enumerate() {
                if let Some(number) = step {
                    turns.push(&lane(number), (number, index));
                    expected.entry(number).or_default().push_back(index);
                } else if let Some((number, item)) = turns.pop() {
                    prop_assert_eq!(expected.get_mut(&number).and_then(VecDeque::pop_front), Some(item));
                    served.remove(&number);
                    for (waiting, _) in expected.iter().filter(|(other, items)| **other != number && !items.is_empty()) {
                        prop_assert!(served.entry(*waiting).or_default().insert(number), "{number} before {waiting}");
                    }
                }
                prop_assert_eq!(turns.len(), expected.values().map(VecDeque::len).sum::<usize>());
            }
        }
    }

    #[test]
    fn a_lane_that_may_not_start_keeps_its_turn() {
        let mut turns = Turns::default();
        for (number, item) in [(1, 'a'), (1, 'b'), (2, 'c'), (2, 'd')] {
            turns.push(&lane(number), item);
        }
        assert_eq!(turns.pop_where(|lane| lane != "1"), Some((lane(2), 'c')));
        assert_eq!(std::iter::from_fn(|| turns.pop()).collect::<String>(), "adb");
    }

    #[test]
    fn each_lane_leaves_a_quarter_of_what_the_others_left() {
        let mut slots = Slots::new(64);
        let mut fill = |number| {
            let mut taken = 0;
            while slots.has_room(&lane(number)) {
                slots.take(&lane(number));
                taken += 1;
            }
            taken
        };
        assert_eq!([1, 2, 3, 4, 5].map(&mut fill), [48, 12, 3, 1, 0]);
        assert_eq!(slots.largest(), Some(&lane(1)));
        slots.release("1");
        assert!(slots.has_room("5"));
        assert!(!slots.has_room("1"));
    }

    #[test]
    fn shared_work_has_a_lane_of_its_own() {
        let [blog, shop]: [Arc<str>; 2] = ["blog".into(), "shop".into()];
        let mut users: Users = [&shop, &blog, &shop].into_iter().collect();
        assert_eq!(&*users.lane(), "blog, shop");
        users.remove(&shop);
        users.remove(&blog);
        assert_eq!(users.lane(), shop);
    }
}
