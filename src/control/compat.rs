//! Public API of earlier versions of this crate, kept so that code that depends on it still compiles. The program no
//! longer uses it, and each item wraps its replacement.
//!
//! A *record* is a ServiceDNSRecord, an IngressDNSRecord or a discovered workload. A *hold* is a mass deletion that the
//! deletion guard keeps from taking effect until an operator releases it.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::sync::Arc;

use futures::{FutureExt as _, future::BoxFuture};
use kube::Client;
use mcdns_api::{Condition, DnsEndpoint};
use mcdns_config::Settings;
use mcdns_dns::Serial;
use mcdns_engine::Engine;
use mcdns_model::{
    NamespacedName, RecordId, RecordKey, ResourceKind, Timestamp,
    check::{self, FindingCode, Reason},
    compat::{Diagnostic, convert},
};
use mcdns_runtime::{Source, SourceEvent, internal};
use serde_json::json;
use tokio::sync::watch;

use crate::{
    Leadership, Notice, RecordObjects, Recorder, Regarding, Urgency, WriterHandle, WriterOptions,
    controller::Controller,
    desired::{self, DesiredState, DiscoveredEndpoints, Warning},
    holds::DelayedSource,
    traffic::{self, TrafficObject, TrafficStatus},
    writer,
};

/// Provides the writer with the objects that the host cluster should have. Each call reads the engine anew, so two
/// calls may see different states.
pub trait Desired: Send + Sync {
    /// The objects to write for a record; `None` if there is no such record.
    fn objects(&self, key: &RecordKey) -> Option<RecordObjects>;

    /// The keys of all records.
    fn record_keys(&self) -> Vec<RecordKey>;

    /// Whether the initial sync is complete. Until then, a missing record may only be unread, and its objects must not
    /// be deleted.
    fn is_complete(&self) -> bool;

    /// The DNSEndpoints with this name in the system namespace, which belong to a discovered workload.
    fn discovered(&self, _: &str) -> DiscoveredEndpoints {
        DiscoveredEndpoints::Unknown
    }

    /// The status to write now for a TrafficPolicy or a Drain; `None` if there is nothing to write.
    fn traffic_status(&self, _: &TrafficObject) -> Option<TrafficStatus> {
        None
    }

    /// Every TrafficPolicy and Drain, with the urgency of its status.
    fn traffic_objects(&self) -> Vec<(TrafficObject, Urgency)> {
        Vec::new()
    }
}

/// Wraps a source, and delays its first objects until the other replicas' holds have been read. Otherwise a new replica
/// would answer NXDOMAIN for names that the others still serve.
pub struct AfterHolds<S>(DelayedSource<Released<S>>);

/// Wraps an implementation of one of the old traits, `Desired` or `Source`, so that it implements the successor.
struct Released<T>(T);

impl DesiredState for Released<Arc<dyn Desired>> {
    fn objects(&self, key: &RecordId) -> Option<RecordObjects> {
        self.0.objects(&key.into())
    }

    fn record_ids(&self) -> Vec<RecordId> {
        convert(&self.0.record_keys())
    }

    fn is_complete(&self) -> bool {
        self.0.is_complete()
    }

    fn discovered(&self, name: &str) -> DiscoveredEndpoints {
        self.0.discovered(name)
    }

    fn traffic_status(&self, object: &TrafficObject) -> Option<TrafficStatus> {
        self.0.traffic_status(object)
    }

    fn traffic_objects(&self) -> Vec<(TrafficObject, Urgency)> {
        self.0.traffic_objects()
    }
}

impl<S: Source> internal::Source for Released<S> {
    fn next(&mut self) -> BoxFuture<'_, internal::SourceEvent> {
        self.0.next().map(Into::into).boxed()
    }

    fn reload(&mut self, settings: &Settings) -> Option<internal::SourceEvent> {
        self.0.reload(settings).map(Into::into)
    }
}

impl<S: Source> Source for AfterHolds<S> {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        self.0.next()
    }

    fn reload(&mut self, settings: &Settings) -> Option<SourceEvent> {
        self.0.reload(settings)
    }
}

impl Controller {
    /// Like [`Controller::with_shared_holds`].
    pub fn share_holds<S: Source>(&self, client: Client, settings: &Settings, source: S) -> AfterHolds<S> {
        AfterHolds(self.delay_for_holds(client, settings, Released(source)))
    }
}

impl Notice {
    /// Like [`Notice::from_diagnostic`].
    pub fn of(diagnostic: &Diagnostic, lease: &Regarding) -> Option<Self> {
        let mut successor = check::Diagnostic::from(diagnostic);
        // The old `Diagnostic` has no reason, so derive one from the code and the subject where it affects the Event.
        successor.reason = match (successor.code, successor.key().map(|key| key.kind)) {
            (FindingCode::ClusterUnready, Some(ResourceKind::Cluster)) => Reason::ClusterNotReady,
            (FindingCode::NoTargets, Some(ResourceKind::Drain)) => Reason::DrainBlocked,
            _ => successor.reason,
        };
        // It has no field for the unreadable kind either, so take that from the first word of the message.
        if diagnostic.code == FindingCode::Unreadable {
            successor.watched = diagnostic.message.split_whitespace().next().map(Into::into);
        }
        Self::from_diagnostic(&successor, lease)
    }
}

