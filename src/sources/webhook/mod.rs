//! Records that external-dns publishes to mcdns: a server for its webhook protocol.
//!
//! ```text
//!   external-dns ── GET /                 ─► the zones, as a domain filter
//!                ── GET /records          ─► all stored records ◄────────────┐
//!                ── POST /adjustendpoints ─► the form in which they are kept │
//!                ── POST /records         ─► table (pure) ─► RecordStore ────┴─► state directory or DNSEndpoints
//! ```
//!
//! A `RecordStore` persists the records, which then reach the engine like those of DNSEndpoints. A request is applied
//! as a whole or not at all, except for the conflicts described below. external-dns retries after a 5xx status, but
//! exits after 3xx or 4xx and repeats the request when it restarts. The status codes are chosen accordingly:
//!
//! | answer | when |
//! |---|---|
//! | 400 | the body is invalid, or endpoints in it cannot be served: each is named with its error; nothing changes |
//! | 403, 415 | a web page could have sent the request; see [`crate::listener`] |
//! | 413 | the body is larger than [`MAX_BODY`] |
//! | 500 | storing failed; in Kubernetes some of it may have been stored, and repeating the request does no harm |
//! | 503 | retry later: another replica writes, too much is in transit, or the request would remove everything |
//! | 507 | more than [`MAX_NAMES`] names, or beyond another limit of `limits.rs` |
//!
//! Endpoints that cannot be served are left out of the answer to `/adjustendpoints`, with a finding: external-dns then
//! does not send them, and everything else continues.
//!
//! A change that conflicts with the stored records must not make external-dns exit: under policy `upsert-only`, for
//! example, a change of type arrives without the deletion of the old type. That name stays unchanged, together with its
//! ownership records, and is reported in a finding; the rest of the request is carried out and answered with 204. The
//! same applies to a record whose ownership record cannot be stored, because `/adjustendpoints` never sees those.
//!
//! The protocol has no authentication. Whoever reaches the port can write the zones; it belongs on a loopback address.

mod limits;
mod server;
mod table;
mod wire;

#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};

use futures::future::BoxFuture;
use mcdns_dns::OwnerName;
use mcdns_model::{EndpointEntry, check::Finding, collections::SortedMap};
use thiserror::Error;
use tokio::sync::watch;

pub(crate) use server::run;
pub use table::object_name;
pub(crate) use table::{owner_of, spec_endpoints};

/// Largest body, in octets: what external-dns itself allows (`--webhook-provider-max-body-size`).
pub const MAX_BODY: usize = 33_554_432;
/// Maximum number of stored names. external-dns adds an ownership record for each record, so this allows half as many.
pub const MAX_NAMES: usize = 50_000;
/// If at least this many names are stored, a request that would delete all of them is refused as a likely mistake.
pub(crate) const GUARDED_FROM: usize = 10;

/// The stored RRsets by owner name; an empty list means that there are none.
pub(crate) type StoredNames = SortedMap<OwnerName, Vec<EndpointEntry>>;

/// Stores the records.
pub(crate) trait RecordStore: Send + Sync + 'static {
    /// All stored names; [`KeepError::NotHere`] while they have not been read.
    fn names(&self) -> Result<StoredNames, KeepError>;

    /// Stores the new content of these names durably, and serves it from now on.
    fn write(&self, changed: StoredNames) -> BoxFuture<'_, Result<(), KeepError>>;
}

/// Why records were not stored, with a user-facing message.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeepError {
    /// This replica cannot write now, for example because it is not the leader. Nothing was changed; retry later.
    #[error("{0}")]
    NotHere(String),
    /// The write failed, possibly after storing some records. Repeating the request is safe.
    #[error("{0}")]
    Failed(String),
}

/// Settings of the server.
#[derive(Debug, Clone)]
pub struct Options {
    /// Apexes of the zones that may be written; never empty.
    pub zones: Vec<OwnerName>,
    /// If true, a request may remove everything at once.
    pub may_empty: bool,
}

/// The request counts and findings of the server; cheap to clone.
#[derive(Debug, Clone)]
pub struct Report {
    counts: Arc<Mutex<Counts>>,
    by_request: Arc<Mutex<RequestFindings>>,
    findings: watch::Sender<Vec<Finding>>,
}

/// Current findings, by the request that caused them.
#[derive(Debug, Default)]
struct RequestFindings {
    /// The invalid endpoints in the last request to `/adjustendpoints`.
    adjusted: Vec<Finding>,
    /// The changes that were skipped in the last `POST /records`.
    skipped: Vec<Finding>,
    /// True if external-dns has sent changes since its last `/adjustendpoints`. Otherwise `skipped` is obsolete.
    sent: bool,
}

/// Number of requests by path and outcome, both from fixed sets of labels.
pub type Counts = BTreeMap<(&'static str, &'static str), u64>;

impl Default for Report {
    fn default() -> Self {
        Self { counts: Arc::default(), by_request: Arc::default(), findings: watch::channel(Vec::new()).0 }
    }
}

impl Report {
    /// The counts so far.
    pub fn counts(&self) -> Counts {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Findings about endpoints in the last `/adjustendpoints`, and about changes that were left out since.
    pub fn findings(&self) -> watch::Receiver<Vec<Finding>> {
        self.findings.subscribe()
    }

    /// Returns the current [`Report::findings`] with their reasons.
    pub(crate) fn diagnostics(&self) -> Vec<Finding> {
        let by_request = self.by_request.lock().unwrap_or_else(PoisonError::into_inner);
        [&by_request.adjusted[..], &by_request.skipped].concat()
    }

    fn count(&self, path: &'static str, outcome: &'static str) {
        *self.counts.lock().unwrap_or_else(PoisonError::into_inner).entry((path, outcome)).or_default() += 1;
    }

    /// Records the findings about endpoints; true if they differ from before.
    fn set_adjusted(&self, findings: &[Finding]) -> bool {
        self.update(|by_request| {
            if !std::mem::take(&mut by_request.sent) {
                by_request.skipped.clear();
            }
            std::mem::replace(&mut by_request.adjusted, findings.to_vec()) != findings
        })
    }

    /// Records the findings about changes; true if they differ from before.
    fn set_skipped(&self, findings: &[Finding]) -> bool {
        self.update(|by_request| {
            by_request.sent = true;
            std::mem::replace(&mut by_request.skipped, findings.to_vec()) != findings
        })
    }

    fn update(&self, update: impl FnOnce(&mut RequestFindings) -> bool) -> bool {
        let mut by_request = self.by_request.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = update(&mut by_request);
        let findings: Vec<_> = by_request.adjusted.iter().chain(&by_request.skipped).cloned().collect();
        self.findings.send_if_modified(|known| {
            let changed = *known != findings;
            if changed {
                *known = findings;
            }
            changed
        });
        is_new
    }
}
