//! Decides whether a new policy, or an edit of one, is refused.
//!
//! The aim is that a typo does not move traffic. An edit is refused if it adds a reference (to a cluster, a region, a
//! label or a workload) that matches nothing, and also drops a pool or a *target*, which here means an entry of
//! `targetRefs`. A pool is dropped if no reference selects it any longer, or if it had traffic with all pools healthy
//! and would get none. An example is changing the first tier from `tokyo-1` to `tokio-1`. An edit is also refused if it
//! adds a client rule that selects no pool.
//!
//! A new policy is refused if a reference to pools matches nothing, and a pool that no reference selects would lose its
//! traffic.
//!
//! A cluster or workload that has not been read may still exist, so dropping such a possible pool or target counts too.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{
    ClusterName, LabelOperator, LabelSelector, RecordId,
    check::{Finding, Reason},
    collections::{CollectBTree as _, SortedSet},
    level_label,
    member::Health,
    traffic::{ClientRule, ExternalTarget, Policy, Weights},
};

use super::{
    Inspector,
    policy_references::{List, Reference, Referent, references},
};
use crate::{ClusterState, adapters::Workload, store::Lookup};

/// The name shown in messages for a possible pool that no reference names.
const UNNAMED: &str = "a pool that has not been read";

/// Two versions of a policy, and what is known about the things that they refer to.
struct Edit<'a> {
    inspector: Inspector<'a>,
    before: &'a Policy,
    after: &'a Policy,
    /// Whether clusters may exist that this server does not know of. If so, any cluster may have unknown objects too.
    may_lack_clusters: bool,
}

/// What one version of a policy does with a pool.
#[derive(Clone, Copy)]
struct PoolRole {
    /// Whether a tier, a client rule or an entry of the weights other than `*` selects it.
    is_selected: bool,
    /// The client rules that select the pool, as a bit set. Rules are matched by name across the two versions, and
    /// bit n stands for rule n of the new version.
    rules: u64,
    /// Its tier, and whether its weight is 0. While all pools are healthy, those with the lowest rank get the traffic.
    rank: (usize, bool),
}

/// The role of a pool before and after the edit. An external target has no role in a version that lacks it.
#[derive(Clone, Copy)]
struct RoleChange<'a> {
    pool: &'a str,
    before: Option<PoolRole>,
    after: Option<PoolRole>,
}

/// The pools of one record.
#[derive(Default)]
struct Pools<'a> {
    known: Vec<RoleChange<'a>>,
    /// Pools that may exist in sources that have not been read.
    possible: Vec<RoleChange<'a>>,
}

impl Inspector<'_> {
    /// Returns the error for an edit of a policy that must be refused. `are_read` says whether all sources have been
    /// read. If it is false, any cluster or workload may exist.
    pub fn refusal_of_edit(&self, before: &Policy, after: &Policy, are_read: bool) -> Option<Finding> {
        let edit = Edit { inspector: *self, before, after, may_lack_clusters: self.may_lack_clusters(are_read) };
        edit.refusal_of_reference().or_else(|| edit.refusal_of_rule())
    }

    /// Returns the error for a new policy that must be refused. `are_read` is as for [`Self::refusal_of_edit`].
    pub fn refusal_of_new_policy(&self, policy: &Policy, are_read: bool) -> Option<Finding> {
        let unmatched = self.unmatched_pool_references(policy);
        let first = *unmatched.first()?;
        let before = Policy { targets: policy.targets.clone(), ..Policy::default() };
        let may_lack_clusters = self.may_lack_clusters(are_read);
        let edit = Edit { inspector: *self, before: &before, after: policy, may_lack_clusters };
        let loss = edit.lost_pool(&unmatched, Pools::loss_of_unselected)?;
        let message = format!("{}, and the policy {loss}, which it does not name", first.describe_unknown());
        let help = format!(
            "correct the reference, or name every cluster of the workload if it is intended; {}",
            self.known_names(policy).suggest(first.referent)
        );
        Some(Finding::new(Reason::UnknownReplacement, message).field(first.field()).help(help))
    }

    /// Whether every cluster, region and selector that a policy refers to has a match.
    pub fn knows_pools_of(&self, policy: &Policy) -> bool {
        self.unmatched_pool_references(policy).is_empty()
    }

    fn unmatched_pool_references<'p>(&self, policy: &'p Policy) -> Vec<Reference<'p>> {
        let mut unmatched: Vec<_> = references(policy).filter(|one| one.list != List::Targets).collect();
        if !unmatched.is_empty() {
            let known = self.known_names(policy);
            unmatched.retain(|one| !known.contains(one.referent));
        }
        unmatched
    }

    /// Whether clusters may exist that this server does not know of.
    pub(super) fn may_lack_clusters(&self, are_read: bool) -> bool {
        !are_read || self.facts.unknown_lists().any(|list| list.member().is_none())
    }
}

