//! A watch: lists a resource of a cluster once and then follows it, for as long as the program runs.
//!
//! ```text
//!              complete                      closed, broken or idle: resume
//!   List ───────────────────► Watch ◄────────────────────────────────────────────────────┐
//!    ▲ ▲                        │ └───────────────────────────────────────────────────────┘
//!    │ └── error: retry later   │ 410, new server, restored server, outage, or three error responses
//!    └──────────────────────────┘
//! ```
//!
//! After an outage, every kind of the cluster is listed again (`outages.rs`). Members list in turns (`turns.rs`).
//!
//! Before a watch resumes, it asks for the server's resource version. That shows whether the server is back, and also
//! reveals a restore of etcd that no outage has announced, if the version has gone back. The server would accept the
//! watch, but send nothing until it reaches the old version (kubernetes/kubernetes#107457).
//!
//! A proxy may hold a watch's header back until the first event, or buffer the events until the response ends. Once a
//! header is late, the cluster's watches are *short*: the server ends each after about 20 s, which flushes any buffer.
//! They are long again once a header arrives without data.
//!
//! This resembles `kube::runtime::watcher`, with four differences. A watch resumes through a new client when a token is
//! renewed. Bookmarks are visible, so a dead connection is detected after 100 seconds instead of 300. Objects are
//! parsed directly from the received octets, without an intermediate tree or copy. Missing support for streaming lists
//! or for an API version is detected and remembered.
//!
//! Errors never remove objects; only deletions and complete lists do.

mod outages;
mod position;
mod turns;

use std::{
    borrow::Cow,
    collections::hash_map::RandomState,
    hash::{BuildHasher, Hasher},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
    time::Duration,
};

use futures::{AsyncBufRead, AsyncBufReadExt as _};
use kube::Client;
use tokio::{sync::watch, time::Instant};
use tracing::Instrument;

use super::{
    aggregator::{Message, Sender},
    cache::Sink,
    error::{ApiError, Server},
    now,
    report::WatchStats,
    request::{self, ResponseFormat},
    resource::{Resource, escape},
    wire::{self, Event},
};
pub(super) use outages::{FAILURES_OF_OUTAGE, Outages};
use position::{BACKOFF, FAILURES_BEFORE_RELIST, Next, Position};
use turns::Turn;
pub(super) use turns::{ListQueue, Turns};

/// Objects per page, as in `client-go`.
const PAGE: u32 = 500;
/// Largest page in octets. 500 objects of the largest size that etcd stores would be 750 MB; real ones have a few
/// kilobytes.
const MAX_PAGE: u64 = 128 << 20;
/// Largest event in octets: several times etcd's limit of 1.5 MiB, because JSON takes more room.
const MAX_EVENT: usize = 8 << 20;
/// Time limit for a page. API servers themselves end a request after 60 s.
const PAGE_TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for the start of a watch: API servers send its header at once.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// Idle timeout of a server's first streaming list, after which streaming is assumed to be unsupported. It is short, so
/// that the fallback to an ordinary list fits into the time that start-up waits for a cluster.
const FIRST_STREAM_TIMEOUT: Duration = Duration::from_secs(2);
/// Idle timeout during a streaming list.
const STREAM_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Idle timeout of a watch that has had bookmarks, which are sent every 60 to 75 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(100);
/// The minimum `timeoutSeconds` of a watch request.
const WATCH_SECONDS: u64 = 240;
/// The range of the jitter added to `timeoutSeconds`.
const WATCH_SPREAD: u64 = 60;
/// The `timeoutSeconds` of a short watch, and the range of its jitter.
const SHORT_WATCH_SECONDS: u64 = 20;
const SHORT_WATCH_SPREAD: u64 = 5;
/// A watch that stays open this long is considered healthy, even without events.
const HEALTHY_AFTER: Duration = Duration::from_secs(5);
/// A watch that ends sooner than this is resumed only after a pause.
const MIN_DURATION: Duration = Duration::from_secs(1);
/// Pause before a kind that the server does not have is requested again.
const MISSING_PAUSE: Duration = Duration::from_secs(10);

