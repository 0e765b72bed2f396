//! Settings under `webhook` in an entry of `publish.to`.

use std::{collections::BTreeSet, time::Duration};

use mcdns_dns::{RecordType, Ttl};
use mcdns_model::units::{ByteSize, TimeSpan};
use mcdns_plan::ManagerId;
use mcdns_publish::{
    Overlap, SettingError,
    ownership::{KNOWN_TYPES, OwnershipSettings, TxtRegistry, ownable_types},
    parse_section,
};
use serde::Deserialize;
use serde_json::Value;

use crate::client::Client;

/// Default time limit in seconds. external-dns allows a provider 5 s to read and 10 s to write.
const TIMEOUT: u64 = 15;
/// Longest time limit for one call in seconds: an hour.
const MAX_TIMEOUT: u64 = 3600;
/// Default limit of a body in octets, that of external-dns: 32 MiB.
const MAX_BODY: usize = 33_554_432;

/// The expected value of each key, for help texts.
pub const HELP: [(&str, &str); 7] = [
    ("url", "where the provider listens, such as http://127.0.0.1:8888"),
    ("timeout", "a number of seconds, or a duration such as 1m"),
    ("maxBody", "a number of octets, or a size such as 32MiB"),
    ("types", "a list of record types, such as [A, AAAA, CNAME]"),
    ("ownership", "a mapping of prefix, suffix, wildcardReplacement, formerOwners, encrypt and keyFile"),
    ("flattenFallbacks", "true or false"),
    ("minTtl", "a number of seconds, such as 60"),
];

/// The `webhook` section of the settings, before validation.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Section {
    url: Option<String>,
    timeout: Option<TimeSpan>,
    max_body: Option<ByteSize>,
    types: Option<Vec<String>>,
    ownership: OwnershipSettings,
    flatten_fallbacks: Option<bool>,
    min_ttl: Option<TimeSpan>,
}

/// Whether two publishers write to the same provider.
pub fn overlap(one: &Value, other: &Value) -> Overlap {
    let url = |section| parse_section::<Section>(section, &HELP).0.url.map(|url| url.trim_end_matches('/').to_owned());
    if url(one) == url(other) { Overlap::All } else { Overlap::Nothing }
}

/// The checked settings.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) client: Client,
    pub(crate) types: BTreeSet<RecordType>,
    pub(crate) registry: TxtRegistry,
    pub(crate) flattens: bool,
    pub(crate) min_ttl: Ttl,
}

impl Settings {
    /// Reads a section.
    pub(crate) fn read(section: &Value, manager: &ManagerId) -> Result<Self, Vec<SettingError>> {
        let (section, mut errors): (Section, _) = parse_section(section, &HELP);
        let timeout = section.timeout.map_or(Duration::from_secs(TIMEOUT), |span| span.0);
        if !(Duration::from_secs(1)..=Duration::from_secs(MAX_TIMEOUT)).contains(&timeout) {
            let timeout = timeout.as_secs_f64();
            errors.push(
                SettingError::new("timeout", format!("{timeout} s is out of range"))
                    .with_help(format!("write 1 to {MAX_TIMEOUT} seconds")),
            );
        }
        let max_body = section.max_body.map_or(MAX_BODY, |size| usize::try_from(size.0).unwrap_or(usize::MAX));
        if max_body == 0 {
            errors.push(
                SettingError::new("maxBody", "must be above 0")
                    .with_help(format!("write a number of octets, such as {MAX_BODY}")),
            );
        }
        let min_ttl = section.min_ttl.map_or(0, |span| span.0.as_secs().try_into().unwrap_or(Ttl::MAX));
        if min_ttl > 86_400 {
            errors.push(
                SettingError::new("minTtl", "is longer than a day")
                    .with_help("write the provider's lowest TTL, such as 60"),
            );
        }
        let client = match section.url {
            Some(url) => Client::new(&url, timeout, max_body),
            None => Err(SettingError::new("url", "is missing")
                .with_help("write where the provider listens: http://127.0.0.1:8888")),
        };
        let registry = section.ownership.to_registry(manager.clone()).map_err(|error| error.within("ownership"));
        match (client, types(section.types), registry) {
            (Ok(client), Ok(types), Ok(registry)) if errors.is_empty() => {
                let flattens = section.flatten_fallbacks.unwrap_or(true);
                Ok(Self { client, types, registry, flattens, min_ttl })
            }
            (client, types, registry) => {
                errors.extend([client.err(), types.err(), registry.err()].into_iter().flatten());
                Err(errors)
            }
        }
    }
}

