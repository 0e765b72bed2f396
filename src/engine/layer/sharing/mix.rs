//! Finds out whether the objects that ask for a host name have public addresses, private ones, or both.

use mcdns_model::{ClusterName, LoadBalancerItem, shared::Shared};

use super::candidate::{AddressKinds, Families, has_pod_addresses};
use crate::store::{Discovered, Exported, ViewedModel};

/// The kinds of addresses that some objects have across all clusters.
#[derive(Clone, Copy, Default)]
pub(super) struct AddressMix {
    /// The families of the public addresses, except those of Pods.
    public: Families,
    private: Families,
    /// Whether some load balancer has only private addresses.
    pub(super) has_internal: bool,
    /// Whether some load balancer has no address yet, or a host name that no resolver has answered for.
    is_pending: bool,
}

/// The hosts of one Ingress usually have the same long list of addresses, so the last result is kept.
#[derive(Default)]
pub(super) struct MixCheck {
    /// The cluster and addresses of each export, and whether they are those of Pods.
    last_exports: Vec<(ClusterName, Shared<Vec<LoadBalancerItem>>, bool)>,
    last_mix: AddressMix,
}

impl AddressMix {
    pub(super) fn of<'a>(model: ViewedModel<'_>, objects: impl Iterator<Item = &'a Discovered>) -> Self {
        let mut mix = Self::default();
        for exported in objects.flat_map(placed_exports) {
            let kinds = AddressKinds::of_export(model, &exported.export);
            if !has_pod_addresses(exported) {
                mix.public = mix.public.union(kinds.public);
            }
            mix.private = mix.private.union(kinds.private);
            mix.has_internal |= kinds.are_private();
            mix.is_pending |= kinds.families.is_empty() || kinds.is_unread;
        }
        mix
    }

    pub(super) fn has_public(self) -> bool {
        !self.public.is_empty()
    }

    pub(super) fn has_both_kinds(self) -> bool {
        self.has_public() && !self.private.is_empty()
    }

    /// Whether all load balancers have addresses, and none is public.
    pub(super) fn is_all_private(self) -> bool {
        self.has_internal && !self.has_public() && !self.is_pending
    }
}

impl MixCheck {
    pub(super) fn of(&mut self, model: ViewedModel<'_>, object: &Discovered) -> AddressMix {
        let exports =
            || placed_exports(object).map(|one| (&one.export.cluster, &one.export.addresses, has_pod_addresses(one)));
        let last = self.last_exports.iter().map(|(cluster, items, are_pods)| (cluster, items, *are_pods));
        if !last.eq(exports()) {
            self.last_mix = AddressMix::of(model, std::iter::once(object));
            self.last_exports =
                exports().map(|(cluster, items, are_pods)| (cluster.clone(), items.clone(), are_pods)).collect();
        }
        self.last_mix
    }
}

fn placed_exports(object: &Discovered) -> impl Iterator<Item = &Exported> {
    object.exports().filter(|one| one.export.is_placed)
}
