//! Dynamic updates (RFC 2136) of one zone.
//!
//! An update reads the document, applies [`rules`] to it and writes it back by compare-and-swap. It is answered once
//! this replica serves the result; the others follow through their watch.

mod handler;
mod message;
mod rules;
mod text;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use hickory_proto::op::ResponseCode;
use mcdns_config::Grant;
use mcdns_dns::OwnerName;
use mcdns_engine::DynamicRecords;
use mcdns_runtime::{
    InitialSync,
    internal::{Change, Setup, SourceEvent, SourceStatus},
};
use mcdns_serve::UpdateRequest;
use tokio::sync::mpsc;

use message::Update;

use crate::{
    lock,
    store::{Store, StoreError, Stored},
};

/// No attempt starts later than this after an update has arrived: its client has probably given up.
const DEADLINE: Duration = Duration::from_secs(4);

/// A zone that accepts updates.
#[derive(Debug)]
pub struct DynamicZone {
    store: Store,
    grants: Vec<Grant>,
    /// The served records and the size of their document; `None` until they have been read.
    served: Mutex<Option<(Arc<DynamicRecords>, usize)>>,
    counts: Mutex<BTreeMap<u16, u64>>,
}

/// Why an update changes nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Rejection {
    code: ResponseCode,
    reason: String,
}

impl Rejection {
    fn new(code: ResponseCode, reason: impl Into<String>) -> Self {
        Self { code, reason: reason.into() }
    }
}

impl DynamicZone {
    /// The size limit of the document, in bytes.
    pub const MAX_BYTES: usize = text::MAX_BYTES;

    pub(crate) fn open(store: Store, grants: Vec<Grant>, setup: &mut Setup) -> Self {
        let text = store.read_file().map(|text| text.or_else(|| (!store.has_host()).then(String::new)));
        let parse = |text: String| Ok((Arc::new(text::parse(&text, &store.apex)?), text.len()));
        let served = text.and_then(|text| text.map(parse).transpose());
        // A damaged copy is replaced as soon as the host has been read.
        store.note(served.as_ref().err().filter(|_| !store.has_host()));
        let served = served.ok().flatten();
        let records = served.as_ref().map(|(records, _)| Arc::clone(records));
        setup.dynamic_records.insert(store.apex.clone(), records.unwrap_or_default());
        let this = Self { store, grants, served: Mutex::new(served), counts: Mutex::default() };
        setup.events.push(SourceEvent::new(this.store.source, Vec::new(), Some(this.status())));
        this
    }

    /// The number of updates by RCODE.
    pub fn counts(&self) -> BTreeMap<u16, u64> {
        lock(&self.counts).clone()
    }

    /// The size of the document in bytes.
    pub fn bytes(&self) -> usize {
        lock(&self.served).as_ref().map_or(0, |(_, bytes)| *bytes)
    }

    /// False while the document cannot be read.
    pub fn is_readable(&self) -> bool {
        self.store.problem().is_none()
    }

    pub(crate) async fn run(self: Arc<Self>, mut requests: mpsc::Receiver<UpdateRequest>) {
        while self.store.runtime.is_running() {
            let stored = self.refresh().await.ok().map(|(stored, _)| stored);
            tokio::select! {
                Some(first) = requests.recv() => {
                    for request in std::iter::once(first).chain(std::iter::from_fn(|| requests.try_recv().ok())) {
                        let code = handler::handle(&self, &request).await;
                        *lock(&self.counts).entry(code.into()).or_default() += 1;
                        let _ = request.respond.send(code.low());
                    }
                }
                () = self.store.changed(stored.as_ref()) => {}
            }
        }
    }

    /// Reads the document and serves it.
    async fn refresh(&self) -> Result<(Stored, Arc<DynamicRecords>), StoreError> {
        let was_unread = lock(&self.served).is_none();
        let result = async {
            let stored = self.store.read().await?;
            let text = stored.text.as_deref().unwrap_or_default();
            let records = Arc::new(text::parse(text, &self.store.apex)?);
            self.serve(&records, text).await;
            Ok((stored, records))
        };
        let result = result.await;
        if self.store.note(result.as_ref().err()) || was_unread && result.is_ok() {
            self.store.runtime.report_status(self.store.source, self.status());
        }
        result
    }

    async fn serve(&self, records: &Arc<DynamicRecords>, text: &str) {
        let before = lock(&self.served).replace((Arc::clone(records), text.len()));
        if before.is_none_or(|(before, _)| before != *records) {
            self.store.serve(Change::DynamicRecords(self.store.apex.clone(), Arc::clone(records))).await;
        }
        self.store.copy(text);
    }

    fn status(&self) -> SourceStatus {
        if lock(&self.served).is_some() {
            return self.store.status("the dynamic records that were read last are served, and updates fail");
        }
        SourceStatus {
            // Until then, unknown names get SERVFAIL.
            sync: self.store.has_host().then_some(InitialSync { zones: true, names: false }),
            unread: vec![format!("dynamic records of {}", self.store.apex)],
            ..self.store.status("its dynamic records are not served, and updates fail")
        }
    }

    /// Applies an update completely or not at all. Returns the number of names that changed.
    async fn apply(&self, update: &Update, key: &OwnerName, received: Instant) -> Result<usize, Rejection> {
        let failed = |error: StoreError| Rejection::new(ResponseCode::ServFail, format!("{}: {error}", self.store));
        let grants: Vec<_> = self.grants.iter().filter(|grant| grant.key == *key).collect();
        if !self.store.may_write {
            return Err(Rejection::new(ResponseCode::Refused, "this replica is host-only, and writes nothing"));
        } else if grants.is_empty() {
            return Err(Rejection::new(ResponseCode::Refused, "serve.zones[].update grants nothing to the key"));
        }
        while received.elapsed() < DEADLINE {
            let (stored, before) = self.refresh().await.map_err(failed)?;
            let after = Arc::new(rules::apply(update, &grants, &self.targets(update).await?, &before)?);
            if after == before {
                return Ok(0);
            }
            let text = text::write_within_limit(&after, &before)?;
            match self.store.write(&stored, &text).await {
                Ok(()) => {
                    self.serve(&after, &text).await;
                    let changed = after.iter().filter(|(name, rrsets)| before.get(name) != Some(rrsets));
                    return Ok(changed.count() + before.keys().filter(|name| !after.contains_key(name)).count());
                }
                // Two replicas must not keep colliding.
                Err(StoreError::Conflict) => {
                    tokio::time::sleep(Duration::from_millis(getrandom::u64().unwrap_or_default() % 20)).await;
                }
                Err(error) => return Err(failed(error)),
            }
        }
        Err(failed(StoreError::Unavailable("it could not be written in time".to_owned())))
    }

    /// Asks the engine about the names of an update.
    async fn targets(&self, update: &Update) -> Result<rules::Targets, Rejection> {
        let (apex, names) = (self.store.apex.clone(), update.names());
        let targets = self.store.runtime.view(move |state| {
            let engine = state.engine();
            if state.is_incomplete() || state.is_paused() || engine.snapshot().authoritative(&apex).is_none() {
                return Err(Rejection::new(ResponseCode::ServFail, "the zone is not completely loaded"));
            }
            let target = |(name, types)| match engine.update_target(&apex, &name, &types) {
                Some(target) => Ok((name, target)),
                None => Err(Rejection::new(ResponseCode::NotZone, format!("{name} is not in the zone"))),
            };
            names.into_iter().map(target).collect()
        });
        targets.await.unwrap_or_else(|| Err(Rejection::new(ResponseCode::ServFail, "the server is stopping")))
    }
}
