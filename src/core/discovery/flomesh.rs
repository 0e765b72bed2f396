//! The adapter of ErieCanal and FSM, in which a service is reached through the gateway of each cluster that exports it.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{ClientPolicy, SourceKind, WorkloadKind, export::Export, targets, view::View};
use crate::{
    check::{Finding, FindingCode, Severity, shorten},
    model::{ClusterName, Extension, ExtensionKind, NamespacedName, Scope},
    traffic::{Failover, Tier, TrafficPolicy, Weights},
};

/// The weight of the local cluster, and of a target whose weight is missing or 0.
const DEFAULT_WEIGHT: u32 = 100;

/// An object of ErieCanal and FSM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlomeshFact {
    /// The gateway of a Cluster.
    Gateway {
        /// `spec.gatewayHost`.
        host: Option<Arc<str>>,
        /// Whether the condition `Managed` is true.
        is_managed: bool,
    },
    /// A ServiceExport.
    Export {
        /// Why the controller has not accepted it.
        rejection: Option<String>,
        /// The first path of its rules that is not `/`.
        path: Option<String>,
    },
    /// A ServiceImport, by exporting cluster.
    Import(BTreeMap<ClusterName, FlomeshTarget>),
    /// A `GlobalTrafficPolicy`.
    Policy {
        /// `spec.lbType`.
        balancing: FlomeshBalancing,
        /// The clusters of `spec.targets`, with weight 0 where none is written.
        targets: BTreeMap<ClusterName, u32>,
    },
}

/// The gateway of one cluster according to a ServiceImport.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlomeshTarget {
    /// An address or a host name.
    pub host: Option<Arc<str>>,
    /// The first path that is not `/`.
    pub path: Option<String>,
}

/// `spec.lbType`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlomeshBalancing {
    /// Only the local cluster.
    #[default]
    Locality,
    /// The local cluster and the targets, by weight.
    ActiveActive,
    /// The local cluster while it has endpoints, otherwise all targets.
    FailOver,
}

pub(super) fn derive(view: &mut View<'_>, fact: &FlomeshFact) {
    let Some(member) = view.member().filter(|_| view.options.has(SourceKind::Flomesh)) else { return };
    match fact {
        FlomeshFact::Gateway { .. } => {}
        FlomeshFact::Export { rejection: Some(reason), .. } => {
            let finding = warning(FindingCode::NoTargets, format!("the export is not published: {reason}"));
            view.report(finding.field("status.conditions").help("it is published once the controller accepts it"));
        }
        FlomeshFact::Export { path, .. } => export(view, member, path.as_deref()),
        FlomeshFact::Import(gateways) => gateways.iter().for_each(|(cluster, target)| import(view, cluster, target)),
        FlomeshFact::Policy { balancing, targets } => policy(view, member, *balancing, targets),
    }
}

fn export(view: &mut View<'_>, member: &ClusterName, path: Option<&str>) {
    let Ok(host) = gateway(view, member).map_err(|finding| view.report(*finding)) else { return };
    let workload = view.workload(WorkloadKind::Service);
    let endpoints = Some(view.endpoints(&view.key.scope, &workload.name));
    view.export(&workload, Export { endpoints, ..Export::new(SourceKind::Flomesh, member.clone(), targets(host)) });
    report_path(view, member, path, "spec.rules[].path");
}

/// An import has no readiness, so it only stands in for a ServiceExport that is not read.
fn import(view: &mut View<'_>, cluster: &ClusterName, target: &FlomeshTarget) {
    let workload = view.workload(WorkloadKind::Service);
    if view.get(ExtensionKind::FlomeshExport, &Scope::Member(cluster.clone()), &workload.name).is_some() {
        return;
    }
    let field = "spec.ports[].endpoints[]";
    let Ok(host) = gateway(view, cluster).map_err(|finding| view.report(finding.field(field))) else { return };
    view.export(&workload, Export::new(SourceKind::Flomesh, cluster.clone(), targets(target.host.as_ref().or(host))));
    report_path(view, cluster, target.path.as_deref(), field);
}

fn policy(view: &mut View<'_>, local: &ClusterName, balancing: FlomeshBalancing, targets: &BTreeMap<ClusterName, u32>) {
    let mut weights: BTreeMap<ClusterName, u32> = BTreeMap::new();
    for (cluster, weight) in targets.iter().filter(|_| balancing != FlomeshBalancing::Locality) {
        if view.cluster(cluster).is_none() {
            let finding =
                Finding::new(FindingCode::UnknownCluster, format!("there is no cluster {}", shorten(cluster)));
            view.report(finding.field("spec.targets[].clusterKey").help("write REGION/ZONE/GROUP/NAME of a Cluster"));
        }
        weights.insert(cluster.clone(), if *weight == 0 { DEFAULT_WEIGHT } else { *weight });
    }
    weights.insert(local.clone(), DEFAULT_WEIGHT);
    let mut pools = Some(weights.keys().cloned().collect());
    let mut policy = TrafficPolicy::default();
    match balancing {
        FlomeshBalancing::Locality => {}
        FlomeshBalancing::ActiveActive => {
            if targets.is_empty() {
                pools = None;
                weights.insert(Weights::OTHERS.into(), DEFAULT_WEIGHT);
            }
            policy.weights = Some(Weights::Static(weights));
        }
        FlomeshBalancing::FailOver => {
            let tiers = vec![Tier { clusters: vec![local.clone()], ..Tier::default() }];
            policy.failover = Failover { tiers, ..Failover::default() };
        }
    }
    let workload = view.workload(WorkloadKind::Service);
    let source = format!("GlobalTrafficPolicy {} in {local} ({balancing:?})", workload.name);
    view.route_clients(&workload, local, ClientPolicy { source, policy: policy.into(), pools });
}

/// Returns `spec.gatewayHost` of a managed Cluster.
fn gateway<'a>(view: &mut View<'a>, cluster: &ClusterName) -> Result<Option<&'a Arc<str>>, Box<Finding>> {
    let fact = match view.get(ExtensionKind::FlomeshGateway, &Scope::Host, &NamespacedName::new("", cluster)) {
        Some(Extension::Flomesh(fact)) => Some(&**fact),
        _ => None,
    };
    let (problem, help) = match fact {
        Some(FlomeshFact::Gateway { host, is_managed: true }) => return Ok(host.as_ref()),
        Some(_) => ("is not managed", "it is used once its condition Managed is True"),
        None => ("does not exist in the host", "a member must have the same name as its Cluster"),
    };
    let message = format!("the Cluster {} {problem}, so its gateway is omitted", shorten(cluster));
    Err(Finding::new(FindingCode::UnknownCluster, message).help(help).into())
}

fn report_path(view: &mut View<'_>, cluster: &str, path: Option<&str>, field: &str) {
    let Some(path) = path.map(shorten) else { return };
    let message = format!("the gateway of {cluster} serves it at the path {path}, which DNS cannot convey");
    let help = "the name is published; clients must use that path, or export the service at /";
    view.report(warning(FindingCode::WrongObject, message).field(field).help(help));
}

fn warning(code: FindingCode, message: String) -> Finding {
    Finding { severity: Severity::Warning, ..Finding::new(code, message) }
}
