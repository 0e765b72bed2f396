//! Paged reading, transactions, and the meaning of errors.

use std::time::Duration;

use etcd_client::{Client, Compare, GetOptions, KeyValue, PutOptions, Txn, TxnOp, TxnOpResponse, TxnResponse};
use mcdns_etcd_client::{Cluster, Error, Options, Password};
use mcdns_publish::PublishError;
use tokio::sync::mpsc;

use crate::{settings::Settings, site_lease::is_site_lease};

/// Time limit for a connection and for a request: twice that of CoreDNS and external-dns, since a transaction may have
/// to wait behind others.
const PATIENCE: Duration = Duration::from_secs(10);
/// Keys in a page. etcd up to 3.4 goes through all keys of a range for each page, so few large pages are faster …
const PAGE: i64 = 10_000;
/// … but after a page with more octets than this, the next ones are smaller.
const PAGE_OCTETS: usize = 8 << 20;
/// No limit on the size of etcd's messages.
const MESSAGE: usize = usize::MAX;

/// One key as stored in etcd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stored {
    pub(crate) key: Vec<u8>,
    pub(crate) value: Vec<u8>,
    pub(crate) revision: i64,
    pub(crate) lease: i64,
}

/// Keys at one revision.
#[derive(Debug, Default)]
pub(crate) struct Reading {
    pub(crate) keys: Vec<Stored>,
    /// True if there are more than were requested.
    pub(crate) more: bool,
}

/// Keys from the first up to the second, exclusive; without a second, only the first.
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
pub(crate) enum Trouble {
    /// A failure that does not depend on the request.
    Error(PublishError),
    /// This request was refused; others may succeed.
    Refused(String),
    /// This request was refused for lack of permissions.
    Denied(String),
    /// The lease is gone.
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
            timeout: PATIENCE,
            probe_key: mcdns_skydns::Prefix::new(&settings.prefix).range(),
        };
        Self { cluster: Cluster::new(options) }
    }

    /// All keys of a range, at one revision (0: the newest), page by page; each page is passed on as it arrives.
    /// Returns the revision and the cluster.
    pub(crate) async fn read_pages(
        &self,
        range: &Range,
        revision: i64,
        pages: &mpsc::Sender<Option<Vec<Stored>>>,
    ) -> Result<(i64, u64), Trouble> {
        let (mut from, end) = range.clone();
        let (mut revision, mut cluster, mut limit) = (revision, 0, PAGE);
        loop {
            let mut options = GetOptions::new().with_limit(limit).with_revision(revision);
            if let Some(end) = &end {
                options = options.with_range(end.clone());
            }
            let (key, options) = (&from, &options);
            let get = |client: Client| async move {
                client.kv_client().max_decoding_message_size(MESSAGE).get(key.clone(), Some(options.clone())).await
            };
            let mut page = self.cluster.call(get).await?;
            let header = page.header();
            if revision == 0 {
                revision = header.map_or(0, etcd_client::ResponseHeader::revision);
            }
            cluster = header.map_or(cluster, etcd_client::ResponseHeader::cluster_id);
            let more = page.more();
            let keys: Vec<Stored> = page.take_kvs().into_iter().map(stored).collect();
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

    /// Reads several ranges at one revision, at most `most` keys of each.
    pub(crate) async fn read(&self, ranges: &[Range], most: i64) -> Result<Reading, Trouble> {
        let get = |(from, end): &Range| {
            let mut options = GetOptions::new().with_limit(most);
            if let Some(end) = end {
                options = options.with_range(end.clone());
            }
            TxnOp::get(from.clone(), Some(options))
        };
        let gets: Vec<TxnOp> = ranges.iter().map(get).collect();
        let answer = self.run(&Txn::new().and_then(gets)).await?;
        let mut reading = Reading::default();
        for part in answer.op_responses() {
            if let TxnOpResponse::Get(mut part) = part {
                reading.more |= part.more();
                reading.keys.extend(part.take_kvs().into_iter().map(stored));
            }
        }
        Ok(reading)
    }

    /// Runs a transaction. Returns its revision; none if its comparisons fail, as they may if a member failed after
    /// applying it.
    pub(crate) async fn commit(&self, transaction: &Transaction, lease: i64) -> Result<Option<i64>, Trouble> {
        let put = |(key, value): &(Vec<u8>, String)| {
            let options =
                (lease != 0 && !is_site_lease(key, value.as_bytes())).then(|| PutOptions::new().with_lease(lease));
            TxnOp::put(key.clone(), value.clone(), options)
        };
        let puts = transaction.puts.iter().map(put);
        let deletes = transaction.deletes.iter().map(|key| TxnOp::delete(key.clone(), None));
        let operations: Vec<TxnOp> = puts.chain(deletes).collect();
        let txn = Txn::new().when(transaction.compares.clone()).and_then(operations);
        let answer = self.run(&txn).await?;
        Ok(answer.succeeded().then(|| answer.header().map_or(0, etcd_client::ResponseHeader::revision)))
    }

    async fn run(&self, txn: &Txn) -> Result<TxnResponse, Error> {
        let run = |client: Client| async move {
            client.kv_client().max_decoding_message_size(MESSAGE).txn(txn.clone()).await
        };
        self.cluster.call(run).await
    }
}

impl Trouble {
    /// The error for the whole batch or reading.
    pub(crate) fn error(self) -> PublishError {
        match self {
            Self::Error(error) => error,
            Self::Refused(words) => PublishError::Refused { group: None, words },
            Self::Denied(words) => PublishError::Denied { words },
            Self::NoLease(words) => PublishError::Unavailable { words },
        }
    }
}

pub(crate) fn unavailable(words: &str) -> Trouble {
    Trouble::Error(PublishError::Unavailable { words: words.to_owned() })
}

impl From<Error> for Trouble {
    fn from(error: Error) -> Self {
        /// Numbers of gRPC (`google.rpc.Code`).
        const INVALID_ARGUMENT: i32 = 3;
        const NOT_FOUND: i32 = 5;
        const RESOURCE_EXHAUSTED: i32 = 8;
        let words = error.to_string();
        match error {
            Error::File { .. } => Self::Error(PublishError::Denied { words }),
            _ if error.is_unauthenticated() => Self::Error(PublishError::Denied { words }),
            _ if error.is_forbidden() => Self::Denied(words),
            Error::Status { code: INVALID_ARGUMENT, .. } => Self::Refused(words),
            Error::Status { code: NOT_FOUND, .. } if words.contains("lease") => Self::NoLease(words),
            Error::Status { code: RESOURCE_EXHAUSTED, .. } if words.contains("too many requests") => {
                Self::Error(PublishError::Throttled { after: None, words })
            }
            // A message that is larger than the server accepts.
            Error::Status { code: RESOURCE_EXHAUSTED, .. } if words.contains("larger than max") => Self::Refused(words),
            _ => Self::Error(PublishError::Unavailable { words }),
        }
    }
}

fn stored(pair: KeyValue) -> Stored {
    let (revision, lease) = (pair.mod_revision(), pair.lease());
    let (key, value) = pair.into_key_value();
    Stored { key, value, revision, lease }
}
