//! One round of leader election: read the Lease, check its expiry by the local clock, then acquire, renew or wait.
//!
//! A *term* is one uninterrupted period as the leader. Each renewal extends it.

use std::{
    hash::{BuildHasher, RandomState},
    time::Duration,
};

use mcdns_crds::{Metadata, resources::LEASES};
use mcdns_model::{Timestamp, check::causes};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tokio::time::Instant;

use super::{LONGEST_DURATION, Leadership, LeaseOptions, RELEASE_LIMIT, Stage, Term};
use crate::{
    host::{ApiError, ApiPath, Host, parse},
    objects::Object,
    time::now_micros,
};

pub(crate) type Lease = Object<LeaseSpec>;

/// The `spec` of a Lease.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct LeaseSpec {
    /// Empty if the Lease was released.
    pub(crate) holder_identity: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    acquire_time: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    renew_time: Option<String>,
    lease_duration_seconds: u64,
    lease_transitions: i64,
    /// Written back as they are.
    #[serde(flatten)]
    unknown: Map<String, Value>,
}

/// The result of a round.
pub(super) struct Round {
    pub(super) leadership: Leadership,
    /// When the next round begins.
    pub(super) next: Instant,
}

/// The last observed Lease (`None` if absent), and the local time at which that version was first observed.
struct ObservedLease {
    lease: Option<Lease>,
    since: Instant,
}

pub(super) struct Election {
    host: Host,
    options: LeaseOptions,
    seen: Option<ObservedLease>,
    term: Option<Term>,
    /// Number of the current or last term.
    epoch: u64,
    jitter: RandomState,
    rounds: u64,
}

impl Election {
    pub(super) fn new(host: Host, options: LeaseOptions) -> Self {
        Self { host, options, seen: None, term: None, epoch: 0, jitter: RandomState::new(), rounds: 0 }
    }

    /// When the term ends by the monotonic clock, if there is one.
    pub(super) fn term_ends(&self) -> Option<Instant> {
        self.term.as_ref().filter(|term| term.left().is_some()).map(|term| term.monotonic)
    }

    pub(super) async fn round(&mut self) -> Round {
        self.rounds += 1;
        let started = Instant::now();
        let held = self.term.is_some_and(|term| term.left().is_some());
        // A holder need not read first: it knows the version that it wrote itself.
        let known = self.seen.as_ref().filter(|_| held).and_then(|seen| seen.lease.clone());
        let outcome = match self.attempt(known, started).await {
            // The usual cause is an earlier renewal that succeeded but whose response was lost, so the term continues.
            // If another replica holds the Lease, the current term still ends before that replica may write.
            Err(ApiError::Conflict { .. }) => self.attempt(None, Instant::now()).await,
            outcome => outcome,
        };
        let leadership = outcome.unwrap_or_else(|error| self.failed(&error));
        Round { leadership, next: started + self.pause() }
    }

    /// The leadership after a failed round: a leader remains the leader until its term ends.
    fn failed(&self, error: &ApiError) -> Leadership {
        match (&self.term, &self.seen) {
            (Some(term), Some(ObservedLease { lease: Some(lease), .. })) if term.left().is_some() => {
                tracing::warn!(error = causes(error), "the lease could not be renewed");
                holder(lease, *term, self.epoch)
            }
            _ => Leadership::Unknown(causes(error)),
        }
    }

    /// The time until the next round: `retry` plus up to 20% of jitter, so that replicas do not act in lockstep.
    fn pause(&self) -> Duration {
        let share = self.jitter.hash_one(self.rounds) % 200;
        self.options.retry.mul_f64(1.0 + f64::from(u32::try_from(share).unwrap_or(0)) / 1000.0)
    }

    /// One attempt, based on the `known` lease, or on a fresh reading if there is none.
    async fn attempt(&mut self, known: Option<Lease>, started: Instant) -> Result<Leadership, ApiError> {
        let lease = match known {
            Some(lease) => Some(lease),
            None => match self.host.read(self.api_path(), self.limit()).await {
                Ok(lease) => Some(lease),
                Err(ApiError::NotFound) => None,
                Err(error) => return Err(error),
            },
        };
        // Expiry counts from the response, not from the request, because the holder may have renewed in between.
        self.observe(lease.as_ref(), Instant::now());
        let holder = lease.as_ref().map_or_default(|lease| lease.spec.holder_identity.clone());
        let is_holder = holder == self.options.identity;
        if !is_holder {
            self.term = None;
        }
        if !is_holder && !self.may_acquire(holder.is_empty()) {
            return Ok(Leadership::Follower { holder: Some(holder).filter(|holder| !holder.is_empty()) });
        }
        match lease {
            Some(lease) => self.acquire_or_renew(lease, is_holder, started).await,
            None => self.create(started).await,
        }
    }

    /// Whether this replica may acquire the Lease: it was released, or is unchanged for its duration by the local
    /// clock. A replica that is not fully synced waits longer, so that a synced replica wins.
    fn may_acquire(&self, released: bool) -> bool {
        let Some(seen) = &self.seen else { return false };
        let seconds = seen.lease.as_ref().map(|lease| lease.spec.lease_duration_seconds).filter(|seconds| *seconds > 0);
        let duration = seconds.map_or(self.options.duration, Duration::from_secs).min(LONGEST_DURATION);
        let over = if released { Duration::ZERO } else { duration };
        let free = seen.since.elapsed().checked_sub(over);
        free.is_some_and(|free| match *self.options.stage.borrow() {
            Stage::Shut => false,
            Stage::Listed => free >= self.options.duration,
            Stage::Open => true,
        })
    }

