//! The runtime's input types as earlier mcdns versions published them, and their conversions to the internal types.
//!
//! These *released* types are kept for compatibility. A *source* here is anything that the runtime reads, such as
//! Kubernetes or a directory. A *commit* describes what one input has changed, and *subscribers* receive it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Instant,
};

use futures::{FutureExt as _, future::BoxFuture};
use mcdns_answer::{
    AuthoritativeZone, OtherZone, ZoneSigner,
    assembly::ZoneContents,
    clients::{ClientOptions, GeoTable},
};
use mcdns_config::Settings;
use mcdns_dns::OwnerName;
use mcdns_engine::{DeletionGuard, DrainCheckpoint, DynamicRecords, HoldSummary, Options, SharedHolds, TrafficOptions};
use mcdns_model::{
    ClusterName, RecordKey, check,
    compat::{Diagnostic, HostWord, Observation, convert},
    discovery::DiscoveryOptions,
    traffic::{Confirmation, Drain, ProbeFlags, ProbeResult},
};
use mcdns_state::{HistoryLimits, Recovered, StateDirectory, StateError};

use super::{Subscriber, output::Released};
use crate::{InitialSync, Note, Overlay, Published, Role, SourceId, internal};

/// A system that the runtime reads. If it cannot be read, it reports that in its status and deletes nothing.
pub trait Source: Send {
    /// Waits for the next event. The future must be cancel-safe, because the runtime drops it on every other event.
    fn next(&mut self) -> BoxFuture<'_, SourceEvent>;

    /// Called on SIGHUP with the settings now in effect.
    fn reload(&mut self, _settings: &Settings) -> Option<SourceEvent> {
        None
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

/// One change to the runtime's data.
#[derive(Debug)]
pub enum Change {
    /// Changed and deleted objects. The second field, if the source provides it, says which clusters' own objects, such
    /// as KubeFedClusters, have just been read. A probe of a cluster also changes its object, but does not count.
    Objects(Vec<Observation>, Option<HostWord>),
    /// Results of probes that differ from the last ones reported.
    Probes(Vec<(mcdns_model::compat::ProbeKey, ProbeResult)>),
    /// New options for the engine, which include static records.
    Options(Box<Options>),
    /// New settings for locating clients and for rotation.
    ClientOptions(Box<ClientOptions>),
    /// The compiled geolocation database, if there is one.
    Geoip(Option<Arc<GeoTable>>),
    /// The SOA serials and content digests in the annotations of Domains, by Domain name.
    Serials(Vec<(String, Option<Published>)>),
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
}

/// The health of a source.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceStatus {
    /// `None` if the first event of the source has all its objects.
    pub sync: Option<InitialSync>,
    /// True if nothing can be read, so that answers are marked as stale.
    pub lost: bool,
    /// One line for each part that is out of date.
    pub stale: Vec<String>,
    /// The parts that may have names, but were never read, such as `member ohio`. Publishers delete no name meanwhile.
    pub unread: Vec<String>,
    /// All current findings.
    pub findings: Vec<Diagnostic>,
}

impl SourceEvent {
    /// An event without a time or a callback.
    pub fn new(source: SourceId, changes: Vec<Change>, status: Option<SourceStatus>) -> Self {
        Self { source, changes, status, read_at: None, on_applied: None }
    }
}

impl SourceStatus {
    /// A readable source with these findings.
    pub fn with_findings(findings: impl IntoIterator<Item = impl Into<Diagnostic>>) -> Self {
        Self { findings: findings.into_iter().map(Into::into).collect(), ..Self::default() }
    }
}

/// Everything that can change the state.
pub enum Input {
    /// A source has read something, or a component reports its status.
    Source(SourceEvent),
    /// An operator cordons (true) or uncordons a cluster at this replica. An unknown cluster gives no update.
    Cordon(ClusterName, bool),
    /// An operator starts or ends (`None`) the drain of this name at this replica.
    Drain(Arc<str>, Option<Drain>),
    /// The providers serve the records that a drain waits for.
    ConfirmDrain(DrainCheckpoint, Confirmation),
    /// An operator releases the held objects with this checksum. An unknown checksum gives no update.
    Release(String),
    /// The held deletions, and the operators' releases of them, that the replicas share.
    SharedHolds(SharedHolds),
    /// The role of this replica has changed.
    Role(Role),
    /// Conditions that the engine does not compute have changed, for these records or for zones.
    Refresh(BTreeSet<RecordKey>),
    /// Only time has passed.
    Tick,
}

/// What a [`State`](crate::State) starts from.
#[derive(Default)]
pub struct Setup {
    /// Options of the engine; `None` if the server only serves zone files.
    pub options: Option<Options>,
    /// Options of traffic management.
    pub traffic: TrafficOptions,
    /// Options of discovery.
    pub discovery: DiscoveryOptions,
    /// The zones that accept updates, with their stored records.
    pub dynamic_records: BTreeMap<OwnerName, Arc<DynamicRecords>>,
    /// Thresholds for holding deletions.
    pub deletion_guard: DeletionGuard,
    /// Limits of the history of changed names, if there is no state directory.
    pub history: HistoryLimits,
    /// The state directory.
    pub state: Option<OpenState>,
    /// The first event of each source.
    pub events: Vec<SourceEvent>,
    /// Decides which source wins; needed if two sources can report the same object.
    pub overlay: Option<Overlay>,
    /// Replicas agree on serials through a leader, and an [`Input::Role`] will follow.
    pub replicated: bool,
    /// Whether to report a finding if the sources have no objects.
    pub expects_objects: bool,
}

/// A locked state directory with its contents.
pub type OpenState = (Arc<StateDirectory>, Recovered);

/// What a CLI command, such as `mcdns run`, plugs into the runtime.
#[derive(Default)]
pub struct Components {
    /// The initial state.
    pub setup: Setup,
    /// Polled in turn.
    pub sources: Vec<Box<dyn Source>>,
    /// Called in order.
    pub subscribers: Vec<Box<dyn Subscriber>>,
}

impl Components {
    /// Adds a source with its first event.
    pub fn add_source(&mut self, (source, first): (impl Source + 'static, SourceEvent)) {
        self.sources.push(Box::new(source));
        self.setup.events.push(first);
    }
}

/// Opens the state directory, if the settings name one.
pub fn open_state(settings: &Settings) -> Result<Option<OpenState>, StateError> {
    Ok(internal::open_state(settings)?.map(|(state, recovered)| (state, recovered.into())))
}

impl<T: internal::Source> Source for T {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        internal::Source::next(self).map(Into::into).boxed()
    }

