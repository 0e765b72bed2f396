//! Writes deduplicated Kubernetes Events (`events.k8s.io/v1`).
//!
//! An Event with the same object and reason is written at most once in ten minutes. Repeats are counted and added to it
//! as a series. Callers never block. If the API server fails, an Event is retried for half a minute and then dropped,
//! because conditions, logs and metrics report the same problem.
//!
//! Every replica sees the same problems, so only the leader writes Events. While the leader is unknown, Events are
//! retried as during an outage.

mod correlator;

use std::{
    borrow::Cow,
    hash::{BuildHasher, RandomState},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use kube::Client;
use mcdns_backoff::Backoff;
use mcdns_crds::resources::{
    CLUSTERS, DOMAINS, DRAINS, ENDPOINTS, EVENTS, EXTERNAL_DNS_ENDPOINTS, FEDERATED_INGRESSES, FEDERATED_SERVICES,
    FEDERATED_STATUSES, INGRESS_RECORDS, LEASES, POLICIES, Resource, SERVICE_RECORDS,
};
use mcdns_model::check::{OneLine, causes};
use serde_json::{Value, json};
use tokio::{sync::watch, time::Instant};

use self::correlator::{EventCorrelator, PendingEvent};
use crate::{
    Leadership,
    host::{ApiError, ApiPath, Host},
    objects::Object,
    time::now_micros,
};

/// Time within which at most one Event is written for the same object and reason.
const WINDOW: Duration = Duration::from_mins(10);
/// Time between two Events, whatever they are about: 5 a second.
const INTERVAL: Duration = Duration::from_millis(200);
/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Delays between attempts to write an Event. Retries end when the delay exceeds [`MAX_RETRY_DELAY`].
const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::MAX };
/// Longest wait: an Event is dropped after waits of 1, 2, 4, 8 and 16 s.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(16);
/// Longest `note` that Kubernetes accepts, in bytes.
const NOTE_LIMIT: usize = 1024;
/// Maximum length of the object's name within the Event's name, which may have 253 characters.
const NAME_LIMIT: usize = 200;
/// Longest `reportingInstance` that Kubernetes accepts.
const INSTANCE_LIMIT: usize = 128;

/// The object that an Event is about.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Regarding {
    /// Group and version.
    pub api_version: String,
    /// Kind.
    pub kind: String,
    /// Namespace of the object and of the Event.
    pub namespace: String,
    /// Name.
    pub name: String,
    /// `metadata.uid` where it is known; else it is read when the Event is written.
    pub uid: Option<String>,
}

impl Regarding {
    /// The Lease, which represents mcdns itself in Events that concern no other object.
    pub fn lease(namespace: &str, name: &str) -> Self {
        Self {
            api_version: "coordination.k8s.io/v1".to_owned(),
            kind: "Lease".to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            uid: None,
        }
    }

    /// The object's API resource; `None` for a kind that mcdns does not read.
    fn resource(&self) -> Option<Resource> {
        Some(match self.kind.as_str() {
            "Domain" => DOMAINS,
            "ServiceDNSRecord" => SERVICE_RECORDS,
            "IngressDNSRecord" => INGRESS_RECORDS,
            "DNSEndpoint" if self.api_version.starts_with(EXTERNAL_DNS_ENDPOINTS.group) => EXTERNAL_DNS_ENDPOINTS,
            "DNSEndpoint" => ENDPOINTS,
            "KubeFedCluster" => CLUSTERS,
            "FederatedService" => FEDERATED_SERVICES,
            "FederatedIngress" => FEDERATED_INGRESSES,
            "FederatedServiceStatus" => FEDERATED_STATUSES,
            "TrafficPolicy" => POLICIES,
            "Drain" => DRAINS,
            "Lease" => LEASES,
            _ => return None,
        })
    }
}

/// A request to write an Event about an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    /// The object.
    pub regarding: Regarding,
    /// One word in CamelCase. Notices with the same object and reason are repeats.
    pub reason: String,
    /// Distinguishes notices with the same object and reason, such as two missing permissions. Usually empty. The
    /// number of different values must be bounded, because each is remembered.
    pub about: Cow<'static, str>,
    /// The message, with the next step. Cut after 1,024 bytes.
    pub note: String,
    /// True for type `Warning`, false for `Normal`.
    pub is_warning: bool,
}

/// Number of notices since the start, by outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EventCounts {
    /// Written.
    pub written: u64,
    /// Counted into a series instead of being written.
    pub repeated: u64,
    /// Lost because there were too many at once.
    pub dropped: u64,
    /// Lost because the API server did not accept them.
    pub failed: u64,
}

/// Accepts notices. Cheap to clone; never blocks.
#[derive(Clone)]
pub struct Recorder {
    correlator: Arc<Mutex<EventCorrelator>>,
    /// Wakes the writer; the writer ends when the last sender is dropped.
    wake: watch::Sender<()>,
}

/// Starts a recorder. `identity` becomes the reporting instance of its Events. It ends when the last clone is dropped.
pub fn recorder(client: Client, identity: &str, leadership: watch::Receiver<Leadership>) -> Recorder {
    let correlator = Arc::new(Mutex::new(EventCorrelator::new(WINDOW)));
    let (wake, woken) = watch::channel(());
    let instance = truncate(identity, INSTANCE_LIMIT).to_owned();
    let names = RandomState::new();
    let writer = EventWriter { host: Host::new(client), instance, leadership, names, correlator: correlator.clone() };
    tokio::spawn(writer.run(woken));
    Recorder { correlator, wake }
}

impl Recorder {
    /// Reports a notice as an Event, unless it repeats a recent one.
    pub fn tell(&self, notice: Notice) {
        if lock(&self.correlator).record(notice, Instant::now()) {
            self.wake.send_replace(());
        }
    }

