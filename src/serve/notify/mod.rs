//! Notifies secondaries that a zone has changed (RFC 1996).
//!
//! ```text
//!   SnapshotStore ──(checked five times a second)──► serial changed? ──► one task for each zone and secondary
//!                                                                           │
//!        done ◄── answer ── try: 1 s, 2 s, 4 s, 8 s, 16 s ◄─────────────────┘
//!          │         │         ├── no answer at all: down, logged once; then one try a minute
//!          │         └─────────┘   until there is an answer
//!          │                   └── refused: after a minute, the newest serial, if it has changed
//!          └── after a second, the newest serial, if it has changed
//! ```
//!
//! All of it happens in one thread of its own, so that serving waits for nothing. A secondary that misses a NOTIFY
//! still polls once the refresh time of the SOA has passed; a NOTIFY only makes that happen earlier. RFC 1996 section
//! 3.6 suggests five tries 60 s apart, but then a lost datagram would cost a minute; so the intervals begin at one
//! second and double, with five tries, as many as NSD and BIND make. A secondary that is away for longer, for example
//! because it restarts, would then have to wait for its refresh time, which may be hours; one datagram a minute is a
//! small price.

mod exchange;

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr},
    rc::Rc,
    slice,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use exchange::{Acknowledged, Failure, send_notify};
use mcdns_dns::{OwnerName, Soa};
use mcdns_zone::Zone;
use tokio::{
    runtime,
    sync::{Semaphore, watch},
    task::{LocalSet, spawn_local},
    time::{Instant, sleep, sleep_until},
};

use crate::{
    policy::{Policy, PolicyStore},
    store::SnapshotStore,
};

/// How often the current serials are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Timing of the notifications of one zone to one secondary.
const TIMING: Timing = Timing {
    tries: [
        Duration::from_secs(1),
        Duration::from_secs(2),
        Duration::from_secs(4),
        Duration::from_secs(8),
        Duration::from_secs(16),
    ],
    probe_timeout: Duration::from_secs(4),
    min_interval: Duration::from_secs(1),
    retry_interval: Duration::from_mins(1),
};
/// Number of notifications that may wait for an answer at a time; each has a socket.
const MAX_IN_FLIGHT: usize = 64;

/// A server that is notified of changes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Secondary {
    /// Address and port where it listens.
    pub address: SocketAddr,
    /// The key that notifications are signed with; if `None`, they are not signed.
    pub key: Option<OwnerName>,
    /// Our source address, of the same family; if `None`, the routing table decides. Secondaries accept NOTIFY only
    /// from the addresses of their primaries (RFC 1996 section 3.10).
    pub source: Option<IpAddr>,
}

/// Counts of notifications since the start.
#[derive(Debug, Default)]
pub struct Notifications {
    sent: AtomicU64,
    acknowledged: AtomicU64,
    failed: AtomicU64,
}

/// The counts of [`Notifications`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NotifyTotals {
    /// Messages sent, repeated ones included.
    pub sent: u64,
    /// Serials that a secondary has acknowledged.
    pub acknowledged: u64,
    /// Serials that a secondary refused or did not answer for.
    pub failed: u64,
}

/// The thread that sends notifications. It ends when this is dropped.
#[derive(Debug)]
pub(crate) struct Notifier {
    stop: watch::Sender<bool>,
    thread: Option<JoinHandle<()>>,
}

/// State that all notification tasks share.
struct Shared {
    policies: PolicyStore,
    counts: Arc<Notifications>,
    timing: Timing,
}

/// Timing of notifications of one zone to one secondary.
struct Timing {
    /// How long each try waits for an answer.
    tries: [Duration; 5],
    /// How long the single try to a secondary that is down waits for an answer.
    probe_timeout: Duration,
    /// Minimum interval between two notifications, however often the zone changes.
    min_interval: Duration,
    /// Interval between two tries to a secondary that is down.
    retry_interval: Duration,
}

/// The state of a secondary.
///
/// ```text
///   Up ──► Unresponsive ──► Up    NOTIFY is retried until the secondary answers
///   Up ──► Refusing ──► Up        NOTIFY is sent again for the next serial
/// ```
#[derive(Clone, Copy, PartialEq, Eq)]
enum SecondaryState {
    Up,
    Unresponsive,
    Refusing,
}

/// The running tasks, by zone and secondary.
#[derive(Default)]
struct NotifyTasks {
    tasks: BTreeMap<(OwnerName, Secondary), watch::Sender<Soa>>,
    semaphores: BTreeMap<SocketAddr, Rc<Semaphore>>,
}

impl Notifications {
    /// The counts so far.
    pub fn totals(&self) -> NotifyTotals {
        let [sent, acknowledged, failed] =
            [&self.sent, &self.acknowledged, &self.failed].map(|count| count.load(Ordering::Relaxed));
        NotifyTotals { sent, acknowledged, failed }
    }
}

impl Notifier {
    /// Notifies every secondary of every zone at once, and from then on whenever a serial changes.
    pub(crate) fn start(
        store: &Arc<SnapshotStore>,
        policies: &PolicyStore,
        counts: Arc<Notifications>,
    ) -> io::Result<Self> {
        let (stop, stopped) = watch::channel(false);
        let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
        let store = Arc::clone(store);
        let shared = Shared { policies: policies.clone(), counts, timing: TIMING };
        let thread = thread::Builder::new().name("notify".to_owned()).spawn(move || {
            runtime.block_on(watch_serials(&store, shared, stopped));
        })?;
        Ok(Self { stop, thread: Some(thread) })
    }
}

