//! The batch of changes that a file-based source reports.

use std::collections::BTreeMap;

use mcdns_model::{Observation, check::Diagnostic};

/// The changed objects and the current findings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileBatch {
    /// The changed objects, sorted by key. The first batch has all objects, and deletions for recovered objects that no
    /// longer exist.
    pub observations: Vec<Observation>,
    /// All current problems, sorted; not only new ones.
    pub findings: Vec<Diagnostic>,
    /// Objects of unsupported kinds, counted by `apiVersion/kind`.
    pub ignored: BTreeMap<String, u64>,
    /// True if all files could be read and parsed; otherwise some objects may be stale.
    pub complete: bool,
    /// True while the directory itself cannot be read, so that all objects are stale.
    pub lost: bool,
    /// The files and folders that have been unusable since the start, and of which no object was recovered.
    pub unread: Vec<String>,
}
