//! Compares the Service in front of the DNS server with this site's name server addresses.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Service;
use mcdns_dns::OwnerName;
use mcdns_model::{
    NamespacedName,
    check::{Finding, Reason, Severity},
    collections::CollectBTree as _,
};

const TIMEOUT: Duration = Duration::from_secs(10);

/// The Service of `selfCheck.service`.
pub(super) struct DnsService {
    pub(super) name: NamespacedName,
    /// The Helm release that has installed it.
    pub(super) release: Option<String>,
    exposure: Result<Exposure>,
}

/// How clients reach the Service.
enum Exposure {
    Missing,
    /// Through Nodes or a proxy, whose addresses the Service does not have.
    Indirect,
    /// At these addresses; none while the load balancer is pending.
    LoadBalancer(BTreeSet<IpAddr>),
}

/// This site as a name server of one zone.
pub(super) struct OwnServer<'a> {
    pub(super) apex: &'a OwnerName,
    pub(super) addresses: BTreeSet<IpAddr>,
    /// Whether any of the addresses answers for the zone.
    pub(super) answers: bool,
    /// `None` if the parent cannot be queried.
    pub(super) is_delegated: Option<bool>,
}

impl DnsService {
    pub(super) async fn read(host: &kube::Client, name: &NamespacedName, resolver: Option<SocketAddr>) -> Self {
        let found = get(host, name).await;
        let annotations = found.iter().flatten().find_map(|service| service.metadata.annotations.as_ref());
        let release = annotations.and_then(|all| all.get("meta.helm.sh/release-name")).cloned();
        let exposure = async { exposure(found?, resolver).await }.await;
        Self { name: name.clone(), release, exposure }
    }

    /// The addresses at which clients reach the Service; `None` if they are unknown.
    pub(super) fn addresses(&self) -> Option<&BTreeSet<IpAddr>> {
        match &self.exposure {
            Ok(Exposure::LoadBalancer(addresses)) => Some(addresses),
            Ok(Exposure::Missing) => Some(const { &BTreeSet::new() }),
            Ok(Exposure::Indirect) | Err(_) => None,
        }
    }

    /// Compares the Service's addresses with the name server's. A difference is an error only if the name server does
    /// not answer, because a proxy may be in between.
    pub(super) fn compare(&self, server: &OwnServer<'_>) -> Option<Finding> {
        let finding = match &self.exposure {
            Err(error) => Finding::new(Reason::DnsServiceNotChecked, format!("not checked: {error:#}"))
                .with_severity(Severity::Info)
                .help("mcdns needs the permission to get this Service, and a resolver for its load balancer"),
            Ok(Exposure::Indirect) => return None,
            Ok(Exposure::Missing) => Finding::new(Reason::DnsServiceMissing, "the DNS Service does not exist")
                .with_severity(if server.answers { Severity::Warning } else { Severity::Error })
                .help("restore it with `helm upgrade`, or name its replacement in selfCheck.service"),
            Ok(Exposure::LoadBalancer(addresses)) => compare_addresses(addresses, server)?,
        };
        Some(finding.about(format!("Service {}", self.name)))
    }
}

fn compare_addresses(balancer: &BTreeSet<IpAddr>, server: &OwnServer<'_>) -> Option<Finding> {
    if !balancer.is_disjoint(&server.addresses) {
        return None;
    }
    // Behind NAT the addresses always differ, and Pods often cannot reach the public one.
    let is_private = |address: &IpAddr| matches!(address, IpAddr::V4(address) if address.is_private());
    let may_be_translated = balancer.iter().any(is_private) && server.addresses.iter().any(|one| !is_private(one));
    let severity = if server.answers || balancer.is_empty() && server.is_delegated != Some(true) {
        Severity::Info
    } else if may_be_translated || server.is_delegated == Some(false) {
        Severity::Warning
    } else {
        Severity::Error
    };
    let [balancer, own] = [balancer, &server.addresses].map(|addresses| {
        let all: Vec<_> = addresses.iter().map(ToString::to_string).collect();
        if all.is_empty() { "no address".to_owned() } else { all.join(", ") }
    });
    let result = if server.answers { "answers" } else { "does not answer" };
    let message =
        format!("the load balancer has {balancer}, but the name server of {} has {own} and {result}", server.apex);
    let help = "give the load balancer the name server's address, or correct serve.advertise, the Domain's nameServer \
                and the glue in the parent zone";
    Some(Finding::new(Reason::DnsServiceAddress, message).with_severity(severity).help(help))
}

async fn get(host: &kube::Client, name: &NamespacedName) -> Result<Option<Service>> {
    let services = kube::Api::<Service>::namespaced(host.clone(), &name.namespace);
    let found =
        tokio::time::timeout(TIMEOUT, services.get_opt(&name.name)).await.context("the API server does not answer")?;
    let found = found.map_err(|error| match error {
        kube::Error::Api(status) => anyhow::Error::msg(status.message),
        other => other.into(),
    });
    found.context("the DNS Service cannot be read")
}

async fn exposure(service: Option<Service>, resolver: Option<SocketAddr>) -> Result<Exposure> {
    let Some(service) = service else { return Ok(Exposure::Missing) };
    let Some(spec) = service.spec.filter(|spec| spec.type_.as_deref() == Some("LoadBalancer")) else {
        return Ok(Exposure::Indirect);
    };
    let mut addresses: BTreeSet<IpAddr> =
        spec.external_ips.iter().flatten().filter_map(|ip| ip.parse().ok()).collect_btree();
    for ingress in service.status.and_then(|status| status.load_balancer?.ingress).unwrap_or_default() {
        if let Some(address) = ingress.ip.and_then(|ip| ip.parse().ok()) {
            addresses.insert(address);
        } else if let Some(host) = ingress.hostname {
            let found = super::resolve(resolver, &host).await?;
            ensure!(!found.is_empty(), "the load balancer {host} has no address yet");
            addresses.extend(found);
        }
    }
    Ok(Exposure::LoadBalancer(addresses))
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    #[rstest]
    #[case::same("192.0.2.1", false, Some(true), None)]
    #[case::moved("192.0.2.2", false, Some(true), Some(Severity::Error))]
    #[case::behind_a_proxy("192.0.2.2", true, Some(true), Some(Severity::Info))]
    #[case::behind_nat("10.0.0.2", false, Some(true), Some(Severity::Warning))]
    #[case::not_delegated("192.0.2.2", false, Some(false), Some(Severity::Warning))]
    #[case::being_installed("", false, None, Some(Severity::Info))]
    #[case::address_lost("", false, Some(true), Some(Severity::Error))]
    fn a_different_address_is_an_error_only_with_evidence_of_an_outage(
        #[case] balancer: &str,
        #[case] answers: bool,
        #[case] is_delegated: Option<bool>,
        #[case] expected: Option<Severity>,
    ) {
        let (apex, addresses) = (&"example.com".parse().unwrap(), [IpAddr::from([192, 0, 2, 1])].into());
        let finding = compare_addresses(
            &balancer.parse().into_iter().collect(),
            &OwnServer { apex, addresses, answers, is_delegated },
        );
        assert_eq!(finding.map(|finding| finding.severity), expected);
    }
}
