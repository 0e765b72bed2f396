//! Keeps the calls of an account within its [quotas](crate::quotas).
//!
//! All publishers of one AWS account share one limiter, which counts every call, including retries, in token buckets.
//! Other clients of the account are invisible to it, so the buckets are estimates, and are reduced when AWS answers
//! `Throttling`.
//!
//! Record changes and calls for the *publishing lease*, the record that says which linked site may write, are served
//! first, in order of arrival. *Background* calls, such as zone listings and status polls, use the remaining capacity.
//! Health checks are also created and deleted only when there is capacity to spare.
//!
//! Route 53 has a separate limit on the number of changed records. The publishing loop waits for that limit
//! (`Account::budget`). This limiter does not, so a backlog of changes cannot delay the renewal of a lease.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::{Instant, sleep};

use crate::{
    quotas::{Kind, Quota},
    settings::Settings,
};

/// The sliding window for `requestsPerSecond`: one second, plus a margin for variations in network delay.
const WINDOW: Duration = Duration::from_millis(1_040);

/// The urgency of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// Reads or replaces the publishing lease of linked sites.
    Lease,
    /// A call that the publishing loop waits for. If it is throttled, the publishing loop decides what to retry.
    Change,
    /// A call that can wait, such as a zone listing or a status poll.
    Background,
}

/// The buckets of an account.
#[derive(Debug)]
pub(crate) struct Limiter {
    inner: Mutex<Inner>,
    /// Serves calls in order of arrival. Only background calls release this lock while they wait.
    queue: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct Inner {
    /// One bucket for each [`Kind`], in the order of its variants.
    buckets: [Bucket; 3],
    /// The `requestsPerSecond` setting.
    max: usize,
    /// The times of the requests within the last `WINDOW`.
    sent: VecDeque<Instant>,
}

#[derive(Debug)]
struct Bucket {
    quota: Quota,
    /// The tokens available at the time `at`; negative if more were spent than the bucket held.
    tokens: f64,
    at: Instant,
    /// Background calls, and the creation or deletion of health checks, wait until this time.
    paused_until: Instant,
}

impl Limiter {
    /// Starts with full buckets.
    pub(crate) fn new(settings: &Settings) -> Self {
        let at = Instant::now();
        let buckets =
            settings.buckets().map(|quota| Bucket { quota, tokens: quota.burst.into(), at, paused_until: at });
        let inner = Inner { buckets, max: usize::MAX, sent: VecDeque::new() };
        let limiter = Self { inner: Mutex::new(inner), queue: tokio::sync::Mutex::default() };
        limiter.lower(settings);
        limiter
    }

    /// Lowers the limits to those in a publisher's settings. Among publishers that share the limiter, the lowest limits
    /// apply.
    pub(crate) fn lower(&self, settings: &Settings) {
        let mut inner = self.lock();
        inner.max = inner.max.min(settings.requests_per_second.map_or(usize::MAX, |max| max as usize));
        for (Bucket { quota, .. }, other) in inner.buckets.iter_mut().zip(settings.buckets()) {
            *quota = Quota { burst: quota.burst.min(other.burst), per_second: quota.per_second.min(other.per_second) };
        }
    }

    /// Waits until a request may be made, and counts it.
    pub(crate) async fn request(&self, urgency: Urgency) {
        loop {
            let guard = self.queue.lock().await;
            let wait = self.lock().take_request(urgency);
            if wait.is_zero() {
                return;
            }
            if urgency != Urgency::Background {
                sleep(wait).await;
                return self.lock().count_request();
            }
            drop(guard);
            sleep(wait).await;
        }
    }

    /// Takes one token from the bucket for this kind of call.
    pub(crate) fn spend(&self, kind: Kind) {
        self.lock().bucket(kind).tokens -= 1.0;
    }

    /// The time until this many health check calls can be made without using the capacity reserved for record changes.
    pub(crate) fn time_until_spare(&self, kind: Kind, calls: usize) -> Duration {
        let mut inner = self.lock();
        let request = inner.time_until_request(Urgency::Background);
        let bucket = inner.bucket(kind);
        bucket.time_until(calls).max(bucket.paused_until - bucket.at).max(request)
    }

    /// The time that this many calls take from a full bucket.
    pub(crate) fn time_from_full(&self, kind: Kind, calls: usize) -> Duration {
        let mut inner = self.lock();
        let bucket = inner.bucket(kind);
        Bucket { tokens: bucket.quota.burst.into(), ..*bucket }.time_until(calls)
    }

