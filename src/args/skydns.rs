//! Flags for keys of SkyDNS.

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

/// Confirm a mass deletion of SkyDNS keys that is being held back.
///
/// When ten or more keys are deleted from etcd at once, mcdns keeps serving them until they are restored or the
/// deletion is confirmed. The finding `held` shows the WORD, which confirms one deletion, once. Confirm it at each
/// replica.
#[derive(Debug, Clone, Args)]
#[command(after_help = RELEASE_EXAMPLES)]
pub struct Release {
    /// Confirmation code shown in the finding
    #[arg(value_name = "WORD")]
    pub word: String,
    /// Admin port of the replica, as ADDR:PORT or http://HOST:PORT [default: 127.0.0.1:8080]
    #[arg(long, value_name = "URL")]
    pub admin: Option<String>,
}

fn zones(text: &str) -> Result<SkyDnsZones, String> {
    skydns_zones_of(text).map_err(super::join)
}

const RELEASE_EXAMPLES: &str = "\
Examples:
  mcdns release 3ab34f48d1f5b96e
      Confirm the deletion on the local replica
  mcdns release 3ab34f48d1f5b96e --admin 127.0.0.1:9080
      Confirm it on the replica at this admin address";
