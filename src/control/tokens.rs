//! Renews the `ServiceAccount` tokens with which mcdns reads member clusters, after a tenth of their lifetime.
//!
//! The leader uses the current token to request a new token from the member, and stores it in the Secret. The watch of
//! the Secret then builds a new client. While the host is unavailable, each replica requests its own token and keeps it
//! in memory, which the crate `mcdns-sources` implements.
//!
//! ```text
//!   Secret ── annotated? due? ── yes ──► TokenRequest to the member ──► Secret.data.token, mcdns.io/expires
//! ```
//!
//! * `mcdns join` annotates the Secret with the `ServiceAccount` and the expiry time of its token. A Secret without
//!   these annotations belongs to another tool (`kubefedctl join`, for instance) and is never changed.
//! * Only `token` and its annotations are written. The write checks the resource version, so that a token replaced
//!   by a person in the meantime is kept.
//! * A token that does not expire later than the one it replaces is not used.
//! * The old token stays valid until it expires, so nothing breaks while the new one spreads.
//! * Followers replace an expired token too. A leader that started during an outage of the host may have no valid
//!   token, while an older replica has renewed its own in memory.
//! * Tokens are never logged and never part of an error.

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, stream};
use kube::Client;
use mcdns_backoff::Backoff;
use mcdns_crds::{
    MemberToken,
    resources::{CLUSTERS, SECRETS, SERVICE_ACCOUNTS},
};
use mcdns_model::{
    ClusterName, Timestamp,
    check::{Finding, Reason, causes},
};
use serde_json::{Value, json};
use tokio::{sync::watch, time::Instant};

use crate::{
    Leadership, Notice, Recorder, Regarding,
    host::{ApiError, ApiPath, Host},
    objects::{Object, view},
    time,
};

/// Maximum interval between checks of a Secret: less than half of the shortest token lifetime, because the Secret may
/// be replaced at any time.
const LEADER_INTERVAL: Duration = Duration::from_mins(3);
/// Time between searches for Secrets that are due for a check.
const TICK: Duration = Duration::from_secs(15);
/// Delays after failed renewals, before jitter.
const BACKOFF: Backoff = Backoff { first: Duration::from_mins(1), max: Duration::from_mins(30) };
/// Longest time between checks by a replica that does not hold the lease.
const FOLLOWER_INTERVAL: Duration = Duration::from_hours(1);
/// Members that are handled concurrently.
const CONCURRENCY: usize = 4;
/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A Secret of the host.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SecretRef {
    /// Namespace.
    pub namespace: String,
    /// Name.
    pub name: String,
}

/// The result of checking a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Renewal {
    /// The Secret was not created by `mcdns join`, and is left alone.
    NotOurs,
    /// The token will be renewed at this time.
    NotDue(Timestamp),
    /// The Secret has a new token, which expires at this time.
    Renewed(Timestamp),
}

/// Why a token was not renewed. Every error is retried.
#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    /// The Secret could not be read or written.
    #[error("Secret {name} of the host")]
    Host {
        /// Name of the Secret.
        name: String,
        /// The cause.
        #[source]
        source: ApiError,
    },
    /// An annotation is not what `mcdns join` writes.
    #[error("annotation {annotation} of Secret {name} cannot be parsed; join the cluster again")]
    Annotation {
        /// Name of the Secret.
        name: String,
        /// Which annotation.
        annotation: &'static str,
    },
    /// The member gave no token.
    #[error("the cluster issued no new token, and the old one expires at {expires}; {}", remedy(source))]
    Member {
        /// When the old one expires.
        expires: jiff::Timestamp,
        /// The cause.
        #[source]
        source: ApiError,
    },
    /// The member's answer has no usable token, or one that expires no later than the old one.
    #[error("the cluster issued no usable token: {0}")]
    Unusable(&'static str),
}

/// What to do if a member gave no token.
fn remedy(error: &ApiError) -> &'static str {
    let is_outage = error.is_server_wide() && !matches!(error, ApiError::Unauthorized { .. });
    if is_outage { "mcdns requests it again until then" } else { "join the cluster again before that" }
}

impl TokenError {
    /// Whether the error is a host outage, which is reported elsewhere, or a conflict with a concurrent renewal.
    pub(crate) fn is_transient(&self) -> bool {
        let Self::Host { source, .. } = self else { return false };
        source.is_server_wide() || matches!(source, ApiError::Conflict { .. })
    }
}

/// Renews the token in a Secret if it is due, or, for a replica without the lease, if it has expired. `member` is a
/// client whose token is still valid.
pub async fn renew(
    host: &Client,
    member: &Client,
    secret: &SecretRef,
    holds_lease: bool,
    now: Timestamp,
) -> Result<Renewal, TokenError> {
    let host = Host::new(host.clone());
    let api_path = ApiPath::object(SECRETS, &secret.namespace, &secret.name);
    let failed = |source| TokenError::Host { name: secret.name.clone(), source };
    let object: Value = host.read(api_path, TIMEOUT).await.map_err(failed)?;
    let token = MemberToken::of_secret(&object)
        .map_err(|annotation| TokenError::Annotation { name: secret.name.clone(), annotation })?;
    let Some(token) = token else { return Ok(Renewal::NotOurs) };
    let due = timestamp(if holds_lease { token.due() } else { token.expires });
    if now < due {
        return Ok(Renewal::NotDue(due));
    }
    let account = ApiPath::object(SERVICE_ACCOUNTS, &token.account_namespace, &token.account_name).sub("token");
    let response = Host::new(member.clone()).create(account, &token.request(), TIMEOUT).await;
    let response = response.map_err(|source| TokenError::Member { expires: token.expires, source })?;
    let next = token.next(&response).map_err(TokenError::Unusable)?;
    let mut patch = json!({"metadata": {"resourceVersion": view::<Object>(&object).metadata.resource_version}});
    next.put_into(&mut patch);
    host.merge(api_path, &patch, TIMEOUT).await.map_err(failed)?;
    Ok(Renewal::Renewed(timestamp(next.expires)))
}

