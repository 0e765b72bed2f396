//! Leader election with a Lease (`coordination.k8s.io/v1`). Only the leader writes.
//!
//! A *term* is one uninterrupted period as the leader. The *record* is the holder and the timestamps in the Lease.
//!
//! ```text
//!                 record unchanged for its duration, or given up
//!        ┌──────────────────────────────────────────────────────┐
//!        │                                                      ▼
//!    Follower ◄────────── somebody else holds it ─────────── Holder ──┐ renewed every `retry`
//!        ▲                                                      │ ▲   │
//!        │                                                      │ └───┘
//!        └────────── Unknown ◄──── not renewed by `renew_deadline`
//! ```
//!
//! # Invariants
//!
//! * Clocks of two machines are never compared. A follower takes over once the record has been unchanged for its
//!   duration by the follower's own monotonic clock, whatever times the record contains.
//! * The holder stops being the holder `renew_deadline` after the *start* of its last successful renewal. That is
//!   before anybody else can take over: they saw the renewal later than it started, and wait longer. [`Term`] holds
//!   this deadline and is checked before each request, so a slow loop does no harm.
//! * `resourceVersion` is the fence: if two replicas take over at once, the second is refused. A holder whose renewal
//!   is refused reads the lease before it gives up: an earlier renewal that timed out may have been carried out.
//! * A replica that is not fully synced leaves the lease to others ([`Stage`]).
//! * The monotonic clock does not advance while a machine is suspended. So a term also ends by the wall clock; setting
//!   that forward costs at most one round without writing.
//!
//! The identity must be unique to the process ([`unique`]): a reused one counts as the same holder, which does not wait
//! for the end of the lease. Pod name and process id are not enough: a `StatefulSet` pod that was force-deleted on an
//! unreachable node keeps running next to its successor, which has the same name, and both are process 1.

mod election;

use std::{
    hash::{BuildHasher, RandomState},
    time::{Duration, SystemTime},
};

use kube::Client;
use mcdns_model::Timestamp;
use tokio::{
    sync::{oneshot, watch},
    task::JoinHandle,
    time::Instant,
};

pub(crate) use self::election::Lease;
use self::election::{Election, Round};
use crate::host::Host;

/// The maximum lease duration. Followers never wait longer, so that a mistaken value of an hour does not stop writes
/// for an hour. A leader therefore must not rely on a longer duration.
pub(crate) const LONGEST_DURATION: Duration = mcdns_config::LONGEST_LEASE;

/// How long releasing the lease may take. After that the process goes on, and the others wait until the lease expires.
const RELEASE_LIMIT: Duration = Duration::from_secs(3);

/// How far this replica's initial sync has progressed, which decides what it can write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// The host is not listed yet. The replica writes nothing, and does not acquire the lease.
    Shut,
    /// The host is listed, so the replica can write objects that do not depend on members. It acquires the lease only
    /// if no other replica has done so for a full lease duration.
    Listed,
    /// The initial sync is complete, and the replica can write everything.
    Open,
}

/// The Lease to compete for, and the timing of the election.
#[derive(Debug, Clone)]
pub struct LeaseOptions {
    /// Namespace of the Lease: the system namespace.
    pub namespace: String,
    /// Name of the Lease.
    pub name: String,
    /// The holder identity, which must be unique to this process; see [`unique`].
    pub identity: String,
    /// Time without a renewal after which others take over. Whole seconds.
    pub duration: Duration,
    /// Time without a renewal after which the holder stops writing. Less than `duration`.
    pub renew_deadline: Duration,
    /// Time between two rounds, for the holder and for followers.
    pub retry: Duration,
    /// The progress of the initial sync.
    pub stage: watch::Receiver<Stage>,
}

impl LeaseOptions {
    /// Options for a fully synced replica, with the timing of Kubernetes' own controllers: 15 s, 10 s and 2 s.
    pub fn new(namespace: impl Into<String>, identity: impl Into<String>) -> Self {
        Self {
            namespace: namespace.into(),
            name: "mcdns".to_owned(),
            identity: identity.into(),
            duration: Duration::from_secs(15),
            renew_deadline: Duration::from_secs(10),
            retry: Duration::from_secs(2),
            stage: watch::channel(Stage::Open).1,
        }
    }
}

/// Who may write.
#[derive(Debug, Clone, PartialEq)]
pub enum Leadership {
    /// This replica may write, within the term.
    Holder {
        /// Since when (`acquireTime`).
        since: Timestamp,
        /// Number of times the lease has changed hands (`leaseTransitions`).
        transitions: i64,
        /// Counts the terms of this process. Even a brief expiry starts a new term, so callers can detect that they may
        /// have missed another leader's writes.
        epoch: u64,
        /// When the term ends unless it is renewed.
        term: Term,
    },
    /// Another replica may write.
    Follower {
        /// The holder; `None` if nobody holds the lease.
        holder: Option<String>,
    },
    /// The holder is unknown, for this reason. This replica does not write.
    Unknown(String),
}

/// Until when writing is allowed. It is a deadline, so it expires even if nothing updates it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Term {
    monotonic: Instant,
    wall: SystemTime,
}

