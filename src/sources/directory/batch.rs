//! The batch of changes that a file-based source reports.

use std::collections::BTreeMap;

use mcdns_model::{Observation, check::Finding};

/// The changed objects and the current findings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileBatch {
    /// The changed objects, sorted by key. The first batch has all objects, and deletions for objects that were saved
    /// before the restart and no longer exist.
    pub observations: Vec<Observation>,
    /// All current problems, sorted; not only new ones.
    pub findings: Vec<Finding>,
    /// Objects of unsupported kinds, counted by `apiVersion/kind`.
    pub ignored: BTreeMap<String, u64>,
    /// True if all files could be read and parsed; otherwise some objects may be stale.
    pub complete: bool,
    /// True while the directory itself cannot be read, so that all objects are stale.
    pub lost: bool,
    /// The paths whose content is entirely unknown: they have been unreadable or invalid since startup, and the state
    /// directory has no objects from them.
    pub unread: Vec<String>,
}
