//! Remembers whether a host name (*host*) with both public and internal load balancers is public or internal.
//!
//! The objects of such a *mixed host* look the same whether a public host has gained an internal load balancer, or the
//! reverse. In the first case, the private addresses must stay out. In the second, removing them would send all traffic
//! to one cluster. So a server that sees a public address appear at a host with only private ones records the host as
//! *internal*, and its private addresses stay. Every other mixed host is public, and is recorded with its
//! [public supplier](super::public_supplier).
//!
//! Servers store and exchange these *entries*. A server that has missed the change takes the host for public, so an
//! internal entry takes precedence, except that replicas follow their leader. Each server sees for itself when an entry
//! no longer applies, so it may adopt any other server's.

use std::{collections::BTreeSet, mem::take, sync::Arc};

use mcdns_model::{RecordId, Timestamp, collections::SortedMap, holders::MixedHost};

use super::mix::AddressMix;
use crate::{
    facts::Facts,
    layer::{HolderRole, former_holders::RETURN_SECONDS, recompute::StepInputs},
};

/// What a server knows about the hosts of one view.
#[derive(Debug, Default)]
pub(in crate::layer) struct HostHistory {
    own: SortedMap<Arc<str>, MixedHost>,
    /// The entries that the leader of this site has stored.
    stored: SortedMap<Arc<str>, MixedHost>,
    /// The entries of the other sites.
    reported: SortedMap<Arc<str>, Vec<MixedHost>>,
    /// The hosts that have only private addresses, each with its namespace. Servers do not exchange these, because an
    /// internal zone has too many.
    private: SortedMap<Arc<str>, Arc<str>>,
    /// The hosts that were recently public and mixed, each with the end of [`RETURN_SECONDS`]. Until then they
    /// count as public, so that a prune of the public object does not make them internal.
    public_until: SortedMap<Arc<str>, Timestamp>,
    /// Whether the previous step lacked the objects of some cluster.
    had_unknown_lists: bool,
    /// The hosts to decide again although their objects may be unchanged.
    due: BTreeSet<Arc<str>>,
    has_changed: bool,
}

/// What is known about one host before it is decided.
pub(super) struct Past<'a> {
    /// The entries of all servers that count.
    entries: Vec<&'a MixedHost>,
    /// The namespace that served the host with only private addresses until now.
    private_in: Option<&'a Arc<str>>,
    /// Whether this server knows all objects.
    is_complete: bool,
}

/// What a decision about a host leaves to remember.
#[derive(Default)]
pub(super) enum Observed {
    Mixed(MixedHost),
    /// This namespace serves it with only private addresses.
    Private(Arc<str>),
    /// No address is public, but some are missing. A host that was private remains so.
    Pending,
    /// The host is public or deleted, or views decide about its addresses.
    #[default]
    Nothing,
}

impl Observed {
    /// Describes a host of this namespace that needs no entry.
    pub(super) fn of(mix: AddressMix, namespace: &Arc<str>) -> Self {
        if mix.has_public() {
            Self::Nothing
        } else if mix.is_all_private() {
            Self::Private(namespace.clone())
        } else {
            Self::Pending
        }
    }
}

impl<'a> Past<'a> {
    pub(super) fn has_entries(&self) -> bool {
        !self.entries.is_empty()
    }

    /// Returns the objects that any server knows as the host's public supplier.
    pub(super) fn public_suppliers(&self) -> Vec<&'a RecordId> {
        self.entries.iter().copied().filter_map(MixedHost::public_supplier).collect()
    }

    /// Whether the host had private addresses in this namespace before it had public ones. `mix` has its current ones.
    pub(super) fn was_private_first(&self, namespace: &Arc<str>, mix: AddressMix) -> bool {
        let is_internal =
            |entry: &&MixedHost| matches!(entry, MixedHost::Internal(id) if id.name.namespace == *namespace);
        if self.entries.iter().any(is_internal) {
            return !mix.is_all_private() || !self.is_complete;
        }
        mix.has_public() && self.private_in == Some(namespace)
    }

    /// Whether the private addresses of an internal host may be in a cluster that has not been read.
    pub(super) fn may_lack_addresses(&self) -> bool {
        !self.is_complete
    }
}

