//! The notice that an object of the host comes from a backup.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Extension, ExtensionKind, Object, ObjectKey, Observation, Timestamp};

/// The label that Velero puts on every object that it restores; its value is the name of the Restore.
pub const RESTORE_LABEL: &str = "velero.io/restore-name";

/// An object with [`RESTORE_LABEL`]. A source reports this together with the object; the engine does not store it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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

impl Restored {
    /// Wraps the notice in an observation, whose key differs for each object.
    pub fn into_observation(self) -> Observation {
        let name = format!("{:?}/{}", self.key.kind, self.key.name.replace('@', "/"));
        let key = ExtensionKind::Restored.host_key(&self.key.namespace, &name);
        Observation { key, object: Some(Arc::new(Object::new(Extension::Restored(self.into()).to_fact()))) }
    }

    /// Returns the notice in an observation, if it is one.
    pub(crate) fn of(observation: &Observation) -> Option<Self> {
        let is_notice = observation.key.extension_kind() == Some(ExtensionKind::Restored);
        match Extension::from_fact(&observation.object.as_ref().filter(|_| is_notice)?.fact)? {
            Extension::Restored(restored) => Some(Arc::unwrap_or_clone(restored)),
            _ => None,
        }
    }
}