impl Drop for Notifier {
    fn drop(&mut self) {
        self.stop.send_replace(true);
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the thread that notifies secondaries panicked");
        }
    }
}

/// Checks the serials until `stop` changes.
async fn watch_serials(store: &SnapshotStore, shared: Shared, mut stop: watch::Receiver<bool>) {
    let shared = Rc::new(shared);
    let local = LocalSet::new();
    let poll = async {
        let mut notify_tasks = NotifyTasks::default();
        let mut seen = None;
        loop {
            let policy = shared.policies.load();
            let generation = store.generation();
            let same = |(before, old): &(_, Arc<Policy>)| *before == generation && Arc::ptr_eq(old, &policy);
            if !seen.as_ref().is_some_and(same) {
                notify_tasks.update(store, &policy, &shared);
                seen = Some((generation, policy));
            }
            // This thread wakes up anyway, so it also frees replaced versions of the zones.
            store.sweep();
            sleep(POLL_INTERVAL).await;
        }
    };
    local
        .run_until(async {
            tokio::select! {
                // An error means that the server is gone, which also means stop.
                _ = stop.wait_for(|stop| *stop) => {}
                () = poll => {}
            }
        })
        .await;
}

impl NotifyTasks {
    /// Starts new tasks, passes changed serials on, and ends tasks that are no longer needed.
    fn update(&mut self, store: &SnapshotStore, policy: &Policy, shared: &Rc<Shared>) {
        let no_secondaries =
            policy.other_zones.notify.is_empty() && policy.zones.values().all(|zone| zone.notify.is_empty());
        if no_secondaries {
            self.tasks.clear();
            return;
        }
        let mut before = std::mem::take(&mut self.tasks);
        for zone in store.load().zones().filter_map(Zone::authoritative) {
            for secondary in &policy.zone(zone.apex()).notify {
                let key = (zone.apex().clone(), secondary.clone());
                let sender = before.remove(&key).unwrap_or_else(|| self.spawn(&key, zone.soa(), shared));
                sender.send_if_modified(|soa| {
                    let moved = soa.serial != zone.soa().serial;
                    if moved {
                        soa.clone_from(zone.soa());
                    }
                    moved
                });
                self.tasks.insert(key, sender);
            }
        }
    }

    fn spawn(
        &mut self,
        (apex, secondary): &(OwnerName, Secondary),
        soa: &Soa,
        shared: &Rc<Shared>,
    ) -> watch::Sender<Soa> {
        let (sender, soas) = watch::channel(soa.clone());
        let semaphore =
            self.semaphores.entry(secondary.address).or_insert_with(|| Rc::new(Semaphore::new(MAX_IN_FLIGHT)));
        let (apex, secondary) = (apex.clone(), secondary.clone());
        // The task ends when its channel is closed.
        drop(spawn_local(notify_secondary(apex, secondary, soas, Rc::clone(shared), Rc::clone(semaphore))));
        sender
    }
}

/// Notifies one secondary of one zone whenever its serial has changed, and until it answers.
async fn notify_secondary(
    apex: OwnerName,
    secondary: Secondary,
    mut soas: watch::Receiver<Soa>,
    shared: Rc<Shared>,
    semaphore: Rc<Semaphore>,
) {
    let Timing { tries, probe_timeout, min_interval, retry_interval } = &shared.timing;
    let mut state = SecondaryState::Up;
    let mut failed = None;
    loop {
        let start = Instant::now();
        let tries = if state == SecondaryState::Unresponsive { slice::from_ref(probe_timeout) } else { &tries[..] };
        match send_notify(&apex, &secondary, &mut soas, tries, &shared, &semaphore).await {
            Ok(Acknowledged) => {
                shared.counts.acknowledged.fetch_add(1, Ordering::Relaxed);
                if state != SecondaryState::Up {
                    tracing::info!(zone = %apex, secondary = %secondary.address, "a secondary accepts NOTIFY again");
                }
                state = SecondaryState::Up;
                sleep(*min_interval).await;
            }
            Err(failure) => {
                if failed.replace(soas.borrow().serial) != Some(soas.borrow().serial) {
                    shared.counts.failed.fetch_add(1, Ordering::Relaxed);
                }
                if state == SecondaryState::Up {
                    log_failure(&apex, &secondary, &failure);
                }
                state = if failure.is_refusal() { SecondaryState::Refusing } else { SecondaryState::Unresponsive };
                sleep_until(start + *retry_interval).await;
            }
        }
        let channel_open = match state {
            SecondaryState::Unresponsive => soas.has_changed().map(drop),
            SecondaryState::Up | SecondaryState::Refusing => soas.changed().await,
        };
        if channel_open.is_err() {
            return;
        }
    }
}

fn log_failure(apex: &OwnerName, secondary: &Secondary, failure: &Failure) {
    tracing::warn!(
        zone = %apex,
        secondary = %secondary.address,
        reason = %failure,
        "a secondary does not accept NOTIFY; it will see changes at its next refresh"
    );
}

#[cfg(test)]
mod tests;
