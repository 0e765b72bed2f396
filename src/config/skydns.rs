//! `sources.skydns`: an etcd cluster with keys as CoreDNS reads them, and the zones that are answered from them.

use std::{fmt, path::PathBuf, time::Duration};

use mcdns_core::dns::OwnerName;
use mcdns_skydns::{LeaseLimits, reverse_zones};

use super::{
    Fixed, Flags, keep,
    layers::{Layers, Setting},
    parse::{self, Misfit},
};

/// `sources.skydns`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkyDnsSettings {
    /// `endpoints`: members of one etcd cluster; the source is off if there are none.
    pub endpoints: Setting<Vec<String>>,
    /// `zones`: apexes, or networks.
    pub zones: Setting<Vec<SkyDnsZones>>,
    /// `prefix`: what keys start with.
    pub prefix: Setting<String>,
    /// `minLeaseTtl`: lowest TTL of a key with a lease, in seconds.
    pub min_lease_ttl: Setting<u32>,
    /// `maxLeaseTtl`: highest TTL of a key with a lease, in seconds.
    pub max_lease_ttl: Setting<u32>,
    /// `username`: for an etcd that requires authentication.
    pub username: Setting<Option<String>>,
    /// `passwordFile`: a file that contains only the password.
    pub password_file: Setting<Option<PathBuf>>,
    /// `ca`: trusted certificate authorities, in PEM format; none: those of the system.
    pub ca: Setting<Option<PathBuf>>,
    /// `certificate`: our client certificate, in PEM format.
    pub certificate: Setting<Option<PathBuf>>,
    /// `key`: private key of the certificate, in PEM format.
    pub key: Setting<Option<PathBuf>>,
}

/// An apex, or a network with the zones of its addresses, as it was written.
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
pub(super) fn read(layers: &mut Layers<'_>, flags: &Flags) -> SkyDnsSettings {
    let given = |list: &[String]| (!list.is_empty()).then(|| list.to_vec());
    let endpoints = layers.values(
        "sources.skydns.endpoints",
        given(&flags.skydns).map(|endpoints| ("--skydns", endpoints)),
        Vec::new(),
        endpoint,
        |layers, file, node, path| Some(layers.parse_node(file, node, path, endpoint)?.value),
        Clone::clone,
    );
    let zones = layers.values(
        "sources.skydns.zones",
        (!flags.skydns_zones.is_empty()).then(|| ("--skydns-zone", flags.skydns_zones.clone())),
        Vec::new(),
        zones_of,
        |layers, file, node, path| Some(layers.parse_node(file, node, path, zones_of)?.value),
        ToString::to_string,
    );
    let prefix = layers.value("sources.skydns.prefix", None, "/skydns".to_owned(), parse::not_empty, Clone::clone);
    let limits = LeaseLimits::default();
    let mut limit = |key: &str, default: u32| {
        // As in CoreDNS, 0 is the default.
        let parse = |text: &str| parse::seconds(text).map(|seconds| if seconds == 0 { default } else { seconds });
        let show = |seconds: &u32| parse::show_duration(Duration::from_secs((*seconds).into()));
        layers.value(&format!("sources.skydns.{key}"), None, default, parse, show)
    };
    let min_lease_ttl = limit("minLeaseTtl", limits.least);
    let max_lease_ttl = limit("maxLeaseTtl", limits.greatest);
    let username = layers.value(
        "sources.skydns.username",
        None,
        None,
        |text| parse::not_empty(text).map(Some),
        |text| text.clone().unwrap_or_default(),
    );
    let mut path = |key: &str| layers.location(&format!("sources.skydns.{key}"), None);
    let (password_file, ca, certificate, key) = (path("passwordFile"), path("ca"), path("certificate"), path("key"));
    let settings = SkyDnsSettings {
        endpoints,
        zones,
        prefix,
        min_lease_ttl,
        max_lease_ttl,
        username,
        password_file,
        ca,
        certificate,
        key,
    };
    settings.check(layers);
    settings
}

