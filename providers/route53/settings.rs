//! Settings in `publish.to[].route53`.
//!
//! Every key has a default, so that each can be parsed on its own and an error can name its key.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use mcdns_dns::OwnerName;
use mcdns_model::{collections::SortedMap, units::TimeSpan};
use mcdns_plan::ManagerId;
use mcdns_publish::{
    Overlap, SettingError,
    ownership::{OwnershipSettings, TxtRegistry},
    parse_section,
};
use serde::{Deserialize, Deserializer, de};
use serde_json::Value;

use crate::{
    access::Access,
    quotas::{Quota, Quotas},
};

/// The maximum number of records of one request, an UPSERT counted twice (AWS, "Quotas").
pub(crate) const BATCH_RECORDS: usize = 1000;
/// The maximum number of characters of values in one request, an UPSERT counted twice (AWS, "Quotas").
pub(crate) const BATCH_CHARACTERS: usize = 32_000;
/// Default lifetime of the list of zones, which rarely changes; a missing zone is looked up at once.
const ZONES_CACHE: Duration = Duration::from_hours(1);

/// All settings.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(crate) struct Settings {
    /// URL of the API; by default, the SDK chooses it for the region.
    #[serde(deserialize_with = "url")]
    pub endpoint: Option<String>,
    /// URL of AWS STS, for `assume_role` and web identities.
    #[serde(deserialize_with = "url")]
    pub sts_endpoint: Option<String>,
    /// Region, which determines the partition and the endpoint of STS.
    #[serde(deserialize_with = "text")]
    pub region: Option<String>,
    /// Profile in the shared files of AWS.
    #[serde(deserialize_with = "text")]
    pub profile: Option<String>,
    /// A shared credentials file instead of the default one.
    #[serde(deserialize_with = "text")]
    pub credentials_file: Option<String>,
    /// Role to assume on top of the credentials.
    #[serde(deserialize_with = "text")]
    pub assume_role: Option<String>,
    /// External id for `assume_role`.
    #[serde(deserialize_with = "text")]
    pub external_id: Option<String>,
    /// Type of the hosted zones to use.
    pub zone_type: ZoneType,
    /// Only these hosted zones.
    #[serde(deserialize_with = "zone_ids")]
    pub zone_ids: BTreeSet<String>,
    /// Only hosted zones with all of these tags.
    #[serde(deserialize_with = "texts")]
    pub zone_tags: BTreeMap<String, String>,
    /// How long to cache the list of hosted zones.
    #[serde(deserialize_with = "period")]
    pub zones_cache: Duration,
    /// `EvaluateTargetHealth` of our aliases, if it is written.
    pub evaluate_target_health: Option<bool>,
    /// Overrides `evaluate_target_health` at and below these names.
    pub target_health: SortedMap<OwnerName, bool>,
    /// Publish a single host name as a CNAME instead of an alias.
    pub prefer_cname: bool,
    /// The hosted zone IDs of alias targets, by host name suffix. They extend the built-in table in `alias.rs`.
    pub alias_zones: BTreeMap<OwnerName, String>,
    /// The ID of an existing health check for each cluster, to attach to that cluster's routed record sets.
    #[serde(deserialize_with = "texts")]
    pub health_checks: BTreeMap<String, String>,
    /// Create and delete the health checks of traffic policies.
    pub managed_health_checks: bool,
    /// The maximum number of records of a request.
    pub batch_records: usize,
    /// The maximum number of characters of a request.
    pub batch_characters: usize,
    /// The maximum number of requests in any second for the whole account, whatever `quotas` allows.
    pub requests_per_second: Option<u32>,
    /// The token buckets of the account.
    pub quotas: Quotas,
    /// Names and form of ownership records.
    pub ownership: OwnershipSettings,
}

/// Type of the hosted zones to use.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ZoneType {
    /// Both public and private zones. If two have the same name, `zoneIds` or `zoneTags` must select one.
    #[default]
    Any,
    /// Public zones.
    Public,
    /// Private zones, of VPCs.
    Private,
}

