//! The etcd connection: paginated reads, transactions, and the classification of errors.

use std::time::Duration;

use etcd_client::{Client, Compare, GetOptions, KeyValue, PutOptions, Txn, TxnOp, TxnOpResponse, TxnResponse};
use mcdns_etcd_client::{Cluster, Error, Options, Password};
use mcdns_publish::PublishError;
use tokio::sync::mpsc;

use crate::{lease::LeaseIds, publishing_lease::is_publishing_lease, settings::Settings};

/// Time limit for a connection and for a request: twice that of CoreDNS and external-dns, since a transaction may have
/// to wait behind others.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Keys per page. etcd up to 3.4 scans the entire range for each page, so a few large pages are faster.
const PAGE: i64 = 10_000;
/// After a page with more octets than this, the page size is halved.
const PAGE_OCTETS: usize = 8 << 20;
/// No limit on the size of etcd's messages.
const MAX_MESSAGE_SIZE: usize = usize::MAX;

/// One key as stored in etcd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoredKey {
    pub(crate) key: Vec<u8>,
    pub(crate) value: Vec<u8>,
    pub(crate) revision: i64,
    pub(crate) lease: i64,
}

/// Keys at one revision.
#[derive(Debug, Default)]
pub(crate) struct RangeResult {
    pub(crate) keys: Vec<StoredKey>,
    /// True if a range has more keys than the requested limit.
    pub(crate) more: bool,
}

/// A start key and an exclusive end key. Without an end key, the range is the start key alone.
pub(crate) type Range = (Vec<u8>, Option<Vec<u8>>);

/// One transaction.
#[derive(Debug, Clone, Default)]
pub(crate) struct Transaction {
    pub(crate) compares: Vec<Compare>,
    pub(crate) puts: Vec<(Vec<u8>, String)>,
    pub(crate) deletes: Vec<Vec<u8>>,
}

/// Why a call failed.
#[derive(Debug, Clone)]
pub(crate) enum CallError {
    /// A failure that does not depend on the request.
    Error(PublishError),
    /// This request was refused; others may succeed.
    Refused(String),
    /// This request was refused for lack of permissions.
    Denied(String),
    /// The etcd lease that the keys were to be attached to has expired or was revoked.
    NoLease(String),
}

/// A connection that is made when needed, and again after an error.
#[derive(Debug, Clone)]
pub(crate) struct Connection {
    pub(crate) cluster: Cluster,
}

impl Connection {
    pub(crate) fn new(settings: &Settings) -> Self {
        let options = Options {
            endpoints: settings.endpoints.clone(),
            user: settings.user.clone().map(|(name, file)| (name, Password::File(file))),
            ca: settings.ca_file.clone(),
            identity: settings.identity.clone(),
            server_name: settings.server_name.clone(),
            timeout: TIMEOUT,
            probe_key: mcdns_skydns::Prefix::new(&settings.prefix).range(),
        };
        Self { cluster: Cluster::new(options) }
    }

    /// Reads a range at one revision (0 for the latest), and sends each page to `pages` as it arrives. Returns the
    /// revision and the ID of the etcd cluster.
    pub(crate) async fn read_pages(
        &self,
        range: &Range,
        revision: i64,
        pages: &mpsc::Sender<Option<Vec<StoredKey>>>,
    ) -> Result<(i64, u64), CallError> {
        let (mut from, end) = range.clone();
        let (mut revision, mut cluster, mut limit) = (revision, 0, PAGE);
        loop {
            let mut options = GetOptions::new().with_limit(limit).with_revision(revision);
            if let Some(end) = &end {
                options = options.with_range(end.clone());
            }
            let (key, options) = (&from, &options);
            let get = |client: Client| async move {
                client
                    .kv_client()
                    .max_decoding_message_size(MAX_MESSAGE_SIZE)
                    .get(key.clone(), Some(options.clone()))
                    .await
            };
            let mut page = self.call(get).await?;
            let header = page.header();
            if revision == 0 {
                revision = header.map_or(0, etcd_client::ResponseHeader::revision);
            }
            cluster = header.map_or(cluster, etcd_client::ResponseHeader::cluster_id);
            let more = page.more();
            let keys: Vec<StoredKey> = page.take_kvs().into_iter().map(stored).collect();
            let octets: usize = keys.iter().map(|one| one.key.len() + one.value.len()).sum();
            if octets > PAGE_OCTETS {
                limit = (limit / 2).max(1);
            }
            if let Some(last) = keys.last() {
                from = [&*last.key, &[0]].concat();
            }
            if pages.send(Some(keys)).await.is_err() {
                return Err(unavailable("the read was cancelled"));
            }
            if !more {
                return Ok((revision, cluster));
            }
        }
    }

