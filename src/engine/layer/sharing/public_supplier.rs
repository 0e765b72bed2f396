//! Keeps a host public while its public load balancers have no address.
//!
//! A host may have public and internal load balancers, in two objects or in different clusters of one object. If the
//! public ones lose their addresses, the objects alone no longer show that they were public: they look like new ones that
//! wait for their first address, and those must not take an internal host out of service. So each server remembers the
//! object that has them, the *public supplier*, and exchanges it with the other servers.
//!
//! An object stops being the public supplier when it is deleted, or has private addresses in all its clusters. That is
//! how a host becomes internal. Each server sees those events itself, so it may adopt any other server's entry.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use mcdns_model::RecordId;

use super::candidate::Candidate;
use crate::layer::Context;

/// The public suppliers in one view, by host.
#[derive(Debug, Default)]
pub(in crate::layer) struct KnownSuppliers {
    own: BTreeMap<Arc<str>, RecordId>,
    /// Those that the leader of this site has stored, or that other sites report.
    of_others: BTreeMap<Arc<str>, BTreeSet<RecordId>>,
    has_changed: bool,
}

impl KnownSuppliers {
    /// Returns the objects that any server knows as the public supplier of a host.
    pub(super) fn of(&self, host: &str) -> Vec<&RecordId> {
        self.own.get(host).into_iter().chain(self.of_others.get(host).into_iter().flatten()).collect()
    }

    pub(super) fn set(&mut self, host: &Arc<str>, supplier: Option<&RecordId>) {
        let before = match supplier {
            Some(supplier) => self.own.insert(host.clone(), supplier.clone()),
            None => self.own.remove(host),
        };
        self.has_changed |= before.as_ref() != supplier;
    }

    pub(in crate::layer) fn own(&self) -> impl Iterator<Item = &RecordId> {
        self.own.values()
    }

    /// Returns whether this server's own entries have changed since the last call.
    pub(in crate::layer) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }

    pub(in crate::layer) fn recover(&mut self, saved: impl Iterator<Item = RecordId>) {
        self.own = saved.filter_map(|id| Some((id.host()?.clone(), id))).collect();
    }

    /// Replaces the entries of the other servers. Returns those that this server did not know.
    pub(in crate::layer) fn adopt(&mut self, entries: impl Iterator<Item = RecordId>) -> Vec<RecordId> {
        let mut of_others = BTreeMap::<Arc<str>, BTreeSet<RecordId>>::new();
        let mut new = Vec::new();
        for id in entries {
            let Some(host) = id.host().cloned() else { continue };
            if !self.of(&host).contains(&&id) {
                new.push(id.clone());
            }
            of_others.entry(host).or_default().insert(id);
        }
        self.of_others = of_others;
        new
    }
}

impl Context<'_> {
    /// Returns a `known` supplier of the holder whose public addresses may be in a member that has not been read.
    pub(super) fn unread_supplier<'k>(
        &self,
        candidates: &[Candidate<'_>],
        holder: &Arc<str>,
        known: &[&'k RecordId],
    ) -> Option<&'k RecordId> {
        if has_public_addresses(candidates, holder) {
            return None;
        }
        known.iter().copied().find(|id| id.name.namespace == *holder && self.facts.may_lack_targets(id))
    }
}

/// Marks the candidates that are `known` as the public supplier, unless they are now private in all their clusters.
pub(super) fn mark(candidates: &mut [Candidate<'_>], known: &[&RecordId]) {
    for one in candidates.iter_mut().filter(|one| known.contains(&one.id)) {
        let is_private =
            one.offers().filter(|offer| offer.export().is_placed).all(|offer| offer.addresses.are_private());
        one.is_public_supplier = !is_private;
    }
}

/// Returns `first`, the object that supplies the addresses, if it has been public and private addresses could replace
/// its own. Those of another object that has none yet may be private too.
pub(super) fn choose<'a>(candidates: &[Candidate<'a>], first: &Candidate<'a>) -> Option<&'a RecordId> {
    let public = first.public_families();
    let mut others = candidates.iter().filter(|one| one.namespace() == first.namespace() && one.id != first.id);
    let has_rival = others.any(|one| one.public_families().is_empty())
        || first.offers().any(|offer| offer.addresses.are_private() && public.displaces(offer.addresses));
    (first.was_public() || !public.is_empty() && has_rival).then_some(first.id)
}

/// Whether `first` is the public supplier, and its namespace has only private addresses left.
pub(super) fn has_lost_addresses(candidates: &[Candidate<'_>], first: &Candidate<'_>) -> bool {
    let of_holder = candidates.iter().filter(|one| one.namespace() == first.namespace());
    let mut existing = of_holder.flat_map(Candidate::offers).filter(|offer| offer.addresses.may_exist()).peekable();
    first.was_public() && existing.peek().is_some() && existing.all(|offer| offer.addresses.are_private())
}

fn has_public_addresses(candidates: &[Candidate<'_>], namespace: &Arc<str>) -> bool {
    candidates.iter().any(|one| one.namespace() == namespace && !one.public_families().is_empty())
}
