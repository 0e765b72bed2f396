//! The runtime source that reads services from Nacos.

use std::time::Duration;

use futures::future::BoxFuture;
use mcdns_config::Settings;
use mcdns_model::{
    ObjectKey, Observation, ResourceKind, Scope,
    check::Finding,
    collections::CollectBTree as _,
    report::{ListId, ListState, Lists},
};
use mcdns_runtime::{Change, Gap, InitialSync, Source, SourceEvent, SourceId, SourceStatus, receive};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
};

use super::QUEUE;
use crate::{
    RecoveredObjects,
    nacos::{Follower, Report},
};

/// Follows each entry of `sources.nacos`.
pub struct NacosSource {
    entries: Vec<RegistryState>,
    reports: mpsc::Receiver<Report>,
    grace: watch::Sender<Duration>,
    _followers: JoinSet<()>,
}

#[derive(Default)]
struct RegistryState {
    name: String,
    /// Whether the last read of this registry succeeded; `None` until the first attempt has ended.
    is_current: Option<bool>,
    /// Whether the registry's services have been read, or recovered from the state directory.
    is_known: bool,
    findings: Vec<Finding>,
}

impl RegistryState {
    fn list_state(&self) -> ListState {
        match (self.is_known, self.is_current) {
            (false, _) => ListState::Unread,
            (true, Some(true)) => ListState::Current,
            (true, _) => ListState::Stale,
        }
    }
}

impl NacosSource {
    /// Whether an object belongs to this source.
    pub fn is_source_of(key: &ObjectKey) -> bool {
        key.kind == ResourceKind::NacosService
    }

    /// Starts to read. The first event deletes the recovered services that no entry covers any more. Returns `None` if
    /// there is nothing to read or to delete.
    pub fn launch(settings: &Settings, mut recovered: RecoveredObjects) -> Option<(Self, SourceEvent)> {
        let (sender, reports) = mpsc::channel(QUEUE);
        let (grace, mut followers, mut entries) =
            (watch::Sender::new(settings.grace.value), JoinSet::new(), Vec::new());
        for (index, entry) in settings.discovery.nacos.iter().enumerate() {
            let (mut follower, before) =
                (Follower::new(entry.clone(), index, grace.subscribe(), sender.clone()), recovered.len());
            recovered.retain(|(key, object)| !follower.recover(key, object));
            entries.push(RegistryState {
                name: entry.to_string(),
                is_known: recovered.len() < before,
                ..RegistryState::default()
            });
            followers.spawn(follower.run());
        }
        if entries.is_empty() && recovered.is_empty() {
            return None;
        }
        let source = Self { entries, reports, grace, _followers: followers };
        let first = source.event(recovered.into_iter().map(|(key, _)| Observation { key, object: None }).collect());
        Some((source, first))
    }

    /// Builds the event for these observations. A registry that has failed does not delay the initial sync, so that
    /// Nacos cannot keep other names from being served. While its services are unknown, it is reported as unread, which
    /// prevents NXDOMAIN for their names.
    fn event(&self, observations: Vec<Observation>) -> SourceEvent {
        let entries = || self.entries.iter();
        let names = entries().all(|entry| entry.is_known || entry.is_current.is_some());
        let mut findings: Vec<_> = entries().flat_map(|entry| entry.findings.iter().cloned()).collect();
        for entry in entries().filter(|entry| entry.is_current == Some(false)) {
            findings.push(Finding::stale(format!("{} cannot be read", entry.name)));
        }
        let status = SourceStatus {
            sync: (!self.entries.is_empty()).then_some(InitialSync { zones: true, names }),
            gaps: entries().filter(|entry| !entry.is_known).map(|entry| Gap::Upstream(entry.name.clone())).collect(),
            ..SourceStatus::with_findings(findings)
        };
        let list = ListId { scope: Scope::Host, kind: ResourceKind::NacosService };
        let states =
            entries().map(RegistryState::list_state).max().map(|state| (list, state)).into_iter().collect_btree();
        let mut changes = vec![Change::Lists(Lists { states, is_host_only: false })];
        changes.extend((!observations.is_empty()).then_some(Change::Objects(observations, None)));
        SourceEvent::new(SourceId("nacos"), changes, Some(status))
    }
}

impl Source for NacosSource {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        Box::pin(async {
            let Report { entry, observations, findings, is_current, is_complete } = receive(&mut self.reports).await;
            let entry = &mut self.entries[entry];
            (entry.is_current, entry.findings) = (Some(is_current), findings);
            entry.is_known |= is_complete;
            self.event(observations)
        })
    }

    fn reload(&mut self, settings: &Settings) -> Option<SourceEvent> {
        self.grace.send_replace(settings.grace.value);
        None
    }
}
