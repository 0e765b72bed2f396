//! A per-responder cache of DNSSEC signatures.

use std::{collections::HashMap, sync::Arc};

/// How long a signature is reused, in seconds. It stays valid for at least twice as long.
const REUSE: u64 = 12 * 3600;
/// The estimated bytes that an entry takes in addition to its key and its signatures.
const OVERHEAD: usize = 160;

/// The RDATA of the RRSIG records of one RRset.
pub(super) type Signatures = Arc<[Box<[u8]>]>;

/// A cache of two generations. When the young generation is full, it replaces the old generation. A hit in the old
/// generation moves the entry to the young generation.
#[derive(Debug)]
pub(super) struct SignatureCache {
    young: HashMap<Box<[u8]>, CachedSignatures>,
    old: HashMap<Box<[u8]>, CachedSignatures>,
    /// Bytes in the young generation, and their limit.
    bytes: usize,
    capacity: usize,
}

#[derive(Debug)]
struct CachedSignatures {
    signatures: Signatures,
    signed_at: u64,
}

impl SignatureCache {
    /// A cache that takes up to twice `capacity` bytes.
    pub(super) fn new(capacity: usize) -> Self {
        Self { young: HashMap::new(), old: HashMap::new(), bytes: 0, capacity }
    }

    /// Returns the signatures for `key`, and calls `sign` if there are no recent ones.
    pub(super) fn get<E>(
        &mut self,
        key: &[u8],
        now: u64,
        sign: impl FnOnce() -> Result<Vec<Box<[u8]>>, E>,
    ) -> Result<Signatures, E> {
        let is_recent = |entry: &CachedSignatures| (entry.signed_at..entry.signed_at + REUSE).contains(&now);
        if let Some(entry) = self.young.get(key).filter(|entry| is_recent(entry)) {
            return Ok(Arc::clone(&entry.signatures));
        }
        let entry = match self.old.remove(key).filter(is_recent) {
            Some(entry) => entry,
            None => CachedSignatures { signatures: sign()?.into(), signed_at: now },
        };
        if self.bytes >= self.capacity {
            (self.old, self.bytes) = (std::mem::take(&mut self.young), 0);
        }
        let signatures = Arc::clone(&entry.signatures);
        self.bytes += OVERHEAD + key.len() + signatures.iter().map(|signature| signature.len()).sum::<usize>();
        self.young.insert(key.into(), entry);
        Ok(signatures)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// True if the key had to be signed.
    fn signs(cache: &mut SignatureCache, key: u32, now: u64) -> Result<bool, ()> {
        let mut was_called = false;
        cache.get(&key.to_be_bytes(), now, || {
            was_called = true;
            Ok::<_, ()>(vec![Box::new([0; 100])])
        })?;
        Ok(was_called)
    }

    #[test]
    fn a_flood_uses_bounded_memory_and_keeps_recently_used_entries() {
        let mut cache = SignatureCache::new(26_400);
        assert_eq!(signs(&mut cache, 0, 0), Ok(true));
        for key in 1..5000 {
            assert_eq!(signs(&mut cache, key, 0), Ok(true));
            if key % 50 == 0 {
                assert_eq!(signs(&mut cache, 0, 0), Ok(false));
            }
            assert!(cache.young.len() + cache.old.len() <= 200);
        }
    }

    #[test]
    fn a_signature_is_renewed_when_it_is_old_or_the_clock_went_back() {
        let mut cache = SignatureCache::new(1 << 20);
        for (now, expected) in [(100, true), (99 + REUSE, false), (100 + REUSE, true), (50, true)] {
            assert_eq!(signs(&mut cache, 1, now), Ok(expected), "at {now}");
        }
    }
}
