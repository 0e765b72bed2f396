//! The names, regions and selectors in a policy that match no pool.

use std::collections::BTreeSet;

use mcdns_model::{
    ClusterName, LabelSelector,
    check::{Diagnostic, Reason, shorten, suggestion},
    health::Health,
    report::UnknownList,
    traffic::{Policy, Weights},
};

use super::Inspector;
use crate::{Facts, adapters::Workload};

/// How many findings of a policy get a suggestion. Computing one visits all pools.
const MAX_SUGGESTIONS: usize = 10;

/// A pool or a region that a policy names.
#[derive(Clone, Copy)]
struct Reference<'a> {
    name: &'a str,
    is_region: bool,
    /// The index of its tier; `None` in the weights.
    tier: Option<usize>,
}

/// The names that a policy can refer to: those of the clusters, and of its own pools outside clusters.
struct KnownNames<'a> {
    facts: &'a Facts,
    pools: BTreeSet<ClusterName>,
    regions: BTreeSet<String>,
}

impl Inspector<'_> {
    /// Returns a finding for each reference without a match, with the reason of its condition.
    pub(super) fn unmatched_references(&self, policy: &Policy) -> Vec<(&'static str, Diagnostic)> {
        let known = self.known_names(policy);
        let mut findings = Vec::new();
        let mut report = |condition, finding: Diagnostic, suggest: &dyn Fn() -> String| {
            let help = if findings.len() < MAX_SUGGESTIONS { suggest() } else { "correct or remove it".to_owned() };
            findings.push((condition, finding.help(help)));
        };
        for unknown in references(policy).filter(|one| !known.contains(*one)) {
            let (condition, reason) = if unknown.is_region {
                ("UnknownRegion", Reason::NoSuchRegion)
            } else {
                ("UnknownCluster", Reason::NoSuchCluster)
            };
            let finding = Diagnostic::new(reason, unknown.describe_unknown()).field(unknown.field());
            report(condition, finding, &|| known.suggest(unknown));
        }
        for (index, tier) in policy.failover.tiers.iter().enumerate() {
            if let Some(selector) = &tier.cluster_selector
                && !self.facts.cluster_states().any(|(_, state)| selector.matches(&state.fact().labels))
                && !self.facts.unknown_lists().any(UnknownList::is_inventory)
            {
                let finding = Diagnostic::new(Reason::NoMatchingCluster, "the selector matches no cluster");
                let field = format!("spec.failover.tiers[{index}].clusterSelector");
                report("UnknownCluster", finding.field(field), &|| self.selector_help(selector));
            }
        }
        findings
    }

    /// Returns the error for an edit that drops a known cluster or region and adds an unknown one. Unless all sources
    /// `are_read`, any dropped name may exist.
    pub fn unknown_replacement(&self, before: &Policy, after: &Policy, are_read: bool) -> Option<Diagnostic> {
        let mut added = only_in(after, before).peekable();
        added.peek()?;
        let (known_before, known) = (self.known_names(before), self.known_names(after));
        let added = added.find(|one| !known.contains(*one))?;
        let is_complete = are_read && self.facts.unknown_lists().next().is_none();
        let mut clusters = self.facts.cluster_states();
        let lacks_region = clusters.any(|(_, one)| one.health != Health::Ready && one.locality.region.is_none());
        let dropped = only_in(before, after)
            .find(|one| known_before.contains(*one) || !is_complete || one.is_region && lacks_region)?;
        let message = format!("{}, and the edit drops {}", added.describe_unknown(), dropped.name);
        Some(Diagnostic::new(Reason::UnknownReplacement, message).field(added.field()).help(format!(
            "correct the name, or drop {} in a separate edit; {}",
            dropped.name,
            known.suggest(added)
        )))
    }

    fn known_names(&self, policy: &Policy) -> KnownNames<'_> {
        let records: Vec<_> = policy.targets.iter().flat_map(|target| self.records_of_target(target)).collect();
        let exports =
            records.iter().filter_map(|key| self.layer.model().workload(key)).flat_map(Workload::stored_exports);
        let outside =
            exports.filter_map(|one| Some((&one.export.cluster, one.export.outside.as_deref()?.region.as_deref())));
        let external = policy.external_targets.iter().map(|target| (&target.name, target.region.as_deref()));
        let (pools, regions): (_, Vec<_>) =
            external.chain(outside).map(|(name, region)| (name.clone(), region)).unzip();
        let regions = regions.into_iter().flatten().map(str::to_ascii_lowercase).collect();
        KnownNames { facts: self.facts, pools, regions }
    }

    /// Lists what the clusters have for the labels that a selector asks about.
    fn selector_help(&self, selector: &LabelSelector) -> String {
        let keys: BTreeSet<_> = selector.requirements.iter().map(|requirement| &requirement.key).collect();
        let labels = self.facts.clusters().states.values().flat_map(|state| &state.fact().labels);
        let labels: BTreeSet<_> = labels.filter(|(key, _)| keys.contains(key)).collect();
        let labels: Vec<_> = labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let found = if labels.is_empty() { "none of its labels".to_owned() } else { shorten(&labels.join(", ")) };
        format!("correct it or label a cluster; the clusters have {found}")
    }
}

