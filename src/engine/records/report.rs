//! The site's report in the engine: what the leader writes to it, and what stands in for lists that are not read.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_model::{
    ClusterFact, Object, ObjectKey, Resource, ResourceKind, Scope,
    check::{Diagnostic, Reason, Severity},
    health::Standing,
    report::{Entry, ListId, Shard, SiteReport, Substitution},
    traffic::TrafficPolicy,
};

use super::engine::{Context, Engine};
use crate::store::Touched;

impl Engine {
    /// Sets which lists are taken from the report. That takes effect with the next observations, in one update.
    pub fn substitute(&mut self, Substitution { report, lists, unknown }: Substitution) {
        let namespace = self.options.system_namespace.clone();
        let clusters = self.model.cluster_entries(&namespace);
        self.model.reported.clusters = report.clusters().map(|(name, entry)| (name.clone(), entry.clone())).collect();
        let before = std::mem::replace(&mut self.model.reported.lists, lists);
        self.discovery.use_report(report, &before, &self.model);
        let after = self.model.cluster_entries(&namespace);
        for name in clusters.keys().chain(after.keys()).filter(|name| clusters.get(*name) != after.get(*name)) {
            self.discovery.note_cluster(&ObjectKey::host(ResourceKind::Cluster, &namespace, name));
            self.staged.insert(Touched::Cluster(name.clone()));
        }
        if unknown != self.model.reported.unknown {
            self.model.reported.unknown = unknown;
            self.staged.extend(self.model.discovered.keys().cloned().map(Touched::Record));
        }
    }

    /// Takes every list from a report, except the inventories that clusters have been observed from. For commands.
    pub fn substitute_all(&mut self, report: Arc<SiteReport>) {
        let read: BTreeSet<ListId> = self.model.clusters.values().map(|entry| ListId::of_cluster(entry)).collect();
        let lists = report.lists().map(|(list, _)| list).filter(|list| !read.contains(list));
        let (lists, unknown) = lists.partition(|list| report.knows(list));
        self.substitute(Substitution { report, lists, unknown });
    }

    /// Returns the lists that may hold published names, and are neither read nor reported.
    pub fn unknown_lists(&self) -> impl Iterator<Item = &ListId> {
        self.context().unknown_lists()
    }

    /// Whether the engine has been given a report.
    pub fn has_report(&self) -> bool {
        !self.model.reported.clusters.is_empty()
    }

    /// Returns the Domain of the three-level names of workloads; empty if there is none.
    pub fn discovery_domain(&self) -> &Arc<str> {
        self.discovery.domain()
    }

    /// Returns the objects that may have an entry in the report.
    pub fn exporters(&self) -> BTreeSet<ObjectKey> {
        self.discovery.exporters().cloned().collect()
    }

    /// Returns the entry of an object in the report, if it has one.
    pub fn report_entry(&self, key: &ObjectKey) -> Option<Arc<Entry>> {
        self.discovery.entry(key, &self.model)
    }

    /// Returns the entries of all clusters in the report.
    pub fn report_clusters(&self) -> Shard {
        let clusters = self.cluster_states().filter(|(_, state)| state.object.origin.is_none()).map(|(name, state)| {
            let fact = ClusterFact {
                region: state.locality.written_region.clone(),
                availability_zones: state.locality.written_availability_zones.clone(),
                release: None,
                unreadable: [].into(),
                ..state.fact().clone()
            };
            let object = Object { created: state.object.created, ..Object::new(Resource::Cluster(fact.into())) };
            let key = ObjectKey::host(ResourceKind::Cluster, &self.options.system_namespace, name);
            (key, Arc::new(Entry::Cluster(object.into())))
        });
        clusters.collect()
    }

    /// Returns the finding about unknown lists, if there are any.
    pub(super) fn unknown_finding(&self) -> Option<Diagnostic> {
        let message = format!(
            "{}, so queries for unknown names fail, and unknown addresses stay published",
            self.context().describe_unknown()?
        );
        let help = "restore access, or cordon or remove the member; the SiteReport CRD and its permissions let a new \
                    replica continue from what the leader has read";
        Some(Diagnostic::new(Reason::NamesUnknown, message).help(help).with_severity(Severity::Warning))
    }
}

impl<'a> Context<'a> {
    /// A cordoned cluster is in no answer, so its lists do not matter.
    fn unknown_lists(self) -> impl Iterator<Item = &'a ListId> {
        self.model.reported.unknown.iter().filter(|list| match &list.scope {
            Scope::Member(cluster) => self.clusters.states.get(cluster).is_some_and(|state| !state.cordoned),
            Scope::Host | Scope::World => true,
        })
    }

    /// Says which lists are unknown, if any are.
    pub(super) fn describe_unknown(self) -> Option<String> {
        let mut lists = self.unknown_lists();
        let first = lists.next()?;
        let more = if lists.next().is_some() { " and others" } else { "" };
        Some(format!("{first}{more} have not been read"))
    }

    /// Whether all unknown lists are those of members that are unready beyond their grace period.
    pub(super) fn are_unknown_withdrawn(self) -> bool {
        let is_withdrawn = |name| self.clusters.states.get(name).is_some_and(|one| one.standing == Standing::Withdrawn);
        self.unknown_lists().all(|list| matches!(&list.scope, Scope::Member(name) if is_withdrawn(name)))
    }

    /// Returns the best rank that an unknown pool of a workload may have: its tier, and whether its weight is 0.
    pub(super) fn best_unknown_rank(self, policy: &TrafficPolicy) -> Option<(usize, bool)> {
        let rank = |list: &ListId| {
            let Scope::Member(name) = &list.scope else { return Some((0, false)) };
            let state = self.clusters.states.get(name)?;
            // Without a check that vouches for it, a withdrawn cluster gets no traffic, whatever it has.
            if state.standing == Standing::Withdrawn && policy.health_check.is_none() {
                return None;
            }
            // Without Nodes the region may be unknown, and with it the tier.
            let tier_in = |region| policy.failover.tier_of(name, Some(region), Some(&state.fact().labels));
            let has_no_weight = policy.weights.as_ref().is_some_and(|weights| weights.of_cluster(name, None, 1) == 0);
            Some((state.locality.region.as_deref().map_or(0, tier_in), has_no_weight))
        };
        self.unknown_lists().filter_map(rank).min()
    }
}