impl HostHistory {
    pub(super) fn past(&self, host: &str, step: &StepInputs<'_>) -> Past<'_> {
        let role = step.holders.role;
        let stored = self.stored.get(host);
        let is_public_at_leader = role != HolderRole::Leader && matches!(stored, Some(MixedHost::Public(_)));
        let own = self.own.get(host).filter(|own| !is_public_at_leader || own.public_supplier().is_some());
        let reported = self.reported.get(host).into_iter().flatten();

        // While objects are missing, a public address that appears may only have been unread.
        let was_complete = step.holders.was_complete && !self.had_unknown_lists;
        let was_public = self.public_until.get(host).is_some_and(|until| is_ahead(*until, step.facts));
        let is_private_certain = was_complete && !was_public && !is_public_at_leader;
        Past {
            entries: own.into_iter().chain(stored).chain(reported).collect(),
            private_in: if is_private_certain { self.private.get(host) } else { None },
            is_complete: step.is_complete(),
        }
    }

    pub(super) fn note(&mut self, host: &Arc<str>, observed: Observed, now: Option<Timestamp>) {
        match &observed {
            Observed::Private(namespace) => {
                self.private.insert(host.clone(), namespace.clone());
            }
            Observed::Mixed(_) | Observed::Nothing => {
                self.private.remove(host);
            }
            Observed::Pending => {}
        }
        if let Observed::Mixed(entry) = observed {
            self.has_changed |= self.own.insert(host.clone(), entry.clone()) != Some(entry);
        } else if let Some(ended) = self.own.remove(host) {
            self.has_changed = true;
            if let (MixedHost::Public(_), Some(now)) = (ended, now) {
                self.public_until.insert(host.clone(), now.plus_seconds(RETURN_SECONDS));
            }
        }
    }

    /// Returns the hosts to decide again. A rebuild does not list the deleted hosts, so all known ones are due then.
    pub(super) fn take_due(&mut self, step: &StepInputs<'_>) -> BTreeSet<Arc<str>> {
        if step.is_rebuild {
            self.mark_own_due();
            self.due.extend(self.private.keys().cloned());
        }
        take(&mut self.due)
    }

    pub(in crate::layer) fn mark_own_due(&mut self) {
        self.due.extend(self.own.keys().cloned());
    }

    /// Returns whether this server's own entries have changed in the step.
    pub(in crate::layer) fn finish_step(&mut self, facts: &Facts) -> bool {
        self.had_unknown_lists = facts.unknown_lists().next().is_some();
        if self.has_changed {
            self.public_until.retain(|_, until| is_ahead(*until, facts));
        }
        take(&mut self.has_changed)
    }

    pub(in crate::layer) fn own(&self) -> &SortedMap<Arc<str>, MixedHost> {
        &self.own
    }

    pub(in crate::layer) fn recover(&mut self, saved: impl Iterator<Item = MixedHost>) {
        self.own = with_hosts(saved).collect();
    }

    pub(in crate::layer) fn set_stored(&mut self, entries: impl Iterator<Item = MixedHost>) {
        let stored = with_hosts(entries).collect();
        self.due.extend(changed_hosts(&self.stored, &stored));
        self.stored = stored;
    }

    pub(in crate::layer) fn set_reported(&mut self, entries: impl Iterator<Item = MixedHost>) {
        let mut reported = SortedMap::<Arc<str>, Vec<MixedHost>>::new();
        for (host, entry) in with_hosts(entries) {
            reported.entry(host).or_default().push(entry);
        }
        self.due.extend(changed_hosts(&self.reported, &reported));
        self.reported = reported;
    }
}

fn is_ahead(deadline: Timestamp, facts: &Facts) -> bool {
    facts.now().is_some_and(|now| now < deadline)
}

fn with_hosts(entries: impl Iterator<Item = MixedHost>) -> impl Iterator<Item = (Arc<str>, MixedHost)> {
    entries.filter_map(|entry| Some((entry.object().host()?.clone(), entry)))
}

/// Returns the hosts whose values are new or different in `after`.
fn changed_hosts<'a, V: PartialEq>(
    before: &'a SortedMap<Arc<str>, V>,
    after: &'a SortedMap<Arc<str>, V>,
) -> impl Iterator<Item = Arc<str>> {
    after.iter().filter(|(host, value)| before.get(*host) != Some(value)).map(|(host, _)| host.clone())
}
