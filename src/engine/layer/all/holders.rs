//! Exchanges the holders of all layers with the state directory, replicas and linked sites.

use std::{
    collections::BTreeSet,
    mem::{replace, take},
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Diagnostic, Reason, Severity},
    holders::NameHolders,
};

use super::Layers;
use crate::{
    guard::GuardReader,
    layer::{HolderRole, claims::Claimant},
};

impl Layers {
    /// Returns the recorded holders as of the last step.
    pub(crate) fn holders(&self) -> &NameHolders {
        &self.exported_holders
    }

    /// Warns each namespace whose holders do not all fit into the exported form.
    pub(crate) fn holder_findings(&self) -> Vec<Diagnostic> {
        let mut findings = Vec::new();
        let mut warned = BTreeSet::new();
        for layer in self.all() {
            for (name, namespace) in &layer.holders.recorded {
                if self.exported_holders.get(layer.view_name(), name).is_some() || warned.contains(namespace) {
                    continue;
                }
                let mut claimants = layer.claims.all(name, &[]).into_iter().map(Claimant::key);
                let Some(record) = claimants.find(|record| record.name.namespace == *namespace) else { continue };
                let message = "other namespaces claim too many names of this one, so it may lose this and further names at \
                               a restart";
                let finding = Diagnostic::new(Reason::HoldersOmitted, message).with_severity(Severity::Warning);
                findings.push(
                    finding.with_subject(&record).help("ask an operator to assign the names with `namespaceRules`"),
                );
                warned.insert(namespace);
            }
        }
        findings
    }

    /// Whether every name is with the namespace that had it when the data was last complete.
    pub(crate) fn are_owners_confirmed(&self) -> bool {
        self.holder_inputs.was_complete && self.all().all(|layer| layer.holders.unconfirmed.is_empty())
    }

    /// Restores the results of [`Layers::holders`] and [`Layers::are_owners_confirmed`] before the first step.
    pub(crate) fn recover_holders(&mut self, holders: NameHolders, are_confirmed: bool) {
        for layer in self.all_mut() {
            layer.holders.recorded = holders.in_view(layer.view_name());
            layer.scope.holders.clone_from(&layer.holders.recorded);
        }
        (self.exported_holders, self.holder_inputs.was_complete) = (holders, are_confirmed);
    }

    /// Whether a DNSEndpoint may keep a name from a record.
    pub(crate) fn has_contested_endpoints(&self) -> bool {
        self.all().any(|layer| layer.scope.holders.keys().any(|name| layer.foreign.has(name)))
    }

    /// Copies the holders that are in force in `other`, which has the same views.
    pub(crate) fn copy_holders(&mut self, other: &Self) {
        for (layer, other) in self.all_mut().zip(other.all()) {
            layer.holders.recorded.clone_from(&other.scope.holders);
        }
    }

    /// Sets the role, and returns whether it has changed.
    pub(crate) fn set_holder_role(&mut self, role: HolderRole) -> bool {
        if role != HolderRole::Incomplete {
            self.holder_inputs.was_complete = true;
            self.all_mut().for_each(|layer| layer.holders.unconfirmed.clear());
        }
        let has_changed = replace(&mut self.holder_inputs.role, role) != role;
        if has_changed {
            self.mark_recorded_due();
        }
        has_changed
    }

    pub(crate) fn set_stored_holders(&mut self, stored: NameHolders) {
        let names = stored.difference(&self.holder_inputs.stored).map(|(_, name, _)| name.clone());
        self.mark_due(&names.collect::<Vec<_>>());
        self.holder_inputs.stored = stored;
    }

    pub(crate) fn set_reported_holders(&mut self, reported: Vec<NameHolders>) {
        if reported != self.holder_inputs.reported {
            let entries = reported.iter().chain(&self.holder_inputs.reported).flat_map(NameHolders::entries);
            self.mark_due(&entries.map(|(_, name, _)| name.clone()).collect::<Vec<_>>());
            self.holder_inputs.reported = reported;
        }
    }

    /// Decides all holders again if a hold has begun or ended, because that touches no DNSEndpoint.
    pub(super) fn follow_holds(&mut self, guard: GuardReader<'_>) {
        if replace(&mut self.holds_revision, guard.holds_revision()) != self.holds_revision {
            self.mark_recorded_due();
        }
    }

    pub(super) fn export_holders(&mut self) {
        if self.all_mut().fold(false, |any, layer| any | take(&mut layer.holders.has_changed)) {
            self.exported_holders = NameHolders::new(self.all().flat_map(|layer| {
                layer.holders.recorded.iter().map(|(name, namespace)| (layer.view_name(), name, namespace))
            }));
        }
    }

    fn mark_due(&mut self, names: &[OwnerName]) {
        self.all_mut().for_each(|layer| layer.holders.due.extend(names.iter().cloned()));
    }

    fn mark_recorded_due(&mut self) {
        self.all_mut().for_each(|layer| layer.holders.due.extend(layer.holders.recorded.keys().cloned()));
    }
}
