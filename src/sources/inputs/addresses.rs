//! Addresses of load balancer host names, from a hosts file or from the system's resolvers.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::future::BoxFuture;
use mcdns_config::Settings;
use mcdns_model::check::Finding;
use mcdns_runtime::{
    Change, Commit, Source, SourceEvent, SourceId, SourceStatus, State, Subscriber, error_chain, receive,
};
use tokio::sync::{mpsc, watch};

use super::{OpenError, QUEUE, context};
use crate::{
    RecoveredObjects,
    directory::{FileBatch, Follower},
    hosts::HostsFile,
    resolver::{Resolver, Results, WantedLanes},
};

/// The hosts file that replaces the resolver: the configured one, or else the file `hosts` in the federation directory.
pub fn hosts_file(settings: &Settings, directory: Option<&Path>) -> Option<PathBuf> {
    settings.hosts.value.clone().or_else(|| Some(directory?.join("hosts")).filter(|file| file.is_file()))
}

/// Follows a hosts file.
pub struct HostsSource {
    batches: mpsc::Receiver<FileBatch>,
    _follower: Follower,
}

impl HostsSource {
    /// Reads the file and starts to watch it. An unreadable file is an error, unless there are `recovered` addresses
    /// from the state directory.
    pub fn launch(file: &Path, recovered: RecoveredObjects) -> Result<(Self, SourceEvent), OpenError> {
        let has_fallback = !recovered.is_empty();
        let mut hosts = HostsFile::new(file);
        hosts.recover(recovered);
        let batch = match hosts.load() {
            Ok(batch) => batch,
            Err(error) if has_fallback => {
                tracing::warn!(file = %file.display(), %error, "{UNREADABLE}");
                FileBatch { lost: true, ..FileBatch::default() }
            }
            Err(error) => return Err(context(format!("the hosts file {} cannot be read", file.display()))(error)),
        };
        let (sender, batches) = mpsc::channel(QUEUE);
        let follower = hosts.follow(sender).map_err(context("the hosts file cannot be watched"))?;
        Ok((Self { batches, _follower: follower }, event(batch)))
    }
}

impl Source for HostsSource {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        Box::pin(async { event(receive(&mut self.batches).await) })
    }
}

const UNREADABLE: &str = "the hosts file cannot be read; its last good addresses stay in use";

fn event(batch: FileBatch) -> SourceEvent {
    let mut status = SourceStatus::with_findings(batch.findings);
    if batch.lost {
        status.findings.push(Finding::stale(UNREADABLE));
    }
    SourceEvent::new(SourceId("hosts file"), vec![Change::Objects(batch.observations, None)], Some(status))
}

/// Resolves host names for as long as they are in use.
pub struct ResolverSource {
    batches: mpsc::Receiver<Results>,
    has_resolver: bool,
}

/// Passes the host names that are in use to a [`ResolverSource`].
pub struct HostNames(watch::Sender<WantedLanes>);

impl ResolverSource {
    /// Starts to resolve. If the system has no resolver, host names get no addresses.
    pub fn launch(recovered: RecoveredObjects) -> (Self, HostNames) {
        // While the channel is full, the resolver merges its results into one batch.
        let (sender, batches) = mpsc::channel(1);
        let (names, wanted) = watch::channel(WantedLanes::default());
        let resolver = Resolver::system();
        let has_resolver = resolver.is_ok();
        match resolver {
            Ok(mut resolver) => {
                resolver.recover(recovered);
                // The task stops when its channels close, so its handle is not needed.
                drop(tokio::spawn(resolver.run(wanted, sender, Some)));
            }
            Err(error) => tracing::warn!(
                error = error_chain(&error),
                "no resolver available; load balancer host names cannot be resolved"
            ),
        }
        (Self { batches, has_resolver }, HostNames(names))
    }

    /// The event that makes a starting server wait for the first look-ups.
    pub fn first_event(&self) -> SourceEvent {
        let changes = self.has_resolver.then(|| Change::Unanswered(Vec::new()));
        SourceEvent::new(RESOLVER, Vec::from_iter(changes), None)
    }
}

const RESOLVER: SourceId = SourceId("resolver");

impl Source for ResolverSource {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        Box::pin(async {
            let Results { observations, unanswered } = receive(&mut self.batches).await;
            let objects = (!observations.is_empty()).then(|| Change::Objects(observations, None));
            let unanswered = (!unanswered.is_empty()).then(|| Change::Unanswered(unanswered));
            SourceEvent::new(RESOLVER, objects.into_iter().chain(unanswered).collect(), None)
        })
    }
}

impl Subscriber for HostNames {
    fn commit(&mut self, commit: &Commit, state: &State) {
        // Namespaces take turns at look-ups, so each host name is passed with the queue (lane) of the namespaces that
        // use it. `host_names_changed` stays false if a further namespace begins to use a known name, so the queues are
        // also recomputed at `commit.review`, which is set at most every two seconds after changes.
        if commit.initial || commit.review || commit.updates.iter().any(|update| update.host_names_changed) {
            let lanes = state.engine().inspect().host_name_lanes().map(|(name, lane)| (name.to_string(), lane));
            let lanes = WantedLanes(Arc::new(lanes.collect()));
            if *self.0.borrow() != lanes {
                self.0.send_replace(lanes);
            }
        }
    }
}