impl<'a> Edit<'a> {
    fn refusal_of_reference(&self) -> Option<Finding> {
        let mut added = self.added_references();
        if added.is_empty() {
            return None;
        }
        let known = self.inspector.known_names(self.after);
        added.retain(|one| !known.contains(one.referent));
        let unmatched = *added.first()?;
        let loss = self.lost_target().or_else(|| self.lost_pool(&added, Pools::loss))?;
        let message = format!("{}, and the edit {loss}", unmatched.describe_unknown());
        let help = format!(
            "correct the reference, or add it in a separate edit if it is intended; {}",
            known.suggest(unmatched.referent)
        );
        Some(Finding::new(Reason::UnknownReplacement, message).field(unmatched.field()).help(help))
    }

    /// Returns the error for a client rule that selects no pool of the policy's records, if the rule is new, has
    /// another `to`, or has changed to `whenDown: Stay`.
    fn refusal_of_rule(&self) -> Option<Finding> {
        let is_added = |rule: &ClientRule| {
            let old = self.before.client_rules.iter().find(|old| old.name == rule.name);
            old.is_none_or(|old| old.to != rule.to || rule.is_strict() && !old.is_strict())
        };
        let mut added = self.after.client_rules.iter().enumerate().filter(|(_, rule)| is_added(rule)).peekable();
        added.peek()?;
        let mut pools = self.external_pools();
        let mut may_have_pools = false;
        for target in &self.after.targets {
            may_have_pools |= self.may_be_unread(target);
            let records: Vec<_> = self.inspector.records_of_target(target).collect();
            let workloads = records.iter().filter_map(|record| self.inspector.layer.model().workload(record));
            pools.extend(workloads.flat_map(|workload| self.pools_of(Some(workload)).known));
        }
        // Before the workload is deployed, no client can lose it.
        if pools.is_empty() && !may_have_pools {
            return None;
        }
        let selecting = pools.iter().filter_map(|one| one.after).fold(0, |rules, role| rules | role.rules);
        let (index, rule) = added.find(|(index, _)| selecting & (1 << index) == 0)?;
        let message = format!("rule {} selects no pool of the policy's workloads", rule.name);
        let help = "correct it, or deploy the workload there first; the edit takes effect once the rule selects a pool";
        Some(
            Finding::new(Reason::UnknownReplacement, message).field(format!("spec.clientRules[{index}].to")).help(help),
        )
    }

