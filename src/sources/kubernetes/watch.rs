//! A watch: lists a resource of a cluster once and then follows it, for as long as the program runs.
//!
//! ```text
//!              complete                      ended, cut, silent: go on from the same place
//!   List ───────────────────► Watch ◄────────────────────────────────────────────────────┐
//!    ▲ ▲                        │ └───────────────────────────────────────────────────────┘
//!    │ └── fault: wait, again   │ 410, another server, not that far, refused three times
//!    └──────────────────────────┘
//! ```
//!
//! After its etcd was restored from a backup, a server's versions can be behind the position of a watch. Servers accept
//! such a position and send nothing until they reach it (kubernetes/kubernetes#107457), so their version is checked first.
//!
//! It follows an API server like `kube::runtime::watcher`, and differs where that hides what is needed here: a watch
//! resumes at its position through a new client when a token is renewed; bookmarks are visible, so that a dead
//! connection is distinguished from a quiet cluster after 100 seconds instead of 300; objects are parsed directly from
//! the received octets, without an intermediate tree or copy; and if a server lacks streaming lists or a version of the
//! kind, that is noticed and remembered.
//!
//! A fault of any kind leaves everything as it is. Only deletions and complete lists remove objects.

mod position;

use std::{
    borrow::Cow,
    collections::hash_map::RandomState,
    hash::{BuildHasher, Hasher},
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    time::Duration,
};

use futures::{AsyncBufRead, AsyncBufReadExt as _};
use kube::Client;
use tokio::{sync::watch, time::Instant};
use tracing::Instrument;

use super::{
    aggregator::{Message, Sender},
    ask::{self, Form},
    cache::Sink,
    fault::{Fault, Server},
    now,
    report::Meter,
    resource::{Resource, escape},
    wire::{self, Event},
};
use position::{BACKOFF, FAULTS_UNTIL_LIST, Next, Position};

/// Objects per page, as in `client-go`.
const PAGE: u32 = 500;
/// Largest page in octets. 500 objects of the largest size that etcd stores would be 750 MB; real ones have a few
/// kilobytes.
const MAX_PAGE: u64 = 128 << 20;
/// Largest event in octets: several times etcd's limit of 1.5 MiB, because JSON takes more room.
const MAX_EVENT: usize = 8 << 20;
/// Time limit for a page. API servers themselves end a request after 60 s.
const PAGE_TIME: Duration = Duration::from_secs(30);
/// Time limit for the start of a watch: API servers send its header at once.
const START_TIME: Duration = Duration::from_secs(10);
/// Longest silence in the first streamed list of a server, after which it is assumed not to support them. Short enough
/// for an ordinary list to arrive in time for the first batch.
const TRIAL_SILENCE: Duration = Duration::from_secs(2);
/// Longest silence during a streamed list.
const STREAM_SILENCE: Duration = Duration::from_secs(10);
/// Longest silence on a watch that has had bookmarks, which are sent every 60 to 75 s.
const SILENCE: Duration = Duration::from_secs(100);
/// Shortest time for which the server is asked to keep a watch, in seconds.
const WATCH_SECONDS: u64 = 240;
/// Range of the random addition to it, in seconds, which spreads the requests.
const WATCH_SPREAD: u64 = 60;
/// An open watch on which nothing came for this long is in order: no news is what a quiet kind has.
const IN_ORDER: Duration = Duration::from_secs(5);
/// A watch that ends sooner than this ended for a reason.
const SHORT: Duration = Duration::from_secs(1);
/// Pause before a kind that the server does not have is requested again.
const MISSING_PAUSE: Duration = Duration::from_secs(10);

/// The current connection to a cluster.
#[derive(Clone, Default)]
pub(super) struct Link {
    /// `None` while the connection settings cannot be used.
    pub(super) client: Option<Client>,
    /// Identifies the server; resource versions are meaningless on another one.
    pub(super) server: u64,
    /// Counts the clients. It stays when watches are only asked to connect again.
    pub(super) epoch: u64,
}

