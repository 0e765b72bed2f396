//! A certificate authority that lasts as long as a world, and the keys that API servers sign tokens with.

use std::sync::Arc;

use data_encoding::BASE64;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::{
    ClientConfig, RootCertStore, ServerConfig,
    crypto::ring,
    pki_types::{CertificateDer, PrivateKeyDer},
};
use serde_json::{Value, json};

/// Signs the certificates of servers on the loopback interface.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: rcgen::Certificate,
}

/// A certificate and its key.
pub struct Identity {
    /// The certificate.
    pub certificate: rcgen::Certificate,
    /// Its key.
    pub key: KeyPair,
}

impl Authority {
    /// A new authority that nobody trusts yet.
    pub fn new(name: &str) -> Self {
        let key = KeyPair::generate().expect("a key");
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = parameters.self_signed(&key).expect("a certificate");
        Self { issuer: Issuer::new(parameters, key), certificate }
    }

    /// A certificate for a server at `127.0.0.1`. Only the proxies of tests resolve `proxied.test`.
    pub fn server(&self) -> Identity {
        self.issue("kube-apiserver", &["127.0.0.1", "localhost", "proxied.test"])
    }

    /// A certificate for a server with these names, or for a user without groups.
    pub fn issue(&self, common_name: &str, names: &[&str]) -> Identity {
        let key = KeyPair::generate().expect("a key");
        let names: Vec<String> = names.iter().map(|&name| name.to_owned()).collect();
        let mut parameters = CertificateParams::new(names).expect("valid names");
        parameters.distinguished_name.push(DnType::CommonName, common_name);
        Identity { certificate: parameters.signed_by(&key, &self.issuer).expect("a certificate"), key }
    }

    /// The certificate in PEM.
    pub fn pem(&self) -> String {
        self.certificate.pem()
    }

    /// The certificate in PEM, in base64, as kubeconfigs and Secrets have it.
    pub fn bundle(&self) -> String {
        BASE64.encode(self.pem().as_bytes())
    }

    /// The certificate in DER.
    pub fn der(&self) -> Vec<u8> {
        self.certificate.der().to_vec()
    }

    /// A kubeconfig with a context for each of `(name, server, token)`; the first is the current one.
    pub fn kubeconfig(&self, contexts: &[(&str, &str, &str)]) -> String {
        let bundle = self.bundle();
        let list = |make: &dyn Fn(&str, &str, &str) -> Value| -> Vec<Value> {
            contexts.iter().map(|(name, server, token)| make(name, server, token)).collect()
        };
        let config = json!({"apiVersion": "v1", "kind": "Config", "current-context": contexts[0].0,
            "clusters": list(&|name, server, _| json!({"name": name,
                "cluster": {"server": server, "certificate-authority-data": bundle}})),
            "users": list(&|name, _, token| json!({"name": name, "user": {"token": token}})),
            "contexts": list(&|name, _, _| json!({"name": name, "context": {"cluster": name, "user": name}})),
        });
        // JSON is YAML.
        config.to_string()
    }

    /// What a client needs that trusts nobody else.
    #[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
    pub fn client(&self) -> Arc<ClientConfig> {
        let mut roots = RootCertStore::empty();
        roots.add(self.certificate.der().clone()).expect("a certificate");
        Arc::new(
            ClientConfig::builder_with_provider(ring::default_provider().into())
                .with_safe_default_protocol_versions()
                .expect("TLS versions")
                .with_root_certificates(roots)
                .with_no_client_auth(),
        )
    }
}

impl Identity {
    /// What a server needs that has this certificate.
    #[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
    pub fn server_settings(&self) -> Arc<ServerConfig> {
        let chain = vec![CertificateDer::from(self.certificate.der().to_vec())];
        let key = PrivateKeyDer::try_from(self.key.serialize_der()).expect("a key");
        let settings = ServerConfig::builder_with_provider(ring::default_provider().into())
            .with_safe_default_protocol_versions()
            .expect("TLS versions")
            .with_no_client_auth()
            .with_single_cert(chain, key);
        Arc::new(settings.expect("a certificate with its key"))
    }
}