/// The expected value of each key, for help texts.
pub const HELP: [(&str, &str); 22] = [
    ("endpoint", "a URL, such as http://127.0.0.1:4566"),
    ("stsEndpoint", "a URL, such as https://sts.eu-central-1.amazonaws.com"),
    ("region", "a region, such as us-east-1 or cn-northwest-1"),
    ("profile", "the name of a profile"),
    ("credentialsFile", "the path of a file in the format of ~/.aws/credentials"),
    ("assumeRole", "a role, such as arn:aws:iam::123456789012:role/dns"),
    ("externalId", "a text, in quotes where it is a number"),
    ("zoneType", "public, private or any"),
    ("zoneIds", "a list of ids, such as [Z0123456789ABCDEFGHIJ]"),
    ("zoneTags", "a mapping of tags, such as {team: dns}"),
    ("zonesCache", "a duration, such as 1h"),
    ("evaluateTargetHealth", "true or false"),
    ("preferCname", "true or false"),
    ("aliasZones", "a mapping of suffixes to hosted zones, such as {elb.mars-1.amazonaws.com: Z0123}"),
    ("healthChecks", "a mapping of clusters to ids of health checks"),
    ("managedHealthChecks", "true or false"),
    ("batchRecords", "a number from 8 to 1000"),
    ("batchCharacters", "a number from 4096 to 32000"),
    ("requestsPerSecond", "a number of at least 1"),
    ("ownership", "a mapping of prefix, suffix, wildcardReplacement, formerOwners, encrypt and keyFile"),
    (
        "quotas",
        "a mapping of recordSets, requests, changes, createHealthCheck and deleteHealthCheck, such as \
         {changes: {burst: 3000, perSecond: 200}}",
    ),
    ("targetHealth", "a mapping of names to true or false, such as {www.example.com: false}"),
];

impl Default for Settings {
    fn default() -> Self {
        Self {
            endpoint: None,
            sts_endpoint: None,
            region: None,
            profile: None,
            credentials_file: None,
            assume_role: None,
            external_id: None,
            zone_type: ZoneType::Any,
            zone_ids: BTreeSet::new(),
            zone_tags: BTreeMap::new(),
            zones_cache: ZONES_CACHE,
            evaluate_target_health: None,
            target_health: SortedMap::new(),
            prefer_cname: false,
            alias_zones: BTreeMap::new(),
            health_checks: BTreeMap::new(),
            managed_health_checks: false,
            batch_records: BATCH_RECORDS,
            batch_characters: BATCH_CHARACTERS,
            requests_per_second: None,
            quotas: Quotas::default(),
            ownership: OwnershipSettings::default(),
        }
    }
}

/// Whether two publishers write to the same zones.
pub fn overlap(one: &Value, other: &Value) -> Overlap {
    match (Settings::read(one), Settings::read(other)) {
        (Ok(one), Ok(other)) => one.overlap(&other),
        _ => Overlap::Perhaps,
    }
}

/// Whether two valid sections may choose the same hosted zone for an apex.
pub fn may_share_zone(one: &Value, other: &Value) -> bool {
    let (Ok(one), Ok(other)) = (Settings::read(one), Settings::read(other)) else { return false };
    let (ids, other_ids) = (&one.zone_ids, &other.zone_ids);
    one.overlap(&other) != Overlap::Nothing
        && [false, true].into_iter().any(|private| one.zone_type.allows(private) && other.zone_type.allows(private))
        && (ids.is_empty() || other_ids.is_empty() || ids.iter().any(|id| other_ids.contains(id)))
}

impl Settings {
    /// Reads the section.
    pub(crate) fn read(section: &Value) -> Result<Self, Vec<SettingError>> {
        let (settings, mut errors): (Self, _) = parse_section(section, &HELP);
        errors.extend(settings.out_of_range());
        if errors.is_empty() { Ok(settings) } else { Err(errors) }
    }

    /// Builds the registry that reads and writes TXT ownership records with the owner ID `manager`.
    pub(crate) fn registry(&self, manager: &ManagerId) -> Result<TxtRegistry, SettingError> {
        self.ownership.to_registry(manager.clone()).map_err(|error| error.within("ownership"))
    }

    /// `EvaluateTargetHealth` of the aliases at a name, if a setting decides it.
    pub(crate) fn evaluates(&self, owner: &OwnerName) -> Option<bool> {
        let closest = self.target_health.iter().rfind(|(name, _)| owner.is_at_or_below(name));
        closest.map(|(_, evaluates)| *evaluates).or(self.evaluate_target_health)
    }

    /// The token bucket quotas for API calls, with defaults filled in.
    pub(crate) fn buckets(&self) -> [Quota; 3] {
        self.quotas.resolve(self.requests_per_second)
    }

