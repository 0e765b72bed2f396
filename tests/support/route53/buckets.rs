//! The rate limits of the fake Route 53, as token buckets (Route 53 Developer Guide, "Throttling for Amazon Route 53
//! API requests").
//!
//! Where that page is unclear, the fake is strict: a batch that is rejected as invalid still uses up tokens.

use std::{collections::BTreeMap, time::Instant};

/// AWS's default buckets: name, capacity, and tokens added per second. Other API actions need no entry, because their
/// limits equal that of the shared `requests` bucket.
pub(super) const AWS: [(&str, u32, f64); 4] =
    [("requests", 50, 10.0), ("changes", 1500, 100.0), ("CreateHealthCheck", 50, 0.5), ("DeleteHealthCheck", 15, 3.0)];

/// Buckets by name. An action without a bucket is not limited.
#[derive(Default)]
pub(super) struct Buckets(BTreeMap<&'static str, Bucket>);

struct Bucket {
    capacity: f64,
    per_second: f64,
    tokens: f64,
    at: Instant,
}

impl Buckets {
    /// Replaces a bucket by a full one.
    pub(super) fn set(&mut self, name: &'static str, capacity: u32, per_second: f64) {
        let capacity = f64::from(capacity);
        self.0.insert(name, Bucket { capacity, per_second, tokens: capacity, at: Instant::now() });
    }

    /// Takes the tokens if the bucket has all of them.
    pub(super) fn take(&mut self, name: &str, tokens: u32, now: Instant) -> bool {
        let Some(bucket) = self.0.get_mut(name) else { return true };
        let refill = now.duration_since(bucket.at).as_secs_f64() * bucket.per_second;
        let left = bucket.capacity.min(bucket.tokens + refill) - f64::from(tokens);
        if left >= 0.0 {
            (bucket.tokens, bucket.at) = (left, now);
        }
        left >= 0.0
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_bucket_refills_up_to_its_capacity() {
        let mut buckets = Buckets::default();
        buckets.set("changes", 1500, 100.0);
        let start = Instant::now();
        let steps =
            [(0, 1000, true), (0, 501, false), (1, 600, true), (1, 1, false), (99, 1501, false), (99, 1500, true)];
        for (second, tokens, is_taken) in steps {
            assert_eq!(buckets.take("changes", tokens, start + Duration::from_secs(second)), is_taken, "{tokens}");
        }
    }
}
