//! Shares a provider's token bucket among zones, by urgency.
//!
//! A zone claims tokens for its queued changes, and is granted what the claims ahead of it leave. Nothing here waits.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use mcdns_backoff::Backoff;
use mcdns_dns::OwnerName;
use mcdns_plan::{RateLimit, Urgency};
use tokio::time::Instant;

/// A claim that is not repeated for this long holds up no other.
const CLAIM_TTL: Duration = Duration::from_secs(1);
/// An urgency that got nothing for this long goes first with one small batch.
const MAX_WAIT: Duration = Duration::from_secs(30);
/// The pauses of an urgency whose batches the provider throttles.
const PAUSES: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(4) };

/// The token bucket for the changes of one account.
#[derive(Debug)]
pub struct Budget(Mutex<Bucket>);

#[derive(Debug)]
struct Bucket {
    limit: RateLimit,
    full_at: Instant,
    /// Tokens of batches in flight.
    granted: u64,
    /// By publisher, apex and urgency.
    claims: BTreeMap<(String, OwnerName, Urgency), Claim>,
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
    repeated: Instant,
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
        Self(Mutex::new(Bucket { limit, full_at: now, granted: 0, claims: BTreeMap::new(), classes }))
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
        // Leases spend beyond what is granted, so the bucket can be a second in debt.
        let empty = now + bucket.limit.refill_time(bucket.limit.capacity.into()) + Duration::from_secs(1);
        bucket.full_at = empty.min(bucket.full_at.max(now) + bucket.limit.refill_time(tokens.into()));
    }

    /// Replaces the claims of a zone, and grants tokens to the first of them if there are enough.
    pub(crate) fn claim(&self, publisher: &str, apex: &OwnerName, demands: [Option<Demand>; 4]) -> Option<Grant<'_>> {
        let (mut bucket, now) = (self.lock(), Instant::now());
        let key = |urgency| (publisher.to_owned(), apex.clone(), urgency);
        for (urgency, demand) in Urgency::ALL.into_iter().zip(demands) {
            let earlier = bucket.claims.remove(&key(urgency)).filter(|claim| now < claim.repeated + MAX_WAIT);
            let since = earlier.map_or(now, |claim| claim.since);
            bucket.claims.extend(demand.map(|demand| (key(urgency), Claim { demand, since, repeated: now })));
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

impl Bucket {
    /// What a zone may send now.
    fn share(&self, publisher: &str, apex: &OwnerName, now: Instant) -> Option<(Urgency, u64)> {
        // Smaller batches would use up the provider's limit on requests.
        let least = |demand: Demand| demand.total.min((self.limit.per_second / 2).into()).max(demand.first);
        let mut line = Vec::new();
        for ((name, zone, urgency), claim) in &self.claims {
            let class = self.classes[*urgency as usize];
            if now < claim.repeated + CLAIM_TTL {
                // Starved claims have no rank, which sorts first.
                let rank = (now < class.served.max(claim.since) + MAX_WAIT).then_some(*urgency);
                line.push((rank, claim, *urgency, name == publisher && zone == apex && class.paused_until <= now));
            }
        }
        line.sort_by_key(|(rank, claim, ..)| (*rank, claim.since));
        let position = line.iter().position(|(.., is_own)| *is_own)?;
        let (rank, claim, urgency, _) = line[position];
        let ahead = line[..position].iter().map(|(other, claim, ..)| {
            if other.is_some() && *other < rank { claim.demand.total } else { least(claim.demand) }
        });
        let spent = self.full_at.saturating_duration_since(now).saturating_mul(self.limit.per_second);
        let taken = spent.as_secs() + u64::from(spent.subsec_nanos() > 0) + self.granted + ahead.sum::<u64>();
        let usable = self.limit.capacity - rank.map_or(0, |urgency| self.limit.reserve(urgency));
        let free = u64::from(usable).saturating_sub(taken);
        let most = if rank.is_some() { claim.demand.total } else { least(claim.demand) };
        // A change that costs more than its share goes when the bucket is full.
        (free >= least(claim.demand) || taken == 0).then_some((urgency, free.min(most).max(claim.demand.first)))
    }
}

impl Grant<'_> {
    /// Notes the provider's answer. Returns how many batches of this urgency it has throttled in a row.
    pub(crate) fn finish(self, is_throttled: bool) -> u32 {
        let (mut bucket, now) = (self.budget.lock(), Instant::now());
        // Other clients may have emptied the bucket. The limit on requests gives the same error, so a routine batch is
        // no reason to write off the reserve.
        if is_throttled && self.urgency != Urgency::Routine {
            let missing = u64::from(bucket.limit.capacity).saturating_sub(self.tokens / 2);
            bucket.full_at = bucket.full_at.max(now + bucket.limit.refill_time(missing));
        }
        let class = &mut bucket.classes[self.urgency as usize];
        if is_throttled {
            class.paused_until = now + PAUSES.delay(class.throttled);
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
