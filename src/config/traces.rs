//! `tracing`: export of traces to an OpenTelemetry collector.

use std::path::PathBuf;

use http::{Uri, uri::Scheme};

use super::{
    layers::{Layers, Setting},
    parse::ParseError,
    schema,
};

/// `tracing`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TracingSettings {
    /// `endpoint`: a collector that takes OTLP over gRPC; `None` means nothing is exported.
    pub endpoint: Setting<Option<Uri>>,
    /// `ca`: trusted certificate authorities, in PEM format; by default the system's roots.
    pub ca: Setting<Option<PathBuf>>,
    /// `sample`: one of this many traces is exported; at least 1.
    pub sample: Setting<u32>,
}

/// Reads everything under `tracing`.
pub(super) fn read(layers: &mut Layers<'_>, section: &schema::Tracing) -> TracingSettings {
    let errors = layers.findings.len();
    let endpoint = layers.optional(&section.endpoint, None);
    let ca = layers.optional(&section.ca, None);
    let is_encrypted = endpoint.value.as_ref().is_some_and(|endpoint| endpoint.scheme() == Some(&Scheme::HTTPS));
    if ca.value.is_some() && !is_encrypted && layers.findings.len() == errors {
        let help = "begin tracing.endpoint with https://, or take this out";
        layers.refuse_from(&section.ca, &ca.origin, "is set, but no endpoint has TLS", help);
    }
    TracingSettings { endpoint, ca, sample: layers.value(&section.sample, 1) }
}

/// Parses a collector's URL, which has a scheme, host and port, and no path.
pub(super) fn collector(text: &str) -> Result<Uri, ParseError> {
    if text.contains('@') {
        return Err(ParseError::new("has credentials in it", "give them in the variable OTEL_EXPORTER_OTLP_HEADERS"));
    }
    let is_valid = |uri: &Uri| {
        matches!(uri.scheme_str(), Some("http" | "https"))
            && uri.port().is_some()
            && uri.path_and_query().is_none_or(|path| path == "/")
    };
    text.parse().ok().filter(is_valid).ok_or_else(|| {
        let help = "write http://collector:4317 or https://…, with the port of OTLP over gRPC and without a path";
        ParseError::new(format!("`{text}` is not the address of a collector"), help)
    })
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use crate::tests::refused;

    #[rstest]
    #[case("endpoint: 'collector:4317'", "write http://collector:4317")]
    #[case("endpoint: 'http://collector'", "with the port")]
    #[case("endpoint: 'http://collector:99999'", "with the port")]
    #[case("endpoint: 'http://collector:4318/v1/traces'", "without a path")]
    #[case("endpoint: 'https://me:hush@collector:4317'", "OTEL_EXPORTER_OTLP_HEADERS")]
    #[case("endpoint: 'http://collector:4317', ca: ca.pem", "begin tracing.endpoint with https://")]
    #[case("sample: 0", "tracing.sample")]
    fn invalid_values_are_refused_with_help(#[case] section: &str, #[case] help: &str) {
        let error = refused(&format!("version: 1\ntracing: {{{section}}}\n"));
        assert!(error.contains(help) && !error.contains("hush"), "{error}");
    }
}
