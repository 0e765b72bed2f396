//! The `admin` settings: who may use the admin HTTP port, and how CLI commands authenticate to it.

use std::path::PathBuf;

use mcdns_serve::CertificateFiles;

use super::{
    layers::{Layers, Setting},
    schema,
    server::refuse_without,
};

/// `admin`, without `listen`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdminSettings {
    /// `authenticate`: true (`all`) if read-only requests need the same credentials as requests that change something.
    pub protects_reads: Setting<bool>,
    /// `trustLoopback`: whether requests from loopback need no token.
    pub trust_loopback: Setting<bool>,
    /// `tokenFile`: tokens that may do everything.
    pub token_file: Setting<Option<PathBuf>>,
    /// `certificate`: the certificate chain, in PEM format.
    pub certificate: Setting<Option<PathBuf>>,
    /// `key`: its private key, in PEM format.
    pub key: Setting<Option<PathBuf>>,
    /// `clientTokenFile`: the token that commands send.
    pub client_token_file: Setting<Option<PathBuf>>,
    /// `clientCa`: the CA bundle that commands trust; by default the system's roots.
    pub client_ca: Setting<Option<PathBuf>>,
}

impl AdminSettings {
    /// The certificate and its key, if TLS is enabled.
    pub fn tls(&self) -> Option<CertificateFiles> {
        Some(CertificateFiles { certificate: self.certificate.value.clone()?, key: self.key.value.clone()? })
    }
}

pub(super) fn read(layers: &mut Layers<'_>, section: &schema::Admin) -> AdminSettings {
    let settings = AdminSettings {
        protects_reads: layers.value(&section.authenticate, false),
        trust_loopback: layers.value(&section.trust_loopback, true),
        token_file: layers.optional(&section.token_file, None),
        certificate: layers.optional(&section.certificate, None),
        key: layers.optional(&section.key, None),
        client_token_file: layers.optional(&section.client_token_file, None),
        client_ca: layers.optional(&section.client_ca, None),
    };
    if !settings.key.is_set() {
        refuse_without(layers, &section.certificate, &settings.certificate, &section.key);
    } else if !settings.certificate.is_set() {
        refuse_without(layers, &section.key, &settings.key, &section.certificate);
    }
    settings
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use crate::tests::refused;

    #[rstest]
    #[case("authenticate: reads", "actions")]
    #[case("certificate: tls.crt", "has no effect without admin.key")]
    #[case("key: tls.key", "has no effect without admin.certificate")]
    fn invalid_values_and_combinations_are_refused(#[case] section: &str, #[case] expected: &str) {
        let error = refused(&format!("version: 1\nadmin: {{{section}}}\n"));
        assert!(error.contains(expected), "{error}");
    }
}
