//! The Lease as the leadership of publishers.

use futures::future::BoxFuture;
use tokio::sync::watch;

use crate::Leadership;

pub(super) struct Lease(pub(super) watch::Receiver<Leadership>);

impl mcdns_publish::Leadership for Lease {
    fn holds(&self) -> bool {
        self.0.borrow().may_write().is_some()
    }

    fn until(&self, holds: bool) -> BoxFuture<'_, ()> {
        let mut lease = self.0.clone();
        Box::pin(async move {
            loop {
                let left = lease.borrow_and_update().may_write();
                if left.is_some() == holds {
                    return;
                }
                // A term expires unless it is renewed.
                let end = async {
                    match left {
                        Some(left) => tokio::time::sleep(left).await,
                        None => std::future::pending().await,
                    }
                };
                tokio::select! {
                    changed = lease.changed() => if changed.is_err() && left.is_none() {
                        // Without a sender, this will never change.
                        std::future::pending::<()>().await;
                    },
                    () = end => {}
                }
            }
        })
    }
}
