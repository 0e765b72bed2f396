//! `sources.skydns`: an etcd cluster with keys as CoreDNS reads them, and the zones that are answered from them.

use std::{fmt, path::PathBuf};

use mcdns_dns::OwnerName;
use mcdns_model::check::{Finding, FindingCode, Severity};
use mcdns_skydns::{LeaseLimits, reverse_zones};

use super::{
    Flags,
    layers::{Layers, Setting, join, list_flag},
    parse::{self, ParseError},
    schema,
};

/// `sources.skydns`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkyDnsSettings {
    /// `endpoints`: members of one etcd cluster; the source is off if there are none.
    pub endpoints: Setting<Vec<String>>,
    /// `zones`: apexes, or networks.
    pub zones: Setting<Vec<SkyDnsZones>>,
    /// `prefix`: the key prefix.
    pub prefix: Setting<String>,
    /// `minLeaseTtl`: lowest TTL of a key with a lease, in seconds.
    pub min_lease_ttl: Setting<u32>,
    /// `maxLeaseTtl`: highest TTL of a key with a lease, in seconds.
    pub max_lease_ttl: Setting<u32>,
    /// `username`: for an etcd that requires authentication.
    pub username: Setting<Option<String>>,
    /// `passwordFile`: a file that contains only the password.
    pub password_file: Setting<Option<PathBuf>>,
    /// `ca`: trusted certificate authorities, in PEM format; by default the system's roots.
    pub ca: Setting<Option<PathBuf>>,
    /// `certificate`: the client certificate, in PEM format.
    pub certificate: Setting<Option<PathBuf>>,
    /// `key`: private key of the certificate, in PEM format.
    pub key: Setting<Option<PathBuf>>,
}

/// Zone apexes, or networks that expand to their reverse zones, with the original text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkyDnsZones {
    text: String,
    apexes: Vec<OwnerName>,
}

impl fmt::Display for SkyDnsZones {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Reads everything under `sources.skydns`.
pub(super) fn read(
    layers: &mut Layers<'_>,
    section: &schema::SkyDns,
    flags: &Flags,
    warnings: &mut Vec<Finding>,
) -> SkyDnsSettings {
    // An invalid endpoint in a flag is reported when the source is opened.
    let endpoints = flags.skydns.iter().flat_map(|text| parse::items(text));
    let endpoints: Vec<_> = endpoints.map(|text| endpoint(text).unwrap_or_else(|_| text.to_owned())).collect();
    let settings = SkyDnsSettings {
        endpoints: layers.values(&section.endpoints, Vec::new(), list_flag("--skydns", &endpoints)),
        zones: layers.values(&section.zones, Vec::new(), list_flag("--skydns-zone", &flags.skydns_zones)),
        prefix: layers.value(&section.prefix, "/skydns".to_owned()),
        min_lease_ttl: layers.value(&section.min_lease_ttl, LeaseLimits::default().least),
        max_lease_ttl: layers.value(&section.max_lease_ttl, LeaseLimits::default().greatest),
        username: layers.optional(&section.username, None),
        password_file: layers.optional(&section.password_file, None),
        ca: layers.optional(&section.ca, None),
        certificate: layers.optional(&section.certificate, None),
        key: layers.optional(&section.key, None),
    };
    settings.check(layers, section);
    if settings.endpoints.value.iter().any(|endpoint| endpoint.contains('@')) {
        let finding = Finding::new(FindingCode::RefusedSetting, "credentials in a URL are ignored");
        let finding = finding.field(layers.path(&section.endpoints)).help("use username and passwordFile");
        warnings.push(Finding { severity: Severity::Warning, ..settings.endpoints.origin.place(finding) });
    }
    settings
}

/// Parses a TTL limit. As in CoreDNS, 0 selects the default.
pub(super) fn ttl(text: &str, default: u32) -> Result<u32, ParseError> {
    parse::seconds(text).map(|seconds| if seconds == 0 { default } else { seconds })
}

impl SkyDnsSettings {
    /// The apexes of all zones, with networks expanded to their reverse zones.
    pub fn apexes(&self) -> impl Iterator<Item = &OwnerName> {
        self.zones.value.iter().flat_map(|zones| &zones.apexes)
    }

    /// Refuses settings that contradict each other.
    fn check(&self, layers: &mut Layers<'_>, section: &schema::SkyDns) {
        let has_endpoint = !self.endpoints.value.is_empty();
        if has_endpoint && self.zones.value.is_empty() {
            let help = "name the zones that the keys answer for: zones: [example.org], or --skydns-zone example.org";
            layers.refuse_from(&section.zones, &self.endpoints.origin, "is missing, but endpoints is set", help);
        }
        if !has_endpoint && !self.zones.value.is_empty() {
            let help = "say where etcd is: endpoints: [http://127.0.0.1:2379], or --skydns http://127.0.0.1:2379";
            layers.refuse_from(&section.endpoints, &self.zones.origin, "is missing, but zones is set", help);
        }
        if self.min_lease_ttl.value > self.max_lease_ttl.value {
            let help = "write a smaller value, or raise maxLeaseTtl";
            layers.refuse_from(&section.min_lease_ttl, &self.min_lease_ttl.origin, "is above maxLeaseTtl", help);
        }
        let help = "give both or neither";
        if self.password_file.is_set() && !self.username.is_set() {
            layers.refuse_from(
                &section.username,
                &self.password_file.origin,
                "is missing, but passwordFile is set",
                help,
            );
        }
        if self.username.is_set() && !self.password_file.is_set() {
            layers.refuse_from(&section.password_file, &self.username.origin, "is missing, but username is set", help);
        }
        if self.key.is_set() && !self.certificate.is_set() {
            layers.refuse_from(&section.certificate, &self.key.origin, "is missing, but key is set", help);
        }
        if self.certificate.is_set() && !self.key.is_set() {
            layers.refuse_from(&section.key, &self.certificate.origin, "is missing, but certificate is set", help);
        }
    }
}

/// A comma-separated list of apexes and networks, such as `example.org,10.0.0.0/24`.
pub fn zones_of(text: &str) -> Result<SkyDnsZones, ParseError> {
    let items = parse::items(text).into_iter().map(zones_of_item).collect::<Result<Vec<_>, _>>()?;
    let text = join(&items, ToString::to_string);
    Ok(SkyDnsZones { text, apexes: items.into_iter().flat_map(|item| item.apexes).collect() })
}

fn zones_of_item(text: &str) -> Result<SkyDnsZones, ParseError> {
    let apexes = match reverse_zones(text) {
        Some(Ok(apexes)) => apexes,
        Some(Err(error)) => return Err(ParseError::new(error.to_string(), "write a network such as 10.0.0.0/24")),
        None => vec![parse::apex(text)?],
    };
    let text = if let [apex] = &apexes[..]
        && !text.contains('/')
    {
        apex.to_string()
    } else {
        text.to_owned()
    };
    Ok(SkyDnsZones { text, apexes })
}

pub(super) fn endpoint(text: &str) -> Result<String, ParseError> {
    let rest = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://"));
    match rest.map(|rest| rest.trim_end_matches('/')) {
        Some(rest) if !rest.is_empty() && !rest.contains('/') => Ok(text.trim_end_matches('/').to_owned()),
        _ => Err(ParseError::new(
            format!("`{text}` is not an etcd endpoint"),
            "write http://127.0.0.1:2379 or https://…",
        )),
    }
}
