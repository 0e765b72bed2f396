//! Turns load balancers, as written, into targets.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
    sync::Arc,
};

use mcdns_dns::OwnerName;
use serde::Serialize;

use super::LoadBalancer;
use crate::{
    ClusterName, HostAddressesFact, LoadBalancerItem, check::mistakes::ends_in_number, collections::StableSort as _,
};

/// An address or a host name that clients can be sent to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Target {
    /// An address, in canonical form.
    Address(IpAddr),
    /// A host name in normal form; its addresses are looked up.
    HostName(Arc<str>),
}

/// Why a target is not used.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum TargetProblem {
    /// A loopback, unspecified or multicast address, which no client elsewhere can reach.
    Unreachable(Arc<str>),
    /// Neither an address nor a host name.
    Unreadable(Arc<str>),
    /// A host name without a usable address.
    Unresolved(Arc<str>),
}

/// Whether loopback addresses are targets, as in demos and tests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loopback {
    /// They are unusable.
    Refused,
    /// They are used.
    Allowed,
}

/// One target of one cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterTarget {
    /// The cluster.
    pub cluster: ClusterName,
    /// An address, or the host name of its load balancer.
    pub target: Target,
    /// The address itself, or what the host name resolves to now; never empty.
    pub addresses: BTreeSet<IpAddr>,
}

impl ClusterTarget {
    /// A target that is a single address.
    pub fn of_address(cluster: &ClusterName, address: IpAddr) -> Self {
        Self { cluster: cluster.clone(), target: Target::Address(address), addresses: [address].into() }
    }
}

impl Loopback {
    /// The address in canonical form (RFC 5952; a mapped IPv4 address becomes IPv4), if clients can reach it.
    pub fn usable(self, address: IpAddr) -> Option<IpAddr> {
        let address = address.to_canonical();
        let is_refused = address.is_loopback() && self == Self::Refused;
        (!is_refused && !address.is_unspecified() && !address.is_multicast()).then_some(address)
    }
}

impl Target {
    /// Returns the targets of a load balancer.
    pub fn all_in(items: &[LoadBalancerItem]) -> Vec<Self> {
        let texts = items.iter().flat_map(LoadBalancerItem::texts).filter(|text| !text.is_empty());
        let mut targets: Vec<_> = texts.filter_map(|text| read(text, Loopback::Allowed).ok()).collect();
        targets.stable_sort();
        targets.dedup();
        targets
    }

    /// Returns its addresses, as far as they are known.
    pub fn addresses<'a>(&'a self, known: &'a BTreeMap<Arc<str>, HostAddressesFact>) -> &'a [IpAddr] {
        match self {
            Self::Address(address) => std::slice::from_ref(address),
            Self::HostName(host) => known.get(host).map_or(&[], |known| &known.addresses),
        }
    }

    /// The load balancer item that gives this target.
    pub fn to_item(&self) -> LoadBalancerItem {
        match self {
            Self::Address(address) => LoadBalancerItem { ip: Some(address.to_string().into()), hostname: None },
            Self::HostName(host) => LoadBalancerItem { ip: None, hostname: Some(host.clone()) },
        }
    }
}

/// Sorts by (`ip`, `hostname`), drops duplicates and empty items. The two fields are interpreted by their content, so
/// an address in `hostname` is an address.
pub(super) fn normalise(written: &[LoadBalancerItem], loopback: Loopback) -> LoadBalancer {
    let mut result = LoadBalancer::default();
    for item in written {
        let mut targets = item.texts().filter(|text| !text.is_empty()).filter_map(|text| {
            let read = read(text, loopback);
            read.map_err(|problem| result.problems.push(problem)).ok()
        });
        // One item can show one address and one host name; two of a kind become two items.
        let mut address = None;
        let mut host_name = None;
        let mut spilled = Vec::new();
        for target in targets.by_ref() {
            match &target {
                Target::Address(ip) if address.is_none() => address = Some(Arc::from(ip.to_string())),
                Target::HostName(host) if host_name.is_none() => host_name = Some(host.clone()),
                _ => spilled.push(target.to_item()),
            }
            result.targets.push(target);
        }
        if address.is_some() || host_name.is_some() {
            result.items.push(LoadBalancerItem { ip: address, hostname: host_name });
        }
        result.items.append(&mut spilled);
    }
    result.items.stable_sort();
    result.items.dedup();
    result.targets.stable_sort();
    result.targets.dedup();
    result.problems.stable_sort();
    result.problems.dedup();
    result
}

fn read(text: &Arc<str>, loopback: Loopback) -> Result<Target, TargetProblem> {
    if let Ok(address) = text.parse::<IpAddr>() {
        let address = loopback.usable(address).ok_or_else(|| TargetProblem::Unreachable(text.clone()))?;
        return Ok(Target::Address(address));
    }
    let unreadable = || TargetProblem::Unreadable(text.clone());
    let host = OwnerName::parse_host(text, false).map_err(|_| unreadable())?;
    // A name such as `203.0.113.999` is a mistyped address.
    if ends_in_number(&host) {
        return Err(unreadable());
    }
    Ok(Target::HostName(host.to_string().into()))
}

impl fmt::Display for TargetProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(text) => write!(f, "{text} is a loopback, unspecified or multicast address"),
            Self::Unreadable(text) => write!(f, "`{text}` is neither an address nor a host name"),
            Self::Unresolved(host) => write!(f, "{host} has no usable address"),
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::HostName(host) => f.write_str(host),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normalise(written: &[LoadBalancerItem]) -> LoadBalancer {
        super::normalise(written, Loopback::Refused)
    }

    fn item(ip: &str, hostname: &str) -> LoadBalancerItem {
        let field = |text: &str| (!text.is_empty()).then(|| text.into());
        LoadBalancerItem { ip: field(ip), hostname: field(hostname) }
    }

    #[test]
    fn items_sort_as_strings_with_empty_fields_first() {
        let normalised = normalise(&[item("", "b.lb"), item("10.0.0.2", ""), item("10.0.0.1", "")]);
        assert_eq!(normalised.items, [item("", "b.lb"), item("10.0.0.1", ""), item("10.0.0.2", "")]);
    }

    #[test]
    fn content_decides_what_is_an_address() {
        let normalised = normalise(&[item("LB.example.test.", "192.0.2.1")]);
        assert_eq!(normalised.items, [item("192.0.2.1", "lb.example.test")]);
        let two = normalise(&[item("192.0.2.1", "192.0.2.2")]);
        assert_eq!(two.items, [item("192.0.2.1", ""), item("192.0.2.2", "")]);
    }

    #[test]
    fn addresses_take_their_canonical_form() {
        let normalised = normalise(&[item("2001:DB8:0:0::1", ""), item("::ffff:192.0.2.1", ""), item("192.0.2.1", "")]);
        assert_eq!(normalised.items, [item("192.0.2.1", ""), item("2001:db8::1", "")]);
    }

    #[test]
    fn what_no_client_can_reach_is_left_out() {
        let normalised =
            normalise(&[item("127.0.0.1", ""), item("::", ""), item("203.0.113.999", ""), item("a b", "")]);
        assert_eq!((normalised.items.len(), normalised.targets.len(), normalised.problems.len()), (0, 0, 4));
    }

    #[test]
    fn an_item_with_neither_field_is_dropped() {
        assert_eq!(normalise(&[item("", "")]), LoadBalancer::default());
    }
}
