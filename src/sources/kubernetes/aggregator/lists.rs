//! Tracks whether each list (the objects of one kind in one cluster) is current, stale (read earlier, but unreadable
//! now) or unread, and follows the site report.
//!
//! The *site report* is the leader's summary of what it has read from the members, stored in the host's SiteReport
//! objects. A replica uses it in place of the lists that it cannot read.

use std::sync::Arc;

use mcdns_crds::StandingChange;
use mcdns_model::{
    ObjectRef, ResourceKind, Scope, WorkloadRef,
    check::{Finding, Reason, Severity},
    member::ProbeOutcome,
    report::{DISCOVERY_CONDITION, ListId, ListState, Lists, SiteReport},
    site::{Statement, config},
};
use mcdns_sites::report::{Unusable, Version};

use super::{Host, MemberInventory, Members, Pending};
use crate::kubernetes::{cluster::Cluster, report::WatchStats};

/// The watch of the SiteReports.
pub(super) struct ReportWatch {
    stats: Arc<WatchStats>,
    latest: Option<Arc<SiteReport>>,
    /// Whether the initial list has completed or failed.
    pub(super) is_settled: bool,
    /// Why the SiteReport objects do not form a usable report.
    problem: Option<Unusable>,
    /// Whether the host shows that the leader discovers names, through a Domain's condition or a generated DNSEndpoint.
    /// That can be so even if discovery is off in this replica.
    has_workloads: bool,
    /// The list states in the last batch that had any.
    pub(super) sent: Option<Lists>,
}

impl ReportWatch {
    pub(super) fn new(stats: Arc<WatchStats>, latest: Option<Arc<SiteReport>>) -> Self {
        Self { stats, latest, is_settled: false, problem: None, has_workloads: false, sent: None }
    }

    pub(super) fn detect_workloads(&mut self, standings: &[StandingChange]) {
        let is_of_workload = |one: &StandingChange| {
            let Some(standing) = &one.standing else { return false };
            one.key.kind.is_endpoint() && WorkloadRef::of_endpoint(&one.key.name).is_some()
                || standing.kept.conditions.iter().any(|condition| condition.kind == DISCOVERY_CONDITION)
        };
        self.has_workloads = self.has_workloads || standings.iter().any(is_of_workload);
    }

    /// The last usable report.
    pub(super) fn latest(&self) -> Option<&SiteReport> {
        self.latest.as_deref()
    }

    /// Queues a new version of the report, or notes why there is none.
    pub(super) fn apply(&mut self, result: Result<Option<Version>, Unusable>, pending: &mut Pending) {
        pending.has_progress |= self.latest.is_none();
        pending.is_report_unusable |= result.is_err();
        self.problem = result.as_ref().err().cloned();
        let Ok(Some(mut version)) = result else { return };
        self.latest = Some(Arc::clone(&version.report));
        if let Some(unsent) = pending.report.take() {
            let is_replaced = |name: &String| version.objects.iter().any(|(other, _)| other == name);
            let unsent: Vec<_> = unsent.objects.into_iter().filter(|(name, _)| !is_replaced(name)).collect();
            version.objects.splice(..0, unsent);
        }
        pending.report = Some(version);
    }

    /// Returns the finding about the report, if it is needed and cannot be used.
    pub(super) fn finding(&self, is_host_only: bool) -> Option<Finding> {
        let mut sent = self.sent.iter().flat_map(|lists| lists.states.keys());
        if self.latest.is_none() && sent.all(|list| list.kind.is_for_records()) {
            return None;
        }
        let report = self.stats.report();
        let install = "apply the CRDs of this release, and upgrade the chart";
        let (why, help) = if let Some(refusal) = self.stats.refusal() {
            (refusal, install)
        } else if report.missing {
            ("the API server does not have this kind".to_owned(), install)
        } else {
            // A new installation has no report until its first leader writes one. That is not a problem, except for a
            // host-only server.
            let problem = self.problem.as_ref();
            let problem = problem
                .filter(|problem| self.latest.is_some() || is_host_only || !matches!(problem, Unusable::Missing(_)));
            (problem?.to_string(), "the leader writes the report again; check its log if this lasts")
        };
        let effect = match self.latest {
            Some(_) => "the last good report stays in use",
            None => "a new replica knows only the members that it can read",
        };
        let finding = Finding::new(Reason::ReportUnusable, format!("{why}; {effect}")).help(help);
        Some(
            finding.with_severity(Severity::Warning).with_subject(ObjectRef::HostResource(report.name.as_str().into())),
        )
    }
}

/// Whether a report shows that its host has TrafficPolicies or Drains.
pub(super) fn has_traffic_objects(report: &SiteReport) -> bool {
    report.statements.iter().flat_map(|shard| shard.values()).any(|statement| {
        let Statement::Config(config::Statement::Object(statement)) = &**statement else { return false };
        let kind = statement.copy.as_ref().map(|copy| copy.content.key.kind);
        matches!(kind, Some(ResourceKind::TrafficPolicy | ResourceKind::Drain))
    })
}

