//! Flags of the SkyDNS source.

use clap::Args;

use crate::settings::{SkyDnsZones, skydns_zones_of};

/// Flags for SkyDNS keys in etcd, which are answered as CoreDNS answers them.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "SkyDNS options")]
pub struct SkyDns {
    /// etcd endpoint with SkyDNS keys (CoreDNS etcd plugin format); can be repeated
    #[arg(long, value_name = "ENDPOINT")]
    pub skydns: Vec<String>,
    /// Zone to serve from the keys, or a network such as 10.0.0.0/24; can be repeated
    #[arg(long, value_name = "APEX", value_parser = zones)]
    pub skydns_zone: Vec<SkyDnsZones>,
}

fn zones(text: &str) -> Result<SkyDnsZones, String> {
    skydns_zones_of(text).map_err(super::error_with_help)
}
