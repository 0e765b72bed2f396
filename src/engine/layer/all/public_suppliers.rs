//! Exchanges the *public suppliers*, the objects that keep private addresses out of their hosts, with the state
//! directory, other replicas and linked sites. `layer/sharing/public_supplier.rs` has the rule.

use std::mem::take;

use mcdns_dns::OwnerName;
use mcdns_model::{RecordId, holders::PublicSuppliers};

use super::Layers;

/// The public suppliers of all views, as servers exchange them.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    exported: PublicSuppliers,
    /// Those that the leader of this site has stored.
    stored: PublicSuppliers,
    /// Those in the report of each other server site.
    reported: Vec<PublicSuppliers>,
    /// Those that were adopted since the last step.
    new: Vec<RecordId>,
}

impl Layers {
    /// Returns the public suppliers as of the last step.
    pub(crate) fn public_suppliers(&self) -> &PublicSuppliers {
        &self.suppliers.exported
    }

    /// Restores the public suppliers before the first step.
    pub(crate) fn recover_public_suppliers(&mut self, saved: PublicSuppliers) {
        for layer in self.all_mut() {
            let in_view = saved.in_view(layer.view_name());
            layer.scope.public_suppliers.recover(in_view.into_values());
        }
        self.suppliers.exported = saved;
    }

    pub(crate) fn set_stored_suppliers(&mut self, stored: &PublicSuppliers) {
        if self.suppliers.stored != *stored {
            self.suppliers.stored = stored.clone();
            self.adopt_suppliers();
        }
    }

    pub(crate) fn set_reported_suppliers(&mut self, reported: &[PublicSuppliers]) {
        if self.suppliers.reported != reported {
            self.suppliers.reported = reported.to_vec();
            self.adopt_suppliers();
        }
    }

    /// Takes the records that other servers have named as public suppliers, and whose hosts must be decided again.
    pub(crate) fn take_new_suppliers(&mut self) -> Vec<RecordId> {
        take(&mut self.suppliers.new)
    }

    pub(super) fn export_public_suppliers(&mut self) {
        let mut has_changed = false;
        for layer in self.all_mut() {
            has_changed |= layer.scope.public_suppliers.take_changed();
        }
        if !has_changed {
            return;
        }
        let mut entries = Vec::new();
        for layer in self.all() {
            for id in layer.scope.public_suppliers.own() {
                let name = id.host().and_then(|host| OwnerName::parse_host(host, true).ok());
                entries.extend(name.map(|name| (layer.view_name(), name, id)));
            }
        }
        let exported = PublicSuppliers::new(entries.iter().map(|(view, name, id)| (*view, name, *id)));
        self.suppliers.exported = exported;
    }

    fn adopt_suppliers(&mut self) {
        let Exchange { stored, reported, new, .. } = &mut self.suppliers;
        for layer in [&mut self.union].into_iter().chain(&mut self.views) {
            let view = layer.view_name().to_owned();
            let entries = reported.iter().chain([&*stored]).flat_map(|all| all.in_view(&view).into_values());
            new.extend(layer.scope.public_suppliers.adopt(entries));
        }
    }
}