    /// Returns the references that are new in their part of the policy. A reference to an external target counts as new
    /// too, because the edit may have renamed the target.
    fn added_references(&self) -> Vec<Reference<'a>> {
        let identity = |one: Reference<'a>| (one.referent, one.list);
        let old: SortedSet<_> = references(self.before).map(identity).collect();
        let was_external = |referent| self.before.external_targets.iter().any(|target| refers_to(referent, target));
        references(self.after).filter(|one| !old.contains(&identity(*one)) || was_external(one.referent)).collect()
    }

    /// Describes the first target that the policy no longer covers.
    fn lost_target(&self) -> Option<String> {
        let kept: BTreeSet<_> = self.after.records().collect_btree();
        let is_lost = |target: &&RecordId| {
            let mut dropped = Policy::selected_by(target).filter(|one| !kept.contains(one));
            dropped.any(|one| self.has_records(&one) || self.may_be_unread(&one))
        };
        self.before.targets.iter().find(is_lost).map(|target| format!("drops {target}"))
    }

    /// Whether any record exists for `key`, which identifies a record object or a whole workload.
    fn has_records(&self, key: &RecordId) -> bool {
        let layer = self.inspector.layer;
        layer.model().records_of(key).any(|record| layer.records().contains_key(&record))
    }

    /// Whether a target may exist in a source that has not been read.
    fn may_be_unread(&self, target: &RecordId) -> bool {
        let facts = self.inspector.facts;
        self.may_lack_clusters
            || target.workload().is_some_and(|workload| {
                facts.may_lack_targets(target) || facts.unread_workloads().any(|unread| unread == workload)
            })
    }

    /// Describes the first loss that `loss` finds among the pools of any record.
    fn lost_pool(&self, unmatched: &[Reference<'a>], loss: fn(&Pools<'a>) -> Option<String>) -> Option<String> {
        let external = self.external_pools();
        let unlisted = self.pools_of_unlisted_clusters(unmatched);
        let loss_in = |workload: Option<Workload<'a>>| {
            let mut pools = self.pools_of(workload);
            pools.known.extend(&external);
            pools.possible.extend(&unlisted);
            loss(&pools)
        };
        self.before.targets.iter().find_map(|target| {
            let records: Vec<_> = self.inspector.records_of_target(target).collect();
            if records.is_empty() && self.may_be_unread(target) {
                return loss_in(None);
            }
            let model = self.inspector.layer.model();
            records.iter().find_map(|record| loss_in(Some(model.workload(record)?)))
        })
    }

    /// Returns the pools of a workload, or with `None`, those that an unread workload may have.
    fn pools_of(&self, workload: Option<Workload<'a>>) -> Pools<'a> {
        let facts = self.inspector.facts;
        let placement = workload.and_then(Workload::placement);
        let mut pools = Pools::default();
        for (name, state) in &facts.clusters().states {
            if !state.is_placed(name, placement.as_ref()) {
                continue;
            }
            let list = match workload.map_or(Lookup::Unread, |workload| workload.export_in(name)) {
                Lookup::Found(export) if export.is_placed => &mut pools.known,
                Lookup::Unread => &mut pools.possible,
                Lookup::Absent if self.may_lack_objects_in(name) => &mut pools.possible,
                Lookup::Found(_) | Lookup::Absent => continue,
            };
            list.push(self.change_of_cluster(name, state.locality.region.as_deref(), Some(&state.fact().labels)));
            pools.possible.extend(self.changes_in_unknown_region(name, state));
        }
        for export in workload.into_iter().flat_map(Workload::stored_exports).map(|one| &one.export) {
            let Some(outside) = &export.outside else { continue };
            let region = outside.region.as_deref().and_then(level_label);
            pools.known.push(self.change_of_cluster(&export.cluster, region.as_deref(), None));
        }
        pools
    }

    fn may_lack_objects_in(&self, cluster: &ClusterName) -> bool {
        self.may_lack_clusters || self.inspector.facts.unknown_lists().any(|list| list.member() == Some(cluster))
    }

    /// An unready cluster may not report its region, so it may be in any region that the previous version names.
    fn changes_in_unknown_region(&self, name: &'a str, state: &ClusterState) -> Vec<RoleChange<'a>> {
        if state.health == Health::Ready || state.locality.region.is_some() {
            return Vec::new();
        }
        let regions = self.before.failover.tiers.iter().flat_map(|tier| &tier.regions);
        regions.map(|region| self.change_of_cluster(name, Some(region), Some(&state.fact().labels))).collect()
    }

    /// Returns the external targets of both versions.
    fn external_pools(&self) -> Vec<RoleChange<'a>> {
        let role = |policy: &Policy, name: &str| {
            let target = policy.external_targets.iter().find(|target| *target.name == *name)?;
            let region = target.region.as_deref().and_then(level_label);
            let weight = policy.weights.as_ref().map(|weights| weights.of_external(target));
            Some(self.role(policy, name, region.as_deref(), None, weight))
        };
        let targets = self.before.external_targets.iter().chain(&self.after.external_targets);
        let mut names: BTreeSet<&str> = targets.map(|target| &*target.name).collect_btree();
        names.retain(|name| !self.inspector.facts.clusters().states.contains_key(*name));
        let changes = |pool| RoleChange { pool, before: role(self.before, pool), after: role(self.after, pool) };
        names.into_iter().map(changes).collect()
    }

    /// Returns the possible pools in clusters that this server does not know of: one for each reference without a
    /// match, and one that no reference selects.
    fn pools_of_unlisted_clusters(&self, unmatched: &[Reference<'a>]) -> Vec<RoleChange<'a>> {
        if !self.may_lack_clusters {
            return Vec::new();
        }
        let known = self.inspector.known_names(self.before);
        let mut referents: SortedSet<_> = references(self.before).map(|one| one.referent).collect();
        referents.retain(|referent| !known.contains(*referent));
        // A single new reference needs no possible pool: if it turns out to match, the edit is accepted anyway.
        if unmatched.len() > 1 {
            referents.extend(unmatched.iter().map(|one| one.referent));
        }
        let changes = referents.into_iter().filter_map(|referent| match referent {
            Referent::Pool(name) => Some(self.change_of_cluster(name, None, None)),
            Referent::Region(region) => Some(self.change_of_cluster(UNNAMED, Some(region), None)),
            Referent::Selector(selector) => Some(self.change_of_cluster(UNNAMED, None, Some(&labels_for(selector)))),
            Referent::Target(_) => None,
        });
        changes.chain([self.change_of_cluster(UNNAMED, None, None)]).collect()
    }

    fn change_of_cluster(
        &self,
        pool: &'a str,
        region: Option<&str>,
        labels: Option<&BTreeMap<String, String>>,
    ) -> RoleChange<'a> {
        let role = |policy: &Policy| {
            let weight = policy.weights.as_ref().map(|weights| weights.of_cluster(pool, None, 1));
            self.role(policy, pool, region, labels, weight)
        };
        RoleChange { pool, before: Some(role(self.before)), after: Some(role(self.after)) }
    }

    fn role(
        &self,
        policy: &Policy,
        name: &str,
        region: Option<&str>,
        labels: Option<&BTreeMap<String, String>>,
        weight: Option<u32>,
    ) -> PoolRole {
        let tier = policy.failover.tier_of(name, region, labels);
        let is_weighted = matches!(&policy.weights, Some(Weights::Static(weights)) if weights.contains_key(name));
        let mut role = PoolRole {
            is_selected: tier < policy.failover.tiers.len() || is_weighted,
            rules: 0,
            rank: (tier, weight == Some(0)),
        };
        for rule in policy.client_rules.iter().filter(|rule| rule.to.includes(name, region, labels)) {
            role.is_selected = true;
            if let Some(index) = self.after.client_rules.iter().position(|new| new.name == rule.name) {
                role.rules |= 1 << index;
            }
        }
        role
    }
}

impl Pools<'_> {
    fn all(&self) -> impl Iterator<Item = &RoleChange<'_>> {
        self.known.iter().chain(&self.possible)
    }

    /// Describes the first pool that is no longer selected, leaves a client rule, or loses all its traffic.
    fn loss(&self) -> Option<String> {
        let best = self.known.iter().filter_map(|one| one.before).map(|role| role.rank).min();
        self.all().find_map(|one| {
            let before = one.before?;
            if before.is_selected && !one.after.is_some_and(|after| after.is_selected) {
                return Some(format!("drops {}", one.pool));
            }
            if before.rules & !one.after.map_or(0, |after| after.rules) != 0 {
                return Some(format!("drops {} from a client rule", one.pool));
            }
            let had_traffic = best.is_none_or(|best| before.rank <= best);
            let loses_traffic = had_traffic && one.after.is_none_or(|after| self.is_overtaken(before, after));
            loses_traffic.then(|| format!("takes all traffic from {}", one.pool))
        })
    }

    /// Describes the first pool that a new policy does not select, and ranks behind another.
    fn loss_of_unselected(&self) -> Option<String> {
        self.all().find_map(|one| {
            let after = one.after?;
            let loses_traffic = !after.is_selected && self.is_overtaken(one.before?, after);
            loses_traffic.then(|| format!("takes all traffic from {}", one.pool))
        })
    }

    /// Whether the edit ranks another pool ahead of the pool with these roles, and it was not ahead before.
    fn is_overtaken(&self, before: PoolRole, after: PoolRole) -> bool {
        self.all().any(|other| {
            let was_ahead = other.before.is_some_and(|role| role.rank < before.rank);
            let is_ahead = other.after.is_some_and(|role| role.rank < after.rank);
            is_ahead && !was_ahead
        })
    }
}

fn refers_to(referent: Referent<'_>, target: &ExternalTarget) -> bool {
    match referent {
        Referent::Pool(name) => *target.name == *name,
        Referent::Region(name) => target.region.as_ref().is_some_and(|region| region.eq_ignore_ascii_case(name)),
        Referent::Selector(_) | Referent::Target(_) => false,
    }
}

/// Returns the labels of a cluster that a selector would match.
fn labels_for(selector: &LabelSelector) -> BTreeMap<String, String> {
    let requirements = selector.requirements.iter();
    let required = requirements.filter(|one| matches!(one.operator, LabelOperator::In | LabelOperator::Exists));
    required.map(|one| (one.key.clone(), one.values.first().cloned().unwrap_or_default())).collect_btree()
}
