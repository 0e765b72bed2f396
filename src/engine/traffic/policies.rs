//! Several TrafficPolicies may refer to one record. This file decides which of them applies (*governs* the record), and
//! finds the health that the leader has published in that policy's status.
//!
//! A policy is *held* if it is deleted, and only the deletion guard keeps it in effect. Another site's policy has no
//! status in this host, so its status comes from the *report* that a site's leader writes.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    NamespacedName, RecordId, Resource, ResourceKind, Scope, Timestamp,
    collections::{SortedMap, SortedSet},
    traffic::{Failback, HealthView, Policy, PolicyStatus, Pool},
};

use super::{Evaluator, Traffic};
use crate::facts::Facts;

/// The sort key of a policy: whether it is held, whether it lacks a creation time, that time, and its name. So existing
/// policies come before held ones, and within each group the oldest comes first.
type PolicyRank = (bool, bool, Option<Timestamp>, NamespacedName);

/// The policies, indexed by the records in [`Policy::records`], whether or not those records exist.
#[derive(Debug, Default)]
pub(super) struct Policies {
    by_record: SortedMap<RecordId, SortedSet<PolicyRank>>,
    indexed: SortedMap<NamespacedName, (PolicyRank, Arc<Policy>)>,
    /// See [`crate::PeerInputs::policy_statuses`].
    reported: SortedMap<NamespacedName, PolicyStatus>,
    /// The deleted policies that the deletion guard keeps in effect.
    pub(super) held: BTreeSet<NamespacedName>,
}

/// The policy that governs a record.
pub(super) struct GoverningPolicy<'a> {
    pub(super) name: &'a NamespacedName,
    pub(super) policy: &'a Arc<Policy>,
    pub(super) is_file: bool,
    /// Whether a leader publishes the record's health. False for a policy from a file, for a held policy, and for a
    /// policy at another site until the report has its status.
    pub(super) has_status: bool,
    /// The record's health, as the leader has published it.
    published: Option<&'a HealthView>,
}

impl GoverningPolicy<'_> {
    /// Returns the record's health as the leader has published it, as far as it applies to these pools.
    pub(super) fn published_view(&self, pools: &[Pool]) -> Option<HealthView> {
        let mut view = self.published?.clone();
        view.drop_reordered_delays(pools);
        Some(view)
    }
}

impl Policies {
    /// Returns the policies that refer to a record, the governing one first.
    pub(super) fn of(&self, record: &RecordId) -> impl Iterator<Item = &NamespacedName> + use<'_> {
        let ranks = if self.by_record.is_empty() { None } else { self.by_record.get(&record.without_host()) };
        ranks.into_iter().flatten().map(|(.., name)| name)
    }

    /// Whether any policy has an external target of this name.
    pub(super) fn has_external_target(&self, name: &str) -> bool {
        self.indexed.values().flat_map(|(_, policy)| &policy.external_targets).any(|target| *target.name == *name)
    }
}

impl Traffic {
    /// Returns the names of all policies.
    pub fn policy_names(&self) -> impl Iterator<Item = &NamespacedName> {
        self.policies.indexed.keys()
    }

    /// Returns the names of the policies with `failback: Manual`, here or at a linked server.
    pub fn manual_policies(&self) -> impl Iterator<Item = &NamespacedName> {
        let policies = self.policies.indexed.iter();
        let manual = policies.filter(|(name, (_, policy))| {
            policy.failover.failback == Failback::Manual || self.failbacks.is_manual_elsewhere(name)
        });
        manual.map(|(name, _)| name)
    }

    /// Notes that the conditions of the policies with [added fields](Policy::added_fields) may differ.
    pub(super) fn review_policies_with_added_fields(&mut self) {
        let policies = self.policies.indexed.iter().filter(|(_, (_, policy))| !policy.added_fields().is_empty());
        self.changes.policies.extend(policies.map(|(name, _)| name.clone()));
    }

    /// Returns the policy that governs a record.
    pub fn governing_policy(&self, record: &RecordId) -> Option<&NamespacedName> {
        self.policies.of(record).next()
    }

    /// Sets the status of a policy that has none in the host, from the site's report. It applies with the next update.
    pub(crate) fn set_reported_status(&mut self, name: NamespacedName, status: Option<PolicyStatus>) {
        self.note_changed(&ResourceKind::PolicyStatus.key(Scope::Host, &name));
        self.policies.reported.remove(&name);
        self.policies.reported.extend(status.map(|status| (name, status)));
    }