    fn observe(&mut self, lease: Option<&Lease>, at: Instant) {
        let unchanged = self.seen.as_ref().is_some_and(|seen| seen.lease.as_ref().map(record) == lease.map(record));
        let since = self.seen.as_ref().filter(|_| unchanged).map_or(at, |seen| seen.since);
        self.seen = Some(ObservedLease { lease: lease.cloned(), since });
    }

    async fn create(&mut self, started: Instant) -> Result<Leadership, ApiError> {
        self.term = None;
        self.seen = None;
        let now = now_micros();
        let spec = LeaseSpec {
            holder_identity: self.options.identity.clone(),
            acquire_time: Some(now.clone()),
            renew_time: Some(now),
            lease_duration_seconds: self.options.duration.as_secs(),
            ..LeaseSpec::default()
        };
        let metadata = Metadata::named(&self.options.namespace, &self.options.name);
        let lease = json!({"apiVersion": LEASES.api_version, "kind": LEASES.kind, "metadata": metadata, "spec": spec});
        let written = self.host.create(self.api_path(), &lease, self.limit()).await?;
        Ok(self.held(parse(written)?, started))
    }

    /// Acquires or renews the Lease, preserving unknown fields.
    async fn acquire_or_renew(
        &mut self,
        mut lease: Lease,
        is_holder: bool,
        started: Instant,
    ) -> Result<Leadership, ApiError> {
        let now = now_micros();
        let spec = &mut lease.spec;
        if !is_holder {
            spec.acquire_time = Some(now.clone());
            spec.holder_identity.clone_from(&self.options.identity);
            spec.lease_transitions = spec.lease_transitions.saturating_add(1);
        }
        spec.lease_duration_seconds = self.options.duration.as_secs();
        spec.renew_time = Some(now);
        match self.host.replace(self.api_path(), &json!(lease), self.limit()).await {
            Ok(written) => Ok(self.held(parse(written)?, started)),
            // The Lease was deleted, so the first replica to create it wins.
            Err(ApiError::NotFound) => self.create(started).await,
            Err(error) => Err(error),
        }
    }

    fn held(&mut self, written: Lease, started: Instant) -> Leadership {
        if self.term.is_none_or(|term| term.left().is_none()) {
            self.epoch += 1;
        }
        let term = Term::starting(started, self.options.renew_deadline);
        self.term = Some(term);
        let leadership = holder(&written, term, self.epoch);
        self.seen = Some(ObservedLease { lease: Some(written), since: started });
        leadership
    }

    /// Releases the lease if this replica holds it, so that others can take it at once.
    pub(super) async fn release(mut self) {
        let Some(lease) = self.seen.take().and_then(|seen| seen.lease).filter(|_| self.term.is_some()) else { return };
        let mut outcome = self.clear_holder(lease).await;
        if matches!(outcome, Err(ApiError::Conflict { .. })) {
            // Shutdown may have cancelled a renewal that the server still applied. Retry with the current version.
            outcome = match self.host.read(self.api_path(), RELEASE_LIMIT / 3).await {
                Ok(lease) => self.clear_holder(lease).await,
                Err(error) => Err(error),
            };
        }
        match outcome {
            Ok(()) => tracing::info!("the lease was released"),
            Err(error) => tracing::warn!(error = causes(&error), "the lease could not be released; it will expire"),
        }
    }

    async fn clear_holder(&self, mut lease: Lease) -> Result<(), ApiError> {
        if lease.spec.holder_identity != self.options.identity {
            return Ok(());
        }
        lease.spec.holder_identity.clear();
        lease.spec.lease_duration_seconds = 1;
        lease.spec.renew_time = Some(now_micros());
        self.host.replace(self.api_path(), &json!(lease), RELEASE_LIMIT / 3).await?;
        Ok(())
    }

    fn api_path(&self) -> ApiPath<'_> {
        ApiPath::object(LEASES, &self.options.namespace, &self.options.name)
    }

    /// The request timeout, which allows two attempts before the renew deadline.
    fn limit(&self) -> Duration {
        let left = self.term.and_then(|term| term.left());
        let share = self.options.renew_deadline / 2;
        left.map_or(share, |left| left.min(share))
    }
}

/// The fields that change when the Lease is renewed or acquired. Other edits do not postpone its expiry.
fn record(Lease { spec, .. }: &Lease) -> (&str, Option<&str>, Option<&str>, i64) {
    (&spec.holder_identity, spec.renew_time.as_deref(), spec.acquire_time.as_deref(), spec.lease_transitions)
}

fn holder(Lease { spec, .. }: &Lease, term: Term, epoch: u64) -> Leadership {
    let since = spec.acquire_time.as_deref().unwrap_or_default().parse::<jiff::Timestamp>();
    Leadership::Holder {
        since: Timestamp(since.map_or(0, jiff::Timestamp::as_millisecond)),
        transitions: spec.lease_transitions,
        epoch,
        term,
    }
}
