//! The names, regions and selectors in a policy that match no pool.

use std::collections::BTreeSet;

use mcdns_model::{
    ClusterName, LabelSelector, NamespacedName,
    check::{Diagnostic, Reason, shorten, suggestion},
    report::UnknownList,
    traffic::{TrafficPolicy, Weights},
};

use super::Inspector;
use crate::adapters::Workload;

/// How many findings of a policy get a suggestion. Computing one visits all pools.
const MAX_SUGGESTIONS: usize = 10;

impl Inspector<'_> {
    /// Returns a finding for each reference without a match, with the reason of its condition.
    pub(super) fn unmatched_references(
        &self,
        name: &NamespacedName,
        policy: &TrafficPolicy,
    ) -> Vec<(&'static str, Diagnostic)> {
        let records = self.records_governed_by(name);
        let exports =
            records.iter().filter_map(|key| self.layer.model().workload(key)).flat_map(Workload::stored_exports);
        let outside =
            exports.filter_map(|one| Some((&*one.export.cluster, one.export.outside.as_deref()?.region.as_deref())));
        let external = policy.external_targets.iter().map(|target| (&*target.name, target.region.as_deref()));
        let (pools, regions): (BTreeSet<_>, Vec<_>) = external.chain(outside).unzip();
        let regions: BTreeSet<String> = regions.into_iter().flatten().map(str::to_ascii_lowercase).collect();
        let (clusters, levels) = (&self.facts.clusters().states, &self.facts.clusters().levels);

        let mut findings = Vec::new();
        let mut report = |condition, finding: Diagnostic, suggest: &dyn Fn() -> String| {
            let help = if findings.len() < MAX_SUGGESTIONS { suggest() } else { "correct or remove it".to_owned() };
            findings.push((condition, finding.help(help)));
        };
        for (field, pool) in named_pools(policy) {
            if !clusters.contains_key(pool) && !pools.contains(&**pool) {
                let finding =
                    Diagnostic::new(Reason::NoSuchCluster, format!("there is no cluster or external target {pool}"));
                let known = || clusters.keys().map(|name| &**name).chain(pools.iter().copied());
                report("UnknownCluster", finding.field(field), &|| suggestion(pool, known(), "names"));
            }
        }
        for (index, tier) in policy.failover.tiers.iter().enumerate() {
            let field = |field: &str| format!("spec.failover.tiers[{index}].{field}");
            for region in &tier.regions {
                let label = region.to_ascii_lowercase();
                if !regions.contains(&label) && !levels.regions.contains_key(&*label) {
                    let finding = Diagnostic::new(Reason::NoSuchRegion, format!("no cluster is in region {region}"));
                    let known = || regions.iter().map(String::as_str).chain(levels.regions.keys().map(|one| &**one));
                    report("UnknownRegion", finding.field(field("regions")), &|| {
                        suggestion(region, known(), "regions")
                    });
                }
            }
            if let Some(selector) = &tier.cluster_selector
                && !clusters.values().any(|state| selector.matches(&state.fact().labels))
                && !self.facts.unknown_lists().any(UnknownList::is_inventory)
            {
                let finding = Diagnostic::new(Reason::NoMatchingCluster, "the selector matches no cluster");
                report("UnknownCluster", finding.field(field("clusterSelector")), &|| self.selector_help(selector));
            }
        }
        findings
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

/// Returns the clusters and external targets that a policy names, each with its field.
fn named_pools(policy: &TrafficPolicy) -> impl Iterator<Item = (String, &ClusterName)> {
    let in_tiers = policy.failover.tiers.iter().enumerate().flat_map(|(index, tier)| {
        tier.clusters.iter().map(move |cluster| (format!("spec.failover.tiers[{index}].clusters"), cluster))
    });
    let weighted = if let Some(Weights::Static(weights)) = &policy.weights { Some(weights.keys()) } else { None };
    let weighted = weighted.into_iter().flatten().filter(|cluster| ***cluster != *Weights::OTHERS);
    in_tiers.chain(weighted.map(|cluster| ("spec.weights.clusters".to_owned(), cluster)))
}
