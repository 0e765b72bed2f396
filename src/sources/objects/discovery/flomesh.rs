//! Parses the multi-cluster kinds of Flomesh's ErieCanal and FSM. The two products differ only in their API group.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_model::{
    ClusterFact, ClusterName, Condition, ConditionStatus, LabelSelector, Resource, ResourceKind,
    check::{Reason, shorten},
    collections::CollectBTree as _,
    discovery::{DiscoveryOptions, FlomeshBalancing, FlomeshFact, FlomeshTarget, SourceKind},
};
use serde::Deserialize;

use crate::objects::{
    Location, ResourceType,
    auxiliary::{Auxiliary, ParsedAuxiliary, ReadFrom},
    field::{FieldError, Node},
    kinds::discovery_row,
    kubefed,
    parser::{Input, Parsed, optional_text, time},
    wire,
};

const VERSIONS: &[&str] = &["multicluster.flomesh.io/v1alpha1", "flomesh.io/v1alpha1"];

pub(super) static RESOURCE_TYPES: &[ResourceType] = &[
    // A Cluster yields two resources: the member and its gateway. They are separate because the gateway is needed even
    // if a KubeFedCluster overrides the member.
    ResourceType {
        location: Location::HostClusterScoped,
        auxiliary: Some(Auxiliary {
            kind: ResourceKind::FlomeshGateway,
            read_from: ReadFrom::Everywhere,
            parser: gateway,
        }),
        ..discovery_row(ResourceKind::FlomeshCluster, "flomesh-cluster", "clusters", VERSIONS, cluster, all)
    },
    discovery_row(ResourceKind::FlomeshExport, "flomesh-export", "serviceexports", VERSIONS, export, all),
    discovery_row(ResourceKind::FlomeshImport, "flomesh-import", "serviceimports", VERSIONS, import, all),
    discovery_row(ResourceKind::FlomeshPolicy, "flomesh-policy", "globaltrafficpolicies", VERSIONS, policy, all),
];

fn all(options: &DiscoveryOptions) -> Option<LabelSelector> {
    options.has(SourceKind::Flomesh).then(LabelSelector::default)
}

#[derive(Deserialize)]
struct Object<'a, Spec> {
    spec: Option<Spec>,
    #[serde(borrow)]
    status: Option<Status<'a>>,
}

#[derive(Deserialize)]
struct Status<'a> {
    #[serde(borrow)]
    conditions: Option<Vec<wire::Condition<'a>>>,
}

/// `spec` of a Cluster. The field `kubeconfig` is omitted on purpose, because it is a credential.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ClusterSpec {
    region: Option<Arc<str>>,
    zone: Option<Arc<str>>,
    gateway_host: Option<Arc<str>>,
    is_in_cluster: Option<bool>,
}

impl<'a, Spec> Object<'a, Spec> {
    fn condition(&self, kind: &str) -> Option<&wire::Condition<'a>> {
        self.status.as_ref()?.conditions.iter().flatten().find(|condition| condition.kind.as_str() == kind)
    }

    fn is(&self, kind: &str) -> bool {
        self.condition(kind).and_then(|found| found.status.as_ref()).is_some_and(|status| status.as_str() == "True")
    }
}

fn cluster(input: &mut Input<'_>) -> Parsed {
    let object: Object<'_, ClusterSpec> = input.body.read("")?;
    let ready = object.condition("Managed").map(|managed| Condition {
        status: if object.is("Managed") { ConditionStatus::True } else { ConditionStatus::False },
        since: time(managed.last_transition_time.as_ref(), "status.conditions[].lastTransitionTime", input.warnings),
        reason: managed.reason.as_ref().and_then(optional_text),
    });
    let spec = object.spec.unwrap_or_default();
    // ErieCanal creates a Cluster with `isInCluster` for the cluster that it runs in, even if that is not a member.
    if spec.is_in_cluster == Some(true) {
        return Ok(None);
    }
    let known = |text: Option<Arc<str>>| text.filter(|text| !matches!(&**text, "" | "default"));
    let (region, availability_zones) = (known(spec.region), known(spec.zone).into_iter().collect());
    Ok(Some(Resource::Cluster(Box::new(ClusterFact {
        ready,
        region,
        availability_zones,
        ..kubefed::cluster_metadata(input)
    }))))
}