    /// Number of notices since the start, by outcome.
    pub fn counts(&self) -> EventCounts {
        lock(&self.correlator).counts
    }
}

fn lock(correlator: &Mutex<EventCorrelator>) -> MutexGuard<'_, EventCorrelator> {
    correlator.lock().unwrap_or_else(PoisonError::into_inner)
}

struct EventWriter {
    host: Host,
    instance: String,
    leadership: watch::Receiver<Leadership>,
    names: RandomState,
    correlator: Arc<Mutex<EventCorrelator>>,
}

impl EventWriter {
    async fn run(self, mut woken: watch::Receiver<()>) {
        let mut last_logged = None;
        loop {
            let queued = lock(&self.correlator).next();
            let Some(queued) = queued else {
                if woken.changed().await.is_err() {
                    return;
                }
                continue;
            };
            let Some(outcome) = self.write_with_retries(&queued).await else {
                lock(&self.correlator).discard(&queued);
                continue;
            };
            if let Err(error) = &outcome
                && last_logged != Some(error.label())
            {
                last_logged = Some(error.label());
                tracing::warn!(error = causes(error), "an Event was not written");
            }
            lock(&self.correlator).written(&queued, outcome.ok(), Instant::now());
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Writes an Event, and retries while the API server fails or the leader is unknown. The Event may concern a write
    /// by this replica, which no other replica could report. Returns the name of the Event, or `None` if this replica
    /// does not lead.
    async fn write_with_retries(&self, queued: &PendingEvent) -> Option<Result<String, ApiError>> {
        let mut wait = BACKOFF.first;
        loop {
            let (remaining, is_follower) = {
                let leadership = self.leadership.borrow();
                (leadership.may_write(), matches!(*leadership, Leadership::Follower { .. }))
            };
            match remaining {
                Some(remaining) => match self.write(queued, remaining.min(TIMEOUT)).await {
                    Err(error) if error.is_server_wide() && wait <= MAX_RETRY_DELAY => {}
                    outcome => return Some(outcome),
                },
                None if is_follower || wait > MAX_RETRY_DELAY => return None,
                None => {}
            }
            tokio::time::sleep(wait).await;
            wait = BACKOFF.after(wait);
        }
    }

    /// Returns the name of the Event.
    async fn write(&self, queued: &PendingEvent, limit: Duration) -> Result<String, ApiError> {
        let namespace = &queued.notice.regarding.namespace;
        if let Some(name) = &queued.event {
            let series = json!({"series": {"count": queued.count, "lastObservedTime": now_micros()}});
            match self.host.merge(ApiPath::object(EVENTS, namespace, name), &series, limit).await {
                Ok(_) => return Ok(name.clone()),
                // Kubernetes deletes Events after an hour, so create a new one.
                Err(ApiError::NotFound) => {}
                Err(error) => return Err(error),
            }
        }
        let uid = self.uid(&queued.notice.regarding, limit).await?;
        let (name, event) = self.event(queued, uid);
        self.host.create(ApiPath::object(EVENTS, namespace, &name), &event, limit).await?;
        Ok(name)
    }

    /// `metadata.uid` of the object. `kubectl describe` shows only Events that have it. None if there is no such
    /// object, or if it may not be read.
    async fn uid(&self, regarding: &Regarding, limit: Duration) -> Result<Option<String>, ApiError> {
        let Some(resource) = regarding.resource().filter(|_| regarding.uid.is_none()) else {
            return Ok(regarding.uid.clone());
        };
        match self.host.read::<Object>(ApiPath::object(resource, &regarding.namespace, &regarding.name), limit).await {
            Ok(object) => Ok(object.metadata.uid),
            Err(error) if error.is_server_wide() => Err(error),
            Err(_) => Ok(None),
        }
    }

    fn event(&self, queued: &PendingEvent, uid: Option<String>) -> (String, Value) {
        let Notice { regarding, reason, note, is_warning, .. } = &queued.notice;
        let time = now_micros();
        let number = self.names.hash_one((&time, regarding, reason, &queued.notice.about));
        let name = format!("{}.{number:016x}", truncate(&regarding.name, NAME_LIMIT).trim_end_matches(['.', '-']));
        let mut about = json!({
            "apiVersion": regarding.api_version,
            "kind": regarding.kind,
            "namespace": regarding.namespace,
            "name": regarding.name,
        });
        if let Some(uid) = uid {
            about["uid"] = json!(uid);
        }
        let event = json!({
            "apiVersion": EVENTS.api_version,
            "kind": EVENTS.kind,
            "metadata": {"namespace": regarding.namespace, "name": name},
            "eventTime": time,
            "reportingController": "mcdns",
            "reportingInstance": self.instance,
            "action": "Reconcile",
            "reason": reason,
            "note": event_note(note),
            "type": if *is_warning { "Warning" } else { "Normal" },
            "regarding": about,
        });
        (name, event)
    }
}

/// Returns the `note` of an Event. The text may quote an annotation, and kubectl prints it to a terminal, so its control
/// characters are escaped.
pub(crate) fn event_note(text: &str) -> String {
    truncate(&OneLine(text).to_string(), NOTE_LIMIT).to_owned()
}

/// Truncates text to `limit` bytes at a character boundary.
fn truncate(text: &str, limit: usize) -> &str {
    let mut end = limit.min(text.len());
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    &text[..end]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_has_no_control_characters_and_fits_its_limit() {
        assert_eq!(event_note("a\u{1b}[2J\r\nb"), "a\\u{1b}[2J\\r\\nb");
        assert_eq!(event_note(&"\n".repeat(NOTE_LIMIT)).len(), NOTE_LIMIT);
    }
}
