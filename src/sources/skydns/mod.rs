//! A source that serves zones from SkyDNS keys in etcd.
//!
//! ```text
//!   Unread ──list──► Fresh ──watch fails──► Stale ──list──► Fresh
//!                      ▲ │
//!                      └─┘ compacted: list      the known keys stay in force throughout
//! ```
//!
//! All keys are listed once, page by page at a single revision, and then watched from that revision on: answering a
//! question reads nothing from etcd. A watch that breaks is reopened where it ended, on any etcd server. If that fails
//! on all of them, all keys are listed and compared again, because etcd may return from a backup. The same happens if
//! etcd no longer has the changes since then (compaction), is another etcd cluster, or has a smaller revision.
//!
//! An unreadable etcd is never treated as empty: before the first list, zones answer SERVFAIL; after it, an outage
//! changes nothing. If a zone with ten or more keys loses all of them at once, the deletions are *held*: the keys are
//! still served until they return, or until an operator *releases* the deletions by giving their checksum.
//!
//! An invalid key affects only itself, and is reported.

mod client;
mod follow;
mod leases;
mod mirror;

use std::{fmt, path::PathBuf, time::SystemTime};

use mcdns_dns::{NameError, OwnerName, Serial};
use mcdns_model::check::Finding;
use mcdns_skydns::{LeaseLimits, Prefix, Revision, SkyDnsZone};
use mirror::Mirror;
use thiserror::Error;
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::JoinHandle,
};

/// Capacity of the channel for release requests.
const RELEASE_QUEUE: usize = 4;

/// The etcd connection and the zones to serve.
#[derive(Debug, Clone)]
pub struct Options {
    /// `http://host:port` or `https://host:port`, one or more of a single etcd cluster.
    pub endpoints: Vec<String>,
    /// The prefix of all keys.
    pub prefix: Prefix,
    /// The apexes of the zones that are answered from keys.
    pub zones: Vec<OwnerName>,
    /// Credentials, if etcd requires them.
    pub user: Option<User>,
    /// PEM files, which are reread for each connection.
    pub tls: Tls,
    /// Limits of a lease's remaining time when it is used as a TTL.
    pub leases: LeaseLimits,
    /// Initial serial of the zones; it grows by one with each change.
    pub serial: Serial,
}

/// A user of etcd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    /// Its name.
    pub name: String,
    /// Its password.
    pub password: Password,
}

/// A password, which is never shown.
#[derive(Clone, PartialEq, Eq)]
pub enum Password {
    /// The password.
    Text(String),
    /// A file with the password, whose final line break is ignored. It is reread for each connection.
    File(PathBuf),
}

/// TLS settings of the connection to etcd.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tls {
    /// Trusted certificate authorities; if `None`, those of the system.
    pub ca: Option<PathBuf>,
    /// Client certificate and its key.
    pub identity: Option<(PathBuf, PathBuf)>,
}

/// A snapshot of the source: its zones, findings and synchronisation status.
#[derive(Debug, Clone)]
pub struct State {
    /// The zones, sorted by apex.
    pub zones: Vec<SkyDnsZone>,
    /// Current problems: the first hundred of each kind, then one finding with the number of the others.
    pub findings: Vec<Finding>,
    /// How current the keys are.
    pub standing: Freshness,
    /// Number of keys, including invalid and held ones.
    pub keys: usize,
    /// Number of keys that are ignored, entirely or in part.
    pub faulty: usize,
    /// Number of keys outside all zones.
    pub outside: usize,
    /// The checksum that releases the held deletions, if there are any.
    pub held: Option<String>,
    /// Revision of the last known change.
    pub revision: Revision,
}

/// The synchronisation status of the keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Freshness {
    /// The keys have not been read yet.
    Unread {
        /// The last error; `None` before the first attempt has ended.
        reason: Option<String>,
    },
    /// Every change is seen as it happens.
    Fresh,
    /// The watch has failed, so the keys may be out of date.
    Stale {
        /// When contact was lost.
        since: SystemTime,
        /// Why contact was lost.
        reason: String,
    },
}

