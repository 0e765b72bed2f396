//! Lets one setting of `[::]` work on machines with and without IPv6.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

/// Returns the address to bind for a setting. On a machine without IPv6, `[::]` becomes `0.0.0.0`.
pub fn bindable_address(address: SocketAddr) -> SocketAddr {
    with_fallback(address, || UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).is_ok())
}

fn with_fallback(address: SocketAddr, has_ipv6: impl FnOnce() -> bool) -> SocketAddr {
    if address.ip() == Ipv6Addr::UNSPECIFIED && !has_ipv6() {
        (Ipv4Addr::UNSPECIFIED, address.port()).into()
    } else {
        address
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_ipv6_wildcard_falls_back() {
        let bound = |address: &str, has_ipv6| with_fallback(address.parse().unwrap(), || has_ipv6).to_string();
        assert_eq!(bound("[::]:53", false), "0.0.0.0:53");
        assert_eq!(bound("[::]:53", true), "[::]:53");
        assert_eq!(bound("[::1]:53", false), "[::1]:53");
    }
}
