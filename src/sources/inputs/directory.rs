//! The runtime source that reads a federation directory: Kubernetes manifests in files, in place of live clusters.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use futures::future::BoxFuture;
use mcdns_config::Settings;
use mcdns_model::{check::Finding, collections::SortedMap};
use mcdns_runtime::{Change, Gap, Source, SourceEvent, SourceId, SourceStatus, error_chain, receive};
use tokio::sync::mpsc;

use super::{OpenError, QUEUE, context};
use crate::{
    RecoveredObjects,
    directory::{Directory, FileBatch, Follower, Options},
};

/// Follows a federation directory.
pub struct DirectorySource {
    /// Objects of unsupported kinds at start-up, counted by `apiVersion/kind`.
    pub ignored: BTreeMap<String, u64>,
    batches: mpsc::Receiver<FileBatch>,
    _follower: Follower,
}

impl DirectorySource {
    /// The name of this source.
    pub const ID: SourceId = SourceId("federation directory");

    /// Reads the directory and starts to watch it. An unreadable directory is an error, unless there are `recovered`
    /// objects from the state directory.
    pub fn launch(
        path: &Path,
        settings: &Settings,
        recovered: RecoveredObjects,
    ) -> Result<(Self, SourceEvent), OpenError> {
        let directory = Directory::new(path, directory_options(settings))
            .with_discovery(&settings.discovery_options())
            .with_annotation_prefix(settings.annotation_prefix());
        Self::follow(directory, recovered)
    }

    /// Reads and watches a directory of symlinks to the user's files, for `mcdns try`. `names` has the name that
    /// findings show for each path in it.
    pub fn launch_with_names(
        path: &Path,
        names: SortedMap<String, Arc<str>>,
        settings: &Settings,
    ) -> Result<(Self, SourceEvent), OpenError> {
        Self::follow(Directory::new(path, directory_options(settings)).with_shown_names(names), Vec::new())
    }

    fn follow(mut directory: Directory, recovered: RecoveredObjects) -> Result<(Self, SourceEvent), OpenError> {
        let has_fallback = !recovered.is_empty();
        directory.recover(recovered);
        let batch = match directory.load() {
            Ok(batch) => batch,
            Err(error) if has_fallback => {
                tracing::warn!(
                    error = error_chain(&error),
                    "the federation directory cannot be read; serving the last known state"
                );
                FileBatch { lost: true, ..FileBatch::default() }
            }
            Err(error) => return Err(context("the federation directory cannot be opened")(error)),
        };
        let (sender, batches) = mpsc::channel(QUEUE);
        let follower = directory.follow(sender).map_err(context("the federation directory cannot be watched"))?;
        Ok((Self { ignored: batch.ignored.clone(), batches, _follower: follower }, event(batch)))
    }
}

impl Source for DirectorySource {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        Box::pin(async { event(receive(&mut self.batches).await) })
    }
}

fn event(batch: FileBatch) -> SourceEvent {
    let mut findings = batch.findings;
    if batch.lost {
        findings.push(Finding::stale("the federation directory cannot be read; serving its last known state"));
    } else if !batch.complete {
        findings.push(Finding::stale(
            "some files of the federation directory cannot be read; their last good objects, if any, stay in use",
        ));
    }
    for path in &batch.unread {
        findings.push(Finding::stale(format!("{path} has never been read; queries for unknown names fail")));
    }
    let status = SourceStatus {
        lost: batch.lost,
        gaps: batch.unread.into_iter().map(Gap::File).collect(),
        findings,
        ..SourceStatus::default()
    };
    SourceEvent::new(DirectorySource::ID, vec![Change::Objects(batch.observations, None)], Some(status))
}

/// The options for reading a directory with these settings.
pub fn directory_options(settings: &Settings) -> Options {
    Options { selector: settings.member_selector.value.clone(), ..Options::default() }
}