/// Returns the state of each list for which the site report can substitute.
pub(super) fn states(host: &Host, inventory: &MemberInventory, members: &Members, has_recovered: bool) -> Lists {
    let is_host_only = inventory.is_host_only();
    let mut lists = Lists { is_host_only, ..Lists::default() };
    lists.states.extend(states_of(&host.cluster, Scope::Host, true, has_recovered));
    let kinds = members.context().resources.iter().map(|(row, _)| row.resource_kind);
    let mut kinds: Vec<ResourceKind> = kinds.filter(|kind| kind.reported_name().is_some()).collect();
    if let Some(watch) = host.site_report.as_ref().filter(|watch| is_host_only && watch.has_workloads) {
        kinds.push(ResourceKind::DiscoveredService);
        // With neither a report nor a known cluster, there is no member whose list could be marked unread. Members may
        // still exist, for example in Karmada, so a list of the host is marked instead.
        if watch.latest.is_none() && inventory.names().next().is_none() {
            let list = ListId { scope: Scope::Host, kind: ResourceKind::DiscoveredService };
            lists.states.insert(list, ListState::Unread);
        }
    }
    for name in inventory.names() {
        let scope = Scope::Member(Arc::clone(name));
        if let Some(member) = members.get(name) {
            let is_responding = member.last_probe.as_ref().is_none_or(|probe| *probe == ProbeOutcome::Ready);
            lists.states.extend(states_of(&member.cluster, scope, is_responding, member.known_before));
        } else {
            // This replica does not watch the member. Unless the replica is host-only, that means no replica does, so
            // there is nothing to wait for.
            let state = if is_host_only { ListState::Unread } else { ListState::Current };
            lists.states.extend(kinds.iter().map(|&kind| (ListId { scope: scope.clone(), kind }, state)));
        }
    }
    lists.states.retain(|list, _| members.context().is_site || !list.kind.is_for_records());
    lists
}

