//! Views: different addresses at one name for different clients (RFC 9499 section 6).

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    str::FromStr,
    sync::Arc,
};

use ipnet::{IpNet, Ipv6Net};

use crate::{check::shorten, collections::CollectBTree as _};

/// The annotation that confines an object to the views that it lists.
pub const VIEW_ANNOTATION: &str = "mcdns.io/view";

/// The views that an object is confined to.
pub type ViewNames = Arc<BTreeSet<Arc<str>>>;

/// One entry of `serve.views`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct View {
    /// Its name.
    pub name: Arc<str>,
    /// The source addresses that select it; `None` for all.
    pub clients: Option<Vec<AddressRange>>,
    /// The addresses of load balancers and other targets that its generated names may have; `None` for all.
    pub addresses: Option<Vec<AddressRange>>,
}

/// A set of addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressRange {
    /// One network.
    Network(IpNet),
    /// The addresses that are not routed on the internet, except those for documentation.
    Private,
    /// All addresses that are not private.
    Public,
}

/// Parses the value of [`VIEW_ANNOTATION`]. An invalid or empty name is kept, so that a mistake exposes the object nowhere.
pub fn parse_annotation(value: &str) -> ViewNames {
    let names: BTreeSet<_> =
        value.split(',').map(str::trim).filter(|name| !name.is_empty()).map(Arc::from).collect_btree();
    Arc::new(if names.is_empty() { [Arc::from("")].into() } else { names })
}

/// Returns one line for each view, as input to digests. Servers of different releases compare those digests, so the
/// text must not change.
pub fn definitions<'a>(views: impl IntoIterator<Item = &'a View>) -> impl Iterator<Item = String> {
    let show = |ranges: &Vec<AddressRange>| {
        let sorted: BTreeSet<_> = ranges.iter().map(ToString::to_string).collect_btree();
        Vec::from_iter(sorted).join(",")
    };
    views.into_iter().enumerate().map(move |(index, View { name, clients, addresses })| {
        let [clients, addresses] =
            [clients, addresses].map(|ranges| ranges.as_ref().map_or_else(|| "all".into(), show));
        format!("view {index} {name} {clients} {addresses}")
    })
}

impl View {
    /// Whether a query from this source address may get the view.
    #[inline]
    pub fn has_client(&self, address: IpAddr) -> bool {
        contains(self.clients.as_deref(), address)
    }

    /// Whether a generated address belongs in the view.
    pub fn has_address(&self, address: IpAddr) -> bool {
        contains(self.addresses.as_deref(), address)
    }

    /// Whether an object with this annotation belongs in the view.
    pub fn admits(&self, names: Option<&ViewNames>) -> bool {
        names.is_none_or(|names| names.contains(&self.name))
    }
}

#[inline]
fn contains(ranges: Option<&[AddressRange]>, address: IpAddr) -> bool {
    ranges.is_none_or(|ranges| ranges.iter().any(|range| range.contains(&address)))
}

impl AddressRange {
    /// Whether it has all addresses of another range.
    pub fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Network(outer), Self::Network(inner)) => outer.contains(inner),
            (Self::Private | Self::Public, Self::Network(inner)) => {
                // No block of private or public addresses is smaller than a /16.
                let blocks = inner.subnets(inner.prefix_len().max(16));
                blocks.is_ok_and(|mut blocks| blocks.all(|block| self.contains(&block.addr())))
            }
            _ => self == other,
        }
    }

    // If it is inlined, every query prepares the address for all kinds of ranges, which takes 200 more instructions.
    #[inline(never)]
    fn contains(&self, address: &IpAddr) -> bool {
        match (self, address) {
            (_, IpAddr::V6(address)) if let Some(address) = address.to_ipv4_mapped() => self.contains(&address.into()),
            (Self::Network(IpNet::V4(network)), IpAddr::V4(address)) => {
                (network.addr().to_bits() ^ address.to_bits()).leading_zeros() >= network.prefix_len().into()
            }
            (Self::Network(IpNet::V6(network)), IpAddr::V6(address)) => {
                (network.addr().to_bits() ^ address.to_bits()).leading_zeros() >= network.prefix_len().into()
            }
            (Self::Network(_), _) => false,
            (Self::Private, _) => is_private(*address),
            (Self::Public, _) => !is_private(*address),
        }
    }
}

/// The first two octets and the length of each private IPv4 network. Clusters also use the shared (RFC 6598), the
/// benchmarking (RFC 2544) and the reserved range.
const PRIVATE_IPV4: [([u8; 2], u32); 9] = [
    ([0, 0], 8),
    ([10, 0], 8),
    ([100, 64], 10),
    ([127, 0], 8),
    ([169, 254], 16),
    ([172, 16], 12),
    ([192, 168], 16),
    ([198, 18], 15),
    ([240, 0], 4),
];

