//! After a host outage, delays writes until unready members have been probed again.
//!
//! Members that failed together with the host usually return with it, but their next probe may be a period away.
//! Writing that they have been unready for the whole outage would withdraw them on every server and at every provider.

use std::time::Duration;

use futures::future::BoxFuture;
use mcdns_runtime::RuntimeHandle;
use tokio::{sync::watch, time::timeout};

use crate::Leadership;

/// The longest delay of writes.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) type ReprobeMembers = Box<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>;

/// Forwards changes of the leader `lease`. When the Lease becomes readable again after an outage, first waits for
/// `reprobe`, which probes the unready members.
pub(super) fn delay_after_outages(
    mut lease: watch::Receiver<Leadership>,
    reprobe: ReprobeMembers,
    runtime: RuntimeHandle,
) -> watch::Receiver<Leadership> {
    let (sender, delayed) = watch::channel(lease.borrow_and_update().clone());
    tokio::spawn(async move {
        let (mut was_read, mut was_lost) = (false, false);
        while lease.changed().await.is_ok() {
            let next = lease.borrow_and_update().clone();
            let is_read = !matches!(next, Leadership::Unknown(_));
            if is_read && std::mem::take(&mut was_lost) {
                if timeout(TIMEOUT, reprobe()).await.is_err() {
                    tracing::warn!("unready members could not be probed in time; using their last probe results");
                }
                // Wait until the runtime has processed its current input, which passes the probe results to the writer.
                runtime.view(|_| ()).await;
                lease.mark_changed();
                continue;
            }
            (was_read, was_lost) = (was_read || is_read, was_read && !is_read);
            sender.send_replace(next);
        }
    });
    delayed
}
