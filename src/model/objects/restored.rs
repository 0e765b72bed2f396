//! The notice that an object of the host comes from a backup.

use std::sync::Arc;

use crate::{ObjectKey, Timestamp};

/// The label that Velero puts on every object that it restores; its value is the name of the Restore.
pub const RESTORE_LABEL: &str = "velero.io/restore-name";

/// An object with [`RESTORE_LABEL`]. A source reports this together with the object; the engine does not store it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restored {
    /// The key of the object.
    pub key: ObjectKey,
    /// Its new UID.
    pub uid: Option<Arc<str>>,
    /// When it was restored.
    pub created: Option<Timestamp>,
    /// The value of the label.
    pub restore: Arc<str>,
}
