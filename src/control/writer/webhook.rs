//! Stores the records that external-dns sends to the webhook provider API of mcdns, as DNSEndpoints in the host
//! cluster.
//!
//! They are written immediately, not from a queue: external-dns waits for the response, and the content cannot be
//! recomputed. mcdns recognizes the DNSEndpoints that it generates by their names, such as `service-NAME`. The names of
//! the webhook's DNSEndpoints begin with `webhook-` instead, so they are treated like third-party DNSEndpoints: served,
//! and never cleaned up.
//!
//! Only the leader writes, and each request times out before this replica's leadership could expire. Each object is
//! applied on its own: if one fails, the others may have been written, and repeating the call does no harm.

use std::time::Duration;

use futures::{StreamExt, stream};
use kube::Client;
use mcdns_crds::{EndpointItem, Metadata, resources::ENDPOINTS};
use mcdns_model::check::causes;
use serde::Serialize;
use serde_json::json;
use tokio::sync::watch;

use crate::{
    Leadership,
    host::{ApiError, ApiPath, Host},
    objects::Object,
};

/// Objects that are written concurrently.
const IN_FLIGHT: usize = 10;
/// Timeout of one request; external-dns waits 15 s for all of them.
const REQUEST_LIMIT: Duration = Duration::from_secs(5);
/// An informational label on these objects.
const LABEL: &str = "mcdns.io/webhook";

/// Writes the DNSEndpoints that store endpoints of external-dns.
#[derive(Clone)]
pub struct KeptEndpoints {
    host: Host,
    leadership: watch::Receiver<Leadership>,
    namespace: String,
}

impl KeptEndpoints {
    /// Creates a store that writes to this namespace while `leadership` allows it.
    pub fn new(client: Client, leadership: watch::Receiver<Leadership>, namespace: &str) -> Self {
        Self { host: Host::new(client), leadership, namespace: namespace.to_owned() }
    }

    /// The reason why this replica may not write now; `None` if it is the leader.
    pub fn not_here(&self) -> Option<String> {
        match &*self.leadership.borrow() {
            leadership if leadership.may_write().is_some() => None,
            Leadership::Follower { holder: Some(holder) } => {
                Some(format!("this replica does not hold the lease; {holder} does"))
            }
            Leadership::Unknown(reason) => Some(format!("it is not known who holds the lease: {reason}")),
            _ => Some("this replica does not hold the lease, and nobody else does at the moment".to_owned()),
        }
    }

    /// Writes the named DNSEndpoints, and deletes those without endpoints. Returns the names that succeeded, and the
    /// first error.
    pub async fn reconcile(&self, objects: Vec<(String, Vec<EndpointItem>)>) -> (Vec<String>, Option<String>) {
        self.reconcile_entries(objects).await
    }

    /// Like [`KeptEndpoints::reconcile`], for entries with fields that [`EndpointItem`] lacks.
    pub async fn reconcile_entries(
        &self,
        objects: Vec<(String, Vec<impl Serialize>)>,
    ) -> (Vec<String>, Option<String>) {
        let work = stream::iter(objects).map(|(name, items)| async move {
            let outcome = if items.is_empty() { self.remove(&name).await } else { self.put(&name, items).await };
            (name, outcome)
        });
        let mut work = work.buffer_unordered(IN_FLIGHT);
        let (mut done, mut first_error) = (Vec::new(), None);
        while let Some((name, outcome)) = work.next().await {
            match outcome {
                Ok(()) => done.push(name),
                Err(error) => {
                    first_error.get_or_insert_with(|| format!("DNSEndpoint {name}: {}", causes(&error)));
                }
            }
        }
        (done, first_error)
    }

    async fn put(&self, name: &str, items: Vec<impl Serialize>) -> Result<(), ApiError> {
        let labels = [(LABEL.to_owned(), "true".to_owned())].into();
        let metadata = Metadata { labels, ..Metadata::named(&self.namespace, name) };
        let object = json!({
            "apiVersion": ENDPOINTS.api_version, "kind": ENDPOINTS.kind, "metadata": metadata, "spec": {"endpoints": items},
        });
        self.host.apply(self.api_path(name), &object, self.limit()?).await.map(drop)
    }

    async fn remove(&self, name: &str) -> Result<(), ApiError> {
        let stored: Object = match self.host.read(self.api_path(name), self.limit()?).await {
            Err(ApiError::NotFound) => return Ok(()),
            stored => stored?,
        };
        match self.host.delete(self.api_path(name), stored.uid(), stored.resource_version(), self.limit()?).await {
            Err(ApiError::NotFound) => Ok(()),
            deleted => deleted.map(drop),
        }
    }

    fn api_path<'a>(&'a self, name: &'a str) -> ApiPath<'a> {
        ApiPath::object(ENDPOINTS, &self.namespace, name)
    }

    fn limit(&self) -> Result<Duration, ApiError> {
        let remaining = self.leadership.borrow().may_write().ok_or(ApiError::NotHolder)?;
        Ok(remaining.min(REQUEST_LIMIT))
    }
}
