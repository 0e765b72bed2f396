//! Compatibility wrappers that keep the previous release's API for manifest directories, hosts files and the resolver.
//!
//! A function described as "like" another does the same work, but has the signature of the previous release.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::Arc,
};

use mcdns_model::{
    check::Finding,
    compat::{Diagnostic, Object, ObjectKey, Observation, convert},
};
use tokio::{
    sync::{mpsc::Sender, watch},
    task::JoinHandle,
};

use super::{findings, sorted, to_internal_objects};
use crate::{
    directory::{Directory, Follower, OpenError, Options},
    hosts::{HostsFile, parse_entries},
    internal::{self, FileBatch},
    resolver::{Resolver, Wanted},
};

/// The changed objects and the current findings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    /// The changes, sorted by key. The first batch has all objects, and the deletions since [`Directory::adopt`].
    pub observations: Vec<Observation>,
    /// All current problems, sorted; not only new ones.
    pub findings: Vec<Finding>,
    /// Objects of unsupported kinds, counted by `apiVersion/kind`.
    pub ignored: BTreeMap<String, u64>,
    /// Whether all files could be read and parsed. If not, some objects may be stale.
    pub complete: bool,
    /// True while the directory itself is unreadable, so that all objects are stale.
    pub lost: bool,
}

/// The content of a hosts file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Hosts {
    /// Addresses of each name, and the line on which it first appears.
    pub names: BTreeMap<String, (BTreeSet<IpAddr>, u32)>,
    /// Findings about lines and names that were left out.
    pub findings: Vec<Finding>,
}

fn released(batch: FileBatch) -> Batch {
    let FileBatch { observations, findings: diagnostics, ignored, complete, lost, .. } = batch;
    Batch { observations: sorted(&observations), findings: findings(diagnostics), ignored, complete, lost }
}

impl Directory {
    /// Reads a directory for the first time.
    pub fn open(path: impl Into<PathBuf>, options: Options) -> Result<(Self, Batch), OpenError> {
        let mut directory = Self::new(path, options);
        let batch = directory.scan()?;
        Ok((directory, batch))
    }

    /// Like [`Directory::recover`].
    pub fn adopt(&mut self, objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) {
        self.recover(to_internal_objects(objects));
    }

    /// Like [`Directory::load`].
    pub fn scan(&mut self) -> Result<Batch, OpenError> {
        self.load().map(released)
    }

    /// Like [`Directory::follow`].
    pub fn watch(self, sender: Sender<Batch>) -> io::Result<Follower> {
        Follower::start(self, sender, released)
    }

    /// Like [`Directory::watch`], but sends each batch with the current [`Directory::diagnostics`].
    pub fn watch_with_diagnostics(self, sender: Sender<(Batch, Vec<Diagnostic>)>) -> io::Result<Follower> {
        Follower::start(self, sender, |batch| {
            let diagnostics = convert(&batch.findings);
            (released(batch), diagnostics)
        })
    }

    /// Returns the findings of the latest batch with their subjects, sorted.
    pub fn diagnostics(&self) -> Vec<Diagnostic> {
        convert(&self.findings())
    }
}

impl HostsFile {
    /// Reads a file for the first time.
    pub fn open(path: impl Into<PathBuf>) -> io::Result<(Self, Batch)> {
        let mut hosts = Self::new(path);
        let batch = hosts.scan()?;
        Ok((hosts, batch))
    }

    /// Like [`HostsFile::recover`].
    pub fn adopt(&mut self, objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) {
        self.recover(to_internal_objects(objects));
    }

    /// Like [`HostsFile::load`].
    pub fn scan(&mut self) -> io::Result<Batch> {
        self.load().map(released)
    }

    /// Like [`HostsFile::follow`].
    pub fn watch(self, sender: Sender<Batch>) -> io::Result<Follower> {
        self.follow_with(sender, released)
    }
}

impl Resolver {
    /// Like [`Resolver::recover`].
    pub fn adopt(&mut self, objects: impl IntoIterator<Item = (ObjectKey, Arc<Object>)>) {
        self.recover(to_internal_objects(objects));
    }

    /// Like [`Resolver::start`].
    pub fn spawn(self, wanted: watch::Receiver<Wanted>, sender: Sender<Vec<Observation>>) -> JoinHandle<()> {
        tokio::spawn(self.run(wanted, sender, |results| Some(convert(&results.into_observations()?))))
    }

    /// Like [`Resolver::resolve`].
    pub async fn resolve_once(self, names: &BTreeSet<String>) -> Vec<Observation> {
        convert(&self.resolve(names).await)
    }
}

/// Reads the text of a hosts file; `file` is its path for findings.
pub fn parse(text: &[u8], file: &Arc<str>) -> Hosts {
    let (names, diagnostics) = parse_entries(text, file);
    Hosts { names, findings: findings(diagnostics) }
}

/// Returns a finding if the directory has a file, such as `hosts.txt`, that looks like a hosts file. Call it when no
/// hosts file is in use.
pub fn unused_hosts_file(directory: &Path) -> Option<Finding> {
    internal::unused_hosts_file(directory).map(Finding::from)
}
