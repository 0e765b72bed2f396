//! The kinds of Karmada. The status of a template is never read: it merges all clusters, and before Karmada 1.14 it
//! had their names in `hostname`.

use std::collections::{BTreeMap, BTreeSet};

use mcdns_core::{
    discovery::{
        DiscoveryOptions, KarmadaBinding, KarmadaFact, KarmadaService, KarmadaStatus, PUBLISH_LABEL, SourceKind,
        TRAFFIC_CONTROL_LABEL,
    },
    model::{ClusterName, Extension, ExtensionKind, Fact, LabelSelector},
};
use serde::{Deserialize, de::IgnoredAny};

use crate::objects::{
    Location, ResourceType,
    facts::{Input, Parsed, load_balancer},
    field::FieldError,
    kinds::{INGRESS_VERSIONS, discovery_row},
    kubefed, wire,
};

pub(super) static ROWS: &[ResourceType] = &[
    ResourceType {
        location: Location::HostClusterScoped,
        ..row(ExtensionKind::KarmadaCluster, "clusters", &["cluster.karmada.io/v1alpha1"], cluster)
    },
    row(ExtensionKind::KarmadaBinding, "resourcebindings", &["work.karmada.io/v1alpha2"], binding),
    row(ExtensionKind::KarmadaService, "services", &["v1"], service),
    row(ExtensionKind::KarmadaIngress, "ingresses", INGRESS_VERSIONS, ingress),
    row(ExtensionKind::KarmadaDeployment, "deployments", &["apps/v1"], |input| workload(input, "Deployment")),
    row(ExtensionKind::KarmadaStatefulSet, "statefulsets", &["apps/v1"], |input| workload(input, "StatefulSet")),
];

/// The groups and kinds whose bindings matter.
const BOUND: [(&str, &[&str]); 5] = [
    ("", &["Service"]),
    ("apps", &["Deployment", "StatefulSet"]),
    ("networking.k8s.io", &["Ingress"]),
    ("extensions", &["Ingress"]),
    ("gateway.networking.k8s.io", &["HTTPRoute", "GRPCRoute", "TLSRoute"]),
];

const fn row(
    kind: ExtensionKind,
    plural: &'static str,
    versions: &'static [&'static str],
    parser: fn(&mut Input<'_>) -> Parsed,
) -> ResourceType {
    ResourceType { location: Location::Host, ..discovery_row(kind, plural, versions, parser, selection) }
}

fn selection(options: &DiscoveryOptions) -> Option<LabelSelector> {
    options.has(SourceKind::Karmada).then(LabelSelector::default)
}

impl ResourceType {
    /// Whether it is read from the Karmada API server, which need not be the host.
    pub fn is_in_karmada(&self) -> bool {
        ROWS.iter().any(|row| row.extension == self.extension)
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
    // Its conditions and metadata have the form of a KubeFedCluster's.
    let Some(Fact::Cluster(mut fact)) = kubefed::cluster(input)? else { return Ok(None) };
    let Spec { region, zones, zone } = spec.unwrap_or_default();
    let zones = zones.filter(|zones| !zones.is_empty()).unwrap_or_else(|| zone.into_iter().collect());
    fact.region = region.map(Into::into);
    fact.availability_zones = zones.into_iter().map(Into::into).collect();
    if status.and_then(|status| status.remedy_actions).into_iter().flatten().any(|action| action == "TrafficControl") {
        fact.labels.insert(TRAFFIC_CONTROL_LABEL.to_owned(), "true".to_owned());
    }
    Ok(Some(Fact::Cluster(fact)))
}

fn binding(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    struct Head {
        spec: Spec,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Spec {
        resource: Resource,
        clusters: Option<Vec<Named>>,
        required_by: Option<Vec<Dependent>>,
        graceful_eviction_tasks: Option<Vec<Eviction>>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Resource {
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
    let Spec { resource, clusters, required_by, graceful_eviction_tasks } = input.body.read::<Head>("")?.spec;
    let group = resource.api_version.split_once('/').map_or("", |(group, _)| group);
    if !BOUND.iter().any(|(known, kinds)| *known == group && kinds.contains(&resource.kind.as_str())) {
        return Ok(None);
    }
    let required = required_by.into_iter().flatten().filter_map(|dependent| dependent.clusters);
    Ok(Some(envelope(KarmadaFact::Binding(KarmadaBinding {
        resource: format!("{}/{}", resource.kind, resource.name).into(),
        placed: clusters.into_iter().chain(required).flatten().map(|cluster| cluster.name.into()).collect(),
        evicted: graceful_eviction_tasks.into_iter().flatten().map(|task| task.from_cluster.into()).collect(),
        statuses: statuses(input)?,
    }))))
}

/// Reads `status.aggregatedStatus`, whose entries have the shape of the bound kind's status.
fn statuses(input: &Input<'_>) -> Result<BTreeMap<ClusterName, Option<KarmadaStatus>>, FieldError> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Status<S> {
        aggregated_status: Option<Vec<Entry<S>>>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Entry<S> {
        cluster_name: String,
        status: Option<S>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Replicas {
        replicas: Option<usize>,
        ready_replicas: Option<usize>,
    }
    let balanced = input.body.read::<Object<IgnoredAny, Status<wire::BalancedStatus<'_>>>>("")?.status;
    let counted = input.body.read::<Object<IgnoredAny, Status<Replicas>>>("")?.status;
    let balanced = balanced.and_then(|status| status.aggregated_status).into_iter().flatten();
    let counted = counted.and_then(|status| status.aggregated_status).into_iter().flatten();
    let entries = balanced.zip(counted).map(|(balanced, counted)| {
        let status = counted.status.map(|counts| KarmadaStatus {
            addresses: load_balancer(balanced.status),
            ready: counts.ready_replicas.unwrap_or(0),
            total: counts.replicas.unwrap_or(0),
        });
        (counted.cluster_name.into(), status)
    });
    Ok(entries.collect())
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
    let rules = input.body.read::<wire::WithSpec<Spec>>("")?.spec.and_then(|spec| spec.rules);
    let hosts: BTreeSet<String> = rules.into_iter().flatten().filter_map(|rule| rule.host).collect();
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
    Ok(Some(envelope(KarmadaFact::Workload(format!("{kind}/{}", input.name).into(), labels))))
}

fn template(input: &Input<'_>, template: KarmadaFact) -> Fact {
    envelope(if input.label(PUBLISH_LABEL) == Some("false") { KarmadaFact::Unpublished } else { template })
}

fn envelope(fact: KarmadaFact) -> Fact {
    Extension::Karmada(fact.into()).to_fact()
}