    /// Reads several ranges at one revision, at most `limit` keys of each.
    pub(crate) async fn read(&self, ranges: &[Range], limit: i64) -> Result<RangeResult, CallError> {
        let get = |(from, end): &Range| {
            let mut options = GetOptions::new().with_limit(limit);
            if let Some(end) = end {
                options = options.with_range(end.clone());
            }
            TxnOp::get(from.clone(), Some(options))
        };
        let gets: Vec<TxnOp> = ranges.iter().map(get).collect();
        let response = self.run(&Txn::new().and_then(gets)).await?;
        let mut result = RangeResult::default();
        for part in response.op_responses() {
            if let TxnOpResponse::Get(mut part) = part {
                result.more |= part.more();
                result.keys.extend(part.take_kvs().into_iter().map(stored));
            }
        }
        Ok(result)
    }

    /// Runs a transaction and returns its revision, or `None` if its comparisons fail. `None` does not prove that
    /// nothing was written: if an etcd member fails after applying a transaction, the retry fails its comparisons.
    pub(crate) async fn commit(&self, transaction: &Transaction, leases: LeaseIds) -> Result<Option<i64>, CallError> {
        let put = |(key, value): &(Vec<u8>, String)| {
            let lease = leases.of_key(key);
            let options = (lease != 0 && !is_publishing_lease(key, value.as_bytes()))
                .then(|| PutOptions::new().with_lease(lease));
            TxnOp::put(key.clone(), value.clone(), options)
        };
        let puts = transaction.puts.iter().map(put);
        let deletes = transaction.deletes.iter().map(|key| TxnOp::delete(key.clone(), None));
        let operations: Vec<TxnOp> = puts.chain(deletes).collect();
        let txn = Txn::new().when(transaction.compares.clone()).and_then(operations);
        let response = self.run(&txn).await?;
        Ok(response.succeeded().then(|| response.header().map_or(0, etcd_client::ResponseHeader::revision)))
    }

    async fn run(&self, txn: &Txn) -> Result<TxnResponse, CallError> {
        let run = |client: Client| async move {
            client.kv_client().max_decoding_message_size(MAX_MESSAGE_SIZE).txn(txn.clone()).await
        };
        self.call(run).await
    }

    /// Sends a request, and classifies its error.
    pub(crate) async fn call<T, F>(&self, request: impl Fn(Client) -> F) -> Result<T, CallError>
    where
        F: Future<Output = Result<T, etcd_client::Error>>,
    {
        self.cluster.call(request).await.map_err(|error| match CallError::from(error) {
            CallError::Error(PublishError::Unavailable { words }) => CallError::Error(self.outage(&words)),
            other => other,
        })
    }

    /// The error for an etcd that cannot be used. It names all endpoints, because none of them could help.
    pub(crate) fn outage(&self, message: &str) -> PublishError {
        PublishError::Unavailable { words: format!("{}: {message}", self.cluster.endpoints().join(", ")) }
    }
}

impl CallError {
    /// Converts this into the error of the entire batch or read.
    pub(crate) fn into_publish_error(self) -> PublishError {
        match self {
            Self::Error(error) => error,
            Self::Refused(message) => PublishError::Refused { group: None, words: message },
            Self::Denied(message) => PublishError::Denied { words: message },
            Self::NoLease(message) => PublishError::Unavailable { words: message },
        }
    }
}

pub(crate) fn unavailable(message: &str) -> CallError {
    CallError::Error(PublishError::Unavailable { words: message.to_owned() })
}

impl From<Error> for CallError {
    fn from(error: Error) -> Self {
        /// gRPC status codes (`google.rpc.Code`).
        const INVALID_ARGUMENT: i32 = 3;
        const NOT_FOUND: i32 = 5;
        const RESOURCE_EXHAUSTED: i32 = 8;
        let message = error.to_string();
        match error {
            Error::File { .. } => Self::Error(PublishError::Denied { words: message }),
            _ if error.is_unauthenticated() => Self::Error(PublishError::Denied { words: message }),
            _ if error.is_forbidden() => Self::Denied(message),
            Error::Status { code: INVALID_ARGUMENT, .. } => Self::Refused(message),
            Error::Status { code: NOT_FOUND, .. } if message.contains("lease") => Self::NoLease(message),
            Error::Status { code: RESOURCE_EXHAUSTED, .. } if message.contains("too many requests") => {
                Self::Error(PublishError::Throttled { after: None, words: message })
            }
            // A message that is larger than the server accepts.
            Error::Status { code: RESOURCE_EXHAUSTED, .. } if message.contains("larger than max") => {
                Self::Refused(message)
            }
            _ => Self::Error(PublishError::Unavailable { words: message }),
        }
    }
}

fn stored(pair: KeyValue) -> StoredKey {
    let (revision, lease) = (pair.mod_revision(), pair.lease());
    let (key, value) = pair.into_key_value();
    StoredKey { key, value, revision, lease }
}