/// Returns the state of the lists of one cluster. Each list has the worst state of the watches that it depends on.
fn states_of(
    cluster: &Cluster,
    scope: Scope,
    is_responding: bool,
    is_saved: bool,
) -> impl Iterator<Item = (ListId, ListState)> {
    let kinds = cluster.watches.iter().map(|watched| watched.kind).filter(|kind| kind.reported_name().is_some());
    kinds.filter_map(move |kind| {
        let list = ListId { scope: scope.clone(), kind };
        let needs_endpoints = kind == ResourceKind::Service && !cluster.is_synced(ResourceKind::EndpointSlice);
        let watches = cluster.watches.iter().filter(|one| {
            one.kind == kind
                || list.kind.inputs().contains(&one.kind)
                || needs_endpoints && one.kind == ResourceKind::Endpoints
        });
        let states = watches.map(|watched| match watched.is_known() {
            true if is_responding && !watched.stats.is_failing() => ListState::Current,
            false if !is_saved => ListState::Unread,
            _ => ListState::Stale,
        });
        let state = states.max()?;
        Some((list, state))
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use mcdns_model::{
        ClusterName,
        discovery::{DiscoveryOptions, SourceKind},
    };
    use rstest::rstest;
    use support::api_server::{ApiServer, Fault, Resource};
    use tokio::{sync::mpsc, time::timeout};

    use super::{Arc, ListId, ListState, ResourceKind, Scope};
    use crate::{
        kubernetes::{Kubernetes, Options},
        objects::managed_selector,
    };

    /// Returns the watches of a host whose only member is `ohio`.
    fn watches(host: &ApiServer, ohio: ApiServer, source: SourceKind) -> Kubernetes {
        host.put_yaml(
            "{apiVersion: v1, kind: Secret, type: Opaque,
              metadata: {name: ohio, namespace: kube-federation-system}, data: {token: Zmlyc3Q=}}",
        );
        host.put_yaml(
            "{apiVersion: core.kubefed.io/v1beta1, kind: KubeFedCluster,
              metadata: {name: ohio, namespace: kube-federation-system},
              spec: {apiEndpoint: 'https://ohio.example', secretRef: {name: ohio}}}",
        );
        let options = Options {
            system_namespace: "kube-federation-system".to_owned(),
            selector: managed_selector(),
            health: mcdns_model::member::HealthOptions::default(),
            host_only: false,
            endpoint_groups: Vec::new(),
        };
        Kubernetes::new(host.client(), options)
            .with_connect(Arc::new(move |_: &ClusterName| Some(ohio.client())))
            .with_discovery(DiscoveryOptions { sources: [source].into(), ..DiscoveryOptions::default() })
            .with_report(Some(mcdns_sites::report::Reader::new("mcdns")))
            .with_site_facts(true)
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_is_identified_once_that_is_permitted() {
        let (host, ohio) = (ApiServer::host(), ApiServer::member());
        ohio.add_resource(Resource { api_version: "v1", kind: "Namespace", plural: "namespaces" });
        ohio.put_yaml("{apiVersion: v1, kind: Namespace, metadata: {name: kube-system, uid: one}}");
        ohio.fail("/kube-system", Fault::Status(403));
        let (sender, mut batches) = mpsc::channel(1);
        let _handle = watches(&host, ohio.clone(), SourceKind::Labels).start(sender);
        for (minutes, expected) in [(1, None), (11, Some("one"))] {
            let mut identity = None;
            let follow = async {
                while let Some(batch) = batches.recv().await {
                    for object in batch.observations.iter().flat_map(|one| &one.object) {
                        if let mcdns_model::Resource::Cluster(cluster) = &object.resource {
                            identity.clone_from(&cluster.identity);
                        }
                    }
                }
            };
            assert!(timeout(Duration::from_mins(minutes), Box::pin(follow)).await.is_err(), "the watches have ended");
            assert_eq!(identity.as_deref(), expected);
            ohio.clear_faults();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn forbidden_policies_are_awaited_if_the_report_shows_some() {
        use mcdns_model::{
            Object, ObjectKey, Timestamp,
            site::{Statement, StatementKey, config},
            traffic::Drain,
        };
        let key = ObjectKey::host(ResourceKind::Drain, "kube-federation-system", "ohio");
        let object = Object::new(mcdns_model::Resource::Drain(Drain::new("ohio".into()).into(), None)).into();
        let content = config::Content { key: key.clone(), object, rules: None };
        let stamp = config::Stamp { hash: content.hash(), version: 1, lost_to: None, schema: None };
        let copy = Some(config::SiteCopy { content, stamp });
        let statement = config::ObjectStatement { copy, ..config::ObjectStatement::default() };
        let statement = Statement::Config(config::Statement::Object(statement.into()));
        let (host, mut planner) = (ApiServer::host(), mcdns_sites::report::Planner::resume("mcdns", &[].into(), 0));
        planner.set_statement(StatementKey::Config(config::Key::Object(key)), Some(statement.into()));
        for (name, spec) in planner.plan(Timestamp(1), Duration::ZERO).unwrap() {
            let report = serde_json::json!({"apiVersion": "mcdns.io/v1alpha1", "kind": "SiteReport", "spec": spec,
                "metadata": {"namespace": "kube-federation-system", "name": name}});
            host.put_yaml(&report.to_string());
        }
        host.fail("/drains", Fault::Status(403));
        let (sender, mut batches) = mpsc::channel(1);
        let _handle = watches(&host, ApiServer::member(), SourceKind::Labels).start(sender);
        assert!(timeout(Duration::from_mins(1), batches.recv()).await.is_err());
        host.clear_faults();
        assert!(timeout(Duration::from_mins(15), batches.recv()).await.is_ok());
    }

    #[rstest]
    #[case::records(SourceKind::Labels, ResourceKind::Service, "/endpointslices")]
    #[case::slices(SourceKind::Labels, ResourceKind::DiscoveredService, "/endpointslices")]
    #[case::nodes(SourceKind::Annotations, ResourceKind::DiscoveredService, "/nodes")]
    #[case::gateways(SourceKind::GatewayRoutes, ResourceKind::HttpRoute, "/gateways")]
    #[case::istio_gateways(SourceKind::Istio, ResourceKind::VirtualService, "/gateways")]
    #[case::istio_services(SourceKind::Istio, ResourceKind::VirtualService, "/services")]
    #[case::openshift(SourceKind::OpenShiftRoutes, ResourceKind::OpenShiftRoute, "/endpointslices")]
    #[case::traefik(SourceKind::Traefik, ResourceKind::IngressRoute, "/services")]
    #[tokio::test(start_paused = true)]
    async fn a_list_is_unread_until_its_inputs_are_read(
        #[case] source: SourceKind,
        #[case] kind: ResourceKind,
        #[case] input: &str,
    ) {
        let (host, ohio) = (ApiServer::host(), ApiServer::member());
        for (kind, plural) in [("Gateway", "gateways"), ("HTTPRoute", "httproutes")] {
            ohio.add_resource(Resource { api_version: "gateway.networking.k8s.io/v1", kind, plural });
        }
        for (kind, plural) in [("Gateway", "gateways"), ("VirtualService", "virtualservices")] {
            ohio.add_resource(Resource { api_version: "networking.istio.io/v1", kind, plural });
        }
        ohio.fail(input, Fault::Status(403));
        let (sender, mut batches) = mpsc::channel(1);
        let _handle = watches(&host, ohio.clone(), source).start(sender);
        let list = ListId { scope: Scope::Member("ohio".into()), kind };
        for expected in [ListState::Unread, ListState::Current] {
            let mut state = None;
            let follow = async {
                while let Some(batch) = batches.recv().await {
                    state = batch.lists.and_then(|lists| lists.states.get(&list).copied()).or(state);
                }
            };
            assert!(timeout(Duration::from_mins(3), Box::pin(follow)).await.is_err(), "the watches have ended");
            assert_eq!(state, Some(expected));
            ohio.clear_faults();
        }
    }
}
