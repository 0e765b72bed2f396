//! `serve.zones`: settings of single zones.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use mcdns_dns::OwnerName;
use mcdns_engine::{NameServer, SoaOptions};

use super::{
    dnssec::{self, DnssecSettings},
    field::Field,
    layers::{Layers, join},
    parse::{self, ParseError},
    schema,
    transfer::{self, TransferSettings},
    updates::{self, Grant},
};

/// One zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneSettings {
    /// Its apex.
    pub apex: OwnerName,
    /// A master file with static records.
    pub file: Option<PathBuf>,
    /// Its name servers; empty means those of the Domain, or the default.
    pub name_servers: Vec<NameServer>,
    /// The fields of its SOA record that are set.
    pub soa: SoaOptions,
    /// Who may transfer it, and who is notified of changes.
    pub transfer: TransferSettings,
}

impl ZoneSettings {
    /// A zone without settings.
    pub fn new(apex: OwnerName) -> Self {
        Self {
            apex,
            file: None,
            name_servers: Vec::new(),
            soa: SoaOptions::default(),
            transfer: TransferSettings::default(),
        }
    }

    /// Whether these settings add records to the zone: a master file, name servers or SOA fields. They apply
    /// only to `mcdns run`; `mcdns serve` ignores them.
    pub fn shapes_records(&self) -> bool {
        self.file.is_some() || !self.name_servers.is_empty() || self.soa != SoaOptions::default()
    }
}

/// All of `serve.zones`.
#[derive(Default)]
pub(super) struct Zones {
    pub(super) list: Vec<ZoneSettings>,
    pub(super) updates: BTreeMap<OwnerName, Vec<Grant>>,
    pub(super) signing: BTreeMap<OwnerName, DnssecSettings>,
    pub(super) signing_disabled: BTreeSet<OwnerName>,
}

/// Reads all zones, which may refer to `keys`. Invalid zones are reported and skipped.
pub(super) fn read(layers: &mut Layers<'_>, entries: &[Field<schema::Zone>], keys: &BTreeSet<OwnerName>) -> Zones {
    let mut zones = Zones::default();
    let mut apexes = BTreeSet::new();
    for entry in entries {
        let Some(zone) = read_zone(layers, entry, keys) else { continue };
        if apexes.insert(zone.apex.clone()) {
            let grants = Some(updates::read(layers, entry, &zone.apex, keys)).filter(|grants| !grants.is_empty());
            zones.updates.extend(grants.map(|grants| (zone.apex.clone(), grants)));
            zones.signing.extend(dnssec::read(layers, entry).map(|dnssec| (zone.apex.clone(), dnssec)));
            if layers.has(&entry.dnssec.enabled) && !zones.signing.contains_key(&zone.apex) {
                zones.signing_disabled.insert(zone.apex.clone());
            }
            zones.list.push(zone);
        } else {
            let error = ParseError::new(format!("`{}` is listed twice", zone.apex), "keep one of them");
            layers.refuse_at(&entry.apex, entry, error);
        }
    }
    zones
}

fn read_zone(layers: &mut Layers<'_>, zone: &Field<schema::Zone>, keys: &BTreeSet<OwnerName>) -> Option<ZoneSettings> {
    if layers.is_mapping(zone) && !layers.has(&zone.apex) {
        layers.refuse(&zone.apex, "is missing", "write the name of the zone: apex: example.com");
    }
    let (apex, file) = (layers.file_value(&zone.apex)?, layers.file_value(&zone.file));
    let name_servers: Vec<_> = zone.name_servers.iter().filter_map(|entry| read_name_server(layers, entry)).collect();
    if let Some(node) = layers.node(&zone.name_servers) {
        let path = layers.path(&zone.name_servers).to_owned();
        layers.row_path(path, node.line, join(&name_servers, show_name_server));
    }
    let soa = SoaOptions {
        contact: layers.file_value(&zone.soa.contact),
        refresh: layers.file_value(&zone.soa.refresh),
        retry: layers.file_value(&zone.soa.retry),
        expire: layers.file_value(&zone.soa.expire),
        negative_ttl: layers.file_value(&zone.soa.negative_ttl),
    };
    Some(ZoneSettings { apex, file, name_servers, soa, transfer: transfer::read(layers, &zone.transfer, keys) })
}

fn read_name_server(layers: &mut Layers<'_>, entry: &Field<schema::NameServer>) -> Option<NameServer> {
    if layers.is_mapping(entry) && layers.node(&entry.name).is_none() {
        layers.refuse(&entry.name, "is missing", "write {name: ns1.example.com, addresses: [192.0.2.1]}");
    }
    let addresses = layers.parse_list(&entry.addresses, parse::address);
    Some(NameServer { name: layers.parse(&entry.name)?, addresses: addresses.unwrap_or_default() })
}

fn show_name_server(server: &NameServer) -> String {
    let addresses: Vec<_> = server.addresses.iter().map(ToString::to_string).collect();
    if addresses.is_empty() { server.name.to_string() } else { format!("{} ({})", server.name, addresses.join(" ")) }
}
