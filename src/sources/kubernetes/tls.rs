//! The HTTPS client of a member. KubeFed's `spec.disabledTLSValidations` relaxes the checks of the certificate: `*`
//! disables all checks, `SubjectName` that of the name, `ValidityPeriod` that of the time.

use std::sync::Arc;

use futures::TryFutureExt as _;
use http::Uri;
use hyper::rt::{Read, Write};
use hyper_rustls::{FixedServerNameResolver, HttpsConnectorBuilder};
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
    rt::{TokioExecutor, TokioTimer},
};
use kube::{
    Client, Config,
    client::{Body, ClientBuilder, ConfigExt as _, middleware::AuthLayer},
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

use super::{error::ApiError, member_client::CONNECT_TIMEOUT};

/// Maximum number of certificates in a chain whose validity period can be ignored.
const MAX_CHAIN: usize = 8;
/// The size limit of a connection's read buffer, and so of a response's headers. With hyper's default, each watch would
/// keep about 500 kB allocated after its initial list.
const MAX_BUFFER: usize = 32 << 10;

/// The checks that are disabled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct DisabledChecks {
    everything: bool,
    name: bool,
    validity: bool,
}

impl DisabledChecks {
    /// Reads `spec.disabledTLSValidations`.
    pub(super) fn read(values: &[String]) -> Result<Self, String> {
        let mut disabled_checks = Self::default();
        for value in values {
            match value.as_str() {
                "*" => disabled_checks.everything = true,
                "SubjectName" => disabled_checks.name = true,
                "ValidityPeriod" => disabled_checks.validity = true,
                _ => {
                    return Err("spec.disabledTLSValidations may only contain `*`, `SubjectName` and `ValidityPeriod`"
                        .to_owned());
                }
            }
        }
        if disabled_checks.everything && values.len() > 1 {
            return Err("`*` in spec.disabledTLSValidations must be the only entry".to_owned());
        }
        Ok(disabled_checks)
    }
}

/// The certificates in a PEM text, in DER.
pub(super) fn certificates(pem: &[u8]) -> Vec<Vec<u8>> {
    CertificateDer::pem_slice_iter(pem).filter_map(|found| found.ok().map(|one| one.to_vec())).collect()
}

/// Makes a client without the disabled checks.
pub(super) fn client(mut config: Config, disabled_checks: DisabledChecks) -> Result<Client, String> {
    let unusable = |error: kube::Error| format!("no client can be made: {}", ApiError::from_kube(&error).message());
    config.accept_invalid_certs |= disabled_checks.everything;
    let lenient = (disabled_checks.name || disabled_checks.validity)
        .then(|| LenientVerifier::new(&config, disabled_checks))
        .transpose()?;
    let verifier = lenient.map(|lenient| Arc::new(lenient) as Arc<dyn ServerCertVerifier>);
    let auth = config.auth_layer().map_err(unusable)?;
    client_with(&config, verifier, auth.as_ref()).map_err(unusable)
}

/// Makes a client that authenticates with `auth`. A `verifier` replaces the usual checks of the certificate.
pub(super) fn client_with(
    config: &Config,
    verifier: Option<Arc<dyn ServerCertVerifier>>,
    auth: Option<&AuthLayer>,
) -> Result<Client, kube::Error> {
    let mut tls = config.rustls_client_config()?;
    if let Some(verifier) = verifier {
        tls.dangerous().set_certificate_verifier(verifier);
    }
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
    match &config.proxy_url {
        None => client_over(tcp, tls, config, auth),
        Some(proxy) if proxy.scheme_str() == Some("socks5") => {
            client_over(SocksV5::new(proxy.clone(), tcp), tls, config, auth)
        }
        Some(proxy) => {
            let mut tunnel = Tunnel::new(proxy.clone(), config.rustls_https_connector_with_connector(tcp)?);
            // The matcher turns the credentials in the URL into a header.
            let parsed = Matcher::builder().all(proxy.to_string()).build().intercept(&config.cluster_url);
            if let Some(header) = parsed.and_then(|proxy| proxy.basic_auth().cloned()) {
                tunnel = tunnel.with_auth(header);
            }
            client_over(tunnel, tls, config, auth)
        }
    }
}

/// Makes a client that speaks TLS over the connections of `transport`.
fn client_over<T>(
    transport: T,
    tls: ClientConfig,
    config: &Config,
    auth: Option<&AuthLayer>,
) -> Result<Client, kube::Error>
where
    T: Service<Uri> + Clone + Send + Sync + 'static,
    T::Response: Connection + Read + Write + Send + Unpin + 'static,
    T::Future: Send + 'static,
    T::Error: Into<BoxError>,
{
    let mut https = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
    if let Some(name) = &config.tls_server_name {
        let invalid = |_| kube::Error::Service("the TLS server name is neither a host name nor an address".into());
        https =
            https.with_server_name_resolver(FixedServerNameResolver::new(name.clone().try_into().map_err(invalid)?));
    }
    let connector = https.enable_http1().wrap_connector(transport).map_future(|connecting| {
        Box::pin(tokio::time::timeout(CONNECT_TIMEOUT, connecting).unwrap_or_else(|late| Err(BoxError::from(late))))
    });
    // Without a timer, the pool keeps expired connections open.
    let http: HttpClient<_, Body> = HttpClient::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .http1_max_buf_size(MAX_BUFFER)
        .build(connector);
    let http = http.map_err(BoxError::from);
    let builder = ClientBuilder::new(http, &config.default_namespace).with_layer(&config.extra_headers_layer()?);
    let base = config.base_uri_layer();
    Ok(match auth {
        Some(auth) => builder.with_layer(auth).with_layer(&base).build(),
        None => builder.with_layer(&base).build(),
    })
}