/// The current connection to a cluster.
#[derive(Clone, Default)]
pub(super) struct Session {
    /// `None` while the connection settings cannot be used.
    pub(super) client: Option<Client>,
    /// Identifies the server; resource versions are meaningless on another one.
    pub(super) server: u64,
    /// Incremented for each new client, but not for a mere reconnect.
    pub(super) epoch: u64,
    /// If the token comes from a file: what to check if the server rejects it.
    pub(super) token_file_help: Option<Arc<str>>,
}

/// How a cluster's server and its proxies handle streams, shared by all watches there.
#[derive(Debug, Default)]
pub(super) struct Streaming {
    lists: AtomicU8,
    /// Whether the headers of watches arrive late, so that watches are short.
    is_delayed: watch::Sender<bool>,
}

impl Streaming {
    /// Whether the server streams lists; `None` until it was tried.
    pub(super) fn known(&self) -> Option<bool> {
        match self.lists.load(Ordering::Relaxed) {
            0 => None,
            known => Some(known == 1),
        }
    }

    fn set(&self, streams: bool) {
        self.lists.store(if streams { 1 } else { 2 }, Ordering::Relaxed);
    }

    fn is_delayed(&self) -> bool {
        *self.is_delayed.borrow()
    }

    /// Returns whether that is a change.
    fn set_delayed(&self, is_delayed: bool) -> bool {
        self.is_delayed.send_if_modified(|known| std::mem::replace(known, is_delayed) != is_delayed)
    }

    async fn until_delayed(&self) {
        // The sender outlives the receiver.
        let _ = self.is_delayed.subscribe().wait_for(|is_delayed| *is_delayed).await;
    }
}

/// The watch of one resource in one cluster.
pub(super) struct Watch<S> {
    /// Name of the cluster for log lines; empty for the host.
    pub(super) cluster: Arc<str>,
    pub(super) resource: Resource,
    pub(super) session: watch::Receiver<Session>,
    pub(super) streaming: Arc<Streaming>,
    pub(super) outages: Outages,
    /// `None` unless the cluster is a member.
    pub(super) turns: Option<Arc<Turns>>,
    pub(super) stats: Arc<WatchStats>,
    pub(super) sender: Sender,
    pub(super) sink: S,
}

/// A watch request that ended without an error.
struct Ended {
    /// How long it lasted.
    after: Duration,
}

impl<S: Sink> Watch<S> {
    /// Watches the resource until its cluster is removed or the aggregator stops.
    pub(super) fn run(self) -> impl Future<Output = ()> {
        let span = tracing::debug_span!("watch", cluster = &*self.cluster, kind = self.resource.name);
        self.follow().instrument(span)
    }

    async fn follow(self) {
        let Self { cluster, resource, mut session, streaming, outages, turns, stats, sender, sink } = self;
        // An empty cluster name would be confusing in logs.
        let label = match stats.server {
            Server::Karmada => "(karmada)",
            _ if cluster.is_empty() => "(host)",
            _ => &*cluster,
        };
        let is_receiving_list = AtomicBool::new(false);
        let mut reader = Reader {
            cluster: label,
            resource: &resource,
            streaming: &streaming,
            outages: &outages,
            turns: turns.as_deref(),
            turn: None,
            is_receiving_list: &is_receiving_list,
            stats: &stats,
            sender: &sender,
            sink,
        };
        let is_listing = || !stats.is_synced() || is_receiving_list.load(Ordering::Relaxed);
        let mut position = Position::default();
        loop {
            let Session { client, server, token_file_help, .. } = session.borrow_and_update().clone();
            if server != position.server {
                position =
                    Position { server, settled: position.settled, logged: position.logged, ..Position::default() };
            }
            let result = match client {
                None => {
                    if session.changed().await.is_err() {
                        return;
                    }
                    continue;
                }
                Some(client) => {
                    let mut reading = std::pin::pin!(reader.read(&client, &mut position));
                    loop {
                        tokio::select! {
                            result = &mut reading => break Some(result),
                            changed = session.changed() => match changed {
                                Err(_) => return,
                                // A reconnect to the same server does not interrupt a list. A large list can make a
                                // health probe fail and so cause the reconnect. It would otherwise never finish.
                                Ok(()) if is_listing() && session.borrow().server == server => {}
                                Ok(()) => break None,
                            },
                        }
                    }
                }
            };
            reader.end_list();
            // Changes are sent even after an error or an interruption.
            if !reader.send_pending(&mut position).await {
                return;
            }
            let Some(result) = result else { continue };
            let pause = match result {
                Ok(Ended { after }) => {
                    if position.outages == outages.count() {
                        stats.resumed();
                    }
                    position.retry_newest_version();
                    // Avoids a busy loop with a server that closes every watch at once.
                    if after < MIN_DURATION { BACKOFF.first } else { Duration::ZERO }
                }
                Err(failure) => {
                    // Start-up stops waiting for a member whose error needs an operator. It keeps waiting for the host,
                    // whatever the error.
                    if failure.is_definite() && failure != ApiError::NotFound && !cluster.is_empty() {
                        position.settle();
                    }
                    reader.failed(&failure, &mut position, token_file_help.as_deref()).await
                }
            };
            if !reader.send_pending(&mut position).await {
                return;
            }
            tokio::select! {
                () = tokio::time::sleep(jittered(pause)) => {}
                changed = session.changed() => if changed.is_err() { return },
            }
        }
    }
}

