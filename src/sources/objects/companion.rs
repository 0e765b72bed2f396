//! Companions: second facts that are read from the same Kubernetes object as the first.
//!
//! A companion has a key of its own, so it changes without its object's fact and the other way round. It exists only
//! while it has content, and it goes with its object.

use std::{collections::BTreeMap, net::IpAddr};

use ipnet::IpNet;
use mcdns_model::{ObjectKey, Resource, ResourceKind};
use serde::Deserialize;

use super::{
    domain_rules,
    field::{FieldError, Node},
    ingress,
    traffic::status,
};

/// A companion parser's result; `None` if there is nothing to report.
pub(crate) type ParsedCompanion = Result<Option<Resource>, FieldError>;

/// How to read the companion of one kind of object.
#[derive(Debug)]
pub(crate) struct Companion {
    pub(crate) kind: ResourceKind,
    pub(super) reading: Reading,
    pub(super) parser: fn(Node<'_>) -> ParsedCompanion,
}

/// Where a companion is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    /// From files and API servers.
    Everywhere,
    /// It is a status that the leader writes; a copy in a file is out of date.
    FromApiServer,
    /// From the API server, by a server that reads no member.
    IfHostOnly,
}

pub(super) const DOMAIN_RULES: Companion =
    Companion { kind: ResourceKind::DomainRules, reading: Reading::Everywhere, parser: domain_rules::parse };
pub(super) const POLICY_STATUS: Companion =
    Companion { kind: ResourceKind::PolicyStatus, reading: Reading::FromApiServer, parser: status::policy };
pub(super) const DRAIN_STATUS: Companion =
    Companion { kind: ResourceKind::DrainStatus, reading: Reading::FromApiServer, parser: status::drain };
pub(super) const SERVICE_POOLS: Companion =
    Companion { kind: ResourceKind::ServicePools, reading: Reading::IfHostOnly, parser: status::pools };
pub(super) const INGRESS_POOLS: Companion = Companion { kind: ResourceKind::IngressPools, ..SERVICE_POOLS };
pub(super) const INGRESS_BACKENDS: Companion =
    Companion { kind: ResourceKind::IngressBackends, reading: Reading::Everywhere, parser: ingress_backends };
pub(super) const NODE_NETWORKS: Companion =
    Companion { kind: ResourceKind::NodeNetworks, reading: Reading::Everywhere, parser: node_networks };

impl Companion {
    /// Returns the key of the companion of an object.
    pub(crate) fn key(&self, object: &ObjectKey) -> ObjectKey {
        ObjectKey { kind: self.kind, ..object.clone() }
    }
}

/// Parses the Services behind each host of an Ingress.
fn ingress_backends(body: Node<'_>) -> ParsedCompanion {
    let hosts =
        ingress::backends(body, &mut Vec::new())?.into_iter().filter(|(_, backends)| !backends.services.is_empty());
    let hosts: BTreeMap<_, _> = hosts.map(|(host, backends)| (host, Vec::from_iter(backends.services))).collect();
    Ok((!hosts.is_empty()).then_some(Resource::IngressBackends(hosts)))
}

/// Parses the addresses and pod networks of a Node.
fn node_networks(body: Node<'_>) -> ParsedCompanion {
    #[derive(Deserialize)]
    struct Object {
        spec: Option<Spec>,
        status: Option<Status>,
    }
    #[derive(Default, Deserialize)]
    struct Spec {
        #[serde(rename = "podCIDR")]
        pod_cidr: Option<String>,
        #[serde(rename = "podCIDRs")]
        pod_cidrs: Option<Vec<String>>,
    }
    #[derive(Deserialize)]
    struct Status {
        addresses: Option<Vec<Address>>,
    }
    #[derive(Deserialize)]
    struct Address {
        #[serde(rename = "type")]
        kind: String,
        address: String,
    }
    let Object { spec, status } = body.read("")?;
    let Spec { pod_cidr, pod_cidrs } = spec.unwrap_or_default();
    let pods = pod_cidr.iter().chain(pod_cidrs.iter().flatten()).filter_map(|cidr| cidr.parse::<IpNet>().ok());
    let addresses = status.and_then(|status| status.addresses).unwrap_or_default();
    let addresses = addresses.iter().filter(|one| matches!(&*one.kind, "InternalIP" | "ExternalIP"));
    let addresses = addresses.filter_map(|one| one.address.parse::<IpAddr>().ok()).map(|one| one.to_canonical().into());
    let mut networks: Vec<IpNet> = pods.map(|network| network.trunc()).chain(addresses).collect();
    networks.sort_unstable();
    networks.dedup();
    Ok((!networks.is_empty()).then_some(Resource::NodeNetworks(networks)))
}
