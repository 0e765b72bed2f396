//! TLS settings and handshakes for DNS over TLS (RFC 7858) and DNS over HTTPS.
//!
//! TLS 1.2 and 1.3 with ring; sessions are resumed by tickets whose keys change every six hours and are shared by all
//! threads of a listener. There is no early data, because it can be replayed (RFC 8446 section 8). If a client offers
//! ALPN, a supported protocol must be included; offering none is fine (RFC 7858 does not mention ALPN).
//!
//! Zone transfers over TLS need version 1.3 and the ALPN `dot` (RFC 9103 sections 7.1 and 7.2), and are refused
//! otherwise.

use std::{io, sync::Arc, time::Duration};

use rustls::{ProtocolVersion, ServerConfig, crypto::ring::Ticketer, server::ServerSessionMemoryCache, version};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

use super::certificates::{LiveCertificate, provider};

/// ALPN of DNS over TLS, required for transfers by RFC 9103 section 7.1.
pub(crate) const DOT: &[u8] = b"dot";
/// The handshake timeout, equal to the default idle timeout. A shorter idle timeout takes precedence.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Sessions that are kept for TLS 1.2 clients without tickets, some 1 KB each.
const SESSIONS: usize = 1024;
/// Octets of ciphertext that one connection buffers for a client that does not read: four records.
const CIPHERTEXT: usize = 64 * 1024;

/// The TLS acceptor that all handshakes of a listener share.
pub(crate) fn acceptor(certificate: Arc<LiveCertificate>, protocols: &[&[u8]]) -> Result<TlsAcceptor, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS13, &version::TLS12])?
        .with_no_client_auth()
        .with_cert_resolver(certificate);
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    config.ticketer = Ticketer::new()?;
    config.session_storage = ServerSessionMemoryCache::new(SESSIONS);
    // One ticket is enough for clients that keep their connections; the default of two costs another 200 octets each
    // time.
    config.send_tls13_tickets = 1;
    Ok(TlsAcceptor::from(Arc::new(config)))
}

/// The handshake with one client, which is aborted if it takes too long.
pub(crate) async fn run_handshake<S: AsyncRead + AsyncWrite + Unpin>(
    acceptor: &TlsAcceptor,
    stream: S,
    idle: Duration,
) -> io::Result<TlsStream<S>> {
    let limit = |session: &mut rustls::ServerConnection| session.set_buffer_limit(Some(CIPHERTEXT));
    timeout(HANDSHAKE_TIMEOUT.min(idle), acceptor.accept_with(stream, limit)).await?
}

/// True if the connection meets the requirements of zone transfers.
pub(crate) fn may_transfer(stream: &TlsStream<TcpStream>) -> bool {
    let (_, session) = stream.get_ref();
    session.protocol_version() == Some(ProtocolVersion::TLSv1_3) && session.alpn_protocol() == Some(DOT)
}
