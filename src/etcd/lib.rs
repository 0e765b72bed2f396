//! The etcd client of the SkyDNS source and the etcd publisher.
//!
//! A [`Cluster`] talks to one server of an etcd cluster (a *member*) at a time. When that member dies, hangs or loses
//! quorum, requests and watches move to another one at once. An error therefore means that no member could help, and
//! the caller should back off.
//!
//! ```text
//!   call, watch ──► current member ──fails──► race of all endpoints ──► the first that serves a quorum read
//!                        ▲
//!                     monitor: a quorum read every few seconds
//! ```
//!
//! Liveness does not depend on watch progress requests, which an idle etcd does not answer since 3.4.38, 3.5.22 and 3.6.2.

mod error;
mod member;
mod options;
mod watch;

use std::{fmt, sync::Arc};

use etcd_client::Client;
use tokio::{sync::Mutex, time::timeout};

use member::Member;

pub use error::Error;
pub use options::{Options, Password};
pub use watch::{Position, Update};

/// A connection to an etcd cluster, made when it is needed. Clones share it.
#[derive(Clone)]
pub struct Cluster {
    options: Arc<Options>,
    current: Arc<Mutex<Current>>,
}

#[derive(Default)]
struct Current {
    member: Option<Arc<Member>>,
    /// Index of the endpoint that the next connection tries first.
    first: usize,
}

impl Cluster {
    /// Does not connect yet.
    pub fn new(options: Options) -> Self {
        Self { options: Arc::new(options), current: Arc::default() }
    }

    /// The URLs of the members, without user information.
    pub fn endpoints(&self) -> Vec<String> {
        (0..self.options.endpoints.len()).map(|index| self.options.endpoint(index)).collect()
    }

    /// Sends a request, and repeats it if a member fails while there are others, or if the token or the client
    /// certificate is out of date.
    ///
    /// A request that failed may still have been applied, so a write must be idempotent or compare revisions.
    pub async fn call<T, F>(&self, request: impl Fn(Client) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, etcd_client::Error>>,
    {
        let mut others = self.options.endpoints.len().saturating_sub(1);
        let mut may_authenticate = true;
        loop {
            let member = self.member().await?;
            let error = match member.guard(Box::pin(request(member.client.clone()))).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            if error.is_unavailable() || error.is_denied() {
                self.discard(&member, &error).await;
            }
            if error.is_unavailable() && others > 0 {
                others -= 1;
            } else if may_authenticate && self.has_outdated_credentials(&member, &error) {
                may_authenticate = false;
            } else {
                return Err(error);
            }
        }
    }

    /// Whether etcd has refused a request that it may accept on a new connection.
    fn has_outdated_credentials(&self, member: &Member, error: &Error) -> bool {
        let has_outdated_token = error.is_unauthenticated() && self.options.user.is_some();
        has_outdated_token || error.is_denied() && member.certificate != self.options.certificate()
    }

    /// The current member, after connecting if there is none.
    async fn member(&self) -> Result<Arc<Member>, Error> {
        let connect = async {
            let mut current = self.current.lock().await;
            if let Some(member) = current.member.take() {
                if !member.has_failed() {
                    return Ok(Arc::clone(current.member.insert(member)));
                }
                current.first = member.index + 1;
            }
            let member = Box::pin(Member::connect(&self.options, current.first)).await?;
            Ok(Arc::clone(current.member.insert(Arc::new(member))))
        };
        // The limit includes the wait for the lock, so that concurrent callers do not time out one after the other.
        timeout(2 * self.options.timeout, connect).await.map_err(|_| Error::Timeout)?
    }

    /// Makes the next request connect and authenticate again, with the current password and certificates.
    async fn discard(&self, member: &Arc<Member>, error: &Error) {
        let mut current = self.current.lock().await;
        if current.member.take_if(|current| Arc::ptr_eq(current, member)).is_some() {
            tracing::debug!(endpoint = self.options.endpoint(member.index), %error, "etcd connection closed");
            current.first = member.index + usize::from(error.is_unavailable());
        }
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("endpoints", &self.endpoints()).finish_non_exhaustive()
    }
}
