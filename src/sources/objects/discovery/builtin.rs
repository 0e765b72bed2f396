//! The built-in kinds that several sources share.

use mcdns_core::{
    discovery::{DiscoveryOptions, IngressFact, PUBLISH_LABEL, ServiceFact, SliceFact, SourceKind},
    model::{Extension, ExtensionKind, Fact, LabelOperator, LabelRequirement, LabelSelector},
};
use serde::Deserialize;

use crate::objects::{
    ResourceType, builtin,
    facts::{Input, Parsed, load_balancer},
    kinds::{INGRESS_VERSIONS, SLICE_VERSIONS, discovery_row},
    wire,
};

pub(super) static ROWS: &[ResourceType] = &[
    discovery_row(ExtensionKind::Service, "services", &["v1"], service, services),
    discovery_row(ExtensionKind::Slice, "endpointslices", SLICE_VERSIONS, slice, services),
    discovery_row(ExtensionKind::Ingress, "ingresses", INGRESS_VERSIONS, ingress, ingresses),
];

/// Selects Services, and their slices, which inherit their labels.
fn services(options: &DiscoveryOptions) -> Option<LabelSelector> {
    use SourceKind::{Annotations, Flomesh, GatewayRoutes, Karmada, ServiceExports};
    let needs_all = options.has_any(&[Annotations, GatewayRoutes, ServiceExports, Flomesh, Karmada]);
    needs_all.then(LabelSelector::default).or_else(|| labelled(options))
}

fn ingresses(options: &DiscoveryOptions) -> Option<LabelSelector> {
    options.has(SourceKind::Annotations).then(LabelSelector::default).or_else(|| labelled(options))
}

fn labelled(options: &DiscoveryOptions) -> Option<LabelSelector> {
    let (key, values) = (PUBLISH_LABEL.to_owned(), vec!["true".to_owned()]);
    let requirements = vec![LabelRequirement { key, operator: LabelOperator::In, values }];
    options.has(SourceKind::Labels).then_some(LabelSelector { requirements })
}

fn service(input: &mut Input<'_>) -> Parsed {
    let object: wire::Balanced<'_> = input.body.read("")?;
    let is_labelled = input.label(PUBLISH_LABEL) == Some("true");
    let fact = ServiceFact { is_labelled, load_balancer: load_balancer(object.status) };
    Ok(Some(Extension::Service(fact.into()).to_fact()))
}

fn slice(input: &mut Input<'_>) -> Parsed {
    let Some(Fact::Endpoints(slice)) = builtin::endpoint_slice(input)? else { return Ok(None) };
    let ready = slice.endpoints.iter().filter(|endpoint| endpoint.ready).count();
    let fact = SliceFact { service: slice.service, ready, total: slice.endpoints.len() };
    Ok(Some(Extension::Slice(fact.into()).to_fact()))
}

fn ingress(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    struct Ingress {
        spec: Option<Spec>,
    }
    #[derive(Deserialize)]
    struct Spec {
        rules: Option<Vec<Rule>>,
    }
    #[derive(Deserialize)]
    struct Rule {
        host: Option<String>,
    }
    let rules = input.body.read::<Ingress>("")?.spec.and_then(|spec| spec.rules).unwrap_or_default();
    let fact = IngressFact {
        is_labelled: input.label(PUBLISH_LABEL) == Some("true"),
        hosts: rules.into_iter().filter_map(|rule| rule.host).collect(),
        load_balancer: load_balancer(input.body.read::<wire::Balanced<'_>>("")?.status),
    };
    Ok(Some(Extension::Ingress(fact.into()).to_fact()))
}