/// The current members with their Secrets, and a client for each that can be reached.
pub trait Members: Send + Sync {
    /// Every member with the Secret that its client is made from.
    fn secrets(&self) -> Vec<(ClusterName, SecretRef)>;

    /// A client of a member; `None` while it has no working client.
    fn client(&self, cluster: &ClusterName) -> Option<Client>;
}

/// Renews the tokens of all members for as long as it is polled; without the lease, only those that have expired.
/// Failures are reported as Events on the KubeFedCluster, which is in the namespace of the Secret.
pub async fn keep_renewed(
    host: Client,
    members: Arc<dyn Members>,
    leadership: watch::Receiver<Leadership>,
    recorder: Recorder,
) {
    let mut schedule: HashMap<ClusterName, NextCheck> = HashMap::new();
    let jitter = RandomState::new();
    let mut held_lease = false;
    loop {
        let holds_lease = leadership.borrow().may_write().is_some();
        if std::mem::replace(&mut held_lease, holds_lease) != holds_lease {
            schedule.clear();
        }
        let longest = if holds_lease { LEADER_INTERVAL } else { FOLLOWER_INTERVAL };
        let secrets = members.secrets();
        schedule.retain(|cluster, _| secrets.iter().any(|(name, _)| name == cluster));
        let now = Instant::now();
        let due = secrets.into_iter().filter(|(cluster, secret)| {
            schedule.get(cluster).is_none_or(|entry| entry.secret != *secret || entry.at <= now)
        });
        let outcomes = stream::iter(due.collect::<Vec<_>>())
            .map(|(cluster, secret)| check_member(&host, &*members, cluster, secret, holds_lease))
            .buffer_unordered(CONCURRENCY);
        let outcomes: Vec<_> = outcomes.collect().await;
        for (cluster, secret, outcome) in outcomes {
            let failures = schedule.get(&cluster).map_or(0, |entry| entry.failures);
            let (pause, failures) = match &outcome {
                Ok(Renewal::NotDue(due)) => (until(*due).clamp(TICK, longest), 0),
                Ok(Renewal::NotOurs | Renewal::Renewed(_)) => (longest, 0),
                Err(error) if error.is_transient() => (BACKOFF.first, failures),
                Err(_) => (BACKOFF.delay(failures), failures + 1),
            };
            let share = jitter.hash_one((&cluster, failures)) % 100;
            let pause = pause.mul_f64(1.0 + f64::from(u32::try_from(share).unwrap_or(0)) / 1000.0);
            report(&recorder, &cluster, &secret, &outcome);
            schedule.insert(cluster, NextCheck { secret, at: Instant::now() + pause, failures });
        }
        tokio::time::sleep(TICK).await;
    }
}

struct NextCheck {
    secret: SecretRef,
    at: Instant,
    failures: u32,
}

async fn check_member(
    host: &Client,
    members: &dyn Members,
    cluster: ClusterName,
    secret: SecretRef,
    holds_lease: bool,
) -> (ClusterName, SecretRef, Result<Renewal, TokenError>) {
    let Some(member) = members.client(&cluster) else {
        // Skip a member without a working client. A condition of its KubeFedCluster already reports the problem.
        return (cluster, secret, Ok(Renewal::NotOurs));
    };
    let outcome = renew(host, &member, &secret, holds_lease, now()).await;
    (cluster, secret, outcome)
}

fn now() -> Timestamp {
    timestamp(jiff::Timestamp::now())
}

fn timestamp(time: jiff::Timestamp) -> Timestamp {
    Timestamp(time.as_millisecond())
}

/// Time from now until then; zero if that is past.
fn until(then: Timestamp) -> Duration {
    Duration::from_millis(u64::try_from(then.0.saturating_sub(now().0)).unwrap_or(0))
}

fn report(recorder: &Recorder, cluster: &ClusterName, secret: &SecretRef, outcome: &Result<Renewal, TokenError>) {
    let error = match outcome {
        Ok(Renewal::NotOurs | Renewal::NotDue(_)) => return,
        Err(error) if error.is_transient() => return,
        Ok(Renewal::Renewed(expires)) => {
            tracing::info!(cluster = &**cluster, expires = time::of(*expires), "the token of a cluster was renewed");
            return;
        }
        Err(error) => causes(error),
    };
    tracing::warn!(cluster = &**cluster, error, "the token of a cluster was not renewed");
    let regarding = Regarding {
        api_version: CLUSTERS.api_version.to_owned(),
        kind: CLUSTERS.kind.to_owned(),
        namespace: secret.namespace.clone(),
        name: cluster.to_string(),
        uid: None,
    };
    recorder.tell(Notice::attached_to(regarding, &Finding::new(Reason::TokenRenewalFailed, error)));
}
