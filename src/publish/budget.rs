//! Rate-limits the changes of all zones of a provider account with one token bucket. No function here blocks.
//!
//! The *urgency* of a change is its priority: failovers of global, regional and availability zone names, in that order,
//! and then routine changes. A zone registers a *claim* for the tokens that its queued changes of each urgency need.
//! The zone is granted the tokens that remain after the claims of higher priority.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use mcdns_backoff::Backoff;
use mcdns_dns::OwnerName;
use mcdns_model::collections::{SortedMap, StableSort as _};
use mcdns_plan::{RateLimit, Urgency};
use tokio::time::Instant;

/// A claim that is not renewed within this time no longer delays other claims.
const CLAIM_TTL: Duration = Duration::from_secs(1);
/// After this long without tokens, the changes of an urgency go first for one small batch.
const MAX_WAIT: Duration = Duration::from_secs(30);
/// The backoff for an urgency whose batches the provider throttles.
const THROTTLE_BACKOFF: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(4) };

/// The token bucket for the changes of one account.
#[derive(Debug)]
pub struct Budget(Mutex<Bucket>);

#[derive(Debug)]
struct Bucket {
    limit: RateLimit,
    full_at: Instant,
    /// Tokens of batches in flight.
    granted: u64,
    /// The waiting claims, keyed by publisher, zone apex and urgency.
    claims: SortedMap<(String, OwnerName, Urgency), Claim>,
    classes: [Class; 4],
}

/// The state of one urgency.
#[derive(Debug, Clone, Copy)]
struct Class {
    served: Instant,
    paused_until: Instant,
    /// Throttled batches in a row.
    throttled: u32,
}

#[derive(Debug, Clone, Copy)]
struct Claim {
    demand: Demand,
    since: Instant,
    renewed: Instant,
}

/// The cost of a zone's changes of one urgency.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Demand {
    pub(crate) first: u64,
    pub(crate) total: u64,
}

/// Tokens that no other batch gets until this is dropped.
pub(crate) struct Grant<'a> {
    budget: &'a Budget,
    pub(crate) urgency: Urgency,
    pub(crate) tokens: u64,
}

impl Budget {
    /// A full bucket.
    pub fn new(limit: RateLimit) -> Self {
        let now = Instant::now();
        let classes = [Class { served: now, paused_until: now, throttled: 0 }; 4];
        Self(Mutex::new(Bucket { limit, full_at: now, granted: 0, claims: SortedMap::new(), classes }))
    }

    /// The size and rate of the bucket.
    pub fn limit(&self) -> RateLimit {
        self.lock().limit
    }

    /// Lowers the limit: the lowest of all publishers of the account applies.
    pub fn lower(&self, to: RateLimit) {
        let limit = &mut self.lock().limit;
        *limit =
            RateLimit { capacity: limit.capacity.min(to.capacity), per_second: limit.per_second.min(to.per_second) };
    }

    /// Counts the tokens of a request that the provider did not throttle.
    pub fn spend(&self, tokens: u32) {
        let (mut bucket, now) = (self.lock(), Instant::now());
        // Linked sites write a lease record at the provider, which spends tokens without a grant. The bucket can
        // therefore be overdrawn by one second's worth of tokens.
        let empty = now + bucket.limit.refill_time(bucket.limit.capacity.into()) + Duration::from_secs(1);
        bucket.full_at = empty.min(bucket.full_at.max(now) + bucket.limit.refill_time(tokens.into()));
    }

