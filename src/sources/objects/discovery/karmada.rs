//! Parses Karmada's Clusters, ResourceBindings and resource templates (the objects that it propagates to members).
//!
//! Addresses come from the bindings. The status of a template is never read: it merges all clusters, and before Karmada
//! 1.14 it had cluster names in `hostname`.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_model::{
    ClusterName, LabelSelector, Resource, ResourceKind,
    collections::CollectBTree as _,
    discovery::{
        DiscoveryOptions, KarmadaBinding, KarmadaFact, KarmadaService, KarmadaStatus, PUBLISH_LABEL, SourceKind,
    },
};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::objects::{
    Location, ResourceType, auxiliary,
    field::{FieldError, Node},
    kinds::{INGRESS_VERSIONS, discovery_row},
    kubefed,
    parser::{Input, Parsed, load_balancer},
    wire,
};

pub(super) static RESOURCE_TYPES: &[ResourceType] = &[
    ResourceType {
        location: Location::HostClusterScoped,
        ..row(ResourceKind::KarmadaCluster, "karmada-cluster", "clusters", &["cluster.karmada.io/v1alpha1"], cluster)
    },
    row(ResourceKind::KarmadaBinding, "karmada-binding", "resourcebindings", &["work.karmada.io/v1alpha2"], binding),
    row(ResourceKind::KarmadaService, "karmada-service", "services", &["v1"], service),
    ResourceType {
        auxiliary: Some(auxiliary::Auxiliary {
            parser: |body| super::builtin::template_backends(body, &mut Vec::new()),
            ..auxiliary::INGRESS_BACKENDS
        }),
        ..row(ResourceKind::KarmadaIngress, "karmada-ingress", "ingresses", INGRESS_VERSIONS, ingress)
    },
    row(ResourceKind::KarmadaDeployment, "karmada-deployment", "deployments", &["apps/v1"], |input| {
        workload(input, "Deployment")
    }),
    row(ResourceKind::KarmadaStatefulSet, "karmada-stateful-set", "statefulsets", &["apps/v1"], |input| {
        workload(input, "StatefulSet")
    }),
];

/// The API groups and kinds whose ResourceBindings are read, besides routes. Other bindings are ignored.
const BOUND: [(&str, &[&str]); 4] = [
    ("", &["Service"]),
    ("apps", &["Deployment", "StatefulSet"]),
    ("networking.k8s.io", &["Ingress"]),
    ("extensions", &["Ingress"]),
];

const fn row(
    kind: ResourceKind,
    watch_name: &'static str,
    plural: &'static str,
    versions: &'static [&'static str],
    parser: fn(&mut Input<'_>) -> Parsed,
) -> ResourceType {
    ResourceType { location: Location::Host, ..discovery_row(kind, watch_name, plural, versions, parser, selection) }
}

fn selection(options: &DiscoveryOptions) -> Option<LabelSelector> {
    options.has(SourceKind::Karmada).then(LabelSelector::default)
}

impl ResourceType {
    /// Whether this kind is read from the Karmada API server, which may differ from that of the host cluster.
    pub(crate) fn is_in_karmada(&self) -> bool {
        RESOURCE_TYPES.iter().any(|row| row.resource_kind == self.resource_kind)
    }
}

#[derive(Deserialize)]
struct Object<Spec, Status> {
    spec: Option<Spec>,
    status: Option<Status>,
}

