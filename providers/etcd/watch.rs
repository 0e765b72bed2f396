//! Watches the keys of a zone, and reports changes by other writers.
//!
//! ```text
//!   await a zone read ────► watch from its revision ──► names that another writer changed
//!          ▲                  │
//!          └──────────────────┘ the watch broke, and etcd answers again: read the zone again
//! ```
//!
//! A watch that broke is never continued. etcd may have been restored from a backup meanwhile, and once the restored
//! history has passed the watch's revision, nothing in etcd's responses reveals that.
//!
//! A watch that cannot be opened is reported as an error. The stream goes on, so that the etcd leases are renewed and
//! the zone is read as soon as etcd is back.
//!
//! Changes made by this program are recognised by their revisions and not reported.

use std::{collections::BTreeSet, time::Duration};

use etcd_client::Event;
use futures::{StreamExt as _, stream::BoxStream};
use mcdns_backoff::Backoff;
use mcdns_dns::OwnerName;
use mcdns_etcd_client::{Error, Position, Update};
use mcdns_publish::{Drift, PublishError};
use mcdns_skydns::is_target_label;
use tokio::{
    sync::{mpsc, watch},
    task::JoinHandle,
    time::Instant,
};

use crate::{Etcd, publishing_lease::is_publishing_lease};

/// The capacity of the channel of drift events.
const QUEUE_CAPACITY: usize = 64;
/// If one watch response changes more names than this, the entire zone is read instead.
const MAX_SINGLE_READS: usize = 16;
/// The minimum time between such zone reads, which limits the load that another busy writer causes.
const ZONE_READ_INTERVAL: Duration = Duration::from_secs(30);
/// Delays between attempts to reopen the watch.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(100), max: Duration::from_secs(10) };

type DriftResult = Result<Drift, PublishError>;

/// Aborts the watcher when the stream is dropped.
struct AbortOnDrop(JoinHandle<()>);

struct Watcher {
    etcd: Etcd,
    apex: OwnerName,
    sender: mpsc::Sender<DriftResult>,
    read: watch::Receiver<Option<Position>>,
    last_zone_read: Option<Instant>,
    /// Whether a watch has opened or failed since the zone was read, so that another one would follow a gap.
    has_watched: bool,
    /// The last report that the watch is broken; `None` while it works.
    reported: Option<Reported>,
}

struct Reported {
    time: Instant,
    /// Changes when the zone is read after the report.
    read: watch::Receiver<Option<Position>>,
}

/// Why a watch has ended.
enum WatchEnd {
    /// etcd is reachable, but changes may have been missed.
    Interrupted,
    /// The receiver is gone.
    ReceiverClosed,
}

impl Etcd {
    pub(crate) fn watch(&self, apex: &OwnerName) -> BoxStream<'static, DriftResult> {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let read = self.state.position(&self.codec, apex);
        let watcher = Watcher {
            etcd: self.clone(),
            apex: apex.clone(),
            sender,
            read,
            last_zone_read: None,
            has_watched: false,
            reported: None,
        };
        let task = AbortOnDrop(tokio::spawn(watcher.run()));
        // Published keys may be attached to etcd leases, which the leader must keep alive. Only the leader has this
        // stream, so renew the leases until the stream is dropped.
        let keep_alive = self.leases.keep_alive();
        let next = |(mut receiver, task, keep_alive): (mpsc::Receiver<DriftResult>, AbortOnDrop, _)| async move {
            let drift = receiver.recv().await?;
            Some((drift, (receiver, task, keep_alive)))
        };
        futures::stream::unfold((receiver, task, keep_alive), next).boxed()
    }
}

