//! Finds the names that an edit of a Domain takes away, so that a finding can list them.
//!
//! An edit, for example of `allowedNamespaces`, *denies* a name if the name was served before and is no longer allowed.
//! This file compares the names before and after the *rebuild*, which computes all zones and records again. It does so
//! in each *layer*, the computed names of one view.

use mcdns_model::{Timestamp, check::Finding};

use super::Layers;
use crate::{
    facts::Facts,
    guard::DomainEdit,
    layer::{
        Layer, LayerReader,
        denied::{DenyingEdits, ServedName},
    },
    traffic::Traffic,
};

/// The edits in one batch of changes, and the names that were served before it.
#[derive(Debug)]
pub(crate) struct PendingEdits {
    edits: Vec<DomainEdit>,
    served: Vec<ServedName>,
}

impl Layers {
    /// Lists the served names, if there is an edit. Call it before the rebuild.
    pub(crate) fn begin_edits(&self, edits: Vec<DomainEdit>, facts: &Facts, traffic: &Traffic) -> Option<PendingEdits> {
        // A server that is still reading its first data cannot tell an edit from a Domain that arrives late.
        if edits.is_empty() || !self.holder_inputs.was_complete {
            return None;
        }
        let layers = served(&self.union, &self.views).iter().map(|layer| layer.read(facts, traffic, &self.dynamic));
        Some(PendingEdits { edits, served: layers.flat_map(LayerReader::served_names).collect() })
    }

    /// Remembers the names that the edits have denied. Call it after the rebuild.
    pub(crate) fn finish_edits(&mut self, pending: PendingEdits, facts: &Facts, traffic: &Traffic, now: Timestamp) {
        let layers = served(&self.union, &self.views).iter().map(|layer| layer.read(facts, traffic, &self.dynamic));
        self.denying_edits.note(pending.edits, pending.served, &layers.collect::<Vec<_>>(), now);
    }

    /// Forgets the edits that have been reported long enough. Returns whether there were any.
    pub(crate) fn expire_edits(&mut self, now: Option<Timestamp>) -> bool {
        self.denying_edits.expire(now)
    }

    pub(crate) fn edit_findings(&self, facts: &Facts, traffic: &Traffic) -> Vec<Finding> {
        let layers = served(&self.union, &self.views).iter().map(|layer| layer.read(facts, traffic, &self.dynamic));
        self.denying_edits.findings(&layers.collect::<Vec<_>>(), facts)
    }

    pub(crate) fn save_edits(&self) -> DenyingEdits {
        self.denying_edits.clone()
    }

    pub(crate) fn restore_edits(&mut self, saved: DenyingEdits) {
        self.denying_edits = saved;
    }
}

/// Returns the layers from which clients get answers.
fn served<'a>(union: &'a Layer, views: &'a [Layer]) -> &'a [Layer] {
    if views.is_empty() { std::slice::from_ref(union) } else { views }
}
