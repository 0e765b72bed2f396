//! Parses the settings in `publish.to[].etcd`. Their `configFile` can name a *provider file*: the INI file that
//! configured the CoreDNS provider of Kubernetes Federation v1.

use std::{
    collections::BTreeSet,
    fs,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    bounded,
    collections::{CollectBTree as _, SortedMap},
    redact,
    units::TimeSpan,
};
use mcdns_publish::{Overlap, SettingError, parse_section};
use serde::Deserialize;
use serde_json::Value;

/// Default path of the keys, that of CoreDNS.
const PREFIX: &str = "/skydns";
/// Default limit of operations in a transaction of etcd (`--max-txn-ops`).
const MAX_TXN_OPS: usize = 128;
/// The shortest `lease` allowed. The lease must outlast a change of leader. Also, etcd extends very short leases, and
/// CoreDNS treats less than 30 s as 30 s.
const SHORTEST_LEASE: Duration = Duration::from_mins(1);
/// The longest `lease` allowed. A longer lease would expire too late to remove stale records.
const LONGEST_LEASE: Duration = Duration::from_hours(24 * 7);

/// The expected value of each key, for help texts.
pub const HELP: [(&str, &str); 12] = [
    ("endpoints", "a list of endpoints, such as [http://127.0.0.1:2379]"),
    ("prefix", "a path, such as /skydns"),
    ("username", "a name"),
    ("passwordFile", "the path of a file with the password of username"),
    ("caFile", "the path of a PEM file"),
    ("certFile", "the path of a PEM file"),
    ("keyFile", "the path of a PEM file"),
    ("serverName", "a name that is in etcd's certificate"),
    ("lease", "a time, such as 5m"),
    ("nameServers", "a mapping of labels to addresses, such as {ns1: 192.0.2.53}"),
    ("maxTxnOps", "a number from 8 to 10000, as etcd's --max-txn-ops says"),
    ("configFile", "the path of a file with [Global] etcd-endpoints and zones"),
];

/// The keys of `sources.skydns` that have another name in this section.
const OTHER_NAMES: [(&str, &str); 3] = [("ca", "caFile"), ("certificate", "certFile"), ("key", "keyFile")];

/// Whether two publishers write to the same keys.
pub fn overlap(one: &Value, other: &Value) -> Overlap {
    let [one, other] = [one, other].map(|section| parse_section::<Section>(section, &HELP).0);
    let prefix = |section: &Section| section.prefix.as_deref().unwrap_or(PREFIX).trim_matches('/').to_owned();
    let endpoints = |section: &Section| -> BTreeSet<String> {
        section.endpoints.iter().flat_map(OneOrMany::endpoints).collect_btree()
    };
    // One shared endpoint means the same etcd cluster.
    let is_same_store = !endpoints(&one).is_disjoint(&endpoints(&other))
        || one.config_file.is_some() && one.config_file == other.config_file;
    if is_same_store && prefix(&one) == prefix(&other) { Overlap::All } else { Overlap::Nothing }
}

/// The checked settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Settings {
    pub(crate) endpoints: Vec<String>,
    pub(crate) prefix: String,
    /// User name, and the file with the password, which is read for each connection.
    pub(crate) user: Option<(String, PathBuf)>,
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) identity: Option<(PathBuf, PathBuf)>,
    pub(crate) server_name: Option<String>,
    pub(crate) lease: Option<Duration>,
    pub(crate) name_servers: SortedMap<String, BTreeSet<IpAddr>>,
    pub(crate) max_txn_ops: usize,
}

/// The `etcd` section of the settings, before validation.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Section {
    endpoints: Option<OneOrMany>,
    prefix: Option<String>,
    username: Option<Text>,
    password_file: Option<PathBuf>,
    ca_file: Option<PathBuf>,
    cert_file: Option<PathBuf>,
    key_file: Option<PathBuf>,
    server_name: Option<String>,
    lease: Option<Text>,
    name_servers: SortedMap<String, OneOrMany>,
    max_txn_ops: Option<usize>,
    config_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(untagged)]
enum OneOrMany {
    One(String),
    Many(Vec<String>),
}

/// A string, which may be written as an integer.
#[derive(Debug, Clone, Deserialize)]
#[serde(untagged)]
enum Text {
    Text(String),
    Number(i64),
}

