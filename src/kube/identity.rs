//! Client certificates.

use std::{fs::File, sync::Arc};

use data_encoding::BASE64_MIME_PERMISSIVE;
use kube::config::AuthInfo;
use mcdns_model::bounded;
use rustls::{
    client::ResolvesClientCert,
    crypto::ring::sign::any_supported_type,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    sign::{CertifiedKey, SingleCertAndKey},
};
use secrecy::ExposeSecret;

/// A certificate chain and its key.
#[derive(Clone)]
pub(crate) struct Identity(Arc<CertifiedKey>);

impl Identity {
    /// Loads the certificate of a kubeconfig's user. A key without a certificate is ignored.
    pub(crate) fn of_user(user: &AuthInfo) -> Result<Option<Self>, String> {
        let data = user.client_certificate_data.as_deref();
        let Some(chain) = load("client-certificate", data, user.client_certificate.as_deref())? else {
            return Ok(None);
        };
        let data = user.client_key_data.as_ref().map(ExposeSecret::expose_secret);
        let key = load("client-key", data, user.client_key.as_deref())?;
        let key = key.ok_or("the client certificate has no key; add client-key-data")?;
        Self::from_pem(&chain, &key).map(Some)
    }

    /// Leaves the certificates unparsed, because rustls parses only X.509 version 3, and servers also accept version 1.
    pub(crate) fn from_pem(chain: &[u8], key: &[u8]) -> Result<Self, String> {
        let chain: Vec<_> = CertificateDer::pem_slice_iter(chain).flatten().collect();
        let leaf = chain.first().ok_or("the client certificate must be in PEM format")?;
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| "the client key must be unencrypted PEM")?;
        let key = any_supported_type(&key)
            .map_err(|_| "the client key must be RSA of 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519")?;
        if let Some(public) = key.public_key()
            && !leaf.windows(public.len()).any(|bytes| bytes == &*public)
        {
            return Err("the client key does not belong to the client certificate".to_owned());
        }
        Ok(Self(Arc::new(CertifiedKey::new(chain, key))))
    }

    pub(crate) fn resolver(&self) -> Arc<dyn ResolvesClientCert> {
        Arc::new(SingleCertAndKey::from(Arc::clone(&self.0)))
    }
}

impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        self.0.cert == other.0.cert
    }
}

/// Returns the content of `FIELD-data`, else that of the file in `FIELD`.
fn load(field: &str, data: Option<&str>, file: Option<&str>) -> Result<Option<Vec<u8>>, String> {
    let decode = |data: &str| {
        BASE64_MIME_PERMISSIVE.decode(data.as_bytes()).map_err(|_| format!("{field}-data is not valid base64"))
    };
    let read = |file: &str| {
        File::open(file).and_then(bounded::pem).map_err(|error| format!("{field} {file} cannot be read: {error}"))
    };
    data.map(decode).or_else(|| file.map(read)).transpose()
}
