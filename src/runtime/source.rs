//! The input of the runtime: sources, their events and their status.
//!
//! A *source* here is anything that the runtime reads, such as Kubernetes, a directory or the health checker. After
//! each event, a *commit* tells *subscribers*, such as the publishers, what has changed.

use std::{future::pending, sync::Arc, time::Instant};

use futures::future::BoxFuture;
use mcdns_config::Settings;
use mcdns_dns::OwnerName;
use mcdns_engine::{DynamicRecords, HoldSummary, Options};
use mcdns_model::{
    InventoryReport, Observation,
    check::Finding,
    report::Lists,
    traffic::{CheckTarget, Probe, ProbeFlags, ProbeResult, TargetState},
    zone_serial::PublishedSerial,
};
use mcdns_zone::{
    AuthoritativeZone, OtherZone, ZoneSigner,
    assembly::ZoneContents,
    clients::{ClientOptions, GeoTable},
};
use tokio::sync::{mpsc, watch};

use crate::{Note, gaps::Gap};

/// A system that the runtime reads. If it cannot be read, it reports that in its status and deletes nothing.
pub trait Source: Send {
    /// Waits for the next event. The future must be cancel-safe, because the runtime drops it on every other event.
    fn next(&mut self) -> BoxFuture<'_, SourceEvent>;

    /// Called on SIGHUP, and when a secret file changes, with the settings now in effect.
    fn reload(&mut self, _settings: &Settings) -> Option<SourceEvent> {
        None
    }
}

/// The unique name of a source, or of another component that reports a status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceId(pub &'static str);

impl SourceId {
    /// Reports findings about the computed records.
    pub const ENGINE: Self = Self("engine");
    /// Reports findings about published zones.
    pub const PUBLISHERS: Self = Self("publishers");
    /// Repeats findings of the engine with a more precise help, which the list of problems then shows. It has no
    /// problems of its own.
    pub const ADVICE: Self = Self("advice");
    pub(crate) const CATALOG: Self = Self("catalog");
    pub(crate) const SETTINGS: Self = Self("settings");

    pub(crate) fn has_engine_findings(self) -> bool {
        self == Self::ENGINE || self == Self::ADVICE
    }
}

/// What a source has read.
pub struct SourceEvent {
    /// The sender.
    pub source: SourceId,
    /// Applied in order.
    pub changes: Vec<Change>,
    /// The new status of the source; `None` keeps the previous one.
    pub status: Option<SourceStatus>,
    /// When the oldest change was read, for the latency metric.
    pub read_at: Option<Instant>,
    /// Called before subscribers get the commit, with true if the changes are served.
    pub on_applied: Option<Box<dyn FnOnce(bool) + Send>>,
}

impl SourceEvent {
    /// An event without a time or a callback.
    pub fn new(source: SourceId, changes: Vec<Change>, status: Option<SourceStatus>) -> Self {
        Self { source, changes, status, read_at: None, on_applied: None }
    }
}

/// One change to the runtime's data.
#[derive(Debug)]
pub enum Change {
    /// Changed and deleted objects. The second field, if the source provides it, says which clusters' own objects, such
    /// as KubeFedClusters, have just been read. A probe of a cluster also changes its object, but does not count.
    Objects(Vec<Observation>, Option<InventoryReport>),
    /// Changed probe results, and their flags.
    Probes(Vec<(Probe, ProbeResult)>, ProbeFlags),
    /// Changed states of the targets of the default check.
    Targets(Vec<(CheckTarget, TargetState)>),
    /// New options for the engine, which include static records.
    Options(Box<Options>),
    /// New settings for locating clients and for rotation.
    ClientOptions(Box<ClientOptions>),
    /// The compiled geolocation database, if there is one.
    Geoip(Option<Arc<GeoTable>>),
    /// The SOA serials and content digests in the annotations of Domains, by Domain name.
    Serials(Vec<(String, Option<PublishedSerial>)>),
    /// Zones to serve unchanged, each with its file name and the metadata to save with it in the state directory.
    Zones(Vec<(Arc<AuthoritativeZone>, Arc<str>, Note)>),
    /// Static records to copy to the state directory.
    Backup(Box<ZoneContents>, Note),
    /// All deletions that the source itself holds back.
    Holds(Vec<HoldSummary>),
    /// All zones that compute their own answers without the engine, such as those read from SkyDNS.
    ExternalZones(Vec<Arc<dyn OtherZone>>),
    /// All dynamic records of a zone.
    DynamicRecords(OwnerName, Arc<DynamicRecords>),
    /// The keys that sign a zone.
    Signer(OwnerName, Arc<dyn ZoneSigner>),
    /// Whether each kind of object in each cluster is current, stale or unread. This takes effect together with the
    /// objects that follow it.
    Lists(Lists),
    /// A new version of the site's report, in which the leader shares what it has read from the clusters. It takes
    /// effect together with the objects that follow it.
    Report(mcdns_sites::report::Version),
    /// An input about linked sites. It takes effect together with the objects that follow it.
    Site(mcdns_sites::SiteEvent),
    /// Host names of load balancers whose first look-up has failed. Once a source has sent this, even without names, a
    /// starting server waits for the first look-up of all other host names.
    Unanswered(Vec<String>),
}

/// The health of a source.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceStatus {
    /// `None` if the first event of the source has all its objects.
    pub sync: Option<InitialSync>,
    /// True if nothing can be read, so that answers are marked as stale.
    pub lost: bool,
    /// The parts that may have names, but were never read.
    pub gaps: Vec<Gap>,
    /// All current findings, with one for each part that is out of date; see [`Finding::stale`].
    pub findings: Vec<Finding>,
}

impl SourceStatus {
    /// A readable source with these findings.
    pub fn with_findings(findings: impl IntoIterator<Item = Finding>) -> Self {
        Self { findings: findings.into_iter().collect(), ..Self::default() }
    }
}

/// The progress of a source that lists its objects while queries are already answered.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct InitialSync {
    /// All its zones are known.
    pub zones: bool,
    /// All its names are known.
    pub names: bool,
}

/// Receives the next value; waits forever once the channel is closed.
pub async fn receive<T>(receiver: &mut mpsc::Receiver<T>) -> T {
    let Some(value) = receiver.recv().await else { return pending().await };
    value
}

/// Waits for a change; forever once the channel is closed.
pub async fn changed<T>(receiver: &mut watch::Receiver<T>) {
    if receiver.changed().await.is_err() {
        pending::<()>().await;
    }
}
