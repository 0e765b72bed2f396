//! Reports changes by others as they happen.
//!
//! ```text
//!   waits for a reading ──► watches from behind it ──► names that somebody else changed
//!          ▲                  │        ▲ cut, outage, restart: opened again where it ended
//!          └── compacted, or another cluster: the zone has to be read
//! ```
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

use crate::{Etcd, site_lease::is_site_lease};

/// Changes that wait to be processed.
const WAITING: usize = 64;
/// With more names than this in one message, the zone is read instead …
const SINGLY: usize = 16;
/// … but not more often than this, so that a busy neighbour costs little.
const WHOLE: Duration = Duration::from_secs(30);
/// Delays between attempts to reopen the watch.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(100), max: Duration::from_secs(10) };

type Told = Result<Drift, PublishError>;

/// Ends a task with the stream.
struct Ends(JoinHandle<()>);

struct Watcher {
    etcd: Etcd,
    apex: OwnerName,
    tell: mpsc::Sender<Told>,
    read: watch::Receiver<Option<Position>>,
    last_whole: Option<Instant>,
}

/// Why a watch has ended.
enum Watched {
    /// etcd no longer has the changes since our revision.
    Forgotten,
    /// The receiver is gone.
    Left,
}

impl Etcd {
    pub(crate) fn watch(&self, apex: &OwnerName) -> BoxStream<'static, Told> {
        let (tell, told) = mpsc::channel(WAITING);
        let read = self.state.position(&self.wire, apex);
        let watcher = Watcher { etcd: self.clone(), apex: apex.clone(), tell, read, last_whole: None };
        let task = Ends(tokio::spawn(watcher.run()));
        // This program leads as long as somebody uses the stream.
        let keeper = self.lease.keep();
        let next = |(mut told, task, keeper): (mpsc::Receiver<Told>, Ends, _)| async move {
            let one = told.recv().await?;
            Some((one, (told, task, keeper)))
        };
        futures::stream::unfold((told, task, keeper), next).boxed()
    }
}

impl Watcher {
    async fn run(mut self) {
        loop {
            let Ok(position) = self.read.wait_for(Option::is_some).await.map(|position| *position) else { return };
            let Some(mut position) = position else { return };
            self.read.mark_unchanged();
            let mut pause = BACKOFF.first;
            loop {
                let began = Instant::now();
                match self.follow(&mut position).await {
                    Ok(Watched::Left) => return,
                    Ok(Watched::Forgotten) => break,
                    Err(error) => {
                        let words = error.to_string();
                        tracing::debug!(zone = %self.apex, words, "changes of keys cannot be watched; trying again");
                    }
                }
                pause = if began.elapsed() > BACKOFF.max { BACKOFF.first } else { BACKOFF.after(pause) };
                tokio::select! {
                    () = tokio::time::sleep(pause) => {}
                    () = self.tell.closed() => return,
                }
            }
            if self.tell.send(Ok(Drift::Zone)).await.is_err() || self.read.changed().await.is_err() {
                return;
            }
        }
    }

    async fn follow(&mut self, position: &mut Position) -> Result<Watched, Error> {
        let key = self.etcd.wire.prefix.key(&self.apex).unwrap_or_default();
        let end = [&*key, b"0"].concat();
        let mut updates = self.etcd.connection.cluster.watch(key, end, *position);
        loop {
            let update = tokio::select! {
                Some(update) = updates.next() => update?,
                () = self.tell.closed() => return Ok(Watched::Left),
            };
            match update {
                Update::Opened => {}
                Update::Changes { events, revision } => {
                    if !self.tell(&events).await {
                        return Ok(Watched::Left);
                    }
                    position.revision = revision;
                }
                Update::Reset(reason) => {
                    tracing::warn!(zone = %self.apex, reason, "the watch cannot resume; the zone is read again");
                    return Ok(Watched::Forgotten);
                }
            }
        }
    }

    /// Reports changes by others; false if the receiver is gone.
    async fn tell(&mut self, events: &[Event]) -> bool {
        let revisions = events.iter().filter_map(|event| Some(event.kv()?.mod_revision()));
        let Some(newest) = revisions.max() else { return true };
        // Wait for writes in progress, so that their revisions are known as ours.
        let quiet = self.etcd.state.writing.clone().write_owned().await;
        let own = self.etcd.state.own_revisions(&self.apex, newest);
        drop(quiet);
        let mut names = BTreeSet::new();
        for pair in events.iter().filter_map(Event::kv) {
            if !own.contains(&pair.mod_revision()) && !is_site_lease(pair.key(), pair.value()) {
                names.extend(self.names_of(pair.key()));
            }
        }
        if names.len() <= SINGLY {
            for name in names {
                if self.tell.send(Ok(Drift::Name(name))).await.is_err() {
                    return false;
                }
            }
            return true;
        }
        if let Some(last) = self.last_whole {
            tokio::select! {
                () = tokio::time::sleep_until(last + WHOLE) => {}
                () = self.tell.closed() => return false,
            }
        }
        self.last_whole = Some(Instant::now());
        self.tell.send(Ok(Drift::Zone)).await.is_ok()
    }

    /// Names that a key may belong to: for a deleted key, the value is not reported.
    fn names_of(&self, key: &[u8]) -> Vec<OwnerName> {
        let Ok(name) = self.etcd.wire.prefix.name(key) else { return Vec::new() };
        if let Some((addresses, servers)) = crate::wire::apex_names(&self.apex)
            && (name.is_at_or_below(&addresses) || name.is_at_or_below(&servers))
        {
            return vec![self.apex.clone()];
        }
        let parent = name.parent();
        let label = name.labels().next().unwrap_or_default().to_vec();
        let is_here = |name: &OwnerName| name.is_at_or_below(&self.apex);
        // Labels of others are hashes or numbers of up to 8 digits.
        let is_number = label.len() <= 8 && label.iter().all(u8::is_ascii_hexdigit);
        let names = match (is_target_label(&label), is_number) {
            (true, _) => vec![parent],
            (false, true) => vec![Some(name), parent],
            (false, false) => vec![Some(name)],
        };
        names.into_iter().flatten().filter(is_here).collect()
    }
}

impl Drop for Ends {
    fn drop(&mut self) {
        self.0.abort();
    }
}
