//! Remembers the former targets of records, so that a publisher can tell outdated targets at a provider from unknown
//! ones.
//!
//! A publisher that has missed an edit may replace a record's former targets at the provider, but not targets that it
//! does not know.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    RecordId,
    collections::{CollectBTree as _, SortedMap},
    shared::{Recent, Shared},
    steering::Target,
};

use super::{compute::ComputedRecord, known_targets::with_addresses};
use crate::traffic::Evaluation;

/// The maximum number of former targets per record. The addresses of some load balancers change constantly.
const MAX_FORMER: usize = 64;

/// The targets that each record has had in any cluster, the most recent ones first.
#[derive(Debug, Default)]
pub(crate) struct TargetHistory {
    by_record: SortedMap<RecordId, Arc<[Target]>>,
    recent: Recent<Arc<[Target]>>,
    /// The last update, which usually applies to the next host name of the same object too.
    last: Option<Update>,
}

#[derive(Debug)]
struct Update {
    evaluation: Shared<Evaluation>,
    before: Option<Arc<[Target]>>,
    after: Option<Arc<[Target]>>,
}

impl TargetHistory {
    pub(super) fn note(&mut self, key: &RecordId, computed: &ComputedRecord) {
        let before = self.by_record.get(key).cloned();
        let after = match &self.last {
            Some(last) if last.evaluation.is_same_as(&computed.traffic) && last.before == before => last.after.clone(),
            _ => self.updated(key, computed),
        };
        if let Some(targets) = &after {
            self.by_record.insert(key.clone(), Arc::clone(targets));
        }
        self.last = key.host().is_some().then(|| Update { evaluation: computed.traffic.clone(), before, after });
    }

    /// Returns the new history of a record; `None` if it is unchanged.
    fn updated(&mut self, key: &RecordId, computed: &ComputedRecord) -> Option<Arc<[Target]>> {
        let known = self.by_record.get(key).map_or(&[][..], |targets| targets);
        let current = offered(computed);
        if known.len() <= current.len() + MAX_FORMER && known.iter().take(current.len()).eq(&current) {
            return None;
        }
        let former: Vec<_> = self.without(key, &current).take(MAX_FORMER).cloned().collect();
        let mut targets = current.into_iter().chain(former).collect();
        self.recent.share(&mut targets);
        Some(targets)
    }

    pub(super) fn forget(&mut self, key: &RecordId) {
        self.by_record.remove(key);
    }

    pub(super) fn retain(&mut self, exists: impl Fn(&RecordId) -> bool) {
        self.by_record.retain(|key, _| exists(key));
    }

    /// Whether the record has had a target since this server started.
    pub(crate) fn has_any(&self, key: &RecordId) -> bool {
        self.by_record.contains_key(key)
    }

    /// Returns the targets that the record no longer has in any cluster or pool.
    pub(crate) fn former(&self, key: &RecordId, computed: &ComputedRecord) -> BTreeSet<Target> {
        let pools = computed.traffic.general.pools.iter();
        let mut current = offered(computed);
        current.extend(pools.flat_map(|pool| &pool.targets).cloned().flat_map(with_addresses));
        self.without(key, &current).cloned().collect_btree()
    }

    fn without(&self, key: &RecordId, current: &BTreeSet<Target>) -> impl Iterator<Item = &Target> {
        self.by_record
            .get(key)
            .into_iter()
            .flat_map(|targets| targets.iter())
            .filter(|target| !current.contains(target))
    }
}

fn offered(computed: &ComputedRecord) -> BTreeSet<Target> {
    let all = computed.traffic.clusters.iter().map(|one| &one.load_balancer);
    all.flat_map(|one| one.addresses.iter().copied().map(Target::Address).chain(one.targets.iter().cloned()))
        .collect_btree()
}