    /// Backs off after a throttled or failed call: sets `paused_until`, and halves the tokens, because other clients of
    /// the account may have used some.
    pub(crate) fn pause(&self, kind: Kind, pause: Duration) {
        let mut inner = self.lock();
        let bucket = inner.bucket(kind);
        bucket.tokens = bucket.tokens.min(bucket.tokens / 2.0);
        bucket.paused_until = bucket.paused_until.max(bucket.at + pause);
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    /// A bucket, refilled until now.
    fn bucket(&mut self, kind: Kind) -> &mut Bucket {
        let (bucket, now) = (&mut self.buckets[kind as usize], Instant::now());
        let refill = (now - bucket.at).as_secs_f64() * bucket.quota.per_second;
        (bucket.tokens, bucket.at) = ((bucket.tokens + refill).min(bucket.quota.burst.into()), now);
        bucket
    }

    /// Counts a request, or returns how long it has to wait.
    fn take_request(&mut self, urgency: Urgency) -> Duration {
        let wait = self.time_until_request(urgency);
        if wait.is_zero() {
            self.count_request();
        }
        wait
    }

    fn count_request(&mut self) {
        self.bucket(Kind::Requests).tokens -= 1.0;
        self.sent.push_back(Instant::now());
    }

    /// Background calls leave a fifth of the bucket, and one request per second, for other calls.
    fn time_until_request(&mut self, urgency: Urgency) -> Duration {
        let now = Instant::now();
        while self.sent.front().is_some_and(|sent| *sent + WINDOW <= now) {
            self.sent.pop_front();
        }
        let Bucket { quota, paused_until, .. } = *self.bucket(Kind::Requests);
        let (max, reserve, earliest) = match urgency {
            Urgency::Background => ((self.max - 1).max(1), quota.burst as usize / 5, paused_until),
            Urgency::Lease | Urgency::Change => (self.max, 0, now),
        };
        let in_window = self.sent.iter().nth_back(max - 1).map_or(now, |sent| *sent + WINDOW);
        self.bucket(Kind::Requests).time_until(1 + reserve).max(earliest.max(in_window) - now)
    }
}

impl Bucket {
    /// The time until this many tokens have accumulated.
    fn time_until(&self, tokens: usize) -> Duration {
        let missing = f64::from(u32::try_from(tokens).unwrap_or(u32::MAX)) - self.tokens;
        Duration::from_secs_f64(missing.max(0.0) / self.quota.per_second)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn settings(section: &Value) -> Settings {
        Settings::read(section).expect("settings")
    }

    /// Measures the virtual time that `work` takes, in tenths of a second.
    async fn tenths(work: impl Future) -> u128 {
        let began = Instant::now();
        work.await;
        (began.elapsed().as_millis() + 50) / 100
    }

    async fn requests(limiter: &Limiter, urgency: Urgency, count: usize) -> u128 {
        tenths(futures::future::join_all((0..count).map(|_| limiter.request(urgency)))).await
    }

    #[tokio::test(start_paused = true)]
    async fn no_second_has_more_than_the_lowest_requests_per_second() {
        let limiter = Limiter::new(&settings(&json!({})));
        limiter.lower(&settings(&json!({"requestsPerSecond": 5})));
        limiter.lower(&settings(&json!({"requestsPerSecond": 9})));
        assert_eq!(requests(&limiter, Urgency::Background, 8).await, 10);
        assert_eq!(requests(&limiter, Urgency::Change, 1).await, 0);
        assert_eq!(requests(&limiter, Urgency::Change, 20).await, 42);
    }

    #[tokio::test(start_paused = true)]
    async fn background_calls_leave_a_reserve_and_only_they_are_paused() {
        let limiter = Limiter::new(&settings(&json!({})));
        assert_eq!(requests(&limiter, Urgency::Background, 60).await, 20);
        limiter.pause(Kind::Requests, Duration::from_secs(3));
        assert_eq!(requests(&limiter, Urgency::Change, 5).await, 0);
        assert_eq!(requests(&limiter, Urgency::Background, 1).await, 30);
    }

    #[tokio::test(start_paused = true)]
    async fn other_calls_do_not_starve_a_lease_request() {
        let limiter = Limiter::new(&settings(&json!({"quotas": {"requests": {"burst": 1, "perSecond": 1}}})));
        let busy = async |urgency| {
            for _ in 0..100 {
                limiter.request(urgency).await;
            }
        };
        let lease = requests(&limiter, Urgency::Lease, 1);
        let ((), (), waited) = tokio::join!(busy(Urgency::Background), busy(Urgency::Change), lease);
        assert!(waited <= 20, "{waited}");
    }

    #[tokio::test(start_paused = true)]
    async fn checks_are_created_every_two_seconds_after_the_burst() {
        let limiter = Limiter::new(&settings(&json!({})));
        (0..50).for_each(|_| limiter.spend(Kind::CreateCheck));
        assert_eq!(limiter.time_until_spare(Kind::CreateCheck, 1), Duration::from_secs(2));
        assert_eq!(limiter.time_from_full(Kind::CreateCheck, 150), Duration::from_secs(200));
    }
}