    /// Notes the policies whose hold has begun (true) or ended. It applies with the next update.
    pub(crate) fn set_held_policies(&mut self, changes: Vec<(NamespacedName, bool)>) {
        for (name, is_held) in changes {
            self.note_changed(&ResourceKind::TrafficPolicy.key(Scope::Host, &name));
            self.policies.held.remove(&name);
            self.policies.held.extend(is_held.then_some(name));
        }
    }

    /// Brings the index up to date with these policies in the model, and returns the records that they concern.
    pub(super) fn index_policies(&mut self, facts: &Facts, names: BTreeSet<NamespacedName>) -> Vec<RecordId> {
        let old = names.iter().filter_map(|name| Some(&self.policies.indexed.get(name)?.1));
        let concerned = old.chain(names.iter().filter_map(|name| facts.policy(name))).flat_map(|one| one.records());
        let winners: SortedMap<_, _> =
            concerned.map(|key| (key.clone(), self.governing_policy(&key).cloned())).collect();
        for name in names {
            self.index_policy(facts, &name);
            self.changes.policies.insert(name);
        }
        for (record, winner) in &winners {
            self.failbacks.note_record(record);
            // The statuses of the losing policies name the governing one, so they change only when it does.
            if self.governing_policy(record) != winner.as_ref() {
                self.changes.policies.extend(self.policies.of(record).cloned());
            }
        }
        winners.keys().flat_map(|record| facts.model().records_of(record)).collect()
    }

    fn index_policy(&mut self, facts: &Facts, name: &NamespacedName) {
        let is_held = self.policies.held.contains(name);
        let current = facts.policy_with_object(name).map(|(object, policy)| {
            ((is_held, object.created.is_none(), object.created, name.clone()), policy.clone())
        });
        let Policies { by_record, indexed, .. } = &mut self.policies;
        let digest =
            |entry: Option<&(PolicyRank, Arc<Policy>)>| entry.map_or(0, |(_, one)| one.client_rules.matches_digest());
        self.changes.networks |= digest(indexed.get(name)) != digest(current.as_ref());
        let versions = [indexed.get(name), current.as_ref()].map(|entry| entry.map(|(_, policy)| policy));
        if versions[0] != versions[1] {
            let workloads = versions.into_iter().flatten().flat_map(|policy| policy.records());
            self.changes.edits.extend(workloads.map(|workload| (workload, name.clone())));
        }
        if let Some((rank, policy)) = indexed.remove(name) {
            for record in policy.records() {
                if by_record.get_mut(&record).is_some_and(|ranks| ranks.remove(&rank) && ranks.is_empty()) {
                    by_record.remove(&record);
                }
            }
        }
        if let Some((rank, policy)) = current {
            for record in policy.records() {
                by_record.entry(record).or_default().insert(rank.clone());
            }
            indexed.insert(name.clone(), (rank, policy));
        }
    }
}

impl<'a> Evaluator<'a> {
    pub(super) fn governing(&self, record: &RecordId) -> Option<GoverningPolicy<'a>> {
        let name = self.traffic.policies.of(record).next()?;
        let (object, policy) = self.facts.policy_with_object(name)?;
        let status = match self.model.resource(ResourceKind::PolicyStatus, &Scope::Host, name) {
            Some((_, Resource::PolicyStatus(status))) if !object.is_remote() => Some(&**status),
            _ => self.traffic.policies.reported.get(name),
        };
        let has_status = object.origin.is_none() && (status.is_some() || !object.is_remote());
        let leader_status = if has_status { status } else { None };
        let published = leader_status.and_then(|status| {
            let in_view = self.model.view.as_ref().and_then(|view| status.views.get(&view.name));
            let records = in_view.unwrap_or(&status.records);
            // The leader writes the records in order, but nothing enforces that.
            let sorted = records.binary_search_by(|one| one.record.cmp(record)).ok();
            let index = sorted.or_else(|| records.iter().position(|one| one.record == *record));
            index.map(|index| &records[index].view)
        });
        // An older CRD drops `status.views`. This server then decides itself, starting from the tiers in
        // `status.records`, which cover all views together.
        let lacks_view =
            status.zip(self.model.view.as_ref()).is_some_and(|(all, view)| !all.views.contains_key(&view.name));
        // This server also decides for a held policy, whose status can no longer be written.
        let has_status = has_status && !lacks_view && !self.traffic.policies.held.contains(name);
        Some(GoverningPolicy { name, policy, is_file: object.origin.is_some(), has_status, published })
    }
}
