//! The tokens and certificates for exchanging probe results with peers.

use std::{fs::File, path::Path, sync::Arc};

use http::HeaderValue;
use mcdns_config::ProbeSettings;
use mcdns_model::bounded;
use mcdns_sources::listener::Tokens;
use rustls::{
    ClientConfig, ServerConfig,
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
};

use crate::{
    Error,
    tls::{self, Trust},
};

const NO_CERTIFICATE: &str = "contains no valid certificate; name a PEM file with `-----BEGIN CERTIFICATE-----`";

/// The contents of the files that the settings name.
pub(super) struct Credentials {
    /// The first is sent, and all are accepted.
    pub(super) tokens: Tokens,
    /// Present if there is a listener.
    pub(super) server: Option<Arc<ServerConfig>>,
    /// Present if there are peers.
    pub(super) client: Option<Arc<ClientConfig>>,
}

impl Credentials {
    pub(super) fn read(settings: &ProbeSettings) -> Result<Self, Error> {
        let files = settings.certificate.value.as_deref().zip(settings.key.value.as_deref());
        let has_peers = !settings.peers.value.is_empty();
        Ok(Self {
            tokens: settings.token_file.value.as_deref().map(read_tokens).transpose()?.unwrap_or_default(),
            server: files.map(|(certificate, key)| read_server(certificate, key)).transpose()?,
            client: has_peers.then(|| read_client(settings.ca.value.as_deref())).transpose()?,
        })
    }

    pub(super) fn accepts(&self, authorization: &HeaderValue) -> bool {
        self.tokens.holder(authorization).is_some()
    }
}

fn read_tokens(path: &Path) -> Result<Tokens, Error> {
    Tokens::read(path).map_err(|problem| unusable("tokenFile", path, problem))
}

#[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
fn read_server(certificate: &Path, key: &Path) -> Result<Arc<ServerConfig>, Error> {
    let chain = CertificateDer::pem_slice_iter(&read_pem("certificate", certificate)?).collect::<Result<Vec<_>, _>>();
    let chain = chain.ok().filter(|chain| !chain.is_empty());
    let chain = chain.ok_or_else(|| unusable("certificate", certificate, NO_CERTIFICATE.to_owned()))?;
    let private = PrivateKeyDer::from_pem_slice(&read_pem("key", key)?)
        .map_err(|_| unusable("key", key, "contains no unencrypted private key in PEM format".to_owned()))?;
    ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, private))
        .map(Arc::new)
        .map_err(|cause| {
            let certificate = certificate.display();
            unusable("key", key, format!("cannot be used with the first certificate in {certificate}: {cause}"))
        })
}

fn read_client(ca: Option<&Path>) -> Result<Arc<ClientConfig>, Error> {
    let Some(ca) = ca else { return tls::client_config(&Trust::System, "http/1.1").ok_or(Error::NoRoots) };
    let trust = Trust::Pem(String::from_utf8_lossy(&read_pem("ca", ca)?).into());
    tls::client_config(&trust, "http/1.1").ok_or_else(|| unusable("ca", ca, NO_CERTIFICATE.to_owned()))
}

fn read_pem(key: &'static str, path: &Path) -> Result<Vec<u8>, Error> {
    File::open(path).and_then(bounded::pem).map_err(|cause| unusable(key, path, format!("cannot be read: {cause}")))
}

fn unusable(key: &'static str, path: &Path, problem: String) -> Error {
    Error::File { key, path: path.to_owned(), problem }
}