fn cluster(input: &mut Input<'_>) -> Parsed {
    #[derive(Default, Deserialize)]
    struct Spec {
        region: Option<String>,
        zones: Option<Vec<String>>,
        zone: Option<String>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Status {
        remedy_actions: Option<Vec<String>>,
    }
    let Object::<Spec, Status> { spec, status } = input.body.read("")?;
    // A Karmada Cluster has the same conditions and metadata as a KubeFedCluster, so reuse that parser.
    let Some(Resource::Cluster(mut fact)) = kubefed::cluster(input)? else { return Ok(None) };
    let Spec { region, zones, zone } = spec.unwrap_or_default();
    let zones = zones.filter(|zones| !zones.is_empty()).unwrap_or_else(|| zone.into_iter().collect());
    fact.region = region.map(Into::into);
    fact.availability_zones = zones.into_iter().map(Into::into).collect();
    let mut actions = status.and_then(|status| status.remedy_actions).into_iter().flatten();
    fact.is_under_traffic_control = actions.any(|action| action == "TrafficControl");
    Ok(Some(Resource::Cluster(fact)))
}

fn binding(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    struct Binding<'a> {
        spec: Spec,
        /// The format of the status depends on the bound kind, so it is parsed only for the kinds in `BOUND`.
        #[serde(borrow)]
        status: Option<&'a RawValue>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Spec {
        #[serde(rename = "resource")]
        bound: Reference,
        clusters: Option<Vec<Named>>,
        required_by: Option<Vec<Dependent>>,
        graceful_eviction_tasks: Option<Vec<Eviction>>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Reference {
        api_version: String,
        kind: String,
        name: String,
    }
    #[derive(Deserialize)]
    struct Named {
        name: String,
    }
    #[derive(Deserialize)]
    struct Dependent {
        clusters: Option<Vec<Named>>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Eviction {
        from_cluster: String,
    }
    let Binding { spec, status } = input.body.read("")?;
    let Spec { bound, clusters, required_by, graceful_eviction_tasks } = spec;
    let group = bound.api_version.split_once('/').map_or("", |(group, _)| group);
    let is_route = super::route_rows().any(|row| row.is_in_group(group) && row.kind_name() == bound.kind);
    if !is_route && !BOUND.iter().any(|(known, kinds)| *known == group && kinds.contains(&bound.kind.as_str())) {
        return Ok(None);
    }
    let required = required_by.into_iter().flatten().filter_map(|dependent| dependent.clusters);
    Ok(Some(resource(KarmadaFact::Binding(KarmadaBinding {
        resource: format!("{}/{}", bound.kind, bound.name).into(),
        placed: clusters.into_iter().chain(required).flatten().map(|cluster| cluster.name.into()).collect_btree(),
        evicted: graceful_eviction_tasks.into_iter().flatten().map(|task| task.from_cluster.into()).collect_btree(),
        statuses: status.map(|status| statuses(Node(status.get()))).transpose()?.unwrap_or_default(),
    }))))
}

/// Parses `status.aggregatedStatus`, whose entries have the shape of the bound kind's status.
fn statuses(status: Node<'_>) -> Result<BTreeMap<ClusterName, Option<KarmadaStatus>>, FieldError> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Status<'a> {
        #[serde(borrow)]
        aggregated_status: Option<Vec<Entry<'a>>>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Entry<'a> {
        cluster_name: String,
        applied: Option<bool>,
        #[serde(borrow)]
        status: Option<MemberStatus<'a>>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct MemberStatus<'a> {
        #[serde(borrow)]
        load_balancer: Option<wire::LoadBalancer<'a>>,
        replicas: Option<usize>,
        ready_replicas: Option<usize>,
    }
    let convert = |status: MemberStatus<'_>| KarmadaStatus {
        addresses: load_balancer(Some(wire::LoadBalancedStatus { load_balancer: status.load_balancer })),
        ready: status.ready_replicas.unwrap_or(0),
        total: status.replicas.unwrap_or(0),
    };
    let entries = status.read::<Status<'_>>("status")?.aggregated_status.into_iter().flatten();
    let statuses = entries.map(|Entry { cluster_name, applied, status }| {
        // If the object was applied, a missing status means empty rather than unknown. An example is a Service that is
        // no longer a load balancer.
        let empty = (applied == Some(true)).then(KarmadaStatus::default);
        (cluster_name.into(), status.map(convert).or(empty))
    });
    Ok(statuses.collect_btree())
}

fn service(input: &mut Input<'_>) -> Parsed {
    #[derive(Default, Deserialize)]
    struct Spec {
        r#type: Option<String>,
        selector: Option<BTreeMap<String, String>>,
    }
    let spec = input.body.read::<wire::WithSpec<Spec>>("")?.spec.unwrap_or_default();
    let is_load_balancer = spec.r#type.as_deref() == Some("LoadBalancer");
    let service = KarmadaService { is_load_balancer, selector: spec.selector.unwrap_or_default() };
    Ok(Some(template(input, KarmadaFact::Service(service))))
}

fn ingress(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    struct Spec {
        rules: Option<Vec<Rule>>,
    }
    #[derive(Deserialize)]
    struct Rule {
        host: Option<String>,
    }
    // Called only to warn of invalid annotations. The backends are parsed again into a separate resource, and their
    // errors are reported there.
    drop(super::builtin::template_backends(input.body, input.warnings));
    let rules = input.body.read::<wire::WithSpec<Spec>>("")?.spec.and_then(|spec| spec.rules);
    let hosts: BTreeSet<String> = rules.into_iter().flatten().filter_map(|rule| rule.host).collect_btree();
    Ok(Some(template(input, KarmadaFact::Ingress(hosts.into_iter().filter(|host| !host.is_empty()).collect()))))
}

fn workload(input: &mut Input<'_>, kind: &str) -> Parsed {
    #[derive(Deserialize)]
    struct Spec {
        template: Option<Template>,
    }
    #[derive(Deserialize)]
    struct Template {
        metadata: Option<Metadata>,
    }
    #[derive(Deserialize)]
    struct Metadata {
        labels: Option<BTreeMap<String, String>>,
    }
    let spec = input.body.read::<wire::WithSpec<Spec>>("")?.spec;
    let labels = spec.and_then(|spec| spec.template?.metadata?.labels).unwrap_or_default();
    Ok(Some(resource(KarmadaFact::Workload(format!("{kind}/{}", input.name).into(), labels))))
}

fn template(input: &Input<'_>, template: KarmadaFact) -> Resource {
    resource(if input.label(PUBLISH_LABEL) == Some("false") { KarmadaFact::Unpublished } else { template })
}

fn resource(fact: KarmadaFact) -> Resource {
    Resource::Karmada(fact.into())
}