impl Watcher {
    async fn run(mut self) {
        let mut pause = BACKOFF.first;
        loop {
            let Ok(position) = self.read.wait_for(Option::is_some).await.map(|position| *position) else { return };
            let Some(position) = position else { return };
            let began = Instant::now();
            match self.follow(position).await {
                Ok(WatchEnd::ReceiverClosed) => return,
                Ok(WatchEnd::Interrupted) => {
                    if !self.await_new_read().await {
                        return;
                    }
                }
                Err(error) => {
                    self.has_watched = true;
                    self.report_failure(&error).await;
                }
            }
            pause = if began.elapsed() > BACKOFF.max { BACKOFF.first } else { BACKOFF.after(pause) };
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = self.sender.closed() => return,
            }
        }
    }

    /// Reports that the watch is broken. A successful read of the zone clears that error, so it is then reported again.
    async fn report_failure(&mut self, error: &Error) {
        let is_due = self.reported.as_ref().is_none_or(|reported| {
            reported.read.has_changed().unwrap_or(false) && reported.time.elapsed() >= ZONE_READ_INTERVAL
        });
        if !is_due {
            return;
        }
        let mut read = self.read.clone();
        read.mark_unchanged();
        self.reported = Some(Reported { time: Instant::now(), read });
        let error = self.etcd.connection.outage(&format!("the keys cannot be watched: {error}"));
        // `run` notices if the receiver is gone.
        _ = self.sender.send(Err(error)).await;
    }

    /// Asks for a read of the zone, and waits for it; false if the receiver is gone.
    async fn await_new_read(&mut self) -> bool {
        // A restored etcd reuses revisions, so those of earlier writes could hide the changes of other writers.
        self.etcd.state.own_revisions(&self.apex, i64::MAX);
        self.has_watched = false;
        self.read.mark_unchanged();
        let drift = if self.reported.take().is_some() { Drift::Reconnected } else { Drift::Zone };
        self.sender.send(Ok(drift)).await.is_ok() && self.read.changed().await.is_ok()
    }

    async fn follow(&mut self, position: Position) -> Result<WatchEnd, Error> {
        let key = self.etcd.codec.prefix.key(&self.apex).unwrap_or_default();
        let end = [&*key, b"0"].concat();
        let mut updates = self.etcd.connection.cluster.watch(key, end, position);
        loop {
            let update = tokio::select! {
                Some(update) = updates.next() => update?,
                () = self.sender.closed() => return Ok(WatchEnd::ReceiverClosed),
            };
            match update {
                Update::Opened if self.has_watched => {
                    tracing::info!(zone = %self.apex, "the watch was interrupted; the zone is read again");
                    return Ok(WatchEnd::Interrupted);
                }
                Update::Opened => self.has_watched = true,
                Update::Changes { events, .. } => {
                    if !self.report_drift(&events).await {
                        return Ok(WatchEnd::ReceiverClosed);
                    }
                }
                Update::Reset(reason) => {
                    tracing::warn!(zone = %self.apex, reason, "the watch cannot resume; the zone is read again");
                    return Ok(WatchEnd::Interrupted);
                }
            }
        }
    }

    /// Reports changes by other writers; false if the receiver is gone.
    async fn report_drift(&mut self, events: &[Event]) -> bool {
        let revisions = events.iter().filter_map(|event| Some(event.kv()?.mod_revision()));
        let Some(newest) = revisions.max() else { return true };
        // Wait for writes in progress, so that their revisions are recorded as our own.
        let write_guard = self.etcd.state.writing.clone().write_owned().await;
        let own = self.etcd.state.own_revisions(&self.apex, newest);
        drop(write_guard);
        let mut names = BTreeSet::new();
        for pair in events.iter().filter_map(Event::kv) {
            if !own.contains(&pair.mod_revision()) && !is_publishing_lease(pair.key(), pair.value()) {
                names.extend(self.names_of(pair.key()));
            }
        }
        if names.len() <= MAX_SINGLE_READS {
            for name in names {
                if self.sender.send(Ok(Drift::Name(name))).await.is_err() {
                    return false;
                }
            }
            return true;
        }
        if let Some(last) = self.last_zone_read {
            tokio::select! {
                () = tokio::time::sleep_until(last + ZONE_READ_INTERVAL) => {}
                () = self.sender.closed() => return false,
            }
        }
        self.last_zone_read = Some(Instant::now());
        self.sender.send(Ok(Drift::Zone)).await.is_ok()
    }

    /// The DNS names that a key may belong to.
    ///
    /// `/skydns/org/example/www/1a2b` may be a record of `www.example.org` or of `1a2b.www.example.org`. Only the key's
    /// value says which, and etcd sends no value for a deleted key.
    fn names_of(&self, key: &[u8]) -> Vec<OwnerName> {
        let Ok(name) = self.etcd.codec.prefix.name(key) else { return Vec::new() };
        if let Some((addresses, servers)) = crate::wire::apex_names(&self.apex)
            && (name.is_at_or_below(&addresses) || name.is_at_or_below(&servers))
        {
            return vec![self.apex.clone()];
        }
        let parent = name.parent();
        let label = name.labels().next().unwrap_or_default().to_vec();
        let is_in_zone = |name: &OwnerName| name.is_at_or_below(&self.apex);
        // Other writers end their keys with a hash or a number of up to 8 digits.
        let is_number = label.len() <= 8 && label.iter().all(u8::is_ascii_hexdigit);
        let names = match (is_target_label(&label), is_number) {
            (true, _) => vec![parent],
            (false, true) => vec![Some(name), parent],
            (false, false) => vec![Some(name)],
        };
        names.into_iter().flatten().filter(is_in_zone).collect()
    }
}

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}
