//! Indexes the checks of members by what they depend on, so that a step reviews only those that it may have changed.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter::successors,
    sync::Arc,
};

use mcdns_dns::OwnerName;
use mcdns_model::{ClusterName, RecordId, collections::CollectBTree as _, traffic::Probe};
use mcdns_zone::Entry;

use crate::{facts::Facts, inspect::Inspector, layer::AffectedNames, update::NameChange};

/// Something that the result of a check depends on, besides its URL and the set of zones.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CheckInput {
    /// The result of a probe.
    Probe(Probe),
    /// The resolver's answer for a host name.
    HostName(Arc<str>),
    /// The content and the owner of a name in the zones.
    Name(OwnerName),
    /// The load balancers of a record, which can change while its names do not.
    Record(RecordId),
    /// Whether a wildcard answers for a name. That ends when any name at or below it appears.
    Coverage { name: OwnerName, is_covered: bool },
    /// Which services have level names. Those exist below the regions without being stored, and hide wildcards too.
    Levels,
}

/// The inputs of all checks, and the checks that await a review.
#[derive(Debug, Default)]
pub(super) struct CheckIndex {
    urls: BTreeMap<ClusterName, Arc<str>>,
    inputs: BTreeMap<ClusterName, BTreeSet<CheckInput>>,
    users: BTreeMap<CheckInput, BTreeSet<ClusterName>>,
    due: BTreeSet<ClusterName>,
    /// Whether the probes or the host names may have changed since [`CheckIndex::take_requests`].
    has_new_requests: bool,
    reviews: u64,
}

/// What the checks of all members need from the prober and the resolver.
#[derive(Default)]
pub(super) struct Requests {
    pub(super) probes: BTreeSet<Probe>,
    pub(super) host_names: BTreeSet<Arc<str>>,
}

impl CheckIndex {
    /// Notes the checks that were added, edited or removed. Call it whenever the clusters have been refreshed.
    pub(super) fn note_clusters(&mut self, facts: &Facts) {
        let urls = facts.cluster_states().filter_map(|(name, state)| Some((name, &state.check.as_ref()?.url)));
        let urls: BTreeMap<_, _> = urls.map(|(name, url)| (name.clone(), url.clone())).collect_btree();
        let changed = urls.keys().chain(self.urls.keys()).filter(|name| urls.get(*name) != self.urls.get(*name));
        self.due.extend(changed.cloned());
        self.urls = urls;
    }

    /// Notes that the zones may have changed, which concerns every check.
    pub(super) fn note_zones(&mut self) {
        self.due.extend(self.urls.keys().cloned());
    }

    /// Notes inputs that may have changed.
    pub(super) fn note(&mut self, inputs: impl IntoIterator<Item = CheckInput>) {
        if self.users.is_empty() {
            return;
        }
        for input in inputs {
            self.due.extend(self.users.get(&input).into_iter().flatten().cloned());
        }
    }

    /// Notes the names that may have a new owner, even if their content stays the same.
    pub(super) fn note_affected(&mut self, affected: &AffectedNames) {
        match affected {
            AffectedNames::All => self.note_zones(),
            AffectedNames::Names(names) => self.note(names.iter().cloned().map(CheckInput::Name)),
        }
    }

    /// Notes the changes of names that the snapshot of `inspector` has just received.
    pub(super) fn note_changes(&mut self, inspector: &Inspector<'_>, changes: &[NameChange]) {
        if self.users.is_empty() {
            return;
        }
        let has_levels = |entry: Option<&Entry>| entry.is_some_and(|entry| entry.climb.is_some());
        for change in changes {
            self.note([CheckInput::Name(change.owner.clone())]);
            if has_levels(change.before.as_ref()) != has_levels(change.after.as_ref()) {
                self.note([CheckInput::Levels]);
            }
            for name in successors(Some(change.owner.clone()), OwnerName::parent) {
                self.note_coverage(inspector, &name);
            }
        }
    }

    /// Notes the checks that have seen another coverage of a name than it has now.
    fn note_coverage(&mut self, inspector: &Inspector<'_>, name: &OwnerName) {
        for is_covered in [false, true] {
            let seen = CheckInput::Coverage { name: name.clone(), is_covered };
            if self.users.contains_key(&seen) && inspector.wildcard_over(name).is_some() != is_covered {
                self.note([seen]);
            }
        }
    }

    /// Takes the members whose check awaits a review, including those that have just lost it.
    pub(super) fn take_due(&mut self) -> BTreeSet<ClusterName> {
        std::mem::take(&mut self.due)
    }

    /// Stores what the review of a member's check has read.
    pub(super) fn set_inputs(&mut self, member: &ClusterName, inputs: BTreeSet<CheckInput>) {
        self.reviews += 1;
        let before = self.inputs.remove(member).unwrap_or_default();
        for input in before.difference(&inputs) {
            if self.users.get_mut(input).is_some_and(|users| users.remove(member) && users.is_empty()) {
                self.users.remove(input);
            }
        }
        for input in inputs.difference(&before) {
            self.users.entry(input.clone()).or_default().insert(member.clone());
        }
        let mut changed = before.symmetric_difference(&inputs);
        self.has_new_requests |= changed.any(|input| matches!(input, CheckInput::Probe(_) | CheckInput::HostName(_)));
        if !inputs.is_empty() {
            self.inputs.insert(member.clone(), inputs);
        }
    }

    /// Returns the probes and the host names of all checks, if they may have changed since the last call.
    pub(super) fn take_requests(&mut self) -> Option<Requests> {
        if !std::mem::take(&mut self.has_new_requests) {
            return None;
        }
        let mut requests = Requests::default();
        for input in self.users.keys() {
            match input {
                CheckInput::Probe(probe) => requests.probes.extend([probe.clone()]),
                CheckInput::HostName(host) => requests.host_names.extend([host.clone()]),
                CheckInput::Name(_) | CheckInput::Record(_) | CheckInput::Coverage { .. } | CheckInput::Levels => {}
            }
        }
        Some(requests)
    }

    pub(super) fn reviews(&self) -> u64 {
        self.reviews
    }
}
