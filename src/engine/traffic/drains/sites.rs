//! Linked sites must all drain a cluster at the same pace, so they follow one *schedule*: a status with the times of
//! the drain's phases, which they exchange in their reports to each other. The status of the Drain in each host only
//! mirrors that schedule.
//!
//! A *checkpoint* is a point in the schedule at which the drain waits until sites and publishers confirm that they
//! serve its current phase.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::traffic::{Drain, DrainStatus};

use super::{DrainCheckpoint, DrainState};
use crate::traffic::Traffic;

/// What the linked sites know about one drain.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SharedDrain {
    /// Whether an operator has removed all copies of the Drain.
    pub is_removed: bool,
    /// Whether the Drain in this host is out of date, because the drain was removed or another site's copy has replaced
    /// it. Its status may then be that of an earlier drain.
    pub has_stale_copy: bool,
    /// The status for all sites, with the spec that the status was computed from.
    pub schedule: Option<(Arc<Drain>, DrainStatus)>,
    /// The sites and publishers that have not confirmed the schedule.
    pub awaited: Vec<String>,
    /// The silent servers, which the drain does not wait for. They may be partitioned rather than down.
    pub silent: Vec<Arc<str>>,
}

/// A drain of linked sites, as this server applies it.
#[derive(Debug)]
pub struct AppliedDrain<'a> {
    /// The name of the drain.
    pub name: &'a Arc<str>,
    /// The spec in force.
    pub spec: &'a Arc<Drain>,
    /// The status in force, with its times converted to this server's clock.
    pub status: Option<&'a DrainStatus>,
    /// Set while the drain waits for a confirmation.
    pub checkpoint: Option<DrainCheckpoint>,
}

impl SharedDrain {
    /// Returns the status to follow. The status `written` to this host wins if it started first, for example before the
    /// sites were linked.
    pub(super) fn status(&self, state: &DrainState, written: Option<&DrainStatus>) -> Option<DrainStatus> {
        let shared = self.schedule.as_ref().map(|(spec, status)| {
            state.spec.edited(status.observed_generation + i64::from(*spec != state.spec), status)
        });
        let written = if self.has_stale_copy { None } else { written };
        let own = written.map(|status| state.spec.edited(state.generation, status));
        let all = shared.into_iter().chain(own);
        all.filter(|status| status.cluster == state.spec.cluster).min_by_key(|status| status.start)
    }
}

impl DrainState {
    /// The status in force, for the copy in this host.
    pub(crate) fn mirrored_status(&self) -> Option<DrainStatus> {
        Some(DrainStatus { observed_generation: self.generation, ..self.status.clone()? })
    }
}

impl DrainCheckpoint {
    /// Whether all linked servers confirm the checkpoint together.
    pub fn is_shared(&self) -> bool {
        self.shared_spec.is_some()
    }
}

impl Traffic {
    /// Sets the drains of linked sites for the next update; `None` without a link. Returns whether that changes any.
    pub(crate) fn set_shared_drains(&mut self, shared: Option<BTreeMap<Arc<str>, SharedDrain>>) -> bool {
        let drains = &mut self.drains;
        let old = drains.shared.as_ref();
        let new = shared.as_ref();
        let names = old.into_iter().chain(new).flat_map(BTreeMap::keys).chain(drains.states.keys());
        let changed = names.filter(|name| old.map(|all| all.get(*name)) != new.map(|all| all.get(*name)));
        drains.unreviewed.extend(changed.cloned());
        drains.shared = shared;
        !drains.unreviewed.is_empty()
    }

    /// Returns a number that increases whenever a drain, or its effect on a record, may have changed.
    pub fn drains_revision(&self) -> u64 {
        self.drains.revision
    }

    /// Whether drains wait for publishers of this server.
    pub fn awaits_publishers(&self) -> bool {
        self.options.awaits_publishers
    }

    /// Returns the drains whose schedule the linked sites share.
    pub fn shared_drains(&self) -> impl Iterator<Item = AppliedDrain<'_>> {
        self.drains.states.values().filter(|state| state.shared.is_some()).map(|state| AppliedDrain {
            name: &state.name,
            spec: &state.spec,
            status: state.status.as_ref(),
            checkpoint: state.checkpoint(),
        })
    }
}
