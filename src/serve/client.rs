//! The source address and transport of a request.

use std::net::SocketAddr;

/// How a request arrived, which decides how long its answer may be and which EDNS options have a meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Transport {
    /// One datagram: 512 octets, or what EDNS announces, up to the listener's own limit.
    Udp,
    /// A stream: 65,535 octets.
    Tcp,
    /// A stream under TLS (RFC 7858).
    Tls,
    /// HTTP under TLS (RFC 8484); one message in the body of each request.
    Https,
    /// A QUIC stream for each message (RFC 9250).
    Quic,
}

impl Transport {
    /// All transports, in the order of their discriminants.
    pub const ALL: [Self; 5] = [Self::Udp, Self::Tcp, Self::Tls, Self::Https, Self::Quic];

    /// The name used in settings, metrics and logs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Udp => "udp",
            Self::Tcp => "tcp",
            Self::Tls => "dot",
            Self::Https => "doh",
            Self::Quic => "doq",
        }
    }

    /// True for encrypted transports, on which padding is useful (RFC 7830).
    pub fn is_encrypted(self) -> bool {
        !matches!(self, Self::Udp | Self::Tcp)
    }
}

/// The sender of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Client {
    /// Source address; only over UDP can it be forged.
    pub address: SocketAddr,
    /// The transport it arrived over.
    pub transport: Transport,
}

/// The properties of a connection that restrict zone transfers over it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TransferPath {
    /// Whether the connection's protocol may carry transfers (RFC 9103 section 7.1).
    pub(crate) is_permitted: bool,
    /// Whether both its addresses are loopback.
    pub(crate) is_local: bool,
}

impl TransferPath {
    /// For UDP and QUIC, which sidecars do not forward, so that the source address alone says whether a client is local.
    pub(crate) const UNRESTRICTED: Self = Self { is_permitted: true, is_local: true };
    /// HTTPS carries no transfer, whatever its addresses are.
    pub(crate) const HTTPS: Self = Self { is_permitted: false, ..Self::UNRESTRICTED };
}
