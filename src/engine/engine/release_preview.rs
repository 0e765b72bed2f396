//! Previews the release of a hold: releases it in a copy of the engine, and lists the names whose records change.

use mcdns_dns::{OwnerName, Rrset};
use mcdns_model::Timestamp;
use mcdns_zone::Snapshot;

use super::{Engine, Input};
use crate::update::NameChange;

/// A copy of an engine, with the hold to release.
#[derive(Debug)]
pub struct ReleasePreview {
    copy: Engine,
    checksum: String,
    now: Option<Timestamp>,
}

/// A name that a release would remove or change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleasedName {
    /// The name.
    pub name: OwnerName,
    /// The view in which this happens. `None` without views.
    pub view: Option<String>,
    /// Its RRsets now.
    pub before: Vec<Rrset>,
    /// Its RRsets after the release. Empty if the name is lost.
    pub after: Vec<Rrset>,
}

impl ReleasePreview {
    /// Copies the engine, and computes nothing yet. Returns `None` unless the hold keeps deleted objects of this site or
    /// an earlier version of a Domain, because the engine alone does not release the other kinds.
    pub fn new(engine: &Engine, checksum: &str) -> Option<Self> {
        let guard = engine.guard.copy_for_release(checksum)?;
        let mut copy = engine.copy_for_simulation(None);
        copy.guard = guard;
        copy.facts.copy_discovery(&engine.facts);
        Some(Self { copy, checksum: checksum.to_owned(), now: engine.facts.now() })
    }

    /// Returns the names that would be lost, followed by those that would get other records.
    pub fn names(mut self) -> Vec<ReleasedName> {
        self.copy.step(Input::Tick, self.now);
        let snapshots: Vec<Snapshot> = self.copy.served().map(|view| view.snapshot().clone()).collect();
        let update = self.copy.step(Input::Release(&self.checksum), self.now);
        let mut lost = Vec::new();
        let mut moved = Vec::new();
        for (view, earlier) in self.copy.served().zip(&snapshots) {
            for change in &view.own_part(&update).changes {
                let before = rrsets(earlier, change);
                let after = rrsets(view.snapshot(), change);
                if before.is_empty() || before == after {
                    continue;
                }
                let list = if after.is_empty() { &mut lost } else { &mut moved };
                let view = view.view().map(|view| view.name.to_string());
                list.push(ReleasedName { name: change.owner.clone(), view, before, after });
            }
        }
        lost.append(&mut moved);
        lost
    }
}

/// Unlike the entries in a change, these RRsets include the CNAME of a level without addresses.
fn rrsets(snapshot: &Snapshot, change: &NameChange) -> Vec<Rrset> {
    snapshot.authoritative(&change.apex).map_or_default(|zone| zone.rrsets_at(&change.owner))
}
