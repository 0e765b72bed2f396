//! The TLS client of probes and of the peer exchange.

use std::{
    io,
    sync::{Arc, OnceLock},
};

use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{WebPkiSupportedAlgorithms, ring},
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject as _},
};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::connection::Failure;

static SYSTEM_ROOTS: OnceLock<Arc<RootCertStore>> = OnceLock::new();

/// The failure for a certificate that none of the trusted authorities has signed.
pub(crate) const UNKNOWN_ISSUER: Failure = Failure::Remote("the certificate is not signed by a trusted CA");
/// Like [`UNKNOWN_ISSUER`], for the authorities of the system. `SSL_CERT_FILE` replaces them in the whole process.
pub(crate) const UNKNOWN_TO_SYSTEM: Failure = Failure::Remote(
    "the certificate is not signed by a trusted CA; set SSL_CERT_FILE to a file with its CA and the system's CAs",
);

/// Which certificates are accepted.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Trust {
    System,
    Pem(Arc<str>),
    Anything,
}

/// Returns the system's certificate authorities. The first call reads files.
pub(crate) fn system_roots() -> Arc<RootCertStore> {
    SYSTEM_ROOTS.get_or_init(|| roots(rustls_native_certs::load_native_certs().certs)).clone()
}

pub(crate) fn has_read_system_roots() -> bool {
    SYSTEM_ROOTS.get().is_some()
}

fn roots(certificates: impl IntoIterator<Item = CertificateDer<'static>>) -> Arc<RootCertStore> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates);
    Arc::new(roots)
}

/// Returns `None` if there is no certificate to trust.
#[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
pub(crate) fn client_config(trust: &Trust, alpn: &str) -> Option<Arc<ClientConfig>> {
    let provider = Arc::new(ring::default_provider());
    let unverified = Unverified(provider.signature_verification_algorithms);
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().ok()?;
    let roots = match trust {
        Trust::System => Some(system_roots()),
        Trust::Pem(pem) => Some(roots(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten())),
        Trust::Anything => None,
    };
    let builder = match roots {
        Some(roots) if roots.is_empty() => return None,
        Some(roots) => builder.with_root_certificates(roots),
        None => builder.dangerous().with_custom_certificate_verifier(Arc::new(unverified)),
    };
    let mut config = builder.with_no_client_auth();
    config.alpn_protocols = vec![alpn.into()];
    // A resumed session would hide a certificate that has expired or been replaced.
    config.resumption = Resumption::disabled();
    Some(Arc::new(config))
}

/// The name to verify for the host of a URI.
pub(crate) fn server_name(host: &str) -> Option<ServerName<'static>> {
    ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).ok()
}

pub(crate) async fn connect(
    config: &Arc<ClientConfig>,
    name: &ServerName<'static>,
    stream: TcpStream,
    unknown_issuer: Failure,
) -> Result<TlsStream<TcpStream>, Failure> {
    let connected = TlsConnector::from(config.clone()).connect(name.clone(), stream).await;
    connected.map_err(|error| failure(&error, unknown_issuer))
}

/// Maps a TLS error to a fixed message. The messages of rustls quote names from the certificate, which the target
/// controls.
fn failure(error: &io::Error, unknown_issuer: Failure) -> Failure {
    use CertificateError as Invalid;
    Failure::Remote(match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(Error::InvalidCertificate(invalid)) => match invalid {
            Invalid::UnknownIssuer | Invalid::BadSignature => return unknown_issuer,
            Invalid::Expired | Invalid::ExpiredContext { .. } => "the certificate has expired",
            Invalid::NotValidYet | Invalid::NotValidYetContext { .. } => "the certificate is not valid yet",
            Invalid::NotValidForName | Invalid::NotValidForNameContext { .. } => "the certificate is for another host",
            _ => "the certificate is not a valid server certificate",
        },
        _ => "the TLS handshake failed",
    })
}

/// The verifier for `insecureSkipVerify`. It does not check handshake signatures either: that would need a certificate
/// that can be parsed, and proves nothing if the certificate is not trusted.
#[derive(Debug)]
struct Unverified(WebPkiSupportedAlgorithms);

impl ServerCertVerifier for Unverified {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        // ring cannot verify these, but a server with such a key ends the handshake unless they are offered.
        [self.0.supported_schemes(), vec![SignatureScheme::ECDSA_NISTP521_SHA512, SignatureScheme::ED448]].concat()
    }
}
