//! Dynamic updates (RFC 2136) of one zone.
//!
//! The zone's dynamic records are stored as one *document*, a `ConfigMap` or a file. A *marker* is stored apart from
//! it, and proves that it has existed. At a linked site, the records also have *versions*, by which sites merge them.
//!
//! All waiting updates share one read of the document and one write by compare-and-swap; [`rules`] says what each does.
//! They are answered once this replica serves the result. The other replicas follow through their watch.

mod batch;
mod handler;
mod linked;
mod loss;
mod message;
mod rules;
mod text;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Instant,
};

use futures::{
    FutureExt as _,
    future::{join, join_all},
};
use hickory_proto::op::ResponseCode;
use mcdns_config::Grant;
use mcdns_engine::{DynamicRecords, HoldSummary};
use mcdns_model::check::{Finding, Reason};
use mcdns_runtime::{Change, Gap, InitialSync, Input, Setup, SourceEvent, SourceStatus, changed};
use mcdns_serve::UpdateRequest;
use mcdns_sites::{
    SiteEvent,
    records::{Document, Event, LastWrite},
};
use tokio::sync::mpsc;

use crate::{
    lock,
    store::{Storage as _, Store, StoreError, Stored, VERSIONS_KEY},
};

/// A zone that accepts updates.
#[derive(Debug)]
pub struct DynamicZone {
    store: Store,
    grants: Vec<Grant>,
    /// The site's own records that are served, and the size of their text; `None` until they have been read.
    served: Mutex<Option<(Document, usize)>>,
    /// Why the copy in the state directory could not be read at startup.
    damaged_copy: Option<StoreError>,
    /// Whether the records are held if the document disappears. If false, deleting the document deletes the records.
    is_guarded: bool,
    /// The UID of the `ConfigMap` that the marker named when it was last checked, and the time of that check.
    marked: Mutex<Option<(String, Instant)>>,
    /// Held from a read of the records to their write, because a file has no compare-and-swap.
    turn: tokio::sync::Mutex<()>,
    last_write: Mutex<LastWrite>,
    /// The first line of [`Stored::set_aside`]: the records that are not served because they may come from an old
    /// backup.
    first_set_aside: Mutex<Option<String>>,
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

    pub(crate) fn open(store: Store, grants: Vec<Grant>, is_guarded: bool, setup: &mut Setup) -> Self {
        let parse = |text: String| {
            let records = Arc::new(text::parse(&text, &store.apex)?);
            // Without their versions, the records count as older than those of other sites until the host is read.
            let versions = store.read_copied_versions(&text).and_then(|versions| versions.parse().ok());
            Ok((Document { records, versions: Arc::new(versions.unwrap_or_default()), updated: None }, text.len()))
        };
        let copy = store.read_copy().and_then(|text| text.map(parse).transpose());
        let damaged_copy = copy.clone().err();
        let served = Mutex::new(copy.ok().flatten());
        let (marked, turn, last_write, first_set_aside, counts) = Default::default();
        let this =
            Self { store, grants, served, damaged_copy, is_guarded, marked, turn, last_write, first_set_aside, counts };
        // Files are read without waiting, so that the first answers have the records.
        if !this.store.has_host() {
            match this.read().now_or_never() {
                Some(Ok((_, document, text))) => {
                    this.remember(&document, &text);
                    this.store.note(None);
                }
                result => drop(this.store.note(result.and_then(Result::err))),
            }
        }
        setup.engine.dynamic_records.insert(this.store.apex.clone(), this.records().unwrap_or_default());
        let mut event = this.event();
        if this.store.may_link() {
            let (document, _) = lock(&this.served).clone().unwrap_or_default();
            event.changes.push(Change::Site(SiteEvent::Records(Event::Opened(this.store.apex.clone(), document))));
        }
        setup.events.push(event);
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
        let mut sites = self.store.site_views();
        while self.store.runtime.is_running() {
            let turn = self.turn.lock().await;
            sites.mark_unchanged();
            let stored = match self.refresh().await {
                Ok((stored, document)) => self.store_merged(&stored, &document).await.is_ok().then_some(stored),
                Err(_) => None,
            };
            let stored = if self.is_readable() { stored } else { None };
            drop(turn);
            tokio::select! {
                Some(first) = requests.recv() => {
                    let _turn = self.turn.lock().await;
                    let waiting = std::iter::from_fn(|| requests.try_recv().ok());
                    self.answer(std::iter::once(first).chain(waiting).collect()).await;
                }
                () = self.store.changed(stored.as_ref()) => {}
                () = changed(&mut sites) => {}
            }
        }
    }

    /// Runs a handler for each request. The handlers queue their updates before the first one is applied.
    async fn answer(&self, requests: Vec<UpdateRequest>) {
        let (queue, jobs) = mpsc::unbounded_channel();
        let queues = std::iter::repeat_n(queue, requests.len());
        let handlers = join_all(requests.into_iter().zip(queues).map(|(request, queue)| async move {
            let code = handler::handle(&self.store.apex, queue, &request).await;
            *lock(&self.counts).entry(code.into()).or_default() += 1;
            let _ = request.respond.send(code.low());
        }));
        join(handlers, self.apply_all(jobs)).await;
    }

