//! The `selfCheck` settings. The leader periodically checks the installation, including the delegations of its zones
//! and the Kubernetes Service in front of its DNS server.

use std::{net::SocketAddr, time::Duration};

use mcdns_model::NamespacedName;

use super::{
    layers::{Layers, SELF_CHECK_VARIABLE, SERVICE_VARIABLE, Setting},
    parse::{ParseError, show_duration},
    schema,
};

/// `selfCheck`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SelfCheckSettings {
    /// `interval`; zero turns the checks off.
    pub interval: Setting<Duration>,
    /// `resolver`; `None` for that of the system.
    pub resolver: Setting<Option<SocketAddr>>,
    /// `service`: the Service in front of the DNS server.
    pub service: Setting<Option<NamespacedName>>,
}

pub(super) fn service(text: &str) -> Result<NamespacedName, ParseError> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let is_label = |part: &str| !part.is_empty() && part.bytes().all(is_allowed);
    match text.split_once('/') {
        Some((namespace, name)) if is_label(namespace) && is_label(name) => Ok(NamespacedName::new(namespace, name)),
        _ => Err(ParseError::new(
            format!("`{text}` does not name a Service"),
            "write NAMESPACE/NAME, such as kube-federation-system/mcdns",
        )),
    }
}

pub(super) fn read(layers: &mut Layers<'_>, section: &schema::SelfCheck) -> SelfCheckSettings {
    let interval = layers.find_or_variable(&section.interval, SELF_CHECK_VARIABLE);
    SelfCheckSettings {
        interval: layers.finish(&section.interval, interval, Duration::from_mins(3), |time| show_duration(*time)),
        resolver: layers.optional(&section.resolver, None),
        service: layers.optional_or_variable(&section.service, SERVICE_VARIABLE),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Flags,
        tests::{refused, resolve_with_files},
    };

    #[test]
    fn the_file_overrides_the_default_variable() {
        for (text, seconds) in [("version: 1", 0), ("version: 1\nselfCheck: {interval: 5s}", 5)] {
            let settings = resolve_with_files(&[], text, &[(SELF_CHECK_VARIABLE, "0s")], &Flags::default()).unwrap();
            assert_eq!(settings.self_check.interval.value.as_secs(), seconds);
        }
    }

    #[test]
    fn a_service_needs_a_namespace_and_a_name() {
        for text in ["mcdns", "/mcdns", "a/b/c"] {
            assert!(refused(&format!("version: 1\nselfCheck: {{service: {text}}}")).contains("NAMESPACE/NAME"));
        }
    }
}
