//! Exchanges the holders of names with the state directory, other replicas and linked sites, so that all servers agree.
//!
//! If several namespaces ask for a name, its *holder* is the one that keeps it. A *former holder* has just lost a name,
//! and may take it back. Each *layer*, the computed names of one view, decides and records its own holders. After each
//! batch of changes (*step*), those of all layers are *exported* into one value of limited size, which is stored and
//! sent to the other servers.

use std::mem::{replace, take};

use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Diagnostic, Reason, Severity},
    collections::SortedSet,
    holders::{FormerNameHolders, Holder, NameHolders},
};

use super::Layers;
use crate::{
    guard::GuardReader,
    layer::{HolderRole, claims::Claimant},
    store::Remote,
};

impl Layers {
    /// Returns the recorded holders as of the last step.
    pub(crate) fn holders(&self) -> &NameHolders {
        &self.exported_holders
    }

    /// Returns the former holders as of the last step.
    pub(crate) fn former_holders(&self) -> &FormerNameHolders {
        &self.exported_former_holders
    }

    /// Warns each namespace whose holders do not all fit into the exported form.
    pub(crate) fn holder_findings(&self) -> Vec<Diagnostic> {
        let mut findings = Vec::new();
        let mut warned = SortedSet::new();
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
                    finding
                        .with_subject(&record)
                        .help("ask the operators to resolve the other namespaces' `name-claimed` findings"),
                );
                warned.insert(namespace);
            }
        }
        findings
    }

    /// Whether every name still belongs to the namespace that had it when this server last knew all objects.
    pub(crate) fn are_owners_confirmed(&self) -> bool {
        self.holder_inputs.was_complete && self.all().all(|layer| layer.holders.unconfirmed.is_empty())
    }

    /// Restores the holders and the result of [`Layers::are_owners_confirmed`] before the first step.
    pub(crate) fn recover_holders(&mut self, holders: NameHolders, former: FormerNameHolders, are_confirmed: bool) {
        for layer in self.all_mut() {
            layer.holders.recorded = holders.in_view(layer.view_name());
            layer.scope.holders.clone_from(&layer.holders.recorded);
            for (name, entry) in former.in_view(layer.view_name()) {
                layer.holders.former.set(&name, Some(&entry));
            }
        }
        self.exported_holders = holders;
        self.exported_former_holders = former;
        self.holder_inputs.was_complete = are_confirmed;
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

    /// Sets whether this server has complete data, and whether it is the leader. Returns whether that has changed.
    pub(crate) fn set_holder_role(&mut self, role: HolderRole) -> bool {
        if role != HolderRole::Incomplete {
            self.holder_inputs.was_complete = true;
            self.all_mut().for_each(|layer| layer.holders.unconfirmed.clear());
        }
        let has_changed = replace(&mut self.holder_inputs.role, role) != role;
        if has_changed {
            self.mark_recorded_due();
            self.all_mut().for_each(|layer| layer.scope.history.mark_own_due());
        }
        has_changed
    }

    pub(crate) fn set_stored_holders(&mut self, holders: NameHolders, former: FormerNameHolders) {
        let inputs = &self.holder_inputs;
        let mut names = names_of(holders.difference(&inputs.stored));
        names.extend(names_of(former.difference(&inputs.stored_former)));
        self.mark_due(&names);
        self.holder_inputs.stored = holders;
        self.holder_inputs.stored_former = former;
    }

    pub(crate) fn set_reported_holders(&mut self, remote: &Remote) {
        let inputs = &self.holder_inputs;
        if remote.holders == inputs.reported && remote.former_holders == inputs.reported_former {
            return;
        }
        let mut names = names_of(remote.holders.iter().chain(&inputs.reported).flat_map(NameHolders::entries));
        names.extend(names_of(remote.former_holders.iter().flatten().flat_map(NameHolders::entries)));
        let had_older_site = inputs.has_older_site();
        self.mark_due(&names);
        self.holder_inputs.reported.clone_from(&remote.holders);
        self.holder_inputs.reported_former.clone_from(&remote.former_holders);
        if had_older_site != self.holder_inputs.has_older_site() {
            self.mark_recorded_due();
        }
    }

    /// Marks all holders for a new decision if the deletion guard has begun or ended a hold. A DNSEndpoint whose
    /// deletion is held does not change itself, so its lower precedence would otherwise be missed.
    pub(super) fn follow_holds(&mut self, guard: GuardReader<'_>) {
        if replace(&mut self.holds_revision, guard.holds_revision()) != self.holds_revision {
            self.mark_recorded_due();
        }
    }

    pub(super) fn export_holders(&mut self) {
        let mut has_changed = false;
        for layer in self.all_mut() {
            has_changed |= take(&mut layer.holders.has_changed);
        }
        if has_changed {
            self.exported_holders = NameHolders::new(self.all().flat_map(|layer| {
                layer.holders.recorded.iter().map(|(name, namespace)| (layer.view_name(), name, namespace))
            }));
            self.exported_former_holders = NameHolders::new(self.all().flat_map(|layer| {
                layer.holders.former.entries().iter().map(|(name, entry)| (layer.view_name(), name, entry))
            }));
        }
    }

    fn mark_due(&mut self, names: &[OwnerName]) {
        self.all_mut().for_each(|layer| layer.holders.due.extend(names.iter().cloned()));
    }

    /// Marks all names with a current or former holder for a new decision.
    pub(super) fn mark_recorded_due(&mut self) {
        for layer in self.all_mut() {
            let names = layer.holders.recorded.keys().chain(layer.holders.former.entries().keys());
            layer.holders.due.extend(names.cloned());
        }
    }
}

fn names_of<'a, H: Holder + 'a>(entries: impl Iterator<Item = (&'a str, &'a OwnerName, &'a H)>) -> Vec<OwnerName> {
    entries.map(|(_, name, _)| name.clone()).collect()
}
