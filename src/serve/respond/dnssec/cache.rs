//! The signatures that one responder has made, and the limit on making more.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use super::Failure;

/// How long a signature is reused, in seconds. It stays valid for at least twice as long.
const REUSE: u64 = 12 * 3600;
/// The average time between new signatures for UDP queries, which keeps them to about a quarter of a core. Queries that
/// need more are truncated, so that a flood of new names cannot crowd out the names that are cached.
const PACE: Duration = Duration::from_micros(100);
/// How many may be made in a row after a quiet time. The socket buffer holds what arrives meanwhile.
const BURST: u32 = 1000;
/// The estimated bytes that an entry takes beside its key and its signatures.
const OVERHEAD: usize = 160;

/// The RDATA of the RRSIG records of one RRset.
pub(super) type Signatures = Arc<[Box<[u8]>]>;

/// A cache of two generations. When the young one is full, it replaces the old one; what is used moves back.
#[derive(Debug)]
pub(super) struct SignatureCache {
    young: HashMap<Box<[u8]>, Entry>,
    old: HashMap<Box<[u8]>, Entry>,
    /// Bytes in the young generation, and their limit.
    bytes: usize,
    capacity: usize,
    /// When the signatures made so far will have had their share of time.
    paid_until: Option<Instant>,
}

#[derive(Debug)]
struct Entry {
    signatures: Signatures,
    signed_at: u64,
}

impl SignatureCache {
    /// A cache that takes up to twice `capacity` bytes.
    pub(super) fn new(capacity: usize) -> Self {
        Self { young: HashMap::new(), old: HashMap::new(), bytes: 0, capacity, paid_until: None }
    }

    /// Returns the signatures for `key`, and calls `sign` if there are no recent ones. With a `timer`, that is paced.
    pub(super) fn get(
        &mut self,
        key: &[u8],
        now: u64,
        timer: Option<impl FnOnce() -> Instant>,
        sign: impl FnOnce() -> Option<Vec<Box<[u8]>>>,
    ) -> Result<Signatures, Failure> {
        let is_recent = |entry: &Entry| (entry.signed_at..entry.signed_at + REUSE).contains(&now);
        if let Some(entry) = self.young.get(key).filter(|entry| is_recent(entry)) {
            return Ok(Arc::clone(&entry.signatures));
        }
        let entry = if let Some(entry) = self.old.remove(key).filter(is_recent) {
            entry
        } else {
            if let Some(moment) = timer.map(|timer| timer()) {
                let paid_until = self.paid_until.map_or(moment, |until| until.max(moment)) + PACE;
                if paid_until > moment + PACE * BURST {
                    return Err(Failure::Truncated);
                }
                self.paid_until = Some(paid_until);
            }
            Entry { signatures: sign().ok_or(Failure::NoKeys)?.into(), signed_at: now }
        };
        if self.bytes >= self.capacity {
            (self.old, self.bytes) = (std::mem::take(&mut self.young), 0);
        }
        let signatures = Arc::clone(&entry.signatures);
        self.bytes += OVERHEAD + key.len() + signatures.iter().map(|one| one.len()).sum::<usize>();
        self.young.insert(key.into(), entry);
        Ok(signatures)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// True if the key had to be signed.
    fn signs(cache: &mut SignatureCache, key: u32, now: u64, moment: Option<Instant>) -> Result<bool, Failure> {
        let mut was_called = false;
        cache.get(&key.to_be_bytes(), now, moment.map(|moment| move || moment), || {
            was_called = true;
            Some(vec![Box::new([0; 100])])
        })?;
        Ok(was_called)
    }

    #[test]
    fn a_flood_takes_bounded_memory_and_keeps_what_is_in_use() {
        let mut cache = SignatureCache::new(26_400);
        assert_eq!(signs(&mut cache, 0, 0, None), Ok(true));
        for key in 1..5000 {
            assert_eq!(signs(&mut cache, key, 0, None), Ok(true));
            if key % 50 == 0 {
                assert_eq!(signs(&mut cache, 0, 0, None), Ok(false));
            }
            assert!(cache.young.len() + cache.old.len() <= 200);
        }
    }

    #[test]
    fn only_new_signatures_over_udp_are_limited() {
        let mut cache = SignatureCache::new(8 << 20);
        let start = Instant::now();
        for key in 0..BURST {
            assert_eq!(signs(&mut cache, key, 7, Some(start)), Ok(true));
        }
        assert_eq!(signs(&mut cache, BURST, 7, Some(start)), Err(Failure::Truncated));
        assert_eq!(signs(&mut cache, 0, 7, Some(start)), Ok(false));
        assert_eq!(signs(&mut cache, BURST, 7, None), Ok(true));
        assert_eq!(signs(&mut cache, BURST + 1, 7, Some(start + PACE)), Ok(true));
        assert_eq!(signs(&mut cache, BURST + 2, 7, Some(start + PACE)), Err(Failure::Truncated));
    }

    #[test]
    fn a_signature_is_renewed_when_it_is_old_or_the_clock_went_back() {
        let mut cache = SignatureCache::new(1 << 20);
        for (now, expected) in [(100, true), (99 + REUSE, false), (100 + REUSE, true), (50, true)] {
            assert_eq!(signs(&mut cache, 1, now, None), Ok(expected), "at {now}");
        }
    }
}
