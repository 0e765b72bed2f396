//! Wildcard sockets that answer from the queried address.
//!
//! By default, the source address of an answer depends on the route back, so on a machine with several addresses it
//! need not be the queried address; resolvers drop such answers. So a socket that is bound to `0.0.0.0` or `[::]`
//! learns with each datagram which address it was sent to (`IP_PKTINFO`, ip(7); `IPV6_RECVPKTINFO`, RFC 3542 section
//! 6), and uses it as the source of the answer. For link-local addresses that includes the interface.

use std::net::{Ipv6Addr, SocketAddr, UdpSocket};

use nix::{
    libc,
    sys::socket::{ControlMessage, ControlMessageOwned, setsockopt, sockopt},
};

/// The queried address.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    V4(libc::in_pktinfo),
    V6(libc::in6_pktinfo),
}

/// True if answers need an explicit source address.
pub(crate) fn is_wildcard(address: SocketAddr) -> bool {
    address.ip().is_unspecified()
}

/// Asks the kernel to report the destination address of each datagram.
pub(crate) fn enable(socket: &UdpSocket, address: SocketAddr) -> std::io::Result<()> {
    match address {
        SocketAddr::V4(_) => setsockopt(socket, sockopt::Ipv4PacketInfo, &true)?,
        SocketAddr::V6(_) => setsockopt(socket, sockopt::Ipv6RecvPacketInfo, &true)?,
    }
    Ok(())
}

impl Source {
    /// The control message that makes this the source of a datagram.
    pub(crate) fn control_message(&self) -> ControlMessage<'_> {
        match self {
            Self::V4(info) => ControlMessage::Ipv4PacketInfo(info),
            Self::V6(info) => ControlMessage::Ipv6PacketInfo(info),
        }
    }

    /// Reads packet information. A multicast address cannot be a source.
    #[expect(clippy::needless_pass_by_value, reason = "the iterator gives values")]
    pub(crate) fn of(message: ControlMessageOwned) -> Option<Self> {
        match message {
            // The interface is left to the routing table, as the routes there and back may differ.
            ControlMessageOwned::Ipv4PacketInfo(info) => {
                // macOS reports the destination only in `ipi_addr`.
                let source = if info.ipi_spec_dst.s_addr == 0 { info.ipi_addr } else { info.ipi_spec_dst };
                Some(Self::V4(libc::in_pktinfo { ipi_ifindex: 0, ipi_spec_dst: source, ..info }))
            }
            ControlMessageOwned::Ipv6PacketInfo(info) => {
                let address = Ipv6Addr::from(info.ipi6_addr.s6_addr);
                if address.is_multicast() {
                    return None;
                }
                // A link-local address is meaningful only on its interface (RFC 4007 section 6).
                let interface = if address.is_unicast_link_local() { info.ipi6_ifindex } else { 0 };
                Some(Self::V6(libc::in6_pktinfo { ipi6_ifindex: interface, ..info }))
            }
            _ => None,
        }
    }
}