    fn reload(&mut self, settings: &Settings) -> Option<SourceEvent> {
        internal::Source::reload(self, settings).map(Into::into)
    }
}

impl internal::Source for Released<dyn Source> {
    fn next(&mut self) -> BoxFuture<'_, internal::SourceEvent> {
        self.0.next().map(Into::into).boxed()
    }

    fn reload(&mut self, settings: &Settings) -> Option<internal::SourceEvent> {
        self.0.reload(settings).map(Into::into)
    }
}

macro_rules! convert_events {
    ($convert:ident: $($from:ident)::+ => $($to:ident)::+, probes $probe:expr $(, flags $flags:expr)? $(, without $newer:pat)?) => {
        /// Returns `None` for a change that the released type cannot express.
        fn $convert(change: $($from)::+::Change) -> Option<$($to)::+::Change> {
            use $($from)::+::Change;
            use $($to)::+::Change as To;
            Some(match change {
                Change::Objects(objects, report) => To::Objects(convert(&objects), report.as_ref().map(Into::into)),
                Change::Probes(value, ..) => To::Probes(value.into_iter().map($probe).collect() $(, $flags)?),
                Change::Options(value) => To::Options(value),
                Change::ClientOptions(value) => To::ClientOptions(value),
                Change::Geoip(value) => To::Geoip(value),
                Change::Serials(value) => {
                    To::Serials(value.into_iter().map(|(domain, seen)| (domain, seen.map(Into::into))).collect())
                }
                Change::Zones(value) => To::Zones(value),
                Change::Backup(first, second) => To::Backup(first, second),
                Change::Holds(value) => To::Holds(value),
                Change::ExternalZones(value) => To::ExternalZones(value),
                Change::DynamicRecords(first, second) => To::DynamicRecords(first, second),
                Change::Signer(first, second) => To::Signer(first, second),
                $($newer => return None,)?
            })
        }

        impl From<$($from)::+::SourceEvent> for $($to)::+::SourceEvent {
            fn from(event: $($from)::+::SourceEvent) -> Self {
                let $($from)::+::SourceEvent { source, changes, status, read_at, on_applied } = event;
                let changes = changes.into_iter().filter_map($convert).collect();
                Self { source, changes, status: status.map(Into::into), read_at, on_applied }
            }
        }
    };
}