/// Verifies a certificate except for its name or its period of validity.
#[derive(Debug)]
struct LenientVerifier {
    verifier: Arc<WebPkiServerVerifier>,
    disabled_checks: DisabledChecks,
}

impl LenientVerifier {
    fn new(config: &Config, disabled_checks: DisabledChecks) -> Result<Self, String> {
        let mut authorities = RootCertStore::empty();
        for certificate in config.root_cert.iter().flatten() {
            let added = authorities.add(CertificateDer::from(certificate.clone()));
            added.map_err(|error| format!("a certificate in spec.caBundle cannot be used: {error}"))?;
        }
        let verifier = WebPkiServerVerifier::builder(Arc::new(authorities)).build();
        let verifier = verifier.map_err(|_| {
            "spec.caBundle is required where spec.disabledTLSValidations disables only some checks".to_owned()
        })?;
        Ok(Self { verifier, disabled_checks })
    }
}

impl ServerCertVerifier for LenientVerifier {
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
                    if self.disabled_checks.name =>
                {
                    return Ok(ServerCertVerified::assertion());
                }
                // To ignore the validity period, the chain is verified again as of a time at which the rejected
                // certificate was valid.
                CertificateError::ExpiredContext { not_after, .. }
                    if self.disabled_checks.validity && at != *not_after =>
                {
                    at = *not_after;
                }
                CertificateError::NotValidYetContext { not_before, .. }
                    if self.disabled_checks.validity && at != *not_before =>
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
    use http::{HeaderMap, Request};
    use hyper::server::conn::http1;
    use hyper_util::{rt::TokioIo, service::TowerToHyperService};
    use rustls::ServerConfig;
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;

    /// Serves one connection as `api.example`. A response has the request's headers, then its body.
    async fn echo_server() -> Config {
        let identity = rcgen::generate_simple_self_signed(["api.example".to_owned()]).unwrap();
        let key = identity.signing_key.serialize_der().try_into().unwrap();
        let tls =
            ServerConfig::builder().with_no_client_auth().with_single_cert(vec![identity.cert.der().clone()], key);
        let acceptor = TlsAcceptor::from(Arc::new(tls.unwrap()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut config = Config::new(format!("https://{}", listener.local_addr().unwrap()).parse().unwrap());
        config.root_cert = Some(vec![identity.cert.der().to_vec()]);
        let echo = |headers: HeaderMap, body: String| async move { format!("{headers:?}{body}") };
        let service = TowerToHyperService::new(axum::Router::new().fallback(echo));
        tokio::spawn(async move {
            let stream = acceptor.accept(listener.accept().await.ok()?.0).await.ok()?;
            http1::Builder::new().serve_connection(TokioIo::new(stream), service).await.ok()
        });
        config
    }

    #[rstest::rstest]
    #[case(None, &[], false)]
    #[case(None, &["ValidityPeriod"], false)]
    #[case(None, &["SubjectName"], true)]
    #[case(None, &["*"], true)]
    #[case(Some("api.example"), &[], true)]
    #[tokio::test]
    async fn a_client_checks_the_server_name_and_sends_its_identity(
        #[case] name: Option<&str>,
        #[case] disabled: &[&str],
        #[case] is_accepted: bool,
    ) {
        let mut config = echo_server().await;
        config.tls_server_name = name.map(str::to_owned);
        config.auth_info.token = Some("abc".to_owned().into());
        config.auth_info.impersonate = Some("reader".to_owned());
        let body = "x".repeat(4 * MAX_BUFFER);
        let request = Request::post("/").body(body.clone().into_bytes()).unwrap();
        let response = client(config, read(disabled).unwrap()).unwrap().request_text(request).await;
        match response.map_err(|error| ApiError::from_kube(&error)) {
            Ok(text) => assert!(is_accepted && ["Bearer abc", "reader", &body].iter().all(|part| text.contains(part))),
            Err(failure) => assert!(!is_accepted && matches!(failure, ApiError::Certificate(_)), "{failure:?}"),
        }
    }

    fn read(values: &[&str]) -> Result<DisabledChecks, String> {
        DisabledChecks::read(&values.iter().map(|value| (*value).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn disabled_validations_are_parsed_as_in_kubefed() {
        assert_eq!(read(&[]), Ok(DisabledChecks::default()));
        assert_eq!(read(&["*"]), Ok(DisabledChecks { everything: true, ..DisabledChecks::default() }));
        let both = DisabledChecks { everything: false, name: true, validity: true };
        assert_eq!(read(&["SubjectName", "ValidityPeriod"]), Ok(both));
        assert!(read(&["*", "SubjectName"]).is_err());
        assert!(read(&["subjectname"]).is_err());
    }

    #[test]
    fn non_pem_input_has_no_certificates() {
        assert!(certificates(b"abc").is_empty());
    }
}