/// `[Global]` of the provider file of Federation v1.
#[derive(Debug, Default, PartialEq, Eq)]
struct ProviderFile {
    endpoints: Vec<String>,
    cert_file: Option<PathBuf>,
    key_file: Option<PathBuf>,
    ca_file: Option<PathBuf>,
    zones: Vec<OwnerName>,
    name_servers: SortedMap<String, BTreeSet<IpAddr>>,
}

impl Settings {
    /// Reads a section.
    pub(crate) fn read(section: &Value, zones: &[OwnerName]) -> Result<Self, Vec<SettingError>> {
        let (section, mut errors): (Section, _) = parse_section(section, &HELP);
        for error in &mut errors {
            if let Some((_, name)) = OTHER_NAMES.iter().find(|(other, _)| *other == error.key) {
                error.help = Some(format!("rename it to `{name}`"));
            }
        }
        let file = match section.config_file.as_deref().map(|path| ProviderFile::open(path, zones)).transpose() {
            Ok(file) => file.unwrap_or_default(),
            Err(error) => {
                // Stop here, because settings that seem to be missing may be in the unreadable file.
                errors.push(error);
                return Err(errors);
            }
        };
        let endpoints = section.endpoints.as_ref().map_or(file.endpoints, OneOrMany::endpoints);
        errors.extend(check_endpoints(&endpoints).err());
        let user = match (section.username, section.password_file) {
            (Some(name), Some(file)) => Some((name.text(), file)),
            (None, None) => None,
            (Some(_), None) => {
                errors.push(
                    SettingError::new("passwordFile", "is missing")
                        .with_help("name a file with the password of username"),
                );
                None
            }
            (None, Some(_)) => {
                errors.push(
                    SettingError::new("username", "is missing")
                        .with_help("name the user whose password is in passwordFile"),
                );
                None
            }
        };
        let identity = match (section.cert_file.or(file.cert_file), section.key_file.or(file.key_file)) {
            (Some(certificate), Some(key)) => Some((certificate, key)),
            (None, None) => None,
            (Some(_), None) => {
                errors.push(
                    SettingError::new("keyFile", "is missing")
                        .with_help("name the file with the private key of certFile"),
                );
                None
            }
            (None, Some(_)) => {
                errors.push(
                    SettingError::new("certFile", "is missing")
                        .with_help("name the file with the certificate of keyFile"),
                );
                None
            }
        };
        let mut report = |error| errors.push(error);
        let name_servers = if section.name_servers.is_empty() {
            file.name_servers
        } else {
            read_name_servers(&section.name_servers).map_err(&mut report).unwrap_or_default()
        };
        let lease = section.lease.and_then(|text| read_lease(&text.text()).map_err(&mut report).ok());
        let max_txn_ops = section.max_txn_ops.unwrap_or(MAX_TXN_OPS);
        // A transaction must have room for a name with two targets and an alias.
        if !(8..=10_000).contains(&max_txn_ops) {
            errors.push(
                SettingError::new("maxTxnOps", format!("{max_txn_ops} is out of range"))
                    .with_help("write the value of etcd's --max-txn-ops, from 8 to 10000"),
            );
        }
        let settings = Self {
            endpoints,
            prefix: section.prefix.unwrap_or_else(|| PREFIX.to_owned()),
            user,
            ca_file: section.ca_file.or(file.ca_file),
            identity,
            server_name: section.server_name,
            lease,
            name_servers,
            max_txn_ops,
        };
        let has_tls = settings.ca_file.is_some() || settings.identity.is_some() || settings.server_name.is_some();
        if errors.is_empty() && has_tls && !settings.is_secure() {
            errors.push(
                SettingError::new("endpoints", "certificates are given for endpoints without TLS")
                    .with_help("write https://"),
            );
        }
        if errors.is_empty() { Ok(settings) } else { Err(errors) }
    }

    /// True if endpoints use TLS.
    pub(crate) fn is_secure(&self) -> bool {
        self.endpoints.iter().any(|endpoint| endpoint.starts_with("https://"))
    }
}

