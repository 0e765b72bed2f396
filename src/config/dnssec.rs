//! `serve.zones[].dnssec`: online signing.

use std::net::SocketAddr;

use mcdns_dns::Ttl;
use mcdns_model::check::{Finding, FindingCode, Severity};
use serde::{Deserialize, Serialize};

use super::{
    Settings,
    formats::{Format as _, ParentServer},
    layers::{Layers, join},
    parse::{self, ParseError},
    schema,
};

const DAY: Ttl = 86_400;

/// How a zone is signed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DnssecSettings {
    /// The algorithm of new keys.
    pub algorithm: KeyType,
    /// The upper limit of TTLs in signed answers.
    pub max_ttl: Ttl,
    /// The servers that a key rollover queries for the DS record; empty means the parent zone's servers.
    pub parent_servers: Vec<SocketAddr>,
}

/// A signing algorithm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KeyType {
    /// Algorithm 13 (RFC 6605).
    EcdsaP256,
    /// Algorithm 15 (RFC 8080).
    Ed25519,
}

impl KeyType {
    /// Its name in the settings.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::EcdsaP256 => "ecdsa-p256",
            Self::Ed25519 => "ed25519",
        }
    }
}

pub(super) fn max_ttl(text: &str) -> Result<Ttl, ParseError> {
    let out_of_range = || ParseError::new(format!("`{text}` is out of range"), "write a time from 1s to 1d");
    Some(parse::seconds(text)?).filter(|ttl| (1..=DAY).contains(ttl)).ok_or_else(out_of_range)
}

/// Returns `None` unless signing is enabled.
pub(super) fn read(layers: &mut Layers<'_>, zone: &schema::Zone) -> Option<DnssecSettings> {
    let section = &zone.dnssec;
    if layers.is_mapping(section) && !layers.has(&section.enabled) {
        layers.refuse(&section.enabled, "is missing", "write dnssec: {enabled: true}");
    }
    let is_enabled = layers.file_value(&section.enabled).unwrap_or(false);
    let algorithm = layers.file_value(&section.algorithm).unwrap_or(KeyType::EcdsaP256);
    let max_ttl = layers.file_value(&section.max_ttl).unwrap_or(DAY);
    let servers = layers.parse_list(&section.parent_servers, ParentServer::parse);
    let servers = servers.inspect(|all| layers.row(&section.parent_servers, join(all, ToString::to_string)));
    is_enabled.then(|| DnssecSettings { algorithm, max_ttl, parent_servers: servers.unwrap_or_default() })
}

/// Checks the zones that are signed online, whose copies on other servers would be unsigned. Secondaries are an error.
/// Each publisher of such a zone gets a finding, which is returned.
pub(super) fn check(layers: &mut Layers<'_>, serve: &schema::Serve, settings: &Settings) -> Vec<Finding> {
    // A transfer rule implies that there is a secondary, unless it is the default rule, which allows only loopback.
    let is_open =
        |rule: &mcdns_serve::AccessRule| rule.networks != mcdns_serve::Network::LOOPBACK || !rule.keys.is_empty();
    let mut warnings = Vec::new();
    for entry in serve.zones.iter() {
        let apex = layers.text(&entry.apex).and_then(|text| parse::apex(text).ok());
        let Some(apex) = apex.filter(|apex| settings.signing.contains_key(apex)) else { continue };
        let own = settings.zone(&apex).transfer;
        let inherits = settings.transfer.transfer.rules.iter().any(is_open);
        let notify = own.notify.as_ref().unwrap_or(&settings.transfer.notify);
        if own.access.map_or(inherits, |access| !access.rules.is_empty()) || !notify.is_empty() {
            layers.refuse(
                &entry.dnssec.enabled,
                &format!("{apex} has secondaries, which would serve it without signatures"),
                "remove them from the delegation and set transfer: {allow: [], notify: []} for this zone; or serve a \
                 signed master file, which can be transferred",
            );
        }
        for destination in settings.publish.value.to.iter().filter(|publisher| publisher.zones.contains(&apex)) {
            let message = format!("{apex} is signed here, but published to {} without signatures", destination.name);
            let finding = Finding::new(FindingCode::UnsignedCopy, message).field(layers.path(&entry.dnssec.enabled));
            let finding = finding.help("do not list the servers of that publisher in the delegation of the zone");
            warnings.push(layers.origin(&entry.dnssec.enabled).place(Finding { severity: Severity::Info, ..finding }));
        }
    }
    warnings
}
