//! Implements the publishers' `Leadership`: they may write while this replica holds the leader Lease and has finished
//! its initial sync.

use futures::future::BoxFuture;
use tokio::sync::watch;

use crate::{Leadership, Stage};

pub(super) struct Lease(pub(super) watch::Receiver<Leadership>, pub(super) watch::Receiver<Stage>);

impl mcdns_publish::Leadership for Lease {
    fn holds(&self) -> bool {
        self.0.borrow().may_write().is_some() && *self.1.borrow() == Stage::Open
    }

    fn until(&self, holds: bool) -> BoxFuture<'_, ()> {
        let (mut lease, mut stage) = (self.0.clone(), self.1.clone());
        Box::pin(async move {
            loop {
                let is_open = *stage.borrow_and_update() == Stage::Open;
                let remaining = lease.borrow_and_update().may_write().filter(|_| is_open);
                if remaining.is_some() == holds {
                    return;
                }
                // Leadership expires without a notification if the Lease is not renewed, so also wake at that time.
                let end = async {
                    match remaining {
                        Some(remaining) => tokio::time::sleep(remaining).await,
                        None => std::future::pending().await,
                    }
                };
                tokio::select! {
                    changed = lease.changed() => if changed.is_err() && remaining.is_none() {
                        // Without a sender, this will never change.
                        std::future::pending::<()>().await;
                    },
                    Ok(()) = stage.changed() => {}
                    () = end => {}
                }
            }
        })
    }
}