fn types(written: Option<Vec<String>>) -> Result<BTreeSet<RecordType>, SettingError> {
    let Some(written) = written else { return Ok(KNOWN_TYPES.into()) };
    let known = ownable_types().map(|one| one.to_string()).collect::<Vec<_>>().join(", ");
    let one = |text: &String| {
        let parsed = text.parse().ok().filter(|one| ownable_types().any(|ownable| ownable == *one));
        parsed.ok_or_else(|| {
            SettingError::new("types", format!("`{text}` is not supported")).with_help(format!("choose from {known}"))
        })
    };
    written.iter().map(one).collect()
}

#[cfg(test)]
mod tests {
    use rstest::rstest;
    use serde_json::json;

    use super::*;

    fn read(section: &Value) -> Result<Settings, Vec<String>> {
        Settings::read(section, &"prod".parse().expect("a manager")).map_err(SettingError::texts)
    }

    #[test]
    fn a_url_is_enough() {
        let settings = read(&json!({"url": "http://127.0.0.1:8888"})).expect("settings");
        assert_eq!(settings.client.base_url(), "http://127.0.0.1:8888");
        assert_eq!(settings.client.timeout, Duration::from_secs(15));
        assert_eq!(settings.client.max_body, 32 * 1024 * 1024);
        assert_eq!(settings.types.len(), KNOWN_TYPES.len());
    }

    #[rstest]
    #[case::no_url(json!({}), "url: is missing")]
    #[case::unknown(json!({"url": "http://h", "uri": 1}), "uri: is not a known setting")]
    #[case::tls(json!({"url": "https://h"}), "url: the webhook protocol has no TLS")]
    #[case::no_scheme(json!({"url": "127.0.0.1:8888"}), "url: is not an http URL")]
    #[case::password(json!({"url": "http://a:b@h"}), "url: the webhook protocol has no passwords")]
    #[case::query(json!({"url": "http://h/?a=b"}), "url: has a query")]
    #[case::no_time(json!({"url": "http://h", "timeout": 0}), "timeout: 0 s")]
    #[case::no_size(json!({"url": "http://h", "maxBody": 0}), "maxBody: must be above 0")]
    #[case::type_without_marks(json!({"url": "http://h", "types": ["LOC"]}), "types: `LOC` is not supported")]
    #[case::two_affixes(json!({"url": "http://h", "ownership": {"prefix": "a", "suffix": "b"}}), "ownership.suffix: ")]
    #[case::no_key(json!({"url": "http://h", "ownership": {"encrypt": true}}), "ownership.encrypt: there is no key")]
    #[case::missing_key(json!({"url": "http://h", "ownership": {"keyFile": "/nowhere/key"}}), "ownership.keyFile: /nowhere/key")]
    fn invalid_settings_are_reported_with_key_and_help(#[case] section: Value, #[case] message: &str) {
        let errors = read(&section).expect_err("it is refused");
        let [why] = &errors[..] else { panic!("{errors:?}") };
        assert!(why.starts_with(message) && why.contains("; help: "), "{why}");
        assert!(!why.contains("a:b"), "the password is not shown: {why}");
    }

    #[rstest]
    #[case(json!("15s"), 15)]
    #[case(json!("1m30s"), 90)]
    #[case(json!(20), 20)]
    fn the_timeout_is_a_duration_or_seconds(#[case] timeout: Value, #[case] seconds: u64) {
        let settings = read(&json!({"url": "http://h", "timeout": timeout})).expect("settings");
        assert_eq!(settings.client.timeout, Duration::from_secs(seconds));
    }

    #[test]
    fn a_path_and_a_missing_port_are_fine() {
        let base_url = |url: &str| read(&json!({"url": url})).expect("settings").client.base_url();
        assert_eq!(base_url("http://provider"), "http://provider:80");
        assert_eq!(base_url("http://[::1]:8888/some/path/"), "http://[::1]:8888/some/path");
    }
}
