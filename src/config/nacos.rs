//! The `sources.nacos` settings: the Nacos service registries whose services get DNS names.

use std::{fmt, net::Ipv6Addr, path::PathBuf};

use mcdns_model::level_label;

use super::{
    field::{Field, List},
    layers::{Layers, join},
    parse::ParseError,
    schema,
};

/// The gRPC port of a Nacos server is its HTTP port plus this offset.
const GRPC_OFFSET: u16 = 1000;

/// An entry of `sources.nacos`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NacosSettings {
    /// `servers`; never empty.
    pub servers: Vec<NacosServer>,
    /// `namespace`.
    pub namespace: String,
    /// `group`.
    pub group: String,
    /// `targetNamespace`.
    pub target_namespace: String,
    /// `username` and `passwordFile`.
    pub user: Option<(String, PathBuf)>,
}

/// The address of a server's HTTP API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NacosServer {
    /// A host name or an address, in brackets for IPv6.
    pub host: String,
    port: u16,
}

impl NacosServer {
    /// The port of its gRPC API.
    pub fn grpc_port(&self) -> u16 {
        self.port + GRPC_OFFSET
    }

    /// Parses `HOST:PORT`. The error does not quote the text, which may be a URL with a password.
    fn parse(text: &str) -> Result<Self, ParseError> {
        let server = text.rsplit_once(':').and_then(|(host, port)| {
            let port = port.parse().ok().filter(|port| (1..=u16::MAX - GRPC_OFFSET).contains(port))?;
            let is_valid = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
                Some(address) => address.parse::<Ipv6Addr>().is_ok(),
                None => !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c)),
            };
            is_valid.then(|| Self { host: host.to_owned(), port })
        });
        server
            .ok_or_else(|| ParseError::new("is not HOST:PORT", "write the address of the HTTP API, such as nacos:8848"))
    }
}

impl fmt::Display for NacosServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

impl fmt::Display for NacosSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Nacos group {}/{}", self.namespace, self.group)
    }
}

pub(super) fn read(layers: &mut Layers<'_>, list: &Field<List<schema::Nacos>>) -> Vec<NacosSettings> {
    let mut entries: Vec<NacosSettings> = Vec::new();
    for entry in list.iter() {
        let texts = layers.parse_list(&entry.servers, |text| NacosServer::parse(text).map(|_| text.to_owned()));
        let servers: Vec<_> = texts.iter().flatten().filter_map(|text| NacosServer::parse(text).ok()).collect();
        if !entry.servers.items().iter().any(|item| layers.has(item)) {
            layers.refuse(&entry.servers, "is missing", "list the servers, such as [nacos:8848]");
        }
        layers.row(&entry.servers, join(&servers, ToString::to_string));
        let namespace = layers.file_value(&entry.namespace).unwrap_or_else(|| "public".to_owned());
        let group = layers.file_value(&entry.group).unwrap_or_else(|| "DEFAULT_GROUP".to_owned());
        let target_namespace = layers.file_value(&entry.target_namespace).unwrap_or_else(|| "default".to_owned());
        if level_label(&target_namespace).is_none_or(|label| *label != target_namespace) {
            let help = "write at most 63 lower-case letters, digits and inner hyphens";
            layers.refuse(&entry.target_namespace, "is not the name of a namespace", help);
        }
        let user = layers.file_value(&entry.username).zip(layers.file_value(&entry.password_file));
        if layers.has(&entry.username) != layers.has(&entry.password_file) {
            layers.refuse(entry, "has only one of username and passwordFile", "set both, or neither");
        }
        let identity =
            |nacos: &NacosSettings| [nacos.namespace.clone(), nacos.group.clone(), nacos.target_namespace.clone()];
        let settings = NacosSettings { servers, namespace, group, target_namespace, user };
        if entries.iter().any(|other| identity(other) == identity(&settings)) {
            let help =
                "list the servers of one Nacos cluster in one entry, and give another cluster its own targetNamespace";
            layers.refuse(entry, "repeats the namespace, group and targetNamespace of an earlier entry", help);
        }
        entries.push(settings);
    }
    entries
}
