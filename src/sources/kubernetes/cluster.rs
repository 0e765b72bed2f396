//! The watches of one cluster, which may be the host or a member, and how far each has got.
//!
//! A watch is *settled* once start-up need not wait for it. The *aggregator* is the task that merges the changes of all
//! watches.

use std::sync::Arc;

use mcdns_crds::StandingKind;
use mcdns_model::{
    ClusterName, Object, ObjectKey, ResourceKind, Scope,
    collections::{SortedMap, SortedSet},
};
use tokio::{
    sync::{oneshot, watch},
    task::JoinSet,
};

use super::{
    aggregator::{Sender, WatchId},
    cache::{ObjectCache, ObjectSink, SharedCache, SharedInterner},
    crd::Crd,
    error::Server,
    report::WatchStats,
    resource::Subscription,
    watch::{Outages, Session, Streaming, Turns, Watch},
};
use crate::objects::{ResourceType, Role};

/// The watches of one cluster.
#[derive(Default)]
pub(super) struct Cluster {
    pub(super) streaming: Arc<Streaming>,
    pub(super) outages: Outages,
    /// `None` for the host, which lists without waiting.
    pub(super) turns: Option<Arc<Turns>>,
    pub(super) watches: Vec<WatchState>,
    /// Whether policies or drains are known to exist, but were not recovered from a state directory.
    pub(super) awaits_traffic: bool,
}

/// A watch and its state.
pub(super) struct WatchState {
    pub(super) kind: ResourceKind,
    pub(super) row: &'static ResourceType,
    /// The watched namespace, if the kind has one watch for each.
    pub(super) namespace: Option<String>,
    /// Which fields of the watched objects mcdns writes, if any.
    pub(super) standing: Option<StandingKind>,
    /// Advice for when the API server does not serve the kind.
    pub(super) install_help: Option<&'static str>,
    pub(super) cache: SharedCache,
    pub(super) stats: Arc<WatchStats>,
    /// Whether listing has completed, or has failed in a way that is not worth waiting for.
    pub(super) settled: bool,
    /// Whether a complete list has reached the aggregator.
    pub(super) read: bool,
    missing: Missing,
    /// Starts the deferred Endpoints watch. The value is whether the cluster serves EndpointSlices.
    start_signal: Option<oneshot::Sender<bool>>,
}

/// How certain it is that the API server does not serve a kind.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Missing {
    No,
    /// The server returned 404. That proves little, because a starting server or a proxy can too.
    Reported,
    /// The server returned 404 or 403 while it was not starting. Used only for policies, drains and discovery kinds.
    Likely,
    /// The server returned 404 while it served the required kinds.
    Confirmed,
}

impl WatchState {
    /// Records that the initial list has completed or failed. All earlier changes have reached the aggregator.
    pub(super) fn settle(&mut self) {
        let report = self.stats.report();
        self.settled = true;
        self.read |= report.synced;
        if report.missing {
            self.missing = self.missing.max(Missing::Reported);
        }
    }

    /// True once all objects of the kind are known. A server that does not have the kind has none.
    pub(super) fn is_known(&self) -> bool {
        let is_optional = !self.is_awaited() && !self.row.is_discovery();
        self.read || self.missing >= Missing::Likely || (self.missing == Missing::Reported && is_optional)
    }

    /// Whether start-up need not wait for this watch. That includes the Endpoints watch before it starts, and a failing
    /// discovery watch, for which the aggregator has a separate timeout.
    fn is_settled(&self) -> bool {
        self.settled || self.start_signal.is_some() || (self.row.is_discovery() && self.stats.report().error.is_some())
    }

    /// Whether names or targets cannot exist without this kind. An API server that lacks it is still starting, or is
    /// the wrong server.
    fn is_required(&self) -> bool {
        matches!(self.row.role, Role::RequiredNames | Role::RequiredTargets)
    }

    /// True if a replica without earlier state must not answer before the kind is known.
    fn is_awaited(&self) -> bool {
        self.is_required() || self.row.is_traffic()
    }

    /// Whether the watched objects affect which DNS names exist.
    pub(super) fn defines_names(&self) -> bool {
        matches!(self.row.role, Role::RequiredNames | Role::OptionalNames | Role::Traffic)
    }

    /// Whether all DNS records depend on the watched kind.
    pub(super) fn affects_all_records(&self) -> bool {
        !matches!(self.row.role, Role::OptionalNames | Role::Discovery)
    }
}