    /// Replaces the claims of a zone, and grants tokens to its claim of highest priority. Returns `None` if there are
    /// too few tokens.
    pub(crate) fn claim(&self, publisher: &str, apex: &OwnerName, demands: [Option<Demand>; 4]) -> Option<Grant<'_>> {
        let (mut bucket, now) = (self.lock(), Instant::now());
        let key = |urgency| (publisher.to_owned(), apex.clone(), urgency);
        for (urgency, demand) in Urgency::ALL.into_iter().zip(demands) {
            let earlier = bucket.claims.remove(&key(urgency)).filter(|claim| now < claim.renewed + MAX_WAIT);
            let since = earlier.map_or(now, |claim| claim.since);
            bucket.claims.extend(demand.map(|demand| (key(urgency), Claim { demand, since, renewed: now })));
        }
        let (urgency, tokens) = bucket.share(publisher, apex, now)?;
        if let Some(claim) = bucket.claims.remove(&key(urgency)).filter(|claim| claim.demand.total > tokens) {
            bucket.claims.insert(key(urgency), Claim { since: now, ..claim });
        }
        bucket.classes[urgency as usize].served = now;
        bucket.granted += tokens;
        Some(Grant { budget: self, urgency, tokens })
    }

    fn lock(&self) -> MutexGuard<'_, Bucket> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The cost of a batch that is worth a request at any time: half a second's worth of tokens. Many smaller batches would
/// use up the provider's limit on requests.
pub(crate) fn full_batch(limit: RateLimit) -> u64 {
    (limit.per_second / 2).into()
}

impl Bucket {
    /// The urgency that a zone may send now, and its number of tokens.
    fn share(&self, publisher: &str, apex: &OwnerName, now: Instant) -> Option<(Urgency, u64)> {
        let min_grant = |demand: Demand| demand.total.min(full_batch(self.limit)).max(demand.first);
        let mut queue = Vec::new();
        for ((name, zone, urgency), claim) in &self.claims {
            let class = self.classes[*urgency as usize];
            if now < claim.renewed + CLAIM_TTL {
                // A claim that has waited for `MAX_WAIT` gets the rank `None`, which sorts first.
                let rank = (now < class.served.max(claim.since) + MAX_WAIT).then_some(*urgency);
                queue.push((rank, claim, *urgency, name == publisher && zone == apex && class.paused_until <= now));
            }
        }
        queue.stable_sort_by_key(|(rank, claim, ..)| (*rank, claim.since));
        let position = queue.iter().position(|(.., is_own)| *is_own)?;
        let (rank, claim, urgency, _) = queue[position];
        let ahead = queue[..position].iter().map(|(other, claim, ..)| {
            if other.is_some() && *other < rank { claim.demand.total } else { min_grant(claim.demand) }
        });
        let spent = self.full_at.saturating_duration_since(now).saturating_mul(self.limit.per_second);
        let taken = spent.as_secs() + u64::from(spent.subsec_nanos() > 0) + self.granted + ahead.sum::<u64>();
        let usable = self.limit.capacity - rank.map_or(0, |urgency| self.limit.reserve(urgency));
        let free = u64::from(usable).saturating_sub(taken);
        let max_grant = if rank.is_some() { claim.demand.total } else { min_grant(claim.demand) };
        // A change that costs more than the tokens that its urgency may use is sent when the bucket is full.
        (free >= min_grant(claim.demand) || taken == 0)
            .then_some((urgency, free.min(max_grant).max(claim.demand.first)))
    }
}

impl Grant<'_> {
    /// Records the provider's response. Returns how many batches of this urgency it has throttled in a row.
    pub(crate) fn finish(self, is_throttled: bool) -> u32 {
        let (mut bucket, now) = (self.budget.lock(), Instant::now());
        // Throttling suggests that other clients have used the account's tokens, so lower the local estimate. Routine
        // batches are exempt: they may only have hit the request rate limit, which gives the same error, and the tokens
        // reserved for failovers may still be there.
        if is_throttled && self.urgency != Urgency::Routine {
            let missing = u64::from(bucket.limit.capacity).saturating_sub(self.tokens / 2);
            bucket.full_at = bucket.full_at.max(now + bucket.limit.refill_time(missing));
        }
        let class = &mut bucket.classes[self.urgency as usize];
        if is_throttled {
            class.paused_until = now + THROTTLE_BACKOFF.delay(class.throttled);
        }
        class.throttled = if is_throttled { class.throttled.saturating_add(1) } else { 0 };
        class.throttled
    }
}

impl Drop for Grant<'_> {
    fn drop(&mut self) {
        self.budget.lock().granted -= self.tokens;
    }
}
