//! Waits until a change has propagated to all Route 53 name servers.
//!
//! A change is `PENDING`, then `INSYNC` (API reference, `GetChange`). A failed poll is not an error, because it says
//! nothing about the records.

use std::{sync::atomic::Ordering, time::Duration};

use mcdns_backoff::Backoff;
use mcdns_dns::OwnerName;
use mcdns_publish::PublishError;
use tokio::time::sleep;
use tracing::{debug, warn};

use crate::{Route53, error::ApiError, limiter::Urgency};

/// Delays between checks of a pending change.
const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(10) };
/// How long a change may take. According to AWS, it usually takes 60 seconds.
const MAX_PENDING: Duration = Duration::from_mins(5);
/// The permission needed to check changes.
const PERMISSION: &str = "route53:GetChange";

impl Route53 {
    /// Waits until a change has propagated.
    ///
    /// # Errors
    ///
    /// The change does not propagate in time, or Route 53 does not know it. Being unable to check is not an error.
    pub(crate) async fn wait_in_sync(&self, apex: &OwnerName, change: &str) -> Result<(), PublishError> {
        let (mut waited, mut wait) = (Duration::ZERO, BACKOFF.first);
        let publisher = &self.name;
        loop {
            let pending = match self.account.in_sync(Urgency::Background, change).await {
                Ok(is_in_sync) => {
                    self.has_logged_denial.store(false, Ordering::Relaxed);
                    if is_in_sync {
                        return Ok(());
                    }
                    true
                }
                Err(unknown @ ApiError::Refused(_)) => return Err(unknown.into_publish_error(apex)),
                Err(ApiError::Denied(message) | ApiError::Forbidden(message)) => {
                    if !self.has_logged_denial.swap(true, Ordering::Relaxed) {
                        warn!(
                            publisher,
                            zone = %apex,
                            permission = PERMISSION,
                            words = message,
                            "cannot check whether changes are in force; the permission is missing"
                        );
                    }
                    return Ok(());
                }
                Err(error) => {
                    debug!(publisher, zone = %apex, trouble = ?error, "cannot check a change now; asking again");
                    false
                }
            };
            if waited >= MAX_PENDING {
                if pending {
                    let message = format!("change {change} has been PENDING for {} s", waited.as_secs());
                    return Err(PublishError::Unavailable { words: message });
                }
                let seconds = waited.as_secs();
                warn!(publisher, zone = %apex, change, seconds, "could not check whether a change is in force");
                return Ok(());
            }
            sleep(wait).await;
            waited += wait;
            wait = BACKOFF.after(wait);
        }
    }
}