convert_events!(successor: super::input => internal, probes |(key, result)| ((&key).into(), result), flags ProbeFlags::default());
convert_events!(
    released: internal => super::input,
    probes |(probe, result)| ((&probe).into(), result),
    without internal::Change::Lists(_) | internal::Change::Report(_) | internal::Change::Site(_)
        | internal::Change::Unanswered(_)
);

impl From<SourceStatus> for internal::SourceStatus {
    fn from(SourceStatus { sync, lost, stale, unread, findings }: SourceStatus) -> Self {
        let gaps = unread.into_iter().map(internal::Gap::Upstream).collect();
        Self { sync, lost, gaps, findings: with_stale_lines(convert(&findings), stale) }
    }
}

/// Merges the released `stale` lines into the findings, and keeps the order of both.
///
/// The released status can only say that a finding leaves data out of date by repeating its headline.
fn with_stale_lines(mut findings: Vec<check::Diagnostic>, lines: Vec<String>) -> Vec<check::Diagnostic> {
    let mut position = 0;
    for line in lines {
        if let Some(offset) = findings[position..].iter().position(|finding| finding.headline() == line) {
            position += offset;
            findings[position].is_stale = true;
        } else {
            findings.insert(position, check::Diagnostic::stale(line));
        }
        position += 1;
    }
    findings
}

impl From<internal::SourceStatus> for SourceStatus {
    fn from(internal::SourceStatus { sync, lost, gaps, mut findings }: internal::SourceStatus) -> Self {
        let unread = gaps.iter().filter_map(internal::Gap::unread_part).map(str::to_owned).collect();
        let stale = findings.iter().filter(|finding| finding.is_stale).map(|finding| finding.headline()).collect();
        findings.retain(|finding| !finding.reports_only_staleness());
        Self { sync, lost, stale, unread, findings: convert(&findings) }
    }
}

impl From<Input> for internal::Input {
    fn from(input: Input) -> Self {
        match input {
            Input::Source(event) => Self::Source(event.into()),
            Input::Refresh(records) => Self::Refresh(convert(&records)),
            Input::Cordon(first, second) => Self::Cordon(first, second),
            Input::Drain(first, second) => Self::Drain(first, second),
            Input::ConfirmDrain(first, second) => Self::ConfirmDrain(first, second),
            Input::Release(value) => Self::Release(value),
            Input::SharedHolds(value) => Self::SharedHolds(value),
            Input::Role(value) => Self::Role(value),
            Input::Tick => Self::Tick,
        }
    }
}

impl From<Setup> for internal::Setup {
    fn from(setup: Setup) -> Self {
        let Setup {
            options,
            traffic,
            discovery,
            dynamic_records,
            deletion_guard,
            history,
            state,
            events,
            overlay,
            replicated,
            expects_objects,
        } = setup;
        let state = state.map(|(state, recovered)| (state, recovered.into()));
        let events = events.into_iter().map(Into::into).collect();
        Self {
            options,
            traffic,
            discovery,
            dynamic_records,
            deletion_guard,
            history,
            state,
            events,
            overlay,
            replicated,
            expects_objects,
            ..Self::default()
        }
    }
}

impl From<Components> for internal::Components {
    fn from(Components { setup, sources, subscribers }: Components) -> Self {
        Self {
            setup: setup.into(),
            sources: sources.into_iter().map(|source| Box::new(Released(source)) as _).collect(),
            subscribers: subscribers.into_iter().map(|subscriber| Box::new(Released(subscriber)) as _).collect(),
        }
    }
}