/// Whether a cluster's server streams lists, shared by all watches there.
#[derive(Debug, Default)]
pub(super) struct Streaming(AtomicU8);

impl Streaming {
    /// `None` until it was tried.
    pub(super) fn known(&self) -> Option<bool> {
        match self.0.load(Ordering::Relaxed) {
            0 => None,
            known => Some(known == 1),
        }
    }

    fn set(&self, streams: bool) {
        self.0.store(if streams { 1 } else { 2 }, Ordering::Relaxed);
    }
}

/// A watch and what it needs.
pub(super) struct Watch<S> {
    /// Name of the cluster for log lines; empty for the host.
    pub(super) cluster: Arc<str>,
    pub(super) resource: Resource,
    pub(super) link: watch::Receiver<Link>,
    pub(super) streaming: Arc<Streaming>,
    pub(super) meter: Arc<Meter>,
    pub(super) sender: Sender,
    pub(super) sink: S,
}

/// A watch ended without a fault.
struct Ended {
    /// How long it lasted.
    after: Duration,
}

impl<S: Sink> Watch<S> {
    /// Follows the resource until nobody wants it any more.
    pub(super) async fn run(self) {
        let span = tracing::debug_span!("watch", cluster = &*self.cluster, kind = self.resource.name);
        self.follow().instrument(span).await;
    }

    async fn follow(self) {
        let Self { cluster, resource, mut link, streaming, meter, sender, sink } = self;
        // In a log, no name at all would look like a fault.
        let whose = match meter.server {
            Server::Karmada => "(karmada)",
            _ if cluster.is_empty() => "(host)",
            _ => &*cluster,
        };
        let mut reader =
            Reader { cluster: whose, resource: &resource, streaming: &streaming, meter: &meter, sender: &sender, sink };
        let mut place = Position::default();
        loop {
            let Link { client, server, epoch: _ } = link.borrow_and_update().clone();
            if server != place.server {
                place = Position { server, settled: place.settled, logged: place.logged, ..Position::default() };
            }
            let result = match client {
                None => {
                    if link.changed().await.is_err() {
                        return;
                    }
                    continue;
                }
                Some(client) => {
                    let mut reading = std::pin::pin!(reader.read(&client, &mut place));
                    loop {
                        tokio::select! {
                            result = &mut reading => break Some(result),
                            changed = link.changed() => match changed {
                                Err(_) => return,
                                // A first list that fills the line, so that a probe is lost, must not begin again for it.
                                Ok(()) if !meter.is_synced() && link.borrow().server == server => {}
                                Ok(()) => break None,
                            },
                        }
                    }
                }
            };
            // However reading ended, and even if it was interrupted, what was read is reported.
            if !reader.send_pending(&mut place).await {
                return;
            }
            let Some(result) = result else { continue };
            let pause = match result {
                Ok(Ended { after }) => {
                    meter.resumed();
                    place.look_for_better();
                    // A server that ends every watch at once is not asked again without a pause.
                    if after < SHORT { BACKOFF.first } else { Duration::ZERO }
                }
                Err(fault) => {
                    let is_forbidden = resource.may_be_forbidden && matches!(fault, Fault::Forbidden(_));
                    // The message names the verb of the attempt, and each new text would be a new finding.
                    let refusal = is_forbidden.then(|| meter.refusal().unwrap_or_else(|| fault.message()));
                    if is_forbidden {
                        if meter.refusal().is_none() {
                            tracing::info!(kind = resource.name, error = refusal, "an optional kind is not watched");
                        }
                        (place.version, place.proven) = (None, false);
                    } else if fault != Fault::NotFound || place.proven {
                        // Having to try an older version is not a failure.
                        meter.failed(&fault, now());
                        place.log(&fault, whose, meter.server, &resource.name);
                    }
                    // The first batch waits for an unreadable host, whatever is wrong.
                    if fault.is_definite() && fault != Fault::NotFound && !cluster.is_empty() {
                        place.settle();
                    }
                    let next = if is_forbidden { Next::Missing } else { place.after(&fault, resource.choices.len()) };
                    match next {
                        Next::Retry(pause) => pause,
                        Next::Missing => {
                            reader.sink.missing().await;
                            place.send_settled |= meter.missing(refusal);
                            place.settle();
                            sender.message(Message::Missing(sender.id())).await;
                            MISSING_PAUSE
                        }
                    }
                }
            };
            if !reader.send_pending(&mut place).await {
                return;
            }
            tokio::select! {
                () = tokio::time::sleep(jittered(pause)) => {}
                changed = link.changed() => if changed.is_err() { return },
            }
        }
    }
}

