//! What a source of files reports.

use std::collections::BTreeMap;

use mcdns_model::{Observation, check::Diagnostic};

/// What has changed, and the current findings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileBatch {
    /// What changed, sorted by key; the first batch contains everything, and what is gone since the objects were recovered.
    pub observations: Vec<Observation>,
    /// All current problems, sorted; not only new ones.
    pub findings: Vec<Diagnostic>,
    /// Objects of unsupported kinds, counted by `apiVersion/kind`.
    pub ignored: BTreeMap<String, u64>,
    /// True if everything could be read and parsed; otherwise some of what is known may be out of date.
    pub complete: bool,
    /// True while the directory itself cannot be read, and everything known is from before.
    pub lost: bool,
    /// The files and folders that have been unusable since the start, and of which no object was recovered.
    pub unread: Vec<String>,
}
