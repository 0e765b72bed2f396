//! Reports a record that has no usable target, with the advice that fits its reason.

use mcdns_model::{
    ClusterName, NamespacedName, RecordId, WorkloadKind,
    check::{Finding, Help, Reason},
    command,
    discovery::UNREADY_ANNOTATION,
    help,
    steering::Terms,
    traffic::{PoolState, WhenNone},
};

use super::{Inspector, findings::origin_of};
use crate::{adapters::Workload, layer::RecordState, report::Clusters, store::Lookup};

/// The most clusters for which advice has a command.
const MAX_COMMANDS: usize = 5;

impl Inspector<'_> {
    /// Returns why a record has no usable target, unless another finding has the reason.
    pub(super) fn why_no_targets<'s>(&self, state: &'s RecordState) -> Option<&'s str> {
        let why = state.no_targets.as_deref()?;
        let key = state.claimant.key();
        // A pin and a Service of the wrong type have their own findings. But a name that was served must have an error.
        let was_never_exposed =
            only_state(state, PoolState::NoExternalAddress).is_some() && !self.layers.target_history().has_any(&key);
        if was_never_exposed || self.traffic.failbacks().lacks_pinned_pool(&key) {
            return None;
        }
        Some(why)
    }

    /// Returns the finding of a record without a usable target. With `with_wildcards`, it also names the wildcards that
    /// answer instead.
    pub(super) fn no_targets_finding(&self, state: &RecordState, why: &str, with_wildcards: bool) -> Finding {
        let key = state.claimant.key();
        let mut finding = if let Some(cluster) = only_state(state, PoolState::AddressPending) {
            pending_finding(&key, cluster, state.rules.terms)
        } else if let Some(clusters) = self.clusters_if_unmatched(&key) {
            self.unmatched_finding(&key, &clusters)
        } else {
            Finding::new(Reason::NoUsableTarget, why).help(self.general_help(&key, state))
        };
        if with_wildcards {
            let names = state.claims().iter().map(|claim| &claim.name);
            let covered = names.filter_map(|name| Some(format!("; {} answers for {name}", self.wildcard_over(name)?)));
            finding.message.extend(covered);
        }
        finding.at_origin(origin_of(self.facts.record_object(&key))).with_subject(&key)
    }

    /// If no cluster of a record object's placement has its Service or Ingress, returns those clusters.
    fn clusters_if_unmatched(&self, key: &RecordId) -> Option<Vec<ClusterName>> {
        key.object_key()?;
        let report = self.report(key, Clusters::All)?;
        let placed = || report.clusters().iter().filter(|one| one.state() != PoolState::NotPlaced);
        let is_unmatched = placed().next().is_some() && placed().all(|one| one.state() == PoolState::Absent);
        is_unmatched.then(|| placed().map(|one| one.name().clone()).collect())
    }

    fn unmatched_finding(&self, key: &RecordId, clusters: &[ClusterName]) -> Finding {
        let kind = key.workload_kind().as_str();
        let selector = self.facts.member_selector();
        if selector.requirements.is_empty() {
            let finding = Finding::new(Reason::NoUsableTarget, format!("no cluster has the {kind}"));
            return finding.help(format!("create the {kind} {} in a member", key.name));
        }
        let message = format!("no cluster has the {kind} with the label {}", selector.to_query());
        let NamespacedName { namespace, name } = &key.name;
        let mut commands = Help::default();
        for cluster in clusters.iter().take(MAX_COMMANDS) {
            let label = command!(
                "kubectl --context {} -n {} label --overwrite {} {}",
                cluster,
                namespace,
                kind.to_lowercase(),
                name
            );
            commands.push(if commands.is_empty() { "" } else { ", " });
            commands.push(label.with_arguments(selector.label_arguments()));
        }
        let others = if clusters.len() > MAX_COMMANDS { ", and likewise in the others" } else { "" };
        Finding::new(Reason::NoUsableTarget, message).help(help!(
            "a record needs the namespace and the name of its {kind}; if that is {namespace}/{name}, label it in each \
             cluster that has it: run {}{others}",
            commands
        ))
    }

    fn general_help(&self, key: &RecordId, state: &RecordState) -> Help {
        let Some(first) = state.claims().first() else {
            return help!("{} shows why it has no name", command!("mcdns explain {}", key.name));
        };
        let name = &first.name;
        if self.traffic.failbacks().pin_in_force(key).is_some() {
            return help!(
                "promote or repair the pinned cluster; {} shows its state",
                command!("mcdns explain {}", name)
            );
        }
        let advice = self.layer.model().workload(key).and_then(|workload| self.idle_advice(workload));
        help!("{} shows the reason for each cluster{}", command!("mcdns explain {}", name), advice.unwrap_or_default())
    }

    /// Returns further help for a workload that has a load balancer without a ready endpoint.
    fn idle_advice(&self, workload: Workload<'_>) -> Option<String> {
        let idle = workload.pools().filter_map(|(cluster, set)| match workload.export_of(cluster, set) {
            Lookup::Found(export) if !export.has_ready_backend() && !export.addresses.is_empty() => export.endpoints,
            _ => None,
        });
        let fewest = idle.map(|count| count.total).min()?;
        if self.layer.context().evaluator().when_none(workload) == WhenNone::Deny {
            return Some("; to keep the name, set `readiness: {whenNone: Keep}` in a TrafficPolicy".to_owned());
        }
        (fewest == 0 && workload.stored_exports().next().is_some())
            .then(|| format!("; if requests start its Pods, annotate {UNREADY_ANNOTATION}: \"true\""))
    }
}

/// If every cluster that has the record's object is in this state, returns the first of them.
fn only_state(record: &RecordState, state: PoolState) -> Option<&ClusterName> {
    let mut present =
        record.usage.pools_by_set().iter().filter(|pool| pool.fault != Some(PoolState::Absent)).peekable();
    let first = &present.peek()?.id.cluster;
    present.all(|pool| pool.fault == Some(state)).then_some(first)
}

fn pending_finding(key: &RecordId, cluster: &ClusterName, terms: Terms) -> Finding {
    let message = format!("no cluster has a usable target: {}", PoolState::AddressPending.wording(terms).alone());
    let kind = key.workload_kind();
    let may_have_other_type = terms == Terms::RecordObject && kind == WorkloadKind::Service;
    let advice = if may_have_other_type { "the Service needs the type LoadBalancer; " } else { "" };
    Finding::new(Reason::NoUsableTarget, message).help(help!(
        "{advice}if this lasts, {} shows why it gets no address",
        command!(
            "kubectl --context {} describe {} {} -n {}",
            cluster,
            kind.as_str().to_lowercase(),
            key.name.name,
            key.name.namespace
        )
    ))
}
