//! The TLS settings of a client. KubeFed's `spec.disabledTLSValidations` relaxes the checks of the certificate: `*`
//! disables all checks, `SubjectName` that of the name, `ValidityPeriod` that of the time.

use std::sync::Arc;

use kube::{Config, client::ConfigExt as _};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        Resumption, WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject as _},
};

use crate::{error, identity::Identity};

/// Maximum number of certificates in a chain whose validity period can be ignored.
const MAX_CHAIN: usize = 8;
/// The TLS sessions that a client remembers. It has one server; the default would take 15 kB for each member.
const MAX_SESSIONS: usize = 16;

/// The checks that are disabled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DisabledChecks {
    everything: bool,
    name: bool,
    validity: bool,
}

impl DisabledChecks {
    /// Reads `spec.disabledTLSValidations`.
    pub fn read(values: &[String]) -> Result<Self, String> {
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

    /// Only `*` also applies to the certificate of a proxy.
    pub(crate) fn for_proxy(self) -> Self {
        Self { everything: self.everything, ..Self::default() }
    }
}

/// The certificates in a PEM text, in DER.
pub fn certificates(pem: &[u8]) -> Vec<Vec<u8>> {
    CertificateDer::pem_slice_iter(pem).filter_map(|found| found.ok().map(|one| one.to_vec())).collect()
}

/// Returns TLS settings that present `identity`, and omit the disabled checks.
pub(crate) fn client_config(
    config: &Config,
    disabled_checks: DisabledChecks,
    identity: Option<&Identity>,
) -> Result<ClientConfig, error::Error> {
    // `kube` gets no user, because it would run the plug-in.
    let mut trust = Config::new(config.cluster_url.clone());
    trust.accept_invalid_certs = config.accept_invalid_certs || disabled_checks.everything;
    trust.root_cert_file.clone_from(&config.root_cert_file);
    trust.root_cert = match &config.root_cert {
        // Without a list, `kube` would require the system's authorities.
        _ if trust.accept_invalid_certs => Some(Vec::new()),
        Some(authorities) => Some(usable_authorities(authorities)?),
        None => None,
    };
    let mut tls = trust.rustls_client_config()?;
    tls.resumption = Resumption::in_memory_sessions(MAX_SESSIONS);
    if disabled_checks.name || disabled_checks.validity {
        let verifier = LenientVerifier::new(config, disabled_checks).map_err(error::Error::Invalid)?;
        tls.dangerous().set_certificate_verifier(Arc::new(verifier));
    }
    if let Some(identity) = identity {
        tls.client_auth_cert_resolver = identity.resolver();
    }
    Ok(tls)
}

/// Skips the malformed certificates of a bundle, as Go does.
fn usable_authorities(bundle: &[Vec<u8>]) -> Result<Vec<Vec<u8>>, error::Error> {
    let mut usable = bundle.to_vec();
    usable.retain(|der| RootCertStore::empty().add(der.as_slice().into()).is_ok());
    if usable.is_empty() {
        return Err(error::Error::Invalid("the certificate authority has no valid certificate in PEM format".into()));
    }
    Ok(usable)
}

/// Verifies a certificate except for its name or its period of validity.
#[derive(Debug)]
struct LenientVerifier {
    verifier: Arc<WebPkiServerVerifier>,
    disabled_checks: DisabledChecks,
}

impl LenientVerifier {
    #[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
    fn new(config: &Config, disabled_checks: DisabledChecks) -> Result<Self, String> {
        let mut authorities = RootCertStore::empty();
        for certificate in config.root_cert.iter().flatten() {
            let added = authorities.add(CertificateDer::from(certificate.clone()));
            added.map_err(|error| format!("a certificate in spec.caBundle cannot be used: {error}"))?;
        }
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(authorities), provider).build();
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
    use super::*;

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
