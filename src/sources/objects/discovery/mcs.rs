//! Parses the kinds of the Kubernetes Multi-Cluster Services (MCS) API.

use std::net::IpAddr;

use mcdns_model::{
    LabelOperator, LabelRequirement, LabelSelector, Resource, ResourceKind,
    check::{Reason, shorten},
    discovery::{
        DiscoveryOptions, IMPORT_LABEL, ImportedPort, ImportedSlice, McsFact, SOURCE_CLUSTER_LABEL, SourceKind,
    },
};
use serde::Deserialize;

use crate::objects::{
    ResourceType,
    field::FieldError,
    kinds::{SLICE_VERSIONS, discovery_row},
    parser::{Input, Parsed},
    wire,
};

const VERSIONS: &[&str] = &["multicluster.x-k8s.io/v1beta1", "multicluster.x-k8s.io/v1alpha1"];

/// The `managed-by` label of the EndpointSlices that Submariner's Lighthouse writes.
const LIGHTHOUSE: &str = "lighthouse-agent.submariner.io";

pub(super) static RESOURCE_TYPES: &[ResourceType] = &[
    discovery_row(ResourceKind::ServiceExport, "service-export", "serviceexports", VERSIONS, export, exports),
    discovery_row(ResourceKind::ServiceImport, "service-import", "serviceimports", VERSIONS, import, imports),
    discovery_row(ResourceKind::ImportedSlice, "imported-slice", "endpointslices", SLICE_VERSIONS, slice, slices),
];

#[derive(Deserialize)]
struct Port {
    name: Option<String>,
    protocol: Option<String>,
    #[serde(rename = "port")]
    number: Option<u16>,
}

fn exports(options: &DiscoveryOptions) -> Option<LabelSelector> {
    options.has(SourceKind::ServiceExports).then(LabelSelector::default)
}

fn imports(options: &DiscoveryOptions) -> Option<LabelSelector> {
    options.has(SourceKind::ClusterSet).then(LabelSelector::default)
}

fn slices(options: &DiscoveryOptions) -> Option<LabelSelector> {
    let imported = LabelRequirement { key: IMPORT_LABEL.to_owned(), operator: LabelOperator::Exists, values: vec![] };
    options.has(SourceKind::ClusterSet).then(|| LabelSelector { requirements: vec![imported] })
}

fn export(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    struct Export<'a> {
        #[serde(borrow)]
        status: Option<Status<'a>>,
    }
    #[derive(Deserialize)]
    struct Status<'a> {
        #[serde(borrow)]
        conditions: Option<Vec<wire::Condition<'a>>>,
    }
    let conditions = input.body.read::<Export<'_>>("")?.status.and_then(|status| status.conditions).unwrap_or_default();
    let refusal = conditions
        .iter()
        .find(|one| one.kind.as_str() == "Valid" && one.status.as_ref().map(wire::Text::as_str) == Some("False"));
    let invalid = refusal.map(|one| one.reason.as_ref().map_or("no reason", wire::Text::as_str).to_owned());
    Ok(Some(fact(McsFact::Export { invalid })))
}

fn import(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    struct Spec {
        #[serde(rename = "type")]
        kind: Option<String>,
        ips: Option<Vec<String>>,
        ports: Option<Vec<Port>>,
    }
    // For each local export, Lighthouse keeps an internal ServiceImport in its own namespace. Skip those, because
    // Lighthouse gives them no DNS name either.
    if input.label(IMPORT_LABEL).and(input.label("lighthouse.submariner.io/sourceNamespace")).is_some() {
        return Ok(None);
    }
    let spec = input.body.read::<wire::WithSpec<Spec>>("")?.spec.ok_or_else(|| FieldError::missing("spec"))?;
    let error = match spec.kind.as_deref() {
        Some("Headless") => return Ok(Some(fact(McsFact::Headless))),
        Some("ClusterSetIP") => {
            let written = spec.ips.iter().flatten().enumerate();
            let addresses = written.map(|(index, text)| address(text, || format!("spec.ips[{index}]")));
            let addresses = addresses.collect::<Result<_, _>>()?;
            return Ok(Some(fact(McsFact::ClusterSetIp { addresses, ports: ports(spec.ports) })));
        }
        Some(other) => FieldError::invalid("spec.type", format!("`{}` is not a type of import", shorten(other))),
        None => FieldError::missing("spec.type"),
    };
    Err(error.help("write ClusterSetIP or Headless"))
}

fn slice(input: &mut Input<'_>) -> Parsed {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Slice {
        address_type: Option<String>,
        endpoints: Option<Vec<Endpoint>>,
        ports: Option<Vec<Port>>,
    }
    #[derive(Deserialize)]
    struct Endpoint {
        addresses: Option<Vec<String>>,
        hostname: Option<String>,
        conditions: Option<wire::SliceConditions>,
    }
    let Some(service) = input.label(IMPORT_LABEL) else { return Ok(None) };
    let slice: Slice = input.body.read("")?;
    if slice.address_type.as_deref() == Some("FQDN") {
        let error = FieldError::new(
            Reason::IneffectiveField,
            "addressType",
            "the host names of an imported slice give no records",
        );
        input.warnings.push(error.help("export a Service whose endpoints have IP addresses"));
        return Ok(None);
    }
    let mut ready = Vec::new();
    for (index, Endpoint { addresses, hostname, conditions }) in slice.endpoints.into_iter().flatten().enumerate() {
        if conditions.unwrap_or_default().ready == Some(false) {
            continue;
        }
        for (position, text) in addresses.iter().flatten().enumerate() {
            match address(text, || format!("endpoints[{index}].addresses[{position}]")) {
                Ok(address) => ready.push((address, hostname.clone().filter(|hostname| !hostname.is_empty()))),
                Err(error) => input.warnings.push(error),
            }
        }
    }
    let cluster = input.label(SOURCE_CLUSTER_LABEL).filter(|cluster| !cluster.is_empty()).map(str::to_owned);
    let slice = ImportedSlice { service: service.into(), cluster, ready, ports: ports(slice.ports) };
    let has_cluster_ip = input.label("endpointslice.kubernetes.io/managed-by") == Some(LIGHTHOUSE)
        && input.label("lighthouse.submariner.io/is-headless") != Some("true");
    Ok(Some(if has_cluster_ip { Resource::ClusterIpSlice(slice.into()) } else { fact(McsFact::Slice(slice)) }))
}

fn address(text: &str, field: impl FnOnce() -> String) -> Result<IpAddr, FieldError> {
    text.parse().map_err(|_| {
        FieldError::invalid(field(), format!("`{}` is not an IP address", shorten(text)))
            .help("write an IPv4 or IPv6 address")
    })
}

/// Converts ports. A port without a number means all ports, which SRV cannot express, and is skipped.
fn ports(written: Option<Vec<Port>>) -> Vec<ImportedPort> {
    let convert = |Port { name, protocol, number }| {
        let protocol = protocol.filter(|protocol| !protocol.is_empty()).unwrap_or_else(|| "TCP".to_owned());
        Some(ImportedPort { name: name.unwrap_or_default(), protocol, number: number? })
    };
    written.into_iter().flatten().filter_map(convert).collect()
}

fn fact(fact: McsFact) -> Resource {
    Resource::Mcs(fact.into())
}