/// The only network that is allocated for global unicast (RFC 4291 section 2.4).
pub(crate) const PUBLIC_IPV6: Ipv6Net = Ipv6Net::new_assert(Ipv6Addr::new(0x2000, 0, 0, 0, 0, 0, 0, 0), 3);

/// The most leading bits that [`is_private`] depends on.
pub const MAX_PRIVACY_PREFIX: u8 = 16;

/// Whether an address is in [`AddressRange::Private`].
#[inline]
pub fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => {
            PRIVATE_IPV4.iter().any(|(start, length)| difference(address, *start) >> (32 - length) == 0)
        }
        IpAddr::V6(address) => !PUBLIC_IPV6.contains(&address),
    }
}

/// Returns the length of a prefix of this address whose addresses are all private or all public.
pub fn privacy_prefix(address: IpAddr) -> u8 {
    let IpAddr::V4(address) = address else { return PUBLIC_IPV6.prefix_len() };
    let deciding_bits = PRIVATE_IPV4.map(|(start, length)| length.min(difference(address, start).leading_zeros() + 1));
    u8::try_from(deciding_bits.into_iter().fold(0, u32::max)).unwrap_or(MAX_PRIVACY_PREFIX)
}

/// Returns the bits in which an address differs from the network that starts with these octets.
#[inline]
fn difference(address: Ipv4Addr, [first, second]: [u8; 2]) -> u32 {
    address.to_bits() ^ u32::from_be_bytes([first, second, 0, 0])
}

impl FromStr for AddressRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let network = match text {
            "private" => return Ok(Self::Private),
            "public" => return Ok(Self::Public),
            _ => text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)),
        };
        match network {
            Ok(network) if network.addr() != network.addr().to_canonical() => {
                Err(format!("`{text}` is an IPv4-mapped network; write it as an IPv4 network"))
            }
            Ok(network) if network != network.trunc() => {
                Err(format!("`{text}` has host bits; write {} or {}", network.trunc(), network.addr()))
            }
            Ok(network) => Ok(Self::Network(network)),
            Err(_) => Err(format!("`{}` is not `public`, `private` or a network such as 10.0.0.0/8", shorten(text))),
        }
    }
}

impl std::fmt::Display for AddressRange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Network(network) => network.fmt(f),
            Self::Private => f.write_str("private"),
            Self::Public => f.write_str("public"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has(range: &str, address: &str) -> bool {
        contains(Some(&[range.parse().expect("a range")]), address.parse().expect("an address"))
    }

    #[test]
    fn every_address_is_either_private_or_public() {
        for address in ["10.1.2.3", "172.31.0.1", "100.127.0.1", "243.0.0.1", "fd00::1", "::1", "::ffff:192.168.0.1"] {
            assert!(has("private", address) && !has("public", address), "{address}");
        }
        for address in ["172.32.0.1", "100.128.0.1", "192.0.2.1", "2001:db8::1", "::ffff:203.0.113.1"] {
            assert!(has("public", address) && !has("private", address), "{address}");
        }
    }

    #[test]
    fn no_privacy_prefix_has_both_private_and_public_addresses() {
        for start in 0..=u16::MAX {
            let ipv4 = Ipv4Addr::from(u32::from(start) << 16);
            let ipv6 = Ipv6Addr::from(u128::from(start) << 112);
            for address in [IpAddr::V4(ipv4), IpAddr::V6(ipv6)] {
                let prefix = privacy_prefix(address);
                let first = IpNet::new(address, prefix).expect("a prefix").network();
                assert!(prefix <= MAX_PRIVACY_PREFIX);
                assert_eq!((is_private(first), privacy_prefix(first)), (is_private(address), prefix), "{address}");
            }
        }
    }

    #[test]
    fn a_network_matches_mapped_addresses_and_must_be_exact() {
        assert!(has("10.0.0.0/8", "::ffff:10.0.0.1") && has("10.0.0.1", "10.0.0.1") && !has("::/0", "10.0.0.1"));
        assert!(has("10.0.0.0/9", "10.127.0.1") && !has("10.0.0.0/9", "10.128.0.1") && has("0.0.0.0/0", "192.0.2.1"));
        assert!(has("fd00::/8", "fdff::1") && !has("fd00::/8", "fc00::1") && !has("fd00::1", "fd00::"));
        for text in ["10.0.0.1/8", "::ffff:10.0.0.0/104", "Public", ""] {
            assert!(text.parse::<AddressRange>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_misspelt_annotation_matches_no_view() {
        let view = View { name: "internal".into(), clients: None, addresses: None };
        let admits = |value| view.admits(Some(&parse_annotation(value)));
        assert!(!admits("") && admits("public, internal") && !admits("Internal") && !admits("public internal"));
    }
}
