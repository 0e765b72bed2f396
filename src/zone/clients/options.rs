//! The settings that say where clients are, and whether addresses rotate.

use std::{collections::BTreeMap, path::PathBuf};

use ipnet::IpNet;
use mcdns_model::ClusterName;

/// The `clients` section, and `serve.rotateAddresses`. Regions and availability zones are in lower case.
#[derive(Debug, Clone, PartialEq)]
pub struct ClientOptions {
    /// `clients.networks`, in the order of the settings.
    pub networks: Vec<ClientNetwork>,
    /// `clients.geoipDatabase`.
    pub geoip_database: Option<PathBuf>,
    /// `clients.regions`, which add to and override the built-in ones.
    pub regions: BTreeMap<Box<str>, Coordinates>,
    /// Whether the A and AAAA records that mcdns derives from workloads change their order from answer to answer.
    pub rotate_addresses: bool,
}

/// An entry of `clients.networks`. It has a cluster, a region or both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientNetwork {
    /// The addresses of the clients.
    pub cidr: IpNet,
    /// Their cluster or external target.
    pub cluster: Option<ClusterName>,
    /// Their region; by default that of the cluster.
    pub region: Option<Box<str>>,
    /// Their availability zone; by default those of the cluster.
    pub availability_zone: Option<Box<str>>,
}

/// A position on Earth, in degrees.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Coordinates {
    /// From -90 to 90.
    pub latitude: f64,
    /// From -180 to 180.
    pub longitude: f64,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self { networks: Vec::new(), geoip_database: None, regions: BTreeMap::new(), rotate_addresses: true }
    }
}
