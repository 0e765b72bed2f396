//! Relaxed checks of a member's certificate, following KubeFed's `spec.disabledTLSValidations`: `*` disables all
//! checks, `SubjectName` that of the name, `ValidityPeriod` that of the time.

use std::sync::Arc;

use http::Uri;
use hyper::rt::{Read, Write};
use hyper_util::{
    client::{
        legacy::{
            Client as HttpClient,
            connect::{
                Connection, HttpConnector,
                proxy::{SocksV5, Tunnel},
            },
        },
        proxy::matcher::Matcher,
    },
    rt::TokioExecutor,
};
use kube::{
    Client, Config,
    client::{Body, ClientBuilder, ConfigExt as _},
};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject as _},
};
use tower::{BoxError, Service, ServiceExt as _};

use super::member_client::CONNECT_TIME;

/// Most certificates of a chain that may each have expired.
const MAX_CHAIN: usize = 8;

/// The checks that are disabled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Unchecked {
    everything: bool,
    name: bool,
    validity: bool,
}

impl Unchecked {
    /// Reads `spec.disabledTLSValidations`.
    pub(super) fn read(words: &[String]) -> Result<Self, String> {
        let mut unchecked = Self::default();
        for word in words {
            match word.as_str() {
                "*" => unchecked.everything = true,
                "SubjectName" => unchecked.name = true,
                "ValidityPeriod" => unchecked.validity = true,
                _ => {
                    return Err("spec.disabledTLSValidations may only contain `*`, `SubjectName` and `ValidityPeriod`"
                        .to_owned());
                }
            }
        }
        if unchecked.everything && words.len() > 1 {
            return Err("`*` in spec.disabledTLSValidations must be the only entry".to_owned());
        }
        Ok(unchecked)
    }
}

/// The certificates in a PEM text, in DER.
pub(super) fn certificates(pem: &[u8]) -> Vec<Vec<u8>> {
    CertificateDer::pem_slice_iter(pem).filter_map(|found| found.ok().map(|one| one.to_vec())).collect()
}

/// Makes a client without the disabled checks.
pub(super) fn client(mut config: Config, unchecked: Unchecked) -> Result<Client, String> {
    let unusable = |error: kube::Error| format!("no client can be made: {}", super::fault::Fault::of(&error).message());
    config.accept_invalid_certs |= unchecked.everything;
    if !unchecked.name && !unchecked.validity {
        return Client::try_from(config).map_err(unusable);
    }
    let mut authorities = RootCertStore::empty();
    for certificate in config.root_cert.iter().flatten() {
        let added = authorities.add(CertificateDer::from(certificate.clone()));
        added.map_err(|error| format!("a certificate in spec.caBundle cannot be used: {error}"))?;
    }
    let verifier = WebPkiServerVerifier::builder(Arc::new(authorities)).build();
    let verifier = verifier.map_err(|_| {
        "spec.caBundle is required where spec.disabledTLSValidations disables only some checks".to_owned()
    })?;
    let mut tls = config.rustls_client_config().map_err(unusable)?;
    tls.dangerous().set_certificate_verifier(Arc::new(Lenient { verifier, unchecked }));
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(Some(CONNECT_TIME));
    let client = match &config.proxy_url {
        None => client_over(tcp, tls, &config),
        Some(proxy) if proxy.scheme_str() == Some("socks5") => {
            client_over(SocksV5::new(proxy.clone(), tcp), tls, &config)
        }
        Some(proxy) => {
            let mut tunnel =
                Tunnel::new(proxy.clone(), config.rustls_https_connector_with_connector(tcp).map_err(unusable)?);
            // The matcher turns the credentials in the URL into a header.
            let parsed = Matcher::builder().all(proxy.to_string()).build().intercept(&config.cluster_url);
            if let Some(header) = parsed.and_then(|proxy| proxy.basic_auth().cloned()) {
                tunnel = tunnel.with_auth(header);
            }
            client_over(tunnel, tls, &config)
        }
    };
    client.map_err(unusable)
}

/// Makes a client that speaks TLS over the connections of `transport`.
fn client_over<T>(transport: T, tls: ClientConfig, config: &Config) -> Result<Client, kube::Error>
where
    T: Service<Uri> + Clone + Send + Sync + 'static,
    T::Response: Connection + Read + Write + Send + Unpin + 'static,
    T::Future: Send + 'static,
    T::Error: Into<BoxError>,
{
    let connector = hyper_rustls::HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1();
    let http: HttpClient<_, Body> =
        HttpClient::builder(TokioExecutor::new()).build(connector.wrap_connector(transport));
    let http = http.map_err(BoxError::from);
    let namespace = config.default_namespace.clone();
    let base = config.base_uri_layer();
    Ok(match config.auth_layer()? {
        Some(auth) => ClientBuilder::new(http, namespace).with_layer(&auth).with_layer(&base).build(),
        None => ClientBuilder::new(http, namespace).with_layer(&base).build(),
    })
}

/// Verifies a certificate except for its name or its period of validity.
#[derive(Debug)]
struct Lenient {
    verifier: Arc<WebPkiServerVerifier>,
    unchecked: Unchecked,
}

impl ServerCertVerifier for Lenient {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let mut at = now;
        for _ in 0..MAX_CHAIN {
            let checked = self.verifier.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, at);
            let Err(Error::InvalidCertificate(error)) = &checked else { return checked };
            match error {
                // The name is checked last, so everything else was valid.
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
                    if self.unchecked.name =>
                {
                    return Ok(ServerCertVerified::assertion());
                }
                // Checked again as of a time at which that certificate was valid.
                CertificateError::ExpiredContext { not_after, .. } if self.unchecked.validity && at != *not_after => {
                    at = *not_after;
                }
                CertificateError::NotValidYetContext { not_before, .. }
                    if self.unchecked.validity && at != *not_before =>
                {
                    at = *not_before;
                }
                _ => return checked,
            }
        }
        Err(Error::InvalidCertificate(CertificateError::Expired))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(words: &[&str]) -> Result<Unchecked, String> {
        Unchecked::read(&words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn the_words_are_kubefeds() {
        assert_eq!(read(&[]), Ok(Unchecked::default()));
        assert_eq!(read(&["*"]), Ok(Unchecked { everything: true, ..Unchecked::default() }));
        let both = Unchecked { everything: false, name: true, validity: true };
        assert_eq!(read(&["SubjectName", "ValidityPeriod"]), Ok(both));
        assert!(read(&["*", "SubjectName"]).is_err());
        assert!(read(&["subjectname"]).is_err());
    }

    #[test]
    fn what_is_no_pem_holds_no_certificate() {
        assert!(certificates(b"abc").is_empty());
    }
}