impl TrafficObject {
    /// Returns the status to write at `now`; `None` if the object is gone or does not come from the host. `findings`
    /// are those of the host's source. `limitations` lists the parts of a policy that a publisher, zone transfers or
    /// DNSEndpoints cannot express.
    pub fn status(
        &self,
        engine: &Engine,
        findings: &[Diagnostic],
        limitations: impl FnOnce(&NamespacedName) -> Vec<String>,
        now: Timestamp,
    ) -> Option<TrafficStatus> {
        self.desired_status(engine, &convert::<_, _, Vec<_>>(findings), limitations, now)
    }
}

/// The published serial of a zone, for the annotation of its Domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedZone {
    /// Namespace and name of the Domain.
    pub domain: NamespacedName,
    /// Serial of the zone's SOA.
    pub serial: u32,
    /// Digest of the zone's content, as text.
    pub digest: String,
}

impl WriterHandle {
    /// Sets the published serials of zones.
    pub fn publish(&self, zones: Vec<PublishedZone>) {
        self.annotate(zones.into_iter().map(|PublishedZone { domain, serial, digest }| {
            let text = json!({"serial": serial, "digest": digest}).to_string();
            (domain, writer::SerialAnnotation { serial: Serial(serial), text })
        }));
    }

    /// Queues these records, which may have changed or been deleted.
    pub fn touch(&self, keys: impl IntoIterator<Item = RecordKey>, urgency: Urgency) {
        self.queue_records(keys.into_iter().map(|key| RecordId::from(&key)), urgency);
    }

    /// Reports records whose deletion is held. Every replica has to know these records, because it may be the leader by
    /// the time that their DNSEndpoints must be deleted.
    pub fn hold(&self, records: impl IntoIterator<Item = RecordKey>) {
        self.mark_held(records.into_iter().map(|key| RecordId::from(&key)));
    }
}

/// Starts the writer. It writes while `leadership` allows it, and reports Events through `recorder`.
pub fn spawn(
    client: Client,
    options: WriterOptions,
    desired: Arc<dyn Desired>,
    leadership: watch::Receiver<Leadership>,
    recorder: Recorder,
) -> WriterHandle {
    writer::start(client, options, Arc::new(Released(desired)), leadership, recorder)
}

/// Returns every TrafficPolicy and Drain, refused ones included. `findings` are those of the host's source.
pub fn all(engine: &Engine, findings: &[Diagnostic]) -> Vec<(TrafficObject, Urgency)> {
    traffic::objects(engine, &convert::<_, _, Vec<_>>(findings))
}

/// The objects to write for one record; `None` if there is no such record object. This is the usual implementation of
/// [`Desired::objects`]. `further` are conditions that do not come from the engine, without timestamps.
pub fn record_objects(
    engine: &Engine,
    key: &RecordKey,
    endpoint_groups: &[String],
    further: Vec<Condition>,
) -> Option<RecordObjects> {
    let objects = desired::objects_of(engine, None, &key.into(), endpoint_groups, further)?;
    let conditions: Vec<Condition> = serde_json::from_value(objects.record["status"]["conditions"].clone()).ok()?;
    let warnings = conditions.into_iter().filter(is_warning);
    let warnings = warnings.map(|condition| Warning {
        condition: condition.kind.into(),
        reason: condition.reason.into(),
        message: condition.message,
    });
    Some(RecordObjects { warnings: warnings.collect(), ..objects })
}

fn is_warning(condition: &Condition) -> bool {
    match &*condition.kind {
        "Degraded" => matches!(
            &*condition.reason,
            "HostNameUnresolved" | "NameLeftOut" | "OutsideZones" | "TargetLeftOut" | "UnknownCluster"
        ),
        "Conflict" => condition.status == "True",
        _ => condition.status == "False",
    }
}

/// The objects to write for an invalid record: those of its last valid state, if known, with the error in the condition
/// `Accepted`.
pub fn refused_record(objects: Option<RecordObjects>, key: &RecordKey, reason: &str, message: &str) -> RecordObjects {
    desired::with_refusal(objects, &RecordId::object(key.kind, key.name.clone()), reason, message)
}

/// The DNSEndpoint of a record; `None` if there is no such record. The records of a discovered workload share one.
pub fn dns_endpoint(engine: &Engine, key: &RecordKey) -> Option<DnsEndpoint> {
    desired::endpoint_of(&engine.default_view(), &key.into())
}

/// The DNSEndpoints with this name of a discovered workload; `None` if no workload has names for them.
pub fn discovered_endpoints(engine: &Engine, name: &str, groups: &[String]) -> Option<DiscoveredEndpoints> {
    desired::workload_endpoints(&engine.default_view(), name, groups)
}