impl OneOrMany {
    /// Returns the endpoint URLs. Each configured string may be a comma-separated list.
    fn endpoints(&self) -> Vec<String> {
        let texts = match self {
            Self::One(one) => std::slice::from_ref(one),
            Self::Many(many) => many,
        };
        let parts = texts.iter().flat_map(|text| text.split(',')).map(str::trim);
        parts.filter(|part| !part.is_empty()).map(str::to_owned).collect()
    }
}

impl Text {
    fn text(self) -> String {
        match self {
            Self::Text(text) => text,
            Self::Number(number) => number.to_string(),
        }
    }
}

impl ProviderFile {
    fn open(path: &Path, zones: &[OwnerName]) -> Result<Self, SettingError> {
        let shown = path.display();
        let text =
            fs::File::open(path).and_then(|file| bounded::text(file, bounded::SECRET_LIMIT)).map_err(|error| {
                SettingError::new("configFile", format!("{shown} cannot be read: {error}"))
                    .with_help("name a file with [Global] etcd-endpoints and zones")
            })?;
        let file = Self::parse(&text).map_err(|(line, mut error)| {
            error.message = format!("{shown}:{line}: {}", error.message);
            error
        })?;
        if file.zones.is_empty() {
            return Err(
                SettingError::new("configFile", format!("{shown} has no zones")).with_help("zones = example.com")
            );
        }
        if let Some(zone) = zones.iter().find(|zone| !file.zones.contains(zone)) {
            return Err(SettingError::new("configFile", format!("{shown} does not name the zone {zone}"))
                .with_help("add it to its `zones`, or take it out of `zones` here"));
        }
        Ok(file)
    }

    /// Parses lines of `key = value` after `[Global]`; `;` and `#` begin comments, and values may be quoted (gcfg).
    fn parse(text: &str) -> Result<Self, (usize, SettingError)> {
        let mut file = Self::default();
        let mut is_global = false;
        for (index, line) in text.lines().enumerate() {
            let at = |error| (index + 1, error);
            let line = line.trim();
            if line.is_empty() || line.starts_with([';', '#']) {
                continue;
            }
            if let Some(section) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
                is_global = section.trim().eq_ignore_ascii_case("global");
                continue;
            }
            let Some((key, value)) = line.split_once('=') else {
                let shown = redact::urls(line);
                return Err(at(SettingError::new("configFile", format!("`{shown}` is not a setting"))
                    .with_help("write key = value")));
            };
            if !is_global {
                continue;
            }
            let value = value.trim();
            let value = match value.strip_prefix('"').and_then(|rest| rest.split_once('"')) {
                Some((quoted, _)) => quoted,
                None => value.split([';', '#']).next().unwrap_or_default().trim(),
            };
            let list = || value.split(',').map(str::trim).filter(|part| !part.is_empty());
            match key.trim().to_ascii_lowercase().as_str() {
                "etcd-endpoints" => file.endpoints = list().map(ToOwned::to_owned).collect(),
                "etcd-cert-file" => file.cert_file = path(value),
                "etcd-key-file" => file.key_file = path(value),
                "etcd-ca-file" => file.ca_file = path(value),
                "zones" => {
                    let zones = list().map(|zone| zone.parse::<OwnerName>().map_err(|error| (zone, error)));
                    let zones: Result<_, _> = zones.collect();
                    file.zones = zones.map_err(|(zone, error)| {
                        at(SettingError::new("configFile", format!("zone `{zone}`: {error}")))
                    })?;
                }
                "coredns-endpoints" => {
                    let addresses = list().filter_map(server_address).enumerate();
                    file.name_servers =
                        addresses.map(|(index, address)| (format!("ns{}", index + 1), [address].into())).collect();
                }
                other => {
                    let help =
                        "use etcd-endpoints, etcd-cert-file, etcd-key-file, etcd-ca-file, zones or coredns-endpoints";
                    return Err(at(
                        SettingError::new("configFile", format!("`{other}` is not a known key")).with_help(help)
                    ));
                }
            }
        }
        Ok(file)
    }
}

fn path(value: &str) -> Option<PathBuf> {
    (!value.is_empty()).then(|| PathBuf::from(value))
}

/// Parses an address with or without a port. A host name is not accepted, as it cannot become glue.
fn server_address(text: &str) -> Option<IpAddr> {
    text.parse().ok().or_else(|| text.parse::<SocketAddr>().ok().map(|address| address.ip()))
}