/// The parameters for starting the watches of a cluster.
#[derive(Clone, Copy)]
pub(super) struct WatchContext<'a> {
    pub(super) scope: &'a Scope,
    pub(super) session: &'a watch::Receiver<Session>,
    /// The connection for the kinds of Karmada, if another API server has them.
    pub(super) karmada: Option<&'a watch::Receiver<Session>>,
    pub(super) sender: &'a Sender,
    pub(super) host_only: bool,
    pub(super) annotation_prefix: Option<&'a Arc<str>>,
    pub(super) interner: &'a SharedInterner,
    pub(super) server: Server,
}

impl Cluster {
    /// Starts a watch for each resource, and seeds its cache from `recovered`.
    pub(super) fn spawn(
        &mut self,
        resources: Vec<Subscription>,
        mut recovered: SortedMap<ObjectKey, Arc<Object>>,
        start: &WatchContext<'_>,
        tasks: &mut JoinSet<()>,
    ) {
        let WatchContext { scope, session, karmada, sender, host_only, annotation_prefix, interner, server } = *start;
        let cluster: ClusterName = match scope {
            Scope::Member(cluster) => Arc::clone(cluster),
            Scope::Host | Scope::World => "".into(),
        };
        let kinds: SortedSet<_> = resources.iter().map(|(row, _)| row.resource_kind).collect();
        let karmada_outages = Outages::default();
        for (index, (row, resource)) in resources.into_iter().enumerate() {
            let kind = row.resource_kind;
            let covers = |key: &ObjectKey| {
                // The first DNSEndpoint watch takes over the objects of API groups that are no longer watched, and
                // deletes them.
                let are_endpoints =
                    matches!((kind, key.kind), (ResourceKind::DnsEndpoint(_), ResourceKind::DnsEndpoint(_)));
                row.produces(key.kind)
                    || (are_endpoints && !kinds.contains(&key.kind))
                    || (host_only
                        && super::host_status::key_of(&ObjectKey { kind, ..key.clone() })
                            .is_some_and(|status| status == *key))
            };
            let is_within = |key: &ObjectKey| resource.namespace.as_ref().is_none_or(|only| **only == *key.namespace);
            let objects = recovered.remove_if(|key, _| covers(key) && is_within(key));
            let cache = ObjectCache::recovered(objects);
            let (session, server) =
                karmada.filter(|_| row.is_in_karmada()).map_or((session, server), |session| (session, Server::Karmada));
            let stats = Arc::new(WatchStats::new(&resource.name).with_server(server));
            let sender = sender.at(WatchId::Objects(index));
            let (start_signal, has_slices) = oneshot::channel();
            self.watches.push(WatchState {
                kind,
                row,
                namespace: resource.namespace.clone(),
                standing: row.written,
                install_help: row.install_help,
                cache: Arc::clone(&cache),
                stats: Arc::clone(&stats),
                settled: false,
                read: false,
                missing: Missing::No,
                start_signal: (kind == ResourceKind::Endpoints).then_some(start_signal),
            });
            let mut sink = ObjectSink::new(row, scope.clone(), cache, Arc::clone(&stats), sender.clone(), host_only);
            sink.annotation_prefix = annotation_prefix.cloned();
            sink.interner = Arc::clone(interner);
            sink.crd = session.borrow().client.clone().and_then(|client| Crd::new(client, row.host_crds()));
            // Some Karmada kinds come from an aggregated API server, whose support for streaming lists may differ, so
            // each Karmada watch detects that separately.
            let streaming = if row.is_in_karmada() { Arc::default() } else { Arc::clone(&self.streaming) };
            let outages = if server == Server::Karmada { &karmada_outages } else { &self.outages };
            let mut watch = Watch {
                cluster: Arc::clone(&cluster),
                resource,
                session: session.clone(),
                streaming,
                outages: outages.clone(),
                turns: self.turns.clone(),
                stats,
                sender,
                sink,
            };
            tasks.spawn(async move {
                // Only the Endpoints watch waits here. For other kinds, the sender is already dropped.
                if has_slices.await == Ok(true) {
                    watch.resource.exclude_managed_endpoints();
                }
                watch.run().await;
            });
        }
    }