struct Reader<'a, S> {
    cluster: &'a str,
    resource: &'a Resource,
    streaming: &'a Streaming,
    outages: &'a Outages,
    turns: Option<&'a Turns>,
    /// The member's turn, while this watch lists.
    turn: Option<Arc<Turn>>,
    /// True from the first response to a list until the list ends.
    is_receiving_list: &'a AtomicBool,
    stats: &'a WatchStats,
    sender: &'a Sender,
    sink: S,
}

impl<S: Sink> Reader<'_, S> {
    /// Lists if necessary, then watches until that ends.
    async fn read(&mut self, client: &Client, position: &mut Position) -> Result<Ended, ApiError> {
        self.check_position(client, position).await?;
        if position.version.is_none() {
            if let Some(turns) = self.turns {
                self.turn = Some(turns.take(self.check_response(client, position)).await?);
            }
            // If streaming fails repeatedly, an ordinary list may work.
            let may_stream = self.streaming.known() != Some(false) && position.failures < FAILURES_BEFORE_RELIST;
            if !self.resource.metadata_only && may_stream && !self.streaming.is_delayed() {
                match self.watch(client, position, true).await {
                    Err(failure) if self.streaming.known() != Some(true) && is_about_streaming(&failure) => {
                        self.streaming.set(false);
                    }
                    ended => return ended,
                }
            }
            self.list(client, position).await?;
        }
        self.watch(client, position, false).await
    }

    /// Forgets the resource version if the server may have been restored since the last list.
    async fn check_position(&self, client: &Client, position: &mut Position) -> Result<(), ApiError> {
        let Some(version) = &position.version else { return Ok(()) };
        let current = self.server_version(client, position).await?;
        // Versions that are not numbers cannot be compared.
        if matches!((current.parse::<u64>(), version.parse::<u64>()), (Ok(current), Ok(version)) if current < version) {
            tracing::warn!(
                kind = self.resource.name,
                "the versions of the server went back; everything is listed again"
            );
            self.outages.record_first_after(position.outages);
        }
        position.connected(self.outages.count());
        Ok(())
    }

    /// Fails unless the server responds. An error response suffices, because it may concern only this kind.
    async fn check_response(&self, client: &Client, position: &Position) -> Result<(), ApiError> {
        match self.server_version(client, position).await {
            Err(failure @ (ApiError::Unreachable(_) | ApiError::Timeout | ApiError::Disconnected(_))) => Err(failure),
            _ => Ok(()),
        }
    }

    /// Returns the server's current resource version.
    async fn server_version(&self, client: &Client, position: &Position) -> Result<String, ApiError> {
        // Omits selectors, which could make the server scan all objects. A name selector stays, because RBAC may allow
        // only that name.
        let mut query = if self.resource.fields.starts_with("metadata.name=") { self.selectors() } else { Vec::new() };
        query.push("limit=1".to_owned());
        let path = format!("{}?{}", self.resource.paths[position.path_index], query.join("&"));
        let text = request::get_body(client, &path, ResponseFormat::ListMetadata, START_TIMEOUT, MAX_PAGE).await?;
        Ok(wire::page(&text)?.version)
    }

    /// Lists everything, page by page.
    async fn list(&mut self, client: &Client, position: &mut Position) -> Result<(), ApiError> {
        let format = if self.resource.metadata_only { ResponseFormat::ListMetadata } else { ResponseFormat::Objects };
        let path = &self.resource.paths[position.path_index];
        let mut limit = if position.unpaged { 0 } else { PAGE };
        let mut next: Option<String> = None;
        self.sink.begin();
        loop {
            let mut query = self.selectors();
            if limit > 0 {
                query.push(format!("limit={limit}"));
            }
            query.extend(next.as_deref().map(|next| format!("continue={}", escape(next))));
            let url = format!("{path}?{}", query.join("&"));
            let text = match request::get_body(client, &url, format, PAGE_TIMEOUT, MAX_PAGE).await {
                Err(ApiError::TooLarge) => match position.smaller_page(limit) {
                    Some(smaller_page) => {
                        limit = smaller_page;
                        continue;
                    }
                    None => return Err(ApiError::TooLarge),
                },
                Err(ApiError::Gone) => {
                    position.unpaged = true;
                    return Err(ApiError::Gone);
                }
                text => text?,
            };
            self.is_receiving_list.store(true, Ordering::Relaxed);
            let page = wire::page(&text)?;
            for item in &page.items {
                self.sink.apply(item)?;
            }
            self.record_list_activity(position);
            if page.next.is_none() {
                self.sink.complete();
                self.listed(position, page.version).await;
                return Ok(());
            }
            next = page.next;
            self.sink.flush().await;
        }
    }

    /// Follows events, from the beginning or from the last position.
    async fn watch(&mut self, client: &Client, position: &mut Position, initial: bool) -> Result<Ended, ApiError> {
        let format = if self.resource.metadata_only { ResponseFormat::EventMetadata } else { ResponseFormat::Objects };
        let path = self.resource.paths[position.path_index].clone();
        let is_short = !initial && self.streaming.is_delayed();
        let (shortest, spread) =
            if is_short { (SHORT_WATCH_SECONDS, SHORT_WATCH_SPREAD) } else { (WATCH_SECONDS, WATCH_SPREAD) };
        let seconds = shortest + random() % spread;
        let mut query = self.selectors();
        query.push(format!("watch=true&allowWatchBookmarks=true&timeoutSeconds={seconds}"));
        if initial {
            query.push("sendInitialEvents=true&resourceVersionMatch=NotOlderThan".to_owned());
        } else if let Some(version) = &position.version {
            query.push(format!("resourceVersion={}", escape(version)));
        }
        let began = Instant::now();
        let timeout = if is_short { Duration::from_secs(seconds) + START_TIMEOUT } else { START_TIMEOUT };
        let mut reader =
            match request::get_stream(client, &format!("{path}?{}", query.join("&")), format, timeout).await {
                Err(ApiError::Timeout) if !initial => return self.late_header(position, is_short),
                reader => reader?,
            };
        position.watches_time_out = false;
        if initial {
            self.is_receiving_list.store(true, Ordering::Relaxed);
            self.sink.begin();
        } else {
            position.misses = 0;
        }
        let longest = Duration::from_secs(seconds + 5);
        let mut stream = Stream { initial, is_short, bookmarks: position.bookmarks, partial: Vec::new() };
        let is_quiet = !initial && tokio::time::timeout(HEALTHY_AFTER, reader.fill_buf()).await.is_err();
        if is_quiet && is_short && began.elapsed() < START_TIMEOUT {
            self.streaming.set_delayed(false);
        }
        if is_quiet || is_short && began.elapsed() >= HEALTHY_AFTER {
            self.stats.record_activity(0, now());
            self.mark_current(position).await;
        }
        loop {
            let idle_timeout = match () {
                () if stream.initial && self.streaming.known().is_none() => FIRST_STREAM_TIMEOUT,
                () if stream.initial => STREAM_IDLE_TIMEOUT,
                () if stream.bookmarks => IDLE_TIMEOUT,
                () => longest,
            };
            match self.chunk(&mut reader, idle_timeout, position, &mut stream).await {
                Ok(true) => {}
                Ok(false) if stream.initial => {
                    return Err(ApiError::Disconnected("before the list was complete".to_owned()));
                }
                Ok(false) => return Ok(Ended { after: began.elapsed() }),
                // The connection may be dead, or merely idle: some servers then send no bookmarks. The next request
                // shows which.
                Err(ApiError::Timeout) if !stream.initial => return Ok(Ended { after: began.elapsed() }),
                Err(failure) => return Err(failure),
            }
        }
    }

    /// Ends a watch whose header has not arrived in time. After a long watch, that is no failure: the next request shows
    /// whether the server answers.
    fn late_header(&self, position: &mut Position, is_short: bool) -> Result<Ended, ApiError> {
        if is_short {
            position.version = None;
            position.watches_time_out = true;
            return Err(ApiError::WatchTimeout);
        }
        if self.streaming.set_delayed(true) {
            tracing::info!(cluster = self.cluster, "a watch starts late, as behind a proxy; watches are now short");
        }
        Ok(Ended { after: START_TIMEOUT })
    }

    /// Handles the events that have arrived; false at the end, after an outage, or if the watch has to be short.
    async fn chunk(
        &mut self,
        reader: &mut (impl AsyncBufRead + Unpin),
        idle_timeout: Duration,
        position: &mut Position,
        stream: &mut Stream,
    ) -> Result<bool, ApiError> {
        let read = tokio::select! {
            biased;
            () = self.outages.next_after(position.outages), if !stream.initial => return Ok(false),
            () = self.streaming.until_delayed(), if !stream.initial && !stream.is_short => return Ok(false),
            read = tokio::time::timeout(idle_timeout, reader.fill_buf()) => read.map_err(|_| ApiError::Timeout)?,
        };
        let chunk = read.map_err(|error| ApiError::Disconnected(mcdns_model::check::causes(&error)))?;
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
            let applied = wire::event(&line).and_then(|event| match event {
                Event::Put(object) => self.sink.apply(object).map(|version| (version, EventKind::Event)),
                Event::Deleted(object) => self.sink.delete(object).map(|version| (version, EventKind::Event)),
                Event::Bookmark(version, true) => Ok((version, EventKind::End)),
                Event::Bookmark(version, false) => Ok((version, EventKind::Bookmark)),
            });
            let (version, kind) = match applied {
                Ok(applied) => applied,
                Err(failure) => {
                    result = Err(failure);
                    break;
                }
            };
            events += u64::from(kind == EventKind::Event);
            if !stream.initial {
                stream.bookmarks |= kind == EventKind::Bookmark;
                if !version.is_empty() {
                    last = Some(version);
                }
            } else if kind == EventKind::End {
                stream.initial = false;
                self.streaming.set(true);
                // Later events in the same chunk come after the list.
                self.sink.complete();
                (complete, last) = (true, Some(version));
            }
        }
        stream.partial.extend_from_slice(rest);
        reader.consume_unpin(length);
        position.bookmarks = stream.bookmarks;
        if complete {
            self.listed(position, last.unwrap_or_default()).await;
        } else {
            self.sink.flush().await;
            if last.is_some() {
                position.version = last;
            }
        }
        if result.is_ok() {
            self.stats.record_activity(events, now());
            if position.version.is_some() {
                self.mark_current(position).await;
            }
        }
        if stream.partial.len() > MAX_EVENT { Err(ApiError::TooLarge) } else { result }
    }

    /// Records a failure, and returns the pause before the next attempt.
    async fn failed(&mut self, failure: &ApiError, position: &mut Position, token_file_help: Option<&str>) -> Duration {
        let Self { resource, stats, .. } = *self;
        let is_forbidden = resource.may_be_forbidden && matches!(failure, ApiError::Forbidden(_));
        // The first 403 message is kept. Later ones may name another verb (list or watch), and each new text would
        // appear as a new finding.
        let refusal = is_forbidden.then(|| stats.refusal().unwrap_or_else(|| failure.message()));
        if is_forbidden {
            if stats.refusal().is_none() {
                tracing::info!(kind = resource.name, error = refusal, "an optional kind is not watched");
            }
            position.version = None;
            position.was_listed = false;
        } else if *failure != ApiError::NotFound || position.was_listed {
            // A 404 for an API version that was never listed is not recorded as a failure, because an older version is
            // tried next.
            let message = failure.message_with(stats.server, token_file_help);
            position.log(failure, &message, self.cluster, &resource.name);
            stats.failed(failure, message, now());
        }
        let next = if is_forbidden { Next::Missing } else { position.on_error(failure, resource.paths.len()) };
        if position.has_outage() {
            self.outages.record_first_after(position.outages);
        }
        match next {
            Next::Retry(pause) => pause,
            Next::Missing => {
                self.sink.missing().await;
                position.send_settled |= stats.missing(refusal);
                position.settle();
                self.sender.message(Message::Missing(self.sender.id())).await;
                MISSING_PAUSE
            }
        }
    }

    /// Records that the watch is up to date.
    async fn mark_current(&mut self, position: &mut Position) {
        position.succeeded(self.cluster, &self.resource.name);
        self.send_pending(position).await;
    }

    /// Records a response to a list. It clears the kind's error, unless that concerns only watches.
    fn record_list_activity(&self, position: &Position) {
        if !position.watches_time_out {
            self.stats.record_activity(0, now());
        }
    }

    /// Records that a list is complete.
    async fn listed(&mut self, position: &mut Position, version: String) {
        position.outages = self.outages.count();
        self.sink.flush().await;
        self.end_list();
        (position.version, position.was_listed, position.unpaged) = (Some(version), true, false);
        self.stats.synced(&self.resource.paths[position.path_index], now());
        self.record_list_activity(position);
        position.succeeded(self.cluster, &self.resource.name);
        // `Settled` tells the aggregator to stop waiting for this watch. It is sent even if a failure has already
        // caused one, so that the aggregator learns of the list.
        position.send_settled = true;
        self.send_pending(position).await;
    }

    /// Ends the list, if one is running, whether or not it is complete.
    fn end_list(&mut self) {
        self.turn = None;
        self.is_receiving_list.store(false, Ordering::Relaxed);
    }

    /// Sends the collected changes, then the pending messages. Returns false if the aggregator has stopped. Cancel
    /// safe: unsent data stays pending.
    async fn send_pending(&mut self, position: &mut Position) -> bool {
        if !self.sink.flush().await {
            return false;
        }
        if position.send_settled {
            let Some(permit) = self.sender.reserve().await else { return false };
            permit.send(Message::Settled(self.sender.id()));
            (position.send_settled, position.settled) = (false, true);
        }
        true
    }

    fn selectors(&self) -> Vec<String> {
        let part = |name: &str, value: &str| (!value.is_empty()).then(|| format!("{name}={}", escape(value)));
        let Resource { labels, fields, .. } = self.resource;
        part("labelSelector", labels).into_iter().chain(part("fieldSelector", fields)).collect()
    }
}