fn check_endpoints(endpoints: &[String]) -> Result<(), SettingError> {
    let help = "write http://host:port or https://host:port";
    if endpoints.is_empty() {
        return Err(SettingError::new("endpoints", "is missing").with_help(help));
    }
    // The list was split at commas, so any entry may be a fragment of a password. The error therefore quotes no entry.
    if endpoints.iter().any(|endpoint| endpoint.contains('@')) {
        return Err(
            SettingError::new("endpoints", "a URL contains credentials").with_help("use username and passwordFile")
        );
    }
    for endpoint in endpoints {
        let rest = endpoint.strip_prefix("http://").or_else(|| endpoint.strip_prefix("https://"));
        let host = rest.map(|rest| rest.strip_suffix('/').unwrap_or(rest));
        let is_host = |host: &str| !host.is_empty() && !host.starts_with(':') && !host.contains(['/', ' ', '?']);
        if !host.is_some_and(is_host) {
            let shown = redact::urls(endpoint);
            return Err(
                SettingError::new("endpoints", format!("`{shown}` is not a valid etcd endpoint")).with_help(help)
            );
        }
    }
    let secure = endpoints.iter().filter(|endpoint| endpoint.starts_with("https://")).count();
    if secure != 0 && secure != endpoints.len() {
        return Err(SettingError::new("endpoints", "http and https cannot be mixed").with_help(help));
    }
    Ok(())
}

fn read_name_servers(
    written: &SortedMap<String, OneOrMany>,
) -> Result<SortedMap<String, BTreeSet<IpAddr>>, SettingError> {
    let mut servers = SortedMap::new();
    for (label, addresses) in written {
        let fits = |octet: u8| octet.is_ascii_lowercase() || octet.is_ascii_digit() || octet == b'-';
        if label.is_empty() || label.len() > 30 || label == "any" || !label.bytes().all(fits) {
            return Err(SettingError::new("nameServers", format!("`{label}` is not a valid label"))
                .with_help("write ns1, which stands for ns1.ns.dns.<zone>"));
        }
        let addresses = match addresses {
            OneOrMany::One(one) => std::slice::from_ref(one),
            OneOrMany::Many(many) => many,
        };
        let parsed: Result<BTreeSet<IpAddr>, _> =
            addresses.iter().map(|text| text.parse().map_err(|_| text.clone())).collect();
        let parsed = parsed.map_err(|text| {
            SettingError::new(format!("nameServers.{label}"), format!("`{text}` is not a valid address"))
                .with_help("write the addresses of a CoreDNS")
        })?;
        if parsed.is_empty() {
            return Err(SettingError::new(format!("nameServers.{label}"), "has no address")
                .with_help("write the addresses of a CoreDNS"));
        }
        servers.insert(label.clone(), parsed);
    }
    Ok(servers)
}