fn gateway(body: Node<'_>) -> ParsedAuxiliary {
    let object: Object<'_, ClusterSpec> = body.read("")?;
    let is_managed = object.is("Managed");
    let spec = object.spec.filter(|spec| spec.is_in_cluster != Some(true));
    let fact = spec.map(|spec| FlomeshFact::Gateway { host: not_empty(spec.gateway_host), is_managed });
    Ok(fact.map(|fact| Resource::Flomesh(fact.into())))
}

fn export(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    struct Spec {
        rules: Option<Vec<Rule>>,
    }
    #[derive(Deserialize)]
    struct Rule {
        path: Option<String>,
    }
    let object: Object<'_, Spec> = input.body.read("")?;
    let reason = |kind: &str, state: &str| {
        let message = object.condition(kind).and_then(|found| found.message.as_ref().and_then(optional_text));
        let message = message.map_or_default(|message| format!(" ({})", shorten(&message)));
        format!("its condition {kind} is {state}{message}")
    };
    let rejection = (!object.is("Valid")).then(|| reason("Valid", "not True"));
    // The condition Conflict is only a warning: the Flomesh controller also sets it if another member is unreachable,
    // and the gateway serves the export regardless.
    if rejection.is_none() && object.is("Conflict") {
        let message = format!("the export is used although {}", reason("Conflict", "True"));
        let help = "the controller never clears the condition; once all clusters are up and their Services have the \
                    same type and ports, remove it with `kubectl edit --subresource=status`";
        input.warnings.push(FieldError::new(Reason::ExportConflict, "status.conditions", message).help(help));
    }
    let rules = object.spec.and_then(|spec| spec.rules).unwrap_or_default();
    Ok(Some(resource(FlomeshFact::Export { rejection, path: rules.into_iter().find_map(|rule| subpath(rule.path)) })))
}

fn import(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    struct Spec {
        ports: Option<Vec<Port>>,
    }
    #[derive(Deserialize)]
    struct Port {
        endpoints: Option<Vec<Endpoint>>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Endpoint {
        cluster_key: String,
        target: Target,
    }
    #[derive(Deserialize)]
    struct Target {
        host: Option<Arc<str>>,
        ip: Option<Arc<str>>,
        path: Option<String>,
    }
    let ports = input.body.read::<Object<'_, Spec>>("")?.spec.and_then(|spec| spec.ports).unwrap_or_default();
    let mut targets: BTreeMap<ClusterName, FlomeshTarget> = BTreeMap::new();
    for Endpoint { cluster_key, target } in ports.into_iter().flat_map(|port| port.endpoints.unwrap_or_default()) {
        let known = targets.entry(cluster_name(&cluster_key)).or_default();
        // Prefer `host`, because `ip` is only what `host` resolved to when the ServiceImport was written.
        known.host = known.host.take().or(not_empty(target.host)).or(not_empty(target.ip));
        known.path = known.path.take().or(subpath(target.path));
    }
    Ok(Some(resource(FlomeshFact::Import(targets))))
}

fn policy(input: &mut Input<'_>) -> Parsed {
    #[derive(Default, Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Spec {
        lb_type: Option<FlomeshBalancing>,
        targets: Option<Vec<Target>>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Target {
        cluster_key: String,
        weight: Option<u32>,
    }
    let spec = input.body.read::<Object<'_, Spec>>("")?.spec.unwrap_or_default();
    let targets = spec.targets.into_iter().flatten();
    let targets: BTreeMap<_, _> =
        targets.map(|one| (cluster_name(&one.cluster_key), one.weight.unwrap_or(0))).collect_btree();
    let balancing = spec.lb_type.unwrap_or_default();
    if balancing == FlomeshBalancing::FailOver && targets.is_empty() {
        return Err(FieldError::missing("spec.targets").help("list the clusters that FailOver may use"));
    }
    Ok(Some(resource(FlomeshFact::Policy { balancing, targets })))
}

/// Extracts the name from a cluster key, `REGION/ZONE/GROUP/NAME`. The name is unique, because Clusters have no
/// namespace.
fn cluster_name(key: &str) -> ClusterName {
    key.rsplit_once('/').map_or(key, |(_, name)| name).into()
}

fn subpath(path: Option<String>) -> Option<String> {
    path.filter(|path| !matches!(&**path, "" | "/"))
}

fn not_empty(text: Option<Arc<str>>) -> Option<Arc<str>> {
    text.filter(|text| !text.is_empty())
}

fn resource(fact: FlomeshFact) -> Resource {
    Resource::Flomesh(fact.into())
}
