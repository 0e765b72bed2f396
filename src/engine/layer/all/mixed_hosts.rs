//! Exchanges the *mixed hosts*, which have both public and internal load balancers, with the state directory, other
//! replicas and linked sites. `layer/sharing/history.rs` has the rule.

use mcdns_dns::OwnerName;
use mcdns_model::{collections::SortedMap, holders::MixedHosts};

use super::Layers;
use crate::facts::Facts;

/// The mixed hosts of all views, as servers exchange them.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    exported: MixedHosts,
    /// Those that the leader of this site has stored.
    stored: MixedHosts,
    /// Those in the report of each other server site.
    reported: Vec<MixedHosts>,
}

impl Layers {
    /// Returns the mixed hosts as of the last step.
    pub(crate) fn mixed_hosts(&self) -> &MixedHosts {
        &self.mixed_hosts.exported
    }

    /// Restores the mixed hosts before the first step.
    pub(crate) fn recover_mixed_hosts(&mut self, saved: MixedHosts) {
        for layer in self.all_mut() {
            let in_view = saved.in_view(layer.view_name());
            layer.scope.history.recover(in_view.into_values());
        }
        self.mixed_hosts.exported = saved;
    }

    pub(crate) fn set_stored_mixed_hosts(&mut self, stored: &MixedHosts) {
        if self.mixed_hosts.stored == *stored {
            return;
        }
        for layer in self.all_mut() {
            let in_view = stored.in_view(layer.view_name());
            layer.scope.history.set_stored(in_view.into_values());
        }
        self.mixed_hosts.stored = stored.clone();
    }

    pub(crate) fn set_reported_mixed_hosts(&mut self, reported: &[MixedHosts]) {
        if self.mixed_hosts.reported == reported {
            return;
        }
        for layer in self.all_mut() {
            let in_view: Vec<_> = reported.iter().map(|site| site.in_view(layer.view_name())).collect();
            layer.scope.history.set_reported(in_view.into_iter().flat_map(SortedMap::into_values));
        }
        self.mixed_hosts.reported = reported.to_vec();
    }

    /// Call it after each step.
    pub(super) fn export_mixed_hosts(&mut self, facts: &Facts) {
        let mut has_changed = false;
        for layer in self.all_mut() {
            has_changed |= layer.scope.history.finish_step(facts);
        }
        if !has_changed {
            return;
        }
        let mut entries = Vec::new();
        for layer in self.all() {
            for (host, entry) in layer.scope.history.own() {
                let name = OwnerName::parse_host(host, true).ok();
                entries.extend(name.map(|name| (layer.view_name(), name, entry)));
            }
        }
        let exported = MixedHosts::new(entries.iter().map(|(view, name, entry)| (*view, name, *entry)));
        self.mixed_hosts.exported = exported;
    }
}