    /// Whether two publishers write to the same zones. Different zone filters may still select the same zones; only a
    /// listing of the account would show that.
    fn overlap(&self, other: &Self) -> Overlap {
        let choice = |settings: &Self| (settings.zone_type, settings.zone_ids.clone(), settings.zone_tags.clone());
        if !Access::of(self).is_same_account(&Access::of(other)) {
            Overlap::Nothing
        } else if choice(self) == choice(other) {
            Overlap::All
        } else {
            Overlap::Perhaps
        }
    }

    fn out_of_range(&self) -> Vec<SettingError> {
        let ranges = [
            // The minimum has room to replace both address families with their ownership records.
            ("batchRecords", self.batch_records, 8..=BATCH_RECORDS),
            // The minimum has room for a long TXT record and its ownership record.
            ("batchCharacters", self.batch_characters, 4096..=BATCH_CHARACTERS),
            ("requestsPerSecond", self.requests_per_second.unwrap_or(1) as usize, 1..=100_000),
        ];
        let mut errors = self.quotas.errors();
        for (key, value, range) in ranges {
            if !range.contains(&value) {
                let (min, max) = range.into_inner();
                errors.push(
                    SettingError::new(key, format!("{value} is out of range"))
                        .with_help(format!("write a number from {min} to {max}")),
                );
            }
        }
        if self.external_id.is_some() && self.assume_role.is_none() {
            errors.push(SettingError::new("externalId", "there is no role to assume").with_help("add assumeRole"));
        }
        errors
    }
}

impl ZoneType {
    /// True if a zone of this kind is used.
    pub(crate) fn allows(self, private: bool) -> bool {
        match self {
            Self::Any => true,
            Self::Public => !private,
            Self::Private => private,
        }
    }
}

impl fmt::Display for ZoneType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Any => "any",
            Self::Public => "public",
            Self::Private => "private",
        })
    }
}

/// Converts a string, number or boolean to a string.
fn plain(value: Value) -> Result<String, String> {
    match value {
        Value::String(text) if !text.is_empty() => Ok(text),
        Value::Number(number) => Ok(number.to_string()),
        Value::Bool(switch) => Ok(switch.to_string()),
        _ => Err("is not text".to_owned()),
    }
}

fn text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    plain(Value::deserialize(deserializer)?).map(Some).map_err(de::Error::custom)
}

fn texts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, String>, D::Error> {
    let entries = BTreeMap::<String, Value>::deserialize(deserializer)?;
    let plain = |(key, value)| Ok((key, plain(value)?));
    entries.into_iter().map(plain).collect::<Result<_, String>>().map_err(de::Error::custom)
}

fn url<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let url = plain(Value::deserialize(deserializer)?).map_err(de::Error::custom)?;
    // AWS requests are signed, so a user name and password have no use, and must not reach an error message.
    let url = match url.rsplit_once('@') {
        Some((user, host)) => format!("{}{host}", user.find("://").map_or("", |end| &user[..end + 3])),
        None => url,
    };
    let host = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"));
    match host {
        Some(host) if !host.is_empty() && !host.starts_with('/') => Ok(Some(url)),
        _ => Err(de::Error::custom(format!("`{url}` is not a valid URL"))),
    }
}

fn zone_ids<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeSet<String>, D::Error> {
    let ids = Vec::<String>::deserialize(deserializer)?;
    let plain = |id: String| {
        let short = id.strip_prefix("/hostedzone/").unwrap_or(&id);
        let fits = !short.is_empty() && short.len() <= 32 && short.bytes().all(|octet| octet.is_ascii_alphanumeric());
        if fits {
            Ok(short.to_owned())
        } else {
            Err(de::Error::custom(format!("`{id}` is not a valid hosted zone id")))
        }
    };
    ids.into_iter().map(plain).collect()
}

fn period<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    TimeSpan::deserialize(deserializer).map(|span| span.0)
}

#[cfg(test)]
mod tests {
    use rstest::rstest;
    use serde_json::json;

    use super::*;

    #[test]
    fn an_empty_section_has_the_limits_of_the_service() {
        let settings = Settings::read(&json!({})).expect("settings");
        assert_eq!(
            (settings.batch_records, settings.batch_characters, settings.requests_per_second),
            (1000, 32_000, None)
        );
        assert!(settings.evaluate_target_health.is_none() && !settings.prefer_cname && !settings.managed_health_checks);
        assert_eq!(settings.zone_type, ZoneType::Any);
    }

