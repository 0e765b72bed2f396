//! Loads the data for several queries into the processor's cache.
//!
//! One lookup waits for memory at each pointer that it follows. Here each step is taken for all names before the next,
//! so the waits overlap.

use smallvec::SmallVec;

use super::{QueryName, Snapshot, Zone, table};

/// The most names that are prefetched at once.
const NAMES: usize = 32;

/// One value for each name, on the stack.
pub(super) type PerName<T> = SmallVec<T, NAMES>;

impl Snapshot {
    /// Prefetches the answers at the names with which `questions` start. `name` is only a buffer.
    pub fn prefetch(&self, questions: &mut dyn Iterator<Item = &[u8]>, name: &mut QueryName) {
        let mut steered = PerName::new();
        let mut plain = PerName::new();
        for question in questions.take(NAMES) {
            if name.read(question).is_none() {
                continue;
            }
            if self.steering().may_have(name) {
                steered.push(name.hash(0));
            } else if let Some((Zone::Authoritative(zone), _)) = self.find_zone(name, mcdns_dns::RecordType::A) {
                plain.push((zone.table.shard(name.hash(0)), name.hash(0)));
            }
        }
        self.steering().prefetch(&steered);
        table::prefetch(&plain);
    }
}
