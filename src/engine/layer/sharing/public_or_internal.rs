//! Decides whether a host name (*host*) is public or internal, and serves it accordingly.
//!
//! A public host leaves its private addresses out. An internal one, which [had them first](super::history), treats both
//! kinds alike, so that a new public load balancer removes no other cluster from the answer.

use mcdns_model::holders::MixedHost;

use super::{
    Host, HostCandidates,
    addresses::Suppliers,
    candidate::Families,
    first_supplier,
    history::{Observed, Past},
    mix::AddressMix,
    public_supplier,
};
use crate::{layer::Context, store::SharedHost};

impl Context<'_> {
    /// Returns how the host is served, and what must be remembered of it.
    pub(super) fn serve_public_or_internal(
        &self,
        host: &Host<'_, '_>,
        past: &Past<'_>,
    ) -> Option<(SharedHost, Observed)> {
        if !self.gives_all_addresses_to_public_clients() {
            return Some((self.serve_both_kinds(host)?, Observed::Nothing));
        }
        let of_holder = host.in_view.iter().filter(|(id, _)| id.name.namespace == *host.holder());
        let mix = AddressMix::of(self.model, of_holder.map(|(_, object)| *object));
        self.serve_internal(host, past, mix).or_else(|| self.serve_public(host, past, mix))
    }

    /// Serves a host that had private addresses first. Returns `None` if it had not, or if it has moved to public ones.
    fn serve_internal(&self, host: &Host<'_, '_>, past: &Past<'_>, mix: AddressMix) -> Option<(SharedHost, Observed)> {
        if !past.was_private_first(host.holder(), mix) {
            return None;
        }
        let shared = self.serve_both_kinds(host)?;
        let used = AddressMix::of(self.model, std::iter::once(&shared.pooled));
        if !used.has_internal && !past.may_lack_addresses() && self.prefers_public(host) {
            return None;
        }
        Some((shared, Observed::Mixed(MixedHost::Internal(host.oldest.0.clone()))))
    }

    /// Whether the host would have only public load balancers if all of them could serve. A public one that stands in
    /// during an outage does not make the host public.
    fn prefers_public(&self, host: &Host<'_, '_>) -> bool {
        let candidates = self.candidates(host, true);
        let oldest = candidates.iter().find(|one| one.namespace() == host.holder());
        oldest.is_some_and(|oldest| Suppliers::new(&candidates, oldest, Families::default()).prefers_public())
    }

    /// Serves a host without its private addresses, if it has or had public ones.
    fn serve_public(&self, host: &Host<'_, '_>, past: &Past<'_>, mix: AddressMix) -> Option<(SharedHost, Observed)> {
        let known = past.public_suppliers();
        let mut candidates = self.candidates(host, true);
        public_supplier::mark(&mut candidates, &known);
        let unread = self.unread_supplier(&candidates, host.holder(), &known);
        let first = first_supplier(&candidates, host.holder())?;
        let public = if unread.is_some() { Families::BOTH } else { Families::default() };
        let mut shared =
            self.serve_candidates(HostCandidates { public, ..HostCandidates::new(host, &candidates) }, first)?;
        if public_supplier::has_lost_addresses(&candidates, first) {
            shared.lost_public_supplier = Some(first.id.clone());
        }
        let observed = match public_supplier::choose(&candidates, first).or(unread) {
            Some(supplier) => Observed::Mixed(MixedHost::Public(supplier.clone())),
            None => Observed::of(mix, host.holder()),
        };
        Some((shared, observed))
    }

    /// Serves a host without regard to whether its addresses are public or private.
    fn serve_both_kinds(&self, host: &Host<'_, '_>) -> Option<SharedHost> {
        let candidates = self.candidates(host, false);
        let first = first_supplier(&candidates, host.holder())?;
        self.serve_candidates(HostCandidates::new(host, &candidates), first)
    }
}
