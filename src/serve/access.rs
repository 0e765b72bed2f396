//! Access control for zone transfers, by client address, TSIG key or both.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use mcdns_dns::OwnerName;

/// Length of the prefix in front of an IPv4 address mapped into IPv6 (RFC 4291 section 2.5.5.2).
const MAPPED_PREFIX: u8 = 96;

/// Allows a request that matches any rule. An empty list denies all requests.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessList {
    /// In the order of the settings.
    pub rules: Vec<AccessRule>,
    /// Whether both addresses of a connection must be loopback. A sidecar such as Istio's forwards other clients from
    /// a loopback address, but to the Pod's own.
    pub is_local_only: bool,
}

/// Matches a request that meets both conditions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessRule {
    /// The client's address must be in one of these; if empty, any address will do.
    pub networks: Vec<Network>,
    /// The request must be signed with one of these keys; if empty, no signature is needed.
    pub keys: Vec<OwnerName>,
}

/// A range of addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Network {
    /// Any address in the range.
    pub address: IpAddr,
    /// Length of the prefix in bits.
    pub prefix: u8,
}

impl AccessList {
    /// Allows the requests that match one of these rules, at any address of the server.
    pub fn new(rules: Vec<AccessRule>) -> Self {
        Self { rules, is_local_only: false }
    }

    /// Allows only connections whose two addresses are loopback.
    pub fn loopback() -> Self {
        let rules = vec![AccessRule { networks: Network::LOOPBACK.to_vec(), keys: Vec::new() }];
        Self { rules, is_local_only: true }
    }

    /// True if a request from `address`, signed with `key` if there is one, matches a rule. The signature must have
    /// been verified.
    pub fn allows(&self, address: IpAddr, key: Option<&OwnerName>) -> bool {
        self.rules.iter().any(|rule| {
            (rule.networks.is_empty() || rule.networks.iter().any(|network| network.contains(address)))
                && (rule.keys.is_empty() || key.is_some_and(|key| rule.keys.contains(key)))
        })
    }
}

impl Network {
    /// The loopback addresses (RFC 1122 section 3.2.1.3, RFC 4291 section 2.5.3).
    pub const LOOPBACK: [Self; 2] = [
        Self { address: IpAddr::V4(Ipv4Addr::new(127, 0, 0, 0)), prefix: 8 },
        Self { address: IpAddr::V6(Ipv6Addr::LOCALHOST), prefix: 128 },
    ];

    /// True if the address is in this network. IPv4 addresses mapped into IPv6 count as IPv4, both in the network and
    /// in `address`.
    pub fn contains(&self, address: IpAddr) -> bool {
        let same = |network: u128, candidate: u128, bits: u32, prefix: u8| {
            let shift = bits.saturating_sub(prefix.into());
            shift >= 128 || network >> shift == candidate >> shift
        };
        let prefix = match (self.address, self.address.to_canonical()) {
            (IpAddr::V6(_), IpAddr::V4(_)) => self.prefix.saturating_sub(MAPPED_PREFIX),
            _ => self.prefix,
        };
        match (self.address.to_canonical(), address.to_canonical()) {
            (IpAddr::V4(network), IpAddr::V4(candidate)) => {
                same(network.to_bits().into(), candidate.to_bits().into(), 32, prefix)
            }
            (IpAddr::V6(network), IpAddr::V6(candidate)) => same(network.to_bits(), candidate.to_bits(), 128, prefix),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(text: &str) -> Network {
        let (address, prefix) = text.split_once('/').expect("a prefix");
        Network { address: address.parse().expect("an address"), prefix: prefix.parse().expect("a number") }
    }

    #[test]
    fn a_network_contains_the_addresses_of_its_prefix() {
        for (text, inside, outside) in [
            ("192.0.2.0/24", "192.0.2.255", "192.0.3.0"),
            ("192.0.2.7/32", "192.0.2.7", "192.0.2.6"),
            ("0.0.0.0/0", "203.0.113.9", "::1"),
            ("::/0", "2001:db8::1", "192.0.2.1"),
            ("2001:db8::/33", "2001:db8:7fff::1", "2001:db8:8000::1"),
            ("192.0.2.0/24", "::ffff:192.0.2.1", "::192.0.2.1"),
            ("::ffff:192.0.2.0/120", "192.0.2.1", "192.0.3.1"),
            ("::ffff:0:0/96", "192.0.2.1", "2001:db8::1"),
        ] {
            assert!(network(text).contains(inside.parse().expect("an address")), "{text} {inside}");
            assert!(!network(text).contains(outside.parse().expect("an address")), "{text} {outside}");
        }
    }

    #[test]
    fn a_request_must_meet_all_conditions_of_one_rule() {
        let key: OwnerName = "transfer-key".parse().expect("a name");
        let other: OwnerName = "other".parse().expect("a name");
        let inside = "192.0.2.1".parse().expect("an address");
        let outside = "198.51.100.1".parse().expect("an address");
        let both = AccessRule { networks: vec![network("192.0.2.0/24")], keys: vec![key.clone()] };
        let list = AccessList::new(vec![both]);
        assert!(list.allows(inside, Some(&key)));
        assert!(!list.allows(inside, None));
        assert!(!list.allows(inside, Some(&other)));
        assert!(!list.allows(outside, Some(&key)));
        let by_key = AccessRule { networks: Vec::new(), keys: vec![other.clone()] };
        let list = AccessList::new([list.rules, vec![by_key]].concat());
        assert!(list.allows(outside, Some(&other)));
        assert!(!AccessList::default().allows(inside, Some(&key)));
    }
}