impl SkyDnsSettings {
    /// The apexes of all zones, with networks expanded to their reverse zones.
    pub fn apexes(&self) -> impl Iterator<Item = &OwnerName> {
        self.zones.value.iter().flat_map(|zones| &zones.apexes)
    }

    /// Resets everything to the values of `running`, and adds what differed to `changed`.
    pub(super) fn keep(&mut self, running: &Self, changed: &mut Vec<Fixed>) {
        keep(changed, "sources.skydns.endpoints", &mut self.endpoints, &running.endpoints);
        keep(changed, "sources.skydns.zones", &mut self.zones, &running.zones);
        keep(changed, "sources.skydns.prefix", &mut self.prefix, &running.prefix);
        keep(changed, "sources.skydns.minLeaseTtl", &mut self.min_lease_ttl, &running.min_lease_ttl);
        keep(changed, "sources.skydns.maxLeaseTtl", &mut self.max_lease_ttl, &running.max_lease_ttl);
        keep(changed, "sources.skydns.username", &mut self.username, &running.username);
        keep(changed, "sources.skydns.passwordFile", &mut self.password_file, &running.password_file);
        keep(changed, "sources.skydns.ca", &mut self.ca, &running.ca);
        keep(changed, "sources.skydns.certificate", &mut self.certificate, &running.certificate);
        keep(changed, "sources.skydns.key", &mut self.key, &running.key);
    }

    /// Refuses settings that contradict each other.
    fn check(&self, layers: &mut Layers<'_>) {
        let mut refuse = |path: &str, origin, message: &str, help: &str| {
            layers.refuse(&format!("sources.skydns.{path}"), origin, Misfit::new(message, help));
        };
        let has_endpoint = !self.endpoints.value.is_empty();
        if has_endpoint && self.zones.value.is_empty() {
            let help = "name the zones that the keys answer for: zones: [example.org], or --skydns-zone example.org";
            refuse("zones", &self.endpoints.origin, "is missing, but endpoints is set", help);
        }
        if !has_endpoint && !self.zones.value.is_empty() {
            let help = "say where etcd is: endpoints: [http://127.0.0.1:2379], or --skydns http://127.0.0.1:2379";
            refuse("endpoints", &self.zones.origin, "is missing, but zones is set", help);
        }
        if self.min_lease_ttl.value > self.max_lease_ttl.value {
            let help = "write a smaller value, or raise maxLeaseTtl";
            refuse("minLeaseTtl", &self.min_lease_ttl.origin, "is above maxLeaseTtl", help);
        }
        let pairs = [
            (
                "passwordFile",
                &self.password_file.origin,
                self.password_file.value.is_some(),
                "username",
                &self.username.origin,
                self.username.value.is_some(),
            ),
            (
                "key",
                &self.key.origin,
                self.key.value.is_some(),
                "certificate",
                &self.certificate.origin,
                self.certificate.value.is_some(),
            ),
        ];
        for (one, one_origin, has_one, other, other_origin, has_other) in pairs {
            let (missing, present, origin) = match (has_one, has_other) {
                (true, false) => (other, one, one_origin),
                (false, true) => (one, other, other_origin),
                _ => continue,
            };
            refuse(missing, origin, &format!("is missing, but {present} is set"), "give both or neither");
        }
    }
}

/// The apex of a zone, or a network such as `10.0.0.0/24`.
pub fn zones_of(text: &str) -> Result<SkyDnsZones, Misfit> {
    let apexes = match reverse_zones(text) {
        Some(Ok(apexes)) => apexes,
        Some(Err(error)) => return Err(Misfit::new(error.to_string(), "write a network such as 10.0.0.0/24")),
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

fn endpoint(text: &str) -> Result<String, Misfit> {
    let rest = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://"));
    match rest.map(|rest| rest.trim_end_matches('/')) {
        Some(rest) if !rest.is_empty() && !rest.contains('/') => Ok(text.trim_end_matches('/').to_owned()),
        _ => Err(Misfit::new(format!("`{text}` is not an etcd endpoint"), "write http://127.0.0.1:2379 or https://…")),
    }
}