fn read_lease(text: &str) -> Result<Duration, SettingError> {
    let wrong = || {
        SettingError::new("lease", format!("`{text}` is not a valid duration"))
            .with_help("write 1m to 168h, such as 5m")
    };
    let TimeSpan(lease) = text.parse().map_err(|_| wrong())?;
    if lease < SHORTEST_LEASE || lease > LONGEST_LEASE { Err(wrong()) } else { Ok(lease) }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn zones() -> Vec<OwnerName> {
        vec!["example.com".parse().expect("a name")]
    }

    fn read(section: &Value) -> Result<Settings, Vec<String>> {
        Settings::read(section, &zones()).map_err(SettingError::texts)
    }

    #[test]
    fn all_settings_are_parsed() {
        let settings = read(&json!({
            "endpoints": ["https://a:2379", "https://b:2379"], "prefix": "/dns", "username": "mcdns",
            "passwordFile": "/run/password", "caFile": "ca.pem", "certFile": "c.pem", "keyFile": "k.pem",
            "serverName": "etcd.example.org", "lease": "5m", "maxTxnOps": 1000,
            "nameServers": {"ns1": ["192.0.2.53", "2001:db8::53"], "ns2": "192.0.2.54"},
        }))
        .expect("settings");
        assert_eq!(settings.endpoints.len(), 2);
        assert_eq!(settings.lease, Some(Duration::from_mins(5)));
        assert_eq!(settings.name_servers["ns1"].len(), 2);
        assert_eq!(settings.user, Some(("mcdns".to_owned(), "/run/password".into())));
        assert_eq!(read(&json!({"endpoints": "http://a:1, http://b:2"})).expect("settings").endpoints.len(), 2);
    }

    #[test]
    fn invalid_settings_are_reported_with_key_and_help() {
        for (section, key) in [
            (json!({}), "endpoints"),
            (json!({"endpoints": ["localhost:2379"]}), "http://host:port"),
            (json!({"endpoints": ["http://a", "https://b"]}), "mixed"),
            (json!({"endpoints": ["http://a"], "caFile": "x"}), "https://"),
            (json!({"endpoints": ["https://a"], "ca": "x"}), "rename it to `caFile`"),
            (json!({"endpoints": ["https://a"], "certificate": "x"}), "rename it to `certFile`"),
            (json!({"endpoints": ["https://a"], "key": "x"}), "rename it to `keyFile`"),
            (json!({"endpoints": ["https://a"], "certFile": "x"}), "keyFile"),
            (json!({"endpoints": ["http://a"], "username": "x"}), "passwordFile"),
            (json!({"endpoints": ["http://a"], "lease": "5s"}), "lease"),
            (json!({"endpoints": ["http://a"], "lease": 5}), "lease"),
            (json!({"endpoints": ["http://a"], "lease": "long"}), "lease"),
            (json!({"endpoints": ["http://a"], "endpoint": "x"}), "endpoint"),
            (json!({"endpoints": ["http://a"], "maxTxnOps": 1}), "maxTxnOps"),
            (json!({"endpoints": ["http://a"], "nameServers": {"ns1": "host"}}), "nameServers.ns1"),
            (json!({"endpoints": ["http://a"], "nameServers": {"a.b": "192.0.2.1"}}), "nameServers"),
            (json!({"endpoints": ["http://a"], "configFile": "/does/not/exist"}), "configFile"),
        ] {
            let error = read(&section).expect_err("it is refused").join("\n");
            assert!(error.contains(key) && error.contains("help: "), "{section}: {error}");
        }
        for url in ["http://user:secret@a", "user:secret,secret@a", "http://a?password=secret"] {
            let error = read(&json!({"endpoints": url})).expect_err("it is refused");
            assert!(!error[0].contains("secret"), "{error:?}");
        }
        assert_eq!(read(&json!({"endpoints": ["http://a:1,http://b:2,"]})).expect("settings").endpoints.len(), 2);
        let three = json!({"endpoints": ["a"], "username": "x", "maxTxnOps": 0});
        assert_eq!(read(&three).expect_err("it is refused").len(), 3, "all errors are reported");
    }

    #[test]
    fn the_provider_file_of_federation_v1_is_read() {
        let text = "; federation\n[Global]\netcd-endpoints = http://etcd-cluster.ns:2379, http://b:2379\n\
                    zones = example.com., example.net\ncoredns-endpoints = 192.0.2.53:53 # here\n[Other]\nx = y\n";
        let file = ProviderFile::parse(text).expect("a file");
        assert_eq!(file.endpoints, ["http://etcd-cluster.ns:2379", "http://b:2379"]);
        assert_eq!(file.zones.len(), 2);
        assert_eq!(file.name_servers["ns1"].len(), 1);
        for (text, line) in [("[Global]\nzones", 2), ("[Global]\n\nwhat = 1", 3), ("[global]\nzones=a..b", 2)] {
            assert_eq!(ProviderFile::parse(text).expect_err("it is refused").0, line, "{text}");
        }
        let config_file = std::env::temp_dir().join(format!("mcdns-etcd-{}.conf", std::process::id()));
        fs::write(&config_file, text).expect("a file");
        let section = json!({"configFile": config_file.to_str()});
        assert_eq!(read(&section).expect("settings").endpoints.len(), 2);
        let other_zones = ["example.org".parse().expect("a name")];
        assert!(Settings::read(&section, &other_zones).expect_err("another zone")[0].message.contains("example.org"));
        fs::remove_file(&config_file).expect("the file is removed");
    }
}
