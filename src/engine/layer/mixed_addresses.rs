//! Warns of a name whose answers can have both public and private addresses.
//!
//! A public [host](super::sharing) leaves its private addresses out, but an internal one keeps them. So do the names of a
//! service and those of a record object: clusters also use them to find each other, and nothing shows whether their
//! clients can reach both kinds. The operator decides with a view.

use mcdns_model::{
    check::{Finding, Reason, Severity},
    command, help,
    traffic::Pool,
    view::{AddressRange, View, is_private},
};

use super::{Context, compute::ComputedRecord, sharing::is_public};

impl Context<'_> {
    /// Returns a warning if public clients may get private addresses in place of public ones, now or after a failover.
    pub(super) fn mixed_address_finding(&self, computed: &ComputedRecord) -> Option<Finding> {
        if !self.gives_all_addresses_to_public_clients() {
            return None;
        }
        let name = &computed.claims.first()?.name;
        // External targets do not count, because a user has chosen them.
        let clusters = computed.traffic.general.pools.iter().filter(|pool| !pool.is_external);
        if !clusters.clone().any(has_private) {
            return None;
        }
        let public: Vec<_> = clusters.clone().filter(|pool| is_public(pool.each_address())).map(Pool::label).collect();
        let private: Vec<_> = clusters.filter(|pool| has_private(pool)).map(Pool::label).collect();
        if public.is_empty() {
            return None;
        }
        let message =
            format!("{name} has public addresses in {} and private ones in {}", public.join(", "), private.join(", "));
        let fix = if private.iter().all(|cluster| public.contains(cluster)) {
            "one load balancer lists both kinds; make it list only one, at Hetzner with the Service annotation \
             load-balancer.hetzner.cloud/disable-private-ingress: \"true\""
                .into()
        } else {
            help!(
                "correct the wrong load balancer, or finish the move; until then, {} moves a cluster's traffic",
                command!("mcdns drain CLUSTER --namespace NAMESPACE --record WORKLOAD")
            )
        };
        let help = help!(
            "{}; or serve a view whose `addresses` are those that your clients can reach: [private], [public] or \
             [private, public]",
            fix
        );
        Some(Finding::new(Reason::MixedAddresses, message).with_severity(Severity::Warning).help(help))
    }

    /// False if the settings of views already decide who gets private addresses.
    pub(super) fn gives_all_addresses_to_public_clients(&self) -> bool {
        match self.model.view {
            Some(view) => view.addresses.is_none() && !has_only_private_clients(view) && !self.has_public_view,
            // An agent does not know the views of its servers.
            None => !self.traffic.has_views() && !self.model.reported.is_agent(),
        }
    }
}

fn has_private(pool: &Pool) -> bool {
    pool.each_address().any(is_private)
}

fn has_only_private_clients(view: &View) -> bool {
    view.clients.as_ref().is_some_and(|ranges| ranges.iter().all(|range| AddressRange::Private.covers(range)))
}

pub(super) fn has_only_public_addresses(view: &View) -> bool {
    view.addresses.as_ref().is_some_and(|ranges| ranges.iter().all(|range| AddressRange::Public.covers(range)))
}