    #[test]
    fn every_key_is_read() {
        let section = json!({
            "endpoint": "http://127.0.0.1:4566", "stsEndpoint": "https://sts.example.com", "region": "us-east-1",
            "profile": "dns", "credentialsFile": "/etc/aws", "assumeRole": "arn:aws:iam::1:role/dns", "externalId": 1234,
            "zoneType": "private", "zoneIds": ["/hostedzone/Z1", "Z2"], "zoneTags": {"team": "dns", "v": 2},
            "zonesCache": "30m", "evaluateTargetHealth": false, "preferCname": true, "targetHealth": {"a.test": true},
            "aliasZones": {"elb.mars-1.amazonaws.com": "Z9"}, "healthChecks": {"c1": "b6c1"}, "managedHealthChecks": true,
            "batchRecords": 100, "batchCharacters": 8000, "requestsPerSecond": 2, "quotas": {"changes": {"burst": 9}},
            "ownership": {"prefix": "txt.", "formerOwners": ["default"]}
        });
        let settings = Settings::read(&section).expect("settings");
        assert_eq!(settings.external_id.as_deref(), Some("1234"));
        assert_eq!(settings.zone_ids, BTreeSet::from(["Z1".to_owned(), "Z2".to_owned()]));
        assert_eq!(settings.zone_tags["v"], "2");
        assert_eq!(settings.zones_cache, Duration::from_mins(30));
        let keys: BTreeSet<&str> = section.as_object().expect("a mapping").keys().map(String::as_str).collect();
        let known: BTreeSet<&str> = HELP.iter().map(|(key, _)| *key).collect();
        assert_eq!(keys, known, "help and example have every key");
    }

    #[rstest]
    #[case(json!({"zonetype": "public"}), "zonetype: is not a known setting; help: did you mean `zoneType`?")]
    #[case(json!({"zoneType": "internal"}), "zoneType: unknown variant `internal`, expected one of `any`, `public`, `private`; help: write public, private or any")]
    #[case(json!({"endpoint": "localhost:1"}), "endpoint: `localhost:1` is not a valid URL; help: write a URL, such as http://127.0.0.1:4566")]
    #[case(json!({"endpoint": "me:secret@localhost:1"}), "endpoint: `localhost:1` is not a valid URL; help: write a URL, such as http://127.0.0.1:4566")]
    #[case(json!({"stsEndpoint": "ftp://me:se cr@t@h"}), "stsEndpoint: `ftp://h` is not a valid URL; help: write a URL, such as https://sts.eu-central-1.amazonaws.com")]
    #[case(json!({"zoneIds": ["../x"]}), "zoneIds: `../x` is not a valid hosted zone id; help: write a list of ids, such as [Z0123456789ABCDEFGHIJ]")]
    #[case(json!({"batchRecords": 1001}), "batchRecords: 1001 is out of range; help: write a number from 8 to 1000")]
    #[case(json!({"quotas": {"changes": {"burst": 0}}}), "quotas.changes.burst: 0 is out of range; help: write a number from 1 to 1000000")]
    #[case(json!({"quotas": {"createHealthCheck": {"perSecond": -1}}}), "quotas.createHealthCheck.perSecond: -1 is out of range; help: write a number from 0.01 to 1000000")]
    #[case(json!({"quotas": {"recordSets": 0}}), "quotas.recordSets: 0 is out of range; help: write the hosted zone's quota, such as 10000")]
    #[case(json!({"quotas": {"recordSets": -1}}), "quotas.recordSets: -1 is out of range; help: write the hosted zone's quota, such as 10000")]
    #[case(json!({"quotas": {"recordSets": "10k"}}), "quotas.recordSets: \"10k\" is not a positive whole number; help: write the hosted zone's quota, such as 10000")]
    #[case(json!({"zonesCache": "soon"}), "zonesCache: `soon` is not a valid duration; help: write a duration, such as 1h")]
    #[case(json!({"externalId": "x"}), "externalId: there is no role to assume; help: add assumeRole")]
    #[case(json!({"region": []}), "region: is not text; help: write a region, such as us-east-1 or cn-northwest-1")]
    fn invalid_settings_are_reported_with_key_and_help(#[case] section: Value, #[case] expected: &str) {
        assert_eq!(Settings::read(&section).map(|_| ()).map_err(SettingError::texts), Err(vec![expected.to_owned()]));
    }

    #[test]
    fn a_prefix_and_a_suffix_of_ownership_records_are_refused_together() {
        let settings = Settings::read(&json!({"ownership": {"prefix": "a", "suffix": "b"}})).expect("settings");
        let error =
            settings.registry(&"prod".parse().expect("a manager")).map(|_| ()).expect_err("refused").to_string();
        assert!(error.starts_with("ownership.suffix: "), "{error}");
    }
}