    /// Reads the document and serves it.
    async fn refresh(&self) -> Result<(Stored, Document), StoreError> {
        let mut has_changed = self.records().is_none();
        let result = self.read().await;
        let problem = match &result {
            Ok((stored, document, text)) => {
                self.serve(document, text).await;
                let first = stored.set_aside().next();
                has_changed |=
                    std::mem::replace(&mut *lock(&self.first_set_aside), first.map(str::to_owned)).as_deref() != first;
                self.mark(stored).await.err().map(StoreError::unmarked)
            }
            Err(error) => Some(error.clone()),
        };
        if self.store.note(problem) || has_changed && result.is_ok() {
            self.store.runtime.execute(Input::Source(self.event()), |_, _| ()).await;
        }
        result.map(|(stored, document, _)| (stored, document))
    }

    /// Returns the document with its records and its text. It is empty if the zone never had one.
    async fn read(&self) -> Result<(Stored, Document, String), StoreError> {
        let stored = self.read_unless_lost().await?;
        let text = stored.text()?.unwrap_or_default().to_owned();
        let records = Arc::new(text::parse(&text, &self.store.apex)?);
        let versions = stored.versions().parse().map(Arc::new).map_err(|line: usize| {
            StoreError::Damaged(format!("line {line} of {VERSIONS_KEY} is invalid (remove that line)"))
        })?;
        let document = Document { records, versions, updated: stored.updated() };
        Ok((stored, document, text))
    }

    /// Replaces `before`, which was read as `stored`, and serves the result.
    async fn save(&self, stored: &Stored, before: &Document, after: &Document) -> Result<(), StoreError> {
        if after != before {
            let text = text::write(&*after.records);
            let written =
                self.store.write_with_versions(stored, &text, &after.versions.to_string(), after.updated).await;
            self.store.note_write(&written);
            written?;
            self.serve(after, &text).await;
            if stored.text() == Ok(None) {
                // The marker of a new document is written before its first update is acknowledged.
                let _ = self.refresh().await;
            }
        }
        Ok(())
    }

    async fn serve(&self, document: &Document, text: &str) {
        if self.remember(document, text) {
            let apex = self.store.apex.clone();
            let document = document.clone();
            let change = if self.store.may_link() {
                Change::Site(SiteEvent::Records(Event::Stored(apex, document)))
            } else {
                Change::DynamicRecords(apex, document.records)
            };
            self.store.serve(change).await;
        }
    }

    /// Keeps a valid document in memory and in the state directory. Returns true if it has changed.
    fn remember(&self, document: &Document, text: &str) -> bool {
        self.store.write_copy(text);
        if !document.versions.is_empty() {
            self.store.copy_versions(text, &document.versions.to_string());
        }
        lock(&self.served).replace((document.clone(), text.len())).is_none_or(|(before, _)| before != *document)
    }

    fn records(&self) -> Option<Arc<DynamicRecords>> {
        lock(&self.served).as_ref().map(|(document, _)| Arc::clone(&document.records))
    }

    /// Returns the event that reports this zone's status and its hold, if any, to the runtime.
    fn event(&self) -> SourceEvent {
        let mut status = self.status();
        status.findings.extend(self.set_aside_finding());
        let hold = self.store.hold().zip(status.findings.first());
        let hold = hold.map(|(checksum, finding)| HoldSummary::new("records", &checksum, finding.message.clone()));
        SourceEvent::new(self.store.source, vec![Change::Holds(hold.into_iter().collect())], Some(status))
    }

    fn status(&self) -> SourceStatus {
        if self.records().is_some() {
            let has_usable_copy = self.damaged_copy.is_none() && !self.store.has_host();
            let copy = has_usable_copy.then(|| self.store.copy_path());
            let copy = copy.map_or_default(|path| format!(" (as in {path})"));
            let meanwhile = format!("the dynamic records that were read last{copy} are served, and updates fail");
            return self.store.status(&meanwhile);
        }
        let mut status = self.store.status("its dynamic records are unknown, so unknown names and updates fail");
        status.findings.extend(self.damaged_copy.iter().map(|error| {
            Finding::new(Reason::ZoneStoreDamaged, format!("{}: {error}", self.store.copy_path()))
                .help(format!("mcdns writes this copy again once it has read {}", self.store))
        }));
        let awaits_host = self.store.has_host() && self.store.hold().is_none();
        SourceStatus {
            sync: awaits_host.then_some(InitialSync { zones: true, names: false }),
            gaps: vec![Gap::Zone(self.store.apex.clone(), format!("dynamic records of {}", self.store.apex))],
            ..status
        }
    }
}
