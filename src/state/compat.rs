//! Types and methods that earlier versions of this crate published, kept so that their users still compile. Each
//! converts between the former and the current types, and the methods call their successors.

#![allow(deprecated, reason = "this module implements the released interface")]

use std::{collections::BTreeMap, path::Path, sync::Arc};

use mcdns_dns::OwnerName;
use mcdns_model::{
    collections::StableSort as _,
    compat::{Object, ObjectKey, Observation, convert, object_successor, released_object},
};

use crate::{Chain, History, HistoryLimits, Serials, StateDirectory, StateError, StateWarning, internal};

/// The state stored by the previous run.
#[derive(Debug)]
pub struct Recovered {
    /// Every object as last observed, sorted by key.
    pub objects: Vec<(ObjectKey, Arc<Object>)>,
    /// Small JSON values that components saved with `record_note`, by key.
    pub notes: BTreeMap<String, serde_json::Value>,
    /// Serials of zones; writes its changes to disk by itself.
    pub serials: Arc<Serials>,
    /// Change history; writes its changes to disk by itself.
    pub history: Arc<History>,
    /// The IXFR history of each zone; see [`StateDirectory::record_difference`].
    pub differences: BTreeMap<OwnerName, Chain>,
}

impl From<internal::Recovered> for Recovered {
    fn from(internal::Recovered { objects, notes, serials, history, differences }: internal::Recovered) -> Self {
        let mut objects: Vec<_> = objects.iter().map(released_object).collect();
        objects.stable_sort_by(|one, other| one.0.cmp(&other.0));
        Self { objects, notes, serials, history, differences }
    }
}

impl From<Recovered> for internal::Recovered {
    fn from(Recovered { objects, notes, serials, history, differences }: Recovered) -> Self {
        Self { objects: objects.iter().map(object_successor).collect(), notes, serials, history, differences }
    }
}

impl StateDirectory {
    /// Like [`StateDirectory::recover`].
    pub fn open(path: &Path, limits: HistoryLimits) -> Result<(Self, Recovered, Vec<StateWarning>), StateError> {
        Self::recover(path, limits).map(|(state, recovered, warnings)| (state, recovered.into(), warnings))
    }

    /// Like [`StateDirectory::record_objects`].
    pub fn record_observations(&self, observations: &[Observation]) {
        self.record_objects(&convert::<_, _, Vec<_>>(observations));
    }

    /// Like [`StateDirectory::commit_objects`].
    pub fn commit_observations(&self, observations: &[Observation]) -> Result<(), StateError> {
        self.commit_objects(&convert::<_, _, Vec<_>>(observations))
    }
}