struct Reader<'a, S> {
    cluster: &'a str,
    resource: &'a Resource,
    streaming: &'a Streaming,
    meter: &'a Meter,
    sender: &'a Sender,
    sink: S,
}

impl<S: Sink> Reader<'_, S> {
    /// Lists if necessary, then watches until that ends.
    async fn read(&mut self, client: &Client, place: &mut Position) -> Result<Ended, Fault> {
        if let Some(version) = &place.version
            && !self.has_reached(client, place, version).await?
        {
            tracing::warn!(
                kind = self.resource.name,
                "the versions of the server went back; everything is listed again"
            );
            place.version = None;
        }
        if place.version.is_none() {
            // If streaming fails repeatedly, an ordinary list may work.
            let may_stream = self.streaming.known() != Some(false) && place.faults < FAULTS_UNTIL_LIST;
            if !self.resource.metadata_only && may_stream {
                match self.watch(client, place, true).await {
                    Err(fault) if self.streaming.known() != Some(true) && is_about_streaming(&fault) => {
                        self.streaming.set(false);
                    }
                    ended => return ended,
                }
            }
            self.list(client, place).await?;
        }
        self.watch(client, place, false).await
    }

    /// Whether the server has reached this version. Versions that are not numbers cannot be compared and count as reached.
    async fn has_reached(&self, client: &Client, place: &Position, version: &str) -> Result<bool, Fault> {
        // Without selectors: the server might have to scan all objects to find one that matches. A name stays,
        // because the rights may be limited to it.
        let mut query = if self.resource.fields.starts_with("metadata.name=") { self.selection() } else { Vec::new() };
        query.push("limit=1".to_owned());
        let path = format!("{}?{}", self.resource.choices[place.choice], query.join("&"));
        let text = ask::whole(client, &path, Form::ListMetadata, START_TIME, MAX_PAGE).await?;
        let now = wire::page(&text)?.version;
        Ok(!matches!((now.parse::<u64>(), version.parse::<u64>()), (Ok(now), Ok(version)) if now < version))
    }

    /// Lists everything, page by page.
    async fn list(&mut self, client: &Client, place: &mut Position) -> Result<(), Fault> {
        let form = if self.resource.metadata_only { Form::ListMetadata } else { Form::Objects };
        let path = &self.resource.choices[place.choice];
        let mut limit = if place.unpaged { 0 } else { PAGE };
        let mut next: Option<String> = None;
        self.sink.begin();
        loop {
            let mut query = self.selection();
            if limit > 0 {
                query.push(format!("limit={limit}"));
            }
            query.extend(next.as_deref().map(|next| format!("continue={}", escape(next))));
            let asked = format!("{path}?{}", query.join("&"));
            let text = match ask::whole(client, &asked, form, PAGE_TIME, MAX_PAGE).await {
                Err(Fault::TooLarge) => match place.smaller(limit) {
                    Some(smaller) => {
                        limit = smaller;
                        continue;
                    }
                    None => return Err(Fault::TooLarge),
                },
                Err(Fault::Gone) => {
                    place.unpaged = true;
                    return Err(Fault::Gone);
                }
                text => text?,
            };
            let page = wire::page(&text)?;
            for item in &page.items {
                self.sink.apply(item)?;
            }
            self.meter.heard(0, now());
            if page.next.is_none() {
                self.sink.complete();
                self.listed(place, page.version).await;
                return Ok(());
            }
            next = page.next;
            self.sink.flush().await;
        }
    }

    /// Follows events, from the beginning or from the last position.
    async fn watch(&mut self, client: &Client, place: &mut Position, initial: bool) -> Result<Ended, Fault> {
        let form = if self.resource.metadata_only { Form::EventMetadata } else { Form::Objects };
        let path = self.resource.choices[place.choice].clone();
        let seconds = WATCH_SECONDS + random() % WATCH_SPREAD;
        let mut query = self.selection();
        query.push(format!("watch=true&allowWatchBookmarks=true&timeoutSeconds={seconds}"));
        if initial {
            query.push("sendInitialEvents=true&resourceVersionMatch=NotOlderThan".to_owned());
        } else if let Some(version) = &place.version {
            query.push(format!("resourceVersion={}", escape(version)));
        }
        let mut reader = ask::open(client, &format!("{path}?{}", query.join("&")), form, START_TIME).await?;
        if initial {
            self.sink.begin();
        } else {
            place.misses = 0;
        }
        let (began, longest) = (Instant::now(), Duration::from_secs(seconds + 5));
        let mut stream = Stream { initial, bookmarks: place.bookmarks, partial: Vec::new() };
        if !initial && tokio::time::timeout(IN_ORDER, reader.fill_buf()).await.is_err() {
            self.meter.heard(0, now());
            self.is_current(place).await;
        }
        loop {
            let silence = match () {
                () if stream.initial && self.streaming.known().is_none() => TRIAL_SILENCE,
                () if stream.initial => STREAM_SILENCE,
                () if stream.bookmarks => SILENCE,
                () => longest,
            };
            match self.chunk(&mut reader, silence, place, &mut stream).await {
                Ok(true) => {}
                Ok(false) if stream.initial => return Err(Fault::Cut("before the list was complete".to_owned())),
                Ok(false) => return Ok(Ended { after: began.elapsed() }),
                // Perhaps the connection is dead, and perhaps the kind is quiet: some servers send no bookmarks then. The
                // next request tells.
                Err(Fault::Timeout) if !stream.initial => return Ok(Ended { after: began.elapsed() }),
                Err(fault) => return Err(fault),
            }
        }
    }

    /// Handles the events that have arrived; false at the end.
    async fn chunk(
        &mut self,
        reader: &mut (impl AsyncBufRead + Unpin),
        silence: Duration,
        place: &mut Position,
        stream: &mut Stream,
    ) -> Result<bool, Fault> {
        let read = tokio::time::timeout(silence, reader.fill_buf()).await.map_err(|_| Fault::Timeout)?;
        let chunk = read.map_err(|error| Fault::Cut(mcdns_model::check::causes(&error)))?;
        if chunk.is_empty() {
            return Ok(false);
        }
        let (length, mut rest, mut events) = (chunk.len(), chunk, 0);
        let (mut result, mut complete, mut last) = (Ok(true), false, None);
        while let Some(end) = rest.iter().position(|octet| *octet == b'\n') {
            let before = std::mem::take(&mut stream.partial);
            let line = match before.as_slice() {
                [] => Cow::Borrowed(&rest[..end]),
                before => Cow::Owned([before, &rest[..end]].concat()),
            };
            rest = &rest[end + 1..];
            if line.iter().all(u8::is_ascii_whitespace) {
                continue;
            }
            let taken = wire::event(&line).and_then(|event| match event {
                Event::Put(object) => self.sink.apply(object).map(|version| (version, Mark::Event)),
                Event::Gone(object) => self.sink.delete(object).map(|version| (version, Mark::Event)),
                Event::Bookmark(version, true) => Ok((version, Mark::End)),
                Event::Bookmark(version, false) => Ok((version, Mark::Bookmark)),
            });
            let (version, mark) = match taken {
                Ok(taken) => taken,
                Err(fault) => {
                    result = Err(fault);
                    break;
                }
            };
            events += u64::from(mark == Mark::Event);
            if !stream.initial {
                stream.bookmarks |= mark == Mark::Bookmark;
                if !version.is_empty() {
                    last = Some(version);
                }
            } else if mark == Mark::End {
                stream.initial = false;
                self.streaming.set(true);
                // Later events in the same chunk come after the list.
                self.sink.complete();
                (complete, last) = (true, Some(version));
            }
        }
        stream.partial.extend_from_slice(rest);
        reader.consume_unpin(length);
        place.bookmarks = stream.bookmarks;
        if complete {
            self.listed(place, last.unwrap_or_default()).await;
        } else {
            self.sink.flush().await;
            if last.is_some() {
                place.version = last;
            }
        }
        if result.is_ok() {
            self.meter.heard(events, now());
            if place.version.is_some() {
                self.is_current(place).await;
            }
        }
        if stream.partial.len() > MAX_EVENT { Err(Fault::TooLarge) } else { result }
    }

    /// Records that everything up to now was read.
    async fn is_current(&mut self, place: &mut Position) {
        place.succeeded(self.cluster, &self.resource.name);
        self.send_pending(place).await;
    }

    /// Records that a list is complete.
    async fn listed(&mut self, place: &mut Position, version: String) {
        self.sink.flush().await;
        (place.version, place.proven, place.unpaged) = (Some(version), true, false);
        self.meter.synced(&self.resource.choices[place.choice], now());
        place.succeeded(self.cluster, &self.resource.name);
        // Even if the aggregator no longer waits, because a kind that could not be read was reported in the same way.
        place.send_settled = true;
        self.send_pending(place).await;
    }

    /// Reports what was read, followed by the pending messages; false once nobody wants them any more. It may be
    /// dropped while it waits: what was not reported then stays pending.
    async fn send_pending(&mut self, place: &mut Position) -> bool {
        if !self.sink.flush().await {
            return false;
        }
        if place.send_recovered {
            let Some(permit) = self.sender.reserve().await else { return false };
            permit.send(Message::Recovered(self.sender.id()));
            place.send_recovered = false;
        }
        if place.send_settled {
            let Some(permit) = self.sender.reserve().await else { return false };
            permit.send(Message::Settled(self.sender.id()));
            (place.send_settled, place.settled) = (false, true);
        }
        true
    }

    fn selection(&self) -> Vec<String> {
        let part = |name: &str, value: &str| (!value.is_empty()).then(|| format!("{name}={}", escape(value)));
        let Resource { labels, fields, .. } = self.resource;
        part("labelSelector", labels).into_iter().chain(part("fieldSelector", fields)).collect()
    }
}

/// The state of one stream of events.
struct Stream {
    /// True until the initial list is complete.
    initial: bool,
    /// True if bookmarks have been received.
    bookmarks: bool,
    /// The beginning of an incomplete event.
    partial: Vec<u8>,
}

/// What an event was.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mark {
    Event,
    Bookmark,
    /// The end of a streamed list.
    End,
}

/// True if a fault of the first streamed list may concern streaming only, so that an ordinary list may work. Servers
/// reject the request if the feature is off, ignore it if they do not know it, and send an error in the stream if their
/// etcd is older than 3.4.25.
fn is_about_streaming(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Refused(_) | Fault::Status(..) | Fault::Timeout | Fault::Cut(_) | Fault::Garbage(_) | Fault::Gone
    )
}

/// A number that differs from call to call; the standard library's seeds are random enough to spread requests.
fn random() -> u64 {
    RandomState::new().build_hasher().finish()
}

/// Between half of a time and all of it, so that watches which failed together do not all return together.
pub(super) fn jittered(time: Duration) -> Duration {
    let half = u64::try_from(time.as_millis() / 2).unwrap_or(u64::MAX);
    Duration::from_millis(half.saturating_add(random() % half.saturating_add(1)))
}

#[cfg(test)]
mod tests;