    /// Starts the Endpoints watch once the EndpointSlices are known. The first Endpoints list removes the placeholder
    /// endpoints that an unread member gets from the statuses of record objects, so an earlier start would leave
    /// Services without any.
    pub(super) fn begin_endpoints(&mut self) {
        let slices =
            self.watches.iter().find(|watched| watched.kind == ResourceKind::EndpointSlice && watched.is_known());
        let Some(has_slices) = slices.map(|slices| slices.read) else { return };
        for start_signal in self.watches.iter_mut().filter_map(|watched| watched.start_signal.take()) {
            // Sending fails only if the cluster's tasks have been stopped.
            let _ = start_signal.send(has_slices);
        }
    }

    /// Confirms that an optional kind is not served, if it was never listed and the API server is healthy. Returns the
    /// watch only the first time.
    pub(super) fn confirm_missing(&mut self, index: usize) -> Option<&WatchState> {
        let is_healthy = self.is_healthy();
        let watched = self.watches.get_mut(index)?;
        let is_forbidden = watched.stats.refusal().is_some();
        let must_stay = watched.read || watched.install_help.is_some() || watched.row.is_discovery();
        if !is_healthy || is_forbidden || must_stay || watched.missing == Missing::Confirmed {
            return None;
        }
        watched.missing = Missing::Confirmed;
        Some(watched)
    }

    /// Stops waiting for missing or forbidden policies and drains, and for missing discovery kinds. Returns whether
    /// anything changed. `just_reported` is the watch that has just received such a response.
    ///
    /// A starting API server gives the same responses for kinds that it has, so an earlier response is trusted only if
    /// no required kind has ever failed.
    pub(super) fn accept_absences(&mut self, just_reported: Option<usize>) -> bool {
        let mut required = self.watches.iter().filter(|watched| watched.is_required());
        let never_failed = required.all(|watched| watched.missing == Missing::No && watched.stats.report().errors == 0);
        let (is_healthy, mut changed) = (self.is_healthy(), false);
        for (index, watched) in self.watches.iter_mut().enumerate() {
            let is_absent = just_reported == Some(index) || (never_failed && watched.missing == Missing::Reported);
            let is_hidden = self.awaits_traffic && watched.stats.refusal().is_some();
            let may_be_absent = watched.row.is_traffic() && !is_hidden || watched.row.is_discovery();
            if is_healthy && is_absent && may_be_absent && !watched.is_known() {
                (watched.missing, changed) = (Missing::Likely, true);
            }
        }
        changed
    }

    /// Records that policies or drains exist, so that a forbidden list of them counts as unread rather than empty.
    pub(super) fn await_traffic(&mut self) {
        self.awaits_traffic = true;
        for watched in self.watches.iter_mut().filter(|one| one.row.is_traffic() && one.missing == Missing::Likely) {
            if watched.stats.refusal().is_some() {
                watched.missing = Missing::Reported;
            }
        }
    }

    /// Whether the API server serves the required kinds that all Kubernetes versions have.
    fn is_healthy(&self) -> bool {
        let is_served = |watched: &WatchState| {
            let report = watched.stats.report();
            watched.read && report.error.is_none() && !report.missing
        };
        self.watches.iter().filter(|one| one.is_required() && one.kind != ResourceKind::EndpointSlice).all(is_served)
    }

    /// Whether all watches are settled.
    pub(super) fn is_settled(&self) -> bool {
        self.watches.iter().all(WatchState::is_settled)
    }

    /// Whether every kind has been listed or has failed.
    pub(super) fn is_tried(&self) -> bool {
        self.watches.iter().all(|watched| watched.is_settled() || watched.stats.report().error.is_some())
    }

    /// Whether queries can be answered: all required kinds, policies and drains are known, or the host does not serve
    /// Domains.
    pub(super) fn can_answer(&self) -> bool {
        let is_without_zones = |watched: &WatchState| {
            watched.kind == ResourceKind::Domain && watched.missing != Missing::No && !watched.read
        };
        self.watches.iter().any(is_without_zones)
            || self.watches.iter().all(|watched| watched.is_known() || !watched.is_awaited())
    }

    /// The watches of discovery whose objects are not known yet.
    pub(super) fn unread_discovery(&self) -> impl Iterator<Item = &WatchState> {
        self.watches.iter().filter(|watched| watched.row.is_discovery() && !watched.is_known())
    }

    /// True if the kind was listed completely.
    pub(super) fn is_synced(&self, kind: ResourceKind) -> bool {
        self.watches.iter().any(|watched| watched.kind == kind && watched.stats.is_synced())
    }
}