impl KnownNames<'_> {
    fn contains(&self, Reference { name, is_region, .. }: Reference<'_>) -> bool {
        if is_region {
            let label = name.to_ascii_lowercase();
            self.regions.contains(&label) || self.facts.clusters().levels.regions.contains_key(&*label)
        } else {
            self.pools.contains(name) || self.facts.clusters().states.contains_key(name)
        }
    }

    fn suggest(&self, Reference { name, is_region, .. }: Reference<'_>) -> String {
        let clusters = self.facts.clusters();
        if is_region {
            let of_clusters = clusters.levels.regions.keys().map(|one| &**one);
            suggestion(name, self.regions.iter().map(String::as_str).chain(of_clusters), "regions")
        } else {
            suggestion(name, clusters.states.keys().chain(&self.pools).map(|one| &**one), "names")
        }
    }
}

impl Reference<'_> {
    fn field(self) -> String {
        let list = if self.is_region { "regions" } else { "clusters" };
        self.tier
            .map_or_else(|| "spec.weights.clusters".to_owned(), |tier| format!("spec.failover.tiers[{tier}].{list}"))
    }

    fn describe_unknown(self) -> String {
        let text = if self.is_region { "no cluster is in region" } else { "there is no cluster or external target" };
        format!("{text} {}", self.name)
    }
}

/// Returns the pools that a policy names, and then its regions.
fn references(policy: &Policy) -> impl Iterator<Item = Reference<'_>> {
    let in_tiers = move |is_region: bool| {
        policy.failover.tiers.iter().enumerate().flat_map(move |(index, tier)| {
            let names = if is_region { &tier.regions } else { &tier.clusters };
            names.iter().map(move |name| Reference { name, is_region, tier: Some(index) })
        })
    };
    let weighted = if let Some(Weights::Static(weights)) = &policy.weights { Some(weights.keys()) } else { None };
    let weighted = weighted.into_iter().flatten().map(|name| Reference { name, is_region: false, tier: None });
    in_tiers(false).chain(weighted.filter(|one| one.name != Weights::OTHERS)).chain(in_tiers(true))
}

/// Returns the references that the `other` version lacks. Tiers and weights are compared separately, because a typo in
/// either moves traffic.
fn only_in<'a>(policy: &'a Policy, other: &Policy) -> impl Iterator<Item = Reference<'a>> + use<'a> {
    let identity = |one: Reference<'_>| (one.name.to_ascii_lowercase(), one.is_region, one.tier.is_some());
    let others: BTreeSet<_> = references(other).map(identity).collect();
    references(policy).filter(move |one| !others.contains(&identity(*one)))
}