/// Why the source cannot be opened. The settings are wrong, so retrying does not help.
#[derive(Debug, Error)]
pub enum OpenError {
    /// The settings have no endpoints.
    #[error("no etcd endpoint is configured")]
    NoEndpoint,
    /// The endpoint is not a valid URL for etcd.
    #[error("`{0}` is not an etcd endpoint; write http://host:port or https://host:port")]
    Endpoint(String),
    /// Some endpoints use TLS and some do not.
    #[error("endpoints with http and with https cannot be mixed")]
    Mixed,
    /// The settings have no zones.
    #[error("no zone is configured to be answered from keys")]
    NoZone,
    /// The apex is so long that the names that SkyDNS needs below it do not fit.
    #[error("the zone {apex} is too long for keys")]
    Zone {
        /// The apex.
        apex: OwnerName,
        /// The length error.
        source: NameError,
    },
    /// There are TLS settings, but the endpoints do not use TLS.
    #[error("certificates are given for endpoints without TLS; write https://")]
    TlsWithoutHttps,
}

/// A handle to the task that watches etcd. Dropping it stops the task.
#[derive(Debug)]
pub struct Follower {
    states: watch::Receiver<State>,
    releases: Releases,
    task: JoinHandle<()>,
}

/// A handle for releasing the deletions that a [`Follower`] holds.
#[derive(Debug, Clone)]
pub struct Releases(mpsc::Sender<ReleaseRequest>);

/// The result of a request to release held deletions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Released {
    /// This many held keys were released.
    Keys(usize),
    /// The checksum does not match. The value is the current checksum.
    AnotherWord(String),
    /// Nothing is held.
    Nothing,
}

/// A request to release the held deletions with this checksum. It is dropped if the requester stops waiting.
#[derive(Debug)]
struct ReleaseRequest {
    checksum: String,
    reply: oneshot::Sender<Released>,
}

/// Starts to follow the keys. etcd need not be reachable yet.
///
/// # Errors
///
/// [`OpenError`] for options that can never work.
pub fn open(options: Options) -> Result<Follower, OpenError> {
    client::check(&options)?;
    if options.zones.is_empty() {
        return Err(OpenError::NoZone);
    }
    let mirror = Mirror::new(&options.prefix, &options.zones, options.serial, options.leases)?;
    let (sender, states) = watch::channel(mirror.state(Freshness::Unread { reason: None }));
    let (releases, requests) = mpsc::channel(RELEASE_QUEUE);
    let task = tokio::spawn(follow::follow(client::cluster(options), mirror, sender, requests));
    Ok(Follower { states, releases: Releases(releases), task })
}

impl Follower {
    /// The latest state: [`watch::Receiver::changed`] waits for the next. A slow reader skips states in between.
    pub fn states(&self) -> watch::Receiver<State> {
        self.states.clone()
    }

    /// Returns a handle for releasing held deletions.
    pub fn releases(&self) -> Releases {
        self.releases.clone()
    }
}

impl Releases {
    /// Releases the held deletions, if `checksum` matches [`State::held`]; this works once, whether etcd is reachable
    /// or not. If the caller stops waiting before the request is handled, nothing is released.
    pub async fn release(&self, checksum: &str) -> Released {
        let (reply, response) = oneshot::channel();
        let request = ReleaseRequest { checksum: checksum.to_owned(), reply };
        // If the follower has stopped, nothing is held.
        if self.0.send(request).await.is_err() {
            return Released::Nothing;
        }
        response.await.unwrap_or(Released::Nothing)
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(_) => f.debug_tuple("Text").finish_non_exhaustive(),
            Self::File(path) => f.debug_tuple("File").field(path).finish(),
        }
    }
}

impl fmt::Display for Freshness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unread { reason: None } => f.write_str("not read yet"),
            Self::Unread { reason: Some(reason) } => write!(f, "not read yet: {reason}"),
            Self::Fresh => f.write_str("fresh"),
            Self::Stale { reason, .. } => write!(f, "stale: {reason}"),
        }
    }
}