impl Term {
    /// A term of `length` that began at `start`, which must not be later than now.
    pub fn starting(start: Instant, length: Duration) -> Self {
        let left = (start + length).saturating_duration_since(Instant::now());
        Self { monotonic: start + length, wall: SystemTime::now() + left }
    }

    /// The time left; `None` if the term is over.
    pub fn left(&self) -> Option<Duration> {
        let by_wall = self.wall.duration_since(SystemTime::now()).ok()?;
        let left = self.monotonic.checked_duration_since(Instant::now())?;
        // The monotonic clock may stand still and the wall clock may be set back, so the shorter time counts.
        Some(left.min(by_wall)).filter(|left| !left.is_zero())
    }
}

impl Leadership {
    /// How long writing is still allowed; `None` if it is not.
    pub fn may_write(&self) -> Option<Duration> {
        match self {
            Self::Holder { term, .. } => term.left(),
            Self::Follower { .. } | Self::Unknown(_) => None,
        }
    }

    /// The number of the term in which writing is allowed now; `None` if it is not.
    pub fn epoch(&self) -> Option<u64> {
        match self {
            Self::Holder { epoch, term, .. } => term.left().map(|_| *epoch),
            Self::Follower { .. } | Self::Unknown(_) => None,
        }
    }
}

/// The running loop. Dropping it ends the loop without releasing the lease, like a crash.
pub struct LeaseHandle {
    /// Who may write now.
    pub leadership: watch::Receiver<Leadership>,
    release: Option<oneshot::Sender<()>>,
    task: JoinHandle<()>,
}

/// An identity that no other process has: the name and a random number, as in client-go's leader election.
pub fn unique(name: &str) -> String {
    let mut octets = [0; 16];
    if let Err(error) = getrandom::fill(&mut octets) {
        // Fall back to the standard library's hash seed, which has fewer random bits.
        tracing::debug!(%error, "the system has no random numbers");
        octets[..8].copy_from_slice(&RandomState::new().hash_one(SystemTime::now()).to_be_bytes());
    }
    format!("{name}_{}", data_encoding::HEXLOWER.encode(&octets))
}

/// Starts to compete for the lease.
pub fn spawn(client: Client, options: LeaseOptions) -> LeaseHandle {
    let (publish, leadership) = watch::channel(Leadership::Unknown("the lease has not been read yet".to_owned()));
    let (release, released) = oneshot::channel();
    let stage = options.stage.clone();
    let election = Election::new(Host::new(client), options);
    let task = tokio::spawn(compete(election, stage, publish, released));
    LeaseHandle { leadership, release: Some(release), task }
}

impl LeaseHandle {
    /// Releases the lease, so that another replica may write at once. Stop the writer first.
    pub async fn release(mut self) {
        if let Some(release) = self.release.take() {
            // An error means that the loop has already ended.
            let _ = release.send(());
        }
        let _ = tokio::time::timeout(RELEASE_LIMIT, &mut self.task).await;
    }
}

impl Drop for LeaseHandle {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn compete(
    mut election: Election,
    mut stage: watch::Receiver<Stage>,
    publish: watch::Sender<Leadership>,
    mut released: oneshot::Receiver<()>,
) {
    loop {
        stage.mark_unchanged();
        // A round may take as long as a request, and a release cannot wait for that.
        let round = tokio::select! {
            round = election.round() => round,
            _ = &mut released => break,
        };
        let Round { leadership, next } = round;
        announce(&publish, &leadership);
        let end = election.term_ends().filter(|end| *end < next);
        if let Some(end) = end {
            tokio::select! {
                () = tokio::time::sleep_until(end) => {}
                _ = &mut released => break,
            }
            announce(&publish, &Leadership::Unknown("the lease could not be renewed in time".to_owned()));
        }
        tokio::select! {
            () = tokio::time::sleep_until(next) => {}
            // The sync has progressed, so this replica may now be allowed to acquire the lease.
            Ok(()) = stage.changed() => {}
            _ = &mut released => break,
        }
    }
    // Bypass `announce`, which would warn that the lease was lost.
    publish.send_replace(Leadership::Unknown("the lease was released".to_owned()));
    election.release().await;
}

fn announce(publish: &watch::Sender<Leadership>, next: &Leadership) {
    let before = publish.send_replace(next.clone());
    match (&before, next) {
        (Leadership::Holder { epoch: before, .. }, Leadership::Holder { epoch, .. }) if before != epoch => {
            tracing::warn!("leader lease renewed after a brief expiry; writes resumed");
        }
        (Leadership::Holder { .. }, Leadership::Holder { .. }) => {}
        (_, Leadership::Holder { transitions, .. }) => {
            tracing::info!(transitions, "leader lease acquired; writes enabled");
        }
        (Leadership::Holder { .. }, _) => {
            tracing::warn!("leader lease lost; writes stopped");
        }
        (Leadership::Follower { holder: before }, Leadership::Follower { holder }) if before != holder => {
            tracing::info!(holder = holder.as_deref(), "another replica is the leader");
        }
        (Leadership::Unknown(before), Leadership::Unknown(reason)) if before != reason => {
            tracing::warn!(reason, "the current leader is unknown");
        }
        _ => {}
    }
}