/// The state of one stream of events.
struct Stream {
    /// True until the initial list is complete.
    initial: bool,
    is_short: bool,
    /// True if bookmarks have been received.
    bookmarks: bool,
    /// The beginning of an incomplete event.
    partial: Vec<u8>,
}

/// The type of a watch event.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EventKind {
    Event,
    Bookmark,
    /// The end of a streamed list.
    End,
}

/// Whether an error in the first streaming list may be specific to streaming, so that an ordinary list may work.
/// Servers reject the request if the feature is off, ignore it if they do not know it, and send an error event if their
/// etcd is older than 3.4.25.
fn is_about_streaming(failure: &ApiError) -> bool {
    matches!(
        failure,
        ApiError::Refused(_)
            | ApiError::Status(..)
            | ApiError::Timeout
            | ApiError::Disconnected(_)
            | ApiError::Malformed(_)
            | ApiError::Gone
    )
}

/// A number that differs from call to call; the standard library's seeds are random enough to spread requests.
fn random() -> u64 {
    RandomState::new().build_hasher().finish()
}

/// Returns 50 to 100 % of a duration, so that watches which failed together do not retry together.
pub(super) fn jittered(time: Duration) -> Duration {
    let half = u64::try_from(time.as_millis() / 2).unwrap_or(u64::MAX);
    Duration::from_millis(half.saturating_add(random() % half.saturating_add(1)))
}

#[cfg(test)]
mod tests;
