//! The certificate authorities that AWS calls trust.

use std::{env, fs, path::PathBuf};

use aws_smithy_http_client::tls::{TlsContext, TrustStore};
use aws_smithy_runtime_api::client::result::ConnectorError;
use data_encoding::BASE64;
use mcdns_model::{check::causes, text::decode};
use rustls::{
    CertificateError, RootCertStore,
    pki_types::{CertificateDer, pem::PemObject as _},
};

use crate::error::{SetupError, find};

const VARIABLE: &str = "AWS_CA_BUNDLE";

/// Where the trusted certificates come from.
#[derive(Debug, Clone)]
pub(crate) enum Trust {
    /// The certificates of the system, or those in `SSL_CERT_FILE`.
    System,
    /// A PEM file. As in the AWS CLI, it replaces the certificates of the system.
    Bundle {
        /// The variable or key that names the file.
        origin: &'static str,
        path: PathBuf,
    },
}

impl Trust {
    /// Chooses `AWS_CA_BUNDLE`, else the `ca_bundle` of the profile. An empty value counts as not set.
    pub(crate) fn choose(of_profile: Option<&str>) -> Self {
        if let Some(path) = env::var_os(VARIABLE).filter(|path| !path.is_empty()) {
            return Self::Bundle { origin: VARIABLE, path: path.into() };
        }
        match of_profile {
            None | Some("") => Self::System,
            Some(path) => Self::Bundle { origin: "the AWS profile's ca_bundle", path: path.into() },
        }
    }

    /// Reads the certificates.
    pub(crate) fn load(&self) -> Result<TlsContext, SetupError> {
        let Self::Bundle { origin, path } = self else { return Ok(TlsContext::default()) };
        let unusable = |why: String| {
            SetupError(format!("{origin} names {}, which {why}; name a PEM file of CA certificates", path.display()))
        };
        let bytes = fs::read(path).map_err(|error| unusable(format!("cannot be read ({})", error.kind())))?;
        let pem =
            decode(&bytes).map_err(|error| unusable(format!("cannot be read ({})", std::io::Error::from(error))))?;
        let store = trust_store(&pem).map_err(|why| unusable(why.to_owned()))?;
        TlsContext::builder().with_trust_store(store).build().map_err(|error| SetupError(causes(&error)))
    }

    /// Replaces the error for a certificate from an unknown issuer with one that says where to add the issuer.
    pub(crate) fn explain(&self, error: ConnectorError) -> ConnectorError {
        use CertificateError::{BadSignature, UnknownIssuer};
        if !matches!(
            find::<rustls::Error>(&error),
            Some(rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature))
        ) {
            return error;
        }
        let remedy = match self {
            Self::System => format!("set {VARIABLE} or SSL_CERT_FILE to a PEM file with its CA"),
            Self::Bundle { origin, path } => format!("add its CA to {} ({origin}), and restart mcdns", path.display()),
        };
        let message = format!("the server's certificate is not signed by a trusted CA; {remedy}");
        ConnectorError::other(SetupError(message).into(), None)
    }
}

/// Parses a bundle, and skips its malformed certificates. The SDK would panic on those.
fn trust_store(pem: &str) -> Result<TrustStore, &'static str> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let mut certificates = certificates.or(Err("has an incomplete or damaged PEM block"))?;
    certificates.retain(|certificate| RootCertStore::empty().add(certificate.clone()).is_ok());
    if certificates.is_empty() {
        return Err("has no valid certificate");
    }
    let mut store = TrustStore::empty();
    for certificate in certificates {
        let encoded = BASE64.encode(&certificate);
        store.add_pem_certificate(format!("-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n"));
    }
    Ok(store)
}
