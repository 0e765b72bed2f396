//! Listener settings: address, protocol and certificate.

use std::{net::SocketAddr, path::PathBuf};

use crate::policy::ListenerOptions;

/// A listening address and its protocol.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// Port 0 stands for any free port.
    pub address: SocketAddr,
    /// The protocol.
    pub service: Service,
    /// Options of this listener alone.
    pub options: ListenerOptions,
}

/// The protocol of a listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Service {
    /// DNS over UDP and TCP, on the same port (RFC 7766 section 5).
    Plain,
    /// DNS over TLS (RFC 7858), transfers included (RFC 9103).
    Tls(CertificateFiles),
    /// DNS over HTTPS (RFC 8484).
    Https {
        /// The server's certificate.
        certificate: CertificateFiles,
        /// Path of the resource, such as `/dns-query`.
        path: String,
    },
    /// DNS over QUIC (RFC 9250).
    Quic(CertificateFiles),
}

/// PEM files of a certificate chain and its key; reread by
/// [`Server::reload_certificates`](crate::Server::reload_certificates).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// The chain, the server's own certificate first.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

impl Listener {
    /// Plain DNS over UDP and TCP on this address, with default options.
    pub fn plain(address: SocketAddr) -> Self {
        Self { address, service: Service::Plain, options: ListenerOptions::default() }
    }
}
